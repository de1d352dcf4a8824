#!/usr/bin/env python3
"""New clients and health checks beside thousands of busy connections.

usage: crowd.py [CONNECTIONS [SECONDS [BYTES]]]    (default 5000, 10 s, objects of 4096 bytes)

Starts a server on a directory of its own (SHALE_BINARY, or the release build), puts one object and runs
bench_crowd on it. Run it with the Python of build/venv.
"""

import pathlib
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers.server import Server  # noqa: E402

Server.small_segments = False  # measure the default settings


def main():
    connections = sys.argv[1] if len(sys.argv) > 1 else "5000"
    seconds = sys.argv[2] if len(sys.argv) > 2 else "10"
    size = int(sys.argv[3]) if len(sys.argv) > 3 else 4096
    with tempfile.TemporaryDirectory(prefix="shale-crowd-") as folder:
        drive = pathlib.Path(folder) / "drive"
        drive.mkdir()
        server = Server(drive, pathlib.Path(folder) / "log", ["--source-connections", "100000"]).start()
        try:
            s3 = server.client()
            s3.create_bucket(Bucket="crowd")
            s3.put_object(Bucket="crowd", Key="k", Body=b"x" * size)
            url = s3.generate_presigned_url("get_object", {"Bucket": "crowd", "Key": "k"}, 3600)
            s3_address = f"127.0.0.1:{server.port}"
            admin_address = f"127.0.0.1:{server.admin_port}"
            target = url.removeprefix(f"http://{s3_address}")
            bench = ROOT / "build/release/tests/bench/bench_crowd"
            print(f"resident before: {server.status_kib('VmRSS') >> 10} MiB")
            subprocess.run([bench, s3_address, target, admin_address, connections, seconds], check=True)
            print(f"resident after: {server.status_kib('VmRSS') >> 10} MiB", flush=True)
        finally:
            server.kill9()


if __name__ == "__main__":
    main()
