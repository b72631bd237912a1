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
from .._support._room import range_fits
from .._support._rules import Rule, Rules
from .._support._tables import table
from ..errors import ParameterError, ParameterTypeError
from ..errors.guesses import suggests_options
from ..measure.caveats import reported
from . import _arguments as arguments
from ._batches import batch_count, batches_of, steady_caveats, steady_state
from ._custom_policies import Policy, has_custom_policy, native_mmu
from ._pages_or_addresses import typed_addresses, warn_of_pages
from .geometry import Geometry
from .mmu import Mmu, configuration, fault_error
from .replayed import Counters
from .tlb import Tlb, TlbHierarchy, tlb_policy_of

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["GeometryComparison", "TlbComparison", "compare_geometries", "compare_tlbs"]

_MAX_MACHINES = 4096
_SMALL_PAGE_BYTES = 4096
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
        """The :attr:`Replay.steady_emat_ns` of each machine, with the same warnings."""
        return reported(self._steady(), steady_caveats(self._doubt))

    def _steady(self) -> NDArray[np.float64]:
        return np.full(self.emat_ns.shape, np.nan) if self._steady_ns is None else self._steady_ns

    def _varied(self) -> dict[str, NDArray[np.int64]]:
        """Return the two varied parameters by name, each as an array with the shape of the results."""
        raise NotImplementedError

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each machine."""
        varied = {name: it.ravel() for name, it in self._varied().items()}
        measured = {name: getattr(self, name).ravel() for name in _MEASURED}
        return varied | measured | {"steady_emat_ns": self._steady().ravel()}

    def __repr__(self) -> str:
        (first, second), (rows, columns) = self._varied(), self.emat_ns.shape
        return f"<{type(self).__name__} of {rows} {first} x {columns} {second}, {self.accesses:,} accesses>"

    def _repr_html_(self) -> str:
        columns = self.columns()
        rows = zip(*(column.tolist() for column in columns.values()), strict=True)
        cells = (
            [arguments.show_number(cell) if isinstance(cell, float) else f"{cell:,}" for cell in row] for row in rows
        )
        caveat = f"<p>Note: {html.escape(self._doubt)}.</p>" if self._doubt else ""
        return f"<p>{html.escape(repr(self)[1:-1])}</p>" + table(columns, cells) + caveat

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot one result against the varied parameters: see :func:`distlab.plot.mmu_comparison`."""
        from .. import plot

        return plot.mmu_comparison(self, ax, **options)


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
    tlb_policy: Policy = "lru",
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
    tlb_policy : {"lru", "fifo", "random", "tree-plru"}, class or object
        The replacement policy within a set, as for :class:`Tlb`.
    split : bool
        Whether instructions have a separate TLB of the same shape; otherwise they share one with data.
    **options
        Other parameters of :class:`Mmu`: ``frames``, ``page_size``, ``policy``, ``t``, ``S``, ... The number of
        processes follows from the column ``processes``.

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
    tlb_policy = tlb_policy_of(tlb_policy, "tlb_policy")
    shapes = _number_list(ways, "ways", optional=True)
    split = arguments.flag(split, "split")
    machines = []
    for count in sizes:
        for associativity in shapes:
            tlb = Tlb(count, associativity, tlb_policy)
            machines.append((layout, {"tlb": TlbHierarchy(data=tlb, instruction=tlb if split else None)}))
    configs = _configurations(machines, options, ("tlb",))
    measured = _measure(addresses, kinds, processes, configs, (len(sizes), len(shapes)), "frames")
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
        from ``memory``. ``S`` is the time to read up to 4 KiB, and the rest of a larger page takes its time at the
        ``transfer_rate``.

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
    configs = _configurations(machines, options, ("frames", "page_size"))
    for config in configs:
        _check_tlb_holds_pages(config, options.get("tlb"))
        _add_transfer_of_a_large_page(config["times"], config["page_bytes"])
    measured = _measure(addresses, kinds, processes, configs, (len(depths), len(widths)), "memory")
    return GeometryComparison._of(**measured, levels=np.array(depths, np.int64), page_bits=np.array(widths, np.int64))


def _check_tlb_holds_pages(config: dict[str, Any], tlb: Any) -> None:
    """Refuse a TLB that has no part for the pages of a machine, so that every access would miss."""
    parts, last = config["tlb"]["data"], len(config["geometry"]["bits"]) - 1
    if parts and not any(part["levels"] is None or last in part["levels"] for part in parts):
        size = arguments.show_size(config["page_bytes"])
        raise ParameterError("tlb", tlb, f"a Tlb that holds pages of {size}, such as one without sizes")


def _add_transfer_of_a_large_page(times: dict[str, Any], page_bytes: int) -> None:
    """Make the times of a device those of a huge page of this size on a machine whose small pages have 4 KiB."""
    extra_ns = round(times["transfer"] * (1 - _SMALL_PAGE_BYTES / page_bytes))
    for name in ("fault", "write_back") if extra_ns > 0 else ():
        if "random" in times[name]:
            times[name] = {"random": {"shifted": {"offset": extra_ns, "of": times[name]["random"]}}}
        elif name == "fault" or times[name]["constant"]:
            times[name] = {"constant": times[name]["constant"] + extra_ns}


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
    addresses: Any, kinds: Any, processes: Any, configs: list[dict[str, Any]], shape: tuple[int, int], limit: str
) -> dict[str, Any]:
    """Replay the trace on each machine in parallel, and return the results as arrays of the given shape.

    ``limit`` is the caller's parameter for the size of memory.
    """
    page_bits = min(config["geometry"]["page_bits"] for config in configs)
    if isinstance(addresses, str):
        addresses, kinds = typed_addresses(addresses, kinds, page_bits)
    if kinds is None and hasattr(addresses, "kinds"):
        kinds = addresses.kinds
    column = arguments.addresses(getattr(addresses, "addresses", addresses))
    codes = arguments.kinds(kinds, len(column))
    owners = arguments.processes(processes, len(column))
    count = 1 if owners is None or not len(owners) else int(owners.max()) + 1
    arguments.whole(count, "processes", "from 1 to 65,536", least=1, most=2**16)
    warn_of_pages(addresses, column, page_bits)
    parts = batch_count(len(column), can_evict=configs[0]["frames"] is not None)
    found = _replay_each([config | {"processes": count} for config in configs], column, codes, owners, parts)
    _raise_first_denial(found, column, codes, owners)
    counted = [Counters(**it["replayed"]["counters"]) for it in found]
    spent = np.array([it["replayed"]["time_ns"] for it in found], np.float64)
    accesses = len(column)
    steady = [steady_state(batches_of(run["replayed"], config)) for run, config in zip(found, configs, strict=True)]
    doubts = dict.fromkeys(machine.doubt.replace("frames=", f"{limit}=") for machine in steady if machine.doubt)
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


def _replay_each(
    configs: list[dict[str, Any]], column: Any, codes: Any, owners: Any, parts: int
) -> list[dict[str, Any]]:
    """Replay a trace on a new machine for each configuration: in parallel, unless a policy is written in Python."""
    if not has_custom_policy(configs):
        return _core.mmu_compare(configs, column, codes, owners, parts)
    return [
        {
            "replayed": machine.replay(column, codes, owners, False, False, False, False, parts)[0],
            "usage": machine.usage(),
        }
        for machine in map(native_mmu, configs)
    ]


def _configurations(
    machines: list[tuple[Geometry, dict[str, Any]]], options: dict[str, Any], varied: tuple[str, ...]
) -> list[dict[str, Any]]:
    """Return the native configuration of each machine. The options that the comparison varies cannot be given."""
    if len(machines) > _MAX_MACHINES:
        raise ParameterError("machines", len(machines), f"at most {_MAX_MACHINES} in total")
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
    return [configuration(layout, defaults | options | own | {"processes": 1}) for layout, own in machines]


def _raise_first_denial(found: list[dict[str, Any]], column: Any, codes: Any, owners: Any) -> None:
    """Raise the fault of the first machine that refused an access, if there is one."""
    for it in found:
        if it["replayed"]["stopped"] is not None:
            at, reason = it["replayed"]["stopped"]
            process = 0 if owners is None else int(owners[at])
            kind = arguments.KINDS[0 if codes is None else int(codes[at])]
            raise fault_error(reason, int(column[at]), process, kind, None, at)
