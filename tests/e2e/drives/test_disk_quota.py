"""Drives under a quota: free space is reported but cannot be allocated (docs/internals/drive-space.md)."""

import os
import time

import pytest
from helpers.server import run
from helpers.wire import Connection, eventually

pytestmark = pytest.mark.full

PUTS_MAX = 30000
INLINE, IN_SEGMENTS = 16000, 1 << 20  # object sizes


def limit(drive, size):
    run("btrfs", "qgroup", "limit", size, drive)


def drive_with_quota(loop_disk, size):
    disk = loop_disk(2048, "btrfs")
    drive = disk.mount_point / "drive"
    run("btrfs", "quota", "enable", disk.mount_point)
    run("btrfs", "subvolume", "create", drive)
    limit(drive, size)
    return drive


def put(connection, key, body):
    return connection.request("PUT", f"/bucket/{key}", body=body).status


def fill(connection, body):
    """The number of objects that were accepted."""
    assert connection.request("PUT", "/bucket").status == 200
    for number in range(PUTS_MAX):
        if (status := put(connection, number, body)) != 200:
            assert status == 507
            return number
    pytest.fail("the quota was not reached")


# At 300 MiB the store's flush is the first to find no space, and at 350 MiB a new segment of the log.
@pytest.mark.soak
@pytest.mark.parametrize(("size", "quota"), [(INLINE, "300M"), (INLINE, "350M"), (IN_SEGMENTS, "350M")])
def test_at_a_quota_the_status_explains_each_507_and_deletes_continue(loop_disk, new_server, size, quota):
    drive = drive_with_quota(loop_disk, quota)
    server = new_server(drive).start()
    body = os.urandom(size)
    with Connection(server, timeout=120) as connection:
        count = fill(connection, body)
        assert "rejected (507)" in server.admin("/health/ready")[1]
        for _ in range(10):
            time.sleep(0.3)
            if put(connection, "refused", body) != 200:
                assert "rejected (507)" in server.admin("/health/ready")[1]
        for number in range(10):
            assert connection.request("DELETE", f"/bucket/{number}").status == 204

        limit(drive, "none")
        assert eventually(lambda: put(connection, "again", body) == 200, 60, 0.5)
        assert eventually(lambda: server.admin("/health/ready") == (200, "ready\n"))
        for number in range(count - 1, 9, -(count // 50)):
            assert connection.request("GET", f"/bucket/{number}").body == body


@pytest.mark.soak
def test_the_status_names_a_drive_at_its_quota_rather_than_a_fuller_one(loop_disk, new_server):
    drives = [drive_with_quota(loop_disk, size) for size in ("none", "400M", "400M")]
    run("fallocate", "--length", "600M", drives[0].parent / "other-data")
    server = new_server(drives).start()
    with Connection(server, timeout=120) as connection:
        fill(connection, os.urandom(IN_SEGMENTS))
    status = server.admin("/health/ready")[1]
    assert "check the drive's quota" in status
    assert status.split("directory=")[1].strip() in map(str, drives[1:])
