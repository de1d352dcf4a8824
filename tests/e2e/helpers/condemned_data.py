"""Drives on which release 0.14.0 has marked intact records as damaged, for test_condemned_records.py.

    SHALE_BINARY=/path/to/0.14.0/shale PYTHONPATH=tests/e2e python -m helpers.condemned_data

makes tests/data/upgrade/version-14-condemned-N.tar.xz, with N drives.
"""

import hashlib
import os
import time

from helpers.upgrade_data import make, pattern
from helpers.wire import eventually

BUCKET = "padded"
DRIVE_COUNTS = [1, 2, 6]
UNIT = 256 << 10
ZEROS = 16 << 10
INDEX_FLUSH_SECONDS = 65


def padded(seed):
    """Each shard of it ends in zeros, with up to four data shards."""
    return b"".join(pattern(seed + 100 * unit, UNIT - ZEROS) + bytes(ZEROS) for unit in range(4))


def fill(s3):
    s3.create_bucket(Bucket=BUCKET)
    for seed in range(5):
        s3.put_object(Bucket=BUCKET, Key=f"{seed}.tar", Body=padded(seed))


def hashes(s3):
    keys = [one["Key"] for one in s3.list_objects_v2(Bucket=BUCKET)["Contents"]]
    return {key: hashlib.sha256(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read()).hexdigest() for key in keys}


def crash_and_record_the_loss(server):
    time.sleep(INDEX_FLUSH_SECONDS)
    server.kill9()
    server.start()
    assert eventually(lambda: "stored the list of unreadable blocks blocks=5" in server.log(), 60)
    server.stop()


if __name__ == "__main__":
    os.environ["MINIO_COMPRESSION_ENABLE"] = "off"  # the bodies compress, so that the archives are small
    for count in DRIVE_COUNTS:
        make(f"version-14-condemned-{count}", count, crash_and_record_the_loss, fill, hashes)
