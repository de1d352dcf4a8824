"""Changes of users, groups and keys through the admin API and through provisioning, which share their rules."""

import concurrent.futures
import json

import pytest
from helpers import admin_api
from helpers.names import unique
from helpers.provisioning import admin, apply

LONG = "x" * 300


@pytest.mark.parametrize(
    "target",
    [
        "remove",
        "remove?user=",
        "remove?user=&key=some",
        "remove?key=",
        "user?name=",
        "user?name=a%00b",
        "user?name=a&identities=x",
        "user?name=a&admit=",
        "user?name=a&policies=%ff,,%00",
        "user?name=a&subjects=,",
        "group?name=a&join=x",
        "group?name=a&groups=",
        "key?user=",
        f"key?user={LONG}",
        f"key?user=ldap:{LONG}",
    ],
    ids=lambda target: target[:32],
)
def test_malformed_requests_are_refused(server, target):
    assert admin_api.send_locally(server, "POST", f"/access/{target}").status in (400, 404)


@pytest.mark.parametrize(
    "text",
    [
        "users: {a: {identities: [x]}}",
        "groups: {a: {groups: [x]}}",
        "users: {a: {policies: [[x]]}}",
        "users: {a: {keys: [{access_key: abc, secret_key: ''}]}}",
        f"users: {{a: {{keys: [{{access_key: {LONG}, secret_key: {LONG}}}]}}}}",
        "buckets: {abc: {object_lock: true, versioning: false}}",
    ],
    ids=lambda text: text[:40],
)
def test_malformed_files_are_refused(server, tmp_path, text):
    assert "file.yaml:1" in apply(server, tmp_path, text, status=1)


def test_provisioning_audits_its_changes_without_secrets(server, tmp_path):
    name, secret = unique("audited"), "a-secret-of-the-file"
    user = {"policies": ["readonly"], "keys": [{"access_key": name, "secret_key": secret}]}
    (tmp_path / "file.yaml").write_text(json.dumps({"users": {name: user}, "buckets": {name: {}}}))
    admin(server, "provision", "apply", str(tmp_path / "file.yaml"))
    for target in (f"access/user?name={name}&policies=readonly", f"access/key?user={name}", f"provision?bucket={name}"):
        assert f'caller=provision source=- status=200 target="/{target}"' in server.log()
    assert f"key stored user={name} access_key={name}" in server.log() and secret not in server.log()


def test_a_command_names_what_it_takes_away(server):
    user, group, other = unique("user"), unique("group"), unique("group")
    for line, printed in (
        (f"group set {other}", ""),
        (f"group set {group} readonly", ""),
        (f"group attach {group} writeonly readwrite", ""),
        (f"group detach {group} readwrite", "policies: readwrite"),
        (f"group set {group} writeonly", "policies: readonly"),
        (f"user set {user} readonly", ""),
        (f"user attach {user} writeonly readwrite", ""),
        (f"user set {user} readwrite writeonly readonly", ""),
        (f"user detach {user} readonly", "policies: readonly"),
        (f"user detach {user} readonly", ""),
        (f"user join {user} {group} {other}", ""),
        (f"user subjects {user} a b", ""),
        (f"user set {user}", "policies: readwrite, writeonly"),
        (f"user leave {user} {other}", f"groups: {other}"),
        (f"user groups {user}", f"groups: {group}"),
        (f"user subjects {user} b", "subjects: a"),
    ):
        assert admin_api.admin(server, *line.split()) == (printed and f"removed from its {printed}\n"), line
    assert "no such user" in admin_api.admin(server, "user", "attach", "misspelled", "readonly", status=1)
    assert "does not exist" in admin_api.admin(server, "user", "attach", user, "readonly", "misspelled", status=1)
    assert admin_api.checked_call(server, "POST", "/access/user", name=user, policies="") == {}
    removed = admin_api.checked_call(server, "POST", "/access/group", name=group, policies="")
    assert removed == {"removed": {"policies": ["writeonly"]}}


def test_concurrent_commands_each_change_one_policy(server):
    user, policies = unique("user"), [unique("policy") for _ in range(8)]
    text = json.dumps({"Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]})
    for name in policies:
        assert admin_api.send_locally(server, "POST", f"/access/policy?name={name}", text).status == 200
    admin_api.admin(server, "user", "set", user, *policies[:4])
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        verbs = 4 * ["detach"] + 4 * ["attach"]
        list(pool.map(lambda verb, name: admin_api.admin(server, "user", verb, user, name), verbs, policies))
    (record,) = json.loads(admin_api.admin(server, "user", "show", user, "--json"))["users"]
    assert sorted(record["policies"]) == sorted(policies[4:])
