"""Adds users with access keys, and tries credentials."""

import types

import boto3
import botocore.config

from helpers import wire
from helpers.admin_api import admin

WITHOUT_VARIABLES = ["env", "-u", "SHALE_ROOT_USER", "-u", "SHALE_ROOT_PASSWORD"]


def read_pair(text):
    return dict(line.split("=", 1) for line in text.splitlines())


def client(server, pair):
    return boto3.client(
        "s3",
        endpoint_url=server.url,
        region_name="us-east-1",
        aws_access_key_id=pair["AWS_ACCESS_KEY_ID"],
        aws_secret_access_key=pair["AWS_SECRET_ACCESS_KEY"],
        config=botocore.config.Config(retries={"total_max_attempts": 1}),
    )


def add(server, user, *policies):
    admin(server, "user", "set", user, *policies)
    return client(server, read_pair(admin(server, "key", "add", user)))


def s3_status(host, user, password):
    return wire.request(types.SimpleNamespace(port=host.port, signer=wire.Signer(user, password)), "GET").status
