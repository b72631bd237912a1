"""Compares balancing policies over a range of loads."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import _deferred, units
from ..._saved import Savable
from ...checkers.records import Latency, table
from ...cluster.network import Network
from ...cluster.workloads.workload import Keys
from ...distributions import moments
from ...errors import ParameterError, ParameterTypeError
from ...frames import Columns
from ...queueing.prediction import Prediction
from ...traffic.trace import TraceSource, trace_of
from .cluster import LoadBalancer
from .policy import title_of
from .replays import replay

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["PolicyComparison", "compare_policies"]

Floats = NDArray[np.float64]

WARM_UP = 0.1
"""The fraction of the requests at the start of a run that is not measured, because the queues begin empty."""

POLICIES = ("random", "round-robin", "two-choices", "least-connections", "queue")
UTILIZATION = (0.1, 0.3, 0.5, 0.7, 0.8, 0.9)
REQUESTS, MAX_REQUESTS = 50_000, 10_000_000


@dataclass(frozen=True, eq=False, repr=False)
class PolicyComparison(Savable):
    """The result of :func:`compare_policies`. Each dict has an array for each policy, with a value per utilization.

    Attributes
    ----------
    utilization : numpy.ndarray
        The offered loads, as fractions of what the servers can do.
    mean, p50, p99 : dict of str to numpy.ndarray
        The latency of the successful requests, in seconds; nan if there were none.
    failed : dict of str to numpy.ndarray
        The fraction of requests that did not succeed.
    predictions : dict of str to Prediction
        The results of queueing theory, for the policies that have a formula.
    requests, seed : int
        The number of requests and the seed of each run.
    columns : dict
        One row for each run, for a data frame. ``predicted`` is the mean latency by formula, or nan.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.compare_policies(["random", "least-connections"], [0.5], requests=500)
    >>> found.columns["policy"], found.columns["predicted"]
    (['random', 'least-connections'], array([0.02,  nan]))
    """

    utilization: Floats
    mean: dict[str, Floats]
    p50: dict[str, Floats]
    p99: dict[str, Floats]
    failed: dict[str, Floats]
    predictions: dict[str, Prediction]
    requests: int
    seed: int

    @property
    def columns(self) -> Columns:
        unknown = np.full(len(self.utilization), np.nan)
        predicted = [self.predictions[it].latency if it in self.predictions else unknown for it in self.mean]
        return Columns(
            policy=[name for name in self.mean for _ in self.utilization],
            utilization=np.tile(self.utilization, len(self.mean)),
            **{it: np.concatenate(list(getattr(self, it).values())) for it in ("mean", "p50", "p99", "failed")},
            predicted=np.concatenate(predicted),
        )

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot latency against utilization, with the predictions: :func:`distlab.plot.policies`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.compare_policies(["random"], [0.3, 0.6], requests=300).plot().get_ylabel()
        'mean latency'
        """
        return _deferred.plot.policies(self, ax, **options)

    def __repr__(self) -> str:
        loads = f"utilization {self.utilization.min():g} to {self.utilization.max():g}"
        return f"<PolicyComparison of {', '.join(self.mean)}; {loads}; {self.requests:,} requests each>"

    def _repr_html_(self) -> str:
        def cell(latency: float, failed: float) -> str:
            return f"{1e3 * latency:,.1f} ms" + (f" ({failed:.1%} failed)" if failed else "")

        rows = [[name, *map(cell, means, self.failed[name])] for name, means in self.mean.items()]
        return table(["policy", *(f"{it:g}" for it in self.utilization)], rows, "mean latency by utilization")


def compare_policies(
    policies: Sequence[Any] | Mapping[str, Any] = POLICIES,
    utilization: Sequence[float] = UTILIZATION,
    *,
    requests: int = REQUESTS,
    keys: Keys | int | None = None,
    seed: int = 0,
    trace: TraceSource | None = None,
    cost: Any = None,
    priority: Any = None,
    **options: Any,
) -> Any:
    """Run a :class:`LoadBalancer` for each policy, with Poisson arrivals at each load or with one trace.

    Without a trace, the first tenth of each run is not measured. Near a utilization of 1, queues change slowly and a
    run needs many more requests. From 1 on, the latency of an unbounded queue only reflects the length of the run.

    Parameters
    ----------
    policies : list or mapping
        Policies, as names or functions. Or a mapping of labels to policies or to dicts of options, such as
        ``{"stale": {"policy": "two-choices", "report_every": "100ms"}}``.
    utilization : list of float
        The offered loads, above 0. At 1, the rate equals what all workers can serve without a cache.
    requests : int
        The number of requests in each run, from 10 to 10,000,000.
    keys : Keys or int, optional
        The keys of the requests, as for :class:`Workload`.
    seed : int
        The seed of every run.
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
    >>> found = dl.compare_policies(["random", "queue"], [0.5, 0.8], requests=1_000, servers=10)
    >>> found.predictions["random"].latency.round(3), bool(found.mean["queue"][1] < found.mean["random"][1])
    (array([0.02, 0.05]), True)
    """
    allowed = "a list of numbers above 0"
    loads = np.array(
        [units.number(it, "utilization", allowed) for it in units.listed(utilization, "utilization", allowed)]
    )
    if not len(loads):
        raise ParameterError("utilization", utilization, allowed)
    requests, seed = units.count(requests, "requests", least=10, most=MAX_REQUESTS), units.seed(seed)
    if "policy" in options:
        raise ParameterError("policy", options["policy"], "no value: list it in policies")
    is_level = isinstance(trace, str) and trace in ("off", "summary", "full")  # the option of every cluster
    common = {"network": Network(latency=0), "trace": trace if is_level else "off", "seed": seed, **options}
    pools = {name: LoadBalancer(**{**common, **own}) for name, own in _variants(policies).items()}
    if not is_level and (recorded := trace_of(trace)) is not None:
        for name, value, default in (("utilization", tuple(loads), UTILIZATION), ("requests", requests, REQUESTS)):
            if value != default:
                raise ParameterError(name, np.array(value).tolist(), "no value, since the trace has the requests")
        return replay(pools, recorded, {"keys": keys, "cost": cost, "priority": priority})
    for name, given in (("cost", cost), ("priority", priority)):
        if given is not None:
            raise ParameterError(name, given, "None without a trace; work= sets the service time")
    rates = {name: loads * _throughput(pool) for name, pool in pools.items()}
    measured, predictions = {}, {}
    for name, pool in pools.items():
        measured[name] = np.array([_measure(pool.fork(), rate, requests, keys) for rate in rates[name].tolist()]).T
        with suppress(ParameterError):  # no formula applies
            predictions[name] = pool.prediction(rates[name])
    mean, p50, p99, failed = ({name: it[row] for name, it in measured.items()} for row in range(4))
    return PolicyComparison(loads, mean, p50, p99, failed, predictions, requests, seed)


def _variants(policies: Any) -> dict[str, dict[str, Any]]:
    """Return the options of each variant by its label."""
    allowed = "a list of distinct policies, or a mapping of labels to policies or to dicts of options"
    if isinstance(policies, Mapping):
        pairs = [(units.name(name, "policies", "a label"), it) for name, it in policies.items()]
    else:
        pairs = [
            (it if isinstance(it, str) else title_of(it), it) for it in units.listed(policies, "policies", allowed)
        ]
    if not pairs or len(dict(pairs)) < len(pairs):
        raise ParameterError("policies", policies, allowed)
    found = {name: dict(it) if isinstance(it, Mapping) else {"policy": it} for name, it in pairs}
    if not all(isinstance(option, str) for it in found.values() for option in it):
        raise ParameterTypeError("policies", policies, allowed)
    return found


def _throughput(pool: LoadBalancer) -> float:
    """Return the requests per second that keep all workers busy."""
    settings = pool.settings
    by_server = {name: moments(work, "work")[0] for name, work in settings.work.items() if settings.weights[name]}
    means = by_server.values()
    if not 0 < min(means) <= max(means) < math.inf:
        raise ParameterError("work", min(means) and max(means), "a finite mean above 0, which defines the utilization")
    return sum(settings._workers_of(name) / mean for name, mean in by_server.items()) / settings.fanout


def _measure(pool: LoadBalancer, rate: float, requests: int, keys: Keys | int | None) -> list[float]:
    """Return the mean, p50 and p99 of the latency of successful requests, and the fraction of the others."""
    load = pool.workload(rate=rate, limit=requests, keys=keys)
    pool.run()
    first, columns = int(WARM_UP * requests), load.columns
    succeeded = columns["status"][first:] == 0
    if not succeeded.any():
        return [math.nan, math.nan, math.nan, 1.0]
    latency = Latency(columns["latency"][first:][succeeded])
    return [float(latency.mean()), *latency.quantile([0.5, 0.99]), 1 - float(succeeded.mean())]
