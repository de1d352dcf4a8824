"""The Google Cloud Storage listener, with plain HTTP requests. tests/google has the real clients."""

import base64
import concurrent.futures
import contextlib
import email
import gzip
import hashlib
import json
import re
import time
from xml.etree import ElementTree

import pytest
from helpers import gcs, key_management, webhdfs
from helpers.access_site import allow, deny, running_site
from helpers.certificates import Authority
from helpers.gcs import SCOPE, Client, ServiceAccount, path_of, quote
from helpers.key_management import SSE_S3, sse_kms
from helpers.names import unique
from helpers.wire import checksum, eventually, md5_text

pytestmark = pytest.mark.basic

UNIT = 256 << 10


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("gcs")
    keys = key_management.write_keys(folder / "keys", "master")
    for running in running_site(folder, 1, (*gcs.LISTENER, *webhdfs.LISTENER, "--kms-key-file", str(keys))):
        yield running
        running.close()
        running.hosts[0].stop()  # a sanitizer reports leaks only then


@pytest.fixture(scope="module")
def host(site):
    return site.hosts[0]


@pytest.fixture(scope="module")
def s3(host):
    return host.client()


@pytest.fixture(scope="module")
def root(host):
    return Client.with_secret(host)


@pytest.fixture(scope="module")
def account(site, host):
    return ServiceAccount(host, site.user(allow("*", "*")).name)


def client_of(site, bucket, actions):
    user = site.user(allow(actions, bucket, f"{bucket}/*"))
    return Client.with_secret(site.hosts[0], user.access_key, user.secret_key)


def names(client, bucket, **query):
    """Of all pages, with the prefixes."""
    found, token = [], ""
    while token is not None:
        page = client.call("GET", path_of(bucket), pageToken=token, **query).json
        found += [item["name"] for item in page.get("items", [])] + page.get("prefixes", [])
        token = page.get("nextPageToken")
    return sorted(found)


def multipart(client, bucket, resource, content, eol=b"\r\n", end=b"--", **query):
    lines = [b"--=b=", b"", json.dumps(resource).encode(), b"--=b=", b"Content-Type: a/b", b"", content, b"--=b=" + end]
    headers = {"Content-Type": "multipart/related; boundary='=b='"}
    return client.call("POST", "/upload" + path_of(bucket), eol.join(lines), headers, uploadType="multipart", **query)


def versioned(root):
    name = unique("versions")
    made = root.call("POST", "/storage/v1/b", {"name": name, "versioning": {"enabled": True}})
    assert made.json["versioning"] == {"enabled": True}
    return name


# --- credentials ---


def test_assertions_and_self_signed_tokens_have_their_scope(host, account, root, bucket):
    root.put(bucket, "a", "text")
    reading = SCOPE + "read_only"
    for client, writes in [
        (account.client(), True),
        (account.client(aud="https://oauth2.googleapis.com/token", scope=f"email {reading}"), False),
        (Client(host, account.sign(aud="https://storage.googleapis.com/")), True),
        (Client(host, account.sign(scope=reading)), False),
    ]:
        assert client.read(bucket, "a") == b"text" and "a" in names(client, bucket)
        assert client.put(bucket, "b").status == (200 if writes else 403)
        assert client.call("PATCH", path_of(bucket, "a"), {}).status == (200 if writes else 403)


def test_unacceptable_tokens_are_refused(site, host, account, bucket):
    now = int(time.time())
    someone = f"{site.user().access_key}@shale.invalid"
    for claims in [{"exp": now - 1}, {"exp": now + 7200}, {"iat": now + 900}, {"sub": "x"}, {"iss": someone}]:
        assert json.loads(account.grant(**claims).body)["error"] == "invalid_grant", claims
        assert Client(host, account.sign(scope=SCOPE + "read_write", **claims)).put(bucket, "a").status == 401
    assert json.loads(account.grant(aud="https://example.org/").body)["error"] == "invalid_grant"
    assert json.loads(account.grant(scope="email").body)["error"] == "invalid_scope"
    assertion = account.sign(aud=account.file["token_uri"], scope=SCOPE + "read_write")
    head, claims, _ = account.sign(scope=SCOPE + "read_write").split(".")
    for token in [assertion, f"{head}.{claims}.{assertion.split('.')[2]}", f"{head}.{claims}.", "a.b.c", None]:
        assert Client(host, token).put(bucket, "a").reason == "authError"


def test_the_public_key_comes_and_goes_with_the_secret(site, host, bucket):
    user = site.user(allow("*", "*"))
    account = ServiceAccount(host, user.name)
    key, client, route = account.file["private_key_id"], account.client(), f"/access/key?user={user.name}"
    session = client.begin(bucket, "a")
    listed = json.loads(host.admin(f"/access/keys?user={user.name}")[1])["keys"]
    (public,) = [one["public_key"] for one in listed if one["access_key"] == key]
    assert site.admin(route, json.dumps({"access_key": user.access_key, "public_key": public}))[0] == 400
    for text in ["", account.file["private_key"], public + "more text"]:
        assert site.admin(route, json.dumps({"public_key": text}))[0] == 400
    assert site.admin(route, json.dumps({"access_key": key, "name": "renamed"}))[0] == 200
    assert account.grant().status == 200
    assert site.admin(route, json.dumps({"access_key": key, "secret_key": "another-secret"}))[0] == 200
    assert account.grant().status == 400 and client.put(bucket, "a").status == 401
    assert Client(host).call("PUT", session, "x").status == 401


def test_signed_urls_allow_exactly_what_was_signed(host, account, bucket):
    nobody, key, meta = Client(host), "a b/ü+c", {"x-goog-meta-k": "v"}
    put = account.signed_url("PUT", bucket, key, meta)
    assert nobody.call("PUT", put, "text").status == 403
    assert nobody.call("PUT", put, "text", meta | {"x-goog-meta-more": "1"}).status == 403
    assert nobody.call("PUT", put, "text", meta).status == 200
    get = account.signed_url("GET", bucket, key, **{"response-content-type": "x/y"})
    response = nobody.call("GET", get)
    assert (response.body, response.headers["Content-Type"], response.headers["x-goog-meta-k"]) == (b"text", "x/y", "v")
    for method, url in [
        ("DELETE", get.replace("&response-content-type=x%2Fy", "")),
        ("GET", get.replace("a%20b", "a")),
    ]:
        assert b"SignatureDoesNotMatch" in nobody.call(method, url).body
    assert b"ExpiredToken" in nobody.call("GET", account.signed_url("GET", bucket, key, age=700)).body
    assert b"version 4" in nobody.call("GET", f"/{bucket}/a?GoogleAccessId=a&Expires=1&Signature=AA").body
    start = {"x-goog-resumable": "start"}
    begun = nobody.call("POST", account.signed_url("POST", bucket, "r", start), None, start)
    assert begun.status == 201 and nobody.call("PUT", begun.headers["Location"], "all").json["size"] == "3"


# --- buckets ---


def test_buckets(site, root, s3):
    name = unique("made")
    made = root.call("POST", "/storage/v1/b", {"name": name, "location": "US"}, project="any").json
    assert made == root.call("GET", f"/storage/v1/b/{name}").json and "versioning" not in made
    assert root.call("POST", "/storage/v1/b", {"name": name}).reason == "conflict"
    root.call("POST", "/storage/v1/b", {"name": name + "-2", "location": "EU-1"})
    first = root.call("GET", "/storage/v1/b", prefix=name, maxResults=1).json
    second = root.call("GET", "/storage/v1/b", prefix=name, pageToken=first["nextPageToken"]).json
    assert first["items"] == [made] and [one["location"] for one in second["items"]] == ["EU-1"]
    assert [one["name"] for one in client_of(site, name, "*").call("GET", "/storage/v1/b").json["items"]] == [name]
    both = {"versioning": {"enabled": True}, "labels": {"a": "b"}}
    assert root.call("PATCH", f"/storage/v1/b/{name}", both).reason == "unsupported"
    assert "Status" not in s3.get_bucket_versioning(Bucket=name)
    assert root.call("PATCH", f"/storage/v1/b/{name}", {"versioning": {"enabled": True}}).status == 200
    assert s3.get_bucket_versioning(Bucket=name)["Status"] == "Enabled"
    generation = root.put(name, "a").json["generation"]
    assert root.call("DELETE", f"/storage/v1/b/{name}").status == 409
    assert root.call("DELETE", path_of(name, "a"), generation=generation).status == 204
    assert root.call("DELETE", f"/storage/v1/b/{name}").status == 204
    creator = client_of(site, name, "CreateBucket")
    assert creator.call("POST", "/storage/v1/b", {"name": name, "versioning": {"enabled": True}}).status == 403
    assert root.call("GET", f"/storage/v1/b/{name}").reason == "notFound"


def test_delete_markers_alone_do_not_keep_a_bucket(site, root, s3):
    bucket = versioned(root)
    for key in "aab":
        s3.delete_object(Bucket=bucket, Key=key)
    hidden = s3.put_object(Bucket=bucket, Key="z")["VersionId"]
    s3.delete_object(Bucket=bucket, Key="z")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    s3.delete_object(Bucket=bucket, Key="null")
    assert root.call("DELETE", f"/storage/v1/b/{bucket}").status == 409
    assert len(s3.list_object_versions(Bucket=bucket)["DeleteMarkers"]) == 5
    s3.delete_object(Bucket=bucket, Key="z", VersionId=hidden)
    assert names(root, bucket, versions="true") == []
    refused = client_of(site, bucket, "DeleteBucket").call("DELETE", f"/storage/v1/b/{bucket}")
    assert refused.status == 403 and b"s3:DeleteObjectVersion" in refused.body
    user = site.user(allow("DeleteBucket DeleteObjectVersion", bucket, f"{bucket}/a"))
    partly = Client.with_secret(site.hosts[0], user.access_key, user.secret_key)
    assert partly.call("DELETE", f"/storage/v1/b/{bucket}").status == 403
    assert len(s3.list_object_versions(Bucket=bucket)["DeleteMarkers"]) == 5
    allowed = client_of(site, bucket, "DeleteBucket DeleteObjectVersion")
    assert allowed.call("DELETE", f"/storage/v1/b/{bucket}").status == 204


@pytest.mark.full
def test_a_version_behind_a_page_of_delete_markers_stays_hidden(root, s3):
    bucket = versioned(root)
    hidden = s3.put_object(Bucket=bucket, Key="z")["VersionId"]
    for keys in [range(999), "z", "z"]:
        s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": str(key)} for key in keys]})
    assert root.call("DELETE", f"/storage/v1/b/{bucket}").status == 409
    assert len(s3.list_object_versions(Bucket=bucket)["DeleteMarkers"]) == 1000 and root.get(bucket, "z").status == 404
    s3.delete_object(Bucket=bucket, Key="z", VersionId=hidden)
    assert root.call("DELETE", f"/storage/v1/b/{bucket}").status == 204


# --- objects ---


def test_every_protocol_reads_what_the_others_write(host, root, s3, bucket, noise):
    data, hadoop = noise[:30_000], webhdfs.WebHdfs(host)
    resource = {"name": "d/g", "cacheControl": "no-cache", "metadata": {"Mixed-Case": "ü", "empty": ""}}
    made = multipart(root, bucket, resource, data).json
    assert resource.items() <= made.items() and made == root.get(bucket, "d/g").json
    assert (made["md5Hash"], made["crc32c"], made["contentType"]) == (md5_text(data), checksum("CRC32C", data), "a/b")
    head = s3.head_object(Bucket=bucket, Key="d/g")
    assert (head["CacheControl"], set(head["Metadata"])) == ("no-cache", {"mixed-case", "empty"})
    s3.put_object(Bucket=bucket, Key="d/s", Body=data, Metadata={"k": "v"})
    hadoop.create(f"/{bucket}/d/h", data)
    for key in ["d/g", "d/s", "d/h"]:
        assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == hadoop.read(f"/{bucket}/{key}") == data
        assert root.call("GET", root.get(bucket, key).json["mediaLink"]).body == data
        part = root.call("GET", f"/{bucket}/{key}", None, {"Range": "bytes=5-9"})
        assert (part.status, part.body) == (206, data[5:10]) and f"md5={md5_text(data)}" in part.headers["x-goog-hash"]
    assert root.get(bucket, "d/s", fields="name,metadata/k").json == {"name": "d/s", "metadata": {"k": "v"}}
    assert root.get(bucket, "d/g", {"Range": "bytes=30000-"}, alt="media").status == 416
    assert root.get(bucket, "d/g", {"If-None-Match": made["etag"]}, alt="media").status == 304


@pytest.mark.parametrize("eol", [b"\r\n", b"\n"])
def test_multipart_content_is_stored_exactly_or_not_at_all(root, bucket, eol):
    for content in [b"", b"\r", b"\r\n", b"\n--=b", b"x" * (128 << 10) + b"\r\n--=\r"]:
        assert multipart(root, bucket, {"name": "a"}, content, eol).json["md5Hash"] == md5_text(content)
    for resource, content, end in [
        ({}, b"text", b""),
        ({}, b"a" + eol + b"--=b=--" + eol + b"b", b"--"),
        ({}, b"a" + eol + b"--=b=" + 2 * eol + b"b", b"--"),
        ({"md5Hash": md5_text(b"other")}, b"text", b"--"),
        ({"crc32c": checksum("CRC32C", b"other")}, b"text", b"--"),
        ({"metadata": {"": "1"}}, b"text", b"--"),
        ({"metadata": {"a": ["1"]}}, b"text", b"--"),
        ({"contentType": "a\r\nb: c"}, b"text", b"--"),
    ]:
        assert multipart(root, bucket, {"name": "b"} | resource, content, eol, end).reason == "invalid"
    assert names(root, bucket) == ["a"]


def test_what_is_not_supported_is_refused(root, bucket):
    root.put(bucket, "a", "text", predefinedAcl="private", kmsKeyName="")
    for response in [
        root.put(bucket, "b", predefinedAcl="publicRead"),
        root.put(bucket, "b", kmsKeyName="key"),
        root.put(bucket, "b", "x", {"Content-Encoding": "br"}),
        root.call("PUT", root.begin(bucket, "b"), "x", {"x-goog-meta-late": "1"}),
        root.put(bucket, "b", ifgenerationmatch=0),
        root.put(bucket, "b", headers={"x-goog-encryption-algorithm": "AES256"}),
        root.put(bucket, "b", headers={"If-None-Match": "*"}),
        multipart(root, bucket, {"name": "b", "temporaryHold": True}, b""),
        multipart(root, bucket, {"name": "b", "acl": [{"entity": "allUsers", "role": "READER"}]}, b""),
        root.call("PATCH", path_of(bucket, "a"), {"contentType": "x/y", "eventBasedHold": True}),
        root.call("GET", path_of(bucket), matchGlob="*"),
        root.call("GET", path_of(bucket, "a") + "/acl"),
        root.call("DELETE", path_of(bucket, "a") + "/"),
        root.call("DELETE", f"/storage/v1/b/{bucket}", ifMetagenerationMatch=1),
    ]:
        assert (response.status, response.reason) == (400, "unsupported")
    for target, headers in [
        ("a?acl", {}),
        ("a?unknown", {}),
        ("a", {"x-amz-copy-source": f"{bucket}/a"}),
        ("b", {"x-goog-acl": "public-read"}),
        ("b", {"x-goog-content-length-range": "0,0"}),
        ("b", {"x-goog-object-lock-mode": "COMPLIANCE"}),
    ]:
        assert b"NotImplemented" in root.call("PUT", f"/{bucket}/{target}", "x", headers).body
    assert names(root, bucket) == ["a"] and root.get(bucket, "a").json["metageneration"] == "1"
    assert root.read(bucket, "a") == b"text"


def test_what_has_no_effect_at_google_is_ignored(root, bucket):
    headers = {"X-Goog-Upload-Desired-Chunk-Granularity": "8388608", "x-goog-new": "1", "x-amz-date": "1"}
    session = root.begin(bucket, "a", {"unknown": 1}, headers, userIp="10.0.0.1")
    assert root.call("PUT", session + "&name=a", "text", headers).json["size"] == "4"
    assert root.call("PUT", f"/{bucket}/b", "text", headers, trace="1").status == 200
    headers |= {"x-goog-meta-k": "v", "x-goog-acl": "public-read", "Content-Encoding": "gzip"}
    assert root.call("GET", f"/{bucket}/b?12345", None, headers).body == b"text"
    assert root.get(bucket, "a", headers, **{"$.xgafv": 2}).json == root.get(bucket, "a").json
    assert root.call("PATCH", f"/storage/v1/b/{bucket}", {"satisfiesPZS": True}).status == 200
    assert root.call("GET", f"/storage/v1/b/{bucket}/storageLayout").json["hierarchicalNamespace"] == {"enabled": False}


def test_metadata_follows_the_rules_of_google(root, s3, bucket):
    odd = {"plain": "1", "Plain": "2", "a b:/": "3", "größe": "4", "lines": "a\r\nx-injected: b"}
    many = {f"k{n}": "v" for n in range(500)}
    for metadata in [{"k": 8191 * '"'}, many, odd]:
        assert multipart(root, bucket, {"name": "a", "metadata": metadata}, b"text").json["metadata"] == metadata
        s3.copy_object(Bucket=bucket, Key="b", CopySource=f"{bucket}/a")
        assert root.get(bucket, "b").json["metadata"] == metadata
        read = root.call("GET", f"/{bucket}/b")
        assert read.body == s3.get_object(Bucket=bucket, Key="b")["Body"].read() and "x-injected" not in read.headers
    assert s3.head_object(Bucket=bucket, Key="a")["Metadata"] == {"plain": "1"}
    patch = dict.fromkeys(odd.keys() - {"größe"}) | {"n": 1, "f": 0.1, "t": True}
    patched = root.call("PATCH", path_of(bucket, "a"), {"metadata": patch}).json
    assert patched["metadata"] == {"größe": "4", "n": "1", "f": "0.1", "t": "true"}
    assert root.call("PUT", path_of(bucket, "a"), {"metadata": {"only": "1"}}).json["metadata"] == {"only": "1"}
    assert root.put(bucket, "a", "x", {"x-goog-meta-k": "v"}).json["metadata"] == {"k": "v"}
    assert multipart(root, bucket, {"name": "a", "metadata": {"k": 8192 * "v"}}, b"").reason == "invalid"
    tiny = {f"{n:04}": "" for n in range(2000)}
    assert b"use fewer items" in multipart(root, bucket, {"name": "a", "metadata": tiny}, b"").body


def test_gzipped_requests(root, bucket, noise):
    data, coded = noise[:UNIT] + bytes(3 << 20), {"Content-Encoding": "gzip"}
    packed = gzip.compress(data)
    made = root.put(bucket, "a", iter([packed, gzip.compress(b"more")]), coded).json
    assert "contentEncoding" not in made and root.read(bucket, "a") == data + b"more"
    for body in [b"text", packed[:5], packed[:1000], packed[:-1], packed[:-8] + bytes(8), packed + b"junk"]:
        assert root.put(bucket, "bad", body, coded).reason == "invalid"
    for body, text in [(gzip.compress((10 << 20) * b" "), b"longer than 65536"), (20_000 * gzip.compress(b""), b"far")]:
        assert text in root.call("PATCH", path_of(bucket, "a"), body, coded).body

    session = root.begin(bucket, "b", gzip.compress(b'{"contentType": "a/b"}'), coded)
    first, rest = gzip.compress(data[: UNIT + 5]), gzip.compress(data[UNIT:])
    for body in [first[:-8] + bytes(8), packed]:
        assert root.chunk(session, f"0-{UNIT + 4}/*", body, coded).status == 400
    assert "Range" not in root.chunk(session, "*/*").headers
    assert root.chunk(session, f"0-{UNIT + 4}/*", first, coded).headers["Range"] == f"bytes=0-{UNIT - 1}"
    assert root.chunk(session, f"{UNIT}-{len(data) - 1}/{len(data)}", rest, coded).json["contentType"] == "a/b"
    assert root.read(bucket, "b") == data and names(root, bucket) == ["a", "b"]

    begun = root.call("POST", f"/{bucket}/c", None, coded | {"x-goog-resumable": "start"})
    for key, target in [("c", begun.headers["Location"]), ("d", f"/{bucket}/d")]:  # here it describes the object
        assert root.call("PUT", target, packed, coded).status == 200
        assert root.get(bucket, key).json["contentEncoding"] == "gzip" and root.read(bucket, key) == packed


def test_an_impossible_length_is_refused_before_the_body(root, s3, bucket):
    upload, huge = "/upload" + path_of(bucket) + "?name=a&uploadType=", (5 << 40) + 1
    session = re.sub("^http://[^/]+", "", root.begin(bucket, "a"))
    for method, target, headers in [
        ("POST", upload + "media", {"Content-Length": huge}),
        ("POST", upload + "multipart", {"Content-Length": huge}),
        ("POST", upload + "resumable", {"X-Upload-Content-Length": huge}),
        ("POST", upload + "resumable", {"Content-Length": 1 << 20}),
        ("PUT", session, {"Content-Length": UNIT, "Content-Range": f"bytes 0-{UNIT - 1}/{huge}"}),
        ("PUT", f"/{bucket}/a", {"Content-Length": huge}),
        ("POST", "/batch", {"Content-Length": 2 << 20, "Content-Type": "multipart/mixed; boundary=b"}),
    ]:
        with contextlib.closing(root.connect()) as connection:
            headers |= {"Authorization": f"Bearer {root.token}", "Expect": "100-continue"}
            connection.request(method, target, None, headers)
            response = connection.getresponse()
            assert response.status == 400 and b"declared length" in response.read(), target
    assert len(s3.list_multipart_uploads(Bucket=bucket)["Uploads"]) == 1


def test_preconditions(root, bucket):
    assert (
        root.put(bucket, "a", ifGenerationMatch=5).status
        == root.put(bucket, "a", ifMetagenerationMatch=1).status
        == 412
    )
    now = int(root.put(bucket, "a", "1", ifGenerationMatch=0).json["generation"])
    copy = f"{path_of(bucket, 'a')}/copyTo/b/{bucket}/o/a"
    for name, value, status in [
        ("GenerationMatch", 0, 412),
        ("GenerationMatch", now + 1, 412),
        ("MetagenerationMatch", 2, 412),
        ("GenerationNotMatch", now, 304),
        ("MetagenerationNotMatch", 1, 304),
        ("GenerationMatch", -1, 400),
    ]:
        query = {f"if{name}": value}
        responses = [root.call(method, path_of(bucket, "a"), **query) for method in ("GET", "PATCH", "DELETE")]
        responses += [root.put(bucket, "a", **query), root.get(bucket, "a", alt="media", **query)]
        responses += [root.call("POST", copy, **query), root.call("POST", copy, **{f"ifSource{name}": value})]
        assert [response.status for response in responses] == 7 * [status], name
    assert root.call("DELETE", f"/{bucket}/a", None, {"x-goog-if-generation-match": "1"}).status == 412
    assert int(root.put(bucket, "a", ifGenerationMatch=now, ifMetagenerationMatch=1).json["generation"]) > now
    assert root.get(bucket, "a", generation=now).status == root.call("DELETE", path_of(bucket, "none")).status == 404


def test_preconditions_are_judged_at_commit(root, bucket):
    generation = root.put(bucket, "a", "old").json["generation"]
    sessions = [root.begin(bucket, "a", ifMetagenerationMatch=1), root.begin(bucket, "b", ifGenerationMatch=0)]
    kept = root.begin(bucket, "a", ifGenerationMatch=generation)
    root.call("PATCH", path_of(bucket, "a"), {"metadata": {"k": "v"}})
    root.put(bucket, "b", "first")
    assert [root.call("PUT", session, "late").status for session in [*sessions, kept]] == [412, 412, 200]
    assert root.read(bucket, "b") == b"first"


def test_patches_keep_the_generation_and_lose_no_update(root, s3, bucket):
    s3.put_object(
        Bucket=bucket, Key="a", Body=b"text", Metadata={"old": "1", "kept": "2"}, WebsiteRedirectLocation="/x"
    )
    before = root.get(bucket, "a").json
    patches = [{"metadata": {f"K{n}": "v"}} for n in range(4)] + [{"metadata": {"old": None}, "contentType": "x/y"}]
    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        results = pool.map(lambda patch: root.call("PATCH", path_of(bucket, "a"), patch).json, patches)
    assert sorted(result["metageneration"] for result in results) == list("23456")
    after = root.get(bucket, "a").json
    assert after["generation"] == before["generation"] and set(after["metadata"]) == {"kept", "K0", "K1", "K2", "K3"}
    head = s3.head_object(Bucket=bucket, Key="a")
    assert (head["ContentType"], head["WebsiteRedirectLocation"], len(head["Metadata"])) == ("x/y", "/x", 5)
    s3.copy_object(Bucket=bucket, Key="b", CopySource=f"{bucket}/a")
    assert root.get(bucket, "b", fields="metageneration,metadata").json == {
        "metageneration": "1",
        "metadata": after["metadata"],
    }


def test_generations_in_a_bucket_with_versioning(site, root, s3):
    bucket = versioned(root)
    old, middle, live = (root.put(bucket, "a", text).json["generation"] for text in "123")
    plain = client_of(site, bucket, "GetObject DeleteObject ListBucket")
    assert root.read(bucket, "a", generation=old) == b"1" and plain.read(bucket, "a", generation=live) == b"3"
    assert plain.get(bucket, "a", generation=old).status == 404
    assert plain.call("DELETE", path_of(bucket, "a"), generation=old).status == 403
    assert root.call("PATCH", path_of(bucket, "a"), {}, generation=old).status == 400
    assert plain.call("DELETE", path_of(bucket, "a"), generation=live).status == 204
    assert root.get(bucket, "a").status == 404 and names(root, bucket, versions="true", maxResults=1) == 3 * ["a"]
    restored = root.call("POST", f"{path_of(bucket, 'a')}/copyTo/b/{bucket}/o/a", sourceGeneration=middle).json
    items = root.call("GET", path_of(bucket), versions="true").json["items"]
    assert ["timeDeleted" in item for item in items] == [False, True, True, True] and root.read(bucket, "a") == b"2"
    for generation in [restored["generation"], middle, old, live]:
        assert root.call("DELETE", path_of(bucket, "a"), generation=generation).status == 204
        assert root.get(bucket, "a").status == root.get(bucket, "a", generation=generation).status == 404
    assert not {"Versions", "DeleteMarkers"} & set(s3.list_object_versions(Bucket=bucket))


def test_a_locked_version_is_neither_patched_nor_purged(site, root, s3):
    bucket = site.bucket(locks=True)
    generation = root.put(bucket, "a", "text").json["generation"]
    s3.put_object_legal_hold(Bucket=bucket, Key="a", LegalHold={"Status": "ON"})
    assert root.call("PATCH", path_of(bucket, "a"), {"contentType": "x/y"}).status == 403
    assert root.call("DELETE", path_of(bucket, "a"), generation=generation).status == 403
    assert root.get(bucket, "a").json["metageneration"] == "1"


def test_listings(site, root, bucket):
    keys = ["a", "b/", "b/1", "b/2", "b0", "c/1", "ü"]
    for key in keys:
        multipart(root, bucket, {"name": key, "metadata": {"secret": "1"}}, b"x")
    for size in [1, 1000]:
        assert names(root, bucket, maxResults=size) == keys
        assert names(root, bucket, maxResults=size, delimiter="/") == ["a", "b/", "b0", "c/", "ü"]
        assert names(root, bucket, maxResults=size, startOffset="b/1", endOffset="c/1") == ["b/1", "b/2", "b0"]
    assert names(root, bucket, delimiter="/", startOffset="b0") == ["b0", "c/", "ü"]
    assert names(root, bucket, delimiter="/", prefix="b", includeTrailingDelimiter="true") == ["b/", "b/", "b0"]
    assert root.call("GET", path_of(bucket), prefix="a").json["items"] == [root.get(bucket, "a").json]
    assert b"secret" not in client_of(site, bucket, "ListBucket").call("GET", path_of(bucket)).body
    assert root.call("GET", path_of(bucket), pageToken="1.2.x").reason == "invalid"


def test_copy_rewrite_move_and_compose(site, root, bucket, noise):
    data = noise[: (2 << 20) + 1]
    made = multipart(root, bucket, {"name": "a/1", "metadata": {"K": "v"}}, data).json
    source = path_of(bucket, "a/1")
    copy = root.call("POST", f"{source}/rewriteTo/b/{bucket}/o/{quote('b/?')}").json
    assert copy["done"] and copy["resource"]["metadata"] == {"K": "v"} and copy["resource"]["crc32c"] == made["crc32c"]
    replaced = root.call("POST", f"{source}/copyTo/b/{bucket}/o/c", {"metadata": {"New": "1"}}).json
    assert replaced["metadata"] == {"New": "1"} and replaced == root.get(bucket, "c").json
    assert root.call("POST", f"{path_of(bucket, 'c')}/moveTo/o/a%2F1", ifGenerationMatch=0).status == 412
    assert root.call("POST", f"{path_of(bucket, 'c')}/moveTo/o/d").json == root.get(bucket, "d").json
    root.put(bucket, "empty")
    root.put(bucket, "small", "small")

    def compose(client, *sources, **query):
        body = {"sourceObjects": [{"name": one} if isinstance(one, str) else one for one in sources]}
        return client.call("POST", f"{path_of(bucket, 'small')}/compose", body, **query)

    assert compose(root, "small", "none").status == 404 and compose(root, *33 * ["small"]).status == 400
    assert compose(root, {"name": "d", "objectPreconditions": {"ifGenerationMatch": 1}}).status == 412
    assert compose(root, "d", ifGenerationMatch=0).status == 412
    user = site.user(allow("PutObject GetObject", f"{bucket}/small"))
    assert compose(Client.with_secret(site.hosts[0], user.access_key, user.secret_key), "small", "d").status == 403
    assert compose(root, "small", "empty", {"name": "a/1", "generation": made["generation"]}, "small").status == 200
    assert root.read(bucket, "small") == b"small" + data + b"small"


def test_a_move_judges_its_precondition(root, bucket):
    generation = int(root.put(bucket, "there").json["generation"])
    root.put(bucket, "a", "text")

    def move(source, destination, value):
        return root.call("POST", f"{path_of(bucket, source)}/moveTo/o/{destination}", ifGenerationMatch=value).status

    assert move("a", "absent", generation) == move("a", "there", generation + 1) == move("a", "there", 0) == 412
    assert move("absent", "there", generation) == 404 and names(root, bucket) == ["a", "there"]
    assert move("a", "there", generation) == 200 and root.read(bucket, "there") == b"text"
    for value, status in [(0, 412), (generation, 412), (root.get(bucket, "there").json["generation"], 200)]:
        assert (
            root.call("POST", f"{path_of(bucket, 'there')}/moveTo/o/b", ifSourceGenerationMatch=value).status == status
        )


def test_batches(root, bucket):
    def batch(*requests):
        parts = [f"--b\nContent-ID: <{n}>\n\n{request}\n" for n, request in enumerate(requests)]
        return root.call(
            "POST", "/batch/storage/v1", "".join(parts) + "--b--", {"Content-Type": "multipart/mixed; boundary=b"}
        )

    root.put(bucket, "a")
    delete = f"DELETE {path_of(bucket, 'a')} HTTP/1.1\n"
    for requests in [(), 101 * [delete], (delete, "nonsense"), (delete, delete + "Authorization: Basic YTpi\n")]:
        assert batch(*requests).reason == "invalid"
    patch = f'PATCH http://host{path_of(bucket, "a")}?fields=metadata HTTP/1.1\r\n\r\n{{"metadata": {{"k": "v"}}}}'
    response = batch(patch, f"GET {path_of(bucket, 'a')}?alt=media HTTP/1.1\n", delete, delete)
    parts = email.message_from_string(f"Content-Type: {response.headers['Content-Type']}\n\n{response.body.decode()}")
    found = [(part["Content-ID"], part.get_payload().split()[1]) for part in parts.get_payload()]
    assert found == [(f"<response-{n}>", status) for n, status in enumerate(["200", "400", "204", "404"])]
    assert parts.get_payload(0).get_payload().endswith('{"metadata":{"k":"v"}}')


def test_the_calls_of_a_batch_have_the_rights_of_their_own_tokens(host, root, account, bucket):
    def batch(client, *tokens):
        request = f"PATCH {path_of(bucket, 'a')} HTTP/1.1\n"
        parts = [f"--b\n\n{request}" + (f"Authorization: Bearer {one}\n" if one else "") + "\n{}\n" for one in tokens]
        headers = {"Content-Type": "multipart/mixed; boundary=b", "Content-Encoding": "gzip"}
        response = client.call("POST", "/batch/storage/v1", gzip.compress("".join([*parts, "--b--"]).encode()), headers)
        return [int(status) for status in re.findall(rb"HTTP/1.1 (\d+)", response.body)] or response.status

    root.put(bucket, "a")
    nobody, reader = Client(host), account.sign(scope=SCOPE + "read_only")
    assert batch(nobody, None, root.token) == batch(nobody, "wrong", root.token) == 401
    assert batch(nobody, reader, root.token, reader, "wrong") == [403, 200, 403, 401]
    assert batch(nobody, root.token, None) == [200, 401]
    assert batch(root, reader, "wrong", None) == [403, 401, 200]
    assert root.get(bucket, "a").json["metageneration"] == "4"


def xml_listing(client, bucket, **query):
    """(key, generation) or (prefix, None), of all pages."""
    page = ElementTree.fromstring(client.call("GET", f"/{bucket}", **query).body)
    assert page.tag.endswith("ListBucketResult")
    found = [(one.findtext("{*}Key"), one.findtext("{*}Generation")) for one in page.findall("*[{*}Key]")]
    found += [(one.text, None) for one in page.findall("{*}CommonPrefixes/{*}Prefix")]
    if page.findtext("{*}IsTruncated") == "false":
        return found
    for name in ["marker", "generation-marker", "continuation-token"]:
        query[name] = page.findtext("{*}Next" + name.title().replace("-", ""), "")
    return found + xml_listing(client, bucket, **query)


def test_xml_listings(site, root):
    bucket = versioned(root)
    old, a, b, gone = ((key, root.put(bucket, key).json["generation"]) for key in ["a&", "a&", "b/1", "c"])
    root.call("DELETE", f"/{bucket}/c")
    for query in [{}, {"max-keys": 1}, {"max-keys": 1, "list-type": 2}]:
        assert xml_listing(root, bucket, **query) == [a, b]
        assert xml_listing(root, bucket, delimiter="/", **query) == [a, ("b/", None)]
        assert xml_listing(root, bucket, versions="true", **query) == [a, old, b, gone]
    assert xml_listing(root, bucket, **{"list-type": 2, "start-after": "a&"}) == [b]
    user = site.user(allow("ListBucket", bucket, Condition={"StringEquals": {"s3:prefix": "b/"}}))
    limited = Client.with_secret(site.hosts[0], user.access_key, user.secret_key)
    assert xml_listing(limited, bucket, prefix="b/") == [b]
    assert [limited.call("GET", f"/{bucket}{query}").status for query in ["", "?prefix=b/&versions"]] == [403, 403]
    root.call("POST", f"/{bucket}/open?uploads")
    assert b"<Key>open</Key>" in root.call("GET", f"/{bucket}?uploads").body
    assert bucket.encode() in root.call("GET", "/").body and root.call("HEAD", f"/{bucket}").status == 200
    assert root.call("GET", f"/{bucket}?lifecycle").status == root.call("DELETE", f"/{bucket}/").status == 400


def test_the_source_of_an_xml_copy_is_the_object_at_that_path(root, bucket):
    def copy(source):
        return root.call("PUT", f"/{bucket}/copy", "", {"x-goog-copy-source": source}).status

    for key in ["a+b", "a b"]:
        root.put(bucket, key, key)
    for path, content in [("a+b", b"a+b"), ("a%20b", b"a b"), ("a%2Bb", b"a+b")]:
        assert copy(f"/{bucket}/{path}") == 200
        assert root.read(bucket, "copy") == root.call("GET", f"/{bucket}/{path}").body == content
    for source in ["", "+", f"/{bucket}/%+"]:
        assert copy(source) == 400


def test_xml_copies(site, root, bucket):
    source = versioned(root)
    old, live = (root.put(source, "a ü", text, {"x-goog-meta-k": text}).json["generation"] for text in "12")

    def copy(client=root, **headers):
        headers["copy_source"] = f"/{source}/{quote('a ü')}"
        return client.call("PUT", f"/{bucket}/b", "", {"x-goog-" + k.replace("_", "-"): v for k, v in headers.items()})

    assert copy(client_of(site, bucket, "*")).status == 403 and copy(metadata_directive="x").status == 400
    assert copy(copy_source_if_generation_match=old).status == copy(copy_source_if_match='"x"').status == 412
    done, made = copy(if_generation_match=0, copy_source_if_generation_match=live), root.get(bucket, "b").json
    assert done.headers["x-goog-generation"] == made["generation"] and made["etag"].encode() in done.body
    assert made["metadata"] == {"k": "2"} and copy(if_generation_match=0).status == 412
    assert copy(copy_source_generation=old, metadata_directive="REPLACE", meta_new="v").status == 200
    assert (root.read(bucket, "b"), root.get(bucket, "b").json["metadata"]) == (b"1", {"new": "v"})


def test_xml_multipart_upload(root, bucket, noise):
    target, parts = f"/{bucket}/a", [noise[: 5 << 20], b"end"]
    begun = root.call("POST", f"{target}?uploads", None, {"x-goog-meta-K": "v"})
    upload = re.search("<UploadId>(.*)</UploadId>", begun.body.decode())[1]
    wrong = {"x-goog-hash": f"md5={md5_text(b'')}"}
    assert b"BadDigest" in root.call("PUT", target, b"x", wrong, uploadId=upload, partNumber=1).body
    listing = ""
    for number, part in enumerate(parts, 1):
        headers = root.call("PUT", target, part, uploadId=upload, partNumber=number).headers
        assert headers["x-goog-hash"].endswith(f",md5={md5_text(part)}")
        listing += f"<Part><PartNumber>{number}</PartNumber><ETag>{headers['ETag']}</ETag></Part>"
    assert root.call("GET", target, uploadId=upload).body.count(b"<Part>") == 2
    done = root.call("POST", target, f"<CompleteMultipartUpload>{listing}</CompleteMultipartUpload>", uploadId=upload)
    made = root.get(bucket, "a").json
    assert done.headers["x-goog-generation"] == made["generation"] and made["metadata"] == {"K": "v"}
    assert "md5Hash" not in made and root.read(bucket, "a") == b"".join(parts)


# --- resumable uploads ---


@pytest.mark.parametrize("tail", [0, 64, 100])
def test_a_resumable_upload_reports_what_is_stored_and_skips_what_is_repeated(host, root, s3, bucket, noise, tail):
    data, nobody = noise[: 3 * UNIT + tail], Client(host)
    session, size = root.begin(bucket, "a", {"md5Hash": md5_text(data)}), 3 * UNIT + tail
    assert "Range" not in nobody.chunk(session, "*/*").headers
    response = nobody.chunk(session, f"0-{UNIT + 9}/*", data[: UNIT + 10])
    assert (response.status, response.headers["Range"]) == (308, f"bytes=0-{UNIT - 1}")
    for content_range, body in [
        (f"{UNIT}-{UNIT}/*", b"x"),
        (f"{UNIT + 1}-{UNIT + 1}/{UNIT + 2}", b"x"),
        ("0-9/*", b"x"),
        ("*/5", b""),
    ]:
        assert nobody.chunk(session, content_range, body).status == 400
    response = nobody.chunk(session, f"5-{2 * UNIT - 1}/*", iter([data[5 : 2 * UNIT]]), {"X-GUploader-No-308": "yes"})
    assert (response.status, response.headers["X-HTTP-Status-Code-Override"]) == (200, "308")
    assert nobody.chunk(session, f"*/{size}").headers["Range"] == f"bytes=0-{2 * UNIT - 1}"
    made = nobody.chunk(session, f"{2 * UNIT}-{size - 1}/{size}", data[2 * UNIT :]).json
    assert made["md5Hash"] == md5_text(data)
    assert nobody.chunk(session, "*/*").json == made == root.get(bucket, "a").json
    assert s3.head_object(Bucket=bucket, Key="a")["ETag"] == f'"{hashlib.md5(data).hexdigest()}"'
    s3.put_object(
        Bucket=bucket, Key="a", Body=b"more", WriteOffsetBytes=size, ChecksumCRC32C=checksum("CRC32C", b"more")
    )
    assert root.read(bucket, "a") == data + b"more"


def test_the_ends_of_resumable_uploads(site, root, s3, bucket):
    assert root.chunk(root.begin(bucket, "empty"), "*/0").json["md5Hash"] == md5_text(b"")
    assert root.chunk(root.begin(bucket, "stream"), "0-*/*", iter([b"a", b"b"])).json["size"] == "2"
    cancelled, damaged = root.begin(bucket, "a"), root.begin(bucket, "a")
    assert client_of(site, bucket, "*").chunk(cancelled, "*/*").status == 403
    assert root.chunk(cancelled, "0-0/1", iter([b"too long"])).status == 400
    assert root.call("DELETE", cancelled).status == 499
    assert root.chunk(damaged, "0-0/1", b"x", {"X-Goog-Hash": "crc32c=AAAAAA=="}).status == 400
    assert root.chunk(cancelled, "0-0/1", b"x").status == root.chunk(damaged, "*/1").status == 404
    assert names(root, bucket) == ["empty", "stream"] and "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_a_delayed_chunk_does_not_replace_a_later_one(host, root, bucket, noise):
    data, session = noise[: 3 * UNIT], root.begin(bucket, "a")
    delayed = root.connect()
    delayed.putrequest("PUT", session[session.index("/upload/") :])
    for header in [
        ("Content-Range", f"bytes 0-{2 * UNIT - 1}/*"),
        ("Content-Length", 2 * UNIT),
        ("Expect", "100-continue"),
    ]:
        delayed.putheader(*header)
    delayed.endheaders()
    assert delayed.sock.recv(100).startswith(b"HTTP/1.1 100")  # the server has read the offset
    assert root.chunk(session, f"0-{UNIT - 1}/*", data[:UNIT]).status == 308
    assert root.chunk(session, f"{UNIT}-{3 * UNIT - 1}/*", data[UNIT:]).status == 308
    delayed.send(data[: 2 * UNIT])
    assert delayed.getresponse().status == 503
    delayed.close()
    assert root.chunk(session, f"*/{3 * UNIT}").json["md5Hash"] == md5_text(data) and root.read(bucket, "a") == data


@pytest.mark.parametrize("algorithm", ["AES256", "aws:kms"])
def test_encrypted_buckets(root, s3, bucket, noise, algorithm):
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": algorithm}}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    data, session = noise[: UNIT + 7], root.begin(bucket, "a")
    root.chunk(session, f"0-{UNIT - 1}/*", data[:UNIT])
    made = root.chunk(session, f"{UNIT}-{UNIT + 6}/{UNIT + 7}", data[UNIT:]).json
    assert made["crc32c"] == checksum("CRC32C", data) == root.chunk(session, "*/*").json["crc32c"]
    assert root.get(bucket, "a").json.get("md5Hash") == (md5_text(data) if algorithm == "AES256" else None)
    assert root.call("POST", f"{path_of(bucket, 'a')}/copyTo/b/{bucket}/o/b").json["crc32c"] == made["crc32c"]
    root.call("POST", f"{path_of(bucket, 'c')}/compose", {"sourceObjects": [{"name": "a"}, {"name": "b"}]})
    found = s3.get_object(Bucket=bucket, Key="c")
    assert (found["ServerSideEncryption"], found["Body"].read()) == (algorithm, 2 * data)


@pytest.fixture(scope="module")
def named_key(host):
    key_management.kms(host, "key", "create", "finance")
    return sse_kms("finance") | {"BucketKeyEnabled": True}


def encryption_of(s3, bucket, key, content):
    found = s3.get_object(Bucket=bucket, Key=key)
    assert found["Body"].read() == content
    return {name: found[name] for name in ("ServerSideEncryption", "SSEKMSKeyId", "BucketKeyEnabled") if name in found}


def composed(client, bucket, key, *sources):
    return client.call("POST", f"{path_of(bucket, key)}/compose", {"sourceObjects": [{"name": one} for one in sources]})


@pytest.mark.parametrize("mode", ["s3", "default key", "named key"])
def test_copies_keep_the_encryption_of_their_source(site, root, s3, bucket, named_key, mode):
    asked = {"s3": SSE_S3, "default key": {"ServerSideEncryption": "aws:kms"}, "named key": named_key}[mode]
    s3.put_object(Bucket=bucket, Key="a", Body=b"secret", **asked)
    s3.put_object(Bucket=bucket, Key="plain", Body=b"-")
    wanted, other = encryption_of(s3, bucket, "a", b"secret"), site.bucket()
    for method, to, key in [("rewriteTo", bucket, "a"), ("copyTo", bucket, "b"), ("rewriteTo", other, "a")]:
        made = root.call("POST", f"{path_of(bucket, 'a')}/{method}/b/{to}/o/{key}", {"contentType": "a/b"})
        assert made.status == 200 and encryption_of(s3, to, key, b"secret") == wanted
    assert composed(root, bucket, "c", "plain", "a", "plain").status == 200
    assert encryption_of(s3, bucket, "c", b"-secret-") == wanted
    assert composed(root, bucket, "d", "plain").status == 200 and encryption_of(s3, bucket, "d", b"-") == {}
    assert root.call("POST", f"{path_of(bucket, 'a')}/copyTo/b/absent/o/a").status == 404


def test_the_default_encryption_applies_to_copies_under_another_name(root, s3, bucket, named_key):
    s3.put_object(Bucket=bucket, Key="a", Body=b"a", **named_key)
    s3.put_object(Bucket=bucket, Key="weaker", Body=b"w", **SSE_S3)
    assert composed(root, bucket, "mixed", "weaker", "a", "weaker").status == 200
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    for key in "ab":
        assert root.call("POST", f"{path_of(bucket, 'a')}/rewriteTo/b/{bucket}/o/{key}").status == 200
    assert composed(root, bucket, "c", "a").status == composed(root, bucket, "a", "b", "a").status == 200
    assert encryption_of(s3, bucket, "b", b"a") == encryption_of(s3, bucket, "c", b"a") == SSE_S3
    assert encryption_of(s3, bucket, "a", b"aa") == encryption_of(s3, bucket, "mixed", b"waw") == named_key


def test_policies_see_the_encryption_that_a_copy_keeps(site, host, s3, bucket, named_key):
    s3.put_object(Bucket=bucket, Key="a", **named_key)
    condition = {"StringEquals": {"s3:x-amz-server-side-encryption-aws-kms-key-id": "finance"}}
    user = site.user(allow("*", "*"), deny("PutObject", f"{bucket}/denied", Condition=condition))
    client = Client.with_secret(host, user.access_key, user.secret_key)
    for key, status in [("allowed", 200), ("denied", 403)]:
        assert client.call("POST", f"{path_of(bucket, 'a')}/copyTo/b/{bucket}/o/{key}").status == status
        assert composed(client, bucket, key, "a").status == status


def test_an_empty_number_removes_no_precondition(root, s3, bucket):
    root.put(bucket, "a", "first")
    assert root.put(bucket, "a", "second", ifGenerationMatch="").status == 400
    assert root.call("DELETE", path_of(bucket, "a"), generation="").status == 400
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"first"


@pytest.mark.full
def test_an_upload_continues_on_another_gateway_over_tls(new_role_cluster, tmp_path, noise):
    authority = Authority(tmp_path)
    certificate, key = authority.give("gateway", 1)
    cluster = new_role_cluster("***gg")
    member, gateways = cluster.hosts[0], cluster.having("gateway")
    for gateway in gateways:
        gateway.flags += [*gcs.LISTENER, "--tls-cert", str(certificate), "--tls-key", str(key)]
        gateway.ca = authority.certificate
    cluster.start()
    assert member.admin("/access/user?name=ann&policies=readwrite", "POST")[0] == 200
    token = ServiceAccount(gateways[0], "ann").client().token
    first, second = (Client(gateway, token) for gateway in gateways)
    assert eventually(lambda: first.call("POST", "/storage/v1/b", {"name": "bucket"}).status == 200)
    data, session = noise[: UNIT + 1], first.begin("bucket", "a")
    assert session.startswith("https://") and first.chunk(session, f"0-{UNIT - 1}/*", data[:UNIT]).status == 308
    gateways[0].kill9()
    assert second.chunk(session, f"{UNIT}-{UNIT}/{UNIT + 1}", data[UNIT:]).json["md5Hash"] == md5_text(data)
    assert eventually(lambda: member.admin("/ranges/split?bucket=bucket&key=m", "POST")[0] == 200, 60)
    assert second.call("POST", f"{path_of('bucket', 'a')}/copyTo/b/bucket/o/y").json["md5Hash"] == md5_text(data)
    assert second.call("POST", f"{path_of('bucket', 'a')}/moveTo/o/z", ifGenerationMatch=1).status == 412
    assert second.call("POST", f"{path_of('bucket', 'a')}/moveTo/o/z").json["md5Hash"] == md5_text(data)
    assert second.read("bucket", "y") == second.read("bucket", "z") == data


@pytest.mark.full
@pytest.mark.soak
def test_one_request_above_5_gib_is_stored_and_can_be_copied(new_server, noise):
    client = Client.with_secret(new_server(flags=gcs.LISTENER).start())
    pieces = [*641 * [noise], b"end"]
    md5, size = hashlib.md5(), sum(map(len, pieces))
    for piece in pieces:
        md5.update(piece)
    client.call("POST", "/storage/v1/b", {"name": "bucket"})
    session = client.begin("bucket", "a", {"md5Hash": base64.b64encode(md5.digest()).decode()})
    made = client.call("PUT", session, iter(pieces)).json
    copy = client.call("POST", f"{path_of('bucket', 'a')}/rewriteTo/b/bucket/o/b").json["resource"]
    assert (made["size"], made["crc32c"]) == (str(size), copy["crc32c"]) and "md5Hash" not in made
    assert client.get("bucket", "b", {"Range": "bytes=-6"}, alt="media").body == noise[-3:] + b"end"
