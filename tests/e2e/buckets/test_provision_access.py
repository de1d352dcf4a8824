"""Access that leaves a provisioning file, against "Taking access away" in docs/use/provisioning.md."""

import itertools
import json

import pytest
from helpers.access_site import Caller, Site, allow, deny, document
from helpers.clients import Mc
from helpers.console_client import send
from helpers.provisioning import admin, apply, start_with
from helpers.releases import level, release, start_previous, switch
from helpers.server import NotStarted, Server

SECRET = "long-enough"
PUBLIC, PRIVATE = "buckets: {assets: {anonymous: read}}\n", "buckets: [assets]\n"


def user_file(name, **settings):
    settings = {"policies": ["readonly"], "keys": [{"access_key": name, "secret_key": SECRET}]} | settings
    return f"users: {json.dumps({name: settings})}\n"


def reads(server, key=None, bucket="assets"):
    """Whether the access key, or else an anonymous client, can read the bucket's object."""
    site = Site([server])
    try:
        site.root.must("PUT", bucket, "a")
        if key is not None:
            return {200: True, 403: False}[Caller(site, key, SECRET).status("GET", bucket, "a")]
        connection = site.connection()
        connection.send(connection.head("GET", f"/{bucket}/a", {"host": connection.host}))
        return {200: True, 403: False}[connection.read_answer("GET").status]
    finally:
        site.close()


def records(server, kind):
    return {one.pop("name"): one for one in json.loads(server.admin("/access")[1])[kind]}


def add_key(server, user, key):
    site = Site([server])
    assert site.admin(f"/access/key?user={user}", json.dumps({"access_key": key, "secret_key": SECRET}))[0] == 200


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    folder = tmp_path_factory.mktemp("withdrawals")
    server = Server(folder / "drive", folder / "server.log").start()
    yield server
    server.kill9()


@pytest.fixture
def host(running, tmp_path):
    """What earlier tests have granted is withdrawn."""
    apply(running, tmp_path, PRIVATE)
    return running


def test_a_start_withdraws_what_has_left_the_file_and_restores_what_returns(new_server, tmp_path):
    server, full = new_server(), PUBLIC + user_file("app")
    assert start_with(server, tmp_path, full) == []
    add_key(server, "app", "own-key")
    assert [reads(server, key) for key in (None, "app", "own-key")] == [True] * 3
    for text in ("", "# nothing", "buckets: ["):
        with pytest.raises(NotStarted):
            start_with(server, tmp_path, text)
        server.process = None
    server.flags = ["--buckets", "other"]
    assert reads(server.start()) and reads(server, "app")

    assert start_with(server, tmp_path, "{}") == []
    assert [reads(server, key) for key in (None, "app", "own-key")] == [False] * 3
    assert "provision: withdraw bucket assets: policy" in server.log()
    assert "/provision?key=app&disabled=true" in server.log()
    assert start_with(server, tmp_path, full) == []
    assert [reads(server, key) for key in (None, "app", "own-key")] == [True] * 3

    (tmp_path / "elsewhere").mkdir()
    (tmp_path / "elsewhere/start.yaml").write_text(PRIVATE + user_file("app"))
    admin(server, "provision", "apply", tmp_path / "elsewhere/start.yaml")
    assert (reads(server), reads(server, "app")) == (False, True)
    assert start_with(server, tmp_path, full) == ["bucket assets"]
    assert not reads(server)

    (tmp_path / "renamed.yaml").write_text(PRIVATE)
    server.flags = ["--provision", str(tmp_path / "renamed.yaml")]
    assert not reads(server.restart(), "app")


def test_a_preview_lists_the_withdrawals_and_makes_none(host, tmp_path):
    apply(host, tmp_path, PUBLIC + user_file("shown"))
    lines = ["withdraw bucket assets: policy", "disable key shown", "disable user shown"]
    lines.append('withdraw user shown: policies ["readonly"]')
    assert apply(host, tmp_path, PRIVATE, "--dry-run").splitlines() == [*lines, "Would make 4 changes."]
    assert reads(host) and reads(host, "shown")
    assert apply(host, tmp_path, PRIVATE).splitlines() == [*lines, "Made 4 changes."]
    assert apply(host, tmp_path, PRIVATE) == "Nothing to change.\n"


def test_only_the_files_own_entries_leave_a_list(host, tmp_path):
    admin(host, "user", "set", "ann")
    add_key(host, "ann", "of-ann")
    text = """
        policies: {fence: %s}
        groups: {team: {policies: readonly, identities: 'oidc:group:a'}, fenced: {policies: fence}}
        users: {ann: {policies: [readonly, fence], groups: [team, fenced], subjects: job}}
    """
    apply(host, tmp_path, text % document(deny("DeleteObject")))
    admin(host, "user", "attach", "ann", "writeonly")
    admin(host, "group", "attach", "team", "writeonly")
    admin(host, "group", "admit", "team", "oidc:group:b")
    assert reads(host, "of-ann")
    apply(host, tmp_path, "{}")
    assert records(host, "users")["ann"] == {"policies": ["fence", "writeonly"], "groups": ["fenced"], "subjects": []}
    groups = records(host, "groups")
    assert groups["team"] == {"policies": ["writeonly"], "identities": ["oidc:group:b"]}
    assert groups["fenced"] == {"policies": ["fence"]}
    assert not reads(host, "of-ann")


def test_only_the_files_own_allows_leave_a_bucket_policy(host, tmp_path):
    s3, users = host.client(), ["leaver", "stayer"]
    for name in users:
        admin(host, "user", "set", name)
    granted, denied = allow("GetObject", "shared/*", Principal={"AWS": users}), deny("*", "shared/x", Principal="*")
    foreign = allow("GetObject", "shared/*", Principal={"AWS": "other"})
    apply(host, tmp_path, f"buckets: {{shared: {{policy: {document(granted, denied)}}}}}")
    s3.put_bucket_policy(Bucket="shared", Policy=document(foreign, dict(reversed(granted.items())), denied))
    admin(host, "user", "remove", "leaver")
    apply(host, tmp_path, "buckets: [shared]")
    assert json.loads(s3.get_bucket_policy(Bucket="shared")["Policy"])["Statement"] == [foreign, denied]


@pytest.mark.full
@pytest.mark.apps
@pytest.mark.parametrize("preset", ["read", "download", "public"])
def test_a_policy_that_mc_has_rewritten_keeps_only_what_mc_has_granted(host, tmp_path, preset):
    apply(host, tmp_path, f"buckets: {{mc-{preset}: {{anonymous: {preset}}}}}")
    Mc(Site([host]), tmp_path).text(f"anonymous set download s/mc-{preset}/open/")
    host.client().put_object(Bucket=f"mc-{preset}", Key="open/a")
    assert reads(host, bucket=f"mc-{preset}")
    apply(host, tmp_path, "{}")
    assert not reads(host, bucket=f"mc-{preset}")
    requests = [("GET", "/open/a"), ("GET", ""), ("PUT", "/open/b")]
    assert [send(host.port, method, f"/mc-{preset}{key}").status for method, key in requests] == [200, 403, 403]


def test_a_merged_statement_loses_exactly_the_files_combinations(host, tmp_path):
    def statement(users, actions, keys, condition):
        resources = [f"arn:aws:s3:::merged/{key}" for key in keys]
        more = {"Resource": resources, "Condition": {"Bool": {"aws:SecureTransport": condition}}}
        return {"Effect": "Allow", "Principal": {"AWS": users}, "Action": actions} | more

    def combinations(statements):
        lists = [(one["Principal"]["AWS"], one["Action"], one["Resource"]) for one in statements]
        return sorted(combination for each in lists for combination in itertools.product(*each))

    s3, get, put = host.client(), "s3:GetObject", "s3:PutObject"
    own = statement("ann", "s3:getobject", ["a", "b"], True)
    merged = statement(["bob", "ann"], [put, get], ["c", "b", "a"], ["true"]) | {"Sid": "all"}
    other = statement(["ann"], [get], ["a"], "false")
    apply(host, tmp_path, f"buckets: {{merged: {{policy: {document(own)}}}}}")
    s3.put_bucket_policy(Bucket="merged", Policy=document(merged, other))
    apply(host, tmp_path, "{}")
    *left, last = json.loads(s3.get_bucket_policy(Bucket="merged")["Policy"])["Statement"]
    gone = combinations([statement(["ann"], [get], ["a", "b"], None)])
    assert combinations(left) == [one for one in combinations([merged]) if one not in gone]
    assert last == other and all(one["Condition"] == merged["Condition"] for one in left)


def test_a_smaller_policy_keeps_what_both_grant(host, tmp_path):
    apply(host, tmp_path, "buckets: {assets: {anonymous: public}}")
    assert "withdraw" not in apply(host, tmp_path, PUBLIC)
    assert reads(host)


def test_a_file_of_another_name_withdraws_nothing_of_this_one(host, tmp_path):
    apply(host, tmp_path, PUBLIC + user_file("first"))
    for text, has_access in (PRIVATE + user_file("second"), True), (PRIVATE, False):
        (tmp_path / "part.yaml").write_text(text)
        admin(host, "provision", "apply", tmp_path / "part.yaml")
        assert [reads(host, key) for key in (None, "first", "second")] == [True, True, has_access]


@pytest.mark.parametrize("order", [("one", "two"), ("two", "one")])
def test_what_two_files_declare_stays_until_it_has_left_both(host, tmp_path, order):
    def apply_as(name, text):
        (tmp_path / name).write_text(text)
        return admin(host, "provision", "apply", tmp_path / name)

    def access():
        return [reads(host, key) for key in (None, user, f"own-{user}")]

    user = "both-" + order[0]
    apply_as("one", PUBLIC + user_file(user))
    apply_as("two", "buckets: {assets: {anonymous: download}}\n" + user_file(user))
    add_key(host, user, f"own-{user}")
    assert f"keep user {user}: another file declares it" in apply_as(order[0], "{}")
    assert access() == [True] * 3
    assert send(host.port, "GET", "/assets").status == (200 if order[0] == "one" else 403)
    apply_as(order[1], "{}")
    assert access() == [False] * 3 and records(host, "users")[user]["disabled"]
    apply_as(order[0], PUBLIC + user_file(user))
    assert access() == [True] * 3
    apply_as(order[0], "{}")
    assert access() == [False] * 3 and records(host, "users")[user]["disabled"]


def test_what_an_administrator_has_decided_stands(host, tmp_path):
    for name, before, after in ("blocked", ["disable"], []), ("revived", [], ["enable"]):
        apply(host, tmp_path, user_file(name))
        for command in before:
            admin(host, "user", command, name)
        apply(host, tmp_path, "{}")
        for command in after:
            admin(host, "user", command, name)
        for text in ("{}", user_file(name)):
            apply(host, tmp_path, text)
            assert records(host, "users")[name]["disabled"] == (name == "blocked")

    apply(host, tmp_path, user_file("twin"))
    admin(host, "user", "remove", "twin")
    admin(host, "user", "set", "twin", "readonly")
    add_key(host, "twin", "of-twin")
    apply(host, tmp_path, "{}")
    assert reads(host, "of-twin")


def test_a_conflict_in_an_item_does_not_keep_its_access(new_server, tmp_path):
    server = new_server()
    assert start_with(server, tmp_path, PUBLIC) == []
    assert start_with(server, tmp_path, "buckets: {assets: {storage_class: ABSENT}}") == ["bucket assets"]
    assert not reads(server)


def test_a_host_that_catches_up_only_in_part_restores_no_access(new_server, tmp_path):
    server, first, second = new_server(), PRIVATE, PUBLIC
    assert start_with(server, tmp_path, first) == []
    for text in (second, PRIVATE + user_file("third")):
        (tmp_path / "start.yaml").write_text(text)
        admin(server, "provision", "apply", tmp_path / "start.yaml")
    assert start_with(server, tmp_path, second) == ["bucket assets"]
    assert (reads(server), reads(server, "third")) == (False, True)
    assert start_with(server, tmp_path, first) == []
    assert not reads(server, "third")


@pytest.mark.full
def test_a_host_with_the_old_file_changes_no_access_until_a_rollback(new_role_cluster, tmp_path):
    first, second, _, gateway = new_role_cluster("***g").start().hosts
    old, new = PUBLIC + user_file("old"), PRIVATE + user_file("new")

    def access(host):
        return [reads(host, key) for key in (None, "old", "new")]

    assert start_with(first, tmp_path, old) == start_with(second, tmp_path, old) == []
    assert start_with(first, tmp_path, new) == []
    assert start_with(second, tmp_path, old) == ["user old", "bucket assets"]
    assert access(second) == [False, False, True]
    assert start_with(first, tmp_path, old) == []
    assert access(first) == [True, True, False]
    assert start_with(second, tmp_path, new) == []
    assert start_with(gateway, tmp_path, old) == ["user old", "bucket assets"]
    assert access(gateway) == [False, False, False]
    admin(gateway, "provision", "apply", tmp_path / "start.yaml")
    assert access(gateway) == [True, True, False]


@pytest.mark.full
def test_an_upgrade_adopts_what_the_previous_release_has_provisioned(new_cluster, tmp_path):
    first, *others = start_previous(new_cluster, release(14)).hosts
    buckets = "buckets: {assets: %s, kept: {anonymous: read}, manual: {}}\n"
    assert start_with(first, tmp_path, buckets % "{anonymous: read}" + user_file("app")) == []
    first.client().put_bucket_policy(Bucket="manual", Policy=document(allow("GetObject", "manual/*", Principal="*")))
    first.wrapper = []
    assert start_with(first, tmp_path, buckets % "{}" + user_file("app")) == []
    assert [reads(first, bucket=name) for name in ("assets", "kept", "manual")] == [False, True, True]
    assert reads(first, "app")
    assert start_with(first, tmp_path, "{}") == []
    assert [reads(first, bucket=name) for name in ("kept", "manual")] == [False, True]
    assert records(first, "users")["app"]["disabled"]
    assert level(first) == 14 and not reads(others[0], "app")

    # The records outlast a return to the previous release.
    assert start_with(first, tmp_path, PUBLIC + user_file("late")) == []
    first.wrapper = others[0].wrapper
    assert start_with(first, tmp_path, PRIVATE) == []
    assert reads(first) and reads(first, "late")
    for host in (*others, first):
        switch(host, [])
    assert not reads(first) and not reads(first, "late")


@pytest.mark.parametrize("slip", ["policy", "group", "group's policy"])
def test_a_misspelled_name_ends_no_deny(new_server, tmp_path, slip):
    server = new_server()
    guard = {
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::assets"},
            {"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::assets/*"},
        ],
    }

    def file(name):
        group = {"policies": [name if slip == "group's policy" else "guard"]}
        lists = (
            {"policies": ["readonly", name]} if slip == "policy" else {"groups": [name if slip == "group" else "guard"]}
        )
        return (
            PRIVATE
            + f"policies: {json.dumps({'guard': guard})}\ngroups: {json.dumps({'guard': group})}\n"
            + user_file("app", **lists)
        )

    assert start_with(server, tmp_path, file("guard")) == [] and not reads(server, "app")
    assert start_with(server, tmp_path, file("gaurd")) != [] and not reads(server, "app")
    assert start_with(server, tmp_path, PRIVATE + user_file("app")) == [] and reads(server, "app")
