"""Hosts of a cluster that are lost, come back, or come back empty."""

import pytest
from helpers.cluster import Client, write_and_read_everywhere
from helpers.commands import shale_bytes
from helpers.wire import eventually


@pytest.mark.parametrize(("hosts", "drives"), [(2, 2), (4, 1), pytest.param(6, 1, marks=pytest.mark.full)])
def test_clusters_of_other_sizes(new_cluster, noise, hosts, drives):
    cluster = new_cluster(hosts, drives).start()
    write_and_read_everywhere(cluster, "sizes", noise)
    cluster.hosts[-1].kill9()
    client = cluster.hosts[0].client(retries={"total_max_attempts": 5, "mode": "standard"})
    assert client.get_object(Bucket="sizes", Key="0/3000000")["Body"].read() == noise[:3_000_000]
    if hosts > 2:  # of two, writes wait for the other one
        client.put_object(Bucket="sizes", Key="after", Body=noise)
    cluster.hosts[-1].start()
    cluster.wait_until_whole()


def test_the_second_of_two_hosts_goes_on_alone(new_cluster, noise):
    """As docs/operate/clusters.md says: by `shale meta recover`, since the first one had the voters."""
    cluster = new_cluster(2).start()
    first, second = cluster.hosts
    first.client().create_bucket(Bucket="two-hosts")
    first.client().put_object(Bucket="two-hosts", Key="before", Body=noise)
    cluster.wait_until_whole()
    cluster.empty(0)
    second.kill9()
    status, out, errors = shale_bytes("meta", "recover", *second.directories)
    assert status == 0 and b"no changes acknowledged while its drive was online are lost" in out, (out, errors)
    second.start()
    assert second.client().get_object(Bucket="two-hosts", Key="before")["Body"].read() == noise
    first.start()
    cluster.wait_until_whole()
    first.client().put_object(Bucket="two-hosts", Key="after", Body=noise)
    assert second.client().get_object(Bucket="two-hosts", Key="after")["Body"].read() == noise


@pytest.mark.parametrize("victims", [(0, 2), pytest.param((0, 1, 2), marks=pytest.mark.full)], ids=str)
def test_each_host_is_lost_comes_back_and_is_emptied_while_clients_go_on(new_cluster, victims):
    cluster = new_cluster(3).start()
    cluster.hosts[0].client().create_bucket(Bucket="life")
    clients = [Client(cluster, "life", number) for number in range(3)]
    for number in victims:
        host = cluster.hosts[number]
        host.kill9()
        assert eventually(lambda: any(client.errors for client in clients), 3) is False, clients[0].errors
        host.start()
        cluster.wait_until_whole()
        cluster.empty(number)
        host.start()
        cluster.wait_until_whole()
    for client in clients:
        client.end()
    for host in cluster.hosts:
        for client in clients:
            client.check(host)
