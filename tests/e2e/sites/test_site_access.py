"""Who can read recovery points, and what they keep of shared blocks: docs/reference/sites.md."""

import json
import os

import pytest
from helpers.console_client import send
from helpers.errors import refusal
from helpers.provisioning import apply
from helpers.recovery_points import mark_point, points, summary
from helpers.replicating import admin
from helpers.site_access import client_of, make_public, new_key
from helpers.sites import add, catch_up, contents, fill, problems, up_to, wait


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "1"]).start() for _ in range(2)]


def test_a_point_follows_the_live_policy_and_a_deleted_bucket_admits_only_root(two):
    a, b = two
    key = new_key(a, "ann")
    s3 = client_of(a, key)
    s3.create_bucket(Bucket="photos", ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    versions = [s3.put_object(Bucket="photos", Key="key", ACL="public-read")["VersionId"] for _ in range(2)]
    add(a, b)
    wait(lambda: up_to(b), a, b)
    name = summary(b)["newest"]["name"]
    admin(a, "site", "switch")
    s3, alias = client_of(b, key), f"photos-{name}-s3alias"
    former = {"Bucket": alias, "Key": "key", "VersionId": versions[0]}
    for version in versions:
        s3.delete_object(Bucket="photos", Key="key", VersionId=version)
    s3.get_object(**former)

    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObjectVersion", "Resource": "arn:aws:s3:::photos/*"}
    s3.put_bucket_policy(Bucket="photos", Policy=json.dumps({"Statement": [deny]}))
    s3.get_object(Bucket=alias, Key="key")
    refusal(s3.get_object, **former)
    refusal(s3.copy_object, Bucket="photos", Key="copy", CopySource=former)
    make_public(b)
    assert send(b.port, "GET", f"/{alias}/key?versionId={versions[0]}").status == 403

    s3.delete_bucket(Bucket="photos")
    s3.create_bucket(Bucket="photos")
    (hidden,) = (one["name"] for one in points(b)["buckets"] if one["former_name"] == "photos")
    assert contents(b, alias) is None
    former["Bucket"] = f"{hidden}-{name}-s3alias"
    b.client().get_object(**former)
    refusal(s3.copy_object, Bucket="photos", Key="copy", CopySource=former)
    for bucket in (hidden, former["Bucket"]):
        refusal(s3.list_objects_v2, Bucket=bucket)
        refusal(s3.get_object, Bucket=bucket, Key="key")
        assert send(b.port, "GET", f"/{bucket}/key").status == 403


@pytest.mark.full
def test_a_part_that_is_copied_from_a_point_outlives_it(two):
    a, b = two
    body = os.urandom(5 << 20)
    fill(a, "data", key=body)
    add(a, b)
    wait(lambda: up_to(b), a, b)
    alias = f"data-{summary(b)['newest']['name']}-s3alias"
    admin(a, "site", "switch")
    s3, target = b.client(), {"Bucket": "data", "Key": "copy"}
    s3.delete_object(Bucket="data", Key="key")
    target["UploadId"] = s3.create_multipart_upload(**target)["UploadId"]
    parts = []
    for number in (1, 2):
        copied = s3.upload_part_copy(**target, PartNumber=number, CopySource=f"{alias}/key")
        parts.append({"PartNumber": number, "ETag": copied["CopyPartResult"]["ETag"]})
    admin(b, "site", "keep", "1s")
    wait(lambda: not summary(b)["newest"] and summary(b)["held_bytes"] == 0, b)
    s3.complete_multipart_upload(**target, MultipartUpload={"Parts": parts})
    wait(lambda: contents(a, "data") == contents(b, "data") == {"copy": 2 * body}, a, b)


@pytest.mark.full
@pytest.mark.parametrize("command", ["switch", "remove"])
def test_a_restriction_after_a_return_can_be_lifted_in_another_role(two, command):
    a, b = two
    fill(a, "photos", key=b"data")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    time, _ = mark_point()
    make_public(a)
    catch_up(a, b)  # a former primary holds the bucket unless it knows that the policy had arrived
    assert send(b.port, "GET", "/photos/key").status == 200
    assert "  bucket photos\n" in admin(b, "site", "promote", "--to", time, "--accept-loss")
    wait(lambda: up_to(b), a, b)
    admin(b, "site", command)
    host = a if command == "switch" else b
    wait(lambda: "site review photos" in problems(host), host)
    assert send(host.port, "GET", "/photos/key").status == 403
    admin(host, "site", "resume")
    assert send(host.port, "GET", "/photos/key").status == 200


@pytest.mark.full
def test_the_other_site_knows_what_was_provisioned_and_which_user_an_acl_means(two, tmp_path):
    a, b = two
    apply(a, tmp_path, "buckets: {photos: {anonymous: read, ownership: ObjectWriter}}")
    new_key(a, "ann")
    a.client().put_object(Bucket="photos", Key="former", GrantRead="id=ann")
    admin(a, "user", "remove", "ann")
    key = new_key(a, "ann")
    admin(a, "user", "detach", "ann", "readwrite")
    a.client().put_object(Bucket="photos", Key="own", GrantRead="id=ann")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    admin(a, "site", "switch")
    assert "withdraw bucket photos: policy" in apply(b, tmp_path, "buckets: [photos]")
    client_of(b, key).get_object(Bucket="photos", Key="own")
    refusal(client_of(b, key).get_object, Bucket="photos", Key="former")
