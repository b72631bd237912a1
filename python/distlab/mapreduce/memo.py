"""Memoization of job results, keyed by the input and by the functions with everything that they reference."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from types import FunctionType
from typing import Any, TypeVar
from weakref import WeakValueDictionary

from .._core import encode
from .._support._process import ProcessLock
from .._usercode.modules import is_library
from .._usercode.walker import (
    ATOMS,
    DEFINITIONS,
    WRAPPERS,
    Reached,
    Reference,
    names_in,
    reduced,
    references,
    unnamed,
    walk,
)
from ..errors import SerializationError

__all__ = ["TaskCache", "clear_cache", "forget", "is_installed", "memoized", "task_cache"]

CAPACITY = 100
"""The maximum number of cached results. The least recently used one is evicted first."""
MAX_STATES = 8
"""For functions that modify their own variables: how many post-run states a cache entry also matches."""
EXTERNAL_NAMES = frozenset(
    (
        *(
            "open",
            "read_text",
            "read_bytes",
            "read_csv",
            "load",
            "loadtxt",
            "fromfile",
            "listdir",
            "scandir",
            "iterdir",
        ),
        *("globals", "vars", "eval", "exec", "modules", "__import__", "import_module"),
        *("environ", "getenv", "input", "stdin", "urlopen", "connect", "check_output"),
    )
)
"""Functions that use one of these names may depend on external state, such as files, and are never cached."""

T = TypeVar("T")
Snapshot = list[Any]


class _ByIdentity:
    """Wraps an immutable object so that it is compared by identity."""

    def __init__(self, it: Any) -> None:
        self.it = it

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _ByIdentity) and other.it is self.it

    def __hash__(self) -> int:
        return id(self.it)


@dataclass
class _Entry:
    settings: Any
    snapshots: list[Snapshot]  # the states of the functions before the first call and after later ones
    result: Any


class TaskCache:
    """A cache of map task results by the digest of their input. It holds only weak references.

    Attributes
    ----------
    results : mapping of bytes to object
        The results.
    is_checked : bool
        Whether the function has passed the check for determinism.
    """

    def __init__(self) -> None:
        self.results: WeakValueDictionary[bytes, Any] = WeakValueDictionary()
        self.is_checked = False


_entries: list[_Entry] = []
_lock = ProcessLock()


def clear_cache() -> None:
    """Clear the cached results of jobs' functions, so that the next job calls them again.

    Use this if a function depends on something that distlab cannot detect, such as a file that a library reads. A
    function that itself opens files or looks up names dynamically is called for every job anyway.
    ``forget`` is the old name.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.mapreduce.clear_cache()
    """
    with _lock:
        _entries.clear()


forget = clear_cache


def memoized(functions: Iterable[Any], settings: Any, compute: Callable[[], T]) -> T:
    """Return the result of an earlier call with the same functions and settings, or compute it.

    Two functions are the same if their code and everything that they reference are equal: globals, closure variables,
    attributes of classes and objects, defaults and other functions. State that they modify themselves, such as a call
    counter, must be as it was before or after the earlier call. If they reference something that cannot be compared,
    such as an open file, or may read files, the result is computed every time.

    Examples
    --------
    >>> from distlab.mapreduce.memo import memoized
    >>> calls = []
    >>> def answer():
    ...     calls.append("called")
    ...     return 42
    >>> memoized([answer], None, answer), memoized([answer], None, answer), len(calls)
    (42, 42, 1)
    """
    functions = list(functions)
    before = _snapshot(functions)
    if before is None:
        return compute()
    entry = _find(settings, before)
    if entry is None:
        entry = _Entry(settings, [before], compute())
        _store(entry, functions)
    result: T = entry.result
    return result


@contextmanager
def task_cache(functions: Iterable[Any], settings: Any) -> Iterator[TaskCache]:
    """Yield the task cache for these functions and settings, to look up results and to add new ones."""
    functions = list(functions)
    before = _snapshot(functions)
    entry = None if before is None else _find(settings, before)
    if entry is None:
        entry = _Entry(settings, [] if before is None else [before], TaskCache())
    yield entry.result
    if before is not None:
        _store(entry, functions)


def _find(settings: Any, snapshots: Snapshot) -> _Entry | None:
    """Return the cache entry for these settings and function states, and mark it as most recently used."""
    with _lock:
        for position, entry in reversed(list(enumerate(_entries))):
            if entry.settings == settings and snapshots in entry.snapshots:
                _entries.append(_entries.pop(position))
                return entry
    return None


def _store(entry: _Entry, functions: list[Any]) -> None:
    """Store an entry, together with the state in which the computation has left the functions."""
    after = _snapshot(functions)
    if after is None:
        return
    if after not in entry.snapshots:
        entry.snapshots.append(after)
        del entry.snapshots[1:-MAX_STATES]
    with _lock:
        if not any(it is entry for it in _entries):
            _entries.append(entry)
            del _entries[:-CAPACITY]


def _snapshot(functions: Iterable[Any]) -> Snapshot | None:
    """Return a comparable description of the functions and all that they reach; None if that is impossible."""
    found: Snapshot = []
    numbers: dict[int, int] = {}  # of the objects that the walk visits, by their ids

    def record(reached: Reached) -> Iterator[Reference]:
        fact, parts = _content(reached)
        found.append(fact)
        for via, name, part in parts:
            if (summary := _summary(part)) is None:
                summary = numbers.setdefault(id(part), len(numbers))
                yield via, name, part
            found.append((via, name, summary))

    try:
        list(walk([list(functions)], record))
    except Exception:  # copying a user's object may raise any exception
        return None
    return found


def _summary(value: Any) -> object:
    """Return a comparable form of plain data or of a library's code, and None for an object that must be visited."""
    if isinstance(value, DEFINITIONS):
        return _ByIdentity(value) if is_library(value) else None
    with suppress(SerializationError, ValueError):
        return None if isinstance(value, WRAPPERS) else encode(value)
    return repr(value) if type(value) in ATOMS else None


def _content(reached: Reached) -> tuple[object, Iterable[Reference]]:
    """Return a comparable fact about an object, and its parts. Raise an error if it rules out caching."""
    value = reached.value
    if isinstance(value, FunctionType):
        if not EXTERNAL_NAMES.isdisjoint(names_in(value.__code__)):
            raise ValueError(f"{value.__qualname__} may depend on external state")
        return value.__code__, references(value)
    if isinstance(value, DEFINITIONS + WRAPPERS) or type(value) in (dict, list, tuple):
        return _ByIdentity(value if isinstance(value, type) else type(value)), references(value, reached.names)
    if hasattr(type(value), "load_from"):
        raise ValueError("the cache would keep this cluster alive")
    if not isinstance(parts := reduced(value), str):
        return None, unnamed("native", parts)
    if hasattr(value, "__wrapped__"):  # a memoized function
        size = value.cache_info().currsize if hasattr(value, "cache_info") else None
        return size, unnamed("wrapped", [value.__wrapped__])
    return _ByIdentity(value), ()  # a global that is pickled by name, and is assumed to be immutable


# The names in version 0.2.0.
Drawer = TaskCache
drawer = task_cache
is_installed = is_library
recalled = memoized
