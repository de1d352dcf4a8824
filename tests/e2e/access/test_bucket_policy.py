"""Bucket policies, public access blocks, and what people may do whom nobody knows."""

import json
import time

import botocore
import botocore.exceptions
import pytest
import urllib3
from helpers.errors import DENIED, error_of
from helpers.policies import put_policy, statement
from helpers.wire import Connection


def test_a_public_bucket(s3, bucket, anonymous):
    s3.put_object(Bucket=bucket, Key="page.html", Body=b"<p>", ContentType="text/html")
    assert error_of(anonymous.get_object, Bucket=bucket, Key="page.html") == DENIED
    document = put_policy(s3, bucket, statement(bucket, "s3:GetObject"))
    assert anonymous.get_object(Bucket=bucket, Key="page.html")["Body"].read() == b"<p>"
    # A key that is not there: only who may list is told.
    assert error_of(anonymous.get_object, Bucket=bucket, Key="none") == DENIED
    assert error_of(anonymous.list_objects_v2, Bucket=bucket) == DENIED
    assert error_of(anonymous.put_object, Bucket=bucket, Key="page.html", Body=b"") == DENIED
    assert error_of(anonymous.delete_object, Bucket=bucket, Key="page.html") == DENIED
    put_policy(s3, bucket, statement(bucket, "s3:GetObject"), statement(bucket, "s3:ListBucket", key=""))
    assert error_of(anonymous.get_object, Bucket=bucket, Key="none") == (404, "NoSuchKey")
    assert [one["Key"] for one in anonymous.list_objects_v2(Bucket=bucket)["Contents"]] == ["page.html"]
    assert s3.get_bucket_policy_status(Bucket=bucket)["PolicyStatus"]["IsPublic"] is True
    s3.delete_bucket_policy(Bucket=bucket)
    assert error_of(anonymous.get_object, Bucket=bucket, Key="page.html") == DENIED
    assert error_of(s3.get_bucket_policy, Bucket=bucket) == (404, "NoSuchBucketPolicy")
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(document))
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"]) == document


def test_a_drop_box(server, s3, bucket, anonymous):
    """Everybody writes, nobody reads; also by forms that nobody signed."""
    put_policy(s3, bucket, statement(bucket, ["s3:PutObject", "s3:AbortMultipartUpload"], key="in/*"))
    anonymous.put_object(Bucket=bucket, Key="in/1", Body=b"one")
    assert error_of(anonymous.put_object, Bucket=bucket, Key="out/1", Body=b"one") == DENIED
    assert error_of(anonymous.get_object, Bucket=bucket, Key="in/1") == DENIED
    assert error_of(anonymous.put_object, Bucket=bucket, Key="in/2", Body=b"", Tagging="a=b") == DENIED
    upload = anonymous.create_multipart_upload(Bucket=bucket, Key="in/parts")["UploadId"]
    where = {"Bucket": bucket, "Key": "in/parts", "UploadId": upload}
    part = anonymous.upload_part(**where, PartNumber=1, Body=b"p")
    anonymous.complete_multipart_upload(**where, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
    for key, status in (("in/form", 204), ("out/form", 403)):
        fields = f'--b\r\nContent-Disposition: form-data; name="key"\r\n\r\n{key}\r\n'
        file = '--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\nform\r\n--b--\r\n'
        body = (fields + file).encode()
        head = f"POST /{bucket} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n"
        with Connection(server) as connection:
            connection.send(f"{head}Content-Type: multipart/form-data; boundary=b\r\n\r\n".encode() + body)
            assert connection.read_answer("POST").status == status
    assert s3.get_object(Bucket=bucket, Key="in/form")["Body"].read() == b"form"
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["in/1", "in/form", "in/parts"]


def test_a_denial_holds_for_root_too(s3, bucket):
    s3.put_object(Bucket=bucket, Key="kept", Body=b"x")
    put_policy(s3, bucket, statement(bucket, "s3:DeleteObject", effect="Deny"))
    assert error_of(s3.delete_object, Bucket=bucket, Key="kept") == DENIED
    deleted = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "kept"}]})
    assert [one["Code"] for one in deleted["Errors"]] == ["AccessDenied"]
    put_policy(s3, bucket, statement(bucket, "s3:*", effect="Deny"), statement(bucket, "s3:*", key="", effect="Deny"))
    assert error_of(s3.get_object, Bucket=bucket, Key="kept") == DENIED
    assert error_of(s3.list_objects_v2, Bucket=bucket) == DENIED
    s3.get_bucket_policy(Bucket=bucket)
    s3.delete_bucket_policy(Bucket=bucket)
    s3.delete_object(Bucket=bucket, Key="kept")


CONDITIONS = {
    "address": ({"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}),
    "transport": ({"Bool": {"aws:SecureTransport": "false"}}, {"Bool": {"aws:SecureTransport": "true"}}),
    "agent": ({"StringLike": {"aws:UserAgent": "*Boto*"}}, {"StringLike": {"aws:UserAgent": "curl*"}}),
    "time": (
        {"DateGreaterThan": {"aws:CurrentTime": "2020-01-01T00:00:00Z"}},
        {"DateLessThan": {"aws:CurrentTime": "2020-01-01T00:00:00Z"}},
    ),
    "tag": (
        {"StringEquals": {"s3:ExistingObjectTag/open": "yes"}},
        {"StringEquals": {"s3:ExistingObjectTag/open": "no"}},
    ),
    "signed long ago": (
        {"Null": {"s3:signatureAge": "true"}},  # nobody signed it
        {"NumericGreaterThan": {"s3:signatureAge": "0"}},
    ),
    "nobody": ({"Null": {"aws:username": "true"}}, {"StringLike": {"aws:username": "*"}}),
}


@pytest.mark.parametrize("name", CONDITIONS)
def test_conditions(s3, bucket, anonymous, name):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", Tagging="open=yes")
    holds, fails = CONDITIONS[name]
    put_policy(s3, bucket, statement(bucket, "s3:GetObject", Condition=holds))
    assert anonymous.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"
    put_policy(s3, bucket, statement(bucket, "s3:GetObject", Condition=fails))
    assert error_of(anonymous.get_object, Bucket=bucket, Key="k") == DENIED


def test_old_urls_can_be_denied(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    url = server.client(signature_version="s3v4").generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
    for age_ms, status in ((1000 * 3600, 200), (100, 403)):
        denial = {"NumericGreaterThan": {"s3:signatureAge": str(age_ms)}}
        put_policy(s3, bucket, statement(bucket, "s3:GetObject", effect="Deny", Condition=denial))
        time.sleep(0.2)
        assert urllib3.request("GET", url).status == status


def test_conditions_on_what_is_sent(s3, bucket, anonymous):
    put_policy(
        s3, bucket,
        statement(bucket, "s3:ListBucket", key="", Condition={"StringLike": {"s3:prefix": "open/*"}}),
        statement(bucket, ["s3:PutObject", "s3:PutObjectTagging"]),
        statement(bucket, "s3:PutObjectTagging", effect="Deny", Condition={
            "ForAnyValue:StringNotEquals": {"s3:RequestObjectTagKeys": ["color"]}}),
    )  # fmt: skip
    assert anonymous.list_objects_v2(Bucket=bucket, Prefix="open/")["KeyCount"] == 0
    assert error_of(anonymous.list_objects_v2, Bucket=bucket, Prefix="closed/") == DENIED
    assert error_of(anonymous.list_objects_v2, Bucket=bucket) == DENIED
    anonymous.put_object(Bucket=bucket, Key="k", Body=b"", Tagging="color=red")
    assert error_of(anonymous.put_object, Bucket=bucket, Key="k", Body=b"", Tagging="size=1") == DENIED
    tags = {"TagSet": [{"Key": "color", "Value": "blue"}]}
    anonymous.put_object_tagging(Bucket=bucket, Key="k", Tagging=tags)
    tags["TagSet"].append({"Key": "size", "Value": "1"})
    assert error_of(anonymous.put_object_tagging, Bucket=bucket, Key="k", Tagging=tags) == DENIED


def test_versions_are_actions_of_their_own(s3, bucket, anonymous):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(Bucket=bucket, Key="k", Body=b"old")["VersionId"]
    s3.put_object(Bucket=bucket, Key="k", Body=b"new")
    put_policy(s3, bucket, statement(bucket, ["s3:GetObject", "s3:DeleteObject"]))
    assert anonymous.get_object(Bucket=bucket, Key="k")["Body"].read() == b"new"
    assert error_of(anonymous.get_object, Bucket=bucket, Key="k", VersionId=old) == DENIED
    assert error_of(anonymous.delete_object, Bucket=bucket, Key="k", VersionId=old) == DENIED
    anonymous.delete_object(Bucket=bucket, Key="k")
    put_policy(s3, bucket, statement(bucket, "s3:GetObjectVersion"))
    assert anonymous.get_object(Bucket=bucket, Key="k", VersionId=old)["Body"].read() == b"old"


def test_tags_count_of_the_version_that_is_asked_for(s3, bucket, anonymous):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(Bucket=bucket, Key="k", Body=b"old", Tagging="open=yes")["VersionId"]
    new = s3.put_object(Bucket=bucket, Key="k", Body=b"new")["VersionId"]
    tagged = {"StringEquals": {"s3:ExistingObjectTag/open": "yes"}}
    put_policy(s3, bucket, statement(bucket, "s3:GetObjectVersion", Condition=tagged))
    assert anonymous.get_object(Bucket=bucket, Key="k", VersionId=old)["Body"].read() == b"old"
    assert error_of(anonymous.get_object, Bucket=bucket, Key="k", VersionId=new) == DENIED


def test_a_copy_needs_to_read_its_source(s3, bucket, anonymous):
    s3.put_object(Bucket=bucket, Key="secret/1", Body=b"x")
    s3.put_object(Bucket=bucket, Key="open/1", Body=b"y")
    put_policy(s3, bucket, statement(bucket, ["s3:GetObject", "s3:PutObject"], key="open/*"))
    anonymous.copy_object(Bucket=bucket, Key="open/2", CopySource={"Bucket": bucket, "Key": "open/1"})
    source = {"Bucket": bucket, "Key": "secret/1"}
    assert error_of(anonymous.copy_object, Bucket=bucket, Key="open/3", CopySource=source) == DENIED


def test_public_access_blocks(s3, bucket, anonymous):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    assert error_of(s3.get_public_access_block, Bucket=bucket) == (404, "NoSuchPublicAccessBlockConfiguration")
    put_policy(s3, bucket, statement(bucket, "s3:GetObject"))
    none = dict.fromkeys(["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"], False)
    for name in none:
        block = {**none, name: True}
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
        assert s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"] == block
        if name == "RestrictPublicBuckets":
            assert error_of(anonymous.get_object, Bucket=bucket, Key="k") == DENIED
        else:
            anonymous.get_object(Bucket=bucket, Key="k")
        if name == "BlockPublicPolicy":
            with pytest.raises(botocore.exceptions.ClientError, match="Public policies are blocked"):
                put_policy(s3, bucket, statement(bucket, "s3:GetObject"))
            put_policy(s3, bucket, statement(bucket, "s3:GetObject", Principal={"AWS": "ann"}))
            s3.delete_public_access_block(Bucket=bucket)
            put_policy(s3, bucket, statement(bucket, "s3:GetObject"))
    s3.delete_public_access_block(Bucket=bucket)
    assert anonymous.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"


def test_policies_outlive_a_kill(new_server):
    server = new_server().start()
    s3 = server.client()
    s3.create_bucket(Bucket="bucket")
    s3.put_object(Bucket="bucket", Key="k", Body=b"x")
    put_policy(s3, "bucket", statement("bucket", "s3:GetObject"))
    server.kill9()
    anonymous = server.start().client(signature_version=botocore.UNSIGNED)
    assert anonymous.get_object(Bucket="bucket", Key="k")["Body"].read() == b"x"
    assert error_of(anonymous.put_object, Bucket="bucket", Key="k", Body=b"") == DENIED


def test_a_policy_changed_under_load_never_lets_more_in(s3, bucket, anonymous):
    """Two policies take turns; what neither allows is never allowed."""
    for key in ("a/1", "b/1", "c/1"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    end = time.monotonic() + 2
    while time.monotonic() < end:
        for allowed, other in (("a/1", "b/1"), ("b/1", "a/1")):
            put_policy(s3, bucket, statement(bucket, "s3:GetObject", key=f"{allowed[0]}/*"))
            assert anonymous.get_object(Bucket=bucket, Key=allowed)["Body"].read() == b"x"
            assert error_of(anonymous.get_object, Bucket=bucket, Key=other) == DENIED
            assert error_of(anonymous.get_object, Bucket=bucket, Key="c/1") == DENIED
