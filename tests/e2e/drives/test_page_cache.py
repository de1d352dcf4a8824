"""Long reads enter the page cache only when they are repeated."""

import ctypes
import errno
import os
import pathlib
import subprocess
import sys

import pytest
from helpers.wire import request

KIB, MIB = 1 << 10, 1 << 20
CACHESTAT = 451
# Load the call's number; fail with EPERM if it is cachestat; allow the rest.
REFUSING_FILTER = f"""
import ctypes, os, struct, sys
rules = [(0x20, 0, 0, 0), (0x15, 0, 1, {CACHESTAT}), (6, 0, 0, 0x50001), (6, 0, 0, 0x7FFF0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
prctl = ctypes.CDLL(None).prctl
assert prctl(38, 1, 0, 0, 0) == 0 and prctl(22, 2, struct.pack("HP", len(rules), ctypes.addressof(code)), 0, 0) == 0
os.execv(sys.argv[1], sys.argv[1:])
"""


def cached_bytes(files):
    return sum(map(int, subprocess.check_output(["fincore", "-bn", "-o", "RES", *files]).split()))


def store_uncached(server, body):
    assert request(server, "PUT", "bucket").status == 200
    assert request(server, "PUT", "bucket", "key", body=body).status == 200
    files = [path for path in server.directories[0].glob("segments/**/*") if path.is_file()]
    for path in files:
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return files


def require_cachestat():
    ctypes.CDLL(None, use_errno=True).syscall(CACHESTAT, -1, None, None, 0)
    if ctypes.get_errno() != errno.EBADF:
        pytest.skip("no cachestat")


def bytes_read_from_drives(server):
    counts = dict(line.split(": ") for line in pathlib.Path(f"/proc/{server.pid}/io").read_text().splitlines())
    return int(counts["read_bytes"])


def test_the_second_read_fills_the_cache(new_server, noise):
    require_cachestat()
    server, body = new_server().start(), noise[: MIB - 1] * 8
    files = store_uncached(server, body)
    if cached_bytes(files) > MIB:
        pytest.skip("the file system keeps its files in memory")
    assert request(server, "GET", "bucket", "key").body == body
    assert cached_bytes(files) < MIB
    assert request(server, "GET", "bucket", "key").body == body
    assert cached_bytes(files) > 4 * MIB


def test_a_piece_that_lacks_a_few_pages_is_completed(new_server, noise):
    require_cachestat()
    server, body = new_server().start(), noise[: MIB - 1] * 8
    files = store_uncached(server, body)
    if cached_bytes(files) > MIB:
        pytest.skip("the file system keeps its files in memory")
    for path in files:
        with path.open("rb", buffering=0) as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)  # or the gaps are read ahead
            for offset in range(0, 10 * MIB, 128 * KIB):
                os.pread(file.fileno(), 124 * KIB, offset)
    before = bytes_read_from_drives(server)
    assert request(server, "GET", "bucket", "key").body == body
    assert 0 < bytes_read_from_drives(server) - before < len(body) / 2


def test_a_seccomp_filter_may_forbid_the_question(new_server, noise):
    server = new_server()
    server.wrapper = [sys.executable, "-c", REFUSING_FILTER]
    store_uncached(server.start(), noise[:MIB])
    assert request(server, "GET", "bucket", "key").body == noise[:MIB]
