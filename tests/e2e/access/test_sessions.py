"""Temporary credentials: AssumeRole, GetSessionToken, and web identities as pods have them."""

import base64
import http.server
import json
import os
import subprocess
import sys
import threading
import time
import urllib.request

import botocore
import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from helpers.admin_api import admin
from helpers.certificates import Authority
from helpers.cluster import Cluster
from helpers.errors import error_of
from helpers.policies import policy_for, put_policy, statement
from helpers.server import NotStarted
from helpers.sessions import ROLE, assume, client_of, of_pod, s3_of, sts_of
from helpers.users import read_pair
from helpers.web_identity import ISSUER_FLAGS, served, serving
from helpers.wire import eventually

DENIED = (403, "AccessDenied")


# --- of those who have keys ---


def test_a_session_of_root_may_all(server, s3, bucket):
    for answer in (assume(sts_of(server)), sts_of(server).get_session_token()):
        session = s3_of(server, answer)
        session.put_object(Bucket=bucket, Key="k", Body=b"x")
        assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"
        url = session.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
        with urllib.request.urlopen(url) as got:
            assert got.read() == b"x"
        made = f"{bucket}-{answer['Credentials']['AccessKeyId'].lower()}"
        session.create_bucket(Bucket=made)
        assert s3.get_bucket_acl(Bucket=made)["Owner"] == s3.get_bucket_acl(Bucket=bucket)["Owner"]


def test_a_session_policy_only_takes_away(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    reader = s3_of(server, assume(sts_of(server), Policy=policy_for("s3:GetObject", f"{bucket}/*")))
    assert reader.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"
    assert error_of(reader.put_object, Bucket=bucket, Key="k", Body=b"") == DENIED
    assert [one["Name"] for one in reader.list_buckets(Prefix=bucket)["Buckets"]] == [bucket]
    admin(server, "user", "set", "sessions-one", "readonly")
    pair = read_pair(admin(server, "key", "add", "sessions-one"))
    sts = sts_of(server, *pair.values())
    writer = s3_of(server, assume(sts, Policy=policy_for("s3:*")))
    assert writer.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"
    assert error_of(writer.put_object, Bucket=bucket, Key="k", Body=b"") == DENIED  # as the user herself


def test_what_a_key_is_denied_its_sessions_are(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    admin(server, "user", "set", "sessions-four", "readonly")
    pair = read_pair(admin(server, "key", "add", "sessions-four"))
    session = s3_of(server, assume(sts_of(server, *pair.values())))
    session.get_object(Bucket=bucket, Key="k")
    key = {"AWS": pair["AWS_ACCESS_KEY_ID"]}
    put_policy(s3, bucket, statement(bucket, "s3:GetObject", effect="Deny", Principal=key))
    assert error_of(session.get_object, Bucket=bucket, Key="k") == DENIED


def test_the_role_of_another_user_is_refused(server):
    admin(server, "user", "set", "sessions-lead", "readwrite")
    admin(server, "user", "set", "sessions-reader", "readonly")
    lead = sts_of(server, *read_pair(admin(server, "key", "add", "sessions-lead")).values())
    for caller in (lead, sts_of(server)):
        for role in ("sessions-reader", "team/sessions-reader"):
            assert error_of(assume, sts=caller, RoleArn=ROLE + role) == DENIED
    for arn in (f"{ROLE}sessions-lead", f"{ROLE}nobody", "arn:xxx:xxx:xxx:xxxx"):
        assert assume(lead, RoleArn=arn)["AssumedRoleUser"]["Arn"].endswith("/sessions-lead/test")


def test_the_account_owns_the_buckets_of_an_earlier_root_key(new_server):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    server.client().put_object(Bucket="data", Key="k", Body=b"x")
    admin(server, "user", "set", "ann", "readwrite")
    pair = read_pair(admin(server, "key", "add", "ann")).values()
    server.environment["SHALE_ROOT_USER"] = "another-root"
    server.restart()
    ann, account = client_of("s3", server, *pair), sts_of(server, *pair).get_caller_identity()["Account"]
    copy = {"Bucket": "data", "Key": "copy", "CopySource": "data/k"}
    ann.copy_object(**copy, ExpectedBucketOwner=account, ExpectedSourceBucketOwner=account)
    assert error_of(ann.copy_object, **copy, ExpectedBucketOwner="111122223333") == DENIED
    assert error_of(ann.copy_object, **copy, ExpectedSourceBucketOwner="111122223333") == DENIED
    assert error_of(ann.create_bucket, Bucket="data") == (409, "BucketAlreadyOwnedByYou")


def test_a_session_ends_with_its_key(server, s3, bucket):
    admin(server, "user", "set", "sessions-two", "readwrite")
    pair = read_pair(admin(server, "key", "add", "sessions-two"))
    session = s3_of(server, sts_of(server, *pair.values()).get_session_token())
    session.put_object(Bucket=bucket, Key="k", Body=b"x")
    admin(server, "user", "disable", "sessions-two")
    assert error_of(session.list_objects_v2, Bucket=bucket) == DENIED
    admin(server, "user", "enable", "sessions-two")
    session.list_objects_v2(Bucket=bucket)
    admin(server, "key", "remove", pair["AWS_ACCESS_KEY_ID"])
    assert error_of(session.list_objects_v2, Bucket=bucket) == (400, "InvalidToken")


def test_what_is_no_session_is_refused(server, bucket):
    answer = assume(sts_of(server))
    other = assume(sts_of(server))["Credentials"]
    token = answer["Credentials"]["SessionToken"]
    flipped = token[:40] + ("A" if token[40] != "A" else "B") + token[41:]
    for changed in ({"SessionToken": flipped}, {"SessionToken": "x"}, {"SessionToken": other["SessionToken"]}):
        assert error_of(s3_of(server, answer, **changed).list_objects_v2, Bucket=bucket) == (400, "InvalidToken")
    wrong = s3_of(server, answer, SecretAccessKey=other["SecretAccessKey"])
    assert error_of(wrong.list_objects_v2, Bucket=bucket) == (403, "SignatureDoesNotMatch")
    given = answer["Credentials"]
    of_session = sts_of(server, given["AccessKeyId"], given["SecretAccessKey"], aws_session_token=token)
    assert error_of(assume, of_session) == DENIED
    assert error_of(of_session.get_session_token) == DENIED


WRONG = {
    "short": ({"DurationSeconds": 900 - 1}, "ValidationError"),
    "long": ({"DurationSeconds": 43201}, "ValidationError"),
    "policy": ({"Policy": "{}"}, "MalformedPolicyDocument"),
    "long policy": ({"Policy": policy_for("s3:GetObject", "x" * 2048)}, "ValidationError"),
}


@pytest.mark.parametrize("name", WRONG)
def test_wrong_requests(server, name):
    sent, code = WRONG[name]
    assert error_of(assume, sts_of(server), **sent) == (400, code)


def test_who_asks(server):
    who = sts_of(server).get_caller_identity()
    assert who["Arn"].endswith(":root")
    assert error_of(sts_of(server, secret_key="wrong").get_caller_identity) == (403, "SignatureDoesNotMatch")
    assert error_of(sts_of(server).get_access_key_info, AccessKeyId="A" * 16) == (400, "InvalidAction")


def test_any_host_takes_them(tmp_path):
    cluster = Cluster(tmp_path, 3, 1)
    try:
        cluster.start()
        s3_of(cluster.hosts[1], assume(sts_of(cluster.hosts[0]))).create_bucket(Bucket="made")
        cluster.kill9()
        cluster.start()
        answer = assume(sts_of(cluster.hosts[2]))
        assert s3_of(cluster.hosts[0], answer).list_buckets()["Buckets"][0]["Name"] == "made"
    finally:
        cluster.kill9()


# --- web identities ---


@pytest.fixture
def pod_server(new_server, provider):
    flags = ["--web-identity-keys", str(provider.path), "--web-identity-issuer", "https://provider"]
    server = new_server(flags=flags).start()
    admin(server, "user", "set", "backup", "readwrite")
    admin(server, "user", "subjects", "backup", "system:serviceaccount:shop:*")
    return server


def test_a_pod_needs_no_secret(pod_server, provider, tmp_path):
    """aws-cli with what Kubernetes gives a pod: a file with a token, and the name of a role."""
    (tmp_path / "token").write_text(provider.token() + "\n")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")} | {
        "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
        "AWS_ROLE_ARN": f"{ROLE}backup",
        "AWS_ENDPOINT_URL": pod_server.url,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_CONFIG_FILE": "/dev/null",
        "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
    }
    program = os.path.join(os.path.dirname(sys.executable), "aws")
    for command in (["s3", "mb", "s3://made"], ["s3", "ls"]):
        done = subprocess.run([program, *command], env=environment, capture_output=True, text=True, timeout=60)
        assert (done.returncode, done.stderr) == (0, "")
    assert "made" in done.stdout


def test_tokens_are_checked(pod_server, provider):
    answer = of_pod(pod_server, provider.token())
    assert answer["SubjectFromWebIdentityToken"] == "system:serviceaccount:shop:backup"
    s3_of(pod_server, answer).create_bucket(Bucket="made")
    now = int(time.time())
    for claims, refused in (
        ({"iss": "https://other"}, (400, "InvalidIdentityToken")),
        ({"aud": "somebody"}, (400, "InvalidIdentityToken")),
        ({"exp": now - 1}, (400, "ExpiredToken")),
        ({"nbf": now + 600}, (400, "InvalidIdentityToken")),
        ({"sub": "system:serviceaccount:other:backup"}, DENIED),
    ):
        assert error_of(of_pod, pod_server, provider.token(**claims)) == refused
    stranger = jwt.encode({"sub": "x", "exp": now + 9}, jwt.Key.load(rsa.generate_private_key(65537, 2048), "RS256"))
    symmetric = jwt.encode({"sub": "x"}, jwt.Key.load("secret" * 9, "HS256"))
    for token in (stranger, symmetric, "a.b.c", "x" * 20, provider.token()[:-9]):
        assert error_of(of_pod, pod_server, token) == (400, "InvalidIdentityToken")
    assert error_of(of_pod, pod_server, provider.token(), role="nobody") == DENIED
    limited = s3_of(pod_server, of_pod(pod_server, provider.token(), Policy=policy_for("s3:ListBucket")))
    limited.list_objects_v2(Bucket="made")
    assert error_of(limited.put_object, Bucket="made", Key="k", Body=b"") == DENIED
    admin(pod_server, "user", "disable", "backup")
    assert error_of(of_pod, pod_server, provider.token()) == DENIED
    assert error_of(limited.list_objects_v2, Bucket="made") == DENIED


def refuses(server, token):
    try:
        of_pod(server, token)
    except botocore.exceptions.ClientError:
        return True
    return False


def test_new_keys_are_found(pod_server, provider):
    of_pod(pod_server, provider.token())
    provider.add("two", ec.generate_private_key(ec.SECP256R1()), "ES256")
    assert eventually(lambda: not refuses(pod_server, provider.token("two")), 30)  # they are read every 10 s at most


def test_keys_of_a_url(new_server, provider, tmp_path):
    authority = Authority(tmp_path)
    with served(provider.path.parent, *authority.give("web", 1)) as url:
        trusting = new_server(
            flags=[*ISSUER_FLAGS, "--web-identity-keys", url, "--web-identity-ca", str(authority.certificate)]
        ).start()
        admin(trusting, "user", "set", "backup", "readwrite")
        admin(trusting, "user", "subjects", "backup", "*")
        s3_of(trusting, of_pod(trusting, provider.token())).create_bucket(Bucket="made")
        doubting = new_server(flags=[*ISSUER_FLAGS, "--web-identity-keys", url]).start()
        assert error_of(of_pod, doubting, provider.token()) == (503, "ServiceUnavailable")
        assert "SSL certificate problem" in doubting.log()


def test_keys_come_chunked_and_never_over_plain_http_after_https(new_server, provider, tmp_path):
    requests = []

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            requests.append(self.requestline)
            keys = provider.path.read_bytes()
            self.send_response(200 if self.path == "/keys" else 302)
            self.send_header("Location", plain)
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            for chunk in (keys[:10], keys[10:], b""):
                self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))

        def log_message(self, *_):
            pass

    authority = Authority(tmp_path)
    with serving(Handler) as port, serving(Handler, authority.give("web", 1)) as tls_port:
        plain = f"http://127.0.0.1:{port}/keys"
        direct = new_server(flags=[*ISSUER_FLAGS, "--web-identity-keys", plain])
        direct.environment = {"http_proxy": f"http://127.0.0.1:{tls_port}", "no_proxy": ""}
        # The token is verified first; only then is the role found missing.
        assert error_of(of_pod, direct.start(), provider.token()) == DENIED
        redirected = new_server(flags=[*ISSUER_FLAGS, "--web-identity-keys", f"https://127.0.0.1:{tls_port}/moved"])
        redirected.environment = {"SSL_CERT_FILE": str(authority.certificate)}
        assert error_of(of_pod, redirected.start(), provider.token()) == (503, "ServiceUnavailable")
    assert requests[0] == "GET /keys HTTP/1.1" and set(requests[1:]) == {"GET /moved HTTP/1.1"}
    assert "redirects to a URL that is not https://" in redirected.log()
    with pytest.raises(NotStarted, match="web-identity-keys"):  # it is not fetched at startup
        new_server(flags=[*ISSUER_FLAGS, "--web-identity-keys", "http://127.example.com/keys"]).start()


@pytest.mark.full  # waits out the 10 s between two reads
def test_a_failed_first_read_of_the_keys_is_retried(new_server, provider, tmp_path):
    authority = Authority(tmp_path)
    with served(tmp_path, *authority.give("web", 1)) as url:
        server = new_server(
            flags=[*ISSUER_FLAGS, "--web-identity-keys", url, "--web-identity-ca", str(authority.certificate)]
        ).start()
        for _ in range(8):  # every reactor has its own copy of the keys
            assert error_of(of_pod, server, provider.token()) == (503, "ServiceUnavailable")
        assert "status 404" in server.log()
        (tmp_path / "keys.json").write_bytes(provider.path.read_bytes())
        assert eventually(lambda: error_of(of_pod, server, provider.token()) == DENIED, 60)


def test_keys_that_are_too_long(new_server, provider, tmp_path):
    authority = Authority(tmp_path)
    folder = tmp_path / "long"
    folder.mkdir()
    keys = folder / "keys.json"
    keys.write_bytes(provider.path.read_bytes() + b" " * (256 << 10))
    with served(folder, *authority.give("web", 1)) as url:
        server = new_server(
            flags=[*ISSUER_FLAGS, "--web-identity-keys", url, "--web-identity-ca", str(authority.certificate)]
        ).start()
        assert error_of(of_pod, server, provider.token()) == (503, "ServiceUnavailable")
        assert "it is too long" in server.log()
    with pytest.raises(NotStarted, match="it is too long"):
        new_server(flags=[*ISSUER_FLAGS, "--web-identity-keys", str(keys)]).start()


@pytest.mark.parametrize(
    ("flag", "content", "cause"),
    [
        ("keys", None, "No such file"),
        ("keys", b"\n", "it is empty"),
        ("keys", b'{"keys": [\n{]}', "line 2"),
        ("keys", '{"keys": []}'.encode("utf-16"), "UTF-16; save it as UTF-8"),
        ("keys", b"-----BEGIN PUBLIC KEY-----\n", "PEM"),
        ("keys", b'{"jwks_uri": "https://provider/keys"}', "jwks_uri"),
        ("keys", b'{"kty": "RSA"}', 'no array "keys"'),
        ("keys", b'{"keys": [{"kty": "oct", "k": "AQAB"}]}', "no RSA key"),
        ("ca", None, "No such file"),
        ("ca", b"text", "no valid certificate"),
        ("ca", "text".encode("utf-16"), "UTF-16; save it as UTF-8"),
    ],
)
def test_an_unusable_file_stops_the_start(new_server, provider, tmp_path, flag, content, cause):
    path = tmp_path / "given"
    if content is not None:
        path.write_bytes(content)
    files = {"keys": provider.path} | {flag: path}
    with pytest.raises(NotStarted, match=f"cannot load --web-identity-{flag} {path}: .*{cause}"):
        new_server(flags=[*ISSUER_FLAGS, *(f"--web-identity-{name}={file}" for name, file in files.items())]).start()


def test_keys_and_tokens_as_editors_save_them(new_server, provider, tmp_path):
    text = json.dumps(json.loads(provider.path.read_text()), indent=2)
    (tmp_path / "keys.json").write_text(f"\ufeff\n{text}\n", newline="\r\n")
    server = new_server(flags=[*ISSUER_FLAGS, "--web-identity-keys", str(tmp_path / "keys.json")]).start()
    admin(server, "user", "set", "backup", "readwrite")
    admin(server, "user", "subjects", "backup", "*")
    token = provider.token()
    for sent in (f"{token}\n", f"{token} \r\n", f"\ufeff{token}\r\n\r\n"):
        assert of_pod(server, sent)["SubjectFromWebIdentityToken"] == "system:serviceaccount:shop:backup"
    nested = base64.urlsafe_b64encode(b"[" * 3000).decode()
    for sent in (f"{token}\nx", f"{token[:50]}\n{token[50:]}", f"{nested}.e30.e30"):
        assert error_of(of_pod, server, sent) == (400, "InvalidIdentityToken")


def test_without_a_provider(server, provider):
    assert error_of(of_pod, server, provider.token()) == (501, "NotImplemented")


def test_sessions_of_many_at_once(server, s3, bucket):
    """While policies change and sessions are made, no session ever does what its policy does not say."""
    s3.put_object(Bucket=bucket, Key="open", Body=b"x")
    s3.put_object(Bucket=bucket, Key="closed", Body=b"x")
    failures = []

    def use():
        for _ in range(20):
            answer = assume(sts_of(server), Policy=policy_for("s3:GetObject", f"{bucket}/open"))
            session = s3_of(server, answer)
            session.get_object(Bucket=bucket, Key="open")
            if error_of(session.get_object, Bucket=bucket, Key="closed") != DENIED:
                failures.append(answer)

    threads = [threading.Thread(target=use) for _ in range(4)]
    for thread in threads:
        thread.start()
    for number in range(20):
        admin(server, "user", "set", "sessions-three", "readonly" if number % 2 else "readwrite")
    for thread in threads:
        thread.join()
    assert failures == []
