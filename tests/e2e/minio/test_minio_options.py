"""MinIO's flags and variables, as docs/reference/configuration.md describes them."""

import base64
import json
import os
import re
import socket
import ssl
import subprocess

import pytest
from helpers.certificates import Authority
from helpers.console_client import send
from helpers.receivers import SECONDS, Webhook, key_of, records_of
from helpers.server import BINARY, NAMED_MINIO, ROOT, NotStarted
from helpers.users import WITHOUT_VARIABLES, s3_status
from helpers.wire import eventually

pytestmark = pytest.mark.full
MASTER_KEY = "my-key:" + base64.b64encode(bytes(range(32))).decode()


def started(new_server, variables, flags=()):
    server = new_server(flags=flags)
    server.environment = variables
    return server.start()


def anonymous(server, path, method="GET", **headers):
    return send(server.port, method, path, headers=headers).status


def test_automatic_encryption_leaves_no_plaintext(new_server, tmp_path):
    (tmp_path / "key").write_text(MASTER_KEY)
    variables = {"MINIO_KMS_AUTO_ENCRYPTION": "on", "MINIO_KMS_SECRET_KEY_FILE": str(tmp_path / "key")}
    server = started(new_server, variables | {"MINIO_DEFAULT_BUCKETS": "app"})
    s3, text = server.client(), b"plain as day "
    s3.put_object(Bucket="app", Key="small", Body=text)
    s3.put_object(Bucket="app", Key="large", Body=10_000 * text)
    s3.copy_object(Bucket="app", Key="copy", CopySource="app/large")
    upload = {"Bucket": "app", "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=10_000 * text)["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    for key in ("small", "large", "copy", "parts"):
        found = s3.get_object(Bucket="app", Key=key)
        assert (found["ServerSideEncryption"], found["Body"].read(len(text))) == ("AES256", text)
    server.stop()
    assert subprocess.run(["grep", "-rqF", text, server.directories[0]], check=False).returncode == 1
    assert "no effect" not in server.log()


def test_the_policy_of_a_default_bucket_is_set_once(new_server):
    server = started(new_server, {"MINIO_DEFAULT_BUCKETS": "closed, shown:download;open:public other:none"})
    assert [anonymous(server, f"/{name}") for name in ("closed", "shown", "open", "other")] == [403, 200, 200, 403]
    assert [anonymous(server, f"/{name}/key", "DELETE") for name in ("shown", "open")] == [403, 204]
    server.client().delete_bucket_policy(Bucket="shown")
    assert anonymous(server.restart(), "/shown") == 403


def test_a_webhook_gets_its_events_and_its_token(new_server, tmp_path):
    (tmp_path / "token").write_text("a-token\n")
    with Webhook() as hook:
        variables = {"ENABLE_MAIN": "on", "ENDPOINT_MAIN": hook.url, "AUTH_TOKEN_MAIN_FILE": str(tmp_path / "token")}
        variables |= {"ENABLE": "on", "ENDPOINT": hook.url, "ENABLE_IDLE": "off", "ENDPOINT_IDLE": hook.url}
        server = started(new_server, {f"MINIO_NOTIFY_WEBHOOK_{name}": value for name, value in variables.items()})
        assert [one["name"] for one in json.loads(server.admin("/targets")[1])["targets"]] == ["MAIN", "_"]
        s3 = server.client()
        s3.create_bucket(Bucket="app")
        rule = {"QueueArn": "arn:minio:sqs::MAIN:webhook", "Events": ["s3:ObjectCreated:*"]}
        s3.put_bucket_notification_configuration(
            Bucket="app", NotificationConfiguration={"QueueConfigurations": [rule]}
        )
        s3.put_object(Bucket="app", Key="key", Body=b"")
        assert eventually(lambda: hook.requests, SECONDS)
        assert [key_of(record) for record in records_of([hook.requests[0].body])] == ["key"]
        assert hook.requests[0].headers["Authorization"] == "Bearer a-token"


def test_the_query_of_a_brokers_url_draws_a_warning(new_server):
    variables = {"ENABLE_B": "on", "URL_B": "amqp://ann:hunter2@127.0.0.1:1?heartbeat=5", "EXCHANGE_B": "events"}
    server = started(new_server, {f"MINIO_NOTIFY_AMQP_{name}": value for name, value in variables.items()})
    assert [one["name"] for one in json.loads(server.admin("/targets")[1])["targets"]] == ["B.amqp"]
    assert "query of MINIO_NOTIFY_AMQP_URL_B" in server.log()
    assert "hunter2" not in server.log()


def test_shales_settings_win_and_the_rest_is_named_without_values(new_server, tmp_path):
    (tmp_path / "env").write_text("# a comment\rexport MINIO_DOMAIN='store.test'\r\n\nMINIO_SUBNET_API_KEY=hunter2\n")
    variables = {"MINIO_CONFIG_ENV_FILE": str(tmp_path / "env"), "MINIO_DOMAIN": "overridden.test"}
    variables |= {"SHALE_REGION": "us-east-1", "MINIO_SITE_REGION": "hunter2", "MINIO_ADDRESS": "hunter2"}
    variables |= {"MINIO_DEFAULT_BUCKETS": "app:download", "MINIO_UPDATE_FILE": "hunter2", "MINIO_EMPTY": ""}
    server = started(new_server, variables, ["--quiet", "--json"])
    server.client().put_object(Bucket="app", Key="key", Body=b"")
    assert anonymous(server, "/key", Host="app.store.test") == 200
    (warning,) = [line for line in server.log().splitlines() if "variables of MinIO" in line]
    named = {"MINIO_SUBNET_API_KEY", "MINIO_SITE_REGION", "MINIO_ADDRESS", "MINIO_UPDATE_FILE"}
    assert set(warning.rpartition(":")[2].split()) == named
    assert "hunter2" not in server.log() and "--json is a flag" in server.log()
    (audit_record,) = [line for line in server.log().splitlines() if " info " in line]  # no level hides these
    assert "admin: change caller=provision" in audit_record


def test_the_older_names_of_the_root_credentials(new_server):
    server = new_server()
    server.wrapper = WITHOUT_VARIABLES
    server.environment = {"MINIO_ACCESS_KEY": "older-user", "MINIO_SECRET_KEY": "older-password"}
    assert s3_status(server.start(), "older-user", "older-password") == 200


def test_the_parity_of_the_standard_class_spans_all_drives(new_server, tmp_path):
    server = new_server([tmp_path / "d{1...4}"])
    server.environment = {"MINIO_STORAGE_CLASS_STANDARD": "EC:1"}
    assert "3+1" in server.start().admin("/redundancy")[1]


def test_the_console_shares_the_port_of_the_admin_listener(new_server):
    server = new_server().start()
    server.flags = ["--console-address", f"localhost:{server.admin_port}"]
    assert send(server.restart().admin_port, "GET", "/").headers["Location"] == "console/"


def test_a_directory_of_certificates_turns_https_on(new_server, tmp_path):
    authority = Authority(tmp_path)
    for path, name in zip(authority.give("server", 1), ("public.crt", "private.key"), strict=True):
        path.rename(tmp_path / name)
    server = new_server(flags=["--certs-dir", str(tmp_path)])
    server.ca, server.environment = authority.certificate, {"MINIO_SCHEME": "https"}
    server.start(ready=False).client().list_buckets()
    assert server.scheme == "https" and "console: https://" in server.log_path.with_suffix(".out").read_text()


@pytest.mark.parametrize(
    "name, value, says",
    [
        ("MINIO_KMS_KES_ENDPOINT", "hunter2", "cannot use MINIO_KMS_KES_ENDPOINT: "),
        ("MINIO_KMS_MASTER_KEY_FILE", "hunter2", "cannot use MINIO_KMS_MASTER_KEY_FILE: "),
        ("MINIO_KMS_AUTO_ENCRYPTION_FILE", "hunter2", "cannot read the file named by"),
        ("MINIO_IDENTITY_PLUGIN_URL", "hunter2", "kind of sign-in"),
        ("MINIO_API_ROOT_ACCESS", "off \r", "root cannot be disabled"),
        ("MINIO_IDENTITY_TLS_ENABLE", "on", "client certificates"),
        ("MINIO_POLICY_PLUGIN_URL", "hunter2", "external authorization"),
        ("MINIO_API_ROOT_ACCESS", "off", "root cannot be disabled"),
        ("MINIO_SCHEME", "https", "there is no certificate"),
        ("MINIO_CONFIG_ENV_FILE", "/", "cannot read the file named by"),
        ("MINIO_NOTIFY_WEBHOOK_ENABLE_A", "on", "without MINIO_NOTIFY_WEBHOOK_ENDPOINT_A"),
        ("MINIO_DEFAULT_BUCKETS", "app:everyone", "expected none, read, download, upload or public"),
        ("MINIO_DEFAULT_BUCKETS", "Not_A_Bucket", "Not_A_Bucket"),
        ("MINIO_REGION", "a/b", "cannot use MINIO_REGION"),
    ],
)
def test_what_cannot_be_honoured_stops_the_start(tmp_path, name, value, says):
    command = [BINARY, "server", "--address", "127.0.0.1:0", "--admin-address", "127.0.0.1:0", tmp_path / "drive"]
    done = subprocess.run(command, env={name: value}, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode in (1, 2) and says in done.stderr and "hunter2" not in done.stderr, done
    assert os.listdir(tmp_path) == []


@pytest.mark.parametrize(
    "arguments, variables, says",
    [
        ("gateway s3", {}, "only the command `minio server`"),
        ("server", {}, "without a directory"),
        ("server http://127.0.0.{1...4}/data", {}, "which URL is this host's"),
        ("server http://127.0.0.1:900{1...4}/data", {}, "which URL is this host's"),
        ("server http://127.0.0.1:900{0...3}/data", {}, "without a secret"),
        ("server https://127.0.0.1:900{0...3}/data", {}, "there is no certificate"),
        ("server http://node{1...4}/data data", {}, "only URLs such as"),
        ("server http://node{1...4}/", {}, "only URLs such as"),
        ("server http://node{1...4}:65500/data", {}, "only URLs such as"),
        ("server http:///data", {}, "only URLs such as"),
        ("server http://node{1...129}/data", {}, "at most 128 hosts"),
        ("server http://node{1...2}/data{1...65}", {}, "64 directories each"),
        ("server data", {"MINIO_DISTRIBUTED_MODE_ENABLED": "yes"}, "no hosts are named"),
        ("server data", {"MINIO_ROOT_USER": "alone"}, "cannot use the root credentials"),
    ],
)
def test_the_minio_command_refuses(tmp_path, arguments, variables, says):
    command = ["minio", *arguments.split()]
    done = subprocess.run(
        command, executable=BINARY, env=variables, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 2 and says in done.stderr and os.listdir(tmp_path) == [], done


def test_subdirectories_have_the_certificates_of_further_names(new_server, tmp_path):
    authority, certs = Authority(tmp_path), tmp_path / "certs"

    def install(folder, serial, name):
        (certs / folder).mkdir(exist_ok=True)
        pair = authority.give("new", serial, name_of_host=name)
        for path, file in zip(pair, ("public.crt", "private.key"), strict=True):
            path.rename(certs / folder / file)

    def serial_for(name):
        context = ssl.create_default_context(cafile=authority.certificate)
        context.check_hostname = False
        with context.wrap_socket(socket.create_connection(("127.0.0.1", server.port)), server_hostname=name) as tls:
            return int(tls.getpeercert()["serialNumber"], 16)

    names = {".": "main.test", "one": "s3.test", "two": "*.s3.test", "broken": "broken.test", "CAs": "ca.test"}
    for serial, (folder, name) in enumerate(names.items(), 1):
        install(folder, serial, name)
    (certs / "broken/private.key").write_text("no key")
    server = new_server(flags=["--certs-dir", str(certs)])
    server.ca = authority.certificate
    server.start(ready=False)
    expected = {None: 1, "main.test": 1, "S3.test": 2, "app.s3.test": 3, "broken.test": 1, "ca.test": 1}
    assert {name: serial_for(name) for name in expected} == expected
    assert "broken/private.key" in server.log()
    install("one", 6, "s3.test")
    install("broken", 7, "broken.test")
    assert eventually(lambda: [serial_for(name) for name in ("s3.test", "broken.test", None)] == [6, 7, 1], SECONDS)


def documented_flags(effect):
    (row,) = re.findall(rf"^\| (`--.*) \| {effect} \|$", (ROOT / "docs/reference/import.md").read_text(), re.M)
    return re.findall("--[a-z-]+", row)


def test_every_flag_of_minio_works_or_is_named(new_server):
    ignored, switches = (
        documented_flags("None, with a warning."),
        {"--json", "--anonymous", "--no-compat", "--log-compress"},
    )
    server = new_server(flags=[word for flag in ignored for word in ([flag] if flag in switches else [flag, "1"])])
    server.wrapper = [word.replace('"$@"', '"$1" --compat -idle-timeout=1s "${@:2}"') for word in NAMED_MINIO]
    log = server.start().log()
    assert set(re.findall("(--[a-z-]+) is a flag of MinIO", log)) == set(ignored)
    for output in (log, server.log_path.with_suffix(".out").read_text()):
        assert f"API: {server.url}\n" in output
    server.stop()
    for flag in documented_flags("Refused."):
        server.flags = [flag, "value"]
        with pytest.raises(NotStarted, match=f"cannot use {flag}: "):
            server.start()


def test_an_audit_webhook_gets_batches_and_unsupported_settings_are_named(new_server):
    with Webhook() as hook:
        variables = {"ENABLE_A": "on", "ENDPOINT_A": hook.url, "BATCH_SIZE_A": "5", "AUTH_TOKEN_A": "hunter2"}
        variables["MAX_RETRY_A"] = "hunter2"
        hook.responds.clear()  # so that records collect
        server = started(new_server, {f"MINIO_AUDIT_WEBHOOK_{name}": value for name, value in variables.items()})
        for number in range(30):
            anonymous(server, f"/app/{number}")
        hook.responds.set()
        server.stop()
    batches = [[json.loads(line) for line in one.body.splitlines()] for one in hook.requests]
    assert max(map(len, batches)) == 5
    assert sorted(int(one["api"]["object"]) for batch in batches for one in batch) == list(range(30))
    assert "MINIO_AUDIT_WEBHOOK_MAX_RETRY_A" in server.log()
    assert "hunter2" not in server.log()
