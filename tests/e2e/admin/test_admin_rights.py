"""Administrative rights by policy, users' own keys, and the explanation of decisions."""

import json

import pytest
from helpers.admin_api import API
from helpers.commands import shale_admin
from helpers.console_client import Console, allow, deny, send
from helpers.server import ACCESS_KEY, Server
from helpers.wire import basic, eventually

# From docs/reference/authorization.md.
ROUTES = {
    "GET metrics": "Prometheus",
    "GET metrics/buckets": "Prometheus",
    "GET log": "ServerInfo",
    "POST log?level=info": "ConfigUpdate",
    "POST restart?dry-run=true": "ServiceRestart",
    "GET cluster": "ServerInfo",
    "GET hosts/removals": "ServerInfo",
    "POST hosts/remove": "Decommission",
    "POST hosts/cancel-removal": "Decommission",
    "GET hosts/can-stop": "ServerInfo",
    "GET hosts/stops": "ServerInfo",
    "POST hosts/announce-stop": "Decommission",
    "POST hosts/cancel-stop": "Decommission",
    "POST hosts/pre-stop": "Decommission",
    "GET drives": "ServerInfo",
    "POST drives/add": "*",
    "POST drives/drain": "Decommission",
    "POST drives/acknowledge": "Heal",
    "POST drives/undrain": "Decommission",
    "GET hosts/versions": "ServerInfo",
    "GET imports": "ServerInfo",
    "POST imports/acknowledge": "ConfigUpdate",
    "GET upgrade": "ServerInfo",
    "POST upgrade/hold": "ConfigUpdate",
    "POST upgrade/finalize": "ConfigUpdate",
    "GET scrub": "ServerInfo",
    "POST scrub": "Heal",
    "GET tasks": "ServerInfo",
    "GET problems": "ServerInfo",
    "GET capacity": "ServerInfo",
    "GET trace?seconds=1": "ServerTrace",
    "GET top": "ServerTrace",
    "GET traffic/history": "ServerInfo",
    "GET metrics/traffic": "Prometheus",
    "GET report": "ServerInfo Prometheus ServerTrace",
    "GET access/explain?user=x&action=admin:Heal": "ListUsers GetPolicy",
    "GET redundancy": "ServerInfo",
    "POST redundancy?profile=auto&dry-run=true": "ConfigUpdate",
    "GET classes": "ServerInfo",
    "POST classes?class=SNOW&profile=auto&dry-run=true": "ConfigUpdate",
    "GET rebalance": "ServerInfo",
    "POST rebalance/pause": "Rebalance",
    "POST rebalance/resume": "Rebalance",
    "POST rebalance/limit?bytes_per_second=none": "Rebalance",
    "POST rebalance/repair-share?percent=auto": "Rebalance",
    "GET ranges": "InspectData",
    "POST ranges/split?bucket=none": "Rebalance",
    "GET ranges/bucket?bucket=none": "InspectData",
    "POST ranges/bucket?bucket=none&keep_together=on": "ConfigUpdate",
    "POST ranges/settings?split_bytes=default": "ConfigUpdate",
    "POST ranges/recover?id=1&dry_run=true": "AcceptRecovery",
    "GET recovery": "ServerInfo",
    "POST holds/release": "AcceptRecovery",
    "POST recovery/accept": "AcceptRecovery",
    "POST recovery/resume": "AcceptRecovery",
    "POST recovery/discard": "AcceptRecovery",
    "GET backup": "ServerInfo",
    "GET backup/list": "ServerInfo",
    "POST backup/now": "ConfigUpdate",
    "POST backup/schedule": "*",
    "POST backup/disable": "*",
    "POST provision": "*",
    "GET replication": "*",
    "GET replication/verify?bucket=none": "*",
    "POST replication/add?bucket=none&target=none": "*",
    "POST replication/set?bucket=none": "*",
    "POST replication/skip?bucket=none": "*",
    "POST replication/resync?bucket=none": "*",
    "POST replication/remove?bucket=none": "*",
    "GET site": "*",
    "POST site/add": "*",
    "GET site/unshared": "*",
    "POST site/switch": "*",
    "POST site/cancel": "*",
    "POST site/promote": "*",
    "GET site/points": "*",
    "GET site/changes?bucket=none": "*",
    "POST site/keep?seconds=86400": "*",
    "POST site/review": "*",
    "POST site/resume": "*",
    "POST site/remove": "*",
    "POST site/discard?bucket=none": "*",
    "POST site/merge?bucket=none&point=none": "*",
    "GET tenants": "*",
    "POST tenants/bucket": "*",
    "POST tenants/assign": "*",
    "POST tenants/grant": "*",
    "POST tenants/revoke": "*",
    "GET where?bucket=none&key=k": "InspectData",
    "GET affected": "InspectData",
    "GET buckets/usage": "DataUsageInfo",
    "GET buckets/quota?bucket=none": "GetBucketQuota",
    "POST buckets/quota?bucket=none&bytes=1": "SetBucketQuota",
    "GET limits/all": "GetBucketQuota ListUsers",
    "GET limits?bucket=none": "GetBucketQuota",
    "GET limits?user=x": "ListUsers",
    "POST limits?bucket=none&requests=1&bytes=none": "SetBucketQuota",
    "POST limits?user=x&requests=none&bytes=none": "SetBucketQuota CreateUser",
    "GET buckets/class?bucket=none": "GetBucketClass",
    "POST buckets/class?bucket=none&class=GLACIER": "SetBucketClass",
    "GET buckets/slashes?bucket=none": "InspectData",
    "POST buckets/slashes?bucket=none&slashes=keep": "ConfigUpdate",
    "GET snapshots": "ListSnapshots",
    "GET snapshots/diff?bucket=none&name=x": "ListSnapshots",
    "POST snapshots/create?bucket=none&name=x": "CreateSnapshot",
    "POST snapshots/create?bucket=none&name=x&lock_until=1d": "CreateSnapshot LockSnapshot",
    "POST snapshots/lock?bucket=none&name=x&lock_until=1d": "LockSnapshot",
    "POST snapshots/delete?bucket=none&name=x": "DeleteSnapshot",
    "POST snapshots/restore?bucket=none&name=x": "RestoreSnapshot",
    "POST snapshots/schedule?bucket=none&name=x": "CreateSnapshot DeleteSnapshot",
    "POST snapshots/schedule?bucket=none&name=x&lock_seconds=1": "CreateSnapshot DeleteSnapshot LockSnapshot",
    "POST snapshots/schedule/remove?bucket=none&name=x": "CreateSnapshot DeleteSnapshot",
    "GET kms": "KMSKeyStatus",
    "GET kms/keys": "KMSKeyStatus",
    "GET kms/key?name=none.": "KMSKeyStatus",
    "POST kms/key/create?name=none.": "KMSCreateKey",
    "POST kms/key/rotate?name=none.": "KMSManageKey",
    "POST kms/key/disable?name=none.": "KMSManageKey",
    "POST kms/key/enable?name=none.": "KMSManageKey",
    "POST kms/rewrap": "KMSManageKey",
    "GET targets": "ListNotificationTargets",
    "GET targets/show?name=none": "ListNotificationTargets",
    "POST targets/add?name=none": "SetNotificationTarget",
    "POST targets/update?name=none": "SetNotificationTarget",
    "POST targets/test?name=none": "SetNotificationTarget",
    "POST targets/purge?name=none": "SetNotificationTarget",
    "POST targets/remove?name=none": "SetNotificationTarget",
    "GET accounts": "DataUsageInfo",
    "GET accounts/show?name=none": "DataUsageInfo",
    "POST accounts/set?name=none&existing=true": "*",
    "POST accounts/remove?name=none": "*",
    "GET bill": "DataUsageInfo",
    "GET review/bucket?bucket=none": "ListUsers GetPolicy",
    "GET review/public": "ListUsers GetPolicy",
    "GET review/keys": "ListUsers",
    "GET access": "ListUsers",
    "POST access/user?name=x": "CreateUser",
    "POST access/user?name=x&%70olicies=": "CreateUser AttachUserOrGroupPolicy",
    "POST access/user?name=x&groups": "CreateUser AddUserToGroup RemoveUserFromGroup",
    "POST access/user?name=x&attach=readonly": "CreateUser AttachUserOrGroupPolicy",
    "POST access/user?name=x&detach=readonly": "CreateUser AttachUserOrGroupPolicy",
    "POST access/user?name=x&join=x": "CreateUser AddUserToGroup",
    "POST access/user?name=x&leave=x": "CreateUser RemoveUserFromGroup",
    "POST access/user?name=x&subjects=a": "CreateUser CreateServiceAccount",
    "POST access/user?name=x&disabled=true": "CreateUser DisableUser",
    "POST access/user?name=x&disabled=false": "CreateUser EnableUser",
    "POST access/group?name=x": "AddUserToGroup",
    "POST access/group?name=x&policies=readonly": "AddUserToGroup AttachUserOrGroupPolicy",
    "POST access/group?name=x&attach=readonly": "AddUserToGroup AttachUserOrGroupPolicy",
    "POST access/group?name=x&detach=readonly": "AddUserToGroup AttachUserOrGroupPolicy",
    "POST access/group?name=x&identities=a:user:b": "AddUserToGroup CreateServiceAccount",
    "POST access/group?name=x&admit=a:user:b": "AddUserToGroup CreateServiceAccount",
    "POST access/group?name=x&expel=a:user:b": "AddUserToGroup CreateServiceAccount",
    "POST access/group?name=x&disabled=false": "AddUserToGroup AttachUserOrGroupPolicy",
    "GET access/policy?name=readonly": "GetPolicy",
    "POST access/policy?name=x": "CreatePolicy",
    "GET access/keys?user=x": "ListUsers",
    "POST access/key?user=x": "CreateServiceAccount CreateUser",
    "POST access/remove?key=none": "RemoveServiceAccount CreateUser",
    "POST access/dialect?dialect=aws": "*",
    "POST access/revoke?session=none": "DisableUser",
    "POST access/remove?user=x": "DeleteUser",
    "POST access/remove?group=x": "RemoveUserFromGroup",
    "POST access/remove?policy=x": "DeletePolicy",
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("rights")
    server = Server(folder / "drive", folder / "server.log", ["--trusted-proxy", "127.0.0.1"]).start()
    yield server
    server.stop()


@pytest.fixture(scope="module")
def root(node):
    return Console(node.admin_port).login()


def status(user, route):
    method, target = route.split()
    return user.call(method, f"api/admin/{target}").status


def set_policy(root, user, *statements):
    root.ok("POST", f"api/admin/access/policy?name={user.policy}", {"Version": "2012-10-17", "Statement": statements})


def may(user, *questions):
    return user.ok("POST", "api/permissions", {"questions": questions})["allowed"]


def test_each_route_needs_exactly_its_actions(root):
    described = {f"{method.upper()} {path[1:]}" for path, methods in API["paths"].items() for method in methods}
    assert {route.partition("?")[0] for route in ROUTES} == {route for route in described if "health" not in route}
    user = root.add_user(allow("s3:GetObject"))
    for route, names in ROUTES.items():
        actions = [f"admin:{name}" for name in names.split()]
        set_policy(root, user, allow(actions, None))
        assert status(user, route) not in (401, 403, 500, 503), route
        for action in actions:
            set_policy(root, user, allow("admin:*"), deny(action))
            assert status(user, route) == 403, (route, action)


def test_a_backup_destination_needs_every_action(root):
    user = root.add_user(allow("admin:*"), deny("admin:Heal"))
    assert [status(user, f"POST backup/{route}") for route in ("schedule", "disable")] == [403, 403]


def test_policies_for_everything_grant_no_administration(node, root):
    user = root.add_user(
        allow("*"), allow("s3:*"), allow("*:*"), {"Effect": "Allow", "NotAction": "s3:Get*", "Resource": "*"}
    )
    assert {status(user, route) for route in ROUTES} == {403}
    assert (
        send(node.admin_port, "GET", "/access", headers={"Authorization": basic(*user.key), "Via": "x"}).status == 403
    )
    record = f"caller=user:{user.name}:{user.key[0]} source=127.0.0.1:"
    assert eventually(
        lambda: any(record in line and 'status=403 target="/scrub"' in line for line in node.log().splitlines())
    )


def test_conditions_see_the_client_behind_a_proxy(node, root):
    user = root.add_user(allow("admin:ListUsers", Condition={"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}))
    for source, expected in (("192.0.2.7", 200), ("198.51.100.7", 403)):
        headers = {"X-Forwarded-For": source}
        assert user.call("GET", "api/admin/access", headers=headers).status == expected
        assert (
            send(node.admin_port, "GET", "/access", headers=headers | {"Authorization": basic(*user.key)}).status
            == expected
        )


def test_shale_admin_takes_the_key_of_a_user(new_server):
    server = new_server(flags=["--admin-require-credentials"]).start()
    user = Console(server.admin_port).login().add_user(allow(["admin:ServerInfo", "admin:ListUsers"]))

    def run(*words, secret=user.key[1]):
        address = f"127.0.0.1:{server.admin_port}"
        return shale_admin("--address", address, *words, SHALE_ROOT_USER=user.key[0], SHALE_ROOT_PASSWORD=secret)

    assert run("drives").returncode == 0 and user.name in run("user").stdout
    assert run("key", "list", user.name).stdout == f"{user.key[0]}\n"
    refused = run("user", "set", "ann")
    assert refused.returncode == 1 and "admin:CreateUser" in refused.stderr
    for _ in range(5):
        assert "cannot authenticate" in run("user", secret="a wrong guess").stderr
    assert "cannot authenticate" in run("user").stderr


# --- own keys ---


def test_users_manage_their_own_keys_only(root):
    ann, bob = root.add_user(), root.add_user()
    made = ann.ok("POST", f"api/admin/access/key?user={ann.name}")
    assert Console(root.port).login(made["access_key"], made["secret_key"]).session["user"] == ann.name
    listed = ann.ok("GET", f"api/admin/access/keys?user={ann.name}")["keys"]
    assert {key["access_key"] for key in listed} == {ann.key[0], made["access_key"]}
    for route in (
        f"GET access/keys?user={bob.name}",
        f"POST access/key?user={bob.name}",
        f"POST access/key?user={bob.name}&user={ann.name}",
        f"POST access/remove?key={bob.key[0]}",
        f"POST access/remove?key={ACCESS_KEY}",
        f"POST access/remove?user={bob.name}&key={ann.key[0]}",
    ):
        assert status(ann, route) == 403, route
    chosen = {"access_key": bob.name, "secret_key": "named in a bucket policy"}
    assert ann.call("POST", f"api/admin/access/key?user={ann.name}", chosen).status == 403
    assert status(ann, f"POST access/remove?key={made['access_key']}") == 200
    assert [status(ann, f"POST access/key?user={ann.name}") for _ in range(20)] == 19 * [200] + [409]


def test_users_name_and_limit_their_own_keys_but_choose_nothing_else(root):
    ann, bob = root.add_user(), root.add_user()
    options = {"name": "job", "expires": "2999-01-01T00:00:00Z", "policy": {"Statement": [allow(["s3:*", "admin:*"])]}}
    made = ann.ok("POST", f"api/admin/access/key?user={ann.name}", options)
    limited = Console(root.port).login(made["access_key"], made["secret_key"])
    assert may(limited, {"action": "admin:ListUsers"}, {"action": "s3:ListAllMyBuckets"}) == [False, False]
    assert ann.call("POST", f"api/admin/access/key?user={bob.name}", options).status == 403
    for more in (
        {"access_key": made["access_key"], "expires": None},
        {"Access-Key": "chosen", "secret-key": "a chosen secret"},
        {"secret_key": "a chosen secret"},
        {"service_account": False},
        {"maker": None},
    ):
        assert ann.call("POST", f"api/admin/access/key?user={ann.name}", options | more).status in (400, 403), more
    assert status(ann, "GET access/keys?after=") == 403
    listed = {key["access_key"]: key for key in ann.ok("GET", f"api/admin/access/keys?user={ann.name}")["keys"]}
    assert listed.keys() == {ann.key[0], made["access_key"]}
    assert options.items() <= listed[made["access_key"]].items()


def test_the_user_of_roots_keys_is_created_only_by_a_caller_who_could_create_it(root):
    route = "POST access/key?user=root-service-accounts"
    assert status(root.add_user(allow(["admin:CreateUser", "admin:CreateServiceAccount"])), route) == 403
    assert status(root, "GET access/keys?user=root-service-accounts") == 404
    made = root.ok("POST", "api/admin/access/key?user=root-service-accounts")
    assert status(Console(root.port).login(made["access_key"], made["secret_key"]), "GET access") == 200


def test_a_deny_turns_own_keys_off(root):
    user = root.add_user(deny("admin:CreateServiceAccount", None))
    assert status(user, f"POST access/key?user={user.name}") == 403
    assert may(user, {"action": "admin:CreateServiceAccount"}, {"action": "admin:ListServiceAccounts"}) == [False, True]


# --- what is allowed, and why ---


def test_answers_agree_with_real_requests(root):
    assert root.s3("PUT", "homes").status == 200
    user = root.add_user(
        allow(
            "s3:ListBucket",
            "arn:aws:s3:::homes",
            Condition={"StringLike": {"s3:prefix": ["${aws:username}/*", "all/"]}},
        ),
        allow("s3:PutObject", "arn:aws:s3:::homes/${aws:username}/*"),
        deny("s3:*", Condition={"StringNotEquals": {"s3:signatureversion": "AWS4-HMAC-SHA256"}}),
        deny("s3:ListBucket", Condition={"StringEquals": {"s3:prefix": "all/"}}),
    )
    for prefix, expected in ((f"{user.name}/", True), ("other/", False), ("all/", False), ("", False)):
        questions = [
            {"action": "s3:ListBucket", "bucket": "homes", "prefix": prefix},
            {"action": "s3:PutObject", "bucket": "homes", "key": f"{prefix}k"},
        ]
        real = [user.s3("GET", "homes", query=f"delimiter=/&prefix={prefix}"), user.s3("PUT", "homes", f"{prefix}k")]
        explained = [
            root.ok("POST", "api/explain", question | {"user": user.name})["allowed"] for question in questions
        ]
        assert may(user, *questions) == explained == [response.status == 200 for response in real] == 2 * [expected]
    assert user.ok("GET", "api/prefixes?bucket=homes")["prefixes"] == [f"{user.name}/"]
    assert root.ok("GET", "api/prefixes?bucket=homes")["prefixes"] == [""]
    assert may(root, {"action": "admin:Heal"}, {"action": "s3:CreateBucket", "bucket": None}) == [True, True]
    for wrong in (
        {"action": "s3:Fly"},
        {"action": "s3:GetObject", "key": "k"},
        {"action": "admin:Heal", "bucket": "homes"},
        7,
    ):
        assert user.call("POST", "api/permissions", {"questions": [wrong]}).status == 400, wrong
    assert user.call("POST", "api/permissions", {"questions": 257 * [{"action": "admin:Heal"}]}).status == 400


def test_the_deciding_statement_is_named(root):
    secrets = deny("s3:GetObject", "arn:aws:s3:::docs/secret/*", Sid="NoSecrets")
    frozen = deny("s3:GetObject", "arn:aws:s3:::docs/frozen/*", Principal="*")
    public = allow("s3:GetObject", "arn:aws:s3:::docs/public/*", Principal="*")
    user = root.add_user(allow("s3:PutObject"), allow("s3:GetObject"))
    of_group = root.add_policy(allow("s3:ListBucket"), secrets)
    root.ok("POST", f"api/admin/access/group?name=staff&policies={of_group}")
    root.ok("POST", f"api/admin/access/user?name={user.name}&groups=staff")
    assert root.s3("PUT", "docs").status == 200
    assert root.s3("PUT", "docs", query="policy", body=json.dumps({"Statement": [public, frozen]})).status == 204

    def why(asker, name, key, action="s3:GetObject"):
        found = asker.ok("POST", "api/explain", {"user": name, "action": action, "bucket": "docs", "key": key})
        policy = found["policy"] and tuple(found["policy"].values())
        return found["allowed"], found["reason"], policy, found["statement_number"], found["statement"]

    in_bucket = ("bucket", "docs", None)
    assert why(root, user.name, "k") == (True, "policy", ("user", user.policy, None), 2, allow("s3:GetObject"))
    assert why(root, user.name, "secret/k") == (False, "explicit_deny", ("group", of_group, "staff"), 2, secrets)
    assert why(root, user.name, "frozen/k") == (False, "explicit_deny", in_bucket, 2, frozen)
    assert why(root, user.name, "k", "s3:DeleteObject") == (False, "no_allow", None, None, None)
    assert why(root, "", "public/k") == (True, "policy", in_bucket, 1, public)
    assert why(root, None, "k") == (True, "root", None, None, None)
    assert why(user, None, "frozen/k") == (False, "explicit_deny", in_bucket, 2, None)
    assert why(user, user.name, "secret/k")[4] is None

    question = {"action": "s3:GetObject", "bucket": "docs", "key": "k"}
    assert user.call("POST", "api/explain", question | {"user": "other"}).status == 403
    assert root.call("POST", "api/explain", question | {"user": "other"}).status == 404
    root.ok("POST", f"api/admin/access/user?name={user.name}&disabled=true")
    assert why(root, user.name, "k")[:2] == (False, "user_disabled")
