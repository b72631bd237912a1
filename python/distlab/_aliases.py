"""Old names of parameters: they are still accepted, while signatures, help and replays show the new ones."""

from __future__ import annotations

import inspect
import re
import sys
from collections.abc import Callable, Collection, Mapping
from functools import partial, wraps
from typing import Any, ParamSpec, TypeVar

from .errors import ParameterError, ParameterTypeError

__all__ = ["aliases", "renamed", "with_defaults", "with_new_names"]

_P = ParamSpec("_P")
_R = TypeVar("_R")


def aliases(**new_by_old: str) -> Callable[[Callable[_P, _R]], Callable[_P, _R]]:
    """Decorate a function so that it also accepts old keywords, each given as ``old="new"``.

    The function keeps its signature, also for type checkers, and gets the table as its attribute ``__aliases__``. An
    error about an argument names the keyword that the caller used.

    Examples
    --------
    >>> @aliases(servers="nodes")
    ... def majority(nodes: int = 3) -> int:
    ...     return nodes // 2 + 1
    >>> majority(servers=5)
    3
    >>> majority(5, servers=5)
    Traceback (most recent call last):
    ...
    distlab.ParameterTypeError: servers: is the old name of nodes, and both were given; use only nodes
    """

    def decorate(function: Callable[_P, _R]) -> Callable[_P, _R]:
        @wraps(function)
        def call(*arguments: Any, **options: Any) -> _R:
            used = {old: new for old, new in new_by_old.items() if old in options}
            if not used:
                return function(*arguments, **options)
            if sys._getframe(1).f_globals.get("__name__") == "dataclasses":
                # replace() passes every saved field, under its old name, beside the caller's changes.
                options = {name: it for name, it in options.items() if used.get(name) not in options}
            options = renamed(options, used, positional=_positional(function)[: len(arguments)])
            try:
                return function(*arguments, **options)
            except (ParameterError, ParameterTypeError) as error:
                for old, new in used.items():
                    error.parameter = re.sub(rf"^(\w+\.)?{new}\b", rf"\g<1>{old}", error.parameter)
                error.args = (error.parameter, *error.args[1:])
                raise

        vars(call)["__aliases__"] = new_by_old
        return call

    return decorate


def renamed(
    options: Mapping[str, Any], new_by_old: Mapping[str, str], *, positional: Collection[str] = ()
) -> dict[str, Any]:
    """Return keyword arguments under their new names; refuse one that is also given by that name or by position."""
    for old, new in new_by_old.items():
        if old in options and (new in options or new in positional):
            problem = f"is the old name of {new}, and both were given; use only {new}"
            raise ParameterTypeError(old, options[old], f"either {new} or {old}", problem)
    return {new_by_old.get(name, name): value for name, value in options.items()}


def with_new_names(function: Any, options: Mapping[str, Any]) -> dict[str, Any]:
    """Return keyword arguments for a function or class as its signature names them."""
    while isinstance(function, partial):
        function = function.func
    return renamed(options, _aliases_of(function))


def with_defaults(function: Any, defaults: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Return ``defaults`` and the ``options`` that override them as arguments of a function or class.

    A default is spelled as the options spell it, or the signature of a user's subclass.
    """
    bases = function.__mro__ if inspect.isclass(function) else ()
    in_use = {*options, *(inspect.signature(function).parameters if bases else ())}
    old_by_new = {new: old for base in bases for old, new in _aliases_of(base).items() if old in in_use}
    return {old_by_new.get(name, name): value for name, value in defaults.items()} | dict(options)


def _aliases_of(function: Any) -> Mapping[str, str]:
    return getattr(function.__init__ if inspect.isclass(function) else function, "__aliases__", {})


def _positional(function: Callable[..., Any]) -> list[str]:
    parameters = inspect.signature(function).parameters.values()
    return [it.name for it in parameters if it.kind <= it.POSITIONAL_OR_KEYWORD]
