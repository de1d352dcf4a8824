"""Two of six drives have failed, and a mistake hits a third. Whatever fsck can reconstruct is served."""

import os
import shutil
import subprocess

import pytest
from helpers.drives import directories_of, empty, wait_until_whole
from helpers.releases import release
from helpers.server import BINARY, run
from helpers.voters import has_replica
from helpers.wire import eventually, request

OBJECTS = {f"k{i}": os.urandom(5_000_000 if i == 0 else 100_000) for i in range(8)}
SECONDS = 60


def fill(server):
    """Returns three drives of the stopped server that the metadata can do without."""
    server.start()
    assert request(server, "PUT", "data").status == 200
    for key, body in OBJECTS.items():
        assert request(server, "PUT", "data", key, body=body).status == 200
    assert eventually(lambda: sum(map(has_replica, server.directories)) == min(5, len(server.directories)), SECONDS)
    wait_until_whole(server)
    server.stop()
    return sorted(server.directories, key=has_replica)[:3]


def serves_all(server):
    return all(request(server, "GET", "data", key).body == body for key, body in reversed(OBJECTS.items()))


@pytest.mark.parametrize("version", [None, pytest.param(12, marks=[pytest.mark.full, pytest.mark.soak])])
def test_a_healthy_drive_is_swapped_and_put_back(new_server, tmp_path, version):
    server = new_server(directories_of(tmp_path, 6))
    current = server.wrapper
    server.wrapper = release(version) if version else current
    *failed, healthy = fill(server)
    for drive in failed:
        shutil.rmtree(drive)
    server.start()
    pulled = healthy.rename(tmp_path / "pulled")
    healthy.mkdir(exist_ok=True)
    assert eventually((healthy / "index").exists, SECONDS)
    assert request(server, "GET", "data", "k1").status >= 500
    server.stop()
    shutil.rmtree(healthy)
    pulled.rename(healthy)
    if version:
        locked_out = new_server(server.directories, flags=["--accept-loss"])
        locked_out.wrapper = server.wrapper
        assert not serves_all(locked_out.start())
        locked_out.stop()

    server.wrapper = current
    assert serves_all(server.start())
    for drive in failed:
        drive.mkdir()
    assert eventually(lambda: all((drive / "segments").exists() for drive in failed), SECONDS)
    wait_until_whole(server)
    server.stop()
    assert "no damage found" in run(BINARY, "fsck", *server.directories)


def test_fsck_counts_the_shards_on_replaced_drives(new_server, tmp_path):
    server = new_server(directories_of(tmp_path, 3))
    first, second, kept = fill(server)
    pulled = []
    for drive in (first, second):
        pulled.append(drive.rename(drive.with_suffix(".pulled")))
        drive.mkdir()
        wait_until_whole(server.start())
        server.stop()
    report = subprocess.run([BINARY, "fsck", *pulled, kept], capture_output=True, text=True)
    assert "all data can be reconstructed" in report.stdout


def files_of(drive):
    files = (path for path in drive.rglob("*") if path.is_file() and drive / "index" not in path.parents)
    return {path: path.stat().st_mtime_ns for path in files}


@pytest.mark.parametrize("mistake", ["outdated", "no superblock"])
def test_a_drive_that_is_out_of_service_is_only_read(new_server, tmp_path, mistake):
    server = new_server(directories_of(tmp_path, 6))
    *failed, third = fill(server)
    if mistake == "outdated":
        run("cp", "-a", "--sparse=always", third, tmp_path / "copy")
        server.start().stop()
        shutil.rmtree(third)
        (tmp_path / "copy").rename(third)
    else:
        (third / "superblock").unlink()
    for drive in failed:
        shutil.rmtree(drive)
    attached = [drive for drive in server.directories if drive.exists()]
    report = subprocess.run([BINARY, "fsck", *attached], capture_output=True, text=True)
    assert "can be reconstructed" in report.stdout, report
    before = files_of(third)
    assert serves_all(server.start())
    assert eventually(lambda: server.metrics()["shale_blocks_unreadable"] > 0, SECONDS)

    for drive in failed:
        drive.mkdir()
    assert eventually(lambda: server.metrics()["shale_blocks_unreadable"] == 0, SECONDS)
    assert files_of(third) == before
    empty(third)
    wait_until_whole(server)
    assert serves_all(server)
