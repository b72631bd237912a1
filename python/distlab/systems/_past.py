"""Reads the past states of a cluster's nodes, which the simulator records unless the trace is off."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np

from .. import units
from ..cluster import Cluster

MAX_SHORT_RUN = 10_000
"""The maximum number of events of a run that is read whole, whatever the window."""

MAX_CHANGES = 2_000
"""The maximum number of changes in a window of a longer run. More are sampled."""

SAMPLES, MIN_SAMPLES, MAX_READINGS = 500, 50, 50_000
"""The number of sampling intervals. With many nodes there are fewer, to limit the readings of all nodes together."""


class State(NamedTuple):
    """A state that a node took. Its protocol's ``trace_state`` defines the integers, and at most one value."""

    time_ns: int
    node: str
    is_up: bool
    integers: list[int]
    values: list[Any]


class Recording(NamedTuple):
    """The states of nodes in their order, and remarks on those that are missing, for a caption.

    If ``interval_ns`` is not 0, there is only a node's last state in each interval from the start of the window on.
    """

    states: list[State]
    remarks: list[str]
    interval_ns: int = 0


def is_short(cluster: Cluster) -> bool:
    """Return whether :func:`recording_of` reads the whole run."""
    return cluster._world.events <= MAX_SHORT_RUN


def is_recorded(cluster: Cluster) -> bool:
    """Return whether the states have been recorded from the start of the run."""
    return not cluster._run_record().is_live and cluster._world.missing_states()[0] is None


def sample_count(cluster: Cluster) -> int:
    """Return the number of intervals into which sampling divides a window."""
    return min(SAMPLES, max(MIN_SAMPLES, MAX_READINGS // len(cluster.nodes)))


def recording_of(cluster: Cluster, begin_ns: int, end_ns: int, now_ns: int) -> Recording:
    """Return the states that the nodes had in a window. Those of a live cluster are dated ``now_ns``."""
    world, interval_ns = cluster._world, 0
    if cluster._run_record().is_live:
        for node in cluster.nodes:
            world.state(node, {})  # fetches it from the node's process
        present = [State(*state)._replace(time_ns=now_ns) for state in world.present_states()]
        return Recording(present, ["only the present state is known: a live run records no states"])
    remarks = _missing(cluster, begin_ns, end_ns)
    if is_short(cluster):
        found = world.past_states(0, world.now, 0, sys.maxsize)
    elif len(found := world.past_states(begin_ns, end_ns, 0, MAX_CHANGES)) > MAX_CHANGES:
        interval_ns = max(-(-(end_ns - begin_ns) // sample_count(cluster)), 1)
        found = world.past_states(begin_ns, end_ns, interval_ns, sys.maxsize)
        remarks.insert(0, f"sampled at {sample_count(cluster) + 1} times")
    if end_ns >= world.now:
        found += [state for state in world.present_states() if state[0] == world.now]
    return Recording(sorted(map(State._make, found), key=lambda state: state.time_ns), remarks, interval_ns)


def thinned_period(cluster: Cluster) -> tuple[int, int] | None:
    """Return the period of which the recorder has kept only samples, in nanoseconds."""
    return cluster._world.missing_states()[2]


def _missing(cluster: Cluster, begin_ns: int, end_ns: int) -> list[str]:
    """Return remarks on what the recorder lacks of a window."""
    since, skipped_from, thinned = cluster._world.missing_states()
    remarks = []
    if since is not None and (begin_ns < since or cluster.manual):
        remarks.append(f"states before {units.seconds(since):g} s were not recorded")
    if skipped_from is not None and skipped_from <= end_ns:
        remarks.append(f"large states are approximate from {units.number_text(units.seconds(skipped_from), 4)} s on")
    if thinned is not None and thinned[0] < end_ns and begin_ns < thinned[1]:
        first, last = map(units.seconds, thinned)
        remarks.append(f"only samples are kept of {units.number_text(first)} s to {units.number_text(last)} s")
    return remarks


def columns_of(kinds: Mapping[str, Any], rows: list[list[Any]]) -> dict[str, Any]:
    """Convert rows, such as past events, to numpy columns with the given types."""
    columns = list(zip(*rows, strict=True)) if rows else [()] * len(kinds)
    return {name: np.array(column, kind) for (name, kind), column in zip(kinds.items(), columns, strict=True)}
