"""A cluster of an earlier release is upgraded host by host under load, and can be rolled back until the last host."""

import concurrent.futures
import contextlib
import functools
import itertools
import os
import subprocess
import threading

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from helpers.backups import destroy_replicas, folder
from helpers.cluster import Client
from helpers.commands import PASSPHRASE, admin
from helpers.lifecycle import set_rules
from helpers.objects import keys
from helpers.releases import LATEST, REVISIONS, SECONDS_MAX, each_release, level, release, start_previous, switch
from helpers.server import NotStarted
from helpers.upgrade_data import fill, survey
from helpers.usage import check_usage, metrics_of, report, set_quota
from helpers.wire import eventually

pytestmark = pytest.mark.full  # it builds the earlier releases


def check_classes_wait_for_the_upgrade(upgraded, other):
    s3 = upgraded.client()
    s3.create_bucket(Bucket="classes")
    s3.put_object(Bucket="classes", Key="k", Body=b"x", StorageClass="STANDARD")
    with pytest.raises(ClientError, match="InvalidStorageClass.*finish upgrading"):
        s3.put_object(Bucket="classes", Key="k", Body=b"x", StorageClass="GLACIER")
    with pytest.raises(ClientError, match="NotImplemented.*finish upgrading"):
        set_rules(s3, "classes", {"Transitions": [{"Days": 1, "StorageClass": "GLACIER"}]})
    assert upgraded.admin("/buckets/class?bucket=classes&class=GLACIER", "POST")[0] == 409
    rules = [{"ID": "r", "Status": "Enabled", "Prefix": "none", "Expiration": {"Days": 9}}]
    s3.put_bucket_lifecycle_configuration(
        Bucket="classes",
        LifecycleConfiguration={"Rules": rules},
        TransitionDefaultMinimumObjectSize="varies_by_storage_class",
    )
    assert other.client().get_bucket_lifecycle_configuration(Bucket="classes")["Rules"] == rules
    s3.delete_object(Bucket="classes", Key="k")
    s3.delete_bucket(Bucket="classes")


def check_encryption_waits_for_the_upgrade(upgraded):
    s3 = upgraded.client()
    where = {"Bucket": "old", "Key": "encrypted"}
    rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]
    s3.put_object(Bucket="load", Key="source", Body=b"x")
    for call, parameters in [
        (s3.put_object, where | {"ServerSideEncryption": "AES256"}),
        (s3.create_multipart_upload, where | {"ServerSideEncryption": "aws:kms"}),
        (s3.copy_object, where | {"CopySource": "load/source", "ServerSideEncryption": "AES256"}),
        (s3.put_bucket_encryption, {"Bucket": "old", "ServerSideEncryptionConfiguration": {"Rules": rules}}),
    ]:
        with pytest.raises(ClientError, match="NotImplemented.*finish the upgrade first"):
            call(**parameters)
    s3.delete_object(Bucket="load", Key="source")
    s3.delete_bucket_encryption(Bucket="old")
    status, text = upgraded.admin("/kms/key/create?name=early", "POST")
    assert (status, "finish the upgrade first" in str(text)) == (409, True)


@pytest.mark.parametrize("version", each_release(REVISIONS))
def test_upgrade_roll_back_and_upgrade_under_load(new_cluster, version):
    previous = release(version)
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
        assert wrapper or level(host) == version
    if version < 6:
        assert (report(first, "old")["state"], report(first, "old")["usage"]) == ("upgrade_pending", None)
        assert set_quota(first, "old", bytes=1)[0] == 409
        assert metrics_of(first, "old") == {"usage_ready": 0}
    if version < 7:
        check_classes_wait_for_the_upgrade(first, second)
    if version < 8:
        check_encryption_waits_for_the_upgrade(first)
    if version >= 5:  # the first split could follow the upgrade at once
        assert first.admin("/ranges/settings?split_bytes=off", "POST")[0] == 200
    switch(second, [])
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), SECONDS_MAX)
    assert ('"split_bytes":null' in "".join(second.admin("/ranges")[1].split())) == (version >= 5)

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


def test_renames_and_appends_wait_for_the_upgrade(new_cluster):
    cluster = new_cluster(3, drives=1, flags=["--reactors", "1"])
    for host in cluster.hosts:
        host.wrapper = release(10)
    first, second, last = cluster.start().hosts
    bodies = {"small": b"x", "large": bytes(20_000)}
    first.client().create_bucket(Bucket="data")
    for key, body in bodies.items():
        first.client().put_object(Bucket="data", Key=key, Body=body)

    def changes(host):
        s3 = host.client(retries={"total_max_attempts": 10})
        for key, body in bodies.items():
            yield functools.partial(s3.put_object, Bucket="data", Key=key, Body=b"+", WriteOffsetBytes=len(body))
            yield functools.partial(s3.rename_object, Bucket="data", Key=f"{key}2", RenameSource=key, ClientToken=key)
        yield functools.partial(s3.put_object, Bucket="data", Key="new", Body=b"+", WriteOffsetBytes=0)

    def contents(host):
        s3 = host.client(retries={"total_max_attempts": 10})
        assert "Uploads" not in s3.list_multipart_uploads(Bucket="data")
        return {key: s3.get_object(Bucket="data", Key=key)["Body"].read() for key in keys(s3, "data")}

    switch(first, [])
    switch(second, [])
    for host, message in ((first, "NotImplemented.*upgrad"), (last, "NotImplemented")):
        for change in changes(host):
            with pytest.raises(ClientError, match=message):
                change()
    assert "is auto" in admin(first, "ranges", "keep-together", "data")
    assert "upgrad" in admin(first, "ranges", "keep-together", "data", "on", status=1)
    assert contents(first) == contents(last) == bodies

    switch(last, [])
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), SECONDS_MAX)
    for change in changes(first):
        change()
    assert contents(last) == {f"{key}2": body + b"+" for key, body in bodies.items()} | {"new": b"+"}


def wait_for_agreement(cluster):
    """The hosts have compared the hashes of their states at an index that they have yet to reach."""
    index = max(host.metrics()["shale_meta_applied_index"] for host in cluster.hosts)
    s3 = cluster.hosts[0].client(retries={"total_max_attempts": 10})

    def agree():
        s3.put_object(Bucket="old", Key="tick", Body=b"x")
        return all(host.metrics()["shale_meta_hash_agreed_index"] > index for host in cluster.hosts)

    assert eventually(agree, 2 * SECONDS_MAX)
    assert not any(host.metrics()["shale_meta_hash_mismatches_total"] for host in cluster.hosts)


@pytest.mark.soak
def test_three_releases_work_together_and_replicas_stay_identical(new_cluster, previous):
    cluster = start_previous(new_cluster, previous)
    first, second, third = cluster.hosts
    switch(first, [])
    switch(second, release(5))
    fill(third.client(retries={"total_max_attempts": 10}), "old")
    assert level(first) == 4
    switch(third, [])
    assert eventually(lambda: level(second) == 5 and level(first) == 5, SECONDS_MAX)

    s3 = first.client(retries={"total_max_attempts": 10})
    fill(s3, "mixed")
    set_rules(s3, "mixed", {"Expiration": {"Days": 1}})
    assert eventually(lambda: keys(s3, "mixed") == [], SECONDS_MAX)
    s3.delete_bucket(Bucket="mixed")
    wait_for_agreement(cluster)

    cluster.empty(2)  # it rejoins with drives of the cluster's version, so it can be rolled back
    third.start()
    switch(third, release(5))
    switch(third, [])
    switch(second, [])
    check_usage(second, second.client(retries={"total_max_attempts": 10}))
    wait_for_agreement(cluster)


def wait_for_leader(hosts):
    leaders = []

    def find():
        leaders.extend(host for host in hosts if host.metrics()["shale_meta_leader"])
        return leaders

    assert eventually(find, SECONDS_MAX)
    return leaders[0]


@pytest.mark.soak
def test_the_count_survives_crashes_while_clients_write(new_cluster):
    cluster = start_previous(new_cluster, release(5))
    first, second, third = cluster.hosts
    s3 = first.client()
    s3.create_bucket(Bucket="load")
    s3.put_bucket_versioning(Bucket="load", VersioningConfiguration={"Status": "Enabled"})
    for batch in range(40):
        s3.delete_objects(Bucket="load", Delete={"Objects": [{"Key": f"0/{batch}/{n}"} for n in range(1000)]})
    switch(first, [])
    switch(second, [])
    third.stop()
    leader = wait_for_leader([first, second])
    stopping = threading.Event()

    def logs():
        return "".join(host.log() for host in cluster.hosts)

    def write(client):
        """Errors are expected while the leader is down; the recount shows what was stored."""
        for number in itertools.takewhile(lambda _: not stopping.is_set(), itertools.count()):
            with contextlib.suppress(BotoCoreError, ClientError):
                client.put_object(Bucket="load", Key=f"0/{number % 20}/{number % 7}", Body=bytes(number % 100))
                client.delete_object(Bucket="load", Key=f"0/{number % 20}/{number % 5}")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, host.client()) for host in (first, second)]
        try:
            third.wrapper = []
            starting = pool.submit(third.start)
            assert eventually(lambda: "counting the objects" in logs(), SECONDS_MAX, 0.005)
            leader.kill9()
            was_counting = "all buckets are counted" not in logs()
            leader.start()
            starting.result()
            assert eventually(lambda: report(leader, "load")["state"] == "ready", SECONDS_MAX)
        finally:
            stopping.set()
    for writer in writers:
        writer.result()
    check_usage(first, first.client(retries={"total_max_attempts": 10}))
    if not was_counting:
        pytest.skip("the count ended before the leader could be killed")


def test_an_offline_host_holds_the_upgrade_and_lifecycle_resumes_after_it(new_cluster, previous):
    cluster = start_previous(new_cluster, previous)
    first, second, third = cluster.hosts
    first.client().create_bucket(Bucket="aging")
    switch(first, [])
    switch(second, [])
    third.stop()
    s3 = first.client(retries={"total_max_attempts": 10})
    s3.put_object(Bucket="aging", Key="key", Body=b"x")
    set_rules(s3, "aging", {"Expiration": {"Days": 1}})
    assert eventually(lambda: "expiration is paused" in first.log() + second.log(), SECONDS_MAX)
    assert "waiting for an unreachable host" in first.log()
    assert (level(first), keys(s3, "aging")) == (4, ["key"])

    third.wrapper = []
    third.start()
    assert eventually(lambda: keys(s3, "aging") == [], SECONDS_MAX)


@pytest.mark.soak
def test_the_earlier_release_restores_a_backup_from_an_unfinished_upgrade(new_cluster, tmp_path):
    earlier, backups = release(9), folder(tmp_path)
    cluster = start_previous(new_cluster, earlier)
    first, second, third = cluster.hosts
    first.client().create_bucket(Bucket="kept")
    first.client().put_object(Bucket="kept", Key="key", Body=b"x")
    switch(first, [])
    switch(second, [])
    third.stop()  # so that an upgraded host takes the backup
    assert eventually(lambda: first.admin("/backup")[0] == 200, SECONDS_MAX)
    admin(first, "backup", "schedule", backups)
    assert level(first) == 9

    for host in cluster.hosts:
        destroy_replicas(host)
        host.wrapper = earlier
    restore = [*earlier, "shale", "meta", "restore", "--accept-loss", "--from", backups, *first.directories]
    subprocess.run(restore, env=os.environ | {"SHALE_BACKUP_PASSPHRASE": PASSPHRASE}, check=True, timeout=SECONDS_MAX)
    cluster.start()
    assert keys(first.client(retries={"total_max_attempts": 10}), "kept") == ["key"]


def test_an_emptied_host_gets_the_seal_key_from_either_release(new_cluster, previous):
    cluster = start_previous(new_cluster, previous)
    first, second, third = cluster.hosts
    key = (first.directories[0] / "seal-key").read_bytes()

    def rejoin(host, wrapper):
        """Returns what all hosts have logged meanwhile."""
        before = [one.log() for one in cluster.hosts]
        cluster.empty(cluster.hosts.index(host))
        host.wrapper = wrapper
        host.start()
        assert (host.directories[0] / "seal-key").read_bytes() == key
        cluster.wait_until_whole()
        return "".join(one.log().removeprefix(old) for one, old in zip(cluster.hosts, before, strict=True))

    assert "received a key in the legacy format" in rejoin(third, [])
    switch(second, [])
    assert "sending a key in the legacy format" in rejoin(first, previous)
    switch(first, [])
    assert "legacy format" not in rejoin(second, [])


def test_a_rollback_past_a_completed_upgrade_is_refused_as_a_matter_of_versions(new_cluster):
    cluster = new_cluster(3).start()
    host = cluster.hosts[2]
    host.client().create_bucket(Bucket="kept")
    with pytest.raises(NotStarted) as refusal:
        switch(host, release(LATEST - 1))
    assert f"the cluster uses format version {LATEST}" in str(refusal.value)
    assert "different cluster" not in str(refusal.value) and "empty" not in str(refusal.value)
    host.wrapper = []
    host.start().client().put_object(Bucket="kept", Key="key", Body=b"data")
