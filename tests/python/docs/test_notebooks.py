"""Every notebook runs from top to bottom without warnings, and its stored outputs include all of its plots.

The default tier runs the first one. ``UPDATE=1`` runs all, and stores their new outputs.
"""

import base64
import io
import os
import re
import time

import numpy as np
import pytest

from distlab.__main__ import main
from support.paths import ROOT
from support.tiers import slow

FOLDER = ROOT / "notebooks"
NOTEBOOKS = sorted(FOLDER.glob("*.ipynb"))
SECONDS = 240
QUICK = NOTEBOOKS if "UPDATE" in os.environ else NOTEBOOKS[:1]


def pictures(notebook):
    """Return the number of images in the output of each code cell."""
    outputs = [cell.get("outputs", []) for cell in notebook.cells if cell.cell_type == "code"]
    return [sum("image/png" in it.get("data", {}) for it in each) for each in outputs]


def palette(colours, counts):
    """Choose 256 colours: the 64 most frequent ones, then repeatedly the one that is farthest from all chosen so far."""
    frequent = np.argsort(-counts, kind="stable")[:64].tolist()
    chosen, distances = [], np.full(len(colours), np.inf)
    while len(chosen) < 256 and distances.max() > 0:
        chosen.append(frequent[len(chosen)] if len(chosen) < len(frequent) else distances.argmax())
        distances = np.minimum(distances, np.square(colours - colours[chosen[-1]]).sum(1))
    return colours[chosen]


def test_a_rare_colour_stays_close_in_a_stored_picture():
    greys = [[level, level, level, 255 - alpha] for level in range(256) for alpha in (0, 1)]
    kept = palette(np.array([*greys, [255, 255, 0, 255]]), np.array([100] * len(greys) + [1]))
    assert len(kept) == 256
    assert [255, 255, 0, 255] in kept.tolist()


def compress_outputs(notebook):
    """Reduce each image to 256 colours, which shrinks a notebook to a third.

    Widget outputs are removed, since they need a kernel. Each is stored with a static image.
    """
    from PIL import Image

    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.outputs = [it for it in cell.outputs if "data" not in it or "text/plain" in it["data"]]
    for output in (it for cell in notebook.cells for it in cell.get("outputs", [])):
        data = output.get("data", {})
        if "image/png" in data:
            whole = np.asarray(Image.open(io.BytesIO(base64.b64decode(data["image/png"]))).convert("RGBA"))
            colours, places, counts = np.unique(whole.reshape(-1, 4), axis=0, return_inverse=True, return_counts=True)
            kept = palette(colours.astype(int), counts)
            nearest = [np.square(kept - colour).sum(1).argmin() for colour in colours.astype(int)]
            picture = Image.fromarray(np.array(nearest, np.uint8)[places].reshape(whole.shape[:2]), "P")
            picture.putpalette(kept.astype(np.uint8).tobytes(), "RGBA")
            light = io.BytesIO()
            picture.save(light, "png", optimize=True)
            data["image/png"] = base64.b64encode(light.getvalue()).decode()


def test_there_are_notebooks():
    assert NOTEBOOKS


def test_the_index_lists_every_notebook_with_a_question():
    index = (FOLDER / "README.md").read_text(encoding="utf-8")
    assert re.findall(r"^\| \[.+\]\((.+)\) \| .+\? \|$", index, re.MULTILINE) == [path.name for path in NOTEBOOKS]


@pytest.mark.parametrize("path", [it if it in QUICK else slow(it) for it in NOTEBOOKS], ids=lambda path: path.stem)
def test_notebook_runs(path):
    nbclient, nbformat = pytest.importorskip("nbclient"), pytest.importorskip("nbformat")
    stored = nbformat.read(path, as_version=4)
    fresh = nbformat.read(path, as_version=4)
    nbformat.validate(stored)
    began = time.monotonic()
    options = {"timeout": SECONDS, "kernel_name": "python3", "record_timing": False, "coalesce_streams": True}
    nbclient.NotebookClient(fresh, resources={"metadata": {"path": str(FOLDER)}}, **options).execute()
    assert time.monotonic() - began < SECONDS
    warned = [it.text for cell in fresh.cells for it in cell.get("outputs", []) if it.get("name") == "stderr"]
    assert warned == []
    assert sum(pictures(fresh)) > 0
    if "UPDATE" in os.environ:
        compress_outputs(fresh)
        nbformat.write(fresh, path)
    else:
        assert pictures(stored) == pictures(fresh), "run `make notebooks`: readers of the file miss its pictures"


def test_copying_notebooks_keeps_edited_ones(tmp_path, capsys):
    folder = tmp_path / "course" / "week 1"
    assert main(["notebooks", str(folder)]) == 0
    assert [path.name for path in sorted(folder.iterdir())] == [path.name for path in NOTEBOOKS]
    mine = folder / NOTEBOOKS[0].name
    mine.write_text("my answers")
    assert main(["notebooks", str(folder)]) == 0
    assert mine.read_text() == "my answers"
    assert f"{mine.name} was changed there" in capsys.readouterr().out
    assert main(["notebooks", str(folder), "--force"]) == 0
    assert mine.read_bytes() == NOTEBOOKS[0].read_bytes()


def test_an_unwritable_folder_is_reported(tmp_path, capsys):
    (tmp_path / "file").write_text("")
    with pytest.raises(SystemExit, match="2"):
        main(["notebooks", str(tmp_path / "file")])
    assert "cannot write to" in capsys.readouterr().err
