"""Sign-in with MinIO's settings and mappings. test_minio_sign_in_swap.py compares it with MinIO itself."""

import re
import urllib.parse

import pytest
from helpers.admin_api import admin
from helpers.certificates import Authority
from helpers.console_client import Console, allow, deny, send
from helpers.importing import run_import
from helpers.openid_provider import certs_directory, running_provider
from helpers.releases import level, release, switch
from helpers.server import NAMED_MINIO, NotStarted
from helpers.sessions import client_of, exchange, session_of
from helpers.sign_in import ALL, mappings, prepare, rights, write_archive
from helpers.wire import eventually


@pytest.fixture(scope="module")
def provider(authority):
    with running_provider(authority) as web:
        yield web


@pytest.fixture
def start(new_server, provider, authority, tmp_path):
    flags = ["--reactors", "1", "--certs-dir", str(certs_directory(tmp_path, authority))]

    def start(environment=None, **settings):
        server = new_server(flags=flags)
        server.environment = provider.variables(**settings) | (environment or {})
        return prepare(server.start())

    return start


def test_the_authorities_add_to_those_of_the_system(new_server, provider, authority, tmp_path):
    server = new_server(flags=["--certs-dir", str(certs_directory(tmp_path, Authority(tmp_path)))])
    server.environment = provider.variables()
    token = provider.token("ann", policy="readwrite")
    assert exchange(server.start(), token)[0] == 503
    assert "README: it has no valid certificate" in server.log()
    server.environment["SSL_CERT_FILE"] = str(authority.certificate)
    assert exchange(server.restart(), token)[0] == 200


def test_only_minios_command_accepts_a_provider_on_plain_http(new_server, tmp_path):
    # libcurl resolves this name to loopback, but Shale takes it for another machine.
    with running_provider(Authority(tmp_path), "keycloak.localhost") as web:
        server = new_server()
        server.environment = web.variables(CLAIM_USERINFO="on") | {"no_proxy": "*"}
        with pytest.raises(NotStarted, match="discovery URL must be https"):
            server.start()
        server.wrapper = NAMED_MINIO
        prepare(server.start())
        assert "provider openid uses plain HTTP" in server.log()
        access_token = web.access_token({"sub": "ann", "policy": "readwrite"})

        def sign_in(**claims):
            return exchange(server, web.token("ann", **claims), WebIdentityAccessToken=access_token)

        assert rights(session_of(server, sign_in())) == {"read", "write"}
        assert sign_in(iss="http://localhost:8080")[0] == 200
        assert sign_in(iss=f"{web.url}/realms/other")[0] == sign_in(aud="other")[0] == 400

        announced = server.log_path.with_suffix(".out").read_text()
        console = Console(int(re.search(r"console: http://127.0.0.1:(\d+)", announced)[1]))
        started = console.ok("POST", "api/oidc/start", {"redirect_uri": "http://h/console/", "provider": "openid"})
        asked = dict(urllib.parse.parse_qsl(started["url"].partition("?")[2]))
        tokens = {"id_token": web.token("ann", nonce=asked["nonce"]), "access_token": access_token}
        web.codes["c", asked["redirect_uri"]] = tokens
        done = console.ok("POST", "api/oidc/finish", {"flow": started["flow"], "code": "c", "state": asked["state"]})
        assert [one["user"] for one in done["sessions"]] == ["openid:ann"]

        server.environment["SHALE_WEB_IDENTITY_ISSUER_OPENID"] = web.url
        server.restart()
        assert (sign_in()[0], sign_in(iss="http://localhost:8080")[0]) == (200, 400)


def test_userinfo_adds_the_claims_that_a_token_lacks(start, provider):
    server = start(CLAIM_USERINFO="on")

    def sign_in(userinfo, **claims):
        return exchange(server, provider.token("ann", **claims), WebIdentityAccessToken=provider.access_token(userinfo))

    ann = {"sub": "ann", "policy": "readwrite"}
    assert rights(session_of(server, sign_in(ann))) == {"read", "write"}
    assert rights(session_of(server, sign_in(ann, policy="readonly"))) == {"read"}
    for userinfo, status in (({"sub": "bob"}, 400), ({}, 400), (None, 400), ([], 503)):
        assert sign_in(userinfo, policy="readwrite")[0] == status
    for access_token in ("", "a\r\nb: c"):
        assert exchange(server, provider.token(**ann), WebIdentityAccessToken=access_token)[0] == 400
    for marker in ({"hasgroups": True}, {"_claim_names": {"groups": "src1"}}):
        assert sign_in(ann, **marker)[0] == sign_in(ann | marker)[0] == 400
        assert sign_in(ann | {"groups": ["staff"]}, **marker)[0] == 200
    with pytest.raises(NotStarted, match="claims must come from"):
        start({"SHALE_WEB_IDENTITY_CLAIMS_FROM_OPENID": "on"})


def test_a_token_whose_groups_were_left_out_is_refused(start, provider):
    server = start({"SHALE_WEB_IDENTITY_GROUPS_CLAIM_OPENID": "groups,realm.roles"})
    markers = [{"_claim_names": {name: "src1"}} for name in ("groups", "policy", "realm")]
    for marker in [*markers, {"hasgroups": True}, {"hasgroups": "true", "groups": []}, {"groups:src1": "x"}]:
        status, texts = exchange(server, provider.token("ann", policy="readwrite", **marker))
        assert status == 400 and "has left the groups" in texts["Message"]
    for harmless in ({"hasgroups": False}, {"_claim_names": {"address": "src1"}}):
        assert exchange(server, provider.token("ann", policy="readwrite", **harmless))[0] == 200


@pytest.mark.parametrize(
    "variables, registered",
    [
        ({}, "https://files.example/ui/oauth_callback"),
        ({"MINIO_BROWSER_REDIRECT_URL": "https://files.example:443/ui"}, "https://files.example:443/ui/oauth_callback"),
        (
            {"MINIO_IDENTITY_OPENID_REDIRECT_URI": "https://files.example/oauth_callback"},
            "https://files.example/oauth_callback",
        ),
        ({"SHALE_WEB_IDENTITY_REDIRECT_URI_OPENID": "console/"}, "https://files.example/ui/console/"),
    ],
)
def test_the_console_uses_the_registered_redirect_uri(start, provider, variables, registered):
    console = Console(start(variables, CLAIM_USERINFO="on").admin_port)
    page = {"redirect_uri": "https://files.example/ui/console/", "provider": "openid"}
    started = console.ok("POST", "api/oidc/start", page)
    asked = dict(urllib.parse.parse_qsl(started["url"].partition("?")[2]))
    assert asked["redirect_uri"] == registered
    provider.codes["a/b", registered] = {
        "id_token": provider.token("ann", nonce=asked["nonce"]),
        "access_token": provider.access_token({"sub": "ann", "policy": "readonly"}),
    }
    for query in (f"?code=a%2Fb&state={asked['state']}", "?code=" + 4000 * "x"):
        response = send(console.port, "GET", f"/oauth_callback{query}")
        assert (response.status, response.headers["Location"]) == (302, f"console/{query}")
    done = console.ok("POST", "api/oidc/finish", {"flow": started["flow"], "code": "a/b", "state": asked["state"]})
    assert [one["user"] for one in done["sessions"]] == ["openid:ann"]


def set_policy(server, name, *statements):
    document = {"Version": "2012-10-17", "Statement": statements}
    Console(server.admin_port).login().ok("POST", f"api/admin/access/policy?name={name}", document)


NO_GUESTS = deny("s3:PutObject", ALL, Condition={"ForAnyValue:StringEquals": {"jwt:groups": "guests"}})


def test_each_session_and_its_keys_have_the_claims_of_its_token(start, provider):
    server = start()
    set_policy(
        server, "own", allow("s3:*", "arn:aws:s3:::shared/${jwt:name}"), NO_GUESTS, allow("admin:CreateServiceAccount")
    )
    many = [f"group-{number:030}" for number in range(400)]
    cases = [
        ({"name": "k", "groups": ["staff"]}, {"read", "write"}),
        ({"name": "k", "groups": ["staff", "guests"]}, {"read"}),
        ({"name": "k", "groups": [*many, "guests"]}, {"read"}),
        ({"name": "other"}, set()),
        ({"name": "*"}, set()),
        ({}, set()),
    ]
    console = Console(server.admin_port)
    clients = []
    for claims, _ in cases:
        started = console.ok("POST", "api/oidc/start", {"redirect_uri": "https://h/console/", "provider": "openid"})
        asked = dict(urllib.parse.parse_qsl(started["url"].partition("?")[2]))
        token = provider.token("ann", policy="own", nonce=asked["nonce"], **claims)
        provider.codes["c", asked["redirect_uri"]] = {"id_token": token}
        done = console.ok("POST", "api/oidc/finish", {"flow": started["flow"], "code": "c", "state": asked["state"]})
        key = Console(console.port, done["sessions"][0]["token"]).ok("POST", "api/admin/access/key?user=openid:ann")
        clients.append(
            [session_of(server, exchange(server, token)), client_of("s3", server, key["access_key"], key["secret_key"])]
        )
    assert [list(map(rights, pair)) for pair in clients] == [2 * [expected] for _, expected in cases]
    assert "guests" not in server.admin("/access")[1]


@pytest.mark.full
@pytest.mark.soak  # it builds release 0.11.0
def test_a_session_without_claims_does_not_escape_a_deny(new_server, provider, authority):
    server = new_server()
    server.wrapper = release(11)
    server.environment = provider.variables() | {"SSL_CERT_FILE": str(authority.certificate)}
    set_policy(prepare(server.start()), "all", allow("s3:*", ALL))
    old = session_of(server, exchange(server, provider.token("ann", policy="all", groups=["guests"])))
    switch(server, [])
    assert eventually(lambda: level(server) >= 12, 60) and rights(old) == {"read", "write"}
    set_policy(server, "all", allow("s3:*", ALL), NO_GUESTS)
    new = session_of(server, exchange(server, provider.token("ann", policy="all", groups=["staff"])))
    assert (rights(old), rights(new)) == ({"read"}, {"read", "write"})


def test_mappings_are_imported_only_with_their_denies(new_server, tmp_path):
    source, server = new_server().start(), new_server().start()
    long = 64 * "p"
    policies = {long: [allow("s3:*", ALL)], "limit": [deny("s3:PutObject", ALL)], "taken": [deny("s3:GetObject", ALL)]}
    users = {f"uid=u{number},dc=org": f"{long},deleted" for number in range(130)}
    groups = {"CN=Guests,DC=org": "limit", "cn=former,dc=org": f"{long},taken"}
    keys = {"of-openid": {"parent": "hash", "secretKey": "secret-123", "status": "on", "claims": {"sub": "ann"}}}
    archive = write_archive(tmp_path / "iam.zip", policies, users | {"hash": long}, groups, keys)
    for conflict, remedy in (
        (lambda: set_policy(server, "taken", allow("s3:GetObject", ALL)), "policy remove taken"),
        (lambda: admin(server, "group", "set", "ldap.taken", "readonly"), "group remove ldap.taken"),
    ):
        conflict()
        assert "a policy with a Deny is not attached" in run_import(source.url, server, "--iam", archive, status=1)
        assert mappings(server) == {}
        admin(server, *remedy.split())
    for _ in range(2):
        assert "outlast the OpenID account ann" in run_import(source.url, server, "--iam", archive, status=3)
        assert mappings(server) == {f"ldap:user:{dn}": [long] for dn in users} | {
            "ldap:group:cn=guests,dc=org": ["limit"],
            "ldap:group:cn=former,dc=org": [long, "taken"],
        }
    users.popitem()
    output = run_import(source.url, server, "--iam", write_archive(archive, policies, users, groups), status=3)
    assert output.count("only the destination attaches") == 1 and "uid=u129" in output
