"""Lifecycle rules of MinIO's clients get the same outcome from a real MinIO and from Shale, and survive a move."""

import collections
import datetime
import itertools
import random
import subprocess
import types

import pytest
from helpers.admin_api import admin
from helpers.importing import findings, run_import, total
from helpers.minio_process import KEYS, running_minio
from helpers.minio_rules import get_rules, put_rules
from helpers.minio_swap import drives_in, swap
from helpers.objects import set_versioning
from helpers.problems import status
from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY, NotStarted
from helpers.wire import Signer, eventually, request

pytestmark = [pytest.mark.full, pytest.mark.apps]
SEED, CONFIGURATIONS = 1, 1000
MC_FLAGS = [
    "--transition-days 0 --transition-tier WARM",
    "--noncurrent-transition-days 0 --noncurrent-transition-tier WARM",
    "--noncurrent-expire-newer 365",
    "--noncurrent-expire-newer 365 --noncurrent-expire-days 7",
    "--expire-days 99999",
    "--expire-delete-marker --tags a=b",
    "--expire-delete-marker --size-gt 1MiB --prefix logs/",
    "--expire-days 30 --transition-days 30 --transition-tier WARM",
    "--expire-days 3 --expire-all-object-versions --tags empty=",
    "--expire-days 3 --size-gt 1 --size-lt 1KiB",
]


def endpoint(port):
    return types.SimpleNamespace(port=int(port), signer=Signer(*KEYS))


@pytest.fixture(scope="module")
def remote(tmp_path_factory):
    with running_minio(tmp_path_factory.mktemp("tier")) as started:
        started.s3.create_bucket(Bucket="tiers")
        yield started


@pytest.fixture
def minio(tmp_path, remote):
    with running_minio(tmp_path / "minio", MINIO_SCANNER_SPEED="fastest") as started:
        keys = ["--access-key", KEYS[0], "--secret-key", KEYS[1]]
        for tier in ("WARM", "COLD-1"):
            place = ["--endpoint", remote.url, "--bucket", "tiers", "--prefix", tier]
            started.mc("ilm", "tier", "add", "minio", "old", tier, *keys, *place)
        started.endpoint = endpoint(started.url.rsplit(":", 1)[1])
        yield started


@pytest.fixture
def shale(new_server):
    server = new_server().start()
    admin(server, "classes", "set", "WARM", "1+0")
    return server


# --- what the clients send ---


def generate_filter(rng, omit):
    """The Go SDK's And always has a Prefix, and its rules have a Filter even beside a Prefix of their own."""
    prefix = rng.choice(["", "", "logs/", "a&b <ü>", " ", "0"])
    keys = rng.choices([[], ["a"], ["a", "k/2"], ["a", "a"], ["a&b"], list("abcdefghijk")], [60, 20, 10, 1, 1, 1])[0]
    tags = [{"Key": key, "Value": omit(rng.choice(["v", "x y", ""]))} for key in keys]
    sizes = {name: rng.choice([1, 1 << 20, 1 << 40]) for name in ("ObjectSizeLessThan", "ObjectSizeGreaterThan")}
    sizes = {name: size for name, size in sizes.items() if rng.random() < 0.15}
    if bool(prefix) + len(tags) + len(sizes) > 1 or rng.random() < 0.03:
        return {"Filter": {"And": {"Prefix": prefix, "Tag": tags} | sizes}}
    if tags or sizes:
        return {"Filter": {"Tag": tags} | sizes, "Prefix": rng.choice([None] * 9 + ["old/"])}
    forms = [{"Filter": {"Prefix": prefix}}, {"Prefix": prefix}, {"Filter": {}}, {}]
    return rng.choices([*forms, {"Filter": {"Prefix": ""}, "Prefix": prefix}], [20, 3, 3, 2, 1])[0]


def generate_rule(rng):
    is_go = rng.random() < 0.9  # the other SDKs send what they are given

    def omit(value):
        return None if is_go and not value else value

    def days():
        return omit(rng.choices([0, 1, 30, 36501, 99999, -1], [4, 20, 20, 3, 3, 1])[0])

    def newer():
        return omit(rng.choices([0, 1, 100, 365, 10000, 10001, -1], [20, 8, 4, 8, 2, 1, 1])[0])

    def date():
        times = ["T00:00:00Z", "T00:00:00.000Z", "T12:00:00Z", " 00:00:00Z", "T00:00:00+02:00", ""]
        return rng.choice(["2020-02-29", "2031-01-01"]) + rng.choices(times, [20, 5, 1, 1, 1, 1])[0]

    def when():
        return rng.choices([{"Days": days()}, {"Date": date()}, {"Days": days(), "Date": date()}], [30, 8, 1])[0]

    def tier():
        return {"StorageClass": rng.choices(["WARM", "MISSING", "STANDARD", "GLACIER"], [40, 1, 1, 1])[0]}

    marker, everything = "ExpiredObjectDeleteMarker", {"ExpiredObjectAllVersions": True}
    expirations = [when(), {marker: True}, when() | everything, everything, when() | {marker: omit(rng.random() < 0.5)}]
    actions = [
        (0.6, "Expiration", rng.choices(expirations, [20, 8, 8, 1, 2])[0]),
        (0.3, "Transition", rng.choice([when(), {"Days": omit(0)}]) | tier()),
        (0.4, "NoncurrentVersionExpiration", {"NoncurrentDays": days(), "NewerNoncurrentVersions": newer()}),
        (0.2, "NoncurrentVersionTransition", {"NoncurrentDays": rng.choice([days(), omit(0)])} | tier()),
        (0.15, "DelMarkerExpiration", {"Days": days()}),
        (0.04, "AbortIncompleteMultipartUpload", {"DaysAfterInitiation": 7}),
        (0.01, "AllVersionsExpiration", {"Days": 7}),
    ]
    rule = {name: action for share, name, action in actions if rng.random() < share}
    rule = {name: action for name, action in rule.items() if any(value is not None for value in action.values())}
    if "NoncurrentVersionTransition" in rule and rng.random() < 0.1:
        rule["NoncurrentVersionTransition"]["NewerNoncurrentVersions"] = 2
    rule |= rng.choices([{}, {"ID": "same"}, {"ID": "ü" * 127}, {"ID": "x" * 256}], [60, 6, 1, 1])[0]
    return (
        rule | {"Status": rng.choices(["Enabled", "Disabled", "enabled"], [80, 19, 1])[0]} | generate_filter(rng, omit)
    )


# --- the differences, by their words in the manual ---


def values(value, name):
    """Of all elements with this name, at any depth."""
    if isinstance(value, list):
        return [found for one in value for found in values(one, name)]
    if not isinstance(value, dict):
        return []
    own = [value[name]] if value.get(name) is not None else []
    return own + values(list(value.values()), name)


def has_two_prefixes(rule):
    return "Filter" in rule and rule.get("Prefix") is not None and "Prefix" in rule["Filter"]


# With the outcomes that each explains: only MinIO accepts the rule, only Shale does, or they read it back differently.
DIFFERENCES = {
    "`AbortIncompleteMultipartUpload`": ("minio shale read", lambda rule: "AbortIncompleteMultipartUpload" in rule),
    "`AllVersionsExpiration`": ("minio", lambda rule: "AllVersionsExpiration" in rule),
    "`NewerNoncurrentVersions` in a transition": (
        "read",
        lambda rule: "NewerNoncurrentVersions" in rule.get("NoncurrentVersionTransition", {}),
    ),
    "above 10,000": ("minio", lambda rule: 10001 in values(rule, "NewerNoncurrentVersions")),
    "Tags that no object can have": (
        "minio",
        lambda rule: "a&b" in values(rule, "Key") or len(values(rule, "Key")) > 10,
    ),
    "The target of a transition": ("shale", lambda rule: "GLACIER" in values(rule, "StorageClass")),
    "a date without a time": ("shale", lambda rule: any(len(date) == 10 for date in values(rule, "Date"))),
    "an empty `Prefix` beside another": ("shale", has_two_prefixes),
    "`ExpiredObjectDeleteMarker` of `false`": (
        "shale",
        lambda rule: False in values(rule, "ExpiredObjectDeleteMarker"),
    ),
}


def outcome(server, bucket, rules):
    """The rules as they are read back, or None if they are refused."""
    response = put_rules(server, bucket, *rules)
    assert response.status in (200, 400, 501), response
    return get_rules(server, bucket) if response.status == 200 else None


def test_generated_configurations_get_minios_outcome_or_a_documented_difference(minio, shale):
    manual = (ROOT / "docs/use/lifecycle.md").read_text().split("## Differences from MinIO")[1]
    assert [name for name in DIFFERENCES if name not in manual] == []
    for s3 in (minio.s3, shale.client()):
        s3.create_bucket(Bucket="plain")
        s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    rng, counts, unexplained = random.Random(SEED), collections.Counter(), []

    def compare(bucket, rules):
        theirs, ours = outcome(minio.endpoint, bucket, rules), outcome(shale, bucket, rules)
        if theirs == ours:
            return "refused" if ours is None else "accepted"
        return "minio" if ours is None else "shale" if theirs is None else "read"

    for _ in range(CONFIGURATIONS):
        bucket = rng.choices(["plain", "locked"], [9, 1])[0]
        rules = [generate_rule(rng) for _ in range(rng.choice([1, 1, 1, 2, 3]))]
        result = compare(bucket, rules)
        if result in ("accepted", "refused"):
            counts[result] += 1
            continue
        # One rule's difference excuses no other rule.
        alone = [(rule, compare(bucket, [rule])) for rule in rules]
        differing = [(rule, kind) for rule, kind in alone if kind not in ("accepted", "refused")]
        unexplained += [] if differing else [(bucket, result, rules)]
        for rule, kind in differing:
            names = [name for name, (kinds, applies) in DIFFERENCES.items() if kind in kinds.split() and applies(rule)]
            counts.update(names)
            unexplained += [] if names else [(bucket, kind, rule)]
    print(counts)
    assert not unexplained, "\n".join(map(str, unexplained))
    assert counts["accepted"] >= 400 and counts["refused"] >= 200
    assert [name for name in DIFFERENCES if not counts[name]] == []


# --- what the rules delete ---

TAGGED, LARGE = {"Tag": {"Key": "end", "Value": "1"}}, {"ObjectSizeGreaterThan": 5}
WHOLLY = {"Expiration": {"Days": 5, "ExpiredObjectAllVersions": True}}
DELETED = {"DelMarkerExpiration": {"Days": 5}}
MARKERS = {"Expiration": {"ExpiredObjectDeleteMarker": True}}
EFFECTS = {
    "wholly": WHOLLY,
    "wholly-tagged": WHOLLY | {"Filter": TAGGED},
    "wholly-large": WHOLLY | {"Filter": LARGE},
    "deleted": DELETED,
    "deleted-large": DELETED | {"Filter": LARGE},
    "markers-large": MARKERS | {"Filter": LARGE},
    "markers-tagged": MARKERS | {"Filter": TAGGED},
}


def write_histories(minio, bucket):
    """A key spells its versions, and the age of the last: s is small, L large and tagged, m a marker, x removed."""
    now = datetime.datetime.now(datetime.UTC)
    for steps, age in itertools.product(["s", "L", "xm", "sL", "Ls", "Lm", "LmL", "smsm"], [1, 10]):
        for index, step in enumerate(steps):
            written = now - datetime.timedelta(days=age + 10 * (len(steps) - 1 - index))
            headers = {"x-minio-source-mtime": written.strftime("%Y-%m-%dT%H:%M:%SZ")}
            headers |= {"x-amz-tagging": "end=1"} if step == "L" else {}
            method, body = ("DELETE", b"") if step == "m" else ("PUT", bytes(9 if step == "L" else 1))
            assert request(minio.endpoint, method, bucket, f"{steps}-{age}", headers=headers, body=body).status < 300
    for version in minio.s3.list_object_versions(Bucket=bucket, Prefix="x")["Versions"]:
        minio.s3.delete_object(Bucket=bucket, Key=version["Key"], VersionId=version["VersionId"])


def remaining(s3):
    listings = {bucket: s3.list_object_versions(Bucket=bucket) for bucket in EFFECTS}
    return collections.Counter(
        (bucket, version["Key"], kind)
        for bucket, listing in listings.items()
        for kind in ("Versions", "DeleteMarkers")
        for version in listing.get(kind, [])
    )


def test_minios_extensions_delete_the_same_versions(minio, shale):
    for bucket in EFFECTS:
        minio.s3.create_bucket(Bucket=bucket)
        set_versioning(minio.s3, bucket, "Enabled")
        write_histories(minio, bucket)
    run_import(minio.url, shale, "--final", keys=KEYS)
    s3 = shale.client()
    before = remaining(s3)
    assert before == remaining(minio.s3)
    for (bucket, rule), server in itertools.product(EFFECTS.items(), [shale, minio.endpoint]):
        assert put_rules(server, bucket, rule).status == 200
    s3 = shale.restart().client()  # otherwise the next pass can be an hour away

    def changed():
        return {bucket for bucket, _, _ in before - remaining(s3)}

    assert eventually(lambda: changed() == set(EFFECTS) - {"markers-tagged"}, 30, step=1), changed()
    assert eventually(lambda: remaining(s3) == remaining(minio.s3), 90, step=2), (
        remaining(s3).items() ^ remaining(minio.s3).items()
    )


# --- mc itself, and moving ---


def add_with_mc(minio, target):
    for flags in MC_FLAGS:
        minio.mc("ilm", "rule", "add", target, *flags.split(), stdout=subprocess.DEVNULL)


def without_ids(rules):
    return [rule | {"ID": None} for rule in rules]


def test_mc_adds_one_rule_after_another(minio, shale):
    minio.environment["MC_HOST_new"] = f"http://{ACCESS_KEY}:{SECRET_KEY}@127.0.0.1:{shale.port}"
    first = {"Filter": {"Prefix": "x"}, "DelMarkerExpiration": {"Days": 2}}
    for server, s3, alias in (minio.endpoint, minio.s3, "old"), (shale, shale.client(), "new"):
        s3.create_bucket(Bucket="rules")
        assert put_rules(server, "rules", first).status == 200
        add_with_mc(minio, f"{alias}/rules")
    expected = get_rules(minio.endpoint, "rules")
    assert len(expected) == 1 + len(MC_FLAGS)
    assert without_ids(get_rules(shale, "rules")) == without_ids(expected)


def test_the_rules_survive_an_import_and_a_change_of_the_image(minio, new_server):
    minio.s3.create_bucket(Bucket="rules")
    cold = {"Transition": {"Days": 1, "StorageClass": "COLD-1"}, "DelMarkerExpiration": {"Days": 2}}
    assert put_rules(minio.endpoint, "rules", cold).status == 200
    add_with_mc(minio, "old/rules")
    expected = get_rules(minio.endpoint, "rules")
    expected[0]["Transition/StorageClass"] = "COLD_1"

    copy = new_server().start()
    report = findings(run_import(minio.url, copy, "--final", keys=KEYS, status=3))
    assert [(kind, text.split("remote tier ")[1].split()[0]) for kind, text in report] == [
        ("differs", "COLD-1"),
        ("differs", "WARM"),
    ]
    assert get_rules(copy, "rules") == expected
    assert total(run_import(minio.url, copy, "--final", keys=KEYS), "bucket settings written") == 0

    minio.process.kill()
    minio.process.wait()
    swapped = new_server(drives_in(minio.folder))
    swap(swapped)
    assert get_rules(endpoint(swapped.port), "rules") == expected


def test_a_rule_that_cannot_be_carried_over_shows_in_the_status(minio, new_server):
    minio.s3.create_bucket(Bucket="rules")
    rules = [{"NoncurrentVersionExpiration": {"NewerNoncurrentVersions": count}} for count in (10001, 3)]
    assert put_rules(minio.endpoint, "rules", *rules).status == 200
    expected = get_rules(minio.endpoint, "rules")[1:]

    copy = new_server().start()
    for words in ('cannot copy rule 1 (id "r0")', "2 rules at the source, but 1 at the destination"):
        [(kind, text)] = findings(run_import(minio.url, copy, "--final", keys=KEYS, status=1))
        assert kind == "skipped" and words in text
        assert "import_unresolved" in status(copy, "--json").stdout
    assert get_rules(copy, "rules") == expected

    minio.process.kill()
    minio.process.wait()
    swapped = new_server(drives_in(minio.folder))
    with pytest.raises(NotStarted, match="cannot copy rule 1"):
        swap(swapped)
    swap(swapped, SHALE_IMPORT_MINIO="partial")
    assert get_rules(endpoint(swapped.port), "rules") == expected
    assert "import_unresolved" in status(swapped, "--json").stdout
