"""Verdicts: whether a history satisfies a consistency model, and why."""

from __future__ import annotations

import html
import io
import math
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, NamedTuple

from .. import _core, units
from .._compat._saved import Savable, savable
from .._support._expect import FLAG, INTEGER, MAPPING, NONE, TEXT, expect, instance_of
from .._support._room import within_free_memory
from .._support._tables import table
from ..errors import (
    BudgetExceeded,
    ConsistencyViolation,
    HistoryError,
    InternalError,
    NoVerdict,
    ParameterError,
    ParameterTypeError,
)
from ..errors.guesses import suggests_options
from ..errors.no_verdict import ok_if_vacuous
from ..errors.vacuous import QUIET, quietly
from . import _history_assumptions as assumptions
from . import _schedule_history as schedules
from ._run_facts import has_siblings
from ._schedule_text import looks_like_a_schedule
from .history import History, Operation
from .stamps import SERIAL, in_order, in_real_time_order, with_tombstones

__all__ = ["MODELS", "Classification", "Edge", "Verdict", "check", "classify"]

MODELS = (
    "linearizable",
    "sequential",
    "causal-memory",
    "causal-convergence",
    "causal",
    "pram",
    "read-your-writes",
    "monotonic-reads",
    "monotonic-writes",
    "writes-follow-reads",
    "eventual",
    "release",
    "lazy-release",
    "strict-serializable",
    "strong-session-serializable",
    "serializable",
    "repeatable-read",
    "strong-session-snapshot-isolation",
    "snapshot-isolation",
    "strong-session-prefix",
    "prefix",
    "transactional-causal",
    "causal-cerone",
    "strong-session-read-atomic",
    "read-atomic",
    "strong-session-monotonic-atomic-view",
    "monotonic-atomic-view",
    "strong-session-read-committed",
    "read-committed",
    "read-uncommitted",
    "strong-snapshot-isolation",
    "parallel-snapshot-isolation",
    "forward-consistent-view",
    "consistent-view",
    "update-atomic",
    "monotonic-view",
    "cursor-stability",
    "strong-read-committed",
    "strong-read-uncommitted",
    "strong-session-read-uncommitted",
)
"""The names of all consistency models. See :func:`check` for the isolation levels, and for ``set-full`` and ``bank``.

Synonyms are accepted too, such as ``fifo`` for ``pram``, ``si`` for ``snapshot-isolation`` and ``pl-3`` for
``serializable``. Case and separators do not matter: ``"Snapshot Isolation"`` is ``snapshot-isolation``.
"""

MAX_LISTED = 20
"""The maximum number of operations of a counterexample that an error lists."""

_READ_AFTER_WRITE = "Record a successful write, and then a successful read"
_EVIDENCE = {
    "eventual": "Record an update, and a read after the last one",
    "set-full": "Record an add, and then a read of the set",
    "bank": "Give the balances with initial=, and record a read of all accounts",
    "bank-negative-balances": "Give the balances with initial=, and record a read of all accounts",
}
"""For the models that need more than a write and a read, what gives a vacuous check a verdict."""


@savable
class Edge(NamedTuple):
    """An edge of a dependency cycle: ``before`` must come before ``after``.

    ``kind`` is the type of the dependency, such as ``"rw"``, and ``why`` is an explanation.
    """

    before: Operation
    after: Operation
    kind: str
    why: str


@dataclass(frozen=True, repr=False)
class Verdict(Savable):
    """The result of checking a history against a consistency model.

    Attributes
    ----------
    ok : bool or None
        Whether the history satisfies the model. None means no verdict, which is not a violation: there was nothing to
        check, an assumption would decide, the checker reached a limit on time, memory or states, or the timestamps are
        too coarse. The verdict is true only if ``ok`` is True.
    vacuous : str or None
        If there was nothing to check, the reason: the history is empty, no operation succeeded, or nothing was read.
        ``ok`` is then None, except in a predicate, which also sees the empty history of early states, and in one run
        of a swarm or of a seeded test.
    assumption : str or None
        An assumption on which the result depends, and how to state it: times that a typed history lacks, or the meaning
        of a name such as ``"causal"`` or ``"repeatable read"``. ``ok`` is then None, unless only a rare reading has
        another result. It is looked for in histories of at most 300 operations that no cluster recorded.
    model, algorithm : str
        The consistency model, and the algorithm that checked it.
    states : int
        The number of states, edges or decisions that the algorithm examined.
    seconds : float
        The wall-clock duration of the check.
    reason : str
        If not ok, an explanation of the violation. It is true of the whole history, and the same with and without
        shrinking. An operation is named by its process and its row: ``c3#17`` is ``history[17]``. The row is omitted if
        the process has no other operation, unless its name is a number.
        For ``set-full`` it also counts the elements of a pass, and without a verdict it may give the cause.
    anomaly : str
        If not ok, the name of the anomaly, such as ``"stale read"``, ``"G1a"`` or ``"G-single"``.
    witness : list of Operation, dict of str to list of Operation, or None
        If ok, the proof: an order of all operations that took effect, or, for each process, the order in which it saw
        operations. None for models that do not require an order.
    order : tuple of int, or None
        The witness as rows of the history, if it is a single order.
    counterexample : History or None
        If not ok, a minimal sub-history that has the operations that ``reason`` names, and shows the same anomaly on
        its own. It keeps the updates without which a correct read would fail, such as the increments of a counter. Its
        transactions may lack accesses and list elements; ``history.select(rows)`` has them in full.
    rows : tuple of int
        The operations of the counterexample, as rows of the history.
    culprits : tuple of int
        The operations involved in the violation, as rows of the history. They include all that ``reason`` names. The
        first is the offending one; in a cycle, that is the one that completes last.
    cycle : tuple of Edge
        If the violation is a dependency cycle, its edges.
    history : History
        The history that was checked.

    Notes
    -----
    A counterexample to linearizability keeps every write that a read can have seen. For the other models, if a value
    was written several times, it shows one way to match reads with writes.

    The legal order that a notebook shows before a violation is left out if it has more than 50,000 operations, takes
    more than 3 s to find, or the timestamps are too coarse. For banks, locks, stores with scans and state machines it
    has no column of values.

    Examples
    --------
    >>> import distlab as dl
    >>> verdict = dl.History.parse("C1: W(x,1)@[0,1] | C2: R(x,0)@[2,3]").check("linearizable")
    >>> verdict.ok, len(verdict.counterexample)
    (False, 2)
    """

    ok: bool | None
    model: str
    algorithm: str
    states: int
    seconds: float
    history: History
    reason: str = ""
    anomaly: str = ""
    order: tuple[int, ...] | None = None
    views: Mapping[str, tuple[int, ...]] | None = None
    counterexample: History | None = None
    rows: tuple[int, ...] = ()
    culprits: tuple[int, ...] = ()
    edges: tuple[tuple[int, int, str, str], ...] = ()
    vacuous: str | None = None
    assumption: str | None = None

    @property
    def witness(self) -> list[Operation] | dict[str, list[Operation]] | None:
        """If ok, the proof: an order of the operations, or one for each process."""
        if self.order is not None:
            return [self.history[row] for row in self.order]
        if self.views is not None:
            return {process: [self.history[row] for row in rows] for process, rows in self.views.items()}
        return None

    @property
    def cycle(self) -> tuple[Edge, ...]:
        """If the violation is a dependency cycle, its edges."""
        return tuple(Edge(self.history[a], self.history[b], kind, why) for a, b, kind, why in self.edges)

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Verdict:
        """Return the verdict if the history is consistent, and raise an error otherwise.

        Raises
        ------
        ConsistencyViolation
            If not ok; its attribute ``verdict`` is this verdict.
        BudgetExceeded
            If a limit of time, memory or states was reached before the result was known.
        NoVerdict
            If there is no verdict for another reason.
        """
        if self.ok is None:
            if self.vacuous or self.assumption or self.reason:
                raise NoVerdict(f"{self.model}: {self._doubt}")
            raise BudgetExceeded("check", repr(self))
        if not self.ok:
            if (run := self.history._run_record) is None:
                raise ConsistencyViolation(self)
            replay = run.replay_of_check(self.model, self._options)
            raise ConsistencyViolation(self, run.seed, self._time(run.time), run.plan, replay)
        return self

    def _time(self, end: float) -> float:
        """Return the time at which the offending operation completed, or was invoked if it has no response.

        ``end`` is the end of the run. An operation after it, such as a final read on a fork, is dated then.
        """
        if not self.culprits:
            return end
        op = self.history[self.culprits[0]]
        return min(float(op.invoked if math.isnan(op.completed) else op.completed), end)

    def _name(self, row: int) -> str:
        """Return the name by which the reason refers to an operation, such as ``c3#17``."""
        return str(self.history.native.name(row))

    def _listed(self) -> list[tuple[str, str]]:
        """Return the name and the description of each operation of the counterexample, unless that is long."""
        rows = self.rows if len(self.rows) <= MAX_LISTED else ()
        return [(self._name(row), self.history.describe(row)) for row in rows]

    @cached_property
    def _options(self) -> dict[str, Any]:
        """The arguments of :func:`check` that a replay needs. They may be code, so they are not pickled."""
        return {}

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the witness or the counterexample: :func:`distlab.plot.verdict`."""
        from .. import plot

        return plot.verdict(self, ax, **options)

    @property
    def _outcome(self) -> str:
        """The result in a word or two."""
        return {True: "holds", False: "fails", None: "no verdict"}[self.ok]

    @property
    def _doubt(self) -> str:
        """The reason why there is no verdict, and what settles it."""
        if self.vacuous:
            advice = self.history._facts.advice if self.model == "linearizable" else ""
            return f"{self.vacuous}. {advice or _EVIDENCE.get(self.model, _READ_AFTER_WRITE)}"
        gave_up = "the checker gave up. Raise the limit with time_limit=, states= or memory="
        return self.assumption or self.reason or gave_up

    @property
    def _headline(self) -> str:
        """The model and the result, with the reason if there was nothing to check."""
        result = f"no verdict on {self.model}" if self.ok is None else f"{self.model} {self._outcome}"
        return result + (f": {self.vacuous}" if self.vacuous else "")

    def _undecided(self, reason: str = "", **fields: Any) -> Verdict:
        """Return the result of the same check without a verdict, and so without a witness or a counterexample."""
        return Verdict(None, self.model, self.algorithm, self.states, self.seconds, self.history, reason, **fields)

    def __repr__(self) -> str:
        work = f"[algorithm: {self.algorithm}; states: {self.states:,}]"
        if self.ok is None:
            return f"<Verdict: no verdict on {self.model}: {self._doubt} {work}>"
        why = f": {self.reason}" if self.reason else ""
        note = f"\n  Assumption: {self.assumption}." if self.assumption else ""
        return f"<Verdict: {self._headline}{why} {work}{note}>"

    def __str__(self) -> str:
        return "\n".join([repr(self), *assumptions.reading(self.history)])

    def _repr_html_(self) -> str:
        has_note = self.assumption and self.ok is not None
        note = f"<p>Assumption: {html.escape(str(self.assumption))}.</p>" if has_note else ""
        if self.ok is False:
            from .. import widgets

            return note + widgets.verdict_html(self)
        rows = [
            ["algorithm", self.algorithm],
            ["states", self.states],
            ["time", f"{units.number_text(self.seconds, 3)} s"],
        ]
        if reason := self._doubt if self.ok is None else self.reason:
            rows.append(["reason", reason])
        return note + table(["model", self._headline], rows) + (_svg(self) if len(self.history) <= 60 else "")


def _svg(verdict: Any) -> str:
    """Return the plot of a verdict as SVG, or an empty string if matplotlib is not installed."""
    try:
        from matplotlib import rcParams
        from matplotlib.figure import Figure
    except ImportError:
        return ""
    figure = Figure(figsize=(0.8 * rcParams["font.size"], 0.32 * rcParams["font.size"]), layout="constrained")
    verdict.plot(figure.add_subplot())
    out = io.StringIO()
    figure.savefig(out, format="svg", metadata={"Date": None})
    svg = out.getvalue()
    return svg[svg.index("<svg") :]


@suggests_options
def check(
    history: History | str,
    model: str = assumptions.DEFAULT_MODEL,
    spec: Any = None,
    *,
    initial: Any = None,
    versions: Mapping[Any, Sequence[Any]] | None = None,
    time_limit: units.Duration | None = "60s",
    states: int | None = None,
    memory: int | str = "4GB",
    shrink: bool = True,
) -> Verdict:
    """Check a history against a consistency model.

    Parameters
    ----------
    history : History or str
        The history to check, or text for :meth:`History.parse`, such as the schedule ``"r1(X); w2(X)"``.
    model : str
        One of :data:`MODELS`, or the invariant of one of Jepsen's tests:

        - ``"set-full"``: the last read of a grow-only set has every element that was acknowledged or read before it;
        - ``"bank"``: every read of all accounts has the same total, and no balance is null or negative. ``initial``
          gives the balances or only their total; by default the first read does. ``"bank-negative-balances"`` allows
          overdrafts.

        The default is linearizability, and for a cluster's transactions the isolation level that it promises. If the
        history of a cluster that promises a weaker model is not linearizable, that model is checked instead. If the
        cluster promises no model at all, there is then no verdict, and the reason says what to check.
    spec : str or object, optional
        For ``linearizable`` and ``sequential``, the sequential specification of the objects. One of:

        - a name: ``"register"``, ``"cas-register"``, ``"kv"``, ``"set"``, ``"counter"``, ``"queue"``, ``"stack"``,
          ``"mutex"``, ``"list"``, ``"bank"``. ``eventual`` accepts ``"set"`` and ``"counter"`` too;
        - ``"siblings"``, for a multi-value store such as :class:`distlab.Dynamo`, in which a read returns a list of
          values and the result of a write is the list of values that it replaced. The session guarantees, ``causal``
          and ``eventual`` accept it too, but ``sequential`` does not;
        - the class of a state machine as for :class:`distlab.Raft`, with ``apply(command)`` and optionally
          ``query(question)``. If the history is not that of a cluster, every operation is a command ``[kind, key,
          *arguments]``;
        - an object of your own with ``initial()``, ``step(state, op) -> (ok, state)`` and optionally ``partition(op)``,
          where ``op`` is an :class:`Operation` and states are hashable. ``step`` must be a pure function. It returns
          whether the result of the operation is legal in this state, and the next state. An ``info`` operation has no
          result, so any result must be accepted. Operations with different ``partition(op)`` are independent objects.

        The default is the ``spec`` of the history, or else is inferred from the kinds of its operations.
    initial : object, optional
        The initial state of the objects: a value for registers, a number for counters, a list of elements for sets,
        lists, queues (front first) and stacks (bottom first), or a mapping of accounts to balances for a bank. Locks
        always start free. The default is :attr:`History.initial`.
    versions : mapping of key to list of values, optional
        For transactions: the version order of each key, oldest first, if the store logged it. The checker then does not
        have to search for that order.
    time_limit : duration, optional
        The wall-clock time after which the checker gives up with ``ok=None``; None for no limit.
    states : int, optional
        The number of states after which the checker gives up; None for no limit.
    memory : int or str
        The memory use at which the checker gives up: a number of bytes, or text such as ``"4GB"``.
    shrink : bool
        Whether to find a minimal counterexample. It does not change the reason or the anomaly.

    Returns
    -------
    Verdict
        It has no verdict if there was nothing to check (:attr:`Verdict.vacuous`), or if assumed times or the choice
        among the common meanings of the model's name would decide (:attr:`Verdict.assumption`). Names such as ``cc``,
        ``pl-2.99``, ``pl-si`` and ``pl-3`` have one meaning.

    Raises
    ------
    ParameterError
        If there is no such model or specification, or the specification does not allow this initial state.
    HistoryError
        If the specification does not support an operation of the history.

    Notes
    -----
    Every result that is present is checked. That includes the result of a ``delete`` (the removed value, or null if
    there was none), of a ``peek``, and of a refused ``cas``, ``acquire`` or ``transfer`` (False, with the status ``ok``
    or ``fail``).

    The isolation levels are defined as by Adya, Elle and Jepsen, and do not restrict the order of the transactions of
    one process. From weak to strong:

    - ``read-uncommitted``: no cycle of writes (G0, Adya's PL-1). Reads may return any value that was written. A cycle
      shows in lists, with ``versions``, or in transactions that read a register and then write it.
    - ``read-committed``: also, no aborted reads, intermediate reads or circular information flow (Adya's PL-2).
    - ``monotonic-atomic-view``: also, once a transaction has seen one write of another transaction, it sees all of
      them from then on. (Biswas and Enea, and the checkers based on their work, call this read committed.)
    - ``read-atomic``: a transaction sees either all writes of another transaction or none.
    - ``causal-cerone``: also, a transaction that sees another one sees all transactions that the other read from.
    - ``prefix``: all transactions have one total order, and each reads from a prefix of it.
    - ``snapshot-isolation``: also, of two concurrent transactions that write the same key only one commits.
    - ``serializable``: the history is equivalent to some serial execution of its transactions.

    ``repeatable-read`` is Adya's PL-2.99. It differs from ``serializable`` only in allowing phantoms, which need
    predicate reads. Histories have none, so the two have the same verdict.

    The prefix ``strong-session-`` adds session order: a transaction sees the earlier ones of its process, and commits
    after them. ``transactional-causal`` is ``causal-cerone`` with session order, which most definitions of causal
    consistency include. ``strict-serializable`` adds real-time order: a transaction that was invoked after another one
    had completed comes after it. So does the prefix ``strong-``, as in ``strong-snapshot-isolation``.

    These levels lie between ``read-committed`` and ``snapshot-isolation``. :func:`classify` leaves them out, as it does
    the ``strong-`` levels and ``strong-session-read-uncommitted``.

    - ``cursor-stability``: no other transaction writes a key between a transaction's read and its write of that key.
    - ``monotonic-view``: a read sees all transactions on which the earlier accesses of its transaction depend.
    - ``update-atomic``: ``read-atomic``, and of two transactions that write the same key, one sees the other.
    - ``consistent-view``, ``forward-consistent-view`` and ``parallel-snapshot-isolation``, which have the same verdict:
      no cycle with exactly one anti-dependency (G-single). Long forks are allowed.

    ``Verdict.algorithm`` names the algorithm that was used. For n operations of k processes, these are:

    - registers with unique written values: zones (Gibbons and Korach 1997), O(n log n);
    - queues with unique values: bad patterns (Henzinger, Sezgin and Vafeiadis 2013), O(n log n);
    - stacks with unique values: nesting (after Lee and Mathur 2024), O(n log n + n depth);
    - other linearizability checks: just-in-time search (Wing and Gong 1993, Lowe 2017), exponential in the number of
      concurrent operations;
    - causal models: bad patterns (Bouajjani et al. 2017), O(n k); PRAM: saturation of each process's view;
    - weak isolation levels: saturation (Biswas and Enea 2019), O(n k) to O(n^1.5);
    - transactions on lists: cycles in Adya's dependency graph, O(n);
    - other isolation levels: constraint search, exponential in the worst case. If transactions have timestamps
      (:class:`distlab.Spanner`), their order is tried first.

    ``eventual`` checks *final reads*. A final read is the last operation of a process on a key, if it is a successful
    read that began after all successful updates of the key had completed, and the process did not stop early. It
    stopped early if another one went on reading: of that one's reads since the last update, most came later, and those
    outnumber the process's own. Maelstrom's mark ``:final?`` is ignored.

    - The final read of a counter returns the sum of all successful updates and of any subset of the ``info`` ones.
    - That of a set has every element whose add succeeded, or that an earlier read returned. No read returns an element
      twice, or before it was added. Final reads agree on a removed element, unless one of its updates is ``info``.
    - An element must not vanish: a process had read it, its last read lacks it, and no later read returns it. If the
      adds go on to the end, and the last read lacks an element that another replica has, there is no verdict.

    For ``set-full``, an element is *known* once its add was acknowledged or a read returned it. It is *stable* if the
    last read has it, and also *stale* if a read that began after it was known lacks it. It is *lost* if the last read
    began after it was known and lacks it, and otherwise *never read*. The accounts of ``bank`` are those of
    ``initial``, or else those of the first read and of the transfers.

    Examples
    --------
    >>> import distlab as dl
    >>> h = dl.History.parse("C1: W(x,1) | C2: R(x,1) R(x,0)")
    >>> dl.check(h, "causal").ok
    False
    >>> bank = dl.History.from_ops([("a", "withdraw", "alice", 5), ("a", "read", "alice", None, 5)])
    >>> dl.check(bank, initial={"alice": 10}).ok
    True
    """
    options: dict[str, Any] = {"time_limit": time_limit, "states": states, "memory": memory, "shrink": shrink}
    if is_default := model is assumptions.DEFAULT_MODEL:
        model = assumptions.default_model(history) if isinstance(history, History) and spec is None else "linearizable"
    try:
        verdict = _check(history, model, spec, initial=initial, versions=versions, **options)
    except HistoryError as error:
        if spec is None and isinstance(history, History) and history._facts.advice and "has no operation" in str(error):
            problem = f"no consistency model describes its requests. {history._facts.advice}"
            raise HistoryError("history", history, "reads and writes, or an explicit spec", problem) from None
        raise
    facts = verdict.history._facts
    if is_default and spec is None and verdict.ok is False and facts.advice and verdict.model != facts.promise:
        if facts.promise is None:
            return verdict._undecided(f"the history violates a model that its system does not promise. {facts.advice}")
        verdict = _check(history, facts.promise, initial=initial, versions=versions, **options)
    if verdict.vacuous and ok_if_vacuous(f"{verdict.model}: {verdict._doubt}") is None:
        return verdict._undecided(verdict.reason, vacuous=verdict.vacuous)
    return assumptions.with_assumption(verdict, _check, model)


def _check(
    history: History | str,
    model: str,
    spec: Any = None,
    *,
    initial: Any = None,
    versions: Mapping[Any, Sequence[Any]] | None = None,
    time_limit: units.Duration | None = "60s",
    states: int | None = None,
    memory: int | str = "4GB",
    shrink: bool = True,
) -> Verdict:
    """Return the verdict of :func:`check` before any doubt: a vacuous check holds, and assumptions decide."""
    history = _history(history, spec, initial)
    expect(TEXT, model=model)
    expect(MAPPING, NONE, versions=versions)
    expect(INTEGER, NONE, states=states)
    expect(INTEGER, TEXT, memory=memory)
    expect(FLAG, shrink=shrink)
    limit, states, bytes_ = _budget(time_limit, states, memory)
    history._require_room()
    history._require_one_reading()
    bytes_ = within_free_memory(bytes_)
    if missing := history._facts.missing_data:
        raise ParameterError("history", history, "a history of all operations", f"it lacks {missing}")
    model = _core.History.model_name(model)
    given = {"spec": spec, "initial": initial, "versions": versions}
    if history._schedule and spec is None and history.spec is None and versions is None:
        versions = schedules.versions(history._schedule)
    began = time.perf_counter()
    is_plain = spec is None and initial is None and versions is None
    past = history._past if model in _WITHOUT_PAST_READS else None
    checked = history if past is None else history._without_reads(past)
    prove = in_order if model in SERIAL else in_real_time_order if model in _WITHOUT_PAST_READS else None
    if is_plain and prove is not None and (order := prove(checked)) is not None:
        verdict = Verdict(
            True, model, "order of timestamps", len(order), time.perf_counter() - began, history, order=order
        )
        return _mark_if_vacuous(verdict)
    if units.canonical(spec, ("mutex", "kv")) in (None, "mutex", "kv") and len(locks := _sharded_locks(history)) > 1:
        share = None if limit is None else max(limit / len(locks), 1e-9)
        budget: dict[str, Any] = {"time_limit": share, "states": states, "memory": memory, "shrink": shrink}
        verdicts = [_check(lock, model, spec, initial=initial, **budget) for lock in locks]
        return _of_all_locks(history, verdicts)
    spec = _resolve_spec(spec, history, model)
    initial = _initial_state(initial, spec, history)
    read = checked._for_spec(spec if _is_machine(spec) else None)
    own = _specification(spec, read)
    native_spec = own if initial is None else {"spec": own, "initial": initial}
    easier = with_tombstones(read) if is_plain and model == "strict-serializable" else None
    raw = None if easier is None else easier.native.check(model, native_spec, None, limit, states, bytes_, False)
    if raw is None or raw["ok"] is False:
        raw = read.native.check(model, native_spec, versions, limit, states, bytes_, shrink)
    verdict = _verdict(history, read, raw, time.perf_counter() - began)
    if given["initial"] is None:
        verdict = _undecided_if_start_unknown(verdict, history)
    verdict._options.update({name: it for name, it in given.items() if it is not None})
    return _mark_if_vacuous(verdict, own_spec=_is_own(spec))


def _is_own(spec: Any) -> bool:
    """Return whether a specification is the user's object, and not a built-in one."""
    return not (spec is None or isinstance(spec, str))


def _initial_state(initial: Any, spec: Any, history: History) -> Any:
    """Return the initial state to pass to the checker: the given one, or the history's values by key."""
    if initial is not None and _is_own(spec):
        raise ParameterError(
            "initial", initial, "None with a specification of your own: its initial() gives the initial state"
        )
    return history.initial if initial is None and isinstance(history.initial, Mapping) else initial


def _undecided_if_start_unknown(verdict: Verdict, history: History) -> Verdict:
    """Return the verdict, or an undecided one in place of a violation that the unknown initial state may explain."""
    if verdict.ok is not False or not history._facts.unknown_start:
        return verdict
    why = f"the initial state is unknown, because {history._facts.unknown_start}. Without them: {verdict.reason}"
    return verdict._undecided(f"{why} Give that state with initial=")


def _history(given: Any, spec: Any, initial: Any) -> History:
    """Return the history to check. Only a specification can give kinds such as ``r1`` another meaning."""
    if isinstance(given, str):
        return History._of_schedule(given) if looks_like_a_schedule(given) else History.parse(given, initial)
    expect(instance_of(History), history=given)
    history: History = given
    if history._schedule and spec is None and history.spec is None and set(history.columns["kind"]) != {"txn"}:
        return History._of_schedule(history._schedule)
    if spec is None and history.spec is None and has_siblings(history):
        return history._part(list(range(len(history))))._with_facts(spec="siblings")
    return history


def _sharded_locks(history: History) -> list[History]:
    """Return the history of each key, if there are locks whose fencing tokens cannot be compared with each other."""
    if not history._facts.is_sharded or "acquire" not in history.columns["kind"]:
        return []
    rows: dict[str, list[int]] = {}
    for row, key in enumerate(history.columns["key"]):
        rows.setdefault(repr(key), []).append(row)
    return list(map(history._part, rows.values()))


def _of_all_locks(history: History, verdicts: list[Verdict]) -> Verdict:
    """Combine the verdicts of single locks. Only linearizability holds of the whole if it holds of each."""
    worst = min(verdicts, key=lambda verdict: (False, None, True).index(verdict.ok))
    if not worst.ok:
        return worst
    states, seconds = sum(verdict.states for verdict in verdicts), sum(verdict.seconds for verdict in verdicts)
    if worst.model != "linearizable":
        why = "each lock passes alone, and the tokens of different shards cannot be compared. Check 'linearizable'"
        return Verdict(None, worst.model, worst.algorithm, states, seconds, history, why)
    return _mark_if_vacuous(Verdict(True, worst.model, worst.algorithm, states, seconds, history))


def _mark_if_vacuous(verdict: Verdict, *, own_spec: bool = False) -> Verdict:
    """Return the verdict, marked as vacuous if it is a pass that could not have failed."""
    reason = _vacuity(verdict, own_spec) if verdict.ok else None
    if reason is None:
        return verdict
    marked = replace(verdict, vacuous=reason)
    marked._options.update(verdict._options)
    return marked


def _vacuity(verdict: Verdict, own_spec: bool) -> str | None:
    history = verdict.history
    if not len(history):
        return "the history is empty"
    succeeded, observed = history.native.evidence()
    if not succeeded:
        return f"no operation succeeded, of {len(history):,} invoked"
    if not observed and not own_spec:  # a user's specification may reject writes too
        return "only writes succeeded, and no read"
    if verdict.model == "eventual" and not verdict.states and "write" not in history.columns["kind"]:
        return "no key was read after its last update had completed"
    return verdict.vacuous


def _budget(time_limit: Any, states: Any, memory: Any) -> tuple[float | None, int | None, int]:
    limit = None if time_limit is None else units.seconds(units.positive(time_limit, "time_limit"))
    max_states = None if states is None else units.whole(states, "states", "a positive integer, or None", least=1)
    return limit, max_states, units.size(memory, "memory")


class _SpecAdapter:
    """Adapts a user-defined specification, which takes operations, to the core, which passes row numbers."""

    def __init__(self, spec: Any, history: History) -> None:
        self.spec = spec
        self.history = history

    def initial(self) -> Any:
        return self.spec.initial()

    def step(self, state: Any, row: int) -> tuple[bool, Any]:
        answer = self.spec.step(state, self.history[row])
        if not isinstance(answer, tuple) or len(answer) != 2:
            raise ParameterTypeError("spec.step", answer, "a pair (ok, state)")
        return bool(answer[0]), answer[1]

    def partition(self, row: int) -> Any:
        return self.spec.partition(self.history[row]) if hasattr(self.spec, "partition") else None


_WITHOUT_PAST_READS = ("strict-serializable", "strong-snapshot-isolation")
"""The models in which reads respect real-time order. Reads of past snapshots are exempt from them."""

_WITH_SPEC = ("linearizable", "sequential")
"""The models that accept any sequential specification."""

_SPECS_OF = {
    "eventual": ("counter", "set"),
    "set-full": ("set",),
    "bank": ("bank",),
    "bank-negative-balances": ("bank",),
}
"""The built-in specifications that other models accept."""

_SIBLING_MODELS = (
    "linearizable",
    "causal",
    "read-your-writes",
    "monotonic-reads",
    "monotonic-writes",
    "writes-follow-reads",
    "eventual",
)
"""The models that are defined for stores that return siblings."""


_WITHOUT_MODEL = {
    "files": "a file system, in which writes may interleave and records may be duplicated: see Gfs.regions()",
    "money": "accounts that also start transfers themselves, with money in flight between them: see Bank.money()",
}
"""The specification names of systems that no consistency model describes, each with a hint for the user."""


def _standard_spec(spec: Any) -> Any:
    """Return the standard name of a built-in specification, and any other specification unchanged."""
    return _core.History.spec_name(spec) or spec if isinstance(spec, str) else spec


def _is_one_of(spec: Any, *names: str) -> bool:
    return isinstance(spec, str) and spec in names


def _takes_spec(model: str, spec: Any) -> bool:
    """Return whether the verdict of ``model`` depends on ``spec``. Synonyms must already be resolved in both."""
    return model in _WITH_SPEC or _is_one_of(spec, "siblings", *_SPECS_OF.get(model, ()))


def _resolve_spec(spec: Any, history: History, model: str) -> Any:
    """Return the specification to use, which defaults to that of the history. Reject invalid combinations."""
    chosen = _standard_spec(history.spec if spec is None else spec)
    if spec is None and _is_one_of(chosen, *_WITHOUT_MODEL):
        allowed = "a history that a consistency model describes, or an explicit spec"
        raise HistoryError("history", history, allowed, f"it comes from {_WITHOUT_MODEL[chosen]}")
    if _takes_spec(model, chosen):
        return chosen
    if spec is not None:
        names = 'None, "counter", "set" or "siblings"' if model == "eventual" else "None"
        raise ParameterTypeError("spec", spec, f"{names} for {model}: only linearizable and sequential take any spec")
    return None


def _is_machine(spec: Any) -> bool:
    """Return whether ``spec`` is the class of a state machine, rather than of a specification."""
    return isinstance(spec, type) and hasattr(spec, "apply") and not hasattr(spec, "step")


def _specification(spec: Any, history: History) -> Any:
    if spec is None or isinstance(spec, str):
        return spec if spec is None else units.text(spec, "spec")
    if _is_machine(spec):
        queries = history._questions
        return _core.state_machine(spec), [] if queries is None else queries.tolist()
    if isinstance(spec, type):
        spec = spec()
    if callable(getattr(spec, "initial", None)) and callable(getattr(spec, "step", None)):
        return _SpecAdapter(spec, history)
    allowed = (
        "the name of a specification, a state machine's class with apply(command), or an object with initial() and "
        "step(state, op) -> (ok, state)"
    )
    raise ParameterTypeError("spec", spec, allowed)


def _verdict(history: History, read: History, raw: Mapping[str, Any], seconds: float) -> Verdict:
    """Build a verdict from the result of the core. ``read`` is the form of ``history`` that the core checked."""
    names = raw["processes"]
    views = raw["views"]
    return Verdict(
        ok=raw["ok"],
        model=raw["model"],
        algorithm=raw["algorithm"],
        states=raw["states"],
        seconds=seconds,
        history=history,
        reason=raw["reason"],
        anomaly=raw["anomaly"],
        order=None if raw["order"] is None else tuple(raw["order"].tolist()),
        views=None if views is None else {names[p]: tuple(rows.tolist()) for p, rows in views},
        counterexample=None if raw["counterexample"] is None else read._part(list(raw["rows"]), raw["counterexample"]),
        rows=tuple(raw["rows"]),
        culprits=tuple(raw["culprits"]),
        edges=tuple(raw["cycle"]),
        vacuous=raw["vacuous"],
    )


class Classification(Savable, Mapping[str, Verdict]):
    """The verdicts of all consistency models for one history, by the name of the model, strongest first.

    Attributes
    ----------
    ok : bool or None
        True if all models hold, False if one fails, and otherwise None. The classification is true only if ``ok`` is.
    strongest : tuple of str
        The strongest models that hold: no other model that holds implies them.
    weakest : tuple of str
        The weakest models that fail: they imply no other model that fails. ``repeatable-read`` is left out in favor of
        ``serializable``, which has the same verdict.
    unknown : tuple of str
        The models that have no verdict.
    vacuous : str or None
        If no model had anything to check, the reason: see :attr:`Verdict.vacuous`.

    Examples
    --------
    >>> import distlab as dl
    >>> verdicts = dl.History.parse("C1: W(x,1)@[0,1] | C2: R(x,0)@[2,3]").classify()
    >>> "sequential" in verdicts.strongest, verdicts.weakest
    (True, ('linearizable',))
    """

    def __init__(self, verdicts: Mapping[str, Verdict], implies: Mapping[str, Sequence[str]]) -> None:
        self._verdicts = dict(verdicts)
        self.implies = {model: implies[model] for model in self._verdicts}

    def __getitem__(self, model: str) -> Verdict:
        if isinstance(model, str) and model not in self._verdicts:
            with suppress(ParameterError):
                model = _core.History.model_name(model)
        return self._verdicts[model]

    def __iter__(self) -> Iterator[str]:
        return iter(self._verdicts)

    def __len__(self) -> int:
        return len(self._verdicts)

    def __bool__(self) -> bool:
        return self.ok is True

    @property
    def ok(self) -> bool | None:
        """Whether all models hold; None if none fails, but one has no verdict."""
        return False if self.weakest else None if self.unknown else True

    def raise_if_bad(self) -> Classification:
        """Return the classification if all models hold. Otherwise raise as :meth:`Verdict.raise_if_bad` does."""
        for model in (*self.weakest, *self.unknown):
            self[model].raise_if_bad()
        return self

    def _distinct(self, *, ok: bool) -> list[str]:
        """Return the models whose result is ``ok``, omitting ``repeatable-read`` if its equivalent is among them."""
        found = [model for model, it in self.items() if it.ok is ok]
        return [it for it in found if it != "repeatable-read" or "serializable" not in found]

    @property
    def strongest(self) -> tuple[str, ...]:
        """The strongest models that hold."""
        holding = self._distinct(ok=True)
        return tuple(it for it in holding if not any(it in self.implies[other] for other in holding))

    @property
    def weakest(self) -> tuple[str, ...]:
        """The weakest models that fail."""
        failing = self._distinct(ok=False)
        return tuple(it for it in failing if not any(other in failing for other in self.implies[it]))

    @property
    def unknown(self) -> tuple[str, ...]:
        """The models that have no verdict."""
        return tuple(model for model, it in self.items() if it.ok is None)

    @property
    def vacuous(self) -> str | None:
        """The reason why no model had anything to check, or None if some model had."""
        reasons = [it.vacuous for it in self.values()]
        return reasons[0] if reasons and all(reasons) else None

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot which models hold and which fail: :func:`distlab.plot.ladder`."""
        from .. import plot

        return plot.ladder(self, ax, **options)

    def __repr__(self) -> str:
        if len(self.unknown) == len(self):
            return f"<Classification: no verdict: {self[self.unknown[0]]._doubt}>"
        strongest, weakest = ", ".join(self.strongest) or "none", ", ".join(self.weakest) or "none"
        unknown = f"; no verdict on {', '.join(self.unknown)}" if self.unknown else ""
        assumed = ", ".join(model for model, it in self.items() if it.assumption)
        unknown += f"; an assumption decides {assumed}" if assumed else ""
        return f"<Classification: strongest {strongest}; weakest failing {weakest}{unknown}>"

    def _repr_html_(self) -> str:
        rows = [
            [model, verdict._outcome, verdict._doubt if verdict.ok is None else verdict.reason or verdict.algorithm]
            for model, verdict in self.items()
        ]
        rows += [
            [model, "assumption", it.assumption] for model, it in self.items() if it.assumption and it.ok is not None
        ]
        return table(["model", "", "why"], rows, html.unescape(repr(self)))


@suggests_options
def classify(history: History | str, spec: Any = None, *, shrink: bool = False, **options: Any) -> Classification:
    """Check a history against every consistency model that applies to it.

    Parameters
    ----------
    history : History
        The history to check.
    spec, initial, versions, time_limit, states, memory, shrink
        As for :func:`check`, but ``shrink`` is False by default. The time limit applies to each model.

    Returns
    -------
    Classification

    Raises
    ------
    InternalError
        If a model holds but a weaker one that it implies does not: one of the checkers must be wrong.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.classify(dl.History.parse("[R(x,0) W(x,1)] | [R(x,0) W(x,2)]")).weakest
    ('snapshot-isolation',)
    """
    history = _history(history, spec, options.get("initial"))
    expect(FLAG, shrink=shrink)
    models, implies = history.native.ladder()
    verdicts, objects = {}, _standard_spec(history.spec if spec is None else spec)
    for model in _SIBLING_MODELS if _is_one_of(objects, "siblings") else models:
        takes_spec = _takes_spec(model, objects)
        if model == "eventual" and objects is not None and not takes_spec and "causal" not in models:
            continue  # the operations are named like those of a counter or set, but the spec is neither
        with quietly():  # the doubts are added below, once the checkers are known to agree
            verdicts[model] = check(history, model, spec if takes_spec else None, shrink=shrink, **options)
    for model, verdict in verdicts.items():
        for weaker in implies[model]:
            if verdict.ok and weaker in verdicts and verdicts[weaker].ok is False:
                text = f"{model} holds, but {weaker}, which it implies, does not: {verdicts[weaker].reason}"
                raise InternalError(text, None)
    vacuous = [verdict for verdict in verdicts.values() if verdict.vacuous]
    # One run of many is vacuous only if all its models are.
    vacuous_holds = ok_if_vacuous(vacuous[0]._doubt) if len(vacuous) == len(verdicts) else QUIET.get()
    for model, verdict in verdicts.items():
        if verdict.vacuous and not vacuous_holds:
            verdicts[model] = verdict._undecided(verdict.reason, vacuous=verdict.vacuous)
        else:
            verdicts[model] = assumptions.with_assumption(verdict, _check, None)
    return Classification(verdicts, implies)
