"""Appending with x-amz-write-offset-bytes, as boto3 sees it."""

import pytest
from helpers import wire
from helpers.access_site import running_site
from helpers.commands import admin
from helpers.encryption import MODES, has_md5_etag, key_of, read, upload
from helpers.errors import error_of

MIB = 1 << 20
INVALID_REQUEST = (400, "InvalidRequest")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("append"), 1, ("--allow-sse-c-over-http",))


@pytest.fixture(scope="module")
def s3(site):
    return site.hosts[0].client()


def append(s3, bucket, offset, body, key="log", **more):
    response = s3.put_object(Bucket=bucket, Key=key, Body=body, WriteOffsetBytes=offset, **more)
    assert response["Size"] == offset + len(body)
    return response


def refusal(*arguments, **more):
    return error_of(lambda: append(*arguments, **more))


def head(s3, bucket, key="log", mode="none"):
    return s3.head_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED", **key_of(mode))


@pytest.mark.parametrize("mode", ["none", "s3", "kms", "c"])
@pytest.mark.parametrize("sizes", [(1, 300, 16083, 1, 70_000, 5), (70_000, 1, 70_000)])
def test_an_object_grows_and_keeps_its_properties(s3, bucket, noise, mode, sizes):
    append(s3, bucket, 0, noise[: sizes[0]], Metadata={"a": "b"}, Tagging="t=1", ContentType="text/x", **MODES[mode])
    size, etags = sizes[0], set()
    for added in sizes[1:]:
        etags.add(append(s3, bucket, size, noise[size : size + added], **key_of(mode))["ETag"])
        size += added
        found = head(s3, bucket, mode=mode)
        assert read(s3, bucket, "log", mode) == noise[:size]
        assert found["ChecksumCRC32"] == wire.checksum("CRC32", noise[:size])
        assert has_md5_etag(found, noise[:size]) == (mode in ("none", "s3") and "-" not in found["ETag"])
        assert (found["Metadata"], found["ContentType"], found["TagCount"]) == ({"a": "b"}, "text/x", 1)
    assert len(etags) == len(sizes) - 1 and found["ETag"] in etags
    assert read(s3, bucket, "log", mode, Range=f"bytes=65000-{size - 2}") == noise[65000 : size - 1]
    assert read(s3, bucket, "log", mode, PartNumber=3) == noise[size - sizes[-1] : size]


def test_appends_continue_a_multipart_upload(s3, bucket, noise):
    parts = [noise[: 5 * MIB], b"end", b"more"]
    upload(s3, bucket, "log", "none", {1: parts[0], 9999: parts[1]})
    size = 5 * MIB + 3
    assert refusal(s3, bucket, size, parts[2], ChecksumAlgorithm="SHA1") == INVALID_REQUEST
    append(s3, bucket, size, parts[2], ChecksumAlgorithm="SHA256")
    found = head(s3, bucket)
    assert found["ETag"].strip('"') == wire.multipart_etag(parts).strip('"')
    assert found["ChecksumSHA256"] == wire.composite("SHA256", parts)
    assert refusal(s3, bucket, size + 4, b"x", ChecksumAlgorithm="SHA256") == (400, "TooManyParts")

    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/log")
    append(s3, bucket, size + 4, b"x", "copy", ChecksumAlgorithm="SHA256")
    assert read(s3, bucket, "copy", "none") == b"".join(parts) + b"x"


def test_a_copy_and_its_source_grow_apart(s3, bucket, noise):
    upload(s3, bucket, "log", "s3", {1: noise[: 5 * MIB], 2: b"."})
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/log", **MODES["s3"])
    for key in ("log", "copy"):
        append(s3, bucket, 5 * MIB + 1, key.encode(), key, ChecksumAlgorithm="SHA256")
    for key in ("log", "copy"):
        assert read(s3, bucket, key, "s3") == noise[: 5 * MIB] + b"." + key.encode()
        s3.delete_object(Bucket=bucket, Key=key)


def test_a_refused_append_changes_nothing(site, s3, bucket):
    assert refusal(s3, bucket, 1, b"x") == (404, "NoSuchKey")
    etag = s3.put_object(Bucket=bucket, Key="log", Body=b"abc")["ETag"]
    for offset in (0, 2, 4):
        assert refusal(s3, bucket, offset, b"x") == (400, "InvalidWriteOffset")
    assert refusal(s3, bucket, -1, b"x") == (400, "InvalidArgument")
    assert refusal(s3, bucket, 3, b"") == INVALID_REQUEST
    for more in ({"Metadata": {"a": "b"}}, {"Tagging": "t=1"}, {"StorageClass": "STANDARD_IA"}):
        assert refusal(s3, bucket, 3, b"x", **more) == INVALID_REQUEST
    for mode in ("s3", "c"):
        assert refusal(s3, bucket, 3, b"x", **MODES[mode]) == (400, "EncryptionTypeMismatch")
    for more in ({"IfMatch": f'"{"0" * 32}"'}, {"IfNoneMatch": "*"}):
        assert refusal(s3, bucket, 3, b"x", **more) == (412, "PreconditionFailed")
    assert refusal(s3, bucket, 3, b"x", ContentMD5=wire.md5_text(b"y")) == (400, "BadDigest")
    admin(site.hosts[0], "quota", "set", bucket, "4")
    assert refusal(s3, bucket, 3, b"xy") == (403, "QuotaExceeded")
    append(s3, bucket, 3, b"d", IfMatch=etag, ContentMD5=wire.md5_text(b"d"))
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    assert refusal(s3, bucket, 4, b"x") == INVALID_REQUEST
    assert read(s3, bucket, "log", "none") == b"abcd"


def test_an_encrypted_object_needs_its_own_key(s3, bucket):
    append(s3, bucket, 0, b"abc", **MODES["c"])
    assert refusal(s3, bucket, 3, b"x") == (400, "EncryptionTypeMismatch")
    assert refusal(s3, bucket, 3, b"x", **MODES["other-c"]) == INVALID_REQUEST


def test_any_checksum_extends_an_object_that_was_stored_without_one(site, s3, bucket):
    site.root.must("PUT", bucket, "log", body="abc")
    append(s3, bucket, 3, b"d", ChecksumAlgorithm="SHA1")
    assert head(s3, bucket)["ChecksumCRC64NVME"] == wire.checksum("CRC64NVME", b"abcd")
