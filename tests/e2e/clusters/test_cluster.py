"""Several hosts that are one cluster: any of them serves any object, and any one of them may go."""

import concurrent.futures
import json

import pytest
from helpers.clients import Aws, Boto3, S3cmd
from helpers.cluster import write_and_read_everywhere
from helpers.problems import status
from helpers.server import NotStarted
from helpers.wire import eventually


@pytest.mark.basic
@pytest.mark.parametrize(
    ("order", "pause"),
    [
        ([2, 1, 0], 0.7),
        pytest.param([0, 1, 2], 0, marks=pytest.mark.full),
        pytest.param([1, 0, 2], 0.7, marks=pytest.mark.full),
    ],
)
def test_hosts_started_in_any_order_are_one_cluster(new_cluster, noise, order, pause):
    cluster = new_cluster(3).start(order, pause)
    write_and_read_everywhere(cluster, "any-order", noise)
    assert not any("Z error " in host.log() for host in cluster.hosts)
    for host in cluster.hosts:
        host.stop()
    earlier = {host: len(host.log()) for host in cluster.hosts}  # the last one may have missed the others
    cluster.start(order[::-1])
    assert [len(host.client().list_buckets()["Buckets"]) for host in cluster.hosts] == [1, 1, 1]
    assert not any("Z error " in host.log()[earlier[host] :] for host in cluster.hosts)


@pytest.mark.parametrize("roles", [["server"], ["server", "meta", "meta"]], ids="-".join)
def test_a_cluster_with_one_drive_for_data_warns_that_it_has_no_redundancy(new_cluster, roles):
    cluster = new_cluster(len(roles), 1)
    for host, role in zip(cluster.hosts, roles, strict=True):
        host.role = role
    first = cluster.start().hosts[0]
    assert eventually(lambda: "no redundancy" in first.log(), 30)


def test_hosts_with_one_drive_each_do_not_warn_of_no_redundancy(new_cluster):
    cluster = new_cluster(2, 1).start()
    for host in cluster.hosts:
        assert eventually(lambda host=host: "redundancy policy profile=1+1" in host.log(), 30)
        assert "no redundancy" not in host.log()


def test_a_server_with_one_drive_warns_that_it_has_no_redundancy(new_server):
    assert "single drive, no redundancy" in new_server().start().log()


def states(host):
    """{address: state} of the hosts, and the address of the one that leads."""
    hosts = json.loads(host.admin("/cluster")[1])["hosts"]
    return {one["address"]: one["state"] for one in hosts}, [one["address"] for one in hosts if one["leads"]]


def test_people_use_any_host_and_see_who_is_away(new_cluster, noise, tmp_path):
    cluster = new_cluster(3).start()
    sent, got = tmp_path / "sent", tmp_path / "got"
    sent.write_bytes(noise)
    tools = []
    for kind, host in zip((Aws, Boto3, S3cmd), cluster.hosts, strict=True):
        home = tmp_path / kind.name
        home.mkdir()
        tools.append(kind(host, home))
    for writer in tools:
        bucket = f"by-{writer.name}"
        writer.make_bucket(bucket)
        writer.put(sent, bucket, "a/file")
        for reader in tools:
            assert reader.keys(bucket) == {"a/file"}
            reader.get(bucket, "a/file", got)
            assert got.read_bytes() == noise, (writer.name, reader.name)
            got.unlink()
    addresses = [host.flags[-1] for host in cluster.hosts]
    assert states(cluster.hosts[1])[0] == dict.fromkeys(addresses, "here")
    leader = addresses.index(states(cluster.hosts[1])[1][0])
    others = [host for number, host in enumerate(cluster.hosts) if number != leader]
    cluster.hosts[leader].kill9()
    away = dict.fromkeys(addresses, "here") | {addresses[leader]: "away"}
    for host in others:
        assert eventually(lambda host=host: states(host)[0] == away and len(states(host)[1]) == 1, 10), states(host)


def test_replacing_a_host_is_advised_only_while_the_others_have_its_data(new_cluster, noise):
    cluster = new_cluster(3).start()
    write_and_read_everywhere(cluster, "advice", noise)
    cluster.wait_until_whole()
    first, second, third = cluster.hosts

    def advice():
        problems = json.loads(first.admin("/cluster")[1])["problems"]
        return [one["remedy"] for one in problems if one["code"] == "host_offline"]

    third.kill9()
    assert eventually(lambda: ["can also be replaced" in one for one in advice()] == [True], 30), advice()
    second.kill9()
    assert eventually(lambda: len(advice()) == 2, 30), advice()
    assert all("Do not empty it" in one for one in advice())
    assert "replace" not in status(first).stdout


def test_a_stray_drive_is_named_and_does_not_lend_the_host_its_identity(new_cluster):
    cluster = new_cluster(3).start()
    host, other, _ = cluster.hosts
    host.stop()
    other.stop()
    own, stray = host.directories, other.directories[0]
    host.directories = [stray, *own]
    with pytest.raises(NotStarted, match="belongs to a different cluster or host than"):
        host.start()
    (stray / "removed").write_text("")
    with pytest.raises(NotStarted):
        host.start()
    assert host.exit_status == 1 and "was removed" not in host.log()
    host.directories = [stray, own[0].with_name("unmounted")]
    with pytest.raises(NotStarted) as refusal:
        host.start()
    advice = [line for line in str(refusal.value).splitlines() if "empty" in line]
    assert [line.rpartition("directory=")[2] for line in advice] == [str(stray)]
    host.directories = own
    host.start()


def test_strangers_are_refused_with_the_reason(new_cluster):
    cluster = new_cluster(3).start()
    other = new_cluster(1).start()
    stranger = other.hosts[0]
    stranger.stop()
    stranger.flags[1] = cluster.list  # its drives hold data of a different cluster
    with pytest.raises(NotStarted):
        stranger.start()
    assert "hold data of a different cluster" in stranger.log() and "empty" not in stranger.log()
    wrong = cluster.hosts[2]
    wrong.stop()
    wrong.environment = {"SHALE_CLUSTER_SECRET": "another-secret-that-is-long-enough-too"}
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        started = pool.submit(wrong.start)
        assert eventually(lambda: "different values of SHALE_CLUSTER_SECRET" in wrong.log())
        wrong.process.kill()  # it goes on trying
        with pytest.raises(NotStarted):
            started.result()
    assert all(host.is_ready() for host in cluster.hosts[:2])
