"""Reads which operations the recorded steps have served. Paths, breakdowns and sequence diagrams all use this.

``py/cluster/causes/`` passes the operations from each step to its effects, and walks back along them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from .._core import CauseReader, Causes, Scope
from ..errors import ParameterError
from .run import MeasuredRun

if TYPE_CHECKING:
    from ..checkers.records import Trace
    from ..cluster.steps import Record

Owner = tuple[str, int]
"""An operation: the name of the part that another has called, or "" for that of a client, and its number there."""

NETWORK, QUEUE, PROCESSOR, DISK, TIMER, RETRY, LOCK = "network", "queue", "processor", "disk", "timer", "retry", "lock"

UNANSWERED = "unanswered"
"""The kind of the time since the last step of an operation without a response."""

UNATTRIBUTED = "unattributed"
"""The reason of a wait that ends in a response of which the handler has said nothing."""

HOLDER = "holder"
"""The reason of a scope that only names the operations for which an enclosed one has waited. It is on no path."""

MAX_EARLIER_ROWS = 20_000
"""The most rows that are read before a request, so that the operations which it waits for are known."""

_COLUMN_TYPES = {"time": "f8", "kind": "u1", "node": "u4", "peer": "u4", "label": "u4", "id": "u8", "cause": "u8"}


class Leg(NamedTuple):
    """A stretch of an operation's time, in nanoseconds. It lies between the steps of two scopes."""

    start: int
    end: int
    lane: str
    kind: str
    before: Scope | None
    after: Scope | None
    is_wait: bool = False
    """Whether an input that the operation has not caused ends it: that of ``after``."""


class Periods:
    """Reads the steps of a cluster's system from ``since_ns`` on. It refuses if they are not all recorded.

    ``what`` is the plural noun for the result that needs them.
    """

    def __init__(self, cluster: MeasuredRun, since_ns: int, what: str) -> None:
        self._whole = whole = cluster._whole
        nodes = _nodes(whole._view.names, whole._host_of, is_joined=bool(whole._named_parts()))
        self._reader = whole._world.cause_reader(nodes)
        dropped, oldest_ns = self._reader.oldest_row() or (0, 0)
        whole._require_full_trace(what, since_ns, dropped, oldest_ns)

    def causes(self, begin_ns: int, end_ns: int, earlier_rows: int = 0) -> Causes:
        """Return the causes of the steps in a period, and of those in some earlier rows."""
        if (causes := self._reader.of_period(begin_ns, end_ns, earlier_rows)) is None:
            problem = (
                "the trace does not say which operations these steps have served. Real processes do not record that, "
                'a loaded file may lack it, and very large batches evict it; simulate the run with trace="full"'
            )
            raise ParameterError("cluster", self._whole, "a simulated cluster with a full trace", problem)
        return causes

    def around(self, part: str, number: int, called_ns: int, until_ns: int) -> Causes:
        """Return the causes during an operation, and those of as many earlier rows as its path needs."""
        earlier = 1 + self._reader.count_rows(called_ns, until_ns) * 2
        while earlier < MAX_EARLIER_ROWS // 4:  # a later attempt would save little
            causes = self.causes(called_ns, until_ns, earlier)
            if not causes.needs_earlier_steps(causes.owner(part, number), called_ns, until_ns):
                return causes
            earlier *= 8
        return self.causes(called_ns, until_ns, MAX_EARLIER_ROWS)


def causes_during(cluster: MeasuredRun, begin_ns: int, end_ns: int, what: str) -> Causes:
    """Read the steps of a cluster's system in one period: see :class:`Periods`."""
    return Periods(cluster, begin_ns, what).causes(begin_ns, end_ns)


def causes_among(trace: Trace, records: Sequence[Record], cluster: MeasuredRun | None) -> Causes:
    """Return the causes of some steps of a trace. ``cluster`` is the whole system, or None for a counterexample."""
    hosts = trace._hosts_of_guests()
    nodes = _nodes(trace.columns["names"], lambda name: (hosts or {}).get(name, name), is_joined=hosts is not None)
    reader = CauseReader(nodes) if cluster is None else cluster._world.cause_reader(nodes)
    rows = (records[0].rows[0] - 1, sum(records[-1].rows)) if records else (0, 0)  # from the first step's input on
    first, end = (max(row - trace.dropped, 0) for row in rows)
    columns = {name: np.ascontiguousarray(trace.columns[name][first:end], code) for name, code in _COLUMN_TYPES.items()}
    names = {"kinds": list(trace.columns["kinds"]) if records else [], "labels": list(trace.columns["labels"])}
    return reader.of_records(records, trace.dropped + first, {**columns, **names})


def _nodes(names: Sequence[str], host_of: Callable[[str], str], *, is_joined: bool) -> list[tuple[str, int, str]]:
    """Return the name of each node, the index of the node at which it is shown, and its part."""
    indices = {name: index for index, name in enumerate(names)}
    return [(name, indices[host_of(name)], name.partition(".")[0] if is_joined else "") for name in names]


def legs_of(causes: Causes, owner: Owner, called: int, until: int) -> list[Leg]:
    """Return consecutive legs from the request of an operation to its response, or else to the time ``until``."""
    return [*map(Leg._make, causes.path(owner, called, until))]


def waits_of(causes: Causes, owner: Owner, scopes: Iterable[Scope]) -> list[Leg]:
    """Return the waits and timers of an operation on all its branches that lead to some scopes, each once."""
    return [*map(Leg._make, causes.waits(owner, [*scopes]))]


def with_outages(causes: Causes, leg: Leg) -> list[Leg]:
    """Divide a leg at the times for which it has waited because its node was down, paused or frozen."""
    return [*map(Leg._make, causes.with_outages(leg.start, leg.end, leg.lane, leg.kind, leg.after))]
