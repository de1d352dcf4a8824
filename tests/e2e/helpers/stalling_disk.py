"""A disk that stops responding, or loses a sector, on demand.

It is a loop device on a FUSE file, and stalls while the process that serves the file is stopped. Unlike a frozen file
system, it also holds up reads. As a program, this module is that process: stalling_disk.py FILE. The protocol is
that of <linux/fuse.h>, version 7.31.
"""

import contextlib
import ctypes
import errno
import fcntl
import os
import signal
import stat
import struct
import subprocess
import sys
import threading

from helpers.server import ROOT, LoopDisk, run, try_run

GETATTR, OPEN, READ, WRITE, RELEASE, FSYNC, FLUSH, INIT = 3, 14, 15, 16, 18, 20, 25, 26
FORGET, INTERRUPT, BATCH_FORGET = 2, 36, 42  # these get no reply
BIG_WRITES, MAX_PAGES, DIRECT_IO = 1 << 5, 1 << 22, 1
HEAD_BYTES, TRANSFER_BYTES_MAX = 40, 1 << 20
QUEUE_REQUESTS_MAX = 1000
SECTOR_BYTES, FIBMAP = 4096, 1


class StallingDisk(LoopDisk):
    def attach(self):
        python = ["env", f"PYTHONPATH={ROOT}/tests/e2e", sys.executable, "-B"]
        command = ["setpriv", "--pdeathsig", "KILL", *python, "-m", __name__, self.image]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert self.process.stdout.readline() == b"mounted\n"
        return super().attach()

    def forget_data(self):
        """Like the next method, this empties caches of this file system only, as other traffic would."""
        for parent, _, names in os.walk(self.mount_point):
            for name in names:
                with contextlib.suppress(FileNotFoundError), open(f"{parent}/{name}", "rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def forget_metadata(self):
        run("fsfreeze", "--freeze", self.mount_point)  # the journal pins the blocks that were changed recently
        run("fsfreeze", "--unfreeze", self.mount_point)
        run("blockdev", "--flushbufs", self.device)

    def lose_sector(self, path, offset):
        """Reads of that sector of the file fail until it is written. It replaces any earlier one."""
        os.sync()
        with open(path, "rb") as file:
            assert os.fstatvfs(file.fileno()).f_bsize == SECTOR_BYTES
            (block,) = struct.unpack("i", fcntl.ioctl(file, FIBMAP, struct.pack("i", offset // SECTOR_BYTES)))
        assert block != 0, "a hole"
        self.forget_data()
        with open(f"{self.image}.lost", "w") as note:
            note.write(str(block * SECTOR_BYTES))

    def _fill_queue(self):
        with open(self.device, "rb") as device:
            end = device.seek(0, os.SEEK_END)
            for number in range(1, QUEUE_REQUESTS_MAX):
                os.posix_fadvise(device.fileno(), end - number * (64 << 10), 4096, os.POSIX_FADV_WILLNEED)

    @contextlib.contextmanager
    def stalled(self):
        """The device's queue is full too, as under load, so even the submission of a request waits."""
        self.process.send_signal(signal.SIGSTOP)
        filler = threading.Thread(target=self._fill_queue)
        filler.start()
        try:
            filler.join(0.2)
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)
            filler.join()

    def close(self):
        with contextlib.suppress(Exception):
            self.unmount()
        try_run("losetup", "--detach", self.device)
        try_run("umount", "--lazy", self.image)
        self.process.kill()
        self.process.communicate()
        self.image.unlink()


def reply_to(kind, arguments, contents):
    """None: the request is not supported."""
    if kind in (READ, WRITE):
        offset, size = struct.unpack_from("<8xQI", arguments)
        if kind == READ:
            return os.pread(contents, size, offset)
        return struct.pack("<I4x", os.pwrite(contents, arguments[-size:], offset))
    if kind == INIT:
        return struct.pack("<II4xI4xI4xH34x", 7, 31, BIG_WRITES | MAX_PAGES, TRANSFER_BYTES_MAX, 256)
    if kind == GETATTR:
        return struct.pack("<Q8xQQ44xII20x", 3600, 1, os.fstat(contents).st_size, stat.S_IFREG | 0o600, 1)
    if kind == OPEN:
        return struct.pack("<8xI4x", DIRECT_IO)
    return b"" if kind in (RELEASE, FSYNC, FLUSH) else None


def hits_lost_sector(kind, arguments, path):
    """A write mends the sector."""
    if kind not in (READ, WRITE) or not os.path.exists(f"{path}.lost"):
        return False
    offset, size = struct.unpack_from("<8xQI", arguments)
    with open(f"{path}.lost") as note:
        if not offset - SECTOR_BYTES < int(note.read() or -SECTOR_BYTES) < offset + size:
            return False
    if kind == WRITE:
        os.unlink(f"{path}.lost")
    return kind == READ


def serve(path):
    """Mount the file over itself."""
    contents = os.open(path, os.O_RDWR)
    fuse = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={fuse},rootmode={stat.S_IFREG:o},user_id=0,group_id=0"
    assert ctypes.CDLL(None).mount(b"disk", path.encode(), b"fuse", 0, options.encode()) == 0
    print("mounted", flush=True)
    while True:
        try:
            request = os.read(fuse, 2 * TRANSFER_BYTES_MAX)
        except OSError as error:
            if error.errno == errno.ENODEV:  # unmounted
                return
            raise
        kind, number = struct.unpack_from("<4xIQ", request)
        if kind not in (FORGET, INTERRUPT, BATCH_FORGET):
            arguments = memoryview(request)[HEAD_BYTES:]
            reply = reply_to(kind, arguments, contents)
            status, reply = (-errno.ENOSYS, b"") if reply is None else (0, reply)
            if hits_lost_sector(kind, arguments, path):
                status, reply = -errno.EIO, b""
            os.writev(fuse, [struct.pack("<IiQ", 16 + len(reply), status, number), reply])


if __name__ == "__main__":
    serve(sys.argv[1])
