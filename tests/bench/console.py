#!/usr/bin/env python3
"""The web console at scale: the first page of a large bucket, and the browser's memory during a large upload.

usage: console.py [KEYS [GIB]]    (default 1,000,000 keys and 5 GiB)

Starts a server in a temporary directory, which needs room for the upload. Run it with the Python of build/venv.
"""

import json
import pathlib
import re
import socket
import statistics
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

from helpers.console_page import PRELUDE, ConsolePage
from helpers.server import Server

CONNECTIONS = 100
SMALL_KEYS = 200
ROUNDS = 21

# From the change of the URL to the frame after the rows were added.
OPEN_BUCKET = f"""{PRELUDE}
location.hash = '#/check';
await until(() => document.querySelector('form') && !document.querySelector('table'));
const start = performance.now();
location.hash = '#/buckets/' + arguments[0];
await new Promise(done => new MutationObserver((_, observer) => {{
    if (names().length === 100) done(observer.disconnect());
}}).observe(document.body, {{childList: true, subtree: true}}));
await new Promise(requestAnimationFrame);
return performance.now() - start;
"""


def fill(server: Server, bucket: str, count: int) -> None:
    """With anonymous requests, because signing would take longer than storing."""
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    s3 = server.client()
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))
    connections = [socket.create_connection((server.address, server.port), 120) for _ in range(CONNECTIONS)]
    for first in range(0, count, CONNECTIONS):
        for number, connection in enumerate(connections, first):
            head = f"PUT /{bucket}/{number:08} HTTP/1.1\r\nHost: {server.address}\r\nContent-Length: 0\r\n\r\n"
            connection.sendall(head.encode())
        for connection in connections:
            response = connection.recv(4096)
            assert response.startswith(b"HTTP/1.1 200") and response.endswith(b"\r\n\r\n"), response
    for connection in connections:
        connection.close()


def anonymous_mib(pid: int) -> float:
    """Of a process and its descendants. Unlike resident memory, it leaves out the page cache."""
    try:
        process = pathlib.Path(f"/proc/{pid}")
        sizes = re.findall(r"^Rss(?:Anon|Shmem):\s+(\d+)", (process / "status").read_text(), re.M)
        children = [int(one) for path in process.glob("task/*/children") for one in path.read_text().split()]
    except OSError:
        return 0
    return sum(map(int, sizes)) / 1024 + sum(map(anonymous_mib, children))


def first_page(server: Server, page: ConsolePage, keys: int) -> None:
    counts = {"small": SMALL_KEYS, "large": keys}
    for bucket, count in counts.items():
        fill(server, bucket, count)
    rounds = [[page.run(OPEN_BUCKET, bucket) for bucket in counts] for _ in range(ROUNDS)]
    small, large = map(statistics.median, zip(*rounds, strict=True))
    print(f"first page: {small:.0f} ms with {SMALL_KEYS} keys, {large:.0f} ms with {keys}: {large / small:.2f}x")


def upload_memory(server: Server, page: ConsolePage, path: pathlib.Path, size: int) -> None:
    with open(path, "wb") as file:
        file.truncate(size)
    server.client().create_bucket(Bucket="upload")
    page.go("buckets", "upload")
    page.shows("Drop files")
    before = anonymous_mib(page.driver.pid)
    page.upload(path)
    peaks: dict[int, float] = {}
    progress = "return document.querySelector('.uploads-total progress')?.position"
    page.shows("Uploading")
    while (done := page.run(progress)) is not None:
        assert not page.run("return document.querySelector('[data-state=failed]')"), "the upload failed"
        fifth = min(int(done * 5), 4)
        peaks[fifth] = max(peaks.get(fifth, 0), anonymous_mib(page.driver.pid))
        time.sleep(0.5)
    assert server.client().head_object(Bucket="upload", Key=path.name)["ContentLength"] == size
    during = ", ".join(f"{peak:.0f}" for peak in peaks.values())
    print(f"browser memory: {before:.0f} MiB before; peak in each fifth of {size >> 20} MiB: {during}")


def main() -> None:
    keys = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    gib = float(sys.argv[2]) if len(sys.argv) > 2 else 5
    with tempfile.TemporaryDirectory(prefix="shale-console-") as name:
        folder = pathlib.Path(name)
        (folder / "drive").mkdir()
        page = ConsolePage(folder)
        server = Server(folder / "drive", folder / "log")
        try:
            page.load(server.start().admin_port)
            page.sign_in()
            first_page(server, page, keys)
            upload_memory(server, page, folder / "file", int(gib * (1 << 30)))
        finally:
            page.close()
            server.kill9()


if __name__ == "__main__":
    main()
