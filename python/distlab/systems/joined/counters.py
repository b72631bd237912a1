"""The counters of one part. The simulator counts for the whole system, so they are taken from its other records."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from ...errors.assumption import warn_assumption

if TYPE_CHECKING:
    from .part import Part

_OF_NODES = {"sent": "sent", "delivered": "received", "bytes": "bytes_sent"}
"""The counters that ``node_load`` has for each node, with their names there."""

_OF_THE_TRACE = {"notes": "note", "kinds": "send"}
"""The counters by label, with the kinds of their rows in the trace."""


class PartMetrics(dict[str, Any]):
    """Counters that warn when one is read that includes other parts."""

    def __init__(self, counters: dict[str, Any], shared: set[str], warn: Callable[[str], None]) -> None:
        super().__init__(counters)
        self._shared, self._warn = shared, warn

    def __getitem__(self, name: str) -> Any:
        if name in self._shared:
            self._warn(name)
        return super().__getitem__(name)

    def get(self, name: str, default: Any = None) -> Any:
        return self[name] if name in self else default  # noqa: SIM401 - that is this method

    def __repr__(self) -> str:
        remark = f"  # of the whole system: {', '.join(sorted(self._shared))}" if self._shared else ""
        return super().__repr__() + remark

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


def metrics_of(part: Part) -> dict[str, Any]:
    """Return the part's own counters where the run has recorded them, and otherwise those of the system."""
    system, world = part._system, part._world
    whole, load = system.metrics, world.node_load()
    own: dict[str, Any] = {name: int(load[column].sum()) for name, column in _OF_NODES.items()}
    replied_ns = world.outcomes()["replied_ns"]
    own |= {"calls": len(replied_ns), "replies": int((replied_ns >= 0).sum())}
    trace = system._world.trace()
    for name, kind in _OF_THE_TRACE.items():
        rows = trace["kind"] == trace["kinds"].index(kind)
        if whole[name] and rows.sum() == sum(whole[name].values()):  # otherwise rows were off or dropped
            labels = Counter(trace["label"][rows & np.isin(trace["node"], world._ids)].tolist())
            own[name] = dict(sorted((trace["labels"][label], count) for label, count in labels.items()))
    shared = {name for name in whole if whole[name] and name not in own and len(system.parts) > 1}
    return PartMetrics(whole | own, shared, partial(_warn, part))


def _warn(part: Part, name: str) -> None:
    advice = (
        'Create the system with trace="full", and a trace_rows limit that keeps all rows, for the part\'s own count'
        if name in _OF_THE_TRACE
        else 'Read it from system.metrics, or count the rows of the part\'s trace with trace="full"'
    )
    message = f"metrics[{name!r}] of {part._part_name!r} counts all parts of the system. {advice}"
    part._warn_once(f"metrics {name}", warn_assumption, message)
