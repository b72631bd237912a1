"""The short delays that variations add, and the random streams from which they are drawn."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

from ..current import running

if TYPE_CHECKING:
    from ..incarnation import Alarm, Incarnation
    from ..threads import HostThread

__all__ = ["MILLISECOND", "Choices", "Delays", "is_program_running"]

MILLISECOND = 1_000_000

_T = TypeVar("_T")


class Choices:
    """A random stream. Each choice takes one ``random()``, whose results are the same in all versions of Python."""

    def __init__(self, seed: str) -> None:
        self.fraction = random.Random(seed).random

    def one_of(self, *values: _T) -> _T:
        """Return one of the values."""
        return values[int(self.fraction() * len(values))]

    def delay_ns(self, longest_ns: int) -> int:
        """Return a delay from 2 % to 100 % of the longest. Short ones are more likely."""
        fraction = self.fraction()
        return int(longest_ns * (0.02 + 0.98 * fraction * fraction))


def is_program_running(incarnation: Incarnation) -> bool:
    """Return False in status functions, the collector and code that is being unwound, which must make no choice."""
    return running.incarnation is incarnation and not (
        incarnation.ended or running.collecting or incarnation.readings < 0
    )


class Delays:
    """The pending delays of an incarnation."""

    def __init__(self, incarnation: Incarnation) -> None:
        self._incarnation = incarnation
        self._pending: dict[Alarm, None] = {}

    def after(self, delay_ns: int, action: Callable[[], object]) -> Alarm:
        """Call ``action`` from the scheduler after a delay, or at :meth:`end_all`."""

        def end() -> None:
            alarm.action = None
            del self._pending[alarm]
            action()

        alarm = self._incarnation.at(self._incarnation.now_ns + delay_ns, end)
        self._pending[alarm] = None
        return alarm

    def stall(self, thread: HostThread, delay_ns: int) -> None:
        """Stop the running thread for a time."""
        alarm, began_ns = self.after(delay_ns, thread.wake), self._incarnation.now_ns
        while alarm in self._pending:
            thread.park()
        thread.stalled_ns += self._incarnation.now_ns - began_ns

    def end_all(self) -> bool:
        """End all delays now, for the host's own loop, which cannot block while time passes. Returns False if none."""
        alarms = list(self._pending)
        for alarm in alarms:
            if alarm.action is not None:
                alarm.action()
        return bool(alarms)
