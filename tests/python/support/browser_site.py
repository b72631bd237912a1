"""Drives the pages and notebooks of ``make browser-site`` in Chromium and Firefox. ``web_servers`` serves them."""

import contextlib
import shutil
import subprocess
from urllib.parse import quote

import pytest

from support.paths import ROOT
from support.pictures import TIMEOUT, launched
from support.tiers import FULL

SITE = ROOT / "out/browser-site"
NOTEBOOK = "jupyterapp.shell.currentWidget"
PLAYER = "document.getElementById('view').player"


def require_site():
    if not (SITE / "licenses.txt").exists():
        (pytest.fail if FULL else pytest.skip)("the site is missing; run `make browser-site`")


@contextlib.contextmanager
def browser_context(name="chromium", **options):
    """Launch Chromium or Firefox, and yield a new profile of it."""
    require_site()
    if name == "chromium":
        with launched() as browser:
            yield browser.new_context(**options)
        return
    if (path := shutil.which("firefox-esr") or shutil.which("firefox")) is None:
        pytest.skip("Firefox is not installed: apt-get install firefox-esr")
    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        browser = playwright.firefox.launch(channel="moz-firefox", executable_path=path)
        # An unpatched Firefox cannot emulate these.
        unset = dict.fromkeys(("color_scheme", "reduced_motion", "forced_colors", "contrast"), "null")
        yield browser.new_context(**unset | options)
        browser.close()


def build_stock_site(folder):
    """Build a JupyterLite with only matplotlib and the notebook ``line.ipynb``, in which ``%pip`` can install distlab."""
    python = ROOT / ".venv/browser/site-tools/bin/python"
    subprocess.run([python, "-B", ROOT / "browser/stock_site.py", folder], check=True)
    return folder


class Tab:
    """A page with a notebook of the site."""

    def __init__(self, page):
        self.page = page
        page.set_default_timeout(TIMEOUT * 1000)

    def open(self, host, notebook, animated=False):
        self.page.goto(f"{host.address}course/lab/index.html?path={quote(notebook)}")
        if not animated:  # without a graphics card, the spinner of a busy kernel takes half a core
            self.page.add_style_tag(content="* { animation: none !important; }")
        return self.opened()

    def opened(self):
        """Wait until the notebook is shown and has a kernel, which may still be starting."""
        self.wait(f"window.jupyterapp && {NOTEBOOK}?.sessionContext?.session?.kernel && {NOTEBOOK}.context.isReady")
        return self

    def wait(self, condition):
        self.page.wait_for_function(f"() => Boolean({condition})", polling=200)

    def command(self, name):
        """Execute a command of JupyterLab's menus, and wait until it has ended."""
        self.page.evaluate("async (name) => { await jupyterapp.commands.execute(name); }", name)

    def cells(self):
        """Return the code cells, as they would be saved."""
        cells = self.page.evaluate(f"() => {NOTEBOOK}.model.toJSON().cells")
        return [cell for cell in cells if cell["cell_type"] == "code"]

    def run_all(self):
        """Run every cell, and return them."""
        self.command("notebook:clear-all-cell-outputs")
        self.command("notebook:run-all-cells")
        return self.cells()

    def run(self, code, wait=True):
        """Run code in a new last cell, and return its outputs."""
        self.page.evaluate(
            f"""(source) => {{
              const notebook = {NOTEBOOK}.content;
              notebook.model.sharedModel.addCell({{ cell_type: "code", source, metadata: {{ trusted: true }} }});
              notebook.deselectAll();
              notebook.activeCellIndex = notebook.widgets.length - 1;
            }}""",
            code,
        )
        if not wait:
            return self.page.evaluate("() => { jupyterapp.commands.execute('notebook:run-cell'); }")
        self.command("notebook:run-cell")
        return self.cells()[-1]["outputs"]

    def stop(self):
        """Press the toolbar's button that interrupts the kernel."""
        self.page.locator("[data-command='notebook:interrupt-kernel']:visible").click()

    def wait_for_output(self, text):
        """Wait until the outputs of the last cell contain this text."""
        self.wait(f"JSON.stringify({NOTEBOOK}.model.toJSON().cells.at(-1).outputs).includes({text!r})")


class LivePage:
    """The first page, or the frame of a system's player."""

    def __init__(self, frame):
        self.frame = frame
        self.wait("document.documentElement.dataset.ready")

    def wait(self, condition):
        self.frame.wait_for_function(f"() => Boolean({condition})", polling=50, timeout=TIMEOUT * 1000)

    def player(self, expression):
        return self.frame.evaluate(f"() => {PLAYER}.{expression}")

    @property
    def status(self):
        return self.frame.locator("#status").inner_text()

    @property
    def stale_note(self):
        """The visible note that the player is not the result of the code, or an empty string."""
        note = self.frame.locator("#stale")
        return note.inner_text() if note.is_visible() else ""

    def started(self):
        self.wait("document.getElementById('status').textContent.includes('ready')")
        return self

    def crash(self, index):
        """Crash a node as a visitor does, and wait for the new branch."""
        count = self.player("data.branches.length")
        x, y = self.frame.evaluate(f"() => (({{ x, y }}) => [x, y])({PLAYER}.ring.nodes[{index}])")
        self.frame.locator(".dlst-stage canvas").click(position={"x": x, "y": y})
        self.frame.locator(".dlpl-verbs button", has_text="crash").first.click()
        self.wait(f"{PLAYER}.head.branch === {count} || {PLAYER}.problem")
        return self.player("problem") or self.player(f"data.branches[{count}].name")

    def run(self, code, wait=True):
        """Replace the code and run it. Return the output."""
        self.frame.locator("#code").fill(code)
        self.frame.locator("#run").click()
        return self.output() if wait else None

    def output(self):
        self.wait("!document.getElementById('run').disabled")
        return self.frame.locator("#output").text_content()
