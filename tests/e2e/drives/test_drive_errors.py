"""A drive that damages shards is named on every host until the operator acknowledges it."""

import json
import os

import pytest
from helpers.admin_api import admin
from helpers.problems import SECONDS, assert_problems, gauges
from helpers.wire import eventually, request

BODY = os.urandom(40_000)
COUNT = 120


def damage(drive, numbers):
    """Overwrite a part of these copies of BODY."""
    places = []
    for path in sorted((drive / "segments").glob("*.seg")):
        data = path.read_bytes()
        places += [(path, at) for at in range(0, len(data), 4096) if data.startswith(BODY[:100], at)]
    for path, at in places[numbers]:
        with open(path, "r+b") as segment:
            segment.seek(at)
            segment.write(b"damage")


def counts(host):
    answer = json.loads(host.admin("/drives")[1])
    drives = answer["drives"] + answer["others"]
    return sorted((one.get("damaged_shards", -1), one.get("unacknowledged_errors", -1)) for one in drives)


@pytest.mark.full
def test_damage_is_a_problem_until_it_is_acknowledged(new_cluster):
    cluster = new_cluster(3, drives=1, flags=["--redundancy", "1+2"]).start()
    cluster.wait_until_whole()
    other, _, sick = cluster.hosts
    (drive,) = sick.directories
    assert request(sick, "PUT", "data").status == 200
    for number in range(COUNT):
        assert request(sick, "PUT", "data", str(number), body=BODY).status == 200
    cluster.wait_until_whole()

    damage(drive, slice(None))
    for number in range(COUNT // 2):
        assert request(sick, "GET", "data", str(number)).body == BODY
    admin(sick, "scrub", "start")
    assert eventually(lambda: counts(other) == [(0, 0), (0, 0), (COUNT, COUNT)], SECONDS), counts(other)
    assert eventually(lambda: sum(one.log().count("rewrote shards") for one in cluster.hosts) >= COUNT, SECONDS)
    sick.stop()
    sick.start()
    cluster.wait_until_whole()
    assert_problems(other, "drive_failing")
    assert "damaged shards" in admin(other, "status", status=1)
    assert "new errors" in admin(other, "drives", "show", drive)

    assert "new errors" not in admin(other, "drives", "acknowledge", drive)
    sick.kill9()
    sick.start()
    assert eventually(lambda: counts(other)[-1] == (COUNT, 0), SECONDS), counts(other)
    assert eventually(lambda: not gauges(other)["drive_failing"], SECONDS)

    damage(drive, slice(1))
    admin(sick, "scrub", "start")
    assert_problems(other, "drive_errors")
    assert counts(other)[-1] == (COUNT + 1, 1)
