"""No sequence of requests lifts a limit that the operator has set for a team (I741)."""

import concurrent.futures
import json
import random
import time

import pytest
from helpers.access_site import Caller, Request, running_site
from helpers.accounts import allow, document, set_account
from helpers.isolation import ask_admin, ask_iam, encryption, notification, operator, signed
from helpers.names import unique
from helpers.receivers import Webhook
from helpers.replicating import counted, descriptor, heartbeat, send_change
from helpers.wire import Signer, encode_path, eventually, request, send_unsigned

KIB, MIB = 1 << 10, 1 << 20
EVERYBODY = 'uri="http://acs.amazonaws.com/groups/global/AllUsers"'
VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("limits"), 1, ("--allow-sse-c-over-http",))


@pytest.fixture(scope="module")
def three_hosts(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("limits"), 3)


class Team:
    """Unlike that of helpers.accounts, it costs a few milliseconds."""

    def __init__(self, site, **settings):
        self.site, self.host, self.name = site, site.hosts[0], unique("t")
        self.number = set_account(self.host, self.name, **settings)["number"]
        operator(self.host, "POST", "/access/user", name=f"{self.name}/admin", policies="aws:AdministratorAccess")
        pair = operator(self.host, "POST", "/access/key", user=f"{self.name}/admin")
        self.user = Caller(site, pair["access_key"], pair["secret_key"])
        self.signer = Signer(pair["access_key"], pair["secret_key"])

    def bucket(self, stem="b", **headers):
        self.user.must("PUT", f"{self.name}-{stem}", headers=headers)
        return f"{self.name}-{stem}"

    def put(self, bucket, key, size, host=None, **more):
        return request(host or self.host, "PUT", bucket, key, body=bytes(size), signer=self.signer, **more)

    def post(self, path, host=None, **query):
        return ask_admin(host or self.host, self.user, "POST", path, **query)

    def restore(self, bucket, name):
        response = self.post("/snapshots/restore", bucket=bucket, name=name)
        while response.status == 200 and response.json["marker"]:
            position = {field: response.json[field] for field in ("safety", "marker")}
            response = self.post("/snapshots/restore", bucket=bucket, name=name, **position)
        return response.status

    def buckets(self):
        return self.user.must("GET").all("Buckets/Bucket/Name")

    def use(self):
        return operator(self.host, "GET", "/accounts/show", name=self.name)["use"]

    def fill(self):
        """Returns what the team then stores, with its snapshots."""
        for bucket in self.buckets():
            for size in 256 * KIB, 32 * KIB:
                for _ in range(64):
                    if (response := self.put(bucket, unique("fill"), size)).status != 200:
                        break
                assert response.code == "QuotaExceeded"
        return self.use()["bytes"]

    def empty(self, bucket):
        listed = self.user.must("GET", bucket, query={"versions": ""})
        for kind in "Version", "DeleteMarker":
            for key, version in zip(listed.all(f"{kind}/Key"), listed.all(f"{kind}/VersionId"), strict=True):
                self.user.must("DELETE", bucket, key, {"versionId": version})

    def open_to_everybody(self, bucket):
        everything = allow("s3:*", [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"], Principal="*")
        return self.user.status("PUT", bucket, query={"policy": ""}, body=document(everything))


def anonymously(host, method, bucket, key, **more):
    return send_unsigned(host, method, encode_path(bucket, key), **more).status


def at_once(*calls):
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        return [future.result() for future in [pool.submit(call) for call in calls]]


# --- the total and the number of buckets ---


@pytest.mark.parametrize("hosts", ["site", pytest.param("three_hosts", marks=pytest.mark.full)])
def test_concurrent_requests_share_one_budget(request, hosts):
    team = Team(request.getfixturevalue(hosts), quota=4 * MIB, buckets=4)
    turns = list(enumerate((team.site.hosts * 12)[:12]))
    created = at_once(*(lambda n=n, host=host: team.put(f"{team.name}-{n}", None, 0, host).code for n, host in turns))
    assert sorted(created, key=str) == [None] * 4 + ["TooManyBuckets"] * 8
    buckets = team.buckets()
    for bucket in buckets:
        assert team.post("/buckets/quota", bucket=bucket, bytes=1).status == 200
    raised = at_once(
        *(
            lambda bucket=bucket, host=host: team.post("/buckets/quota", host, bucket=bucket, bytes=3 * MIB).status
            for bucket, (_, host) in zip(buckets, turns, strict=False)
        )
    )
    assert sorted(raised) == [200, 409, 409, 409]
    assert team.fill() == 3 * MIB


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.full) for seed in range(2, 9))])
def test_no_sequence_exceeds_the_total(site, seed):
    generator, team = random.Random(seed), Team(site, quota=2 * MIB, buckets=3)
    send = team.user.send

    def upload(bucket, key, size):
        started = send(Request("POST", bucket, key, {"uploads": ""}))
        if started.status == 200:
            part = {"uploadId": started.text("UploadId"), "partNumber": "1"}
            team.put(bucket, key, size, query=list(part.items()))
            send(Request("PUT", bucket, key, part | {"partNumber": "2"}, {"x-amz-copy-source": f"{bucket}/{key}"}))

    def append(bucket, key, size):
        offset = send(Request("HEAD", bucket, key)).headers.get("content-length", "0")
        team.put(bucket, key, size, headers={"x-amz-write-offset-bytes": offset})

    def recreate(bucket, *_):
        if bucket in team.buckets():
            team.empty(bucket)
            send(Request("DELETE", bucket))
        send(Request("PUT", bucket))

    steps = [
        *[team.put] * 4,
        upload,
        append,
        recreate,
        lambda bucket, key, _: send(Request("PUT", bucket, unique(key), {}, {"x-amz-copy-source": f"{bucket}/{key}"})),
        lambda bucket, key, _: send(Request("DELETE", bucket, key)),
        lambda bucket, *_: send(Request("PUT", bucket, query={"versioning": ""}, body=VERSIONING)),
        *[lambda bucket, _, size: team.post("/buckets/quota", bucket=bucket, bytes=generator.choice([1, 4 * size]))]
        * 3,
        lambda bucket, *_: team.post("/buckets/quota", bucket=bucket, bytes="none", objects=1000),
        *[lambda bucket, key, _: team.post("/snapshots/create", bucket=bucket, name=key)] * 2,
        lambda bucket, key, _: team.post("/snapshots/delete", bucket=bucket, name=key),
        lambda bucket, key, _: team.restore(bucket, key),
    ]
    buckets = [*(team.bucket(stem) for stem in "ab"), f"{team.name}-c", f"{team.name}-d"]
    for _ in range(100):
        generator.choice(steps)(generator.choice(buckets), generator.choice("xyz"), generator.randint(1, 400) * KIB)
        use = team.use()
        assert use["bytes"] <= 2 * MIB and use["buckets"] <= 3
    assert MIB // 4 < team.fill() <= 2 * MIB


def test_snapshots_count(site):
    team = Team(site, quota=2 * MIB, buckets=2)
    bucket, statuses = team.bucket(), []
    for name in "abc":
        assert team.fill() <= 2 * MIB
        statuses.append(team.post("/snapshots/create", bucket=bucket, name=name).status)
        team.empty(bucket)
    assert statuses == [200, 409, 409]
    assert team.user.send(Request("PUT", f"{team.name}-more")).code == "QuotaExceeded"
    for path, more in (
        ("/snapshots/schedule", {"interval_seconds": 60, "keep": 9}),
        ("/snapshots/lock", {"lock_until": "1d"}),
    ):
        assert team.post(path, bucket=bucket, name="a", **more).status == 403


def test_a_write_cannot_slip_into_a_snapshot(site):
    """The bucket has the whole budget, so there is room only for a snapshot of nothing."""
    team = Team(site, quota=MIB, buckets=1)
    bucket = team.bucket()
    for _ in range(15):
        at_once(lambda: team.post("/snapshots/create", bucket=bucket, name="a"), lambda: team.put(bucket, "k", KIB))
        team.empty(bucket)
        assert team.use()["bytes"] == 0
        team.post("/snapshots/delete", bucket=bucket, name="a")


def test_a_lower_total_takes_effect(site):
    team = Team(site)
    large, unlimited = team.bucket("large"), team.bucket("unlimited")
    assert team.post("/buckets/quota", bucket=large, bytes=1 << 53).status == 200
    assert team.put(unlimited, "k", MIB).status == 200
    set_account(team.host, team.name, quota=8 * MIB)
    assert team.use()["assigned_bytes"] == 8 * MIB
    set_account(team.host, team.name, quota=2 * MIB)
    assert 2 * MIB - 32 * KIB <= team.fill() <= 2 * MIB
    set_account(team.host, team.name, quota=MIB)  # less than it stores
    team.empty(unlimited)
    assert team.put(unlimited, "k", MIB).code == "QuotaExceeded"


def test_a_full_team_can_delete_and_recover(site):
    team = Team(site, quota=2 * MIB, buckets=2)
    bucket = team.bucket()
    assert team.put(bucket, "kept", MIB).status == 200
    assert team.post("/snapshots/create", bucket=bucket, name="good").status == 200
    team.empty(bucket)
    assert team.fill() == 2 * MIB
    assert team.restore(bucket, "good") == 409  # its safety snapshot would keep the present objects
    team.empty(bucket)
    assert team.restore(bucket, "good") == 200
    assert team.user.must("GET", bucket, "kept").body == bytes(MIB)
    for snapshot in operator(team.host, "GET", "/snapshots", bucket=bucket)["buckets"][0]["snapshots"]:
        assert team.post("/snapshots/delete", bucket=bucket, name=snapshot["name"]).status == 200
    team.bucket("more")
    assert team.fill() == 2 * MIB


# --- the other limits ---


def test_the_rate_limit_covers_all_users_and_buckets(site):
    team = Team(site)
    buckets = [team.bucket(stem) for stem in "ab"]
    for bucket in buckets:
        assert team.open_to_everybody(bucket) == 204
        assert team.post("/limits", bucket=bucket, requests=100_000, bytes="none").status == 200
    assert team.post("/limits", user="admin", requests="none", bytes="none").status == 200
    session = team.user.session()
    set_account(team.host, team.name, limits={"requests": 10})
    assert team.post("/accounts/set", name=team.name).status == 403
    calls = [
        lambda: team.user.status("GET", buckets[0]),
        lambda: session.status("GET", buckets[1]),
        lambda: anonymously(team.host, "GET", buckets[1], None),
    ]
    begun = time.monotonic()
    served = [call() for call in calls * 10].count(200)
    assert 0 < served <= 10 * (time.monotonic() - begun + 1) + 1  # the allowance holds one second


def test_the_public_access_block_stays(site):
    team = Team(site)
    bucket = team.bucket(**{"x-amz-object-ownership": "ObjectWriter"})
    team.user.must("PUT", bucket, "k", headers={"x-amz-acl": "public-read"}, body="x")
    assert team.post("/snapshots/create", bucket=bucket, name="open").status == 200
    assert team.open_to_everybody(bucket) == 204
    assert anonymously(team.host, "GET", bucket, "k") == 200
    set_account(team.host, team.name, block_public=True)
    block = "<PublicAccessBlockConfiguration><BlockPublicAcls>false</BlockPublicAcls></PublicAccessBlockConfiguration>"
    for method, body in ("PUT", block), ("DELETE", ""):
        team.user.must(method, bucket, query={"publicAccessBlock": ""}, body=body)
        path = "/v20180820/configuration/publicAccessBlock"
        assert signed(team.user, "s3", method, path, (), {"x-amz-account-id": team.number}, body).status < 500
        assert anonymously(team.host, "GET", bucket, "k") == 403
        assert Team(site).user.status("GET", bucket, "k") == 403
        assert team.open_to_everybody(bucket) == 403
        for headers in {"x-amz-acl": "public-read"}, {"x-amz-grant-read": EVERYBODY}:
            assert team.user.status("PUT", bucket, "new", headers=headers) == 403
            assert team.user.status("PUT", bucket, query={"acl": ""}, headers=headers) == 403
            assert (
                team.user.status("PUT", f"{bucket}2", headers=headers | {"x-amz-object-ownership": "ObjectWriter"})
                == 403
            )
    team.empty(bucket)
    assert team.restore(bucket, "open") == 200
    assert anonymously(team.host, "GET", bucket, "k") == 403


def test_the_ceiling_binds_everybody_whom_the_team_admits(site):
    sealed = {"x-amz-server-side-encryption": "AES256"}
    plain = {"Null": {"s3:x-amz-server-side-encryption": "true"}}
    ceiling = document(
        {"Effect": "Allow", "NotAction": "s3:DeleteObject", "Resource": "*"},
        {"Effect": "Deny", "Action": "s3:PutObject", "Resource": "*", "Condition": plain},
    )
    team, friend = Team(site, ceiling=json.loads(ceiling)), Team(site)
    bucket = team.bucket()
    trust = document(
        {"Effect": "Allow", "Principal": {"AWS": [team.number, friend.number]}, "Action": "sts:AssumeRole"}
    )
    for action, more in (
        ("CreateRole", {"AssumeRolePolicyDocument": trust}),
        ("PutRolePolicy", {"PolicyName": "all", "PolicyDocument": document(allow("*"))}),
    ):
        assert ask_iam(team.user, action, RoleName="all", **more).status == 200
    role = {"RoleArn": f"arn:aws:iam::{team.number}:role/all", "RoleSessionName": "test"}
    assert team.open_to_everybody(bucket) == 204
    for caller in team.user, team.user.session(**role), friend.user, friend.user.session(**role):
        assert caller.status("PUT", bucket, "k", headers=sealed) == 200
        assert caller.status("PUT", bucket, "k") == caller.status("DELETE", bucket, "k") == 403
    assert anonymously(team.host, "PUT", bucket, "k", headers=sealed) == 200
    assert anonymously(team.host, "PUT", bucket, "k") == anonymously(team.host, "DELETE", bucket, "k") == 403
    assert site.root.status("DELETE", bucket, "k") == 204


def test_a_team_uses_only_the_keys_that_it_was_given(site):
    for name in "given", "withheld":
        operator(site.hosts[0], "POST", "/kms/key/create", name=name)
    team = Team(site, kms_keys=["given"])
    bucket = team.bucket()
    team.user.must("PUT", bucket, query={"versioning": ""}, body=VERSIONING)
    team.user.must("PUT", bucket, "source", body="x")
    incarnation = heartbeat(team.host, bucket, signer=team.signer)[2]
    for name, is_allowed in ("withheld", False), ("given", True):
        for key in name, f"arn:aws:kms:{name}":
            headers = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": key}
            fields = {"encryption": b"\2" + counted(key.encode()) + b"\0\0\0", "key": counted(bytes(32))}
            responses = [
                team.user.send(Request("PUT", bucket, "k", headers=headers)),
                team.user.send(Request("POST", bucket, "k", headers=headers, body="x"), "form"),
                team.user.send(Request("POST", bucket, "k", {"uploads": ""}, headers)),
                team.user.send(
                    Request("PUT", bucket, "k", headers=headers | {"x-amz-copy-source": f"{bucket}/source"})
                ),
                send_change(team.host, bucket, unique("k"), descriptor(incarnation, b"", **fields), b"", team.signer),
                team.user.send(Request("PUT", bucket, query={"encryption": ""}, body=encryption(key))),
            ]
            assert [response.code for response in responses] == [None if is_allowed else "AccessDenied"] * 6


def test_a_team_uses_only_the_targets_that_it_was_given(site):
    team = Team(site, targets=["given"])
    bucket = team.bucket()
    with Webhook() as hook:
        for name, status in ("withheld", 400), ("given", 200):
            body = json.dumps({"url": f"{hook.url}/{name}"})
            rules = notification(operator(team.host, "POST", "/targets/add", body, name=name)["arn"])
            assert team.user.status("PUT", bucket, query={"notification": ""}, body=rules) == status
        assert eventually(lambda: hook.requests)
        assert {one.path for one in hook.requests} == {"/given"}
        assert team.post("/targets/add", name="own").status == 403
