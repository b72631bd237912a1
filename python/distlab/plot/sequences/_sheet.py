"""A sheet of lines, marks and texts in points, from its top left corner. It gives each text the clearest place."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from functools import cache
from itertools import pairwise
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

if TYPE_CHECKING:
    from matplotlib.axes import Axes

Point = tuple[float, float]

Place = tuple[float, float, float, float]
"""The centre of a text, its clockwise angle in radians, and the penalty of this choice."""

INK, GREY, RED = "#222222", "#666666", "#C62828"

CELL = 2.0
"""The side of a cell of the raster that records what is covered."""

LINE_HEIGHT = 1.2

HINTING = 1.03
"""The factor by which a text may be wider on a screen than in its outlines."""

_UNITS = ("s", "ms", "us", "ns", "KiB", "MiB", "GiB")
"""The words that stay on the line of their number."""


class Font(NamedTuple):
    """The style of a text. ``tint`` is the colour of a box around it."""

    size: float = 9.0
    colour: str = INK
    is_bold: bool = False
    is_italic: bool = False
    tint: str | None = None

    def width(self, text: str) -> float:
        """Return the width of a text."""
        from matplotlib import rcParams

        family = tuple(rcParams["font.family"])
        lines = text.split("\n")
        widths = (sum(_advance(char, family, is_bold=self.is_bold) for char in line) for line in lines)
        return HINTING * self.size * max(widths)

    def height(self, text: str) -> float:
        """Return the height of a text."""
        return self.size * (1 + LINE_HEIGHT * text.count("\n"))

    def wrapped(self, text: str, width: float) -> str:
        """Break a text between words into lines of at most this width, as far as its words allow."""
        lines: list[str] = []
        for word in text.split(" "):
            if lines and (word.rstrip(",.)") in _UNITS or self.width(f"{lines[-1]} {word}") <= width):
                lines[-1] += f" {word}"
            else:
                lines.append(word)
        return "\n".join(lines)


@cache
def _advance(char: str, family: tuple[str, ...], *, is_bold: bool) -> float:
    """Return the width of a character at size 1. Adding these up is much faster than laying out each text."""
    from matplotlib.font_manager import FontProperties, findfont, get_font

    font = get_font(findfont(FontProperties(family=list(family), weight="bold" if is_bold else "normal")))
    font.set_size(100, 72)
    return float(font.load_char(ord(char)).linearHoriAdvance / 65536 / 100) if font.get_char_index(ord(char)) else 1.0


def _box(place: Place, half_width: float, half_height: float, bevel: float) -> list[Point]:
    """Return the corners of the box behind a text."""
    x, y, angle, _ = place
    side = [(half_width - bevel, -half_height), (half_width, bevel - half_height)]
    side += [(across, -down) for across, down in reversed(side)]
    cos, sin = math.cos(angle), math.sin(angle)
    corners = [(sign * across, sign * down) for sign in (1, -1) for across, down in side]
    return [(x + across * cos - down * sin, y + across * sin + down * cos) for across, down in corners]


class Sheet:
    """The shapes of a picture. Nothing is passed to matplotlib before :meth:`draw`, so an attempt costs little.

    Attributes
    ----------
    clashes : int
        The number of texts for which no free place was left.
    """

    def __init__(self, width: float, height: float) -> None:
        self.width, self.height, self.clashes = width, height, 0
        shape = (int(width / CELL) + 2, int(height / CELL) + 2)
        self._ink, self._is_text = np.zeros(shape, np.float32), np.zeros(shape, np.bool_)
        self._lines: dict[float, list[tuple[Sequence[Point], str, float, Any]]] = defaultdict(list)
        self._areas: dict[float, list[tuple[Sequence[Point], str, str]]] = defaultdict(list)
        self._marks: dict[tuple[str, str, str, float], list[Point]] = defaultdict(list)
        self._texts: list[tuple[str, Place, Font, str]] = []

    def _cells(self, x: NDArray[Any], y: NDArray[Any]) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
        columns, rows = self._ink.shape
        return np.clip(x / CELL, 0, columns - 1).astype(np.intp), np.clip(y / CELL, 0, rows - 1).astype(np.intp)

    def line(
        self, points: Sequence[Point], colour: str, width: float, dashes: Any = "-", *, layer: float, weight: float = 0
    ) -> None:
        """Add a line. ``weight`` is the cost of covering a part of it with a text."""
        self._lines[layer].append((points, colour, width, dashes))
        for (x0, y0), (x1, y1) in pairwise(points) if weight else ():
            along = np.linspace(0, 1, int(math.hypot(x1 - x0, y1 - y0) / CELL) + 2)
            self._ink[self._cells(x0 + (x1 - x0) * along, y0 + (y1 - y0) * along)] += weight

    def area(self, corners: Sequence[Point], colour: str, edge: str = "none", *, layer: float) -> None:
        """Add a filled polygon."""
        self._areas[layer].append((corners, colour, edge))

    def mark(self, point: Point, marker: str, colour: str, size: float, fill: str | None = None) -> None:
        """Add one of matplotlib's markers, which texts then avoid."""
        self._marks[marker, colour, fill or colour, size].append(point)
        self.avoid(point, size / 2)

    def avoid(self, point: Point, radius: float) -> None:
        """Make it costly to cover a square around a point."""
        x, y, cells = int(point[0] / CELL), int(point[1] / CELL), int(radius / CELL) + 1
        self._ink[max(x - cells, 0) : x + cells, max(y - cells, 0) : y + cells] += 8

    def write(self, text: str, places: Sequence[Place], font: Font, toward: float | None = None) -> None:
        """Add a text at the place where it covers least, and no other text if possible.

        Its lines are centred, or aligned on the side that faces the position ``toward``.
        """
        margin = 2.5 if font.tint else 1.0
        half_width, half_height = font.width(text) / 2 + margin + 0.5, font.height(text) / 2 + margin
        across, down = (np.linspace(-half, half, int(half * 2 / 1.4) + 2) for half in (half_width, half_height))
        x, y, angle, penalty = np.array(places, np.float32).T[..., None]

        def covered(chosen: Any, stride: int) -> tuple[NDArray[Any], NDArray[Any]]:
            dx, dy = (grid.ravel() for grid in np.meshgrid([*across[::stride], half_width], down))
            cos, sin = np.cos(angle[chosen]), np.sin(angle[chosen])
            return x[chosen] + dx * cos - dy * sin, y[chosen] + dx * sin + dy * cos

        xs, ys = covered(slice(None), 2)
        cells = self._cells(xs, ys)
        is_outside = (xs.min(1) < 0) | (xs.max(1) > self.width) | (ys.min(1) < 0) | (ys.max(1) > self.height)
        blocked = self._is_text[cells].sum(1) + 1000 * is_outside
        best = int(np.argmin(self._ink[cells].sum(1) + penalty[:, 0] + 1e4 * np.sqrt(blocked)))
        self.clashes += bool(blocked[best])
        self._is_text[self._cells(*covered(best, 1))] = True
        align = "center" if toward is None else "left" if toward < places[best][0] else "right"
        self._texts.append((text, places[best], font, align))
        # One collection of boxes is drawn several times as fast as a box for each text.
        box = _box(places[best], half_width - 0.5, half_height - 0.5, 2.0 if font.tint else 0.0)
        self.area(box, font.tint or "#FFFFFFCC", layer=8.5)

    def draw(self, ax: Axes, scale: float) -> None:
        """Draw on axes whose data coordinates are those of the sheet, and on which a unit measures ``scale`` points."""
        from matplotlib.collections import LineCollection, PolyCollection

        for layer, areas in self._areas.items():
            corners, colours, edges = zip(*areas, strict=True)
            look: dict[str, Any] = {"facecolors": colours, "edgecolors": edges, "linewidths": 0.6 * scale}
            ax.add_collection(PolyCollection(corners, zorder=layer, **look), autolim=False)
        for layer, lines in self._lines.items():
            points, colours, widths, dashes = zip(*lines, strict=True)
            look = {"colors": colours, "linewidths": np.multiply(widths, scale), "linestyles": list(dashes)}
            ax.add_collection(LineCollection(points, capstyle="butt", zorder=layer, **look), autolim=False)
        for (marker, colour, fill, size), marked in self._marks.items():
            look = {"markeredgecolor": colour, "markerfacecolor": fill, "markeredgewidth": 1.3 * scale}
            ax.plot(
                *zip(*marked, strict=True),
                marker,
                markersize=size * scale,
                zorder=8,
                scalex=False,
                scaley=False,
                **look,
            )
        for text, (x, y, angle, _), font, align in self._texts:
            drawn = ax.text(
                x + font.width(text) * {"left": -0.5, "center": 0, "right": 0.5}[align],
                y,
                text,
                color=font.colour,
                fontsize=font.size * scale,
                fontweight="bold" if font.is_bold else "normal",
                fontstyle="italic" if font.is_italic else "normal",
                rotation=-math.degrees(angle),
                rotation_mode="anchor",
                horizontalalignment=align,
                verticalalignment="center",
                zorder=9,
            )
            drawn.set_in_layout(False)
