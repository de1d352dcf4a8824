"""A disk that is full of small objects: what is deleted makes room for others at once."""

import contextlib
import os
import re
import threading
import time
from pathlib import Path

import pytest
from helpers.disk_space import delete_keys, free_mib, leave_free, log_is_settled
from helpers.wire import Connection, eventually, live_files

DISK_MIB = 1100
KEEP_MIB = 330  # of the disk for small objects, when the rest is filled
WRITERS = 4
IN_BLOB_FILES = 16000  # an object size
LARGE_DISK_MIB = 17000  # on which one compaction takes all of TABLE_KEYS
TABLE_KEYS = [f"{number:05}" for number in range(32000)]
TABLE_BODY = os.urandom(3900)  # too small for a blob file


def each(count, work):
    """work(number) at the same time; the first failure is raised here."""
    errors = []

    def run(number):
        try:
            work(number)
        except BaseException as error:  # noqa: BLE001 - it is raised by the caller's thread
            errors.append(error)

    threads = [threading.Thread(target=run, args=(number,)) for number in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]


def bytes_written(task):
    return int(re.search(r"wchar: (\d+)", (task / "io").read_text())[1])


def store_bytes_written(server):
    """By the threads that flush and compact. They end with their jobs, and then only the process's counter has
    their bytes. Without io_uring that includes all data, so the other threads are subtracted."""
    process = Path(f"/proc/{server.process.pid}")
    written = bytes_written(process)
    for thread in (process / "task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if not (thread / "comm").read_text().startswith(("rocksdb:", "meta-flush")):
                written -= bytes_written(thread)
    return written


def fill(server, disk, size):
    """Keys of objects of `size` bytes, written until the disk takes no more."""
    big = os.urandom(8 << 20)
    with Connection(server) as connection:
        number = 0
        while free_mib(disk) > KEEP_MIB:
            assert connection.request("PUT", f"/small/big-{number}", body=big).status == 200
            number += 1
    keys = [[] for _ in range(WRITERS)]

    def write(writer):
        body = os.urandom(size)
        with Connection(server) as connection:
            key = f"{writer}-0"
            while (answer := connection.request("PUT", f"/small/{key}", body=body)).status == 200:
                keys[writer].append(key)
                key = f"{writer}-{len(keys[writer])}"
            assert answer.status == 507, answer

    each(WRITERS, write)
    return [key for some in keys for key in some]


# In the metadata, with its larger and its smaller values, and in segments.
@pytest.mark.full
@pytest.mark.soak
@pytest.mark.parametrize("size", [IN_BLOB_FILES, 3000, 40000])
def test_deleted_small_objects_make_room_at_once(loop_disk, new_server, size):
    disk = loop_disk(DISK_MIB)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = new_server(drive)
    server.start()
    with Connection(server) as connection:
        assert connection.request("PUT", "/small").status == 200
    keys = fill(server, disk, size)
    if size == IN_BLOB_FILES:
        # Nothing has been deleted, so a copy of the objects would gain nothing and take the last space.
        assert 0.5 < store_bytes_written(server) / (size * len(keys)) < 2.5
    gone = keys[::2]
    delete_keys(server, gone)

    def write(writer):
        body = os.urandom(size)
        with Connection(server) as connection:
            for number in range(writer, len(gone) * 7 // 10, WRITERS):
                answer = connection.request("PUT", f"/small/again-{number}", body=body)
                assert answer.status == 200, (number, len(gone), free_mib(disk), answer)

    each(WRITERS, write)
    server.stop()


def table_mib(drive):
    return sum(live_files(drive, "meta/state/*/*.sst", lambda path: path.stat().st_size)) >> 20


def store_is_idle(server):
    written = store_bytes_written(server)
    time.sleep(2)
    return store_bytes_written(server) - written < 1 << 20


def start_with_tables(disk, new_server):
    """A server whose tables hold TABLE_KEYS and have settled, and its drive."""
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = new_server(drive, ["--raft-segment-size", "16"]).start()

    def write(writer):
        with Connection(server) as connection:
            for key in TABLE_KEYS[writer::WRITERS]:
                assert connection.request("PUT", f"/small/{key}", body=TABLE_BODY).status == 200

    with Connection(server) as connection:
        assert connection.request("PUT", "/small").status == 200
    each(WRITERS, write)
    server.restart()  # flushes the store
    leave_free(disk, 300)
    assert eventually(lambda: log_is_settled(server, drive) and store_is_idle(server), 90)
    return server, drive


def assert_kept(server):
    with Connection(server) as connection:
        for key in TABLE_KEYS[::200]:
            assert connection.request("GET", f"/small/{key}").body == TABLE_BODY


@pytest.mark.full
@pytest.mark.soak
def test_deleted_rows_are_freed_although_the_rest_exceeds_the_free_space(loop_disk, new_server):
    disk = loop_disk(DISK_MIB)
    server, drive = start_with_tables(disk, new_server)
    before_mib = table_mib(drive)
    leave_free(disk, before_mib // 2)

    delete_keys(server, TABLE_KEYS[1::4])
    assert eventually(lambda: table_mib(drive) < before_mib * 0.8, 60), (table_mib(drive), before_mib)
    assert_kept(server)


@pytest.mark.full
@pytest.mark.soak
def test_rows_whose_compaction_did_not_fit_are_freed_after_more_deletes(loop_disk, new_server):
    disk = loop_disk(LARGE_DISK_MIB)
    server, drive = start_with_tables(disk, new_server)
    before_mib = table_mib(drive)
    leave_free(disk, 1)
    assert eventually(lambda: free_mib(disk) > 100), "the drive keeps its reserve file"
    leave_free(disk, before_mib // 3)

    for keys in (TABLE_KEYS[1::32], TABLE_KEYS[1::2]):  # in every table, and too few for the rest to fit
        delete_keys(server, keys)
        assert eventually(lambda: all(store_is_idle(server) for _ in range(3)), 60), "a compaction is repeated"

    gone = [key for number, key in enumerate(TABLE_KEYS) if number % 4 != 0]
    for batch in range(50):  # each is enough for a flush, and all are too few for the rest to fit
        delete_keys(server, gone[batch::80])
        time.sleep(1)
    delete_keys(server, gone)
    assert eventually(lambda: table_mib(drive) < before_mib // 2, 60), (table_mib(drive), before_mib, free_mib(disk))
    assert_kept(server)
