#!/usr/bin/env python3
"""The cost of each request in a small store, and in one with 20 times the users, buckets, parts, versions and keys.

The server runs under callgrind with its periodic work suspended. Each call of the metadata counts as a round trip,
which it is on a host without a replica. Exits with 1 if a cost grows over three times for the same answer. A longer
answer may take more instructions in proportion, but no round trip for each item. `./dev full scaling` runs it.
"""

import argparse
import concurrent.futures
import dataclasses
import pathlib
import re
import sys
import tempfile

from callgrind import Callgrind
from cost import ROOT, harness
from scaling_cases import CASES, S3_OMITTED, Case
from scaling_store import Store

SCALE, GROWTH_MAX, RUNS = 20, 3, 2
ROUND_TRIPS = ("meta_group_query", "meta_group_propose")
ANSWER_BYTES_MIN = 1024  # below it, the length of an answer says nothing about its items


@dataclasses.dataclass
class Cost:
    instructions: int
    round_trips: int
    answer_bytes: int


def measure_case(store: Store, counter: Callgrind, case: Case) -> Cost:
    """The least of several runs, because cold caches and stray work only add."""
    costs = []
    for _ in range(RUNS):
        call = case.prepare(store)
        counter.zero()
        answer = call()
        profile = counter.dump()
        trips = sum(count for (_, callee), count in profile.calls.items() if callee in ROUND_TRIPS)
        costs.append(Cost(profile.instructions, trips, len(answer)))
    return Cost(min(one.instructions for one in costs), min(one.round_trips for one in costs), costs[-1].answer_bytes)


def measure(folder: pathlib.Path, scale: int, cases: list[Case]) -> list[Cost]:
    store = Store(folder / f"scale-{scale}", scale)
    try:
        store.server.start()
        store.fill()
        store.server.stop()
        counter = Callgrind(store.server, store.folder)
        store.server.start()
        counter.begin()
        store.connect()
        return [measure_case(store, counter, case) for case in cases]
    finally:
        store.server.kill9()


def passes(case: Case, small: Cost, large: Cost) -> bool:
    longer = max(large.answer_bytes / max(small.answer_bytes, ANSWER_BYTES_MIN), 1)
    growth = large.instructions / small.instructions / longer
    holds = growth <= GROWTH_MAX and large.round_trips <= GROWTH_MAX * max(small.round_trips, 2)
    figures = f"{small.instructions:13,} {growth:6.2f} {small.round_trips:6} {large.round_trips:6} {longer:6.1f}"
    print(f"{'' if holds else 'FAILED '}{case.name}".ljust(72), figures)
    return holds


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
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as scratch, concurrent.futures.ThreadPoolExecutor() as pool:
        small, large = pool.map(
            lambda scale: measure(arguments.keep or pathlib.Path(scratch), scale, cases), (1, SCALE)
        )
    assert any(cost.round_trips > 0 for cost in small), "cannot count round trips"
    print(f"{'':72} {'instructions':>13} {'growth':>6} {'round trips':>13} {'answer':>6}")
    failed = [passes(*row) for row in zip(cases, small, large, strict=True)].count(False)
    print(f"{failed} failed, {len(cases) - failed} passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
