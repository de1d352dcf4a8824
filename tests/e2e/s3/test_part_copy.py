"""UploadPartCopy of a whole part shares its blocks (I515), and no client can tell that from a rewrite."""

import hashlib
import json

import pytest
from helpers import replicating
from helpers.clients import Aws
from helpers.errors import error_of
from helpers.key_ranges import split
from helpers.lifecycle import set_rules
from helpers.objects import keys
from helpers.replicating import admin, upload_parts
from helpers.usage import recount, report, set_quota, written_bytes
from helpers.wire import eventually

MIB = 1 << 20
PART = 5 * MIB
TAIL = 100_000
PARTS = [(0, PART), (PART, PART + TAIL)]
SECONDS_MAX = 60


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """Its own, so that the counters are those of one test."""
    server = replicating.start_server(tmp_path_factory.mktemp("parts"), "drive")
    yield server
    server.stop()


@pytest.fixture
def s3(server):
    return server.client()


@pytest.fixture
def data(noise):
    return noise[: PART + TAIL]


def put_source(s3, bucket, data, key="source", **options):
    upload_parts(s3, bucket, key, {1: data[:PART], 2: data[PART:]}, **options)


def read(s3, bucket, key="copy"):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


class Copy:
    def __init__(self, s3, bucket, key="copy", **options):
        self.s3, self.parts = s3, {}
        self.upload = {"Bucket": bucket, "Key": key}
        self.upload["UploadId"] = s3.create_multipart_upload(**self.upload, **options)["UploadId"]

    def add(self, ranges):
        for number, (start, end) in enumerate(ranges, 1):
            source = {"CopySource": f"{self.upload['Bucket']}/source", "CopySourceRange": f"bytes={start}-{end - 1}"}
            result = self.s3.upload_part_copy(**self.upload, **source, PartNumber=number)["CopyPartResult"]
            del result["LastModified"]
            self.parts[number] = result | {"PartNumber": number}
        return self

    def complete(self):
        self.s3.complete_multipart_upload(**self.upload, MultipartUpload={"Parts": list(self.parts.values())})


def test_aws_cli_copies_and_moves_its_own_upload_without_writing(server, s3, bucket, noise, tmp_path):
    body = b"".join(noise[start : start + 4 * MIB] for start in range(24))
    (tmp_path / "file").write_bytes(body)
    aws = Aws(server, tmp_path)
    start = written_bytes(server)
    aws.put(tmp_path / "file", bucket, "first")
    aws.run("s3", "cp", f"s3://{bucket}/first", f"s3://{bucket}/second")
    aws.run("s3", "mv", f"s3://{bucket}/second", f"s3://{bucket}/copy")
    assert written_bytes(server) - start == 96 * MIB
    assert report(server, bucket)["usage"]["total_bytes"] == 2 * 96 * MIB
    s3.delete_object(Bucket=bucket, Key="first")
    assert read(s3, bucket) == body


@pytest.mark.parametrize("of_source", [None, "CRC32"])
@pytest.mark.parametrize("of_copy", [None, "CRC32", "SHA256"])
def test_the_digests_are_those_of_an_upload(server, s3, bucket, data, of_source, of_copy):
    def options(algorithm):
        return {"ChecksumAlgorithm": algorithm} if algorithm else {}

    def digests(key):
        found = s3.get_object_attributes(Bucket=bucket, Key=key, ObjectAttributes=["ETag", "Checksum", "ObjectParts"])
        return found["ETag"], found["Checksum"], found["ObjectParts"]

    put_source(s3, bucket, data, **options(of_source))
    put_source(s3, bucket, data, "uploaded", **options(of_copy))
    before = server.metrics()
    Copy(s3, bucket, **options(of_copy)).add(PARTS).complete()
    after = server.metrics()
    moved = [after[name] - before[name] for name in (f"shale_storage_{v}_bytes_total" for v in ("written", "read"))]
    assert moved == [0, 0 if of_source == of_copy else len(data)]
    assert digests("copy") == digests("uploaded")


ENCRYPTED = {"ServerSideEncryption": "AES256"}


@pytest.mark.parametrize(
    ("span", "of_source", "of_copy"),
    [
        ((PART - 1, PART + TAIL - 1), {}, {}),
        ((1, PART + 1), {}, {}),
        ((PART + 1, PART + TAIL), {}, {}),
        ((PART, PART + TAIL - 1), {}, {}),
        (PARTS[1], {}, {"StorageClass": "STANDARD_IA"}),
        (PARTS[1], ENCRYPTED, {}),
        (PARTS[1], {}, ENCRYPTED),
        (PARTS[1], ENCRYPTED, ENCRYPTED),
    ],
)
def test_anything_else_is_written_again(server, s3, bucket, data, span, of_source, of_copy):
    put_source(s3, bucket, data, **of_source)
    start, expected = written_bytes(server), data[slice(*span)]
    copy = Copy(s3, bucket, **of_copy).add([span])
    copy.complete()
    assert written_bytes(server) - start >= len(expected)
    assert read(s3, bucket) == expected and hashlib.md5(expected).hexdigest() in copy.parts[1]["ETag"]


def test_a_shared_part_counts_once_toward_the_quota(server, s3, bucket, data):
    s3.put_object(Bucket=bucket, Key="source", Body=data[:TAIL])
    set_quota(server, bucket, bytes=2 * TAIL)
    start = written_bytes(server)
    copy = Copy(s3, bucket).add([(0, TAIL)]).add([(0, TAIL)])
    assert error_of(copy.add, ranges=[(0, TAIL)] * 2) == (403, "QuotaExceeded")
    assert report(server, bucket)["usage"] == recount(s3, bucket) and written_bytes(server) == start


def test_shared_parts_outlive_their_source(new_server, server, data, tmp_path):
    drives = [tmp_path / f"drive-{number}" for number in range(4)]
    host = new_server(drives, ["--redundancy", "2+1", "--rebalance-delay", "0", "--lifecycle-day", "1"]).start()
    s3, bucket = host.client(), replicating.new_bucket(host)
    put_source(s3, bucket, data)
    start = written_bytes(host)
    s3.abort_multipart_upload(**Copy(s3, bucket).add(PARTS).upload)
    copy = Copy(s3, bucket).add(PARTS).add([PARTS[0], *PARTS])
    expected = data[:PART] + data
    assert written_bytes(host) == start

    set_rules(s3, bucket, {"Filter": {"Prefix": "source"}, "Expiration": {"Days": 1}})
    assert eventually(lambda: not keys(s3, bucket), SECONDS_MAX)
    copy.complete()

    def profiles():
        places = json.loads(host.admin(f"/where?bucket={bucket}&key=copy")[1])["places"]
        return {"{data_shards}+{parity_shards}".format(**place) for place in places}

    # This copies only the blocks that have a referrer.
    admin(host, "redundancy", "set", "2+2")
    assert eventually(lambda: profiles() == {"2+2"}, SECONDS_MAX)
    assert read(host.restart().client(), bucket) == expected

    replicating.add(host, bucket, server)
    replicating.await_drained(host, bucket)
    assert read(server.client(), bucket) == expected


def test_parts_are_shared_only_within_a_key_range(new_server, data):
    host = new_server(flags=["--reactors", "8"]).start()
    s3, bucket = host.client(), replicating.new_bucket(host)
    put_source(s3, bucket, data)
    early = Copy(s3, bucket, "early").add(PARTS)
    split(host, bucket, "m")
    start = written_bytes(host)
    Copy(s3, bucket, "apart").add(PARTS).complete()
    Copy(s3, bucket, "together").add(PARTS).complete()
    assert written_bytes(host) - start == len(data)
    s3.delete_object(Bucket=bucket, Key="source")
    early.complete()
    assert all(read(s3, bucket, key) == data for key in ("early", "apart", "together"))
