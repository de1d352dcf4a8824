"""Shards whose files a drive loses count in status and are rebuilt without a scrub."""

import json
import os
import shutil
import signal
import subprocess

import pytest
from helpers.admin_api import admin
from helpers.cluster import Cluster
from helpers.commands import exit_status, shale
from helpers.key_ranges import split
from helpers.redundancy import KEYS, SECONDS, assert_readable, redundancy, store
from helpers.server import BINARY, NotStarted
from helpers.wire import eventually


def delete_segments(drive):
    for segment in (drive / "segments").iterdir():
        segment.unlink()


def truncate_segments(drive):
    for segment in (drive / "segments").iterdir():
        os.truncate(segment, 12288)


def delete_segments_and_index(drive):
    delete_segments(drive)
    shutil.rmtree(drive / "index")


def finish_scrub(host):
    """Afterwards the scrub does not return to these records for days."""
    admin(host, "scrub", "start")
    assert eventually(lambda: "scrub: pass completed" in host.log(), SECONDS)


def block_counts(host):
    data = json.loads(host.admin("/cluster")[1])["data"]
    return data and (data["degraded_blocks"], data["unreadable_blocks"])


@pytest.mark.parametrize(
    "damage",
    [
        truncate_segments,
        *(pytest.param(one, marks=pytest.mark.full) for one in (delete_segments, delete_segments_and_index)),
    ],
)
def test_loss_is_reported_until_it_is_repaired(new_server, tmp_path, damage):
    drives = [tmp_path / f"d{number}" for number in range(3)]
    server = new_server(drives, ["--redundancy", "2+1"]).start()
    store(server)
    finish_scrub(server)
    server.stop()

    # With a second drive offline the shards cannot be rebuilt, so the loss stays visible.
    damage(drives[0])
    drives[1].rename(tmp_path / "away")
    server.start(False)
    assert eventually(lambda: "a drive has lost shards" in server.log(), SECONDS)
    assert eventually(lambda: block_counts(server) == (len(KEYS), len(KEYS)), SECONDS)
    where = admin(server, "where", f"data/{KEYS[0]}", status=1)
    assert "1 block unreadable" in where and "a replaced host needs a new address" in where
    server.stop()

    (tmp_path / "away").rename(drives[1])
    server.start()
    assert eventually(
        lambda: "all shards of the drive are restored" in server.log() and exit_status(server) == 0, SECONDS
    )
    server.stop()
    shutil.rmtree(drives[2])
    assert_readable(server.start())


def test_segments_deleted_under_a_running_server_are_noticed(new_server, tmp_path):
    drives = [tmp_path / f"d{number}" for number in range(3)]
    server = new_server(drives).start()
    store(server)
    assert eventually(lambda: exit_status(server) == 0, SECONDS)
    delete_segments(drives[0])
    assert eventually(lambda: redundancy(server)["data"]["state"] == "below_target", 20)
    assert "a segment file was deleted" in server.log()
    assert_readable(server)
    server.stop()

    server.start()
    assert eventually(lambda: exit_status(server) == 0, SECONDS)
    server.stop()
    shutil.rmtree(drives[2])
    assert_readable(server.start())


@pytest.mark.parametrize("command", ["repair", "status"])
def test_another_drive_may_fail_as_soon_as_a_rebuild_is_reported_complete(new_server, tmp_path, command):
    """A small object exists only in the metadata, so no degraded block delays the report."""
    drives = [tmp_path / f"d{number}" for number in range(3)]
    server = new_server(drives).start()
    s3 = server.client()
    s3.create_bucket(Bucket="data")
    s3.put_object(Bucket="data", Key="small", Body=b"small")
    assert eventually(lambda: exit_status(server) == 0, SECONDS)
    drives[0].rename(tmp_path / "broken")
    drives[0].mkdir()
    assert eventually((drives[0] / "superblock").exists, SECONDS, step=0.001)
    assert eventually(lambda: exit_status(server, command) == 0, SECONDS, step=0.001)
    server.kill9()

    shutil.rmtree(drives[1])
    drives[1].mkdir()
    assert server.start().client().get_object(Bucket="data", Key="small")["Body"].read() == b"small"


def test_loss_on_a_follower_is_repaired_and_counts_follow_deletes(tmp_path):
    cluster = Cluster(tmp_path, 3, 1)
    try:
        cluster.start().wait_until_whole()
        store(cluster.hosts[0])
        leads = [json.loads(host.admin("/cluster")[1])["hosts"][0]["leads"] for host in cluster.hosts]
        leader = cluster.hosts[leads.index(True)]
        damaged, other = (host for host in cluster.hosts if host is not leader)
        assert eventually(lambda: exit_status(leader) == 0, SECONDS)
        finish_scrub(damaged)
        damaged.stop()
        delete_segments(damaged.directories[0])
        damaged.start()
        assert eventually(lambda: exit_status(damaged) == 0 and exit_status(leader) == 0, SECONDS)
        other.kill9()
        assert_readable(leader)

        assert eventually(lambda: block_counts(damaged) == (len(KEYS), 0), SECONDS)
        leader.client().delete_object(Bucket="data", Key=KEYS[0])
        assert block_counts(damaged) == (len(KEYS) - 1, 0)
    finally:
        cluster.kill9()


def copy_while_running(server, source, target):
    os.kill(server.pid, signal.SIGSTOP)
    try:
        subprocess.run(["cp", "-a", source, target], check=True)
    finally:
        os.kill(server.pid, signal.SIGCONT)


def test_a_backup_whose_metadata_is_newer_than_its_data_is_never_called_healthy(new_server, tmp_path):
    drive, backup = tmp_path / "drive", tmp_path / "backup"
    server = new_server(drive).start().restart()  # the index now records that the drive is complete
    copy_while_running(server, drive, backup)
    store(server)
    shutil.rmtree(backup / "meta")
    copy_while_running(server, drive / "meta", backup / "meta")
    server.stop()
    restored = new_server(backup).start()

    def counts_the_loss():
        assert exit_status(restored) != 0
        return block_counts(restored) == (len(KEYS), len(KEYS))

    assert eventually(counts_the_loss, SECONDS)


@pytest.mark.parametrize("count", [2, 3])
def test_rolled_back_voters_do_not_erase_what_another_drive_has(new_server, tmp_path, count):
    drives = [tmp_path / f"d{number}" for number in range(count)]
    server = new_server(drives).start()
    assert eventually(lambda: exit_status(server) == 0, SECONDS)
    for drive in drives[:-1]:
        copy_while_running(server, drive / "meta", drive.with_suffix(".old"))
    store(server)
    server.stop()
    for drive in drives[:-1]:
        shutil.rmtree(drive / "meta")
        drive.with_suffix(".old").rename(drive / "meta")
    if count == 2:
        assert_readable(server.start(False))
        assert exit_status(server) != 0
        server.stop()
    else:
        with pytest.raises(NotStarted):
            server.start()
    assert "a replica that lacks committed changes" in server.log()
    shale("recover", "--accept-loss", *drives)
    assert_readable(server.start())


def swap_with_copies(drives):
    for drive in drives:
        spare = drive.rename(drive.with_suffix(".spare"))
        drive.with_suffix(".old").rename(drive)
        spare.rename(drive.with_suffix(".old"))


def test_a_refused_start_on_copies_leaves_the_originals_current(new_server, tmp_path):
    drives = [tmp_path / f"d{number}" for number in range(3)]
    server = new_server(drives).start()
    assert eventually(lambda: exit_status(server) == 0, SECONDS)
    for drive in drives[:2]:
        copy_while_running(server, drive, drive.with_suffix(".old"))
    store(server)
    server.kill9()
    swap_with_copies(drives[:2])
    for _ in range(2):
        with pytest.raises(NotStarted, match="lacks committed changes"):
            server.start()
    swap_with_copies(drives[:2])
    assert_readable(server.start())
    assert eventually(lambda: exit_status(server) == 0, SECONDS)


def test_a_recovery_does_not_count_the_votes_of_outdated_drives(new_server, tmp_path):
    drives = [tmp_path / f"d{number}" for number in range(3)]
    server = new_server(drives).start()
    store(server)
    assert eventually(lambda: exit_status(server) == 0, SECONDS)
    for drive in drives[:2]:
        copy_while_running(server, drive, drive.with_suffix(".old"))
    server.stop()
    swap_with_copies(drives[:2])
    shale("recover", "--accept-loss", *drives)
    assert_readable(server.start(False))


def test_a_recovery_skips_drives_that_have_lost_their_superblock(new_server, tmp_path):
    drives = [tmp_path / f"d{number}" for number in range(3)]
    server = new_server(drives).start()
    store(server)
    assert eventually(lambda: exit_status(server) == 0, SECONDS)
    server.stop()
    for drive in drives[:2]:
        (drive / "superblock").unlink()
    assert "has lost its superblock" in shale("recover", "--accept-loss", *drives)
    assert_readable(server.start(False))


def test_fsck_does_not_take_an_interrupted_split_for_a_loss(new_server, tmp_path):
    drive = tmp_path / "drive"
    server = new_server(drive, ["--reactors", "8"]).start()
    store(server)
    split(server, "data", KEYS[2])
    assert_readable(server)
    server.stop()
    (child,) = drive.glob("ranges/*/meta")
    pending = child.rename(drive / "meta" / f"split-{2:016x}-{1:016x}-{1:016x}")
    report = subprocess.run([BINARY, "fsck", drive], capture_output=True, text=True)
    assert report.returncode == 1 and "start the server once" in report.stdout
    shutil.rmtree(pending)
    assert subprocess.run([BINARY, "fsck", drive], capture_output=True).returncode == 2
