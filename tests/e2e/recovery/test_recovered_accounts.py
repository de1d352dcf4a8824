"""Teams stay apart and within their limits after a recovery of the metadata."""

import shutil

import pytest
from helpers.accounts import Team
from helpers.backups import destroy_replicas, schedule
from helpers.commands import admin, shale
from helpers.errors import DENIED, error_of
from helpers.recovery import recover
from helpers.two_teams import WorkingTeam, assert_apart, at, listed
from helpers.wire import eventually

FOUND = "lost-and-found"


def found_keys(host):
    s3 = host.client()
    page = s3.list_objects_v2(Bucket=FOUND) if FOUND in listed(s3) else {}
    return [one["Key"] for one in page.get("Contents", [])]


def assert_only_root_finds(host, teams):
    assert eventually(lambda: found_keys(host), 120)
    for team in teams:
        team.assert_is_kept_from(host, FOUND, found_keys(host)[0])


def test_a_backup_has_the_teams_and_only_root_gets_what_it_lacks(new_server, tmp_path):
    host = new_server().start()
    teams = shop, _ = [WorkingTeam(host, name) for name in ("shop", "lab")]
    backups = shutil.copytree(schedule(host, tmp_path), tmp_path / "kept")
    shop.s3.put_object(Bucket="shop-data", Key="later", Body=b"later" * 20_000)
    destroy_replicas(host)
    recover("--accept-loss", "--from", backups, *host.directories)
    assert_only_root_finds(host.start(), teams)
    assert_apart(host, *teams)
    shop.assert_is_limited(host)


@pytest.mark.full
def test_a_stale_replica_gives_a_namesake_nothing_of_the_removed_account(new_server, tmp_path):
    drives = [tmp_path / f"d{number}" for number in range(3)]
    host = new_server(drives).start()
    former, lab = (WorkingTeam(host, name) for name in ("shop", "lab"))
    host.stop()
    shutil.copytree(drives[0] / "meta", tmp_path / "stale")
    host.start()
    former.remove()
    shop = Team(host, "shop")
    shop.s3.create_bucket(Bucket="lost")
    shop.s3.put_object(Bucket="lost", Key="key", Body=b"lost" * 20_000)
    host.stop()
    for drive in drives:
        shutil.rmtree(drive / "meta")
    shutil.move(tmp_path / "stale", drives[0] / "meta")
    shale("meta", "recover", "--accept-loss", *drives)

    assert_only_root_finds(host.start(), [lab])
    lab.assert_has_own(host)
    lab.assert_is_limited(host)
    assert error_of(at(host, former.admin).list_buckets)[0] == 403
    s3 = at(host, shop.admin)
    assert listed(s3) == []
    assert error_of(s3.list_objects_v2, Bucket=FOUND) == DENIED
    host.client().delete_bucket_policy(Bucket="shop-data")
    assert error_of(s3.get_object, Bucket="shop-data", Key="key") == DENIED
    lab.assert_is_kept_from(host, "shop-data")
    admin(host, "recovery", "accept")
