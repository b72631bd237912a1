"""The summary of a workload: its counts, throughput, availability and latency."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import deepcopy
from functools import partial
from typing import TYPE_CHECKING, Any, Self

import numpy as np

from ... import units
from ..._support._caveats import Caveat, RunResult, reported
from ..._support._latency_caveats import FEW, OVERDUE_MEDIANS
from ..._support._steady_state import MIN_CHANGE, MIN_SAMPLES
from ..._support._tables import table_row
from ...checkers._settling import AMBIGUOUS, MAY_INCLUDE_WARM_UP, unsteady_caveat
from ...checkers.records import Latency, table
from ...errors import OutOfMemory, ParameterError, WarningScope
from ...errors.guesses import missing_attribute
from .breakdown import Breakdown, Explain, caveats_of, cells_of

__all__ = ["LoadSummary"]

LATE_SECONDS = 1.0
LATE_RESPONSES = "late responses"
LATE_FAILURES, LATE_SUCCESSES = "late failures", "late successes"

MAX_EDGE_BIAS = 0.02
"""The relative error up to which the steady throughput is the plain count of successes per second."""

_OF_CLUSTER = ("_explain", "_has_parts", "_breakdown")

RunCaveats = Callable[[Mapping[str, Any], int, int], list[Caveat]]
"""A function that returns the caveats of some outcomes in a time window, other than those that their latencies show."""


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
        Successful responses per second; nan if no time has passed.
    availability : float
        The fraction of the requests that have succeeded, however late; nan without requests. :meth:`Load.within` takes
        a deadline.
    mean, p50, p99 : float
        The latency in seconds, as :class:`Latency` defines it. A lower bound is printed with ``>=``.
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

    _steady: LoadSummary | None = None
    _steady_remark = ""  # on the warm-up
    _source_remark = ""  # of a log, or of a sample
    _lacks_faults = False  # whether the start differs, but is kept because the times of faults are unknown
    _has_late_successes = True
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
        return reported(value, self._caveats_of(name), self._scope, name) if self._scope else value

    def __missing__(self, name: str) -> float:
        raise KeyError(f"{name}: a summary has {', '.join(self)}; load.latency.quantile() gives other percentiles")

    def _caveats_of(self, name: str) -> list[Caveat]:
        return [caveat for caveat in self._caveats if caveat.affects(str(name))]

    def __iter__(self) -> Iterator[str]:  # with this override, dict(summary) and {**summary} call __getitem__
        return super().__iter__()

    def breakdown(self, *, inside: bool = False) -> dict[str, dict[str, dict[str, float]]]:
        """Return where the time of the requests went, as seconds by group, node or part, and activity.

        The groups are the 1% of the requests around the ``"median"``, and the slowest 1%, the ``"tail"``; of each, at
        most 2,000 are sampled. Only the critical path counts, so a group's times add up to its mean latency. An
        unanswered request counts with its wait so far. :func:`distlab.plot.latency_breakdown` draws the times.

        A single cluster needs ``trace="full"``. Its times are the means of :class:`RequestPath`, by node and kind.

        A :class:`System` needs no trace, and its printed summary shows the times. They are by part and activity:

        - ``"waiting"``: in a pool's queue, in a sleep, or for a coalesced miss; at a node that is paused or whose clock
          is frozen; or for the processor of a node with ``service=`` or ``slow(extra=)``. A wait at a paused caller
          belongs to the caller's part.
        - ``"work"``: a server's own work, which under processor sharing includes the slowdown by other requests.
        - ``"network"``: the way to a server and back, through its balancer.
        - ``"retries"``: all the time before the retry or hedge that decided the request, wherever earlier tries were.
        - ``"lost"``: the wait for a last try that was lost or dropped, as at a crashed server.
        - ``"inside"``: in a store or in Python nodes, whose messages, queues and retries are not told apart.

        Parameters
        ----------
        inside : bool
            Whether to replace ``"inside"`` by the kinds of its path, such as ``"inside: disk"``. It needs a full trace.

        Raises
        ------
        ParameterError
            If a full trace of these requests is needed, and missing.

        Notes
        -----
        A system's logs lack the end of a server's work. So a coalesced miss is taken to have had the mean work, and a
        sleep before the first call counts as work unless that is constant. A sleep next to a call of a part without
        clients counts as network; if the network loses such a call of a backend function, it looks like a sleep. The
        wait for a processor is the time beyond the network's mean delay, as far as the receiver had a backlog then.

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

    def _breakdown_cells(self) -> list[list[str]]:
        try:
            return cells_of(self._divided()) if self._has_parts else []
        except OutOfMemory:
            return [["The breakdown does not fit into memory."]]

    def _parts(self) -> dict[str, Any]:
        parts = {name: part for name, part in super()._parts().items() if name not in _OF_CLUSTER}
        return parts | ({"_breakdown": self._divided()} if self._has_parts else {})

    @classmethod
    def _made_of(cls, parts: Mapping[str, Any]) -> Self:
        summary = super()._made_of(parts)
        summary._has_parts = summary._breakdown is not None
        return summary

    if not TYPE_CHECKING:

        def get(self, name: str, default: Any = None, /) -> Any:
            """Return an entry, or the default if there is none."""
            return self[name] if name in self else default  # noqa: SIM401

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
            if name in ("mean", "p50", "p99"):
                return ">= " * any(caveat.is_bound for caveat in self._caveats_of(name)) + units.duration_text(value)
            if name == "availability":  # rounded down, so that 100% means every request
                return f"{math.floor(round(value * 1e5, 6)) / 1e3:g}%"
            if name == "throughput":
                return f"{value:,.1f}/s" if value >= 10 else f"{units.number_text(value, 3)}/s"
            return f"{value:,}"

        return [[name, text(name, value)] for name, value in super().items()]

    def _remarks(self) -> list[str]:
        """Return the remarks on its source and its warm-up, and its caveats."""
        remarks = [remark for remark in (self._source_remark, self._steady_remark) if remark]
        is_late = super().__getitem__("p99") > LATE_SECONDS and self["ok"] and self._has_late_successes
        if is_late and all(caveat.kind != LATE_RESPONSES for caveat in self._caveats):
            remarks.append('The availability counts late responses too; load.within("1s") takes a deadline.')
        return [*remarks, *map(str, self._caveats)]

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
        if cells := self._breakdown_cells():
            width = max(len(name) for name, *_ in cells)
            lines += ["", *(name.ljust(width) + "".join(f"{text:>10}" for text in texts) for name, *texts in cells)]
            lines += map(str, caveats_of(self._breakdown) if self._breakdown else ())
        return "\n".join(lines)

    def _repr_html_(self) -> str:
        head, *rows = zip(*self._table(), strict=True)
        remarks = " ".join(self._remarks())
        html = table(head, rows, f"Summary of a workload{'. ' if remarks else ''}{remarks}")
        if cells := self._breakdown_cells():
            body = "".join(table_row(row, headers=0 if row[0].startswith(" ") else len(row)) for row in cells)
            html += f'<table class="tex2jax_ignore mathjax_ignore">{body}</table>'
            html += "".join(f"<p>{caveat}</p>" for caveat in (caveats_of(self._breakdown) if self._breakdown else ()))
        return html


def summarize(
    outcomes: Mapping[str, Any],
    begin_ns: int,
    end_ns: int | None,
    until_ns: int,
    now_ns: int,
    changes: tuple[float, ...] | None,
    explain: Explain | None = None,
    warm: float = -math.inf,
    *,
    of_run: RunCaveats = lambda outcomes, begin_ns, until_ns: [],
    scope: WarningScope | None = None,
    recount: Callable[[int, int], Mapping[str, float]] = lambda begin_ns, since_ns: {},
    loop_end_ns: int | None = None,
) -> LoadSummary:
    """Summarize a time window and its steady part. ``changes`` and ``warm`` are as for ``settling``.

    If the outcomes are a sample, ``recount`` returns the entries for all requests. A closed loop sent requests until
    ``loop_end_ns``.
    """
    summary, latency = _window(outcomes, begin_ns, end_ns, until_ns, now_ns, explain)
    summary.update(recount(begin_ns, 0))
    latency._settled = latency._as_of(units.seconds(now_ns), changes, warm)._settling()
    start, reason, is_ambiguous, lacks_faults = latency._settled
    # A recount is needed when memory is short, so it precedes the caveats and copies, which use up more.
    start_ns = round(start * units.SECOND) if math.isfinite(start) and not reason else None
    steady_counts = {} if start_ns is None else recount(start_ns, start_ns)
    summary._caveats += (*of_run(outcomes, begin_ns, until_ns), *latency.caveats)
    summary._caveats += tuple(_of_availability(summary, latency, has_faults=changes != ()))
    if lacks_faults:
        summary._lacks_faults = True
    if reason:
        summary._steady, _ = _window(outcomes, begin_ns, begin_ns, begin_ns, now_ns, explain)
        summary._steady._caveats = (unsteady_caveat(("latency",), reason),)
    elif start_ns is not None:
        # The backlog of the warm-up must not count towards the steady throughput.
        later = {name: column[outcomes["called_ns"] >= start_ns] for name, column in outcomes.items()}
        summary._steady, steady = _window(later, start_ns, end_ns, until_ns, now_ns, explain)
        summary._steady.update(steady_counts)
        steady._settled = latency._settled
        summary._steady._caveats += (*of_run(later, start_ns, until_ns), *steady.caveats)
        summary._steady._caveats += tuple(_of_availability(summary._steady, steady, has_faults=changes != ()))
        if latency._differs_from(steady):
            summary._steady_remark = f"The warm-up ends at {units.duration_text(start)}; .steady leaves it out."
    if loop_end_ns is not None and not reason and len(latency) >= MIN_SAMPLES:
        start_ns = round(max(start * units.SECOND, begin_ns))
        faults = (0.0,) if changes is None else changes  # an unknown one may have come at any time
        rate = _loop_throughput(outcomes, start_ns, min(loop_end_ns, until_ns), faults)
        _correct_steady_throughput(summary, rate)
    if is_ambiguous and not summary._steady_remark:
        summary._steady_remark = f"{AMBIGUOUS.capitalize()}."
    summary._scope = (summary._steady or summary)._scope = scope
    return summary


def _loop_throughput(outcomes: Mapping[str, Any], begin_ns: int, end_ns: int, changes: Sequence[float]) -> float:
    """Return the successes per second within a time window; nan if it is too short. ``changes`` are times of faults.

    A request counts with the share of its latency that lies in the window, since clients often move in lockstep.
    """
    called, replied = outcomes["called_ns"], outcomes["replied_ns"]
    if not (is_ok := (outcomes["outcome"] == 0) & (replied >= 0)).any():
        return math.nan
    # The first requests meet empty queues, or are left from the warm-up. A fault stays in the window.
    faults_ns = [max(round(time * units.SECOND), begin_ns) for time in changes if math.isfinite(time)]
    first_ns = min([int(replied[called <= begin_ns].max(initial=begin_ns)), (begin_ns + end_ns) // 2, *faults_ns])
    # The shares of requests in flight are not known yet. Overdue ones are an outage, which stays too.
    is_recent = called > end_ns - OVERDUE_MEDIANS * np.median((replied - called)[is_ok])
    last_ns = int(called[(replied < 0) & is_recent].min(initial=end_ns))
    if last_ns <= first_ns:
        return math.nan
    sent, latency = called[is_ok], np.maximum((replied - called)[is_ok], 1)
    shares = ((last_ns - sent) / latency).clip(0, 1) - ((first_ns - sent) / latency).clip(0, 1)
    return float(shares.sum()) / units.seconds(last_ns - first_ns)


def _correct_steady_throughput(summary: LoadSummary, rate: float) -> None:
    """Give the steady state this throughput, if the start and the end of a closed loop have biased the plain count."""
    plain = summary._steady or summary
    if abs(rate - plain["throughput"]) > MAX_EDGE_BIAS * rate:
        summary._steady = steady = LoadSummary(plain, throughput=rate)
        vars(steady).update(vars(plain), _steady=None)
        steady._caveats = tuple(
            caveat for caveat in plain._caveats if caveat.kind not in (LATE_FAILURES, LATE_SUCCESSES)
        )


def _of_availability(summary: LoadSummary, latency: Latency, *, has_faults: bool) -> Iterator[Caveat]:
    """Yield the caveats of an availability without a deadline, which counts a request only by its state at the end."""
    least, seconds = max(MIN_CHANGE * len(latency), FEW), np.asarray(latency.values)
    late = np.count_nonzero(seconds[latency._operations()["status"] == 0] > LATE_SECONDS)
    if has_faults and late > least:
        text = (
            f"the availability counts late responses too, and {late:,} of {len(latency):,} requests took over "
            f'{LATE_SECONDS:g} s; load.within("1s") takes a deadline'
        )
        yield Caveat(LATE_RESPONSES, ("availability",), text)
    # Overdue requests make the latency a lower bound, and do count as unavailable.
    if latency.unanswered > least and not any(caveat.is_bound for caveat in summary._caveats):
        text = (
            f"{latency.unanswered:,} of {len(latency):,} requests are still in flight, but count as unavailable; "
            'end the workload and run until they end, or use load.within("1s")'
        )
        yield Caveat("pending requests", ("availability",), text)


def _late_end(end: float, kind: str = LATE_FAILURES) -> Caveat:
    text = f"the throughput counts the time until the last of them, at {units.duration_text(end)}; use summary(end=)"
    return Caveat(kind, ("throughput",), text)


def _window(
    outcomes: Mapping[str, Any], begin_ns: int, end_ns: int | None, until_ns: int, now_ns: int, explain: Explain | None
) -> tuple[LoadSummary, Latency]:
    """Summarize the operations that were requested from ``begin_ns`` on, and before ``end_ns`` if that is given.

    The throughput counts the responses from ``begin_ns`` to ``until_ns``, whenever they were requested.
    """
    called, replied, status = outcomes["called_ns"], outcomes["replied_ns"], outcomes["outcome"]
    chosen = (called >= begin_ns) & (True if end_ns is None else called < end_ns)
    served = (status == 0) & (replied >= begin_ns) & (True if end_ns is None else replied < end_ns)
    called, replied, status = called[chosen], replied[chosen], status[chosen]
    seconds = np.where(replied >= 0, (replied - called) / units.SECOND, np.nan)
    latency = Latency(seconds, {"invoked": called / units.SECOND, "status": status})._as_of(units.seconds(now_ns))
    ok, failed, unknown = np.bincount(status[replied >= 0], minlength=3).tolist()
    summary = LoadSummary(
        requests=len(called),
        ok=ok,
        failed=failed,
        unknown=unknown,
        unanswered=latency.unanswered,
        throughput=int(served.sum()) / units.seconds(until_ns - begin_ns) if until_ns > begin_ns else math.nan,
        availability=ok / len(called) if len(called) else math.nan,
        mean=latency.mean(),
        p50=latency.p50,
        p99=latency.p99,
    )
    if ok and end_ns is None and until_ns == replied.max():
        active_ns = max(called.max(), replied[status == 0].max()) - begin_ns
        if until_ns - begin_ns > 1.1 * active_ns:
            summary._caveats = (_late_end(units.seconds(until_ns)),)
        elif ok >= MIN_SAMPLES and (sending_ns := int(called.max()) - begin_ns) > 0:
            # A backlog that drains at the same rate also prolongs the window, but leaves the throughput as it is.
            rate = np.count_nonzero(replied[status == 0] <= called.max()) / units.seconds(sending_ns)
            if summary["throughput"] < (1 - MIN_CHANGE) * rate:
                kind = LATE_FAILURES if status[replied.argmax()] else LATE_SUCCESSES
                summary._caveats = (_late_end(units.seconds(until_ns), kind),)
    if summary["p99"] > LATE_SECONDS:
        summary._has_late_successes = bool((seconds[status == 0] > LATE_SECONDS).any())
    if explain is not None:
        summary._explain = partial(explain, begin_ns, end_ns, now_ns)
    return summary, latency
