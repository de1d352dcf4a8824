"""Replace MinIO by Shale after random histories, and compare their data and access decisions.

SHALE_SEED_BASE and SHALE_SEEDS select the seeds, and SHALE_BINARY the server. A failing seed leaves its journal and the
servers' logs in build/minio-histories/SEED.
"""

import argparse
import collections
import concurrent.futures
import os
import pathlib
import shutil
import sys
import tempfile
import traceback

from helpers.histories.client import Fault
from helpers.histories.history import History
from helpers.server import ROOT

SEEDS = range(int(os.environ.get("SHALE_SEED_BASE", 1)), 1 << 63)[: int(os.environ.get("SHALE_SEEDS", 20))]
RESULTS = ROOT / "build/minio-histories"


def run(seed, options):
    faults = collections.defaultdict(list)
    with tempfile.TemporaryDirectory(prefix="shale-history.") as folder:
        history = History(seed, pathlib.Path(folder))
        try:
            for kind, text in history.faults():
                faults[kind].append(text)
        except Exception as error:
            faults["incomplete"].append(str(error) if isinstance(error, Fault) else traceback.format_exc(-3))
        if not options.expect:
            shutil.rmtree(kept := RESULTS / str(seed), ignore_errors=True)
            if faults:
                ignored = shutil.ignore_patterns(".shale" if options.keep_drives else "[ab][0-9]*")
                shutil.copytree(folder, kept, symlinks=True, ignore=ignored)
                lines = history.journal + [f"{kind}: {text}" for kind in faults for text in faults[kind]]
                (kept / "journal").write_text("\n".join(lines) + "\n")
    return faults, history.drawn, history.compared


def expect(options):
    """Check the generator itself, with a server that is known to be wrong."""
    missing = set(options.expect)
    for seed in SEEDS:
        faults, _, _ = run(seed, options)
        for kind in sorted(missing & set(faults)):
            print(f"seed {seed} catches {kind}: {faults[kind][0]}", flush=True)
        if not (missing := missing - set(faults)):
            return 0
    print(f"FAILED to catch in {len(SEEDS)} seeds: {', '.join(sorted(missing))}")
    return 1


def check(options):
    drawn, compared, failed = collections.Counter(), collections.Counter(), 0
    with concurrent.futures.ProcessPoolExecutor(options.jobs) as pool:
        for seed, (faults, *counts) in zip(SEEDS, pool.map(run, SEEDS, [options] * len(SEEDS)), strict=True):
            drawn.update(counts[0])
            compared.update(counts[1])
            failed += bool(faults)
            for kind, texts in faults.items():
                print(f"FAILED seed {seed}: {kind} (1 of {len(texts)}): {texts[0]}", flush=True)
    for title, counts in (("drawn", drawn), ("compared", compared)):
        print(f"{title}:", ", ".join(f"{count} {name}" for name, count in sorted(counts.items())))
    seconds = sum(os.times()[:4]) / len(SEEDS)
    print(f"{len(SEEDS)} seeds from {SEEDS[0]}, {failed} failed, {seconds:.1f} processor-seconds each")
    return 1 if failed else 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=min(os.cpu_count() + 1, 8), help="histories at a time")
    parser.add_argument("--keep-drives", action="store_true", help="also keep MinIO's drives of a failing seed")
    parser.add_argument("--expect", action="append", metavar="KIND", help="succeed once this kind of fault is found")
    arguments = parser.parse_args()
    sys.exit(expect(arguments) if arguments.expect else check(arguments))
