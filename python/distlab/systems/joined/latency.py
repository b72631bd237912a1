"""Selects requests of a system by their latency or their number, and adds up their critical paths."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ...cluster.workloads.operation import Op
from ...errors import ParameterError, ParameterTypeError
from ...measure.breakdown import ACTIVITIES, ADVICE, INSIDE, Breakdown, Times, is_unattributed
from ...measure.causes import causes_during, legs_of
from ...measure.ranking import Ranking
from .graph import calls_of, groups_of
from .records import Integers, requests_of
from .spans import Spans

if TYPE_CHECKING:
    from .cluster import System

_ORPHANS = (
    'some calls to other parts are made by timers or messages, so their time counts as "inside" the caller; '
    'with trace="full", they count for the requests that have led to them'
)
_SILENT = f'some time "inside" a part may be that of its calls for a batch; {ADVICE}'


def breakdown_of(system: System, load: int, begin_ns: int, end_ns: int | None, now_ns: int, inside: bool) -> Breakdown:
    """Divide the latency of the requests that a workload sent in a window, as it was at ``now_ns``."""
    part, _ = system._locate(system._world.workload(load)["clients"][0])
    ops = part._world.select_outcomes((begin_ns, end_ns))
    ranking = Ranking.of_load(ops, part._world.load_numbers().index(load), begin_ns, end_ns, now_ns)
    window = begin_ns, int(ranking.ends_ns[ranking.rows].max(initial=begin_ns)) + 1
    causes = causes_during(system, *window, "the times inside of parts") if inside else None
    spans = Spans(system, window, causes, now_ns)
    found = Breakdown(times={}, labels=groups_of(system, calls_of(system, window)), unanswered={})
    for group, rows, found["unanswered"][group] in ranking.groups():
        arguments = spans, part._part_name, ops["number"][rows], now_ns
        found["times"][group] = mean_times(*arguments, inside=inside)
        if spans.causes is None and spans.has_orphans:
            found["doubt"] = _ORPHANS
        elif spans.causes is not None and not inside and is_unattributed(mean_times(*arguments, inside=True)):
            found["doubt"] = _SILENT
    return found


def mean_times(spans: Spans, part: str, ops: Integers, now_ns: int, *, inside: bool = False) -> Times:
    """Return the mean time on the critical paths of operations, by part and activity."""
    uses = [use for use in ACTIVITIES if not inside or use != INSIDE]
    sums = defaultdict[str, dict[Any, int]](lambda: dict.fromkeys(uses, 0))
    spans.log.read(part, ops.tolist())
    for number in ops.tolist():
        for span, (start, end, name, use) in spans.of(part, number).critical_path(0, now_ns):
            if inside and use == INSIDE and spans.causes is not None and span.op is not None:
                for leg in legs_of(spans.causes, spans.causes.owner(span.part, span.op["id"]), start, end):
                    key = f"{INSIDE}: {leg.kind}"
                    sums[name][key] = sums[name].get(key, 0) + leg.end - leg.start
            else:
                sums[name][use] += end - start
    return {name: {use: time / len(ops) / units.SECOND for use, time in own.items()} for name, own in sums.items()}


def request_at(system: System, quantile: float, window: tuple[float, float]) -> tuple[str, int] | None:
    """Return the outside request with a quantile of the latency, at the first part that has any in the window."""
    start_ns, end_ns = (round(min(max(time, 0), system._now) * units.SECOND) for time in window)
    for name in system.parts:
        ops = requests_of(system[name], (max(start_ns - 1, 0), end_ns + 2))
        sent = ops["called_ns"] / units.SECOND
        ranking = Ranking(ops, (ops["caller"] < 0) & (sent >= window[0]) & (sent < window[1]), system._world.now)
        if len(ranking.rows):
            return name, int(ops["number"][ranking.at(quantile)])
    return None


def request_named(system: System, request: Any) -> tuple[str, int]:
    """Return the part of an ``Op`` or of a row of the system's history, and its number there."""
    if isinstance(request, Op):
        owner: Any = request._cluster
        if getattr(owner, "_system", None) is not system or request._row["kind"] in owner._traits.administration:
            raise ParameterError("request", request, "a client's request to this system, and not to a copy of it")
        return owner._part_name, request.number
    if isinstance(request, bool) or not isinstance(request, int | np.integer):
        raise ParameterTypeError("request", request, "an Op, or a row number of the history; or use quantile=")
    columns = system.history.columns
    if not -(count := len(columns["invoked"])) <= request < count:
        raise ParameterError("request", request, f"the number of one of the history's {count:,} rows")

    def client(row: Any) -> str:
        process = str(columns["process"][row])  # a further concurrent request of "c0" has the process "c0/1"
        names = (process, process.rpartition("/")[0])
        return next(filter(system._world.has_node, (*names, *(f"{system.parts[0]}.{name}" for name in names))))

    time, (part, node) = columns["invoked"][request], system._locate(client(request))
    earlier = sum(client(row) == client(request) for row in np.flatnonzero(columns["invoked"][:request] == time))
    ops = requests_of(part)
    is_alike = (ops["node"] == part._world.names.index(node)) & (ops["called_ns"] / units.SECOND == time)
    return part._part_name, int(ops["number"][is_alike][earlier])
