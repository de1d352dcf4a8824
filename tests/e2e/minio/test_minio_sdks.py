"""MinIO's SDKs get the same results from MinIO and Shale, with a region that they are not told, a domain and TLS."""

import os
import subprocess
import sys

import pytest
from helpers.certificates import Authority
from helpers.minio_process import KEYS, running_minio
from helpers.server import ACCESS_KEY, NAMED_MINIO, ROOT, SECRET_KEY, Server

pytestmark = [pytest.mark.full, pytest.mark.sdks]

SOURCES, INSTALLED = ROOT / "tests/sdks", ROOT / "build/sdks"
SETTINGS = {"MINIO_SITE_REGION": "eu-central-1", "MINIO_DOMAIN": "s3.test"}
KNOWN_DIFFERENCES = {"snowball": "NotImplemented"}


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("sdks"))


@pytest.fixture(scope="module")
def servers(authority):
    """The port and the keys of each."""
    folder, certs = authority.folder, authority.folder / ".minio/certs"
    (certs / "buckets").mkdir(parents=True)
    for serial, (place, name) in enumerate({".": "s3.test", "buckets": "*.s3.test"}.items(), 1):
        # MinIO skips a further certificate that names an address.
        pair = authority.give("new", serial, name_of_host=name, address="127.0.0.1" if place == "." else None)
        for path, file in zip(pair, ("public.crt", "private.key"), strict=True):
            path.rename(certs / place / file)
    shale = Server(folder / "drive", folder / "shale.log", ["--certs-dir", str(certs)])
    shale.wrapper, shale.environment, shale.ca = NAMED_MINIO, SETTINGS, authority.certificate
    with running_minio(folder, ca=authority.certificate, **SETTINGS) as minio:
        shale.start(ready=False)
        yield [minio.url.rpartition(":")[2], *KEYS], [str(shale.port), ACCESS_KEY, SECRET_KEY]
        shale.kill9()


@pytest.mark.parametrize("style", ["path", "virtual"])
@pytest.mark.parametrize("language", ["python", "javascript", "java"])
def test_both_servers_give_the_same_results(servers, authority, tmp_path, language, style):
    bucket = f"{language}-{style}"
    (tmp_path / "hosts").write_text(f"127.0.0.1 s3.test missing.s3.test {bucket}.s3.test {bucket}-other.s3.test\n")
    java = ["java", "-XX:TieredStopAtLevel=1", f"-Djdk.net.hosts.file={tmp_path}/hosts"]
    command = {
        "python": [sys.executable, "-B", SOURCES / "python_client.py"],
        "javascript": ["node", SOURCES / "node_client.cjs"],
        "java": [*java, "-cp", (INSTALLED / "classpath").read_text(), SOURCES / "JavaClient.java"],
    }[language]
    variables = {
        "PATH": os.environ["PATH"],
        "PYTHONPATH": INSTALLED / "python",
        "NODE_PATH": INSTALLED / "node_modules",
    }
    variables |= dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"), authority.certificate)

    def outcomes(server):
        output = subprocess.check_output([*command, *server, bucket, style], env=variables, text=True, timeout=300)
        return dict(line.split(": ", 1) for line in output.splitlines())

    expected, found = map(outcomes, servers)
    assert expected["get"] == "ell", expected
    assert found == {step: KNOWN_DIFFERENCES.get(step, outcome) for step, outcome in expected.items()}
