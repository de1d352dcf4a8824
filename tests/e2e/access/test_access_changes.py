"""Changes of users, groups and keys through the admin API and through provisioning, which share their rules."""

import json

import pytest
from helpers.console_client import send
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
    assert send(server.admin_port, "POST", f"/access/{target}").status in (400, 404)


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
