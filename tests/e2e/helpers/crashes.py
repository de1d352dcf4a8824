"""Kills a server or cuts its power under load, and checks that it has kept what it acknowledged."""

import functools
import pathlib
import random
import tempfile
import time

from helpers.backups import schedule
from helpers.bodies import drawn, own_file
from helpers.ledger import Crowd
from helpers.server import Server
from helpers.wire import eventually, request

WORKER_COUNT = 8
WRITES_BEFORE_IDLING = 150  # so that the last records have most shapes, however busy the machine is
IDLE_SECONDS = 32  # the drives have flushed their indexes, so a start finds the last records there and not by a scan


@functools.cache
def backup_sample():
    """From another server, because a backup holds deleted blocks."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "drive").mkdir()
        server = Server(folder / "drive", folder / "server.log").start()
        try:
            return max(schedule(server, folder).glob("*.backup")).read_bytes()
        finally:
            server.kill9()
            Server.made.remove(server)


def crowd_with_own_files(server, bucket):
    """One body of five is a file of Shale."""
    drives, backup = [pathlib.Path(drive) for drive in server.directories], backup_sample()

    def bodies(size, seed):
        return own_file(size, seed, drives, backup) if seed % 5 == 0 else drawn(size, seed)

    return Crowd(server, bucket, WORKER_COUNT, bodies=bodies)


def load(crowd, seconds, idles):
    """It goes on afterwards, unless the drives are to be idle."""
    wanted = crowd.acknowledged + WRITES_BEFORE_IDLING
    crowd.begin()
    time.sleep(seconds)
    if idles:
        assert eventually(lambda: crowd.errors or crowd.acknowledged >= wanted, 120)
        crowd.end()
        time.sleep(IDLE_SECONDS)


def crash_and_check(server, crowd, load_seconds, idles=False):
    before = crowd.acknowledged
    load(crowd, load_seconds, idles)
    server.kill9()
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    server.start()
    crowd.check()
    return crowd.acknowledged - before


def crash_many_times(server, cycles, idle_before=()):
    """`idle_before`: the numbers of the crashes that find the drives idle."""
    server.start()
    assert request(server, "PUT", "crash").status == 200
    crowd = crowd_with_own_files(server, "crash")
    moments = random.Random(6)
    crashes = 0
    while crashes < cycles or crowd.acknowledged <= 10 * cycles:  # a busy machine writes less between two
        crash_and_check(server, crowd, moments.uniform(0.05, 0.6), crashes in idle_before)
        crashes += 1
        assert crashes < 20 * cycles, "too little was written to show anything"
    server.restart()
    crowd.check()
    server.stop()


def cut_and_check(disk, server, crowd, load_seconds, idles=False):
    load(crowd, load_seconds, idles)
    disk.cut_power()
    time.sleep(0.2)  # requests that fail now are no acknowledgements
    server.kill9()
    crowd.end()
    disk.unmount()
    disk.mount()
    server.start()
    crowd.check()
    return crowd.acknowledged
