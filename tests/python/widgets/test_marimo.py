"""Interactive views in a real Marimo server, with Chromium on loopback."""

import contextlib
import sys

import pytest

from support.pictures import TIMEOUT, free_port, launched, needs, served

pytestmark = [pytest.mark.slow, needs("marimo", "anywidget")]

NOTEBOOK = """
import marimo

app = marimo.App()


@app.cell
def _():
    import distlab as dl
    raft = dl.Raft(3, seed=7, trace="full", network=dl.Network(latency="5ms"))
    dl.player(raft, until="0.5s", title="played")
    return (dl, raft)


@app.cell
def _(dl, raft):
    dl.spacetime(raft.fork().run(until="0.4s"), title="drawn")
    return


if __name__ == "__main__":
    app.run()
"""


@contextlib.contextmanager
def marimo(folder):
    """Serve the notebook with Marimo, and yield its address. The server is stopped afterwards."""
    (folder / "notebook.py").write_text(NOTEBOOK, encoding="utf-8")
    port = free_port()
    options = ["--headless", "--host", "127.0.0.1", "--port", str(port), "--no-token"]
    command = [sys.executable, "-m", "marimo", "run", "notebook.py", *options]
    address = f"http://127.0.0.1:{port}/"
    with served(command, address, folder, HOME=str(folder), MARIMO_SKIP_UPDATE_CHECK="1"):
        yield address


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    """Open the notebook in a window that blocks requests to any other address."""
    with launched() as browser, marimo(tmp_path_factory.mktemp("marimo")) as address:
        context = browser.new_context(viewport={"width": 1200, "height": 1600})
        context.route("**/*", lambda it: it.continue_() if it.request.url.startswith(address) else it.abort())
        found = context.new_page()
        found.set_default_timeout(TIMEOUT * 1000)
        found.goto(address)
        for title in ("played", "drawn"):
            found.locator(".dlst-title", has_text=title).wait_for()
        yield found
        context.close()


NODE = """() => {
  const all = (root) => [...root.querySelectorAll("*")].flatMap((it) => [it, ...(it.shadowRoot ? all(it.shadowRoot) : [])]);
  const { x, y } = all(document).find((it) => it.player).player.ring.nodes[0];
  return { x, y };
}"""


def test_details_stand_beside_their_names(page):
    page.locator(".dlpl .dlst-stage canvas").first.click(position=page.evaluate(NODE))
    places = page.locator(".dlpl-facts").first.evaluate(
        "(it) => [...it.children].map((each) => each.getBoundingClientRect().toJSON())"
    )
    assert len(places) > 8
    for name, value in zip(places[::2], places[1::2], strict=True):
        assert value["x"] >= name["right"]
        assert name["y"] - 1 <= value["y"] < name["bottom"]


def backgrounds(page):
    """Return the brightness of each view's background, from 0 to 1."""
    found = page.locator(".dlst").evaluate_all("(all) => all.map((it) => getComputedStyle(it).backgroundColor)")
    return [sum(int(it) for it in colour[4:-1].split(",")[:3]) / 765 for colour in found]


def test_views_follow_marimos_dark_theme(page):
    assert min(backgrounds(page)) > 0.9
    page.evaluate("document.body.classList.replace('light', 'dark') || document.body.classList.add('dark')")
    page.wait_for_function("getComputedStyle(document.body).backgroundColor !== 'rgb(255, 255, 255)'")
    page.wait_for_timeout(300)
    assert max(backgrounds(page)) < 0.3
