"""Replaces ``atexit.register``. A host's handlers are accepted and never called, because a host ends only by a crash.

Otherwise they would run when the real process exits, outside of any host and with real sockets and files. The same
holds for ``weakref.finalize``. A shared module that is first imported on a host belongs to the outside too, so the
handlers that it registers meanwhile are kept.
"""

from __future__ import annotations

import atexit
import weakref
from collections.abc import Callable
from typing import Any

from ..tools.redirect import redirect_attribute, redirect_builtin


def install() -> None:
    """Install the patch."""

    def register(_: object, function: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        if not callable(function):
            return real(function, *arguments, **options)
        return function

    def create_finalizer(_: object, finalizer: Any, /, *arguments: Any, **options: Any) -> None:
        real_create(finalizer, *arguments, **options)
        finalizer.atexit = False

    real = redirect_builtin(atexit.register, register)
    real_create = redirect_attribute(weakref.finalize, "__init__", create_finalizer)
