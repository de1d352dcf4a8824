"""Several drives: any that the redundancy bears may go, stopped or running; the rest serves and rebuilds."""

import contextlib
import fcntl
import http.client
import itertools
import json
import os
import random
import shutil
import subprocess
import time

import pytest
from helpers.crashes import crash_many_times
from helpers.damage import damage, files_by_kind, written_blocks
from helpers.drives import directories_of, empty, wait_until_whole
from helpers.ledger import Crowd, write_of
from helpers.server import BINARY, LoopDisk, NotStarted, loop_disks_missing, run
from helpers.wire import eventually, request

WORKERS = 6
BIG = os.urandom(1 << 20) * 70  # more than one block
# Drives of a node -> how many may go at once.
BEARS = {2: 1, 3: 1, 4: 2, 5: 2, 6: 2}


def load(crowd, seconds):
    before = crowd.acknowledged
    crowd.begin()
    time.sleep(seconds)
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    assert crowd.acknowledged > before, "nothing was written"


def put_big(server, key="big"):
    assert request(server, "PUT", "large", key, body=BIG).status == 200


def check_big(server, key="big"):
    answer = request(server, "GET", "large", key)
    assert answer.status == 200, answer
    assert answer.body == BIG


def begin(server):
    server.start()
    for bucket in ("bucket", "large"):
        assert request(server, "PUT", bucket).status == 200
    crowd = Crowd(server, "bucket", WORKERS)
    load(crowd, 1.0)
    put_big(server)
    return crowd


def check_and_write(server, crowd, key):
    crowd.check()
    check_big(server)
    load(crowd, 0.5)
    put_big(server, key)


SETS = {count: list(itertools.combinations(range(count), BEARS[count])) for count in BEARS}
STOPPED = [(3, (0,)), (6, (0, 1))]


def emptied_while_stopped(server, gone):
    crowd = begin(server)
    server.stop()
    for index in gone:
        empty(server.directories[index])
    server.start()
    check_and_write(server, crowd, "again")
    wait_until_whole(server)
    others = [index for index in range(len(server.directories)) if index not in gone][: len(gone)]
    server.stop()
    for index in others:
        empty(server.directories[index])
    server.start()
    crowd.check()
    check_big(server)
    check_big(server, "again")
    wait_until_whole(server)
    server.stop()


@pytest.mark.parametrize("count, gone", STOPPED)
def test_drives_emptied_while_stopped(new_server, tmp_path, count, gone):
    emptied_while_stopped(new_server(directories_of(tmp_path, count), ["--auto-recover"]), gone)


@pytest.mark.full
@pytest.mark.parametrize(
    "count, gone",
    [
        # The full suite tries the first and the last drives of each layout, and the soak all others.
        pytest.param(count, gone, marks=() if gone in (sets[0], sets[-1]) else pytest.mark.soak)
        for count, sets in SETS.items()
        for gone in sets
        if count > 2
    ],
)
def test_any_drives_emptied_while_stopped(new_server, tmp_path, count, gone):
    emptied_while_stopped(new_server(directories_of(tmp_path, count), ["--auto-recover"]), gone)


@pytest.mark.full
def test_a_returning_drive_that_cannot_be_opened_is_logged_once(new_server, tmp_path):
    server = new_server(directories_of(tmp_path, 3)).start()
    server.stop()
    drive = server.directories[1]
    away = drive.rename(tmp_path / "away")
    server.start()
    with open(away / "superblock") as superblock:
        fcntl.flock(superblock, fcntl.LOCK_EX)
        away.rename(drive)
        assert eventually(lambda: "in use by another server" in server.log(), 60)
        time.sleep(3)  # the directory is checked every second
        assert server.log().count("in use by another server") == 1
    assert eventually(lambda: "a missing drive is back" in server.log(), 60)


@pytest.mark.full
def test_a_replacement_that_is_too_small_is_refused_once(new_server, loop_disk, tmp_path):
    server = new_server(directories_of(tmp_path, 3)).start()
    server.client().create_bucket(Bucket="large")
    put_big(server)
    run("mount", "--bind", loop_disk(32).mount_point, server.directories[1])
    try:
        assert eventually(lambda: "too small" in server.log(), 60)
        time.sleep(3)  # the directory is checked every second
        assert server.log().count("too small") == 1
        assert [entry.name for entry in server.directories[1].iterdir()] == ["lost+found"]
        check_big(server)
    finally:
        run("umount", "--lazy", server.directories[1])
    empty(server.directories[1])
    assert eventually(lambda: "a drive was emptied" in server.log(), 60)
    wait_until_whole(server)
    server.stop()


@pytest.mark.parametrize("count", [pytest.param(3, marks=pytest.mark.full), 6])
def test_a_drive_emptied_while_running(new_server, tmp_path, count):
    server = new_server(directories_of(tmp_path, count))
    crowd = begin(server)
    crowd.tolerate(500, 503)  # a request that was under way may have to be repeated
    crowd.begin()
    empty(server.directories[1])
    time.sleep(2)
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    crowd.tolerate()
    check_and_write(server, crowd, "again")
    wait_until_whole(server)
    server.stop()
    for index in range(BEARS[count]):
        empty(server.directories[2 - index if count == 3 else 3 + index])
    server.start()
    crowd.check()
    check_big(server)
    check_big(server, "again")
    server.stop()


def test_one_more_lost_than_promised(new_server, tmp_path):
    """No start over it; when the operator insists: errors, never wrong bytes."""
    server = new_server(directories_of(tmp_path, 6))
    crowd = begin(server)
    server.stop()
    for index in (0, 2, 4):
        empty(server.directories[index])
    with pytest.raises(NotStarted) as refused:
        server.start()
    assert "--accept-loss" in str(refused.value)
    assert not list(server.directories[0].iterdir()), "a refused start formats nothing"
    checked = fsck(server)
    assert checked.returncode == 2, checked.stdout + checked.stderr
    assert "lost object=large/big " in checked.stdout, "fsck says what is lost"
    recovered = subprocess.run([BINARY, "meta", "recover", *server.directories], capture_output=True, text=True)
    assert recovered.returncode == 1, "two of five voters may have missed something"
    assert "--accept-loss" in recovered.stdout + recovered.stderr
    run(BINARY, "meta", "recover", "--accept-loss", *server.directories)
    server.flags = ["--accept-loss"]
    server.start()
    check_no_wrong_bytes(server, crowd)
    assert request(server, "GET", "large", "big").status in (500, 503)
    load(Crowd(server, "bucket", 1), 0.5)
    server.stop()


def check_no_wrong_bytes(server, crowd):
    for worker in crowd.workers:
        for key, entry in worker.entries.items():
            try:
                answer = request(server, "GET", "bucket", key)
            except http.client.IncompleteRead:  # what is lost lay behind what was sent already
                continue
            assert answer.status in (200, 404, 500, 503), answer
            if answer.status == 200:
                assert write_of(answer) in entry.allowed(), f"wrong bytes of {key}"


@pytest.mark.parametrize("gone", [0, pytest.param(1, marks=pytest.mark.full)])
def test_one_of_two_drives_emptied(new_server, tmp_path, gone):
    """With the learner's drive nothing but its copies goes; with that of the only voter, writes wait for the operator."""
    server = new_server(directories_of(tmp_path, 2))
    crowd = begin(server)
    server.kill9()
    empty(server.directories[gone])
    server.start(ready=False)
    crowd.check()
    check_big(server)
    if request(server, "PUT", "large", "new", body=b"x").status == 503:
        assert "shale recover --accept-loss" in server.log()
        server.stop()
        run(BINARY, "meta", "recover", *server.directories)
        server.start()
    check_and_write(server, crowd, "again")
    wait_until_whole(server)
    server.stop()
    empty(server.directories[1 - gone])
    server.start(ready=False)
    crowd.check()
    check_big(server)
    check_big(server, "again")
    server.stop()


def test_without_a_quorum_it_reads(new_server, tmp_path):
    """Two of four gone: everything is read, nothing written, and every refusal says what to do."""
    server = new_server(directories_of(tmp_path, 4))
    crowd = begin(server)
    server.stop()
    for index in (0, 3):
        empty(server.directories[index])
    server.start(ready=False)
    assert "shale recover" in server.log()
    crowd.check()
    check_big(server)
    assert request(server, "PUT", "bucket", "new", body=b"x").status == 503
    assert request(server, "DELETE", "large", "big").status == 503
    for path in ("/scrub", f"/drives/drain?id={drives_of(server)[0]['id']}"):
        status, text = server.admin(path, "POST")
        assert status == 503 and "shale recover" in text, text
    server.stop()


def drives_of(server):
    return json.loads(server.admin("/drives")[1])["drives"]


@pytest.mark.parametrize("method, path, status", [
    ("POST", "/drives/drain", 400),
    ("POST", "/drives/drain?id=xyz", 400),
    ("POST", "/drives/undrain?name=1", 400),
    ("POST", "/drives/drain?id=" + 32 * "0", 404),
    ("GET", "/drives/drain", 405),
    ("POST", "/drives", 405),
    ("DELETE", "/scrub", 405),
    ("GET", "/drives/none", 404),
])  # fmt: skip
def test_the_admin_port_refuses(server, method, path, status):
    before = drives_of(server)
    answered, text = server.admin(path, method)
    assert answered == status, text
    assert text.strip(), "a refusal says why"
    assert [drive["state"] for drive in drives_of(server)] == [drive["state"] for drive in before]


def test_a_directory_is_added_later(new_server, tmp_path):
    """1 drive grows to 2, 3 and 6: new blocks get the better redundancy, nothing is copied by hand."""
    folders = directories_of(tmp_path, 6)
    server = new_server(folders[:1])
    crowd = begin(server)
    for count in (2, 3, 6):
        server.stop()
        server.directories = list(reversed(folders[:count]))  # their order does not matter
        server.start()
        crowd.check()
        load(crowd, 0.5)
        put_big(server, f"of {count}")
        wait_until_whole(server)
    check_big(server, "of 2")
    server.stop()
    for index in (1, 4):
        empty(folders[index])
    server.start()
    check_big(server, "of 6")
    server.stop()


def test_a_directory_of_another_node_is_refused(new_server, tmp_path):
    folders = directories_of(tmp_path, 4)
    for pair in (folders[:2], folders[2:]):
        new_server(pair).start().stop()
    server = new_server([folders[0], folders[1], folders[2]])
    with pytest.raises(NotStarted) as refused:
        server.start()
    assert str(folders[2]) in str(refused.value)
    assert new_server(folders[:2]).start()


def test_an_old_copy_of_a_drive_is_not_used(new_server, tmp_path):
    server = new_server(directories_of(tmp_path, 6))
    crowd = begin(server)
    server.stop()
    copy = tmp_path / "copy"
    run("cp", "-a", "--sparse=always", server.directories[3], copy)
    server.start()
    load(crowd, 1.0)
    server.stop()
    shutil.rmtree(server.directories[3])
    copy.rename(server.directories[3])
    server.start()
    assert "outdated copy" in server.log()
    crowd.check()
    check_big(server)
    server.stop()


def test_a_replaced_drive_that_is_given_again_returns(new_server, tmp_path):
    folders = directories_of(tmp_path, 3)
    server = new_server(folders)
    server.start()
    server.stop()
    former = folders[2].rename(tmp_path / "former")
    folders[2].mkdir()
    server.start()
    wait_until_whole(server)
    server.stop()
    assert "a lost drive is back" not in server.log()

    server = new_server([*folders, former])
    server.start()
    assert f"a lost drive is back directory={former}" in server.log()
    assert str(former) in server.admin("/drives")[1]
    wait_until_whole(server)
    server.stop()
    assert "no damage found" in run(BINARY, "fsck", *folders, former)


@pytest.mark.parametrize("cycles", [5, pytest.param(20, marks=pytest.mark.full)])
def test_crashes_of_six_drives(new_server, tmp_path, cycles):
    crash_many_times(new_server(directories_of(tmp_path, 6)), cycles)


def fsck(server):
    return subprocess.run([BINARY, "fsck", *server.directories], capture_output=True, text=True)


def scrub(server):
    assert server.admin("/scrub", "POST")[0] == 202
    assert eventually(lambda: not json.loads(server.admin("/scrub")[1])["running"], seconds=120)


def damage_a_live_shard(server, drive):
    """Damage at random may hit only what was deleted, and one drive of six has no replica: nothing to mend then."""
    older = set(drive.rglob("*.seg"))
    server.start()
    assert request(server, "PUT", "large", "kept", body=BIG[: 16 << 20]).status == 200
    server.stop()
    segment = max(set(drive.rglob("*.seg")) - older, key=lambda path: len(written_blocks(path)))
    blocks = written_blocks(segment)
    with open(segment, "r+b") as file:
        file.seek(blocks[len(blocks) // 2])
        file.write(b"\xa5" * 4096)


@pytest.mark.full
def test_a_record_whose_header_was_overwritten_is_no_damage_once_it_is_replaced(new_server, tmp_path):
    server = new_server(directories_of(tmp_path, 6)).start()
    assert request(server, "PUT", "large").status == 200
    for number in range(40):
        assert request(server, "PUT", "large", str(number), body=BIG[:200_000]).status == 200
    server.stop()
    segment = max(server.directories[0].rglob("*.seg"), key=lambda path: len(written_blocks(path)))
    with open(segment, "r+b") as file:
        data = file.read(4 << 20)
        magic = data[8192:8196]  # of the first record, which follows the segment's header
        file.seek(next(at for at in range(8192 + 4096, len(data), 4096) if data.startswith(magic, at)))
        file.write(b"\xa5" * 4096)
    assert fsck(server).returncode == 1
    server.start()
    scrub(server)
    wait_until_whole(server)
    server.stop()
    checked = fsck(server)
    assert checked.returncode == 0, checked.stdout


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.full) for seed in range(1, 6))])
def test_damage_in_every_kind_of_file_of_one_drive(new_server, tmp_path, seed):
    """All is read bit for bit; scrubbing and the rebuilding of the replica mend it, and both are counted."""
    generator = random.Random(seed)
    server = new_server(directories_of(tmp_path, 6))
    crowd = begin(server)
    server.restart()
    load(crowd, 0.5)
    server.stop()
    drive = server.directories[seed]
    damage_a_live_shard(server, drive)
    damaged = [(name, damage(drive / name, generator)) for name in map(generator.choice, files_by_kind(drive).values())]
    server.start()
    crowd.check()
    check_big(server)
    scrub(server)
    wait_until_whole(server)
    crowd.check()
    metrics = server.metrics()
    # A read may find it before the scrub does.
    counters = ("shale_scrub_repairs_total", "shale_repair_blocks_total", "shale_meta_replicas_rebuilt_total")
    assert sum(metrics[name] for name in counters) > 0, damaged
    server.stop()
    checked = fsck(server)
    assert checked.returncode == 0, f"{damaged}\n{checked.stdout}{checked.stderr}"


# Drives that fail


@pytest.fixture
def six_disks(tmp_path):
    if why := loop_disks_missing():
        pytest.skip(why)
    disks = []
    try:
        for i in range(6):
            (tmp_path / f"disk{i}").mkdir()
            disks.append(LoopDisk(tmp_path / f"disk{i}", 1200))
        yield disks
    finally:
        for disk in disks:
            disk.close()


def test_power_cuts_of_six_disks(new_server, six_disks):
    server = new_server([disk.mount_point for disk in six_disks])
    crowd = begin(server)
    crowd.tolerate(500, 503, 507)  # the disks go one after the other
    for _ in range(3):
        crowd.begin()
        time.sleep(0.5)
        for disk in six_disks:
            disk.cut_power()
        server.kill9()
        crowd.end()
        assert not crowd.errors, crowd.errors[0]
        for disk in six_disks:
            disk.unmount()
            disk.mount()
        server.start()
        crowd.check()
    check_big(server)
    server.stop()


def fail_with_errors(disk):
    disk.cut_power()


def fail_read_only(disk):
    run("mount", "-o", "remount,abort", disk.mount_point)  # as ext4 does by itself after an error


def fail_full(disk):
    free = os.statvfs(disk.mount_point)
    with open(disk.mount_point / "filler", "wb") as filler, contextlib.suppress(OSError):  # the server was faster
        os.posix_fallocate(filler.fileno(), 0, free.f_bavail * free.f_frsize - (1 << 20))


@pytest.mark.parametrize("fail", [fail_with_errors, pytest.param(fail_read_only, marks=pytest.mark.full), fail_full])
def test_a_disk_fails_while_running(new_server, six_disks, fail):
    server = new_server([disk.mount_point for disk in six_disks])
    crowd = begin(server)
    crowd.tolerate(500, 503)
    crowd.begin()
    time.sleep(0.3)
    fail(six_disks[0])
    time.sleep(2)
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    crowd.tolerate()
    check_and_write(server, crowd, "again")
    server.stop()
    if fail is not fail_full:
        six_disks[0].unmount()
        six_disks[0].mount()
    server.start()
    crowd.check()
    check_big(server, "again")
    server.stop()
