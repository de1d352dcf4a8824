"""Finds a problem wherever an operator looks.

`PYTHONPATH=tests/e2e build/venv/bin/python -m helpers.problems` updates the table in the troubleshooting guide.
"""

import contextlib
import json
import pathlib
import re
import subprocess
import tempfile

from helpers import browser
from helpers.console_client import Console, send
from helpers.console_page import ConsolePage
from helpers.server import BINARY, ROOT, Server
from helpers.wire import eventually

GUIDE = ROOT / "docs/operate/troubleshooting.md"
HEADING = "| Code | Severity | Condition | Remedy |\n|---|---|---|---|\n"
SECONDS = 90


def status(host, *flags):
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", "status", *flags]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def gauges(host):
    """{code: value}"""
    series = re.findall(r'^shale_problem\{code="(\w+)".* (\S+)$', host.admin("/metrics")[1], re.M)
    return {code: int(value) for code, value in series}


def probes(host):
    """The statuses for writes and for reads."""
    responses = [send(host.port, "GET", f"/minio/health/{path}") for path in ("cluster", "cluster/read")]
    assert [one.body for one in responses] == [b"", b""]
    return tuple(one.status for one in responses)


@contextlib.contextmanager
def console(host, *key):
    """Signed in as root: the page, or without a browser a client of its API."""
    if browser.missing():
        yield Console(host.admin_port).login(*key)
        return
    with tempfile.TemporaryDirectory(dir=host.log_path.parent, ignore_cleanup_errors=True) as folder:
        with contextlib.closing(ConsolePage(pathlib.Path(folder))) as page:
            page.load(host.admin_port)
            page.sign_in(*key)
            yield page


def assert_problems(host, *codes, signed_in=None):
    """Waits until the metrics, `shale admin status` and the console's banner show all of them.

    test_problems.py requires a call for every code, so pass them as literals. Mark the test `full`.
    Signing in needs a quorum, so a test that loses it passes an earlier console() as `signed_in`."""
    assert eventually(lambda: {(code, 1) for code in codes} <= gauges(host).items(), SECONDS), status(host).stdout

    done, labels = None, {}

    def status_has_all():
        nonlocal done, labels
        done = status(host)
        lines = re.findall(r"^(action|warning|result) .* \[(\w+).*\]$", done.stdout, re.M)
        labels = {code: label for label, code in lines}
        return set(codes) <= set(labels)

    assert eventually(status_has_all, SECONDS), done
    warnings = set(re.findall(r"^\| `(\w+)` \| warning ", GUIDE.read_text(), re.M))
    assert done.returncode == bool(set(labels) - warnings or re.search(r"^unknown ", done.stdout, re.M)), done
    for code in codes:
        assert labels[code] in ("result", "warning" if code in warnings else "action")
    if codes == ("gateway_missing",):
        return  # only gateways serve the console
    if not host.address.startswith("127."):
        return  # the console's clients cannot reach another network namespace
    with contextlib.nullcontext(signed_in) if signed_in else console(host) as page:
        if browser.missing():
            listed = page.ok("GET", "api/admin/problems")["problems"]
            assert set(codes) <= {one["code"] for one in listed if one["state"] == "present"}
            return
        page.until("(one => one && (one.click(), true))(document.querySelector('.problems summary'))")
        for code in codes:
            page.until(f"document.querySelector('[data-code={code}][data-state=present]')?.checkVisibility()")


def table(host):
    """All problems. Only a host that has none gives their general descriptions."""
    assert eventually(lambda: not any(gauges(host).values()), SECONDS), status(host).stdout
    return json.loads(host.admin("/problems?all=true")[1])["problems"]


def guide_with(problems):
    def sentence(text):
        return f"{text[0].upper()}{text[1:]}."

    rows = "".join(
        f"| `{one['code']}` | {one['severity']} | {sentence(one['message'])} | {sentence(one['remedy'])} |\n"
        for one in problems
    )
    before, after = GUIDE.read_text().split(HEADING)
    return before + HEADING + rows + re.sub(r"\A(\|.*\n)*", "", after)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as scratch:
        server = Server(f"{scratch}/drive", f"{scratch}/log").start()
        try:
            GUIDE.write_text(guide_with(table(server)))
        finally:
            server.kill9()
