"""`shale admin` on a cluster, and docs/reference/admin-api.json against what the admin listener does."""

import concurrent.futures
import json
import re
import socket
import subprocess

import pytest
from helpers.admin_api import API, admin, ask, check_answer
from helpers.bodies import incompressible
from helpers.cluster import Cluster
from helpers.server import BINARY
from helpers.wire import eventually

KEY = "dir/a key with ü & = ?"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    three = Cluster(tmp_path_factory.mktemp("admin"), 3, 2).start()
    assert eventually(lambda: all(ask(host, "GET", "/drives")[1].count('"ok"') == 6 for host in three.hosts))
    three.wait_until_whole()
    s3 = three.hosts[0].client()
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="small", Body=b"small")
    s3.put_object(Bucket="photos", Key=KEY, Body=incompressible(3_000_000))
    yield three
    three.kill9()


# --- the command ---


def test_any_host_tells_of_all(cluster):
    for host in cluster.hosts:
        says = admin(host, "status")
        assert "hosts   3 of 3 online" in says
        assert admin(host, "ready") == "ready\n"
        assert "drives  6 of 6 ok" in says
        assert "data    tolerates the loss of 2 drives or 1 host\n" in says and "=" not in says
        assert len(re.findall(r"^\S+:9100 +online ", admin(host, "hosts"), re.M)) == 3
        assert len(re.findall(r" ok +\d", admin(host, "drives"))) == 6
        assert admin(host, "repair") == "all blocks are fully redundant\n"
        assert admin(host, "scrub").count("background") == 2


def test_where_an_object_is(cluster):
    for host in cluster.hosts:
        says = admin(host, "where", f"photos/{KEY}")
        assert "tolerates the loss of 2 more drives or 1 more host\n" in says
        assert says.count("data ") == 4 and says.count("parity ") == 2 and says.count(" good\n") == 6
        assert "tolerates the loss of 1 more drive or 1 more host\n" in admin(host, "where", "photos/small")
    assert "the object does not exist" in admin(cluster.hosts[0], "where", "photos/none", status=1)
    places = json.loads(admin(cluster.hosts[0], "--json", "where", f"photos/{KEY}"))["places"]
    assert {shard["host"] is None for shard in places[0]["shards"]} == {True, False}


def test_a_drive_is_drained_from_any_host(cluster):
    drive = cluster.hosts[2].directories[0]
    refusal = admin(cluster.hosts[0], "drives", "drain", str(drive), status=1)
    assert "needs 6 drives (4+2), but only 5 would remain in service" in refusal
    assert "drive 'd7' not found" in admin(cluster.hosts[0], "drives", "drain", "d7", status=1)
    assert " ok " in admin(cluster.hosts[0], "drives", "undrain", str(drive))


def test_tasks_of_a_healthy_cluster_succeed_or_are_idle(cluster):
    def tasks(host):
        return json.loads(admin(host, "tasks", "--json"))["tasks"]

    def states(name):
        return sorted(task["state"] for host in cluster.hosts for task in tasks(host) if task["name"] == name)

    assert eventually(lambda: states("repair-coordinator") == ["idle"] * (len(cluster.hosts) - 1) + ["ok"])
    for host in cluster.hosts:
        assert eventually(lambda host=host: not any(task["consecutive_failures"] for task in tasks(host)))
        scrubbed = {task["subject"] for task in tasks(host) if task["name"] == "scrub"}
        assert scrubbed == {str(directory) for directory in host.directories}
        assert host.metrics()['shale_task_last_success_seconds{task="readiness"}'] > 0
        assert "garbage-collection" in admin(host, "tasks")


def test_scrub_and_log_level(cluster):
    host = cluster.hosts[1]
    assert eventually(lambda: "full speed" in admin(host, "scrub", "start"))  # it can end before the response
    assert admin(host, "log-level") == "info\n"
    assert admin(host, "log-level", "debug") == "debug\n"
    assert "error, warn, info or debug" in admin(host, "log-level", "loud", status=1)
    assert admin(host, "log-level", "info") == "info\n"


def test_there_is_a_command_for_each_route(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("SHALE_BACKUP_PASSPHRASE", "correct horse battery staple")
    monkeypatch.setenv("SHALE_TARGET_ACCESS_KEY", "access")
    monkeypatch.setenv("SHALE_TARGET_SECRET_KEY", "secret")
    commands = {
        "/health/live": "live",
        "/health/ready": "ready",
        "/metrics": "metrics",
        "/metrics/buckets": "metrics buckets",
        "/buckets/usage": "usage",
        "/buckets/quota": "quota clear photos",
        "/limits": "limits clear bucket photos",
        "/limits/all": "limits",
        "/buckets/class": "buckets class photos",
        "/buckets/slashes": "buckets slashes photos",
        "/snapshots/create": "snapshot create photos first",
        "/snapshots": "snapshot list",
        "/snapshots/diff": "snapshot diff photos first",
        "/snapshots/restore": "snapshot restore photos first",
        "/snapshots/lock": "snapshot lock photos nobody 1d",
        "/snapshots/delete": "snapshot delete photos first",
        "/snapshots/schedule": "snapshot schedule set nobody daily 1d 7",
        "/snapshots/schedule/remove": "snapshot schedule remove photos nobody",
        "/log": "log-level",
        "/restart": "restart --dry-run",
        "/cluster": "hosts",
        "/hosts/removals": "hosts remove nobody --wait",
        "/hosts/remove": "hosts remove nobody",
        "/hosts/cancel-removal": "hosts cancel-removal nobody",
        "/hosts/can-stop": "hosts can-stop nobody",
        "/hosts/stops": "hosts stops",
        "/hosts/announce-stop": "hosts announce-stop nobody --for 1m",
        "/hosts/cancel-stop": "hosts cancel-stop nobody",
        "/hosts/pre-stop": "hosts pre-stop",
        "/hosts/versions": "hosts",
        "/imports": "imports",
        "/imports/acknowledge": "imports acknowledge 1",
        "/upgrade": "upgrade",
        "/upgrade/hold": "upgrade hold",
        "/upgrade/finalize": "upgrade finalize",
        "/drives": "drives",
        "/drives/add": f"drives add {cluster.hosts[0].directories[0]}",
        "/drives/drain": f"drives drain {32 * '0'}",
        "/drives/acknowledge": f"drives acknowledge {cluster.hosts[0].directories[0]}",
        "/drives/undrain": f"drives undrain {32 * '0'}",
        "/scrub": "scrub",
        "/tasks": "tasks",
        "/problems": "problems",
        "/capacity": "status",
        "/trace": "trace --timeout 1",
        "/top": "top",
        "/traffic/history": f"report {tmp_path}/history.zip",
        "/metrics/traffic": "metrics traffic",
        "/report": f"report {tmp_path}/report.zip",
        "/access/explain": "explain (root) admin:Heal",
        "/redundancy": "redundancy",
        "/classes": "classes",
        "/rebalance": "rebalance wait",
        "/rebalance/pause": "rebalance pause",
        "/rebalance/resume": "rebalance resume",
        "/rebalance/limit": "rebalance limit off",
        "/rebalance/repair-share": "rebalance repair-share auto",
        "/ranges": "ranges",
        "/ranges/split": "ranges split nobody",
        "/ranges/settings": "ranges split-size default",
        "/ranges/bucket": "ranges keep-together photos",
        "/ranges/recover": "ranges recover 1 --dry-run",
        "/recovery": "recovery",
        "/holds/release": "holds release",
        "/recovery/accept": "recovery accept",
        "/recovery/resume": "recovery resume",
        "/recovery/discard": "recovery discard",
        "/backup/schedule": f"backup schedule {tmp_path}",
        "/backup/now": "backup now",
        "/backup/list": "backup list",
        "/backup/disable": "backup disable",
        "/backup": "backup",
        "/kms": "kms",
        "/kms/key/create": "kms key create first",
        "/kms/key/rotate": "kms key rotate first",
        "/kms/key/disable": "kms key disable first",
        "/kms/key/enable": "kms key enable first",
        "/kms/key": "kms key show first",
        "/kms/keys": "kms key list",
        "/kms/rewrap": "kms rewrap",
        "/where": "where photos/small",
        "/affected": "affected",
        "/targets/add": "targets add hook http://127.0.0.1:1",
        "/targets/update": "targets update hook --when-full drop",
        "/targets": "targets",
        "/targets/show": "targets show hook",
        "/targets/test": "targets test nobody",
        "/targets/purge": "targets purge hook",
        "/targets/remove": "targets remove hook",
        "/replication": "replication status",
        "/replication/verify": "replication verify nobody",
        "/replication/add": "replication add nobody http://127.0.0.1:1/photos",
        "/replication/set": "replication set nobody --pause",
        "/replication/skip": "replication skip nobody",
        "/replication/resync": "replication resync nobody",
        "/replication/remove": "replication remove nobody",
        "/provision": f"provision apply {tmp_path}/shale.yaml",
        "/site": "site status",
        "/site/add": "site add nobody --own-url nobody",
        "/site/unshared": "site switch --dry-run",
        "/site/switch": "site switch",
        "/site/cancel": "site cancel",
        "/site/promote": "site promote",
        "/site/points": "site points nobody",
        "/site/changes": "site changes nobody",
        "/site/keep": "site keep 1d",
        "/site/review": "site review nobody",
        "/site/resume": "site resume",
        "/site/remove": "site remove",
        "/site/discard": "site discard nobody",
        "/site/merge": "site merge nobody nobody",
        "/tenants": "tenants",
        "/tenants/assign": "tenants release nobody",
        "/tenants/revoke": "tenants revoke nobody",
        "/access": "user",
        "/access/user": "user set ann readonly",
        "/access/group": "group set people",
        "/access/policy": "policy show readonly",
        "/access/dialect": "policy dialect aws",
        "/access/key": "key add ann",
        "/access/keys": "key list ann",
        "/access/remove": "user remove ann",
        "/access/revoke": "session revoke nobody",
        "/accounts": "account list",
        "/accounts/set": "account set nobody --buckets 1",
        "/accounts/show": "account show nobody",
        "/accounts/remove": "account remove nobody",
        "/bill": "bill",
        "/review/bucket": "review photos",
        "/review/public": "review",
        "/review/keys": "review --days 1",
    }
    (tmp_path / "shale.yaml").write_text("buckets: [photos]")
    quiet = {"/access/user", "/access/group", "/access/remove", "/access/dialect"}
    of_controller = {"/tenants/bucket", "/tenants/grant"}
    assert set(commands) | of_controller == set(API["paths"])
    for path, command in commands.items():
        is_refused = "drain" in path or "nobody" in command or path in ("/ranges/recover", "/imports/acknowledge")
        is_refused |= path in ("/site/switch", "/site/cancel", "/site/promote", "/site/resume")  # it has no peer
        is_refused |= path in ("/site/unshared", "/recovery/resume")
        assert admin(cluster.hosts[0], *command.split(), status=int(is_refused)) or path in quiet


def test_one_host_is_shown_by_its_address(cluster):
    address = admin(cluster.hosts[0], "hosts", "list").splitlines()[-1].split()[0]
    for name in (address, address.rpartition(":")[0]):
        _, row = admin(cluster.hosts[0], "hosts", "show", name).splitlines()
        assert row.split()[0] == address


def test_a_lost_host_needs_care(cluster):
    host = cluster.hosts[0]
    cluster.hosts[2].kill9()
    try:
        assert eventually(lambda: '"missing"' in ask(host, "GET", "/drives")[1], 20)
        assert eventually(lambda: "hosts   2 of 3 online" in admin(host, "status", status=1))
        says = admin(host, "status", status=1)
        assert re.match(r"action  host \S+ is offline .*\neffect  .*\nnext    start the host.*\nresult  ", says), says
        assert says.count("action  ") == 1, says
        says = admin(host, "where", f"photos/{KEY}", status=1)
        assert ", 1 degraded\n" in says
        assert "tolerates the loss of 0 more drives or 0 more hosts" in says
        assert "missing" in says
    finally:
        cluster.hosts[2].start()
        for each in cluster.hosts:  # the later tests share this cluster, and expect it to be healthy
            admin(each, "status", "--wait")
            admin(each, "ranges", "--wait")


@pytest.mark.parametrize("arguments", [[], ["stat"], ["hosts", "x"], ["--loud", "status"], ["where", "photos"]])
def test_wrong_words(cluster, arguments):
    says = admin(cluster.hosts[0], *arguments, status=2)
    assert "usage: shale admin" in says or "shale admin --help" in says


def test_a_split_point_must_be_a_valid_key(cluster):
    host = cluster.hosts[0]
    assert "1024 bytes of UTF-8" in admin(host, "ranges", "split", b"photos/\xff\xfe", status=1)
    assert len(json.loads(admin(host, "--json", "ranges"))["ranges"]) == 1


@pytest.mark.parametrize("words", ["ranges split-size", "ranges split-load", "rebalance limit"])
def test_a_bad_value_gets_one_error(cluster, words):
    says = admin(cluster.hosts[0], *words.split(), "5XB", status=2)
    assert says.count("shale: ") == 1 and says.startswith("shale: cannot set the "), says


@pytest.mark.parametrize("check", ["ready", "live"])
def test_watching_ends_if_the_server_is_unreachable(check):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        command = [BINARY, "admin", "--address", f"127.0.0.1:{closed.getsockname()[1]}", "--watch", check]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 3 and "cannot connect" in done.stderr


def test_the_startup_probe_fails_only_while_the_host_responds_that_it_is_not_ready(new_cluster):
    def probe(host):
        command = [BINARY, "admin", "--address", f"127.0.0.1:{host.admin_port}", "hosts", "post-start", "--timeout=1"]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)

    three = new_cluster(3).start()
    three.wait_until_whole()
    three.kill9()
    first, second, _ = three.hosts
    with concurrent.futures.ThreadPoolExecutor() as pool:
        starting = pool.submit(first.start)
        assert eventually(lambda: "not ready" in probe(first).stdout) and probe(first).returncode == 1
        second.start()
        starting.result()
    ready = probe(first)
    assert ready.returncode == 0 and ready.stdout.startswith("ready")
    first.kill9()
    gone = probe(first)
    assert gone.returncode == 0 and "cannot connect" in gone.stderr  # the liveness probe takes over


def test_nobody_answers(tmp_path):
    command = [BINARY, "admin", "--address", "127.0.0.1:1", "status"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 3
    assert "cannot connect to 127.0.0.1:1" in done.stderr


@pytest.mark.full
def test_a_missing_response_is_not_reported_as_a_failure_to_connect():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        command = [BINARY, "admin", "--address", address, "ranges"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 3
    assert f"{address} accepted the connection but did not respond" in done.stderr
    assert "cannot connect" not in done.stderr


# --- the description ---


def test_the_description_has_every_route(cluster):
    status, text = ask(cluster.hosts[0], "GET", "/unknown")
    assert status == 404
    assert set(text.strip().split(", ")) == set(API["paths"])
    for path, methods in API["paths"].items():
        status, _ = ask(cluster.hosts[0], "DELETE", path)
        assert status == 405, path
        assert "get" in methods or ask(cluster.hosts[0], "GET", path)[0] == 405, path
        assert "post" in methods or ask(cluster.hosts[0], "POST", path)[0] == 405, path


@pytest.mark.parametrize(
    "method, target, status",
    [
        ("get", "/cluster", 200),
        ("get", "/hosts/removals", 200),
        ("post", "/hosts/remove?hosts=nobody", 404),
        ("post", "/hosts/remove?hosts=a,,b", 400),
        ("post", "/hosts/remove?hosts=a&dry-run=perhaps", 400),
        ("get", "/hosts/can-stop?hosts=nobody", 404),
        ("get", "/hosts/stops", 200),
        ("post", "/hosts/announce-stop?hosts=nobody&seconds=60", 404),
        ("post", "/hosts/cancel-stop?hosts=nobody", 404),
        ("post", "/hosts/pre-stop", 200),
        ("post", "/hosts/cancel-removal?host=nobody", 404),
        ("get", "/drives", 200),
        ("get", "/scrub", 200),
        ("post", "/scrub", 202),
        ("get", "/tasks", 200),
        ("get", "/problems", 200),
        ("get", "/capacity", 200),
        ("get", "/trace?status=none", 400),
        ("get", "/top?period=hour", 200),
        ("get", "/top?host=none", 404),
        ("get", "/traffic/history", 200),
        ("get", "/report", 200),
        ("get", "/access/explain?user=(root)&action=admin:Heal", 200),
        ("get", "/redundancy", 200),
        ("post", "/redundancy?profile=2+2&dry-run=true", 200),
        ("post", "/redundancy?profile=16%2B8", 409),
        ("post", "/redundancy?profile=0%2B1", 400),
        ("post", "/redundancy?profile=auto&dry-run=perhaps", 400),
        ("post", "/redundancy?profile=auto&class=SNOW", 400),
        ("get", "/classes", 200),
        ("post", "/classes?class=SNOW&profile=auto", 200),
        ("post", "/classes?class=NOWHERE&profile=auto", 404),
        ("post", "/classes?class=lower&profile=1%2B1", 400),
        ("post", "/classes?profile=1%2B1", 400),
        ("get", "/ranges", 200),
        ("post", "/ranges/split", 400),
        ("post", "/ranges/split?key=a", 400),
        ("post", "/ranges/split?bucket=nowhere&key=a", 404),
        ("get", "/ranges/bucket?bucket=nowhere", 404),
        ("post", "/ranges/bucket?bucket=nowhere&keep_together=yes", 400),
        ("post", "/ranges/settings?split_bytes=16383", 400),
        ("post", "/ranges/settings?split_bytes=off&split_operations=off", 400),
        ("post", "/ranges/settings?split_operations=off", 200),
        ("post", "/ranges/settings?split_operations=default", 200),
        ("get", "/rebalance", 200),
        ("get", "/rebalance?cached=true", 200),
        ("get", "/rebalance?cached=yes", 400),
        ("post", "/rebalance/resume", 200),
        ("post", "/rebalance/limit?bytes_per_second=9007199254740992", 200),
        ("post", "/rebalance/limit?bytes_per_second=9007199254740993", 400),
        ("post", "/rebalance/limit?bytes_per_second=0", 400),
        ("post", "/rebalance/limit?bytes_per_second=1&bytes_per_second=2", 400),
        ("post", "/rebalance/limit", 400),
        ("post", "/rebalance/limit?bytes_per_second=none", 200),
        ("post", "/rebalance/repair-share?percent=100", 200),
        ("post", "/rebalance/repair-share?percent=101", 400),
        ("post", "/rebalance/repair-share?percent=auto", 200),
        ("post", "/restart?dry-run=true", 200),
        ("get", "/log", 200),
        ("post", "/log?level=info", 200),
        ("post", "/log?level=x", 400),
        ("get", "/where?bucket=photos&key=small", 200),
        ("get", "/where?bucket=photos&key=none", 404),
        ("get", "/where?bucket=photos&key=dir/a%20key%20with%20%C3%BC%20%26%20%3D%20?", 200),
        ("get", "/where?key=small", 400),
        ("get", "/affected", 200),
        ("get", "/affected?bucket=none", 404),
        ("get", "/affected?limit=101", 400),
        ("get", "/affected?marker=00", 400),
        ("get", "/affected?state=ok", 400),
        ("post", "/drives/drain?id=" + 32 * "0", 404),
        ("post", "/drives/acknowledge?id=" + 32 * "0", 404),
        ("post", "/drives/undrain", 400),
        ("post", "/drives/add?directory=relative", 400),
        ("get", "/buckets/usage", 200),
        ("get", "/buckets/usage?after=photos", 200),
        ("get", "/buckets/usage?bucket=photos", 400),
        ("post", "/buckets/class?bucket=photos&class=STANDARD", 200),
        ("post", "/buckets/class?bucket=photos&class=glacier", 400),
        ("post", "/buckets/class?bucket=photos", 400),
        ("get", "/buckets/class?bucket=photos", 200),
        ("get", "/buckets/class?bucket=photos&class=GLACIER", 400),
        ("get", "/buckets/class?bucket=none", 404),
        ("post", "/buckets/slashes?bucket=photos&slashes=keep", 200),
        ("post", "/buckets/slashes?bucket=photos&slashes=yes", 400),
        ("get", "/buckets/slashes?bucket=photos", 200),
        ("get", "/buckets/slashes?bucket=photos&slashes=strip", 400),
        ("get", "/buckets/slashes?bucket=none", 404),
        ("post", "/limits?bucket=photos&requests=1000000&bytes=none", 200),
        ("post", "/limits?bucket=photos&requests=0&bytes=none", 400),
        ("post", "/limits?user=nobody&requests=1&bytes=65536", 404),
        ("get", "/limits?bucket=photos", 200),
        ("get", "/limits?bucket=none", 404),
        ("get", "/limits/all", 200),
        ("get", "/buckets/quota?bucket=photos", 200),
        ("get", "/buckets/quota?bucket=none", 404),
        ("get", "/buckets/quota", 400),
        ("post", "/buckets/quota?bucket=photos&bytes=9007199254740992&objects=none", 200),
        ("post", "/buckets/quota?bucket=photos&bytes=9007199254740993", 400),
        ("post", "/buckets/quota?bucket=photos&bytes=0", 400),
        ("post", "/buckets/quota?bucket=photos&bytes=&objects=5", 400),
        ("post", "/buckets/quota?bucket=photos&bytes=1&bytes=2", 400),
        ("post", "/buckets/quota?bucket=photos&objects=5&size=1", 400),
        ("post", "/buckets/quota?bucket=photos", 400),
        ("post", "/buckets/quota?bucket=none&bytes=1", 404),
    ],
)
def test_answers_are_as_described(cluster, method, target, status):
    check_answer(cluster, method, target, status)


def test_answers_about_people_are_as_described(cluster):
    for method, target, status in (
        ("post", "/access/user?name=bob&policies=readonly", 200),
        ("post", "/access/user?name=bob&policies=none", 404),
        ("post", "/access/group?name=", 400),
        ("post", "/access/key?user=bob", 200),
        ("post", "/access/key?user=none", 404),
        ("get", "/access/keys?user=bob", 200),
        ("get", "/access/keys?user=none", 404),
        ("get", "/access/keys", 400),
        ("get", "/access", 200),
        ("get", "/access/policy?name=readwrite", 200),
        ("get", "/access/policy?name=none", 404),
        ("post", "/access/policy?name=readwrite", 409),
        ("post", "/access/policy?name=empty", 400),
        ("post", "/access/remove?user=bob", 200),
        ("post", "/access/remove", 400),
    ):
        check_answer(cluster, method, target, status)


def test_one_drive_is_not_called_redundant(server):
    says = admin(server, "status")
    assert [line.split()[0] for line in says.splitlines()] == ["status", "drives", "space", "data", "meta"]
    assert "data    no redundancy" in says and "the data has no redundancy" in admin(server, "repair")
    assert "fully redundant" not in says and "full redundancy" not in says


def test_the_s3_port_is_recognized(server):
    assert "this is an S3 listener" in admin(server, "--address", f"{server.address}:{server.port}", "status", status=1)
