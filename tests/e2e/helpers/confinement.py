"""Runs a server with fewer privileges, or without io_uring."""

import os
import sys

import pytest

from helpers.server import BINARY

REPOSITORY = BINARY.parents[2]
WITHOUT_IO_URING = [sys.executable, str(REPOSITORY / "tests/tools/without_io_uring.py")]
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="becomes another user, or mounts")
