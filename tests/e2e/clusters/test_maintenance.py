"""`shale admin hosts can-stop`, announced stops and the probes that follow from them. The simulation sim_maintenance
checks the verdicts on many layouts."""

import concurrent.futures
import http.client
import json
import threading

import pytest
from helpers.cluster import address_of
from helpers.commands import admin_as_root, assert_refused
from helpers.releases import FLOOR, release, switch
from helpers.uploads import Upload
from helpers.wire import eventually


def ask(through, command, hosts, *flags):
    return admin_as_root(through, "hosts", command, *map(address_of, hosts), *flags)


def await_can_stop(through, host):
    done = ask(through, "can-stop", [host], "--wait", "--timeout", "90")
    assert (done.returncode, done.stdout) == (0, "safe to stop\n"), done


def reasons(through, hosts):
    done = ask(through, "can-stop", hosts, "--json")
    assert done.returncode == 1, done
    return {reason["code"] for reason in json.loads(done.stdout)["reasons"]}


def probe(host):
    connection = http.client.HTTPConnection(host.url.removeprefix("http://"), timeout=30)
    connection.request("GET", "/minio/health/cluster?maintenance=true")
    status = connection.getresponse().status
    connection.close()
    return status


def are_pods_ready(cluster):
    return {host.admin("/health/ready?budget=true")[0] for host in cluster.hosts} == {200}


def fill(host, noise):
    client = host.client()
    client.create_bucket(Bucket="data")

    def is_spread(number):
        """A cluster takes writes as soon as two hosts have drives, and such objects do not need the third."""
        client.put_object(Bucket="data", Key=str(number), Body=noise[number:100_000])
        (place,) = json.loads(host.admin(f"/where?bucket=data&key={number}")[1])["places"]
        return len({shard["host"] for shard in place["shards"]}) >= 3

    assert eventually(lambda: all(map(is_spread, range(8))), 60)


def check(host, noise):
    client = host.client(retries={"mode": "standard", "total_max_attempts": 3})
    for number in range(8):
        assert client.get_object(Bucket="data", Key=str(number))["Body"].read() == noise[number:100_000]


def test_verdicts_follow_announcements_and_outages(new_cluster, noise):
    first, second, third = new_cluster(3).start().hosts
    fill(first, noise)
    await_can_stop(first, second)
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        assert set(pool.map(probe, [second] * 20)) == {200}
    assert reasons(first, [second, third]) == {"quorum", "data", "writes"}
    assert admin_as_root(third, "classes", "set", "UNUSED", "3+0", "--allow-lower-parity").returncode == 0
    assert reasons(first, [second]) == {"new_data"}
    assert admin_as_root(third, "classes", "reset", "UNUSED").returncode == 0
    assert_refused(admin_as_root(first, "hosts", "can-stop", "nobody", "--wait"), "'nobody' matches no host")
    for flags in ([], ["--for", "25h"], ["--for", "0s"], ["--for", "soon"]):
        done = ask(first, "announce-stop", [third], *flags)
        assert done.returncode == 2 and "from 1s to 24h" in done.stderr

    assert ask(first, "announce-stop", [third], "--for", "30m", "--wait").stdout == "the stop is announced\n"
    assert probe(second) == 412
    refused = ask(second, "announce-stop", [second], "--for", "30m")
    assert refused.returncode == 1 and f"announced to stop: {address_of(third)}\n" in refused.stdout
    assert admin_as_root(second, "hosts", "stops").stdout.split()[3:-1] == [address_of(third), "announced"]
    assert ask(second, "cancel-stop", [third]).stdout == "no stop is planned\n"

    third.kill9()
    assert probe(second) == 412
    late = ask(first, "can-stop", [second], "--wait", "--timeout", "1")
    assert late.returncode == 1 and f"offline already: {address_of(third)}\n" in late.stdout


def test_a_host_that_finishes_its_requests_counts_as_stopped(new_cluster, noise):
    first, second, third = new_cluster(3).start().hosts
    first.client().create_bucket(Bucket="rolling")
    await_can_stop(first, second)
    resume = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        Upload(pool, third, "slow", noise, resume)
        try:
            assert eventually(lambda: third.metrics()["shale_s3_requests_active"] == 1, 30)
            stopping = pool.submit(third.stop)
            assert eventually(lambda: not third.is_ready(), 30)
            assert "restarting" in reasons(first, [second])
        finally:
            resume.set()
        stopping.result()


@pytest.mark.full
def test_an_emptied_host_blocks_evictions_until_it_is_rebuilt(new_cluster, noise):
    cluster = new_cluster(3).start()
    first, second, third = cluster.hosts
    fill(first, noise)
    assert eventually(lambda: are_pods_ready(cluster), 60)
    cluster.empty(2)
    third.start()
    assert eventually(lambda: are_pods_ready(cluster), 90)
    second.kill9()
    check(first, noise)


@pytest.mark.full
def test_the_hook_holds_a_needed_host_during_an_upgrade(new_cluster, noise):
    cluster = new_cluster(3)
    first, second, third = cluster.hosts
    current = third.wrapper
    for host in cluster.hosts:
        host.wrapper = release(FLOOR)
    fill(cluster.start().hosts[0], noise)
    switch(third, current)
    await_can_stop(third, second)
    assert eventually(lambda: are_pods_ready(cluster), 60)

    second.stop()
    held = admin_as_root(third, "hosts", "pre-stop", "--timeout", "2")
    assert held.returncode == 1 and "needs this host" in held.stdout
    assert "waiting" in admin_as_root(third, "hosts", "stops").stdout
    assert ask(third, "announce-stop", [third], "--for", "1m", "--force").returncode == 0
    assert admin_as_root(third, "hosts", "pre-stop").returncode == 0
    second.start()
    switch(third, release(FLOOR))
    check(first, noise)


def test_a_held_host_tells_its_probe_why_until_all_hosts_of_its_role_terminate(new_role_cluster, noise):
    cluster = new_role_cluster("msssg").start()
    _, first, second, third, gateway = cluster.hosts
    fill(gateway, noise)
    await_can_stop(first, third)
    assert eventually(lambda: first.admin("/health/ready?budget=true")[0] == 200, 60)
    third.stop()

    def is_explained():
        assert admin_as_root(first, "hosts", "pre-stop", "--timeout", "1").returncode == 1
        return first.admin("/health/ready?budget=true")[0] == 300

    assert eventually(is_explained, 60)
    text = first.admin("/health/ready?budget=true")[1]
    assert "would become unreadable" in text and "cannot stop yet" in first.log()
    assert first.admin("/health/ready")[0] == 200
    for host in (second, first):
        assert admin_as_root(host, "hosts", "pre-stop", "--timeout", "60").returncode == 0
    assert first.admin("/health/ready?budget=true")[0] != 300
    assert admin_as_root(first, *text.split("`")[-2].split()[2:]).returncode == 0  # the remedy
