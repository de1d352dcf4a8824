"""ACLs and object ownership: what boto3, aws-cli and forms set, and whom it lets in."""

import threading

import pytest
from helpers.clients import aws
from helpers.errors import DENIED, error_of
from helpers.policies import put_policy, statement
from helpers.users import add

ALL = "http://acs.amazonaws.com/groups/global/AllUsers"
REFUSED = (400, "AccessControlListNotSupported")
OWNERSHIPS = ["BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"]


def set_ownership(s3, bucket, ownership):
    s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": ownership}]})


@pytest.fixture
def open_bucket(s3, bucket):
    """One with ACLs."""
    set_ownership(s3, bucket, "BucketOwnerPreferred")
    return bucket


def grants_in(acl):
    return [(grant["Grantee"].get("URI") or grant["Grantee"]["ID"], grant["Permission"]) for grant in acl["Grants"]]


def test_ownership_controls(s3, bucket):
    def ownership():
        return s3.get_bucket_ownership_controls(Bucket=bucket)["OwnershipControls"]["Rules"][0]["ObjectOwnership"]

    assert ownership() == "BucketOwnerEnforced"
    for one in reversed(OWNERSHIPS):
        set_ownership(s3, bucket, one)
        assert ownership() == one
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    assert error_of(ownership) == (404, "OwnershipControlsNotFoundError")
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")  # as with ObjectWriter
    assert error_of(set_ownership, s3, bucket, "BucketOwnerEnforced") == (400, "InvalidBucketAclWithObjectOwnership")
    s3.put_bucket_acl(Bucket=bucket, ACL="private")
    set_ownership(s3, bucket, "BucketOwnerEnforced")
    assert error_of(set_ownership, s3, bucket, "Mine") == (400, "MalformedXML")


def test_a_bucket_without_acls_refuses_them(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"", ACL="bucket-owner-full-control")
    assert error_of(s3.put_object, Bucket=bucket, Key="k", Body=b"", ACL="public-read") == REFUSED
    assert error_of(s3.put_object, Bucket=bucket, Key="k", Body=b"", GrantRead="id=x") == REFUSED
    assert error_of(s3.put_bucket_acl, Bucket=bucket, ACL="authenticated-read") == REFUSED


def test_canned_acls_of_a_bucket(s3, open_bucket, anonymous):
    s3.put_object(Bucket=open_bucket, Key="k", Body=b"x")
    assert error_of(anonymous.list_objects_v2, Bucket=open_bucket) == DENIED
    s3.put_bucket_acl(Bucket=open_bucket, ACL="public-read")
    assert anonymous.list_objects_v2(Bucket=open_bucket)["KeyCount"] == 1
    assert error_of(anonymous.get_object, Bucket=open_bucket, Key="k") == DENIED  # the object has its own
    assert error_of(anonymous.get_object, Bucket=open_bucket, Key="none") == (404, "NoSuchKey")
    assert error_of(anonymous.put_object, Bucket=open_bucket, Key="new", Body=b"") == DENIED
    owner = s3.get_bucket_acl(Bucket=open_bucket)["Owner"]["ID"]
    assert grants_in(s3.get_bucket_acl(Bucket=open_bucket)) == [(owner, "FULL_CONTROL"), (ALL, "READ")]
    s3.put_bucket_acl(Bucket=open_bucket, ACL="public-read-write")
    anonymous.put_object(Bucket=open_bucket, Key="new", Body=b"new")
    assert s3.get_object(Bucket=open_bucket, Key="new")["Body"].read() == b"new"
    anonymous.delete_object(Bucket=open_bucket, Key="new")
    assert error_of(anonymous.delete_bucket, Bucket=open_bucket) == DENIED
    assert error_of(anonymous.get_bucket_acl, Bucket=open_bucket) == DENIED
    s3.put_bucket_acl(Bucket=open_bucket, ACL="private")
    assert error_of(anonymous.list_objects_v2, Bucket=open_bucket) == DENIED


def test_acls_of_objects(s3, open_bucket, anonymous):
    """Of each way to write one; a copy does not take its source's over."""
    where = {"Bucket": open_bucket}
    s3.put_object(**where, Key="put", Body=b"x", ACL="public-read")
    s3.copy_object(**where, Key="copy", CopySource=f"{open_bucket}/put", ACL="public-read")
    s3.copy_object(**where, Key="private", CopySource=f"{open_bucket}/put")
    upload = s3.create_multipart_upload(**where, Key="parts", ACL="public-read")["UploadId"]
    part = s3.upload_part(**where, Key="parts", UploadId=upload, PartNumber=1, Body=b"x")
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    s3.complete_multipart_upload(**where, Key="parts", UploadId=upload, MultipartUpload=parts)
    for key in ("put", "copy", "parts"):
        assert anonymous.get_object(**where, Key=key)["Body"].read() == b"x"
        assert grants_in(s3.get_object_acl(**where, Key=key))[1:] == [(ALL, "READ")]
        assert error_of(anonymous.get_object_acl, **where, Key=key) == DENIED
    assert error_of(anonymous.get_object, **where, Key="private") == DENIED
    s3.put_object_tagging(**where, Key="put", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    anonymous.get_object(**where, Key="put")
    s3.put_object_acl(**where, Key="put", ACL="private")
    assert error_of(anonymous.get_object, **where, Key="put") == DENIED
    assert s3.get_object_tagging(**where, Key="put")["TagSet"] == [{"Key": "a", "Value": "b"}]
    set_ownership(s3, open_bucket, "BucketOwnerEnforced")  # what was granted counts no more
    assert error_of(anonymous.get_object, **where, Key="copy") == DENIED
    assert len(s3.get_object_acl(**where, Key="copy")["Grants"]) == 1


def test_each_version_has_its_own(s3, open_bucket, anonymous):
    where = {"Bucket": open_bucket, "Key": "k"}
    s3.put_bucket_versioning(Bucket=open_bucket, VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(**where, Body=b"old", ACL="public-read")["VersionId"]
    new = s3.put_object(**where, Body=b"new")["VersionId"]
    assert error_of(anonymous.get_object, **where) == DENIED
    assert anonymous.get_object(**where, VersionId=old)["Body"].read() == b"old"
    s3.put_object_acl(**where, VersionId=old, ACL="private")
    s3.put_object_acl(**where, VersionId=new, ACL="public-read")
    assert anonymous.get_object(**where)["Body"].read() == b"new"
    assert error_of(anonymous.get_object, **where, VersionId=old) == DENIED
    s3.delete_object(**where)
    assert error_of(anonymous.get_object, **where) == DENIED


def test_users_are_named(server, s3, open_bucket):
    ann, bob = add(server, "acl-one"), add(server, "acl-two")
    where = {"Bucket": open_bucket, "Key": "k"}
    s3.put_object(**where, Body=b"x", GrantRead='id="acl-one"', GrantWriteACP='id="acl-two"')
    assert ann.get_object(**where)["Body"].read() == b"x"
    assert error_of(bob.get_object, **where) == DENIED
    owner = s3.get_object_acl(**where)["Owner"]
    grant = {"Grantee": {"Type": "CanonicalUser", "ID": "acl-two"}, "Permission": "FULL_CONTROL"}
    bob.put_object_acl(**where, AccessControlPolicy={"Owner": owner, "Grants": [grant]})
    assert grants_in(bob.get_object_acl(**where)) == [("acl-two", "FULL_CONTROL")]
    assert error_of(ann.get_object, **where) == DENIED
    s3.get_object(**where)  # root's policy is its own
    s3.put_object_acl(**where, ACL="authenticated-read")
    ann.get_object(**where)
    s3.put_bucket_acl(Bucket=open_bucket, GrantWrite="id=acl-one")
    ann.put_object(Bucket=open_bucket, Key="anns", Body=b"")
    assert error_of(ann.list_objects_v2, Bucket=open_bucket) == DENIED


def test_only_who_may_sets_an_acl(server, s3, open_bucket, anonymous):
    """That of a bucket does not help a user who may only write objects."""
    writer = add(server, "acl-three", "writeonly")
    s3.put_bucket_acl(Bucket=open_bucket, ACL="public-read")
    writer.put_object(Bucket=open_bucket, Key="k", Body=b"")
    for key in ("k", "new"):
        assert error_of(writer.put_object, Bucket=open_bucket, Key=key, Body=b"", ACL="public-read") == DENIED
    assert error_of(writer.put_object_acl, Bucket=open_bucket, Key="k", ACL="public-read") == DENIED
    s3.put_bucket_acl(Bucket=open_bucket, ACL="public-read-write")
    anonymous.put_object(Bucket=open_bucket, Key="anonymous", Body=b"", ACL="public-read")
    anonymous.get_object(Bucket=open_bucket, Key="anonymous")


WRONG = {
    "no such user": ({"GrantRead": "id=nobody-here"}, "InvalidArgument"),
    "no such group": ({"GrantRead": "uri=http://example.com/us"}, "InvalidArgument"),
    "by email": ({"GrantRead": "emailAddress=a@example.com"}, "UnresolvableGrantByEmailAddress"),
    "no type": ({"GrantRead": "ann"}, "InvalidArgument"),
    "both kinds": ({"GrantRead": f"uri={ALL}", "ACL": "public-read"}, "InvalidRequest"),
    "no canned one": ({"ACL": "public"}, "InvalidArgument"),
}


@pytest.mark.parametrize("name", WRONG)
def test_what_cannot_be_is_refused(s3, open_bucket, name):
    """And nothing is written."""
    sent, code = WRONG[name]
    assert error_of(s3.put_object, Bucket=open_bucket, Key="k", Body=b"", **sent) == (400, code)
    assert error_of(s3.head_object, Bucket=open_bucket, Key="k")[0] == 404
    assert error_of(s3.put_bucket_acl, Bucket=open_bucket, **sent) == (400, code)
    assert len(s3.get_bucket_acl(Bucket=open_bucket)["Grants"]) == 1


def test_buckets_made_with_an_acl(s3, anonymous, bucket):
    made = f"{bucket}-acl"
    assert error_of(s3.create_bucket, Bucket=made, ACL="public-read") == (400, "InvalidBucketAclWithObjectOwnership")
    wrong = {"ObjectOwnership": "ObjectWriter", "GrantRead": "id=nobody-here"}
    assert error_of(s3.create_bucket, Bucket=made, **wrong) == (400, "InvalidArgument")
    assert error_of(s3.head_bucket, Bucket=made)[0] == 404
    s3.create_bucket(Bucket=made, ACL="public-read", ObjectOwnership="ObjectWriter")
    assert anonymous.list_objects_v2(Bucket=made)["KeyCount"] == 0


def test_the_public_access_block(s3, open_bucket, anonymous):
    where = {"Bucket": open_bucket, "Key": "k"}
    s3.put_object(**where, Body=b"x", ACL="public-read")
    anonymous.get_object(**where)
    s3.put_public_access_block(Bucket=open_bucket, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    assert error_of(anonymous.get_object, **where) == DENIED
    s3.put_public_access_block(Bucket=open_bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    anonymous.get_object(**where)  # it refuses new ones
    assert error_of(s3.put_object, **where, Body=b"y", ACL="public-read") == DENIED
    assert error_of(s3.put_bucket_acl, Bucket=open_bucket, ACL="public-read-write") == DENIED
    assert s3.get_object(**where)["Body"].read() == b"x"


def test_a_policy_that_denies_wins(s3, open_bucket, anonymous):
    s3.put_object(Bucket=open_bucket, Key="k", Body=b"x", ACL="public-read")
    put_policy(s3, open_bucket, statement(open_bucket, "s3:GetObject", effect="Deny"))
    assert error_of(anonymous.get_object, Bucket=open_bucket, Key="k") == DENIED


def test_aws_cli(server, s3, open_bucket, anonymous, tmp_path):
    (tmp_path / "k").write_bytes(b"x")
    aws(server, "s3api", "put-object", "--bucket", open_bucket, "--key", "k", "--body", str(tmp_path / "k"),
        "--acl", "public-read")  # fmt: skip
    assert anonymous.get_object(Bucket=open_bucket, Key="k")["Body"].read() == b"x"
    aws(server, "s3api", "put-object-acl", "--bucket", open_bucket, "--key", "k", "--grant-read", f'uri="{ALL}"')
    shown = aws(server, "s3api", "get-object-acl", "--bucket", open_bucket, "--key", "k")
    assert grants_in(shown) == [(ALL, "READ")]


def test_a_private_acl_is_never_late(s3, open_bucket, anonymous):
    """Writers and a changer of ACLs race: once an object is private, nobody reads its bytes."""
    where = {"Bucket": open_bucket, "Key": "k"}
    stop = threading.Event()

    def write():
        while not stop.is_set():
            s3.put_object(**where, Body=b"open", ACL="public-read")

    s3.put_object(**where, Body=b"open", ACL="public-read")
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(100):
            s3.put_object_acl(**where, ACL="private")  # of whichever is there
            s3.put_object(Bucket=open_bucket, Key="secret", Body=b"secret")
            assert error_of(anonymous.get_object, Bucket=open_bucket, Key="secret") == DENIED
            s3.put_object(Bucket=open_bucket, Key="secret", Body=b"open", ACL="public-read")
            assert anonymous.get_object(Bucket=open_bucket, Key="secret")["Body"].read() == b"open"
    finally:
        stop.set()
        writer.join()
    assert grants_in(s3.get_object_acl(**where))[1:] in ([(ALL, "READ")], [])
