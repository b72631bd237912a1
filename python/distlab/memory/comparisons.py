"""Compare TLBs, or page tables, of different shapes on the same trace."""

from __future__ import annotations

import html
import inspect
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Self

import numpy as np
from numpy.typing import ArrayLike, NDArray

from .. import _core
from .._compat._saved import Savable
from .._support import _deferred
from .._support._caveats import reported
from .._support._room import range_fits
from .._support._rules import Rule, Rules
from .._support._steady_state import MIN_CHANGE
from .._support._tables import table
from ..errors import ParameterError, ParameterTypeError, VacuousWarning, warn
from ..errors.guesses import suggests_options
from . import _arguments as arguments
from ._batches import (
    FILLING_MEMORY,
    batch_count,
    is_memory_filling,
    replay_in_batches,
    steady_caveats,
    steady_state,
    tlb_entries,
)
from ._pages_or_addresses import typed_addresses, warn_of_pages
from .geometry import Geometry
from .mmu import Mmu, configuration, fault_error
from .replayed import Counters, summarize_batch
from .tlb import TLB_POLICIES, Tlb, TlbHierarchy

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["GeometryComparison", "TlbComparison", "compare_geometries", "compare_tlbs"]

_MAX_MACHINES = 4096
_MEASURED = ("tlb_miss_ratio", "emat_ns", "page_faults", "walks", "walk_references", "evictions", "table_bytes")


@dataclass(frozen=True, eq=False, repr=False)
class _Comparison(Savable):
    """The results of several machines on one trace. Each array is indexed by the two parameters that were varied."""

    tlb_miss_ratio: NDArray[np.float64]
    emat_ns: NDArray[np.float64]
    page_faults: NDArray[np.uint64]
    walks: NDArray[np.uint64]
    walk_references: NDArray[np.uint64]
    evictions: NDArray[np.uint64]
    table_bytes: NDArray[np.uint64]
    accesses: int

    # Set by _of. Not a field, so that the constructor and dataclasses.fields omit it.
    _steady_ns: ClassVar[NDArray[np.float64] | None] = None
    _doubt: ClassVar[str] = ""

    @classmethod
    def _of(cls, steady_ns: NDArray[np.float64], doubt: str, **fields: Any) -> Self:
        comparison = cls(**fields)
        object.__setattr__(comparison, "_steady_ns", steady_ns)
        object.__setattr__(comparison, "_doubt", doubt)
        return comparison

    @property
    def steady_emat_ns(self) -> NDArray[np.float64]:
        """The mean access times without the page faults of first touches, in nanoseconds.

        NaN, with a warning, for a machine that evicted pages. :attr:`Replay.steady_emat_ns` covers those, and the
        warm-up of TLBs. There is an :class:`distlab.AssumptionWarning` if a limited memory was still filling at the
        end, or if the filling of a TLB takes over 5 % of a machine's time.
        """
        reported(None, steady_caveats(self._doubt))
        steady_ns = self._without_first_touches()
        if np.isnan(steady_ns[self.evictions > 0]).any():
            warn(
                VacuousWarning,
                "no steady time",
                "the steady EMAT is nan for machines that evicted pages; use Mmu.replay for those",
            )
        return steady_ns

    def _without_first_touches(self) -> NDArray[np.float64]:
        return np.full(self.emat_ns.shape, np.nan) if self._steady_ns is None else self._steady_ns

    def _first_touches_matter(self) -> bool:
        return bool((self._without_first_touches() < (1 - MIN_CHANGE) * self.emat_ns).any())

    def _varied(self) -> dict[str, NDArray[np.int64]]:
        """Return the two varied parameters by name, each as an array with the shape of the results."""
        raise NotImplementedError

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each machine."""
        varied = {name: it.ravel() for name, it in self._varied().items()}
        return varied | {name: getattr(self, name).ravel() for name in _MEASURED}

    def __repr__(self) -> str:
        (first, second), (rows, columns) = self._varied(), self.emat_ns.shape
        return f"<{type(self).__name__} of {rows} {first} x {columns} {second}, {self.accesses:,} accesses>"

    def _repr_html_(self) -> str:
        columns = self.columns()
        if self._first_touches_matter():
            columns["steady_emat_ns"] = self._without_first_touches().ravel()
        rows = zip(*(column.tolist() for column in columns.values()), strict=True)
        cells = (
            [arguments.show_number(cell) if isinstance(cell, float) else f"{cell:,}" for cell in row] for row in rows
        )
        caveat = f"<p>Note: {html.escape(self._doubt)}.</p>" if self._doubt and "steady_emat_ns" in columns else ""
        return f"<p>{html.escape(repr(self)[1:-1])}</p>" + table(columns, cells) + caveat

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot one result against the varied parameters: see :func:`distlab.plot.mmu_comparison`."""
        return _deferred.plot.mmu_comparison(self, ax, **options)


@dataclass(frozen=True, eq=False, repr=False)
class TlbComparison(_Comparison):
    """The result of :func:`compare_tlbs`.

    Attributes
    ----------
    entries : ndarray of int64
        The numbers of TLB entries: the rows of the arrays below.
    ways : tuple of (int or None)
        The associativities, None for fully associative: the columns of the arrays below.
    tlb_miss_ratio, emat_ns : ndarray of float64, shape (entries, ways)
        The share of accesses that missed in all TLBs, and the mean access time in nanoseconds; nan if there were no
        accesses.
    page_faults, walks, walk_references, evictions, table_bytes : ndarray of uint64, shape (entries, ways)
        As in :class:`Counters`; and the final size of the page tables in bytes.
    accesses : int
        How many accesses there were.
    """

    entries: NDArray[np.int64]
    ways: tuple[int | None, ...]

    def _varied(self) -> dict[str, NDArray[np.int64]]:
        ways = [[count if it is None else it for it in self.ways] for count in self.entries.tolist()]
        return {"entries": np.repeat(self.entries[:, None], len(self.ways), 1), "ways": np.array(ways, np.int64)}


@dataclass(frozen=True, eq=False, repr=False)
class GeometryComparison(_Comparison):
    """The result of :func:`compare_geometries`.

    Attributes
    ----------
    levels : ndarray of int64
        The numbers of page table levels: the rows of the arrays below.
    page_bits : ndarray of int64
        The page sizes, each ``2 ** page_bits`` bytes: the columns of the arrays below.
    tlb_miss_ratio, emat_ns : ndarray of float64, shape (levels, page_bits)
        The share of accesses that missed in all TLBs, and the mean access time in nanoseconds; nan if there were no
        accesses.
    page_faults, walks, walk_references, evictions, table_bytes : ndarray of uint64, shape (levels, page_bits)
        As in :class:`Counters`; and the final size of the page tables in bytes.
    accesses : int
        How many accesses there were.
    """

    levels: NDArray[np.int64]
    page_bits: NDArray[np.int64]

    @property
    def page_sizes(self) -> NDArray[np.int64]:
        """The page sizes in bytes."""
        return np.left_shift(np.int64(1), self.page_bits)

    def _varied(self) -> dict[str, NDArray[np.int64]]:
        levels, bits = np.meshgrid(self.levels, self.page_bits, indexing="ij")
        return {"levels": levels, "page_bits": bits}


def _needs_a_limit(limit: str, for_tlbs: str) -> Rule:
    advice = f"It replaces pages in memory. For TLBs, {for_tlbs}"
    return Rule(lambda given: not given.has(limit, policy="lru"), f"without {limit}=", advice)


@suggests_options
@Rules(policy=_needs_a_limit("frames", "set tlb_policy"))
def compare_tlbs(
    addresses: Any,
    entries: Sequence[int] | NDArray[np.integer[Any]],
    ways: Sequence[int | None] = (None,),
    *,
    geometry: Geometry | str = "x86-64",
    kinds: ArrayLike | None = None,
    processes: ArrayLike | None = None,
    tlb_policy: str = "lru",
    split: bool = True,
    **options: Any,
) -> TlbComparison:
    """Replay one trace with TLBs of several sizes and associativities, in parallel.

    Parameters
    ----------
    addresses, kinds, processes
        As for :meth:`Mmu.replay`, or a trace.
    entries : sequence of int
        The numbers of TLB entries to try.
    ways : sequence of (int or None)
        The associativities to try; None for fully associative. Each must be possible with each size.
    geometry : Geometry or str
        The layout of virtual addresses, or the name of a preset.
    tlb_policy : {"lru", "fifo", "random", "tree-plru"}
        The replacement policy within a set.
    split : bool
        Whether instructions have a separate TLB of the same shape; otherwise they share one with data.
    **options
        Other parameters of :class:`Mmu`: ``frames``, ``policy``, ``t``, ``m``, ``S``, ... The number of processes
        follows from the column ``processes``.

    Returns
    -------
    TlbComparison
        One row for each size and one column for each associativity.

    Raises
    ------
    ProtectionFault, PageFault
        If an access is refused.
    ParameterError, ParameterTypeError
        If a TLB of that shape is not possible, or an argument is not valid.

    Notes
    -----
    Replays the trace once for each TLB, each time with a new machine. Can be interrupted.

    Examples
    --------
    >>> import distlab as dl
    >>> refs = dl.memory.generators.zipf(20_000, pages=1000, seed=1) << 12
    >>> found = dl.memory.compare_tlbs(refs, entries=[16, 64], ways=[1, 4, None], frames=500)
    >>> found.tlb_miss_ratio.shape
    (2, 3)
    >>> bool((found.tlb_miss_ratio[0] > found.tlb_miss_ratio[1]).all())
    True
    """
    layout = Geometry.of(geometry, "geometry")
    sizes = _number_list(entries, "entries")
    tlb_policy = arguments.choice(tlb_policy, "tlb_policy", TLB_POLICIES)
    shapes = _number_list(ways, "ways", optional=True)
    split = arguments.flag(split, "split")
    machines = []
    for count in sizes:
        for associativity in shapes:
            tlb = Tlb(count, associativity, tlb_policy)
            machines.append((layout, {"tlb": TlbHierarchy(data=tlb, instruction=tlb if split else None)}))
    measured = _measure(addresses, kinds, processes, machines, (len(sizes), len(shapes)), options, ("tlb",))
    return TlbComparison._of(**measured, entries=np.array(sizes, np.int64), ways=tuple(shapes))


@Rules(policy=_needs_a_limit("memory", "give Tlb a policy"))
def compare_geometries(
    addresses: Any,
    levels: Sequence[int] | NDArray[np.integer[Any]],
    page_bits: Sequence[int] | NDArray[np.integer[Any]],
    *,
    address_bits: int = 48,
    memory: int | str | None = None,
    kinds: ArrayLike | None = None,
    processes: ArrayLike | None = None,
    **options: Any,
) -> GeometryComparison:
    """Replay one trace with several numbers of page table levels and several page sizes, in parallel.

    Parameters
    ----------
    addresses, kinds, processes
        As for :meth:`Mmu.replay`, or a trace.
    levels : sequence of int
        The numbers of page table levels to try.
    page_bits : sequence of int
        The page sizes to try, each ``2 ** page_bits`` bytes.
    address_bits : int
        The width of an address. The bits above the page offset are divided evenly among the levels; if they do not
        divide evenly, lower levels get one bit more.
    memory : int or str, optional
        The size of physical memory in bytes, a multiple of every page size; None for as much as needed.
    **options
        Other parameters of :class:`Mmu`: ``policy``, ``tlb``, ``t``, ``m``, ``S``, ... The number of ``frames`` follows
        from ``memory``.

    Returns
    -------
    GeometryComparison
        One row for each number of levels and one column for each page size.

    Raises
    ------
    ProtectionFault, PageFault
        If an access is refused.
    ParameterError, ParameterTypeError
        If a page table of that shape is not possible, or an argument is not valid.

    Notes
    -----
    Replays the trace once for each geometry, each time with a new machine. Can be interrupted.

    Examples
    --------
    >>> import distlab as dl
    >>> refs = dl.memory.generators.strided(4096, stride=1024)
    >>> found = dl.memory.compare_geometries(refs, levels=[2, 4], page_bits=[12, 16], address_bits=32)
    >>> found.page_faults.tolist(), found.walk_references[:, 0].tolist()
    ([[1024, 64], [1024, 64]], [2048, 4096])
    """
    depths, widths = _number_list(levels, "levels"), _number_list(page_bits, "page_bits")
    whole = arguments.whole(address_bits, "address_bits", "an integer from 2 to 64", least=2, most=64)
    total = None if memory is None else arguments.size(memory, "memory")
    machines = []
    for depth in depths:
        for width in widths:
            frames = None
            if total is not None:
                frames, rest = divmod(total, 1 << arguments.whole(width, "page_bits", "from 1 to 40", least=1, most=40))
                if rest:
                    raise ParameterError("memory", memory, f"a multiple of the page size, 2^{width} bytes")
            machines.append((_even_geometry(depth, width, whole), {"frames": frames}))
    measured = _measure(addresses, kinds, processes, machines, (len(depths), len(widths)), options, ("frames",))
    return GeometryComparison._of(**measured, levels=np.array(depths, np.int64), page_bits=np.array(widths, np.int64))


def _even_geometry(levels: int, page_bits: int, address_bits: int) -> Geometry:
    """Return a geometry that divides the index bits evenly among the levels, with extra bits in the lower levels."""
    levels = arguments.whole(levels, "levels", "an integer from 1 to 8", least=1, most=8)
    page_bits = arguments.whole(page_bits, "page_bits", "an integer from 1 to 40", least=1, most=40)
    above = address_bits - page_bits
    if not levels <= above <= 24 * levels:
        problem = f"{levels} levels of 1 to 24 bits cannot cover the {above} bits above a page of 2^{page_bits} bytes"
        raise ParameterError("levels", levels, problem=problem)
    each, more = divmod(above, levels)
    return Geometry(levels, [each + (at >= levels - more) for at in range(levels)], page_bits, address_bits)


def _number_list(given: Any, parameter: str, *, optional: bool = False) -> list[Any]:
    """Validate a non-empty sequence of integers. With ``optional``, its elements may also be None."""
    allowed = f"from 1 to {_MAX_MACHINES} integers"
    if isinstance(given, str | bytes) or not isinstance(given, Sequence | np.ndarray):
        raise ParameterTypeError(parameter, given, allowed)
    range_fits(given, parameter)
    if np.ndim(given) != 1:
        raise ParameterTypeError(parameter, given, allowed)
    if not 1 <= len(given) <= _MAX_MACHINES:
        raise ParameterError(parameter, given, allowed)
    found = given.tolist() if isinstance(given, np.ndarray) else list(given)
    for at, it in enumerate(found):
        if it is not None or not optional:
            arguments.whole(it, f"{parameter}[{at}]", allowed)
    return [None if it is None else int(it) for it in found]


def _measure(
    addresses: Any,
    kinds: Any,
    processes: Any,
    machines: list[tuple[Geometry, dict[str, Any]]],
    shape: tuple[int, int],
    options: dict[str, Any],
    varied: tuple[str, ...],
) -> dict[str, Any]:
    """Replay the trace on each machine in parallel, and return the results as arrays of the given shape."""
    settings = _with_mmu_defaults(options, varied)
    if len(machines) > _MAX_MACHINES:
        raise ParameterError("machines", len(machines), f"at most {_MAX_MACHINES} in total")
    page_bits = min(layout.page_bits for layout, _ in machines)
    if isinstance(addresses, str):
        addresses, kinds = typed_addresses(addresses, kinds, page_bits)
    if kinds is None and hasattr(addresses, "kinds"):
        kinds = addresses.kinds
    column = arguments.addresses(getattr(addresses, "addresses", addresses))
    codes = arguments.kinds(kinds, len(column))
    owners = arguments.processes(processes, len(column))
    count = 1 if owners is None or not len(owners) else int(owners.max()) + 1
    shared = settings | {"processes": count}
    configs = [configuration(layout, shared | overrides) for layout, overrides in machines]
    arguments.warn_of_units(shared)
    warn_of_pages(addresses, column, page_bits)
    found = _core.mmu_compare(configs, column, codes, owners)
    _raise_first_denial(found, column, codes, owners)
    counted = [Counters(**it["replayed"]["counters"]) for it in found]
    spent = np.array([it["replayed"]["time_ns"] for it in found], np.float64)
    accesses = len(column)
    steady = [
        steady_state((summarize_batch(run["replayed"] | {"filled": tlb_entries(run["usage"])}, config),))
        for run, config in zip(found, configs, strict=True)
    ]
    doubts = []
    if any(machine.doubt for machine in steady):
        doubts.append("the steady EMAT includes the misses that filled the TLBs; use a longer trace, or Mmu.replay")
    if _any_memory_is_filling(configs, counted, (column, codes, owners)):
        doubts.append(FILLING_MEMORY.replace("frames=None", "memory=None") if "frames" in varied else FILLING_MEMORY)
    columns = {
        "steady_ns": np.array([machine.emat_ns for machine in steady]),
        "tlb_miss_ratio": np.array([1 - it.tlb_hit_rate for it in counted], np.float64),
        "emat_ns": spent / accesses if accesses else np.full(len(found), np.nan),
        "table_bytes": np.array([it["usage"]["table_bytes"] for it in found], np.uint64),
    }
    for name in ("page_faults", "walks", "walk_references", "evictions"):
        columns[name] = np.array([getattr(it, name) for it in counted], np.uint64)
    common = {"accesses": accesses, "doubt": ". Also, ".join(doubts)}
    return {name: it.reshape(shape) for name, it in columns.items()} | common


def _with_mmu_defaults(options: dict[str, Any], varied: tuple[str, ...]) -> dict[str, Any]:
    """Return all options of an :class:`Mmu`. Those that the comparison varies cannot be given."""
    defaults = {
        name: it.default
        for name, it in inspect.signature(Mmu.__init__).parameters.items()
        if name not in ("self", "geometry", "processes")
    }
    for name, value in options.items():
        if name not in defaults or name in varied:
            raise ParameterTypeError(
                name,
                value,
                problem=f"cannot be set; the options are {', '.join(sorted(defaults.keys() - set(varied)))}",
            )
    return defaults | options


def _raise_first_denial(found: list[dict[str, Any]], column: Any, codes: Any, owners: Any) -> None:
    """Raise the fault of the first machine that refused an access, if there is one."""
    for it in found:
        if it["replayed"]["stopped"] is not None:
            at, reason = it["replayed"]["stopped"]
            process = 0 if owners is None else int(owners[at])
            kind = arguments.KINDS[0 if codes is None else int(codes[at])]
            raise fault_error(reason, int(column[at]), process, kind, None, at)


def _any_memory_is_filling(
    configs: list[dict[str, Any]], counted: list[Counters], columns: tuple[Any, Any, Any]
) -> bool:
    """Return whether a machine with a limited memory has evicted nothing, and still takes first page faults."""
    # Without evictions, the page faults depend only on the page size, so one machine stands for all of its size.
    limited = {
        config["geometry"]["page_bits"]: config
        for config, counters in zip(configs, counted, strict=True)
        if config["frames"] is not None and not counters.evictions
    }
    return any(_memory_is_filling(config, columns) for config in limited.values())


def _memory_is_filling(config: dict[str, Any], columns: tuple[Any, Any, Any]) -> bool:
    """Replay the trace again in batches, since the totals of a comparison do not tell when its page faults occurred."""
    count = batch_count(len(columns[0]), can_evict=True)
    data, _, _ = replay_in_batches(_core.Mmu(config), columns, count, False, False, False, False)
    return is_memory_filling(tuple(summarize_batch(batch, config) for batch in data["batches"]))
