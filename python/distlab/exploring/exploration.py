"""The model checker: visits every state that any order of events can lead to, and checks properties."""

from __future__ import annotations

import inspect
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import contextmanager
from dataclasses import dataclass, field, fields, replace
from typing import Any, NamedTuple, cast

import numpy as np
from numpy.typing import NDArray

from .. import _core, units
from .._compat._saved import Savable, savable
from .._support._expect import CALLABLE, LIST, expect
from .._support._extras import optional, tqdm_class
from .._support._platform import search_memory
from .._support._process import cores
from .._support._room import search_guard
from .._support._rules import Rules, harmless, needs, not_with
from .._support._tables import table
from ..distributions import plain_numbers
from ..errors import BudgetExceeded, NoVerdict, ParameterError, ParameterTypeError, PropertyViolation
from ..errors._tla import is_tla
from ..errors.guesses import reject_unknown, suggests_options
from ..errors.no_verdict import ok_if_vacuous
from ..errors.vacuous import quietly
from .clusters import (
    AFTER_RECOVERY,
    ConsistentHistory,
    covered_faults,
    demanded_model,
    final_claims,
    own_hazards,
    setup,
    with_slow_syncs,
)
from .counterexample import Counterexample
from .explorable import Explorable, is_cluster
from .specification import Spec, parts
from .specs import BuiltIn

__all__ = ["Budget", "Exploration", "PropertyResult", "StateGraph", "explore"]

_Predicate = Callable[[Any], object]
_Properties = Mapping[str, _Predicate] | Iterable[_Predicate] | _Predicate | None


@suggests_options
@dataclass(frozen=True)
class Budget(Savable):
    """The fault budget of an exploration: the maximum number of each kind of fault on a path. None means unlimited.

    Attributes
    ----------
    crashes : int or None
        The number of crashes. A crash loses memory, timers, and writes that are not durable.
    recoveries : int or None
        The number of restarts of crashed nodes.
    drops : int or None
        The number of lost messages.
    duplicates : int or None
        The number of messages that are delivered a second time.
    partitions : int or None
        The number of partitions of the network into two groups; each may heal again.
    timeouts : int or None
        The number of timers that fire.
    lies : int or None
        The number of Byzantine messages, which are slightly wrong: a boolean is inverted, a number is off by one, or an
        item is missing. Each affects one receiver only; others may get the correct message.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Budget(crashes=1, drops=2).recoveries is None
    True
    """

    crashes: int | None = 0
    recoveries: int | None = None
    drops: int | None = 0
    duplicates: int | None = 0
    partitions: int | None = 0
    timeouts: int | None = None
    lies: int | None = 0

    def __post_init__(self) -> None:
        for it in fields(self):
            value = getattr(self, it.name)
            if value is not None:
                units.count(value, f"faults.{it.name}", least=0)
                if value > 65_534:
                    raise ParameterError(f"faults.{it.name}", value, "at most 65,534, or None for no limit")

    def to_data(self) -> dict[str, int | None]:
        """Return the budget as data for the native module."""
        return {it.name: getattr(self, it.name) for it in fields(self)}


@savable
class PropertyResult(NamedTuple):
    """The model checker's result for one property.

    ``claim`` is its kind: ``always``, ``sometimes`` or ``eventually``. ``outcome`` is ``holds``, ``fails``, ``unknown``
    or, for a ``sometimes`` property that some state satisfies, ``seen``. The result is true only if ``ok`` is True.
    """

    name: str
    claim: str
    outcome: str
    counterexample: Counterexample | None

    @property
    def ok(self) -> bool | None:
        """Whether the property holds or was seen; None if there is no verdict."""
        return None if self.outcome == "unknown" else self.outcome != "fails"

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> PropertyResult:
        """Return the result if it is ok. Otherwise raise :class:`PropertyViolation`, or :class:`NoVerdict`."""
        if self.ok is None:
            raise NoVerdict(f"the search has not decided {self.name}. Print the exploration for the reason")
        if not self.ok:
            raise PropertyViolation(self.name, self.counterexample)
        return self


@dataclass(frozen=True, repr=False)
class StateGraph(Savable):
    """The graph of visited states and the actions between them.

    Attributes
    ----------
    states : list
        The states, in the order in which they were found.
    initial : int
        The number of initial states, which come first in ``states``.
    source, target : numpy.ndarray of uint32
        The edges, as indexes into ``states``.
    kind : numpy.ndarray of uint32
        The kind of action of each edge, as an index into ``kinds``.
    kinds : list of str
        The kinds of actions.
    actions : list
        The action of each edge.
    """

    states: list[Any]
    initial: int
    source: NDArray[np.uint32]
    target: NDArray[np.uint32]
    kind: NDArray[np.uint32]
    kinds: list[str]
    actions: list[Any]

    def to_networkx(self) -> Any:
        """Convert to a ``networkx.MultiDiGraph``. Nodes have attributes ``state, initial``, edges ``action, kind``."""
        nx = optional("networkx", "graphs")
        graph = nx.MultiDiGraph()
        graph.add_nodes_from((i, {"state": it, "initial": i < self.initial}) for i, it in enumerate(self.states))
        edges = zip(self.source.tolist(), self.target.tolist(), self.actions, self.kind.tolist(), strict=True)
        graph.add_edges_from((a, b, {"action": action, "kind": self.kinds[kind]}) for a, b, action, kind in edges)
        return graph

    def reaching(self, goal: Callable[[Any], object] | Iterable[int]) -> NDArray[np.bool_]:
        """Return for each state whether it can reach a goal state. Goals are given by a predicate or by their indexes.

        Time and memory are linear in the size of the graph.
        """
        expect(CALLABLE, LIST, goal=goal)
        can = np.zeros(len(self.states), dtype=bool)
        can[[i for i, it in enumerate(self.states) if goal(it)] if callable(goal) else list(goal)] = True
        order = np.argsort(self.target, kind="stable")
        source, starts = self.source[order], np.searchsorted(self.target[order], np.arange(len(self.states) + 1))
        todo = np.flatnonzero(can).tolist()
        while todo:
            at = todo.pop()
            for before in source[starts[at] : starts[at + 1]].tolist():
                if not can[before]:
                    can[before] = True
                    todo.append(before)
        return can

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the graph, by distance from the initial states: :func:`distlab.plot.state_graph`."""
        from .. import plot

        return plot.state_graph(self, ax, **options)

    def __len__(self) -> int:
        return len(self.states)

    def __repr__(self) -> str:
        return f"<StateGraph of {len(self.states):,} states and {len(self.source):,} edges>"


@dataclass(frozen=True, repr=False)
class Exploration(Savable):
    """The result of an exploration.

    Attributes
    ----------
    distinct, generated : int
        The number of distinct states, and of generated ones, which counts a state every time an action leads to it.
    depth : int
        The greatest depth of a state: initial states have depth 1, their successors depth 2, and so on.
    complete : bool
        Whether every reachable state was visited.
    stopped : str or None
        If not complete, the reason: ``counterexample``, ``depth``, ``states``, ``memory``, ``time``, ``cancelled`` or
        ``walks``.
    terminal : int
        The number of states in which no action is possible.
    properties : tuple of PropertyResult
        The result for each property.
    violations : tuple of Counterexample
        The counterexamples that were found.
    coverage : dict of str to (int, int)
        For each kind of action, how often it was taken, and how often it led to a new state.
    level_distinct, level_generated : numpy.ndarray of int64
        The numbers of distinct and of generated states at each depth, from depth 1.
    symmetry, reduction : bool
        Whether these reductions were used. They are switched off where they would be unsound, as with ``eventually``.
    collision : float
        The approximate probability that two different states had the same hash, so that one was missed.
    memory_bytes : int
        The peak memory of the search, in bytes.
    seconds : float
        How long the exploration took, in real time.
    graph : StateGraph or None
        The states and edges, if ``graph=True``.
    deadlock : bool
        Whether the search checked for deadlocks: states in which no action is possible.
    vacuous : str or None
        If there was nothing to check, the reason: there is one state or no property, only faults happen, or no call
        ever succeeds and no property ``sometimes`` or ``eventually`` states what happens instead.
    faults : str
        The faults that the search has tried, such as ``"up to 1 crash of n0"``. The verdict holds for no others.
    reasons : tuple of str
        Why a search that reached no limit has no verdict, each with what settles it: it was vacuous, or left out a
        part of your fault model.
    """

    distinct: int
    generated: int
    depth: int
    stopped: str | None
    terminal: int
    properties: tuple[PropertyResult, ...]
    violations: tuple[Counterexample, ...]
    coverage: dict[str, tuple[int, int]]
    level_distinct: NDArray[np.int64]
    level_generated: NDArray[np.int64]
    collision: float
    memory_bytes: int
    seconds: float
    symmetry: bool = False
    reduction: bool = False
    graph: StateGraph | None = field(default=None)
    deadlock: bool = False
    vacuous: str | None = None
    faults: str = ""
    reasons: tuple[str, ...] = ()

    @property
    def complete(self) -> bool:
        """Whether every reachable state was visited."""
        return self.stopped is None

    @property
    def violation(self) -> Counterexample | None:
        """The first counterexample; None if there is none."""
        return self.violations[0] if self.violations else None

    @property
    def ok(self) -> bool | None:
        """Whether all properties hold. None means no verdict: not every state was visited, or there are ``reasons``.

        If all properties are of the kind ``sometimes``, it is enough that each was satisfied in some state.
        """
        if self.violations or any(it.outcome == "fails" for it in self.properties):
            return False
        if self.reasons:
            return None
        seen = [it.outcome == "seen" for it in self.properties]
        return True if self.complete or (seen and all(seen) and not self.deadlock) else None

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Exploration:
        """Return the exploration if it proved all properties, and raise an error otherwise.

        Raises
        ------
        PropertyViolation
            If a property fails; its attribute ``counterexample`` has the steps.
        BudgetExceeded
            If the exploration stopped early.
        NoVerdict
            If there is no verdict for one of the ``reasons``.
        """
        if self.violations:
            raise PropertyViolation(self.violations[0].property, self.violations[0])
        if failed := [it for it in self.properties if it.outcome == "fails"]:
            raise PropertyViolation(failed[0].name)
        if self.reasons:
            raise NoVerdict(*self.reasons)
        if self.ok is None:
            allow = "max_depth=, max_states=, memory= or time_limit="
            raise BudgetExceeded(
                str(self.stopped), f"{self!r}: raise the limit with {allow}, or make the system smaller"
            )
        return self

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the number of new states by depth: :func:`distlab.plot.exploration`."""
        from .. import plot

        return plot.exploration(self, ax, **options)

    def __repr__(self) -> str:
        summary = {True: "all properties hold", False: "fails", None: "no verdict, no violation found"}[self.ok]
        if self.reasons:
            summary = str(NoVerdict(*self.reasons))
        if self.violation is not None:
            summary = f"{self.violation.property} fails after {len(self.violation)} steps"
        size = f"{self.distinct:,} distinct states of {self.generated:,} generated, depth {self.depth}"
        end = "complete" if self.complete else f"incomplete (stopped by: {self.stopped})"
        return f"<Exploration: {summary}; {size}; {end}, with {self.faults}>"

    def _repr_html_(self) -> str:
        rows = [[it.name, it.claim, "no verdict" if it.ok is None else it.outcome] for it in self.properties]
        taken = [[kind, f"{all_:,}", f"{new:,}"] for kind, (all_, new) in self.coverage.items()]
        text = table(["property", "kind", "outcome"], rows, repr(self))
        text += table(["action", "taken", "new states"], taken)
        return text + (self.violation._repr_html_() if self.violation is not None else "")


@suggests_options
@Rules(
    max_states=not_with(strategy="walks", advice="Limit walks= or max_depth="),
    hash_bits=not_with(strategy="walks"),
    symmetry=harmless('with eventually= or strategy="walks"'),
    reduction=harmless('with eventually=, graph=True or strategy="walks"'),
    walks=needs(strategy="walks"),
    seed=harmless('without strategy="walks"'),
)
def explore(
    system: Any,
    *,
    invariants: bool | Iterable[Any] | Mapping[str, _Predicate] | _Predicate = True,
    always: _Properties = None,
    sometimes: _Properties = None,
    eventually: _Properties = None,
    faults: Budget | None = None,
    max_depth: int | None = None,
    max_states: int | None = None,
    memory: int | str = "4GB",
    time_limit: units.Duration | None = None,
    strategy: str = "breadth-first",
    walks: int = 1_000,
    seed: int = 0,
    threads: int | None = None,
    symmetry: bool | Sequence[Sequence[str]] = False,
    reduction: bool = False,
    deadlock: bool = False,
    all_violations: bool = False,
    graph: bool = False,
    hash_bits: int = 64,
    progress: bool = False,
    **of_cluster: Any,
) -> Exploration:
    """Model-check a system: visit every state that it can reach, and check properties in each of them.

    Parameters
    ----------
    system : Spec, Cluster, or a specification of distlab.specs
        The system to explore. A cluster is explored from its current state, with every order of deliveries, timers,
        random choices and faults; the cluster itself does not change.
    invariants : bool, or names, or predicates
        For a cluster: whether to check the invariants of its protocols, or the names of those to check. Predicates, or
        a mapping of names to predicates, are further properties as in ``always``.
    always, sometimes, eventually : mapping of str to callable, or callables, or callable
        Properties that must hold in every state (safety), in at least one state (reachability), and at some time in
        every run (liveness). Predicates are called with a state of the specification, or with a :class:`View` of the
        cluster. ``eventually`` assumes weak fairness: an action that stays enabled forever is eventually taken, unless
        it is a fault. A predicate that fails an ``assert`` does not hold in that state, and the counterexample has
        the assertion's message. If your fault model has ``alike`` or ``idle``, there is no verdict without
        ``eventually``; ``[]`` states that you want only the other properties.
    faults : Budget, optional
        For a cluster: the maximum number of faults of each kind. By default there are no faults, so there is no verdict
        if you have given the cluster's fault model hazards. ``Budget()`` states that you want none.
    max_depth, max_states : int, optional
        The maximum length of a path (in states, including the initial one), and the maximum number of distinct states;
        unlimited by default.
    memory : int or str
        The memory limit of the search: a number of bytes, or text such as ``"4GB"``.
    time_limit : duration, optional
        How long to explore, in real time; no limit by default.
    strategy : {"breadth-first", "depth-first", "walks"}
        ``"breadth-first"`` finds the shortest counterexamples. ``"depth-first"`` follows one path to its end first.
        ``"walks"`` makes random walks and stores no states, for systems that are too large to search exhaustively.
    walks, seed : int
        The number of random walks (of ``max_depth`` states each), and the seed of their random numbers.
    threads : int, optional
        The number of threads; by default one for each core. Code in Python runs on one. The result does not depend on
        this number.
    symmetry : bool, or groups of nodes
        Enables symmetry reduction: states count as one if they differ only in the names of interchangeable parts. For a
        specification, its method ``representative(state)`` decides. For a cluster, give the groups of interchangeable
        nodes: they must differ only in their names, and no other node may be configured with an order of them.
    reduction : bool
        Whether to try only one order of independent actions (partial-order reduction).
    deadlock : bool
        Whether a state in which no action is possible is a counterexample.
    all_violations : bool
        Whether to continue after the first counterexample, until every property has one.
    graph : bool
        Whether to keep the graph of states.
    hash_bits : {64, 128}
        The size in bits of the fingerprints that identify states.
    progress : bool
        Whether to show a progress bar (needs ``tqdm``).
    **of_cluster
        Further options for a cluster: see :meth:`Cluster.explore`.

    Returns
    -------
    Exploration
        The numbers of states, the result for each property, and the counterexamples.

    Raises
    ------
    ParameterError, ParameterTypeError
        If an argument is not valid.
    SpecError
        If a specification breaks a rule: a state cannot be hashed, or an action changes a state.
    UnexplorableError
        If a cluster depends on something that cannot be explored: a clock, a running workload, scheduled faults.
    InternalError
        If the counterexample of a cluster does not replay in the simulator, as when a handler uses a global variable.

    Notes
    -----
    A visited state takes about 11 bytes; states in the frontier take more. See Lamport, *Specifying Systems*, and
    Clarke, Grumberg and Peled, *Model Checking* (lecture notes 2.14).

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.explore(dl.specs.TwoPhase(3))
    >>> found.distinct, found.depth, found.complete, found.violation
    (288, 11, True, None)
    """
    if is_tla(system):  # first, since the other arguments are then meant for TLC
        raise ParameterTypeError("system", system, "a Spec or a Cluster")
    strategy = units.choice(strategy, "strategy", ("breadth-first", "depth-first", "walks"))
    settings = _settings(
        max_depth, max_states, memory, time_limit, strategy, walks, seed, deadlock, all_violations, graph, hash_bits
    )
    settings["reduction"] = units.flag(reduction, "reduction")
    symmetry = bool(symmetry) if isinstance(symmetry, np.bool_) else symmetry
    settings["symmetry"] = bool(symmetry if isinstance(symmetry, bool) else _groups(symmetry))
    settings["threads"] = units.count(threads, "threads") if threads is not None else cores()
    again = _repeatable(locals())
    claims = [
        *_claims("invariants", "always", _predicates(invariants)),
        *_claims("always", "always", always),
        *_claims("sometimes", "sometimes", sometimes),
        *_claims("eventually", "eventually", eventually),
    ]
    if is_cluster(system):
        system._require_explorable()
        groups = None if isinstance(symmetry, bool) else _groups(symmetry)
        if symmetry is True:
            raise ParameterError("symmetry", symmetry, "groups of interchangeable nodes, such as [['db0', 'db1']]")
        arguments = (settings, claims, _named(invariants, system), faults, groups, progress, of_cluster, again)
        return _of_cluster(system, *arguments, has_liveness=eventually is not None)
    if isinstance(invariants, str) or (
        isinstance(invariants, list | tuple | Set) and set(map(type, invariants)) & {str}
    ):
        raise ParameterError("invariants", invariants, "predicates: only the invariants of a cluster have names")
    if faults is not None:
        raise ParameterError("faults", faults, "None: model faults as actions of the specification")
    reject_unknown("explore", of_cluster, (), {})
    if isinstance(system, BuiltIn):
        if claims:
            raise ParameterError(claims[0][0], claims[0][2], "no properties: a built-in specification has its own")
        return _explored(system, lambda it: _core.explore_named(system.to_data(), settings, it), settings, progress)
    if isinstance(system, Spec):
        if symmetry is not False and getattr(system, "representative", None) is None:
            raise ParameterError("symmetry", symmetry, "False, or a specification with a method representative(state)")
        if reduction:
            raise ParameterError("reduction", reduction, "False: Python specifications have no partial-order reduction")
        settings["threads"] = 1
        own, given = parts(system, claims), {name: predicate for name, _, predicate in claims}
        more = {"predicates": given, "options": again}
        return _explored(system, lambda it: _core.explore_spec(own, settings, it), settings, progress, **more)
    raise ParameterTypeError("system", system, "a Spec, a Cluster, or a specification of distlab.specs (not its class)")


_REPEATED = (
    "faults",
    "max_depth",
    "max_states",
    "strategy",
    "walks",
    "seed",
    "symmetry",
    "reduction",
    "all_violations",
)
"""The options of :func:`explore` that decide which states are visited."""


def _repeatable(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments of :func:`explore` with which the same states are visited again, without the defaults."""
    defaults = inspect.unwrap(explore).__kwdefaults__ or {}
    given = {name: plain_numbers(arguments[name]) for name in _REPEATED}
    return {name: it for name, it in given.items() if it != defaults[name]} | dict(arguments["of_cluster"])


def _settings(
    max_depth: int | None,
    max_states: int | None,
    memory: int | str,
    time_limit: units.Duration | None,
    strategy: str,
    walks: int,
    seed: int,
    deadlock: bool,
    all_violations: bool,
    graph: bool,
    hash_bits: int,
) -> dict[str, Any]:
    bits = units.whole(hash_bits, "hash_bits", "64 or 128", least=64, most=128)
    if bits not in (64, 128):
        raise ParameterError("hash_bits", hash_bits, "64 or 128")
    order: Any = strategy.replace("-", "_")
    walking = {"count": units.count(walks, "walks"), "seed": units.seed(seed)}
    if strategy == "walks":
        order = {"walks": walking}
    return {
        "strategy": order,
        "depth": None if max_depth is None else units.count(max_depth, "max_depth"),
        "states": None if max_states is None else units.count(max_states, "max_states"),
        "memory_bytes": search_memory(units.size(memory, "memory")),
        "seconds": None if time_limit is None else units.seconds(units.positive(time_limit, "time_limit")),
        "wide": bits == 128,
        "deadlock": units.flag(deadlock, "deadlock"),
        "all_counterexamples": units.flag(all_violations, "all_violations"),
        "graph": units.flag(graph, "graph"),
    }


def _groups(symmetry: Any) -> list[list[str]]:
    """Validate and return the groups of interchangeable nodes."""
    allowed = "True, False, or lists of names of interchangeable nodes"
    return [units.members(it, "symmetry", allowed) for it in units.listed(symmetry, "symmetry", allowed)]


def _predicates(invariants: Any) -> _Properties:
    """Return the predicates in the argument ``invariants``."""
    if isinstance(invariants, bool | str):
        return None
    if isinstance(invariants, Mapping) or callable(invariants):
        return cast(_Properties, invariants)
    if not isinstance(invariants, Iterable):
        raise ParameterTypeError("invariants", invariants, "True, False, names, predicates, or a mapping to predicates")
    return [it for it in invariants if not isinstance(it, str)]


def _named(invariants: Any, cluster: Any) -> bool | list[str]:
    """Return the named invariants in the argument ``invariants``, or a bool for all or none."""
    if isinstance(invariants, bool):
        return invariants
    if isinstance(invariants, str):
        return [invariants]
    if isinstance(invariants, Mapping) or callable(invariants):
        return True
    names = [it for it in invariants if isinstance(it, str)]
    known, own = cluster.invariants(), [getattr(it, "__name__", None) for it in invariants if callable(it)]
    if unknown := [it for it in names if it not in known and it not in own]:
        raise ParameterError("invariants", unknown, f"True, False, predicates, or some of {', '.join(known)}")
    return [it for it in names if it in known] if names or not own else True  # only names select


def _claims(parameter: str, claim: str, given: _Properties) -> Iterator[tuple[str, str, _Predicate]]:
    if given is None:
        return
    if callable(given) and not isinstance(given, Mapping):
        given = [given]
    if not isinstance(given, Mapping):
        if not isinstance(given, Iterable) or isinstance(given, str | bytes):
            raise ParameterTypeError(parameter, given, "a mapping of names to predicates, predicates, or one predicate")
        given = {getattr(it, "__name__", repr(it)): it for it in given}
    for name, predicate in given.items():
        if not callable(predicate):
            raise ParameterTypeError(f"{parameter}[{name!r}]", predicate, "a predicate of a state")
        yield str(name), claim, predicate


def _explored(
    system: Any, run: Callable[[Any], dict[str, Any]], settings: Mapping[str, Any], progress: bool, **more: Any
) -> Exploration:
    """Run a search, and convert its result to an :class:`Exploration`."""
    begin = time.perf_counter()
    with _bar(progress) as report, quietly():
        found = run(report)
    seconds = time.perf_counter() - begin
    operations = found.pop("operations", None)
    found.setdefault("faults", "no faults beyond the specification's actions")
    violations = tuple(Counterexample._of(system, it, **more) for it in found.pop("counterexamples"))
    results = tuple(
        PropertyResult(name, claim, outcome, None if index is None else violations[index])
        for name, claim, outcome, index in found.pop("properties")
    )
    graph = found.pop("graph")
    result = Exploration(
        properties=results,
        violations=violations,
        coverage={kind: (taken, new) for kind, taken, new in found.pop("coverage")},
        graph=None if graph is None else StateGraph(**graph),
        seconds=seconds,
        deadlock=settings["deadlock"],
        **found,
    )
    if (vacuity := _vacuity(result, system, more, operations) if result.ok else None) is None:
        return result
    vacuous, advice = vacuity
    if ok_if_vacuous(reason := f"{vacuous}. {advice}"):
        return replace(result, vacuous=vacuous)
    undecided = tuple(one._replace(outcome="unknown") if one.outcome == "holds" else one for one in results)
    return replace(result, vacuous=vacuous, reasons=(reason,), properties=undecided)


_WITHOUT_WORK = frozenset(("start", "crash", "recover", "cut", "heal"))
"""Kinds of actions that occur even if the nodes never handle a message, timer or call."""


def _vacuity(
    found: Exploration, system: Any, given: Mapping[str, Any], operations: tuple[int, bool, bool] | None
) -> tuple[str, str] | None:
    """Return why an exploration without a violation is vacuous, and what settles it; None if it checked something.

    ``given`` has the user's ``predicates`` and ``calls``. ``operations`` is None except for a cluster: the number of
    calls, whether any is answered, and whether any succeeds.
    """
    send_requests = "Pass requests with calls={node: [request]}"
    if found.complete and found.distinct <= 1:
        return "there is only one state", send_requests if operations else "Let actions() yield another state"
    has_property = bool(found.properties)
    if operations is not None:
        calls, answered, succeeded = operations
        in_python = len(system._world.python_nodes())
        # An earlier request to a built-in system may be meant to abort; its invariants are still checked.
        expects_success = (given["calls"] or in_python) and not any(
            one.claim != "always" and one.name in given["predicates"] for one in found.properties
        )
        if found.complete and calls and not succeeded and expects_success:
            problem = "no call ever succeeds" if answered else "no call is ever answered"
            return problem, "Respond with cx.reply(op), or state what must happen instead with sometimes="
        if found.complete and found.coverage.keys() <= _WITHOUT_WORK:
            return "no message, timer or call is ever handled", send_requests
        if in_python == len(system._world.names):  # built-in invariants do not apply to Python nodes
            predicates = given["predicates"].values()
            has_property = any(not isinstance(one, ConsistentHistory) or one.has_seen_reads for one in predicates)
            if predicates and not has_property and not found.deadlock:
                return "no history has a successful read", "Pass a write and a read in calls="
    return None if has_property or found.deadlock else ("there is no property to check", "Pass one with always=")


@contextmanager
def _bar(shown: bool) -> Iterator[Callable[[int, int, int, int, int], object] | None]:
    guard = search_guard()
    if not units.flag(shown, "progress"):
        yield guard
        return
    with tqdm_class()(unit=" states", unit_scale=True) as bar:

        def report(distinct: int, generated: int, depth: int, frontier: int, memory: int) -> None:
            if guard:
                guard()
            bar.update(distinct - bar.n)
            bar.set_postfix(generated=generated, depth=depth, frontier=frontier, MB=memory >> 20)

        yield report


def _of_cluster(
    cluster: Explorable,
    settings: dict[str, Any],
    claims: list[tuple[str, str, _Predicate]],
    invariants: bool | list[str],
    faults: Budget | None,
    groups: Sequence[Sequence[str]] | None,
    progress: bool,
    given: Mapping[str, Any],
    again: Mapping[str, Any],
    *,
    has_liveness: bool,
) -> Exploration:
    """Explore a cluster from its current state. The counterexamples hold a fork in that state."""
    if not isinstance(budget := faults or Budget(), Budget):
        raise ParameterTypeError("faults", budget, "a distlab.Budget")
    built_in, own = cluster._split_invariants(invariants)
    native_setup = setup(cluster, budget, not cluster._is_all_python and built_in, groups, given)
    lose_unsynced = native_setup.pop("lose_unsynced") is not False
    if (model := demanded_model(cluster)) and model not in AFTER_RECOVERY and native_setup["history"]:
        own = {**own, model: ConsistentHistory(model)}
    base = cluster.fork()
    base._use_ideal_hardware()  # costs would add states, and their FIFO links would hide bugs
    base._check_each_step({})  # the exploration checks them, as properties
    taken = {name for name, _, _ in claims}
    always = {name: it for name, it in own.items() if name not in taken}
    always |= {name: it for name, claim, it in claims if claim == "always"}
    if (parts := base._with_memories(always)) == always:
        claims = [*((name, "always", it) for name, it in own.items() if name not in taken), *claims]
    else:  # a property with memory stands for its checks
        claims = [*((name, "always", it) for name, it in parts.items()), *(it for it in claims if it[1] != "always")]
    predicates = {name: predicate for name, _, predicate in claims}
    more = {"predicates": predicates, "calls": native_setup["calls"], "options": again}

    def search(report: Any) -> dict[str, Any]:
        def run(own: Mapping[str, Any]) -> dict[str, Any]:
            return base._world.explore(native_setup, claims, own, report)

        found = with_slow_syncs(base, native_setup, settings, run, lose_unsynced=lose_unsynced)
        del found["depends_on_syncs"], found["has_crash_points"]
        found["faults"] = _tried_faults(base, native_setup, found, lose_unsynced=lose_unsynced)
        return found

    found = _explored(base, search, settings, progress, **more)
    if found.ok is False:
        return found
    unchecked = _unchecked(
        cluster, has_budget=faults is not None, has_liveness=has_liveness, history=given.get("history")
    )
    return replace(found, reasons=(*found.reasons, *unchecked)) if found.ok or found.reasons else found


def _unchecked(cluster: Explorable, *, has_budget: bool, has_liveness: bool, history: bool | None) -> Iterator[str]:
    """Yield each part of the user's fault model that a search has left out, unless the user has said so."""
    if not has_budget and (hazards := own_hazards(cluster)):
        yield (
            f"the fault model has hazards ({', '.join(hazards)}), but the search tried no fault. "
            "Pass a budget such as faults=dl.Budget(crashes=1), or faults=dl.Budget() for none"
        )
    if (model := demanded_model(cluster)) in AFTER_RECOVERY and (history is None or history):
        yield (
            f"the fault model's consistent={model!r} holds only after a recovery, which a swarm checks. "
            "Pass history=False to check only the other properties"
        )
    if not has_liveness and (claims := final_claims(cluster)):
        yield (
            f"the fault model's {' and '.join(claims)} may need further requests to hold, which a swarm sends. "
            "Pass such a claim as eventually=, or eventually=[] to check only the other properties"
        )


def _tried_faults(
    cluster: Explorable, options: Mapping[str, Any], found: dict[str, Any], *, lose_unsynced: bool
) -> str:
    """Describe the faults of a search, and remove the remarks on them from its result ``found``."""
    faults = covered_faults(options, (kind for kind, taken, _ in found["coverage"] if taken))
    faults += "" if lose_unsynced else ", no power loss"
    if limit := found.pop("unfinished", None):
        faults += f", crashes within handlers only up to the limit of {limit}"
    if name := found.pop("needs_outputs", None):
        faults += f", none between a write and its outputs for {name} (partial_sends=True adds those)"
    if "crash" in faults and cluster._has_only_started():  # the search begins in the present state
        faults += ", none within the first on_start"
    if "crash" in faults and cluster._keeps_instant_syncs():
        faults += ", no slow syncs (those of the given Disk take no time)"
    return faults
