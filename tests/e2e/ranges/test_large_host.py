"""A single host with eight reactors splits its metadata, and keeps what it had without key ranges."""

import shutil

import pytest
from helpers.backups import destroy_replicas, folder
from helpers.commands import admin, shale
from helpers.drives import directories_of, empty
from helpers.large_host import LARGE, SECONDS, await_ranges, check, ranges, start_split, write
from helpers.wire import eventually, request


def lose(server, *numbers):
    server.kill9()
    for number in numbers:
        empty(server.directories[number])


def test_objects_are_renamed_between_ranges_and_survive_fewer_reactors(new_server):
    server = start_split(new_server(flags=LARGE))
    assert "splits above 5000 operations per second\n" in admin(server, "ranges")
    assert "above 20000 operations" in admin(server, "ranges", "split-load", "20000")
    assert "above 5000 operations" in admin(server, "ranges", "split-load", "default")
    for source, key in ("a/100000", "c/moved"), ("c/moved", "a/100000"):
        server.client().rename_object(Bucket="data", Key=key, RenameSource=f"data/{source}")
    server.stop()
    server.flags = ["--reactors", "1"]
    check(server.start())


@pytest.mark.full
def test_sustained_writes_split_it(new_server):
    server = new_server(flags=LARGE).start()
    admin(server, "ranges", "split-load", "10")
    with server.bench(operations="put", size=100, rate=100, seconds=SECONDS) as load:
        has_split = eventually(lambda: len(ranges(server)) > 1, SECONDS, 1)
        load.kill()
    assert has_split


@pytest.mark.full
def test_two_of_six_drives_are_lost_twice(new_server, tmp_path):
    server = start_split(new_server(directories_of(tmp_path, 6), LARGE))
    for numbers in (0, 1), (2, 3):
        lose(server, *numbers)
        check(server.start())
        await_ranges(server)
        assert eventually(lambda: server.metrics()["shale_volumes_repairing"] == 0, SECONDS)
        write(server)


@pytest.mark.full
def test_half_of_the_drives_serve_reads_and_recover_automatically(new_server, tmp_path):
    server = start_split(new_server(directories_of(tmp_path, 4), LARGE))
    lose(server, 0, 1)
    check(server.start(ready=False))
    assert request(server, "PUT", "data", "c/refused", body=b"x").status == 503
    server.stop()
    server.flags.append("--auto-recover")
    check(server.start())
    write(server)
    await_ranges(server)


@pytest.mark.full
def test_the_automatic_recovery_waits_for_a_slow_drive(new_server, tmp_path, monkeypatch):
    monkeypatch.setattr("helpers.server.START_SECONDS_MAX", SECONDS)
    server = start_split(new_server(directories_of(tmp_path, 4), LARGE))
    lose(server, 0, 1)
    stores = [f"--trace-path={path}" for path in server.directories[3].glob("ranges/**/LOCK")]
    assert len(stores) == 2
    delay = ["--trace=openat", "--inject=openat:delay_enter=20s:when=1", *stores]
    server.wrapper = ["strace", "-D", "-f", "--seccomp-bpf", "-o", tmp_path / "calls", *delay]
    server.flags.append("--auto-recover")
    check(server.start())
    await_ranges(server)
    assert "DELAYED" in (tmp_path / "calls").read_text()


@pytest.mark.full
def test_the_second_of_two_drives_is_recovered_in_preference_to_a_backup(new_server, tmp_path):
    server, backups = start_split(new_server(directories_of(tmp_path, 2), LARGE)), folder(tmp_path)
    server.client().delete_object(Bucket="data", Key="c/100")
    admin(server, "backup", "schedule", backups, "manual")
    write(server)
    lose(server, 0)
    check(server.start(ready=False))
    server.stop()
    assert "`shale admin ranges recover --accept-loss 2 3`" in shale("recover", "--accept-loss", *server.directories)
    admin(server.start(), "ranges", "recover", "2", "3", "--accept-loss")
    check(server)
    await_ranges(server)
    write(server)
    lose(server, 0)  # all voters are on the other drive now
    check(server.start())


@pytest.mark.full
def test_a_backup_restores_all_ranges(new_server, tmp_path):
    server, backups = start_split(new_server(flags=LARGE)), folder(tmp_path)
    admin(server, "backup", "schedule", backups, "manual")
    destroy_replicas(server)
    shutil.rmtree(server.directories[0] / "ranges")
    shale("recover", "--accept-loss", "--from", backups, *server.directories)
    check(server.start())
    write(server)


@pytest.mark.full
def test_it_grows_into_a_cluster(new_cluster):
    cluster = new_cluster(3, 3, LARGE)
    first, second, _ = cluster.hosts
    cluster_flags, first.flags = first.flags, LARGE
    start_split(first).stop()
    first.flags = cluster_flags
    cluster.start().wait_until_whole(SECONDS)
    assert eventually(lambda: [len({v["host"] for v in one["voters"]}) for one in ranges(second)] == [3] * 3, SECONDS)
    check(second)
    write(second)
