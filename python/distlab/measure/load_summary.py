"""The summary of a workload: its counts, throughput, availability and latency."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, Self

import numpy as np

from .. import units
from .._support._tables import table, table_row
from ..errors import OutOfMemory, ParameterError, WarningScope
from ..errors.guesses import missing_attribute
from .availability import Availability, Outcomes, Window, availability
from .breakdown import Breakdown, Explain, caveats_of, cells_of
from .caveats import Caveat, RunResult, note, reported
from .latency import Latency
from .latency_caveats import MIN_UNSUCCESSFUL, OVERDUE_MEDIANS, omissions_text
from .scanned_summary import Scan, scanned_statistics
from .steady_state import MIN_SAMPLES
from .warm_up import AMBIGUOUS, MAY_INCLUDE_WARM_UP, start_up_end, unsteady_caveat

__all__ = ["LoadSummary"]

MAX_EDGE_BIAS = 0.02
"""The relative error up to which the steady throughput is the plain count of successes per second."""

MAX_PENDING_EFFECT = 0.01
"""The loss of availability from which overdue requests that can still meet the deadline are a caveat."""

MAX_KINDS = 12
"""The number of kinds of request, the commonest ones, that a printed summary has a row for."""

_LATENCIES = ("mean", "p50", "p99")
_OF_CLUSTER = ("_explain", "_has_parts", "_breakdown", "_read_kinds")

Kinds = dict[str, "LoadSummary"]


class Source(NamedTuple):
    """The facts and the readers of the run that some outcomes are from."""

    changes: tuple[float, ...] | None = ()  # as for `settling`
    warm: float = -math.inf
    explain: Explain | None = None
    caveats: Callable[[Outcomes, int], list[Caveat]] = lambda outcomes, begin_ns: []  # those that latencies do not show
    with_kinds: Callable[[Window], Outcomes | None] = lambda window: None  # the outcomes, if their `kind` may differ
    scope: WarningScope | None = None
    scan: Scan | None = None  # of all outcomes, if the given ones are a sample
    is_default_deadline: bool = False


class LoadSummary(RunResult, dict[str, float]):
    """The results of a workload in numbers, as :meth:`Load.summary` returns them.

    It is a dict whose entries are also attributes. An experiment of :func:`distlab.sweep` can return it, which gives a
    column for each entry. Reading an entry that has :attr:`caveats` warns, and the printed summary lists them.

    Attributes
    ----------
    requests : int
        The number of requests that were sent: the sum of the next four.
    ok, failed : int
        The requests that succeeded, and those that failed without an effect.
    unknown : int
        The requests that ended with an unknown outcome, such as a client's timeout.
    unanswered : int
        The requests that have no response yet.
    throughput : float
        Successful responses per second while the workload ran, or until its last success if that gives more; nan if no
        time has passed. That of a closed loop begins after the start-up.
    availability : float
        The fraction of the requests that have succeeded within the ``deadline``; nan without any. It leaves out the
        start-up, and unanswered requests that can still meet the deadline. In a closed loop it is a fraction of time,
        since waiting clients send nothing: a request counts for the time until its client sends the next one.
    mean, p50, p99 : float
        The latency in seconds, as :class:`Latency` defines it and its start-up. A lower bound is printed with ``>=``.
    deadline : float or None
        That of the availability in seconds, as :meth:`Load.summary` chooses it; None if it was not recorded. It is no
        entry.
    steady : LoadSummary
        The same entries without the warm-up, as :attr:`Latency.steady` defines it; it is not an entry itself. Both are
        printed if their latencies differ by over 5%. Without a steady state it has no requests, and nan for the rest.
        A closed loop's steady throughput also leaves out the end, in which its clients stop one by one.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=1)
    >>> load = raft.workload(rate=100, arrivals="fixed", start="1s", until="3s")
    >>> raft.at("2s").crash("n0", "n1").run(until="4s")
    >>> summary = load.summary()
    >>> summary.availability, summary["unanswered"], summary.throughput
    (0.5, 100, 50.0)
    """

    requests: int
    ok: int
    failed: int
    unknown: int
    unanswered: int
    throughput: float
    availability: float
    mean: float
    p50: float
    p99: float
    deadline: float | None = None

    _steady: LoadSummary | None = None
    _steady_remark = ""  # on the warm-up
    _source_remark = ""  # of a log, or of a sample
    _lacks_faults = False  # whether the start differs, but is kept because the times of faults are unknown
    _omissions = ""  # the requests that the latency leaves out
    _omits_refusals = False  # whether those are many
    _late = 0  # the number of successes that have missed the deadline
    _counts_time = False  # whether the availability is a fraction of time
    _default_deadlines: tuple[float, float] | None = None  # as in `Availability`, unless the user has stated one
    _kinds: Kinds | None = None  # computed when they are first needed
    _read_kinds: Callable[[], Kinds] | None = None  # it reads the cluster, so a copy has none
    _caveats: tuple[Caveat, ...] = ()
    _breakdown: Breakdown | None = None  # computed when it is first needed
    _explain: Callable[[bool], Breakdown] | None = None  # it reads the cluster, so a copy has none
    _has_parts = False  # whether it is of a system, whose breakdown is printed and saved

    @property
    def steady(self) -> LoadSummary:
        """The summary of the requests after the warm-up."""
        if self._lacks_faults:
            reported(None, [MAY_INCLUDE_WARM_UP])
        return self if self._steady is None else self._steady

    @property
    def caveats(self) -> list[Caveat]:
        """The reasons to doubt its entries."""
        return list(self._caveats)

    def __getitem__(self, name: str) -> float:
        value = super().__getitem__(name)
        if name == "availability":
            note(deadline=self._default_deadlines)
        elif name in _LATENCIES:
            note(omits_refusals=self._omits_refusals)
        return reported(value, self._caveats_of(name), self._scope, name) if self._scope else value

    def __missing__(self, name: str) -> float:
        raise KeyError(f"{name}: a summary has {', '.join(self)}; load.latency.quantile() gives other percentiles")

    def _caveats_of(self, name: str) -> list[Caveat]:
        return [caveat for caveat in self._caveats if caveat.affects(str(name))]

    def __iter__(self) -> Iterator[str]:  # with this override, dict(summary) and {**summary} call __getitem__
        return super().__iter__()

    def by_kind(self) -> dict[str, LoadSummary]:
        """Return a summary for each kind of request, the commonest first; empty if all are of one kind.

        Transactions that only read are a kind of their own. A printed summary has a row for each kind.

        Examples
        --------
        >>> import distlab as dl
        >>> chain = dl.Chain(5, seed=1)
        >>> load = chain.workload(rate=100, until="2s")
        >>> chain.run(until="3s")
        >>> kinds = load.summary().by_kind()
        >>> list(kinds), kinds["write"].p50 > 1.5 * kinds["read"].p50
        (['write', 'read'], True)
        """
        if self._kinds is None and self._read_kinds is not None:
            self._kinds = self._read_kinds()
        return dict(self._kinds or {})

    def _kind_cells(self) -> list[list[str]]:
        """Return a heading and a row for each kind; none if there is only one, or memory is short."""
        with suppress(MemoryError):
            if kinds := [(kind, dict(own._rows())) for kind, own in self.by_kind().items()]:
                names = ("requests", "ok", *_LATENCIES)
                rows = [[kind, *(cells[name] for name in names)] for kind, cells in kinds[:MAX_KINDS]]
                more = [[f"and {len(kinds) - MAX_KINDS:,} more", *[""] * len(names)]] * (len(kinds) > MAX_KINDS)
                return [["kind", *names], *rows, *more]
        return []

    def breakdown(self, *, inside: bool = False) -> dict[str, dict[str, dict[str, float]]]:
        """Return where the time of the requests went, as seconds by group, node or part, and activity.

        The groups are the 1% of the requests around the ``"median"``, and the slowest 1%, the ``"tail"``; of each, at
        most 2,000 are sampled. Only the critical path counts, so a group's times add up to its mean latency. An
        unanswered request counts with its wait so far, and a failed one only if all have failed.
        :func:`distlab.plot.latency_breakdown` draws the times.

        A single cluster needs ``trace="full"``. Its times are the means of :class:`RequestPath`, by node and kind.

        A :class:`System` needs no trace, and its printed summary shows the times. They are by part and activity:

        - ``"waiting"``: in a pool's queue, for a shared core, in a sleep, or for a coalesced miss; at a node that is
          paused or whose clock is frozen; or for the processor of a node with ``service=`` or ``slow(extra=)``. A wait
          at a paused caller belongs to the caller's part.
        - ``"work"``: a server's own work, as long as it takes on a core of its own.
        - ``"network"``: the way to a server and back, through its balancer.
        - ``"retries"``: all the time before the retry or hedge that decided the request, wherever earlier tries were.
        - ``"lost"``: the wait for a message that did not arrive in time, or for a node that has crashed.
        - ``"inside"``: in a store or in Python nodes, whose messages, queues and retries are not told apart. A node
          waits for each of its calls that ends before it responds.

        These times are logged during the run. They equal those of the paths, except that a request which times out or
        is unanswered counts with what its last try was doing meanwhile, and that a path has work and the wait for a
        shared core as one ``"processor"``.

        Parameters
        ----------
        inside : bool
            Whether to replace ``"inside"`` by the kinds of its path, such as ``"inside: disk"``. It needs a full trace.

        Raises
        ------
        ParameterError
            If a full trace of these requests is needed, and missing.

        Examples
        --------
        >>> import distlab as dl
        >>> site = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.LoadBalancer(1, work="5ms")})
        >>> load = site.workload(limit=10)
        >>> site.run()
        >>> load.summary().breakdown()["tail"]["db"]["work"]
        0.005
        """
        found = self._divided(units.flag(inside, "inside"))
        return reported(deepcopy(found["times"]), caveats_of(found), self._scope)

    def _divided(self, inside: bool = False) -> Breakdown:
        if self._breakdown is not None and not inside:
            return self._breakdown
        if self._explain is None:
            allowed = 'a cluster with trace="full", which cluster.again(trace="full") gives, or a System'
            problem = f"this summary lacks the steps of its requests, or is a copy. A breakdown needs {allowed}"
            raise ParameterError("load", "a summary without steps", allowed, problem)
        found = self._explain(inside)
        self._breakdown = self._breakdown if inside else found
        return found

    def _of_parts(self) -> Breakdown | None:
        """Return the breakdown of a system, unless it was saved without the log of its requests."""
        try:
            return self._divided() if self._has_parts else None
        except ParameterError:
            return None

    def _breakdown_cells(self) -> list[list[str]]:
        try:
            return cells_of(found) if (found := self._of_parts()) else []
        except OutOfMemory:
            return [["The breakdown does not fit into memory."]]

    def _parts(self) -> dict[str, Any]:
        self._kind_cells()  # a copy cannot read the kinds
        parts = {name: part for name, part in super()._parts().items() if name not in _OF_CLUSTER}
        return parts | ({"_breakdown": found} if (found := self._of_parts()) else {})

    @classmethod
    def _made_of(cls, parts: Mapping[str, Any]) -> Self:
        summary = super()._made_of(parts)
        summary._has_parts = summary._breakdown is not None
        return summary

    if not TYPE_CHECKING:

        def get(self, name: str, default: Any = None, /) -> Any:
            """Return an entry, or the default if there is none."""
            return self[name] if name in self else default

        def items(self) -> Any:
            """Return the names and values of the entries."""
            dict(self)  # reads each entry
            return super().items()

        def values(self) -> Any:
            """Return the values of the entries."""
            dict(self)
            return super().values()

        def __getattr__(self, name: str) -> float:
            if name not in self:
                raise missing_attribute(self, name, {})
            return self[name]

    def __dir__(self) -> list[str]:
        return [*super().__dir__(), *self]

    def _rows(self) -> list[list[str]]:
        """Return the name of each entry, and its value with its unit."""

        def text(name: str, value: float) -> str:
            if math.isnan(value):
                return "nan"
            if name in _LATENCIES:
                return ">= " * any(caveat.is_bound for caveat in self._caveats_of(name)) + units.duration_text(value)
            if name == "availability":  # rounded down, so that 100% means every request
                return f"{math.floor(round(value * 1e5, 6)) / 1e3:g}%"
            if name == "throughput":
                return f"{value:,.1f}/s" if value >= 10 else f"{units.number_text(value, 3)}/s"
            return f"{value:,}"

        return [[name, text(name, value)] for name, value in super().items()]

    def _remarks(self) -> list[str]:
        """Return the remarks on its deadline, its omissions, its source and its warm-up, and its caveats."""
        remarks = []
        if self.deadline is not None and not math.isnan(super().__getitem__("availability")):
            late = f", which {self._late:,} of the successes missed" if self._late else ""
            unit = "counts time, and " if self._counts_time else ""
            remarks.append(f"The availability {unit}has a deadline of {units.duration_text(self.deadline)}{late}.")
        remarks += [self._omissions and f"The latency leaves out {self._omissions}.", self._source_remark]
        return [*filter(None, [*remarks, self._steady_remark]), *map(str, self._caveats)]

    @property
    def _sweep_remark(self) -> str:
        """The remark for a row of a sweep, which has only the entries."""
        return "warm-up included (return summary().steady)" if self._steady_remark and self._steady is not None else ""

    def _table(self) -> list[list[str]]:
        """Return the rows, with a heading and a column for the steady state if that differs."""
        if not self._steady_remark or self._steady is None:
            return self._rows()
        steady = dict(self._steady._rows())
        return [["", "all", "steady"], *([name, text, steady.get(name, "")] for name, text in self._rows())]

    def __repr__(self) -> str:
        lines = [f"{name:<13}" + " ".join(f"{text:>10}" for text in texts) for name, *texts in self._table()]
        lines += self._remarks()
        if cells := self._kind_cells():
            width = max(13, *(len(name) for name, *_ in cells))
            rows = (name.ljust(width) + " ".join(f"{text:>10}" for text in texts) for name, *texts in cells)
            lines += map(str.rstrip, rows)
        if cells := self._breakdown_cells():
            width = max(len(name) for name, *_ in cells)
            lines += ["", *(name.ljust(width) + "".join(f"{text:>10}" for text in texts) for name, *texts in cells)]
            lines += map(str, caveats_of(self._breakdown) if self._breakdown else ())
        return "\n".join(lines)

    def _repr_html_(self) -> str:
        head, *rows = zip(*self._table(), strict=True)
        remarks = " ".join(self._remarks())
        html = table(head, rows, f"Summary of a workload{'. ' if remarks else ''}{remarks}")
        if cells := self._kind_cells():
            html += table(cells[0], cells[1:], "By kind of request")
        if cells := self._breakdown_cells():
            body = "".join(table_row(row, headers=0 if row[0].startswith(" ") else len(row)) for row in cells)
            html += f'<table class="tex2jax_ignore mathjax_ignore">{body}</table>'
            html += "".join(f"<p>{caveat}</p>" for caveat in (caveats_of(self._breakdown) if self._breakdown else ()))
        return html


def start_up_ns(scan: Scan, changes: tuple[float, ...] | None) -> int:
    """Return the end of the start-up of some outcomes, as ``Latency`` finds it; 0 if there is none."""
    return round(max(start_up_end(lambda: map(_in_seconds, scan()), changes), 0) * units.SECOND)


def summarize(outcomes: Outcomes, window: Window, source: Source) -> LoadSummary:
    """Summarize a time window and its steady part."""
    summary, latency = _of_window(outcomes, window, source)
    latency._changes, latency._warm = source.changes, source.warm
    latency._settled = start, reason, is_ambiguous, lacks_faults = latency._settling()
    if reason:
        nothing = window._replace(end_ns=window.begin_ns, loop_until_ns=None)
        summary._steady, _ = _of_window(outcomes, nothing, source._replace(scan=None))
        summary._steady._caveats = (unsteady_caveat(("latency",), reason),)
    elif math.isfinite(start):
        start_ns = round(start * units.SECOND)
        # The backlog of the warm-up must not count towards the steady throughput.
        later = {name: column[outcomes["called_ns"] >= start_ns] for name, column in outcomes.items()}
        summary._steady, steady = _of_window(later, window._replace(begin_ns=start_ns, since_ns=start_ns), source)
        steady._settled = latency._settled
        summary._steady._caveats += (*source.caveats(later, start_ns), *steady.caveats)
        if latency._differs_from(steady):
            summary._steady_remark = f"The warm-up ends at {units.duration_text(start)}; .steady leaves it out."
    # Scans are needed when memory is short, so they precede the caveats, which use up more.
    summary._caveats += (*source.caveats(outcomes, window.begin_ns), *latency.caveats)
    if lacks_faults:
        summary._lacks_faults = True
    if window.loop_until_ns is not None and not reason and len(latency) >= MIN_SAMPLES:
        start_ns = round(max(start * units.SECOND, window.begin_ns, window.start_up_ns))
        faults = (0.0,) if source.changes is None else source.changes  # an unknown one may have come at any time
        end_ns, scan = min(window.stop_ns, window.end_ns or window.stop_ns), source.scan or (lambda: iter([outcomes]))
        rate = _loop_throughput(outcomes, scan, start_ns, end_ns, faults)
        _correct_steady_throughput(summary, rate)
    if is_ambiguous and not summary._steady_remark:
        summary._steady_remark = f"{AMBIGUOUS.capitalize()}."
    return summary


def _loop_throughput(sample: Outcomes, scan: Scan, begin_ns: int, end_ns: int, changes: Sequence[float]) -> float:
    """Return the successes per second within a time window; nan if it is too short. ``changes`` are times of faults.

    A request counts with the share of its latency that lies in the window, since clients often move in lockstep.
    """
    if not len(usual := _successes(sample)[1]):
        return math.nan
    recent_ns, warm_ns, last_ns = end_ns - OVERDUE_MEDIANS * np.median(usual), begin_ns, end_ns
    for block in scan():
        called, replied = block["called_ns"], block["replied_ns"]
        # The first requests meet empty queues, or are left from the warm-up.
        warm_ns = int(replied[called <= begin_ns].max(initial=warm_ns))
        # The shares of requests in flight are not known yet. Overdue ones are an outage, which stays in the window.
        last_ns = int(called[(replied < 0) & (called > recent_ns)].min(initial=last_ns))
    faults_ns = [max(round(time * units.SECOND), begin_ns) for time in changes if math.isfinite(time)]
    first_ns = min([warm_ns, (begin_ns + end_ns) // 2, *faults_ns])  # a fault stays too
    if last_ns <= first_ns:
        return math.nan
    total = 0.0
    for sent, latency in map(_successes, scan()):
        latency = np.maximum(latency, 1)
        total += float((((last_ns - sent) / latency).clip(0, 1) - ((first_ns - sent) / latency).clip(0, 1)).sum())
    return total / units.seconds(last_ns - first_ns)


def _successes(outcomes: Outcomes) -> tuple[Any, Any]:
    """Return the times and the latencies of the successful requests, in nanoseconds."""
    is_ok = (outcomes["outcome"] == 0) & (outcomes["replied_ns"] >= 0)
    sent = outcomes["called_ns"][is_ok]
    return sent, outcomes["replied_ns"][is_ok] - sent


def _correct_steady_throughput(summary: LoadSummary, rate: float) -> None:
    """Give the steady state this throughput, if the start and the end of a closed loop have biased the plain count."""
    plain = summary._steady or summary
    entries = dict(dict.items(plain))  # without their warnings
    if abs(rate - entries["throughput"]) > MAX_EDGE_BIAS * rate:
        summary._steady = steady = LoadSummary(entries, throughput=rate)
        vars(steady).update(vars(plain), _steady=None)


def _of_window(outcomes: Outcomes, window: Window, source: Source) -> tuple[LoadSummary, Latency]:
    """Summarize the requests that were sent in a window. Only the throughput and a closed loop count earlier ones."""
    called, scan = outcomes["called_ns"], source.scan or (lambda: iter([outcomes]))
    is_sent = (called >= window.begin_ns) & (True if window.end_ns is None else called < window.end_ns)
    columns = _in_seconds(outcomes if is_sent.all() else {name: own[is_sent] for name, own in outcomes.items()})
    begin = units.seconds(window.start_up_ns)
    latency = Latency(columns["latency"], columns)._as_of(units.seconds(window.now_ns), begin=begin)
    statistics = scanned_statistics(scan, window) if source.scan else (latency.mean(), latency.p50, latency.p99)
    counts, early, refusals = _counts(scan(), window)
    # A healthy run also ends with requests in flight, but they are not much older than most responses.
    in_time = (exact := latency._counted().exact)[exact * units.SECOND <= window.deadline_ns]
    overdue_ns = OVERDUE_MEDIANS * np.quantile(in_time, 0.9) * units.SECOND if len(in_time) else math.inf
    served = availability(scan(), window, overdue_ns)
    figures = {"throughput": _throughput(scan(), window), "availability": served.share}
    summary = LoadSummary(counts | figures | dict(zip(_LATENCIES, statistics, strict=True)))
    summary.deadline, summary._late, summary._scope = served.deadlines[0], served.late, source.scope
    summary._default_deadlines = served.deadlines if source.is_default_deadline else None
    summary._counts_time, summary._omissions = window.loop_until_ns is not None, omissions_text(early, begin, refusals)
    summary._omits_refusals = refusals > MIN_UNSUCCESSFUL * counts["requests"]
    summary._caveats = tuple(_pending_caveats(served))
    summary._read_kinds = partial(_of_kinds, window, source)
    if source.explain is not None:
        first_ns = max(window.begin_ns, window.start_up_ns)
        summary._explain = partial(source.explain, first_ns, window.end_ns, window.now_ns)
    return summary, latency


def _in_seconds(outcomes: Outcomes) -> dict[str, Any]:
    """Return outcomes as the columns of a ``Latency``."""
    called, replied = outcomes["called_ns"], outcomes["replied_ns"]
    latency = np.where(replied >= 0, (replied - called) / units.SECOND, np.nan)
    return {"invoked": called / units.SECOND, "latency": latency, "status": outcomes["outcome"]}


def _counts(blocks: Iterable[Outcomes], window: Window) -> tuple[dict[str, float], int, int]:
    """Return the entries that count requests, the number of requests in the start-up, and that of later failures."""
    counts, early, refusals = np.zeros(4, np.int64), 0, 0
    for block in blocks:
        called = block["called_ns"]
        is_sent = (called >= window.begin_ns) & (True if window.end_ns is None else called < window.end_ns)
        states, is_early = np.where(block["replied_ns"] < 0, 3, block["outcome"]), called < window.start_up_ns
        counts += np.bincount(states[is_sent], minlength=4)
        early += int(np.count_nonzero(is_sent & is_early))
        refusals += int(np.count_nonzero(is_sent & ~is_early & (states == 1)))
    named = dict(zip(("ok", "failed", "unknown", "unanswered"), counts.tolist(), strict=True))
    return {"requests": int(counts.sum()), **named}, early, refusals


def _throughput(blocks: Iterable[Outcomes], window: Window) -> float:
    """Return the successes per second. Without a stated end, they count until the last one if that gives more.

    So neither a straggler nor a late failure lowers it, and a backlog counts with the time that it took to drain.
    """
    begin_ns, since_ns, stop_ns = window.begin_ns, window.since_ns, window.stop_ns
    if window.end_ns is not None:
        stop_ns = min(window.end_ns, window.now_ns)
    elif window.loop_until_ns is not None:  # unlike an open loop, it never makes up for the start-up
        begin_ns, since_ns = max(begin_ns, window.start_up_ns), max(since_ns, window.start_up_ns)
    in_time, in_all, last_ns = 0, 0, stop_ns
    for block in blocks:
        replied = block["replied_ns"]
        is_served = (block["outcome"] == 0) & (replied >= begin_ns) & (block["called_ns"] >= since_ns)
        served = replied[is_served & (True if window.end_ns is None else replied < window.end_ns)]
        in_time, in_all = in_time + int(np.count_nonzero(served <= stop_ns)), in_all + len(served)
        last_ns = int(served.max(initial=last_ns))
    periods = (in_time, stop_ns - begin_ns), (in_all, last_ns - begin_ns)
    return max((count / units.seconds(time_ns) for count, time_ns in periods if time_ns > 0), default=math.nan)


def _pending_caveats(served: Availability) -> Iterator[Caveat]:
    """Yield a caveat if an outage at the end of the run is still shorter than the deadline."""
    if served.share - served.lowest > MAX_PENDING_EFFECT:
        text = (
            f"the availability leaves out {served.undecided:,} unanswered requests that can still meet the deadline, "
            f"and is {served.lowest:.3g} if the overdue ones miss it; run the cluster for another "
            f"{units.duration_text(served.deadlines[0])}, or choose a shorter deadline or an earlier end="
        )
        yield Caveat("pending requests", ("availability",), text)


def _of_kinds(window: Window, source: Source) -> Kinds:
    """Return the summary of each kind of request in a window; none if there is only one."""
    if (outcomes := source.with_kinds(window)) is None:
        return {}
    found, plain = {}, Source(scope=source.scope, is_default_deadline=source.is_default_deadline)
    for kind in np.unique(outcomes["kind"]).tolist():
        own = {name: column[outcomes["kind"] == kind] for name, column in outcomes.items()}
        summary, latency = _of_window(own, window, plain)
        summary._caveats += (*source.caveats(own, window.begin_ns), *latency.caveats)
        if summary["requests"]:
            found[kind] = summary
    return dict(sorted(found.items(), key=lambda pair: -pair[1]["requests"])) if len(found) > 1 else {}
