"""shale fsck and shale extract on drives whose blocks were re-encoded, completely or in part."""

import json
import shutil
import urllib.parse

import pytest
from helpers.commands import shale_bytes
from helpers.offline import expected, extract_all, fsck, make_drives
from helpers.server import Server
from helpers.wire import eventually, request

pytestmark = pytest.mark.full

BLOCKS = 7  # of the objects in `expected`
MODES = pytest.mark.parametrize("flags", [[], ["--no-metadata"]], ids=["metadata", "records"])


def profiles(server):
    found = set()
    for key in expected():
        status, text = server.admin(f"/where?bucket=bucket&key={urllib.parse.quote(key)}")
        assert status == 200, text
        found |= {(place["data_shards"], place["parity_shards"]) for place in json.loads(text)["places"]}
    return found


def extract_blocks(drives, flags):
    extract_all(drives, flags, but=("empty", "inline") if flags else (), verified=not flags)


@pytest.fixture(scope="module")
def grown(tmp_path_factory):
    """A copy of one drive with 1+0 blocks, and the three drives that it then grew into."""
    folder = tmp_path_factory.mktemp("reencoded")

    def stop_when_freed(server):
        assert eventually(lambda: server.metrics()["shale_storage_shards_punched_total"] == 5, 60)
        server.stop()

    drives = make_drives(folder, 1, stop_when_freed)
    before = shutil.copytree(drives[0], folder / "before")
    for name in ("drive-1", "drive-2"):
        (folder / name).mkdir()
        drives.append(folder / name)
    server = Server(drives, folder / "grown.log", ["--rebalance-delay", "1"])
    try:
        server.start()
        assert eventually(lambda: profiles(server) == {(2, 1)}, 120, 0.5)
        assert eventually(lambda: server.metrics()["shale_storage_shards_punched_total"] >= BLOCKS, 60)
        for key, body in expected().items():
            assert request(server, "GET", "bucket", key).body == body
        server.stop()
    finally:
        server.kill9()
    return before, drives


@MODES
def test_reencoded_drives_are_healthy_and_any_two_suffice(grown, flags):
    _, drives = grown
    status, found, errors = fsck(*flags, *drives)
    summary = found["summary"][0]
    assert (status, summary["blocks"], summary["whole"], summary["orphans"]) == (0, BLOCKS, BLOCKS, 0), errors
    extract_blocks(drives[1:], flags)


def without_metadata(drive, folder):
    return shutil.copytree(drive, folder / drive.name, ignore=shutil.ignore_patterns("meta"))


@MODES
def test_the_partial_copy_of_an_interrupted_job_is_no_loss(grown, flags, tmp_path):
    before, drives = grown
    halfway = [before, without_metadata(drives[1], tmp_path)]  # one of the two shards that a new copy needs
    status, found, errors = fsck(*flags, *halfway)
    summary = found["summary"][0]
    assert (status, summary["blocks"], summary["whole"], summary["orphans"]) == (0, BLOCKS, BLOCKS, BLOCKS), errors
    extract_blocks(halfway, flags)
    _, _, errors = shale_bytes("extract", *flags, "-o", "-", *halfway, "bucket/many blocks")
    assert "several writes" not in errors
    assert "gaps" not in errors


def test_metadata_from_before_the_reencoding_still_finds_the_objects(grown, tmp_path):
    before, drives = grown
    old = shutil.copytree(before, tmp_path / "old", ignore=shutil.ignore_patterns("*.seg"))
    extract_all([old, *(without_metadata(drive, tmp_path) for drive in drives[1:])])
