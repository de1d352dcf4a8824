"""trace, top, explain and report, as docs/operate/diagnosing.md describes them."""

import base64
import contextlib
import datetime
import http.client
import json
import re
import signal
import subprocess
import time
import urllib.parse
import zipfile

import boto3
import pytest
from helpers import gcs, webhdfs
from helpers.cluster import SECRET, RoleCluster, address_of
from helpers.console_client import Console, allow, deny, send
from helpers.names import unique
from helpers.programs import program
from helpers.receivers import Webhook, add_rule
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.tracing import ROOT_KEY, SECONDS_MAX, Follower, admin, admin_line, trace
from helpers.wire import Connection, Signer, eventually, request

LISTENERS = [f"--{name}-address=127.0.0.1:0" for name in ("gcs", "webhdfs")] + ["--website-domain=sites.test"]
HOSTILE = "ü\x1b[2J\r\n\x07\x7f\x9b31m\u202eend"
CONTROLS = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e]")
WATCHER = allow("admin:ServerTrace", None)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Two hosts, of which the second asks local callers for credentials too, and a gateway."""
    started = RoleCluster(tmp_path_factory.mktemp("trace"), "**g", flags=["--reactors=2", *LISTENERS])
    started.hosts[1].flags.append("--admin-require-credentials")
    yield started.start()
    started.kill9()


@pytest.fixture
def hosts(cluster):
    assert eventually(lambda: cluster.hosts[0].metrics()["shale_traces_active"] == 0, SECONDS_MAX)
    return cluster.hosts


@pytest.fixture
def root(hosts):
    return Console(hosts[1].admin_port).login()


@pytest.fixture
def bucket(hosts):
    name = unique("bucket")
    assert request(hosts[0], "PUT", name).status == 200
    return name


def mc_trace(host, home, *flags, key=ROOT_KEY):
    alias = {"url": host.url, "accessKey": key[0], "secretKey": key[1], "api": "s3v4", "path": "auto"}
    home = home / unique("mc")
    home.mkdir()
    (home / "config.json").write_text(json.dumps({"version": "10", "aliases": {"s": alias}}))
    command = [program("mc"), "--config-dir", home, "--no-color", "admin", "trace", *flags, "s"]
    return Follower(args=command, env={"HOME": str(home), "PATH": "/usr/bin:/bin"})


def await_traces(count, *hosts):
    assert eventually(lambda: all(host.metrics()["shale_traces_active"] == count for host in hosts), SECONDS_MAX)


def put_slowly(host, bucket, key, seconds):
    with Connection(host) as connection:
        head, _ = connection.signed_head("PUT", f"/{bucket}/{key}", headers={"content-length": "1"})
        connection.send(head)
        assert eventually(lambda: host.metrics()["shale_s3_requests_active"] == 1)
        time.sleep(seconds)
        connection.send(b"x")
        assert connection.read_answer("PUT").status == 200


# --- trace ---


def test_a_trace_has_every_host_and_protocol(hosts, bucket):
    with trace(hosts[0], "--json") as at_host, trace(hosts[2], "--json") as at_gateway:
        ids = [request(host, "PUT", bucket, "a", body=b"12345").headers["x-amz-request-id"] for host in hosts]
        assert gcs.Client.with_secret(hosts[1]).read(bucket, "a") == b"12345"
        assert webhdfs.WebHdfs(hosts[2]).kind(f"/{bucket}/a") == "FILE"
        send(hosts[0].port, "GET", "/a", headers={"Host": f"{bucket}.sites.test"})
        for follower in (at_host, at_gateway):
            lines = follower.requests(*ids, "alt=media", '"webhdfs"', '"website"')
            puts = [line for line in lines if line["id"] in ids]
            assert len(puts) == len({line["host"] for line in puts}) == 3
            fields = ("method", "operation", "bucket", "key", "user", "status", "received_bytes")
            assert {tuple(map(line.get, fields)) for line in puts} == {
                ("PUT", "PutObject", bucket, "a", "(root)", 200, 5)
            }
            assert {line["protocol"] for line in lines if line["bucket"] == bucket} == {
                "s3",
                "gcs",
                "webhdfs",
                "website",
            }


def test_filters(hosts, root, bucket):
    user = root.add_user(allow("s3:GetObject"))
    expected = {
        f"--bucket={bucket}": {"stored", "absent", "denied", "last"},
        f"--user={user.name}": {"denied", "last"},
        f"--user={user.key[0]}": {"denied", "last"},
        "--status=403": {"denied", "last"},
        "--status=errors": {"absent", "elsewhere", "denied", "last"},
        f"--status=4xx --bucket={bucket}": {"absent", "denied", "last"},
    }
    with contextlib.ExitStack() as stack, Connection(hosts[1]) as connection:
        followers = {flags: stack.enter_context(trace(hosts[0], "--json", *flags.split())) for flags in expected}
        connection.request("PUT", f"/{bucket}/stored")
        connection.request("GET", f"/{bucket}/absent")
        connection.request("GET", "/no-such-bucket/elsewhere")
        for key in ("denied", "last"):
            connection.request("PUT", f"/{bucket}/{key}", signer=Signer(*user.key))
        assert {flags: {line["key"] for line in one.requests('"last"')} for flags, one in followers.items()} == expected


def test_the_duration_filter(hosts, bucket):
    with trace(hosts[1], "--json", "--min-duration=0.2s") as follower:
        request(hosts[0], "GET", bucket, "quick")
        put_slowly(hosts[0], bucket, "slow", 0.2)
        for line in follower.requests('"slow"'):
            start, end = (datetime.datetime.fromisoformat(line[field]) for field in ("time", "end_time"))
            assert (end - start) // datetime.timedelta(milliseconds=1) == line["duration_ns"] // 10**6 >= 200


@pytest.mark.parametrize(
    "flag", ["--status=99", "--status=6xx", "--min-duration=5", "--bucket=a/b", "--user=" + "u" * 129]
)
def test_a_bad_filter_is_refused(hosts, flag):
    assert "cannot trace" in admin(hosts[0], "trace", flag, status=1)


def test_the_number_of_traces_is_limited(hosts):
    with contextlib.ExitStack() as stack:
        for _ in range(8):
            stack.enter_context(trace(hosts[0]))
        assert "8 traces are running" in admin(hosts[2], "trace", status=1)
    await_traces(0, hosts[0], hosts[2])


def test_partitions_are_not_taken_for_credentials(hosts, bucket):
    keys = ["trades/token=ETH/1", "ticket=7/part-0", "a/base_token=ETH/signature=v2/last"]
    with trace(hosts[0], "--json") as follower:
        send(hosts[0].port, "GET", f"/{bucket}?list-type=2&prefix=trades%2Ftoken%3DETH")
        for key in ["k?next=/token=planted", *keys]:
            request(hosts[0], "GET", bucket, key)
        lines = follower.requests("prefix=", "next=", *keys)
    assert {line["key"] for line in lines} == {None, "k?next=/token=", *keys}
    assert "list-type=2&prefix=trades%2Ftoken%3DETH" in {line["query"] for line in lines}


def test_text_stays_text(hosts, bucket):
    with trace(hosts[0]) as text, trace(hosts[0], "--json") as lines:
        request(hosts[1], "PUT", bucket, HOSTILE)
        send(hosts[1].port, "GET", f"/{bucket}/raw", headers={"User-Agent": b"\x9b\xff"})
        assert f"s3.PutObject {bucket}/ü?[2J?????31m?end\n" in text.until("end\n")
        found = {line["key"]: line["agent"] for line in lines.requests('end"', '"raw"')}
        assert HOSTILE in found and found["raw"] == "%9B%FF"
        assert not CONTROLS.search(lines.text.replace("\x7f", ""))  # terminals ignore DEL


# All requests must be done before the server gives up on the stopped process.
@pytest.mark.parametrize("stalls", ["output", pytest.param("process", marks=[pytest.mark.full, pytest.mark.alone])])
def test_a_slow_reader_loses_counted_lines_and_blocks_no_request(hosts, bucket, stalls):
    count = 300 if stalls == "output" else 4000  # more than a pipe, or than the sockets and the queue, can hold
    line = admin_line(hosts[0], ["trace", "--json", f"--bucket={bucket}"])
    with subprocess.Popen(**line, stdout=subprocess.PIPE) as reader, Connection(hosts[0]) as connection:
        try:
            assert b"start" in reader.stdout.readline()
            if stalls == "process":
                reader.send_signal(signal.SIGSTOP)
            for _ in range(count):
                assert connection.request("HEAD", f"/{bucket}/" + "%01" * 1000).status == 404
            if stalls == "process":
                assert hosts[0].metrics()["shale_trace_dropped_total"] > 0
                reader.send_signal(signal.SIGCONT)
            shown = dropped = 0
            while shown + dropped < count:
                if stalls == "output" and dropped == 0:
                    time.sleep(0.3)
                event = json.loads(reader.stdout.readline())
                shown += event["type"] == "request"
                dropped += event.get("count", 0)
            assert shown + dropped == count and shown > 0 and dropped > 0
        finally:
            reader.kill()


@pytest.mark.parametrize("change", ["user?name={name}&policies=", "user?name={name}&disabled=true", "remove?key={key}"])
def test_a_trace_ends_with_its_right(hosts, root, bucket, change):
    user = root.add_user(WATCHER)
    with trace(hosts[1], key=user.key) as follower:
        request(hosts[0], "GET", bucket, "before")
        follower.until("before")
        root.ok("POST", "api/admin/access/" + change.format(name=user.name, key=user.key[0]))
        request(hosts[0], "GET", bucket, "afterwards")
        assert follower.end() == 1
        assert "access denied" in follower.text and "afterwards" not in follower.text


def test_a_trace_ends_with_its_session(hosts, root):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", root.port, timeout=SECONDS_MAX)) as connection:
        connection.request(
            "GET", "/console/api/admin/trace?seconds=60", headers={"Authorization": f"Bearer {root.token}"}
        )
        response = connection.getresponse()
        assert b"start" in response.readline()
        assert root.call("POST", "api/logout").status < 300
        assert b"access denied" in response.read()


def test_an_administrator_needs_no_right_to_trace(root):
    user = root.add_user(allow("admin:*"), deny("admin:ServerTrace"))
    assert [user.call("GET", f"api/admin/{route}").status for route in ("replication", "top")] == [200, 403]
    assert user.ok("POST", "api/permissions", {"questions": [{"action": "admin:*"}]})["allowed"] == [True]


def test_limited_users_see_no_requests_of_others(hosts, root, tmp_path):
    user = root.add_user(allow("*"), allow("admin:ServerInfo", None), allow("admin:Prometheus", None))
    for words in (["trace"], ["top"], ["report", tmp_path / "r.zip"]):
        assert "admin:ServerTrace" in admin(hosts[1], *words, key=user.key, status=1)
    assert not (tmp_path / "r.zip").exists()


@pytest.mark.full
def test_a_trace_follows_failures_and_new_root_credentials(new_cluster, tmp_path):
    cluster = new_cluster(3, 1)
    first, second, third = cluster.hosts
    second.flags.append("--admin-require-credentials")
    cluster.start()
    third.stop()
    with trace(first) as local, trace(second) as as_root:
        local.until("not traced: ")
        third.environment["SHALE_ROOT_PASSWORD"] = "another-password"
        third.start()
        assert as_root.end() == 1 and "access denied" in as_root.text
        local.until(f"{address_of(third)}: traced from now on")  # the second host may have joined late too
        send(third.port, "GET", "/bucket/returned")
        local.until("bucket/returned")
        second.kill9()
        third.kill9()
        send(first.port, "GET", "/bucket/without-quorum")
        local.until("not traced: no response", "  503 ")
        assert "the report lacks hosts/" in admin(first, "report", tmp_path / "r.zip", status=1)
        assert {"cluster.json", "missing.txt", "log.txt"} <= {name.split("/")[-1] for name in unzip(tmp_path / "r.zip")}
        files = unzip(tmp_path / "r.zip")
        assert "\nhosts/" in files["status.txt"].partition("It lacks:")[2]
        assert any(name.startswith("hosts/") and "on the host itself" in text for name, text in files.items())
        first.stop()
        assert local.end() == 1 and "this host is stopping" in local.text


@pytest.mark.full
@pytest.mark.apps
def test_mc(hosts, root, bucket, tmp_path):
    user = root.add_user()
    with mc_trace(hosts[1], tmp_path, key=user.key) as refused, mc_trace(hosts[1], tmp_path, "--call=os") as other:
        assert refused.end() != 0 and other.end() != 0
    root.ok("POST", f"api/admin/access/user?name={user.name}&policies=diagnostics")
    with (
        mc_trace(hosts[1], tmp_path, key=user.key) as short,
        mc_trace(hosts[2], tmp_path, "-v", "-a") as verbose,
        mc_trace(hosts[0], tmp_path, "--json", "--errors", f"--path={bucket}/*") as errors,
        mc_trace(hosts[0], tmp_path, "--json", "--response-duration=200ms") as slow,
        mc_trace(hosts[0], tmp_path, f"--request-header=X-Shale-User: {user.name}", "--status-code=403") as of_user,
    ):
        await_traces(5, hosts[0], hosts[2])
        secrets = use_every_credential(hosts[2], bucket)
        request(hosts[0], "PUT", bucket, HOSTILE)
        put_slowly(hosts[0], bucket, "slow", 0.2)
        request(hosts[2], "GET", bucket, "denied", signer=Signer(*user.key))
        for text in (short.until("denied", "/slow"), verbose.until("denied", "/slow")):
            assert all(words in text for words in ("s3.PutObject", "gcs.", "webhdfs.", "%1B[2J", "200 OK"))
            assert not CONTROLS.search(text) and leaked(secrets, text) == []
        assert all(json.loads(line)["statusCode"] >= 400 for line in errors.until("denied").splitlines())
        assert all(json.loads(line)["duration"] >= 2e8 for line in slow.until("/slow").splitlines())
        assert of_user.until("denied").count("\n") == 1
        root.ok("POST", f"api/admin/access/user?name={user.name}&policies=")
        request(hosts[0], "GET", bucket, "afterwards")
        assert short.end() != 0 and "access denied" in short.text and "afterwards" not in short.text


# --- top ---


def test_top_and_the_metrics_count_all_hosts(hosts, root, bucket):
    busy, heavy, failing = (root.add_user(allow("s3:PutObject")) for _ in range(3))
    for host in hosts:
        for _ in range(3):
            assert request(host, "PUT", bucket, "k", signer=Signer(*busy.key)).status == 200
        assert request(host, "PUT", bucket, "k", body=bytes(9000), signer=Signer(*heavy.key)).status == 200
        assert request(host, "HEAD", bucket, "k", signer=Signer(*failing.key)).status == 403
        assert request(host, "HEAD", bucket, "k", signer=Signer(busy.key[0], "forged")).status == 403
        request(host, "HEAD", unique("invented"))

    def top(subject, *flags):
        rows = json.loads(admin(hosts[2], "top", "--json", "--period=hour", *flags))[subject]
        return {row["name"]: (row["requests"], row["received_bytes"], row["client_errors"]) for row in rows}

    assert eventually(lambda: top("buckets", "--rows=100")[bucket] == (19, 27000, 6))
    expected = {busy.name: (9, 0, 0), heavy.name: (3, 27000, 0), failing.name: (3, 0, 3)}
    for order, first in (("requests", busy), ("bytes", heavy), ("errors", failing)):
        ours = {name: row for name, row in top("users", "--rows=100", f"--sort={order}").items() if name in expected}
        assert ours == expected and next(iter(ours)) == first.name
    assert re.search(rf"^{heavy.name} +3 +26 KiB +0 B +0 +0$", admin(hosts[0], "top", "--rows=100"), re.M)
    short = top("users", "--rows=1")
    history = json.loads(hosts[0].admin("/traffic/history")[1])["intervals"]
    assert list(short)[1:] == ["(other)"]
    assert sum(row[0] for row in short.values()) == sum(interval["requests"] for interval in history)
    for host in hosts:
        metrics = admin(host, "metrics", "traffic")
        assert f'shale_user_requests_total{{user="{busy.name}"}} 3\n' in metrics
        assert f'shale_bucket_received_bytes_total{{bucket="{bucket}"}} 9000\n' in metrics
        assert "invented" not in metrics


# --- explain ---


def test_explain_agrees_with_real_requests(hosts, root, bucket):
    listing = allow("s3:ListBucket", Condition={"StringLike": {"s3:prefix": "open/*"}})
    user = root.add_user(
        allow("s3:PutObject"), deny("s3:PutObject", ["arn:aws:s3:::*/shut", "arn:aws:s3:::b/\x9b"]), listing
    )
    for action, key, method, words in (
        ("s3:PutObject", "open", "PUT", "Allowed. A statement allows it"),
        ("s3:PutObject", "shut", "PUT", f"Statement 2 of the policy {user.policy}:\n{{"),
        ("s3:GetObject", "open", "GET", "Denied. No statement"),
        ("s3:ListBucket", "open/", "GET", "Statement 3"),
        ("s3:ListBucket", "", "GET", "Denied."),
    ):
        where = {"query": [("prefix", key)]} if "List" in action else {"key": key}
        is_denied = request(hosts[1], method, bucket, **where, signer=Signer(*user.key)).status == 403
        says = admin(hosts[0], "explain", user.name, action, f"{bucket}/{key}", status=int(is_denied))
        assert words in says and not CONTROLS.search(says)
    question = ("s3:PutObject", f"{bucket}/shut")
    assert admin(hosts[1], "explain", user.name, *question, key=user.key, status=1).endswith("you may not read.\n")
    assert "admin:ListUsers" in admin(hosts[1], "explain", "(root)", *question, key=user.key, status=2)
    assert "Root can" in admin(hosts[2], "explain", "(root)", *question)
    assert "Denied" in admin(hosts[0], "explain", "(anonymous)", *question, status=1)
    assert "no such user" in admin(hosts[0], "explain", "nobody", *question, status=2)
    assert "no request has this action" in admin(hosts[0], "explain", user.name, "s3:Get", bucket, status=2)
    assert "Allowed" in admin(hosts[0], "explain", user.name, "s3:PutObject", f"s3://{bucket}/open")
    assert "s3:ReadSnapshot" in admin(hosts[0], "explain", user.name, "s3:GetObject", "b-s-s3alias/k", status=2)
    assert "needs a bucket" in admin(hosts[0], "explain", user.name, "s3:GetObject", status=2)


# --- report, and secrets ---


def unzip(path):
    with zipfile.ZipFile(path) as archive:
        return {name.removeprefix("shale-report/"): archive.read(name).decode() for name in archive.namelist()}


def leaked(secrets, text):
    assert all(len(secret) >= 7 for secret in secrets)
    decoded = urllib.parse.unquote(urllib.parse.unquote(text))
    return [secret for secret in secrets if secret[:24] in text + decoded or secret[-24:] in text + decoded]


def longest_parameter(url):
    return max((value for _, value in urllib.parse.parse_qsl(urllib.parse.urlsplit(url).query)), key=len)


def use_every_credential(host, bucket):
    """Returns the secrets that it has sent."""
    keys = {"aws_access_key_id": ACCESS_KEY, "aws_secret_access_key": SECRET_KEY}
    session = boto3.client("sts", "us-east-1", endpoint_url=host.url, **keys).get_session_token()["Credentials"]
    secrets = ["planted", SECRET_KEY, session["SecretAccessKey"], session["SessionToken"], webhdfs.ROOT_BASIC[6:]]
    headers = {"x-amz-security-token": session["SessionToken"], "cookie": "planted", "referer": "http://a/?planted"}
    signer = Signer(session["AccessKeyId"], session["SecretAccessKey"])
    assert (
        request(host, "PUT", bucket, "k", (), headers | {"x-amz-meta-a": "planted"}, b"planted", signer=signer).status
        == 200
    )
    request(host, "GET", bucket, "k", [("new", "planted")], {"x-amz-server-side-encryption-customer-key": "planted"})
    request(host, "GET", bucket, "k", signer=Signer("planted-in-the-wrong-field", ACCESS_KEY))
    for query in ("AssumeRoleWithWebIdentity&WebIdentityToken", "AssumeRoleWithLDAPIdentity&LDAPPassword"):
        send(host.port, "POST", f"/?Version=2011-06-15&Action={query}=planted")
    for version in ("s3", "s3v4"):
        url = host.client(signature_version=version).generate_presigned_url(
            "get_object", {"Bucket": bucket, "Key": "k"}
        )
        target = url.removeprefix(host.url)
        assert send(host.port, "GET", target).status == 200
        send(host.port, "GET", urllib.parse.quote(target))  # encoded once too often
        send(host.port, "GET", f"/{bucket}?prefix={urllib.parse.quote(target)}")
        secrets.append(urllib.parse.unquote(re.search("Signature=([^&]+)", url)[1]))
    google = gcs.Client.with_secret(host)
    upload = google.begin(bucket, "resumed")
    assert google.chunk(upload, "0-0/1", b"x").status == 200
    gcs.Client(host).get(bucket, "k", access_token=google.token)
    hadoop = webhdfs.WebHdfs(host)
    redirect = hadoop.first("CREATE", f"/{bucket}/file").headers["Location"]
    assert hadoop.send("PUT", redirect, b"x").status == 201
    return [*secrets, google.token, longest_parameter(upload), longest_parameter(redirect)]


def test_a_report_has_every_host(hosts, tmp_path):
    path = tmp_path / "report.zip"
    assert str(path) in admin(hosts[1], "report", path)
    files = unzip(path)
    assert len(json.loads(files["cluster.json"])["hosts"]) == 2 and "missing.txt" not in files
    assert "hosts   2 of 2 online" in files["status.txt"] and "DAMAGED" in files["drives.txt"]
    assert files["hosts.txt"].count(" online ") == 2
    for part, words in (("settings", "kernel: "), ("log", " info "), ("metrics", "shale_traces_active 0")):
        assert [words in text for name, text in files.items() if name.endswith(f"/{part}.txt")] == [True] * 3
    assert SECRET not in str(files) and path.stat().st_mode & 0o777 == 0o600
    assert "end in .zip" in admin(hosts[1], "report", tmp_path / "help", status=2)
    assert "File exists" in admin(hosts[1], "report", path, status=1) and unzip(path) == files


def test_nothing_reveals_a_secret(new_server, hosts, bucket, root, tmp_path):
    master_key = base64.b64encode(bytes(range(32))).decode()
    server = new_server(flags=[*LISTENERS, "--log-level=debug"])
    server.environment = {"SHALE_KMS_SECRET_KEY": f"master:{master_key}", "OTHER_PASSWORD": "planted"}
    server.start()
    remote = root.add_user(allow("s3:*"))
    with Webhook() as hook, trace(server, "--json") as follower:
        admin(server, "targets", "add", "hook", f"{hook.url}/planted?key=planted", SHALE_TARGET_TOKEN="planted")
        add_rule(server, bucket, "hook")
        for host in (server, hosts[1]):
            host.client().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        hook.status, hook.body = 401, b"unknown token planted"
        (tmp_path / "backups").mkdir()
        admin(server, "backup", "schedule", tmp_path / "backups", SHALE_BACKUP_PASSPHRASE="planted passphrase")
        link = {"SHALE_TARGET_ACCESS_KEY": remote.key[0], "SHALE_TARGET_SECRET_KEY": remote.key[1]}
        admin(server, "replication", "add", bucket, f"{hosts[1].url}/{bucket}", **link)
        user = Console(server.admin_port).login().add_user(allow("s3:*"))
        Console(server.admin_port).try_login("planted", "planted-password")
        server.admin("/scrub?mistake=planted", "POST")
        secrets = [master_key, remote.key[1], user.key[1], user.token, *use_every_credential(server, bucket)]
        shared = user.link("download", bucket, "k")
        assert user.follow(shared).status == 200
        secrets.append(longest_parameter(shared["url"]))
        request(server, "GET", bucket, "last")
        assert eventually(lambda: "cannot deliver" in server.log(), SECONDS_MAX)
        admin(server, "report", tmp_path / "report.zip")
        texts = unzip(tmp_path / "report.zip") | {"trace": follower.until('"last"')}
    texts |= {"top": admin(server, "top", "--json"), "metrics": admin(server, "metrics", "traffic")}
    texts["explain"] = admin(server, "explain", user.name, "s3:GetObject", f"{bucket}/k")
    assert "cannot deliver" in str(texts) and '"hook"' in texts["targets.json"] and bucket in texts["replication.json"]
    assert {name: found for name, text in texts.items() if (found := leaked(secrets, text))} == {}
