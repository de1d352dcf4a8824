"""More hosts than earlier releases allowed, so many that three of them monitor the rest."""

import json

import pytest
from helpers import server
from helpers.ledger import content
from helpers.wire import eventually

pytestmark = pytest.mark.full

HOSTS = 20
SIZES = (700, 40_000, 300_000)


def members(host):
    return json.loads(host.admin("/cluster")[1])["hosts"]


def offline(host):
    return {one["address"] for one in members(host) if one["state"] != "here"}


@pytest.mark.soak
def test_twenty_hosts_serve_through_the_loss_of_two(new_cluster, monkeypatch):
    monkeypatch.setattr(server, "START_SECONDS_MAX", 240)  # they all share this machine
    cluster = new_cluster(HOSTS, drives=1, flags=("--reactors", "1")).start()
    by_address = {host.flags[host.flags.index("--cluster-address") + 1]: host for host in cluster.hosts}
    assert eventually(lambda: all(len(members(host)) == HOSTS and not offline(host) for host in cluster.hosts), 120)
    cluster.hosts[0].client().create_bucket(Bucket="large")
    written = []

    def write_and_read(hosts):
        clients = [host.client(retries={"total_max_attempts": 8, "mode": "standard"}) for host in hosts]
        for client in clients:
            written.append(SIZES[len(written) % len(SIZES)])
            client.put_object(Bucket="large", Key=str(len(written) - 1), Body=content(len(written) - 1, written[-1]))
        for number, size in enumerate(written):
            got = clients[(number + 7) % len(clients)].get_object(Bucket="large", Key=str(number))
            assert got["Body"].read() == content(number, size)

    def lose(addresses):
        for address in addresses:
            by_address[address].kill9()
        others = [host for address, host in by_address.items() if address not in addresses]
        assert eventually(lambda: all(offline(host) == addresses for host in others), 120)
        write_and_read(others)
        for address in addresses:
            by_address[address].start()
        assert eventually(lambda: not any(offline(host) for host in cluster.hosts), 120)

    write_and_read(cluster.hosts)
    monitors = [one["address"] for one in sorted(members(cluster.hosts[0]), key=lambda one: one["id"])]
    lose(set(monitors[:2]))
    assert eventually(lambda: any(one["leads"] for one in members(cluster.hosts[0])), 120)
    voters = sorted((one for one in members(cluster.hosts[0]) if one["votes"]), key=lambda one: not one["leads"])
    lose({one["address"] for one in voters[:2]})
