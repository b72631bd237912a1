"""Draws the dependency cycle of a verdict as a graph: clockwise, in two columns."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from ...checkers._object_states import format_value
from ...checkers.history import Operation
from ...checkers.verdict import Edge, Verdict
from .drawing import Point, arrow, diagram, fit, hue
from .operations import MAX_CELL
from .page import Html, bullets, join, note, shorten, tag

MAX_BOXES, MAX_ACCESSES = 12, 8
"""The maximum numbers of transactions in the graph, and of accesses that are listed in each."""

_MAX_KEYS = 200
"""The number of keys of a transaction that are compared with those of its edges."""

_BOX_WIDTH, _GAP_X, _GAP_Y, _LINE, _MARGIN = 270, 190, 56, 16, 8
_COLOURS = {"ww": 0, "wr": 1, "rw": 2, "real-time": 3, "session": 4}
_MEANINGS = {
    "ww": "the source writes the key before the target does",
    "wr": "the target reads a write of the source",
    "rw": "the source does not see a write of the target",
    "real-time": "the source ended before the target began",
    "session": "one process ran the source, and then the target",
}
_KEY_PHRASES = (
    *("reads {} ", "reads {},", "to {} comes", "to {} nor", "wrote {} before", "write {} before"),
    *("initial value of {},", "version order of {} is"),
)
"""The phrases in which the explanation of an edge names its key."""


class _Box(NamedTuple):
    """A node of the graph. ``lines`` has the text of each line, and whether an edge concerns it."""

    title: str
    lines: list[tuple[str, bool]]
    is_culprit: bool = False


def _accesses(op: Operation) -> Sequence[Any]:
    """Return the accesses of a transaction as (function, key, value), and a single operation as one access."""
    return (op.argument or ()) if op.kind == "txn" else [("r" if op.kind == "read" else "w", op.key, None)]


def edge_key(edge: Edge) -> str | None:
    """Return the key that causes a dependency, or None if it has none or if several are possible.

    Examples
    --------
    >>> import distlab as dl
    >>> verdict = dl.History.parse("[R(x,0) R(y,0) W(x,1)] | [R(x,0) R(y,0) W(y,1)]").check("serializable")
    >>> sorted(map(edge_key, verdict.cycle))
    ['x', 'y']
    """
    if edge.kind not in ("ww", "wr", "rw"):
        return None
    source, target = (
        {repr(key): key for function, key, _ in _accesses(op) if (function in ("r", "read")) == (letter == "r")}
        for op, letter in zip((edge.before, edge.after), edge.kind, strict=True)
    )
    shared = [key for name, key in source.items() if name in target and key is not None]
    keys = [format_value(key) for key in shared[:_MAX_KEYS]]
    if len(keys) > 1:
        keys = [key for key in keys if any(phrase.format(key) in edge.why for phrase in _KEY_PHRASES)]
    return keys[0] if len(keys) == 1 else None


def cycle_graph(verdict: Verdict, name_of: Callable[[int], str]) -> Html:
    """Return the graph of a verdict's edges, and the reason for each. ``name_of`` names a row of the history."""
    edges = verdict.edges
    reasons = bullets([f"{name_of(a)} → {name_of(b)} ({kind}): {why}" for a, b, kind, why in edges])
    if any(first[1] != second[0] for first, second in pairwise(edges)):
        return reasons
    is_closed = edges[-1][1] == edges[0][0]
    rows: list[int | None] = [*(edge[0] for edge in edges), *(() if is_closed else (edges[-1][1],))]
    left_out = len(rows) - MAX_BOXES + 1
    if len(rows) > MAX_BOXES:
        rows[MAX_BOXES - 1 :] = [None]
        edges = (*edges[: MAX_BOXES - 1], *(edges[-1:] if is_closed else ()))
    keys = [edge_key(Edge(verdict.history[a], verdict.history[b], kind, why)) for a, b, kind, why in edges]
    boxes = []
    for row in rows:
        own_keys = {key for edge, key in zip(edges, keys, strict=True) if row in edge[:2]}
        boxes.append(_Box(f"{left_out:,} more", []) if row is None else _box(verdict, row, name_of(row), own_keys))
    height = _LINE * max(len(box.lines) for box in boxes) + 34
    corners = _corners(len(boxes), height)
    parts = [_draw_box(box, corner, height) for box, corner in zip(boxes, corners, strict=True)]
    for index, ((*_, kind, why), key) in enumerate(zip(edges, keys, strict=True)):
        label = kind if key is None else f"{kind} on {key}"
        parts.append(_draw_edge(corners[index], corners[(index + 1) % len(corners)], height, kind, (label, why)))
    size = 2 * (_BOX_WIDTH + _MARGIN) + _GAP_X, max(y for _, y in corners) + height + _MARGIN
    kinds = [kind for kind in dict.fromkeys(edge[2] for edge in edges) if kind in _MEANINGS]
    legend = "".join(f" {kind}: {_MEANINGS[kind]}." for kind in kinds)
    return join(
        diagram("Dependencies", size, parts, note(f"The source of an arrow must come before its target.{legend}")),
        reasons,
    )


def _box(verdict: Verdict, row: int, name: str, keys: set[str | None]) -> _Box:
    op = verdict.history[row]
    title, is_culprit = (
        name + {"ok": "", "fail": " (aborted)", "info": " (unknown)"}[op.status],
        row in verdict.culprits[:1],
    )
    if op.kind != "txn":
        return _Box(title, [(verdict.history.describe(row), True)], is_culprit)
    accesses = _accesses(op)
    names = {repr(key): format_value(key) for _, key, _ in accesses[:_MAX_KEYS]}
    is_cited = [names.get(repr(key), "") in keys for _, key, _ in accesses]
    lines = []
    for index in sorted(sorted(range(len(accesses)), key=lambda index: not is_cited[index])[:MAX_ACCESSES]):
        function, key, value = accesses[index]
        lines.append((f"{function}({format_value(key)}, {_format_end(value)})", is_cited[index]))
    if len(accesses) > MAX_ACCESSES:
        lines.append((f"and {len(accesses) - MAX_ACCESSES:,} other accesses", False))
    return _Box(title, lines, is_culprit)


def _format_end(value: Any) -> str:
    """Format a value. Of a long list keep the end, in which reads differ."""
    if isinstance(value, list | tuple) and len(value) > 5:
        return f"[…, {format_value(value[-4:])[1:]}"
    return format_value(value)


def _corners(count: int, height: int) -> list[Point]:
    """Return the top left corner of each box: the first on the left, then down the right column and up the left one."""
    right = (count + 1) // 2
    cells = [(0, 0), *((1, line) for line in range(right)), *((0, line) for line in range(count - right - 1, 0, -1))]
    return [(_MARGIN + x * (_BOX_WIDTH + _GAP_X), _MARGIN + y * (height + _GAP_Y)) for x, y in cells[:count]]


def _draw_box(box: _Box, corner: Point, height: int) -> Html:
    x, y = corner
    texts = [
        (box.title, "plain bold tinted"),
        *((text, "plain" if is_cited else "plain soft") for text, is_cited in box.lines),
    ]
    return tag(
        "g",
        tag("title", "\n".join(shorten(text, MAX_CELL) for text, _ in texts)),
        tag("rect", x=x, y=y, width=_BOX_WIDTH, height=height, rx=6, class_="box"),
        *(
            tag("text", fit(text, _BOX_WIDTH - 20), x=x + 10, y=y + 20 + line * _LINE, class_=style)
            for line, (text, style) in enumerate(texts)
        ),
        class_="invalid" if box.is_culprit else None,
    )


def _draw_edge(source: Point, target: Point, height: int, kind: str, texts: tuple[str, str]) -> Html:
    """Draw an edge between the boxes with these corners. ``texts`` are its label and its tooltip."""
    (x0, y0), (x1, y1) = source, target
    middle, anchor = _MARGIN + _BOX_WIDTH + _GAP_X / 2, "middle"
    if x0 == x1:
        x = x0 + _BOX_WIDTH / 4
        points = [(x, y0 + height), (x, y1)] if y1 > y0 else [(x, y0), (x, y1 + height)]
        at, anchor = (x + 8, (y0 + y1 + height) / 2 + 4), "start"
    elif x0 < x1:
        y = y0 + height / 2 - 8
        points, at = [(x0 + _BOX_WIDTH, y), (x1, y)], (middle, y - 7)
    else:
        y, x = y0 + height / 2 + 8, x1 + _BOX_WIDTH / 4
        points = [(x0, y), (x1 + _BOX_WIDTH, y)] if y0 == y1 else [(x0, y), (x, y), (x, y1 + height)]
        at = middle, y + 16
    label = tag("text", fit(texts[0], _GAP_X - 16), x=at[0], y=at[1], text_anchor=anchor, class_="tinted bold")
    tooltip = tag("title", shorten(texts[1], MAX_CELL))
    return tag("g", tooltip, arrow(points), label, class_="hue", style=hue(_COLOURS.get(kind, 5)))
