"""A disk that is full of small objects: what is deleted makes room for others at once."""

import base64
import hashlib
import os
import re
import threading
from pathlib import Path

import pytest
from wire import Connection

DISK_MIB = 1100
KEEP_MIB = 330  # of the disk for small objects, when the rest is filled
WRITERS = 4
IN_BLOB_FILES = 16000  # an object size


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


def free_mib(disk):
    status = os.statvfs(disk.mount_point)
    return status.f_bavail * status.f_frsize >> 20


def store_bytes_written(server):
    """By the metadata store. The log and the segments use io_uring, which this counter leaves out."""
    counters = Path(f"/proc/{server.process.pid}/io").read_text()
    return int(re.search(r"wchar: (\d+)", counters)[1])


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


def delete(server, keys):
    with Connection(server) as connection:
        for at in range(0, len(keys), 1000):
            objects = "".join(f"<Object><Key>{key}</Key></Object>" for key in keys[at : at + 1000])
            body = f"<Delete><Quiet>true</Quiet>{objects}</Delete>".encode()
            digest = base64.b64encode(hashlib.md5(body).digest()).decode()
            answer = connection.request("POST", "/small", [("delete", "")], {"content-md5": digest}, body)
            assert answer.status == 200, answer
            assert b"<Error>" not in answer.body


# In the metadata, with its larger and its smaller values, and in segments.
@pytest.mark.parametrize(
    "size", [IN_BLOB_FILES, *(pytest.param(size, marks=pytest.mark.full) for size in (3000, 40000))]
)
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
        assert store_bytes_written(server) / (size * len(keys)) < 2.5
    gone = keys[::2]
    delete(server, gone)

    def write(writer):
        body = os.urandom(size)
        with Connection(server) as connection:
            for number in range(writer, len(gone) * 7 // 10, WRITERS):
                answer = connection.request("PUT", f"/small/again-{number}", body=body)
                assert answer.status == 200, (number, len(gone), free_mib(disk), answer)

    each(WRITERS, write)
    server.stop()
