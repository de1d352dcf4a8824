"""Credentials on three hosts: each request is evaluated with its own, and removed ones stay invalid."""

import concurrent.futures
import contextlib
import itertools
import json
import threading

import pytest
from helpers.admin_api import admin, send_locally
from helpers.cluster import Cluster
from helpers.console_client import Console, send
from helpers.policies import policy_for
from helpers.sessions import assume, of_pod, sts_of
from helpers.web_identity import ISSUER_FLAGS
from helpers.wire import EMPTY_SHA256, Signer, eventually

SECONDS_MAX = 30  # other hosts cache keys and users for 5 s
# The server delays its response after a few failed authentications from one address.
SOURCES = itertools.cycle([f"127.0.1.{number}" for number in range(1, 251)])  # threads cannot share a generator


@pytest.fixture(scope="module")
def hosts(tmp_path_factory, provider):
    flags = ["--reactors", "1", *ISSUER_FLAGS, "--web-identity-keys", str(provider.path)]
    cluster = Cluster(tmp_path_factory.mktemp("revocation"), 3, 1, flags)
    try:
        cluster.start()
        assert eventually(lambda: cluster.hosts[0].metrics().get("shale_feature_level") != 4, SECONDS_MAX)
        cluster.hosts[0].client().create_bucket(Bucket="data")
        yield cluster.hosts
    finally:
        cluster.kill9()


def status(host, credentials):
    access_key, secret_key, token = credentials
    headers = {"x-amz-security-token": token} if token else {}
    headers["host"] = f"127.0.0.1:{host.port}"
    headers = Signer(access_key, secret_key).sign("GET", "/data", (), headers, EMPTY_SHA256)
    return send(host.port, "GET", "/data", headers=headers, source=next(SOURCES)).status


def temporary(response):
    return tuple(response["Credentials"][name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken"))


def add_key(host, user, access_key, secret_key="the-secret-key"):
    body = json.dumps({"access_key": access_key, "secret_key": secret_key}).encode()
    assert send_locally(host, "POST", f"/access/key?user={user}", body).status == 200
    return access_key, secret_key, None


def sessions_of(host, key):
    sts = sts_of(host, *key[:2])
    return [temporary(assume(sts)), temporary(sts.get_session_token())]


def all_have_status(hosts, credentials, *expected):
    return eventually(lambda: all(status(host, one) in expected for host in hosts for one in credentials), SECONDS_MAX)


def test_a_concurrent_edit_does_not_undo_a_disabling(hosts):
    names = [f"raced-{number}" for number in range(20)]
    with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
        for name in names:
            hosts[0].admin(f"/access/user?name={name}", "POST")
            changes = ["disabled=true", "policies=readonly", "subjects=pod"]
            paths = [f"/access/user?name={name}&{change}" for change in changes]
            assert {status for status, _ in pool.map(lambda h, path: h.admin(path, "POST"), hosts, paths)} == {200}
    users = {user["name"]: user for user in json.loads(hosts[0].admin("/access")[1])["users"]}
    for name in names:
        assert [users[name].get(field) for field in ("disabled", "policies", "subjects")] == [
            True,
            ["readonly"],
            ["pod"],
        ]
    assert hosts[0].admin(f"/access/user?name={names[0]}&disabled=yes", "POST")[0] == 400


def test_concurrent_sessions_keep_their_own_policy(hosts):
    sts = sts_of(hosts[0])
    elsewhere = policy_for("s3:*", "other")
    sessions = [(200, temporary(assume(sts))) for _ in range(32)]
    sessions += [(403, temporary(assume(sts, Policy=elsewhere))) for _ in range(32)]

    def wrong_statuses(session):
        expected, credentials = session
        return [got for host in hosts for _ in range(10) if (got := status(host, credentials)) != expected]

    with concurrent.futures.ThreadPoolExecutor(len(sessions)) as pool:
        assert [got for wrong in pool.map(wrong_statuses, sessions) for got in wrong] == []


def test_credentials_stay_invalid_when_the_user_name_is_reused(hosts, provider):
    def create(host):
        admin(host, "user", "set", "ann", "readonly")
        admin(host, "user", "subjects", "ann", "*")
        return temporary(of_pod(host, provider.token(), role="ann"))

    old_pod = create(hosts[0])
    key = add_key(hosts[0], "ann", "ann-key")
    old = [old_pod, add_key(hosts[0], "ann", "ann-other-key"), *sessions_of(hosts[0], key)]
    admin(hosts[1], "user", "set", "ann", "readwrite")  # still the same user
    assert all_have_status(hosts, old, 200)
    admin(hosts[1], "user", "remove", "ann")
    new_pod = create(hosts[2])
    add_key(hosts[2], "ann", "ann-key")
    assert all_have_status(hosts, [new_pod, key, *sessions_of(hosts[2], key)], 200)
    assert all_have_status(hosts, old, 400, 403)


def test_sessions_stay_invalid_when_their_key_is_added_again(hosts):
    host = hosts[0]
    admin(host, "user", "set", "bob", "readonly")
    first = sessions_of(host, add_key(host, "bob", "bob-key"))
    add_key(host, "bob", "bob-key")  # provisioning scripts repeat this
    assert [status(host, one) for one in first] == [200, 200]
    admin(host, "key", "remove", "bob-key")
    second = sessions_of(host, add_key(host, "bob", "bob-key"))
    assert all_have_status(hosts, first, 400)
    assert all_have_status(hosts, second, 200)
    add_key(host, "bob", "bob-key", "a-new-secret-key")
    assert [status(host, one) for one in second] == [400, 400]


def test_an_interrupted_removal_leaves_no_key_valid(new_server):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    admin(server, "user", "set", "eve", "readonly")
    keys = [add_key(server, "eve", f"key-{number:03}") for number in range(300)]

    def remove():
        with contextlib.suppress(OSError):  # the server is killed
            server.admin("/access/remove?user=eve", "POST")

    def count_keys():
        return len(json.loads(server.admin("/access")[1])["keys"])

    remover = threading.Thread(target=remove)
    remover.start()
    assert eventually(lambda: count_keys() < len(keys), SECONDS_MAX, step=0)
    server.kill9()
    remover.join()
    server.start()
    assert {status(server, key) for key in keys} == {403}
    admin(server, "user", "set", "eve", "readonly")
    assert {status(server, key) for key in keys} == {403}
    assert count_keys() == 0
    assert status(server, add_key(server, "eve", "new-key")) == 200


@pytest.mark.full
def test_one_session_is_revoked_on_every_host(hosts):
    assert eventually(lambda: hosts[0].metrics().get("shale_feature_level") >= 11, SECONDS_MAX)
    hosts[0].admin("/access/user?name=revoked&policies=readonly", "POST")
    key = add_key(hosts[0], "revoked", "revoked-key")
    revoked, other = sessions_of(hosts[0], key)
    leaving, staying = (Console(hosts[0].admin_port).login(*key[:2]) for _ in range(2))
    preview = leaving.link("preview", "data", "absent")

    def statuses(console):
        return {Console(host.admin_port, console.token).call("GET", "api/session").status for host in hosts}

    assert all_have_status(hosts, [revoked, other], 200) and statuses(leaving) == {200}
    assert leaving.follow(preview).status == 404
    for wrong in ("revoked-key", revoked[0][1:]):
        assert hosts[1].admin(f"/access/revoke?session={wrong}", "POST")[0] == 400
    assert leaving.call("POST", f"api/admin/access/revoke?session={revoked[0]}").status == 403
    admin(hosts[1], "session", "revoke", revoked[0])
    leaving.ok("POST", "api/logout")
    assert status(hosts[1], revoked) == leaving.follow(preview).status == 400
    assert all_have_status(hosts, [revoked], 400) and eventually(lambda: statuses(leaving) == {401}, SECONDS_MAX)
    assert all_have_status(hosts, [key, other], 200) and statuses(staying) == {200}
