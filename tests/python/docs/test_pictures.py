"""Every system's page has a picture, which is the figure that the page's own code draws."""

import io

import matplotlib as mpl
import numpy as np
import pytest
from PIL import Image

import page_pictures
from page_pictures import all_pictures, pictures_in
from support.paths import ROOT

PICTURES = all_pictures()
WITHOUT_CLUSTER = {"goroutines", "hashing", "supported-go", "virtual-memory"}
MAX_BYTES = 60_000


def pixels(png):
    return np.asarray(Image.open(io.BytesIO(png)).convert("RGBA")).astype(int)


def is_same(one, other):
    """Return whether two PNG files differ by no more than rounding can explain."""
    one, other = pixels(one), pixels(other)
    return one.shape == other.shape and (np.abs(one - other).max(2) > 64).mean() < 1e-4


def page(*blocks):
    """Return a page with these code blocks. ``None`` stands for a picture."""
    parts = ["![A plot](../pictures/it.png)" if it is None else f"```python\n>>> {it}\n\n```" for it in blocks]
    return "\n\n".join(parts)


def test_every_system_has_a_picture_and_every_cluster_a_player():
    found = {it.stem: pictures_in(it.read_text(encoding="utf-8")) for it in ROOT.glob("docs/systems/*.md")}
    assert len(found) > 20
    assert [name for name, pictures in found.items() if not pictures] == []
    assert {name for name, pictures in found.items() if not any(it.has_player for it in pictures)} == WITHOUT_CLUSTER


def test_each_file_is_small_and_belongs_to_one_page():
    assert sorted(it.path for it in PICTURES) == sorted(page_pictures.FOLDER.glob("*.png")), "run `make pictures`"
    assert [it.name for it in PICTURES if it.path.stat().st_size > MAX_BYTES] == []


@pytest.mark.parametrize(
    "picture",
    [pytest.param(it, id=it.name, marks=() if it.name == "raft" else pytest.mark.thorough) for it in PICTURES],
)
def test_the_code_of_a_page_makes_its_picture(picture):
    png, player = picture.make()
    if picture.has_player:
        events, messages = player._branches[0].recording.counts()
        assert events and messages
        assert "recorded up to" not in repr(player), "the player ends before its run does"
    if page_pictures.VERSION.read_text(encoding="utf-8").strip() == mpl.__version__:
        assert is_same(png, picture.path.read_bytes()), "run `make pictures`: the page shows an outdated picture"


def test_a_picture_shows_the_block_above_it_or_else_the_first():
    start = "import matplotlib.pyplot as plt"
    rising, falling = (f"plt.figure(figsize=(1, 1)).gca().plot({it})" for it in ([0, 1], [1, 0]))
    pages = page(start, rising, None, falling), page(None, f"{start}; {rising}", falling), page(start, falling, None)
    above, first, other = (pictures_in(it)[0].make()[0] for it in pages)
    assert is_same(above, first) and not is_same(above, other)


def test_a_picture_without_a_figure_or_with_an_empty_plot_is_an_error():
    with pytest.raises(ValueError, match="it.png: its page has no example"):
        pictures_in(page(None))
    with pytest.raises(ValueError, match="it.png: its code block draws no figure"):
        pictures_in(page("import matplotlib.pyplot as plt; plt.figure()", "1 + 1", None))[0].make()
    with pytest.raises(Warning, match="has not run"):
        pictures_in(page("import distlab as dl; dl.Raft(3).plot()", None))[0].make()
