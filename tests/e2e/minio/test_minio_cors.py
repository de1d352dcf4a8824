"""CORS in MinIO's place, and for requests that cannot be parsed."""

import re

import pytest
from helpers import wire
from helpers.console_client import send
from helpers.minio_process import running_minio
from helpers.names import DOMAIN
from helpers.server import NAMED_MINIO

APP = "https://app.example.org"
ORIGINS = [APP, "http://localhost:3000", "capacitor://localhost", "null", "http://10.1.2.3", "https://example.org.test"]
SETTINGS = {
    None: ORIGINS,
    "*": ORIGINS,
    "*.example.org,http://10.*.*.3,http://localhost:*": [APP, "http://localhost:3000", "http://10.1.2.3"],
}
SAFELISTED = {"cache-control", "content-language", "content-length", "content-type", "expires", "last-modified"}
PREFLIGHT = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "content-type,x-amz-date"}
# What the gateway cannot parse. A browser can send all of these.
MALFORMED = [
    "/k?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=cut",
    "/k?versionId=1&versionId=2",
    "/k%zz",
    "/" + 1100 * "k",
    "/k?" + "&".join(f"p{number}" for number in range(200)),
]


def names(response, header):
    return {name.strip().lower() for name in response.headers.get(header, "").split(",")}


def allows_credentials(response, origin):
    allowed = response.headers.get_all("Access-Control-Allow-Origin")
    return allowed == [origin] and response.headers["Access-Control-Allow-Credentials"] == "true"


def admitted(port):
    """The origins whose pages can send a request with credentials, and read its response."""
    found = []
    for origin in ORIGINS:
        preflight = send(port, "OPTIONS", "/app/k", headers=PREFLIGHT | {"Origin": origin})
        passes = preflight.status < 300 and allows_credentials(preflight, origin)
        passes = passes and "put" in names(preflight, "Access-Control-Allow-Methods")
        passes = passes and names(preflight, "Access-Control-Allow-Headers") == {"content-type", "x-amz-date"}
        # MinIO replaces the origin "null" by "*" in some responses.
        if passes and (
            origin == "null" or allows_credentials(send(port, "GET", "/app/k", None, {"Origin": origin}), origin)
        ):
            found.append(origin)
    return found


def as_minio(new_server, setting):
    server = new_server()
    server.wrapper, server.environment = NAMED_MINIO, {"MINIO_API_CORS_ALLOW_ORIGIN": setting} if setting else {}
    return server.start()


@pytest.mark.parametrize("setting", SETTINGS)
def test_minios_origins_allow_credentials(new_server, setting):
    server = as_minio(new_server, setting)
    assert admitted(server.port) == SETTINGS[setting]
    assert "origin" in names(send(server.port, "GET", "/app/k"), "Vary")
    # Nothing that a browser adds by itself carries authority, and the admin listener admits no page.
    console_port = int(re.search(r"console: +http://[^:]+:(\d+)", server.log_path.with_suffix(".out").read_text())[1])
    for port, path in (server.port, "/"), (server.admin_port, "/cluster"), (console_port, "/console/api/session"):
        response = send(port, "GET", path, headers={"Origin": APP})
        assert "Set-Cookie" not in response.headers
        assert ("Access-Control-Allow-Origin" in response.headers) == (port == server.port)
        assert port != server.port or (response.status, response.headers["WWW-Authenticate"]) == (403, None)


@pytest.mark.full
@pytest.mark.apps
@pytest.mark.parametrize("setting", SETTINGS)
def test_minio_admits_the_same_origins(new_server, tmp_path, setting):
    with running_minio(tmp_path / "minio", MINIO_API_CORS_ALLOW_ORIGIN=setting) as minio:
        ports = [int(minio.url.rpartition(":")[2]), as_minio(new_server, setting).port]
        assert admitted(ports[0]) == SETTINGS[setting]
        theirs, ours = (
            names(send(port, "GET", "/app/k", None, {"Origin": APP}), "Access-Control-Expose-Headers") for port in ports
        )
    assert theirs - SAFELISTED - {"x-amz*"} <= ours


def test_errors_from_parsing_follow_the_rules_of_the_bucket(new_server):
    server = new_server(flags=["--cors-origin", "*", "--domain", DOMAIN]).start()
    s3 = server.client()
    s3.create_bucket(Bucket="own")
    rule = {"AllowedOrigins": [APP], "AllowedMethods": ["GET", "PUT"], "AllowedHeaders": ["*"]}
    s3.put_bucket_cors(Bucket="own", CORSConfiguration={"CORSRules": [rule]})

    def allowed(method, target, origin, headers):
        with wire.Connection(server) as connection:
            connection.send(connection.head(method, target, {"host": connection.host, "origin": origin} | headers))
            response = connection.read_answer(method)
        found = response.headers["Access-Control-Allow-Origin"]
        assert response.status == 400 or (method == "OPTIONS" and response.status == (200 if found else 403)), target
        assert (response.headers["Access-Control-Allow-Credentials"] == "true") == (found == origin)
        return found

    requests = [(method, target, PREFLIGHT) for target in MALFORMED for method in ("GET", "OPTIONS")]
    requests += [("GET", "/k", {"authorization": "AWS4-HMAC-SHA256 cut"})]
    # The HTTP server refuses these two.
    requests += [("GET", "/k", {"x-amz-meta-long": 9000 * "x"}), ("GET", "/k?" + 9000 * "x", {})]
    for method, target, headers in requests:
        for path, host in ("/own", {}), ("/%6Fwn", {}), ("", {"host": f"OWN.{DOMAIN}"}):
            assert allowed(method, path + target, APP, headers | host) == APP
            assert allowed(method, path + target, "https://other.test", headers | host) is None
        assert allowed(method, f"/other{target}", "https://other.test", headers) == "*"
    assert allowed("GET", "/NOT_A_BUCKET/k", APP, {}) == "*"
