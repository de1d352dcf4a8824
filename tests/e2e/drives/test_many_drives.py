"""A host can have 64 drives, and more than 24 only once no earlier release has to read them."""

import json

import pytest
from helpers.admin_api import admin
from helpers.cluster import write_and_read_everywhere
from helpers.commands import exit_status, shale
from helpers.drives import directories_of, empty
from helpers.redundancy import assert_readable, store
from helpers.releases import LATEST, level, release, switch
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


@pytest.mark.full
def test_a_held_upgrade_keeps_a_table_that_the_earlier_release_reads(new_server, tmp_path):
    drives = directories_of(tmp_path, 25)
    server = new_server(drives[:24])
    server.wrapper = release(12)
    store(server.start())
    server.flags.append("--hold-upgrade")
    switch(server, [])
    admin(server, "drives", "add", str(drives[24]), status=1)
    replace_last(server)
    server.stop()
    larger = new_server(drives)
    with pytest.raises(NotStarted):
        larger.start()
    assert "need format version 13" in larger.log()
    server.wrapper = release(12)
    assert_readable(server.start())


@pytest.mark.full
def test_a_large_host_joins_only_an_upgraded_cluster(new_cluster, tmp_path, noise):
    cluster = new_cluster(3, 1)
    *others, large = cluster.hosts
    for host in cluster.hosts:
        host.wrapper = release(12)
    cluster.start().wait_until_whole()
    large.stop()
    original, large.directories, large.wrapper = large.directories, directories_of(tmp_path, 30), []
    with pytest.raises(NotStarted):
        large.start()
    assert "more than 24 drives need format version 13" in large.log()
    many, large.directories = large.directories, original
    large.start()
    for host in others:
        switch(host, [])
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), SECONDS)
    large.stop()
    large.directories = many
    large.start()
    cluster.wait_until_whole(SECONDS)
    write_and_read_everywhere(cluster, "data", noise)
