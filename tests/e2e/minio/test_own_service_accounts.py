"""Ordinary users and their own service accounts (docs/reference/mc-commands.md#service-accounts)."""

import json
import re
import types

import pytest
from helpers.access_site import Caller, Site, allow, deny, document, running_site
from helpers.admin_api import admin
from helpers.clients import Mc
from helpers.console_client import Console
from helpers.mc_requests import add_user, attach, call, secretly
from helpers.minio_process import KEYS, running_minio
from helpers.names import unique
from helpers.server import ACCESS_KEY, SECRET_KEY

SECRET, LATER, LAST = "password2", "2998-01-01T00:00:00.000Z", "2999-01-01T00:00:00.000Z"
READS = json.loads(document(allow("GetObject")))
OWN_KEYS = "admin:CreateServiceAccount admin:UpdateServiceAccount admin:ListServiceAccounts admin:RemoveServiceAccount"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    for one in running_site(tmp_path_factory.mktemp("accounts"), 1):
        admin(one.hosts[0], "policy", "dialect", "minio")
        yield one


def user_with(site, *statements):
    name = unique("user")
    assert call(site.root, "PUT", "add-canned-policy", document(allow("*"), *statements).encode(), name=name)[0] == 200
    assert (add_user(site.root, name), attach(site.root, name, name)[0]) == (200, 200)
    return Caller(site, name, "password1", name=name)


def add(caller, name, **settings):
    return secretly(caller, "PUT", "add-service-account", {"accessKey": name, "secretKey": SECRET} | settings)[0]


def added(caller, **settings):
    assert add(caller, name := unique("key"), **settings) == 200
    return Caller(caller.site, name, SECRET)


def console_of(user):
    return Console(user.site.hosts[0].admin_port).login(user.access_key, user.secret_key)


def edit(caller, key, **changes):
    return secretly(caller, "POST", "update-service-account", changes, accessKey=key.access_key)[0]


def test_a_user_creates_a_limited_key_in_either_dialect(site, new_server):
    for where in site, Site([new_server().start()]):
        user, bucket = user_with(where), where.bucket()
        settings = {"policy": READS, "expiration": LATER, "name": "ci", "description": "builds"}
        pair = secretly(user, "PUT", "add-service-account", settings)[1]["credentials"]
        key = Caller(where, pair["accessKey"], pair["secretKey"])
        where.root.must("PUT", bucket, "k")
        assert [key.status(method, bucket, "k") for method in ("GET", "PUT")] == [200, 403]
        [listed] = call(user, "GET", "list-service-accounts")[1]["accounts"]
        assert (listed["name"], listed["description"], listed["expiration"]) == ("ci", "builds", LATER)
        assert add(user, unique("key")) == (200 if where is site else 403)
        assert add(user, key.access_key) == (400 if where is site else 403)
        where.close()


def test_a_chosen_name_takes_nothing_over(site):
    user, other, bucket = user_with(site), user_with(site), site.bucket()
    mine, theirs, keyless = added(user), added(other), site.user().name
    for name in ACCESS_KEY, user.name, other.name, mine.access_key, theirs.access_key:
        assert add(user, name, secretKey="replacement") == 400
    assert add(user, keyless) == 403
    assert add(user, unique("key"), targetUser=other.name) == 403
    assert add(user_with(site, deny("admin:CreateServiceAccount")), unique("key")) == 403
    for name, status in (mine.access_key, 409), (theirs.access_key, 409), (user.name, 403):
        body = {"access_key": name, "secret_key": "replacement"}
        assert console_of(user).call("POST", f"api/admin/access/key?user={user.name}", body).status == status
    assert [key.status("GET", bucket) for key in (user, mine, theirs)] == [200] * 3


@pytest.mark.parametrize("is_policy_first", [True, False])
def test_a_chosen_name_gains_nothing_from_a_policy(site, is_policy_first):
    user, bucket, name = unique("user"), site.bucket(), unique("key")
    assert add_user(site.root, user) == 200
    grants = [
        allow("GetObject", f"{bucket}/named", Principal={"AWS": name}),
        allow("GetObject", f"{bucket}/arn", Principal={"AWS": f"arn:aws:iam::000000000000:user/{name}"}),
        allow("GetObject", f"{bucket}/id", Principal="*", Condition={"StringEquals": {"aws:userid": name}}),
        allow("GetObject", f"{bucket}/${{aws:userid}}", Principal="*"),
        allow("GetObject", f"{bucket}/user", Principal={"AWS": user}),
        allow("GetObject", f"{bucket}/denied", Principal={"AWS": user}),
        deny("GetObject", f"{bucket}/denied", Principal={"AWS": name}),
    ]
    policy = json.dumps(json.loads(document(*grants)) | {"Dialect": "aws"})
    steps = [
        lambda: site.root.must("PUT", bucket, query={"policy": ""}, body=policy),
        lambda: add(Caller(site, user, "password1"), name),
    ]
    for step in steps if is_policy_first else reversed(steps):
        step()
    keys = ["named", "arn", "id", name, "user", "denied"]
    for key in keys:
        site.root.must("PUT", bucket, key)
    assert [key for key in keys if Caller(site, name, SECRET).status("GET", bucket, key) == 200] == ["user"]


def test_a_change_needs_an_allow_and_reaches_only_own_service_accounts(site):
    plain, editor, bucket = user_with(site), user_with(site, allow("admin:UpdateServiceAccount")), site.bucket()
    theirs, key = added(plain, policy=READS), added(editor, policy=READS)
    assert [edit(caller, theirs, newPolicy={}) for caller in (plain, editor, theirs)] == [403] * 3
    assert edit(editor, key, newStatus="on") == 204
    assert key.status("PUT", bucket, "k") == 403  # MinIO would have dropped the policy
    assert edit(editor, key, newPolicy={}, newSecretKey="password3", newName="renamed") == 204
    assert Caller(site, key.access_key, "password3").status("PUT", bucket, "k") == 200
    target = f"api/admin/access/key?user={editor.name}&existing=true"
    for body, status in [
        ({"access_key": editor.name, "secret_key": "replacement"}, 403),
        ({"access_key": key.access_key, "service_account": False}, 403),
        ({"access_key": key.access_key, "maker": None}, 403),
        ({"access_key": theirs.access_key, "policy": None}, 409),
        ({"access_key": "absent", "secret_key": "replacement"}, 404),
    ]:
        assert console_of(editor).call("POST", target, body).status == status, body


def test_restricted_credentials_widen_and_outlive_nothing(site):
    user, bucket = user_with(site, allow(OWN_KEYS)), site.bucket()
    sibling, policy = added(user), document(allow("GetObject"), allow(OWN_KEYS))
    assert add(added(user, policy=READS), unique("key")) == 403
    assert add(user.session(Policy=json.dumps(READS)), unique("key")) == 403
    limited = added(user, policy=json.loads(policy), expiration=LATER)
    assert edit(limited, limited, newPolicy={}) == edit(limited, limited, newExpiration=LAST) == 403
    for maker in limited, user.session(Policy=policy):
        assert add(maker, unique("key"), expiration=LAST) == 403
        assert edit(maker, sibling, newSecretKey="replacement") == 403
        child = added(maker, policy=json.loads(document(allow("*"))))
        assert edit(maker, child, newExpiration=LAST) == 403
        assert edit(maker, child, newPolicy={}, newExpiration="1970-01-01T00:00:00Z") == 204
        assert child.status("PUT", bucket, "k") == 403
        assert call(user, "GET", "info-service-account", accessKey=child.access_key)[1]["expiration"] <= LATER


def observe(mc, root):
    """What real mc reports to two ordinary users, of whom one may edit."""
    (mc.home / "reads.json").write_text(json.dumps(READS))
    (mc.home / "edits.json").write_text(document({"Effect": "Allow", "Action": ["admin:UpdateServiceAccount"]}))
    for line in ["user add s ann password1", "user add s bob password1", "policy create s edits edits.json"]:
        mc.text(f"admin {line}", **root)
    mc.text("admin policy attach s readwrite --user ann", **root)
    mc.text("admin policy attach s readwrite edits --user bob", **root)
    found = {}
    for user, line in [
        ("ann", "user svcacct add s ann --access-key ann-1 --secret-key password2 --policy reads.json --name ci"),
        ("ann", "accesskey create s --access-key ann-2 --secret-key password2 --description text"),
        ("ann", "accesskey create s --access-key ann-2 --secret-key password3"),
        ("ann", "accesskey create s --access-key bob --secret-key password3"),
        ("ann", "user svcacct add s bob"),
        ("ann", "user svcacct info s ann-1"),
        ("ann", "user svcacct ls s ann"),
        ("ann", "user svcacct ls s bob"),
        ("ann", "accesskey ls s"),
        ("ann", "accesskey ls s --self"),
        ("ann", "accesskey edit s ann-1 --name other"),
        ("ann", "accesskey disable s ann-1"),
        ("ann-2", "accesskey ls s --self"),
        ("ann-2", "user svcacct add s ann-2 --access-key ann-3 --secret-key password2"),
        ("ann", "user svcacct info s ann-3"),
        ("bob", "accesskey create s --access-key bob-1 --secret-key password2 --expiry-duration 24h"),
        ("bob", "accesskey edit s bob-1 --name other --policy reads.json"),
        ("bob", "user svcacct info s bob-1"),
        ("bob", "user svcacct disable s bob-1"),
        ("bob-1", "user svcacct ls s bob"),
        ("bob", "user svcacct info s ann-1"),
        ("bob", "accesskey rm s ann-1"),
        ("ann", "accesskey rm s ann-1"),
        ("ann", "user svcacct info s ann-1"),
        ("bob", "user svcacct add s bob --name generated"),
        ("bob", "accesskey create s --name generated --expiry-duration 1h"),
    ]:
        done = mc.run(f"--json admin {line}", user=user, password=SECRET if "-" in user else "password1")
        fields = '"(accessKey|parentUser|accountStatus|name|description|impliedPolicy)": ?("[^"]+"|true)'
        fields = fields.replace("accessKey|", "") if "generated" in line else fields
        fields = '"(accessKey)": ?("[^"]+")' if "accesskey ls" in line else fields  # MinIO lists nothing else there
        shown = sorted(re.findall(fields, done.stdout)) if done.returncode == 0 else "refused"
        found[f"{len(found)} {user}: {line}"] = shown
    return found


@pytest.mark.full
@pytest.mark.apps
def test_mc_reports_what_it_does_with_minio(site, tmp_path):
    with running_minio(tmp_path / "minio") as minio:
        expected = observe(Mc(types.SimpleNamespace(hosts=[minio]), tmp_path), {"user": KEYS[0], "password": KEYS[1]})
    assert 5 < list(expected.values()).count("refused") < 12
    assert observe(Mc(site, tmp_path), {"user": ACCESS_KEY, "password": SECRET_KEY}) == expected
