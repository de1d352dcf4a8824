"""`shale admin replication verify`, with both kinds of target (docs/reference/replication.md)."""

import json
import os
import types

import pytest
from helpers.certificates import Authority
from helpers.foreign_target import differences, disguised, verify
from helpers.replicating import (
    add,
    await_drained,
    await_link,
    descriptor,
    heartbeat,
    new_bucket,
    replication,
    send_change,
    start_server,
    upload_parts,
)


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("verify")
    started = [start_server(folder, name) for name in ("source", "target")]
    yield started
    for each in started:
        each.stop()


@pytest.fixture(params=["shale", "s3"])
def pair(request, servers):
    source, other = servers
    with disguised(other.port) as disguise:
        bucket = new_bucket(source)
        target = other if request.param == "shale" else disguise
        yield types.SimpleNamespace(
            source=source, target=target, bucket=bucket, ours=source.client(), theirs=other.client()
        )
        replication(source, "remove", bucket)


def test_it_tells_wrong_versions_from_pending_ones(pair):
    source, bucket, ours, theirs = pair.source, pair.bucket, pair.ours, pair.theirs
    ours.put_object(Bucket=bucket, Key="in/null", Body=b"null")
    add(source, bucket, pair.target, "--prefix", "in/")
    for key in ("in/lost", "in/tagged", "in/deleted", "in/erased", "outside"):
        ours.put_object(Bucket=bucket, Key=key, Body=b"data", Metadata={"name": "value"})
    ours.delete_object(Bucket=bucket, Key="in/deleted")
    await_drained(source, bucket)
    erased = ours.head_object(Bucket=bucket, Key="in/erased")["VersionId"]
    ours.delete_object(Bucket=bucket, Key="in/erased", VersionId=erased)
    theirs.put_object(Bucket=bucket, Key="unrelated", Body=b"")
    report = verify(source, bucket, "--data")
    assert report.pop("unconfirmed") == 0
    assert report == {"differences": [], "matching": 5, "pending": 0, "kept": 1, "unread": 0, "compared_bytes": 16}

    replication(source, "set", bucket, "--pause")
    await_link(source, bucket, lambda link: link["state"] == "paused")
    ours.put_object(Bucket=bucket, Key="in/pending", Body=b"data")
    lost = theirs.head_object(Bucket=bucket, Key="in/lost")["VersionId"]
    theirs.delete_object(Bucket=bucket, Key="in/lost", VersionId=lost)
    theirs.put_object_tagging(Bucket=bucket, Key="in/tagged", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    theirs.put_object(Bucket=bucket, Key="in/stranger", Body=b"")
    assert differences(source, bucket) == [("different", "in/tagged"), ("extra", "in/stranger"), ("missing", "in/lost")]
    assert verify(source, bucket, "--prefix", "in/p")["pending"] == 1
    output = replication(source, "verify", bucket, "--prefix", "in/l", status=1)
    assert "in/lost" in output and "in/tagged" not in output and f"replication resync {bucket}" in output

    replication(source, "set", bucket, "--resume")
    replication(source, "resync", bucket)
    await_drained(source, bucket)
    assert verify(source, bucket, "--prefix", "in/l")["matching"] == 1


@pytest.mark.parametrize("pair", ["s3"], indirect=True)
def test_it_finds_other_bytes_and_another_current_version(pair):
    source, bucket = pair.source, pair.bucket

    def spoil(method, path, forward):
        status, headers, body = forward()
        return status, headers, body[:-1] + b"\1" if status == 206 and "/spoiled" in path else body

    add(source, bucket, pair.target)
    pair.ours.put_object(Bucket=bucket, Key="spoiled", Body=bytes(300_000))
    pair.ours.put_object(Bucket=bucket, Key="covered", Body=b"data")
    await_drained(source, bucket)
    pair.target.tamper = spoil
    assert verify(source, bucket)["matching"] == 2
    assert "differs at byte 299999" in verify(source, bucket, "--data", status=1)["differences"][0]["detail"]

    def spoil_once(method, path, forward):
        if method == "GET" and "/spoiled" in path and "tagging" not in path:
            pair.target.tamper = lambda method, path, forward: forward()
        return spoil(method, path, forward)

    pair.target.tamper = spoil_once
    assert "differs at byte" in verify(source, bucket, "--data", status=1)["differences"][0]["detail"]
    pair.theirs.delete_object(Bucket=bucket, Key="covered")
    assert differences(source, bucket) == [("different", "covered")]
    replication(source, "resync", bucket)
    await_drained(source, bucket)
    assert verify(source, bucket)["matching"] == 2


@pytest.mark.full
def test_pages_continue_within_objects_and_lose_no_difference(pair):
    source, bucket = pair.source, pair.bucket
    add(source, bucket, pair.target)
    pair.ours.put_object(Bucket=bucket, Key="large", Body=os.urandom(330_000))
    await_drained(source, bucket)
    replication(source, "set", bucket, "--rate-limit", "64KiB")
    first = json.loads(source.admin(f"/replication/verify?bucket={bucket}&data=true")[1])
    assert first["matching"] == 0 and 0 < first["compared_bytes"] <= 3 << 16 and first["next"]
    keys = [f"extra {number:03}" for number in range(230)]
    for key in keys:
        pair.theirs.put_object(Bucket=bucket, Key=key, Body=b"")
    report = verify(source, bucket, "--data", status=1)
    assert (report["matching"], report["compared_bytes"], report["unconfirmed"]) == (1, 330_000, 0)
    assert [each["key"] for each in report["differences"]] == keys


@pytest.mark.parametrize("pair", ["shale"], indirect=True)
def test_bad_input_is_refused(pair):
    source, bucket = pair.source, pair.bucket
    assert "no replication target" in replication(source, "verify", bucket, status=1)
    add(source, bucket, pair.target)
    assert "no such target" in replication(source, "verify", bucket, "other", status=1)
    for cursor in ("x", "s", "s1.0.2.61", "s1.0.0.6", "s1.0.0." + "61" * 1025, "tacl=", "tkey-marker=%20"):
        status, text = source.admin(f"/replication/verify?bucket={bucket}&cursor={cursor}")
        assert status == 400 and "cursor" in text, cursor


def test_equal_copies_must_also_match_the_etags(pair):
    source, bucket = pair.source, pair.bucket
    add(source, bucket, pair.target)
    upload_parts(pair.ours, bucket, "parts", {1: os.urandom((5 << 20) + 1), 3: b"end"})
    pair.ours.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/parts")
    # The writer of a replica chooses its ETag.
    answer = send_change(source, bucket, "wrong", descriptor(heartbeat(source, bucket)[2], b"right"), b"wrong")
    assert answer.status == 200, answer
    await_drained(source, bucket)
    report = verify(source, bucket, "--data", status=1)
    assert [(each["kind"], each["key"]) for each in report["differences"]] == [("unverified", "wrong")]
    assert (report["matching"], report["unconfirmed"]) == (2, 0)


def test_data_without_a_digest_is_counted(tmp_path):
    authority = Authority(tmp_path)
    source, target = (start_server(tmp_path, name, authority) for name in ("source", "target"))
    try:
        bucket = new_bucket(source)
        add(source, bucket, target)
        for mode in ("AES256", "aws:kms"):
            source.client().put_object(Bucket=bucket, Key=mode, Body=b"data", ServerSideEncryption=mode)
            upload_parts(source.client(), bucket, mode, {1: b"data"}, ServerSideEncryption=mode)
        await_drained(source, bucket)
        report = verify(source, bucket, "--data")
        assert (report["matching"], report["unconfirmed"]) == (4, 2)
    finally:
        source.stop()
        target.stop()
