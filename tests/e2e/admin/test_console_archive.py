"""The console's ZIP downloads, as its form requests them."""

import concurrent.futures
import http.client
import io
import json
import zipfile

import pytest
from helpers.console_client import Console, allow, deny, send


@pytest.fixture(scope="module")
def root(server):
    return Console(server.admin_port).login()


def archive(user, bucket, **fields):
    order = {"token": user.token, "bucket": bucket, "folder": "", "name": "a.zip", "prefixes": [], "keys": []} | fields
    return send(user.port, "POST", "/console/api/archive", f"json={json.dumps(order)}\r\n")


@pytest.mark.full
def test_an_archive_has_every_object_of_a_long_listing(root, s3, bucket, noise):
    stored = {f"d/{number:03} +%": b"%d" % number for number in range(205)} | {"d/": b"", "d/0": b"", "d/big": noise}
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda key: root.s3("PUT", bucket, f"in/{key}", body=stored[key]).status, stored)) == {200}
    response = archive(root, bucket, folder="in/", prefixes=["in/d/"])
    assert response.headers["Content-Disposition"] == "attachment; filename*=UTF-8''a.zip"
    with zipfile.ZipFile(io.BytesIO(response.body)) as read:
        assert {name: read.read(name) for name in read.namelist()} == stored
        assert read.getinfo("d/").is_dir()
        modified = s3.head_object(Bucket=bucket, Key="in/d/big")["LastModified"]
        assert read.getinfo("d/big").date_time[:5] == modified.utctimetuple()[:5]


def test_an_archive_has_the_users_rights_and_breaks_off_at_an_error(root, s3, bucket):
    for key in ("a", "secret"):
        s3.put_object(Bucket=bucket, Key=key, Body=f"content of {key}")
    user = root.add_user(allow("s3:*"), deny("s3:GetObject", f"arn:aws:s3:::{bucket}/secret"))
    assert archive(user, bucket, keys=["secret"]).status == 403
    assert archive(root.add_user(allow("s3:GetObject")), bucket, prefixes=[""]).status == 403
    for _ in range(9):  # more than may run at once
        with pytest.raises(http.client.IncompleteRead) as broken:
            archive(user, bucket, prefixes=[""])
        assert b"content of secret" not in broken.value.partial
        assert not zipfile.is_zipfile(io.BytesIO(broken.value.partial))


@pytest.mark.parametrize(
    ("fields", "status"),
    [
        ({"token": "", "keys": ["k"]}, 401),
        ({"token": "wrong", "keys": ["k"]}, 401),
        ({"keys": [""]}, 400),
        ({"keys": [1]}, 400),
        ({"keys": "k"}, 400),
        ({"keys": ["k" * 1025]}, 400),
        ({"keys": ["k"], "name": "n" * 1025}, 400),
        ({"keys": ["k"], "folder": "other/"}, 400),
        ({"keys": ["missing"]}, 404),
        ({"prefixes": ["missing/"]}, 404),
    ],
)
def test_a_bad_order_is_refused_with_a_reason(root, bucket, fields, status):
    response = archive(root, bucket, **fields)
    assert (response.status, response.json["error"][:7]) == (status, "cannot ")
