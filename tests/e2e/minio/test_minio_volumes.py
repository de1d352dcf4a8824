"""Ordinary volumes of MinIO start, keep their protection, and are never served out of date."""

import base64
import hashlib
import http.server
import json
import os
import re
import shutil
import subprocess
import threading
import urllib.request
from pathlib import Path

import jwt
import pytest
from helpers import minio_sample, misread_sample
from helpers.importing import CANARY, client_of, findings, run_drive_import, run_import
from helpers.minio_process import KEYS, KMS_KEY, error_of, running_minio, statement
from helpers.minio_sample import OBJECTS
from helpers.minio_swap import drives_in, plain_files, start, swap, with_minio
from helpers.objects import contents
from helpers.programs import OLDEST_MINIO, PREFIX
from helpers.releases import release
from helpers.replicating import actions, admin
from helpers.server import NotStarted
from helpers.wire import eventually

WRONG_KEY = "vault-key:" + base64.b64encode(bytes(32)).decode()
STALE = "MinIO has run on the directories since they were imported"
APPLE_DOUBLE = bytes.fromhex("0005160700020000") + bytes(18)
# From EncryptData of madmin-go 1.0.6 (2021) with KEYS, one with AES and one with ChaCha20. Both salts begin with "{".
ALICE_OF_2021 = base64.b64decode(
    "e7uzqEv/WcxT9y4k1DD0BWeOXI8mmBMxvWtfOlfErCQATVpVPFV0vIivQUKSSsfhleqe7/RbugGeK6v/nsON4vrCtCOYhIoMLB5zkn8IR7trx5ZY"
    "rDCylkl1i1xkDILtlNIBQxVqrVokN/c5O2wo/4bXbvKLiBzvCJ8bm2IFA4Fx0q/s+K5C7wNkEn8L7hPcD+Y9o1M="
)
CONFIG_OF_2021 = base64.b64decode(
    "exWX3IMnlWlUNcCE0TjY0MsIW0JJL3ssng/Sl9qCGoMBQ0mDmGgL+wDjywsWjv0hOC2lVIkTxndlShjo3rHDmEdAVJ4J62YzzU0ZY+6Tsxk/M3FE"
    "ieBJ5jrCf0FQzGAlJzY2CWjVfEpBVFzEy0bPwV3jHZoashkIRXWZVbq/us/DAA=="
)
# From MinIO of August 2023 with KMS_KEY and GODEBUG=cpu.aes=off.
BOB_WITHOUT_AES = base64.b64decode(
    "ATABAAB7ImtleWlkIjoidmF1bHQta2V5Iiwia21za2V5IjoiZXlKaFpXRmtJam9pUTJoaFEyaGhNakJRYjJ4NU1UTXdOU0lzSW1sMklqb2lZV1ZD"
    "WWtOTFRXUkhRMlpQTUdSd1ZVNTRhalpZUVQwOUlpd2libTl1WTJVaU9pSnBiMmRwY1hNemRFeE1jVUZzVWxGcklpd2lZbmwwWlhNaU9pSm9TM2Ro"
    "UlZCUmJXaEVURWM0TkZaaE5DOUxiRk4zT1V4WFVGcHFSVmtyY1doR1RWTkZiaTlWUkZkNE5HeDRjVUZuUWtWUk1ucGxhWE0zYVZKRVVqRnNJbjA9"
    "IiwiYWxnb3JpdGhtIjoiQ2hhQ2hhMjAtUG9seTEzMDUiLCJub25jZSI6InkzaWRzdmwwSXk4PSJ9ytVrIR5M1np35/9vTgbODahQX4aXBkyFCiub"
    "L8cRk368NSAaygS8s8M7ks7nr8ca7SFREo1Yn1swbClm7QFnQ9ogZVzWmz4meI4vRFXH/evrnQoJVvmT1oAycVG0pdwlbIYElncqp4t+8/zt3YUp"
    "oBu8MRbRAfTCvxblGOyFBtSBR7ojfvhI3uk3oT8Oz569ij3D9vR9BihxwL0a+yW2iD4fLrZVaLq5+yg3v3iqRYFaSWG9O/3NIDk="
)


@pytest.fixture
def drives(tmp_path):
    return minio_sample.extract(tmp_path / "minio")


@pytest.fixture
def hook():
    """MinIO tries a URL before it stores it."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response(200)
            self.end_headers()

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as listener:
        threading.Thread(target=listener.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{listener.server_port}"
        listener.shutdown()


def copy_of(folder, name):
    subprocess.run(["cp", "-r", folder, folder.with_name(name)], check=True)
    return drives_in(folder.with_name(name))


def delete_minio(drives):
    for path in [path for drive in drives for path in drive.iterdir() if path.name != ".shale"]:
        shutil.rmtree(path)


def stock(minio, body=b"first", **more):
    assert eventually(lambda: error_of(minio.s3.create_bucket, Bucket="app") in (None, "BucketAlreadyOwnedByYou"), 60)
    minio.s3.put_object(Bucket="app", Key="report", Body=body, **more)


def profile_of(server):
    return json.loads(server.admin("/redundancy")[1])["profile"]


# --- protection ---


@with_minio
@pytest.mark.parametrize(
    ("pools", "source", "profile"),
    [
        (["d{1...2}"], "default", "1+1"),
        (["d{1...7}"], "default", "4+3"),
        (["d{1...8}"], "default", "4+4"),
        (["d{1...18}"], "default", "5+4"),
        (["d{1...6}", "e{1...6}"], "default", "3+3"),
        (["d{1...16}"], "stored", "8+8"),
        (["d{1...8}"], "variable", "5+3"),
        (["d{1...10}"], "forgotten", "5+5"),
    ],
)
def test_the_swap_keeps_minios_parity(pools, source, profile, new_server, tmp_path, noise):
    parity, body = int(profile[-1]), noise[: 1 << 20]
    variables = {"MINIO_STORAGE_CLASS_STANDARD": f"EC:{parity}"} if source in ("variable", "forgotten") else {}
    with running_minio(tmp_path / "minio", pools, **variables) as minio, open(tmp_path / "info", "w") as info:
        stock(minio, body)
        if source == "stored":
            minio.mc("admin", "config", "set", "old", "storage_class", f"standard=EC:{parity}")
        minio.mc("admin", "info", "--json", "old", stdout=info)
    assert json.loads((tmp_path / "info").read_text())["info"]["backend"]["standardSCParity"] == parity
    server = new_server(drives_in(minio.folder))
    swap(server, **(variables if source == "variable" else {}))
    assert profile_of(server) == profile and "tolerates fewer" not in server.log()
    assert ("metadata has at most five replicas" in server.log()) == (parity > 2)
    places = json.loads(server.admin("/where?bucket=app&key=report")[1])["places"]
    assert {place["parity_shards"] for place in places} == {parity}
    server.stop()
    delete_minio(server.directories)
    assert contents(swap(server), "app") == {"report": body}
    assert profile_of(server).endswith(f"+{parity}")


def empty_set(sample, folder, names):
    layout = json.loads((sample / ".minio.sys/format.json").read_text())
    for name in names:
        layout["xl"] |= {"this": name, "sets": [list(names)]}
        (folder / name / ".minio.sys").mkdir(parents=True)
        (folder / name / ".minio.sys/format.json").write_text(json.dumps(layout))
    return drives_in(folder)


def test_six_empty_drives_keep_three_parity_shards(drives, new_server, tmp_path):
    server = start(new_server(empty_set(drives[0], tmp_path, "abcdef")), "on")
    assert profile_of(server.restart()) == "3+3" and not actions(server)


@pytest.mark.full
@pytest.mark.parametrize("names", ["a", "abcde", "abcdef"])
@pytest.mark.soak  # it builds release 0.11.0
def test_the_status_asks_for_the_manual_steps_after_a_swap_by_the_previous_release(names, drives, new_server, tmp_path):
    server = new_server(empty_set(drives[0], tmp_path, names))
    server.wrapper = release(11)
    start(server, "on").stop()
    server.wrapper = []
    status = admin(server.start().restart(), "status", status=1)
    assert "policies may grant more" in status and ("less parity" in status) == (len(names) == 6)
    for number in re.findall(r"imports acknowledge (\d+)", status):
        admin(server, "imports", "acknowledge", number)
    assert "acknowledge" not in actions(server.restart())


def test_less_parity_is_reported(drives, new_server):
    output = run_drive_import(drives, new_server().start(), "--dry-run", MINIO_KMS_SECRET_KEY=KMS_KEY)
    assert "MinIO had the parity EC:2, but Shale's profile 1+0 tolerates fewer" in output
    server = start(new_server(drives, ["--redundancy", "3+1"]), "on")
    assert "MinIO had the parity EC:2, but Shale's profile 3+1 tolerates fewer" in server.log()


@with_minio
@pytest.mark.parametrize("prefix", [PREFIX, OLDEST_MINIO], ids=["newest", "oldest"])
def test_stored_settings_are_reported(prefix, hook, new_server, tmp_path):
    with running_minio(tmp_path / "minio", prefix=prefix) as minio:
        stock(minio)
        for words in (
            ["api", "cors_allow_origin=https://app.example"],
            ["audit_webhook:used", f"endpoint={hook}"],
            ["audit_webhook:unused", f"endpoint={hook}", "enable=off"],
            ["policy_plugin", f"url={hook}"],
        ):
            minio.mc("admin", "config", "set", "old", *words)
    output = run_drive_import(drives_in(minio.folder), new_server().start(), status=1, MINIO_KMS_SECRET_KEY=KMS_KEY)
    found = {text.split(":")[0]: kind for kind, text in findings(output)}
    assert found == {"api": "differs", "audit_webhook/used": "differs", "policy_plugin": "failed"}


# --- rights ---


def with_iam(folder, files):
    return plain_files(
        folder, {f".minio.sys/config/iam/{path}.json": json.dumps(files[path]).encode() for path in files}
    )


def identity(name, **more):
    return {"version": 1, "credentials": {"accessKey": name, "secretKey": "password1", "status": "on"} | more}


def test_every_member_of_a_disabled_group_is_reported(new_server, tmp_path):
    files = {
        f"users/{name}/identity": identity(name, status=status)
        for name, status in (("ann", "on"), ("bob", "off"), ("eve", "off"))
    }
    files["groups/away/members"] = {"version": 1, "status": "disabled", "members": ["ann", "bob"]}
    swap(server := new_server(with_iam(tmp_path / "data", files)))
    assert set(re.findall(r"differs +user (\w+): .*disabled group", server.log())) == {"ann", "bob"}
    assert re.search("differs +group .*whoever joins it", server.log())


def test_the_action_for_legal_holds_is_reported_before_any_policy_lacks_it(new_server, tmp_path):
    drives = misread_sample.extract(tmp_path / "minio")
    for drive in drives:
        shutil.rmtree(drive / ".shale")
    swap(server := new_server(drives))
    assert re.findall(r"differs +(\w+): an upload with a legal hold", server.log()) == ["locked"]


def test_replacing_console_admin_does_not_limit_the_imported_accounts_of_root(new_server, tmp_path):
    claims = {"accessKey": "job", "parent": KEYS[0], "sa-policy": "inherited-policy"}
    token = jwt.encode(claims, jwt.Key.load("k" * 32, "HS256"))
    files = {"service-accounts/job/identity": identity("job", parentUser=KEYS[0], sessionToken=token)}
    swap(server := new_server(with_iam(tmp_path / "data", files)))
    (tmp_path / "policy").write_text(json.dumps({"Statement": [statement("Allow", "s3:GetObject", "*")]}))
    admin(
        server,
        "policy",
        "set",
        "consoleAdmin",
        tmp_path / "policy",
        SHALE_ROOT_USER=KEYS[0],
        SHALE_ROOT_PASSWORD=KEYS[1],
    )
    assert error_of(client_of(server.url, "job", "password1").create_bucket, Bucket="new") is None


# --- a return to MinIO ---


@with_minio
@pytest.mark.parametrize("prefix", [PREFIX, OLDEST_MINIO], ids=["newest", "oldest"])
@pytest.mark.parametrize("pool", ["d1", "d{1...4}"])
def test_a_return_to_minio_is_noticed_in_a_copy(pool, prefix, new_server, tmp_path):
    with running_minio(tmp_path / "minio", [pool], prefix=prefix) as minio:
        stock(minio)
    start(new_server(drives_in(minio.folder)), "on").stop()
    start(new_server(copy_of(minio.folder, "before")), "on").stop()
    with running_minio(minio.folder, [pool], prefix=prefix) as minio:
        stock(minio, b"second")
    with pytest.raises(NotStarted, match=STALE):
        start(new_server(copy_of(minio.folder, "after")), "on")


@pytest.mark.parametrize("newer", ["tmp", "format.json"])
def test_a_return_is_noticed_in_a_copy_over_an_older_one(drives, new_server, newer):
    """The older copy still has the canary."""
    server = start(new_server(drives), "on")
    server.stop()
    written = next((drives[0] / "plain").rglob("xl.meta")).parent
    shutil.copytree(written, written.with_name("later"))
    os.utime(drives[0] / ".minio.sys" / newer, (4e9, 4e9))
    with pytest.raises(NotStarted, match=STALE):
        start(server, "on")


@pytest.mark.parametrize("newer", ["tmp", "format.json"])
def test_a_copy_that_is_too_large_to_compare_needs_consent(drives, new_server, newer):
    many = drives[0] / ".minio.sys" / "many"
    many.mkdir()
    for number in range(50_001):
        (many / str(number)).touch()
    server = new_server(drives)
    for _ in range(2):
        start(server, "on").stop()
    os.utime(drives[0] / ".minio.sys" / newer, (4e9, 4e9))
    with pytest.raises(NotStarted, match="copied without their times"):
        start(server, "on")
    for setting in ("skip", "on"):
        start(server, setting).stop()


def test_content_decides_whether_minio_has_run(drives, new_server):
    server = start(new_server(drives), "on")
    server.stop()
    os.utime(drives[0] / ".minio.sys/tmp")  # a copy that keeps only the times of files
    shutil.rmtree(drives[1])
    drives[1].mkdir()
    assert contents(start(server, "on").client(), "plain") == OBJECTS
    server.stop()
    (drives[2] / CANARY).unlink()
    os.utime(drives[2] / ".minio.sys/tmp", (0, 0))
    with pytest.raises(NotStarted, match=STALE):
        start(server, "on")
    delete_minio(drives)
    assert contents(start(server, "on").client(), "plain") == OBJECTS


def test_the_scanners_files_show_a_return_in_the_layout_of_plain_files(new_server, tmp_path):
    drive = plain_files(tmp_path / "minio/data", {"app/a": b"a", ".minio.sys/buckets/.bloomcycle.bin": b"1"})
    start(new_server(drive), "on").stop()
    (drive / ".minio.sys/buckets/.bloomcycle.bin").write_bytes(b"2")
    with pytest.raises(NotStarted, match=STALE):
        start(new_server(copy_of(drive.parent, "copy")), "on")


@pytest.mark.parametrize("change", ["none", "overwrite", "create", "delete", "too deep to compare"])
def test_a_short_return_is_noticed_in_a_copy_of_plain_files(change, new_server, tmp_path):
    def stored(key, body):
        metadata = {"version": "1.0.2", "meta": {"etag": hashlib.md5(body).hexdigest()}}
        return {f"app/{key}": body, f".minio.sys/buckets/app/{key}/fs.json": json.dumps(metadata).encode()}

    other = "app/" + "d/" * 70 * (change == "too deep to compare") + "b"
    drive = plain_files(tmp_path / "minio/data", stored("a", b"old") | {other: b"b"})
    (drive / ".minio.sys/tmp").mkdir()
    for path in drive.rglob("*"):
        os.utime(path, (1e9, 1e9))
    start(new_server(drive), "on").restart().stop()
    plain_files(drive, {"overwrite": stored("a", b"new"), "create": stored("c", b"new")}.get(change, {}))
    if change == "delete":
        (drive / other).unlink()
    server = new_server(copy_of(drive.parent, "copy"))
    if change != "none":
        with pytest.raises(NotStarted, match=STALE):
            start(server, "on")
        start(server, "skip").stop()
    assert contents(start(server, "on").client(), "app")["a"] == b"old"


@pytest.mark.full
@pytest.mark.soak  # it builds release 0.11.0
def test_a_record_of_the_previous_release_is_upgraded(drives, new_server):
    old = new_server(drives)
    old.wrapper = release(11)
    start(old, "on").stop()
    unknown = new_server(copy_of(drives[0].parent, "unknown"))
    with pytest.raises(NotStarted, match="or they were copied without their times"):
        start(unknown, "on")
    start(unknown, "skip").stop()
    start(unknown, "on").stop()
    start(new_server(drives), "on").stop()
    assert contents(start(new_server(copy_of(drives[0].parent, "known")), "on").client(), "plain") == OBJECTS
    shutil.rmtree(drives[0] / ".minio.sys/tmp")
    (drives[0] / ".minio.sys/tmp").mkdir()
    with pytest.raises(NotStarted, match=STALE):
        start(new_server(drives), "on")


# --- ordinary volumes ---


def litter(drives):
    """Adds what a NAS and its clients do to every directory."""
    for folder, _, files in [entry for drive in drives for entry in os.walk(drive)]:
        added = [Path(folder, name) for name in ("@eaDir", "#recycle", ".snapshot", "lost+found", ".AppleDouble")]
        for path in added:
            path.mkdir(exist_ok=True)
        for name in files:
            for sidecar in (f"@eaDir/{name}@SynoEAStream", f".AppleDouble/{name}", f"._{name}"):
                Path(folder, sidecar).write_bytes(APPLE_DOUBLE)
        Path(folder, ".DS_Store").write_bytes(b"Bud1")
        Path(folder, ".snapshot/latest").symlink_to("hourly.0")


def test_the_entries_of_a_nas_are_passed_over(drives, new_server):
    litter(drives)
    server = start(new_server(drives), "on")
    server.stop()
    litter(drive / ".shale" for drive in drives)
    s3 = start(server, "on").client()
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["history", "plain"]
    assert contents(s3, "plain") == OBJECTS
    assert "eaDir" not in server.log()


@pytest.mark.parametrize("buckets", [[], ["app"]])
def test_a_new_volume_of_a_nas_counts_as_empty(buckets, new_server, tmp_path):
    tmp_path.joinpath("data", *buckets).mkdir(parents=True)
    litter([tmp_path / "data"])
    (tmp_path / "data/#recycle/xl.meta").touch()
    server = new_server(tmp_path / "data")
    s3 = swap(server) if buckets else server.start().client()
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == buckets


@with_minio
def test_objects_with_the_names_of_a_nas_are_imported(new_server, tmp_path):
    keys = ["@eaDir/a", "b/#recycle/c", ".snapshot/d", "lost+found", "e/.DS_Store", "._f", ".AppleDouble/g"]
    with running_minio(tmp_path / "minio") as minio:
        stock(minio, APPLE_DOUBLE)
        for key in keys:
            minio.s3.put_object(Bucket="app", Key=key, Body=APPLE_DOUBLE)
    assert contents(swap(new_server(drives_in(minio.folder))), "app") == dict.fromkeys([*keys, "report"], APPLE_DOUBLE)


@pytest.mark.parametrize(
    "keys", [("a/b+c/dQ==", "x/y+z=,:12"), (" the admin:1\n", "a password\n"), ("größe", "paßwörter")]
)
def test_minios_root_credentials_sign_requests(keys, new_server, tmp_path):
    server = new_server(plain_files(tmp_path / "data", {"app/a": b"a"}))
    s3 = swap(server, keys, MINIO_DEFAULT_BUCKETS="new")
    assert contents(s3, "app") == {"a": b"a"} and contents(s3, "new") == {}
    with urllib.request.urlopen(s3.generate_presigned_url("get_object", {"Bucket": "app", "Key": "a"})) as response:
        assert response.read() == b"a"


def test_each_encryption_of_users_and_settings_is_read(new_server, tmp_path):
    files = {"config.json": CONFIG_OF_2021}
    for name, identity in (("alice", ALICE_OF_2021), ("bob", BOB_WITHOUT_AES)):
        files[f"iam/users/{name}/identity.json"] = identity
        files[f"iam/policydb/users/{name}.json"] = b'{"version":1,"policy":"readwrite"}'
    drive = plain_files(tmp_path / "data", {f".minio.sys/config/{path}": data for path, data in files.items()})
    litter([drive])
    server, other = new_server(drive), new_server().start()
    run_import("--minio-drives", other, drive, keys=KEYS, status=3, MINIO_KMS_SECRET_KEY=KMS_KEY)
    with pytest.raises(NotStarted, match="alice/identity.json: it is encrypted; set the root credentials"):
        swap(server, (KEYS[0], "another-password"))
    swap(server)
    assert "`cors_allow_origin` is not imported" in server.log()
    for url in (server.url, other.url):
        for name in ("alice", "bob"):
            assert error_of(client_of(url, name, f"{name}-password").create_bucket, Bucket=name) is None


@with_minio
@pytest.mark.parametrize("prefix", [PREFIX, OLDEST_MINIO], ids=["newest", "oldest"])
def test_objects_that_were_encrypted_without_aes_instructions_are_read(prefix, new_server, tmp_path, noise):
    with running_minio(tmp_path / "minio", prefix=prefix, MINIO_KMS_SECRET_KEY=None) as minio:
        stock(minio)  # the configuration stays plain, so only objects show a wrong key
    with running_minio(minio.folder, prefix=prefix, GODEBUG="cpu.aes=off") as minio:
        stock(minio, noise, ServerSideEncryption="AES256")
        minio.s3.put_object(Bucket="app", Key="kms", Body=b"k", ServerSideEncryption="aws:kms", SSEKMSKeyId="vault-key")
    server = new_server(drives_in(minio.folder))
    with pytest.raises(NotStarted, match="the key fits none of it"):
        swap(server, MINIO_KMS_SECRET_KEY=WRONG_KEY)
    assert contents(swap(server), "app") == {"report": noise, "kms": b"k"}


def test_the_right_key_works_after_a_wrong_one(drives, new_server):
    server = new_server(drives)
    with pytest.raises(NotStarted, match="the key fits none of it"):
        swap(server, MINIO_KMS_SECRET_KEY=WRONG_KEY)
    assert contents(swap(server), "plain") == OBJECTS
    server.stop()
    assert error_of(swap(server, MINIO_KMS_SECRET_KEY=WRONG_KEY).get_object, Bucket="plain", Key="secret <&>")
    server.stop()
    assert contents(swap(server), "plain") == OBJECTS


@pytest.mark.full
@pytest.mark.soak  # it builds release 0.11.0
def test_an_import_that_the_previous_release_began_with_a_wrong_key_has_a_remedy(drives, new_server):
    old = new_server(drives)
    old.wrapper = release(11)
    with pytest.raises(NotStarted):
        start(old, "on", WRONG_KEY)
    with pytest.raises(NotStarted, match="it began with another master key"):
        start(new_server(drives), "on")
    for drive in drives:
        shutil.rmtree(drive / ".shale")
    assert contents(start(new_server(drives), "on").client(), "plain") == OBJECTS
