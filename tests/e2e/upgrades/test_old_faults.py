"""Today's program finishes or repairs what earlier releases left: tests/data/upgrade, by helpers/upgrade_faults.py."""

import contextlib
import shutil

import botocore
import pytest
from helpers.admin_api import get_json
from helpers.archived_hosts import opened, request
from helpers.commands import admin, shale
from helpers.errors import error_of
from helpers.recovery import RETRIES
from helpers.releases import LATEST, level
from helpers.server import NotStarted, run
from helpers.sites import catch_up, contents, fill, problems, wait, wait_until_healthy
from helpers.upgrade_faults import BODIES, drive_of, member_ids
from helpers.voters import wait_for_voters
from helpers.wire import eventually

pytestmark = pytest.mark.full


@pytest.fixture
def archive(tmp_path):
    with contextlib.ExitStack() as stack:
        yield lambda name: stack.enter_context(opened(name, tmp_path))


def upgraded(hosts):
    hosts.start()
    assert eventually(lambda: all(level(host) == LATEST for host in hosts.hosts), 90)
    return hosts.hosts


def check(cluster):
    cluster.wait_until_whole()
    for number, host in enumerate(cluster.hosts):
        s3 = host.client(retries=RETRIES)
        assert {key: s3.get_object(Bucket="data", Key=key)["Body"].read() for key in BODIES} == BODIES
        s3.put_object(Bucket="data", Key=f"new-{number}", Body=BODIES["block"])


def check_twice(cluster):
    """What has brought the cluster back also lasts."""
    check(cluster)
    cluster.kill9()
    check(cluster.start())


def test_the_sixth_replica_is_deleted(archive):
    cluster = archive("version-8-learner")
    wait_for_voters(upgraded(cluster), 5)
    check(cluster)


def test_a_backup_opens_with_the_padded_file_and_the_typed_passphrase(archive):
    single = archive("version-10-padded-passphrase")
    file = {"SHALE_BACKUP_PASSPHRASE": "", "SHALE_BACKUP_PASSPHRASE_FILE": str(single.folder / "passphrase")}
    for variables in (file, {}):
        assert "verified" in shale("meta", "check-backup", single.backups, **variables)


def test_a_retry_finishes_a_bucket_that_was_half_created(archive):
    single = archive("version-11-half-created")
    (host,) = upgraded(single)
    listed = {one["Name"] for one in host.client().list_buckets()["Buckets"]}
    assert listed >= {*single.said["created"]}
    statuses = {name: request(host, "PUT", name).status for name in {*single.said["interrupted"]} - listed}
    assert 409 in statuses.values(), "the archive has no bucket whose name was only taken"
    for name in single.said["interrupted"]:
        assert request(host, "PUT", name, "key", body=b"data").status == 200
        assert request(host, "GET", name, "key").body == b"data"
        assert request(host, "DELETE", name, "key").status == request(host, "DELETE", name).status == 204


def test_hosts_that_were_locked_out_return(archive):
    cluster = archive("version-12-locked-out")
    survivor = upgraded(cluster)[0]
    check(cluster)
    assert member_ids(survivor) == cluster.said["members"]


def test_the_snapshot_of_a_former_primary_stays_until_its_bucket_is_deleted(archive):
    a, b = upgraded(archive("version-12-before-epoch"))
    catch_up(a, b)
    admin(b, "site", "switch")
    assert contents(a, "data") == {"unsent": b"a", "both": b"from b"}
    for key in ("unsent", "both"):
        a.client().delete_object(Bucket="data", Key=key)
    assert contents(a, "data-before-epoch-2-s3alias") == {"unsent": b"a", "both": b"from a"}
    a.client().delete_bucket(Bucket="data")
    wait(lambda: contents(b, "data") is None, a, b)


def test_buckets_get_a_slash_rule_that_keeps_their_keys_reachable(archive):
    (host,) = upgraded(archive("version-12-slashes"))
    expected = {"plain": "strip", "object": "mixed", "snapshot": "mixed", "upload": "mixed"}

    def rule(bucket):
        return admin(host, "buckets", "slashes", bucket).strip().removeprefix("leading slashes: ")

    assert eventually(lambda: {bucket: rule(bucket) for bucket in expected} == expected, 60)
    assert contents(host, "object") == contents(host, "snapshot-old-s3alias") == {"/a": b"a"}


@pytest.mark.parametrize("replaced", ["one", "all"])
def test_hosts_start_on_drives_that_lack_their_files(archive, replaced):
    check_twice(archive(f"version-13-{replaced}-replaced").start())


def test_an_outdated_copy_of_a_replaced_drive_is_still_refused(archive):
    cluster = archive("version-13-one-replaced")
    host = cluster.hosts[1]
    drive = drive_of(host)
    run("cp", "-aT", "--sparse=always", drive, drive.with_name("copy"))
    check(cluster.start())

    host.kill9()
    drive.rename(drive.with_name("original"))
    drive.with_name("copy").rename(drive)
    with pytest.raises(NotStarted, match="outdated copies"):
        host.start()
    shutil.rmtree(drive)
    drive.with_name("original").rename(drive)
    host.start()
    check(cluster)


@pytest.mark.parametrize("order", [[0, 1, 2], [1, 2, 0]], ids=["founder first", "founder last"])
def test_a_host_that_founded_another_cluster_returns(archive, order):
    cluster = archive("version-13-founded-again")
    check_twice(cluster.start(order, pause=3))
    assert len(list(drive_of(cluster.hosts[0]).glob("set-aside-*/meta/identity"))) == 1


def test_a_store_without_a_quorum_serves_reads_and_is_recovered(archive):
    """The new process has not seen the loss, so it must not claim to know what was lost."""
    single = archive("version-13-lost-quorum")
    (host,) = single.hosts
    host.directories.append(single.folder / "drive-1")
    assert contents(host.start(ready=False), "data") == BODIES
    assert eventually(lambda: "`shale recover --accept-loss DIR...`" in str(get_json(host, "/problems")), 120)
    assert host.admin("/recovery/resume", "POST")[0] == 409
    host.stop()
    drive_of(host).mkdir(exist_ok=True)
    shale("recover", "--accept-loss", *host.directories)
    upgraded(single)
    fill(host, "data", new=b"data")
    assert contents(host, "data") == BODIES | {"new": b"data"}


def test_accept_does_not_trust_a_check_that_overlooked_a_held_original(archive):
    cluster = archive("version-13-overlooked-original")
    for host in cluster.hosts:
        host.flags += ["--redundancy", "1+2"]
    host = upgraded(cluster)[1]
    assert "such as data/moved" in admin(host, "recovery", "accept", status=1)
    host.client().delete_object(Bucket="data", Key="moved")
    admin(host, "recovery", "accept")


def test_a_bucket_that_a_promotion_has_closed_stays_closed_until_its_review(archive):
    a, b = upgraded(archive("version-13-closed-bucket"))
    fill(b, "later", upgraded=b"data")
    wait(lambda: contents(a, "later") == contents(b, "later"), a, b)
    assert contents(b, "photos") == {"secret": b"private", "kept": b"kept"}
    anonymous = [host.client(signature_version=botocore.UNSIGNED) for host in (a, b)]
    assert [error_of(s3.get_object, Bucket="photos", Key="secret")[0] for s3 in anonymous] == [403, 403]

    wait(lambda: "site review photos" in problems(b), a, b)
    b.client().delete_object(Bucket="photos", Key="secret")
    admin(b, "site", "review", "photos")
    assert "UntilSiteResume" not in b.client().get_bucket_policy(Bucket="photos")["Policy"]
    catch_up(a, b)
    wait_until_healthy(a, b)
    assert [s3.get_object(Bucket="photos", Key="kept")["Body"].read() for s3 in anonymous] == [b"kept", b"kept"]
