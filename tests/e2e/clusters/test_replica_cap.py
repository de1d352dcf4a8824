"""Clusters in which most hosts, or the hosts of some roles, have no metadata replica."""

import pytest
from helpers.cluster import address_of
from helpers.commands import admin_stdout, shale_bytes
from helpers.offline import fsck
from helpers.recovery import force_recovery, serves
from helpers.voters import ONE_REACTOR, wait_for_voters
from helpers.wire import eventually

pytestmark = pytest.mark.full

RETRIES = {"total_max_attempts": 10, "mode": "standard"}


def put(host, key, body):
    host.client(retries=RETRIES).put_object(Bucket="capped", Key=key, Body=body)


def get(host, key):
    return host.client(retries=RETRIES).get_object(Bucket="capped", Key=key)["Body"].read()


@pytest.mark.soak
def test_lost_voters_are_replaced_so_that_two_more_can_be_lost(new_cluster):
    cluster = new_cluster(7, 1, ONE_REACTOR).start()
    voters, spares = wait_for_voters(cluster.hosts, 5)
    spares[0].client().create_bucket(Bucket="capped")
    put(spares[0], "before", b"one")
    for host in voters[:2]:
        host.kill9()
    assert get(spares[1], "before") == b"one"
    assert eventually(lambda: spares[1].metrics()["shale_voters_missing"] == 2)
    wait_for_voters(voters[2:] + spares, 5, 150)
    for host in voters[2:4]:
        host.kill9()
    assert get(spares[1], "before") == b"one"
    spares[0].client(retries=RETRIES).create_bucket(Bucket="after")

    cluster.start([cluster.hosts.index(host) for host in voters[:4]])
    wait_for_voters(cluster.hosts, 5)
    assert all(get(host, "before") == b"one" for host in cluster.hosts)


def test_offline_tools_and_a_forced_recovery_with_a_host_that_has_no_replica(new_cluster, noise):
    cluster = new_cluster(6, 1, ONE_REACTOR).start()
    voters, [spare] = wait_for_voters(cluster.hosts, 5)
    spare.client().create_bucket(Bucket="capped")
    put(spare, "large", noise)
    assert get(voters[0], "large") == noise
    assert eventually((spare.directories[0] / "meta.none").exists)
    cluster.kill9()

    status, found, errors = fsck(*spare.directories)
    assert status == 0 and "keep no replica" in found["metadata"][0]["what"], (found, errors)
    drives = [host.directories[0] for host in cluster.hosts]
    assert fsck(*drives)[0] == 0
    assert shale_bytes("extract", "-o", "-", *drives, "capped/large")[:2] == (0, noise)
    status, _, errors = shale_bytes("meta", "recover", "--accept-loss", *spare.directories)
    assert status != 0 and "not every host keeps one" in str(errors)

    force_recovery(voters[0], "--accept-loss")
    cluster.start()
    assert eventually(lambda: all(serves(host, 1) for host in cluster.hosts), 60)
    _, [spare] = wait_for_voters(cluster.hosts, 5)
    assert get(spare, "large") == noise
    assert eventually(lambda: admin_stdout(spare, "recovery", "accept")[0] == 0)


def test_a_removal_counts_only_the_hosts_that_can_keep_metadata(new_role_cluster):
    cluster = new_role_cluster("mmmsss").start()
    metas, storage = wait_for_voters(cluster.hosts, 3)
    assert metas == cluster.having("meta")

    def refusal(*hosts):
        where = f"{storage[0].address}:{storage[0].admin_port}"
        status, out, errors = shale_bytes(
            "admin", "--address", where, "hosts", "remove", "--dry-run", *map(address_of, hosts)
        )
        assert status != 0
        return f"{out} {errors}"

    assert "2 of 3 metadata hosts would remain" in refusal(metas[0])
    assert "no metadata host would remain" in refusal(*metas)
