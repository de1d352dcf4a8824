"""--trusted-proxy, with hand-written headers and behind the nginx and HAProxy examples.

127.0.0.1 is the proxy. Clients connect from other loopback addresses.
"""

import contextlib
import http.client
import json
import socket
import ssl
import types

import pytest
from helpers import wire
from helpers.access_site import Request, Site, allow, deny
from helpers.certificates import Authority
from helpers.commands import run_shale
from helpers.proxies import Endpoint, example_proxy
from helpers.server import Server
from helpers.wire import eventually

INSIDER, OUTSIDER = "127.0.5.1", "127.0.6.1"
FORGERIES = [
    {},
    {"X-Forwarded-For": INSIDER, "X-Forwarded-Proto": "https"},
    {"Forwarded": f"for={INSIDER};proto=https"},
]


def public_read(prefix, condition):
    resource = f"arn:aws:s3:::site/{prefix}*"
    return {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": resource, "Condition": condition}


@pytest.fixture(scope="module")
def backend(tmp_path_factory):
    folder = tmp_path_factory.mktemp("proxy")
    server = Server(folder / "drive", folder / "server.log", ["--request-log", str(folder / "requests")])
    server.environment = {"SHALE_TRUSTED_PROXY": "127.0.0.1,fd00::/8"}
    s3 = server.start().client()
    s3.create_bucket(Bucket="site")
    statements = [
        public_read("internal", {"IpAddress": {"aws:SourceIp": ["127.0.0.1/32", "127.0.5.0/24", "2001:db8::/32"]}}),
        public_read("secure", {"Bool": {"aws:SecureTransport": "true"}}),
    ]
    s3.put_bucket_policy(Bucket="site", Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))
    for key in ("internal", "secure"):
        s3.put_object(Bucket="site", Key=key, Body=b"content")
    yield server
    server.stop()


@pytest.fixture(scope="module", params=["nginx", "haproxy"])
def proxy(request, backend, tmp_path_factory):
    folder = tmp_path_factory.mktemp(request.param)
    with example_proxy(request.param, folder, backend, Authority(folder)) as (plain, secure):
        yield types.SimpleNamespace(plain=plain, secure=secure)


def connect(endpoint, source):
    options = {"timeout": 60, "source_address": (source, 0)}
    if endpoint.ca is None:
        return contextlib.closing(http.client.HTTPConnection("127.0.0.1", endpoint.port, **options))
    context = ssl.create_default_context(cafile=endpoint.ca)
    return contextlib.closing(http.client.HTTPSConnection("127.0.0.1", endpoint.port, context=context, **options))


def send(endpoint, path, source="127.0.0.1", headers=None, method="GET"):
    with connect(endpoint, source) as connection:
        connection.request(method, path, headers=headers or {})
        response = connection.getresponse()
        return wire.Answer(response, response.read())


def logged_source(server, response):
    def find():
        lines = server.log_path.with_name("requests").read_text().split("\n")[:-1]
        return [json.loads(line)["source"] for line in lines if response.headers["x-amz-request-id"] in line]

    assert eventually(find)
    return find()[0]


def client_through(endpoint):
    return Server.client(types.SimpleNamespace(url=endpoint.url, ca=endpoint.ca))


# --- headers ---


@pytest.mark.parametrize(
    "key, headers, status",
    [
        ("internal", {}, 200),
        ("internal", {"X-Forwarded-For": OUTSIDER}, 403),
        ("internal", {"X-Forwarded-For": f"{INSIDER}, {OUTSIDER}"}, 403),
        ("internal", {"X-Forwarded-For": f"{INSIDER}, fd00::1"}, 200),
        ("internal", {"X-Forwarded-For": f"{OUTSIDER}, {INSIDER}, fd00::1"}, 403),
        ("internal", {"X-Forwarded-For": "unknown"}, 403),
        ("internal", {"Forwarded": 'for="[2001:db8::7]:4711"'}, 200),
        ("internal", {"Forwarded": 'for="[2001:db9::7]:4711"'}, 403),
        ("internal", {"X-Forwarded-For": "nonsense"}, 400),
        ("internal", {"X-Forwarded-For": OUTSIDER, "Forwarded": f"for={INSIDER}"}, 400),
        ("secure", {}, 403),
        ("secure", {"X-Forwarded-For": OUTSIDER, "X-Forwarded-Proto": "https"}, 200),
        ("secure", {"Forwarded": f"for={OUTSIDER};proto=https"}, 200),
        ("secure", {"Forwarded": f"for={OUTSIDER};proto=http", "X-Forwarded-Proto": "https"}, 400),
    ],
)
def test_a_trusted_proxy_determines_address_and_scheme(backend, key, headers, status):
    assert send(backend, f"/site/{key}", headers=headers).status == status


def test_headers_from_other_addresses_are_ignored(backend):
    for headers in FORGERIES:
        for key in ("internal", "secure"):
            response = send(backend, f"/site/{key}", OUTSIDER, headers)
            assert response.status == 403
            assert logged_source(backend, response).startswith(f"{OUTSIDER}:")


@pytest.mark.parametrize(
    "headers, status",
    [
        ({}, 200),
        ({"X-Forwarded-For": "127.0.5.2:4711", "X-Real-IP": "127.0.5.2"}, 200),
        ({"X-Forwarded-For": OUTSIDER}, 403),
        ({"X-Real-IP": OUTSIDER}, 403),
        ({"Forwarded": f"proto=http;for={OUTSIDER}"}, 403),
        ({"X-Forwarded-For": "unknown"}, 403),
        # The client has sent addresses of its own.
        ({"X-Forwarded-For": f"127.0.5.2, {OUTSIDER}"}, 403),
        ({"X-Forwarded-For": f"127.0.5.2, {OUTSIDER}, 127.0.5.3"}, 403),
        ({"X-Forwarded-For": "127.0.5.2", "X-Real-IP": OUTSIDER}, 403),
        ({"X-Forwarded-For": "127.0.5.2", "Forwarded": f"for=127.0.5.2, for={OUTSIDER}"}, 403),
        ({"X-Forwarded-For": f"127.0.5.2, {OUTSIDER}" + ", 127.0.5.2" * 100}, 403),
    ],
)
def test_an_undeclared_proxy_lends_its_address_to_nobody(backend, headers, status):
    response = send(backend, "/site/internal", INSIDER, headers)
    assert response.status == status
    if status == 403:
        assert "--trusted-proxy" in response.text("Message")
        assert send(backend, "/absent/internal", INSIDER, headers).text("Message") == response.text("Message")


def test_a_denial_names_the_setting_only_if_a_policy_tests_the_address(backend):
    site, outside = Site([backend]), {"NotIpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
    fenced, limited = site.user(allow("*"), deny("*", Condition=outside)), site.user(allow("ListBucket"))
    local = site.user(allow("*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}))
    request = Request("GET", "site", "secure", headers={"x-real-ip": "192.0.2.7"})
    assert [user.status("GET", "site", "secure") for user in (fenced, local, limited)] == [200, 200, 403]
    named = ["--trusted-proxy" in user.send(request).text("Message") for user in (fenced, local, limited)]
    site.close()
    assert named == [True, True, False]


def test_the_source_limit_applies_to_each_client_and_not_to_the_proxy(new_server):
    flags = ["--trusted-proxy", "127.0.0.1", "--trusted-proxy-headers", "X-Forwarded-For"]
    server = new_server(flags=[*flags, "--source-connections", "2", "--reactors", "1"])
    server.environment = {"SHALE_TRUSTED_PROXY": OUTSIDER}  # the flag wins
    server.start().client().create_bucket(Bucket="site")

    def status_of(address):
        return send(server, "/site/key", headers={"X-Forwarded-For": address, "Forwarded": "for=_ignored"}).status

    with contextlib.ExitStack() as stack:
        uploads = [stack.enter_context(wire.Connection(server)) for _ in range(6)]
        for number, upload in enumerate(uploads):
            headers = {"content-length": "1", "x-forwarded-for": f"192.0.2.{number // 2}"}
            upload.send(upload.signed_head("PUT", "/site/key", headers=headers)[0])
        assert eventually(lambda: server.metrics()["shale_s3_requests_active"] == 6)
        assert (status_of("192.0.2.0"), status_of("192.0.2.9")) == (503, 403)
        for upload in uploads:
            upload.send(b"x")
            assert upload.read_answer().status == 200
        assert eventually(lambda: status_of("192.0.2.0") == 403)

        direct = [socket.create_connection(("127.0.0.1", server.port), 60, (OUTSIDER, 0)) for _ in range(3)]
        for connection in direct:
            stack.enter_context(connection).settimeout(5)  # shorter than the server's limit for a head
        assert direct[2].recv(1) == b""


@pytest.mark.parametrize(
    "flags, message",
    [
        (["--trusted-proxy", "10.0.0.0/8,proxy.lan"], "'proxy.lan': expected an IP address or a CIDR range"),
        (["--trusted-proxy-headers", "Forwarded"], "cannot use --trusted-proxy-headers without --trusted-proxy"),
        (["--trusted-proxy", "::1", "--trusted-proxy-headers", "X-Real-IP"], "expected a list of Forwarded"),
        (["--admin-tls-cert", "chain.pem"], "cannot use --admin-tls-cert without --admin-tls-key"),
    ],
)
def test_bad_flags_stop_the_start(tmp_path, flags, message):
    done = run_shale("server", tmp_path / "drive", *flags)
    assert done.returncode != 0 and message in done.stderr


@pytest.mark.parametrize("method", ["HEAD", "OPTIONS"])
def test_health_routes_answer_load_balancers(backend, method):
    for path in ("live", "ready", "cluster", "cluster/read"):
        assert send(backend, f"/minio/health/{path}", method=method).status == 200
    assert send(backend, "/minio/health/cluster?maintenance=true", method=method).status == 412
    for path in ("live", "ready"):
        response = send(Endpoint(backend.admin_port), f"/health/{path}", OUTSIDER, {"Host": "balancer.example"}, method)
        assert response.status == 200


# --- the shipped examples ---


def test_policies_see_the_client_behind_the_proxy(backend, proxy):
    for headers in FORGERIES:
        assert send(proxy.plain, "/site/internal", INSIDER, headers).body == b"content"
        assert send(proxy.secure, "/site/secure", OUTSIDER, headers).body == b"content"
        assert send(proxy.plain, "/site/secure", OUTSIDER, headers).status == 403
        denied = send(proxy.plain, "/site/internal", OUTSIDER, headers)
        assert denied.status == 403
        assert logged_source(backend, denied) == f"{OUTSIDER}:0"


def test_signed_requests_pass_unchanged(proxy, noise):
    s3 = client_through(proxy.secure)
    key, metadata = "a//b/../ü +%2F", {"under_score": "1", "with.dot": "2"}
    s3.put_object(Bucket="site", Key=key, Body=noise, Metadata=metadata)
    response = s3.get_object(Bucket="site", Key=key)
    assert (response["Body"].read(), response["Metadata"]) == (noise, metadata)

    upload = {"Bucket": "site", "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
    done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert done["Location"] == f"{proxy.secure.url}/site/parts"


def test_uploads_are_streamed(backend, proxy):
    assert eventually(lambda: backend.metrics()["shale_s3_requests_active"] == 0)
    with wire.Connection(types.SimpleNamespace(port=proxy.plain.port, signer=backend.signer)) as connection:
        head, _ = connection.signed_head("PUT", "/site/streamed", headers={"content-length": str(2 << 20)})
        connection.send(head + bytes(1 << 20))
        assert eventually(lambda: backend.metrics()["shale_s3_requests_active"] == 1)
        connection.send(bytes(1 << 20))
        assert connection.read_answer().status == 200


def test_a_refused_upload_does_not_break_the_next_request(proxy):
    with connect(proxy.plain, INSIDER) as connection:
        connection.timeout = 20
        connection.request("PUT", "/site/refused", headers={"Content-Length": "3000000", "Expect": "100-continue"})
        if connection.sock.recv(12, socket.MSG_PEEK | socket.MSG_WAITALL) == b"HTTP/1.1 100":  # nginx's own
            connection.send(bytes(3000000))
        response = connection.getresponse()
        assert wire.Answer(response, response.read()).code == "AccessDenied"
        # http.client reconnects if the response has asked for that. Other errors keep the connection.
        for method, key, status in ("GET", "internal", 200), ("GET", "internal0", 403), ("HEAD", "internal0", 403):
            connection.request(method, f"/site/{key}")
            response = connection.getresponse()
            response.read()
            assert (response.status, response.will_close) == (status, False)
