"""Backups, imports and replication against what other S3 services and networks demand. A second Shale is the peer."""

import base64
import contextlib
import hashlib
import http.server
import select
import socket
import threading
import urllib.parse

import boto3
import pytest
from helpers.backups import S3_KEYS, backup_status
from helpers.certificates import openssl
from helpers.commands import admin, shale
from helpers.importing import inventory, proxy, run_import
from helpers.placement import with_bucket, write
from helpers.releases import LATEST, level, release, switch
from helpers.replicating import CREDENTIALS
from helpers.server import ACCESS_KEY, SECRET_KEY, Server
from helpers.wire import eventually

pytestmark = pytest.mark.full
NAME = "s3.localhost"  # libcurl resolves it to the loopback address, but Shale does not exempt it from proxies
NO_PROXIES = {name: "" for kind in ("http", "https", "no") for name in (f"{kind}_proxy", f"{kind}_proxy".upper())}


def error(status, code, more="", headers=()):
    return status, list(headers), f"<Error><Code>{code}</Code>{more}</Error>".encode()


def test_a_backup_has_checksums_and_equal_parts(server, bucket, new_server):
    """Object Lock in Amazon S3 requires the first, and Cloudflare R2 the second."""
    host, parts = with_bucket(new_server()), []
    write(host, "small", 700, size=16_000)

    def strict(method, path, forward):
        digest = base64.b64encode(hashlib.md5(forward.body).digest()).decode()
        if method == "PUT" and forward.headers["Content-MD5"] != digest:
            return error(400, "InvalidRequest")
        if "partNumber=" in path:
            parts.append(len(forward.body))
        return forward()

    with proxy(server.port, strict) as url:
        admin(host, "backup", "schedule", f"{url}/{bucket}", "manual", **S3_KEYS)
    assert len(parts) == 3 and parts[0] == parts[1] >= parts[2]
    assert sum(parts) == backup_status(host)["last"]["bytes"]


@pytest.mark.parametrize(
    ("response", "message"),
    [
        (error(400, "AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>"), "region eu-west-1, not us-east-1"),
        (error(301, "PermanentRedirect", headers=[("x-amz-bucket-region", "eu-west-1")]), "region eu-west-1; use that"),
        (error(301, "PermanentRedirect"), "in another region"),
        (error(400, "InvalidRegionName"), "no region us-east-1"),
    ],
)
def test_a_wrong_region_is_named(server, response, message):
    with proxy(server.port, lambda *_: response) as url:
        output = admin(server, "backup", "schedule", f"{url}/backups", status=1, **S3_KEYS)
    assert message in output and "SHALE_BACKUP_REGION" in output


@pytest.mark.parametrize(
    ("response", "attempts", "message"),
    [
        (error(503, "SlowDown", "<Message>Wait.</Message>"), 3, "with status 503 SlowDown: Wait."),
        (error(403, "AccessDenied"), 1, "with status 403 AccessDenied"),
        (error(400, "ExpiredToken"), 1, "the session token has expired"),
    ],
)
def test_a_backup_repeats_only_what_can_succeed(server, response, attempts, message):
    seen = []
    with proxy(server.port, lambda method, path, _: seen.append((method, path)) or response) as url:
        assert message in admin(server, "backup", "schedule", f"{url}/backups", status=1, **S3_KEYS)
    assert seen.count(seen[0]) == attempts


def test_temporary_credentials_serve_backups_and_imports(server, s3, bucket, new_server):
    keys = {"aws_access_key_id": ACCESS_KEY, "aws_secret_access_key": SECRET_KEY}
    sts = boto3.client("sts", endpoint_url=server.url, region_name="us-east-1", **keys)
    issued = sts.get_session_token()["Credentials"]
    pair, token = (issued["AccessKeyId"], issued["SecretAccessKey"]), issued["SessionToken"]
    variables = {"SHALE_BACKUP_ACCESS_KEY": pair[0], "SHALE_BACKUP_SECRET_KEY": pair[1]}
    host, location = new_server().start(), f"{server.url}/{bucket}"
    assert "status 403" in admin(host, "backup", "schedule", location, status=1, **variables)
    for wrong, status, message in (("a\r\nb: c", 1, "control character"), ("x" * 2049, 2, "exceeds 2048")):
        bad = variables | {"SHALE_BACKUP_SESSION_TOKEN": wrong}
        assert message in admin(host, "backup", "schedule", location, status=status, **bad)
    variables["SHALE_BACKUP_SESSION_TOKEN"] = token
    admin(host, "backup", "schedule", location, "manual", **variables)
    admin(host.restart(), "backup", "now")
    assert token not in host.admin("/backup")[1] + host.log()
    shale("meta", "check-backup", location, **variables)
    run_import(server.url, host, bucket, keys=pair, SHALE_IMPORT_SESSION_TOKEN=token)
    assert inventory(host.client(), bucket) == inventory(s3, bucket)


@contextlib.contextmanager
def forward_proxy(port):
    """Its address, and the request line and credentials that each connection began with. It reaches only `port`."""
    seen = []

    class Handler(http.server.BaseHTTPRequestHandler):
        rbufsize = 0  # what follows the head is relayed from the socket

        def serve(self):
            seen.append((self.command, self.path, self.headers["Proxy-Authorization"]))
            with socket.create_connection(("127.0.0.1", port), timeout=60) as upstream:
                if self.command == "CONNECT":
                    self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                else:
                    target = self.path.removeprefix(f"http://{NAME}:{port}")
                    fields = [f"{n}: {v}" for n, v in self.headers.items() if not n.startswith("Proxy-")]
                    lines = [f"{self.command} {target} HTTP/1.1", *fields, "Connection: close", "", ""]
                    upstream.sendall("\r\n".join(lines).encode())
                peers = {self.connection: upstream, upstream: self.connection}
                with contextlib.suppress(ConnectionError):
                    while (ready := select.select(list(peers), [], [], 60)[0]) and (data := ready[0].recv(1 << 16)):
                        peers[ready[0]].sendall(data)

        do_CONNECT = do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as listener:
        thread = threading.Thread(target=listener.serve_forever, kwargs={"poll_interval": 0.05})
        thread.start()
        try:
            yield f"127.0.0.1:{listener.server_port}", seen
        finally:
            listener.shutdown()
            thread.join()


@pytest.mark.parametrize("variable", ["HTTP_PROXY", "http_proxy", "HTTPS_PROXY"])
def test_imports_backups_and_replication_go_through_the_proxy(new_server, tmp_path, variable):
    https, store = variable == "HTTPS_PROXY", new_server()
    certificate, key = tmp_path / "certificate.pem", tmp_path / "key.pem"
    if https:
        subject = ["-subj", "/CN=test", "-addext", f"subjectAltName=DNS:{NAME},IP:127.0.0.1"]
        openssl("req", "-x509", "-newkey", "ed25519", "-nodes", *subject, "-keyout", key, "-out", certificate)
        store.flags, store.ca = ["--tls-cert", str(certificate), "--tls-key", str(key)], certificate
    s3, url = store.start().client(), f"{store.scheme}://{NAME}:{store.port}"
    s3.create_bucket(Bucket="data")
    for name in ("a b+c/../ö?%41#", "//./x"):
        s3.put_object(Bucket="data", Key=name, Body=b"x")
    trust, secrets = (
        (["--source-ca", certificate], S3_KEYS | {"SHALE_BACKUP_CA": certificate}) if https else ([], S3_KEYS)
    )

    with forward_proxy(store.port) as (address, seen):
        proxied = NO_PROXIES | {variable: f"ann:hunter%402@{address}"}
        host = new_server()
        host.environment = proxied
        host.start()

        def uses_proxy(action, *words, **variables):
            seen.clear()
            action(*words, **variables)
            assert all(login == "Basic " + base64.b64encode(b"ann:hunter@2").decode() for *_, login in seen)
            assert all(urllib.parse.urlsplit("//" * https + target).hostname == NAME for _, target, _ in seen)
            return bool(seen)

        assert uses_proxy(run_import, url, host, *trust, "--verify", **proxied)
        assert inventory(host.client(), "data") == inventory(s3, "data")
        assert not uses_proxy(run_import, url, host, *trust, **proxied | {"NO_PROXY": f"other,{NAME}"})
        assert not uses_proxy(run_import, store.url, host, *trust, **proxied)
        assert uses_proxy(admin, host, "backup", "schedule", f"{url}/data/backups", "manual", **secrets)
        assert uses_proxy(admin, host, "backup", "now")
        assert uses_proxy(shale, "meta", "check-backup", f"{url}/data/backups", **secrets | proxied)

        def replicate():
            host.client().put_object(Bucket="data", Key="later", Body=b"y")
            assert eventually(lambda: s3.list_objects_v2(Bucket="copy", Prefix="later")["KeyCount"] == 1, 30)

        target_ca = ["--target-ca", certificate] if https else []
        assert uses_proxy(admin, host, "replication", "add", "data", f"{url}/copy", *target_ca, **CREDENTIALS)
        assert uses_proxy(replicate) or https  # a tunnel may be open already

    for value, message in (
        (proxied[variable], f"{variable} applies"),
        ("ftp://ann:hunter2@[", f"{variable} is not of"),
    ):
        output = run_import(url, host, *trust, status=2, **proxied | {variable: value})
        assert message in output and "hunter" not in output


@pytest.mark.soak  # it builds release 0.10.0
def test_a_schedule_of_an_earlier_release_stays_direct(server, bucket, tmp_path):
    (tmp_path / "drive").mkdir()
    host, location = Server(tmp_path / "drive", tmp_path / "host.log"), f"http://{NAME}:{server.port}/{bucket}"
    with forward_proxy(server.port) as (address, seen):
        host.wrapper, host.environment = release(10), NO_PROXIES | {"HTTP_PROXY": address}
        try:
            admin(host.start(), "backup", "schedule", location, "manual", **S3_KEYS)
            switch(host, [])
            assert eventually(lambda: level(host) == LATEST, 60)
            admin(host, "backup", "now")
            assert not seen
            admin(host, "backup", "schedule", location, "manual", **S3_KEYS)
            assert seen
        finally:
            host.kill9()
