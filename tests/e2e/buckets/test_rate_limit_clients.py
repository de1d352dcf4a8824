"""AWS CLI 2, rclone and pyarrow finish their work under rate limits, with no settings but endpoint and keys."""

import contextlib
import filecmp
import random
import subprocess
import time

import pytest
from helpers.access_site import Site, allow
from helpers.programs import program
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.apps]

MIB = 1 << 20
REQUESTS_PER_SECOND, BYTES_PER_SECOND = 20, MIB
# Each client transfers several files or parts at once. The large files have more than one part.
WORKLOADS = {"small": [1000] * 200, "large": [21 * MIB, 11 * MIB, 3 * MIB]}
PYARROW = """
import sys, pyarrow.fs
endpoint, *paths = sys.argv[1:]
s3, local = pyarrow.fs.S3FileSystem(endpoint_override=endpoint), pyarrow.fs.LocalFileSystem()
source, target = (local if path.startswith("/") else s3 for path in paths)
pyarrow.fs.copy_files(*paths, source_filesystem=source, destination_filesystem=target)
"""
# The prefix of a bucket's name, and the command that copies a folder.
CLIENTS = {
    "aws": ("s3://", lambda url: [program("aws"), "--endpoint-url", url, "s3", "sync"]),
    "rclone": ("shale:", lambda url: [program("rclone"), "copy"]),
    "pyarrow": ("", lambda url: [program("python"), "-c", PYARROW, url]),
}


def environment_of(host, user, home):
    remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": host.url, "ENV_AUTH": "true"}
    return {f"RCLONE_CONFIG_SHALE_{name}": value for name, value in remote.items()} | {
        "HOME": str(home),
        "AWS_ACCESS_KEY_ID": user.access_key,
        "AWS_SECRET_ACCESS_KEY": user.secret_key,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
    }


def folder_of(path, sizes):
    path.mkdir()
    for number, size in enumerate(sizes):
        (path / str(number)).write_bytes(random.Random(number).randbytes(size))
    return path


def limited_user(host):
    with contextlib.closing(Site([host])) as site:
        bucket, user = site.bucket(), site.user(allow("*"))
        limits = f"requests={REQUESTS_PER_SECOND}&bytes={BYTES_PER_SECOND}"
        assert site.admin(f"/limits?user={user.name}&{limits}")[0] == 200
    return user, bucket


def assert_no_retry(host, sizes):
    metrics = host.metrics()
    assert metrics['shale_http_answers_total{server="s3",class="5xx"}'] == 0
    assert metrics['shale_http_requests_aborted_total{server="s3"}'] == 0
    assert metrics['shale_http_received_bytes_total{server="s3"}'] < sum(sizes) + MIB


@pytest.mark.parametrize("workload", WORKLOADS)
@pytest.mark.parametrize("client", CLIENTS)
def test_uploads_and_downloads_finish_without_a_retry(new_server, tmp_path, client, workload):
    sizes, (prefix, command) = WORKLOADS[workload], CLIENTS[client]
    source, target = folder_of(tmp_path / "source", sizes), folder_of(tmp_path / "target", [])
    names, host = [str(n) for n in range(len(sizes))], new_server().start()
    user, bucket = limited_user(host)

    for paths in ((source, f"{prefix}{bucket}/folder"), (f"{prefix}{bucket}/folder", target)):
        start = time.monotonic()
        done = subprocess.run(
            [*command(host.url), *paths],
            env=environment_of(host, user, tmp_path),
            capture_output=True,
            timeout=300,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        assert time.monotonic() - start > max(len(sizes) / REQUESTS_PER_SECOND, sum(sizes) / BYTES_PER_SECOND) - 1
    assert filecmp.cmpfiles(source, target, names, shallow=False)[0] == names
    assert_no_retry(host, sizes)


def test_pyarrow_uploads_beside_the_small_uploads_of_another_client(new_server, tmp_path):
    def upload(client, sizes):
        prefix, command = CLIENTS[client]
        paths = folder_of(tmp_path / client, sizes), f"{prefix}{bucket}/{client}"
        process = stack.enter_context(
            subprocess.Popen([*command(host.url), *paths], env=environment_of(host, user, tmp_path))
        )
        stack.callback(process.kill)
        return process

    host, small, large = new_server().start(), [2_000_000] * 20, [12 * MIB]
    user, bucket = limited_user(host)
    with contextlib.ExitStack() as stack:
        aws = upload("aws", small)
        assert eventually(lambda: host.metrics()["shale_s3_requests_active"] >= 10, 60)
        assert (upload("pyarrow", large).wait(300), aws.wait(300)) == (0, 0)
    assert host.client().head_object(Bucket=bucket, Key="pyarrow/0")["ContentLength"] == large[0]
    assert_no_retry(host, small + large)
