"""Runs `shale admin` and reads traces while they stream."""

import json
import queue
import subprocess
import threading

from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY

ROOT_KEY = (ACCESS_KEY, SECRET_KEY)
SECONDS_MAX = 60


def admin_line(host, words, key=ROOT_KEY, **variables):
    return {
        "args": [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", *map(str, words)],
        "env": {"SHALE_ROOT_USER": key[0], "SHALE_ROOT_PASSWORD": key[1]} | variables,
    }


def admin(host, *words, status=0, **more):
    done = subprocess.run(**admin_line(host, words, **more), capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == status, done
    return done.stdout + done.stderr


class Follower:
    """A process whose lines are read as they come."""

    def __init__(self, **command):
        self.process = subprocess.Popen(**command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.queue, self.text = queue.Queue(), ""
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        with self.process.stdout:
            for line in self.process.stdout:
                self.queue.put(line)
        self.queue.put(b"")

    def _next(self):
        line = self.queue.get(timeout=SECONDS_MAX).decode()
        self.text += line
        return line

    def until(self, *words):
        """All output so far, once it has these words."""
        while not all(word in self.text for word in words):
            assert self._next(), self.text
        return self.text

    def end(self):
        """The exit status, once it ends by itself."""
        while self._next():
            pass
        return self.process.wait(SECONDS_MAX)

    def requests(self, *words):
        return [line for line in map(json.loads, self.until(*words).splitlines()) if line["type"] == "request"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def trace(host, *flags, key=ROOT_KEY):
    """`shale admin trace`, once it has started."""
    follower = Follower(**admin_line(host, ["trace", *flags], key))
    follower.until('"start"' if "--json" in flags else "# tracing")
    return follower
