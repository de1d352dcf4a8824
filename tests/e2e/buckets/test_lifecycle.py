"""Lifecycle rules with boto3, where a day has two seconds."""

import collections
import email.utils
import json
import time

import pytest
from helpers.admin_api import admin
from helpers.cluster import Cluster
from helpers.errors import error_of
from helpers.lifecycle import rules, set_rules
from helpers.minio_rules import get_rules, put_rules
from helpers.objects import keys, set_versioning, version_counts
from helpers.provisioning import apply
from helpers.wire import eventually

DAY_SECONDS = 2
FLAGS = ["--lifecycle-day", str(DAY_SECONDS)]
PASS_SECONDS_MAX = 30


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    from helpers.server import Server  # noqa: PLC0415 - the fixture `server` of others has days of 24 hours

    folder = tmp_path_factory.mktemp("lifecycle")
    server = Server(folder / "drive", folder / "server.log", FLAGS)
    server.directories[0].mkdir()
    yield server.start()
    server.kill9()


@pytest.fixture(scope="module")
def s3(host):
    return host.client()


@pytest.fixture
def bucket(s3, request):
    name = f"b{abs(hash(request.node.name)) % 10**9}"
    s3.create_bucket(Bucket=name)
    return name


def test_rules_come_back(s3, bucket):
    assert error_of(s3.get_bucket_lifecycle_configuration, Bucket=bucket) == (404, "NoSuchLifecycleConfiguration")
    given = [
        {"Filter": {"Prefix": "logs/ü & <"}, "Expiration": {"Days": 30}},
        {"Filter": {"And": {"Prefix": "a", "Tags": [{"Key": "k", "Value": "v"}], "ObjectSizeLessThan": 5}},
         "Expiration": {"Days": 1}, "Status": "Disabled"},
        {"Filter": {"Prefix": ""}, "NoncurrentVersionExpiration": {"NoncurrentDays": 3, "NewerNoncurrentVersions": 2},
         "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 7}},
    ]  # fmt: skip
    set_rules(s3, bucket, *given)
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == rules(*given)["Rules"]
    s3.delete_bucket_lifecycle(Bucket=bucket)
    assert error_of(s3.get_bucket_lifecycle_configuration, Bucket=bucket) == (404, "NoSuchLifecycleConfiguration")


def test_objects_expire_and_say_when(s3, bucket):
    for key in ("old/1", "old/2", "kept"):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    s3.put_object(Bucket=bucket, Key="old/tagged", Body=b"", Tagging="keep=yes")
    set_rules(s3, bucket, {"Filter": {"Prefix": "old/"}, "Expiration": {"Days": 1}})
    says = s3.head_object(Bucket=bucket, Key="old/1")["Expiration"]
    when = email.utils.parsedate_to_datetime(says.split('"')[1]).timestamp()
    assert 'rule-id="r0"' in says and when <= time.time() + 2 * DAY_SECONDS + 1
    assert "Expiration" not in s3.head_object(Bucket=bucket, Key="kept")
    assert "Expiration" in s3.put_object(Bucket=bucket, Key="old/3", Body=b"")
    assert eventually(lambda: keys(s3, bucket) == ["kept"], PASS_SECONDS_MAX)


def test_only_tagged_ones(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"", Tagging="temp=1")
    s3.put_object(Bucket=bucket, Key="b", Body=b"", Tagging="temp=2")
    s3.put_object(Bucket=bucket, Key="c", Body=b"")
    set_rules(s3, bucket, {"Filter": {"Tag": {"Key": "temp", "Value": "1"}}, "Expiration": {"Days": 1}})
    assert eventually(lambda: keys(s3, bucket) == ["b", "c"], PASS_SECONDS_MAX)


def test_versions_markers_and_uploads(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for number in range(6):
        s3.put_object(Bucket=bucket, Key="k", Body=b"%d" % number)
    s3.put_object(Bucket=bucket, Key="gone", Body=b"")
    s3.delete_object(Bucket=bucket, Key="gone")
    s3.create_multipart_upload(Bucket=bucket, Key="upload")
    set_rules(
        s3, bucket,
        {"Filter": {"Prefix": "k"}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 2}},
        {"Filter": {"Prefix": "gone"}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
         "Expiration": {"ExpiredObjectDeleteMarker": True}},
        {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}},
    )  # fmt: skip
    assert eventually(lambda: version_counts(s3, bucket) == (3, 0), PASS_SECONDS_MAX)
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"5"
    assert eventually(lambda: "Uploads" not in s3.list_multipart_uploads(Bucket=bucket), PASS_SECONDS_MAX)


def test_a_rule_with_only_a_version_limit_keeps_that_many(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for size in range(6):
        s3.put_object(Bucket=bucket, Key="k", Body=bytes(size))
    rule = {"ID": "limit", "Status": "Enabled", "NoncurrentVersionExpiration": {"NewerNoncurrentVersions": 2}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == [rule | {"Filter": {"Prefix": ""}}]
    assert eventually(lambda: version_counts(s3, bucket) == (3, 0), PASS_SECONDS_MAX)
    assert [one["Size"] for one in s3.list_object_versions(Bucket=bucket)["Versions"]] == [5, 4, 3]


def test_locked_versions_stay_and_others_end(s3):
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="locked", Key="a", Body=b"kept", ObjectLockLegalHoldStatus="ON")
    for key in ("a", "b", "b"):
        s3.put_object(Bucket="locked", Key=key, Body=b"")
    set_rules(s3, "locked", {"NoncurrentVersionExpiration": {"NoncurrentDays": 1}})
    assert eventually(lambda: version_counts(s3, "locked") == (3, 0), PASS_SECONDS_MAX)
    s3.put_object(Bucket="locked", Key="c", Body=b"")
    s3.put_object(Bucket="locked", Key="c", Body=b"")
    assert eventually(lambda: version_counts(s3, "locked") == (4, 0), PASS_SECONDS_MAX)
    assert [one["Size"] for one in s3.list_object_versions(Bucket="locked", Prefix="a")["Versions"]] == [0, 4]


def test_an_expired_object_of_a_versioned_bucket_stays_behind_a_marker(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="k", Body=b"x")["VersionId"]
    set_rules(s3, bucket, {"Expiration": {"Days": 1}})
    assert eventually(lambda: version_counts(s3, bucket) == (1, 1), PASS_SECONDS_MAX)
    assert s3.get_object(Bucket=bucket, Key="k", VersionId=version)["Body"].read() == b"x"


def test_what_is_written_anew_is_never_lost(s3, bucket):
    """An object that is replaced all the time does not expire under its writer."""
    set_rules(s3, bucket, {"Expiration": {"Days": 2}})
    end = time.monotonic() + 5 * DAY_SECONDS
    number = 0
    while time.monotonic() < end:
        number += 1
        s3.put_object(Bucket=bucket, Key="busy", Body=b"%d" % number)
        assert s3.get_object(Bucket=bucket, Key="busy")["Body"].read() == b"%d" % number
        time.sleep(0.05)


def test_rules_that_cannot_be(s3, bucket):
    for rule, code in (
        ({"Expiration": {"Days": 0}}, "InvalidArgument"),
        ({}, "InvalidRequest"),
        ({"Transitions": [{"Days": 1, "StorageClass": "STANDARD"}]}, "MalformedXML"),
        ({"Transitions": [{"Days": 1, "StorageClass": "TAPE"}]}, "MalformedXML"),
    ):
        named = {"Bucket": bucket, "LifecycleConfiguration": rules(rule)}
        assert error_of(s3.put_bucket_lifecycle_configuration, **named)[1] == code, rule
    assert error_of(s3.get_bucket_lifecycle_configuration, Bucket=bucket)[0] == 404


WHOLLY = {"Expiration": {"Days": 1, "ExpiredObjectAllVersions": True}}
DELETED = {"DelMarkerExpiration": {"Days": 1}}


def write(s3, bucket, key, *steps):
    """A step is the tags of a new version, or None for a delete marker."""
    for tags in steps:
        if tags is None:
            s3.delete_object(Bucket=bucket, Key=key)
        else:
            s3.put_object(Bucket=bucket, Key=key, Body=b"x", Tagging=tags)


def history(s3, bucket):
    listing = s3.list_object_versions(Bucket=bucket)
    return collections.Counter(one["Key"] for one in listing.get("Versions", []) + listing.get("DeleteMarkers", []))


def test_the_latest_version_decides_whether_all_versions_expire(host, s3, bucket):
    plain, tagged = f"{bucket}-plain", {"Filter": {"Tag": {"Key": "end", "Value": "1"}}}
    s3.create_bucket(Bucket=plain)
    write(s3, plain, "unversioned", "")
    write(s3, bucket, "a/tagged", "")
    set_versioning(s3, bucket, "Enabled")
    write(s3, bucket, "a/tagged", None, "", "end=1")
    write(s3, bucket, "a/retagged", "end=1", "")
    write(s3, bucket, "a/deleted", "end=1", None)
    write(s3, bucket, "b/deleted", "", None, "", None)
    write(s3, bucket, "b/restored", "", None, "")
    write(s3, bucket, "c/many", *[""] * 105)
    admin(host, "snapshot", "create", bucket, "before")
    limit = {"Prefix": "c/", "NoncurrentVersionExpiration": {"NewerNoncurrentVersions": 102}}
    assert put_rules(host, bucket, WHOLLY | tagged, DELETED | {"Prefix": "b/"}, limit).status == 200
    assert put_rules(host, plain, WHOLLY).status == 200
    write(s3, bucket, "b/deleted later", "", None)
    kept = {"a/retagged": 2, "a/deleted": 2, "b/restored": 3, "c/many": 103}
    assert eventually(lambda: history(s3, bucket) == kept, PASS_SECONDS_MAX), history(s3, bucket)
    assert eventually(lambda: not history(s3, plain), PASS_SECONDS_MAX)
    assert s3.get_object(Bucket=f"{bucket}-before-s3alias", Key="a/tagged")["Body"].read() == b"x"


def test_object_lock_holds_against_rules_for_all_versions(host, s3, bucket):
    set_versioning(s3, bucket, "Enabled")
    assert put_rules(host, bucket, WHOLLY).status == 200
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    for rule in (WHOLLY, DELETED):
        assert "Object Lock" in put_rules(host, bucket, rule).text("Message")
    held = s3.put_object(Bucket=bucket, Key="held", Body=b"", ObjectLockLegalHoldStatus="ON")["VersionId"]
    write(s3, bucket, "held", "", "")
    write(s3, bucket, "other", "", "")
    assert eventually(lambda: history(s3, bucket) == {"held": 2}, PASS_SECONDS_MAX)
    assert s3.head_object(Bucket=bucket, Key="held")["VersionId"] != held
    s3.put_object_legal_hold(Bucket=bucket, Key="held", VersionId=held, LegalHold={"Status": "OFF"})
    assert eventually(lambda: not history(s3, bucket), PASS_SECONDS_MAX)


def test_a_provisioning_file_takes_minios_elements(host, bucket, tmp_path):
    rule = {"ID": "r", "Status": "Disabled", "Transition": {"StorageClass": "GLACIER"}} | WHOLLY | DELETED
    apply(host, tmp_path, json.dumps({"buckets": {bucket: {"lifecycle": [rule]}}}))
    assert get_rules(host, bucket) == [
        {"ID": "r", "Status": "Disabled", "Transition/StorageClass": "GLACIER", "DelMarkerExpiration/Days": "1"}
        | {"Expiration/Days": "1", "Expiration/ExpiredObjectAllVersions": "true"}
    ]


def test_minios_elements_wait_for_the_upgrade(new_server):
    server = new_server(flags=["--hold-upgrade"]).start()
    server.client().create_bucket(Bucket="held")
    assert "feature level 15" in put_rules(server, "held", WHOLLY).text("Message")
    assert put_rules(server, "held", {"Transition": {"StorageClass": "GLACIER"}}).status == 200
    assert get_rules(server, "held") == [{"ID": "r0", "Status": "Enabled", "Transition/StorageClass": "GLACIER"}]


def test_a_refusal_names_the_rule_and_the_cause(host, bucket):
    for rule, cause in (
        ({"Expiration": {"Date": "2030-01-01 00:00:00Z"}}, "with a T before the time"),
        ({"Expiration": {"Date": "2030-01-01T01:00:00Z"}}, "at midnight GMT"),
        ({"Expiration": {"Days": "1.5"}}, 'not "1.5"'),
        ({"Expiration": {"days": 1}}, "element days is not allowed in Expiration"),
        ({"Status": "on"}, "Status must be Enabled or Disabled"),
        ({"Transition": {"StorageClass": "TAPE"}}, 'is "TAPE"'),
        ({}, "At least one action"),
    ):
        message = put_rules(host, bucket, {"Expiration": {"Days": 1}}, rule).text("Message")
        assert message.startswith('Lifecycle rule 2 (ID "r1"): ') and cause in message, message


def test_one_host_of_a_cluster_does_it(tmp_path):
    cluster = Cluster(tmp_path, 3, 2, flags=FLAGS).start()
    try:
        first, _, third = cluster.hosts
        s3 = first.client()
        s3.create_bucket(Bucket="bucket")
        for number in range(20):
            s3.put_object(Bucket="bucket", Key=f"{number}", Body=b"x" * 100_000)
        set_rules(s3, "bucket", {"Expiration": {"Days": 1}})
        assert eventually(lambda: keys(third.client(), "bucket") == [], PASS_SECONDS_MAX)
    finally:
        cluster.kill9()
