"""The utilization of nodes in any time window, from the bins of their load and their recent busy time."""

from __future__ import annotations

from collections.abc import Mapping

import numpy as np

from .. import units
from .._core import World, nanoseconds
from ..errors import ParameterError
from ..units import Duration

_ROUNDING_NS = 1_000
"""The most by which the end of a window may exceed the present, which a float gives inexactly in a long run."""


def busy_fractions(
    world: World, starts: Mapping[str, int], start: Duration | None, end: Duration | None
) -> dict[str, float]:
    """Return the busy fraction of each node in a window. ``starts`` has the time at which each was added."""
    raw, now = world.node_load(), world.now
    begin, until = _window(raw["since_ns"], now, start, end)
    edges = np.minimum(np.arange(raw["bins"] + 1, dtype=np.float64) * raw["width_ns"], now)
    rows, busy = {name: row for row, name in enumerate(world.names)}, raw["busy_ns"].reshape(-1, raw["bins"])
    fractions = {}
    for name, added in starts.items():
        recent = raw["recent_busy"].get(rows[name], np.zeros(0)).reshape(-1, 2)
        times = np.concatenate([edges, recent[:, 0]])
        remaining = np.concatenate([np.cumsum(busy[rows[name], ::-1])[::-1], [0], recent[:, 1]])
        order, first = np.argsort(times, kind="stable"), max(begin, added)
        before, after = np.interp([first, until], times[order], remaining[order])
        span = until - (first if start is None else begin)
        fractions[name] = float(np.clip(round((before - after) / span, 9), 0, 1)) if first < until else 0.0
    return fractions


def _window(since: int, now: int, start: Duration | None, end: Duration | None) -> tuple[int, int]:
    begin = since if start is None else nanoseconds(start, "start")
    until = now if end is None else nanoseconds(end, "end")
    if not since <= begin < now:
        allowed = f"a time from {units.seconds(since):g} s to before now, {units.seconds(now):g} s"
        problem = None if now else f"{start!r} is not in the run, since the cluster has not run yet. Call run() first"
        raise ParameterError("start", start, allowed, problem)
    if not begin < until <= now + _ROUNDING_NS:
        raise ParameterError("end", end, f"a time after the start, and up to now, {units.seconds(now):g} s")
    return begin, min(until, now)
