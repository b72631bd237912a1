"""Serializability, recoverability and concurrency control of a schedule that is typed as text."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any

from .. import units
from .._compat._saved import Savable
from .._support._tables import Block, Explained
from ..errors import ParameterError, ParameterTypeError
from ._schedule_rules import MAX_VIEW_TRANSACTIONS, Findings
from ._schedule_text import Action, computations, read_schedule, transaction_number
from .history import History

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["TimestampOrdering", "TransactionSchedule"]

MAX_ORDERS = 50_000
_SHOWN_ORDERS = 6

_OUTCOMES = {
    "executed": "executed",
    "not executed": "not executed",
    "skipped": "skipped: below write TS",
    "below read": "aborts: below read TS",
    "below write": "aborts: below write TS",
}


@dataclass(frozen=True)
class TimestampOrdering(Explained, Savable):
    """The result of :meth:`TransactionSchedule.timestamp_ordering`.

    Attributes
    ----------
    aborted : list of str
        The transactions that the scheduler aborts.
    steps : list of tuple
        For each access: its text, its timestamp, the outcome, and the item's read and write timestamps after it.
    """

    aborted: list[str]
    steps: list[tuple[str, float, str, float, float]] = field(repr=False)

    def _blocks(self) -> Iterator[Block]:
        yield [("operation", "timestamp", "outcome", "read TS", "write TS"), *self.steps]
        yield f"timestamp ordering aborts {', '.join(self.aborted) or 'no transaction'}"


class TransactionSchedule(Explained, Savable):
    """The properties of a typed schedule; made by :func:`distlab.validate`, which describes the text.

    Conflicts, serial orders and equivalence leave out the transactions that abort. A transaction with neither commit
    nor abort is still running at the end. The definitions are those of Bernstein, Hadzilacos and Goodman (1987), except
    that view serializability is that of the whole schedule, and not of each prefix.

    Without lock operations, the three kinds of 2PL tell whether locks could be placed. With them, they tell whether
    each transaction's own locks follow the rule; also see :attr:`legal` and :attr:`well_formed`. Every lock counts as
    granted, and a commit or abort releases the remaining ones. Waiting, downgrades and update locks are not modelled.

    Examples
    --------
    >>> import distlab as dl
    >>> blind = dl.validate("r1(A) w2(A) w1(A) w3(A)")
    >>> blind.conflict_serializable, blind.cycle, blind.view_orders
    (False, ['T1', 'T2'], [['T1', 'T2', 'T3']])
    """

    def __init__(self, text: str, timestamps: Mapping[str, float] | None = None) -> None:
        self._text = text
        self._steps = read_schedule(text, "transactions")
        names = self.transactions
        self._timestamps = None if timestamps is None else checked_timestamps(timestamps, names)

    @cached_property
    def _steps(self) -> list[Action]:
        return read_schedule(self._text, "transactions", is_accepted=True)

    @cached_property
    def _with_locks(self) -> Findings:
        return Findings(self._steps)

    @cached_property
    def _unlocked(self) -> Findings:
        return self._with_locks.without_locks()

    @cached_property
    def _kept(self) -> Findings:
        return self._unlocked.without_aborted()

    @property
    def _kept_names(self) -> list[str]:
        return [name for name in self.transactions if name not in self.aborted]

    @property
    def transactions(self) -> list[str]:
        """The names of the transactions, by number."""
        return sorted({action.transaction for action in self._steps}, key=transaction_number)

    @property
    def aborted(self) -> list[str]:
        """The transactions whose abort is in the schedule. A scheduler's aborts are in :meth:`timestamp_ordering`."""
        return [action.transaction for action in self._unlocked.actions if action.kind == "a"]

    @property
    def conflicts(self) -> list[tuple[str, str]]:
        """The pairs of conflicting operations, the earlier one first."""
        return [(str(first), str(second)) for first, second in self._kept.conflicts()]

    @property
    def edges(self) -> list[tuple[str, str]]:
        """The edges of the precedence graph."""
        return list(self._graph)

    @cached_property
    def _graph(self) -> dict[tuple[str, str], list[tuple[Action, Action]]]:
        graph: dict[tuple[str, str], list[tuple[Action, Action]]] = {}
        for first, second in self._kept.conflicts():
            graph.setdefault((first.transaction, second.transaction), []).append((first, second))
        return {edge: graph[edge] for edge in sorted(graph, key=lambda edge: list(map(transaction_number, edge)))}

    @property
    def cycle(self) -> list[str] | None:
        """The transactions on a cycle of the precedence graph, or None."""
        return self._kept.cycle()

    @property
    def conflict_serializable(self) -> bool:
        """Whether the precedence graph has no cycle."""
        return self.cycle is None

    @cached_property
    def orders(self) -> list[list[str]]:
        """All conflict-equivalent serial orders. More than 50,000 raise a ``ParameterError``."""
        if len(orders := self._first_orders(MAX_ORDERS + 1)) > MAX_ORDERS:
            raise ParameterError("transactions", self._text, f"at most {MAX_ORDERS:,} orders to list; .order gives one")
        return orders

    def _first_orders(self, count: int) -> list[list[str]]:
        return self._kept.serial_orders(self._kept_names, count)

    @property
    def order(self) -> list[str]:
        """The first of :attr:`orders`; empty if there is none."""
        return next(iter(self._first_orders(1)), [])

    @cached_property
    def view_orders(self) -> list[list[str]]:
        """All view-equivalent serial orders: each read sees the same write, and the final writes are the same.

        The search is exponential, so more than 8 transactions raise a ``ParameterError``.
        """
        if (orders := self._kept.view_orders(self._kept_names)) is None:
            allowed = f"at most {MAX_VIEW_TRANSACTIONS}, to search for view orders"
            raise ParameterError("transactions", len(self._kept_names), allowed)
        return orders

    @property
    def view_serializable(self) -> bool:
        """Whether there is a view-equivalent serial order."""
        return self.conflict_serializable or bool(self.view_orders)

    @property
    def recoverable(self) -> bool:
        """Whether transactions commit only after those that they read from."""
        return self._unlocked.why_not_recoverable() is None

    @property
    def cascadeless(self) -> bool:
        """Whether no transaction reads another's uncommitted write: the schedule avoids cascading aborts (ACA)."""
        return self._unlocked.why_not_clean("r") is None

    @property
    def strict(self) -> bool:
        """Whether no transaction reads or overwrites another's uncommitted write."""
        return self._unlocked.why_not_clean("rw") is None

    @property
    def two_phase_locking(self) -> bool:
        """Whether 2PL allows the schedule. Shared locks can be upgraded, and any lock can be taken early."""
        return self._locking["2PL"] is None

    @property
    def strict_two_phase_locking(self) -> bool:
        """Whether 2PL allows the schedule if exclusive locks are held until the commit or abort."""
        return self._locking["strict 2PL"] is None

    @property
    def rigorous(self) -> bool:
        """Whether 2PL allows the schedule if all locks are held until the end, which some books call strict 2PL."""
        return self._locking["rigorous 2PL"] is None

    @property
    def well_formed(self) -> bool:
        """Whether each read, write and unlock has the lock that it needs. Locks may still be held at the end."""
        return self._with_locks.why_not_well_formed() is None

    @property
    def legal(self) -> bool:
        """Whether no two transactions hold conflicting locks at the same time."""
        return self._with_locks.why_not_legal() is None

    @cached_property
    def _locking(self) -> dict[str, str | None]:
        """The violation of each rule of locking, or None."""
        steps = self._with_locks
        if steps.actions == self._unlocked.actions:  # the schedule has no locks
            return {
                "2PL": steps.why_not_two_phase(strict=False),
                "strict 2PL": steps.why_not_two_phase(strict=True),
                "rigorous 2PL": steps.why_not_rigorous(),
            }
        late_locks = steps.why_not_growing_first()
        return {
            "well formed": steps.why_not_well_formed(),
            "legal": steps.why_not_legal(),
            "2PL": late_locks,
            "strict 2PL": late_locks or steps.why_not_held_to_the_end(only_exclusive=True),
            "rigorous 2PL": late_locks or steps.why_not_held_to_the_end(only_exclusive=False),
        }

    @property
    def anomalies(self) -> dict[str, str]:
        """An example of each of "dirty read", "dirty write", "non-repeatable read" and "lost update" that occurs."""
        return self._unlocked.anomalies()

    @property
    def history(self) -> History:
        """The schedule as a history, for checks of isolation levels. Running transactions count as committed.

        Each write stores its position, from 1, and each read returns the latest write. Checks use the order of the
        writes as ``versions``; selections and exports do not keep it. The levels are Adya's, which ignore when a
        transaction commits: for a textbook's dirty read see :attr:`anomalies`, and for a snapshot that is no older than
        its transaction, check ``"strong-snapshot-isolation"``.
        """
        return History._of_schedule(self._text, is_accepted=True)

    def conflict_equivalent(self, other: TransactionSchedule | str) -> bool:
        """Return whether another schedule has the same accesses, and orders all conflicts in the same way."""
        return self._kept.native.is_conflict_equivalent(_schedule_of(other)._kept.native)

    def view_equivalent(self, other: TransactionSchedule | str) -> bool:
        """Return whether another schedule has the same accesses, sources of reads, and final writes."""
        return self._kept.native.is_view_equivalent(_schedule_of(other)._kept.native)

    def timestamp_ordering(
        self, timestamps: Mapping[str, float] | None = None, *, thomas: bool = False
    ) -> TimestampOrdering:
        """Run basic timestamp ordering. An abort neither cascades nor resets timestamps, and nothing is restarted.

        Parameters
        ----------
        timestamps : mapping of str to number, optional
            As in ``{"T1": 200, "T2": 150}``. By default those given to ``validate``, or 1, 2, ... in order of starting.
        thomas : bool
            Whether to skip an obsolete write instead of aborting (the Thomas write rule).
        """
        started = dict.fromkeys(action.transaction for action in self._steps)
        default = self._timestamps or {name: number for number, name in enumerate(started, 1)}
        stamps = checked_timestamps(default if timestamps is None else timestamps, self.transactions)
        thomas = units.flag(thomas, "thomas")
        # The core gets only the order, since a timestamp may be any number. It returns positions in that order.
        order = sorted(stamps, key=stamps.__getitem__)
        shown: dict[int | None, float] = {None: 0} | {position: stamps[name] for position, name in enumerate(order)}
        decisions = self._unlocked.native.timestamp_ordering(list(map(transaction_number, order)), thomas)
        result = TimestampOrdering([], [])
        for index, decision, read, written in decisions:
            action, outcome = self._unlocked.actions[index], _OUTCOMES[decision]
            if outcome.startswith("aborts"):
                result.aborted.append(action.transaction)
            result.steps.append((str(action), stamps[action.transaction], outcome, shown[read], shown[written]))
        return result

    def plot(self, ax: Axes | None = None) -> Axes:
        """Plot the precedence graph, with the items of the conflicts on its edges, and a cycle in red."""
        from ..plot.diagrams._questions import precedence_graph

        items = {edge: ", ".join(sorted({first.item for first, _ in pairs})) for edge, pairs in self._graph.items()}
        return precedence_graph(self._kept_names, items, self.cycle or [], ax)

    def _blocks(self) -> Iterator[Block]:
        actions = self._unlocked.actions
        if not set(actions) <= set(self._steps):
            yield "nothing is read or written, so shared locks count as reads, and the others as writes"
        edges = [(" -> ".join(edge), ", ".join(f"{a} {b}" for a, b in pairs)) for edge, pairs in self._graph.items()]
        among = " among the transactions that do not abort" if self.aborted else ""
        yield [("edge", "conflicts"), *edges] if edges else f"no conflicts{among}"
        violations = {
            "recoverable": self._unlocked.why_not_recoverable(),
            "cascadeless": self._unlocked.why_not_clean("r"),
            "strict": self._unlocked.why_not_clean("rw"),
            **self._locking,
        }
        ended = {action.transaction for action in actions if action.kind in "ca"}
        waits = [(read.transaction, write.transaction) for write, read in self._unlocked.dirty("r")]
        conditions = {
            f"{reader} aborts too" if writer in self.aborted else f"{reader} commits only after {writer}"
            for reader, writer in waits
            if reader not in ended
        }
        reasons = {"recoverable": f"as long as {', '.join(sorted(conditions))}" if conditions else ""}
        rows = [(name, "no" if why else "yes", why or reasons.get(name, "")) for name, why in violations.items()]
        yield [("property", "holds", "reason"), *self._serializability(), *rows]
        yield from (f"{name}: {example}" for name, example in self.anomalies.items())
        if self.aborted:
            yield f"aborted, and so not in the graph: {', '.join(self.aborted)}"
        if running := [name for name in self.transactions if name not in ended]:
            yield f"not committed by the end: {', '.join(running)}"
        yield f"read as: {' '.join(map(str, self._steps))}"
        if unused := computations(self._text):
            yield f"not used: {', '.join(map(ascii, unused))}"
        if self._timestamps:
            yield from self.timestamp_ordering()._blocks()

    def _serializability(self) -> Iterator[tuple[str, str, str]]:
        is_small = len(self._kept_names) <= MAX_VIEW_TRANSACTIONS
        if cycle := self.cycle:
            yield "conflict serializable", "no", f"cycle {' -> '.join([*cycle, cycle[0]])}"
        elif is_small or len(self._first_orders(2)) == 1:
            yield "conflict serializable", "yes", _orders_text(self.orders)
        else:
            yield "conflict serializable", "yes", f"{' '.join(self.order)}, among others"
        if is_small and self.view_orders:
            yield "view serializable", "yes", _orders_text(self.view_orders)
        elif is_small:
            yield "view serializable", "no", "no serial order has the same reads and final writes"
        elif cycle:
            yield "view serializable", "unknown", f"not searched for more than {MAX_VIEW_TRANSACTIONS} transactions"
        else:
            yield "view serializable", "yes", "it is conflict serializable"

    def __repr__(self) -> str:
        verdict = "not conflict serializable" if self.cycle else f"conflict serializable as {' '.join(self.order)}"
        return f"<TransactionSchedule {' '.join(map(str, self._steps))}: {verdict}>"


def _schedule_of(other: Any) -> TransactionSchedule:
    if isinstance(other, TransactionSchedule):
        return other
    with units.called("other", "transactions"):
        return TransactionSchedule(units.text(other, "other", "a schedule such as 'r1(X); w2(X)'"))


def _orders_text(orders: list[list[str]]) -> str:
    shown = " or ".join(" ".join(order) for order in orders[:_SHOWN_ORDERS])
    return shown if len(orders) <= _SHOWN_ORDERS else f"{shown} ... ({len(orders):,} orders)"


def checked_timestamps(timestamps: Any, names: Sequence[str]) -> dict[str, float]:
    """Validate that each transaction has a timestamp of its own."""
    allowed = f"a mapping with a different number for each of {', '.join(map(str, names))}"
    if not isinstance(timestamps, Mapping):
        raise ParameterTypeError("timestamps", timestamps, allowed)
    for name, timestamp in timestamps.items():
        units.number(timestamp, f"timestamps[{name!r}]", "a number, 0 or more", least=0)
    if timestamps.keys() != set(names) or len(set(timestamps.values())) < len(names):
        raise ParameterError("timestamps", timestamps, allowed)
    return dict(timestamps)
