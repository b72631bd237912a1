"""The latency of a system's requests by part and activity, and its table."""

from __future__ import annotations

from collections.abc import Callable
from typing import NotRequired, TypedDict

from ... import units
from ..._support._printable import printable

ACTIVITIES = ("waiting", "work", "network", "retries", "lost", "inside")
WAITING, WORK, NETWORK, RETRIES, LOST, INSIDE = ACTIVITIES

GROUPS = {"median": "median", "tail": "slowest 1%"}
"""The groups of requests, with their titles."""

MAX_ROWS = 12
"""The most rows of a group. The parts with the least time share the last."""

Times = dict[str, dict[str, float]]
"""Seconds by part and activity."""


class Breakdown(TypedDict):
    """The times of each group of requests, and the parts that share a row under each label."""

    times: dict[str, Times]
    labels: dict[str, list[str]]
    unanswered: NotRequired[dict[str, int]]  # by group; they count with their waits so far


Explain = Callable[[int, int | None, int], Breakdown]
"""Returns the breakdown of a workload, given the start and the end of a window and the present, in nanoseconds."""


def total(times: Times) -> float:
    """Return the latency that the times add up to."""
    return sum(sum(own.values()) for own in times.values())


def rows_of(breakdown: Breakdown) -> dict[str, Times]:
    """Return the times by the title of the group and the label of the row. All groups have the same rows."""
    waiting = {group: f" ({count:,} unanswered)" for group, count in breakdown.get("unanswered", {}).items() if count}
    groups = {GROUPS[group] + waiting.get(group, ""): times for group, times in breakdown["times"].items() if times}

    def merged(times: Times, parts: list[str]) -> dict[str, float]:
        return {use: sum(times[part][use] for part in parts if part in times) for use in ACTIVITIES}

    def share(parts: list[str]) -> float:
        return sum(sum(merged(times, parts).values()) / total(times) for times in groups.values())

    labels = {label: parts for label, parts in breakdown["labels"].items() if share(parts)}
    if len(labels) > MAX_ROWS:
        least = sorted(labels, key=lambda label: -share(labels[label]))[MAX_ROWS - 1 :]
        others = [part for label in least for part in labels.pop(label)]
        labels[f"{len(others)} others"] = others
    return {title: {label: merged(times, parts) for label, parts in labels.items()} for title, times in groups.items()}


def cells_of(breakdown: Breakdown) -> list[list[str]]:
    """Return the heading and the rows of a table; nothing if no time has passed."""
    groups = rows_of(breakdown)
    uses = [use for use in ACTIVITIES if any(own[use] for times in groups.values() for own in times.values())]

    def line(label: str, times: Times, latency: float) -> list[str]:
        values = [total(times), *(sum(own[use] for own in times.values()) for use in uses)]
        first, *texts = (units.duration_text(value) if value else "-" for value in values)
        return [printable(label), first, f"{values[0] / latency:.0%}", *texts]

    rows = [["critical path", "time", "share", *uses]] if groups else []
    for title, times in groups.items():
        rows.append(line(title, times, total(times)))
        rows += [line(f"  in {label}", {label: own}, total(times)) for label, own in times.items() if any(own.values())]
    return rows
