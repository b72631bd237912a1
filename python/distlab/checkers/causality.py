"""The happens-before order of a recorded execution."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any, Self, TypeAlias, cast, overload

import numpy as np
from numpy.typing import ArrayLike, NDArray

from .. import _core, units
from .._compat._saved import Savable
from .._support._room import within_free_memory
from ..clocks import Relation, Vector
from ..errors import NoVerdict, ParameterError, ParameterTypeError, PropertyViolation, UnknownNode
from ..errors.no_verdict import ok_if_vacuous
from ._trace_gaps import Gap
from .diagram import Diagram, PerProcess, Start
from .records import Trace

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Causality", "Cut", "causality"]

_Rows: TypeAlias = NDArray[np.int64]
_Bools: TypeAlias = NDArray[np.bool_]

BUDGET_BYTES = 512 << 20
"""The default memory limit for vector clocks, in bytes."""

_NONE = 0xFFFFFFFF


@overload
def causality(trace: Trace, *, memory_bytes: units.Size = BUDGET_BYTES) -> Causality: ...
@overload
def causality(trace: str, *, start: Start = None, step: PerProcess = None, rate: PerProcess = None) -> Diagram: ...
def causality(
    trace: Trace | str,
    *,
    memory_bytes: units.Size = BUDGET_BYTES,
    start: Start = None,
    step: PerProcess = None,
    rate: PerProcess = None,
) -> Causality | Diagram:
    """Compute the happens-before order of the events in a trace, or in a diagram that is typed as text.

    An event is a row of the trace that belongs to a node: a message sent or delivered, a timer, a call, a reply, a
    write, a crash, ... Events of one node are ordered as they happened, a send comes before its delivery, and the order
    is transitive. Drops and duplications happen in the network and are not events; the send of a duplicate is the
    original one.

    Parameters
    ----------
    trace : Trace or str
        Recorded at level ``"full"``: without messages, only the order within each node is known.

        Text lists the events of each process, and the messages as arrows: ``"P1: a b; P2: c d; a -> d"``. A line break
        can replace a semicolon. Instead of an arrow, write the events ``send(m)`` and ``recv(m)``, or with names,
        ``a=send(m)``. Several receipts of one message are called ``recv(m)@P2`` and so on. The limits are 50 processes
        and 500 events. A process can also be drawn on a line of its own, as in ``P1 --a---b-->``.
    memory_bytes : int or str
        The memory limit for vector clocks (default: 512 MiB). Those that do not fit are recomputed when needed.
    start, step : int, or a list or mapping with one for each process, optional
        For text: the Lamport clock before the first event (0), and the amount that an event adds (1). A receipt gets
        ``max(clock, sent) + step``.

        With vectors, as in ``start={"P1": (2, 0), "P2": (1, 3)}``, the vector clocks start there, and the Lamport
        clocks at 0. An event always adds 1 to a vector clock.
    rate : int, list or mapping, optional
        In place of ``step``, for clocks that run at different rates and are only corrected when they are behind, as in
        Tanenbaum's figure: a receipt gets ``max(clock + rate, sent + 1)``.

    Returns
    -------
    Causality, or Diagram
        A :class:`~distlab.checkers.diagram.Diagram` for text.

    Raises
    ------
    ParameterError
        If a message arrives before it is sent, or text cannot be read; the error then names line and column.
        Also if the trace was not ``"full"`` throughout, since its messages order the events.

    Notes
    -----
    Lamport 1978; vector clocks: Fidge 1988 and Mattern 1989. One pass, in O(rows + deliveries x nodes) time. To save
    memory, events of a node between two deliveries share one vector, and only the vectors at regular checkpoints are
    kept; others are recomputed from there when needed.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=7, trace="full")
    >>> raft.run_until(raft.has_leader)
    >>> order = dl.causality(raft.trace)
    >>> chain = order.longest_chain()
    >>> bool(order.happens_before(chain[0], chain[-1]))
    True
    """
    memory_bytes = units.size(memory_bytes, "memory_bytes", least=0)
    if isinstance(trace, str):
        return Diagram(trace, start=start, step=step, rate=rate)
    for parameter, value in (("start", start), ("step", step), ("rate", rate)):
        if value is not None:
            raise ParameterError(parameter, value, "None, unless trace is text")
    if not isinstance(trace, Trace):
        raise ParameterTypeError("trace", trace, "a Trace: cluster.trace; or text such as 'P1: a b; P2: c d; a -> d'")
    return Causality(trace, memory_bytes)


@dataclass(frozen=True)
class Cut(Savable):
    """The result of checking a cut: whether it is consistent, and why not.

    Attributes
    ----------
    consistent, ok : bool or None
        Whether the cut contains, with each event, everything that happened before it; None if there is no verdict.
    messages : list of (int, int)
        Messages received inside the cut but sent outside, as trace rows (send, delivery). They make it inconsistent.
    skipped : list of (int, int)
        Pairs of rows (missing, present) of one node: the later event is inside the cut, the earlier one is not.
    in_transit : list of (int, int)
        Messages sent inside the cut and received outside, as rows (send, delivery): the state of the channels, which a
        snapshot must record.
    problem : str or None
        A description of the first reason why the cut is inconsistent; None if it is consistent.
    vacuous : str or None
        The reason why there is no verdict: the trace has no delivered message, or has lost its oldest rows.
    """

    consistent: bool | None
    messages: list[tuple[int, int]]
    skipped: list[tuple[int, int]]
    in_transit: list[tuple[int, int]]
    problem: str | None = None
    vacuous: str | None = None

    @property
    def ok(self) -> bool | None:
        return self.consistent

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Cut:
        """Return the cut if it is consistent. Otherwise raise :class:`PropertyViolation`, or :class:`NoVerdict`."""
        if self.ok is None:
            raise NoVerdict(str(self.vacuous))
        if not self.ok:
            raise PropertyViolation("consistent cut", self.problem)
        return self

    def __repr__(self) -> str:
        if self.ok is None:
            return f"<Cut: no verdict: {self.vacuous}>"
        shown = (f"{it.name}={getattr(self, it.name)!r}" for it in fields(self) if it.name != "vacuous")
        return f"Cut({', '.join(shown)})"


class Causality(Savable):
    """The happens-before order of an execution; made by :func:`causality`.

    An event is identified by its row in the trace.

    Attributes
    ----------
    trace : Trace
        The trace.
    nodes : list of str
        The names of the nodes, in the order of the entries of vector clocks.
    node : ndarray of int64
        For each row, the index of its node; -1 for rows that are not events.
    position : ndarray of int64
        For each row, its position among the events of its node, from 1; 0 for rows that are not events.
    send : ndarray of int64
        For each row that is a delivery, the row of its send; -1 for others.
    unmatched : int
        The number of deliveries whose send is not in the trace, because its oldest rows were dropped.

    Examples
    --------
    >>> import distlab as dl
    >>> order = dl.causality(dl.Raft(3, seed=7, trace="full").run_for("0.5s").trace)
    >>> order.nodes, order.unmatched
    (['n0', 'n1', 'n2'], 0)
    """

    trace: Trace
    nodes: list[str]
    unmatched: int
    node: NDArray[np.int64]
    position: NDArray[np.int64]
    send: NDArray[np.int64]

    def __init__(self, trace: Trace, memory_bytes: int = BUDGET_BYTES) -> None:
        if trace.level is None and trace.gap:  # a trace of unknown origin
            problem = f"without messages, the events of different nodes would appear concurrent. {trace.gap}"
            raise ParameterError("trace", problem=problem)
        checked = trace._checked("the messages that order events", "full", refuse=Gap.LEVEL | Gap.INTERRUPTED)
        self._build(checked, memory_bytes)

    @classmethod
    def _unchecked(cls, trace: Trace, memory_bytes: int = BUDGET_BYTES) -> Self:
        """Return the order for a caller that reports the gaps of the trace itself."""
        order = object.__new__(cls)
        order._build(trace, memory_bytes)
        return order

    def _build(self, trace: Trace, memory_bytes: int) -> None:
        columns = trace.columns
        self.trace = trace
        self.nodes = list(columns["names"])
        node_column = np.ascontiguousarray(columns["node"], np.uint32)
        kind = np.ascontiguousarray(columns["kind"], np.uint8)
        id, cause = (np.ascontiguousarray(columns[name], np.uint64) for name in ("id", "cause"))
        budget_bytes = min(within_free_memory(memory_bytes), 2 * sys.maxsize + 1)  # the core takes a usize
        self._core = _core.Causality(node_column, kind, id, cause, len(self.nodes), budget_bytes)
        node, position, send = (it.astype(np.int64) for it in self._core.events())
        node[node == _NONE], send[send == _NONE] = -1, -1
        self.node, self.position, self.send = node, position, send
        self.unmatched = self._core.unmatched
        self._memory_bytes = memory_bytes

    def _parts(self) -> dict[str, Any]:
        return {"trace": self.trace, "memory_bytes": self._memory_bytes}

    @classmethod
    def _made_of(cls, parts: Mapping[str, Any]) -> Self:
        return cls._unchecked(**parts)

    def __len__(self) -> int:
        return len(self.node)

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the events by their Lamport timestamps: see :func:`distlab.plot.spacetime`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.causality(dl.Raft(3, seed=1, trace="full").run_for("0.3s").trace).plot().has_data()
        True
        """
        from .. import plot

        order: dict[str, Any] = {"axis": "order"}
        return plot.spacetime(self.trace, ax=ax, **(order | options))

    def __repr__(self) -> str:
        events = int((self.position > 0).sum())
        return f"<Causality {events:,} events at {len(self.nodes)} nodes, {int((self.send >= 0).sum()):,} deliveries>"

    @overload
    def happens_before(self, a: int, b: int) -> bool: ...
    @overload
    def happens_before(self, a: ArrayLike, b: ArrayLike) -> bool | _Bools: ...
    def happens_before(self, a: ArrayLike, b: ArrayLike) -> bool | _Bools:
        """Return whether ``a`` happened before ``b``, so that it may have caused it.

        Parameters
        ----------
        a, b : int or array_like of int
            Rows, broadcast against each other.

        Returns
        -------
        bool or ndarray of bool
            Takes O(1) for each pair, as long as the vector clocks fit into ``memory_bytes``.

        Raises
        ------
        ParameterError
            If a row does not exist or is not an event.
        """
        first, second = (self._rows(it, name) for it, name in ((a, "a"), (b, "b")))
        first, second = np.broadcast_arrays(first, second)
        flat = [np.ascontiguousarray(it.ravel(), np.uint32) for it in (first, second)]
        found = self._core.happen_before(flat[0], flat[1]).reshape(first.shape)
        return bool(found) if first.ndim == 0 else found

    def concurrent(self, a: ArrayLike, b: ArrayLike) -> bool | _Bools:
        """Return whether two events are concurrent: neither happened before the other."""
        first, second = (self._rows(it, name) for it, name in ((a, "a"), (b, "b")))
        ordered = self.happens_before(first, second) | np.asarray(self.happens_before(second, first))
        found = ~ordered & (first != second)
        return bool(found) if np.ndim(found) == 0 else cast(_Bools, found)

    def relation(self, a: int, b: int) -> Relation:
        """Return how two events are ordered: ``"before"``, ``"after"``, ``"equal"`` or ``"concurrent"``."""
        return cast(Relation, self._core.relation(self._row(a, "a"), self._row(b, "b")))

    def vector_clock(self, event: int) -> Vector:
        """Return the vector clock of an event. Every event increments the entry of its node, not only sends."""
        return Vector(self.vector_clocks([self._row(event, "event")])[0].tolist())

    def vector_clocks(self, events: ArrayLike | None = None) -> NDArray[np.uint32]:
        """Return the vector clocks of many events, one row for each.

        Parameters
        ----------
        events : array_like of int, optional
            Rows of the trace; by default all events: ``numpy.flatnonzero(order.position)``.

        Returns
        -------
        ndarray of uint32, shape (events, nodes)
        """
        rows = np.flatnonzero(self.position) if events is None else self._rows(events, "events").ravel()
        return self._core.stamps(np.ascontiguousarray(rows, np.uint32))

    @property
    def lamport(self) -> NDArray[np.uint32]:
        """The Lamport clock of each row; 0 for rows that are not events.

        It is also the length of the longest chain of causes that ends at the row.
        """
        return self._core.lamport()

    def past(self, event: int) -> _Rows:
        """Return the rows of all events that happened before an event. Takes O(rows)."""
        return np.flatnonzero(self._core.past(self._row(event, "event")))

    def future(self, event: int) -> _Rows:
        """Return the rows of all events that happened after an event. Takes O(rows)."""
        return np.flatnonzero(self._core.future(self._row(event, "event")))

    def longest_chain(self) -> _Rows:
        """Return the rows of a longest chain of events, each of which happened before the next. Takes O(rows)."""
        return self._core.longest_chain()

    def critical_path(self, event: int | None = None) -> _Rows:
        """Return the critical path to an event: its latest direct cause, the latest direct cause of that, and so on.

        Parameters
        ----------
        event : int, optional
            A row of the trace; by default the last event.

        Returns
        -------
        ndarray of int64
            Rows, the oldest first. Where two consecutive rows belong to different nodes, the later one waited for a
            message.
        """
        events = np.flatnonzero(self.position)
        if event is None and not len(events):
            return events
        return self._core.critical_path(self._row(events[-1] if event is None else event, "event"))

    def cut(self, cut: Mapping[str, int] | Sequence[int] | ArrayLike) -> Cut:
        """Check whether a cut is consistent; if not, find the messages that make it inconsistent.

        Parameters
        ----------
        cut : mapping of str to int, sequence of int, or array of bool
            How many events of each node are inside the cut, by name (all of them for nodes that are left out) or in the
            order of ``nodes``; or, for each row of the trace, whether it is inside.

        Returns
        -------
        Cut
            Counts as true if the cut is consistent. Takes O(rows).

        Raises
        ------
        ParameterError
            If a count is larger than the node's number of events, or the array does not have one entry for each row.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=7, trace="full")
        >>> raft.run_until(raft.has_leader)
        >>> order = dl.causality(raft.trace)
        >>> bool(order.cut(raft.trace.columns["time"] <= 0.2))
        True
        """
        given = np.asarray(cut) if not isinstance(cut, Mapping) else None
        if given is not None and given.dtype == np.bool_:
            if given.shape != (len(self),):
                raise ParameterError("cut", given.shape, f"a value for each of the {len(self)} rows")
            messages, skipped, transit = self._core.cut_of(np.ascontiguousarray(given))
        else:
            messages, skipped, transit = self._core.cut_at(self._frontier(cut, given))
        problem = self._problem(messages, skipped)
        if problem is None and (lacks := self.trace._lacks("full")):
            return Cut(None, messages, skipped, transit, vacuous=f"a missing message may cross the cut. {lacks}")
        if problem is None and not (self.send >= 0).any():
            vacuous = "the trace has no delivered message that could cross a cut. Run the cluster until one arrives"
            return Cut(ok_if_vacuous(vacuous), messages, skipped, transit, vacuous=vacuous)
        return Cut(problem is None, messages, skipped, transit, problem)

    def describe(self, event: int) -> str:
        """Describe an event: its kind and label, its node, its time and its row."""
        row, columns = self._row(event, "event"), self.trace.columns
        kind, label = columns["kinds"][columns["kind"][row]], columns["labels"][columns["label"][row]]
        peer = int(columns["peer"][row])
        other = f" {'to' if kind == 'send' else 'from'} {self.nodes[peer]}" if peer < len(self.nodes) else ""
        node = self.nodes[self.node[row]] if self.node[row] >= 0 else "nowhere"
        return f"{kind} {label}{other} at {node}, t = {columns['time'][row]:.9g} s (row {row})"

    def _problem(self, messages: list[tuple[int, int]], skipped: list[tuple[int, int]]) -> str | None:
        if messages:
            send, delivery = messages[0]
            return f"inside: {self.describe(delivery)}; outside: its {self.describe(send)}"
        if skipped:
            missing, present = skipped[0]
            return f"in the cut: {self.describe(present)}; missing, although it came earlier: {self.describe(missing)}"
        return None

    def _frontier(self, cut: Any, given: NDArray[Any] | None) -> NDArray[np.uint32]:
        most = np.bincount(self.node[self.node >= 0].astype(np.intp, copy=False), minlength=len(self.nodes))
        if isinstance(cut, Mapping):
            counts = most.copy()
            for name, count in cut.items():
                if name not in self.nodes:
                    raise UnknownNode(name, tuple(self.nodes))
                at = self.nodes.index(name)
                allowed = f"a number of events from 0 to {most[at]}"
                counts[at] = units.whole(count, f"cut[{name!r}]", allowed, most=most[at])
        else:
            assert given is not None
            if given.dtype.kind not in "iu" or given.shape != (len(self.nodes),):
                raise ParameterTypeError(
                    "cut", cut, f"a count for each of the {len(self.nodes)} nodes, or a mask of rows"
                )
            counts = given.astype(np.int64)
        for name, count, limit in zip(self.nodes, counts, most, strict=True):
            if not 0 <= count <= limit:
                raise ParameterError(f"cut[{name!r}]", int(count), f"a number of events from 0 to {limit}")
        return counts.astype(np.uint32)

    def _row(self, value: Any, parameter: str) -> int:
        return int(self._rows(units.whole(value, parameter, f"a row below {len(self)}", most=len(self) - 1), parameter))

    def _rows(self, value: ArrayLike, parameter: str) -> _Rows:
        rows: NDArray[Any] = np.asarray(value)
        if rows.dtype.kind not in "iu":
            raise ParameterTypeError(parameter, value, "a row of the trace, or an array of rows")
        bad = (rows < 0) | (rows >= len(self))
        if bad.any():
            raise ParameterError(parameter, int(rows[bad].flat[0] if rows.ndim else rows), f"a row below {len(self)}")
        return rows.astype(np.int64)
