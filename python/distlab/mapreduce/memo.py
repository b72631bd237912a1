"""Memoization of job results, keyed by the input and by the functions with everything that they reference."""

from __future__ import annotations

import copyreg
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from types import FunctionType, GetSetDescriptorType, MemberDescriptorType, MethodType, ModuleType
from typing import Any, TypeVar
from weakref import WeakValueDictionary

from .._core import encode
from .._process import ProcessLock
from .._usercode.modules import is_library
from .._usercode.walker import closure_of, names_in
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
Snapshot = dict[tuple[str, ...], Any]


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

    Use this if a function depends on something that distlab cannot detect, such as a file that a library reads.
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
    """Return a snapshot of the functions and all that they reference, by path; None if that is impossible."""
    walker = _Walker()
    try:
        for position, function in enumerate(functions):
            walker.visit(function, (str(position),))
    except Exception:  # copying a user's object may raise any exception
        return None
    return walker.found


class _Walker:
    """Walks the object graph of functions, and records a comparable value for each path."""

    def __init__(self) -> None:
        self.found: Snapshot = {}
        self._seen: dict[int, tuple[Any, tuple[str, ...]]] = {}  # holds each object, so that its id is not reused

    def visit(self, it: Any, where: tuple[str, ...], names: Iterable[str] = ()) -> None:
        """Record an object. Of a module, record only the attributes in ``names``."""
        if isinstance(it, FunctionType | type | ModuleType):
            if is_library(it):
                self.found[where] = _ByIdentity(it)
                return
        elif not isinstance(it, MethodType):
            try:
                self.found[where] = encode(it)
                return
            except (SerializationError, ValueError):
                pass
        if id(it) in self._seen:
            self.found[where] = self._seen[id(it)][1]
            return
        self._seen[id(it)] = (it, where)
        if isinstance(it, FunctionType):
            self._function(it, where)
        elif isinstance(it, ModuleType):
            self._all({name: vars(it)[name] for name in names if name in vars(it)}, where, names)
        elif isinstance(it, type):
            self._class(it, where)
        elif type(it) is dict:
            self._all({str(position): pair for position, pair in enumerate(it.items())}, where)
        elif type(it) in (list, tuple):
            self._all({str(position): inner for position, inner in enumerate(it)}, where)
        else:
            self._object(it, where)

    def _all(self, items: dict[str, Any], where: tuple[str, ...], names: Iterable[str] = ()) -> None:
        self.found[where] = len(items)
        for name, inner in items.items():
            self.visit(inner, (*where, name), names)

    def _function(self, it: FunctionType, where: tuple[str, ...]) -> None:
        if not EXTERNAL_NAMES.isdisjoint(names_in(it.__code__)):
            raise ValueError(f"{it.__qualname__} may depend on external state")
        self.found[where] = it.__code__
        self.visit((it.__defaults__, it.__kwdefaults__, vars(it)), (*where, "its own"))
        for name, inner in closure_of(it).items():
            self.visit(inner, (*where, name), names_in(it.__code__))
        for name in names_in(it.__code__):
            if name in it.__globals__:
                self.visit(it.__globals__[name], (*where, name), names_in(it.__code__))
            elif (module := _imported(name, it)) is not None:
                self.visit(module, (*where, name), names_in(it.__code__))

    def _class(self, it: type, where: tuple[str, ...]) -> None:
        self.found[where] = _ByIdentity(it)
        for position, base in enumerate(it.__mro__[1:]):
            self.visit(base, (*where, str(position)))
        for name, value in vars(it).items():
            inner = getattr(value, "__func__", value)
            if isinstance(inner, property):
                inner = (inner.fget, inner.fset)
            own = name.startswith(("__", "_abc_")) and not isinstance(inner, FunctionType)
            if not own and not isinstance(inner, GetSetDescriptorType | MemberDescriptorType):
                self.visit(inner, (*where, name))

    def _object(self, it: Any, where: tuple[str, ...]) -> None:
        """Record an object through its pickle representation."""
        if hasattr(type(it), "load_from"):
            raise ValueError("the cache would keep this cluster alive")
        reduce = copyreg.dispatch_table.get(type(it))
        made = it.__reduce_ex__(4) if reduce is None else reduce(it)
        if isinstance(made, str) and hasattr(it, "__wrapped__"):  # a memoized function
            self.found[where] = it.cache_info().currsize if hasattr(it, "cache_info") else None
            self.visit(it.__wrapped__, (*where, "wrapped"))
        elif isinstance(made, str):  # a global that is pickled by name, and is assumed to be immutable
            self.found[where] = _ByIdentity(it)
        else:
            parts = [list(part) if isinstance(part, Iterator) else part for part in made]
            self._all({str(position): part for position, part in enumerate(parts)}, where)


def _imported(name: str, function: FunctionType) -> ModuleType | None:
    """Return the already loaded module that a function may import under this name when it is called."""
    package = function.__globals__.get("__package__")
    return sys.modules.get(name) or sys.modules.get(f"{package}.{name}")


# The names in version 0.2.0.
Drawer = TaskCache
drawer = task_cache
is_installed = is_library
recalled = memoized
