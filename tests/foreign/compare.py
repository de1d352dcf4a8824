"""Compare the results of the third-party suite with the excused failures.

usage: compare.py EXCUSED RESULTS [--partial]

Exits with 1 if a step fails without an excuse, if an excused step does not fail, or if its test did
not run. --partial allows the last of these. README.md describes the format of EXCUSED.
"""

import collections
import pathlib
import re
import sys
from typing import NamedTuple

CLASSES = ("feature", "deliberate", "documentation", "error", "extension")
# Parts of a cause that differ from run to run, or that only make it longer.
NOISE = re.compile(
    r"RequestID: \w*, |HostID: [^,]*, |operation error S3: |https response error |api error "
    r"|test case \d+ failed: "
)


class Excuse(NamedTuple):
    kind: str  # one of CLASSES
    cause: str  # "..." stands for any text

    def covers(self, cause: str) -> bool:
        return re.fullmatch(".*".join(map(re.escape, self.cause.split("..."))), cause) is not None


def read_excuses(path: pathlib.Path) -> dict[str, list[Excuse]]:
    """Each paragraph is a line "CLASS: REASON", its continuation lines, and indented lines "TEST: CAUSE"."""
    excuses: dict[str, list[Excuse]] = {}
    text = re.sub(r"^#.*\n", "", path.read_text(encoding="utf-8"), flags=re.M)
    for paragraph in re.split(r"\n{2,}", text.strip()):
        kind, _, reason = paragraph.splitlines()[0].partition(": ")
        if kind not in CLASSES or not reason:
            sys.exit(f"cannot read {path}: a paragraph must begin with a class and a reason:\n{paragraph}")
        for line in re.findall(r"^ +(.*)$", paragraph, re.M):
            name, _, cause = line.partition(": ")
            if not cause.strip(". "):
                sys.exit(f"cannot read {path}: {name} must be listed with its cause")
            excuses.setdefault(name, []).append(Excuse(kind, cause))
    return excuses


def read_results(path: pathlib.Path) -> dict[str, list[str]]:
    """The causes of each test's failed steps. Equal ones are counted, so that one more is noticed."""
    results: dict[str, collections.Counter[str]] = {}
    for line in path.read_text(encoding="utf-8", errors="replace").splitlines():
        verdict, name, cause = f"{line} ".split(" ", 2)
        causes = results.setdefault(name, collections.Counter())
        if verdict != "PASS":
            causes[NOISE.sub("", cause).removeprefix(f"{name}: ").strip()] += 1
    return {
        name: [cause if count == 1 else f"{count} times: {cause}" for cause, count in causes.items()]
        for name, causes in results.items()
    }


def differences_of(name: str, causes: list[str], excuses: list[Excuse]) -> list[str]:
    """Each excuse covers one cause."""
    unused, differences = list(excuses), []
    for cause in causes:
        if excuse := next((one for one in unused if one.covers(cause)), None):
            unused.remove(excuse)
        else:
            differences.append(f"fails: {name}: {cause}")
    return differences + [f"no longer fails, so remove its excuse: {name}: {one.cause}" for one in unused]


def main(arguments: list[str]) -> int:
    if len(arguments) < 2 or arguments[2:] not in ([], ["--partial"]):
        sys.exit(__doc__)
    excuses, results = read_excuses(pathlib.Path(arguments[0])), read_results(pathlib.Path(arguments[1]))
    differences = []
    excused: collections.Counter[str] = collections.Counter()
    for name, causes in results.items():
        if found := differences_of(name, causes, excuses.get(name, [])):
            differences += found
        elif causes:
            excused[min((one.kind for one in excuses[name]), key=CLASSES.index)] += 1
    if "--partial" not in arguments:
        differences += [f"is excused, but did not run: {name}" for name in excuses if name not in results]
    for text in differences:
        print(text)
    passed = sum(not causes for causes in results.values())
    by_class = ", ".join(f"{excused[kind]} {kind}" for kind in CLASSES)
    print(f"{passed} of {len(results)} passed, {excused.total()} excused ({by_class}), {len(differences)} unexpected")
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
