"""Network namespaces for the hosts of a cluster, with links that can be cut."""

import ctypes
import os
import subprocess

HOSTS = 3
NOWHERE = "02:00:00:00:00:99"  # frames to it are lost without a word
CLONE_NEWNET = 0x40000000


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True, capture_output=True)


class Network:
    """A switch with a namespace for each host, and one for the clients that this process enters."""

    def __init__(self, hosts=HOSTS):
        self.hub = f"shale-{os.getpid()}"
        self.names = [f"{self.hub}-{number}" for number in range(hosts)]
        self.subnet = 1
        self.home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        for name in [self.hub, *self.names]:
            ip("netns", "add", name)
            ip("-n", name, "link", "set", "lo", "up")
        ip("-n", self.hub, "link", "add", "switch", "type", "bridge")
        ip("-n", self.hub, "link", "set", "switch", "up")
        for number, name in enumerate(self.names):
            port = f"port{number}"
            ip("-n", self.hub, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", name)
            ip("-n", self.hub, "link", "set", port, "master", "switch", "up")
            ip("-n", name, "link", "set", "eth0", "up")
        self.give_addresses()

    def address(self, number):
        return f"10.99.{self.subnet}.{number + 1}"

    def give_addresses(self):
        ip("-n", self.hub, "addr", "flush", "dev", "switch")
        ip("-n", self.hub, "addr", "add", f"10.99.{self.subnet}.254/24", "dev", "switch")
        for number, name in enumerate(self.names):
            ip("-n", name, "addr", "flush", "dev", "eth0")
            ip("-n", name, "addr", "add", f"{self.address(number)}/24", "dev", "eth0")

    def cut(self, sender, receiver):
        ip("-n", self.names[sender], "neigh", "replace", self.address(receiver), "lladdr", NOWHERE, "dev", "eth0")

    def heal(self):
        for name in self.names:
            ip("-n", name, "neigh", "flush", "all", "nud", "permanent")

    def enter(self, name=None):
        """This thread, and what it starts from now on; None: back."""
        space = self.home if name is None else os.open(f"/run/netns/{name}", os.O_RDONLY)
        assert ctypes.CDLL(None, use_errno=True).setns(space, CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        if name is not None:
            os.close(space)

    def inside(self, number):
        """Runs what follows as that host. `ip netns exec` would also copy all mounts and hold other tests' disks."""
        return ["nsenter", f"--net=/run/netns/{self.names[number]}"]

    def close(self):
        self.enter()
        os.close(self.home)
        for name in [self.hub, *self.names]:
            subprocess.run(["ip", "netns", "delete", name], check=False)


def place(cluster, network):
    """Each host in its namespace, under the addresses that the network has now."""
    listed = f"10.99.{network.subnet}.{{1...{HOSTS}}}:9100"
    for number, host in enumerate(cluster.hosts):
        host.address = network.address(number)
        host.wrapper = network.inside(number)
        host.flags = ["--cluster", listed, "--cluster-address", f"{host.address}:9100"]
