"""A race-free workload of critical sections, which makes every protocol send messages."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from typing import Any

__all__ = ["STEPS", "critical_sections"]

STEPS = 5
"""The number of operations in a critical section."""


def critical_sections(
    machines: int, rounds: int, variables: Sequence[str], locks: Sequence[str], first: int, rng: random.Random
) -> Iterator[tuple[Any, ...]]:
    """Yield the commands of one critical section per machine and round, interleaved for machines that take turns.

    Variable i is guarded by lock i modulo the number of locks. The written values are distinct, starting at ``first``.
    """

    def section(value: int) -> list[tuple[Any, ...]]:
        index = int(rng.random() * len(variables))
        lock, guarded = locks[index % len(locks)], variables[index % len(locks) :: len(locks)]
        own, other = variables[index], guarded[int(rng.random() * len(guarded))]
        return [("lock", lock), ("read", own), ("write", own, value), ("read", other), ("unlock", lock)]

    for start in range(first, first + rounds * machines, machines):
        for step in zip(*map(section, range(start, start + machines)), strict=True):
            yield from step
