"""The hosts of an archive in tests/data/upgrade that has more than one, while it is made and while it is tested."""

import contextlib
import json
import pathlib
import socket
import tempfile
import time
import zlib

import pytest

from helpers.cluster import SECRET, Cluster
from helpers.server import Server
from helpers.upgrade_data import pack, unpack
from helpers.wire import Connection, encode_path, eventually

S3_PORT, CLUSTER_PORT = 19000, 19100  # below those of own_ports
# A backup schedule stores an absolute path. This one leads into the archive, wherever that is unpacked.
BACKUPS = "/proc/self/cwd/backups"


class ArchivedHosts(Cluster):
    """Drives store the addresses of their peers, so each archive has addresses of its own, which no other test uses.

    Without `is_cluster` the hosts are single servers, such as the sites of a pair."""

    def __init__(self, folder, name, count, is_cluster):
        number = zlib.crc32(name.encode())
        self.network = f"127.200.{number % 256}"
        self.list = f"{self.network}.{{1...{count}}}:{CLUSTER_PORT}"
        self.folder = folder
        self.backups = folder / "backups"
        self.said = {"hosts": count, "is_cluster": is_cluster}  # and what the release answered
        self.hosts = []
        for index in range(count):
            host = Server(folder / f"drive-{index}", folder / f"host-{index}.log", ["--reactors", "1"])
            host.address, host.port = f"{self.network}.{index + 1}", S3_PORT
            host.wrapper = ["env", "--chdir", str(folder)]
            if is_cluster:
                host.flags += ["--cluster", self.list, "--cluster-address", f"{host.address}:{CLUSTER_PORT}"]
                host.environment = {"SHALE_CLUSTER_SECRET": SECRET}
            self.hosts.append(host)

    @contextlib.contextmanager
    def reserved(self):
        """Tests that need the same addresses take turns."""
        with socket.socket(socket.AF_UNIX) as lock:

            def take():
                with contextlib.suppress(OSError):
                    lock.bind(f"\0shale-e2e/{self.network}")
                return bool(lock.getsockname())

            assert eventually(take, 900, 0.2), f"another test keeps {self.network}"
            try:
                yield self
            finally:
                self.kill9()


@contextlib.contextmanager
def making(name, count, is_cluster=True):
    """Yields new hosts. In the end it kills them, and archives their drives, their backups and `said`."""
    with tempfile.TemporaryDirectory(prefix="shale-") as made:
        folder = pathlib.Path(made)
        with ArchivedHosts(folder, name, count, is_cluster).reserved() as hosts:
            try:
                yield hosts
            except BaseException:
                print(*(host.log()[-3000:] for host in hosts.hosts), sep="\n")
                raise
        (folder / "answers.json").write_text(json.dumps(hosts.said | {"time": time.time()}))
        pack(name, [path for path in folder.iterdir() if path.suffix not in (".log", ".out")])


@contextlib.contextmanager
def opened(name, folder):
    """Yields the hosts of an archive, which are not running."""
    _, said = unpack(name, folder)
    with ArchivedHosts(folder, name, said["hosts"], said["is_cluster"]).reserved() as hosts:
        hosts.said = said
        yield hosts


def request(host, method, bucket, key=None, **more):
    """Like that of wire.py, to the host's own address."""
    with Connection(host, address=host.address) as connection:
        return connection.request(method, encode_path(bucket, key), **more)


def versions(numbers, quick=()):
    """Format versions as parameters of a test. The default suite runs only the quick ones."""
    return [pytest.param(number, marks=() if number in quick else pytest.mark.full) for number in numbers]
