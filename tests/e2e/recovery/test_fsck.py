"""shale fsck and shale extract over the drives of a stopped server: nothing changes, nothing wrong comes out, losses are named."""

import os
import re
import shutil
import subprocess

import pytest
from helpers.commands import shale_bytes
from helpers.damage import find_bytes, flip
from helpers.ledger import content
from helpers.offline import PARTS, expected, extract_all, fingerprint, fsck, make_drives
from helpers.server import BINARY, Server
from helpers.units import MIB
from helpers.wire import eventually, request

DELETED_BLOCKS = 5  # by `fill`


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    return make_drives(tmp_path_factory.mktemp("fsck"), 1, Server.stop)[0]


@pytest.fixture
def drive(original, tmp_path):
    shutil.copytree(original, tmp_path / "drive")
    return tmp_path / "drive"


def test_a_whole_drive_is_whole_and_stays_as_it_was(drive):
    before = fingerprint(drive)
    status, found, errors = fsck(drive)
    assert status == 0, (found, errors)
    summary = found["summary"][0]
    assert summary["objects"] == len(expected())
    # "many blocks" has two, and each part is one of its own
    assert summary["blocks"] == summary["whole"] == 1 + 1 + 2 + len(PARTS)
    assert summary["lost"] == summary["degraded"] == summary["damage"] == summary["objects_lost"] == 0
    assert "damage" not in found and "block" not in found
    extract_all([drive])
    assert fingerprint(drive) == before


def test_lines_for_people_end_with_the_result(drive):
    status, out, _ = shale_bytes("fsck", drive)
    assert status == 0
    assert out.decode().splitlines()[-1].endswith('result="no damage found" exit=0')


def test_a_running_server_is_left_alone(new_server):
    server = new_server().start()
    status, out, errors = shale_bytes("fsck", *server.directories)
    assert (status, out) == (3, b"")
    assert "in use: stop the server first" in errors
    status, out, errors = shale_bytes("extract", "-o", "-", *server.directories, "bucket/key")
    assert (status, out) == (3, b"")
    assert request(server, "PUT", "bucket").status == 200


@pytest.mark.parametrize("arguments", [
    ("fsck",), ("fsck", "--unknown", "/tmp"), ("fsck", "--memory", "none", "/tmp"), ("fsck", "--tmp"), ("extract", "/tmp"),
    ("extract", "/tmp", "nokey"), ("extract", "--write-id", "7", "/tmp", "bucket/key"), ("extract", "--json", "/tmp", "b/k"),
    ("extract", "-r", "/tmp", "b"), ("extract", "-r", "-o", "-", "/tmp", "b"),
    ("extract", "-r", "--list", "-o", "x", "/tmp", "b"),
])  # fmt: skip
def test_bad_arguments_are_refused(arguments):
    status, out, errors = shale_bytes(*arguments)
    assert (status, out) == (3, b"") and errors.startswith("shale: ")


def test_what_is_no_drive_is_refused(tmp_path, drive):
    for directories in ([tmp_path / "missing"], [tmp_path], [drive, drive]):
        status, out, errors = shale_bytes("fsck", *directories)
        assert (status, out) == (3, b"") and "shale: " in errors


def test_what_was_acknowledged_before_a_kill_is_there(tmp_path):
    drives = make_drives(tmp_path, 1, Server.kill9)
    status, found, errors = fsck(*drives)
    assert status == 0, (found, errors)
    assert found["summary"][0]["objects"] == len(expected())
    extract_all(drives)


def test_a_changed_block_is_a_lost_object(drive, tmp_path):
    body = expected()["folder/megabytes"]
    path, at = find_bytes(drive, body[MIB : MIB + 4096])
    flip(path, at)
    status, found, _ = fsck(drive)
    assert status == 2
    [damage] = found["damage"]
    assert damage["file"] == str(path) and damage["offset"] < at
    [lost] = found["lost"]
    assert lost["object"] == "bucket/folder/megabytes" and (lost["offset"], lost["bytes"]) == (0, len(body))
    assert found["summary"][0]["lost"] == found["summary"][0]["objects_lost"] == 1
    target = tmp_path / "out"
    status, _, errors = shale_bytes("extract", "-o", target, drive, "bucket/folder/megabytes")
    assert status == 2 and not target.exists()
    assert f"lost: bytes 0 to {len(body) - 1} " in errors
    status, _, errors = shale_bytes("extract", "--holes", "-o", target, drive, "bucket/folder/megabytes")
    assert status == 2 and target.read_bytes() == bytes(len(body))
    extract_all([drive], but=["folder/megabytes"])


@pytest.mark.parametrize("flags", [(), ("--no-metadata",)])
def test_holes_are_where_the_lost_block_was(drive, tmp_path, flags):
    body = expected()["many blocks"]
    path, at = find_bytes(drive, body[9 * MIB : 9 * MIB + 4096])
    flip(path, at)
    target = tmp_path / "out"
    status, _, errors = shale_bytes("extract", *flags, "-o", target, drive, "bucket/many blocks")
    assert status == 2 and not target.exists()
    assert f"lost: bytes 0 to {64 * MIB - 1} " in errors
    status, _, _ = shale_bytes("extract", *flags, "--holes", "-o", target, drive, "bucket/many blocks")
    assert status == 2
    assert target.read_bytes() == bytes(64 * MIB) + body[64 * MIB :]


def test_a_file_takes_its_name_when_it_is_whole(drive, tmp_path):
    status = subprocess.run([str(BINARY), "extract", str(drive), "bucket/folder/megabytes"], cwd=tmp_path).returncode
    assert status == 0
    assert (tmp_path / "megabytes").read_bytes() == expected()["folder/megabytes"]
    assert not (tmp_path / "megabytes.partial").exists()


def test_a_segment_that_is_gone_takes_its_objects_with_it(drive):
    path, _ = find_bytes(drive, expected()["many blocks"][:4096])
    path.unlink()
    status, found, _ = fsck(drive)
    assert status == 2
    assert {"bucket/many blocks", "bucket/folder/megabytes"} <= {lost["object"] for lost in found["lost"]}
    extract_all([drive], but={lost["object"].split("/", 1)[1] for lost in found["lost"]})


def test_without_metadata_the_records_say_whose_they_are(drive):
    shutil.rmtree(drive / "meta")
    status, found, _ = fsck(drive)
    assert status == 2 and "no readable replica" in found["metadata"][0]["what"]
    assert found["summary"][0]["lost"] == 0 and found["summary"][0]["blocks"] >= 7
    small = ["empty", "inline", "one block"]
    extract_all([drive], but=small, verified=False)
    status, out, errors = shale_bytes("extract", "-o", "-", drive, "bucket/inline")
    assert (status, out) == (2, b"") and "found only through the metadata" in errors
    # Two writes of it are there when the first was not collected yet; the newest is not told by a clock.
    status, out, errors = shale_bytes("extract", "--list", drive, "bucket/one block")
    assert status == 0
    for line in out.decode().splitlines():
        write_id = line.split("write_id=")[1].split()[0]
        status, out, _ = shale_bytes("extract", "--write-id", write_id, "-o", "-", drive, "bucket/one block")
        assert status == 1 and out in (expected()["one block"], content(99, 100_000))


def listed(*arguments):
    """{key: bytes} of a listing that must succeed."""
    status, out, errors = shale_bytes("extract", "--list", *arguments)
    assert status == 0, errors
    found = re.findall(r'^object key=(?:"(.*)"|(\S+)) bytes=(\d+) \w+=\d{4}-\d\d-\d\dT[\d:]{8}Z$', out.decode(), re.M)
    assert len(found) == len(out.splitlines()), out
    return {quoted or plain: int(size) for quoted, plain, size in found}


def test_buckets_and_prefixes_are_listed(drive):
    sizes = {key: len(body) for key, body in expected().items()}
    assert listed(drive, "bucket") == listed(drive, "bucket/") == sizes
    assert listed(drive, "bucket/folder/") == {"folder/megabytes": sizes["folder/megabytes"]}
    assert listed(drive, "bucket/fol") == {"folder/megabytes": sizes["folder/megabytes"]}
    assert shale_bytes("extract", "--list", drive, "bucket/none")[0] == 2
    assert shale_bytes("extract", "--list", drive, "other")[0] == 2
    shutil.rmtree(drive / "meta")
    large = {key: size for key, size in sizes.items() if size > 16 << 10}
    found = listed(drive, "bucket")
    assert found.items() >= large.items()
    assert all(key.startswith("gone ") for key in found.keys() - large.keys())


def test_a_lost_block_is_named_by_its_records_too(drive):
    shutil.rmtree(drive / "meta")
    path, at = find_bytes(drive, content(*PARTS[1])[:4096])
    flip(path, at)
    status, found, _ = fsck(drive)
    assert status == 2
    [block] = found["block"]
    assert (block["object"], block["part"], block["file"]) == ("bucket/parts/of it", 2, str(path))
    # The last record of a segment may also be one that a crash cut off.
    assert block["state"] in ("lost", "lost or never finished")


def test_the_metadata_says_what_was_deleted(drive):
    status, out, errors = shale_bytes("extract", "-o", "-", drive, "bucket/gone 4")
    assert (status, out) == (2, b"") and "object not found" in errors


def test_a_replica_that_was_set_aside_is_read_on_request(drive):
    aside = (drive / "meta").rename(drive / "meta.old-1")
    status, out, errors = shale_bytes("extract", "--metadata", aside, "-o", "-", drive, "bucket/inline")
    assert (status, out) == (0, expected()["inline"]), errors
    for flags, complaint in [
        (["--metadata", drive / "meta"], "no usable replica"),
        (["--metadata", aside, "--no-metadata"], "cannot use --metadata with"),
    ]:
        status, out, errors = shale_bytes("extract", *flags, "-o", "-", drive, "bucket/parts/of it")
        assert status == 3 and not out and complaint in errors


def log_segments(drive):
    return sorted((drive / "meta/log").iterdir())


def check_repairable(drive):
    status, found, _ = fsck(drive)
    [damage] = found["damage"]
    assert (status, damage["file"], damage["sectors"]) == (1, str(drive / "meta"), 1)
    assert shale_bytes("extract", "-o", "-", drive, "bucket/inline")[:2] == (0, expected()["inline"])


def test_damage_of_the_log_is_told_with_its_place(drive):
    """The store has it all, but what the log said after this place is gone."""
    path = log_segments(drive)[0]
    flip(path, 4096 + 100)
    check_repairable(drive)
    flip(path, 4096 + 4096 + 100)  # the parity of that batch
    status, found, _ = fsck(drive)
    assert status == 2
    [damage] = found["damage"]
    assert (damage["file"], damage["offset"]) == (str(path), 4096)
    assert "damaged" in found["metadata"][0]["what"]
    extract_all([drive], verified=False)


def test_a_damaged_identity_leaves_the_records(drive):
    flip(drive / "meta/identity", 20)
    check_repairable(drive)
    flip(drive / "meta/identity-copy", 20)
    status, found, _ = fsck(drive)
    assert status == 2 and found["damage"][0]["file"] == str(drive / "meta/identity")
    extract_all([drive], but=["empty", "inline", "one block"], verified=False)


def test_a_damaged_store_is_damage(drive):
    [state] = (drive / "meta/state").iterdir()
    tables = sorted(state.glob("*.sst"))
    assert tables, "a stop flushes the store"
    flip(tables[-1], 10)
    check_repairable(drive)
    flip(tables[-1], 10)
    for table in tables:
        flip(table.with_suffix(".sst.parity"), 0)
        for offset in range(100, table.stat().st_size - 1000, 2000):
            flip(table, offset)
        flip(table, 10)
    status, found, _ = fsck(drive)
    assert status == 2 and any("replica is unusable" in damage["what"] for damage in found["damage"])


def test_a_damaged_superblock_does_not_stop_it(drive):
    for copy in range(4):
        flip(drive / "superblock", copy * 32768 + 50)
        status, found, errors = fsck(drive)
        assert status == 1, (found, errors)
        assert len(found["damage"]) == copy + 1
    extract_all([drive])


def test_nothing_stays_behind_in_the_temporary_directory(drive, tmp_path):
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    assert fsck("--tmp", temporary, drive)[0] == 0
    assert shale_bytes("extract", "--tmp", temporary, "--list", drive, "bucket/inline")[0] == 0
    process = subprocess.Popen([str(BINARY), "fsck", "--tmp", str(temporary), str(drive)], stdout=subprocess.DEVNULL)
    process.terminate()
    assert process.wait(60) in (0, 3, -15)  # -15: before it took the signal
    assert os.listdir(temporary) == []


def test_too_little_memory_is_said(drive):
    status, _, errors = shale_bytes("fsck", "--tmp", drive / "superblock", drive)
    assert status == 3 and "--tmp" in errors


# --- the index ---


def stop_after_rebuilding_the_index(new_server, drive):
    shutil.rmtree(drive / "index")
    server = new_server([drive]).start()
    assert eventually(lambda: "the index is rebuilt" in server.log())
    server.stop()


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        former = file.read(len(data))
        file.seek(offset)
        file.write(data)
    return former


@pytest.mark.parametrize("offset, phrase", [(4096, "marks an intact record as damaged"), (0, "lacks an intact record")])
def test_an_intact_record_that_the_index_hides_is_reported(new_server, drive, offset, phrase):
    """While the index is rebuilt, the record's payload or header reads as zeros."""
    body = expected()["one block"]
    path, at = find_bytes(drive, body[:4096])
    header = at - 4096
    former = overwrite(path, header + offset, bytes(4096))
    stop_after_rebuilding_the_index(new_server, drive)
    assert "index" not in fsck(drive)[1]
    overwrite(path, header + offset, former)

    before = fingerprint(drive)
    status, found, _ = fsck(drive)
    [line] = found["index"]
    assert (status, line["file"], line["offset"]) == (1, str(path), header) and phrase in line["what"]
    assert (found["summary"][0]["index_faults"], found["summary"][0]["objects_lost"]) == (1, 0)
    assert ("index" in fsck("--no-metadata", drive)[1]) == (offset > 0), "only the metadata says what is live"
    assert shale_bytes("extract", "-o", "-", drive, "bucket/one block")[:2] == (0, body)
    assert fingerprint(drive) == before
    stop_after_rebuilding_the_index(new_server, drive)
    assert fsck(drive)[0] == 0


def test_a_row_without_its_record_is_reported(drive):
    path, at = find_bytes(drive, expected()["one block"][:4096])
    overwrite(path, at - 4096, bytes(6 * 4096))
    status, found, _ = fsck(drive)
    [line] = found["index"]
    assert (status, line["file"], line["offset"]) == (2, str(path), at - 4096) and "not there" in line["what"]


def test_a_damaged_index_is_reported_and_a_missing_one_is_not(drive):
    for table in drive.glob("index/*/*.sst"):
        flip(table, 10)
    status, found, _ = fsck(drive)
    assert status == 1 and ["nothing is lost" in line["what"] for line in found["index"]] == [True]
    for parity in drive.glob("index/*/*.parity"):
        parity.unlink()
    status, found, _ = fsck(drive)
    assert status == 1 and ["cannot be read" in line["what"] for line in found["index"]] == [True]
    extract_all([drive])
    (drive / "index/damaged").touch()
    assert fsck(drive)[0] == 0
    shutil.rmtree(drive / "index")
    assert fsck(drive)[0] == 0 and not (drive / "index").exists()


def test_an_index_that_a_kill_left_behind_is_no_fault(new_server, drive):
    """It has the row of a record that was punched, and lacks that of a new one."""
    server = new_server([drive]).start()
    path, at = find_bytes(drive, expected()["one block"][:4096])
    assert request(server, "PUT", "bucket", "one block", body=content(7, 50_000)).status == 200
    assert eventually(lambda: path.read_bytes()[at - 4096 : at] == bytes(4096) if path.exists() else True, 60)
    server.kill9()
    status, found, _ = fsck(drive)
    assert status == 0 and "index" not in found, found
    assert shale_bytes("extract", "-o", "-", drive, "bucket/one block")[:2] == (0, content(7, 50_000))


# --- several drives ---


def stop_when_freed(server):
    """Without metadata, a deleted block that is freed on only some of the drives looks degraded."""
    assert eventually(lambda: server.metrics()["shale_storage_shards_punched_total"] == 3 * DELETED_BLOCKS)
    server.stop()


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    drives = make_drives(tmp_path_factory.mktemp("fsck-three"), 3, stop_when_freed)
    status, found, errors = fsck("--no-metadata", *drives)
    assert status == 0, (found, errors)
    return drives


@pytest.mark.parametrize("missing", [0, *(pytest.param(index, marks=pytest.mark.full) for index in (1, 2))])
def test_two_of_three_drives_have_everything(three, missing):
    rest = [drive for index, drive in enumerate(three) if index != missing]
    named = any((drive / "meta/identity").exists() for drive in rest)
    status, found, errors = fsck(*rest)
    assert status == (1 if named else 2), (found, errors)
    summary = found["summary"][0]
    assert summary["lost"] == summary["objects_lost"] == 0 and summary["degraded"] > 0
    assert found["not_given"][0]["directory"] == str(three[missing])
    if named:
        extract_all(rest)
    extract_all(rest, flags=["--no-metadata"], but=["empty", "inline", "one block"], verified=False)


def test_three_drives_are_whole(three):
    status, found, errors = fsck(*three)
    assert status == 0, (found, errors)
    assert found["summary"][0]["blocks"] == found["summary"][0]["whole"]


def test_one_of_three_drives_has_lost_something(three):
    status, found, _ = fsck(three[0])
    assert status == 2 and found["summary"][0]["lost"] > 0


def test_damage_on_one_of_three_is_told_and_harmless(three, tmp_path):
    drives = [tmp_path / drive.name for drive in three]
    for source, target in zip(three, drives):
        shutil.copytree(source, target)
    for segment in (drives[1] / "segments").iterdir():
        if segment.stat().st_size > 16384:
            flip(segment, 8192 + 4096 + 10)
    status, found, errors = fsck(*drives)
    assert status == 1, (found, errors)
    assert found["damage"] and found["summary"][0]["lost"] == 0
    assert all(block["state"] == "degraded" for block in found["block"])
    extract_all(drives)
