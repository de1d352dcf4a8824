"""With a queue directory, audit records outlast the process, and a failing directory stops nothing."""

import json
import subprocess

import pytest
from helpers.problems import status
from helpers.receivers import SECONDS, Webhook, targets
from helpers.wire import Connection, eventually, request

DIRECTORY = "minio-http-audit-_"


@pytest.fixture
def hook():
    with Webhook() as one:
        yield one


@pytest.fixture
def audited(new_server, hook):
    def start(queue, **more):
        settings = {"ENABLE": "on", "ENDPOINT": hook.url, "QUEUE_DIR": str(queue)} | more
        server = new_server()
        server.environment = {f"MINIO_AUDIT_WEBHOOK_{name}": value for name, value in settings.items()}
        return server.start()

    return start


def figure(server, name):
    return server.metrics()[f'shale_audit_{name}{{target="audit_webhook"}}']


def read(server, keys, **rest):
    with Connection(server) as connection:
        for key in keys:
            assert connection.request("GET", f"/app/{key}", **rest).status == 404
    return sorted(map(str, keys))


def delivered(hook):
    lines = [line for one in list(hook.requests) if one.status == 200 for line in one.body.splitlines()]
    return sorted(json.loads(line)["api"]["object"] for line in lines)


def stored(queue):
    return sum(int(path.name.partition(":")[0]) for path in queue.glob("*/*:*.log"))


def warns(server, text):
    return eventually(lambda: text in status(server).stdout, SECONDS)


def test_records_survive_a_kill_and_a_stop_during_an_outage(audited, hook, tmp_path):
    hook.status, queue = 503, tmp_path / "new/queue"
    server = audited(queue, QUEUE_SIZE="12")
    read(server, range(5))
    assert eventually(lambda: stored(queue) == 5)
    server.kill9()
    server.start()
    assert warns(server, "cannot deliver audit records") and figure(server, "queue_records") == 5
    read(server, range(5, 12))
    assert eventually(lambda: figure(server, "dropped_total") == 3)  # a quarter is kept for changes
    server.stop()
    assert stored(queue) == 9 and "without having delivered" not in server.log()
    hook.status = 200
    server.start()
    assert eventually(lambda: stored(queue) == 0, SECONDS)
    assert delivered(hook) == list("012345678") and "audit_incomplete" not in status(server).stdout


@pytest.mark.full
def test_records_beyond_the_memory_wait_in_the_directory(audited, hook, tmp_path):
    hook.status = 503
    server = audited(tmp_path / "queue", BATCH_SIZE="20")
    keys, padding = [], {f"Accept-{name}": "x" * 7000 for name in "abcd"}
    for first in range(0, 600, 100):  # 17 MB
        keys += read(server, range(first, first + 100), headers=padding)
        assert eventually(lambda count=first + 100: stored(tmp_path / "queue") == count, SECONDS)
    hook.status = 200
    assert eventually(lambda: stored(tmp_path / "queue") == 0, SECONDS)
    assert delivered(hook) == sorted(keys) and figure(server, "dropped_total") == 0


def test_files_of_minio_are_delivered_and_damaged_ones_are_kept(audited, hook, tmp_path):
    (folder := tmp_path / "queue" / DIRECTORY).mkdir(parents=True)
    line = b'{"api":{"object":"%s"}}'
    both = line % b"b" + b"\n" + line % b"c" + b"\n"
    (folder / "old.http.log").write_bytes(line % b"a")
    (folder / "2:new.http.log.snappy").write_bytes(bytes([len(both), len(both) - 1 << 2]) + both)  # one literal
    (folder / "3:torn.http.log").write_bytes(both + line[:9])
    (folder / "empty.http.log.snappy").touch()
    (folder / "notes.txt").touch()
    server = audited(tmp_path / "queue")
    kept = {"3:torn.http.log.damaged", "empty.http.log.snappy.damaged", "notes.txt"}
    assert eventually(lambda: {path.name for path in folder.iterdir()} == kept, SECONDS)
    assert delivered(hook) == list("abc") and warns(server, "has dropped at least 4 audit records")


def test_an_unusable_directory_is_reported_and_tried_again(audited, hook, tmp_path):
    (queue := tmp_path / "queue").touch()
    server = audited(queue)
    assert read(server, ["a"]) and eventually(lambda: delivered(hook) == ["a"], SECONDS)
    assert warns(server, "cannot use the queue directory") and "cause=Not a directory" in server.log()
    hook.status = 503
    read(server, ["b"])
    queue.unlink()
    assert eventually(lambda: stored(queue) == 1 and figure(server, "queue_dir_failing") == 0, SECONDS)
    other = audited(queue)
    assert eventually(lambda: "another process or target uses it" in other.log(), SECONDS)


@pytest.mark.full
def test_a_full_or_frozen_directory_stops_neither_requests_nor_deliveries(loop_disk, audited, hook):
    disk = loop_disk(16)
    server = audited(disk.mount_point)
    with open(disk.mount_point / "ballast", "wb", buffering=0) as ballast, pytest.raises(OSError, match="No space"):
        while True:
            ballast.write(bytes(4096))
    keys = read(server, range(20))
    assert eventually(lambda: read(server, ["x"]) and "No space left" in server.log(), SECONDS)
    assert eventually(lambda: set(keys) <= set(delivered(hook)), SECONDS)
    (disk.mount_point / "ballast").unlink()
    assert eventually(lambda: figure(server, "queue_dir_failing") == 0, SECONDS)
    subprocess.run(["fsfreeze", "--freeze", disk.mount_point], check=True)
    try:
        assert eventually(lambda: read(server, ["x"]) and "its disk does not respond" in server.log(), SECONDS)
        assert read(server, ["late"]) and eventually(lambda: "late" in delivered(hook), SECONDS)
        assert warns(server, "cannot use the queue directory") and figure(server, "dropped_total") == 0
        hook.status = 503
        read(server, ["lost"])
        server.process.terminate()
        assert eventually(lambda: "without having delivered all records" in server.log(), SECONDS)
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", disk.mount_point], check=True)
    server.stop()


def test_shales_own_targets_have_a_directory_too(new_server, hook, tmp_path):
    server = new_server(flags=["--audit-target", "audit", "--audit-queue-dir", str(tmp_path / "queue")]).start()
    request(server, "GET", "app", "early")
    server.restart()
    targets(server, "add", "audit", hook.url)
    assert eventually(lambda: any(b'"key":"early"' in one.body for one in list(hook.requests)), SECONDS)
