"""The summary of a workload: its counts, throughput, availability and latency."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from copy import deepcopy
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ..._compat._saved import Savable
from ..._support._tables import table_row
from ...checkers._settling import AMBIGUOUS, UNKNOWN_FAULTS
from ...checkers.records import Latency, table
from ...errors import AssumptionWarning, OutOfMemory, ParameterError, warn
from ...errors.guesses import missing_attribute
from .breakdown import Breakdown, Explain, cells_of

__all__ = ["LoadSummary"]

LATE_SECONDS = 1.0

MIN_OUTAGE_SHARE = 0.05
"""The share of the time window from which an outage of a closed loop is remarked on."""

MIN_OUTAGE_LATENCIES = 20
"""The number of median latencies without a success that make an outage."""


class LoadSummary(Savable, dict[str, float]):
    """The results of a workload in numbers, as :meth:`Load.summary` returns them.

    It is a dict whose entries are also attributes. An experiment of :func:`distlab.sweep` can return it, which gives a
    column for each entry.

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
        a deadline. A closed loop sends few requests during an outage; the printed summary remarks on a long one.
    mean, p50, p99 : float
        The latency in seconds, as :class:`Latency` defines it. A lower bound is printed with ``>=``.
    steady : LoadSummary
        The same entries without the warm-up, as :attr:`Latency.steady` defines it; it is not an entry itself. Both are
        printed if their latencies differ by over 5%. Without a steady state it has no requests, and nan for the rest.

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
    _steady_remark = ""
    _source_remark = ""  # of a log, or of a sample
    _lacks_faults = False  # whether the start differs, but is kept because the times of faults are unknown
    _has_late_successes = True
    _late_end = 0.0  # in seconds: the end of the default window, if late failures prolong it by over 10 %
    _mean_of_successes = 0.0  # in seconds, if fast failures lower the mean by over 5 %
    _hidden_outage = 0.0  # in seconds: the longest time without a success, if a closed loop understates it
    _lower_bounds: tuple[str, ...] = ()  # the latencies that unanswered requests have raised, or may raise
    _breakdown: Breakdown | Callable[[], Breakdown] | None = None  # of a system; computed when it is first needed

    @property
    def steady(self) -> LoadSummary:
        """The summary of the requests after the warm-up."""
        if self._lacks_faults:
            warn(AssumptionWarning, UNKNOWN_FAULTS)
        return self if self._steady is None else self._steady

    def breakdown(self) -> dict[str, dict[str, dict[str, float]]]:
        """Return where the time of a :class:`System`'s requests went, as seconds by group, part and activity.

        The groups are the 1% of the requests around the ``"median"``, and the slowest 1%, the ``"tail"``; of each, at
        most 2,000 are sampled. Only the critical path counts, so a group's times add up to its mean latency. An
        unanswered request counts with its wait so far. The printed summary shows the times, and
        :func:`distlab.plot.latency_breakdown` draws them. The activities are:

        - ``"waiting"``: in a pool's queue, in a sleep, or for a coalesced miss; at a node that is paused or whose clock
          is frozen; or for the processor of a node with ``service=`` or ``slow(extra=)``. A wait at a paused caller
          belongs to the caller's part.
        - ``"work"``: a server's own work, which under processor sharing includes the slowdown by other requests.
        - ``"network"``: the way to a server and back, through its balancer.
        - ``"retries"``: all the time before the retry or hedge that decided the request, wherever earlier tries were.
        - ``"lost"``: the wait for a last try that was lost or dropped, as at a crashed server.
        - ``"inside"``: in a store or in Python nodes, whose messages, queues and retries are not told apart.

        Raises
        ------
        ParameterError
            If the workload is not that of a system.

        Notes
        -----
        The end of a server's work is not recorded. So a coalesced miss is taken to have had the mean work, and a sleep
        before the first call counts as work unless that is constant. A sleep next to a call of a part without clients
        counts as network; if the network loses such a call of a backend function, it looks like a sleep. The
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
        return deepcopy(self._divided()["times"])

    def _divided(self) -> Breakdown:
        if self._breakdown is None:
            raise ParameterError(
                "load", "a single cluster's", "a workload of a System, such as dl.System({'web': pool})"
            )
        if callable(self._breakdown):
            self._breakdown = self._breakdown()
        return self._breakdown

    def _breakdown_cells(self) -> list[list[str]]:
        try:
            return [] if self._breakdown is None else cells_of(self._divided())
        except OutOfMemory:
            return [["The breakdown does not fit into memory."]]

    def _parts(self) -> dict[str, Any]:
        return super()._parts() | ({} if self._breakdown is None else {"_breakdown": self._divided()})

    if not TYPE_CHECKING:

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
                return (">= " if name in self._lower_bounds else "") + units.duration_text(value)
            if name == "availability":  # rounded down, so that 100% means every request
                return f"{math.floor(round(value * 1e5, 6)) / 1e3:g}%"
            if name == "throughput":
                return f"{value:,.1f}/s" if value >= 10 else f"{units.number_text(value, 3)}/s"
            return f"{value:,}"

        return [[name, text(name, value)] for name, value in self.items()]

    def _remarks(self) -> list[str]:
        """Return remarks on the steady state, and on what may hide an outage from the availability."""
        remarks = [remark for remark in (self._source_remark, self._steady_remark) if remark]
        if self["p99"] > LATE_SECONDS and self["ok"] and self._has_late_successes:
            remarks.append('The availability counts late responses too; load.within("1s") takes a deadline.')
        if self._late_end:
            end = units.duration_text(self._late_end)
            remarks.append(f"Late failures lower the throughput, which counts the time until {end}; give an end=.")
        if self._mean_of_successes:
            mean = units.duration_text(self._mean_of_successes)
            remarks.append(f'Fast failures lower the latency; load.latency.only("ok") has a mean of {mean}.')
        if self._hidden_outage:
            remarks.append(
                f"No request succeeded for {units.duration_text(self._hidden_outage)}. The availability and latency "
                "understate this, since waiting clients send nothing; use rate=."
            )
        return remarks

    def _caveat(self) -> str:
        """Return the remark of a sweep on the runs that gave such a summary; empty if there is none."""
        if self._steady_remark and self._steady is not None and not self._steady["requests"]:
            return "no steady state"
        if self._hidden_outage:
            return "a closed loop understates an outage (use rate=)"
        return "warm-up included (return summary().steady)" if self._steady_remark and self._steady is not None else ""

    def _table(self) -> list[list[str]]:
        """Return the rows, with a heading and a column for the steady state if that differs."""
        if not self._steady_remark or self._steady is None or not self._steady["requests"]:
            return self._rows()
        steady = dict(self._steady._rows())
        return [["", "all", "steady"], *([name, text, steady.get(name, "")] for name, text in self._rows())]

    def __repr__(self) -> str:
        lines = [f"{name:<13}" + " ".join(f"{text:>10}" for text in texts) for name, *texts in self._table()]
        lines += self._remarks()
        if cells := self._breakdown_cells():
            width = max(len(name) for name, *_ in cells)
            lines += ["", *(name.ljust(width) + "".join(f"{text:>10}" for text in texts) for name, *texts in cells)]
        return "\n".join(lines)

    def _repr_html_(self) -> str:
        head, *rows = zip(*self._table(), strict=True)
        remarks = " ".join(self._remarks())
        html = table(head, rows, f"Summary of a workload{'. ' if remarks else ''}{remarks}")
        if cells := self._breakdown_cells():
            body = "".join(table_row(row, headers=0 if row[0].startswith(" ") else len(row)) for row in cells)
            html += f'<table class="tex2jax_ignore mathjax_ignore">{body}</table>'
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
    is_closed: bool = False,
    recount: Callable[[int, int], Mapping[str, float]] = lambda begin_ns, since_ns: {},
) -> LoadSummary:
    """Summarize a time window and its steady part. ``changes`` and ``warm`` are as for ``settling``.

    If the outcomes are a sample, ``recount`` returns the entries for all requests.
    """
    summary, latency = _window(outcomes, begin_ns, end_ns, until_ns, now_ns, explain)
    summary.update(recount(begin_ns, 0))
    start, reason, is_ambiguous, lacks_faults = latency._as_of(units.seconds(now_ns), changes, warm)._settling()
    if is_closed and (outage := hidden_outage(outcomes, begin_ns, until_ns, summary["availability"])):
        summary._hidden_outage = outage
    if lacks_faults:
        summary._lacks_faults = True
    if reason:
        summary._steady, _ = _window(outcomes, begin_ns, begin_ns, begin_ns, now_ns, explain)
        summary._steady_remark = f"No steady state: {reason}."
    elif math.isfinite(start):
        start_ns = round(start * units.SECOND)
        # The backlog of the warm-up must not count towards the steady throughput.
        later = {name: column[outcomes["called_ns"] >= start_ns] for name, column in outcomes.items()}
        summary._steady, steady = _window(later, start_ns, end_ns, until_ns, now_ns, explain)
        summary._steady.update(recount(start_ns, start_ns))
        if is_closed and (outage := hidden_outage(later, start_ns, until_ns, summary._steady["availability"])):
            summary._steady._hidden_outage = outage
        if latency._differs_from(steady):
            summary._steady_remark = f"The warm-up ends at {units.duration_text(start)}; .steady leaves it out."
    if is_ambiguous and not summary._steady_remark:
        summary._steady_remark = f"{AMBIGUOUS.capitalize()}."
    return summary


def may_hide_outage(outcomes: Mapping[str, Any], begin_ns: int, until_ns: int) -> bool:
    """Return whether a time window has a stretch without a success that ``hidden_outage`` has to look at."""
    successes = np.sort(outcomes["replied_ns"][outcomes["outcome"] == 0]).clip(begin_ns, until_ns)
    return bool(np.diff(successes, prepend=begin_ns, append=until_ns).max() >= MIN_OUTAGE_SHARE * (until_ns - begin_ns))


def hidden_outage(outcomes: Mapping[str, Any], begin_ns: int, until_ns: int, availability: float) -> float:
    """Return a closed loop's longest time without a success, in seconds, if its availability understates it; else 0."""
    called, replied = outcomes["called_ns"], outcomes["replied_ns"]
    is_ok = (outcomes["outcome"] == 0) & (replied >= 0)
    if not is_ok.any() or until_ns <= begin_ns:
        return 0.0
    # The time before the first success is the warm-up.
    times = np.append(np.sort(replied[is_ok]), until_ns).clip(begin_ns, until_ns)
    longest = int(np.diff(times).argmax())
    low, high = times[longest : longest + 2].tolist()
    share, middle = (high - low) / (until_ns - begin_ns), (low + high) // 2
    if share < MIN_OUTAGE_SHARE or 1 - availability > share / 2:
        return 0.0
    # Clients that only think are no outage: one must have waited, or been turned away.
    has_tried = (called <= middle) & ((replied < 0) | (replied > middle)) | ~is_ok & (low < called) & (called < high)
    is_long = high - low > MIN_OUTAGE_LATENCIES * np.median((replied - called)[is_ok])
    return units.seconds(high - low) if is_long and has_tried.any() else 0.0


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
            summary._late_end = units.seconds(until_ns)
    if ok and failed and (mean := float(np.nanmean(seconds[status == 0]))) > 1.05 * summary["mean"]:
        summary._mean_of_successes = mean
    if summary["p99"] > LATE_SECONDS:
        summary._has_late_successes = bool((seconds[status == 0] > LATE_SECONDS).any())
    if latency.unanswered:
        statistics = {"mean": None, "p50": 0.5, "p99": 0.99}
        summary._lower_bounds = tuple(name for name, q in statistics.items() if latency._is_lower_bound(q))
    if explain is not None:
        summary._breakdown = partial(explain, begin_ns, end_ns, now_ns)
    return summary, latency
