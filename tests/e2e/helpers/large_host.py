"""A single host with enough reactors to have several key ranges."""

import json

from helpers.commands import admin
from helpers.ledger import content
from helpers.wire import eventually, request

LARGE = ["--reactors", "8"]
SECONDS = 120
OBJECTS = {f"{letter}/{size}": content(ord(letter), size) for letter in "abc" for size in (100, 100_000)}


def ranges(server):
    status, text = server.admin("/ranges", timeout=SECONDS)
    return json.loads(text)["ranges"] if status == 200 else []


def await_ranges(server, count=3):
    assert eventually(lambda: [one["state"] for one in ranges(server)] == ["ok"] * count, SECONDS), ranges(server)


def write(server):
    for key, body in OBJECTS.items():
        assert request(server, "PUT", "data", key, body=body).status == 200


def check(server):
    s3 = server.client()
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="data")["Contents"]] == sorted(OBJECTS)
    for key, body in OBJECTS.items():
        assert s3.get_object(Bucket="data", Key=key)["Body"].read() == body


def start_split(server):
    server.start().client().create_bucket(Bucket="data")
    for letter in "bc":
        admin(server, "ranges", "split", f"data/{letter}")
    await_ranges(server)
    write(server)
    return server
