"""A drained drive that is taken out leaves no alarm behind (docs/operate/drives.md, "Removing a drive")."""

import json
import subprocess

import pytest
from server import BINARY
from test_admin_command import admin
from wire import eventually

BODY = bytes(range(256)) * 400


def drives(host):
    status, text = host.admin("/drives")
    return json.loads(text)["drives"] if status == 200 else []


def status_of(host):
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", "status"]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout


def remove_last_drive(host, hosts, count):
    """`count` drives remain."""
    s3 = host.client()
    s3.create_bucket(Bucket="data")
    s3.put_object(Bucket="data", Key="object", Body=BODY)
    directory = str(host.directories.pop())
    (drive,) = (one["id"] for one in drives(host) if one["directory"] == directory)
    admin(host, "drives", "drain", drive)
    assert eventually(lambda: [one["slots"] for one in drives(host) if one["id"] == drive] == [0], 60)
    host.stop()
    host.start()
    for each in hosts:
        assert eventually(lambda each=each: f"{count} of {count} ok" in status_of(each), 40), status_of(each)
    assert host.client().get_object(Bucket="data", Key="object")["Body"].read() == BODY


def test_on_a_single_host(new_server, tmp_path):
    server = new_server([tmp_path / f"d{number}" for number in range(4)], ["--redundancy", "2+1"]).start()
    remove_last_drive(server, [server], 3)


@pytest.mark.full
def test_in_a_cluster(new_cluster):
    cluster = new_cluster(3, 3).start()
    cluster.wait_until_whole()
    follower = next(host for host in cluster.hosts if host.metrics()["shale_meta_leader"] == 0)
    remove_last_drive(follower, cluster.hosts, 8)
    cluster.wait_until_whole()
    admin(follower, "status")
