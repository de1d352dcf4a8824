"""Splits key ranges, and fills the bucket `data` with objects on both sides of the bounds."""

import json

from helpers.commands import admin
from helpers.ledger import content
from helpers.wire import eventually

BODIES = {
    key: content(number, size)
    for number, (key, size) in enumerate({"a": 100_000, "m/1": 100, "m/2": 100_000, "m/3": 200, "z": 100_000}.items())
}


def ranges(host):
    status, text = host.admin("/ranges")
    return json.loads(text)["ranges"] if status == 200 else []


def settle(host, count):
    assert eventually(lambda: [one["state"] for one in ranges(host)] == ["ok"] * count, 120), ranges(host)


def split(host, bucket, key):
    def states():
        return [one["state"] for one in json.loads(host.admin("/ranges")[1]).get("ranges", [])]

    count = len(states())
    admin(host, "ranges", "split", f"{bucket}/{key}")
    assert eventually(lambda: states() == ["ok"] * (count + 1), 60)


def split_data(host, key="m/2"):
    admin(host, "ranges", "split", f"data/{key}")
    assert eventually(lambda: len(ranges(host)) == 2, 60)


def fill(host):
    host.client().create_bucket(Bucket="data")
    for key, body in BODIES.items():
        host.client().put_object(Bucket="data", Key=key, Body=body)


def put(host, bodies, *keys):
    for key in keys:
        bodies[key] = key.encode()
        host.client().put_object(Bucket="data", Key=key, Body=bodies[key])


def check(host, bodies):
    s3 = host.client()
    assert [one["Key"] for one in s3.list_objects_v2(Bucket="data")["Contents"]] == sorted(bodies)
    for key, body in bodies.items():
        assert s3.get_object(Bucket="data", Key=key)["Body"].read() == body, key
