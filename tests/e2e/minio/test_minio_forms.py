"""Upload forms and derived content types in MinIO's place (docs/reference/s3-compatibility.md)."""

import json
import os
import random
import re
import types

import pytest
from helpers import form_habits, wire
from helpers.access_site import Site, allow, deny, document
from helpers.admin_api import admin
from helpers.form_habits import ACCEPTED, DIFFERENT, REFUSED, Form, generate, outcome, with_habit
from helpers.minio_process import KEYS, KMS_KEY, running_minio
from helpers.names import unique
from helpers.server import NAMED_MINIO, ROOT, Server

BUCKET = "forms"
ACCEPTED_NAMES = [name for group in ACCEPTED.values() for name in group]


@pytest.fixture(scope="module")
def shale(tmp_path_factory):
    folder = tmp_path_factory.mktemp("forms")
    server = Server(folder / "drive", folder / "shale.log")
    server.wrapper, server.environment = NAMED_MINIO, {"MINIO_KMS_SECRET_KEY": KMS_KEY}
    assert wire.request(server.start(), "PUT", BUCKET).status == 200
    yield server
    server.kill9()


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    with running_minio(tmp_path_factory.mktemp("minio")) as started:
        started.s3.create_bucket(Bucket=BUCKET)
        yield types.SimpleNamespace(port=int(started.url.rpartition(":")[2]), signer=wire.Signer(*KEYS))


def result(server, habit, bucket=BUCKET):
    return outcome(server, with_habit(bucket, unique("f"), habit))


def type_after_put(server, key, headers):
    assert wire.request(server, "PUT", BUCKET, key, headers=headers, body=b"x").status == 200
    return wire.request(server, "HEAD", BUCKET, key).headers["content-type"]


def test_only_the_accepted_habits_store_an_object(shale):
    assert [name for name in ACCEPTED_NAMES if "key" not in result(shale, name)] == []
    assert [name for name in REFUSED if result(shale, name) not in ({"status": 400}, {"status": 403})] == []
    for name, difference in DIFFERENT.items():
        found = result(shale, name)
        assert (found["status"], "key" in found) == (difference.shale_status, difference.shale_status == 204), name


@pytest.mark.parametrize(
    ("habit", "part", "value"),
    [
        ("an empty type", "content-type", "image/png"),
        ("a type", "content-type", "image/jpeg"),
        ("a key without an extension", "content-type", "application/octet-stream"),
        ("a web page whose name the signer chose", "content-type", "text/html"),
        ("a web page whose name the sender chose", "content-type", "application/octet-stream"),
        ("the file name in metadata", "x-amz-meta-name", "${filename}"),
        ("a relative redirect", "location", ["/done", 1, ""]),
    ],
)
def test_values(shale, habit, part, value):
    assert result(shale, habit)[part] == value


@pytest.mark.parametrize(("name", "own_type"), [("a.svg", "image/svg+xml"), ("a.XML", "text/xml")])
def test_a_sender_gets_an_active_type_only_where_any_type_is_allowed(shale, name, own_type):
    for conditions, expected in [
        ([], "application/octet-stream"),
        ([{"Content-Type": ""}], "application/octet-stream"),
        ([["starts-with", "$Content-Type", ""]], own_type),
    ]:
        form = Form(BUCKET, unique("f"), name, "{folder}/${filename}", conditions=conditions)
        assert outcome(shale, form)["content-type"] == expected


def test_a_fractional_minimum_is_rounded_up(shale):
    form = Form(BUCKET, unique("f"), conditions=[["content-length-range", 5.5, 100]], content=b"hello")
    assert outcome(shale, form) == {"status": 400}


def test_a_put_gets_a_derived_type_only_for_an_empty_header(shale):
    assert type_after_put(shale, "put.png", {}) == "binary/octet-stream"
    assert type_after_put(shale, "put.png", {"content-type": ""}) == "image/png"


def test_no_date_evades_a_limit_on_the_age_of_signatures(shale):
    site = Site([shale])
    old = {"NumericGreaterThan": {"s3:signatureAge": "600000"}}
    user, bucket = site.user(allow("PutObject")), site.bucket()
    policy = json.loads(document(deny("PutObject", f"{bucket}/*", Principal="*", Condition=old))) | {"Dialect": "aws"}
    site.root.must("PUT", bucket, query={"policy": ""}, body=json.dumps(policy))
    sender = types.SimpleNamespace(port=shale.port, signer=wire.Signer(user.access_key, user.secret_key))
    habits = {"a type": 204, "a date in local time": 403, "no date": 403, "a form that is ten days old": 403}
    assert {name: form_habits.send(sender, with_habit(bucket, "f", name)).status for name in habits} == habits
    site.close()


def test_the_dialect_of_aws_keeps_amazons_rules(shale):
    habits = {"a size as a float": 400, "version 2 beside fields of version 4": 400, "optional metadata": 403}
    habits |= {"a form that is ten days old": 403, "a type with codecs": 403, "no date": 400}
    admin(shale, "policy", "dialect", "aws")
    try:
        assert {name: result(shale, name)["status"] for name in habits} == habits
        assert result(shale, "metadata")["content-type"] == "binary/octet-stream"
        assert type_after_put(shale, "put.png", {"content-type": ""}) == "binary/octet-stream"
    finally:
        admin(shale, "policy", "dialect", "minio")


def unexplained(minio, shale, form, habit):
    expected, found = outcome(minio, form), outcome(shale, form)
    parts = {part: (expected.get(part), found.get(part)) for part in expected | found}
    parts = {part: pair for part, pair in parts.items() if pair[0] != pair[1]}
    if (difference := DIFFERENT.get(habit)) is None:
        is_as_listed = (expected["status"] >= 400) == (habit in REFUSED)
    else:
        is_as_listed = (expected["status"], found["status"]) == (difference.minio_status, difference.shale_status)
        if "status" in parts or parts.keys() == set(difference.parts):
            parts = {}
        else:
            is_as_listed = False
    return parts if is_as_listed else parts | {"status": (expected["status"], found["status"])}


@pytest.mark.full
@pytest.mark.apps
def test_generated_forms_get_minios_outcome(minio, shale):
    """SHALE_FORMS_SEED chooses other forms."""
    source = random.Random(int(os.environ.get("SHALE_FORMS_SEED", "1")))
    cases = [(with_habit(BUCKET, unique("f"), name), [name]) for name in [*ACCEPTED_NAMES, *REFUSED, *DIFFERENT]]
    cases += [generate(source, BUCKET, number) for number in range(600)]
    failures = [
        f"{form.style} {form.name} {habits}: {parts}"
        for form, habits in cases
        if (parts := unexplained(minio, shale, form, habits[-1]))
    ]
    assert not failures, "\n".join(failures)


@pytest.mark.full
@pytest.mark.apps
def test_derived_types_equal_minios(minio, shale):
    table = (ROOT / "gateway/s3/minio_content_type.c").read_text()
    keys = [f"a.{one}" for row in re.findall(r'",\s+"([^"]+)"}', table) for one in row.split()]
    assert len(keys) > 100
    cases = [(key, {"content-type": ""}) for key in [*keys, "A.PNG", "png", ".png", "a.png/b", "a.", "a.none"]]
    for key, headers in [*cases, ("plain.png", {})]:
        assert type_after_put(shale, key, headers) == type_after_put(minio, key, headers), key
