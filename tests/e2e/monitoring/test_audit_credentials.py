"""MinIO's audit targets authenticate to their receivers, and neither records nor logs contain secrets."""

import json
import socket
import ssl

import pytest
from helpers.certificates import Authority
from helpers.problems import status
from helpers.receivers import SECONDS, Webhook
from helpers.server import ACCESS_KEY
from helpers.sessions import exchange, session_of
from helpers.web_identity import ISSUER, ISSUER_FLAGS, Provider
from helpers.wire import basic, eventually, request, send_unsigned


def started(new_server, kind="WEBHOOK", ca=None, flags=(), **settings):
    server = new_server(flags=flags)
    server.environment = {f"MINIO_AUDIT_{kind}_{name}": str(value) for name, value in settings.items()}
    server.environment |= {f"MINIO_AUDIT_{kind}_ENABLE": "on"} | ({"SSL_CERT_FILE": str(ca)} if ca else {})
    return server.start()


@pytest.mark.parametrize(
    ("given", "pair"), [("a%20n:hunter2%40@x", ("a n", "hunter2@@x")), ("hunter2", ("hunter2", ""))]
)
def test_credentials_in_the_url_are_sent_and_never_shown(new_server, given, pair):
    with Webhook() as hook:
        hook.status = 401
        server = started(new_server, ENDPOINT=hook.url.replace("//", f"//{given}@"))
        request(server, "GET", "app", "key")
        assert eventually(lambda: "status 401" in server.log(), SECONDS)
        assert hook.requests[0].headers["Authorization"] == basic(*pair)
        shown = server.log() + status(server).stdout + server.admin("/metrics")[1]
        assert "hunter2" not in shown and basic(*pair).split()[1] not in shown


def test_a_webhook_gets_the_client_certificate_and_its_renewal(new_server, tmp_path):
    (tmp_path / "other").mkdir()
    authority, stranger = Authority(tmp_path), Authority(tmp_path / "other")
    files = stranger.give("client", 1, use="client")
    with Webhook(authority.give("server", 1), client_ca=authority.certificate) as hook:
        server = started(
            new_server, ca=authority.certificate, ENDPOINT=hook.url, CLIENT_CERT=files[0], CLIENT_KEY=files[1]
        )
        request(server, "GET", "app", "key")
        assert eventually(lambda: "cannot deliver records" in server.log(), SECONDS) and not hook.requests
        for new, old in zip(authority.give("client", 2, use="client"), files, strict=True):
            new.replace(old)
        assert eventually(lambda: hook.requests, SECONDS)


def test_kafka_gets_the_client_certificate(new_server, tmp_path):
    authority = Authority(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.give("server", 1))
    context.load_verify_locations(authority.certificate)
    context.verify_mode = ssl.CERT_REQUIRED
    certificate, key = authority.give("client", 7, use="client")
    with socket.create_server(("127.0.0.1", 0)) as broker:
        broker.settimeout(SECONDS)
        settings = {"BROKERS": f"localhost:{broker.getsockname()[1]}", "TOPIC": "audit", "TLS": "on"}
        settings |= {"CLIENT_TLS_CERT": certificate, "CLIENT_TLS_KEY": key}
        server = started(new_server, "KAFKA", authority.certificate, **settings)
        request(server, "GET", "app", "key")
        with context.wrap_socket(broker.accept()[0], server_side=True) as connection:
            assert connection.getpeercert()["serialNumber"] == "07"
    server.kill9()


def test_records_have_headers_and_queries_but_no_secrets(new_server):
    names = ["Cookie", "Proxy-Authorization", "X-Api-Key", "X-Unknown", "X-Amz-Security-Token", "X-Amz-Meta-Password"]
    names += [f"x-amz-{kind}server-side-encryption-customer-key" for kind in ("", "copy-source-")]
    names += ["X-Goog-Encryption-Key", "X-Goog-Iap-Jwt-Assertion"]
    headers = dict.fromkeys(names, "hunter2") | {"Referer": "https://example.com/page?sig=hunter2"}
    headers["Authorization"] = "AWS4-HMAC-SHA256 Credential=hunter2/x, Signature=hunter2"
    headers["X-Amz-Copy-Source"] = "app/key?X-Amz-Signature=hunter2"
    query = "&".join(f"{name}=hunter2" for name in ("Signature", "X-Amz-Credential", "WebIdentityToken", "other"))
    query += "&X-Amz-Signature%3Dhunter2&prefix=a%3FX-Amz-Signature%3Dhunter2"
    with Webhook() as hook:
        server = started(new_server, ENDPOINT=hook.url)
        send_unsigned(server, "GET", f"/app/refused?{query}", headers)
        request(server, "GET", "app", "signed", [("versionId", "null")], {"x-request-id": "mine", "range": "bytes=1-"})
        assert eventually(lambda: len(hook.requests) == 2, SECONDS)
    assert not any(b"hunter2" in one.body for one in hook.requests)
    refused, signed = sorted((json.loads(one.body) for one in hook.requests), key=lambda one: "accessKey" in one)
    assert refused["requestHeader"]["Cookie"] == refused["requestQuery"]["other"] == "REDACTED"
    assert refused["requestHeader"]["Referer"] == "https://example.com/page?REDACTED"
    shown = signed["requestHeader"]
    assert f"Credential={ACCESS_KEY}/" in shown["Authorization"] and shown["Authorization"].endswith("=REDACTED")
    assert (shown["X-Request-Id"], shown["Range"], signed["requestQuery"]) == (
        "mine",
        "bytes=1-",
        {"versionId": "null"},
    )
    assert int(signed["responseHeader"]["Content-Length"]) == signed["api"]["tx"] > 0


def test_claims_tie_a_read_to_the_identity_that_signed_in(new_server, tmp_path):
    provider = Provider(tmp_path)
    token = provider.token(sub="ann", email="ann@example.com", groups=["staff"], birthdate="1990-01-01")
    flags = [*ISSUER_FLAGS, "--web-identity-keys", str(provider.path), "--web-identity-policies", "readwrite"]
    with Webhook() as hook:
        server = started(new_server, flags=flags, ENDPOINT=hook.url)
        answer = exchange(server, token)
        s3, issued = session_of(server, answer), answer[1]
        s3.create_bucket(Bucket="app")
        s3.put_bucket_versioning(Bucket="app", VersioningConfiguration={"Status": "Enabled"})
        version = s3.put_object(Bucket="app", Key="a")["VersionId"]
        s3.copy_object(Bucket="app", Key="b", CopySource="app/a")
        server.stop()
    text = b"".join(one.body for one in hook.requests).decode()
    assert not any(secret in text for secret in (token, issued["SessionToken"], issued["SecretAccessKey"], "1990-01"))
    by_name = {one["api"]["name"]: one for one in map(json.loads, text.splitlines())}
    signed_in, copied = by_name["AssumeRoleSSOCommon"]["requestClaims"], by_name["CopyObject"]
    assert (signed_in["accessKey"], signed_in["sub"]) == (issued["AccessKeyId"], "ann")
    assert (signed_in | {"iss": ISSUER, "email": "ann@example.com", "groups": ["staff"]}).items() <= (
        copied["requestClaims"].items()
    )
    assert copied["api"]["sources"] == [{"bucketName": "app", "objectName": "a", "versionId": version}]
