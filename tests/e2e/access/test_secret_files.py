"""Secrets in files (NAME_FILE), and MinIO's variables for the root credentials."""

import subprocess

import pytest
from helpers.commands import PASSPHRASE, admin, shale
from helpers.releases import FLOOR, release, switch
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY, NotStarted
from helpers.users import WITHOUT_VARIABLES, s3_status

MINIO = {"MINIO_ROOT_USER": "minio-user", "MINIO_ROOT_PASSWORD": "minio-password"}


def test_root_credentials_come_from_files(new_server, tmp_path):
    (tmp_path / "user").write_bytes(b"\xef\xbb\xbffile-user\r\n")
    (tmp_path / "password").write_bytes(b"file-password \n\n")
    files = {"SHALE_ROOT_USER_FILE": str(tmp_path / "user"), "SHALE_ROOT_PASSWORD_FILE": str(tmp_path / "password")}
    server = new_server(flags=["--admin-require-credentials"])
    server.wrapper, server.environment = WITHOUT_VARIABLES, files | MINIO
    server.start()
    assert (s3_status(server, "file-user", "file-password"), s3_status(server, *MINIO.values())) == (200, 403)
    assert "MINIO_ROOT_PASSWORD are not used: SHALE_ROOT_USER and SHALE_ROOT_PASSWORD take precedence" in server.log()
    assert "unknown variable" not in server.log()
    command = [BINARY, "admin", "--address", f"127.0.0.1:{server.admin_port}", "user"]
    assert [subprocess.run(command, env=env, capture_output=True).returncode for env in ({}, files)] == [1, 0]


@pytest.mark.parametrize(
    ("content", "variables", "message"),
    [
        (None, {}, "cannot read the file named by SHALE_CLUSTER_SECRET_FILE: No such file"),
        (b"\n", {}, "the file is empty"),
        ("secret".encode("utf-16"), {}, "save it as UTF-8"),
        (b"x" * 16385, {}, "exceeds 16 KiB"),
        (b"short", {}, "must have 32 to 256 characters"),
        (b"x" * 32, {"SHALE_CLUSTER_SECRET": "y" * 32}, "both SHALE_CLUSTER_SECRET and SHALE_CLUSTER_SECRET_FILE"),
    ],
    ids=["missing", "empty", "utf-16", "long", "invalid", "both"],
)
def test_an_unusable_secret_file_is_refused(tmp_path, content, variables, message):
    if content is not None:
        (tmp_path / "secret").write_bytes(content)
    command = [BINARY, "server", tmp_path / "drive", "--cluster", "127.0.0.1:1"]
    environment = {"SHALE_CLUSTER_SECRET_FILE": tmp_path / "secret"} | variables
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=30)
    assert done.returncode == 2
    assert message in done.stderr


def test_minio_variables_apply_to_the_first_start_only(new_server, tmp_path):
    password = tmp_path / "password"
    server = new_server()
    server.wrapper = WITHOUT_VARIABLES
    server.environment = {"MINIO_ROOT_USER": "minio-user", "MINIO_ROOT_PASSWORD_FILE": str(password)}
    password.write_text("short\n")
    with pytest.raises(NotStarted, match="MINIO_ROOT_PASSWORD must be 8 to 128"):
        server.start()

    password.write_text("minio-password\n")
    server.start()
    assert s3_status(server, *MINIO.values()) == 200
    assert "as given by MINIO_ROOT_PASSWORD" in server.log_path.with_suffix(".out").read_text()
    assert not (server.directories[0] / "root-credentials").exists()
    assert "are not used" not in server.log()

    server.environment = {}
    announced = server.restart().log_path.with_suffix(".out").read_text()
    assert "secret key: as set earlier\n" in announced and "SHALE_ROOT_PASSWORD" not in announced

    server.environment = {"MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY}
    server.restart()
    assert (s3_status(server, *MINIO.values()), s3_status(server, ACCESS_KEY, SECRET_KEY)) == (200, 403)
    assert "are not used: they apply only to the first start" in server.log()

    server.environment = {"MINIO_ROOT_PASSWORD_FILE": str(tmp_path / "missing")}
    assert s3_status(server.restart(), *MINIO.values()) == 200


@pytest.mark.full
def test_a_padded_cluster_secret_still_matches_that_of_the_previous_release(new_cluster, tmp_path):
    (tmp_path / "secret").write_text("\ufeff" + "s" * 32 + " \n\n")
    cluster = new_cluster(3, drives=1)
    for host in cluster.hosts:
        host.wrapper, host.environment = release(FLOOR), {"SHALE_CLUSTER_SECRET_FILE": str(tmp_path / "secret")}
    upgraded, other, _ = cluster.start().hosts
    switch(upgraded, [])
    upgraded.client().create_bucket(Bucket="shared")
    other.client().head_bucket(Bucket="shared")
    assert "SHALE_CLUSTER_SECRET starts with a byte order mark" in upgraded.log()


@pytest.mark.full
def test_a_backup_opens_with_the_padded_file_and_the_typed_passphrase(new_server, tmp_path):
    padding = "\t\t\n\n\n"  # which no guess would find
    (tmp_path / "passphrase").write_bytes(f"\ufeff{PASSPHRASE}{padding}".encode())
    (tmp_path / "backups").mkdir()
    file = {"SHALE_BACKUP_PASSPHRASE": "", "SHALE_BACKUP_PASSPHRASE_FILE": str(tmp_path / "passphrase")}
    server = new_server()
    admin(server.start(), "backup", "schedule", tmp_path / "backups", **file)
    for variables in (file, {}):
        assert "verified" in shale("meta", "check-backup", tmp_path / "backups", **variables)
