"""The status and the usage say where the space is."""

import json
import random
import re
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from helpers.bodies import incompressible
from helpers.clocks import LIBRARY, set_clock
from helpers.commands import admin_stdout
from helpers.drives import directories_of, drives_of
from helpers.releases import FLOOR, release, switch
from helpers.replicating import admin
from helpers.wire import eventually

MIB = 1 << 20


def test_the_capacity_excludes_parity(new_server, tmp_path):
    server = new_server([tmp_path / name for name in "abc"]).start()
    server.client().create_bucket(Bucket="data")
    server.client().put_object(Bucket="data", Key="key", Body=incompressible(6 * MIB))
    line = r"^space   6\.\d MiB used of .* usable with the profile 2\+1$"
    assert eventually(lambda: re.search(line, admin(server, "status"), re.M), 60), admin(server, "status")
    assert 6 * MIB < capacity(server)["usable_bytes"] < shutil.disk_usage(tmp_path).total * 2 / 3


def capacity(server):
    return json.loads(server.admin("/capacity")[1])


def held_bytes(server):
    return sum(drive["live_bytes"] for drive in drives_of(server).values())


def store(server, bodies):
    s3 = server.client()
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda body: s3.put_object(Bucket="data", Key=random.randbytes(8).hex(), Body=body), bodies))


def test_small_compressed_objects_count_with_their_headers_and_padding(new_server, tmp_path):
    server = new_server(directories_of(tmp_path, 6), ["--redundancy", "2+1"]).start()
    server.client().create_bucket(Bucket="data")
    store(server, [b"a reading " * 2000] * 30)
    page_of_each = 30 * 4096
    assert eventually(lambda: capacity(server)["saved_bytes"] == 4 * page_of_each, 30), capacity(server)
    assert held_bytes(server) == 5 * page_of_each  # three headers, the data and the parity
    for field in "used_bytes", "stored_bytes":
        assert capacity(server)[field] == pytest.approx(5 * page_of_each * 2 / 3, abs=100)
    assert re.search(
        r"^raw space used +600 KiB +1\.1 MiB$", admin(server, "redundancy", "set", "4+2", "--dry-run"), re.M
    )


@pytest.mark.full
@pytest.mark.parametrize(("data", "parity"), [(1, 0), (4, 2)])
def test_the_used_space_is_within_a_tenth_of_what_the_drives_hold(new_server, tmp_path, data, parity):
    server = new_server(directories_of(tmp_path, data + parity)).start()
    server.client().create_bucket(Bucket="data")

    def is_close():
        return capacity(server)["used_bytes"] * (data + parity) / data == pytest.approx(held_bytes(server), rel=0.1)

    # Each step outweighs those before it. The first shrinks to just over one page on average.
    for bodies in (
        [incompressible(500 + 100 * i).ljust(20_000) for i in range(76)],
        [incompressible(20_000)] * 100,
        [incompressible(300_000)] * 30,
        [incompressible(20_000_000)] * 2,
    ):
        store(server, bodies)
        assert eventually(is_close, 30), (capacity(server), held_bytes(server))


@pytest.mark.full
def test_the_objects_of_the_previous_release_are_counted_exactly_after_the_upgrade(new_server):
    server = new_server()
    server.wrapper = release(FLOOR)
    server.start().client().create_bucket(Bucket="data")
    store(server, [incompressible(size).ljust(20_000) for size in (100, 100, 5000)] * 50)
    time.sleep(3)  # for that release to count them; if it has not, the new one does
    switch(server, [])
    assert eventually(lambda: capacity(server).get("used_bytes") == held_bytes(server), 60), capacity(server)
    assert capacity(server)["saved_bytes"] == 50 * (4 + 4 + 3) * 4096


def size_in_status(says):
    number, unit = re.search(r"^drives .* % of (\S+) (.)iB used$", says, re.M).groups()
    return float(number) * 1024 ** " KMGT".index(unit)


def test_directories_of_one_file_system_count_once_and_stay_healthy(new_server, tmp_path):
    server = new_server(directories_of(tmp_path, 6)).start()
    admin(server, "status", "--wait")
    says, disk = admin(server, "status"), shutil.disk_usage(tmp_path)
    assert says.startswith("status  healthy\n")
    assert "\nshared  6 drives of this host are on one file system, whose loss would destroy all data\n" in says
    assert size_in_status(says) == pytest.approx(disk.total, rel=0.05)
    room = disk.free - drives_of(server)[server.directories[0]]["reserve_bytes"]
    assert capacity(server)["usable_bytes"] == pytest.approx(room * 4 / 6, abs=disk.total / 20)  # others write too


@pytest.mark.full
def test_every_host_knows_the_shared_file_systems_of_the_others(new_cluster, tmp_path):
    cluster = new_cluster(3, 2).start()
    cluster.wait_until_whole()
    line = (
        "2 drives of this host are on one file system, whose loss the store survives; 3 file systems are shared in all"
    )
    for host in cluster.hosts:
        assert eventually(lambda host=host: line in admin_stdout(host, "status")[1], 60), admin_stdout(host, "status")
        assert size_in_status(admin_stdout(host, "status")[1]) == pytest.approx(
            3 * shutil.disk_usage(tmp_path).total, rel=0.05
        )


@pytest.mark.skipif(LIBRARY is None, reason="needs libfaketime")
def test_an_upload_is_abandoned_after_a_day_without_a_part(new_server):
    server = new_server().start()
    s3 = server.client()
    s3.create_bucket(Bucket="data")
    for key in "ab":
        upload = s3.create_multipart_upload(Bucket="data", Key=key)["UploadId"]
        s3.upload_part(Bucket="data", Key=key, UploadId=upload, PartNumber=1, Body=bytes(MIB))
    assert "ABANDONED" not in admin(server, "usage")
    server.stop()
    set_clock(server, 2)
    server.start()
    assert re.search(r"ABANDONED UPLOADS\ndata .* 2\.0 MiB\n", admin(server, "usage"))
    found = json.loads(admin(server, "usage", "data", "--json"))["abandoned_uploads"]
    assert found == {"uploads": 2, "bytes": 2 * MIB, "exact": True}
    server.stop()
