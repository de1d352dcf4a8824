"""minio_sample.tar.gz has four small drives that a real MinIO has written, for the tests that run without one.

Run `PYTHONPATH=tests/e2e build/venv/bin/python -m helpers.minio_sample` to write it anew.
"""

import pathlib
import tarfile
import tempfile

from helpers.importing import put_history, put_parts
from helpers.minio_process import running_minio, statement

ARCHIVE = pathlib.Path(__file__).with_suffix(".tar.gz")
TEXT = b"".join(b"line %d\n" % (number % 50) for number in range(700_000))
DATA = bytes(range(256)) * 3 + b"odd"
OBJECTS = {"dir/": b"", "parts.txt": TEXT + b"end", "photo": DATA, "photo/thumb": DATA, "secret <&>": DATA}


def extract(folder):
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder)
    return [folder / f"d{number}" for number in range(1, 5)]


def fill(minio):
    s3 = minio.s3
    s3.create_bucket(Bucket="history")
    put_history(s3, "history")
    s3.create_bucket(Bucket="plain")
    for key in ("photo/thumb", "photo", "dir/"):
        s3.put_object(Bucket="plain", Key=key, Body=b"" if key == "dir/" else DATA, Tagging="a=b")
    s3.put_object(Bucket="plain", Key="secret <&>", Body=DATA, ServerSideEncryption="AES256")
    put_parts(s3, "plain", "parts.txt", [TEXT, b"end"], ContentType="text/plain")
    minio.mc("admin", "user", "add", "old", "alice", "alice-password")
    minio.mc(
        "admin", "policy", "create", "old", "no-photo", minio.policy_file(statement("Deny", "s3:*", "plain/photo"))
    )
    minio.mc("admin", "policy", "attach", "old", "readonly", "no-photo", "--user", "alice")


def without_traces(member):
    """Leaves out what is large, or describes the machine."""
    if member.name.endswith(("/pool.bin", "/config.json", "/tmp-old", "/multipart")) or "/tmp/" in member.name:
        return None
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        with running_minio(pathlib.Path(name), ["d{1...4}"], MINIO_COMPRESSION_ENABLE="on") as old:
            fill(old)
        with tarfile.open(ARCHIVE, "w:gz") as sample:
            for drive in sorted(pathlib.Path(name).glob("d?")):
                sample.add(drive, drive.name, filter=without_traces)
