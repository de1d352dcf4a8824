"""Status, /cluster, `where`, `affected` and the metrics agree, and never claim more redundancy than exists."""

import json
import shutil

import botocore.exceptions
import jsonschema
import pytest
from helpers.admin_api import API, admin
from helpers.cluster import Cluster
from helpers.commands import exit_status
from helpers.redundancy import BODY, SECONDS, gauges, listed, redundancy, tolerates
from helpers.wire import eventually


def names(host, *words):
    return [f"{one['bucket']}/{one['key']}" for one in listed(host, *words)]


@pytest.fixture(scope="module")
def grown(tmp_path_factory):
    """Three hosts, of which the first stored objects while it was alone on one drive."""
    cluster = Cluster(tmp_path_factory.mktemp("status"), 3, 1)
    first = cluster.hosts[0]
    flags, environment = first.flags, first.environment
    try:
        first.flags, first.environment = [], {}
        s3 = first.start().client()
        for bucket in ("empty", "old", "older"):
            s3.create_bucket(Bucket=bucket)
        s3.put_bucket_versioning(Bucket="older", VersioningConfiguration={"Status": "Enabled"})
        cluster.versions = [s3.put_object(Bucket="older", Key="a", Body=BODY)["VersionId"] for _ in range(2)]
        s3.delete_object(Bucket="older", Key="a")
        upload = {"Bucket": "old", "Key": "original"}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=BODY)["ETag"]}
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        s3.copy_object(Bucket="old", Key="copy of ü &=?", CopySource="old/original")
        s3.delete_object(Bucket="old", Key="original")
        s3.put_object(Bucket="old", Key="inline", Body=b"small")
        assert "data    no redundancy" in admin(first, "status")
        admin(first, "rebalance", "pause")  # otherwise the data would get its parity at once
        first.stop()
        first.flags, first.environment = flags, environment
        cluster.start().wait_until_whole()
        assert eventually(lambda: all(redundancy(host)["metadata"]["state"] == "ok" for host in cluster.hosts), SECONDS)
        first.client().put_object(Bucket="old", Key="new", Body=BODY)
        yield cluster
    finally:
        cluster.kill9()


def test_data_from_before_the_cluster_is_below_target(grown):
    for host in grown.hosts:
        assert eventually(lambda host=host: gauges(host, "data") == (2, 0, 0), SECONDS)
        says = admin(host, "status", status=1)
        assert "data    BELOW TARGET: tolerates no further failure; the target is 1 drive or 1 host" in says
        assert "meta    tolerates the loss of 1 drive or 1 host" in says
        assert "next    wait for objects to be re-encoded (shale admin rebalance)" in says
        assert "all blocks are fully redundant" not in says + admin(host, "repair", status=1)
        assert "BELOW TARGET" in admin(host, "where", "old/copy of ü &=?", status=1)
        assert "tolerates the loss of 1 more drive or 1 more host" in admin(host, "where", "old/new")


def test_affected_lists_exactly_the_versions_below_target(grown):
    host = grown.hosts[1]
    assert names(host, "affected") == ["old/copy of ü &=?", "older/a", "older/a"]
    assert [one["version_id"] for one in listed(host, "affected", "older")] == grown.versions[::-1]
    assert names(host, "affected", "old/copy of ü &") == ["old/copy of ü &=?"]
    assert "below_target       0      0  null              old/copy of ü &=?\n" in admin(host, "affected", status=1)
    assert admin(host, "affected", "old/new") == "no object is below the target\n"
    assert listed(host, "unreadable", status=0) == []
    assert "the bucket does not exist" in admin(host, "affected", "none", status=1)


def test_affected_is_paged(grown):
    host = grown.hosts[2]
    pages = [json.loads(host.admin("/affected?limit=1")[1])]
    while pages[-1]["marker"] is not None:
        pages.append(json.loads(host.admin(f"/affected?limit=1&marker={pages[-1]['marker']}")[1]))
    for page in pages:
        jsonschema.validate(page, {"$ref": "#/components/schemas/Affected", "components": API["components"]})
        assert len(page["objects"]) <= 1
    assert [one for page in pages for one in page["objects"]] == listed(host, "affected")
    assert host.admin(f"/affected?bucket=empty&marker={pages[0]['marker']}")[0] == 400


@pytest.mark.full
def test_status_follows_the_loss_of_hosts(grown):
    first, second, third = grown.hosts
    s3 = second.client()
    first.kill9()
    assert eventually(lambda: gauges(second, "data") == (3, -1, -1), SECONDS)
    assert "data    UNAVAILABLE" in admin(second, "status", status=1)
    assert names(second, "unreadable") == ["old/copy of ü &=?", "older/a", "older/a"]

    s3.delete_object(Bucket="old", Key="copy of ü &=?")
    for version in grown.versions:
        s3.delete_object(Bucket="older", Key="a", VersionId=version)
    for host in (second, third):
        assert eventually(lambda host=host: gauges(host, "data") == gauges(host, "metadata") == (2, 0, 0), SECONDS)
        assert tolerates(host, "data") == tolerates(host, "metadata") == (0, 0)
        assert eventually(lambda host=host: host.metrics()["shale_voters_missing"] == 1, SECONDS)
        assert "tolerates the loss of 0 more drives or 0 more hosts" in admin(host, "where", "old/inline", status=1)
    assert names(third, "affected") == ["old/inline", "old/new"]

    third.kill9()
    assert eventually(lambda: (gauges(second, "data"), gauges(second, "metadata")) == ((4, 0, 0), (3, -1, -1)), SECONDS)
    says = admin(second, "status", status=1)
    assert "data    UNKNOWN" in says and "meta    UNAVAILABLE" in says and "next    bring back a majority" in says

    grown.start([0, 2])  # the volume without parity is still there, but empty
    assert eventually(lambda: all(exit_status(host) == 0 for host in grown.hosts), SECONDS)
    assert all(tolerates(host, "data") == tolerates(host, "metadata") == (1, 1) for host in grown.hosts)


def test_blocks_that_are_lost_for_good_are_reported(new_server, tmp_path):
    """Repair ends without them, so nothing is degraded or moving any more."""
    drives = [tmp_path / f"d{number}" for number in range(5)]
    server = new_server(drives, ["--redundancy", "4+1"]).start()
    s3 = server.client()
    s3.create_bucket(Bucket="lost")
    keys = [f"{number:02}" for number in range(10)]
    for key in keys:
        s3.put_object(Bucket="lost", Key=key, Body=BODY)
    server.stop()
    for drive in drives[3:]:
        shutil.rmtree(drive)
        drive.mkdir()
    server.flags.append("--accept-loss")
    s3 = server.start().client()

    def repair_has_ended():
        metrics = server.metrics()
        return metrics["shale_blocks_unreadable"] == 10 and metrics["shale_volumes_repairing"] == 0

    assert eventually(repair_has_ended, SECONDS)
    with pytest.raises(botocore.exceptions.ClientError):
        s3.get_object(Bucket="lost", Key=keys[0])
    says = admin(server, "status", status=1)
    assert "data    UNAVAILABLE" in says and "10 blocks unreadable" in says
    assert "1 block unreadable" in admin(server, "where", "lost/00", status=1)
    assert names(server, "unreadable") == [f"lost/{key}" for key in keys]

    assert eventually(lambda: "stored the list of unreadable blocks blocks=10" in server.log(), SECONDS)
    s3 = server.restart().client()
    assert "data    UNAVAILABLE" in admin(server, "status", status=1)
    assert len(names(server, "unreadable")) == 10
    assert eventually(lambda: server.metrics()["shale_blocks_unreadable"] == 10, SECONDS)

    s3.delete_objects(Bucket="lost", Delete={"Objects": [{"Key": key} for key in keys]})
    assert eventually(lambda: exit_status(server) == 0, SECONDS)
