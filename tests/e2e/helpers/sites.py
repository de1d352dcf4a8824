"""Pairs a primary with a standby site, writes to them, and waits until they agree."""

import datetime
import json
import time

from botocore.exceptions import ClientError

from helpers.backups import destroy_replicas, folder, restore
from helpers.commands import PASSPHRASE, shale_admin
from helpers.replicating import CREDENTIALS, admin
from helpers.wire import eventually

SECONDS = 90
TOMORROW = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
LOCKED = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": TOMORROW}


def add(primary, standby, *flags, status=0, **variables):
    flags = flags or ("--allow-http",)
    arguments = ("site", "add", standby.url, "--own-url", primary.url, *flags)
    return admin(primary, *arguments, status=status, **CREDENTIALS | variables)


def status_of(host):
    return json.loads(shale_admin("--address", f"{host.address}:{host.admin_port}", "site", "--json").stdout)


def problems(host):
    return str(status_of(host)["problems"])


def up_to(host):
    text = status_of(host).get("replicated_up_to")
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp() if text else 0


def wait(holds, *hosts):
    assert eventually(holds, SECONDS), json.dumps([status_of(host) for host in hosts], indent=1)


def catch_up(a, b):
    begun = time.time()
    wait(lambda: up_to(a) > begun and up_to(b) > begun, a, b)


def wait_until_healthy(a, b):
    wait(lambda: status_of(a)["role"] == "standby", a, b)  # until then, it reports the time from before its failure
    wait(lambda: up_to(a) and not any(status_of(host)["problems"] for host in (a, b)), a, b)


def contents(host, bucket):
    """{key: body}, or None if there is no such bucket."""
    s3 = host.client()
    try:
        keys = [one["Key"] for one in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
        return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}
    except ClientError as error:
        assert error.response["Error"]["Code"] in ("NoSuchBucket", "NoSuchKey")
        return None


def fill(host, bucket, **objects):
    s3 = host.client()
    if contents(host, bucket) is None:
        s3.create_bucket(Bucket=bucket)
    for key, body in objects.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)


def put_unsendable(host, bucket, key):
    """Its data key needs HTTPS."""
    host.client().put_object(Bucket=bucket, Key=key, Body=b"data", ServerSideEncryption="AES256")


def history(host, bucket):
    listed = host.client().list_object_versions(Bucket=bucket)
    entries = listed.get("Versions", []) + listed.get("DeleteMarkers", [])
    return sorted((one["Key"], one["VersionId"], one["IsLatest"], one.get("ETag")) for one in entries)


def promote_without(a, b):
    """The former primary's unsent writes follow when it returns."""
    a.kill9()
    b.start()
    admin(b, "site", "promote", "--everything", "--merge", "--accept-loss")


def back_up(host, tmp_path):
    backups = folder(tmp_path)
    admin(host, "backup", "schedule", backups, "manual", SHALE_BACKUP_PASSPHRASE=PASSPHRASE)
    admin(host, "backup", "now")
    return backups


def restore_without_catalog(host, backups):
    destroy_replicas(host)
    for drive in host.directories:
        (drive / "catalog").unlink(missing_ok=True)
    restore(host, backups, "--accept-loss")
    host.start()
