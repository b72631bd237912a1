"""The variation ``loop_lag``: an event loop wakes late, so that close events share an iteration.

A real loop rounds its sleep up to a millisecond, waits for a core, and spends time in its callbacks.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..current import running
from .delays import MILLISECOND, Choices, Delays, is_program_running

if TYPE_CHECKING:
    from ..incarnation import Incarnation

__all__ = ["LoopLag"]

BUSY_SHARE = 0.05
"""The probability of a lag between two iterations, as a share of that after a sleep."""

SAME_INSTANT_NS = 1_000
"""Iterations this close had no sleep between them. A drifting clock rounds the end of a lag."""


class LoopLag:
    """Delays the iterations of an incarnation's event loops."""

    def __init__(self, incarnation: Incarnation, delays: Delays, seed: str) -> None:
        self._incarnation, self._delays, self._choices = incarnation, delays, Choices(seed)
        self._probability = self._choices.one_of(0.2, 0.5, 0.9)
        self._longest_ns = self._choices.one_of(1, 2, 5) * MILLISECOND
        self._last_ns = incarnation.now_ns

    def before_iteration(self) -> bool:
        """Lag at random. Returns True if the host's own loop must let the simulator catch up before it iterates."""
        incarnation, thread = self._incarnation, running.thread
        if not is_program_running(incarnation):
            return False
        has_slept = incarnation.now_ns > self._last_ns + SAME_INSTANT_NS
        lags = self._choices.fraction() < self._probability * (1 if has_slept else BUSY_SHARE)
        if lags:
            delay_ns = self._choices.delay_ns(self._longest_ns if has_slept else MILLISECOND)
            if thread is None:
                incarnation.run_ahead(incarnation.now_ns + delay_ns)
            else:
                self._delays.stall(thread, delay_ns)
        self._last_ns = incarnation.now_ns
        return lags and thread is None
