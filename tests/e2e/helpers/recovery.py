"""Destroys the metadata of hosts, recovers it, and checks which hosts serve afterwards."""

import concurrent.futures
import contextlib
import os
import shutil
import subprocess

import pytest

from helpers.cluster import SECRET
from helpers.commands import PASSPHRASE, shale_bytes
from helpers.server import BINARY
from helpers.wire import eventually

ENVIRONMENT = {"PATH": os.environ["PATH"], "SHALE_CLUSTER_SECRET": SECRET, "SHALE_BACKUP_PASSPHRASE": PASSPHRASE}
BUCKET = "recovered"
RETRIES = {"total_max_attempts": 10, "mode": "standard"}


def destroy(hosts, *names):
    for host in hosts:
        host.kill9()
        for name in names:
            shutil.rmtree(host.directories[0] / name)


def launch(*words, **variables):
    command = [BINARY, "recover", "--timeout", "120", *words]
    environment = ENVIRONMENT | variables
    return subprocess.Popen(command, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def recover(*words, status=0, **variables):
    process = launch(*words, **variables)
    said = process.communicate()[0]
    print(said)
    assert process.returncode == status, said
    return said


@contextlib.contextmanager
def starting(*hosts):
    """The hosts become ready only once they are recovered."""
    with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool, pytest.MonkeyPatch.context() as patch:
        patch.setattr("helpers.server.START_SECONDS_MAX", 200)
        started = [pool.submit(host.start) for host in hosts]
        try:
            yield
        except BaseException:
            for host in hosts:
                host.kill9()
            raise
        for one in started:
            one.result()


def force_recovery(host, *flags):
    status, out, errors = shale_bytes("meta", "recover", *flags, *host.directories)
    assert status == 0, (out, errors)
    return out.decode()


def serves(host, incarnation):
    return host.is_ready() and host.metrics().get("shale_meta_incarnation") == incarnation


def wait_until_fenced(cluster):
    assert eventually(lambda: all(host.metrics().get("shale_recovery_fenced") for host in cluster.hosts), 60)
    return cluster


def put(host, key, body):
    return host.client(retries=RETRIES).put_object(Bucket=BUCKET, Key=key, Body=body)


def get(host, key):
    """The content, or None if the object does not exist."""
    client = host.client(retries=RETRIES)
    try:
        return client.get_object(Bucket=BUCKET, Key=key)["Body"].read()
    except client.exceptions.NoSuchKey:
        return None
