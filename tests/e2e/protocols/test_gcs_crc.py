"""Every object has a CRC32C in the Google Cloud Storage APIs, whichever protocol and release wrote it."""

import pytest
from helpers import gcs, key_management, webhdfs
from helpers.commands import admin
from helpers.gcs import Client, path_of
from helpers.large_host import LARGE
from helpers.releases import LATEST, level, release, switch
from helpers.upgrade_data import complete, unpack
from helpers.wire import checksum, eventually

KMS = {"ServerSideEncryption": "aws:kms"}


@pytest.fixture
def held(new_server, tmp_path):
    """A server that writes what release 0.11.0 wrote."""
    drives, _ = unpack("version-11-one-drive", tmp_path)
    keys = key_management.write_keys(tmp_path / "keys", "master")
    server = new_server(drives, ["--hold-upgrade", *gcs.LISTENER, *webhdfs.LISTENER, "--kms-key-file", str(keys)])
    server.wrapper = release(14)
    assert level(server.start()) == 11
    server.client().create_bucket(Bucket="lake")
    return server


def finalize(server):
    admin(server, "upgrade", "finalize")
    server.flags.remove("--hold-upgrade")
    switch(server, [])
    assert eventually(lambda: level(server) == LATEST)
    return server.client(), Client.with_secret(server)


def read_bytes(server):
    return server.metrics()["shale_storage_read_bytes_total"]


def write_each_kind(server, prefix, data):
    s3, contents = server.client(), {}
    for name, options in [("plain", {}), ("sse", key_management.SSE_S3), ("kms", KMS)]:
        for size in [0, 9, 40_000]:
            key = f"{prefix}/{name}-{size}"
            s3.put_object(Bucket="lake", Key=key, Body=data[:size], **options)
            s3.copy_object(Bucket="lake", Key=f"{key}-copy", CopySource=f"lake/{key}", **options)
            s3.put_object(Bucket="lake", Key=key, Body=b"more", WriteOffsetBytes=size)
            contents |= {key: data[:size] + b"more", f"{key}-copy": data[:size]}
    webhdfs.WebHdfs(server).create(f"/lake/{prefix}/hadoop", data[:50_000])
    return contents | {f"{prefix}/hadoop": data[:50_000]}


def check(client, contents):
    for key, content in contents.items():
        expected = checksum("CRC32C", content)
        assert client.get("lake", key).json.get("crc32c") == expected, key
        assert f"crc32c={expected}" in client.call("HEAD", f"/lake/{key}").headers["x-goog-hash"], key


@pytest.mark.full
def test_new_objects_have_it_and_old_ones_are_read_once(held, noise):
    old = write_each_kind(held, "old", noise)
    _, client = finalize(held)
    new, before = write_each_kind(held, "new", noise), read_bytes(held)
    check(client, new)
    resource = client.get("lake", "old/hadoop", fields="generation,metageneration,updated,etag").json
    assert read_bytes(held) == before
    download = client.get("lake", "old/hadoop", alt="media")
    assert f"crc32c={checksum('CRC32C', download.body)}" in download.headers["x-goog-hash"]
    check(client, old)
    assert read_bytes(held) > before
    client = Client.with_secret(held.restart())
    before = read_bytes(held)
    check(client, old | new)
    assert read_bytes(held) == before and resource.items() <= client.get("lake", "old/hadoop").json.items()
    assert "ChecksumCRC32C" not in held.client().head_object(Bucket="lake", Key="old/hadoop", ChecksumMode="ENABLED")


@pytest.mark.full
@pytest.mark.parametrize("options", [{}, KMS])
def test_only_the_parts_from_the_first_old_one_are_read(held, noise, options):
    first, last, s3 = noise[: 5 << 20], noise[:30_000], held.client()
    uploads = {key: s3.create_multipart_upload(Bucket="lake", Key=key, **options)["UploadId"] for key in "abc"}
    parts = [("a", 1, first), ("b", 2, last), None, ("a", 2, last), ("b", 1, first), ("c", 1, first), ("c", 2, last)]
    for part in parts:
        if part is None:
            s3, client = finalize(held)
        else:
            s3.upload_part(Bucket="lake", Key=part[0], UploadId=uploads[part[0]], PartNumber=part[1], Body=part[2])
    for key, unknown in [("a", first + last), ("b", last), ("c", b"")]:
        complete(s3, "lake", key, uploads[key])
        s3.put_object(Bucket="lake", Key=key, Body=b"more", WriteOffsetBytes=len(first + last))
        before = read_bytes(held)
        check(client, {key: first + last + b"more"})
        assert read_bytes(held) - before == pytest.approx(len(unknown), rel=0.01)


@pytest.mark.full
def test_a_listing_reads_a_bounded_amount_and_the_next_continues(held, noise):
    s3, data = held.client(), noise[: 6 << 20]
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    for _ in range(8):
        s3.put_object(Bucket="locked", Key="small", Body=data, ObjectLockLegalHoldStatus="ON")
    s3.put_object(Bucket="locked", Key="large", Body=6 * data)
    _, client = finalize(held)

    def listed():
        before = read_bytes(held)
        items = client.call("GET", path_of("locked"), versions="true").json["items"]
        assert read_bytes(held) - before <= 32 << 20
        return [item.get("crc32c") for item in items]

    expected = [None, *8 * [checksum("CRC32C", data)]]
    assert eventually(lambda: listed() == expected)
    assert client.get("locked", "large").json["crc32c"] == listed()[0]


@pytest.mark.full
def test_it_survives_copies_and_moves_between_keys_and_ranges(held, noise):
    held.flags += LARGE
    s3, client = finalize(held)
    admin(held, "ranges", "split", "lake/m")
    key_management.kms(held, "key", "create", "other")
    contents = write_each_kind(held, "a", noise)
    upload = s3.create_multipart_upload(Bucket="lake", Key="a/part", **KMS)["UploadId"]
    s3.upload_part(Bucket="lake", Key="a/part", UploadId=upload, PartNumber=1, Body=noise[:20_000])
    complete(s3, "lake", "a/part", upload)
    targets = [{}, KMS, KMS | {"ChecksumAlgorithm": "SHA256"}, key_management.sse_kms("other")]
    made = {}
    for key, content in (contents | {"a/part": noise[:20_000]}).items():
        for side in "bz":
            for n, options in enumerate(targets):
                s3.copy_object(Bucket="lake", Key=f"{side}{n}{key}", CopySource=f"lake/{key}", **options)
                made[f"{side}{n}{key}"] = content
        assert client.call("POST", f"{path_of('lake', key)}/moveTo/o/y{gcs.quote(key)}", fields="name").status == 200
        made[f"y{key}"] = content
    before = read_bytes(held)
    check(client, made)
    assert read_bytes(held) == before
