"""Guesses of root's password are limited by address on every route that takes it, and never lock out the operator."""

import base64
import contextlib
import hmac
import http.client
import json
import urllib.parse

import pytest
from helpers import gcs, webhdfs, wire
from helpers.commands import shale_admin
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import basic, eventually

FLAGS = [*gcs.LISTENER, *webhdfs.LISTENER, "--minio-metrics", "jwt", "--trusted-proxy", "127.0.0.1"]
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def with_basic(target):
    return lambda secret: ("GET", target, None, {"Authorization": basic(ACCESS_KEY, secret)})


def to_console(secret):
    body = json.dumps({"access_key": ACCESS_KEY, "secret_key": secret})
    return "POST", "/console/api/login", body, {"Content-Type": "application/json"}


def for_token(secret):
    fields = {"grant_type": "client_credentials", "client_id": ACCESS_KEY, "client_secret": secret}
    return "POST", "/oauth2/token", urllib.parse.urlencode(fields), FORM


def scrape(secret):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    parts = ({"alg": "HS512"}, {"iss": "prometheus", "sub": ACCESS_KEY})
    text = b".".join(encode(json.dumps(part).encode()) for part in parts)
    token = text + b"." + encode(hmac.digest(secret.encode(), text, "sha512"))
    return "GET", "/minio/v2/metrics/cluster", None, {"Authorization": f"Bearer {token.decode()}"}


# The listener, the request, and the status of a refusal.
ROUTES = {
    "admin": ("admin", with_basic("/access"), 429),
    "metrics": ("admin", with_basic("/metrics/buckets"), 429),
    "console": ("admin", to_console, 429),
    "minio-metrics": ("s3", scrape, 503),
    "webhdfs": ("webhdfs", with_basic("/webhdfs/v1/?op=LISTSTATUS"), 503),
    "google": ("gcs", with_basic("/storage/v1/b?project=any"), 503),
    "token": ("webhdfs", for_token, 503),
}


def begin(server, route, secret, client=None, source="127.0.0.1"):
    """Sends the request without waiting for its response."""
    listener, make, _ = ROUTES[route]
    lines = server.log_path.with_suffix(".out").read_text().splitlines()
    port = int(next(line for line in lines if line.startswith(f"{listener}: ")).rpartition(":")[2])
    method, target, body, headers = make(secret)
    forwarded = {"X-Forwarded-For": client, "X-Forwarded-Proto": "https"} if client else {}
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60, source_address=(source, 0))
    connection.request(method, target, body, headers | forwarded)
    return contextlib.closing(connection)


def status(*arguments, **more):
    with begin(*arguments, **more) as connection:
        return connection.getresponse().status


@pytest.mark.parametrize("route", ROUTES)
def test_a_client_that_does_not_wait_cannot_confirm_a_guess(new_server, route):
    server = new_server(flags=FLAGS).start()
    with contextlib.ExitStack() as guesses:
        for number in range(12):
            guesses.enter_context(begin(server, route, f"guess-number-{number}", "192.0.2.1"))
        assert eventually(lambda: "throttling failed authentication source=192.0.2.1" in server.log())
        for other, (_, _, refused) in ROUTES.items():
            assert status(server, other, SECRET_KEY, "192.0.2.1") == refused, other
    assert status(server, route, SECRET_KEY, "192.0.2.2") == 200


@pytest.mark.parametrize("flags", [[], ["--admin-require-credentials"]])
def test_local_guesses_lock_out_neither_the_operator_nor_signed_requests(new_server, flags):
    server = new_server(flags=flags).start()
    statuses = [status(server, "admin", f"guess-{number}", source=f"127.0.{number}.2") for number in range(6)]
    assert statuses == [401] * 5 + [429]
    assert status(server, "admin", SECRET_KEY, source="127.9.9.9") == 429

    def run(password):
        variables = {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": password}
        return shale_admin("--address", f":{server.admin_port}", "user", **variables).returncode

    assert run("a-former-password") == (1 if flags else 0)
    assert run(SECRET_KEY) == 0
    assert wire.request(server, "GET").status == 200
