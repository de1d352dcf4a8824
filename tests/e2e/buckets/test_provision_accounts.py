"""Accounts in a provisioning file, and what neither a file nor a Kubernetes namespace may take from a team."""

import json

import pytest
from helpers.accounts import Caller, Team, allow, document
from helpers.admin_api import get_json, send_locally
from helpers.errors import DENIED, error_of
from helpers.provisioning import admin, apply, start_with

MIB = 1 << 20
SECRET = "long-enough"
UNCHANGED = "Nothing to change.\n"
FILE = """
accounts:
  shop:
    quota: 100MiB
    buckets: 4
    limits: {requests: 500}
    block_public: true
    kms_keys: [sales]
    ceiling:
      Version: 2012-10-17
      Statement:
        - {Effect: Allow, Action: "*", Resource: "*"}
        - {Effect: Deny, Action: "s3:DeleteBucket", Resource: "*"}
kms_keys: [sales]
buckets:
  logs: {account: shop}
  photos: {account: shop, quota: 90MiB, encryption: {kms_key: sales}}
  platform:
policies:
  shop/lister: {Version: 2012-10-17, Statement: [{Effect: Allow, Action: "iam:ListUsers", Resource: "*"}]}
groups:
  shop/auditors: {policies: [lister]}
users:
  shop/admin:
    policies: ["aws:AdministratorAccess"]
    keys: [{access_key: boss, secret_key: long-enough}]
  shop/ann:
    groups: [shop/auditors]
    keys: [{access_key: ann, secret_key: long-enough}]
"""


@pytest.fixture
def host(new_server):
    return new_server().start()


def quotas(host):
    return {one["bucket"]: one["quota"]["bytes"] for one in get_json(host, "/buckets/usage")["buckets"]}


def file_of(settings=None, **buckets):
    buckets = {name: {"account": "shop"} | more for name, more in buckets.items()}
    return json.dumps({"accounts": {"shop": settings or {}}, "buckets": buckets})


def test_a_file_sets_up_a_team(host, tmp_path):
    preview = apply(host, tmp_path, FILE, "--dry-run")
    assert "add account shop\n" in preview and get_json(host, "/accounts")["accounts"] == []
    applied = apply(host, tmp_path, FILE)
    assert applied.replace("change bucket", "add bucket") == preview.replace("Would make", "Made")
    assert apply(host, tmp_path, FILE) == UNCHANGED
    assert start_with(host, tmp_path, FILE) == [] and "provision: nothing to change" in host.log()

    account = get_json(host, "/accounts/show?name=shop")
    assert (account["quota"], account["buckets"], account["limits"]) == (100 * MIB, 4, {"requests": 500})
    assert quotas(host) == {"photos": 90 * MIB, "logs": 10 * MIB, "platform": None}
    s3 = Caller(host, "boss", SECRET).client("s3")
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["logs", "photos"]
    written = s3.put_object(Bucket="photos", Key="a", Body=b"a", ExpectedBucketOwner=account["number"])
    assert written["ServerSideEncryption"] == "aws:kms"
    assert error_of(s3.delete_bucket, Bucket="logs") == error_of(s3.list_objects_v2, Bucket="platform") == DENIED
    users = Caller(host, "ann", SECRET).client("iam").list_users()["Users"]
    assert [user["UserName"] for user in users] == ["admin", "ann"]

    cleared = dict.fromkeys(["quota", "buckets", "limits", "block_public", "ceiling", "kms_keys"], "none")
    text = file_of(cleared, logs={"anonymous": "read", "quota": "none"})
    assert "change account shop\n" in apply(host, tmp_path, text)
    assert apply(host, tmp_path, text) == UNCHANGED
    account = get_json(host, "/accounts/show?name=shop")
    assert {field: account[field] for field in cleared} == dict.fromkeys(cleared) | {"buckets": 100}


def test_quotas_move_between_buckets_in_any_order(host, tmp_path):
    total = {"quota": "100MiB", "buckets": 2}
    apply(host, tmp_path, file_of(total, one={"quota": "10MiB"}, two={"quota": "90MiB"}))
    swapped = file_of(total, one={"quota": "90MiB"}, two={"quota": "10MiB"})
    changes = ["change bucket one: quota", "change bucket two: quota"]
    assert apply(host, tmp_path, swapped, "--dry-run").splitlines() == [*changes, "Would make 2 changes."]
    assert sorted(apply(host, tmp_path, swapped).splitlines()) == ["Made 2 changes.", *changes]
    assert quotas(host) == {"one": 90 * MIB, "two": 10 * MIB}


def test_a_conflict_with_an_account_changes_nothing(host, tmp_path):
    shop = Team(host, "shop", quota=100 * MIB, buckets=2, block_public=True)
    shop.s3.create_bucket(Bucket="own")
    shop.add_role("reader", shop.arn("root"), allow("s3:GetObject"))
    host.client().create_bucket(Bucket="platform")
    admin(host, "group", "set", "lab/old")
    admin(host, "targets", "add", "hook", "http://127.0.0.1:1/")
    policy = json.loads(document(allow("s3:*")))
    rules = [{"target": "hook", "events": ["s3:ObjectCreated:*"]}]
    before = get_json(host, "/access"), quotas(host), get_json(host, "/accounts")
    for text, cause in [
        (file_of(new={"quota": "51MiB"}), f"would exceed its quota by {MIB} bytes"),
        (file_of(own={"quota": "101MiB"}), f"would exceed its quota by {MIB} bytes"),
        (file_of(own={"quota": "none"}), "none of its buckets can have `quota: none`"),
        (file_of(one={}, two={}), "it would have 3 buckets, and may have 2"),
        (file_of(new={"anonymous": "read"}), "account blocks public policies"),
        (file_of(own={"notifications": rules}), "may not use hook; add that to its targets"),
        (file_of(own={"encryption": {"kms_key": "sales"}}), "may not use sales; add that to its kms_keys"),
        (file_of(platform={"quota": "1MiB"}), "it belongs to the account default"),
        ('{"buckets": {"own": {"quota": "1TiB"}}}', "it belongs to the account shop"),
        (json.dumps({"policies": {"shop/all": policy}}), "belongs to the account shop"),
        ('{"groups": ["shop/all"]}', "belongs to the account shop"),
        ('{"accounts": ["shop"], "users": ["shop/reader"]}', "a role has this name"),
        ('{"accounts": ["shop"], "users": {"shop/ann": {"policies": "consoleAdmin"}}}', "does not exist"),
        ('{"accounts": ["lab"]}', "the group 'lab/old' has its prefix"),
    ]:
        whole = json.dumps({"users": ["first"], "kms_keys": ["sales"]} | json.loads(text))
        for flags in [["--dry-run"], []]:
            assert cause in apply(host, tmp_path, whole, *flags, status=1)
    assert (get_json(host, "/access"), quotas(host), get_json(host, "/accounts")) == before

    assert start_with(host, tmp_path, file_of(own={"quota": "101MiB"}, new={"quota": "1MiB"})) == ["bucket own"]
    assert quotas(host) == {"new": MIB, "own": 50 * MIB, "platform": None}


def test_what_the_iam_api_has_stored_survives_changes_and_withdrawals(host, tmp_path):
    iam = Team(host, "shop").iam
    own, tags = document(allow("s3:GetObject")), [{"Key": "cost", "Value": "7"}]
    iam.create_user(UserName="ann", Path="/staff/", Tags=tags)
    iam.put_user_policy(UserName="ann", PolicyName="own", PolicyDocument=own)
    iam.create_group(GroupName="all", Path="/staff/")
    iam.put_group_policy(GroupName="all", PolicyName="own", PolicyDocument=own)
    arn = iam.create_policy(PolicyName="grant", Path="/staff/", PolicyDocument=own, Tags=tags)["Policy"]["Arn"]

    def stored():
        policy = iam.get_policy(PolicyArn=arn)["Policy"]
        return [
            iam.get_user(UserName="ann")["User"],
            iam.get_user_policy(UserName="ann", PolicyName="own")["PolicyDocument"],
            iam.get_group(GroupName="all")["Group"],
            iam.get_group_policy(GroupName="all", PolicyName="own")["PolicyDocument"],
            (policy["Path"], policy["Tags"]),
        ]

    before = stored()
    declared = {
        "accounts": ["shop"],
        "policies": {
            "shop/grant": json.loads(document(allow("s3:*"))),
            "shop/guard": json.loads(document(allow("s3:DeleteBucket") | {"Effect": "Deny"})),
        },
        "groups": {"shop/all": {"policies": ["grant"]}},
        "users": {"shop/ann": {"policies": ["grant", "guard"], "groups": ["all"]}},
    }
    apply(host, tmp_path, json.dumps(declared))
    assert stored() == before and len(iam.list_attached_user_policies(UserName="ann")["AttachedPolicies"]) == 2
    apply(host, tmp_path, "{}")
    assert stored() == before and iam.list_groups_for_user(UserName="ann")["Groups"] == []
    attached = iam.list_attached_user_policies(UserName="ann")["AttachedPolicies"]
    assert [policy["PolicyName"] for policy in attached] == ["guard"], "what only denies stays"


def test_a_withdrawal_spares_the_namesake_of_another_account(host, tmp_path):
    s3, root = Team(host, "shop").s3, host.client()
    apply(host, tmp_path, "buckets: {assets: {anonymous: read}}")
    policy = root.get_bucket_policy(Bucket="assets")["Policy"]
    root.delete_bucket(Bucket="assets")
    s3.create_bucket(Bucket="assets")
    s3.put_bucket_policy(Bucket="assets", Policy=policy)
    apply(host, tmp_path, file_of(own={"anonymous": "read"}))
    assert apply(host, tmp_path, "{}") == "withdraw bucket own: policy\nMade 1 change.\n"
    assert s3.get_bucket_policy(Bucket="assets")["Policy"] == policy


def test_a_namespace_gets_nothing_of_a_team(host):
    s3 = Team(host, "shop").s3
    s3.create_bucket(Bucket="own")
    assert "belongs to a team's account" in admin(host, "tenants", "assign", "own", "shop", "1", status=1)
    query = "tenant=shop&tenant_id=1&id=a&generation=1&bucket=own"
    body = json.dumps({"settings": {"versioning": True}, "shares": {}})
    assert send_locally(host, "POST", f"/tenants/bucket?{query}", body).json["reason"] == "BucketTaken"
    grant = f"/tenants/grant?{query}&issuer=a&access=write"
    assert send_locally(host, "POST", grant).json["reason"] == "BucketNotReady"
    assert "Status" not in s3.get_bucket_versioning(Bucket="own")
    assert [user["name"] for user in get_json(host, "/access")["users"]] == ["shop/admin"]
