"""Several hosts on one machine: processes with addresses of their own on the loopback interface."""

import concurrent.futures
import itertools
import os
import shutil
import threading
import time

import botocore.exceptions

from helpers.bodies import distinct
from helpers.server import Server
from helpers.wire import eventually

SECRET = "e2e-cluster-secret-0123456789abcdef"
_numbers = itertools.count(1)


class Cluster:
    """`hosts` of `drives` each, started by the same line."""

    def __init__(self, folder, hosts, drives, flags=()):
        network = f"127.{64 + os.getpid() % 64}.{os.getpid() // 64 % 256}"
        first = next(_numbers) * 10 % 240
        self.list = f"{network}.{{{first + 1}...{first + hosts}}}:9100"
        self.hosts = []
        for number in range(hosts):
            place = folder / f"host-{number}"
            place.mkdir(parents=True)
            directories = [place / f"drive-{drive}" for drive in range(drives)]
            host = Server(directories, folder / f"host-{number}.log", flags)
            host.flags += ["--cluster", self.list, "--cluster-address", f"{network}.{first + 1 + number}:9100"]
            host.environment = {"SHALE_CLUSTER_SECRET": SECRET}
            self.hosts.append(host)

    def start(self, order=None, pause=0.0, ready=True):
        """Each returns when it is ready, which takes the others."""
        hosts = [self.hosts[number] for number in order] if order else self.hosts
        with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
            started = []
            for host in hosts:
                started.append(pool.submit(host.start, ready))
                time.sleep(pause)
            for one in started:
                one.result()
        return self

    def kill9(self):
        for host in self.hosts:
            host.kill9()

    def empty(self, number):
        """As if its drives were replaced."""
        self.hosts[number].kill9()
        for directory in self.hosts[number].directories:
            shutil.rmtree(directory)

    def is_whole(self):
        """All blocks at full width and the metadata at its target, by what every host says."""
        names = ("shale_volumes_repairing", "shale_blocks_degraded", "shale_blocks_unreadable")
        metrics = [host.metrics() for host in self.hosts]
        # Earlier releases do not report the state of the metadata.
        if any(one.get('shale_redundancy_state{subject="metadata"}', 1) != 1 for one in metrics):
            return False
        return all(one["shale_writes_state"] == 1 and not any(one[name] for name in names) for one in metrics)

    def wait_until_whole(self, seconds=90):
        assert eventually(self.is_whole, seconds), [host.metrics() for host in self.hosts]


class RoleCluster(Cluster):
    """One process for each letter of `roles`: see COMMANDS. Gateways come last."""

    COMMANDS = {"m": "meta", "s": "storaged", "g": "gateway", "*": "server"}

    def __init__(self, folder, roles, drives=1, flags=("--reactors", "1")):
        members = roles.rstrip("g")
        super().__init__(folder, len(members), drives, flags)
        for number in range(len(members), len(roles)):
            self.hosts.append(Server([], folder / f"host-{number}.log", [*flags, "--cluster", self.list]))
            self.hosts[-1].environment = {"SHALE_CLUSTER_SECRET": SECRET}
        for host, letter in zip(self.hosts, roles, strict=True):
            host.role = self.COMMANDS[letter]

    def having(self, role):
        return [host for host in self.hosts if host.role == role]


def write_and_read_everywhere(cluster, bucket, noise):
    numbers = range(len(cluster.hosts))
    bodies = {f"{number}/{size}": noise[:size] for number in numbers for size in (9, 40_000, 3_000_000)}
    cluster.hosts[-1].client().create_bucket(Bucket=bucket)
    for key, body in bodies.items():
        cluster.hosts[int(key[0])].client().put_object(Bucket=bucket, Key=key, Body=body)
    for host in cluster.hosts:
        client = host.client()
        listed = client.list_objects_v2(Bucket=bucket)["Contents"]
        assert {one["Key"]: one["Size"] for one in listed} == {key: len(body) for key, body in bodies.items()}
        for key, body in bodies.items():
            assert client.get_object(Bucket=bucket, Key=key)["Body"].read() == body


class Client:
    """One that writes and reads its own keys through all hosts, with the retries that an SDK has by itself. A host that
    is not there is left alone, as a load balancer does."""

    SIZES = [0, 700, 20_000, 300_000, 2_000_000]

    def __init__(self, cluster, bucket, number):
        self.cluster = cluster
        self.bucket = bucket
        self.number = number
        self.written = {}
        self.errors = []
        self.clients = {}  # by URL: making one takes longer than a request
        self.requests = 0
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _ready_hosts(self):
        up = [host for host in self.cluster.hosts if host.serves_s3]
        return [host for host in up if host.process is not None and host.was_up and host.is_ready()]

    def _host(self):
        # No host is ready during an election, which a load balancer's failure threshold also bridges.
        until = time.monotonic() + 5
        while not (up := self._ready_hosts()):
            assert time.monotonic() < until, "no host is ready"
            time.sleep(0.02)
        return up[self.requests % len(up)]

    def _client(self, host):
        if host.url not in self.clients:
            self.clients[host.url] = host.client(
                retries={"total_max_attempts": 5, "mode": "standard"}, connect_timeout=5
            )
        return self.clients[host.url]

    def _read(self, key, tries=5):
        """Like boto3's download_file: a body that was cut off is asked for again. Only a killed host may do that."""
        host = self._host()
        process = host.process
        try:
            return self._client(host).get_object(Bucket=self.bucket, Key=key)["Body"].read()
        except botocore.exceptions.ResponseStreamingError:
            if tries == 1 or not eventually(lambda: host.process is not process, 1):
                raise
        return self._read(key, tries - 1)

    def _step(self, key, seed, size):
        body = distinct(size, seed)
        self.written.pop(key, None)  # nobody knows until the answer
        self._client(self._host()).put_object(Bucket=self.bucket, Key=key, Body=body)
        self.written[key] = (seed, size)
        self.requests += 1
        got = self._read(key)
        assert got == body, f"{key}: {len(got)} bytes, wrong ones"

    def _run(self):
        while not self.stopping.is_set():
            self.requests += 1
            key = f"{self.number}/{self.requests % 40}"
            try:
                self._step(key, self.number * 1_000_000 + self.requests, self.SIZES[self.requests % len(self.SIZES)])
            except botocore.exceptions.EndpointConnectionError:
                continue  # killed between the look and the request
            except Exception as error:  # whatever a user of the SDK would see
                self.errors.append(f"{time.strftime('%X')} {key}: {error!r}")

    def end(self):
        self.stopping.set()
        self.thread.join(60)
        assert not self.errors, self.errors[:5]
        assert self.requests > 10, "too little was done to show anything"

    def check(self, host):
        """Everything is there, through this host."""
        client = host.client()
        for key, (seed, size) in self.written.items():
            assert client.get_object(Bucket=self.bucket, Key=key)["Body"].read() == distinct(size, seed), key


def address_of(host):
    return host.flags[host.flags.index("--cluster-address") + 1]
