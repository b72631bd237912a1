"""Lets a failed assertion end the run where the standard library would keep it in a future, or only print it."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable
from concurrent.futures import Future
from types import ModuleType
from typing import Any

from ...scheduler.incarnation import Incarnation
from ...scheduler.tasks import is_failed_assertion, report_assertion
from ..tools.after_import import after_import
from ..tools.redirect import redirect_attribute

_UNRETRIEVED = "_distlab_unretrieved"


def install() -> None:
    """Install the patch."""

    def set_exception(incarnation: Incarnation, future: Future[Any], exception: BaseException | None) -> None:
        if exception is not None and is_failed_assertion(exception):
            setattr(future, _UNRETRIEVED, True)
            incarnation.report_unless_retrieved(exception, lambda: getattr(future, _UNRETRIEVED))
        real(future, exception)

    real = redirect_attribute(Future, "set_exception", set_exception)
    for name in ("result", "exception"):
        _notice_retrieval(name)
    if hasattr(Future, "_get_snapshot"):  # with which asyncio reads a thread's result, from Python 3.15 on
        _notice_retrieval("_get_snapshot")
    _hide_callback()
    after_import("socketserver", _notice_failed_handlers)


def _notice_retrieval(name: str) -> None:
    def retrieve(_: Incarnation, future: Future[Any], *arguments: Any, **options: Any) -> Any:
        try:
            return real(future, *arguments, **options)
        finally:
            if hasattr(future, _UNRETRIEVED):
                setattr(future, _UNRETRIEVED, False)
            del future  # the exception refers to this frame, which would make a cycle

    real: Callable[..., Any] = redirect_attribute(Future, name, retrieve)


def _hide_callback() -> None:
    """Keep the callback that watches asyncio's futures out of their reprs, which programs log."""
    formats: Any = asyncio.base_futures

    def describe(_: Incarnation, future: Any) -> list[str]:
        callbacks = [entry for entry in future._callbacks or () if entry[0] is not report_assertion]
        parts = [part for part in real(future) if callbacks or not part.startswith("cb=[")]
        return [formats._format_callbacks(callbacks) if part.startswith("cb=[") else part for part in parts]

    real = redirect_attribute(formats, "_future_repr_info", describe)


def _notice_failed_handlers(socketserver: ModuleType) -> None:
    def handle_error(incarnation: Incarnation, /, *arguments: Any, **options: Any) -> None:
        if (error := sys.exception()) is not None and is_failed_assertion(error):
            incarnation.report(error)
        else:
            real(*arguments, **options)

    real = redirect_attribute(socketserver.BaseServer, "handle_error", handle_error)
