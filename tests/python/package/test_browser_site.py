"""The site of ``make browser-site`` in Chromium, below a path of an nginx that forbids all other hosts."""

import doctest
import json
import re
import shutil
import subprocess
import sys
from urllib.parse import parse_qs, urlsplit

import pytest

import distlab as dl
from support.browser_site import NOTEBOOK, SITE, Tab, browser_context, build_stock_site, require_site
from support.notebooks import RUNNABLE_PAGES, answers
from support.paths import ROOT
from support.pictures import wait_until
from support.web_servers import MODULES, hosted

pytestmark = pytest.mark.slow

FILES = SITE / "course/files"
LEFT_OUT = ["21_real_code.ipynb", "22_live.ipynb", "25_real_servers.ipynb"]
NOTEBOOKS = [path.name for path in sorted(ROOT.glob("notebooks/*.ipynb")) if path.name not in LEFT_OUT]
PLAYER = "[...document.querySelectorAll('*')].find((element) => element.player)?.player"
BANNER = f"getComputedStyle({NOTEBOOK}.node, '::after').content.includes('Python is starting')"

REAL_TIME = re.compile(r"(?<=passed in )[\d.]+s|(?<=failed in )[\d.]+s")
"""The figures in stored outputs that depend on the machine."""


@pytest.fixture
def host():
    with hosted() as found:
        yield found
        assert found.refused == []
        # JupyterLab asks the API for each path in a traceback.
        assert [name for name in found.missing if name != "/favicon.ico" and "course/api/" not in name] == []


@pytest.fixture
def tab(request):
    with browser_context(getattr(request, "param", "chromium"), viewport={"width": 1400, "height": 1000}) as context:
        yield Tab(context.new_page())


def shown(outputs):
    """Return the text of a cell's outputs, and the number of its pictures. A stored notebook has no widgets."""
    text, pictures = "", 0
    for output in outputs:
        assert output["output_type"] != "error", "\n".join(output["traceback"])
        assert output.get("name") != "stderr", output["text"]
        data = output.get("data", {})
        if "image/png" in data:
            pictures += 1
        elif "application/vnd.jupyter.widget-view+json" not in data:
            text += "".join(output.get("text") or data.get("text/plain", ""))
    return REAL_TIME.sub("", text), pictures


def stored_cells(path):
    return [cell for cell in json.loads(path.read_text(encoding="utf-8"))["cells"] if cell["cell_type"] == "code"]


def check_answers(tab, name):
    """Run the answers of the open notebook's exercises in new cells."""
    for answer in answers(json.loads((FILES / name).read_text(encoding="utf-8"))["cells"]):
        text, _ = shown(tab.run(answer.code))
        assert answer.matches(text), (answer, text)


@pytest.mark.parametrize("name", NOTEBOOKS)
def test_a_notebook_runs_unchanged_and_prints_its_stored_text(tab, host, name):
    stored, cells = stored_cells(ROOT / "notebooks" / name), tab.open(host, name).run_all()
    assert ["".join(cell["source"]) for cell in cells] == ["".join(cell["source"]) for cell in stored]
    assert [shown(cell["outputs"]) for cell in cells] == [shown(cell["outputs"]) for cell in stored]
    check_answers(tab, name)


@pytest.mark.parametrize("name", RUNNABLE_PAGES)
def test_a_page_runs_and_shows_the_results_of_the_manual(tab, host, name):
    flags = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE
    pairs = list(zip(stored_cells(FILES / name), tab.open(host, name).run_all(), strict=True))
    assert any(stored["outputs"] for stored, _ in pairs)
    for stored, cell in pairs:
        expected, text = shown(stored["outputs"])[0], shown(cell["outputs"])[0]
        assert doctest.OutputChecker().check_output(f"...{expected.strip()}...", text, flags), (cell["source"], text)
    check_answers(tab, name)


def scroll_to(tab, code):
    """Scroll to the output of the first cell that contains this code."""
    script = f"""async (code) => {{
      const notebook = {NOTEBOOK}.content;
      await notebook.scrollToItem(notebook.widgets.findIndex((cell) => cell.model.sharedModel.source.includes(code)), "end");
    }}"""
    tab.page.evaluate(script, code)


@pytest.mark.parametrize("tab", ["chromium", "firefox"], indirect=True)
def test_a_student_follows_the_link_and_crashes_a_node_in_the_player(tab, host):
    tab.page.goto(host.address)
    tab.page.get_by_role("link", name="Start the course in your browser").click()
    tab.opened().wait(BANNER)
    tab.page.get_by_role("blockquote").get_by_text("Your edits are saved in this browser").wait_for()
    cells, stored = tab.run_all(), stored_cells(FILES / "00_tour.ipynb")
    assert [shown(cell["outputs"]) for cell in cells] == [shown(cell["outputs"]) for cell in stored]
    assert tab.page.locator("#distlab-notices [role=alert]").all_inner_texts() == []
    tab.wait(f"!{BANNER}")
    assert not any("pytest" in name or "networkx" in name for name, _ in host.sent)
    scroll_to(tab, "dl.player(")
    tab.wait(PLAYER)
    x, y = tab.page.evaluate(f"() => (({{ x, y }}) => [x, y])({PLAYER}.ring.nodes[1])")
    tab.page.locator(".dlpl .dlst-stage canvas").click(position={"x": x, "y": y})
    tab.page.locator(".dlpl-verbs button", has_text="crash").first.click()
    tab.wait(f"{PLAYER}.data.branches.length === 2 && {PLAYER}.head.branch === 1")
    assert tab.page.evaluate(f"() => {PLAYER}.data.branches[1].name") == "crash n1"


def test_a_slider_draws_its_plot_again(tab, host):
    sources = ["".join(cell["source"]) for cell in stored_cells(FILES / "20_load_balancing.ipynb")]
    tab.open(host, "README.ipynb").run(sources[0])
    first = tab.run(next(source for source in sources if "IntSlider" in source))[-1]["data"]["image/png"]
    scroll_to(tab, "IntSlider")
    tab.page.locator(".widget-readout").fill("5")
    tab.page.keyboard.press("Enter")
    wait_until(lambda: tab.cells()[-1]["outputs"][-1]["data"]["image/png"] != first)
    assert shown(tab.run("slider.value")) == ("5", 0)


def download(tab, command, folder):
    with tab.page.expect_download() as started:
        tab.command(command)
    started.value.save_as(path := folder / started.value.suggested_filename)
    return path


def test_an_edit_survives_a_reload_is_downloaded_and_can_be_undone(tab, host, tmp_path):
    tab.open(host, "00_tour.ipynb").wait(f"{NOTEBOOK}.sessionContext.kernelDisplayStatus === 'idle'")
    saved = "(await jupyterapp.serviceManager.contents.get('00_tour.ipynb')).last_modified"
    original = json.loads((SITE / "course/api/contents/all.json").read_text())["content"][0]["last_modified"]
    assert tab.page.evaluate(f"async () => [{NOTEBOOK}.model.dirty, {saved}]") == [False, original]
    tab.page.locator(".jp-CodeCell .cm-content").first.click()
    tab.page.keyboard.press("Control+Home")
    tab.page.keyboard.type("# my answer\n")
    tab.wait(f"!{NOTEBOOK}.model.dirty")  # without a click on Save
    tab.page.reload()
    assert tab.opened().cells()[0]["source"].startswith("# my answer")
    assert stored_cells(download(tab, "docmanager:download", tmp_path))[0]["source"].startswith("# my answer")
    tab.page.evaluate("() => jupyterapp.commands.execute('docmanager:delete-file', { path: '00_tour.ipynb' })")
    assert tab.open(host, "00_tour.ipynb").cells()[0]["source"].startswith("import matplotlib")


def test_the_kernel_survives_errors_and_its_saves_open_on_a_desktop(tab, host, tmp_path):
    tab.open(host, "README.ipynb")
    node = "class Bad(dl.Node):\n    def on_start(self, cx): 1 / 0"
    assert "ZeroDivisionError" in tab.run(f"import distlab as dl\n{node}\ndl.Cluster.of([Bad()]).run()")[0]["ename"]
    assert "a host in a browser" in tab.run("dl.Hosts({'a': print})")[0]["evalue"]
    assert shown(tab.run("dl.Raft(3, seed=5).run_for('1s').save('raft.distlab');")) == ("", 0)
    tab.command("filebrowser:refresh")
    tab.page.locator(".jp-DirListing-item", has_text="raft.distlab").click()
    loaded = dl.load(download(tab, "filebrowser:download", tmp_path))
    assert loaded.run_for("1s").fingerprint == dl.Raft(3, seed=5).run_for("2s").fingerprint


WRITERS = """
import importlib, os, pathlib, distlab as dl

def elected(nodes, seed):
    return dl.Raft(nodes, seed=seed).run_for("1s").fingerprint

def write(folder, seed):
    raft = dl.Raft(5, seed=seed, trace="full")
    raft.workload(rate=100, until=4)
    raft.run(until=4).save(folder / "large.distlab")
    raft.history.to_jsonl(folder / "history.jsonl")
    dl.Plan([(seed, "heal")]).save(folder / "plan.json")
    dl.memory.MemoryTrace(range(seed, 9999)).save(folder / "trace.txt.gz")
    dl.player(dl.Raft(3, seed=seed), until="0.5s").to_html(folder / "player.html")
    dl.sweep(elected, {"nodes": [3]}, seeds=2 * seed, keep=folder / "runs.jsonl")

contents = []
for folder in map(pathlib.Path, ("written", "/tmp/written")):
    folder.mkdir()
    write(folder, 1), write(folder, 2)
    contents.append({path.name: path.read_bytes() for path in folder.iterdir()})
print(len(contents[0]), [name for name in contents[0] | contents[1] if contents[0].get(name) != contents[1].get(name)])
for name in ("first", "second"):
    pathlib.Path(f"{name}.py").write_text(f"print('{name}')")
    importlib.import_module(name)
"""


def test_the_folder_of_jupyterlab_holds_what_an_ordinary_folder_holds(tab, host):
    assert shown(tab.open(host, "README.ipynb").run(WRITERS)) == ("6 []\nfirst\nsecond\n", 0)


def test_a_sweep_that_only_a_restart_can_end_keeps_its_finished_runs(tab, host):
    code = "import distlab as dl\ndef run(seed):\n    while seed == 1: pass\n    return seed\n"
    tab.open(host, "README.ipynb").run(f"{code}dl.sweep(run, {{}}, seeds=3, keep='runs.txt')", wait=False)
    read = "jupyterapp.serviceManager.contents.get('runs.txt', { content: true })"
    kept = f"() => {read}.then((file) => file.format === 'base64' ? atob(file.content) : file.content, () => '')"
    wait_until(lambda: tab.page.evaluate(kept).count('"result"') == 1)
    tab.page.evaluate(f"async () => {{ await {NOTEBOOK}.sessionContext.restartKernel(); }}")
    cut = "with open('cut.txt', 'w') as file: file.write(open('runs.txt').read()[:-5])\n"
    assert "incomplete" in tab.run(f"{code}{cut}dl.sweep(run, {{}}, seeds=1, keep='cut.txt')")[0]["evalue"]
    assert shown(tab.run("len(open('runs.txt').readlines())")) == ("2", 0)


def test_a_request_to_another_host_would_be_noticed(tab):
    with hosted() as host, hosted() as other:
        tab.open(host, "README.ipynb").run(f"from pyodide.http import pyfetch\nawait pyfetch('{other.address}')")
        wait_until(lambda: host.refused)
        assert other.sent == []


def test_a_teacher_adds_a_notebook_without_any_tool(tab, tmp_path):
    shutil.copytree(SITE / "course", course := tmp_path / "course")
    (course / "files/week 1").mkdir()
    shutil.copy(ROOT / "notebooks/00_tour.ipynb", course / "files/week 1/Übung 1.ipynb")
    subprocess.run([sys.executable, "-S", course / "update_files.py"], check=True)
    (course / "files/#2.ipynb").touch()
    assert b"Rename" in subprocess.run([sys.executable, course / "update_files.py"], capture_output=True).stderr
    with hosted(tmp_path) as host:
        assert shown(tab.open(host, "week 1/Übung 1.ipynb").run("import distlab; distlab.Raft(3).nodes[0]")) == (
            "'n0'",
            0,
        )


def test_the_wheel_installs_into_a_stock_jupyterlite(tab, tmp_path):
    with hosted(build_stock_site(tmp_path), directives=MODULES) as host:
        tab.open(host, "line.ipynb").run("%pip install distlab matplotlib")
        outputs = tab.run("import distlab as dl\nraft = dl.Raft(3).run_for('1s')\nraft.plot()\nprint(raft.fingerprint)")
    assert shown(outputs) == (f"{dl.Raft(3).run_for('1s').fingerprint}\n", 1)


def test_the_manual_links_to_each_notebook_and_no_page_to_a_missing_one():
    require_site()
    linked = set()
    for page in (path for path in SITE.rglob("*.html") if "course" not in path.relative_to(SITE).parts):
        for address in map(urlsplit, re.findall(r'<a class="course" href="([^"]+)"', page.read_text(encoding="utf-8"))):
            assert (page.parent / address.path).resolve() == SITE / "course/lab/index.html"
            linked.update(parse_qs(address.query)["path"])
    assert linked == {*NOTEBOOKS, *RUNNABLE_PAGES, "README.ipynb"} and len(NOTEBOOKS) >= 24
    links = [
        path.parent / address
        for path in FILES.rglob("*.ipynb")
        for address in re.findall(r"\]\(([^)#:]+\.ipynb)", path.read_text(encoding="utf-8"))
    ]
    assert links and [path for path in links if not path.exists()] == []
    assert not any((FILES / name).exists() for name in LEFT_OUT)


def test_the_site_has_the_licence_of_each_part():
    require_site()
    text = (SITE / "licenses.txt").read_text(encoding="utf-8")
    packages = json.loads((SITE / "course/pyodide/pyodide-lock.json").read_text())["packages"]
    parts = [f"{name} {package['version']}" for name, package in packages.items()]
    parts += ["Mozilla Public License", "FreeType", "Qhull", "DejaVu", "@jupyterlab/application", "furo", "pyo3"]
    assert [part for part in parts if part not in text] == []
