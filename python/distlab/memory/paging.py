"""Page replacement (cache eviction) policies, simulated on reference strings.

>>> from distlab.memory import paging
>>> belady = [1, 2, 3, 4, 1, 2, 5, 1, 2, 3, 4, 5]
>>> [paging.simulate(belady, frames=frames, policy="fifo").faults for frames in (3, 4)]
[9, 10]
"""

from __future__ import annotations

import html
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from functools import cached_property
from typing import TYPE_CHECKING, Any, TypeAlias, overload

import numpy as np
from numpy.typing import ArrayLike, NDArray

from .. import _core
from .._compat._saved import Savable
from .._support._printable import printable
from .._support._rules import Rules, harmless
from .._support._tables import explanation, table
from ..errors import ParameterError
from ..errors.guesses import suggests_options
from . import _arguments as arguments
from . import _given_frames, _paging_runs, _policies
from ._arguments import counted
from ._custom_policies import Policy
from ._pages_or_addresses import refuse_reference_bits, warn_of_addresses, warn_of_pages
from ._paging_room import require_tables
from ._policies import POLICIES
from ._question_text import References, read_references

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ..traffic.trace import RequestTrace as RecordedRequests
    from .traces import MemoryTrace, RequestTrace

    _Refs: TypeAlias = ArrayLike | MemoryTrace | RequestTrace | RecordedRequests | Sequence[str]

__all__ = [
    "OUTCOMES",
    "POLICIES",
    "Comparison",
    "Curve",
    "Series",
    "Simulation",
    "Step",
    "compare",
    "miss_ratio_curve",
    "simulate",
    "stack_distances",
]

OUTCOMES = ("hit", "filled", "replaced", "wrote back")
"""The possible outcomes of a reference. :attr:`Simulation.outcomes` holds indices into them."""

_Pages: TypeAlias = NDArray[np.uint64]

_MAX_HTML_SIZE = 60
_MAX_STEP_CELLS = 100_000
_NO_OUTCOMES = "the outcome of each reference was not recorded. Call simulate() with outcomes=True"


class _Equal(Savable):
    """Base class of results that are equal if all their fields are. Arrays are compared by content."""

    def __eq__(self, other: object) -> bool:
        if type(self) is not type(other):
            return NotImplemented
        pairs = ((getattr(self, it.name), getattr(other, it.name)) for it in fields(self) if it.compare)  # type: ignore[arg-type]
        return all(np.array_equal(a, b) if isinstance(a, np.ndarray) else bool(a == b) for a, b in pairs)

    __hash__ = None  # type: ignore[assignment]


@dataclass(frozen=True)
class Step(Savable):
    """One reference: its outcome, and the frames after it.

    Attributes
    ----------
    page : int or str
        The page that was referenced. The letters of a typed reference string stay letters, in all attributes.
    outcome : str
        ``"hit"``; ``"filled"`` (a page fault that used a free frame); ``"replaced"`` (a page fault that evicted
        ``victim``); or ``"wrote back"`` (the same, and the victim was written back first).
    victim : int or None
        The page that was evicted.
    frames : tuple of (int or None)
        The page in each frame; None: free.
    """

    page: Any
    outcome: str
    victim: Any
    frames: tuple[Any, ...]


@dataclass(frozen=True, repr=False, eq=False)
class Simulation(_Equal):
    """The result of :func:`simulate` for one number of frames.

    Attributes
    ----------
    policy : str
        The name of the policy, or of its class.
    frames : int
    hits, faults : int
        References whose page was in a frame, and those whose page was not.
    evictions : int
        Faults that evicted another page.
    write_backs : int
        Evictions of pages that had been written to, and so were written back; and write-backs that your own policy
        asked for.
    outcomes : ndarray of uint8, or None
        The outcome of each reference, as an index into ``distlab.memory.paging.OUTCOMES``; None unless asked for.
    victims : ndarray of uint64, or None
        The page that each reference evicted; valid only where the outcome says that it evicted one.
    """

    policy: str
    frames: int
    hits: int
    faults: int
    evictions: int
    write_backs: int
    outcomes: NDArray[np.uint8] | None = None
    victims: _Pages | None = None
    _pages: _Pages = field(default_factory=lambda: np.empty(0, np.uint64), compare=False)
    _page_bits: int = 0
    _names: tuple[str, ...] = field(default=(), compare=False)  # of the pages by number, if they were given as keys
    _is_typed: bool = field(default=False, compare=False)
    _initial: tuple[tuple[int, int], ...] = ()  # each page that is in memory at the start, and its frame
    _premise: str = field(default="", compare=False)  # the order and the bits of those pages, in words
    _cleaned: int = 0  # the write-backs whose page stayed in memory

    def __len__(self) -> int:
        return self.hits + self.faults

    @property
    def miss_ratio(self) -> float:
        """The share of references that are page faults; nan if there are no references."""
        return self.faults / len(self) if len(self) else float("nan")

    def _asdict(self) -> dict[str, Any]:
        """Return the figures for a row of a sweep."""
        return {name: getattr(self, name) for name in ("faults", "miss_ratio", "hits", "evictions", "write_backs")}

    @property
    def clean_drops(self) -> int:
        """Evictions of pages that had not been written to, and so need no write-back."""
        return self.evictions - (self.write_backs - self._cleaned)

    @cached_property
    def pages(self) -> int:
        """The number of distinct pages."""
        require_tables(self._pages, self._page_bits)
        return _core.paging_distinct(self._pages, self._page_bits)

    @property
    def compulsory(self) -> int:
        """Compulsory (cold) misses: first references to a page, which fault with any policy and number of frames."""
        if not self._initial:
            return self.pages
        return len(set((self._pages >> np.uint64(self._page_bits)).tolist()) - dict(self._initial).keys())

    def steps(self) -> list[Step]:
        """Return each reference with the frames after it, as textbooks show it.

        Raises
        ------
        ParameterError
            If the outcomes were not recorded, or the result would have more than 100,000 entries.
        """
        return self._steps(self._names if self._is_typed else ())

    def _steps(self, names: Sequence[str]) -> list[Step]:
        if self.outcomes is None or self.victims is None:
            raise ParameterError("outcomes", False, "True", _NO_OUTCOMES)
        if len(self) * self.frames > _MAX_STEP_CELLS:
            raise ParameterError("refs", len(self), "at most 100,000 for references times frames, to list the steps")
        frames: list[int | str | None] = [None] * self.frames
        where = dict(self._initial)
        for page, frame in self._initial:
            frames[frame] = names[page] if names else page
        found = []
        pages = (self._pages >> np.uint64(self._page_bits)).tolist()
        for page, code, victim in zip(pages, self.outcomes.tolist(), self.victims.tolist(), strict=True):
            name = names[page] if names else page
            evicted = frames[where[victim]] if code > 1 else None
            if code:
                at = where.pop(victim) if code > 1 else frames.index(None)
                frames[at], where[page] = name, at
            found.append(Step(name, OUTCOMES[code], evicted, tuple(frames)))
        return found

    def explain(self) -> str:
        """Return :meth:`steps` as a table, in which F is a page fault and W a write-back.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.paging.simulate("A B A C", frames=2, policy="LRU").explain()
        reference  A  B  A  C
        frame 0    A  A  A  A
        frame 1       B  B  C
        fault      F  F     F
        lru: 3 faults in 4 references
        """
        return explanation(
            self._premise,
            self._rows(),
            f"{self.policy}: {counted(self.faults, 'fault')} in {counted(len(self), 'reference')}",
        )

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each reference.

        ``victim`` is valid only where a page was evicted. Letters and keys are numbered from 0 as they first appear.

        Raises
        ------
        ParameterError
            If the outcomes were not recorded.
        """
        if self.outcomes is None or self.victims is None:
            raise ParameterError("outcomes", False, "True", _NO_OUTCOMES)
        pages = self._pages >> np.uint64(self._page_bits)
        return {"page": pages, "outcome": np.asarray(OUTCOMES)[self.outcomes], "victim": self.victims}

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the page faults over the run: see :func:`distlab.plot.page_faults`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.paging.simulate([1, 2, 1, 3, 2], frames=2).plot().get_ylabel()
        'page faults so far'
        """
        from .. import plot

        return plot.page_faults(self, ax, **options)

    def __repr__(self) -> str:
        counts = f"{counted(self.faults, 'fault')} in {counted(len(self), 'reference')} ({self.miss_ratio:.2%})"
        return f"<{self.policy}, {counted(self.frames, 'frame')}: {counts}, {counted(self.evictions, 'eviction')}>"

    def __str__(self) -> str:
        return str(self.explain()) if self._is_typed and self._has_small_table() else repr(self)

    def _repr_html_(self) -> str:
        if not self._has_small_table():
            return f"<p>{html.escape(repr(self))}</p>"
        return table((), self._rows(), repr(self), row_names=True)

    def _has_small_table(self) -> bool:
        return self.outcomes is not None and max(len(self), self.frames) <= _MAX_HTML_SIZE

    def _rows(self) -> list[tuple[str, ...]]:
        names = [printable(name) for name in self._names]
        steps = self._steps(names)
        marks = {"hit": "", "filled": "F", "replaced": "F", "wrote back": "F, W"}
        rows = [("reference", [str(it.page) for it in steps])]
        for frame in range(self.frames):
            rows.append((f"frame {frame}", ["" if it.frames[frame] is None else str(it.frames[frame]) for it in steps]))
        rows.append(("fault", [marks[it.outcome] for it in steps]))
        if self._initial:
            rows.append(("evicted", ["" if step.victim is None else str(step.victim) for step in steps]))
            start = {f"frame {frame}": names[page] if names else str(page) for page, frame in self._initial}
            start["reference"] = "start"
            rows = [(name, [start.get(name, ""), *cells]) for name, cells in rows]
        return [(name, *cells) for name, cells in rows]


@dataclass(frozen=True, repr=False, eq=False)
class Series(_Equal):
    """The result of :func:`simulate` for several numbers of frames.

    Attributes
    ----------
    policy : str
    frames : ndarray of int64
    hits, faults, evictions, write_backs : ndarray of uint64
        As in :class:`Simulation`, for each number of frames.
    """

    policy: str
    frames: NDArray[np.int64]
    hits: NDArray[np.uint64]
    faults: NDArray[np.uint64]
    evictions: NDArray[np.uint64]
    write_backs: NDArray[np.uint64]
    _is_typed: bool = field(default=False, compare=False)

    @property
    def miss_ratio(self) -> NDArray[np.float64]:
        """The share of references that are page faults; nan if there are no references."""
        return _ratio(self.faults, self.hits + self.faults)

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each number of frames."""
        names = ("frames", "hits", "faults", "evictions", "write_backs", "miss_ratio")
        return {name: getattr(self, name) for name in names}

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the miss ratio against the number of frames: see :func:`distlab.plot.miss_ratio_curves`."""
        from .. import plot

        return plot.miss_ratio_curves({self.policy: (self.frames, self.miss_ratio)}, ax, **options)

    def explain(self) -> str:
        """Return the page faults as a table, with a row for each number of frames."""
        return explanation([("frames", self.policy), *zip(self.frames, self.faults, strict=True)])

    def __str__(self) -> str:
        return str(self.explain()) if self._is_typed else repr(self)

    def __repr__(self) -> str:
        sizes = f"{self.frames.min():,} to {self.frames.max():,} frames"
        return f"<{self.policy}, {sizes}: {self.faults.max():,} to {self.faults.min():,} faults>"


@overload
def simulate(
    refs: _Refs,
    frames: int,
    policy: Policy = "lru",
    *,
    kinds: ArrayLike | None = None,
    page_bits: int = 0,
    outcomes: bool | None = None,
    policy_options: Mapping[str, Any] | None = None,
    seed: int = 0,
    initial: str | Sequence[int | str | None] | None = None,
) -> Simulation: ...
@overload
def simulate(
    refs: _Refs,
    frames: Sequence[int] | NDArray[np.integer[Any]],
    policy: Policy = "lru",
    *,
    kinds: ArrayLike | None = None,
    page_bits: int = 0,
    outcomes: bool | None = None,
    policy_options: Mapping[str, Any] | None = None,
    seed: int = 0,
    initial: str | Sequence[int | str | None] | None = None,
) -> Series: ...
@suggests_options
@Rules(seed=harmless('without policy="random", or a class that takes a seed')).document
def simulate(
    refs: _Refs,
    frames: int | Sequence[int] | NDArray[np.integer[Any]],
    policy: Policy = "lru",
    *,
    kinds: ArrayLike | None = None,
    page_bits: int = 0,
    outcomes: bool | None = None,
    policy_options: Mapping[str, Any] | None = None,
    seed: int = 0,
    initial: str | Sequence[int | str | None] | None = None,
) -> Simulation | Series:
    """Replay a reference string with a page replacement policy. By default all frames start empty.

    Parameters
    ----------
    refs : array_like of int, str, or a trace
        Page numbers of up to 64 bits; or addresses, with ``page_bits``. A :class:`distlab.memory.MemoryTrace` also
        gives the kinds; in a :class:`distlab.memory.RequestTrace`, each object is a page. So is each key of a
        :class:`distlab.RequestTrace` or of a list of strings: keys are numbered from 0 as they first appear, and all
        requests but reads and scans write. Numbers that do not seem to fit ``page_bits`` give a warning.

        Text has numbers or letters: ``"7, 0, 1"`` or ``"A B C"``. Without separators, as in ``"0172"``, each character
        is a page; such text must be on one line. A column of numbers needs commas if one has more than three digits.
        ``7w`` and ``A(w)`` write. For up to 60 references, the result then prints its steps.
    frames : int, or sequence of int
        The number of frames. Several numbers are simulated in parallel.
    policy : str, class or object
        The page replacement policy, which chooses the page to evict: your own (see the notes), or a name in any case:

        - ``"fifo"``: the page that was loaded first; ``"lru"``: the least recently used page; ``"mru"``: the most
          recently used page; ``"lifo"``: the page that was loaded last;
        - ``"clock"`` or ``"second-chance"``: the page that was loaded first, but pages that were used since the clock
          hand last passed them are spared once. Option ``insert_referenced``: True (default) sets the reference bit of
          a page when it is loaded, as in textbooks; False does not, as in libCacheSim;
        - ``"enhanced-second-chance"``, ``"modified-clock"`` or ``"enhanced-clock"``: the same with a dirty bit. The
          hand first looks for a page that was neither used nor written to, and changes nothing; then for one that was
          only written to, and clears the reference bits that it passes; then it starts again (Silberschatz et al.,
          Stallings). Option ``tick``: clear all reference bits after every so many references (never by default);
        - ``"nru"`` or ``"not-recently-used"``: a page that was not used since the last clock interrupt, if possible one
          that was not written to; among equals, the one loaded first (Tanenbaum chooses at random). Option ``tick``:
          how many references there are between clock interrupts, which clear all reference bits (100);
        - ``"aging"``: the page with the smallest counter; among equals, the one loaded first. A clock interrupt shifts
          all counters to the right, and moves the reference bits into their highest bits (Tanenbaum); until then a
          reference bit counts more than any counter. Options ``tick`` (1) and ``counter_bits`` (8);
        - ``"lfu"``: the page used least often since it was loaded; among equals, the one that reached its count first.
          A typed question warns if the rules of other textbooks give another count;
        - ``"random"``: a random page, by ``seed``;
        - ``"opt"``, ``"optimal"`` or ``"min"``: the page whose next use is furthest in the future (Belady 1966);
        - ``"arc"`` (Megiddo and Modha 2003);
        - ``"2q"`` (Johnson and Shasha 1994), with the options ``in_ratio`` (0.25) and ``out_ratio`` (0.5);
        - ``"s3-fifo"`` (Yang et al. 2023), with ``small_ratio`` (0.1), ``ghost_ratio`` (0.9), ``move_to_main`` (2) and
          ``fill_main``: with True (default), new pages for which the small queue has no room go to the main queue until
          the first eviction, as in libCacheSim since December 2024; with False they stay in the small queue, as in the
          paper;
        - ``"sieve"`` (Zhang et al. 2024).
    kinds : array_like, optional
        The kind of each reference: 0 or ``"read"``, 1 or ``"write"``, 2 or ``"fetch"``; or booleans that are True for
        writes. None: all are reads. Pages that were written to are written back when evicted; some policies avoid
        evicting them.
    page_bits : int
        How many low bits of ``refs`` to drop: 12 for addresses with pages of 4 KiB. A trace that was read from page
        numbers needs none.
    outcomes : bool, optional
        Whether to record the outcome of each reference; by default for at most 10,000 references. Never recorded for
        several numbers of frames.
    policy_options : mapping, optional
        The options of the policy, by name, as above; or the keyword arguments of your class.
    seed : int
        The seed of ``"random"``.
    initial : str or sequence, optional
        The pages in memory at the start, from frame 0 on and oldest first, as in ``"3 1w 2"``; None or ``-`` is free.
        Or a table with the heading ``page``, and any of ``frame``, the times ``loaded`` and ``last used``, and the bits
        ``R`` and ``M``. The clock hand starts at the oldest page, and moves in load order. A warning names what the
        policy needs but is not given. Each page counts as used once: the counters of aging are 0, and ARC, 2Q and
        S3-FIFO hold the pages as after one reference to each, with empty ghost queues.

    Returns
    -------
    Simulation, or Series
        A :class:`Series` if ``frames`` is a sequence.

    Raises
    ------
    ParameterError
        If there are no frames, a policy or option is unknown, a page is negative, or ``kinds`` has another length.
    ParameterTypeError
        If references are neither integers nor keys.

    Notes
    -----
    Your own policy is a class with these methods, of which only the first is required:

    - ``victim(self, frames)`` returns the page to evict, when no frame is free. ``frames`` is the sequence of the pages
      in memory, where a new page takes the place of its victim. ``frames.time`` is the number of earlier references,
      and ``frames.incoming`` the page that needs a frame. ``frames.write_back(page)`` cleans a page that stays;
    - ``loaded(self, page)`` is called after each page fault, and ``used(self, page)`` after each hit;
    - ``removed(self, page)`` is called for a page that leaves without being a victim: an :class:`distlab.memory.Mmu`
      unmaps it, or invalidates its TLB entry. There, a class that has ``loaded`` needs it.

    A page has its ``number`` and ``process``, the bits ``referenced`` (which you may clear) and ``dirty``, the times
    ``loaded_at`` and ``used_at``, and its ``uses`` since it was loaded. It can be a key of a dict, and is the same
    object if it returns after an eviction. ``initial`` pages are loaded at negative times; if they were last used in
    another order, each is then used once more.

    Each run creates an object of the class, and passes ``frames`` (their number) and ``seed`` if the constructor has
    such parameters. A function is called in the same way, and an object is copied. Their exceptions are passed on.

    O(1) for each reference with most policies; O(log64 references) for ``"opt"``, and at most O(log frames) for
    policies with clock interrupts or a dirty bit. The numbers of misses equal those of libCacheSim 0.3.5 for FIFO, LRU,
    MRU, CLOCK (with ``insert_referenced=False``), LFU, OPT, ARC, 2Q, S3-FIFO and SIEVE. The exception is very small
    caches, where libCacheSim's S3-FIFO and 2Q have an empty small queue and admit nothing.

    Examples
    --------
    >>> from distlab.memory import paging
    >>> found = paging.simulate([0, 2, 1], frames=2, kinds=["write", "read", "read"])
    >>> found.faults, found.write_backs
    (3, 1)
    >>> found.steps()[-1]
    Step(page=1, outcome='wrote back', victim=0, frames=(1, 2))

    A policy of your own, which evicts clean pages first:

    >>> class CleanFirst:
    ...     def victim(self, frames):
    ...         return min(frames, key=lambda page: (page.dirty, page.used_at))
    >>> paging.simulate("0w 2 1", frames=2, policy=CleanFirst).steps()[-1]
    Step(page=1, outcome='replaced', victim=2, frames=(0, 1))
    """
    source = _read(refs, page_bits)
    pages, bits = _references(source, page_bits)
    written = _writes(source, kinds, len(pages))
    [run] = _paging_runs.runs_of([_policies.policy(policy)], policy_options, seed)
    if run.policy == "aging":
        refuse_reference_bits(refs)
    start = _given_frames.read(initial, refs, source, [run.policy])
    record = None if outcomes is None else arguments.flag(outcomes, "outcomes")
    if isinstance(frames, Sequence | np.ndarray) and not isinstance(frames, str | bytes) and np.ndim(frames) > 0:
        if record:
            raise ParameterError("outcomes", outcomes, "False for several numbers of frames")
        sizes = _sizes(frames)
        totals = _paging_runs.totals((pages, bits, written), [run], sizes.tolist(), start)[:, 0]
        return Series(str(run.policy), sizes, totals[0], totals[1], totals[2], totals[3], isinstance(refs, str))
    count = _frames(frames)
    details = len(pages) <= 10_000 if record is None else record
    (hits, faults, evictions, write_backs, columns), cleaned = run.simulate(
        (pages, bits, written), count, start, details=details
    )
    if run.policy == "lfu" and isinstance(refs, str) and len(pages) <= 60 and not start.pages:
        _given_frames.warn_of_other_lfu_rules((pages >> np.uint64(bits)).tolist(), count, faults)
    codes, victims = columns if columns is not None else (None, None)
    keys = source.pages if isinstance(source, References) else source
    has_names = details and isinstance(keys, list | tuple) and keys and isinstance(keys[0], str)
    names = start.names or (tuple(map(str, dict.fromkeys(keys))) if has_names else ())
    placed = tuple(zip(start.pages, start.frames, strict=True))
    can_explain = details and len(pages) * count <= _MAX_STEP_CELLS
    shown = names, isinstance(refs, str) or bool(placed), placed, start.describe(run.policy) if can_explain else ""
    counts = hits, faults, evictions, write_backs
    return Simulation(str(run.policy), count, *counts, codes, victims, pages, bits, *shown, cleaned)


@dataclass(frozen=True, repr=False, eq=False)
class Comparison(_Equal):
    """The result of :func:`compare`: the page faults of several policies and numbers of frames.

    Attributes
    ----------
    policies : tuple of str
        Their names or labels.
    frames : ndarray of int64
    faults, evictions, write_backs : ndarray of uint64, shape (policies, frames)
    references : int
        How many references there were.
    """

    policies: tuple[str, ...]
    frames: NDArray[np.int64]
    faults: NDArray[np.uint64]
    references: int
    evictions: NDArray[np.uint64]
    write_backs: NDArray[np.uint64]
    _is_typed: bool = field(default=False, compare=False)

    @property
    def miss_ratio(self) -> NDArray[np.float64]:
        """The share of references that are page faults, in the shape of ``faults``; nan if there are no references."""
        return _ratio(self.faults, self.references)

    def __getitem__(self, policy: str) -> NDArray[np.uint64]:
        name = policy if policy in self.policies else _policies.canonical(str(policy))
        if name not in self.policies:
            raise ParameterError("policy", policy, f"one of {', '.join(self.policies)}")
        return np.asarray(self.faults[self.policies.index(name)], np.uint64)

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each policy and number of frames."""
        policies, frames = len(self.policies), len(self.frames)
        return {
            "policy": np.repeat(np.asarray(self.policies), frames),
            "frames": np.tile(self.frames, policies),
            "faults": self.faults.ravel(),
            "evictions": self.evictions.ravel(),
            "write_backs": self.write_backs.ravel(),
            "miss_ratio": self.miss_ratio.ravel(),
        }

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot a miss ratio curve for each policy: see :func:`distlab.plot.miss_ratio_curves`."""
        from .. import plot

        return plot.miss_ratio_curves(self, ax, **options)

    def explain(self) -> str:
        """Return the page faults as a table, with a row for each number of frames."""
        return explanation([("frames", *self.policies), *zip(self.frames, *self.faults, strict=True)])

    def __str__(self) -> str:
        return str(self.explain()) if self._is_typed else repr(self)

    def __repr__(self) -> str:
        sizes = f"{self.frames.min():,} to {self.frames.max():,} frames"
        return f"<Comparison of {', '.join(self.policies)} with {sizes}, {self.references:,} references>"


@suggests_options
@Rules(seed=harmless('without the policy "random", or a class that takes a seed')).document
def compare(
    refs: _Refs,
    frames: int | Sequence[int] | NDArray[np.integer[Any]],
    policies: Sequence[Policy] | Mapping[str, Policy | Mapping[str, Any]] = POLICIES,
    *,
    kinds: ArrayLike | None = None,
    page_bits: int = 0,
    policy_options: Mapping[str, Any] | None = None,
    seed: int = 0,
    initial: str | Sequence[int | str | None] | None = None,
) -> Comparison:
    """Count the page faults of several policies with several numbers of frames, in parallel.

    Parameters
    ----------
    refs, kinds, page_bits, policy_options, seed, initial
        As for :func:`simulate`. An option applies to all policies that have it.
    frames : int, or sequence of int
        The numbers of frames to try.
    policies : sequence or mapping
        The policies to try, each as for :func:`simulate`; by default all but ``"lifo"``. A mapping gives them labels.
        Its values may also be mappings with a ``policy`` and its own ``policy_options`` or ``seed``. Policies written
        in Python run one after another.

    Returns
    -------
    Comparison

    Examples
    --------
    >>> from distlab.memory import paging
    >>> belady = [1, 2, 3, 4, 1, 2, 5, 1, 2, 3, 4, 5]
    >>> paging.compare(belady, frames=[3, 4], policies=["fifo", "lru", "opt"]).faults.tolist()
    [[9, 10], [10, 8], [7, 6]]
    >>> unreferenced = {"policy": "clock", "policy_options": {"insert_referenced": False}}
    >>> paging.compare(belady, frames=4, policies={"textbook": "clock", "libCacheSim": unreferenced}).explain()
    frames  textbook  libCacheSim
    4       10        8
    """
    source = _read(refs, page_bits)
    pages, bits = _references(source, page_bits)
    written = _writes(source, kinds, len(pages))
    sizes = _sizes([frames] if isinstance(frames, int | np.integer) else frames)
    labels, runs = _paging_runs.labelled_runs(policies, policy_options, seed)
    start = _given_frames.read(initial, refs, source, [run.policy for run in runs])
    _, faults, evictions, write_backs = _paging_runs.totals((pages, bits, written), runs, sizes.tolist(), start)
    return Comparison(tuple(labels), sizes, faults, len(pages), evictions, write_backs, isinstance(refs, str))


@dataclass(frozen=True, repr=False, eq=False)
class Curve(_Equal):
    """The page faults of LRU for every number of frames: the result of :func:`miss_ratio_curve`.

    Attributes
    ----------
    frames : ndarray of int64
        1, 2, ... up to the number of different pages; more frames change nothing.
    faults : ndarray of uint64
        How many references fault with that many frames.
    references : int
        How many references there were.
    """

    frames: NDArray[np.int64]
    faults: NDArray[np.uint64]
    references: int

    @property
    def miss_ratio(self) -> NDArray[np.float64]:
        """The share of references that fault."""
        return _ratio(self.faults, self.references)

    @property
    def pages(self) -> int:
        """The number of distinct pages."""
        return len(self.frames)

    def misses(self, frames: ArrayLike) -> Any:
        """Return how many references fault with this many frames; with 0 frames, all do."""
        allowed = "a number of frames of at least 0, or a sequence of them"
        faults_from_zero = np.concatenate([np.asarray([self.references], np.uint64), self.faults])
        if isinstance(frames, int | np.integer):
            return int(faults_from_zero[min(arguments.whole(frames, "frames", allowed, most=2**63 - 1), self.pages)])
        sizes = arguments.row(frames, "frames", allowed)
        return faults_from_zero[np.minimum(sizes, self.pages).astype(np.int64)]

    def frames_for(self, miss_ratio: float) -> int | None:
        """Return the smallest number of frames with at most this miss ratio; None if no number is enough."""
        share = arguments.real(miss_ratio, "miss_ratio", "a share from 0 to 1", most=1)
        enough = np.flatnonzero(self.miss_ratio <= share)
        return int(self.frames[enough[0]]) if len(enough) else None

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each number of frames."""
        return {"frames": self.frames, "faults": self.faults, "miss_ratio": self.miss_ratio}

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the miss ratio against the number of frames: see :func:`distlab.plot.miss_ratio_curves`."""
        from .. import plot

        return plot.miss_ratio_curves(self, ax, **options)

    def __repr__(self) -> str:
        return f"<LRU's miss ratio curve of {self.references:,} references to {self.pages:,} pages>"


@suggests_options
def miss_ratio_curve(refs: _Refs, *, page_bits: int = 0) -> Curve:
    """Count the page faults of LRU for every number of frames, exactly and in one pass.

    Parameters
    ----------
    refs, page_bits
        As for :func:`simulate`.

    Returns
    -------
    Curve

    Notes
    -----
    LRU is a stack algorithm: a reference that hits with some number of frames also hits with more (Mattson et al.
    1970). Stack distances are computed as by Olken 1981. At most O(log pages) for each reference, and much less for
    pages that are used again soon.

    Examples
    --------
    >>> from distlab.memory import paging
    >>> curve = paging.miss_ratio_curve([1, 2, 3, 4, 1, 2, 5, 1, 2, 3, 4, 5])
    >>> curve.faults.tolist()
    [12, 12, 10, 8, 5]
    >>> curve.misses(3), curve.frames_for(0.7)
    (10, 4)
    """
    pages, bits = _references(refs, page_bits)
    require_tables(pages, bits)
    faults = _core.paging_misses(pages, bits)
    return Curve(np.arange(1, len(faults) + 1, dtype=np.int64), faults, len(pages))


def stack_distances(refs: _Refs, *, page_bits: int = 0) -> NDArray[np.uint32]:
    """Return the LRU stack distance of each reference.

    The stack distance is the number of distinct pages used since the previous reference to the same page, including
    that page.

    Parameters
    ----------
    refs, page_bits
        As for :func:`simulate`.

    Returns
    -------
    ndarray of uint32
        The smallest number of frames with which the reference hits under LRU; 0 for the first reference to a page,
        which never hits.

    Examples
    --------
    >>> from distlab.memory import paging
    >>> paging.stack_distances([7, 8, 8, 7]).tolist()
    [0, 0, 1, 2]
    """
    pages, bits = _references(refs, page_bits)
    require_tables(pages, bits, columns=1)
    return _core.paging_distances(pages, bits)


def _ratio(faults: NDArray[np.uint64], references: Any) -> NDArray[np.float64]:
    """Return ``faults / references``, with nan where there are no references."""
    ratio = np.full(faults.shape, np.nan)
    np.divide(faults, references, out=ratio, where=np.greater(references, 0))
    return ratio


def _read(refs: Any, page_bits: Any) -> Any:
    """Read a reference string that is text, and return any other as it is."""
    return read_references(refs, are_addresses=bool(page_bits)) if isinstance(refs, str) else refs


def _references(refs: Any, page_bits: Any) -> tuple[_Pages, int]:
    """Validate a reference string, and return it with the number of offset bits to drop from each element."""
    bits = arguments.whole(page_bits, "page_bits", "a number of bits from 0 to 63", most=63)
    if isinstance(refs := _read(refs, bits), References):
        refs = refs.pages
    if hasattr(refs, "addresses") and not bits:
        if (read_bits := getattr(refs, "_page_bits", None)) is not None:  # the file had page numbers
            return refs.pages(read_bits), 0
        raise ParameterError("page_bits", page_bits, "from 1 to 63 bits, such as 12, because a trace holds addresses")
    if (keys := _numbered_keys(refs)) is not None:
        if bits:
            raise ParameterError("page_bits", page_bits, "0, because keys are not addresses")
        return keys, 0
    column = getattr(refs, "addresses", getattr(refs, "objects", refs))
    pages = arguments.integers(column, "refs", np.uint64, "a sequence of integers from 0 to 2^64 - 1")
    if bits:
        warn_of_pages(refs, pages, bits, "refs")
    elif column is refs:
        warn_of_addresses(pages)
    return pages, bits


def _is_request_log(refs: Any) -> bool:
    """Return whether this is a :class:`distlab.RequestTrace`, without importing the simulator."""
    return hasattr(refs, "costs") and hasattr(refs, "keys")


def _numbered_keys(refs: Any) -> _Pages | None:
    """Return the numbers of text keys, in the order in which they first appear; None for other references."""
    keys = refs
    if _is_request_log(refs):
        keys = refs.keys
        if keys is None:
            raise ParameterError("refs", refs, "a request trace with keys")
    elif (
        (not isinstance(keys, list | tuple) and len(getattr(keys, "shape", ())) != 1)
        or not len(keys)
        or not all(isinstance(key, str) for key in keys)
    ):
        return None
    numbers: dict[str, int] = {}
    return np.fromiter((numbers.setdefault(key, len(numbers)) for key in keys), np.uint64, len(keys))


def _writes(refs: Any, kinds: ArrayLike | None, references: int) -> NDArray[np.bool_] | None:
    if isinstance(refs, References) and refs.writes is not None:
        if kinds is not None:
            raise ParameterError("kinds", kinds, "None, because the text marks the writes")
        kinds = refs.writes
    elif kinds is None and _is_request_log(refs):
        kinds = None if refs.kinds is None else [kind not in ("read", "scan") for kind in refs.kinds]
    elif kinds is None:
        kinds = getattr(refs, "kinds", None)
    codes = arguments.kinds(kinds, references, of="references")
    return None if codes is None else np.equal(codes, arguments.KINDS.index("write"))


def _sizes(frames: Any) -> NDArray[np.int64]:
    found = arguments.row(frames, "frames", "numbers of frames from 1 to 2^63 - 1")
    if not found.size:
        raise ParameterError("frames", frames, "at least one number of frames")
    return np.asarray([_frames(it) for it in found.tolist()], np.int64)


def _frames(value: Any) -> int:
    return arguments.whole(value, "frames", "a number of frames from 1 to 2^63 - 1", least=1, most=2**63 - 1)
