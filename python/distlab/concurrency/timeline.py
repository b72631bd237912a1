"""The scheduling timeline of a run of goroutines, as NumPy columns."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._compat._saved import Savable
from .._core import GoRun
from ..units import SECOND

__all__ = ["Timeline"]


@dataclass(frozen=True, repr=False, eq=False)
class Timeline(Savable):
    """The intervals in which each goroutine ran on a processor, and each thread on a core.

    A turn is an interval in which one goroutine runs on a processor without interruption. The first 100,000 turns are
    kept.

    Attributes
    ----------
    goroutine, processor, thread : numpy.ndarray of uint32
        The numbers of the goroutine, processor and thread of each turn.
    start, end : numpy.ndarray of float64
        The start and end of each turn, in seconds of simulated time.
    first, last : numpy.ndarray of uint64
        The values of a logical clock at the start and end of each turn. They order turns that took no simulated time.
        In a replay they count the steps.
    why : numpy.ndarray of str
        The reason why the turn ended: the goroutine returned (``"ended"``), blocked (``"waits"``), slept or waited for
        the network (``"sleeps"``), ``"yielded"``, was ``"preempted"``, made a system call (``"calls"``), or is still
        running (``"runs"``); the program ``"exited"``; or a replay switched to another goroutine (``"stepped"``).
    line : numpy.ndarray of uint32
        The goroutine's source line at the end of the turn.
    cores : dict of str to numpy.ndarray
        If the threads share cores, their time slices as the columns ``core, thread, start, end``. Thread -1 belongs to
        another process.
    functions : dict of int to str
        The entry function of each goroutine, by its number.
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
        """Plot the timeline: :func:`distlab.plot.goroutines`."""
        from .. import plot

        return plot.goroutines(self, ax, **options)

    def __repr__(self) -> str:
        return f"<Timeline of {len(self):,} turns of {len(np.unique(self.goroutine)):,} goroutines>"
