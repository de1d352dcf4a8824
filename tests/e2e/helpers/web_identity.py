"""An issuer of OpenID Connect tokens, and a web server for its documents."""

import contextlib
import http.server
import json
import ssl
import threading
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import rsa

ISSUER = "https://provider"
ISSUER_FLAGS = ("--web-identity-issuer", ISSUER)


class Provider:
    """An OpenID Connect provider, as far as a server looks at it."""

    def __init__(self, folder):
        self.path = folder / "keys.json"
        self.keys = {}
        self.add("one", rsa.generate_private_key(65537, 2048), "RS256")

    def add(self, name, key, algorithm):
        self.keys[name] = (key, algorithm)
        shown = []
        for one, (private, used) in self.keys.items():
            algorithms = jwt.get_algorithm_by_name(used)
            shown.append(json.loads(algorithms.to_jwk(private.public_key())) | {"kid": one, "use": "sig"})
        self.path.write_text(json.dumps({"keys": shown}))

    def token(self, key="one", **claims):
        now = int(time.time())
        said = {"iss": ISSUER, "aud": ["sts.amazonaws.com"], "sub": "system:serviceaccount:shop:backup"}
        said |= {"iat": now, "exp": now + 600}
        private, algorithm = self.keys[key]
        return jwt.encode(said | claims, jwt.Key.load(private, algorithm), headers={"kid": key})


@contextlib.contextmanager
def serving(handler, pair=None):
    """Yields the port of a web server on loopback, which uses HTTPS if given a certificate and its key."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as web:
        if pair:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*pair)
            web.socket = context.wrap_socket(web.socket, server_side=True)
        thread = threading.Thread(target=web.serve_forever, args=[0.02])
        thread.start()
        try:
            yield web.server_address[1]
        finally:
            web.shutdown()
            thread.join()


@contextlib.contextmanager
def served(folder, certificate, key):
    """What is in the folder, over HTTPS."""

    class Handler(http.server.SimpleHTTPRequestHandler):
        def __init__(self, *arguments):
            super().__init__(*arguments, directory=str(folder))

        def end_headers(self):
            super().end_headers()
            time.sleep(0.3)  # the body comes later

        def log_message(self, *_):
            pass

    with serving(Handler, (certificate, key)) as port:
        yield f"https://localhost:{port}/keys.json"
