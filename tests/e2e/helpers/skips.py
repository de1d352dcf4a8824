"""The reasons for which a test may be skipped. Any other skip fails, because it would hide a test that never runs."""

import functools
import os
import re
import shutil
import subprocess

from helpers.server import io_uring_refused, loop_disks_missing


@functools.cache
def is_confined():
    return loop_disks_missing() is not None or subprocess.run(["unshare", "-mnU", "true"], check=False).returncode != 0


def lacks_debian_packages():
    """./dev installs the tests' programs with apt, and Ubuntu has no package of Chromium."""
    return shutil.which("apt-get") is None or not os.path.exists("/etc/debian_version") or "Ubuntu" in os_release()


def os_release():
    with open("/etc/os-release", encoding="utf-8") as file:
        return file.read()


def always():
    return True


# A pattern of the reason, and whether this machine or run justifies it.
EXPECTED = {
    "root|namespaces|mounts|loop devices|another user|copy of this Debian": is_confined,
    "not installed|needs libfaketime|copy of this Debian": lacks_debian_packages,
    "not installed: (chrom|s3cmd|rclone)": lambda: os.environ.get("SHALE_E2E_PROGRAMS") == "optional",
    "io_uring is refused": io_uring_refused,
    "SHALE_CONSOLE=OFF": lambda: "SHALE_BINARY" in os.environ,
    "the shared server is a cluster": lambda: os.environ.get("SHALE_E2E_ROLES") == "1",
    "no promtool here": always,  # the stage `apps` provides it
    "no systemd here": always,
    "no cachestat": always,  # before Linux 6.5, or under a seccomp filter
    "keeps its files in memory": is_confined,  # otherwise ./dev mounts a real file system
    "does not count rings as locked memory": always,  # it depends on the kernel's version
    "the count ended before the leader could be killed": always,  # all checks have passed by then
}


def is_expected(reason):
    return any(re.search(pattern, reason) and holds() for pattern, holds in EXPECTED.items())
