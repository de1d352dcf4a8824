"""The large programs of programs.txt, which `./dev soak apps` installs from conda-forge."""

import pytest

from helpers.server import ROOT

PREFIX = ROOT / "build/programs"
OLDEST_MINIO = ROOT / "build/minio-oldest"  # from minio-oldest.txt
MADMIN = ROOT / "build/madmin"  # from tests/madmin
HELM = ROOT / "build/helm"  # from helm.txt, for ./dev soak containers
CONTAINER_TOOLS = ROOT / "build/containers/usr"  # from Debian, likewise


def program(name, prefix=PREFIX):
    """The path of an installed program. A missing one fails the test, because a skip would look like a pass."""
    path = prefix / "bin" / name
    if not path.exists():
        pytest.fail(f"{name} is not installed; run ./dev soak apps containers")
    return str(path)
