"""An OpenID Connect provider with UserInfo behind HTTPS, and MinIO's variables for it."""

import contextlib
import http.server
import json
import secrets
import ssl
import threading
import urllib.parse

from helpers.web_identity import Provider

CLIENT = "storage"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        web = self.server
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()))
        endpoints = {f"{name}_endpoint": f"{web.url}/{name}" for name in ("authorization", "token", "userinfo")}
        document = {
            "/.well-known/openid-configuration": {"issuer": web.url, "jwks_uri": f"{web.url}/keys"} | endpoints,
            "/keys": json.loads(web.signer.path.read_text()),
            "/userinfo": web.userinfo.get(self.headers.get("Authorization")),
            "/token": web.codes.get((form.get("code"), form.get("redirect_uri"))),
        }.get(self.path)
        body = json.dumps(document).encode()
        self.send_response(401 if document is None else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *arguments):
        pass


class OpenIdProvider(http.server.ThreadingHTTPServer):
    def __init__(self, authority, plain_host=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.signer, self.url = Provider(authority.folder), f"http://{plain_host}:{self.server_port}"
        if plain_host is None:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(*authority.give("openid", 2))
            self.socket = tls.wrap_socket(self.socket, server_side=True)
            self.url = f"https://127.0.0.1:{self.server_port}"
        self.userinfo, self.codes = {}, {}

    def variables(self, **more):
        settings = {"CONFIG_URL": f"{self.url}/.well-known/openid-configuration", "CLIENT_ID": CLIENT} | more
        return {f"MINIO_IDENTITY_OPENID_{name}": value for name, value in settings.items()}

    def token(self, sub, **claims):
        return self.signer.token(**{"iss": self.url, "aud": CLIENT, "sub": sub} | claims)

    def access_token(self, userinfo):
        token = secrets.token_urlsafe()
        self.userinfo[f"Bearer {token}"] = userinfo
        return token


@contextlib.contextmanager
def running_provider(authority, plain_host=None):
    with OpenIdProvider(authority, plain_host) as web:
        threading.Thread(target=web.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield web
        finally:
            web.shutdown()


def certs_directory(home, authority):
    """MinIO's directory of certificates, laid out as Kubernetes mounts a secret."""
    folder = home / ".minio/certs/CAs"
    (folder / "..data").mkdir(parents=True)
    (folder / "..data/company.crt").write_text(authority.certificate.read_text().strip())
    (folder / "company.crt").symlink_to("..data/company.crt")
    (folder / "README").write_text("no certificate")
    return folder.parent
