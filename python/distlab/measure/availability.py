"""The availability of a workload: its default deadline, and the share of requests or of time that meets it."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping
from contextvars import ContextVar
from typing import Any, NamedTuple

import numpy as np

from .. import units
from .run import MeasuredRun

Outcomes = Mapping[str, Any]

MIN_DEADLINE_NS = units.SECOND
"""The shortest deadline that follows from costs."""

STEPS = 20
"""A deadline allows for so many of the longest usual steps of a machine."""

COMMON_DEADLINE_NS: ContextVar[float] = ContextVar("common deadline", default=0.0)
"""The longest default deadline among the runs of a comparison, which replaces the shorter ones."""


class Window(NamedTuple):
    """The period of a summary, and the facts of its workload. Times are in nanoseconds."""

    begin_ns: int
    end_ns: int | None  # the one that the user has stated
    stop_ns: int  # when the workload stopped sending, or else the present
    now_ns: int
    deadline_ns: float
    loop_until_ns: int | None = None  # of a closed loop: its `until`, or the present if that is earlier
    start_up_ns: int = 0  # the end of the start-up
    since_ns: int = 0  # earlier requests do not count, even if they are answered in the period


class Availability(NamedTuple):
    """An availability, and what it rests on."""

    share: float
    lowest: float  # the share if the overdue requests miss the deadline
    undecided: int  # the number of requests that are left out, because they can still meet the deadline
    late: int  # the number of successes that have missed it
    deadlines: tuple[float, float]  # in seconds: the deadline, and the shortest one that may give another share


def default_deadline_ns(cluster: MeasuredRun, workload: Mapping[str, Any], number: int) -> float:
    """Return the time after which the clients of a workload give up or, if they never do, one from the stated costs.

    It depends on no measured latency, which an outage or an overload would raise.
    """
    parts, (name, *_) = cluster._whole._named_parts(), workload["clients"][0].split(".")
    receiver = parts[name] if parts and cluster is cluster._whole else cluster
    if settings := cluster._client_settings.get(number):
        *_, timeout_ns, tries = settings
        deadline_ns: float | None = timeout_ns and timeout_ns * tries
    else:
        deadline_ns = receiver._give_up_ns()
    if deadline_ns is None:
        clients = len(workload["clients"]) if "closed" in workload["arrivals"] else 1
        deadline_ns = deadline_of_costs_ns(parts.values() or [cluster], clients)
    return max(deadline_ns, COMMON_DEADLINE_NS.get())


def deadline_of_costs_ns(parts: Iterable[MeasuredRun], clients: int = 1) -> float:
    """Return a time that the stated delays and work allow for, if so many clients send requests at once."""
    # A request may pass through each tier of a system, but equal parts are shards of one.
    costs = {STEPS * part._step_ns + part._allowance_ns(clients) for part in parts}
    return _rounded_up(max(sum(costs), MIN_DEADLINE_NS))


def allowance_ns(longest_ns: float, mean_ns: float = 0.0, in_line: float = 1.0) -> float:
    """Return the time that a deadline allows for work: for a queue of the longest usual, or ``in_line`` of the mean."""
    return max(10 * longest_ns, 2 * in_line * mean_ns)


def _rounded_up(time_ns: float) -> float:
    """Return the next of 1, 2, 5, 10, ... seconds, so that similar costs give the same deadline."""
    time_ns = min(time_ns, 1e18)
    power = 10.0 ** math.floor(math.log10(time_ns))
    return next(power * step for step in (1, 2, 5, 10) if power * step >= round(time_ns))


def availability(blocks: Iterable[Outcomes], window: Window, overdue_ns: float) -> Availability:
    """Return the share of the requests of an open loop, or of the time of a closed loop's clients, that was served.

    An unanswered request is overdue after ``overdue_ns``.
    """
    first_ns, end_ns = max(window.since_ns, window.start_up_ns), window.end_ns or math.inf
    begin_ns = max(window.begin_ns, first_ns)

    def chosen(block: Outcomes) -> Outcomes:
        called, replied = block["called_ns"], block["replied_ns"]
        last = called if window.loop_until_ns is None else np.where(replied < 0, window.now_ns, replied)
        is_chosen = (called >= first_ns) & (last >= begin_ns) & (called < end_ns)
        return block if is_chosen.all() else {name: column[is_chosen] for name, column in block.items()}

    counts, times, undecided, late, next_ns = np.zeros(3), np.zeros(3), 0, 0, math.inf
    rows = map(chosen, blocks)
    for block in rows if window.loop_until_ns is None else _with_cycles(rows, window):
        called, replied = block["called_ns"], block["replied_ns"]
        is_pending, is_ok = replied < 0, (replied >= 0) & (block["outcome"] == 0)
        waited = np.where(is_pending, window.now_ns, replied) - called
        is_late = waited > window.deadline_ns
        is_open = is_pending & ~is_late
        masks = is_ok & ~is_late, ~is_open, is_open & (waited > overdue_ns)
        counts += [np.count_nonzero(mask) for mask in masks]
        if "cycle_end_ns" in block:
            cycles = np.maximum(np.minimum(block["cycle_end_ns"], end_ns) - np.maximum(called, begin_ns), 0)
            times += [cycles[mask].sum(dtype=np.float64) for mask in masks]
        undecided += int(np.count_nonzero(is_open))
        late += int(np.count_nonzero(is_ok & is_late))
        if len(missed := waited[is_late & (is_ok | is_pending)]):
            next_ns = min(next_ns, float(missed.min()))
    served, decided, overdue = (times if times[1] else counts).tolist()  # requests may take no time
    shares = (served / decided, served / (decided + overdue)) if decided else (math.nan, math.nan)
    return Availability(*shares, undecided, late, (window.deadline_ns / units.SECOND, next_ns / units.SECOND))


def _with_cycles(blocks: Iterable[Outcomes], window: Window) -> Iterator[Outcomes]:
    """Yield the requests of a closed loop with ``cycle_end_ns``, the time at which their client sent its next one."""
    last: Outcomes = {}
    for block in blocks:
        joined = {name: np.concatenate([last[name], column]) for name, column in block.items()} if last else block
        order = np.argsort(joined["node"], kind="stable")
        has_next = np.diff(joined["node"][order], append=-1) == 0
        rows, ends = order[has_next], joined["called_ns"][order[1:][has_next[:-1]]]
        yield {name: column[rows] for name, column in joined.items()} | {"cycle_end_ns": ends}
        last = {name: column[order[~has_next]] for name, column in joined.items()}
    if last:
        assert window.loop_until_ns is not None
        ended = np.where(last["replied_ns"] < 0, window.now_ns, last["replied_ns"])
        yield {**last, "cycle_end_ns": np.minimum(np.maximum(ended, window.stop_ns), window.loop_until_ns)}
