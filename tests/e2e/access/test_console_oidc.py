"""Sign-in to the console through OpenID Connect, against a provider on loopback."""

import http.server
import secrets
import threading
import urllib.parse

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from helpers.console_client import Console, allow
from helpers.openid_login import CLIENT, REDIRECT, SECRET, Handler
from helpers.server import NotStarted, Server
from helpers.web_identity import Provider


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as web:
        web.signer = Provider(tmp_path_factory.mktemp("provider"))
        web.issuer = f"http://127.0.0.1:{web.server_port}/realm/"
        web.discovery = {
            "issuer": web.issuer,
            "authorization_endpoint": f"{web.issuer}authorize?tenant=1",
            "token_endpoint": f"{web.issuer}token",
        }
        web.codes, web.secret = {}, SECRET
        web.flags = ["--web-identity-keys", str(web.signer.path), "--web-identity-issuer", web.issuer]
        web.flags += ["--console-oidc-client-id", CLIENT]
        threading.Thread(target=web.serve_forever, args=(0.02,), daemon=True).start()
        yield web
        web.shutdown()


@pytest.fixture(scope="module")
def root(tmp_path_factory, provider):
    folder = tmp_path_factory.mktemp("oidc")
    server = Server(folder / "drive", folder / "server.log", provider.flags)
    server.environment = {"SHALE_CONSOLE_OIDC_CLIENT_SECRET": SECRET}
    console = Console(server.start().admin_port).login()
    for name, settings in (("ann", "policies=readwrite"), ("staff", "policies=readonly"), ("gone", "disabled=true")):
        console.ok("POST", f"api/admin/access/user?name={name}&subjects={'ann' if name == 'ann' else 'a*'}&{settings}")
    yield console
    server.stop()
    assert SECRET not in server.log()


def authorize(port, provider, sign=None, **claims):
    """What the browser holds after the provider has sent it back."""
    started = Console(port).ok("POST", "api/oidc/start", {"redirect_uri": REDIRECT})
    endpoint, _, query = started["url"].partition("?")
    asked = dict(urllib.parse.parse_qsl(query))
    assert endpoint == f"{provider.issuer}authorize"
    expected = {
        "tenant": "1",
        "response_type": "code",
        "scope": "openid",
        "client_id": CLIENT,
        "redirect_uri": REDIRECT,
    }
    assert asked.items() >= (expected | {"code_challenge_method": "S256"}).items()
    claims = {"iss": provider.issuer, "aud": CLIENT, "sub": "ann", "nonce": asked["nonce"]} | claims
    code = secrets.token_urlsafe() + "+/&="
    provider.codes[code] = (asked, (sign or provider.signer.token)(**claims))
    return {"flow": started["flow"], "code": code, "state": asked["state"]}


def finish(port, fields):
    return Console(port).call("POST", "api/oidc/finish", fields)


def test_a_subject_gets_a_session_of_each_user_that_admits_it(root, provider):
    assert root.ok("GET", "api/info") == {"oidc": True}
    returned = authorize(root.port, provider)
    sessions = finish(root.port, returned).json["sessions"]
    assert [(one["user"], one["subject"], one["method"]) for one in sessions] == [
        ("ann", "ann", "oidc"),
        ("staff", "ann", "oidc"),
    ]
    ann, staff = (Console(root.port, one["token"]) for one in sessions)
    assert ann.s3("PUT", "photos").status == ann.s3("PUT", "photos", "k", body=b"data").status == 200
    assert staff.s3("PUT", "photos", "k").status == 403
    assert finish(root.port, returned).status == 401

    link = ann.link("share", "photos", "k")
    assert ann.follow(link).body == b"data" and link["signed_with"] == "session"
    assert link["expires_ms"] <= sessions[0]["expires_ms"] and sessions[0]["link_seconds_max"] <= 12 * 3600
    assert (
        ann.call("POST", "api/links", {"purpose": "share", "bucket": "photos", "key": "k", "seconds": 86400}).status
        == 400
    )

    assert ann.call("POST", "api/admin/access/key?user=ann").status == 403
    root.ok("POST", f"api/admin/access/user?name=ann&policies={root.add_policy(allow('admin:CreateServiceAccount'))}")
    made = ann.ok("POST", "api/admin/access/key?user=ann")
    pair = made["access_key"], made["secret_key"]
    assert Console(root.port).login(*pair).session["expires_ms"] <= sessions[0]["expires_ms"]
    ann.ok("POST", "api/logout")
    assert Console(root.port).try_login(*pair).status == 401
    root.ok("POST", "api/admin/access/user?name=staff&disabled=true")
    assert staff.call("GET", "api/session").status == 401


@pytest.mark.parametrize(
    "claims, status, word",
    [
        ({"nonce": "other"}, 401, "nonce"),
        ({"nonce": None}, 401, "nonce"),
        ({"aud": "sts.amazonaws.com"}, 401, "aud"),
        ({"aud": [CLIENT, "other"], "azp": "other"}, 401, "azp"),
        ({"iss": "https://other"}, 401, "iss"),
        ({"exp": 1000}, 401, "expired"),
        ({"sub": "bob"}, 403, '"bob"'),
    ],
)
def test_wrong_tokens(root, provider, claims, status, word):
    response = finish(root.port, authorize(root.port, provider, **claims))
    assert response.status == status and word in response.json["error"]


def test_a_token_needs_the_providers_signature(root, provider):
    def sign(**claims):
        key = jwt.Key.load(ec.generate_private_key(ec.SECP256R1()), "ES256")
        return jwt.encode(claims | {"exp": 2**32}, key, headers={"kid": "one"})

    assert finish(root.port, authorize(root.port, provider, sign)).status == 401


def test_a_code_works_only_in_the_flow_that_asked_for_it(root, provider):
    mine, planted = authorize(root.port, provider), authorize(root.port, provider)
    assert finish(root.port, planted | {"flow": mine["flow"]}).status == 400
    assert finish(root.port, mine | {"flow": root.token}).status == 400
    assert finish(root.port, mine | {"code": planted["code"]}).status == 401
    assert finish(root.port, mine).status == 200
    assert root.call("POST", "api/oidc/start", {"redirect_uri": "javascript:x"}).status == 400


def test_a_public_client_and_a_misconfigured_provider(new_server, provider, monkeypatch):
    console = Console(new_server(flags=provider.flags).start().admin_port).login()
    console.ok("POST", "api/admin/access/user?name=ann&subjects=ann")
    for wrong in ({"issuer": "https://other"}, {"authorization_endpoint": "javascript:x"}, {"token_endpoint": None}):
        with monkeypatch.context() as patch:
            patch.setattr(provider, "discovery", provider.discovery | wrong)
            assert console.call("POST", "api/oidc/start", {"redirect_uri": REDIRECT}).status == 502, wrong
    refused = finish(console.port, authorize(console.port, provider))
    assert refused.status == 502 and "invalid_client" in refused.json["error"]
    monkeypatch.setattr(provider, "secret", None)
    assert finish(console.port, authorize(console.port, provider)).status == 200


def test_without_configuration(server, new_server, provider):
    assert Console(server.admin_port).ok("GET", "api/info") == {"oidc": False}
    assert Console(server.admin_port).call("POST", "api/oidc/start", {"redirect_uri": REDIRECT}).status == 404
    for flags, missing in ((provider.flags[2:], "keys"), (provider.flags[:2] + provider.flags[4:], "issuer")):
        with pytest.raises(NotStarted, match=f"--web-identity-{missing}"):
            new_server(flags=flags).start()
