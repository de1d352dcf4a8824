"""Writes objects that have shards, and finds out where and with which profile they are stored."""

import json

from helpers.ledger import content

BUCKET = "placed"
OBJECT_BYTES = 40_000  # too large to be stored in the metadata
RETRIES = {"total_max_attempts": 5, "mode": "standard"}


def build(new_cluster, drives, zones=None, flags=()):
    """A cluster that is not started yet, with so many drives on each host."""
    cluster = new_cluster(len(drives), max(drives), ["--reactors", "1", *flags])
    for number, host in enumerate(cluster.hosts):
        del host.directories[drives[number] :]
        if zones is not None:
            host.flags += ["--zone", zones[number]]
    return cluster


def start(cluster):
    cluster.start().wait_until_whole()
    cluster.hosts[0].client().create_bucket(Bucket=BUCKET)
    return cluster


def with_bucket(server):
    server.start().client().create_bucket(Bucket=BUCKET)
    return server


def write(host, prefix, count=8, size=OBJECT_BYTES, retries=RETRIES):
    client = host.client(retries=retries)
    objects = {f"{prefix}/{number}": content(number, size) for number in range(count)}
    for key, body in objects.items():
        client.put_object(Bucket=BUCKET, Key=key, Body=body)
    return objects


def assert_readable(host, objects):
    client = host.client(retries=RETRIES)
    for key, body in objects.items():
        assert client.get_object(Bucket=BUCKET, Key=key)["Body"].read() == body, key


def block_of(host, key):
    status, text = host.admin(f"/where?bucket={BUCKET}&key={key}")
    assert status == 200, text
    return json.loads(text)["places"][0]


def profiles(host, objects):
    blocks = [block_of(host, key) for key in objects]
    return {f"{block['data_shards']}+{block['parity_shards']}" for block in blocks}
