"""The servers of a pool over time: how many its balancers use, how many run, and the faults that are commands."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._support._tables import counted
from ..common._records import Floats
from ..runs._run import DOWN, UNRECORDED, Episode, Run

if TYPE_CHECKING:
    from ...systems.joined import System
    from ...systems.joined.records import PoolLogs

STATES = ("in use", "unhealthy", "ejected", "no balancer")


class ServerCounts:
    """The numbers of a pool's servers that are not drained. They change only at ``times``, in seconds from 0."""

    def __init__(self, logs: PoolLogs, run: Run) -> None:
        self._logs, self._run = logs, run
        self._prefix = f"{logs.pool._part_name}." if logs.pool._part_name else ""
        views = {balancer: self._view(balancer) for balancer in logs.pool.balancers}
        faults = [span.start for node in logs.pool.nodes for span in run.spans.get(self._prefix + node, ())]
        self.times = times = np.unique(np.concatenate([faults, *(view[:, 0] for view in views.values())]))
        counts = np.array([view[np.searchsorted(view[:, 0], times, "right") - 1, 1:] for view in views.values()])
        is_up = np.array([~self._is_down(balancer) for balancer in views])
        weights = np.where(is_up.any(axis=0), is_up, 1)[:, :, None]
        members, unhealthy, ejected = ((weights * counts).sum(axis=0) / weights.sum(axis=0)).T
        has_balancer = is_up.any(axis=0)
        seen = np.array([members - unhealthy - ejected, unhealthy, ejected]) * has_balancer
        self.by_state: Floats = np.vstack([seen, members * ~has_balancer])
        """A row for each of ``STATES``: the mean of the views of the running balancers."""
        self.running: Floats = np.maximum(members - sum(map(self._is_lost, logs.pool.servers)), 0)

    def _view(self, balancer: str) -> Floats:
        """Return rows of a time, and the members, unhealthy and ejected servers that a balancer has from then on."""
        rows = self._logs.pool._rows(balancer, "sizes") / [units.SECOND, 1, 1, 1]
        if len(rows) and not rows[0, 0]:
            return np.asarray(rows)
        # The start of its log was wiped, or was not recorded.
        members = rows[0, 1] if len(rows) else sum(map(bool, self._logs.settings.weights.values()))
        return np.vstack([[0, members, 0, 0], rows])

    def _is_down(self, node: str) -> NDArray[np.bool_]:
        is_down = np.zeros(len(self.times), np.bool_)
        for span in (span for span in self._run.spans.get(self._prefix + node, ()) if span.state == DOWN):
            is_down[slice(*np.searchsorted(self.times, [span.start, span.end]))] = True
        return is_down

    def _is_lost(self, server: str) -> NDArray[np.bool_]:
        """Return a mask of the times at which a server is down and not drained."""
        if (is_down := self._is_down(server)).any():
            changes = [op for op in self._logs.commands if (op["kind"], op["key"]) == ("configure", server)]
            weights = np.array(
                [bool(changes) or self._logs.settings.weights[server], *(op["argument"] for op in changes)]
            )
            times = [units.seconds(op["called_ns"]) for op in changes]
            is_down &= weights[np.searchsorted(times, self.times, "right")] > 0
        return is_down


def commanded_faults(logs: PoolLogs, run: Run) -> list[Episode]:
    """Return the episodes of ``flush_cache`` and ``fail_fast``, which the simulator's log of faults lacks."""
    prefix = f"{logs.pool._part_name}." if logs.pool._part_name else ""
    episodes, changed = [], dict[str, float]()
    for op in reversed(logs.commands):
        start, node = units.seconds(op["called_ns"]), prefix + op["node"]
        if op["kind"] == "set_cache" and not op["argument"]:
            episodes.append(Episode(start, start, (node,), UNRECORDED, "flushed"))
        elif op["kind"] == "set_errors":
            crashes = (span.start for span in run.spans.get(node, ()) if span.state == DOWN and span.start >= start)
            end, changed[node] = min([changed.get(node, math.inf), *crashes]), start
            episodes += [Episode(start, end, (node,), UNRECORDED, "fails fast")] if op["argument"] else []
    return episodes[::-1]


def moves_of(system: System) -> list[Episode]:
    """Return the episodes of ``reshard``: one for the pool, and one for each group that joins or leaves."""
    episodes = []
    for pool in dict.fromkeys(system._resharded.values()):
        for move in system[pool]._moves():
            words = {pool: "moves keys" if move.keys is None else f"moves {counted(move.keys, 'key')}"}
            words |= dict.fromkeys(move.joining, "joins") | dict.fromkeys(move.leaving, "leaves")
            episodes += [Episode(move.start, move.end, (part,), UNRECORDED, text) for part, text in words.items()]
    return episodes
