"""WebHDFS and the Google Cloud Storage API while an upgrade is held at an earlier feature level."""

import pytest
from helpers import gcs, webhdfs
from helpers.commands import admin
from helpers.filesystem_history import check_histories
from helpers.releases import held_at, upgrade_state
from helpers.upgrade_data import server_on, unpack

pytestmark = pytest.mark.full


@pytest.fixture
def server(request, tmp_path):
    level = getattr(request, "param", 10)
    drives, _ = unpack(f"version-{level}-one-drive", tmp_path)
    server = server_on(drives, tmp_path / "log")
    server.small_segments, server.wrapper = True, []
    server.flags = ["--hold-upgrade", *webhdfs.LISTENER, *gcs.LISTENER]
    try:
        assert upgrade_state(server.start()) == held_at(level)
        server.client().create_bucket(Bucket="held")
        server.client().put_object(Bucket="held", Key="dir/only/file", Body=b"text")
        yield server
    finally:
        server.kill9()


def contents(server):
    s3 = server.client()
    objects = [(entry["Key"], entry["ETag"]) for entry in s3.list_objects_v2(Bucket="held")["Contents"]]
    return objects, s3.list_multipart_uploads(Bucket="held").get("Uploads"), s3.list_buckets()["Buckets"]


def finalize(server):
    server.flags.remove("--hold-upgrade")
    admin(server.restart(), "upgrade", "finalize")


def test_webhdfs_refuses_only_renames_and_appends(server):
    fs, before = webhdfs.WebHdfs(server), contents(server)
    refused = [
        ("RENAME", "/held/dir/only/file", {"destination": "/held/moved"}),
        ("RENAME", "/held/dir/only", {"destination": "/held/moved"}),
        ("RENAME", "/held/dir/only", {"destination": "/held/moved", "renameoptions": "OVERWRITE"}),
        ("APPEND", "/held/dir/only/file", {}),
        ("APPEND", "/held/dir/only/file", {"data": "true"}),
    ]
    for op, path, parameters in refused:
        response = fs.first(op, path, b"more", **parameters)
        assert response.outcome == "UnsupportedOperationException", (op, path)
        assert "upgrade" in response.json["RemoteException"]["message"]
        assert contents(server) == before, (op, path)

    assert fs.call("MKDIRS", "/made/dir").outcome is True
    with fs.writing("CREATE", "/made/dir/file") as close:
        assert (fs.kind("/made/dir/file"), fs.names("/made/dir")) == ("FileNotFoundException", [])
        assert close().status == 201
    assert (fs.names("/made/dir"), fs.read("/made/dir/file")) == (["file"], b"[]")
    assert fs.call("DELETE", "/made", recursive="true").outcome is True
    assert (contents(server), upgrade_state(server)) == (before, held_at(10))

    finalize(server)
    assert webhdfs.WebHdfs(server).call("RENAME", "/held/dir", destination="/held/moved").outcome is True


@pytest.mark.parametrize("server", [11], indirect=True)
def test_webhdfs_serves_a_single_client_correctly_without_guards(server):
    fs = webhdfs.WebHdfs(server)
    check_histories([fs], "/held/t", range(15), clients=1)
    location = fs.first("APPEND", "/held/dir/only/file").headers["Location"]
    assert [fs.send("POST", location, b"+").status for _ in range(2)] == [200, 200]
    with fs.writing("CREATE", "/held/dir/open") as close:
        assert fs.kind("/held/dir/open") == "FILE"
        assert fs.call("RENAME", "/held/dir", destination="/held/moved").outcome is True
        assert close().outcome == "FileNotFoundException"
    assert upgrade_state(server) == held_at(11)


def test_the_google_api_refuses_everything(server):
    client, before, path = gcs.Client.with_secret(server), contents(server), gcs.path_of("held", "dir/only/file")
    responses = [
        client.call("GET", path),
        client.call("GET", "/held/dir/only/file"),
        client.put("held", "new", b"text"),
        client.call("POST", "/upload" + gcs.path_of("held"), uploadType="resumable", name="new"),
        client.call("POST", "/held/new?uploads"),
        client.call("PATCH", path, {"contentType": "text/plain"}),
        client.call("POST", f"{path}/moveTo/o/new"),
        client.call("DELETE", path),
        client.call("POST", "/storage/v1/b", {"name": "made"}, project="any"),
    ]
    for response in responses:
        assert response.status == 400 and b"upgrade" in response.body, response
    assert (contents(server), upgrade_state(server)) == (before, held_at(10))

    finalize(server)
    assert gcs.Client.with_secret(server).read("held", "dir/only/file") == b"text"
