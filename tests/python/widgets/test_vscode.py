"""Saved notebooks in a real VS Code server with only its built-in extensions, with Chromium on loopback.

Live widgets are not tested: they need Microsoft's Jupyter extension, which the package registries do not offer.
"""

import contextlib
import json
import os
import secrets
import shutil
from pathlib import Path

import pytest

from support.paths import ROOT
from support.pictures import TIMEOUT, free_port, launched, needs, served, wait_until

pytestmark = [pytest.mark.slow, needs("playwright", "nbclient", "nbformat", "anywidget")]

#: The path at which `.ci/browser` installs code-server.
INSTALLED = ROOT / ".venv" / "code-server" / "bin" / "code-server"
CODE = shutil.which("code-server") or (str(INSTALLED) if INSTALLED.exists() else None)

CELLS = [
    """import distlab as dl
raft = dl.Raft(3, seed=7, trace="full", network=dl.Network(latency="5ms"))
dl.player(raft, until="0.5s", title="played")""",
    'dl.spacetime(raft.fork().run(until="0.4s"), title="drawn")',
    # VS Code saves a view as one output with all its MIME types.
    """from distlab.widgets import _notebook
_notebook.takes_parts = lambda: False
dl.spacetime(raft.fork().run(until="0.4s"))""",
    "raft.trace",
]

#: Settings that turn off updates, telemetry and every other use of the network.
SETTINGS = {
    "chat.disableAIFeatures": True,
    "extensions.autoCheckUpdates": False,
    "extensions.autoUpdate": False,
    "extensions.ignoreRecommendations": True,
    "npm.fetchOnlinePackageInfo": False,
    "security.workspace.trust.enabled": False,
    "telemetry.telemetryLevel": "off",
    "typescript.disableAutomaticTypeAcquisition": True,
    "update.mode": "none",
    "workbench.colorTheme": "Default Dark Modern",
    "workbench.enableExperiments": False,
    "workbench.secondarySideBar.defaultVisibility": "hidden",
    "workbench.startupEditor": "none",
}


def vscode(root, **settings):
    """Return a context manager that runs VS Code with ``root`` open, and its URL and password."""
    home, port, password = root.parent / "home", free_port(), secrets.token_hex(16)
    user = home / "User"
    user.mkdir(parents=True)
    (user / "settings.json").write_text(json.dumps(SETTINGS | settings), encoding="utf-8")
    options = [f"--bind-addr=127.0.0.1:{port}", "--auth=password", "--disable-telemetry", "--disable-update-check"]
    options += ["--disable-workspace-trust", "--disable-getting-started-override", "--disable-proxy"]
    options += [f"--user-data-dir={home}", f"--extensions-dir={home / 'extensions'}", str(root)]
    path = os.pathsep.join([str(Path(CODE).parent), os.environ["PATH"]])  # code-server brings its own Node.js
    own = {"PASSWORD": password, "HOME": str(home), "PATH": path, "EXTENSIONS_GALLERY": "{}"}
    address = f"http://127.0.0.1:{port}"
    return served([CODE, *options], f"{address}/healthz", root.parent, **own), f"{address}/?folder={root}", password


class Editor:
    """A window of VS Code in a browser."""

    def __init__(self, browser, address, password, home):
        self.page = browser.new_context(viewport={"width": 1300, "height": 2600}).new_page()
        self.page.set_default_timeout(TIMEOUT * 1000)
        self.page.goto(address)
        self.page.locator("input[name=password]").fill(password)
        self.page.keyboard.press("Enter")
        self.page.wait_for_selector(".monaco-workbench")
        # Before its extensions are activated, VS Code would open a notebook as text.
        logs = home.joinpath("logs")
        wait_until(
            lambda: any("Eager extensions activated" in it.read_text() for it in logs.rglob("remoteexthost.log"))
        )

    def open(self, name):
        """Open a notebook of the folder."""
        self.page.locator(".explorer-folders-view .monaco-list-row", has_text=name).dblclick()
        self.page.locator(".notebookOverlay .cell-list-container").locator("visible=true").wait_for()

    def seen(self, selector):
        """Return the visible elements that match a selector, across the frames of all outputs."""
        from playwright.sync_api import Error

        found = []
        for frame in self.page.frames:
            shown = frame.locator(selector).locator("visible=true")
            with contextlib.suppress(Error):  # a frame that is being loaded shows nothing yet
                found += shown.evaluate_all("(all) => all.map((it) => it.naturalWidth ?? it.innerText)")
        return found


@pytest.fixture(scope="module")
def editor(tmp_path_factory):
    if CODE is None:
        pytest.skip("there is no VS Code here: micromamba create -p .venv/code-server -c conda-forge code-server")
    root = tmp_path_factory.mktemp("vscode") / "root"
    root.mkdir()
    import nbclient
    import nbformat

    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(it) for it in CELLS])
    nbclient.NotebookClient(notebook, kernel_name="python3", timeout=TIMEOUT).execute()
    nbformat.write(notebook, root / "saved.ipynb")
    running, address, password = vscode(root)
    with launched("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1") as browser, running:
        yield Editor(browser, address, password, root.parent / "home")


def test_a_saved_notebook_shows_still_pictures_and_no_complaints(editor):
    editor.open("saved.ipynb")
    wait_until(lambda: len(editor.seen("img")) == 3 and editor.seen("table"))
    assert min(editor.seen("img")) > 300
    assert "follower" in "".join(editor.seen("table"))
    assert editor.seen("text=/renderer|Marketplace|Error/") == []
