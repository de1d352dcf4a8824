"""A role gives its own rights to those whom it trusts, for as long as it does."""

import json

import pytest
from botocore.exceptions import ClientError
from helpers.accounts import Caller, Team, allow, document
from helpers.admin_api import admin
from helpers.errors import DENIED, error_of
from helpers.iam import DEFAULT_ACCOUNT, deny, key_with, root_of, running_host, tags, trusting
from helpers.names import unique
from helpers.policies import put_policy, statement
from helpers.sessions import of_pod
from helpers.web_identity import ISSUER_FLAGS

ASSUME = allow("sts:AssumeRole")


@pytest.fixture(scope="module")
def host(tmp_path_factory, provider):
    yield from running_host(tmp_path_factory.mktemp("roles"), "--web-identity-keys", str(provider.path), *ISSUER_FLAGS)


@pytest.fixture
def shop(host):
    """It has a bucket of its name, and the role `reader`, which trusts the account."""
    team = Team(host, unique("shop"))
    team.s3.create_bucket(Bucket=team.name)
    team.s3.put_object(Bucket=team.name, Key="k", Body=b"x")
    team.reader = team.add_role("reader", team.arn("root"), allow("s3:GetObject"))
    return team


def trust(team, *statements):
    team.iam.update_assume_role_policy(RoleName="reader", PolicyDocument=document(*statements))


def succeeds(call, *arguments, **named):
    try:
        call(*arguments, **named)
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] in {400, 403}
        return False
    return True


def rights(caller, team):
    s3, calls = caller.client("s3"), {"get": "get_object", "put": "put_object"}
    return " ".join(name for name, call in calls.items() if succeeds(getattr(s3, call), Bucket=team.name, Key="k"))


def test_whom_each_principal_admits(host, shop):
    lab = Team(host, unique("lab"))
    callers = {
        "app": shop.add_user("app"),
        "allowed": shop.add_user("allowed", ASSUME),
        "denied": shop.add_user("denied", deny("sts:AssumeRole", shop.reader)),
        "lab/app": lab.add_user("app", ASSUME),
        "lab/plain": lab.add_user("plain"),
        "root": root_of(host),
    }
    for principal, admitted in [
        (shop.arn("root"), "allowed"),
        (shop.number, "allowed"),
        ([shop.arn("user/app"), shop.arn("user/denied")], "app"),
        (lab.arn("root"), "lab/app"),
        ([lab.arn("user/app"), lab.arn("user/plain")], "lab/app"),
        (DEFAULT_ACCOUNT, "root"),
        ("arn:aws:iam::123456789012:root", ""),
        ("*", "app allowed lab/app root"),
    ]:
        trust(shop, trusting(principal))
        assert " ".join(name for name, one in callers.items() if succeeds(one.assume, shop.reader)) == admitted
    assert {rights(callers[name].assume(shop.reader), shop) for name in ("app", "lab/app", "root")} == {"get"}
    identity = callers["lab/app"].assume(shop.reader).client("sts").get_caller_identity()
    assert identity["Arn"] == f"arn:aws:sts::{shop.number}:assumed-role/reader/test"
    assert identity["Account"] == shop.number


def test_conditions_and_the_duration_are_enforced(shop):
    trust(shop, trusting(shop.number, Condition={"StringEquals": {"sts:ExternalId": "agreed"}}))
    assert error_of(shop.admin.assume, shop.reader) == DENIED
    assert error_of(shop.admin.assume, shop.reader, ExternalId="other") == DENIED
    assert error_of(shop.admin.assume, shop.reader, ExternalId="agreed", DurationSeconds=3601) == (
        400,
        "ValidationError",
    )
    shop.iam.update_role(RoleName="reader", MaxSessionDuration=7200)
    assert rights(shop.admin.assume(shop.reader, ExternalId="agreed", DurationSeconds=7200), shop) == "get"


def test_a_policy_can_name_the_tags_and_the_path_of_roles(shop):
    live = deny("sts:AssumeRole", Condition={"StringEquals": {"aws:ResourceTag/Stage": "live"}})
    user = shop.add_user("app", ASSUME, live, deny("sts:AssumeRole", shop.arn("role/admins/*")))
    user.assume(shop.reader)
    shop.iam.tag_role(RoleName="reader", Tags=tags(Stage="live"))
    assert error_of(user.assume, shop.reader) == DENIED
    shop.iam.create_role(RoleName="boss", Path="/admins/", AssumeRolePolicyDocument=document(trusting(shop.number)))
    assert error_of(user.assume, shop.arn("role/boss")) == DENIED


def test_only_a_name_that_belongs_to_nobody_gives_the_callers_own_rights(host, shop):
    user, lab = shop.add_user("app", allow("s3:PutObject")), Team(host, unique("lab"))
    for arn in shop.arn("role/nobody"), shop.arn("role/app"), "arn:xxx:xxx:xxx:xxxx":
        assert rights(user.assume(arn), shop) == "put"
    for arn in shop.reader, shop.arn("role/admin"), "arn:aws:iam::123456789012:role/reader", lab.arn("role/nobody"):
        assert error_of(user.assume, arn) == DENIED


def test_a_role_of_the_default_account_needs_no_team(host, shop):
    root, name = root_of(host), unique("role")
    iam, bucket = root.client("iam"), unique("bucket")
    root.client("s3").create_bucket(Bucket=bucket)
    arn = iam.create_role(RoleName=name, AssumeRolePolicyDocument=document(trusting(DEFAULT_ACCOUNT)))["Role"]["Arn"]
    put_policy(root.client("s3"), bucket, statement(bucket, "s3:ListBucket", key="", Principal={"AWS": arn}))
    session = root.assume(arn)
    session.client("s3").list_objects_v2(Bucket=bucket)
    assert error_of(session.client("s3").delete_bucket, Bucket=bucket) == DENIED
    assert error_of(session.client("iam").list_users) == error_of(shop.admin.assume, arn) == DENIED
    assert rights(session, shop) == ""


def test_limits_of_a_key_or_session_pass_into_the_role(host, shop):
    writer = shop.add_role("writer", shop.arn("user/admin"), allow(["s3:*", "sts:*", "iam:*"]))
    reading = document(allow(["s3:GetObject", "sts:AssumeRole"]))
    key = key_with(host, f"{shop.name}/admin", policy=json.loads(reading))
    for session in key.assume(writer), shop.admin.assume(writer, Policy=reading):
        assert rights(session, shop) == "get"
        assert error_of(session.client("iam").create_access_key, UserName="admin") == DENIED
        assert error_of(session.assume, writer) == DENIED
    assert error_of(key.assume, writer, Policy=document(allow("*"))) == DENIED
    assert rights(shop.admin.assume(shop.reader, Policy=document(allow("*"))), shop) == "get"


def test_a_key_that_a_role_has_created_outlasts_its_session(shop):
    shop.add_user("app", allow("s3:PutObject"))
    pipeline = shop.admin.assume(shop.add_role("pipeline", shop.number, allow("iam:CreateAccessKey")))
    key = pipeline.client("iam").create_access_key(UserName="app")["AccessKey"]
    shop.iam.delete_role_policy(RoleName="pipeline", PolicyName="own")
    shop.iam.delete_role(RoleName="pipeline")
    assert rights(Caller(shop.host, key["AccessKeyId"], key["SecretAccessKey"]), shop) == "put"


def replace_role(team, _):
    team.iam.delete_role_policy(RoleName="reader", PolicyName="own")
    team.iam.delete_role(RoleName="reader")
    team.add_role("reader", team.arn("user/app"), allow("s3:GetObject"))


ENDS = {
    "role": replace_role,
    "principal": lambda team, _: trust(team, trusting(team.arn("user/admin"))),
    "condition": lambda team, _: trust(
        team, trusting(team.arn("user/app"), Condition={"Null": {"sts:ExternalId": False}})
    ),
    "deny": lambda team, _: trust(team, trusting(team.arn("user/app")), trusting("*", Effect="Deny")),
    "disabled role": lambda team, _: admin(team.host, "user", "disable", f"{team.name}/reader"),
    "disabled caller": lambda team, _: admin(team.host, "user", "disable", f"{team.name}/app"),
    "caller": lambda team, _: admin(team.host, "user", "remove", f"{team.name}/app"),
    "disabled key": lambda team, key: team.iam.update_access_key(UserName="app", AccessKeyId=key, Status="Inactive"),
    "key": lambda team, key: team.iam.delete_access_key(UserName="app", AccessKeyId=key),
}


@pytest.mark.parametrize("what", ENDS)
def test_a_session_ends_with(shop, what):
    user = shop.add_user("app")
    trust(shop, trusting(shop.arn("user/app")))
    session = user.assume(shop.reader)
    assert rights(session, shop) == "get"
    ENDS[what](shop, user.access_key)
    assert rights(session, shop) == ""


def test_a_session_lasts_while_its_role_trusts_more_callers(shop):
    session = shop.admin.assume(shop.reader)
    trust(shop, trusting([shop.arn("user/app"), shop.arn("root")], Sid="Both"), trusting(DEFAULT_ACCOUNT))
    shop.iam.update_role(RoleName="reader", Description="changed")
    assert rights(session, shop) == "get"


def test_trust_does_not_pass_to_a_namesake(host, shop):
    lab = Team(host, unique("lab"))
    trust(shop, trusting([team.arn("user/app") for team in (shop, lab)]))
    for team in shop, lab:
        team.add_user("app", ASSUME).assume(shop.reader)
        admin(host, "user", "remove", f"{team.name}/app")
        assert error_of(team.add_user("app", ASSUME).assume, shop.reader) == DENIED


def test_a_role_trusts_a_web_identity_by_its_provider_and_claims(host, shop, provider):
    def federated(name):
        claims = {"StringEquals": {f"{name}:aud": "sts.amazonaws.com"}, "StringLike": {f"{name}:sub": "repo:shop/*"}}
        principal = {"Federated": shop.arn(f"oidc-provider/{name}")}
        return trusting("", Principal=principal, Action="sts:AssumeRoleWithWebIdentity", Condition=claims)

    def sign_in(subject="repo:shop/web", role=shop.reader, **claims):
        given = of_pod(host, provider.token(sub=subject, **claims), RoleArn=role)["Credentials"]
        return Caller(host, given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"])

    other_audience = federated("provider") | {"Condition": {"StringEquals": {"provider:aud": "another"}}}
    for refusing in trusting("*", Action="sts:*"), federated("another"), other_audience:
        trust(shop, refusing)
        assert error_of(sign_in) == DENIED
    trust(shop, federated("provider"))
    session = sign_in()
    assert rights(session, shop) == rights(sign_in(aud="sts.amazonaws.com"), shop) == "get"
    assert error_of(sign_in, "repo:lab/web") == error_of(shop.admin.assume, shop.reader) == DENIED
    assert error_of(sign_in, role=shop.arn("role/admin")) == error_of(sign_in, role=shop.arn("role/nobody")) == DENIED
    shop.iam.attach_role_policy(RoleName="reader", PolicyArn="arn:aws:iam::aws:policy/IAMReadOnlyAccess")
    assert session.client("iam").get_role(RoleName="reader")["Role"]["Arn"] == shop.reader
    trust(shop, federated("another"))
    assert rights(session, shop) == ""
