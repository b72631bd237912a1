"""Records the past of a finished run for the player, without executing users' code again."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable, Mapping
from types import ModuleType
from typing import Any

from .._usercode.modules import is_library
from .._usercode.walker import Reached, Reference, references, walk
from ..checkers._trace_gaps import Gap
from ..cluster import Cluster
from ..cluster.nodes.portrait import NodeSummary
from ..units import SECOND
from ._excerpt import Excerpt
from ._recording import Recording, Tables
from ._systems import pool

_DATA_PACKAGES = frozenset({"distlab", "numpy", *sys.stdlib_module_names})

_INPUTS = frozenset({"deliver", "timer", "call", "start", "crash", "pause", "resume", "fault"})
"""The kinds of trace row that begin an event. The others are its effects."""

_STATES = {"start": (True, False), "crash": (False, False), "pause": (True, True), "resume": (True, False)}
"""Whether a node is up, and whether it is paused, after a row of each kind."""


def has_user_code(cluster: Cluster) -> bool:
    """Return whether the cluster's constructor or a later call was given anything but data and distlab's own code."""

    def follow(reached: Reached) -> Iterable[Reference]:
        found = () if issubclass(type(reached.value), type | ModuleType) else references(reached.value)
        return (reference for reference in found if reference[0] not in ("class", "global"))

    def is_foreign(value: Any) -> bool:
        kind = value if issubclass(type(value), type) else type(value)
        if not is_library(kind) or kind.__module__.partition(".")[0] not in _DATA_PACKAGES:
            return True
        return value is not kind and callable(value) and not str(getattr(value, "__module__", "")).startswith("distlab")

    record = cluster._run_record()
    given = walk([record.kind, record.made, record.deeds], follow)
    return cluster._forks_by_replay or any(is_foreign(reached.value) for reached in given)


class TraceRecording(Recording):
    """The messages and faults of a finished run, read from its trace, and then the present state of its nodes.

    Without a complete trace it has only that state. It does not change the cluster, and has no checkpoint until
    :meth:`resume` gives it a fork. It reads the trace up to position ``most``.
    """

    def __init__(self, cluster: Cluster, most: int) -> None:
        self._present_ns, self._most, self._is_resumed = cluster._view.now_ns, most, False
        self._trace = cluster._recorded("the events of the player", "full", accept=Gap.ANY)
        # The view of a pool consists of its queues, which the trace lacks.
        has_past = not self._trace._lacks("full", Gap.ANY) and not pool.is_pool(cluster)
        super().__init__(cluster, Tables(), {}, 0 if has_past else None)
        del self._trace
        self._excerpt, self.seeks_fault = Excerpt(cluster, 0, (), seeks_fault=True), False

    def _take(self, cluster: Cluster) -> None:
        self.cluster, self._driver = cluster, cluster._driver
        if self._is_resumed:
            super()._take(cluster)

    def resume(self, cluster: Cluster) -> None:
        self._is_resumed = True
        self._excerpt = self._excerpt if self._messages else None
        super().resume(cluster)

    @property
    def end_ns(self) -> int:
        return super().end_ns if self._is_resumed else self._present_ns

    @property
    def next_ns(self) -> int | None:
        return super().next_ns if self._is_resumed else None

    def _read_all(self, sent_ns: Mapping[int, int]) -> None:
        if self.position or self.start_ns:
            return super()._read_all(sent_ns)
        columns, names = self._trace.columns, self._driver.names
        self._cuts.append((0, self.tables.cuts.number("[]")))
        for node in set(map(self._number, names)):
            self._add_state(node, "start")
        for time, code, node, peer, label, id in self._trace._tuples("time", "kind", "node", "peer", "label", "id"):
            kind, time_ns = columns["kinds"][code], round(time * SECOND)
            if kind in _INPUTS or not self.position or time_ns > self.times_ns[-1]:
                if self.position >= self._most:
                    self.skipped_ns = self.times_ns[-1]
                    break
                self.position += 1
                self.times_ns.append(time_ns)
            if kind in ("deliver", "drop") and id in self._in_flight:
                self._in_flight[id].due_ns = time_ns
            self._read_row(code, kind, (node, peer), columns["labels"][label], id, time_ns, names)
            if kind in _STATES and self._number(names[node]) == node:
                self._add_state(node, kind)
        return self._jump(self._present_ns)

    def _add_state(self, node: int, kind: str) -> None:
        state = json.loads(self._state(self._driver.names[node], NodeSummary()))
        state["up"], state["paused"] = _STATES[kind]
        self._states.append((self.position, node, self.tables.states.number(json.dumps(state))))
