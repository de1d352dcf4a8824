"""The container image that ./dev image makes, run as its settings say, and the hosts of deploy/compose.yaml."""

import os
import re
import ssl
import subprocess
import sys

import pytest
import yaml
from helpers.certificates import Authority
from helpers.errors import error_of
from helpers.images import Container, Image
from helpers.network import Network
from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY
from helpers.sessions import of_pod
from helpers.web_identity import ISSUER_FLAGS, Provider, served
from helpers.wire import eventually

SECRET = "a-secret-of-the-cluster-for-tests"

pytestmark = [pytest.mark.full, pytest.mark.skipif(os.geteuid() != 0, reason="needs namespaces")]


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    return Image(tmp_path_factory.mktemp("image"))


@pytest.mark.soak
def test_it_runs_by_itself_and_its_health_check_tells(image, tmp_path):
    check = image.config["Healthcheck"]["Test"]
    assert check[:2] == ["CMD", *image.config["Entrypoint"]]
    root = {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
    network = Network(1)
    container = Container(tmp_path / "log", image.command(tmp_path / "data", image.config["Cmd"]), root)
    container.address = network.address(0)
    try:
        network.enter(network.names[0])
        container.start()
        healthy = image.command(tmp_path / "other", check[2:])
        assert eventually(lambda: subprocess.run(healthy, check=False).returncode == 0, 20)
        s3 = container.client()
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="key", Body=b"body")
        container.stop()
        container.start()
        assert eventually(container.is_ready, 20)
        assert container.client().get_object(Bucket="photos", Key="key")["Body"].read() == b"body"
        container.stop()
    finally:
        container.kill9()
        network.close()


def test_the_hosts_of_the_compose_file_are_one_cluster(image, tmp_path):
    given = {"SHALE_CLUSTER_SECRET": SECRET, "SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
    given["SHALE_BUCKETS"] = "photos"
    text = (ROOT / "deploy/compose.yaml").read_text()
    compose = yaml.safe_load(re.sub(r"\$\{(\w+):[?-][^}]*\}", lambda match: given[match[1]], text))
    services = compose["services"]
    for config in services["shale1"]["configs"]:
        source = ROOT / "deploy" / compose["configs"][config["source"]]["file"]
        (image.root / config["target"].lstrip("/")).write_text(source.read_text())
    assert [service["read_only"] for service in services.values()] == [True] * 4
    network = Network(len(services))
    hosts = []
    try:
        network.enter(network.hub)
        names = "".join(f"{network.address(number)} {name}\n" for number, name in enumerate(services))
        for number, (name, service) in enumerate(services.items()):
            assert service["hostname"] == name and service["image"] == "shale:latest"
            command = image.command(tmp_path / name, service["command"], names, name)
            command = [*network.inside(number), *command]
            hosts.append(Container(tmp_path / f"{name}.log", command, service["environment"]))
            hosts[-1].address = network.address(number)
            hosts[-1].start()
        for host in hosts:
            assert eventually(host.is_ready, 60), host.log()
        hosts[1].client().put_object(Bucket="photos", Key="key", Body=bytes(3_000_000))
        hosts[2].kill9()
        assert hosts[3].client().get_object(Bucket="photos", Key="key")["ContentLength"] == 3_000_000
    finally:
        for host in hosts:
            host.kill9()
        network.close()


def test_it_trusts_the_public_certificate_authorities(image, tmp_path):
    """No test has a certificate from one, so a CA is appended to the bundle to show that the server reads it."""
    bundle = image.root / "etc/ssl/certs/ca-certificates.crt"
    public = bundle.read_text()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=public)
    assert any("ISRG Root X1" in str(certificate["subject"]) for certificate in context.get_ca_certs())
    authority, provider = Authority(tmp_path), Provider(tmp_path)
    bundle.write_text(public + authority.certificate.read_text())
    network = Network(1)
    try:
        network.enter(network.names[0])
        with served(tmp_path, *authority.give("web", 1)) as url:
            command = image.command(
                tmp_path / "data", [*image.config["Cmd"], *ISSUER_FLAGS, "--web-identity-keys", url]
            )
            container = Container(tmp_path / "log", ["env", "-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR", *command], {})
            try:
                assert eventually(container.start().is_ready, 20)
                # The token is verified first, which takes the keys; only then is the role found missing.
                assert error_of(of_pod, container, provider.token()) == (403, "AccessDenied"), container.log()
            finally:
                container.kill9()
    finally:
        bundle.write_text(public)
        network.close()


def test_settings_that_are_not_known_are_refused(tmp_path):
    (tmp_path / "Dockerfile").write_text("FROM scratch\nONBUILD x\n")
    program = ROOT / "deploy/image.py"
    command = [sys.executable, program, tmp_path / "Dockerfile", tmp_path, "name", tmp_path / "out"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode != 0 and "ONBUILD" in done.stderr


def test_a_program_whose_library_would_be_missing_is_refused(tmp_path):
    (tmp_path / "own.c").write_text("int own(void) { return 0; }")
    (tmp_path / "main.c").write_text("int own(void); int main(void) { return own(); }")
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", "libown.so", "own.c"], cwd=tmp_path, check=True)
    subprocess.run(["gcc", "-o", "program", "main.c", "-L.", "-lown"], cwd=tmp_path, check=True)
    command = [ROOT / "deploy/rootfs.sh", tmp_path / "program", tmp_path / "root"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode != 0
    assert "libown.so" in result.stderr
