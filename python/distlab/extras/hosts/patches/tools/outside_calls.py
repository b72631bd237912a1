"""Makes a function of the process, such as a tool's callback, run as outside code even if a host calls it."""

from __future__ import annotations

from types import FunctionType
from typing import Any

from ...scheduler.current import outside_hosts
from .python_functions import redirect_function

__all__ = ["run_outside"]


def run_outside(owner: object, names: str) -> None:
    """Change functions of a module or class in place. ``names`` are separated by spaces; a missing one is skipped."""
    for name in names.split():
        if isinstance(function := getattr(owner, name, None), FunctionType):
            _redirect(function)


def _redirect(function: FunctionType) -> None:
    def call(_: object, /, *arguments: Any, **options: Any) -> Any:
        with outside_hosts():
            return real(*arguments, **options)

    real = redirect_function(function, call)
