"""A server whose standard error, standard output or request log is not read, and one whose reactor stops."""

import contextlib
import ctypes
import os
import pathlib
import re
import signal
import threading
import time

import pytest
from helpers.problems import SECONDS, assert_problems, status
from helpers.server import START_SECONDS_MAX, STOP_SECONDS_MAX, NotStarted, run
from helpers.stalled_log import DROPPED, Pipe, overflow_log
from helpers.wire import Connection, eventually, request


@pytest.fixture
def pipe(tmp_path):
    return Pipe(tmp_path / "pipe")


@pytest.fixture
def unheard(new_server, pipe):
    server = new_server()
    server.wrapper = pipe.as_descriptor(2)
    return server


def test_lines_that_standard_error_does_not_take_are_dropped_and_counted(unheard, pipe):
    caused = overflow_log(unheard.start())
    assert request(unheard, "PUT", "photos").status == 200
    pipe.resume()
    assert eventually(lambda: b"log: dropped lines" in pipe.received)
    dropped = unheard.metrics()[DROPPED]
    unheard.stop()
    before, count, after = re.split(r"log: dropped lines .* count=(\d+)", pipe.text_at_end())
    assert int(count) == dropped
    assert caused - dropped <= before.count("&padding=") < caused
    assert "server: stopping" in after and "&padding=" not in after


@pytest.mark.parametrize("number", [signal.SIGABRT, signal.SIGSEGV])
def test_a_crash_ends_the_process_although_standard_error_is_stalled(unheard, number):
    unheard.wrapper = ["prlimit", "--core=0", *unheard.wrapper]
    unheard.start().process.send_signal(number)
    assert unheard.process.wait(STOP_SECONDS_MAX) == -number


def test_a_crash_first_writes_what_was_logged(unheard, pipe):
    unheard.wrapper = ["prlimit", "--core=0", *unheard.wrapper]
    overflow_log(unheard.start())  # a single change is logged only after its response
    unheard.process.send_signal(signal.SIGABRT)
    pipe.resume()
    assert unheard.process.wait(STOP_SECONDS_MAX) == -signal.SIGABRT
    assert "&padding=" in pipe.text_at_end()


def test_a_failed_start_waits_for_a_slow_reader(unheard, pipe):
    unheard.flags += ["--request-log", "/nowhere/requests"]
    threading.Timer(1, pipe.resume).start()
    with pytest.raises(NotStarted):
        unheard.start()
    assert eventually(pipe.reader.is_alive)
    assert re.search(r"cannot write the request log /nowhere/requests.*\nshale: cannot start", pipe.text_at_end())


def test_a_stalled_standard_output_delays_no_start(new_server, pipe):
    server = new_server().start()
    server.stop()
    server.wrapper = pipe.as_descriptor(1)
    server._wait_for_lines = lambda *_: None
    assert eventually(server.start().is_ready, START_SECONDS_MAX)
    assert request(server, "PUT", "photos").status == 200
    pipe.resume()
    assert eventually(lambda: pipe.received.endswith(b"\nready\n"))


@pytest.mark.full
def test_a_stalled_request_log_drops_lines_and_delays_a_stop_only_briefly(new_server, pipe):
    server = new_server(flags=["--request-log", str(pipe.path)]).start()
    with Connection(server) as connection:
        for _ in range(3000):  # 24 MB of lines
            assert connection.request("GET", "/none/key", headers={"User-Agent": "x" * 8000}).status == 404
    assert server.metrics()["shale_request_log_dropped_total"] > 0
    server.stop()
    assert server.log().count("dropping request log entries: the output is too slow") == 1


@pytest.mark.full
def test_all_stalled_outputs_share_the_wait_of_an_exit(new_server, pipe):
    server = new_server().start()
    server.stop()
    server.flags += ["--request-log", "-"]
    server.wrapper = pipe.as_descriptor(1) + pipe.as_descriptor(2)
    server._wait_for_lines = lambda *_: None
    assert eventually(server.start().is_ready, START_SECONDS_MAX)
    assert request(server, "PUT", "photos").status == 200
    begun = time.monotonic()
    server.stop()
    assert time.monotonic() - begun < 9  # two waits in a row would take that long


@pytest.mark.full
def test_a_request_log_without_a_reader_is_named_and_prevents_no_start(new_server, tmp_path):
    os.mkfifo(path := tmp_path / "requests")
    server = new_server(flags=["--request-log", str(path)]).start()
    assert re.search(rf"warn .* a FIFO without a reader.* path={path}\n", server.log())
    server.restart()
    assert request(server, "PUT", "photos").status == 200
    with open(path) as reader:
        assert '"operation":"CreateBucket"' in reader.readline()
        server.stop()


@pytest.mark.full
def test_a_frozen_request_log_keeps_neither_drives_nor_ports(new_server, loop_disk):
    """Linux cannot end the thread that writes it, so the process remains until the disk is thawed."""
    disk = loop_disk(64)
    flags = ["--request-log", str(disk.mount_point / "requests")]
    first, second = new_server(flags=flags).start(), new_server(flags=flags)
    second.directories, second.port, second.admin_port = first.directories, first.port, first.admin_port
    run("fsfreeze", "--freeze", disk.mount_point)
    try:
        assert request(first, "PUT", "photos").status == 200
        first.process.terminate()
        assert eventually(lambda: "the kernel keeps this process" in first.log(), STOP_SECONDS_MAX)
        assert request(second.start(), "HEAD", "photos").status == 200
    finally:
        run("fsfreeze", "--unfreeze", disk.mount_point)
    first.stop()
    second.stop()
    assert '"operation":"HeadBucket"' in (disk.mount_point / "requests").read_text()


@contextlib.contextmanager
def stopped_reactor(host, index):
    """Stops one thread, as a debugger does, while it waits for events and so holds no lock."""
    seize, interrupt, detach, any_child = 0x4206, 0x4207, 17, 0x40000000
    waits = {"426", {"x86_64": "271"}.get(os.uname().machine, "73")}  # io_uring_enter, ppoll
    thread = host.reactor_threads()[index]

    def ptrace(command):
        assert ctypes.CDLL(None).ptrace(command, thread, None, None) == 0

    def stop_while_waiting():
        ptrace(seize)
        ptrace(interrupt)
        os.waitpid(thread, any_child)
        if pathlib.Path(f"/proc/{host.pid}/task/{thread}/syscall").read_text().split()[0] in waits:
            return True
        ptrace(detach)
        return False

    assert eventually(stop_while_waiting)
    try:
        yield
    finally:
        ptrace(detach)


@pytest.mark.full
def test_a_stopped_reactor_makes_its_host_unready_and_is_named(new_cluster):
    other, _, victim = new_cluster(3, 1, ["--reactors", "2"]).start().hosts
    address = victim.flags[victim.flags.index("--cluster-address") + 1]
    with stopped_reactor(victim, 1):
        assert eventually(lambda: "has stalled" in victim.admin("/health/ready")[1]) and not victim.is_ready()
        assert eventually(lambda: f"host {address} has a stalled thread" in status(other).stdout, SECONDS)
        assert_problems(other, "host_stalled")
        assert "this host has a stalled thread" in status(victim).stdout
    assert eventually(lambda: victim.is_ready() and status(other).returncode == 0, SECONDS)


@pytest.mark.full
@pytest.mark.parametrize("reactors", ["2", "8"])
def test_all_hosts_report_one_as_offline_whose_first_reactor_stops(new_cluster, reactors):
    """Shard connections are spread over the reactors. Of eight reactors, the first has no connection at all."""
    victim, *others = new_cluster(3, 1, ["--reactors", reactors]).start().hosts
    address = victim.flags[victim.flags.index("--cluster-address") + 1]
    assert request(victim, "PUT", "photos").status == 200
    for host in others * 4:
        host.client().put_object(Bucket="photos", Key="large", Body=bytes(1 << 20))

    def is_reported_by(host):
        text = status(host).stdout
        assert "link_down" not in text
        return f"host {address} is offline" in text and "2 of 3 online" in text

    with stopped_reactor(victim, 0):
        assert eventually(lambda: all([is_reported_by(host) for host in others]), 30), status(others[0]).stdout
        # A link counts as down when the hosts have disagreed for five seconds.
        assert not eventually(lambda: not all(map(is_reported_by, others)), 7)
    assert eventually(lambda: victim.is_ready() and status(others[0]).returncode == 0, SECONDS)


@pytest.mark.full
def test_the_other_reactors_fail_the_probe_when_the_first_one_stops(new_server):
    server = new_server(flags=["--reactors", "2"]).start()

    def probe():
        with contextlib.suppress(TimeoutError), Connection(server, timeout=1) as connection:  # on either reactor
            connection.send(b"GET /minio/health/ready HTTP/1.1\r\nHost: h\r\n\r\n")
            return connection.read_answer().status

    with stopped_reactor(server, 0):
        assert eventually(lambda: probe() == 503, SECONDS)
    assert eventually(lambda: probe() == 200)
