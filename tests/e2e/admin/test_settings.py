"""A server reads its variables and its drives' paths as they were meant, or does not start."""

import re

import pytest
from helpers.admin_api import get_json
from helpers.commands import admin, refused, run_shale
from helpers.server import NAMED_MINIO, ROOT, NotStarted
from helpers.users import s3_status


def verdict(*words, **variables):
    """What the server says about its settings. The operand `-` is refused after them, so it never starts."""
    done = run_shale(*(words or ["server"]), "-", environment=variables)
    assert done.returncode == 2
    return "accepted" if "cannot use '-'" in done.stderr else done.stderr


@pytest.mark.parametrize(
    "name", ["SHALE_ACCEPT_LOSS", "SHALE_CLUSTER_PLAIN", "MINIO_KMS_AUTO_ENCRYPTION", "MINIO_WORM"]
)
def test_a_switch_with_another_value_is_refused(name):
    for value in '"false"', "'no'", "false # only after a disaster", "none", "flase":
        assert verdict(**{name: value}) == f"shale: cannot use {name}='{value}': expected on or off\n"


def test_other_variables_of_minio_are_refused_by_name():
    kafka = {f"MINIO_NOTIFY_KAFKA_{name}": value for name, value in (("ENABLE", "on"), ("BROKERS", "127.0.0.1:1"))}
    kafka["MINIO_NOTIFY_KAFKA_TOPIC"] = "t"
    for name, good, bad in [
        ("MINIO_NOTIFY_KAFKA_TLS", "on\r", "true"),  # which MinIO reads as off
        ("MINIO_NOTIFY_KAFKA_SASL", "False", "of"),
        ("MINIO_STORAGE_CLASS_STANDARD", "ec:0\r", "EC2"),
        ("MINIO_PROMETHEUS_AUTH_TYPE", "JWT", "pubic"),
        ("MINIO_SITE_REGION", "eu-1\r", '"eu-1"'),
        ("MINIO_SCHEME", "HTTP\r", "htps"),
    ]:
        assert verdict(**kafka, **{name: good}) == "accepted"
        assert f"cannot use {name}" in verdict(**kafka, **{name: bad})


def test_a_comment_in_minios_file_of_variables_becomes_no_part_of_a_value(tmp_path):
    file = tmp_path / "variables"
    for value, is_clear in ("hunter2 # old", False), ('"hunter2" # old', False), ('"a # b"', True), ("a#b", True):
        file.write_bytes(f"\ufeff# settings\r\n\r\nMINIO_ROOT_PASSWORD={value}\r\n".encode())
        says = verdict(MINIO_CONFIG_ENV_FILE=str(file))
        assert says == "accepted" if is_clear else "line 3 may end in a comment" in says and "hunter2" not in says


def test_the_usual_spellings_take_effect(new_server, tmp_path):
    """As a shell passes on the lines of a Windows file."""
    (tmp_path / "token").write_text("t" * 32)
    settings = {"ACCEPT_LOSS": "False", "ENCRYPT_BY_DEFAULT": "YES", "LOG_LEVEL": "Warning", "MEMORY": "1GiB"}
    settings |= {"REBALANCE_DELAY": "2W", "ABORT_IDLE_UPLOADS": "90D", "REGION": "us-east-1", "ZONE": ""}
    settings |= {"ROOT_USER": "operator", "ROOT_PASSWORD": "a-password", "METRICS_TOKEN_FILE": tmp_path / "token"}
    server = new_server()
    server.environment = {f"SHALE_{name}": f"{value}\r" for name, value in settings.items()}
    assert s3_status(server.start(), "operator", "a-password") == 200
    assert "warn" in admin(server, "log-level") and "debug" in admin(server, "log-level", "DEBUG")
    (host,) = get_json(server, "/report")["hosts"]
    report = get_json(server, f"/report?host={host['id']}")["settings"]
    for line in "accept_loss: not set", "encrypt_by_default: set", f"memory_bytes: {1 << 30}", "delay_s: 1209600":
        assert line in report


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("SHALE_TLS_CERT_FILE", "did you mean SHALE_TLS_CERT?"),
        ("SHALE_TLS_CERTIFICATE", "did you mean SHALE_TLS_CERT?"),
        ("SHALE_ENCRYPT", "did you mean SHALE_ENCRYPT_BY_DEFAULT?"),
        ("SHALE_ROOT_PASWORD_FILE", "did you mean SHALE_ROOT_PASSWORD_FILE?"),
        ("SHALE_tls_cert", "did you mean SHALE_TLS_CERT?"),
        ("SHALE_PORT", "unknown variable 'SHALE_PORT'"),
        ("SHALE_ADMIN_PORT", "unknown variable 'SHALE_ADMIN_PORT'"),
        ("SHALE_BINARY", "unknown variable 'SHALE_BINARY'; correct or unset it"),
        ("\ufeffSHALE_TLS_CERT", "its name starts with a byte order mark"),
        ("SHALE_TLS_CERT ", "its name ends with a space"),
    ],
)
def test_an_unknown_variable_stops_the_start(name, message):
    for command in "server", "storaged", "doctor":
        says = verdict(command, **{name: "hunter2"})
        assert message in says and "hunter2" not in says
    assert verdict(**{name: ""}) == "accepted"


def service_variables(service):
    """What the kubelet defines for a Service with a named TCP port and a UDP port."""
    name, address = service.upper().replace("-", "_"), "10.96.0.7"
    found = {"SERVICE_HOST": address, "SERVICE_PORT": "80", "SERVICE_PORT_S3_API": "80", "PORT": f"tcp://{address}:80"}
    for port, protocol in ("80", "tcp"), ("53", "udp"):
        link = f"PORT_{port}_{protocol.upper()}"
        found |= {link: f"{protocol}://{address}:{port}", f"{link}_PROTO": protocol}
        found |= {f"{link}_PORT": port, f"{link}_ADDR": address}
    return {f"{name}_{suffix}": value for suffix, value in found.items()}


def test_variables_of_services_and_of_other_commands_are_left_alone(new_server):
    server = new_server()
    for service in "shale", "shale-admin", "shale-ldap-2", "shale-web-identity", "shale-web-identity-keys", "shaley":
        server.environment |= service_variables(service)
    others = ["ADMIN_CA", "BACKUP_PASSPHRASE_FILE", "TARGET_SECRET_KEY", "IMPORT_ACCESS_KEY", "DRIVES"]
    server.environment |= {f"SHALE_{name}": "x" for name in others}
    assert "SHALE_" not in server.start().log()


def test_every_variable_of_the_deployments_and_the_manual_is_known():
    paths = [ROOT / "README.md", ROOT / "packaging/default", ROOT / "packaging/shale.service.in"]
    paths += [path for path in (ROOT / "deploy").rglob("*") if path.is_file() and path.suffix != ".pyc"]
    paths += [path for folder in ("start", "use", "operate") for path in (ROOT / "docs" / folder).glob("*.md")]
    names = {name for path in paths for name in re.findall(r"\bSHALE_\w*[A-Z]\b", path.read_text())}
    assert len(names) > 50
    names -= set(re.findall(r'"variable": "(\w+)"', run_shale("__describe").stdout))
    assert [name for name in sorted(names) if "unknown variable" in verdict(**{name: "1"})] == []


def test_the_provisioning_file_can_read_variables_of_its_own(new_server, tmp_path):
    (tmp_path / "secret").write_text("a-secret-key")
    keys = "[{access_key: {env: SHALE_APP_KEY}, secret_key: {env: SHALE_APP_SECRET}}]"
    (tmp_path / "provision.yaml").write_text(f"users: {{app: {{policies: [readwrite], keys: {keys}}}}}")
    server = new_server(flags=["--provision", str(tmp_path / "provision.yaml")])
    variables = {"SHALE_APP_SECRET_FILE": str(tmp_path / "secret"), "SHALE_APP_KEY": "app-key"}
    server.environment = variables | {"SHALE_APP": "x"}
    with pytest.raises(NotStarted, match="unknown variable 'SHALE_APP'"):
        server.start()
    server.environment = variables
    assert s3_status(server.start(), "app-key", "a-secret-key") == 200


@pytest.mark.parametrize("name", ["d*", "d?", "d[1-4]", "d1\r", "d1\nd2", "$DRIVES"])
def test_no_drive_is_created_from_a_pattern(tmp_path, name):
    assert "its name has a control character, or a pattern" in refused(tmp_path, name, cwd=tmp_path)


def test_no_way_to_create_a_drive_takes_a_pattern(new_server, tmp_path):
    server = new_server(tmp_path / "m*/data")
    server.wrapper = NAMED_MINIO
    with pytest.raises(NotStarted, match="does not exist"):
        server.start()
    server = new_server(tmp_path / "d")
    server.environment = {"SHALE_FAST_DRIVE": f"{tmp_path}/ssd\r"}
    with pytest.raises(NotStarted, match="control character"):
        server.start()
    server.environment = {}
    assert "or a pattern" in admin(server.start(), "drives", "add", tmp_path / "e*", status=1)
    assert [*tmp_path.glob("m*"), *tmp_path.glob("ssd*"), *tmp_path.glob("e*")] == []


def test_existing_drives_open_under_any_name(new_server, tmp_path):
    folder = tmp_path / "disks [old]"
    folder.mkdir()
    server = new_server(folder / "d", ["--fast-drive", str(folder / "ssd")]).start()
    server.client().create_bucket(Bucket="kept")
    server.client().put_object(Bucket="kept", Key="a", Body=b"a" * 100_000)
    server.stop()
    server.directories, server.flags = [(folder / "d").rename(folder / "d*")], []
    server.environment = {"SHALE_FAST_DRIVE": str((folder / "ssd").rename(folder / "ssd\r"))}
    assert server.start().client().get_object(Bucket="kept", Key="a")["Body"].read() == b"a" * 100_000
    assert sorted(path.name for path in folder.iterdir()) == ["d*", "ssd\r"]
