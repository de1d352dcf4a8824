"""AWS CLI 2, rclone and pyarrow finish their work under rate limits, with no settings but endpoint and keys."""

import contextlib
import filecmp
import random
import subprocess
import time

import pytest
from access_site import Site, allow
from programs import program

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


@pytest.mark.parametrize("workload", WORKLOADS)
@pytest.mark.parametrize("client", CLIENTS)
def test_uploads_and_downloads_finish_without_a_retry(new_server, tmp_path, client, workload):
    sizes, (prefix, command) = WORKLOADS[workload], CLIENTS[client]
    source, target, names = tmp_path / "source", tmp_path / "target", [str(n) for n in range(len(sizes))]
    source.mkdir()
    target.mkdir()
    for name, size in zip(names, sizes, strict=True):
        (source / name).write_bytes(random.Random(name).randbytes(size))
    host = new_server().start()
    with contextlib.closing(Site([host])) as site:
        bucket, user = site.bucket(), site.user(allow("*"))
        limits = f"requests={REQUESTS_PER_SECOND}&bytes={BYTES_PER_SECOND}"
        assert site.admin(f"/limits?user={user.name}&{limits}")[0] == 200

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
    metrics = host.metrics()
    assert metrics['shale_http_answers_total{server="s3",class="5xx"}'] == 0
    assert metrics['shale_http_requests_aborted_total{server="s3"}'] == 0
    assert metrics['shale_http_received_bytes_total{server="s3"}'] < sum(sizes) + MIB
