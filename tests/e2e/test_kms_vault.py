"""Master keys in the transit engine of a real `vault server -dev` on loopback (docs/keys.md)."""

import json
import re
import signal
import socket
import ssl
import subprocess
import urllib.request

import pytest
from key_management import (
    BUCKET,
    SSE_S3,
    UNAVAILABLE,
    described,
    extract,
    kms,
    read,
    sse_kms,
    wait_for,
    write,
    write_keys,
)
from programs import program
from server import Server
from wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.apps]

ROOT_TOKEN = "e2e-vault-root-token"
POLICY = """
path "transit/encrypt/*" { capabilities = ["create", "update"] }
path "transit/decrypt/*" { capabilities = ["update"] }
"""


class Vault:
    def __init__(self, folder, tls):
        folder.mkdir()
        with socket.create_server(("127.0.0.1", 0)) as free:
            address = f"127.0.0.1:{free.getsockname()[1]}"
        self.url = f"{'https' if tls else 'http'}://{address}"
        self.ca = folder / "vault-ca.pem" if tls else None
        self.log = folder / "log"
        command = [program("vault"), "server", "-dev", "-dev-no-store-token", f"-dev-listen-address={address}"]
        command += [f"-dev-root-token-id={ROOT_TOKEN}"] + (["-dev-tls", f"-dev-tls-cert-dir={folder}"] if tls else [])
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env={"HOME": str(folder)})

    def prepare(self):
        assert eventually(lambda: "Root Token:" in self.log.read_text(), 90), self.log.read_text()
        self.unseal_key = re.search(r"Unseal Key: (\S+)", self.log.read_text())[1]
        self.call("sys/mounts/transit", type="transit")
        self.call("sys/policies/acl/shale", policy=POLICY)
        return self

    def call(self, path, method="POST", **body):
        data = json.dumps(body).encode() if method == "POST" else None
        request = urllib.request.Request(f"{self.url}/v1/{path}", data, {"X-Vault-Token": ROOT_TOKEN}, method=method)
        handlers = [
            urllib.request.ProxyHandler({}),
            urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.ca)),
        ]
        with urllib.request.build_opener(*handlers).open(request, timeout=60) as response:
            return json.loads(response.read() or "{}")

    def token(self, **settings):
        return self.call("auth/token/create", policies=["shale"], **settings)["auth"]["client_token"]

    def flags(self):
        trust = ["--kms-vault-ca", str(self.ca)] if self.ca else []
        return ["--kms-vault-address", self.url, *trust]


@pytest.fixture
def new_vault(tmp_path):
    made = []

    def make(tls=False):
        made.append(Vault(tmp_path / f"vault-{len(made)}", tls))
        return made[-1].prepare()

    yield make
    for vault in made:
        vault.process.kill()
        vault.process.wait()


def test_three_hosts_move_to_vault_and_outlast_its_failures(new_vault, new_cluster, tmp_path, noise):
    vault = new_vault(tls=True)
    key_file = write_keys(tmp_path / "master.key", "file-key")
    cluster = new_cluster(3, 1, ["--kms-cache-seconds", "2", "--kms-key-file", str(key_file)]).start()
    first, second, third = cluster.hosts
    first.client().create_bucket(Bucket=BUCKET)
    body = noise[:200_000]
    assert write(first.client(), "before", body, **SSE_S3) is write(first.client(), "plain", b"plain") is None
    token = vault.token()
    for host in cluster.hosts:
        host.flags += vault.flags()
        host.environment["SHALE_KMS_VAULT_TOKEN"] = token
        host.restart()
    wait_for(first, "ok", "vault")
    write_keys(key_file, "unrelated")
    kms(second, "key", "create", "finance")
    assert vault.call("transit/keys", "LIST")["data"]["keys"] == ["finance", "shale-default"]
    s3 = third.client()
    assert write(second.client(), "named", body, **sse_kms("finance")) is None
    assert read(s3, "named") == read(s3, "before") == body

    # Vault rotates its key and retires the former version.
    vault.call("transit/keys/finance/rotate")
    kms(first, "rewrap")
    wait_for(first, "ok")
    vault.call("transit/keys/finance/config", min_decryption_version=2)
    kms(first, "key", "rotate", "finance")  # which unwraps without the cache
    wait_for(first, "ok")

    vault.call("sys/seal")
    assert eventually(lambda: read(s3, "named") == UNAVAILABLE, 60)
    wait_for(first, "error", problem="Vault is sealed")
    assert read(s3, "plain") == b"plain"
    vault.call("sys/unseal", key=vault.unseal_key)
    assert eventually(lambda: read(s3, "named") == body, 60)

    vault.process.send_signal(signal.SIGSTOP)  # it accepts connections and never responds
    assert eventually(lambda: read(s3, "named") == UNAVAILABLE, 60)
    s3 = third.restart().client()
    assert "Vault is unreachable" in third.log()
    assert read(s3, "plain") == b"plain"
    vault.process.send_signal(signal.SIGCONT)
    wait_for(first, "ok")
    assert eventually(lambda: read(s3, "named") == body, 60)

    vault.call("transit/keys/finance/config", deletion_allowed=True)
    vault.call("transit/keys/finance", "DELETE")
    assert eventually(lambda: read(s3, "named") == UNAVAILABLE, 60)
    wait_for(first, "error", problem="encryption key not found")
    assert "Vault refuses" in kms(first, "key", "rotate", "finance", status=1)
    assert vault.call("transit/keys", "LIST")["data"]["keys"] == ["shale-default"]
    assert read(s3, "before") == body
    kms(third, "key", "rotate", "finance", "force")
    assert write(s3, "again", b"again", **sse_kms("finance")) is None

    for host in cluster.hosts:
        host.stop()
        assert token not in host.log()
    out = tmp_path / "out"
    assert extract(cluster.hosts, "before", out, *vault.flags(), SHALE_KMS_VAULT_TOKEN=token) == body
    assert "--kms-vault-address" in extract(cluster.hosts, "before", out, status=3)
    untrusted = extract(cluster.hosts, "before", out, *vault.flags()[:2], status=3, SHALE_KMS_VAULT_TOKEN=token)
    assert "certificate" in untrusted
    vault.process.kill()
    assert "unreachable" in extract(cluster.hosts, "before", out, *vault.flags(), status=3, SHALE_KMS_VAULT_TOKEN=token)


def test_vault_can_be_retired_after_a_transit_key_was_deleted(new_vault, tmp_path):
    vault = new_vault()
    key_file = write_keys(tmp_path / "master.key", "file-key")
    host = Server(tmp_path / "drive", tmp_path / "log", [*vault.flags(), "--kms-key-file", str(key_file)])
    host.environment["SHALE_KMS_VAULT_TOKEN"] = vault.token()
    try:
        s3 = host.start().client()
        s3.create_bucket(Bucket=BUCKET)
        kms(host, "key", "create", "fin")
        assert write(s3, "lost", b"lost", **sse_kms("fin")) is write(s3, "kept", b"kept", **SSE_S3) is None
        vault.call("transit/keys/fin/config", deletion_allowed=True, exportable=True, allow_plaintext_backup=True)
        backup = vault.call("transit/backup/fin", "GET")["data"]["backup"]
        vault.call("transit/keys/fin", "DELETE")
        host.flags += ["--kms-provider", "file"]
        s3 = host.restart().client()
        wait_for(host, "error", problem="cannot rewrap version 1 of key fin")
        kms(host, "key", "rotate", "fin", "force")
        assert eventually(lambda: f"{BUCKET}/lost, which version 1 of key fin" in kms(host, "status", status=1), 60)
        assert len(described(host, "/kms")["master_keys_in_use"]) == 2

        s3.delete_object(Bucket=BUCKET, Key="lost")
        kms(host, "rewrap")
        (note,) = wait_for(host, "ok", "file-key")["notes"]
        assert "version 1 of key fin under the Vault engine" in note
        assert read(s3, "kept") == b"kept"

        # The version was kept, and is rewrapped when the transit key returns.
        vault.call("transit/restore/fin", backup=backup)
        assert eventually(lambda: described(host, "/kms").get("notes") == [], 60)
        versions = described(host, "/kms/key?name=fin")["versions"]
        assert [version["master_key"]["name"] for version in versions] == ["file-key"] * 2
    finally:
        host.kill9()


def test_tokens_are_renewed_replaced_and_obtained_by_approle(new_vault, tmp_path):
    vault = new_vault()
    token_file = tmp_path / "token"
    token_file.write_text(vault.token() + "\n")
    common = [*vault.flags(), "--kms-cache-seconds", "1"]
    host = Server(tmp_path / "drive", tmp_path / "log", [*common, "--kms-vault-token-path", str(token_file)])
    try:
        s3 = host.start().client()
        s3.create_bucket(Bucket=BUCKET)
        assert write(s3, "a", b"a", **SSE_S3) is None
        vault.call("auth/token/revoke", token=token_file.read_text().strip())
        assert eventually(lambda: read(s3, "a") == UNAVAILABLE, 60)
        token_file.write_text(token := vault.token(period="20s"))
        assert eventually(lambda: read(s3, "a") == b"a", 60)
        assert eventually(lambda: "last_renewal" in vault.call("auth/token/lookup", token=token)["data"], 60)

        vault.call("sys/auth/approle", type="approle")
        vault.call("auth/approle/role/shale", token_policies=["shale"])
        role = vault.call("auth/approle/role/shale/role-id", "GET")["data"]["role_id"]
        host.environment["SHALE_KMS_VAULT_SECRET_ID"] = vault.call("auth/approle/role/shale/secret-id")["data"][
            "secret_id"
        ]
        host.flags = [*common, "--kms-vault-role-id", role]
        assert read(host.restart().client(), "a") == b"a"
        vault.call("sys/leases/revoke-prefix/auth/approle/login", sync=True)
        assert eventually(lambda: host.admin("/kms/key/create?name=after-login", "POST")[0] == 200, 60)

        # Another Vault is a mistake, not a new master key.
        other = new_vault()
        host.flags = other.flags()
        host.environment = {"SHALE_KMS_VAULT_TOKEN": other.token()}
        wait_for(host.restart(), "error", problem="does not have the Vault engine")
        kms(host, "key", "create", "elsewhere", status=1)
    finally:
        host.kill9()
