"""Shows one part of a joined world as a world of its own, so that the part's class works unchanged."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..._core import World
from ...cluster.faults.plan import named, renamed
from ...errors import ParameterError, UnknownNode

_OF_NODES = {
    **dict.fromkeys(("is_up", "has_started", "is_paused", "state", "edit", "status", "object", "node_log"), 1),
    **dict.fromkeys(("fire", "arm", "disarm", "complete_write", "pool_log", "pool_routing", "waiting_messages"), 1),
    **dict.fromkeys(("inject", "post", "script_fates"), 2),
}
"""The methods whose first arguments are nodes, and the number of those."""

_SHARED = frozenset(
    {"now", "events", "seed", "manual", "fingerprint", "step", "run_until", "run_events", "run_while", "cancel"}
    | {"deliver", "discard", "duplicate", "settle", "add_lie", "call_out", "violations", "start_nodes"}
    | {"set_trace", "clear_trace", "restate_timeline", "payloads", "missing_states", "client_count"}
)
"""The members that mean the same for a part as for its world."""

_FAULT_CHANGE = 2


class PartWorld:
    """The members of ``World``, in which nodes, operations and workloads are those of one part."""

    def __init__(self, whole: World, index: int, name: str) -> None:
        self._whole: Any = whole
        self._index, self._name, self._prefix = index, name, f"{name}."

    def __getattr__(self, name: str) -> Any:
        if name in _OF_NODES:
            return partial(self._at_nodes, name)
        if name in _SHARED:
            return getattr(self._whole, name)
        raise AttributeError(f"the world of a part has no {name!r}")

    def _at_nodes(self, method: str, *arguments: Any, **options: Any) -> Any:
        count = _OF_NODES[method]
        return getattr(self._whole, method)(*map(self.full_name, arguments[:count]), *arguments[count:], **options)

    # -- names ----------------------------------------------------------------------------------------

    def full_name(self, node: Any) -> str:
        """Return the name in the system of a node, which may be given by that name or by its index too."""
        if self.has_node(node):
            return f"{self._prefix}{node}"
        if self._is_own(node) and self._whole.has_node(node):
            return str(node)
        if isinstance(node, int | np.integer) and 0 <= node < self.node_count:
            return self._prefix + self.names[node]
        raise UnknownNode(node, tuple(self.names))

    def _is_own(self, node: Any) -> bool:
        return isinstance(node, str) and node.startswith(self._prefix)

    def _local(self, node: Any) -> Any:
        return node and node.removeprefix(self._prefix)

    @property
    def names(self) -> list[str]:
        return list(self._whole.part_nodes(self._index)[0])

    @property
    def _ids(self) -> list[int]:
        return list(self._whole.part_nodes(self._index)[1])

    @property
    def node_count(self) -> int:
        return len(self._ids)

    def has_node(self, name: Any) -> bool:
        return isinstance(name, str) and bool(self._whole.has_node(self._prefix + name))

    @property
    def last_node(self) -> Any:
        return self._local(self._whole.last_node)

    def python_nodes(self) -> dict[str, Any]:
        return {self._local(name): node for name, node in self._whole.python_nodes().items() if self._is_own(name)}

    def fingerprint_of(self, nodes: list[str]) -> Any:
        return self._whole.fingerprint_of([self.full_name(node) for node in nodes])

    def fork(self, seed: int | None = None) -> PartWorld:
        return PartWorld(self._whole.fork(seed), self._index, self._name)

    # -- faults and events ----------------------------------------------------------------------------

    def apply(self, fault: Any) -> None:
        self._whole.apply(renamed(fault, self.full_name))

    def set_service(self, rule: Mapping[str, Any]) -> None:
        node = None if rule.get("node") is None else self.full_name(rule["node"])
        self._whole.set_service({**rule, "node": node}, self._index)

    def use_tcp(self, node: str, backlog: int) -> None:
        self._whole.use_tcp(self.full_name(node), backlog)

    def set_free(self, node: str, is_limited: bool) -> None:
        self._whole.set_free(self.full_name(node), is_limited)

    def cuts(self) -> list[tuple[str, ...]]:
        return [tuple(map(self._local, link)) for link in self._whole.cuts() if all(map(self._is_own, link))]

    def pending(self, payload: bool = True, nodes: set[int] | None = None) -> list[dict[str, Any]]:
        ids = self._ids
        rows = self._whole.pending(payload, set(ids) if nodes is None else {ids[node] for node in nodes})
        rows = [row for row in rows if self._is_own(row["dst"]) and self._is_own(row["src"] or row["dst"])]
        return [row | {end: self._local(row[end]) for end in ("src", "dst")} for row in rows]

    # -- operations and workloads ---------------------------------------------------------------------

    def call(self, node: str, call: Any) -> int:
        number: int = self._whole.op_count(self._index)
        self._whole.call(self.full_name(node), call)
        return number

    def op(self, number: int) -> Any:
        row = self._whole.op(number, self._index)
        return row if row["load"] is None else row | {"load": self.load_numbers().index(row["load"])}

    def run_op(self, number: int, deadline_ns: int | None = None) -> Any:
        return self._whole.run_op(number, deadline_ns, self._index)

    def outcomes(self, start: int = 0, *, end: int | None = None, load: int | None = None) -> dict[str, Any]:
        number = None if load is None else self.load_numbers()[load]
        return self._with_local_loads(self._whole.outcomes(start, self._index, end=end, load=number))

    def select_outcomes(self, window: tuple[int, int | None], nodes: Sequence[int] | None = None) -> dict[str, Any]:
        return self._with_local_loads(self._whole.select_outcomes(window, nodes, self._index))

    def history(self, start: int = 0, *, load: int | None = None) -> dict[str, Any]:
        number = None if load is None else self.load_numbers()[load]
        return self._with_local_loads(self._whole.history(start, self._index, load=number))

    def op_count(self) -> int:
        return int(self._whole.op_count(self._index))

    def request_keys(self, numbers: Sequence[int]) -> Any:
        return self._whole.request_keys(numbers, self._index)

    def origins(self) -> Any:
        return self._whole.origins(self._index)

    def _with_local_loads(self, columns: dict[str, Any]) -> dict[str, Any]:
        loads = columns["load"]
        return columns | {"load": np.where(loads < 0, loads, np.searchsorted(self.load_numbers(), loads))}

    def load_numbers(self) -> list[int]:
        """Return the numbers in the system of the part's workloads."""
        return list(np.flatnonzero(np.isin(self._whole.workload_columns()["client"], self._ids)).tolist())

    def add_load(self, data: Mapping[str, Any], *options: Any) -> int:
        self._whole.add_load({**data, "clients": [self.full_name(client) for client in data["clients"]]}, *options)
        return len(self.load_numbers()) - 1

    def workloads(self) -> list[dict[str, Any]]:
        return list(map(self._local_workload, self.load_numbers()))

    def workload(self, load: int) -> dict[str, Any]:
        return self._local_workload(self.load_numbers()[load])

    def _local_workload(self, number: int) -> dict[str, Any]:
        data: dict[str, Any] = self._whole.workload(number)
        return data | {"clients": list(map(self._local, data["clients"]))}

    def workload_count(self) -> int:
        return len(self.load_numbers())

    def workload_columns(self) -> dict[str, Any]:
        numbers = self.load_numbers()
        own = {name: column[numbers] for name, column in self._whole.workload_columns().items()}
        return own | {"client": self._local_ids(own["client"].astype(np.int64))}

    def workload_schedule(self, load: int) -> Any:
        return self._whole.workload_schedule(self.load_numbers()[load])

    def load_columns(self, load: int) -> Any:
        return self._whole.load_columns(self.load_numbers()[load])

    # -- records --------------------------------------------------------------------------------------

    def metrics(self) -> Any:
        """Return the counters of the part's nodes, and of the clients through which other parts call it."""
        if (own := self._whole.metrics(self._index)) is not None:
            return own
        problem = (
            "this system was saved by a version that did not count for each part. Read system.metrics, or repeat its "
            "run with system.again()"
        )
        raise ParameterError("part", self._name, "a part whose counters were recorded", problem)

    def fault_log(self) -> list[tuple[int, Any]] | None:
        if (log := self._whole.fault_log()) is None:
            return None
        faults = self._local_faults({"faults": [fault for _, fault in log], "dropped": 0})
        return [(time_ns, own) for (time_ns, _), own in zip(log, faults, strict=True) if own]

    def clocks(self) -> dict[str, Any]:
        return _select(self._whole.clocks(), self._ids)

    def node_load(self) -> dict[str, Any]:
        load = self._whole.node_load()
        bins = np.arange(load["bins"], dtype=np.int64)
        recent = load["recent_busy"]
        own = {local: recent[node] for local, node in enumerate(self._ids) if node in recent}
        return _select(load, np.add.outer(np.array(self._ids) * len(bins), bins).ravel()) | {"recent_busy": own}

    def past_states(self, *window: int) -> list[Any]:
        return self._own_states(self._whole.past_states(*window))

    def present_states(self) -> list[Any]:
        return self._own_states(self._whole.present_states())

    def _own_states(self, states: list[Any]) -> list[Any]:
        return [(time, self._local(node), *rest) for time, node, *rest in states if self._is_own(node)]

    def _local_ids(self, nodes: NDArray[Any]) -> NDArray[Any]:
        """Return the local ids of nodes, with -1 for none and -2 for those of other parts."""
        table, ids = np.full(self._whole.node_count + 1, -2, nodes.dtype), self._ids
        table[ids], table[-1] = range(len(ids)), -1
        return table[nodes]  # type: ignore[no-any-return]

    def _own_rows(self) -> tuple[dict[str, Any], NDArray[np.bool_]]:
        """Return the system's trace with local ids, and which of its rows are about this part alone."""
        trace = self._whole.trace()
        trace |= {end: self._local_ids(trace[end]) for end in ("node", "peer")}
        is_own, timeline = (trace["node"] >= -1) & (trace["peer"] >= -1), self._whole.timeline()
        rows = timeline["row"][timeline["kind"] == _FAULT_CHANGE].astype(np.int64) - trace["dropped"]
        for row, fault, own in zip(rows.tolist(), timeline["faults"], self._local_faults(timeline), strict=True):
            if fault == "heal" and own is None and 0 <= row < len(is_own):
                is_own[row] = False
        return trace, is_own

    def trace(self, start: int = 0) -> dict[str, Any]:
        trace, is_own = self._own_rows()
        trace = _select(trace, np.flatnonzero(is_own)[start:])
        if (has_op := np.isin(trace["kind"], [trace["kinds"].index(kind) for kind in ("call", "reply")])).any():
            origins = self.origins()
            outside = np.flatnonzero(origins["caller"] < 0)
            trace["id"][has_op] = outside[np.searchsorted(origins["parent"][outside], trace["id"][has_op])]
        return trace | {"nodes": self.names}

    def timeline(self) -> dict[str, Any]:
        timeline, (trace, is_own_row) = self._whole.timeline(), self._own_rows()
        faults, nodes = self._local_faults(timeline), self._local_ids(timeline["node"])
        is_own = nodes >= -1
        is_own[timeline["kind"] == _FAULT_CHANGE] = [fault is not None for fault in faults]
        rows = timeline["row"] - np.searchsorted(np.flatnonzero(~is_own_row) + trace["dropped"], timeline["row"])
        return _select(
            timeline | {"node": np.maximum(nodes, -1), "row": rows, "faults": [*filter(None, faults)]}, is_own
        )

    def _local_faults(self, timeline: Mapping[str, Any]) -> list[Any]:
        """Return the faults of a timeline with local names, and None for those that do nothing to this part."""
        faults, is_cut = list(map(self._local_fault, timeline["faults"])), bool(timeline["dropped"])
        for index, fault in enumerate(faults):
            if fault == "heal":  # it names no node
                faults[index], is_cut = fault if is_cut else None, False
            elif isinstance(fault, Mapping) and not fault.keys().isdisjoint(("partition", "cut", "isolate")):
                is_cut = True
        return faults

    def _local_fault(self, fault: Any) -> Any:
        """Return a fault with local names, or None if it is not within this part."""
        if isinstance(fault, Mapping) and "partition" in fault:
            groups = [own for group in fault["partition"]["groups"] if (own := list(filter(self._is_own, group)))]
            fault = {"partition": {"groups": groups}} if len(groups) > 1 else None
        return renamed(fault, self._local) if fault and all(map(self._is_own, named(fault))) else None


def _select(columns: Mapping[str, Any], rows: Any) -> dict[str, Any]:
    return {name: column[rows] if isinstance(column, np.ndarray) else column for name, column in columns.items()}
