"""Turning the encryption between hosts off and on (docs/operate/clusters.md)."""

import pytest
from helpers.cluster import Client
from helpers.commands import admin
from helpers.problems import assert_problems
from helpers.wire import eventually

pytestmark = pytest.mark.full


@pytest.mark.soak
def test_the_flag_changes_host_by_host_while_clients_work(new_cluster):
    cluster = new_cluster(3, 1, ["--reactors", "1"]).start()
    first = cluster.hosts[0]
    first.client().create_bucket(Bucket="plain")
    cluster.wait_until_whole()
    client = Client(cluster, "plain", 0)
    for count, host in zip((1, 2, 3, 2, 1, 0), cluster.hosts * 2, strict=True):
        host.flags = host.flags[:-1] if "--cluster-plain" in host.flags else [*host.flags, "--cluster-plain"]
        host.restart()
        cluster.wait_until_whole()
        if count in (1, 2):
            named = f"--cluster-plain is set on {count} of 3 hosts"
            assert eventually(lambda named=named: named in first.admin("/cluster")[1], 60)
            assert named in admin(first, "status", status=1)
            if host is first:
                assert_problems(first, "transport_mixed")
        else:
            assert eventually(lambda: "--cluster-plain" not in first.admin("/cluster")[1], 60)
    client.end()
    client.check(first)
    assert "runs without --cluster-plain, unlike this one" in first.log()
    assert all("key has changed" not in host.log() for host in cluster.hosts)
