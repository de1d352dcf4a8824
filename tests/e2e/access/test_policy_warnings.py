"""A statement that can never have an effect is stored with a warning."""

import json

import pytest
from helpers.accounts import Team, allow, document, set_account
from helpers.admin_api import admin, send_locally
from helpers.names import unique
from helpers.policies import put_policy, statement, write_policy

BUCKET, OBJECTS = "arn:aws:s3:::photos", "arn:aws:s3:::photos/*"
PREFIX = {"StringLike": {"s3:prefix": "a/*"}}


def warnings_of(host, *statements):
    response = send_locally(host, "POST", f"/access/policy?name={unique('policy')}", document(*statements))
    assert response.status == 200, response.body
    return response.json.get("warnings", [])


@pytest.mark.parametrize(
    ("futile", "phrase"),
    [
        (allow("admin:CreateSnapshot", BUCKET), "on admin:CreateSnapshot: an admin action cannot be limited"),
        (allow(["s3:ListBucket", "s3:GetObject"], BUCKET), "on s3:GetObject: it applies to objects"),
        (allow("s3:Delete*Tagging", BUCKET, Effect="Deny"), "it applies to objects"),
        (allow("s3:ListBucket", OBJECTS), "on s3:ListBucket: it applies to buckets"),
        (allow("s3:ListAllMyBuckets", [BUCKET, OBJECTS]), "cannot be limited to a bucket"),
        (allow("iam:CreateUser", BUCKET), "name arn:aws:iam::"),
        (allow("s3:GetObject", OBJECTS, Condition=PREFIX), "condition key s3:prefix"),
        (allow("s3:*", Condition={"StringEquals": {"aws:SourceVpce": "vpce-1"}}), "condition key aws:SourceVpce"),
        ({"Effect": "Deny", "NotAction": "*", "Resource": "*"}, "excludes every action"),
        ({"Effect": "Deny", "Action": "s3:*", "NotResource": "*"}, "excludes every resource"),
    ],
)
def test_a_futile_statement_gets_a_warning(server, futile, phrase):
    [warning] = warnings_of(server, allow("s3:GetObject"), futile)
    assert warning.startswith("statement 2 has no effect")
    assert phrase in warning


def test_effective_statements_get_none(server):
    assert not warnings_of(
        server,
        allow(["admin:*", "s3:ListAllMyBuckets"], "arn:aws:s3:::*"),
        allow("admin:CreateSnapshot", BUCKET, Effect="Deny"),
        allow(["s3:ListBucket", "s3:GetObject"], f"{BUCKET}*"),
        allow(["s3:ListBucket", "s3:GetObject"], "arn:aws:s3:::team-${aws:PrincipalTag/team}"),
        allow("s3:*", OBJECTS),
        allow("s3:List*", BUCKET, Condition=PREFIX),
        allow("s3:*", Effect="Deny", Condition={"StringNotEquals": {"aws:SourceVpce": "vpce-1"}}),
        allow("iam:GetUser", "arn:aws:iam::*:user/${aws:username}"),
    )


def test_the_command_prints_warnings_in_both_dialects(new_server, tmp_path):
    host = new_server().start()
    path = write_policy(tmp_path, allow(["s3:ListBucket", "s3:GetObject"], BUCKET))
    assert admin(host, "policy", "set", "one", path).startswith("warning: statement 1 has no effect on s3:GetObject")
    admin(host, "policy", "dialect", "minio")
    [line] = admin(host, "policy", "set", "two", path).splitlines()
    assert "MinIO's dialect, statement 1 has no effect on s3:GetObject" in line
    assert not warnings_of(host, allow(["s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:DeleteObject"], OBJECTS))


def test_protocols_without_warnings_log_each_once(new_server):
    host = new_server().start()
    futile = allow("s3:GetObject", BUCKET)
    shop = Team(host, "shop")
    shop.iam.create_group(GroupName="staff")
    shop.s3.create_bucket(Bucket="photos")
    put_policy(
        shop.s3,
        "photos",
        statement("photos", "s3:GetObject", Principal={"AWS": ["staff", "admin"]}),
        statement("photos", "s3:GetObject", Principal={"Service": "logging.s3.amazonaws.com"}),
    )
    shop.iam.create_policy(PolicyName="managed", PolicyDocument=document(futile))
    shop.add_user("ann", futile)
    trust = {"Effect": "Allow", "Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"}
    shop.iam.create_role(RoleName="job", AssumeRolePolicyDocument=document(trust))
    for _ in range(2):
        set_account(host, "shop", ceiling=json.loads(document(allow("*"), futile)))
    host.stop()
    lines = [line for line in host.log().splitlines() if "has no effect" in line]
    subjects = ["bucket=photos"] * 2 + ["policy=shop/managed", "user=shop/ann", "role=shop/job", "account=shop"]
    assert [line.partition(" request=")[0].split()[-1] for line in lines] == subjects
    assert "the principal staff has no effect" in lines[1]
