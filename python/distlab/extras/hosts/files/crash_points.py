"""Crashes hosts at file operations: at those that a plan names, or at those that a search draws.

The native disks watch for one crash point at a time. A search and the replay of its plan take the same path from
there, so their runs are identical. A crash point that is late never has more hosts down than the plan has at its time.
"""

from __future__ import annotations

import random
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from .... import units
from ....cluster.faults.crash_points import CRASH_DELAY_NS, CRASH_FIELDS, CrashSearch, is_crash_point
from ....cluster.faults.groups import STOPS
from ....cluster.faults.plan import Plan, _from_core, _ns
from ....errors import ParameterError
from ..clock import NEVER

if TYPE_CHECKING:
    from ..host import Host

__all__ = ["CrashPoints"]

MIN_DOWNTIME_NS = CRASH_DELAY_NS + 1
"""The least time from an operation to the restart."""

PROBABILITIES = ((0.3, 0.0), (0.3, 0.0), (0.1, 0.2), (0.3, 0.5), (0.5, 1.0), (1.0, 2.0))
"""The probability of a crash at a new kind of operation, and the most that each crash adds to it. The n-th operation of
a kind gets an n-th. A run draws one pair, so it either waits for rare operations or crashes often."""

RECOVERY_SHARE, RECOVERY_LENGTHS = 0.4, (4, 10, 10, 30, 200)
"""The share of crashes after which the next hits the recovery, and the numbers of operations that this may have.
Rarity cannot select those, since a recovery often repeats the usual operations."""


class Point(NamedTuple):
    """The fields of a crash, its earliest or actual time, and the time to its restart if it has one."""

    fields: Mapping[str, Any]
    time_ns: int
    downtime_ns: int | None


class CrashPoints:
    """The crash points of a cluster."""

    def __init__(self, hosts: Mapping[str, Host]) -> None:
        self._hosts = hosts
        self.reached: list[Point] = []
        self.waiting: deque[Point] = deque()
        self._stops: list[tuple[int, int]] = []  # the times at which other faults stop a host, and are repaired
        self._windows: list[tuple[int, int]] = []  # the first and last times at which the next operation may be
        self._free_ns, self._until_ns = 0, NEVER  # the last restart, and the repair of all faults
        self._search: CrashSearch | None = None
        self._rng, self._probability, self._longest_rest_ns = random.Random(0), PROBABILITIES[0], 0

    # -- plans ----------------------------------------------------------------------------------------

    def split(self, entries: Sequence[tuple[int, Any]]) -> tuple[list[tuple[int, Any]], list[Point]]:
        """Return the entries that the simulator schedules, and the crash points."""
        entries = sorted(entries, key=lambda entry: entry[0])
        plan, points, taken = _from_core(entries), [], set()
        for first, last in plan._pairs():
            if is_crash_point(fault := plan[first][1]):
                fields, time_ns = fault["crash"], entries[first][0]
                if fields["node"] not in self._hosts:
                    raise ParameterError("crash.node", fields["node"], "the name of a host, together with 'before'")
                if fields.get("torn") and not fields.get("lose_unsynced", True):
                    raise ParameterError("crash.torn", True, "false if lose_unsynced is false, since no write is lost")
                points.append(Point(fields, time_ns, None if last is None else entries[last][0] - time_ns))
                taken |= {first, last}
        return [entry for index, entry in enumerate(entries) if index not in taken], points

    def follow(self, points: Sequence[Point], others: Sequence[tuple[int, Any]], until_ns: int = NEVER) -> None:
        """Wait for the crash points of a plan, whose other entries are scheduled."""
        self.waiting = deque(sorted([*self.waiting, *points], key=lambda point: point.time_ns))
        self._search = None
        self._begin(_from_core(others), until_ns)

    def search(self, search: CrashSearch, others: Plan, seed: int, now_ns: int) -> None:
        """Draw crash points from now on, at times when the other faults have no host down."""
        self._search, self._rng = search, random.Random(f"crash points {seed}")
        self._probability, self._longest_rest_ns = self._one_of(PROBABILITIES), (search.until_ns - now_ns) // 8
        self._free_ns = max(self._free_ns, now_ns)
        self._begin(others, search.until_ns)

    def _begin(self, others: Plan, until_ns: int) -> None:
        stops = [(begin, end) for begin, end, fault in others.episodes if any(kind in fault for kind in STOPS)]
        self._stops = sorted([*self._stops, *((_ns(begin), _ns(min(end, NEVER / 1e9))) for begin, end in stops)])
        self._until_ns = until_ns
        self._arm()

    def entries(self, start: int = 0) -> Iterator[tuple[float, Any]]:
        """Yield the crash points that were reached, from an index on, as the entries of a plan."""
        for fields, time_ns, downtime_ns in self.reached[start:]:
            yield units.seconds(time_ns), {"crash": dict(fields)}
            if downtime_ns is not None:
                yield units.seconds(time_ns + downtime_ns), {"recover": {"node": fields["node"]}}

    def as_executed(self, plan: Plan) -> Plan:
        """Return the plan of a run with its crash points at their actual times, without those that never came."""
        if not any(is_crash_point(fault) for _, fault in plan):
            return plan
        parts = [part for part in plan._as_parts() if part.step or not is_crash_point(part.faults[0][1][1])]
        return plan._only(parts) + list(self.entries())

    # -- running --------------------------------------------------------------------------------------

    def _arm(self) -> None:
        """Tell the disks which operation to stop at next."""
        for host in self._hosts.values():
            host.disk.native.stop_at([], "", "", 0)
        if self.waiting:
            fields, time_ns, _ = self.waiting[0]
            stops = [(begin, end) for begin, end in self._stops if not begin <= time_ns < end]
            self._windows = list(self._gaps(stops, max(time_ns, self._free_ns)))
            disk = self._hosts[fields["node"]].disk.native
            disk.stop_at(self._windows, fields["before"], fields.get("after", ""), fields.get("skip", 0))
        elif self._search is not None:
            self._arm_at_random(self._search)

    def _arm_at_random(self, search: CrashSearch) -> None:
        rng, (first, growth) = self._rng, self._probability
        self._windows = list(self._gaps(self._stops, self._free_ns))
        rest_ns = int(max(rng.uniform(-0.4, 1), 0) * self._longest_rest_ns)  # so that the programs make progress
        after_rest = list(self._gaps(self._stops, self._free_ns + rest_ns))
        probability = first + growth * len(self.reached) * rng.random()
        for name in search.hazards:
            self._hosts[name].disk.native.stop_at_random(after_rest, probability, rng.getrandbits(64))
        if (
            self.reached
            and (last := self.reached[-1].fields["node"]) in search.hazards
            and rng.random() < RECOVERY_SHARE
        ):
            skip = int(rng.random() * self._one_of(RECOVERY_LENGTHS))
            self._hosts[last].disk.native.stop_at(self._windows, "", "", skip)

    def _gaps(self, stops: Sequence[tuple[int, int]], first_ns: int) -> Iterator[tuple[int, int]]:
        for begin_ns, end_ns in (*stops, (NEVER, NEVER)):
            if first_ns <= (last_ns := min(begin_ns, self._until_ns) - MIN_DOWNTIME_NS - 1):
                yield first_ns, last_ns
            first_ns = max(first_ns, end_ns)

    def on_stop(self, host: str, time_ns: int, before: str, after: str, skip: int) -> Point:
        """Record that a host has stopped at the awaited operation, and return its crash."""
        if self.waiting:
            fields, _, downtime_ns = self.waiting.popleft()
            fields = {**fields, "before": before} | ({"after": after} if after else {})
        else:
            fields, downtime_ns = self._draw(host, {"after": after, "before": before, "skip": skip})
        if downtime_ns is not None:
            last_ns = next(last_ns for _, last_ns in self._windows if time_ns <= last_ns)
            downtime_ns = min(max(downtime_ns, MIN_DOWNTIME_NS), last_ns + MIN_DOWNTIME_NS - time_ns)
        self.reached.append(Point(fields, time_ns, downtime_ns))
        self._free_ns = time_ns + (downtime_ns or MIN_DOWNTIME_NS)
        self._arm()
        return self.reached[-1]

    def _draw(self, host: str, place: Mapping[str, Any]) -> tuple[dict[str, Any], int]:
        """Return the fields and the downtime of a crash. A torn one has the most outcomes, so it counts twice."""
        assert self._search is not None
        hazards = self._search.hazards[host]
        hazard = self._one_of([*hazards, *{"torn_crash"}.intersection(hazards)])
        fields = {"node": host, **CRASH_FIELDS[hazard], **{name: value for name, value in place.items() if value}}
        fields |= {"seed": self._rng.getrandbits(16)} if hazard == "torn_crash" else {}
        short_ns = int(min(self._longest_rest_ns, units.SECOND) * 1000 ** -self._rng.random())
        return fields, self._one_of(self._search.downtimes_ns or [short_ns])

    def _one_of(self, values: Sequence[Any]) -> Any:
        return values[int(self._rng.random() * len(values))]  # unlike choice(), stable across Python versions
