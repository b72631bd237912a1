"""The results of replaying many accesses."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np
from numpy.typing import NDArray

from .. import _core
from .._compat._saved import Savable
from .._support._tables import table
from ..errors import ParameterError
from ..measure.caveats import reported
from ..measure.steady_state import MIN_CHANGE, confidence_level
from ._arguments import show_number
from ._batches import FILLING_TLB, FIRST_PHASE, Batches, steady_caveats, steady_interval, steady_state
from .access_time import _FAULT_RATES, _looks_like_a_time

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["OUTCOMES", "Counters", "Replay", "Timetable"]

OUTCOMES = (
    "tlb-hit",
    "second-tlb-hit",
    "walk",
    "minor-fault",
    "major-fault",
    "protection-fault",
    "unmapped-fault",
)
"""The possible outcomes of an access. :attr:`Replay.outcomes` holds indices into them."""

_MEASURED_TERMS = ("h", "t", "m", "n", "p", "S", "dirty_fraction", "write_back", "h2", "t2")
"""The arguments of :func:`emat` that describe a replay."""


@dataclass(frozen=True)
class Counters(Savable):
    """The event counters of an MMU.

    Attributes
    ----------
    accesses, writes, fetches : int
        The number of all accesses, of writes, and of instruction fetches.
    itlb_hits, itlb_misses, dtlb_hits, dtlb_misses : int
        Lookups in the first-level TLB for instructions, and in that for data (or in one that serves both).
    second_tlb_hits, second_tlb_misses : int
        Lookups in the second-level TLB.
    walks, walk_references, host_references : int
        Page table walks, the entries they read, and how many of these were in tables of a host.
    walk_cache_hits, walk_cache_misses : int
        Walks that started below the root after a walk cache hit, and walks that started at the root.
    minor_faults, major_faults : int
        Page faults handled without I/O (minor), and page faults that read the page from a device (major).
    copies, reuses : int
        Copy-on-write faults that copied the page, and those that reused it because it was no longer shared.
    evictions, clean_drops, dirty_write_backs : int
        Pages that were evicted; of these, clean pages that were dropped, and dirty pages that were written back.
        The latter include those that your own policy wrote back and kept.
    protection_faults, unmapped_faults : int
        Accesses refused because of access rights or a non-canonical address, and those refused because nothing is
        mapped.
    shootdowns : int
        TLB entries that were invalidated because their page was evicted or changed.
    context_switches, flushes : int
        Switches to another process, and TLB flushes because of them.
    fault_ns, write_back_ns : int
        The time of major faults and of write-backs that is not constant, in nanoseconds: the times that were drawn from
        a distribution, and what huge pages took longer than small ones.
    """

    accesses: int
    writes: int
    fetches: int
    itlb_hits: int
    itlb_misses: int
    dtlb_hits: int
    dtlb_misses: int
    second_tlb_hits: int
    second_tlb_misses: int
    walks: int
    walk_references: int
    host_references: int
    walk_cache_hits: int
    walk_cache_misses: int
    minor_faults: int
    major_faults: int
    copies: int
    reuses: int
    evictions: int
    clean_drops: int
    dirty_write_backs: int
    protection_faults: int
    unmapped_faults: int
    shootdowns: int
    context_switches: int
    flushes: int
    fault_ns: int
    write_back_ns: int

    @property
    def page_faults(self) -> int:
        """All page faults, minor and major."""
        return self.minor_faults + self.major_faults

    @property
    def rewalks(self) -> int:
        """The number of walks despite a TLB hit: copy-on-write faults, which need a new page table entry."""
        first, second = self.itlb_misses + self.dtlb_misses, self.second_tlb_misses
        if not first and not self.itlb_hits and not self.dtlb_hits:
            return 0  # there is no TLB
        return self.walks - (second if second or self.second_tlb_hits else first)

    @property
    def tlb_hits(self) -> int:
        """Accesses that hit in a TLB of either level, so that there was no walk."""
        return self.itlb_hits + self.dtlb_hits + self.second_tlb_hits - self.rewalks

    @property
    def tlb_hit_rate(self) -> float:
        """The share of accesses that hit in a TLB of either level; NaN if there were no accesses."""
        return self.tlb_hits / self.accesses if self.accesses else float("nan")

    @property
    def page_hit_rate(self) -> float:
        """The share of walks that found their page in memory: the ``p`` of :func:`emat`.

        Only a major fault is a miss, since only that takes the time ``S``. NaN if there were no walks. Walks that found
        nothing mapped are not counted; those refused because of the page's access rights count as found.
        """
        walks = self.walks - self.unmapped_faults
        return 1 - self.major_faults / walks if walks else float("nan")

    def as_dict(self) -> dict[str, int]:
        """Return all counters by name."""
        return {it.name: getattr(self, it.name) for it in fields(self)}

    def _repr_html_(self) -> str:
        rows = [(name, f"{count:,}") for name, count in self.as_dict().items() if count or name == "accesses"]
        return table((), rows, row_names=True)

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the counters that are not 0, on a logarithmic axis: see :func:`distlab.plot.bars`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.Mmu().replay([0, 8, 4096]).counters.plot().get_yticklabels()[0].get_text()
        'accesses'
        """
        from .. import plot

        counts = {name: it for name, it in self.as_dict().items() if it and not name.endswith("_ns")}
        defaults: dict[str, Any] = {"xlabel": "events", "logarithmic": True}
        return plot.bars(counts or {"accesses": 0}, ax, **(defaults | options))


@dataclass(frozen=True, eq=False)
class Replay(Savable):
    """The result of :meth:`Mmu.replay`.

    Attributes
    ----------
    counters : Counters
        The event counters.
    total_ns : float
        The time of all accesses, with context switches, in nanoseconds.
    outcomes : ndarray of uint8, or None
        The outcome of each access, as an index into :data:`OUTCOMES`; None unless asked for.
    latencies_ns : ndarray of float64, or None
        The time of each access in nanoseconds; None unless asked for.
    """

    counters: Counters
    total_ns: float
    outcomes: NDArray[np.uint8] | None = None
    latencies_ns: NDArray[np.float64] | None = None

    # The machine's times, set by _with_times. Not a field, so that the constructor and dataclasses.fields omit them.
    _times: ClassVar[dict[str, Any] | None] = None
    _batches: ClassVar[Batches] = ()

    def _with_times(self, times: dict[str, Any], batches: Batches) -> Replay:
        object.__setattr__(self, "_batches", batches)
        object.__setattr__(self, "_times", times)
        return self

    def _terms(self, names: Sequence[str] = _MEASURED_TERMS) -> dict[str, float]:
        """Return the measured values of terms; by default those with which :func:`emat` gives the measured time."""
        if self._times is None:
            raise ParameterError("replay", self, "a result of Mmu.replay that has the machine's times: replay again")
        return emat_terms(self.counters, self._times, names)

    def _breakdown(self) -> dict[str, float]:
        """Return the nanoseconds per access of each kind of cost, from the counters; only the total without times."""
        if self._times is None:
            return {"total": self.emat_ns}
        totals = _core.emat_costs(self.counters.as_dict(), self._times)
        return {name: total / self.accesses for name, total in totals.items()}

    def plot(self, ax: Axes | None = None, *, against: str | None = None, **options: Any) -> Axes:
        """Plot the measured access time beside the formula, as a breakdown or as a point on a curve.

        Parameters
        ----------
        ax : matplotlib.axes.Axes, optional
            The axes to draw on; by default a new figure.
        against : str, optional
            A term of :func:`emat`, such as ``"h"``, ``"fault_rate"`` or ``"n"``. The formula is drawn against it, with
            the other terms as measured. By default the parts of the time are drawn as bars.
        **options
            As for :func:`distlab.plot.emat_breakdown`, or with ``against`` for :func:`distlab.plot.emat_curve`.

        Examples
        --------
        >>> import distlab as dl
        >>> replay = dl.memory.Mmu(frames=8, S="1us").replay(range(0, 1 << 16, 256))
        >>> [line.get_label() for line in replay.plot(against="h").lines]
        ['formula', 'simulated MMU']
        """
        from .. import plot

        if against is None:
            return plot.emat_breakdown(self, ax, **options)
        terms: dict[str, Any] = {**self._terms(), "simulated": self}
        if {*options, str(against)}.intersection(_FAULT_RATES):
            del terms["p"]
        return plot.emat_curve(ax, against=against, **(terms | options))

    @property
    def emat_ns(self) -> float:
        """The mean time of all accesses in nanoseconds; NaN if there were none.

        It is what :func:`emat` gives for the replay's own hit rates: see :meth:`Mmu.emat_terms`.
        """
        return self.total_ns / self.accesses if self.accesses else float("nan")

    @property
    def steady_emat_ns(self) -> float:
        """The mean access time in the steady state, in nanoseconds; NaN if the replay did not reach one.

        If no page was evicted, each page fault was a first touch, and its time is left out. Otherwise the accesses
        until memory was full are left out, and all later faults count. If there are 4,000 accesses or more, those that
        filled the TLB are left out too, and the remaining warm-up is found by MSER on the means of batches. Replays
        that were saved without their batches give NaN.

        Warns
        -----
        AssumptionWarning
            If the TLB or a limited memory was still filling, so that a longer trace may give another time; or if
            the warm-up holds a phase of the program, whose time no filling explains.

        Examples
        --------
        >>> import distlab as dl
        >>> replay = dl.memory.Mmu(S="8ms").replay(dl.memory.generators.matrix(512, 512, order="column"))
        >>> replay.emat_ns, replay.steady_emat_ns
        (16126.0, 501.0)
        """
        steady = steady_state(self._batches)
        return reported(steady.emat_ns, steady_caveats(steady.doubt), figure="steady_emat_ns")

    def interval(self, *, confidence: float = 0.95) -> tuple[float, float]:
        """Return a confidence interval for :attr:`steady_emat_ns`, in nanoseconds.

        It is computed from batches of accesses, and describes a longer trace of the same kind. It cannot allow for
        events that are too rare to occur in this trace, such as the page faults of a memory that is nearly enough.

        Parameters
        ----------
        confidence : float
            The confidence level, between 0 and 1.

        Returns
        -------
        low, high : float
            Both are NaN without a steady state, or if it is too short: it may need 4,000 accesses. A
            :class:`distlab.VacuousWarning` then gives the reason.

        Examples
        --------
        >>> import distlab as dl
        >>> addresses = dl.memory.generators.uniform(20_000, pages=128, seed=1) << 12
        >>> low, high = dl.memory.Mmu().replay(addresses).interval()
        >>> low < 301 < high  # half of the accesses miss the TLB
        True
        """
        return steady_interval(self._batches, confidence_level(confidence)).reported()

    def _asdict(self) -> dict[str, Any]:
        """Return the figures for a row of a sweep."""
        names = ("emat_ns", "tlb_hit_rate", "page_hit_rate", "accesses", "page_faults", "major_faults")
        return {name: getattr(self, name) for name in (*names, "evictions", "dirty_write_backs")}

    def _faults_text(self) -> str:
        """Say how many page faults there were, and how many of them read no device."""
        minor = "all" if self.minor_faults == self.page_faults else f"{self.minor_faults:,}"
        return f"{self.page_faults:,} page faults" + (f" ({minor} minor)" if self.minor_faults else "")

    def _remark(self) -> str:
        """Say what the mean of all accesses hides: refused accesses, and a steady state that differs."""
        refused = self.counters.protection_faults + self.counters.unmapped_faults
        refusals = f"{refused:,} access{'es' * (refused > 1)} refused" if refused else ""
        return "; ".join(filter(None, (refusals, self._steady_remark())))

    def _steady_remark(self) -> str:
        """Describe the steady state; empty if the mean of all accesses stands for it."""
        skipped, steady_ns, doubt, *_ = steady_state(self._batches)
        if not self._batches or not self.accesses or math.isclose(steady_ns, self.emat_ns, rel_tol=MIN_CHANGE):
            return ""
        has_first_touches = not self.evictions and self._breakdown()["fault"] > 0
        if math.isnan(steady_ns):
            rest = show_number(self.emat_ns - self._breakdown()["fault"])
            return "no steady state reached" + (f", {rest} ns without first touches" if has_first_touches else "")
        omitted = ["first touches"] * has_first_touches + [f"a warm-up of {skipped:,} accesses"] * (skipped > 0)
        filling = f", but {'the TLB' if doubt == FILLING_TLB else 'memory'} is still filling" if doubt else ""
        caveat = ", which may be a phase of the program" if doubt == FIRST_PHASE else filling
        return f"steady {show_number(steady_ns)} ns without {' and '.join(omitted)}{caveat}"

    @property
    def accesses(self) -> int:
        """How many accesses there were."""
        return self.counters.accesses

    @property
    def page_faults(self) -> int:
        """All page faults, minor and major."""
        return self.counters.page_faults

    @property
    def minor_faults(self) -> int:
        """Page faults that needed no device."""
        return self.counters.minor_faults

    @property
    def major_faults(self) -> int:
        """Page faults that read from a device."""
        return self.counters.major_faults

    @property
    def evictions(self) -> int:
        """Pages that were evicted."""
        return self.counters.evictions

    @property
    def dirty_write_backs(self) -> int:
        """Evicted pages that were written back first."""
        return self.counters.dirty_write_backs

    @property
    def walk_references(self) -> int:
        """Page table entries that walks read."""
        return self.counters.walk_references

    @property
    def tlb_hit_rate(self) -> float:
        """The share of accesses that hit in a TLB of either level."""
        return self.counters.tlb_hit_rate

    @property
    def page_hit_rate(self) -> float:
        """The share of walks that found their page in memory: see :attr:`Counters.page_hit_rate`."""
        return self.counters.page_hit_rate

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each access, with the arrays that were asked for.

        Raises
        ------
        ParameterError
            If neither outcomes nor latencies were asked for.
        """
        columns: dict[str, Any] = {}
        if self.outcomes is not None:
            columns["outcome"] = np.asarray(OUTCOMES)[self.outcomes]
        if self.latencies_ns is not None:
            columns["latency_ns"] = self.latencies_ns
        if not columns:
            problem = "nothing was recorded for each access. Call replay() with outcomes=True or latencies=True"
            raise ParameterError("outcomes", False, "True", problem)
        return columns

    def __repr__(self) -> str:
        remark = self._remark()
        return (
            f"<Replay of {self.accesses:,} accesses: TLB hit rate {self.tlb_hit_rate:.4f}, "
            f"{self._faults_text()}, EMAT {show_number(self.emat_ns)} ns{'; ' if remark else ''}{remark}>"
        )

    def _repr_html_(self) -> str:
        return f"<p>{self.__repr__()[1:-1]}</p>{self.counters._repr_html_()}"


@dataclass(frozen=True, eq=False)
class Timetable(Savable):
    """The result of :meth:`Mmu.schedule`: how several processes shared a processor.

    Attributes
    ----------
    total_ns : float
        When the last process ended, in nanoseconds.
    busy_ns, idle_ns : float
        How long the processor worked (context switches included), and how long it waited for transfers, in nanoseconds.
    device_ns : float
        How long the device worked, in nanoseconds.
    switches : int
        How often the processor switched to another process.
    processes : dict of int to dict
        For each process ``cpu_ns``, ``blocked_ns``, ``finished_ns``, ``transfers``, ``accesses``, ``page_faults``,
        ``tlb_hit_rate`` and ``emat_ns``. Its EMAT includes its own transfers, but neither context switches nor the wait
        for the processor or for the transfers of others.
    turns : list of (process or None, begin, end, waiting)
        The processor's timeline from start to end, with times in nanoseconds.
    resolution_ns : float
        0 if ``turns`` has every time slice. If there were too many, each period of this length has one turn for each
        process, with its total time in that period. Their order within a period then means nothing.
    """

    total_ns: float
    busy_ns: float
    idle_ns: float
    device_ns: float
    switches: int
    processes: dict[int, dict[str, Any]]
    turns: list[tuple[int | None, float, float, bool]]
    resolution_ns: float = 0.0

    @classmethod
    def _from_data(cls, data: dict[str, Any], names: list[int]) -> Timetable:
        turns = [
            (None if it["job"] is None else names[it["job"]], it["begin_ns"], it["end_ns"], it["waiting"])
            for it in data["turns"]
        ]
        same = {name: value for name, value in data.items() if name not in ("jobs", "turns")}
        return cls(**same, processes=dict(zip(names, data["jobs"], strict=True)), turns=turns)

    def columns(self) -> dict[str, Any]:
        """Return the turns as columns for pandas or polars. Process -1 means that no process could run."""
        rows = self.turns
        return {
            "process": np.array([-1 if it[0] is None else it[0] for it in rows], np.int64),
            "begin_ns": np.array([it[1] for it in rows], np.float64),
            "end_ns": np.array([it[2] for it in rows], np.float64),
            "waiting": np.array([it[3] for it in rows], np.bool_),
        }

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot which process ran when: see :func:`distlab.plot.timetable`."""
        from .. import plot

        return plot.timetable(self, ax, **options)

    @property
    def utilisation(self) -> float:
        """The share of the time in which the processor worked; NaN if there was nothing to do."""
        return self.busy_ns / self.total_ns if self.total_ns else float("nan")

    def _repr_html_(self) -> str:
        head = ("process", "cpu (ns)", "blocked (ns)", "finished (ns)", "transfers", "TLB hit rate", "EMAT (ns)")
        digits = {"cpu_ns": 10, "blocked_ns": 10, "finished_ns": 10, "transfers": 10, "tlb_hit_rate": 4, "emat_ns": 6}
        rows = [
            (process, *(show_number(stats[name], digits[name]) if name in stats else "unknown" for name in digits))
            for process, stats in self.processes.items()
        ]
        return f"<p>{self.__repr__()[1:-1]}</p>" + table(head, rows, row_names=True)

    def __repr__(self) -> str:
        return (
            f"<Timetable of {len(self.processes)} processes: {show_number(self.total_ns)} ns, "
            f"processor {self.utilisation:.1%} busy, {self.switches} switches>"
        )


def emat_terms(count: Counters, times: dict[str, Any], names: Sequence[str] = _MEASURED_TERMS) -> dict[str, float]:
    """Return the arguments of :func:`emat` that the counters of a replay give: see :meth:`Mmu.emat_terms`."""
    terms = dict(zip(names, _core.emat_measured(count.as_dict(), times, names), strict=True))
    if terms.keys() >= {"write_back", "S"} and _looks_like_a_time(np.array(terms["write_back"]), terms["S"]):
        terms["write_back_time"] = terms.pop("write_back") * terms["S"]  # emat would refuse the multiple
    return terms
