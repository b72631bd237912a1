"""Practical Byzantine fault tolerance: a replicated state machine although some replicas lie (notes 2.4)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar, Unpack

import numpy as np

from .. import units
from ..cluster import Cluster
from ..cluster.options import ClusterOptions
from ..cluster.provocation import Limit, Provocation
from ..cluster.tolerance import CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ..errors import ParameterError
from ..units import Duration
from .sizes import limited_names
from .store import StoreCluster, contents, machine_kind, machine_spec

__all__ = ["Pbft"]

PHASES = ("request", "pre_prepare", "prepare", "commit", "reply")
"""The kinds of messages that a request takes."""

MOST_REPLICAS = 2_000
"""With more replicas, the 2n^2 messages of a single request would not fit into memory."""


def lie_to_clients(cluster: Any) -> None:
    """Plan that one replica answers clients with something else."""
    cluster.at("100ms").lie("n1", slight=True, kind="reply")


def lie_about_requests(cluster: Any) -> None:
    """Plan that the primary changes what clients ask."""
    cluster.at("100ms").lie("n0", slight=True, kind="pre_prepare")


class Pbft(StoreCluster):
    """Replicas of a state machine that stay correct although fewer than a third of them send false messages.

    The replicas are called ``n0, n1, ...``. The first is the primary, until the others suspect it.

    Parameters
    ----------
    nodes : int or list of str
        How many replicas (at most 2,000), or their names. 3f + 1 are needed to tolerate f that lie.
    machine : {"kv", "counter", "lock", "queue", "list"} or class
        The state machine that is replicated, as for :class:`distlab.Raft`.
    quorum : int, optional
        How many replicas must agree; by default more than half of all and those that may lie together. With fewer, two
        requests may get the same number. If it needs replicas that may lie, ``tolerance`` has no Byzantine faults.
    timeout : duration
        How long a replica waits for a request to be executed before it wants another primary. It doubles with each
        primary that fails.
    retry : duration or (duration, duration)
        How long a client waits for answers before it sends its request to all replicas. With more than 8 open
        requests it waits longer between further copies, so that they do not saturate the primary.
    checkpoint : int
        After how many requests replicas compare their states and delete older messages. Once the state has more than
        about 800 keys, the interval doubles as the state grows, so that the cost of a request stays the same.
    two_faced : bool or list of str
        Whether the first primary lies: it waits for two requests, and gives both the same number. The replicas in the
        list get the second request, the others the first; with True that is random, and an exploration tries every way.
        That primary stays silent afterwards, so ``tolerance`` has no further Byzantine faults, and does not require
        that all replicas catch up.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: SameRequests, OnlyAsked.
    mutant : str, optional
        A rule that is broken, for mutation tests: one of ``Pbft.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If a duration is 0, the quorum is larger than the cluster, ...

    Notes
    -----
    A request takes 2n^2 - n + 1 messages and 5 message delays. A crash is not a lie: replicas keep on
    disk what they have agreed to. Castro and Liskov, *Practical Byzantine Fault Tolerance* (1999).

    Examples
    --------
    >>> import distlab as dl
    >>> pbft = dl.Pbft(4, machine="counter", network=dl.Network(latency="1ms"))
    >>> op = pbft.client("ann").add(5)
    >>> pbft.run_until(op), op.result, op.latency
    (True, 5, 0.005)

    The primary crashes, and another one takes its place:

    >>> op = pbft.crash("n0").client("ann").add(5)
    >>> pbft.run_until(op), op.result, pbft.primary
    (True, 10, 'n1')
    """

    _protocol = "pbft"
    _request_kinds = PHASES
    _limit = Limit(("lie",), options={"nodes": 4}, weaker={"nodes": 3})
    _roles = ("primary",)
    _kept = ("_client_config", "_servers")
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
        heals="60s",
        alike=("applied",),
        consistent="linearizable",
        load={"clients": 3, "rate": 20.0},
        liars=True,
    )
    mutants: ClassVar[tuple[str, ...]] = (
        "forget_prepared",
        "trust_primary",
        "first_answer",
        "no_dedup",
        "forget_votes",
    )
    _provoked: ClassVar[Mapping[str, Provocation]] = {
        "first_answer": Provocation(begin=lie_to_clients, within=()),
        "trust_primary": Provocation(begin=lie_about_requests, within=()),
    }

    def __init__(
        self,
        nodes: int | Sequence[str] = 4,
        *,
        machine: str | type = "kv",
        quorum: int | None = None,
        timeout: Duration = "500ms",
        retry: Duration | tuple[Duration, Duration] = "250ms",
        checkpoint: int = 20,
        two_faced: bool | Sequence[str] = False,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", most=MOST_REPLICAS)
        if mutant is not None:
            units.choice(mutant, "mutant", self.mutants)
        count, faulty = len(names), (len(names) - 1) // 3
        if quorum is not None and units.count(quorum, "quorum") > count:
            raise ParameterError("quorum", quorum, f"at most {count}, the number of replicas")
        patience = units.span(retry, "retry")
        if patience["min"] == 0:
            raise ParameterError("retry", retry, "durations above 0")
        faces = _faces(two_faced, names)
        config = {
            "replicas": names,
            "faulty": faulty,
            "quorum": (count + faulty + 2) // 2 if quorum is None else quorum,
            "machine": machine_kind(machine),
            "timeout": units.positive(timeout, "timeout"),
            "retry": patience,
            "checkpoint": units.count(checkpoint, "checkpoint", most=1_000_000),
            "two_faced": faces,
            "mutant": mutant,
        }
        self._servers, self._client_config = list(names), config
        Cluster.__init__(self, {name: {"pbft": {"server": {"config": config}}} for name in names}, **options)
        # A quorum may now need every correct replica, so each lost message can cost a timeout.
        if faces is not None:
            self.tolerance = replace(self.tolerance, heals="10min", alike=(), liars=False)
        elif self.quorum > count - faulty:
            self.tolerance = replace(self.tolerance, heals="10min", liars=False)

    @property
    def faulty(self) -> int:
        """How many replicas may lie: fewer than a third."""
        return int(self._client_config["faulty"])

    @property
    def quorum(self) -> int:
        """How many replicas must agree."""
        return int(self._client_config["quorum"])

    @property
    def view(self) -> int:
        """The latest view in which some replica works. It grows with every new primary."""
        return int(max((it["view"] for _, it in self._working()), default=0))

    def _working(self) -> list[tuple[str, dict[str, Any]]]:
        """The replicas that are up and whose view has begun, with their status."""
        up = [(name, self.status(name)) for name in self._servers if self.up(name)]
        return [(name, it) for name, it in up if it["role"] in WORKING]

    @property
    def primary(self) -> str | None:
        """The primary of the latest view, if it is up and knows; None otherwise."""
        leads = [(it["view"], name) for name, it in self._working() if it["role"] == "primary"]
        view, name = max(leads, default=(-1, None))
        return name if view == self.view else None

    def requests(self, node: str) -> list[Any]:
        """Return the operations that a replica has executed since its last checkpoint, in order.

        Where a new primary has filled a gap, it is None.

        Examples
        --------
        >>> import distlab as dl
        >>> pbft = dl.Pbft(4)
        >>> _ = pbft.run_until(pbft.client("ann").put("x", 1))
        >>> pbft.requests("n0")
        [{'put': {'key': 'x', 'value': 1}}]
        """
        _, disk = self._world.state(self._replica(node), {"disk": {"pbft": {"slots": True}}})
        slots = disk["pbft"]["slots"]
        agreed = [it["committed"] for _, it in sorted((int(at), it) for at, it in slots.items()) if it["committed"]]
        return [None if (it := found["proposal"]) is None else it["command"]["effect"]["op"] for found in agreed]

    def _replica(self, node: Any) -> str:
        if node not in self._servers:
            raise ParameterError("node", node, f"a replica: one of {', '.join(self._servers)}")
        return str(node)

    def state(self, node: str) -> dict[str, Any]:
        """Return the whole state of a node.

        Returns
        -------
        dict
            For a replica: ``role`` (``"down"`` while it is), ``view``, ``applied`` (how many requests) and ``machine``
            (the contents of its state machine). For a client ``state`` and ``disk`` as data.
        """
        if node not in self._servers:
            return super().state(node)
        state, _ = self._world.state(node, {"state": {"pbft": {"server": {"state": {"machine": True}}}}})
        if state is None:
            return {"role": "down", "view": None, "applied": 0, "machine": None}
        facts = self.status(node)
        machine = contents(state["pbft"]["server"]["state"]["machine"])
        return {"role": facts["role"], "view": facts["view"], "applied": facts["applied"], "machine": machine}

    @property
    def _spec(self) -> str | type | None:
        return machine_spec(self._client_config["machine"])


WORKING = ("primary", "backup")
"""The roles of replicas whose view has begun."""


def _faces(two_faced: Any, names: list[str]) -> Any:
    """Who is told something else by the first primary."""
    if isinstance(two_faced, (bool, np.bool_)):
        return "any" if two_faced else None
    told = units.members(two_faced, "two_faced", "True, False, or a list of names of replicas")
    if unknown := [it for it in told if it not in names[1:]]:
        raise ParameterError("two_faced", unknown, f"some of {', '.join(names[1:])}")
    return {"second": told}
