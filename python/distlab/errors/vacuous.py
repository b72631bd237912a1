"""The warning for a check that had nothing to check, or a plot that had nothing to draw."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from ._warn import QUIET as QUIET
from ._warn import warn
from .base import DistlabError

__all__ = ["VacuousWarning", "quietly", "warn_vacuous"]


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
def quietly(is_quiet: bool = True) -> Iterator[None]:
    """Suppress the warnings of distlab's own classes in the block. Results still set their attribute ``vacuous``.

    This is for callers that report vacuity themselves, for predicates, which also see the empty history of early
    states, and for calls that the user did not make or has made before. False lifts an outer suppression.
    """
    token = QUIET.set(is_quiet)
    try:
        yield
    finally:
        QUIET.reset(token)


def warn_vacuous(reason: str) -> None:
    """Issue a :class:`VacuousWarning`, attributed to the first caller outside this package."""
    if not QUIET.get():
        warn_at_caller(reason, VacuousWarning)


def warn_at_caller(message: str, category: type[Warning]) -> None:
    """Issue a warning that is attributed to the first caller outside this package."""
    warn(category, message)
