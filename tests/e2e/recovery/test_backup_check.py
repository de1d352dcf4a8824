"""A backup that disappears from its bucket. sim_backup_check covers directories and kinds of damage."""

import pytest
from helpers.backups import S3_KEYS, backup_status
from helpers.commands import admin
from helpers.wire import eventually


@pytest.mark.full
def test_a_backup_that_is_deleted_from_its_bucket_is_replaced(new_server, server, s3, bucket):
    host = new_server().start()
    admin(host, "backup", "schedule", f"http://127.0.0.1:{server.port}/{bucket}", "manual", "2", **S3_KEYS)
    first = backup_status(host)["last"]["name"]
    s3.delete_object(Bucket=bucket, Key=first)
    assert eventually(lambda: "is missing or damaged" in host.log(), 150)
    assert eventually(lambda: not backup_status(host)["needs_attention"], 60)
    second = backup_status(host)["last"]["name"]
    assert second != first and s3.head_object(Bucket=bucket, Key=second)["ContentLength"] > 0
