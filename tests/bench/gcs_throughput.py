#!/usr/bin/env python3
"""The Google Cloud Storage API beside S3: the throughput with objects of 16 MiB.

One plain HTTP client drives both protocols of one server. The script prints the elapsed time and the server's processor
time, and fails if the goal is missed. Run it with the Python of build/venv, on a machine that does nothing else.
"""

import pathlib
import statistics
import sys
import tempfile
from collections.abc import Callable

from protocols import BODY, RUNS, THROUGHPUT_GOAL, TRANSFERS, harness, measure

# isort: split
from helpers import gcs
from helpers.access_site import allow, document
from helpers.webhdfs import LISTENER, WebHdfs


def compare(server: harness.Server, name: str, through_s3: Callable[[], int], through_gcs: Callable[[], int]) -> float:
    """Both functions return a status. Returns the share of S3's throughput."""

    def cost(transfer: Callable[[], int]) -> tuple[float, float]:
        def repeat() -> None:
            assert all(transfer() == 200 for _ in range(TRANSFERS))

        return measure(server, repeat)

    runs = [(*cost(through_s3), *cost(through_gcs)) for _ in range(RUNS)]
    a, b, c, d = map(statistics.median, zip(*runs, strict=True))
    print(f"{name:10} S3 {a:.3f} s ({b:.2f} s of processor), GCS {c:.3f} s ({d:.2f} s): {a / c:.0%}")
    return a / c


def run(server: harness.Server) -> list[float]:
    """The object is public, so that the client spends no time on S3 signatures."""
    client, plain, url = gcs.Client.with_secret(server), WebHdfs(server), f"{server.url}/bench/large"
    server.client().create_bucket(Bucket="bench")
    policy = document(allow("GetObject PutObject", "bench/large", Principal="*"))
    server.client().put_bucket_policy(Bucket="bench", Policy=policy)
    parts = b'--boundary\r\n\r\n{"name": "large"}\r\n--boundary\r\n\r\n' + BODY + b"\r\n--boundary--"
    related, target = {"Content-Type": "multipart/related; boundary=boundary"}, "/upload" + gcs.path_of("bench")
    writes = {
        "media": lambda: client.put("bench", "large", BODY).status,
        "multipart": lambda: client.call("POST", target, parts, related, uploadType="multipart").status,
        "resumable": lambda: client.call("PUT", client.begin("bench", "large"), BODY).status,
    }
    shares = [compare(server, name, lambda: plain.send("PUT", url, BODY).status, one) for name, one in writes.items()]
    read = compare(
        server, "download", lambda: plain.send("GET", url).status, lambda: client.call("GET", "/bench/large").status
    )
    return [*shares, read]


def main() -> int:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        server = harness.Server(folder / "drive", folder / "log", [*gcs.LISTENER, *LISTENER]).start()
        try:
            return 0 if min(run(server)) >= THROUGHPUT_GOAL else 1
        finally:
            server.kill9()


if __name__ == "__main__":
    sys.exit(main())
