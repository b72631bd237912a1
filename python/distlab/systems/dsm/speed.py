"""The parallel speedup of a program on a shared memory."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any
from weakref import WeakKeyDictionary

from ... import units
from ..._compat._saved import Savable
from ...errors import ParameterError
from ...units import Duration
from .arrays import Array

__all__ = ["SpeedUp"]

last_arguments: WeakKeyDictionary[Callable[..., Any], tuple[Any, ...]] = WeakKeyDictionary()
"""The arguments with which each function was last started."""


@dataclass(frozen=True)
class SpeedUp(Savable):
    """The time that a program takes on different numbers of machines.

    Attributes
    ----------
    program : str
        The name of the program.
    machines : list of int
        The numbers of machines.
    times : list of float
        The simulated running time for each number of machines, in seconds.
    messages, payload : list of int
        The numbers of messages sent, and the bytes of page data in them.
    alone : float
        The time on one machine.
    """

    program: str
    machines: list[int]
    times: list[float]
    messages: list[int]
    payload: list[int]
    alone: float

    @property
    def speed_ups(self) -> list[float]:
        """The speedup over one machine, for each number of machines."""
        # Equal times give 1, even if both are 0.
        return [1.0 if time == self.alone else self.alone / time if time else math.inf for time in self.times]

    def __getitem__(self, machines: int) -> float:
        """Return the speedup on this number of machines."""
        if machines not in self.machines:
            raise ParameterError("machines", machines, f"one of {self.machines}")
        return self.speed_ups[self.machines.index(machines)]

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the speed-up over the number of machines: :func:`distlab.plot.speed_up`."""
        from ... import plot

        return plot.speed_up(self, ax, **options)

    def __repr__(self) -> str:
        pairs = ", ".join(f"{count}: {it:.2f}" for count, it in zip(self.machines, self.speed_ups, strict=True))
        return f"<SpeedUp of {self.program}: {pairs}>"


def measure(
    kind: Any,
    program: str | Callable[..., Any],
    arguments: tuple[Any, ...],
    nodes: Iterable[int],
    timeout: Duration,
    sizes: Mapping[str, Any],
    options: Mapping[str, Any],
) -> SpeedUp:
    """Run a program on different numbers of machines."""
    if isinstance(nodes, range) and nodes[1_024:]:
        raise ParameterError("nodes", nodes, "numbers from 1 to 1,024")
    counts = [units.count(it, "nodes", most=1_024) for it in units.listed(nodes, "nodes", "numbers")]
    if not counts:
        raise ParameterError("nodes", nodes, "at least one number")
    if callable(program) and not arguments:
        arguments = last_arguments.get(getattr(program, "__func__", program), ())
    runs: dict[int, tuple[Any, ...]] = {}
    for count in dict.fromkeys([1, *counts]):
        dsm = kind(count, **options)
        own = [dsm.array(it.name, it.shape, it.dtype, it.values) if isinstance(it, Array) else it for it in arguments]
        run = dsm.start(program, *own, **sizes)
        if not dsm.run_until(run, timeout) or run.status != "ok":
            raise ParameterError(
                "program", program, f"one that ends within {timeout}", run.reason or "it is still running"
            )
        runs[count] = (run.time, run.messages, run.payload)
    name = program if isinstance(program, str) else program.__name__
    times, messages, payload = ([runs[count][it] for count in counts] for it in range(3))
    return SpeedUp(name, counts, times, messages, payload, runs[1][0])
