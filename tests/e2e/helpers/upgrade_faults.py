"""Unfinished work and the effects of faults, as earlier releases left them, for test_old_faults.py.

Each function needs the release that its first line names.
"""

import concurrent.futures
import contextlib
import itertools
import shutil
import time

from helpers import sites
from helpers.admin_api import get_json
from helpers.archived_hosts import BACKUPS, making, request
from helpers.commands import PASSPHRASE, admin, try_admin
from helpers.lifecycle import PAST
from helpers.recovery import recover, starting
from helpers.server import NotStarted
from helpers.site_access import make_public
from helpers.upgrade_data import BLOCK, INLINE, pattern
from helpers.wire import eventually

BODIES = {"inline": pattern(1, INLINE), "block": pattern(2, BLOCK)}
PADDED_PASSPHRASE = f"\ufeff{PASSPHRASE}\r\n\r\n".encode()


def drive_of(host):
    return host.directories[0]


def start_filled(cluster):
    cluster.start().wait_until_whole()
    sites.fill(cluster.hosts[0], "data", **BODIES)
    return cluster.hosts


def member_ids(host):
    return sorted(member["id"] for member in get_json(host, "/cluster")["hosts"])


@contextlib.contextmanager
def never_ready(*hosts):
    """Starts hosts that refuse to serve or wait in vain, and kills them in the end."""
    with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
        starts = [pool.submit(host.start) for host in hosts]
        try:
            yield starts
        finally:
            for process in filter(None, [host.process for host in hosts]):
                process.kill()
    assert all(isinstance(start.exception(), NotStarted) for start in starts)


def make_learner(version):
    """8 has a replica on each of six hosts."""
    with making(f"version-{version}-learner", 6) as cluster:
        hosts = start_filled(cluster)
        assert eventually(lambda: all((drive_of(host) / "meta/identity").exists() for host in hosts), 60)


def make_padded_passphrase(version):
    """10 takes the padding of a file for a part of the passphrase."""
    with making(f"version-{version}-padded-passphrase", 1, is_cluster=False) as single:
        (host,) = single.start().hosts
        single.backups.mkdir()
        file = single.folder / "passphrase"
        file.write_bytes(PADDED_PASSPHRASE)
        admin(host, "backup", "schedule", BACKUPS, SHALE_BACKUP_PASSPHRASE="", SHALE_BACKUP_PASSPHRASE_FILE=str(file))
        shutil.rmtree(drive_of(host))


def make_half_created(version):
    """11 is killed while clients create buckets, which takes it three commands each."""
    with making(f"version-{version}-half-created", 1, is_cluster=False) as single:
        (host,) = single.hosts
        created, interrupted, numbers = [], [], itertools.count()

        def create(_):
            for name in (f"bucket-{number}" for number in numbers):
                try:
                    assert request(host, "PUT", name).status == 200
                except OSError:
                    return interrupted.append(name)
                created.append(name)

        for _ in range(10):  # not every kill comes between two commands
            host.start()
            goal = len(created) + 5
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                clients = pool.map(create, range(8))
                eventually(lambda goal=goal: len(created) > goal, step=0.001)
                host.kill9()
                list(clients)
        single.said |= {"created": created, "interrupted": interrupted}


def make_locked_out(version):
    """12 refuses two hosts that were started once without their drives."""
    with making(f"version-{version}-locked-out", 3) as cluster:
        survivor, *others = start_filled(cluster)
        cluster.said["members"] = member_ids(survivor)
        drives = [drive_of(host) for host in others]
        for host, drive in zip(others, drives, strict=True):
            host.kill9()
            host.directories = [drive.with_suffix(".unmounted")]
        with never_ready(*others):
            assert eventually(lambda: len({*member_ids(survivor)} - {*cluster.said["members"]}) == 2, 60)
        for host, drive in zip(others, drives, strict=True):
            shutil.rmtree(drive_of(host))
            host.directories = [drive]
            with never_ready(host) as (start,):
                assert "cannot rejoin" in str(start.exception())


def make_before_epoch(version):
    """A former primary of 12 saves its state in a snapshot when it becomes the standby."""
    with making(f"version-{version}-before-epoch", 2, is_cluster=False) as pair:
        a, b = pair.start().hosts
        sites.fill(a, "data", both=b"old")
        sites.add(a, b)
        sites.catch_up(a, b)
        b.stop()
        sites.fill(a, "data", unsent=b"a", both=b"from a")
        a.kill9()
        admin(b.start(), "site", "promote", "--accept-loss")
        sites.fill(b, "data", both=b"from b")
        a.start()
        merged = {"unsent": b"a", "both": b"from b"}
        sites.wait(lambda: sites.contents(a, "data") == sites.contents(b, "data") == merged, a, b)


def make_slashes(version):
    """12 stores no rule for leading slashes. Each bucket but one has such a key in another place."""
    with making(f"version-{version}-slashes", 1, is_cluster=False) as single:
        (host,) = single.start().hosts
        s3 = host.client()
        for bucket in ("plain", "object", "snapshot", "upload"):
            s3.create_bucket(Bucket=bucket)
        for bucket in ("object", "snapshot"):
            s3.put_object(Bucket=bucket, Key="/a", Body=b"a")
        admin(host, "snapshot", "create", "snapshot", "old")
        s3.delete_object(Bucket="snapshot", Key="/a")
        s3.create_multipart_upload(Bucket="upload", Key="/a")
        admin(host, "policy", "dialect", "minio")


def replace_drive(cluster, host):
    """13 leaves a drive that is replaced while it runs without the host's files."""
    drive = drive_of(host)
    former = drive.rename(drive.with_suffix(".former"))
    drive.mkdir()
    assert eventually(lambda: (drive / "meta/identity").exists() and any(drive.glob("segments/*")), 90)
    cluster.wait_until_whole()
    assert not (drive / "metadata-made").exists()
    shutil.rmtree(former)


def make_one_replaced(version):
    """13 refuses a host that has crashed after the replacement of its drive."""
    with making(f"version-{version}-one-replaced", 3) as cluster:
        host = start_filled(cluster)[1]
        replace_drive(cluster, host)
        host.kill9()
        with never_ready(host) as (start,):
            assert "outdated copies" in str(start.exception())


def make_all_replaced(version):
    """13 waits for ever after the drives of all hosts were replaced."""
    with making(f"version-{version}-all-replaced", 3) as cluster:
        for host in start_filled(cluster):
            replace_drive(cluster, host)
        cluster.kill9()
        with never_ready(*cluster.hosts):
            time.sleep(8)


def make_founded_again(version):
    """13 founds another cluster on an emptied host, if the drives of both others were replaced."""
    with making(f"version-{version}-founded-again", 3) as cluster:
        first, *others = start_filled(cluster)
        for host in others:
            replace_drive(cluster, host)
        first.restart()  # the others then store their member tables
        assert eventually(lambda: all((drive_of(host) / "host").exists() for host in others), 30)
        cluster.empty(0)
        cluster.kill9()
        with never_ready(*cluster.hosts) as starts:
            assert all("initialized for a different cluster" in str(start.exception()) for start in starts[1:])


def make_lost_quorum(version):
    """A single server of 13 loses the drive of its only voter, and is stopped."""
    with making(f"version-{version}-lost-quorum", 1, is_cluster=False) as single:
        (host,) = single.hosts
        host.directories.append(single.folder / "drive-1")
        sites.fill(host.start(), "data", **BODIES)
        assert eventually(lambda: "learners=1" in host.log(), 60)
        time.sleep(2)  # the learner follows
        lost = drive_of(host).rename(single.folder / "lost")
        assert eventually(lambda: request(host, "GET", "data", "inline").status == 503, 120)
        host.stop()
        shutil.rmtree(lost)


def make_overlooked_original(version):
    """After a recovery, 13 overlooks that only the original of a transitioned object, which a backup holds, is left."""
    with making(f"version-{version}-overlooked-original", 3) as cluster:
        for host in cluster.hosts:
            host.flags += ["--redundancy", "1+2", "--lifecycle-day", "1"]
        first, *others = cluster.start().hosts
        cluster.wait_until_whole()
        admin(first, "classes", "set", "STANDARD_IA", "2+1", "--allow-lower-parity")
        sites.fill(first, "data", moved=BODIES["block"])
        cluster.backups.mkdir()
        admin(first, "backup", "schedule", BACKUPS, "manual")
        s3 = first.client()
        rule = {"Status": "Enabled", "Filter": {}, "Transitions": [{"Date": PAST, "StorageClass": "STANDARD_IA"}]}
        s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration={"Rules": [rule]})
        assert eventually(lambda: "StorageClass" in s3.head_object(Bucket="data", Key="moved"), 90)
        for number in 1, 2:
            cluster.empty(number)
        with starting(*others):
            recover("--cluster", cluster.list, "--accept-loss", "--no-backup", status=3)
        assert eventually(lambda: "1 unreadable" in try_admin(first, "recovery")[1], 90)


def make_closed_bucket(version):
    """A promotion by 13 closes a bucket with a statement in its policy, because that is newer than its objects."""
    with making(f"version-{version}-closed-bucket", 2, is_cluster=False) as pair:
        a, b = pair.start().hosts
        sites.fill(a, "photos", secret=b"private", kept=b"kept")
        sites.add(a, b)
        sites.catch_up(a, b)
        admin(a, "replication", "set", "photos", "--pause")
        a.client().delete_object(Bucket="photos", Key="secret")
        make_public(a)
        sites.wait(lambda: request(b, "GET", "photos", query=[("policy", "")]).status == 200, a, b)
        a.kill9()
        assert "photos admits only root" in admin(b, "site", "promote", "--accept-loss")
        assert "UntilSiteResume" in b.client().get_bucket_policy(Bucket="photos")["Policy"]
        a.start()
        sites.fill(b, "later", key=b"data")
        sites.wait(lambda: sites.contents(a, "later"), a, b)


FAULTS = {
    "learner": make_learner,
    "padded-passphrase": make_padded_passphrase,
    "half-created": make_half_created,
    "locked-out": make_locked_out,
    "before-epoch": make_before_epoch,
    "slashes": make_slashes,
    "one-replaced": make_one_replaced,
    "all-replaced": make_all_replaced,
    "founded-again": make_founded_again,
    "lost-quorum": make_lost_quorum,
    "overlooked-original": make_overlooked_original,
    "closed-bucket": make_closed_bucket,
}
