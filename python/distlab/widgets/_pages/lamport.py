"""Draws the steps of a story as a space-time diagram: a lane for each node, and a row for each Lamport timestamp.

A lane has at most one step in a row, and labels end before the next step of their row. So they cannot overlap.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from ...checkers.story import StoryStep
from ...plot.common._kind_colours import colours_of
from ...plot.common._style import GREY
from ...units import number_text
from .drawing import Point, arrow, diagram, fit, polygon
from .page import Html, join, note, shorten, tag

MAX_TOOLTIP, MAX_CHANGES = 1_000, 12
"""The maximum number of characters in a step's tooltip, and of its changes of state and replies that are shown."""

# Lengths are in pixels.
_WIDTH, _MIN_LANE, _MAX_LANE, _LEFT = 1_100, 176, 360, 36
_ROW, _HEADER, _RADIUS = 62, 26, 11
_ROWS_PER_HEADER, _MAX_LEGEND = 12, 16
_PREFIXES = {"timer": "timer ", "request": "request ", "notice": "learns ", "start": "starts "}
_PREFIXES |= {"exception": "raises ", "response": "ends a request"}
_STYLES = {"fault": "fail", "exception": "invalid"}


def lamport_rows(steps: Sequence[StoryStep], culprit: int | None = None) -> dict[int, int]:
    """Return the row of each step by its number: below the node's previous step, and below the sender's step.

    A request is also below all earlier replies, since clients carry causality too. A fault of the network has a row of
    its own, and the culprit and the steps after a gap are below all earlier steps.
    """
    rows: dict[int, int] = {}
    clocks: dict[str, int] = {}
    last = barrier = replied = -1
    for step in steps:
        causes = [barrier, clocks.get(step.node, -1), -1 if step.sent_in is None else rows.get(step.sent_in, -1)]
        if step.kind == "request":
            causes.append(replied)
        if not step.node or step.number == culprit or step.skipped:
            causes.append(last)
        rows[step.number] = clocks[step.node] = row = max(causes) + 1
        last = max(last, row)
        barrier = row if not step.node else row - 1 if step.skipped else barrier
        replied = max(replied, row) if step.replies else replied
    return rows


def effects(step: StoryStep, limit: int) -> list[str]:
    """Return the replies of a step, its changes, and other effects. Each value is cut after ``limit`` characters."""
    own = () if step.effects else step.replies
    replies = [f"replies {shorten(reply, limit)}" for reply in own[:MAX_CHANGES]]
    changes = [
        "{}: {} → {}".format(*(shorten(text, limit) for text in change)) for change in step.changes[:MAX_CHANGES]
    ]
    left_out = len(own) + len(step.changes) - len(replies) - len(changes)
    others = [shorten(line, 2 * limit) for line in step._other_effects()]
    return [*replies, *changes, *([f"and {left_out:,} more"] if left_out else []), *others]


def _styles(labels: Sequence[str]) -> dict[str, str]:
    """Return the inline style of each kind of message: its colour in plots, adapted to the page's theme."""
    colours = colours_of(Counter(labels))
    return {it: f"color:color-mix(in oklab,{colours.get(it, GREY)} 70%,var(--ink))" for it in labels}


def lamport_diagram(nodes: Sequence[str], steps: Sequence[StoryStep], culprit: int | None, *, has_links: bool) -> Html:
    """Return the diagram. With ``has_links``, each step links to the anchor ``step-NUMBER``."""
    lane = min(max((_WIDTH - _LEFT) // max(len(nodes), 1), _MIN_LANE), _MAX_LANE)
    lanes = {node: _LEFT + index * lane for index, node in enumerate(nodes)}
    rows = lamport_rows(steps, culprit)
    width, height = _LEFT + max(len(nodes), 1) * lane, _y(max(rows.values())) + _ROW / 2 + 6
    places = {step.number: (lanes.get(step.node, _LEFT), _y(rows[step.number])) for step in steps}
    colours = _styles([step.label for step in steps if step.kind == "message"])
    parts = [tag("line", x1=x, x2=x, y1=_HEADER, y2=height) for x in lanes.values()]
    for step in steps:
        if step.number == culprit or not step.node:
            y, (style, band) = places[step.number][1], ("invalid", 56) if step.number == culprit else ("fail", 40)
            parts.append(tag("rect", x=0, y=y - 22, width=width, height=band, rx=4, class_=f"band {style}"))
    parts += [_message(step, places, lanes, colours[step.label]) for step in steps if step.kind == "message"]
    parts += [_lost(step, places[step.number]) for step in steps if step.lost_messages]
    parts += _headers(lanes, lane, max(rows.values()))
    for step in steps:
        x, y = places[step.number]
        right = min((other for other, level in places.values() if level == y and other > x), default=width + 16)
        room = right - x - 2 * _RADIUS - 18
        drawn = _step(step, places[step.number], room, colours, is_culprit=step.number == culprit)
        parts.append(tag("a", drawn, href=f"#step-{step.number}") if has_links else drawn)
    return join(_legend(colours), diagram("Steps in Lamport order", (width, height), parts))


def _y(row: int) -> float:
    return (row // _ROWS_PER_HEADER + 1) * _HEADER + row * _ROW + _ROW / 2


def _headers(lanes: Mapping[str, int], lane: int, last_row: int) -> Iterator[Html]:
    """Yield the names of the nodes, repeated so that a long diagram has them on every screen."""
    for row in range(0, last_row + 1, _ROWS_PER_HEADER):
        for node, x in lanes.items():
            y, tooltip = _y(row) - _ROW / 2 - 8, tag("title", shorten(node, MAX_TOOLTIP))
            yield tag("g", tooltip, tag("text", fit(node, lane - 12), x=x - 8, y=y, class_="bold"))


def _message(step: StoryStep, places: Mapping[int, Point], lanes: Mapping[str, int], colour: str) -> Html:
    """Draw the arrow to a step. It is short and dashed if the step that sent the message is not shown."""
    x, y = places[step.number]
    source = None if step.sent_in is None else places.get(step.sent_in)
    if source is None or source[1] >= y:
        side = 1 if lanes.get(step.sender or "", 0) > x else -1
        line = arrow([(x + side * 32, y - 32), (x + side * 7, y - 10)], "partial")
    elif source[0] == x:
        line = arrow([(x - 9, source[1] + 7), (x - 24, source[1] + 20), (x - 24, y - 22), (x - 9, y - 8)])
    else:
        side = 1 if source[0] > x else -1
        bend = source[0] - side * 12, source[1] + 19  # below the labels of the sender
        line = arrow([source, bend, (x + side * 5, y - _RADIUS - 3)])
    return tag("g", tag("title", shorten(step.action, MAX_TOOLTIP)), line, class_="hue", style=colour)


def _lost(step: StoryStep, place: Point) -> Html:
    """Draw a line that ends in a cross, for the messages of a step that no handler got."""
    x, y = place
    tooltip = "\n".join(f"{content} to {receiver}: {fate}" for receiver, content, fate in step.lost_messages)
    line = arrow([(x - 8, y + 8), (x - 21, y + 21)], "partial")
    cross = tag("text", "✕", x=x - 26, y=y + 31, text_anchor="middle", class_="tinted bold")
    return tag("g", tag("title", shorten(tooltip, MAX_TOOLTIP)), line, cross, class_="invalid")


def _step(step: StoryStep, place: Point, room: float, colours: Mapping[str, str], *, is_culprit: bool) -> Html:
    """Draw the mark of a step, with its input and its effects on two lines that are ``room`` pixels wide."""
    x, y = place
    details = effects(step, MAX_TOOLTIP)
    tooltip = "\n".join([f"{step.number}. at {step.time:.4f} s: {step.action}", *details])
    label = _PREFIXES.get(step.kind, "") + step.content
    if step.kind == "message" and step.sent_in is None:
        details = [f"from {step.sender}", *details]
    if step.clock_jump:
        details = [f"clock +{number_text(step.clock_jump, 4)} s", *details]
    number = tag(
        "text", step.number, x=x, y=y + 4, text_anchor="middle", class_="inverse bold" if is_culprit else "plain"
    )
    parts = [_mark(step.kind, place, "mark culprit" if is_culprit else "mark"), number]
    left = x + _RADIUS + 9
    parts.append(tag("text", fit(label, room), x=left, y=y - 1 if details else y + 4, class_="tinted"))
    if details:
        parts.append(tag("text", fit("; ".join(details), room), x=left, y=y + 13, class_="soft"))
    if is_culprit:
        parts.append(tag("text", "▲ violation", x=x - 4, y=y + 28, class_="tinted bold invalid"))
    is_message = step.kind == "message"
    style, colour = ("hue", colours[step.label]) if is_message else (_STYLES.get(step.kind, "ink"), None)
    return tag("g", tag("title", shorten(tooltip, MAX_TOOLTIP)), *parts, class_=style, style=colour)


def _mark(kind: str, place: Point, style: str) -> Html:
    x, y = place
    if kind == "request":
        return tag("rect", x=x - 12, y=y - 10, width=24, height=20, class_=style)
    if kind == "timer":
        return polygon([(x - 16, y), (x, y - 14), (x + 16, y), (x, y + 14)], style)
    if kind == "fault":
        return polygon([(x - 16, y + 9), (x, y - 18), (x + 16, y + 9)], style)
    return tag("circle", cx=x, cy=y, r=_RADIUS + 1, class_=style)


def _legend(colours: Mapping[str, str]) -> Html:
    text = "Time runs down in Lamport order. Point at a step or an arrow for its whole text."
    marks = [tag("span", mark) for mark in ("◇ timer", "□ request", "△ fault", "✕ lost message")]
    for label, colour in list(colours.items())[:_MAX_LEGEND]:
        marks.append(tag("span", f"→ {fit(label, 220)}", class_="hue", style=colour))
    return join(note(text), tag("p", *marks, class_="legend"))
