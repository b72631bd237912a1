"""Finds a client or a replica that was served before the faults, and never is again, although others are.

The same holds for one kind of request, such as the writes of a client whose reads still work.

A node may refuse for a good reason: it has become a follower, or its timeout is too short. So the check fails only if,
in a control run without faults, every node serves every request of a kind, and this one has the same role.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import chain, islice
from typing import Any

from ... import units
from ...cluster import Cluster
from ...errors import SerializationError
from .clients import UNCONDITIONAL, Rerun, Sent, latest_workloads, sent_since
from .control import GRACE, GRACE_EVENTS, before_faults, has_default_heals, wait
from .doubts import Doubts
from .own_requests import declared
from .probing import CONDITIONAL, CONTROL_ROUNDS, MIN_SUCCESSES, NOT_COPIED, ROUNDS, Probes

__all__ = ["require_every_node"]

REFUSALS = (
    ". If it refuses rightly, such as when fenced, let its status() report another role, "
    "or set Tolerance(always_responds=False)"
)


def require_every_node(cluster: Cluster, healed: int, rerun: Rerun) -> None:
    """Raise an error if the requests of some node have stopped succeeding for good. ``healed`` is the last repair."""
    parts = cluster._named_parts()
    for name, part in (parts or {"": cluster}).items():
        entry = name if part._view.workloads() else next(iter(parts), "")  # a backend gets its requests from the front
        for kind, nodes in _suspects_by_kind(part, healed) if Doubts.current().may_probe else ():
            if (workloads := latest_workloads(parts.get(entry, cluster))) or declared(cluster):
                _Outage(Probes(healed, rerun, entry if workloads else "", workloads), name, kind).check(cluster, nodes)


def _suspects_by_kind(cluster: Cluster, healed: int) -> Iterator[tuple[str, list[str]]]:
    """Yield the nodes that seem to serve nothing, with an empty kind, and then those that fail one kind of request."""
    ops = cluster._view.outcomes()
    if nodes := _suspects(cluster, ops, healed):
        yield "", nodes
        ops = cluster._view.outcomes()  # the check of hosts has sent requests
    if not ops["outcome"].any():
        return
    history, names = cluster._view.history_from(0), cluster._view.names
    kinds = {kind: history["kind"] == index for index, kind in enumerate(history["kinds"]) if kind in UNCONDITIONAL}
    for kind, is_kind in kinds.items():
        own = {column: ops[column][is_kind] for column in ("node", "outcome", "called_ns", "replied_ns")}
        last = dict(zip(own["node"].tolist(), own["outcome"].tolist(), strict=True))
        failing = {names[node] for node, outcome in last.items() if outcome}.difference(nodes)
        if failing and (stopped := [node for node in _suspects(cluster, own, healed) if node in failing]):
            yield kind, stopped


def _suspects(cluster: Cluster, ops: Mapping[str, Any], healed: int) -> list[str]:
    """Return the nodes without a success since the repair, unless it seems that only a leader serves.

    It seems so if a request has failed before the first fault, and the node has never worked at the same time as
    another. That spares such systems most control runs.
    """
    view = cluster._view
    nodes, is_ok, is_later = ops["node"], ops["outcome"] == 0, ops["called_ns"] >= healed
    is_pair = is_ok[:-1] & is_ok[1:] & (nodes[:-1] != nodes[1:])
    working = set(nodes[is_ok & is_later].tolist())
    stopped = set(nodes[:-1][is_pair].tolist()).union(nodes[1:][is_pair].tolist()) - working
    first_fault = min((time_ns for time_ns, _ in view.fault_log() or ()), default=0)
    if not (~is_ok & (ops["replied_ns"] >= 0) & (ops["replied_ns"] < first_fault)).any():
        stopped = set(nodes.tolist()) - working
    if not (working and stopped):
        return []
    names, asked = view.names, set(nodes[is_later].tolist())
    clients = {client for workload in view.workloads() for client in workload["clients"]}
    return [names[node] for node in sorted(stopped) if node in asked or names[node] in clients]


@dataclass(frozen=True)
class _Outage:
    """The check of the nodes of one part, or of a whole cluster if ``part`` is empty."""

    probes: Probes
    part: str
    kind: str  # of the requests that count; empty for all
    roles: dict[str, str] = field(default_factory=dict)  # those in which nodes serve the control run

    def check(self, cluster: Cluster, nodes: list[str]) -> None:
        """Probe a fork, or hosts themselves, until the nodes have served a request or the recovery time has passed."""
        doubts, is_copied = Doubts.current(), not cluster._traits.forks_by_replay
        try:
            probed = cluster.fork() if is_copied else cluster
        except SerializationError:
            doubts.outages.add(NOT_COPIED)
            return
        doubts.has_probed |= not is_copied or bool(cluster._view.python_nodes())
        heals, begin_ns, control = units.positive(cluster.tolerance.heals, "heals"), probed._view.now_ns, list[Sent]()
        for number, _ in enumerate(self.probes._rounds(probed, 0), 1):
            sent = self._sent(probed, self.probes.since_ns)
            nodes = [node for node in nodes if not any(op.is_ok for op in sent if op.node == node)]
            if nodes and number == 2:  # so that rightful refusals do not cost all rounds
                nodes = [node for node in nodes if any(op.node == node for op in sent)]
                control = self._control(cluster, nodes) if nodes else []
                nodes = [node for node in nodes if _is_proven(node, sent, control, 1) or _is_flaky(node, control)]
            if not nodes:
                return
            if 1 < number < ROUNDS:
                probed._run(max(begin_ns + number * heals // (ROUNDS - 1), probed._view.now_ns), False)
        node = next((node for node in nodes if _is_proven(node, sent, control, MIN_SUCCESSES)), None)
        name, within = f"{self.part}.{node or nodes[0]}".lstrip("."), f"within {units.seconds(heals):g} s"
        kind = self.kind and f"{self.kind!r} "
        if node is None or not vars(cluster.tolerance).get("always_responds", True):
            cause = "; some fail without faults too, as if a timeout is too short" * _is_flaky(nodes[0], control)
            doubts.outages.add(f"no {kind}request of {name} succeeded after the repair{cause}")
        elif (role := self._role(probed, node)) != self.roles[node]:
            doubts.outages.add(f"no {kind}request of {name} succeeded after the repair, in its new role {role!r}")
        elif is_copied and has_default_heals(cluster) and self._recovers_later(probed, node):
            doubts.outages.add(f"{name} was served again, but not {within} (set Tolerance(heals=...))")
        else:
            if is_copied:
                next(self.probes._rounds(cluster, 0))  # for the story
            count = sum(op.node == node for op in sent)
            has_worked = any(op.is_ok and op.node == node for op in self._sent(probed, 0))
            raise cluster._violation(
                "serves again",
                f"{name} {'worked before the' if has_worked else 'works without'} faults, but none of its {count} "
                f"{kind}requests succeeded {within} of the last repair, unlike those of other nodes"
                + ", and unlike in a run without faults" * has_worked
                + REFUSALS * (is_copied and all(op.is_refused for op in sent if op.node == node)),
            )

    def _sent(self, cluster: Cluster, since_ns: int) -> list[Sent]:
        sent = sent_since(cluster._part_named(self.part), since_ns)
        return [op for op in sent if self.kind in ("", op.kind)]

    def _role(self, cluster: Cluster, node: str) -> str:
        view = cluster._part_named(self.part)._view
        return str(view.present().status(node).get("role")) if view.is_up(node) else ""

    def _control(self, cluster: Cluster, nodes: list[str]) -> list[Sent]:
        """Return the probes of a run without faults; none if that run cannot be made."""
        with suppress(Exception), before_faults(cluster) as control:
            self.probes.rerun(control, lambda *_: True)
            control._swarm.request_streams = cluster._swarm.request_streams
            begin_ns, sent = control._view.now_ns + 1, list[Sent]()
            # A replica behind a pool gets only some of the probes.
            for number, _ in enumerate(chain(*(self.probes._rounds(control, begin_ns) for _ in range(3))), 1):
                if not number % CONTROL_ROUNDS:
                    sent = self._sent(control, begin_ns)
                    if all(sum(op.node == node for op in sent) >= 2 * MIN_SUCCESSES for node in nodes):
                        break
            self.roles.update((node, self._role(control, node)) for node in nodes)
            return sent
        Doubts.current().outages.add("a node served no request after the repair, and the control run raised an error")
        return []

    def _recovers_later(self, probed: Cluster, node: str) -> bool:
        """Return whether a node serves a request after a long wait, such as for a lease."""
        most = probed._view.event_count + GRACE_EVENTS
        with suppress(Exception):  # the outage is the first failure
            wait(probed, lambda: probed._view.event_count > most, probed._view.now_ns + GRACE)
            since_ns, rounds = probed._view.now_ns, islice(self.probes._rounds(probed, 0), CONTROL_ROUNDS)
            return any(op.is_ok and op.node == node for _ in rounds for op in self._sent(probed, since_ns))
        return False


def _reliable_kinds(node: str, control: list[Sent]) -> Iterator[str]:
    """Yield the kinds of requests that never fail in a control run, and succeed at this node and at another.

    Success at this node alone proves nothing: it may be the leader, and the others may have got no such request.
    """
    kinds = {op.kind for op in control}.difference(CONDITIONAL, (op.kind for op in control if not op.is_ok))
    is_flawless = all(op.is_ok for op in control)  # a pool's turns may give each node one kind only
    for kind in kinds:
        served = [op.node for op in control if op.kind == kind or is_flawless]
        if MIN_SUCCESSES <= served.count(node) < len(served):
            yield kind


def _is_proven(node: str, sent: list[Sent], control: list[Sent], least: int) -> bool:
    """Return whether at least so many requests have failed at a node that never do without faults."""
    kinds = set(_reliable_kinds(node, control))
    return sum(op.node == node and op.kind in kinds for op in sent) >= least


def _is_flaky(node: str, control: list[Sent]) -> bool:
    """Return whether a node's requests time out or go unanswered in a control run, as opposed to being refused."""
    return any(op.node == node and not (op.is_ok or op.is_refused) for op in control)
