"""`shale admin ... --wait` repeats a check until it succeeds, and ends when waiting cannot help."""

import json
import subprocess

import pytest
from helpers.server import BINARY
from helpers.wire import eventually


def start(host, *arguments):
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", *arguments]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def outcome(process):
    out, errors = process.communicate(timeout=120)
    return process.returncode, out, errors


@pytest.fixture
def stopped(new_server, tmp_path):
    server = new_server([tmp_path / "drive"]).start()
    server.stop()
    return server


def test_it_waits_for_a_start_and_prints_once(stopped):
    ready, status = start(stopped, "ready", "--wait"), start(stopped, "status", "--wait", "--json")
    with pytest.raises(subprocess.TimeoutExpired):
        ready.wait(timeout=0.5)
    stopped.start()
    assert outcome(ready) == (0, "ready\n", "")
    code, out, errors = outcome(status)
    assert (code, errors) == (0, "") and json.loads(out)["drives"]["drives"][0]["state"] == "ok"


def test_a_timeout_prints_the_last_failure(stopped):
    code, out, errors = outcome(start(stopped, "status", "--wait", "--timeout", "1"))
    assert (code, out) == (3, "")
    assert errors.count("cannot connect") == 1 and errors.endswith("shale: gave up waiting after 1 s\n")


def test_a_refusal_ends_the_wait(new_server, tmp_path):
    server = new_server([tmp_path / "drive"]).start()
    code, _, errors = outcome(start(server, "replication", "status", "nobody", "--wait"))
    assert code == 1 and "(status 404)" in errors
    code, _, errors = outcome(start(server, "status", "--wait", "--watch"))
    assert code == 2 and "either --watch or --wait" in errors
    code, _, errors = outcome(start(server, "ready", "--timeout", "5"))
    assert code == 0 and "no effect without --wait" in errors


def test_it_waits_for_a_host_to_return(new_cluster):
    cluster = new_cluster(3, 1).start()
    first, _, last = cluster.hosts
    assert outcome(start(first, "hosts", "--wait"))[0] == 0
    last.kill9()
    assert eventually(lambda: outcome(start(first, "hosts"))[0] == 1, 30)
    code, out, _ = outcome(start(first, "hosts", "--wait", "--timeout", "1"))
    assert code == 1 and out.count("offline") == 1
    waiting = start(first, "hosts", "--wait")
    last.start()
    code, out, _ = outcome(waiting)
    assert code == 0 and out.count("online") == 3
