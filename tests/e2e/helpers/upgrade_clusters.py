"""A cluster and a pair of sites as a release leaves them, for test_old_clusters.py and test_old_pairs.py."""

import hashlib
import json
import time

from helpers import sites
from helpers.admin_api import call_json, get_json, send_locally
from helpers.archived_hosts import BACKUPS, making
from helpers.commands import admin
from helpers.key_ranges import ranges, settle
from helpers.recovery_points import mark_point
from helpers.upgrade_data import (
    BLOCK,
    INLINE,
    KEPT,
    add_people,
    bucket_of,
    fill,
    fill_kept,
    new_bucket,
    pattern,
    survey_kept,
)
from helpers.wire import eventually

# The first format version of each feature.
QUOTAS, BACKUP, CLASSES, ENCRYPTION, RANGES, SNAPSHOTS, PAIRS, POINTS = 6, 7, 7, 8, 10, 11, 11, 12
SMALLEST_BLOCK = (16 << 10) + 1  # encrypted data does not compress
RETRIES = {"total_max_attempts": 10, "mode": "standard"}
READ_FIRST = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::first/*"}


def digests(s3, bucket):
    keys = [one["Key"] for one in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: hashlib.sha256(s3.get_object(Bucket=bucket, Key=key)["Body"].read()).hexdigest() for key in keys}


def add_access(host):
    """Returns the keys of ann, who may read everything, and of bob, whose group may read the bucket `first`."""
    policy = json.dumps({"Version": "2012-10-17", "Statement": [READ_FIRST]})
    assert send_locally(host, "POST", "/access/policy?name=read-first", policy).status == 200
    call_json(host, "POST", "/access/group?name=readers&policies=read-first")
    call_json(host, "POST", "/access/user?name=bob&groups=readers")
    call_json(host, "POST", "/access/user?name=eve&policies=readwrite&disabled=true")
    key = call_json(host, "POST", "/access/key?user=bob")
    return {"ann": add_people(host), "bob": [key["access_key"], key["secret_key"]]}


def fill_encrypted(host, s3):
    new_bucket(s3, "encrypted")
    call_json(host, "POST", "/kms/key/create?name=own")
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "own"}}
    s3.put_bucket_encryption(Bucket="encrypted", ServerSideEncryptionConfiguration={"Rules": [default]})
    s3.put_object(Bucket="encrypted", Key="block", Body=pattern(1, SMALLEST_BLOCK))
    s3.put_object(Bucket="encrypted", Key="s3", Body=pattern(2, 100), ServerSideEncryption="AES256")
    call_json(host, "POST", "/kms/key/rotate?name=own")
    s3.put_object(Bucket="encrypted", Key="rotated", Body=pattern(3, 100))


def split(host, bucket, key):
    count = len(ranges(host))
    call_json(host, "POST", f"/ranges/split?bucket={bucket}&key={key}")
    assert eventually(lambda: len(ranges(host)) == count + 1, 60)


def survey_cluster(host, version):
    """What a host answers about the objects that the release with this format version has stored."""
    s3 = host.client(retries=RETRIES)
    names = [one["Name"] for one in s3.list_buckets()["Buckets"] if one["Name"] != "lost-and-found"]
    found = {"buckets": {name: bucket_of(s3, name) for name in names}, "versions": survey_kept(s3)}
    if version >= ENCRYPTION:
        heads = {key: s3.head_object(Bucket="encrypted", Key=key) for key in found["buckets"]["encrypted"]["objects"]}
        found["encryption"] = {key: [one["ServerSideEncryption"], one.get("SSEKMSKeyId")] for key, one in heads.items()}
    if version >= SNAPSHOTS:
        found["snapshot"] = digests(s3, "first-before-s3alias")
    return found


def survey_settings(host, version):
    routes = {"/access": 4, "/access/policy?name=read-first": 4, "/buckets/quota?bucket=first": QUOTAS}
    routes |= {"/kms/keys": ENCRYPTION, "/snapshots?bucket=first": SNAPSHOTS}
    found = {route: get_json(host, route) for route, first in routes.items() if version >= first}
    if version >= CLASSES:
        found["classes"] = {one["class"]: one["setting"] for one in get_json(host, "/classes")["classes"]}
    return found


def make_cluster(version):
    """Three killed hosts, whose replicas reach the same state in three ways. The release has flushed the state of the
    first. The second replays its log. The third was killed early, and gets most entries from the others."""
    with making(f"version-{version}-cluster", 3) as cluster:
        flushed, _, lagging = cluster.start().hosts
        cluster.wait_until_whole()
        if version > 4:
            assert eventually(lambda: all(host.metrics()["shale_feature_level"] == version for host in cluster.hosts))
        s3 = flushed.client(retries=RETRIES)
        fill_kept(s3)
        if version >= CLASSES:
            call_json(flushed, "POST", "/classes?class=GLACIER&profile=1%2B2")
        if version >= RANGES:  # the lagging host knows one split, and misses the other
            split(flushed, KEPT, "k")
            settle(flushed, 2)
        lagging.kill9()

        fill(s3, "first")
        cluster.said["keys"] = add_access(flushed)
        if version >= QUOTAS:
            call_json(flushed, "POST", "/buckets/quota?bucket=first&objects=1000")
        if version >= ENCRYPTION:
            fill_encrypted(flushed, s3)
        if version >= RANGES:
            split(flushed, "first", "many/2")
        if version >= SNAPSHOTS:
            call_json(flushed, "POST", "/snapshots/create?bucket=first&name=before")
        s3.put_object(Bucket="first", Key=f"overwritten/{BLOCK}", Body=pattern(20, BLOCK))
        s3.delete_object(Bucket="first", Key="new/plain/inline")
        if version >= BACKUP:
            cluster.backups.mkdir()
            admin(flushed, "backup", "schedule", BACKUPS, "manual")
            cluster.said["backup"] = survey_cluster(flushed, version)
            cluster.said["backup_settings"] = survey_settings(flushed, version)

        flushed.restart()
        s3.put_object(Bucket="first", Key="late", Body=pattern(21, BLOCK))
        s3.delete_object(Bucket="first", Key="plain/large")  # only the backup and the snapshot keep its data
        cluster.said["objects"] = survey_cluster(flushed, version)
        cluster.said["settings"] = survey_settings(flushed, version)
        cluster.said["ranges"] = [one["start"] for one in ranges(flushed)]


def survey_site(host):
    """What both sites of a pair have in common."""
    s3 = host.client()
    buckets = [one["Name"] for one in s3.list_buckets()["Buckets"] if not one["Name"].startswith("removed-")]
    versions = survey_kept(s3)
    del versions["uploads"]
    return {
        "objects": {bucket: digests(s3, bucket) for bucket in buckets},
        "versions": versions,
        "users": sorted(user["name"] for user in get_json(host, "/access")["users"]),
    }


def change(host, step):
    """An overwrite and a move, with and without versioning."""
    for bucket in ("first", KEPT):
        sites.fill(host, bucket, replaced=pattern(step, INLINE), **{f"moved{step}": pattern(step, BLOCK)})
        host.client().delete_object(Bucket=bucket, Key=f"moved{step - 1}")


def make_pair(version):
    """Two killed sites. The standby was killed first, so the primary has a backlog of each kind of change."""
    with making(f"version-{version}-pair", 2, is_cluster=False) as pair:
        primary, standby = pair.start().hosts
        s3 = primary.client()
        fill_kept(s3)
        change(primary, 1)
        sites.fill(primary, "gone", key=b"data")
        pair.said["keys"] = add_access(primary)
        sites.add(primary, standby)
        sites.catch_up(primary, standby)
        if version >= POINTS:
            time.sleep(3)  # a point forms about every second
            pair.said["point"] = [*mark_point(), digests(s3, "first")]
            time.sleep(3)
        change(primary, 2)
        sites.catch_up(primary, standby)
        time.sleep(3)
        pair.said["standby"] = survey_site(standby)
        assert pair.said["standby"] == survey_site(primary)
        standby.kill9()

        change(primary, 3)
        s3.delete_object(Bucket="gone", Key="key")
        sites.fill(primary, "unsent", key=pattern(4, BLOCK))
        call_json(primary, "POST", "/access/user?name=late&policies=readonly")
        pair.said["primary"] = survey_site(primary)
