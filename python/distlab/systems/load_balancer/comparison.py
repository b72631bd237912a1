"""Compares balancing policies over a range of loads."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._compat._saved import Savable
from ..._parallel._runner import seed_list
from ..._support._rules import Rules, harmless
from ..._support._tables import table
from ...cluster.hardware import default_to
from ...cluster.network import Network
from ...cluster.workloads.workload import Keys
from ...distributions import moments
from ...errors import ParameterError, ParameterTypeError, WarningScope
from ...errors.guesses import suggests_options
from ...frames import Columns
from ...measure.caveats import NO_STEADY_STATE, Caveat, reported
from ...queueing.prediction import Prediction
from ...traffic.trace import TraceSource, trace_of
from ._estimates import QUANTITIES, WARM_UP, combined, is_steady, of_run
from ._runs import Point, Variant, run_all
from .cluster import LoadBalancer
from .nodes import mean_work
from .policy import labels_of, title_of
from .replays import replay_variants
from .rules import POLICIES as ALL_POLICIES

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["PolicyComparison", "compare_policies"]

Floats = NDArray[np.float64]

POLICIES = ("random", "round-robin", "two-choices", "least-connections", "queue")
UTILIZATION = (0.1, 0.3, 0.5, 0.7, 0.8, 0.9)
MIN_DEFAULT_REQUESTS, MAX_DEFAULT_REQUESTS, MAX_REQUESTS = 50_000, 2_000_000, 10_000_000

FULL_LOAD = 1 - 1e-6
"""A utilization of 1, less the rounding of service times to nanoseconds."""


@dataclass(frozen=True, eq=False, repr=False)
class PolicyComparison(Savable):
    """The result of :func:`compare_policies`. Each dict has an array for each policy, with a value per utilization.

    Attributes
    ----------
    utilization : numpy.ndarray
        The offered loads, as fractions of what the servers can do.
    mean, p50, p99 : dict of str to numpy.ndarray
        The latency in seconds, without failed and unanswered requests; timeouts make it a lower bound. It is nan if no
        request counts. With ``seeds``, the runs' average. Reading it warns of the points that are not steady.
    failed : dict of str to numpy.ndarray
        The fraction of requests that did not succeed, including those that were never answered.
    predictions : dict of str to Prediction
        The results of queueing theory, for the policies that have a formula.
    requests, seed : int
        The number of requests of each run, and the first seed.
    seeds : tuple of int
        The seeds that were given as ``seeds``, if any.
    intervals : dict of str to dict of str to numpy.ndarray
        The 95 % confidence intervals: ``intervals["p99"]["random"]`` has a row (low, high) per utilization; nan with
        too few requests, or if a few very slow ones decide the result. They are from the spread between seeds, or
        within the only run, and hold only where steady.
    is_steady : dict of str to numpy.ndarray
        False where the runs were too short for queues and caches to fill, or a queue grows without bound, even that
        of one server. True where every request failed.
    rates : dict of str to numpy.ndarray
        The requests per second. They differ between policies whose pools can serve different rates.
    columns : dict
        One row for each policy and load, for a data frame. ``predicted`` is the mean latency by formula, or nan. With
        ``seeds``, it also has ``is_steady`` and the intervals: ``mean_low``, ``mean_high`` and so on.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.compare_policies(["random", "least-connections"], [0.5], requests=5_000)
    >>> found.columns["policy"], found.columns["predicted"]
    (['random', 'least-connections'], array([0.02,  nan]))
    """

    utilization: Floats
    _values: dict[str, dict[str, Floats]]  # by the quantity and the policy
    predictions: dict[str, Prediction]
    requests: int
    seed: int
    seeds: tuple[int, ...] = ()
    # These are None if they were not recorded.
    intervals: dict[str, dict[str, Floats]] | None = None
    is_steady: dict[str, NDArray[np.bool_]] | None = None
    rates: dict[str, Floats] | None = None

    @property
    def mean(self) -> dict[str, Floats]:
        return self._latency("mean")

    @property
    def p50(self) -> dict[str, Floats]:
        return self._latency("p50")

    @property
    def p99(self) -> dict[str, Floats]:
        return self._latency("p99")

    @property
    def failed(self) -> dict[str, Floats]:
        return self._values["failed"]

    def _latency(self, quantity: str) -> dict[str, Floats]:
        points = self._points({name: ~steady for name, steady in (self.is_steady or {}).items()})
        text = f"the latency of {points} depends on the length of the run; lower the load, or raise requests="
        caveats = [Caveat(NO_STEADY_STATE, ("latency",), text)] if points else []
        return reported(self._values[quantity], caveats, self._scope, quantity)

    @cached_property
    def _scope(self) -> WarningScope:
        return WarningScope()

    def _is_too_short(self) -> bool:
        """Return whether a run was not steady although its formula has a steady state."""
        steady = self.is_steady or {}
        return any((~steady[name] & np.isfinite(formula.latency)).any() for name, formula in self.predictions.items())

    @property
    def columns(self) -> Columns:
        unknown = np.full(len(self.utilization), np.nan)
        predicted = [self.predictions[it].latency if it in self.predictions else unknown for it in self.failed]
        columns = Columns(
            policy=[name for name in self.failed for _ in self.utilization],
            utilization=np.tile(self.utilization, len(self.failed)),
            **{it: np.concatenate(list(self._values[it].values())) for it in QUANTITIES},
            predicted=np.concatenate(predicted),
        )
        if self.seeds and self.intervals and self.is_steady:
            for quantity, bounds in self.intervals.items():
                columns[f"{quantity}_low"], columns[f"{quantity}_high"] = np.concatenate(list(bounds.values())).T.copy()
            columns["is_steady"] = np.concatenate(list(self.is_steady.values()))
        else:
            self._latency("mean")  # no column has the caveat
        return columns

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot latency against utilization, with the predictions: :func:`distlab.plot.policies`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.compare_policies(["random"], [0.3, 0.6], requests=300).plot().get_ylabel()
        'mean latency'
        """
        from ... import plot

        return plot.policies(self, ax, **options)

    def __repr__(self) -> str:
        loads = "utilization " + " to ".join(f"{it:g}" for it in sorted({min(self.utilization), max(self.utilization)}))
        seeds = f", {len(self.seeds):,} seeds" if len(self.seeds) > 1 else ""
        parts = [", ".join(self.failed), loads, f"{self.requests:,} requests each{seeds}", *self._remarks()]
        return f"<PolicyComparison of {'; '.join(parts)}>"

    def _unequal_rates(self) -> dict[str, str]:
        """Return the rate of each policy at a utilization of 1, as text; nothing if all are alike."""
        full = {name: rates[0] / self.utilization[0] for name, rates in (self.rates or {}).items()}
        texts = {name: f"{units.number_text(rate, 4)}/s" for name, rate in full.items()}
        return texts if len(set(texts.values())) > 1 else {}

    def _remarks(self) -> list[str]:
        """Return remarks on unequal rates, and on points with failures, without an interval, or not steady."""
        unsteady = {name: ~steady for name, steady in (self.is_steady or {}).items()}
        no_interval = {
            name: ~unsteady[name] & np.isnan(bounds[:, 0]) & ~np.isnan(self._values["mean"][name])
            for name, bounds in (self.intervals or {}).get("mean", {}).items()
        }
        rates = ", ".join(f"{rate} for {name}" for name, rate in self._unequal_rates().items())
        remarks = [f"unequal arrivals (trace= gives all the same): utilization 1 is {rates}"] if rates else []
        for remark, marks, among in (
            (
                "latency omits failed or unanswered requests, and counts timeouts as lower bounds, for",
                {name: it > 0 for name, it in self.failed.items()},
                True,
            ),
            ("no interval (few requests, or a heavy tail), give seeds= for", no_interval, True),
            ("not steady (raise requests=, unless a server is overloaded):", unsteady, self.utilization < 1),
            ("no steady state (overload, or too few requests):", unsteady, self.utilization >= 1),
        ):
            if points := self._points({name: among & is_marked for name, is_marked in marks.items()}):
                remarks.append(f"{remark} {points}")
        return remarks

    def _points(self, marks: Mapping[str, NDArray[np.bool_]]) -> str:
        """Return the marked loads of each policy as text."""
        return ", ".join(
            f"{name} at {' and '.join(f'{load:g}' for load in self.utilization[is_marked])}"
            for name, is_marked in marks.items()
            if is_marked.any()
        )

    def _cell(self, name: str, point: int) -> str:
        text, failed = f"{1e3 * self._values['mean'][name][point]:,.1f} ms", self.failed[name][point]
        if self.is_steady and not self.is_steady[name][point]:
            text += " (not steady)"
        elif self.intervals and np.isfinite(bounds := 1e3 * self.intervals["mean"][name][point]).all():
            text += f" [{bounds[0]:,.1f} to {bounds[1]:,.1f}]"
        return text + (f" ({failed:.1%} failed)" if failed else "")

    def _repr_html_(self) -> str:
        rows = [[name, *(self._cell(name, point) for point in range(len(self.utilization)))] for name in self.failed]
        title = "mean latency by utilization" + (" [95 % confidence interval]" if self.intervals else "")
        return table(["policy", *(f"{it:g}" for it in self.utilization)], rows, "; ".join([title, *self._remarks()]))


@suggests_options
@Rules(keys=harmless('without cache=, the policy "hash" or a policy function')).document
def compare_policies(
    policies: Sequence[Any] | Mapping[str, Any] = POLICIES,
    utilization: Sequence[float] = UTILIZATION,
    *,
    requests: int | None = None,
    keys: Keys | int | None = None,
    seed: int = 0,
    seeds: Iterable[int] | int | None = None,
    trace: TraceSource | None = None,
    cost: Any = None,
    priority: Any = None,
    **options: Any,
) -> Any:
    """Run a :class:`LoadBalancer` for each policy, with Poisson arrivals at each load or with one trace.

    Without a trace, the first tenth of each run is not measured. Near a utilization of 1, queues change slowly and a
    run needs many more requests: the result names the points that were not steady. Runs use all cores, unless a policy
    or an invariant is a Python function.

    A *plain* pool runs several times as fast, in a model of its own with the same latencies. It has one balancer, one
    of the five default policies, no trace, a network with only a latency, and no other options than ``servers``,
    ``work``, ``workers``, ``weights``, ``choices``, ``random_start``, and the disciplines ``"fifo"`` and ``"lifo"``.

    Parameters
    ----------
    policies : list or mapping
        Policies, as names, functions or objects. Or a mapping of labels to policies or to dicts of options, such as
        ``{"stale": {"policy": "two-choices", "report_every": "100ms"}}``. Each run gets a new copy of an object.
        Objects of one class are labelled with the attributes in which they differ.
    utilization : list of float
        The offered loads, above 0. At 1, the rate equals what all workers can serve without a cache. Under
        ``"queue"``, they also idle for a round trip of the network for each request, and so are overloaded earlier.
        A policy with its own ``servers``, ``work`` or ``fanout`` thus gets its own rate; ``trace`` gives all the same.
    requests : int, optional
        The number of requests in each run, from 10 to 10,000,000. By default 50,000, or up to 2,000,000 if the queues
        of many servers or of a high load need more to fill.
    keys : Keys or int, optional
        The keys of the requests, as for :class:`Workload`.
    seed : int
        The seed of every run. Equal pools get the same arrivals and keys, and the servers draw the service times.
    seeds : int or iterable of int, optional
        In place of ``seed``: the seeds of repeated runs, or their number. A request then also has the same service time
        under every policy, except with ``retry``, ``fanout``, ``hit_work``, or unequal work that is not exponential.
    trace : RequestTrace, path or table, optional
        Recorded requests that every policy gets, in place of ``utilization`` and ``requests``.
    cost, priority : optional
        With a trace: as for :meth:`LoadBalancer.workload`.
    **options
        Options of :class:`LoadBalancer` for all policies. By default the network has no latency, as in the formulas.

    Returns
    -------
    PolicyComparison, or TraceComparison with a trace

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.compare_policies(["random", "queue"], [0.5, 0.8], servers=10)
    >>> found.predictions["random"].latency.round(3), bool(found.mean["queue"][1] < found.mean["random"][1])
    (array([0.02, 0.05]), True)
    """
    allowed = "a list of numbers above 0"
    loads = np.array(
        [units.number(it, "utilization", allowed) for it in units.listed(utilization, "utilization", allowed)]
    )
    if not len(loads):
        raise ParameterError("utilization", utilization, allowed)
    requests = None if requests is None else units.count(requests, "requests", least=10, most=MAX_REQUESTS)
    seed = units.seed(seed)
    if "policy" in options:
        raise ParameterError("policy", options["policy"], "no value: list it in policies")
    is_level = isinstance(trace, str) and trace.lower() in ("off", "summary", "full")  # as for every cluster
    common = {"trace": trace if is_level else "off", "seed": seed, **options}
    chosen, own_options = () if seeds is None else tuple(seed_list(seeds)), _variants(policies)
    if chosen and (seed or any("seed" in own for own in own_options.values())):
        raise ParameterError("seeds", seeds, "None if a seed is given")
    variants = {name: _variant(common | own) for name, own in own_options.items()}
    if not is_level and (recorded := trace_of(trace)) is not None:
        for name, value, default in (("utilization", tuple(loads), UTILIZATION), ("requests", requests, None)):
            if value != default:
                raise ParameterError(name, np.array(value).tolist(), "no value, since the trace has the requests")
        return replay_variants(variants, recorded, {"keys": keys, "cost": cost, "priority": priority}, chosen)
    for name, given in (("cost", cost), ("priority", priority)):
        if given is not None:
            raise ParameterError(name, given, "None without a trace; work= sets the service time")
    run = partial(_at_loads, variants, loads, keys=keys, seed=chosen[0] if chosen else seed, seeds=chosen)
    found = run(requests or _enough(variants, loads))
    while requests is None and found.requests < MAX_DEFAULT_REQUESTS and found._is_too_short():
        found = run(min(2 * found.requests, MAX_DEFAULT_REQUESTS))
    return found


def _enough(variants: Mapping[str, Variant], loads: Floats) -> int:
    """Return the number of requests whose warm-up lasts two relaxation times of an M/M/1 queue at each server."""
    load = loads[loads < 1].max(initial=0)
    servers = max(len(variant.pool.servers) for variant in variants.values())
    needed = 2 * servers * load / (1 - math.sqrt(load)) ** 2 / WARM_UP
    return int(np.clip(round(needed, -4), MIN_DEFAULT_REQUESTS, MAX_DEFAULT_REQUESTS))


def _variant(options: dict[str, Any]) -> Variant:
    """Return a pool with these options. Its messages take no time, unless they state a latency."""
    default_to(options := dict(options), Network(latency=0))
    return Variant(options, LoadBalancer(**options))


def _at_loads(
    variants: dict[str, Variant],
    loads: Floats,
    requests: int,
    keys: Keys | int | None,
    seed: int,
    seeds: tuple[int, ...],
) -> PolicyComparison:
    """Run each variant at each load."""
    rates = {name: loads * _throughput(variant.pool) for name, variant in variants.items()}
    points = [
        Point(variant, {"rate": rate, "limit": requests, "keys": keys}, requests / rate)
        for name, variant in variants.items()
        for rate in rates[name].tolist()
    ]
    runs = iter(run_all(points, seeds, requests, lambda pool, latency: (of_run(latency), _busiest(pool, requests))))
    intervals: dict[str, dict[str, Floats]] = {quantity: {} for quantity in QUANTITIES}
    steady: dict[str, NDArray[np.bool_]] = {}
    values: dict[str, dict[str, Floats]] = {quantity: {} for quantity in QUANTITIES}
    found = PolicyComparison(loads, values, {}, requests, seed, seeds, intervals, steady, rates)
    for name, (_, pool) in variants.items():
        measured = [next(runs) for _ in loads]
        estimates = [combined([estimate for estimate, _ in point]) for point in measured]
        busiest = rates[name] * [max(work for _, work in point) for point in measured]
        for row, quantity in enumerate(QUANTITIES):
            values[quantity][name] = np.array([estimate.values[row] for estimate in estimates])
            intervals[quantity][name] = np.array([estimate.intervals[row] for estimate in estimates])
        # Without a cache or failures, nothing bounds the queues at full load.
        is_full = (loads >= 1) & (found.failed[name] == 0) & (not pool.settings.cache)
        predicted = np.where(is_full, np.inf, np.nan)
        if pool.settings.drop_expired is not None and not pool.settings.cache:
            # These queues are bounded, so many timeouts prove no growth. The successful requests decide.
            estimates = [estimate._replace(steady_share=1.0) for estimate in estimates]
        with suppress(ParameterError):  # no formula applies
            found.predictions[name] = pool.prediction(rates[name])
            predicted = found.predictions[name].latency
        predicted = np.where(busiest >= FULL_LOAD, np.inf, predicted)
        steady[name] = np.array(list(map(is_steady, estimates, predicted, requests / rates[name])))
    return found


def _busiest(pool: LoadBalancer, requests: int) -> float:
    """Return the utilization of the busiest server for each request per second; 0 if the pool can relieve it.

    One server of many can be overloaded without a visible trend in the latencies of all.
    """
    settings = pool.settings
    reliefs = ("capacity", "own_capacity", "codel", "red", "timeout", "retry", "breaker", "ejection", "health_check")
    if any(getattr(settings, name) for name in (*reliefs, "cache", "bound", "queue", "redispatch", "growth", "proxy")):
        return 0.0
    if settings.policy == "queue" and settings.backlog is None and pool._hop and not any(settings.errors.values()):
        return pool._load_at({0: 1.0})
    if settings.policy in ("random", "round-robin") and settings._copies == 1 and pool._hop is not None:
        total = sum(settings.weights.values())
        shares = {name: it / total * (1 - settings.errors.get(name, 0)) for name, it in settings.weights.items()}
    elif settings.policy == "hash":
        shares = {name: it / requests for name, it in pool.served().items()}
    else:
        return 0.0
    works = mean_work(settings)
    return max((it * works[name] / settings._parallelism_of(name) for name, it in shares.items() if it), default=0.0)


def _variants(policies: Any) -> dict[str, dict[str, Any]]:
    """Return the options of each variant by its label."""
    allowed = "a list of distinct policies, or a mapping of labels to policies or to dicts of options"
    if isinstance(policies, Mapping):
        pairs = [(units.name(name, "policies", "a label"), it) for name, it in policies.items()]
    else:
        listed = units.listed(policies, "policies", allowed)
        pairs = list(zip(_labels(listed), listed, strict=True))
    if not pairs or len(dict(pairs)) < len(pairs):
        raise ParameterError("policies", policies, allowed)
    found = {name: dict(it) if isinstance(it, Mapping) else {"policy": it} for name, it in pairs}
    if not all(isinstance(option, str) for it in found.values() for option in it):
        raise ParameterTypeError("policies", policies, allowed)
    return found


def _labels(policies: Sequence[Any]) -> list[str]:
    """Return the label of each policy. Functions and objects of one name get labels that tell them apart."""
    labels = [units.canonical(it, ALL_POLICIES) if isinstance(it, str) else title_of(it) for it in policies]
    for title in dict.fromkeys(labels):
        namesakes = {id(it): it for it, label in zip(policies, labels, strict=True) if label == title and callable(it)}
        if len(namesakes) > 1:
            own = dict(zip(namesakes, labels_of(list(namesakes.values())), strict=True))
            labels = [own.get(id(policy), label) for policy, label in zip(policies, labels, strict=True)]
    return labels


def _throughput(pool: LoadBalancer) -> float:
    """Return the requests per second that keep all workers busy."""
    settings = pool.settings
    by_server = {name: moments(work, "work")[0] for name, work in settings.work.items() if settings.weights[name]}
    means = by_server.values()
    if not 0 < min(means) <= max(means) < math.inf:
        raise ParameterError("work", min(means) and max(means), "a finite mean above 0, which defines the utilization")
    return sum(settings._parallelism_of(name) / mean for name, mean in by_server.items()) / settings._copies
