"""Checks the accessibility and layout of the console's pages, with content that is hard to display."""

import os
import pathlib
import struct
import subprocess
import zlib

from helpers.server import ROOT

MARKUP = '<img src=x onerror="document.title=`ran`">'
ODD_NAMES = [MARKUP, "..", "100% a+b  c", "%2F#?&=.txt", "🦕 ü"]
AUDIT = """
const {violations} = await axe.run(document, {resultTypes: ['violations']});
const found = violations.filter(one => ['serious', 'critical'].includes(one.impact))
    .map(one => `${one.id}: ${one.nodes[0].html} ${one.nodes[0].failureSummary}`);
const overflows = one => one && one.scrollWidth > one.clientWidth;
if ([document.documentElement, document.querySelector('dialog')].some(overflows)) found.push('scrolls sideways');
return found;
"""


def png(width, height):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    head = struct.pack(">IIBBBBB", width, height, 8, 0, 0, 0, 0)
    rows = b"".join(b"\0" + bytes([row % 256]) * width for row in range(height))
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")


class Tour:
    """Checks what is on the screen in both themes and widths."""

    def __init__(self, page):
        subprocess.run([ROOT / "console/tools/check.sh", "--install"], check=True)
        self.axe = (ROOT / "build/console-tools/node_modules/axe-core/axe.min.js").read_text()
        self.page = page
        self.findings = {}

    def check(self, name, *texts):
        page = self.page
        page.shows(*texts)
        page.until("!document.querySelector('.skeleton')")
        if page.run("return !window.axe"):
            page.devtools("Runtime.evaluate", expression=self.axe)
        for width, scheme in ((1280, "dark"), (360, "dark"), (360, "light"), (1280, "light")):
            page.resize(width, 800)
            page.prefer(scheme)
            if found := page.run(AUDIT):
                self.findings[f"{name} {scheme} {width}"] = found
            if folder := os.environ.get("CONSOLE_SCREENSHOTS"):
                page.resize(width, page.run("return document.documentElement.scrollHeight"))
                page.screenshot(pathlib.Path(folder) / f"{name}-{scheme}-{width}.png")
        page.resize(1280, 800)

    def dialog(self, name, *clicks):
        self.page.click(*clicks)
        self.check(name)
        self.page.click("Close")
