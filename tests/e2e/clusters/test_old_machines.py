"""A machine that hangs, is replaced and then runs again; see docs/operate/clusters.md."""

import json
import os
import shutil
import signal

import pytest
from helpers.cluster import Cluster
from helpers.network import Network, ip
from helpers.problems import assert_problems, gauges, status
from helpers.releases import release
from helpers.server import LEAVE_DISKS, NotStarted
from helpers.wire import eventually

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(os.geteuid() != 0 or shutil.which("ip") is None, reason="needs root and iproute2"),
]


class Machines:
    """Three hosts and a spare machine, which is set up as the third."""

    def __init__(self, folder):
        self.network = Network(4)
        self.cluster = Cluster(folder, 4, 1)
        self.all = list(self.cluster.hosts)
        self.first, _, self.old, self.new = self.all
        self.names = folder / "hosts"
        self.bodies = {}
        self.cluster.hosts.pop()
        for number, host in enumerate(self.all):
            host.address = self.network.address(number)
            host.flags = ["--cluster", "s{0...2}:9100", "--cluster-address", f"s{min(number, 2)}:9100"]
            self.install(host, [])
        self.give_name_to(self.old)

    def install(self, host, release):
        script = f'{LEAVE_DISKS}; mount --bind {self.names} /etc/hosts; exec "$@"'
        inside = self.network.inside(self.all.index(host))
        host.wrapper = [*inside, "unshare", "--mount", "sh", "-ec", script, "sh", *release]

    def give_name_to(self, third):
        self.cluster.hosts[2] = third
        lines = [f"{host.address} s{number}\n" for number, host in enumerate(self.cluster.hosts)]
        self.names.write_text("".join(lines) + f"{self.new.address} spare\n")

    def plug(self, host, is_plugged):
        port = f"port{self.all.index(host)}"
        ip("-n", self.network.hub, "link", "set", port, *(["master", "switch"] if is_plugged else ["nomaster"]))
        for name in [self.network.hub, *self.network.names]:
            ip("-n", name, "neigh", "flush", "all")

    def third_ids(self):
        return {host["id"] for host in json.loads(self.first.admin("/cluster")[1])["hosts"][1:]} - {self.second_id}

    def write(self, key):
        self.bodies[key] = key.encode() * 50_000
        self.first.client(retries={"total_max_attempts": 5}).put_object(Bucket="data", Key=key, Body=self.bodies[key])

    def check(self, key):
        self.cluster.wait_until_whole()
        self.write(key)
        for host in self.cluster.hosts:
            client = host.client(retries={"total_max_attempts": 5})
            assert {key: client.get_object(Bucket="data", Key=key)["Body"].read() for key in self.bodies} == self.bodies

    def start_and_replace(self):
        """Returns the id of the replacement."""
        self.cluster.start().wait_until_whole()
        self.second_id = json.loads(self.all[1].admin("/cluster")[1])["hosts"][0]["id"]
        self.first.client().create_bucket(Bucket="data")
        self.check("original")
        self.old.process.send_signal(signal.SIGSTOP)
        self.plug(self.old, False)
        self.plug(self.new, True)
        assert eventually(lambda: gauges(self.first)["host_offline"] == 1, 30)
        self.give_name_to(self.new)
        self.new.start()
        self.check("replaced")
        return self.third_ids()

    def resume(self):
        self.plug(self.old, True)
        self.old.process.send_signal(signal.SIGCONT)


@pytest.fixture
def machines(tmp_path):
    made = Machines(tmp_path)
    try:
        made.network.enter(made.network.hub)
        yield made
    finally:
        for host in made.all:
            host.kill9()
        made.network.close()


@pytest.mark.soak
def test_an_old_machine_is_reported_and_returns_only_with_its_name(machines):
    first, old, new = machines.first, machines.old, machines.new
    replacement = machines.start_and_replace()
    new.stop()
    machines.resume()
    assert_problems(first, "replaced_host_running")
    assert old.process.wait(60) == 1
    assert f"machine at {old.address}" in status(first).stdout
    new.start()
    machines.check("resumed")

    old.kill9()
    machines.cluster.kill9()
    machines.cluster.start([0, 1])
    with pytest.raises(NotStarted, match="this host was replaced"):
        old.start()
    new.start()
    machines.check("rebooted")
    assert machines.third_ids() == replacement
    assert eventually(lambda: gauges(first)["replaced_host_running"] == 0, 90)

    new.stop()
    machines.give_name_to(old)
    old.start()
    machines.check("undone")
    assert machines.third_ids() != replacement


def test_a_machine_that_resumes_with_the_ip_address_of_its_replacement_stays_out(machines):
    old, new = machines.old, machines.new
    machines.plug(new, False)
    new.address = old.address
    ip("-n", machines.network.names[3], "addr", "flush", "dev", "eth0")
    ip("-n", machines.network.names[3], "addr", "add", f"{new.address}/24", "dev", "eth0")
    listed = ",".join(f"{host.address}:9100" for host in machines.cluster.hosts)
    for host in machines.all:
        host.flags = ["--cluster", listed, "--cluster-address", f"{host.address}:9100"]
    replacement = machines.start_and_replace()
    new.stop()
    machines.plug(new, False)
    machines.resume()
    assert eventually(lambda: "stays out" in old.log(), 60), old.log()
    assert eventually(lambda: gauges(machines.first)["replaced_host_running"] == 1, 30)
    assert machines.third_ids() == replacement
    assert eventually(lambda: not old.is_ready(), 30)
    old.restart()
    machines.give_name_to(old)
    machines.check("undone")


@pytest.mark.parametrize("keeps_both", [False, True])
def test_a_replacement_that_0_13_locked_out_returns_after_the_upgrade(machines, keeps_both):
    first, old, new = machines.first, machines.old, machines.new
    for host in machines.all:
        machines.install(host, release(13))
    replacement = machines.start_and_replace()
    machines.resume()
    new.stop()
    assert eventually(lambda: machines.third_ids() != replacement, 60)
    machines.cluster.hosts[2] = old
    machines.check("locked-out")

    machines.install(new, [])
    for host in machines.cluster.hosts:
        host.stop()
        machines.install(host, [])
    machines.cluster.start()
    machines.check("upgraded")
    with pytest.raises(NotStarted, match="already running"):
        new.start()
    assert f"machine at {new.address}" in status(first).stdout

    if keeps_both:
        new.flags[-1] = "spare:9100"
        machines.cluster.hosts.append(new)
    else:
        old.stop()
        machines.cluster.hosts[2] = new
    new.start()
    machines.check("returned")
    assert replacement <= machines.third_ids()
    assert len(machines.third_ids()) == 1 + keeps_both
