"""The commands of workloads: plain accesses, or race-free critical sections that make every protocol send messages."""

from __future__ import annotations

import math
import random
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from ... import units
from ...cluster.workloads.workload import Workload
from ...errors import ParameterError
from ...traffic.polyline import Polyline
from ...traffic.rates import Curve
from ...traffic.trace import RequestTrace

__all__ = ["STEPS", "accesses", "critical_sections", "in_whole_rounds"]

STEPS = 5
"""The number of operations in a critical section."""


def accesses(
    trace: RequestTrace | None, variables: Sequence[str], reads: float, count: int, first: int, rng: random.Random
) -> tuple[list[tuple[Any, ...]], RequestTrace | None]:
    """Return reads and writes, and the trace without the keys and kinds that went into them.

    There is one command for each recorded request, or else ``count``. The written values start at ``first``.
    """
    keys, kinds = None, None
    if trace is not None:
        if unknown := sorted(set(trace._distinct("keys")) - set(variables)):
            raise ParameterError("trace.keys", unknown[0], f"names of variables: {', '.join(map(str, variables[:10]))}")
        keys, kinds = trace.keys, trace._with_kinds({"read": "read", "update": "update"}, "shared memory").kinds
        trace = trace.without("keys", "kinds")
    commands: list[tuple[Any, ...]] = []
    for row in range(len(keys or kinds or range(count))):
        is_read = kinds[row] == "read" if kinds else rng.random() < reads
        variable = keys[row] if keys else rng.choice(variables)
        commands.append(("read", variable) if is_read else ("write", variable, first + row))
    return commands, trace


def in_whole_rounds(workload: Workload, now: int) -> tuple[Workload, int]:
    """Return a workload that goes on until every machine has left its last section, and its number of rounds."""
    (data, line), trace = workload._data(now), workload.trace
    span = data["until"] - max(data["from"], now) if "until" in data else math.inf
    if trace is not None:
        trace._refuse(("keys", "kinds", "clients"), "locked=True generates its own sections")
        operations = float(np.count_nonzero(trace._nanoseconds < span))
    elif line is not None:
        span = min(span, line.end or math.inf)
        operations = float(line.expected(span)) if 0 < span < math.inf else span
    elif workload.rate is not None:
        operations = span / units.SECOND * units.rate(workload.rate, "rate")
    else:
        raise ParameterError("rate", None, "operations per second, with locked=True")
    if not 0 < (operations := min(operations, data.get("limit", math.inf))) < 2**62:
        raise ParameterError("until", workload.until, "a time after the start, or a limit, with locked=True")
    rounds = math.ceil(operations / (STEPS * len(workload.clients)))
    changes: dict[str, Any] = {"until": None, "limit": rounds * STEPS * len(workload.clients)}
    if trace is not None:
        times = trace._nanoseconds[: int(operations)]
        further = np.arange(1, changes["limit"] - len(times) + 1, dtype=np.int64)
        rest = times[-1] + max(times[-1] // len(times), 1) * further
        changes["trace"] = RequestTrace(np.concatenate([times, rest]), unit="ns", origin=0, spread=False)
    elif line is not None and not line.repeats and span < math.inf:
        changes["rate"] = _continued(line, int(span))
    return replace(workload, **changes), rounds


def _continued(line: Polyline, end: int) -> Curve:
    """Return a rate that follows a line up to ``end``, and then stays at its peak."""
    cut = line.cut(end)
    points = dict.fromkeys([*zip(cut.times, cut.rates, strict=True), (end, max(cut.rates))])
    return Curve([(f"{time}ns", rate) for time, rate in points])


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
