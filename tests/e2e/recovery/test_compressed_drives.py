"""Compressed blocks can be read from the drives alone (docs/internals/formats/drives.md#framed-blocks)."""

import hashlib
import json
import re
import shutil
import struct
import subprocess
from typing import NamedTuple

import pytest
from helpers.backups import destroy_replicas, restore, schedule
from helpers.bodies import compressible, incompressible, mixed
from helpers.commands import admin, shale_bytes
from helpers.damage import find_bytes
from helpers.offline import fsck
from helpers.placement import build
from helpers.replicating import upload_parts
from helpers.server import Server
from helpers.units import MIB
from helpers.usage import written_bytes
from helpers.wire import crc32c, eventually, multipart_etag, request

FRAME = 64 << 10


class Record(NamedTuple):
    key: str
    is_framed: bool
    data_shards: int
    payload: bytes  # of a one-shot record


def records(drive):
    found = []
    for path in (drive / "segments").iterdir():
        data = path.read_bytes()
        for at in range(0, len(data), 4096):
            if data[at : at + 8] == b"SHALEREC":
                (size,) = struct.unpack_from("<I", data, at + 128)
                cells, data_shards, _, bucket_bytes, key_bytes, flags = struct.unpack_from("<IBBHHH", data, at + 156)
                key = data[at + 208 + 4 * cells + bucket_bytes :][:key_bytes].decode()
                found.append(Record(key, flags == 1, data_shards, data[at + 4096 : at + 4096 + size]))
    return found


def stored_block(server, body):
    """What a server with one drive stores for this body."""
    server.client().put_object(Bucket="data", Key="sample", Body=body)
    (record,) = (record for record in records(server.directories[0]) if record.key == "sample")
    assert record.is_framed
    return record.payload


def extract(drives, name, *flags):
    status, out, errors = shale_bytes("extract", *flags, "-o", "-", *drives, name)
    assert status == (1 if flags else 0), errors  # each flag selects the records in place of the metadata
    return out


def back_up(server, tmp_path):
    return shutil.copy(max(schedule(server, tmp_path).glob("*.backup")), tmp_path)


def rescue(server, backup):
    """How many objects were rescued from the records, and how many were not."""

    def state():
        status, text = server.admin("/recovery")
        return (status == 200 and json.loads(text)["lost_found"]) or {"pending": True}

    destroy_replicas(server)
    restore(server, backup, "--accept-loss")
    server.start()
    assert eventually(lambda: not state()["pending"], 120)
    return state()["rescued"], state()["not_rescued"]


@pytest.mark.skipif(shutil.which("zstd") is None, reason="zstd is not installed")
def test_the_zstd_command_decodes_the_frames(new_server):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    body = mixed(700_000)
    block = stored_block(server, body)
    size, version, _ = struct.unpack("<III", block[-12:])
    assert (size, version) == (len(body), 1)
    count, start, compressed = -(-size // FRAME), 0, 0
    for number, (end, _) in enumerate(struct.iter_unpack("<II", block[-12 - 8 * count : -12])):
        frame, plain = block[start:end], body[number * FRAME :][:FRAME]
        if len(frame) < len(plain):
            frame = subprocess.run(["zstd", "-d"], input=frame, capture_output=True, check=True).stdout
            compressed += 1
        assert frame == plain
        start = end
    assert 0 < compressed < count


@pytest.mark.parametrize("size", [3 * MIB, pytest.param(128 * MIB + 30_000, marks=pytest.mark.full)])
def test_extract_and_rescue_return_the_plain_bytes(new_server, tmp_path, size):
    server = new_server().start()
    s3 = server.client()
    s3.create_bucket(Bucket="data")
    backup = back_up(server, tmp_path)
    before = written_bytes(server)
    objects = {"sample": compressible(100_000) + incompressible(20_000)}
    # It does not shrink again, so it is stored as it is, although it looks framed.
    objects["resembles"] = stored_block(server, objects["sample"])
    objects["large"] = (mixed(64 * MIB) + incompressible(64 * MIB) if size > 64 * MIB else b"") + mixed(
        size % (64 * MIB)
    )
    etags = {key: s3.put_object(Bucket="data", Key=key, Body=objects[key])["ETag"] for key in ("resembles", "large")}
    etags["sample"] = f'"{hashlib.md5(objects["sample"]).hexdigest()}"'
    parts = [compressible(5 * MIB + 1), incompressible(5 * MIB), mixed(5 * MIB), objects["resembles"]]
    upload_parts(s3, "data", "parts", dict(enumerate(parts, 1)))
    objects["parts"], etags["parts"] = b"".join(parts), f'"{multipart_etag(parts)}"'
    stored = written_bytes(server) - before
    assert stored < 0.8 * sum(map(len, objects.values()))
    server.stop()

    drives = server.directories
    assert [record.is_framed for record in records(drives[0]) if record.key == "resembles"] == [False]
    for flags in ([], ["--no-metadata"]):
        assert fsck(*flags, *drives)[0] == 0
        listing = shale_bytes("extract", *flags, "--list", *drives, "data")[1].decode()
        for key, body in objects.items():
            assert extract(drives, f"data/{key}", *flags) == body, key
            assert f"key={key} bytes={len(body)} " in listing

    assert rescue(server, backup) == (len(objects), 0)
    assert written_bytes(server) == stored
    s3 = server.client()
    copies = {
        one["Key"].removeprefix("unverified/data/").partition("@")[0]: one
        for one in s3.list_objects_v2(Bucket="lost-and-found")["Contents"]
    }
    for key, body in objects.items():
        assert (copies[key]["Size"], copies[key]["ETag"]) == (len(body), etags[key]), key
        assert s3.get_object(Bucket="lost-and-found", Key=copies[key]["Key"])["Body"].read() == body, key
    server.stop()
    assert extract(drives, f"lost-and-found/{copies['parts']['Key']}", "--no-metadata") == objects["parts"]


def test_the_writes_of_an_appended_object_can_be_joined(new_server):
    server = new_server().start()
    s3, pieces = server.client(), [compressible(100_000), incompressible(50_000), mixed(MIB)]
    s3.create_bucket(Bucket="data")
    for count, piece in enumerate(pieces):
        s3.put_object(Bucket="data", Key="log", Body=piece, WriteOffsetBytes=sum(map(len, pieces[:count])))
    server.stop()
    drives = server.directories
    assert "if it was an append" in shale_bytes("extract", "--no-metadata", "-o", "-", *drives, "data/log")[2]
    listing = shale_bytes("extract", "--no-metadata", "--list", *drives, "data/log")[1].decode()
    writes = re.findall(r"^write (write|upload)_id=(\S+)", listing, re.M)
    joined = b"".join(extract(drives, "data/log", f"--{kind}-id", name) for kind, name in writes)
    assert joined == b"".join(pieces), listing


@pytest.mark.full
@pytest.mark.parametrize("offset, cause", [(-16, "frame index CRC mismatch"), (-100, "frame CRC mismatch")])
def test_damage_that_the_checksums_of_the_record_miss_gives_no_bytes(new_server, tmp_path, offset, cause):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    backup = back_up(server, tmp_path)
    block = bytearray(stored_block(server, compressible(FRAME) + incompressible(5000)))
    server.stop()
    drives = server.directories
    path, at = find_bytes(drives[0], block)
    with open(path, "r+b") as file:
        file.seek(at - 4096)
        header = bytearray(file.read(4096))
        block[offset] ^= 1
        struct.pack_into("<I", header, 208, crc32c(block))
        struct.pack_into("<I", header, 8, 0)
        struct.pack_into("<I", header, 8, crc32c(header))
        file.seek(at - 4096)
        file.write(header + block)
    shutil.rmtree(drives[0] / "index")  # it has a copy of the checksum

    for flags in ([], ["--no-metadata"]):
        assert shale_bytes("extract", *flags, "-o", "-", *drives, "data/sample")[:2] == (2, b"")
    assert request(server.start(), "GET", "data", "sample").status == 500
    assert cause in server.log()
    assert rescue(server, backup) == (0, 1)


@pytest.mark.full
def test_reencoded_rebuilt_and_moved_records_keep_the_flag(new_cluster, tmp_path):
    cluster = build(new_cluster, [1, 1, 1], flags=["--rebalance-delay", "1", "--redundancy", "2+1"])
    first, second, third = cluster.hosts
    objects = {"text": compressible(900_000), "mixed": mixed(9 * MIB), "noise": incompressible(900_000)}
    alone = Server(first.directories, tmp_path / "alone.log")
    try:
        s3 = alone.start().client()
        s3.create_bucket(Bucket="data")
        for key, body in objects.items():
            s3.put_object(Bucket="data", Key=key, Body=body)
        alone.stop()
    finally:
        alone.kill9()

    def await_shards(drive):
        def flags():
            return {(record.key, record.is_framed) for record in records(drive) if record.data_shards == 2}

        assert eventually(lambda: flags() == {(key, key != "noise") for key in objects}, 120, 0.5), flags()
        admin(first, "rebalance", "wait")

    cluster.start()
    await_shards(third.directories[0])
    cluster.empty(2)
    third.start()
    await_shards(third.directories[0])
    added = tmp_path / "added"
    added.mkdir()
    admin(second, "drives", "add", added)
    admin(second, "drives", "drain", second.directories[0])
    await_shards(added)
    cluster.kill9()
    for key, body in objects.items():
        assert extract([added, *third.directories], f"data/{key}", "--no-metadata") == body
