"""What released builds stored opens whole in today's: tests/data/upgrade, made by upgrade_data.py."""

import hashlib

import botocore
import pytest
from helpers.cluster import Cluster
from helpers.commands import shale_bytes
from helpers.errors import error_of
from helpers.offline import fsck
from helpers.upgrade_data import (
    FAR,
    INLINE,
    KEPT,
    PART,
    add_people,
    client_of,
    complete,
    credentials_in,
    fill,
    pattern,
    server_on,
    survey,
    survey_kept,
    unpack,
)
from helpers.usage import check_usage

ARCHIVES = [f"version-{version}-{drives}" for version in range(1, 15) for drives in ("one-drive", "three-drives")]
QUICK_ARCHIVES = [ARCHIVES[0], "version-4-three-drives", "version-7-one-drive", ARCHIVES[-1]]
EXTRACTED = ["plain/inline", "plain/block", "copy/parts"]


# The default suite opens the oldest and the newest archive, and two between them.
@pytest.fixture(
    params=[pytest.param(name, marks=[] if name in QUICK_ARCHIVES else pytest.mark.full) for name in ARCHIVES]
)
def old(request, tmp_path):
    """The drives, and what the build that wrote them answered."""
    return unpack(request.param, tmp_path)


def check_extract(drives, key, buckets):
    status, out, errors = shale_bytes("extract", "-o", "-", *drives, f"first/{key}")
    assert (key, status) == (key, 0), errors
    assert hashlib.sha256(out).hexdigest() == buckets["first"]["objects"][key]["sha256"]


def check_offline(drives, buckets):
    """fsck finds all of it whole, and extract gets objects of each kind out."""
    status, found, errors = fsck(*drives)
    assert status == 0, (found, errors)
    assert found["summary"][0]["objects"] == sum(len(bucket["objects"]) for bucket in buckets.values())
    for key in EXTRACTED:
        check_extract(drives, key, buckets)


def test_offline_commands_read_it_untouched(old):
    drives, said = old
    check_offline(drives, said["buckets"])


def test_any_one_of_three_drives_may_be_gone(tmp_path):
    drives, said = unpack("version-1-three-drives", tmp_path)
    for gone in drives:
        left = [drive for drive in drives if drive != gone]
        check_extract(left, "parts", said["buckets"])
        check_extract(left, "plain/block", said["buckets"])


def test_a_server_goes_on_with_it(old, tmp_path):
    drives, said = old
    server = server_on(drives, tmp_path / "server.log").start()
    try:
        s3 = client_of(server, said["credentials"])
        assert survey(s3) == said["buckets"]
        check_usage(server, s3)
        assert credentials_in(drives[0]) == said["credentials"]
        complete(s3, "first", "unfinished", said["buckets"]["first"]["uploads"]["unfinished"]["id"])
        s3.put_object(Bucket="first", Key="plain/block", Body=b"new")
        s3.delete_object(Bucket="first", Key="parts")
        fill(s3, "third")
        now = survey(s3)
        finished = now["first"]["objects"]["unfinished"]
        assert finished["sha256"] == hashlib.sha256(pattern(14, PART) + pattern(15, INLINE)).hexdigest()
        assert (finished["Metadata"], finished["TagCount"]) == ({"c": "d"}, 1)
        assert now["first"]["objects"].keys() == said["buckets"]["first"]["objects"].keys() - {"parts"} | {"unfinished"}
        assert now["second"] == said["buckets"]["second"]
        server.restart()
        assert survey(client_of(server, said["credentials"])) == now
        check_usage(server, client_of(server, said["credentials"]))
        server.stop()
    finally:
        server.kill9()
    check_offline(drives, now)


@pytest.mark.parametrize(
    "old",
    [pytest.param(name, marks=[] if name == "version-4-one-drive" else pytest.mark.full) for name in ARCHIVES],
    indirect=True,
)
def test_it_becomes_the_first_host_of_a_cluster(old, tmp_path):
    """The others come empty; each of them serves all that the old build stored."""
    drives, said = old
    cluster = Cluster(tmp_path, 3, 1)
    cluster.hosts[0].directories = drives
    for host in cluster.hosts:
        host.wrapper = ["env", "-u", "SHALE_ROOT_USER", "-u", "SHALE_ROOT_PASSWORD"]
    try:
        cluster.start()
        for host in cluster.hosts:
            assert survey(client_of(host, said["credentials"])) == said["buckets"]
        fill(client_of(cluster.hosts[1], said["credentials"]), "third")
        now = survey(client_of(cluster.hosts[2], said["credentials"]))
        cluster.kill9()
        cluster.start([2, 1, 0])
        assert survey(client_of(cluster.hosts[0], said["credentials"])) == now
        assert "record is damaged" not in cluster.hosts[0].log()  # moved shards are freed meanwhile
    finally:
        cluster.kill9()


@pytest.mark.parametrize("version", [3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14])
def test_versions_locks_and_people_stay(tmp_path, version):
    drives, said = unpack(f"version-{version}-kept", tmp_path)
    server = server_on(drives, tmp_path / "server.log").start()
    try:
        s3 = client_of(server, said["credentials"])
        assert survey_kept(s3) == said["buckets"]
        check_usage(server, s3)
        where = {"Bucket": KEPT, "Key": "locked"}
        locked = s3.head_object(**where)["VersionId"]
        assert error_of(s3.delete_object, **where, VersionId=locked, BypassGovernanceRetention=True)[0] == 403
        complete(s3, KEPT, "unfinished", said["buckets"]["uploads"][0])
        finished = s3.head_object(Bucket=KEPT, Key="unfinished")
        assert (finished["ObjectLockMode"], finished["ObjectLockRetainUntilDate"].year) == ("GOVERNANCE", 2100)
        ann = client_of(server, said["people"])
        assert ann.get_object(**where)["Body"].read() == b"x"
        assert error_of(ann.put_object, **where, Body=b"")[0] == 403
        controls = {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
        s3.put_bucket_ownership_controls(Bucket=KEPT, OwnershipControls=controls)
        s3.put_object_acl(**where, ACL="public-read")
        assert s3.head_object(**where)["ObjectLockMode"] == "COMPLIANCE"
    finally:
        server.kill9()


def test_the_oldest_data_takes_what_is_new(tmp_path):
    """Versions, object lock, ACLs, rules and users, on buckets and objects of format version 1."""
    drives, said = unpack("version-1-one-drive", tmp_path)
    server = server_on(drives, tmp_path / "server.log").start()
    try:
        s3 = client_of(server, said["credentials"])
        where = {"Bucket": "first", "Key": "plain/block"}
        s3.put_bucket_versioning(Bucket="first", VersioningConfiguration={"Status": "Enabled"})
        s3.put_object(**where, Body=b"new")
        s3.put_object_lock_configuration(Bucket="first", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
        until = {"Mode": "COMPLIANCE", "RetainUntilDate": FAR}
        s3.put_object_retention(**where, VersionId="null", Retention=until)
        assert error_of(s3.delete_object, **where, VersionId="null")[0] == 403
        old = s3.get_object(**where, VersionId="null")["Body"].read()
        assert hashlib.sha256(old).hexdigest() == said["buckets"]["first"]["objects"]["plain/block"]["sha256"]
        controls = {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
        s3.put_bucket_ownership_controls(Bucket="first", OwnershipControls=controls)
        s3.put_object_acl(Bucket="first", Key="parts", ACL="public-read")
        anonymous = server.client(signature_version=botocore.UNSIGNED)
        assert anonymous.head_object(Bucket="first", Key="parts")["ContentLength"] > PART
        rule = {"ID": "all", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 7}}
        s3.put_bucket_lifecycle_configuration(Bucket="first", LifecycleConfiguration={"Rules": [rule]})
        assert 'rule-id="all"' in s3.head_object(Bucket="first", Key="plain/inline")["Expiration"]
        ann = client_of(server, add_people(server))
        assert ann.get_object(**where)["Body"].read() == b"new"
        assert error_of(ann.put_object, **where, Body=b"")[0] == 403
    finally:
        server.kill9()
