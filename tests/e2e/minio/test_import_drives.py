"""The import of MinIO's drives, by `shale import --minio-drives` and at the first start, without a MinIO."""

import hashlib
import json
import os
import shutil
import socket

import pytest
from helpers import minio_sample
from helpers.importing import (
    client_of,
    findings,
    kill_during_import,
    run_drive_import,
    setting,
    snapshot,
    total,
    versions,
)
from helpers.minio_process import KMS_KEY, error_of
from helpers.minio_sample import OBJECTS
from helpers.minio_swap import plain_files, start
from helpers.objects import contents
from helpers.server import NotStarted


@pytest.fixture
def drives(tmp_path):
    return minio_sample.extract(tmp_path / "minio")


def test_the_command_imports_objects_versions_and_users(drives, new_server):
    new, before = new_server().start(), snapshot(drives)
    output = run_drive_import([drives[0].parent / "d{1...4}"], new, MINIO_KMS_SECRET_KEY=KMS_KEY)
    assert total(output, "versions copied") == 17 and total(output, "blocks rebuilt from parity") == 0
    assert contents(new.client(), "plain") == OBJECTS
    kinds = [(entry["VersionId"] == "null", "Marker" in entry) for entry in versions(new.client(), "history")["bottom"]]
    assert kinds == [(False, True), (False, False), (True, False)]
    alice = client_of(new.url, "alice", "alice-password")
    assert [error_of(alice.get_object, Bucket="plain", Key=key) for key in ("photo/thumb", "photo")] == [
        None,
        "AccessDenied",
    ]
    output = run_drive_import(drives[::-1], new, "--verify", MINIO_KMS_SECRET_KEY=KMS_KEY)
    assert (total(output, "versions copied"), total(output, "versions already present")) == (0, 17)
    assert snapshot(drives) == before


@pytest.mark.full
def test_the_first_start_imports_once(drives, new_server):
    server, before = new_server(drives), snapshot(drives)
    with pytest.raises(NotStarted, match=f"SHALE_IMPORT_MINIO=on.*`shale import --minio-drives {drives[0]} "):
        server.start()
    s3 = start(server, "on").client()
    assert contents(s3, "plain") == OBJECTS
    s3.delete_object(Bucket="plain", Key="photo")
    for mode in ("on", "off"):
        server.stop()
        assert "photo" not in contents(start(server, mode).client(), "plain")
    server.stop()
    assert snapshot(drives) == before

    shutil.rmtree(drives[2] / ".minio.sys/tmp")  # as a start of MinIO does
    with pytest.raises(NotStarted, match="MinIO has run on the directories since they were imported"):
        start(server, "on")
    start(server, "skip").stop()
    assert "photo" not in contents(start(server, "on").client(), "plain")
    server.stop()

    for drive in drives:
        (drive / ".shale/minio-imported").unlink()
    with pytest.raises(NotStarted, match="Shale already has buckets"):
        start(server, "on")


@pytest.mark.full
def test_the_manual_route_works_in_place(drives, new_server):
    server = start(new_server(drives), "skip")
    assert server.client().list_buckets()["Buckets"] == []
    run_drive_import(drives, server, MINIO_KMS_SECRET_KEY=KMS_KEY)
    server.stop()
    assert contents(start(server, "off").client(), "plain") == OBJECTS


@pytest.mark.full
def test_what_cannot_be_read_is_named_and_stops_the_first_start(drives, new_server):
    for drive in drives[:3]:
        next((drive / "plain/parts.txt").glob("*/part.2")).unlink()
    server = new_server(drives)
    with pytest.raises(NotStarted, match="SHALE_IMPORT_MINIO=partial"):
        start(server, "on", key="")
    for line in ("failed   plain/secret <&>: it is encrypted; set MINIO_KMS_SECRET_KEY", "IAM: no users are imported"):
        assert line in server.log()
    with pytest.raises(
        NotStarted, match=r"skipped  plain/parts.txt: .* missing, unreadable or corrupt(.|\n)*missing=1"
    ):
        start(server, "on")
    assert contents(start(server, "partial").client(), "plain").keys() == OBJECTS.keys() - {"parts.txt"}
    server.stop()
    assert "some of MinIO's data was left out" in start(server, "on").log()
    assert "an import has left out data" in server.admin("/cluster")[1]


@pytest.mark.full
def test_an_unreadable_policy_keeps_its_users_out(drives, new_server):
    for drive in drives:
        (drive / ".minio.sys/config/iam/policies/no-photo/policy.json/xl.meta").write_bytes(b"XL2 ")
        (drive / ".minio.sys/buckets/history/.metadata.bin/xl.meta").write_bytes(b"")
    new = new_server().start()
    output = run_drive_import(drives, new, status=1, MINIO_KMS_SECRET_KEY=KMS_KEY)
    assert "policies/no-photo/policy.json: its xl.meta is damaged" in output
    assert json.loads(new.admin("/access")[1])["users"] == []
    assert "history: cannot copy the bucket policy: the bucket's settings are unreadable" in output
    assert total(output, "versions copied") == 17


@pytest.mark.full
def test_delete_removes_only_what_the_drives_no_longer_have(drives, new_server):
    new = new_server().start()
    run_drive_import(drives, new, MINIO_KMS_SECRET_KEY=KMS_KEY)
    new.client().put_object(Bucket="plain", Key="own", Body=b"x")
    for drive in drives:
        (drive / "plain/photo/xl.meta").write_bytes(b"damaged")
    for drive in drives[1:]:
        shutil.rmtree(drive / "plain/photo/thumb")
    output = run_drive_import(drives, new, "--delete", status=1, MINIO_KMS_SECRET_KEY=KMS_KEY)
    assert [text.split(":")[0] for _, text in findings(output)] == ["plain/photo"]
    assert total(output, "remnants on stale drives") == 1
    assert contents(new.client(), "plain").keys() == OBJECTS.keys() - {"photo/thumb"} | {"own"}


@pytest.mark.full
def test_drives_that_cannot_be_used_are_refused(drives, new_server, tmp_path):
    new, other = new_server().start(), plain_files(tmp_path / "other", {})
    for paths, message in (
        ([tmp_path], "format.json: No such file or directory"),
        (drives[:1], "3 of the 4 drives of an erasure set are missing"),
        ([*drives, drives[0]], "are the same drive"),
        ([*drives, other], "belongs to another deployment"),
        (["http://host/data"], "a directory or a range"),
    ):
        assert message in run_drive_import(paths, new, status=2)
    assert "malformed" in run_drive_import(drives, new, status=2, MINIO_KMS_SECRET_KEY="key")
    assert new.client().list_buckets()["Buckets"] == []


@pytest.mark.full
def test_the_layout_of_plain_files_is_read(new_server, tmp_path):
    parts = [b"a" * (5 << 20), b"b"]
    etag = hashlib.md5(b"".join(hashlib.md5(part).digest() for part in parts)).hexdigest() + "-2"
    described = {
        "meta": {"etag": etag, "content-type": "text/x", "X-Amz-Meta-Color": "red"},
        "parts": [{"number": number, "size": len(part)} for number, part in enumerate(parts, 1)],
    }
    files = {"old/a/parts": b"".join(parts), "old/dropped in": b"x"}
    files[".minio.sys/buckets/old/a/parts/fs.json"] = json.dumps(described).encode()
    files[".minio.sys/buckets/old/tagging.xml"] = b"<Tagging><TagSet><Tag><Key>a</Key><Value/></Tag></TagSet></Tagging>"
    drive = plain_files(tmp_path / "data", files)
    (drive / "old/empty").mkdir()
    (tmp_path / "outside").write_text("private")
    (drive / "old/link").symlink_to(tmp_path / "outside")
    new = new_server().start()
    output = run_drive_import([drive], new, status=1)
    assert [(kind, text.split(":")[0]) for kind, text in findings(output)] == [("skipped", "old/link")]
    assert contents(new.client(), "old") == {"a/parts": b"".join(parts), "dropped in": b"x", "empty/": b""}
    head = new.client().head_object(Bucket="old", Key="a/parts")
    assert (head["ETag"], head["ContentType"], head["Metadata"]) == (f'"{etag}"', "text/x", {"color": "red"})
    assert new.client().get_bucket_tagging(Bucket="old")["TagSet"] == [{"Key": "a", "Value": ""}]


@pytest.mark.full
def test_minios_variables_define_targets_and_open_no_existing_bucket(new_server, tmp_path):
    rule = "<Id>r</Id><Event>s3:ObjectRemoved:*</Event><Queue>arn:minio:sqs::_:webhook</Queue>"
    rules = f"<NotificationConfiguration><QueueConfiguration>{rule}</QueueConfiguration></NotificationConfiguration>"
    files = {"private/a": b"a", ".minio.sys/buckets/private/notification.xml": rules.encode()}
    server = new_server(plain_files(tmp_path / "data", files))
    server.wrapper = ["bash", "-c", 'exec -a minio "$@"', "bash"]
    with socket.create_server(("127.0.0.1", 0)) as hook:
        server.environment = {
            "SHALE_IMPORT_MINIO": "on",
            "MINIO_DEFAULT_BUCKETS": "private:download,new:download",
            "MINIO_NOTIFY_WEBHOOK_ENABLE": "on",
            "MINIO_NOTIFY_WEBHOOK_ENDPOINT": f"http://127.0.0.1:{hook.getsockname()[1]}/",
        }
        s3 = server.start().client()
        assert [setting(s3, "bucket_policy", bucket) is not None for bucket in ("private", "new")] == [False, True]
        assert s3.get_bucket_notification_configuration(Bucket="private")["QueueConfigurations"][0]["Id"] == "r"


@pytest.mark.full
def test_the_first_start_checks_the_space(new_server, tmp_path):
    drive = plain_files(tmp_path / "data", {"big/sparse": b""})
    os.truncate(drive / "big/sparse", shutil.disk_usage(drive).free * 3 // 2)
    others = [tmp_path / name for name in "abc"]  # on the same file system, so they add no space
    for other in others:
        other.mkdir()
    with pytest.raises(NotStarted, match="it needs .* and the drives have room for"):
        start(new_server([drive, *others]), "partial")


@pytest.mark.full
def test_a_killed_first_start_resumes_and_serves_nothing_before(new_server, tmp_path):
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::first/*"}
    files = {"first/a": b"a", ".minio.sys/buckets/first/policy.json": json.dumps({"Statement": [deny]}).encode()}
    many = {f"{number % 7}/{number}": b"%d" % number for number in range(1500)}
    drive = plain_files(tmp_path / "data", files | {f"second/{key}": data for key, data in many.items()})
    server = new_server(drive)
    kill_during_import(server, "first", {})
    with pytest.raises(NotStarted, match="has not been imported"):
        start(server, "off")
    s3 = start(server, "on").client()
    listed = [
        entry for page in s3.get_paginator("list_objects_v2").paginate(Bucket="second") for entry in page["Contents"]
    ]
    assert {entry["Key"]: entry["ETag"].strip('"') for entry in listed} == {
        key: hashlib.md5(data).hexdigest() for key, data in many.items()
    }
    assert error_of(s3.get_object, Bucket="first", Key="a") == "AccessDenied"


def test_a_first_start_that_is_killed_just_after_it_wrote_a_deny_resumes(new_server, tmp_path):
    resources = ["arn:aws:s3:::first", "arn:aws:s3:::first/*"]
    deny = {"Effect": "Deny", "Principal": "*", "Action": ["s3:ListBucket", "s3:GetObject"], "Resource": resources}
    files = {"first/a": b"a", ".minio.sys/buckets/first/policy.json": json.dumps({"Statement": [deny]}).encode()}
    drive = plain_files(tmp_path / "data", files)
    server = start(new_server(drive), "on")
    server.kill9()
    (drive / ".shale/minio-imported").rename(drive / ".shale/minio-importing")
    s3 = start(server, "on").client()
    assert error_of(s3.get_object, Bucket="first", Key="a") == "AccessDenied"
    s3.delete_bucket_policy(Bucket="first")
    assert contents(s3, "first") == {"a": b"a"}


def test_a_volume_that_was_copied_without_its_times_still_starts(new_server, tmp_path):
    drive = plain_files(tmp_path / "data", {"first/a": b"a", ".minio.sys/tmp/x": b""})
    for path in drive.rglob("*"):
        os.utime(path, (1e9, 1e9))
    server = start(new_server(drive), "on")
    server.client().put_object(Bucket="first", Key="b", Body=b"b")
    server.stop()
    for path in drive.rglob("*"):
        os.utime(path, (1.1e9, 1.1e9))
    assert contents(start(server, "on").client(), "first") == {"a": b"a", "b": b"b"}
    server.stop()
    os.utime(drive / ".minio.sys/tmp")
    with pytest.raises(NotStarted, match="MinIO has run on the directories"):
        start(server, "on")


def test_what_shale_cannot_keep_stops_the_first_start(new_server, tmp_path):
    config = {"api": {"_": [{"key": "root_access", "value": "off"}]}}
    files = {"xn--abc/a": b"a", ".minio.sys/config/config.json": json.dumps(config).encode()}
    server = new_server(plain_files(tmp_path / "data", files))
    with pytest.raises(NotStarted, match="Shale cannot disable root"):
        start(server, "on")
    assert "xn--abc: cannot import the bucket: S3 does not allow its name" in server.log()


def test_objects_without_minios_own_folder_are_not_passed_over(drives, new_server):
    shutil.rmtree(drives[0] / ".minio.sys")
    (drives[0] / ".shale").mkdir()
    with pytest.raises(NotStarted, match=r"holds objects of MinIO, but not its folder \.minio\.sys"):
        start(new_server(drives[0]), "on")
