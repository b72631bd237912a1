"""SWIM: group membership and failure detection with a constant message load per member (notes 2.4)."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Literal, Self, Unpack

from .. import units
from .._aliases import aliases
from .._core import nanoseconds
from ..cluster.journal import journaled
from ..cluster.options import ClusterOptions
from ..cluster.plan import Plan
from ..cluster.scenarios import Limit, MutantScenario
from ..cluster.tolerance import ALL, CRASHES, DELAYS, LOSSES, Tolerance
from ..errors import ParameterError
from ..units import Duration
from ._limits import allow_recovery, identical, limited_names, loss_of, narrow
from .detection import DetectingCluster

__all__ = ["Swim"]

TARGETS = {"round robin": "round_robin", "random": "random"}

MAX_MEMBERS = 4_000
"""The maximum number of members. Every member keeps a table of all others."""


class Swim(DetectingCluster):
    """SWIM membership: members probe each other in turn, and piggyback membership updates on the probes.

    In each protocol period, a member pings one other member. If no ack arrives in time, it asks a few helpers to ping
    that member indirectly. Without an ack by the end of the period, the member is suspected. It is declared dead unless
    it refutes the suspicion in time.

    Parameters
    ----------
    nodes : int or list of str
        The number of members (``n0, n1, ...``), or their names; at most 4,000.
    heartbeat : duration
        The length of a protocol period: each member pings one other member in each.
    timeout : duration, optional
        The time that a member waits for an ack before it probes indirectly; by default a third of ``heartbeat``. It
        should exceed one round trip, and the rest of the period should exceed two.
    helpers : int, optional
        The number of members asked to probe indirectly; by default 3, or fewer in a smaller group.
    targets : {"round robin", "random"}
        The choice of probe targets: all members in turn, in a new random order each round, or a random member.
    alpha, beta : float
        The minimum suspicion timeout is ``alpha * max(1, log10(n))`` periods for n members. Without confirmations from
        other members, the timeout is ``beta`` times as long.
    confirmations : int
        The number of confirmations at which the suspicion timeout reaches its minimum.
    max_health_multiplier : int
        The limit of Lifeguard's local health multiplier. A member that misses acks may be slow itself, so it stretches
        its periods and timeouts by a factor of up to ``max_health_multiplier + 1``. 0 disables this.
    revive : int
        The number of periods between pings to a dead member, through which the sides of a healed partition find each
        other again.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: NobodyAhead, KnowledgeGrows.
    mutant : str, optional
        A deliberate bug, for mutation testing: one of ``Swim.mutants``.
    **options
        As for :class:`distlab.Cluster`.
    every
        The old name of ``heartbeat``.
    patience
        The old name of ``max_health_multiplier``.

    Raises
    ------
    ParameterError
        If a duration is 0, the timeout is not shorter than the period, or the group is too small for ``helpers``.

    Notes
    -----
    :meth:`quality` counts a member as suspected only once it is declared dead, because a suspicion that is refuted in
    time has no consequences.

    If the network loses so many messages that some member is usually suspected, ``tolerance`` does not require all
    suspicions to end.

    ``message_counts()`` has ``ping`` and ``ack`` for direct probes, and ``ping_req``, ``ping_for`` and ``ack_for`` for
    indirect ones.

    See Das, Gupta and Motivala, *SWIM* (2002). The parameters ``alpha``, ``beta``, ``confirmations`` and
    ``max_health_multiplier`` come from Lifeguard (2017).

    Examples
    --------
    >>> import distlab as dl
    >>> swim = dl.Swim(10, seed=1).at("10s").crash("n3").run(until="40s")
    >>> swim.members("n0")["n3"], swim.members("n0")["n4"]
    (('dead', (1, 0)), ('alive', (1, 0)))
    >>> swim.message_counts()["ping"]
    389
    """

    _protocol = "swim"
    _breaking_point = Limit(("lie",), within=("crash",), options={"nodes": 5})
    _suspects = "declares dead"
    _kept = ("_config",)
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates"),
        most_down=ALL,
        heals="300s",
        idle=("suspected", "dead"),
    )
    mutants: ClassVar[tuple[str, ...]] = ("forget_lives", "believe_the_last", "never_refute", "leave_the_dead")
    _mutant_scenarios: ClassVar[Mapping[str, MutantScenario]] = {
        "forget_lives": MutantScenario(
            {"nodes": 5},
            Plan(
                [
                    *((2, {"isolate": {"node": "n1"}}), (6, "heal")),
                    *((12, {"crash": {"node": "n1"}}), (12.5, {"recover": {"node": "n1"}})),
                ]
            ),
            within=(),
        ),
        "leave_the_dead": MutantScenario(
            {"nodes": 4, "alpha": 1, "beta": 1},
            Plan([(1, {"partition": {"groups": [["n0", "n1"], ["n2", "n3"]]}}), (9.9, "heal")]),
            within=(),
        ),
        "never_refute": MutantScenario(
            {"nodes": 4, "alpha": 1, "beta": 1},
            Plan([(1, {"isolate": {"node": "n1"}}), (9.9, "heal")]),
            within=(),
        ),
    }
    _config: dict[str, Any]

    @aliases(every="heartbeat", patience="max_health_multiplier")
    def __init__(
        self,
        nodes: int | Sequence[str] = 10,
        *,
        heartbeat: Duration = "1s",
        timeout: Duration | None = None,
        helpers: int | None = None,
        targets: Literal["round robin", "random"] = "round robin",
        alpha: float = 5.0,
        beta: float = 6.0,
        confirmations: int = 3,
        max_health_multiplier: int = 8,
        revive: int = 10,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", MAX_MEMBERS)
        if mutant is not None:
            units.choice(mutant, "mutant", self.mutants)
        period, most = units.positive(heartbeat, "heartbeat"), max(len(names) - 2, 0)
        wait = max(period // 3, 1) if timeout is None else units.positive(timeout, "timeout")
        if wait >= period:
            raise ParameterError("timeout", timeout, f"shorter than heartbeat ({units.seconds(period):g} s)")
        helper_count = min(3, most) if helpers is None else units.count(helpers, "helpers", least=0)
        if helper_count > most:
            raise ParameterError("helpers", helpers, f"at most {most}: all members except the prober and its target")
        # The logarithm is rounded so that all platforms get the same timeout.
        least = period * _factor(alpha, "alpha") * max(1.0, round(math.log10(len(names)), 9))
        wanted = units.count(confirmations, "confirmations", least=0, most=MAX_MEMBERS)
        suspicion = _suspicion(least, _factor(beta, "beta"), wanted)
        self._config = {
            "members": names,
            "period": period,
            "timeout": wait,
            "helpers": helper_count,
            "targets": TARGETS[units.choice(targets, "targets", tuple(TARGETS))],
            "suspicion": suspicion,
            "repeats": 4 * len(str(len(names))),
            "patience": units.count(max_health_multiplier, "max_health_multiplier", least=0, most=1_000),
            "revive": units.count(revive, "revive", most=1_000_000),
            "mutant": mutant,
        }
        super().__init__(identical(names, {"swim": {"config": self._config}}), **options)
        self._fit_tolerance(loss_of(options.get("network")))

    def _fit_tolerance(self, loss: float) -> None:
        """Adapt the tolerance to the protocol period, and to a network with permanent message loss."""
        config, count = self._config, len(self._config["members"])
        allow_recovery(self, config["period"] * (3 * config["revive"] * (config["patience"] + 1) + count))
        # A probe fails if the direct path (two messages) and each indirect path (four messages) all lose one.
        failing = (1 - (1 - loss) ** 2) * (1 - (1 - loss) ** 4) ** config["helpers"]
        if count * failing > 0.1:
            narrow(self, idle=())

    def members(self, node: str) -> dict[str, tuple[str, tuple[int, int]]]:
        """Return the member list of ``node``; an empty dict if it is down.

        Returns
        -------
        dict of str to (str, (int, int))
            For each other member, its status (``"alive"``, ``"suspect"`` or ``"dead"``) and its incarnation: the number
            of its starts, and of its refutations since the last start. An update with a higher incarnation overrides
            all earlier ones. Within one incarnation, "dead" overrides "suspect", which overrides "alive".
        """
        state, _ = self._world.state(self._known(node), {"state": {"swim": {"members": True}}})
        known = {} if state is None else state["swim"]["members"]
        return {name: (it["standing"], tuple(it["incarnation"])) for name, it in known.items()}

    @property
    def suspicion_timeouts(self) -> tuple[float, ...]:
        """The suspicion timeout in seconds, for 0, 1, 2, ... confirmations.

        Examples
        --------
        >>> import distlab as dl
        >>> [round(it, 3) for it in dl.Swim(10).suspicion_timeouts]
        [30.0, 17.5, 10.188, 5.0]
        """
        return tuple(map(units.seconds, self._config["suspicion"]))

    @journaled
    def join(self, name: str) -> Self:
        """Add a member. It starts with the list of the initial members, and announces itself in its pings.

        Raises
        ------
        ParameterError
            If the name is taken. A member that has crashed rejoins by itself when it restarts.

        Examples
        --------
        >>> import distlab as dl
        >>> swim = dl.Swim(5, seed=1).join("late").run(until="10s")
        >>> all("late" in swim.members(name) for name in swim.nodes if name != "late")
        True
        """
        if units.name(name, "name", "the name of a member") in self._world.names:
            raise ParameterError("name", name, "a name that is not in use")
        self._join({name: {"swim": {"config": self._config}}})
        return self


def _factor(value: float, parameter: str) -> float:
    return units.number(value, parameter, "a number, 1 or more", least=1)


def _suspicion(least_ns: float, beta: float, wanted: int) -> list[int]:
    """Return the suspicion timeout in nanoseconds for each number of confirmations. It shrinks logarithmically."""
    longest = least_ns * beta
    if longest > 2**62:
        raise ParameterError("beta", beta, "a smaller value: a suspicion would last longer than 146 years")
    if wanted == 0:
        return [nanoseconds(least_ns / units.SECOND, "alpha")]
    shares = [math.log(confirmed + 1) / math.log(wanted + 1) for confirmed in range(wanted + 1)]
    return [round(longest - (longest - least_ns) * share) for share in shares]
