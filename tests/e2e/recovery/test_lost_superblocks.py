"""A host that has lost all its superblocks gets them back from `shale recover`."""

import os
import shutil
import subprocess

import pytest
from helpers.drives import await_state, directories_of, wait_until_whole
from helpers.server import BINARY, NotStarted, run
from helpers.wire import eventually, request

OBJECTS = {"inline": b"small", "block": os.urandom(300_000)}


def recover(*arguments, status=0):
    done = subprocess.run([BINARY, "recover", *arguments], capture_output=True, text=True, timeout=120)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def fill(server, objects=OBJECTS):
    assert request(server, "PUT", "data").status == 200
    for key, body in objects.items():
        assert request(server, "PUT", "data", key, body=body).status == 200
    wait_until_whole(server)
    return server


def check(server, objects=OBJECTS):
    for key, body in objects.items():
        assert request(server, "GET", "data", key).body == body
    assert request(server, "PUT", "data", "later", body=OBJECTS["block"]).status == 200


def lose_superblocks(drives):
    for drive in drives:
        (drive / "superblock").unlink()


def assert_refused(server):
    with pytest.raises(NotStarted, match="rebuild them with `shale recover DIR"):
        server.start()


@pytest.mark.parametrize("case", ["deleted", "overwritten", "no segments"])
def test_a_single_drive_comes_back_whole(new_server, case):
    objects = {"inline": b"small"} if case == "no segments" else OBJECTS
    server = fill(new_server().start(), objects)
    (drive,) = server.directories
    assert eventually((drive / "catalog").exists, 60)
    server.kill9()
    lose_superblocks([drive])
    if case == "overwritten":
        (drive / "superblock").write_bytes(os.urandom(128 << 10))
    assert "would rebuild" in recover("--dry-run", drive)
    assert_refused(server)
    assert "rebuilt" in recover(drive)
    check(server.start(), objects)
    wait_until_whole(server)
    server.stop()
    assert "no damage found" in run(BINARY, "fsck", drive)


def test_all_drives_of_one_host_must_be_given(new_server, tmp_path):
    *data, fast = drives = directories_of(tmp_path, 4)
    server = fill(new_server(data, [f"--metadata-drive={fast}"]).start())
    server.stop()
    lose_superblocks(drives)
    assert "has more drives" in recover(*data, status=1)
    assert "of one host once" in recover(*drives, fast, status=1)
    catalog = (fast / "catalog").rename(tmp_path / "catalog")
    assert "no intact catalog" in recover(*drives, status=1)
    catalog.rename(fast / "catalog")
    assert not any((drive / "superblock").exists() for drive in drives)
    recover(*drives)
    lose_superblocks(drives[1:])  # as after an interruption
    recover(*drives)
    check(server.start())
    wait_until_whole(server)


@pytest.mark.parametrize("case", ["outdated", "gone"])
def test_the_other_drives_serve_without_one(new_server, tmp_path, case):
    drives = directories_of(tmp_path, 3)
    server = new_server(drives).start()
    assert eventually(lambda: all((drive / "catalog").exists() for drive in drives), 60)
    wait_until_whole(server)
    server.stop()
    run("cp", "-a", "--sparse=always", drives[0], tmp_path / "copy")
    fill(server.start()).stop()
    shutil.rmtree(drives[0])
    if case == "outdated":
        (tmp_path / "copy").rename(drives[0])
    else:
        server.directories = drives[1:]
    lose_superblocks(server.directories)
    recover("--accept-loss", *server.directories)
    check(server.start())
    if case == "outdated":
        await_state(server, drives[0], "quarantined")


def test_a_host_rejoins_its_cluster(new_cluster):
    cluster = new_cluster(3, drives=1).start()
    cluster.wait_until_whole()
    host = fill(cluster.hosts[0])
    host.stop()
    lose_superblocks(host.directories)
    assert_refused(host)
    recover(*host.directories)
    check(host.start())
    cluster.wait_until_whole()
