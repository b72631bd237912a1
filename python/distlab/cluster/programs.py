"""Programs written in Python that nodes run: generator functions, known by name."""

from __future__ import annotations

import json
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from .._usercode.digests import name_of
from ..errors import ParameterError

__all__ = ["begin", "give", "known", "preferring", "remember"]

_known: dict[str, Callable[..., Any]] = {}
"""By name. Of several functions with one name, as when a notebook's cell runs again, each later one has a number."""

_given: dict[str, Callable[..., Any]] = {}
"""Those that were given for files, by their names without modules."""

_preferred: ContextVar[Mapping[str, Callable[..., Any]]] = ContextVar("preferred")
"""Those of the cluster that runs, likewise: a name may mean another function to each cluster."""


def remember(function: Callable[..., Any]) -> str:
    """Make a function known, and return its name."""
    name = name_of(function, ":")
    number = 1
    while (found := _known.setdefault(name, function)) is not function:
        number += 1
        name = f"{name.partition('#')[0]}#{number}"
        if found is function:  # pragma: no cover
            break
    return name


def known() -> dict[str, Callable[..., Any]]:
    """Return the functions that this process knows, by the names that saved clusters use for them."""
    return dict(_known)


def give(functions: Iterable[Callable[..., Any]]) -> None:
    """Make functions known that a saved cluster names: also if they are from another module since."""
    for function in functions:
        remember(function)
        _given[function.__qualname__] = function


@contextmanager
def preferring(functions: Mapping[str, Callable[..., Any]]) -> Iterator[None]:
    """Meanwhile a program that begins is the one of its name among these, if there is one."""
    token = _preferred.set(functions)
    try:
        yield
    finally:
        _preferred.reset(token)


def begin(kind: str, given: str, machine: int, machines: int) -> Generator[Any, Any, str | None]:
    """Begin a program on a machine, for the simulator. What it returns is data, as text."""
    name = kind.partition(":")[2].partition("#")[0]
    function = _preferred.get({}).get(name) or _known.get(kind) or _given.get(name)
    if function is None:
        raise ParameterError("nodes", kind, "the function of this name too: load(..., nodes=[function])")
    from ..systems.dsm import programs  # the only system whose nodes run programs

    return _ending(programs.begin(function, json.loads(given), machine, machines))


def _ending(program: Generator[Any, Any, Any]) -> Generator[Any, Any, str | None]:
    result = yield from program
    return None if result is None else json.dumps(result, default=_plain)


def _plain(value: Any) -> Any:
    """A value of numpy as one of Python."""
    if hasattr(value, "tolist"):
        return value.tolist()
    raise ParameterError("return", value, "None, or data such as numbers, text and lists of them")
