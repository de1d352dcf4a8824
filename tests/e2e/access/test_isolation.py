"""No request of one account reads, changes or reveals what another has, until a bucket policy shares it (I740).

The requests come from the server's own tables of operations and routes, so that a new one is sent too.
"""

import json
import re
import subprocess

import botocore.session
import pytest
from helpers import gcs, mc_requests, webhdfs
from helpers.access_site import Request
from helpers.accounts import Caller, Team, allow, document
from helpers.errors import DENIED, error_of
from helpers.isolation import (
    KEY,
    S3_OPERATIONS,
    SNAPSHOT,
    ask_admin,
    ask_iam,
    encryption,
    notification,
    operator,
    running_world,
)
from helpers.policies import put_policy, statement
from helpers.receivers import WRITES, Listener, Webhook
from helpers.server import BINARY, ROOT
from helpers.wire import basic

ROUTES = json.loads(subprocess.run([BINARY, "__routes"], capture_output=True, check=True).stdout)
SEEDS = [1, *(pytest.param(seed, marks=pytest.mark.full) for seed in range(2, 5))]
PAIRS = [("first", "second"), ("second", "default"), ("default", "first")]
ONE_IS_QUICK = [PAIRS[0], *(pytest.param(pair, marks=pytest.mark.full) for pair in PAIRS[1:])]


@pytest.fixture(scope="module", params=SEEDS)
def world(request, tmp_path_factory):
    with Webhook() as hook:
        yield from running_world(tmp_path_factory.mktemp("isolation"), request.param, hook.url)


class Trial:
    """Requests of the account `own` about the account `other`."""

    def __init__(self, world, own, other):
        self.host, self.names = world.host, world.names
        self.own, self.other = world.parties[own], world.parties[other]
        self.strangers = [party for party in world.parties.values() if party is not self.own]
        self.ways = [*((caller, "header") for caller in self.own.callers.values()), (self.own.callers["role"], "query")]

    def seen(self, what, response):
        text = f"{response.headers} {response.body}"
        for party in self.strangers:
            assert party.secret not in text and party.user.secret_key not in text, (what, text)
        assert response.status < 500 or response.status == 501, (what, text)
        return response

    def send(self, caller, request, way="header"):
        return self.seen(request, caller.send(request, way))

    def refused(self, caller, request, way="header"):
        response = self.send(caller, request, way)
        assert response.status == 403 and response.code in ("AccessDenied", None), (request, response)

    def spellings(self, name):
        """Ways to try to name a user, group or policy of the other account."""
        other, own = self.other, self.own
        return [name, f"{other.name or 'default'}/{name}", f"{other.number}/{name}", f"{own.prefix}../{name}"]


@pytest.fixture(params=ONE_IS_QUICK, ids="-on-".join)
def trial(world, request):
    trial = Trial(world, *request.param)
    before = [party.state() for party in trial.strangers]
    yield trial
    assert [party.state() for party in trial.strangers] == before


def source(path):
    return (ROOT / path).read_text()


# --- S3 ---


def test_the_owner_does_see_the_secrets(world):
    assert len(S3_OPERATIONS) == source("gateway/s3/include/s3/operation.h").count(" X(S3_OP_")
    for party in world.parties.values():
        assert sum(party.secret in str(value) for value in party.state().values()) >= 15
        for caller in party.callers.values():
            assert caller.must("GET", party.alias, KEY).body == party.secret.encode()


def test_every_s3_operation_is_refused(trial):
    own, other = trial.own, trial.other
    for caller, way in trial.ways:
        for name, request in other.s3_requests():
            response = trial.send(caller, request, way)
            if name == "CreateBucket":
                assert response.code == "BucketAlreadyExists"
            else:
                assert response.status in (403, 501), (name, response)
                assert response.code in ("AccessDenied", "AccessForbidden", "NotImplemented", None), (name, response)
    for name, request in other.s3_requests(other.alias):
        assert trial.send(own.user, request).status in (400, 403, 405), name


@pytest.mark.parametrize("pair", PAIRS, ids="-on-".join)
def test_a_namesake_gets_nothing(world, pair):
    """The other's policy and ACLs grant everything to these very names."""
    trial = Trial(world, *pair)
    own, other = trial.own, trial.other
    for caller, way in trial.ways:
        for key in KEY, f"{trial.names.user}/{KEY}", f"{trial.names.role}/{KEY}", "missing":
            trial.refused(caller, Request("GET", other.bucket, key), way)
            trial.refused(caller, Request("PUT", other.bucket, key, body="x"), way)
            trial.refused(caller, Request("POST", other.bucket, key, body="x"), "form")
        for method in "GET", "DELETE":
            trial.refused(caller, Request(method, other.bucket, KEY, {"versionId": other.version}), way)
        listed = trial.send(caller, Request("GET"), way).all("Buckets/Bucket/Name")
        assert sorted(listed) == sorted([own.bucket, own.secret])


def test_its_own_bucket_is_no_way_in(trial):
    own, other = trial.own, trial.other
    part = {"uploadId": own.begin_upload(), "partNumber": "1"}
    sources = [f"{other.bucket}/{KEY}", f"{other.bucket}/{KEY}?versionId={other.version}", f"{other.alias}/{KEY}"]
    for caller in own.callers.values():
        for origin in [*sources, f"{other.bucket}/missing"]:
            for query in {}, part:
                trial.refused(caller, Request("PUT", own.bucket, KEY, query, {"x-amz-copy-source": origin}))
    for headers, query in (
        ({"x-amz-copy-source": f"{own.bucket}/../{other.bucket}/{KEY}"}, {}),
        ({"x-amz-rename-source": f"/{other.bucket}/{KEY}"}, {"renameObject": ""}),
        ({"x-amz-grant-read": f'id="{other.prefix or "default/"}{trial.names.user}"'}, {}),
    ):
        assert trial.send(own.user, Request("PUT", own.bucket, "new", query, headers)).status in (400, 404)
    for method, query in ("GET", {"uploadId": other.upload}), ("DELETE", {"uploadId": other.upload}):
        assert trial.send(own.user, Request(method, own.bucket, KEY, query)).code == "NoSuchUpload"
    assert trial.send(own.user, Request("GET", own.bucket, KEY, {"versionId": other.version})).status == 404
    destination = f"<Destination><Bucket>arn:aws:s3:::{other.bucket}</Bucket></Destination>"
    logging = f"<LoggingEnabled><TargetBucket>{other.bucket}</TargetBucket><TargetPrefix/></LoggingEnabled>"
    for setting, body in {
        "replication": f"<ReplicationConfiguration><Rule><Status>Enabled</Status>{destination}</Rule>"
        "</ReplicationConfiguration>",
        "logging": f"<BucketLoggingStatus>{logging}</BucketLoggingStatus>",
        "inventory": f"<InventoryConfiguration>{destination}</InventoryConfiguration>",
    }.items():
        assert trial.send(own.user, Request("PUT", own.bucket, query={setting: ""}, body=body)).status in (400, 501)


def test_a_team_cannot_tell_keys_and_targets_of_others_from_missing_ones(world):
    own, other = world.parties["first"], world.parties["second"]

    def outcomes(name, hook):
        key = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": name}
        requests = [
            Request("PUT", own.secret, query={"encryption": ""}, body=encryption(name)),
            Request("PUT", own.secret, "new", headers=key, body="x"),
            Request(
                "PUT", own.secret, query={"notification": ""}, body=notification(own.target.replace(own.hook, hook))
            ),
        ]
        return [(one.status, re.sub(f"{name}|{hook}", "", one.text("Message"))) for one in map(own.user.send, requests)]

    assert outcomes(other.secret, other.hook) == outcomes("missing", "missing")
    assert [status for status, _ in outcomes(other.secret, other.hook)] == [403, 403, 400]


def test_a_listener_hears_only_its_own_account(world):
    for own, other in ((world.parties[first], world.parties[second]) for first, second in PAIRS):
        key = own.user.access_key, own.user.secret_key
        events = [("events", "s3:BucketCreated:*"), *WRITES]  # sorted, as the signer has them
        with Listener(world.host, query=events, key=key) as listener:
            assert listener.status == 200, listener.response.read()
            for party in other, own:
                party.user.must("PUT", f"{party.secret}-new")
                party.user.must("PUT", f"{party.secret}-new", "event")
            assert [listener.next()[1] for _ in range(2)] == [f"{own.secret}-new"] * 2
        for party in other, own:
            party.user.must("DELETE", f"{party.secret}-new", "event")
            party.user.must("DELETE", f"{party.secret}-new")


# --- sharing ---

SHARES = {  # an action, and the operations that it opens
    "s3:GetObject": {"GetObject", "HeadObject"},
    "s3:GetObjectTagging": {"GetObjectTagging"},
    "s3:ListBucket": {"HeadBucket", "ListObjects", "ListObjectsV2"},
    "s3:GetBucketTagging": {"GetBucketTagging"},
    "s3:*BucketPolicy": set(),  # which stay with the owner
}


@pytest.mark.parametrize("pair", ONE_IS_QUICK, ids="-from-".join)
def test_a_bucket_policy_shares_exactly_what_it_names(world, pair):
    own, other = (world.parties[label] for label in pair)
    (third,) = set(world.parties.values()) - {own, other}
    resources = [f"arn:aws:s3:::{other.bucket}", f"arn:aws:s3:::{other.bucket}/{KEY}"]

    def opened(caller):
        return {name for name, request in other.s3_requests() if caller.send(request).status < 300}

    before = other.state()
    try:
        for action, operations in SHARES.items():
            other.set_policy(allow(action, resources, Principal={"AWS": own.arn("root")}))
            assert opened(own.user) == operations, action
        other.set_policy(allow("s3:Get*", resources, Principal={"AWS": own.arn("root")}))
        assert opened(third.user) == opened(own.powerless) == set()
        assert own.user.status("GET", other.bucket, other.secret) == own.user.status("GET", other.alias, KEY) == 403
        copy = {"x-amz-copy-source": f"{other.bucket}/{KEY}"}
        own.user.must("PUT", own.secret, "copy", headers=copy)
        assert own.user.must("GET", own.secret, "copy").body == other.secret.encode()
        own.user.must("DELETE", own.secret, "copy")
        other.set_policy(allow("s3:GetObject", resources, Principal={"AWS": own.arn(f"role/{world.names.role}")}))
        assert [kind for kind, one in own.callers.items() if one.status("GET", other.bucket, KEY) == 200] == ["role"]
        assert third.callers["role"].status("GET", other.bucket, KEY) == 403
    finally:
        other.set_policy()
    assert other.state() == before
    assert own.user.status("GET", other.bucket, KEY) == 403


# --- Google's API and WebHDFS ---


def google_requests(own, other):
    """By the function that serves them. Each must be refused."""
    bucket, item = f"/storage/v1/b/{other.bucket}", gcs.path_of(other.bucket, KEY)
    mine, plain = gcs.path_of(own.bucket, KEY), f"/{other.bucket}/{KEY}"
    upload = f"{plain}?uploadId={other.upload}"
    parts = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>a</ETag></Part></CompleteMultipartUpload>"

    def copies(verb):
        return [("POST", f"{item}/{verb}/b/{own.bucket}/o/new"), ("POST", f"{mine}/{verb}/b/{other.bucket}/o/new")]

    return {
        "gcs_bucket_get": [("GET", bucket)],
        "gcs_bucket_layout": [("GET", f"{bucket}/storageLayout")],
        "gcs_bucket_patch": [("PATCH", bucket, {"versioning": {"enabled": False}})],
        "gcs_bucket_delete": [("DELETE", bucket)],
        "gcs_object_list": [("GET", f"{bucket}/o"), ("GET", f"{bucket}/o?versions=true")],
        "gcs_object_download": [("GET", f"/download{item}"), ("GET", f"{item}?alt=media"), ("GET", plain)],
        "gcs_object_get": [("GET", item), ("GET", f"{item}-missing")],
        "gcs_object_patch": [("PATCH", item, {"metadata": {"a": "b"}})],
        "gcs_object_update": [("PUT", item, {"metadata": {"a": "b"}})],
        "gcs_object_delete": [("DELETE", item)],
        "gcs_object_compose": [("POST", f"{item}/compose", {"sourceObjects": [{"name": KEY}]})],
        "gcs_object_copy": copies("copyTo"),
        "gcs_object_rewrite": copies("rewriteTo"),
        "gcs_object_move": [("POST", f"{item}/moveTo/o/new")],
        "gcs_object_insert": [
            ("POST", f"/upload{bucket}/o?uploadType={kind}&name=new", body)
            for kind, body in (("media", "x"), ("resumable", {}))
        ],
        "gcs_xml_list": [("GET", f"/{other.bucket}")],
        "head_bucket": [("HEAD", f"/{other.bucket}")],
        "list_uploads": [("GET", f"/{other.bucket}?uploads")],
        "begin_upload": [("POST", f"{plain}?uploads")],
        "put_part": [("PUT", f"{upload}&partNumber=1", "x")],
        "complete_upload": [("POST", upload, parts)],
        "abort_upload": [("DELETE", upload)],
        "list_parts": [("GET", upload)],
        "copy_object": [("PUT", f"/{own.bucket}/new", "", {"x-goog-copy-source": plain})],
        "put_object": [("PUT", plain, "x")],
        "begin_resumable": [("POST", plain, "", {"x-goog-resumable": "start"})],
        "delete_object": [("DELETE", plain)],
    }


def test_every_request_of_googles_api_is_refused(trial):
    own, other = trial.own, trial.other
    requests = google_requests(own, other)
    tables = "".join(re.findall(r"routes\[\] = \{.*?\};", source("gateway/gcs/gcs_json_api.c"), re.S))
    tables += "".join(re.findall(r"routes\[\] = \{.*?\};", source("gateway/gcs/gcs_xml_api.c"), re.S))
    below = {"gcs_bucket_list", "list_buckets", "gcs_bucket_insert", "gcs_batch"}
    below |= {"gcs_resumable_continue", "gcs_resumable_cancel"}
    assert set(re.findall(r"[ =]([a-z]+_[a-z_]+)[,}]", tables)) == requests.keys() | below
    for kind in "key", "limited key":
        client = gcs.Client.with_secret(trial.host, own.callers[kind].access_key, own.callers[kind].secret_key)

        def call(*request, client=client):
            return trial.seen(request, client.call(*request))

        for request in (request for some in requests.values() for request in some):
            assert call(*request).status == 403, request
        for path in "/storage/v1/b", "/":
            listed = call("GET", path).body.decode()
            assert own.secret in listed and other.bucket not in listed
        assert call("POST", "/storage/v1/b", {"name": other.bucket}).status == 409
        item = f"--b\r\nContent-Type: application/http\r\n\r\nGET {gcs.path_of(other.bucket, KEY)} HTTP/1.1\r\n\r\n"
        batch = call(
            "POST", "/batch/storage/v1", f"{item}\r\n--b--\r\n", {"Content-Type": "multipart/mixed; boundary=b"}
        )
        assert b"HTTP/1.1 403" in batch.body
        session = client.begin(own.bucket, "new").replace(own.bucket, other.bucket)
        for request in ("PUT", session, "x"), ("DELETE", session):
            assert call(*request).status in (400, 403, 404), request


def test_every_operation_of_webhdfs_is_refused(trial):
    own, other = trial.own, trial.other
    operations = re.findall(r' X\((\w+), "(\w+)"', source("gateway/webhdfs/webhdfs_request.h"))
    parameters = {
        "RENAME": {"destination": f"/{other.bucket}/new"},
        "DELETE": {"recursive": "true"},
        "CREATE": {"overwrite": "true"},
        "SETOWNER": {"owner": "a"},
    }
    for kind in "key", "limited key":
        client = webhdfs.WebHdfs(trial.host, basic(own.callers[kind].access_key, own.callers[kind].secret_key))
        for name, method in operations:
            assert webhdfs.METHODS.get(name, "GET") == method
            for path in f"/{other.bucket}/{KEY}", f"/{other.bucket}/missing", f"/{other.bucket}":
                response = trial.seen((name, path), client.call(name, path, b"x", **parameters.get(name, {})))
                if name not in ("GETSERVERDEFAULTS", "GETHOMEDIRECTORY"):
                    assert response.status >= 400 or response.outcome is False, (name, path, response)
            if method == "GET":
                assert other.bucket.encode() not in trial.seen(name, client.call(name, "/")).body
        for old, new in (own.bucket, other.bucket), (other.bucket, own.bucket):
            assert client.call("RENAME", f"/{old}/{KEY}", destination=f"/{new}/new").outcome is not True
        assert sorted(client.names("/")) == sorted([own.bucket, own.secret])
        used = [client.call("GETSTATUS", path).json["FsStatus"]["used"] for path in ("/", f"/{own.bucket}")]
        assert used[0] == used[1]


def test_a_team_works_in_all_three_protocols_within_its_budget(new_server):
    host = new_server(flags=[*gcs.LISTENER, *webhdfs.LISTENER]).start()
    shop = Team(host, "shop", quota=2 << 20, buckets=2)
    google = gcs.Client.with_secret(host, shop.admin.access_key, shop.admin.secret_key)
    hadoop = webhdfs.WebHdfs(host, basic(shop.admin.access_key, shop.admin.secret_key))
    assert google.call("POST", "/storage/v1/b", {"name": "one"}).status == 200
    assert hadoop.call("MKDIRS", "/two/folder").outcome is True
    assert google.call("POST", "/storage/v1/b", {"name": "three"}).status in (400, 403)
    assert hadoop.call("MKDIRS", "/three").status >= 400
    assert [bucket["Name"] for bucket in host.client().list_buckets()["Buckets"]] == ["one", "two"]
    for bucket in "one", "two":
        shop.s3.head_bucket(Bucket=bucket, ExpectedBucketOwner=shop.number)
        assert google.put(bucket, "a", bytes(400_000)).status == 200
        hadoop.create(f"/{bucket}/b", bytes(400_000))
        assert hadoop.read(f"/{bucket}/a") == google.read(bucket, "b") == bytes(400_000)
        assert b"quotaExceeded" in google.put(bucket, "c", bytes(400_000)).body
        composed = google.call("POST", gcs.path_of(bucket, "c") + "/compose", {"sourceObjects": [{"name": "a"}]})
        assert b"quotaExceeded" in composed.body
        for operation, key in ("CREATE", "c"), ("APPEND", "b"):
            assert hadoop.call(operation, f"/{bucket}/{key}", bytes(400_000)).outcome == "DSQuotaExceededException"
    assert hadoop.call("DELETE", "/two", recursive="true").outcome is True
    assert hadoop.call("MKDIRS", "/three").outcome is True
    operator(host, "POST", "/buckets/quota", bucket="three", bytes=1000)  # which a new bucket would not have
    assert b"has settings" in hadoop.call("DELETE", "/three", recursive="true").body


# --- identities and administration ---


def test_iam_stays_in_the_account(trial):
    """Amazon's list of actions includes those that Shale may get later."""
    own, other, names = trial.own, trial.other, trial.names
    model = botocore.session.get_session().get_service_model("iam")
    known = {"AccessKeyId": other.user.access_key, "Status": "Inactive", "VersionId": "v1", "Description": "new"}
    known |= {"PolicyDocument": document(allow("*")), "NewPath": "/new/"}
    subjects = {"UserName": names.other_user, "RoleName": names.other_role, "GroupName": names.group}
    subjects |= {"PolicyName": names.policy}
    lists = {"Tags": {"Tags.member.1.Key": "note"}, "TagKeys": {"TagKeys.member.1": "note"}}
    actions, served = model.operation_names, set()
    for number, caller in enumerate(
        [own.user, own.callers["role"], own.callers["limited key"], own.callers["session"]]
    ):
        values = known | {field: trial.spellings(name)[number] for field, name in subjects.items()}
        policy = [names.policy, *trial.spellings(names.policy)][number]
        values["PolicyArn"] = (own if number % 2 == 0 else other).arn(f"policy/{policy}")
        for action in sorted(actions, key=lambda name: name.startswith("Delete")):
            shape = model.operation_model(action).input_shape
            members = shape.members if shape else {}
            parameters = {name: values[name] for name in members if name in values}
            for name in lists.keys() & (shape.required_members if shape else ()):
                parameters |= lists[name]
            response = trial.seen((action, parameters), ask_iam(caller, action, **parameters))
            assert other.number.encode() not in response.body or response.status != 200, (action, response)
            served |= {action} if response.code != "InvalidAction" and response.status != 501 else set()
        actions = served
    assert len(served) > 60
    for action in "GetAccessKeyLastUsed", "DeleteAccessKey":
        assert trial.seen(action, ask_iam(own.user, action, AccessKeyId=other.user.access_key)).status in (403, 404)
    own.restore_identities()


def test_sts_and_s3_control_stay_in_the_account(trial):
    own, other, names = trial.own, trial.other, trial.names
    tags = f"tags/arn:aws:s3:::{other.bucket}".replace(":", "%3A")
    block = "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>"
    new_tags = "<TagResourceRequest><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></TagResourceRequest>"
    for caller in own.callers.values():
        assert caller.sts("GetCallerIdentity").text("GetCallerIdentityResult/Account") == own.number
        messages = set()
        for name in names.role, names.user, "missing":
            arn = other.arn(f"role/{name}")
            response = trial.seen(arn, caller.sts("AssumeRole", RoleArn=arn, RoleSessionName="test"))
            assert response.status == 403, response
            messages.add(response.text("Error/Message").replace(arn, ""))
        assert len(messages) == 1
        for party in own, other:
            for request in ("GET", tags), ("POST", tags, (), new_tags), ("DELETE", tags, [("tagKeys", "note")]):
                response = trial.seen(request, party.control(caller, *request))
                assert response.text("Error/Code") == "AccessDenied", response
        for method, body in ("GET", ""), ("PUT", block), ("DELETE", ""):
            assert other.control(caller, method, "configuration/publicAccessBlock", (), body).status == 403
    for name in trial.spellings(names.role):
        session = own.user.session(RoleArn=own.arn(f"role/{name}"), RoleSessionName="test")
        trial.refused(session, Request("GET", other.bucket, KEY))


def test_minios_admin_protocol_reveals_nothing(trial):
    commands = re.findall(r'^    \{"([A-Z]+)", "([^"]+)"', source("node/mc/mc_api.c"), re.M)
    assert len(commands) > 20
    for method, name in commands:
        if trial.own.name or name == "accountinfo":  # which every user of the default account may ask for
            status, body = mc_requests.call(trial.own.user, method, name)
            assert status == (403 if trial.own.name else 200), (name, body)
            assert not any(party.secret in str(body) or party.bucket in str(body) for party in trial.strangers)


def admin_queries(trial, route):
    """Requests to the route that name what the other account has."""
    other, names = trial.other, trial.names
    record = {"/access/group": names.group, "/access/policy": names.policy}.get(route["path"], names.other_user)
    choices = {
        "bucket": [other.bucket, other.alias],
        "user": [*trial.spellings(names.other_user), "(anonymous)", "(root)"],
        "group": [*trial.spellings(names.group), "(anonymous)"],
        "policy": [*trial.spellings(names.policy), "(anonymous)"],
        "name": [*trial.spellings(record), "(anonymous)", SNAPSHOT, other.name or "default"],
        "account": [other.name or "default", other.number],
        "key": [other.user.access_key],
        "action": ["s3:GetObject"],
        "after": ["a", other.prefix or "0"],
    }

    def values(row):
        return choices.get(row["name"]) or [row["words"][0] if row["type"] == "word" else row["min"] or 1]

    rows = route["parameters"]
    base = {row["name"]: values(row)[0] for row in rows if row["required"]}
    named = [row for row in rows if row["name"] in choices]
    return [base, *(base | {row["name"]: value} for row in named for value in values(row))]


def test_every_admin_route_stays_in_the_account(trial):
    own, other = trial.own, trial.other
    bodies = {
        "/access/policy": [document(allow("s3:*"))],
        "/access/key": [None, json.dumps({"access_key": other.user.access_key, "secret_key": "a-new-secret-key"})],
    }
    for route in ROUTES:
        method, path = route["method"], route["path"]
        queries = admin_queries(trial, route)
        for number, query in enumerate(queries if route["for_teams"] else queries[:1]):
            caller = own.callers["limited key" if number % 2 else "key"]
            for body in bodies.get(path, [None]) if method == "POST" else [None]:
                response = trial.seen((path, query), ask_admin(trial.host, caller, method, path, body, **query))
                if route["access"] == "private" and not route["for_teams"]:
                    assert response.status in (400, 403), (path, query, response)
                if query.get("bucket") == other.bucket and own.name:
                    assert response.status != 200, (path, query, response)
                if not {"bucket", "name", "account"} & query.keys():
                    assert other.bucket.encode() not in response.body, (path, query, response)
    own.restore_identities()


def test_a_team_cannot_decide_who_signs_in(world):
    own = world.parties["first"]
    for path, query in ("/access/user", {"subjects": "a"}), ("/access/group", {"admit": "oidc:groups=a"}):
        response = ask_admin(world.host, own.admin, "POST", path, name="new", existing="false", **query)
        assert response.status == 400 and b"external identities" in response.body


# --- names that change hands ---


def test_a_name_that_changes_hands_brings_nothing_along(new_server):
    host = new_server().start()
    shop, lab = Team(host, "shop"), Team(host, "lab")
    lab.s3.create_bucket(Bucket="results")
    lab.s3.put_object(Bucket="results", Key="k", Body=b"x")
    put_policy(lab.s3, "results", statement("results", "s3:GetObject", Principal={"AWS": shop.arn("root")}))
    assert shop.s3.get_object(Bucket="results", Key="k")["Body"].read() == b"x"

    shop.s3.create_bucket(Bucket="orders")
    put_policy(shop.s3, "orders", statement("orders", "s3:*", Principal={"AWS": shop.arn("root")}))
    upload = {"Bucket": "orders", "Key": "k"}
    upload["UploadId"] = shop.s3.create_multipart_upload(**upload)["UploadId"]
    shop.s3.delete_bucket(Bucket="orders")
    lab.s3.create_bucket(Bucket="orders")
    assert error_of(shop.s3.upload_part, PartNumber=1, Body=b"x", **upload) == DENIED
    assert error_of(lab.s3.list_parts, **upload) == (404, "NoSuchUpload")

    token = shop.admin.client("sts").get_session_token()["Credentials"]
    session = Caller(host, token["AccessKeyId"], token["SecretAccessKey"], token["SessionToken"]).client("s3")
    operator(host, "POST", "/access/remove", user="shop/admin")
    operator(host, "POST", "/accounts/remove", name="shop")
    successor = Team(host, "shop")
    successor.s3.create_bucket(Bucket="fresh")
    assert successor.number != shop.number
    assert error_of(successor.s3.get_object, Bucket="results", Key="k") == DENIED
    for former in shop.s3, session:
        assert error_of(former.list_objects_v2, Bucket="fresh")[0] in (400, 403)
