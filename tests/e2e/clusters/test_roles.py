"""`shale meta`, `shale storaged` and `shale gateway` as separate processes, alone and among `shale server` hosts."""

import pytest
from helpers.admin_api import admin, get_json
from helpers.alerts import assert_fire, scrape
from helpers.cluster import Client, address_of
from helpers.commands import exit_status
from helpers.problems import assert_problems
from helpers.redundancy import tolerates
from helpers.server import NotStarted
from helpers.wire import eventually

SECONDS = 90
ROLES = {"server": ["gateway", "storage", "meta"], "storaged": ["storage"], "meta": ["meta"]}


def members(host):
    return {one["address"]: one for one in get_json(host, "/cluster")["hosts"]}


def voters(host):
    return {name for name, one in members(host).items() if one["votes"]}


def slots(host):
    return sum(drive["slots"] for drive in get_json(host, "/drives")["drives"])


def has_replica(host):
    return any((directory / "meta/identity").exists() for directory in host.directories)


def wait_until_healthy(hosts):
    for host in hosts:
        assert eventually(lambda host=host: exit_status(host) == 0, SECONDS, 0.5), get_json(host, "/cluster")


def write(host, noise):
    bodies = {f"key-{size}": noise[:size] for size in (9, 40_000, 3_000_000)}
    s3 = host.client()
    s3.create_bucket(Bucket="bucket")
    for key, body in bodies.items():
        s3.put_object(Bucket="bucket", Key=key, Body=body)
    return bodies


def read(host, bodies):
    s3 = host.client()
    for key, body in bodies.items():
        assert s3.get_object(Bucket="bucket", Key=key)["Body"].read() == body, key


def restart_as(host, role):
    host.stop()
    host.role = role
    host.start()


def test_each_role_keeps_only_its_own_data(new_role_cluster, noise):
    """The list begins with a host that cannot create the metadata."""
    cluster = new_role_cluster("sm*").start()
    storaged, meta, server = cluster.hosts
    assert eventually(lambda: " profile=1+1 " in get_json(server, "/cluster")["writes"], SECONDS)
    read(server, write(server, noise))

    assert [get_json(host, "/drives")["drives"][0]["records"] > 0 for host in cluster.hosts] == [True, False, True]
    assert (slots(meta), has_replica(meta), has_replica(storaged)) == (0, True, False)
    for host in cluster.hosts:
        wanted = {address_of(one): ROLES[one.role] for one in cluster.hosts}
        assert eventually(lambda h=host, w=wanted: {name: one["roles"] for name, one in members(h).items()} == w)
        gauges = host.metrics()
        assert [role for role in ROLES["server"] if gauges[f'shale_role{{role="{role}"}}']] == ROLES[host.role]
    others = {
        drive["host"]: (drive["state"], drive["metadata_only"]) for drive in get_json(server, "/drives")["others"]
    }
    assert others == {address_of(storaged): ("ok", False), address_of(meta): ("ok", True)}
    assert "2 of the 3 hosts can keep a replica" in get_json(server, "/cluster")["warning"]
    assert tolerates(server, "metadata")[1] == 0
    assert "s3:" not in storaged.log_path.with_suffix(".out").read_text()


@pytest.mark.full
def test_storage_hosts_alone_cannot_create_a_cluster(new_role_cluster):
    cluster = new_role_cluster("ss")
    with pytest.raises(NotStarted, match="no host of --cluster can keep the metadata"):
        cluster.start()
    assert [host.exit_status for host in cluster.hosts] == [1, 1]
    assert not any(directory.exists() for host in cluster.hosts for directory in host.directories)


@pytest.mark.full
def test_meta_hosts_alone_say_what_is_missing(new_role_cluster):
    cluster = new_role_cluster("mm", drives=3).start()
    assert eventually(lambda: "shale storaged" in get_json(cluster.hosts[0], "/cluster")["writes"])


@pytest.mark.full
@pytest.mark.soak
def test_any_one_process_can_be_killed_under_load(new_role_cluster, noise, tmp_path):
    cluster = new_role_cluster("ssmsmmgg").start(order=[7, 0, 5, 3, 1, 6, 4, 2], pause=0.1)
    gateways, metas, stores = (cluster.having(role) for role in ("gateway", "meta", "storaged"))
    bodies = write(gateways[0], noise)
    wait_until_healthy(cluster.hosts)
    for host in cluster.hosts:
        assert (tolerates(host, "data"), tolerates(host, "metadata")) == ((1, 1), (1, 1))
        assert voters(host) == set(map(address_of, metas))
    assert "metadata only" in admin(gateways[0], "drives")
    assert "storage" in admin(metas[0], "hosts")

    clients = [Client(cluster, "bucket", number) for number in range(2)]
    leader = next(host for host in metas if members(host)[address_of(host)]["leads"])
    for victim in (leader, stores[0], gateways[0]):
        victim.kill9()
        wanted = [client.requests + 12 for client in clients]
        assert eventually(lambda w=wanted: all(c.requests > n for c, n in zip(clients, w, strict=True)), SECONDS)
        victim.start()
        wait_until_healthy([gateways[1]])
    for client in clients:
        client.end()
        client.check(gateways[0])
    assert [slots(host) for host in metas] == [0, 0, 0]
    assert not any(map(has_replica, stores))

    healthy = scrape(cluster.hosts)
    for host in gateways:
        host.stop()
    assert_fire(["ShaleNoGateway"], healthy, scrape(cluster.hosts), tmp_path)
    assert_problems(metas[0], "gateway_missing")
    cluster.kill9()
    read(cluster.start().hosts[-1], bodies)


@pytest.mark.full
def test_servers_are_split_into_roles_without_losing_data(new_role_cluster, noise):
    cluster = new_role_cluster("***mmmg")
    servers, metas, gateway = cluster.hosts[:3], cluster.having("meta"), cluster.hosts[-1]
    for host in servers:
        host.flags[host.flags.index("--cluster") + 1] = ",".join(map(address_of, servers))
    bodies = write(cluster.start(order=[0, 1, 2]).hosts[0], noise)
    cluster.start(order=[3, 4, 5, 6])
    for host in servers:
        wait_until_healthy([gateway])
        restart_as(host, "storaged")
        assert eventually(lambda host=host: not has_replica(host), SECONDS)
    assert eventually(lambda: voters(gateway) == set(map(address_of, metas)), SECONDS)
    wait_until_healthy([gateway])
    servers[0].kill9()
    metas[0].kill9()
    read(gateway, bodies)


@pytest.mark.full
def test_hosts_of_either_role_can_be_removed(new_role_cluster, noise):
    cluster = new_role_cluster("mmmmss*").start()
    server = cluster.hosts[-1]
    wait_until_healthy([server])
    bodies = write(server, noise)
    meta, storaged = cluster.hosts[0], cluster.hosts[4]
    admin(server, "hosts", "remove", address_of(meta), address_of(storaged), "--allow-lower-parity", "--wait")
    assert [host.process.wait(SECONDS) for host in (meta, storaged)] == [3, 3]
    wait_until_healthy([server])
    assert len(voters(server)) == 3 and len(members(server)) == 5
    assert " usual=1+1 " in get_json(server, "/cluster")["writes"]
    cluster.hosts[5].kill9()
    read(server, bodies)


@pytest.mark.full
def test_a_host_gives_up_the_storage_role_only_when_it_is_drained(new_role_cluster, noise):
    cluster = new_role_cluster("***")
    first, _, last = cluster.hosts
    first.flags += ["--redundancy", "1+1"]
    bodies = write(cluster.start().hosts[0], noise)
    assert eventually(lambda: slots(last) > 0)
    with pytest.raises(NotStarted, match="holds shards; start the host with `shale server`"):
        restart_as(last, "meta")
    assert members(first)[address_of(last)]["roles"] == ROLES["server"]

    last.role = "server"
    last.start()
    wait_until_healthy([last])
    admin(last, "drives", "drain", get_json(last, "/drives")["drives"][0]["id"])
    assert eventually(lambda: slots(last) == 0, SECONDS)
    restart_as(last, "meta")
    wait_until_healthy(cluster.hosts)
    last.kill9()
    read(first, bodies)
