"""The nginx and HAProxy examples in front of a host that loses power, restarts, or keeps requests waiting.

The proxy and the clients share one network namespace, and the host has another.
"""

import contextlib
import http.client
import os
import pathlib
import select
import shutil
import signal
import subprocess
import time
import types
from concurrent.futures import ThreadPoolExecutor

import pytest
from helpers import wire
from helpers.certificates import Authority
from helpers.network import NOWHERE, Network, ip
from helpers.proxies import example_proxy
from helpers.replicating import admin
from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(
        os.geteuid() != 0 or shutil.which("ip") is None, reason="needs root and iproute2 for namespaces"
    ),
]

DEAD_HOST_SECONDS_MAX = 15
WAIT_SECONDS = 35  # disks may take 30 s to wake
BIG_BYTES = 64 << 20  # more than the sockets on the way can hold
PIECE = bytes(1 << 16)


def apply_kernel_settings():
    """They belong to the namespace."""
    subprocess.run(["sysctl", "-q", "-p", ROOT / "deploy/proxy/nginx-sysctl.conf"], check=True)


@pytest.fixture(params=["nginx", "haproxy"])
def world(request, new_server, tmp_path):
    with contextlib.closing(Network(1)) as network, ThreadPoolExecutor(8) as pool:
        network.enter(network.hub)
        if request.param == "nginx":
            apply_kernel_settings()
        host = new_server()
        host.address, host.wrapper = network.address(0), network.inside(0)
        s3 = host.start().client()
        s3.create_bucket(Bucket="data")
        s3.put_object(Bucket="data", Key="big", Body=bytes(BIG_BYTES))
        s3.put_object(Bucket="data", Key="small", Body=b"small")
        with example_proxy(request.param, tmp_path, host, Authority(tmp_path)) as (plain, _):
            proxy = types.SimpleNamespace(port=plain.port, signer=host.signer)

            def start(method, key, is_slow=False):
                return pool.submit(transfer, proxy, method, key, is_slow)

            yield types.SimpleNamespace(program=request.param, network=network, host=host, proxy=proxy, start=start)
        host.kill9()


def pieces(is_slow):
    """A slow transfer takes at least 14 s."""
    for _ in range(BIG_BYTES // len(PIECE)):
        yield PIECE
        time.sleep(0.014 if is_slow else 0)


def transfer(proxy, method, key, is_slow):
    """Returns whether the request succeeded, and when it ended."""
    with wire.Connection(proxy) as connection:
        try:
            if method == "PUT":
                headers = {"content-length": str(BIG_BYTES)}
                connection.send(connection.signed_head(method, f"/data/{key}", headers=headers)[0])
                for piece in pieces(is_slow):
                    if select.select([connection.socket], [], [], 0)[0]:  # an early response
                        break
                    connection.send(piece)
                return connection.read_answer().status == 200, time.monotonic()
            connection.send(connection.signed_head(method, f"/data/{key}")[0])
            response = http.client.HTTPResponse(connection.reader)
            response.begin()
            for piece in pieces(is_slow):
                if not response.read(len(piece)):
                    break
            return response.status == 200 and response.length == 0, time.monotonic()
        except (ConnectionError, http.client.HTTPException):
            return False, time.monotonic()


def set_limits(world, requests, size):
    keys = {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
    admin(world.host, "limits", "set", "bucket", "data", requests, size, **keys)


def await_requests(host, count):
    assert wire.eventually(lambda: host.metrics()["shale_s3_requests_active"] == count)


def fall_silent(network, host):
    """The port must also be down: it has the bridge's address, and would still receive what the host sends."""
    ip("-n", network.hub, "link", "set", "port0", "nomaster", "down")
    ip("-n", network.hub, "neigh", "replace", host.address, "lladdr", NOWHERE, "dev", "switch")


def lose_route(network, host):
    fall_silent(network, host)
    ip("-n", network.hub, "route", "add", "unreachable", host.address)


def vanish_behind_router(network, host):
    """The effect of a router's ICMP errors: connecting fails at once, but open connections only fall silent."""
    ip("-n", network.names[0], "rule", "add", "ipproto", "tcp", "dport", "1-60999", "blackhole")
    subprocess.run(["sysctl", "-q", "net.ipv4.ip_local_port_range=61000 65000"], check=True)
    host.kill9()


@pytest.mark.parametrize("vanish", [fall_silent, lose_route, vanish_behind_router])
def test_requests_to_a_host_without_power_end(world, vanish):
    network, host = world.network, world.host
    needs_kernel = world.program == "nginx" or vanish is vanish_behind_router
    if needs_kernel:
        apply_kernel_settings()
    assert world.start("GET", "small").result()[0]  # the proxy keeps this connection
    set_limits(world, "none", "64KiB")
    requests = [world.start("GET", "big"), world.start("PUT", "sending", is_slow=True)]
    await_requests(host, 2)
    # Older kernels are slow to notice the loss during an upload that has waited for long.
    if not needs_kernel or pathlib.Path("/proc/sys/net/ipv4/tcp_rto_max_ms").exists():
        time.sleep(15)
    else:
        set_limits(world, "none", "2MiB")
        time.sleep(5)
    assert world.start("GET", "small").result()[0]
    assert not any(request.done() for request in requests)

    vanish(network, host)
    lost = time.monotonic()
    requests += [world.start("GET", "small"), world.start("PUT", "late")]
    outcomes = [request.result() for request in requests]
    assert not any(succeeded for succeeded, _ in outcomes)
    assert max(seconds := [ended - lost for _, ended in outcomes]) < DEAD_HOST_SECONDS_MAX, seconds


def test_transfers_finish_during_a_graceful_restart(world):
    requests = [world.start("GET", "big", is_slow=True), world.start("PUT", "new", is_slow=True)]
    await_requests(world.host, 2)
    world.host.restart()
    assert [request.result()[0] for request in requests] == [True, True]
    assert wire.eventually(lambda: world.start("GET", "small").result()[0], 30)


def test_requests_may_wait_for_a_host_that_has_power(world):
    """A stopped process stands for every long wait: its kernel responds, but no byte is read or sent."""
    world.host.process.send_signal(signal.SIGSTOP)
    requests = [world.start("GET", "small"), world.start("PUT", "waiting")]
    time.sleep(WAIT_SECONDS)
    world.host.process.send_signal(signal.SIGCONT)
    assert [request.result()[0] for request in requests] == [True, True]


def test_a_client_that_leaves_gives_up_its_place_in_a_queue(world):
    set_limits(world, "1", "none")
    with contextlib.ExitStack() as stack:
        for _ in range(20):
            connection = stack.enter_context(wire.Connection(world.proxy))
            connection.send(connection.signed_head("GET", "/data/small")[0])
        assert wire.eventually(lambda: world.host.metrics()["shale_s3_requests_active"] > 15)
    assert wire.eventually(lambda: world.host.metrics()["shale_s3_requests_active"] == 0, 8)
