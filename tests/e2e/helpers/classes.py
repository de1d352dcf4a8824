"""Servers with compressed objects and fast drives."""

import math
import re

from helpers.admin_api import admin, checked_call
from helpers.drives import fast_flags
from helpers.objects import read

LOG = b"".join(b"2027-01-05T10:%02d:%02d GET /index.html 200\n" % divmod(i % 3600, 60) for i in range(8000))


def classes(server):
    return {one["class"]: one for one in checked_call(server, "GET", "/classes")["classes"]}


def compressed_bytes(server, key, **more):
    """Of a new object; None if it is stored as it is."""
    s3 = server.client()
    s3.put_object(Bucket="logs", Key=key, Body=LOG, **more)
    assert read(s3, "logs", key) == LOG
    return checked_call(server, "GET", "/where", bucket="logs", key=key).get("compressed_bytes")


def with_bucket(server):
    server.start().client().create_bucket(Bucket="logs")
    return server


def saving(plain_bytes, stored_bytes):
    """What compression saves on a drive, which stores whole pages."""
    return (math.ceil(plain_bytes / 4096) - math.ceil(stored_bytes / 4096)) * 4096


def with_tiers(new_server, disks, ssds, profile):
    flags = ["--reactors", "1", "--rebalance-delay", "0", *fast_flags(ssds)]
    server = with_bucket(new_server(disks, flags))
    assert re.search(r"^fast +\d drives of .*, which no storage class uses$", admin(server, "status"), re.M)
    admin(server, "classes", "set", "HOT", profile, "--drives", "fast", "--allow-lower-parity")
    compressed_bytes(server, "cold")
    compressed_bytes(server, "hot", StorageClass="HOT")
    return server
