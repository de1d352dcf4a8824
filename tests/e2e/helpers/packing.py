"""Writes small objects, and waits until they are packed."""

import concurrent.futures
import json
import time

import jsonschema

from helpers.admin_api import API
from helpers.commands import admin
from helpers.ledger import content
from helpers.wire import Connection, encode_path, eventually, request

BUCKET = "small"
WRITERS = 32
SOON = ["--pack-delay", "1"]


def six_drives(new_server, tmp_path, flags):
    return new_server([tmp_path / f"drive-{number}" for number in range(6)], flags).start()


def fill(server, count, size=4096):
    """Packing stays paused, so that all objects are due in the same pass and none is left over."""
    admin(server, "rebalance", "pause")
    assert request(server, "PUT", BUCKET).status == 200
    objects = {f"{number:05}": content(number, size) for number in range(count)}

    def write(first):
        with Connection(server) as connection:
            for key in list(objects)[first::WRITERS]:
                assert connection.request("PUT", encode_path(BUCKET, key), body=objects[key]).status == 200

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(min(count, WRITERS))))
    return objects


def resume(server):
    time.sleep(1)  # the delay
    admin(server, "rebalance", "resume")


def total(hosts, name):
    return sum(host.metrics()[name] for host in hosts)


def wait_until_packed(hosts, count):
    assert eventually(lambda: total(hosts, "shale_packed_objects_total") >= count, 120)


def where(server, key, bucket=BUCKET):
    answer = json.loads(server.admin(f"/where?bucket={bucket}&key={key}")[1])
    jsonschema.validate(answer, {**API, "$ref": "#/components/schemas/Places"})
    return answer


def assert_readable(server, objects):
    with Connection(server) as connection:
        for key, body in objects.items():
            assert connection.request("GET", encode_path(BUCKET, key)).body == body, key


def delete(server, objects, keys):
    with Connection(server) as connection:
        for key in keys:
            assert connection.request("DELETE", encode_path(BUCKET, key)).status == 204
            del objects[key]
