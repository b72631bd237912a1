"""The statistics and the labels of a sweep's results, which its table and its plot share."""

from __future__ import annotations

import dataclasses
import math
import re
from collections import Counter
from collections.abc import Iterable, Mapping
from functools import partial
from itertools import accumulate
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._core import nanoseconds
from ...errors import ParameterError
from ...measure.caveats import NO_STEADY_STATE
from ...measure.latency_caveats import MIN_UNSUCCESSFUL
from ...measure.steady_state import order_interval, replication_interval

if TYPE_CHECKING:
    from .sweep import Sweep

MAX_LABEL = 24
"""The length above which the label of a dataclass is shortened."""

ERROR, NO_VALUE = "error", "no value"

WITHOUT_FAILURES = "the latency leaves out failed requests"
"""The remark on a run that has read such a latency, and has no counts that show it."""

ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+>")
"""Matches the end of the default ``repr`` of an object or a function."""

_ASSUMED = " (assumed to be seconds)"
_THROUGHPUT = re.compile(r"throughput|goodput|capacity|per_s(ec|econd)?\b|\b[qrt]ps\b|/s\)", re.IGNORECASE)
_SUMMARY_UNITS = {"mean": "s", "p50": "s", "p99": "s", "throughput": "1/s"}
_ELLIPSIS = "\N{HORIZONTAL ELLIPSIS}"
_NANOSECONDS = {"ns": 1, "us": 10**3, "ms": 10**6, "s": 10**9, "seconds": 10**9}
_UNIT_SUFFIX = re.compile(r"(.+)(?<!per)_(ns|us|ms|s|seconds|bytes)")
_LATENCY = re.compile(r"((mean|median|max|tail|read|write)[_ ])?(latency|p50|p9\d+)([_ ](latency|mean|p50|p9\d+))?")


class Runs:
    """The values of one result, and the reasons why some runs do not count."""

    def __init__(
        self, found: Sweep, name: str, unit: str | None, parameter: str = "y", statistic: str = "mean"
    ) -> None:
        self.statistic, self.q = _statistic(found, statistic)
        self.found, self.name, self.values = found, name, _numbers(found, name, parameter)
        self.losses, self.label = found._losses(name), _result_label(found, name, unit)
        own = re.fullmatch(r".*\((\w+)\)", _result_label(found, name, None))
        if (own_unit := own[1] if own else found._units.get(name)) in _NANOSECONDS and unit in _NANOSECONDS:
            self.values *= _NANOSECONDS[own_unit] / _NANOSECONDS[unit]
        self.is_throughput = found._units.get(name) == "1/s" or bool(_THROUGHPUT.search(self.label))
        self.is_availability = found._has_summaries and name == "availability"
        self.is_known = self.losses == ""
        self.is_unsteady = found._unsteady(name) & self.is_known
        self.caveats = found._caveats_of(name)
        self._marked = {caveat.kind: found._marked(caveat.kind, name) for caveat in self.caveats}
        bounds = [self._marked[caveat.kind] for caveat in self.caveats if caveat.is_bound]
        self.is_bound = np.any([np.zeros(found.runs, np.bool_), *bounds], axis=0)
        known = self.values[self.is_known]
        is_percent = self.label.endswith("(%)") or re.search("availab|percent|pct", name)
        most = known.max(initial=0)
        is_fraction = (
            most <= 1 and not self.label.endswith("(%)") and "(" not in self.label and not _is_amount(found, name)
        )
        highest = 1 if is_fraction else 100 if is_percent and most <= 100 else math.inf
        self.bounds = (0.0, highest) if known.min(initial=0) >= 0 else (-math.inf, math.inf)

    def drop_unsteady(self) -> None:
        """Count the runs without a steady state as having no value, unless no other run has one.

        Their latency grows with the length of the run, and would flatten the rest of a plot. The throughput, the
        availability and the counts of a summary stay, since they show what an overload serves.
        """
        stays = _SUMMARY_UNITS.get(self.name) != "s" and not self.found._marked(NO_STEADY_STATE, self.name).any()
        if not stays and (self.is_known & ~self.is_unsteady).any():
            self.losses[self.is_unsteady] = NO_STEADY_STATE
            self.is_known, self.is_unsteady = self.losses == "", np.zeros_like(self.is_unsteady)

    def estimate(self, runs: NDArray[np.bool_]) -> float:
        """Return the mean or the chosen quantile of some runs; nan unless all have a value."""
        if not runs.any() or not self.is_known[runs].all():
            return math.nan
        return float(self.values[runs].mean() if self.q is None else np.quantile(self.values[runs], self.q))

    def titled(self, name: str) -> str:
        """Return the name or label of the result with its statistic, unless that is the mean."""
        return name if self.q is None else f"{self.statistic} of {name}"

    def by_seed(self, runs: NDArray[np.bool_]) -> NDArray[np.float64]:
        """Return the mean for each seed of some runs. Runs of one seed are not independent."""
        seed_index = np.unique(self.found["seed"][runs], return_inverse=True)[1]
        return np.asarray(np.bincount(seed_index, self.values[runs]) / np.bincount(seed_index))

    def kinds(self, runs: NDArray[np.bool_]) -> dict[str, int]:
        """Return the number of runs with each kind of caveat, other than the one that counts as a collapse."""
        counts = {kind: int(np.count_nonzero(is_marked & runs)) for kind, is_marked in self._marked.items()}
        return {kind: count for kind, count in counts.items() if count and kind != NO_STEADY_STATE}

    def rests_on_bound(self, runs: NDArray[np.bool_]) -> bool:
        """Return whether the value of one of the runs is a lower bound, or may be derived from one."""
        return bool(self.is_bound[runs].any())

    def is_at_least(self, runs: NDArray[np.bool_]) -> bool:
        """Return whether the mean of the runs is known to be a lower bound. That of ``1 / p99`` is none."""
        return self.rests_on_bound(runs) and self.name not in self.found._derived_from_bounds

    def interval(self, runs: NDArray[np.bool_]) -> tuple[float, float]:
        """Return the 95 % confidence interval of the estimate; nan without one, with one seed, or on a bound."""
        return (math.nan, math.nan) if self.rests_on_bound(runs) else self.interval_of_values(runs)

    def interval_of_values(self, runs: NDArray[np.bool_]) -> tuple[float, float]:
        """Return the interval as if no value were a bound."""
        if math.isnan(self.estimate(runs)):
            return math.nan, math.nan
        if self.q is not None:
            return order_interval(self.values[runs], self.q)
        low, high = replication_interval(self.by_seed(runs), bounds=self.bounds)
        if self.is_availability and low == high and (requests := self.found._raw("requests")[runs].sum()):
            margin = 1 - 0.025 ** (1 / requests)  # Clopper and Pearson's, if no request failed or none succeeded
            return max(low - margin, 0.0), min(high + margin, 1.0)
        return low, high

    def remarks(self, *, is_brief: bool = False) -> dict[str, str]:
        """Return the lines on the runs that a table or a plot of this result needs, by their subject."""
        remarks = self.found._remarks_on(self.name, is_brief=is_brief)
        is_other = _LATENCY.fullmatch(self.name) or (self.found._has_summaries and self.name != "availability")
        if self.found._deadline is not None and not is_other:
            remarks["deadline"] = f"the availability has a deadline of {units.duration_text(self.found._deadline)}"
        return remarks

    def level(self, target: Any) -> float:
        """Validate a target, which is a number or a duration, and return it in the unit of the result."""
        allowed = f"a number in the unit of {self.name!r}"
        if self.is_availability:
            return units.real(target, "target", "a fraction from 0 to 1, such as 0.999", least=0, most=1)
        if not isinstance(target, str):
            return units.real(target, "target", f"{allowed}, or a duration", least=-math.inf, most=math.inf)
        unit = match[1] if (match := re.search(r"\((.+)\)", self.label.removesuffix(_ASSUMED))) else "s"
        if unit not in _NANOSECONDS or self.name == "availability":
            raise ParameterError("target", target, allowed)
        return nanoseconds(target, "target") / _NANOSECONDS[unit]

    def text(self, value: float) -> str:
        """Format a value of the result, a duration with its unit."""
        if self.label.endswith("(s)") and value:
            return "-" * (value < 0) + units.duration_text(abs(value))
        gap = 1 - value / self.bounds[1]  # "five nines" must not be rounded to 1
        return units.number_text(value, max(4, 1 - math.floor(math.log10(gap))) if 1e-12 < gap < 1 else 4)

    def count_collapsed(self, runs: NDArray[np.bool_]) -> int:
        """Return the number of runs without a value or a steady state."""
        return int(np.count_nonzero((~self.is_known | self.is_unsteady)[runs]))

    def collapsed(self, runs: NDArray[np.bool_]) -> str:
        """Return a text such as "3 of 8" for the runs without a value or a steady state; empty if there is none."""
        count = self.count_collapsed(runs)
        return f"{count:,} of {runs.sum():,}" if count else ""

    def losses_of(self, runs: NDArray[np.bool_]) -> Counter[str]:
        """Return the number of runs that do not count for each reason."""
        return Counter([*self.losses[runs & ~self.is_known], *[NO_STEADY_STATE] * int(self.is_unsteady[runs].sum())])

    def reasons(self) -> str:
        """Return the reasons why runs have collapsed, the most frequent first."""
        counts = self.losses_of(np.ones(self.found.runs, np.bool_))
        return " or ".join(reason.replace("error", "an error") for reason, _ in counts.most_common())

    def unsuccessful(self, runs: NDArray[np.bool_]) -> str:
        """Return the share of requests that a latency says little about, as a text; empty if it is small."""
        if not self.found._has_summaries or _SUMMARY_UNITS.get(self.name) != "s" or math.isnan(self.estimate(runs)):
            return ""
        requests = self.found._raw("requests")[runs]
        share = np.mean((requests - self.found._raw("ok")[runs]) / np.maximum(requests, 1))
        return f"{share:.0%}" if share > MIN_UNSUCCESSFUL else ""

    def is_failing(self, runs: NDArray[np.bool_]) -> bool:
        """Return whether the result may be a latency that leaves out many requests of these runs."""
        return bool(self.unsuccessful(runs)) or WITHOUT_FAILURES in np.compress(
            runs, self.found._caveats or [""] * len(runs)
        )

    def share_of(self, runs: NDArray[np.bool_], *entries: str) -> str:
        """Return the part of :meth:`unsuccessful` that some entries of the summaries count."""
        if not self.unsuccessful(runs):
            return ""
        counts, requests = sum(self.found._raw(entry)[runs] for entry in entries), self.found._raw("requests")
        share = np.mean(counts / np.maximum(requests[runs], 1))
        return f"{share:.0%}" if share > MIN_UNSUCCESSFUL / 2 else ""


def _statistic(found: Sweep, statistic: str) -> tuple[str, float | None]:
    """Validate a statistic over the runs of a point. Return its name, and its quantile or None for the mean."""
    allowed = "'mean', 'median', or a percentile between 'p0' and 'p100', such as 'p99.9'"
    if (name := units.text(statistic, "statistic", allowed).strip().lower()) == "mean":
        return name, None
    percentile = re.fullmatch(r"p([0-9]{1,2}(?:\.[0-9]{1,6})?)", "p50" if name == "median" else name)
    if percentile is None or not (q := float(percentile[1]) / 100):
        raise ParameterError("statistic", statistic, allowed)
    seeds, needed = found.runs // math.prod(map(len, found.grid.values())), math.ceil(round(1 / min(q, 1 - q), 3))
    if seeds < needed:
        problem = f"with seeds={seeds}, no run can be expected beyond {name}. Sweep with seeds={needed} or more"
        raise ParameterError("statistic", statistic, "a quantile that the runs reach", problem)
    return name, q


def default_result(found: Sweep) -> str:
    """Return the result that is shown unless one is named: the first, or of summaries the p99."""
    return "p99" if found._has_summaries and found.results[0] == "requests" else found.results[0]


def _is_amount(found: Sweep, name: str) -> bool:
    """Return whether a result is known to be a count or a latency, which may exceed 1 although no run has."""
    return bool(_LATENCY.fullmatch(name)) or (
        found._has_summaries and name in ("requests", "ok", "failed", "unknown", "unanswered")
    )


def axis_label(name: str) -> str:
    """Return the label of an axis: ``sync (ms)`` for ``sync_ms``."""
    return f"{parts[1]} ({parts[2]})" if (parts := _UNIT_SUFFIX.fullmatch(name)) else name


def _result_label(found: Sweep, name: str, unit: str | None) -> str:
    """Return the name of a result with its unit. A plain number carries none, so a guess is marked as one."""
    if (unit := found._unit if unit is None else unit) is not None:
        return f"{name} ({unit})" if unit else name
    if name in _SUMMARY_UNITS and (found._has_summaries or (name, found._units.get(name)) == ("throughput", "1/s")):
        return f"{name} ({_SUMMARY_UNITS[name]})"
    values = _numbers(found, name)
    if _LATENCY.fullmatch(name) and np.count_nonzero((values > 0) & (values < 1)) > np.count_nonzero(values >= 1):
        return f"{name} (s)" if found._units.get(name) == "s" else name + _ASSUMED
    return axis_label(name)


def one_of(name: str, parameter: str, known: Any) -> str:
    if name not in known:
        raise ParameterError(
            parameter, name, " or ".join(repr(it) for it in known) or "nothing, since the grid has no parameters"
        )
    return name


def result_named(found: Sweep, name: str, parameter: str, others: Iterable[str] = ()) -> str:
    """Validate the name of a result. It may be missing because runs have raised an exception."""
    if name not in found.results and (quotes := found._exceptions()):
        allowed = " or ".join(map(repr, [*found.results, *others]))
        raise ParameterError(parameter, name, allowed, f"no run has returned {name!r}, and {'; '.join(quotes)}")
    return one_of(name, parameter, [*found.results, *others])


def _numbers(found: Sweep, name: str, parameter: str = "y") -> NDArray[np.float64]:
    column = np.asarray(found._raw(name))
    if column.dtype.kind not in "biuf":
        quotes = "; ".join(found._exceptions())
        if quotes and (found["error"] != "").all():  # no argument is at fault
            raise ParameterError("", name, "a column of numbers", f"the sweep has no results: {quotes}")
        problem = f"the column {name!r} has no numbers, and {quotes}" if quotes else None
        raise ParameterError(parameter, name, "a column of numbers", problem)
    return column.astype(np.float64)


def value_indices(found: Sweep, name: str) -> NDArray[np.int64]:
    """Return, for each run, the index of its value of the parameter ``name`` in the grid."""
    sizes = [len(values) for values in found.grid.values()]
    points = int(np.prod(sizes))
    point = np.repeat(np.arange(points), found.runs // points)
    return np.unravel_index(point, sizes)[list(found.grid).index(name)].astype(np.int64)


def value_texts(values: list[Any]) -> list[str]:
    """Return a label for each value of a parameter. Long ones of settings such as ``Retry`` keep only what differs."""

    def text(value: Any) -> str:
        if callable(value) and hasattr(value, "__name__"):
            return str(value.__name__)
        if isinstance(value, partial) or (ADDRESS.search(str(value)) and not isinstance(value, str | tuple | list)):
            return _object_text(value, values)
        if isinstance(value, Mapping) and len(str(value)) > MAX_LABEL:
            return _mapping_text(value, values)
        if len(whole := _format_value(value)) <= MAX_LABEL or not dataclasses.is_dataclass(value):
            return whole
        peers = [other for other in values if type(other) is type(value)]
        names = [field.name for field in dataclasses.fields(value) if field.repr]
        varied = [name for name in names if len({repr(getattr(other, name)) for other in peers}) > 1]
        settings = ", ".join(f"{name}={getattr(value, name)}" for name in varied)
        return settings if varied and len(peers) == len(values) else f"{type(value).__name__}({settings or _ELLIPSIS})"

    texts = [text(value) for value in values]
    counts = Counter(texts)
    return [f"{it} #{number}" if counts[it] > 1 else it for number, it in enumerate(texts, 1)]


def _mapping_text(value: Mapping[Any, Any], values: list[Any]) -> str:
    """Return as many of the entries in which a mapping differs from its peers as fit into a label."""
    peers = [other for other in values if isinstance(other, Mapping)]
    varied = [key for key in value if len({repr(peer.get(key)) for peer in peers}) > 1] or list(value)
    entries = [f"{key}: {_format_value(value[key])}" for key in varied]
    count = max(sum(length <= MAX_LABEL for length in accumulate(map(len, entries))), 1)
    return ", ".join([*entries[:count], *[_ELLIPSIS] * (count < len(entries))])


def _object_text(value: Any, values: list[Any]) -> str:
    """Return the class of an object without a useful ``repr``, and the plain attributes in which its peers differ."""
    if isinstance(value, partial):
        given = [
            *map(_format_value, value.args),
            *(f"{key}={_format_value(own)}" for key, own in value.keywords.items()),
        ]
        return f"{_format_value(value.func)}({', '.join(given)})"
    peers = [getattr(other, "__dict__", {}) for other in values if type(other) is type(value)]
    plain = {name: own for name, own in getattr(value, "__dict__", {}).items() if isinstance(own, int | float | str)}
    varied = [name for name in plain if len({repr(peer.get(name)) for peer in peers}) > 1 and name[:1] != "_"]
    settings = ", ".join(f"{name}={_format_value(plain[name])}" for name in varied)
    return type(value).__name__ + f"({settings})" * bool(settings)


def _format_value(value: Any) -> str:
    if hasattr(value, "__name__"):
        return str(value.__name__)
    if isinstance(value, tuple | list):
        return "-".join(map(_format_value, value))
    if not isinstance(value, str) and ADDRESS.search(str(value)):
        return type(value).__name__
    return f"{value:g}" if isinstance(value, float) else str(value)
