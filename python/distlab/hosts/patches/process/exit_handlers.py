"""Replaces ``atexit.register``. A host's handlers are accepted and never called, because a host ends only by a crash.

Otherwise they would run when the real process exits, outside of any host and with real sockets. A shared module that
is first imported on a host belongs to the outside too, so the handlers that it registers meanwhile are kept.
"""

from __future__ import annotations

import atexit
from collections.abc import Callable
from typing import Any

from ..tools.redirect import redirect_builtin


def install() -> None:
    """Install the patch."""

    def register(_: object, function: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        if not callable(function):
            return real(function, *arguments, **options)
        return function

    real = redirect_builtin(atexit.register, register)
