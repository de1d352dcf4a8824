"""Teams stay apart and within their limits at a standby, and after its promotion. sim_site_access has the races."""

import json

import pytest
from helpers.accounts import Team, allow, document, set_account
from helpers.admin_api import send_locally
from helpers.errors import DENIED, error_of
from helpers.recovery_points import mark_point, points, summary
from helpers.releases import release, switch
from helpers.replicating import admin
from helpers.site_access import client_of, new_key, waiting
from helpers.sites import add, catch_up, contents, fill, promote_without, status_of, wait
from helpers.two_teams import MIB, WorkingTeam, assert_apart, at, listed, set_quota


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "1"]).start() for _ in range(2)]


@pytest.fixture
def teams(two):
    teams = [WorkingTeam(two[0], name) for name in ("shop", "lab")]
    add(*two)
    catch_up(*two)
    return teams


def promote(a, b, *flags):
    a.kill9()
    admin(b, "site", "promote", "--accept-loss", *flags)


def hidden_bucket(host):
    (name,) = (one["name"] for one in points(host)["buckets"] if one["former_name"])
    return name


def quota_of(host, bucket):
    return send_locally(host, "GET", f"/buckets/quota?bucket={bucket}").json["quota"]["bytes"]


def test_a_standby_and_its_promotion_keep_the_teams_apart(two, teams):
    a, b = two
    shop, lab = teams
    assert_apart(b, shop, lab)
    lab.assert_is_kept_from(b, f"shop-data-{summary(b)['newest']['name']}-s3alias")
    assert send_locally(b, "POST", "/accounts/set?name=new").status == 409
    promote(a, b)
    assert_apart(b, shop, lab)
    shop.assert_is_limited(b)


@pytest.mark.full
def test_a_return_gives_a_namesake_nothing_of_the_removed_account(two, teams):
    a, b = two
    former, lab = teams
    before, _ = mark_point()
    former.remove()
    shop = Team(a, "shop")
    catch_up(a, b)
    promote(a, b, "--to", before)
    assert [name for kind, name in waiting(b) if kind == "team account"] == ["shop"]
    admin(b, "site", "resume")
    assert contents(b, "shop-data") == {"key": b"shop"}
    lab.assert_has_own(b)
    lab.assert_is_kept_from(b, "shop-data")
    assert listed(at(b, shop.admin)) == []
    for s3 in at(b, shop.admin), at(b, former.admin), client_of(b, new_key(b, "ann")):
        assert error_of(s3.get_object, Bucket="shop-data", Key="key")[0] == 403


@pytest.mark.full
def test_a_return_to_after_a_removal_keeps_the_namesake(two, teams):
    a, b = two
    former, lab = teams
    former.remove()
    shop = WorkingTeam(a, "shop")
    catch_up(a, b)
    after, _ = mark_point()
    shop.s3.delete_object(Bucket="shop-data", Key="key")
    catch_up(a, b)
    promote(a, b, "--to", after)
    assert_apart(b, shop, lab)
    shop.assert_is_limited(b)
    assert error_of(at(b, former.app).get_object, Bucket="shop-data", Key="key")[0] == 403
    shop.assert_is_kept_from(b, hidden_bucket(b))


@pytest.mark.full
def test_a_bucket_that_returns_does_not_raise_the_total(two, teams):
    a, b = two
    shop, _ = teams
    shop.s3.create_bucket(Bucket="other")
    catch_up(a, b)
    before, _ = mark_point()
    shop.s3.delete_bucket(Bucket="other")
    assert set_quota(a, "shop-data", 4 * MIB) == 200
    catch_up(a, b)
    promote(a, b, "--to", before)
    small, large = quota_of(b, "other"), quota_of(b, "shop-data")
    assert 4 * MIB - 8 <= small + large <= 4 * MIB and large == pytest.approx(2 * small, abs=8)


@pytest.mark.full
def test_what_is_set_aside_stays_with_its_team(two, teams):
    a, b = two
    shop, lab = teams
    before, _ = mark_point()
    shop.s3.put_object(Bucket="shop-data", Key="later", Body=b"later")
    shop.s3.create_bucket(Bucket="shop-later")
    shop.s3.put_object(Bucket="shop-later", Key="key", Body=b"later")
    catch_up(a, b)
    promote(a, b, "--to", before)
    (point,) = summary(b)["set_aside"]
    alias = f"shop-data-{point['name']}-s3alias"
    assert at(b, shop.admin).get_object(Bucket=alias, Key="later")["Body"].read() == b"later"
    lab.assert_is_kept_from(b, alias, "later")
    lab.assert_is_kept_from(b, hidden_bucket(b))
    admin(b, "site", "merge", point["name"], "shop-data")
    assert contents(b, "shop-data") == {"key": b"shop", "later": b"later"}
    assert_apart(b, shop, lab)


@pytest.mark.full
def test_a_cancelled_promotion_undoes_the_removal_of_an_account(two, teams):
    a, b = two
    shop, lab = teams
    promote(a, b)
    shop.host, shop.s3 = b, at(b, shop.admin)
    shop.remove()
    tester = WorkingTeam(b, "shop")
    admin(b, "site", "cancel")
    assert error_of(at(b, tester.app).get_object, Bucket="shop-data", Key="key")[0] in (403, 404)
    catch_up(a.start(), b)
    catch_up(a, b)
    for host in two:
        assert_apart(host, shop, lab)
        assert error_of(at(host, tester.app).get_object, Bucket="shop-data", Key="key")[0] == 403


@pytest.mark.full
def test_a_bucket_that_the_new_primary_has_missed_stays_with_its_team(two, teams):
    a, b = two
    shop, lab = teams
    b.stop()
    shop.s3.create_bucket(Bucket="unsent")
    shop.s3.put_object(Bucket="unsent", Key="key", Body=b"unsent")
    promote_without(a, b)
    a.start()
    wait(lambda: contents(b, "unsent") == {"key": b"unsent"}, a, b)
    s3 = at(b, shop.admin)
    assert error_of(s3.get_object, Bucket="unsent", Key="key") == DENIED
    assert error_of(s3.delete_bucket_policy, Bucket="unsent") == DENIED
    b.client().delete_bucket_policy(Bucket="unsent")
    assert error_of(client_of(b, new_key(b, "ann")).get_object, Bucket="unsent", Key="key") == DENIED
    assert s3.get_object(Bucket="unsent", Key="key")["Body"].read() == b"unsent"
    assert error_of(s3.put_object, Bucket="unsent", Key="big", Body=bytes(5 * MIB))[1] == "QuotaExceeded"
    lab.assert_is_kept_from(b, "unsent")


@pytest.mark.full
@pytest.mark.parametrize("holder", ["user", "ceiling"])
def test_a_return_that_undoes_tags_closes_a_bucket_if_any_policy_tests_them(two, teams, holder):
    a, b = two
    shop, _ = teams
    tested = allow("s3:GetObject", Condition={"StringEquals": {"s3:ExistingObjectTag/open": "yes"}})
    if holder == "user":
        shop.add_user("reader", tested)
    else:
        set_account(a, "shop", ceiling=json.loads(document(allow(["s3:Put*", "s3:Delete*"]), tested)))
    shop.s3.put_object_tagging(Bucket="shop-data", Key="key", Tagging={"TagSet": [{"Key": "open", "Value": "yes"}]})
    catch_up(a, b)
    before, _ = mark_point()
    shop.s3.delete_object_tagging(Bucket="shop-data", Key="key")
    catch_up(a, b)
    promote(a, b, "--to", before)
    assert summary(b)["restricted"] == [{"name": "shop-data"}]
    assert error_of(at(b, shop.app).get_object, Bucket="shop-data", Key="key") == DENIED


@pytest.mark.full
@pytest.mark.parametrize("old", ["standby", "primary"])
def test_accounts_wait_for_a_site_of_format_14(new_server, old):
    a, b = two = [new_server(flags=["--reactors", "1"]) for _ in range(2)]
    for host in two:
        host.wrapper = release(14)
    add(a.start(), b.start())
    first, last = two if old == "standby" else two[::-1]
    switch(first, [])
    key = new_key(a, "ann")
    fill(a, "data", key=b"data")
    catch_up(a, b)
    assert client_of(b, key).get_object(Bucket="data", Key="key")["Body"].read() == b"data"
    assert not status_of(a)["problems"]
    if old == "standby":
        assert "also those of a standby" in str(set_account(a, "shop", status=501))
    switch(last, [])
    wait(lambda: send_locally(a, "POST", "/accounts/set?name=lab").status == 200, a, b)
    shop = WorkingTeam(a, "shop")
    catch_up(a, b)
    shop.assert_has_own(b)
