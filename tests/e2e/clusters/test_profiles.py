"""`shale admin redundancy` and `shale admin classes` (docs/operate/rebalancing.md)."""

import json

import pytest
from helpers.admin_api import admin
from helpers.wire import eventually


def profile_of(host, key):
    places = json.loads(host.admin(f"/where?bucket=profiles&key={key}")[1])["places"]
    return "{data_shards}+{parity_shards}".format(**places[0])


def settings(host):
    classes = json.loads(admin(host, "classes", "--json"))["classes"]
    return {one["class"]: one["setting"] for one in classes if one["setting"]}


def test_a_single_host_changes_its_profile_online(new_server, tmp_path, noise):
    drives = [tmp_path / f"drive-{number}" for number in range(4)]
    for drive in drives:
        drive.mkdir()
    server = new_server(drives, ["--redundancy", "2+1", "--rebalance-delay", "0"]).start()
    s3 = server.client(retries={"total_max_attempts": 1})
    s3.create_bucket(Bucket="profiles")
    body = noise[:100_000]

    def put(key):
        s3.put_object(Bucket="profiles", Key=key, Body=body)
        return profile_of(server, key)

    assert put("old") == "2+1"
    assert "2+2" in admin(server, "redundancy", "set", "2+2", "--dry-run")
    assert "3+2 needs 5 drives" in admin(server, "redundancy", "set", "3+2", status=1)
    assert "3+2 needs 5 drives" in admin(server, "classes", "set", "WIDE", "3+2", "--dry-run", status=1)
    assert "from 1 to 0; pass --allow-lower-parity" in admin(server, "classes", "set", "FAST", "2+0", status=1)
    assert "invalid profile" in admin(server, "redundancy", "set", "2", status=1)
    assert "does not take --dry-run" in admin(server, "rebalance", "pause", "--dry-run", status=2)
    assert settings(server) == {}
    assert "FAST" not in admin(server, "classes")

    admin(server, "redundancy", "set", "2+2")
    assert put("new") == "2+2"
    admin(server, "rebalance", "wait")
    assert profile_of(server, "old") == "2+2"
    server.restart()  # with the same flag, which now has less parity than the host
    assert put("restarted") == "2+2"
    assert "cannot apply --redundancy 2+1, new objects get 2+2" in json.loads(server.admin("/cluster")[1])["warning"]

    assert "--allow-lower-parity" in admin(server, "redundancy", "set", "auto", status=1)
    admin(server, "redundancy", "set", "auto", "--allow-lower-parity")
    assert put("lower") == "2+1"
    admin(server, "rebalance", "wait")
    assert profile_of(server, "old") == "2+1"
    assert s3.get_object(Bucket="profiles", Key="old")["Body"].read() == body
    admin(server, "status")


@pytest.mark.full
def test_every_host_follows_the_profiles_of_the_classes(new_cluster, noise):
    cluster = new_cluster(3, 2, ["--rebalance-delay", "0"]).start()
    cluster.wait_until_whole()
    first = cluster.hosts[0]
    clients = [host.client(retries={"total_max_attempts": 1}) for host in cluster.hosts]
    clients[0].create_bucket(Bucket="profiles")

    def put_everywhere(name):
        for number, s3 in enumerate(clients):
            s3.put_object(Bucket="profiles", Key=f"{name}-{number}", Body=noise[:100_000], StorageClass=name)
        return stored(name)

    def stored(name):
        return {profile_of(first, f"{name}-{number}") for number in range(3)}

    assert put_everywhere("STANDARD") == put_everywhere("STANDARD_IA") == {"4+2"}
    admin(cluster.hosts[1], "classes", "set", "STANDARD_IA", "3+3")
    admin(cluster.hosts[2], "classes", "set", "SCRATCH", "2+1", "--allow-lower-parity")
    assert settings(first) == {"STANDARD_IA": "3+3", "SCRATCH": "2+1"}
    assert put_everywhere("SCRATCH") == {"2+1"}
    admin(first, "rebalance", "wait")
    assert (stored("STANDARD"), stored("STANDARD_IA")) == ({"4+2"}, {"3+3"})
    for host in cluster.hosts:  # each class meets its own target
        assert eventually(lambda host=host: json.loads(host.admin("/cluster")[1])["redundancy"]["state"] == "ok", 30)

    admin(first, "classes", "reset", "SCRATCH")
    admin(first, "redundancy", "set", "2+1", "--allow-lower-parity")
    admin(first, "rebalance", "wait")
    assert (stored("STANDARD"), stored("SCRATCH"), stored("STANDARD_IA")) == ({"2+1"}, {"2+1"}, {"3+3"})
    admin(first, "redundancy", "set", "auto")
    admin(first, "rebalance", "wait")
    assert stored("STANDARD") == stored("SCRATCH") == {"4+2"}
