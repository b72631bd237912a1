"""The Byzantine generals: agreement although some lie, with oral or signed messages (notes 2.4)."""

from __future__ import annotations

import itertools
import math
import random
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, ClassVar, Literal, NamedTuple, Unpack

from .. import units
from .._aliases import aliases
from .._saved import savable
from ..cluster import Cluster
from ..cluster.options import ClusterOptions, as_data
from ..cluster.provocation import Limit, Provocation
from ..cluster.tolerance import Tolerance
from ..errors import ParameterError
from ..units import Duration
from .sizes import limited_names

if TYPE_CHECKING:
    from ..exploring.exploration import Exploration

__all__ = ["Generals", "Verdict"]

MOST_MESSAGES = 2_000_000
"""More messages than this take too long."""

MOST_WAYS = 100_000
"""More ways to lie than this take too long to try one by one."""

Order = Literal["attack", "retreat"]


@savable
class Verdict(NamedTuple):
    """How the loyal generals fared against one way to lie.

    Attributes
    ----------
    order : str or None
        What a loyal commander ordered; None if it is a traitor.
    lies : dict of str to list of str
        What each traitor said, in order.
    decisions : dict of str to str
        What each loyal lieutenant decided.
    agree : bool
        Whether they decided alike.
    obeyed : bool or None
        Whether they did what the commander ordered; None if it is a traitor.
    """

    order: str | None
    lies: dict[str, list[str]]
    decisions: dict[str, str | None]
    agree: bool
    obeyed: bool | None

    @property
    def ok(self) -> bool:
        """Whether the loyal lieutenants agreed, and obeyed a loyal commander."""
        return self.agree and self.obeyed is not False

    @property
    def vacuous(self) -> str | None:
        """The reason why ``ok`` could not have been False; None if it could."""
        return None if len(self.decisions) + (self.obeyed is not None) > 1 else "fewer than two generals are loyal"


class Generals(Cluster):
    """Generals who must agree to attack or to retreat, though some of them are traitors (Lamport et al. 1982).

    The first, ``g0``, is the commander. The others, its lieutenants, tell each other what they have heard, and do what
    most say. That works if fewer than a third are traitors.

    Parameters
    ----------
    nodes : int or list of str
        How many generals (``g0, g1, ...``; at most 10,000), or their names.
    rounds : int
        How often orders are passed on: as often as there may be traitors. This is the m of the algorithm OM(m).
    order : {"attack", "retreat"}, optional
        What the commander orders; by default either, at random.
    traitors : int or list of str, optional
        Which generals are traitors, or how many of them, chosen at random; by default as many as ``rounds``.
    lie : {"any", "flip", "split"}
        What traitors say instead of what they should: anything, at random; the opposite; or to attack to generals with
        an even number and to retreat to the others.
    signed : bool
        Whether messages are signed: the algorithm SM(m), which works with any number of traitors up to ``rounds``.
    timeout : duration
        How long a round lasts: longer than any message takes. A message that is not there by then counts as an order to
        retreat.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: SameOrder, LoyalObeyed.
    mutant : str, optional
        A rule that every general breaks, for mutation tests: one of ``Generals.mutants``.
    **options
        As for :class:`distlab.Cluster`.
    wait
        The old name of ``timeout``.

    Raises
    ------
    ParameterError
        If ``rounds`` is above the number of generals less two, or there would be millions of messages, ...

    Examples
    --------
    Three generals cannot tell which of two is the traitor; four can:

    >>> import distlab as dl
    >>> [dl.Generals(n, rounds=1).explore().ok for n in (3, 4)]
    [False, True]
    >>> generals = dl.Generals(4, order="attack", traitors=["g3"], lie="flip").run()
    >>> generals.decisions, generals.metrics["sent"]
    ({'g1': 'attack', 'g2': 'attack'}, 9)
    """

    _protocol = "generals"
    _limit = Limit(options={"nodes": 4}, weaker={"nodes": 3}, promise="a traitor among four")
    tolerance = Tolerance(heals="24h", idle=("undecided",))  # its only faults are its traitors
    _kept = ("_anybody", "_config", "_settings", "_traitors")
    mutants: ClassVar[tuple[str, ...]] = ("trust_commander", "count_all")
    _provoked: ClassVar[Mapping[str, Provocation]] = {
        "count_all": Provocation({"nodes": 7, "rounds": 2}),
    }
    _traitors: list[str]
    _anybody: int | None = None  # how many traitors there are, where nobody has said who
    _config: dict[str, Any]
    _settings: dict[str, Any]  # of the simulator

    @aliases(wait="timeout")
    def __init__(
        self,
        nodes: int | Sequence[str] = 4,
        *,
        rounds: int = 1,
        order: Order | None = None,
        traitors: int | Sequence[str] | None = None,
        lie: Literal["any", "flip", "split"] = "any",
        signed: bool = False,
        timeout: Duration = "100ms",
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", "g")
        if len(names) < 2:
            raise ParameterError("nodes", nodes, "a commander and at least one lieutenant")
        most = max(len(names) - 2, 0)
        if units.count(rounds, "rounds", least=0) > most:
            raise ParameterError("rounds", rounds, f"at most {most}, the number of generals less two")
        if _has_too_many_messages(len(names), rounds):
            allowed = f"fewer rounds or generals: this takes more than {MOST_MESSAGES:,} messages"
            raise ParameterError("rounds", rounds, allowed)
        if mutant is not None:
            units.choice(mutant, "mutant", self.mutants)
        self._traitors = self._chosen(names, rounds if traitors is None else traitors, options.get("seed", 0))
        self._config = {
            "generals": names,
            "rounds": rounds,
            "order": None if order is None else units.choice(order, "order", ("attack", "retreat")),
            "traitors": self._traitors,
            "lie": units.choice(lie, "lie", ("any", "flip", "split")),
            "signed": units.flag(signed, "signed"),
            "wait": units.positive(timeout, "timeout"),
            "mutant": mutant,
        }
        super().__init__(self._nodes(self._config, {}), **options)

    def _begin(self, settings: dict[str, Any], nodes: Mapping[str, Any]) -> None:
        self._settings = settings
        super()._begin(settings, nodes)

    def _others(self, config: dict[str, Any], said: Mapping[str, list[str]], settings: dict[str, Any]) -> Generals:
        """Generals of another configuration, in a world of their own."""
        others = object.__new__(type(self))
        others._config, others._traitors, others._deeds = config, config["traitors"], []
        others._begin(settings, self._nodes(config, said))
        return others

    def _nodes(self, config: Mapping[str, Any], said: Mapping[str, list[str]]) -> dict[str, Any]:
        """The generals; some of them may have been told what to say."""
        return {
            name: {"generals": {"config": {**config, "lie": {"said": said[name]}} if name in said else config}}
            for name in config["generals"]
        }

    def _chosen(self, names: list[str], traitors: Any, seed: int) -> list[str]:
        if isinstance(traitors, Sequence) and not isinstance(traitors, str):
            if unknown := [it for it in traitors if it not in names]:
                raise ParameterError("traitors", unknown, f"some of {', '.join(names)}")
            return [name for name in names if name in traitors]
        self._anybody = units.count(traitors, "traitors", least=0, most=len(names))
        dice = random.Random(f"traitors {seed}")
        chosen = set(sorted(names, key=lambda _: dice.random())[: self._anybody])
        return [name for name in names if name in chosen]

    # -- what came of it ------------------------------------------------------------------------------

    def _fault_count(self) -> int:
        return super()._fault_count() + len(self._traitors)

    @property
    def traitors(self) -> list[str]:
        """The generals that lie."""
        return list(self._traitors)

    @property
    def decisions(self) -> dict[str, str | None]:
        """What each loyal lieutenant has decided: ``"attack"``, ``"retreat"``, or None if it has not yet."""
        return {name: self._decided(name) for name in self.nodes[1:] if name not in self._traitors}

    def _decided(self, node: str) -> str | None:
        decided = self.status(node).get("decided")
        return None if decided is None else str(decided)

    @property
    def agree(self) -> bool:
        """Whether all loyal lieutenants that have decided did so alike."""
        return len(set(self.decisions.values()) - {None}) <= 1

    @property
    def obeyed(self) -> bool | None:
        """Whether all that have decided did as the commander ordered; None if it is a traitor, or is down."""
        commander = self.nodes[0]
        ordered = None if commander in self._traitors else self._decided(commander)
        if ordered is None or not any(self.decisions.values()):
            return None
        return set(self.decisions.values()) <= {ordered, None}

    # -- every lie ------------------------------------------------------------------------------------

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Explore every order of events, and every lie: see :meth:`Cluster.explore`.

        If nobody has said who the traitors are, every choice of them is explored, each as a cluster of its own.
        Lieutenants are alike, so it only matters whether the commander is one. By default no general gives up waiting
        while messages are under way (``timing="synchronous"``): the algorithm needs that.

        Returns
        -------
        Exploration
            The first that found a violation. If there is none, all of them together.
        """
        options = {"timing": "synchronous", "reduction": True, **options}
        if self._anybody is None or self._decided(self.nodes[0]) is not None:
            return super().explore(depth, **options)
        names, count = self.nodes, self._anybody
        casts = [names[len(names) - count :]] if count < len(names) else []
        if count:
            casts.append([names[0], *names[len(names) - count + 1 :]])
        found = []
        for traitors in casts:
            with_them = self._others({**self._config, "traitors": traitors}, {}, self._settings)
            found.append(Cluster.explore(with_them, depth, **options))
            if found[-1].violations:
                return found[-1]
        most = max(found, key=lambda it: it.distinct)
        return replace(
            most,
            distinct=sum(it.distinct for it in found),
            generated=sum(it.generated for it in found),
            terminal=sum(it.terminal for it in found),
            seconds=sum(it.seconds for it in found),
            stopped=next((it.stopped for it in found if it.stopped is not None), None),
        )

    def every_lie(self) -> list[Verdict]:
        """Try all that traitors can say, one way after the other, in runs of their own.

        Each choice of as many traitors as this cluster has is tried, both orders of a loyal commander, and everything
        that the traitors can say to each other general.

        Raises
        ------
        ParameterError
            If there are more than 100,000 ways to lie, or messages are signed: then see :meth:`explore`.

        Examples
        --------
        >>> import distlab as dl
        >>> for n in (3, 4):
        ...     verdicts = dl.Generals(n).every_lie()
        ...     print(len(verdicts), sum(not it.ok for it in verdicts))
        12 2
        32 0
        """
        config = self._config
        if config["signed"]:
            raise ParameterError("cluster", self, "one with oral messages")
        names, rounds, count = self.nodes, config["rounds"], len(self._traitors)
        words = {name: _said(len(names), rounds, name == names[0]) for name in names}
        # The lieutenants are alike: the number of ways depends only on whether the commander is a traitor.
        first, other, lieutenants = words[names[0]], words[names[1]], len(names) - 1
        ways = math.comb(lieutenants, count) * 2 ** min(count * other + 1, 64)
        ways += math.comb(lieutenants, count - 1) * 2 ** min(first + (count - 1) * other, 64) if count else 0
        if ways > MOST_WAYS:
            here = f"{ways:,}" if ways < 2**64 else "more than 2**64"
            raise ParameterError("rounds", rounds, f"at most {MOST_WAYS:,} ways to lie; here are {here}")
        casts = itertools.combinations(names, count)
        return [verdict for cast in casts for verdict in self._lies_of(cast, words, config)]

    def _lies_of(self, cast: tuple[str, ...], words: Mapping[str, int], config: dict[str, Any]) -> Iterator[Verdict]:
        """All that these traitors can say."""
        both = ("attack", "retreat")
        loyal = self.nodes[0] not in cast
        for order in both if loyal else (None,):
            for said in itertools.product(both, repeat=sum(words[it] for it in cast)):
                rest, lies = iter(said), {}
                for name in cast:
                    lies[name] = list(itertools.islice(rest, words[name]))
                yield self._verdict(order, lies, {**config, "order": order, "traitors": list(cast)})

    def _verdict(self, order: str | None, lies: dict[str, list[str]], config: dict[str, Any]) -> Verdict:
        run = self._others(config, lies, as_data(trace="off")).run()
        return Verdict(order, lies, run.decisions, run.agree, run.obeyed)

    def expected_messages(self) -> list[int]:
        """Return how many oral messages each round takes if no general is down: the commander's first.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Generals(7, rounds=2).expected_messages()
        [6, 30, 120]
        """
        return [math.perm(len(self.nodes) - 1, it + 1) for it in range(self._config["rounds"] + 1)]


def _has_too_many_messages(generals: int, rounds: int) -> bool:
    totals = itertools.accumulate(math.perm(generals - 1, it + 1) for it in range(rounds + 1))
    return any(it > MOST_MESSAGES for it in totals)


def _said(generals: int, rounds: int, commands: bool) -> int:
    """How many messages a general sends: of each way by which it hears an order, one to everybody who is not on it."""
    if commands:
        return generals - 1
    return sum(math.perm(generals - 2, it - 1) * (generals - 1 - it) for it in range(1, rounds + 1))
