"""An error names its cause where a user sees it: in the Message of a response, or on the terminal."""

import pytest
from helpers import wire
from helpers.admin_api import admin, send_locally
from helpers.server import ACCESS_KEY, SECRET_KEY

BROKEN_JSON = '\ufeff\n{"Version": "2012-10-17",\n "Stätement": [} }'
POSITION = "line 3, column 16"


@pytest.mark.parametrize(
    ("method", "query", "headers", "cause"),
    [
        ("GET", "?newFeature", {}, "The operation GET ?newFeature is not"),
        ("PUT", "k?a\x1bb", {}, "The operation PUT ?a%1Bb is not"),
        ("GET", "k?torrent", {}, "GetObjectTorrent"),
        ("PUT", "k?", {"if-none-match": '"a"'}, "If-None-Match"),
        ("PUT", "k?", {"if-none-match": "*", "if-match": "*"}, "both If-Match and If-None-Match"),
        ("PUT", "k?", {"transfer-encoding": "gzip"}, "Transfer-Encoding"),
        ("PUT", "k?", {"x-amz-content-sha256": "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD"}, "x-amz-content-sha256"),
    ],
)
def test_what_is_not_implemented_is_named(server, bucket, method, query, headers, cause):
    key, parameter = query.split("?")
    response = wire.request(server, method, bucket, key or None, [(parameter, "")] if parameter else [], headers)
    assert response.code == "NotImplemented", response
    assert cause in response.text("Message")


def test_sts_names_its_limit_of_parameters(server):
    form = "Action=AssumeRole" + "".join(f"&p{number}=1" for number in range(128))
    headers = {"content-type": "application/x-www-form-urlencoded"}
    signer = wire.Signer(ACCESS_KEY, SECRET_KEY, service="sts")
    response = wire.request(server, "POST", headers=headers, body=form.encode(), signer=signer)
    assert response.text("Error/Message") == "The request has more than 128 parameters."


def test_a_malformed_policy_has_its_line_and_column(server, bucket, tmp_path):
    response = wire.request(server, "PUT", bucket, query=[("policy", "")], body=BROKEN_JSON.encode())
    assert response.code == "MalformedPolicy" and POSITION in response.text("Message"), response
    file = tmp_path / "policy.json"
    file.write_text(BROKEN_JSON)
    assert POSITION in admin(server, "policy", "set", "never", file, status=1)
    assert POSITION in admin(server, "key", "add", "nobody", "--policy", file, status=2)


@pytest.mark.parametrize(
    ("body", "cause"),
    [
        ('{"name": "a",\n "secret_key" "hunter2"}', "line 2, column 23: ':' expected"),
        ('{"name": "a", "name": "b"}', "line 1, column 20: duplicate object key"),
        ('{"policy": ' + "[" * 2000, "line 1, column 27: nested too deeply"),
        ('\n ["hunter2"]', "line 2, column 2: '{' expected"),
    ],
)
def test_the_admin_api_locates_malformed_json_and_quotes_no_value(server, body, cause):
    response = send_locally(server, "POST", "/access/key?user=nobody", body)
    assert response.status == 400
    assert cause in response.body.decode() and b"hunter2" not in response.body
