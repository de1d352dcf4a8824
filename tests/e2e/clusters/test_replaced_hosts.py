"""Hosts that turn up with intact drives after they were replaced; see docs/operate/clusters.md."""

import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess

import pytest
from helpers.cluster import address_of
from helpers.commands import admin, exit_status
from helpers.key_ranges import BODIES, check, fill
from helpers.problems import assert_problems, status
from helpers.recovery import launch, starting
from helpers.server import NotStarted
from helpers.wire import eventually

pytestmark = pytest.mark.full


def start_hosts(new_cluster, spare_count, count=3):
    """The spare hosts have addresses, but are in no list."""
    cluster = new_cluster(count + spare_count)
    cluster.list = ",".join(map(address_of, cluster.hosts[:count]))
    for host in cluster.hosts:
        host.flags[host.flags.index("--cluster") + 1] = cluster.list
    cluster.hosts, spares = cluster.hosts[:count], cluster.hosts[count:]
    cluster.start().wait_until_whole()
    fill(cluster.hosts[0])
    return cluster, spares


def swap_drives(host, spare):
    host.kill9()
    host.directories, spare.directories = spare.directories, host.directories


def copy_drives(host, spare):
    spare.directories[0].parent.mkdir(exist_ok=True)
    for pair in zip(host.directories, spare.directories, strict=True):
        subprocess.run(["cp", "-aT", "--sparse=always", *pair], check=True)


def snapshot(hosts, spares):
    for host, spare in zip(hosts, spares, strict=True):
        host.process.send_signal(signal.SIGSTOP)
        copy_drives(host, spare)
        host.process.send_signal(signal.SIGCONT)


def count_hosts(host):
    return len(json.loads(host.admin("/cluster")[1])["hosts"])


def replace_a_majority(cluster, originals):
    survivor, *replacements = cluster.hosts
    for host, original in zip(replacements, originals, strict=True):
        swap_drives(host, original)
    assert eventually(lambda: not survivor.is_ready(), 30)
    with starting(*replacements):
        said = launch("--cluster", cluster.list, "--accept-loss").communicate()[0]
        assert "done" in said, said
    assert eventually(lambda: "stored the list of unreadable blocks" in survivor.log(), 60)


@pytest.mark.soak
def test_a_removal_waits_for_the_shards_that_only_returned_hosts_have(new_cluster):
    cluster, originals = start_hosts(new_cluster, 2)
    survivor = cluster.hosts[0]
    client, bodies = survivor.client(), {f"many/{number}": os.urandom(20000) for number in range(2000)}
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: client.put_object(Bucket="data", Key=key, Body=bodies[key]), bodies))
    replace_a_majority(cluster, originals)
    admin(survivor, "recovery", "accept", "force")
    cluster.hosts += originals
    for host in originals:
        host.start()
    admin(survivor, "hosts", "remove", *map(address_of, originals), "--allow-lower-parity")
    assert eventually(lambda: all(host.process.poll() == 3 for host in originals), 300)
    assert all(client.get_object(Bucket="data", Key=key)["Body"].read() == body for key, body in bodies.items())


@pytest.mark.parametrize("accepts_first", [False, True])
def test_originals_bring_their_objects_back_at_new_addresses(new_cluster, accepts_first):
    cluster, originals = start_hosts(new_cluster, 2)
    survivor, *replacements = cluster.hosts
    replace_a_majority(cluster, originals)
    if accepts_first:
        admin(survivor, "recovery", "accept", "force")

    cluster.hosts += originals
    for host in originals:
        host.start()
    assert eventually(lambda: not any(host.metrics()["shale_blocks_unreadable"] for host in cluster.hosts), 120)
    check(survivor, BODIES)
    cluster.kill9()
    cluster.start()
    assert [count_hosts(host) for host in cluster.hosts] == [5] * 5

    admin(survivor, "recovery", "accept")
    admin(survivor, "hosts", "remove", *map(address_of, originals), "--allow-lower-parity")
    assert eventually(lambda: all(host.process.poll() == 3 for host in originals), 120)
    for _ in originals:
        cluster.hosts.pop().kill9()
    cluster.wait_until_whole()
    check(replacements[0], BODIES)


def test_an_original_returns_at_its_address_also_after_its_replacement_is_removed(new_cluster):
    cluster, (spare,) = start_hosts(new_cluster, 1)
    first, _, host = cluster.hosts
    swap_drives(host, spare)
    host.start()
    cluster.wait_until_whole()
    swap_drives(host, spare)
    host.start()
    cluster.wait_until_whole()
    assert count_hosts(first) == 3
    check(host, BODIES)

    swap_drives(host, spare)
    host.start()
    cluster.wait_until_whole()
    admin(first, "hosts", "remove", address_of(host), "--allow-lower-parity")
    assert eventually(lambda: count_hosts(first) == 2, 120)
    swap_drives(host, spare)
    host.start()
    assert eventually(lambda: count_hosts(first) == 3, 30)
    check(host, BODIES)


@pytest.mark.soak
def test_a_rolling_start_without_volumes_is_undone_in_the_same_order(new_cluster):
    cluster, spares = start_hosts(new_cluster, 3)
    for host, spare in 2 * list(zip(cluster.hosts, spares, strict=True)):
        swap_drives(host, spare)
        host.start()
        assert eventually(lambda: all(exit_status(one) == 0 for one in cluster.hosts), 180)
    for host in cluster.hosts:
        assert count_hosts(host) == 3
        check(host, BODIES)


def test_a_copy_is_refused_beside_its_original_and_needs_consent_once_it_is_outdated(new_cluster):
    cluster, (spare,) = start_hosts(new_cluster, 1)
    first, second, host = cluster.hosts
    host.stop()
    copy_drives(host, spare)
    host.start()
    cluster.wait_until_whole()
    with pytest.raises(NotStarted, match=f"already running at {address_of(host)}"):
        spare.start()

    swap_drives(host, spare)
    for _ in range(3):
        with pytest.raises(NotStarted, match="outdated copies; start it with its current drives"):
            host.start()
    host.flags.append("--accept-loss")
    host.start()
    cluster.wait_until_whole()
    assert list(host.directories[0].parent.glob("*/meta.old-*"))
    second.kill9()
    check(first, BODIES)


@pytest.mark.parametrize("has_originals", [True, False])
def test_snapshots_of_a_majority_are_refused_after_a_clean_stop(new_cluster, has_originals):
    cluster, spares = start_hosts(new_cluster, 2)
    witness, *restored = cluster.hosts
    snapshot(restored, spares)
    cluster.wait_until_whole()
    witness.client().put_object(Bucket="data", Key="later", Body=b"later")
    for host, spare in zip(restored, spares, strict=True):
        host.stop()
        swap_drives(host, spare)
        with pytest.raises(NotStarted, match="outdated copies"):
            host.start()
    if has_originals:
        for host, spare in zip(restored, spares, strict=True):
            swap_drives(host, spare)
    else:
        for host in restored:
            host.flags.append("--accept-loss")
        with pytest.raises(NotStarted, match="--accept-loss has changed nothing"):
            restored[0].start()
        said = launch("--cluster", cluster.list, "--accept-loss").communicate()[0]
        assert "done" in said, said
    for host in restored:
        host.start()
    cluster.wait_until_whole()
    check(restored[0], {**BODIES, "later": b"later"})


@pytest.mark.parametrize(("count", "goes_back"), [(2, True), (3, True), (3, False)])
def test_a_host_with_later_changes_stays_out_of_a_restored_majority(new_cluster, count, goes_back):
    cluster, spares = start_hosts(new_cluster, count - 1, count)
    *restored, witness = cluster.hosts
    snapshot(restored, spares)
    cluster.wait_until_whole()
    later = {f"later{number}": bytes([number]) * 150_000 for number in range(5)}
    for key, body in later.items():
        witness.client().put_object(Bucket="data", Key=key, Body=body)
    witness.stop()
    for host, spare in zip(restored, spares, strict=True):
        swap_drives(host, spare)
    for _ in range(2):
        with starting(*restored):
            assert count == 2 or eventually(restored[0].is_ready, 60)
            with contextlib.suppress(NotStarted):
                witness.start().process.wait(60)
        assert "this host has changes that the other hosts lack" in witness.log()
        if count == 3:
            assert eventually(lambda: "has changes that the other hosts lack" in status(restored[0]).stdout, 30)
        cluster.kill9()
    if goes_back:
        for host, spare in zip(restored, spares, strict=True):
            swap_drives(host, spare)
        for directory in witness.directories:
            (directory / "history-conflict").unlink()
    else:
        witness.flags.append("--accept-loss")
    cluster.start().wait_until_whole()
    assert "unreferenced shards" not in witness.log() or not goes_back
    check(witness, BODIES | later if goes_back else BODIES)


def test_outdated_copies_that_start_first_are_reported(new_cluster):
    cluster, spares = start_hosts(new_cluster, 2)
    witness, *restored = cluster.hosts
    snapshot(restored, spares)
    cluster.wait_until_whole()
    witness.client().put_object(Bucket="data", Key="later", Body=b"later")
    for host, spare in zip(restored, spares, strict=True):
        host.stop()
        swap_drives(host, spare)
    witness.stop()
    with starting(*restored):
        pass
    with starting(witness):
        assert_problems(restored[0], "host_outdated")
        for host, spare in zip(restored, spares, strict=True):
            swap_drives(host, spare)
        for host in restored:
            host.start()
    cluster.wait_until_whole()
    check(restored[0], {**BODIES, "later": b"later"})


def test_outdated_copies_never_advise_replacing_the_host_that_has_refused_them(new_cluster):
    cluster, spares = start_hosts(new_cluster, 2)
    witness, *restored = cluster.hosts
    snapshot(restored, spares)
    cluster.wait_until_whole()
    witness.client().put_object(Bucket="data", Key="later", Body=b"later")
    for host, spare in zip(restored, spares, strict=True):
        host.stop()
        swap_drives(host, spare)
    witness.stop()
    with starting(*restored):
        pass
    with pytest.raises(NotStarted), starting(witness):
        assert eventually(lambda: all("[host_outdated" in status(host).stdout for host in restored), 60)
        witness.process.kill()
    assert eventually(lambda: "closed or refused" in restored[0].admin("/cluster")[1], 60)
    report = status(restored[0]).stdout
    assert "[host_outdated" in report and "Do not empty it" in report and "The others have" not in report


def test_a_host_whose_start_has_failed_is_not_called_dispensable(new_cluster):
    """All hosts have missed their mounts and formed another cluster, and one gets its volumes back."""
    cluster, spares = start_hosts(new_cluster, 3)
    for host, spare in zip(cluster.hosts, spares, strict=True):
        swap_drives(host, spare)
    cluster.start().wait_until_whole()
    swap_drives(cluster.hosts[0], spares[0])
    with pytest.raises(NotStarted):
        cluster.hosts[0].start()
    assert eventually(lambda: "its start failed" in status(cluster.hosts[1]).stdout, 60)
    assert eventually(lambda: "data    tolerates" in status(cluster.hosts[1]).stdout, 60)
    assert "Do not empty it" in status(cluster.hosts[1]).stdout
