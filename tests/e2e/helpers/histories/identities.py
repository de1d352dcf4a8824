"""Random users, groups and policies, and the commands that set them up."""

import dataclasses
import json
from operator import methodcaller

from helpers import rights_matrix
from helpers.minio_process import KEYS, statement
from helpers.rights_matrix import ARN

from .client import Client

BUILT_IN = ["readonly", "readwrite", "writeonly", "consoleAdmin", "diagnostics"]
USERS = ["user1", "user2", "user3@example.org", "User.4"]
SUBJECTS = ["subject5", "subject6", "subject7"]
PUBLIC = "site"
VARIABLES = [
    "aws:username",
    "jwt:preferred_username",
    "jwt:preferred_username",
    "jwt:sub",
    "jwt:email",
    "ldap:username",
]
CONDITIONS = [
    {"ForAnyValue:StringEquals": {"jwt:groups": ["staff"]}},
    {"StringEquals": {"jwt:preferred_username": ["subject5"]}},
    {"StringNotEquals": {"jwt:preferred_username": ["subject6"]}},
    {"StringLike": {"jwt:email": ["*@example.org"]}},
    {"StringEqualsIgnoreCase": {"aws:username": ["USER1", "user.4"]}},
    {"StringNotEquals": {"aws:username": ["user2"]}},
    {"ForAnyValue:StringEquals": {"aws:groups": ["staff"]}},
    {"DateGreaterThan": {"aws:CurrentTime": ["2020-01-01T00:00:00Z"]}},
]
DENIED = ["DeleteObject", "DeleteObject", "GetObject", "PutObject", "ListBucket", "DeleteObjectVersion", "*"]


def document(statements):
    return {"Version": "2012-10-17", "Statement": statements}


def keys_of(name):
    return name, f"{name}-password"


def draw_policy(random):
    statements = rights_matrix.generate_policy(random)
    if random.random() < 0.25:
        denial = statement("Deny", f"s3:{random.choice(DENIED)}", random.choice(["*", "app/*"]))
        statements = [statement("Allow", "s3:*", random.choice(["*", "app/*"])), denial]
    for one in statements:
        kind, variable = random.random(), "${" + random.choice(VARIABLES) + "}"
        if kind < 0.12 and "Resource" in one:
            one["Resource"] = [f"{ARN}app/{variable}/*"]
        elif kind < 0.2:
            one["Condition"] = random.choice(CONDITIONS)
        elif kind < 0.24:
            one |= {"Action": ["s3:ListBucket"], "Condition": {"StringLike": {"s3:prefix": [f"{variable}/*"]}}}
        elif kind < 0.3:
            # MinIO stores a NotAction without an Action, but then cannot load any users at its next start.
            one |= {"NotAction": one["Action"], "Action": ["s3:*"]}
    if random.random() < 0.1:
        action = random.choice(["admin:*", "admin:CreatePolicy", "admin:GetPolicy"])
        statements.append({"Effect": random.choice(["Allow", "Allow", "Deny"]), "Action": [action]})
    return statements


@dataclasses.dataclass
class Identity:
    kind: str
    name: str
    home: str  # the folder that a policy variable would select
    sources: list  # the names of all that its rights come from: itself, its parent, groups and policies
    keys: tuple = ()
    claims: dict | None = None
    limit: list = ()  # the statements of its session policy, which is then the last of the sources

    def without_limit(self):
        return dataclasses.replace(self, limit=(), sources=self.sources[:-1])

    def sign_in(self, url, provider):
        """A client, or None if the server refuses the key or a session. More tries would be throttled."""
        client, keys = Client(url, self.keys), self.keys
        if keys and client.s3("GET", "app", None, "location").code == "InvalidAccessKeyId":
            return None
        limit = [{name: one[name] for name in one if name != "Action" or "NotAction" not in one} for one in self.limit]
        fields = {"Policy": json.dumps(document(limit))} if limit else {}
        if self.claims:
            keys = client.sts("AssumeRoleWithWebIdentity", WebIdentityToken=provider.token(self.claims), **fields)
        elif self.kind == "session":
            keys = client.sts("AssumeRole", **fields)
        return None if keys is None else Client(url, keys)


class Population:
    """`job` is what an init container runs at every start. `changes` are made once, later, by an operator."""

    def __init__(self, random):
        self.random, self.job, self.changes = random, [], []
        self.statements = {}  # by the name of a policy, service account or bucket
        self.identities = [Identity("anonymous", "anonymous", USERS[0], [])]
        self.draw_policies()
        users = [self.draw_user(name) for name in USERS]
        for name in ("staff", random.choice(["ops", "ops", "Domain Users"])):
            self.draw_group(name, random.sample(users, random.randint(1, 2)))
        self.identities += users
        root = Identity("root", KEYS[0], USERS[0], [])
        for name in ("account1", "account2")[: random.choice([1, 1, 2])]:
            self.identities.append(self.draw_account(name, random.choice([*users, root])))
        self.identities.append(dataclasses.replace(random.choice(users), kind="session", limit=self.draw_limit(0.8)))
        self.identities += map(self.draw_subject, SUBJECTS)
        # The import cannot see the policy of a later session, but it can report on an unattached copy.
        for identity in self.identities:
            if identity.limit:
                identity.sources = [*identity.sources, f"session-of-{identity.name}"]
                self.define(identity.sources[-1], identity.limit, self.changes)

    def define(self, name, statements, into):
        self.statements[name] = statements
        self.command("PUT", "add-canned-policy", {"name": name}, document(statements), into=into)

    def command(self, *arguments, into=None, **more):
        (self.job if into is None else into).append(methodcaller("admin", *arguments, **more))

    def sometimes(self, probability, *arguments):
        if self.random.random() < probability:
            self.command(*arguments, into=self.random.choice([self.job, self.changes]))

    def draw_policies(self):
        random = self.random
        own = ["policy1", "policy2", "policy3", "Policy_4", random.choice(["team-data", "team-data", "team data"])]
        self.policies = own * 2 + BUILT_IN + BUILT_IN[:2]
        for name in own + [name for name in BUILT_IN[:4] if random.random() < 0.15]:
            into = self.changes if name in BUILT_IN and random.random() < 0.5 else self.job
            self.define(name, draw_policy(random), into)
        if random.random() < 0.7:
            self.statements[PUBLIC] = rights_matrix.generate_bucket_policy(random, PUBLIC)
            text = json.dumps(document(self.statements[PUBLIC]))
            self.job.append(methodcaller("s3", "PUT", PUBLIC, None, "policy", body=text))

    def some_policies(self):
        return sorted(set(self.random.choices(self.policies, k=self.random.choice([1, 1, 2]))))

    def attach(self, kind, name):
        """Mostly by the older command, because the response to the newer one costs the server an Argon2 hash."""
        if self.random.random() < 0.12:
            return []
        policies = self.some_policies()
        if self.random.random() < 0.06:
            self.command("POST", "idp/builtin/policy/attach", (), {"policies": policies, kind: name}, encrypted=True)
        else:
            query = {"policyName": ",".join(policies), "userOrGroup": name, "isGroup": str(kind == "group").lower()}
            self.command("PUT", "set-user-or-group-policy", query)
        return policies

    def draw_user(self, name):
        fields = {"secretKey": keys_of(name)[1], "status": "enabled"}
        self.command("PUT", "add-user", {"accessKey": name}, fields, encrypted=True)
        user = Identity("user", name, name, [name, *self.attach("user", name)], keys_of(name))
        self.sometimes(0.1, "PUT", "set-user-status", {"accessKey": name, "status": "disabled"})
        if self.random.random() < 0.05:
            self.command("DELETE", "remove-user", {"accessKey": name}, into=self.changes)
        return user

    def draw_group(self, name, members):
        names = [member.name for member in members]
        self.command("PUT", "update-group-members", (), {"group": name, "members": names, "isRemove": False})
        policies = self.attach("group", name)
        for member in members:
            member.sources += [name, *policies]
        self.sometimes(0.2, "PUT", "set-group-status", {"group": name, "status": "disabled"})
        self.sometimes(0.1, "PUT", "update-group-members", (), {"group": name, "members": names[:1], "isRemove": True})

    def draw_limit(self, probability):
        return draw_policy(self.random) if self.random.random() < probability else []

    def draw_account(self, name, parent):
        fields = {"targetUser": parent.name, "accessKey": name, "secretKey": keys_of(name)[1]}
        if limit := self.draw_limit(0.6):
            self.statements[name], fields["policy"] = limit, document(limit)
        self.command("PUT", "add-service-account", (), fields, encrypted=True)
        self.sometimes(0.1, "POST", "update-service-account", {"accessKey": name}, {"newStatus": "off"}, True)
        return Identity("service account", name, parent.home, [name, *parent.sources], keys_of(name))

    def draw_subject(self, name):
        random, policies = self.random, self.some_policies()
        named = policies + ["unknown"] * (random.random() < 0.15)
        claims = {"sub": random.choice([name, f"id-{name}"]), "policy": random.choice([named, ",".join(named)])}
        optional = {"preferred_username": name, "email": f"{name}@example.org"}
        optional["groups"] = random.choice([["staff"], ["guests", "staff"], ["guests"]])
        claims |= {claim: value for claim, value in optional.items() if random.random() < 0.8}
        return Identity("OpenID subject", name, name, policies, claims=claims, limit=self.draw_limit(0.15))
