"""The class ``Synod``: consensus on one value (Lamport, *Paxos Made Simple*, 2001)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Self, Unpack

from ... import units
from ..._core import stored_value
from ..._support._rules import Rules, not_with, refused
from ...cluster import Op, Traits
from ...cluster.faults.machine_use import Uses
from ...cluster.faults.scenarios import Limit
from ...cluster.faults.tolerance import CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ...cluster.hardware import at_least, stretched
from ...cluster.nodes.portrait import NodeSummary
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...cluster.workload_options import (
    KEY_OPTIONS,
    Clients,
    WorkloadOptions,
    calling_nodes,
    unused_value,
    workload_method,
    workload_of,
)
from ...cluster.workloads.workload import Load
from ...errors import ParameterError
from ...units import Duration
from .._limits import allow_recovery
from .._readable import ReadableCluster, ReadableState, ballot_text, short
from ..quorums import quorum_sizes
from ..sizes import limited_names
from .portrait import summary_of
from .prefabricated import Ballot, Ballots
from .scenarios import SCENARIOS
from .words import WORDS

if TYPE_CHECKING:
    from ...exploring.specification import Spec

__all__ = ["Synod"]

_MAX_NODES = 1_000
"""The maximum number of acceptors, and of proposers."""


@Rules(nodes=refused(not_with("acceptors")))
class Synod(ReadableCluster):
    """Single-decree Paxos: proposers compete to have one value chosen by a quorum of acceptors.

    Parameters
    ----------
    acceptors, proposers : int or list of str
        Their numbers (``a0, a1, ...`` and ``p0, p1, ...``; at most 1,000 each), or their names. By default 3 and 2.
    seed, network
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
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

    _traits = Traits(
        protocol="synod",
        machine_parts=("disk",),
        breaking_point=Limit(weaker={"quorums": (1, 1)}, within=("partition",), options={"proposers": 5}),
        mutant_scenarios=SCENARIOS,
        words=WORDS,
        peer_roles=("acceptor",),
        check_advice="Synod promises that only one value is chosen, which check_invariants=True checks during a run",
    )
    _kept = ("_acceptors", "_config", "_proposers", "_quorums")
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
        timeout: Duration = at_least("100ms"),
        backoff: Duration | tuple[Duration, Duration] | None = at_least(("5ms", "25ms")),
        tries: int | None = None,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        given, parameter = (acceptors, "acceptors") if nodes is None else (nodes, "nodes")
        self._acceptors = limited_names(3 if given is None else given, parameter, "a", _MAX_NODES)
        self._proposers = limited_names(proposers, "proposers", "p", _MAX_NODES)
        if shared := sorted({*self._acceptors} & {*self._proposers}):
            way = "crash a proposer and an acceptor together, or use dl.Paxos, whose servers have both roles"
            raise ParameterError("proposers", shared, f"names that no acceptor has; for one server with both, {way}")
        self._quorums = quorum_sizes(quorums, len(self._acceptors))
        factor = self._pace(options, len(self._acceptors)).factor("100ms", 5)
        timeout, backoff = stretched(timeout, factor), stretched(backoff, factor)
        config: dict[str, Any] = {
            "acceptors": self._acceptors,
            "quorums": self._quorums,
            "timeout": units.positive(timeout, "timeout"),
            "backoff": None if backoff is None else units.span(backoff, "backoff"),
            "tries": None if tries is None else units.count(tries, "tries", most=2**32 - 1),
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        self._config = config
        acceptor, proposer = ({"synod": {role: {"config": config}}} for role in ("acceptor", "proposer"))
        super().__init__(dict.fromkeys(self._acceptors, acceptor) | dict.fromkeys(self._proposers, proposer), **options)

    def _fit_tolerance(self) -> None:
        backoff = self._config["backoff"]
        slowest_ballot_ns = 64 * (self._config["timeout"] + (0 if backoff is None else backoff["max"]))
        allow_recovery(self, 20 * slowest_ballot_ns)

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        only_accepts = node in self._acceptors and node not in self._proposers
        return uses._replace(no_timers="an acceptor has no timers") if only_accepts else uses

    @property
    def acceptors(self) -> list[str]:
        """The names of the acceptors."""
        return list(self._acceptors)

    @property
    def proposers(self) -> list[str]:
        """The names of the proposers."""
        return list(self._proposers)

    @property
    def _ballots(self) -> Ballots:
        return Ballots(self._acceptors, self._proposers)

    def propose(self, proposer: str, value: Any, *, ballot: int | tuple[int, str] | None = None) -> Op:
        """Propose a value. The result is the chosen value, which may be another one.

        Parameters
        ----------
        proposer : str
            The proposer.
        value : object
            Any data but None.
        ballot : int or (int, str), optional
            The round of the first ballot, above all that this proposer has used; by default its next one. A proposer
            that is busy abandons its ballot and its value for these. Retries choose their own rounds.

        Examples
        --------
        >>> import distlab as dl
        >>> synod = dl.Synod()
        >>> op = synod.propose("p1", "tea", ballot=7)
        >>> synod.run().votes("a0")
        [((7, 'p1'), 'tea')]
        """
        units.exact_choice(self._known(proposer), "proposer", self._proposers)
        if value is None:
            raise ParameterError("value", value, "any data but None, which means that nothing is chosen")
        value = stored_value(value)
        if ballot is not None:
            self._prepare_for(proposer, ballot, value)
        return self.call(proposer, {"synod": {"propose": {"value": value}}})

    def _prepare_for(self, proposer: str, ballot: Any, value: Any) -> None:
        """Make a proposer idle, so that its next call proposes ``value`` in ``ballot``."""
        number, owner = self._ballots.checked(ballot, "ballot")
        if owner not in (None, proposer):
            raise ParameterError("ballot", ballot, f"a ballot of {proposer}, such as {number}")
        state, disk = self._world.state(proposer)
        if state is None:
            raise ParameterError("proposer", proposer, "a proposer that is up")
        if self._has_queued_call(proposer):
            problem = f"{proposer} has not begun its previous proposal: run the cluster first, or use manual=True"
            raise ParameterError("ballot", ballot, "None", problem)
        if number <= (used := disk["synod"]["round"]):
            raise ParameterError("ballot", ballot, f"a round above {used}, the latest of {proposer}")
        fields = state["synod"]["proposer"]
        fields |= {
            "phase": "idle",
            "responders": [],
            "failures": 0,
            "calls": [(op, value) for op, _ in fields["calls"]],
        }
        self.edit(proposer, state=state, disk={"synod": disk["synod"] | {"round": number - 1}})

    def _has_queued_call(self, proposer: str) -> bool:
        found, index = self._world.outcomes(), self._world.names.index(proposer)
        unanswered = int(((found["node"] == index) & (found["replied_ns"] < 0)).sum())
        return unanswered > int(self.status(proposer)["waiting"])

    @journaled
    def set_state(self, node: str, *, promised: Any = ..., accepted: Any = ...) -> Self:
        """Set the state of an acceptor, as an exam question gives it. Parts that are not given stay unchanged.

        A ballot is a pair (round, proposer), or only a round. The latter belongs to an earlier proposer outside the
        cluster, and is shown as ``(round, None)``. It is lower than any proposer's ballot of the same round.

        Parameters
        ----------
        node : str
            The acceptor.
        promised : ballot or None
            The highest ballot that it has promised. By default it is raised to that of ``accepted``, if necessary.
        accepted : (ballot, value) or None
            The proposal that it has accepted, which replaces all its votes. The proposer of that ballot continues
            above it. In a real run, a quorum has promised that ballot: set their promises too, or a lower ballot may
            still succeed and violate an invariant.

        Raises
        ------
        ParameterError
            If such a state is impossible: a promise below the accepted ballot, or two values in one ballot.

        Examples
        --------
        >>> import distlab as dl
        >>> synod = dl.Synod().set_state("a0", promised=4, accepted=(2, "tea")).crash("a2")
        >>> op = synod.propose("p0", "coffee", ballot=5)
        >>> synod.run().chosen
        'tea'
        """
        disk, ballots = self._disk(node), self._ballots
        if not self.up(node):
            raise ParameterError("node", node, "an acceptor that is up")
        votes = self.votes(node) if accepted is ... else [] if accepted is None else [ballots.vote(accepted)]
        latest = votes[-1][0] if votes else None
        if promised is ...:
            promise = max(self.promised(node), latest, key=ballots.rank)
        else:
            promise = None if promised is None else ballots.checked(promised, "promised")
            if promise is not None and latest is not None and promise == (latest[0], None):
                promise = latest
            if ballots.rank(promise) < ballots.rank(latest):
                raise ParameterError("promised", promised, f"at least {ballot_text(latest)}, the accepted ballot")
        disk["promised"] = ballots.data(promise)
        if accepted is not ...:
            if votes:
                self._use_ballot(node, *votes[0])
            if disk["votes"]:  # the invariants notice that votes are gone only if their list is shorter
                self.edit(node, disk={"synod": disk | {"votes": []}})
            disk["votes"] = [{"ballot": ballots.data(ballot), "value": value} for ballot, value in votes]
        return self.edit(node, disk={"synod": disk})

    def _use_ballot(self, voter: str, ballot: Ballot, value: Any) -> None:
        """Ensure that a ballot never carries a value other than this one."""
        for other in (it for it in self._acceptors if it != voter):
            if (known := dict(self.votes(other)).get(ballot, value)) != value:
                allowed = f"the value {known!r}, which {other} has accepted in the same ballot"
                raise ParameterError("accepted", (ballot, value), allowed)
        number, proposer = ballot
        if proposer is None:
            return
        facts, disk = self.state(proposer), self._world.state(proposer)[1]["synod"]
        if number == disk["round"] and facts["role"] == "accepting" and facts["value"] == value:
            return
        if number >= disk["round"] and facts["role"] != "idle" and (number > disk["round"] or self.up(proposer)):
            allowed = f"a ballot without a proposer, such as {number}, since {proposer} is {facts['role']}"
            raise ParameterError("accepted", (ballot, value), allowed)
        if number > disk["round"]:
            self.edit(proposer, disk={"synod": disk | {"round": number}})

    def promised(self, acceptor: str) -> Ballot | None:
        """Return the highest ballot that an acceptor has promised, as (round, proposer); None before the first."""
        return self._ballots.read(self._disk(acceptor)["promised"])

    def votes(self, acceptor: str) -> list[tuple[Ballot, Any]]:
        """Return the proposals that an acceptor has accepted, as (ballot, value), oldest first."""
        return [self._vote(it) for it in self._disk(acceptor)["votes"]]

    def _vote(self, data: Mapping[str, Any]) -> tuple[Ballot, Any]:
        return self._ballots.read(data["ballot"]) or (0, None), data["value"]

    def state(self, node: str) -> dict[str, Any]:
        """Return the state of a node.

        Returns
        -------
        dict
            ``role``; for an acceptor ``promised`` and ``accepted``, as :meth:`set_state` takes them; for a proposer its
            latest ``ballot``, the ``value`` that it proposes, and the chosen value that it has ``learned``. ``state``
            and ``disk`` have the simulator's data, as for :meth:`edit`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Synod().set_state("a0", accepted=((2, "p1"), "tea")).state("a0")
        <a0: role='acceptor', promised=(2, 'p1'), accepted=((2, 'p1'), 'tea')>
        """
        data, status = super().state(node), self.status(node)
        disk = data["disk"]["synod"]
        if node in self._acceptors:
            accepted = self._vote(disk["votes"][-1]) if disk["votes"] else None
            facts: dict[str, Any] = {"promised": self._ballots.read(disk["promised"]), "accepted": accepted}
        else:
            fields: Any = data["state"]["synod"]["proposer"] if data["state"] else {"phase": "", "calls": []}
            own = fields["calls"][0][1] if fields["calls"] else None
            value = fields["phase"]["accepting"]["value"] if status["role"] == "accepting" else own
            ballot = (disk["round"], node) if disk["round"] else None
            facts = {"ballot": ballot, "value": value, "learned": status["learned"]}
        return ReadableState(node, data, {"role": status["role"], **facts})

    def node_summary(self, node: str) -> NodeSummary:
        """Return the summary of a node for plots and the player. Its role is its state in the latest ballot.

        Examples
        --------
        >>> import distlab as dl
        >>> synod = dl.Synod()
        >>> synod.propose("p0", "tea")
        >>> [synod.run(until="1s").node_summary(name).role for name in ("a0", "p0", "p1")]
        ['accepted', 'learned', 'proposer']
        """
        return summary_of(self.state(node)) if self.up(node) else NodeSummary("down")

    def _content_text(self, kind: str, fields: Any) -> str:
        text = ballot_text(self._ballots.read(fields["ballot"]))
        if kind == "promise" and fields["accepted"] is not None:
            ballot, value = self._vote(fields["accepted"])
            return f"{text}, has accepted {short(value)} in {ballot_text(ballot)}"
        if kind == "reject":
            return f"{text}, has promised {ballot_text(self._ballots.read(fields['promised']))}"
        return f"{text} {short(fields['value'])}" if kind == "accept" else text

    def _disk(self, acceptor: str) -> Any:
        units.exact_choice(self._known(acceptor), "acceptor", self._acceptors)
        return self._world.state(acceptor, {"disk": True})[1]["synod"]

    @property
    def chosen(self) -> Any:
        """The value that a quorum has accepted in one ballot, even if no proposer knows it yet; otherwise None.

        A vote counts as soon as it is written, so on a slow disk a crash before the sync can still undo it. If unsafe
        quorums have chosen several values, this is the one from the lowest round.
        """
        return next(iter(self._chosen_values()), None)

    def _chosen_values(self) -> list[Any]:
        """Return the value of each ballot that a quorum has accepted, from the lowest ballot on."""
        votes = [vote for acceptor in self._acceptors for vote in self.votes(acceptor)]
        counts = Counter(ballot for ballot, _ in votes)
        ballots = [ballot for ballot, count in counts.items() if count >= self._quorums[1]]
        values = dict(votes)
        return [values[it] for it in sorted(ballots, key=self._ballots.rank)]

    @workload_method(unused=KEY_OPTIONS)
    def workload(self, clients: Clients = None, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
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
        return self.load(
            workload_of(self, names, options, reads=0.0, first_value=unused_value(self._world.workload_columns()))
        )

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

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the ballots of each proposer, the promises and votes of each acceptor, and when a value is chosen.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ...plot.systems._systems import draw, draw_synod

        return draw(draw_synod, self, ax, **options)
