"""Memory traces of real programs, and how they are used and written.

Record a trace with Valgrind's tool Lackey, which writes a line for every instruction fetch and every data access::

    valgrind --tool=lackey --trace-mem=yes --log-file=true.lackey /bin/true

>>> import distlab as dl
>>> trace = dl.memory.sample_trace()
>>> pages = trace.pages()
>>> dl.memory.paging.simulate(pages, frames=64, policy="lru").faults < len(trace) // 100
True
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Literal

import numpy as np
from numpy.typing import ArrayLike, NDArray

from .. import _core
from .._compat._saved import Savable, replacing
from .._support._tables import table
from ..errors import ParameterError, ParameterTypeError
from . import _arguments as arguments
from ._arguments import counted
from ._pages_or_addresses import check_page_size
from ._paging_room import require_tables

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["MemoryTrace", "RequestTrace"]

_SUFFIXES = {".gz": "gzip", ".zst": "zstd"}
_PACKINGS = ("none", "gzip", "zstd")


@dataclass(frozen=True, init=False, eq=False, repr=False)
class MemoryTrace(Savable):
    """The memory accesses of a program, in order, as three arrays of equal length.

    ``trace[i:j]`` and ``trace[mask]`` are traces of the selected accesses; ``len(trace)`` is their number. Functions
    that take addresses and kinds of access also take a trace: ``mmu.replay(trace)``.

    Parameters
    ----------
    addresses : array_like of int
        The first address of each access, from 0 to 2^64 - 1.
    kinds : array_like, optional
        The kind of each access: 0 or ``"read"``, 1 or ``"write"``, 2 or ``"fetch"`` (of an instruction); or booleans
        that are True for writes. None: all are reads.
    sizes : array_like of int, optional
        How many bytes each access touches; 1 by default.
    skipped : int, optional
        How many lines of the source were skipped because they were not part of the trace.

    Attributes
    ----------
    addresses : ndarray of uint64
    kinds : ndarray of uint8
    sizes : ndarray of uint32
    skipped : int

    Raises
    ------
    ParameterError, ParameterTypeError
        If an array has invalid values or another length.

    Examples
    --------
    >>> import distlab as dl
    >>> trace = dl.memory.MemoryTrace([0x1000, 0x2ffe], kinds=["fetch", "write"], sizes=[4, 4])
    >>> trace
    MemoryTrace(2 references: 0 reads, 1 write, 1 fetch)
    >>> trace.pages()
    array([1, 2, 3], dtype=uint64)
    >>> trace.writes
    array([False,  True])
    """

    addresses: NDArray[np.uint64]
    kinds: NDArray[np.uint8]
    sizes: NDArray[np.uint32]
    skipped: int

    # Set by _read_as. Not fields, so that dataclasses.fields omits them.
    _assumed: ClassVar[dict[str, str]] = {}
    _page_bits: ClassVar[int | None] = None  # by which the page numbers of a file became addresses

    def __init__(
        self, addresses: ArrayLike, kinds: ArrayLike | None = None, sizes: ArrayLike | None = None, skipped: int = 0
    ) -> None:
        starts = arguments.addresses(addresses)
        count = len(starts)
        codes = arguments.kinds(kinds, count)
        if codes is None:
            codes = np.zeros(count, np.uint8)
        skipped = arguments.whole(skipped, "skipped", "an integer, 0 or more")
        sizes = _uint32_column(sizes, count, "sizes", 1)
        vars(self).update(addresses=starts, kinds=codes, sizes=sizes, skipped=skipped)

    def _read_as(self, assumed: dict[str, str], page_bits: int | None) -> MemoryTrace:
        if assumed:
            object.__setattr__(self, "_assumed", assumed)
        if page_bits is not None:
            object.__setattr__(self, "_page_bits", page_bits)
        return self

    def _parts(self) -> dict[str, Any]:
        """Return the data alone, since the keys in a sweep's checkpoint are computed from it."""
        return {name: part for name, part in super()._parts().items() if name != "_assumed"}

    @property
    def assumptions(self) -> dict[str, str]:
        """The format and the columns that the reader assumed and ignored, by topic; empty for arrays and copies."""
        return dict(self._assumed)

    def _guesses(self) -> str:
        """Return the assumptions as text, unless the format leaves nothing to guess."""
        if self._assumed.get("format") == "Lackey":
            return ""
        return "; ".join(f"{topic}: {text}" for topic, text in self._assumed.items())

    @classmethod
    def from_arrays(
        cls,
        addresses: ArrayLike,
        kinds: ArrayLike | None = None,
        sizes: ArrayLike | None = None,
        *,
        page_bits: int | None = None,
    ) -> MemoryTrace:
        """Create a trace from arrays.

        Parameters
        ----------
        addresses, kinds, sizes : array_like
            As for :class:`MemoryTrace`.
        page_bits : int, optional
            Split accesses that cross the boundary of a page of ``2**page_bits`` bytes, see :meth:`split`; None: do not
            split.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.MemoryTrace.from_arrays([0xfff], sizes=[2], page_bits=12).addresses.tolist()
        [4095, 4096]
        """
        trace = cls(addresses, kinds, sizes)
        return trace if page_bits is None else trace.split(page_bits)

    def split(self, page_bits: int = 12) -> MemoryTrace:
        """Return the trace with every access that crosses a page boundary split into one for each page.

        Parameters
        ----------
        page_bits : int
            Pages have ``2**page_bits`` bytes; from 0 to 63.

        Returns
        -------
        MemoryTrace
            The same object if nothing had to be split.

        Notes
        -----
        Takes time linear in the number of accesses returned.
        """
        bits = arguments.whole(page_bits, "page_bits", "an integer from 0 to 63", most=63)
        columns = _core.trace_split(self.addresses, self.kinds, self.sizes, bits)
        if len(columns[0]) == len(self):
            return self
        return MemoryTrace(*columns, self.skipped)._read_as(self._assumed, self._page_bits)

    def pages(self, page_bits: int = 12) -> NDArray[np.uint64]:
        """Return the numbers of the pages that are accessed, in order.

        An access that crosses a page boundary counts for both pages, so there may be more pages than accesses;
        :meth:`split` gives a trace with exactly one page for each access.

        Parameters
        ----------
        page_bits : int
            Pages have ``2**page_bits`` bytes: 12 for 4 KiB, 21 for 2 MiB.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.MemoryTrace([0, 4095, 4096]).pages().tolist()
        [0, 0, 1]
        """
        trace = self.split(page_bits)
        check_page_size(self, page_bits)
        return trace.addresses >> np.uint64(page_bits)

    @property
    def reads(self) -> NDArray[np.bool_]:
        """Whether each access reads data."""
        return np.equal(self.kinds, 0)

    @property
    def writes(self) -> NDArray[np.bool_]:
        """Whether each access writes data."""
        return np.equal(self.kinds, 1)

    @property
    def fetches(self) -> NDArray[np.bool_]:
        """Whether each access fetches an instruction."""
        return np.equal(self.kinds, 2)

    def save(
        self,
        path: str | os.PathLike[str],
        *,
        compression: Literal["none", "gzip", "zstd"] | None = None,
        level: int | None = None,
    ) -> None:
        """Write the trace in Lackey's text format, which :func:`read_trace` and other tools read.

        Parameters
        ----------
        path : str or os.PathLike
            The file to write. An existing file is replaced only when everything is written.
        compression : {"none", "gzip", "zstd"}, optional
            By default it follows from the file name: ``.gz``, ``.zst``, or none.
        level : int, optional
            The compression level: 0 to 9 for gzip (default 6), 1 to 22 for zstd (default 3).

        Raises
        ------
        ParameterError
            If the size of an access is 0 or more than 65536.
        OSError
            If the file cannot be written.
        """
        if len(self):
            for at in (int(np.argmin(self.sizes)), int(np.argmax(self.sizes))):
                if not 1 <= self.sizes[at] <= 65536:
                    raise ParameterError(f"sizes[{at}]", int(self.sizes[at]), "1 to 65536 in Lackey's format")
        packing, compression_level = _packing(path, compression, level)
        with replacing(path) as draft:
            _core.trace_save(os.fspath(draft), packing, compression_level, self.addresses, self.kinds, self.sizes)

    def __len__(self) -> int:
        return len(self.addresses)

    def __getitem__(self, rows: slice | ArrayLike) -> MemoryTrace:
        at = _rows(rows)
        part = MemoryTrace(self.addresses[at], self.kinds[at], self.sizes[at], self.skipped)
        return part._read_as(self._assumed, self._page_bits)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, MemoryTrace):
            return NotImplemented
        names = ("addresses", "kinds", "sizes")
        return all(np.array_equal(getattr(self, it), getattr(other, it)) for it in names)

    __hash__ = None  # type: ignore[assignment]

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the pages that are accessed over time: see :func:`distlab.plot.reference_pattern`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.MemoryTrace([0, 4096, 8]).plot().get_ylabel()
        'page (2 of 4 KiB)'
        """
        from .. import plot

        return plot.reference_pattern(self, ax, **options)

    def __repr__(self) -> str:
        counts = ", ".join(map(counted, np.bincount(self.kinds, minlength=3).tolist(), arguments.KINDS))
        skipped = f", {counted(self.skipped, 'line')} skipped" if self.skipped else ""
        guesses = f"; {self._guesses()}" if self._guesses() else ""
        return f"MemoryTrace({counted(len(self), 'reference')}: {counts}{skipped}{guesses})"

    def _repr_html_(self) -> str:
        rows = []
        for code, name in [*enumerate(("read", "write", "fetch")), (None, "all")]:
            part = self if code is None else self[self.kinds == code]
            cells = (
                len(part),
                int(part.sizes.sum(dtype=np.uint64)),
                len(np.unique(part.split().addresses >> np.uint64(12))),
            )
            rows.append((name, *(f"{cell:,}" for cell in cells)))
        return table(("", "references", "bytes", "distinct 4 KiB pages"), rows, self._guesses(), row_names=True)


@dataclass(frozen=True, init=False, eq=False, repr=False)
class RequestTrace(Savable):
    """Requests to a cache of objects, as libCacheSim records them, as four arrays of equal length.

    ``trace[i:j]`` and ``trace[mask]`` are the selected requests, with unchanged values.

    Parameters
    ----------
    objects : array_like of int
        The object that each request asks for, from 0 to 2^64 - 1.
    sizes : array_like of int, optional
        The sizes of the objects in bytes; 1 by default.
    times : array_like of int, optional
        The time of each request in seconds; 0 by default.
    next : array_like of int, optional
        The position of the next request for the same object, counted from 1; -1 if there is none. By default it is
        computed.

    Attributes
    ----------
    objects : ndarray of uint64
    sizes : ndarray of uint32
    times : ndarray of uint32
    next : ndarray of int64

    Examples
    --------
    >>> import distlab as dl
    >>> requests = dl.memory.RequestTrace([7, 8, 7])
    >>> requests.next.tolist()
    [3, -1, -1]
    >>> dl.memory.paging.simulate(requests.objects, frames=2).faults
    2
    """

    objects: NDArray[np.uint64]
    sizes: NDArray[np.uint32]
    times: NDArray[np.uint32]
    next: NDArray[np.int64]

    def __init__(
        self,
        objects: ArrayLike,
        sizes: ArrayLike | None = None,
        times: ArrayLike | None = None,
        next: ArrayLike | None = None,  # noqa: A002
    ) -> None:
        object_ids = arguments.integers(objects, "objects", np.uint64, "integers from 0 to 2^64 - 1")
        count = len(object_ids)
        if next is None:
            require_tables(object_ids, 0, columns=1)
        following = _core.requests_next(object_ids) if next is None else _signed(next, count, "next")
        small = {"sizes": _uint32_column(sizes, count, "sizes", 1), "times": _uint32_column(times, count, "times", 0)}
        vars(self).update(objects=object_ids, next=following, **small)

    def save(
        self,
        path: str | os.PathLike[str],
        *,
        compression: Literal["none", "gzip", "zstd"] | None = None,
        level: int | None = None,
    ) -> None:
        """Write the trace in libCacheSim's format ``oracleGeneral``; parameters as for :meth:`MemoryTrace.save`."""
        packing, compression_level = _packing(path, compression, level)
        with replacing(path) as draft:
            _core.requests_save(
                os.fspath(draft), packing, compression_level, self.times, self.objects, self.sizes, self.next
            )

    def __len__(self) -> int:
        return len(self.objects)

    def __getitem__(self, rows: slice | ArrayLike) -> RequestTrace:
        at = _rows(rows)
        return RequestTrace(self.objects[at], self.sizes[at], self.times[at], self.next[at])

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, RequestTrace):
            return NotImplemented
        names = ("objects", "sizes", "times", "next")
        return all(np.array_equal(getattr(self, it), getattr(other, it)) for it in names)

    __hash__ = None  # type: ignore[assignment]

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the requests for each object by its rank: see :func:`distlab.plot.popularity`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.RequestTrace([7, 3, 7]).plot().get_ylabel()
        'requests'
        """
        from .. import plot

        return plot.popularity(self, ax, **options)

    def __repr__(self) -> str:
        return f"RequestTrace({counted(len(self), 'request')}, {int((self.next == -1).sum()):,} without a next request)"


def _packing(path: Any, compression: str | None, level: int | None) -> tuple[str, int]:
    if not isinstance(path, str | os.PathLike):
        raise ParameterTypeError("path", path, "a path")
    suffix = os.path.splitext(os.fspath(path))[1]
    name = (
        _SUFFIXES.get(suffix, "none")
        if compression is None
        else arguments.choice(compression, "compression", _PACKINGS)
    )
    least, most, default = {"none": (0, 0, 0), "gzip": (0, 9, 6), "zstd": (1, 22, 3)}[name]
    if level is None:
        return name, default
    return name, arguments.whole(level, "level", f"{least} to {most} for {name}", least=least, most=most)


def _rows(rows: Any) -> Any:
    """Validate an index that keeps a column one-dimensional: a slice, a mask or a list of indices."""
    if isinstance(rows, slice):
        return rows
    found = np.asarray(rows)
    if isinstance(rows, list) and not rows:
        return found.astype(np.int64)
    if found.ndim != 1 or found.dtype.kind not in "biu":
        raise ParameterTypeError("rows", rows, "a slice, a mask, or a list of numbers")
    return found


def _uint32_column(values: ArrayLike | None, count: int, parameter: str, default: int) -> NDArray[np.uint32]:
    """Convert values to a uint32 column of length ``count``, or fill one with ``default`` if there are none."""
    if values is None:
        return np.full(count, default, np.uint32)
    column = arguments.integers(values, parameter, np.uint32, "integers from 0 to 2^32 - 1")
    return arguments.same_length(column, count, parameter)


def _signed(values: ArrayLike, count: int, parameter: str) -> NDArray[np.int64]:
    allowed = "request counts below 2^63, or -1"
    try:
        column: NDArray[Any] = np.asarray(values)
    except ValueError:
        raise ParameterTypeError(parameter, values, allowed) from None
    if column.ndim != 1 or (column.size and column.dtype.kind not in "iu"):
        raise ParameterTypeError(parameter, values, allowed)
    if column.dtype == np.uint64 and column.size and column.max() >= 2**63:
        raise ParameterError(f"{parameter}[{int(np.argmax(column))}]", int(column.max()), allowed)
    return arguments.same_length(np.ascontiguousarray(column, np.int64), count, parameter)
