"""Replication, backups and imports through a proxy that replaces responses by some that are no complete result."""

import itertools
import os
import re

import pytest
from helpers.backups import S3_KEYS, backup_status
from helpers.commands import admin
from helpers.foreign_target import bodies, differences, disguised, histories, verify
from helpers.importing import findings, inventory, proxy, run_import, setting
from helpers.objects import set_versioning
from helpers.placement import with_bucket, write
from helpers.replicating import add, await_drained, await_link, new_bucket, replication, start_server

DECLARATION = b'<?xml version="1.0" encoding="UTF-8"?>\n'
PAGE = [("Content-Type", "text/html"), ("ETag", '"65a1b2c3-2f"')], b"<html><body>Please sign in.</body></html>"
FOREIGN = {
    "page": (200, *PAGE),
    "empty": (200, [], b""),
    "no-route": (404, *PAGE),
    "not-allowed": (405, *PAGE),
    "redirect": (302, [("Location", "/login")], b""),
}
UNFINISHED = {
    "spaces": DECLARATION + b"   ",
    "cut-error": DECLARATION + b"<Error><Code>InternalError</Code><Mess",
    "cut-result": DECLARATION + b"<CompleteMultipartUploadResult><ETag>",
    "no-etag": DECLARATION + b"<CompleteMultipartUploadResult/>",
}
LARGE = os.urandom(1 << 20) * 16 + b"!"  # replication sends it in parts


@pytest.fixture(scope="module")
def other(tmp_path_factory):
    started = start_server(tmp_path_factory.mktemp("results"), "other")
    yield started
    started.kill9()


def foreign(name, method):
    status, headers, body = FOREIGN[name]
    return status, headers, b"" if method == "HEAD" else body


def key_of(path):
    return path.partition("?")[0].split("/", 2)[-1]


def is_completion(method, path):
    return method == "POST" and "uploadId=" in path


def edited(response, edit):
    status, headers, body = response
    return status, [header for header in headers if header[0].lower() != "content-length"], edit(body)


@pytest.fixture
def link(server, other):
    bucket = new_bucket(server)
    with disguised(other.port) as target:
        add(server, bucket, target, "--deletions")
        await_drained(server, bucket)
        yield bucket, target
        replication(server, "remove", bucket)


def move(s3, bucket, key, version, to):
    s3.copy_object(Bucket=bucket, Key=to, CopySource={"Bucket": bucket, "Key": key})
    s3.delete_object(Bucket=bucket, Key=key, VersionId=version)


def test_a_completion_without_a_result_confirms_nothing_and_holds_back_deletions(server, s3, other, link):
    bucket, target = link
    version = s3.put_object(Bucket=bucket, Key="original", Body=LARGE)["VersionId"]
    await_drained(server, bucket)
    target.tamper = lambda method, path, forward: (
        (200, [], UNFINISHED["spaces"]) if is_completion(method, path) else forward()
    )
    move(s3, bucket, "original", version, "moved")
    status = await_link(server, bucket, lambda link: link["drained"] or link["failures"])
    assert not status["drained"] and "has not confirmed a write" in status["failures"][0]["reason"]
    assert s3.head_object(Bucket=bucket, Key="moved")["ReplicationStatus"] == "FAILED"
    assert bodies(other.client(), bucket, "original") == [LARGE]


@pytest.mark.full
def test_every_write_without_a_result_is_repeated_unless_it_took_effect(server, s3, other, link):
    bucket, target = link
    faults = {("POST", name): (200, [], body) for name, body in UNFINISHED.items()}
    faults[("POST", "created")] = 200, [], UNFINISHED["spaces"]
    faults |= {(method, f"{method}-{name}"): foreign(name, method) for method in ("PUT", "DELETE") for name in FOREIGN}
    keys = list(faults)

    def tamper(method, path, forward):
        fault = method, key_of(path)
        if fault not in faults or "?uploads" in path:
            return forward()
        if fault[1] == "created":
            forward()
        return faults.pop(fault)

    for method, key in keys:
        if method == "DELETE":
            s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    await_drained(server, bucket)
    target.tamper = tamper
    for method, key in sorted(keys):
        if method == "DELETE":
            s3.delete_object(Bucket=bucket, Key=key)
        else:
            s3.put_object(Bucket=bucket, Key=key, Body=LARGE if method == "POST" else b"x")
    await_drained(server, bucket, 240)
    assert not faults and histories(other.client(), bucket) == histories(s3, bucket)


@pytest.mark.parametrize("name", ["page", "no-route"])
def test_a_page_of_a_proxy_does_not_show_that_a_replica_is_gone(server, s3, other, link, name):
    bucket, target = link
    version = s3.put_object(Bucket=bucket, Key="k", Body=b"x")["VersionId"]
    await_drained(server, bucket)
    target.tamper = lambda method, path, forward: foreign(name, method) if "/k?" in path else forward()
    s3.delete_object(Bucket=bucket, Key="k", VersionId=version)
    assert not await_link(server, bucket, lambda link: link["drained"] or link["error"])["drained"]
    target.tamper = None
    await_drained(server, bucket)
    assert bodies(other.client(), bucket, "k") == []


def test_a_service_need_not_identify_its_responses_or_begin_them_at_once(server, s3, other, link):
    bucket, target = link

    def tamper(method, path, forward):
        response = edited(forward(), lambda body: b" \n " + body) if method == "POST" else forward()
        return response[0], [header for header in response[1] if header[0] != "x-amz-request-id"], response[2]

    target.tamper = tamper
    s3.put_object(Bucket=bucket, Key="large", Body=LARGE)
    assert await_link(server, bucket, lambda link: link["drained"] or link["error"] or link["failures"])["drained"]
    assert bodies(other.client(), bucket, "large") == [LARGE]


@pytest.mark.full
def test_verify_finds_and_resync_repairs_what_was_wrongly_confirmed(server, s3, other, link):
    bucket, target = link
    version = s3.put_object(Bucket=bucket, Key="original", Body=LARGE)["VersionId"]
    s3.put_object(Bucket=bucket, Key="replaced", Body=b"old")
    await_drained(server, bucket)
    forged = 200, [], b"<CompleteMultipartUploadResult><ETag>0-2</ETag></CompleteMultipartUploadResult>"
    target.tamper = lambda method, path, forward: forged if is_completion(method, path) else forward()
    s3.put_object(Bucket=bucket, Key="replaced", Body=LARGE)
    move(s3, bucket, "original", version, "moved")
    await_drained(server, bucket)
    target.tamper = None
    assert differences(server, bucket) == [("missing", "moved"), ("missing", "replaced")]
    replication(server, "resync", bucket)
    await_drained(server, bucket)
    assert verify(server, bucket, "--data")["differences"] == []
    assert histories(other.client(), bucket) == histories(s3, bucket)


# --- backups ---


def test_a_backup_is_not_stored_by_a_page(server, bucket, new_server):
    host, faults = with_bucket(new_server()), []

    def tamper(method, path, forward):
        return foreign(faults[0], method) if faults and method == "PUT" else forward()

    with proxy(server.port, tamper) as url:
        admin(host, "backup", "schedule", f"{url}/{bucket}", "manual", **S3_KEYS)
        last = backup_status(host)["last"]
        faults.append("page")
        assert "200 to PutObject without a complete result" in admin(host, "backup", "now", status=1)
        assert backup_status(host)["last"] == last


@pytest.mark.full
def test_a_backup_repeats_each_request_that_had_no_result(server, s3, bucket, new_server):
    host, seen = with_bucket(new_server()), set()
    write(host, "small", 700, size=16_000)
    names = itertools.cycle(["page", "empty", "no-route"])

    def tamper(method, path, forward):
        seen.symmetric_difference_update([(method, path)])
        if (method, path) not in seen:
            return forward()
        return (200, [], UNFINISHED["no-etag"]) if is_completion(method, path) else foreign(next(names), method)

    with proxy(server.port, tamper) as url:
        admin(host, "backup", "schedule", f"{url}/{bucket}", "manual", **S3_KEYS)
    stored = [entry["Size"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]]
    assert backup_status(host)["last"]["bytes"] in stored


# --- imports ---

RULES = {"Rules": [{"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 30}}]}


def test_an_import_takes_no_incomplete_result_for_an_absence(server, s3, bucket, other):
    set_versioning(s3, bucket, "Enabled")
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=RULES)
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "team", "Value": "a"}]})
    s3.put_object(Bucket=bucket, Key="tagged", Body=b"x", Tagging="a=b")
    s3.put_object(Bucket=bucket, Key="large", Body=LARGE)
    faults = {
        r"\?versioning": lambda _: FOREIGN["no-route"],
        r"\?versions": lambda _: (200, [], b"<ListVersionsResult/>"),
        r"\?lifecycle": lambda forward: edited(forward(), lambda body: body[:-10]),
        rf"{bucket}\?tagging": lambda _: FOREIGN["page"],
        r"tagged\?tagging": lambda _: FOREIGN["empty"],
        r"tagged\?versionId": lambda _: FOREIGN["page"],
        r"large\?versionId": lambda forward: edited(forward(), lambda body: body[:-1]),
    }

    def tamper(method, path, forward):
        pattern = next((each for each in list(faults) if method == "GET" and re.search(each, path)), None)
        return faults.pop(pattern)(forward) if pattern else forward()

    with proxy(server.port, tamper) as url:
        run_import(url, other, bucket, "--final")
    assert not faults and inventory(other.client(), bucket) == inventory(s3, bucket)
    for name in ("bucket_versioning", "bucket_lifecycle_configuration", "bucket_tagging"):
        assert setting(other.client(), name, bucket) == setting(s3, name, bucket)


def test_an_import_deletes_nothing_on_the_word_of_a_proxy(server, s3, bucket, other):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    hiding = []

    def tamper(method, path, forward):
        if hiding and "list-type=2" in path:
            return 200, [], b"<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
        return foreign(hiding.pop(), method) if len(hiding) > 1 and path.endswith("/k") else forward()

    with proxy(server.port, tamper) as url:
        run_import(url, other, bucket)
        hiding += ["no-route"] * 3  # for the HEAD and for the GET that asks why
        [(_, text)] = findings(run_import(url, other, bucket, "--delete", status=3))
    assert "does not list it" in text and bodies(other.client(), bucket, "k") == [b"x"]
