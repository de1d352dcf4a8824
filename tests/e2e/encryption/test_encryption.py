"""Server-side encryption as S3 clients see it, and what it leaves on the drives."""

import base64
import datetime
import hashlib
import itertools
import json
import pathlib
import random
import re
import subprocess
import sys

import pytest
from helpers import wire
from helpers.access_site import Request, allow, deny, running_site
from helpers.clients import Aws
from helpers.encryption import (
    CONTEXT,
    KEY,
    KEY_ARN,
    MODES,
    SSE,
    customer_headers,
    expected,
    has_md5_etag,
    key_of,
    read,
    reported,
    sha256,
    upload,
)
from helpers.errors import error_of
from helpers.server import BINARY, ROOT, Server
from helpers.wire import eventually

MIB = 1 << 20
CHUNK = 65504  # bytes of plaintext in a chunk (docs/internals/formats.md)


ENCRYPTED = ["s3", "kms", "c"]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    flags = ("--allow-sse-c-over-http", "--lifecycle-day", "2")
    yield from running_site(tmp_path_factory.mktemp("encryption"), 1, flags)


@pytest.fixture(scope="module")
def s3(site):
    return site.hosts[0].client()


def set_default(s3, bucket, algorithm, key_id=None, **more):
    default = {"SSEAlgorithm": algorithm} | ({"KMSMasterKeyID": key_id} if key_id else {})
    configuration = {"Rules": [{"ApplyServerSideEncryptionByDefault": default} | more]}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=configuration)
    assert s3.get_bucket_encryption(Bucket=bucket)["ServerSideEncryptionConfiguration"] == configuration


# --- reading and writing ---


@pytest.mark.parametrize("mode", ENCRYPTED)
def test_objects_keep_their_size_content_and_checksum(s3, bucket, noise, mode):
    sizes = [0, 1, 16384, 16385, CHUNK, CHUNK + 1, 16 * CHUNK + 1]
    for size in sizes:
        where, data = {"Bucket": bucket, "Key": f"{size:08}"}, noise[:size]
        put = s3.put_object(**where, Body=data, ChecksumAlgorithm="SHA256", **MODES[mode])
        got = s3.get_object(**where, ChecksumMode="ENABLED", **key_of(mode))
        assert got["Body"].read() == data
        for response in (put, got):
            assert (reported(response), response["ChecksumSHA256"]) == (expected(mode), sha256(data))
            assert (response["ETag"], has_md5_etag(response, data)) == (put["ETag"], mode == "s3")
    head = s3.head_object(**where, ChecksumMode="ENABLED", **key_of(mode))
    assert (reported(head), head["ContentLength"], head["ChecksumSHA256"]) == (expected(mode), size, sha256(data))
    assert [entry["Size"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == sizes
    for first, last in [(0, 0), (CHUNK - 1, CHUNK), (CHUNK, 2 * CHUNK - 1), (5, size - 2), (size - 1, size - 1)]:
        assert read(s3, bucket, where["Key"], mode, Range=f"bytes={first}-{last}") == data[first : last + 1]
    assert read(s3, bucket, "00016384", mode, Range="bytes=100-199") == noise[100:200]


@pytest.mark.parametrize(
    "mode", [pytest.param("s3", marks=pytest.mark.full), pytest.param("kms", marks=pytest.mark.full), "c"]
)
def test_multipart_uploads_are_read_by_range_and_by_part(s3, bucket, noise, mode):
    parts = {2: noise[: 5 * MIB + 3], 7: noise[-70_000:]}
    upload(s3, bucket, "k", mode, parts)
    data = b"".join(parts.values())
    assert read(s3, bucket, "k", mode) == data
    assert read(s3, bucket, "k", mode, Range=f"bytes={5 * MIB}-{5 * MIB + 9}") == data[5 * MIB : 5 * MIB + 10]
    part = s3.get_object(Bucket=bucket, Key="k", PartNumber=7, ChecksumMode="ENABLED", **key_of(mode))
    assert (part["Body"].read(), part["ChecksumSHA256"]) == (parts[7], sha256(parts[7]))
    told = s3.get_object_attributes(Bucket=bucket, Key="k", ObjectAttributes=["ObjectParts"], **key_of(mode))
    assert [part["ChecksumSHA256"] for part in told["ObjectParts"]["Parts"]] == list(map(sha256, parts.values()))
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/k", ChecksumAlgorithm="SHA256", **MODES[mode],
                   **key_of(mode, "CopySource"))  # fmt: skip
    copy = s3.get_object(Bucket=bucket, Key="copy", ChecksumMode="ENABLED", **key_of(mode))
    assert (copy["Body"].read(), copy["ChecksumSHA256"]) == (data, sha256(data))
    assert has_md5_etag(copy, data) == (mode == "s3")


@pytest.mark.full
@pytest.mark.parametrize("size", [1024 * CHUNK, 1024 * CHUNK + 1, 72 * MIB])
def test_objects_around_the_size_of_a_block(s3, bucket, noise, size):
    data = (noise * 9)[:size]
    s3.put_object(Bucket=bucket, Key="k", Body=data, **MODES["s3"])
    assert read(s3, bucket, "k", "s3") == data
    first = 1024 * CHUNK - 10
    assert read(s3, bucket, "k", "s3", Range=f"bytes={first}-{first + 99}") == data[first : first + 100]
    s3.delete_object(Bucket=bucket, Key="k")


@pytest.mark.parametrize("size", [pytest.param(900, marks=pytest.mark.full), 140_000])
def test_copies_between_any_two_modes(s3, bucket, noise, size):
    data = noise[:size]
    for mode in MODES:
        s3.put_object(Bucket=bucket, Key=mode, Body=data, ChecksumAlgorithm="SHA256", **MODES[mode])
    for source, target in itertools.product(["none", *ENCRYPTED], MODES):
        origin = {"CopySource": f"{bucket}/{source}"} | key_of(source, "CopySource")
        copy = s3.copy_object(Bucket=bucket, Key="copy", **origin, **MODES[target])
        assert (reported(copy), copy["CopyObjectResult"]["ChecksumSHA256"]) == (expected(target), sha256(data))
        assert has_md5_etag(copy["CopyObjectResult"], data) == (target in ("none", "s3"))
        assert read(s3, bucket, "copy", target, ChecksumMode="ENABLED") == data

        where = {"Bucket": bucket, "Key": "parts"}
        where["UploadId"] = s3.create_multipart_upload(**where, **MODES[target])["UploadId"]
        part = s3.upload_part_copy(
            **where, PartNumber=1, CopySourceRange=f"bytes=7-{size - 2}", **origin, **key_of(target)
        )
        assert reported(part) == expected(target)
        parts = [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]
        s3.complete_multipart_upload(**where, MultipartUpload={"Parts": parts})  # needs no key without a checksum
        assert read(s3, bucket, "parts", target, ChecksumMode="ENABLED") == data[7:-1]


@pytest.mark.parametrize("mode", ["none", "c"])
def test_parts_have_the_checksum_type_of_their_upload(s3, bucket, noise, mode):
    name = {"Bucket": bucket, "Key": "k"}
    for bodies in [[noise[: 5 * MIB], b"end"], [b"only"]]:
        created = s3.create_multipart_upload(
            **name, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT", **MODES[mode]
        )
        where, parts = name | {"UploadId": created["UploadId"]}, []
        for number, body in enumerate(bodies, 1):
            part = s3.upload_part(**where, PartNumber=number, Body=body, ChecksumAlgorithm="CRC32", **key_of(mode))
            parts.append({"PartNumber": number, "ETag": part["ETag"]})
        where["MultipartUpload"] = {"Parts": parts}
        if mode == "c":  # an upload with a checksum needs its key
            assert error_of(s3.complete_multipart_upload, **where) == (400, "InvalidRequest")
        s3.complete_multipart_upload(**where, **key_of(mode))
        wanted = wire.checksum("CRC32", bodies[0]) if len(bodies) == 1 else None
        for call in (s3.head_object, s3.get_object):
            last = call(**name, PartNumber=len(bodies), ChecksumMode="ENABLED", **key_of(mode))
            assert (last.get("ChecksumType"), last.get("ChecksumCRC32")) == ("FULL_OBJECT", wanted)


def test_a_copy_onto_itself_changes_the_encryption_of_the_new_version_only(s3, bucket, noise):
    data = noise[:20_000]
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    versions = {"none": s3.put_object(Bucket=bucket, Key="k", Body=data)["VersionId"]}
    for before, after in itertools.pairwise(MODES):
        origin = {"CopySource": f"{bucket}/k"} | key_of(before, "CopySource")
        versions[after] = s3.copy_object(Bucket=bucket, Key="k", **origin, **MODES[after])["VersionId"]
    for mode, version in versions.items():
        assert read(s3, bucket, "k", mode, VersionId=version) == data


@pytest.mark.parametrize("way", ["form", "query"])
def test_forms_and_presigned_urls(site, s3, bucket, way):
    body = "text " * 20_000
    for mode, headers in {"s3": {SSE: "AES256"}, "c": customer_headers()}.items():
        response = site.root.send(Request("PUT", bucket, mode, headers=headers, body=body), way)
        assert response.status < 300 and response.headers[next(iter(headers))] == "AES256", response
        assert read(s3, bucket, mode, mode) == body.encode()
    assert site.root.send(Request("GET", bucket, "s3"), "query").body == body.encode()
    assert site.root.send(Request("GET", bucket, "c", headers=customer_headers()), "query").body == body.encode()


@pytest.mark.full
def test_a_lifecycle_transition_needs_no_key(s3, bucket, noise):
    s3.put_object(Bucket=bucket, Key="single", Body=noise[:300_000], **MODES["c"])
    upload(s3, bucket, "parts", "c", {1: noise[: 5 * MIB], 2: noise[:9]})
    transition = {"Date": datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC), "StorageClass": "STANDARD_IA"}
    rules = [{"Status": "Enabled", "Filter": {}, "Transitions": [transition]}]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})

    def classes():
        return {entry["StorageClass"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]}

    assert eventually(lambda: classes() == {"STANDARD_IA"}, 120)
    assert read(s3, bucket, "single", "c") == noise[:300_000]
    assert read(s3, bucket, "parts", "c") == noise[: 5 * MIB] + noise[:9]


# --- keys ---


def test_a_customer_key_guards_the_data_but_not_listing_tagging_or_deletion(s3, bucket):
    where = {"Bucket": bucket, "Key": "k"}
    s3.put_object(**where, Body=b"secret", **MODES["c"])
    s3.put_object(Bucket=bucket, Key="plain", Body=b"open")
    for call, more in [(s3.get_object, {}), (s3.get_object_attributes, {"ObjectAttributes": ["ETag"]})]:
        assert error_of(call, **where, **more) == (400, "InvalidRequest")
        assert error_of(call, **where, **more, **key_of("other-c")) == (403, "AccessDenied")
        assert error_of(call, Bucket=bucket, Key="plain", **more, **key_of("c")) == (400, "InvalidRequest")
    assert error_of(s3.head_object, **where)[0] == 400
    for origin in ({}, key_of("other-c", "CopySource")):
        refused = error_of(s3.copy_object, Bucket=bucket, Key="copy", CopySource=f"{bucket}/k", **origin)
        assert refused == (400, "InvalidRequest")
    s3.put_object_tagging(**where, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    assert read(s3, bucket, "k", "c") == b"secret"
    s3.delete_object(**where)
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["plain"]


def test_parts_must_be_encrypted_like_their_upload(s3, bucket):
    for mode, wrong in [("c", "none"), ("c", "other-c"), ("none", "c"), ("s3", "c")]:
        where = {"Bucket": bucket, "Key": "k"}
        where["UploadId"] = s3.create_multipart_upload(**where, ChecksumAlgorithm="CRC32", **MODES[mode])["UploadId"]
        assert error_of(s3.upload_part, **where, PartNumber=1, Body=b"x", **key_of(wrong)) == (400, "InvalidRequest")
        assert error_of(s3.list_parts, **where, **key_of(wrong)) == (400, "InvalidRequest")
        assert "Parts" not in s3.list_parts(**where, **key_of(mode))
        s3.abort_multipart_upload(**where)


def test_key_ids_are_accepted_in_every_form_and_unknown_ones_store_nothing(s3, bucket):
    where = {"Bucket": bucket, "Key": "k", "ServerSideEncryption": "aws:kms"}
    for key_id in ("missing", "alias/missing", "not a key id"):
        assert error_of(s3.put_object, **where, Body=b"x", SSEKMSKeyId=key_id) == (400, "KMS.NotFoundException")
        assert error_of(s3.create_multipart_upload, **where, SSEKMSKeyId=key_id) == (400, "KMS.NotFoundException")
    assert error_of(set_default, s3=s3, bucket=bucket, algorithm="aws:kms", key_id="missing")[0] == 400
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    for key_id in ("shale-default", "alias/aws/s3", "arn:aws:kms:shale-default", KEY_ARN):
        put = s3.put_object(**where, SSEKMSKeyId=key_id, SSEKMSEncryptionContext=CONTEXT, BucketKeyEnabled=True)
        head = s3.head_object(Bucket=bucket, Key="k")
        assert (put["SSEKMSEncryptionContext"], head["SSEKMSKeyId"], head["BucketKeyEnabled"]) == (
            CONTEXT,
            key_id,
            True,
        )


def test_a_disabled_key_blocks_only_the_data_and_destroys_nothing(site, s3, bucket):
    def administer(action):
        assert site.admin(f"/kms/key/{action}?name=reports")[0] == 200

    administer("create")
    set_default(s3, bucket, "aws:kms", "alias/reports")
    where = {"Bucket": bucket, "Key": "k"}
    for key in ("k", "other"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"data")
    part = where | {"UploadId": s3.create_multipart_upload(**where)["UploadId"]}
    administer("disable")
    assert eventually(lambda: site.root.status("GET", bucket, "k") != 200)
    disabled = (400, "KMS.DisabledException")
    assert error_of(s3.get_object, **where) == error_of(s3.put_object, **where, Body=b"new") == disabled
    assert error_of(s3.upload_part, **part, PartNumber=1, Body=b"new") == disabled
    assert error_of(s3.copy_object, Bucket=bucket, Key="copy", CopySource=f"{bucket}/k") == disabled
    assert s3.head_object(**where)["SSEKMSKeyId"] == "alias/reports"
    s3.abort_multipart_upload(**part)
    s3.delete_object(Bucket=bucket, Key="other")
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["k"]
    administer("enable")
    assert eventually(lambda: site.root.send(Request("GET", bucket, "k")).body == b"data")


def test_customer_keys_require_https_which_a_trusted_proxy_can_provide(new_server):
    server = new_server(flags=["--trusted-proxy", "127.0.0.1"]).start()
    proxied = {"x-forwarded-for": "192.0.2.1", "x-forwarded-proto": "https"}
    wire.request(server, "PUT", "bucket")
    for method in ("PUT", "GET"):
        secure = wire.request(server, method, "bucket", "k", headers=customer_headers() | proxied)
        assert secure.status == 200, secure
        refused = wire.request(server, method, "bucket", "k", headers=customer_headers())
        assert (refused.status, refused.code) == (400, "InvalidArgument")
        assert b"secure connection" in refused.body and b"--allow-sse-c-over-http" in refused.body


# --- buckets and policies ---


def test_the_default_applies_to_new_objects_that_name_no_encryption(site, s3, bucket):
    missing = (404, "ServerSideEncryptionConfigurationNotFoundError")
    assert error_of(s3.get_bucket_encryption, Bucket=bucket) == missing
    s3.put_object(Bucket=bucket, Key="before", Body=b"data")
    set_default(s3, bucket, "aws:kms", KEY_ARN, BucketKeyEnabled=True)
    assert s3.put_object(Bucket=bucket, Key="put", Body=b"data")["BucketKeyEnabled"]
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/before")
    site.root.send(Request("PUT", bucket, "form", body="data"), "form")
    assert reported(s3.create_multipart_upload(Bucket=bucket, Key="parts")) == expected("kms")
    for mode in ("s3", "c"):
        s3.put_object(Bucket=bucket, Key=mode, Body=b"data", **MODES[mode])
    set_default(s3, bucket, "AES256", BlockedEncryptionTypes={"EncryptionType": ["SSE-C"]})
    assert error_of(s3.put_object, Bucket=bucket, Key="c", **MODES["c"]) == (403, "AccessDenied")
    assert error_of(set_default, s3=s3, bucket=bucket, algorithm="AES256", key_id="k") == (400, "InvalidArgument")
    s3.delete_bucket_encryption(Bucket=bucket)
    assert error_of(s3.get_bucket_encryption, Bucket=bucket) == missing
    s3.put_object(Bucket=bucket, Key="after", Body=b"data")
    modes = {"before": "none", "put": "kms", "copy": "kms", "form": "kms", "s3": "s3", "c": "c", "after": "none"}
    for key, mode in modes.items():
        assert read(s3, bucket, key, mode) == b"data"


def test_a_policy_that_demands_a_key_allows_the_parts_of_its_uploads(site, s3, bucket):
    demand = {"StringNotEquals": {f"s3:{SSE}-aws-kms-key-id": KEY_ARN}}
    user = site.user(allow("*"), deny("PutObject", Condition=demand))
    for mode, status in {"kms": 200, "s3": 403, "none": 403}.items():
        query = {
            "partNumber": "1",
            "uploadId": s3.create_multipart_upload(Bucket=bucket, Key="k", **MODES[mode])["UploadId"],
        }
        assert user.status("PUT", bucket, "k", query=query, body="x") == status, mode
    assert user.status("PUT", bucket, "k", headers={SSE: "aws:kms", f"{SSE}-aws-kms-key-id": KEY_ARN}) == 200
    assert user.status("PUT", bucket, "k") == 403


def test_another_form_of_a_key_id_does_not_evade_a_deny(site, bucket):
    user = site.user(allow("*"), deny("PutObject", Condition={"StringEquals": {f"s3:{SSE}-aws-kms-key-id": KEY_ARN}}))
    for key_id in (KEY_ARN, "shale-default", "alias/shale-default", "arn:aws:kms:eu-west-1:1:key/shale-default"):
        assert user.status("PUT", bucket, "k", headers={SSE: "aws:kms", f"{SSE}-aws-kms-key-id": key_id}) == 403
    assert user.status("PUT", bucket, "k", headers={SSE: "AES256"}) == 200


# --- the drives ---


def test_a_seal_key_that_is_put_back_is_not_overwritten_and_opens_the_objects(tmp_path):
    """A server that abandons the key creates another one, which then wins over the one that returns."""
    server = Server(tmp_path / "drive", tmp_path / "log", ["--abandon-seal-key"])
    path = tmp_path / "drive" / "seal-key"
    where = {"Bucket": "kept", "Key": "k"}
    try:
        s3 = server.start().client()
        s3.create_bucket(Bucket="kept")
        s3.put_object(**where, Body=b"data", **MODES["s3"])
        server.stop()
        original = path.read_bytes()
        path.unlink()

        s3 = server.start().client()
        unavailable = (503, "KMS.KeyUnavailableException")
        assert error_of(s3.get_object, **where) == error_of(s3.put_object, **where, **MODES["s3"]) == unavailable
        assert s3.head_object(**where)["ContentLength"] == 4
        assert eventually(lambda: json.loads(server.admin("/kms")[1])["state"] != "ok", 60)
        server.stop()
        path.with_suffix(".former").write_bytes(original)
        subprocess.run([BINARY, "extract", "-o", tmp_path / "out", path.parent, "kept/k"], check=True)
        assert (tmp_path / "out").read_bytes() == b"data"
        path.with_suffix(".former").replace(path)

        assert read(server.start().client(), "kept", "k", "s3") == b"data"
        assert original in path.with_suffix(".former").read_bytes()
        assert eventually(lambda: json.loads(server.admin("/kms")[1])["state"] == "ok", 60)
        server.stop()
        path.with_suffix(".former").unlink()
        assert read(server.start().client(), "kept", "k", "s3") == b"data"
    finally:
        server.kill9()


def places_of(directories, needles):
    """For each needle, the kinds of files that contain it."""
    found = {name: set() for name in needles}
    for directory in map(pathlib.Path, directories):
        for path in filter(pathlib.Path.is_file, directory.rglob("*")):
            content = path.read_bytes()
            parts = path.relative_to(directory).parts
            kind = "/".join(parts[:2]) if parts[0] == "meta" else parts[0]
            for name, needle in needles.items():
                if needle in content:
                    found[name].add(kind)
    return found


def test_the_drives_hold_no_plaintext_no_digest_of_it_and_no_customer_key(tmp_path):
    server = Server(tmp_path / "drive", tmp_path / "server.log", ["--allow-sse-c-over-http", "--log-level", "debug"])
    needles = {"key": KEY, "key in base64": base64.b64encode(KEY), "MD5 of the key": hashlib.md5(KEY).digest()}
    try:
        s3 = server.start().client()
        s3.create_bucket(Bucket="bucket")
        for mode, kind in itertools.product(["none", *ENCRYPTED], ["inline", "block", "part"]):
            data = random.Random(f"{mode} {kind}").randbytes(3000 if kind == "inline" else 100_000)
            needles[mode, kind] = data[1000:1032]
            if kind == "part":
                upload(s3, "bucket", f"{mode}-{kind}", mode, {1: data})
            else:
                s3.put_object(
                    Bucket="bucket", Key=f"{mode}-{kind}", Body=data, ChecksumAlgorithm="SHA256", **MODES[mode]
                )
            if mode != "s3":  # whose ETag is the MD5, as in S3
                needles[mode, kind, "MD5"] = hashlib.md5(data).digest()
                needles[mode, kind, "SHA-256"] = hashlib.sha256(data).digest()
        server.stop()  # flushes the state store
    finally:
        server.kill9()
    found = places_of(server.directories, needles)
    controls = {name: found.pop(name) for name in needles if name[0] == "none"}
    assert all(controls.values()), controls
    assert controls["none", "block"] == controls["none", "part"] == {"segments"}
    assert controls["none", "inline"] == {"meta/log", "meta/state"}
    assert not any(found.values()), found
    assert wire.base64_text(KEY) not in server.log()


@pytest.mark.full
def test_aws_cli_through_three_hosts(new_cluster, tmp_path, noise):
    cluster = new_cluster(3, 1, ["--allow-sse-c-over-http"])
    cluster.start()
    first, second, third = (Aws(host, tmp_path) for host in cluster.hosts)
    data, source, key = noise + noise[::-1][:MIB], tmp_path / "source", tmp_path / "key"
    source.write_bytes(data)  # above the threshold for multipart uploads
    key.write_bytes(KEY)
    customer = ["--sse-c", "AES256", "--sse-c-key", f"fileb://{key}"]
    first.make_bucket("bucket")
    default = json.dumps({"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]})
    probe = {SSE: "AES256"}  # refused until the new cluster has raised its feature level
    assert eventually(lambda: wire.request(cluster.hosts[0], "PUT", "bucket", "probe", headers=probe).status == 200, 60)
    first.run("s3api", "put-bucket-encryption", "--bucket", "bucket", "--server-side-encryption-configuration", default)
    second.run("s3", "cp", source, "s3://bucket/s3")
    second.run("s3", "cp", source, "s3://bucket/c", *customer)
    third.run("s3", "cp", "s3://bucket/c", "s3://bucket/kms", "--sse-c-copy-source", "AES256",
              "--sse-c-copy-source-key", f"fileb://{key}", "--sse", "aws:kms",
              "--sse-kms-key-id", KEY_ARN)  # fmt: skip
    cluster.hosts[1].kill9()
    for mode in ENCRYPTED:
        head = cluster.hosts[2].client(retries={"total_max_attempts": 10}).head_object
        assert reported(head(Bucket="bucket", Key=mode, **key_of(mode))) == expected(mode)
        first.run("s3", "cp", f"s3://bucket/{mode}", tmp_path / mode, *(customer if mode == "c" else []))
        assert (tmp_path / mode).read_bytes() == data
    cluster.kill9()
    directories = [directory for host in cluster.hosts for directory in host.directories]
    found = places_of(directories, {"data": data[1000:1032], "key": KEY, "control": b"bucket"})
    assert "segments" in found.pop("control") and not any(found.values()), found


@pytest.mark.full
def test_the_manuals_recipe_encrypts_in_place_and_keeps_the_attributes(site, s3, tmp_path, noise):
    manual = (ROOT / "docs/use/encryption.md").read_text()
    bucket = site.bucket()
    recipe = re.search(r"```bash\n(.*?)```", manual, re.DOTALL)[1].replace("photos", bucket)
    objects = {"large": (noise + noise[:MIB], "STANDARD_IA"), "-a b+ü%41\\\t ": (b"small", "STANDARD")}
    attributes = {"ContentType": "image/png", "CacheControl": "no-cache", "Metadata": {"by": "ann"}}
    assert len(objects["large"][0]) > 8 * MIB
    for key, (body, storage_class) in objects.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body, StorageClass=storage_class, Tagging="a=b", **attributes)
    environment = Aws(site.hosts[0], tmp_path).environment | {"LC_ALL": "C.UTF-8"}
    environment["PATH"] = f"{pathlib.Path(sys.executable).parent}:{environment['PATH']}"
    done = subprocess.run(["bash", "-c", recipe], env=environment, capture_output=True, timeout=300, check=True)
    assert not done.stdout, done
    for key, (body, storage_class) in objects.items():
        got = s3.get_object(Bucket=bucket, Key=key)
        assert got["Body"].read() == body
        assert (got["ServerSideEncryption"], got.get("StorageClass", "STANDARD")) == ("AES256", storage_class)
        assert {name: got[name] for name in attributes} == attributes
        assert s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"] == [{"Key": "a", "Value": "b"}]
