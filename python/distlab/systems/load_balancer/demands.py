"""The costs and priorities of requests, and their form for the simulator.

A client finds them from a request's key, in its classes. A trace has them in columns of its own.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any, NamedTuple

import numpy as np

from ... import units
from ..._core import nanoseconds
from ...distributions import Constant, Distribution, in_seconds
from ...errors import ParameterError
from ...traffic.labels import SAFE_METHODS, UNSAFE_METHODS, indices
from ...traffic.trace import RequestTrace
from .nodes import mean_of
from .rules import read_priority
from .settings import listing

__all__ = ["FROM_TRACE", "Demands", "idempotence", "of_keys", "of_trace"]

FROM_TRACE = "trace"
"""The value of ``cost`` that selects the trace's own column."""

MAX_KEYS = 1_000_000
"""The maximum number of generated keys for which a function gives the cost or the priority."""

_COLUMNS = ("costs", "priorities", "classes", "idempotent")
"""The columns of demands in the simulator's form of a trace."""

_NEVER_REPEATED = ("POST", "PATCH", "LOCK")
"""The only methods that nginx does not send twice."""

_Rule = Callable[[str | None, str | None], Any]


class Demands(NamedTuple):
    """The costs and priorities of a workload's requests."""

    classes: dict[str, Any] | None
    """The classes that its clients need, if any."""
    trace: RequestTrace | None
    """The trace to replay."""
    costs: tuple[float, float]
    """The share of the requests that have their own cost, and the mean of these costs in seconds."""


def of_keys(keys: Mapping[str, Any], cost: Any, priority: Any) -> Demands:
    """Return the demands of generated requests, whose keys have the distribution ``keys``."""
    if isinstance(cost, str) and cost == FROM_TRACE:
        raise ParameterError("cost", cost, "another cost, since the workload has no trace")
    ((kind, fields),) = keys.items()
    count, named = fields["n"], set[str]()
    for parameter, given in (("cost", cost), ("priority", priority)):
        if callable(given):
            if count > MAX_KEYS:
                raise ParameterError("keys", count, f"at most {MAX_KEYS:,} keys if {parameter} is a function")
            named |= {f"k{number}" for number in range(count)}
        elif isinstance(given, Mapping):
            known = {name for name in given if _key_number(name) in range(count)}
            _check_names(given, parameter, known, f"keys from k0 to k{count - 1}")
            named |= known
    cost_of, priority_of = _rule(cost, "cost", in_seconds), _rule(priority, "priority", read_priority)
    others = (None if callable(cost) else cost_of(None, None), 0 if callable(priority) else priority_of(None, None))
    classes = _Classes(*others)
    by_key = {key: classes.index(cost_of(key, None), priority_of(key, None)) for key in sorted(named)}
    shares = key_shares(kind, fields, np.array([_key_number(key) for key in by_key], dtype=np.int64))
    indices = np.array([0, *by_key.values()])
    costs = _mean_cost(classes.means()[indices], np.array([max(1 - shares.sum(), 0), *shares]))
    return Demands({"all": classes.to_data(), "by_key": {key: at for key, at in by_key.items() if at}}, None, costs)


def idempotence(trace: RequestTrace, *, writes_are_posts: bool) -> dict[str | None, bool]:
    """Return whether nginx may repeat each HTTP method of a trace, for those that it would otherwise mistake."""
    if (recorded := trace._recorded("kinds")) is None or trace._kinds is None:
        return {}
    names, rows = recorded
    if not writes_are_posts:
        return {name: False for name in names if name.upper() in _NEVER_REPEATED}
    found: dict[str | None, bool] = {}
    kinds, kind_rows = trace._distinct("kinds"), indices(trace._kinds)
    for number, first_row in zip(*np.unique(rows, return_index=True), strict=True):
        name, is_read = names[number], kinds[kind_rows[first_row]] in ("read", "scan")
        if name in (*SAFE_METHODS, *UNSAFE_METHODS) and is_read == (name in _NEVER_REPEATED):
            found[name] = not is_read
    return found


def of_trace(
    trace: RequestTrace,
    cost: Any,
    priority: Any,
    *,
    uses_column: bool,
    methods: Mapping[str | None, bool] | None = None,
) -> Demands:
    """Return the demands of recorded requests. The column of costs applies where ``cost`` gives none."""
    none = ((None,), np.zeros(len(trace), np.int64))
    (keys, key_rows), (kinds, kind_rows) = trace._recorded("keys") or none, trace._recorded("kinds") or none
    names = [name for name in (*kinds, *keys) if name is not None]
    for parameter, given in (("cost", cost), ("priority", priority)):
        if isinstance(given, Mapping):
            _check_names(given, parameter, set(names), f"kinds or keys of the trace ({listing(names) or 'none'})")
    cost_of, priority_of = _rule(cost, "cost", in_seconds), _rule(priority, "priority", read_priority)
    pairs, rows = np.unique(key_rows.astype(np.int64) * len(kinds) + kind_rows, return_inverse=True)
    classes, found = _Classes(None, 0), []
    for pair in pairs.tolist():
        key, kind = keys[pair // len(kinds)], kinds[pair % len(kinds)]
        own = cost_of(key, kind)
        is_constant = isinstance(own, Constant)
        number = None if own is None or is_constant else classes.index(own, 0)
        cost_ns = nanoseconds(own.value, "cost") if is_constant else None
        found.append((cost_ns, priority_of(key, kind), number, (methods or {}).get(kind)))
    means = classes.means()
    seconds = np.array([means[number or 0] if ns is None else units.seconds(ns) for ns, _, number, _ in found])[rows]
    columns = dict(zip(_COLUMNS, np.array(found, object)[rows].T, strict=True))
    if uses_column and np.isnan(seconds).any() and trace.costs is not None:
        is_recorded = np.isnan(seconds) & ~np.isnan(trace.costs)
        seconds = np.where(is_recorded, trace.costs, seconds)
        columns["costs"][is_recorded] = np.rint(trace.costs[is_recorded] * units.SECOND).astype(np.int64).tolist()
    # One column is always there, so that requests without keys get none.
    used = [name for name, column in columns.items() if name == "costs" or any(value is not None for value in column)]
    demands = {name: columns[name].tolist() for name in used}
    replayed = trace._made_of(trace.without("kinds", "costs")._parts() | {"_demands": demands})
    needed = {"all": classes.to_data()} if len(classes) > 1 else None
    return Demands(needed, replayed, _mean_cost(seconds, np.ones(len(seconds))))


class _Classes:
    """The distinct pairs of a cost and a priority."""

    def __init__(self, cost: Distribution | None, priority: int | None) -> None:
        self._all: list[tuple[Distribution | None, int]] = []
        self._indices: dict[str, int] = {}
        self.index(cost, priority)

    def __len__(self) -> int:
        return len(self._all)

    def index(self, cost: Distribution | None, priority: int | None) -> int:
        index = self._indices.setdefault(repr((cost, priority or 0)), len(self._all))  # some have no hash
        if index == len(self._all):
            self._all.append((cost, priority or 0))
        return index

    def means(self) -> np.typing.NDArray[np.float64]:
        return np.array([np.nan if cost is None else mean_of(cost) for cost, _ in self._all])

    def to_data(self) -> list[Any]:
        return [(None if cost is None else cost.to_data(), priority) for cost, priority in self._all]


def _rule(given: Any, parameter: str, read: Callable[[Any, str], Any]) -> _Rule:
    """Return a function from a request's key and kind to its validated value, or to None if it has none."""
    if callable(given):

        def called(key: str | None, kind: str | None) -> Any:
            try:
                value = given(key, kind)
            except TypeError as error:
                error.add_note(f"{parameter} is called as {parameter}(key, kind), here with ({key!r}, {kind!r})")
                raise
            return None if value is None else read(value, f"{parameter}({key!r}, {kind!r})")

        return called
    if not isinstance(given, Mapping):
        common = None if given is None else read(given, parameter)
        return lambda _key, _kind: common
    values = {name: read(value, f"{parameter}[{name!r}]") for name, value in given.items()}
    return lambda key, kind: next((values[name] for name in (key, kind, "*") if name in values), None)


def _check_names(given: Mapping[Any, Any], parameter: str, known: Collection[str], allowed: str) -> None:
    if unknown := [name for name in given if name != "*" and name not in known]:
        raise ParameterError(parameter, unknown[0], f"{allowed}, or '*' for all others")


def _key_number(name: Any) -> int:
    """Return the number of a generated key, or -1 for another name."""
    digits = name[1:] if isinstance(name, str) and name.isascii() else ""
    return int(digits) if digits.isdigit() and len(digits) < 20 and name == f"k{int(digits)}" else -1


def key_shares(kind: str, fields: Mapping[str, Any], numbers: np.typing.NDArray[np.int64]) -> Any:
    """Return the probability of each of these keys."""
    count = fields["n"]
    if kind in ("zipf", "latest"):
        exponent, summed = fields["exponent"], min(count, MAX_KEYS)
        rest = np.geomspace(summed + 0.5, count + 0.5, 1_000)
        total = (np.arange(1, summed + 1, dtype=float) ** -exponent).sum() + (
            rest[1:] ** -exponent * np.diff(rest)
        ).sum()
        return (numbers + 1.0 if kind == "zipf" else count - numbers + 0.0) ** -exponent / total
    if kind == "hotspot" and 0 < (hot := round(count * fields["hot_fraction"])) < count:
        share = fields["hot_probability"]
        return np.where(numbers < hot, share / hot, (1 - share) / (count - hot))
    return np.full(len(numbers), 1 / count)


def _mean_cost(seconds: Any, weights: Any) -> tuple[float, float]:
    """Return the share of the requests whose cost is not nan, and the mean of their costs."""
    is_known = ~np.isnan(seconds) & (weights > 0)
    if not is_known.any():
        return 0.0, 0.0
    return float(weights[is_known].sum() / weights.sum()), float(np.average(seconds[is_known], 0, weights[is_known]))
