"""Gives the history of a system or a pool what the parts behind it hold without its requests."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING, Any

import numpy as np

from ...checkers._history_sources import accessed_keys
from .graph import OUTSIDE, reachable

if TYPE_CHECKING:
    from ...checkers.history import History
    from .cluster import System


def with_initial_state(system: System, history: History, front: str, entries: Collection[str] = ()) -> History:
    """Set the initial values of a history, or the reason why they are unknown, so that they cause no violation.

    The history has the outside requests to ``entries``, or without those all requests to ``front``.
    """
    part_of = np.array([*(node.partition(".")[0] for node in system._world.names), OUTSIDE])
    callers = {name: system[name]._world.origins()["caller"] for name in system.parts}
    sources = {name: set(part_of[np.unique(nodes)].tolist()) for name, nodes in callers.items()}
    reached = reachable(entries or [front], lambda name: [it for it in system._callees[name] if name in sources[it]])
    history._with_facts(is_sharded=sum(system._is_store(system[name]) for name in reached) > 1)
    for name in reached if entries else reached[1:]:
        if foreign := sources[name].difference(reached, [OUTSIDE] if name in entries else []):
            rows = np.flatnonzero(np.isin(part_of, list(foreign))[callers[name]]).tolist()
            part = system[name]
            written = accessed_keys(part._world.history(), rows, part._traits.administration, only_writes=True)
            if written and not written.isdisjoint(map(repr, history.columns["key"])):
                reason = f"the history lacks the writes that were sent to {name!r} directly"
                return history._with_facts(unknown_start=reason)
    if memories := [name for name in reached if system[name]._initial_variables() is not None]:
        if len(values := initial_values(system, front)) == 1 and None not in values:
            history._with_facts(initial=values.pop())
        else:
            history._with_facts(unknown_start=f"the history lacks the initial values of {memories[0]!r}")
    return history


def initial_values(system: System, front: str) -> set[Any]:
    """Return the distinct values with which the stores behind a part begin. The checker can assume only one."""
    stores = (system[name]._initial_variables() for name in system._reached(front) if not system._backends(name))
    return {value for variables in stores for value in ([None] if variables is None else variables.values())}
