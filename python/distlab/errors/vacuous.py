"""The warning for a check that had nothing to check, or a plot that had nothing to draw."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from ._warn import QUIET as QUIET
from .base import DistlabError

__all__ = ["VacuousWarning", "quietly"]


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
