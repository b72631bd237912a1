"""Converts large tables to rows and text by columns, and within the free memory."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._compat._saved import replacing
from ..errors import OutOfMemory
from ._room import require, require_after_stop

BATCH = 8_192
"""The number of rows that are Python objects at one time."""

_ROW_BYTES = 1_000
"""The memory for each row of a batch: its objects, and its text."""

_UNCHECKED = 1 << 20
"""The most bytes that are taken without a look at the free memory, which is slow, unless a run was stopped for it."""


def reserve(size: int, task: str) -> None:
    """Raise ``OutOfMemory`` unless ``size`` more bytes fit."""
    (require if size > _UNCHECKED else require_after_stop)(size, task)


@contextmanager
def reserving(size: int, task: str) -> Iterator[None]:
    """Like :func:`reserve`, for a block whose ``size`` is an estimate, since users' values can have any size."""
    reserve(size, task)
    try:
        yield
    except OutOfMemory:
        raise
    except MemoryError:
        raise OutOfMemory(f"memory: {task} needs more than this process can have") from None


def batches(count: int, task: str) -> Iterator[slice]:
    """Divide ``count`` rows into slices, and check before each that its objects fit into memory."""
    for start in range(0, count, BATCH):
        stop = min(start + BATCH, count)
        reserve(_ROW_BYTES * (stop - start), task)
        yield slice(start, stop)


def exported(pieces: Iterable[str], path: str | os.PathLike[str] | None, task: str) -> str | None:
    """Write text to a file atomically and piece by piece, as UTF-8. If ``path`` is None, return the text instead."""
    with reserving(0, task):
        if path is None:
            texts = list(pieces)
            is_ascii = all(text.isascii() for text in texts)
            reserve(sum(map(len, texts)) * (1 if is_ascii else 4), task)
            return "".join(texts)
        with replacing(path) as draft, draft.open("wb") as file:
            # A lone surrogate has no UTF-8 encoding. JSON writes it as a backslash escape too.
            file.writelines(piece.encode("utf-8", "backslashreplace") for piece in pieces)
    return None


def json_scalars(values: Sequence[Any], *, ensure_ascii: bool = True) -> list[str]:
    """Return the JSON of each number, string, bool or None. One call for all is ten times as fast as one for each."""
    text = json.dumps(values, ensure_ascii=ensure_ascii, separators=("\n", ":"))
    return text[1:-1].split("\n") if values else []  # a line break within a string is escaped


def json_lines(columns: Mapping[str, Sequence[str]]) -> str:
    """Return a line with a JSON object for each row, given the JSON of each cell."""
    template = "{" + ", ".join(f'"{name}": %s' for name in columns) + "}\n"
    return "".join(map(template.__mod__, zip(*columns.values(), strict=True)))


def decoded(codes: NDArray[Any], words: Sequence[Any], missing: Any = None) -> list[Any]:
    """Return the word for each code, and ``missing`` for one beyond ``words``."""
    table = np.array([*words, missing], object)
    cells: list[Any] = table[np.minimum(codes.astype(np.int64), len(words))].tolist()
    return cells
