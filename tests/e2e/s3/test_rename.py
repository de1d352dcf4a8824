"""RenameObject as boto3 sees it, within one key range and between two, and directories between ranges."""

import concurrent.futures
import datetime
import json

import pytest
from helpers.access_site import allow, deny, running_site
from helpers.commands import admin
from helpers.encryption import MODES, read, upload
from helpers.encryption import key_of as customer_key_of
from helpers.errors import error_of
from helpers.key_ranges import settle
from helpers.lifecycle import set_rules
from helpers.objects import keys, rename, version_counts
from helpers.packing import where
from helpers.receivers import Webhook, add_rule, key_of, targets
from helpers.webhdfs import LISTENER, WebHdfs
from helpers.wire import eventually

MIB = 1 << 20
DAY = datetime.timedelta(days=1)
FLAGS = ("--allow-sse-c-over-http", "--lifecycle-day", "1")
RENAME_EVENTS = ("s3:ObjectCreated:Copy", "s3:ObjectRemoved:*")
PRECONDITION_FAILED = (412, "PreconditionFailed")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("rename")
    for one in running_site(folder, 1, (*FLAGS, "--request-log", str(folder / "requests"))):
        one.request_log = folder / "requests"
        yield one


@pytest.fixture(scope="module")
def s3(site):
    return site.hosts[0].client()


def refusal(s3, bucket, source, key, **more):
    return error_of(lambda: rename(s3, bucket, source, key, **more))


def describe(s3, bucket, key, mode):
    place = {"Bucket": bucket, "Key": key} | customer_key_of(mode)
    head = s3.head_object(**place, ChecksumMode="ENABLED")
    parts = s3.get_object_attributes(**place, ObjectAttributes=["ObjectParts"]).get("ObjectParts")
    tags = s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"]
    return head | {"ResponseMetadata": None}, parts, tags, read(s3, bucket, key, mode)


def put_layouts(s3, bucket, mode, noise):
    """Returns their keys, which start with a/."""
    more = {"Metadata": {"color": "blue"}, "Tagging": "a=b", "ContentType": "text/x", "ChecksumAlgorithm": "SHA1"}
    sizes = {"empty": 0, "tiny": 10, "inline": 16 << 10, "blocks": 200_000, "appended": 20_000}
    for name, size in sizes.items():
        s3.put_object(Bucket=bucket, Key=f"a/{mode}/{name}", Body=noise[:size], **more, **MODES[mode])
    if "Status" not in s3.get_bucket_versioning(Bucket=bucket):
        place = {"Bucket": bucket, "Key": f"a/{mode}/appended", "ChecksumAlgorithm": "SHA1"}
        s3.put_object(**place, Body=b"more", WriteOffsetBytes=20_000, **customer_key_of(mode))
    upload(s3, bucket, f"a/{mode}/parts", mode, {2: noise[: 5 * MIB], 7: b""})
    return [f"a/{mode}/{name}" for name in (*sizes, "parts")]


def check_renames(s3, bucket, sources, mode, folder):
    for source in sources:
        before, key = describe(s3, bucket, source, mode), f"{folder}/{source} +%é"
        rename(s3, bucket, source, key)
        assert describe(s3, bucket, key, mode) == before, source
        assert error_of(s3.get_object, Bucket=bucket, Key=source) == (404, "NoSuchKey")


@pytest.mark.parametrize("mode", ["none", "s3", "kms", "c"])
def test_an_object_keeps_all_its_properties(s3, bucket, noise, mode):
    check_renames(s3, bucket, put_layouts(s3, bucket, mode, noise), mode, "b")


def test_the_source_can_be_named_with_or_without_its_bucket(s3, bucket):
    s3.put_object(Bucket=bucket, Key="d/0", Body=b"x")
    for number, form in enumerate(("d/{}", "/d/{}", bucket + "/d/{}", f"/{bucket}/d%2F{{}}")):
        s3.rename_object(Bucket=bucket, Key=f"d/{number + 1}", RenameSource=form.format(number))
    assert keys(s3, bucket) == ["d/4"]
    assert refusal(s3, bucket, "d/0", "x") == (404, "NoSuchKey")
    assert refusal(s3, bucket, "d/4", "d/4") == refusal(s3, bucket, "d/", "e/") == (400, "InvalidRequest")
    assert refusal(s3, bucket, "d/4", "x", ClientToken="t" * 65) == (400, "InvalidArgument")
    assert refusal(s3, bucket, "", "x") == (400, "InvalidArgument")


def test_a_key_can_start_with_the_name_of_its_bucket(s3, bucket):
    nested = f"{bucket}/x"
    for key in ("x", nested):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    assert refusal(s3, bucket, "x", "y") == (400, "InvalidRequest")
    s3.rename_object(Bucket=bucket, Key="plain", RenameSource=f"/{nested}")
    assert error_of(s3.rename_object, Bucket=bucket, Key="y", RenameSource=f"/{nested}") == (404, "NoSuchKey")
    assert error_of(s3.rename_object, Bucket=bucket, Key="y", RenameSource=nested) == (404, "NoSuchKey")
    s3.rename_object(Bucket=bucket, Key="new", RenameSource=f"{bucket}/{nested}")
    bodies = {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys(s3, bucket)}
    assert bodies == {"plain": b"x", "new": nested.encode()}


def test_conditions_on_both_keys(s3, bucket):
    source, target = (s3.put_object(Bucket=bucket, Key=key, Body=key.encode())["ETag"] for key in "ab")
    now = datetime.datetime.now(datetime.UTC)
    conditions = {  # the value that fails, and the one that holds
        "SourceIfMatch": (target, source),
        "SourceIfNoneMatch": (source, target),
        "SourceIfModifiedSince": (now + DAY, now - DAY),
        "SourceIfUnmodifiedSince": (now - DAY, now + DAY),
        "DestinationIfMatch": (source, target),
        "DestinationIfModifiedSince": (now + DAY, now - DAY),
        "DestinationIfUnmodifiedSince": (now - DAY, now + DAY),
    }
    for name, (false, true) in conditions.items():
        assert refusal(s3, bucket, "a", "b", **{name: false}) == PRECONDITION_FAILED, name
        rename(s3, bucket, "a", "b", **{name: true})
        for key in "ab":
            s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    for key, more in (
        ("b", {"DestinationIfNoneMatch": "*"}),
        ("new", {"SourceIfNoneMatch": "*"}),
        ("new", {"SourceIfMatch": ""}),
        ("new", {"DestinationIfMatch": target}),
        ("new", {"DestinationIfModifiedSince": now - DAY}),
    ):
        assert refusal(s3, bucket, "a", key, **more) == PRECONDITION_FAILED, more
    rename(s3, bucket, "a", "new", DestinationIfNoneMatch="*", DestinationIfUnmodifiedSince=now - DAY)
    assert keys(s3, bucket) == ["b", "new"]


def check_token(s3, bucket, source, key):
    etag = s3.put_object(Bucket=bucket, Key=source, Body=b"first")["ETag"]
    more = {"ClientToken": "token", "SourceIfMatch": etag, "DestinationIfNoneMatch": "*"}
    rename(s3, bucket, source, key, **more)
    rename(s3, bucket, source, key, **more)
    s3.put_object(Bucket=bucket, Key=source, Body=b"first")
    s3.delete_object(Bucket=bucket, Key=key)
    rename(s3, bucket, source, key, **more)
    assert refusal(s3, bucket, source, key + "2", **more) == (400, "IdempotencyParameterMismatch")
    assert source in keys(s3, bucket) and key not in keys(s3, bucket)


def test_a_token_renames_once(s3, bucket):
    check_token(s3, bucket, "a", "b")


def test_a_locked_version_stays_behind_a_marker(site, s3):
    bucket = site.bucket(locks=True)
    old = s3.put_object(Bucket=bucket, Key="a", Body=b"x", ObjectLockLegalHoldStatus="ON")["VersionId"]
    default = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=default)
    new = rename(s3, bucket, "a", "b")["ResponseMetadata"]["HTTPHeaders"]["x-amz-version-id"]
    head = s3.head_object(Bucket=bucket, Key="b")
    assert (head["VersionId"], head["ObjectLockMode"]) == (new, "GOVERNANCE")
    assert "ObjectLockLegalHoldStatus" not in head
    assert (keys(s3, bucket), version_counts(s3, bucket)) == (["b"], (2, 1))
    assert s3.head_object(Bucket=bucket, Key="a", VersionId=old)["ObjectLockLegalHoldStatus"] == "ON"


def test_it_needs_the_permissions_of_a_copy_and_a_deletion(site, s3):
    bucket = site.bucket(acls=True)
    read, delete = (allow(action, f"{bucket}/a") for action in ("GetObject", "DeleteObject"))
    write = allow("PutObject", f"{bucket}/b")

    def unless_encrypted(algorithm):
        return deny("PutObject", Condition={"StringNotEquals": {"s3:x-amz-server-side-encryption": algorithm}})

    def status(*statements):
        headers = {"x-amz-rename-source": "a"}
        return site.user(*statements).status("PUT", bucket, "b", query={"renameObject": ""}, headers=headers)

    assert status(read, delete, write) == 403  # it may not learn that the key is missing
    s3.put_object(Bucket=bucket, Key="a", Body=b"x", Tagging="t=1", ServerSideEncryption="aws:kms")
    assert status(delete, write) == status(read, write) == status(read, delete) == 403
    tagged = deny("DeleteObject", Condition={"StringEquals": {"s3:ExistingObjectTag/t": "1"}})
    for denied in (
        tagged,
        deny("PutObjectTagging"),
        deny("kms:Decrypt") | {"Resource": "*"},
        unless_encrypted("AES256"),
    ):
        assert status(read, delete, write, denied) == 403, denied
    s3.put_object_acl(Bucket=bucket, Key="a", ACL="public-read")
    assert status(read, delete, write, unless_encrypted("aws:kms")) == 200
    assert len(s3.get_object_acl(Bucket=bucket, Key="b")["Grants"]) == 1


def test_it_fits_a_full_quota_and_is_reported(site, s3):
    host, bucket = site.hosts[0], "reported"
    with Webhook() as hook:
        targets(host, "add", "hook", hook.url)
        add_rule(host, bucket, "hook", RENAME_EVENTS)
        s3.put_object(Bucket=bucket, Key="a", Body=bytes(100))
        admin(host, "quota", "set", bucket, "100", "1")
        request_id = rename(s3, bucket, "a", "b")["ResponseMetadata"]["RequestId"]
        assert eventually(lambda: len(hook.records()) == 2)
    events = {key_of(record): record["eventName"] for record in hook.records()}
    assert events == {"a": "ObjectRemoved:Delete", "b": "ObjectCreated:Copy"}
    assert eventually(lambda: request_id.lower() in site.request_log.read_text())
    line = next(json.loads(one) for one in site.request_log.read_text().splitlines() if request_id.lower() in one)
    assert (line["operation"], line["source_key"], line["key"]) == ("RenameObject", "a", "b")


@pytest.mark.full
def test_lifecycle_counts_from_the_rename(s3, bucket):
    """A day lasts a second. The object is older than the rule allows when it arrives."""
    for key in ("old", "trash/clock"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    set_rules(s3, bucket, {"Filter": {"Prefix": "trash/"}, "Expiration": {"Days": 4}})
    assert eventually(lambda: keys(s3, bucket) == ["old"], 60)
    renamed = datetime.datetime.now(datetime.UTC)
    rename(s3, bucket, "old", "trash/old")
    assert eventually(lambda: keys(s3, bucket) == [], 60)
    assert datetime.datetime.now(datetime.UTC) - renamed >= datetime.timedelta(seconds=3)


@pytest.mark.full
@pytest.mark.soak
def test_key_ranges_make_no_difference(new_cluster, noise):
    host = new_cluster(3, 1, [*FLAGS, "--pack", "always", "--pack-delay", "1"]).start().hosts[0]
    s3 = host.client()
    s3.create_bucket(Bucket="data")
    settle(host, 1)
    admin(host, "ranges", "split", "data/m")
    settle(host, 2)
    for mode in ("none", "kms", "c"):
        check_renames(s3, "data", put_layouts(s3, "data", mode, noise), mode, "z")
    s3.put_object(Bucket="data", Key="a/large", Body=noise * 9, ServerSideEncryption="AES256")
    check_renames(s3, "data", ["a/large"], "s3", "z")
    for number in range(20):
        s3.put_object(Bucket="data", Key=f"a/small/{number}", Body=noise[number : number + 16000])
    assert eventually(lambda: where(host, "a/small/0", "data").get("packed"), 60)
    check_renames(s3, "data", ["a/small/0"], "none", "z")
    check_token(s3, "data", "a/token", "z/token")
    assert refusal(s3, "data", "a/token", "b", ClientToken="token") == (400, "IdempotencyParameterMismatch")
    assert refusal(s3, "data", "a/token", "z/a/large +%é", DestinationIfNoneMatch="*") == PRECONDITION_FAILED
    assert "Uploads" not in s3.list_multipart_uploads(Bucket="data")

    with Webhook() as hook:
        targets(host, "add", "hook", hook.url)
        add_rule(host, "kept", "hook", RENAME_EVENTS)
        admin(host, "ranges", "split", "kept/m")
        settle(host, 3)
        s3.put_bucket_versioning(Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
        s3.put_object(Bucket="kept", Key="z", Body=b"x")
        rename(s3, "kept", "z", "a")
        assert eventually(lambda: len(hook.records()) == 2)
    events = {key_of(record): record["eventName"] for record in hook.records()}
    assert events == {"z": "ObjectRemoved:DeleteMarkerCreated", "a": "ObjectCreated:Copy"}
    assert len({json.dumps([one["userIdentity"], one["responseElements"]]) for one in hook.records()}) == 1
    assert (keys(s3, "kept"), version_counts(s3, "kept")) == (["a"], (2, 1))


@pytest.mark.full
def test_a_directory_is_renamed_atomically_in_a_bucket_that_was_split(new_cluster, noise):
    hosts = new_cluster(3, 1, [*FLAGS, *LISTENER]).start().hosts
    host, s3 = hosts[0], hosts[0].client()
    s3.create_bucket(Bucket="data")
    for count, bound in enumerate(("data/a/kms/inline", "data/m", "data/z/none/"), 1):
        settle(host, count)
        admin(host, "ranges", "split", bound)
    settle(host, 4)
    modes = {key: mode for mode in ("none", "kms", "c") for key in put_layouts(s3, "data", mode, noise)}
    before = {key[2:]: describe(s3, "data", key, mode) for key, mode in modes.items()}
    used = sum(entry["Size"] for entry in s3.list_objects_v2(Bucket="data")["Contents"])
    admin(host, "quota", "set", "data", str(used), str(len(modes)))

    def move(number, source, destination):
        parameters = {"destination": f"/data/{destination}", "renameoptions": "NONE"}
        return WebHdfs(hosts[number]).call("RENAME", f"/data/{source}", **parameters).status

    assert move(0, "a", "z") == 200
    assert {key[2:]: describe(s3, "data", f"z/{key[2:]}", mode) for key, mode in modes.items()} == before
    rename(s3, "data", "z/none/blocks", "b")
    rename(s3, "data", "b", "z/none/blocks")
    assert keys(s3, "data") == sorted(f"z/{name}" for name in before)

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        statuses = list(pool.map(move, (1, 2), "zz", "ab"))
        assert statuses.count(200) == 1, statuses
        winner = "ab"[statuses.index(200)]
        assert keys(s3, "data") == sorted(f"{winner}/{name}" for name in before)
        statuses = list(pool.map(move, (1, 2), (f"{winner}/c", f"{winner}/kms"), "yy"))
        assert statuses.count(200) == 1, statuses
    moved = ("c/", "kms/")[statuses.index(200)]
    expected = [f"y/{name.removeprefix(moved)}" if name.startswith(moved) else f"{winner}/{name}" for name in before]
    assert keys(s3, "data") == sorted(expected)
