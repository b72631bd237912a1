"""Write histories as Jepsen logs, in EDN."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

if TYPE_CHECKING:
    from .history import History

__all__: list[str] = []

_SYMBOL = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]*")
_ASKS = ("read", "r", "R", "get", "dequeue", "deq", "pop", "peek", "holder")
"""Kinds that are given nothing: the value of their completion is what came back."""

_ANSWERS = (*_ASKS, "scan", "swap", "rmw", "read_modify_write")
"""All kinds whose completion has what came back for a value."""

_COMPARES = ("cas", "CAS", "compare_and_set", "compare-and-set")
_LOCKS = ("acquire", "lock", "L", "acq", "release", "unlock", "U", "rel")
_REFUSED = (*_COMPARES, *_LOCKS, "transfer", "deposit", "withdraw")
"""Kinds that answer false if they did nothing."""

_ESCAPES = {"\\": "\\\\", '"': '\\"', "\n": "\\n", "\r": "\\r", "\t": "\\t"}


def log(history: History) -> str:
    """Return one map per event, in the order of the events; keys as ``[key value]``, processes as numbers."""
    numbers = history.native.numbers()
    places = [numbers["invoked_index"], numbers["completed_index"]]
    rows = np.arange(len(history))
    answered = rows[places[1] >= 0]
    place = np.concatenate([places[0], places[1][answered]])
    order = np.argsort(place, kind="stable")
    instant = numbers["instants"][place[order]] if len(numbers["instants"]) else place[order]
    together = [False, *(instant[1:] == instant[:-1]).tolist()]
    row = np.concatenate([rows, answered])[order].tolist()
    writer = _Writer(history)
    completes = (order >= len(rows)).tolist()
    events = zip(range(len(row)), row, completes, together, strict=False)
    return "".join([writer.line(*event) for event in events])


class _Writer:
    """Writes the events of a history."""

    def __init__(self, history: History) -> None:
        self.history = history
        self.column = history.columns
        self.words = self.column.get("word", self.column["kind"])
        self.initial = _beginning(history.initial, self.column["kind"])
        self.numbers: dict[str, int] = {}
        self.ops: dict[int, Any] = {}

    def line(self, index: int, row: int, completed: bool, together: bool) -> str:
        op = self.ops.pop(row) if completed else self.history[row]
        if not completed:
            self.ops[row] = op
        process = self.numbers.setdefault(op.process, len(self.numbers))
        status = op.status if completed else "invoke"
        notes: dict[str, Any] = {} if op.process == str(process) else {"client": op.process}
        if op.kind == "txn" and not isinstance(self.history.spec, type):
            value = _transaction(op.argument or (), completed and op.status == "ok")
        else:
            shown, status = _shown(op, status, notes)
            value = shown if op.key is None else f"[{edn(op.key)} {shown}]"
            if op.key is not None:
                notes["key"] = op.key
        if self.initial is not None:
            notes["initial"] = self.initial
        if "question" in self.column and self.column["question"][row]:
            notes["question"] = True
        if "past" in self.column and self.column["past"][row]:
            notes["past"] = True
        if together:  # with the event before, so that nobody takes the order of the log for that of the events
            notes["together"] = True
        more = f", :distlab {{{', '.join(f':{name} {edn(it)}' for name, it in notes.items())}}}" if notes else ""
        head = f"{{:index {index}, :type :{status}, :process {process}, :f :{self.words[row]}"
        return f"{head}, :value {value}, :time {self.time(row, completed)}{more}}}\n"

    def time(self, row: int, completed: bool) -> int:
        """In nanoseconds."""
        ended = completed and not np.isnan(self.column["completed"][row])  # what failed may have no end
        name = "completed" if ended else "invoked"
        if f"{name}_ns" in self.column:
            return int(self.column[f"{name}_ns"][row])
        return round(float(self.column[name][row]) * 1e9)


def _beginning(initial: Any, kinds: Any) -> Any:
    """What registers begin with, where a mapping says the same of each; that of a bank's accounts stays one."""
    if not isinstance(initial, Mapping) or not initial or not {"transfer", "deposit", "withdraw"}.isdisjoint(kinds):
        return initial
    first, *others = initial.values()
    return first if all(it == first for it in others) else initial


def _transaction(accesses: Any, known: bool) -> str:
    """The accesses; what was read only where that is known."""
    parts = [f"[:{access[0]} {edn(access[1])} {edn(_read(access, known))}]" for access in accesses]
    return f"[{' '.join(parts)}]"


def _read(access: Any, known: bool) -> Any:
    value = access[2] if len(access) > 2 else None
    return value if known or access[0] not in ("r", "read", "R") else None


def _shown(op: Any, status: str, notes: dict[str, Any]) -> tuple[str, str]:
    """The value of an event and its type; what these cannot say goes into the notes."""
    answer = status == "ok" and op.kind in _ANSWERS
    value = op.result if answer else None if op.kind in _ASKS else op.argument
    if status == "invoke":
        if op.kind in _ASKS and op.argument is not None:
            notes["argument"] = op.argument
    elif not answer and op.result is not None:
        notes["result"] = op.result
        if status == "ok" and op.result is False and op.kind in _REFUSED:
            notes["status"], status = "ok", "fail"
    if isinstance(value, list | tuple) and len(value) == 2 and op.key is None:
        notes.setdefault("client", op.process)  # with notes, nobody takes it for a key and a value
    if op.kind == "transfer" and isinstance(value, list | tuple) and len(value) == 3:
        return f"{{:from {edn(value[0])}, :to {edn(value[1])}, :amount {edn(value[2])}}}", status
    return edn(value), status


def edn(value: Any) -> str:
    """Return a value in EDN; a single word becomes a symbol, other text a string."""
    match value:
        case None:
            return "nil"
        case bool() | np.bool_():
            return "true" if value else "false"
        case int() | np.integer():
            return str(int(value))
        case float() | np.floating():
            return _floating(float(value))
        case str() if _SYMBOL.fullmatch(value) and value not in ("nil", "true", "false"):
            return value
        case str():
            return f'"{"".join(_ESCAPES.get(it, it) for it in value)}"'
        case list() | tuple():
            return f"[{' '.join(edn(it) for it in value)}]"
        case dict():
            return f"{{{', '.join(f'{edn(key)} {edn(it)}' for key, it in value.items())}}}"
        case set() | frozenset():
            return f"#{{{' '.join(sorted(edn(it) for it in value))}}}"
        case _:
            return edn(value.tolist() if hasattr(value, "tolist") else repr(value))


def _floating(value: float) -> str:
    """A number; histories take whole ones for whole, and none for nothing."""
    if value != value:
        return "nil"
    if abs(value) == float("inf"):
        return "##Inf" if value > 0 else "##-Inf"
    return str(int(value)) if value == int(value) and abs(value) < 9.2e18 else repr(value)
