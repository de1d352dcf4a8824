"""Shale in place of a real MinIO, on the drives that it has written."""

import datetime
import json
import shutil

import pytest
from helpers import rights_matrix
from helpers.importing import (
    client_of,
    findings,
    inventory,
    kill_during_import,
    put_history,
    put_parts,
    run_drive_import,
    setting,
    snapshot,
    total,
)
from helpers.minio_process import KEYS, KMS_KEY, error_of, running_minio, statement
from helpers.minio_swap import drives_in
from helpers.objects import set_versioning
from helpers.server import NotStarted
from helpers.wire import Signer

pytestmark = [pytest.mark.full, pytest.mark.apps]
MIB = 1 << 20
SETTINGS = ["bucket_versioning", "object_lock_configuration", "bucket_tagging"]
ACCOUNTS = ["reader", "member", "gone", "full", "limited", "of-root"]
ROOT = {"SHALE_ROOT_USER": KEYS[0], "SHALE_ROOT_PASSWORD": KEYS[1]}


def put_objects(minio, noise, encrypts):
    s3, text = minio.s3, b"".join(b"%d is a number\n" % (number // 9) for number in range(700_000))
    for bucket in ("history", "plain"):
        s3.create_bucket(Bucket=bucket)
    put_history(s3, "history")
    properties = {"ContentType": "image/x", "CacheControl": "no-cache", "Metadata": {"a_b": "1"}, "Tagging": "a=b%20c"}
    for key in ("a b+c/ö%41", "dir/", "dir-", "empty", *(f"many/{number}" for number in range(40))):
        s3.put_object(Bucket="plain", Key=key, Body=b"" if key in ("dir/", "empty") else noise[:999], **properties)
    s3.put_object(Bucket="plain", Key="reduced", Body=noise[: MIB + 1], StorageClass="REDUCED_REDUNDANCY")
    s3.put_object(Bucket="plain", Key="streamed", Body=noise + b"x", ChecksumAlgorithm="SHA256", **properties)
    s3.put_object(Bucket="plain", Key="text.txt", Body=text + noise[:MIB] + bytes(MIB), ContentType="text/plain")
    put_parts(s3, "plain", "parts", [noise[: 5 * MIB + 1], b"end"], **properties)
    s3.create_multipart_upload(Bucket="plain", Key="unfinished")
    if encrypts:
        sse, kms = {"ServerSideEncryption": "AES256"}, {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "vault-key"}
        for key, body in (("sse/", b""), ("sse empty", b""), ('sse "\u2028', noise[: 128 << 10]), ("sse.txt", text)):
            s3.put_object(Bucket="plain", Key=key, Body=body, **sse)
        s3.put_object(Bucket="plain", Key="kms", Body=b"x", SSEKMSEncryptionContext="eyJ6IjoiMSIsImEiOiIyIn0=", **kms)
        put_parts(s3, "plain", "sse parts", [noise[: 5 * MIB], b"end"], **sse)
    minio.mc("ilm", "rule", "add", "old/plain", "--prefix", "tmp/", "--expire-days", "3")
    minio.mc("quota", "set", "old/plain", "--size", "1GiB")
    minio.mc("tag", "set", "old/plain", "team=a")
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    until = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=1)
    s3.put_object(Bucket="locked", Key="held", Body=b"x", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    s3.put_object_legal_hold(Bucket="locked", Key="held", LegalHold={"Status": "ON"})
    minio.mc("retention", "set", "--default", "governance", "30d", "old/locked")


def put_users(minio):
    mc = minio.mc
    rights_matrix.fill(minio.s3, "app")
    rights_matrix.fill(minio.s3, "site", versioned=False)
    mc("anonymous", "set", "download", "old/site/home")
    for user in ("reader", "member", "gone"):
        mc("admin", "user", "add", "old", user, f"{user}-password")
    mc("admin", "user", "disable", "old", "gone")
    mc("admin", "policy", "create", "old", "no-delete", minio.policy_file(statement("Deny", "s3:DeleteObject", "*")))
    mc("admin", "policy", "attach", "old", "readonly", "--user", "reader")
    mc("admin", "group", "add", "old", "staff", "member", "gone")
    mc("admin", "policy", "attach", "old", "readwrite", "no-delete", "--group", "staff")
    limit = ["--policy", minio.policy_file(statement("Allow", "s3:GetObject", "site/*"))]
    for name, words in {"full": ["member"], "limited": ["member", *limit], "of-root": [KEYS[0]]}.items():
        mc("admin", "user", "svcacct", "add", "old", *words, "--access-key", name, "--secret-key", f"{name}-password")


def decisions(url):
    """The requests in `app` change it, and those in `site` only read."""
    rows = rights_matrix.requests("app", [""])
    rows += [row for row in rights_matrix.requests("site", ["", "home/"]) if row[1:4:2] == ("GET", "")]
    signers = {name: Signer(name, f"{name}-password") for name in ACCOUNTS if name != "gone"} | {"nobody": None}
    found = {name: rights_matrix.allowed(url, signer, rows) for name, signer in signers.items()}
    assert all(any(outcomes) for outcomes in found.values()) and not all(found["member"])
    assert error_of(client_of(url, "gone", "gone-password").list_objects_v2, Bucket="app") is not None
    return {(name, *row[:4], str(row[4])) for name in found for row, ok in zip(rows, found[name], strict=True) if ok}


def describe(s3):
    buckets = ("history", "locked", "plain")
    found = {bucket: inventory(s3, bucket) for bucket in buckets}
    found |= {(bucket, name): setting(s3, name, bucket) for bucket in buckets for name in SETTINGS}
    found["rules"] = setting(s3, "bucket_lifecycle_configuration", "plain")["Rules"]
    found["checksum"] = s3.head_object(Bucket="plain", Key="streamed", ChecksumMode="ENABLED")["ChecksumSHA256"]
    return found


COMPRESSED = {"MINIO_COMPRESSION_ENABLE": "on", "MINIO_COMPRESSION_ALLOW_ENCRYPTION": "on"}
LAYOUTS = {
    "one drive": (["data"], {"MINIO_KMS_SECRET_KEY": None}),
    "two pools": (["a{1...8}", "b{1...4}"], {"MINIO_ERASURE_SET_DRIVE_COUNT": "4"} | COMPRESSED),
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_same_bytes_and_decisions_after_a_first_start_that_is_killed(layout, new_server, tmp_path, noise):
    pools, variables = LAYOUTS[layout]
    encrypts, folder = "MINIO_KMS_SECRET_KEY" not in variables, tmp_path / "minio"
    environment = ROOT | ({"MINIO_KMS_SECRET_KEY": KMS_KEY} if encrypts else {})
    with running_minio(folder, pools, **variables) as minio:
        put_objects(minio, noise, encrypts)
        put_users(minio)
        expected, allowed = describe(minio.s3), decisions(minio.url)
        minio.s3.create_bucket(Bucket="hidden")
        for key in ("doc", "doc/draft"):
            minio.s3.put_object(Bucket="hidden", Key=key, Body=b"x")
        server = new_server(drives_in(folder))
        server.environment = environment | {"SHALE_IMPORT_MINIO": "on"}
        with pytest.raises(NotStarted, match="MinIO is running on"):
            server.start()
    before = snapshot(server.directories)
    if len(pools) > 1:
        assert "MinIO has 2 pools" in run_drive_import([folder / pools[0]], server, status=2)

    kill_during_import(server, "history", environment)
    s3 = client_of(server.start().url, *KEYS)
    assert describe(s3) == expected
    assert decisions(server.url) == allowed
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="hidden")["Contents"]] == ["doc", "doc/draft"]
    assert json.loads(server.admin("/buckets/quota?bucket=plain")[1])["quota"]["bytes"] == 1 << 30
    server.stop()
    assert snapshot(server.directories) == before

    with running_minio(folder, pools, **variables) as minio:
        assert describe(minio.s3) == expected
    with pytest.raises(NotStarted, match="MinIO has run on the directories since"):
        server.start()


def test_a_missing_drive_a_stale_drive_and_a_flipped_bit(new_server, tmp_path, noise):
    folder, pools = tmp_path / "minio", ["d{1...8}"]
    with running_minio(folder, pools) as minio:
        s3 = minio.s3
        for bucket in ("data", "dropped"):
            s3.create_bucket(Bucket=bucket)
        for key in ("changed", "deleted", "tagged"):
            s3.put_object(Bucket="data", Key=key, Body=noise[:MIB])
        minio.mc("admin", "user", "add", "old", "former", "former-password")
        for bucket in ("data", "dropped", ".minio.sys/config"):
            shutil.copytree(folder / "d1" / bucket, tmp_path / "stale" / bucket)
        minio.mc("admin", "user", "rm", "old", "former")
        s3.delete_bucket(Bucket="dropped")
        s3.delete_object(Bucket="data", Key="deleted")
        s3.put_object(Bucket="data", Key="changed", Body=noise[1:MIB])
        s3.put_object_tagging(Bucket="data", Key="tagged", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        set_versioning(s3, "data", "Enabled")
        for number in range(8):  # the keys have their shards in different orders
            s3.put_object(Bucket="data", Key=f"new{number}", Body=noise[number : 2 * MIB + 9] if number % 2 else b"x")
        expected = inventory(s3, "data")
    shutil.rmtree(folder / "d1/data")
    shutil.copytree(tmp_path / "stale", folder / "d1", dirs_exist_ok=True)
    shutil.rmtree(folder / "d2")

    def flip(path, offset):
        data = bytearray(path.read_bytes())
        data[offset] ^= 1
        path.write_bytes(data)

    for path in (folder / "d3/data").glob("*/*/part.1"):
        flip(path, -1)
    for path in (folder / "d4/data").glob("*/xl.meta"):
        flip(path, 100)
    new = new_server().start()
    output = run_drive_import([folder / pools[0]], new, MINIO_KMS_SECRET_KEY=KMS_KEY)
    assert total(output, "drives missing") == 1 and total(output, "blocks rebuilt from parity") > 0
    assert inventory(new.client(), "data") == expected
    assert [bucket["Name"] for bucket in new.client().list_buckets()["Buckets"]] == ["data"]
    assert json.loads(new.admin("/access")[1])["users"] == []

    flip(next((folder / "d5/data/new1").glob("*/part.1")), -1)
    other = new_server().start()
    output = run_drive_import([folder / pools[0]], other, status=1, MINIO_KMS_SECRET_KEY=KMS_KEY)
    assert [(kind, text.split(":")[0]) for kind, text in findings(output)] == [("skipped", "data/new1")]
    assert inventory(other.client(), "data") == {key: found for key, found in expected.items() if key != "new1"}


def test_objects_that_were_copied_onto_themselves_keep_their_bytes(new_server, tmp_path, noise):
    with running_minio(tmp_path / "minio", ["d{1...4}"]) as minio:
        minio.s3.create_bucket(Bucket="data")
        for number in range(16):  # the keys have their shards in different orders
            key = {"Bucket": "data", "Key": str(number)}
            minio.s3.put_object(**key, Body=noise[: (2001, MIB + 1)[number % 2]])
            minio.s3.copy_object(**key, CopySource=key, MetadataDirective="REPLACE", ContentType="image/png")
        expected = inventory(minio.s3, "data")
    new = new_server().start()
    run_drive_import([tmp_path / "minio/d{1...4}"], new, MINIO_KMS_SECRET_KEY=KMS_KEY)
    assert inventory(new.client(), "data") == expected
