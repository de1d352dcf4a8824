"""A disk that stops responding on demand. Unlike a frozen file system, it also holds up reads.

It is a loop device on a FUSE file, and stalls while the process that serves the file is stopped. As a program,
this module is that process: stalling_disk.py FILE. The protocol is that of <linux/fuse.h>, version 7.31.
"""

import contextlib
import ctypes
import errno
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
            reply = reply_to(kind, memoryview(request)[HEAD_BYTES:], contents)
            status, reply = (-errno.ENOSYS, b"") if reply is None else (0, reply)
            os.writev(fuse, [struct.pack("<IiQ", 16 + len(reply), status, number), reply])


if __name__ == "__main__":
    serve(sys.argv[1])
