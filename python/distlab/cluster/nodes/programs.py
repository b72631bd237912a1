"""The registry of Python programs that nodes run: generator functions, identified by name."""

from __future__ import annotations

import json
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from ..._usercode.digests import name_of
from ..._usercode.registry import Registry, numbered
from ...errors import ParameterError

__all__ = ["begin", "give", "keep", "known", "preferring", "remember"]

_known = Registry()
"""The registered functions by name. A redefined function, as from a rerun notebook cell, gets a numbered name."""

_given: dict[str, Callable[..., Any]] = {}
"""The functions that were passed to ``load``, by their qualified names without the module."""

_preferred: ContextVar[Mapping[str, Callable[..., Any]]] = ContextVar("preferred")
"""The running cluster's own functions by qualified name, since two clusters may use one name for different ones."""


def remember(function: Callable[..., Any]) -> str:
    """Register a function, and return its name."""
    name = name_of(function, ":")
    return numbered(name, _known.add_numbered(name, function))


def keep(names: Iterable[str]) -> None:
    """Keep the functions that a saved cluster refers to alive."""
    for name in names:
        _known.keep(name)


def known() -> dict[str, Callable[..., Any]]:
    """Return the functions that this process knows, by the names that saved clusters use for them."""
    return _known.known()


def give(functions: Iterable[Callable[..., Any]]) -> None:
    """Register the functions of a saved cluster, so that they are found even if their module has changed."""
    for function in functions:
        remember(function)
        _given[function.__qualname__] = function


@contextmanager
def preferring(functions: Mapping[str, Callable[..., Any]]) -> Iterator[None]:
    """Inside the block, look up programs in ``functions`` before the registry."""
    token = _preferred.set(functions)
    try:
        yield
    finally:
        _preferred.reset(token)


def begin(kind: str, given: str, machine: int, machines: int) -> Generator[Any, Any, str | None]:
    """Start a program on a machine. Called by the simulator; the generator returns the program's result as JSON."""
    name = kind.partition(":")[2].partition("#")[0]
    function = _preferred.get({}).get(name) or _known.get(kind) or _given.get(name)
    if function is None:
        raise ParameterError("nodes", kind, "the function of this name, passed as load(..., nodes=[function])")
    from ...systems.dsm import programs

    return _with_json_result(programs.begin(function, json.loads(given), machine, machines))


def _with_json_result(program: Generator[Any, Any, Any]) -> Generator[Any, Any, str | None]:
    result = yield from program
    return None if result is None else json.dumps(result, default=_plain)


def _plain(value: Any) -> Any:
    """Convert a numpy value to a Python value."""
    if hasattr(value, "tolist"):
        return value.tolist()
    raise ParameterError("return", value, "None, or data such as numbers, text and lists of them")
