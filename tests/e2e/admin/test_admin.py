"""The admin listener: open to people and probes of this host, closed to web pages and to strangers; MinIO's probes."""

import http.client
import json

import pytest
from helpers.admin_api import ask
from helpers.server import ACCESS_KEY, SECRET_KEY, Server
from helpers.wire import basic

pytestmark = pytest.mark.basic

KNOWN_NAME = "shale.example"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("admin")
    directories = [folder / f"d{number}" for number in range(3)]
    one = Server(directories, folder / "server.log", ["--admin-host", KNOWN_NAME]).start()
    yield one
    one.stop()


def first_drive(node):
    return json.loads(ask(node, "GET", "/drives")[1])["drives"][0]


@pytest.mark.parametrize("method, path", [
    ("GET", "/metrics"),
    ("GET", "/drives"),
    ("GET", "/cluster"),
    ("GET", "/scrub"),
    ("POST", "/scrub"),
    ("POST", "/drives/drain?id=" + 32 * "0"),
    ("OPTIONS", "/scrub"),
])  # fmt: skip
def test_a_web_page_gets_nothing(node, method, path):
    port = node.admin_port
    for headers in (
        {"Host": f"rebound.example:{port}"},
        {"Host": f"rebound.example:{port}", "Origin": f"http://rebound.example:{port}"},
        {"Origin": "http://page.example"},
        {"Origin": "null"},
        {"Sec_Fetch_Site": "cross-site"},
    ):
        status, text = ask(node, method, path, **headers)
        assert status == 403, (headers, text)
        assert "shale_" not in text and "directory" not in text


def test_people_and_probes_are_served(node):
    port = node.admin_port
    for host in ("127.0.0.1", f"localhost:{port}", "10.42.0.17:9001", "[fd00::1]:9001", f"{KNOWN_NAME}:9001"):
        for path in ("/metrics", "/drives", "/health/ready"):
            assert ask(node, "GET", path, Host=host)[0] == 200, (host, path)
    # A load balancer's own name for us must not make it take us out.
    assert ask(node, "GET", "/health/ready", Host="anything.example")[0] == 200
    assert ask(node, "HEAD", "/health/live", Host="anything.example")[0] == 200
    assert ask(node, "GET", "/drives", Origin=f"http://127.0.0.1:{port}", Sec_Fetch_Site="same-origin")[0] == 200


def test_changes_from_elsewhere_want_the_root_credentials(node):
    elsewhere = {"X_Forwarded_For": "192.0.2.7"}
    assert ask(node, "GET", "/drives", **elsewhere)[0] == 200
    for wrong in ({}, {"Authorization": basic(ACCESS_KEY, "x" * 24)}, {"Authorization": basic("x", SECRET_KEY)}):
        status, text = ask(node, "POST", "/scrub", **elsewhere, **wrong)
        assert status == 401, text
        assert "root credentials" in text
    assert ask(node, "POST", "/scrub", **elsewhere, Authorization=basic(ACCESS_KEY, SECRET_KEY))[0] == 202
    assert ask(node, "POST", "/scrub")[0] == 202


def test_a_drain_that_cannot_end_is_refused_with_the_arithmetic(node):
    drive = first_drive(node)
    status, text = ask(node, "POST", f"/drives/drain?id={drive['id']}")
    assert status == 409
    assert "needs 3 drives (2+1), but only 2 would remain in service" in json.loads(text)["error"]
    assert first_drive(node)["state"] == "ok"


@pytest.mark.parametrize(
    "path, status, quorum",
    [
        ("/minio/health/live", 200, None),
        ("/minio/health/ready", 200, None),
        ("/minio/health/cluster", 200, "X-Minio-Write-Quorum"),
        ("/minio/health/cluster/read", 200, "X-Minio-Read-Quorum"),
        ("/minio/health/cluster?maintenance=true", 412, "X-Minio-Write-Quorum"),
        ("/minio/health/cluster?maintenance=false", 200, "X-Minio-Write-Quorum"),
        ("/minio/health/other", 403, None),
        ("/minio/health/live/", 403, None),
    ],
)
def test_the_probes_of_minio(node, path, status, quorum):
    for method in ("GET", "HEAD"):
        connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=20)
        connection.request(method, path)
        answer = connection.getresponse()
        assert answer.status == status
        assert status == 403 or answer.read() == b""
        if quorum is not None:
            assert answer.headers[quorum] == "2"  # of the three voters
        connection.close()
    assert ask(node, "POST", path, port=node.port)[0] >= 400


def test_a_bucket_called_minio_has_all_its_keys(node):
    s3 = node.client()
    s3.create_bucket(Bucket="minio")
    for key in ("health/live", "health/cluster", "other"):
        s3.put_object(Bucket="minio", Key=key, Body=key.encode())
        assert s3.get_object(Bucket="minio", Key=key)["Body"].read() == key.encode()
        url = s3.generate_presigned_url("get_object", Params={"Bucket": "minio", "Key": key})
        assert ask(node, "GET", url.removeprefix(node.url), port=node.port) == (200, key)


def test_one_host_is_the_smallest_cluster(node):
    answer = json.loads(ask(node, "GET", "/cluster")[1])
    assert [(host["state"], host["leads"], host["trouble"]) for host in answer["hosts"]] == [("here", True, None)]
    assert answer["data"] == {
        "degraded_blocks": 0, "unreadable_blocks": 0, "repairing_volumes": 0, "seconds_left": None,
    }  # fmt: skip
