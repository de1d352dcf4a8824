"""The other hosts say why a host does not start."""

import json
import shutil
import subprocess

import pytest
from helpers.problems import assert_problems, gauges, status
from helpers.server import BINARY, NotStarted, Server
from helpers.wire import eventually


def errors(host):
    """What `shale admin hosts` and the status say."""
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", "hosts"]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout, status(host).stdout


def is_offline(host):
    return any(one["state"] == "away" for one in json.loads(host.admin("/cluster")[1])["hosts"])


def files_of(host):
    return {path: path.stat().st_mtime_ns for directory in host.directories for path in directory.rglob("*")}


def expect_reason(witness, host, reason):
    before = files_of(host)
    with pytest.raises(NotStarted, match=reason):
        host.start()
    assert files_of(host) == before
    assert eventually(lambda: all(reason in text for text in errors(witness)), 30), errors(witness)


def test_the_others_give_the_reason_until_the_host_is_back(new_cluster, tmp_path):
    witness, _, host = new_cluster(3, 1).start().hosts
    host.stop()
    copy = shutil.copytree(host.directories[0], tmp_path / "copy")
    host.start().stop()

    flags, drives = host.flags, host.directories
    host.flags = [*flags, "--tls-cert", str(tmp_path / "lost.pem"), "--tls-key", str(tmp_path / "lost.pem")]
    expect_reason(witness, host, "lost.pem")
    host.flags, host.directories = flags, [copy]
    expect_reason(witness, host, "outdated copies")

    host.directories = drives
    host.start().kill9()
    assert eventually(lambda: is_offline(witness), 30)
    assert not any("start failed" in text for text in errors(witness))


@pytest.mark.full
def test_a_host_with_the_wrong_directory_says_so(new_cluster, tmp_path):
    witness, _, host = new_cluster(3, 2).start().hosts
    host.stop()
    host.directories = [tmp_path / "other"]
    host.directories[0].mkdir()
    (host.directories[0] / "notes").touch()
    expect_reason(witness, host, str(host.directories[0]))


@pytest.mark.full
def test_a_duplicate_is_reported_for_a_while(new_cluster, tmp_path):
    witness, _, host = new_cluster(3, 1).start().hosts
    duplicate = Server(tmp_path / "empty", tmp_path / "duplicate.log", host.flags)
    duplicate.environment = host.environment
    with pytest.raises(NotStarted):
        duplicate.start()
    assert_problems(witness, "start_refused")
    assert eventually(lambda: gauges(witness)["start_refused"] == 0, 90)
