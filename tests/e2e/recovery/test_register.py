"""The register that fences forced recoveries (docs/reference/recovery-reference.md#fencing)."""

import concurrent.futures
import json

import pytest
from helpers import commands
from helpers.backups import destroy_replicas, folder, restore
from helpers.cluster import address_of
from helpers.commands import admin_stdout, shale_bytes
from helpers.recovery import BUCKET, force_recovery, get, put, serves, wait_until_fenced
from helpers.server import NotStarted
from helpers.voters import ONE_REACTOR, wait_for_voters
from helpers.wire import eventually

pytestmark = pytest.mark.full


def fencing(host):
    return json.loads(host.admin("/cluster")[1])["fencing"]


def tries_to_start(host):
    """True if it serves, and False if it exits."""
    try:
        host.start()
    except NotStarted:
        return False
    return True


@pytest.mark.soak
def test_one_of_two_concurrent_recoveries_wins_and_the_other_joins_it(new_cluster, monkeypatch):
    cluster = wait_until_fenced(new_cluster(7, 1, ONE_REACTOR).start())
    (bystander, *rivals), _ = wait_for_voters(cluster.hosts, 5)
    rivals = rivals[:2]
    status, text = admin_stdout(bystander, "recovery")
    assert status == 0 and "a recovery needs 4 of its 7 acceptors\n" in text, text
    assert [acceptor["online"] for acceptor in fencing(bystander)["acceptors"]] == [True] * 7
    bystander.client().create_bucket(Bucket=BUCKET)
    put(bystander, "before", b"before")
    assert [get(host, "before") for host in rivals] == [b"before"] * 2
    cluster.kill9()

    for host in rivals:
        said = force_recovery(host, "--accept-loss")
        assert "needs 4 of the 7 acceptors" in said and "fenced only when they meet" not in said
    monkeypatch.setattr("helpers.server.START_SECONDS_MAX", 75)  # two starts, and 15 s for the old leases to end
    with concurrent.futures.ThreadPoolExecutor(7) as pool:
        outcomes = dict(zip(cluster.hosts, pool.map(tries_to_start, cluster.hosts), strict=True))
    started = [outcomes.pop(host) for host in rivals]
    assert all(outcomes.values()) and sorted(started) == [False, True]
    winner, loser = rivals if started[0] else reversed(rivals)
    assert "another recovery has taken over" in loser.log() and "shale meta set-aside" in loser.log()
    assert "lost for good, keep this replica and run `shale meta reset-register" in loser.log()
    put(winner, "after", b"after")

    assert shale_bytes("meta", "set-aside", *loser.directories)[0] == 0
    loser.start()
    assert eventually(lambda: all(serves(host, 1) for host in cluster.hosts), 60)
    assert [get(loser, key) for key in ("before", "after")] == [b"before", b"after"]
    assert not any("recovered independently" in host.log() for host in cluster.hosts)
    wait_until_fenced(cluster)


@pytest.mark.soak
def test_a_recovery_without_the_acceptors_says_so_and_continues_after_a_reset(new_cluster):
    cluster = wait_until_fenced(new_cluster(7, 1, ONE_REACTOR).start())
    survivor = wait_for_voters(cluster.hosts, 5)[0][-1]
    survivor.client().create_bucket(Bucket=BUCKET)
    cluster.kill9()
    force_recovery(survivor, "--accept-loss")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        started = pool.submit(tries_to_start, survivor)
        assert eventually(lambda: "shale meta reset-register" in survivor.log(), 30)
        status, text = survivor.admin("/health/ready")
        assert status == 503 and "acceptors" in text, text
        assert shale_bytes("meta", "reset-register", *survivor.directories)[0] == 1, "it is running"
        survivor.process.terminate()
    assert not started.result()

    status, out, errors = shale_bytes("meta", "reset-register", *survivor.directories)
    assert status == 0 and b"fenced only when they meet this one" in out, (out, errors)
    survivor.start()
    put(survivor, "after", b"after")
    assert not fencing(survivor)["fenced"] and "fencing: only on contact" in admin_stdout(survivor, "recovery")[1]
    cluster.start([number for number, host in enumerate(cluster.hosts) if host is not survivor])
    wait_until_fenced(cluster)


@pytest.mark.soak
def test_the_register_is_retired_when_six_servers_remain(new_cluster, tmp_path):
    cluster = wait_until_fenced(new_cluster(7, 1, ONE_REACTOR).start())
    *staying, leaving = cluster.hosts
    staying[0].client().create_bucket(Bucket=BUCKET)
    put(staying[0], "object", b"kept")
    backups = folder(tmp_path)
    commands.admin(staying[0], "backup", "schedule", backups, "manual")
    commands.admin(staying[0], "backup", "now")
    status, text = admin_stdout(staying[0], "hosts", "remove", address_of(leaving), "--allow-lower-parity", "--wait")
    assert status == 0, text
    for host in staying:
        assert eventually(lambda host=host: not fencing(host)["acceptors"])
        assert "seven servers" in fencing(host)["reason"] and get(host, "object") == b"kept"

    survivor = wait_for_voters(staying, 5)[0][0]
    cluster.kill9()
    assert "register" not in force_recovery(survivor, "--accept-loss").replace(str(survivor.directories[0]), "")
    assert get(survivor.start(), "object") == b"kept"

    # The backup still names the register.
    for host in staying:
        destroy_replicas(host)
    restore(survivor, backups, "--accept-loss")
    cluster.start(list(range(len(staying))))
    assert get(survivor, "object") == b"kept" and not fencing(survivor)["acceptors"]


def test_storage_hosts_fence_the_recovery_of_one_meta_host(new_role_cluster):
    cluster = wait_until_fenced(new_role_cluster("mmmsssss").start())
    survivor, *lost = cluster.having("meta")
    assert len(fencing(survivor)["acceptors"]) == 5 and fencing(survivor)["survives_voters"]
    for host in survivor, *lost:
        host.kill9()
    assert "needs 3 of the 5 acceptors" in force_recovery(survivor, "--accept-loss")
    assert "this recovery has taken over" in survivor.start().log()


def test_admin_commands_explain_an_outage_of_the_acceptors(new_role_cluster):
    cluster = wait_until_fenced(new_role_cluster("mmmsss").start())
    host = cluster.having("meta")[0]
    lost = cluster.having("storaged")[:2]
    for acceptor in lost:
        acceptor.kill9()
    assert eventually(lambda: "acceptors" in host.admin("/health/ready")[1], 60)
    command = "admin", "--address", f"{host.address}:{host.admin_port}"
    status, _, text = shale_bytes(*command, "ranges")
    assert status == 1 and "the metadata is unavailable; waiting for" in text and "(status 503)" in text, text
    status, _, text = shale_bytes(*command, "recovery")
    assert status == 1 and text.count("(offline)") == 2, text
    assert all(f"{address_of(acceptor)} (offline)" in text for acceptor in lost), text


@pytest.mark.soak
def test_the_register_is_retired_when_the_parity_outgrows_it(new_role_cluster):
    cluster = wait_until_fenced(new_role_cluster("mmmsss").start())
    host = cluster.hosts[0]
    assert len(fencing(host)["acceptors"]) == 3
    status, text = admin_stdout(host, "redundancy", "set", "1+2")
    assert status == 0, text
    assert eventually(lambda: not any(fencing(one)["acceptors"] for one in cluster.hosts), 120)
    assert "five storage hosts" in fencing(host)["reason"]
