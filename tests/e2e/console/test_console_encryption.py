"""Encryption in the web console, in Chromium."""

import pytest
from helpers.browser import missing
from helpers.encryption import KEY_ARN, MODES, expected, reported

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]


def test_the_default_encryption_is_set_and_removed(page, s3, bucket):
    page.go("buckets", bucket, "settings")
    page.click("Edit default encryption")
    page.pick("Encryption of new objects", "aws:kms")
    page.fill({"Key name": "missing"})
    page.click("Save")
    page.until("document.querySelector('dialog [role=alert]')?.textContent.includes('missing')")
    page.fill({"Key name": KEY_ARN})
    page.submit("Save")
    page.shows(f"New objects are encrypted by SSE-KMS with the key {KEY_ARN}.")
    assert reported(s3.put_object(Bucket=bucket, Key="k")) == expected("kms")

    page.click("Edit default encryption")
    page.pick("Encryption of new objects", "")
    page.submit("Save")
    page.shows("only if the client requests it")
    assert reported(s3.put_object(Bucket=bucket, Key="k")) == {}


def test_an_object_shows_its_encryption_and_keeps_it_when_it_is_edited(page, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"secret", **MODES["kms"])
    page.go("buckets", bucket, "object", key="k")
    page.shows(f"SSE-KMS with the key {KEY_ARN}")
    page.click("Edit metadata")
    page.fill({"Content-Type": "text/plain"})
    page.submit("Save")
    head = s3.head_object(Bucket=bucket, Key="k")
    assert (head["ContentType"], reported(head)) == ("text/plain", expected("kms"))
