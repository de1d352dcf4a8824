"""What an account gives a team, and the limits that the team cannot lift."""

import json

import pytest
from helpers.accounts import Team, allow, document, set_account
from helpers.admin_api import admin, call_json
from helpers.console_client import Console, send
from helpers.errors import DENIED, error_of
from helpers.policies import put_policy, statement
from helpers.wire import eventually

MIB = 1 << 20


@pytest.fixture
def host(new_server):
    return new_server().start()


def names(s3):
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def test_a_team_has_its_own_users_and_buckets(host):
    shop, lab = Team(host, "shop"), Team(host, "lab")
    host.client().create_bucket(Bucket="platform")
    for team in shop, lab:
        team.add_user("app", allow("s3:*"))
        team.s3.create_bucket(Bucket=f"{team.name}-data")
        assert names(team.s3) == [f"{team.name}-data"]
        assert [user["Arn"] for user in team.iam.list_users()["Users"]] == [
            team.arn("user/admin"),
            team.arn("user/app"),
        ]
        assert team.admin.client("sts").get_caller_identity()["Account"] == team.number
        team.s3.head_bucket(Bucket=f"{team.name}-data", ExpectedBucketOwner=team.number)
    assert error_of(shop.s3.list_objects_v2, Bucket="lab-data") == DENIED
    assert error_of(shop.s3.list_objects_v2, Bucket="platform") == DENIED
    assert names(host.client()) == ["lab-data", "platform", "shop-data"]


def test_sharing_needs_the_consent_of_both_teams(host):
    shop, lab = Team(host, "shop"), Team(host, "lab")
    shop.s3.create_bucket(Bucket="orders")
    shop.s3.put_object(Bucket="orders", Key="k", Body=b"x")
    reader, other = lab.add_user("reader", allow("s3:*")).client("s3"), lab.add_user("other").client("s3")
    assert error_of(reader.get_object, Bucket="orders", Key="k") == DENIED
    put_policy(shop.s3, "orders", statement("orders", "s3:GetObject", Principal={"AWS": lab.arn("root")}))
    assert reader.get_object(Bucket="orders", Key="k")["Body"].read() == b"x"
    assert error_of(reader.delete_object, Bucket="orders", Key="k") == DENIED
    assert error_of(other.get_object, Bucket="orders", Key="k") == DENIED


def test_a_role_gives_its_own_rights(host):
    shop = Team(host, "shop")
    shop.s3.create_bucket(Bucket="orders")
    shop.s3.put_object(Bucket="orders", Key="k", Body=b"x")
    reader = shop.admin.assume(shop.add_role("reader", shop.arn("root"), allow("s3:GetObject"))).client("s3")
    assert reader.get_object(Bucket="orders", Key="k")["Body"].read() == b"x"
    assert error_of(reader.delete_object, Bucket="orders", Key="k") == DENIED


def test_more_buckets_do_not_raise_the_total(host):
    shop = Team(host, "shop", quota=4 * MIB, buckets=2)
    for _ in range(2):
        for bucket in "one", "two":
            shop.s3.create_bucket(Bucket=bucket)
            shop.s3.put_object(Bucket=bucket, Key="a", Body=bytes(2 * MIB))
            assert error_of(shop.s3.put_object, Bucket=bucket, Key="b", Body=bytes(MIB))[1] == "QuotaExceeded"
        assert error_of(shop.s3.create_bucket, Bucket="three")[1] == "TooManyBuckets"
        for bucket in "one", "two":
            shop.s3.delete_object(Bucket=bucket, Key="a")
            shop.s3.delete_bucket(Bucket=bucket)


def test_a_team_cannot_lift_the_public_access_block(host):
    shop = Team(host, "shop", block_public=True)
    shop.s3.create_bucket(Bucket="orders")
    shop.s3.delete_public_access_block(Bucket="orders")
    assert error_of(put_policy, shop.s3, "orders", statement("orders", "s3:GetObject")) == DENIED
    set_account(host, "shop", block_public=None)
    put_policy(shop.s3, "orders", statement("orders", "s3:GetObject"))


def test_the_operators_block_also_covers_ranges_of_addresses(host):
    shop = Team(host, "shop", block_public=True)
    shop.s3.create_bucket(Bucket="orders")
    shop.s3.put_object(Bucket="orders", Key="k", Body=b"x")
    everywhere = {"IpAddress": {"aws:SourceIp": [f"{first}.0.0.0/8" for first in range(256)]}}
    put_policy(shop.s3, "orders", statement("orders", "s3:GetObject", Condition=everywhere))
    assert send(host.port, "GET", "/orders/k").status == 403
    set_account(host, "shop", block_public=None)
    assert eventually(lambda: send(host.port, "GET", "/orders/k").status == 200)


@pytest.mark.parametrize("principal", ["arn:aws:iam::lab:root", "lab/admin", "arn:aws:iam::74253000000:user/admin"])
def test_a_principal_without_a_valid_account_is_refused(host, principal):
    shop = Team(host, "shop")
    shop.s3.create_bucket(Bucket="orders")
    denial = statement("orders", "s3:GetObject", effect="Deny", Principal={"AWS": principal})
    assert error_of(put_policy, shop.s3, "orders", denial) == (400, "MalformedPolicy")


def test_the_admin_api_is_no_way_around_a_ceiling_on_iam(host):
    shop = Team(host, "shop")
    console = Console(host.admin_port).login(shop.admin.access_key, shop.admin.secret_key)
    for statements, status in [
        ([allow("*"), allow("iam:CreateUser", Effect="Deny")], 403),
        ([allow("*"), allow("s3:DeleteObject", Effect="Deny")], 200),
        ([allow("*"), allow("*", shop.arn("user/admin"), Effect="Deny")], 403),
        ([allow(["s3:*", "iam:*"]), allow("*", "arn:aws:s3:::orders", Effect="Deny")], 200),
        ([allow("s3:*")], 403),
    ]:
        set_account(host, "shop", ceiling=json.loads(document(*statements)))
        for target in "user?name=new", "key?user=admin":
            assert console.call("POST", f"api/admin/access/{target}").status == status, statements
        assert console.call("GET", "api/admin/access").status == 200


def test_the_bill_of_a_mistyped_account_is_an_error(host):
    assert "the account 'shpo' does not exist" in admin(host, "bill", "shpo", status=1)


def test_a_team_lists_only_its_own_rate_limits(host):
    shop = Team(host, "shop")
    for team in shop, Team(host, "lab"):
        team.s3.create_bucket(Bucket=f"{team.name}-data")
        for subject in f"bucket={team.name}-data", f"user={team.name}/admin":
            call_json(host, "POST", f"/limits?{subject}&requests=500&bytes=none")
    console = Console(host.admin_port).login(shop.admin.access_key, shop.admin.secret_key)
    listed = console.ok("GET", "api/admin/limits/all")["limits"]
    assert [row["name"] for row in listed] == ["shop-data", "admin"]


def test_the_ceiling_limits_the_administrator(host):
    no_deletes = {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "*"}
    shop = Team(host, "shop", ceiling=json.loads(document(allow("*"), no_deletes)))
    shop.s3.create_bucket(Bucket="orders")
    shop.s3.put_object(Bucket="orders", Key="k", Body=b"x")
    assert error_of(shop.s3.delete_object, Bucket="orders", Key="k") == DENIED
    assert "shop/admin" in admin(host, "user", "list")
