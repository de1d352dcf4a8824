"""A file system of 64 MiB is a usable drive, and an empty store is small: docs/internals/drive-space.md."""

import concurrent.futures
import itertools
import os
import random
import shutil
import threading

import pytest
from helpers.bodies import dense, incompressible
from helpers.commands import exit_status
from helpers.crashes import cut_and_check
from helpers.disk_space import Filler
from helpers.drives import directories_of
from helpers.ledger import Crowd
from helpers.server import run
from helpers.uploads import begin, chunk, stream, stream_until_refused
from helpers.voters import has_replica
from helpers.wire import Connection, allocated_bytes, eventually, request

MIB = 1 << 20


@pytest.fixture
def small(loop_disk, new_server):
    disk = loop_disk(64)
    server = new_server(disk.mount_point).start()
    assert request(server, "PUT", "bucket").status == 200
    return disk, server


def fill(server, body, first=0):
    """Returns the number of the first object that is refused."""
    with Connection(server, timeout=120) as connection:
        for number in itertools.count(first):
            status = connection.request("PUT", f"/bucket/{number}", body=body).status
            if status != 200:
                assert status == 507
                return number


def delete(server, numbers):
    client = server.client()
    for at in range(0, len(numbers), 500):
        keys = [{"Key": str(number)} for number in numbers[at : at + 500]]
        assert not client.delete_objects(Bucket="bucket", Delete={"Objects": keys}).get("Errors")


def test_an_empty_store_is_small_and_its_reserve_grows_with_it(new_server):
    server = new_server()
    server.small_segments = False
    drive = server.start().directories[0]
    assert eventually(lambda: len(list(drive.glob("meta/log/segment-*"))) == 3)
    assert allocated_bytes(drive, "**/*") < 16 * MIB
    assert request(server, "PUT", "bucket").status == 200
    assert request(server, "PUT", "bucket", "key", body=incompressible(12 * MIB)).status == 200
    assert eventually(lambda: (drive / "reserve").stat().st_size >= 12 * MIB)


@pytest.mark.parametrize("size", [MIB, *(pytest.param(size, marks=pytest.mark.full) for size in (16000, 3500))])
def test_it_holds_32_mib_again_after_it_was_filled_and_emptied(small, size):
    _, server = small
    body = os.urandom(size)
    for _ in range(2):
        ends = [0]

        def has_enough(ends=ends):
            ends.append(fill(server, body, ends[-1]))
            return ends[-1] * size >= 32 * MIB

        assert eventually(has_enough, 90, 1), ends
        server.restart()
        assert request(server, "GET", "bucket", str(ends[-1] - 1)).body == body
        delete(server, range(ends[-1]))


@pytest.mark.full
@pytest.mark.soak
@pytest.mark.parametrize("restarts", [False, True])
def test_a_replica_that_has_outgrown_it_is_copied_anew_beside_larger_drives(loop_disk, new_server, tmp_path, restarts):
    disk = loop_disk(64).mount_point
    server = new_server([*directories_of(tmp_path, 2), disk]).start()
    assert eventually(lambda: has_replica(disk) and exit_status(server) == 0, 90)
    assert request(server, "PUT", "bucket").status == 200

    def put(number):  # its attributes are never packed
        headers = {"x-amz-meta-filler": os.urandom(900).hex()}
        assert request(server, "PUT", "bucket", key_of(number), headers=headers).status == 200

    def key_of(number):
        return random.Random(number).randbytes(500).hex()

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(put, range(25_000)))
    assert shutil.disk_usage(disk).free < 8 * MIB
    if restarts:  # the start takes the last of the space
        server.restart().restart().restart()
    delete(server, list(map(key_of, range(25_000))))
    assert eventually(lambda: shutil.disk_usage(disk).free > 32 * MIB, 90), shutil.disk_usage(disk)
    assert eventually(lambda: has_replica(disk) and exit_status(server) == 0, 90)
    assert request(server.restart(), "PUT", "bucket", "key", body=os.urandom(MIB)).status == 200


def test_a_stream_of_unknown_length_fits(small):
    _, server = small
    body = os.urandom(10 * MIB)
    assert stream(server, "bucket", "key", body).status == 200
    server.kill9()
    assert request(server.start(), "GET", "bucket", "key").body == body


def test_streams_wait_for_the_space_of_those_that_they_replaced(small):
    _, server = small
    body = os.urandom(3 * MIB)
    assert [stream(server, "bucket", "key", body).status for _ in range(30)] == [200] * 30
    assert request(server, "GET", "bucket", "key").body == body


def test_open_streams_take_space_in_proportion_to_their_bytes(small):
    _, server = small
    half, count = os.urandom(2 * MIB), 6
    all_are_open = threading.Barrier(count)

    def upload(number):
        with Connection(server) as connection:
            begin(connection, "bucket", str(number))
            connection.send(chunk(half))
            all_are_open.wait(60)
            connection.send(chunk(half) + chunk(b""))
            return connection.read_answer("PUT").status

    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        assert list(pool.map(upload, range(count))) == [200] * count
    server.kill9()
    server.start()
    assert all(request(server, "GET", "bucket", str(number)).body == 2 * half for number in range(count))


@pytest.mark.full
def test_a_stream_that_outgrows_the_drive_is_refused_and_leaves_nothing(small):
    _, server = small
    assert stream_until_refused(server, "bucket", 128)[0].status == 507
    assert eventually(lambda: stream(server, "bucket", "key", incompressible(32 * MIB)).status == 200, 30)


@pytest.mark.full
def test_it_deletes_and_starts_although_another_program_has_filled_it(small):
    disk, server = small
    for number in range(200):
        assert request(server, "PUT", "bucket", str(number), body=incompressible(200 * number)).status == 200
    with Filler(disk.mount_point):
        assert eventually(lambda: request(server, "PUT", "bucket", "no", body=b"x").status == 507)
        delete(server, range(100))
        server.kill9()
    run("sh", "-c", 'cat /dev/zero > "$0" || sync "$0"', disk.mount_point / "other")
    server.start()
    delete(server, range(100, 199))
    (disk.mount_point / "other").unlink()
    assert eventually(lambda: request(server, "PUT", "bucket", "again", body=incompressible(MIB)).status == 200, 60)
    assert [request(server, "GET", "bucket", key).status for key in ("0", "198", "199")] == [404, 404, 200]


@pytest.mark.full
def test_power_cuts_lose_nothing_while_it_fills(small):
    disk, server = small
    crowd = Crowd(server, "bucket", 4, bodies=dense)
    crowd.tolerate(507)
    moments = random.Random(9)
    for _ in range(10):
        cut_and_check(disk, server, crowd, moments.uniform(0.5, 2))
    assert crowd.acknowledged > 100, "too little was written to show anything"
    server.stop()


@pytest.mark.full
def test_it_uses_a_file_system_that_has_grown(loop_disk, new_server, tmp_path):
    drive = tmp_path / "memory"
    drive.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", drive)
    server = new_server(drive)
    server.small_segments = False
    try:
        assert request(server.start(), "PUT", "bucket").status == 200
        assert fill(server, incompressible(MIB)) >= 32
        run("mount", "-o", "remount,size=2g", drive)
        assert eventually(lambda: (drive / "reserve").stat().st_size == 32 * MIB)
        assert request(server, "PUT", "bucket", "large", body=incompressible(70 * MIB)).status == 200
    finally:
        server.kill9()
        run("umount", "--lazy", drive)
