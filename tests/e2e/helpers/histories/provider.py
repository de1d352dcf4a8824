"""An OpenID provider on loopback."""

import contextlib
import http.server
import json
import threading
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import rsa

CLIENT = "storage"
KEY = rsa.generate_private_key(65537, 2048)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        issuer = self.server.issuer
        if self.path == "/keys":
            key = jwt.algorithms.RSAAlgorithm.to_jwk(KEY.public_key(), as_dict=True)
            document = {"keys": [key | {"kid": "one", "use": "sig", "alg": "RS256"}]}
        else:
            paths = {"jwks_uri": "keys", "authorization_endpoint": "authorize", "token_endpoint": "token"}
            document = {"issuer": issuer} | {name: f"{issuer}/{path}" for name, path in paths.items()}
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


class Provider(http.server.ThreadingHTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.issuer = f"http://127.0.0.1:{self.server_port}"
        self.variables = {
            "MINIO_IDENTITY_OPENID_CONFIG_URL": f"{self.issuer}/.well-known/openid-configuration",
            "MINIO_IDENTITY_OPENID_CLIENT_ID": CLIENT,
        }

    def token(self, claims):
        standard = {"iss": self.issuer, "aud": CLIENT, "exp": int(time.time()) + 3600}
        return jwt.encode(standard | claims, jwt.Key.load(KEY, "RS256"), headers={"kid": "one"})


@contextlib.contextmanager
def running_provider():
    with Provider() as provider:
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        try:
            yield provider
        finally:
            provider.shutdown()
