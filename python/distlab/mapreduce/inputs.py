"""The input of a job, split into the inputs of its map tasks."""

from __future__ import annotations

import json
import re
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE
from collections.abc import Callable, Iterable, Sequence, Sized
from dataclasses import dataclass, field
from hashlib import blake2b
from typing import Any

from .._core import decode
from ..errors import ParameterError, ParameterTypeError
from .keys import Pair, fresh, plain_copy

__all__ = ["FORMATS", "File", "Split", "check_input_size", "given_pairs", "splits_of"]

FORMATS = ("lines", "file", "pairs")
"""The input formats, which define how a file is divided into records."""

MAX_TASKS = 1_000_000
"""The maximum number of map tasks in a job, and of reduce tasks."""

MAX_INPUT_BYTES = 2**30
"""The maximum input size of a job with data, in bytes. All its records are kept in memory."""

PADDING = re.compile(rb"(?:\A|(?<=\n))\0+")
"""Matches the zeros before a line with which GFS pads a chunk when the next record does not fit."""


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
    identity : tuple
        Strings, bytes and integers that are equal for two splits exactly if their records are.
    path : str or None
        The input file; None if the input is sent with the task.
    offset, size : int
        The position of the split in the file, and its size in bytes.
    is_text : bool
        Whether the values are bytes that must be decoded as text.
    """

    where: str
    records: Sequence[Pair] = field(repr=False)
    identity: tuple[str | bytes | int, ...] = field(repr=False)
    path: str | None = None
    offset: int = 0
    size: int = 0
    is_text: bool = False

    @property
    def digest(self) -> bytes:
        """A hash of the records, used as a cache key."""
        found = blake2b(digest_size=16)
        for part in self.identity:
            data = part if isinstance(part, bytes) else str(part).encode(errors="surrogatepass")
            found.update(b"%d:" % len(data))
            found.update(data)
        return found.digest()

    @property
    def read(self) -> Callable[[Any], Any]:
        """The function that prepares a record's value for ``map``. It raises UnicodeDecodeError for invalid text."""
        return bytes.decode if self.is_text else fresh


def _short_names(files: Sequence[File]) -> list[str]:
    """Return the base names of files or, if two are equal, their paths below the deepest common directory."""
    parts = [it.path.split("/") for it in files]
    shared = max((len(it) for it in parts), default=1) - 1
    if len({it[-1] for it in parts}) == len(parts):
        return [it[-1] for it in parts]
    while len({tuple(it[:shared]) for it in parts}) > 1 or any(len(it) <= shared for it in parts):
        shared -= 1
    return ["/".join(it[shared:]) for it in parts]


def check_input_size(contents: Iterable[Sized], parameter: str) -> None:
    """Refuse files that are too large to be read into memory."""
    if (size := sum(map(len, contents))) > MAX_INPUT_BYTES:
        raise ParameterError(
            parameter, size, f"at most {MAX_INPUT_BYTES:,} bytes in all; Job.modelled has no such limit"
        )


def splits_of(files: Iterable[File], form: str, chunk_size: int) -> list[Split]:
    """Split files into map tasks: one per chunk for the format ``"lines"``, and one per file otherwise."""
    splits: list[Split] = []
    files = list(files)
    if form == "lines" and sum(-(-len(it.data) // chunk_size) for it in files) > MAX_TASKS:
        raise ParameterError("chunk_size", chunk_size, f"a size that gives at most {MAX_TASKS:,} map tasks")
    for file, name in zip(files, _short_names(files), strict=True):
        if file.data.startswith((BOM_UTF16_LE, BOM_UTF16_BE)) and b"\0" in file.data:
            problem = f"{file.path} starts with the byte order mark of UTF-16 or UTF-32: save it as UTF-8"
            raise ParameterError("data", file.path, "text in UTF-8", problem)
        if form == "lines":
            splits += _lines(file, chunk_size, len(splits))
        elif form == "file":
            where = f"map task {len(splits)} ({file.path})"
            text = PADDING.sub(b"", file.data.removeprefix(BOM_UTF8))
            records = [(name, text)]
            identity = ("file", name, text)
            splits.append(Split(where, records, identity, file.path, 0, len(file.data), True))
        else:
            splits.append(stored_pairs(file, len(splits)))
    return splits


def _lines(file: File, chunk_size: int, before: int) -> list[Split]:
    """Return one split per chunk, with the lines that start in that chunk. The key of a line is its byte offset."""
    data, found = file.data, []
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
            text = line.lstrip(b"\0")  # strip the padding; see PADDING
            if (text or not line) and data != BOM_UTF8:
                value = text.removesuffix(b"\r")
                records.append((first + len(line) - len(text), value if first else value.removeprefix(BOM_UTF8)))
            first += len(line) + 1
        where = f"map task {before + number} ({file.path}, chunk {number})"
        identity = ("nothing",) if block is None else ("lines", records[0][0] if records else 0, block)
        last = max(stop, first - 1) if records else stop  # its last line may end in another chunk
        found.append(Split(where, records, identity, file.path, start, last - start, True))
    return found


def stored_pairs(file: File, number: int = 0) -> Split:
    """Return a split with the pairs of a job's output file, which has a JSON list [key, value] on each line.

    For values that JSON cannot represent, a third element holds an exact encoding of the pair.
    """
    where, records, offset = f"map task {number} ({file.path})", list[Pair](), 0
    for line in file.data.splitlines(keepends=True):
        offset += len(line)
        if not (entry := line.removeprefix(BOM_UTF8).lstrip(b"\0").strip()):
            continue
        try:
            key, value, *exact = json.loads(entry)
            if exact:
                (text,) = exact
                key, value = decode(bytes.fromhex(text))
        except Exception:
            allowed = "a file with a JSON list [key, value] in each line"
            problem = f"{where}, byte {offset - len(line)}: expected {allowed}, got {line!r}"
            raise ParameterError("data", file.path, allowed, problem) from None
        records.append((key, value))
    return Split(where, records, ("pairs", repr(records)), file.path, 0, len(file.data))


def given_pairs(pairs: Iterable[Any]) -> list[Split]:
    """Return one split for each pair."""
    found = []
    for number, pair in enumerate(pairs):
        if not isinstance(pair, tuple | list) or len(pair) != 2:
            raise ParameterTypeError(f"data[{number}]", pair, "a pair (key, value)")
        record = (plain_copy(pair[0], f"data[{number}][0]"), plain_copy(pair[1], f"data[{number}][1]"))
        found.append(Split(f"map task {number}", [record], ("pairs", repr([record])), None, 0, len(repr(record))))
    return found
