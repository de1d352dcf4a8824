"""A store that 0.11.0 damaged when it imported MinIO's drives ("Imports by 0.11.0" in the release notes)."""

import re

from helpers import misread_sample
from helpers.importing import run_drive_import
from helpers.misread_sample import BUCKETS
from helpers.replicating import actions, admin
from helpers.wire import request


def wrong(server):
    """(bucket, key) of each version that has the size of what MinIO was given, but other bytes."""
    s3 = server.client()
    return {
        (bucket, entry["Key"])
        for bucket, bodies in BUCKETS.items()
        for entry in s3.list_object_versions(Bucket=bucket)["Versions"]
        if entry["Size"] == len(body := bodies.get(entry["Key"], b""))
        and s3.get_object(Bucket=bucket, Key=entry["Key"], VersionId=entry["VersionId"])["Body"].read() != body
    }


def test_the_status_warns_until_it_is_acknowledged_and_a_dry_run_lists_the_damage(new_server, tmp_path):
    drives = misread_sample.extract(tmp_path / "minio")
    server = new_server(drives).start()
    assert "Imports by 0.11.0" in admin(server, "status", status=1)
    report = run_drive_import(drives, server, "--dry-run", status=1)
    assert set(re.findall(r"^  failed +(\w+)/(\S+): .*differs from the source", report, re.M)) == wrong(server) != set()

    for number in ["0", *re.findall(r"policies may grant more.* acknowledge (\d+)", actions(server))]:
        admin(server, "imports", "acknowledge", number)
    server.stop()
    assert not actions(server.start())


def test_a_request_to_repair_a_version_is_refused(server, bucket):
    headers = {"x-amz-shale-import": "origin", "x-amz-shale-import-time": "1000", "x-amz-shale-import-null": "1"}
    refused = request(server, "PUT", bucket, "key", body=b"data", headers=headers | {"x-amz-shale-import-repair": "1"})
    assert refused.status == 400 and b"0.14.0" in refused.body
    assert request(server, "PUT", bucket, "key", body=b"data", headers=headers).status == 200
