"""Deleted and replaced small objects leave all files within a day, and at once after a scrub."""

import os
import re

import pytest
from helpers import clocks, sites
from helpers.admin_api import call_json
from helpers.commands import admin
from helpers.disk_space import fill_except
from helpers.encryption import MODES
from helpers.key_ranges import split
from helpers.packing import SOON, resume, six_drives, wait_until_packed
from helpers.releases import level, release, switch
from helpers.server import run
from helpers.wire import eventually, live_files, request

BUCKET = "small"
SIZES = (100, 900, 3000, 5000, 16 << 10)  # in the version's row, in a row of its own, and in a blob file
TAG = b"\xf3purge\x9d"
needs_clock = pytest.mark.skipif(clocks.LIBRARY is None, reason="needs libfaketime")


def find(hosts, pattern):
    """Its matches in all files of the hosts' drives."""

    def matches(path):
        return re.findall(pattern, b"" if path.is_dir() or path.is_socket() else path.read_bytes())

    drives = [drive for host in hosts for drive in host.directories]
    return {match for drive in drives for found in live_files(drive, "**/*", matches) for match in found}


class Objects:
    """The bodies are random, but for their number every 256 bytes. So any piece of one is found in a file."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.bodies = {}
        self.numbers = {}
        self.dead = set()
        self.count = 0
        hosts[0].client().create_bucket(Bucket=BUCKET)

    def put(self, keys, sizes=SIZES):
        s3 = self.hosts[0].client()
        for at, key in enumerate(keys):
            self.count += 1
            size = sizes[at % len(sizes)]
            body = b"".join(TAG + b"%06d" % self.count + os.urandom(243) for _ in range(size // 256 + 1))[:size]
            s3.put_object(Bucket=BUCKET, Key=key, Body=body)
            self.dead |= {self.numbers[key]} if key in self.numbers else set()
            self.bodies[key], self.numbers[key] = body, self.count

    def delete(self, keys):
        s3 = self.hosts[0].client()
        for key in keys:
            s3.delete_object(Bucket=BUCKET, Key=key)
            self.dead.add(self.numbers.pop(key))
            del self.bodies[key]

    def kill_some(self):
        keys = list(self.bodies)
        self.delete(keys[0:5] + keys[-5:])
        self.put(keys[5:10])
        assert self.dead <= self.in_files()

    def in_files(self, hosts=None):
        return {int(number) for number in find(hosts or self.hosts, TAG + rb"(\d{6})")}

    def are_purged(self):
        return not self.dead & self.in_files()

    def assert_intact(self):
        assert set(self.numbers.values()) <= self.in_files()
        s3 = self.hosts[0].client()
        for key, body in self.bodies.items():
            assert s3.get_object(Bucket=BUCKET, Key=key)["Body"].read() == body, key


def names(count):
    return [f"{number:03}" for number in range(count)]


def scrub(host):
    admin(host, "scrub", "start")
    assert eventually(lambda: not call_json(host, "GET", "/scrub")["running"], 180)
    return call_json(host, "GET", "/scrub")["purge"]


def store_files(server):
    return {
        path for drive in server.directories for end in ("sst", "blob") for path in live_files(drive, f"**/*.{end}")
    }


def marks(server):
    return [path.name for drive in server.directories for path in live_files(drive, "**/purge-*")]


@pytest.mark.parametrize(
    "drives", [1, pytest.param(2, marks=pytest.mark.full), pytest.param(4, marks=pytest.mark.full)]
)
def test_a_scrub_purges_every_replica(new_server, tmp_path, drives):
    server = new_server([tmp_path / f"drive-{number}" for number in range(drives)]).start()
    objects = Objects([server])
    objects.put(names(30))
    server.restart()  # flushes them into tables and blob files
    objects.put(names(40)[30:])
    objects.kill_some()
    assert scrub(server) == "idle"
    assert objects.are_purged()
    server.kill9()
    server.start()
    objects.assert_intact()


@pytest.mark.full
def test_a_scrub_purges_ciphertext_versions_and_parts(new_server):
    server = new_server().start()
    s3 = server.client()
    s3.create_bucket(Bucket=BUCKET)
    s3.put_object(Bucket=BUCKET, Key="secret", Body=bytes(9000), Metadata={"a": "gone-metadata"}, **MODES["s3"])
    s3 = server.restart().client()
    [blobs] = [path for path in store_files(server) if path.suffix == ".blob"]
    ciphertext = re.escape(blobs.read_bytes()[4000:4032])
    s3.delete_object(Bucket=BUCKET, Key="secret")

    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    bodies = (b"gone-version" * 400, b"kept-version" * 400)
    gone, kept = (s3.put_object(Bucket=BUCKET, Key="key", Body=body)["VersionId"] for body in bodies)
    s3.delete_object(Bucket=BUCKET, Key="key")
    s3.delete_object(Bucket=BUCKET, Key="key", VersionId=gone)

    upload = {"Bucket": BUCKET, "Key": "upload"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, Metadata={"a": "gone-upload"})["UploadId"]
    for number, size in enumerate((100, 9000, 40000), 1):
        s3.upload_part(**upload, PartNumber=number, Body=b"gone-part" + os.urandom(size))
    pattern = ciphertext + rb"|gone-(?:metadata|version|upload|part)"
    assert len(find([server], pattern)) == 5
    s3.abort_multipart_upload(**upload)

    assert scrub(server) == "idle"
    assert eventually(lambda: not find([server], pattern), 60, step=1), find([server], pattern)  # parts are blocks
    assert s3.get_object(Bucket=BUCKET, Key="key", VersionId=kept)["Body"].read() == bodies[1]


@pytest.mark.full
def test_a_standby_purges_what_no_recovery_point_keeps(new_server):
    hosts = [new_server(flags=["--reactors", "1"]).start() for _ in range(2)]
    objects = Objects(hosts)
    sites.add(*hosts)
    objects.put(names(20))
    sites.catch_up(*hosts)
    objects.kill_some()
    sites.catch_up(*hosts)
    assert objects.dead <= objects.in_files(hosts[1:])
    assert eventually(lambda: scrub(hosts[0]) == "idle" and not objects.dead & objects.in_files(hosts[:1]), 120)
    admin(hosts[1], "site", "keep", "1s")
    assert eventually(lambda: scrub(hosts[1]) == "idle" and objects.are_purged(), 120)
    assert set(objects.numbers.values()) <= objects.in_files(hosts[1:])


@pytest.mark.full
def test_the_previous_release_opens_what_was_purged_beside_it(new_cluster):
    cluster = new_cluster(3, 1, ["--reactors", "1", *SOON])
    previous = release(14)
    for host in cluster.hosts:
        host.wrapper = previous
    cluster.start().wait_until_whole()
    first = cluster.hosts[0]
    admin(first, "rebalance", "pause")
    objects = Objects(cluster.hosts)
    objects.put(names(20), [16 << 10])
    resume(first)
    wait_until_packed(cluster.hosts, 20)
    admin(first, "rebalance", "pause")
    switch(first, [])
    cluster.wait_until_whole()
    objects.delete(["002"])
    objects.put(["new", "newer", "newest"], [5000])
    inline = objects.numbers["newer"]
    objects.delete(["newer"])
    scrub(first)
    assert eventually(lambda: inline not in objects.in_files([first]), 60, step=1)
    assert level(first) == 14
    switch(first, previous)
    cluster.wait_until_whole()
    objects.assert_intact()
    assert not any("copied anew" in host.log() for host in cluster.hosts)


@pytest.mark.full
def test_a_drive_that_hangs_holds_up_only_its_own_purge(loop_disk, new_server):
    disks = [loop_disk(1000) for _ in range(3)]
    server = new_server([disk.mount_point for disk in disks]).start()
    objects = Objects([server])
    objects.put(names(20))
    objects.kill_some()
    run("fsfreeze", "--freeze", disks[2].mount_point)
    try:
        admin(server, "scrub", "start")
        assert eventually(lambda: call_json(server, "GET", "/scrub")["purge"] == "postponed", 120)
        objects.put(["later"])
    finally:
        run("fsfreeze", "--unfreeze", disks[2].mount_point)
    assert eventually(objects.are_purged, 180, step=2)
    server.restart()
    objects.assert_intact()


@pytest.mark.full
def test_a_scrub_purges_packs_and_every_key_range_of_a_cluster(new_cluster):
    cluster = new_cluster(3, 1, ["--reactors", "1", *SOON]).start()
    cluster.wait_until_whole()
    first = cluster.hosts[0]
    admin(first, "rebalance", "pause")
    objects = Objects(cluster.hosts)
    objects.put(names(80))
    resume(first)
    wait_until_packed(cluster.hosts, 48)
    owed = marks(first)
    split(first, BUCKET, "070")
    assert marks(first) == owed * 2  # the child has the files of its parent
    objects.kill_some()
    assert [scrub(host) for host in cluster.hosts] == ["idle"] * 3
    assert eventually(objects.are_purged, 120, step=2), objects.dead & objects.in_files()
    objects.assert_intact()


@pytest.mark.full
def test_a_copy_does_not_hide_a_deletion_from_a_pack(new_server, tmp_path):
    server = six_drives(new_server, tmp_path, SOON)
    admin(server, "rebalance", "pause")
    objects = Objects([server])
    objects.put(names(20), [16 << 10])
    resume(server)
    wait_until_packed([server], 20)
    admin(server, "rebalance", "pause")
    server.client().copy_object(Bucket=BUCKET, Key="copy", CopySource=f"{BUCKET}/001")
    objects.delete(["002"])
    assert (scrub(server), objects.are_purged()) == ("postponed", False)
    assert "deleted objects are still in the files" in admin(server, "scrub")
    admin(server, "rebalance", "resume")
    assert eventually(objects.are_purged, 120, step=2)
    objects.assert_intact()
    assert server.client().get_object(Bucket=BUCKET, Key="copy")["Body"].read() == objects.bodies["001"]


@pytest.mark.full
def test_a_snapshot_keeps_its_objects_until_it_is_deleted(new_server):
    server = new_server().start()
    objects = Objects([server])
    objects.put(names(20))
    alias = call_json(server, "POST", f"/snapshots/create?bucket={BUCKET}&name=one")["alias"]
    before = dict(objects.bodies)
    objects.kill_some()
    assert scrub(server) == "idle"
    assert {key: server.client().get_object(Bucket=alias, Key=key)["Body"].read() for key in before} == before
    call_json(server, "POST", f"/snapshots/delete?bucket={BUCKET}&name=one")
    assert eventually(lambda: scrub(server) == "idle" and objects.are_purged(), 120)


@pytest.mark.full
def test_the_log_is_kept_for_a_replica_that_is_offline(new_cluster):
    cluster = new_cluster(3, 1, ["--reactors", "1"]).start()
    cluster.wait_until_whole()
    first, _, last = cluster.hosts
    objects = Objects(cluster.hosts)
    last.stop()
    objects.put(names(20))
    objects.kill_some()
    assert scrub(first) == "postponed"
    last.start()
    assert eventually(lambda: call_json(first, "GET", "/scrub")["purge"] == "idle", 120)
    assert not objects.dead & objects.in_files([first])
    assert "copied anew" not in last.log()


@pytest.mark.full
@needs_clock
def test_restarts_do_not_put_off_the_purge_and_an_idle_store_is_left_alone(new_server):
    server = new_server()
    clocks.set_clock(server, 0, "h")
    objects = Objects([server.start()])
    objects.put(names(30))
    objects.kill_some()
    assert eventually(lambda: marks(server)) and not objects.are_purged()
    owed = set(marks(server))
    for hours in (5, 10, 15):
        assert owed <= set(marks(server))  # the data can go sooner, in a compaction that a start sets off
        server.kill9()
        clocks.set_clock(server, hours, "h")
        server.start()
    assert eventually(lambda: not owed & set(marks(server)) and objects.are_purged(), 120, step=1)

    # The next purge covers the last entries after that start, and then none is owed.
    while eventually(lambda: marks(server), 12):
        hours += 13
        assert hours < 60
        owed = marks(server)
        clocks.set_clock(server, hours, "h")
        assert eventually(lambda: marks(server) != owed, 60)  # noqa: B023 - it is called at once
    files = store_files(server)
    clocks.set_clock(server, hours + 72, "h")
    assert not eventually(lambda: store_files(server) != files or marks(server), 5)
    clocks.set_clock(server, 0, "h")
    server.restart()
    objects.assert_intact()


@pytest.mark.full
@needs_clock
def test_a_pack_is_purged_within_a_day(new_server, tmp_path):
    server = new_server([tmp_path / f"drive-{number}" for number in range(6)], SOON)
    clocks.set_clock(server, 0, "h")
    admin(server.start(), "rebalance", "pause")
    objects = Objects([server])
    objects.put(names(20), [16 << 10])
    resume(server)
    wait_until_packed([server], 20)
    objects.delete(["002"])
    assert not eventually(lambda: server.metrics()["shale_packs_written_total"] > 1, 5)
    clocks.set_clock(server, 13, "h")
    assert eventually(objects.are_purged, 120, step=2)
    assert set(objects.numbers.values()) <= objects.in_files()


@pytest.mark.full
def test_a_purge_leaves_the_last_space_to_deletions(loop_disk, new_server):
    disk = loop_disk(300)
    server = new_server(disk.mount_point / "drive").start()
    objects = Objects([server])
    objects.put(names(60))
    server.restart()
    fill_except(disk, 6 << 20)
    assert eventually(lambda: "new objects are rejected" in server.log(), 60)
    objects.delete(names(60)[-10:])
    assert scrub(server) == "postponed"
    objects.delete(list(objects.bodies)[:5])
    server.restart()
    objects.assert_intact()
    assert scrub(server) == "postponed"
    (disk.mount_point / "filler").unlink()
    assert eventually(lambda: call_json(server, "GET", "/scrub")["purge"] == "idle", 180)
    assert objects.are_purged()


@pytest.mark.full
def test_a_drive_that_has_only_its_reserve_left_is_purged(loop_disk, new_server):
    disk = loop_disk(300)
    server = new_server(disk.mount_point / "drive").start()
    objects = Objects([server])
    objects.put(names(60))
    server.restart()
    for size in (4 << 20, 256 << 10):
        body = os.urandom(size)
        statuses = (request(server, "PUT", BUCKET, f"large-{size}-{at}", body=body).status for at in range(300))
        assert 507 in statuses
    objects.delete(names(10))
    assert (scrub(server), objects.are_purged()) == ("idle", True)
    server.restart()
    objects.assert_intact()
