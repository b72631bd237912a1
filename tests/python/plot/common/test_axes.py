"""Hand-made plots get the style of the built-in ones from ``dl.plot.axes``."""

import matplotlib.pyplot as plt
import pytest
from matplotlib.colors import to_hex

import distlab as dl
from distlab.plot.common._style import PALETTE


def frame(ax):
    return {side for side, spine in ax.spines.items() if spine.get_visible()}


def test_new_axes_have_the_size_the_frame_and_the_colours():
    ax = dl.plot.axes(size=(5, 2))
    assert tuple(ax.figure.get_size_inches()) == (5, 2)
    assert frame(ax) == frame(dl.plot.bars({"hits": 1})) == {"left", "bottom"}
    assert tuple(ax.plot([0, 1])[0].get_color() for _ in PALETTE) == PALETTE
    assert to_hex(ax.bar([0], [1])[0].get_facecolor()).upper() == PALETTE[0]


def test_given_axes_are_styled_and_their_neighbours_are_not():
    figure, (left, right) = plt.subplots(1, 2, figsize=(8, 3))
    assert dl.plot.axes(left) is left
    assert (len(frame(left)), len(frame(right))) == (2, 4)
    assert left.plot([0])[0].get_color() == PALETTE[0] != right.plot([0])[0].get_color()
    assert tuple(figure.get_size_inches()) == (8, 3)


@pytest.mark.parametrize("size", [5, (5,), (5, 0), (5, float("nan")), "wide"])
def test_a_size_is_two_positive_numbers(size):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match="size"):
        dl.plot.axes(size=size)
