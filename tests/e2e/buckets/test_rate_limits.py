"""Rate limits of users and buckets (docs/use/rate-limits.md).

These tests check only that nothing is faster than its limit, which also holds on a busy machine.
test_rate_limiter.c checks the accuracy in simulated time.
"""

import contextlib
import functools
import json
import os
import select
import socket
import time

import pytest
from helpers.access_site import Caller, Request, Site, allow, deny, running_site
from helpers.certificates import Authority
from helpers.console_client import send
from helpers.https_server import HttpsServer
from helpers.protocol_adapters import ADAPTERS, FLAGS
from helpers.protocol_matrix import DENIED, OK, SLOW
from helpers.replicating import admin
from helpers.websites import DOMAIN, INDEX
from helpers.wire import Connection, Signer, eventually, md5_text

BURST_SECONDS = 0.5
PER_SECOND, ATTEMPTS = 10, 7
WAIT_SECONDS_MAX = 20
DELETION = "<Delete><Object><Key>a</Key></Object><Object><Key>b</Key></Object></Delete>"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("limits"), 1, (*FLAGS, "--website-domain", DOMAIN))


def limit(site, kind, name, requests="none", size="none"):
    assert site.admin(f"/limits?{kind}={name}&requests={requests}&bytes={size}")[0] == 200


@contextlib.contextmanager
def lasting_at_least(seconds):
    start = time.monotonic()
    yield
    assert time.monotonic() - start >= seconds


def assert_slowed_down(attempt, served=OK):
    with lasting_at_least(ATTEMPTS / PER_SECOND - BURST_SECONDS):
        assert [attempt(number) for number in range(ATTEMPTS)] == [served] * ATTEMPTS


@contextlib.contextmanager
def started(host, caller, count, method, path, headers=None, body=b""):
    """Yields so many connections, each with a request whose response has not been read."""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Connection(host)) for _ in range(count)]
        signer = Signer(caller.access_key, caller.secret_key)
        for connection in connections:
            connection.send(connection.signed_head(method, path, headers=headers, signer=signer)[0] + body)
        yield connections


def await_refusal(connections):
    waiting = {connection.socket: connection for connection in connections}
    while (answer := waiting.pop(select.select(waiting, [], [], 60)[0][0]).read_answer()).status != 503:
        assert answer.status == 200
    assert answer.code == "SlowDown"


@contextlib.contextmanager
def full_queue(site, caller, bucket):
    """For a limit of one request per second. The next place becomes free after a second."""
    with started(site.hosts[0], caller, 2 * WAIT_SECONDS_MAX, "GET", f"/{bucket}") as connections:
        await_refusal(connections)
        yield


def active_count(host):
    return host.metrics()["shale_s3_requests_active"]


def actions_of(adapter):
    return (
        lambda user, bucket, n: adapter.read(user, bucket, f"d/{n}", "text"),
        lambda user, bucket, n: adapter.list(user, bucket, "d/"),
        lambda user, bucket, n: adapter.delete(user, bucket, f"d/{n}"),
        lambda user, bucket, n: adapter.rename(user, bucket, f"d/{n}", f"d/new{n}"),
        lambda user, bucket, n: adapter.write(user, bucket, f"d/{n}", "new"),
    )


def limited_caller(site, kind, requests):
    bucket, user = site.bucket(), site.user(allow("*")) if kind == "user" else site.root
    for number in range(ATTEMPTS):
        site.root.must("PUT", bucket, f"d/{number}", body="text")
    limit(site, kind, user.name or bucket, requests=requests)
    return user, bucket


@pytest.mark.parametrize("kind", ["bucket", "user"])
@pytest.mark.parametrize("protocol", ["s3", "webhdfs-basic", "gcs-media"])
def test_every_protocol_delays_excess_requests(site, protocol, kind):
    for action in actions_of(ADAPTERS[protocol](site)):
        assert_slowed_down(functools.partial(action, *limited_caller(site, kind, PER_SECOND)))


@pytest.mark.parametrize("kind", ["bucket", "user"])
@pytest.mark.parametrize("protocol", ["s3", "webhdfs-basic", "gcs-media"])
def test_every_protocol_refuses_a_request_that_would_wait_too_long(site, protocol, kind):
    for action in actions_of(ADAPTERS[protocol](site)):
        user, bucket = limited_caller(site, kind, 1)
        start = time.monotonic()
        with full_queue(site, user, bucket):
            outcome = action(user, bucket, 0)
        assert outcome == SLOW or time.monotonic() - start > WAIT_SECONDS_MAX
        limit(site, "bucket", bucket)
        assert outcome == OK or site.root.must("GET", bucket, "d/0").body == b"text"


def test_a_refused_bulk_deletion_deletes_nothing(site):
    user, bucket = limited_caller(site, "user", 1)
    body = DELETION.replace("<Key>a", "<Key>d/0").replace("<Key>b", "<Key>d/1")
    with full_queue(site, user, bucket):
        status = user.status("POST", bucket, None, {"delete": ""}, body=body)
    assert (status, site.root.status("GET", bucket, "d/0"), site.root.status("GET", bucket, "d/1")) in (
        (503, 200, 200),
        (200, 404, 404),
    )


@pytest.mark.parametrize("revocation", ["policy", "key"])
@pytest.mark.parametrize("method", ["GET", "DELETE", "POST"])
def test_a_request_loses_its_rights_while_it_waits(site, method, revocation):
    (user, bucket), host = limited_caller(site, "user", 1), site.hosts[0]
    path, query, headers, body = f"/{bucket}/d/0", (), {}, b""
    if method == "POST":
        body = DELETION.replace("<Key>a", "<Key>d/0").replace("<Key>b", "<Key>d/1").encode()
        path, query = f"/{bucket}", [("delete", "")]
        headers = {"content-md5": md5_text(body), "content-length": str(len(body))}
    with Connection(host) as waiting:
        with started(host, user, 15, "HEAD", f"/{bucket}"):
            assert eventually(lambda: active_count(host) > 8)
            signer = Signer(user.access_key, user.secret_key)
            waiting.send(waiting.signed_head(method, path, query, headers, signer=signer)[0] + body)
            time.sleep(1)  # a shorter wait needs no second decision
            if revocation == "key":
                admin(host, "key", "remove", user.access_key)
                assert eventually(lambda: user.status("GET", bucket + "-missing") == 403)
            else:
                site.set_policy(bucket, deny("GetObject DeleteObject", f"{bucket}/*", Principal="*"))
        answer = waiting.read_answer()
    if method != "POST":
        assert answer.status == 403
    site.root.must("DELETE", bucket, query={"policy": ""})
    assert [site.root.status("GET", bucket, key) for key in ("d/0", "d/1")] == [200, 200]


def test_a_request_names_the_bucket_that_was_deleted_meanwhile(site):
    bucket, host = site.bucket(), site.hosts[0]
    with started(host, site.root, 1, "PUT", f"/{bucket}/key", {"content-length": "2"}, b"a") as (connection,):
        time.sleep(1.5)  # a shorter request is not authorized again
        site.root.must("DELETE", bucket)
        connection.send(b"b")
        answer = connection.read_answer()
    assert answer.code == "NoSuchBucket" and f"<BucketName>{bucket}<".encode() in answer.body


def test_clients_that_have_left_hold_nothing(site):
    user, bucket = limited_caller(site, "user", 1)
    with started(site.hosts[0], user, 15, "DELETE", f"/{bucket}/missing"):
        assert eventually(lambda: active_count(site.hosts[0]) > 1)
        with started(site.hosts[0], user, 1, "DELETE", f"/{bucket}/d/0"):
            pass
    assert eventually(lambda: active_count(site.hosts[0]) == 0, 10)
    assert user.must("GET", bucket, "d/0").body == b"text"


@pytest.fixture(params=["http", "https"])
def connect(request, new_server, tmp_path):
    """Connects to a server of its own, which has the bucket "limited"."""
    if request.param == "https":
        authority = Authority(tmp_path)
        host = HttpsServer(tmp_path, authority, authority.give("server", 1))
    else:
        host = new_server()
    with contextlib.ExitStack() as stack:
        stack.callback(host.kill9)
        host.start().client().create_bucket(Bucket="limited")
        yield lambda: stack.enter_context(Connection(host, tls=host.context() if host.ca else None))


def limit_bucket(host, requests="none", size="none"):
    assert host.admin(f"/limits?bucket=limited&requests={requests}&bytes={size}", "POST")[0] == 200


def begin_upload(connection, key, body, headers):
    """Sends what the sockets take, without waiting for "100 Continue". Returns the rest."""
    connection.send(
        connection.signed_head("PUT", f"/limited/{key}", (), {"content-length": str(len(body))} | headers)[0]
    )
    connection.socket.settimeout(0.05)
    rest = memoryview(body)
    with contextlib.suppress(TimeoutError):
        while rest:
            rest = rest[connection.socket.send(rest[:16384]) :]
    connection.socket.settimeout(60)
    return rest


EXPECTATIONS = pytest.mark.parametrize("headers", [{}, {"expect": "100-continue"}], ids=["plain", "continue"])
WAITS = pytest.mark.parametrize("limits", [{"requests": 1}, {"size": 64 << 10}], ids=["requests", "bandwidth"])


@EXPECTATIONS
@WAITS
def test_uploaders_that_have_left_with_full_sockets_hold_nothing(connect, limits, headers):
    """The end of each connection waits behind data for which the server has no room."""
    uploads = [connect() for _ in range(18)]
    host = uploads[0].server
    limit_bucket(host, **limits)
    for upload in uploads:
        begin_upload(upload, "key", bytes(16 << 20), headers)
    assert active_count(host) > 1
    for upload in uploads:
        while select.select([upload.socket], [], [], 0)[0]:  # unread bytes would make it send a reset
            assert os.read(upload.socket.fileno(), 65536)
        upload.close()
    assert eventually(lambda: active_count(host) == 0, 10)


@EXPECTATIONS
@WAITS
def test_an_uploader_that_stays_gets_a_whole_response(connect, noise, limits, headers):
    upload, body = connect(), noise[:1_000_000]
    limit_bucket(upload.server, **limits)
    for other in [connect() for _ in range(15)]:
        other.send(other.signed_head("HEAD", "/limited/missing")[0])
    if "requests" in limits:  # the upload must not overtake them
        assert eventually(lambda: active_count(upload.server) >= 5)
    rest = begin_upload(upload, "key", body, headers)
    start = b"HTTP/1.1 100 Continue\r\n\r\nHT" if headers else b"HT"
    assert upload.reader.file.read(len(start)) == start
    limit_bucket(upload.server)
    upload.send(rest)
    response = upload.read_rest(60)
    assert response.startswith(b"TP/1.1 200 OK\r\n") and response.endswith(b"\r\n\r\n")
    assert b"\r\nConnection: close\r\n" in response
    assert connect().request("GET", "/limited/key").body == body


def test_waiting_requests_leave_connections_and_memory_to_other_users(new_server):
    """The server has 512 connections, of which one address may use all."""
    host = new_server(flags=["--memory", "128", "--source-connections", "1000"]).start()
    with contextlib.closing(Site([host])) as site:
        user, bucket = limited_caller(site, "user", 20)
        limit(site, "user", user.name, requests=20, size=64 << 10)
        with started(host, user, 300, "PUT", f"/{bucket}/big", {"content-length": str(1 << 30)}) as connections:
            await_refusal(connections)
            assert eventually(lambda: active_count(host) <= 512 / 4 + 20)
            site.root.must("PUT", bucket, "other", body="x" * 3_000_000)
            assert len(site.root.must("GET", bucket, "other").body) == 3_000_000


@pytest.mark.parametrize("kind", ["bucket", "user"])
def test_a_raised_limit_applies_to_running_transfers(site, noise, kind):
    """At the first limit, they would take twice as long as the connections wait."""
    host, (user, bucket) = site.hosts[0], limited_caller(site, kind, "none")
    host.client().put_object(Bucket=bucket, Key="big", Body=noise)
    limit(site, kind, user.name or bucket, size=64 << 10)
    with started(host, user, 2, "GET", f"/{bucket}/big") as downloads:
        for download in downloads:
            assert download.socket.recv(1, socket.MSG_PEEK)
        assert user.must("GET", bucket, "d/0").body == b"text"
        limit(site, kind, user.name or bucket, size=1 << 30)
        start = time.monotonic()
        assert [download.read_answer().body == noise for download in downloads] == [True, True]
        assert time.monotonic() - start < 60


@pytest.mark.full
@pytest.mark.parametrize("kind", ["bucket", "user"])
def test_a_new_limit_applies_to_running_transfers(site, noise, kind):
    host, (user, bucket) = site.hosts[0], limited_caller(site, kind, "none")
    with started(host, user, 1, "PUT", f"/{bucket}/big", {"content-length": str(1 << 30)}) as (upload,):
        upload.send(noise)
        limit(site, kind, user.name or bucket, size=1 << 20)
        for _ in range(50):
            upload.send(noise[:16384])
            time.sleep(0.1)
        with lasting_at_least(2):  # the sockets take less than the rest
            upload.send(noise)


@pytest.mark.parametrize("protocol", ["s3", "webhdfs-oauth", "gcs-resumable"])
def test_uploads_and_downloads_share_the_bandwidth(site, protocol):
    adapter, bucket, text = ADAPTERS[protocol](site), site.bucket(), "0123456789" * 150_000
    limit(site, "bucket", bucket, size=2 * len(text))
    with lasting_at_least(1 - BURST_SECONDS):
        assert adapter.write(site.root, bucket, "key", text) == OK
        assert adapter.read(site.root, bucket, "key", text) == OK


def test_forms_links_sessions_and_bulk_deletions_count_for_their_user(site):
    bucket = site.bucket()
    for request, way, status in (
        (Request("POST", bucket, "key", body="text"), "form", 204),
        (Request("GET", bucket, "key"), "query", 200),
        (Request("POST", bucket, None, {"delete": ""}, body=DELETION), "header", 200),
        (Request("GET"), "header", 200),
    ):
        user = site.user(allow("*"))
        callers = [user, user.session(RoleSessionName="one")]
        limit(site, "user", user.name, requests=PER_SECOND)
        assert_slowed_down(lambda n, c=callers, r=request, w=way: c[n % 2].send(r, w).status, status)


def test_visitors_of_a_website_are_limited_but_root_can_still_shut_them_out(site):
    bucket, host = site.bucket(), site.hosts[0]
    host.client().put_bucket_website(Bucket=bucket, WebsiteConfiguration=INDEX)
    site.root.must("PUT", bucket, "index.html", body="text")
    site.set_policy(bucket, allow("GetObject", f"{bucket}/*", Principal="*"))
    limit(site, "bucket", bucket, requests=PER_SECOND)
    assert_slowed_down(lambda _: send(host.port, "GET", "/", None, {"Host": f"{bucket}.{DOMAIN}"}).status, 200)
    limit(site, "bucket", bucket, requests=1)
    with full_queue(site, site.root, bucket):
        site.root.must("DELETE", bucket, query={"policy": ""})


def test_callers_without_access_use_no_allowance(site):
    bucket, owner, stranger = site.bucket(), site.user(allow("*")), site.user()
    site.root.must("PUT", bucket, "a", body="text")
    limit(site, "bucket", bucket, requests=1)
    limit(site, "user", owner.name, requests=1)
    start = time.monotonic()
    for make in ADAPTERS.values():
        for caller in (None, stranger):
            assert make(site).read(caller, bucket, "a", "") == DENIED
            assert make(site).write(caller, bucket, "a", "new") == DENIED
            assert make(site).rename(caller, bucket, "a", "b") == DENIED
    assert Caller(site, owner.access_key, "a wrong secret").status("GET", bucket, "a") == 403
    assert stranger.send(Request("POST", bucket, "a", body="new"), "form").status == 403
    assert stranger.status("PUT", bucket, "a", {"tagging": ""}, body="<Tagging><TagSet/></Tagging>") == 403
    assert stranger.must("POST", bucket, None, {"delete": ""}, body=DELETION).body.count(b"AccessDenied") == 2
    assert owner.must("GET", bucket, "a").body == b"text"
    assert time.monotonic() - start < 6 * len(ADAPTERS)  # each counted request would have waited for a second


def test_the_commands_and_the_provisioning_file(new_server, tmp_path):
    def stored():
        return [tuple(one.values()) for one in json.loads(admin(host, "limits", "--json"))["limits"]]

    def provision(of_bucket, of_user):
        (tmp_path / "file.yaml").write_text(f"buckets: {{photos: {{{of_bucket}}}}}\nusers: {{app: {{{of_user}}}}}")
        return admin(host, "provision", "apply", tmp_path / "file.yaml")

    host = new_server().start()
    declared = ("limits: {requests: 500, bytes: 1.5MiB}", "limits: {bytes: 1GB}")
    provision(*declared)
    assert "app" not in provision(*declared) + provision("", "")
    admin(host, "user", "set", "app", "readonly")
    host.restart()
    assert stored() == [("bucket", "photos", 500, 3 << 19), ("user", "app", None, 10**9)]
    assert admin(host, "limits", "show", "bucket", "photos").split()[-3:] == ["500/s", "1.5", "MiB/s"]
    admin(host, "limits", "set", "user", "app", "7/s", "50MiB/s")
    admin(host, "limits", "set", "user", "app", "7", "50Mb", status=2)
    assert stored()[1] == ("user", "app", 7, 50 << 20)
    admin(host, "limits", "set", "user", "app", "7", "none")
    admin(host, "limits", "clear", "bucket", "photos")
    assert stored() == [("user", "app", 7, None)]
    assert "from 64KiB" in admin(host, "limits", "set", "user", "app", "7", "100", status=2)
    assert "from 1" in admin(host, "limits", "set", "user", "app", "0", "none", status=2)
    admin(host, "limits", "clear", "group", "app", status=2)
    provision("limits: none", "limits: none")
    assert "no bucket or user" in admin(host, "limits")


@pytest.mark.full
def test_limits_apply_on_each_host(new_cluster):
    cluster = new_cluster(3).start()
    with contextlib.closing(Site(cluster.hosts[:1])) as site:
        bucket = site.bucket()
        limit(site, "bucket", bucket, requests=PER_SECOND)
    for host in cluster.hosts:
        with contextlib.closing(Site([host])) as site:
            assert_slowed_down(lambda _, site=site: site.root.status("GET", bucket), 200)
