"""Kills a server or cuts its power under load, and checks that it has kept what it acknowledged."""

import random
import time

from helpers.ledger import Crowd
from helpers.wire import request

WORKER_COUNT = 8


def crash_and_check(server, crowd, load_seconds):
    before = crowd.acknowledged
    crowd.begin()
    time.sleep(load_seconds)
    server.kill9()
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    server.start()
    crowd.check()
    return crowd.acknowledged - before


def crash_many_times(server, cycles):
    server.start()
    assert request(server, "PUT", "crash").status == 200
    crowd = Crowd(server, "crash", WORKER_COUNT)
    moments = random.Random(6)
    crashes = 0
    while crashes < cycles or crowd.acknowledged <= 10 * cycles:  # a busy machine writes less between two
        crash_and_check(server, crowd, moments.uniform(0.05, 0.6))
        crashes += 1
        assert crashes < 20 * cycles, "too little was written to show anything"
    server.restart()
    crowd.check()
    server.stop()


def cut_and_check(disk, server, crowd, load_seconds):
    crowd.begin()
    time.sleep(load_seconds)
    disk.cut_power()
    time.sleep(0.2)  # requests that fail now are no acknowledgements
    server.kill9()
    crowd.end()
    disk.unmount()
    disk.mount()
    server.start()
    crowd.check()
    return crowd.acknowledged
