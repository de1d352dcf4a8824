"""Several OpenID Connect providers at once, and the groups and policies that their claims map to."""

import concurrent.futures
import http.server
import json
import socket
import subprocess
import threading
import urllib.parse

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from helpers.admin_api import admin
from helpers.console_client import Console, allow
from helpers.names import unique
from helpers.openid_login import CLIENT, REDIRECT, SECRET, Handler
from helpers.policies import policy_for
from helpers.programs import program
from helpers.server import NotStarted, Server
from helpers.sessions import ROLE, client_of, exchange, session_of
from helpers.sign_in import new_group, prepare, rights
from helpers.web_identity import ISSUER, ISSUER_FLAGS, Provider, serving
from helpers.wire import eventually

PODS = ISSUER


class RealmHandler(Handler):
    def do_GET(self):
        if self.path != "/realm/certs":
            return super().do_GET()
        keys = json.loads(self.server.signer.path.read_text())["keys"]
        unusable = [keys[0] | {"kid": "enc", "use": "enc", "alg": "RSA-OAEP"}, {"kty": "AKP", "alg": "ML-DSA-44"}]
        return self.reply(200, {"keys": unusable + keys})


@pytest.fixture(scope="module")
def realm(tmp_path_factory):
    """A provider whose documents and tokens have the shape of Keycloak's."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), RealmHandler) as web:
        web.signer = Provider(tmp_path_factory.mktemp("realm"))
        for bits in ("256", "384", "512"):
            web.signer.add(f"PS{bits}", web.signer.keys["one"][0], f"PS{bits}")
        web.signer.add("ES512", ec.generate_private_key(ec.SECP521R1()), "ES512")
        web.signer.add("EdDSA", ed25519.Ed25519PrivateKey.generate(), "EdDSA")
        web.issuer = f"http://127.0.0.1:{web.server_port}/realm"
        endpoints = {"authorization_endpoint": "authorize", "token_endpoint": "token", "jwks_uri": "certs"}
        web.discovery = {"issuer": web.issuer} | {name: f"{web.issuer}/{path}" for name, path in endpoints.items()}
        web.codes, web.secret = {}, SECRET
        web.environment = {
            "SHALE_WEB_IDENTITY_DISCOVERY_STAFF": f"{web.issuer}/.well-known/openid-configuration",
            "SHALE_WEB_IDENTITY_CLIENT_ID_STAFF": CLIENT,
            "SHALE_WEB_IDENTITY_CLIENT_SECRET_STAFF": SECRET,
            "SHALE_WEB_IDENTITY_DISPLAY_NAME_STAFF": "Staff <login>",
            "SHALE_WEB_IDENTITY_SCOPES_STAFF": "openid, profile",
            "SHALE_WEB_IDENTITY_GROUPS_CLAIM_STAFF": "groups,realm_access.roles",
            "SHALE_WEB_IDENTITY_POLICY_CLAIM_STAFF": "policy,resource_access.files.example.roles",
        }

        def token(key="one", **claims):
            return web.signer.token(key, **{"iss": web.issuer, "aud": "account", "azp": CLIENT} | claims)

        web.token = token
        threading.Thread(target=web.serve_forever, args=(0.02,), daemon=True).start()
        yield web
        web.shutdown()


@pytest.fixture(scope="module")
def pods(tmp_path_factory):
    return Provider(tmp_path_factory.mktemp("pods"))


@pytest.fixture(scope="module")
def site(tmp_path_factory, realm, pods):
    """The pods' issuer is the default provider. Another client of the realm is a provider of its own."""
    folder = tmp_path_factory.mktemp("issuers")
    server = Server(folder / "drive", folder / "server.log", [*ISSUER_FLAGS, "--web-identity-keys", str(pods.path)])
    server.environment = realm.environment | {
        "SHALE_WEB_IDENTITY_KEYS_GUESTS": str(realm.signer.path),
        "SHALE_WEB_IDENTITY_ISSUER_GUESTS": realm.issuer,
        "SHALE_WEB_IDENTITY_AUDIENCE_GUESTS": "guests",
        "SHALE_WEB_IDENTITY_POLICIES_GUESTS": "readonly",
        "SHALE_WEB_IDENTITY_USERNAME_CLAIM_GUESTS": "preferred_username",
    }
    yield prepare(server.start())
    server.stop()
    assert SECRET not in server.log() and "no effect" not in server.log()


@pytest.mark.parametrize(
    "claims, expected",
    [
        ({"policy": "readonly"}, {"read"}),
        ({"policy": "missing, writeonly,readonly"}, {"read", "write"}),
        ({"policy": ["offline_access", 7, "/writeonly", "/team/readonly"]}, {"write"}),
        ({"policy": "consoleAdmin"}, {"read", "write"}),
        ({"resource_access": {"files.example": {"roles": ["readonly"]}}}, {"read"}),
        ({"policy": "readonly", "aud": ["account", CLIENT], "azp": "other"}, {"read"}),
        ({"policy": "readonly", "groups": [f"/departments/number-{i:04}" for i in range(1400)]}, {"read"}),
    ],
)
def test_a_claim_names_policies(site, realm, claims, expected):
    assert rights(session_of(site, exchange(site, realm.token(sub=unique("sub"), **claims)))) == expected


@pytest.mark.parametrize("key", ["PS256", "PS384", "PS512", "ES512", "EdDSA"])
def test_signature_algorithms(site, realm, key):
    token = realm.token(key, sub="signer", policy="readonly")
    assert exchange(site, token)[0] == 200
    head, _, signature = token.split(".")
    other = realm.token(key, sub="signer", policy="readwrite").split(".")[1]
    assert exchange(site, f"{head}.{other}.{signature}")[1]["Code"] == "InvalidIdentityToken"


def test_a_token_for_another_client_is_refused(site, realm):
    assert "aud" in exchange(site, realm.token(policy="readonly", azp="other"))[1]["Message"]
    assert "aud" in exchange(site, realm.token(policy="readonly", azp="other", aud="sts.amazonaws.com"))[1]["Message"]


def test_groups_admit_the_providers_groups(site, realm):
    group = new_group(site, "readonly", "staff:group:/eng/storage", "staff:group:auditor", "staff:group:/ops/*")
    for claims in ({"groups": ["/eng/storage"]}, {"groups": "a, /ops/night"}, {"realm_access": {"roles": ["auditor"]}}):
        session = session_of(site, exchange(site, realm.token(sub="member", **claims)))
        assert rights(session) == {"read"}
    for groups in (["/eng"], ["storage"], ["x,auditor"], [group], {"auditor": True}):
        status, texts = exchange(site, realm.token(sub="outsider", groups=groups))
        assert status == 403 and 'No policy is mapped to "outsider" of the provider staff' in texts["Message"]
    assert "staff:outsider" not in admin(site, "user")
    assert "staff:group:auditor" in admin(site, "group")
    admin(site, "group", "set", group, "readwrite")
    assert rights(session) == {"read", "write"}
    assert "not admitted" in admin(site, "group", "expel", group, "staff:group:audtior", status=1)
    admin(site, "group", "expel", group, "staff:group:auditor")
    assert rights(session) == set()
    admin(site, "group", "remove", group)


def test_nothing_crosses_from_one_provider_to_another(site, realm, pods):
    new_group(site, "readwrite", "staff:user:twin", "staff:group:twins")
    admin(site, "user", "set", "of-pods", "readwrite")
    admin(site, "user", "subjects", "of-pods", "pod-*")
    for subject in ("twin", "staff:twin", "staff:user:twin"):
        assert exchange(site, pods.token(iss=PODS, sub=subject, groups=["twins"], policy="readwrite"))[0] == 403
    assert exchange(site, pods.token(iss=realm.issuer, azp=CLIENT, sub="twin"))[1]["Code"] == "InvalidIdentityToken"
    assert exchange(site, realm.token(iss=PODS, aud="sts.amazonaws.com", sub="pod-1"))[0] == 400
    pod, person = pods.token(iss=PODS, sub="pod-1"), realm.token(sub="pod-1")
    assert [exchange(site, token, RoleArn=f"{ROLE}of-pods")[0] for token in (pod, person)] == [200, 403]
    assert "assumed-role/of-pods/" in exchange(site, pod)[1]["Arn"] and exchange(site, person)[0] == 403
    guest = realm.token(aud="guests", azp="portal", sub="1", preferred_username="twin", policy="readwrite")
    assert rights(session_of(site, exchange(site, guest))) == {"read"}
    admin(site, "user", "set", "of-one-pod", "readonly")
    admin(site, "user", "subjects", "of-one-pod", "pod-1")
    assert "choose one with RoleArn" in exchange(site, pod)[1]["Message"]


def test_a_token_for_two_providers_of_one_issuer_belongs_to_the_client_that_requested_it(site, realm):
    both = {"aud": ["guests", CLIENT], "sub": "both", "preferred_username": "both", "policy": "readwrite"}
    status, texts = exchange(site, realm.token(azp=CLIENT, **both))
    assert status == 200 and "assumed-role/staff:both/" in texts["Arn"]
    assert f"user=staff:both session={texts['AccessKeyId']}" in site.log()
    assert "several providers" in exchange(site, realm.token(azp="portal", **both))[1]["Message"]


def test_placeholders_for_the_role(site, realm):
    token = realm.token(sub="placed", policy="readonly")
    for role in (f"{ROLE}staff", "arn:minio:iam:::role/dummy-internal"):
        assert "assumed-role/staff:placed/" in exchange(site, token, RoleArn=role)[1]["Arn"]
    for role in ("typo", "staff:placed"):
        assert exchange(site, token, RoleArn=ROLE + role)[0] == 403


def test_a_name_belongs_to_one_subject(site, realm):
    def as_guest(subject, **claims):
        return exchange(site, realm.token(aud="guests", azp="portal", sub=subject, **claims))

    assert as_guest("first", preferred_username="kim")[0] == 200
    assert "another subject" in as_guest("second", preferred_username="kim")[1]["Message"]
    assert "preferred_username" in as_guest("second")[1]["Message"]
    admin(site, "user", "remove", "guests:kim")
    assert as_guest("second", preferred_username="kim")[0] == 200


def test_user_names_are_distinct_and_safe_in_policies(site, realm):
    subjects = ["a", "a/b", "a=2Fb", "*", "é", "x" * 254 + "1", "x" * 254 + "2"]
    names = [exchange(site, realm.token(sub=one, policy="readonly"))[1]["Arn"].split("/")[1] for one in subjects]
    assert names[:5] == ["staff:a", "staff:a=2Fb", "staff:a=3D2Fb", "staff:=2A", "staff:=C3=A9"]
    assert len(set(names)) == len(subjects)
    for name in names:
        admin(site, "user", "remove", name)


def test_each_session_has_the_rights_of_its_own_token(site, realm):
    def sign_in(policy, **fields):
        return session_of(site, exchange(site, realm.token(sub="scoped", policy=policy), **fields))

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        answers = pool.map(lambda one: exchange(site, realm.token(sub="scoped", policy=one)), ["readonly", "writeonly"])
    sessions = [session_of(site, answer) for answer in answers]
    sessions += [sign_in("readwrite"), sign_in("readonly"), sign_in("readwrite", Policy=policy_for("s3:PutObject"))]
    expected = [{"read"}, {"write"}, {"read", "write"}, {"read"}, {"write"}]
    assert [rights(one) for one in sessions] == expected
    admin(site, "user", "disable", "staff:scoped")
    assert [rights(one) for one in sessions] == 5 * [set()]
    assert "disabled" in exchange(site, realm.token(sub="scoped", policy="readonly"))[1]["Message"]
    admin(site, "user", "enable", "staff:scoped")
    assert [rights(one) for one in sessions] == expected
    admin(site, "user", "remove", "staff:scoped")
    assert rights(sign_in("readonly")) == {"read"}
    assert [rights(one) for one in sessions] == 5 * [set()]


def test_an_external_user_cannot_be_given_lasting_access(site, realm):
    assert exchange(site, realm.token(sub="fixed", policy="readonly"))[0] == 200
    for command in ("user set staff:fixed readwrite", "user subjects staff:fixed *", "user set staff:new"):
        assert "when it signs in" in admin(site, *command.split(), status=1)
    assert "local user" in admin(site, "key", "add", "staff:fixed", status=1)


@pytest.mark.parametrize("identity", ["staff", "staff:ann", "staff:role:x", "*:user:ann", "Staff:user:a", "a:user:"])
def test_a_malformed_identity_is_refused(site, identity):
    admin(site, "group", "set", "plain")
    assert "PROVIDER:user:NAME" in admin(site, "group", "admit", "plain", identity, status=1)


def sign_in_to_console(site, realm, **claims):
    started = Console(site.admin_port).ok("POST", "api/oidc/start", {"redirect_uri": REDIRECT, "provider": "staff"})
    asked = dict(urllib.parse.parse_qsl(started["url"].partition("?")[2]))
    assert asked["scope"] == "openid profile"
    realm.codes["code"] = (asked, realm.token(**{"aud": CLIENT, "nonce": asked["nonce"]} | claims))
    fields = {"flow": started["flow"], "code": "code", "state": asked["state"]}
    return Console(site.admin_port).call("POST", "api/oidc/finish", fields)


def test_the_console_offers_each_provider_that_has_a_client(site, realm):
    root = Console(site.admin_port).login()
    assert root.ok("GET", "api/info") == {"oidc": False, "providers": [{"name": "staff", "label": "Staff <login>"}]}
    assert root.call("POST", "api/oidc/start", {"redirect_uri": REDIRECT, "provider": "guests"}).status == 404
    assert sign_in_to_console(site, realm, sub="nobody").status == 403
    assert sign_in_to_console(site, realm, sub="ann", policy="readonly", iss=PODS).status == 401

    keys = root.add_policy(allow("admin:CreateServiceAccount"))
    (session,) = sign_in_to_console(site, realm, sub="ann", policy=["readonly", keys]).json["sessions"]
    assert (session["user"], session["method"]) == ("staff:ann", "oidc")
    assert exchange(site, realm.token(sub="ann", policy="readwrite"))[0] == 200
    ann = Console(site.admin_port, session["token"])
    made = ann.ok("POST", "api/admin/access/key?user=staff:ann")
    key = client_of("s3", site, made["access_key"], made["secret_key"])
    assert rights(key) == {"read"}
    ann.ok("POST", "api/logout")
    assert rights(key) == set()


@pytest.mark.parametrize("has_own_keys", [False, True])
def test_the_discovery_document_names_the_issuer(new_server, pods, has_own_keys):
    """Entra ID takes a tenant's domain in the URL, names it by its id, and signs for all tenants with the same keys."""
    tenant, version_1 = "https://login.example/1111/v2.0", "https://sts.example/1111/"

    class Tenant(Handler):
        def do_GET(self):
            base = f"http://127.0.0.1:{self.server.server_port}"
            urls = {name: f"{base}/keys" for name in ("jwks_uri", "authorization_endpoint", "token_endpoint")}
            self.reply(200, json.loads(pods.path.read_text()) if self.path == "/keys" else {"issuer": tenant} | urls)

    with serving(Tenant) as port:
        by_domain, server = f"http://127.0.0.1:{port}/example.org/v2.0", new_server(flags=["--reactors", "1"])
        settings = {"DISCOVERY": f"{by_domain}/.well-known/openid-configuration", "CLIENT_ID": CLIENT}
        settings |= {"POLICIES": "readonly"} | ({"KEYS": str(pods.path)} if has_own_keys else {})
        server.environment = {f"SHALE_WEB_IDENTITY_{name}_ENTRA": value for name, value in settings.items()}
        issuers = [tenant, version_1, by_domain, tenant.replace("1111", "2222"), version_1.replace("1111", "2222"), ""]

        def statuses():
            return [exchange(server, pods.token(iss=issuer, aud=CLIENT))[0] for issuer in issuers]

        server.start()
        assert statuses() == [200, 400, 400, 400, 400, 400]
        assert eventually(lambda: f"provider=entra expected={tenant} issuer={version_1}" in server.log())
        Console(server.admin_port).ok("POST", "api/oidc/start", {"redirect_uri": REDIRECT, "provider": "entra"})

        server.environment["SHALE_WEB_IDENTITY_EXTRA_ISSUERS_ENTRA"] = f"https://unused.example, {version_1}"
        server.restart()
        assert statuses() == [200, 200, 400, 400, 400, 400]


def test_the_default_provider_refuses_other_issuers(site, pods):
    new_group(site, "readonly", "oidc:user:of-any-tenant")
    statuses = [exchange(site, pods.token(iss=one, sub="of-any-tenant"))[0] for one in (PODS, f"{PODS}/other", "")]
    assert statuses == [200, 400, 400]


def test_a_provider_that_hangs_delays_no_other(new_server, pods):
    with socket.create_server(("127.0.0.1", 0)) as silent, concurrent.futures.ThreadPoolExecutor(1) as pool:
        issuer = f"http://127.0.0.1:{silent.getsockname()[1]}"
        server = new_server(flags=["--reactors", "1", *ISSUER_FLAGS, "--web-identity-keys", str(pods.path)])
        server.environment = {
            "SHALE_WEB_IDENTITY_POLICIES": "readonly",
            "SHALE_WEB_IDENTITY_DISCOVERY_SLOW": f"{issuer}/.well-known/openid-configuration",
        }
        waiting = pool.submit(exchange, server.start(), pods.token(iss=issuer))
        silent.settimeout(60)
        with silent.accept()[0]:
            assert exchange(server, pods.token())[0] == 200
        status, texts = waiting.result()
        assert status == 503 and "provider slow" in texts["Message"]


@pytest.mark.parametrize(
    "variables, cause",
    [
        ({"POLICY_CLAM_A": "x"}, "unknown variable .SHALE_WEB_IDENTITY_POLICY_CLAM_A."),
        ({"POLICY_CLAIM": "policy"}, "provider oidc: set its keys"),
        ({"AUDIENCE_A": "x"}, "provider a: set its keys"),
        ({"KEYS_A": "https://127.0.0.1:1/k"}, "provider a: set its issuer"),
        ({"KEYS": "https://127.0.0.1:1/k"}, "provider oidc: set its issuer .--web-identity-issuer."),
        ({"KEYS": "https://127.0.0.1:1/k", "EXTRA_ISSUERS": "a"}, "provider oidc: set its issuer"),
        ({"KEYS_A": "/k", "ISSUER_A": "a", "KEYS_B": "/k", "ISSUER_B": "b", "EXTRA_ISSUERS_B": "c, a"}, "same issuer"),
        ({"KEYS_A": "/missing", "ISSUER_A": "a"}, "cannot load SHALE_WEB_IDENTITY_KEYS_A /missing"),
        ({"DISCOVERY_A": "https://127.0.0.1:1/realm"}, "provider a: its discovery URL"),
        ({"KEYS_LDAP": "/k"}, "neither OIDC nor LDAP"),
        ({"KEYS_A": "/k", "ISSUER_A": "a", "POLICIES_A": "one,,two"}, "its policies must be names"),
        ({"KEYS_A": "/k", "ISSUER_A": "a", "KEYS_B": "/k", "ISSUER_B": "a"}, "same issuer and audience"),
    ],
)
def test_a_wrong_setting_stops_the_start(new_server, variables, cause):
    server = new_server()
    server.environment = {f"SHALE_WEB_IDENTITY_{name}": value for name, value in variables.items()}
    with pytest.raises(NotStarted, match=cause):
        server.start()


@pytest.mark.full
@pytest.mark.apps
def test_minios_client_signs_in_without_a_role(site, realm, tmp_path):
    (tmp_path / "token").write_text(realm.token(sub="of-mc", policy="readonly"))
    environment = {
        "HOME": str(tmp_path),
        "MC_UPDATE": "off",
        "MC_HOST_s": site.url,
        "MC_STS_ENDPOINT_s": site.url,
        "MC_WEB_IDENTITY_TOKEN_FILE_s": str(tmp_path / "token"),
    }
    subprocess.run([program("mc"), "cat", "s/shared/k"], env=environment, check=True, timeout=120)
    assert "staff:of-mc" in admin(site, "user")


def test_provisioning_declares_identities(site, realm, tmp_path):
    path = tmp_path / "site.yaml"
    identities = ["staff:group:a,b", "ldap:group:CN=Staff, DC=example"]
    path.write_text(json.dumps({"groups": {"declared": {"policies": ["readonly"], "identities": identities}}}))
    admin(site, "provision", "apply", str(path))
    assert rights(session_of(site, exchange(site, realm.token(sub="declared", groups=["a,b"])))) == {"read"}
    changes = site.log().count("/access/group?name=declared")
    admin(site, "provision", "apply", str(path))
    assert site.log().count("/access/group?name=declared") == changes == 1


@pytest.mark.full
def test_minios_variables_configure_providers(new_server, realm):
    url = f"{realm.issuer}/.well-known/openid-configuration"
    variables = {"CONFIG_URL": url, "CLIENT_ID": CLIENT, "CLIENT_SECRET": SECRET}
    variables |= {"CONFIG_URL_a-b": url, "CLIENT_ID_a-b": "guests", "ROLE_POLICY_a-b": "readonly"}
    variables |= {"CONFIG_URL_OLD": url, "CLIENT_ID_OLD": "old", "ENABLE_OLD": "off"}
    server = new_server()
    server.environment = {f"MINIO_IDENTITY_OPENID_{name}": value for name, value in variables.items()}
    prepare(server.start())
    assert rights(session_of(server, exchange(server, realm.token(policy="readwrite")))) == {"read", "write"}
    assert rights(session_of(server, exchange(server, realm.token(azp="guests", policy="readwrite")))) == {"read"}
    assert exchange(server, realm.token(azp="old", policy="readwrite"))[0] == 400
    assert exchange(server, realm.token())[0] == 403
    server.stop()
    server.environment["MINIO_IDENTITY_OPENID_ENABLE_OLD"] = "of"
    with pytest.raises(NotStarted, match="ENABLE_OLD=.*: expected on or off"):
        server.start()
