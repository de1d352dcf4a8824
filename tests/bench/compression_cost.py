#!/usr/bin/env python3
"""What compression saves and costs: Shale with and without it, and MinIO with it, on six drives at 4+2.

Each file is one kind of data. It is cut into objects of 8 MiB, which are repeated until they add up to 128 MiB. One
connection writes them, reads them, and reads random ranges of 4 KiB. The times are the server's processor time, as
medians of alternating runs. The space is that of the blocks written in the drives' files. Random data comes last.
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import random
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from processes import processor_seconds

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers.minio_process import running_minio  # noqa: E402
from helpers.server import Server  # noqa: E402

MIB = 1 << 20
OBJECT_BYTES, KIND_BYTES, RANGE_BYTES = 8 * MIB, 128 * MIB, 4096
RANGE_COUNT, PAGE_BYTES = 200, 4096
STORES = ("Shale", "Shale without compression", "MinIO")
MINIO_SETTINGS = {
    "MINIO_STORAGE_CLASS_STANDARD": "EC:2",
    "MINIO_COMPRESSION_ENABLE": "on",
    "MINIO_COMPRESSION_EXTENSIONS": ".data",
    "MINIO_KMS_SECRET_KEY": None,
}


class Result(NamedTuple):
    space: float  # per byte
    put_ms: float  # per MiB
    get_ms: float  # per MiB
    range_ms: float  # per request


@contextlib.contextmanager
def serving(store: str, folder: pathlib.Path) -> Iterator[tuple[Any, int]]:
    """Yields a client and the process id."""
    if store == "MinIO":
        with running_minio(folder, ("drive{1...6}",), **MINIO_SETTINGS) as minio:
            yield minio.s3, minio.process.pid
        return
    flags = ["--compression", "on" if store == "Shale" else "off"]
    server = Server([folder / f"drive{number}" for number in range(6)], folder / "log", flags).start()
    try:
        yield server.client(), server.pid
    finally:
        server.kill9()


def written_bytes(path: pathlib.Path) -> int:
    """Shale allocates its files in advance. That space is still free, and counts as a hole."""
    if path.is_dir():
        return path.stat().st_blocks * 512
    total = end = 0
    with open(path, "rb") as file, contextlib.suppress(OSError):  # no more data
        while True:
            start = os.lseek(file.fileno(), end, os.SEEK_DATA)
            end = os.lseek(file.fileno(), start, os.SEEK_HOLE)
            total += -(-(end - start) // PAGE_BYTES) * PAGE_BYTES
    return total


def stored_bytes(folder: pathlib.Path) -> int:
    """Without Shale's metadata logs, which are zeroed in advance, and MinIO's temporary files."""
    return sum(written_bytes(path) for path in folder.glob("drive*/**/*") if not {"meta", ".minio.sys"} & {*path.parts})


def measure(s3: Any, pid: int, folder: pathlib.Path, bucket: str, data: bytes) -> Result:
    pieces = itertools.cycle(data[at : at + OBJECT_BYTES] for at in range(0, len(data), OBJECT_BYTES))
    objects: dict[str, bytes] = {}
    while (total := sum(map(len, objects.values()))) < KIND_BYTES:
        objects[f"{len(objects)}.data"] = next(pieces)
    choice = random.Random(1)

    def put() -> None:
        for key, body in objects.items():
            s3.put_object(Bucket=bucket, Key=key, Body=body)

    def get() -> None:
        for key, body in objects.items():
            assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == body

    def get_ranges() -> None:
        for key in choice.choices(list(objects), k=RANGE_COUNT):
            at = choice.randrange(len(objects[key]))
            found = s3.get_object(Bucket=bucket, Key=key, Range=f"bytes={at}-{at + RANGE_BYTES - 1}")["Body"].read()
            assert found == objects[key][at : at + RANGE_BYTES]

    def timed(step: Callable[[], None]) -> float:
        before = processor_seconds(pid)
        step()
        return 1000 * (processor_seconds(pid) - before)

    s3.create_bucket(Bucket=bucket)
    before = stored_bytes(folder)
    times = timed(put) * MIB / total, timed(get) * MIB / total, timed(get_ranges) / RANGE_COUNT
    return Result((stored_bytes(folder) - before) / total, *times)


def run(store: str, kinds: dict[str, bytes]) -> dict[str, Result]:
    with tempfile.TemporaryDirectory(prefix="shale-compression-") as name, serving(store, pathlib.Path(name)) as server:
        measure(*server, pathlib.Path(name), "warm-up", kinds["random"])
        return {kind: measure(*server, pathlib.Path(name), f"kind-{n}", kinds[kind]) for n, kind in enumerate(kinds)}


def combine(how: Callable[[Any], float], results: list[Result]) -> Result:
    return Result(*map(how, zip(*results, strict=True)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="+", type=pathlib.Path)
    parser.add_argument("--runs", type=int, default=3)
    arguments = parser.parse_args()
    kinds = {str(path): path.read_bytes() for path in arguments.files}
    kinds["random"] = random.Random(1).randbytes(OBJECT_BYTES)
    runs = [{store: run(store, kinds) for store in STORES} for _ in range(arguments.runs)]
    print("| Data | Store | Disk bytes per byte | PUT, ms per MiB | GET, ms per MiB | Range, ms |")
    print("|---" * 6 + "|")
    for store in STORES:
        rows = {kind: combine(statistics.median, [one[store][kind] for one in runs]) for kind in kinds}
        rows["mean of the files"] = combine(statistics.mean, [rows[str(path)] for path in arguments.files])
        for kind, result in rows.items():
            print(f"| {kind} | {store} |", *(f"{value:.2f} |" for value in result))


if __name__ == "__main__":
    main()
