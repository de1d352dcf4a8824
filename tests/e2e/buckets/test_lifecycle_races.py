"""What a client changes during a lifecycle pass is respected: an object that is readable after the change stays."""

import concurrent.futures

import botocore.exceptions
import pytest
from helpers.cluster import Cluster
from helpers.server import Server
from helpers.wire import eventually

FLAGS = ["--lifecycle-day", "1"]
DECOYS = 225  # with the targets and all delete markers, one page of the pass
TARGETS = 8
SECONDS_MAX = 60
TAG = {"Key": "expire", "Value": "yes"}
NONCURRENT = {"NoncurrentVersionExpiration": {"NoncurrentDays": 1}}


@pytest.fixture(scope="module", params=[1, pytest.param(3, marks=pytest.mark.full)], ids=["one-host", "three-hosts"])
def s3(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("races")
    if request.param == 1:
        service = Server(folder / "drive", folder / "server.log", FLAGS).start()
        yield service.client()
    else:
        service = Cluster(folder, 3, 1, FLAGS).start()
        yield service.hosts[-1].client()
    service.kill9()


def exists(s3, bucket, key, version):
    try:
        s3.head_object(Bucket=bucket, Key=key, VersionId=version)
    except botocore.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] == "404"
        return False
    return True


def put_rule(s3, bucket, prefix):
    rule = {"Status": "Enabled", "Filter": {"And": {"Prefix": prefix, "Tags": [TAG]}}} | NONCURRENT
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})


def restore(s3, bucket, key, version, marker):
    s3.delete_object(Bucket=bucket, Key=key, VersionId=marker)


def delete_rules(s3, bucket, key, version, marker):
    s3.delete_bucket_lifecycle(Bucket=bucket)


def narrow_rules(s3, bucket, key, version, marker):
    put_rule(s3, bucket, "a/")


def write_deleted(s3, bucket, keys):
    """{key: (version, marker)}"""

    def put(key):
        return s3.put_object(Bucket=bucket, Key=key, Body=b"x", Tagging="expire=yes")["VersionId"]

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        versions = dict(zip(keys, pool.map(put, keys), strict=True))
    deleted = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})["Deleted"]
    return {one["Key"]: (versions[one["Key"]], one["DeleteMarkerVersionId"]) for one in deleted}


def wait_until_expired(s3, bucket, prefix):
    """Shows that a pass has come and gone, without a fixed wait."""
    written = write_deleted(s3, bucket, [prefix + "probe"])
    put_rule(s3, bucket, prefix)
    assert eventually(lambda: not exists(s3, bucket, prefix + "probe", written[prefix + "probe"][0]), SECONDS_MAX)


@pytest.mark.parametrize("change", [restore, delete_rules, narrow_rules])
def test_a_version_that_survives_the_change_is_not_deleted_later(s3, change):
    bucket = change.__name__.replace("_", "-")
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    decoys = [f"a/{number:03}" for number in range(DECOYS)]
    targets = [f"b/{number}" for number in range(TARGETS)]
    written = write_deleted(s3, bucket, decoys + targets)
    wait_until_expired(s3, bucket, "y/")  # everything written before the probe is due now

    put_rule(s3, bucket, "")
    assert eventually(lambda: not exists(s3, bucket, decoys[0], written[decoys[0]][0]), SECONDS_MAX, step=0.001)
    for key in targets:
        change(s3, bucket, key, *written[key])
    survivors = [key for key in targets if exists(s3, bucket, key, written[key][0])]

    if change is restore:
        assert eventually(lambda: not exists(s3, bucket, decoys[-1], written[decoys[-1]][0]), SECONDS_MAX)
    wait_until_expired(s3, bucket, "z/")
    assert [key for key in targets if exists(s3, bucket, key, written[key][0])] == survivors
