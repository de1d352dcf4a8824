"""The logic of ./dev, in a copy whose package manager and build tools only record how they are called."""

import os
import re
import shutil
import subprocess

import pytest
from helpers.server import ROOT

pytestmark = pytest.mark.skipif(shutil.which("dpkg") is None, reason="dpkg is not installed")

RECORD = '#!/bin/bash\necho "${0##*/} $*" >>"$CALLS"\n[[ "${0##*/} $*" != $FAILING ]] || exit 1\n'
PROGRAMS = {
    "bin/apt-get": """[[ $* != *download* ]] || touch any.deb
        ! rm "$CALLS.locked" 2>/dev/null || { echo "E: Could not get lock /var/lib/apt/lists/lock" >&2; exit 100; }""",
    "bin/cmake": "",
    "bin/ctest": """[[ $* != *show-only* ]] || { [[ $* == *typo* ]] || echo '"program:test_one"'; exit; }
        echo '100% tests passed, 0 tests failed out of 7'""",
    "bin/df": 'echo; [ "$1" = -Pm ] && echo "disk 0 0 $FREE_MIB" || echo 0',
    "bin/dpkg-deb": "",
    "bin/dpkg-query": 'echo "$LIBC"',
    "bin/helm": "echo v4.2.0",
    "bin/micromamba": "mkdir -p build/helm",
    "bin/mkfs.ext4": "exit 1",
    "bin/ninja": "",
    "bin/python3": "",
    "bin/sudo": 'exec "$@"',
    "build/release/shale": "",
    "build/venv/bin/pip": "",
    "build/venv/bin/python": """echo 'SKIPPED [2] a.py:1: needs root'; echo 'SKIPPED [3] b.py: needs root'
        echo '20 passed, 5 skipped in 1.50s'""",
    "console/tools/check.sh": "",
    "packaging/build_site.sh": "",
    "tests/kubernetes/run.sh": 'echo "chart tested with ${HELM:-helm}"',
}


@pytest.fixture
def dev(tmp_path):
    shutil.copy(ROOT / "dev", tmp_path)
    shutil.copy(ROOT / ".python-version", tmp_path)
    shutil.copytree(ROOT / "tests/tools", tmp_path / "tests/tools", ignore=shutil.ignore_patterns("__pycache__"))
    (tmp_path / "tests/e2e").symlink_to(ROOT / "tests/e2e")
    for name, script in PROGRAMS.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(RECORD + script)
        (tmp_path / name).chmod(0o755)

    def run(*arguments, failing="", libc="2.36-9", free_mib=100_000):
        calls = tmp_path / "calls"
        calls.write_text("")
        environment = {"PATH": f"{tmp_path}/bin:{os.environ['PATH']}", "CALLS": calls, "FAILING": failing, "LIBC": libc}
        environment["FREE_MIB"] = str(free_mib)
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


@pytest.mark.parametrize("command", ["lint", "check", "full"])
def test_an_old_python_is_refused_before_anything_is_installed(dev, command):
    status, output, calls = dev(command, failing="python3*version_info*")
    assert status == 1 and "needs Python 3." in output and "apt-get" not in calls


def test_the_plain_test_command_installs_no_server_and_names_what_it_skips(dev):
    status, output, calls = dev("test")
    assert status == 0, output
    installed = {word for line in calls.splitlines() if line.startswith("apt-get -qq install") for word in line.split()}
    assert "libcmocka-dev" in installed
    assert not installed & {"nginx", "haproxy", "docker-registry", "nats-server", "chromium"}
    assert "WERROR=ON" not in calls and "asan" not in calls
    assert "skipped 5: needs root" in output and "not checked: lint" in output
    assert output.endswith("; 35 passed, 0 failed, 5 skipped\n")


def test_ci_runs_the_plain_test_command_first():
    commands = [line for line in (ROOT / ".ci/run").read_text().splitlines() if not line.startswith("#")]
    assert commands[2:] == ["./dev test", "./dev check"]


def test_the_tests_run_without_the_optional_packages(dev):
    status, output, calls = dev("test", failing="apt-get*rclone*")
    assert status == 0 and "without the optional packages" in output and "pytest" in calls


def test_the_chart_is_never_skipped(dev, tmp_path):
    status, output, calls = dev("check", "chart")
    assert status == 0 and "chart tested with helm\n" in output and "micromamba" not in calls
    (tmp_path / "bin/helm").write_text(RECORD + "echo v3.19.0")
    status, output, _ = dev("check", "chart", failing="micromamba*")
    assert status == 1 and "chart tested" not in output
    status, output, _ = dev("check", "chart")
    assert status == 0 and f"chart tested with {tmp_path}/build/helm/bin/helm\n" in output


def test_every_stage_belongs_to_a_suite_and_exists(dev):
    listed = {line.split()[0] for suite in ("check", "full", "soak") for line in dev(suite, "--list")[1].splitlines()}
    scripts = "".join((ROOT / "tests/tools" / name).read_text() for name in ("commit_stages.sh", "stages.sh"))
    defined = {name.replace("_", "-") for name in re.findall(r"^stage_(\w+)\(\)", scripts, re.M)}
    assert defined == listed | {"build", "unit", "sim", "e2e"}


def test_a_locked_package_manager_is_awaited(dev, tmp_path):
    (tmp_path / "calls.locked").touch()
    status, output, calls = dev("build")
    assert status == 0 and "waiting" in output and calls.count("\napt-get -qq update") == 2


@pytest.mark.parametrize("command", ["run", "test"])
def test_a_full_disk_is_reported_before_anything_is_installed(dev, command):
    status, output, calls = dev(command, free_mib=300)
    assert status == 1 and "has 300 MiB free" in output
    assert "apt-get" not in calls and "cmake" not in calls


def test_only_the_named_unit_test_is_built(dev):
    assert "cmake --build build/asan -- test_one\n" in dev("unit", "one")[2]
    status, output, calls = dev("unit", "typo")
    assert status == 1 and "no name matches 'typo'" in output and "--build" not in calls


def test_a_warning_of_an_earlier_build_fails_the_check_until_it_is_fixed(dev, tmp_path):
    for source, expected in (("static int unused;", 1), ("int used;", 0)):
        (tmp_path / "a.c").write_text(source)
        command = [ROOT / "cmake/compile.sh", "gcc", "-Wall", "-o", "build/release/a.c.o", "-c", "a.c"]
        subprocess.run(command, cwd=tmp_path, check=True)
        status, output, _ = dev("check", "warnings")
        assert status == expected, output


@pytest.mark.parametrize(
    ("arguments", "given", "repeated"),
    [
        ("2 5 story", "101 5 story", "103 1 story"),
        ("--pack --seeds 5 --base 2", "--pack --seeds 5 --base 101", "--pack --seeds 1 --base 103"),
    ],
)
def test_a_failed_simulation_says_how_to_repeat_its_seed(tmp_path, arguments, given, repeated):
    program = tmp_path / "sim"
    program.write_text('#!/bin/sh\necho "$*"; printf "seed 102\\rseed 103\\r" >&2; exit 3\n')
    program.chmod(0o755)
    command = [ROOT / "tests/tools/run_simulation.sh", program, *arguments.split()]
    done = subprocess.run(command, env=os.environ | {"SHALE_SEED_BASE": "100"}, capture_output=True, text=True)
    assert done.returncode == 1 and done.stdout.startswith(given + "\n")
    assert done.stdout.endswith(f"repeat it with: {program} {repeated}\n")


@pytest.mark.full
@pytest.mark.parametrize(
    ("stage", "failing"),
    [
        ("build", "pip*e2e*"),
        ("build", "cmake --build build/release -- shale*"),
        ("unit", "ctest*build/release *unit_test*"),
        ("sim", "ctest*build/release *sim_test*"),
        ("e2e", "python*-m basic*"),
        ("e2e-more", "python*not basic*"),
        ("limits", "python*and alone*"),
        ("unit-more", "ctest*build/release *unit_check*"),
        ("chart", "run.sh*"),
        ("lint", "python*lint.py*"),
        ("lint", "python3*tidy.py*"),
        ("build-asan", "cmake --build build/asan*"),
        ("sim-more", "ctest*sim_check*"),
        ("sim-asan", "ctest*build/asan *sim_test*"),
        ("unit-asan", "ctest*build/asan *unit_test*"),
    ],
)
def test_a_failure_in_any_stage_fails_the_run(dev, stage, failing):
    status, output, _ = dev("test", "--all", failing=failing)
    assert status == 1 and f"{stage:16} FAILED" in output, output
