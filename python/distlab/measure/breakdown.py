"""The latency of a workload's requests by part or node and by activity, and its table."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import NotRequired, TypedDict

from .. import units
from .._support._printable import printable
from .._support._tables import counted
from .causes import UNATTRIBUTED
from .caveats import Caveat
from .steady_state import MIN_CHANGE

ACTIVITIES = ("waiting", "work", "network", "retries", "lost", "inside")
WAITING, WORK, NETWORK, RETRIES, LOST, INSIDE = ACTIVITIES

GROUPS = {"median": "median", "tail": "slowest 1%"}
"""The groups of requests, with their titles."""

ADVICE = "a handler that batches or resumes work names its operations with cx.serving(ops, reason)"

FEW = 10
"""A smaller group states its size, since the nodes that its requests have met may be a matter of chance."""

MAX_ROWS = 12
"""The most rows of a group. The parts with the least time share the last."""

Times = dict[str, dict[str, float]]
"""Seconds by part and activity."""


class Breakdown(TypedDict):
    """The times of each group of requests, and the parts that share a row under each label."""

    times: dict[str, Times]
    labels: dict[str, list[str]]
    unanswered: NotRequired[dict[str, int]]  # by group; they count with their waits so far
    sizes: NotRequired[dict[str, int]]  # the number of requests by group, if the rows are nodes
    doubt: NotRequired[str]  # the reason why some time of a system may belong to another part


Explain = Callable[[int, int | None, int, bool], Breakdown]
"""Returns the breakdown of a workload, given the start and the end of a window and the present in nanoseconds, and
whether to divide ``INSIDE``."""


def total(times: Times) -> float:
    """Return the latency that the times add up to."""
    return sum(sum(own.values()) for own in times.values())


def uses_of(groups: Iterable[Times]) -> list[str]:
    """Return the activities that take time: ``ACTIVITIES`` in their order, and then the others."""
    used = {use: None for times in groups for own in times.values() for use, seconds in own.items() if seconds}
    return [*(use for use in ACTIVITIES if use in used), *(use for use in used if use not in ACTIVITIES)]


def is_unattributed(times: Times) -> bool:
    """Return whether enough time for a caveat is unattributed."""
    unknown = sum(seconds for own in times.values() for use, seconds in own.items() if use.endswith(UNATTRIBUTED))
    return unknown > MIN_CHANGE * total(times)


def caveats_of(breakdown: Breakdown) -> list[Caveat]:
    """Return the caveat of a breakdown that cannot attribute some time."""
    text = f"the run does not say why some requests waited; {ADVICE}"
    text = breakdown.get("doubt") or text * any(map(is_unattributed, breakdown["times"].values()))
    return [Caveat("unattributed time", ("breakdown",), text)] if text else []


def rows_of(breakdown: Breakdown) -> dict[str, Times]:
    """Return the times by the title of the group and the label of the row. All groups have the same rows."""
    remarks = {
        group: f" ({counted(size, 'request')})" for group, size in breakdown.get("sizes", {}).items() if size < FEW
    }
    remarks |= {group: f" ({count:,} unanswered)" for group, count in breakdown.get("unanswered", {}).items() if count}
    groups = {GROUPS[group] + remarks.get(group, ""): times for group, times in breakdown["times"].items() if times}

    uses = uses_of(groups.values())

    def merged(times: Times, parts: list[str]) -> dict[str, float]:
        return {use: sum(times[part].get(use, 0) for part in parts if part in times) for use in uses}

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
    uses = uses_of(groups.values())

    def line(label: str, times: Times, latency: float) -> list[str]:
        values = [total(times), *(sum(own[use] for own in times.values()) for use in uses)]
        first, *texts = (units.duration_text(value) if value else "-" for value in values)
        return [printable(label), first, f"{values[0] / latency:.0%}", *texts]

    rows = [["critical path", "time", "share", *uses]] if groups else []
    for title, times in groups.items():
        rows.append(line(title, times, total(times)))
        rows += [line(f"  in {label}", {label: own}, total(times)) for label, own in times.items() if any(own.values())]
    return rows
