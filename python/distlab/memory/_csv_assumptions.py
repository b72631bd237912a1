"""Finds what the native CSV reader assumes of a file, and which of its guesses are doubtful.

The reader is run on the first rows with other options, so that there is no second parser that could disagree with it.
"""

from __future__ import annotations

import os
import re
from typing import Any, NamedTuple

import numpy as np

from .. import _core
from .._support._text_files import TextFile
from ..errors import ParameterError
from ._pages_or_addresses import looks_like_pages

_ROWS, _COLUMNS = 200, 30
_ADDRESS = re.compile(r"addr|adres|^(va|ea|ptr|pointer)$", re.IGNORECASE)
_PAGE = re.compile(r"page|vpn|pfn|block|lba", re.IGNORECASE)
_KIND = re.compile(r"kind|write|store|dirty|^(mem|access)?.?(op|operation|type|mode|r.?w)$", re.IGNORECASE)
_WRITE = re.compile(r"write|store", re.IGNORECASE)
_SIZE = re.compile(r"size|bytes|width|^len", re.IGNORECASE)


def can_reread(path: Any) -> bool:
    """Return whether the source can be read more than once, unlike a pipe."""
    if isinstance(path, str | os.PathLike):
        return os.path.isfile(path)
    return hasattr(path, "seekable") and bool(path.seekable())


class _Head:
    """The first rows of a file. ``options`` are the arguments of the native reader, in its order."""

    def __init__(self, path: Any, encoding: str | None, options: dict[str, Any]) -> None:
        self.path, self.encoding, self.options = path, encoding, dict(options)
        self.columns: tuple[list[str], int] | None = None
        self.rows = self.read()

    def read(self, **changes: Any) -> Any:
        """Return the addresses, kinds and sizes with changed options; None if these do not fit the file."""
        begin = None if isinstance(self.path, str | os.PathLike) else self.path.tell()
        options: dict[str, Any] = {**self.options, **changes, "page_bits": None}
        try:
            reader = _core.TraceReader.csv(TextFile(self.path, self.encoding).utf8(), *options.values())
            rows = reader.next(_ROWS)
            self.columns = self.columns or reader.detected_columns()
            return rows
        except ParameterError:
            return None
        finally:
            if begin is not None:
                self.path.seek(begin)

    def is_same(self, **changes: Any) -> bool:
        """Return whether the changed options give the same addresses."""
        rows = self.read(**changes)
        return rows is not None and np.array_equal(rows[0], self.rows[0])


class _Columns(NamedTuple):
    """The columns of a file, and what the reader does with them."""

    names: list[str]  # empty strings without a header
    labels: list[str]  # the names or numbers, as a message shows them
    used: dict[str, int | None]  # the column of the address, the kind and the size
    ignored: list[int]


def column_of_kinds(path: Any, encoding: str | None, options: dict[str, Any]) -> int | None:
    """Return the one column that can only hold the kinds of the accesses: words such as R and W, or a write flag."""
    head = _Head(path, encoding, options) if can_reread(path) else None
    if head is None or head.rows is None or head.columns is None:
        return None
    found = [
        number
        for number, name in enumerate(head.columns[0][:_COLUMNS])
        if number != head.columns[1]
        and head.read(kind=number) is not None
        and (_WRITE.search(name) or head.read(size=number) is None)
    ]
    return found[0] if len(found) == 1 else None


def inspect_csv(
    path: Any, encoding: str | None, options: dict[str, Any], declined: set[str]
) -> tuple[dict[str, str], list[str]]:
    """Return the assumptions by topic, and a warning for each doubtful one, except on the ``declined`` options."""
    if not can_reread(path):
        doubt = "a stream that cannot seek is not inspected, and all accesses count as reads; pass kind= or kind=False"
        is_settled = options["kind"] is not None or "kind" in declined
        return {"format": "CSV", "ignored": "unknown, as the stream cannot seek"}, [] if is_settled else [doubt]
    head = _Head(path, encoding, options)
    if head.rows is None or head.columns is None:
        return {"format": "CSV"}, []
    names, has_header = head.columns[0][:_COLUMNS], any(head.columns[0])
    used = {option: _number(options[option], names) for option in ("address", "kind", "size")}
    if options["address"] is None:
        used["address"] = _number(head.columns[1], names)
    labels = [ascii(name or number) for number, name in enumerate(names)]
    columns = _Columns(names, labels, used, [number for number in range(len(names)) if number not in used.values()])
    assumed = {"format": f"CSV {'with' if has_header else 'without'} a header"} | _assumed_columns(head, columns)
    return assumed, _doubts(head, columns, assumed, declined)


def _assumed_columns(head: _Head, columns: _Columns) -> dict[str, str]:
    """Describe where the address, the kind and the size of an access come from, and what is ignored."""
    assumed = {}
    for option, default in (("address", "detected"), ("kind", "all reads"), ("size", "1 byte")):
        number, given = columns.used[option], head.options[option]
        assumed[option] = default if given is None else f"column {given!a}"
        if number is not None:
            assumed[option] = f"column {columns.labels[number]}"
    is_decimal = head.options["base"] != "16" and head.is_same(base="10")
    assumed["address"] += f" (bytes, {'decimal' if is_decimal else 'hexadecimal'})"
    if columns.ignored:
        assumed["ignored"] = ", ".join(f"column {columns.labels[number]}" for number in columns.ignored)
    return assumed


def _doubts(head: _Head, columns: _Columns, assumed: dict[str, str], declined: set[str]) -> list[str]:
    """Return a warning for a guessed column that looks like pages, and for each ignored one that seems to matter."""
    names, labels, used, ignored = columns
    options = head.options
    doubts = []
    address = used["address"]
    is_guess = address is not None and options["address"] is None and not _ADDRESS.search(names[address])
    if is_guess and address is not None and _PAGE.search(names[address]):
        problem = (
            f"column {labels[address]} has page numbers, but a trace has addresses in bytes; pass "
            f"address={labels[address]}, and use `trace.addresses` as pages, or `trace.addresses << 12` as addresses"
        )
        raise ParameterError("address", None, "a column of addresses in bytes", problem)
    if is_guess and address is not None and looks_like_pages(head.rows[0]):
        doubts.append(
            f"column {labels[address]} is read as addresses in bytes, but looks like page numbers; pass "
            f"address={labels[address]} to confirm the column, and replay `trace.addresses << 12` if they are pages"
        )
    for number in ignored:
        role = _likely_role(head, number, names[number])
        if role == "address" and is_guess:
            doubts.append(f"column {labels[number]} is ignored, but may hold the addresses; choose one with address=")
        elif role in ("kind", "size") and options[role] is None and role not in declined:
            doubts.append(
                f"column {labels[number]} is ignored ({role}: {assumed[role]}), but looks like the {role} of each "
                f"access; pass {role}={labels[number]} to read it, or {role}=False to ignore it"
            )
    return doubts


def _number(column: str | int | None, names: list[str]) -> int | None:
    """Return the number of a column, if it is among ``names``. An exact name goes before one in another case."""
    if not isinstance(column, str):
        return column if column is not None and column < len(names) else None
    if column in names:
        return names.index(column)
    return next((number for number, name in enumerate(names) if name.lower() == column.strip().lower()), None)


def _likely_role(head: _Head, number: int, name: str) -> str | None:
    """Return the option for which an ignored column seems to be meant, if ignoring it can change a result."""
    if _KIND.search(name):
        return "kind"
    kinds, integers = head.read(kind=number), head.read(size=number)
    if kinds is not None and (integers is None or (not name and {0, 1} <= set(kinds[1].tolist()))):
        return "kind"
    if _SIZE.search(name) and integers is not None:
        crosses_pages = (integers[0] % 4096 + integers[2] > 4096).any()
        return "size" if crosses_pages or head.options["page_bits"] is not None else None
    addresses = None if name else head.read(address=number)
    return "address" if addresses is not None and addresses[0].max() > 4096 else None
