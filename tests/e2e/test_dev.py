"""The logic of ./dev, in a copy whose package manager and build tools only record how they are called."""

import os
import shutil
import subprocess

import pytest
from server import ROOT

pytestmark = pytest.mark.skipif(shutil.which("dpkg") is None, reason="dpkg is not installed")

RECORD = '#!/bin/bash\necho "${0##*/} $*" >>"$CALLS"\n[[ "${0##*/} $*" != $FAILING ]] || exit 1\n'
PROGRAMS = {
    "bin/apt-get": "[[ $* != *download* ]] || touch any.deb",
    "bin/cmake": '[[ $* != *WERROR* ]] || echo "SHALE_WERROR:BOOL=${3#*=}" >build/release/CMakeCache.txt',
    "bin/ctest": "",
    "bin/dpkg-deb": "",
    "bin/dpkg-query": 'echo "$LIBC"',
    "bin/helm": "",
    "bin/mkfs.ext4": "exit 1",
    "bin/ninja": "",
    "bin/ccache": "",
    "bin/sudo": 'exec "$@"',
    "build/release/shale": "",
    "build/venv/bin/pip": "",
    "build/venv/bin/python": "echo 'SKIPPED [2] a.py:1: needs root'; echo 'SKIPPED [3] b.py: needs root'",
    "console/tools/check.sh": "",
    "packaging/build_site.sh": "",
    "tests/kubernetes/run.sh": "",
}


@pytest.fixture
def dev(tmp_path):
    shutil.copy(ROOT / "dev", tmp_path)
    shutil.copytree(ROOT / "tests/tools", tmp_path / "tests/tools", ignore=shutil.ignore_patterns("__pycache__"))
    (tmp_path / "tests/e2e").symlink_to(ROOT / "tests/e2e")
    for name, script in PROGRAMS.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(RECORD + script)
        (tmp_path / name).chmod(0o755)

    def run(*arguments, failing="", libc="2.36-9"):
        calls = tmp_path / "calls"
        calls.write_text("")
        environment = {"PATH": f"{tmp_path}/bin:{os.environ['PATH']}", "CALLS": calls, "FAILING": failing, "LIBC": libc}
        done = subprocess.run(
            [tmp_path / "dev", *arguments], env=environment, capture_output=True, text=True, timeout=600
        )
        return done.returncode, done.stdout + done.stderr, calls.read_text()

    return run


@pytest.mark.parametrize("command", ["run", "test"])
def test_an_old_system_is_told_before_anything_is_installed(dev, command):
    status, output, calls = dev(command, libc="2.35-0ubuntu3.8")
    assert status == 1 and "older than" in output and "tarball" in output
    assert "apt-get" not in calls and "cmake" not in calls


def test_the_plain_test_command_installs_no_server_and_names_what_it_skips(dev):
    status, output, calls = dev("test")
    assert status == 0, output
    installed = {word for line in calls.splitlines() if line.startswith("apt-get -qq install") for word in line.split()}
    assert "libcmocka-dev" in installed
    assert not installed & {"nginx", "haproxy", "docker-registry", "nats-server", "chromium"}
    assert "WERROR=ON" not in calls and "asan" not in calls
    assert "skipped 5: needs root" in output and "not checked: lint" in output


def test_warnings_are_errors_only_for_those_who_ask(dev):
    status, output, calls = dev("test", "--all")
    assert status == 0 and "WERROR=ON" in calls, output
    assert "WERROR=OFF" in dev("run")[2]
    assert "WERROR=OFF" in dev("test", "--all", failing="cmake --build*")[2]


@pytest.mark.full
@pytest.mark.parametrize(
    ("options", "stage", "failing"),
    [
        ([], "build", "apt-get*download*"),
        ([], "build", "cmake --build*"),
        ([], "unit", "ctest*build/release *"),
        ([], "sim", "ctest*release/tests/sim*"),
        ([], "e2e", "python*not alone*"),
        ([], "limits", "python*and alone*"),
        (["--all"], "build", "cmake --build build/release*"),
        (["--all"], "build-asan", "cmake --build build/asan*"),
        (["--all"], "lint", "python*lint.py*"),
        (["--all"], "unit-asan", "ctest*build/asan *"),
        (["--all"], "sim", "ctest*release/tests/sim*"),
        (["--all"], "sim-asan", "ctest*asan/tests/sim*"),
        (["--all"], "e2e", "python*not alone*"),
        (["--all"], "limits", "python*and alone*"),
        (["--all"], "chart", "run.sh*"),
    ],
)
def test_a_failure_in_any_stage_fails_the_run(dev, options, stage, failing):
    status, output, _ = dev("test", *options, failing=failing)
    assert status == 1 and f"{stage:16} FAILED" in output, output
