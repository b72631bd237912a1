"""Which goroutine ran when and where, as columns."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._core import GoRun
from .._saved import Savable
from ..units import SECOND

__all__ = ["Timeline"]


@dataclass(frozen=True, repr=False, eq=False)
class Timeline(Savable):
    """When each goroutine ran on which processor, and each thread on which core.

    A turn is a time during which one goroutine runs on a processor without a break. The first 100,000 turns are kept.

    Attributes
    ----------
    goroutine, processor, thread : numpy.ndarray of uint32
        The numbers of the goroutine, processor and thread of each turn.
    start, end : numpy.ndarray of float64
        When each turn began and ended, in seconds of simulated time.
    first, last : numpy.ndarray of uint64
        How many turns had begun or ended before this one began, and before it ended: they order turns that took no
        time. In a replay they count its steps.
    why : numpy.ndarray of str
        Why the turn ended: the goroutine ``"ended"``, ``"waits"`` for another one, ``"sleeps"`` or waits for the
        network, ``"yielded"``, was ``"preempted"``, ``"calls"`` the system, or still ``"runs"``; the program
        ``"exited"``; or, in a replay, the next step was another goroutine's (``"stepped"``).
    line : numpy.ndarray of uint32
        The line at which the goroutine was when the turn ended.
    cores : dict of str to numpy.ndarray
        If the threads share cores: which thread ran on which core when, as columns ``core, thread, start, end``. Thread
        -1 belongs to another process.
    functions : dict of int to str
        The function with which each goroutine was started, by its number.
    """

    goroutine: NDArray[np.uint32]
    processor: NDArray[np.uint32]
    thread: NDArray[np.uint32]
    start: NDArray[np.float64]
    end: NDArray[np.float64]
    first: NDArray[np.uint64]
    last: NDArray[np.uint64]
    why: NDArray[np.str_]
    line: NDArray[np.uint32]
    cores: dict[str, NDArray[Any]]
    functions: dict[int, str]

    @classmethod
    def _of(cls, run: GoRun) -> Timeline:
        (processor, thread, goroutine, line), (start, end, first, last), why = run.turns()
        core, on, since, until = run.slices()
        cores = {"core": core, "thread": on, "start": since / SECOND, "end": until / SECOND} if len(core) else {}
        functions = {at + 1: name for at, (_, name) in enumerate(run.births())}
        times = (start / SECOND, end / SECOND, first, last)
        return cls(goroutine, processor, thread, *times, np.array(why, dtype=np.str_), line, cores, functions)

    def __len__(self) -> int:
        return len(self.goroutine)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot which goroutine ran where and when: :func:`distlab.plot.goroutines`."""
        from .. import plot

        return plot.goroutines(self, ax, **options)

    def __repr__(self) -> str:
        return f"<Timeline of {len(self):,} turns of {len(np.unique(self.goroutine)):,} goroutines>"
