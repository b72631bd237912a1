"""Doubts about a cluster that serves again, but not fully: some requests keep failing, or one is retried forever.

Both may be correct, so neither fails a run. Each compares the cluster with a control run without faults.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import chain

import numpy as np

from ... import units
from ...cluster import Cluster
from .clients import PROBES, UNCONDITIONAL, Rerun, sent_since
from .control import GRACE, GRACE_EVENTS, before_faults, has_default_heals, run_events
from .doubts import Doubts
from .probing import MIN_SUCCESSES, Probes

__all__ = ["note_endless_retries", "note_failing_share"]

RECENT, STREAK = 20, 60
"""The number of a run's last requests of which one must have failed, and that of the probes that must succeed in a row
for requests to count as no longer failing."""

MIN_FAILURES, CONTROL_FACTOR, MIN_CONTROL = 9, 3.5, 200
"""The failed probes that raise a doubt, if so many times as many requests without faults all succeed, and the least
number of those. If both fail equally often, the probability of that is about one in a million."""

IDLE_EVENTS, MAX_EVENTS = 150, 100_000
"""The events for which the messages of a cluster are observed, and the most that a wait for its recovery may take."""


def note_failing_share(cluster: Cluster, probes: Probes) -> None:
    """Note a doubt if some of the workloads' requests still fail after the recovery time, but none without faults."""
    doubts, is_copied = Doubts.current(), not cluster._forks_by_replay
    if (is_copied and doubts.is_repetition) or not _has_relapsed(cluster._part_named(probes.part), probes.since_ns):
        return
    doubts.has_probed |= not is_copied or bool(cluster._view.python_nodes())
    with suppress(*[Exception] * is_copied):  # an error of a fork is no failure of the run
        probed = cluster.fork() if is_copied else cluster
        begin_ns, has_control = probed._view.now_ns, False
        for _ in probes.paced_rounds(probed):
            failed = _failures(probed, probes, begin_ns)
            streak = STREAK if any(failed) else RECENT
            if not failed or (len(failed) >= streak and not any(failed[-streak:])):
                return
            if not has_control and sum(failed) >= MIN_SUCCESSES:  # so that usual failures do not cost all rounds
                has_control = _is_flawless(cluster, probes, MIN_CONTROL)
                if not has_control:
                    return
        needed = int(CONTROL_FACTOR * _probes_until_failing(probed, probes))
        if doubts.is_repetition and not probes.part:  # a doubt would only keep further parts from being probed
            return
        if needed and ((has_control and needed <= MIN_CONTROL) or _is_flawless(cluster, probes, needed)):
            doubts.add_outage(
                cluster,
                f"a share of the requests{probes.part and f' to {probes.part}'} still failed {_deadline(cluster)}, "
                "and none fails without faults, as if one server or key is out of service",
            )


def _has_relapsed(cluster: Cluster, healed: int) -> bool:
    """Return whether one of the last requests has failed at a node that had served one since the repair."""
    ops = cluster._view.outcomes()
    if not ops["outcome"][-RECENT:].any():
        return False
    is_later = (ops["called_ns"] >= healed) & (ops["load"] >= 0) & (ops["replied_ns"] >= 0)
    nodes, is_ok = ops["node"][is_later], ops["outcome"][is_later] == 0
    recent = range(len(nodes))[-RECENT:]
    served = {int(nodes[index]): index for index in np.flatnonzero(is_ok)[::-1]}  # the first success of each node
    return any(not is_ok[index] and served.get(int(nodes[index]), index) < index for index in recent)


def _failures(cluster: Cluster, probes: Probes, since_ns: int) -> list[bool]:
    """Return whether each unconditional request from a time on has ended without success."""
    sent = sent_since(cluster._part_named(probes.part), since_ns)
    return [not op.is_ok for op in sent if op.kind in UNCONDITIONAL and op.is_answered]


def _sample(cluster: Cluster, probes: Probes) -> Iterator[bool]:
    """Send probes, and yield whether each has failed."""
    begin_ns, counts = cluster._view.now_ns + 1, {True: 0, False: 0}
    batches = replace(probes, batch=PROBES)
    for _ in chain.from_iterable(batches._rounds(cluster, begin_ns) for _ in range(RECENT)):
        failed = _failures(cluster, probes, begin_ns)
        for has_failed, count in counts.items():  # a timeout may end after later requests
            counts[has_failed] = failed.count(has_failed)
            yield from [has_failed] * (counts[has_failed] - count)


def _probes_until_failing(cluster: Cluster, probes: Probes) -> int:
    """Return the number of probes after which ``MIN_FAILURES`` have failed, or 0 if the failures end before that."""
    failed = [0]
    for count, has_failed in enumerate(_sample(cluster, probes), 1):
        failed += [count] * has_failed
        if len(failed) > MIN_FAILURES:
            return count
        if count - failed[-1] >= 2 * STREAK:
            break
    return 0


def _is_flawless(cluster: Cluster, probes: Probes, requests: int) -> bool:
    """Return whether a control run serves this many probes."""
    with suppress(Exception), before_faults(cluster) as control:
        probes.rerun(control, lambda *_: True)
        for count, has_failed in enumerate(_sample(control, probes), 1):
            if has_failed or count >= max(requests, MIN_CONTROL):
                return not has_failed
    return False


def note_endless_retries(cluster: Cluster, rerun: Rerun) -> None:
    """Note a doubt if a node in Python never answers a request, and keeps doing what an idle cluster does not."""
    doubts = Doubts.current()
    if doubts.is_repetition or not doubts.seeks_retries or not (waiting := _waiting_nodes(cluster)):
        return
    if cluster._scheduled:  # a fork would call the user's later callbacks
        return
    doubts.has_probed, heals = True, units.positive(cluster.tolerance.heals, "heals")
    with suppress(Exception):  # an error of a fork or a control run is no failure of the run
        fork = cluster.fork().watch(False)
        if not (kinds := {kind for node, kind in _messages(fork, IDLE_EVENTS) if node in waiting}):
            return
        with before_faults(cluster) as unused:  # a cheap way to rule out heartbeats
            if kinds <= {kind for _, kind in _messages(unused, 2 * IDLE_EVENTS)}:
                return
        run_events(fork, MAX_EVENTS, heals)
        if fork._view.now_ns < cluster._view.now_ns + heals:
            return
        if has_default_heals(cluster):  # the node may give up later
            run_events(fork, GRACE_EVENTS, GRACE)
        sent, waiting = _messages(fork, IDLE_EVENTS), _waiting_nodes(fork)
        if not (endless := sorted((node, kind) for node, kind in sent if node in waiting and kind in kinds)):
            return
        with before_faults(cluster) as control:
            rerun(control, lambda *_: True)
            run_events(control, GRACE_EVENTS, heals)
            usual = {kind for _, kind in _messages(control, GRACE_EVENTS)}
        for kind, node in sorted((kind, node) for node, kind in endless if kind not in usual)[:1]:
            doubts.add_outage(
                cluster,
                f"a request seems to be retried forever: {_deadline(cluster)}, {node} has not answered it and still "
                f"{kind}, unlike without faults",
                "count pending requests in Tolerance(idle=...)",
            )


def _waiting_nodes(cluster: Cluster) -> set[str]:
    """Return the nodes in Python that have not answered a request, and have not crashed since it arrived."""
    view = cluster._view
    if cluster._forks_by_replay or not (own := view.python_nodes()):
        return set()
    ops, names = view.outcomes(), view.names
    if not (is_open := ops["replied_ns"] < 0).any() or (faults := view.known_faults()) is None:
        return set()
    latest = {names[node]: at for node, at in zip(ops["node"][is_open], ops["called_ns"][is_open], strict=True)}
    restarts = {fault["recover"]["node"]: at for at, fault in faults if "recover" in fault}
    return {node for node, at in latest.items() if node in own and at >= restarts.get(node, 0)}


def _messages(cluster: Cluster, events: int) -> set[tuple[str, str]]:
    """Run for at least a number of events, and return each node with the messages and timers that it repeats."""
    cluster.set_trace("full", clear=True)
    run_events(cluster, events, GRACE)
    trace = cluster._driver.take_trace()
    cluster.set_trace("off")
    found = set()
    for kind, verb in ("send", "sends"), ("timer", "sets the timer"):
        is_kind = trace["kind"] == trace["kinds"].index(kind)
        pairs = set(zip(trace["node"][is_kind].tolist(), trace["label"][is_kind].tolist(), strict=True))
        found |= {(trace["nodes"][node], f"{verb} {trace['labels'][label]!r}") for node, label in pairs}
    return found


def _deadline(cluster: Cluster) -> str:
    return f"{units.seconds(units.positive(cluster.tolerance.heals, 'heals')):g} s after the repair"
