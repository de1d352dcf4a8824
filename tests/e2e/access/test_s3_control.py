"""S3 Control's tags of buckets and public access block, and the account number that goes with them."""

import botocore
import pytest
from helpers.accounts import Caller, Team, allow, set_account
from helpers.errors import DENIED, error_of
from helpers.iam import DEFAULT_ACCOUNT, control_of, deny, root_of, running_host, tags
from helpers.names import unique
from helpers.policies import put_policy, statement
from helpers.server import SECRET_KEY

SETTINGS = "BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"
NO_BLOCK = (404, "NoSuchPublicAccessBlockConfiguration")


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    yield from running_host(tmp_path_factory.mktemp("control"))


@pytest.fixture
def shop(host):
    return Team(host, unique("shop"))


@pytest.fixture(params=["root", "team"])
def owner(request, host):
    return root_of(host) if request.param == "root" else request.getfixturevalue("shop").admin


def account_of(caller):
    return caller.client("sts").get_caller_identity()["Account"]


def new_bucket(caller):
    """Its name, and the parameters that name it to S3 Control."""
    name = unique("bucket")
    caller.client("s3").create_bucket(Bucket=name)
    return name, {"AccountId": account_of(caller), "ResourceArn": f"arn:aws:s3:::{name}"}


def block(control, account, *settings):
    control.put_public_access_block(AccountId=account, PublicAccessBlockConfiguration=dict.fromkeys(settings, True))


def test_both_apis_have_the_same_tags(owner):
    control, s3, (bucket, named) = control_of(owner), owner.client("s3"), new_bucket(owner)
    assert control.list_tags_for_resource(**named)["Tags"] == []
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tags(a="1", b="2")})
    control.tag_resource(**named, Tags=tags(b="größe", **{"c d+": ""}))
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags(a="1", b="größe", **{"c d+": ""})
    control.untag_resource(**named, TagKeys=["a", "c d+", "absent"])
    assert control.list_tags_for_resource(**named)["Tags"] == tags(b="größe")
    control.untag_resource(**named, TagKeys=["b"])
    assert error_of(s3.get_bucket_tagging, Bucket=bucket) == (404, "NoSuchTagSet")


def test_bad_requests_leave_the_tags_alone(shop):
    control, (_, named) = control_of(shop.admin), new_bucket(shop.admin)
    control.tag_resource(**named, Tags=tags(a="1"))
    for bad in tags(**{"aws:a": ""}), tags(b="v" * 257), tags(b="1") * 2, tags(**{"": "v"}):
        assert error_of(control.tag_resource, **named, Tags=bad) == (400, "InvalidTag")
    assert error_of(control.tag_resource, **named, Tags=tags(**{f"k{n}": "" for n in range(50)}))[0] == 400
    assert error_of(control.untag_resource, **named, TagKeys=[])[0] == 400
    assert error_of(control.untag_resource, **named | {"AccountId": DEFAULT_ACCOUNT}, TagKeys=["a"]) == DENIED
    for arn, error in [
        ("arn:aws:s3:::absent", (404, "NoSuchBucket")),
        ("arn:aws:s3:::a/b", (400, "InvalidBucketName")),
        (f"arn:aws:s3:us-east-1:{shop.number}:accesspoint/one", (501, "NotImplemented")),
    ]:
        assert error_of(control.list_tags_for_resource, **named | {"ResourceArn": arn}) == error
    assert error_of(control.list_access_points, AccountId=shop.number) == (501, "NotImplemented")
    assert control.list_tags_for_resource(**named)["Tags"] == tags(a="1")


def test_either_action_allows_or_denies_tagging(host, shop):
    _, named = new_bucket(shop.admin)
    for action in "s3:PutBucketTagging", "s3:TagResource":
        allowed = control_of(shop.add_user(unique("user"), allow(action)))
        allowed.tag_resource(**named, Tags=tags(a="1"))
        assert error_of(allowed.list_tags_for_resource, **named) == DENIED
        denied = control_of(shop.add_user(unique("user"), allow("s3:*"), deny(action)))
        assert error_of(denied.tag_resource, **named, Tags=tags(a="2")) == DENIED
    lab = Team(host, unique("lab"))
    for account in lab.number, shop.number:
        assert error_of(control_of(lab.admin).list_tags_for_resource, **named | {"AccountId": account}) == DENIED
    forger = control_of(Caller(host, shop.admin.access_key, "wrong"))
    assert error_of(forger.list_tags_for_resource, **named) == (403, "SignatureDoesNotMatch")


def test_the_block_of_an_account_covers_its_buckets_and_no_others(host, owner):
    control, s3, account = control_of(owner), owner.client("s3"), account_of(owner)
    other, anonymous = Team(host, unique("lab")).admin, host.client(signature_version=botocore.UNSIGNED)
    (bucket, _), (others, _) = new_bucket(owner), new_bucket(other)
    put_policy(s3, bucket, statement(bucket, "s3:ListBucket", key=""))
    assert error_of(control.get_public_access_block, AccountId=account) == NO_BLOCK
    block(control, account, *SETTINGS[2:])
    shown = control.get_public_access_block(AccountId=account)["PublicAccessBlockConfiguration"]
    assert [shown[name] for name in SETTINGS] == [False, False, True, True]
    assert error_of(anonymous.list_objects_v2, Bucket=bucket) == DENIED
    assert error_of(put_policy, s3, bucket, statement(bucket, "s3:GetObject")) == DENIED
    put_policy(other.client("s3"), others, statement(others, "s3:ListBucket", key=""))
    anonymous.list_objects_v2(Bucket=others)
    control.delete_public_access_block(AccountId=account)
    anonymous.list_objects_v2(Bucket=bucket)
    assert error_of(control.get_public_access_block, AccountId=account) == NO_BLOCK


def test_the_block_needs_its_action_and_yields_to_the_operator(host, shop):
    reader = control_of(shop.add_user("reader", allow("s3:GetAccountPublicAccessBlock")))
    assert error_of(block, reader, shop.number, *SETTINGS) == DENIED
    set_account(host, shop.name, block_public=True)
    control = control_of(shop.admin)
    assert error_of(block, control, shop.number, *SETTINGS[1:]) == DENIED
    assert error_of(control.delete_public_access_block, AccountId=shop.number) == DENIED
    block(control, shop.number, *SETTINGS)
    assert all(reader.get_public_access_block(AccountId=shop.number)["PublicAccessBlockConfiguration"].values())


def test_a_bucket_can_have_the_name_of_the_version(host):
    s3 = host.client()
    s3.create_bucket(Bucket="v20180820")
    s3.put_object(Bucket="v20180820", Key="configuration/publicAccessBlock", Body=b"x")
    assert s3.get_object(Bucket="v20180820", Key="configuration/publicAccessBlock")["Body"].read() == b"x"


def test_the_expected_owner_is_the_number_from_sts_whatever_key_root_has(new_server):
    host = new_server().start()
    team = Team(host, "shop")
    buckets = {account_of(caller): new_bucket(caller)[0] for caller in (root_of(host), team.admin)}
    host.environment["SHALE_ROOT_USER"] = "another-root"
    s3 = Caller(host.restart(), "another-root", SECRET_KEY).client("s3")
    assert list(buckets) == [DEFAULT_ACCOUNT, team.number]
    for (account, bucket), wrong in zip(buckets.items(), reversed(buckets), strict=True):
        s3.put_object(Bucket=bucket, Key="k", ExpectedBucketOwner=account)
        copy = {"Bucket": bucket, "Key": "copy", "CopySource": f"{bucket}/k"}
        s3.copy_object(**copy, ExpectedSourceBucketOwner=account)
        assert error_of(s3.copy_object, **copy, ExpectedSourceBucketOwner=wrong) == DENIED
        assert error_of(s3.get_object, Bucket=bucket, Key="k", ExpectedBucketOwner=wrong) == DENIED
