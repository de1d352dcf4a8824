"""tests/foreign/compare.py excuses a step only for the cause on record."""

import subprocess
import sys

import pytest
from helpers.server import ROOT

FOREIGN = ROOT / "tests/foreign"
EXCUSED = "feature: No websites.\n    Website: expected 200 for ..., instead got 501\n"
CASES = {
    "as excused": ("PASS Other\nFAIL Website expected 200 for bucket-7, instead got 501", None),
    "another cause": ("FAIL Website expected 200 for bucket-7, instead got 500", "fails: Website"),
    "a longer cause": ("FAIL Website panic: expected 200 for b, instead got 501", "fails: Website"),
    "passes": ("PASS Website", "no longer fails, so remove its excuse: Website"),
    "a later step": (
        "FAIL Website expected 200 for b, instead got 501\nFAIL Website no body",
        "fails: Website: no body",
    ),
    "one more step": ("FAIL Website expected 200 for b, instead got 501\n" * 2, "fails: Website: 2 times"),
    "missing": ("PASS Other", "did not run: Website"),
    "not excused": ("FAIL Other expected 200 for bucket-7, instead got 501", "fails: Other"),
}


def compare(tmp_path, excused, results, *flags):
    (tmp_path / "results").write_text(results)
    command = [sys.executable, FOREIGN / "compare.py", excused, tmp_path / "results", *flags]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(("results", "complaint"), CASES.values(), ids=CASES)
def test_results_are_compared_by_cause(tmp_path, results, complaint):
    (tmp_path / "excused").write_text(EXCUSED)
    done = compare(tmp_path, tmp_path / "excused", results)
    assert done.returncode == (0 if complaint is None else 1), done.stdout + done.stderr
    assert (complaint or "0 unexpected") in done.stdout


def test_every_excuse_has_a_class_a_reason_and_a_cause(tmp_path):
    done = compare(tmp_path, ROOT / "tests/data/foreign_excused.txt", "PASS Other", "--partial")
    assert done.returncode == 0, done.stderr
