"""Takes and reads snapshots of buckets."""

from helpers.admin_api import checked_call
from helpers.wire import Connection, encode_path


def take(host, bucket, name="one"):
    return checked_call(host, "POST", "/snapshots/create", bucket=bucket, name=name)["alias"]


def keys_of(host, bucket):
    pages = host.client().get_paginator("list_objects_v2").paginate(Bucket=bucket)
    return [entry["Key"] for page in pages for entry in page.get("Contents", [])]


def contents(host, bucket):
    with Connection(host) as connection:
        return {key: connection.request("GET", encode_path(bucket, key)).body for key in keys_of(host, bucket)}
