"""Grants, withdraws and tries access on a site."""

import json

import boto3
import botocore.config
from botocore.exceptions import ClientError

from helpers.console_client import send
from helpers.recovery_points import summary
from helpers.replicating import admin
from helpers.server import ACCESS_KEY, SECRET_KEY

PUBLIC = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}
WITHDRAWALS = {
    "user": lambda key: ("user", "remove", "ann"),
    "key": lambda key: ("key", "remove", key["access_key"]),
    "permission": lambda key: ("user", "set", "ann", "writeonly"),
}


def users(host):
    return sorted(user["name"] for user in json.loads(admin(host, "user", "--json"))["users"])


def new_key(host, user):
    admin(host, "user", "set", user, "readwrite")
    return json.loads(admin(host, "key", "add", user, "--json"))


def client_of(host, key, service="s3"):
    return boto3.client(
        service,
        endpoint_url=host.url,
        region_name="us-east-1",
        aws_access_key_id=key["access_key"],
        aws_secret_access_key=key["secret_key"],
        aws_session_token=key.get("token"),
        config=botocore.config.Config(retries={"total_max_attempts": 1}),
    )


def session_of(host):
    sts = client_of(host, {"access_key": ACCESS_KEY, "secret_key": SECRET_KEY}, "sts")
    made = sts.get_session_token()["Credentials"]
    return {"access_key": made["AccessKeyId"], "secret_key": made["SecretAccessKey"], "token": made["SessionToken"]}


def make_public(host):
    host.client().put_bucket_policy(
        Bucket="photos", Policy=json.dumps({"Version": "2012-10-17", "Statement": [PUBLIC]})
    )


def can_read(host, key, name):
    try:
        return bool(client_of(host, key).get_object(Bucket="data", Key=name)["Body"].read())
    except ClientError:
        return False


def reads(host, key, name, bucket="photos"):
    """Without a key, anonymously."""
    if key is None:
        return send(host.port, "GET", f"/{bucket}/{name}").status == 200
    try:
        return bool(client_of(host, key).get_object(Bucket=bucket, Key=name)["Body"].read())
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] in (403, 404)
        return False


def waiting(host):
    return [(one["kind"], one["name"]) for one in summary(host)["waiting"]]
