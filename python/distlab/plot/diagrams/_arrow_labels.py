"""Writes the contents of messages on their arrows, so that no label covers another one or a node's line.

The size of the axes is final only when the figure is drawn, so an artist places the labels at that moment. This module
imports matplotlib.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np
from matplotlib.artist import Artist
from matplotlib.colors import to_rgb
from numpy.typing import NDArray

from ..common import _style as style
from ..common import _text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.text import Text

    from ._arrows import Lines

Floats = NDArray[np.float64]

FONT_SIZE = 7.0

PADDING = 2.2
"""The distance in points from a label's text to anything that it must not cover."""

LANE_CLEARANCE = 3.0
"""The distance in points that is left free on both sides of a node's line, for arrowheads and marks."""

MAX_CROSSED = 4
"""The maximum number of other arrows that a label may cover. With more, it is unclear to which it belongs."""

SHARES = np.linspace(0.06, 0.94, 23)
"""The places along an arrow that are tried, as fractions of its length."""

SHIFTS = np.array([0.0, -0.5, 0.5, -0.95, 0.95])
"""The sideways shifts that are tried, as fractions of half a label's width. The label always touches its arrow."""


@dataclass(frozen=True)
class Label:
    """The content of the messages with the indices ``arrows``, in several wordings from the longest to the shortest."""

    wordings: Sequence[str]
    arrows: Sequence[int]
    colour: str
    alpha: float


class ArrowLabels(Artist):
    """Adds a text for each label to the axes, and moves the texts to free places before they are drawn."""

    zorder = -1

    def __init__(self, ax: Axes, labels: Sequence[Label], lines: Lines) -> None:
        super().__init__()
        self._ax, self._labels, self._lines = ax, labels, lines
        self._obstacles = list(ax.texts)
        self._texts = [_add_text(ax, it) for it in labels]
        self._sizes = [
            [_size(text, it) for it in label.wordings] for text, label in zip(self._texts, labels, strict=True)
        ]
        self._remark = ax.annotate(
            "", (0, 0), (0, -36), "axes fraction", "offset points", va="top", color=style.GREY, fontsize=style.SMALL
        )
        self._frame: Any = None
        self.set_in_layout(False)
        ax.add_artist(self)
        self._arrange()

    def draw(self, renderer: Any) -> None:
        self._arrange()

    def _arrange(self) -> None:
        """Use the longest wordings with which the most labels fit."""
        ax = self._ax
        frame = (*np.array(ax.bbox.size) / style.figure_of(ax).dpi, *ax.viewLim.bounds)
        if frame == self._frame:
            return
        self._frame, best = frame, dict[int, tuple[int, Floats]]()
        for first in range(max(len(it.wordings) for it in self._labels)):
            best = max(best, self._places(first), key=len)
            if len(best) == len(self._labels):
                break
        for index, (text, label) in enumerate(zip(self._texts, self._labels, strict=True)):
            text.set_visible(index in best)
            if index in best:
                wording, centre = best[index]
                text.set_text(label.wordings[wording])
                text.set_position(tuple(ax.transData.inverted().transform(centre)))
        missing = len(self._labels) - len(best)
        self._remark.set_text(f"{missing} of {len(self._labels)} labels do not fit" if missing else "")

    def _places(self, first: int) -> dict[int, tuple[int, Floats]]:
        """Return the wording, from number ``first`` on, and the centre in pixels of each label that fits."""
        ax, lines, scale = self._ax, self._lines, style.figure_of(self._ax).dpi / 72
        starts = ax.transData.transform(np.column_stack([lines.x0, lines.y0]))
        ends = ax.transData.transform(np.column_stack([lines.x1, lines.y1]))
        lanes = ax.transData.transform([(0, it) for it in range(math.ceil(max(ax.get_ylim())))])[:, 1]
        taken = [[-np.inf, y - LANE_CLEARANCE * scale, np.inf, y + LANE_CLEARANCE * scale] for y in lanes]
        taken += [list(_text.extent(it).extents) for it in self._obstacles if it.get_text()]
        taken += [[*(it - LANE_CLEARANCE * scale), *(it + LANE_CLEARANCE * scale)] for it in ends]  # such as crosses
        room = [np.abs(ends - starts)[list(it.arrows), 1].sum() for it in self._labels]
        found = {}
        for index in np.argsort(room, kind="stable").tolist():  # the labels with the fewest choices come first
            sizes, own = self._sizes[index], list(self._labels[index].arrows)
            for wording in range(min(first, len(sizes) - 1), len(sizes)):
                half = (sizes[wording] / 2 + PADDING) * scale
                centre = _best_centre(half, own, (starts, ends), np.array(taken), np.array(ax.bbox.extents))
                if centre is not None:
                    found[index] = (wording, centre)
                    taken.append([*(centre - half), *(centre + half)])
                    break
        return found


def _add_text(ax: Axes, label: Label) -> Text:
    red, green, blue = (0.7 * it for it in to_rgb(label.colour))  # darker, since thin letters look paler than lines
    box = {"boxstyle": "round,pad=0.18", "facecolor": "white", "edgecolor": label.colour, "linewidth": 0.6}
    look: dict[str, Any] = {"ha": "center", "va": "center", "fontsize": FONT_SIZE, "linespacing": 1.05, "zorder": 6}
    literal: dict[str, Any] = {"parse_math": False, "usetex": False, "in_layout": False, "gid": "content"}
    colour = (red, green, blue, label.alpha)
    return ax.text(0, 0, "", color=colour, bbox=box | {"alpha": 0.92 * label.alpha}, **look, **literal)


def _size(text: Text, words: str) -> Floats:
    """Return the width and height of ``words`` in points."""
    text.set_text(words)
    figure: Any = text.figure
    return np.asarray(text.get_window_extent().size * 72 / figure.dpi)


def _best_centre(
    half: Floats, own: list[int], arrows: tuple[Floats, Floats], taken: Floats, frame: Floats
) -> Floats | None:
    """Return the free place on the arrows ``own`` that covers the fewest other arrows, or None if there is none."""
    starts, ends = arrows
    along = starts[own, None] + SHARES[:, None] * (ends - starts)[own, None]
    centres = (along[:, :, None] + np.outer(SHIFTS, (half[0], 0))).reshape(-1, 2)
    cost = np.tile((np.abs(SHARES - 0.5)[:, None] + 0.4 * np.abs(SHIFTS)).ravel(), len(own))
    low, high = centres - half, centres + half
    is_free = ((low >= frame[:2]) & (high <= frame[2:])).all(axis=1)
    overlaps: Any = ((low[:, None] < taken[:, 2:]) & (high[:, None] > taken[:, :2])).all(axis=2)
    is_free &= ~overlaps.any(axis=1)
    if not is_free.any():
        return None
    centres, cost = centres[is_free], cost[is_free]
    middle, reach = np.delete((starts + ends) / 2, own, axis=0), np.delete((ends - starts) / 2, own, axis=0)
    apart = middle - centres[:, None]
    # A segment meets a box unless one of three axes separates them: x, y, or the segment's normal.
    across = np.abs(apart[..., 0] * reach[:, 1] - apart[..., 1] * reach[:, 0]) <= np.abs(reach[:, ::-1]) @ half
    crossed = across & (np.abs(apart) <= half + np.abs(reach)).all(axis=2)
    best = np.argmin(cost + crossed.sum(axis=1))
    return np.asarray(centres[best]) if crossed[best].sum() <= MAX_CROSSED else None
