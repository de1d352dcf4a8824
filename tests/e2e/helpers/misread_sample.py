"""tests/data/upgrade/version-11-misread.tar.xz: four drives of a real MinIO with objects that were copied onto
themselves, the store that 0.11.0 made of them, and its log.

Run `PYTHONPATH=tests/e2e build/venv/bin/python -m helpers.misread_sample` to write it anew.
"""

import pathlib
import random
import tempfile

import botocore.config

from helpers.importing import client_of, put_parts
from helpers.minio_process import KEYS, running_minio
from helpers.objects import set_versioning
from helpers.server import ROOT, Server, run

ARCHIVE = ROOT / "tests/data/upgrade/version-11-misread.tar.xz"
PART_BYTES = 5 << 20


def pattern(seed, size):
    """Looks random, but compresses."""
    return (random.Random(seed).randbytes(251) * (size // 251 + 1))[:size]


BODIES = {f"small-{number}": pattern(number, 2001) for number in range(8)}
BODIES |= {f"large-{number}": pattern(10 + number, 1_500_001) for number in range(2)}
BODIES |= {f"picture-{number}": b"\x89PNG\r\n\x1a\n" + pattern(20 + number, 3000) for number in range(3)}
BODIES |= {f"text-{number}": b"This is line %d, in Plain Text.\n" % number * 51 for number in range(3)}
BODIES["parts"] = pattern(30, PART_BYTES + 777)
BUCKETS = {"plain": BODIES, "versioned": BODIES, "locked": {f"held-{n}": pattern(40 + n, 999) for n in range(3)}}


def extract(folder):
    folder.mkdir()
    run("tar", "--extract", "--no-same-owner", "--directory", folder, "--file", ARCHIVE)
    return [folder / f"d{number}" for number in range(1, 5)]


def fill(s3):
    for bucket, bodies in BUCKETS.items():
        s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=bucket == "locked")
        if bucket == "versioned":
            set_versioning(s3, bucket, "Enabled")
        for key, body in bodies.items():
            name = {"Bucket": bucket, "Key": key}
            if len(body) > PART_BYTES:
                put_parts(s3, bucket, key, [body[:PART_BYTES], body[PART_BYTES:]])
            else:
                s3.put_object(**name, Body=body)
            # With versioning, MinIO shares the data only if the copy names a version.
            version = s3.head_object(**name).get("VersionId")
            source = name | ({"VersionId": version} if version else {})
            s3.copy_object(**name, CopySource=source, MetadataDirective="REPLACE", Metadata={"copied": "yes"})


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as made:
        top = pathlib.Path(made)
        with running_minio(top, ["d{1...4}"], MINIO_KMS_SECRET_KEY=None) as minio:
            config = botocore.config.Config(request_checksum_calculation="when_required")
            fill(client_of(minio.url, *KEYS, config=config))
        drives = sorted(top.glob("d?"))
        server = Server(drives, top / "server.log", ["--import-minio", "on", "--reactors", "1"])
        binary = run(ROOT / "tests/tools/build_revision.sh", "44423d2").strip()
        server.wrapper = ["sh", "-c", 'shift; exec "$0" "$@"', binary]
        server.start().stop()
        (top / "sparse").mkdir()
        lines = [line for line in server.log().splitlines(keepends=True) if "import:" in line]
        (top / "sparse/import.log").write_text("".join(lines))
        run("cp", "--archive", "--sparse=always", *drives, top / "sparse")
        options = ["--sparse", "--owner=0", "--group=0", "--xz", "--exclude=pool.bin", "--exclude=.trash/*"]
        run("tar", "--create", *options, "--directory", top / "sparse", "--file", ARCHIVE, ".")
