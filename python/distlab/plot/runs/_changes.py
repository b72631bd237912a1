"""Lists the faults and the role changes in a trace."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Any

import numpy as np

from ..._support._expect import FLAG, LIST, expect
from ...checkers import records
from ...checkers._trace_gaps import Gap
from ...cluster import Cluster
from ...cluster.timeline import timeline_of
from ...errors import ParameterError
from ...units import Duration
from ..common._records import LEADERSHIP, UP, FaultInterval, Trace
from ..common._sources import trace_of
from ..common._style import seconds
from ._run import Run

#: The labels of faults that last until the network is healed, and the labels that heal it.
_BEGINS = ("partition", "isolate", "cut")
_ENDS = ("heal", "mend")


def fault_intervals(trace: Any, until: Duration = math.inf, *, detailed: bool = False) -> list[FaultInterval]:
    """List the faults in a trace, and when each began and ended.

    Parameters
    ----------
    trace : Cluster, Trace or mapping
        A cluster, its trace, or the columns ``time, kind, node, peer, id, label`` with the lists
        ``kinds, labels, names``.
    until : duration
        The end time to give to faults that never ended.
    detailed : bool
        Whether to use the parameters of faults, which a cluster and its ``Trace`` have. Labels then name the nodes, as
        in "partition n0 | n1 n2", and slow nodes and faults of clocks, disks and links last until their repair.
        Otherwise each of those faults and repairs is an instant.

    Returns
    -------
    list of FaultInterval
        Ordered by start time. A cluster has its faults at every trace level. If its trace lacks some, all are detailed.

    Warns
    -----
    AssumptionWarning
        If a trace lacks faults, because it was off or has dropped rows.

    Examples
    --------
    >>> import distlab as dl
    >>> rows = {"time": [1.0, 3.0], "kind": ["crash", "start"], "node": [0, 0], "peer": [0, 0],
    ...         "id": [0, 0], "label": ["", ""], "names": ["n0"]}
    >>> dl.plot.fault_intervals(rows)
    [FaultInterval(start=1.0, end=3.0, label='n0 crashed')]
    >>> raft = dl.Raft(3, seed=1).at("1s").slow("n2", extra="5ms").at("2s").slow("n2").run(until="3s")
    >>> dl.plot.fault_intervals(raft, detailed=True)
    [FaultInterval(start=1.0, end=2.0, label='n2 slow +5 ms')]
    """
    until = seconds(until, "until")
    if math.isnan(until):
        raise ParameterError("until", until, "a time, or infinity")
    expect(FLAG, detailed=detailed)
    if isinstance(recorded := trace_of(trace), records.Trace) and recorded._lacks(
        among=Gap.ANY if detailed else ~Gap.CLEARED
    ):
        if isinstance(trace, Cluster) and not (run := Run.of_faults(trace)).caveat:
            return run.faults(until)
        if not detailed or (run := Run.of(recorded)).gaps or not run.spans:  # the timeline may outlast the rows
            recorded._checked("the faults")
    return traced_faults(recorded, until, detailed=detailed)


def traced_faults(trace: Any, until: float, *, detailed: bool) -> list[FaultInterval]:
    """List the faults that a trace has, for a plot that itself says which rows are missing."""
    if detailed:
        return Run.of(trace).faults(until)
    rows = Trace.of(trace)
    of_nodes: list[tuple[float, float, str, str]] = []
    of_all: list[FaultInterval] = []
    open_nodes: dict[tuple[str, str], float] = {}
    open_network: list[tuple[float, str]] = []
    first: dict[int, int] = {}
    for i in np.flatnonzero(rows.kind.among("crash", "pause", "resume", *UP)).tolist():
        first.setdefault(int(rows.node[i]), i)
    for i in np.flatnonzero(rows.kind.among("crash", "pause", "resume", "fault", *UP)).tolist():
        time, kind, label = float(rows.time[i]), str(rows.kind[i]), str(rows.label[i])
        name = rows.name(int(rows.node[i]))
        begin = first.get(int(rows.node[i]), i)
        if kind == "fault" and i < begin and rows.kind[begin] == "start":
            continue  # part of the node's setup, such as its clock, and not a fault
        if kind in FAULT_STARTS:
            open_nodes.setdefault((FAULT_STARTS[kind], name), time)
        elif kind in FAULT_ENDS:
            what = FAULT_ENDS[kind]
            if (what, name) in open_nodes:
                of_nodes.append((open_nodes.pop((what, name)), time, what, name))
        elif label.startswith(_ENDS):
            of_all += [FaultInterval(start, time, what) for start, what in open_network]
            open_network.clear()
        elif label.startswith(_BEGINS):
            open_network.append((time, label))
        elif label != "recover":  # a recovery appears as the node's start row
            of_all.append(FaultInterval(time, time, label))
    of_nodes += [(start, until, what, name) for (what, name), start in open_nodes.items()]
    of_all += [FaultInterval(start, until, what) for start, what in open_network]
    return sorted(of_all + _merge(of_nodes))


#: The kinds of row that begin and that end a node fault, each with the node's state during the fault.
FAULT_STARTS = {"crash": "crashed", "pause": "paused"}
FAULT_ENDS = {"start": "crashed", "recover": "crashed", "resume": "paused"}


def _merge(faults: Iterable[tuple[float, float, str, str]]) -> list[FaultInterval]:
    """Merge faults of the same kind, start and end on several nodes into one interval."""
    groups: dict[tuple[float, float, str], list[str]] = {}
    for start, end, what, name in faults:
        groups.setdefault((start, end, what), []).append(name)
    return [
        FaultInterval(start, end, f"{', '.join(names) if len(names) <= 3 else f'{len(names)} nodes'} {what}")
        for (start, end, what), names in groups.items()
    ]


def role_changes(trace: Any, roles: Iterable[str] = LEADERSHIP) -> dict[str, Any]:
    """List when each node changed its role, from a trace.

    Parameters
    ----------
    trace : Cluster, Trace or mapping
        As for :func:`fault_intervals`. A note whose label is a role means that its node entered that role, in the term
        given by the note's ``id``.
    roles : iterable of str
        The labels that are roles. By default those of Raft or, if no note has one, the roles that the nodes of a
        cluster report in their status.

    Returns
    -------
    dict
        Columns ``time`` (seconds), ``node, role, term`` and the list ``names``, as :func:`timeline` takes them. Crashed
        and paused nodes have the roles ``down`` and ``paused``. Nodes that never take a role, such as clients, are left
        out.

    Warns
    -----
    AssumptionWarning
        If the trace was off or has dropped rows.

    Examples
    --------
    >>> import distlab as dl
    >>> rows = {"time": [0.2, 1.0], "kind": ["note", "crash"], "node": [0, 0], "peer": [0, 0],
    ...         "id": [1, 0], "label": ["leader", ""], "names": ["n0"]}
    >>> dl.plot.role_changes(rows)["role"].tolist()
    ['leader', 'down']
    """
    expect(LIST, roles=roles)
    if isinstance(trace := trace_of(trace), records.Trace):
        trace._checked("the changes of roles")
    rows, known = Trace.of(trace), tuple(roles)
    times: list[float] = []
    nodes: list[int] = []
    taken: list[str] = []
    terms: list[int] = []
    last: dict[int, tuple[str, int]] = {}
    actors = np.unique(rows.node[rows.kind.among("note") & rows.label.among(*known)])
    if not len(actors) and known == LEADERSHIP and timeline_of(trace):
        return Run.of(trace).role_changes()
    changes = rows.kind.among("note", "crash", "pause", "resume", *UP) & np.isin(rows.node, actors)
    for i in np.flatnonzero(changes):
        kind, node, label = str(rows.kind[i]), int(rows.node[i]), str(rows.label[i])
        role, term = last.get(node, (known[0], 0))
        if kind == "note":
            if label not in known:
                continue
            role, term = last[node] = (label, int(rows.id[i]))
        elif kind in UP:
            role, term = last[node] = (known[0], term)
        elif kind in ("crash", "pause"):
            role = "down" if kind == "crash" else "paused"
        times.append(float(rows.time[i]))
        nodes.append(node)
        taken.append(role)
        terms.append(term)
    return {
        "time": np.asarray(times, dtype=np.float64),
        "node": np.asarray(nodes, dtype=np.uint32),
        "role": np.asarray(taken, dtype=np.str_),
        "term": np.asarray(terms, dtype=np.uint64),
        "names": rows.names,
    }
