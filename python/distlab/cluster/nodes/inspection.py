"""Validates nodes written in Python, and reads their status. Called by the native module."""

from __future__ import annotations

import ast
import inspect
import random
import re
import time
from collections.abc import Callable, Collection, Mapping, Set
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import fields, is_dataclass
from enum import Enum
from numbers import Integral
from types import CodeType, FunctionType, MethodType
from typing import Any
from weakref import WeakKeyDictionary

import numpy as np

from ..._usercode.shared_lists import may_name, parsed
from ..._usercode.walker import attributes_of, functions_of, names_in, nested_code
from ..._usercode.watchdog import time_limit
from ...errors import HandlerError, ParameterTypeError, is_new, warn
from ...errors._warn import Place
from .node import Node

__all__ = [
    "attributes_of",
    "canonical",
    "entries_of",
    "facts_of",
    "has_role_after_start",
    "has_status",
    "may_have_role",
    "refuse_suspended",
    "role_of",
    "status_of",
    "takes_calls",
    "validate",
]

HANDLERS = ("on_start", "on_message", "on_timer", "on_call", "on_down")

_PLAIN = "A handler must run to completion. To wait, return, and continue in on_message or on_timer"

_HOSTS = ". To run a program that uses asyncio, use dl.Hosts"

_CLOCKS = {f"{name}{unit}" for name in ("time", "monotonic", "perf_counter") for unit in ("", "_ns")}

_WORDS = re.compile(r"(?!inf$|nan$)[^\W\d][\w -]*")
"""Matches text, such as a role, that cannot be confused with the repr of another value."""

NEW_NODE_HOOK: ContextVar[Callable[[object], None] | None] = ContextVar("new node hook", default=None)
"""Is called with each node that joins a cluster, before it starts. A swarm then watches the lines of its class."""

_has_role: WeakKeyDictionary[type, bool] = WeakKeyDictionary()
_takes_no_arguments: WeakKeyDictionary[Any, bool] = WeakKeyDictionary()


def validate(node: object) -> None:
    """Refuse a node whose handlers cannot run, and warn if they are not deterministic."""
    for name in HANDLERS:
        handler = getattr(node, name, None)
        is_async = inspect.iscoroutinefunction(handler) or inspect.isasyncgenfunction(handler)
        if is_async or inspect.isgeneratorfunction(handler):
            where = f"{type(node).__name__}.{name}"
            problem = f"{'an async def handler' if is_async else 'a handler with yield'} would never run. {_PLAIN}"
            raise ParameterTypeError(
                where, handler, "a plain def without yield", problem + (_HOSTS if is_async else "")
            )
    time_limit(node)
    if is_new(type(node), "determinism"):
        for name, function in functions_of(type(node)).items():
            if name != "__init__":
                _warn_if_nondeterministic(type(node), function)
    if (hook := NEW_NODE_HOOK.get()) is not None:
        hook(node)


def refuse_suspended(node: object, handler: str, returned: object) -> None:
    """Raise an error if a handler has returned a coroutine or generator, as one behind a decorator may."""
    if inspect.iscoroutine(returned) or inspect.isgenerator(returned) or inspect.isasyncgen(returned):
        if not inspect.isasyncgen(returned):
            returned.close()
        kind = type(returned).__name__.replace("_", " ")
        advice = _PLAIN if inspect.isgenerator(returned) else _PLAIN + _HOSTS
        raise HandlerError(f"{type(node).__name__}.{handler} returned a {kind}, which would never run. {advice}")


def _warn_if_nondeterministic(owner: type, function: FunctionType) -> None:
    """Warn about the first use of the global random generator or the wall clock in a method."""
    aliases = {name for name, value in list(function.__globals__.items()) if value is random or value is time}
    if not may_name(function, aliases) or (code := parsed(function)) is None:
        return
    for call in ast.walk(code):
        match call:
            case ast.Call(func=ast.Attribute(value=ast.Name(id=name), attr=attribute)):
                module = None if name in function.__code__.co_varnames else function.__globals__.get(name)
                is_random = module is random and attribute != "Random"
                if is_random or (module is time and attribute in _CLOCKS):
                    instead = "cx.choose, cx.chance or a range in cx.arm" if is_random else "cx.now"
                    warn(
                        RuntimeWarning,
                        "nondeterministic handler",
                        f"{owner.__name__}.{function.__name__} calls {name}.{attribute}: the same seed may give "
                        f"a different run, and a failure may not replay. Use {instead}",
                        at=Place.within(function, call.lineno),
                    )
                    return


def takes_calls(node: object) -> bool:
    """Return whether a node defines ``on_call``."""
    handler = getattr(node, "on_call", None)
    return handler is not None and getattr(handler, "__func__", None) is not Node.on_call


def has_status(node: object) -> bool:
    """Return whether a node reports its own status."""
    return _reported(node) is not None


def status_of(node: object) -> dict[str, Any]:
    """Return the node's ``status()``. If it lacks a role, add that of ``node_summary()`` or the ``role`` attribute."""
    return _with_role(node, _reported(node))


def _with_role(node: object, reported: Mapping[str, Any] | None) -> dict[str, Any]:
    status = dict(reported or {})
    if type(status.get("role")) is str:
        return status
    if "role" not in status:
        with suppress(Exception):  # a node need not have a role in every state
            summary = _method(node, "node_summary")
            role = getattr(summary and summary(), "role", "") or getattr(node, "role", None)
            status = {"role": role, **status} if isinstance(role, str | Enum) else status
    if isinstance(role := status.get("role"), Enum):
        status["role"] = role.value if isinstance(role.value, str) else role.name.lower()
    return status


def may_have_role(node: object) -> bool:
    """Return whether the trace may need the node's role. The node need not have started, so none of its code runs."""
    return _has_role.get(type(node), True) or "role" in attributes_of(node)


def has_role_after_start(node: Any) -> tuple[bool, bool]:
    """Return whether the trace should read the node's role after each handler, and whether ``status()`` has it."""
    owner = type(node)
    if owner not in _has_role:
        codes = [it.__code__ for it in functions_of(owner).values()]
        is_named = hasattr(owner, "role") or hasattr(owner, "node_summary") or any(map(_mentions_role, codes))
        _has_role[owner] = is_named or role_of(node) is not None
    has_role = may_have_role(node)
    with suppress(Exception):
        if has_role and type(node.status) is MethodType:
            return True, type(status := node.status()) is dict and type(status.get("role")) is str
    return has_role, False


def _mentions_role(code: CodeType) -> bool:
    values = (value for inner in nested_code(code) for value in inner.co_consts)
    constants = (it for value in values for it in (value if isinstance(value, tuple) else [value]))
    return "role" in names_in(code) or any(type(it) is str and it == "role" for it in constants)


def role_of(node: Any) -> tuple[str, int] | None:
    """Return a node's role and term for the trace, or None. An error in the node's code does not stop the run."""
    # This runs after every handler, so the two usual cases avoid status_of, which takes ten times as long.
    try:
        if type(getattr(node, "status", None)) is MethodType:
            status = node.status()
            role, term = status["role"], status.get("term", 0)
        else:
            role, term = None if hasattr(node, "node_summary") else node.role, getattr(node, "term", 0)
        if type(role) is str and role.isascii() and type(term) is int and 0 <= term < 2**63:
            return role, term
    except Exception:
        pass
    with suppress(Exception):
        status = status_of(node)
        role, term = status["role"], status.get("term", getattr(node, "term", 0))
        if isinstance(role, str):
            is_valid = isinstance(term, Integral) and 0 <= int(term) < 2**63
            return role.encode(errors="replace").decode(), int(term) if is_valid else 0
    return None


def entries_of(node: object, wanted: Collection[str] | None = None) -> dict[str, Any]:
    """Return a node's status or, without ``status()``, its attributes. Those that are not ``wanted`` may be missing."""
    status = _with_role(node, reported := _reported(node))
    return status if reported is not None else _class_defaults(node, wanted) | attributes_of(node) | status


def facts_of(node: object, wanted: Collection[str] | None = None) -> list[tuple[str, object]]:
    """Return the status as values that the engine can compare.

    ``wanted`` selects entries, since the text of a whole log takes as long as hundreds of events.
    """
    facts: list[tuple[str, object]] = [("__class__", type(node).__name__)]
    for name, value in entries_of(node, wanted).items():
        if wanted is not None and str(name) not in wanted:
            continue
        # These are the usual cases, and a fault run polls them.
        if (type(value) is int and abs(value) < 2**63) or (type(value) is str and _WORDS.fullmatch(value)):
            facts.append((str(name), value))
            continue
        with suppress(RecursionError):  # a value that contains itself cannot be compared
            facts.append((str(name), _comparable(value)))
    return facts


def _class_defaults(node: object, wanted: Collection[str] | None) -> dict[str, Any]:
    """Return the public constants of a node's class, such as ``leader = None``."""
    bases = map(vars, reversed(type(node).__mro__))
    members = ((name, base[name]) for base in bases for name in wanted or base if name in base)
    return {name: it for name, it in members if name[0] != "_" and isinstance(it, int | float | str | tuple | None)}


def _reported(node: object) -> Mapping[str, Any] | None:
    """Return the result of ``status()``, or None if the node has no such method that returns a mapping."""
    method = _method(node, "status")
    status = None if method is None else method()
    return status if status is None or type(status) is dict or isinstance(status, Mapping) else None


def _method(node: object, name: str) -> Callable[[], Any] | None:
    """Return a method if the node has it and it can be called without arguments."""
    method = getattr(node, name, None)
    if not isinstance(method, MethodType):
        return None
    if (is_usable := _takes_no_arguments.get(method.__func__)) is None:
        parameters = inspect.signature(method).parameters.values()
        needed = [
            it for it in parameters if it.default is it.empty and it.kind not in (it.VAR_POSITIONAL, it.VAR_KEYWORD)
        ]
        is_usable = _takes_no_arguments[method.__func__] = not needed
    return method if is_usable else None


def _comparable(value: object) -> object:
    """Return None, a 64-bit integer or text, such that equal values give equal results."""
    if isinstance(value, Integral) or (isinstance(value, float) and value.is_integer()):
        return int(value) if abs(int(value)) < 2**63 else str(int(value))
    return None if value is None else canonical(value)


def canonical(value: Any) -> str:
    """Return a repr that does not depend on the order of insertion into dicts and sets."""
    if isinstance(value, np.ndarray | np.generic):
        return canonical(value.tolist())
    if isinstance(value, Mapping):
        return "{" + ", ".join(sorted(f"{canonical(key)}: {canonical(it)}" for key, it in value.items())) + "}"
    if isinstance(value, Set):
        return "{" + ", ".join(sorted(map(canonical, value))) + "}"
    if isinstance(value, list | tuple):
        return ("[{}]" if isinstance(value, list) else "({})").format(", ".join(map(canonical, value)))
    if is_dataclass(value) and not isinstance(value, type):
        parts = (f"{it.name}={canonical(getattr(value, it.name, None))}" for it in fields(value) if it.compare)
        return f"{type(value).__name__}({', '.join(parts)})"
    return repr(int(value) if isinstance(value, float) and value.is_integer() else value)
