"""`shale import` from one Shale into another. test_import_minio.py has a real MinIO as the source."""

import datetime
import itertools
import json
import subprocess
import threading

import botocore.exceptions
import pytest
from helpers.importing import (
    client_of,
    findings,
    inventory,
    proxy,
    put_history,
    put_parts,
    run_import,
    setting,
    start_import,
    total,
    versions,
)
from helpers.objects import read, set_versioning
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY, Server

MIB = 1 << 20
LATER = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=2)
RULES = {"Rules": [{"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 30}}]}


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    folder = tmp_path_factory.mktemp("import")
    (folder / "drive").mkdir()
    started = Server(folder / "drive", folder / "server.log").start()
    yield started
    started.kill9()


@pytest.fixture(scope="module")
def copied(target):
    return target.client()


def test_versions_and_settings_arrive_as_they_are(server, s3, bucket, target, copied, noise):
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    put_history(s3, bucket)
    s3.put_object(
        Bucket=bucket,
        Key="a b+c/../ö?%41",
        Body=b"",
        ContentType="text/x",
        CacheControl="no-cache",
        ContentEncoding="br",
        Metadata={"a_b": "1", "ab": "2  3", "empty": ""},
        Tagging="a%20b=c%2Bd&e=",
        StorageClass="STANDARD_IA",
        ACL="public-read",
    )
    s3.put_object(Bucket=bucket, Key="streamed", Body=noise + b"x", ServerSideEncryption="AES256")
    put_parts(s3, bucket, "parts", [noise[: 5 * MIB + 1], b"end"], ServerSideEncryption="aws:kms")
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "team", "Value": "a"}]})
    cors = {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration=cors)
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=RULES)
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    default = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=default)
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/x"}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    expected = inventory(s3, bucket)
    count = sum(map(len, expected.values()))

    assert total(run_import(server.url, target, bucket, "--dry-run", status=3), "versions copied") == count
    assert bucket not in [one["Name"] for one in copied.list_buckets()["Buckets"]]

    output = run_import(server.url, target, bucket, status=3)
    assert findings(output) == [
        ["differs", f"{bucket}: the lifecycle configuration is deferred until a run with --final"]
    ]
    assert setting(copied, "bucket_lifecycle_configuration", bucket) is None

    output = run_import(server.url, target, bucket, "--final", "--verify")
    assert [total(output, f"versions {what}") for what in ("copied", "already present", "updated")] == [0, count, 0]
    assert inventory(copied, bucket) == expected
    grants = copied.get_object_acl(Bucket=bucket, Key="a b+c/../ö?%41")["Grants"]
    assert [grant["Permission"] for grant in grants if "AllUsers" in grant["Grantee"].get("URI", "")] == ["READ"]
    for name in ("versioning", "tagging", "cors", "lifecycle_configuration", "website", "encryption"):
        assert setting(copied, f"bucket_{name}", bucket) == setting(s3, f"bucket_{name}", bucket), name
    assert json.loads(copied.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"] == [statement]


def test_a_later_run_catches_up_and_leaves_the_data_of_others_alone(server, s3, bucket, target, copied):
    for key in ("changed", "deleted", "overwritten here", "tagged"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"old")
    run_import(server.url, target, bucket)
    copied.put_object(Bucket=bucket, Key="overwritten here", Body=b"own")
    copied.put_object(Bucket=bucket, Key="only here", Body=b"own")
    upload = copied.create_multipart_upload(Bucket=bucket, Key="changed")["UploadId"]
    for key in ("changed", "overwritten here"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"new")
    s3.delete_object(Bucket=bucket, Key="deleted")
    s3.put_object_tagging(Bucket=bucket, Key="tagged", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})

    output = run_import(server.url, target, bucket, status=1)
    assert sorted((kind, text.split(":")[0]) for kind, text in findings(output)) == [
        ("differs", f"{bucket}/deleted"),
        ("skipped", f"{bucket}/overwritten here"),
    ]
    assert read(copied, bucket, "deleted") == b"old"

    run_import(server.url, target, bucket, "--final", "--delete", status=1)
    found = {key: read(copied, bucket, key) for key in versions(copied, bucket)}
    assert found == {"changed": b"new", "only here": b"own", "overwritten here": b"own", "tagged": b"old"}
    assert copied.get_object_tagging(Bucket=bucket, Key="tagged")["TagSet"] == [{"Key": "a", "Value": "b"}]
    assert [one["UploadId"] for one in copied.list_multipart_uploads(Bucket=bucket)["Uploads"]] == [upload]


def test_locks_are_copied_and_the_default_retention_is_not_added(server, s3, bucket, target, copied):
    set_versioning(s3, bucket, "Enabled")
    free = s3.put_object(Bucket=bucket, Key="free", Body=b"x")["VersionId"]
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}
    s3.put_object_lock_configuration(
        Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
    )
    lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": LATER, "ObjectLockLegalHoldStatus": "ON"}
    s3.put_object(Bucket=bucket, Key="locked", Body=b"x", **lock)
    run_import(server.url, target, bucket)
    assert inventory(copied, bucket) == inventory(s3, bucket)
    assert inventory(copied, bucket)["free"][0]["ObjectLockMode"] is None
    assert setting(copied, "object_lock_configuration", bucket)["ObjectLockConfiguration"]["Rule"] == rule

    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": LATER}
    s3.put_object_retention(Bucket=bucket, Key="free", VersionId=free, Retention=retention)
    s3.put_object_legal_hold(Bucket=bucket, Key="locked", LegalHold={"Status": "OFF"})
    assert "stronger lock" in run_import(server.url, target, bucket, "--final", status=3)
    found = inventory(copied, bucket)
    assert found["free"] == inventory(s3, bucket)["free"] and found["locked"][0]["hold"]


def test_what_cannot_start_says_why(server, bucket, target, tmp_path):
    (tmp_path / "iam.zip").write_bytes(b"PK\3\4 cut short")
    for url, words, variables, message in [
        (server.url, [], {"SHALE_IMPORT_SECRET_KEY": "wrong"}, "SignatureDoesNotMatch"),
        (server.url, [], {"SHALE_ROOT_PASSWORD": "wrong"}, "root credentials"),
        (server.url, [bucket, "no-such-bucket"], {}, "NoSuchBucket"),
        (server.url, [bucket, "--iam", tmp_path / "iam.zip"], {}, "not a complete zip archive"),
        (server.url.replace("//", "//user:hunter2@"), [], {}, "without credentials"),
        (target.url, [], {}, "into itself"),
    ]:
        output = run_import(url, target, *words, status=2, **variables)
        assert message in output and "hunter2" not in output


def test_only_root_can_set_a_modification_time(target, copied):
    copied.create_bucket(Bucket="backdated")
    assert target.admin("/access/user?name=ann&policies=readwrite", "POST")[0] == 200
    key = json.loads(target.admin("/access/key?user=ann", "POST")[1])

    def backdate(request, **_):
        request.headers["x-amz-shale-import"] = "test"
        request.headers["x-amz-shale-import-time"] = "86400000"
        request.headers["x-amz-shale-import-null"] = "1"

    root, ann = target.client(), client_of(target.url, key["access_key"], key["secret_key"])
    for client in (root, ann):
        client.meta.events.register("before-sign.s3.PutObject", backdate)
    with pytest.raises(botocore.exceptions.ClientError, match="Only the root credentials"):
        ann.put_object(Bucket="backdated", Key="a", Body=b"x")
    root.put_object(Bucket="backdated", Key="a", Body=b"x")
    assert root.head_object(Bucket="backdated", Key="a")["LastModified"].timestamp() == 86400


@pytest.mark.full
def test_a_kill_at_every_write_neither_duplicates_nor_reorders(server, s3, bucket, target, copied, noise):
    """The write that is under way at the kill reaches the destination only after the next run has listed the key."""
    put_history(s3, bucket)
    put_parts(s3, bucket, "parts", [noise[: 5 * MIB], b"end"])
    delayed, arrived = [], threading.Event()
    allowed = 0

    def tamper(method, path, forward):
        nonlocal allowed
        if method in ("GET", "HEAD") or "partNumber" in path:
            return forward()
        while delayed:
            delayed.pop()()
        allowed -= 1
        if allowed >= 0:
            return forward()
        delayed.append(forward)
        process.kill()
        arrived.set()
        return None

    with proxy(target.port, tamper) as url:
        for kills in range(60):
            allowed = 1 + kills % 3
            arrived.clear()
            with start_import(server.url, target, bucket, "--parallel", 1, to=url) as process:
                output = process.communicate(timeout=120)[0]
            if process.returncode >= 0:
                break
            assert arrived.wait(60)
    assert process.returncode == 0 and kills >= 4, output
    assert inventory(copied, bucket) == inventory(s3, bucket)
    assert "Uploads" not in copied.list_multipart_uploads(Bucket=bucket)


@pytest.mark.full
def test_errors_damage_and_lost_responses_do_not_reach_the_copy(server, s3, bucket, target, copied, noise):
    put_history(s3, bucket)
    s3.put_object(Bucket=bucket, Key="streamed", Body=noise + noise[:100])
    put_parts(s3, bucket, "parts", [noise + b"more", b"end"])
    reads, writes, damaged, methods = itertools.count(), itertools.count(), set(), set()

    def source(method, path, forward):
        methods.add(method)
        if next(reads) % 9 == 8:
            return 503, [], b""
        status, headers, data = forward()
        is_data = method == "GET" and "?versionId" in path and status < 300
        if is_data and path.split("?")[0] not in damaged:
            damaged.add(path.split("?")[0])
            data = bytes([data[0] ^ 1]) + data[1:]
        return status, headers, data

    def destination(method, _, forward):
        response = forward()
        return None if method not in ("GET", "HEAD") and next(writes) % 4 == 3 else response

    with proxy(server.port, source) as url, proxy(target.port, destination) as to:
        run_import(url, target, bucket, to=to)
    assert methods == {"GET", "HEAD"} and len(damaged) == 6
    assert inventory(copied, bucket) == inventory(s3, bucket)


@pytest.mark.full
def test_a_long_history_is_copied_and_deleted_although_every_write_loses_its_response(
    server, s3, bucket, target, copied
):
    set_versioning(s3, bucket, "Enabled")
    ids = [s3.put_object(Bucket=bucket, Key="long", Body=b"%d" % number)["VersionId"] for number in range(8)]
    lost = []

    def destination(method, path, forward):
        response = forward()
        is_repeated_delete = method == "DELETE" and path in lost
        if method in ("PUT", "DELETE") and "/long" in path and response[0] < 300 and not is_repeated_delete:
            lost.append(path)
            return None
        return response

    with proxy(target.port, destination) as to:
        run_import(server.url, target, bucket, to=to)
        assert len(lost) == 8 and inventory(copied, bucket) == inventory(s3, bucket)
        for version in ids[1:]:
            s3.delete_object(Bucket=bucket, Key="long", VersionId=version)
        run_import(server.url, target, bucket, "--delete", to=to)
    assert len(lost) == 15 and inventory(copied, bucket) == inventory(s3, bucket)


@pytest.mark.full
def test_a_key_that_makes_no_progress_is_given_up(server, s3, bucket, target):
    s3.put_object(Bucket=bucket, Key="contended", Body=b"data")

    def destination(method, path, forward):
        if method == "PUT" and "/contended" in path:
            return 412, [], b"<Error><Code>PreconditionFailed</Code></Error>"
        return forward()

    with proxy(target.port, destination) as to:
        assert "contended: the key keeps changing" in run_import(server.url, target, bucket, to=to, status=1)


@pytest.mark.full
def test_a_restored_object_and_a_moved_null_version_catch_up(server, s3, bucket, target, copied):
    put_history(s3, bucket)
    run_import(server.url, target, bucket)
    s3.delete_object(Bucket=bucket, Key="bottom", VersionId=versions(s3, bucket)["bottom"][0]["VersionId"])
    for key in ("middle", "null marker"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"the next null version")
    s3.delete_object(Bucket=bucket, Key="top")
    assert "--delete removes it" in run_import(server.url, target, bucket, status=3)
    assert total(run_import(server.url, target, bucket, "--delete"), "versions deleted") == 1
    assert inventory(copied, bucket) == inventory(s3, bucket)


@pytest.mark.full
def test_a_failure_keeps_the_order_and_holds_back_the_lifecycle_rules(server, s3, bucket, target, copied):
    set_versioning(s3, bucket, "Enabled")
    ids = [s3.put_object(Bucket=bucket, Key="a", Body=bytes([number]))["VersionId"] for number in range(3)]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=RULES)
    broken = {ids[1]}

    def source(_, path, forward):
        return (500, [], b"") if path.split("versionId=")[-1] in broken else forward()

    with proxy(server.port, source) as url:
        assert "responded 500" in run_import(url, target, bucket, "--final", "--retries", 1, status=1)
        assert inventory(copied, bucket)["a"] == inventory(s3, bucket)["a"][2:]
        assert setting(copied, "bucket_lifecycle_configuration", bucket) is None
        broken.clear()
        run_import(url, target, bucket, "--final")
    assert inventory(copied, bucket) == inventory(s3, bucket)


@pytest.mark.full
def test_verify_finds_other_data_behind_the_same_listing(server, s3, bucket, target):
    s3.put_object(Bucket=bucket, Key="a", Body=b"right")
    run_import(server.url, target, bucket)

    def source(method, path, forward):
        status, headers, data = forward()
        return status, headers, b"wrong" if data == b"right" else data

    with proxy(server.port, source) as url:
        assert "differs from the source's" in run_import(url, target, bucket, "--verify", status=1)


@pytest.mark.full
def test_a_setting_of_the_destination_is_replaced_only_on_request(server, s3, bucket, target, copied):
    theirs, ours = ({"TagSet": [{"Key": "side", "Value": side}]} for side in ("source", "destination"))
    s3.put_bucket_tagging(Bucket=bucket, Tagging=theirs)
    copied.create_bucket(Bucket=bucket)
    copied.put_bucket_tagging(Bucket=bucket, Tagging=ours)
    assert "a different tag set" in run_import(server.url, target, bucket, status=3)
    assert setting(copied, "bucket_tagging", bucket) == ours
    run_import(server.url, target, bucket, "--replace-settings")
    assert setting(copied, "bucket_tagging", bucket) == theirs


@pytest.mark.full
def test_a_destination_that_ignores_the_import_headers_is_refused(server, bucket, target):
    def older(method, path, forward):
        status, headers, data = forward()
        return status, [header for header in headers if "import" not in header[0]], data

    with proxy(target.port, older) as to:
        assert "is not Shale" in run_import(server.url, target, bucket, to=to, status=2)


@pytest.mark.full
def test_objects_with_a_customer_key_are_skipped_and_reported(new_server, target, copied, noise):
    source = new_server(flags=["--allow-sse-c-over-http"]).start()
    s3 = source.client()
    s3.create_bucket(Bucket="customer")
    for key, data in (("large", noise + b"x"), ("small", b"x")):
        s3.put_object(Bucket="customer", Key=key, Body=data, SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    output = run_import(source.url, target, status=1)
    assert [(kind, "SSE-C" in text) for kind, text in findings(output)] == [("skipped", True)] * 2
    assert versions(copied, "customer") == {}


@pytest.mark.full
def test_notification_rules_are_copied_where_their_target_exists(new_server, target, copied):
    source = new_server().start()
    s3 = source.client()
    s3.create_bucket(Bucket="notifying")
    keys = {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
    for host, name in ((source, "missing"), (source, "known"), (target, "known")):
        command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", "targets", "add", name]
        subprocess.run([*command, f"{source.url}/hook"], env=keys, check=True, timeout=60)
    rules = [
        {"Id": name, "QueueArn": f"arn:minio:sqs::{name}:webhook", "Events": [event]}
        for name, event in (("missing", "s3:ObjectRemoved:*"), ("known", "s3:ObjectCreated:*"))
    ]
    s3.put_bucket_notification_configuration(
        Bucket="notifying", NotificationConfiguration={"QueueConfigurations": rules}
    )
    assert 'rule 1 (id "missing")' in run_import(source.url, target, "--final", status=3)
    assert setting(copied, "bucket_notification_configuration", "notifying") == {"QueueConfigurations": rules[1:]}


@pytest.mark.full
@pytest.mark.parametrize(("status", "code"), [(404, "NoSuchKey"), (405, "MethodNotAllowed"), (501, "NotImplemented")])
def test_nothing_is_deleted_if_the_source_hides_its_versioning(server, s3, bucket, target, copied, status, code):
    s3.put_object(Bucket=bucket, Key="hidden", Body=b"x")
    put_history(s3, bucket)
    hiding = []

    def source(_, path, forward):
        error = f"<Error><Code>{code}</Code></Error>".encode()
        return (status, [], error) if hiding and "?versioning" in path else forward()

    with proxy(server.port, source) as url:
        run_import(url, target, bucket)
        expected = inventory(copied, bucket)
        set_versioning(s3, bucket, "Enabled")
        s3.delete_object(Bucket=bucket, Key="hidden")
        hiding.append(True)
        for words in ([], ["--final"]):
            lines = findings(run_import(url, target, bucket, "--delete", *words, status=1))
            assert len(lines) == len(expected) and all("GetBucketVersioning" in text for _, text in lines)
            assert inventory(copied, bucket) == expected


def test_both_servers_can_have_a_region_of_their_own(new_server, tmp_path):
    old, new = (new_server(tmp_path / name, ["--region", name]).start() for name in ("eu-west-1", "eu-north-1"))
    s3, keys = old.client(), [str(number) for number in range(10)]
    s3.create_bucket(Bucket="one")
    for key in keys:
        s3.put_object(Bucket="one", Key=key, Body=b"x")
    for _ in range(2):
        run_import(old.url, new)
    assert [one["Key"] for one in new.client().list_objects_v2(Bucket="one")["Contents"]] == keys
