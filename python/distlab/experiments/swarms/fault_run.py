"""Fault runs: run a cluster through a fault plan, repair all faults, and check that it recovers."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from functools import partial
from threading import Event
from typing import Any, TypeVar

from ... import units
from ..._core import FaultRun, nanoseconds
from ..._support._rules import Rules, not_with, refused
from ..._usercode.hidden_runs import RunLog, Skip, current_log, hidden_runs
from ..._usercode.quitting import ending_on_quit
from ...checkers.history import History
from ...cluster import Cluster
from ...cluster.faults.crash_points import is_in_handler
from ...cluster.faults.event_schedule import IS_SHRINKING, EventSchedule, from_adversary
from ...cluster.faults.first_start import interrupt_first_start
from ...cluster.faults.handler_crashes import HandlerCrashes, add_reached
from ...cluster.faults.injection import Hazard
from ...cluster.faults.plan import LOAD_AFTER_REPAIR, Plan, _from_core
from ...cluster.faults.tolerance import Tolerance, canonical_hazards
from ...cluster.faults.watching import planned
from ...cluster.invariants import Invariants, Selection
from ...cluster.run_view import Decisions, Timed
from ...errors import (
    BudgetExceeded,
    ClusterHalted,
    ConsistencyViolation,
    InvariantViolation,
    NoVerdict,
    ParameterError,
    ParameterTypeError,
)
from ...errors.base import with_none
from ...errors.guesses import suggests_options
from ...errors.no_verdict import ok_if_vacuous
from ...errors.vacuous import quietly
from ...exploring.clusters import PREFIX_CLOSED
from ...units import Duration
from ..services import blind_spots
from ..services.clients import do_recorded, latest_workloads, repeat
from ..services.control import keep_origin
from ..services.divergence import describe_divergence
from ..services.doubts import Doubts
from ..services.own_requests import declared, for_adversary
from ..services.partial_outages import require_every_node
from .evidence import Evidence
from .random_plans import known_names
from .recovery import require_own_service, require_reported, require_service
from .stale_plans import noting_if_stale
from .strategies import Attempt, attempt, checked_strategies, has_independent_requests, has_lasting_faults

__all__ = ["endure"]

_Cluster = TypeVar("_Cluster", bound=Cluster)

SERVED = "served despite a lasting fault"
"""The entry of the coverage that counts the runs in which ``serves_despite`` was checked."""

IN_HANDLER = "node crashed within a handler"
"""The entry of the coverage that counts crash points."""

_IF_CHANGED = "if a fix has removed that step, the plan tests nothing: use dl.swarm instead"
_AS_IN_SWARM = "pass the same invariants= or eventually= as to the swarm"


@suggests_options
@Rules(strategies=refused(not_with("plan")), within=refused(not_with("plan")), beyond=refused(not_with("plan")))
def endure(
    cluster: _Cluster,
    plan: Iterable[Any] | None = None,
    *,
    until: Duration | None = None,
    within: Sequence[str] | None = None,
    beyond: Sequence[str] = (),
    invariants: Invariants = True,
    strategies: Sequence[str] | None = None,
    eventually: Any = None,
) -> _Cluster:
    """Run a new cluster through faults, repair them all, and check that it recovers.

    The clients of its :class:`distlab.Tolerance` send requests during the whole run; if the cluster already has a
    workload, only after the repair. Every request after the repair must get a response and one must succeed, the
    nodes of ``serves_again`` must work again, the nodes must converge, and the history must satisfy the consistency
    model. The clients of a workload that sends nothing after the repair are tested with a few more requests, on a fork
    unless the cluster is a :class:`Hosts`.

    Unless you have stated the cluster's ``hardware``, or the plan names other, the cluster switches to ``"ideal"``.
    It keeps its costs for a ``factor`` that multiplies them. The exception is a plan's ``disk_slow`` by up to 10 that
    has no ``duration``, since the replays of swarms contain those; give such a plan ``hardware="lan"``.

    Without a plan, in a pytest test with ``dl_seed``, the shorter or longer run that :func:`distlab.swarm` would make
    with this seed is made too, and the test's report lists what no run has tried.

    Parameters
    ----------
    cluster : Cluster
        The cluster to test. It runs until it has recovered, or a check fails.
    plan : Plan, optional
        The faults and variations; by default those that a swarm with the same ``until`` draws for the cluster's seed.
    until : duration, optional
        The simulated time at which everything is repaired. By default the time of the last fault in ``plan``, or 10 s
        for random faults. It is never before the end of the plan's schedule. Without a schedule, a crash that waits for
        a handler also gets at least 10 s.
    within : sequence of str, optional
        The kinds of random faults, such as ``"crash"``; by default all that the protocol's fault model includes.
    beyond : sequence of str
        Further kinds of random faults, from outside the protocol's fault model.
    invariants : bool, list of str, or mapping of str to callable
        The invariants to check after every step, as for :meth:`Cluster.watch`.
    strategies : sequence of str, optional
        The ways of choosing random faults, of which the cluster's seed selects one: see :func:`distlab.swarm`.
    eventually : mapping of str to callable, or callables, or callable
        Predicates that must come to hold after the repair: see :func:`distlab.swarm`.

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
    NoVerdict
        If the run tested nothing: it had no fault, no request, or no request that succeeded. Also if the check of
        liveness was inconclusive, or if the plan no longer fits the code, as after a kind of message is renamed. In a
        test with ``dl_seed``, all seeds are judged together, after the last.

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
    healed = _checked_repair_time(given, until)
    invariants = validate_setup(cluster, healed, invariants)
    chosen, eventually = checked_strategies(strategies), checked_eventually(eventually)
    within, beyond = canonical_hazards(within), canonical_hazards(beyond)
    choose_hardware(cluster, given)
    drawn = attempt(cluster, healed, within, beyond, chosen) if given is None else Attempt("", given)
    doubts, vacuous, search = Doubts(), list[str](), None
    log = None if (log := current_log()) is None or log.skip is Skip.SEARCH else log
    if given is None and log is not None:
        log.drawn_runs += 1
        if log.search is not None:
            search = log.search.like(healed, until is not None, invariants, eventually, within, beyond, chosen)
        if log.other_run is not None and log.other_run.call == log.drawn_runs:
            drawn = log.other_run.attempt(cluster)
            healed = repair_time(drawn.plan, drawn.until_ns)
    applied, coverage = planned(drawn.plan), dict[str, int]()
    with (
        log.search.around(log, cluster, search, drawn, doubts) if log and search else nullcontext(),
        noting_if_stale(cluster, applied.schedule if applied is given else None, vacuous),
        hidden_runs(cluster, drawn.strategy),
        cluster._harness.explaining(),
        doubts,
    ):
        adversary = drawn.adversary if applied is drawn.plan else None
        run_and_check(cluster, applied, healed, invariants, coverage.update, adversary=adversary, eventually=eventually)
    if search is None and applied is drawn.plan and not IS_SHRINKING.get():
        vacuous += [text for text, is_made in doubts.checked.items() if not is_made]
        if given is None:
            expects_faults = wants_faults(within, beyond) and not applied
            gap = Evidence.of(cluster).gaps(cluster, expects_faults=expects_faults, has_check=bool(eventually))
            vacuous += [gap] if gap else []
        else:
            vacuous += _unreached(cluster, given, coverage)
            if isinstance(plan, Plan) and plan._property not in (None, *cluster._monitored, *(eventually or ())):
                vacuous.append(f"the plan is for {plan._property!r}, which was not checked ({_AS_IN_SWARM})")
        _require_verdict(log, vacuous, [*sorted(doubts.outages), *blind_spots.of_run(cluster)])
    return cluster


def _require_verdict(log: RunLog | None, vacuous: list[str], doubts: list[str]) -> None:
    """Raise ``NoVerdict``, unless a test judges its seeds together. No other seed removes the ``doubts``."""
    if log is not None and log.doubts is not None:
        log.doubts, doubts = log.doubts + doubts, []
    if reasons := [reason for reason in (*vacuous, *doubts) if ok_if_vacuous(reason) is None]:
        raise NoVerdict(*reasons)


def _checked_repair_time(given: Plan | None, until: Duration | None) -> int:
    """Validate the argument ``until`` of :func:`endure`, and return it or its default in nanoseconds."""
    last = given[-1][0] if given else 0.0
    is_empty = given is None or (not given and given.schedule is None)
    may_wait = given is not None and given.schedule is None and any(is_in_handler(fault) for _, fault in given)
    healed = nanoseconds((max(last, 10) if is_empty or may_wait else last) if until is None else until, "until")
    if units.seconds(healed) < last:
        raise ParameterError("until", until, f"a time at or after the last fault of the plan ({last:g} s)")
    return healed if given is None else repair_time(given, healed)


def _unreached(cluster: Cluster, plan: Plan, coverage: Mapping[str, int]) -> Iterator[str]:
    """Yield the checks that a user's plan is meant for, and that its run has not come to."""
    yield from filter(None, [plan._unused_variations(cluster)])
    if plan.hardware == "ideal" and cluster._had_costs:
        yield 'the plan is for a run without costs, but the cluster has run with them (create it with hardware="ideal")'
    # A plan may be empty, or have only the requests that its failure needs: shrinking can end so.
    if plan.after_repair[0] and (gap := Evidence.of(cluster).gaps(cluster, expects_faults=False, has_check=True)):
        yield gap
    for point in cluster._harness.unreached_points()[:1]:
        yield f"the run never reached the crash point {point} (try a later until=; {_IF_CHANGED})"
    points = [fault["crash"] for _, fault in plan if is_in_handler(fault)]
    if 2 * (missed := len(points) - coverage.get(IN_HANDLER, 0)) > len(points):  # a fix may remove some
        which = f"the crash point {points[0]}" if len(points) == 1 else f"{missed} of the {len(points)} crash points"
        is_unsent = plan.schedule is None and declared(cluster)
        advice = "a plan sends no requests= but those of its schedule" if is_unsent else "try a later until="
        yield f"the run never reached {which} ({advice}; {_IF_CHANGED})"
    if has_lasting_faults(cluster) and SERVED not in coverage and any(end == math.inf for _, end, _ in plan.episodes):
        yield (
            "serves_despite was not checked: the faults without a repair must be among those that it names, follow a "
            "successful request, and precede all other faults"
        )


def checked_eventually(eventually: Any) -> Mapping[str, Callable[..., object]] | None:
    """Validate the argument ``eventually``, and return its predicates by name."""
    if eventually is None:
        return None
    from ..services.eventually import named_predicates

    return named_predicates(eventually)


def repair_time(plan: Plan, healed: int) -> int:
    """Return the time of the final repair: ``healed``, or the end of the plan's schedule if that is later."""
    return healed if plan.schedule is None else max(healed, nanoseconds(plan.schedule.until, "until"))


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
    adversary: Mapping[str, Any] | None = None,
    eventually: Mapping[str, Callable[..., object]] | None = None,
) -> None:
    """Run a cluster through a plan and the checks after it. Raises an error if a check fails.

    ``seen`` is always called with the coverage: the number of faults that hit each situation. ``stop_ns`` ends the run
    early, at that time. Once ``cancelled`` is set, an interrupted run raises ``CancelledError`` instead of continuing.
    With the settings of an ``adversary``, the plan receives its decisions. It must be empty, unless they
    only search for crash points.
    """
    invariants = validate_setup(cluster, healed, invariants)
    choose_hardware(cluster, plan)

    def again(cluster: Cluster) -> None:
        _begin(cluster, healed, plan)
        cluster._plan_faults(plan)

    options: dict[str, Any] = {"until": units.seconds(healed)}
    options |= {} if invariants is True else {"invariants": invariants}
    options |= {"eventually": eventually} if eventually else {}
    keep_origin(cluster)
    try:
        with ending_on_quit(), cluster._written("endure", (plan,), options, again):
            criteria = prepare(cluster, healed, invariants, plan)
            run_plan(cluster, plan, criteria, seen, stop_ns, cancelled, adversary, eventually)
    finally:
        cluster._swarm.origin = None


def validate_setup(cluster: Cluster, healed: int, invariants: Invariants) -> Selection:
    """Return the invariants to check. Reject unknown invariants, a repair time in the past, and a bad tolerance."""
    cluster._require_fault_runs()
    for checked in (*cluster._named_parts().values(), cluster):
        _validate(units.instance(checked.tolerance, "tolerance", Tolerance))
    if healed < cluster._view.now_ns:
        allowed = f"a time that is not in the past (now is {cluster._now:g} s)"
        raise ParameterError("until", units.seconds(healed), allowed)
    with units.called("invariants", "check_invariants"):
        return cluster._named_invariants(invariants)


def choose_hardware(cluster: Cluster, plan: Plan | None = None) -> None:
    """Remove the costs that the user has not stated, unless the plan has failed with them.

    Without them, stories are shortest, links reorder, and a schedule can take the place of the network. They also stay
    if a slowdown of the plan, the cluster or its fault model would have nothing to multiply. The client nodes that the
    user has not asked for are always removed.
    """
    cluster._remove_default_clients()
    name = None if plan is None else plan.hardware
    if name == "ideal" or (name is None and not cluster._whole._needs_default_costs(plan)):
        cluster._use_ideal_hardware()


def _validate(tolerance: Tolerance) -> None:
    hazards = tolerance.hazards
    if isinstance(hazards, Iterable) and not isinstance(hazards, str):
        hazards = tuple(hazard for hazard in hazards if not isinstance(hazard, Hazard))
    known_names(hazards, "tolerance.hazards")  # type: ignore[arg-type]
    for name in ("alike", "idle"):
        units.listed(getattr(tolerance, name), f"tolerance.{name}", "a tuple of names of status entries")
    allowed = "a mapping of arguments of workload() other than start and until, or None"
    if not isinstance(tolerance.load, Mapping | None):
        raise ParameterTypeError("tolerance.load", tolerance.load, allowed)
    if tolerance.load and tolerance.load.keys() & {"start", "until"}:
        raise ParameterError("tolerance.load", tolerance.load, allowed)


def prepare(cluster: Cluster, healed: int, invariants: Invariants = True, plan: Plan | None = None) -> dict[str, Any]:
    """Set up clients and invariants, but no faults. Return the recovery criteria."""
    criteria = _begin(cluster, healed, plan)
    cluster.watch(invariants)
    return criteria


def run_plan(
    cluster: Cluster,
    plan: Plan,
    criteria: dict[str, Any],
    seen: Callable[[dict[str, int]], object] = len,
    stop_ns: int | None = None,
    cancelled: Event | None = None,
    adversary: Mapping[str, Any] | None = None,
    eventually: Mapping[str, Callable[..., object]] | None = None,
) -> None:
    """Run a prepared cluster through a plan and the checks after it. Raises an error if a check fails."""

    def drain(cluster: Cluster) -> None:
        _run(cluster, Plan(), _from_now(cluster, criteria), len, None, cancelled)
        _check_history(cluster)

    rerun = partial(_rerun, plan, criteria)
    with _awaiting(cluster, eventually if stop_ns is None else None, criteria) as pending:
        _run(cluster, plan, criteria, seen, stop_ns, cancelled, adversary)
        if pending and plan._after_repair_ns[0] < LOAD_AFTER_REPAIR and cluster.tolerance.load is not None:
            do_recorded(cluster, _start_full_load)  # a correct replica may notice that it lags only by new requests
    if stop_ns is not None:
        _check_prefix(cluster)
    else:
        require_reported(cluster)
        _check_history(cluster)
        for served in cluster._named_parts().values() or [cluster]:  # one part's success must not hide another's outage
            require_service(served, criteria["healed"], drain, rerun)
        require_own_service(cluster, rerun)
        require_every_node(cluster, criteria["healed"], rerun)


def _start_full_load(cluster: Cluster) -> None:
    cluster._start_fault_workload(cluster._now, units.seconds(cluster._view.now_ns + LOAD_AFTER_REPAIR))


def _awaiting(cluster: Cluster, predicates: Any, criteria: dict[str, Any]) -> AbstractContextManager[object]:
    if not predicates:
        return nullcontext()
    from ..services.eventually import awaiting

    return awaiting(cluster, predicates, criteria)


def _rerun(plan: Plan, criteria: dict[str, Any], control: Cluster, keeps: Callable[[str, int], bool]) -> None:
    """Run a new cluster with the workload and the own requests of a fault run, but without its faults."""
    prepare(control, criteria["healed"], False)
    if plan.schedule is not None:
        own = [(at, step) for at, step in plan.schedule.steps if "call" in step and "load" not in step["call"]]
        own = [(at, step) for at, step in own if keeps(step["call"]["node"], round(at * units.SECOND))]
        EventSchedule(own, plan.schedule.until)._begin(control)
    # A shrunk run may end before the cluster has elected a leader.
    control._run(max(criteria["quiet"], control._view.now_ns + (criteria["deadline"] - criteria["quiet"]) // 10), False)


def _run(
    cluster: Cluster,
    plan: Plan,
    criteria: dict[str, Any],
    seen: Callable[[dict[str, int]], object],
    stop_ns: int | None,
    cancelled: Event | None,
    adversary: Mapping[str, Any] | None = None,
) -> None:
    """Inject the faults, repair them, and run until requests have completed and the nodes have converged."""
    driver, schedule, decisions = cluster._driver, plan.schedule, None
    cluster._swarm.is_in_fault_run = True
    settings = dict(adversary or {})
    points = HandlerCrashes(cluster, plan, criteria["healed"], settings.pop("handlers", None))
    run = _begin_fault_run(cluster, points.others._for(cluster), criteria)
    points.begin()
    plan._begin_variations(cluster)
    if schedule is not None:
        schedule._begin(cluster)
    if settings and cluster._harness.has_adversary:
        if not has_independent_requests(cluster):
            settings["control"] = {**settings["control"], "requests": False}
        decisions = driver.begin_adversary(run, *for_adversary(cluster, settings))

    def advance(until: int) -> bool:
        if cancelled is None or not cancelled.is_set():
            cluster._driver.continue_fault_run(run, until)
        if cancelled is not None and cancelled.is_set():
            raise CancelledError
        return run.over

    end = criteria["deadline"] if stop_ns is None else stop_ns
    coverage: dict[str, int] = {}
    try:
        if plan and stop_ns is None and has_lasting_faults(cluster):
            from .lasting import require_service_despite

            run_to, rerun = partial(cluster._run_with_callbacks, run=advance), partial(_rerun, plan, criteria)
            if require_service_despite(cluster, plan, criteria, run_to, rerun):
                coverage = run.seen | {SERVED: 1}
            if driver.now_ns > criteria["healed"]:  # hosts were probed without a fork, so their repair is later
                criteria |= _from_now(cluster, criteria)
                run, schedule, end = _begin_late_repair(cluster, criteria), None, criteria["deadline"]
        if schedule is not None and schedule.controls and (ends := nanoseconds(schedule.until, "until")) < end:
            cluster._run_with_callbacks(ends, advance)
            _check_prefix(cluster)  # so that a shrunk run ends with its schedule
        with nullcontext() if adversary is None else _recording(cluster, decisions, points, plan, settings):
            cluster._run_with_callbacks(end, advance)
    finally:
        coverage |= cluster._harness.coverage()
        with suppress(ClusterHalted):
            if count := points.count():
                coverage[IN_HANDLER] = count
        seen(coverage | run.seen)
    if stop_ns is not None and not run.over:  # the cluster may still recover
        return
    _require_recovery(cluster, plan, criteria, run)


def _require_recovery(cluster: Cluster, plan: Plan, criteria: dict[str, Any], run: FaultRun) -> None:
    """Raise the violation with which a fault run has ended, unless the cluster recovers with more requests."""
    if run.broken and run.broken[0] != "serves again" and _recovers_under_full_load(cluster, plan, criteria):
        return
    if run.broken is not None and not (run.broken[0] == "converges" and _converges_under_load(cluster, criteria)):
        name, detail = run.broken
        raise cluster._violation(
            name, with_none(describe_divergence(cluster, detail) if name == "converges" else detail)
        )


def _begin_fault_run(cluster: Cluster, faults: Timed, criteria: dict[str, Any]) -> FaultRun:
    run = cluster._driver.begin_fault_run(faults, criteria)
    if not vars(cluster.tolerance).get("always_responds", True):
        run.allow_unanswered()
    return run


def _begin_late_repair(cluster: Cluster, criteria: dict[str, Any]) -> FaultRun:
    """Begin a fault run that only repairs. It has requests, by which a replica may notice that it lags."""
    run = _begin_fault_run(cluster, [], criteria)
    for workload in latest_workloads(cluster):
        repeat(cluster, workload | {"limit": None})
    return run


def _from_now(cluster: Cluster, criteria: dict[str, Any]) -> dict[str, Any]:
    """Return the recovery criteria for a repair at the present time."""
    now = cluster._view.now_ns
    quiet = now + LOAD_AFTER_REPAIR
    return criteria | {"healed": now, "quiet": quiet, "deadline": quiet + criteria["deadline"] - criteria["quiet"]}


def _recovers_under_full_load(cluster: Cluster, plan: Plan, criteria: dict[str, Any]) -> bool:
    """Give a cluster the usual load if its plan has less, and if a fork recovers with it. Return whether it did.

    A correct replica may notice that it lags only by new requests.
    """
    if plan._after_repair_ns[0] >= LOAD_AFTER_REPAIR or cluster.tolerance.load is None:
        return False
    criteria = _from_now(cluster, criteria)
    if not cluster._forks_by_replay:
        try:
            _start_full_load(fork := cluster.fork())
            _run(fork, Plan(), criteria, len, None, None)
        except InvariantViolation:
            return False
    do_recorded(cluster, _start_full_load)
    _run(cluster, Plan(), criteria, len, None, None)
    return True


def _converges_under_load(cluster: Cluster, criteria: dict[str, Any]) -> bool:
    """Return whether the backends of a system converge on a fork, under their own workloads.

    A replica may notice that it lags only by new requests, which a cache or another shard can have taken.
    """
    parts = cluster._named_parts()
    if not (backends := [name for name in list(parts)[1:] if parts[name].tolerance.alike]):
        return False
    fork, criteria = cluster.fork(), _from_now(cluster, criteria)
    fork.watch(False)  # the user's invariants do not expect these requests
    for part in map(fork._named_parts().__getitem__, backends):
        part._start_fault_workload(fork._now, units.seconds(criteria["quiet"]))
    run = fork._driver.begin_fault_run([], criteria)
    run.allow_unanswered()

    def advance(until: int) -> bool:
        fork._driver.continue_fault_run(run, until)
        return run.over

    with suppress(InvariantViolation):
        fork._run_with_callbacks(criteria["deadline"], advance)
    return run.over and run.broken is None


@contextmanager
def _recording(
    cluster: Cluster, decided: Decisions | None, points: HandlerCrashes, plan: Plan, adversary: Mapping[str, Any]
) -> Iterator[None]:
    """Put the decisions of an adversary into a plan when the block ends. Its many steps are converted on first use."""

    def fill() -> None:
        if decided is not None:
            faults, steps = decided
            plan._add(_from_core(faults()))
            plan._schedule = lambda: from_adversary(adversary["control"], steps())
        if reached := points.reached():
            add_reached(plan, reached)

    try:
        with cluster._harness.searching(adversary, plan):
            yield
    except BaseException as error:
        with suppress(ClusterHalted):
            fill()
        if isinstance(error, InvariantViolation) and error.seed == cluster.seed and cluster._swarm.writes_replays:
            record = cluster._run_record()
            error.plan, error.replay = record.plan, record.replay
        raise
    fill()


def _check_prefix(cluster: Cluster) -> None:
    """Check the history of a run that has not ended, if its consistency model allows that."""
    _check_parts(cluster, _check_prefix)
    if (model := cluster._consistency_model()) in PREFIX_CLOSED:
        with suppress(BudgetExceeded, NoVerdict):
            _check_model(cluster, cluster.history, model)


def _check_history(cluster: Cluster) -> None:
    _check_parts(cluster, _check_history)
    cluster._check_results()
    if (model := cluster._consistency_model()) is not None:
        _check_model(cluster, cluster._final_history(), model)


def _check_parts(cluster: Cluster, check: Callable[[Cluster], None]) -> None:
    for name, part in cluster._named_parts().items():
        try:
            check(part)
        except ConsistencyViolation as error:
            vars(error)["_part"] = name
            error.add_note(f"in the history of the part {name!r}")
            raise


def _check_model(cluster: Cluster, history: History, model: str) -> None:
    """Check a history, without those of the fault model's own requests that the workload's data type does not have."""
    if declared(cluster._whole) and len(history):
        from ..services.own_history import check_known_kinds

        check_known_kinds(cluster, history, model, partial(_check_operations, cluster, model))
    else:
        _check_operations(cluster, model, history)


def _check_operations(cluster: Cluster, model: str, history: History) -> None:
    if not cluster._swarm.writes_replays:  # the code of a long schedule takes much longer than its run
        history._run_record = None
    if len(history):
        with quietly():  # Evidence reports a run without results
            history.check(model).raise_if_bad()


def _begin(cluster: Cluster, healed: int, plan: Plan | None = None) -> dict[str, Any]:
    """Start the fault model's workload, and return the recovery criteria as data for the simulator."""
    interrupt_first_start(cluster, plan or Plan(), healed)
    load_ns, least_ns = Plan._after_repair_ns if plan is None else plan._after_repair_ns
    load_ns = max(load_ns, cluster._traits.min_load_after_repair_ns)
    fault_model, quiet = cluster.tolerance, healed + max(load_ns, least_ns)
    if fault_model.load is not None:
        begin = healed if cluster._loaded else cluster._view.now_ns
        cluster._swarm.is_in_fault_run = True  # no figure of this workload is read
        cluster._start_fault_workload(units.seconds(begin), units.seconds(max(healed + load_ns, begin + 1)))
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


def violated(error: Exception) -> str:
    """Return the name of the property that an exception reports as violated, to recognize the same failure."""
    if isinstance(error, InvariantViolation):
        return error.invariant
    verdict = getattr(error, "verdict", None)
    return str(getattr(verdict, "model", type(error).__name__))
