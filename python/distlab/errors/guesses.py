"""Errors for names that users often guess, which say what to write instead."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from difflib import get_close_matches
from functools import wraps
from inspect import signature
from typing import Any, ParamSpec, TypeVar

from .arguments import ParameterTypeError

__all__ = ["explains_options", "missing_attribute", "reject_unknown"]

_P = ParamSpec("_P")
_R = TypeVar("_R")


def missing_attribute(owner: object, name: str, advice: Mapping[str, str]) -> AttributeError:
    """Return the error for an attribute that an object lacks, with the advice for that name if there is any."""
    text = f"{type(owner).__name__!r} object has no attribute {name!r}"
    if name in advice:  # without name=, so that Python adds no suggestion of its own
        return AttributeError(f"{text}: {advice[name]}")
    return AttributeError(text, name=name, obj=owner)


def reject_unknown(call: str, options: Mapping[str, Any], known: Collection[str], advice: Mapping[str, str]) -> None:
    """Raise an error for an unknown keyword argument. ``{call}`` and ``{value}`` in its advice are filled in."""
    for name in sorted(options.keys() - set(known)):
        similar = get_close_matches(name, known, n=1)
        hint = f"did you mean {similar[0]}=?" if similar else f"it takes {', '.join(known) or 'none'}"
        if name in advice:
            hint = advice[name].format(call=call.rpartition(".")[2], value=repr(options[name]))
        problem = f"{call}() got an unexpected keyword argument {name!r}: {hint}"
        raise ParameterTypeError("", options[name], ", ".join(known), problem)


def explains_options(advice: Mapping[str, str]) -> Callable[[Callable[_P, _R]], Callable[_P, _R]]:
    """Decorate a method so that an unknown keyword argument is rejected with advice, by the argument's name."""

    def decorate(method: Callable[_P, _R]) -> Callable[_P, _R]:
        parameters = list(signature(method).parameters.values())[1:]
        known = [it.name for it in parameters if it.kind is not it.VAR_POSITIONAL]

        @wraps(method)
        def call(*arguments: _P.args, **options: _P.kwargs) -> _R:
            if options:
                reject_unknown(method.__name__, options, known, advice)
            return method(*arguments, **options)

        return call

    return decorate
