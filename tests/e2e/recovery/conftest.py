"""A cluster with several key ranges, for the tests to break."""

import pytest
from helpers.cluster import Cluster
from helpers.commands import admin
from helpers.key_ranges import BODIES, settle


@pytest.fixture
def split(tmp_path):
    """Three hosts. The ranges start at data/m/2 and data/x, and the first and the last share a block."""
    cluster = Cluster(tmp_path / "cluster", 3, 1, ["--reactors", "1"])
    try:
        cluster.start()
        host = cluster.hosts[0]
        s3 = host.client()
        s3.create_bucket(Bucket="data")
        for key, body in BODIES.items():
            s3.put_object(Bucket="data", Key=key, Body=body)
        s3.copy_object(Bucket="data", Key="y", CopySource="data/a")
        for count, key in enumerate(("m/2", "x"), 1):
            settle(host, count)
            admin(host, "ranges", "split", f"data/{key}")
        settle(host, 3)
        yield cluster, BODIES | {"y": BODIES["a"]}
    finally:
        cluster.kill9()
