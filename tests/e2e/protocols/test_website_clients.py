"""Websites with real clients on three hosts, behind a proxy, over HTTPS and during an upgrade."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from helpers.certificates import Authority
from helpers.clients import Aws, S3cmd, curl
from helpers.cluster import Cluster
from helpers.proxies import Endpoint, nginx, reserved_port
from helpers.server import ROOT
from helpers.websites import INDEX, Site, website_endpoint
from helpers.wire import send_unsigned

pytestmark = pytest.mark.full

MANUAL = (ROOT / "docs/use/websites.md").read_text()
LISTENER = ["--website-address", "127.0.0.1:0"]


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    flags = [*LISTENER, "--website-domain", "sites.example.org", "--default-ownership", "ObjectWriter"]
    cluster = Cluster(tmp_path_factory.mktemp("websites"), 3, 1, [*flags, "--trusted-proxy", "127.0.0.1"])
    try:
        yield cluster.start().hosts
    finally:
        cluster.kill9()


def visit(host, bucket, path):
    response = send_unsigned(website_endpoint(host), "GET", path, {"Host": f"{bucket}.sites.example.org"})
    return response.status, response.headers["Location"] or response.body.decode()


def test_the_manual_works_with_the_aws_cli_and_nginx(hosts, tmp_path):
    environment = Aws(hosts[0], tmp_path).environment
    environment["PATH"] = f"{Path(sys.executable).parent}:{environment['PATH']}"
    address = f":{website_endpoint(hosts[1]).port}"

    def run(script):
        command = ["bash", "-ec", script.replace(":9002", address)]
        return subprocess.check_output(command, cwd=tmp_path, env=environment, text=True, timeout=300)

    create, add_rules = re.findall(r"```sh\n(.*?)```", MANUAL, re.S)
    assert run(create).endswith("<h1>Hello</h1>\n")
    for host in hosts:
        assert [visit(host, "blog", path) for path in ("/", "/a")] == [
            (200, "<h1>Hello</h1>\n"),
            (404, "<h1>Not found</h1>\n"),
        ]
    run(add_rules)
    block = re.search(r"```nginx\n(.*?)```", MANUAL, re.S)[1].replace(":9002", address)
    with reserved_port() as port, nginx(tmp_path, block.replace("listen 80", f"listen 127.0.0.1:{port}"), port):
        response = send_unsigned(Endpoint(port), "GET", "/users/7", {"Host": "blog.sites.example.org"})
    assert (response.status, response.headers["Location"]) == (302, "http://blog.sites.example.org/#!/users/7")


@pytest.mark.parametrize("signature", [[], ["--signature-v2"]], ids=["v4", "v2"])
def test_s3cmd_publishes_a_site_with_acls(hosts, tmp_path, signature):
    s3cmd, bucket = S3cmd(hosts[2], tmp_path), f"acls-{len(signature)}"
    (tmp_path / "index.html").write_text("home")
    (tmp_path / "error.html").write_text("sorry")
    s3cmd.run(*signature, "mb", f"s3://{bucket}")
    s3cmd.run(*signature, "put", "-P", tmp_path / "index.html", tmp_path / "error.html", f"s3://{bucket}/a/")
    s3cmd.run(*signature, "ws-create", "--ws-error=a/error.html", f"s3://{bucket}")
    assert b"a/error.html" in s3cmd.run(*signature, "ws-info", f"s3://{bucket}")
    hosts[1].restart()
    for host in hosts:
        assert send_unsigned(host, "GET", f"/{bucket}/a/index.html").body == b"home"
        assert [visit(host, bucket, path) for path in ("/a", "/a/", "/b")] == [
            (302, "/a/"),
            (200, "home"),
            (403, "sorry"),
        ]
    s3cmd.run(*signature, "ws-delete", f"s3://{bucket}")
    assert [visit(host, bucket, "/a/")[0] for host in hosts] == [404] * 3


def test_the_website_listener_has_a_certificate_of_its_own(new_server, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.give("websites", 2)
    server = new_server(
        flags=[*LISTENER, "--website-tls-cert", str(certificate), "--website-tls-key", str(key)]
    ).start()
    rules = [{"Condition": {"KeyPrefixEquals": "old"}, "Redirect": {"ReplaceKeyWith": "new"}}]
    site = Site(server, server.client(), INDEX | {"RoutingRules": rules}, ["index.html"])
    url, options = (
        f"https://127.0.0.1:{site.endpoint.port}",
        ["--cacert", authority.certificate, "-H", f"Host: {site.bucket}"],
    )
    assert curl(f"{url}/", *options) == (200, "index.html")
    assert f"Location: https://{site.bucket}/new\r\n" in curl(f"{url}/old", "-i", *options)[1]
