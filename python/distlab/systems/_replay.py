"""Recovers the past states of a cluster's nodes, which no trace holds, by repeating its run."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np

from .. import units
from ..cluster import Cluster
from ..cluster.faults.watching import watching
from ..cluster.replay.journal import MANUAL, MAX_CALLS, RecordedCall, RunRecord
from ..errors import DistlabError

__all__ = ["Change", "Past", "past_of"]

MAX_EXACT_EVENTS = 10_000
"""Up to this number of events, the nodes are read after each one. A longer run is sampled."""

SAMPLES, MIN_SAMPLES, MAX_READINGS = 500, 50, 50_000
"""The number of sampling intervals. With many nodes there are fewer, to limit the readings of all nodes together."""

Reader = Callable[[Any, str], Any]
"""A function that returns a value of a node, given the cluster and the node's name."""


class Change(NamedTuple):
    """A node takes a new value at ``time``, in seconds."""

    time: float
    node: str
    value: Any


@dataclass
class Past:
    """The values that nodes have had.

    Attributes
    ----------
    changes : list of Change
        The first value of each node and its changes, in the order in which they happened.
    remark : str or None
        The reason why some changes may be missing, for a caption.
    """

    changes: list[Change] = field(default_factory=list)
    remark: str | None = None
    _latest: dict[str, Any] = field(default_factory=dict)

    def add(self, time: float, node: str, value: Any) -> None:
        """Record a value, unless the node already has it."""
        if node not in self._latest or self._latest[node] != value:
            self._latest[node] = value
            self.changes.append(Change(time, node, value))


def past_of(
    cluster: Cluster, read: Reader, nodes: Sequence[str], window: tuple[float, float], *, sampled: bool = False
) -> Past:
    """Return the changes of ``read(cluster, node)`` during the run. The cluster itself does not change.

    A long run, or any with ``sampled``, is read at regular times within ``window``, which is in seconds. If the run
    cannot be repeated, the result has only the present values.
    """
    record, past = cluster._run_record(), Past()
    if record.is_live:
        reason: str | None = "a live run cannot be repeated"
    elif record.made is None:
        reason = "the cluster was loaded from a file"
    elif record.left_out:
        reason = f"more than {MAX_CALLS:,} calls were made"
    else:
        is_manual = cluster.manual or any(it.events == MANUAL for it in record.deeds)
        is_exact = is_manual or (not sampled and cluster._world.events <= MAX_EXACT_EVENTS)
        reason = _Repetition(cluster, read, nodes, past).run(record, None if is_exact else window)
    if reason is not None:
        past = Past(remark=f"only the present state is known: {reason}")
    for node in nodes:
        past.add(cluster.now, node, read(cluster, node))
    return past


class _Repetition:
    """Repeats the run of ``original``, and records the values of its nodes in ``past``."""

    def __init__(self, original: Cluster, read: Reader, nodes: Sequence[str], past: Past) -> None:
        self.original, self.read, self.nodes, self.past = original, read, dict.fromkeys(nodes), past
        self.events, self.has_arrived = -1, False

    def run(self, record: RunRecord, window: tuple[float, float] | None) -> str | None:
        """Read the nodes after each event, or at regular times in a window. Return the reason if that fails."""
        world = self.original._world
        calls = [RecordedCall(0, MANUAL, "", (), {}, self._observe)] if window is None else self._samples(window)
        deeds = sorted([*calls, *record.deeds], key=lambda it: it.now_ns)
        try:
            # The repetition is not one of the clusters of a test, and the original has already issued its warnings.
            with watching(), warnings.catch_warnings(action="ignore"):
                # No event follows the last call of a manual run, so a limit on events would postpone that call.
                repeated = record._replace(deeds=tuple(deeds)).again(world.events + self.original.manual)
                self._check_arrival(repeated)
                if not repeated.manual:
                    repeated._run(world.now, False)
                    self._check_arrival(repeated)
        except DistlabError as error:
            # A violated invariant ends the repetition where it has ended the original.
            if self.has_arrived or getattr(error, "step", None) == world.events:
                return None
        return None if self.has_arrived else "the run cannot be repeated"

    def _samples(self, window: tuple[float, float]) -> list[RecordedCall]:
        count = min(SAMPLES, max(MIN_SAMPLES, MAX_READINGS // len(self.nodes)))
        times = np.linspace(window[0], min(window[1], self.original.now), count + 1)
        self.past.remark = f"sampled at {count + 1} times"
        times_ns = np.minimum(np.round(times * units.SECOND), self.original._world.now)
        return [RecordedCall(int(it), None, "", (), {}, self._read_all) for it in times_ns]

    def _observe(self, cluster: Cluster) -> None:
        self._read_all(cluster)
        cluster._after_step = lambda: self._after_step(cluster)
        cluster._connect()

    def _after_step(self, cluster: Cluster) -> None:
        world = cluster._world
        if world.events > self.original._world.events:
            return
        if world.events != self.events + 1 or world.last_node is None:
            self._read_all(cluster)  # a fault or an edit may have changed any node
        elif world.last_node in self.nodes:
            self.past.add(cluster.now, world.last_node, self.read(cluster, world.last_node))
        self.events = world.events
        self._check_arrival(cluster)

    def _read_all(self, cluster: Cluster) -> None:
        self.events = cluster._world.events
        for node in filter(cluster._world.has_node, self.nodes):
            self.past.add(cluster.now, node, self.read(cluster, node))

    def _check_arrival(self, cluster: Cluster) -> None:
        self.has_arrived |= cluster.fingerprint == self.original.fingerprint
