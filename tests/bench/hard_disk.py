"""ext4 on a modelled hard disk: 8 ms for a seek, 200 MB/s, no write cache and no reordering.

The disk is a loop device on a FUSE file, whose contents are kept in memory. This needs root, libfuse3 and the packages
of requirements.txt.
"""

import contextlib
import ctypes
import multiprocessing
import multiprocessing.sharedctypes
import os
import pathlib
import stat
import subprocess
import time
from collections.abc import Iterator

import mfusepy

DISK_BYTES = 64 << 30
SEEK_SECONDS = 0.008
BYTES_PER_SECOND = 200e6
NEAR_BYTES = 1 << 20  # the head passes over a shorter gap instead of seeking
WAKE_UP_SECONDS = 0.002  # a request this soon after the last was queued already, and only this process was late
WAIT_SECONDS_MAX = 60
EVICTION_SECONDS = 0.5


class Meter(ctypes.Structure):
    """What a disk has done. Its process shares this with the caller of `mounted`."""

    _fields_ = (("is_instant", ctypes.c_bool), ("seeks", ctypes.c_int64), ("busy_seconds", ctypes.c_double))


class Platter:
    """The FUSE operations of a file system whose root is the disk."""

    use_ns = True

    def __init__(self, contents: int, meter: Meter) -> None:
        self.contents = contents
        self.meter = meter
        self.head = 0
        self.idle_since = 0.0

    def pass_over(self, offset: int, size: int) -> None:
        gap, self.head = offset - self.head, offset + size
        is_near = 0 <= gap <= NEAR_BYTES
        seconds = (gap / BYTES_PER_SECOND if is_near else SEEK_SECONDS) + size / BYTES_PER_SECOND
        self.meter.seeks += not is_near
        self.meter.busy_seconds += seconds
        if self.meter.is_instant:
            return
        if time.monotonic() > self.idle_since + WAKE_UP_SECONDS:
            self.idle_since = time.monotonic()
        self.idle_since += seconds
        time.sleep(max(0, self.idle_since - time.monotonic()))

    def getattr(self, _path: str, _handle: int | None = None) -> dict[str, int]:
        return {"st_mode": stat.S_IFREG | 0o600, "st_nlink": 1, "st_size": DISK_BYTES}

    def open(self, _path: str, info: mfusepy.fuse_file_info) -> int:
        info.direct_io = True
        return 0

    def read(self, _path: str, size: int, offset: int, _info: object) -> bytes:
        self.pass_over(offset, size)
        return os.pread(self.contents, size, offset)

    def write(self, _path: str, data: bytes, offset: int, _info: object) -> int:
        self.pass_over(offset, len(data))
        return os.pwrite(self.contents, data, offset)


def serve(device: pathlib.Path, meter: Meter) -> None:
    contents = os.open("/dev/shm", os.O_TMPFILE | os.O_RDWR)  # noqa: S108
    os.ftruncate(contents, DISK_BYTES)
    flags = "-q", "-Tlargefile", "-Jsize=64", "-Elazy_journal_init=1,lazy_itable_init=1"
    subprocess.run(["mkfs.ext4", *flags, f"/proc/{os.getpid()}/fd/{contents}"], check=True)
    mfusepy.FUSE(Platter(contents, meter), str(device), raw_fi=True, foreground=True, nothreads=True)


def unmount(path: pathlib.Path) -> None:
    """The files of a killed server, and a loop device, are released a moment later."""
    end = time.monotonic() + WAIT_SECONDS_MAX
    while subprocess.run(["umount", path], capture_output=True, check=time.monotonic() > end).returncode != 0:
        time.sleep(0.2)


def drop_cached_objects(folder: pathlib.Path) -> None:
    for parent, _, names in os.walk(folder):
        for name in names:
            if name.endswith(".seg") or name in ("part.1", "xl.meta"):
                with contextlib.suppress(OSError), open(f"{parent}/{name}", "rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def evict(folder: pathlib.Path) -> None:
    """Keep the objects of both servers out of the page cache, as if they stored far more than it holds."""
    while True:
        drop_cached_objects(folder)
        time.sleep(EVICTION_SECONDS)


@contextlib.contextmanager
def mounted(folder: pathlib.Path, evicts: bool = True) -> Iterator[Meter]:
    meter = multiprocessing.sharedctypes.RawValue(Meter)
    device = folder.with_suffix(".disk")
    device.touch()
    child = multiprocessing.get_context("fork").Process(target=serve, args=(device, meter), daemon=True)
    child.start()
    while device.stat().st_size == 0:
        assert child.is_alive()
        time.sleep(0.05)
    with contextlib.ExitStack() as mounts:
        mounts.callback(unmount, device)
        options = "loop,noatime,noinit_itable,no_prefetch_block_bitmaps"
        subprocess.run(["mount", "-text4", "-o", options, device, folder], check=True)
        mounts.callback(unmount, folder)
        if evicts:
            evictor = multiprocessing.get_context("fork").Process(target=evict, args=(folder,), daemon=True)
            evictor.start()
            mounts.callback(evictor.kill)
        yield meter
    child.join()
