"""The web console in Chromium, on servers that are set up in other ways than the default."""

import base64
import http.server
import secrets
import threading
import urllib.parse

import pytest
from helpers.browser import missing
from helpers.certificates import Authority
from helpers.console_client import Console
from helpers.console_page import HOST
from helpers.objects import put, read
from helpers.openid_login import CLIENT, Handler
from helpers.proxies import nginx, reserved_port
from helpers.web_identity import Provider

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]

RECORD_VIDEO = """
const canvas = Object.assign(document.createElement('canvas'), {width: 64, height: 48});
const recorder = new MediaRecorder(canvas.captureStream(), {mimeType: 'video/webm;codecs=vp8'});
const painter = setInterval(() => canvas.getContext('2d').fillRect(0, 0, 64 * Math.random(), 48), 30);
const chunks = [];
recorder.ondataavailable = ({data}) => chunks.push(data);
recorder.start(100);
while (new Blob(chunks).size < 500) await new Promise(done => setTimeout(done, 50));
await new Promise(done => (recorder.onstop = done, recorder.stop()));
clearInterval(painter);
return [...new Uint8Array(await new Blob(chunks).arrayBuffer())];
"""


@pytest.fixture
def page(browser):
    yield browser
    assert browser.faults() == []


def start(new_server, *flags, directory=None):
    server = new_server(directory, flags).start()
    server.client().create_bucket(Bucket="files")
    return server


class AuthorizingHandler(Handler):
    """Signs everyone in as ann, or refuses if the provider has no signer."""

    def do_GET(self):
        path, _, query = self.path.partition("?")
        if path != "/realm/authorize":
            return super().do_GET()
        asked, provider = dict(urllib.parse.parse_qsl(query)), self.server
        result = {"error": "access_denied", "error_description": "<b>not today</b>"}
        if provider.signer is not None:
            result = {"code": secrets.token_urlsafe()}
            token = provider.signer.token(iss=provider.issuer, aud=CLIENT, sub="ann", nonce=asked["nonce"])
            provider.codes[result["code"]] = (asked, token)
        self.send_response(302)
        answer = urllib.parse.urlencode(result | {"state": asked["state"]})
        self.send_header("Location", f"{asked['redirect_uri']}?{answer}")
        return self.end_headers()


@pytest.fixture
def provider():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), AuthorizingHandler) as web:
        web.issuer = f"http://127.0.0.1:{web.server_port}/realm/"
        endpoints = {"authorization_endpoint": f"{web.issuer}authorize", "token_endpoint": f"{web.issuer}token"}
        web.discovery = {"issuer": web.issuer} | endpoints
        web.codes, web.secret, web.signer = {}, None, None
        threading.Thread(target=web.serve_forever, args=(0.02,), daemon=True).start()
        yield web
        web.shutdown()


def test_single_sign_on_returns_to_the_deep_link_and_a_new_tab_shares_the_session(page, new_server, provider, tmp_path):
    signer = Provider(tmp_path)
    identity = ["--web-identity-keys", str(signer.path), "--web-identity-issuer", provider.issuer]
    server = start(new_server, *identity, "--console-oidc-client-id", CLIENT)
    put(server.client(), "files", "a/b")
    admin = Console(server.admin_port).login()
    for name in ("ann", "staff"):
        admin.ok("POST", f"api/admin/access/user?name={name}&subjects=ann&policies=readwrite")
    page.load(server.admin_port, "buckets/files?prefix=a/")
    page.click("Continue with single sign-on")
    page.shows("refused the sign-in: <b>not today</b>")

    provider.signer = signer
    page.click("Continue with single sign-on", "staff")
    page.lists("b")
    assert page.location == f"{page.base}#/buckets/files?prefix=a/"
    assert page.run("return document.querySelector('.account strong').innerText") == "staff"
    with page.new_tab():
        page.open(f"{page.base}#/buckets/files")
        page.lists("a")
        page.click("Sign out")
    page.shows("Secret key")


def test_it_works_below_a_path_of_an_https_proxy(page, new_server, noise, tmp_path):
    server = start(new_server)
    certificate, key = Authority(tmp_path).give("proxy", 1)
    (tmp_path / "large").write_bytes(noise + b"tail")
    with reserved_port() as port:
        site = f"""server {{
            listen 127.0.0.1:{port} ssl; ssl_certificate {certificate}; ssl_certificate_key {key};
            location /storage/ {{
                proxy_pass http://127.0.0.1:{server.admin_port}/console/;
                proxy_http_version 1.1;
                proxy_request_buffering off;
                client_max_body_size 0;
            }}
        }}"""
        with nginx(tmp_path, site, port):
            page.open(f"https://{HOST}:{port}/storage/#/buckets/files?prefix=..//")
            page.sign_in()
            page.upload(tmp_path / "large")
            page.lists("large")
            page.click("Actions for large", "Share", "Create link")
            assert page.value("Link").startswith(f"https://{HOST}:{port}/storage/api/link?")
    assert read(server.client(), "files", "..//large") == noise + b"tail"


def test_uploads_are_hashed_for_a_server_that_refuses_unsigned_payloads(page, new_server, noise, tmp_path):
    server = start(new_server, "--refuse-unsigned-payload")
    (tmp_path / "large").write_bytes(noise + b"tail")
    page.load(server.admin_port, "buckets/files")
    page.sign_in()
    page.upload(tmp_path / "large")
    page.lists("large")
    assert read(server.client(), "files", "large") == noise + b"tail"
    page.click("Actions for large", "Delete")
    page.submit("Delete 1 object")


def test_video_and_pdf_are_previewed(page, new_server):
    server = start(new_server)
    page.load(server.admin_port)
    page.sign_in()
    s3 = server.client()
    s3.put_object(Bucket="files", Key="clip.webm", Body=bytes(page.run(RECORD_VIDEO)))
    s3.put_object(Bucket="files", Key="page.pdf", Body=base64.b64decode(page.devtools("Page.printToPDF")["data"]))
    page.go("buckets", "files", "object", key="clip.webm")
    page.until("document.querySelector('video')?.videoWidth === 64")
    page.go("buckets", "files", "object", key="page.pdf")
    page.until("document.querySelector('iframe')?.contentDocument?.contentType === 'application/pdf'")


def test_a_drive_is_drained_and_a_lost_server_is_not_shown_as_healthy(page, new_server, tmp_path):
    drives = [tmp_path / f"disk-{number}" for number in range(7)]
    start(new_server, directory=drives[:6]).stop()
    server = new_server(drives).start()
    page.load(server.admin_port, "cluster")
    page.sign_in()
    page.click("Drives", f"Actions for {drives[6]}", "Drain")
    page.submit("Drain")
    page.shows("Drained")
    page.click(f"Actions for {drives[6]}", "Cancel the drain")
    page.until("!document.body.innerText.includes('Drain')")
    page.click("Overview")
    page.shows("Healthy")

    server.kill9()
    page.shows("Cannot reach the server")
    page.until("!document.body.innerText.includes('Healthy')")
    server.start()
    page.shows("Healthy")
