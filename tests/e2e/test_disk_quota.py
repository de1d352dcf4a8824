"""A drive under a quota: the file system reports free space and refuses to allocate it (docs/drives.md)."""

import os
import subprocess
import time

import pytest
from wire import Connection, eventually

PUTS_MAX = 30000


def btrfs(*arguments):
    subprocess.run(["btrfs", *map(str, arguments)], check=True, capture_output=True)


@pytest.mark.full
@pytest.mark.parametrize("size", [16000, 1 << 20], ids=["inline", "in_segments"])
def test_the_status_explains_every_507_of_a_quota(loop_disk, new_server, size):
    disk = loop_disk(2048, "btrfs")
    drive = disk.mount_point / "drive"
    btrfs("quota", "enable", disk.mount_point)
    btrfs("subvolume", "create", drive)
    btrfs("qgroup", "limit", "350M", drive)
    server = new_server(drive).start()
    body = os.urandom(size)
    with Connection(server, timeout=120) as connection:

        def put(key):
            return connection.request("PUT", f"/bucket/{key}", body=body).status

        assert connection.request("PUT", "/bucket").status == 200
        count = next(number for number in range(PUTS_MAX) if put(number) != 200)
        assert "rejected (507)" in server.admin("/health/ready")[1]
        for _ in range(10):
            time.sleep(0.3)
            if put("refused") != 200:
                assert "rejected (507)" in server.admin("/health/ready")[1]

        btrfs("qgroup", "limit", "none", drive)
        assert eventually(lambda: put("again") == 200, 60, 0.5)
        assert eventually(lambda: server.admin("/health/ready") == (200, "ready\n"))
        for number in range(count - 1, -1, -(count // 50)):
            assert connection.request("GET", f"/bucket/{number}").body == body
