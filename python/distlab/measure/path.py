"""The path of a request: where its time went, as the full trace has recorded it."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from .. import units
from .._compat._saved import Savable
from .._support._printable import printable
from .._support._tables import table
from ..frames import Columns
from .breakdown import ADVICE, Breakdown
from .causes import (
    NETWORK,
    PROCESSOR,
    QUEUE,
    RETRY,
    TIMER,
    UNANSWERED,
    UNATTRIBUTED,
    Leg,
    Owner,
    Periods,
    legs_of,
)
from .ranking import Integers, Ranking
from .run import MeasuredRun

if TYPE_CHECKING:
    from .._core import Scope

__all__ = ["PathPart", "RequestPath"]

MAX_NAMED = 3
"""The most operations or messages that a detail names."""

_HEADINGS = ("from", "time", "share", "node", "kind", "detail")


@dataclass(frozen=True)
class PathPart(Savable):
    """A stretch of a :class:`RequestPath`.

    Attributes
    ----------
    start, end : float
        Its times in seconds.
    node : str
        The node at which the request has spent it; for the network, the receiver.
    kind : str
        Such as ``"network"``, ``"queue"``, ``"processor"``, ``"disk"``, ``"lock"``, ``"election"`` or ``"retry"``.
    detail : str
        The message or the timer, the input that has ended a wait, or the attempt before a retry.
    ended_by : tuple of int
        The numbers of the other operations whose work has ended a wait, such as the holder of a lock.
    """

    start: float
    end: float
    node: str
    kind: str
    detail: str = ""
    ended_by: tuple[int, ...] = ()

    @property
    def seconds(self) -> float:
        """Its length."""
        return self.end - self.start


@dataclass(frozen=True, repr=False)
class RequestPath(Savable):
    """Where the time of one request went, as :meth:`Op.path` and :meth:`Load.path` return it.

    It follows the message that arrived last wherever a node waited for several. So it shows where the time went, and
    not what would save it: without its longest part, another branch may take nearly as long.

    Attributes
    ----------
    request : str
        The operation.
    parts : tuple of PathPart
        Consecutive stretches from the request to the response, or without one to the present.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=1, network=dl.Network(latency="1ms"), disk=dl.Disk(sync="5ms"), trace="full")
    >>> client = raft.run_for("1s").client("ann")
    >>> raft.run_until(client.put("x", 1))  # finds the leader
    >>> raft.run_until(write := client.put("x", 2))
    >>> write.path().by_kind()
    {'disk': 0.005, 'network': 0.0040..., 'processor': 0.00015}
    """

    request: str
    parts: tuple[PathPart, ...]

    @property
    def latency(self) -> float:
        """The sum of the parts, in seconds."""
        return round(self.parts[-1].end - self.parts[0].start, 9) if self.parts else 0.0

    @property
    def columns(self) -> dict[str, Any]:
        """A row for each part: ``start``, ``seconds``, ``node``, ``kind`` and ``detail``."""
        names = ("start", "seconds", "node", "kind", "detail")
        return Columns({name: np.array([getattr(part, name) for part in self.parts]) for name in names})

    def by_kind(self) -> dict[str, float]:
        """Return the seconds of each kind of part, the longest first."""
        sums = Counter[str]()
        for part in self.parts:
            sums[part.kind] += round(part.seconds * units.SECOND)
        return {kind: units.seconds(time) for kind, time in sums.most_common()}

    def _heading(self) -> str:
        advice = f" Some of it is unattributed: {ADVICE}." * (UNATTRIBUTED in self.by_kind())
        return f"The path of {printable(self.request)}: {units.duration_text(self.latency)}.{advice}"

    def _rows(self) -> list[list[str]]:
        return [
            [
                *(units.duration_text(round(time, 9)) for time in (part.start - self.parts[0].start, part.seconds)),
                f"{round(part.seconds, 9) / self.latency:.0%}",
                *map(printable, (part.node, part.kind, part.detail)),
            ]
            for part in self.parts
        ]

    def __repr__(self) -> str:
        rows = [_HEADINGS, *self._rows()] if self.parts else []
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        aligned = ([*map(str.rjust, row[:3], widths), *map(str.ljust, row[3:], widths[3:])] for row in rows)
        return "\n".join([self._heading(), *("  ".join(row).rstrip() for row in aligned)])

    def _repr_html_(self) -> str:
        return table(list(_HEADINGS), self._rows(), self._heading())


def path_of(cluster: MeasuredRun, number: int, request: str) -> RequestPath:
    """Return the path of the operation with a number in a cluster, or in a part."""
    op = cluster._view.operation(number)
    called, until = op["called_ns"], cluster._view.now_ns if op["replied_ns"] is None else op["replied_ns"]
    causes = Periods(cluster, called, "paths").around(cluster._part_name, number, called, until)
    owner = causes.owner(cluster._part_name, number)
    caller = f"{cluster._part_name}.{op['node']}".lstrip(".")
    legs = legs_of(causes, owner, called, until)
    return RequestPath(request, tuple(_part(cluster._whole, owner, leg, caller) for leg in legs))


def breakdown_of(cluster: MeasuredRun, load: int, begin_ns: int, end_ns: int | None, now_ns: int, _: bool) -> Breakdown:
    """Divide the latency of a workload's requests in a window by node and kind, as it was at ``now_ns``."""
    ops = cluster._world.select_outcomes((begin_ns, end_ns))
    ranking, found = Ranking.of_load(ops, load, begin_ns, end_ns, now_ns), Breakdown(times={}, labels={}, unanswered={})
    periods = Periods(cluster, int(ops["called_ns"][ranking.rows].min(initial=now_ns)), "breakdowns")
    names = cluster._view.names
    for group, rows, found["unanswered"][group] in ranking.groups():
        sums = defaultdict[str, Counter[str]](Counter)
        found.setdefault("sizes", {})[group] = len(rows)
        for period in _overlapping(rows, ops["called_ns"], ranking.ends_ns):
            causes = periods.causes(int(ops["called_ns"][period[0]]), int(ranking.ends_ns[period].max()))
            for row in period.tolist():
                owner = "", int(ops["number"][row])
                for leg in legs_of(causes, owner, int(ops["called_ns"][row]), int(ranking.ends_ns[row])):
                    sums[leg.lane or names[ops["node"][row]]][leg.kind] += leg.end - leg.start
        found["times"][group] = {
            node: {kind: time / len(rows) / units.SECOND for kind, time in own.items()} for node, own in sums.items()
        }
    servers = set(cluster.nodes)
    found["labels"] = {"clients": [name for name in names if name not in servers]}
    found["labels"] |= {name: [name] for name in cluster.nodes}
    return found


def _overlapping(rows: Integers, begins: Integers, ends: Integers) -> list[Integers]:
    """Split requests into groups that overlap in time, so that the steps between those need not be read."""
    rows = rows[np.argsort(begins[rows], kind="stable")]
    gaps = np.flatnonzero(begins[rows][1:] > np.maximum.accumulate(ends[rows])[:-1])
    return np.split(rows, gaps + 1) if len(rows) else []


def _part(whole: MeasuredRun, owner: Owner, leg: Leg, caller: str) -> PathPart:
    detail, others = "", tuple[int, ...]()
    if leg.after is not None and (leg.is_wait or leg.kind in (NETWORK, QUEUE, PROCESSOR, TIMER)):
        detail = _input_text(leg.after)
    if leg.after is not None and leg.is_wait:
        others = tuple(sorted(number for part, number in leg.after.enders - {owner} if not part))
        detail = f"until {detail}{_operations_text(whole, others)}"
    elif leg.kind == UNANSWERED and leg.before is not None and leg.before.is_held:
        detail = "after a write that the disk has not synced"
    elif leg.kind in (RETRY, UNANSWERED, "timeout") and leg.before is not None:
        detail = _attempt_text(leg.before, owner, leg.end)
    start, end = units.seconds(leg.start), units.seconds(leg.end)
    return PathPart(start, end, leg.lane or caller, leg.kind, detail, others)


def _input_text(scope: Scope) -> str:
    """Describe the input of a scope's step."""
    if scope.arrival is None:
        others = {"start": "the restart", "notice": "the notice of a crash", "release": "a sync", "kill": "the crash"}
        return others.get(scope.trigger) or (scope.input_text or "a result").replace("_", " ")
    label, sender = scope.arrival
    label = label.replace("_", " ")
    if scope.trigger == "timer":
        return f"timer {scope.input_text or label}"
    return f"request {label}" if sender is None else f"{label} from {sender}"


def _attempt_text(scope: Scope, owner: Owner, until_ns: int) -> str:
    """Describe the messages that an operation has sent in a scope's step, and those that were dropped up to a time."""
    texts = [
        f"{kind.replace('_', ' ')} to {receiver}" + ("" if loss is None else f" (dropped: {loss})")
        for kind, receiver, loss in scope.attempt(owner, until_ns, MAX_NAMED + 1)
    ]
    return f"after {_some(texts)}" if texts else ""


def _some(texts: Sequence[str]) -> str:
    return ", ".join(texts[:MAX_NAMED]) + " and others" * (len(texts) > MAX_NAMED)


def _operations_text(whole: MeasuredRun, numbers: Sequence[int]) -> str:
    named = [f"op {number} of {whole._view.operation(number)['node']}" for number in numbers[: MAX_NAMED + 1]]
    return f" ({_some(named)})" if named else ""
