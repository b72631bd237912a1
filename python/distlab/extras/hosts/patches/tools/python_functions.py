"""Redirects a function that is written in Python, also for the names that were bound to it earlier."""

from __future__ import annotations

from collections.abc import Callable
from functools import update_wrapper
from types import FunctionType
from typing import Any

from ...scheduler.current import running

__all__ = ["redirect_function"]


def _forward(*arguments: Any, **options: Any) -> Any:
    target: Any = "target"  # this constant is replaced
    return target(*arguments, **options)


def redirect_function(
    function: Any, simulated: Callable[..., Any], *, during_imports: bool = False
) -> Callable[..., Any]:
    """Replace the code of a function, and return a copy of the original.

    On a host, ``simulated`` gets the incarnation and the call's arguments. With ``during_imports``, it is also called
    while a shared module is imported for a host.
    """
    real = FunctionType(function.__code__, function.__globals__, None, function.__defaults__, function.__closure__)
    real.__kwdefaults__, state = function.__kwdefaults__, running
    update_wrapper(real, function).__dict__.pop("__wrapped__")

    def switch(*arguments: Any, **options: Any) -> Any:
        incarnation = (state.incarnation or state.importer) if during_imports else state.incarnation
        return real(*arguments, **options) if incarnation is None else simulated(incarnation, *arguments, **options)

    code, original = _forward.__code__, function.__code__
    constants = tuple(switch if it == "target" else it for it in code.co_consts)
    function.__code__ = code.replace(co_consts=constants, co_name=original.co_name, co_freevars=original.co_freevars)
    function.__wrapped__ = real
    return real
