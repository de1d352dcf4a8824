"""Master keys, named keys and their rotation (docs/operate/keys.md). Vault: test_kms_vault.py."""

import base64
import concurrent.futures
import json
import shutil

import pytest
from helpers.alerts import assert_fire, scrape
from helpers.backups import destroy_replicas, restore
from helpers.commands import admin, shale
from helpers.console_client import send
from helpers.encryption import KEY, OTHER_KEY, SSE, customer_key
from helpers.key_management import (
    BUCKET,
    SSE_S3,
    UNAVAILABLE,
    described,
    extract,
    key_line,
    kms,
    read,
    sse_kms,
    wait_for,
    write,
    write_keys,
)
from helpers.offline import fsck
from helpers.problems import assert_problems
from helpers.server import ACCESS_KEY, SECRET_KEY, Server
from helpers.voters import leader_of
from helpers.wire import basic, eventually, request


def started(host, *flags, **settings):
    host.flags += map(str, flags)
    host.start().client().create_bucket(Bucket=BUCKET, **settings)
    return host


@pytest.fixture
def new_host(tmp_path):
    hosts = []

    def make(drives=1):
        hosts.append(Server([tmp_path / f"d{len(hosts)}-{n}" for n in range(drives)], tmp_path / f"{len(hosts)}.log"))
        return hosts[-1]

    yield make
    for host in hosts:
        host.kill9()


def with_key_files(cluster, folder, *names):
    files = [write_keys(folder / f"{number}.key", name) for number, name in enumerate(names)]
    for host, path in zip(cluster.hosts, files, strict=True):
        host.flags += ["--kms-key-file", str(path)]
    cluster.start().hosts[0].client().create_bucket(Bucket=BUCKET)
    return files


# --- named keys ---


def test_named_keys_are_created_disabled_and_rotated(new_host, noise):
    host = started(new_host(), ObjectLockEnabledForBucket=True)
    s3 = host.client()
    assert "not a stolen drive" in host.log()
    assert "unused" in kms(host, "status")
    assert write(s3, "a", b"x", **sse_kms("finance")) == "KMS.NotFoundException"
    kms(host, "key", "create", "finance")
    assert "already exists" in kms(host, "key", "create", "finance", status=1)
    assert "not valid" in kms(host, "key", "create", "a/b", status=1)
    assert "does not exist" in kms(host, "key", "rotate", "other", status=1)
    assert 'without ".."' in kms(host, "key", "create", "a..b", status=1)
    assert "cannot delete a key" in kms(host, "key", "delete", "finance", status=2)
    assert "missing operand; usage: shale admin kms key create NAME" in kms(host, "key", "create", status=2)
    assert 'status=200 target="/kms/key/create?name=finance"' in host.log()

    # One of each kind of row: noncurrent and locked, current, and an open upload.
    place = {"Bucket": BUCKET, "Key": "a"}
    old = s3.put_object(**place, Body=noise[:90_000], ObjectLockLegalHoldStatus="ON", **sse_kms("finance"))
    s3.put_object(**place, Body=b"inline", **sse_kms("finance"))
    upload = {"Bucket": BUCKET, "Key": "open"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **sse_kms("finance"))["UploadId"]
    part = s3.upload_part(**upload, PartNumber=1, Body=noise[:70_000])
    assert write(s3, "other-key", b"other", **SSE_S3) is None
    versions = s3.list_object_versions(Bucket=BUCKET)["Versions"]
    blocks = admin(host, "where", f"{BUCKET}/a")

    kms(host, "key", "disable", "finance")
    assert read(s3, "a") == write(s3, "b", b"x", **sse_kms("finance")) == "KMS.DisabledException"
    assert read(s3, "other-key") == b"other"
    assert "disabled" in kms(host, "key", "rotate", "finance", status=1)
    kms(host, "key", "enable", "finance")

    assert json.loads(kms(host, "key", "rotate", "finance", "--json"))["rewrap_pending"]
    done = wait_for(host, "ok")["pass"]
    assert (done["rewrapped"], done["examined"], done["failed"]) == (3, 4, 0)
    assert [(key["name"], key["version"]) for key in described(host, "/kms/keys")["keys"]] == [
        ("finance", 2),
        ("shale-default", 1),
    ]
    assert len(described(host, "/kms/key?name=finance")["versions"]) == 2
    assert s3.list_object_versions(Bucket=BUCKET)["Versions"] == versions
    assert admin(host, "where", f"{BUCKET}/a") == blocks
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
    assert read(s3, "a", VersionId=old["VersionId"]) == noise[:90_000]
    assert (read(s3, "a"), read(s3, "open")) == (b"inline", noise[:70_000])


@pytest.mark.full
@pytest.mark.soak
def test_a_rotation_continues_after_the_coordinator_fails(new_cluster):
    cluster = new_cluster(3, 1).start()
    s3 = cluster.hosts[0].client()
    s3.create_bucket(Bucket=BUCKET)
    keys = [f"k{number}" for number in range(13_000)]  # the pauses alone make a pass outlast its first checkpoint
    assert write(s3, keys[0], keys[0].encode(), **SSE_S3) is None
    leader = cluster.hosts[leader_of(cluster)]

    def put(key):
        return request(leader, "PUT", BUCKET, key, headers={SSE: "AES256"}, body=key.encode()).status

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        assert set(pool.map(put, keys)) == {200}
    leader = cluster.hosts[leader_of(cluster)]
    others = [host for host in cluster.hosts if host is not leader]
    kms(leader, "key", "rotate", "shale-default")
    assert eventually(lambda: (described(others[0], "/kms").get("pass") or {}).get("rewrapped"), 60)
    leader.kill9()
    status = wait_for(others[0], "ok")
    assert (status["pass"]["examined"], status["pass"]["failed"]) == (len(keys), 0)
    assert 0 < sum(host.metrics()["shale_kms_rewrapped_total"] for host in others) < len(keys)
    assert [one["online"] for one in status["hosts"]].count(False) == 1
    s3 = others[1].client()
    assert all(read(s3, key) == key.encode() for key in keys[::500])


# --- master keys ---


@pytest.mark.parametrize(
    "flags, variables, message",
    [
        (["--kms-vault-address", "http://192.0.2.1:8200"], {"SHALE_KMS_VAULT_TOKEN": "t"}, "expected https://"),
        (["--kms-vault-address", "http://127.0.0.1:1"], {}, "exactly one of"),
        (["--kms-vault-mount", "transit"], {}, "--kms-vault-address"),
        ([], {"SHALE_KMS_VAULT_TOKEN": "t"}, "without --kms-vault-address"),
        (["--kms-provider", "file"], {}, "without --kms-key-file"),
    ],
)
def test_contradictory_settings_are_refused(tmp_path, flags, variables, message):
    assert message in shale("server", *flags, tmp_path / "drive", status=2, **variables)
    assert not (tmp_path / "drive").exists()


@pytest.mark.full
def test_a_missing_or_wrong_key_destroys_nothing(new_host, tmp_path, noise):
    path = tmp_path / "master.key"
    path.write_text(right := shale("admin", "kms", "generate", "right"))
    host = started(new_host(), "--kms-key-file", path)
    s3 = host.client()
    assert write(s3, "secret", noise[:50_000], **SSE_S3) is write(s3, "plain", b"plain") is None
    assert "generated master key" not in host.log()
    healthy = scrape([host])
    for text, cause in ((None, "No such file"), ("right:short\n", "line 1"), (key_line("wrong"), "master key right")):
        host.stop()
        path.unlink() if text is None else path.write_text(text)
        host.start()
        wait_for(host, "error", "right", cause)
        assert cause in host.log()
        assert cause in kms(host, "status", status=1)
        assert "shale admin kms status" in admin(host, "status", status=1)
        assert host.metrics()["shale_kms_problem"] == 1
        s3 = host.client()
        assert read(s3, "secret") == write(s3, "new", b"x", **SSE_S3) == UNAVAILABLE
        kms(host, "key", "create", "another", status=1)
        assert read(s3, "plain") == b"plain"
        assert s3.list_objects_v2(Bucket=BUCKET)["KeyCount"] == 2

    assert_fire(["ShaleKeyUnavailable", "ShaleKeyChangeIncomplete"], healthy, scrape([host]), tmp_path)
    assert_problems(host, "key_unavailable", "key_change_incomplete")

    # The operator gives the key up for lost, and later finds it.
    kms(host, "rewrap", "force")
    assert write(s3, "new", b"new", **SSE_S3) is None
    assert read(s3, "secret") == UNAVAILABLE
    wait_for(host, "error", problem="master key right")
    assert eventually(lambda: (described(host, "/kms")["pass"] or {}).get("failed"), 60)
    assert f"{BUCKET}/secret, which version 1 of key shale-default" in kms(host, "status", status=1)
    assert_problems(host, "key_rewrap_failing")
    for headers in ({"Via": "1.1 proxy"}, {"User-Agent": "Mozilla/5.0"}):
        public = send(host.admin_port, "GET", "/kms", headers=headers)
        assert public.json["state"] == "error" and public.json["redacted"]
        assert not any(name.encode() in public.body for name in (f"{BUCKET}/", "secret", "shale-default"))
        headers["Authorization"] = basic(ACCESS_KEY, SECRET_KEY)
        assert f"{BUCKET}/secret".encode() in send(host.admin_port, "GET", "/kms?details=true", headers=headers).body
    path.write_text(key_line("wrong") + right)
    assert eventually(lambda: read(s3, "secret") == noise[:50_000], 60)
    wait_for(host, "ok", "wrong")
    assert right.partition(":")[2].strip() not in host.log()


@pytest.mark.full
def test_a_running_host_follows_its_key_file(new_host, tmp_path):
    path = write_keys(tmp_path / "master.key", "right")
    host = started(new_host(), "--kms-key-file", path)
    s3 = host.client()
    assert write(s3, "a", b"a", **SSE_S3) is None
    path.unlink()
    wait_for(host, "error", problem="cannot load the key file")
    assert read(s3, "a") == b"a"
    write_keys(path, "wrong")
    wait_for(host, "error", problem="cannot read or write encrypted objects")
    assert read(s3, "a") == write(s3, "b", b"b", **SSE_S3) == UNAVAILABLE
    write_keys(path, "right")
    wait_for(host, "ok", "right")
    assert eventually(lambda: read(s3, "a") == b"a", 60)


@pytest.mark.full
def test_the_generated_key_is_replaced_by_minios_variable(new_host):
    host = started(new_host())
    assert write(host.client(), "a", b"a", **SSE_S3) is None
    host.environment["MINIO_KMS_SECRET_KEY"] = key_line("my-minio-key").strip()
    host.restart()
    assert wait_for(host, "ok", "my-minio-key")["pass"]["rewrapped"] == 1
    assert read(host.client(), "a") == b"a"
    host.flags += ["--kms-provider", "generated"]
    wait_for(host.restart(), "ok", "generated")
    host.environment.clear()
    assert read(host.restart().client(), "a") == b"a"


@pytest.mark.full
def test_one_host_never_decides_the_master_key(new_cluster, tmp_path):
    cluster = new_cluster(3, 1)
    files = with_key_files(cluster, tmp_path, "odd", "old", "old")
    odd, second, third = cluster.hosts
    wait_for(second, "error", problem="master key odd")
    assert "unlike other hosts" in odd.log()
    assert write(odd.client(), "a", b"a", **SSE_S3) == UNAVAILABLE
    assert described(odd, "/kms")["master_key"] is None
    assert write(second.client(), "a", b"a", **SSE_S3) is None
    assert read(third.client(), "a") == b"a"
    assert read(odd.client(), "a") == UNAVAILABLE
    kms(odd, "key", "create", "mine", status=1)
    assert "not all hosts" in kms(odd, "rewrap", "force", status=1)

    # Host by host to a new key.
    write_keys(files[0], "new", "old")
    write_keys(files[1], "new", "old")

    def configured():
        return [(one["configured"] or {}).get("name") for one in described(third, "/kms")["hosts"]]

    assert eventually(lambda: configured().count("new") == 2, 60)
    kms(odd, "key", "create", "mine")
    wait_for(third, "changing", "old")
    assert write(odd.client(), "b", b"b", **sse_kms("mine")) is None
    assert read(third.client(), "b") == b"b"
    write_keys(files[2], "new", "old")
    wait_for(third, "ok", "new")
    cluster.kill9()
    for path in files:
        write_keys(path, "new")
    for host in cluster.start().hosts:
        assert (read(host.client(), "a"), read(host.client(), "b")) == (b"a", b"b")


@pytest.mark.full
def test_a_leader_without_the_master_key_reports_no_loss(new_cluster, tmp_path):
    cluster = new_cluster(3, 1)
    files = with_key_files(cluster, tmp_path, "old", "old", "old")
    assert write(cluster.hosts[0].client(), "a", b"a", **SSE_S3) is None
    leader = cluster.hosts[leader_of(cluster)]
    write_keys(files[leader_of(cluster)], "odd")
    wait_for(leader, "error")
    assert eventually(lambda: "ranges or key service" in admin(leader, "status", status=1), 90)
    assert "delete" not in admin(leader, "status", status=1)


# --- work without a key ---


@pytest.mark.full
def test_repair_scrub_and_reencoding_need_no_key(new_host, tmp_path, noise):
    path = write_keys(tmp_path / "master.key", "master")
    host = started(new_host(4), "--kms-key-file", path, "--redundancy", "2+1", "--rebalance-delay", 0)
    bodies = {f"k{size}": noise[:size] for size in (20_000, 300_000, 2_000_000)}
    assert not any(write(host.client(), key, body, **SSE_S3) for key, body in bodies.items())
    host.stop()
    path.unlink()
    shutil.rmtree(host.directories[0])
    host.directories[0].mkdir()
    host.start()
    assert read(host.client(), "k20000") == UNAVAILABLE
    assert eventually(lambda: "moved placement group slots" in host.log(), 120)
    admin(host, "redundancy", "set", "2+2")

    def is_reencoded(key):
        (block,) = described(host, f"/where?bucket={BUCKET}&key={key}")["places"]
        return [shard["good"] for shard in block["shards"]] == [True] * 4

    assert eventually(lambda: all(map(is_reencoded, bodies)), 120)
    admin(host, "scrub", "start", "--watch")
    host.stop()
    shale("fsck", *host.directories)
    write_keys(path, "master")
    s3 = host.start().client()
    assert {key: read(s3, key) for key in bodies} == bodies


@pytest.mark.full
def test_a_restored_backup_needs_the_same_master_key(new_host, tmp_path, noise):
    path = write_keys(tmp_path / "master.key", "master")
    for name, flags in (("generated", ()), ("file", ("--kms-key-file", path))):
        host = started(new_host(), *flags)
        assert write(host.client(), "a", noise[:50_000], **SSE_S3) is None
        (tmp_path / name).mkdir()
        admin(host, "backup", "schedule", tmp_path / name)
        admin(host, "backup", "now")
        kms(host, "key", "rotate", "shale-default")
        wait_for(host, "ok")
        destroy_replicas(host)
        restore(host, tmp_path / name, "--accept-loss")
        assert read(host.start().client(), "a") == noise[:50_000]
    write_keys(path, "another")
    assert read(host.restart().client(), "a") == UNAVAILABLE


# --- offline tools ---


def test_fsck_checks_a_key_file_or_reports_unknown(new_host, tmp_path):
    path = write_keys(tmp_path / "master.key", "master")
    host = started(new_host(), "--kms-key-file", path)
    assert write(host.client(), "plain", b"x") is write(host.client(), "sealed", b"x", **SSE_S3) is None
    host.stop()

    def found(*flags):
        status, kinds, _ = fsck(*flags, *host.directories)
        return status, {kind: [line["object"] for line in kinds[kind]] for kind in ("lost", "unknown") if kind in kinds}

    assert found("--kms-key-file", path) == (0, {})
    assert found() == (0, {"unknown": [f"{BUCKET}/sealed"]})
    assert "unknown whether all objects can be decrypted" in shale("fsck", *host.directories)
    assert found("--kms-key-file", write_keys(tmp_path / "other.key", "other")) == (2, {"lost": [f"{BUCKET}/sealed"]})
    assert "missing.key" in shale("fsck", "--kms-key-file", tmp_path / "missing.key", *host.directories, status=3)


def test_extract_decrypts_or_writes_nothing(new_host, tmp_path, noise):
    host = started(new_host(), "--allow-sse-c-over-http")
    s3, out = host.client(), tmp_path / "out"
    assert write(s3, "chunks", noise[:200_000], **SSE_S3) is write(s3, "inline", b"inline", **SSE_S3) is None
    assert write(s3, "customer", noise[:20_000], **customer_key(KEY)) is None
    host.stop()
    shale("fsck", *host.directories)
    assert extract([host], "chunks", out) == noise[:200_000]
    assert extract([host], "inline", out) == b"inline"
    assert "--sse-c-key-file" in extract([host], "customer", out, status=3)
    (key_file := tmp_path / "customer.key").write_bytes(OTHER_KEY)
    assert "another key" in extract([host], "customer", out, "--sse-c-key-file", key_file, status=3)
    key_file.write_bytes(base64.b64encode(KEY) + b"\n")
    assert extract([host], "customer", out, "--sse-c-key-file", key_file) == noise[:20_000]
    for key in ("chunks", "customer"):
        assert "only in the metadata" in extract([host], key, out, "--no-metadata", status=3)
    assert len(extract([host], "customer", out, "--no-metadata", "--ciphertext", status=1)) == 20_000 + 32
    (host.directories[0] / "seal-key").unlink()
    assert "seal-key" in extract([host], "chunks", out, status=3)


@pytest.mark.full
def test_extract_takes_a_key_file_and_joins_parts(new_host, tmp_path, noise):
    path = write_keys(tmp_path / "master.key", "master")
    host = started(new_host(), "--kms-key-file", path)
    s3, out = host.client(), tmp_path / "out"
    upload = {"Bucket": BUCKET, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **SSE_S3)["UploadId"]
    bodies = {2: (noise * 3)[: (5 << 20) + 7], 7: noise[:100]}
    parts = [
        {"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=body)["ETag"]}
        for n, body in bodies.items()
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    host.stop()
    assert extract([host], "parts", out, "--kms-key-file", path) == b"".join(bodies.values())
    assert "--kms-key-file" in extract([host], "parts", out, status=3)
    assert "master key master" in extract([host], "parts", out, status=3, SHALE_KMS_SECRET_KEY=key_line("wrong"))
    assert len(extract([host], "parts", out, "--ciphertext")) == (5 << 20) + 107 + 82 * 32
