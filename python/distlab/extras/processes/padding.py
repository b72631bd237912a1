"""Pads the environment of a Go program, so that its variables do not change the heap.

Go copies each ``NAME=value`` to its heap, whose size decides when the garbage collector starts. The allocator rounds
a size up to its size class. So two environments give the same heap if they have equally many entries in each class,
in the same order.
"""

from __future__ import annotations

import os
import string
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator
from itertools import islice

__all__ = ["padded"]

_MARKER = {"DISTLAB_PADDED": "1"}
"""Makes the tracer sort the entries by length. An order that is chosen here would not survive a shell."""

_SLOTS = {
    2: 0,  # no name of one letter is safe to take
    **dict.fromkeys(range(3, 17), 12),  # Go packs these into shared blocks, so each length is a class
    **dict.fromkeys([24, 32, 48, 64], 64),
    **dict.fromkeys([80, 96, 112, 128], 16),
    **dict.fromkeys([*range(144, 257, 16), *range(288, 513, 32), 576, 640, 704, 768, 896, 1024], 4),
    **dict.fromkeys([1152, 1280, 1408, 1536, 1792, 2048], 2),
    **dict.fromkeys([2304, 2688, 3072, 3200, 3456, 4096], 1),
}
"""The number of entries for each of Go's size classes, in bytes.

Together they take 90 to 100 KB. That is far from a multiple of 64 KB, to which the tracer aligns the stack.
"""


def padded(environment: dict[str, str]) -> dict[str, str]:
    """Return an environment with a dummy variable in each free slot. Variables that find no slot are kept too."""
    whole, sizes = environment | _MARKER, list(_SLOTS)
    lengths = (len(os.fsencode(f"{name}={value}")) for name, value in whole.items())
    used = Counter(bisect_left(sizes, length) for length in lengths)
    for index, (size, slots) in enumerate(_SLOTS.items()):
        free = (name for name in _dummy_names(size) if name not in whole)
        for name in islice(free, max(0, slots - used[index])):
            whole[name] = "." * (size - len(name) - 1)
    return whole


def _dummy_names(size: int) -> Iterator[str]:
    """Yield names that fit into an entry of this size."""
    prefix = "_" if size == 3 else f"_{size}"
    yield from (prefix + letter for letter in string.ascii_letters)
    if size > 16:
        yield from (f"{prefix}_{letter}" for letter in string.ascii_letters)
