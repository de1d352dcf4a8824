"""Drives with known objects, and runs of `shale fsck` and `shale extract` on them."""

import functools
import hashlib
import json
import random

from helpers.commands import shale_bytes
from helpers.ledger import content
from helpers.server import Server
from helpers.units import MIB
from helpers.wire import Connection, encode_path, multipart_etag, request

OBJECTS = {
    "empty": (1, 0),
    "inline": (2, 8 << 10),
    "one block": (3, (16 << 10) + 1),
    "folder/megabytes": (4, 3 * MIB + 17),
}
MANY_BYTES = 64 * MIB + 4099
PARTS = [(20, 5 * MIB), (21, 6 * MIB), (22, 777)]


def fsck(*arguments):
    """Exit status and the lines, by kind."""
    status, out, errors = shale_bytes("fsck", "--json", *arguments)
    kinds = {}
    for line in out.decode().splitlines():
        entry = json.loads(line)
        kinds.setdefault(entry["kind"], []).append(entry)
    if status != 3:
        assert kinds["summary"][0]["exit"] == status
    return status, kinds, errors


@functools.cache
def expected():
    objects = {key: content(*value) for key, value in OBJECTS.items()}
    objects["many blocks"] = random.Random(5).randbytes(MANY_BYTES)
    objects["parts/of it"] = b"".join(content(*part) for part in PARTS)
    return objects


def fill(server):
    assert request(server, "PUT", "bucket").status == 200
    with Connection(server) as connection:
        for index in range(5):  # what is replaced and deleted later
            path = encode_path("bucket", f"gone {index}")
            assert connection.request("PUT", path, body=content(90 + index, 40_000 * index)).status == 200
        path = encode_path("bucket", "one block")
        assert connection.request("PUT", path, body=content(99, 100_000)).status == 200
        for key, body in expected().items():
            if not key.startswith("parts/"):
                assert connection.request("PUT", encode_path("bucket", key), body=body).status == 200
        for index in range(5):
            assert connection.request("DELETE", encode_path("bucket", f"gone {index}")).status == 204
    parts = [content(*part) for part in PARTS]
    key = "parts/of it"
    upload = request(server, "POST", "bucket", key, query=[("uploads", "")]).text("UploadId")
    items = ""
    for number, part in enumerate(parts, 1):
        query = [("partNumber", number), ("uploadId", upload)]
        etag = request(server, "PUT", "bucket", key, query=query, body=part).headers["ETag"]
        items += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
    body = f"<CompleteMultipartUpload>{items}</CompleteMultipartUpload>".encode()
    answer = request(server, "POST", "bucket", key, query=[("uploadId", upload)], body=body)
    assert answer.text("ETag").strip('"') == multipart_etag(parts)


def make_drives(folder, count, end):
    """Directories of a server that was filled and then ended by `end`."""
    drives = [folder / f"drive-{index}" for index in range(count)]
    for drive in drives:
        drive.mkdir()
    server = Server(drives, folder / "server.log")
    try:
        server.start()
        fill(server)
        end(server)
    finally:
        server.kill9()
    return drives


def extract_all(drives, flags=(), but=(), verified=True):
    for key, body in expected().items():
        if key in but:
            continue
        status, out, errors = shale_bytes("extract", *flags, "-o", "-", *drives, f"bucket/{key}")
        assert (key, status) == (key, 0 if verified else 1), errors
        assert out == body


def files_below(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def fingerprint(drive):
    """Names, times and contents of everything."""
    found = {}
    for path in sorted(drive.rglob("*")):
        info = path.stat()
        body = hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else ""
        found[str(path.relative_to(drive))] = (info.st_size, info.st_mtime_ns, info.st_ctime_ns, body)
    return found
