"""AWS's SDK for Rust, which checks responses more strictly than the others, on Shale and on MinIO.

`./dev soak rust-sdk` builds the client of tests/sdks/rust.
"""

import subprocess

import pytest
from helpers.minio_process import KEYS, running_minio
from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY

pytestmark = [pytest.mark.full, pytest.mark.sdks]

CLIENT = ROOT / "build/sdks/rust/debug/rust_client"
EXPECTED = {
    "create again": "412 PreconditionFailed",
    "get unchanged": "304",
    "get changed": "hello",
    "get unchanged range": "304",
    "get matching range": "ell",
    "get not matching": "412 PreconditionFailed",
    "get not modified": "304",
    "get modified": "412 PreconditionFailed",
    "head unchanged": "304",
    "copy matching": "ok",
    "copy unchanged": "412 PreconditionFailed",
    "replace": "ok",
    "replace stale": "412 PreconditionFailed",
    "delete stale": "412 PreconditionFailed",
    "get replaced": "world",
    "delete": "ok",
    "get deleted": "404 NoSuchKey",
    "complete": "ok",
    "get across parts": "abc",
    "list": "copy large",
    "delete all": "ok",
    "delete bucket": "ok",
}
MINIO_DIFFERENCES = {"delete stale": "ok", "get replaced": "404 NoSuchKey"}  # it ignores If-Match in DeleteObject


def outcomes(url, access_key, secret_key):
    output = subprocess.check_output([CLIENT, url, access_key, secret_key], env={}, text=True, timeout=300)
    return dict(line.strip().split(": ", 1) for line in output.splitlines())


def test_conditional_requests_and_uploads(new_server):
    assert outcomes(new_server().start().url, ACCESS_KEY, SECRET_KEY) == EXPECTED


def test_minio_gives_the_same_results(tmp_path):
    with running_minio(tmp_path) as minio:
        assert outcomes(minio.url, *KEYS) == EXPECTED | MINIO_DIFFERENCES
