#!/usr/bin/env python3
"""The rates that eight greedy clients reach under the limits of a bucket; fails if one is off by over 10%.

Run it with the Python of build/venv.
"""

import concurrent.futures
import pathlib
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers.server import Server  # noqa: E402
from helpers.wire import UNSIGNED, Connection, request  # noqa: E402

CLIENTS, SECONDS, ERROR_MAX, RETRY_SECONDS = 8, 10, 0.1, 0.01
MIB = 1 << 20
# The method, the size of the object, what is limited, and to how many per second.
CASES = ("GET", 4096, "requests", 200), ("GET", MIB, "bytes", 10 * MIB), ("PUT", MIB, "bytes", 10 * MIB)


def count_served(server: Server, method: str, path: str, body: bytes) -> int:
    served, end = 0, time.monotonic() + SECONDS
    with Connection(server) as connection:
        while time.monotonic() < end:
            response = connection.request(method, path, body=body, payload=UNSIGNED)
            if response.status == 200:
                served += 1
            else:
                assert response.code == "SlowDown", response
                time.sleep(RETRY_SECONDS)
    return served


def holds(server: Server, method: str, size: int, unit: str, limit: int) -> bool:
    bucket = f"{method.lower()}-{unit}"
    assert request(server, "PUT", bucket).status == 200
    assert request(server, "PUT", bucket, "key", body=bytes(size)).status == 200
    limits = "requests={requests}&bytes={bytes}".format(**{"requests": "none", "bytes": "none", unit: limit})
    status, text = server.admin(f"/limits?bucket={bucket}&{limits}", "POST")
    assert status == 200, text
    body, start = bytes(size if method == "PUT" else 0), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        served = sum(pool.map(lambda _: count_served(server, method, f"/{bucket}/key", body), range(CLIENTS)))
    ratio = served * (size if unit == "bytes" else 1) / (time.monotonic() - start) / limit
    print(f"{method}, {limit:,} {unit} per second: {ratio:.3f} times the limit", flush=True)
    return abs(ratio - 1) <= ERROR_MAX


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="shale-limits-") as folder:
        server = Server(f"{folder}/drive", f"{folder}/log").start()
        try:
            results = [holds(server, *case) for case in CASES]
        finally:
            server.kill9()
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
