"""`./dev full stalls`: while one part of a host stalls, no request that can do without it takes over five seconds.

The drives have cold caches, because a kernel call that does not wait with warm ones may wait then.
"""

import contextlib
import itertools
import os
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from helpers.problems import SECONDS, status
from helpers.server import ROOT, loop_disks_missing
from helpers.stalled_log import Pipe, log_a_long_line, overflow_log
from helpers.stalling_disk import StallingDisk
from helpers.wire import Connection, eventually, request

pytestmark = [pytest.mark.full, pytest.mark.stalls]
on_both_file_systems = pytest.mark.parametrize("kind", ["ext4", "xfs"])
with_both_engines = pytest.mark.parametrize("engine", ["auto", "threads"])

LIMIT_S = 5
BEGIN_S = 3  # requests begin for this long, and the stall outlasts the limit of the last one
DISK_MIB = 1024
BODIES = {"small": os.urandom(1000), "medium": os.urandom(100_000), "large": os.urandom(3_000_000)}
_keys = itertools.count()


@pytest.fixture
def new_disk(tmp_path, kind):
    """Tests name it before the servers, so that those end first."""
    if why := loop_disks_missing():
        pytest.skip(why)
    numbers = itertools.count()
    with contextlib.ExitStack() as disks:
        yield lambda: disks.enter_context(
            contextlib.closing(StallingDisk(tmp_path / f"disk-{next(numbers)}", DISK_MIB, kind))
        )


def put_on(host, disks, engine):
    host.directories = [disk.mount_point / "drive" for disk in disks]
    host.flags += ["--io", engine, "--reactors", "2", "--raft-segment-size", "8"]
    return host


def probe(host):
    """Connections go to any reactor."""
    with Connection(host) as connection:
        connection.send(b"GET /minio/health/live HTTP/1.1\r\nHost: h\r\n\r\n")
        return connection.read_answer().status == 200


def requests_of(host):
    """{name: a function that makes the request, and returns whether it succeeded}"""

    def get(size):
        return request(host, "GET", "data", size).body == BODIES[size]

    def put(size):
        return request(host, "PUT", "data", f"new-{next(_keys)}", body=BODIES[size]).status == 200

    return {
        "probe": lambda: probe(host) and host.admin("/health/live", timeout=60)[0] == 200,
        "metrics": lambda: host.admin("/metrics", timeout=60)[0] == 200,
        "list": lambda: request(host, "GET", "data").status == 200,
        "delete": lambda: request(host, "DELETE", "data", f"new-{next(_keys) - 10}").status == 204,
        **{f"get {size}": lambda size=size: get(size) for size in BODIES},
        **{f"put {size}": lambda size=size: put(size) for size in BODIES},
    }


def prepare(hosts, *disks):
    """Of the objects on the disks, only one stays cached, in a file whose access time is due for an update."""
    assert eventually(lambda: all(status(host).returncode == 0 for host in hosts), SECONDS), status(hosts[0]).stdout
    assert request(hosts[0], "PUT", "data").status in (200, 409)
    for size, body in BODIES.items():
        assert request(hosts[0], "PUT", "data", size, body=body).status == 200
    for host in hosts:
        assert all(make() for make in requests_of(host).values())
    for disk in disks:
        disk.forget_data()
    assert all(requests_of(hosts[0])[name]() for name in ("get medium", "put medium", "put large"))


def violations(what, stall, requests):
    """Repeats all the requests side by side during the stall."""

    def repeat(name, make):
        end = time.monotonic() + BEGIN_S
        while (begun := time.monotonic()) < end:
            is_served = make()
            if (seconds := time.monotonic() - begun) > LIMIT_S or not is_served:
                return f"{what}: {name} {'took' if is_served else 'failed after'} {seconds:.1f} s"
            time.sleep(0.2)
        return None

    with ThreadPoolExecutor(len(requests)) as pool, stall:
        results = [pool.submit(repeat, *one) for one in requests.items()]
        eventually(lambda: all(one.done() for one in results), BEGIN_S + LIMIT_S + 1)
    return [one.result() for one in results if one.result()]


@contextlib.contextmanager
def cold_and_stalled(*disks):
    with contextlib.ExitStack() as stalls:
        for disk in disks:
            disk.forget_metadata()
        for disk in disks:
            stalls.enter_context(disk.stalled())
        yield


@on_both_file_systems
@with_both_engines
def test_each_drive_of_a_server(new_disk, new_server, engine):
    disks = [new_disk() for _ in range(4)]
    server = put_on(new_server(), disks, engine).start()
    found = []
    for number, disk in enumerate(disks):
        prepare([server], disk)
        found += violations(f"drive {number}", cold_and_stalled(disk), requests_of(server))
    assert not found, "\n".join(found)


@on_both_file_systems
def test_all_drives_of_each_host(new_disk, new_cluster):
    cluster = new_cluster(3)
    disks = {host: [new_disk(), new_disk()] for host in cluster.hosts}
    for host in cluster.hosts:
        put_on(host, disks[host], "auto")
    cluster.start()
    found = []
    for number, victim in enumerate(cluster.hosts):
        prepare(cluster.hosts, *disks[victim])
        requests = requests_of(cluster.hosts[number - 1]) | {"probe of that host": requests_of(victim)["probe"]}
        found += violations(f"host {number}", cold_and_stalled(*disks[victim]), requests)
    assert not found, "\n".join(found)


@on_both_file_systems
@pytest.mark.parametrize("output", ["standard error", "request log"])
def test_the_disk_of_a_log(new_disk, new_server, output):
    disk, server = new_disk(), new_server(flags=["--reactors", "2"])
    if output == "request log":
        server.flags += ["--request-log", str(disk.mount_point / "log")]
    else:
        server.wrapper = ["sh", "-c", f'exec "$@" 2>>{disk.mount_point}/log', "sh"]
    prepare([server.start()])
    requests = requests_of(server) | {"logged change": lambda: log_a_long_line(server) is None}
    assert violations(output, cold_and_stalled(disk), requests) == []


def test_the_reader_of_standard_error(new_server, tmp_path):
    server = new_server(flags=["--reactors", "2", "--log-level", "debug"])
    server.wrapper = Pipe(tmp_path / "pipe").as_descriptor(2)
    prepare([server.start()])
    overflow_log(server)
    assert violations("standard error", contextlib.nullcontext(), requests_of(server)) == []


@with_both_engines
def test_reactors_make_only_the_documented_calls(new_cluster, tmp_path, engine):
    page = (ROOT / "docs/internals/design/runtime.md").read_text()
    documented = set(re.findall(r"`(\w+)`", "".join(re.findall(r"^\| `.*?\|", page, re.M))))
    flags = ["--io", engine, "--reactors", "2", "--log-level", "debug", "--request-log", str(tmp_path / "requests")]
    cluster = new_cluster(3, 2, flags).start()
    host = cluster.hosts[0]
    threads = [f"--attach={thread}" for thread in host.reactor_threads()]
    with subprocess.Popen(
        ["strace", "-y", "-s0", "-o", tmp_path / "calls", *threads], stderr=subprocess.PIPE
    ) as strace:
        try:
            assert all(b"attached" in strace.stderr.readline() for _ in threads)
            prepare(cluster.hosts)
            cluster.hosts[1].restart()
            prepare(cluster.hosts)
        finally:
            strace.send_signal(signal.SIGINT)
    trace = (tmp_path / "calls").read_text().replace("syscall_0x1c3", "cachestat")  # strace before 6.5
    calls = set(re.findall(r"^\d+ +(\w+)\((.*)", trace, re.M))
    assert {"accept4", "write"} <= {name for name, _ in calls} <= documented | {"restart_syscall"}
    for name, arguments in calls:
        if name == "preadv2":
            assert "RWF_NOWAIT" in arguments or "<unfinished" in arguments
        else:
            assert not re.search(r'^\d+<(pipe|/(?!proc/))|"/(?!proc/)', arguments), (name, arguments)
