"""Obtains temporary credentials from STS, and makes clients that use them."""

import urllib.parse
import xml.etree.ElementTree as ET

import boto3
import botocore

from helpers.console_client import send
from helpers.server import ACCESS_KEY, SECRET_KEY

ROLE = "arn:aws:iam::000000000000:role/"
CONFIG = botocore.config.Config(retries={"total_max_attempts": 1}, parameter_validation=False)
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def client_of(service, server, access_key, secret_key, **more):
    return boto3.client(
        service,
        endpoint_url=server.url,
        region_name="us-east-1",
        aws_access_key_id=access_key,
        aws_secret_access_key=secret_key,
        config=CONFIG,
        **more,
    )


def sts_of(server, access_key=ACCESS_KEY, secret_key=SECRET_KEY, **more):
    return client_of("sts", server, access_key, secret_key, **more)


def s3_of(server, answer, **changed):
    given = answer["Credentials"] | changed
    keys = given["AccessKeyId"], given["SecretAccessKey"]
    return client_of("s3", server, *keys, aws_session_token=given["SessionToken"])


def assume(sts, **more):
    return sts.assume_role(**{"RoleArn": f"{ROLE}any", "RoleSessionName": "test"} | more)


def of_pod(server, token, role="backup", **more):
    sts = boto3.client("sts", endpoint_url=server.url, region_name="us-east-1", config=CONFIG)
    sent = {"RoleArn": f"{ROLE}{role}", "RoleSessionName": "pod", "WebIdentityToken": token}
    return sts.assume_role_with_web_identity(**sent | more)


def sts(server, action, headers=None, **fields):
    """An unsigned request, as MinIO's clients send it: the status, and the texts of the response by element."""
    body = urllib.parse.urlencode({"Action": action, "Version": "2011-06-15"} | fields)
    response = send(server.port, "POST", "/", body, FORM | (headers or {}))
    return response.status, {one.tag.rpartition("}")[2]: one.text for one in ET.fromstring(response.body).iter()}


def exchange(server, token, **fields):
    return sts(server, "AssumeRoleWithWebIdentity", WebIdentityToken=token, **fields)


def session_of(server, answer):
    status, texts = answer
    assert status == 200, texts
    return s3_of(server, {"Credentials": texts})
