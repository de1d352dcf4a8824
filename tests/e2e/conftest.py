"""One shared server for all tests that do not break it; others make their own by `new_server`."""

import collections
import gc
import json
import os
import pathlib
import random
import shutil

import botocore
import pytest
from helpers import skips
from helpers.certificates import Authority
from helpers.cluster import Cluster, RoleCluster
from helpers.names import DOMAIN, unique
from helpers.server import ROOT, LoopDisk, Server, loop_disks_missing
from helpers.web_identity import Provider
from helpers.wire import eventually

# ./dev unpacks the servers that the tests start, and an ordinary user's PATH lacks sbin.
os.environ["PATH"] += "".join(f":{ROOT}/build/unpacked/{name}" for name in ("usr/sbin", "usr/bin", "sbin", "bin"))
os.environ["PATH"] += ":/usr/sbin"

# The longest files start first, those that mostly wait beside those that compute; the short ones fill the end.
LONG_FILES = [
    "test_trouble.py",
    "test_operating.py",
    "test_drives.py",
    "test_space.py",
    "test_network.py",
    "test_clients.py",
    "test_cluster_losses.py",
    "test_limits.py",
    "test_upgrade.py",
    "test_package.py",
    "test_fsck.py",
    "test_deleted_space.py",
    "test_reserve.py",
    "test_https.py",
    "test_cluster.py",
    "test_damage.py",
    "test_site_upgrade.py",
    "test_site.py",
    "test_tiers.py",
    "test_upgrade_hold.py",
    "test_site_review.py",
    "test_small_drives.py",
    "test_webhdfs_races.py",
]


def pytest_addoption(parser):
    help_text = "run each test that has a folder or servers of its own with one set of parameters, chosen by SEED"
    parser.addoption("--one-variant", type=int, metavar="SEED", help=help_text)


def other_variants(items, seed):
    """All but one of the parameter sets of each test with its own folder. Tests of a shared server are cheap."""
    variants = collections.defaultdict(list)
    for item in items:
        if hasattr(item, "callspec") and "tmp_path" in item.fixturenames:
            variants[item.function].append(item)
    for group in variants.values():
        # Tests with the same parameters make the same choice, and so share their fixtures.
        yield from sorted(group, key=lambda item: random.Random(f"{seed} {item.callspec.id}").random())[1:]


@pytest.hookimpl(trylast=True)  # after -m and -k
def pytest_collection_modifyitems(config, items):
    if (seed := config.getoption("one_variant")) is not None:
        omitted = set(other_variants(items, seed))
        config.hook.pytest_deselected(items=list(omitted))
        items[:] = [item for item in items if item not in omitted]
    rank = {name: number for number, name in enumerate(LONG_FILES)}
    items.sort(key=lambda item: (rank.get(item.path.name, len(rank)), item.path.name))


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector from traversing all modules and test items again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def shared_gateway(folder):
    cluster = RoleCluster(folder, "smsmsmg", drives=2)
    gateway = cluster.hosts[-1]
    gateway.flags += ["--domain", DOMAIN, "--reactors", "2"]
    try:
        cluster.start()
        assert eventually(lambda: gateway.metrics()["shale_writes_state"] == 1, 60)
        splits = os.environ.get("SHALE_E2E_RANGES") == "1"
        if splits:
            assert gateway.admin("/ranges/settings?split_bytes=32768", "POST")[0] == 200
        gateway.directories = [directory for host in cluster.hosts for directory in host.directories]
        yield gateway
        if splits:
            starts = [one["start"] for one in json.loads(gateway.admin("/ranges")[1])["ranges"][1:]]
            assert any(start["key"] for start in starts), "no bucket was split"
        for host in reversed(cluster.hosts):
            host.stop()
    finally:
        cluster.kill9()


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    """With SHALE_E2E_ROLES=1, the gateway of a cluster in which every process has one role. With
    SHALE_E2E_RANGES=1 as well, its key ranges split at a size that the tests exceed."""
    folder = tmp_path_factory.mktemp("shared")
    if os.environ.get("SHALE_E2E_ROLES") == "1":
        yield from shared_gateway(folder)
        return
    shared = Server(folder / "drive", folder / "server.log", ["--domain", DOMAIN])
    shared.small_segments = False
    shared.directories[0].mkdir()
    shared.start()
    yield shared
    try:
        shared.stop()
    finally:
        shared.kill9()


@pytest.fixture(scope="module", autouse=True)
def remove_drives_of_module():
    """Drives are kept in memory, and those of module fixtures would stay until the session ends. Logs are kept."""
    first = len(Server.made)
    yield
    for one in Server.made[first:]:
        for directory in one.directories if one.process is None else ():
            if pathlib.Path(directory).is_absolute() and (pathlib.Path(directory) / "superblock").exists():
                shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture
def new_server(tmp_path):
    """Makes servers that end with the test: new_server(directory=None, flags=())."""
    made = []

    def make(directory=None, flags=()):
        number = len(made)
        if directory is None:
            directory = tmp_path / f"drive-{number}"
            directory.mkdir()
        made.append(Server(directory, tmp_path / f"server-{number}.log", flags))
        return made[-1]

    yield make
    for one in made:
        one.kill9()


@pytest.fixture
def open_folder(tmp_path):
    """A folder that every user can reach and write to."""
    for folder in [tmp_path, *tmp_path.parents]:
        if folder.stat().st_uid == os.getuid() and folder != folder.parent and not os.path.ismount(folder):
            folder.chmod(folder.stat().st_mode | 0o011)
    tmp_path.chmod(0o777)
    return tmp_path


@pytest.fixture
def loop_disk(tmp_path):
    """Makes loop-mounted disks: loop_disk(size_mib, kind="ext4")."""
    if why := loop_disks_missing():
        pytest.skip(why)
    made = []

    def make(size_mib, kind="ext4"):
        made.append(LoopDisk(tmp_path / f"disk-{len(made)}", size_mib, kind))
        return made[-1]

    yield make
    for disk in made:
        disk.close()


@pytest.fixture(scope="session")
def s3(server):
    return server.client()


@pytest.fixture
def bucket(s3):
    name = unique("bucket")
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture(scope="session")
def noise():
    """8 MiB that do not compress; slices of it are test data."""
    return random.Random(1).randbytes(8 << 20)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    if report.skipped and not hasattr(report, "wasxfail") and not skips.is_expected(report.longrepr[2]):
        report.outcome, report.longrepr = "failed", f"unexpected skip (see helpers/skips.py): {report.longrepr[2]}"
    elif report.failed:
        for one in Server.made[-6:]:  # every host of a cluster
            # A line that is repeated would push out the one that tells the cause.
            first = {}
            for line in one.log().splitlines():
                first.setdefault(line.partition(" ")[2], line)
            report.sections.append((f"log of {one.log_path}, without repeats", "\n".join(first.values())[-6000:]))


@pytest.fixture
def new_cluster(tmp_path):
    made = []

    def make(hosts, drives=2, flags=()):
        made.append(Cluster(tmp_path / f"cluster-{len(made)}", hosts, drives, flags))
        return made[-1]

    yield make
    for cluster in made:
        cluster.kill9()


@pytest.fixture
def new_role_cluster(tmp_path):
    """new_role_cluster("mmmsssg"); see RoleCluster."""
    made = []

    def make(roles, **more):
        made.append(RoleCluster(tmp_path / f"roles-{len(made)}", roles, **more))
        return made[-1]

    yield make
    for cluster in made:
        cluster.kill9()


@pytest.fixture
def anonymous(server):
    return server.client(signature_version=botocore.UNSIGNED)


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    return Provider(tmp_path_factory.mktemp("provider"))
