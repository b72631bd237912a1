"""Reads memory traces from files: :func:`read_trace`, and its shorthands for single formats."""

from __future__ import annotations

import io
import os
import struct
import sys
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Literal, Protocol, TypeAlias, cast

import numpy as np

from .. import _core
from .._support._text_files import TextFile
from ..errors import ParameterError, ParameterTypeError, TraceError
from . import _arguments as arguments
from .traces import MemoryTrace, RequestTrace

__all__ = [
    "iter_csv",
    "iter_lackey",
    "iter_oracle_general",
    "read_csv",
    "read_lackey",
    "read_oracle_general",
    "read_trace",
    "sample_trace",
]


class _Readable(Protocol):
    def read(self, size: int, /) -> bytes | str: ...


TracePath: TypeAlias = str | os.PathLike[str] | _Readable
"""A path, or a file object open for reading, binary or text."""

_ALL = 2**63 - 1
_CHUNK = 1 << 20
_FORMATS = ("lackey", "table", "list", "oracle_general")
_RECORD = struct.Struct("<IQIq")  # of oracleGeneral
_NO_ADDRESSES = np.zeros(0, np.uint64)


def read_trace(
    path: TracePath,
    *,
    format: Literal["lackey", "table", "list", "oracle_general"] | None = None,  # noqa: A002
    unit: Literal["bytes", "pages"] | None = None,
    base: int | None = None,
    page_bits: int | None = 12,
    address: str | int | None = None,
    kind: str | int | None = None,
    size: str | int | None = None,
    header: bool | None = None,
    delimiter: str | None = None,
    modify: Literal["both", "write"] = "both",
    fetches: bool = True,
    malformed: Literal["error", "skip"] = "error",
    limit: int | None = None,
    chunk: int | None = None,
    encoding: str | None = None,
) -> MemoryTrace | Any:
    r"""Read a memory trace from a file, which may be compressed.

    The content decides the format, and the result's :attr:`~MemoryTrace.assumptions` say how it was read:

    - an address and a kind in either order, such as ``0040a1c0 R`` or ``w 0x7ffc``; only addresses; or page numbers;
    - Dinero's ``2 408ed4``, and ``0x401a2b: W 0x601040`` of Pin's ``pinatrace``;
    - the output of ``valgrind --tool=lackey --trace-mem=yes``, with Valgrind's own messages;
    - CSV, with or without a header and titles;
    - libCacheSim's binary format, for which :func:`read_oracle_general` describes the result.

    Comments after ``#`` or ``//`` are skipped, and so is a last line ``END``, ``EOF`` or ``-1``. Options that are left
    out follow from the first 1,000 rows. If these have two plausible readings, the error shows both, with the option
    that chooses.

    Parameters
    ----------
    path : str, os.PathLike or file object
        The file to read, or an object with a method ``read``, binary or text.
    format : {"lackey", "table", "list", "oracle_general"}, optional
        A table has an access in each row. A list has one in each field, as in ``7 0 1 2 0 3``; only one on a single
        line is recognized. The binary format is not recognized in a pipe.
    unit : {"bytes", "pages"}, optional
        Whether the numbers are addresses or page numbers. By default the format or the name of the column tells, or
        else the values: small decimal numbers are pages. Each page number becomes the first address of its page, and
        the trace can be replayed only with pages of that size.
    base : {2, 10, 16}, optional
        The base of the numbers. By default those that begin with ``0x`` are hexadecimal, and all are if some can only
        be hexadecimal (``0040f1a0``).
    page_bits : int, optional
        A page has ``2**page_bits`` bytes. An access that crosses its boundary becomes one for each page. None: do not
        split, and give page numbers 4 KiB.

    Other Parameters
    ----------------
    address : str or int, optional
        The column of addresses, by name or by number from 0. By default the column whose name says so (``address``,
        ``vaddr``, ``page``, ...), or the only one whose values fit.
    kind, size : str or int, optional
        The columns of kinds and of sizes in bytes, given in the same way; False for none. Kinds are r, w, f, read,
        write, fetch, load, store, modify or Lackey's letters, in any case; or 0, 1, 2 for a read, a write and a fetch.
        By default sizes are read only from a column named so. Without these columns, each access reads one byte.
    header : bool, optional
        Whether there is a row of column names. By default there is if a row without values precedes the others.
    delimiter : str, optional
        The character between fields, which may be quoted (``"``). A space stands for any run of spaces and tabs. By
        default that, a comma, a semicolon, a tab or ``|``, whichever divides the rows into equally many fields.
    modify : {"both", "write"}
        Whether a modification (``M``) counts as a read and a write, as in Lackey, or only as a write.
    fetches : bool
        Whether to keep instruction fetches.
    malformed : {"error", "skip"}
        What to do with a line that is not part of a trace: raise an error, or skip it and count it in
        :attr:`MemoryTrace.skipped`.
    limit : int, optional
        How many accesses to read at most.
    chunk : int, optional
        Return an iterator over parts of this many accesses, for a trace that does not fit into memory. The
        ``skipped`` of each part counts from the beginning of the file.
    encoding : str, optional
        The encoding of a file without a byte order mark, such as ``"cp1252"``. By default UTF-8.

    Returns
    -------
    MemoryTrace
        Or a :class:`RequestTrace` for libCacheSim's format; with ``chunk``, an iterator over either.

    Raises
    ------
    TraceError
        If a line is malformed (the message gives its number), or the compressed data is damaged or incomplete.
    ParameterError, ParameterTypeError
        If the file has two readings, there is no such column, or an argument is not valid.
    OSError
        If the file cannot be read.

    Examples
    --------
    >>> import io
    >>> import distlab as dl
    >>> trace = dl.memory.read_trace(io.StringIO("0040a1c0 R\n1200b7f0 W\n#eof\n"))
    >>> [hex(address) for address in trace.addresses], trace.writes.tolist()
    (['0x40a1c0', '0x1200b7f0'], [False, True])
    >>> pages = dl.memory.read_trace(io.StringIO("7 0 1 2 0 3"))
    >>> pages.assumptions["address"], dl.memory.paging.simulate(pages, frames=3).faults
    ('every field (pages of 2^12 bytes, decimal)', 5)
    """
    most = _ALL if limit is None else arguments.whole(limit, "limit", "an integer, or None", most=_ALL)
    step = None if chunk is None else arguments.whole(chunk, "chunk", "a positive integer", least=1, most=_ALL)
    layout = {
        "unit": None if unit is None else arguments.choice(unit, "unit", ("bytes", "pages")),
        "base": _base(base),
        "address": _column(address, "address"),
        "kind": kind if kind is False else _column(kind, "kind"),
        "size": size if size is False else _column(size, "size"),
        "header": None if header is None else arguments.flag(header, "header"),
        "delimiter": _delimiter(delimiter),
    }
    bits = "an integer from 0 to 63, or None"
    options = layout | {
        "format": None if format is None else arguments.choice(format, "format", _FORMATS),
        "page_bits": None if page_bits is None else arguments.whole(page_bits, "page_bits", bits, most=63),
        "modify": arguments.choice(modify, "modify", ("both", "write")),
        "malformed": arguments.choice(malformed, "malformed", ("error", "skip")),
        "fetches": arguments.flag(fetches, "fetches"),
    }
    file = TextFile(path, encoding, error=TraceError)
    take: Callable[[int], MemoryTrace | RequestTrace]
    if options["format"] == "oracle_general" or (format is None and _starts_with_record(path, file)):
        if given := [name for name, value in layout.items() if value is not None]:
            raise ParameterError(given[0], layout[given[0]], "None for the binary format oracleGeneral")
        take = partial(_requests, _core.RequestReader(file.binary()))
    else:
        take = partial(_accesses, _core.TraceReader(file.utf8(), options))
    return take(min(most, sys.maxsize)) if step is None else _chunks(take, step, most)


def _base(base: int | None) -> int | None:
    allowed = "2, 10, 16 or None"
    if base is not None and arguments.whole(base, "base", allowed) not in (2, 10, 16):
        raise ParameterError("base", base, allowed)
    return base


def _column(column: str | int | None, parameter: str) -> str | int | None:
    allowed = "the name of a column, or its number counted from 0"
    if isinstance(column, str):
        return arguments.text(column, parameter, allowed)
    return None if column is None else arguments.whole(column, parameter, allowed, most=2**31)


def _delimiter(delimiter: str | None) -> int | None:
    allowed = "one ASCII character, or None"
    if delimiter is None:
        return None
    if not isinstance(delimiter, str):
        raise ParameterTypeError("delimiter", delimiter, allowed)
    if len(delimiter) != 1 or not delimiter.isascii():
        raise ParameterError("delimiter", delimiter, allowed)
    return ord(delimiter)


def _starts_with_record(path: Any, file: TextFile) -> bool:
    """Return whether a file that can be read twice starts like ``oracleGeneral``, with bytes that no text has."""
    if isinstance(path, str | os.PathLike):
        start = file.binary().read(_RECORD.size) if os.path.isfile(path) else b""
    elif isinstance(path, io.BufferedIOBase | io.RawIOBase) and path.seekable():
        position = path.tell()
        start = file.binary().read(_RECORD.size)
        path.seek(position)
    else:
        return False
    if len(start) < _RECORD.size:
        return False
    next_request = _RECORD.unpack(start)[3]
    return next_request in (-2, -1, _ALL) or 1 < next_request < 2**32


def _accesses(reader: _core.TraceReader, count: int) -> MemoryTrace:
    addresses, kinds, sizes = reader.next(count) or (_NO_ADDRESSES, None, None)
    skipped, assumed, page_bits = reader.report()
    return MemoryTrace(addresses, kinds, sizes, skipped)._read_as(dict(assumed), page_bits)


def _requests(reader: _core.RequestReader, count: int) -> RequestTrace:
    if (columns := reader.next(count)) is None:
        return RequestTrace(_NO_ADDRESSES)
    times, objects, sizes, following = columns
    return RequestTrace(objects, sizes, times, following)


def _chunks(take: Callable[[int], MemoryTrace | RequestTrace], step: int, most: int) -> Iterator[Any]:
    while most and len(part := take(min(step, most, sys.maxsize))):
        most -= len(part)
        yield part


def read_lackey(path: TracePath, **options: Any) -> MemoryTrace:
    r"""Read the output of ``valgrind --tool=lackey --trace-mem=yes``: :func:`read_trace` with ``format="lackey"``.

    Examples
    --------
    >>> import io
    >>> import distlab as dl
    >>> trace = dl.memory.read_lackey(io.StringIO("==7== Lackey\nI  04000ffe,3\n M 0421c7f0,4\n"))
    >>> trace.kinds.tolist(), trace.sizes.tolist()
    ([2, 2, 0, 1], [2, 1, 4, 4])
    """
    return read_trace(path, format="lackey", **options)


def read_csv(path: TracePath, **options: Any) -> MemoryTrace:
    r"""Read a table with a row for each access. This is :func:`read_trace`, with the same options.

    Examples
    --------
    >>> import io
    >>> import distlab as dl
    >>> trace = dl.memory.read_csv(io.StringIO("time;addr;op\n1;0x1000;R\n2;0x2000;W\n"))
    >>> trace.pages().tolist(), trace.writes.tolist()
    ([1, 2], [False, True])
    """
    return read_trace(path, **options)


def read_oracle_general(path: TracePath, *, limit: int | None = None) -> RequestTrace:
    """Read libCacheSim's binary format: :func:`read_trace` with ``format="oracle_general"``.

    Each record has 24 bytes, little-endian: the time in seconds (u32), the object (u64), its size in bytes (u32), and
    the position of the next request for the same object (i64, counted from 1; -1 or 2^63 - 1 if there is none, both
    read as -1). A next request that does not come later is a :class:`distlab.TraceError`.

    Examples
    --------
    >>> import struct, io
    >>> import distlab as dl
    >>> data = struct.pack("<IQIq", 10, 99, 4096, 2) + struct.pack("<IQIq", 11, 99, 4096, -1)
    >>> trace = dl.memory.read_oracle_general(io.BytesIO(data))
    >>> trace.objects.tolist(), trace.next.tolist()
    ([99, 99], [2, -1])
    """
    return cast(RequestTrace, read_trace(path, format="oracle_general", limit=limit))


def iter_lackey(path: TracePath, *, chunk: int = _CHUNK, **options: Any) -> Iterator[MemoryTrace]:
    """Read a trace like :func:`read_lackey`, but in parts of ``chunk`` accesses."""
    return _iterate(path, chunk, format="lackey", **options)


def iter_csv(path: TracePath, *, chunk: int = _CHUNK, **options: Any) -> Iterator[MemoryTrace]:
    """Read a trace like :func:`read_csv`, but in parts of ``chunk`` accesses."""
    return _iterate(path, chunk, **options)


def iter_oracle_general(path: TracePath, *, chunk: int = _CHUNK) -> Iterator[RequestTrace]:
    """Read a trace like :func:`read_oracle_general`, but in parts of ``chunk`` requests."""
    return _iterate(path, chunk, format="oracle_general")


def _iterate(path: TracePath, chunk: int, **options: Any) -> Iterator[Any]:
    step = arguments.whole(chunk, "chunk", "a positive integer", least=1, most=_ALL)
    return cast("Iterator[Any]", read_trace(path, chunk=step, **options))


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
        return read_trace(file, format="lackey")
