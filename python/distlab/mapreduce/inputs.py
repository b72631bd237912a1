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
from .keys import Pair, fresh, travelled

__all__ = ["FORMATS", "File", "Split", "check_input_size", "given_pairs", "splits_of"]

FORMATS = ("lines", "file", "pairs")
"""What the records of files are."""

MOST_TASKS = 1_000_000
"""The most map tasks of a job, and the most reduce tasks."""

MOST_INPUT = 2**30
"""The most bytes of input of a job with data, whose records are all kept in memory."""

PADDING = re.compile(rb"(?:\A|(?<=\n))\0+")
"""Zeros before a line: a chunk was filled with them when the next record did not fit."""


@dataclass(frozen=True)
class File:
    """A file of the input."""

    path: str
    data: bytes


@dataclass(frozen=True)
class Split:
    """The input of a map task.

    Attributes
    ----------
    where : str
        Which task it is, for people.
    records : list of tuple
        Keys and values.
    identity : tuple
        Equal for splits with the same records: text, bytes and whole numbers.
    path : str or None
        The file that it is read from; None if it comes with the task.
    offset, size : int
        Where in the file it begins, and how many bytes it has.
    is_text : bool
        Whether the values are bytes, to be read as text.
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
        """What the records are found again by."""
        found = blake2b(digest_size=16)
        for part in self.identity:
            data = part if isinstance(part, bytes) else str(part).encode(errors="surrogatepass")
            found.update(b"%d:" % len(data))
            found.update(data)
        return found.digest()

    @property
    def read(self) -> Callable[[Any], Any]:
        """What gives the value of a record. It raises UnicodeDecodeError if that should be text, and is none."""
        return bytes.decode if self.is_text else fresh


def _names(files: Sequence[File]) -> list[str]:
    """The names of files without their folders; if some have the same, with those that not all are in."""
    parts = [it.path.split("/") for it in files]
    shared = max((len(it) for it in parts), default=1) - 1
    if len({it[-1] for it in parts}) == len(parts):
        return [it[-1] for it in parts]
    while len({tuple(it[:shared]) for it in parts}) > 1 or any(len(it) <= shared for it in parts):
        shared -= 1
    return ["/".join(it[shared:]) for it in parts]


def check_input_size(contents: Iterable[Sized], parameter: str) -> None:
    """Refuse files that are too large to be read into memory."""
    if (size := sum(map(len, contents))) > MOST_INPUT:
        raise ParameterError(parameter, size, f"at most {MOST_INPUT:,} bytes in all; Job.modelled has no such limit")


def splits_of(files: Iterable[File], form: str, chunk_size: int) -> list[Split]:
    """Split files: a task for each chunk; or for each file, if its records are pairs or its whole text."""
    splits: list[Split] = []
    files = list(files)
    if form == "lines" and sum(-(-len(it.data) // chunk_size) for it in files) > MOST_TASKS:
        raise ParameterError("chunk_size", chunk_size, f"a size that gives at most {MOST_TASKS:,} map tasks")
    for file, name in zip(files, _names(files), strict=True):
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
    """The lines of a file, each in the chunk in which it begins, with the byte where it begins as its key."""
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
            text = line.lstrip(b"\0")  # as PADDING says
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
    """The pairs of a file, as jobs write them: a JSON list [key, value] in each line.

    What JSON does not have is in a third member.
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
    """Return a task for each of some pairs."""
    found = []
    for number, pair in enumerate(pairs):
        if not isinstance(pair, tuple | list) or len(pair) != 2:
            raise ParameterTypeError(f"data[{number}]", pair, "a pair (key, value)")
        record = (travelled(pair[0], f"data[{number}][0]"), travelled(pair[1], f"data[{number}][1]"))
        found.append(Split(f"map task {number}", [record], ("pairs", repr([record])), None, 0, len(repr(record))))
    return found
