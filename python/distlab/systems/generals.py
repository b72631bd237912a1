"""The Byzantine generals problem, with oral or signed messages (Lamport, Shostak and Pease 1982; lecture notes 2.4)."""

from __future__ import annotations

import itertools
import math
import random
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any, ClassVar, Literal, NamedTuple, Unpack

from .. import units
from .._compat._saved import savable
from ..cluster import Cluster, Traits
from ..cluster.faults.machine_use import Uses
from ..cluster.faults.scenarios import Limit, MutantScenario
from ..cluster.faults.tolerance import Tolerance
from ..cluster.hardware import at_least
from ..cluster.options import ClusterOptions, as_data
from ..cluster.timing import initial_attributes
from ..errors import NoVerdict, ParameterError, ParameterTypeError, PropertyViolation
from ..errors.no_verdict import ok_if_vacuous
from ..units import Duration
from ._words.generals import WORDS
from .sizes import limited_names

if TYPE_CHECKING:
    from ..exploring.exploration import Exploration

__all__ = ["Generals", "Verdict"]

MAX_MESSAGES = 2_000_000
"""The maximum number of messages in a run."""

MAX_BEHAVIORS = 100_000
"""The maximum number of traitor behaviors that ``every_lie`` enumerates."""

Order = Literal["attack", "retreat"]

Lies = Mapping[str, Mapping[Any, str | None] | Sequence[str]]
"""The messages of each traitor: a mapping from receiver or route to order, or the list of all its orders."""

ORDERS = ("attack", "retreat")


@savable
class Verdict(NamedTuple):
    """The outcome of one run with a fixed behavior of the traitors.

    Attributes
    ----------
    order : str or None
        The order of the commander; None if the commander is a traitor.
    lies : dict of str to list of str
        The orders that each traitor sent, in sequence.
    decisions : dict of str to str
        The decision of each loyal lieutenant.
    agree : bool
        Whether all loyal lieutenants made the same decision.
    obeyed : bool or None
        Whether they followed the commander's order; None if the commander is a traitor.
    """

    order: str | None
    lies: dict[str, list[str]]
    decisions: dict[str, str | None]
    agree: bool
    obeyed: bool | None

    @property
    def ok(self) -> bool | None:
        """Whether the loyal lieutenants agreed, and obeyed a loyal commander; None if the result is vacuous."""
        return ok_if_vacuous(self.vacuous) if self.vacuous else self.agree and self.obeyed is not False

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Verdict:
        """Return the outcome if it is ok. Otherwise raise :class:`PropertyViolation`, or :class:`NoVerdict`."""
        if self.ok is None:
            raise NoVerdict(str(self.vacuous))
        if not self.ok:
            raise PropertyViolation("obedience" if self.agree else "agreement", repr(self))
        return self

    @property
    def vacuous(self) -> str | None:
        """The reason why the result is vacuous, so that ``ok`` cannot be False; None if it is not vacuous."""
        loyal = len(self.decisions) + (self.obeyed is not None)
        return None if loyal > 1 else "fewer than two generals are loyal. Use fewer traitors="


class Generals(Cluster):
    """The Byzantine generals: agreement on attack or retreat although some generals are traitors (Lamport et al. 1982).

    The first general, ``g0``, is the commander, and the others are its lieutenants. They relay the orders that they
    receive, and decide by recursive majority. With oral messages, this works if fewer than a third of the generals are
    traitors.

    Parameters
    ----------
    nodes : int or list of str
        The number of generals (``g0, g1, ...``; at most 10,000), or their names.
    rounds : int
        The number of relay rounds, which is the number of traitors tolerated: the m of the algorithm OM(m).
    order : {"attack", "retreat"}, optional
        The commander's order; random by default.
    traitors : int or list of str, optional
        The names of the traitors, or their number, in which case they are chosen at random; by default ``rounds``
        of them, or the keys of a mapping ``lie``.
    lie : {"any", "flip", "split"} or mapping
        The Byzantine behavior of the traitors. They send a random order (``"any"``), the opposite of the correct one
        (``"flip"``), or attack to even-numbered generals and retreat to the others (``"split"``).
        A mapping says what each traitor tells each lieutenant: ``{"g0": {"g1": "attack", "g2": "retreat"}}``. None
        stands for no message. In place of a lieutenant, a route selects a single message: ``("g0", "g2", "g3", "g1")``
        is what ``g3`` tells ``g1`` that ``g2`` has heard from ``g0``. Messages that are not listed are truthful, and a
        traitorous commander's true order is ``order``, or attack. A traitor's entry may also be the list of all its
        orders, as in :attr:`Verdict.lies`. With ``signed``, an order that a lieutenant has changed is not delivered.
    signed : bool
        Whether messages are signed: the algorithm SM(m), which works with any number of traitors up to ``rounds``.
    seed
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    timeout : duration
        The length of a round, which must exceed the longest message delay. A missing message counts as an order to
        retreat.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: SameOrder, LoyalObeyed.
    mutant : str, optional
        A deliberate bug, for mutation testing: one of ``Generals.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If ``rounds`` exceeds the number of generals minus two, or a run would send more than 2,000,000 messages.

    Examples
    --------
    Three generals cannot tolerate one traitor, but four can:

    >>> import distlab as dl
    >>> [dl.Generals(n, rounds=1).explore().ok for n in (3, 4)]
    [False, True]
    >>> generals = dl.Generals(4, order="attack", traitors=["g3"], lie="flip").run()
    >>> generals.decisions, generals.metrics["sent"]
    ({'g1': 'attack', 'g2': 'attack'}, 9)

    A commander that tells its lieutenants different things cannot split them:

    >>> dl.Generals(4, lie={"g0": {"g1": "attack", "g2": "retreat", "g3": "attack"}}).run().decisions
    {'g1': 'attack', 'g2': 'attack', 'g3': 'attack'}
    """

    _traits = Traits(
        protocol="generals",
        machine_parts=(),
        breaking_point=Limit(options={"nodes": 4}, weaker={"nodes": 3}, promise="a traitor among four"),
        mutant_scenarios={"count_all": MutantScenario({"nodes": 7, "rounds": 2})},
        words=WORDS,
        check_advice="The generals promise agreement: use the cluster's agree() and obeyed()",
    )
    tolerance = Tolerance(heals="24h", idle=("undecided",))  # its only faults are its traitors
    _kept = ("_anybody", "_config", "_settings", "_traitors")
    mutants: ClassVar[tuple[str, ...]] = ("trust_commander", "count_all")
    _traitors: list[str]
    _anybody: int | None = None  # the number of traitors, if the user did not name them
    _config: dict[str, Any]
    _settings: dict[str, Any]  # the simulator's settings

    def __init__(
        self,
        nodes: int | Sequence[str] = 4,
        *,
        rounds: int = 1,
        order: Order | None = None,
        traitors: int | Sequence[str] | None = None,
        lie: Literal["any", "flip", "split"] | Lies = "any",
        signed: bool = False,
        timeout: Duration = at_least("100ms"),
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", "g")
        if len(names) < 2:
            raise ParameterError("nodes", nodes, "a commander and at least one lieutenant")
        most = max(len(names) - 2, 0)
        if units.count(rounds, "rounds", least=0) > most:
            raise ParameterError("rounds", rounds, f"at most {most}, the number of generals minus two")
        if _has_too_many_messages(len(names), rounds):
            allowed = f"fewer rounds or generals: this takes more than {MAX_MESSAGES:,} messages"
            raise ParameterError("rounds", rounds, allowed)
        mutant = None if mutant is None else units.choice(mutant, "mutant", self.mutants)
        behavior, scripts = _behavior(lie, names, rounds)
        if traitors is None:
            traitors = list(lie) if isinstance(lie, Mapping) else rounds
        self._traitors = self._choose_traitors(names, traitors, options.get("seed", 0))
        if isinstance(lie, Mapping) and (self._anybody is not None or not lie.keys() <= set(self._traitors)):
            raise ParameterError("traitors", traitors, f"None, or names that include those in lie: {', '.join(lie)}")
        self._config = {
            "generals": names,
            "rounds": rounds,
            "order": None if order is None else units.choice(order, "order", ORDERS),
            "traitors": self._traitors,
            "lie": behavior,
            "signed": units.flag(signed, "signed"),
            "wait": units.positive(self._pace(options, _fan_in(len(names), rounds)).fit(timeout, 2), "timeout"),
            "mutant": mutant,
        }
        super().__init__(self._nodes(self._config, scripts), **options)

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        if node != self.nodes[0]:
            return uses
        return uses._replace(no_inputs="the commander receives nothing", no_timers="the commander has no timers")

    def _create_world(self, settings: dict[str, Any], nodes: Mapping[str, Any]) -> None:
        self._settings = settings
        super()._create_world(settings, nodes)

    def _with_config(
        self, config: dict[str, Any], scripts: Mapping[str, list[str]], settings: dict[str, Any]
    ) -> Generals:
        """Return a new cluster with another configuration."""
        cluster = object.__new__(type(self))
        vars(cluster).update(initial_attributes(), _config=config, _traitors=config["traitors"])
        cluster._create_world(settings, self._nodes(config, scripts))
        return cluster

    def _nodes(self, config: Mapping[str, Any], scripts: Mapping[str, list[str]]) -> dict[str, Any]:
        """Return the initial node states. ``scripts`` has the fixed messages of some traitors."""
        return {
            name: {"generals": {"config": {**config, "lie": {"said": scripts[name]}} if name in scripts else config}}
            for name in config["generals"]
        }

    def _choose_traitors(self, names: list[str], traitors: Any, seed: int) -> list[str]:
        if isinstance(traitors, Sequence) and not isinstance(traitors, str):
            if unknown := [it for it in traitors if it not in names]:
                raise ParameterError("traitors", unknown, f"some of {', '.join(names)}")
            return [name for name in names if name in traitors]
        self._anybody = units.count(traitors, "traitors", least=0, most=len(names))
        rng = random.Random(f"traitors {seed}")
        chosen = set(sorted(names, key=lambda _: rng.random())[: self._anybody])
        return [name for name in names if name in chosen]

    # -- results --------------------------------------------------------------------------------------

    def _fault_count(self) -> int:
        return super()._fault_count() + len(self._traitors)

    @property
    def traitors(self) -> list[str]:
        """The names of the traitors."""
        return list(self._traitors)

    @property
    def decisions(self) -> dict[str, str | None]:
        """The decision of each loyal lieutenant: ``"attack"``, ``"retreat"``, or None if it has not decided yet."""
        return {name: self._decided(name) for name in self.nodes[1:] if name not in self._traitors}

    def received(self, node: str) -> dict[tuple[str, ...], str]:
        """Return the orders that a lieutenant has received, by their path from the commander; none if it is down.

        An oral message that has timed out appears as ``"retreat"``. Of signed messages, only the first with each order
        is kept.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Generals(4, order="attack", lie={"g3": {"g1": "retreat"}}).run().received("g1")
        {('g0',): 'attack', ('g0', 'g2'): 'attack', ('g0', 'g3'): 'retreat'}
        """
        state, _ = self._world.state(self._known(node), {"state": {"generals": {"heard": True}}})
        heard = {} if state is None else state["generals"]["heard"]
        return {tuple(path): order for path, order in heard.items()}

    def _decided(self, node: str) -> str | None:
        decided = self.status(node).get("decided")
        return None if decided is None else str(decided)

    @property
    def agree(self) -> bool:
        """Whether all loyal lieutenants that have decided made the same decision."""
        return len(set(self.decisions.values()) - {None}) <= 1

    @property
    def obeyed(self) -> bool | None:
        """Whether all decisions so far follow the commander's order; None if it is a traitor or down, or none exist."""
        commander = self.nodes[0]
        ordered = None if commander in self._traitors else self._decided(commander)
        if ordered is None or not any(self.decisions.values()):
            return None
        return set(self.decisions.values()) <= {ordered, None}

    # -- all behaviors of the traitors ----------------------------------------------------------------

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Model-check every order of events and every behavior of the traitors: see :meth:`Cluster.explore`.

        If the traitors were not named, each choice of traitors is explored as a separate cluster. Lieutenants are
        symmetric, so the only choice is whether the commander is a traitor. By default no timeout fires while messages
        are in flight (``timing="synchronous"``), as the algorithm requires.

        Returns
        -------
        Exploration
            The first exploration that found a violation or, if there is none, the totals of all.
        """
        found = self._explore_traitors(depth, {"timing": "synchronous", "reduction": True, **options})
        count = len(self._traitors)
        return replace(found, faults=f"{count} traitor{'s' * (count != 1)}, and {found.faults}")

    def _explore_traitors(self, depth: int | None, options: Mapping[str, Any]) -> Exploration:
        if self._anybody is None or self._decided(self.nodes[0]) is not None:
            return super().explore(depth, **options)
        names, count = self.nodes, self._anybody
        choices = [names[len(names) - count :]] if count < len(names) else []
        if count:
            choices.append([names[0], *names[len(names) - count + 1 :]])
        found = []
        for traitors in choices:
            variant = self._with_config({**self._config, "traitors": traitors}, {}, self._settings)
            found.append(Cluster.explore(variant, depth, **options))
            if found[-1].violations:
                return found[-1]
        most = max(found, key=lambda it: it.distinct)
        return replace(
            most,
            distinct=sum(it.distinct for it in found),
            generated=sum(it.generated for it in found),
            terminal=sum(it.terminal for it in found),
            seconds=sum(it.seconds for it in found),
            reasons=tuple(dict.fromkeys(reason for one in found for reason in one.reasons)),
            stopped=next((it.stopped for it in found if it.stopped is not None), None),
        )

    def every_lie(self) -> list[Verdict]:
        """Run the protocol once for every possible behavior of the traitors, and return the outcomes.

        This covers every choice of as many traitors as this cluster has, both orders of a loyal commander, and every
        combination of messages that the traitors can send.

        Raises
        ------
        ParameterError
            If there are more than 100,000 behaviors, or messages are signed. Use :meth:`explore` in that case.

        Examples
        --------
        >>> import distlab as dl
        >>> for n in (3, 4):
        ...     verdicts = dl.Generals(n).every_lie()
        ...     print(len(verdicts), sum(it.ok is False for it in verdicts))
        12 2
        32 0
        """
        config = self._config
        if config["signed"]:
            raise ParameterError("cluster", self, "one with oral messages")
        names, rounds, count = self.nodes, config["rounds"], len(self._traitors)
        message_counts = {name: _messages_sent(len(names), rounds, name == names[0]) for name in names}
        # The lieutenants are symmetric, so the count depends only on whether the commander is a traitor.
        first, other, lieutenants = message_counts[names[0]], message_counts[names[1]], len(names) - 1
        behaviors = math.comb(lieutenants, count) * 2 ** min(count * other + 1, 64)
        behaviors += math.comb(lieutenants, count - 1) * 2 ** min(first + (count - 1) * other, 64) if count else 0
        if behaviors > MAX_BEHAVIORS:
            here = f"{behaviors:,}" if behaviors < 2**64 else "more than 2**64"
            raise ParameterError("rounds", rounds, f"at most {MAX_BEHAVIORS:,} ways to lie; here are {here}")
        choices = itertools.combinations(names, count)
        return [verdict for traitors in choices for verdict in self._verdicts_for(traitors, message_counts)]

    def _verdicts_for(self, traitors: tuple[str, ...], message_counts: Mapping[str, int]) -> Iterator[Verdict]:
        """Yield the outcome of every behavior of these traitors."""
        loyal = self.nodes[0] not in traitors
        for order in ORDERS if loyal else (None,):
            for scripts in itertools.product(ORDERS, repeat=sum(message_counts[it] for it in traitors)):
                rest, lies = iter(scripts), {}
                for name in traitors:
                    lies[name] = list(itertools.islice(rest, message_counts[name]))
                config = {**self._config, "order": order, "traitors": list(traitors)}
                run = self._with_config(config, lies, as_data(trace="off")).run()
                yield Verdict(order, lies, run.decisions, run.agree, run.obeyed)

    def expected_messages(self) -> list[int]:
        """Return the number of oral messages in each round if no general is down, starting with the commander's.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Generals(7, rounds=2).expected_messages()
        [6, 30, 120]
        """
        return [math.perm(len(self.nodes) - 1, it + 1) for it in range(self._config["rounds"] + 1)]

    def _timeline(self) -> dict[str, Any]:
        timeline = super()._timeline()
        with suppress(AttributeError):  # an invariant may be violated while the constructor runs
            timeline["traitors"] = list(self.traitors)
        return timeline

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the traitors, and the number of orders that each lieutenant has heard until its decision.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ..plot.systems._systems import draw, draw_generals

        return draw(draw_generals, self, ax, **options)


def _behavior(lie: Any, names: list[str], rounds: int) -> tuple[Any, dict[str, list[str]]]:
    """Return the simulator's setting for ``lie``, and the orders of each traitor that was given a list of them."""
    if not isinstance(lie, Mapping):
        return units.choice(lie, "lie", ("any", "flip", "split")), {}
    routes: dict[tuple[str, ...], str | None] = {}
    scripts: dict[str, list[str]] = {}
    known = set(names)
    for traitor, orders in lie.items():
        parameter = f"lie[{traitor!r}]"
        if traitor not in known:
            raise ParameterError("lie", traitor, f"a general as each key: one of {', '.join(names[:20])}")
        count = _messages_sent(len(names), rounds, traitor == names[0])
        if isinstance(orders, Mapping):
            for key, order in orders.items():
                route = _route(key, traitor, names[0], known, rounds)
                routes[route] = None if order is None else units.choice(order, f"{parameter}[{key!r}]", ORDERS)
        elif isinstance(orders, Sequence) and not isinstance(orders, str):
            if len(orders) != count:
                raise ParameterError(parameter, orders, f"an order for each of the {count:,} messages that it sends")
            scripts[traitor] = [units.choice(it, parameter, ORDERS) for it in orders]
        else:
            raise ParameterTypeError(parameter, orders, "a mapping of lieutenants to orders, or a list of orders")
    return {"routes": [[list(route), order] for route, order in routes.items()]}, scripts


def _route(key: Any, traitor: str, commander: str, names: set[str], rounds: int) -> tuple[str, ...]:
    """Return the route suffix that a key of ``lie[traitor]`` selects. Raise an error if it selects no message."""
    parameter = f"lie[{traitor!r}]"
    if rounds == 0 and traitor != commander:
        raise ParameterError(parameter, key, "no entry: with rounds=0, only the commander sends messages")
    if not isinstance(key, tuple):
        if key not in names or key in (commander, traitor):
            raise ParameterError(parameter, key, f"a lieutenant other than {traitor}, or a route as a tuple")
        return traitor, key
    is_path = 2 <= len(key) <= rounds + 2 and len(names.intersection(key)) == len(key)
    if not is_path or (key[0], key[-2]) != (commander, traitor):
        allowed = f"a route of at most {rounds + 2} different generals, from {commander} to {traitor} and its receiver"
        raise ParameterError(parameter, key, allowed)
    return key


def _fan_in(count: int, rounds: int) -> int:
    """Return the number of messages that a lieutenant receives in the last round."""
    return math.perm(count - 2, rounds)


def _has_too_many_messages(generals: int, rounds: int) -> bool:
    totals = itertools.accumulate(math.perm(generals - 1, it + 1) for it in range(rounds + 1))
    return any(it > MAX_MESSAGES for it in totals)


def _messages_sent(generals: int, rounds: int, is_commander: bool) -> int:
    """Return the number of messages that a general sends. A lieutenant relays each order to all not on its path."""
    if is_commander:
        return generals - 1
    return sum(math.perm(generals - 2, it - 1) * (generals - 1 - it) for it in range(1, rounds + 1))
