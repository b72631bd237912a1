"""The input of a job, split into the inputs of its map tasks."""

from __future__ import annotations

import json
import re
from bisect import bisect_left
from codecs import BOM_UTF8
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from .._core import Content, decode
from ..errors import ParameterError, ParameterTypeError
from .keys import Pair, fresh, plain_copy
from .text import PADDING, Text, text_of

__all__ = ["FORMATS", "File", "Split", "check_input_size", "given_pairs", "splits_of"]

FORMATS = ("lines", "file", "pairs")
"""The input formats, which define how a file is divided into records."""

MAX_TASKS = 1_000_000
"""The maximum number of map tasks in a job, and of reduce tasks."""

MAX_INPUT_BYTES = 2**30
"""The maximum input size of a job with data, in bytes. All its records are kept in memory."""

LONE_CR = re.compile(rb"\r(?!\n)")
"""Matches a carriage return that ends a line by itself, as on classic Mac OS."""


@dataclass(frozen=True)
class File:
    """An input file."""

    path: str
    data: bytes


@dataclass(frozen=True)
class Split:
    """The input of a map task.

    Attributes
    ----------
    where : str
        A description of the task, for error messages.
    records : list of tuple
        The keys and values of the records.
    path : str or None
        The input file; None if the input is sent with the task.
    offset, size : int
        The position of the split in the file, and its size in bytes.
    read : function
        Prepares a record's value for ``map``: it decodes text, or copies any other value.
    trailing : int
        The number of records at the end of this split that are trailing blank lines of the file.
    """

    where: str
    records: Sequence[Pair] = field(repr=False)
    path: str | None = None
    offset: int = 0
    size: int = 0
    read: Callable[[Any], Any] = fresh
    trailing: int = 0


def _short_names(files: Sequence[File]) -> list[str]:
    """Return the base names of files or, if two are equal, their paths below the deepest common directory."""
    parts = [it.path.split("/") for it in files]
    shared = max((len(it) for it in parts), default=1) - 1
    if len({it[-1] for it in parts}) == len(parts):
        return [it[-1] for it in parts]
    while len({tuple(it[:shared]) for it in parts}) > 1 or any(len(it) <= shared for it in parts):
        shared -= 1
    return ["/".join(it[shared:]) for it in parts]


def check_input_size(contents: Iterable[Content], parameter: str) -> None:
    """Refuse files that are too large to be read into memory."""
    if (size := sum(content.size for content in contents)) > MAX_INPUT_BYTES:
        raise ParameterError(
            parameter, size, f"at most {MAX_INPUT_BYTES:,} bytes in all; Job.modelled has no such limit"
        )


def splits_of(
    files: Iterable[File],
    form: str,
    chunk_size: int,
    encoding: str | None = None,
    read_text: Callable[..., Text] = text_of,
) -> list[Split]:
    """Split files into map tasks: one per chunk for the format ``"lines"``, and one per file otherwise.

    A file that must be decompressed or converted is read by one task, since a chunk of it cannot be decoded alone.
    """
    splits: list[Split] = []
    files, room = list(files), MAX_INPUT_BYTES
    if form == "lines" and sum(-(-len(it.data) // chunk_size) for it in files) > MAX_TASKS:
        raise ParameterError("chunk_size", chunk_size, f"a size that gives at most {MAX_TASKS:,} map tasks")
    for file, name in zip(files, _short_names(files), strict=True):
        text = read_text(file.path, file.data, encoding, max(room, 0), is_output=form == "pairs")
        room -= len(text.data)
        if form == "lines" and text.is_splittable:
            splits += _lines(file.path, text, chunk_size, len(splits))
        elif form == "lines":
            whole = _lines(file.path, text, len(text.data) + 1, len(splits))
            splits += [replace(it, size=len(file.data)) for it in whole]
        elif form == "file":
            where = f"map task {len(splits)} ({file.path})"
            value = PADDING.sub(b"", text.data.removeprefix(BOM_UTF8))
            splits.append(Split(where, [(name, value)], file.path, 0, len(file.data), text.decode))
        else:
            splits.append(_stored_pairs(file, text, len(splits)))
    return splits


def _lines(path: str, text: Text, chunk_size: int, before: int) -> list[Split]:
    """Return one split per chunk, with the lines that start in that chunk. The key of a line is its byte offset."""
    data, found = LONE_CR.sub(b"\n", text.data), []
    text_end = len(data.rstrip(b"\0\t\n\r "))
    for number, start in enumerate(range(0, len(data), chunk_size)):
        stop = min(start + chunk_size, len(data))
        # The first line begins after a line break, which may be the last byte of the chunk before.
        first = data.find(b"\n", start - 1) + 1 if start else 0
        if start and first == 0:
            first = stop
        end = data.find(b"\n", stop - 1)
        block = data[first : len(data) if end < 0 else end] if first < stop else None
        records: list[Pair] = []
        for line in () if block is None else block.split(b"\n"):
            value = line.lstrip(b"\0")  # strip the padding; see PADDING
            if (value or not line) and data != BOM_UTF8:
                # Files that were concatenated have a byte-order mark at the start of a later line too.
                records.append((first + len(line) - len(value), value.removesuffix(b"\r").removeprefix(BOM_UTF8)))
            first += len(line) + 1
        where = f"map task {before + number} ({path}, chunk {number})"
        last = max(stop, first - 1) if records else stop  # its last line may end in another chunk
        trailing = len(records) - bisect_left(records, text_end, key=lambda it: it[0])
        found.append(Split(where, records, path, start, last - start, text.decode, trailing))
    return found


def _stored_pairs(file: File, text: Text, number: int) -> Split:
    """Return a split with the pairs of a job's output file, which has a JSON list [key, value] on each line.

    For values that JSON cannot represent, a third element holds an exact encoding of the pair.
    """
    where, records, offset = f"map task {number} ({file.path})", list[Pair](), 0
    for line in text.data.splitlines(keepends=True):
        offset += len(line)
        if not (entry := line.removeprefix(BOM_UTF8).lstrip(b"\0").strip()):
            continue
        try:
            key, value, *exact = json.loads(entry)
            if exact:
                (digits,) = exact
                key, value = decode(bytes.fromhex(digits))
        except Exception:
            allowed = "a file with a JSON list [key, value] in each line"
            problem = f"{where}, byte {offset - len(line)}: expected {allowed}, got {line!r}"
            raise ParameterError("data", file.path, allowed, problem) from None
        records.append((key, value))
    return Split(where, records, file.path, 0, len(file.data))


def given_pairs(pairs: Iterable[Any]) -> list[Split]:
    """Return one split for each pair."""
    found = []
    for number, pair in enumerate(pairs):
        if not isinstance(pair, tuple | list) or len(pair) != 2:
            raise ParameterTypeError(f"data[{number}]", pair, "a pair (key, value)")
        record = (plain_copy(pair[0], f"data[{number}][0]"), plain_copy(pair[1], f"data[{number}][1]"))
        found.append(Split(f"map task {number}", [record], None, 0, len(repr(record))))
    return found
