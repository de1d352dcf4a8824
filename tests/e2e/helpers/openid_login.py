"""The endpoints of an OpenID Connect provider through which people sign in to the console."""

import base64
import hashlib
import http.server
import json
import urllib.parse

CLIENT, SECRET = "shale console", "s3cret:+/"
REDIRECT = "https://files.example/console/"


class Handler(http.server.BaseHTTPRequestHandler):
    def reply(self, status, document):
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if self.path == "/realm/.well-known/openid-configuration":
            self.reply(200, self.server.discovery)
        else:
            self.reply(404, {})

    def do_POST(self):
        """The token endpoint of RFC 6749 section 4.1.3 and RFC 7636 section 4.6."""
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        client = (form.get("client_id"), None)
        if "Authorization" in self.headers:
            pair = base64.b64decode(self.headers["Authorization"].removeprefix("Basic ")).decode()
            client = tuple(map(urllib.parse.unquote_plus, pair.split(":")))
        asked, token = self.server.codes.pop(form["code"], ({}, None))
        challenge = (
            base64.urlsafe_b64encode(hashlib.sha256(form["code_verifier"].encode()).digest()).rstrip(b"=").decode()
        )
        if client != (CLIENT, self.server.secret):
            self.reply(401, {"error": "invalid_client"})
        elif (asked.get("code_challenge"), asked.get("redirect_uri")) != (challenge, form["redirect_uri"]):
            self.reply(400, {"error": "invalid_grant"})
        else:
            assert form["grant_type"] == "authorization_code" and 43 <= len(form["code_verifier"]) <= 128
            self.reply(200, {"id_token": token, "access_token": "unused", "token_type": "Bearer"})

    def log_message(self, *arguments):
        pass
