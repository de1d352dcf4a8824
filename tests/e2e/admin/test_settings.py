"""A server reads its variables and its drives' paths as they were meant, or does not start."""

import re

import pytest
from helpers.admin_api import get_json
from helpers.certificates import Authority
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


def test_minios_file_of_variables_takes_effect_or_stops_the_start(tmp_path):
    """The file sets a variable that is refused, which shows that it was read."""
    file = tmp_path / "variables"
    for line in "export\tMINIO_WORM=on", "export  MINIO_WORM = on", "\ufeffMINIO_WORM=on\r\n\r\n":
        file.write_bytes(line.encode())
        assert "no global write protection" in verdict(MINIO_CONFIG_ENV_FILE=f"{file}\r"), line
    for line in "set MINIO_WORM=on", "$env:MINIO_WORM='on'", "- MINIO_WORM=on":
        file.write_text(line)
        assert "line 1 is not NAME=VALUE" in verdict(MINIO_CONFIG_ENV_FILE=str(file))
    file.write_text("MINIO_WORM=on\r\n", encoding="utf-16")
    assert "UTF-16; save it as UTF-8" in verdict(MINIO_CONFIG_ENV_FILE=str(file))
    for missing in str(tmp_path / "config.env"), f'"{file}"':
        assert "MINIO_CONFIG_ENV_FILE: No such file" in verdict(MINIO_CONFIG_ENV_FILE=missing)
    assert [verdict(MINIO_CONFIG_ENV_FILE=name) for name in ("config.env", "config.env\r", "")] == ["accepted"] * 3


def test_a_target_that_would_lose_events_or_records_stops_the_start():
    audit = {"AUDIT_WEBHOOK_ENABLE": "on", "AUDIT_WEBHOOK_ENDPOINT": "https://127.0.0.1:1"}
    for variables, message in [
        ({"NOTIFY_KAFKA_ENABLE": "on", "NOTIFY_KAFKA_BROKERS": "127.0.0.1:1"}, "without MINIO_NOTIFY_KAFKA_TOPIC"),
        ({"NOTIFY_AMQP_ENABLE": "on", "NOTIFY_AMQP_URL": "amqp://ann:hunter2@127.0.0.1:1"}, "needs an exchange"),
        ({"AUDIT_WEBHOOK_ENABLE_B": "on"}, "without MINIO_AUDIT_WEBHOOK_ENDPOINT_B"),
        (audit | {"AUDIT_WEBHOOK_ENDPOINT": "http://ann:hunter2%@127.0.0.1:1"}, "are not percent-encoded"),
        (audit | {"AUDIT_WEBHOOK_CLIENT_CERT": "hunter2"}, "CLIENT_CERT: a certificate and its key must be given"),
        (audit | {"AUDIT_WEBHOOK_CLIENT_CERT": "hunter2", "AUDIT_WEBHOOK_CLIENT_KEY": "hunter2"}, "is unreadable"),
        (audit | {"AUDIT_WEBHOOK_QUEUE_SIZE": "1,000"}, "QUEUE_SIZE: expected a number"),
    ]:
        says = verdict(**{f"MINIO_{name}": value for name, value in variables.items()})
        assert message in says and "hunter2" not in says


def test_a_key_under_another_name_does_not_leave_https_off(tmp_path):
    (tmp_path / "ca.crt").touch()
    for directory in tmp_path, tmp_path / "none":
        assert "has neither public.crt nor CAs" in verdict("server", "--certs-dir", directory)
    for name in "tls.key", "privkey.pem", "private.key.txt":
        (tmp_path / name).touch()
        assert "must be named public.crt and private.key" in verdict("server", "--certs-dir", tmp_path)
        (tmp_path / name).unlink()


def test_minios_charts_name_a_directory_of_certificates_without_using_it(new_server, tmp_path):
    server = new_server(flags=["-S", str(tmp_path / "none")])
    server.wrapper = NAMED_MINIO
    assert "does not turn HTTPS on" in server.start().log()


def test_a_switch_takes_no_value_and_a_flag_is_none():
    for word in "false", "OFF", "0", "true":
        assert "--accept-loss does not take a value" in verdict("server", "--accept-loss", word)
    assert "--request-log requires a value" in verdict("server", "--request-log", "--encrypt-by-default")
    assert verdict("server", "--request-log=--encrypt-by-default") == "accepted"


def test_the_name_of_a_provider_can_be_in_lower_case():
    assert verdict(MINIO_IDENTITY_OPENID_DISPLAY_NAME_keycloak="Staff") == "accepted"


def test_misspelled_parity_and_audit_are_refused():
    assert "did you mean MINIO_STORAGE_CLASS_STANDARD?" in verdict(MINIO_STORAGECLASS_STANDARD="EC:3")
    assert "unknown variable" in verdict(MINIO_AUDIT_WEBHOOK_ENABLED="on")


def test_pem_files_are_read_as_windows_saves_them(new_server, tmp_path):
    authority = Authority(tmp_path)
    chain, key = authority.give("server", 1)
    flags = ["--tls-cert", str(chain), "--tls-key", str(key)]
    for path, noun in (chain, "certificate"), (key, "key"):
        text = path.read_text().replace("\n", "\r\n")
        path.write_bytes(text.encode("utf-16"))
        assert f"the {noun} file is encoded in UTF-16" in refused(tmp_path, tmp_path / "drive", *flags)
        path.write_bytes(text.encode("utf-8-sig"))
    server = new_server(flags=flags)
    server.ca = authority.certificate
    assert server.start(ready=False).client().list_buckets()["Buckets"] == []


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
        ("shale_tls_cert", "did you mean SHALE_TLS_CERT?"),
        ("Shale-Encrypt-By-Default", "did you mean SHALE_ENCRYPT_BY_DEFAULT?"),
        ("minio_kms_secret_key", "did you mean MINIO_KMS_SECRET_KEY?"),
        ("\ufeffMINIO_KMS_SECRET_KEY", "its name starts with a byte order mark"),
        ("MINO_KMS_SECRET_KEY_FILE", "did you mean MINIO_KMS_SECRET_KEY_FILE?"),
        ("MINIO_KMS_AUTOENCRYPTION", "did you mean MINIO_KMS_AUTO_ENCRYPTION?"),
        ("MINIO_KMS_KEY", "unknown variable 'MINIO_KMS_KEY'; correct or unset it"),
        ("MINIO_KMS_KES_KEY_NAME", "correct or unset it"),
        ("MINIO_IDENTITY_OPENID_ROLE_POLICIES", "correct or unset it"),
        ("minio_identity_ldap_server_starttls", "did you mean MINIO_IDENTITY_LDAP_SERVER_STARTTLS?"),
        ("MINIO_ROOT_PASWORD", "did you mean MINIO_ROOT_PASSWORD?"),
        ("minio_config_env_file", "did you mean MINIO_CONFIG_ENV_FILE?"),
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


def test_variables_of_minios_applications_are_only_named():
    variables = dict.fromkeys(("MINIO_ROOT_PATH", "minio_access_key", "MINIO_IDENTITY_OPENID_VENDOR_A"), "x")
    variables |= dict.fromkeys(("minio_root_password", "MINIO_ROOT_PASSWORD"), "a-password")
    done = run_shale("server", "-", environment=variables | service_variables("minio-kms"))
    assert "cannot use '-'" in done.stderr
    assert [name for name in variables if name not in done.stderr] == ["MINIO_ROOT_PASSWORD"]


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


@pytest.mark.parametrize(
    "name",
    [
        "d*",
        "d?",
        "d[1-4]",
        "d1\r",
        "d1\nd2",
        "$DRIVES",
        "m1,m2",
        "x1...4",
        "x1..4",
        "#",
        '"d"',
        "d ",
        "\\",
        "\u2013quiet",
        "SHALE_QUIET=on",
    ],
)
def test_no_drive_is_created_from_a_pattern(tmp_path, name):
    assert "its name has a control character, or a pattern" in refused(tmp_path, name, cwd=tmp_path)


def test_a_comment_behind_the_drives_of_a_store_creates_no_drive(new_server, tmp_path):
    server = new_server(tmp_path / "disk 1.5").start()
    server.stop()
    assert "comment" in refused(tmp_path, "disk 1.5", "#", "the", "old", "one", cwd=tmp_path)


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
