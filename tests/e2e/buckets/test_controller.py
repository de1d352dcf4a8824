"""`shale controller` between a mock of Kubernetes and a real Shale, against docs/use/kubernetes-buckets.md."""

import base64
import concurrent.futures
import itertools
import json
import shutil
import subprocess
import types
import urllib.parse

import pytest
from helpers import wire
from helpers.admin_api import send_locally
from helpers.certificates import Authority
from helpers.console_client import send
from helpers.kube_api import KubeApi
from helpers.names import unique
from helpers.provisioning import admin, apply
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY, Server
from helpers.wire import eventually

READY = "Provisioned"
REGION = "eu-test-1"


@pytest.fixture(scope="module")
def shale(tmp_path_factory):
    folder = tmp_path_factory.mktemp("controller")
    server = Server(folder / "drive", folder / "server.log", ["--region", REGION])
    server.signer = wire.Signer(ACCESS_KEY, SECRET_KEY, REGION)
    yield server.start()
    server.stop()


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    authority = Authority(tmp_path_factory.mktemp("kubernetes"))
    return authority.certificate, *authority.give("api", 1)


class Site:
    """A Kubernetes cluster with its controllers. The tests share one Shale, as several clusters can."""

    def __init__(self, shale, certificates, folder):
        self.shale, self.folder, self.controllers = shale, folder, []
        self.api = KubeApi(*certificates[1:])
        self.name = unique("bucket")
        shutil.copy(certificates[0], folder / "ca.crt")
        (folder / "token").write_text(self.api.token)

    def start(self, *flags):
        command = [BINARY, "controller", "--endpoint", self.shale.url, "--resync", "3600"]
        command += ["--kubernetes", f"https://127.0.0.1:{self.api.server_port}", "--service-account", self.folder]
        command += ["--admin-address", f"127.0.0.1:{self.shale.admin_port}", *flags]
        variables = {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
        with open(self.folder / "controller.log", "ab") as log:
            starts = self.log().count("controller: started")
            self.controllers.append(subprocess.Popen(command, env=variables, stderr=log))
        assert eventually(lambda: self.log().count("controller: started") > starts, 60, 0.01), self.log()
        return self

    def stop(self):
        running, self.controllers = self.controllers, []
        for controller in running:
            controller.terminate()
        assert [controller.wait(60) for controller in running] == [0] * len(running), self.log()

    def log(self):
        return (self.folder / "controller.log").read_text()

    def condition(self, *key):
        """Of the current generation."""
        resource = self.api.get(*key)
        status = resource.get("status", {})
        return status["conditions"][0] if status.get("observedGeneration") == resource["metadata"]["generation"] else {}

    def expect(self, reason, *key):
        assert eventually(lambda: self.condition(*key).get("reason") == reason, 60, 0.01), self.log()
        condition = self.condition(*key)
        assert condition["status"] == str(reason == READY)
        return condition["message"]

    def bucket(self, namespace, reason=READY, name=None, **spec):
        self.api.apply("buckets", namespace, name or self.name, **spec)
        return self.expect(reason, "buckets", namespace, name or self.name)

    def access(self, namespace, reason=READY, name="app", **spec):
        self.api.apply("bucketaccesses", namespace, name, **{"bucket": self.name, "access": "ReadWrite"} | spec)
        self.expect(reason, "bucketaccesses", namespace, name)
        return self.secret(namespace, name)

    def secret(self, namespace, name="app"):
        data = (self.api.get("secrets", namespace, name) or {}).get("data", {})
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def request(self, secret, method, key=None, bucket=None, **more):
        signer = wire.Signer(secret["AWS_ACCESS_KEY_ID"], secret["AWS_SECRET_ACCESS_KEY"], secret["AWS_REGION"])
        client = types.SimpleNamespace(port=self.shale.port, signer=signer)
        return wire.request(client, method, bucket or self.name, key, **more)

    def status(self, *arguments, **more):
        return self.request(*arguments, **more).status

    def is_revoked(self, secret):
        return self.request(secret, "GET", "object").code == "InvalidAccessKeyId"

    def credentials(self, namespace):
        """How many users, policies, keys and grants Shale has for a namespace."""
        access, tenants = (json.loads(self.shale.admin(path)[1]) for path in ("/access", "/tenants"))
        lists = [[one["name"] for one in access["users"]], access["policies"], [one["user"] for one in access["keys"]]]
        lists.append([f"tenant-{one['tenant']}-" for one in tenants["grants"]])
        return [sum(name.startswith(f"tenant-{namespace}-") for name in names) for names in lists]


@pytest.fixture
def site(shale, certificates, tmp_path):
    site = Site(shale, certificates, tmp_path)
    try:
        yield site
    finally:
        site.stop()
        site.api.close()


def test_an_application_gets_its_bucket_and_nothing_else(site, shale):
    site.start("--bucket-quota", "1Gi").bucket("shop")
    secret = site.access("shop")
    expected = {"AWS_ENDPOINT_URL": shale.url, "AWS_REGION": REGION, "BUCKET_NAME": site.name, "BUCKET_PREFIX": ""}
    assert expected.items() <= secret.items()
    assert site.status(secret, "PUT", "object", body=b"data") == 200
    assert site.request(secret, "GET", "object").body == b"data"
    assert site.request(secret, "GET", query=[("location", "")]).body.count(REGION.encode()) == 1
    assert json.loads(shale.admin(f"/buckets/quota?bucket={site.name}")[1])["quota"]["bytes"] == 1 << 30

    other = f"{site.name}-2"
    assert site.status(secret, "PUT", bucket=other) == 403
    for_users = {"x-amz-object-ownership": "ObjectWriter", "x-amz-acl": "authenticated-read"}
    assert wire.request(shale, "PUT", other, headers=for_users).status == 200
    assert wire.request(shale, "PUT", other, "object").status == 200
    assert site.status(secret, "PUT", "encrypted", headers={"x-amz-server-side-encryption": "aws:kms"}) == 200
    assert site.status(secret, "GET", "object", other) == site.status(secret, "GET", bucket=other) == 403
    assert site.status(secret, "PUT", "copy", headers={"x-amz-copy-source": f"{other}/object"}) == 403
    assert site.status(secret, "PUT", "public", headers={"x-amz-acl": "public-read"}) == 403
    for setting in ("policy", "lifecycle", "website", "tagging", "encryption"):
        assert site.status(secret, "DELETE", query=[(setting, "")]) == 403
    assert site.status(secret, "DELETE") == 403
    key = secret["AWS_ACCESS_KEY_ID"]
    login = base64.b64encode(f"{key}:{secret['AWS_SECRET_ACCESS_KEY']}".encode()).decode()
    headers = {"Authorization": f"Basic {login}", "Via": "1.1 proxy"}
    for target in (f"/access/key?user=tenant-shop-{key}", f"/tenants/assign?bucket={other}&tenant=shop"):
        assert send(shale.admin_port, "POST", target, headers=headers).status == 403
    for route in ("policy?name", "user?name", "key?user"):
        assert shale.log().count(f'caller=tenancy source=- status=200 target="/access/{route}=tenant-shop-{key}') == 1
    assert secret["AWS_SECRET_ACCESS_KEY"] not in site.log() + shale.log() + shale.admin("/tenants")[1]


def test_changes_take_effect_and_the_role_has_no_unused_right(site, shale):
    rule = {"Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}
    cors = {"AllowedOrigins": ["https://shop.example"], "AllowedMethods": ["GET"]}

    def settings():
        return [
            wire.request(shale, "GET", site.name, query=[(name, "")]) for name in ("versioning", "lifecycle", "cors")
        ]

    site.start().bucket("shop", versioning=True, lifecycle=[rule], cors=[cors])
    versioning, lifecycle, origins = settings()
    assert b"Enabled" in versioning.body and b"tmp/" in lifecycle.body and b"shop.example" in origins.body
    site.bucket("shop")
    versioning, lifecycle, origins = settings()
    assert b"Suspended" in versioning.body and lifecycle.status == origins.status == 404

    secret = site.access("shop")
    prefix = 'a "b"\\ü😀/'
    assert site.status(secret, "PUT", "object") == site.status(secret, "PUT", f"{prefix}object") == 200
    assert site.access("shop", access="ReadOnly", prefix=prefix) == secret | {"BUCKET_PREFIX": prefix}
    assert site.status(secret, "PUT", f"{prefix}object") == site.status(secret, "GET", "object") == 403
    assert site.status(secret, "GET") == 403
    assert site.status(secret, "GET", f"{prefix}object") == site.status(secret, "HEAD") == 200
    assert site.status(secret, "GET", query=[("prefix", prefix)]) == 200
    for crafted in ("*", "${aws:username}", "a\0", "a\n"):
        site.access("shop", "InvalidSpec", prefix=crafted)
        assert site.is_revoked(secret)
        secret = site.access("shop")
    orphan = site.api.get("secrets", "shop", "app")
    owners = orphan["metadata"].pop("ownerReferences")
    site.api.put("secrets", "shop", "app", orphan)
    site.api.run_pass()
    assert site.api.get("secrets", "shop", "app")["metadata"]["ownerReferences"] == owners
    assert set(site.api.requests) == site.api.permissions


def test_a_bucket_of_somebody_else_cannot_be_claimed(site, shale, tmp_path):
    site.start().bucket("shop")
    made, provisioned = unique("made"), unique("provisioned")
    assert wire.request(shale, "PUT", made).status == 200
    apply(shale, tmp_path, f"buckets: [{provisioned}]")
    for name in (site.name, made, provisioned):
        assert "shop" not in site.bucket("rival", "BucketTaken", name, versioning=True)
        assert not site.access("rival", "NotShared" if name == site.name else "BucketNotReady", bucket=name)
        assert b"Enabled" not in wire.request(shale, "GET", name, query=[("versioning", "")]).body
    site.api.delete("buckets", "shop", site.name)
    site.bucket("rival", "BucketTaken")
    assert site.credentials("rival") == [0] * 4

    assert "tenants release" in apply(shale, tmp_path, f"buckets: [{site.name}]", status=1)
    admin(shale, "tenants", "release", site.name)
    admin(shale, "tenants", "assign", provisioned, "rival", site.api.namespace("rival"))
    site.bucket("rival", READY, provisioned)
    apply(shale, tmp_path, f"buckets: [{site.name}, {provisioned}]")


def test_deletion_revokes_the_keys_and_keeps_the_data(site):
    site.start().bucket("leaving")
    first = site.access("leaving")
    assert site.status(first, "PUT", "object", body=b"kept") == 200
    site.api.delete("buckets", "leaving", site.name)
    site.expect("BucketNotReady", "bucketaccesses", "leaving", "app")
    assert site.is_revoked(first)

    site.bucket("leaving")
    site.expect(READY, "bucketaccesses", "leaving", "app")
    second = site.secret("leaving")
    assert site.request(second, "GET", "object").body == b"kept" and site.is_revoked(first)

    site.stop()
    site.api.delete("bucketaccesses", "leaving", "app")
    site.start()
    assert eventually(lambda: site.credentials("leaving") == [0] * 4, 60, 0.01) and site.is_revoked(second)

    third = site.access("leaving")
    assert site.request(third, "GET", "object").body == b"kept"
    resource = site.api.get("bucketaccesses", "leaving", "app")
    resource["metadata"] |= {"deletionTimestamp": "2030-01-01T00:00:00Z", "finalizers": ["another"]}
    site.api.put("bucketaccesses", "leaving", "app", resource)
    assert eventually(lambda: site.is_revoked(third), 60, 0.01)


def test_a_new_namespace_of_an_old_name_needs_a_handover(site, shale):
    site.start().bucket("shop")
    assert site.status(site.access("shop"), "PUT", "object", body=b"kept") == 200
    site.api.delete_namespace("shop")
    message = site.bucket("shop", "NamespaceRecreated")
    assert not site.access("shop", "BucketNotReady")
    admin(shale, *message.split("`")[1].split()[2:])
    site.api.run_pass()
    secret = site.secret("shop")
    assert site.request(secret, "GET", "object").body == b"kept"
    assert secret["AWS_ACCESS_KEY_ID"] in admin(shale, "tenants")

    site.stop()
    admin(shale, "tenants", "release", site.name)
    assert site.is_revoked(secret)
    site.start().expect("BucketTaken", "buckets", "shop", site.name)


@pytest.mark.parametrize("keeps_owner_and_status", [False, True])
def test_a_namespace_from_a_backup_works_after_the_handover(site, shale, keeps_owner_and_status):
    site.start().bucket("shop")
    former = site.access("shop")
    assert site.status(former, "PUT", "object", body=b"kept") == 200
    keys = [("secrets", "shop", "app"), ("buckets", "shop", site.name), ("bucketaccesses", "shop", "app")]
    backup = {key: site.api.get(*key) for key in keys}
    site.api.delete_namespace("shop")
    for key, value in backup.items():
        del value["metadata"]["uid"]
        if not keeps_owner_and_status:
            value["metadata"].pop("ownerReferences", None)
            value.pop("status", None)
        site.api.put(*key, value)
    message = site.expect("NamespaceRecreated", *keys[1])
    site.expect("BucketNotReady", *keys[2])
    admin(shale, *message.split("`")[1].split()[2:])
    site.api.run_pass()
    assert site.condition(*keys[2])["reason"] == READY
    assert site.request(site.secret("shop"), "GET", "object").body == b"kept" and site.is_revoked(former)
    site.api.delete(*keys[2])
    assert not site.secret("shop")


def test_a_labelled_secret_of_another_owner_or_class_is_not_adopted(site):
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owned", "uid": "1"}
    site.start().bucket("shop")
    for name, class_name, owners in (("owned", "default", [owner]), ("foreign", "other", [])):
        metadata = {"labels": {"shale/class": class_name}, "ownerReferences": owners}
        site.api.put("secrets", "shop", name, {"metadata": metadata, "data": {"password": "b2xk"}})
        assert site.access("shop", "SecretConflict", name) == {"password": "old"}


def test_a_confined_controller_needs_only_the_secrets_of_its_namespaces(site, shale):
    other = f"{site.name}-2"
    site.start().bucket("outside", name=other)
    dropped = site.access("outside", bucket=other)
    site.stop()
    roles, asked = {"shop", "reports"}, set()
    site.api.has_role = lambda namespace: asked.add(namespace) or namespace in roles
    site.api.namespace("reports")
    site.start("--namespaces", "shop,missing,reports")
    asked.clear()  # of the former controller's last watches
    site.bucket("shop", sharedWith=REPORTS)
    secret, shared = site.access("shop"), site.access("reports")
    assert site.status(secret, "PUT", "object") == site.status(shared, "GET", "object") == 200
    site.expect("NamespaceNotServed", "bucketaccesses", "outside", "app")
    site.bucket("outside", "NamespaceNotServed", f"{site.name}-3")
    assert site.is_revoked(dropped) and wire.request(shale, "HEAD", f"{site.name}-3").status == 404

    roles.remove("reports")
    site.api.run_pass()
    assert site.status(shared, "GET", "object") == 200
    site.access("reports", "SecretNotWritten", "second")
    site.api.delete_namespace("reports")
    site.api.delete("secrets", "shop", "app")
    assert eventually(lambda: site.is_revoked(shared) and site.secret("shop") == secret, 60, 0.01)
    assert asked == {"shop", "missing", "reports"}
    assert site.log().count("cannot read the Secrets") == 2


def test_the_owner_shares_a_bucket_and_withdraws_the_share(site):
    def share(access):
        site.bucket("shop", sharedWith=[{"namespace": "reports", "access": access}])

    site.start().api.namespace("reports")
    share("ReadWrite")
    secret = site.access("reports")
    assert site.status(secret, "PUT", "object") == 200
    share("ReadOnly")
    assert site.is_revoked(secret)
    site.expect("NotShared", "bucketaccesses", "reports", "app")
    assert site.status(site.access("reports", access="ReadOnly"), "GET", "object") == 200

    site.api.delete_namespace("reports")
    assert not site.access("reports", "ShareVoid", access="ReadOnly")
    site.expect("ShareVoid", "buckets", "shop", site.name)
    site.bucket("shop")
    share("ReadOnly")
    site.expect(READY, "bucketaccesses", "reports", "app")


def test_an_assignment_is_for_one_namespace_only(site, shale):
    assert wire.request(shale, "PUT", site.name).status == 200
    admin(shale, "tenants", "assign", site.name, "heir", status=2)
    for query in ("tenant=heir", "tenant=heir&tenant_id=", "tenant_id=1"):
        assert send_locally(shale, "POST", f"/tenants/assign?bucket={site.name}&{query}").status == 400
    command = site.start().bucket("heir", "BucketTaken").split("`")[1].split()[2:]
    site.stop()
    admin(shale, *command)
    site.api.delete_namespace("heir")
    site.start().bucket("heir", "NamespaceRecreated")
    assert not site.access("heir", "BucketNotReady")


REPORTS = [{"namespace": "reports", "access": "ReadWrite"}]


@pytest.mark.parametrize("existed", [False, True])
def test_a_later_namespace_gets_no_share_until_it_is_made_again(site, existed):
    if existed:
        site.api.namespace("reports")
    site.start().bucket("shop", READY if existed else "ShareVoid", sharedWith=REPORTS)
    assert site.status(site.access("shop"), "PUT", "object") == 200
    if existed:
        site.api.delete_namespace("reports")
    assert not site.access("reports", "ShareVoid")
    site.stop()
    assert "reports" in site.start().bucket("shop", "ShareVoid", sharedWith=REPORTS, versioning=True)
    site.bucket("shop", "ShareVoid", sharedWith=[REPORTS[0] | {"uid": site.api.namespace("rival")}])
    assert not site.access("reports", "ShareVoid")

    uid = site.api.namespace("reports")
    assert uid in site.expect("ShareVoid", "bucketaccesses", "reports", "app")
    site.bucket("shop", sharedWith=[REPORTS[0] | {"uid": uid}])
    assert site.status(site.access("reports"), "GET", "object") == 200


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        ("create share", READY),
        ("declare create share", READY),
        ("declare create share label", READY),
        ("share create", "ShareVoid"),
        ("share create share", "ShareVoid"),
        ("create share delete create", "ShareVoid"),
        ("declare share create", "ShareVoid"),
        ("declare share create label", "ShareVoid"),
        ("declare share create share", "ShareVoid"),
        ("declare create share delete create", "ShareVoid"),
    ],
)
def test_a_share_that_was_made_while_the_controller_was_down(site, steps, reason):
    def label():
        resource = site.api.get("buckets", "shop", site.name)
        resource["metadata"]["managedFields"].insert(0, {"time": site.api.now(), "fieldsV1": {"f:metadata": {}}})
        site.api.put("buckets", "shop", site.name, resource)

    actions = {
        "declare": lambda: (site.start().bucket("shop"), site.stop()),
        "create": lambda: site.api.namespace("reports"),
        "delete": lambda: site.api.delete_namespace("reports"),
        "share": lambda: site.api.apply("buckets", "shop", site.name, sharedWith=REPORTS),
        "label": label,
    }
    for step in steps.split():
        actions[step]()
    assert bool(site.start().access("reports", reason)) == (reason == READY)
    site.expect(reason, "buckets", "shop", site.name)


def test_the_shares_of_a_refused_bucket_do_not_wait_for_their_namespaces(site):
    site.start().bucket("shop", "InvalidSpec", sharedWith=REPORTS, lifecycle=[{"Status": "Enabled"}])
    site.api.namespace("reports")
    site.bucket("shop", "ShareVoid", sharedWith=REPORTS)
    assert not site.access("reports", "ShareVoid")


def test_a_failed_lookup_does_not_void_a_share(site):
    site.api.namespace("reports")
    refusals = [500]
    site.start().bucket("shop")
    site.api.intercept = lambda verb, resource, _: (
        refusals.pop() if refusals and (verb, resource) == ("get", "namespaces") else None
    )
    site.bucket("shop", sharedWith=REPORTS)
    assert not refusals


def test_a_misspelled_or_misplaced_field_yields_no_key(site):
    site.start().bucket("shop")
    secret = site.access("shop", prefix="logs/")
    site.access("shop", "InvalidSpec", prefx="logs/")
    assert "spec.prefx" in site.expect("InvalidSpec", "bucketaccesses", "shop", "app") and site.is_revoked(secret)
    for name, field in (("outside", "prefix"), ("dotted", "spec.prefix"), ("empty", "")):
        spec = {"className": "default", "bucket": site.name, "access": "ReadOnly"}
        site.api.put("bucketaccesses", "shop", name, {"metadata": {"generation": 1}, "spec": spec, field: "logs/"})
        assert f"'{field}'" in site.expect("InvalidSpec", "bucketaccesses", "shop", name)
        assert not site.secret("shop", name)


def test_a_misspelled_or_misplaced_field_changes_no_bucket(site, shale):
    def rule(**more):
        return {"lifecycle": [{"Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 1}} | more]}

    tags = [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}]
    site.start().bucket("shop")
    for field, spec in {
        "spec.versionin": {"versionin": True},
        "spec.Filter": rule() | {"Filter": {"Prefix": "tmp/"}},
        "spec.sharedWith[0].prefix": {"sharedWith": [REPORTS[0] | {"prefix": "logs/"}]},
        "spec.lifecycle[0].Filtr": rule(Filtr={"Prefix": "tmp/"}),
        "spec.lifecycle[0].Transitions": rule(Transitions=[{"Days": 0, "StorageClass": "GLACIER"}]),
        "spec.lifecycle[0].Filter.And.Prefx": rule(Filter={"And": {"Prefx": "tmp/", "Tags": tags}}),
        "spec.lifecycle[0].Filter.And.Tags": rule(
            Filter={"And": {"Prefix": "", "ObjectSizeLessThan": 9, "Tags": None}}
        ),
        "NoncurrentVersionExpiration.Newer": rule(NoncurrentVersionExpiration={"NoncurrentDays": 1, "Newer": 5}),
    }.items():
        assert field in site.bucket("shop", "InvalidSpec", **spec)
    assert wire.request(shale, "GET", site.name, query=[("lifecycle", "")]).status == 404


def test_keys_do_not_reach_the_next_bucket_of_the_name(site, shale):
    site.start().bucket("shop")
    secret = site.access("shop")
    site.stop()
    refusal = wire.request(shale, "DELETE", site.name)
    assert refusal.status == 409 and b"tenants release" in refusal.body
    admin(shale, "tenants", "release", site.name)
    assert wire.request(shale, "DELETE", site.name).status == 204
    assert wire.request(shale, "PUT", site.name).status == 200
    assert site.is_revoked(secret)


def test_secrets_are_restored_and_those_of_others_left_alone(site, shale):
    site.api.put("secrets", "shop", "taken", {"data": {"password": "b2xk"}})
    before = site.api.get("secrets", "shop", "taken")
    site.start().bucket("shop")
    site.access("shop", "SecretConflict", "taken")
    assert site.api.get("secrets", "shop", "taken") == before

    secret = site.access("shop")
    site.api.delete("secrets", "shop", "app")
    assert eventually(lambda: site.secret("shop") == secret, 60, 0.01)
    edited = site.api.get("secrets", "shop", "app") | {"data": {}}
    edited["metadata"]["labels"]["team"] = "shop"
    site.api.put("secrets", "shop", "app", edited)
    assert eventually(lambda: site.secret("shop") == secret, 60, 0.01)
    assert site.api.get("secrets", "shop", "app")["metadata"]["labels"]["team"] == "shop"

    admin(shale, "key", "remove", secret["AWS_ACCESS_KEY_ID"])
    site.api.run_pass()
    assert site.is_revoked(secret) and site.status(site.secret("shop"), "PUT", "object") == 200


def test_bad_resources_affect_no_other(site, shale):
    site.api.intercept = lambda verb, resource, namespace: 403 if (verb, namespace) == ("create", "bad") else None
    hostile = {"labels": {"shale/class": "default"}, "managedFields": [{"fieldsV1": "TOO_DEEP"}]}
    site.api.put("secrets", "bad", "hostile", {"metadata": hostile | {"annotations": {"a": '\0"fieldsV1":{'}}})
    site.api.apply("buckets", "bad", unique("other"), className="other")
    site.start("--namespace-limit", "1")
    assert "bucket name" in site.bucket("bad", "InvalidSpec", "10.0.0.1")
    name = unique("bad")
    assert "lifecycle" in site.bucket("bad", "InvalidSpec", name, lifecycle=[{"Status": "Enabled"}])
    assert "cors.file" in site.bucket("bad", "InvalidSpec", name, cors={"file": "/etc/hostname"})
    assert "files" in declare(shale, name, "bad", cors={"file": "/etc/hostname"}).json["error"]
    for value in ("TOO_DEEP", 10**20, -(10**20), 1.5e300, {"\0": '\\u0000"]}', "\\u0000": [[]]}):
        assert "spec.extra" in site.bucket("bad", "InvalidSpec", name, extra=value)
    assert "spec.cors?" in site.bucket("bad", "InvalidSpec", name, **{"cors\0": []})
    assert "exceeds" in site.bucket("bad", "InvalidSpec", name, cors=["x" * 200_000])
    assert wire.request(shale, "HEAD", name).status == 404
    site.bucket("bad", READY, name)
    site.bucket("bad", "LimitExceeded", unique("bad"))
    site.access("bad", "SecretNotWritten", bucket=name)
    site.access("bad", "LimitExceeded", "second", bucket=name)

    site.bucket("good")
    assert site.status(site.access("good"), "PUT", "object") == 200
    assert not [one for one in site.api.objects.values() if "other" in one.get("spec", {}).values() and "status" in one]


def test_an_idle_controller_only_reads(site, shale):
    site.start().bucket("shop")
    site.bucket("rival", "BucketTaken")
    site.access("shop")
    site.access("rival", "NotShared")
    site.api.run_pass()
    changes, requests = shale.log().count("admin: change"), len(site.api.requests)
    site.api.run_pass()
    assert {verb for _, _, verb in site.api.requests[requests:]} == {"list", "watch"}
    assert shale.log().count("admin: change") == changes


def test_a_failed_listing_revokes_nothing_and_a_rotated_token_is_used(site):
    site.start().bucket("shop")
    secret = site.access("shop")
    refusals = [404, 500]
    site.api.intercept = lambda verb, resource, _: (
        refusals.pop() if refusals and (verb, resource) == ("list", "bucketaccesses") else None
    )
    site.api.run_pass()
    site.api.token = "second-token"
    (site.folder / "token").write_text(site.api.token)
    site.api.run_pass()
    assert not refusals and site.secret("shop") == secret and site.status(secret, "PUT", "object") == 200


@pytest.mark.full
def test_an_outage_of_shale_is_reported_and_outlived(new_server, certificates, tmp_path):
    site = Site(new_server().start(), certificates, tmp_path)
    try:
        site.start().bucket("shop")
        kept, deleted = site.access("shop"), site.access("shop", name="deleted")
        site.shale.kill9()
        site.api.delete("bucketaccesses", "shop", "deleted")
        site.access("shop", "Unavailable", "new")
        site.expect(READY, "bucketaccesses", "shop", "app")
        port = site.shale.admin_port
        if site.shale.start().admin_port != port:  # another test has taken it
            site.stop()
            site.start()
        site.expect(READY, "bucketaccesses", "shop", "new")
        assert eventually(lambda: site.is_revoked(deleted), 60) and site.status(kept, "PUT", "object") == 200
    finally:
        site.stop()
        site.api.close()


@pytest.mark.full
def test_a_controller_can_be_killed_at_any_request(site):
    for step in itertools.count():
        namespace, site.name = f"killed{step}", unique("bucket")
        site.api.apply("buckets", namespace, site.name)
        site.api.apply("bucketaccesses", namespace, "app", bucket=site.name, access="ReadWrite")
        verbs = []

        def kill(verb, *_, step=step, verbs=verbs):
            verbs.append(verb)
            if len(verbs) == step + 1:
                site.controllers[0].kill()

        with site.api.changed:
            site.api.intercept = kill
            site.start()
        site.controllers[0].wait(60)
        site.controllers.clear()
        site.api.intercept = lambda *_: None
        site.start().expect(READY, "bucketaccesses", namespace, "app")
        assert site.status(site.secret(namespace), "PUT", "object") == 200
        assert site.credentials(namespace) == [1] * 4
        site.api.delete_namespace(namespace)
        site.api.run_pass()
        assert site.credentials(namespace) == [0] * 4
        site.stop()
        if "create" in verbs and verbs[step] == "watch":
            break


@pytest.mark.full
def test_two_controllers_agree(site):
    site.start().start().bucket("pair")
    names = [f"app{number}" for number in range(25)]  # more than one pass serves
    for access in ("ReadWrite", "ReadOnly"):
        for name in names:
            site.api.apply("bucketaccesses", "pair", name, bucket=site.name, access=access)
        for name in names:
            site.expect(READY, "bucketaccesses", "pair", name)
        if access == "ReadWrite":
            secrets = [site.secret("pair", name) for name in names]
    assert secrets == [site.secret("pair", name) for name in names]
    for secret in secrets:
        assert eventually(
            lambda secret=secret: [site.status(secret, "GET"), site.status(secret, "PUT", "o")] == [200, 403]
        )
    assert site.credentials("pair") == [len(names)] * 4
    site.api.delete_namespace("pair")
    assert eventually(lambda: site.credentials("pair") == [0] * 4, 60)


# --- the admin API below the controller ---


def post(shale, route, bucket, tenant, body=None, **more):
    query = {"bucket": bucket, "tenant": tenant, "tenant_id": f"id-{tenant}", "id": bucket, "generation": 1} | more
    return send_locally(shale, "POST", f"/tenants/{route}?{urllib.parse.urlencode(query)}", body)


def declare(shale, bucket, tenant, **settings):
    return post(shale, "bucket", bucket, tenant, json.dumps({"settings": settings, "shares": {}}))


def test_of_concurrent_claims_exactly_one_succeeds(shale):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for _ in range(5):
            name = unique("contested")
            claims = [pool.submit(declare, shale, name, f"tenant{number}") for number in range(3)]
            claims.append(pool.submit(wire.request, shale, "PUT", name))
            assert sorted(claim.result().status for claim in claims) == [200, 409, 409, 409]


def test_concurrent_grants_end_with_one_key_and_the_latest_generation(site, shale):
    def grant(generation):
        access = "read" if generation == 4 else "write"
        return post(shale, "grant", site.name, "racing", issuer="test", access=access, generation=generation)

    assert declare(shale, site.name, "racing").status == 200
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        granted = [one.json for one in pool.map(grant, range(1, 5)) if one.status == 200]
    ((key, secret),) = {(one["grant"]["access_key"], one["secret_key"]) for one in granted}
    credentials = {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret, "AWS_REGION": REGION}
    assert grant(3).json["reason"] == "Outdated"
    assert (site.status(credentials, "GET"), site.status(credentials, "PUT", "object")) == (200, 403)
    admin(shale, "tenants", "revoke", site.name)
    assert site.credentials("racing") == [0] * 4


@pytest.mark.parametrize(
    "setting",
    [
        {"quota": "none"},
        {"anonymous": "public"},
        {"object_lock": True},
        {"versioning": True, "replication": {"target": "http://a.invalid/copy", "access_key": "a", "secret_key": "b"}},
    ],
)
def test_the_settings_of_the_administrator_are_refused(shale, setting):
    assert declare(shale, unique("bucket"), "shop", **setting).json["reason"] == "InvalidSpec"


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ([], "pass --endpoint"),
        (["--endpoint", "shale:9000"], "http://HOST"),
        (["--endpoint", "http://shale"], "this is not a pod"),
        (["--endpoint", "http://shale", "--class", "a&b"], "lower-case"),
        (["--endpoint", "http://shale", "--namespaces", "a,../b"], "names of namespaces"),
        (["--endpoint", "http://shale", "--namespaces", ""], "--namespaces"),
        (["--endpoint", "http://shale", "--namespaces", ",".join(map(str, range(101)))], "1 to 100"),
    ],
)
def test_wrong_flags_are_refused(flags, message):
    done = subprocess.run([BINARY, "controller", *flags], env={}, capture_output=True, text=True, timeout=60)
    assert done.returncode == 2 and message in done.stderr
