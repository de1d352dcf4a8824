"""Static websites, as the S3 User Guide describes them in "Hosting a static website"."""

import http.client
import re

import pytest
from helpers import wire
from helpers.console_client import Console
from helpers.errors import error_of
from helpers.server import NotStarted, Server
from helpers.websites import DOMAIN, INDEX, Site, public_policy, website_endpoint
from helpers.wire import send_unsigned

BOTH = INDEX | {"ErrorDocument": {"Key": "error.html"}}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder = tmp_path_factory.mktemp("website")
    flags = ["--website-address", "127.0.0.1:0", "--website-domain", f"test,{DOMAIN}", "--trusted-proxy", "127.0.0.1"]
    server = Server(folder / "drive", folder / "server.log", flags).start()
    yield server
    server.stop()


@pytest.fixture(scope="module")
def s3(server):
    return server.client()


@pytest.fixture
def new_site(server, s3):
    return lambda *arguments, **named: Site(server, s3, *arguments, **named)


def rule(redirect, **condition):
    return {"Redirect": redirect} | ({"Condition": condition} if condition else {})


# --- configuration ---


def test_a_configuration_is_returned_as_it_was_put(new_site, s3):
    bucket = new_site(INDEX).bucket
    everything = {"HostName": "h.test", "Protocol": "https", "HttpRedirectCode": "307", "ReplaceKeyWith": " <ü&> "}
    rules = [
        rule({"ReplaceKeyPrefixWith": ""}, KeyPrefixEquals="a/"),
        rule(everything, KeyPrefixEquals="", HttpErrorCodeReturnedEquals="404"),
        *[rule({"Protocol": "https"})] * 48,
    ]
    for configuration in (INDEX, BOTH | {"RoutingRules": rules}, {"RedirectAllRequestsTo": {"HostName": "h.test"}}):
        s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=configuration)
        stored = s3.get_bucket_website(Bucket=bucket)
        del stored["ResponseMetadata"]
        assert stored == configuration
    for _ in range(2):
        s3.delete_bucket_website(Bucket=bucket)
    assert error_of(s3.get_bucket_website, Bucket=bucket) == (404, "NoSuchWebsiteConfiguration")


def test_an_invalid_configuration_changes_nothing(new_site, s3):
    def routing(*rules):
        return INDEX | {"RoutingRules": list(rules)}

    site = new_site(INDEX, ["index.html"])
    for configuration, code in [
        ({}, "InvalidArgument"),
        ({"ErrorDocument": {"Key": "e"}}, "InvalidArgument"),
        ({"IndexDocument": {"Suffix": "a/index.html"}}, "InvalidArgument"),
        (INDEX | {"ErrorDocument": {"Key": "e" * 1025}}, "KeyTooLongError"),
        (INDEX | {"RedirectAllRequestsTo": {"HostName": "h.test"}}, "MalformedXML"),
        ({"RedirectAllRequestsTo": {"HostName": "https://h.test"}}, "InvalidArgument"),
        ({"RedirectAllRequestsTo": {"HostName": "h.test\nSet-Cookie: a"}}, "InvalidArgument"),
        ({"RedirectAllRequestsTo": {"HostName": "h.test", "Protocol": "ftp"}}, "InvalidRequest"),
        (routing(rule({})), "MalformedXML"),
        (routing(rule({"HttpRedirectCode": "200"})), "InvalidRequest"),
        (routing(rule({"HostName": "h"}, HttpErrorCodeReturnedEquals="302")), "InvalidRequest"),
        (routing(rule({"ReplaceKeyWith": "a", "ReplaceKeyPrefixWith": ""})), "InvalidRequest"),
        (routing(*[rule({"HostName": "h"})] * 51), "InvalidRequest"),
        (routing(*[rule({"ReplaceKeyWith": "k" * 999}, KeyPrefixEquals="p" * 999)] * 40), "MaxMessageLengthExceeded"),
    ]:
        assert error_of(s3.put_bucket_website, Bucket=site.bucket, WebsiteConfiguration=configuration) == (400, code)
    assert site.get("/") == (200, "index.html")


# --- serving ---


def test_paths_resolve_to_objects_index_documents_and_folders(new_site):
    site = new_site(INDEX, ["index.html", "docs/index.html", "both", "both/index.html", "ü +%/index.html", "empty/"])
    site.put("/other.test/index.html")
    for target, expected in {
        "/": (200, "index.html"),
        "/docs/?a&a&b=%zz": (200, "docs/index.html"),
        "/docs": (302, "/docs/"),
        "/docs?a=1": (302, "/docs/?a=1"),
        "/both": (200, "both"),
        "/%C3%BC%20+%25/": (200, "ü +%/index.html"),
        "/%C3%BC%20+%25": (302, "/%C3%BC%20%2B%25/"),
        "//other.test": (302, "/%2Fother.test/"),
        "/empty/": (404, "NoSuchKey"),
        "/docs/../index.html": (404, "NoSuchKey"),
        "/%zz": (400, "InvalidURI"),
        "/%ff": (400, "InvalidURI"),
        "/" + "k" * 1024: (404, "NoSuchKey"),
        "/" + "k" * 1025: (400, "KeyTooLongError"),
    }.items():
        assert site.get(target) == expected, target


def test_the_host_name_selects_the_bucket(new_site, server, s3):
    site, custom = new_site(INDEX, ["index.html"]), new_site(INDEX, name="www.example.org")
    custom.put("index.html", Body=b"custom")
    s3.create_bucket(Bucket="no-website")
    for host, expected in {
        f"{site.bucket.upper()}.{DOMAIN}.": (200, "index.html"),
        f"{site.bucket}.localhost:9002": (200, "index.html"),
        "www.example.org": (200, "custom"),
        f"www.example.org.{DOMAIN}": (200, "custom"),
        f"no-website.{DOMAIN}": (404, "NoSuchWebsiteConfiguration"),
        f"no-bucket.{DOMAIN}": (404, "NoSuchWebsiteConfiguration"),
        f"a.b.{DOMAIN}:81": (301, f"http://{DOMAIN}:81/"),
        "127.0.0.1:81": (404, "NoSuchBucket"),
    }.items():
        assert site.get("/", {"Host": host}) == expected, host
    assert send_unsigned(server, "GET", "/", {"Host": site.host}).code == "AccessDenied"  # the S3 listener is unchanged


def test_the_error_document_has_the_status_of_the_error(new_site, s3, noise):
    site = new_site(BOTH)
    assert site.get("/missing") == (404, "NoSuchKey")
    etag = site.put("error.html", Body=noise[:3_000_000], ContentType="text/html")["ETag"]
    response = site.send("/missing", {"Range": "bytes=0-0", "If-None-Match": etag})
    assert (response.status, response.headers["Content-Type"]) == (404, "text/html")
    assert response.body == noise[:3_000_000]
    assert site.send("/missing", method="HEAD").status == 404
    site.put("error.html")
    s3.put_bucket_policy(Bucket=site.bucket, Policy=public_policy(site.bucket, "error"))
    assert site.get("/private") == (403, "error.html")
    s3.put_bucket_policy(Bucket=site.bucket, Policy=public_policy(site.bucket, "other"))
    assert site.get("/other") == (404, "NoSuchKey")


def test_ranges_conditions_and_cors_apply(new_site, s3):
    site = new_site(BOTH, ["error.html", "docs/index.html"])
    etag = site.put("index.html", CacheControl="max-age=5")["ETag"]
    assert site.get("/", {"Range": "bytes=6-"}) == (206, "html")
    assert site.get("/", {"Range": "bytes=6-", "If-Range": '"other"'}) == (200, "index.html")
    assert site.send("/", {"Range": "bytes=99-"}).headers["Content-Range"] == "bytes */10"
    assert site.get("/", {"If-Match": '"other"'}) == (412, "PreconditionFailed")
    cached = site.send("/", {"If-None-Match": etag})
    assert (cached.status, cached.headers["Cache-Control"]) == (304, "max-age=5")
    head = site.send("/", method="HEAD")
    assert (head.status, head.headers["Content-Length"], head.headers["ETag"]) == (200, "10", etag)
    origin = {"Origin": "https://app.test"}
    cors = {"AllowedOrigins": ["https://app.test"], "AllowedMethods": ["GET"]}
    s3.put_bucket_cors(Bucket=site.bucket, CORSConfiguration={"CORSRules": [cors]})
    responses = [site.send(target, origin) for target in ("/", "/docs", "/missing")]
    responses.append(site.send("/", origin | {"Access-Control-Request-Method": "GET"}, "OPTIONS"))
    assert [response.status for response in responses] == [200, 302, 404, 200]
    assert all(one.headers.get_all("Access-Control-Allow-Origin") == ["https://app.test"] for one in responses)
    assert "Access-Control-Allow-Origin" not in site.send("/", {"Origin": "https://other.test"}).headers


def test_the_first_matching_routing_rule_redirects(new_site):
    rules = [
        rule({"ReplaceKeyPrefixWith": "new ü/"}, KeyPrefixEquals="old/"),
        rule({"ReplaceKeyWith": "never"}, KeyPrefixEquals="old/a"),
        rule({"ReplaceKeyPrefixWith": ""}, KeyPrefixEquals="strip/"),
        rule({"ReplaceKeyWith": "p?q=1", "HttpRedirectCode": "307", "HostName": "h.test"}, KeyPrefixEquals="page"),
        rule({"ReplaceKeyPrefixWith": "#!/"}, KeyPrefixEquals="app/", HttpErrorCodeReturnedEquals="404"),
        rule({"Protocol": "https"}, HttpErrorCodeReturnedEquals="403"),
    ]
    site = new_site(BOTH | {"RoutingRules": rules}, ["old/a", "app/main.js", "app/docs/index.html", "error.html"])
    base = f"http://{site.host}"
    for target, expected in {
        "/old/a": (301, f"{base}/new%20%C3%BC/a"),
        "/old/%0d%0a%3F/?x=%20": (301, f"{base}/new%20%C3%BC/%0D%0A%3F/?x=%20"),
        "/strip//other.test": (301, f"{base}//other.test"),
        "/pages/1?r=2": (307, "http://h.test/p?q=1&r=2"),
        "/app/main.js": (200, "app/main.js"),
        "/app/docs": (302, "/app/docs/"),
        "/app/users/7?tab=2": (301, f"{base}/?tab=2#!/users/7"),
        "/missing": (404, "error.html"),
    }.items():
        assert site.get(target) == expected, target
    behind_tls = {"X-Forwarded-For": "127.0.5.1", "X-Forwarded-Proto": "https"}
    assert site.get("/strip/a", behind_tls) == (301, f"https://{site.host}/a")
    site.s3.delete_bucket_policy(Bucket=site.bucket)
    assert site.get("/app/main.js") == (301, f"https://{site.host}/app/main.js")


def test_a_site_or_an_object_redirects(new_site):
    moved = new_site({"RedirectAllRequestsTo": {"HostName": "h.test", "Protocol": "https"}}, public=False)
    for target in ("/", "/a%20b/?c=d", "/%FF"):
        assert moved.get(target) == (301, f"https://h.test{target}")
    site = new_site(INDEX)
    etag = site.put("old/index.html", Body=b"", WebsiteRedirectLocation="/new")["ETag"]
    for headers in ({}, {"If-None-Match": etag}, {"Range": "bytes=0-"}):
        assert site.get("/old/", headers) == (301, "/new")
    site.s3.delete_bucket_policy(Bucket=site.bucket)
    assert site.get("/old/") == (403, "AccessDenied")


# --- authorization ---


def test_only_what_anonymous_clients_may_read_is_served(new_site, s3):
    site = new_site(INDEX, ["index.html", "private/index.html"], public=False)
    bucket, denied = site.bucket, (403, "AccessDenied")
    site.put("public/index.html", ACL="public-read")
    assert [site.get(target) for target in ("/", "/private", "/missing")] == [denied] * 3
    assert [site.get("/public"), site.get("/public/")] == [(302, "/public/"), (200, "public/index.html")]
    referer = {"StringLike": {"aws:Referer": "https://app.test/*"}}
    s3.put_bucket_policy(Bucket=bucket, Policy=public_policy(bucket, Condition=referer))
    assert [site.get("/"), site.get("/", {"Referer": "https://app.test/a"})] == [denied, (200, "index.html")]
    site.put("tagged", Tagging="public=yes")
    tag = {"StringEquals": {"s3:ExistingObjectTag/public": "yes"}}
    s3.put_bucket_policy(Bucket=bucket, Policy=public_policy(bucket, Condition=tag))
    assert [site.get("/"), site.get("/tagged")] == [denied, (200, "tagged")]
    block = {"IgnorePublicAcls": True, "RestrictPublicBuckets": True}
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    assert [site.get("/tagged"), site.get("/public/")] == [denied] * 2


def test_the_endpoint_offers_nothing_of_the_s3_api(new_site, server, s3):
    site = new_site(INDEX, public=False)
    s3.put_bucket_versioning(Bucket=site.bucket, VersioningConfiguration={"Status": "Enabled"})
    old = site.put("index.html", Body=b"old", ContentType="text/plain")["VersionId"]
    site.put("index.html", ContentType="text/plain")
    signed = server.signer.sign("GET", "/index.html", (), {"host": site.host}, wire.UNSIGNED)
    assert send_unsigned(site.endpoint, "GET", "/index.html", signed).status == 403
    everything = [f"arn:aws:s3:::{site.bucket}{suffix}" for suffix in ("", "/*")]
    s3.put_bucket_policy(Bucket=site.bucket, Policy=public_policy(site.bucket, Action="s3:*", Resource=everything))
    for query in ("acl", "list-type=2", f"versionId={old}", "response-content-type=text/html"):
        response = site.send(f"/?{query}")
        assert (response.body, response.headers["Content-Type"]) == (b"index.html", "text/plain")
    for method in ("PUT", "POST", "DELETE"):
        response = site.send("/index.html", method=method)
        assert (response.status, response.headers["Allow"]) == (405, "GET, HEAD, OPTIONS")
    s3.delete_object(Bucket=site.bucket, Key="index.html")
    assert site.get("/") == (404, "NoSuchKey")


def test_encrypted_pages_are_served(new_site):
    site = new_site(BOTH)
    for key in ("index.html", "error.html"):
        site.put(key, ServerSideEncryption="AES256")
    assert [site.get("/"), site.get("/missing")] == [(200, "index.html"), (404, "error.html")]


def test_error_pages_escape_the_request(new_site):
    response = new_site(INDEX).send("/", {"Origin": "a", "Access-Control-Request-Method": "<script>"}, "OPTIONS")
    assert (response.status, response.headers["Content-Type"]) == (400, "text/html; charset=utf-8")
    assert b"&#60;script&#62;" in response.body and b"<script" not in response.body


# --- listeners ---


def test_the_console_learns_the_address_of_websites(server):
    console = Console(server.admin_port)
    console.login()
    assert console.session["website"] == {"domain": "test", "port": website_endpoint(server).port, "tls": False}


def test_a_domain_alone_serves_websites_on_the_s3_listener(new_server):
    server = new_server(flags=["--website-domain", DOMAIN, "--domain", "s3.test"]).start()
    site = Site(server, server.client(), INDEX, ["index.html", "minio/health/live"])
    assert site.endpoint.port == server.port
    assert [site.get("/"), site.get("/minio/health/live")] == [(200, "index.html"), (200, "minio/health/live")]
    for host in (DOMAIN, f"{site.bucket}.s3.test", site.bucket):
        assert send_unsigned(server, "GET", "/", {"Host": host}).code == "AccessDenied"


@pytest.mark.full
@pytest.mark.parametrize(
    "flags",
    [
        "--website-domain *.sites.test",
        "--website-domain sites.test:80",
        "--website-domain sites.test --domain sites.test",
        "--website-domain sites.test --domain s3.sites.test",
        "--website-tls-cert a --website-tls-key b",
    ],
)
def test_contradictory_flags_are_refused(new_server, flags):
    with pytest.raises(NotStarted, match="cannot use .*--website-"):
        new_server(flags=flags.split()).start()


def test_all_listeners_work_together(new_server):
    flags = [f"--{name}-address=127.0.0.1:0" for name in ("website", "gcs", "webhdfs", "console")]
    server = new_server(flags=flags).start()
    ports = set(re.findall(r"127\.0\.0\.1:(\d+)", server.log_path.with_suffix(".out").read_text()))
    ports = {*map(int, ports), website_endpoint(server).port}
    assert len(ports) == 6
    for port in ports:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
        connection.request("GET", "/")
        assert connection.getresponse().status < 500
        connection.close()
