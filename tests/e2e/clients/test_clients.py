"""aws-cli, boto3, s3cmd and rclone as people install them: none of their settings but endpoint and keys."""

import itertools
import random

import boto3
import botocore.config
import botocore.exceptions
import pytest
from helpers.clients import Aws, Boto3, Rclone, S3cmd, call, curl, make_file, sha256_of
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import request

SIZES = {
    "empty": 0,
    "one byte": 1,
    "largest inline": 16 << 10,
    "one write": 1 << 20,
    "multipart": 20 << 20,
    "blocks": 200 << 20,
}
LARGE_BYTES = 1 << 30
ODD_KEYS = [
    "with space",
    "plus+plus",
    "percent%25%zz",
    "ünïcödé/漢字 🐚",
    "/leading",
    "double//slash",
    "quote'\"&<>",
    "dots/../and/./more",
]
# rclone cleans paths before it sends them, and s3cmd cannot name these keys.
PATHS_REWRITTEN = {"/leading", "double//slash", "dots/../and/./more"}

_numbers = itertools.count(1)


@pytest.fixture(scope="session")
def files(tmp_path_factory):
    """{name: (path, SHA-256)} of SIZES."""
    folder = tmp_path_factory.mktemp("files")
    return {name: make_file(folder / name.replace(" ", "-"), size) for name, size in SIZES.items()}


@pytest.fixture(params=[Aws, Boto3, S3cmd, Rclone], ids=lambda kind: kind.name)
def client(request, server, tmp_path):
    return request.param(server, tmp_path)


@pytest.fixture
def made_bucket(client):
    bucket = f"{client.name}-{next(_numbers)}"
    client.make_bucket(bucket)
    return bucket


def put_and_get(client, bucket, file, tmp_path):
    path, digest = file
    client.put(path, bucket, "folder/object")
    back = tmp_path / "back"
    client.get(bucket, "folder/object", back)
    assert sha256_of(back) == digest
    back.unlink()


@pytest.mark.basic
def test_what_is_put_is_what_is_got(client, made_bucket, files, tmp_path):
    for name in SIZES:
        if name != "blocks":
            put_and_get(client, made_bucket, files[name], tmp_path)
    client.delete(made_bucket, "folder/object")
    assert client.keys(made_bucket) == set()


# Only rclone needs this size to upload in parts. For the others it is more of the same, as in test_a_large_object.
@pytest.mark.parametrize("client", [Boto3, Rclone], ids=lambda kind: kind.name, indirect=True)
def test_an_object_of_several_blocks(client, made_bucket, files, tmp_path):
    put_and_get(client, made_bucket, files["blocks"], tmp_path)
    client.delete(made_bucket, "folder/object")


@pytest.mark.full
@pytest.mark.soak
def test_a_large_object(client, made_bucket, tmp_path):
    put_and_get(client, made_bucket, make_file(tmp_path / "large", LARGE_BYTES), tmp_path)


def test_ranges_copies_and_listings(client, made_bucket, files, tmp_path):
    path, digest = files["multipart"]
    client.put(path, made_bucket, "a/one")
    client.copy(made_bucket, "a/one", "a/b/two")
    client.put(files["one byte"][0], made_bucket, "a/b/three")
    client.put(files["empty"][0], made_bucket, "top")
    assert client.keys(made_bucket) == {"a/one", "a/b/two", "a/b/three", "top"}
    assert client.listing(made_bucket, "a/") == ({"a/one"}, {"a/b/"})

    back = tmp_path / "back"
    client.get(made_bucket, "a/b/two", back)
    assert sha256_of(back) == digest
    client.get_range(made_bucket, "a/one", 8388600, 8400000, back)
    assert back.read_bytes() == path.read_bytes()[8388600:8400001]

    client.delete(made_bucket, "a/one")
    client.get(made_bucket, "a/b/two", back)
    assert sha256_of(back) == digest, "a copy must not share the fate of its source"
    client.remove_bucket(made_bucket)


def test_odd_keys(client, made_bucket, files, tmp_path):
    path, digest = files["largest inline"]
    cannot = PATHS_REWRITTEN if client.name in ("rclone", "s3cmd") else set()
    keys = [key for key in ODD_KEYS if key not in cannot]
    for key in keys:
        client.put(path, made_bucket, key)
    assert client.keys(made_bucket) == set(keys)
    for key in keys:
        back = tmp_path / "back"
        client.get(made_bucket, key, back)
        assert sha256_of(back) == digest, key
        back.unlink()
    client.remove_bucket(made_bucket)


def test_presigned_get(client, made_bucket, files, tmp_path):
    path, digest = files["one write"]
    back = tmp_path / "back"
    for key in ("plain", "with space+plus/ü"):
        client.put(path, made_bucket, key)
        status, _ = curl(client.presign_get(made_bucket, key), "-o", back)
        assert status == 200 and sha256_of(back) == digest, key
        client.delete(made_bucket, key)


@pytest.mark.parametrize("version", [None, "s3", "s3v4"])
def test_presigned_put_and_get_of_boto3(server, bucket, files, tmp_path, version):
    config = botocore.config.Config(signature_version=version)
    s3 = boto3.client(
        "s3",
        endpoint_url=server.url,
        config=config,
        region_name="us-east-1",
        aws_access_key_id=ACCESS_KEY,
        aws_secret_access_key=SECRET_KEY,
    )
    path, digest = files["one write"]
    for key in ("plain", "with space+plus/ü%2F"):
        where = {"Bucket": bucket, "Key": key}
        url = s3.generate_presigned_url("put_object", Params=where)
        assert curl(url, "-T", path)[0] == 200
        back = tmp_path / "back"
        assert curl(s3.generate_presigned_url("get_object", Params=where), "-o", back)[0] == 200
        assert sha256_of(back) == digest
        named = s3.generate_presigned_url("get_object", Params=where | {"ResponseContentType": "text/x-e2e"})
        assert "text/x-e2e" in call("curl", "-s", "-D", "-", "-o", "/dev/null", named).decode()
        url = s3.generate_presigned_url("put_object", Params=where | {"ContentType": "text/plain"})
        assert curl(url, "-T", path, "-H", "Content-Type: text/plain")[0] == 200
        assert request(server, "HEAD", bucket, key).headers["Content-Type"] == "text/plain"
        url = s3.generate_presigned_url("put_object", Params=where | {"ChecksumCRC32": "AAAAAA=="})
        if "x-amz-checksum-crc32=" in url.lower():  # else it is a header that must be sent
            assert curl(url, "-T", path)[0] == 200, "the checksum of no body"
        head = s3.generate_presigned_url("head_object", Params=where)
        assert curl(head, "-I")[0] == 200
        assert curl(s3.generate_presigned_url("delete_object", Params=where), "-X", "DELETE")[0] == 204
        assert curl(s3.generate_presigned_url("get_object", Params=where))[0] == 404


def test_aws_sync_both_ways(server, bucket, tmp_path):
    aws = Aws(server, tmp_path)
    source, target = tmp_path / "source", tmp_path / "target"
    for index in range(20):
        path = source / f"d{index % 3}" / f"file {index}.txt"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(random.Random(index).randbytes(index * 1000))
    aws.run("s3", "sync", "--no-progress", source, f"s3://{bucket}/tree")
    aws.run("s3", "sync", "--no-progress", f"s3://{bucket}/tree", target)
    assert call("diff", "-r", source, target) == b""
    aws.run("s3", "rm", "--recursive", f"s3://{bucket}/tree")
    assert aws.keys(bucket) == set()
    aws.run("s3", "rb", f"s3://{bucket}")


def test_rclone_sees_nothing_to_do_after_a_sync(server, bucket, tmp_path):
    rclone = Rclone(server, tmp_path)
    source = tmp_path / "source"
    source.mkdir()
    for index in range(10):
        (source / f"file {index}").write_bytes(random.Random(index).randbytes(index * 1000))
    rclone.run("sync", source, f"shale:{bucket}")
    rclone.run("check", source, f"shale:{bucket}")
    again = call("rclone", "sync", "-v", "--dry-run", source, f"shale:{bucket}", environment=rclone.environment)
    assert b"Skipped" not in again


def test_boto3_retries_are_not_needed(server, bucket):
    """A hundred small operations at one attempt each."""
    s3 = server.client()
    for index in range(50):
        s3.put_object(Bucket=bucket, Key=f"k{index}", Body=b"x" * index)
        assert s3.get_object(Bucket=bucket, Key=f"k{index}")["Body"].read() == b"x" * index
    with pytest.raises(botocore.exceptions.ClientError):
        s3.get_object(Bucket=bucket, Key="missing")
