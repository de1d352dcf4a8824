#!/usr/bin/env python3
"""Seeks of six modelled hard disks with ext4 while one of them is rebuilt, for each MiB that it gets back.

usage: rebuild_seeks.py [OBJECTS [KIB]]    (default: 12000 objects of 128 KiB)

The count covers the middle half of the rebuild, because its start and end cost the same for any amount of data. The
days are calculated from the time that the busiest disk works. It needs what hard_disk.py needs.
"""

import contextlib
import dataclasses
import pathlib
import sys
import tempfile
import time

import hard_disk
import repair

DRIVES, DATA_SHARDS = 6, 4
WAIT_SECONDS_MAX = 600


@dataclasses.dataclass
class Reading:
    blocks: float
    seeks: list[int]
    busy_seconds: list[float]


def read_at(server: repair.Server, meters: list[hard_disk.Meter], blocks: float) -> Reading:
    until = time.monotonic() + WAIT_SECONDS_MAX
    while (done := server.metrics()["shale_repair_blocks_total"]) < blocks:
        assert time.monotonic() < until, "the rebuild is too slow"
        time.sleep(0.1)
    return Reading(done, [meter.seeks for meter in meters], [meter.busy_seconds for meter in meters])


def measure(
    server: repair.Server, drives: list[pathlib.Path], meters: list[hard_disk.Meter], objects: int, kib: int
) -> None:
    for meter in meters:
        meter.is_instant = True
    server.start()
    repair.fill(server, objects, kib << 10)
    for drive, meter in zip(drives, meters, strict=True):
        hard_disk.drop_cached_objects(drive)
        meter.is_instant = False
    before = repair.begin_rebuild(server, drives[-1])
    first, last = (read_at(server, meters, before + objects * part) for part in (0.25, 0.75))
    mib = (last.blocks - first.blocks) * kib / DATA_SHARDS / 1024
    seeks = [(b - a) / mib for a, b in zip(first.seeks, last.seeks, strict=True)]
    busy = [(b - a) / mib for a, b in zip(first.busy_seconds, last.busy_seconds, strict=True)]
    print(f"{sum(seeks):.1f} seeks per MiB; by drive, with the rebuilt one last:", *(f"{one:.1f}" for one in seeks))
    print(
        f"{max(busy) * 20e12 / (1 << 20) / 86400:.1f} days for 20 TB; ms per MiB:",
        *(f"{1000 * one:.0f}" for one in busy),
    )


def main() -> None:
    objects = int(sys.argv[1]) if len(sys.argv) > 1 else 12000
    kib = int(sys.argv[2]) if len(sys.argv) > 2 else 128
    with tempfile.TemporaryDirectory(prefix="shale-seeks-") as folder, contextlib.ExitStack() as stack:
        mounts = [pathlib.Path(folder, f"d{number}") for number in range(DRIVES)]
        for mount in mounts:
            mount.mkdir()
        meters = [stack.enter_context(hard_disk.mounted(mount, evicts=False)) for mount in mounts]
        drives = [mount / "shale" for mount in mounts]
        server = repair.Server(drives, pathlib.Path(folder, "log"))
        stack.callback(server.kill9)
        measure(server, drives, meters, objects, kib)


if __name__ == "__main__":
    main()
