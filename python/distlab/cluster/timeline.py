"""The timeline of a trace: the starts, roles and faults of a run, with the facts that plots need about its cluster."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, TypedDict, cast

import numpy as np
from numpy.typing import NDArray

from ..checkers.records import Trace

CHANGES = ("start", "role", "fault", "suspend", "restate")
"""The kinds of change in the simulator's timeline, by their codes."""


class Timeline(TypedDict, total=False):
    """Columns with an entry for each change, and facts. Those that were not recorded are missing."""

    time_ns: NDArray[np.int64]
    row: NDArray[np.int64]  # of the trace, counting dropped rows
    kind: NDArray[np.int64]  # an index into CHANGES
    node: NDArray[np.int64]
    role: NDArray[np.int64]  # an index into roles
    term: NDArray[np.int64]
    roles: list[str]
    faults: list[Any]  # one for each change of that kind
    dropped: int  # the number of earlier changes that are no longer kept
    now: float  # in seconds
    nodes: list[str]  # without clients
    protocols: dict[str, str]  # by the name of a part, which is empty for a whole cluster
    noted_roles: list[str]  # those that nodes announce in notes
    declared_roles: list[str]  # those that users' classes list
    hosts: dict[str, str]  # in a system, the node at which each guest is shown
    lanes: list[str]  # in a system, all other nodes in the order of a diagram
    given_names: dict[str, Any]  # by the name of a part: see ``NamedWords``
    traitors: list[str]


def timeline_of(source: object) -> Timeline:
    """Return the timeline of a trace. That of plain columns is empty."""
    return cast(Timeline, source._timeline or {}) if isinstance(source, Trace) else {}


def timed_faults(timeline: Mapping[str, Any]) -> Iterator[tuple[int, int, Any]]:
    """Iterate over the faults and repairs of a timeline, each after its time in nanoseconds and its row."""
    is_fault = np.asarray(timeline["kind"]) == CHANGES.index("fault")
    times, rows = (np.asarray(timeline[name])[is_fault].tolist() for name in ("time_ns", "row"))
    return zip(times, rows, timeline["faults"], strict=True)
