"""Inline objects on a drive that is close to its reserve: they get what is above it, and no more."""

import os
import time

import pytest
from helpers.disk_space import RESERVE_MIB, leave_free, log_is_settled
from helpers.server import run
from helpers.units import MIB
from helpers.wire import Connection, eventually

BODY = os.urandom(16000)


def start_on_small_disk(loop_disk, new_server, segment_mib, keys=()):
    disk = loop_disk(1100)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = new_server(drive, ["--raft-segment-size", str(segment_mib)]).start()
    with Connection(server) as connection:
        assert connection.request("PUT", "/small").status == 200
        put_all(connection, keys, b"body")
    return server, disk, drive


def start_near_reserve(loop_disk, new_server, segment_mib, usable_mib):
    server, disk, drive = start_on_small_disk(loop_disk, new_server, segment_mib)
    leave_free(disk, 300)  # so that the log gives up the segment of its first start
    time.sleep(11)  # a nearly full replica flushes once, ten seconds after its start, which would hide a fault
    assert eventually(lambda: log_is_settled(server, drive), 90)
    leave_free(disk, RESERVE_MIB + usable_mib)
    return server, disk


def put_all(connection, keys, body):
    for key in keys:
        answer = connection.request("PUT", f"/small/{key}", body=body)
        assert answer.status == 200, (key, answer)


def test_a_new_log_segment_does_not_make_the_drive_refuse_objects_that_fit(loop_disk, new_server):
    server, _ = start_near_reserve(loop_disk, new_server, segment_mib=16, usable_mib=15)
    with Connection(server) as connection:
        put_all(connection, range(4200), b"x")  # each takes a block of 4 KiB in the log, and little in the store
        assert server.metrics()["shale_meta_log_bytes_total"] > 16 * MIB
        # Slowly, so that the server looks at its free space while the log has a fourth segment.
        for number in range(15):
            time.sleep(0.1)
            put_all(connection, [f"late-{number}"], b"x")
    assert "rejected (507)" not in server.log()


def test_objects_that_are_not_flushed_yet_count_against_the_usable_space(loop_disk, new_server):
    server, disk = start_near_reserve(loop_disk, new_server, segment_mib=32, usable_mib=12)
    with Connection(server) as connection:
        put_all(connection, range(3 * MIB // len(BODY)), BODY)
        # Too little for a flush or a new log segment, so the file system reports no change.
        for number in range(10 * MIB // len(BODY)):
            if connection.request("PUT", f"/small/more-{number}", body=BODY).status != 200:
                break
        assert eventually(lambda: connection.request("PUT", "/small/last", body=b"x").status == 507, 5)
    assert eventually(lambda: server.metrics()["shale_writes_state"] == 3)

    # A stop gives up the spare segments, and the space that this frees is not for new objects.
    leave_free(disk, RESERVE_MIB - 8)
    server.restart()
    assert server.metrics()["shale_writes_state"] == 3
    with Connection(server) as connection:
        assert connection.request("PUT", "/small/restarted", body=BODY).status == 507


@pytest.mark.parametrize("end", ["stop", "kill9"])
def test_the_log_frees_the_segment_of_an_earlier_start_on_a_full_drive(loop_disk, new_server, end):
    """Every start takes a segment. If freeing one required spare space, restarts would use that space up for good."""
    server, disk, drive = start_on_small_disk(loop_disk, new_server, 16, ["kept", "deleted"])
    leave_free(disk, 300)
    assert eventually(lambda: log_is_settled(server, drive), 90)
    leave_free(disk, 1)
    assert eventually(lambda: (drive / "reserve").stat().st_size == 0), "the drive keeps its reserve file"
    leave_free(disk, 10)  # less than a segment
    with Connection(server) as connection:
        assert connection.request("DELETE", "/small/deleted").status == 204
    first_segment = min(drive.glob("meta/log/segment-*"))

    getattr(server, end)()
    server.start()

    assert eventually(lambda: not first_segment.exists(), 30)
    server.kill9()
    server.start()
    with Connection(server) as connection:
        assert connection.request("GET", "/small/kept").body == b"body"
        assert connection.request("GET", "/small/deleted").status == 404


@pytest.mark.parametrize("spare_kib", [32, 2048])
def test_a_server_starts_when_a_log_segment_barely_fits(loop_disk, new_server, spare_kib):
    server, disk, drive = start_on_small_disk(loop_disk, new_server, 16, ["kept", "deleted"])
    for number in range(4):  # the first starts use up the spare segments
        server.kill9()
        for ballast in disk.mount_point.glob("ballast-*"):
            ballast.unlink()
        run("sync", "--file-system", drive)
        leave_free(disk, 16 + spare_kib / 1024)
        server.start()
        with Connection(server) as connection:
            assert connection.request("GET", "/small/kept").body == b"body", number
    with Connection(server) as connection:
        assert connection.request("DELETE", "/small/deleted").status == 204
