"""Replication to other S3 services (docs/reference/replication.md): a second Shale that hides what it is, and MinIO."""

import datetime
import os
import random
import signal
import types

import pytest
from helpers.certificates import Authority
from helpers.foreign_target import LABEL, bodies, disguised, histories, verify, writes
from helpers.importing import put_parts
from helpers.minio_process import KEYS, error_of, running_minio
from helpers.objects import set_versioning
from helpers.replicating import add, await_drained, await_failures, await_link, new_bucket, replication, start_server
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import eventually

MIB = 1 << 20
ODD_KEYS = ["a b+c", "100%/q?x=1&y#z", "ünï/コード", "a", "ab/c", "quote\"<'>", "/".join(["l" * 200] * 4)]
WITH_MINIO = [pytest.mark.full, pytest.mark.apps]


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("foreign")
    started = [start_server(folder, name) for name in ("source", "target")]
    yield started
    for each in started:
        each.stop()


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    with running_minio(tmp_path_factory.mktemp("minio")) as running:
        yield running


@pytest.fixture(params=["disguised", pytest.param("minio", marks=WITH_MINIO)])
def pair(request, servers):
    """A bucket with object lock, and a target that it has no link to yet."""
    source = servers[0]
    if request.param == "minio":
        other = request.getfixturevalue("minio")
        port, theirs, keys = int(other.url.rpartition(":")[2]), other.s3, KEYS
    else:
        port, theirs, keys = servers[1].port, servers[1].client(), (ACCESS_KEY, SECRET_KEY)
    bucket = new_bucket(source, ObjectLockEnabledForBucket=True)
    with disguised(port) as target:
        made = types.SimpleNamespace(source=source, target=target, bucket=bucket, ours=source.client(), theirs=theirs)
        made.link = lambda *flags: add(source, bucket, target, *flags, keys=keys)
        made.drain = lambda: await_drained(source, bucket)
        made.put = lambda key, body, **more: made.ours.put_object(Bucket=bucket, Key=key, Body=body, **more)[
            "VersionId"
        ]
        made.delete = lambda key, **more: made.ours.delete_object(Bucket=bucket, Key=key, **more).get("VersionId")
        made.command = lambda action, *flags: replication(source, action, bucket, *flags)
        made.bodies = lambda key: bodies(theirs, bucket, key)
        yield made
        made.command("remove")


def assert_converged(pair):
    pair.drain()
    assert histories(pair.theirs, pair.bucket) == histories(pair.ours, pair.bucket)


def in_days(days):
    return datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=days)


def test_versions_arrive_whole_and_a_resync_writes_nothing(pair):
    pair.put("history", b"one")
    pair.put("history", b"one")
    pair.delete("history")
    pair.put("history", b"two", Tagging="a%20b=c%2Bd&empty=")
    assert "created the target bucket" in pair.link()
    described = {"ContentType": "text/x-test", "CacheControl": "max-age=5", "ContentLanguage": "de"}
    pair.put("described", b"text", Metadata={"colour": "deep blue"}, ContentDisposition="inline", **described)
    pair.put("locked", b"x", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=in_days(1))
    pair.put("held", b"x", ObjectLockLegalHoldStatus="ON")
    for size in (0, 40_000, 700_000):
        pair.put(f"size-{size}", os.urandom(size))
    put_parts(pair.ours, pair.bucket, "parts", [os.urandom(9 * MIB), os.urandom(8 * MIB + 1)], Tagging="k=v")
    for key in ODD_KEYS:
        pair.put(key, key.encode())
    pair.drain()
    pair.delete("a b+c")
    assert_converged(pair)
    assert pair.theirs.head_object(Bucket=pair.bucket, Key="parts")["ETag"].endswith('-2"')
    source_id = pair.ours.head_object(Bucket=pair.bucket, Key="held")["VersionId"]
    metadata = pair.theirs.head_object(Bucket=pair.bucket, Key="held")["Metadata"]
    assert {name.lower(): value for name, value in metadata.items()}[LABEL].startswith(source_id)

    pair.target.requests.clear()
    pair.command("resync")
    assert eventually(lambda: any("size-0" in path for _, path in pair.target.requests), 60)
    pair.drain()
    report = verify(pair.source, pair.bucket, "--data")
    assert (report["matching"], report["pending"]) == (19, 0) and report["compared_bytes"] > 17 * MIB
    assert writes(pair.target) == []

    pair.target.requests.clear()
    pair.put("history", b"three")
    pair.drain()
    assert [method for method, _ in pair.target.requests] == ["HEAD", "PUT"]


def test_changes_of_tags_and_locks_find_their_version(pair):
    pair.link("--deletions")
    old = {"Bucket": pair.bucket, "Key": "key", "VersionId": pair.put("key", b"same", Tagging="a=1")}
    pair.put("key", b"same")
    pair.drain()
    pair.ours.put_object_tagging(**old, Tagging={"TagSet": [{"Key": "b", "Value": "2"}]})
    pair.ours.put_object_legal_hold(**old, LegalHold={"Status": "ON"})
    pair.ours.put_object_retention(**old, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": in_days(2)})
    assert_converged(pair)
    pair.ours.delete_object_tagging(**old)
    shorter = {"Mode": "GOVERNANCE", "RetainUntilDate": in_days(1)}
    pair.ours.put_object_retention(**old, Retention=shorter, BypassGovernanceRetention=True)
    assert_converged(pair)
    pair.command("set", "--pause")
    pair.ours.put_object_legal_hold(**old, LegalHold={"Status": "OFF"})
    pair.ours.delete_object(**old, BypassGovernanceRetention=True)
    pair.command("set", "--resume")
    assert_converged(pair)
    assert pair.bodies("key") == [b"same"]


def test_a_permanent_deletion_removes_only_its_own_replica(pair):
    pair.link("--deletions")
    first = pair.put("key", b"one")
    lower = pair.delete("key")
    pair.put("key", b"two")
    upper, repeated = pair.delete("key"), pair.delete("key")
    pair.drain()
    assert pair.bodies("key") == [None, b"two", None, b"one"]
    for version, left in (
        (lower, [None, b"two", b"one"]),
        (repeated, [None, b"two", b"one"]),
        (upper, [b"two", b"one"]),
    ):
        pair.delete("key", VersionId=version)
        pair.drain()
        assert pair.bodies("key") == left
    pair.theirs.put_object(Bucket=pair.bucket, Key="key", Body=b"one")
    pair.delete("key", VersionId=first)
    pair.drain()
    assert pair.bodies("key") == [b"two", b"one", b"two"], "the stranger's version stays, below the latest"


@pytest.mark.parametrize("pair", ["disguised"], indirect=True)
def test_a_lost_response_causes_no_duplicate(pair):
    lost = set()

    def lose_once(method, path, forward):
        response = forward()
        if method in ("PUT", "DELETE") and method not in lost:
            lost.add(method)
            return None
        return response

    pair.link()
    pair.drain()
    pair.target.tamper = lose_once
    pair.put("key", b"one")
    pair.delete("key")
    pair.drain()
    assert pair.bodies("key") == [None, b"one"] and len(writes(pair.target)) == len(lost) == 2


@pytest.mark.parametrize("pair", ["disguised"], indirect=True)
def test_a_delayed_write_does_not_cover_a_newer_version(pair):
    delayed = []

    def delay_once(method, path, forward):
        return delayed.append(forward) if method == "PUT" and not delayed else forward()

    pair.link()
    pair.drain()
    pair.target.tamper = delay_once
    pair.put("key", b"old")
    await_link(pair.source, pair.bucket, lambda link: link["backlog"]["failed"] == 1)
    pair.put("key", b"new")
    link = await_link(pair.source, pair.bucket, lambda link: link["backlog"]["failed"] == 2)
    assert "can still take effect" in link["failures"][0]["reason"] and pair.bodies("key") == []
    assert delayed[0]()[0] == 200
    pair.drain()
    assert pair.bodies("key") == [b"new", b"old"]


@pytest.mark.parametrize("pair", ["disguised"], indirect=True)
def test_a_retried_failure_does_not_stay_current(pair):
    def refuse_old(method, path, forward):
        if forward.body == b"old" or "partNumber=2" in path:
            return 403, [], b"<Error><Code>AccessDenied</Code></Error>"
        return forward()

    pair.link()
    pair.target.tamper = refuse_old
    for key in ("overwritten", "deleted"):
        pair.put(key, b"old")
        pair.put(key, b"new")
    pair.delete("deleted")
    pair.put("large", bytes(16 * MIB + 1))
    pair.command("skip")  # or the marker would wait for the failed versions
    assert all("check the key's policy" in each for each in await_failures(pair.source, pair.bucket, 3).values())
    assert pair.bodies("overwritten") == [b"new"]
    pair.target.tamper = None
    pair.drain()
    assert pair.bodies("overwritten") == [b"new", b"old", b"new"]
    assert pair.bodies("deleted") == [None, b"old", None, b"new"]
    assert "Uploads" not in pair.theirs.list_multipart_uploads(Bucket=pair.bucket)
    assert verify(pair.source, pair.bucket)["differences"] == []


@pytest.mark.full
@pytest.mark.parametrize("pair", ["disguised"], indirect=True)
def test_many_failed_versions_do_not_hold_up_a_later_one(pair):
    pair.link()
    pair.command("set", "--pause")
    for _ in range(70):
        pair.put("key", b"needs HTTPS", ServerSideEncryption="AES256")
    pair.put("key", b"plain")
    pair.command("set", "--resume")
    await_link(pair.source, pair.bucket, lambda link: link["backlog"]["versions"] == link["backlog"]["failed"] == 70)
    assert pair.bodies("key") == [b"plain"]


@pytest.mark.parametrize("pair", [pytest.param("minio", marks=WITH_MINIO)], indirect=True)
def test_keys_that_minio_cannot_keep_fail_alone(pair):
    pair.link("--deletions")
    pair.put("a", b"kept", Metadata={"empty": "", "encoded": "=?UTF-8?B?w7w=?="})
    pair.put("folder/", b"")
    pair.drain()
    refused = {key: pair.put(key, b"x") for key in ("/a", "x//y", "x/../y")}
    assert await_failures(pair.source, pair.bucket, 3).keys() == refused.keys()
    for key, version in refused.items():
        pair.delete(key, VersionId=version)
    marker = pair.delete("folder/")
    pair.drain()
    pair.delete("folder/", VersionId=marker)
    pair.drain()
    assert verify(pair.source, pair.bucket, "--data")["matching"] == 2 and pair.bodies("a") == [b"kept"]
    hidden = pair.put("a/b", b"x")
    pair.drain()
    pair.delete("a/b", VersionId=hidden)
    assert "does not list it" in await_failures(pair.source, pair.bucket, 1)["a/b"]


@pytest.mark.full
def test_current_states_converge_under_random_faults(pair):
    faults, changes = random.Random(1), random.Random(2)

    def disturb(method, path, forward):
        chance = faults.random()
        if method in ("GET", "HEAD") or chance > 0.25:
            return forward()
        if chance > 0.01:
            return 403, [], b"<Error><Code>AccessDenied</Code></Error>"
        forward()
        return None

    def current(s3, key):
        if error_of(s3.head_object, Bucket=pair.bucket, Key=key):
            return None
        tags = s3.get_object_tagging(Bucket=pair.bucket, Key=key)["TagSet"]
        return s3.get_object(Bucket=pair.bucket, Key=key)["Body"].read(), tags

    def contents(s3):
        pages = s3.get_paginator("list_object_versions").paginate(Bucket=pair.bucket)
        return {(entry["Key"], entry["ETag"]) for page in pages for entry in page.get("Versions", [])}

    pair.link("--deletions")
    pair.target.tamper = disturb
    written = {f"key-{number}": {} for number in range(30)}  # whether each version id is a marker
    for number in range(900):
        key, chance = changes.choice(list(written)), changes.random()
        version = changes.choice(list(written[key]) or [None])
        if chance < 0.4 or version is None:
            written[key][pair.put(key, b"%d" % number)] = False
        elif chance < 0.55:
            written[key][pair.delete(key)] = True
        elif chance < 0.85 or written[key][version]:
            pair.delete(key, VersionId=version)
            del written[key][version]
        else:
            tagging = {"TagSet": [{"Key": "number", "Value": str(number)}]}
            pair.ours.put_object_tagging(Bucket=pair.bucket, Key=key, VersionId=version, Tagging=tagging)
    pair.target.tamper = None
    await_drained(pair.source, pair.bucket, 180)
    for key in written:
        assert current(pair.theirs, key) == current(pair.ours, key), key
    assert contents(pair.theirs) == contents(pair.ours)
    assert verify(pair.source, pair.bucket, "--data")["pending"] == 0


@pytest.mark.parametrize("pair", [pytest.param("minio", marks=WITH_MINIO)], indirect=True)
def test_the_rule_names_the_storage_class(pair):
    pair.link("--storage-class", "GLACIER")
    pair.put("key", b"x")
    assert "--storage-class" in await_failures(pair.source, pair.bucket, 1)["key"]
    pair.link("--storage-class", "REDUCED_REDUNDANCY")
    pair.drain()
    assert pair.theirs.head_object(Bucket=pair.bucket, Key="key")["StorageClass"] == "REDUCED_REDUNDANCY"


@pytest.mark.full
def test_a_long_history_keeps_its_order(pair):
    written = [b"%03d" % number for number in range(140)]
    for body in written:
        pair.put("key", body)
    pair.link()
    pair.drain()
    assert pair.bodies("key") == written[::-1]
    assert verify(pair.source, pair.bucket)["matching"] == len(written)


@pytest.mark.full
def test_a_recreated_bucket_is_filled_again(pair):
    pair.link()
    pair.put("key", b"one")
    pair.drain()
    created = datetime.datetime.now(datetime.UTC).replace(microsecond=0)
    assert eventually(lambda: datetime.datetime.now(datetime.UTC) > created + datetime.timedelta(seconds=1))
    version = pair.theirs.head_object(Bucket=pair.bucket, Key="key")["VersionId"]
    pair.theirs.delete_object(Bucket=pair.bucket, Key="key", VersionId=version)
    pair.theirs.delete_bucket(Bucket=pair.bucket)
    pair.theirs.create_bucket(Bucket=pair.bucket, ObjectLockEnabledForBucket=True)
    pair.command("status", "--wait")
    assert pair.bodies("key") == [b"one"]


def test_an_unusable_target_changes_nothing(servers):
    source, other = servers
    bucket = new_bucket(source, ObjectLockEnabledForBucket=True)
    other.client().create_bucket(Bucket=bucket)
    with disguised(other.port) as target:
        assert "rejects the credentials" in add(source, bucket, target, keys=(ACCESS_KEY, "wrong-secret"), status=1)
        assert "object lock" in add(source, bucket, target, status=1)
    assert "Status" not in other.client().get_bucket_versioning(Bucket=bucket)


@pytest.mark.full
@pytest.mark.apps
def test_minio_converges_after_an_outage(servers, tmp_path):
    source, ours = servers[0], servers[0].client()
    bucket = new_bucket(source)
    ours.put_object(Bucket=bucket, Key="key-0", Body=b"before versioning")

    def write(text):
        for number in range(40):
            ours.put_object(Bucket=bucket, Key=f"key-{number}", Body=f"{text} {number}".encode())
            if number % 5 == 0:
                ours.delete_object(Bucket=bucket, Key=f"key-{number}")

    with running_minio(tmp_path / "minio") as first:
        replication(source, "add", bucket, f"{first.url}/{bucket}", "--deletions", keys=KEYS)
        write("first")
        await_drained(source, bucket)
        write("second")
        first.process.send_signal(signal.SIGKILL)
    write("third")
    ours.delete_object(Bucket=bucket, Key="key-0", VersionId="null")
    await_link(source, bucket, lambda link: link["error"] and link["backlog"]["versions"] >= 49)
    with running_minio(tmp_path / "minio", address=first.url.removeprefix("http://")) as second:
        await_drained(source, bucket, 180)
        assert histories(second.s3, bucket) == histories(ours, bucket)
        assert verify(source, bucket, "--data")["pending"] == 0
        replication(source, "remove", bucket)


@pytest.mark.full
@pytest.mark.apps
def test_encrypted_objects_need_https_and_stay_encrypted(minio, tmp_path):
    authority = Authority(tmp_path)
    source = start_server(tmp_path, "source", authority)
    certificates = tmp_path / "secure/.minio/certs"
    certificates.mkdir(parents=True)
    for path, name in zip(authority.give("minio", 7), ("public.crt", "private.key"), strict=True):
        path.rename(certificates / name)
    try:
        ours, bucket = source.client(), new_bucket(source)
        set_versioning(ours, bucket, "Enabled")
        data = {"AES256": os.urandom(17 * MIB), "aws:kms": b"small"}
        for algorithm, body in data.items():
            ours.put_object(Bucket=bucket, Key=algorithm, Body=body, ServerSideEncryption=algorithm)
        ours.put_object(Bucket=bucket, Key="own", Body=b"x", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        replication(source, "add", bucket, f"{minio.url}/{bucket}", keys=KEYS)
        assert "only over HTTPS" in await_failures(source, bucket, 3)["AES256"]
        replication(source, "remove", bucket)
        with running_minio(tmp_path / "secure", ca=authority.certificate) as secure:
            add(source, bucket, types.SimpleNamespace(url=secure.url, ca=authority.certificate), keys=KEYS)
            assert "SSE-C" in await_failures(source, bucket, 1)["own"]
            theirs = secure.s3
            for algorithm, body in data.items():
                response = theirs.get_object(Bucket=bucket, Key=algorithm)
                assert response["ServerSideEncryption"] == algorithm and response["Body"].read() == body
            report = verify(source, bucket, "--data", status=1)
            assert report["matching"] == 2 and [each["kind"] for each in report["differences"]] == ["failed"]
    finally:
        source.stop()
