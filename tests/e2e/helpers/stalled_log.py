"""A log that nobody reads."""

import contextlib
import os
import threading

from helpers.server import STOP_SECONDS_MAX

DROPPED = "shale_log_dropped_total"


class Pipe:
    """A named pipe that is full, and that nobody reads before `resume`."""

    def __init__(self, path):
        os.mkfifo(path)
        self.path = path
        self.descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        self.writer = os.open(path, os.O_WRONLY | os.O_NONBLOCK)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(self.writer, b"\n" * 4096)
        self.received = b""
        self.reader = threading.Thread(target=self._read, daemon=True)

    def _read(self):
        while piece := os.read(self.descriptor, 1 << 16):
            self.received += piece

    def resume(self):
        os.set_blocking(self.descriptor, True)
        self.reader.start()

    def as_descriptor(self, number):
        """A wrapper for the server."""
        return ["sh", "-c", f'exec "$@" {number}>{self.path}', "sh"]

    def text_at_end(self):
        os.close(self.writer)
        self.reader.join(STOP_SECONDS_MAX)
        os.close(self.descriptor)
        return self.received.decode()


def log_a_long_line(server):
    """Changes are always logged, with their target."""
    server.admin(f"/log?level=info&padding={'x' * 1200}", "POST")


def overflow_log(server):
    """Returns how many lines it has caused."""
    for batch in range(1, 40):
        for _ in range(100):
            log_a_long_line(server)
        if server.metrics()[DROPPED] > 0:
            return batch * 100
    raise AssertionError("the queue is not bounded")
