"""Rejects input that cannot fit into memory, before anything is allocated for it."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Sized
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any, TypeVar

from ..errors import OutOfMemory, ParameterError

__all__ = ["MAX_YIELDED", "collected", "fits", "range_fits"]

MAX_YIELDED = 20_000_000
"""The maximum number of items taken from an iterator, which may be endless. Lists and arrays may be longer."""

_ALWAYS_FITS = 1 << 26
"""The size in bytes up to which the memory limit is not checked."""

_INTEGER_BYTES = 48
"""The memory per integer in bytes: the Python object, its slot in a list, and its copy in an array."""

_T = TypeVar("_T")


def fits(size: float, parameter: str, value: Any) -> None:
    """Raise ``OutOfMemory`` if ``size`` bytes exceed the memory limit. The error names ``parameter`` and ``value``."""
    if size > _ALWAYS_FITS and size > (limit := _memory_limit()):
        needs = f"needs about {min(size, 1e30) / 1e9:,.1f} GB; this process can have {limit / 1e9:,.1f} GB"
        raise OutOfMemory(f"memory: {parameter} = {value} {needs}")


def range_fits(values: Any, parameter: str) -> None:
    """Raise ``OutOfMemory`` if ``values`` is a range that is too long to convert to a list or an array."""
    if isinstance(values, range):
        fits((values.stop - values.start) // values.step * _INTEGER_BYTES, parameter, values)


def collected(values: Iterable[_T], parameter: str) -> list[_T]:
    """Return ``list(values)``, but refuse a huge range or an endless iterator."""
    range_fits(values, parameter)
    if isinstance(values, Sized):
        return list(values)
    items = iter(values)
    found: list[_T] = []
    while batch := list(islice(items, 1 << 16)):  # in batches, so that Ctrl+C is handled in between
        found += batch
        if len(found) > MAX_YIELDED:
            raise ParameterError(
                parameter, values, f"a list, an array, or an iterator of at most {MAX_YIELDED:,} items"
            )
    return found


def _memory_limit() -> int:
    """Return the minimum of the physical memory, the container's limit and the unused address space, in bytes."""
    if sys.platform == "win32":
        import ctypes

        status = (ctypes.c_uint64 * 8)(64)  # MEMORYSTATUSEX, which starts with its size; ullTotalPhys is the next word
        return int(status[1]) if ctypes.windll.kernel32.GlobalMemoryStatusEx(status) else sys.maxsize
    import resource

    page, address_space = os.sysconf("SC_PAGE_SIZE"), resource.getrlimit(resource.RLIMIT_AS)[0]
    limits = [page * os.sysconf("SC_PHYS_PAGES"), address_space]
    with suppress(OSError, ValueError):
        if address_space > 0:
            used = page * int(Path("/proc/self/statm").read_text(encoding="ascii").split()[0])
            limits.append(max(address_space - used, 1))
    with suppress(OSError, ValueError):
        limits.append(int(Path("/sys/fs/cgroup/memory.max").read_text(encoding="ascii")))
    return min(it for it in limits if it > 0)
