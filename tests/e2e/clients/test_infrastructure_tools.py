"""OpenTofu with the AWS provider, and Ansible's amazon.aws collection, on three hosts."""

import http.server
import json
import subprocess
import sys
import threading

import pytest
from helpers.cluster import Cluster
from helpers.objects import bucket_names
from helpers.programs import PREFIX, program
from helpers.provisioning import apply
from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.apps]

DATA = ROOT / "tests/data/infrastructure"


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("tools"), 3, 1)
    try:
        yield cluster.start().hosts
    finally:
        cluster.kill9()


@pytest.fixture
def webhook():
    """Its URL, and the bodies that it has received."""
    bodies = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            bodies.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.send_response(204)
            self.end_headers()

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/", bodies
        server.shutdown()


def run(command, host, home, **variables):
    """With a home of its own, and with every AWS service at `host`."""
    environment = {
        "PATH": "/usr/bin:/bin",
        "LANG": "C.UTF-8",
        "HOME": home,
        "AWS_ACCESS_KEY_ID": ACCESS_KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
        "AWS_ENDPOINT_URL": host.url,
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    done = subprocess.run(
        command, cwd=home, env=environment | variables, input="", capture_output=True, text=True, timeout=900
    )
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-8000:]
    return done.stdout


def test_opentofu_applies_every_sub_resource_and_then_plans_no_change(hosts, webhook, tmp_path):
    url, events = webhook
    apply(hosts[0], tmp_path, json.dumps({"kms_keys": ["records"], "targets": {"hook": {"url": url}}}))
    (tmp_path / "main.tf").write_text((DATA / "main.tf").read_text())
    mirror = f'provider_installation {{\n  filesystem_mirror {{\n    path = "{PREFIX}/plugins"\n  }}\n}}\n'
    (tmp_path / "tofurc").write_text("disable_checkpoint = true\n" + mirror)

    def tofu(host, *words):
        variables = {"TF_CLI_CONFIG_FILE": tmp_path / "tofurc", "CHECKPOINT_DISABLE": "1", "TF_VAR_endpoint": host.url}
        return run([program("tofu"), *words, "-no-color", "-input=false"], host, tmp_path, **variables)

    tofu(hosts[0], "init")
    tofu(hosts[0], "apply", "-auto-approve")
    s3 = hosts[2].client()
    assert len(s3.get_bucket_lifecycle_configuration(Bucket="records")["Rules"]) == 4
    assert s3.get_bucket_website(Bucket="site")["IndexDocument"] == {"Suffix": "index.html"}
    assert s3.put_object(Bucket="site", Key="in/a.jpg")["ServerSideEncryption"] == "AES256"
    assert eventually(lambda: any("in/a.jpg" in body for body in events), 60)
    assert "No changes." in tofu(hosts[1], "plan", "-detailed-exitcode")
    tofu(hosts[2], "destroy", "-auto-approve")
    assert not {"records", "site"} & set(bucket_names(hosts[0]))


def test_ansible_manages_buckets_and_objects_at_its_defaults(hosts, tmp_path):
    (tmp_path / "source.txt").write_text("a file\n")
    variables = {"first": hosts[0].url, "second": hosts[1].url, "folder": str(tmp_path)}
    variables["ansible_python_interpreter"] = sys.executable  # which has boto3
    command = ["ansible-playbook", "--inventory", "localhost,", "--extra-vars", json.dumps(variables)]
    run([*command, DATA / "playbook.yaml"], hosts[0], tmp_path, ANSIBLE_REMOTE_TEMP=tmp_path / "tmp")
    assert (tmp_path / "copy.txt").read_text() == "a file\n"
    s3 = hosts[2].client()
    assert [one["Key"] for one in s3.list_objects_v2(Bucket="configured")["Contents"]] == ["copied.txt", "folder/"]
    assert s3.get_bucket_versioning(Bucket="configured")["Status"] == "Enabled"
    assert "plain" not in bucket_names(hosts[2])
