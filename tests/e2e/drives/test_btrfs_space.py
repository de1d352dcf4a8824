"""On btrfs a punch frees nothing while any part of its extent is in use. Deletes must make room all the same."""

import os

import pytest
from helpers.disk_space import delete_keys, free_mib
from helpers.server import run
from helpers.wire import Connection, allocated_bytes, eventually, request

pytestmark = pytest.mark.full

MIB = 1 << 20
SIZE = 900_000


def start_on_btrfs(loop_disk, new_server, left_mib):
    """A server on a disk of which all but `left_mib` belongs to somebody else."""
    disk = loop_disk(1100, "btrfs")
    drive = disk.mount_point / "drive"
    run("btrfs", "subvolume", "create", drive)
    server = new_server(drive).start()
    run("fallocate", "-l", (free_mib(disk) - left_mib) * MIB, disk.mount_point / "other")
    run("sync", "-f", drive)
    with Connection(server) as connection:
        assert connection.request("PUT", "/small").status == 200
    return disk, server


def body_of(noise, number):
    return noise[number : number + (SIZE if number % 3 else 30_000)]


def fill(server, noise):
    with Connection(server) as connection:
        for number in range(5000):
            response = connection.request("PUT", f"/small/{number}", body=body_of(noise, number))
            if response.status != 200:
                assert response.status == 507, response
                return number
    raise AssertionError("the disk does not fill up")


def merge_extents(server):
    """Lay the segments out as earlier releases did, in extents that many records share."""
    server.stop()
    for path in (server.directories[0] / "segments").iterdir():
        content = path.read_bytes()
        os.truncate(path, 0)
        run("sync", "-f", path)
        with open(path, "r+b") as file:
            for offset in range(0, len(content), 16 * MIB):
                os.posix_fallocate(file.fileno(), offset, min(16 * MIB, len(content) - offset))
            file.write(content)
    run("sync", "-f", server.directories[0])
    server.start()


def room_mib(disk, server):
    """Free space, plus that of the metadata, whose log grows in steps of 64 MiB."""
    return free_mib(disk) + allocated_bytes(server.directories[0], "meta/**/*") // MIB


def check_odd_objects(server, noise, count):
    with Connection(server) as connection:
        for number in range(1, count, 2):
            assert connection.request("GET", f"/small/{number}").body == body_of(noise, number), number


@pytest.mark.soak
@pytest.mark.parametrize("shared_extents", [True, False])
def test_deleting_every_second_object_makes_room(loop_disk, new_server, noise, shared_extents):
    disk, server = start_on_btrfs(loop_disk, new_server, 600)
    count = fill(server, noise)
    if shared_extents:
        merge_extents(server)
    run("sync", "-f", disk.mount_point)
    before = room_mib(disk, server)
    delete_keys(server, range(0, count, 2))
    deleted_mib = sum(len(body_of(noise, number)) for number in range(0, count, 2)) // MIB
    assert deleted_mib > 50

    def has_room():
        check_odd_objects(server, noise, 40)
        return room_mib(disk, server) > before + deleted_mib * 0.8

    assert eventually(has_room, 60), (before, deleted_mib, room_mib(disk, server))
    keys = [f"new-{number}" for number in range(deleted_mib // 8)]

    def put_the_rest():
        while keys and request(server, "PUT", "small", keys[-1], body=noise[:SIZE]).status == 200:
            keys.pop()
        return not keys

    assert eventually(put_the_rest, 60), len(keys)
    check_odd_objects(server, noise, count)
    assert server.metrics()["shale_storage_corrupt_cells_total"] == 0


def test_new_records_share_no_extents(loop_disk, new_server, noise):
    """Too few are deleted for a compaction, so only the punches can return their space."""
    disk, server = start_on_btrfs(loop_disk, new_server, 430)
    count = fill(server, noise)
    run("sync", "-f", disk.mount_point)
    before = room_mib(disk, server)
    gone = range(1, count, 15)
    delete_keys(server, gone)
    assert eventually(lambda: room_mib(disk, server) >= before + len(gone) * SIZE * 0.8 / MIB, 60)
    assert server.metrics()["shale_storage_compacted_bytes_total"] == 0


def test_compaction_pauses_when_a_snapshot_holds_the_space(loop_disk, new_server, noise):
    disk, server = start_on_btrfs(loop_disk, new_server, 500)
    count = fill(server, noise)
    assert count > 150  # the gain is judged only once 32 MiB have been copied
    run("truncate", "-s", "-150M", disk.mount_point / "other")  # without room to copy into, nothing is compacted
    run("btrfs", "subvolume", "snapshot", "-r", server.directories[0], disk.mount_point / "snapshot")
    delete_keys(server, range(0, count, 2))
    assert eventually(lambda: "no space was freed" in server.log(), 60)
    check_odd_objects(server, noise, count)
