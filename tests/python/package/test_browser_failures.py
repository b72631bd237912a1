"""The site's JupyterLab under failures, on a second visit and on a phone: it says what is wrong, and loses no work."""

import hashlib
import json
import os
import random
import re
import shutil
import subprocess
import sys
import time

import pytest

from support.browser_site import NOTEBOOK, SITE, Tab, browser_context
from support.pictures import wait_until
from support.web_servers import hosted

pytestmark = pytest.mark.slow

ALERT = "#distlab-notices [role=alert]"
FILES = "jupyterapp.serviceManager.contents"
KERNELS = "[...jupyterapp.serviceManager.sessions.running()].map((session) => session.path).sort()"
ISOLATION = "add_header Cross-Origin-Opener-Policy same-origin; add_header Cross-Origin-Embedder-Policy require-corp;"
IS_IDLE = f"{NOTEBOOK}.sessionContext.kernelDisplayStatus === 'idle'"


@pytest.fixture
def tab():
    with browser_context(viewport={"width": 1280, "height": 720}) as context:
        yield Tab(context.new_page())


@pytest.fixture
def host():
    with hosted() as found:
        yield found


def text_of(outputs):
    return "".join(
        out.get("text") or out.get("data", {}).get("text/plain") or f"{out['ename']}: {out['evalue']}"
        for out in outputs
    )


def own_course(folder, files):
    """Copy the course as it was published 40 days ago, and return a function that adds files as a teacher does."""
    course, published = shutil.copytree(SITE / "course", folder / "course"), time.time() - 40 * 86_400

    def add(files):
        for name, content in files.items():
            (course / "files" / name).write_bytes(content)
        subprocess.run([sys.executable, course / "update_files.py"], check=True)

    add(files)
    for path in course.rglob("*"):
        os.utime(path, (published, published))
    return add


STUCK = """
import distlab as dl
class Stuck(dl.Node):
    handler_time_limit = {limit}
    def on_start(self, cx):
        print("running", flush=True)
        while True: pass
dl.Cluster.of([Stuck()]).run()
"""


@pytest.mark.parametrize("directives", ["", "isolated"])
def test_the_stop_button_ends_a_cell_and_keeps_the_variables(tab, directives):
    with hosted(directives=directives and ISOLATION) as host:
        tab.open(host, "README.ipynb").run("import asyncio, time; kept = 42")
        for code in (
            "while True: pass",
            "time.sleep(600)",
            "await asyncio.sleep(600)",
            "while True: await asyncio.sleep(0)",
            None,
        ):
            tab.run(f"print('running')\n{code}" if code else STUCK.format(limit=None), wait=False)
            tab.wait_for_output("running")
            tab.stop()
            tab.wait_for_output("ename")
            assert any(name in text_of(tab.cells()[-1]["outputs"]) for name in ("KeyboardInterrupt", "CancelledError"))
            assert text_of(tab.run("kept")) == "42", code
        tab.stop()  # with nothing to stop
        assert text_of(tab.run("time.sleep(0.5); kept")) == "42"
        assert "did not return within 0.2 s" in text_of(tab.run(STUCK.format(limit=0.2)))
        assert tab.page.locator(ALERT).count() == 0


def test_a_host_that_isolates_its_pages_gives_whole_files(tab):
    code = "import pathlib; len({pathlib.Path('00_tour.ipynb').read_text() for _ in range(40)})"
    with hosted(directives=ISOLATION) as host:
        assert text_of(tab.open(host, "README.ipynb").run(code)) == "1"
        # With shared memory, the reads above fail only on a busy machine.
        assert [worker.url for worker in tab.page.workers if "coincident" in worker.url] == []


INTERRUPTED_LOOP = """
import asyncio, signal
asyncio.get_running_loop().call_later(0.1, signal.raise_signal, signal.SIGINT)
while True: await asyncio.sleep(0)
"""


def test_an_interrupt_that_lands_in_the_event_loop_ends_the_cell(tab, host):
    tab.open(host, "README.ipynb").run("kept = 42")
    tab.run(INTERRUPTED_LOOP, wait=False)
    tab.wait_for_output("CancelledError")
    assert text_of(tab.run("kept")) == "42"


FLOODS = {
    "lines": "print('still running', count)",
    "stderr": "print('still running', count, file=sys.stderr)",
    "logging": "logging.warning('still running %s', count)",
    "both streams": "print('still running'); print(count, file=sys.stderr)",
    "one line": "print('still running', count, end=' ')",
    "huge lines": "print('still running ' * 100_000 + str(count))",
    "progress": "print('\\rstill running', count, end='')",
    "display": "display(f'still running {count}')",
    "animation": "clear_output(wait=True); print('still running', count)",
    "updates": "handle.update(f'still running {count}')",
    "widget": "label.value = str(count)",
}
FLOOD = """
import ipywidgets, itertools, logging, sys
from IPython.display import clear_output
label, handle = ipywidgets.Label(), display("still running", display_id=True)
for count in itertools.count(): {}
"""


def test_stop_ends_each_loop_that_floods_the_page_and_its_error_is_shown(tab, host):
    tab.open(host, "README.ipynb").run("kept = 42")
    for name, statement in FLOODS.items():
        tab.run(FLOOD.format(statement), wait=False)
        tab.wait_for_output("still running")
        tab.page.wait_for_timeout(3000)
        tab.stop()
        tab.wait(f"{NOTEBOOK}.content.activeCell.outputArea.node.textContent.includes('KeyboardInterrupt')")
        *outputs, _ = tab.cells()[-1]["outputs"]
        assert len(outputs) < 500 and len(text_of(outputs)) < 500_000, name
        kept, count = map(int, text_of(tab.run("print(kept, count)")).split())
        if name not in ("animation", "widget"):  # the error may clear the last frame
            assert re.search(rf"\b({count}|{count - 1})\b", text_of(outputs)[-300:]), name
        assert kept == 42 and tab.page.locator(ALERT).count() == 0, name
        tab.command("notebook:clear-all-cell-outputs")


def test_capped_output_keeps_its_start_and_its_end_and_counts_the_rest(tab, host):
    def omitted(code, unit):
        start, note, end = re.split(r"\[Omitted here: (.*)\]\n", text_of(tab.run(code)))
        return start, int(re.search(rf"([\d,]+) {unit}", note)[1].replace(",", "")), end

    tab.open(host, "README.ipynb")
    for total, code in (
        (10_000, "for n in range(10_000): print(n)"),
        (10**6, "print('\\n'.join(map(str, range(10**6))))"),
    ):
        start, count, end = omitted(code, "lines")
        first, last = ([*map(int, text.split())] for text in (start, end))
        assert len(first) > 1000 and len(last) > 100
        assert first == [*range(len(first))] and last == [*range(len(first) + count, total)]
    start, count, end = omitted("print('a' + 'x' * 10**6 + 'z', end='')", "characters")
    assert (start[0], len(start) + count + len(end), end[-1]) == ("a", 10**6 + 2, "z")
    start, count, end = omitted("for n in range(1000): display([n])", "other outputs")
    assert start.startswith("[0][1]") and end.endswith("[999]") and (start + end).count("[") + count == 1000
    memory = "pyodide_js._module.HEAP8.length"
    tab.run(f"import pyodide_js; before = {memory}\nfor n in range(300): print(str(n) * 500_000)")
    assert int(text_of(tab.run(f"{memory} - before"))) < 10**8
    for total in (1900, 2100):  # the second ends within the lines that are held back
        assert text_of(tab.run(f"for n in range({total}): print(n)")).split() == [*map(str, range(total))]


def test_output_arrives_in_order_and_while_the_cell_runs(tab, host):
    code = "import sys, time\nfrom IPython.display import clear_output\n"
    outputs = tab.open(host, "README.ipynb").run(f"{code}print(1); display(2); print(3, file=sys.stderr); print(4); 5")
    assert text_of(outputs) == "1\n23\n4\n5"
    assert text_of(tab.run("for n in range(3000): print(n); clear_output(wait=True)")) == "2999\n"
    redirected = "import ipywidgets\nout = ipywidgets.Output()\nprint(1)\nwith out: print('x\\n' * 5000)\nprint(2)"
    assert text_of(tab.run(redirected)) == "1\n2\n"
    tab.run("print('x\\n' * 5000 + 'so' + ' far'); time.sleep(600)", wait=False)
    tab.wait_for_output("so far")
    tab.stop()
    tab.wait_for_output("ename")
    tab.run("print('x\\n' * 5000 + 'Your name?'); input()", wait=False)
    tab.page.locator(".jp-Stdin-input").fill("Ada")
    tab.page.keyboard.press("Enter")
    tab.wait_for_output("execute_result")
    assert re.search(r"x\nYour name\?\n\s*Ada\n'Ada'$", text_of(tab.cells()[-1]["outputs"]))


def test_each_of_many_cells_gets_its_own_output(tab, host):
    tab.open(host, "README.ipynb")
    add = f"(source) => {{ {NOTEBOOK}.model.sharedModel.addCell({{ cell_type: 'code', source }}); }}"
    for number in range(100):
        tab.page.evaluate(add, f"print({number})")
    assert [text_of(cell["outputs"]) for cell in tab.run_all()[-100:]] == [f"{number}\n" for number in range(100)]


def test_recursion_raises_and_a_dead_python_says_so(tab, host):
    setter = "class Server(dl.Node):\n    term = property(None, lambda self, value: setattr(self, 'term', value))\n"
    code = f"import distlab as dl\n{setter}    def on_start(self, cx): self.term = 0\ndl.Cluster.of([Server()]).run()"
    assert "RecursionError" in text_of(tab.open(host, "README.ipynb").run(code))
    for code in ("import os; os.abort()", "1 + 1"):
        assert "Python has ended" in text_of(tab.run(code))
    tab.page.locator(ALERT).get_by_role("button", name="Restart Python").click()
    tab.wait("!document.querySelector('.jp-KernelStatus-success')")
    tab.wait(IS_IDLE)
    assert text_of(tab.run("1 + 1")) == "2" and tab.page.locator(ALERT).count() == 0


@pytest.mark.parametrize("server", ["apache", "http.server"])
def test_a_notebook_works_on_other_servers(tab, server):
    with hosted(server=server) as host:
        code = "import distlab, os; distlab.Raft(3).nodes[0], os.path.exists('00_tour.ipynb')"
        assert text_of(tab.open(host, "README.ipynb").run(code)) == "('n0', True)"
        assert tab.page.locator(ALERT).count() == 0


@pytest.mark.parametrize("name", ["pyodide.asm.wasm.gzip", "runtime.js"])
def test_a_cell_ends_with_the_reason_if_python_cannot_start(tab, host, name):
    with host.withholding(f"course/pyodide/{name}"):
        text = text_of(tab.open(host, "README.ipynb").run("1 + 1"))
    assert name in text and "404" in text and "Restart Kernel" in text


def test_a_package_that_cannot_be_downloaded_is_named(tab, host):
    with host.withholding(f"course/pyodide/{next(SITE.glob('course/pyodide/networkx*')).name}"):
        tab.open(host, "README.ipynb").run("import networkx")
    assert "networkx" in tab.page.locator(ALERT).inner_text()
    assert text_of(tab.run("import networkx; networkx.Graph.__name__")).endswith("'Graph'")


def test_a_wrong_content_type_is_named(tab):
    with hosted(directives="location ~ \\.js$ { types {} default_type text/plain; }") as host:
        tab.page.goto(f"{host.address}course/lab/index.html")
        assert "content type (MIME type) text/plain" in tab.page.locator(ALERT).inner_text()


PARTS = 4


@pytest.mark.parametrize("part", range(PARTS))
def test_each_file_of_the_start_that_is_withheld_gives_a_message(tab, host, part):
    tab.open(host, "README.ipynb").run("1")
    # Without its page, JupyterLab has the server's message.
    names = sorted({name for name, _ in host.sent} - {"course/lab/index.html"})
    assert len(names) > 100
    reported, browser = [], tab.page.context.browser
    tab.page.close()
    for name in names[part::PARTS]:
        with host.withholding(name), browser.new_context() as context:
            (page := context.new_page()).goto(
                f"{host.address}course/lab/index.html?path=README.ipynb", wait_until="commit"
            )
            message = page.locator(ALERT, has_text=name)
            message.or_(page.locator(".jp-KernelStatus-success")).first.wait_for(timeout=120_000)
            if name in host.missing:  # others are loaded only when a cell runs
                message.first.wait_for(timeout=10_000)
                reported.append(name)
    assert len(reported) > 0.9 * len(names) / PARTS


def save(tab, name, text):
    tab.page.evaluate(
        f"([name, content]) => {FILES}.save(name, {{ type: 'file', format: 'text', content }})", [name, text]
    )


def read(tab, name):
    return tab.page.evaluate(
        f"async (name) => (await {FILES}.get(name, {{ content: true, format: 'text' }})).content", name
    )


def rename(tab, name, new_name):
    tab.command("filebrowser:refresh")
    tab.page.locator(".jp-DirListing-item", has_text=name).click()
    tab.page.keyboard.press("F2")
    tab.page.locator(".jp-DirListing-editor").fill(new_name)
    tab.page.keyboard.press("Enter")


def test_a_rename_asks_before_it_overwrites_and_a_new_file_takes_a_free_name(tab, host):
    tab.open(host, "README.ipynb").wait(IS_IDLE)
    save(tab, "0 work.txt", "three hours"), save(tab, "0 try.txt", "a first try")
    for button, expected in (("Cancel", "three hours"), ("Overwrite", "a first try")):
        rename(tab, "0 try.txt", "0 work.txt")
        tab.page.locator(".jp-Dialog").get_by_role("button", name=button).click()
        tab.page.wait_for_timeout(1000)
        assert read(tab, "0 work.txt") == expected and tab.page.locator(".jp-Dialog").count() == 0
    rename(tab, "0 work.txt", "manual")
    assert "already exists" in tab.page.locator(".jp-Dialog").inner_text()
    tab.page.keyboard.press("Escape")
    save(tab, "untitled.txt", "uploaded")
    assert (
        tab.page.evaluate(f"async () => (await {FILES}.newUntitled({{ type: 'file', ext: 'txt' }})).name")
        == "untitled1.txt"
    )
    code = "import os; os.replace('untitled.txt', '0 work.txt'); open('0 work.txt').read()"
    assert text_of(tab.run(code)) == "'uploaded'"


def notebook_of(text):
    cell = {"cell_type": "code", "id": "only", "metadata": {}, "source": text, "outputs": [], "execution_count": None}
    return json.dumps({"cells": [cell], "metadata": {}, "nbformat": 4, "nbformat_minor": 5})


def open_file(tab, name):
    tab.page.evaluate(
        "async (path) => { await (await jupyterapp.commands.execute('docmanager:open', { path })).context.ready; }",
        name,
    )


def tabs_of(tab, name):
    """Return the contents of each tab with this file."""
    script = """(path) => [...jupyterapp.shell.widgets("main")]
      .filter((tab) => tab.context?.path === path).map((tab) => tab.context.model.toString())"""
    return tab.page.evaluate(script, name)


def test_a_rename_onto_an_open_file_leaves_one_tab_with_the_new_contents(tab, host):
    tab.open(host, "README.ipynb").run("import os; os.mkdir('week')")
    for target, source, is_open, mover in (
        ("0 a.ipynb", "0 b.ipynb", True, "list"),
        ("0 c.txt", "0 d.txt", False, "list"),
        ("week/e.txt", "e.txt", True, "drag"),
        ("f.txt", "g.txt", True, "python"),
        ("h.txt", "i.txt", False, "python"),
    ):
        save(tab, target, notebook_of("# replaced")), save(tab, source, notebook_of("# moved"))
        for name in (target, source)[: 1 + is_open]:
            open_file(tab, name)
            if name.endswith(".ipynb"):
                tab.opened()
        if mover == "python":
            open_file(tab, "README.ipynb")
            tab.run(f"os.replace({source!r}, {target!r})")
        else:
            if mover == "list":
                rename(tab, source, target)
            else:
                tab.page.evaluate(f"() => {{ {FILES}.rename({source!r}, {target!r}); }}")
            tab.page.locator(".jp-Dialog").get_by_role("button", name="Overwrite").click()
        tab.page.wait_for_timeout(1000)
        assert ["# moved" in text for text in tabs_of(tab, target)] == [True], target
    tab.command("docmanager:save-all")
    assert "# moved" in read(tab, "0 a.ipynb") and tab.page.locator(".jp-Dialog").count() == 0
    assert tab.page.evaluate(KERNELS) == ["0 a.ipynb", "README.ipynb"]


def test_no_rename_hides_a_notebook_or_makes_it_another_kind_of_file(tab, host):
    tab.open(host, "README.ipynb").run("import os; os.mkdir('week'); open('week/work.txt', 'w').write('kept')")
    save(tab, "0 draft.ipynb", notebook_of("# mine"))
    for name, typed in (("0 draft.ipynb", "0 hw1"), ("0 hw1.ipynb", "0 hw1.2")):
        rename(tab, name, typed)
        tab.page.locator(".jp-DirListing-item", has_text=f"{typed}.ipynb").wait_for(timeout=10_000)
    rename(tab, "0 hw1.2.ipynb", ".ipynb")
    assert "hidden" in tab.page.locator(".jp-Dialog").inner_text()
    tab.page.keyboard.press("Escape")
    open_file(tab, "0 hw1.2.ipynb")
    assert tab.cells()[0]["source"] == "# mine"
    # Cutting a folder, and pasting it inside, asks for this.
    assert "itself" in tab.page.evaluate(f"() => {FILES}.rename('week', 'week/week').catch((error) => error.message)")
    assert read(tab, "week/work.txt") == "kept"


def test_after_a_reload_a_player_is_a_picture_and_another_widget_asks_for_a_run(tab, host):
    tab.open(host, "README.ipynb").run("import ipywidgets; ipywidgets.IntSlider()")
    tab.run("import distlab as dl; dl.player(dl.Raft(3), until='0.3s')")
    tab.page.locator(".distlab-picture").wait_for()
    tab.command("docmanager:save")
    tab.page.reload()
    tab.opened().page.locator(".jp-OutputArea img").wait_for()
    tab.wait(f"!{NOTEBOOK}.node.textContent.includes('Loading widget')")
    failed = tab.page.locator(".jp-OutputArea-output.jupyter-widgets:visible")
    assert "Run the cell" in failed.evaluate("(output) => getComputedStyle(output, '::after').content")


def test_a_teachers_files_reach_python_byte_for_byte(tab, tmp_path):
    draw = random.Random(1)
    suffixes = ("jsonl", "json", "txt", "csv", "log", "gz", "py", "html", "js", "svg", "md", "distlab", "ipynb")
    files = {f"drawn ü.{suffix}": draw.randbytes(300) for suffix in suffixes}
    files |= {
        "empty.json": b"",
        "spaced.json": b'{ "n": 12345678901234567890.0 }\r\n',
        "marked.csv": "\ufeffé\r\n".encode(),
        "bare": b"\xff",
    }
    own_course(tmp_path, files)
    digest = "print(hashlib.md5(repr([open(name, 'rb').read() for name in names]).encode()).hexdigest())"
    expected = hashlib.md5(repr([*files.values()]).encode()).hexdigest() + "\n"
    with hosted(tmp_path) as host:
        assert text_of(tab.open(host, "README.ipynb").run(f"import hashlib; names = {[*files]}\n{digest}")) == expected
        assert read(tab, "spaced.json") == files["spaced.json"].decode()
        # Opening for appending stores a copy in the browser.
        assert text_of(tab.run(f"for name in names: open(name, 'ab').close()\n{digest}")) == expected
        save(tab, "edited.txt", "é")
        assert (
            text_of(
                tab.run("with open('edited.txt', 'ab') as file: file.write(b'\\xff')\nopen('edited.txt', 'rb').read()")
            )
            == r"b'\xc3\xa9\xff'"
        )


def test_a_download_has_the_contents_of_its_file(tab, host):
    original = json.loads((SITE / "course/files/00_tour.ipynb").read_bytes())
    code = "import shutil; shutil.copyfile('00_tour.ipynb', '0.ipynb')\n"
    tab.open(host, "README.ipynb").run(
        f"{code}for suffix in 'txt log json bin'.split(): open(f'0.{{suffix}}', 'wb').write(b'[1]\\xff')"
    )
    tab.command("filebrowser:refresh")

    def download(name):
        tab.page.locator(".jp-DirListing-item").get_by_text(name, exact=True).click()
        with tab.page.expect_download() as started:
            tab.command("filebrowser:download")
        return started.value.path().read_bytes()

    def streams(notebook):
        outputs = [output for cell in notebook["cells"] for output in cell.get("outputs", [])]
        return ["".join(output["text"]) for output in outputs if "text" in output]

    assert {download(f"0.{suffix}") for suffix in ("txt", "log", "json", "bin")} == {b"[1]\xff"}
    assert streams(json.loads(download("0.ipynb"))) == streams(original)
    for name in ("00_tour.ipynb", "0.ipynb"):
        assert streams({"cells": tab.open(host, name).cells()}) == streams(original) != []


FILE_OPERATIONS = """
import os, random

def outcomes(root, seed):
    # Applies drawn operations to a folder, with files that stay open. Returns what each has seen.
    draw, seen, handles = random.Random(seed), [], {}
    folders = [root, f"{root}/d 5%", f"{root}/e"]
    os.mkdir(root)
    for step in range(120):
        path, other = (f"{draw.choice(folders)}/{draw.choice(['a b', 'a%20b', 'loss 5%.json'])}" for _ in range(2))
        action = draw.choice(["append", "append", "append", "write", "read", "read", "size", "replace", "remove", "mkdir", "move", "list"])
        if action in ("replace", "remove", "move"):
            while handles:
                handles.popitem()[1].close()
        try:
            if action == "append":
                key = path, draw.randrange(2)
                handles[key] = handles.get(key) or open(path, "ab", buffering=0)
                handles[key].write(draw.randbytes(3))
            elif action == "write":
                with open(path, "wb") as file:
                    file.write(draw.randbytes(5))
            elif action == "read":
                seen.append(open(path, "rb").read())
            elif action == "size":
                seen.append(os.path.getsize(path))
            elif action == "replace":
                os.replace(path, other)
            elif action == "remove":
                os.remove(path)
            elif action == "mkdir":
                os.mkdir(draw.choice(folders[1:]))
            elif action == "move":
                os.rename(*draw.sample(folders[1:], 2))
            else:
                seen.append(sorted(os.listdir(os.path.dirname(path))))
        except OSError as error:
            seen.append(type(error).__name__)
        seen.append((step, action))
    return seen

pairs = [pair for seed in range(4) for pair in zip(outcomes(f"{seed}", seed), outcomes(f"/tmp/{seed}", seed))]
print(len(pairs) > 600, [pairs[index - 2 : index + 2] for index, (own, other) in enumerate(pairs) if own != other][:1])
"""


def test_drawn_file_operations_do_what_they_do_in_an_ordinary_folder(tab, host):
    assert text_of(tab.open(host, "README.ipynb").run(FILE_OPERATIONS)) == "True []\n"
    tab.run("log = open('run.log', 'w'); print('flushed', file=log, flush=True)")
    wait_until(lambda: read(tab, "run.log") == "flushed\n")
    tab.page.evaluate(f"() => {FILES}.rename('README.ipynb', '50% done.ipynb')")
    tab.command("docmanager:save")
    tab.open(host, "00_tour.ipynb")
    tab.page.evaluate(
        "async () => { await jupyterapp.commands.execute('docmanager:open', { path: '50% done.ipynb' }); }"
    )
    tab.wait(f"{NOTEBOOK}.context.path === '50% done.ipynb'")
    assert "flushed" in tab.opened().cells()[-1]["source"] and tab.page.locator(".jp-Dialog").count() == 0


def test_an_outage_changes_no_file_and_empties_no_folder(tab, host):
    tab.open(host, "README.ipynb").run("import os; open('05_clocks.ipynb', 'a').write(' ')")
    with (
        host.withholding("course/files/00_tour.ipynb"),
        host.withholding("course/files/05_clocks.ipynb"),
        host.withholding("course/api/contents/manual/guide/all.json"),
    ):
        for code in (
            "open('00_tour.ipynb', 'a')",
            "os.listdir('manual/guide')",
            "open('manual/guide/browser.ipynb', 'a')",
        ):
            assert "OSError" in text_of(tab.run(code)), code
            assert "404" in tab.page.locator(ALERT, has_text="Python could not use").inner_text()
        assert text_of(tab.run("len(open('05_clocks.ipynb').read()) > 1000")) == "True"
    for name in ("00_tour.ipynb", "manual/guide/browser.ipynb"):
        assert text_of(tab.run(f"len(open({name!r}, 'rb').read())")) == str(
            (SITE / "course/files" / name).stat().st_size
        )


def test_a_full_storage_raises_an_error(tab, host):
    tab.open(host, "README.ipynb").run("import pathlib; path = pathlib.Path('large.bin'); path.touch()")
    tab.page.evaluate("IDBObjectStore.prototype.put = () => { throw new DOMException('', 'QuotaExceededError'); }, 0")
    assert "No space left" in text_of(tab.run("path.write_bytes(b'x')"))
    assert "large.bin" in tab.page.locator(ALERT).inner_text()


@pytest.mark.parametrize("is_granted", [True, False])
def test_the_site_says_if_it_did_not_get_persistent_storage(tab, host, is_granted):
    tab.page.add_init_script(
        f"navigator.storage.persist = async () => (window.isAsked = true, {str(is_granted).lower()})"
    )
    tab.open(host, "README.ipynb")
    assert tab.page.evaluate("isAsked") and tab.page.get_by_text("has not granted persistent storage").count() == (
        not is_granted
    )


def test_a_second_visit_finds_new_files_and_starts_one_python(tab, tmp_path):
    notebook = (SITE / "course/files/05_clocks.ipynb").read_bytes()
    add = own_course(tmp_path, {"week1.ipynb": notebook})
    with hosted(tmp_path) as host:
        for name in ("week1.ipynb", "00_tour.ipynb", "week6.ipynb", "week1.ipynb"):
            tab.page.goto("about:blank")
            if name == "week6.ipynb":
                add({name: notebook, "week1.ipynb": notebook.replace(b'"# ', b'"# Corrected: ', 1)})
            tab.open(host, name).wait(f"{NOTEBOOK}.context.path === '{name}'")
            tab.page.wait_for_timeout(5000)  # the layout is saved meanwhile
            assert tab.page.evaluate(KERNELS) == [name] and tab.page.evaluate(f"{NOTEBOOK}.context.path") == name
        assert "Corrected" in tab.page.evaluate(f"{NOTEBOOK}.model.toJSON().cells[0].source")
        tab.page.reload()
        tab.opened().page.wait_for_timeout(3000)
        assert tab.page.evaluate(KERNELS) == ["week1.ipynb"]
        tab.page.locator(".lm-DockPanel-tabBar").get_by_text("00_tour.ipynb").click()
        tab.wait(f"{KERNELS}.length === 2")
        tab.opened().run("import ipywidgets; ipywidgets.Button(description='a widget')")
        tab.page.get_by_role("button", name="a widget").wait_for(state="attached")


def printed_text(tab, folder):
    tab.page.pdf(path=(path := folder / "notebook.pdf"))
    return subprocess.run(["pdftotext", "-layout", path, "-"], capture_output=True, text=True, check=True).stdout


def test_a_print_right_after_opening_has_every_cell_and_output(tab, host, tmp_path):
    tab.page.add_init_script("window.requestIdleCallback = () => 0")  # as in a browser that is busy
    text = "".join(printed_text(tab.open(host, "27_practice.ipynb"), tmp_path).split())
    cells = tab.page.evaluate(f"{NOTEBOOK}.model.toJSON().cells")
    wanted = [line.lstrip("# ") for cell in cells for line in cell["source"].splitlines() if line.startswith("## ")]
    for cell in tab.cells():
        wanted += [cell["source"].splitlines()[-1], *(output.get("text", "")[-30:] for output in cell["outputs"])]
    assert len(wanted) > 30 and [part for part in wanted if "".join(part.split()) not in text] == []
    tab.run("for number in range(100): display(f'output {number}')")
    assert re.findall(r"output (\d+)", printed_text(tab, tmp_path))[-100:] == [*map(str, range(100))]


def test_a_print_in_the_dark_theme_has_dark_text_and_nothing_covers_a_player(tab, host, tmp_path):
    tab.open(host, "README.ipynb").run("import distlab as dl; dl.player(dl.Raft(3), until='0.3s')")
    tab.page.evaluate("() => { jupyterapp.commands.execute('apputils:change-theme', { theme: 'JupyterLab Dark' }); }")
    tab.wait("document.body.dataset.jpThemeLight === 'false' && !document.getElementById('jupyterlab-splash')")
    node = tab.page.evaluate("[...document.querySelectorAll('*')].find((each) => each.player).player.ring.nodes[1]")
    tab.page.locator(".dlpl .dlst-stage canvas").hover(position={"x": node["x"], "y": node["y"]})
    assert "election timer" in tab.page.locator(".dlst-tip:visible").inner_text()
    assert "voted" not in printed_text(tab, tmp_path)
    tab.page.emulate_media(media="print")
    for text in (".jp-RenderedMarkdown p", ".jp-CodeCell .cm-line"):
        colour = tab.page.locator(text).first.evaluate("(element) => getComputedStyle(element).color")
        assert max(map(int, re.findall(r"\d+", colour)[:3])) < 100, text


def test_printing_prints_the_whole_notebook_and_nothing_else(tab, host, tmp_path):
    tab.open(host, "05_clocks.ipynb").wait(IS_IDLE)
    tab.run("\n".join(f"# line {number}" for number in range(150)) + "\nprint('a long line ' * 30 + 'ends' + ' here')")
    tab.page.evaluate("window.print = () => (window.isPrinted = true), 0")
    tab.command("apputils:print")
    tab.wait("window.isPrinted")
    text = printed_text(tab, tmp_path)
    cells = tab.page.evaluate(f"{NOTEBOOK}.model.toJSON().cells")
    headings = [
        line.lstrip("# ")
        for cell in cells
        if cell["cell_type"] == "markdown"
        for line in cell["source"].splitlines()
        if line.startswith("## ")
    ]
    wanted = [*headings, *(f"# line {number}\n" for number in range(150)), "ends here"]
    assert headings and [part for part in wanted if " ".join(part.split()) not in " ".join(text.split())] == []
    assert "00_tour" not in text and "persistent storage" not in text


@pytest.mark.parametrize("earlier", [None, "27_practice.ipynb", "README.ipynb"])
def test_a_notebook_fills_a_phone(tab, host, earlier):
    if earlier:
        tab.open(host, earlier).wait(IS_IDLE)
    tab.page.set_viewport_size({"width": 390, "height": 664})
    tab.open(host, "27_practice.ipynb").wait(IS_IDLE)
    assert tab.page.evaluate(f"{NOTEBOOK}.node.offsetWidth") > 300
    tab.page.get_by_title("File Browser").first.click()
    tab.page.locator(".jp-DirListing-item", has_text="00_tour").dblclick()
    tab.wait(f"{NOTEBOOK}.context.path === '00_tour.ipynb' && {NOTEBOOK}.node.offsetWidth > 300")
