"""Finds the hosts and drives that hold a metadata replica, and the leader among them."""

import json

from helpers.cluster import address_of
from helpers.wire import eventually

READY_SECONDS_MAX = 60
ONE_REACTOR = ["--reactors", "1"]


def leader_of(cluster):
    assert eventually(lambda: all(host.is_ready() for host in cluster.hosts), READY_SECONDS_MAX)
    return next(number for number, host in enumerate(cluster.hosts) if host.metrics()["shale_meta_leader"])


def has_replica(folder):
    return (folder / "meta/identity").exists()


def holders(hosts):
    return [host for host in hosts if any((drive / "meta").exists() for drive in host.directories)]


def voters_seen_by(host):
    return {one["address"] for one in json.loads(host.admin("/cluster")[1])["hosts"] if one["votes"]}


def wait_for_voters(hosts, count, seconds=60):
    """Just so many of these hosts have a replica, and each host names them as the voters."""

    def agree():
        addresses = {address_of(host) for host in holders(hosts)}
        return len(addresses) == count and all(voters_seen_by(host) == addresses for host in hosts)

    assert eventually(agree, seconds), [voters_seen_by(host) for host in hosts]
    return holders(hosts), [host for host in hosts if host not in holders(hosts)]
