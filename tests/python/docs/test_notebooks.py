"""Every notebook runs from top to bottom without warnings, its figures are legible, and its file stores all of them.

The answers of its exercises run after its last cell, and print what they state.
The default tier runs the tour. ``UPDATE=1`` runs all, and stores their new outputs.
"""

import base64
import doctest
import io
import json
import os
import re

import numpy as np
import pytest

import distlab as dl
from distlab.cli.commands import main
from distlab.notebooks import copy
from small_png import EDGE_ERROR, compressed
from support import legible
from support.notebooks import RUNNABLE_PAGES, answers
from support.paths import ROOT
from support.platforms import WINDOWS
from support.servers import require
from support.tiers import slow

FOLDER = ROOT / "notebooks"
NOTEBOOKS = sorted(FOLDER.glob("[0-9]*.ipynb"))
SECONDS = 240

QUICK = NOTEBOOKS if "UPDATE" in os.environ else NOTEBOOKS[:1]

# pyzmq warns on Windows.
ignore_proactor_warning = pytest.mark.filterwarnings("ignore:Proactor event loop does not implement:RuntimeWarning")


def pictures(notebook):
    """Return the number of images in the output of each code cell."""
    outputs = [cell.get("outputs", []) for cell in notebook.cells if cell.cell_type == "code"]
    return [sum("image/png" in it.get("data", {}) for it in each) for each in outputs]


def execute(notebook, log):
    """Run a notebook in place, and return the index of the cell and the faults of each illegible figure."""
    nbclient = pytest.importorskip("nbclient")
    log.touch()
    # The kernel runs this line before the first cell, so the cells and their execution counts stay as they are.
    setup = f"__import__('runpy').run_path({legible.__file__!r})['log_faults']({str(log)!r})"
    options = {"timeout": SECONDS, "kernel_name": "python3", "record_timing": False, "coalesce_streams": True}
    options["extra_arguments"] = [f"--IPKernelApp.exec_lines={setup}"]
    nbclient.NotebookClient(notebook, resources={"metadata": {"path": str(FOLDER)}}, **options).execute()
    checked = [json.loads(line) for line in log.read_text(encoding="utf-8").splitlines()]
    assert len(checked) >= sum(pictures(notebook)), "a figure was shown, but not checked"
    indices = {cell.get("execution_count"): index for index, cell in enumerate(notebook.cells)}
    return [(indices[count], faults) for count, faults in checked if faults]


def execute_with_answers(notebook, log):
    """Run a notebook in place, and then each answer in a temporary cell. Return illegible figures and wrong answers."""
    v4 = pytest.importorskip("nbformat").v4
    stated, end = answers(notebook.cells), len(notebook.cells)
    notebook.cells += [v4.new_code_cell(answer.code) for answer in stated]
    faults = execute(notebook, log)
    for answer, cell in zip(stated, notebook.cells[end:], strict=True):
        cell.outputs = [output for output in cell.outputs if "image/png" not in output.get("data", {})]
        if not answer.matches(printed(cell)):
            faults.append(f"answer {answer.number} prints {printed(cell)!r}, not {answer.output!r}")
    del notebook.cells[end:]
    return faults


def is_widget(data):
    text = data.get("text/plain", "")
    return not text or text.startswith("IntSlider(")


def compress_outputs(notebook):
    """Compress each image, and remove widget outputs, which need a kernel. Each widget is stored with a static image."""
    notebook.metadata.pop("widgets", None)
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.outputs = [it for it in cell.outputs if "data" not in it or not is_widget(it["data"])]
    for output in (it for cell in notebook.cells for it in cell.get("outputs", [])):
        data = output.get("data", {})
        if "image/png" in data:
            data["image/png"] = base64.b64encode(compressed(base64.b64decode(data["image/png"]))).decode()


def store(draw):
    """Draw a figure, and return its PNG file before and after it is stored, and the change of each pixel."""
    from matplotlib.figure import Figure
    from PIL import Image

    figure, out = Figure((4, 2.5)), io.BytesIO()
    draw(figure.subplots())
    figure.savefig(out, format="png")
    files = out.getvalue(), compressed(out.getvalue())
    before, after = (np.asarray(Image.open(io.BytesIO(it)).convert("RGBA")).astype(int) for it in files)
    return *files, np.abs(after - before).max(2)


def test_a_stored_heat_map_keeps_every_colour():
    h, n = np.linspace(0.8, 1, 21), np.linspace(1, 5, 9)
    *_, change = store(lambda ax: dl.plot.emat_surface(h, n, dl.memory.emat(h=h, n=n[:, None], t=5, m=100), ax))
    assert not change.any()


def test_a_stored_line_plot_is_half_the_size_and_changes_only_slightly():
    before, after, change = store(lambda ax: dl.memory.emat.plot(ax, against="h", n=[1, 2, 3]))
    assert len(after) < len(before) / 2
    assert change.max() <= EDGE_ERROR


def test_there_are_notebooks():
    assert NOTEBOOKS


def test_the_tour_comes_first_is_short_and_has_a_player():
    assert NOTEBOOKS[0].name == "00_tour.ipynb"
    cells = json.loads(NOTEBOOKS[0].read_text(encoding="utf-8"))["cells"]
    code = ["".join(it["source"]) for it in cells if it["cell_type"] == "code"]
    assert len(code) <= 6
    assert any("dl.player(" in it for it in code)


def test_the_index_lists_every_notebook_with_a_question():
    index = (FOLDER / "README.md").read_text(encoding="utf-8")
    assert re.findall(r"^\| \[.+\]\((.+)\) \| .+\? \|$", index, re.MULTILINE) == [path.name for path in NOTEBOOKS]


@pytest.mark.parametrize("path", [it if it in QUICK else slow(it) for it in NOTEBOOKS], ids=lambda path: path.stem)
@ignore_proactor_warning
def test_notebook_runs(path, tmp_path):
    if path.stem == "25_real_servers":
        require("etcd", "redis-server", modules=["redis"])
    nbformat = pytest.importorskip("nbformat")
    stored = nbformat.read(path, as_version=4)
    fresh = nbformat.read(path, as_version=4)
    nbformat.validate(stored)
    faults = execute_with_answers(fresh, tmp_path / "faults.jsonl")
    warned = [it.text for cell in fresh.cells for it in cell.get("outputs", []) if it.get("name") == "stderr"]
    assert warned == []
    assert sum(pictures(fresh)) > 0
    if "UPDATE" in os.environ:
        compress_outputs(fresh)
        nbformat.write(fresh, path)
    else:
        assert pictures(stored) == pictures(fresh), "run `make notebooks`: readers of the file miss its pictures"
    assert faults == []


def printed(cell):
    return "".join(output.get("text") or output.data["text/plain"] for output in cell.outputs)


@pytest.mark.slow
@pytest.mark.parametrize("name", RUNNABLE_PAGES)
@ignore_proactor_warning
def test_a_page_runs_as_a_notebook_and_shows_the_same_results(name, tmp_path):
    nbformat = pytest.importorskip("nbformat")
    copy(tmp_path)
    notebook = nbformat.read(tmp_path / name, as_version=4)
    expected = [(cell, printed(cell)) for cell in notebook.cells if cell.get("outputs")]
    assert expected
    assert execute_with_answers(notebook, tmp_path / "faults.jsonl") == []
    assert [out for cell in notebook.cells for out in cell.get("outputs", []) if out.get("name") == "stderr"] == []
    flags = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE
    for cell, text in expected:
        assert doctest.OutputChecker().check_output(f"...{text.strip()}...", printed(cell), flags), cell.source


@pytest.mark.thorough
@ignore_proactor_warning
def test_an_illegible_figure_of_a_notebook_is_reported_with_its_cell(tmp_path):
    v4 = pytest.importorskip("nbformat").v4
    draw = "plt.figure(figsize=(1, 1)).gca().text(0, 0, 'x', size={}).axes.axis('off');"
    cells = [v4.new_code_cell(code) for code in ("import matplotlib.pyplot as plt", draw.format(9), draw.format(5))]
    notebook = v4.new_notebook(cells=[v4.new_markdown_cell("# Title"), *cells])
    bars = "plt.bar([0, 1], 1, color=['#D55E00', '#009E73'], label=['a', 'b']); plt.legend();"
    notebook.cells.append(v4.new_code_cell(bars))
    found = execute(notebook, tmp_path / "faults.jsonl")
    assert found == [(3, [["small", "x (5.0 pt)"]]), (4, [["hue", "a / b / grey"]])]


@pytest.mark.thorough
@ignore_proactor_warning
def test_an_answer_runs_in_the_final_state_and_a_wrong_output_is_reported(tmp_path):
    v4 = pytest.importorskip("nbformat").v4
    exercise = (
        "{0}. What is x?\n\n<details><summary>Answer</summary>\n\nIt is {0}.\n\n"
        "```python\nprint(x)\n```\n\nOutput:\n\n```text\n{0}\n```\n\n</details>\n\n"
    )
    text = f"## Exercises\n\n{exercise.format(1)}{exercise.format(2)}"
    notebook = v4.new_notebook(cells=[*map(v4.new_code_cell, ["x = 1", "x = 2"]), v4.new_markdown_cell(text)])
    assert execute_with_answers(notebook, tmp_path / "faults.jsonl") == [r"answer 1 prints '2\n', not '1\n'"]
    assert len(notebook.cells) == 3


@pytest.mark.thorough
def test_copying_notebooks_keeps_edited_ones(tmp_path, capsys):
    folder = tmp_path / "course" / "week 1"
    assert main(["notebooks", str(folder)]) == 0
    assert set(os.listdir(folder)) == {*(path.name for path in NOTEBOOKS), "README.ipynb", "course.ipynb", "manual"}
    quote = '"' if WINDOWS else "'"
    assert capsys.readouterr().out.endswith(f"jupyter lab {quote}{folder}{quote}\n")
    mine = folder / NOTEBOOKS[0].name
    original = mine.read_bytes()
    mine.write_text("my answers")
    assert main(["notebooks", str(folder)]) == 0
    assert mine.read_text() == "my answers"
    assert f"{mine.name} was changed there" in capsys.readouterr().out
    assert main(["notebooks", str(folder), "--force"]) == 0
    assert mine.read_bytes() == original


def test_an_unwritable_folder_is_reported(tmp_path, capsys):
    (tmp_path / "file").write_text("")
    with pytest.raises(SystemExit, match="2"):
        main(["notebooks", str(tmp_path / "file")])
    assert "cannot write to" in capsys.readouterr().err
