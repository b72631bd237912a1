"""Changes to the messages of nodes written in Python, for Byzantine faults."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
from collections.abc import Iterator, Mapping
from typing import Any

__all__ = ["changed", "slight", "with_values"]


def with_values(message: Any, values: Mapping[str, Any]) -> Any:
    """Return a copy of a message with new values at the given paths. Paths that it does not have are ignored.

    Examples
    --------
    >>> with_values({"keep": {"data": b"abc"}}, {"data": b"xyz", "term": 7})
    {'keep': {'data': b'xyz'}}
    """
    for path, value in values.items():
        with contextlib.suppress(ValueError):
            message = changed(message, path, value)
    return message


def changed(message: Any, path: str, value: Any) -> Any:
    """Return a copy of a message with a new value at ``path``, such as ``"entries.0.term"``.

    The path may omit the name of the message's kind. A list that replaces a tuple is converted to a tuple.

    Examples
    --------
    >>> changed({"vote": True, "terms": (1, 2)}, "terms.1", 7)
    {'vote': True, 'terms': (1, 7)}
    """
    step, _, rest = path.partition(".")
    for name, part in _parts(message):
        if str(name) == step:
            if type(part) is tuple and type(value) is list and not rest:
                value = tuple(value)
            return _with(message, name, changed(part, rest, value) if rest else value)
    if isinstance(message, Mapping) and len(message) == 1:
        ((name, part),) = message.items()
        return _with(message, name, changed(part, path, value))
    raise ValueError(f"the message has no field {step}, only {', '.join(str(name) for name, _ in _parts(message))}")


def slight(message: Any) -> list[Any]:
    """Return every variant of a message with one boolean inverted, one integer off by one, or a last item removed.

    Examples
    --------
    >>> slight(("vote", True, 3))
    [('vote', False, 3), ('vote', True, 4), ('vote', True, 2)]
    """
    if isinstance(message, bool):
        return [not message]
    if isinstance(message, int):
        return [message + 1, message - 1]
    found = [_with(message, name, other) for name, part in _parts(message) for other in slight(part)]
    if isinstance(message, list) and message:
        found.append(message[:-1])
    return found


def _parts(value: Any) -> Iterator[tuple[Any, Any]]:
    if isinstance(value, Mapping):
        yield from value.items()
    elif isinstance(value, list | tuple):
        names = getattr(value, "_fields", range(len(value)))
        yield from zip(names, value, strict=True)
    elif dataclasses.is_dataclass(value):
        yield from ((it.name, getattr(value, it.name)) for it in dataclasses.fields(value))


def _with(value: Any, name: Any, part: Any) -> Any:
    """Return a copy of ``value`` in which the field or item ``name`` is ``part``."""
    if isinstance(value, Mapping):
        return {**value, name: part}
    if isinstance(value, list | tuple):
        if hasattr(value, "_replace"):
            return value._replace(**{name: part})
        return type(value)(part if at == name else it for at, it in enumerate(value))
    other = copy.copy(value)
    object.__setattr__(other, name, part)
    return other
