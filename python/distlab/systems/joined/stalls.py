"""Finds the times in which a request waited at a node although no queue of a pool held it.

A node handles no message while it is paused, or while its processor is busy (``service=`` and ``slow``). It finishes
no work while it is paused or its clock is frozen. All times are in nanoseconds.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ..._support._caveats import Caveat, reported
from ...distributions import _moments_ns
from .names import site_of
from .records import Integers, PoolLogs

if TYPE_CHECKING:
    from .cluster import System

Stall = tuple[int, int, str]
"""A start, an end, and the node at which the request waited."""

_BEGINS = {"pause": "paused", "clock_freeze": "frozen"}
_ENDS = {"resume": "paused", "crash": "paused", "wipe": "paused", "clock_thaw": "frozen"}

_ROUNDING_NS = 1_000
"""A smaller total of waiting times in an interval is a rounding error."""


class Stalls:
    """The pauses, frozen clocks and busy processors of a system's nodes, which have their full names."""

    def __init__(self, system: System, pools: Mapping[str, PoolLogs]) -> None:
        self._system, self._pools, self._now = system, pools, system._world.now
        self._ids = {name: index for index, name in enumerate(system._world.names)}
        self._hosts = {name: system._host_of(name) for name in self._ids}
        self._load = system._world.node_load()
        self._backlogs: dict[str, NDArray[np.float64] | None] = {}
        self._periods: dict[tuple[str, str], list[list[int]]] = {}
        self._delays: list[tuple[int, str | None, str | None, float]] = []  # time, sender, receiver and mean delay
        self._slowed: set[str] | None = set()
        if (log := system._world.fault_log()) is None:
            self._slowed = None
            text = "the breakdown assumes that no node was paused, since this run was saved without its faults"
            reported(None, [Caveat("unknown faults", ("breakdown",), text)])
        for time, fault in log or ():
            if not isinstance(fault, str):
                self._note(time, *next(iter(fault.items())))

    def _note(self, time: int, kind: str, fields: Mapping[str, Any]) -> None:
        if kind == "weather":
            delay = fields["weather"]["delay"]
            self._delays.append((time, fields["from"], fields["to"], _moments_ns(delay)[0] if delay else 0))
        elif kind in _BEGINS or kind in _ENDS:
            periods = self._periods.setdefault((fields["node"], _BEGINS.get(kind) or _ENDS[kind]), [])
            is_open = bool(periods) and periods[-1][1] > self._now
            if kind in _BEGINS and not is_open:
                periods.append([time, self._now + 1])
            elif kind in _ENDS and is_open:
                periods[-1][1] = time
        elif kind.startswith(("slow", "clock")) and self._slowed is not None:
            self._slowed.add(fields["node"])

    def may_be_slowed(self, node: str) -> bool:
        """Return whether a fault may have changed the speed of a node's work."""
        return self._slowed is None or node in self._slowed

    def part_of(self, node: str) -> str:
        """Return the part to blame for a wait at a node. A guest belongs to the part that calls through it."""
        return self._hosts[node].partition(".")[0]

    def halts(self, start: int, end: int, nodes: Sequence[str], states: Sequence[str] = ("paused",)) -> list[Stall]:
        """Return the times from ``start`` to ``end`` in which one of the nodes was in such a state, in order."""
        return sorted(
            (max(first, start), min(last, end), node)
            for node in nodes
            for state in states
            for first, last in self._periods.get((self._hosts[node], state), ())
            if first < end and last > start
        )

    def on_the_way(self, start: int, end: int, route: Sequence[str], *, arrives: bool = True) -> list[Stall]:
        """Return the waits of a message that passed along a route of nodes from ``start`` to ``end``, in order.

        Only the time at which a node handles a message is logged, and not its arrival. So the time beyond the mean
        delay of the network counts as waiting, as far as a receiver had a backlog then. A message that never
        ``arrives`` may have been lost, and has waited only if a backlog was long enough to hold it for that time.
        """
        pauses, arrival = list[Stall](), start
        for sender, receiver in pairwise(route) if self._periods else ():
            arrival += round(self._delay(sender, receiver, start))  # until then it is in flight
            pauses += self.halts(arrival, end, [receiver]) if arrival < end else []
            arrival = max([arrival, *(last for _, last, _ in pauses)])
        if pauses:
            return pauses
        backlogs = [(busy, node) for node in route[1:] if (busy := self._busy(node, start, end))]
        if not backlogs:
            return []
        flight = sum(self._delay(route[hop - 1], route[hop], start) for hop in range(1, len(route)))
        excess, stalls = round(max(end - start - flight, 0)), []
        if not arrives:
            backlogs = [
                (busy, node) for busy, node in backlogs if busy >= 0.95 * excess and self._is_behind(node, start, end)
            ]
        for busy, node in sorted(backlogs, reverse=True):
            wait = min(busy, excess) if arrives else excess
            stalls.append((end - wait, end, node))
            end, excess = end - wait, excess - wait
        return stalls[::-1]

    def _delay(self, sender: str, receiver: str, time: int) -> float:
        """Return the mean delay of a message; 0 for a call at a node, and if the latency was not recorded."""
        sender, receiver = self._hosts[sender], self._hosts[receiver]
        if sender == receiver or (network := self._system._network_delays) is None:
            return 0
        delay, places = network
        if places is not None:
            delay += places["between"][self._region(sender, places["of"])][self._region(receiver, places["of"])]
        latest = {(source, target): extra for at, source, target, extra in self._delays if at <= time}
        links = ((source, target) for source in (None, sender) for target in (None, receiver))
        return min(delay + sum(latest.get(link, 0) for link in links), self._now)

    def _region(self, node: str, regions: Sequence[int]) -> int:
        if (sites := self._system._sites) is None:
            return regions[self._ids[node] % len(regions)]
        return site_of(sites, *node.split(".", 1))

    def _busy(self, node: str, start: int, end: int) -> int:
        """Return an upper bound of the time from ``start`` to ``end`` in which messages waited at a node."""
        if node not in self._backlogs:
            self._backlogs[node] = self._backlog(node)
        if (backlog := self._backlogs[node]) is None or end <= start:
            return 0
        width = self._load["width_ns"]
        bins = np.arange(start // width, min(math.ceil(end / width), len(backlog)), dtype=np.int64)
        overlaps = np.minimum((bins + 1) * width, end) - np.maximum(bins * width, start)
        return round(float(np.minimum(backlog[bins], overlaps).sum()))

    def _is_behind(self, node: str, start: int, end: int) -> bool:
        """Return whether a node held much of what it received from ``start`` to ``end``."""
        width, first, backlog = self._load["width_ns"], self._ids[node] * self._load["bins"], self._backlogs[node]
        bins = slice(start // width, math.ceil(end / width))
        received = self._load["received"][first : first + self._load["bins"]][bins]
        expected = received.sum() * (end - start) / (width * max(len(received), 1))
        # In a pool's own queue, up to half of the messages are responses, which do not wait.
        return backlog is not None and bool(backlog[bins].max(initial=0) / width >= expected / 3)

    def _backlog(self, node: str) -> NDArray[np.float64] | None:
        """Return the total waiting time at a node in each interval, without the logged tries; None if there is none."""
        count, width, first = self._load["bins"], self._load["width_ns"], self._ids[node] * self._load["bins"]
        backlog, edges = self._load["queued_ns"][first : first + count], np.arange(count + 1, dtype=np.int64) * width
        for starts, ends in self._logged(node):
            backlog = backlog - np.diff(_time_since(starts, edges) - _time_since(ends, edges))
        backlog = np.where(backlog > _ROUNDING_NS, backlog, 0)
        return backlog if backlog.any() else None

    def _logged(self, node: str) -> Iterator[tuple[Integers, Integers]]:
        """Yield the starts and ends of the tries that a pool's node has held in its own queue."""
        part, _, name = node.partition(".")
        if (logs := self._pools.get(part)) is not None:
            visits, forwards = logs.visits.rows, logs.forwards.rows
            visits = visits[visits[:, 4] == logs.ids[name]]
            yield visits[:, 1], np.where(visits[:, 3] < 0, self._now, visits[:, 3])
            forwards = forwards[forwards[:, -1] == logs.ids[name]]
            yield forwards[:, 2], forwards[:, 3]


def _time_since(times: Integers, edges: Integers) -> Integers:
    """Return the total time from the earlier of ``times`` to each edge. Integers wrap, so differences stay exact."""
    ordered = np.sort(times)
    earlier = np.searchsorted(ordered, edges)
    return np.asarray(earlier * edges - np.append(0, np.cumsum(ordered))[earlier])
