"""The decisions of a real MinIO about people who sign in, and Shale's after it has taken over."""

import base64
import contextlib
import hashlib
import json
import subprocess
import types
import urllib.parse

import pytest
from helpers.certificates import Authority
from helpers.importing import client_of, run_import
from helpers.minio_process import KEYS, error_of, running_minio, statement
from helpers.openid_provider import certs_directory, running_provider
from helpers.programs import OLDEST_MINIO, PREFIX, program
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.sessions import exchange, sts
from helpers.sign_in import mappings
from helpers.slapd import GROUPS, LOOKUP_DN, LOOKUP_PASSWORD, PEOPLE, Slapd, group, person
from helpers.wire import eventually

pytestmark = [
    pytest.mark.full,
    pytest.mark.apps,
    pytest.mark.parametrize("prefix", [PREFIX, OLDEST_MINIO], ids=["newest", "oldest"]),
]
PASSWORD = "a-password"


def at(server):
    return types.SimpleNamespace(port=urllib.parse.urlsplit(server.url).port)


def credentials(answer):
    return (
        [answer[1][name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")] if answer[0] == 200 else None
    )


def mc(minio, server, keys, *words):
    environment = minio.environment | {"MC_HOST_s": server.url.replace("//", f"//{':'.join(keys)}@")}
    subprocess.run([program("mc"), *words], env=environment, cwd=minio.folder, check=True, timeout=120)


def writable(server, keys, names):
    if keys is None:
        return set()
    s3 = client_of(server.url, *keys[:2], aws_session_token=keys[2] if keys[2:] else None)
    return {name for name in names if error_of(s3.put_object, Bucket="files", Key=name) is None}


def put(effect, name, **condition):
    return statement(effect, "s3:PutObject", f"files/{name}", **({"Condition": condition} if condition else {}))


def any_of(key, value):
    return {"ForAnyValue:StringEquals": {key: [value]}}


def shale_for(new_server, minio, variables, in_place=True):
    flags = ["--reactors", "1", "--certs-dir", str(minio.folder / ".minio/certs")]
    server = new_server(minio.folder / "data" if in_place else None, flags)
    server.environment = variables | ({"SHALE_IMPORT_MINIO": "on"} if in_place else {})
    return server.start()


def test_ldap(tmp_path, new_server, prefix):
    names = {"ann": "Ann Smith", "bob": "bob", "emile": "Émile", "cy": "Doe, Cy", "dee": "dee"}
    dns = {uid: "cn=" + name.replace(",", "\\2C") + f",{PEOPLE}" for uid, name in names.items()}
    groups = {"Staff": ["ann", "bob", "emile", "cy"], "Gäste": ["bob"], "*leads": ["ann"], "ex-leads": ["dee"]}
    entries = [person(uid, PASSWORD, name=name) for uid, name in names.items()]
    entries += [group(name, *map(dns.get, members)) for name, members in groups.items()]
    policies = {
        "home": [
            put("Allow", "home/${ldap:username}"),
            put("Allow", "aws/${aws:username}"),
            put("Allow", "team/*"),
            put("Deny", "team/a", StringEquals={"ldap:user": [dns["ann"]]}),
            put("Deny", "team/b", **any_of("ldap:groups", f"cn=*leads,{GROUPS}")),
            put("Deny", "team/${ldap:username}"),
        ],
        "limit": [put("Deny", "team/c")],
        "extra": [put("Allow", "extra")],
    }
    if prefix == PREFIX:
        escaped = [f"cn=\\c3\\89mile,{PEOPLE}", f"cn=Doe\\, Cy,{PEOPLE}"]
        policies["home"].append(put("Deny", "team/d", StringEquals={"ldap:user": escaped}))
    else:
        policies["home"].append(put("Deny", "team/d", StringEquals={"ldap:user": [dns["emile"], dns["cy"]]}))
    attached = [("home", "--group", f"cn=Staff,{GROUPS}"), ("limit", "--group", f"cn=Gäste,{GROUPS}")]
    attached += [("extra", "--group", f"cn=*leads,{GROUPS}"), ("extra", "--user", dns["emile"])]
    attached += [("limit", "--user", dns["cy"]), ("readwrite", "--user", "bob" if prefix == PREFIX else dns["bob"])]
    objects = ["extra", "home/ann", "home/ANN", "aws/ann", *(f"team/{name}" for name in ("a", "b", "c", "d", "bob"))]
    logins = ["ann", "ANN", "bob", "emile", "cy"]

    def set_up(server, root):
        for name, statements in policies.items():
            mc(minio, server, root, "admin", "policy", "create", "s", name, minio.policy_file(*statements))
        for words in attached:
            mc(minio, server, root, "idp", "ldap", "policy", "attach", "s", *words)

    def sign_in(server, name):
        return credentials(sts(at(server), "AssumeRoleWithLDAPIdentity", LDAPUsername=name, LDAPPassword=PASSWORD))

    def decisions(server):
        keys = [*(f"key-{name}" for name in logins), "narrow", "off", "local"]
        found = {key: writable(server, (key, PASSWORD), objects) for key in keys}
        return found | {name: writable(server, sign_in(server, name), objects) for name in [*logins, "dee"]}

    def add_key(login, key, *more):
        words = ["admin", "user", "svcacct", "add", "s", dns[login.lower()]]
        words = ["idp", "ldap", "accesskey", "create", "s"] if prefix == PREFIX else words
        mc(minio, minio, sign_in(minio, login), *words, "--access-key", key, "--secret-key", PASSWORD, *more)

    authority = Authority(tmp_path)
    certs_directory(tmp_path / "minio", authority)
    with running_minio(tmp_path / "minio", prefix=prefix, MINIO_KMS_SECRET_KEY=None) as minio:
        minio.s3.create_bucket(Bucket="files")
        minio.mc("admin", "user", "add", "old", "local", PASSWORD)
        minio.mc("admin", "policy", "attach", "old", "readwrite", "--user", "local")
    with contextlib.closing(Slapd(tmp_path, *authority.give("ldap", 1))) as directory:
        settings = {"SERVER_ADDR": f"127.0.0.1:{directory.serve(*entries).tls_port}"}
        settings |= {"LOOKUP_BIND_DN": LOOKUP_DN, "LOOKUP_BIND_PASSWORD": LOOKUP_PASSWORD}
        settings |= {"USER_DN_SEARCH_BASE_DN": PEOPLE, "USER_DN_SEARCH_FILTER": "(uid=%s)"}
        settings |= {"GROUP_SEARCH_BASE_DN": GROUPS, "GROUP_SEARCH_FILTER": "(member=%d)"}
        variables = {f"MINIO_IDENTITY_LDAP_{name}": value for name, value in settings.items()}
        with running_minio(tmp_path / "minio", prefix=prefix, MINIO_KMS_SECRET_KEY=None, **variables) as minio:
            assert eventually(lambda: error_of(minio.s3.list_buckets) is None, 60)
            set_up(minio, KEYS)
            for login in logins:
                add_key(login, f"key-{login}")
            add_key("ann", "narrow", "--policy", minio.policy_file(put("Allow", "home/*")))
            add_key("ann", "off")
            minio.mc("admin", "user", "svcacct", "disable", "old", "off")
            expected = decisions(minio)
            assert expected["narrow"] == {"home/ann"} and "team/d" not in expected["emile"] | expected["cy"]
            assert bool(expected["local"]) == (prefix == OLDEST_MINIO)
            expected["local"] = set()  # the import cannot tell the releases apart, and reports the loss
            minio.mc("admin", "cluster", "iam", "export", "old")
            remote = shale_for(new_server, minio, variables, in_place=False)
            for _ in range(2):
                output = run_import(minio.url, remote, "--iam", minio.folder / "old-iam-info.zip", keys=KEYS, status=3)
                assert "refuse local users beside LDAP" in output and "key-" not in output
        for server in (shale_for(new_server, minio, variables), remote):
            assert decisions(server) == expected
            before = mappings(server)
            set_up(server, (ACCESS_KEY, SECRET_KEY))
            assert mappings(server) == before and decisions(server) == expected


def test_openid(tmp_path, new_server, prefix):
    authority = Authority(tmp_path)
    certs_directory(tmp_path / "minio", authority)
    rules = [
        put("Allow", "home/${jwt:preferred_username}"),
        put("Allow", "aws/${aws:username}"),
        put("Allow", "mail", StringLike={"jwt:email": ["*@example.org"]}),
        put("Allow", "team/*"),
        put("Deny", "team/${jwt:sub}"),
        put("Deny", "team/a", **any_of("jwt:groups", "guests")),
    ]
    people = [  # the claims of the token, and of UserInfo
        ({"policy": "home", "preferred_username": "ann", "email": "ann@example.org"}, {}),
        ({}, {"policy": ["home"], "preferred_username": "bob", "groups": ["staff", "guests"]}),
        ({"policy": "home", "groups": "guests"}, {"policy": "readwrite", "email": "ann@example.com"}),
        ({}, {}),
    ]

    def sign_in(server, claims, userinfo):
        access_token = provider.access_token({"sub": "id"} | userinfo)
        return credentials(exchange(at(server), provider.token("id", **claims), WebIdentityAccessToken=access_token))

    def decisions(server):
        return [writable(server, sign_in(server, *one), objects) for one in people]

    with running_provider(authority) as provider:
        user = base64.urlsafe_b64encode(hashlib.sha256(f"openid:id:{provider.url}".encode()).digest()).decode()[:-1]
        objects = ["home/ann", "home/bob", "home/", f"aws/{user}", "mail", "team/id", "team/a", "team/b"]
        variables = provider.variables(CLAIM_USERINFO="on", CLIENT_SECRET="secret")
        with running_minio(tmp_path / "minio", prefix=prefix, MINIO_KMS_SECRET_KEY=None, **variables) as minio:
            minio.s3.create_bucket(Bucket="files")
            minio.mc("admin", "policy", "create", "old", "home", minio.policy_file(*rules))
            ann = sign_in(minio, *people[0])
            mc(
                minio,
                minio,
                ann,
                *f"admin user svcacct add s {ann[0]} --access-key of-ann --secret-key {PASSWORD}".split(),
            )
            expected = decisions(minio)
            assert expected[1] == {"home/bob", f"aws/{user}", "team/b"}
        server = shale_for(new_server, minio, variables)
        assert decisions(server) == expected
        assert json.loads(server.admin("/access")[1])["keys"] == [] and "outlast the OpenID account id" in server.log()
