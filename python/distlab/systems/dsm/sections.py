"""A workload of critical sections: it has no data race, and makes every protocol send messages."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from typing import Any

__all__ = ["STEPS", "critical_sections"]

STEPS = 5
"""The number of operations in a critical section."""


def critical_sections(
    machines: int, rounds: int, variables: Sequence[str], locks: Sequence[str], first: int, dice: random.Random
) -> Iterator[tuple[Any, ...]]:
    """Yield the commands of one critical section for each machine and round, for machines that take turns.

    The i-th variable is guarded by lock i, counted round and round. The written values are distinct, from ``first`` on.
    """

    def section(value: int) -> list[tuple[Any, ...]]:
        place = int(dice.random() * len(variables))
        lock, guarded = locks[place % len(locks)], variables[place % len(locks) :: len(locks)]
        own, other = variables[place], guarded[int(dice.random() * len(guarded))]
        return [("lock", lock), ("read", own), ("write", own, value), ("read", other), ("unlock", lock)]

    for start in range(first, first + rounds * machines, machines):
        for step in zip(*map(section, range(start, start + machines)), strict=True):
            yield from step
