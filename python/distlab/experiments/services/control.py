"""Control runs: the cluster of a fault run once more, without faults. They show what its requests normally do."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from ... import units
from ...cluster import Cluster
from ...cluster.replay.repeating import repetition
from ...errors import SerializationError
from ...errors.vacuous import quietly

__all__ = ["before_faults", "has_default_heals", "keep_origin", "run_events", "wait"]

GRACE, GRACE_EVENTS = 86_400 * units.SECOND, 5_000
"""The longest wait for a lease that outlasts the default ``heals``, and the events that it may always take."""


def has_default_heals(cluster: Cluster) -> bool:
    """Return whether the recovery deadline is the default one, which may be too short for the nodes' timers."""
    return bool(cluster.tolerance.heals == Cluster.tolerance.heals)


def keep_origin(cluster: Cluster) -> None:
    """Keep a fork for control runs if a cluster cannot be created again, or if that would repeat an ``on_start``."""
    if cluster._forks_by_replay:
        return
    # A fork would execute scheduled code, which may refer to the original.
    if not cluster._run_record().is_complete or (cluster._view.python_nodes() and not cluster._scheduled):
        with suppress(SerializationError):
            cluster._swarm.origin = cluster.fork()


@contextmanager
def before_faults(cluster: Cluster) -> Iterator[Cluster]:
    """Create a cluster again, as it was before its fault run. Raises ``ValueError`` if that is impossible."""
    origin, record = cluster._swarm.origin, cluster._run_record()
    calls = [call for call in record.deeds if call.name]  # the others are probes
    begin = max((index for index, call in enumerate(calls) if call.name == "endure"), default=len(calls))
    record = record._replace(deeds=tuple(calls[:begin]), now_ns=calls[begin].now_ns if calls[begin:] else 0)
    with quietly(), repetition(lambda: record.again(sys.maxsize) if origin is None else origin.fork()) as control:
        yield control.watch(False)


def run_events(cluster: Cluster, events: int, duration_ns: int) -> None:
    """Run for a time, but stop soon after a number of events."""
    most = cluster._view.event_count + events
    wait(cluster, lambda: cluster._view.event_count > most, cluster._view.now_ns + duration_ns)


def wait(cluster: Cluster, is_done: Callable[[], object], deadline_ns: int) -> None:
    """Run until a condition holds, which is tested at growing intervals, or until the deadline."""
    step = units.SECOND // 500
    while cluster._view.now_ns < deadline_ns:
        cluster._run(min(cluster._view.now_ns + step, deadline_ns), False)
        step *= 3
        if is_done():
            return
