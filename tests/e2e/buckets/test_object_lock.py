"""Object lock with boto3: retention, legal holds, defaults, and who may get around them."""

import concurrent.futures
import datetime
import time

import pytest
from helpers.admin_api import admin
from helpers.errors import error_of
from helpers.policies import write_policy
from helpers.users import add

DENIED = (403, "AccessDenied")


def later(seconds=3600):
    return datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(seconds=seconds)


@pytest.fixture
def locked(s3, bucket):
    name = f"{bucket}-locked"
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    return name


def put(s3, bucket, key="k", **named):
    return s3.put_object(Bucket=bucket, Key=key, Body=b"x", **named)["VersionId"]


def test_a_bucket_with_object_lock(s3, bucket, locked):
    assert s3.get_bucket_versioning(Bucket=locked)["Status"] == "Enabled"
    enabled = {"ObjectLockEnabled": "Enabled"}
    assert s3.get_object_lock_configuration(Bucket=locked)["ObjectLockConfiguration"] == enabled
    suspended = {"Bucket": locked, "VersioningConfiguration": {"Status": "Suspended"}}
    assert error_of(s3.put_bucket_versioning, **suspended) == (409, "InvalidBucketState")
    missing = (404, "ObjectLockConfigurationNotFoundError")
    assert error_of(s3.get_object_lock_configuration, Bucket=bucket) == missing
    configure = {"Bucket": bucket, "ObjectLockConfiguration": enabled}
    assert error_of(s3.put_object_lock_configuration, **configure) == (409, "InvalidBucketState")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(**configure)
    assert s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"] == enabled


@pytest.mark.parametrize("period", [{"Days": 2}, {"Years": 1}])
def test_the_default_of_a_bucket(s3, locked, period):
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", **period}}
    configuration = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    s3.put_object_lock_configuration(Bucket=locked, ObjectLockConfiguration=configuration)
    assert s3.get_object_lock_configuration(Bucket=locked)["ObjectLockConfiguration"] == configuration
    version = put(s3, locked)
    seen = s3.head_object(Bucket=locked, Key="k")
    days = period.get("Days", 365)
    assert seen["ObjectLockMode"] == "COMPLIANCE"
    assert abs((seen["ObjectLockRetainUntilDate"] - later()).total_seconds() - days * 86400 + 3600) < 60
    assert error_of(s3.delete_object, Bucket=locked, Key="k", VersionId=version) == DENIED


def test_compliance_holds_for_everybody(s3, locked):
    until = later(3)
    version = put(s3, locked, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    where = {"Bucket": locked, "Key": "k", "VersionId": version}
    assert s3.get_object_retention(**where)["Retention"] == {"Mode": "COMPLIANCE", "RetainUntilDate": until}
    for bypass in ({}, {"BypassGovernanceRetention": True}):
        assert error_of(s3.delete_object, **where, **bypass) == DENIED
        weaker = {"Mode": "GOVERNANCE", "RetainUntilDate": later(100)}
        assert error_of(s3.put_object_retention, **where, Retention=weaker, **bypass) == DENIED
    deleted = s3.delete_objects(Bucket=locked, Delete={"Objects": [{"Key": "k", "VersionId": version}]})
    assert deleted["Errors"][0]["Code"] == "AccessDenied"
    marker = s3.delete_object(Bucket=locked, Key="k")["VersionId"]  # hides it, and keeps it
    assert s3.get_object(**where)["Body"].read() == b"x"
    assert error_of(s3.delete_bucket, Bucket=locked)[1] == "BucketNotEmpty"
    s3.delete_object(Bucket=locked, Key="k", VersionId=marker)
    time.sleep(max(0, (until - later(0)).total_seconds()) + 1.1)
    s3.delete_object(**where)
    s3.delete_bucket(Bucket=locked)


def test_governance_can_be_bypassed_by_those_who_may(server, s3, locked, tmp_path):
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": later()}
    version = put(s3, locked)
    where = {"Bucket": locked, "Key": "k", "VersionId": version}
    s3.put_object_retention(**where, Retention=retention)
    assert error_of(s3.delete_object, **where) == DENIED
    allowed = ["s3:DeleteObjectVersion", "s3:GetObject*"]
    path = write_policy(tmp_path, {"Effect": "Allow", "Action": allowed, "Resource": "*"})
    admin(server, "policy", "set", "deletes", path)
    clerk = add(server, "clerk", "deletes")
    assert error_of(clerk.delete_object, **where, BypassGovernanceRetention=True) == DENIED
    s3.delete_object(**where, BypassGovernanceRetention=True)


def test_legal_holds(s3, locked):
    version = put(s3, locked, ObjectLockLegalHoldStatus="ON")
    where = {"Bucket": locked, "Key": "k", "VersionId": version}
    assert s3.get_object_legal_hold(**where)["LegalHold"]["Status"] == "ON"
    assert s3.get_object(**where)["ObjectLockLegalHoldStatus"] == "ON"
    assert error_of(s3.delete_object, **where, BypassGovernanceRetention=True) == DENIED
    s3.put_object_legal_hold(**where, LegalHold={"Status": "OFF"})
    s3.delete_object(**where)


def test_copies_are_locked_as_asked(s3, locked):
    put(s3, locked, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=later(2))
    source = {"Bucket": locked, "Key": "k"}
    s3.copy_object(Bucket=locked, Key="plain", CopySource=source)
    assert "ObjectLockMode" not in s3.head_object(Bucket=locked, Key="plain")
    s3.copy_object(
        Bucket=locked, Key="kept", CopySource=source, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=later()
    )
    assert s3.head_object(Bucket=locked, Key="kept")["ObjectLockMode"] == "GOVERNANCE"


def upload(s3, bucket, **named):
    where = {"Bucket": bucket, "Key": "k"}
    where["UploadId"] = s3.create_multipart_upload(**where, **named)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**where, PartNumber=1, Body=b"x")["ETag"]}
    s3.complete_multipart_upload(**where, MultipartUpload={"Parts": [part]})
    return s3.head_object(Bucket=bucket, Key="k")


def test_uploads_are_locked_as_asked(s3, bucket, locked):
    until = later()
    asked = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until}
    seen = upload(s3, locked, **asked, ObjectLockLegalHoldStatus="ON")
    assert (seen["ObjectLockMode"], seen["ObjectLockRetainUntilDate"]) == ("GOVERNANCE", until)
    assert seen["ObjectLockLegalHoldStatus"] == "ON"
    where = {"Bucket": locked, "Key": "k", "VersionId": seen["VersionId"]}
    assert error_of(s3.delete_object, **where, BypassGovernanceRetention=True) == DENIED
    assert "ObjectLockMode" not in upload(s3, locked)
    assert error_of(upload, s3, bucket, **asked) == (400, "InvalidRequest")


def test_what_cannot_be(s3, bucket, locked):
    version = put(s3, locked)
    named = {"Bucket": locked, "Key": "k", "Body": b""}
    until = {"ObjectLockRetainUntilDate": later()}
    assert error_of(s3.put_object, **named, ObjectLockMode="COMPLIANCE")[1] == "InvalidArgument"
    assert error_of(s3.put_object, **named, **until, ObjectLockMode="FOREVER")[1] == "InvalidArgument"
    past = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": later(-5)}
    assert error_of(s3.put_object, **named, **past)[1] == "InvalidArgument"
    named["Bucket"] = bucket
    assert error_of(s3.put_object, **named, **until, ObjectLockMode="COMPLIANCE") == (400, "InvalidRequest")
    missing = (404, "NoSuchObjectLockConfiguration")
    assert error_of(s3.get_object_retention, Bucket=locked, Key="k", VersionId=version) == missing


def test_a_lock_races_deletes(s3, locked):
    """Either the version is gone before it was locked, or it stays."""
    for number in range(30):
        key = f"k{number}"
        where = {"Bucket": locked, "Key": key, "VersionId": put(s3, locked, key)}
        retention = {"Mode": "COMPLIANCE", "RetainUntilDate": later(20)}

        def lock(where=where, retention=retention):
            try:
                s3.put_object_retention(**where, Retention=retention)
            except s3.exceptions.ClientError as error:
                return error.response["Error"]["Code"] not in ("NoSuchVersion", "NoSuchKey")
            return True

        def delete(where=where):
            try:
                s3.delete_object(**where)
            except s3.exceptions.ClientError:
                return False
            return True

        with concurrent.futures.ThreadPoolExecutor() as pool:
            was_locked, was_deleted = pool.submit(lock), pool.submit(delete)
        assert was_locked.result() != was_deleted.result()
        if was_locked.result():
            assert s3.get_object(**where)["Body"].read() == b"x"
