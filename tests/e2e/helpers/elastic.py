"""A cluster whose membership changes, operated as the manual describes."""

import json
import shutil
import subprocess

from helpers.cluster import Cluster
from helpers.server import BINARY

SETTLE_SECONDS = 600


class ElasticCluster(Cluster):
    """Has room for `hosts` hosts, of which `members` are those that have been added and not yet removed."""

    def __init__(self, folder, hosts, drives=1, flags=()):
        self.flags = ["--reactors", "1", "--rebalance-delay", "1", *flags]
        super().__init__(folder, hosts, drives)
        self.addresses = {host: host.flags[-1] for host in self.hosts}
        self.members = []

    def running(self):
        return [host for host in self.members if host.process is not None]

    def _configure(self, host):
        host.flags = list(self.flags)
        if len(self.members) > 1:
            listed = ",".join(self.addresses[member] for member in self.members)
            host.flags += ["--cluster", listed, "--cluster-address", self.addresses[host]]

    def grow(self, count):
        """Add hosts until the first `count` have been members. Existing hosts restart one at a time."""
        existing = self.running()
        added = [number for number in range(count) if not self.hosts[number].was_up]
        self.members += [host for host in self.hosts[:count] if host not in self.members]
        for number in added:
            self._configure(self.hosts[number])
        if len(existing) == 1:  # the new hosts have no cluster to join until it has restarted
            existing[0].stop()
            self._configure(existing[0])
            added.append(self.hosts.index(existing.pop()))
        self.start(added)
        for host in existing:
            self.restart(host)

    def restart(self, host):
        """With the current list of members."""
        host.stop()
        self._configure(host)
        host.start()

    def destroy(self, host):
        host.kill9()
        for directory in host.directories:
            shutil.rmtree(directory)

    def admin(self, *words, through=None):
        """The output of a `shale admin` command, which must succeed."""
        host = through or self.running()[-1]
        command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", *map(str, words)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=2 * SETTLE_SECONDS)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return done.stdout

    def settle(self):
        self.admin("rebalance", "wait", "--timeout", SETTLE_SECONDS)

    def remove(self, *hosts):
        staying = [host for host in self.running() if host not in hosts]
        self.admin("hosts", "remove", *(self.addresses[host] for host in hosts), "--wait", through=staying[-1])
        self.members = [host for host in self.members if host not in hosts]

    @staticmethod
    def get(host, route):
        status, text = host.admin(route)
        assert status == 200, f"{route}: {text}"
        return json.loads(text)
