"""`shale bench`: every operation, its forms of output, and that nothing stays behind."""

import json
import os
import subprocess
import xml.etree.ElementTree

import pytest
from helpers.certificates import Authority
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY

ALL = ["put", "get", "stat", "list", "mixed", "multipart", "delete"]


def bench(*arguments, status=0, secret=SECRET_KEY):
    names = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "SHALE_"))}
    environment = names | {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": secret}
    command = [BINARY, "bench", "--seconds", "1", "--connections", "4", *arguments]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode == status, done
    return done.stdout if status == 0 else done.stderr


def test_every_operation(server, s3, tmp_path):
    picture = tmp_path / "picture.svg"
    flags = ["--json", "--size", "5MiB", "--parts", "2", "--threads", "2", "--svg", str(picture)]
    results = json.loads(bench(*flags, "--operations", ",".join(ALL), server.url))
    assert [one["operation"] for one in results] == ALL
    for one in results:
        assert one["requests"] > 0 and one["errors"] == 0, one
        assert 0 < one["p50_ms"] <= one["p90_ms"] <= one["p99_ms"] <= one["max_ms"] < 60_000
    assert results[0]["megabytes_per_second"] == pytest.approx(results[0]["per_second"] * 5 * 1.048576, rel=0.01)
    assert xml.etree.ElementTree.parse(picture).getroot().tag.endswith("svg")
    assert "shale-bench" not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def test_a_bucket_that_is_there_keeps_what_it_has(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="mine", Body=b"mine")
    says = bench("--bucket", bucket, "--size", "100", server.url)
    assert says.splitlines()[0].split()[:3] == ["OPERATION", "REQUESTS", "ERRORS"]
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["mine"]


def test_a_rate_holds_for_all_connections_together(server):
    (result,) = json.loads(bench("--json", "--operations", "put", "--size", "10", "--rate", "10", server.url))
    assert 0 < result["requests"] <= 10
    assert "an integer from 1 to" in bench("--rate", "0", server.url, status=2)


def test_what_goes_wrong_is_said(server):
    assert "status 403; check AWS_ACCESS_KEY_ID" in bench(server.url, status=2, secret="x" * 20)
    assert "connect to" in bench("http://127.0.0.1:1", status=2)
    assert "https://HOST:PORT" in bench("ftp://127.0.0.1", status=2)
    assert "no objects to read" in bench("--operations", "get", server.url, status=1)
    assert "put,get,stat" in bench("--operations", "putt", status=2)
    assert "4KiB" in bench("--size", "4kx", status=2)
    assert "at least 5 MiB" in bench("--operations", "multipart", server.url, status=1)


def test_https_verifies_the_server(new_server, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.give("s3", 1)
    server = new_server(flags=["--tls-cert", str(certificate), "--tls-key", str(key)]).start()
    url, ca = f"https://127.0.0.1:{server.port}", str(authority.certificate)
    results = json.loads(bench("--json", "--operations", "put,get", "--ca", ca, url))
    assert all(one["requests"] > 0 and one["errors"] == 0 for one in results)
    assert "certificate" in bench(url, status=2)
    assert "no valid certificate" in bench("--ca", str(key), url, status=2)
    assert "use https://" in bench("--ca", ca, f"http://127.0.0.1:{server.port}", status=2)


def test_connections_are_divided_among_hosts(server, new_server):
    """One that is down fails its share."""
    gone = new_server().start()
    gone.stop()
    assert "shale: request failed" in bench("--operations", "put", server.url, gone.url, status=1)
    results = json.loads(bench("--json", "--operations", "put,get", server.url, server.url))
    assert [one["errors"] for one in results] == [0, 0]


def test_a_chart_that_cannot_be_written_fails_the_run(server, tmp_path):
    chart = tmp_path / "missing/chart.svg"
    says = bench("--operations", "put", "--rate", "10", "--svg", chart, server.url, status=1)
    assert f"cannot write {chart}: No such file or directory" in says
