"""Hosts that restart with new IP addresses while their names still resolve to the old ones, as pods do."""

import os
import shutil

import pytest
from helpers.cluster import Cluster
from helpers.network import Network, ip
from helpers.server import LEAVE_DISKS
from helpers.wire import eventually

HOSTS = 3

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or shutil.which("ip") is None, reason="needs root and iproute2 for namespaces"
)


class Pods:
    """A cluster of named hosts. Name resolution never changes, so no test can pass by waiting for it."""

    def __init__(self, folder):
        self.network = Network(HOSTS)
        self.cluster = Cluster(folder, HOSTS, 1)
        self.moves = 0
        names = folder / "hosts"
        names.write_text("".join(f"{self.network.address(number)} pod{number}\n" for number in range(HOSTS)))
        script = f'{LEAVE_DISKS}; mount --bind {names} /etc/hosts; exec "$@"'
        for number, host in enumerate(self.cluster.hosts):
            host.address = self.network.address(number)
            host.wrapper = [*self.network.inside(number), "unshare", "--mount", "sh", "-ec", script, "sh"]
            host.flags = ["--cluster", f"pod{{0...{HOSTS - 1}}}:9100", "--cluster-address", f"pod{number}:9100"]

    def move(self, *numbers):
        """Restart these hosts together, each at a new address. Packets to the old ones are dropped."""
        for number in numbers:
            host = self.cluster.hosts[number]
            host.stop()
            self.moves += 1
            old, host.address = host.address, f"10.99.{self.network.subnet}.{100 + self.moves}"
            ip("-n", self.network.names[number], "addr", "del", f"{old}/24", "dev", "eth0")
            ip("-n", self.network.names[number], "addr", "add", f"{host.address}/24", "dev", "eth0")
        self.cluster.start(numbers)

    def wait_until_connected(self):
        def peers_of(host):
            return [value for name, value in host.metrics().items() if name.startswith("shale_host_state{") and value]

        assert eventually(lambda: all(peers_of(host) == [1] * (HOSTS - 1) for host in self.cluster.hosts), 60)

    def check(self, key):
        self.wait_until_connected()
        body = key.encode() * 20_000
        first, *others = (host.client(retries={"total_max_attempts": 5}) for host in self.cluster.hosts)
        first.put_object(Bucket="bucket", Key=key, Body=body)
        assert all(client.get_object(Bucket="bucket", Key=key)["Body"].read() == body for client in others)

    def wait_until_saved(self):
        """Each host has the current addresses of the others on its drive."""

        def is_saved(host):
            path = host.directories[0] / "endpoints"
            others = [other.address.encode() for other in self.cluster.hosts if other is not host]
            return path.exists() and all(address in path.read_bytes() for address in others)

        assert eventually(lambda: all(map(is_saved, self.cluster.hosts)), 60)


@pytest.fixture
def pods(tmp_path):
    made = Pods(tmp_path)
    try:
        made.network.enter(made.network.hub)
        made.cluster.start()
        made.cluster.hosts[0].client().create_bucket(Bucket="bucket")
        yield made
    finally:
        made.cluster.kill9()
        made.network.close()


def test_a_host_is_reached_at_its_new_address(pods):
    pods.move(2)
    pods.check("moved")


@pytest.mark.full
def test_hosts_that_moved_find_each_other(pods):
    pods.move(1, 2)  # each learns the other's address from host 0
    pods.check("together")
    pods.wait_until_saved()
    pods.move(0)  # no name is right any more, so only its drive knows where the others are
    pods.check("last")
