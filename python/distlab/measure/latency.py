"""The latencies of operations, and their statistics."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Any, NamedTuple, Self

import numpy as np
from numpy.lib.mixins import NDArrayOperatorsMixin
from numpy.typing import NDArray

from .. import units
from ..errors import ParameterError, ParameterTypeError, WarningScope
from ..errors.guesses import missing_attribute
from ..errors.vacuous import QUIET, quietly
from . import latency_caveats as doubts
from .caveats import Caveat, RunResult, note, reported
from .statuses import STATUS
from .steady_state import MIN_CHANGE, Interval, confidence_level, mean_interval, quantile_interval
from .warm_up import AMBIGUOUS, MAY_INCLUDE_WARM_UP, Settling, of_plain_values, settling, start_up_end, unsteady_caveat

__all__ = ["Latency"]

SUMMARY_STATISTICS = (None, 0.5, 0.99)
"""The mean, p50 and p99."""


class Counted(NamedTuple):
    """The operations of a :class:`Latency`, by the way in which its statistics count them. Times are in seconds."""

    exact: NDArray[np.float64]  # the latencies of the successes, or of the chosen statuses
    waits: NDArray[np.float64]  # of the requests that have timed out or are unanswered, which are lower bounds
    timeouts: int  # the number of the former, which come first
    early: int  # the number of requests that are left out as the start-up
    refusals: int  # the number of later ones that are left out as failed


class Latency(RunResult, NDArrayOperatorsMixin, Sequence[float]):
    """The latencies of operations in seconds; nan for operations without a response.

    It behaves like an array: numpy, pandas and matplotlib accept it as one, and arithmetic and comparisons return
    arrays. ``values`` is the plain array.

    Statistics, also those through numpy, are of the time to a success. ``repr`` says what they leave out:

    - Requests with the status ``"fail"``, such as refusals. :meth:`only` chooses by status instead.
    - The start-up, such as a first election: the time until the first success, and until the requests that waited for
      it are answered. There is none if a fault or a change of load precedes that success, or if it took less than twice
      as long as most later ones. Pools and logs have none.

    A request that was lost or timed out (``"info"``), or is unanswered, takes at least as long as its wait. If counting
    those waits gives a higher quantile, mean or maximum, that lower bound is the result, and ``repr`` marks it with
    ``>=``, as it does a value that overdue requests may still raise. So an outage is not hidden. ``min``, ``sum``,
    ``std`` and ``var`` count no waits. An imported history does not know those of its unanswered requests, and warns if
    they are over 1 %.

    Quantiles are interpolated linearly, as ``numpy.quantile`` does by default. :attr:`steady` also leaves out the time
    in which queues and caches fill, and :meth:`interval` gives error bars. Reading a statistic that has :attr:`caveats`
    warns.

    Attributes
    ----------
    values : ndarray of float64
        The latency of each operation in seconds; nan without a response.

    Examples
    --------
    >>> import distlab as dl, numpy as np
    >>> latency = dl.Latency(np.array([0.1, 0.2, 0.4, np.nan]))
    >>> latency.p50, float(np.percentile(latency, 50)), len(latency), latency.unanswered
    (0.2, 0.2, 4, 1)
    >>> (latency * 1_000).tolist(), int((latency > 0.15).sum())
    ([100.0, 200.0, 400.0, nan], 2)
    """

    _now: float | None = None  # the time until which the unanswered requests have waited, in seconds; None if unknown
    _changes: tuple[float, ...] | None = None  # the times of faults and similar events, in seconds; None if unknown
    _warm: float = -math.inf  # the time until which caches were filling, in seconds
    _begin: float | None = None  # the end of the start-up in seconds, or -inf; None until it is needed
    _lacks_waits = False  # whether these are of an imported history, which does not say how long its requests waited
    _settled: tuple[Any, ...] | None = None  # for a selection: the Settling of all operations
    _run_caveats: tuple[Caveat, ...] = ()  # those that the latencies cannot show
    _is_by_status = False  # whether the user has chosen the statuses, so that every response counts

    def __init__(self, values: NDArray[np.float64], columns: Mapping[str, Any] | None = None) -> None:
        self.values = values
        self._columns = columns

    def _as_of(
        self,
        now: float | None,
        changes: tuple[float, ...] | None = None,
        warm: float = -math.inf,
        begin: float | None = None,
    ) -> Self:
        """Set the times of the run: the present, its faults, and the ends of filling caches and of the start-up."""
        self._now, self._changes, self._warm, self._begin = now, changes, warm, begin
        return self

    def _beginning(self) -> float:
        """Return the time in seconds from which requests count."""
        if self._begin is None:
            self._begin = start_up_end(lambda: [self._operations()], self._changes)
        return self._begin

    def _masks(self) -> tuple[NDArray[np.bool_], NDArray[np.bool_], NDArray[np.bool_]]:
        """Return the masks of the requests after the start-up, and among them of exact latencies and of timeouts."""
        is_exact, columns = ~np.isnan(self.values), self._columns or {}
        is_started = np.asarray(columns["invoked"]) >= self._beginning() if "invoked" in columns else np.zeros(0, bool)
        if not is_started.any():  # a selection may have only requests of the start-up
            is_started = np.ones(len(self), np.bool_)
        is_exact &= is_started
        if self._is_by_status or "status" not in columns:
            return is_started, is_exact, np.zeros(len(self), np.bool_)
        status = np.asarray(columns["status"])
        return is_started, is_exact & (status == STATUS.index("ok")), is_exact & (status == STATUS.index("info"))

    def _counted(self) -> Counted:
        values, (is_started, is_exact, is_timeout) = np.asarray(self.values), self._masks()
        exact, timeouts, is_pending = values[is_exact], values[is_timeout], is_started & np.isnan(values)
        waits, started = timeouts, int(np.count_nonzero(is_started))
        if self._now is not None and self._columns is not None:
            waits = np.append(timeouts, np.maximum(self._now - np.asarray(self._columns["invoked"])[is_pending], 0))
        refusals = started - len(exact) - len(timeouts) - int(np.count_nonzero(is_pending))
        return Counted(exact, waits, len(timeouts), len(self) - started, refusals)

    def _omissions(self) -> str:
        """Describe the requests that the statistics leave out; empty if there are none."""
        counted = self._counted()
        return doubts.omissions_text(counted.early, self._beginning(), counted.refusals)

    def _at_least(self, statistic: Callable[[NDArray[np.float64]], Any]) -> Any:
        """Return a statistic of the exact latencies or, if it is higher, of those and the waits."""
        exact, waits, *_ = self._counted()
        found = statistic(exact if len(exact) else np.array([np.nan]))
        # Requests that were only just sent would lower the statistic, although they say nothing about it.
        return np.fmax(found, statistic(np.concatenate([exact, waits]))) if len(waits) else found

    def _reporting(self, scope: WarningScope | None, caveats: Sequence[Caveat]) -> Self:
        """Set the scope in which its statistics warn, and the caveats of its run."""
        self._scope, self._run_caveats = scope, tuple(caveat for caveat in caveats if caveat.affects("mean"))
        return self

    @property
    def caveats(self) -> list[Caveat]:
        """The reasons to doubt its mean, p50 or p99."""
        return self._caveats(*SUMMARY_STATISTICS)

    def _caveats(self, *statistics: float | None) -> list[Caveat]:
        """Return the caveats of some quantiles. None stands for the mean."""
        found = list(self._run_caveats)
        if self._columns is None:
            return found
        if self._lacks_waits and self.unanswered > 0.01 * len(self):
            text = (
                f"the latency leaves out the {self.unanswered:,} of {len(self):,} requests without a response, since "
                'an imported history does not record their waits; confirm with latency.only("ok", "fail")'
            )
            found.append(Caveat("missing responses", ("latency",), text))
        if figures := doubts.names(statistics, is_bound := self._lower_bounds(statistics)):
            _, waits, timeouts, *_ = self._counted()
            found.append(doubts.bound_caveat(figures, len(waits) - timeouts, len(self), timeouts))
        _, is_exact, is_timeout = self._masks()
        values = np.asarray(self.values)[is_exact | is_timeout]
        may_drift = doubts.drifting(statistics, values) | (self._warm > -math.inf)  # a cache may still be filling
        if (figures := doubts.names(statistics, may_drift | is_bound)) and (reason := self._settling().reason):
            found.append(unsteady_caveat(figures, reason))
        return found

    def _lower_bounds(self, statistics: doubts.Statistics) -> NDArray[np.bool_]:
        exact, waits, count, *_ = self._counted()
        found = doubts.cut_by_timeouts(statistics, exact, waits[:count])
        if self._now is not None and len(waits) > count:
            seconds = self._now - np.min(self._operations()["invoked"])
            found |= doubts.lower_bounds(statistics, np.append(exact, waits[:count]), waits[count:], seconds)
        return found

    def _is_lower_bound(self, q: float | None) -> bool:
        """Return whether a quantile, or for None the mean, is only a lower bound."""
        return bool(self._lower_bounds([q])[0])

    def _reported(self, found: Any, q: Any) -> Any:
        """Return the value of the quantiles ``q``, or for None of the mean, and report its caveats."""
        if self._scope and not QUIET.get():
            statistics = np.ravel(q).tolist()
            note(omits_refusals=self._counted().refusals > doubts.MIN_UNSUCCESSFUL * len(self))
            caveats, values = self._caveats(*statistics), np.ravel(found) if np.ndim(found) else [found]
            for name, value in zip(map(doubts.name_of, statistics), values, strict=True):
                reported(value, [caveat for caveat in caveats if caveat.affects(name)], self._scope, name)
        return found

    def _percentile(self, q: float) -> float:
        return float(self._reported(float(self._at_least(lambda values: np.quantile(values, q))), q))

    @property
    def unanswered(self) -> int:
        """The number of operations without a response."""
        return int(np.count_nonzero(np.isnan(self.values)))

    @property
    def p50(self) -> float:
        """The median in seconds: ``quantile(0.5)``."""
        return self._percentile(0.5)

    @property
    def p90(self) -> float:
        """The 90th percentile in seconds: ``quantile(0.9)``."""
        return self._percentile(0.9)

    @property
    def p95(self) -> float:
        """The 95th percentile in seconds: ``quantile(0.95)``."""
        return self._percentile(0.95)

    @property
    def p99(self) -> float:
        """The 99th percentile in seconds: ``quantile(0.99)``."""
        return self._percentile(0.99)

    @property
    def p999(self) -> float:
        """The 99.9th percentile in seconds: ``quantile(0.999)``."""
        return self._percentile(0.999)

    def _operations(self) -> Mapping[str, Any]:
        """Return the columns that plots read. Latencies given without columns count as successful."""
        latency = np.asarray(self.values)
        given = {} if self._columns is None else self._columns
        plain = {"invoked": np.zeros(len(latency)), "completed": latency}
        plain["status"] = given["status"] if "status" in given else np.where(np.isnan(latency), 2, 0)
        return plain | {name: given[name] for name in (*plain, "kind") if name in given} | {"latency": latency}

    def only(self, *statuses: str) -> Latency:
        """Return the latencies of the operations that have one of the given statuses.

        Parameters
        ----------
        *statuses : {"ok", "fail", "info"}
            Succeeded; failed without an effect; or indeterminate, such as after a timeout. At least one.

        Returns
        -------
        Latency
            Its statistics, ``repr`` and plots count these operations, and take every response as exact. Latency
            plots accept it in place of a load.

        Raises
        ------
        ParameterError, ParameterTypeError
            If there is no status, or an unknown one.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Transactions(2, seed=1)
        >>> load = bank.workload(clients=16, keys=2, until="1s")
        >>> bank.run(until="2s")
        >>> committed = load.latency.only("ok")
        >>> len(committed) == load.counts()["ok"], committed.p99 < load.latency.only("fail").p99
        (True, True)
        """
        if not statuses:
            raise ParameterError("statuses", statuses, "at least one of 'ok', 'fail' and 'info'")
        codes = [STATUS.index(units.choice(it, "statuses", STATUS)) for it in statuses]
        selection = self._select(np.isin(self._operations()["status"], codes), self._settling())
        selection._is_by_status = True
        return selection

    def _divided(self, groups: NDArray[np.intp], count: int) -> list[Latency]:
        """Return the latencies of each of ``count`` groups, given the group of each operation."""
        order, settled, operations = np.argsort(groups, kind="stable"), self._settling(), self._operations()
        edges = np.searchsorted(groups[order], np.arange(count + 1))
        return [self._select(order[first:end], settled, operations) for first, end in pairwise(edges)]

    def _select(self, chosen: NDArray[Any], settled: Settling, operations: Mapping[str, Any] | None = None) -> Latency:
        kept = {name: np.asarray(column)[chosen] for name, column in (operations or self._operations()).items()}
        selection = Latency(kept["latency"], kept)._as_of(self._now, None, self._warm, self._beginning())
        selection._settled, selection._lacks_waits = tuple(settled), self._lacks_waits
        selection._is_by_status = self._is_by_status
        return selection._reporting(self._scope, self._run_caveats)

    def _settling(self) -> Settling:
        if self._settled is not None:
            return Settling(*self._settled)
        if self._columns is None:
            return of_plain_values(np.asarray(self.values, np.float64))
        return settling(self._operations(), self._changes, self._warm)

    @property
    def steady(self) -> Latency:
        """The latencies after the warm-up: the start-up, and the filling of queues and caches.

        The warm-up lasts until the caches of pools have stopped filling. The rest of it is found by MSER (White 1997),
        among the requests that ended before the first fault or change of load. So faults and bursts stay in the result,
        as do stalls and failures after a healthy start. Nothing is cut from fewer than 40 responses, or from a trace
        with costs.

        If the run has no steady state, as under overload or with a cache that is still filling, the result is empty and
        its statistics are nan; ``repr`` gives the reason. A short run near full utilization, or a few percent above it,
        can pass as steady.

        Warns
        -----
        AssumptionWarning
            If the start differs, but is kept because the times of faults are unknown, as for a plain array or an
            imported history.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(1, work="5ms", hit_work="1ms", cache=100, network=dl.Network(latency=0), seed=1)
        >>> load = pool.workload(rate=20, keys=50, until="60s")
        >>> pool.run()
        >>> round(load.latency.p99, 3), round(load.latency.steady.p99, 3)
        (0.005, 0.002)
        """
        settled = self._settling()
        if settled.lacks_faults:
            reported(None, [MAY_INCLUDE_WARM_UP])
        return self._steady(settled)

    def _steady(self, settled: Settling) -> Latency:
        return self._select(np.asarray(self._operations()["invoked"]) >= settled.start, settled)

    def _differs_from(self, other: Latency) -> bool:
        """Return whether the mean, p50 or p99 differ enough to print both."""
        if len(other) in (0, len(self)):
            return False
        with quietly():
            own, others = ([side.mean(), *side.quantile([0.5, 0.99])] for side in (self, other))
        return not np.allclose(own, others, rtol=MIN_CHANGE, atol=0)

    def interval(self, q: float | None = None, *, confidence: float = 0.95) -> tuple[float, float]:
        """Return a confidence interval for the mean or a quantile, in seconds.

        It is computed from batches of requests, since successive latencies are correlated. It assumes a steady state,
        so call it on :attr:`steady`; for the effect of a fault, compare several seeds. The upper end allows for longer
        queues than the run saw, and more so if the work has a heavy tail. It cannot allow for a kind of stall that
        never occurred. A very short run gives too narrow an interval: one server at a utilization of 0.9 needs about
        2,000 requests.

        Parameters
        ----------
        q : float, optional
            A quantile from 0 to 1, such as 0.99. By default the interval is that of the mean.
        confidence : float
            The confidence level, between 0 and 1.

        Returns
        -------
        low, high : float
            Both are nan without a steady state, with fewer than 40 responses, or with fewer than five beyond the
            quantile. ``high`` is inf if timeouts or unanswered requests raise the statistic above its interval.

        Warns
        -----
        VacuousWarning
            With the reason, if the interval is nan.
        AssumptionWarning
            If it cannot be trusted: it rests on a few very slow requests, or includes a warm-up.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(1, work=dl.Exponential("10ms"), network=dl.Network(latency=0), seed=1)
        >>> load = pool.workload(rate=50, until="60s")
        >>> pool.run(until="61s")
        >>> low, high = load.latency.steady.interval()
        >>> low < 0.020 < high  # the mean of this M/M/1 queue
        True
        """
        level = confidence_level(confidence)
        if q is not None:
            q = units.real(q, "q", "a number from 0 to 1, such as 0.99, or None for the mean", most=1.0)
        settled = self._settling()
        if settled.reason:
            return Interval(doubt=f"there is no steady state, since {settled.reason}").reported()
        exact = self._counted().exact
        found = mean_interval(exact, level) if q is None else quantile_interval(exact, q, level)
        estimate = self.mean() if q is None else self.quantile(q)
        if estimate > found.high:
            found = found._replace(high=estimate if math.isclose(estimate, found.high) else math.inf)
        if math.isnan(found.low):
            return found.reported()
        if math.isinf(found.high):
            return found.low, found.high
        if settled.is_ambiguous:
            doubt = "this interval assumes a steady state, but the start differs; compare seeds with dl.sweep(seeds=)"
            found = found._replace(doubt=doubt)
        elif self._differs_from(self._steady(settled)):
            found = found._replace(doubt="this interval includes the warm-up; use .steady.interval()")
        return found.reported()

    def quantile(self, q: Any) -> Any:
        """Return latency quantiles in seconds, such as p99 for ``q=0.99``; nan if there is nothing to count.

        ``q`` is a number from 0 to 1, or an array of them. If timed-out or unanswered requests have waited longer, the
        result is a lower bound.

        Raises
        ------
        ParameterError, ParameterTypeError
            If ``q`` is anything else.
        """
        _check_quantiles(q)
        return self._reported(self._at_least(lambda values: np.quantile(values, q)), q)

    def mean(self) -> float:
        """Return the mean latency in seconds, which may be a lower bound; nan if there is nothing to count."""
        return float(self._reported(float(self._at_least(np.mean)), None))

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the cumulative distribution (CDF) of the latencies: :func:`distlab.plot.latency_cdf`."""
        from .. import plot

        return plot.latency_cdf(self, ax, **options)

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> NDArray[Any]:
        # numpy.array does not accept copy=None before numpy 2.
        array = np.asarray(self.values, dtype)
        if copy is False and array is not self.values:
            raise ValueError(f"cannot convert latencies to {array.dtype} without a copy")
        return array.copy() if copy and array is self.values else array

    def __array_ufunc__(self, ufunc: Any, method: str, *inputs: Any, **options: Any) -> Any:
        out = options.get("out")
        if out is not None:
            options["out"] = tuple(_plain(it) for it in out)
        found = getattr(ufunc, method)(*map(_plain, inputs), **options)
        return out[0] if out is not None and len(out) == 1 else found

    def __array_function__(self, function: Any, _types: Any, arguments: Any, options: Any) -> Any:
        if function in _AGGREGATIONS and arguments and arguments[0] is self and "where" not in options:
            rest = arguments[1:]
            if function in _LOWER_BOUNDS and "out" not in options and "weights" not in options:
                found = self._at_least(lambda values: function(values, *rest, **options))
                return self._reported(found, _LOWER_BOUNDS[function](rest[0] if rest else options.get("q")))
            if not len(answered := self._counted().exact) and function is not np.sum:
                answered = np.array([np.nan])
            return function(answered, *rest, **options)
        return function(*map(_plain, arguments), **{name: _plain(it) for name, it in options.items()})

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Export an Arrow table with the column ``latency``, null without a response: :func:`distlab.arrow.stream`."""
        from ..arrow import stream

        return stream({"latency": np.asarray(self.values)}, len(self), requested_schema)

    def __getattr__(self, name: str) -> Any:
        """Forward other attributes to the array. Aggregations such as ``min`` count only exact latencies."""
        if name.startswith("_") or name == "values" or not hasattr(self.values, name):
            is_percentile = name[:1] == "p" and name[1:2].isdigit()
            raise missing_attribute(self, name, {name: _ADVICE["percentile"]} if is_percentile else _ADVICE)
        if name == "max":
            return partial(np.max, self)
        return getattr(self._counted().exact if name in ("min", "sum", "std", "var") else self.values, name)

    def __len__(self) -> int:
        return len(self.values)

    def __iter__(self) -> Iterator[Any]:
        return iter(self.values)

    def __getitem__(self, index: Any) -> Any:
        return self.values[index]

    def __repr__(self) -> str:
        timeouts = self._counted().timeouts
        others = f" ({timeouts} lost or timed out)" if timeouts else ""
        waiting = f", {self.unanswered} unanswered" if self.unanswered else ""
        waiting += " and left out" if waiting and self._lacks_waits else ""
        counts = f"{len(self) - self.unanswered} responses{others} to {len(self)} requests{waiting}"
        unmarked = [caveat for caveat in self.caveats if not caveat.is_bound]  # a bound has its >=
        omitted = self._omissions()
        remarks = [
            omitted and f"without {omitted}",
            self._remark(),
            *(f"{caveat.kind}: {caveat.text}" for caveat in unmarked),
        ]
        return f"<Latency of {counts}{'; '.join([self._quantiles_text(), *filter(None, remarks)])}>"

    def _remark(self) -> str:
        """Describe the warm-up; empty if it does not change the statistics."""
        settled = self._settling()
        if settled.reason:
            return ""
        if self._differs_from(steady := self._steady(settled)):
            return f"steady from {units.duration_text(settled.start)}{steady._quantiles_text()}"
        return AMBIGUOUS if settled.is_ambiguous else ""

    def _quantiles_text(self) -> str:
        with quietly():
            found = self.quantile([0.5, 0.99])
        shown = [
            f"p{100 * q:g} {'>= ' if self._is_lower_bound(q) else ''}{units.duration_text(value)}"
            for q, value in zip((0.5, 0.99), found, strict=True)
            if not np.isnan(value)
        ]
        return f": {', '.join(shown)}" if shown else ""


def _check_quantiles(q: Any) -> None:
    """Raise an error unless ``q`` is a number from 0 to 1, or an array of such numbers."""
    allowed = "a number from 0 to 1, such as 0.99, or several of them"
    try:
        found = np.asarray(q)
    except ValueError:
        raise ParameterTypeError("q", q, allowed) from None
    if found.dtype.kind not in "iuf" and found.size:
        raise ParameterTypeError("q", q, allowed)
    if found.size and not ((found >= 0) & (found <= 1)).all():
        raise ParameterError("q", q, allowed)


_AGGREGATIONS = frozenset({np.mean, np.median, np.std, np.var, np.min, np.max, np.sum, np.percentile, np.quantile})
"""The numpy aggregations that must skip missing responses, since one nan would make their result nan."""

_LOWER_BOUNDS: dict[Any, Callable[[Any], Any]] = {
    np.mean: lambda _: None,
    np.median: lambda _: 0.5,
    np.max: lambda _: 1,
    np.percentile: lambda q: np.divide(q, 100),
    np.quantile: lambda q: q,
}
"""The aggregations for which unanswered requests give a lower bound, each with the quantile for its argument."""

_ADVICE = {
    "percentile": "use p50, p90, p95, p99 or p999, or quantile(0.99) for any fraction",
    "median": "use p50",
    **dict.fromkeys(("ci", "confidence_interval"), "use interval() for the mean, or interval(0.99) for p99"),
    **dict.fromkeys(("warmup", "warm_up", "steady_state"), "use steady"),
    **dict.fromkeys(("describe", "summary"), "use summary() of the load, or pandas.Series(latency).describe()"),
    **dict.fromkeys(("to_pandas", "to_series"), "use pandas.Series(latency)"),
    "to_numpy": "use values",
}
"""The right call for each name that users guess."""


def _plain(value: Any) -> Any:
    """Convert latencies to arrays, also inside a list or tuple."""
    if isinstance(value, Latency):
        return value.values
    return type(value)(map(_plain, value)) if type(value) in (list, tuple) else value
