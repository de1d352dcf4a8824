"""Drives that run full, and are emptied again: no restart in between."""

import collections
import concurrent.futures
import contextlib
import os
import resource
import signal
import threading
import time

import pytest
from helpers.disk_space import SMALL, SPACE_SECONDS_MAX, Filler, delete_many, fill_except, long_key, put_many
from helpers.server import NotStarted, Server
from helpers.units import MIB
from helpers.wire import Connection, eventually, request

LARGE = bytes(range(256)) * 4096
FULL = (507, "InsufficientStorage")


@pytest.mark.full
@pytest.mark.soak
@pytest.mark.parametrize("kind", ["ext4", "btrfs"])
def test_a_disk_that_somebody_else_fills(loop_disk, tmp_path, kind):
    disk = loop_disk(2048, kind)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = Server(drive, tmp_path / "server.log").start()
    numbers = range(12000)
    try:
        assert request(server, "PUT", "bucket").status == 200
        for number in range(20):
            assert request(server, "PUT", "bucket", f"large{number}", body=LARGE).status == 200
        put_many(server, numbers)
        with Filler(disk.mount_point):
            assert eventually(lambda: request(server, "PUT", "bucket", "no", body=SMALL).status == 507)
            answer = request(server, "PUT", "bucket", "no", body=LARGE)
            assert (answer.status, answer.code) == FULL, answer
            assert "rejected (507)" in server.admin("/health/ready")[1]
            assert eventually(lambda: server.metrics()["shale_writes_state"] == 3)
            # More changes than the store of the metadata takes before it is written to the disk.
            for some in (numbers[:6000], numbers[6000:11900]):
                delete_many(server, some)
                assert request(server, "PUT", "bucket", "no", body=SMALL).status == 507
            for key in ("large0", "no"):  # this one may have found some space at first
                assert request(server, "DELETE", "bucket", key).status == 204
            assert request(server, "GET", "bucket", "large0").status == 404
            assert request(server, "GET", "bucket", "large1").body == LARGE
            assert request(server, "GET", "bucket", long_key(11999)).body == SMALL
            assert server.is_ready()
        written = eventually(
            lambda: request(server, "PUT", "bucket", "again", body=LARGE).status == 200, SPACE_SECONDS_MAX, 0.5
        )
        assert written, server.log()[:6000]
        assert server.admin("/health/ready") == (200, "ready\n")
        server.restart()
        assert request(server, "GET", "bucket", "again").body == LARGE
        keys = request(server, "GET", "bucket", query=[("list-type", "2")]).all("Contents/Key")
        assert keys == [long_key(n) for n in numbers[11900:]] + ["again"] + sorted(f"large{n}" for n in range(1, 20))
        server.stop()
    finally:
        server.kill9()


def halt_in_a_flush(server, store, writer):
    """Stops the process when it has written little of a new file of values."""
    known = set()
    while not writer.done():
        if new := set(store.glob("*.blob")) - known:
            server.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, server.process.pid, os.WSTOPPED)
            if any(path.exists() and path.stat().st_size < 16 * MIB for path in new):
                return
            server.process.send_signal(signal.SIGCONT)
            known |= new
        time.sleep(0.001)
    pytest.fail(f"no flush was caught in {writer.result()} objects")


def put_until(server, body, ends):
    """How many were taken."""
    count = 0
    with Connection(server, timeout=120) as connection:
        while count < 20000 and not ends.is_set():
            if connection.request("PUT", f"/bucket/{count}", body=body).status != 200:
                break
            count += 1
    return count


@pytest.mark.parametrize(("kind", "stops"), [("ext4", True), pytest.param("btrfs", False, marks=pytest.mark.full)])
def test_a_disk_that_is_filled_in_the_middle_of_a_flush(loop_disk, new_server, kind, stops):
    disk = loop_disk(1536, kind)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = new_server(drive).start()
    assert request(server, "PUT", "bucket").status == 200
    body, ends = LARGE[:16000], threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(put_until, server, body, ends)
        halt_in_a_flush(server, next(drive.glob("meta/state/*")), writer)
        ends.set()
        with Filler(disk.mount_point):
            server.process.send_signal(signal.SIGCONT)
            count = writer.result()
            assert eventually(lambda: request(server, "PUT", "bucket", "no", body=SMALL).status == 507)
            for number in range(20):
                assert request(server, "GET", "bucket", str(number)).body == body
                assert request(server, "DELETE", "bucket", str(number)).status == 204
                time.sleep(0.1)
            assert "meta: replica stopped" not in server.log()
            if stops:
                server.stop()
    if not stops:
        assert eventually(lambda: server.metrics()["shale_meta_flushes_total"] > 0, SPACE_SECONDS_MAX, 0.5)
        server.kill9()
    assert eventually(lambda: starts(server), SPACE_SECONDS_MAX, 0.5)
    assert request(server, "GET", "bucket", "19").status == 404
    for number in range(count - 1, 19, -7):
        assert request(server, "GET", "bucket", str(number)).body == body


def starts(server):
    """Or it waits for space, or says that it needs some."""
    try:
        server.start()
    except NotStarted as error:
        assert "exit status 1\n" in str(error) and "free some space in" in str(error), error
        return False
    except TimeoutError:
        return False
    return True


@pytest.mark.parametrize("kind", ["ext4", pytest.param("btrfs", marks=pytest.mark.full)])
def test_a_start_on_a_disk_that_somebody_else_filled(loop_disk, new_server, kind):
    disk = loop_disk(1536, kind)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = new_server(drive).start()
    assert request(server, "PUT", "bucket").status == 200
    put_many(server, range(1000))
    with Filler(disk.mount_point):
        assert eventually(lambda: request(server, "PUT", "bucket", "no", body=SMALL).status == 507)
        server.kill9()
        for _ in range(2):
            if starts(server):
                server.kill9()
    assert eventually(lambda: starts(server), SPACE_SECONDS_MAX, 0.5)
    for number in range(1000):
        assert request(server, "GET", "bucket", long_key(number)).body == SMALL


def test_an_object_larger_than_the_soft_limit_of_file_sizes(new_server):
    """Segments are: the limit is raised, or the kernel would end the process."""
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (MIB, hard))
    try:
        server = new_server().start()
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
    assert request(server, "PUT", "bucket").status == 200
    assert request(server, "PUT", "bucket", "key", body=LARGE * 8).status == 200
    assert request(server, "GET", "bucket", "key").body == LARGE * 8


def put_for(server, seconds, prefix):
    """Small and large objects, one after the other: {status: count}."""
    seen = collections.Counter()
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        for name, body in (("small", SMALL), ("large", LARGE)):
            seen[request(server, "PUT", "bucket", f"{prefix}-{name}-{seen.total()}", body=body).status] += 1
    return seen


def test_one_full_disk_of_three(loop_disk, new_server):
    """It counts as gone: the two others go on, and it is in use again when there is space."""
    disks = [loop_disk(1536) for _ in range(3)]
    server = new_server([disk.mount_point for disk in disks]).start()
    assert request(server, "PUT", "bucket").status == 200
    put_for(server, 1, "before")
    fill_except(disks[0], MIB)
    assert eventually(lambda: server.metrics()["shale_writes_state"] == 2), server.log()[:6000]
    put_for(server, 2, "turn")  # a leader that was writing to that disk hands over meanwhile
    seen = put_for(server, 4, "full")
    assert set(seen) == {200}, seen
    (disks[0].mount_point / "filler").unlink()
    assert eventually(lambda: server.metrics()["shale_writes_state"] == 1), server.log()[:6000]
    assert set(put_for(server, 1, "after")) == {200}
    assert eventually(lambda: server.metrics()["shale_voters_missing"] == 0)
    server.restart()
    for key in request(server, "GET", "bucket", query=[("list-type", "2")]).all("Contents/Key"):
        assert request(server, "GET", "bucket", key).body == (SMALL if "small" in key else LARGE)
    server.stop()


def test_rather_full_disks_while_others_are_gone(loop_disk, new_server):
    """Six disks over nine tenths full, and two are pulled: writes go on, and say that they are narrower."""
    disks = [loop_disk(4096) for _ in range(6)]
    server = new_server([disk.mount_point for disk in disks]).start()
    assert request(server, "PUT", "bucket").status == 200
    # A log that lacks its spare segments would take them out of what is left below.
    assert eventually(lambda: all(len(list(d.mount_point.glob("meta/log/segment-*"))) >= 3 for d in disks[:4]), 120)
    for disk in disks[:4]:
        fill_except(disk, 330 * MIB)  # 205 MiB are the reserve, and the metadata's log may take its next 64 now
    for disk in disks[4:]:
        disk.cut_power()

    def is_narrow():  # the server finds out by writing
        request(server, "PUT", "bucket", "first", body=LARGE)
        return server.metrics()["shale_writes_state"] == 2

    assert eventually(is_narrow, 30, 1), server.log()[:6000]
    assert "fewer drives" in server.admin("/health/ready")[1]
    for number in range(5):
        assert request(server, "PUT", "bucket", f"narrow{number}", body=LARGE).status == 200
        assert request(server, "GET", "bucket", f"narrow{number}").body == LARGE
    server.kill9()


def test_many_reactors_do_not_fill_a_small_drive(loop_disk, new_server):
    disk = loop_disk(1500)
    server = new_server([disk.mount_point], ["--reactors", "64"]).start()
    assert request(server, "PUT", "bucket").status == 200
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Connection(server, timeout=120)) for _ in range(64)]
        for number, connection in enumerate(connections):
            for size in (20_000, 300_000):
                assert connection.request("PUT", f"/bucket/{number}-{size}", body=LARGE[:size]).status == 200
    segments = list(disk.mount_point.rglob("*.seg"))
    assert len(segments) > 32
    assert sum(path.stat().st_blocks * 512 for path in segments) < 100 * MIB
