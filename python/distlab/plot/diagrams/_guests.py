"""Shows the events of a system's guests, the clients through which its nodes call other parts, at their hosts."""

from __future__ import annotations

from collections.abc import Collection
from copy import copy
from typing import Any

import numpy as np

from ...cluster.timeline import timeline_of
from ..common._records import NO_NODE


def at_hosts(trace: Any, nodes: Any) -> tuple[Any, Any]:
    """Return the trace to draw, with the same rows, and its lanes. In ``nodes``, a part stands for its nodes.

    A guest keeps its own lane if ``nodes`` names it.
    """
    timeline = timeline_of(trace)
    if "hosts" not in timeline or isinstance(nodes, str) or not isinstance(nodes, Collection | None):
        return trace, nodes
    lanes = timeline["lanes"]
    if nodes is not None:
        lanes = [node for name in nodes for node in [own for own in lanes if own.partition(".")[0] == name] or [name]]
    ids, shown = {name: index for index, name in enumerate(trace.columns["names"])}, set(map(str, lanes))
    hosts = [ids[name if name in shown else timeline["hosts"].get(name, name)] for name in ids]
    table, moved = np.array([*hosts, NO_NODE], np.uint32), copy(trace)
    moved.columns.update({end: table[np.minimum(trace.columns[end], len(ids))] for end in ("node", "peer")})
    return moved, lanes
