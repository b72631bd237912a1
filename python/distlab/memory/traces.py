"""Memory traces of real programs: reading, writing and using them.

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
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Literal, Protocol, TypeAlias

import numpy as np
from numpy.typing import ArrayLike, NDArray

from .. import _core
from .._compat._saved import Savable, replacing
from .._support import _deferred
from .._support._tables import table
from .._support._text_files import TextFile
from ..errors import ParameterError, ParameterTypeError, TraceError, warn
from . import _arguments as arguments
from ._arguments import counted
from ._csv_assumptions import can_reread, column_of_kinds, inspect_csv
from ._paging_room import require_tables

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = [
    "MemoryTrace",
    "RequestTrace",
    "iter_csv",
    "iter_lackey",
    "iter_oracle_general",
    "read_csv",
    "read_lackey",
    "read_oracle_general",
    "sample_trace",
]


class _Readable(Protocol):
    def read(self, size: int, /) -> bytes | str: ...


TracePath: TypeAlias = str | os.PathLike[str] | _Readable
"""A path, or a file object open for reading, binary or text."""

_ALL = 2**63 - 1
_CHUNK = 1 << 20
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

    # Set by _assuming. Not a field, so that dataclasses.fields omits it.
    _assumed: ClassVar[dict[str, str]] = {}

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

    def _assuming(self, assumed: dict[str, str]) -> MemoryTrace:
        if assumed:
            object.__setattr__(self, "_assumed", assumed)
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
        return self if len(columns[0]) == len(self) else MemoryTrace(*columns, self.skipped)._assuming(self._assumed)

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
        """Write the trace in Lackey's text format, which :func:`read_lackey` and other tools read.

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
        return MemoryTrace(self.addresses[at], self.kinds[at], self.sizes[at], self.skipped)._assuming(self._assumed)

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
        return _deferred.plot.reference_pattern(self, ax, **options)

    def __repr__(self) -> str:
        counts = ", ".join(map(counted, np.bincount(self.kinds, minlength=3).tolist(), arguments.KINDS))
        skipped = f", {counted(self.skipped, 'line')} skipped" if self.skipped else ""
        guesses = f"; {self._guesses()}" if self._guesses() else ""
        return f"MemoryTrace({counted(len(self), 'reference')}: {counts}{skipped}{guesses})"

    def _repr_html_(self) -> str:
        rows = []
        for code, name in [*enumerate(("read", "write", "fetch")), (None, "all")]:
            part = self if code is None else self[self.kinds == code]
            cells = (len(part), int(part.sizes.sum(dtype=np.uint64)), len(np.unique(part.pages())))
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
        return _deferred.plot.popularity(self, ax, **options)

    def __repr__(self) -> str:
        return f"RequestTrace({counted(len(self), 'request')}, {int((self.next == -1).sum()):,} without a next request)"


def read_lackey(
    path: TracePath,
    *,
    page_bits: int | None = 12,
    modify: Literal["both", "write"] = "both",
    fetches: bool = True,
    malformed: Literal["error", "skip"] = "error",
    limit: int | None = None,
    encoding: str | None = None,
) -> MemoryTrace:
    r"""Read a trace written by ``valgrind --tool=lackey --trace-mem=yes``.

    Compression with gzip, bzip2, xz or zstd is recognised by the content, and not by the name. Valgrind's own messages
    (``==4711== ...``, also with ``--time-stamp=yes`` and ``-d``) and the lines of ``--trace-superblocks=yes`` are
    skipped. A second thread decompresses the file.

    Parameters
    ----------
    path : str, os.PathLike or file object
        The file to read, or an object with a method ``read``, binary or text.
    page_bits : int, optional
        Split accesses that cross the boundary of a page of ``2**page_bits`` bytes into one for each page; None: do not
        split.
    modify : {"both", "write"}
        Whether a modification (``M``) counts as a read and a write, as in Lackey, or only as a write.
    fetches : bool
        Whether to keep instruction fetches (``I``).
    malformed : {"error", "skip"}
        What to do with a line that is not part of a trace: raise an error, or skip it and count it in
        :attr:`MemoryTrace.skipped`.
    limit : int, optional
        How many accesses to read at most.
    encoding : str, optional
        The encoding of a file without a byte order mark, such as ``"cp1252"``. By default UTF-8.

    Returns
    -------
    MemoryTrace

    Raises
    ------
    TraceError
        If a line is malformed (the message gives its number), or the compressed data is damaged or incomplete.
    OSError
        If the file cannot be read.
    ParameterError, ParameterTypeError
        If an argument is not valid.

    Examples
    --------
    >>> import io
    >>> import distlab as dl
    >>> text = "==7== Lackey\nI  04000ffe,3\n S 1fff000758,8\n M 0421c7f0,4\n"
    >>> trace = dl.memory.read_lackey(io.StringIO(text))
    >>> [hex(it) for it in trace.addresses]
    ['0x4000ffe', '0x4001000', '0x1fff000758', '0x421c7f0', '0x421c7f0']
    >>> trace.kinds.tolist(), trace.sizes.tolist()
    ([2, 2, 1, 0, 1], [2, 1, 8, 4, 4])
    """
    return _all(*_lackey(path, page_bits, modify, fetches, malformed, encoding), limit)


def iter_lackey(
    path: TracePath,
    *,
    chunk: int = _CHUNK,
    page_bits: int | None = 12,
    modify: Literal["both", "write"] = "both",
    fetches: bool = True,
    malformed: Literal["error", "skip"] = "error",
    encoding: str | None = None,
) -> Iterator[MemoryTrace]:
    r"""Read a trace like :func:`read_lackey`, but in chunks, for traces that do not fit into memory.

    Parameters
    ----------
    path, page_bits, modify, fetches, malformed, encoding
        As for :func:`read_lackey`.
    chunk : int
        The number of accesses per chunk. The last chunk may have fewer.

    Yields
    ------
    MemoryTrace
        The next chunk. Its ``skipped`` counts from the beginning of the file.

    Notes
    -----
    Needs memory for one chunk, plus a few MiB.

    Examples
    --------
    >>> import io
    >>> import distlab as dl
    >>> text = " L 00001000,4\n" * 5
    >>> [len(piece) for piece in dl.memory.iter_lackey(io.StringIO(text), chunk=2)]
    [2, 2, 1]
    """
    size = arguments.whole(chunk, "chunk", "a positive integer", least=1, most=_ALL)
    return _chunks(*_lackey(path, page_bits, modify, fetches, malformed, encoding), size)


def read_csv(
    path: TracePath,
    *,
    address: str | int | None = None,
    kind: str | int | None = None,
    size: str | int | None = None,
    header: bool | None = None,
    delimiter: str | None = None,
    base: int | None = None,
    page_bits: int | None = None,
    limit: int | None = None,
    encoding: str | None = None,
) -> MemoryTrace:
    r"""Read a trace from a CSV file with a row for each access. The file may be compressed.

    The trace prints its :attr:`~MemoryTrace.assumptions`. A guess that is doubtful, judging by the first 200 rows and
    30 columns, gives a warning that names the option to pass.

    Parameters
    ----------
    path : str, os.PathLike or file object
    address : str or int, optional
        The column of addresses, by name or by number from 0. By default the column whose name says so (``address``,
        ``vaddr``, ...), or the only one with integers; without a header the first, unless another looks more like
        addresses. If that is ambiguous, or the name says that it has pages, an error names the columns.
    kind, size : str or int, optional
        The columns of kinds and sizes, given in the same way. Kinds may be written r, w, f, read, write, fetch, load,
        store, l, s, i (in upper or lower case), or 0, 1, 2. By default they come from the one column with such words,
        or with a name such as ``is_write``. Without kinds all accesses are reads, and without ``size`` they touch one
        byte. False: ignore such a column.
    header : bool, optional
        Whether there is a row of column names; by default there is if the first row has text where a value should
        be. A title above it and empty rows are skipped.
    delimiter : str, optional
        The character between fields. Fields may be quoted (``"``). By default a comma, a semicolon, a tab or ``|``,
        whichever divides the first rows into equally many fields.
    base : {10, 16}, optional
        The base of the addresses. By default addresses that begin with ``0x`` are hexadecimal, and all are if some of
        the first rows can only be hexadecimal (``0040f1a0``). Other numbers with a leading 0 are ambiguous, and raise
        an error.
    page_bits : int, optional
        Split accesses that cross the boundary of a page of ``2**page_bits`` bytes; None: do not split.
    limit : int, optional
        How many accesses to read at most.
    encoding : str, optional
        The encoding of a file without a byte order mark, such as ``"cp1252"``. By default UTF-8.

    Raises
    ------
    TraceError
        If a line is malformed (the message gives its number), or the compressed data is damaged or incomplete.
    ParameterError
        If there is no such column, it is ambiguous, or an argument is not valid.

    Examples
    --------
    >>> import io
    >>> import distlab as dl
    >>> table = io.StringIO("time;addr;op\n1;0x1000;R\n2;0x2000;W\n")
    >>> trace = dl.memory.read_csv(table)
    >>> trace.pages().tolist(), trace.writes.tolist()
    ([1, 2], [False, True])
    """
    return _all(*_csv(path, address, kind, size, header, delimiter, base, page_bits, encoding), limit)


def iter_csv(
    path: TracePath,
    *,
    chunk: int = _CHUNK,
    address: str | int | None = None,
    kind: str | int | None = None,
    size: str | int | None = None,
    header: bool | None = None,
    delimiter: str | None = None,
    base: int | None = None,
    page_bits: int | None = None,
    encoding: str | None = None,
) -> Iterator[MemoryTrace]:
    """Read a trace like :func:`read_csv`, but in chunks of ``chunk`` accesses."""
    size_limit = arguments.whole(chunk, "chunk", "a positive integer", least=1, most=_ALL)
    return _chunks(*_csv(path, address, kind, size, header, delimiter, base, page_bits, encoding), size_limit)


def read_oracle_general(path: TracePath, *, limit: int | None = None) -> RequestTrace:
    """Read a trace in libCacheSim's binary format ``oracleGeneral``. The file may be compressed.

    Each record has 24 bytes, little-endian: the time in seconds (u32), the object (u64), its size in bytes (u32), and
    the position of the next request for the same object (i64, counted from 1; -1 or 2^63 - 1 if there is none, both
    read as -1).

    Parameters
    ----------
    path : str, os.PathLike or file object
    limit : int, optional
        How many requests to read at most.

    Raises
    ------
    TraceError
        If the file is incomplete, or the next request of a record does not come later.

    Examples
    --------
    >>> import struct, io
    >>> import distlab as dl
    >>> data = struct.pack("<IQIq", 10, 99, 4096, 2) + struct.pack("<IQIq", 11, 99, 4096, -1)
    >>> trace = dl.memory.read_oracle_general(io.BytesIO(data))
    >>> trace.objects.tolist(), trace.next.tolist()
    ([99, 99], [2, -1])
    """
    count = _limit(limit)
    columns = _core.RequestReader(TextFile(path, error=TraceError).binary()).next(count)
    return RequestTrace(np.zeros(0, np.uint64)) if columns is None else _requests(columns)


def iter_oracle_general(path: TracePath, *, chunk: int = _CHUNK) -> Iterator[RequestTrace]:
    """Read a trace like :func:`read_oracle_general`, but in chunks of ``chunk`` requests."""
    size = arguments.whole(chunk, "chunk", "a positive integer", least=1, most=_ALL)
    reader = _core.RequestReader(TextFile(path, error=TraceError).binary())
    return (_requests(columns) for columns in iter(lambda: reader.next(min(size, sys.maxsize)), None))


def _requests(columns: tuple[Any, Any, Any, Any]) -> RequestTrace:
    times, objects, sizes, following = columns
    return RequestTrace(objects, sizes, times, following)


def _lackey(
    path: TracePath, page_bits: int | None, modify: str, fetches: bool, malformed: str, encoding: str | None
) -> tuple[_core.TraceReader, dict[str, str]]:
    modify = arguments.choice(modify, "modify", ("both", "write"))
    malformed = arguments.choice(malformed, "malformed", ("error", "skip"))
    text = TextFile(path, encoding, error=TraceError).utf8()
    reader = _core.TraceReader.lackey(text, _bits(page_bits), modify, malformed, arguments.flag(fetches, "fetches"))
    assumed = {
        "format": "Lackey",
        "address": "bytes, hexadecimal" + ("" if page_bits is None else f", split at pages of 2^{page_bits} bytes"),
        "kind": "M is a read and a write" if modify == "both" else "M is a write",
    }
    return reader, assumed if fetches else assumed | {"ignored": "instruction fetches"}


def _csv(
    path: TracePath,
    address: str | int | None,
    kind: str | int | None,
    size: str | int | None,
    header: bool | None,
    delimiter: str | None,
    base: int | None,
    page_bits: int | None,
    encoding: str | None,
) -> tuple[_core.TraceReader, dict[str, str]]:
    declined = {name for name, column in (("kind", kind), ("size", size)) if column is False}
    kind, size = (None if column is False else column for column in (kind, size))
    for name, column in (("address", address), ("kind", kind), ("size", size)):
        allowed = "the name of a column, or its number counted from 0"
        if isinstance(column, str):
            arguments.text(column, name, allowed)
        elif column is not None:
            arguments.whole(column, name, allowed, most=2**32)
    if delimiter is not None and not isinstance(delimiter, str):
        raise ParameterTypeError("delimiter", delimiter, "one ASCII character, or None")
    if delimiter is not None and (len(delimiter) != 1 or not delimiter.isascii()):
        raise ParameterError("delimiter", delimiter, "one ASCII character, or None")
    if base is not None and arguments.whole(base, "base", "10, 16 or None") not in (10, 16):
        raise ParameterError("base", base, "10, 16 or None")
    if address is None and _is_lackey(path, encoding):
        raise ParameterError("path", path, "a CSV file; this is a Lackey trace, so use read_lackey")
    head = None if header is None else arguments.flag(header, "header")
    base_name, delimiter_byte = "" if base is None else str(base), None if delimiter is None else ord(delimiter)
    options: dict[str, Any] = {"address": address, "kind": kind, "size": size, "header": head}
    options |= {"delimiter": delimiter_byte, "base": base_name, "page_bits": _bits(page_bits)}
    if kind is None and "kind" not in declined:
        options["kind"] = column_of_kinds(path, encoding, options)
    assumed, doubts = inspect_csv(path, encoding, options, declined)
    reader = _core.TraceReader.csv(TextFile(path, encoding, error=TraceError).utf8(), *options.values())
    warn(RuntimeWarning, "guessed column", *doubts)
    return reader, assumed


def _is_lackey(path: Any, encoding: str | None) -> bool:
    """Return whether the file starts like a Lackey trace, the format that :meth:`MemoryTrace.save` writes.

    Read as CSV, such a trace would give its sizes as addresses. Streams that cannot seek are not inspected.
    """
    if not can_reread(path):
        return False
    begin = None if isinstance(path, str | os.PathLike) else path.tell()
    try:
        text = TextFile(path, encoding, error=TraceError).utf8()
        return _core.TraceReader.lackey(text, None, "both", "error", True).next(1) is not None
    except TraceError:
        return False
    finally:
        if begin is not None:
            path.seek(begin)


def _bits(page_bits: int | None) -> int | None:
    allowed = "an integer from 0 to 63, or None"
    return None if page_bits is None else arguments.whole(page_bits, "page_bits", allowed, most=63)


def _limit(limit: int | None) -> int:
    count = _ALL if limit is None else arguments.whole(limit, "limit", "an integer, or None", most=_ALL)
    return min(count, sys.maxsize)  # the readers take a usize


def _all(reader: _core.TraceReader, assumed: dict[str, str], limit: int | None) -> MemoryTrace:
    columns = reader.next(_limit(limit))
    if columns is None:
        return MemoryTrace(np.zeros(0, np.uint64), skipped=reader.skipped)._assuming(assumed)
    return MemoryTrace(*columns, reader.skipped)._assuming(assumed)


def _chunks(reader: _core.TraceReader, assumed: dict[str, str], chunk: int) -> Iterator[MemoryTrace]:
    while (columns := reader.next(min(chunk, sys.maxsize))) is not None:
        yield MemoryTrace(*columns, reader.skipped)._assuming(assumed)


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


def sample_trace() -> MemoryTrace:
    """Load a sample trace: the first 2.3 million accesses of GNU ``as`` 2.40 assembling a ten-line C program.

    The program starts, is linked to its libraries, builds its tables of instructions, and reads its input. It accesses
    481 pages of 4 KiB. The trace was recorded on x86-64 Linux with Valgrind 3.19's Lackey, and holds only addresses and
    sizes (``distlab/samples/sample.lackey.zst``, 0.5 MB); its licence is that of distlab.

    Returns
    -------
    MemoryTrace
        Accesses that cross a 4 KiB page boundary are split.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.memory.sample_trace()
    MemoryTrace(2,309,231 references: 406,966 reads, 211,746 writes, 1,690,519 fetches)
    """
    import importlib.resources  # Imported here because it takes a few milliseconds.

    with (importlib.resources.files("distlab.samples") / "sample.lackey.zst").open("rb") as file:
        return read_lackey(file)
