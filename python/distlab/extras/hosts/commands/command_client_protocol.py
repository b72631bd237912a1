"""The JSON lines that a client command reads and prints.

The parser is strict, because a response that is misread would enter the history and change the verdict.
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ....errors import SerializationError

__all__ = ["MAX_LINE_BYTES", "Call", "Response", "check_result", "parse_response", "request_line", "setup_line"]

MAX_LINE_BYTES, MAX_DEPTH = 1_000_000, 32
"""The maximum length of a response, and the maximum nesting of arrays and objects in its value."""

WITHOUT_RESULT = frozenset({"write", "append", "enqueue"})
"""The operations whose value is ignored. Checkers would take a library's status or count for the new state."""

_FIELDS, _TYPES = ("id", "type", "value", "error"), ("ok", "fail", "info")

Call = tuple[str, tuple[Any, ...]]
"""The name of an operation, and its arguments."""


class Response(NamedTuple):
    """A valid response. ``error`` is the client's explanation of an outcome other than "ok"."""

    id: int
    outcome: str
    value: Any
    error: str | None


def setup_line(name: str, node: str, nodes: Sequence[str]) -> bytes:
    """Return the first line of a client's input."""
    return f"{json.dumps({'name': name, 'node': node, 'nodes': nodes})}\n".encode()


def request_line(number: int, call: Call) -> bytes:
    """Return the line of a request.

    Examples
    --------
    >>> print(request_line(7, ("write", ("x", 1))).decode())
    {"id": 7, "f": "write", "args": ["x", 1]}
    """
    name, arguments = call
    try:
        for argument in arguments:
            _check_data(argument)
    except ValueError as error:
        problem = f"a client command takes only JSON data, but the request {name!r} is not: {error}"
        raise SerializationError("call", (name, *arguments), "JSON data", problem) from None
    return f"{json.dumps({'id': number, 'f': name, 'args': arguments})}\n".encode()


def parse_response(line: bytes, unanswered: Mapping[int, Call]) -> Response:
    """Parse the response to one of the ``unanswered`` requests, or raise a ``ValueError`` with the problem."""
    fields = _parse_object(line)
    if unknown := [name for name in fields if name not in _FIELDS]:
        raise ValueError(f"it has the field {unknown[0][:40]!r}, but only {', '.join(_FIELDS)} are allowed")
    number, outcome, value, error = map(fields.get, _FIELDS)
    if isinstance(number, float) and number.is_integer():  # some libraries read every number as a float
        number = int(number)
    if type(number) is not int or number not in unanswered:
        raise ValueError('its "id" must be the integer of a request that has no response yet')
    if outcome not in _TYPES:
        raise ValueError('its "type" must be "ok", "fail" or "info"')
    if not isinstance(error, str | None):
        raise ValueError('its "error" must be a string')
    if outcome != "ok":
        return Response(number, outcome, None, error)
    if error:
        raise ValueError('it has an "error", so its "type" must be "fail" or "info"')
    call = unanswered[number]
    if call[0] in WITHOUT_RESULT:
        return Response(number, outcome, None, None)
    if "value" not in fields and call[0] != "delete":
        raise ValueError(f'the response to {call[0]!r} needs a "value", which may be null')
    _check_data(value)
    check_result(call, value)
    return Response(number, outcome, value, None)


def check_result(call: Call, value: Any) -> None:
    """Raise a ``ValueError`` for a result of ``cas`` or ``txn`` that the checkers would misread."""
    match call:
        case ("cas", _) if not isinstance(value, bool):
            raise ValueError("the result of 'cas' must be true or false")
        case ("txn", [[*accesses]]) if _without_read_values(value) != _without_read_values(accesses):
            raise ValueError("the result of 'txn' must be the accesses of the request, with the values that were read")


def _without_read_values(accesses: Any) -> list[list[Any]] | None:
    """Return the accesses of a transaction as they were requested, or None if they are not triples."""
    if not isinstance(accesses, list | tuple):
        return None
    if not all(isinstance(access, list | tuple) and len(access) == 3 for access in accesses):
        return None
    requested = [[kind, key, None if kind == "r" else value] for kind, key, value in accesses]
    return list(json.loads(json.dumps(requested, default=repr)))  # turns tuples into lists


def _parse_object(line: bytes) -> dict[str, Any]:
    if len(line) > MAX_LINE_BYTES:
        raise ValueError(f"it is longer than {MAX_LINE_BYTES:,} bytes")
    try:
        fields = json.loads(line.decode("utf-8-sig"), object_pairs_hook=_distinct)
    except RecursionError:
        raise ValueError(f"it is nested more than {MAX_DEPTH} levels deep") from None
    except UnicodeDecodeError:
        raise ValueError("it is not UTF-8") from None
    except json.JSONDecodeError:
        fields = None
    if not isinstance(fields, dict):
        raise ValueError("it is not a JSON object on one line. Print all other output to standard error")
    return fields


def _distinct(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    if len(fields := dict(pairs)) < len(pairs):
        raise ValueError("it has a field twice")
    return fields


def _check_data(value: Any, depth: int = 0) -> None:
    """Raise a ``ValueError`` for a value that JSON or a history would not keep as it is."""
    match value:
        case list() | tuple() | dict() if depth == MAX_DEPTH:
            raise ValueError(f"it is nested more than {MAX_DEPTH} levels deep")
        case dict() if not all(isinstance(key, str) for key in value):
            raise ValueError("it has a dict with a key that is not a string")
        case list() | tuple() | dict():
            for member in [*value, *value.values()] if isinstance(value, dict) else value:
                _check_data(member, depth + 1)
        case float() if not math.isfinite(value):
            raise ValueError("it has a number that is not finite")
        case str() if value.encode(errors="replace").decode() != value:
            raise ValueError("it has a string with an unpaired surrogate")
        case _ if not isinstance(value, int | float | str | None):
            raise ValueError(f"it has a value of the type {type(value).__name__}")
