"""The warning for a check that had nothing to check, or a plot that had nothing to draw."""

from __future__ import annotations

import sys
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from types import FrameType

from .base import DistlabError

__all__ = ["VacuousWarning", "quietly", "warn_vacuous"]

QUIET = ContextVar("quiet", default=False)
_ISSUED: ContextVar[set[str] | None] = ContextVar("issued", default=None)
_OWN_FRAMES = ("distlab", "contextlib")  # a context manager that decorates a function adds a frame


class VacuousWarning(DistlabError, RuntimeWarning):
    """A check found no error because it had nothing to check: no fault, no request, no result or no state.

    The result gives the same reason in its attribute ``vacuous``. To make such checks fail, turn the warning into an
    error: ``warnings.simplefilter("error", dl.VacuousWarning)``.

    A plot that has nothing to draw issues this warning too, and writes the reason on its axes.

    Examples
    --------
    >>> import distlab as dl
    >>> issubclass(dl.VacuousWarning, RuntimeWarning)
    True
    """

    __module__ = "distlab"


@contextmanager
def quietly() -> Iterator[None]:
    """Suppress the warnings of distlab's own classes in the block. Results still set their attribute ``vacuous``.

    This is for callers that report vacuity themselves, for predicates, which also see the empty history of early
    states, and for calls that the user did not make or has made before.
    """
    token = QUIET.set(True)
    try:
        yield
    finally:
        QUIET.reset(token)


@contextmanager
def without_repeats() -> Iterator[None]:
    """Issue each warning at most once in a block, or a decorated function, that creates many similar clusters."""
    token = _ISSUED.set(set())
    try:
        yield
    finally:
        _ISSUED.reset(token)


def warn_vacuous(reason: str) -> None:
    """Issue a :class:`VacuousWarning`, attributed to the first caller outside this package."""
    if not QUIET.get():
        warn_at_caller(reason, VacuousWarning)


def warn_at_caller(message: str, category: type[Warning]) -> None:
    """Issue a warning that is attributed to the first caller outside this package."""
    if (issued := _ISSUED.get()) is not None:
        if message in issued:
            return
        issued.add(message)
    level = 1
    frame: FrameType | None = sys._getframe()
    while frame is not None and str(frame.f_globals.get("__name__")).partition(".")[0] in _OWN_FRAMES:
        level, frame = level + 1, frame.f_back
    warnings.warn(message, category, stacklevel=level)
