"""Recovery checks: after the last repair, a request must succeed and the convergence check must compare something."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

import numpy as np

from ... import units
from ...cluster import Cluster
from ...cluster.nodes.inspection import facts_of
from ...errors import ParameterError
from ..services.clients import UNCONDITIONAL, Rerun, latest_workloads, repeat, sent_since
from ..services.control import GRACE, GRACE_EVENTS, before_faults, has_default_heals, wait
from ..services.doubts import Doubts
from ..services.own_requests import declared, kind_of

__all__ = ["require_own_service", "require_reported", "require_service"]

MANY = 8
"""The number of requests that do not all fail by chance, or by going to followers."""

FLAKY_SHARE = 0.2
"""The share of requests that time out in a run without faults from which an outage may be due to the timeout."""

PROBED_SHARE = 0.25
"""The share of seeds that may probe all listed requests beside a workload. Rightful refusals cost a control run."""


def require_reported(cluster: Cluster) -> None:
    """Reject names in the tolerance's ``alike`` and ``idle`` that no node reports, since they would check nothing."""
    tolerance, parts = cluster.tolerance, cluster._named_parts()
    by_part: dict[str, dict[str, list[str]]] = {}
    for field in ("alike", "idle"):
        for name in getattr(tolerance, field):
            part, _, entry = str(name).partition(".")
            part, entry = (part, entry) if entry and part in parts else ("", name)
            by_part.setdefault(part, {"alike": [], "idle": []})[field].append(entry)
    for part, names in by_part.items():
        _require_entries(parts.get(part, cluster), **names)


def _require_entries(cluster: Cluster, alike: list[str], idle: list[str]) -> None:
    view = cluster._view
    own, present = view.python_nodes(), view.present()
    wanted = [("alike", tuple(alike)), *(("idle", (name,)) for name in idle)]
    known: set[str] = set()
    for node in filter(view.is_up, view.names):
        reported = dict(facts_of(present.node(node))) if node in own else present.status(node)
        known.update(reported.keys() - {"__class__"})
        if not (wanted := [it for it in wanted if not reported.keys() >= set(it[1])]):
            return
    allowed = f"entries of a node's status(), or attributes of a node without one: {', '.join(sorted(known)) or 'none'}"
    raise ParameterError(f"tolerance.{wanted[0][0]}", wanted[0][1], allowed)


def require_service(
    cluster: Cluster, healed: int, drain: Callable[[Cluster], None], rerun: Rerun = lambda *_: None
) -> None:
    """Raise an error unless the cluster serves its clients after the repair at ``healed``.

    A workload that has ended by then, or is stuck on a lost request, cannot show this. Its clients therefore send a few
    more requests to a fork, so that the history of a passing cluster contains only its own workloads. Hosts get the
    requests themselves: a fork would repeat their programs' effects on objects that the caller may go on to check.

    Parameters
    ----------
    drain : callable
        Runs a cluster until its requests have completed, and checks it.
    rerun : callable
        Gives a new cluster the requests of this run, for a control run.
    """
    if not _untested(cluster, healed):
        _require_each_kind(cluster, healed, rerun)
        return
    if cluster._forks_by_replay:
        _probe(cluster, healed, drain, rerun)
        return
    try:
        _probe(cluster.fork(), healed, drain, rerun)
    except Exception:
        _probe(cluster, healed, drain, rerun)  # fails in the same way, so that the cluster's history shows the failure
        raise


def _require_each_kind(cluster: Cluster, healed: int, rerun: Rerun) -> None:
    """Probe a cluster in which one kind of request has only failed since the repair, like writes to a full store."""
    ops = cluster._view.outcomes()
    if not ops["outcome"][ops["called_ns"] >= healed].any():
        return
    sent = [op for op in sent_since(cluster, healed) if not op.is_own]
    kinds, nodes = {op.kind for op in sent if op.is_ok}, {op.node for op in sent if op.is_ok}
    failed = [op.node for op in sent if op.kind not in kinds and op.kind in UNCONDITIONAL]
    if len(failed) >= MANY or not nodes.isdisjoint(failed):
        from ..services.probing import Probes

        probes = Probes(healed, rerun, cluster._part_name, latest_workloads(cluster))
        probes.require_service(cluster._whole)


def require_own_service(cluster: Cluster, rerun: Rerun, lasting: str = "", begin_ns: int = 0) -> None:
    """Raise an error unless the fault model's own requests are served as in a run without faults."""
    if not (sources := [source for _, _, source in declared(cluster)]):
        return
    kinds, begin_ns = None, max(begin_ns, cluster._view.now_ns + 1)
    if cluster._view.workloads():
        listed = {kind_of(request) for source in sources if not callable(source) for request in source}
        if not (kinds := _kinds_to_probe(cluster, listed)) and not any(map(callable, sources)):
            return
    elif len(replied := cluster._view.outcomes()["replied_ns"]) >= MANY and (replied < 0).all():
        return  # these requests seem to have no responses, and each run would wait for them
    from ..services.probing import Probes

    Probes(begin_ns, rerun, lasting=lasting, listed=kinds).require_service(cluster, begin_ns)


def _kinds_to_probe(cluster: Cluster, listed: set[str]) -> list[str]:
    """Return the listed kinds to probe beside a workload.

    Most are administration. So all are probed only if the last requests of one kind to the user's nodes went unserved.
    """
    others = listed.difference(UNCONDITIONAL)
    is_sampled = cluster.seed * 0x9E3779B9 % 2**32 < PROBED_SHARE * 2**32  # follows no `seed % n`
    if others and is_sampled and (nodes := cluster.nodes if cluster._forks_by_replay else cluster._view.python_nodes()):
        sent = [op for op in sent_since(cluster, 0) if op.is_own and op.node in nodes]
        for kind in others:
            if last := [op for op in sent if op.kind == kind][-len(nodes) :]:
                if not (last[-1].is_answered and any(op.is_ok for op in last)):
                    return sorted(listed)
            elif not sent and cluster._is_all_python and not cluster._forks_by_replay:
                return sorted(listed)
    return sorted(listed - others)


def _untested(cluster: Cluster, healed: int) -> list[dict[str, Any]]:
    """Return the workloads to repeat, each with those of its clients that have yet to be tested after the repair."""
    view = cluster._view
    outcomes, names, tested = view.outcomes(), view.names, set[str]()
    later = outcomes["called_ns"] >= healed
    if (outcomes["outcome"][later] == 0).any():
        if cluster.tolerance.load is not None:
            return []
        tested = {names[it] for it in np.unique(outcomes["node"][later])}
    return latest_workloads(cluster, tested)


def _probe(cluster: Cluster, healed: int, drain: Callable[[Cluster], None], rerun: Rerun) -> None:
    """Send rounds of requests until one succeeds or the recovery deadline passes."""
    view, whole, workloads = cluster._view, cluster._whole, _untested(cluster, healed)
    deadline = view.now_ns + units.positive(whole.tolerance.heals, "heals")
    while True:
        for workload in workloads:
            repeat(cluster, workload)
        drain(whole)
        outcomes = view.outcomes()
        later = outcomes["outcome"][outcomes["called_ns"] >= healed]
        if (later == 0).any():
            _require_each_kind(cluster, healed, rerun)
            return
        if view.now_ns >= deadline:
            detail = f"none of {len(later)} requests after the last repair succeeded"
            raise cluster._violation("serves again", detail + _innocent_cause(cluster, rerun, workloads))


def _innocent_cause(cluster: Cluster, rerun: Rerun, workloads: list[dict[str, Any]]) -> str:
    """Return a remark for the report of an outage, if requests fail without faults too, or succeed much later."""
    if Doubts.current().is_repetition and not cluster._swarm.writes_replays:  # a candidate of shrinking
        return ""
    if cluster._whole._unhandled_errors():  # the story has a likelier cause, so the programs need not run again
        return ""
    with suppress(Exception), before_faults(cluster._whole) as control:
        rerun(control, lambda *_: True)
        outcomes = control._part_named(cluster._part_name)._view.outcomes()["outcome"]
        if len(outcomes) >= MANY and outcomes.all():
            return ". Nor does any succeed in a run without faults, as with a timeout that is too short"
        if len(outcomes) >= MANY and (share := np.mean(~np.isin(outcomes, (0, 1)))) >= FLAKY_SHARE:
            return f". Without faults, {share:.0%} get no response either, as with a timeout that is too short"
    if has_default_heals(cluster._whole) and not cluster._forks_by_replay:
        with suppress(Exception):  # the outage is the first failure
            whole = cluster._whole.fork()
            later, most = whole._part_named(cluster._part_name), whole._view.event_count + GRACE_EVENTS
            wait(whole, lambda: whole._view.event_count > most, whole._view.now_ns + GRACE)
            since_ns = whole._view.now_ns
            for workload in workloads:
                repeat(later, workload)
            wait(whole, lambda: whole._view.event_count > most + GRACE_EVENTS, since_ns + GRACE)
            if any(op.is_ok for op in sent_since(later, since_ns)):
                return ". Later ones do: if so slow a recovery is correct, set Tolerance(heals=...)"
    return ""
