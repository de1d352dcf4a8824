"""Drives are closed, reopened and added while their server runs."""

import contextlib
import json
import os
import pathlib

import pytest
from helpers.admin_api import admin
from helpers.disk_space import leave_free
from helpers.drives import await_state, directories_of, drives_of, empty, wait_until_whole
from helpers.ledger import Crowd
from helpers.wire import eventually, live_files, request

BODY = os.urandom(1 << 20)


def put(server, key):
    return request(server, "PUT", "bucket", key, body=BODY).status


def begin(server):
    server.flags += ["--raft-segment-size", "8"]
    server.start()
    assert request(server, "PUT", "bucket").status == 200
    assert put(server, "first") == 200
    return server


def open_files(server, directory):
    found = []
    for link in pathlib.Path(f"/proc/{server.pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            found.append(os.readlink(link))
    return [path for path in found if path.startswith(f"{directory}/")]


@pytest.mark.parametrize("role", ["data", pytest.param("metadata", marks=pytest.mark.full)])
def test_a_drive_that_fails_under_load_can_be_unmounted_and_reopened(loop_disk, new_server, tmp_path, role):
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
        assert "cannot add" in admin(server, "drives", "add", disk.mount_point, status=1)
        disk.unmount()
        assert "mount its file system" in admin(server, "drives", "add", disk.mount_point, status=1)
        assert eventually(lambda: "is not mounted" in server.log(), seconds=60)
        disk.mount()
        await_state(server, disk.mount_point, "ok")
    finally:
        crowd.end()
    wait_until_whole(server)
    assert eventually(lambda: open_files(server, disk.mount_point / "ranges"), seconds=60)
    crowd.check()
    server.stop()


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 3])
def test_the_metadata_returns_with_its_drives(loop_disk, new_server, count):
    disks = [loop_disk(2048) for _ in range(count)]
    server = begin(new_server([disk.mount_point for disk in disks]))
    for disk in disks:
        disk.cut_power()
    assert request(server, "PUT", "bucket", "inline", body=b"small").status >= 500
    assert put(server, "refused") >= 500
    for disk in disks:
        await_state(server, disk.mount_point, "fenced")
        disk.unmount()
        disk.mount()
        admin(server, "drives", "add", disk.mount_point)
    assert eventually(lambda: put(server, "second") == 200, seconds=60)
    assert request(server, "GET", "bucket", "first").body == BODY
    server.stop()


@pytest.mark.parametrize("folder", ["", ".shale"])
def test_an_added_drive_takes_data_and_stays(new_server, tmp_path, folder):
    *old, new = directories_of(tmp_path, 3)
    (old[0] / folder).mkdir(exist_ok=True)
    server = begin(new_server(old))
    assert "command line" in admin(server, "drives", "add", f"{new}/")
    assert "already in use" in admin(server, "drives", "add", new)
    assert eventually(lambda: put(server, "second") == 200 and drives_of(server)[new / folder]["records"], 60)
    assert eventually(lambda: (new / folder / "meta/identity").exists(), 60)
    wait_until_whole(server)
    admin(server, "restart")
    assert eventually(lambda: "restarting on request" in server.log() and server.is_ready(), 60)
    assert drives_of(server)[new / folder]["state"] == "ok"
    server.kill9()
    server.directories = [old[1], new]
    assert request(server.start(), "GET", "bucket", "second").body == BODY


def test_an_added_drive_is_remembered_until_the_settings_name_it(new_server, tmp_path):
    first, new, ssd = directories_of(tmp_path, 3)
    server = begin(new_server([first]))
    admin(server, "drives", "add", new)
    admin(server, "drives", "add", "--fast", ssd)
    assert eventually(lambda: put(server, "second") == 200 and drives_of(server)[new]["records"], 60)
    server.kill9()
    empty(ssd)  # its replacement is remembered too
    await_state(server.start(), ssd, "ok")
    server.stop()
    states = {path: (drive["state"], drive["fast"]) for path, drive in drives_of(server.start()).items()}
    assert states == {first: ("ok", False), new: ("ok", False), ssd: ("ok", True)}

    server.stop()
    moved = ssd.rename(tmp_path / "moved")
    flags, server.flags = server.flags, [*server.flags, f"--fast-drive={moved}"]
    assert set(drives_of(server.start())) == {first, new, moved}
    assert not ssd.exists()
    server.flags = flags
    assert drives_of(server.restart())[moved]["state"] == "missing"


@pytest.mark.full
def test_an_added_drive_is_forgotten_once_it_is_drained(new_server, tmp_path):
    first, ssd = directories_of(tmp_path, 2)
    server = begin(new_server([first]))
    admin(server, "drives", "add", "--fast", ssd)
    admin(server.restart(), "drives", "drain", ssd, "--wait")
    server.restart()
    assert eventually(lambda: set(drives_of(server)) == {first}, 90)


def test_a_range_of_drives_is_added_up_to_the_first_refusal(new_server, tmp_path):
    first, second, third, fourth = (tmp_path / f"d{number}" for number in range(1, 5))
    server = begin(new_server([first]))
    second.mkdir()
    fourth.mkdir()
    assert "range" in admin(server, "drives", "add", second, tmp_path / "d{4...3}", status=2)
    assert set(drives_of(server)) == {first}
    assert f"cannot add {third}" in admin(server, "drives", "add", tmp_path / "d{2...4}", status=1)
    assert set(drives_of(server)) == {first, second}
    third.mkdir()
    admin(server, "drives", "add", tmp_path / "d{2...3}", fourth)
    assert set(drives_of(server)) == {first, second, third, fourth}


def test_a_put_just_after_a_drive_is_pulled_succeeds(new_server, tmp_path):
    server = new_server(directories_of(tmp_path, 3)).start()
    assert request(server, "PUT", "bucket").status == 200
    assert eventually(lambda: all((one / "meta/identity").exists() for one in server.directories), 60)
    wait_until_whole(server)
    server.directories[1].rename(tmp_path / "pulled")
    assert put(server, "first") == 200


def test_unfit_directories_are_refused_and_left_unchanged(new_server, tmp_path):
    other = new_server().start()
    other.stop()
    server = new_server().start()
    own = server.directories[0]
    (tmp_path / "home").mkdir()
    (tmp_path / "home/letter").touch()
    (tmp_path / "minio/.minio.sys").mkdir(parents=True)
    (tmp_path / "link").symlink_to(own)
    (own / "a/b").mkdir(parents=True)
    for path, cause in {
        "relative": "absolute path",
        f"{tmp_path}/home/..": "absolute path",
        tmp_path / "typo": "does not exist",
        tmp_path / "home": "not empty",
        tmp_path / "minio": "data of MinIO",
        tmp_path / "home/letter": "not a directory",
        tmp_path / "link": "another drive's directory",
        tmp_path / "link/a/b": "inside one",
        other.directories[0]: "another host",
    }.items():
        assert cause in admin(server, "drives", "add", path, status=1)
    assert list(drives_of(server)) == [own]
    assert not (tmp_path / "typo").exists()
    assert os.listdir(tmp_path / "home") == ["letter"] and not os.listdir(own / "a/b")


@pytest.mark.parametrize("how", ["command", pytest.param("restart", marks=pytest.mark.full)])
def test_a_full_store_takes_writes_once_a_drive_is_added(loop_disk, new_server, how):
    *old, new = [loop_disk(1200) for _ in range(4)]
    server = begin(new_server([disk.mount_point for disk in old], ["--redundancy", "2+1", "--reactors", "1"]))
    assert all(put(server, f"key{number}") == 200 for number in range(160))
    server.restart()  # frees what was allocated ahead, which would otherwise make room later
    for disk in old:
        # The log's two spare segments would otherwise take a part of what is left free.
        assert eventually(lambda disk=disk: len(live_files(disk.mount_point, "meta/**/segment-*")) >= 3)
        leave_free(disk, 124 if how == "command" else 108)  # a start frees segments of the log
    assert eventually(lambda: put(server, "more") == 507, seconds=60)
    if how == "command":
        admin(server, "drives", "add", new.mount_point)
    else:
        server.directories.append(new.mount_point)
        server.restart()
    for number in range(10):
        assert eventually(lambda key=f"new{number}": put(server, key) == 200, seconds=60), drives_of(server)


@pytest.mark.full
def test_other_hosts_see_a_drive_return(new_cluster, tmp_path):
    host, witness, _ = new_cluster(3, 2).start().hosts
    drive, new = host.directories[0], tmp_path / "new"

    def await_online(count):
        def online():
            return sum(one["state"] == "ok" for one in json.loads(witness.admin("/drives")[1])["others"])

        assert eventually(lambda: online() == count, seconds=60)

    assert request(witness, "PUT", "bucket").status == 200
    assert all(put(witness, f"key{number}") == 200 for number in range(10))
    drive.rename(tmp_path / "away")
    await_online(3)
    assert eventually(lambda: not open_files(host, tmp_path / "away"), seconds=60)
    assert put(witness, "key10") == 200
    (tmp_path / "away").rename(drive)
    admin(host, "drives", "add", drive)
    await_online(4)
    host.stop()
    (drive / "index/damaged").touch()
    host.start()
    new.mkdir()
    admin(host, "drives", "add", new)
    await_online(5)
    assert "the index is rebuilt" in host.log()
    wait_until_whole(witness)
    assert all(request(host, "GET", "bucket", f"key{number}").body == BODY for number in range(11))
