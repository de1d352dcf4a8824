"""Drives are closed, reopened and added while their server runs."""

import contextlib
import json
import os
import pathlib

import pytest

from ledger import Crowd
from test_drives import directories_of
from wire import eventually, request


def open_files(server, directory):
    found = []
    for link in pathlib.Path(f"/proc/{server.pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            found.append(os.readlink(link))
    return [path for path in found if path.startswith(f"{directory}/")]


def drives_of(server):
    return {pathlib.Path(one["directory"]): one for one in json.loads(server.admin("/drives")[1])["drives"]}


def await_state(server, directory, state):
    assert eventually(lambda: drives_of(server)[directory]["state"] == state, seconds=60), drives_of(server)


@pytest.mark.parametrize("role", ["data", pytest.param("metadata", marks=pytest.mark.full)])
def test_a_drive_that_fails_under_load_can_be_unmounted(loop_disk, new_server, tmp_path, role):
    disk = loop_disk(2048)
    folders = directories_of(tmp_path, 5)
    if role == "data":
        server = new_server([disk.mount_point, *folders[:3]])
    else:
        server = new_server(folders[:3], [f"--metadata-drive={one}" for one in (disk.mount_point, *folders[3:])])
    server.flags += ["--raft-segment-size", "8", "--reactors", "8"]  # fewer reactors do not split
    server.start()
    assert request(server, "PUT", "bucket").status == 200
    assert eventually(lambda: server.admin("/ranges/split?bucket=bucket&key=m", "POST")[0] < 300, seconds=60)
    assert eventually(lambda: open_files(server, disk.mount_point / "ranges"), seconds=60)
    crowd = Crowd(server, "bucket", 3)
    crowd.begin()
    try:
        assert eventually(lambda: crowd.acknowledged > 30, seconds=60)
        disk.cut_power()
        await_state(server, disk.mount_point, "fenced")
        assert eventually(lambda: not open_files(server, disk.mount_point), 60), open_files(server, disk.mount_point)
        disk.unmount()
        disk.mount()
    finally:
        crowd.end()
    crowd.check()
    server.stop()
