"""Rewritten packs stay on the drives while a metadata replica lags (docs/internals/packing.md)."""

import json

import jsonschema
import pytest
from helpers.admin_api import API
from helpers.commands import admin
from helpers.ledger import content
from helpers.packing import BUCKET, SOON, assert_readable, delete, fill, resume, six_drives, total, wait_until_packed
from helpers.problems import assert_problems
from helpers.wire import eventually, request

pytestmark = pytest.mark.full
COUNT, SIZE = 40, 8 << 10
PUNCHED = "shale_storage_shards_punched_total"


def one_pack(server, packers):
    objects = fill(server, COUNT, SIZE)
    resume(server)
    wait_until_packed(packers, COUNT)
    return objects


def wait_until_held(server, size):
    assert eventually(lambda: server.metrics()["shale_replica_held_bytes"] == size, 60)


def test_status_names_the_host_and_the_operator_releases_the_space(new_role_cluster):
    cluster = new_role_cluster("mmmsssg")
    for host in cluster.having("meta"):
        host.flags += SOON
    gateway = cluster.start().hosts[-1]
    objects = one_pack(gateway, cluster.having("meta"))
    cluster.hosts[2].stop()
    delete(gateway, objects, list(objects)[3:])
    wait_until_held(gateway, COUNT * SIZE)
    status = json.loads(gateway.admin("/cluster")[1])
    jsonschema.validate(status, {**API, "$ref": "#/components/schemas/Cluster"})
    (action,) = status["actions"]
    assert status["replica_holds"]["address"] in action
    assert "shale admin holds release" in action
    assert_problems(gateway, "space_held")
    assert total(cluster.hosts[3:6], PUNCHED) == 0

    admin(gateway, "holds", "release")
    wait_until_held(gateway, 0)
    assert eventually(lambda: total(cluster.hosts[3:6], PUNCHED) == 3, 60)
    assert_readable(gateway, objects)


def test_the_replica_on_a_missing_drive_counts_until_the_drive_returns(new_server, tmp_path):
    server = new_server([tmp_path / f"drive-{number}" for number in range(7)], [*SOON, "--redundancy", "4+2"]).start()
    objects = one_pack(server, [server])
    drive = next(drive for drive in server.directories if (drive / "meta/identity").exists())
    drive.rename(tmp_path / "away")
    assert eventually(lambda: sum((each / "meta/identity").exists() for each in server.directories) == 5, 60)
    delete(server, objects, list(objects)[3:])
    wait_until_held(server, COUNT * SIZE)
    server.stop()
    (tmp_path / "away").rename(drive)
    server.start()
    assert eventually(lambda: server.metrics()[PUNCHED] >= 5, 60)
    wait_until_held(server, 0)
    assert_readable(server, objects)


def test_an_unreadable_pack_stops_no_other_and_is_retried(new_server, tmp_path):
    server = six_drives(new_server, tmp_path, SOON)
    objects = one_pack(server, [server])
    admin(server, "rebalance", "pause")
    server.restart()  # later blocks go into other segments
    segments = [path for drive in server.directories for path in drive.glob("segments/*")]

    def invert_payloads():
        for path in segments:
            with path.open("r+b") as file:
                file.seek(32 << 10)
                byte = file.read(1)
                file.seek(32 << 10)
                file.write(bytes(each ^ 0xFF for each in byte))

    segments = [path for path in segments if any(path.read_bytes()[32 << 10 : 33 << 10])]
    invert_payloads()
    delete(server, objects, list(objects)[1:])
    for number in range(COUNT):
        assert request(server, "PUT", BUCKET, f"later-{number}", body=content(number, SIZE)).status == 200
    resume(server)
    wait_until_packed([server], COUNT)
    assert "cannot read some small objects" in server.log()
    invert_payloads()
    wait_until_packed([server], COUNT + 1)
    assert_readable(server, objects)
