"""Reviews of access are compared with what real requests can do, under generated policies."""

import dataclasses
import json
import os
import random
import urllib.parse

import pytest
from helpers.access_site import Caller, Site
from helpers.accounts import Team, allow, document, set_account
from helpers.admin_api import admin, checked_call, send_locally
from helpers.console_client import Console, send
from helpers.policies import put_policy, statement
from helpers.server import Server
from helpers.sessions import client_of, exchange
from helpers.web_identity import ISSUER_FLAGS, Provider

SEEDS = range(*map(int, os.environ.get("SHALE_REVIEW_SEEDS", "0:3").split(":")))
RIGHTS = ("read", "list", "write", "manage")
NOTHING = dict.fromkeys(RIGHTS, "none")
KEYS = ("a/1", "b/1.jpg", "twin2/1")
REFERERS = ({}, {"referer": "inside"})
ACTIONS = (["s3:*"], ["s3:Get*"], ["s3:List*"], ["s3:PutObject", "s3:Delete*", "s3:Replicate*"])
SINGLE_ACTIONS = ("s3:GetObject", "s3:ListBucket", "s3:PutObject", "s3:DeleteObject", "s3:PutBucketPolicy")


def pages(host, route, field, **query):
    page = checked_call(host, "GET", route, **query)
    yield page[field]
    while page["next"] is not None:
        page = checked_call(host, "GET", route, **query, after=page["next"])
        yield page[field]


def by_subject(rows):
    grants = {(row["kind"], row["name"]): row for row in rows}
    assert len(grants) == len(rows)
    return grants


def review(host, bucket):
    return by_subject([row for page in pages(host, "/review/bucket", "grants", bucket=bucket) for row in page])


def public(host):
    return {row["bucket"]: row for page in pages(host, "/review/public", "buckets") for row in page}


def extents(row):
    return {right: row[right] for right in RIGHTS}


def post(host, route, body=None, **query):
    response = send_locally(host, "POST", f"{route}?{urllib.parse.urlencode(query)}", body)
    assert response.status == 200, response.body
    return response.json


@dataclasses.dataclass
class Anonymous:
    host: Server

    def status(self, method, bucket, key=None, query=None, headers=None, body=""):
        target = f"/{bucket}" + (f"/{key}" if key else "") + (f"?{urllib.parse.urlencode(query)}" if query else "")
        return send(self.host.port, method, target, body or None, headers).status


class World:
    """The users of one account, with a stranger from another team."""

    def __init__(self, host, provider, kind):
        self.host, self.provider, self.site = host, provider, Site([host])
        self.is_minio = kind == "minio"
        if self.is_minio:
            admin(host, "policy", "dialect", "minio")
        self.lab = Team(host, "lab")
        self.team = Team(host, "shop", buckets=10_000) if kind == "team" else None
        self.prefix, self.number = ("shop/", self.team.number) if self.team else ("", "000000000000")
        self.owner = self.caller(self.team.admin) if self.team else self.site.root
        self.iam = client_of("iam", host, self.owner.access_key, self.owner.secret_key)
        self.stranger = self.caller(self.lab.add_user("ann", allow("s3:*")))
        for name in "own", "shared":
            post(
                host,
                "/access/policy",
                document(allow("s3:GetObjectTorrent", "arn:aws:s3:::*")),
                name=self.prefix + name,
            )
        post(host, "/access/group", name=f"{self.prefix}staff", policies="shared")
        self.users = {
            "ann": self.add_user("ann", policies="own", groups="staff"),
            "bob": self.add_user("bob", groups="staff"),
            "off": self.add_user("off", policies="own"),
            "twin1": self.add_user("twin1", policies="own"),
            "twin2": self.add_user("twin2", policies="own"),
            "zoe": self.add_user("zoe", policies=""),
        }
        self.second_key = self.add_key("twin2")
        post(host, "/access/user", name=f"{self.prefix}off", disabled="true")
        trust = {"Effect": "Allow", "Principal": {"AWS": self.arn("root")}, "Action": "sts:AssumeRole"}
        self.iam.create_role(RoleName="job", AssumeRolePolicyDocument=document(trust))
        self.jobs = [self.owner.session(RoleArn=self.arn("role/job"), RoleSessionName=name) for name in ("s1", "s2")]
        self.ann_session = self.users["ann"].session(RoleArn=self.arn("role/ann"), RoleSessionName="s1")
        if not self.team:
            post(host, "/access/group", name="visitors", policies="shared", identities="oidc:user:*")

    def caller(self, keys):
        return Caller(self.site, keys.access_key, keys.secret_key)

    def arn(self, resource):
        return f"arn:aws:iam::{self.number}:{resource}"

    def add_key(self, name):
        pair = post(self.host, "/access/key", user=self.prefix + name)
        return Caller(self.site, pair["access_key"], pair["secret_key"])

    def add_user(self, name, **lists):
        post(self.host, "/access/user", name=self.prefix + name, **lists)
        return self.add_key(name)

    def sign_in(self, name):
        status, given = exchange(self.host, self.provider.token(sub=name))
        assert status == 200, given
        return Caller(self.site, given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"])


@pytest.fixture(scope="module", params=["default", "minio", "team"])
def world(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("review")
    provider = Provider(folder)
    host = Server(folder / "drive", folder / "server.log", [*ISSUER_FLAGS, "--web-identity-keys", str(provider.path)])
    try:
        made = World(host.start(), provider, request.param)
        yield made
        made.site.close()
    finally:
        host.stop()


class Case:
    """A bucket and policies from a seed. In a plain case nothing depends on a key, a condition or a credential."""

    def __init__(self, world, seed):
        self.world, self.random, self.is_plain = world, random.Random(seed), seed % 3 == 0
        self.bucket, self.visitor = f"case-{seed}", f"visitor{seed}"
        self.policy, self.acl = (
            document(self.statement(True, "Allow"), *self.statements(True)),
            {"x-amz-acl": "private"},
        )

    def chance(self, probability):
        return self.random.random() < probability

    def principal(self):
        world = self.world
        names = [world.arn("user/ann"), "twin2", "zoe", "off", world.arn("role/job"), world.arn("root")]
        names += [world.lab.arn("root"), world.lab.arn("user/ann")]
        if not self.is_plain:
            names += [world.second_key.access_key, f"oidc:{self.visitor}"]
            names += [f"arn:aws:sts::{world.number}:assumed-role/{role}/s1" for role in ("job", "ann")]
        return "*" if world.is_minio or self.chance(0.4) else {"AWS": self.random.sample(names, 2)}

    def condition(self):
        tests = [("aws:Referer", "inside"), ("aws:username", "twin2"), ("aws:userid", self.world.second_key.access_key)]
        if not self.world.is_minio:
            tests += [("aws:PrincipalArn", self.world.arn(name)) for name in ("user/twin2", "role/ann")]
            tests += [("aws:PrincipalAccount", self.world.lab.number), ("aws:PrincipalType", "AssumedRole")]
        key, value = self.random.choice(tests)
        return {self.random.choice(["StringEquals", "StringNotLike"]): {key: value}}

    def statement(self, of_bucket, effect):
        arn, choose = f"arn:aws:s3:::{self.bucket}", self.random.choice
        made = {"Effect": effect, "Action": choose(ACTIONS), "Resource": [arn, f"{arn}/*"]}
        can_negate = not self.world.is_minio
        if of_bucket:
            made["NotPrincipal" if can_negate and self.chance(0.15) else "Principal"] = self.principal()
        if self.is_plain:
            return made
        if self.chance(0.3):
            made["Action"] = self.random.sample(SINGLE_ACTIONS, 2)
        if self.chance(0.5):
            tails = ["/a/*", "/*.jpg", "/a/1", "/${aws:username}/*"] + ([] if of_bucket else ["*.jpg", "?a/1"])
            made["Resource"] = [arn, arn + choose(tails)]
        if can_negate and self.chance(0.15):
            made["NotResource"] = made.pop("Resource")[1:]
        if self.chance(0.4):
            made["Condition"] = self.condition()
        elif self.chance(0.2):
            made |= {"Action": "s3:ListBucket", "Condition": {"StringLike": {"s3:prefix": "a/*"}}}
        return made

    def statements(self, of_bucket=False):
        count = self.random.randint(1, 2)
        return [self.statement(of_bucket, "Deny" if self.chance(0.3) else "Allow") for _ in range(count)]

    def grant(self, canned):
        user = self.world.prefix + self.random.choice(["zoe", "twin2"])
        named = {self.random.choice(["x-amz-grant-read", "x-amz-grant-full-control"]): f'id="{user}"'}
        return self.random.choice([named, *({"x-amz-acl": name} for name in canned)])

    def store(self):
        world, bucket, root = self.world, self.bucket, self.world.site.root
        if world.team:
            set_account(world.host, "shop", ceiling=None, block_public=None)
        has_acls = not world.is_minio and self.chance(0.5)
        world.owner.must("PUT", bucket, headers={"x-amz-object-ownership": "ObjectWriter"} if has_acls else {})
        for key in KEYS:
            is_shared = has_acls and not self.is_plain and self.chance(0.5)
            acl = self.grant(["public-read", "authenticated-read"]) if is_shared else {}
            root.must("PUT", bucket, key, headers=acl, body="x")
        if has_acls:
            self.acl = self.grant(["private", "public-read-write", "authenticated-read"])
            root.must("PUT", bucket, query={"acl": ""}, headers=self.acl)
        if self.chance(0.3):
            block = {self.random.choice(["IgnorePublicAcls", "RestrictPublicBuckets"]): True}
            world.host.client().put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
        root.must("PUT", bucket, query={"policy": ""}, body=self.policy)
        for name in "own", "shared":
            post(world.host, "/access/policy", document(*self.statements()), name=world.prefix + name)
        world.iam.put_role_policy(RoleName="job", PolicyName="inline", PolicyDocument=document(*self.statements()))
        self.is_blocked = world.team is not None and self.chance(0.2)
        if self.is_blocked:
            set_account(world.host, "shop", block_public=True)
        if world.team and self.chance(0.4):
            ceiling = document(self.statement(False, "Allow"), *self.statements())
            set_account(world.host, "shop", ceiling=json.loads(ceiling))

    def attempts(self, caller, right):
        """Lists of which requests succeed. One without a failure amounts to `all`."""

        def succeeds(*request, **more):
            status = caller.status(*request, **more)
            assert status in (200, 204, 403, 405), (status, request)
            return status < 300

        bucket = self.bucket
        if right == "read":
            return [[succeeds("GET", bucket, key, headers=sent) for key in KEYS for sent in REFERERS]]
        if right == "list":
            queries = {}, {"prefix": "a/"}
            return [[succeeds("GET", bucket, query=query, headers=sent) for query in queries for sent in REFERERS]]
        if right == "write":
            return [
                [succeeds(method, bucket, key, headers=sent) for key in KEYS for sent in REFERERS]
                for method in ("PUT", "DELETE")
            ]
        if self.is_blocked:  # the block refuses to store a public policy or ACL again
            return []
        changes = ({"policy": ""}, {}, self.policy), ({"acl": ""}, self.acl, "")
        return [
            [
                succeeds("PUT", bucket, query=query, headers=acl | sent, body=body)
                for query, acl, body in changes
                for sent in REFERERS
            ]
        ]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_review_agrees_with_real_requests(world, seed):
    case = Case(world, seed)
    case.store()
    grants = review(world.host, case.bucket)
    everyone = extents(grants.get(("everyone", None), NOTHING))
    assert extents(public(world.host).get(case.bucket, NOTHING)) == everyone

    # The subject, its credential, and whether `all` is a promise for that credential.
    lab = ("account", "lab" if world.lab.number in case.policy else "*")
    callers = [(("user", world.prefix + name), caller, True) for name, caller in world.users.items()]
    callers += [(("role", f"{world.prefix}job"), job, True) for job in world.jobs]
    callers += [
        (("user", f"{world.prefix}twin2"), world.second_key, True),
        (("user", f"{world.prefix}ann"), world.ann_session, False),
        (("everyone", None), Anonymous(world.host), True),
        (("root", "root"), world.site.root, True),
        (lab, world.stranger, True),
    ]
    if not world.team:
        visitor, name = world.sign_in(case.visitor), ("user", f"oidc:{case.visitor}")
        grants[name] = review(world.host, case.bucket).get(name, NOTHING)
        callers += [(("group", "visitors"), visitor, True), (name, visitor, True)]
    for right in RIGHTS:  # all reads come before the writes, which replace the ACLs of objects
        for subject, caller, is_promised in callers:
            said, results = grants.get(subject, NOTHING)[right], case.attempts(caller, right)
            found = (subject, right, said, results, case.policy)
            assert said != "none" or not any(map(any, results)), found
            assert said != "all" or not is_promised or not results or any(map(all, results)), found
            if case.is_plain and right != "manage" and subject[0] != "account":
                assert said != "some", found


@pytest.fixture
def host(new_server):
    return new_server().start()


def test_a_review_names_what_grants_the_rights(host):
    s3 = host.client()
    s3.create_bucket(Bucket="photos", ObjectOwnership="ObjectWriter")
    s3.create_bucket(Bucket="private", ObjectOwnership="ObjectWriter")
    post(host, "/access/group", name="staff", policies="readonly")
    post(host, "/access/user", name="ann", groups="staff")
    post(host, "/access/user", name="idle", policies="")
    put_policy(s3, "photos", statement("photos", "s3:PutObject", "ann/*", Principal={"AWS": "ann"}))
    grants = review(host, "photos")
    assert list(grants) == [("root", "root"), ("user", "ann")]
    assert extents(grants["user", "ann"]) == {"read": "all", "list": "all", "write": "some", "manage": "none"}
    assert grants["user", "ann"]["through"] == ["policy readonly of group staff", "bucket policy"]
    assert public(host) == {}

    s3.put_object(Bucket="photos", Key="cover", ACL="public-read")
    shown = {"bucket": "photos", "account": "default", "through": ["object ACLs"]} | NOTHING | {"read": "some"}
    assert public(host) == {"photos": shown}


def test_a_team_sees_its_own_buckets_and_no_names_of_others(host):
    shop, lab, _ = Team(host, "shop"), Team(host, "lab"), Team(host, "third")
    lab.add_user("secret", allow("s3:*"))
    for team in shop, lab:
        team.s3.create_bucket(Bucket=f"{team.name}-data")
    put_policy(lab.s3, "lab-data", statement("lab-data", "s3:GetObject"))
    shared = statement("shop-data", "s3:PutObject", Principal={"AWS": lab.arn("user/secret")})
    put_policy(shop.s3, "shop-data", shared, statement("shop-data", "s3:GetObject", "open/*"))
    console = Console(host.admin_port)
    console.login(shop.admin.access_key, shop.admin.secret_key)

    def get(target):
        return console.call("GET", f"api/admin/review/{target}")

    grants = by_subject(get("bucket?bucket=shop-data").json["grants"])
    others = [("everyone", None), ("root", "root"), ("account", lab.number), ("account", "*")]
    assert list(grants) == [*others, ("user", "admin")]
    assert [grants["account", name]["write"] for name in (lab.number, "*")] == ["some", "none"]
    assert [row["bucket"] for row in get("public").json["buckets"]] == ["shop-data"]
    assert get("bucket?bucket=lab-data").status == get("bucket?bucket=absent").status == 404
    assert ("account", "lab") in review(host, "shop-data")
    assert list(public(host)) == ["lab-data", "shop-data"]


@pytest.mark.full
def test_pages_have_each_user_once(host):
    host.client().create_bucket(Bucket="photos")
    names = [f"user{number:04}" for number in range(1050)]
    for name in names:
        post(host, "/access/user", name=name, policies="readonly")
    found = list(pages(host, "/review/bucket", "grants", bucket="photos"))
    assert len(found) > 1
    assert [row["name"] for page in found for row in page] == ["root", *names]


@pytest.mark.parametrize(
    ("target", "status"),
    [
        ("bucket?bucket=absent", 404),
        ("bucket?bucket=%00", 404),
        ("bucket?bucket=b&after=x", 400),
        ("public?after=/", 400),
    ],
)
def test_bad_input_is_refused(server, target, status):
    assert send_locally(server, "GET", f"/review/{target}").status == status
