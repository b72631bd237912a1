"""Collects the liveness checks of a run that have neither passed nor failed, for the warning of a pass."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

__all__ = ["Doubts", "unchecked_guarantee"]


class Doubts:
    """The inconclusive checks of the run in a ``with`` block, and of its forks."""

    def __init__(self, *, is_repetition: bool = False, seeks_retries: bool = True) -> None:
        self.is_repetition = is_repetition  # whether the run is known to have a valid setup, as in shrinking
        self.seeks_retries = seeks_retries  # whether to look for a request that is retried forever
        self.may_probe, self.has_probed = True, False  # the latter only if probes have run users' code
        self.outages: set[str] = set()  # those that may be correct; one run is enough for a warning
        self.unscored: set[str] = set()  # the same, but a test with seeds reports them at its end, and never fails
        self.refusals: list[bool] = []  # whether each control run both served and refused every kind, as with a leader
        self.expects_refusals = False  # whether those of earlier runs all did
        self.before_check: Callable[[Any], object] = id  # gets the cluster once it has recovered
        self.checked: dict[str, bool] = {}  # whether a check was made, by its warning if no run makes it

    def unreported(self) -> Doubts:
        """Return the doubts of which ``endure`` does not warn in a test with seeds."""
        rest = Doubts()
        rest.unscored = self.unscored
        return rest

    @staticmethod
    def current() -> Doubts:
        """Return those of the present run. They are discarded outside of a block."""
        return _current.get() or Doubts()

    def __enter__(self) -> Doubts:
        self._token = _current.set(self)
        return self

    def __exit__(self, *_error: object) -> None:
        _current.reset(self._token)


_current: ContextVar[Doubts | None] = ContextVar("doubts", default=None)


def unchecked_guarantee(part: str, kind: str) -> str:
    """Return the warning for an entry of ``serves_despite``."""
    return (
        f"serves_despite[{kind!r}]{part and f' of {part}'} was never checked (that needs enough runs of the strategy "
        "'random', a node that fits the selector, and requests that can succeed before and during the fault)"
    )
