"""The status names a bad link, a slow host or a slow metadata drive. sim_diagnosis covers many more cases."""

import json
import os
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from helpers.admin_api import admin
from helpers.cluster import Cluster
from helpers.network import Network, place
from helpers.problems import SECONDS, assert_problems, status
from helpers.server import ACCESS_KEY, SECRET_KEY, run
from helpers.wire import eventually, request

pytestmark = pytest.mark.full


@pytest.fixture
def world(tmp_path):
    if os.geteuid() != 0 or not all(map(shutil.which, ("ip", "tc"))):
        pytest.skip("needs root and iproute2")
    network, cluster = Network(4), Cluster(tmp_path, 3, 1)
    try:
        network.enter(network.hub)
        for number in range(3):
            run("ip", "link", "set", f"port{number}", "mtu", "9000")
            run(*network.inside(number), "ip", "link", "set", "eth0", "mtu", "9000", "gso_max_segs", "1")
        place(cluster, network)
        cluster.start().wait_until_whole()
        yield network, cluster.hosts
    finally:
        cluster.kill9()
        network.close()


def lose_packets(network, receiver, share):
    """Of those from other hosts. Classic BPF, because not every kernel has netem."""
    program = [
        "48 0 0 29",  # load the last byte of the source address
        "21 3 0 254",  # the client's: pass
        "32 0 0 4294963256",  # load a random number
        f"37 1 0 {int(share * 2**32)}",  # greater: pass
        "6 0 0 2",  # drop
        "6 0 0 0",  # pass
    ]
    run(*network.inside(receiver), *"tc qdisc add dev eth0 clsact".split())
    command = "tc filter add dev eth0 ingress protocol ip bpf direct-action bytecode".split()
    run(*network.inside(receiver), *command, ",".join([str(len(program)), *program]))


def await_first_problem(host, text):
    def leads():
        return any(text in one["message"] for one in json.loads(host.admin("/cluster", timeout=60)[1])["problems"][:1])

    assert eventually(leads, SECONDS), status(host).stdout


def test_a_broken_link_is_known_to_the_third_host(world):
    network, hosts = world
    hosts[0].client().create_bucket(Bucket="data")
    hosts[0].client().put_object(Bucket="data", Key="key", Body=bytes(100000))
    network.cut(2, 1)
    assert_problems(hosts[0], "link_down", "metadata_below_target", "data_below_target")
    await_first_problem(hosts[0], f"between {network.address(1)}:9100 and {network.address(2)}:9100")


def test_the_members_report_the_broken_link_of_a_gateway(world, new_server):
    network, hosts = world
    gateway = new_server([], hosts[0].flags[:2])
    gateway.role, gateway.environment = "gateway", hosts[0].environment
    gateway.address, gateway.wrapper = network.address(3), network.inside(3)
    gateway.start()
    assert "gateway_link_faulty" not in status(hosts[0]).stdout
    network.cut(3, 1)
    assert_problems(hosts[0], "gateway_link_faulty")
    await_first_problem(hosts[0], f"the link between {network.address(1)}:9100 and gateway ")
    network.heal()
    assert eventually(lambda: "gateway_link_faulty" not in status(hosts[0]).stdout, SECONDS)


def test_a_wrong_mtu_is_not_a_missing_drive(world):
    network, hosts = world
    run("ip", "link", "set", "port2", "mtu", "1500")
    assert_problems(hosts[0], "link_mtu")
    await_first_problem(hosts[0], f"the network of host {network.address(2)}:9100")
    assert ":9100 is missing" not in status(hosts[0]).stdout
    # The host behind that port reaches too few drives, but none of them needs to be replaced.
    await_first_problem(hosts[2], f"the network of host {network.address(2)}:9100")
    assert eventually(lambda: ", critical]" in status(hosts[2]).stdout, SECONDS)
    assert status(hosts[2]).stdout.count("\nnext    ") == 1


@pytest.mark.parametrize("share", [0.1, 0.35])
def test_packet_loss(world, monkeypatch, share):
    monkeypatch.setenv("SHALE_ROOT_USER", ACCESS_KEY)
    monkeypatch.setenv("SHALE_ROOT_PASSWORD", SECRET_KEY)
    network, hosts = world
    lose_packets(network, 2, share)
    assert_problems(hosts[0], "link_lossy")
    await_first_problem(hosts[0], f"the network of host {network.address(2)}:9100")
    for _ in range(3):
        assert network.address(2) in admin(hosts[0], "hosts", "can-stop", f"{network.address(1)}:9100", status=1)
    assert "safe" in admin(hosts[0], "hosts", "can-stop", f"{network.address(2)}:9100")


def test_a_narrow_link(world):
    network, hosts = world
    run(*network.inside(2), "ip", "link", "set", "eth0", "mtu", "1500")
    run(*network.inside(2), "tc", *"qdisc add dev eth0 root tbf rate 200kbit burst 2k latency 5s".split())
    assert_problems(hosts[0], "link_slow")
    await_first_problem(hosts[0], f"the network of host {network.address(2)}:9100")


def starve(host, during):
    with ThreadPoolExecutor(1) as pool:
        reported = pool.submit(during)
        while not reported.done():
            os.kill(host.pid, signal.SIGSTOP)
            time.sleep(0.6)
            os.kill(host.pid, signal.SIGCONT)
            time.sleep(0.03)
        reported.result()


def test_a_slow_single_server_is_not_healthy(new_server):
    server = new_server().start()
    starve(server, lambda: await_first_problem(server, "this host runs very slowly"))
    server.stop()


def test_a_slow_leader_is_named_and_hands_over(new_cluster):
    cluster = new_cluster(3, 1).start()
    cluster.wait_until_whole()
    *others, slow = sorted(cluster.hosts, key=lambda host: host.metrics()["shale_meta_leader"])
    starve(slow, lambda: assert_problems(others[0], "host_slow"))
    assert eventually(lambda: any(host.metrics()["shale_meta_leader"] for host in others), SECONDS)


def test_a_slow_metadata_replica(loop_disk, new_server, tmp_path):
    disk = loop_disk(1536)
    server = new_server([tmp_path / "d0", tmp_path / "d1", disk.mount_point / "d2"]).start()
    assert request(server, "PUT", "stalls").status == 200
    with ThreadPoolExecutor(2) as pool:
        reported = pool.submit(lambda: assert_problems(server, "metadata_slow"))
        while not reported.done():
            run("fsfreeze", "--freeze", disk.mount_point)
            try:
                put = pool.submit(request, server, "PUT", "stalls", "key", body=b"inline")
                time.sleep(1.5)
            finally:
                run("fsfreeze", "--unfreeze", disk.mount_point)
            assert put.result().status == 200
        reported.result()
    assert "/d2/meta of this host is slow" in status(server).stdout
    server.stop()
