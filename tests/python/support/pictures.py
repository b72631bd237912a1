"""Helpers for tests of interactive views: their modules in Node.js, a headless browser, and notebook servers."""

import contextlib
import importlib.util
import json
import os
import shutil
import signal
import socket
import subprocess
import time
import urllib.request

import pytest

from distlab.widgets._picture import source
from support.paths import ROOT

NODE = shutil.which("node")
needs_node = pytest.mark.skipif(NODE is None, reason="Node.js is not installed")

CHROMIUM = next(filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), None)
FLAGS = [
    *("--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"),
    *("--disable-component-update", "--disable-sync"),
]
READY = "html[data-ready=yes]"

#: The timeout for any wait, in seconds. It allows for a slow, busy machine.
TIMEOUT = 120
TWO_FRAMES = "() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))"


def needs(*packages):
    """Return a marker that skips unless these packages are installed. It avoids importing them, which can be slow."""
    missing = [it for it in packages if importlib.util.find_spec(it) is None]
    return pytest.mark.skipif(bool(missing), reason=f"not installed: {', '.join(missing)}")


def in_node(tmp_path, name, script, **values):
    """Run a script in Node.js and return its result. In it, ``m`` is the view's module and ``v`` is ``values``."""
    module = tmp_path / "module.mjs"
    module.write_text(source(name), encoding="utf-8")
    (tmp_path / "values.json").write_text(json.dumps(values), encoding="utf-8")
    code = f"""
import {{ readFileSync }} from "node:fs";
const m = await import({json.dumps(module.as_uri())});
const v = JSON.parse(readFileSync({json.dumps(str(tmp_path / "values.json"))}, "utf8"));
const run = async () => {{ {script} }};
process.stdout.write(JSON.stringify(await run(), (_, it) => ArrayBuffer.isView(it) ? Array.from(it) : it));
"""
    done = subprocess.run([NODE, "--input-type=module"], input=code, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def free_port():
    """Return a free TCP port on this machine."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return free.getsockname()[1]


@contextlib.contextmanager
def served(command, url, folder, **settings):
    """Start a server in ``folder`` and wait until it responds at ``url``. On exit, stop it and its child processes."""
    paths = [str(ROOT / "python"), *filter(None, [os.environ.get("PYTHONPATH")])]
    env = os.environ | {"PYTHONPATH": os.pathsep.join(paths)} | settings
    log = folder / "server.log"
    with log.open("wb") as out:
        server = subprocess.Popen(command, cwd=folder, env=env, stdout=out, stderr=out, start_new_session=True)
        try:
            end = time.monotonic() + TIMEOUT
            while not answers(url):
                assert server.poll() is None, log.read_text()
                assert time.monotonic() < end, "the server does not respond"
                time.sleep(0.2)
            yield
        finally:
            server.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                server.wait(20)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(server.pid, signal.SIGKILL)
            server.wait()


def answers(url):
    """Return whether a server responds at ``url`` with status 200."""
    with contextlib.suppress(OSError), urllib.request.urlopen(url, timeout=5) as reply:
        return reply.status == 200
    return False


def wait_until(holds):
    """Poll until ``holds()`` is true, and fail after the timeout."""
    end = time.monotonic() + TIMEOUT
    while not holds():
        assert time.monotonic() < end
        time.sleep(0.2)


@contextlib.contextmanager
def launched(*flags):
    """Launch a headless Chromium, or skip the test if there is none."""
    playwright = pytest.importorskip("playwright.sync_api", reason="playwright is not installed")
    if CHROMIUM is None:
        pytest.skip("Chromium is not installed: apt-get install chromium")
    with playwright.sync_playwright() as started:
        found = started.chromium.launch(executable_path=CHROMIUM, headless=True, args=[*FLAGS, *flags])
        yield found
        found.close()


class Page:
    """A browser page with an interactive view. It records console messages, errors and network requests."""

    #: JavaScript declarations of short names for parts of the view, which ``ask`` puts in scope.
    names = ""

    def __init__(self, page):
        self.page = page
        self.errors = []
        self.requests = []
        page.on("console", lambda it: self.errors.append(it.text))
        page.on("pageerror", lambda it: self.errors.append(str(it)))
        page.on("request", lambda it: self.requests.append(it.url))

    def ask(self, script, *values):
        """Evaluate a JavaScript expression in the page, with ``names`` in scope and ``values`` as ``v``."""
        found = "document.getElementById('picture')"
        return self.page.evaluate(f"(v) => {{ const it = {found}, {self.names}; return {script}; }}", list(values))

    def settle(self):
        """Wait two animation frames, so that all pending changes are drawn."""
        self.page.evaluate(TWO_FRAMES)


MODEL = """async ([payload, height, more]) => {
  const values = { payload, height, ...more }, heard = {};
  globalThis.model = {
    get: (name) => values[name], set: (name, value) => { values[name] = value; }, save_changes() { this.saved = { ...values }; },
    on: (name, act) => { heard[name] = act; }, off: (name) => { delete heard[name]; },
    change: async (name, value) => { values[name] = value; await heard[`change:${name}`]?.(); }, heard,
  };
  globalThis.close_it = await render({ model, el: document.getElementById("picture") });
}"""


def embed(page, picture, around="{}", **more):
    """Embed a view in a page as anywidget does, with a stub model. ``around`` is the surrounding HTML."""
    page.set_content(around.replace("{}", '<div id="picture"></div>'))
    page.add_script_tag(content=source(picture._module) + "\nglobalThis.render = render;", type="module")
    page.wait_for_function("typeof globalThis.render === 'function'")
    page.evaluate(MODEL, [picture.payload, picture.height, picture._values() | more])
    page.evaluate(TWO_FRAMES)
