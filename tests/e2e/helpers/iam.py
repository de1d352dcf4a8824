"""A server for the tests of IAM, and clients that need more than an endpoint."""

import json

import boto3
import botocore

from helpers.accounts import Caller, allow
from helpers.admin_api import send_locally
from helpers.names import DOMAIN
from helpers.server import ACCESS_KEY, SECRET_KEY, Server
from helpers.sessions import CONFIG

DEFAULT_ACCOUNT = "000000000000"


def running_host(folder, *flags):
    (folder / "drive").mkdir()
    host = Server(folder / "drive", folder / "server.log", flags)
    try:
        yield host.start()
    finally:
        host.kill9()


def root_of(host):
    return Caller(host, ACCESS_KEY, SECRET_KEY)


def control_of(caller):
    """S3 Control's clients put the account before the host name. With the server as the proxy, that needs no DNS."""
    return boto3.client(
        "s3control",
        endpoint_url=f"http://{DOMAIN}:{caller.host.port}",
        region_name="us-east-1",
        aws_access_key_id=caller.access_key,
        aws_secret_access_key=caller.secret_key,
        aws_session_token=caller.token,
        config=CONFIG.merge(botocore.config.Config(proxies={"http": caller.host.url})),
    )


def key_with(host, user, **options):
    response = send_locally(host, "POST", f"/access/key?user={user}", json.dumps(options) if options else None)
    assert response.status == 200, response.body
    return Caller(host, response.json["access_key"], response.json["secret_key"])


def deny(action, resource="*", **more):
    return allow(action, resource, **more) | {"Effect": "Deny"}


def trusting(principal, **more):
    return {"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "sts:AssumeRole", **more}


def tags(**values):
    return [{"Key": key, "Value": value} for key, value in values.items()]
