"""Runs aws-cli without paying for its imports each time, which are three quarters of a call.

As a program, this file imports aws-cli once and forks a new process for each line of its input. That
process calls the same entry point as the `aws` script, with its own arguments and environment.
"""

import functools
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import threading

SECONDS_MAX = 180

_lock = threading.Lock()


@functools.cache
def _launcher():
    """It exits with this process, when its input ends."""
    return subprocess.Popen([sys.executable, __file__], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={})


def run(arguments, environment):
    """Like subprocess.run(["aws", *arguments], env=environment, capture_output=True)."""
    arguments = list(map(str, arguments))
    with _lock, tempfile.TemporaryDirectory() as folder:
        _launcher().stdin.write(json.dumps([arguments, environment, folder]).encode() + b"\n")
        _launcher().stdin.flush()
        status = int(_launcher().stdout.readline())
        outputs = [pathlib.Path(folder, name).read_bytes() for name in ("stdout", "stderr")]
    return subprocess.CompletedProcess(["aws", *arguments], status, *outputs)


def _prepare_child(arguments, environment, folder):
    signal.alarm(SECONDS_MAX)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    for descriptor, name in ((1, "stdout"), (2, "stderr")):
        os.dup2(os.open(f"{folder}/{name}", os.O_WRONLY | os.O_CREAT), descriptor)
    os.environ.update(environment)
    sys.argv = ["aws", *arguments]


def _serve():
    import awscli.clidriver  # noqa: PLC0415 - only the launcher needs it
    import awscli.handlers  # noqa: PLC0415

    while line := sys.stdin.readline():
        if (child := os.fork()) == 0:
            _prepare_child(*json.loads(line))
            status = awscli.clidriver.main()
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(status or 0)
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)


if __name__ == "__main__":
    _serve()
