"""A write that outlasts the rights with which it began does not commit, in any protocol."""

import calendar
import contextlib
import http.client
import time
import urllib.parse

import pytest
from helpers import gcs, webhdfs
from helpers.access_site import allow, deny, running_site
from helpers.forms import BOUNDARY, form, policy_text, sign_v4
from helpers.wire import Signer, basic

pytestmark = pytest.mark.full

BODY = b"written slowly"
SLOW_SECONDS = 1.2  # a quicker write is not authorized again


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("slow"), 1, (*webhdfs.LISTENER, *gcs.LISTENER))


def presigned(site, user, bucket, query=()):
    url = site.hosts[0].url
    signer = Signer(user.access_key, user.secret_key)
    return "PUT", url + signer.presign("PUT", url.removeprefix("http://"), f"/{bucket}/key", list(query)), {}, BODY


def s3_part(site, user, bucket):
    upload = site.root.must("POST", bucket, "key", query={"uploads": ""}).text("UploadId")
    return presigned(site, user, bucket, [("partNumber", "1"), ("uploadId", upload)])


def s3_form(site, user, bucket):
    conditions = [{"bucket": bucket}, {"key": "key"}]
    fields = sign_v4(lambda own: policy_text(conditions + own), access=user.access_key, secret=user.secret_key)
    headers = {"Content-Type": f"multipart/form-data; boundary={BOUNDARY}"}
    return "POST", f"{site.hosts[0].url}/{bucket}", headers, form({"key": "key"} | fields, bytes(200_000))


def google(site, user, bucket):
    token = gcs.Client.with_secret(site.hosts[0], user.access_key, user.secret_key).token
    url = f"{gcs.url_of(site.hosts[0])}/upload{gcs.path_of(bucket)}?uploadType=media&name=key"
    return "POST", url, {"Authorization": f"Bearer {token}"}, BODY


def hadoop(op):
    def prepare(site, user, bucket):
        fs = webhdfs.WebHdfs(site.hosts[0], basic(user.access_key, user.secret_key))
        return webhdfs.METHODS[op], fs.first(op, f"/{bucket}/key", overwrite="true").headers["Location"], {}, BODY

    return prepare


WRITES = {
    "put": presigned,
    "part": s3_part,
    "form": s3_form,
    "google": google,
    "create": hadoop("CREATE"),
    "append": hadoop("APPEND"),
}


def contents(site, bucket):
    """The object, and the parts of its uploads."""
    s3 = site.hosts[0].client()
    uploads = s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])
    parts = [s3.list_parts(Bucket=bucket, Key="key", UploadId=one["UploadId"]).get("Parts") for one in uploads]
    return site.root.must("GET", bucket, "key").body, parts


@pytest.mark.parametrize("change", ["none", "key", "user", "policy"])
def test_a_slow_write_is_authorized_again_before_its_commit(site, change):
    writes = {}
    with contextlib.ExitStack() as stack:
        for name, prepare in WRITES.items():
            bucket = site.bucket()
            user = site.user(allow("PutObject", f"{bucket}/*"))
            site.root.must("PUT", bucket, "key", body="old")
            method, url, headers, body = prepare(site, user, bucket)
            host = urllib.parse.urlsplit(url).netloc
            connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(host, timeout=60)))
            headers |= {"Content-Length": str(len(body)), "Expect": "100-continue"}
            connection.request(method, url.removeprefix(f"http://{host}"), None, headers)
            webhdfs.await_continue(connection)  # all but a form have been authorized
            connection.send(body[: len(body) // 2])
            writes[name] = (bucket, user, connection, body[len(body) // 2 :], contents(site, bucket))
        time.sleep(SLOW_SECONDS)

        for name, (bucket, user, connection, rest, before) in writes.items():
            if change == "policy":
                site.set_policy(bucket, deny("PutObject", f"{bucket}/*", Principal="*"))
            elif change != "none":
                target = f"key={user.access_key}" if change == "key" else f"user={user.name}"
                assert site.admin(f"/access/remove?{target}")[0] == 200
            connection.send(rest)
            status = connection.getresponse().status
            assert status in ((200, 201, 204) if change == "none" else (400, 401, 403)), name
            assert (contents(site, bucket) != before) == (change == "none"), name


def test_the_signature_of_a_write_does_not_age_while_it_lasts(site):
    bucket = site.bucket()
    method, url, _, body = presigned(site, site.user(allow("PutObject", f"{bucket}/*")), bucket)
    host = urllib.parse.urlsplit(url).netloc
    with contextlib.closing(http.client.HTTPConnection(host, timeout=60)) as connection:
        headers = {"Content-Length": str(len(body)), "Expect": "100-continue"}
        connection.request(method, url.removeprefix(f"http://{host}"), None, headers)
        webhdfs.await_continue(connection)
        signed = urllib.parse.parse_qs(urllib.parse.urlsplit(url).query)["X-Amz-Date"][0]
        age_ms = int((time.time() - calendar.timegm(time.strptime(signed, "%Y%m%dT%H%M%SZ"))) * 1000) + 100
        condition = {"NumericGreaterThan": {"s3:signatureAge": str(age_ms)}}
        site.set_policy(bucket, deny("PutObject", f"{bucket}/*", Principal="*", Condition=condition))
        time.sleep(SLOW_SECONDS)
        connection.send(body)
        assert connection.getresponse().status == 200
