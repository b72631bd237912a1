"""What nbconvert makes of a notebook with moving pictures: a page with still ones, since nothing runs there."""

import json

import pytest

from support.paths import ROOT
from support.pictures import launched

FOLDER = ROOT / "notebooks"


def stored(path):
    """How many pictures a notebook holds, and how many of its outputs are players."""
    found = json.loads(path.read_text(encoding="utf-8"))
    data = [it.get("data", {}) for cell in found["cells"] for it in cell.get("outputs", [])]
    players = ["".join(it.get("text/plain", "")).startswith("<Player") for it in data]
    return sum("image/png" in it for it in data), sum(players)


MOVING = [path for path in sorted(FOLDER.glob("*.ipynb")) if stored(path)[1]]


def test_there_are_notebooks_with_moving_pictures():
    assert MOVING


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # its own
def test_still_pictures_are_seen(tmp_path):
    nbconvert = pytest.importorskip("nbconvert")
    with launched() as browser:
        for path in MOVING:
            text, _ = nbconvert.HTMLExporter().from_filename(str(path))
            file = tmp_path / f"{path.stem}.html"
            file.write_text(text, encoding="utf-8")
            context = browser.new_context()
            context.route("**/*", lambda it: it.continue_() if it.request.url.startswith("file:") else it.abort())
            page = context.new_page()
            page.goto(file.as_uri(), wait_until="domcontentloaded")
            seen = page.locator("img").evaluate_all(
                "(all) => all.filter((it) => it.naturalWidth > 100 && it.getClientRects().length).length"
            )
            assert seen == stored(path)[0], path.name
            assert page.get_by_text("Error displaying widget").count() == 0
            context.close()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # its own
def test_other_formats_have_them_too():
    nbconvert = pytest.importorskip("nbconvert")
    text, resources = nbconvert.MarkdownExporter().from_filename(str(MOVING[0]))
    assert len([it for it in resources["outputs"] if it.endswith(".png")]) == stored(MOVING[0])[0]
    assert text.count(".png)") == stored(MOVING[0])[0]
