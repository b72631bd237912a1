"""Liveness checks that send their own requests (probes), in rounds, until the recovery deadline.

A correct system may refuse a request or never answer it: the seat is taken, or the register is written only once. So a
check fails only if a control run, with the same requests but no faults, serves the probes whatever
became of the earlier requests. If it serves them only sometimes, the run has no verdict.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import compress, islice
from typing import Any, NamedTuple

from ... import units
from ...cluster import Cluster
from ...errors import SerializationError
from .clients import UNCONDITIONAL, Rerun, Sent, do_recorded, repeat, sent_since
from .control import GRACE, GRACE_EVENTS, before_faults, has_default_heals, run_events, wait
from .doubts import Doubts
from .own_requests import constant_requests, declared, generated_probes

__all__ = ["Probes"]

ROUNDS = 17
"""The number of rounds. The first two begin at once, and the last after the tolerance's ``heals``."""

CONTROL_ROUNDS = 8
"""The number of rounds after which a control run ends, if it has enough probes of each kind."""

TOO_FEW = "no request was left to check liveness after the repair (generate more: the last quarter is kept for that)"

NOT_COPIED = "liveness was not checked, since that needs a fork and a node cannot be copied"

UNPROVEN = "unlike in a run without faults, which is a bug unless they depend on earlier requests"

MIN_SUCCESSES = 4
"""The number of successes without any failure which show that a node normally serves a kind of request."""

MAX_CONSTANTS = 32
"""The number of listed requests in one round, if ``ROUNDS`` such rounds can send each of them twice."""

CONDITIONAL = ("cas", "compare_and_set", "acquire", "lock", "release", "unlock", "dequeue", "pop", "withdraw")
"""The kinds of requests that may fail forever because an earlier request was lost."""

_OF_MIX = ("update", "insert", "append", "add", "read", "count", "scan")
"""The entries of a workload's mix whose requests are unconditional."""


class Demand(NamedTuple):
    """Something that no probe has achieved: a success of ``kind``, a response from ``node``, or else any success."""

    kind: str = ""
    node: str = ""

    def probes(self, sent: list[Sent]) -> list[Sent]:
        return [op for op in sent if self.kind in ("", op.kind) and self.node in ("", op.node)]

    def successes(self, sent: list[Sent]) -> int:
        return sum(op.is_answered if self.node else op.is_ok for op in self.probes(sent))

    def __str__(self) -> str:
        kind = f"of the kind {self.kind!r} " if self.kind else ""
        return kind + (f"to {self.node} was answered" if self.node else "succeeded")


@dataclass(frozen=True)
class Probes:
    """One liveness check of a whole cluster.

    Attributes
    ----------
    since_ns : int
        The time from which requests count.
    rerun : callable
        Gives a new cluster the requests of the fault run, and runs it to their end.
    part : str
        The part of a system whose requests count, or empty for all.
    workloads : sequence of dict
        The workloads to repeat. Without any, the probes are the fault model's own requests.
    lasting : str
        A description of the faults that are still in force, if any.
    listed : sequence of str, optional
        The kinds of listed requests to send; by default all.
    batch : int
        The number of requests of each kind that each client of a workload sends in a round.
    """

    since_ns: int
    rerun: Rerun
    part: str = ""
    workloads: Sequence[dict[str, Any]] = ()
    lasting: str = ""
    listed: Sequence[str] | None = None
    batch: int = 1

    def require_service(self, cluster: Cluster, begin_ns: int = 0) -> bool:
        """Raise an error unless the cluster serves probes, which begin now or at ``begin_ns``, or may refuse them.

        They go to a fork, except on hosts. If that fails, the cluster gets the first round, so that its story is short.
        Returns whether a probe has succeeded.
        """
        if not (doubts := Doubts.current()).may_probe and not (self.lasting and cluster._forks_by_replay):
            return True
        try:
            probed = cluster if cluster._forks_by_replay else cluster.fork()
        except SerializationError:
            doubts.add_outage(cluster._part_named(self.part), NOT_COPIED)
            return False
        doubts.has_probed = cluster._forks_by_replay or bool(cluster._view.python_nodes())
        try:
            unmet = self._probe(probed, begin_ns)
        except Exception:
            if probed is not cluster:
                self._probe(cluster, begin_ns)  # fails in the same way
            raise
        sent, within = self._sent(probed), f"within {units.seconds(_heals(cluster)):g} s"
        if not cluster._view.workloads() and (streams := generated_probes(cluster)):
            doubts.checked[TOO_FEW] = bool(sent) or any(count for count, _ in streams)
        if unmet is None:
            return any(op.is_ok for op in sent)
        if self._is_met_later(cluster, unmet, probed._view.event_count - cluster._view.event_count):
            doubts.outages.add(f"some requests were served again, but not {within} (set Tolerance(heals=...))")
            return True
        if probed is not cluster:
            next(self._rounds(cluster, begin_ns))
        is_total = not (self.workloads or Demand(node=unmet.node).successes(sent) or cluster._view.workloads())
        unmet = Demand(node=unmet.node) if is_total else unmet
        when = f"while {self.lasting}" if self.lasting else "of the last repair, unlike in a run without faults"
        raise cluster._violation("serves again", f"none of {len(unmet.probes(sent))} requests {unmet} {within} {when}")

    def _probe(self, cluster: Cluster, begin_ns: int) -> Demand | None:
        """Send rounds of probes. Return a demand that none has met, although the control runs meet it."""
        excused = set[Demand]()
        suspects: dict[Demand, str] = {}
        for number, _ in enumerate(self.paced_rounds(cluster, begin_ns), 1):
            unmet = self._unmet(cluster)
            if unmet and number == 2 and not self.lasting:  # so that rightful refusals do not cost all rounds
                suspects = self._suspects(cluster, unmet)
                excused = set(unmet).difference(suspects)
            if excused.issuperset(unmet):
                return None
        if self.lasting and self.workloads and Demand() in unmet:
            return Demand()
        if later := [demand for demand in unmet if demand not in excused and demand not in suspects]:
            suspects |= self._suspects(cluster, later)
        sent = self._sent(cluster)
        enough = 2 * len({op.node for op in sent})  # fewer may all have missed the leader
        for demand in filter(suspects.__contains__, unmet):
            is_total = not Demand(node=demand.node).successes(sent)
            is_sampled = len(demand.probes(sent)) >= (MIN_SUCCESSES if demand.node else enough)
            is_clear = (demand.node and is_total) or (is_sampled and demand.kind not in CONDITIONAL)
            if is_clear and not suspects[demand] and self._is_independent(cluster, demand):
                return demand
            if is_sampled or is_total:
                when = "during a lasting fault" if self.lasting else "after the repair"
                outage = f"no request {demand} {when}, {suspects[demand] or UNPROVEN}"
                Doubts.current().add_outage(cluster._part_named(self.part), outage)
        return None

    def _unmet(self, cluster: Cluster) -> list[Demand]:
        sent = self._sent(cluster)
        served = {op.kind for op in sent if op.is_ok}
        unmet = [
            *map(Demand, sorted({op.kind for op in sent} - served, key=lambda kind: (kind not in UNCONDITIONAL, kind)))
        ]
        if self.workloads:
            return [demand for demand in unmet if demand.kind in UNCONDITIONAL] + [Demand()] * (not served)
        if self.lasting or not vars(cluster.tolerance).get("always_responds", True):
            return unmet
        answered = {Demand(op.kind, op.node) for op in sent if op.is_answered}
        return [*sorted({Demand(op.kind, op.node) for op in sent} - answered), *unmet]

    def _suspects(self, cluster: Cluster, demands: list[Demand]) -> dict[Demand, str]:
        """Return the demands that a control run does not excuse, each with the reason if it is no proof either."""
        try:
            first, later = self._control(cluster, demands, lambda *_: True)
        except Exception as error:
            return dict.fromkeys(demands, f"and the control run without faults raised {type(error).__name__}")
        found = {}
        is_scarce = len(later) < CONTROL_ROUNDS and all(op.is_ok for op in first + later)
        for demand in demands:
            if _is_reliable(demand, later):
                found[demand] = ""
            elif not demand.node and (is_scarce or demand.successes(later) >= MIN_SUCCESSES):
                found[demand] = UNPROVEN
            elif not demand.node and demand.successes(first) and not cluster._view.workloads():
                ops = demand.probes(sent_since(cluster, 0))
                if all(op.is_refused for op in ops):  # so none can have taken the seat
                    found[demand] = UNPROVEN
        return found

    def _is_independent(self, cluster: Cluster, demand: Demand) -> bool:
        """Return whether control runs also meet a demand if earlier requests, such as a login or an unlock, are lost.

        One has no earlier own request and no generated probe of another kind. The others lack those that went unserved.
        """
        if not declared(cluster):
            return True
        ops, names = cluster._view.outcomes(), cluster._view.names
        calls = [(names[node], at) for node, at in zip(ops["node"], ops["called_ns"].tolist(), strict=True)]
        served = set(compress(calls, ops["outcome"] == 0))
        # A request without a response may have taken effect, so the last filter keeps a random half.
        rng = random.Random(f"control {cluster.seed}")
        filters = [(lambda *_: False, demand.kind), (lambda *call: call in served, "")]
        filters += [(lambda *_: rng.random() < 0.5, "")] * bool((ops["replied_ns"] < 0).any())
        try:
            return all(_is_reliable(demand, self._control(cluster, [demand], *one)[1]) for one in filters)
        except Exception:
            return False

    def _control(
        self, cluster: Cluster, demands: list[Demand], keeps: Callable[[str, int], bool], kind: str = ""
    ) -> tuple[list[Sent], list[Sent]]:
        """Return a control run's requests up to the first round, which uses up single successes, and the rest."""
        with before_faults(cluster) as control:
            self.rerun(control, keeps)
            control._swarm.request_streams = cluster._swarm.request_streams
            view, served = control._view, control._part_named(self.part)
            begin_ns, first = view.now_ns + 1, view.operation_count()
            for number, _ in enumerate(self._rounds(control, begin_ns, kind)):
                wait(control, partial(_are_answered, control, first), view.now_ns + _heals(control) // ROUNDS)
                first, sent = view.operation_count(), sent_since(served, begin_ns)
                if not number:
                    split = len(sent)
                elif all(_is_settled(demand, sent[split:], number) for demand in demands):
                    break
            earlier = [] if view.workloads() else sent_since(served, 0)[: -len(sent) or None]
            return earlier + sent[:split], sent[split:]

    def _is_met_later(self, cluster: Cluster, demand: Demand, probe_events: int) -> bool:
        """Return whether a fork meets a demand after a long wait, unless the user has chosen the deadline."""
        if self.lasting or cluster._forks_by_replay or not has_default_heals(cluster):
            return False
        fork = cluster.fork()
        with suppress(Exception):  # the outage is the first failure
            run_events(fork, max(2 * probe_events, GRACE_EVENTS), GRACE)
            return any(demand.successes(self._sent(fork)) for _ in self._rounds(fork, 0))
        return False

    def _sent(self, cluster: Cluster) -> list[Sent]:
        sent = sent_since(cluster._part_named(self.part), self.since_ns)
        return sent if self.workloads else [op for op in sent if op.is_own]

    def paced_rounds(self, cluster: Cluster, begin_ns: int = 0, skipped: int = 0) -> Iterator[None]:
        """Send one round for each item, spread over the recovery time, without the first ``skipped`` probes."""
        begin_ns = max(begin_ns, cluster._view.now_ns)
        for number, _ in enumerate(self._rounds(cluster, begin_ns, skipped=skipped), 1):
            yield
            if 1 < number < ROUNDS:
                cluster._run(max(begin_ns + number * _heals(cluster) // (ROUNDS - 1), cluster._view.now_ns), False)

    def _rounds(self, cluster: Cluster, begin_ns: int, kind: str = "", skipped: int = 0) -> Iterator[None]:
        """Send one round of probes for each item. Each waits for the one before, so that they do not conflict."""
        view = cluster._view
        if begin_ns > view.now_ns:
            cluster._run(begin_ns, False)
        for senders in self._of_workloads(cluster) if self.workloads else _of_own_requests(cluster, self.listed, kind):
            for send in senders[skipped:]:
                first = view.operation_count()
                send()
                timeout = max(_heals(cluster) // (ROUNDS * len(senders)), 1)
                wait(cluster, partial(_are_answered, cluster, first), view.now_ns + timeout)
            skipped = max(skipped - len(senders), 0)
            yield

    def _of_workloads(self, cluster: Cluster) -> Iterator[list[Callable[[], None]]]:
        """Yield rounds in which each client sends each unconditional kind once, however rare it is in its mix."""
        loads: list[dict[str, Any]] = []
        for load in self.workloads:
            kinds, limit = [kind for kind in _OF_MIX if load["mix"][kind]], self.batch * len(load["clients"])
            none = dict.fromkeys(load["mix"], 0.0)
            loads += [load | {"mix": none | {kind: 1.0}, "limit": limit} for kind in kinds] or [load]
        for _ in range(ROUNDS):
            yield [partial(repeat, cluster._part_named(self.part), load) for load in loads]


def _of_own_requests(cluster: Cluster, listed: Sequence[str] | None, kind: str) -> Iterator[list[Callable[[], None]]]:
    """Yield rounds of the fault model's own requests: some kinds of the listed ones, and one or all of the others."""
    constants = constant_requests(cluster, listed)
    streams, stride = generated_probes(cluster, kind), min(1 + len(constants) // MAX_CONSTANTS, ROUNDS // 2)
    for number in range(ROUNDS):
        pairs = constants[number % stride :: stride]
        for count, requests in streams:  # a remainder goes to the first round and the last ones
            pairs += islice(requests, count // ROUNDS + (-number % ROUNDS < count % ROUNDS))
        yield [partial(_call, cluster, *pair) for pair in pairs]


def _call(cluster: Cluster, node: str, request: Any) -> None:
    do_recorded(cluster, lambda target: target._driver.submit(node, request))


def _are_answered(cluster: Cluster, first: int) -> bool:
    """Return whether no node that is up has a pending operation with a number from ``first`` on."""
    view = cluster._view
    ops = view.outcomes(first)
    return not any(view.is_up(view.names[node]) for node in ops["node"][ops["replied_ns"] < 0])


def _is_settled(demand: Demand, sent: list[Sent], rounds: int) -> bool:
    """Return whether a control run needs no further round for a demand."""
    count, successes = len(demand.probes(sent)), demand.successes(sent)
    if demand.node and successes < count:
        return True
    return count >= MIN_SUCCESSES and (not successes or (rounds >= CONTROL_ROUNDS and successes >= MIN_SUCCESSES))


def _is_reliable(demand: Demand, sent: list[Sent]) -> bool:
    """Return whether all probes of a kind were answered in a control run, or some nodes have served all of them."""
    if demand.node:
        return bool(demand.probes(sent)) and all(op.is_answered for op in Demand(demand.kind).probes(sent))
    refused = {(op.node, op.kind) for op in sent if not op.is_ok}
    served = [op for op in demand.probes(sent) if (op.node, op.kind) not in refused and op.kind not in CONDITIONAL]
    return len(served) >= MIN_SUCCESSES


def _heals(cluster: Cluster) -> int:
    return units.positive(cluster.tolerance.heals, "heals")
