"""Replays a legal order of the operations on one object, to show its state after each of them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from .. import _core
from .history import History, Operation

_REGISTER_KINDS = {"read", "write", "cas", "delete", "swap", "append", "increment", "decrement"}
_COLLECTIONS = ("set", "queue", "stack", "list")


def format_value(value: Any) -> str:
    """Format a key or a value as the reasons of verdicts do.

    Examples
    --------
    >>> [format_value(value) for value in (None, "x", "3", [1, True])]
    ['null', 'x', '"3"', '[1, true]']
    """
    if value is None:
        return "null"
    return History.from_ops([("p", "write", None, value)]).describe(0).removeprefix("write(").removesuffix(")")


def has_independent_keys(spec: Any, kinds: Iterable[str]) -> bool:
    """Return whether each key is an object of its own, under a built-in specification whose states can be replayed."""
    if not isinstance(spec, str):
        return False
    return spec in (*_COLLECTIONS, "counter") or (spec.endswith(("kv", "register")) and set(kinds) <= _REGISTER_KINDS)


def built_in_states(spec: str, initial: Any, order: Sequence[Operation], wanted: Iterable[int]) -> dict[int, str]:
    """Return the state after the first ``n`` operations of a legal order, for each ``n`` in ``wanted``.

    The kinds of the operations must have their standard names. The result is empty if a read contradicts the replay.
    """
    if isinstance(initial, Mapping):  # the checker has verified that all keys start alike
        initial = next(iter(initial.values()), None)
    initial = _core.History.plain(initial)
    if spec in _COLLECTIONS:
        initial = list(initial or ())
    elif spec == "counter":
        initial = initial or 0
    state, counts = initial, set(wanted)
    states = {0: format_value(state)}
    for count, op in enumerate(order, 1):
        argument, result = _core.History.plain(op.argument), _core.History.plain(op.result)
        if op.kind == "read" and result is not None and not _agrees(spec, state, result):
            return {}
        if spec in _COLLECTIONS:
            _update_collection(spec, state, op.kind, argument)
        else:
            state = _next_value(state, initial, op.kind, argument)
        if count in counts:
            states[count] = format_value(state)
    return states


def own_states(spec: Any, order: Sequence[Operation], wanted: Iterable[int]) -> dict[int, str]:
    """Return the states as :func:`built_in_states` does, for a specification with ``initial`` and ``step``."""
    step: Callable[[Any, Operation], tuple[bool, Any]] = spec.step
    state, counts = spec.initial(), set(wanted)
    states = {0: repr(state)}
    for count, op in enumerate(order, 1):
        is_legal, state = step(state, op)
        if not is_legal:
            return {}
        if count in counts:
            states[count] = repr(state)
    return states


def _agrees(spec: str, state: Any, result: Any) -> bool:
    if spec == "set" and isinstance(result, list):
        return set(map(repr, state)) == set(map(repr, result))
    return bool(state == result)


def _next_value(value: Any, initial: Any, kind: str, argument: Any) -> Any:
    """Return the value of a register or a counter after an operation. Null stands for the initial value."""
    if kind in ("write", "swap", "delete"):
        return initial if kind == "delete" or argument is None else argument
    if kind == "cas":
        expected, new = (initial if operand is None else operand for operand in argument)
        return new if repr(expected) == repr(value) else value  # repr tells 1 from True
    if kind in ("add", "increment", "decrement"):
        amount = 1 if argument is None else argument
        return (value or 0) + (-amount if kind == "decrement" else amount)
    if kind == "append":
        is_text = isinstance(argument, str) and not isinstance(value, list)
        return (value or "") + argument if is_text else [*(value or ()), argument]
    return value


def _update_collection(spec: str, elements: list[Any], kind: str, argument: Any) -> None:
    if spec == "set":
        if kind in ("add", "broadcast") and argument not in elements:
            elements.append(argument)
        elif kind == "remove" and argument in elements:
            elements.remove(argument)
    elif kind in ("append", "enqueue", "push"):
        elements.append(argument)
    elif kind in ("dequeue", "pop") and elements:
        elements.pop(0 if kind == "dequeue" else -1)
