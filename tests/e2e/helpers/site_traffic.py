"""A pair of sites whose traffic is counted."""

import contextlib

from helpers import sites
from helpers.encryption import key_of
from helpers.replicating import assert_same, await_drained, links, new_bucket, replication
from helpers.sites import wait
from helpers.slow_line import SlowLine
from helpers.units import KIB


def sent_bytes(host):
    lines = host.admin("/metrics")[1].splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("shale_replication_sent_bytes_total"))


class Pair:
    """A primary that reaches its standby through a line."""

    def __init__(self, primary, standby):
        self.primary, self.standby, self.line = primary, standby, SlowLine(standby)
        self.s3 = primary.client()
        trust = ["--target-ca", standby.ca, "--own-ca", primary.ca] if standby.ca else []
        sites.add(primary, self.line, *trust)

    def close(self):
        self.line.close()

    def new_bucket(self):
        bucket = new_bucket(self.primary)
        wait(lambda: links(self.primary, bucket), self.primary)
        await_drained(self.primary, bucket)
        return bucket

    def append(self, bucket, key, body, mode="none"):
        named = {"Bucket": bucket, "Key": key} | key_of(mode)
        self.s3.put_object(**named, Body=body, WriteOffsetBytes=self.s3.head_object(**named)["ContentLength"])

    def assert_same(self, bucket, mode="none"):
        await_drained(self.primary, bucket)
        assert_same(self.primary, bucket, self.standby, customer_key=lambda _: key_of(mode))

    @contextlib.contextmanager
    def sending(self, bucket, data_bytes):
        """Exactly so much data, and little else on the line."""
        await_drained(self.primary, bucket)
        carried, sent = self.line.carried, sent_bytes(self.primary)
        yield
        await_drained(self.primary, bucket)
        assert sent_bytes(self.primary) - sent == data_bytes
        assert self.line.carried - carried < data_bytes + 512 * KIB

    @contextlib.contextmanager
    def paused(self, bucket):
        replication(self.primary, "set", bucket, "--pause")
        yield
        replication(self.primary, "set", bucket, "--resume")
