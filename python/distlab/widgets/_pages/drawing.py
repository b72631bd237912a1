"""The elements of diagrams: labels in a monospace font, arrows and colours. Lengths are in pixels."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from unicodedata import east_asian_width

from ..._support._printable import printable
from .page import Html, join, tag

Point = tuple[float, float]

CHARACTER = 7.3
"""The width of a character."""

_HUES = (250, 150, 60, 310, 195, 110, 350, 280)
"""Angles on the colour wheel that are easy to tell apart. Red is left for violations."""


def fit(text: str, width: float) -> str:
    """Return a text on one line, cut with an ellipsis if it is wider than ``width``.

    Examples
    --------
    >>> fit("request vote", 60), fit("vote", 60)
    ('request…', 'vote')
    """
    room = int(width / CHARACTER)
    line = printable(text[: room + 1]).replace("\n", " ").replace("\t", " ")
    if sum(map(_columns, line)) <= room:
        return line
    while line and sum(map(_columns, line)) >= room:
        line = line[:-1]
    return f"{line}…"


def _columns(character: str) -> int:
    return 2 if east_asian_width(character) in "WF" else 1


def hue(index: int) -> str:
    """Return the inline style that gives an element of the class ``hue`` the colour with this number."""
    return f"--hue:{_HUES[index] if index < len(_HUES) else 45 + round(index * 194.7) % 315}"


def arrow(points: Sequence[Point], style: str | None = None) -> Html:
    """Return a line through some points, with a head at the last one."""
    (x0, y0), (x1, y1) = points[-2:]
    length = math.hypot(x1 - x0, y1 - y0) or 1.0
    dx, dy = (x1 - x0) / length, (y1 - y0) / length
    corners = [(x1, y1), *((x1 - 9 * dx + side * dy, y1 - 9 * dy - side * dx) for side in (-3.5, 3.5))]
    return join(tag("path", d=f"M{_listed(points)}", class_=style), polygon(corners, "head"))


def polygon(corners: Iterable[Point], style: str) -> Html:
    """Return a closed shape."""
    return tag("polygon", points=_listed(corners), class_=style)


def _listed(points: Iterable[Point]) -> str:
    return " ".join(f"{x:.1f},{y:.1f}" for x, y in points)


def diagram(title: str, size: Point, parts: Iterable[Html], *caption: Html) -> Html:
    """Return a figure. In a narrow window it shrinks by up to a quarter, and then scrolls."""
    width, height = map(math.ceil, size)
    style = f"max-width:{width}px;min-width:{width * 3 // 4}px"
    image = tag(
        "svg", *parts, viewBox=f"0 0 {width} {height}", role="img", aria_label=title, class_="diagram", style=style
    )
    return tag("figure", image, tag("figcaption", *caption))
