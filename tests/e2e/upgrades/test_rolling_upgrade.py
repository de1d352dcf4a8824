"""A cluster of the previous release is upgraded host by host under load, and can be rolled back until the last host."""

import os
import subprocess

import pytest
from helpers.backups import destroy_replicas, folder
from helpers.cluster import Client
from helpers.commands import PASSPHRASE, admin
from helpers.objects import keys
from helpers.releases import FLOOR, LATEST, SECONDS_MAX, level, release, start_previous, switch
from helpers.server import NotStarted
from helpers.upgrade_data import fill, survey
from helpers.usage import check_usage
from helpers.wire import eventually

pytestmark = pytest.mark.full  # it builds the previous release


def wait_for_agreement(cluster):
    """The hosts have compared the hashes of their states at an index that they have yet to reach."""
    index = max(host.metrics()["shale_meta_applied_index"] for host in cluster.hosts)
    assert eventually(
        lambda: all(host.metrics()["shale_meta_hash_agreed_index"] > index for host in cluster.hosts), 2 * SECONDS_MAX
    )
    assert not any(host.metrics()["shale_meta_hash_mismatches_total"] for host in cluster.hosts)


def test_upgrade_roll_back_and_upgrade_under_load(new_cluster):
    previous = release(FLOOR)
    cluster = start_previous(new_cluster, previous)
    first, second, third = cluster.hosts
    fill(first.client(), "old")
    before = survey(first.client())
    first.client().create_bucket(Bucket="load")
    clients = [Client(cluster, "load", number) for number in range(2)]

    for host, wrapper in [(first, []), (third, []), (first, previous), (third, previous), (third, []), (first, [])]:
        switch(host, wrapper)
        done = clients[0].requests
        assert eventually(lambda done=done: clients[0].requests > done + 20, SECONDS_MAX)
        assert wrapper or level(host) == FLOOR
    wait_for_agreement(cluster)
    switch(second, [])
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), SECONDS_MAX)

    for client in clients:
        client.end()
    cluster.kill9()
    cluster.start()
    for host in cluster.hosts:
        for client in clients:
            client.check(host)
        check_usage(host, host.client())
    for key in keys(first.client(), "load"):
        first.client().delete_object(Bucket="load", Key=key)
    first.client().delete_bucket(Bucket="load")
    assert all(survey(host.client()) == before for host in cluster.hosts)

    with pytest.raises(NotStarted):
        switch(third, previous)
    third.wrapper = []
    assert survey(third.start().client()) == before


def test_an_offline_host_delays_the_upgrade(new_cluster):
    first, second, third = start_previous(new_cluster, release(FLOOR)).hosts
    switch(first, [])
    switch(second, [])
    third.stop()
    assert eventually(lambda: "waiting for an unreachable host" in first.log(), SECONDS_MAX)
    assert level(first) == FLOOR
    third.wrapper = []
    third.start()
    assert eventually(lambda: level(first) == LATEST, SECONDS_MAX)


def test_the_previous_release_restores_a_backup_from_an_unfinished_upgrade(new_cluster, tmp_path):
    earlier, backups = release(FLOOR), folder(tmp_path)
    cluster = start_previous(new_cluster, earlier)
    first, second, third = cluster.hosts
    first.client().create_bucket(Bucket="kept")
    first.client().put_object(Bucket="kept", Key="key", Body=b"x")
    switch(first, [])
    switch(second, [])
    third.stop()  # so that an upgraded host takes the backup
    assert eventually(lambda: first.admin("/backup")[0] == 200, SECONDS_MAX)
    admin(first, "backup", "schedule", backups)
    assert level(first) == FLOOR

    for host in cluster.hosts:
        destroy_replicas(host)
        host.wrapper = earlier
    restore = [*earlier, "shale", "meta", "restore", "--accept-loss", "--from", backups, *first.directories]
    subprocess.run(restore, env=os.environ | {"SHALE_BACKUP_PASSPHRASE": PASSPHRASE}, check=True, timeout=SECONDS_MAX)
    cluster.start()
    assert keys(first.client(retries={"total_max_attempts": 10}), "kept") == ["key"]


def test_an_emptied_host_gets_the_seal_key_from_either_release(new_cluster):
    previous = release(FLOOR)
    cluster = start_previous(new_cluster, previous)
    first, second, third = cluster.hosts
    key = (first.directories[0] / "seal-key").read_bytes()

    def rejoin(host, wrapper):
        cluster.empty(cluster.hosts.index(host))
        host.wrapper = wrapper
        host.start()
        assert (host.directories[0] / "seal-key").read_bytes() == key
        cluster.wait_until_whole()

    rejoin(third, [])
    switch(second, [])
    rejoin(first, previous)


def test_a_rollback_past_a_completed_upgrade_is_refused_as_a_matter_of_versions(new_cluster):
    cluster = new_cluster(3).start()
    host = cluster.hosts[2]
    host.client().create_bucket(Bucket="kept")
    with pytest.raises(NotStarted) as refusal:
        switch(host, release(FLOOR))
    assert "run the newer release that has used it" in str(refusal.value)
    assert eventually(lambda: f"the cluster uses format version {LATEST}" in cluster.hosts[0].log(), SECONDS_MAX)
    assert "different cluster" not in str(refusal.value) and "empty" not in str(refusal.value)
    host.wrapper = []
    host.start().client().put_object(Bucket="kept", Key="key", Body=b"data")


def test_many_parts_are_read_while_hosts_of_the_previous_release_answer(new_cluster, noise):
    cluster = start_previous(new_cluster, release(FLOOR))
    s3, size, count = cluster.hosts[0].client(), 70_000, 20
    s3.create_bucket(Bucket="parts")
    where = {"Bucket": "parts", "Key": "log"}
    for at in range(0, size * count, size):
        s3.put_object(**where, Body=noise[at : at + size], WriteOffsetBytes=at)
    for upgraded in cluster.hosts:
        switch(upgraded, [])
        for s3 in (host.client() for host in cluster.hosts):
            assert s3.get_object(**where, Range="bytes=5-")["Body"].read() == noise[5 : size * count]
            assert s3.get_object(**where, PartNumber=3)["Body"].read() == noise[2 * size : 3 * size]
