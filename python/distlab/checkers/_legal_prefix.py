"""Finds the first response that no linearization allows, and a legal order of the operations before it.

It checks prefixes of the recorded history, and not the shrunk counterexample, whose orders may be impossible with the
operations that shrinking removed. In a prefix, the operations in flight have an unknown outcome.
"""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import numpy as np

from ..errors.vacuous import quietly
from ..measure.statuses import STATUS
from ._object_states import built_in_states, format_value, has_independent_keys, own_states
from .history import History, Operation
from .verdict import Verdict, _is_machine, _standard_spec, check

MAX_OPERATIONS = 50_000
"""The maximum number of operations on the object, up to the offending one."""

TIME_LIMIT = 3.0
"""The wall-clock time for all checks of prefixes together, in seconds."""

LAST_SHOWN, MAX_SHOWN = 6, 24
"""The number of operations at the end of an order that are always shown, and the maximum number of all shown."""

_NEVER = np.iinfo(np.int64).max
_SPEC_OF_KIND = {
    **dict.fromkeys(("enqueue", "dequeue"), "queue"),
    **dict.fromkeys(("push", "pop"), "stack"),
    **dict.fromkeys(("transfer", "deposit", "withdraw"), "bank"),
    **dict.fromkeys(("remove", "contains", "broadcast"), "set"),
}


@dataclass(frozen=True)
class LegalPrefix:
    """The longest linearizable prefix of the operations on one object. Operations are rows of the history.

    Attributes
    ----------
    stuck : int
        The operation whose response ends the prefix. No order allows that response.
    key : str or None
        The key of the object, as text; None if the order is not that of a single key.
    order : tuple of int
        One legal order of the prefix.
    in_flight : frozenset of int
        The operations of ``order`` that had no definite outcome when ``stuck`` returned.
    earliest : int
        The length of the shortest beginning of ``order`` that has all operations that returned before ``stuck`` began.
    shown : tuple of int
        The positions in ``order`` that are worth showing, from 1.
    states : dict of int to str
        The state after each shown position, and initially (0). Empty if the specification cannot be replayed.
    """

    stuck: int
    key: str | None
    order: tuple[int, ...]
    in_flight: frozenset[int]
    earliest: int
    shown: tuple[int, ...]
    states: dict[int, str]


class _UndecidedError(Exception):
    """The check of a prefix has reached a limit."""


def legal_prefix(verdict: Verdict) -> LegalPrefix | None:
    """Return the longest linearizable prefix for a violation of linearizability, or None if it cannot be established.

    Examples
    --------
    >>> import distlab as dl
    >>> prefix = legal_prefix(dl.History.parse("a: W(x,1) W(x,2) | b: R(x,1)@[5,6]").check())
    >>> prefix.order, prefix.states, prefix.stuck
    ((0, 1), {0: '0', 1: '1', 2: '2'}, 2)
    """
    history = verdict.history
    if verdict.model != "linearizable" or not verdict.culprits or history.native.is_transactional:
        return None
    if _is_machine(verdict._options.get("spec", history.spec)):
        return None  # showing a verdict must not apply the commands to the user's state machine again
    try:
        with quietly():
            # A verdict that was saved or sent to another process has lost the arguments of its check.
            if not vars(verdict).get("_options") and not _repeats(verdict):
                return None
            return _Search(verdict).run()
    except Exception:  # a user's specification may raise anything on a prefix, and the verdict must still be shown
        return None


def _repeats(verdict: Verdict) -> bool:
    """Return whether a check with the default arguments gives the same reason."""
    return check(verdict.history, time_limit=TIME_LIMIT, shrink=False).reason == verdict.reason


def _inferred_spec(history: History, kinds: list[str]) -> str | None:
    """Return the specification that the core infers for a whole history. It may infer another one for a prefix."""
    present = dict.fromkeys(kinds)
    if named := next((_SPEC_OF_KIND[kind] for kind in present if kind in _SPEC_OF_KIND), None):
        return named
    if not present.keys().isdisjoint(("acquire", "release", "holder")):
        return "kv" if present.keys() & {"read", "write"} else "mutex"
    has_lists = any(isinstance(result, list | tuple | set | frozenset) for result in history.columns["result"])
    if "add" in present:
        last = history[len(kinds) - 1 - kinds[::-1].index("add")].argument
        return "set" if has_lists or not isinstance(last, int | None) else "counter"
    if has_lists and present.keys() == {"read"}:
        return None  # a bank or a store of lists
    return "queue" if "peek" in present else "kv"


class _Search:
    """The checks of the prefixes of one history. ``invoked`` and ``completed`` are positions among all events."""

    def __init__(self, verdict: Verdict) -> None:
        self.verdict, self.history = verdict, verdict.history
        self.deadline = time.perf_counter() + TIME_LIMIT
        self.numbers = numbers = self.history.native.numbers()
        self.kinds = [numbers["kinds"][code] for code in numbers["kind"].tolist()]
        self.invoked = numbers["invoked_index"]
        has_outcome = (numbers["status"] != STATUS.index("info")) & (numbers["completed_index"] >= 0)
        self.completed = np.where(has_outcome, numbers["completed_index"], _NEVER)
        spec = _standard_spec(verdict._options.get("spec", self.history.spec))
        spec = _inferred_spec(self.history, self.kinds) if spec is None else spec
        self.spec: Any = spec() if isinstance(spec, type) and not _is_machine(spec) else spec
        self.initial = verdict._options.get("initial")
        self.start = self.history.initial if self.initial is None else self.initial
        self.is_one_key = has_independent_keys(self.spec, self.kinds)
        self.rows = self._rows_of_object(verdict.culprits[0])

    def _rows_of_object(self, culprit: int) -> Any:
        if self.is_one_key:
            return np.flatnonzero(self.numbers["key"] == self.numbers["key"][culprit])
        if hasattr(self.spec, "step") and hasattr(self.spec, "partition"):
            part = self.spec.partition(self.history[culprit])
            return np.flatnonzero([self.spec.partition(op) == part for op in self.history])
        return np.arange(len(self.history))

    def run(self) -> LegalPrefix | None:
        """Bisect the responses for the first one that ends a failing prefix. The culprit's is tried first."""
        if self.spec is None or len(self.numbers["instants"]):  # coarse times do not determine the prefixes
            return None
        if self.spec == "bank" and self.start is None and "deposit" in self.kinds:
            return (
                None  # the accounts start empty, but the core would accept any balances for a prefix without deposits
            )
        culprit = self.verdict.culprits[0]
        returned = self.rows[self.completed[self.rows] < _NEVER]
        returned = returned[np.argsort(self.completed[returned])].tolist()
        guess = returned.index(culprit) if culprit in returned else 0
        guesses, low, high = [guess - 1, guess], 0, len(returned)
        while low < high:
            middle = guesses.pop() if guesses else (low + high) // 2
            if low <= middle < high:
                fails = self._order_before(self.completed[returned[middle]] + 1) is None
                low, high = (low, middle) if fails else (middle + 1, high)
        # A user's specification may wrongly reject unknown outcomes, so only the checker's own culprit is trusted.
        if low == len(returned) or (returned[low] != culprit and not isinstance(self.spec, str)):
            return None
        order = self._order_before(self.completed[returned[low]])
        return None if order is None else self._describe(returned[low], order)

    def _order_before(self, end: int) -> list[int] | None:
        """Return a legal order of the history before the event ``end``, or None if there is none."""
        rows = self.rows[self.invoked[self.rows] < end]
        seconds_left = self.deadline - time.perf_counter()
        if len(rows) > MAX_OPERATIONS or seconds_left <= 0:
            raise _UndecidedError
        verdict = check(
            self._prefix(rows, end), spec=self.spec, initial=self.initial, time_limit=seconds_left, shrink=False
        )
        if verdict.ok is None:
            raise _UndecidedError
        return rows[list(verdict.order or ())].tolist() if verdict.ok else None

    def _prefix(self, rows: Any, end: int) -> History:
        """Return some operations as they were known before the event ``end``, with positions in place of times."""
        history, listed = self.history, rows.tolist()
        names = [name for name in ("process", "kind", "word", "key", "argument", "result") if name in history.columns]
        columns: dict[str, Any] = {name: [history.columns[name][row] for row in listed] for name in names}
        is_complete = self.completed[rows] < end
        columns["result"] = [
            result if known else None for result, known in zip(columns["result"], is_complete, strict=True)
        ]
        status = self.numbers["status"][rows]
        is_known = is_complete | (status == STATUS.index("fail"))  # an operation that fails later has no effect now
        columns["status"] = np.where(is_known, status, STATUS.index("info")).astype(np.uint8)
        columns["invoked"] = self.invoked[rows].astype(np.float64)
        columns["completed"] = np.where(is_known, np.minimum(self.completed[rows], end), np.nan)
        questions = None if history._questions is None else history._questions[rows]
        return History(columns, history.initial, history.spec, questions)

    def _describe(self, stuck: int, order: list[int]) -> LegalPrefix:
        end = self.completed[stuck]
        in_flight = frozenset(row for row in order if self.completed[row] >= end)
        preceding = np.flatnonzero(self.completed[order] < self.invoked[stuck])
        earliest = int(preceding[-1]) + 1 if len(preceding) else 0
        cited = set(self.verdict.rows or self.verdict.culprits)
        positions = range(len(order), 0, -1)
        wanted = [*positions[:LAST_SHOWN], earliest, *(at for at in positions if order[at - 1] in cited)]
        shown = tuple(sorted([at for at in dict.fromkeys(wanted) if at][:MAX_SHOWN]))
        key = self.history[stuck].key if self.is_one_key else None
        states = self._states(order, in_flight, shown)
        return LegalPrefix(
            stuck, None if key is None else format_value(key), tuple(order), in_flight, earliest, shown, states
        )

    def _states(self, order: list[int], in_flight: frozenset[int], shown: Iterable[int]) -> dict[int, str]:
        def as_known(row: int) -> Operation:
            op = self.history[row]
            return op._replace(result=None, status="info") if row in in_flight else op

        if self.is_one_key:
            operations = [as_known(row)._replace(kind=self.kinds[row]) for row in order]
            return built_in_states(self.spec, self.start, operations, shown)
        return own_states(self.spec, list(map(as_known, order)), shown) if hasattr(self.spec, "step") else {}
