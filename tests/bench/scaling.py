#!/usr/bin/env python3
"""The cost of each request in a small store, and in one with 20 times the users, buckets, parts, versions and keys.

The server runs under callgrind with its periodic work suspended. Each call of the metadata counts as a round trip,
which it is on a host without a replica. Exits with 1 if a cost grows over three times for the same answer. A longer
answer, or a total, may take more instructions in proportion to its items, but no round trip for each.
`./dev full scaling` runs it.
"""

import argparse
import concurrent.futures
import dataclasses
import pathlib
import re
import sys
import tempfile
import time

from callgrind import Callgrind
from cost import ROOT, harness
from scaling_cases import CASES, S3_OMITTED, TOTALS, Case
from scaling_store import Store

SCALE, GROWTH_MAX = 20, 3
ROUND_TRIPS = ("meta_group_query", "meta_group_propose")
SETTLE_SECONDS = 20  # for the background work that follows a start, which visits every bucket
ANSWER_BYTES_MIN = 1024  # below it, the length of an answer says nothing about its items


@dataclasses.dataclass
class Cost:
    instructions: int
    round_trips: int
    answer_size: int  # in bytes; for a total, in proportion to its items


class CountedStore(Store):
    def begin(self) -> None:
        self.server.start()
        self.fill()
        self.server.stop()
        self.counter = Callgrind(self.server, self.folder)
        self.server.start()
        time.sleep(SETTLE_SECONDS)
        self.counter.begin()

    def measure(self, case: Case, warms_up: bool) -> Cost:
        if warms_up:
            case.prepare(self)()
        call = case.prepare(self)
        self.counter.zero()
        answer = call()
        profile = self.counter.dump()
        trips = sum(count for (_, callee), count in profile.calls.items() if callee in ROUND_TRIPS)
        size = ANSWER_BYTES_MIN * self.scale if case.name in TOTALS else len(answer)
        return Cost(profile.instructions, trips, size)


def answer_growth(small: Cost, large: Cost) -> float:
    return max(large.answer_size / max(small.answer_size, ANSWER_BYTES_MIN), 1)


def growth(small: Cost, large: Cost) -> float:
    return large.instructions / small.instructions / answer_growth(small, large)


def holds(small: Cost, large: Cost) -> bool:
    return growth(small, large) <= GROWTH_MAX and large.round_trips <= GROWTH_MAX * max(small.round_trips, 2)


def passes(pool: concurrent.futures.Executor, stores: list[CountedStore], case: Case) -> bool:
    """Stray work can only add to a cost, so a case that fails is measured once more."""
    small, large = pool.map(lambda store: store.measure(case, warms_up=True), stores)
    if not holds(small, large):
        large = stores[-1].measure(case, warms_up=False)
    assert case.name != "GetObject" or small.round_trips > 0, "cannot count round trips"
    figures = f"{small.instructions:13,} {growth(small, large):6.2f} {small.round_trips:6} {large.round_trips:6}"
    name = case.name if holds(small, large) else f"FAILED {case.name}"
    print(f"{name:72} {figures} {answer_growth(small, large):6.1f}", flush=True)
    return holds(small, large)


def operations_without_a_case() -> set[str]:
    names = dict(re.findall(r'X\((S3_OP_\w+), "(\w+)"', (ROOT / "gateway/s3/include/s3/operation.h").read_text()))
    served = {names[one] for one in re.findall(r"\[(S3_OP_\w+)\] = \{\.run", (ROOT / "gateway/dispatch.c").read_text())}
    assert "PutObject" in served, "cannot read the table of operations"
    return served - S3_OMITTED - {case.name.split(",")[0] for case in CASES}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default="", metavar="REGEX", help="run the cases whose names match")
    parser.add_argument("--keep", type=pathlib.Path, help="a directory for the profiles, for callgrind_annotate")
    arguments = parser.parse_args()
    if missing := operations_without_a_case():
        sys.exit(f"FAILED: scaling_cases.py has no case for {', '.join(sorted(missing))}")
    cases = [case for case in CASES if re.search(arguments.only, case.name)]
    harness.Server.small_segments = False
    harness.START_SECONDS_MAX = 300
    print(f"{'':72} {'instructions':>13} {'growth':>6} {'round trips':>13} {'answer':>6}")
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as scratch, concurrent.futures.ThreadPoolExecutor() as pool:
        folder = arguments.keep or pathlib.Path(scratch)
        stores = [CountedStore(folder / f"scale-{scale}", scale) for scale in (1, SCALE)]
        try:
            for store in stores:
                store.begin()
            for store in stores:
                store.connect()
            failed = [passes(pool, stores, case) for case in cases].count(False)
        finally:
            for store in stores:
                store.server.kill9()
    print(f"{failed} failed, {len(cases) - failed} passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
