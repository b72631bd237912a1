"""The input of plots: the columns of workloads and traces."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._compat._saved import savable
from ...cluster import Cluster
from ...errors import ParameterError, ParameterTypeError
from ...measure.latency import Latency
from ...measure.latency_caveats import FEW, OVERDUE_MEDIANS
from ...measure.statuses import OK
from ...traffic.trace import RequestTrace
from ._sources import trace_of

Floats = NDArray[np.float64]

NO_NODE = 0xFFFF_FFFF
"""Sentinel for "no node", as in the ``peer`` column of a trace row that involves only one node."""

LEADERSHIP = ("follower", "candidate", "leader")
"""The roles of Raft."""

UP = ("start", "recover")
"""The kinds of trace row after which a node is up."""


@savable
class FaultInterval(NamedTuple):
    """A fault and its duration.

    Attributes
    ----------
    start : float
        The start time, in seconds.
    end : float
        The end time in seconds: ``start`` for an instantaneous fault, and infinity if it never ended.
    label : str
        A description, such as "n0 crashed".

    Examples
    --------
    >>> import distlab as dl
    >>> dl.plot.FaultInterval(5.0, 8.0, "n0 crashed").end
    8.0
    """

    start: float
    end: float
    label: str


def columns_of(source: Any, parameter: str) -> Mapping[str, Any]:
    """Return ``source`` if it is a mapping, and its ``columns`` otherwise."""
    columns = source if isinstance(source, Mapping) else getattr(source, "columns", None)
    if not isinstance(columns, Mapping):
        raise ParameterTypeError(parameter, source, "a mapping of columns, or an object with columns, or a cluster")
    return columns


def column(columns: Mapping[str, Any], name: str, default: Any = None) -> Any:
    """Return a column, or ``default`` if it is missing. Without a default, a missing column is an error."""
    found = columns.get(name, default)
    if found is None:
        raise ParameterError(name, None, f"a column {name!r}", f"there is no column {name!r}")
    return found


LOAD_COLUMNS = ("invoked", "completed", "latency", "status", "kind")


@dataclass(frozen=True)
class Load:
    """The operations of a workload as columns of equal length. Times are in seconds.

    Plots compute no statistic of latency: they take it from :meth:`latencies` or :meth:`by_bin`.
    """

    invoked: Floats
    completed: Floats
    latency: Floats
    status: NDArray[np.uint8]
    kind: NDArray[np.str_]
    now: float | None = None
    """The time until which the unanswered operations have waited; None if it is unknown."""
    begin: float = -math.inf
    """The end of the start-up, which distributions leave out and plots over time keep."""
    is_by_status: bool = False
    """Whether the user has chosen the statuses, so that every response counts."""

    @classmethod
    def of(cls, source: Any) -> Load:
        """Read the columns of ``source``, and check that they have equal lengths."""
        if isinstance(source, Load):
            return source
        source = source.history if isinstance(source, Cluster) else source
        source = source._logged_latency() if isinstance(source, RequestTrace) else source
        columns = source._operations() if isinstance(source, Latency) else columns_of(source, "load")
        invoked = np.asarray(column(columns, "invoked"), dtype=np.float64)
        arrays = (
            invoked,
            np.asarray(column(columns, "completed"), dtype=np.float64),
            np.asarray(column(columns, "latency"), dtype=np.float64),
            np.asarray(column(columns, "status"), dtype=np.uint8),
            np.asarray(column(columns, "kind", np.full(invoked.shape, "operation")), dtype=np.str_),
        )
        lengths = {len(it) for it in arrays}
        if len(lengths) != 1:
            raise ParameterError("load", sorted(lengths), "columns of one length")
        load = cls(*arrays)
        latency = source if isinstance(source, Latency) else getattr(source, "latency", None)
        if not isinstance(latency, Latency):
            return replace(load, now=load.end)
        return replace(load, now=latency._now, begin=latency._beginning(), is_by_status=latency._is_by_status)

    @classmethod
    def of_outcomes(cls, outcomes: Mapping[str, Any], now: float) -> Load:
        """Read the simulator's columns ``called_ns, replied_ns, outcome``."""
        called, replied = outcomes["called_ns"], outcomes["replied_ns"]
        completed, latency = (np.where(replied < 0, np.nan, ns / units.SECOND) for ns in (replied, replied - called))
        kind = np.broadcast_to(np.str_("operation"), called.shape)
        return cls(called / units.SECOND, completed, latency, outcomes["outcome"].astype(np.uint8), kind, now)

    def pick(self, chosen: NDArray[Any]) -> Load:
        """Return the operations that a mask or a list of rows selects."""
        return replace(self, **{name: getattr(self, name)[chosen] for name in LOAD_COLUMNS})

    @property
    def answered(self) -> NDArray[np.bool_]:
        """A mask of the operations that got a response, with any status."""
        return np.isfinite(self.latency)

    @property
    def succeeded(self) -> NDArray[np.bool_]:
        """A mask of the operations that succeeded."""
        return np.asarray(self.answered & (self.status == OK))

    @property
    def overdue(self) -> NDArray[np.bool_]:
        """A mask of the unanswered operations, without those that are in flight at the end of any healthy run."""
        is_pending, waits = ~self.answered, self.end - self.invoked
        if is_pending.all() or not is_pending.any():
            return is_pending
        latency, limits = self.latencies(), (OVERDUE_MEDIANS * np.nanmedian(self.latency), np.nanmax(self.latency))
        has_stalled = np.count_nonzero((waits > limits[0]) & (self.invoked > np.nanmax(self.completed))) > FEW
        if has_stalled or latency._settling().reason:  # in an outage or an overload, the latest will be late too
            return is_pending
        return np.asarray(is_pending & (waits > (min if latency._is_lower_bound(0.99) else max)(limits)))

    @property
    def end(self) -> float:
        """The time until which the operations were observed: ``now``, or else the last time in the columns."""
        if self.now is not None:
            return self.now
        return float(np.concatenate([self.invoked, self.completed[np.isfinite(self.completed)]]).max(initial=0.0))

    def latencies(self) -> Latency:
        """Return the latencies, whose statistics are those of the source."""
        values = np.where(self.answered, self.latency, np.nan)
        latency = Latency(values, {"invoked": self.invoked, "status": self.status})._as_of(self.now, begin=self.begin)
        latency._is_by_status = self.is_by_status
        return latency

    def by_bin(self, edges: Floats) -> list[Latency]:
        """Return the latencies of the operations that were requested in each time bin. The last includes its end."""
        order = np.argsort(self.invoked, kind="stable")
        times = self.invoked[order]
        cuts = [*np.searchsorted(times, edges[:-1]), np.searchsorted(times, edges[-1], "right")]
        whole = replace(self, begin=-math.inf)
        return [whole.pick(rows).latencies() for rows in np.split(order, cuts)[1:-1]]

    def throughput(self, edges: Floats) -> Floats:
        """Return the successful responses per second in each time bin."""
        return rate(self.completed[self.succeeded], edges)


def split_at(edges: Floats, times: Iterable[float]) -> Floats:
    """Return the edges of time bins with one at each of ``times``, so that no bin mixes a fault with the time before.

    An inner edge within half a bin of such a time gives way to it, since a sliver would have a noisy value.
    """
    cuts = np.unique([time for time in times if edges[0] < time < edges[-1]])
    if not len(cuts):
        return edges
    after = np.searchsorted(edges, cuts)
    nearest = np.where(edges[after] - cuts <= cuts - edges[after - 1], after, after - 1)
    return np.union1d(np.delete(edges, nearest[(nearest > 0) & (nearest < len(edges) - 1)]), cuts)


def rate(times: Floats, edges: Floats) -> Floats:
    """Return the events per second in each time bin."""
    return np.asarray(np.histogram(times, edges)[0] / np.diff(edges))


@dataclass(frozen=True)
class TextColumn:
    """A column of strings, stored as indices into a table. Only the rows that are read are decoded."""

    codes: NDArray[np.integer[Any]]
    words: NDArray[np.str_]

    @classmethod
    def of(cls, values: Any, words: Sequence[str]) -> TextColumn:
        """Read a column of strings, or of indices into ``words``. An index beyond them stands for the empty string."""
        codes = np.asarray(values)
        if codes.dtype.kind in "UO":
            table, indices = np.unique(np.asarray(codes, dtype=np.str_), return_inverse=True)
            return cls(indices, table)
        if codes.dtype.kind not in "iu" or int(codes.max(initial=0)) > len(words):
            codes = np.minimum(codes.astype(np.int64), len(words))
        return cls(codes, np.asarray([*words, ""], dtype=np.str_))

    def __getitem__(self, rows: Any) -> Any:
        return self.words[self.codes[rows]]

    def among(self, *words: str) -> NDArray[np.bool_]:
        """Return a mask of the rows that have one of these strings."""
        is_wanted = np.isin(self.words, words)
        if np.count_nonzero(is_wanted) > _FEW_CODES:
            return np.asarray(is_wanted[self.codes])
        mask = np.zeros(len(self.codes), np.bool_)
        for code in np.flatnonzero(is_wanted).tolist():
            mask |= self.codes == code
        return mask

    def counts(self, rows: Any = slice(None)) -> Counter[str]:
        """Count the strings in some rows; by default in all."""
        counts, found = np.bincount(self.codes[rows].astype(np.intp)), Counter[str]()
        for code in np.flatnonzero(counts).tolist():
            found[str(self.words[code])] += int(counts[code])
        return found


_FEW_CODES = 16
"""Up to this number of codes, comparing a column with each is faster than looking up all its rows."""


@dataclass(frozen=True)
class Trace:
    """The rows of a trace."""

    time: Floats
    kind: TextColumn
    node: NDArray[np.int64]
    peer: NDArray[np.int64]
    id: NDArray[np.uint64]
    label: TextColumn
    names: tuple[str, ...]

    @classmethod
    def of(cls, source: Any) -> Trace:
        """Read the columns of ``source``."""
        if isinstance(source, Trace):
            return source
        source = columns_of(trace_of(source), "trace")
        node = np.asarray(column(source, "node"), dtype=np.int64)
        seen = 0 if source.get("names") is not None else int(node[node != NO_NODE].max(initial=-1)) + 1
        names = tuple(str(it) for it in column(source, "names", [f"n{i}" for i in range(seen)]))
        return cls(
            time=np.asarray(column(source, "time"), dtype=np.float64),
            kind=TextColumn.of(column(source, "kind"), column(source, "kinds", ())),
            node=node,
            peer=np.asarray(column(source, "peer"), dtype=np.int64),
            id=np.asarray(column(source, "id"), dtype=np.uint64),
            label=TextColumn.of(column(source, "label"), column(source, "labels", ())),
            names=names,
        )

    def name(self, node: int) -> str:
        """Return the name of a node."""
        return self.names[node] if 0 <= node < len(self.names) else f"n{node}"
