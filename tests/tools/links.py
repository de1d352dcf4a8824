"""Find Markdown links, and pages named in other files, whose file or heading does not exist."""

import functools
import pathlib
import re
from collections.abc import Iterator
from urllib.parse import unquote, urlsplit

FENCED_BLOCK = re.compile(r"^ *```.*?^ *```", re.M | re.S)
CODE_SPAN = re.compile(r"`[^`\n]*`")
HEADING = re.compile(r"^#{1,6} +(.+?) *$", re.M)
LINK = re.compile(r"\]\(([^()\s]+)(?: +\"[^\"]*\")?\)")
# In comments, messages and deployment files, pages are named from the root of the repository.
MENTION = re.compile(r"(?<![\w/.-])docs/[\w/-]+\.md(?:#[\w-]+)?")


def without_fenced_blocks(text: str) -> str:
    """Line breaks are kept, so that line numbers hold."""
    return FENCED_BLOCK.sub(lambda block: "\n" * block.group().count("\n"), text)


@functools.cache
def anchors(page: pathlib.Path) -> set[str]:
    """The anchors that GitHub derives from the headings. A repeated heading gets a number."""
    found: set[str] = set()
    for heading in HEADING.findall(without_fenced_blocks(page.read_text(encoding="utf-8"))):
        name = re.sub(r"[^\w -]", "", LINK.sub("", heading).lower()).replace(" ", "-")
        anchor, repeats = name, 0
        while anchor in found:
            repeats += 1
            anchor = f"{name}-{repeats}"
        found.add(anchor)
    return found


def problem(target: str, folder: pathlib.Path, source: pathlib.Path) -> str | None:
    """What is wrong with a link in `source` that is relative to `folder`. External links are not checked."""
    url = urlsplit(target)
    if url.scheme or url.netloc:
        return None
    path = folder / unquote(url.path) if url.path else source
    if not path.exists():
        return f"broken link {target}: no such file"
    if url.fragment and path.suffix == ".md" and unquote(url.fragment) not in anchors(path):
        return f"broken link {target}: no such heading"
    return None


def broken_links(root: pathlib.Path, name: pathlib.Path) -> Iterator[tuple[int, str]]:
    """The line number and the problem of each broken link in the file `root / name`."""
    source = root / name
    text = source.read_text(encoding="utf-8", errors="replace")
    pattern, folder = MENTION, root
    if source.suffix == ".md":
        text = CODE_SPAN.sub("", without_fenced_blocks(text))
        pattern, folder = LINK, source.parent
    for number, line in enumerate(text.split("\n"), 1):
        for target in pattern.findall(line):
            if found := problem(target, folder, source):
                yield number, found
