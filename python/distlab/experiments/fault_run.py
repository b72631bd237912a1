"""Fault runs: run a cluster through a fault plan, repair all faults, and check that it recovers."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import CancelledError
from threading import Event
from typing import Any, TypeVar

from .. import units
from .._core import nanoseconds
from ..cluster import Cluster
from ..cluster.faults import HAZARD_KINDS, Hazard
from ..cluster.invariants import Invariants, Selection
from ..cluster.network import Exponential
from ..cluster.plan import Plan
from ..cluster.tolerance import Tolerance
from ..cluster.watching import planned
from ..errors import InvariantViolation, ParameterError, ParameterTypeError
from ..errors.vacuous import quietly, warn_vacuous
from ..units import Duration
from .evidence import Evidence
from .recovery import require_reported, require_service

__all__ = ["endure"]

_Cluster = TypeVar("_Cluster", bound=Cluster)

MIN_NODES = {"ring": 4, "bridge": 3}
"""The minimum cluster size for the partition shapes that need more than two nodes."""

MILD = {"slow": {"slow": {"factor": 1.0, "extra": 1_000_000}}}
"""Milder parameters for some hazards. At its default, a slow node builds a backlog that takes too long to drain."""

LOAD_AFTER_REPAIR = units.SECOND
"""The time for which clients keep sending requests after the last repair, in nanoseconds."""

REDRAWS = 8
"""Number of further draws, with more frequent faults, if a short run has by chance drawn no fault."""

LONG_FAULT = ("3s", "10s")
"""The range of the lengths of faults that must outlast the timeouts of real libraries."""

MULTI_NODE = ("partition", "cut", "oneway_cut", "lossy", "duplicates", "corrupt", "ring", "bridge")
"""The hazards that affect several nodes, and therefore cannot target a role."""


def endure(
    cluster: _Cluster,
    plan: Iterable[Any] | None = None,
    *,
    until: Duration | None = None,
    within: Sequence[str] | None = None,
    beyond: Sequence[str] = (),
    invariants: Invariants = True,
) -> _Cluster:
    """Run a new cluster through faults, repair them all, and check that it recovers.

    The clients of its :class:`distlab.Tolerance` send requests during the whole run; if the cluster already has a
    workload, only after the repair. Every request after the repair must get a response and one must succeed, the nodes
    must converge, and the history must satisfy the consistency model. The clients of a workload that sends nothing
    after the repair are tested with a few more requests, on a fork unless the cluster is a :class:`Hosts`.

    Parameters
    ----------
    cluster : Cluster
        The cluster to test. It runs until it has recovered, or a check fails.
    plan : Plan, optional
        The faults; by default random ones, which depend on the cluster's seed.
    until : duration, optional
        The simulated time at which everything is repaired. By default the time of the last fault in ``plan``, or 10 s
        for random faults.
    within : sequence of str, optional
        The kinds of random faults, such as ``"crash"``; by default all that the protocol's fault model includes.
    beyond : sequence of str
        Further kinds of random faults, from outside the protocol's fault model.
    invariants : bool, list of str, or mapping of str to callable
        The invariants to check after every step, as for :meth:`Cluster.watch`.

    Returns
    -------
    Cluster
        The same cluster.

    Raises
    ------
    InvariantViolation
        If an invariant is violated, or after the repair requests get no response or the nodes do not converge.
    ConsistencyViolation
        If the history violates the consistency model that the protocol guarantees.
    BudgetExceeded
        If the consistency checker gave up, so that the result is unknown.

    Warns
    -----
    VacuousWarning
        If the run tested nothing: it had no fault, no request, or no request that succeeded.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.endure(dl.Raft(3, seed=5), until="4s").has_leader()
    True
    >>> try:
    ...     dl.endure(dl.Raft(5, seed=1, mutant="minority_quorum"), [(1, {"isolate": {"node": "leader"}})])
    ... except dl.InvariantViolation as found:
    ...     print(found.invariant)
    CommittedOnQuorum
    """
    if not isinstance(cluster, Cluster):
        raise ParameterTypeError("cluster", cluster, "a cluster")
    with units.called("plan", "faults"):
        given = None if plan is None else Plan(plan)
    last = 0.0 if not given else given[-1][0]
    healed = nanoseconds((last if given else "10s") if until is None else until, "until")
    if units.seconds(healed) < last:
        raise ParameterError("until", until, f"a time at or after the last fault of the plan ({last:g} s)")
    invariants = validate_setup(cluster, healed, invariants)
    faults = random_plan(cluster, healed, within, beyond) if given is None else given
    # An explicit plan is never vacuous for being empty: shrinking and replays can end with an empty plan.
    expects_faults = given is None and wants_faults(within, beyond) and not faults
    run_and_check(cluster, planned(faults), healed, invariants)
    if gaps := Evidence.of(cluster).gaps(cluster, expects_faults=expects_faults, has_check=given is not None):
        warn_vacuous(f"endure is vacuous: {gaps}")
    return cluster


def wants_faults(within: Sequence[str] | None, beyond: Sequence[str]) -> bool:
    """Return False if the caller has asked for runs without random faults, by ``within=[]``."""
    return within is None or bool(within) or bool(beyond)


def run_and_check(
    cluster: Cluster,
    plan: Plan,
    healed: int,
    invariants: Invariants = True,
    seen: Callable[[dict[str, int]], object] = len,
    stop_ns: int | None = None,
    cancelled: Event | None = None,
) -> None:
    """Run a cluster through a plan and the checks after it. Raises an error if a check fails.

    ``seen`` is always called with the coverage: the number of faults that hit each situation. ``stop_ns`` ends the run
    early, at that time. Once ``cancelled`` is set, an interrupted run raises ``CancelledError`` instead of continuing.
    """
    invariants = validate_setup(cluster, healed, invariants)

    def again(cluster: Cluster) -> None:
        _begin(cluster, healed)
        cluster._plan_faults(plan)

    options = {"until": units.seconds(healed)} | ({} if invariants is True else {"invariants": invariants})
    with cluster._written("endure", (plan,), options, again):
        run_plan(cluster, plan, prepare(cluster, healed, invariants), seen, stop_ns, cancelled)


def validate_setup(cluster: Cluster, healed: int, invariants: Invariants) -> Selection:
    """Return the invariants to check. Reject unknown invariants, a repair time in the past, and a bad tolerance."""
    cluster._require_fault_runs()
    _validate(units.instance(cluster.tolerance, "tolerance", Tolerance))
    if healed < cluster._world.now:
        allowed = f"a time that is not in the past (now is {cluster.now:g} s)"
        raise ParameterError("until", units.seconds(healed), allowed)
    with units.called("invariants", "check_invariants"):
        return cluster._named_invariants(invariants)


def _validate(tolerance: Tolerance) -> None:
    _known(tolerance.hazards, "tolerance.hazards", tuple(HAZARD_KINDS))
    for name in ("alike", "idle"):
        units.listed(getattr(tolerance, name), f"tolerance.{name}", "a tuple of names of status entries")
    allowed = "a mapping of arguments of workload() other than start and until, or None"
    if not isinstance(tolerance.load, Mapping | None):
        raise ParameterTypeError("tolerance.load", tolerance.load, allowed)
    if tolerance.load and tolerance.load.keys() & {"start", "until"}:
        raise ParameterError("tolerance.load", tolerance.load, allowed)


def prepare(cluster: Cluster, healed: int, invariants: Invariants = True) -> dict[str, Any]:
    """Set up clients and invariants, but no faults. Return the recovery criteria."""
    criteria = _begin(cluster, healed)
    cluster.watch(invariants)
    return criteria


def run_plan(
    cluster: Cluster,
    plan: Plan,
    criteria: dict[str, Any],
    seen: Callable[[dict[str, int]], object] = len,
    stop_ns: int | None = None,
    cancelled: Event | None = None,
) -> None:
    """Run a prepared cluster through a plan and the checks after it. Raises an error if a check fails."""

    def drain(cluster: Cluster) -> None:
        later = cluster._world.now - criteria["healed"]
        _run(
            cluster,
            Plan(),
            criteria | {it: criteria[it] + later for it in ("healed", "quiet", "deadline")},
            len,
            None,
            cancelled,
        )
        _check_history(cluster)

    _run(cluster, plan, criteria, seen, stop_ns, cancelled)
    if stop_ns is None:
        require_reported(cluster)
        _check_history(cluster)
        require_service(cluster, criteria["healed"], drain)


def _run(
    cluster: Cluster,
    plan: Plan,
    criteria: dict[str, Any],
    seen: Callable[[dict[str, int]], object],
    stop_ns: int | None,
    cancelled: Event | None,
) -> None:
    """Inject the faults, repair them, and run until requests have completed and the nodes have converged."""
    run = cluster._world.begin_fault_run(plan._for(cluster), criteria)
    if not vars(cluster.tolerance).get("always_responds", True):
        run.allow_unanswered()

    def advance(until: int) -> bool:
        if cancelled is None or not cancelled.is_set():
            cluster._world.endure(run, until)
        if cancelled is not None and cancelled.is_set():
            raise CancelledError
        return run.over

    try:
        cluster._run_with_callbacks(criteria["deadline"] if stop_ns is None else stop_ns, advance)
    finally:
        seen(run.seen)
    if run.broken is not None:
        raise cluster._violation(*run.broken)


def _check_history(cluster: Cluster) -> None:
    cluster._check_results()
    model = cluster._consistency_model()
    if model is not None and len(history := cluster._final_history()):
        with quietly():  # Evidence reports a run without results
            history.check(model).raise_if_bad()


def _begin(cluster: Cluster, healed: int) -> dict[str, Any]:
    """Start the fault model's workload, and return the recovery criteria as data for the simulator."""
    fault_model, quiet = cluster.tolerance, healed + LOAD_AFTER_REPAIR
    if fault_model.load is not None:
        begin = units.seconds(healed) if cluster._loaded else cluster.now
        cluster._start_fault_workload(begin, units.seconds(quiet))
    return {
        "healed": healed,
        "quiet": quiet,
        "deadline": quiet + units.positive(fault_model.heals, "heals"),
        "alike": list(fault_model.alike),
        "idle": list(fault_model.idle),
        "amid": [
            {"words": name, "role": it.role, "fact": it.fact, "above": it.above}
            for name, it in fault_model.amid.items()
        ],
    }


def random_plan(cluster: Cluster, until_ns: int, within: Sequence[str] | None, beyond: Sequence[str] = ()) -> Plan:
    """Return a random fault plan. The cluster's seed determines the kinds of faults, their rates and durations."""
    tolerated = cluster.tolerance.hazards
    size, ends = len(cluster.nodes), len(cluster._link_ends())
    applicable = [name for name in tolerated if name not in MULTI_NODE or ends >= MIN_NODES.get(name, 2)]
    allows_byzantine = cluster.tolerance.liars
    names = (
        applicable
        if within is None
        else _known(within, "within", (*tolerated, "lie") if allows_byzantine else tolerated)
    )
    wants_byzantine, names = "lie" in names, [name for name in names if name != "lie"]
    rng = random.Random(f"hazards {cluster.seed}")

    def one_of(values: Sequence[Any]) -> Any:
        return values[int(rng.random() * len(values))]  # unlike choice(), stable across Python versions

    roles = cluster._declared_roles if cluster._world.python_nodes() else cluster._roles
    hazards, own_length = [], vars(cluster.tolerance).get("lasts")
    length: Any
    chosen = [name for name in names if rng.random() < 0.4] or [one_of(names)] if names else []
    for name in [*chosen, *_known(beyond, "beyond", tuple(HAZARD_KINDS))]:
        every, lasts = one_of((0.3, 1.0, 3.0)), one_of((0.03, 0.3, 1.0))
        role = None if name in MULTI_NODE else one_of((None, *roles))
        if cluster._has_long_faults and rng.random() < 0.4:
            every, length = 3.0, LONG_FAULT  # more frequent ones would all overlap
        else:
            length = Exponential(lasts)
        length = length if own_length is None else own_length
        hazards.append(Hazard(MILD.get(name, name), Exponential(every), length, role=role))
    lies = Plan()
    if wants_byzantine or (allows_byzantine and within is None and rng.random() < 0.5):
        max_count = (size - 1) // 3  # fewer than a third
        count = max_count if wants_byzantine else int(rng.random() * (max_count + 1))
        chosen = sorted(cluster.nodes, key=lambda _: rng.random())[:count]
        if chosen:
            hazard = Hazard("lie", Exponential(one_of((0.3, 1.0))), Exponential(one_of((0.3, 1.0, 3.0))), "each")
            lies = cluster._random_plan([hazard], cluster._world.now, until_ns, chosen, None, (), cluster.seed)
    if not hazards:
        return lies
    plan = lies + _draw(cluster, hazards, until_ns, cluster.seed)
    quarter = Exponential(units.seconds(max((until_ns - cluster._world.now) // 4, 1)))
    length = quarter if own_length is None else own_length
    for _ in range(0 if plan else REDRAWS):
        name = one_of([*names, *beyond])
        hazards, seed = [Hazard(MILD.get(name, name), quarter, length)], int(rng.random() * 2**32)
        if plan := _draw(cluster, hazards, until_ns, seed):
            break
    return plan


def _draw(cluster: Cluster, hazards: list[Hazard], until_ns: int, seed: int) -> Plan:
    """Return random faults from now until ``until_ns``."""
    start, most_down, ends = cluster._world.now, cluster.tolerance.most_down, cluster._link_ends()
    if ends == cluster.nodes:
        return cluster._random_plan(hazards, start, until_ns, ends, most_down, (), seed)
    plan = Plan()
    for of_links, nodes in (False, cluster.nodes), (True, ends):
        if some := [it for it in hazards if (it.strike in MULTI_NODE) == of_links]:
            plan += cluster._random_plan(some, start, until_ns, nodes, most_down, (), seed ^ of_links << 63)
    return plan


def _known(names: Sequence[str], parameter: str, known: Sequence[str]) -> list[str]:
    if isinstance(names, str) or not isinstance(names, Iterable):
        raise ParameterTypeError(parameter, names, "a list of hazard names")
    names = list(names)
    for name in names:
        if name not in known:
            allowed = ", ".join(known) or "no hazard, since the protocol's fault model is empty"
            raise ParameterError(parameter, name, allowed)
    return names


def violated(error: Exception) -> str:
    """Return the name of the property that an exception reports as violated, to recognize the same failure."""
    if isinstance(error, InvariantViolation):
        return error.invariant
    verdict = getattr(error, "verdict", None)
    return str(getattr(verdict, "model", type(error).__name__))
