"""Two teams and the default account, generated from a seed: equal names, the widest policies, and secrets."""

import dataclasses
import json
import random
import re
import types
import urllib.parse

from helpers import gcs, webhdfs
from helpers.access_site import ACCOUNT, Caller, Request, Site, tagging
from helpers.accounts import allow, document, set_account
from helpers.admin_api import send_locally
from helpers.console_client import send
from helpers.server import ROOT, Server
from helpers.wire import Signer, basic

KEY, SNAPSHOT = "doc", "nightly"
FOREIGN_NUMBER = "123456789012"  # as in a policy that was written for Amazon
S3_OPERATIONS = re.findall(  # name, method, scope, subresource, and a further parameter or header
    r'X\(S3_OP_\w+, "(\w+)", S3_(\w+), S3_SCOPE_(\w+), "([^"]*)", "([^"]*)"\)',
    re.sub(r"\s*\\\n\s*", " ", (ROOT / "gateway/s3/include/s3/operation.h").read_text()),
)


def operator(host, method, path, body=None, /, **query):
    response = send_locally(host, method, f"{path}?{urllib.parse.urlencode(query)}", body)
    assert response.status == 200, (path, response.body)
    return response.json


def ask_admin(host, caller, method, path, body=None, /, **query):
    target = f"{path}?{urllib.parse.urlencode(query, quote_via=urllib.parse.quote)}"
    return send(host.admin_port, method, target, body, {"Authorization": basic(caller.access_key, caller.secret_key)})


def signed(caller, service, method, path, query=(), headers=None, body=""):
    headers = (headers or {}) | ({"x-amz-security-token": caller.token} if caller.token else {})
    signer = Signer(caller.access_key, caller.secret_key, service=service)
    return caller.site.connection().request(method, path, query, headers, body.encode(), signer=signer)


def ask_iam(caller, action, **parameters):
    body = urllib.parse.urlencode({"Action": action, "Version": "2010-05-08"} | parameters)
    return signed(caller, "iam", "POST", "/", (), {"content-type": "application/x-www-form-urlencoded"}, body)


def notification(arn, rule="rule"):
    queue = f"<Id>{rule}</Id><Queue>{arn}</Queue><Event>s3:ObjectRemoved:*</Event>"
    return f"<NotificationConfiguration><QueueConfiguration>{queue}</QueueConfiguration></NotificationConfiguration>"


def encryption(key):
    rule = f"<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>{key}</KMSMasterKeyID>"
    rule = f"<Rule><ApplyServerSideEncryptionByDefault>{rule}</ApplyServerSideEncryptionByDefault></Rule>"
    return f"<ServerSideEncryptionConfiguration>{rule}</ServerSideEncryptionConfiguration>"


class Party:
    """An account. Others know its `bucket`, the ids in it and its access keys, and must never see its `secret`."""

    def __init__(self, world, name, secret, generator):
        self.host, self.site, self.names = world.host, world.site, world.names
        self.name, self.secret, self.prefix = name, secret, f"{name}/" if name else ""
        self.bucket = f"{name or 'platform'}-data"
        self.alias = f"{self.bucket}-{SNAPSHOT}-s3alias"
        self.number, self.admin = ACCOUNT, self.site.root
        self.hook = f"hook{len(world.parties)}"  # the public metrics name the targets
        url = json.dumps({"url": f"{world.hook}/{secret}"})
        self.target = operator(self.host, "POST", "/targets/add", url, name=self.hook)["arn"]
        if name:
            ceiling = json.loads(document(allow("*", Sid=secret)))
            settings = {"quota": 1 << 30, "ceiling": ceiling, "kms_keys": [secret], "targets": [self.hook]}
            self.number = set_account(self.host, name, **settings)["number"]
            operator(self.host, "POST", "/access/user", name=f"{name}/admin", policies="aws:AdministratorAccess")
            self.admin = self._add_key("admin")
        self._add_identities(generator)
        self._add_buckets()

    def arn(self, resource):
        return f"arn:aws:iam::{self.number}:{resource}"

    def iam(self, action, **parameters):
        response = ask_iam(self.admin, action, **parameters)
        assert response.status == 200, response
        return response

    def _add_key(self, user, **options):
        body = json.dumps(options) if options else None
        pair = operator(self.host, "POST", "/access/key", body, user=self.prefix + user)
        return Caller(self.site, pair["access_key"], pair["secret_key"])

    def restore_identities(self):
        """The callers are `user` and `role`. The others are named in requests, which can remove them."""
        names, secret = self.names, self.secret
        marked = document(allow("s3:GetBucketLocation", Sid=secret))
        trusted = {"AWS": [self.arn("root"), names.user]}
        trust = document({"Sid": secret, "Effect": "Allow", "Principal": trusted, "Action": "sts:AssumeRole"})
        tags = {"Tags.member.1.Key": "note", "Tags.member.1.Value": secret}

        def create(kind, name, **more):
            response = ask_iam(self.admin, f"Create{kind}", **{f"{kind}Name": name}, **more)
            assert response.status in (200, 409), response

        for name in names.user, names.other_user, secret:
            create("User", name, **tags)
        for name in names.role, names.other_role:
            create("Role", name, AssumeRolePolicyDocument=trust, Description=secret, **tags)
        for name in names.group, secret:
            create("Group", name, Path=f"/{secret}/")
        for name in names.policy, secret:
            create("Policy", name, PolicyDocument=marked)
        self.iam("PutUserPolicy", UserName=names.other_user, PolicyName=names.policy, PolicyDocument=marked)
        for path, body in ("/access/policy", marked), ("/access/group", None):  # special only as the name of a user
            operator(self.host, "POST", path, body, name=f"{self.prefix}(anonymous)")
        self.iam("TagUser", UserName=names.other_user, **tags)
        self.iam("AddUserToGroup", GroupName=names.group, UserName=names.other_user)

    def _add_identities(self, generator):
        names, secret = self.names, self.secret
        everything = generator.choice(["*", ["s3:*", "iam:*", "sts:*", "kms:*"]])
        widest = document(allow(everything), *([allow("admin:*")] if self.name else []))
        self.restore_identities()
        self.iam("CreatePolicy", PolicyName="widest", PolicyDocument=widest)
        self.iam("AttachUserPolicy", UserName=names.user, PolicyArn=self.arn("policy/widest"))
        self.iam("AttachRolePolicy", RoleName=names.role, PolicyArn=self.arn("policy/widest"))
        self.user = self._add_key(names.user, description=secret)
        self.powerless = self._add_key(secret, policy=json.loads(widest))
        self.callers = {
            "key": self.user,
            "limited key": self._add_key(names.user, policy=json.loads(widest)),
            "session": self.user.session("GetSessionToken"),
            "role": self.user.session(RoleArn=self.arn(f"role/{names.role}"), RoleSessionName=names.user),
        }

    def set_policy(self, *more):
        """It names the account's own users in every way that is not meant for their namesakes."""
        user, role = self.names.user, self.names.role
        resources = [f"arn:aws:s3:::{self.bucket}", f"arn:aws:s3:::{self.bucket}/*"]
        own = [user, role, self.number, self.arn(f"user/{user}")]
        own += [f"arn:aws:iam::{FOREIGN_NUMBER}:{resource}" for resource in ("root", f"user/{user}", f"role/{role}")]
        own += [f"arn:aws:sts::{FOREIGN_NUMBER}:assumed-role/{role}/{user}"]
        by_name = {"StringEquals": {"aws:username": [user, role]}}
        text = document(
            allow("s3:*", resources, Sid=self.secret, Principal={"AWS": own}),
            allow("s3:*", resources, Principal="*", Condition=by_name),
            allow("s3:*", f"arn:aws:s3:::{self.bucket}/${{aws:username}}/*", Principal="*"),
            *more,
        )
        self.admin.must("PUT", self.bucket, query={"policy": ""}, body=text)

    def _add_buckets(self):
        secret, must = self.secret, self.admin.must
        grants = f'id="{self.prefix}{self.names.user}", uri="http://acs.amazonaws.com/groups/global/AuthenticatedUsers"'
        acl = {"x-amz-grant-full-control": grants}
        must("PUT", secret)
        must("PUT", self.bucket, headers={"x-amz-object-ownership": "ObjectWriter"} | acl)
        rule = f"<ID>{secret}</ID><Status>Enabled</Status><Filter/><Expiration><Days>9</Days></Expiration>"
        cors = f"<AllowedMethod>GET</AllowedMethod><AllowedOrigin>http://{secret}</AllowedOrigin>"
        for setting, text in {
            "versioning": "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
            "tagging": tagging("note", secret),
            "cors": f"<CORSConfiguration><CORSRule>{cors}</CORSRule></CORSConfiguration>",
            "website": f"<WebsiteConfiguration><IndexDocument><Suffix>{secret}</Suffix></IndexDocument>"
            "</WebsiteConfiguration>",
            "lifecycle": f"<LifecycleConfiguration><Rule>{rule}</Rule></LifecycleConfiguration>",
            "notification": notification(self.target, secret),
            "encryption": encryption(secret),
        }.items():
            headers = {"x-amz-skip-destination-validation": "true"} if setting == "notification" else {}
            must("PUT", self.bucket, query={setting: ""}, headers=headers, body=text)
        self.set_policy()
        marks = {"x-amz-meta-note": secret, "x-amz-tagging": f"note={secret}"} | acl
        for key in secret, f"{self.names.user}/{KEY}", KEY:
            self.version = must("PUT", self.bucket, key, headers=marks, body=secret).headers["x-amz-version-id"]
        self.upload = self.begin_upload()
        must("PUT", self.bucket, KEY, {"uploadId": self.upload, "partNumber": "1"}, body=secret)
        for name in SNAPSHOT, secret:
            operator(self.host, "POST", "/snapshots/create", bucket=self.bucket, name=name)

    def begin_upload(self):
        return self.admin.must("POST", self.bucket, KEY, {"uploads": ""}).text("UploadId")

    def s3_requests(self, bucket=None, key=KEY):
        """One for each row of the server's table of operations on a bucket or an object."""
        values = {"uploadId": self.upload, "list-type": "2", "id": "a", "events": "unknown"}
        for name, method, scope, subresource, further in S3_OPERATIONS:
            if scope == "SERVICE" or name == "PostObject":
                continue
            copies = further == "x-amz-copy-source"
            query = {word: values.get(word, "") for word in (subresource, "" if copies else further) if word}
            headers = {further: f"{self.bucket}/{KEY}"} if copies else {}
            if name.startswith("UploadPart"):
                query["partNumber"] = "1"
            headers |= {
                "RenameObject": {"x-amz-rename-source": f"{self.bucket}/{self.names.user}/{KEY}"},
                "GetObjectAttributes": {"x-amz-object-attributes": "ETag"},
            }.get(name, {})
            if method == "OPTIONS":
                headers |= {"origin": "http://elsewhere", "access-control-request-method": "GET"}
            body = f"<Delete><Object><Key>{key}</Key></Object></Delete>" if name == "DeleteObjects" else ""
            yield name, Request(method, bucket or self.bucket, key if scope == "OBJECT" else None, query, headers, body)

    def has(self, name):
        return name.startswith(self.prefix) if self.name else "/" not in name

    def state(self):
        """All that the account has, as its own user and the operator read it."""
        reads = [(name, self.user.send(one)) for name, one in self.s3_requests() if one.method == "GET"]
        state = {name: response.body if response.status == 200 else response.code for name, response in reads}
        access = operator(self.host, "GET", "/access")
        state["policies"] = {
            name: operator(self.host, "GET", "/access/policy", name=name)
            for name in filter(self.has, access["policies"])
        }
        for kind, field in ("users", "name"), ("groups", "name"), ("keys", "user"):
            state[kind] = [record for record in access[kind] if self.has(record[field])]
        for action, field, name in (
            ("ListUserTags", "UserName", self.names.other_user),
            ("ListRoleTags", "RoleName", self.names.other_role),
            ("GetGroup", "GroupName", self.names.group),
            ("ListPolicyVersions", "PolicyArn", self.arn(f"policy/{self.names.policy}")),
        ):
            state[action] = re.sub(rb"<RequestId>.*</RequestId>", b"", self.iam(action, **{field: name}).body)
        state["quota"] = operator(self.host, "GET", "/buckets/quota", bucket=self.bucket)["quota"]
        state["limits"] = operator(self.host, "GET", "/limits", bucket=self.bucket)
        listed = operator(self.host, "GET", "/snapshots", bucket=self.bucket)["buckets"][0]
        state["snapshots"] = [snapshot["name"] for snapshot in listed["snapshots"]]
        state["block"] = self.control(self.user, "GET", "configuration/publicAccessBlock").status
        if self.name:
            state["account"] = operator(self.host, "GET", "/accounts/show", name=self.name)
        return state

    def control(self, caller, method, path, query=(), body=""):
        """A request to S3 Control in the name of this account."""
        return signed(caller, "s3", method, f"/v20180820/{path}", query, {"x-amz-account-id": self.number}, body)


@dataclasses.dataclass
class World:
    host: Server
    site: Site
    hook: str
    names: types.SimpleNamespace
    parties: dict[str, Party] = dataclasses.field(default_factory=dict)


def running_world(folder, seed, hook):
    """The body of a fixture. `hook` is the URL below which the notification targets are."""
    generator = random.Random(seed)

    def word():
        return "".join(generator.choices("abcdefghijklmnopqrstuvwxyz", k=generator.randint(3, 8)))

    secrets = [f"secret{generator.getrandbits(48):012x}" for _ in range(3)]
    first = word()
    teams = generator.sample([first, generator.choice([f"{first}-2", f"{first}2"])], 2)
    kinds = ("user", "other_user", "role", "other_role", "group", "policy")
    names = {kind: f"{word()}{generator.choice('-._@')}{number}" for number, kind in enumerate(kinds)}
    flags = [*gcs.LISTENER, *webhdfs.LISTENER, "--request-log", str(folder / "requests")]
    host = Server(folder / "drive", folder / "server.log", flags).start()
    world = World(host, Site([host]), hook, types.SimpleNamespace(**names))
    try:
        for label, name, secret in zip(("default", "first", "second"), ("", *teams), secrets, strict=True):
            operator(host, "POST", "/kms/key/create", name=secret)
            world.parties[label] = Party(world, name, secret, generator)
        yield world
    finally:
        world.site.close()
        host.kill9()
