"""Replication rules through the S3 API, mc and provisioning files, against docs/reference/replication.md."""

import contextlib
import itertools
import json
import types

import botocore.exceptions
import pytest
from helpers import wire
from helpers.access_site import Site, allow
from helpers.clients import Mc
from helpers.errors import error_code
from helpers.importing import run_import
from helpers.mc_requests import call, secretly
from helpers.provisioning import admin, apply
from helpers.replicating import CREDENTIALS
from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY, Server
from helpers.users import read_pair
from helpers.wire import eventually

ON, OFF = {"Status": "Enabled"}, {"Status": "Disabled"}
ROLE = "arn:aws:iam::123456789012:role/replication"
NUMBERS = itertools.count()
SECONDS_MAX = 30


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("sites")
    pair = [Server(folder / name, folder / f"{name}.log") for name in ("source", "target")]
    for one in pair:
        one.directories[0].mkdir()
        one.start()
    yield pair
    for one in pair:
        one.kill9()


class Pair:
    """A new bucket, and the name of a bucket on another server."""

    def __init__(self, source, target):
        self.source, self.target = source, target
        self.s3, self.remote = source.client(), target.client()
        self.bucket = f"source-{next(NUMBERS)}"
        self.copy = f"copy-of-{self.bucket}"
        self.url = f"{target.url}/{self.copy}"
        self.arn = f"arn:aws:s3:::{self.copy}"
        self.s3.create_bucket(Bucket=self.bucket)

    def define(self, *flags, url=None):
        admin(self.source, "replication", "add", self.bucket, url or self.url, *flags, **CREDENTIALS)

    def targets(self):
        return json.loads(self.source.admin(f"/replication?bucket={self.bucket}")[1])["targets"]

    def rule(self, name, priority, selection, **more):
        rule = {"ID": name, "Priority": priority, "Filter": selection, "DeleteMarkerReplication": OFF}
        return rule | ON | {"Destination": {"Bucket": self.arn}} | more

    def put(self, *rules):
        configuration = {"Role": ROLE, "Rules": list(rules)}
        self.s3.put_bucket_replication(Bucket=self.bucket, ReplicationConfiguration=configuration)

    def get(self):
        return self.s3.get_bucket_replication(Bucket=self.bucket)["ReplicationConfiguration"]

    def write(self, *keys, **more):
        for key in keys:
            self.s3.put_object(Bucket=self.bucket, Key=key, Body=b"data", **more)

    def copied(self):
        """The objects at the target, once nothing is pending."""
        assert eventually(lambda: [one["drained"] for one in self.targets()] == [True], SECONDS_MAX), self.targets()
        return {one["Key"]: one for one in self.remote.list_objects_v2(Bucket=self.copy).get("Contents", [])}


@pytest.fixture
def pair(servers):
    return Pair(*servers)


def add_user(server, name, policy):
    """Its access key and secret key."""
    admin(server, "user", "set", name, policy)
    keys = read_pair(
        "\n".join(line for line in admin(server, "key", "add", name).splitlines() if line.startswith("AWS_"))
    )
    return keys["AWS_ACCESS_KEY_ID"], keys["AWS_SECRET_ACCESS_KEY"]


def refusal(call, *arguments, **named):
    with pytest.raises(botocore.exceptions.ClientError) as raised:
        call(*arguments, **named)
    return "{Code}: {Message}".format(**raised.value.response["Error"])


# --- the S3 API ---


def test_the_change_that_takes_a_version_out_of_its_rule_is_sent(pair):
    pair.define("--no-rule")
    pair.put(pair.rule("public", 1, {"Tag": {"Key": "t", "Value": "public"}}))
    pair.write("withdrawn", Tagging="t=public")
    pair.write("never", Tagging="t=other")
    assert list(pair.copied()) == ["withdrawn"]
    private = [{"Key": "t", "Value": "private"}]
    for key in ("withdrawn", "never"):
        pair.s3.put_object_tagging(Bucket=pair.bucket, Key=key, Tagging={"TagSet": private})
    assert list(pair.copied()) == ["withdrawn"]
    assert pair.remote.get_object_tagging(Bucket=pair.copy, Key="withdrawn")["TagSet"] == private


@pytest.mark.parametrize("modifications", [ON, OFF], ids=["enabled", "disabled"])
def test_changes_of_replicas_are_sent_unless_the_rule_disables_that(pair, modifications):
    pair.define("--no-rule")
    criteria = {"ReplicaModifications": modifications}
    pair.put(pair.rule("back", 1, {}, SourceSelectionCriteria=criteria, ExistingObjectReplication=ON))
    admin(pair.target, "replication", "add", pair.copy, f"{pair.source.url}/{pair.bucket}", **CREDENTIALS)
    pair.remote.put_object(Bucket=pair.copy, Key="replica", Body=b"data")
    pair.write("original")
    assert eventually(lambda: wire.request(pair.source, "HEAD", pair.bucket, "replica").status == 200, SECONDS_MAX)
    assert set(pair.copied()) == {"original", "replica"}
    tags = [{"Key": "changed", "Value": "here"}]
    for key in ("replica", "original"):
        pair.s3.put_object_tagging(Bucket=pair.bucket, Key=key, Tagging={"TagSet": tags})
    arrived = {key: pair.remote.get_object_tagging(Bucket=pair.copy, Key=key)["TagSet"] for key in pair.copied()}
    assert arrived == {"original": tags, "replica": tags if modifications == ON else []}
    assert pair.remote.head_object(Bucket=pair.copy, Key="replica")["ReplicationStatus"] == "COMPLETED"
    admin(pair.source, "replication", "resync", pair.bucket)
    assert eventually(lambda: pair.remote.get_object_tagging(Bucket=pair.copy, Key="replica")["TagSet"] == tags, 30)


@pytest.mark.parametrize("switched_off_by", ["block", "ownership"])
def test_a_grant_that_the_source_ignores_does_not_open_the_replica(pair, switched_off_by):
    def set_ownership(s3, bucket, ownership):
        s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": ownership}]})

    pair.remote.create_bucket(Bucket=pair.copy, ObjectOwnership="ObjectWriter")
    set_ownership(pair.s3, pair.bucket, "ObjectWriter")
    pair.write("key", ACL="public-read")
    if switched_off_by == "block":
        pair.s3.put_public_access_block(Bucket=pair.bucket, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    else:
        set_ownership(pair.s3, pair.bucket, "BucketOwnerEnforced")
    pair.define()
    assert list(pair.copied()) == ["key"]
    assert [one["Grantee"]["Type"] for one in pair.remote.get_object_acl(Bucket=pair.copy, Key="key")["Grants"]] == [
        "CanonicalUser"
    ]


def test_a_grant_reaches_the_user_of_that_name_at_the_target_unless_its_own_was_removed(pair):
    pair.remote.create_bucket(Bucket=pair.copy, ObjectOwnership="ObjectWriter")
    ownership = {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
    pair.s3.put_bucket_ownership_controls(Bucket=pair.bucket, OwnershipControls=ownership)
    for host, name in itertools.product((pair.source, pair.target), ("grantee", "leaver")):
        admin(host, "user", "set", name)
    pair.write("key", GrantRead="id=grantee, id=leaver")
    admin(pair.source, "user", "remove", "leaver")
    admin(pair.source, "user", "set", "leaver")
    pair.define()
    assert list(pair.copied()) == ["key"]
    grants = pair.remote.get_object_acl(Bucket=pair.copy, Key="key")["Grants"]
    assert [one["Grantee"]["ID"] for one in grants] == ["grantee"]


def test_rules_are_returned_as_put_and_select_what_is_sent(pair):
    pair.define("--no-rule")
    assert error_code(pair.get) == "ReplicationConfigurationNotFoundError"
    pair.write("new/old", "all/old")
    tags = [{"Key": "b", "Value": "2"}, {"Key": "a", "Value": "1"}]
    rules = [
        pair.rule("new", 1, {"Prefix": "new/"}, Destination={"Bucket": pair.arn, "StorageClass": "STANDARD_IA"}),
        pair.rule("all", 9, {"Prefix": "all/"}, ExistingObjectReplication=ON, DeleteMarkerReplication=ON),
        pair.rule("tagged", 3, {"And": {"Prefix": "t/", "Tags": tags}}),
        pair.rule("off", 4, {}, **OFF, SourceSelectionCriteria={"ReplicaModifications": ON}),
    ]
    pair.put(*rules)
    assert pair.get() == {"Role": ROLE, "Rules": rules}
    pair.write("new/a", "all/gone", "other")
    pair.write("t/both", Tagging="a=1&b=2&c=3")
    pair.write("t/one", Tagging="a=1")
    for key in ("new/a", "all/gone"):
        pair.s3.delete_object(Bucket=pair.bucket, Key=key)
    copied = pair.copied()
    assert set(copied) == {"new/a", "all/old", "t/both"}
    assert copied["new/a"]["StorageClass"] == "STANDARD_IA"

    assert pair.s3.delete_bucket_replication(Bucket=pair.bucket)["ResponseMetadata"]["HTTPStatusCode"] == 204
    assert error_code(pair.get) == "ReplicationConfigurationNotFoundError"
    assert [(one["url"], one["rules"]) for one in pair.targets()] == [(pair.url, [])]


def test_the_first_schema_and_the_rules_of_the_admin_command(pair):
    pair.define("--prefix", "admin/")
    [made] = pair.get()["Rules"]
    assert (made["Filter"], made["ExistingObjectReplication"]) == ({"Prefix": "admin/"}, ON)
    assert made["Destination"]["Bucket"] == f"arn:minio:replication::{pair.targets()[0]['id']}:{pair.copy}"
    pair.put(made)
    assert pair.get()["Rules"] == [made]

    old = {"Prefix": "old/", "Destination": {"Bucket": pair.arn}} | ON
    pair.put(old)
    assert pair.get()["Rules"] == [old | {"ID": "rule-1"}]
    pair.define("--prefix", "admin/")
    mixed = pair.get()["Rules"]
    assert [(one["Filter"]["Prefix"], one["DeleteMarkerReplication"]) for one in mixed] == [
        ("old/", ON),
        ("admin/", ON),
    ]
    pair.put(*mixed)


def test_an_invalid_document_changes_nothing(pair):
    good = pair.rule("good", 1, {})
    assert "shale admin replication add" in refusal(pair.put, good)
    pair.define("--no-rule")
    pair.put(good)
    for destination, words in [
        ({"Bucket": "arn:aws:s3:::unknown"}, "InvalidRequest: arn:aws:s3:::unknown is not a replication target"),
        ({"Bucket": f"arn:minio:replication::wrong:{pair.copy}"}, "is not a replication target"),
        ({"Bucket": pair.copy}, "InvalidArgument: Invalid bucket ARN"),
        ({"Bucket": pair.arn, "StorageClass": "cold"}, "InvalidStorageClass"),
        ({"Bucket": pair.arn, "ReplicationTime": ON | {"Time": {"Minutes": 15}}}, "NotImplemented"),
    ]:
        assert words in refusal(pair.put, pair.rule("a", 1, {}), pair.rule("b", 2, {}, Destination=destination))
    assert "too large" in refusal(pair.put, *(pair.rule(str(i), i, {"Prefix": 1000 * "x"}) for i in range(100)))
    assert pair.get()["Rules"] == [good]

    pair.s3.delete_bucket_replication(Bucket=pair.bucket)
    pair.s3.put_bucket_versioning(Bucket=pair.bucket, VersioningConfiguration={"Status": "Suspended"})
    assert "InvalidRequest: Versioning must be 'Enabled'" in refusal(pair.put, good)


def test_a_bucket_name_of_two_targets_is_ambiguous(pair):
    pair.define("--no-rule")
    pair.put(pair.rule("a", 1, {}))
    pair.define("--no-rule", url=f"{pair.source.url}/{pair.copy}")
    assert "Several targets" in refusal(pair.put, pair.rule("a", 1, {}))
    pair.put(*pair.get()["Rules"])
    assert [len(one["rules"]) for one in pair.targets()] == [1, 0]


def test_only_an_administrator_replicates_permanent_deletions(pair, tmp_path):
    def put(keys, *rules):
        body = "".join(
            f"<Rule><Priority>{priority}</Priority><Status>Enabled</Status><Filter><Prefix>{prefix}</Prefix></Filter>"
            f"<Destination><Bucket>{pair.arn}</Bucket></Destination><DeleteReplication><Status>{status}</Status>"
            "</DeleteReplication><DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication></Rule>"
            for priority, (prefix, status) in enumerate(rules)
        )
        body = f"<ReplicationConfiguration>{body}</ReplicationConfiguration>".encode()
        caller = types.SimpleNamespace(port=pair.source.port, signer=wire.Signer(*keys))
        return wire.request(caller, "PUT", pair.bucket, query=[("replication", "")], body=body).status

    (tmp_path / "policy").write_text(
        json.dumps({"Statement": [{"Effect": "Allow", "Action": ["admin:*", "s3:*"], "Resource": "*"}]})
    )
    admin(pair.source, "policy", "set", "everything", tmp_path / "policy")
    writer, administrator = add_user(pair.source, "writer", "readwrite"), add_user(pair.source, "chief", "everything")
    pair.define("--no-rule")
    guarded = [("", "Enabled"), ("keep/", "Disabled")]
    assert put(writer, ("", "Disabled")) == 200
    assert put(writer, *guarded) == 403
    assert put(administrator, *guarded) == 200
    assert put(writer, *guarded) == 200
    assert put(writer, guarded[0]) == 403
    assert [rule["deletions"] for rule in pair.targets()[0]["rules"]] == [False, True]
    assert put(writer, guarded[1]) == 200


def test_an_import_reports_the_rules_that_it_does_not_copy(pair):
    pair.define()
    output = run_import(pair.source.url, pair.target, pair.bucket, "--dry-run", status=3)
    assert "replication rules are not copied" in output and "shale admin replication add" in output


# --- provisioning ---

FILE = """
buckets:
  {bucket}:
    replication:
      - target: {url}
        access_key: {{env: SHALE_TARGET_ACCESS_KEY}}
        secret_key: {{env: SHALE_TARGET_SECRET_KEY}}
        {more}
"""


def test_a_file_is_idempotent_and_reports_drift(pair, tmp_path):
    more = "rate_limit: 1MiB\n        rules: [{prefix: a/, deletions: true}, {tags: {k: v}}]"
    text = FILE.format(bucket=pair.bucket, url=pair.url, more=more)
    subject = f"bucket {pair.bucket}: replication to {pair.url}"
    pair.write("a/1", "b/1")
    pair.write("b/2", Tagging="k=v")
    wrong = apply(pair.source, tmp_path, text, status=1, **CREDENTIALS | {"SHALE_TARGET_SECRET_KEY": "wrong-secret"})
    assert subject in wrong and "wrong-secret" not in wrong
    assert f"add {subject}" in apply(pair.source, tmp_path, text, "--dry-run", **CREDENTIALS)
    assert pair.targets() == [] and "Status" not in pair.s3.get_bucket_versioning(Bucket=pair.bucket)

    assert f"add {subject}" in apply(pair.source, tmp_path, text, **CREDENTIALS)
    assert set(pair.copied()) == {"a/1", "b/2"}
    assert pair.targets()[0]["bytes_per_second"] == 1 << 20
    declared = pair.get()
    pair.put(*declared["Rules"][::-1], pair.rule("extra", 50, {}))
    assert f"change {subject}" in apply(pair.source, tmp_path, text, "--dry-run", **CREDENTIALS)
    assert f"change {subject}" in apply(pair.source, tmp_path, text, **CREDENTIALS)
    assert pair.get() == declared
    assert subject not in apply(pair.source, tmp_path, text, **CREDENTIALS)

    apply(pair.source, tmp_path, FILE.format(bucket=pair.bucket, url=pair.url, more="rules: none"), **CREDENTIALS)
    assert [one["rules"] for one in pair.targets()] == [[]]


def test_an_old_file_does_not_bring_back_former_credentials(pair, tmp_path):
    text = FILE.format(bucket=pair.bucket, url=pair.url, more="")
    rotated = dict(zip(CREDENTIALS, add_user(pair.target, f"user-of-{pair.bucket}", "readwrite"), strict=True))
    apply(pair.source, tmp_path, text, **CREDENTIALS)
    apply(pair.source, tmp_path, text, **rotated)
    refused = apply(pair.source, tmp_path, text, status=1, **CREDENTIALS)
    assert "replication set --new-credentials" in refused and SECRET_KEY not in refused
    respelled = FILE.format(bucket=pair.bucket, url=f"{pair.url}/", more="")
    assert "--new-credentials" in apply(pair.source, tmp_path, respelled, status=1, **CREDENTIALS)
    assert "replication to" not in apply(pair.source, tmp_path, text, **rotated)

    admin(pair.source, "replication", "set", pair.bucket, "--new-credentials", **CREDENTIALS)
    assert "replication to" not in apply(pair.source, tmp_path, text, **CREDENTIALS)
    apply(pair.source, tmp_path, text, status=1, **rotated)
    admin(pair.source, "replication", "remove", pair.bucket)
    assert "add bucket" in apply(pair.source, tmp_path, text, **rotated)


def test_an_invalid_file_is_refused_without_contact(servers, tmp_path):
    admin(servers[0], "provision", "lint", ROOT / "tests/fuzz/corpus/provision/replication.yaml")
    url = f"{servers[1].url}/unused"
    for target, more, words in [
        (servers[1].url, "", "must end with the name of a bucket"),
        (url.replace("//", "//key:hidden@"), "", "use access_key and secret_key"),
        (url, "rate_limit: 1KiB", "at least 64 KiB"),
        (url, "rules: [{prefx: a}]", "prefx"),
        (url, "rules: [{tags: {a: b}, deletions: true}]", "a rule with tags"),
        (url, "rules:", "expected a list of rules"),
        (url, "\n    versioning: false", "requires versioning"),
        (url, f"\n      - {{target: '{url}', access_key: a, secret_key: b}}", "listed twice"),
    ]:
        output = apply(
            servers[0], tmp_path, FILE.format(bucket="never", url=target, more=more), status=1, **CREDENTIALS
        )
        assert words in output and "hidden" not in output
    assert wire.request(servers[0], "HEAD", "never").status == 404


def test_a_server_starts_while_its_target_is_down(new_server, tmp_path):
    target = new_server()
    target.start()
    target.stop()
    (tmp_path / "file.yaml").write_text(FILE.format(bucket="photos", url=f"{target.url}/photos", more=""))
    source = new_server(flags=["--provision", tmp_path / "file.yaml"])
    source.environment = CREDENTIALS
    source.start()
    source.client().put_object(Bucket="photos", Key="early", Body=b"data")
    assert eventually(lambda: "provision: not applied yet" in source.log(), SECONDS_MAX)
    assert "provision-replication" in admin(source, "tasks")
    target.start()
    assert eventually(lambda: wire.request(target, "GET", "photos", "early").body == b"data", SECONDS_MAX)
    source.stop()


# --- mc ---


def with_keys(url, access_key=ACCESS_KEY, secret_key=SECRET_KEY):
    return url.replace("//", f"//{access_key}:{secret_key}@")


def test_a_target_reads_back_as_given_until_it_is_changed_elsewhere(pair):
    given = {"endpoint": pair.target.url.removeprefix("http://"), "targetbucket": pair.copy, "type": "replication"}
    given |= {"region": "", "path": "on", "disableProxy": False, "healthCheckDuration": 30 * 10**9}
    keys = {"credentials": {"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}}
    with contextlib.closing(Site([pair.source])) as site:

        def shown():
            return call(site.root, "GET", "list-remote-targets", bucket=pair.bucket)[1][0]

        assert secretly(site.root, "PUT", "set-remote-target", given | keys, bucket=pair.bucket)[0] == 200
        assert site.admin(f"/replication/set?bucket={pair.bucket}&paused=true")[0] == 200
        assert shown().items() >= (given | {"credentials": {"accessKey": ACCESS_KEY}}).items()
        for change, status in ({"annotation": "a" * 512}, 400), ({"region": "eu-west-1"}, 200):
            assert site.admin(f"/replication/set?bucket={pair.bucket}", json.dumps(change))[0] == status
        assert shown()["region"] == "eu-west-1"


def test_only_the_targets_that_minios_api_created_end_with_the_configuration(pair):
    given = {"endpoint": pair.target.url.removeprefix("http://"), "type": "replication"}
    given["credentials"] = {"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}
    keys = {"access_key": ACCESS_KEY, "secret_key": SECRET_KEY}
    with contextlib.closing(Site([pair.source])) as site:

        def add_as_shale(url, **more):
            assert site.admin(f"/replication/add?bucket={pair.bucket}&target={url}", json.dumps(keys | more))[0] == 200

        def left_by(caller):
            caller.must("DELETE", pair.bucket, query={"replication": ""})
            return {one["targetbucket"] for one in call(site.root, "GET", "list-remote-targets", bucket=pair.bucket)[1]}

        both = {pair.copy, f"{pair.copy}-mc"}
        add_as_shale(pair.url)
        for name in both:
            body = given | {"targetbucket": name}
            assert secretly(site.root, "PUT", "set-remote-target", body, bucket=pair.bucket)[0] == 200
        add_as_shale(f"{pair.url}-mc", region="eu-west-1")
        assert left_by(site.user(allow("*"))) == both
        assert left_by(site.root) == {pair.copy}


@pytest.fixture
def mc(pair, tmp_path):
    return Mc(types.SimpleNamespace(hosts=[pair.source]), tmp_path)


@pytest.mark.full
@pytest.mark.apps
def test_mc_manages_rules_and_targets(pair, mc):
    at, remote = f"s/{pair.bucket}", f"--remote-bucket {with_keys(pair.url)}"
    pair.write("a/old", "other")
    mc.text(f"replicate add {at}/a/ {remote} --id one --priority 1 --bandwidth 8Mi")
    mc.text(f"replicate add {at} {remote} --id two --priority 2 --tags k=v&l=w --replicate existing-objects")
    pair.write("tagged", Tagging="k=v&l=w")
    assert set(pair.copied()) == {"a/old", "tagged"}
    listing = mc.text(f"replicate ls {at}")
    assert all(word in listing for word in (pair.url.removeprefix("http://"), "Prefix: a/", "Tags: k=v&l=w"))
    status = mc.text(f"replicate status {at}")
    assert "online" in status and "offline" not in status
    assert mc.json(f"replicate backlog {at}") == []

    mc.text(f"replicate update {at} --id two --state disable")
    assert [(rule["id"], rule["enabled"]) for rule in pair.targets()[0]["rules"]] == [("two", False), ("one", True)]
    limit = pair.targets()[0]["bytes_per_second"]
    mc.text(f"replicate update {at} --id two {remote} --bandwidth 16Mi")
    assert pair.targets()[0]["bytes_per_second"] == 2 * limit

    version = pair.remote.head_object(Bucket=pair.copy, Key="a/old")["VersionId"]
    arn = pair.get()["Rules"][0]["Destination"]["Bucket"]
    mc.text(f"replicate resync start {at} --remote-bucket {arn}")
    assert eventually(lambda: "Completed" in mc.text(f"replicate resync status {at}"), SECONDS_MAX)
    assert pair.remote.head_object(Bucket=pair.copy, Key="a/old")["VersionId"] == version

    before, exported = pair.get(), mc.text(f"replicate export {at}")
    mc.text(f"replicate update {at} --id two --state enable")
    assert pair.get() != before
    mc.text(f"replicate import {at}", given=exported)
    assert pair.get() == before
    assert "another rule uses it" in mc.error(f"replicate rm {at} --id two")
    assert [rule["id"] for rule in pair.targets()[0]["rules"]] == ["one"]
    other = with_keys(f"{pair.url}-2")
    mc.text(f"replicate add {at} --remote-bucket {other} --id three --priority 3")
    mc.text(f"replicate rm {at} --id three")
    assert [one["url"] for one in pair.targets()] == [pair.url]
    mc.text(f"replicate rm {at} --all --force")
    assert pair.targets() == []


@pytest.mark.full
@pytest.mark.apps
def test_mc_keeps_the_prefix_of_the_first_schema(pair, mc):
    pair.define("--no-rule")
    pair.put({"ID": "old", "Prefix": "public/", "Destination": {"Bucket": pair.arn}} | ON)
    mc.text(f"replicate add s/{pair.bucket}/new/ --remote-bucket {with_keys(pair.url)} --priority 1")
    rules = [(rule["prefix"], rule["delete_markers"], rule["deletions"]) for rule in pair.targets()[0]["rules"]]
    assert rules == [("public/", True, False), ("new/", True, True)]


@pytest.mark.full
@pytest.mark.apps
def test_mc_shows_failures(pair, mc):
    pair.define("--no-rule")
    pair.put(pair.rule("a", 1, {}, Destination={"Bucket": pair.arn, "StorageClass": "MISSING"}))
    pair.write("one", "two")
    at = f"s/{pair.bucket}"
    assert eventually(
        lambda: {one["object"] for one in mc.json(f"replicate backlog {at}")} == {"one", "two"}, SECONDS_MAX
    )
    metrics = mc.json(f"replicate status {at}")[0]["replicationstats"]["currStats"]
    assert (metrics["queued"]["curr"], metrics["failed"]["totals"]["count"]) == ({"count": 2, "bytes": 8}, 2)


@pytest.mark.full
@pytest.mark.apps
def test_mc_is_refused_what_shale_cannot_honour(pair, mc):
    at, remote = f"s/{pair.bucket}", f"--remote-bucket {with_keys(pair.url)}"
    addition = f"replicate add {at} --id one --priority 1"
    for option in ("--sync", "--healthcheck-seconds 5", "--path off"):
        assert f"does not support {option.split()[0]}" in mc.error(f"{addition} {remote} {option}")
    assert "cannot add the target" in mc.error(
        f"{addition} --remote-bucket {with_keys(pair.url, secret_key='mistaken')}"
    )
    user, password = add_user(pair.source, "operator", "readwrite")
    assert "admin:*" in mc.error(f"{addition} {remote}", user=user, password=password)
    assert pair.targets() == []

    mc.text(f"{addition} {remote}")
    update = f"replicate update {at} --id one"
    for option in ("--sync", "--proxy"):
        assert f"does not support {option}" in mc.error(f"{update} {remote} {option} enable")
    moved = with_keys(f"{pair.source.url}/{pair.copy}")
    assert "cannot change the address" in mc.error(f"{update} --remote-bucket {moved}")
    arn = pair.get()["Rules"][0]["Destination"]["Bucket"]
    assert "--older-than" in mc.error(f"replicate resync start {at} --remote-bucket {arn} --older-than 1d")
    done = mc.run(f"--json replicate backlog {at} --full")
    assert "does not support" in done.stdout + done.stderr, done
