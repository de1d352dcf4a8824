"""List the functions and error branches that no test has reached; ./dev coverage calls it.

usage: unreached.py LIST < LCOV

Prints the counts of each folder, and writes the places to LIST. An error branch is a FAIL or a TRY.
The sources are read from the current directory.
"""

import collections
import os
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import NamedTuple


class Place(NamedTuple):
    line: int
    kind: str  # one of KINDS
    text: str
    is_reached: bool


KINDS = ("function", "FAIL", "TRY")


def places_of(record: str, source: list[str]) -> Iterator[Place]:
    """`record` is the part of the LCOV file about one source."""

    def rows(tag: str) -> list[list[str]]:
        return [row.split(",") for row in re.findall(rf"^{tag}:(.*)$", record, re.M)]

    # A static function has the name FILE:NAME, and one of a header has a row for each FILE.
    called = {name.rpartition(":")[2] for count, name in rows("FNDA") if count != "0"}
    for name, line in {name.rpartition(":")[2]: line for line, name in rows("FN")}.items():
        yield Place(int(line), "function", name, name in called)
    untaken = {line for line, _, _, count in rows("BRDA") if count in ("0", "-")}
    for line, count in rows("DA"):
        text = source[int(line) - 1].strip()
        if re.search(r"\b(S3_)?FAIL(_SAY)?\(", text):
            yield Place(int(line), "FAIL", text, count != "0")
        elif text.startswith("TRY("):
            yield Place(int(line), "TRY", text, count != "0" and line not in untaken)


def main(listing: pathlib.Path) -> None:
    folders: dict[str, list[tuple[str, Place]]] = collections.defaultdict(list)
    for name, record in re.findall(r"^SF:(.*?)$(.*?)^end_of_record", sys.stdin.read(), re.M | re.S):
        path = pathlib.Path(os.path.relpath(name))
        if path.parts[0] not in ("..", "build"):
            source = path.read_text(encoding="utf-8").split("\n")
            folder = str(path.parent).partition("/include/")[0]
            folders[folder] += [(str(path), place) for place in places_of(record, source)]
    if not folders:
        sys.exit("cannot report coverage: the input names no source below the current directory")
    print(f"{'not reached':24}" + "".join(f"{kind:>16}" for kind in KINDS))
    with listing.open("w", encoding="utf-8") as out:
        for folder, places in sorted(folders.items()):
            missed = sorted((path, place) for path, place in places if not place.is_reached)
            out.writelines(f"{path}:{place.line}: {place.kind}: {place.text}\n" for path, place in missed)
            part, total = (collections.Counter(place.kind for _, place in some) for some in (missed, places))
            print(f"{folder:24}" + "".join(f"{part[kind]} of {total[kind]}".rjust(16) for kind in KINDS))
    print(f"The places are listed in {listing}.")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
