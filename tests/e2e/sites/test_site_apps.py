"""restic and Delta Lake can use what a promoted site has: docs/reference/sites.md.

`./dev soak databases` installs the clients, and runs this file in a network namespace that has only loopback.
"""

import concurrent.futures
import contextlib
import hashlib
import json
import os
import random
import shutil
import threading
import time

import pytest
from helpers import databases
from helpers.programs import program
from helpers.recovery_points import mark_point
from helpers.replicating import CREDENTIALS, admin
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.sites import fill, status_of, up_to, wait
from helpers.slow_line import SlowLine

pytestmark = [pytest.mark.full, pytest.mark.databases]

KEYS = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
CUTS = 10  # for each seed


class Repository:
    """Each backup has one file that is named after its hash."""

    def __init__(self, folder):
        self.folder = folder

    def restic(self, host, *words):
        variables = [f"{name}={value}" for name, value in (KEYS | {"RESTIC_PASSWORD": "password"}).items()]
        command = [program("restic"), "--no-cache", "--repo", f"s3:{host.url}/backups", *words]
        return databases.run(self.folder, "env", *variables, *command)

    def write(self, host):
        body = os.urandom(1_200_000)
        path = self.folder / hashlib.sha256(body).hexdigest()
        path.write_bytes(body)
        self.restic(host, "backup", path.name)
        path.unlink()

    def prune(self, host):
        self.restic(host, "forget", "--group-by", "", "--keep-last", "1", "--prune")

    def check(self, host):
        """The name of the latest file. A lock is left as after a power cut."""
        self.restic(host, "unlock", "--remove-all")
        self.restic(host, "check", "--read-data")
        self.restic(host, "restore", "latest", "--target", "restored")
        (path,) = (self.folder / "restored").iterdir()
        assert hashlib.sha256(path.read_bytes()).hexdigest() == path.name
        shutil.rmtree(path.parent)
        return path.name


class DeltaTable:
    def __init__(self, folder):
        self.folder = folder

    def write(self, host, mode="append", commits=2):
        options = KEYS | {"AWS_ENDPOINT_URL": host.url, "AWS_REGION": "us-east-1", "AWS_ALLOW_HTTP": "true"}
        options["conditional_put"] = "etag"
        return json.loads(databases.python(self.folder, "delta_batches.py", json.dumps(options), mode, commits))

    def check(self, host):
        table = self.write(host, commits=0)
        assert list(table["batches"].values()) == [100] * (table["version"] + 1)
        return table


class Pair:
    """Each site is reached by the other through a line."""

    def __init__(self, hosts, lines, folder):
        (self.primary, self.standby), self.lines = hosts, lines
        self.repository, self.table = self.applications = Repository(folder), DeltaTable(folder)
        fill(self.primary, "backups")
        self.primary.client().create_bucket(Bucket="lake", ObjectLockEnabledForBucket=True)  # for its versioning
        self.repository.restic(self.primary, "init")
        self.write()
        admin(self.primary, "site", "add", lines[1].url, "--own-url", lines[0].url, "--allow-http", **CREDENTIALS)
        self.settle()

    def write(self):
        for application in self.applications:
            application.write(self.primary)

    def check(self):
        return [application.check(self.primary) for application in self.applications]

    def cut(self):
        for line in self.lines:
            line.is_down = True
            line.drop()

    def settle(self):
        begun, hosts = time.time(), (self.primary, self.standby)
        for line in self.lines:
            line.is_down, line.bytes_per_second = False, 0
        wait(lambda: all(up_to(host) > begun and not status_of(host)["problems"] for host in hosts), *hosts)

    def promote(self, *flags):
        admin(self.standby, "site", "promote", "--accept-loss", *flags)
        self.primary, self.standby = self.standby, self.primary

    def switch(self):
        admin(self.primary, "site", "switch")
        self.primary, self.standby = self.standby, self.primary

    def cut_while_busy(self, draws):
        has_ended = threading.Event()

        def repeat(*steps):
            while not has_ended.wait(0.3):
                draws.choice(steps)(self.primary)

        def carried():
            return sum(line.carried for line in self.lines)

        for line in self.lines:
            line.bytes_per_second = draws.randrange(400_000, 1_500_000)
        limit = carried() + draws.randrange(500_000, 4_000_000)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [
                pool.submit(repeat, self.table.write),
                pool.submit(repeat, self.repository.write, self.repository.write, self.repository.prune),
            ]
            try:
                wait(lambda: carried() > limit or any(writer.done() for writer in writers), self.primary)
                self.cut()
            finally:
                has_ended.set()
        for writer in writers:
            writer.result()


@pytest.fixture
def pair(new_server, tmp_path):
    hosts = [new_server(flags=["--reactors", "1"]).start() for _ in range(2)]
    with contextlib.closing(SlowLine(hosts[0])) as first, contextlib.closing(SlowLine(hosts[1])) as second:
        yield Pair(hosts, [first, second], tmp_path)


@pytest.mark.parametrize("seed", range(3))
def test_both_are_intact_after_each_cut_of_a_busy_line(pair, seed):
    draws = random.Random(seed)
    for _ in range(CUTS):
        before = pair.table.check(pair.primary)
        pair.cut_while_busy(draws)
        pair.promote()
        _, table = pair.check()
        assert table["batches"].keys() >= before["batches"].keys()
        pair.settle()
        assert pair.table.check(pair.primary) == table, "the former primary has added commits"


def test_a_failback_keeps_one_history(pair):
    pair.cut()
    pair.write()
    pair.write()
    pair.promote()
    pair.write()
    promoted = pair.check()
    pair.settle()
    assert pair.check() == promoted
    pair.switch()
    assert pair.check() == promoted
    pair.write()
    pair.check()


def test_a_return_undoes_an_overwrite_and_a_prune(pair):
    good = pair.check()
    point, _ = mark_point()
    pair.table.write(pair.primary, "overwrite")
    pair.repository.write(pair.primary)
    pair.repository.prune(pair.primary)
    pair.settle()
    pair.promote("--to", point)
    assert pair.check() == good
    pair.settle()
    pair.switch()
    assert pair.check() == good
    pair.write()
    pair.check()
