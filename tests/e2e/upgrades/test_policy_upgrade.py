"""Policies that the last release without accounts has stored decide as before, and grant nothing new."""

import json

import pytest
from botocore.exceptions import ClientError
from helpers.accounts import Caller, Team, allow, document, set_account
from helpers.admin_api import call_json, send_locally
from helpers.errors import DENIED, error_of
from helpers.iam import DEFAULT_ACCOUNT, control_of, deny, key_with, root_of, trusting
from helpers.policies import put_policy, statement
from helpers.releases import level, release, switch
from helpers.sessions import ROLE
from helpers.wire import eventually

pytestmark = pytest.mark.full  # it builds the previous release

WITHOUT_ACCOUNTS = 14
AMAZON = "arn:aws:iam::123456789012"
POLICIES = {
    "iam": [allow("iam:*"), allow("s3:GetObject", "arn:aws:s3:::*")],
    "star": [allow("*")],
    "not": [{"Effect": "Allow", "NotAction": "s3:PutObject", "Resource": "*"}],
    "deny": [allow("s3:*", "arn:aws:s3:::*"), deny("iam:*"), deny("s3:GetObject", "arn:aws:s3:::data/*")],
}


def store_policy(host, name, statements, **more):
    text = json.dumps(json.loads(document(*statements)) | more)
    response = send_locally(host, "POST", f"/access/policy?name={name}", text)
    assert response.status == 200, response.body


def add_callers(host):
    """Each policy as that of a user, a group, a key and a session; and `app`, who has none."""
    call_json(host, "POST", "/access/user?name=app")
    callers = {"app": key_with(host, "app")}
    callers["session of app"] = callers["app"].assume(f"{ROLE}any")
    for name, statements in POLICIES.items():
        store_policy(host, name, statements)
        call_json(host, "POST", f"/access/group?name={name}&policies={name}")
        call_json(host, "POST", f"/access/user?name=user-{name}&policies={name}")
        call_json(host, "POST", f"/access/user?name=member-{name}&groups={name}")
        callers |= {user: key_with(host, user) for user in (f"user-{name}", f"member-{name}")}
    call_json(host, "POST", "/access/user?name=wide&policies=star")
    for name, statements in POLICIES.items():
        callers[f"key-{name}"] = key_with(host, "wide", policy=json.loads(document(*statements)))
        callers[f"session-{name}"] = root_of(host).assume(f"{ROLE}any", Policy=document(*statements))
    return callers


def add_buckets(host, number):
    """Their policies name `app` and accounts in all ways, also with a number of a team's form."""
    principals = ["app", f"{AMAZON}:user/app", f"{AMAZON}:role/app", f"{AMAZON}:root", "123456789012", DEFAULT_ACCOUNT]
    principals += [f"arn:aws:iam::{number}:user/app", f"arn:aws:iam::{number}:root", number]
    grants = [{"Principal": {"AWS": one}} for one in principals]
    conditions = [{"aws:username": "app"}, {"aws:PrincipalArn": "arn:aws:iam::*:user/app"}, {"aws:userid": "app:*"}]
    grants += [{"Condition": {"StringLike": one}} for one in [*conditions, {"aws:PrincipalType": "User"}]]
    s3 = host.client()
    s3.create_bucket(Bucket="data")
    for index in range(len(grants)):
        s3.put_object(Bucket="data", Key=str(index))
    stored = []
    for index, grant in enumerate(grants):
        one = statement("data", "s3:*", key=str(index), **grant)
        if succeeds(put_policy, s3, "data", *stored, one):  # MinIO's dialect has fewer condition keys
            stored.append(one)
    assert len(stored) > len(principals)
    return [str(index) for index in range(len(grants))]


def succeeds(call, *arguments, **named):
    try:
        call(*arguments, **named)
    except ClientError as error:
        assert error.response["Error"]["Code"] in {"AccessDenied", "MalformedPolicy"}
        return False
    return True


def decisions(caller, keys):
    s3 = caller.client("s3")
    allowed = [f"get {key}" for key in keys if succeeds(s3.get_object, Bucket="data", Key=key)]
    allowed += ["put"] * succeeds(s3.put_object, Bucket="data", Key="new")
    return allowed + ["list"] * succeeds(s3.list_objects_v2, Bucket="data")


@pytest.mark.parametrize("dialect", ["aws", "minio"])
def test_stored_policies_decide_as_before(new_server, dialect):
    host = new_server()
    host.wrapper = release(WITHOUT_ACCOUNTS)
    call_json(host.start(), "POST", f"/access/dialect?dialect={dialect}")
    keys, callers = add_buckets(host, "742530000001"), add_callers(host)
    before = {name: decisions(caller, keys) for name, caller in callers.items()}
    assert len(set(map(tuple, before.values()))) >= len(POLICIES)

    switch(host, [])
    assert eventually(lambda: level(host) > WITHOUT_ACCOUNTS)
    team = Team(host, "shop")
    assert {name: decisions(caller, keys) for name, caller in callers.items()} == before
    for name, caller in callers.items():
        iam, control = caller.client("iam"), control_of(caller)
        assert error_of(iam.list_users) == error_of(iam.create_access_key, UserName="wide") == DENIED, name
        assert error_of(control.delete_public_access_block, AccountId=DEFAULT_ACCOUNT) == DENIED, name
    namesake = team.add_user("app", allow("*"))
    assert decisions(namesake, keys) == decisions(team.admin, keys) == []

    to_team = statement("data", "s3:GetObject", Condition={"StringEquals": {"aws:PrincipalAccount": team.number}})
    host.client().put_bucket_policy(Bucket="data", Policy=json.dumps({"Dialect": "aws", "Statement": [to_team]}))
    assert decisions(namesake, ["0"]) == ["get 0"]
    store_policy(host, "iam", POLICIES["iam"], Dialect="aws")
    assert callers["member-iam"].client("iam").get_user()["User"]["UserName"] == "member-iam"


def test_nothing_new_is_stored_while_a_host_of_the_previous_release_remains(new_cluster):
    cluster = new_cluster(3, drives=1, flags=["--reactors", "1"])
    for host in cluster.hosts:
        host.wrapper = release(WITHOUT_ACCOUNTS)
    first, *others = cluster.start().hosts
    call_json(first, "POST", "/access/user?name=app&policies=readonly")
    switch(first, [])
    root = root_of(first)
    iam, trust = root.client("iam"), document(trusting(DEFAULT_ACCOUNT))
    changes = [
        lambda: iam.create_user(UserName="new"),
        lambda: iam.create_role(RoleName="reader", AssumeRolePolicyDocument=trust),
        lambda: iam.create_policy(PolicyName="new", PolicyDocument=document(allow("iam:*"))),
        lambda: iam.put_user_policy(UserName="app", PolicyName="own", PolicyDocument=document(deny("s3:*"))),
        lambda: iam.attach_user_policy(UserName="app", PolicyArn="arn:aws:iam::aws:policy/IAMFullAccess"),
        lambda: control_of(root).put_public_access_block(
            AccountId=DEFAULT_ACCOUNT, PublicAccessBlockConfiguration={"BlockPublicPolicy": True}
        ),
    ]
    for change in changes:
        with pytest.raises(ClientError, match="NotImplemented.*upgrade"):
            change()
    assert "upgrade" in str(set_account(first, "shop", status=501))
    assert send_locally(first, "POST", "/access/user?name=app&policies=aws:IAMFullAccess").status == 501
    assert [user["UserName"] for user in iam.list_users()["Users"]] == ["app"]

    store_policy(first, "iam", POLICIES["iam"])
    call_json(first, "POST", "/access/user?name=app&policies=iam")
    app = key_with(first, "app")
    first.client().create_bucket(Bucket="data")
    first.client().put_object(Bucket="data", Key="k")
    assert decisions(Caller(others[0], app.access_key, app.secret_key), ["k"]) == ["get k"]

    for host in others:
        switch(host, [])
    assert eventually(lambda: all(level(host) > WITHOUT_ACCOUNTS for host in cluster.hosts), 60)
    assert error_of(app.client("iam").list_users) == DENIED
    for change in changes:
        change()
    set_account(first, "shop")
