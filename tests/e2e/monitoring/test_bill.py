"""The bill counts exactly, survives restarts, and shows a team only its own. So do the uses of keys."""

import concurrent.futures
import csv
import datetime
import io
import signal

import botocore
import pytest
from helpers import gcs, webhdfs, wire
from helpers.accounts import Team, allow
from helpers.admin_api import checked_call
from helpers.console_client import Console
from helpers.errors import DENIED, error_of
from helpers.policies import put_policy, statement
from helpers.snapshots import take
from helpers.websites import DOMAIN, INDEX, Site
from helpers.wire import basic

COUNTS = ("reads", "writes", "listings")
WEBSITES = ("--website-address", "127.0.0.1:0", "--website-domain", DOMAIN)


@pytest.fixture
def host(new_server):
    """A request is counted just after its response, which only one reactor puts before the next request."""
    return new_server(flags=["--reactors", "1", *gcs.LISTENER, *webhdfs.LISTENER, *WEBSITES]).start()


def day(offset=0):
    return (datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(offset)).isoformat()


def bill(host, status=200, **query):
    """From yesterday, so that midnight can pass."""
    return checked_call(host, "GET", "/bill", status, **{"from": day(-1)} | query)


def row_of(host, bucket):
    (row,) = bill(host, by="bucket", bucket=bucket)["rows"]
    return row


def counts(host, bucket):
    row = row_of(host, bucket)
    return tuple(row[name] for name in COUNTS)


def console_of(caller):
    return Console(caller.host.admin_port).login(caller.access_key, caller.secret_key)


def fill(s3, bucket, body=b"x"):
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="k", Body=body)


def test_requests_traffic_and_classes_are_counted_exactly(host):
    s3 = host.client()
    fill(s3, "orders", b"x" * 1000)
    s3.put_object(Bucket="orders", Key="cold", Body=b"y" * 300, StorageClass="STANDARD_IA")
    alias = take(host, "orders")
    s3.put_object(Bucket="orders", Key="cold", Body=b"z" * 20)
    s3.get_object(Bucket="orders", Key="k", Range="bytes=0-99")["Body"].read()
    s3.get_object(Bucket=alias, Key="cold")["Body"].read()
    s3.head_object(Bucket="orders", Key="k")
    listed = s3.list_objects_v2(Bucket="orders")["ResponseMetadata"]["HTTPHeaders"]["content-length"]
    assert row_of(host, "orders") == {
        "day": None,
        "account": "default",
        "number": "000000000000",
        "bucket": "orders",
        "stored_bytes": {"STANDARD": 1020, "STANDARD_IA": 300},
        "reads": 3,
        "writes": 1 + 3,
        "listings": 1,
        "bytes_in": 1320,
        "bytes_out": 400 + int(listed),
    }
    days = bill(host, per="day", **{"from": day(-3)})
    assert days["unsampled_days"][:2] == [day(-3), day(-2)]
    assert (days["rows"][-1]["day"], days["rows"][-1]["bucket"]) == (days["to"], None)


@pytest.mark.parametrize("is_teams", [False, True])
def test_every_protocol_is_counted(host, is_teams):
    """In a team's bucket, root is a stranger who is allowed."""
    site = Site(host, Team(host, "shop").s3 if is_teams else host.client(), INDEX, ["index.html"])
    google, hadoop, console = gcs.Client.with_secret(host), webhdfs.WebHdfs(host), Console(host.admin_port).login()
    bucket, read, write, listing = site.bucket, (1, 0, 0), (0, 1, 0), (0, 0, 1)
    for request, added in [
        (lambda: site.get("/"), read),
        (lambda: google.put(bucket, "g", b"data"), write),
        (lambda: google.chunk(google.begin(bucket, "r"), "0-3/4", b"data"), (0, 2, 0)),
        (lambda: google.call("POST", f"{gcs.path_of(bucket, 'g')}/copyTo/b/{bucket}/o/c"), write),
        (lambda: google.read(bucket, "g"), read),
        (lambda: google.get(bucket, "g"), read),
        (lambda: google.call("GET", f"/storage/v1/b/{bucket}/o"), listing),
        (lambda: google.call("DELETE", gcs.path_of(bucket, "g")), write),
        (lambda: hadoop.create(f"/{bucket}/h", b"data"), write),
        (lambda: hadoop.call("APPEND", f"/{bucket}/h", b"more"), write),
        (lambda: hadoop.call("MKDIRS", f"/{bucket}/d"), write),
        (lambda: hadoop.call("RENAME", f"/{bucket}/c", destination=f"/{bucket}/d/c"), write),
        (lambda: hadoop.kind(f"/{bucket}/h"), read),
        (lambda: hadoop.read(f"/{bucket}/h"), read),
        (lambda: hadoop.names(f"/{bucket}"), listing),
        (lambda: hadoop.call("DELETE", f"/{bucket}/h"), write),
        (lambda: console.s3("GET", bucket, "index.html"), read),
    ]:
        before = counts(host, bucket)
        request()
        assert tuple(new - old for new, old in zip(counts(host, bucket), before, strict=True)) == added, request


def test_strangers_count_only_when_they_are_allowed(host):
    shop, lab = Team(host, "shop"), Team(host, "lab")
    fill(shop.s3, "orders")
    put_policy(shop.s3, "orders", statement("orders", "s3:GetObject", "open/*"))
    shop.s3.put_object(Bucket="orders", Key="open/k", Body=b"x")
    before = row_of(host, "orders")
    strangers = [lab.s3, host.client(signature_version=botocore.UNSIGNED)]
    for s3 in strangers:
        assert error_of(s3.get_object, Bucket="orders", Key="k") == DENIED
        assert error_of(s3.put_object, Bucket="orders", Key="k", Body=b"x") == DENIED
        assert error_of(s3.list_objects_v2, Bucket="orders") == DENIED
    google = gcs.Client.with_secret(host, lab.admin.access_key, lab.admin.secret_key)
    hadoop = webhdfs.WebHdfs(host, basic(lab.admin.access_key, lab.admin.secret_key))
    assert google.put("orders", "k").status == google.get("orders", "k").status == 403
    assert hadoop.call("OPEN", "/orders/k").status == hadoop.call("LISTSTATUS", "/orders").status == 403
    assert row_of(host, "orders") == before
    for s3 in strangers:
        s3.get_object(Bucket="orders", Key="open/k")["Body"].read()
    assert error_of(shop.add_user("idle").client("s3").get_object, Bucket="orders", Key="k") == DENIED
    assert counts(host, "orders") == (before["reads"] + 3, before["writes"], 0)


def test_a_team_sees_only_its_own_also_of_a_reused_name(host):
    shop, lab = Team(host, "shop"), Team(host, "lab")
    fill(shop.s3, "reused", b"x" * 7)
    shop.s3.delete_object(Bucket="reused", Key="k")
    shop.s3.delete_bucket(Bucket="reused")
    fill(lab.s3, "reused", b"x" * 5)
    rows = bill(host, by="bucket")["rows"]
    assert [(row["account"], row["number"], row["writes"], row["bytes_in"], row["stored_bytes"]) for row in rows] == [
        ("lab", lab.number, 2, 5, {"STANDARD": 5}),
        ("shop", shop.number, 4, 7, {}),
    ]
    assert bill(host, by="bucket", account="shop")["rows"] == rows[1:]
    console = console_of(lab.admin)
    assert console.ok("GET", f"api/admin/bill?by=bucket&from={day(-1)}")["rows"] == rows[:1]
    for account in "shop", "default", "nobody":
        assert console.call("GET", f"api/admin/bill?account={account}").status == 403
    for name in "lab", "shop":
        assert f'shale_account_requests_total{{account="{name}"}}' in host.admin("/metrics/traffic")[1]


@pytest.mark.full
def test_a_team_keeps_its_share_of_the_bucket_metrics(host):
    lab = Team(host, "lab")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: wire.request(host, "PUT", f"a-{number:03}"), range(1000)))
    fill(lab.s3, "zebra", b"four")
    lines = host.admin("/metrics/buckets")[1].splitlines()
    assert sum(line.startswith("shale_bucket_objects{") for line in lines) == 1000
    assert {'shale_bucket_used_bytes{bucket="zebra"} 4', "shale_bucket_metrics_truncated 1"} <= set(lines)
    assert day() in bill(host)["unsampled_days"]  # too many to measure on request
    assert bill(host, account="lab")["rows"][0]["stored_bytes"] == {"STANDARD": 4}


def test_names_stay_text_in_the_csv(host):
    names = ["00123", "1e5", "2024-01-01"]
    for name in names:
        fill(host.client(), name, b"four")
    status, text = host.admin(f"/bill?format=csv&by=bucket&from={day(-3)}")
    assert status == 200
    rows = list(csv.DictReader(io.StringIO(text)))
    assert [row["bucket"] for row in rows] == [f'="{name}"' for name in names]
    assert (rows[0]["account"], rows[0]["number"]) == ('="default"', '="000000000000"')
    assert (rows[0]["stored_bytes"], rows[0]["stored_bytes_STANDARD"], rows[0]["writes"]) == ("4", "4", "2")
    assert rows[0]["unsampled_days"].startswith(f"{rows[0]['from']}/")


def test_bad_parameters_are_refused(host):
    for text in "2025-02-30", "2025-1-1", "yesterday", "2025-01-01T00:00:00Z", "0000-00-00", "1970-01-01", day(2):
        bill(host, 400, **{"from": text})
    for query in {"to": "2025-13-01"}, {"to": day(-3)}, {"from": day(-600)}, {"account": "A b"}, {"after": "x"}:
        bill(host, 400, **query)
    bill(host, 400, bucket="b" * 64)
    assert bill(host, to="9999-12-31")["to"] <= day()


def test_a_crash_keeps_what_was_stored_and_counts_nothing_twice(host):
    fill(host.client(), "orders")
    host.restart().client().head_object(Bucket="orders", Key="k")
    stored = row_of(host, "orders")
    assert (stored["reads"], stored["writes"]) == (1, 2)
    host.kill9()
    assert row_of(host.start(), "orders") == stored


@pytest.mark.full
def test_a_cluster_with_a_gateway_counts_exactly_across_restarts(new_role_cluster):
    cluster = new_role_cluster("***g").start()
    fill(cluster.hosts[0].client(), "orders")

    def read_everywhere():
        for host in cluster.hosts:
            host.client().head_object(Bucket="orders", Key="k")

    read_everywhere()
    assert counts(cluster.hosts[3], "orders") == (4, 2, 0)
    read_everywhere()
    for host in cluster.hosts:  # the last two have no quorum when they stop
        host.stop()
    cluster.start()
    read_everywhere()
    for host in cluster.hosts:
        host.process.send_signal(signal.SIGTERM)
    for host in cluster.hosts:
        assert host.process.wait(60) == 0
        host.process = None
    assert counts(cluster.start().hosts[1], "orders") == (12, 2, 0)


def test_keys_show_their_creation_and_last_use(host):
    shop, lab = Team(host, "shop"), Team(host, "lab")
    names = ["s3", "session", "console", "google", "hadoop", "wrong", "idle"]
    users = {name: shop.add_user(name, allow("s3:*")) for name in names}
    users["s3"].client("s3").list_buckets()
    users["session"].client("sts").get_session_token()
    console_of(users["console"])
    gcs.Client.with_secret(host, users["google"].access_key, users["google"].secret_key).get("absent", "k")
    webhdfs.WebHdfs(host, basic(users["hadoop"].access_key, users["hadoop"].secret_key)).names("/")
    users["wrong"].secret_key += "x"
    assert error_of(users["wrong"].client("s3").list_buckets) != DENIED

    def last_use():
        return shop.iam.get_access_key_last_used(AccessKeyId=users["s3"].access_key)["AccessKeyLastUsed"]

    keys = {key["user"]: key for key in checked_call(host.restart(), "GET", "/access/keys", after="")["keys"]}
    assert [name for name in names if "last_used" not in keys[f"shop/{name}"]] == ["wrong", "idle"]
    assert day(-1) <= keys["shop/s3"]["created"] <= keys["shop/s3"]["last_used"] < day(1)
    shop.iam = shop.admin.client("iam")
    assert "LastUsedDate" in last_use()

    review = checked_call(host, "GET", "/review/keys", days=0)
    assert sorted(key["user"] for key in review["keys"]) == ["lab/admin", "shop/idle", "shop/wrong"]
    assert day(-1) <= review["recorded_since"]
    assert checked_call(host, "GET", "/review/keys")["keys"] == []  # nothing is known of 90 days
    assert sorted(key["user"] for key in console_of(shop.admin).ok("GET", "api/admin/review/keys?days=0")["keys"]) == [
        "idle",
        "wrong",
    ]
    assert console_of(lab.admin).ok("GET", "api/admin/review/keys?days=0")["keys"] == []
