"""nbconvert exports the interactive views of a notebook as their static images."""

import json

import pytest

from support.paths import ROOT
from support.pictures import launched

FOLDER = ROOT / "notebooks"


def stored(path):
    """Return the numbers of images and of players among a notebook's outputs."""
    found = json.loads(path.read_text(encoding="utf-8"))
    data = [it.get("data", {}) for cell in found["cells"] for it in cell.get("outputs", [])]
    players = ["".join(it.get("text/plain", "")).startswith("<Player") for it in data]
    return sum("image/png" in it for it in data), sum(players)


MOVING = [path for path in sorted(FOLDER.glob("*.ipynb")) if stored(path)[1]]


def test_some_notebooks_have_interactive_views():
    assert MOVING


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # nbconvert's own warnings
def test_html_export_shows_the_static_images(tmp_path):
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
@pytest.mark.filterwarnings("ignore")  # nbconvert's own warnings
def test_other_exports_have_the_static_images():
    nbconvert = pytest.importorskip("nbconvert")
    text, resources = nbconvert.MarkdownExporter().from_filename(str(MOVING[0]))
    assert len([it for it in resources["outputs"] if it.endswith(".png")]) == stored(MOVING[0])[0]
    assert text.count(".png)") == stored(MOVING[0])[0]
