"""A full target or standby: docs/reference/replication.md#the-order-of-deletions."""

import os
import shutil

import pytest
from helpers import replicating
from helpers.recovery_points import mark_point, points
from helpers.replicating import admin, await_drained, await_link, replication
from helpers.sites import add, contents, fill, problems, up_to, wait
from helpers.wire import eventually

pytestmark = pytest.mark.full

MIB = 1 << 20
OLD = {f"old{number}": os.urandom(8 * MIB) for number in range(20)}
NEW = {"small": b"new", "large": os.urandom(2 * MIB)}


@pytest.fixture
def two(loop_disk, new_server):
    drive = loop_disk(1200, "ext4").mount_point / "drive"
    drive.mkdir()
    flags = ["--reactors", "1", "--raft-segment-size", "8"]
    return new_server(flags=flags).start(), new_server([drive], flags=flags).start()


def replace_all_while_full(source, target):
    """The drive is just within its reserve, so that deleting OLD makes room for NEW."""
    folder = target.directories[0].parent
    with open(folder / "ballast", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(folder).free - 120 * MIB)
    assert eventually(lambda: target.metrics()["shale_writes_state"] == 3, 60)
    fill(source, "data", **NEW)
    for key in OLD:
        source.client().delete_object(Bucket="data", Key=key, VersionId="null")
    link = await_link(source, "data", lambda link: link["backlog"]["failed"] == len(NEW))
    assert "out of space" in link["failures"][0]["reason"]


def test_skip_lets_deletions_free_a_full_target(two):
    a, b = two
    fill(a, "data", **OLD)
    replicating.add(a, "data", b, "--deletions")
    await_drained(a, "data")
    replace_all_while_full(a, b)
    assert contents(b, "data") == OLD
    replication(a, "skip", "data")
    await_drained(a, "data", 300)
    assert contents(b, "data") == NEW


@pytest.mark.soak
def test_a_full_standby_keeps_its_points_until_root_shortens_them(two):
    a, b = two
    fill(a, "data", **OLD)
    add(a, b)
    wait(lambda: up_to(b), a, b)
    _, name = mark_point()
    replace_all_while_full(a, b)
    replication(a, "skip", "data")
    wait(lambda: contents(b, "data") == {} and "almost full" in problems(b), a, b)
    assert contents(b, f"data-{name}-s3alias") == OLD
    assert points(b)["shortened"] is None
    admin(b, "site", "keep", "1s")
    await_drained(a, "data", 300)
    assert contents(b, "data") == NEW
