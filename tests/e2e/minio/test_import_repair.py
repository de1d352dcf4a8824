"""`shale import --repair` on a store that 0.11.0 has damaged (docs/operate/import-repair.md)."""

import concurrent.futures
import json
import os
import re
import shutil
import subprocess
import sys
import types

import pytest
from helpers import misread_sample
from helpers.importing import inventory, proxy, run_drive_import, run_import, total, versions
from helpers.minio_process import statement
from helpers.misread_sample import BODIES, BUCKETS
from helpers.replicating import actions, admin, error_of
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY, run
from helpers.sites import catch_up
from helpers.wire import eventually

ASKS = "shale import --repair"


@pytest.fixture
def drives(tmp_path):
    return misread_sample.extract(tmp_path / "minio")


def acknowledge_policies(server):
    for number in re.findall(r"policies may grant more.* acknowledge (\d+)", actions(server)):
        admin(server, "imports", "acknowledge", number)


def upgrade(server):
    server.start()
    assert eventually(lambda: server.metrics().get("shale_feature_level", 0) >= 12, 60)
    acknowledge_policies(server)
    return server


def repair(server, *words, **options):
    """With the variables of a container that has replaced MinIO."""
    root = {
        "SHALE_ROOT_USER": "",
        "SHALE_ROOT_PASSWORD": "",
        "MINIO_ROOT_USER": ACCESS_KEY,
        "MINIO_ROOT_PASSWORD": SECRET_KEY,
    }
    return run_import("--repair", server, *words, keys=("", ""), **root, **options)


def wrong(server):
    """(bucket, key, version) of each version that has the size of what MinIO was given, but other bytes."""
    s3 = server.client()
    return {
        (bucket, entry["Key"], entry["VersionId"])
        for bucket, bodies in BUCKETS.items()
        for entry in s3.list_object_versions(Bucket=bucket)["Versions"]
        if entry["Size"] == len(body := bodies.get(entry["Key"], b""))
        and s3.get_object(Bucket=bucket, Key=entry["Key"], VersionId=entry["VersionId"])["Body"].read() != body
    }


def lines(output, kind):
    return set(re.findall(rf"^  {kind} +(\w+)/(\S+): version ([\w-]+)", output, re.M))


def keys_of(found, bucket, prefix=""):
    return sorted(key for name, key, _ in found if name == bucket and key.startswith(prefix))


def without_data(s3, bucket):
    ids = {key: [entry["VersionId"] for entry in entries] for key, entries in versions(s3, bucket).items()}
    return ids, [facts | {"data": 0, "etag": 0} for entries in inventory(s3, bucket).values() for facts in entries]


def test_it_repairs_the_data_and_undoes_nothing(drives, new_server, tmp_path):
    server = upgrade(new_server(drives))
    s3, damaged = server.client(), wrong(server)
    assert ASKS in admin(server, "status", status=1)
    assert lines(repair(server, "--dry-run", *drives, status=1), "damaged") == damaged
    assert ASKS in run_drive_import(drives, server, "--dry-run", status=1)

    for bucket in ("plain", "versioned"):
        assert "parts" in keys_of(damaged, bucket) and keys_of(damaged, bucket, "large")
        replaced, deleted, tagged, edited, *_ = ({"Bucket": bucket, "Key": k} for k in keys_of(damaged, bucket, "s"))
        s3.put_object(**replaced, Body=b"later")
        s3.delete_object(**deleted)
        s3.put_object_tagging(**tagged, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        s3.copy_object(**edited, CopySource=edited, MetadataDirective="REPLACE", ServerSideEncryption="AES256")
        s3.copy_object(Bucket=bucket, Key="copy", CopySource="plain/parts")
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}}
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    before = [without_data(s3, bucket) for bucket in BUCKETS]

    repair(server, *drives)
    assert not wrong(server) and [without_data(s3, bucket) for bucket in BUCKETS] == before
    for bucket in ("plain", "versioned"):
        assert s3.get_object(Bucket=bucket, Key=keys_of(damaged, bucket, "s")[0])["Body"].read() == b"later"
        assert s3.get_object(Bucket=bucket, Key="copy")["Body"].read() == BODIES["parts"]
    assert total(repair(server, *drives), "repaired") == 0
    server.stop()
    run(BINARY, "fsck", *drives)
    assert not actions(server.start())

    variables = os.environ | {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
    command = [
        sys.executable,
        "-m",
        "awscli",
        "--endpoint-url",
        server.url,
        "s3",
        "sync",
        "s3://plain",
        tmp_path / "out",
    ]
    subprocess.run(command, env=variables | {"AWS_DEFAULT_REGION": "us-east-1"}, check=True, capture_output=True)
    replaced, deleted, *_ = keys_of(damaged, "plain", "s")
    expected = {key: body for key, body in BODIES.items() if key != deleted}
    expected |= {replaced: b"later", "copy": BODIES["parts"]}
    assert {path.name: path.read_bytes() for path in (tmp_path / "out").iterdir()} == expected


def test_it_finds_the_damage_when_minios_files_are_gone(drives, new_server):
    for path in [path for drive in drives for path in drive.iterdir() if path.name != ".shale"]:
        shutil.rmtree(path)
    server = upgrade(new_server(drives))
    damaged = wrong(server)
    assert lines(repair(server, "--import-log", drives[0].parent / "import.log", status=1), "damaged") == damaged

    output = repair(server, status=1)
    evident = {each for each in damaged if each[0] != "plain" or each[1].startswith(("picture", "text"))}
    assert keys_of(evident, "plain", "picture") and keys_of(evident, "plain", "text")
    assert lines(output, "damaged") == evident and lines(output, "unsure") >= damaged - evident
    assert wrong(server) == damaged and ASKS in actions(server)
    admin(server, "imports", "acknowledge", "0")
    assert not actions(server.restart())


def test_it_follows_damaged_data_that_has_another_etag(drives, new_server):
    server = upgrade(new_server(drives))
    s3 = server.client()
    encrypted, appended, source, *_ = ({"Bucket": "plain", "Key": k} for k in keys_of(wrong(server), "plain", "s"))
    s3.copy_object(**encrypted, CopySource=encrypted, MetadataDirective="REPLACE", ServerSideEncryption="aws:kms")
    s3.copy_object(**appended, CopySource=appended, MetadataDirective="REPLACE")
    s3.put_object(**appended, Body=b"more", WriteOffsetBytes=len(BODIES[appended["Key"]]))
    upload = {"Bucket": "plain", "Key": "part-copy"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part_copy(**upload, PartNumber=1, CopySource=source)["CopyPartResult"]["ETag"]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert keys_of(lines(repair(server, *drives, status=1), "damaged"), "plain") == ["part-copy", appended["Key"]]
    assert not wrong(server) and s3.head_object(**encrypted)["ServerSideEncryption"] == "aws:kms"


@pytest.mark.parametrize("encryption", [{}, {"ServerSideEncryption": "aws:kms"}], ids=["plain", "kms"])
def test_damage_that_moves_during_the_repair_is_not_passed_over(encryption, drives, new_server):
    server = upgrade(new_server(drives))
    s3, key = server.client(), keys_of(wrong(server), "plain", "s")[0]
    pending = [key]
    if encryption:
        s3.copy_object(Bucket="plain", Key=key, CopySource=f"plain/{key}", **encryption)

    def copy_behind_it(method, path, forward):
        if method == "HEAD" and path.startswith(f"/plain/{key}") and pending:
            s3.copy_object(Bucket="plain", Key="a-copy", CopySource=f"plain/{pending.pop()}", **encryption)
        return forward()

    with proxy(server.port, copy_behind_it) as url:
        assert keys_of(lines(repair(server, *drives, to=url, status=1), "failed"), "plain") == ["a-copy"]
    assert ASKS in actions(server)
    repair(server, *drives)
    assert s3.get_object(Bucket="plain", Key="a-copy")["Body"].read() == BODIES[key]


def test_a_copy_that_races_the_repair_of_its_source_keeps_no_stale_checksum(drives, new_server):
    server = upgrade(new_server(drives))
    s3, copies = server.client(), {}

    def copy_meanwhile(method, path, forward):
        if method != "PUT" or not path.startswith("/versioned/") or "?" in path:
            return forward()
        key = path.rpartition("/")[2]

        def copy(number):
            copies[name := f"a-{key}-{number}"] = BODIES[key]
            s3.copy_object(Bucket="versioned", Key=name, CopySource=path[1:], ChecksumAlgorithm="SHA256")

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            results = pool.map(copy, range(10))
            next(results)
            response = forward()
            list(results)
        return response

    with proxy(server.port, copy_meanwhile) as url:
        repair(server, *drives, to=url, status=1)
    repair(server, *drives)
    for name, body in copies.items():  # boto3 verifies the checksum
        assert s3.get_object(Bucket="versioned", Key=name, ChecksumMode="ENABLED")["Body"].read() == body


def test_a_locked_version_is_never_changed(drives, new_server):
    server = upgrade(new_server(drives))
    s3, held = server.client(), min(each for each in wrong(server) if each[0] == "locked")
    key = {"Bucket": held[0], "Key": held[1]}
    s3.put_object_legal_hold(**key, LegalHold={"Status": "ON"})
    head = s3.head_object(**key)

    def as_repair(request, **_):
        time = str(int(head["LastModified"].timestamp() * 1000))
        fields = {"": "x", "-repair": "1", "-time": time, "-after-time": time, "-after": held[2]}
        for name, value in (fields | {"-after-etag": head["ETag"].strip('"')}).items():
            request.headers["x-amz-shale-import" + name] = value

    direct = server.client()
    direct.meta.events.register("before-sign.s3.PutObject", as_repair)
    assert "AccessDenied" in str(error_of(direct.put_object, **key, Body=bytes(head["ContentLength"])))
    direct.meta.events.unregister("before-sign.s3.PutObject", as_repair)
    for _ in range(2):
        assert lines(repair(server, *drives, status=1), "damaged") == wrong(server) == {held}
        assert len(versions(s3, "locked")[held[1]]) == 3
    assert s3.get_object(**key)["Body"].read() == BUCKETS["locked"][held[1]] and ASKS in actions(server)
    s3.put_object_legal_hold(**key, VersionId=held[2], LegalHold={"Status": "OFF"})
    assert lines(repair(server, *drives), "repaired") == {held}


def test_a_quota_or_a_deny_stops_the_repair_with_its_remedy(drives, new_server):
    server = upgrade(new_server(drives))
    s3 = server.client()
    admin(server, "quota", "set", "plain", "1MiB")
    for bucket, action in ("versioned", "s3:PutObject"), ("locked", "s3:GetObject"):
        denial = statement("Deny", action, f"{bucket}/*") | {"Principal": "*"}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [denial]}))
    output = repair(server, *drives, status=1)
    assert re.search("damaged +plain/parts: .*`shale admin quota clear plain`, repeat the repair, and set", output)
    assert re.search("damaged +versioned/parts: .*Deny of s3:PutObject, repeat the repair, and set", output)
    assert re.search("failed +locked/held-0: .*Deny of s3:GetObject", output)
    assert "--final" not in output and ASKS in actions(server)
    admin(server, "quota", "clear", "plain")
    for bucket in ("versioned", "locked"):
        s3.delete_bucket_policy(Bucket=bucket)
    repair(server, *drives)
    assert not wrong(server) and not actions(server)


def test_every_snapshot_is_checked_with_and_without_minios_files(drives, new_server):
    server = upgrade(new_server(drives))
    s3, damaged = server.client(), wrong(server)
    hidden = {"Bucket": "plain", "Key": keys_of(damaged, "plain", "s")[0]}
    s3.copy_object(**hidden, CopySource=hidden, MetadataDirective="REPLACE", ServerSideEncryption="aws:kms")
    for number in range(16):
        s3.create_bucket(Bucket=f"empty-{number}")
        admin(server, "snapshot", "create", f"empty-{number}", "old")
    for bucket in ("plain", "versioned"):
        admin(server, "snapshot", "create", bucket, "old")
    assert "plain" not in server.admin("/snapshots")[1], "it must be on a later page"
    # The log names no version that has been changed since.
    for words, unknown in (
        (drives, set()),
        (["--import-log", drives[0].parent / "import.log"], {("plain", hidden["Key"])}),
    ):
        output = repair(server, *words, status=1)
        kept = set(re.findall(r"damaged +(\w+)-old-s3alias/(\S+): ", output))
        assert kept == {(bucket, key) for bucket, key, _ in damaged if bucket != "locked"} - unknown
        assert total(output, "failed or skipped") == 0 and not wrong(server) and ASKS in actions(server)
    assert re.search("damaged +plain-old-s3alias/picture", repair(server, status=1))


def test_snapshots_that_cannot_be_listed_keep_the_line_in_the_status(drives, new_server):
    server = upgrade(new_server(drives))
    for status in (400, 409, 500, 200):
        with proxy(server.admin_port, lambda *_, status=status: (status, [], b"{}")) as url:
            behind = types.SimpleNamespace(url=server.url, address="127.0.0.1", admin_port=url.rpartition(":")[2])
            assert "cannot check the snapshots" in repair(behind, *drives, status=3)
        assert ASKS in actions(server)
    admin(server, "snapshot", "create", "versioned", "repaired")
    repair(server, *drives)
    assert not actions(server)


@pytest.mark.full
def test_a_held_upgrade_only_lists_the_damage(drives, new_server):
    server = new_server(drives, ["--hold-upgrade"]).start()
    assert ASKS in actions(server)
    assert "finish the upgrade" in repair(server, *drives, status=2)
    assert lines(repair(server, "--dry-run", *drives, status=1), "damaged") == wrong(server)


@pytest.mark.full
def test_a_store_on_other_drives_asks_for_the_repair_too(drives, new_server, tmp_path):
    others = [(drive / ".shale").rename(tmp_path / drive.name) for drive in drives]
    for other in others:
        (other / "minio-imported").unlink()
    server = new_server(others).start()
    assert eventually(lambda: ASKS in actions(server) and server.metrics().get("shale_feature_level", 0) >= 12, 60)
    repair(server, *drives[1:])
    assert "policies may grant more" in actions(server)
    acknowledge_policies(server)
    assert not wrong(server) and not actions(server)


@pytest.mark.full
def test_with_packs_a_snapshot_and_a_standby(drives, new_server):
    primary, standby = upgrade(new_server(drives, ["--pack-delay", "1"])), upgrade(new_server())
    keys = {"SHALE_TARGET_ACCESS_KEY": ACCESS_KEY, "SHALE_TARGET_SECRET_KEY": SECRET_KEY}
    admin(primary, "site", "add", standby.url, "--own-url", primary.url, "--allow-http", **keys)
    admin(primary, "snapshot", "create", "plain", "before")
    assert eventually(lambda: json.loads(primary.admin("/site")[1]).get("replicated_up_to"), 90)
    damaged = wrong(primary)
    assert wrong(standby) == damaged

    kept = re.findall(r"damaged +plain-before-s3alias/(\S+): ", repair(primary, *drives, status=1))
    assert sorted(kept) == keys_of(damaged, "plain")
    assert eventually(lambda: not keys_of(wrong(standby), "plain"), 90) and not wrong(primary)
    catch_up(primary, standby)  # a version that has changed under its id holds no recovery point back
    repair(standby, *drives)
    assert not wrong(standby)
    assert eventually(lambda: "\n" not in actions(primary), 120), actions(primary)
    assert "--repair" in actions(primary)

    admin(primary, "snapshot", "restore", "plain", "before")
    assert keys_of(wrong(primary), "plain") == keys_of(damaged, "plain")
    admin(primary, "snapshot", "delete", "plain", "before")
    repair(primary, *drives)
    assert not wrong(primary) and eventually(lambda: not actions(primary), 90)
    primary.stop()
    run(BINARY, "fsck", *drives)
