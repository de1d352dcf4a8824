"""What passes needs no restart: shortages of the process, and drives that hang for a while."""

import contextlib
import json
import resource
import time
from concurrent.futures import ThreadPoolExecutor

from helpers.ledger import Crowd
from helpers.server import run
from helpers.wire import eventually, request


def descriptors_taken(server):
    """The process can open nothing more until the end of the block."""

    @contextlib.contextmanager
    def taken():
        _, hard = former = resource.prlimit(server.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(server.pid, resource.RLIMIT_NOFILE, (3, hard))
        try:
            yield
        finally:
            resource.prlimit(server.pid, resource.RLIMIT_NOFILE, former)

    return taken()


def states(server):
    return [drive["state"] for drive in json.loads(server.admin("/drives")[1])["drives"]]


def test_a_shortage_of_descriptors_ends_with_it(new_server):
    server = new_server().start()
    for bucket in ("bucket", "other"):
        assert request(server, "PUT", bucket).status == 200
    crowd = Crowd(server, "bucket", 8, pause=0.02)
    crowd.tolerate(500, 503)
    crowd.begin()
    time.sleep(1)
    with descriptors_taken(server):
        time.sleep(35)  # long enough for a flush of every store
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    assert eventually(lambda: request(server, "PUT", "other", "again", body=b"x" * 100_000).status == 200)
    before = crowd.acknowledged
    crowd.tolerate()
    crowd.begin()
    time.sleep(1)
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    assert crowd.acknowledged > before
    crowd.check()
    assert "fenced" not in server.log()
    server.restart()
    crowd.check()


def test_a_drive_that_hangs_holds_up_only_itself(loop_disk, new_server):
    disks = [loop_disk(3000) for _ in range(3)]
    server = new_server([disk.mount_point for disk in disks]).start()
    assert request(server, "PUT", "bucket").status == 200
    crowd = Crowd(server, "bucket", 8, multipart=False, pause=0.02)
    crowd.tolerate(503)
    crowd.begin()
    time.sleep(1)
    run("fsfreeze", "--freeze", disks[0].mount_point)
    try:
        assert eventually(lambda: "not responding, continuing without it" in server.log(), 60)
        before = crowd.acknowledged
        assert eventually(lambda: crowd.acknowledged > before + 100, 45), "the node does not go on without the drive"
    finally:
        run("fsfreeze", "--unfreeze", disks[0].mount_point)
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    assert eventually(lambda: set(states(server)) == {"ok"}), states(server)
    crowd.tolerate()
    crowd.begin()
    time.sleep(1)
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    crowd.check()
    server.stop()


def test_requests_wait_while_another_drive_takes_the_lead(loop_disk, new_server):
    """A second drive hangs with the leader's, so that the election lasts."""
    disks = [loop_disk(3000) for _ in range(3)]
    server = new_server([disk.mount_point for disk in disks]).start()
    assert request(server, "PUT", "bucket").status == 200
    assert request(server, "PUT", "bucket", "k").status == 200
    with ThreadPoolExecutor(2) as pool, contextlib.ExitStack() as frozen:
        for disk in (disks[2], disks[0]):
            run("fsfreeze", "--freeze", disk.mount_point)
            frozen.callback(run, "fsfreeze", "--unfreeze", disk.mount_point)
        write = pool.submit(request, server, "PUT", "bucket", "other")
        assert eventually(lambda: server.metrics()["shale_meta_leader"] == 0)
        read = pool.submit(request, server, "GET", "bucket", "k")
        time.sleep(0.3)
    assert (write.result().status, read.result().status) == (200, 200)
    server.stop()


def test_a_single_drive_that_hung_needs_no_restart(loop_disk, new_server):
    disk = loop_disk(3000)
    server = new_server(disk.mount_point).start()
    assert request(server, "PUT", "bucket").status == 200
    run("fsfreeze", "--freeze", disk.mount_point)
    try:
        crowd = Crowd(server, "bucket", 4, multipart=False)
        crowd.tolerate(500, 503)
        crowd.begin()
        time.sleep(65)  # longer than an operation waits by default
    finally:
        run("fsfreeze", "--unfreeze", disk.mount_point)
    assert eventually(server.is_ready)
    crowd.end()
    assert not crowd.errors, crowd.errors[0]
    assert request(server, "PUT", "bucket", "after", body=b"x" * 100_000).status == 200
    assert request(server, "DELETE", "bucket", "after").status == 204
    crowd.check()
    server.stop()


def test_a_file_system_without_fallocate(loop_disk, new_server):
    disk = loop_disk(2000, "ext3")
    server = new_server(disk.mount_point).start()
    assert request(server, "PUT", "bucket").status == 200
    crowd = Crowd(server, "bucket", 4)
    for _ in range(2):
        crowd.begin()
        time.sleep(2)
        crowd.end()
        assert not crowd.errors, crowd.errors[0]
        server.kill9()
        server.start()
        crowd.check()
    server.stop()
