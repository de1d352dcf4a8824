"""kill -9 at random moments under load: what was acknowledged is there, the rest is old or new, never else."""

import random
import subprocess
import time

import pytest
from helpers.crashes import crash_and_check, crash_many_times
from helpers.ledger import Crowd
from helpers.server import BINARY
from helpers.wire import request


@pytest.mark.basic
def test_eight_crashes_in_a_row(new_server):
    crash_many_times(new_server(), 8)


@pytest.mark.full
def test_a_crash_when_the_drive_is_idle(new_server):
    crash_many_times(new_server(), 2, idle_before=[0])


@pytest.mark.full
@pytest.mark.soak
def test_two_hundred_crashes_in_a_row(new_server):
    crash_many_times(new_server(), 200, idle_before=range(0, 200, 25))


def test_killed_while_it_starts(new_server):
    """A start that is cut off leaves a directory that the next one completes."""
    server = new_server()
    moments = random.Random(7)
    for _ in range(8):
        process = subprocess.Popen(
            [BINARY, "server", server.directories[0], "--address", "127.0.0.1:0", "--admin-address", "127.0.0.1:0"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env={},
        )  # fmt: skip
        time.sleep(moments.uniform(0, 0.3))
        process.kill()
        process.wait()
    server.start()
    assert request(server, "PUT", "bucket").status == 200
    assert request(server, "PUT", "bucket", "k", body=b"x" * 100000).status == 200
    server.kill9()
    server.start()
    assert request(server, "GET", "bucket", "k").body == b"x" * 100000
    server.stop()


def test_space_of_unfinished_writes_comes_back(new_server):
    """Blocks that no entry names are collected after the restart; what is named stays."""
    server = new_server().start()
    assert request(server, "PUT", "bucket").status == 200
    crowd = Crowd(server, "bucket", 4)
    crash_and_check(server, crowd, 1.0)
    crowd.begin()
    time.sleep(1)
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    crowd.check()
    server.stop()
