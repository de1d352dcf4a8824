"""MkDocs hooks that build the site from the pages as they are written for the repository."""

import pathlib
import posixpath
import re

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.pages import Page

INDEX_ROW = re.compile(r"^\| \[([^\]]+)\]\(([^)]+\.md)\)", re.M)
PARENT_LINK = re.compile(r"\[([^\]]+)\]\((\.\./[^)#]+)[^)]*\)")


def on_config(config: MkDocsConfig) -> None:
    """Take the navigation from the tables of the index, so that a page that is missing there fails a strict build."""
    index = pathlib.Path(config.docs_dir, "index.md").read_text(encoding="utf-8")
    config.nav = [{"Contents": "index.md"}]
    for section in index.split("\n## ")[1:]:
        heading, _, table = section.partition("\n")
        config.nav.append({heading: [{title: page} for title, page in INDEX_ROW.findall(table)]})


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Files outside docs/ are not part of the site, so replace each link to one with its path."""

    def replace(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page.file.src_uri), link[2]))
        if path.startswith("docs/"):
            return link[0]
        return f"`{path}`" if path.endswith(link[1]) else f"{link[1]} (`{path}`)"

    return PARENT_LINK.sub(replace, markdown)
