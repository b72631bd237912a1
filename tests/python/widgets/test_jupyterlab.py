"""Interactive views in a real JupyterLab, with a kernel, anywidget and Chromium on loopback."""

import contextlib
import json
import secrets
import sys
import urllib.request

import pytest

from distlab import notebooks
from support.pictures import TIMEOUT, free_port, launched, needs, served, wait_until

pytestmark = [pytest.mark.slow, needs("jupyterlab", "ipykernel", "anywidget")]

CELLS = [
    "import distlab as dl\n"
    'raft = dl.Raft(3, seed=7, trace="full", network=dl.Network(latency="5ms"))\n'
    'show = dl.player(raft, until="0.5s", title="played")\nshow',
    "show",
    'dl.spacetime(raft.fork().run(until="0.4s"), title="drawn")',
]

DIAGRAM = ".dlst:not(.dlpl)"

PLAYER = "() => [...document.querySelectorAll('*')].filter((it) => it.player)"


def notebook(path, sources=CELLS):
    cells = [
        {"cell_type": "code", "id": f"c{i}", "execution_count": None, "metadata": {}, "outputs": [], "source": it}
        for i, it in enumerate(sources)
    ]
    kernel = {"kernelspec": {"display_name": "Python 3", "language": "python", "name": "python3"}}
    path.write_text(json.dumps({"cells": cells, "metadata": kernel, "nbformat": 4, "nbformat_minor": 5}))


@contextlib.contextmanager
def lab(folder):
    """Start JupyterLab in a folder with its own settings, and yield its address. It is stopped with its kernels."""
    port, token = free_port(), secrets.token_hex(16)
    options = ["--no-browser", "--ip=127.0.0.1", f"--port={port}", "--ServerApp.port_retries=0", "--allow-root"]
    options += [f"--IdentityProvider.token={token}", f"--ServerApp.root_dir={folder}", "--LabApp.news_url=None"]
    options += ["--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate"]
    homes = {
        "JUPYTER_CONFIG_DIR": "config",
        "JUPYTERLAB_SETTINGS_DIR": "settings",
        "JUPYTERLAB_WORKSPACES_DIR": "spaces",
    }
    homes |= {"JUPYTER_RUNTIME_DIR": "runtime", "JUPYTER_DATA_DIR": "data", "IPYTHONDIR": "ipython"}
    own = {name: str(folder.parent / it) for name, it in homes.items()}
    address = f"http://127.0.0.1:{port}"
    with served([sys.executable, "-m", "jupyterlab", *options], f"{address}/api?token={token}", folder.parent, **own):
        yield f"{address}/lab/tree/notebook.ipynb?token={token}"


class Lab:
    """A JupyterLab page with the notebook open and all cells executed."""

    def __init__(self, page, url):
        from playwright.sync_api import TimeoutError as TooLate

        self.page, self.errors, self.too_late = page, [], TooLate
        self.token = url.rpartition("token=")[2]
        page.set_default_timeout(TIMEOUT * 1000)
        page.on("pageerror", lambda it: self.errors.append(str(it)))
        page.goto(url)
        self.run()

    def run(self):
        self.page.wait_for_selector(".jp-Notebook .jp-CodeCell")
        self.page.wait_for_selector("text=/\\| Idle/")
        for _ in range(6):  # a request to a kernel that is still connecting can be lost
            self.page.get_by_role("menuitem", name="Run", exact=True).click()
            # Find the item by its text, since not every version gives menu items an ARIA role.
            self.page.locator(".lm-Menu-itemLabel").get_by_text("Run All Cells", exact=True).click()
            with contextlib.suppress(self.too_late):
                self.page.wait_for_selector(".dlpl", timeout=20_000)
                break
        for view in range(2):
            self.page.locator(".dlpl").nth(view).wait_for(state="attached")
        self.page.locator(DIAGRAM).wait_for(state="attached")
        self.page.locator(".dlpl").first.scroll_into_view_if_needed()

    def ask(self, script, view=0):
        """Evaluate a JavaScript expression in which ``p`` is one of the views of the player."""
        return self.page.evaluate(f"(view) => {{ const p = ({PLAYER})()[view].player; return {script}; }}", view)

    def until(self, script, view=0):
        self.page.wait_for_function(f"(view) => {{ const p = ({PLAYER})()[view].player; return {script}; }}", arg=view)

    def click_node(self, node):
        x, y = self.ask(f"(({{ x, y }}) => [x, y])(p.ring.nodes[{node}])")
        self.page.locator(".dlpl .dlst-stage canvas").first.click(position={"x": x, "y": y})


@pytest.fixture(scope="module")
def opened(tmp_path_factory):
    """Open the notebook in JupyterLab in a browser window, and close both afterwards."""
    folder = tmp_path_factory.mktemp("lab") / "root"
    folder.mkdir()
    notebook(folder / "notebook.ipynb")
    with launched() as browser, lab(folder) as url:
        context = browser.new_context(viewport={"width": 1400, "height": 1000})
        found = Lab(context.new_page(), url)
        found.folder = folder
        yield found
        context.close()


def test_it_plays_steps_back_and_a_click_asks_the_kernel(opened):
    opened.ask("(p.head.seek(0.3), p.invalidate(), 0)")
    opened.page.locator(".dlpl .dlst-stage canvas").first.focus()
    opened.page.keyboard.press("Space")
    opened.until("p.head.time > 0.31")
    opened.page.keyboard.press("Space")
    before = opened.ask("p.head.position")
    opened.page.keyboard.press("ArrowLeft")
    assert opened.ask("p.head.position") == before - 1
    opened.click_node(0)
    opened.page.locator(".dlpl-verbs button", has_text="crash").first.click()
    opened.until("p.data.branches.length === 2 && p.head.branch === 1")
    assert opened.ask("p.data.branches[1].name") == "crash n0"
    assert opened.ask("p.ring.recording.stateOf(0, 1).up") is False
    opened.until("p.data.branches.length === 2", view=1)
    assert opened.ask("p.head.branch", view=1) == 0  # each view of a player has its own playhead
    assert opened.errors == []


@pytest.mark.parametrize("light", ["true", "false"])
def test_details_stand_beside_their_names(opened, light):
    opened.page.evaluate("(light) => { document.body.dataset.jpThemeLight = light; }", light)
    opened.click_node(0)
    tip, panel = opened.page.locator(".dlpl .dlst-tip dl").first, opened.page.locator(".dlpl-facts").first
    assert len(side_by_side(tip)) > 4
    assert len(side_by_side(panel)) > 4
    diagram = opened.page.locator(f"{DIAGRAM} canvas")
    diagram.scroll_into_view_if_needed()
    x, y = opened.page.evaluate(
        """() => {
          const { diagram: d } = [...document.querySelectorAll('*')].find((it) => it.diagram).diagram;
          return [d.px(d.x[d.marked[0][0]]), d.y(0)];
        }"""
    )
    diagram.hover(position={"x": x, "y": y})
    assert "Lamport" in side_by_side(opened.page.locator(f"{DIAGRAM} .dlst-tip dl"))
    opened.page.locator(".dlpl").first.scroll_into_view_if_needed()


def side_by_side(pairs):
    """Return the names of the details, asserting that each value is to the right of its name, one pair per line."""
    found = pairs.evaluate(
        "(it) => [...it.children].map((each) => [each.innerText, ...Object.values(each.getBoundingClientRect().toJSON())])"
    )
    names, values = found[::2], found[1::2]
    for (name, x, y, width, height, *_), (_, value_x, value_y, *_) in zip(names, values, strict=True):
        assert value_x >= x + width, name
        assert y - 1 <= value_y < y + height, name
    assert [it[2] for it in names] == sorted(it[2] for it in names)
    assert len({it[1] for it in names}) == 1
    return [it[0] for it in names]


def test_the_wheel_scrolls_past_a_diagram(opened):
    diagram = opened.page.locator(f"{DIAGRAM} canvas")
    diagram.scroll_into_view_if_needed()
    before = diagram.bounding_box()["y"]
    diagram.hover(position={"x": 300, "y": 90})
    opened.page.mouse.wheel(0, -200)
    opened.page.wait_for_function(
        "([before]) => [...document.querySelectorAll('*')].find((it) => it.diagram).getBoundingClientRect().y > before + 100",
        arg=[before],
    )
    opened.page.locator(".dlpl").first.scroll_into_view_if_needed()


def test_a_view_follows_jupyterlabs_dark_theme(opened):
    opened.page.evaluate("document.body.dataset.jpThemeLight = 'false'")
    opened.until("p.ring.dark")
    opened.page.evaluate("document.body.dataset.jpThemeLight = 'true'")
    opened.until("!p.ring.dark")


def test_a_reload_shows_the_same_players_again(opened):
    opened.page.reload()
    opened.run()
    assert opened.ask("p.data.branches.length") >= 1
    assert opened.errors == []


PICTURE, COMPLAINT = ".jp-OutputArea-child img", "text=/Error displaying widget|Loading widget/"


def seen(page, selector):
    """Return the number of matching elements that are displayed, whether or not they are scrolled into view."""
    return page.locator(selector).evaluate_all("(all) => all.filter((it) => it.getClientRects().length).length")


def test_a_saved_notebook_shows_still_pictures_without_its_kernel(opened):
    page = opened.page
    assert seen(page, ".dlst") == 3
    assert seen(page, PICTURE) == 0
    page.keyboard.press("Control+s")
    path = opened.folder / "notebook.ipynb"
    wait_until(lambda: pictures(path) == 3)
    address, token = page.url.split("/lab/")[0], opened.token
    with urllib.request.urlopen(f"{address}/api/kernels?token={token}") as reply:
        (kernel,) = json.load(reply)
    order = urllib.request.Request(f"{address}/api/kernels/{kernel['id']}?token={token}", method="DELETE")
    urllib.request.urlopen(order).close()
    # JupyterLab does not trust a notebook from another author: it shows no widgets and runs no scripts.
    other = json.loads(path.read_text())
    other["cells"][0]["source"] = "# written by a colleague"
    (opened.folder / "other.ipynb").write_text(json.dumps(other))
    for name in ("notebook", "other"):
        page.goto(f"{address}/lab/tree/{name}.ipynb?reset&token={token}")  # reset closes the other notebooks
        page.wait_for_selector("text=/\\| Idle/")
        wait_until(lambda: seen(page, PICTURE) == 3 and seen(page, COMPLAINT) == 0)
        assert seen(page, ".dlst") == 0
        assert page.locator(PICTURE).first.evaluate("(it) => it.naturalWidth") > 300
    assert opened.errors == []


def pictures(path):
    """Return the number of images in a saved notebook."""
    cells = json.loads(path.read_text())["cells"]
    return sum("image/png" in it.get("data", {}) for cell in cells for it in cell["outputs"])


NESTED = """
import distlab as dl, ipywidgets as w

def show(title, nodes=3):
    return dl.player(dl.Raft(nodes, seed=1), until="0.3s", title=title, height=300)

def output(view):
    made = w.Output()
    with made:
        display(view)
    return made

w.interact(lambda nodes=3: show(f"slider {nodes}", nodes), nodes=(3, 7, 2))
display(output(dl.spacetime(dl.Raft(3, trace="full").run_for(1), title="output", height=200)))
display(w.HBox([show("left").widget(), w.VBox([show("right").widget()])]))
display(w.Tab([show("front").widget(), output(show("behind"))], titles=["one", "two"]))
display(w.Accordion([show("folded").widget()], titles=["unfold"]))
"""


def test_views_work_under_a_slider_and_in_other_widgets(opened, tmp_path):
    (folder := tmp_path / "root").mkdir()
    notebook(folder / "notebook.ipynb", [NESTED])
    browser = opened.page.context.browser
    with lab(folder) as url, browser.new_context(viewport={"width": 1366, "height": 2200}) as context:
        nested = Lab(page := context.new_page(), url)

        def view(title):
            found = page.locator(".dlst", has=page.get_by_text(title, exact=True))
            canvas = found.locator(".dlst-stage canvas")
            canvas.wait_for()
            wait_until(lambda: canvas.evaluate("(it) => it.width > 300 && it.width === it.clientWidth"))
            return found

        for title in ("slider 3", "output", "left", "right", "front"):
            view(title)
        page.locator(".noUi-handle").press("ArrowRight")
        page.locator(".lm-TabBar-tabLabel").get_by_text("two", exact=True).click()
        page.get_by_text("unfold", exact=True).click()
        for title in ("slider 5", "behind", "folded"):
            view(title).locator(".dlst-stage canvas").press("End")
            view(title).get_by_text("0.300000 s").wait_for()
        assert seen(page, PICTURE) == 0
        assert nested.errors == []


def test_links_of_the_copied_manual_open_rendered_pages_with_pictures(opened, tmp_path):
    from playwright.sync_api import expect

    notebooks.copy(tmp_path / "course")
    with opened.page.context.browser.new_context() as context, lab(tmp_path / "course") as url:
        page = context.new_page()
        page.set_default_timeout(TIMEOUT * 1000)
        page.goto(url.replace("notebook.ipynb", "course.ipynb"))
        shown = page.locator(".jp-NotebookPanel:visible")

        def follow(label, heading):
            shown.locator("a[href*='/files/']", has_text=label).first.click()
            expect(shown.get_by_role("heading", name=heading).first).to_be_in_viewport(timeout=TIMEOUT * 1000)

        follow("exam questions", "Exam questions")
        follow("Raft logs", "Raft")
        picture = shown.locator(".jp-RenderedMarkdown img").first
        wait_until(lambda: picture.evaluate("(image) => image.naturalWidth") > 300)
        page.wait_for_selector("text=/\\| Idle/")
        assert seen(page, ".lm-TabBar-tab.jp-mod-dirty") == 0, "reading a page must not modify it"
        page.goto(url.replace("notebook.ipynb?", "manual/installation.ipynb?reset&"))
        follow("Saving", "Compatibility between versions")
