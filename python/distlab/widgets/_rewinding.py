"""Returns to an earlier moment of a run, so that the player can record what has already happened."""

from __future__ import annotations

import sys
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from ..cluster import Cluster
from ..cluster.replay.journal import MANUAL, RecordedCall
from ..cluster.replay.source import Source
from ..cluster.run_view import RunView
from ..errors import InvariantViolation


@dataclass(frozen=True)
class Repeat:
    """Scheduled code that repeats a call of the original run."""

    call: RecordedCall

    def __call__(self, cluster: Cluster) -> None:
        self.call.do(cluster)


def is_call_due(cluster: Cluster, view: RunView) -> bool:
    """Return whether the original run made a call at this point, which may lie between two events of one instant."""
    if not cluster._scheduled or not isinstance(action := cluster._scheduled[0][1], Repeat):
        return False
    return view.now_ns >= action.call.now_ns and view.event_count >= (action.call.events_before or 0)


def require_repeatable(cluster: Cluster) -> None:
    """Raise an error unless the recorded calls give the same run again. It may end in a violation."""
    with suppress(InvariantViolation):
        # Hosts repeat a run from a log of their own, which the player does not use.
        (Cluster if cluster._forks_by_replay else type(cluster)).again(cluster, trace="summary")._release()


def rewound(cluster: Cluster, start_ns: int) -> Cluster:
    """Return a new cluster in the state of ``start_ns``, on which the later calls of the run are scheduled."""
    record = cluster._run_record()
    earlier = tuple(call for call in record.deeds if call.now_ns < start_ns)
    copy = record._replace(deeds=earlier, now_ns=max(start_ns - 1, 0)).again(start_ns and sys.maxsize, trace="full")
    if copy._view.now_ns < start_ns:
        copy._driver.step(start_ns)  # all earlier events have been executed
    for call in record.deeds[len(earlier) :]:
        copy._plan(call.now_ns, Repeat(call))
    for time_ns, action in cluster._scheduled:
        copy._plan(time_ns, action)
    return copy


def rewound_manual(cluster: Cluster) -> tuple[Cluster, list[tuple[str, Any]]]:
    """Return a new cluster as it was when it entered manual mode, and the calls since then as a script."""
    record = cluster._run_record()
    first = max((at + 1 for at, call in enumerate(record.deeds) if call.events != MANUAL), default=0)
    copy = record._replace(deeds=record.deeds[:first]).again(cluster._view.event_count + 1)
    return copy, [(call.code(Source()), call.do) for call in record.deeds[first:]]
