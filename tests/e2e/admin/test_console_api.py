"""The server side of the web console: assets, sign-in, S3 through its origin, and links."""

import base64
import contextlib
import gzip
import json
import re
import socket
import ssl
import time
import urllib.parse
import zlib

import pytest
from helpers.certificates import Authority
from helpers.console_client import Console, allow, deny, send
from helpers.proxies import nginx, reserved_port
from helpers.server import ACCESS_KEY, SECRET_KEY, NotStarted
from helpers.sites import add, up_to, wait
from helpers.wire import eventually

KEYS = ["..", ".", "a/../b", "//x//", "100% <b>ü🙂 +&=?#", "é" * 512]
WEEK = 7 * 86400


@pytest.fixture(scope="module")
def root(server):
    return Console(server.admin_port).login()


def printed_port(server, scheme="http"):
    output = server.log_path.with_suffix(".out").read_text()
    return int(re.search(rf"^console: {scheme}://127.0.0.1:(\d+)/console/", output, re.M)[1])


# --- assets and listeners ---


@pytest.mark.basic
def test_the_printed_url_and_its_redirects(server):
    assert printed_port(server) == server.admin_port
    for target in ("/", "/console"):
        response = send(server.admin_port, "GET", target, headers={"Host": "any.example"})
        assert response.status == 302
        assert urllib.parse.urljoin(f"https://any.example/prefix{target}", response.headers["Location"]).endswith(
            "/prefix/console/"
        )
    assert send(server.admin_port, "GET", "/metrics", headers={"Host": "any.example"}).status == 403


def test_assets_are_compressed_cacheable_and_locked_down(server):
    if "API only" in server.log_path.with_suffix(".out").read_text():
        pytest.skip("built with SHALE_CONSOLE=OFF")
    page = send(server.admin_port, "GET", "/console/?code=x")
    assert page.headers["Content-Type"] == "text/html; charset=utf-8"
    policy = page.headers["Content-Security-Policy"]
    assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and "unsafe" not in policy
    names = re.findall(r'(?:src|href)="(?:\./)?([\w.-]+)"', page.body.decode())
    assert names
    for target in ["/console/", *(f"/console/{name}" for name in names)]:
        plain = send(server.admin_port, "GET", target, headers={"Accept-Encoding": "gzip;q=0, br"})
        packed = send(server.admin_port, "GET", target, headers={"Accept-Encoding": "br, gzip;q=0.5"})
        assert packed.headers["Content-Encoding"] == "gzip" and gzip.decompress(packed.body) == plain.body
        assert plain.headers["X-Content-Type-Options"] == "nosniff"
        assert plain.headers["ETag"] != packed.headers["ETag"]
        assert send(server.admin_port, "GET", target, headers={"If-None-Match": plain.headers["ETag"]}).status == 304
    assert send(server.admin_port, "GET", "/console/missing.js").status == 404
    location = send(server.admin_port, "GET", "/console/buckets/b?prefix=x").headers["Location"]
    assert urllib.parse.urljoin("http://h/p/buckets/b", location) == "http://h/p/#/buckets/b?prefix=x"


def test_a_listener_of_its_own_exposes_only_assets_and_sign_in(new_server):
    flags = ["--console-address", "127.0.0.1:0", "--console-s3-url", "HTTPS://S3.example.org:443/"]
    server = new_server(flags=[*flags, "--region", "eu-1", "--refuse-unsigned-payload"]).start()
    console = Console(printed_port(server))
    assert console.port != server.admin_port
    for target in ("/metrics", "/cluster", "/health/live", "/access", "/console/api/other"):
        assert send(console.port, "GET", target).status == 404, target
    for target in ("session", "s3", "prefixes", "admin/metrics", "admin/cluster", "admin/health/live"):
        assert console.call("GET", f"api/{target}").status == 401, target
    assert send(server.admin_port, "GET", "/console/api/info").status == 404

    assert console.login().session["region"] == "eu-1" and console.session["needs_payload_hash"]
    assert console.s3("PUT", "photos").status == 200
    assert b"without TLS" in console.s3("PUT", "photos", "k", body=b"x").body
    assert console.link("share", "photos", "k")["url"].startswith("https://s3.example.org/photos/k?")
    assert console.link("share", "photos", "k", endpoint="")["via"] == "console"
    server.stop()

    server.flags = ["--no-console"]
    server.start()
    assert "console" not in server.log_path.with_suffix(".out").read_text()
    assert (
        send(server.admin_port, "GET", "/console/api/info").status == send(server.admin_port, "GET", "/").status == 404
    )


@pytest.mark.parametrize(
    "flags, message",
    [
        (["--console-s3-url", "https://example.org/path"], "--console-s3-url"),
        (["--no-console", "--console-address", "127.0.0.1:0"], "--no-console"),
        (["--console-address", "127.0.0.1:port"], "127.0.0.1:port"),
    ],
)
def test_wrong_flags_are_refused(new_server, flags, message):
    with pytest.raises(NotStarted, match=message):
        new_server(flags=flags).start()


# --- sign-in ---


def test_a_session_has_no_long_term_secret(server, root):
    session = root.ok("GET", "api/session")
    assert session["root"] and session["user"] is None and session["access_key"] == ACCESS_KEY
    assert 11 * 3600_000 < session["expires_ms"] - session["now_ms"] <= 12 * 3600_000
    assert session["s3_port"] == server.port and session["link_seconds_max"] == WEEK
    assert SECRET_KEY.encode() not in base64.urlsafe_b64decode(root.token + "==")
    assert SECRET_KEY not in server.log() and root.token not in server.log()


@pytest.mark.parametrize(
    "body, content_type, status",
    [
        (b'{"access_key": "a", "secret_key": "b"}', "text/plain", 415),
        (b"", "application/json", 400),
        (b"[]", "application/json", 400),
        (b'{"access_key": "a"}', "application/json", 400),
        (b'{"access_key": 1, "secret_key": "b"}', "application/json", 400),
        (b'{"access_key": "", "secret_key": ""}', "application/json", 401),
        (b'{"access_key": "%s", "secret_key": "b"}' % (b"a" * 9000), "application/json", 401),
        (b" " * 20000, "application/json", 413),
    ],
    ids=range(8),
)
def test_malformed_sign_ins(server, body, content_type, status):
    response = Console(server.admin_port).call("POST", "api/login", body, {"Content-Type": content_type})
    assert response.status == status and response.json["error"].startswith("cannot ")


def test_guessing_is_limited_without_locking_others_out(new_server):
    server = new_server(flags=["--trusted-proxy", "127.0.0.1"]).start()
    root = Console(server.admin_port).login()
    victim, colleague = root.add_user(), root.add_user()
    guesser = Console(server.admin_port, headers={"X-Forwarded-For": "192.0.2.77"})
    assert [guesser.try_login(victim.key[0], f"guess-{n}").status for n in range(5)] == 5 * [401]
    right = guesser.try_login(*victim.key)
    assert right.status == 429 and int(right.headers["Retry-After"]) > 0
    assert 429 in [guesser.try_login(f"name-{n}", "guess").status for n in range(40)]
    assert guesser.try_login(*colleague.key).status == 200
    assert Console(server.admin_port, headers={"X-Forwarded-For": "192.0.2.78"}).try_login(*victim.key).status == 200


def test_no_other_route_tests_a_secret(server, root, s3, bucket):
    """Each request has the right secret, and gets the response of one that has none."""
    s3.put_object(Bucket=bucket, Key="k", Body=b"private")
    basic = "Basic " + base64.b64encode(f"{ACCESS_KEY}:{SECRET_KEY}".encode()).decode()
    for target in ("api/session", "api/admin/access", f"api/s3?bucket={bucket}"):
        for value in (basic, "Bearer " + root.token[:-4], "Bearer " + root.link("preview", bucket, "k")["url"][11:]):
            assert Console(server.admin_port).call("GET", target, headers={"Authorization": value}).status == 401
    query = urllib.parse.urlsplit(root.link("share", bucket, "k", endpoint="http://console")["url"]).query
    assert Console(server.admin_port).call("GET", f"api/link?bucket={bucket}&key=k&{query}").status == 403
    assert Console(server.admin_port).call("GET", f"api/s3?bucket={bucket}&key=k&{query}").status == 401
    assert root.s3("GET", bucket, "k", query).status == 400
    assert root.s3("POST", query="Action=GetCallerIdentity").status == 400


def test_sessions_and_links_end_with_their_key(root, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    user = root.add_user(allow("s3:GetObject"))
    links = [user.link(purpose, bucket, "k") for purpose in ("preview", "share")]

    def statuses():
        return [user.s3("GET", bucket, "k").status, *(user.follow(link).status for link in links)]

    assert statuses() == [200, 200, 200]
    assert user.s3("PUT", bucket, "k", body=b"x").status == 403
    root.ok("POST", f"api/admin/access/user?name={user.name}&disabled=true")
    assert statuses() == [401, 403, 403]
    assert Console(root.port).try_login(*user.key).status == 403
    root.ok("POST", f"api/admin/access/user?name={user.name}&disabled=false")
    assert statuses() == [200, 200, 200]
    root.ok("POST", f"api/admin/access/remove?key={user.key[0]}")
    assert statuses() == [401, 400, 403]


@pytest.mark.full
def test_in_a_cluster(new_cluster):
    hosts = new_cluster(3, 1).start().hosts
    first = Console(hosts[0].admin_port).login()
    assert first.s3("PUT", "photos").status == first.s3("PUT", "photos", "k", body=b"data").status == 200
    link = first.link("share", "photos", "k")
    other = Console(hosts[1].admin_port, first.token)
    assert other.s3("GET", "photos", "k").body == other.follow(link).body == b"data"

    def requests():
        traffic = first.ok("GET", "api/traffic")
        return sorted((host["requests"], host["received_bytes"]) for host in [traffic, *traffic["others"]])

    assert eventually(lambda: requests() == [(0, 0), (2, 0), (2, 4)])

    # Without a quorum, those who could read the status still can, and nothing else works.
    plain = first.add_user(allow("*"))
    hosts[1].kill9()
    hosts[2].kill9()
    assert eventually(lambda: not hosts[0].is_ready(), 60)
    assert eventually(lambda: first.call("GET", "api/admin/cluster").status == 200, 60)
    assert len(first.ok("GET", "api/admin/drives")["drives"]) == 1
    assert plain.call("GET", "api/admin/cluster").status in (403, 503)
    assert Console(first.port).call("GET", "api/admin/cluster").status == 401
    assert first.call("GET", "api/admin/access").status == 503


def test_over_https_until_root_is_rotated(new_server, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.give("console", 2)
    flags = ["--admin-tls-cert", str(certificate), "--admin-tls-key", str(key), "--console-address", "127.0.0.1:0"]
    server = new_server(flags=flags).start(ready=False)
    trust = ssl.create_default_context(cafile=authority.certificate)
    console = Console(printed_port(server, "https"), tls=trust).login()
    policy = {
        "Statement": deny(
            "s3:*", "arn:aws:s3:::photos/*", Principal="*", Condition={"Bool": {"aws:SecureTransport": "false"}}
        )
    }
    assert console.s3("PUT", "photos").status == 200
    assert console.s3("PUT", "photos", query="policy", body=json.dumps(policy)).status == 204
    assert console.s3("PUT", "photos", "k", body=b"data").status == 200
    link = console.link("share", "photos", "k")

    for password, statuses in ((SECRET_KEY, (200, 200)), ("another-password", (401, 403))):
        server.stop()
        server.environment = {"SHALE_ROOT_PASSWORD": password}
        console.port = printed_port(server.start(ready=False), "https")
        assert (console.call("GET", "api/session").status, console.follow(link).status) == statuses


# --- S3 ---


@pytest.mark.parametrize("key", KEYS, ids=range(len(KEYS)))
def test_keys_arrive_unchanged(server, root, s3, bucket, key):
    assert root.s3("PUT", bucket, key, body=b"data").status == 200
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == [key]
    assert root.follow(root.link("download", bucket, key)).body == b"data"
    direct = root.link("share", bucket, key, endpoint=server.url)
    assert not {"", ".", ".."} & set(urllib.parse.urlsplit(direct["url"]).path.split("/")[1:])
    assert root.follow(direct).body == b"data"


def test_multipart_upload_copy_range_and_delete(root, s3, bucket, noise):
    stored = {"Content-Type": "text/html", "X-Shale-Cache-Control": "max-age=9", "x-amz-meta-by": "ann"}
    created = root.s3("POST", bucket, "big", "uploads", headers=stored | {"Cache-Control": "no-cache"})
    upload = "uploadId=" + re.search(r"<UploadId>(.*?)<", created.body.decode())[1]
    parts = ""
    for number, data in enumerate((noise[: 6 << 20], noise[6 << 20 :]), 1):
        etag = root.s3("PUT", bucket, "big", f"partNumber={number}&{upload}", data).headers["ETag"]
        parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
    done = root.s3("POST", bucket, "big", upload, f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>")
    assert done.status == 200
    assert root.s3("PUT", bucket, "copy", headers={"x-amz-copy-source": f"{bucket}/big"}).status == 200
    assert s3.head_object(Bucket=bucket, Key="copy")["CacheControl"] == "max-age=9"
    assert root.s3("GET", bucket, "copy").body == noise

    head = root.s3("HEAD", bucket, "copy").headers
    assert (head["Content-Length"], head["x-amz-meta-by"]) == (str(len(noise)), "ann")
    assert (head["X-Shale-Content-Type"], head["X-Shale-Cache-Control"]) == ("text/html", "max-age=9")
    assert root.s3("GET", bucket, "copy", headers={"If-None-Match": head["ETag"]}).status == 304
    piece = root.follow(root.link("preview", bucket, "copy"), headers={"Range": "bytes=5-9"})
    assert (piece.status, piece.body, piece.headers["Content-Range"]) == (206, noise[5:10], f"bytes 5-9/{len(noise)}")

    document = b"<Delete><Object><Key>big</Key></Object><Object><Key>copy</Key></Object></Delete>"
    checksum = base64.b64encode(zlib.crc32(document).to_bytes(4, "big")).decode()
    assert root.s3("POST", bucket, None, "delete", document, {"x-amz-checksum-crc32": checksum}).status == 200
    missing = root.s3("GET", bucket, "big")
    assert (missing.status, missing.headers["Content-Type"]) == (404, "application/xml")
    assert f"<Name>{bucket}</Name>".encode() in root.s3("GET").body


def test_an_ambiguous_target_deletes_nothing(root, s3, bucket):
    for query in (f"bucket={bucket}&key=", f"bucket={bucket}&bucket={bucket}", f"bucket={bucket}%2F", "key=k", "%zz"):
        assert root.call("DELETE", f"api/s3?{query}").status == 400, query
    many = {f"x-amz-meta-{n}": "v" for n in range(96)}
    assert root.s3("DELETE", bucket, headers=many).status == 400
    s3.head_bucket(Bucket=bucket)


@pytest.mark.parametrize(
    "claimed, sent, disposition",
    [
        ("text/html", "text/plain; charset=utf-8", "inline"),
        ("text/javascript", "text/plain; charset=utf-8", "inline"),
        ("application/xhtml+xml", "application/octet-stream", "attachment"),
        ("image/png, text/html", "application/octet-stream", "attachment"),
        ("image/svg+xml", "image/svg+xml", "attachment"),
        ("IMAGE/PNG; x=text/html", "image/png", "inline"),
        ("video/mp4", "video/mp4", "inline"),
        ("application/pdf", "application/pdf", "inline"),
    ],
)
def test_objects_never_run_in_the_consoles_origin(root, s3, bucket, claimed, sent, disposition):
    script = b"<script>alert(1)</script>"
    s3.put_object(Bucket=bucket, Key="dir/é", Body=script, ContentType=claimed, ContentDisposition="inline")
    s3.put_object(Bucket=bucket, Key="é", Body=script)
    override = urllib.parse.urlencode({"response-content-type": claimed, "response-content-disposition": "inline"})
    for response in (
        root.follow(root.link("preview", bucket, "dir/é")),
        root.follow(root.link("share", bucket, "é", content_type=claimed)),
        root.s3("GET", bucket, "é", override),
    ):
        assert response.body == script
        assert response.headers.get_all("Content-Type") == [sent]
        assert [value.split(";")[0] for value in response.headers.get_all("Content-Disposition")] == [disposition]
        assert response.headers["X-Content-Type-Options"] == "nosniff"
        policy = response.headers["Content-Security-Policy"]
        assert "allow-scripts" not in policy
        assert re.match("script-src 'none'" if sent == "application/pdf" else "sandbox.*; default-src 'none'", policy)
    download = root.follow(root.link("download", bucket, "dir/é"))
    assert download.headers["Content-Disposition"] == "attachment; filename*=UTF-8''%C3%A9"


def test_a_proxy_may_change_the_host_and_the_path(server, bucket, tmp_path):
    with reserved_port() as port:
        location = f"location /storage/ {{ proxy_pass http://127.0.0.1:{server.admin_port}/console/; }}"
        with nginx(tmp_path, f"server {{ listen 127.0.0.1:{port}; {location} }}", port):
            browser = {"Host": "files.example", "Origin": "https://files.example"}
            console = Console(port, base="/storage/", headers=browser).login()
            assert console.s3("PUT", bucket, "a//../b", body=b"data").status == 200
            assert console.follow(console.link("share", bucket, "a//../b")).body == b"data"
            assert console.ok("GET", "api/admin/cluster")["hosts"]


# --- links ---


def test_links_do_one_thing_until_they_expire(server, root, s3, bucket):
    for endpoint in ("", server.url):
        upload = root.link("upload", bucket, "in", seconds=WEEK, endpoint=endpoint)
        assert upload["signed_with"] == "key" and upload["expires_ms"] > root.session["expires_ms"]
        assert root.follow(upload, f"by {endpoint}").status == 200
        assert s3.get_object(Bucket=bucket, Key="in")["Body"].read() == f"by {endpoint}".encode()
        assert root.follow(upload | {"method": "GET"}).status in (403, 405)
    preview = root.link("preview", bucket, "in", seconds=WEEK)
    assert preview["signed_with"] == "session" and preview["expires_ms"] <= root.session["expires_ms"]
    assert root.follow(preview | {"method": "PUT"}, b"x").status == 405
    brief = root.link("share", bucket, "in", seconds=1)
    assert eventually(lambda: b"expired" in root.follow(brief).body)


def test_a_link_does_not_claim_to_outlive_its_key(server, root, s3, bucket):
    assert eventually(lambda: server.metrics().get("shale_feature_level", 0) >= 8, 60)
    s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    end = int(time.time()) + 3600
    options = {"expires": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(end))}
    key = root.ok("POST", f"api/admin/access/key?user={root.add_user(allow('s3:GetObject')).name}", options)
    user = Console(root.port).login(key["access_key"], key["secret_key"])
    link = user.link("share", bucket, "k", seconds=WEEK)
    assert link["expires_ms"] / 1000 == pytest.approx(end, abs=1)  # the clock can tick while it is signed
    assert user.follow(link).body == b"data"
    assert user.link("share", bucket, "k", seconds=60)["expires_ms"] / 1000 <= time.time() + 60


def test_a_link_can_name_a_version(root, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    first = s3.put_object(Bucket=bucket, Key="k", Body=b"first")["VersionId"]
    s3.put_object(Bucket=bucket, Key="k", Body=b"second")
    assert root.follow(root.link("share", bucket, "k", version_id=first)).body == b"first"
    order = {"purpose": "share", "bucket": bucket, "key": "k", "version_id": first}
    refused = root.add_user(allow("s3:GetObject")).call("POST", "api/links", order)
    assert refused.status == 403 and "s3:GetObjectVersion" in refused.json["error"]


@pytest.mark.parametrize(
    "fields",
    [
        {"seconds": WEEK + 1},
        {"seconds": 0},
        {"seconds": "9"},
        {"purpose": "delete"},
        {"key": ""},
        {"key": "k" * 1025},
        {"bucket": "a/b"},
        {"version_id": "x"},
        {"endpoint": "javascript:alert(1)"},
        {"endpoint": "http://a:0"},
        {"content_type": "a\r\nb"},
        {"purpose": "preview", "endpoint": "http://a"},
        {"expires": 9},
    ],
)
def test_wrong_link_requests(root, fields):
    assert root.call("POST", "api/links", {"purpose": "share", "bucket": "photos", "key": "k"} | fields).status == 400


# --- figures ---


def test_traffic_counts_requests(root, s3, bucket):
    def traffic():
        assert eventually(lambda: root.ok("GET", "api/traffic")["active"] == 0)
        return root.ok("GET", "api/traffic")

    before = traffic()
    s3.put_object(Bucket=bucket, Key="k", Body=bytes(5000))
    sent = len(root.s3("GET", bucket, "k").body) + len(root.s3("GET", bucket, "missing").body)
    after = traffic()
    names = ("requests", "client_errors", "server_errors", "received_bytes", "sent_bytes")
    assert [after[name] - before[name] for name in names] == [3, 1, 0, 5000, sent]
    assert sum(after["latency"]["counts"]) == after["requests"]
    assert len(after["latency"]["counts"]) == len(after["latency"]["bounds_us"]) + 1
    assert after["host"] == root.ok("GET", "api/admin/cluster")["hosts"][0]["id"]
    assert root.add_user(allow("*")).call("GET", "api/traffic").status == 403


def test_a_lifecycle_preview_reports_and_deletes_nothing(root, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key, size in (("logs/a", 1), ("logs/a", 20), ("logs/b", 300), ("keep", 4000)):
        s3.put_object(Bucket=bucket, Key=key, Body=bytes(size))
    s3.delete_object(Bucket=bucket, Key="logs/b")
    s3.create_multipart_upload(Bucket=bucket, Key="logs/c")
    rules = """<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter>
        <Expiration><Days>30</Days></Expiration>
        <NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays></NoncurrentVersionExpiration>
        <AbortIncompleteMultipartUpload><DaysAfterInitiation>5</DaysAfterInitiation></AbortIncompleteMultipartUpload>
        </Rule></LifecycleConfiguration>"""
    asked = {"bucket": bucket, "rules": rules}

    def preview(days):
        found = root.ok("POST", "api/lifecycle-preview", asked | {"days_ahead": days})
        # "keep" is outside the rule's prefix.
        assert (found["scanned"], found["complete"], found["count"]) == (5, True, len(found["items"]))
        return found["bytes"], {(item["kind"], item["key"]) for item in found["items"]}

    early = {("noncurrent", "logs/a"), ("noncurrent", "logs/b"), ("upload", "logs/c")}
    assert preview(4) == (0, set())
    assert preview(7) == (301, early)
    assert preview(32) == (321, early | {("current", "logs/a"), ("marker", "logs/b")})
    assert len(s3.list_object_versions(Bucket=bucket)["Versions"]) == 4
    for wrong, status in (
        ({"rules": rules.replace("30", "0")}, 400),
        ({"days_ahead": -1}, 400),
        ({"bucket": "none"}, 404),
    ):
        assert root.call("POST", "api/lifecycle-preview", asked | wrong).status == status
    assert (
        root.add_user(allow("s3:PutLifecycleConfiguration")).call("POST", "api/lifecycle-preview", asked).status == 403
    )


@pytest.mark.full
def test_a_lifecycle_preview_is_bounded(root, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for batch in range(21):
        s3.delete_objects(
            Bucket=bucket, Delete={"Objects": [{"Key": f"{batch}/{n}"} for n in range(1000)], "Quiet": True}
        )
    rules = """<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>
        <Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration></Rule></LifecycleConfiguration>"""
    found = root.ok("POST", "api/lifecycle-preview", {"bucket": bucket, "rules": rules, "days_ahead": 3})
    assert not found["complete"] and len(found["items"]) == 100
    assert 100 < found["count"] <= found["scanned"] <= 20000


# --- stopping ---


@pytest.mark.full
def test_stalled_transfers_do_not_keep_the_server_from_stopping(new_server, noise):
    server = new_server().start()
    console = Console(server.admin_port).login()
    assert console.s3("PUT", "photos").status == console.s3("PUT", "photos", "big", body=4 * noise).status == 200
    with contextlib.ExitStack() as sockets:
        for link, more in (
            (console.link("download", "photos", "big"), ""),
            (console.link("upload", "photos", "cut"), "Content-Length: 9999\r\n"),
        ):
            connection = sockets.enter_context(socket.create_connection(("127.0.0.1", server.admin_port)))
            connection.sendall(f"{link['method']} /console/{link['url']} HTTP/1.1\r\nHost: h\r\n{more}\r\n".encode())
        assert eventually(lambda: console.ok("GET", "api/traffic")["active"] == 2)
        server.restart()
    assert Console(server.admin_port, console.token).s3("HEAD", "photos", "cut").status == 404


# --- upgrades ---


def test_a_standby_withholds_only_the_admin_actions_that_are_of_no_use_there(new_server):
    primary, standby = new_server().start(), new_server().start()
    add(primary, standby)
    wait(lambda: up_to(standby), primary, standby)
    withheld = (
        "SetBucketQuota SetBucketClass RestoreSnapshot KMSCreateKey CreateUser DeleteUser EnableUser AddUserToGroup "
        "RemoveUserFromGroup CreatePolicy DeletePolicy AttachUserOrGroupPolicy CreateServiceAccount "
        "RemoveServiceAccount"
    ).split()
    # A standby rotates its keys, tests its targets and revokes its sessions, which need the first three.
    offered = "KMSManageKey SetNotificationTarget DisableUser CreateSnapshot ListUsers ListServiceAccounts Heal".split()
    names = withheld + offered
    questions = {"questions": [{"action": f"admin:{name}"} for name in names]}
    for site, expected in ((primary, names), (standby, offered)):
        answers = Console(site.admin_port).login().ok("POST", "api/permissions", questions)["allowed"]
        assert [name for name, allowed in zip(names, answers, strict=True) if allowed] == expected
