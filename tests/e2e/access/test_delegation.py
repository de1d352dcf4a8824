"""Delegated credentials give nothing that outlives or exceeds them (docs/reference/credentials.md)."""

import base64
import json

import pytest
from helpers.access_site import Caller, allow, document, running_site
from helpers.console_client import Console, send
from helpers.mc_requests import add_user, call, secretly
from helpers.names import unique
from helpers.wire import eventually

pytestmark = pytest.mark.full

LATER = "2999-01-01T00:00:00Z"
OWN_KEYS = allow("admin:CreateServiceAccount admin:RemoveServiceAccount admin:ListServiceAccounts")
ADMIN = allow("admin:* s3:*")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    for started in running_site(tmp_path_factory.mktemp("delegation"), 1):
        assert eventually(lambda: started.hosts[0].metrics().get("shale_feature_level", 0) >= 11, 60)  # noqa: B023
        started.root.must("PUT", "data")
        started.root.must("PUT", "data", "k", body="x")
        yield started


def works(*callers):
    return [caller.status("GET", "data", "k") == 200 for caller in callers]


def post(caller, target, **body):
    pair = base64.b64encode(f"{caller.access_key}:{caller.secret_key}".encode()).decode()
    headers = {"Authorization": f"Basic {pair}", "Via": "1.1 proxy"}
    return send(caller.site.hosts[0].admin_port, "POST", target, json.dumps(body) if body else None, headers)


def key_of(caller, user, **body):
    response = post(caller, f"/access/key?user={user}", **body)
    assert response.status == 200, response.body
    return Caller(caller.site, response.json["access_key"], response.json["secret_key"], name=user)


def change(caller, key, **body):
    return post(caller, f"/access/key?user={key.name}", access_key=key.access_key, **body).status


def listed(key):
    keys = json.loads(key.site.hosts[0].admin(f"/access/keys?user={key.name}")[1])["keys"]
    return next(one for one in keys if one["access_key"] == key.access_key)


def password_of(user):
    return key_of(user.site.root, user.name, access_key=user.name, secret_key="password1")


def console_of(caller):
    return Console(caller.site.hosts[0].admin_port).login(caller.access_key, caller.secret_key)


def create_with_mc(caller, user, **body):
    status, response = secretly(caller, "PUT", "add-service-account", body)
    assert status == 200, response
    return Caller(caller.site, response["credentials"]["accessKey"], response["credentials"]["secretKey"], name=user)


def create_in_console(caller, user):
    made = console_of(caller).ok("POST", f"api/admin/access/key?user={user}")
    return Caller(caller.site, made["access_key"], made["secret_key"], name=user)


def service_account(user):
    return create_with_mc(user.site.root, user.name, targetUser=user.name, accessKey=unique("service"))


def unmarked_service_account(user):
    password_of(user)
    return key_of(user.site.root, user.name)


def expiring_key(user):
    return key_of(user.site.root, user.name, expires=LATER)


DELEGATES = [service_account, unmarked_service_account, expiring_key]
ENDINGS = {
    "removed": lambda root, key: post(root, f"/access/remove?key={key.access_key}").status,
    "disabled": lambda root, key: change(root, key, disabled=True),
    "rotated": lambda root, key: change(root, key, secret_key="another-secret"),
    "expired": lambda root, key: change(root, key, expires="2020-01-01T00:00:00Z"),
}


@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("delegate", DELEGATES)
def test_derived_credentials_end_with_their_maker(site, delegate, ending):
    user = site.user(allow("GetObject"), OWN_KEYS)
    maker = delegate(user)
    derived = [create(maker, user.name) for create in (key_of, create_with_mc, create_in_console)]
    derived += [key_of(derived[0], user.name), derived[1].session(), create_with_mc(maker.session(), user.name)]
    assert all(works(*derived)) and listed(derived[0])["maker"] == maker.access_key
    assert ENDINGS[ending](site.root, maker) == 200
    assert not any(works(*derived)) and works(user) == [True]
    assert listed(derived[0]).get("disabled") or listed(derived[0])["expires"] < "2021"
    assert change(site.root, derived[0], maker=None) == 200
    assert works(derived[0], derived[3], derived[1]) == [True, True, False]


def test_keys_of_other_credentials_are_independent(site):
    for first in (site.user(allow("GetObject")), password_of(site.user(allow("GetObject")))):
        made = [create(first, first.name) for create in (key_of, create_in_console)]
        assert post(first, f"/access/remove?key={first.access_key}").status == 200
        assert works(first, *made) == [False, True, True]
        assert post(made[0], f"/access/remove?key={made[1].access_key}").status == 200


@pytest.mark.parametrize("delegate", DELEGATES)
def test_a_delegate_manages_only_its_descendants(site, delegate):
    user = site.user(ADMIN)
    maker = delegate(user)
    password, child = password_of(user), key_of(maker, user.name)
    grandchild, console = key_of(child, user.name), console_of(child)
    for key in (password, user, maker):
        assert post(child, f"/access/remove?key={key.access_key}").status == 403
        assert console.call("POST", f"api/admin/access/remove?key={key.access_key}").status == 403
        assert change(child, key, secret_key="another-secret") == change(child, key, disabled=True) == 403
    for caller in (maker, password.session()):
        assert call(caller, "DELETE", "delete-service-account", accessKey=user.access_key)[0] == 403
        assert add_user(caller, user.name, "another-secret") == 403
        assert call(caller, "DELETE", "remove-user", accessKey=user.name)[0] == 403
    assert change(maker, maker, expires=None) == change(maker, child, maker=None) == 403
    for target in (
        f"/access/user?name={user.name}&subjects=me",
        "/access/group?name=g&admit=oidc:user:me",
        "/provision",
        "/backup/schedule",
    ):
        assert post(maker, target).status == 403
    assert all(works(password, user, maker, child, grandchild))
    assert change(maker, grandchild, disabled=True) == 200
    for key in (grandchild, maker):
        assert post(maker, f"/access/remove?key={key.access_key}").status == 200
    assert works(password, maker, child) == [True, False, False]


def test_a_derived_key_never_exceeds_its_maker(site):
    user = site.user(ADMIN)
    reads, anything = (json.loads(document(allow(actions))) for actions in ("GetObject admin:*", "* admin:*"))
    maker = key_of(site.root, user.name, policy=reads, expires=LATER)
    session = user.session(Policy=json.dumps(reads))
    keys = [key_of(maker, user.name), key_of(maker, user.name, policy=anything)]
    keys.append(create_with_mc(session, user.name, policy=anything))
    assert change(maker, keys[0], policy=None, expires=None) == 200
    assert all(works(*keys)) and [key.status("PUT", "data", "new") for key in keys] == 3 * [403]
    assert listed(keys[0])["expires"].startswith("2999-01-01") and listed(keys[2])["expires"] < LATER
    assert post(maker, f"/access/key?user={user.name}", expires="3000-01-01T00:00:00Z").status == 403
    assert change(site.root, maker, policy=json.loads(document(allow("ListBucket")))) == 200
    assert works(*keys) == [False, False, True]
    assert post(site.root, f"/access/revoke?session={session.access_key}").status == 200
    assert works(keys[2]) == [False]


def test_a_session_reports_the_expiry_of_its_key(site):
    user = site.user(ADMIN)
    session = user.sts("AssumeRole", DurationSeconds="900").text("AssumeRoleResult/Credentials/Expiration")
    key = key_of(site.root, user.name, expires=session)
    assert key.sts("GetSessionToken").text("GetSessionTokenResult/Credentials/Expiration") == session


def test_keys_for_other_users(site):
    admin, other = site.user(ADMIN), site.user(ADMIN)
    helpdesk = service_account(site.user(allow("admin:CreateUser admin:CreateServiceAccount")))
    for caller in (expiring_key(admin), helpdesk, admin.session(), site.root.session()):
        name = unique("user")
        assert add_user(caller, name) == 403
        assert call(site.root, "GET", "user-info", accessKey=name)[0] == 404
        assert secretly(caller, "PUT", "add-service-account", {"targetUser": other.name})[0] == 403
    independent, derived = key_of(admin, other.name), key_of(service_account(admin), other.name)
    assert post(derived, f"/access/remove?key={admin.access_key}").status == 403
    for disabled, expected in (("true", False), ("false", True)):
        assert site.admin(f"/access/user?name={admin.name}&disabled={disabled}")[0] == 200
        assert works(independent, derived) == [True, expected]
    assert site.admin(f"/access/remove?user={admin.name}")[0] == 200
    assert works(independent, derived) == [True, False]


def test_a_chain_of_makers_is_bounded(site):
    key = service_account(site.user(allow("GetObject")))
    for _ in range(5):
        key = key_of(key, key.name)
    assert works(key) == [True] and post(key, f"/access/key?user={key.name}").status == 403
