"""Finds a client or a replica that was served before the faults, and never is again, although others are.

The same holds for one kind of request, such as the writes of a client whose reads still work.

A node that ``Tolerance(serves_again=)`` names must serve some request. Any other outage counts only if, in a control
run without faults, every node serves every request of a kind. It is a failure if the node is named. Any other node may
refuse or time out by design, such as when it is fenced, so there is no verdict until that option is stated.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain, islice, takewhile
from typing import Any

from ... import units
from ...cluster import Cluster
from ...cluster.faults.selection import OTHERS
from ...errors import SerializationError
from .clients import UNCONDITIONAL, Rerun, Sent, latest_workloads, sent_since
from .control import GRACE, GRACE_EVENTS, before_faults, has_default_heals, run_events
from .degradation import note_endless_retries, note_failing_share
from .doubts import Doubts, may_stop_serving
from .named_nodes import full_name, named_nodes, receivers
from .own_requests import declared, generated_probes
from .probing import CONDITIONAL, CONTROL_ROUNDS, MIN_SUCCESSES, NOT_COPIED, Demand, Probes

__all__ = ["require_every_node"]


def require_every_node(cluster: Cluster, healed: int, rerun: Rerun) -> None:
    """Raise an error if the requests of some node have stopped succeeding for good. ``healed`` is the last repair."""
    doubts, parts, groups = Doubts.current(), cluster._named_parts() or {"": cluster}, named_nodes(cluster)
    if not doubts.may_probe or (may_stop_serving(cluster) and not groups):
        return
    unchecked = set[str]().union(*groups.values())
    for name, part in parts.items():
        entry = name if part._view.workloads() else next(iter(parts))  # a backend gets its requests from the front
        workloads = latest_workloads(parts[entry])
        probes, suspects = Probes(healed, rerun, entry if workloads else "", workloads), _suspects_by_kind(part, healed)
        named = {node for node in part._view.names if full_name(name, node) in unchecked} if unchecked else set()
        if _excuses_others(part):
            suspects = [suspect for suspect in suspects if suspect.node in named]
        others, checked = named - receivers(part) if named and workloads else set(), set[str]()
        if (suspects or named) and (workloads or declared(cluster)):
            checked |= _Outage(probes, name, named - others).check(cluster, suspects)
        if others and declared(cluster):  # no workload reaches them
            checked |= _Outage(Probes(healed, rerun), name, others).check(cluster, [])
        unchecked -= {full_name(name, node) for node in checked}
    for group, nodes in groups.items():
        text = f"serves_again was never checked for {group!r}, which got no request of its own after the repair"
        doubts.checked[f"{text} (send it some with load= or requests=, or name its clients)"] = not nodes <= unchecked
    _note_degradation(cluster, healed, rerun)


def _note_degradation(cluster: Cluster, healed: int, rerun: Rerun) -> None:
    """Note the doubts about a cluster that serves again, but not fully."""
    doubts, parts = Doubts.current(), cluster._named_parts() or {"": cluster}
    for name, part in parts.items():
        if not (doubts.outages or _excuses_others(part)) and (workloads := latest_workloads(part)):
            note_failing_share(cluster, Probes(healed, rerun, name, workloads))
    if not any(map(may_stop_serving, parts.values())):
        note_endless_retries(cluster, rerun)


def _excuses_others(part: Cluster) -> bool:
    """Return whether ``serves_again`` is stated for a part, and leaves out some of its nodes."""
    stated = [vars(owner.tolerance).get("serves_again") for owner in (part, part._whole)]
    return any(names is not None for names in stated) and not any(OTHERS in (names or ()) for names in stated)


def _suspects_by_kind(cluster: Cluster, healed: int) -> list[Demand]:
    """Return the nodes that seem to serve nothing, with an empty kind, and then those that fail one kind of request."""
    ops = cluster._view.outcomes()
    nodes = _suspects(cluster, ops, healed)
    found = [Demand(node=node) for node in nodes]
    if not ops["outcome"].any():
        return found
    history, names = cluster._view.history_from(0), cluster._view.names
    kinds = {kind: history["kind"] == index for index, kind in enumerate(history["kinds"]) if kind in UNCONDITIONAL}
    for kind, is_kind in kinds.items():
        own = {column: ops[column][is_kind] for column in ("node", "outcome", "called_ns", "replied_ns")}
        last = dict(zip(own["node"].tolist(), own["outcome"].tolist(), strict=True))
        if failing := {names[node] for node, outcome in last.items() if outcome}.difference(nodes):
            found += [Demand(kind, node) for node in _suspects(cluster, own, healed) if node in failing]
    return found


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
    faults = view.known_faults()  # if they are unknown, any request may have failed before the first
    first_fault = view.now_ns if faults is None else min((time_ns for time_ns, _ in faults), default=0)
    if not (~is_ok & (ops["replied_ns"] >= 0) & (ops["replied_ns"] < first_fault)).any():
        stopped = set(nodes.tolist()) - working
        if not is_later.any():  # the fault model's own requests end with the faults, so the last responses tell
            is_answered = ops["replied_ns"] >= 0
            last = dict(zip(nodes[is_answered].tolist(), ops["outcome"][is_answered].tolist(), strict=True))
            return [view.names[node] for node in sorted(last) if last[node] == 1] if 0 in last.values() else []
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
    named: set[str]  # the nodes that must serve again

    def check(self, cluster: Cluster, suspects: list[Demand]) -> set[str]:
        """Probe a fork, or hosts themselves, and report each outage. Return the nodes that have got requests."""
        doubts, is_copied = Doubts.current(), not cluster._forks_by_replay
        sent = self._sent(cluster, self.probes.since_ns)
        last = {op.node: op.is_ok for op in sent}
        stopped = [Demand(node=node) for node in sorted(self.named) if not last.get(node)]
        if doubts.expects_refusals:  # a control run would excuse them
            suspects = [one for one in suspects if not all(op.is_refused for op in one.probes(sent))]
        if not (suspects := [*stopped, *self._failing_kinds(sent), *suspects]):
            return set(last)
        try:
            probed = cluster.fork() if is_copied else cluster
        except SerializationError:
            doubts.add_outage(cluster, NOT_COPIED)
            return set(last)
        doubts.has_probed |= not is_copied or bool(cluster._view.python_nodes())
        suspects, control = self._probe(cluster, probed, suspects, len(sent))
        sent = self._sent(probed, self.probes.since_ns)
        for suspect in suspects:
            if not (suspect.kind and Demand(node=suspect.node) in suspects):
                self._report(cluster, probed, suspect, suspect.probes(sent), Demand(suspect.kind).probes(control))
        return {op.node for op in sent}

    def _failing_kinds(self, sent: list[Sent]) -> list[Demand]:
        """Return the kinds whose last request has failed at a named node."""
        last = {(op.kind, op.node): op.is_ok for op in sent if op.node in self.named and op.kind not in CONDITIONAL}
        return [Demand(*key) for key, is_ok in last.items() if not is_ok]

    def _probe(
        self, cluster: Cluster, probed: Cluster, suspects: list[Demand], first: int
    ) -> tuple[list[Demand], list[Sent]]:
        """Return the suspects that serve no probe in the recovery time, and the probes of a control run, if needed."""
        control, skipped = None, 0
        if probed is cluster and not self.probes.workloads and generated_probes(cluster):
            skipped = sum(op.is_own for op in sent_since(cluster, self.probes.since_ns))  # none may be sent twice
        for number, _ in enumerate(self.probes.paced_rounds(probed, skipped=skipped), 1):
            sent = self._sent(probed, self.probes.since_ns)
            suspects = list(dict.fromkeys(suspects + self._failing_kinds(sent)))
            suspects = [suspect for suspect in suspects if not any(op.is_ok for op in suspect.probes(sent[first:]))]
            if number >= 2:  # so that rightful refusals do not cost all rounds
                # Unlike a workload, generated requests may need many rounds to reach each node.
                suspects = [suspect for suspect in suspects if suspect.probes(sent) or not self.probes.workloads]
                down = self.named.intersection(suspect.node for suspect in suspects if not suspect.kind)
                if control is None and (unclear := [suspect for suspect in suspects if suspect.node not in down]):
                    control = self._control(cluster, unclear)
                suspects = [one for one in suspects if one.node in down or _is_unusual(one, sent, control or [])]
            if not suspects:
                break
        return suspects, control or []

    def _report(
        self, cluster: Cluster, probed: Cluster, suspect: Demand, sent: list[Sent], control: list[Sent]
    ) -> None:
        """Raise the error or note the doubt for a suspect, given its requests since the repair."""
        doubts, node, failed = Doubts.current(), suspect.node, list(takewhile(lambda op: not op.is_ok, reversed(sent)))
        name, kind, is_named = full_name(self.part, node), suspect.kind and f"{suspect.kind!r} ", node in self.named
        within = f"within {units.seconds(units.positive(cluster.tolerance.heals, 'heals')):g} s"
        outage = f"no {kind}request of {name} succeeded after the repair"
        remedy = f"set Tolerance(serves_again=[{name!r}])" * (not is_named)
        is_stated = is_named and not kind and len(failed) >= MIN_SUCCESSES
        is_raised = cluster._forks_by_replay  # on hosts, an instant "info" is an exception of the client
        is_refused = all(op.is_refused or (op.is_instant and not is_raised) for op in failed[:MIN_SUCCESSES])
        if not (is_stated or _is_proven(node, failed, control, MIN_SUCCESSES)):
            if failed and len(failed) == len(sent):
                cause = "; some fail without faults too, as if a timeout is too short" * _is_flaky(node, control)
                doubts.add_outage(cluster, outage + cause, remedy)
        elif not is_named:
            cause = f"{': they were refused' * is_refused}, unlike in a run without faults"
            doubts.add_outage(cluster, outage + cause, remedy)
        elif probed is not cluster and has_default_heals(cluster) and self._recovers_later(probed, suspect):
            doubts.outages.add(f"{name} was served again, but not {within} (set Tolerance(heals=...))")
        else:
            if probed is not cluster:
                next(self.probes._rounds(cluster, 0))  # for the story
            count = f"last {len(failed)}" if len(failed) < len(sent) else len(failed)
            raise cluster._violation(
                "serves again",
                f"{name} must serve again, but none of its {count} "
                f"{kind}requests succeeded {within} of the last repair"
                + ", unlike those of other nodes, and unlike in a run without faults"
                * (not is_stated),
            )

    def _sent(self, cluster: Cluster, since_ns: int) -> list[Sent]:
        return sent_since(cluster._part_named(self.part), since_ns)

    def _control(self, cluster: Cluster, suspects: list[Demand]) -> list[Sent]:
        """Return the probes of a run without faults; none if that run cannot be made."""
        with suppress(Exception), before_faults(cluster) as control:
            self.probes.rerun(control, lambda *_: True)
            control._swarm.request_streams = cluster._swarm.request_streams
            begin_ns, sent = control._view.now_ns + 1, list[Sent]()
            repeats = 3 if self.probes.workloads else 1  # a replica behind a pool gets only some of the probes
            for number, _ in enumerate(chain(*(self.probes._rounds(control, begin_ns) for _ in range(repeats))), 1):
                if not number % CONTROL_ROUNDS:
                    sent = self._sent(control, begin_ns)
                    if all(len(suspect.probes(sent)) >= 2 * MIN_SUCCESSES for suspect in suspects):
                        break
            kinds = {op.kind for op in sent if op.is_ok}
            Doubts.current().refusals.append(set() < kinds <= {op.kind for op in sent if op.is_refused})
            return sent
        outage = "a node served no request after the repair, and the control run raised an error"
        Doubts.current().add_outage(cluster, outage)
        return []

    def _recovers_later(self, probed: Cluster, suspect: Demand) -> bool:
        """Return whether a node serves a request after a long wait, such as for a lease."""
        with suppress(Exception):  # the outage is the first failure
            run_events(probed, GRACE_EVENTS, GRACE)
            since_ns, rounds = probed._view.now_ns, islice(self.probes._rounds(probed, 0), CONTROL_ROUNDS)
            return any(op.is_ok for _ in rounds for op in suspect.probes(self._sent(probed, since_ns)))
        return False


def _is_unusual(suspect: Demand, sent: list[Sent], control: list[Sent]) -> bool:
    """Return whether a control run does not simply refuse a suspect's requests too."""
    control = Demand(suspect.kind).probes(control)
    return _is_proven(suspect.node, suspect.probes(sent), control, 1) or _is_flaky(suspect.node, control)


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
