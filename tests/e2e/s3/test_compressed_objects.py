"""Clients cannot tell a compressed object from another one, whichever way it was written or moved (I620, I621)."""

import base64
import hashlib
import json
import pathlib
import random
import shutil
import zlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from helpers import gcs, sites, snapshots
from helpers.bodies import KINDS, compressible, incompressible, mixed
from helpers.classes import saving
from helpers.commands import admin
from helpers.damage import flip
from helpers.encryption import MODES
from helpers.errors import error_of
from helpers.key_ranges import split
from helpers.lifecycle import PAST, set_rules
from helpers.objects import read, rename
from helpers.protocol_adapters import FLAGS
from helpers.releases import LATEST, level, release, start_previous
from helpers.replicating import upload_parts
from helpers.server import Server
from helpers.units import MIB
from helpers.uploads import stream
from helpers.usage import set_quota, written_bytes
from helpers.webhdfs import WebHdfs
from helpers.wire import Connection, allocated_bytes, encode_path, eventually, request

FRAME, BLOCK, PART = 64 << 10, 64 * MIB, 5 * MIB + 1
EACH_KIND = pytest.mark.parametrize("kind", KINDS, ids=lambda kind: kind.__name__)
SHARE_MAX = {incompressible: 1, compressible: 0.25, mixed: 0.7}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """Its own, so that the counters are those of one test."""
    folder = tmp_path_factory.mktemp("compressed")
    drives = [folder / f"drive-{number}" for number in range(6)]
    server = Server(drives, folder / "server.log", [*FLAGS, "--lifecycle-day", "2"]).start()
    yield server
    server.stop()


@pytest.fixture
def s3(server):
    return server.client()


def stored_by(server, write, *arguments, **named):
    before = written_bytes(server)
    write(*arguments, **named)
    return written_bytes(server) - before


def check_ranges(server, bucket, key, body, bounds=()):
    """The whole body, and ranges that begin or end at the bounds of frames, pieces and `bounds`."""
    generator = random.Random(len(body))
    points = {0, FRAME, 2 * FRAME, MIB, len(body) // FRAME * FRAME, len(body), *bounds}
    points = sorted({at + step for at in points for step in (-1, 0, 1) if 0 <= at + step <= len(body)})
    ranges = [(at, at + size) for at in points for size in (1, 4096, FRAME + 1)]
    ranges += [(at - generator.randrange(1, 2 * MIB), at) for at in points]
    with Connection(server) as connection:
        assert connection.request("GET", encode_path(bucket, key)).body == body
        for start, end in ranges:
            start, end = max(start, 0), min(end, len(body))
            if start < end:
                headers = {"range": f"bytes={start}-{end - 1}"}
                assert connection.request("GET", encode_path(bucket, key), (), headers).body == body[start:end], headers


def places(server, bucket, key):
    return json.loads(server.admin(f"/where?bucket={bucket}&key={key}")[1])["places"]


@EACH_KIND
@pytest.mark.parametrize("size", [(16 << 10) + 1, FRAME, FRAME + 1, 256 << 10, MIB + 1, 3_000_000])
def test_sizes_digests_and_ranges_are_those_of_the_plain_bytes(server, s3, bucket, kind, size):
    body = kind(size)
    stored = stored_by(server, s3.put_object, Bucket=bucket, Key="k", Body=body, ChecksumAlgorithm="CRC32")
    assert stored == size if kind is incompressible else stored <= size * SHARE_MAX[kind]
    head = s3.head_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
    assert (head["ContentLength"], head["ETag"]) == (size, f'"{hashlib.md5(body).hexdigest()}"')
    assert head["ChecksumCRC32"] == base64.b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()
    check_ranges(server, bucket, "k", body)
    assert stored_by(server, stream, server, bucket, "streamed", body) == stored
    assert read(s3, bucket, "streamed") == body


def test_each_block_decides_for_itself(server, s3, bucket):
    body = compressible(BLOCK) + incompressible(MIB)
    assert MIB < stored_by(server, s3.put_object, Bucket=bucket, Key="k", Body=body) < BLOCK / 4
    check_ranges(server, bucket, "k", body, [BLOCK])


@pytest.mark.full
@pytest.mark.parametrize("size", [2 * BLOCK, 2 * BLOCK + 1, 2 * BLOCK + 100_000])
def test_a_stream_of_several_blocks(server, bucket, size):
    body = incompressible(BLOCK) + mixed(size - BLOCK)
    assert BLOCK < stored_by(server, stream, server, bucket, "k", body) < 1.7 * BLOCK
    check_ranges(server, bucket, "k", body, [BLOCK, 2 * BLOCK])


def test_a_shard_can_be_longer_than_that_of_the_plain_bytes(new_server, tmp_path):
    """The last of eight data shards would have 132 KiB of the plain bytes, and has 134 KiB of the stored ones."""
    server = new_server([tmp_path / f"drive-{number}" for number in range(9)], ["--redundancy", "8+1"]).start()
    s3, body = server.client(retries={"total_max_attempts": 1}), bytes(138 << 10) + incompressible((1142 << 10) + 1)
    s3.create_bucket(Bucket="data")
    assert 1141 << 10 < stored_by(server, s3.put_object, Bucket="data", Key="k", Body=body) < 1144 << 10
    assert read(s3, "data", "k") == body


def test_parts_differ_and_are_shared_or_copied(server, s3, bucket):
    parts = {1: compressible(PART), 2: incompressible(PART), 3: mixed(PART), 4: compressible(20_000)}
    body = b"".join(parts.values())
    assert stored_by(server, upload_parts, s3, bucket, "source", parts) < 2 * PART
    check_ranges(server, bucket, "source", body, [PART, 2 * PART, 3 * PART])
    assert read(s3, bucket, "source", PartNumber=3) == parts[3]

    upload = {"Bucket": bucket, "Key": "copy"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    done = []

    def add(start, end):
        source = {"CopySource": f"{bucket}/source", "CopySourceRange": f"bytes={start}-{end - 1}"}
        etag = s3.upload_part_copy(**upload, **source, PartNumber=len(done) + 1)["CopyPartResult"]["ETag"]
        assert etag == f'"{hashlib.md5(body[start:end]).hexdigest()}"'
        done.append({"PartNumber": len(done) + 1, "ETag": etag})

    assert stored_by(server, add, 2 * PART, 3 * PART) == 0
    assert 0 < stored_by(server, add, MIB - 5, 2 * MIB + PART) < PART * 0.7, "its first piece is short"
    assert stored_by(server, add, 0, PART) == 0
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": done})
    s3.delete_object(Bucket=bucket, Key="source")
    check_ranges(server, bucket, "copy", parts[3] + body[MIB - 5 : 2 * MIB + PART] + parts[1], [PART])


def test_appends_and_snapshots(server, s3, bucket):
    body, taken = b"", {}
    for number, piece in enumerate([b"x" * 100, compressible(100_000), incompressible(70_000), b"y", mixed(MIB)]):
        stored = stored_by(server, s3.put_object, Bucket=bucket, Key="k", Body=piece, WriteOffsetBytes=len(body))
        assert number != 1 or 0 < stored < 25_000
        body += piece
        taken[snapshots.take(server, bucket, f"s{number}")] = body
    check_ranges(server, bucket, "k", body, map(len, taken.values()))
    s3.delete_object(Bucket=bucket, Key="k")
    for alias, then in taken.items():
        assert read(s3, alias, "k") == then


def test_a_quota_counts_plain_bytes(server, s3, bucket):
    assert set_quota(server, bucket, bytes=MIB)[0] == 200
    s3.put_object(Bucket=bucket, Key="a", Body=compressible(700_000))
    assert error_of(s3.put_object, Bucket=bucket, Key="b", Body=compressible(700_000)) == (403, "QuotaExceeded")


def test_encrypted_objects_are_not_compressed(server, s3, bucket):
    body, where = compressible(MIB), {"Bucket": bucket, "Key": "secret"}
    assert stored_by(server, s3.put_object, **where, Body=body, **MODES["s3"]) > MIB
    assert 0 < stored_by(server, s3.copy_object, Bucket=bucket, Key="plain", CopySource=where) < MIB / 4
    assert stored_by(server, s3.copy_object, **where, CopySource=f"{bucket}/plain", **MODES["kms"]) > MIB
    assert read(s3, bucket, "plain") == read(s3, bucket, "secret") == body


def test_the_other_protocols(server, s3, bucket):
    google, hadoop, body = gcs.Client.with_secret(server), WebHdfs(server), mixed(MIB)
    assert stored_by(server, hadoop.create, f"/{bucket}/a", body) < MIB * 0.7
    assert hadoop.call("APPEND", f"/{bucket}/a", body).status == 200
    session = google.begin(bucket, "b")
    assert stored_by(server, google.chunk, session, f"0-{MIB // 2 - 1}/*", body[: MIB // 2]) < MIB / 2
    assert google.chunk(session, f"{MIB // 2}-{MIB - 1}/{MIB}", body[MIB // 2 :]).status == 200
    sources = {"sourceObjects": [{"name": "a"}, {"name": "b"}]}
    assert stored_by(server, google.call, "POST", gcs.path_of(bucket, "c") + "/compose", sources) < 3 * MIB * 0.7
    for key, whole in {"a": 2 * body, "b": body, "c": 3 * body}.items():
        assert google.read(bucket, key) == hadoop.read(f"/{bucket}/{key}") == read(s3, bucket, key) == whole
        assert google.get(bucket, key, {"Range": "bytes=65535-500000"}, alt="media").body == whole[65535:500001]
        assert hadoop.read(f"/{bucket}/{key}", offset=70_000, length=4096) == whole[70_000:74_096]


def test_a_transition_keeps_the_frames(server, s3, bucket):
    body = compressible(PART)
    stored = stored_by(server, s3.put_object, Bucket=bucket, Key="a", Body=body)
    stored += stored_by(server, upload_parts, s3, bucket, "b", {1: body, 2: incompressible(20_000)})

    def classes():
        return {one["StorageClass"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]}

    def move():
        set_rules(s3, bucket, {"Transitions": [{"Date": PAST, "StorageClass": "GLACIER_IR"}]})
        assert eventually(lambda: classes() == {"GLACIER_IR"}, 60)

    assert stored_by(server, move) == stored < PART
    check_ranges(server, bucket, "a", body)
    check_ranges(server, bucket, "b", body + incompressible(20_000), [PART])


def test_a_download_under_a_rate_limit(server, s3, bucket):
    body = mixed(300_000)
    s3.put_object(Bucket=bucket, Key="k", Body=body)
    admin(server, "limits", "set", "bucket", bucket, "none", "256KiB/s")  # with the smallest pieces
    assert read(s3, bucket, "k", Range="bytes=1-") == body[1:]


def six_drives(new_server, tmp_path, *flags):
    """With the objects of `fill` in the bucket "data"."""
    server = new_server([tmp_path / f"drive-{number}" for number in range(6)], flags).start()
    server.client().create_bucket(Bucket="data")
    return server, fill(server)


def fill(host):
    bodies = {"tiny": bytes(20_000), "log": compressible(3 * MIB), "mixed": mixed(8 * MIB)}
    stored = sum(stored_by(host, request, host, "PUT", "data", key, body=body) for key, body in bodies.items())
    assert 0 < stored < 6 * MIB
    return bodies


def check(host, bodies):
    for key, body in bodies.items():
        check_ranges(host, "data", key, body)


def test_damaged_and_missing_shards_are_decoded(new_server, tmp_path):
    server, bodies = six_drives(new_server, tmp_path)
    shards = json.loads(server.admin("/where?bucket=data&key=log")[1])["places"][0]["shards"]
    missing, damaged = (pathlib.Path(shard["directory"]) for shard in shards[:2])  # of data, not of parity
    server.stop()
    for path in (damaged / "segments").iterdir():
        start = path.read_bytes().find(b"SHALEREC")
        for offset in range(start + 8192, min(path.stat().st_size, 2 * MIB), 30_000) if start >= 0 else ():
            flip(path, offset)
    shutil.rmtree(missing)
    check(server.start(), bodies)
    assert server.metrics()["shale_reads_decoded_total"] > 0


def test_reencoding_and_a_rename_across_key_ranges(new_server, tmp_path):
    flags = ("--redundancy", "2+1", "--rebalance-delay", "0", "--reactors", "8")  # a single host splits with eight
    server, bodies = six_drives(new_server, tmp_path, *flags)
    admin(server, "redundancy", "set", "4+2")
    admin(server, "rebalance", "wait")
    assert {places(server, "data", key)[0]["data_shards"] for key in bodies} == {4}

    def saved_bytes():
        return json.loads(server.admin("/capacity")[1]).get("saved_bytes")

    sizes = [json.loads(server.admin(f"/where?bucket=data&key={key}")[1]).get("compressed_bytes") for key in bodies]
    saved = sum(saving(len(body), size) for body, size in zip(bodies.values(), sizes, strict=True) if size)
    assert saved > 0 and eventually(lambda: saved_bytes() == saved, 30), (saved_bytes(), saved)
    split(server, "data", "w")
    assert eventually(lambda: saved_bytes() == saved, 30), (saved_bytes(), saved)
    assert 0 < stored_by(server, rename, server.client(), "data", "log", "x") < MIB
    bodies["x"] = bodies.pop("log")
    check(server.restart(), bodies)
    for key in bodies:
        server.client().delete_object(Bucket="data", Key=key)
    assert eventually(lambda: saved_bytes() == 0, 30), saved_bytes()


@pytest.mark.full
@pytest.mark.soak
@pytest.mark.parametrize("file_system", ["ext4", "btrfs"])
def test_the_space_that_was_reserved_for_plain_bytes_returns(loop_disk, new_server, file_system):
    """Together, the objects are four times as large as the disk."""
    server = new_server(loop_disk(400, file_system).mount_point)
    server.small_segments = False
    s3, body = server.start().client(), (compressible(8000) * 5000)[: 32 * MIB]
    s3.create_bucket(Bucket="data")
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda number: s3.put_object(Bucket="data", Key=str(number), Body=body), range(50)))
    assert eventually(lambda: allocated_bytes(server.directories[0], "segments/*") < written_bytes(server) + 64 * MIB)
    assert read(server.restart().client(), "data", "49") == body


def test_a_standby_gets_plain_bytes_and_compresses_them_itself(new_server):
    primary, standby = new_server().start(), new_server().start()
    primary.client().create_bucket(Bucket="data")
    bodies = fill(primary)
    sites.add(primary, standby)
    sites.wait(lambda: sites.contents(standby, "data") == bodies, primary, standby)
    assert 0 < written_bytes(standby) < 6 * MIB


@pytest.mark.full
def test_nothing_is_compressed_unasked_after_an_upgrade(new_cluster):
    cluster = start_previous(new_cluster, release(13))
    first, second, last = cluster.hosts
    first.client().create_bucket(Bucket="data")
    old = {}

    def write_plain(key):
        old[key] = compressible(MIB, len(old))
        assert stored_by(first, first.client().put_object, Bucket="data", Key=key, Body=old[key]) >= MIB
        check(last, old)

    write_plain("before")
    for host in cluster.hosts:
        host.stop()
        host.wrapper = []
    cluster.start()
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), 60)
    write_plain("after")
    admin(first, "classes", "set", "STANDARD", "--compression", "on")
    put = {"Bucket": "data", "Key": "probe", "Body": compressible(MIB)}
    assert eventually(lambda: stored_by(first, first.client().put_object, **put) < MIB / 4, 30)
    bodies = old | fill(first)
    second.kill9()
    check(last, bodies)
