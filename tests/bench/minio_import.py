#!/usr/bin/env python3
"""`shale import --minio-drives` against the import over the network, from the same MinIO into a new server.

Fails if reading the drives is slower, or if its memory grows with the number of objects. All keys are in one
directory. Needs the programs of `./dev soak apps`; run it with the Python of build/venv.
"""

import argparse
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers.importing import start_import, total  # noqa: E402
from helpers.minio_process import KEYS, running_minio  # noqa: E402
from helpers.server import Server  # noqa: E402

Server.small_segments = False  # measure the default settings

SMALL_BYTES, LARGE_BYTES = 4 << 10, 16 << 20
GROWTH_MAX = 1.2
ROUNDS = 3  # the median counts


def measure(folder: pathlib.Path, count: int, *words: str) -> tuple[float, float]:
    """The seconds and the peak MiB of one import."""
    server = Server(folder / "shale", folder / "shale.log").start()
    try:
        os.sync()  # earlier writes must not count
        begun, peak_kib = time.monotonic(), 0
        with start_import(words[0], server, *words[1:], keys=KEYS) as process:
            while process.poll() is None:
                with contextlib.suppress(OSError):
                    status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
                    peak_kib = max([peak_kib, *map(int, re.findall(r"VmHWM:\s+(\d+)", status))])
                time.sleep(0.02)
            seconds, output = time.monotonic() - begun, process.communicate()[0]
        assert process.returncode == 0 and total(output, "versions copied") == count, output
        return seconds, peak_kib / 1024
    finally:
        server.kill9()
        shutil.rmtree(folder / "shale")


def compare(drive_count: int, count: int, size: int) -> tuple[bool, float]:
    """Whether the drives were at least as fast, and the peak MiB of their import."""
    pools = ["d1" if drive_count == 1 else f"d{{1...{drive_count}}}"]
    with tempfile.TemporaryDirectory(prefix="shale-import-") as name:
        folder = pathlib.Path(name)
        (folder / "files").mkdir()
        for number in range(count):
            (folder / "files" / str(number)).write_bytes(os.urandom(size))
        with running_minio(folder, pools, MINIO_KMS_SECRET_KEY=None) as minio:
            minio.s3.create_bucket(Bucket="bench")
            minio.mc("mirror", "files", "old/bench", timeout=None, stdout=subprocess.DEVNULL)
        network_runs, drive_runs = [], []
        for _ in range(ROUNDS):
            with running_minio(folder, pools, MINIO_KMS_SECRET_KEY=None) as minio:
                network_runs.append(measure(folder, count, minio.url, "--final"))
            drive_runs.append(measure(folder, count, "--minio-drives", str(folder / pools[0])))
    network, drives = (sorted(runs)[ROUNDS // 2] for runs in (network_runs, drive_runs))
    print(
        f"{count} objects of {size >> 10} KiB: network {network[0]:.1f} s and {network[1]:.0f} MiB, "
        f"drives {drives[0]:.1f} s and {drives[1]:.0f} MiB",
        flush=True,
    )
    return drives[0] <= network[0], drives[1]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, nargs=2, default=[10_000, 100_000], metavar=("FEW", "MANY"))
    parser.add_argument("--large", type=int, default=64, help="number of objects of 16 MiB")
    parser.add_argument("--drives", type=int, default=1, help="of MinIO")
    options = parser.parse_args()
    if min(*options.objects, options.large, options.drives) < 1:
        parser.error("expected numbers from 1 up")
    few, many = (compare(options.drives, count, SMALL_BYTES) for count in options.objects)
    large = compare(options.drives, options.large, LARGE_BYTES)
    return 0 if few[0] and many[0] and large[0] and many[1] <= few[1] * GROWTH_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
