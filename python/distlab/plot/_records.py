"""The input of plots: the columns of workloads and traces, and the faults and role changes derived from traces."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from .._expect import LIST, NUMBER, expect
from .._saved import savable
from ..checkers.records import Latency
from ..errors import ParameterError, ParameterTypeError

Floats = NDArray[np.float64]

OK, FAIL, INFO = 0, 1, 2
"""The codes in a workload's ``status`` column: succeeded, failed, and unknown outcome."""

NO_NODE = 0xFFFF_FFFF
"""Sentinel for "no node", as in the ``peer`` column of a trace row that involves only one node."""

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
        raise ParameterTypeError(parameter, source, "a mapping of columns, or an object with columns")
    return columns


def column(columns: Mapping[str, Any], name: str, default: Any = None) -> Any:
    """Return a column, or ``default`` if it is missing. Without a default, a missing column is an error."""
    found = columns.get(name, default)
    if found is None:
        raise ParameterError(name, None, f"a column {name!r}", f"there is no column {name!r}")
    return found


@dataclass(frozen=True)
class Load:
    """The operations of a workload as columns of equal length. Times are in seconds."""

    invoked: Floats
    completed: Floats
    latency: Floats
    status: NDArray[np.uint8]
    kind: NDArray[np.str_]

    @classmethod
    def of(cls, source: Any) -> Load:
        """Read the columns of ``source``, and check that they have equal lengths."""
        if isinstance(source, Load):
            return source
        source = source._operations() if isinstance(source, Latency) else columns_of(source, "load")
        invoked = np.asarray(column(source, "invoked"), dtype=np.float64)
        arrays = (
            invoked,
            np.asarray(column(source, "completed"), dtype=np.float64),
            np.asarray(column(source, "latency"), dtype=np.float64),
            np.asarray(column(source, "status"), dtype=np.uint8),
            np.asarray(column(source, "kind", np.full(invoked.shape, "operation")), dtype=np.str_),
        )
        lengths = {len(it) for it in arrays}
        if len(lengths) != 1:
            raise ParameterError("load", sorted(lengths), "columns of one length")
        return cls(*arrays)

    def pick(self, chosen: NDArray[np.bool_]) -> Load:
        """Return the operations that a mask selects."""
        return Load(*(getattr(self, name)[chosen] for name in self.__dataclass_fields__))

    @property
    def answered(self) -> NDArray[np.bool_]:
        """A mask of the operations that got a response, with any status: those that :class:`Latency` counts."""
        return np.isfinite(self.latency)

    def quantile(self, q: Any) -> Any:
        """Return quantiles of the latency, as :meth:`Latency.quantile` defines them."""
        return Latency(self.latency[self.answered]).quantile(q)


@dataclass(frozen=True)
class Trace:
    """The rows of a trace, with kinds and labels as strings."""

    time: Floats
    kind: NDArray[np.str_]
    node: NDArray[np.int64]
    peer: NDArray[np.int64]
    id: NDArray[np.uint64]
    label: NDArray[np.str_]
    names: tuple[str, ...]

    @classmethod
    def of(cls, source: Any) -> Trace:
        """Read the columns of ``source``, and decode their kinds and labels."""
        if isinstance(source, Trace):
            return source
        source = columns_of(source, "trace")
        node = np.asarray(column(source, "node"), dtype=np.int64)
        seen = int(node[node != NO_NODE].max(initial=-1)) + 1
        names = tuple(str(it) for it in column(source, "names", [f"n{i}" for i in range(seen)]))
        return cls(
            time=np.asarray(column(source, "time"), dtype=np.float64),
            kind=_decode(column(source, "kind"), column(source, "kinds", ())),
            node=node,
            peer=np.asarray(column(source, "peer"), dtype=np.int64),
            id=np.asarray(column(source, "id"), dtype=np.uint64),
            label=_decode(column(source, "label"), column(source, "labels", ())),
            names=names,
        )

    def without_notes(self, but: Collection[str] | None) -> Trace:
        """Return the trace without notes, except those with a label in ``but``. None keeps all notes."""
        if but is None:
            return self
        keep = (self.kind != "note") | np.isin(self.label, list(but))
        columns = {name: getattr(self, name)[keep] for name in self.__dataclass_fields__ if name != "names"}
        return Trace(**columns, names=self.names)

    def name(self, node: int) -> str:
        """Return the name of a node."""
        return self.names[node] if 0 <= node < len(self.names) else f"n{node}"


def _decode(codes: Any, words: Sequence[str]) -> NDArray[np.str_]:
    """Look up ``codes`` in the table ``words``. Codes that are strings already are returned unchanged."""
    codes = np.asarray(codes)
    if codes.dtype.kind in "UO":
        return np.asarray(codes, dtype=np.str_)
    table = np.asarray([*words, ""], dtype=np.str_)
    return np.asarray(table[np.minimum(codes.astype(np.int64), len(table) - 1)], dtype=np.str_)


#: The labels of faults that last until the network is healed, and the labels that heal it.
_BEGINS = ("partition", "isolate", "cut")
_ENDS = ("heal", "mend")


def fault_intervals(trace: Any, until: float = math.inf) -> list[FaultInterval]:
    """List the faults in a trace, and when each began and ended.

    Parameters
    ----------
    trace : mapping or trace
        Columns ``time, kind, node, peer, id, label`` with the lists ``kinds, labels, names``.
    until : float
        The end time to give to faults that never ended, in seconds.

    Returns
    -------
    list of FaultInterval
        Ordered by start time.

    Examples
    --------
    >>> import distlab as dl
    >>> rows = {"time": [1.0, 3.0], "kind": ["crash", "start"], "node": [0, 0], "peer": [0, 0],
    ...         "id": [0, 0], "label": ["", ""], "names": ["n0"]}
    >>> dl.plot.fault_intervals(rows)
    [FaultInterval(start=1.0, end=3.0, label='n0 crashed')]
    """
    expect(NUMBER, until=until)
    rows = Trace.of(trace)
    of_nodes: list[tuple[float, float, str, str]] = []
    of_all: list[FaultInterval] = []
    open_nodes: dict[tuple[str, str], float] = {}
    open_network: list[tuple[float, str]] = []
    first: dict[int, int] = {}
    for i in np.flatnonzero(np.isin(rows.kind, ["crash", "pause", "resume", *UP])).tolist():
        first.setdefault(int(rows.node[i]), i)
    for i in np.flatnonzero(np.isin(rows.kind, ["crash", "pause", "resume", "fault", *UP])).tolist():
        time, kind, label = float(rows.time[i]), str(rows.kind[i]), str(rows.label[i])
        name = rows.name(int(rows.node[i]))
        begin = first.get(int(rows.node[i]), i)
        if kind == "fault" and i < begin and rows.kind[begin] == "start":
            continue  # part of the node's setup, such as its clock, and not a fault
        if kind in FAULT_STARTS:
            open_nodes.setdefault((FAULT_STARTS[kind], name), time)
        elif kind in FAULT_ENDS:
            what = FAULT_ENDS[kind]
            if (what, name) in open_nodes:
                of_nodes.append((open_nodes.pop((what, name)), time, what, name))
        elif label.startswith(_ENDS):
            of_all += [FaultInterval(start, time, what) for start, what in open_network]
            open_network.clear()
        elif label.startswith(_BEGINS):
            open_network.append((time, label))
        elif label != "recover":  # a recovery appears as the node's start row
            of_all.append(FaultInterval(time, time, label))
    of_nodes += [(start, until, what, name) for (what, name), start in open_nodes.items()]
    of_all += [FaultInterval(start, until, what) for start, what in open_network]
    return sorted(of_all + _merge(of_nodes))


#: The kinds of row that begin and that end a node fault, each with the node's state during the fault.
FAULT_STARTS = {"crash": "crashed", "pause": "paused"}
FAULT_ENDS = {"start": "crashed", "recover": "crashed", "resume": "paused"}


def _merge(faults: Iterable[tuple[float, float, str, str]]) -> list[FaultInterval]:
    """Merge faults of the same kind, start and end on several nodes into one interval."""
    groups: dict[tuple[float, float, str], list[str]] = {}
    for start, end, what, name in faults:
        groups.setdefault((start, end, what), []).append(name)
    return [
        FaultInterval(start, end, f"{', '.join(names) if len(names) <= 3 else f'{len(names)} nodes'} {what}")
        for (start, end, what), names in groups.items()
    ]


LEADERSHIP = ("follower", "candidate", "leader")
"""The roles of Raft."""


def role_changes(trace: Any, roles: Iterable[str] = LEADERSHIP) -> dict[str, Any]:
    """List when each node changed its role, from a trace.

    Parameters
    ----------
    trace : mapping or trace
        As for :func:`fault_intervals`. A note whose label is a role means that its node entered that role, in the term
        given by the note's ``id``.
    roles : iterable of str
        The labels that are roles.

    Returns
    -------
    dict
        Columns ``time`` (seconds), ``node, role, term`` and the list ``names``, as :func:`timeline` takes them. Crashed
        and paused nodes have the roles ``down`` and ``paused``. Nodes that never take a role, such as clients, are left
        out.

    Examples
    --------
    >>> import distlab as dl
    >>> rows = {"time": [0.2, 1.0], "kind": ["note", "crash"], "node": [0, 0], "peer": [0, 0],
    ...         "id": [1, 0], "label": ["leader", ""], "names": ["n0"]}
    >>> dl.plot.role_changes(rows)["role"].tolist()
    ['leader', 'down']
    """
    expect(LIST, roles=roles)
    rows, known = Trace.of(trace), tuple(roles)
    times: list[float] = []
    nodes: list[int] = []
    taken: list[str] = []
    terms: list[int] = []
    last: dict[int, tuple[str, int]] = {}
    actors = np.unique(rows.node[(rows.kind == "note") & np.isin(rows.label, known)])
    changes = np.isin(rows.kind, ["note", "crash", "pause", "resume", *UP]) & np.isin(rows.node, actors)
    for i in np.flatnonzero(changes):
        kind, node, label = str(rows.kind[i]), int(rows.node[i]), str(rows.label[i])
        role, term = last.get(node, (known[0], 0))
        if kind == "note":
            if label not in known:
                continue
            role, term = last[node] = (label, int(rows.id[i]))
        elif kind in UP:
            role, term = last[node] = (known[0], term)
        elif kind in ("crash", "pause"):
            role = "down" if kind == "crash" else "paused"
        times.append(float(rows.time[i]))
        nodes.append(node)
        taken.append(role)
        terms.append(term)
    return {
        "time": np.asarray(times, dtype=np.float64),
        "node": np.asarray(nodes, dtype=np.uint32),
        "role": np.asarray(taken, dtype=np.str_),
        "term": np.asarray(terms, dtype=np.uint64),
        "names": rows.names,
    }
