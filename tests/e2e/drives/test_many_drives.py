"""A host can have 64 drives, and more than 24 only once no earlier release has to read them."""

import json

import pytest
from helpers.admin_api import admin
from helpers.commands import exit_status, shale
from helpers.drives import directories_of, empty
from helpers.redundancy import assert_readable, store
from helpers.server import NotStarted
from helpers.wire import eventually

SECONDS = 180


def drive_ids(server):
    return {drive["id"] for drive in json.loads(server.admin("/drives")[1])["drives"] if drive["state"] == "ok"}


def replace_last(server):
    before = drive_ids(server)
    empty(server.directories[-1])
    assert eventually(lambda: drive_ids(server) - before and exit_status(server) == 0, SECONDS)


@pytest.mark.full
def test_a_host_grows_to_64_drives_and_replaces_one(new_server, tmp_path):
    drives = directories_of(tmp_path, 65)
    server = new_server(drives[:24]).start()
    store(server)
    admin(server, "drives", "add", str(drives[24]))
    server.stop()
    server = new_server(drives[:64]).start()
    admin(server, "drives", "add", str(drives[64]), status=1)
    assert not list(drives[64].iterdir())
    replace_last(server)
    server.kill9()
    assert_readable(server.start())
    assert len(drive_ids(server)) == 64
    server.stop()
    shale("fsck", *drives[:64])


def test_long_paths_are_refused_before_anything_is_formatted(new_server, tmp_path):
    folder = tmp_path / ("a" * 235) / ("b" * 235)
    folder.mkdir(parents=True)
    server = new_server(directories_of(folder, 25))
    with pytest.raises(NotStarted):
        server.start()
    assert "at most 471 bytes" in server.log()
    assert not list(folder.glob("*/*"))
