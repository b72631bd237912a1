"""The class ``Synod``: consensus on one value (Lamport, *Paxos Made Simple*, 2001)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Unpack

from ... import units
from ..._core import stored_value
from ...cluster import Cluster, Op
from ...cluster.options import ClusterOptions
from ...cluster.scenarios import Limit, MutantScenario
from ...cluster.tolerance import CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ...cluster.workload import Load
from ...cluster.workload_options import (
    KEY_OPTIONS,
    Clients,
    WorkloadOptions,
    calling_nodes,
    workload_method,
    workload_of,
)
from ...errors import ParameterError
from ...units import Duration
from .._limits import allow_recovery
from ..quorums import quorum_sizes
from ..sizes import limited_names
from .scenarios import SCENARIOS

if TYPE_CHECKING:
    from ...exploring.specification import Spec

__all__ = ["Synod"]

_MAX_NODES = 1_000
"""The maximum number of acceptors, and of proposers."""


class Synod(Cluster):
    """Single-decree Paxos: proposers compete to have one value chosen by a quorum of acceptors.

    Parameters
    ----------
    acceptors, proposers : int or list of str
        Their numbers (``a0, a1, ...`` and ``p0, p1, ...``; at most 1,000 each), or their names. By default 3 and 2.
    nodes : int or list of str, optional
        Another name for ``acceptors``, which all systems share.
    quorums : (int, int), optional
        The number of acceptors that phase 1 and phase 2 need; by default majorities. They are safe exactly if their sum
        exceeds the number of acceptors. Unsafe sizes are allowed, for demonstrations.
    timeout : duration
        How long a proposer waits for a quorum. It doubles with each failed ballot, up to 64 times its value.
    backoff : duration, (duration, duration) or None
        The range of the random wait after a failed ballot, which doubles in the same way. With None a proposer retries
        at once, so two of them can duel forever.
    tries : int, optional
        The number of ballots after which a proposal ends as ``"info"``; unlimited by default. Set it to make the state
        space of :meth:`explore` finite.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: OneValueChosen, ChosenWasProposed, ProposalsKeepChosen.
    mutant : str, optional
        A deliberate bug in every node, for mutation testing: one of ``Synod.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Examples
    --------
    >>> import distlab as dl
    >>> synod = dl.Synod(acceptors=3, proposers=2, seed=1)
    >>> one, two = synod.propose("p0", "tea"), synod.propose("p1", "coffee")
    >>> synod.run_until(one), synod.run_until(two), one.result == two.result == synod.chosen
    (True, True, True)
    """

    _protocol = "synod"
    _kept = ("_acceptors", "_proposers", "_quorums")
    _breaking_point = Limit(weaker={"quorums": (1, 1)}, within=("partition",), options={"proposers": 5})
    _mutant_scenarios: ClassVar[Mapping[str, MutantScenario]] = SCENARIOS
    mutants: ClassVar[tuple[str, ...]] = tuple(SCENARIOS)
    # Closed loops all start at once, so the proposers compete for the first decision.
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
        heals="3min",
        idle=("waiting",),
        load={"think": 0.05},
    )

    def __init__(
        self,
        acceptors: int | Sequence[str] | None = None,
        proposers: int | Sequence[str] = 2,
        *,
        nodes: int | Sequence[str] | None = None,
        quorums: tuple[int, int] | None = None,
        timeout: Duration = "100ms",
        backoff: Duration | tuple[Duration, Duration] | None = ("5ms", "25ms"),
        tries: int | None = None,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        if nodes is not None and acceptors is not None:
            raise ParameterError("nodes", nodes, "None, since acceptors is given")
        given, parameter = (acceptors, "acceptors") if nodes is None else (nodes, "nodes")
        self._acceptors = limited_names(3 if given is None else given, parameter, "a", _MAX_NODES)
        self._proposers = limited_names(proposers, "proposers", "p", _MAX_NODES)
        if shared := sorted({*self._acceptors} & {*self._proposers}):
            raise ParameterError("proposers", shared, "names that no acceptor has")
        self._quorums = quorum_sizes(quorums, len(self._acceptors))
        config: dict[str, Any] = {
            "acceptors": self._acceptors,
            "quorums": self._quorums,
            "timeout": units.positive(timeout, "timeout"),
            "backoff": None if backoff is None else units.span(backoff, "backoff"),
            "tries": None if tries is None else units.count(tries, "tries", most=2**32 - 1),
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        acceptor, proposer = ({"synod": {role: {"config": config}}} for role in ("acceptor", "proposer"))
        super().__init__(dict.fromkeys(self._acceptors, acceptor) | dict.fromkeys(self._proposers, proposer), **options)
        slowest_ballot_ns = 64 * (config["timeout"] + (0 if backoff is None else config["backoff"]["max"]))
        allow_recovery(self, 20 * slowest_ballot_ns)

    @property
    def acceptors(self) -> list[str]:
        """The names of the acceptors."""
        return list(self._acceptors)

    @property
    def proposers(self) -> list[str]:
        """The names of the proposers."""
        return list(self._proposers)

    def propose(self, proposer: str, value: Any) -> Op:
        """Propose a value, which is any data but None. The result is the chosen value, which may be another one."""
        units.choice(self._known(proposer), "proposer", self._proposers)
        if value is None:
            raise ParameterError("value", value, "any data but None, which means that nothing is chosen")
        return self.call(proposer, {"synod": {"propose": {"value": stored_value(value)}}})

    def promised(self, acceptor: str) -> tuple[int, str] | None:
        """Return the highest ballot that an acceptor has promised, as (round, proposer); None before the first."""
        ballot = _ballot(self._disk(acceptor)["promised"])
        return ballot if ballot[0] else None

    def votes(self, acceptor: str) -> list[tuple[tuple[int, str], Any]]:
        """Return the proposals that an acceptor has accepted, as (ballot, value), oldest first."""
        return [(_ballot(it["ballot"]), it["value"]) for it in self._disk(acceptor)["votes"]]

    def _disk(self, acceptor: str) -> Any:
        units.choice(self._known(acceptor), "acceptor", self._acceptors)
        return self._world.state(acceptor, {"disk": True})[1]["synod"]

    @property
    def chosen(self) -> Any:
        """The value that a quorum has accepted in one ballot, even if no proposer knows it yet; otherwise None.

        A vote counts as soon as it is written, so on a slow disk a crash before the sync can still undo it. If unsafe
        quorums have chosen several values, this is the one from the lowest round.
        """
        votes = [vote for acceptor in self._acceptors for vote in self.votes(acceptor)]
        counts = Counter(ballot for ballot, _ in votes)
        ballots = [ballot for ballot, count in counts.items() if count >= self._quorums[1]]
        return dict(votes)[min(ballots)] if ballots else None

    @workload_method(unused=KEY_OPTIONS)
    def workload(self, clients: Clients = None, **options: Unpack[WorkloadOptions]) -> Load:
        """Start a workload of proposals with distinct integers. Each runs both phases, and returns the chosen value.

        Parameters
        ----------
        clients : int or list of str, optional
            The names of the proposers, or a number n for the first n. All by default.
        **options
            As for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> synod = dl.Synod(seed=1)
        >>> load = synod.workload(limit=20)
        >>> {op.result for op in synod.run().history} == {synod.chosen}
        True
        """
        names = calling_nodes(self, clients, self._proposers, options)
        return self.load(workload_of(self, names, options, reads=0.0, first_value=self._unused_value()))

    def duel(self) -> Spec:
        """Return a specification in which two proposers without backoff compete for this cluster's acceptors.

        Rounds only grow, so no state of the cluster itself ever repeats. The specification runs the same protocol, but
        counts rounds from the lower proposer's, and takes a whole round trip as one step. The model checker can then
        show the livelock as a cycle.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.explore(dl.Synod(backoff=None).duel()).ok
        False
        """
        from .duel import Duel

        return Duel(Synod(len(self._acceptors), 2, quorums=self._quorums, backoff=None, manual=True))


def _ballot(data: Mapping[str, Any]) -> tuple[int, str]:
    return data["round"], data["proposer"]
