"""Refuse input that cannot fit into memory before anything is allocated for it."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Sized
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any, TypeVar

from .errors import OutOfMemory, ParameterError

__all__ = ["MOST_YIELDED", "collected", "fits", "range_fits"]

MOST_YIELDED = 20_000_000
"""The most items taken from an iterator, which may be endless. Lists and arrays may be longer."""

_ALWAYS_FITS = 1 << 26
"""A size in bytes below which the operating system is not asked."""

_INTEGER_BYTES = 48
"""The size of a Python integer, its slot in a list, and its copy in an array."""

_T = TypeVar("_T")


def fits(size: float, parameter: str, value: Any) -> None:
    """Raise ``OutOfMemory`` if ``size`` bytes, needed because ``parameter`` is ``value``, exceed all memory."""
    if size > _ALWAYS_FITS and size > (limit := _memory_limit()):
        needs = f"needs about {min(size, 1e30) / 1e9:,.1f} GB; this process can have {limit / 1e9:,.1f} GB"
        raise OutOfMemory(f"memory: {parameter} = {value} {needs}")


def range_fits(values: Any, parameter: str) -> None:
    """Raise ``OutOfMemory`` if ``values`` is a range that is too long to be made into a list or an array."""
    if isinstance(values, range):
        fits((values.stop - values.start) // values.step * _INTEGER_BYTES, parameter, values)


def collected(values: Iterable[_T], parameter: str) -> list[_T]:
    """Return ``list(values)``, but refuse a huge range or an endless iterator."""
    range_fits(values, parameter)
    if isinstance(values, Sized):
        return list(values)
    items = iter(values)
    found: list[_T] = []
    while piece := list(islice(items, 1 << 16)):  # in pieces, so that Ctrl+C is noticed
        found += piece
        if len(found) > MOST_YIELDED:
            raise ParameterError(
                parameter, values, f"a list, an array, or an iterator of at most {MOST_YIELDED:,} items"
            )
    return found


def _memory_limit() -> int:
    """Return the least of physical memory, the container's limit and the limit on the address space, in bytes."""
    if sys.platform == "win32":
        return 1 << 40  # Windows does not overcommit: a smaller allocation that is too large raises MemoryError
    import resource

    limits = [os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES"), resource.getrlimit(resource.RLIMIT_AS)[0]]
    with suppress(OSError, ValueError):
        limits.append(int(Path("/sys/fs/cgroup/memory.max").read_text(encoding="ascii")))
    return min(it for it in limits if it > 0)
