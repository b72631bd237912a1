"""Records the state of the nodes after each event, for the space-time diagram."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

from .. import units
from .._core import nanoseconds
from .._keys import PickledByKey
from ..checkers._trace_gaps import Gap
from ..errors import ParameterError, ParameterTypeError

if TYPE_CHECKING:
    from ..cluster import Cluster


class Lasting(PickledByKey, dict[int, str]):
    """Texts by trace row. A row without a text inherits the latest earlier text of the same node.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.widgets.Lasting({3: "follower", 40: "leader"})[40]
    'leader'
    """


def watched(cluster: Cluster, until: units.Duration, show: str | Callable[[Cluster, str], Any] = "status") -> Lasting:
    """Run a cluster, and record the state of its nodes after each event, as ``details`` of :func:`distlab.spacetime`.

    Parameters
    ----------
    cluster : Cluster
        The cluster, with a trace of level ``"full"``. It runs as with :meth:`Cluster.run`.
    until : float, str or timedelta
        The simulated time at which to stop.
    show : {"status", "state"} or callable
        The value to record: :meth:`Cluster.status`, :meth:`Cluster.state`, or the result of a function of the cluster
        and a node's name.

    Returns
    -------
    Lasting
        A text for the row of each event that changed a node's state.

    Raises
    ------
    ParameterError
        If ``until`` is in the past, or ``show`` is unknown.

    Notes
    -----
    Takes O(events x nodes + changes x rows), so use it for runs of up to a few thousand events.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=7, trace="full")
    >>> states = dl.widgets.watched(raft, "0.3s")
    >>> picture = dl.spacetime(raft, details={"status after": states})
    >>> any("role=leader" in words for words in states.values())
    True
    """
    if not callable(getattr(cluster, "run_until", None)):
        raise ParameterTypeError("cluster", cluster, "a cluster")
    end = nanoseconds(until, "until")
    now = cluster._view.now_ns
    if end < now:
        raise ParameterError("until", until, f"a time not before now, {units.seconds(now):g} s")
    read = show if callable(show) else _getter(units.choice(show, "show", ("status", "state")))
    found, known = Lasting(), {name: _format_state(read(cluster, name)) for name in cluster.nodes}
    seen = len(cluster._recorded("the rows of states", accept=Gap.ANY))

    def record_changes() -> bool:
        nonlocal seen
        changed = {}
        for name in cluster.nodes:
            if (words := _format_state(read(cluster, name))) != known.get(name):
                changed[name] = known[name] = words
        if changed:
            columns = cluster._recorded("the rows of states", accept=Gap.ANY).columns
            for name, words in changed.items():
                found.update(dict.fromkeys(_rows_of_last_input(columns, name, seen), words))
            seen = len(columns["node"])
        return False

    cluster.run_until(record_changes, units.seconds(end - now))
    record_changes()
    cluster.run(until)
    cluster._recorded("the rows of states", "full", accept=Gap.CLEARED | Gap.INTERRUPTED)
    return found


def _rows_of_last_input(columns: Mapping[str, Any], name: str, seen: int) -> list[int]:
    """Return the rows, from row ``seen`` on, that the node's latest input caused."""
    rows = np.flatnonzero(columns["node"][seen:] == columns["names"].index(name)) + seen
    if not len(rows):
        return []
    same = [columns[it][rows] == columns[it][rows[-1]] for it in ("cause", "time")]
    found: list[int] = rows[same[0] & same[1]].tolist()
    return found


def _getter(what: str) -> Callable[[Cluster, str], Any]:
    return lambda cluster, name: getattr(cluster, what)(name)


def _format_state(value: Any) -> str:
    if isinstance(value, Mapping):
        return ", ".join(f"{name}={it}" for name, it in value.items())
    return str(value)
