"""Take real servers through random steps of the guides, and check that the store can still start, delete and write.

SHALE_SEED_BASE selects the first seed, and SHALE_BINARY the server. A failing seed leaves its journal and the servers'
logs in build/guide-histories/LAYOUT-SEED. It needs root, loop devices and iproute2.
"""

import argparse
import collections
import multiprocessing
import os
import pathlib
import shutil
import signal
import sys
import tempfile
import time
import traceback

from helpers.operators.deployment import Fault, isolate_mounts
from helpers.operators.history import History
from helpers.server import ROOT, loop_disks_missing

LAYOUTS = ("server", "cluster")
SEED_BASE = int(os.environ.get("SHALE_SEED_BASE", 1))
RESULTS = ROOT / "build/guide-histories"


def report(history: History, name: str, fault: str, command: str) -> None:
    site, kept = history.site, RESULTS / name
    shutil.rmtree(kept, ignore_errors=True)
    kept.mkdir(parents=True)
    (kept / "state").write_text("\n".join([fault, *site.describe()]))
    for log in site.folder.glob("*.log"):
        shutil.copy(log, kept)
    lines = [
        *site.journal,
        f"FAILED {name} in step {len(history.steps)} ({history.steps[-1]}): {fault}",
        f"logs: {kept}",
        f"repeat: {command}",
    ]
    print("\n".join(lines), flush=True)


def run(layout: str, seed: int, script: list[str]) -> tuple[bool, list[str]]:
    """Whether the history passed, and its steps."""
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="shale-history.") as folder:
        history = History(layout, seed, pathlib.Path(folder), script)
        with history.site:
            try:
                history.run()
            except SystemExit:
                print(*history.site.journal, f"interrupted {layout}-{seed}", sep="\n", flush=True)
                raise
            except Exception as error:
                words = [f"SHALE_BINARY={os.environ['SHALE_BINARY']}"] if "SHALE_BINARY" in os.environ else []
                words += [f"SHALE_SEED_BASE={seed} build/venv/bin/python tests/e2e/guide_histories.py"]
                words += ["--seconds 0 --layout", layout, *(["--steps", *script] if script else [])]
                fault = str(error) if isinstance(error, Fault) else traceback.format_exc(-4)
                report(history, f"{layout}-{seed}", fault, " ".join(words))
                return False, history.steps
    print(f"passed {layout}-{seed} in {time.monotonic() - began:.0f} s: {' '.join(history.steps)}", flush=True)
    return True, history.steps


def run_layout(layout: str, options: argparse.Namespace) -> None:
    isolate_mounts()
    until = time.monotonic() + options.seconds
    taken: collections.Counter[str] = collections.Counter()
    count = failed = 0
    while count == 0 or time.monotonic() < until:
        passed, steps = run(layout, SEED_BASE + count, options.steps)
        taken.update(steps)
        count, failed = count + 1, failed + (not passed)
    print(f"{layout}: {count} seeds from {SEED_BASE}, {failed} failed; steps:", end=" ")
    print(", ".join(f"{number} {name}" for name, number in sorted(taken.items())), flush=True)
    sys.exit(1 if failed else 0)


def unwind(*_: object) -> None:
    """Exit through the clean-up, which stops the servers and frees the loop devices, and let it finish."""
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)
    sys.exit(1)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=600, help="start new histories for this long; 0 runs one")
    parser.add_argument("--layout", choices=LAYOUTS, help="by default, both run side by side")
    parser.add_argument("--steps", nargs="+", default=[], metavar="STEP", help="take these instead of random ones")
    options = parser.parse_args()
    if reason := loop_disks_missing():
        sys.exit(f"cannot run: {reason}")
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, unwind)
    layouts = [options.layout] if options.layout else LAYOUTS
    context = multiprocessing.get_context("fork")
    workers = [context.Process(target=run_layout, args=(layout, options), daemon=True) for layout in layouts]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    return 1 if any(worker.exitcode for worker in workers) else 0


if __name__ == "__main__":
    sys.exit(main())
