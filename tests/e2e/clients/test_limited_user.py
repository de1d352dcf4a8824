"""aws-cli, s3cmd and rclone as a user who is limited to one prefix, over HTTPS behind the nginx example."""

import json
import types

import pytest
from helpers.admin_api import admin
from helpers.certificates import Authority
from helpers.clients import Aws, Rclone, S3cmd, make_file, sha256_of
from helpers.proxies import example_proxy
from helpers.server import ACCESS_KEY, SECRET_KEY, Server

# Larger than the multipart threshold of aws-cli (8 MiB) and s3cmd (15 MiB).
SIZES = {"empty": 0, "notes ü.txt": 3000, "video": 16 << 20}
OVER_TLS = {"Bool": {"aws:SecureTransport": "true"}}
POLICY = {
    "Version": "2012-10-17",
    "Statement": [
        {
            "Effect": "Allow",
            "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"],
            "Resource": "arn:aws:s3:::team/ann/*",
            "Condition": OVER_TLS,
        },
        {
            "Effect": "Allow",
            "Action": "s3:ListBucket",
            "Resource": "arn:aws:s3:::team",
            "Condition": OVER_TLS | {"StringLike": {"s3:prefix": "ann/*"}},
        },
    ],
}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("limited")
    server = Server(folder / "drive", folder / "server.log", ["--trusted-proxy", "127.0.0.1"]).start()
    try:
        s3 = server.client()
        s3.create_bucket(Bucket="team")
        s3.put_object(Bucket="team", Key="bob/private", Body=b"private")
        (folder / "policy.json").write_text(json.dumps(POLICY))
        admin(server, "policy", "set", "ann", str(folder / "policy.json"))
        admin(server, "user", "set", "ann", "ann")
        key = json.loads(admin(server, "--json", "key", "add", "ann"))
        (folder / "files").mkdir()
        digests = {name: make_file(folder / "files" / name, size)[1] for name, size in SIZES.items()}
        with example_proxy("nginx", folder, server, Authority(folder)) as (_, secure):
            yield types.SimpleNamespace(root=s3, endpoint=secure, key=key, files=folder / "files", digests=digests)
    finally:
        server.kill9()


def client_as(kind, site, folder):
    def with_key(text):
        return text.replace(ACCESS_KEY, site.key["access_key"]).replace(SECRET_KEY, site.key["secret_key"])

    client = kind(site.endpoint, folder)
    if kind is S3cmd:
        client.config.write_text(with_key(client.config.read_text()))
    else:
        client.environment = {name: with_key(value) for name, value in client.environment.items()}
    return client


def copy_tree(client, source, target):
    """Each side is a directory or a prefix in the bucket."""
    remote = "shale:team/{}" if isinstance(client, Rclone) else "s3://team/{}"
    places = [remote.format(place) if isinstance(place, str) else f"{place}/" for place in (source, target)]
    client.run(*{Aws: ["s3", "sync"], S3cmd: ["sync"], Rclone: ["copy"]}[type(client)], *places)


@pytest.mark.parametrize("kind", [Aws, S3cmd, Rclone], ids=lambda kind: kind.name)
def test_upload_list_and_download_within_the_prefix(site, kind, tmp_path):
    client = client_as(kind, site, tmp_path)
    prefix = f"ann/{kind.name}/"
    copy_tree(client, site.files, prefix)
    if kind is Rclone:
        # Before a single upload rclone sends CreateBucket, which this user is rightly denied.
        client.environment["RCLONE_S3_NO_CHECK_BUCKET"] = "true"
    client.put(site.files / "empty", "team", f"{prefix}single")
    digests = site.digests | {"single": site.digests["empty"]}
    assert client.listing("team", prefix) == ({prefix + name for name in digests}, set())
    (tmp_path / "copy").mkdir()
    copy_tree(client, prefix, tmp_path / "copy")
    assert {file.name: sha256_of(file) for file in (tmp_path / "copy").iterdir()} == digests

    for forbidden in (
        lambda: client.put(site.files / "empty", "team", "bob/planted"),
        lambda: client.get("team", "bob/private", tmp_path / "stolen"),
        lambda: client.listing("team", "bob/"),
    ):
        with pytest.raises(AssertionError, match="403|AccessDenied|Access Denied"):
            forbidden()
    assert [entry["Key"] for entry in site.root.list_objects_v2(Bucket="team", Prefix="bob/")["Contents"]] == [
        "bob/private"
    ]
