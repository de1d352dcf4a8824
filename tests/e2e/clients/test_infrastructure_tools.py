"""OpenTofu with the AWS provider, and Ansible's amazon.aws collection."""

import http.server
import json
import re
import subprocess
import sys
import threading

import pytest
from helpers.accounts import Caller, Team
from helpers.cluster import Cluster
from helpers.errors import DENIED, error_of
from helpers.names import DOMAIN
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
        # The names that S3 Control derives from the account need no DNS, and no request goes elsewhere.
        "HTTP_PROXY": host.url,
        "HTTPS_PROXY": host.url,
        "NO_PROXY": "127.0.0.1",
    }
    done = subprocess.run(
        command, cwd=home, env=environment | variables, input="", capture_output=True, text=True, timeout=900
    )
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-8000:]
    return done.stdout


def keys_of(caller):
    return {"AWS_ACCESS_KEY_ID": caller.access_key, "AWS_SECRET_ACCESS_KEY": caller.secret_key}


def opentofu(folder, configuration, **variables):
    """Returns tofu(host, *words)."""
    (folder / "main.tf").write_text((DATA / configuration).read_text())
    mirror = f'provider_installation {{\n  filesystem_mirror {{\n    path = "{PREFIX}/plugins"\n  }}\n}}\n'
    (folder / "tofurc").write_text("disable_checkpoint = true\n" + mirror)
    variables |= {"TF_CLI_CONFIG_FILE": folder / "tofurc", "CHECKPOINT_DISABLE": "1", "TF_INPUT": "0", "GOGC": "400"}

    def tofu(host, *words):
        endpoints = {"TF_VAR_endpoint": host.url, "TF_VAR_control_endpoint": f"http://{DOMAIN}:{host.port}"}
        return run([program("tofu"), *words, "-no-color"], host, folder, **variables, **endpoints)

    return tofu


def playbook(name, host, folder, variables, *words, **environment):
    variables = variables | {"ansible_python_interpreter": sys.executable}  # which has boto3
    command = ["ansible-playbook", "--inventory", "localhost,", "--extra-vars", json.dumps(variables), *words]
    return run([*command, DATA / name], host, folder, ANSIBLE_REMOTE_TEMP=folder / "tmp", **environment)


def names_in(iam):
    users, groups, roles = iam.list_users()["Users"], iam.list_groups()["Groups"], iam.list_roles()["Roles"]
    policies = iam.list_policies(Scope="Local")["Policies"]
    return {one["Arn"].rpartition("/")[2] for one in users + groups + roles + policies}


def test_opentofu_applies_every_sub_resource_and_then_plans_no_change(hosts, webhook, tmp_path):
    url, events = webhook
    apply(hosts[0], tmp_path, json.dumps({"kms_keys": ["records"], "targets": {"hook": {"url": url}}}))
    tofu = opentofu(tmp_path, "main.tf")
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
    playbook("playbook.yaml", hosts[0], tmp_path, variables)
    assert (tmp_path / "copy.txt").read_text() == "a file\n"
    s3 = hosts[2].client()
    assert [one["Key"] for one in s3.list_objects_v2(Bucket="configured")["Contents"]] == ["copied.txt", "folder/"]
    assert s3.get_bucket_versioning(Bucket="configured")["Status"] == "Enabled"
    assert "plain" not in bucket_names(hosts[2])


@pytest.mark.parametrize("who", ["team", "root"])
def test_opentofu_manages_an_account_as_it_does_at_amazon(new_server, tmp_path, who):
    host = new_server().start()
    owner = Team(host, "shop").admin if who == "team" else Caller(host, ACCESS_KEY, SECRET_KEY)
    iam, s3 = owner.client("iam"), owner.client("s3")
    before = names_in(iam)
    tofu = opentofu(tmp_path, "iam.tf", **keys_of(owner))
    tofu(host, "init")
    for changed in "false", "true":
        tofu(host, "apply", "-auto-approve", f"-var=changed={changed}")
        assert "No changes." in tofu(host, "plan", "-detailed-exitcode", f"-var=changed={changed}")

    assert names_in(iam) - before == {"app", "writers", "auditor", "write-orders"}
    tags = s3.get_bucket_tagging(Bucket="orders")["TagSet"]
    assert {tag["Key"]: tag["Value"] for tag in tags} == {"stage": "live", "managed-by": "OpenTofu"}
    outputs = json.loads((tmp_path / "terraform.tfstate").read_text())["outputs"]
    app = Caller(host, *outputs["key"]["value"])
    app.client("s3").put_object(Bucket="orders", Key="k", Body=b"x")
    auditor = app.assume(outputs["role"]["value"], DurationSeconds=7200).client("s3")
    assert auditor.get_object(Bucket="orders", Key="k")["Body"].read() == b"x"
    assert error_of(auditor.get_object, Bucket="orders", Key="private/k") == DENIED
    assert error_of(auditor.delete_object, Bucket="orders", Key="k") == DENIED
    app.client("s3").delete_object(Bucket="orders", Key="k")

    tofu(host, "destroy", "-auto-approve", "-var=changed=true")
    assert (names_in(iam), s3.list_buckets()["Buckets"]) == (before, [])


def test_the_iam_modules_of_ansible_are_idempotent(new_server, tmp_path):
    host = new_server().start()
    shop = Team(host, "shop")

    environment = {"AWS_URL": host.url, "AWS_REGION": "us-east-1"} | keys_of(shop.admin)

    def changes(tag, rights):
        variables = {"account": shop.arn("root"), "rights": rights}
        out = playbook("iam.yaml", host, tmp_path, variables, "--tags", tag, **environment)
        return int(re.search(r"changed=(\d+)", out)[1])

    assert [changes("present", rights) for rights in ("listing", "listing", "reading")] == [5, 0, 1]
    assert names_in(shop.iam) == {"admin", "app", "readers", "auditor", "data"}
    versions = shop.iam.list_policy_versions(PolicyArn=shop.arn("policy/data"))["Versions"]
    assert [version["VersionId"] for version in versions] == ["v2"]
    assert [changes("absent", "reading") for _ in range(2)] == [4, 0]
    assert names_in(shop.iam) == {"admin"}
