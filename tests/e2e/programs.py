"""The large programs of programs.txt, which `./dev full apps` installs from conda-forge."""

import pytest
from server import ROOT

PREFIX = ROOT / "build/programs"
OLDEST_MINIO = ROOT / "build/minio-oldest"  # from minio-oldest.txt


def program(name, prefix=PREFIX):
    """The path of an installed program. A missing one fails the test, because a skip would look like a pass."""
    path = prefix / "bin" / name
    if not path.exists():
        pytest.fail(f"{name} is not installed; run ./dev full apps")
    return str(path)
