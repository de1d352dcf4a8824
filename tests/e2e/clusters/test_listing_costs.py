"""A listing takes a few round trips to the metadata, however many items it has. A gateway makes them countable,
because it sends every read to a member. With members of the previous release, only the answers are checked."""

import base64
import hashlib
import json
import time
import xml.etree.ElementTree as ET
from concurrent.futures import ThreadPoolExecutor

import pytest
from helpers import gcs, mc_requests
from helpers.access_site import Caller, Site, allow, deny, document, tagging
from helpers.admin_api import call_json
from helpers.cluster import RoleCluster
from helpers.encryption import SSE
from helpers.key_ranges import split
from helpers.names import unique
from helpers.releases import FLOOR, LATEST, release
from helpers.replicating import add, admin
from helpers.snapshots import take
from helpers.wire import eventually, request

pytestmark = pytest.mark.full

COUNT = 120
V2, VERSIONS = {"list-type": "2"}, {"versions": ""}
ENABLED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


class Rig(Site):
    def __init__(self, cluster, level):
        self.member, *_, self.gateway = cluster.hosts
        self.level = level
        super().__init__([self.gateway])
        self.google = gcs.Client.with_secret(self.gateway)

    def requests_during(self, action):
        before = self.gateway.metrics()["shale_meta_query_requests_total"]
        begun = time.monotonic()
        action()
        seconds = time.monotonic() - begun
        return self.gateway.metrics()["shale_meta_query_requests_total"] - before, seconds

    def round_trips(self, action):
        """Less those of background work, and of rendering the metrics, in an idle period of the same length."""
        count, seconds = self.requests_during(action)
        return count - self.requests_during(lambda: time.sleep(seconds))[0]

    def within(self, limit, action):
        """The result of the action. The least of several runs counts, because background work is irregular."""
        if self.level == LATEST:
            assert any(self.round_trips(action) <= limit for _ in range(30)), self.round_trips(action)
        return action()

    def put_all(self, bucket, headers_by_key):
        def put(key):
            return request(self.member, "PUT", bucket, key, headers=headers_by_key[key], body=key.encode()).status

        with ThreadPoolExecutor(8) as pool:
            assert set(pool.map(put, headers_by_key)) == {200}

    def buckets(self, count):
        stem = unique("many")
        names = [f"{stem}-{number:03}" for number in range(count)]
        for name in names:
            assert request(self.member, "PUT", name).status == 200
        return names


@pytest.fixture(scope="module", params=[LATEST, FLOOR])
def rig(request, tmp_path_factory):
    cluster = RoleCluster(tmp_path_factory.mktemp("costs"), "***g")
    *members, gateway = cluster.hosts
    gateway.flags += gcs.LISTENER
    for member in members if request.param != LATEST else []:
        member.wrapper = release(request.param)
    try:
        cluster.start()
        assert eventually(lambda: members[0].metrics()["shale_feature_level"] == request.param, 60)
        cluster.wait_until_whole()
        made = Rig(cluster, request.param)
        yield made
        made.close()
    finally:
        cluster.kill9()


def s3_page(caller, bucket, query):
    return ET.fromstring(caller.must("GET", bucket, query=query | {"metadata": "true"}).body)


def s3_details(page):
    paths = ("{*}Key", "{*}UserMetadata/{*}X-Amz-Meta-Note", "{*}UserTags")
    return [tuple(map(entry.findtext, paths)) for entry in page.findall("{*}Contents") + page.findall("{*}Version")]


def google_page(client, bucket, **query):
    return client.call("GET", gcs.path_of(bucket), **query).json


def google_details(page):
    return [(item["name"], item.get("metadata", {}).get("note")) for item in page.get("items", [])]


def noted(keys):
    return {key: {"x-amz-meta-note": f"of {key}", "x-amz-tagging": f"k={key[-1]}"} for key in keys}


# --- objects ---


def test_a_page_with_details_takes_three_round_trips(rig):
    bucket, keys = rig.bucket(), [f"key-{number:03}" for number in range(500)]
    rig.put_all(bucket, noted(keys))
    expected = [(key, f"of {key}", f"k={key[-1]}") for key in keys]
    assert s3_details(rig.within(3, lambda: s3_page(rig.root, bucket, V2))) == expected
    assert s3_details(rig.within(3, lambda: s3_page(rig.root, bucket, VERSIONS))) == expected
    page = rig.within(3, lambda: google_page(rig.google, bucket))
    assert google_details(page) == [entry[:2] for entry in expected]
    assert page["items"][7] == rig.google.get(bucket, keys[7]).json
    xml = ET.fromstring(rig.within(3, lambda: rig.google.call("GET", f"/{bucket}")).body)
    generations = [entry.findtext("{*}Generation") for entry in xml.findall("{*}Contents")]
    assert generations == [item["generation"] for item in page["items"]]


def test_policies_tags_and_acls_are_judged_without_more_reads(rig):
    bucket, keys = rig.bucket(acls=True), [f"key-{number:03}" for number in range(COUNT)]
    user = rig.user(allow("ListBucket"))
    headers = noted(keys)
    for key in keys[::2]:
        headers[key]["x-amz-grant-read"] = f'id="{user.name}"'
    rig.put_all(bucket, headers)
    is_secret = {"StringEquals": {"s3:ExistingObjectTag/k": "4"}}
    rig.set_policy(bucket, deny("GetObject", f"{bucket}/*", Principal="*", Condition=is_secret))
    expected = [(key, f"of {key}" if key[-1] in "0268" else None, None) for key in keys]
    assert s3_details(rig.within(6, lambda: s3_page(user, bucket, V2))) == expected


def test_versions_and_encrypted_objects_across_a_split(rig):
    bucket, keys = rig.bucket(), ["a", "dir/", "dir/1", "dir/2", "plain/1", "z"]
    rig.put_all(bucket, {"a": {"x-amz-meta-note": "null"}})
    rig.root.must("PUT", bucket, query={"versioning": ""}, body=ENABLED)
    headers = noted([*keys, "gone"])
    headers["dir/1"][SSE] = "AES256"
    headers["z"][SSE] = "aws:kms"
    rig.put_all(bucket, headers)
    rig.root.must("DELETE", bucket, "gone")
    split(rig.member, bucket, "dir/2")
    current = [(key, f"of {key}") for key in keys]
    versions = [current[0], ("a", "null"), *current[1:4], ("gone", "of gone"), *current[4:]]
    assert [entry[:2] for entry in s3_details(rig.within(4, lambda: s3_page(rig.root, bucket, V2)))] == current
    assert [entry[:2] for entry in s3_details(s3_page(rig.root, bucket, VERSIONS))] == versions
    assert google_details(google_page(rig.google, bucket, versions="true")) == versions
    items = google_page(rig.google, bucket)["items"]
    md5s = [base64.b64encode(hashlib.md5(key.encode()).digest()).decode() for key in keys[:-1]]
    assert [item.get("md5Hash") for item in items] == [*md5s, None]  # a KMS key hides it

    folders = google_page(rig.google, bucket, delimiter="/", includeTrailingDelimiter="true")
    assert folders["prefixes"] == ["dir/", "plain/"]
    assert google_details(folders) == [current[0], current[1], current[-1]]
    assert google_details(google_page(rig.google, bucket, delimiter="/")) == [current[0], current[-1]]


def test_a_snapshot_has_the_details_of_its_time(rig):
    bucket, keys = rig.bucket(), [f"key-{number:03}" for number in range(COUNT)]
    rig.put_all(bucket, noted(keys))
    alias = take(rig.member, bucket)
    rig.put_all(bucket, {keys[0]: {}, "later": {}})
    rig.root.must("DELETE", bucket, keys[1])
    rig.root.must("PUT", bucket, keys[2], query={"tagging": ""}, body=tagging("k", "changed"))
    expected = [(key, f"of {key}", f"k={key[-1]}") for key in keys]
    assert s3_details(rig.within(6, lambda: s3_page(rig.root, alias, V2))) == expected


def test_large_metadata_ends_a_page_early(rig):
    """Each range has less than a page can hold. A response without the metadata does not reach its own limit."""
    bucket, keys = rig.bucket(), [f"key-{number:03}" for number in range(600)]
    rig.put_all(bucket, {key: {"x-amz-meta-note": key.ljust(2000, "x")} for key in keys})
    alias = take(rig.member, bucket)

    user = rig.user(allow("*"), deny("GetObject"))

    def pages_of(name):
        pages, token = [], {}
        while token is not None:
            page = s3_page(user, name, V2 | token)
            pages.append([key for key, _, _ in s3_details(page)])
            following = page.findtext("{*}NextContinuationToken")
            token = following and {"continuation-token": following}
        return pages

    pages = pages_of(bucket)
    assert len(pages) == 2 and pages[0] + pages[1] == keys and 450 < len(pages[0]) < 525
    assert pages_of(alias) == pages
    split(rig.member, bucket, keys[300])
    assert pages_of(bucket) == pages_of(alias) == pages
    xml = ET.fromstring(rig.google.call("GET", f"/{bucket}").body)
    assert (xml.findtext("{*}IsTruncated"), xml.findtext("{*}NextMarker")) == ("true", pages[0][-1])
    first = s3_page(rig.root, bucket, V2)
    second = s3_page(rig.root, bucket, V2 | {"continuation-token": first.findtext("{*}NextContinuationToken")})
    assert s3_details(first) + s3_details(second) == [(key, key.ljust(2000, "x"), None) for key in keys]


# --- buckets ---


def test_a_tenant_lists_its_buckets(rig):
    names = rig.buckets(60)
    user = rig.user(allow("ListBucket GetBucketVersioning", names[0], names[1]))
    principal = {"AWS": f"arn:aws:iam::000000000000:user/{user.name}"}
    padding = [deny("DeleteObject", "BUCKET/" + 900 * "x" + str(number), Principal="*") for number in range(15)]
    for name in names[10:50]:  # their policies do not fit one page
        text = document(allow("GetObject", f"{name}/*", Principal=principal), *padding).replace("BUCKET", name)
        rig.root.must("PUT", name, query={"policy": ""}, body=text)
    rig.set_policy(names[1], deny("*", names[1], f"{names[1]}/*", Principal=principal))
    for name in (names[0], names[10]):
        rig.root.must("PUT", name, query={"versioning": ""}, body=ENABLED)
    expected = [names[0], *names[10:50]]

    def change_and_list():
        rig.root.must("PUT", names[2], query={"tagging": ""}, body=tagging("k", unique("v")))  # empties the caches
        return user.must("GET").all("Buckets/Bucket/Name")

    assert rig.within(8, change_and_list) == expected
    first = user.must("GET", query={"max-buckets": "30"})
    rest = user.must("GET", query={"continuation-token": first.text("ContinuationToken")})
    assert first.all("Buckets/Bucket/Name") + rest.all("Buckets/Bucket/Name") == expected

    google = gcs.Client.with_secret(rig.gateway, user.access_key, user.secret_key)
    items = rig.within(8, lambda: google.call("GET", "/storage/v1/b", project="any").json)["items"]
    assert [item["name"] for item in items] == expected
    assert [item["name"] for item in items if "versioning" in item] == [names[0]]


def test_replication_status_and_limits(rig):
    names = rig.buckets(30)
    linked = names[10:14]
    for name in linked:
        rig.root.must("PUT", name, query={"versioning": ""}, body=ENABLED)
        rig.root.must("PUT", f"{name}-copy")
        rig.root.must("PUT", f"{name}-copy", query={"versioning": ""}, body=ENABLED)
        add(rig.member, name, rig.member, to=f"{name}-copy")
    status = rig.within(6 + len(linked), lambda: call_json(rig.gateway, "GET", "/replication"))
    assert [target["bucket"] for target in status["targets"]] == linked and status["next"] is None
    after = call_json(rig.gateway, "GET", f"/replication?after={linked[1]}")
    assert [target["bucket"] for target in after["targets"]] == linked[2:]

    assert rig.admin(f"/limits?bucket={names[-1]}&requests=1000&bytes=none")[0] == 200
    limits = rig.within(4, lambda: call_json(rig.gateway, "GET", "/limits/all"))["limits"]
    assert [(limit["name"], limit["requests"]) for limit in limits] == [(names[-1], 1000)]


# --- users, keys and policies ---


def test_keys_are_listed_with_their_options(rig):
    user = rig.user(allow("admin:CreateServiceAccount admin:ListServiceAccounts", Resource="*"))
    limited = json.dumps({"expires": "2099-01-01T00:00:00Z"})
    pair = rig.admin(f"/access/key?user={user.name}", limited)[1]
    maker = Caller(rig, pair["access_key"], pair["secret_key"])
    derived = [mc_requests.secretly(maker, "PUT", "add-service-account", {})[1]["credentials"] for _ in range(10)]
    made = {}
    for number in range(COUNT):
        status, pair = rig.admin(f"/access/key?user={user.name}", json.dumps({"name": f"key {number}"}))
        assert status == 200
        made[pair["access_key"]] = pair

    keys = rig.within(20, lambda: call_json(rig.gateway, "GET", f"/access/keys?user={user.name}"))["keys"]
    by_name = {key["access_key"]: key for key in keys}
    assert [by_name[name]["name"] for name in made] == [f"key {number}" for number in range(COUNT)]
    for key in (by_name[credentials["accessKey"]] for credentials in derived):
        assert (key["maker"], key["expires"]) == (maker.access_key, "2099-01-01T00:00:00.000Z")
    assert not any(pair["secret_key"] in json.dumps(keys) for pair in made.values())
    for target in ("/access/keys?after=", "/access?key-options=true"):
        listed = rig.within(24, lambda target=target: call_json(rig.gateway, "GET", target))["keys"]
        assert [key for key in listed if key["user"] == user.name] == keys
    query = {"all": "true", "listType": "svcacc-only"}
    status, users = rig.within(24, lambda: mc_requests.call(rig.root, "GET", "list-access-keys-bulk", **query))
    assert status == 200 and [key["accessKey"] for key in users[user.name]["serviceAccounts"]] == list(by_name)


def test_mc_lists_policies_with_their_documents(rig):
    policies = {unique("policy"): json.loads(document(allow("GetObject", f"b/{number}"))) for number in range(COUNT)}
    for name, policy in policies.items():
        assert rig.admin(f"/access/policy?name={name}", json.dumps(policy))[0] == 200
    status, listed = rig.within(30, lambda: mc_requests.call(rig.root, "GET", "list-canned-policies"))
    assert status == 200 and listed.items() > policies.items() and {"readonly", "consoleAdmin"} < listed.keys()
    lister = rig.user(allow("admin:ListUsers", Resource="*"))
    assert mc_requests.call(lister, "GET", "list-canned-policies")[0] == 403


def provisioning_file(names):
    lines = [
        f"  {name}: {{policies: [readonly], keys: [{{access_key: key-{name}, secret_key: {40 * 's'}}}]}}"
        for name in names
    ]
    return "\n".join(["users:", *lines])


def test_provisioned_users_share_round_trips(rig, tmp_path):
    file, names = tmp_path / "users.yaml", [f"user{number:03}" for number in range(200)]
    outputs = []

    def apply(declared):
        file.write_text(provisioning_file(declared))
        count = rig.requests_during(lambda: outputs.append(admin(rig.gateway, "provision", "apply", file)))[0]
        assert count < 8 * len(names)  # one after another, each user takes over twenty
        return outputs[-1].splitlines()

    changes = [line for name in names for line in (f"add user {name}", f"add user {name}: key key-{name}")]
    assert apply(names) == [*changes, "Made 400 changes."]
    bucket = rig.bucket()
    rig.root.must("PUT", bucket, "a")
    Caller(rig, f"key-{names[-1]}", 40 * "s").must("GET", bucket, "a")
    assert apply(names) == ["Nothing to change."]
    apply(names[:50])
    users = call_json(rig.gateway, "GET", "/access")["users"]
    assert [user["name"] for user in users if user.get("disabled")] == names[50:]
