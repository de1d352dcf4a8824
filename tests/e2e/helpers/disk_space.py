"""Fills a disk, with objects or as another program would, and empties it again."""

import base64
import concurrent.futures
import contextlib
import hashlib
import os
import threading

import pytest

from helpers.units import MIB
from helpers.wire import Connection, encode_path, live_files

RESERVE_MIB = 128  # of a drive under 2.5 GiB (docs/operate/drives.md)
SMALL = b"x" * 100  # travels in the metadata
SPACE_SECONDS_MAX = 60  # btrfs tells what was freed at its next commit, up to 30 s later


def free_mib(disk):
    status = os.statvfs(disk.mount_point)
    return status.f_bavail * status.f_frsize >> 20


def fill_disk(disk):
    """A failed fallocate keeps what it could get, which is everything."""
    with open(disk.mount_point / "filler", "wb") as file, contextlib.suppress(OSError):
        os.posix_fallocate(file.fileno(), 0, disk.image.stat().st_size)


def fill_except(disk, left):
    """Somebody else's file, but for `left` bytes."""
    free = os.statvfs(disk.mount_point)
    with open(disk.mount_point / "filler", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, free.f_bavail * free.f_frsize - left)


def leave_free(disk, mib):
    status = os.statvfs(disk.mount_point)
    with open(disk.mount_point / f"ballast-{mib}", "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, status.f_bavail * status.f_frsize - int(mib * MIB))


class Filler:
    """Another program that takes every byte that is free, at once and again and again."""

    def __init__(self, folder):
        self.path = folder / "filler"
        self.ends = threading.Event()
        self.refused = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def run(self):
        piece = bytes(MIB)
        with open(self.path, "wb", buffering=0) as file:
            with contextlib.suppress(OSError):
                free = os.statvfs(self.path)
                os.posix_fallocate(file.fileno(), 0, (free.f_bavail * free.f_frsize) - MIB)
            file.seek(0, os.SEEK_END)
            while not self.ends.is_set():
                try:
                    file.write(piece)
                except OSError:
                    self.refused.set()
                    self.ends.wait(0.02)

    def __enter__(self):
        self.thread.start()
        if not self.refused.wait(SPACE_SECONDS_MAX):  # btrfs can take long to fill
            self.__exit__()
            pytest.fail("the disk does not become full")
        return self

    def stop(self):
        """It keeps what it has."""
        self.ends.set()
        self.thread.join()

    def __exit__(self, *_):
        self.stop()
        self.path.unlink()


def long_key(number):
    return f"{number:05}-" + "k" * 1000  # so that deletes change much


def put_many(server, numbers):
    def put(some):
        with Connection(server, timeout=120) as connection:
            for number in some:
                answer = connection.request("PUT", encode_path("bucket", long_key(number)), body=SMALL)
                assert answer.status == 200, answer

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(put, (numbers[i::4] for i in range(4))))


def delete_many(server, numbers):
    client = server.client()
    for at in range(0, len(numbers), 1000):
        keys = [{"Key": long_key(number)} for number in numbers[at : at + 1000]]
        answer = client.delete_objects(Bucket="bucket", Delete={"Objects": keys, "Quiet": True})
        assert not answer.get("Errors"), answer["Errors"][0]


def delete_keys(server, keys):
    with Connection(server) as connection:
        for at in range(0, len(keys), 1000):
            objects = "".join(f"<Object><Key>{key}</Key></Object>" for key in keys[at : at + 1000])
            body = f"<Delete><Quiet>true</Quiet>{objects}</Delete>".encode()
            digest = base64.b64encode(hashlib.md5(body).digest()).decode()
            answer = connection.request("POST", "/small", [("delete", "")], {"content-md5": digest}, body)
            assert answer.status == 200, answer
            assert b"<Error>" not in answer.body


def log_is_settled(server, drive):
    """One segment is in use, and its two spares are ready."""
    return server.metrics()["shale_meta_log_segments"] == 1 and len(live_files(drive, "meta/**/segment-*")) == 3
