"""Draws the parts of a system as boxes, from left to right, and their calls as arrows. Lengths are in pixels."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import islice
from typing import TYPE_CHECKING, Any

from ..._support._tables import counted
from .drawing import CHARACTER, Point, arrow, diagram, fit, hue
from .page import Html, fragment, join, note, tag

if TYPE_CHECKING:
    from ...systems.joined import System

WIDTH, HEIGHT, CLIENTS_WIDTH = 186, 88, 72
GAP, ROW_GAP, PASSAGE = 96, 22, 10
"""The space between columns and between boxes, and the height for an arrow that passes a column."""

MAX_BOXES = 30

Call = tuple[str, str]


def system_html(system: System) -> str:
    """Return the picture of a system for a notebook."""
    from ...systems.joined.graph import OUTSIDE, calls_of, groups_of, tiers_of

    calls = calls_of(system)
    groups = dict(islice(groups_of(system, calls).items(), MAX_BOXES))
    label_of = {OUTSIDE: OUTSIDE} | {name: label for label, names in groups.items() for name in names}
    counts: dict[Call, int | None] = {}
    for (caller, callee), count in calls.items():
        if caller in label_of and callee in label_of and label_of[caller] != label_of[callee]:
            call = label_of[caller], label_of[callee]
            counts[call] = counts.get(call) if count is None else count + (counts.get(call) or 0)
    columns = {OUTSIDE: 0} | {label: tier + 1 for label, tier in tiers_of(groups, counts).items()}
    middles, height = _middles(columns, list(counts))
    shapes = [_call(call, counts, columns, middles) for call in counts]
    shapes += [
        _box(label, [system[name] for name in names], (_left(columns[label]), middles[label, columns[label]]))
        for label, names in groups.items()
    ]
    y = middles[OUTSIDE, 0]
    shapes.append(tag("rect", x=2, y=y - 16, width=CLIENTS_WIDTH, height=32, rx=16, class_="box ink"))
    shapes.append(tag("text", "clients", x=2 + CLIENTS_WIDTH / 2, y=y + 4, text_anchor="middle", class_="plain"))
    remarks = ["The numbers count calls."] * any(counts.values())
    remarks += ["Dashed: calls that your code may make."] * (None in counts.values())
    if omitted := len(system.parts) + 1 - len(label_of):
        remarks.append(f"{omitted:,} more parts are left out.")
    size = _left(max(columns.values())) + WIDTH + 12, height
    return fragment(diagram("The parts and their calls", size, shapes, note(" ".join([repr(system), *remarks]))))


def _left(column: int) -> float:
    return 2.0 + CLIENTS_WIDTH - WIDTH + column * (WIDTH + GAP)


def _middles(columns: Mapping[str, int], calls: list[Call]) -> tuple[dict[tuple[object, int], float], float]:
    """Return the y of each box and of each passing arrow by column, and the height of the picture."""
    middles: dict[tuple[object, int], float] = {}
    height = 0.0
    for column in range(max(columns.values()) + 1):
        sources: dict[object, list[float]] = {label: [] for label in columns if columns[label] == column}
        for call in calls:
            left, right = sorted(call, key=columns.__getitem__)
            if columns[left] < column <= columns[right]:
                before = middles[left if columns[left] == column - 1 else call, column - 1]
                sources.setdefault(right if columns[right] == column else call, []).append(before)
        order = sorted(sources, key=lambda slot: sum(sources[slot]) / max(len(sources[slot]), 1))  # fewer crossings
        sizes = [ROW_GAP + (HEIGHT if slot in columns else PASSAGE) for slot in order]
        for row, slot in enumerate(order):
            middles[slot, column] = sum(sizes[:row]) + (sizes[row] - sum(sizes)) / 2
        height = max(height, sum(sizes))
    return {slot: y + height / 2 for slot, y in middles.items()}, height


def _call(
    call: Call, counts: Mapping[Call, int | None], columns: Mapping[str, int], middles: Mapping[Any, float]
) -> Html:
    """Return an arrow. Those that meet the left side of one box do so at different heights."""

    def route(ends: Call) -> list[Point]:
        left, right = sorted(ends, key=columns.__getitem__)
        points = [(_left(columns[left]) + WIDTH, middles[left, columns[left]] + 16 * (left != ends[0]))]
        for column in range(columns[left] + 1, columns[right]):
            points += [(_left(column) + x, middles[ends, column]) for x in (-GAP / 2, WIDTH + 10)]
        return points

    right, count = max(reversed(call), key=columns.__getitem__), counts[call]
    meeting = [other for other in counts if max(reversed(other), key=columns.__getitem__) == right]
    meeting.sort(key=lambda other: route(other)[-1][1])
    x = _left(columns[right])
    y = middles[right, columns[right]] + HEIGHT * ((meeting.index(call) + 1) / (len(meeting) + 1) - 0.5)
    points = [*route(call), (x - 0.6 * GAP, y), (x - 1, y)]
    line = arrow(points if right == call[1] else points[::-1], "partial" if count is None else None)
    return tag(
        "g", line, tag("text", f"{count:,}" if count else "", x=x - 11, y=y - 5, text_anchor="end"), class_="ink"
    )


def _box(label: str, parts: list[Any], at: Point) -> Html:
    """Return the box of a part, or a stack of boxes for several. ``at`` is the middle of its left side."""
    x, y, (colour, lines) = at[0], at[1] - HEIGHT / 2, _facts(parts)
    shapes = [tag("title", "\n".join([label, *lines]))]
    size = {"width": WIDTH, "height": HEIGHT, "rx": 7}
    for shift in (8, 4, 0) if len(parts) > 1 else (0,):
        shapes.append(tag("rect", x=x + shift, y=y - shift, class_="mark", **size))
    shapes.append(tag("rect", x=x, y=y, class_="band", **size))
    down = sum(not part.up(node) for part in parts for node in part.nodes)
    alarm = f"{down} down" if down else ""
    name = fit(label, WIDTH - 22 - CHARACTER * len(alarm))
    shapes.append(tag("text", name, x=x + 9, y=y + 20, class_="bold tinted plain"))
    shapes.append(tag("text", alarm, x=x + WIDTH - 9, y=y + 20, text_anchor="end", class_="invalid tinted plain"))
    for row, line in enumerate(lines):
        style = "soft plain" if row else "plain"
        shapes.append(tag("text", fit(line, WIDTH - 10), x=x + 9, y=y + 40 + 17 * row, class_=style))
    return tag("g", join(*shapes), class_="hue", style=hue(colour))


def _facts(parts: list[Any]) -> tuple[int, list[str]]:
    """Return the number of a box's colour, and up to three lines on its parts."""
    from ...systems.load_balancer import LoadBalancer
    from ...systems.load_balancer._code import function_named
    from ...systems.load_balancer.policy import title_of

    part = parts[0]
    kind = type(part).__name__ if part._traits.protocol else "Python nodes"
    colour = (1 if part._settings.cache else 0) if isinstance(part, LoadBalancer) else 2 if part._traits.protocol else 3
    if len(parts) > 1:
        return colour, [f"{len(parts)} x {kind}", counted(sum(len(each.nodes) for each in parts), "node")]
    if not isinstance(part, LoadBalancer):
        return colour, [kind, counted(len(part.nodes), "node")]
    settings = part._settings
    workers = counted(sum(map(settings._workers_of, part.servers)), "worker")
    last = f"runs {title_of(function_named(*settings.logic))}()" if settings.logic else ""
    if settings.cache:
        last = f"cache: {rate:.0%} hits" if (rate := part._hit_rate()) >= 0 else f"cache: {settings.cache:,} keys each"
    return colour, [f"Pool, {part.policy}", f"{counted(len(part.servers), 'server')}, {workers}", last]
