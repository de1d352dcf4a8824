"""Access keys with a policy, an expiry or a status of their own, and changes of single memberships."""

import base64
import contextlib
import http.client
import json

import pytest
from helpers.access_site import Caller, allow, document, running_site
from helpers.admin_api import admin, checked_call
from helpers.names import unique
from helpers.users import read_pair
from helpers.wire import eventually


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    for started in running_site(tmp_path_factory.mktemp("keys"), 1):
        assert eventually(lambda: started.hosts[0].metrics().get("shale_feature_level", 0) >= 8, 60)  # noqa: B023
        yield started


@pytest.fixture(scope="module")
def data(site):
    name = site.bucket()
    site.root.must("PUT", name, "k", body="x")
    return name


def store(site, user, **body):
    return site.admin(f"/access/key?user={user.name}", json.dumps(body))


def new_key(site, user, **options):
    status, pair = store(site, user, **options)
    assert status == 200, pair
    return Caller(site, pair["access_key"], pair["secret_key"])


def admin_status(caller, method, target):
    basic = base64.b64encode(f"{caller.access_key}:{caller.secret_key}".encode()).decode()
    port = caller.site.hosts[0].admin_port
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as admin:
        admin.request(method, target, headers={"Authorization": f"Basic {basic}", "Via": "1.1 proxy"})
        return admin.getresponse().status


def test_a_key_and_its_sessions_have_what_both_policies_allow(site, data):
    user = site.user(allow("GetObject PutObject"))
    key = new_key(site, user, policy=json.loads(document(allow("GetObject DeleteObject"))))
    for caller in (key, key.session("GetSessionToken"), key.session(RoleSessionName="job")):
        assert [caller.status(method, data, "k") for method in ("GET", "PUT", "DELETE")] == [200, 403, 403]
    assert key.sts("AssumeRole", RoleSessionName="job", Policy=document(allow("*"))).status == 403
    assert user.status("PUT", data, "other") == 200


@pytest.mark.parametrize("option", [{"disabled": True}, {"expires": "2020-01-01T00:00:00Z"}])
def test_a_suspended_key_suspends_its_sessions_until_the_option_is_removed(site, data, option):
    user = site.user(allow("GetObject"))
    session = user.session("GetSessionToken")
    assert store(site, user, access_key=user.access_key, **option) == (
        200,
        {"user": user.name, "access_key": user.access_key},
    )
    assert store(site, user, access_key=user.access_key, secret_key=user.secret_key)[0] == 200
    assert [caller.status("GET", data, "k") for caller in (user, session)] == [403, 403]
    assert store(site, user, access_key=user.access_key, **dict.fromkeys(option))[0] == 200
    assert [caller.status("GET", data, "k") for caller in (user, session)] == [200, 200]


def test_a_limited_key_cannot_create_an_unlimited_one(site):
    user = site.user(allow("GetObject"))
    target = f"/access/key?user={user.name}"
    for option in ({"expires": "2999-01-01T00:00:00Z"}, {"policy": json.loads(document(allow("*")))}):
        assert admin_status(new_key(site, user, **option), "POST", target) == 403
    assert admin_status(new_key(site, user, name="unlimited"), "POST", target) == 200


def test_invalid_options_store_nothing(site):
    user = site.user()
    for options in (
        {"expiry": "2999-01-01T00:00:00Z"},
        {"expires": "soon"},
        {"disabled": "yes"},
        {"policy": {"Statement": [{"Effect": "Allow", "Action": "s3:Nothing", "Resource": "*"}]}},
        {"name": 129 * "n"},
        {"access_key": "unknown", "name": "no secret"},
    ):
        assert store(site, user, **options)[0] == 400, options
    assert len(json.loads(site.hosts[0].admin(f"/access/keys?user={user.name}")[1])["keys"]) == 1


def test_a_disabled_group_grants_nothing(site, data):
    user, group = site.user(), unique("group")
    assert site.admin(f"/access/group?name={group}&attach=readonly&existing=true")[0] == 404
    for target, status in (
        (f"group?name={group}&attach=readonly", 403),
        (f"user?name={user.name}&join={group}", 200),
        (f"group?name={group}&disabled=true", 403),
        (f"group?name={group}&disabled=false", 200),
        (f"user?name={user.name}&leave={group}", 403),
        (f"user?name={user.name}&attach=consoleAdmin", 200),
        (f"user?name={user.name}&detach=consoleAdmin", 403),
    ):
        assert site.admin(f"/access/{target}")[0] == 200
        assert user.status("GET", data, "k") == status, target
    assert site.admin(f"/access/user?name={user.name}&detach=misspelled")[0] == 404


def test_the_command_sets_a_name_an_expiry_and_a_policy(site, data, tmp_path):
    user, host, file = site.user(allow("GetObject PutObject")), site.hosts[0], tmp_path / "policy.json"
    flags = ["key", "add", user.name, "--name", "größe", "--expires", "2999-01-01T00:00:00Z", "--policy", str(file)]
    assert "cannot read" in admin(host, *flags, status=1)
    for text, status in (("", 2), ("null", 2), ("[]", 2), ("{}", 1)):
        file.write_text(text)
        admin(host, *flags, status=status)
    file.write_text(document(allow("GetObject")))
    key = Caller(site, *read_pair(admin(host, *flags)).values())
    assert [key.status(method, data, "k") for method in ("GET", "PUT")] == [200, 403]
    listed = json.loads(admin(host, "key", "list", user.name, "--json"))["keys"]
    assert {(one.get("name"), one.get("expires", "")[:4]) for one in listed} == {(None, ""), ("größe", "2999")}


def test_the_keys_of_all_users_are_listed_in_pages(site):
    user, host, listed = site.user(), site.hosts[0], []
    for _ in range(200):
        assert store(site, user, name="one of many")[0] == 200
    page = {"next": ""}
    while "next" in page:
        page = checked_call(host, "GET", "/access/keys", after=page["next"])
        assert len(page["keys"]) <= 200
        listed += [key["access_key"] for key in page["keys"]]
    assert listed == [key["access_key"] for key in checked_call(host, "GET", "/access")["keys"]]
    checked_call(host, "GET", "/access/keys", 400, after="x" * 300)
