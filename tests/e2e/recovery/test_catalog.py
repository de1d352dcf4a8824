"""A recovered root learns from the catalogs what it has missed."""

import json
import shutil

import boto3
import pytest
from helpers.commands import admin, shale
from helpers.key_management import BUCKET, SSE_S3, read, wait_for, write, write_keys
from helpers.key_ranges import settle
from helpers.wire import eventually

pytestmark = pytest.mark.full


def test_objects_stay_decryptable_after_a_missed_change_of_the_master_key(new_server, tmp_path):
    keys, drives = write_keys(tmp_path / "master.key", "old"), [tmp_path / f"d{n}" for n in range(3)]
    server = new_server(drives, ["--kms-key-file", str(keys)]).start()
    server.client().create_bucket(Bucket=BUCKET)
    assert write(server.client(), "a", b"secret", **SSE_S3) is None
    server.stop()
    shutil.copytree(drives[0] / "meta", tmp_path / "stale")

    def change_master_key(new, former):
        write_keys(keys, new, former)
        wait_for(server, "ok", new)
        write_keys(keys, new)

    server.start()
    change_master_key("new", "old")
    server.stop()
    for drive in drives:
        shutil.rmtree(drive / "meta")
    shutil.move(tmp_path / "stale", drives[0] / "meta")
    shale("meta", "recover", "--accept-loss", *drives)
    assert read(server.start().client(), "a") == b"secret"
    wait_for(server, "ok", "new")

    # A start with an outdated key file does not undo a change that was made during the hold.
    change_master_key("newest", "new")
    write_keys(keys, "new")
    server.restart()
    write_keys(keys, "newest")
    assert read(server.restart().client(), "a") == b"secret"


def test_only_root_has_access_to_a_bucket_that_returns(new_cluster):
    cluster = new_cluster(3, 1)
    cluster.start()
    first, _, stale = cluster.hosts
    first.client().create_bucket(Bucket="data")
    admin(first, "user", "set", "ann", "readwrite")
    key = json.loads(first.admin("/access/key?user=ann", "POST")[1])
    settle(first, 1)
    admin(first, "ranges", "split", "data/m")
    settle(first, 2)
    stale.stop()
    first.client().create_bucket(Bucket=BUCKET)
    assert write(first.client(), "a", b"private") is None
    cluster.kill9()
    shale("meta", "recover", "--accept-loss", *stale.directories)
    cluster.start(order=[2, 0, 1])

    root = stale.client()
    ann = boto3.Session(key["access_key"], key["secret_key"]).client("s3", "us-east-1", endpoint_url=stale.url)
    assert eventually(lambda: read(root, "a") == b"private", 60)
    assert read(ann, "a") == write(ann, "b", b"") == "AccessDenied"
    root.delete_bucket_policy(Bucket=BUCKET)
    assert eventually(lambda: read(ann, "a") == b"private")
