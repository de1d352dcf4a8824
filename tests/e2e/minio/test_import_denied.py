"""`shale import` with a key that may not read everything: what it could not read is unknown, not absent."""

import datetime
import json
import types
import zipfile

import pytest
from helpers.commands import admin
from helpers.importing import findings, inventory, proxy, run_import, setting, total
from helpers.minio_process import KEYS, running_minio, statement
from helpers.names import unique
from helpers.replicating import start_server
from helpers.server import ACCESS_KEY, SECRET_KEY

LATER = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=2)
OBJECTS = {
    "plain": {},
    "retained": {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": LATER},
    "held": {"ObjectLockLegalHoldStatus": "ON"},
    "tagged": {"Tagging": "keep=forever"},
}
READER = [statement("Allow", action, "*") for action in ("s3:Get*", "s3:List*")]


def error(status, code):
    return status, [], f"<Error><Code>{code}</Code></Error>".encode()


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    started = start_server(tmp_path_factory.mktemp("denied"), "target")
    yield started
    started.kill9()


@pytest.fixture(scope="module", params=["shale", pytest.param("minio", marks=[pytest.mark.full, pytest.mark.apps])])
def source(request, server, tmp_path_factory):
    """`keys_with` returns those of a new user with these statements."""
    folder = tmp_path_factory.mktemp("source")

    def at_shale(*statements):
        name = unique("reader")
        (folder / "policy.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
        admin(server, "policy", "set", name, folder / "policy.json")
        admin(server, "user", "set", name, name)
        key = json.loads(admin(server, "key", "add", name, "--json"))
        return key["access_key"], key["secret_key"]

    def at_minio(*statements):
        name = unique("reader")
        policy = minio.policy_file(*statements, {"Effect": "Allow", "Action": ["admin:GetBucketQuota"]})
        minio.mc("admin", "policy", "create", "old", name, policy)
        minio.mc("admin", "user", "add", "old", name, f"{name}-password")
        minio.mc("admin", "policy", "attach", "old", name, "--user", name)
        return name, f"{name}-password"

    if request.param == "shale":
        root = ACCESS_KEY, SECRET_KEY
        yield types.SimpleNamespace(url=server.url, s3=server.client(), root=root, keys_with=at_shale, is_minio=False)
        return
    with running_minio(folder) as minio:
        yield types.SimpleNamespace(url=minio.url, s3=minio.s3, root=KEYS, keys_with=at_minio, is_minio=True)


def locked_bucket(s3):
    bucket = unique("locked")
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    for key, properties in OBJECTS.items():
        s3.put_object(Bucket=bucket, Key=key, Body=b"x", **properties)
    return bucket


@pytest.mark.parametrize("key", ["retained", "held", "tagged"])
def test_a_version_is_not_copied_without_what_the_key_may_not_read(source, target, key):
    tagging = "s3:GetObjectTagging" if source.is_minio else "s3:GetObjectVersionTagging"
    action = {"retained": "s3:GetObjectRetention", "held": "s3:GetObjectLegalHold", "tagged": tagging}[key]
    bucket = locked_bucket(source.s3)
    expected = inventory(source.s3, bucket)
    keys = source.keys_with(*READER, statement("Deny", action, f"{bucket}/{key}"))
    [(kind, text)] = findings(run_import(source.url, target, bucket, "--final", "--verify", keys=keys, status=1))
    assert kind == "failed" and text.startswith(f"{bucket}/{key}:") and f"allow {action} for" in text
    assert inventory(target.client(), bucket) == {name: one for name, one in expected.items() if name != key}

    run_import(source.url, target, bucket, keys=source.keys_with(*READER))
    run_import(source.url, target, bucket, "--final", keys=keys, status=1)  # which removes nothing
    assert inventory(target.client(), bucket) == expected


def test_a_final_run_completes_copies_that_lack_their_locks_and_tags(source, target):
    bucket, hiding = locked_bucket(source.s3), [True]
    absent = {"retention": "NoSuchObjectLockConfiguration", "legal-hold": "NoSuchObjectLockConfiguration"}
    absent |= {"object-lock": "ObjectLockConfigurationNotFoundError", "tagging": "NoSuchTagSet"}

    def tamper(_, path, forward):
        if hiding and (code := absent.get(path.partition("?")[2].partition("=")[0])):
            return error(404, code)
        status, headers, body = forward()
        hidden = ("x-amz-object-lock", "x-amz-tagging") if hiding else ()
        return status, [header for header in headers if not header[0].lower().startswith(hidden)], body

    with proxy(int(source.url.rpartition(":")[2]), tamper) as url:
        run_import(url, target, bucket, "--final", keys=source.root)
        hiding.clear()
        output = run_import(url, target, bucket, "--final", keys=source.root)
    assert (total(output, "versions copied"), total(output, "versions updated")) == (0, 3)
    assert inventory(target.client(), bucket) == inventory(source.s3, bucket)


def test_a_bucket_whose_object_lock_is_unknown_is_not_copied(source, target):
    bucket, action = locked_bucket(source.s3), "s3:GetBucketObjectLockConfiguration"
    keys = source.keys_with(*READER, statement("Deny", action, bucket))
    [(kind, text)] = findings(run_import(source.url, target, bucket, keys=keys, status=1))
    assert kind == "failed" and f"allow {action} for" in text and inventory(target.client(), bucket) == {}
    run_import(source.url, target, bucket, keys=source.root)
    assert inventory(target.client(), bucket) == inventory(source.s3, bucket)


SETTINGS = {
    "acl": "s3:GetBucketAcl",
    "cors": "s3:GetBucketCORS",
    "encryption": "s3:GetEncryptionConfiguration",
    "lifecycle": "s3:GetLifecycleConfiguration",
    "logging": "s3:GetBucketLogging",
    "notification": "s3:GetBucketNotification",
    "ownershipControls": "s3:GetBucketOwnershipControls",
    "policy": "s3:GetBucketPolicy",
    "publicAccessBlock": "s3:GetBucketPublicAccessBlock",
    "replication": "s3:GetReplicationConfiguration",
    "tagging": "s3:GetBucketTagging",
    "website": "s3:GetBucketWebsite",
}


def test_each_denied_setting_fails_and_names_its_permission(server, s3, bucket, target):
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "team", "Value": "a"}]})
    denied = {f"/{bucket}?{name}=" for name in SETTINGS}
    with proxy(
        server.port, lambda _, path, forward: error(403, "AccessDenied") if path in denied else forward()
    ) as url:
        lines = findings(run_import(url, target, bucket, "--final", status=1))
        assert {kind for kind, _ in lines} == {"failed"}
        assert sorted(text.split("allow ")[1].split()[0] for _, text in lines) == sorted(SETTINGS.values())
        denied.clear()
        run_import(url, target, bucket, "--final")
    assert setting(target.client(), "bucket_tagging", bucket) == setting(s3, "bucket_tagging", bucket)


@pytest.mark.parametrize("ignores", [False, True])
def test_a_service_without_a_feature_is_no_failure(server, s3, bucket, target, ignores):
    """It says so, or responds as if the request had no subresource."""
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    etag = s3.head_object(Bucket=bucket, Key="k")["ETag"]

    def tamper(_, path, forward):
        resource, _, query = path.partition("?")
        if query.partition("=")[0] not in [*SETTINGS, "object-lock"]:
            return forward()
        if not ignores:
            return error(501, "NotImplemented")
        listing = b"<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
        return (200, [("ETag", etag)], b"x") if resource.endswith("/k") else (200, [], listing)

    with proxy(server.port, tamper) as url:
        run_import(url, target, bucket, "--final")
    assert inventory(target.client(), bucket) == inventory(s3, bucket)


@pytest.mark.parametrize("missing", ["groups", "svcaccts", "user_mappings", "group_mappings"])
def test_an_export_of_users_that_lacks_a_file_is_refused(server, target, tmp_path, missing):
    with zipfile.ZipFile(tmp_path / "iam.zip", "w") as archive:
        for name in {"policies", "users", "groups", "svcaccts", "user_mappings", "group_mappings"} - {missing}:
            archive.writestr(f"iam-assets/{name}.json", "{}")
    output = run_import(server.url, target, "--iam", tmp_path / "iam.zip", "--iam-only", status=2)
    assert "not a complete IAM export" in output
