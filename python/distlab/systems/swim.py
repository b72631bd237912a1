"""SWIM: who belongs to a group, and who of them is up, at a cost that does not grow with it (notes 2.4)."""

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
from ..cluster.provocation import Limit, Provocation
from ..cluster.tolerance import ALL, CRASHES, DELAYS, LOSSES, Tolerance
from ..errors import ParameterError
from ..units import Duration
from ._limits import allow_recovery, identical, limited_names, loss_of, narrow
from .detection import DetectingCluster

__all__ = ["Swim"]

TARGETS = {"round robin": "round_robin", "random": "random"}

MOST_MEMBERS = 4_000
"""Every member keeps a table of all others."""


class Swim(DetectingCluster):
    """Members of a group that probe each other in turn, and spread news on the back of their messages.

    In each period a member pings one other. If there is no answer in time, it asks a few helpers to ping that member.
    If there is still none at the end of the period, the member is suspected; unless it contradicts in time, it counts
    as dead.

    Parameters
    ----------
    nodes : int or list of str
        How many members (``n0, n1, ...``), or their names; at most 4,000.
    heartbeat : duration
        The length of a protocol period: each member pings one other member in each.
    timeout : duration, optional
        How long a member waits for an answer before it asks helpers; by default a third of ``heartbeat``. It should be
        longer than a round trip, and the rest of the period longer than two.
    helpers : int, optional
        How many helpers it asks; by default 3, or fewer if there are not so many other members.
    targets : {"round robin", "random"}
        Whom a member pings next: all in turn, in a new random order each round; or any other member.
    alpha, beta : float
        Members are suspected for at least ``alpha`` periods, times the decimal logarithm of their number if that is
        above 1; and for ``beta`` times as long if nobody confirms the suspicion.
    confirmations : int
        How many other members must confirm a suspicion to make it as short as possible.
    patience : int
        How many times longer its periods and timeouts may get while a member misses answers, less one: it may be slow
        itself. 0: they never change.
    revive : int
        After how many periods a member pings one that it takes for dead, so that the halves of a partition find each
        other again.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: NobodyAhead, KnowledgeGrows.
    mutant : str, optional
        A rule that every member breaks, for mutation tests: one of ``Swim.mutants``.
    **options
        As for :class:`distlab.Cluster`.
    every
        The old name of ``heartbeat``.

    Raises
    ------
    ParameterError
        If a duration is 0, the timeout is not shorter than the period, there are not so many helpers, ...

    Notes
    -----
    :meth:`quality` counts a member as suspected once it is declared dead: a suspicion that it contradicts in time has
    no consequences.

    If the network loses so many messages that some member is usually suspected, ``tolerance`` does not require all
    suspicions to end.

    ``message_counts()`` has ``ping`` and ``ack`` between two members; ``ping_req`` to helpers, their ``ping_for`` and
    its ``ack_for``.

    Das, Gupta and Motivala, *SWIM* (2002). ``alpha``, ``beta``, ``confirmations`` and ``patience`` are those of
    Lifeguard (2017).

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
    _limit = Limit(("lie",), within=("crash",), options={"nodes": 5})
    _suspects = "declares dead"
    _kept = ("_config",)
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates"),
        most_down=ALL,
        heals="300s",
        idle=("suspected", "dead"),
    )
    mutants: ClassVar[tuple[str, ...]] = ("forget_lives", "believe_the_last", "never_refute", "leave_the_dead")
    _provoked: ClassVar[Mapping[str, Provocation]] = {
        "forget_lives": Provocation(
            {"nodes": 5},
            Plan(
                [
                    *((2, {"isolate": {"node": "n1"}}), (6, "heal")),
                    *((12, {"crash": {"node": "n1"}}), (12.5, {"recover": {"node": "n1"}})),
                ]
            ),
            within=(),
        ),
        "leave_the_dead": Provocation(
            {"nodes": 4, "alpha": 1, "beta": 1},
            Plan([(1, {"partition": {"groups": [["n0", "n1"], ["n2", "n3"]]}}), (9.9, "heal")]),
            within=(),
        ),
        "never_refute": Provocation(
            {"nodes": 4, "alpha": 1, "beta": 1},
            Plan([(1, {"isolate": {"node": "n1"}}), (9.9, "heal")]),
            within=(),
        ),
    }
    _config: dict[str, Any]

    @aliases(every="heartbeat")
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
        patience: int = 8,
        revive: int = 10,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", MOST_MEMBERS)
        if mutant is not None:
            units.choice(mutant, "mutant", self.mutants)
        period, most = units.positive(heartbeat, "heartbeat"), max(len(names) - 2, 0)
        wait = max(period // 3, 1) if timeout is None else units.positive(timeout, "timeout")
        if wait >= period:
            raise ParameterError("timeout", timeout, f"shorter than heartbeat ({units.seconds(period):g} s)")
        asked = min(3, most) if helpers is None else units.count(helpers, "helpers", least=0)
        if asked > most:
            raise ParameterError("helpers", helpers, f"at most {most}: all members but the two that are concerned")
        least = period * _factor(alpha, "alpha") * max(1.0, round(math.log10(len(names)), 9))  # alike on all machines
        wanted = units.count(confirmations, "confirmations", least=0, most=MOST_MEMBERS)
        suspicion = _suspicion(least, _factor(beta, "beta"), wanted)
        self._config = {
            "members": names,
            "period": period,
            "timeout": wait,
            "helpers": asked,
            "targets": TARGETS[units.choice(targets, "targets", tuple(TARGETS))],
            "suspicion": suspicion,
            "repeats": 4 * len(str(len(names))),
            "patience": units.count(patience, "patience", least=0, most=1_000),
            "revive": units.count(revive, "revive", most=1_000_000),
            "mutant": mutant,
        }
        super().__init__(identical(names, {"swim": {"config": self._config}}), **options)
        self._fit_tolerance(loss_of(options.get("network")))

    def _fit_tolerance(self, loss: float) -> None:
        """Adapt the tolerance to the length of periods, and to a network that loses messages all the time."""
        config, count = self._config, len(self._config["members"])
        allow_recovery(self, config["period"] * (3 * config["revive"] * (config["patience"] + 1) + count))
        # A probe fails if its own two messages, and the four of each helper, do not all arrive.
        failing = (1 - (1 - loss) ** 2) * (1 - (1 - loss) ** 4) ** config["helpers"]
        if count * failing > 0.1:
            narrow(self, idle=())

    def members(self, node: str) -> dict[str, tuple[str, tuple[int, int]]]:
        """Return what a member knows of the others; nothing if it is down itself.

        Returns
        -------
        dict of str to (str, (int, int))
            For each other member ``"alive"``, ``"suspect"`` or ``"dead"``, and its incarnation: how often it has
            started, and how often it has contradicted a suspicion since. News about a later incarnation replace all
            earlier ones; within one, "dead" replaces "suspect", and that "alive".
        """
        state, _ = self._world.state(self._known(node), {"state": {"swim": {"members": True}}})
        known = {} if state is None else state["swim"]["members"]
        return {name: (it["standing"], tuple(it["incarnation"])) for name, it in known.items()}

    @property
    def suspicion_timeouts(self) -> tuple[float, ...]:
        """How long a member is suspected before it counts as dead, in seconds, by the number of confirmations.

        Examples
        --------
        >>> import distlab as dl
        >>> [round(it, 3) for it in dl.Swim(10).suspicion_timeouts]
        [30.0, 17.5, 10.188, 5.0]
        """
        return tuple(map(units.seconds, self._config["suspicion"]))

    @journaled
    def join(self, name: str) -> Self:
        """Add a new member. It knows the first ones, and the others hear of it from those that it pings.

        Raises
        ------
        ParameterError
            If the name is taken. A member that was down belongs again as soon as it is back.

        Examples
        --------
        >>> import distlab as dl
        >>> swim = dl.Swim(5, seed=1).join("late").run(until="10s")
        >>> all("late" in swim.members(name) for name in swim.nodes if name != "late")
        True
        """
        if units.name(name, "name", "the name of a member") in self._world.names:
            raise ParameterError("name", name, "a name that nobody has")
        self._join({name: {"swim": {"config": self._config}}})
        return self


def _factor(value: float, parameter: str) -> float:
    return units.number(value, parameter, "a number, 1 or more", least=1)


def _suspicion(least_ns: float, beta: float, wanted: int) -> list[int]:
    """How long a suspicion lasts, by how many have confirmed it: shorter by the logarithm."""
    longest = least_ns * beta
    if longest > 2**62:
        raise ParameterError("beta", beta, "less: a suspicion would last longer than 146 years")
    if wanted == 0:
        return [nanoseconds(least_ns / units.SECOND, "alpha")]
    shares = [math.log(confirmed + 1) / math.log(wanted + 1) for confirmed in range(wanted + 1)]
    return [round(longest - (longest - least_ns) * share) for share in shares]
