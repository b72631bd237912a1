"""Refuses a run of a replacement policy whose tables would not fit into memory."""

from __future__ import annotations

import math

import numpy as np
from numpy.typing import NDArray

from .._support._room import fits, has_room

PAGE_BYTES, CUSTOM_PAGE_BYTES = 200, 400
"""The peak memory for each page that a run tracks, with a built-in policy and with the user's."""

REFERENCE_BYTES = 10
"""The memory for each reference of a run that keeps a column, such as its outcomes or OPT's next uses."""

_SAMPLED_BITS = 8
_CHUNK = 1 << 16
_GOLDEN_RATIO = np.uint64(0x9E37_79B9_7F4A_7C15)


def require_tables(
    pages: NDArray[np.uint64],
    page_bits: int,
    tracked: float = math.inf,
    *,
    page_bytes: int = PAGE_BYTES,
    columns: int = 0,
    threads: int = 1,
) -> None:
    """Raise ``OutOfMemory`` unless some columns fit, and on each thread a table of at most ``tracked`` pages."""

    def size(distinct: int) -> int:
        return int(threads * page_bytes * min(tracked, distinct)) + columns * REFERENCE_BYTES * len(pages)

    if not has_room(2 * size(len(pages))):  # only then is it worth a pass over the references
        distinct = min(_estimate_distinct(pages, page_bits), len(pages))
        fits(size(distinct), "refs", f"{len(pages):,} references to about {distinct:,} pages", threads=threads)


def _estimate_distinct(pages: NDArray[np.uint64], page_bits: int) -> int:
    """Count the distinct pages in a sample that their hashes choose, which needs little memory."""
    sample: set[int] = set()
    for start in range(0, len(pages), _CHUNK):
        hashes = ((pages[start : start + _CHUNK] >> np.uint64(page_bits)) + np.uint64(1)) * _GOLDEN_RATIO
        hashes = (hashes ^ (hashes >> np.uint64(32))) * _GOLDEN_RATIO
        sample.update(hashes[hashes >> np.uint64(64 - _SAMPLED_BITS) == 0].tolist())
    return len(sample) << _SAMPLED_BITS
