"""A standby that is restored to a state older than the tombstones: docs/reference/sites.md#recovery-of-a-site."""

import time

import pytest
from helpers.clocks import LIBRARY, set_clock
from helpers.drives import restore_image, take_image
from helpers.replicating import admin, await_drained
from helpers.sites import (
    add,
    back_up,
    catch_up,
    contents,
    fill,
    restore_without_catalog,
    status_of,
    up_to,
    wait,
)

pytestmark = [pytest.mark.full, pytest.mark.skipif(LIBRARY is None, reason="needs libfaketime")]


def let_days_pass(*hosts):
    """The clocks return afterwards, or no client could sign."""
    for host in hosts:
        host.stop()
        set_clock(host, 5)
    for host in hosts:
        host.start()
    time.sleep(10)  # nothing shows when the tombstones are dropped
    for host in hosts:
        host.stop()
        del host.environment["LD_PRELOAD"]
    for host in hosts:
        host.start()


@pytest.mark.parametrize("role", ["standby", "primary"])
@pytest.mark.parametrize("source", ["image", "backup"])
def test_deleted_objects_do_not_return(new_server, tmp_path, source, role):
    a, b = [new_server(flags=["--reactors", "2"]).start() for _ in range(2)]
    first, second = (a, b) if role == "standby" else (b, a)
    fill(first, "data", kept=b"1", deleted=b"2", replaced=b"3")
    first.client().create_bucket(Bucket="held", ObjectLockEnabledForBucket=True)
    held = {"Bucket": "held", "Key": "key"}
    held["VersionId"] = first.client().put_object(**held, Body=b"4", ObjectLockLegalHoldStatus="ON")["VersionId"]
    add(first, second)
    wait(lambda: up_to(second), a, b)
    if source == "image":
        take_image(b, tmp_path / "image")
        b.start()
    else:
        backups = back_up(b, tmp_path)
    if first is b:
        admin(b, "site", "switch")
    s3 = a.client()
    s3.put_object_legal_hold(**held, LegalHold={"Status": "OFF"})
    s3.delete_object(**held)
    s3.delete_object(Bucket="data", Key="deleted")
    fill(a, "data", replaced=b"5")
    expected = {"data": {"kept": b"1", "replaced": b"5"}, "held": {}}
    for bucket in expected:
        await_drained(a, bucket)
    let_days_pass(a, b)

    if source == "image":
        restore_image(b, tmp_path / "image")
    else:
        restore_without_catalog(b, backups)
    catch_up(a, b)
    wait(lambda: up_to(b) and not status_of(b)["problems"], a, b)
    assert "delete it there" in admin(b, "site", "discard", "data", "--accept-loss", status=1)
    admin(a, "site", "switch")
    for bucket, objects in expected.items():
        assert contents(a, bucket) == contents(b, bucket) == objects
