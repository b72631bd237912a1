"""Rejects input that cannot fit into memory before anything is allocated for it, and stops runs that outgrow it."""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Callable, Iterable, Sized
from importlib import import_module
from itertools import islice
from types import FunctionType, ModuleType
from typing import Any, TypeVar

from ..errors import OutOfMemory, ParameterError
from ._free_memory import Free, free_memories, release_freed_memory, resident_size
from ._free_memory import memory_limit as _memory_limit
from ._platform import TAB_MEMORY, search_memory, used_tab_memory

__all__ = [
    "MAX_YIELDED",
    "collected",
    "fits",
    "free_size",
    "has_room",
    "range_fits",
    "require",
    "require_after_stop",
    "require_copy",
    "resident_size",
    "room_to_run",
    "search_guard",
    "within_free_memory",
]

MAX_YIELDED = 20_000_000
"""The maximum number of items taken from an iterator, which may be endless. Lists and arrays may be longer."""

_ALWAYS_FITS = 1 << 21
"""The size in bytes up to which the memory limit is not checked."""

_THREAD_HEAP = 64 << 20
"""The address space that glibc reserves for the heap of a new thread, if twice as much is free."""

_INTEGER_BYTES = 48
"""The memory per integer in bytes: the Python object, its slot in a list, and its copy in an array."""

_RESERVE, _PHYSICAL_RESERVE = 8 << 20, 32 << 20
"""The fewest bytes that a run leaves of the address space, and of the physical memory, which is only estimated."""

_RESERVED_SHARE = 6
"""A run also leaves this part of what it has taken, which is enough to save it."""

_MARGIN, _RESCUE_MARGIN = 4 << 20, 1 << 20
"""The bytes that a reader leaves free, and those that a save or a summary leaves, which must still work after it."""

_SMALL = 1 << 18
"""The most bytes that a summary reads at once when memory is short."""

_DERIVED = 8
"""The memory of all that a reader may derive from the data that it gets, as a multiple of that data."""

_SWITCH = "DISTLAB_MEMORY_CHECK"
"""With the value 0, this environment variable turns off the checks of free memory, which keep a margin."""

_OVERRIDE = f"To go on at the risk of ending the process, set the environment variable {_SWITCH}=0"

_T = TypeVar("_T")

_free_at_stop: int | None = None
"""The bytes that were free when a run was last stopped, until there are far more again."""


def fits(size: float, parameter: str, value: Any, *, threads: int = 0) -> None:
    """Raise ``OutOfMemory`` unless ``size`` bytes fit, for work on so many new ``threads``.

    The error names ``parameter`` and ``value``.
    """
    if size <= _ALWAYS_FITS:
        return
    if size > _THREAD_HEAP and size > (limit := _memory_limit()):
        needs = f"needs about {min(size, 1e30) / 1e9:,.1f} GB; this process can have {limit / 1e9:,.1f} GB"
        raise OutOfMemory(f"memory: {parameter} = {value} {needs}")
    require(int(size) + _heaps(threads), f"{parameter} = {value}")


def free_size(threads: int = 0) -> int:
    """Return the bytes that work on so many new ``threads`` may allocate."""
    if (free := _spare(_MARGIN, _MARGIN, may_reuse=False)[0]) < _THREAD_HEAP:
        reusable = (size for size in (_THREAD_HEAP, _THREAD_HEAP // 4) if _spare(size, size)[0] >= 0)
        free = max(free, next(reusable, _RESCUE_MARGIN))
    return max(free - _heaps(threads), _RESCUE_MARGIN)


def _heaps(threads: int) -> int:
    """Return the part of a limited address space that so many new threads take from large allocations."""
    limited = [free.size for free in free_memories() if free.counts_capacity] if threads else []
    return _THREAD_HEAP * min(threads, max(min(limited, default=0) // _THREAD_HEAP - 1, 0))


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


def _spare(size: int, physical_size: int, *, may_reuse: bool = True, blocks: int = 1) -> tuple[int, Free]:
    """Return the bytes that remain after so many of the address space and of the physical memory, and their limit.

    The used address space includes memory that was freed. With ``may_reuse``, that counts as free if the allocator
    can use it again, in so many ``blocks``. It is of no use to a new thread or library.
    """

    def left(free: Free) -> tuple[int, Free]:
        if may_reuse and free.counts_capacity and free.size < size and _can_allocate(size + _RESCUE_MARGIN, blocks):
            return _RESCUE_MARGIN, free
        return free.size - (size if free.counts_capacity else physical_size), free

    if os.environ.get(_SWITCH) == "0":
        return sys.maxsize, Free(sys.maxsize, sys.maxsize, "")
    if (found := min(map(left, free_memories())))[0] >= 0:
        return found
    release_freed_memory()
    return min(map(left, free_memories()))


def _can_allocate(size: int, blocks: int) -> bool:
    import numpy as np

    try:
        _ = [np.empty(size // blocks, np.uint8) for _ in range(blocks)]  # touches no page
    except (MemoryError, ValueError):
        return False
    return True


def _is_after_stop() -> bool:
    """Return whether a run was stopped, and memory is still about as short."""
    global _free_at_stop
    if _free_at_stop is not None:
        ample = 2 * _free_at_stop + _PHYSICAL_RESERVE
        # A block of up to 64 MB may be in the heap of an ended thread, and not in that of a deleted run.
        is_reusable = _spare(max(ample, _free_at_stop + (64 << 20)), ample, blocks=256)[0] >= 0
        if is_reusable or _spare(0, 0)[0] > ample or _spare(max(ample, 64 << 20), ample)[0] >= 0:
            _free_at_stop = None
    return _free_at_stop is not None


def has_room(size: int) -> bool:
    """Return whether ``size`` more bytes fit into memory."""
    return size < _RESCUE_MARGIN or _spare(size + _MARGIN, size + _MARGIN, may_reuse=False)[0] >= 0


def require(size: int, task: str, held: int = 0) -> int:
    """Raise ``OutOfMemory`` unless ``size`` more bytes fit. The native module cannot survive a failed allocation.

    After a stop, there must also be room for what a reader derives from these bytes, and from the ``held`` ones that
    its task has got before. Return the bytes that may be allocated without another call.
    """
    factor = 1 if task == "saving to a file" or _free_at_stop is None else _DERIVED
    is_rescue = task == "saving to a file" or size + held <= _SMALL
    margin = _RESCUE_MARGIN if is_rescue else min(max(size, _MARGIN), _PHYSICAL_RESERVE)
    needed = factor * (size + held) - held + margin
    spare, free = _spare(needed, needed, may_reuse=is_rescue or factor == 1)
    if spare < 0 and factor > 1 and not _is_after_stop():
        return require(size, task, held)
    if spare < 0:
        advice = " Save the cluster with save(path), and load it where there is more memory." if factor > 1 else ""
        raise OutOfMemory(f"memory: {task} needs about {needed / 1e6:,.0f} MB more, but {free}.{advice} {_OVERRIDE}")
    if _free_at_stop is None:
        return spare // 2
    return min(spare // (2 * _DERIVED), max(size + held, _SMALL))  # a small task must not grow large unchecked


def require_after_stop(size: int, task: str) -> None:
    """Like :func:`require`, for a generous estimate of all that a task needs. It applies only after a stop."""
    if _is_after_stop():
        require(size // _DERIVED, task)


def within_free_memory(budget: int) -> int:
    """Return a search's budget of bytes, which is at most half of the free memory, and less after a stop."""
    free = max(_spare(0, 0)[0] // _DERIVED, 1) if _is_after_stop() else free_size(threads=1) // 2
    return min(search_memory(budget), free)


def search_guard() -> Callable[..., None] | None:
    """Return a function for a search to call periodically, which raises ``OutOfMemory`` before a browser's tab is full.

    A search's own budget does not count the contents of states in Python. Outside a browser, the result is None.
    """
    if not TAB_MEMORY:
        return None
    limit = max(TAB_MEMORY * 3 // 4, used_tab_memory())  # memory that was freed earlier still counts as used

    def guard(*_: object) -> None:
        if used_tab_memory() > limit:
            raise OutOfMemory("memory: the search has filled the browser's memory. Use max_states=, or smaller states")

    return guard


def require_copy(value: object) -> None:
    """After a stop, raise ``OutOfMemory`` unless a deep copy of a user's value fits."""
    if not _is_after_stop():
        return
    size, limit, pending = 0, _spare(0, 0)[0] // _DERIVED, [value]
    while pending and (size := size + sys.getsizeof(item := pending.pop())) < limit:
        if not isinstance(item, type | FunctionType | ModuleType):
            pending += gc.get_referents(item)
    require(size, "reading this state")


def room_to_run(
    now: float, sizes: tuple[int, int, int, int], grown: int = 0, is_full: bool = False, is_streamed: bool = True
) -> int:
    """Return the bytes by which a run may grow until the next call. Raise ``OutOfMemory`` if it must stop.

    ``sizes`` has the numbers of its requests, of its operations in all parts, of trace rows, and of pending events. It
    has ``grown`` by so many bytes, and ``is_full`` if one of its large collections could not grow. It
    ``is_streamed`` if a save writes all its states piece by piece.
    """
    global _free_at_stop
    requests, operations, rows, pending = sizes
    share = grown // _RESERVED_SHARE
    spare, free = _spare(max(share, _RESERVE), max(share, _PHYSICAL_RESERVE))
    if spare >= 0 and not is_full:
        if spare < _PHYSICAL_RESERVE and "numpy" in sys.modules:
            import_module("numpy.ma")  # otherwise a summary imports it, and takes the room of the save
        return (spare + max(share, _RESERVE)) // 4  # a run grows far less than it is assumed to, so the reserve stays
    _free_at_stop = max(free.size, 0)
    uses = [
        (100 * operations, f"the history and logs of {requests:,} requests (end the workload sooner)"),
        (100 * rows, f'{rows:,} rows of the trace (choose trace="summary", or lower limits={{"trace_rows": ...}})'),
        (200 * pending, f"{pending:,} pending events"),
    ]
    listed = [text for size, text in sorted(uses, reverse=True) if size > 1e6]
    working = (
        "save(path) and summary() of a workload still work, if they did before; other readers"
        if is_streamed
        else "summary() of a workload still works. Hosts cannot be saved, and Python state machines and the memories "
        "of invariants are saved whole, so save(path) and other readers"
    )
    raise OutOfMemory(
        f"memory: the run was stopped at t = {now:g} s, since {free}. The memory holds "
        + ", ".join([*listed, "the states and queues of the nodes"])
        + f", and the other objects of this process. {working} work only if they fit. {_OVERRIDE}"
    )
