"""Operations, and the sequential specifications in their most obvious form."""

import math
from dataclasses import dataclass
from typing import Any

ACCOUNTS = {"x": 2, "y": 2}
OWN_INITIAL = 2
"""The initial value of the register ``Own``, which the history does not know."""

OBSERVERS = ("read", "scan", "contains", "peek")


@dataclass(eq=False)
class Op:
    process: str
    kind: str
    key: Any = None
    argument: Any = None
    result: Any = None
    status: str = "ok"
    invoked: float = 0
    completed: float = math.inf
    row: int = 0

    def fields(self):
        completed = None if self.status == "info" else self.completed
        return self.process, self.kind, self.key, self.argument, self.result, self.status, self.invoked, completed

    def precedes(self, other):
        """Return whether this operation completed before the other was invoked."""
        return self.completed < other.invoked or self.in_session_before(other)

    def in_session_before(self, other):
        return self.process == other.process and self.row < other.row

    @property
    def is_refused(self):
        return self.kind in ("cas", "acquire", "release", "transfer") and self.result is False

    @property
    def is_void(self):
        """Whether it certainly changed nothing."""
        return self.status == "fail" or self.is_refused

    @property
    def counts(self):
        """Whether a legal order must or may contain it."""
        return self.status == "ok" or (self.status == "info" and self.kind not in OBSERVERS)


def initial_state(spec):
    """Return the state of all keys, as sorted pairs of a key and its value."""
    return tuple({"bank": ACCOUNTS, "own": {"x": OWN_INITIAL, "y": OWN_INITIAL}}.get(spec, {}).items())


def execute(spec, state, op):
    """Return the next state, and the result. Both are None if the operation has to wait."""
    values = dict(state)
    if op.kind == "scan":
        return state, [[key, value] for key, value in state if key >= op.key][: op.argument]
    if op.kind == "transfer":
        source, target, amount = op.argument
        if values[source] < amount:
            return state, False
        return tuple(sorted({source: values[source] - amount, target: values[target] + amount}.items())), True
    values[op.key], result = _on_value(spec, values.get(op.key), op)
    return tuple(sorted((key, value) for key, value in values.items() if value not in (None, ()))), result


def _on_value(spec, value, op):
    items = value or ()
    if op.kind == "read":
        if spec in ("set", "list") or isinstance(value, tuple):
            return value, list(items)
        return value, (value or 0) if spec == "counter" else value
    end = -1 if spec == "stack" else 0
    return {
        "write": lambda: (op.argument, None),
        "delete": lambda: (None, None),
        "swap": lambda: (op.argument, value),
        "cas": lambda: (op.argument[1], True) if value == op.argument[0] else (value, False),
        "increment": lambda: ((value or 0) + op.argument, None),
        "add": lambda: (tuple(sorted({*items, op.argument})), None),
        "remove": lambda: (tuple(item for item in items if item != op.argument), None),
        "contains": lambda: (value, op.argument in items),
        "peek": lambda: (value, items[end] if items else None),
        "dequeue": lambda: (items[1:], items[0] if items else None),
        "pop": lambda: (items[:-1], items[-1] if items else None),
        "acquire": lambda: (value, False) if value else (op.process, True),
        "release": lambda: (None, True) if value == op.process else (value, False),
    }.get(op.kind, lambda: ((*items, op.argument), None))()


def step(spec, state, op):
    """Return the state after an operation, or None if its result is illegal."""
    after, result = execute(spec, state, op)
    return after if op.status == "info" or result == op.result else None


def reachable(spec, required, optional, precedes=Op.precedes):
    """Return the states after each legal order of all required and some optional operations."""
    ops, required = [*required, *optional], frozenset(required)
    seen, todo = set(), [(frozenset(), initial_state(spec))]
    while todo:
        if (current := todo.pop()) in seen:
            continue
        seen.add(current)
        done, state = current
        for op in ops:
            is_next = op not in done and not any(other not in done and precedes(other, op) for other in required)
            if is_next and (after := step(spec, state, op)) is not None:
                todo.append((done | {op}, after))
    return {state for done, state in seen if done >= required}


class Own:
    """Registers as a user's specification."""

    def initial(self):
        return OWN_INITIAL

    def step(self, state, op):
        return (True, op.argument) if op.kind == "write" else (op.status == "info" or op.result == state, state)

    def partition(self, op):
        return op.key
