"""Upgrades the messages, calls and replies of pools in stored counterexamples, schedules and programs.

Up to 0.8.0, a body stood beside its message, and the cost, the priority and the rest of the timeout were fields of the
message itself. Version 0.4.0 showed the first two as a prefix of the key. The native module upgrades saved worlds.
"""

from __future__ import annotations

import ast
import re
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from ..._usercode.syntax import parse
from . import Parts, step

_PROTOCOL = "load_balancer"

_NO_TIMEOUT = 2**64 - 1

_PREFIX = re.compile(
    r"\0(?P<class>\d*),(?P<cost>\d*)(?:\.\.(?P<max_cost>\d+))?,(?P<priority>-?\d+|)(?:\0(?P<key>.*))?", re.DOTALL
)

_DETAILS: Parts = {
    "cost": None,
    "max_cost": None,
    "priority": 0,
    "idempotent": None,
    "body": None,
    "time_left": None,
    "answered": [],
}
"""The details of a plain request."""


@step("counterexample", "0.8.0")
def _upgrade_counterexample(parts: Parts) -> None:
    parts |= {name: upgraded(parts[name]) for name in ("actions", "before", "calls", "replies") if name in parts}
    if (recording := parts.get("recording")) is not None:
        parts["recording"] = (*recording[:3], *upgraded(recording[3:]))


@step("EventSchedule", "0.8.0")
def _upgrade_schedule(parts: Parts) -> None:
    parts["steps"] = upgraded(parts["steps"])


def upgraded_json_steps(steps: Any) -> Any:
    """Upgrade the steps of a schedule in the file of a plan, whose requests are Python literals in strings."""
    match steps:
        case {"call": str(code)}:
            return steps | {"call": upgraded_code(code)}
        case dict():
            return {name: upgraded_json_steps(inner) for name, inner in steps.items()}
        case list():
            return [upgraded_json_steps(inner) for inner in steps]
    return steps


def upgraded(value: Any) -> Any:
    """Return a copy of nested dicts, lists and tuples in which the data of pools has its present form."""
    if type(value) in (list, tuple):
        return type(value)(map(upgraded, value))
    if type(value) is not dict:
        return value
    if value.keys() - {"body"} == {_PROTOCOL} and isinstance(inner := value[_PROTOCOL], dict) and len(inner) == 1:
        ((kind, fields),) = inner.items()
        return {_PROTOCOL: _variant(kind, dict(fields), value.get("body")) if isinstance(fields, dict) else inner}
    return {name: upgraded(inner) for name, inner in value.items()}


def _variant(kind: str, fields: Parts, body: Any) -> Parts:
    """Return a message, a call or a reply with the body that stood beside it."""
    if kind == "forward" and fields.get("key") == "\0cancel,," and "cost" not in fields:
        return {"cancel": {name: fields[name] for name in ("id", "op", "incarnation")}}
    if kind in ("request", "forward"):
        _split_key(fields)
        (_add_details if "op" in fields else _add_demand)(fields, body)
    elif kind in ("finished", "response", "done") and fields.get("failure") is None:
        fields["body"] = body
    elif isinstance(body, bool):
        fields["error" if kind == "failed" else "failure"] = "unknown_outcome" if body else "rejected"
    return {kind: fields}


def _split_key(fields: Parts) -> None:
    """Move the prefix of a key into fields. Beside such fields, a key has no prefix."""
    is_text = isinstance(fields.get("key"), str) and fields.keys().isdisjoint(("cost", "priority", "class"))
    if is_text and (found := _PREFIX.fullmatch(fields["key"])):
        numbers = found.groupdict()
        fields["key"] = numbers.pop("key")
        fields |= {name: int(digits) for name, digits in numbers.items() if digits}


def _add_demand(call: Parts, body: Any) -> None:
    demand = {name: call.pop(name, None) for name in ("cost", "priority", "class", "idempotent")}
    if any(value is not None for value in demand.values()):
        call["demand"] = demand
    if body is not None:
        call["body"] = body


def _add_details(message: Parts, body: Any) -> None:
    if (left := message.pop("left", None)) is not None:
        message["time_left"] = None if left == _NO_TIMEOUT else left
    given = {name: message.pop(name, None) for name in _DETAILS} | {"body": body}
    details = _DETAILS | {name: value for name, value in given.items() if value is not None}
    message["details"] = None if details == _DETAILS else details


def upgraded_code(code: str) -> str:
    """Return Python code in which the dict displays of pools have their present form."""
    displays = set[tuple[str, str]]()
    if _PROTOCOL in code:
        with suppress(SyntaxError):  # it has the user's code for a later Python
            for node in ast.walk(parse(code)):
                if isinstance(node, ast.Dict) and all(node.keys) and _PROTOCOL in (data := _data_of(node)):
                    displays.add((ast.get_source_segment(code, node) or "", repr(upgraded(data))))
    for old, new in displays:
        code = code.replace(old, new)
    return code


@dataclass(frozen=True)
class _Expression:
    """Code that stands for a value."""

    text: str

    def __repr__(self) -> str:
        return self.text


def _data_of(node: ast.expr) -> Any:
    """Return the dicts and constants of an expression as data, and keep its other parts as code."""
    if isinstance(node, ast.Dict) and all(node.keys):
        return {_data_of(key): _data_of(value) for key, value in zip(node.keys, node.values, strict=True) if key}
    return node.value if isinstance(node, ast.Constant) else _Expression(ast.unparse(node))
