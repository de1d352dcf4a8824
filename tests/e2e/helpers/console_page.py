"""The web console in Chromium, operated as a person does: by the names of its controls and the text on the screen."""

import base64
import contextlib
import json
import urllib.parse
import urllib.request

from helpers.browser import FILE_ELEMENT, Browser, BrowserError
from helpers.server import ACCESS_KEY, SECRET_KEY

# A name other than localhost: the page is then no secure context, as on a LAN without HTTPS.
HOST = "console.shale.test"
KEYS = {"Tab": "\ue004", "Enter": "\ue007", "Escape": "\ue00c", "ArrowDown": "\ue015"}

PRELUDE = """
const scope = () => document.querySelector('[role=menu]') ?? document.querySelector('dialog[open]') ?? document.body;
const nameOf = one => (one.getAttribute('aria-label') ?? (one.labels?.[0] ?? one).innerText).trim().split('\\n')[0];
const control = (selector, name) => [...scope().querySelectorAll(selector)]
    .find(one => one.checkVisibility() && !one.disabled && !one.ariaDisabled && nameOf(one) === name);
const names = () => [...document.querySelectorAll('main tbody .entry')].map(one => one.textContent);
const until = async condition => {
    for (const end = performance.now() + 50000; performance.now() < end; ) {
        const value = condition();
        if (value) return value;
        await new Promise(done => setTimeout(done, 15));
    }
    throw new Error(`timed out: ${condition} ${[...arguments].slice(0, -1)}\\n${document.body.innerText}`);
};
"""
AMEND_RESPONSES = """
const original = fetch;
window.amendments = {};
window.fetch = async request => {
    const response = await original(request);
    const amend = window.amendments[new URL(request.url).pathname.split('/').pop()];
    return amend ? Response.json(amend(await response.json())) : response;
};
"""


def route(*path, **query):
    return "/".join(path) + ("?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote) if query else "")


class ConsolePage(Browser):
    def __init__(self, folder):
        super().__init__(folder, [f"--host-resolver-rules=MAP {HOST} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"])
        self.base = None
        self.downloads = folder / "downloads"
        self.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(self.downloads))
        self.resize(1280, 800)

    def devtools(self, command, **parameters):
        return self._call("POST", f"{self.session}/goog/cdp/execute", {"cmd": command, "params": parameters})

    def resize(self, width, height):
        self.devtools(
            "Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False
        )

    def prefer(self, scheme):
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        self.until("document.documentElement.dataset.theme === arguments[0]", scheme)

    def screenshot(self, path):
        path.write_bytes(base64.b64decode(self._call("GET", f"{self.session}/screenshot")))

    def until(self, condition, *arguments):
        """The value of a JavaScript expression, once it is true."""
        script = f"{PRELUDE} return until(() => {condition});"
        try:
            return self.run(script, *arguments)
        except BrowserError as error:
            # This is how the driver reports that another document has replaced the one that was waiting.
            if not any(text in str(error) for text in ("script timeout", "document unloaded")):
                raise
        return self.run(script, *arguments)

    def load(self, port, target=""):
        """A fresh page without a session."""
        self.base = f"http://{HOST}:{port}/console/"
        self.open(self.base + "icon.svg")
        self.run("sessionStorage.clear()")
        self.open(f"{self.base}#/{target}")

    @contextlib.contextmanager
    def new_tab(self):
        window = f"{self.session}/window"
        first = self._call("GET", window)
        self._call("POST", window, {"handle": self._call("POST", f"{window}/new", {"type": "tab"})["handle"]})
        try:
            yield
        finally:
            self._call("DELETE", window)
            self._call("POST", window, {"handle": first})

    def sign_in(self, access_key=ACCESS_KEY, secret_key=SECRET_KEY):
        self.fill({"Access key": access_key, "Secret key": secret_key})
        self.press("Enter")
        self.until("document.querySelector('.shell h1')")

    def go(self, *path, **query):
        self.run("location.hash = arguments[0]", "#/" + route(*path, **query))

    def dismiss_messages(self):
        """A message stays for seconds, and could be taken for the result of a later action."""
        self.until("(button => (button?.click(), !button))(document.querySelector('.toast button'))")

    def click(self, *names):
        for name in names:
            for attempt in range(3):
                found = self.until("control('button, a, summary, [type=checkbox]', arguments[0])", name)
                try:
                    self._call("POST", f"{self.session}/element/{found[FILE_ELEMENT]}/click", {})
                    break
                except BrowserError as error:
                    # The page may have replaced or moved the control since it was found.
                    if attempt == 2 or not any(word in str(error) for word in ("stale element", "intercepted")):
                        raise

    def submit(self, name):
        """Clicks the button of a dialog, and waits until that has closed it."""
        self.click(name)
        self.until("!document.querySelector('dialog')")

    def fill(self, fields):
        for label, text in fields.items():
            self.until(
                "(one => one && (one.focus(), one.select(), true))(control('input, textarea', arguments[0]))", label
            )
            self.devtools("Input.insertText", text=text)

    def pick(self, label, value):
        """For lists and date fields, whose pop-ups are not part of the page."""
        found = self.until("control('select, input', arguments[0])", label)
        # In one script, because a render between the assignment and its events restores the former value.
        self.until(
            "(arguments[0].value = arguments[1], arguments[0].value === arguments[1]) &&"
            " ['input', 'change'].every(type => arguments[0].dispatchEvent(new Event(type)))",
            found,
            value,
        )

    def press(self, *keys):
        actions = [{"type": kind, "value": KEYS[key]} for key in keys for kind in ("keyDown", "keyUp")]
        self._call("POST", f"{self.session}/actions", {"actions": [{"type": "key", "id": "keys", "actions": actions}]})

    def choose_file(self, selector, path):
        """A page can show its heading before its form."""
        self.until("document.querySelector(arguments[0])?.disabled === false", selector)
        super().choose_file(selector, path)

    def upload(self, path):
        """Through the file chooser, which takes a file or a folder."""
        self.until("control('button', 'Upload')")
        self.choose_file("[webkitdirectory]" if path.is_dir() else "[type=file][multiple]", path)

    def drop(self, *paths):
        self.until("control('button', 'Upload')")
        data = {"items": [], "files": list(map(str, paths)), "dragOperationsMask": 1}
        for kind in ("dragEnter", "dragOver", "drop"):
            self.devtools("Input.dispatchDragEvent", type=kind, x=600, y=400, data=data)

    def value(self, label):
        return self.until("control('input, textarea', arguments[0])?.value", label)

    def shows(self, *texts):
        self.until("arguments[0].every(text => document.body.innerText.includes(text))", texts)

    def lists(self, *names):
        """Waits until the table has exactly these entries."""
        self.until("JSON.stringify(names()) === arguments[0]", json.dumps(names, ensure_ascii=False, separators=",:"))

    def controls(self, selector="button, a"):
        """The names of what is on offer."""
        visible = "[...scope().querySelectorAll(arguments[0])].filter(one => one.checkVisibility())"
        return self.until(f"{visible}.map(nameOf)", selector)

    def faults(self):
        """Exceptions and violations of the Content-Security-Policy since the last call."""
        entries = self._call("POST", f"{self.session}/se/log", {"type": "browser"})
        return [
            one["message"] for one in entries if one["level"] == "SEVERE" and one["source"] not in ("network", "other")
        ]


def fetch(url):
    with urllib.request.urlopen(url.replace(HOST, "127.0.0.1"), timeout=60) as response:
        return response.read()


def fact_is(page, name, start):
    terms = "[...document.querySelectorAll('dt')]"
    page.until(
        f"{terms}.find(t => t.innerText === arguments[0])?.nextSibling.innerText.startsWith(arguments[1])", name, start
    )
