"""Writes the labels of arrows and notes, so that no text covers another one or a node's line.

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
from matplotlib.text import Text
from numpy.typing import NDArray

from ..._support._tables import counted
from ..common import _style as style
from ..common import _theme
from ..common._records import Floats
from ._arrows import ADVICE

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ._arrows import Lines

FONT_SIZE = 7.5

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


NOTE_SHIFTS = np.array([(side, level) for level in (1, -1, 3, -3) for side in (1, -1, 0)])
"""The places around its mark that are tried for a note, in halves of its width and height."""

NOTE_BOX = {"boxstyle": "round,pad=0.1", "facecolor": "white", "edgecolor": "none", "alpha": 0.88}


@dataclass(frozen=True)
class ArrowLabel:
    """The label of the messages with the indices ``arrows``, in several wordings from the best to the shortest."""

    wordings: Sequence[str]
    arrows: Sequence[int]
    colour: str
    alpha: float
    is_background: bool


@dataclass(frozen=True)
class NoteLabel:
    """The text of a note, and the position of its mark in data coordinates."""

    text: str
    mark: tuple[float, float]


class Labels(Artist):
    """Adds a text for each label to the axes, and moves the texts to free places before they are drawn.

    A text without a place is hidden, and counted in a line of the caption. The labels of ``faults`` are in their places
    already, which were chosen for an estimate of the axes' width.
    """

    zorder = -1

    def __init__(
        self, ax: Axes, labels: Sequence[ArrowLabel], lines: Lines, notes: Sequence[NoteLabel], faults: Sequence[Text]
    ) -> None:
        super().__init__()
        self._ax, self._labels, self._lines, self._notes, self._faults = ax, labels, lines, notes, faults
        above = sum(text.get_text().count("\n") + 1 for text in ax.texts if text.get_gid() == "caption")
        # The blank reserves a line in the layout, which is computed before the labels are placed.
        style.write(
            ax,
            " ",
            (1, 0),
            (0, -36 - 10 * above),
            "axes fraction",
            ha="right",
            va="top",
            color=style.CAPTION,
            gid="remark",
        )
        self._remark = ax.texts[-1]
        self._texts = [_add_label(ax, label) for label in labels]
        self._note_texts = [_add_text(ax, gid="note", color=style.BROWN, bbox=NOTE_BOX) for _ in notes]
        for text in self._note_texts if labels else ():
            text.set_zorder(1.8)  # below the arrows, unless they are so many that it could not be read
        self._frame: Any = None
        self._font_scale = style.scaled(1)  # the figure may be drawn after a style context has ended
        self.set_in_layout(False)
        ax.add_artist(self)
        self._arrange(None)

    def draw(self, renderer: Any) -> None:
        self._arrange(renderer)

    def _arrange(self, renderer: Any) -> None:
        ax, own = self._ax, {self._remark, *self._texts, *self._note_texts, *self._faults}
        others = [child for child in ax.get_children() if isinstance(child, Text) and child not in own]
        taken = [self._box(text) for text in others if text.get_visible() and text.get_text()]
        frame = (style.figure_of(ax).dpi, ax.bbox.bounds, ax.viewLim.bounds, np.array(taken).tolist())
        if frame == self._frame:
            return
        self._frame = frame
        missing = {"fault": self._check_faults(taken)}
        lanes = ax.transData.transform([(0, lane) for lane in range(math.ceil(max(ax.get_ylim())))])[:, 1]
        clearance = LANE_CLEARANCE * self._scale
        taken += [np.array([-np.inf, y - clearance, np.inf, y + clearance]) for y in lanes]
        missing["note"] = self._place_notes(taken, renderer)
        missing["arrow"] = self._place_labels(taken, renderer)
        counts = ", ".join(counted(count, noun) for noun, count in missing.items() if count)
        self._remark.set_text(f"no room to label {counts}: {ADVICE}" if counts else " ")

    @property
    def _scale(self) -> float:
        """The number of pixels in a point, scaled with the font size."""
        return float(style.figure_of(self._ax).dpi / 72 * self._font_scale)

    def _arrows(self) -> tuple[Floats, Floats]:
        """Return the starts and the ends of the arrows, in pixels."""
        lines, to_pixels = self._lines, self._ax.transData.transform
        return to_pixels(np.column_stack([lines.x0, lines.y0])), to_pixels(np.column_stack([lines.x1, lines.y1]))

    def _box(self, text: Text) -> Floats:
        """Return the corners of a text and its frame, in pixels."""
        margin = 0.0 if text.get_bbox_patch() is None else 8 * self._scale
        return np.array(_theme.extent(text).padded(margin).extents)

    def _half(self, text: Text, words: str, padding: float, renderer: Any) -> Floats:
        """Return half the width and height of ``words`` with a padding in points, in pixels."""
        text.set(text=words, visible=True)
        return np.asarray(np.divide(text.get_window_extent(renderer).size, 2) + padding * self._scale)

    def _put(self, text: Text, words: str, centre: Floats | None) -> None:
        text.set(text=words, visible=centre is not None)
        if centre is not None:
            text.set_position(tuple(self._ax.transData.inverted().transform(centre)))

    def _check_faults(self, taken: list[Floats]) -> int:
        """Hide the labels of faults that cover another text or leave the figure, and return their number."""
        figure = np.array(style.figure_of(self._ax).bbox.extents)
        for text in self._faults:
            text.set_visible(True)
            box = self._box(text)
            centre, half = (box[:2] + box[2:]) / 2, (box[2:] - box[:2]) / 2
            text.set_visible(bool(_are_free(centre[None], half, taken, figure)[0]))
            taken += [box] if text.get_visible() else []
        return sum(not text.get_visible() for text in self._faults)

    def _place_notes(self, taken: list[Floats], renderer: Any) -> int:
        """Put the notes beside their marks, and return the number of those that do not fit."""
        ax, gap = self._ax, np.array([1.0, LANE_CLEARANCE + 0.1]) * self._scale
        arrows = self._arrows()
        for text, note in zip(self._note_texts, self._notes, strict=True):
            half = self._half(text, note.text, 1.2, renderer)
            centres = ax.transData.transform(note.mark) + NOTE_SHIFTS * half + np.sign(NOTE_SHIFTS) * gap
            lanes = ax.transData.inverted().transform(centres)[:, 1]
            is_near = (np.abs(lanes - note.mark[1]) < 0.5) | (lanes < note.mark[1]) & (note.mark[1] == 0)
            free = centres[is_near & _are_free(centres, half, taken, np.array(ax.bbox.extents))]
            if self._labels:  # in a diagram too dense for labels, every place covers arrows
                free = free[np.argsort(_crossings(free, half, *arrows), kind="stable")]
            self._put(text, note.text, free[0] if len(free) else None)
            taken += [np.r_[centre - half, centre + half] for centre in free[:1]]
        return sum(not text.get_visible() for text in self._note_texts)

    def _place_labels(self, taken: list[Floats], renderer: Any) -> int:
        """Put the labels on their arrows, and return the number of arrows whose label does not fit.

        All names are placed before any label grows, so that the fields of one message never displace another's name.
        """
        ax, labels, clearance = self._ax, self._labels, LANE_CLEARANCE * self._scale
        starts, ends = self._arrows()
        taken = taken + [np.r_[end - clearance, end + clearance] for end in (ends if labels else ())]  # such as crosses
        boxes: dict[int, Floats] = {}

        def place(index: int, words: str) -> bool:
            half = self._half(self._texts[index], words, PADDING, renderer)
            others = taken + [box for other, box in boxes.items() if other != index]
            centre = _best_centre(half, list(labels[index].arrows), (starts, ends), others, np.array(ax.bbox.extents))
            self._put(self._texts[index], words, centre)
            if centre is not None:
                boxes[index] = np.r_[centre - half, centre + half]
            return centre is not None

        room = [np.abs(ends - starts)[list(label.arrows), 1].sum() for label in labels]  # few choices come first
        order = sorted(range(len(labels)), key=lambda index: (labels[index].is_background, room[index]))
        for index in [index for index in order if place(index, labels[index].wordings[-1])]:
            *longer, name = labels[index].wordings
            if longer and not any(place(index, words) for words in longer):
                self._texts[index].set(text=name, visible=True)
        return sum(len(label.arrows) for index, label in enumerate(labels) if index not in boxes)


def _add_text(ax: Axes, **options: Any) -> Text:
    look: dict[str, Any] = {
        "ha": "center",
        "va": "center",
        "fontsize": style.scaled(FONT_SIZE),
        "linespacing": 1.05,
        "zorder": 6,
    }
    return ax.text(0, 0, "", parse_math=False, usetex=False, in_layout=False, **look, **options)


def _add_label(ax: Axes, label: ArrowLabel) -> Text:
    red, green, blue = (0.62 * it for it in to_rgb(label.colour))  # darker, since thin letters look paler than lines
    box = {"boxstyle": "round,pad=0.18", "facecolor": "white", "edgecolor": label.colour, "linewidth": 0.6}
    colour = (red, green, blue, label.alpha)
    return _add_text(ax, gid="content", color=colour, bbox=box | {"alpha": 0.92 * label.alpha})


def _are_free(centres: Floats, half: Floats, taken: list[Floats], frame: Floats) -> NDArray[np.bool_]:
    """Return a mask of the boxes around ``centres`` that lie inside ``frame`` and overlap no box in ``taken``."""
    low, high, boxes = centres - half, centres + half, np.array(taken).reshape(-1, 4)
    boxes = boxes[((boxes[:, :2] < high.max(axis=0)) & (boxes[:, 2:] > low.min(axis=0))).all(axis=1)]
    overlaps: Any = ((low[:, None] < boxes[:, 2:]) & (high[:, None] > boxes[:, :2])).all(axis=2)
    return np.asarray(((low >= frame[:2]) & (high <= frame[2:])).all(axis=1) & ~overlaps.any(axis=1))


def _best_centre(
    half: Floats, own: list[int], arrows: tuple[Floats, Floats], taken: list[Floats], frame: Floats
) -> Floats | None:
    """Return the free place on the arrows ``own`` that covers the fewest other arrows, or None if there is none."""
    starts, ends = arrows
    along = starts[own, None] + SHARES[:, None] * (ends - starts)[own, None]
    centres = (along[:, :, None] + np.outer(SHIFTS, (half[0], 0))).reshape(-1, 2)
    cost = np.tile((np.abs(SHARES - 0.5)[:, None] + 0.4 * np.abs(SHIFTS)).ravel(), len(own))
    is_free = _are_free(centres, half, taken, frame)
    if not is_free.any():
        return None
    centres, cost = centres[is_free], cost[is_free]
    crossed = _crossings(centres, half, np.delete(starts, own, axis=0), np.delete(ends, own, axis=0))
    distances = _distances(centres, starts, ends)
    # A reader gives a label to the arrow that is nearest to its centre.
    crossed[distances[:, own].min(axis=1) > distances.min(axis=1) + 1e-6] = MAX_CROSSED + 2
    best = np.argmin(cost + crossed)
    return np.asarray(centres[best]) if crossed[best] <= MAX_CROSSED else None


def _distances(points: Floats, starts: Floats, ends: Floats) -> Floats:
    """Return the distance from each point to each arrow."""
    offsets, along = points[:, None] - starts, ends - starts
    shares = ((offsets * along).sum(axis=2) / np.maximum((along**2).sum(axis=1), 1e-9)).clip(0, 1)
    return np.asarray(np.linalg.norm(offsets - shares[..., None] * along, axis=2))


def _crossings(centres: Floats, half: Floats, starts: Floats, ends: Floats) -> NDArray[np.int64]:
    """Return the number of arrows that pass through the box around each centre."""
    middle, reach = (starts + ends) / 2, (ends - starts) / 2
    apart = middle - centres[:, None]
    # A segment meets a box unless one of three axes separates them: x, y, or the segment's normal.
    across = np.abs(apart[..., 0] * reach[:, 1] - apart[..., 1] * reach[:, 0]) <= np.abs(reach[:, ::-1]) @ half
    crossed = across & (np.abs(apart) <= half + np.abs(reach)).all(axis=2)
    return np.asarray(crossed.sum(axis=1))
