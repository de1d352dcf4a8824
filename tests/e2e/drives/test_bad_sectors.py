"""One bad sector in the metadata of a single drive costs nothing (I730)."""

import os
import random
import shutil
import subprocess

import pytest
from helpers.bodies import incompressible
from helpers.damage import kind_of, written_blocks
from helpers.disk_space import fill_disk
from helpers.key_ranges import split
from helpers.problems import assert_problems, gauges
from helpers.server import Server, loop_disks_missing
from helpers.stalling_disk import StallingDisk
from helpers.wire import Connection, encode_path, eventually, request

SECTOR_BYTES = 4096
SIZES = [0, 300, 4096, 9000, 40_000]
BODIES = {f"{letter}{n}": incompressible(SIZES[n % len(SIZES)], n) for letter in "az" for n in range(15)}
ENCRYPTED = {"x-amz-server-side-encryption": "AES256"}  # under a key that follows from the seal key


def has_spares(log):
    """They repeat their headers."""
    segments = [one.read_bytes() for one in sorted(log.glob("segment-*"))]
    return len(segments) >= 3 and all(one[-SECTOR_BYTES:] == one[:SECTOR_BYTES] for one in segments[-2:])


def fill(server):
    """Two key ranges, with some changes in tables and the latest only in the log."""

    def put(keys):
        with Connection(server) as connection:
            for key in keys:
                body = BODIES.get(key, b"deleted")
                assert connection.request("PUT", encode_path("data", key), [], ENCRYPTED, body).status == 200

    assert request(server.start(), "PUT", "data").status == 200
    put([*list(BODIES)[::2], "deleted"])
    split(server, "data", "m")
    assert eventually(lambda: all(map(has_spares, server.directories[0].glob("**/meta/log"))), 30)
    put(list(BODIES)[1::2])
    assert request(server, "DELETE", "data", "deleted").status == 204
    server.kill9()


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    folder = tmp_path_factory.mktemp("sectors")
    (folder / "drive").mkdir()
    server = Server(folder / "drive", folder / "server.log")
    server.small_segments = False  # they then begin even smaller
    server.environment["SHALE_REACTORS"] = "8"  # for a split
    try:
        fill(server)
    finally:
        server.kill9()
    return folder / "drive"


def offsets_in(path):
    """Of the sectors that hold anything, the one behind each run of them, and the last."""
    size = path.stat().st_size
    wanted = {at + after for at in written_blocks(path) for after in (0, SECTOR_BYTES)}
    return sorted(at for at in wanted | {(size - 1) // SECTOR_BYTES * SECTOR_BYTES} if 0 <= at < size)


def places(drive, count, generator):
    """For each kind of file except the data, some of its sectors."""
    kinds = {}
    for path in sorted(drive.rglob("*")):
        relative = path.relative_to(drive)
        if path.is_file() and relative.parts[0] not in ("segments", "reserve", "reserve.start"):
            kinds.setdefault(kind_of(relative), []).extend((relative, at) for at in offsets_in(path))
    return [one for found in kinds.values() for one in generator.sample(found, min(count, len(found)))]


def copy(original, drive):
    shutil.rmtree(drive, ignore_errors=True)
    subprocess.run(["cp", "-a", "--sparse=always", original, drive], check=True)
    return drive


def overwrite(path, offset, make):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(make(min(SECTOR_BYTES, path.stat().st_size - offset)))


def check_all(server):
    with Connection(server) as connection:
        assert connection.request("GET", "/data", [("list-type", "2")]).all("Contents/Key") == sorted(BODIES)
        for key, body in BODIES.items():
            assert connection.request("GET", encode_path("data", key)).body == body, key
        assert connection.request("PUT", "/data/new", body=b"new").status == 200
        assert connection.request("DELETE", "/data/new").status == 204


def check_start(server, what):
    server.small_segments = False
    try:
        check_all(server.start())
    except Exception as error:
        raise AssertionError(f"{what}: {error}") from None
    finally:
        server.kill9()


@pytest.mark.parametrize("count", [1, pytest.param(1000, marks=[pytest.mark.full, pytest.mark.soak])])
def test_a_sector_of_zeros_or_noise_in_any_file_costs_nothing(original, new_server, tmp_path, count):
    generator = random.Random(count)
    server = new_server(tmp_path / "drive")
    for relative, offset in places(original, count, generator):
        make = generator.choice([bytes, generator.randbytes])
        overwrite(copy(original, tmp_path / "drive") / relative, offset, make)
        check_start(server, f"{make.__name__} at {offset} of {relative}")


def test_a_new_store_has_parity_from_its_first_write(new_server):
    server = new_server().start()
    assert request(server, "PUT", "data").status == 200
    server.kill9()
    overwrite(server.directories[0] / "meta/log/segment-0000000000000001", SECTOR_BYTES, bytes)
    assert request(server.start(), "HEAD", "data").status == 200


@pytest.mark.full
def test_an_unreadable_sector_in_any_file_costs_nothing(original, new_server, tmp_path):
    if why := loop_disks_missing():
        pytest.skip(why)
    disk = StallingDisk(tmp_path / "disk", 1024)
    server = new_server(disk.mount_point / "drive")
    try:
        for relative, offset in places(original, 1, random.Random(1)):
            drive = copy(original, disk.mount_point / "drive")
            with open(drive / relative, "r+b") as file:  # the copy has holes
                contents = file.read()
                os.pwrite(file.fileno(), contents, 0)
            disk.lose_sector(drive / relative, offset)
            with pytest.raises(OSError, match="Input/output error"):
                (drive / relative).read_bytes()
            check_start(server, f"{offset} of {relative}")
    finally:
        server.kill9()
        disk.close()


@pytest.mark.full
def test_a_host_with_one_drive_rejoins_with_a_damaged_host_file(new_cluster):
    host = new_cluster(3, drives=1).start().hosts[2]
    for _ in range(2):  # the start repairs it
        host.stop()
        overwrite(host.directories[0] / "host", 0, bytes)
        assert request(host.start(), "GET").status == 200


@pytest.mark.full
def test_a_repair_is_reported_and_lasts(original, new_server, tmp_path):
    drive = copy(original, tmp_path / "drive")
    table = max(drive.glob("ranges/**/*.sst"), key=lambda path: path.stat().st_size)
    contents = table.read_bytes()
    overwrite(table, 0, bytes)
    server = new_server(drive).start()
    check_all(server)
    assert_problems(server, "metadata_damaged")
    assert f"file={table}" in server.log()
    assert not table.exists() or table.read_bytes() == contents


def unprotected(server):
    metrics = server.metrics()
    return tuple(metrics[f'shale_meta_stores_unprotected{{store="{store}"}}'] for store in ("replica", "index"))


@pytest.mark.full
def test_a_full_drive_gives_up_parity_and_says_so(loop_disk, new_server):
    disk = loop_disk(256)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = new_server(drive).start()
    assert request(server, "PUT", "data").status == 200
    server.restart()
    assert list(drive.glob("meta/**/*.sst.parity"))
    assert gauges(server)["metadata_unprotected"] == 0
    fill_disk(disk)
    assert eventually(lambda: unprotected(server) == (1, 1), 30)
    assert eventually(lambda: not list(drive.rglob("*.parity")))
    (disk.mount_point / "filler").unlink()
    assert eventually(lambda: unprotected(server) == (0, 0), 30)
    assert all(table.with_suffix(".sst.parity").exists() for table in drive.glob("meta/**/*.sst"))


@pytest.mark.full
def test_a_held_upgrade_has_no_parity_in_the_log_and_says_so(new_server):
    assert_problems(new_server(flags=["--hold-upgrade"]).start(), "metadata_unprotected")
