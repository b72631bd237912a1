"""Broadcast in a group, with a choice of reliability and order (Cachin, Guerraoui and Rodrigues 2011)."""

from __future__ import annotations

import math
import pickle
import sys
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, ClassVar, Literal, Unpack

from .. import units
from .._support._rules import Rules, needs, refused
from ..checkers._trace_gaps import Gap
from ..checkers.broadcast import BroadcastReport, Deliveries, check_logs, known_nodes
from ..cluster import Op, Traits
from ..cluster.faults.scenarios import Limit, MutantScenario
from ..cluster.faults.tolerance import ALL, CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ..cluster.faults.watching import watching
from ..cluster.hardware import at_least
from ..cluster.nodes.portrait import FAULT_VERBS, NodeSummary, Verb
from ..cluster.options import ClusterOptions
from ..cluster.workload_options import (
    KEY_OPTIONS,
    Clients,
    WorkloadOptions,
    calling_nodes,
    workload_method,
    workload_of,
)
from ..cluster.workloads.workload import Load, think_time
from ..errors import DistlabError, ParameterError
from ..units import Duration
from ._limits import allow_recovery, identical, limited_names, narrow
from ._readable import ReadableCluster, ReadableState, id_text, pairs, short
from ._words.broadcast import WORDS

__all__ = ["Broadcast"]

RELIABILITIES = {
    "best-effort": ("validity",),
    "reliable": ("validity", "agreement"),
    "uniform": ("validity", "agreement", "uniform_agreement"),
    "byzantine": ("validity", "agreement", "uniform_agreement"),
    "gossip": (),
}
"""The properties that each level of reliability guarantees."""

ORDERS = {
    "none": (),
    "fifo": ("fifo",),
    "causal": ("fifo", "causal"),
    "total": (*RELIABILITIES["uniform"], "fifo", "causal", "total_order"),
}
"""The properties that each order guarantees."""

MAX_NODES = {"best-effort": 2_000, "reliable": 300, "uniform": 300, "byzantine": 300, "gossip": 2_000}
"""The largest group. It is smaller where a broadcast takes n^2 messages."""


def equivocate(group: Broadcast) -> None:
    """Make the first node send one peer a different payload than the others."""
    group.lie("n0", set={"payload": "forged"}, peer="n1")


def broadcast_next(group: Broadcast, node: str) -> None:
    """Broadcast a numbered message, for the player's button."""
    group.broadcast(node, f"{node}.{group.status(node)['broadcast'] + 1}")


REQUEST_KINDS = ("data", "echo", "ready")

MUTANT_SCENARIOS = {
    "no_retransmission": MutantScenario(within=("lossy", "partition")),
    "no_dedup": MutantScenario(within=()),
    "no_relay": MutantScenario(within=()),
    "no_majority": MutantScenario({"reliability": "uniform"}, within=()),
    "trust_sender": MutantScenario({"reliability": "byzantine"}, begin=equivocate, within=()),
    "no_holdback": MutantScenario({"order": "fifo"}, within=("partition",)),
    "no_dependencies": MutantScenario({"order": "causal"}, within=("partition",)),
    "deliver_uncommitted": MutantScenario({"order": "total"}, within=("isolate",)),
}


@Rules(fanout=refused(needs(reliability="gossip")))
class Broadcast(ReadableCluster):
    """A group in which each node can broadcast messages to all nodes, including itself.

    Parameters
    ----------
    nodes : int or list of str
        The number of nodes (``n0, n1, ...``), or their names. At most 300, or 2,000 for best effort and gossip.
    reliability : {"reliable", "best-effort", "uniform", "byzantine", "gossip"}
        All correct nodes deliver a message if its sender is correct (best effort), if one correct node delivers it
        (reliable), or if any node does (uniform, which needs a correct majority). Bracha's algorithm (Byzantine)
        keeps agreement while fewer than a third of the nodes lie. Gossip reaches each node with high probability.
    order : {"none", "fifo", "causal", "total"}
        The order of deliveries. Each includes the earlier ones. Total order uses Raft, so it needs a correct majority,
        and tolerates no Byzantine node at any ``reliability``.
    fanout : int, optional
        For gossip, the number of random peers to which a node relays a new message, or all if there are fewer. By
        default ln(n) + 3, rounded up.
    timeout : duration, optional
        The retransmission timeout, which is also Raft's shortest election timeout. By default 200 ms, or more on a
        slow network or machine.
    check_invariants : bool or list of str
        Whether to check the invariants that apply after every step: NoDuplication, NoCreation, RelayedToAll,
        StoredByMajority, SamePayload, FifoDelivery, CausalDelivery, TotalDelivery.
    mutant : str, optional
        A deliberate bug in every node, for mutation testing: one of ``Broadcast.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If an argument is invalid, or ``fanout`` is given without gossip.

    Examples
    --------
    >>> import distlab as dl
    >>> group = dl.Broadcast(nodes=4, reliability="uniform", order="causal", seed=1)
    >>> group.broadcast("n0", "question")
    >>> group.run_for("1s")
    >>> group.delivered("n2"), group.message_counts(), group.check().ok
    (['question'], {'data': 12}, True)
    """

    _traits = Traits(
        protocol="broadcast",
        request_kinds=REQUEST_KINDS,
        machine_parts=("disk",),
        breaking_point=Limit(("lie",)),
        mutant_scenarios=MUTANT_SCENARIOS,
        words=WORDS,
        verbs={**FAULT_VERBS, "broadcast": Verb("up", broadcast_next)},
        check_advice="A broadcast promises deliveries and their order: use the cluster's own check()",
    )
    _checks_deliveries = True  # check_broadcast() calls its check()
    _kept = ("_config", "_members", "_order", "_reliability")
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
        most_down=ALL,
        alike=("delivered",),
        idle=("unacknowledged", "held_back"),
        load={"rate": 20.0},
    )
    mutants: ClassVar[tuple[str, ...]] = tuple(MUTANT_SCENARIOS)

    def __init__(
        self,
        nodes: int | Sequence[str] = 4,
        *,
        reliability: Literal["best-effort", "reliable", "uniform", "byzantine", "gossip"] = "reliable",
        order: Literal["none", "fifo", "causal", "total"] = "none",
        fanout: int | None = None,
        timeout: Duration | None = None,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        self._reliability = reliability = units.choice(reliability, "reliability", tuple(RELIABILITIES))
        self._order = order = units.choice(order, "order", tuple(ORDERS))
        self._members = names = limited_names(nodes, "nodes", MAX_NODES[reliability])
        fanout = math.ceil(math.log(len(names))) + 3 if fanout is None else units.count(fanout, "fanout")
        timeout = at_least("200ms") if timeout is None else timeout
        timeout_ns = units.positive(self._pace(options, len(names)).fit(timeout, 5), "timeout")
        self._config: dict[str, Any] = {
            "members": names,
            "reliability": reliability.replace("-", "_"),
            "order": order,
            "fanout": min(fanout, len(names) - 1),
            "retry": timeout_ns,
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        super().__init__(identical(names, {"broadcast": {"config": self._config}}), **options)

    def _fit_tolerance(self) -> None:
        reliability, order, count = self._reliability, self._order, len(self._members)
        allow_recovery(self, 100 * self._config["retry"])
        if reliability == "byzantine" and order != "total" and count > 3:
            # A Byzantine node's own broadcasts may never be delivered, so the workload does not wait for them.
            narrow(self, liars=True, idle=("unacknowledged",), load={"rate": 20.0, "wait": False})
        elif reliability == "gossip" and order != "total" and self._config["fanout"] < count - 1:
            narrow(self, alike=(), idle=("unacknowledged",))

    @property
    def guarantees(self) -> tuple[str, ...]:
        """The properties of :meth:`check` that this group's reliability and order guarantee."""
        # A correct node's message may depend on one that a crashed sender sent only to that node.
        may_block = (self._reliability, self._order) == ("best-effort", "causal")
        reliability = () if may_block else RELIABILITIES[self._reliability]
        return tuple(dict.fromkeys(("no_duplication", "no_creation", *reliability, *ORDERS[self._order])))

    @property
    def _roles(self) -> tuple[str, ...]:
        return ("leader",) if self._order == "total" else ()

    def _member(self, node: str) -> str:
        if self._known(node) not in self._members:
            raise ParameterError("node", node, "a member of the group")
        return node

    def broadcast(self, node: str, message: Any) -> Op:
        """Broadcast a value from a node. The operation completes when that node has delivered it."""
        return self.call(self._member(node), {"broadcast": {"broadcast": {"payload": message, "wait": True}}})

    def delivered(self, node: str) -> list[Any]:
        """Return the messages that a node has delivered, in order. They are on its disk, so it may be down."""
        return [it["payload"] for it in self._stored(node, "delivered", {"payload": True})]

    def state(self, node: str) -> dict[str, Any]:
        """Return the state of a node.

        Returns
        -------
        dict
            The messages that it has ``broadcast``, has ``delivered``, and has ``held_back`` for their order,
            and the number of its ``unacknowledged`` packets. ``state`` and ``disk`` have the simulator's data, as for
            :meth:`edit`.

        Examples
        --------
        >>> import distlab as dl
        >>> group = dl.Broadcast(2)
        >>> group.broadcast("n0", "hello")
        >>> group.run().state("n1")
        <n1: broadcast=[], delivered=['hello'], held_back=[], unacknowledged=0>
        """
        data = super().state(node)
        disk = data["disk"]["broadcast"]
        done = {tuple(it["id"].values()) for it in disk["delivered"]}
        facts = {
            "broadcast": [message["payload"] for message, _ in disk["sent"]],
            "delivered": [it["payload"] for it in disk["delivered"]],
            "held_back": [it["payload"] for _, it in pairs(disk["accepted"]) if tuple(it["id"].values()) not in done],
            "unacknowledged": len(disk["outbox"]),
        }
        return ReadableState(node, data, facts)

    def _content_text(self, kind: str, fields: Any) -> str:
        if kind not in REQUEST_KINDS:
            return ""
        after = f", after {' '.join(map(id_text, fields['after']))}" if fields["after"] else ""
        return f"{id_text(fields['id'])} {short(fields['payload'])}{after}"

    def _stored(self, node: str, field: str, parts: Any = True) -> Any:
        return self.excerpt(self._member(node), {"disk": {"broadcast": {field: parts}}})["disk"]["broadcast"][field]

    def check(
        self,
        *,
        require: Iterable[str] | None = None,
        faulty: Iterable[str] | None = None,
        byzantine: Iterable[str] | None = None,
    ) -> BroadcastReport:
        """Return a verdict on each property of broadcast, with the messages to blame.

        A message that is still in flight counts as never delivered, so let the group finish first.
        :func:`distlab.check_broadcast` applies the same checker to your own nodes.

        The error of ``raise_if_bad()`` has the time of the wrong delivery, or the present time for a missing one. If
        the trace was off, the run is repeated to find the former.

        Parameters
        ----------
        require : list of str, optional
            The properties on which the report's ``ok`` depends; by default :attr:`guarantees`.
        faulty : list of str, optional
            The nodes that need not deliver messages; by default those that are down.
        byzantine : list of str, optional
            The nodes whose records are not trusted; by default those that were made to :meth:`lie`.
        """
        liars = self._liars() if byzantine is None else known_nodes(byzantine, "byzantine", self._members)
        down = [it for it in self._members if not self.up(it)] if faulty is None else faulty
        payloads: dict[tuple[str, int, bytes], Any] = {}

        def identify(message: Mapping[str, Any]) -> tuple[str, int, bytes]:
            key = (message["id"]["origin"], message["id"]["seq"], pickle.dumps(message["payload"]))
            payloads[key] = message["payload"]
            return key

        def log(node: str) -> list[tuple[str, Any]]:
            delivered = self._stored(node, "delivered", {"id": True, "payload": True})
            events = [(before, "broadcast", it) for it, before in self._stored(node, "sent")]
            events += [(before, "deliver", it) for before, it in enumerate(delivered)]
            return [(kind, identify(it)) for _, kind, it in sorted(events, key=lambda it: it[0])]

        logs = {node: log(node) for node in self._members if node not in liars}
        required = self.guarantees if require is None else require
        excused = known_nodes(down, "faulty", self._members) - liars
        report = check_logs(logs, required, excused, {it for it in payloads if it[0] in liars}, payloads.get)
        if report.ok is False and byzantine is None and self._may_have_lost_liars():
            self._recorded("without byzantine=[...], the Byzantine nodes of a loaded run", refuse=Gap.ANY)
        return report._of(self, lambda: self._deliveries(logs))

    def _deliveries(self, logs: Mapping[str, list[tuple[str, Any]]]) -> Deliveries:
        """Return the times of the deliveries in ``logs``. One that no trace has is dated now."""
        world, trace = self._world, self._recorded("deliveries", accept=Gap.ANY)
        if trace._lacks(among=~Gap.DROPPED):  # the recorded states have the same gaps
            with watching(), suppress(DistlabError):  # the repetition is not one of the clusters of a test
                world = self.again(trace="summary")._world
        times, counts = dict[tuple[str, int], float](), dict[str, int]()
        # If a crash has undone a delivery, a later one has the same position.
        for time_ns, node, _, (count, _), _ in world.past_states(0, world.now, 0, sys.maxsize):
            times |= {(node, before + 1): units.seconds(time_ns) for before in range(counts.get(node, 0), count)}
            counts[node] = count
        times |= {(row["node"], row["id"]): row["time"] for row in trace._rows_of("remark", label="delivers")}
        deliveries: dict[tuple[str, Any], list[float]] = {}
        for node, log in logs.items():
            for position, message in enumerate((message for kind, message in log if kind == "deliver"), 1):
                deliveries.setdefault((node, message), []).append(times.get((node, position), self._now))
        return deliveries

    def _liars(self) -> set[str]:
        """Return the nodes that have had a Byzantine fault, according to the trace or the recorded calls."""
        faults = [*self._world.timeline()["faults"], *(it for at, it in self._run_record().plan if at <= self._now)]
        lies = [it["lie"] for it in faults if isinstance(it, Mapping) and "lie" in it]
        return {it["node"] for it in lies if it["how"] != "truth"}

    def _may_have_lost_liars(self) -> bool:
        """Return whether a node may have lied that neither the recorded calls nor the trace's timeline show."""
        if self._run_record().is_complete or not self.metrics["lied"]:
            return False
        lacks = self._recorded("faults", accept=Gap.ANY)._lacks(among=~Gap.DROPPED)
        return bool(lacks or self._world.timeline()["dropped"])

    def _check_results(self) -> None:
        if (report := self.check()).ok is False:
            report.raise_if_bad()

    def node_summary(self, node: str) -> NodeSummary:
        """Return the summary of a node for plots and the player. Its badge is the number of deliveries."""
        plain = super().node_summary(node)
        return replace(plain, badge=str(plain.facts.get("delivered", plain.badge)))

    @workload_method(unused=KEY_OPTIONS, think=None)
    def workload(self, clients: Clients = None, *, wait: bool = True, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
        """Start a workload in which nodes broadcast distinct integers.

        Parameters
        ----------
        clients : int or list of str, optional
            The names of the nodes that broadcast, or a number n for the first n nodes. All by default.
        wait : bool
            Whether an operation completes when its node delivers the message, or as soon as the message is stored.
        **options
            As for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> group = dl.Broadcast(3, order="total", seed=1)
        >>> group.workload(limit=20)
        >>> group.run_for("2s")
        >>> len(group.delivered("n0")), group.delivered("n0") == group.delivered("n2")
        (20, True)
        """
        mix = {"append" if units.flag(wait, "wait") else "enqueue": 1.0}
        senders = calling_nodes(self, clients, self._members, options)
        return self.load(workload_of(self, senders, options, mix=mix, think=think_time(options)))

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the deliveries of each node in their order or, if there are ten or more, their number over time.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ..plot.systems._systems import draw, draw_broadcast

        return draw(draw_broadcast, self, ax, **options)
