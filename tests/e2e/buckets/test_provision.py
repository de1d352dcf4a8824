"""--buckets, --provision and `shale admin provision`, against the promises of docs/use/provisioning.md."""

import base64
import json
import re
import types

import pytest
from helpers import wire
from helpers.admin_api import send_locally
from helpers.alerts import assert_fire, scrape
from helpers.console_client import send
from helpers.errors import error_code
from helpers.objects import bucket_names
from helpers.problems import assert_problems
from helpers.provisioning import admin, apply, start_with
from helpers.server import ROOT, NotStarted, Server

APP_SECRET = "app-secret-0123456789"
EXAMPLE = re.search(r"```yaml\n(.*?)```", (ROOT / "docs/use/provisioning.md").read_text(), re.S)[1]
EVERYTHING = ROOT / "tests/fuzz/corpus/provision/everything.yaml"


def status_as(server, access_key, secret_key, method, target):
    client = types.SimpleNamespace(port=server.port, signer=wire.Signer(access_key, secret_key))
    return wire.request(client, method, *target[1:].split("/", 1)).status


def anonymous_status(server, method, target):
    return send(server.port, method, target)[0]


def assert_example_applies(server):
    assert status_as(server, "app", APP_SECRET, "PUT", "/assets/logo") == 200
    assert status_as(server, "app", APP_SECRET, "PUT", "/backups/logo") == 403
    assert (anonymous_status(server, "GET", "/assets/logo"), anonymous_status(server, "GET", "/assets")) == (200, 403)
    assert server.client().get_bucket_versioning(Bucket="backups")["Status"] == "Enabled"


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    folder = tmp_path_factory.mktemp("provision")
    server = Server(folder / "drive", folder / "server.log").start()
    yield server
    server.kill9()


def test_a_start_applies_the_file_once_and_deletes_nothing(new_server, tmp_path):
    file = tmp_path / "shale.yaml"
    file.write_text(EXAMPLE)
    (tmp_path / "secret").write_text(APP_SECRET + "\n")
    flags = ["--provision", str(file), "--buckets", "extra, assets", "--default-ownership", "ObjectWriter"]
    server = new_server(flags=[*flags, "--refuse-unsigned-payload", "--region", "us-east-1"])
    server.environment = {"APP_SECRET_KEY_FILE": str(tmp_path / "secret")}
    server.start()
    assert bucket_names(server) == ["assets", "backups", "extra", "scratch"]
    assert_example_applies(server)
    server.client().put_object(Bucket="extra", Key="public", ACL="public-read")
    assert "nothing to change" not in server.log()

    changes = server.log().count("provision: add")
    assert "provision: nothing to change" in server.restart().log()
    assert (server.log().count("provision: add"), server.log().count("provision: change")) == (changes, 0)

    file.write_text("buckets: [other]")
    assert bucket_names(server.restart()) == ["assets", "backups", "extra", "other", "scratch"]
    assert server.client().head_object(Bucket="assets", Key="logo")
    file.write_text(EXAMPLE)
    assert_example_applies(server.restart())
    assert APP_SECRET not in server.log()


def key_file(secret):
    return f"users: {{app: {{policies: readonly, keys: {{access_key: app, secret_key: {secret}}}}}}}\n"


def signs(server, secret):
    return {404: True, 403: False}[status_as(server, "app", secret, "GET", "/absent/key")]


def test_an_empty_server_does_not_start_with_a_conflict(new_server, tmp_path):
    server = new_server()
    for _ in range(2):
        with pytest.raises(NotStarted, match=r"(?s)status 1.*start.yaml:2: user ann: policies: policy 'absent' does"):
            start_with(server, tmp_path, "buckets: [one]\nusers: {ann: {policies: [absent]}}")
    assert "provision: add" not in server.log()


@pytest.mark.full
def test_an_established_server_skips_conflicting_items_and_alerts(new_server, tmp_path):
    server = new_server()
    assert start_with(server, tmp_path, "buckets: {assets: {anonymous: read}, plain: {versioning: false}}") == []
    healthy, s3 = scrape([server]), server.client()
    s3.delete_bucket_policy(Bucket="assets")
    s3.put_public_access_block(Bucket="assets", PublicAccessBlockConfiguration={"BlockPublicPolicy": True})
    s3.put_bucket_versioning(Bucket="plain", VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(Bucket="plain", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    text = """
        groups: {team: {policies: absent}}
        users: {ann: {groups: team, keys: {access_key: ann, secret_key: long-enough}}, bob: {}}
        buckets:
          assets: {anonymous: read, tags: {a: b}}
          plain: {versioning: false}
          sealed: {encryption: {kms_key: absent}, anonymous: public}
          added: {versioning: true}
    """
    skipped = ["group team", "user ann", "key 1 of user ann", "bucket assets", "bucket plain", "bucket sealed"]
    assert start_with(server, tmp_path, text) == skipped
    assert "start.yaml:5: bucket assets: anonymous: the bucket blocks public policies" in server.log()
    assert bucket_names(server) == ["added", "assets", "plain"]
    assert [user["name"] for user in json.loads(server.admin("/access")[1])["users"]] == ["bob"]
    assert anonymous_status(server, "GET", "/assets/key") == 403
    assert error_code(server.client().get_bucket_tagging, Bucket="assets") == "NoSuchTagSet"
    assert "skipped items of its provisioning file" in server.admin("/cluster")[1]
    assert_fire(["ShaleProvisioningSkipped"], healthy, scrape([server]), tmp_path)
    assert_problems(server, "provisioning_skipped")
    assert start_with(server, tmp_path, "buckets: [assets]") == []


def test_a_slip_in_an_item_cancels_none_of_its_protections(new_server, tmp_path):
    server = new_server()
    text = """
        users:
          app: {policies: [readwrite%s], keys: {access_key: app, secret_key: %s}}
          ann: {policies: [readwrite%s], keys: {access_key: ann, secret_key: long-enough}, disabled: %s}
        buckets: {plain: {encryption: %s}, sealed: {encryption: %s}%s}
    """
    assert start_with(server, tmp_path, text % ("", "old-secret", "", "false", "none", "sse-s3", "")) == []
    typo = "{kms_key: absent}"
    slips = ", nope", "new-secret", ", nope", "true", typo, typo, f", fresh: {{encryption: {typo}}}"
    assert {"user app", "bucket fresh"} < set(start_with(server, tmp_path, text % slips))
    assert bucket_names(server) == ["plain", "sealed"]
    assert (signs(server, "old-secret"), signs(server, "new-secret")) == (False, True)
    assert status_as(server, "ann", "long-enough", "GET", "/absent/key") == 403
    s3 = server.client()
    assert error_code(s3.put_object, Bucket="plain", Key="key", Body=b"secret") == "KMS.NotFoundException"
    assert s3.put_object(Bucket="sealed", Key="key", Body=b"secret")["ServerSideEncryption"] == "AES256"


@pytest.mark.full
def test_no_host_revives_a_rotated_secret(new_role_cluster, tmp_path):
    first, second, _, third = new_role_cluster("***g").start().hosts
    old, new, stale = key_file("old-secret"), key_file("new-secret"), ["key 1 of user app"]
    assert start_with(first, tmp_path, old) == []
    assert start_with(second, tmp_path, new) == []
    for host in (first, third):
        assert start_with(host, tmp_path, old) == stale
        assert (signs(host, "old-secret"), signs(host, "new-secret")) == (False, True)
    assert "has been replaced or deleted" in apply(third, tmp_path, old, status=1)

    def set_by_hand(secret):
        body = json.dumps({"access_key": "app", "secret_key": secret})
        assert send_locally(first, "POST", "/access/key?user=app", body)[0] == 200

    set_by_hand("set-by-hand")
    assert start_with(second, tmp_path, new) == stale
    assert (signs(second, "new-secret"), signs(second, "set-by-hand")) == (False, True)
    set_by_hand("old-secret")
    assert start_with(second, tmp_path, old) == []
    admin(first, "key", "remove", "app")
    assert start_with(second, tmp_path, old) == stale
    assert not signs(second, "old-secret")


def test_an_old_file_does_not_revive_the_secret_of_a_target(running, tmp_path):
    text = "targets: {rotated: {url: {env: URL}, token: %s, max_events: %d}}"
    old, new = ({"URL": f"http://127.0.0.1:1/{path}"} for path in ("old", "new"))
    apply(running, tmp_path, text % ("first", 1), **old)
    apply(running, tmp_path, text % ("second", 1), **new)
    assert "this token was in effect before" in apply(running, tmp_path, text % ("first", 1), status=1, **new)
    assert "this url was in effect before" in apply(running, tmp_path, text % ("second", 1), status=1, **old)
    assert "Made 1 change." in apply(running, tmp_path, text % ("second", 2), **new)


@pytest.mark.full
def test_a_secret_that_looks_like_a_variable_locks_nobody_out(new_server, tmp_path):
    server = new_server()
    with pytest.raises(NotStarted, match="looks like a variable"):
        start_with(server, tmp_path, key_file("$APP_SECRET"))
    assert start_with(server, tmp_path, key_file("{text: $APP_SECRET}")) == []
    assert start_with(server, tmp_path, key_file("$APP_SECRET")) == ["key 1 of user app"]
    assert start_with(server, tmp_path, key_file("$NEW_SECRET")) == ["key 1 of user app"]
    assert (signs(server, "$APP_SECRET"), signs(server, "$NEW_SECRET")) == (True, False)
    assert "_SECRET" not in server.log()


def test_lint_finds_typos_without_the_secrets(running, tmp_path):
    file = tmp_path / "file.yaml"
    text = """
        users: {app: {keys: [{access_key: {env: A}, secret_key: {file: hunter2}}, {access_key: two, secret_key: %s}]}}
        targets:
          hook: {url: {env: C}, token: {env: D}, ca: {file: absent}}
          queue: {url: {env: E}, subject: {env: F}, user: ann, password: {env: G}}
    """
    file.write_text(text % "{env: hunter2}")
    assert "The file is valid" in admin(running, "provision", "lint", file)
    assert "neither A nor A_FILE is set" in admin(running, "provision", "check", file, status=1)
    assert "hunter2" not in admin(running, "provision", "check", file, status=1, A="one")
    (tmp_path / "hunter2").write_text(APP_SECRET)
    assert "hunter2" not in admin(running, "provision", "check", file, status=1, A="one")
    for typo in ("{evn: H}", "{env: $H}", "$H", "short"):
        file.write_text(text % typo)
        assert "file.yaml:2: user app" in admin(running, "provision", "lint", file, status=1)


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (["--buckets", "good,Bad"], "--buckets: bucket Bad: a bucket name has"),
        (["--provision", "absent.yaml"], "cannot read absent.yaml: No such file"),
        (["--provision", "/dev/zero"], "exceeds 3 MiB"),
    ],
)
def test_invalid_flags_are_refused_before_a_drive_is_touched(new_server, flags, message):
    server = new_server(flags=flags)
    with pytest.raises(NotStarted, match=message):
        server.start()
    assert list(server.directories[0].iterdir()) == []


def test_every_setting_reads_back_through_the_api(running):
    variables = {"APP_SECRET_KEY": APP_SECRET}
    assert "The file is valid" in admin(running, "provision", "check", EVERYTHING, **variables)
    preview = admin(running, "provision", "apply", EVERYTHING, "--dry-run", **variables)
    assert "add bucket records: object_lock\n" in preview
    assert "records" not in bucket_names(running)
    assert admin(running, "provision", "apply", EVERYTHING, **variables) == preview.replace("Would make", "Made")
    assert admin(running, "provision", "apply", EVERYTHING, **variables) == "Nothing to change.\n"

    s3, records, site = running.client(), {"Bucket": "records"}, {"Bucket": "site"}
    lock = s3.get_object_lock_configuration(**records)["ObjectLockConfiguration"]
    assert lock["Rule"] == {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 30}}
    assert s3.get_bucket_versioning(**records)["Status"] == "Enabled"
    assert "Status" not in s3.get_bucket_versioning(**site)
    assert s3.put_object(**records, Key="a")["SSEKMSKeyId"].endswith("records")
    assert s3.put_object(**site, Key="a")["ServerSideEncryption"] == "AES256"
    tags = {tag["Key"]: tag["Value"] for tag in s3.get_bucket_tagging(**records)["TagSet"]}
    assert tags == {"country": "no", "version": "1.10", "owner": "Zoë"}
    assert all(s3.get_public_access_block(**records)["PublicAccessBlockConfiguration"].values())
    (rule,) = s3.get_bucket_lifecycle_configuration(**records)["Rules"]
    assert rule["Filter"] == {"And": {"Prefix": "a&b/", "Tags": [{"Key": "kind", "Value": "log"}]}}
    assert rule["Transitions"] == [{"Days": 30, "StorageClass": "GLACIER"}]
    assert s3.get_bucket_cors(**site)["CORSRules"] == [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET", "HEAD"]}]
    (routing,) = s3.get_bucket_website(**site)["RoutingRules"]
    assert routing == {"Condition": {"KeyPrefixEquals": "docs/"}, "Redirect": {"ReplaceKeyPrefixWith": "manual/"}}
    (notification,) = s3.get_bucket_notification_configuration(**site)["QueueConfigurations"]
    assert notification["QueueArn"].endswith(":hook") and notification["Events"] == ["s3:ObjectRemoved:*"]
    assert notification["Filter"]["Key"]["FilterRules"] == [{"Name": "prefix", "Value": "never/"}]
    ownership = s3.get_bucket_ownership_controls(**site)["OwnershipControls"]
    assert ownership == {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
    assert json.loads(running.admin("/buckets/quota?bucket=records")[1])["quota"] == {"bytes": 3 << 29, "objects": 1000}
    assert json.loads(running.admin("/buckets/class?bucket=records")[1])["class"] == "STANDARD_IA"
    users = {user.pop("name"): user for user in json.loads(running.admin("/access")[1])["users"]}
    assert users["job"] == {"policies": [], "groups": [], "subjects": ["repo:org/app:*"], "disabled": True}
    assert [status_as(running, "ann-key", APP_SECRET, "PUT", f"/site/{key}") for key in ("ann/a", "b")] == [200, 403]


@pytest.mark.full
def test_changes_replace_only_what_is_declared(running, tmp_path):
    s3, bucket = running.client(), {"Bucket": "changing"}
    (tmp_path / "cors.json").write_text('{"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}')
    user = "users: {bob: {policies: readonly, keys: {access_key: bob, secret_key: %s}}}\n"
    settings = "{versioning: true, tags: {a: b}, cors: {file: cors.json}}"
    apply(running, tmp_path, user % "first-secret" + f"buckets: {{changing: {settings}}}")
    assert status_as(running, "bob", "first-secret", "GET", "/changing") == 200

    output = apply(running, tmp_path, user % "second-secret" + "buckets: {changing: {versioning: false, tags: none}}")
    expected = ["user bob: key bob", "bucket changing: versioning", "bucket changing: tags"]
    assert output.splitlines() == [*(f"change {subject}" for subject in expected), "Made 3 changes."]
    assert [status_as(running, "bob", key, "GET", "/changing") for key in ("first-secret", "second-secret")] == [
        403,
        200,
    ]
    assert s3.get_bucket_versioning(**bucket)["Status"] == "Suspended"
    assert error_code(s3.get_bucket_tagging, **bucket) == "NoSuchTagSet"
    assert s3.get_bucket_cors(**bucket)["CORSRules"][0]["AllowedMethods"] == ["GET"]


@pytest.mark.full
def test_targets_and_rules_can_be_changed(running, tmp_path):
    text = "targets: {queue: {url: '%s'}}\nbuckets: {watched: {notifications: %s}}"
    rule = "{target: queue, events: 's3:ObjectCreated:*'}"
    apply(running, tmp_path, text % ("http://127.0.0.1:1/a", rule))
    changed = text % ("http://127.0.0.1:1/b", "none")
    expected = ["change target queue", "change bucket watched: notifications"]
    for flags in (["--dry-run"], []):
        assert apply(running, tmp_path, changed, *flags).splitlines()[:-1] == expected
    assert apply(running, tmp_path, changed) == "Nothing to change.\n"
    assert "QueueConfigurations" not in running.client().get_bucket_notification_configuration(Bucket="watched")
    other_type = "targets: {queue: {url: 'nats://127.0.0.1:1', subject: s}}"
    assert "cannot change" in apply(running, tmp_path, other_type, status=1)


@pytest.mark.full
def test_anonymous_levels(running, tmp_path):
    requests = [("GET", "/open/kept"), ("GET", "/open"), ("PUT", "/open/new"), ("DELETE", "/open/new")]
    apply(running, tmp_path, "buckets: [open]")
    running.client().put_object(Bucket="open", Key="kept")
    for level, allowed in {
        "read": "y---",
        "download": "yy--",
        "upload": "--y-",
        "public": "yyyy",
        "none": "----",
    }.items():
        apply(running, tmp_path, f"buckets: {{open: {{anonymous: {level}}}}}")
        assert "".join("y" if anonymous_status(running, *one) < 300 else "-" for one in requests) == allowed, level


def test_a_policy_that_denies_root_does_not_block_provisioning(running, tmp_path):
    deny = {"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::sealed"}}
    apply(running, tmp_path, json.dumps({"buckets": {"sealed": {"policy": deny}}}))
    assert error_code(running.client().get_bucket_tagging, Bucket="sealed") == "AccessDenied"
    assert "Made 1 change." in apply(running, tmp_path, "buckets: {sealed: {tags: {a: b}}}")


def test_a_conflict_with_the_stored_state_changes_nothing(running, tmp_path):
    user = "users: {%s: {keys: {access_key: %s, secret_key: long-enough}}}"
    apply(running, tmp_path, "buckets: {fixed: {object_lock: true, public_access_block: true}}")
    apply(running, tmp_path, user % ("holder", "taken"))
    running.client().create_bucket(Bucket="granted", ObjectOwnership="ObjectWriter", ACL="public-read")
    transition = "{Status: Enabled, Transitions: {Days: 1, StorageClass: STANDARD}}"
    for text, message in [
        ("buckets: {fixed: {object_lock: false}}", "cannot be turned off"),
        ("buckets: {fixed: {versioning: suspended}}", "requires versioning"),
        ("buckets: {fixed: {anonymous: read}}", "blocks public policies"),
        ("buckets: {fixed: {storage_class: ABSENT}}", "ABSENT does not exist"),
        (f"buckets: {{fixed: {{lifecycle: [{transition}]}}}}", "cannot transition to STANDARD"),
        ("buckets: {granted: {ownership: BucketOwnerEnforced}}", "ACL has grants"),
        ("buckets: {fixed: {encryption: {kms_key: absent}}}", "KMS key absent does not exist"),
        ("buckets: {fixed: {notifications: {target: absent, events: 's3:ObjectCreated:*'}}}", "target absent does"),
        ("users: {new: {groups: [absent]}}", "group 'absent' does not exist"),
        (user % ("new", "taken"), "belongs to the user holder"),
        (user % ("new", "e2e-access-key"), "root access key"),
    ]:
        output = apply(running, tmp_path, "groups: [untouched]\n" + text, status=1)
        assert "file.yaml:2: " in output and message in output
    assert "untouched" not in running.admin("/access")[1]


def test_a_request_cannot_read_the_files_or_variables_of_the_server(running, tmp_path):
    (tmp_path / "secret").write_text(APP_SECRET)
    for reference in (f"{{file: {tmp_path}/secret}}", "{env: PATH}"):
        text = f"users: {{eve: {{keys: {{access_key: eve, secret_key: {reference}}}}}}}"
        body = {"file": "f", "inputs": {"file:f": base64.b64encode(text.encode()).decode()}}
        response = send_locally(running, "POST", "/provision", json.dumps(body))
        assert response.status == 400 and b"the request lacks" in response.body


@pytest.mark.full
def test_all_hosts_of_a_cluster_start_with_the_file(new_cluster, tmp_path):
    (tmp_path / "shale.yaml").write_text(EXAMPLE)
    (tmp_path / "cluster-secret").write_text("s" * 32 + "\n")
    cluster = new_cluster(3, drives=1, flags=["--provision", str(tmp_path / "shale.yaml")])
    for host in cluster.hosts:
        host.environment = {"APP_SECRET_KEY": APP_SECRET, "SHALE_CLUSTER_SECRET_FILE": str(tmp_path / "cluster-secret")}
    for host in cluster.start().hosts:
        assert_example_applies(host)

    # The first host starts alone, and the quorum arrives after a step's timeout would have passed.
    cluster.kill9()
    for host in cluster.hosts:
        host.flags += ["--buckets", "late"]
    for host in cluster.start(order=[2, 0], pause=11).hosts[::2]:
        assert "late" in bucket_names(host)
    assert "provision: nothing to change" in cluster.hosts[1].start().log()
    assert_example_applies(cluster.hosts[1])
