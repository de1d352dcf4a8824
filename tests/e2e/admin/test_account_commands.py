"""`shale admin account`, `bill` and `review`, and the other commands in a store with accounts."""

import contextlib
import csv
import http.server
import json
import re
import subprocess
import threading
import urllib.parse

import pytest
from helpers.accounts import Caller, Team, allow, document, set_account
from helpers.admin_api import admin, get_json
from helpers.errors import error_of
from helpers.server import BINARY
from helpers.users import read_pair

MIB = 1 << 20


@pytest.fixture
def host(new_server):
    return new_server().start()


def run(port, line, status=0, **variables):
    command = [BINARY, "admin", "--address", f"127.0.0.1:{port}", *line.split()]
    done = subprocess.run(command, env=variables, capture_output=True, timeout=60, check=False)
    assert done.returncode == status, done
    return (done.stdout + done.stderr).decode()


def cells(text):
    return [re.split("  +", line.strip()) for line in text.splitlines()]


def test_an_account_is_added_changed_and_removed(host, tmp_path):
    port, ceiling = host.admin_port, tmp_path / "ceiling.json"
    ceiling.write_text(document(allow("*")))
    assert run(port, "account list") == "there are no accounts\n"
    flags = "--quota 1GiB --buckets 4 --requests 500 --bandwidth 50MiB --block-public --kms-keys a,b --targets hook"
    pair = read_pair(admin(host, "account", "add", "shop", *flags.split(), "--ceiling", ceiling))
    caller = Caller(host, *pair.values())
    caller.client("s3").create_bucket(Bucket="photos")
    caller.client("s3").put_object(Bucket="photos", Key="a", Body=bytes(MIB))
    number = caller.client("sts").get_caller_identity()["Account"]
    table, _, policy = run(port, "account show shop").partition("{")
    assert json.loads("{" + policy) == json.loads(ceiling.read_text())
    assert dict(cells(table)) == {
        "account": "shop",
        "number": number,
        "buckets": "1 of 4",
        "quota": "1.0 GiB",
        "assigned": "256 MiB",
        "stored": "1.0 MiB",
        "requests": "500/s",
        "bandwidth": "50 MiB/s",
        "public access": "blocked",
        "KMS keys": "a b",
        "targets": "hook",
        "ceiling": "set",
    }
    assert cells(run(port, "account list"))[1][:4] == ["shop", number, "1.0 GiB", "4"]

    changed = json.loads(run(port, "account set shop --requests none --json"))
    assert (changed["limits"], changed["quota"], changed["block_public"]) == ({"bytes": 50 * MIB}, 1 << 30, True)
    flags = "--quota none --buckets none --bandwidth none --allow-public --ceiling none --kms-keys none --targets none"
    cleared = json.loads(run(port, f"account set shop {flags} --json"))
    assert {field for field, value in cleared.items() if value} == {"name", "number", "buckets", "use"}

    assert "the bucket 'photos'" in run(port, "account remove shop", 1)
    caller.client("s3").delete_object(Bucket="photos", Key="a")
    caller.client("s3").delete_bucket(Bucket="photos")
    assert "the user 'shop/admin'" in run(port, "account remove shop", 1)
    assert run(port, "user remove shop/admin") == run(port, "account remove shop") == ""
    assert "does not exist" in run(port, "account set shop --buckets 1", 1)
    assert "invalid name" in run(port, "account add Shop", 1)
    assert json.loads(run(port, "account list --json")) == {"accounts": []}


def test_an_interrupted_add_is_completed_but_gives_no_second_key(host):
    port = host.admin_port
    for name in ("bare", "keyless", "used"):
        set_account(host, name)
    run(port, "user set keyless/admin aws:AdministratorAccess")
    run(port, "user set used/app")
    for name in ("new", "bare", "keyless"):
        added = json.loads(run(port, f"account add {name} --buckets 3 --json"))
        assert (added["user"], added["account"]["buckets"]) == (f"{name}/admin", 3)
        Caller(host, added["access_key"], added["secret_key"]).client("iam").list_users()
        assert f"{name}/admin has a key" in run(port, f"account add {name} --buckets 5", 1)
        assert run(port, f"key list {name}/admin").split() == [added["access_key"]]
    assert "'used' exists" in run(port, "account add used --buckets 5", 1)
    assert [account["buckets"] for account in get_json(host, "/accounts")["accounts"]] == [3, 3, 3, 100]


@pytest.mark.parametrize("as_team", [False, True])
def test_the_other_commands_work_within_an_account(host, tmp_path, as_team):
    shop, lab = Team(host, "shop", quota=100 * MIB), Team(host, "lab")
    shop.s3.create_bucket(Bucket="photos")
    lab.s3.create_bucket(Bucket="results")
    shop.add_user("bob", allow("s3:GetObject"))
    shop.add_role("reader", shop.arn("root"), allow("s3:GetObject"))
    (tmp_path / "policy.json").write_text(document(allow("s3:*")))
    own = "" if as_team else "shop/"
    key = {"SHALE_ROOT_USER": shop.admin.access_key, "SHALE_ROOT_PASSWORD": shop.admin.secret_key}
    if as_team:
        host.stop()
        host.flags = [*host.flags, "--admin-require-credentials"]
        host.start()

    def ask(line, status=0):
        return run(host.admin_port, line, status, **(key if as_team else {}))

    ask(f"policy set {own}all {tmp_path}/policy.json")
    assert f"{own}all" in ask("policy list").split() and "s3:*" in ask(f"policy show {own}all")
    ask(f"group set {own}staff all")
    ask(f"user set {own}ann")
    ask(f"user join {own}ann staff")
    assert cells(ask(f"group show {own}staff"))[1] == [f"{own}staff", "all"]
    assert cells(ask(f"user show {own}reader"))[1] == [f"{own}reader", "role", "enabled", "own"]
    assert [f"{own}bob", "user", "enabled", "own"] in [row[:4] for row in cells(ask("user list"))]
    assert ask(f"explain {own}ann s3:PutObject photos/a").startswith("Allowed")

    ann = Caller(host, *read_pair(ask(f"key add {own}ann")).values())
    s3 = ann.client("s3")
    s3.put_object(Bucket="photos", Key="a", Body=b"a")
    ask(f"key disable {ann.access_key}")
    assert cells(ask(f"key show {ann.access_key}"))[1][1:3] == [f"{own}ann", "disabled"]
    assert error_of(s3.get_object, Bucket="photos", Key="a")[0] == 403
    ask(f"key enable {ann.access_key}")
    s3.get_object(Bucket="photos", Key="a")
    assert "not found" in ask("key disable NOSUCHKEY", 1)

    assert "20 MiB" in ask("quota set photos 20MiB") and "20 MiB" in ask("usage")
    assert "quota" in ask("quota set photos 101MiB", 1)
    ask(f"limits set user {own}ann 5 none")
    assert cells(ask(f"limits show user {own}ann"))[1] == ["user", f"{own}ann", "5/s", "unlimited"]
    ask("snapshot create photos monday")
    assert "monday" in ask("snapshot list") and "monday" in ask("snapshot show photos monday")
    ask("snapshot diff photos monday")
    ask("snapshot restore photos monday")
    ask("snapshot remove photos monday")
    assert shop.number in ask("account show shop")
    for line in ("account list", "user list", "key list", "usage"):
        assert bool(re.search("lab|results", ask(line))) != as_team
    if as_team:
        ask(f"key disable {lab.admin.access_key}", 1)
        ask("account set shop --quota none", 1)
        ask("account add other", 1)
    for line in (f"key remove {ann.access_key}", f"user remove {own}ann", f"group remove {own}staff"):
        ask(line)
    ask(f"policy remove {own}all")


def test_the_bill_and_the_review_are_printed(host):
    port, shop, lab = host.admin_port, Team(host, "shop"), Team(host, "lab")
    assert run(port, "review").startswith("No bucket is public.\n\nNo key is known to be unused for 90 days.\n")
    shop.s3.create_bucket(Bucket="photos")
    shop.s3.put_object(Bucket="photos", Key="a", Body=bytes(MIB))
    shop.s3.get_object(Bucket="photos", Key="a")["Body"].read()
    shop.s3.put_bucket_policy(
        Bucket="photos", Policy=document(allow("s3:GetObject", "arn:aws:s3:::photos/*", Principal="*"))
    )
    lab.s3.create_bucket(Bucket="results")

    period = "--from " + json.loads(run(port, "bill --json"))["from"]
    [row] = json.loads(run(port, f"bill shop {period} --by bucket --json"))["rows"]
    heading, line = cells(run(port, f"bill shop {period} --by bucket"))[1:3]
    shown = dict(zip(heading, line, strict=True))
    assert (shown["ACCOUNT"], shown["BUCKET"], shown["SENT"]) == ("shop", "photos", "1.0 MiB")
    assert (shown["READS"], shown["WRITES"]) == ("1", str(row["writes"]))
    rows = list(csv.DictReader(run(port, f"bill {period} --csv").splitlines()))
    assert {one["account"]: one["reads"] for one in rows} == {'="lab"': "0", '="shop"': "1"}

    idle = lab.add_user("idle")
    overview = cells(run(port, "review --days 0"))
    assert overview[2][:6] == ["photos", "shop", "all", "none", "none", "none"]
    assert [line[:3] for line in overview[6:-1]] == [[idle.access_key, "lab/idle", "enabled"]]
    grants = [line[:6] for line in cells(run(port, "review photos"))]
    assert ["everyone", "-", "all", "none", "none", "none"] in grants
    assert ["user", "shop/admin", "all", "all", "all", "all"] in grants
    created = cells(run(port, f"key show {shop.admin.access_key}"))[1][3]
    assert created == get_json(host, "/access/keys?user=shop/admin")["keys"][0]["created"]


def test_a_size_that_was_not_measured_is_not_shown_as_zero():
    sizes = {"2027-01-01": {"STANDARD": MIB, "COLD": MIB}, "2027-01-02": {}}
    rows = [{"account": "shop", "day": day, "stored_bytes": stored} for day, stored in sizes.items()]
    bill = {"from": "2027-01-01", "to": "2027-01-02", "rows": rows, "unsampled_days": ["2027-01-02"]}
    with serving(lambda path, query: (200, bill)) as (port, _):
        _, _, first, second, note = cells(run(port, "bill --daily"))
    assert (first[2], first[-1], second[2]) == ("2.0 MiB", "STANDARD 1.0 MiB, COLD 1.0 MiB", "unknown")
    assert note == ["The stored bytes were not measured on 2027-01-02."]


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("account set shop", "specify a setting"),
        ("account add shop --quota 10", "--quota needs a size from 1MiB"),
        ("account add shop --buckets 0", "--buckets needs"),
        ("account add shop --bandwidth 50Mb", "--bandwidth needs"),
        ("account add shop --kms-keys a,,b", "--kms-keys needs"),
        ("account add shop --block-public --allow-public", "either"),
        ("account add shop --ceiling /dev/null", "--ceiling needs"),
        ("bill --month 2027-13", "--month needs"),
        ("bill --month 2027-01 --to 2027-01-05", "either"),
        ("bill --from 2027-02-30", "need a day"),
        ("bill --csv --json", "either"),
        ("review photos --days 90", "without a bucket"),
    ],
)
def test_a_bad_flag_sends_no_request(line, cause):
    with serving(lambda path, query: (500, {})) as (port, asked):
        assert cause in run(port, line, 2) and asked == []


@contextlib.contextmanager
def serving(respond):
    """An admin listener that has `respond` give the status and body of each GET."""
    asked = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            path, _, query = self.path.partition("?")
            asked.append(dict(urllib.parse.parse_qsl(query)))
            status, body = respond(path, asked[-1])
            data = body if isinstance(body, bytes) else json.dumps(body).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(data) + (body == b"cut")))
            self.end_headers()
            self.wfile.write(data)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield server.server_port, asked
        finally:
            server.shutdown()


def test_every_page_is_read():
    def respond(path, query):
        page = {None: 0, "a&b": 1, "c": 2}[query.get("after")]
        lists = {"/accounts": "accounts", "/bill": "rows", "/review/bucket": "grants", "/review/public": "buckets"}
        return 200, {lists.get(path, "keys"): [] if page == 1 else [{"page": page}], "next": ["a&b", "c", None][page]}

    rows = [{"page": 0}, {"page": 2}]
    with serving(respond) as (port, asked):
        assert json.loads(run(port, "account list --json")) == {"accounts": rows}
        assert json.loads(run(port, "review photos --json")) == {"grants": rows}
        assert json.loads(run(port, "review --days 0 --json")) == {"buckets": rows, "keys": rows, "days": 0}
        assert json.loads(run(port, "bill shop --month 2028-02 --by bucket --daily --json")) == {"rows": rows}
    period = {"from": "2028-02-01", "to": "2028-02-29"}
    assert asked[-1] == {"account": "shop", **period, "by": "bucket", "per": "day", "after": "c"}


@pytest.mark.parametrize(("response", "status"), [((200, b"cut"), 3), ((503, {"error": "busy"}), 1)])
def test_an_incomplete_bill_is_a_failure(response, status):
    with serving(lambda path, query: response) as (port, _):
        assert run(port, "bill --csv", status).startswith("shale: ")
