"""Lists and dicts that record which entries may have changed, so that the checkers of consensus skip all others.

Without them, each step must compare a whole log, since a bug may rewrite any entry. An entry changes in one of these
ways, and `Tracked.changes_since` covers each:

1. A method of the collection replaces or moves it. Those methods record its key.
2. It is read from the collection, and changed in place. A collection with mutable entries records reads too.
3. It is changed through a reference from an earlier step. A recorded entry remains a suspect until its reference counts
   show that only the collection refers to its mutable parts.

Copies, pickles and encodings of a tracked collection are those of a plain one. A node whose code could still tell the
difference, or bypass the record, keeps its plain collection. Since native code can bypass it unseen, all entries are
compared from time to time.
"""

from __future__ import annotations

import itertools
import operator
from collections.abc import Callable, Iterable, Iterator
from enum import Enum
from sys import getrefcount
from types import FunctionType
from typing import Any, ClassVar

from .modules import is_library
from .walker import (
    ATOMS,
    DEFINITIONS,
    Reached,
    Reference,
    attributes_of,
    functions_of,
    items_of,
    names_in,
    references,
    unnamed,
    walk,
    wrapped_by,
)

__all__ = ["Tracked", "track"]

_MAX_DEPTH = 20
"""The depth of nesting from which an entry counts as aliased."""
_MAX_SEARCHED = 64
"""The number of objects in a node that are searched for a collection, and the number of items in each."""
_ENTRIES_PER_STEP = 8
"""The average number of entries in each step for which the full comparisons account."""
_NEEDS_EXACT_TYPE = frozenset(("heapq", "_heapq", "marshal", "yaml"))
"""Modules that bypass the methods of a subclass, or refuse it."""
_REVEALS_TYPE = frozenset(("type", "__class__", "__setitem__", "__delitem__"))
"""Names with which a function that also names ``list`` or ``dict`` may do the same."""

_versions = itertools.count()


class Tracked:
    """The base class of tracked collections."""

    _with_reads: ClassVar[type[Tracked]]  # the subclass that also records reads
    _entry: ClassVar[Callable[..., Any]]  # returns an entry without recording the read
    __len__: Callable[[], int]

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._touched: dict[Any, None] = {}  # the keys that were written or read in this version
        self._suspects: dict[Any, None] = {}  # the keys of the entries that may be aliased
        self._version = next(_versions)  # unique among all collections
        self._previous: tuple[int, Iterable[Any]] = (-1, ())  # the version before, and the keys touched in it
        self._steps = 0  # since the last full comparison

    def changes_since(self, version: int | None, has_mutable_entries: bool) -> tuple[int, list[Any] | None]:
        """Return the present version, and the keys that may have changed since ``version``; None if any may have."""
        if has_mutable_entries and type(self) is not self._with_reads:
            self.__class__ = self._with_reads
            self._touch_all()
        touched, self._touched = self._touched, {}
        if type(self) is self._with_reads:
            self._suspects |= touched
            touched = self._suspects.copy()
            self._clear_suspects()
        if touched:
            self._previous, self._version = (self._version, touched), next(_versions)
        self._steps += 1
        if self._steps * _ENTRIES_PER_STEP > len(self):
            self._steps, self._previous, self._version = 0, (-1, ()), next(_versions)
        if version == self._version:
            return self._version, []
        return self._version, list(self._previous[1]) if version == self._previous[0] else None

    def _clear_suspects(self) -> None:
        """Drop suspects that are not aliased. It examines only some, because that costs more than comparing them."""
        keys = list(self._suspects)
        count = 8 + len(keys) // 32
        self._suspects = dict.fromkeys(keys[count:])
        for key in keys[:count]:
            try:
                parts = [self._entry(key)]
            except LookupError:
                continue
            if _is_aliased(parts, _MAX_DEPTH, is_exposed=False):
                self._suspects[key] = None

    def _touch_all(self) -> None:
        raise NotImplementedError


def _touching_all(method: Callable[..., Any]) -> Any:
    """Wrap a method that may read or move every entry."""

    def wrapper(self: Tracked, /, *args: Any, **kwargs: Any) -> Any:
        self._touch_all()
        return method(self, *args, **kwargs)

    return wrapper


def _touching_key(method: Callable[..., Any]) -> Any:
    """Wrap a method of dicts that reads or writes the entry of its first argument."""

    def wrapper(self: Tracked, key: Any, /, *args: Any) -> Any:
        self._touched[key] = None
        return method(self, key, *args)

    return wrapper


class TrackedList(Tracked, list[Any]):
    """A list that records writes. Appended entries are found by their positions."""

    _entry = list.__getitem__
    _stable = 0  # the number of leading entries that have not moved in this version
    untracked = list.copy

    def changes_since(self, version: int | None, has_mutable_entries: bool) -> tuple[int, list[Any] | None]:
        """Return the present version, and the positions that may have changed, in ascending order."""
        for position in range(self._stable, len(self)):
            self._touched[position] = None
        self._stable = len(self)
        version, positions = super().changes_since(version, has_mutable_entries)
        return version, positions and sorted(positions)

    def _touch_all(self) -> None:
        self._touched = dict.fromkeys(range(len(self)))
        self._stable = 0

    def _move_from(self, index: Any) -> None:
        """Record that the entries from a position or slice on may move."""
        start, stop, step = (index if isinstance(index, slice) else slice(index, None)).indices(len(self))
        self._stable = min(self._stable, start if step > 0 else stop + 1)

    def __setitem__(self, index: Any, value: Any) -> None:
        if isinstance(index, slice):
            self._move_from(index)
            list.__setitem__(self, index, value)
        else:
            list.__setitem__(self, index, value)
            self._touched[operator.index(index) % len(self)] = None

    def __delitem__(self, index: Any) -> None:
        self._move_from(index)
        list.__delitem__(self, index)

    def insert(self, index: Any, value: Any, /) -> None:
        """Insert an entry before a position."""
        self._move_from(index)
        list.insert(self, index, value)

    def pop(self, index: Any = -1, /) -> Any:
        """Remove and return an entry."""
        self._move_from(index)
        return list.pop(self, index)

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return list, (), None, iter(self)

    clear = _touching_all(list.clear)
    remove = _touching_all(list.remove)
    reverse = _touching_all(list.reverse)
    sort = _touching_all(list.sort)
    __imul__ = _touching_all(list.__imul__)


class _ListWithReads(TrackedList):
    def __getitem__(self, index: Any) -> Any:
        found = list.__getitem__(self, index)
        if isinstance(index, slice):
            self._touched |= dict.fromkeys(range(len(self))[index])
        else:
            self._touched[operator.index(index) % len(self)] = None
        return found

    def __iter__(self) -> Iterator[Any]:
        return self._reading(enumerate(list.__iter__(self)))

    def __reversed__(self) -> Iterator[Any]:
        return self._reading(zip(itertools.count(len(self) - 1, -1), list.__reversed__(self)))

    def _reading(self, entries: Iterable[tuple[int, Any]]) -> Iterator[Any]:
        for position, entry in entries:
            self._touched[position] = None
            yield entry

    copy = _touching_all(list.copy)
    __add__ = _touching_all(list.__add__)
    __radd__ = _touching_all(lambda *_: NotImplemented)  # the left operand then reads the entries directly
    __mul__ = _touching_all(list.__mul__)
    __rmul__ = _touching_all(list.__rmul__)


class TrackedDict(Tracked, dict[Any, Any]):
    """A dict that records writes. The checkers ignore deletions."""

    _entry = dict.__getitem__

    def untracked(self) -> dict[Any, Any]:
        """Return a plain copy, without recording reads."""
        return dict(dict.items(self))

    def _touch_all(self) -> None:
        self._touched = dict.fromkeys(self)

    def update(self, /, *args: Any, **kwargs: Any) -> None:
        """Add or replace entries."""
        for key, entry in dict(*args, **kwargs).items():
            self[key] = entry

    def __ior__(self, other: Any) -> Any:  # type: ignore[misc]
        self.update(other)
        return self

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return dict, (), None, None, iter(self.items())

    __setitem__ = _touching_key(dict.__setitem__)
    setdefault = _touching_key(dict.setdefault)


class _DictWithReads(TrackedDict):
    def __iter__(self) -> Iterator[Any]:
        return dict.__iter__(self)  # with this override, copies and merges read through __getitem__

    __getitem__ = _touching_key(dict.__getitem__)
    get = _touching_key(dict.get)
    items = _touching_all(dict.items)
    values = _touching_all(dict.values)


TrackedList._with_reads, TrackedDict._with_reads = _ListWithReads, _DictWithReads


def _references(parts: list[Any], position: int) -> int:
    """Return the number of references to an item, apart from the one at this position."""
    return getrefcount(parts[position]) - 2


def _is_aliased(parts: list[Any], depth: int, *, is_exposed: bool) -> bool:
    """Return whether a mutable object in ``parts``, a new list of an object's parts, can be reached in another way."""
    for position in range(len(parts)):
        kind = type(parts[position])
        if kind in ATOMS or issubclass(kind, Enum):
            continue
        is_shared = is_exposed or _references(parts, position) > 1
        if depth == 0 or (is_shared and not _is_frozen(kind)):
            return True
        inner = items_of(parts[position]) or list(attributes_of(parts[position]).values())
        if _is_aliased(inner, depth - 1, is_exposed=is_shared):
            return True
    return False


def _is_frozen(kind: type) -> bool:
    return issubclass(kind, tuple | frozenset) or getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)


def track(node: Any, address: int) -> None:
    """Replace the list or dict at ``address`` with a tracked one, if all references to it are found in ``node``."""
    places, found = _places(node, address)
    if not places or type(found[0]) not in (list, dict) or _references(found, 0) != len(places):
        return
    if _may_notice({type(node), *(type(holder) for holder, _ in places)}):
        return
    tracked = (TrackedList if type(found[0]) is list else TrackedDict)(found[0])
    for holder, key in places:
        if type(holder) is dict:
            holder[key] = tracked
        else:
            object.__setattr__(holder, key, tracked)


def _may_notice(classes: Iterable[type]) -> bool:
    """Return whether methods of these classes, or functions that they reach, may treat a subclass differently."""
    methods = [function for owner in classes for function in functions_of(owner).values()]
    for reached in walk(methods, _callees):
        if getattr(reached.value, "__module__", None) in _NEEDS_EXACT_TYPE:
            return True
        names = set(names_in(reached.value.__code__) if _is_nodes_code(reached) else ())
        if names & _NEEDS_EXACT_TYPE or (names & _REVEALS_TYPE and names & {"list", "dict"}):
            return True
    return False


def _is_nodes_code(reached: Reached) -> bool:
    """Return whether an object is a method of the node, or a function of the user or of its caller's module."""
    function, caller = reached.value, reached.source
    if type(function) is not FunctionType:
        return False
    return caller is None or not is_library(function) or function.__module__ == getattr(caller.value, "__module__", "")


def _callees(reached: Reached) -> Iterable[Reference]:
    found = references(reached.value) if _is_nodes_code(reached) else unnamed("wrapped", wrapped_by(reached.value))
    return [(via, name, target) for via, name, target in found if callable(target)]


def _places(node: Any, address: int) -> tuple[list[tuple[Any, Any]], list[Any]]:
    """Return the objects and dicts that refer to the object at ``address``, each with its key; and that in a list."""
    places, found = [], list[Any]()

    def follow(reached: Reached) -> Iterator[Reference]:
        holder = reached.value
        items = holder if type(holder) is dict else attributes_of(holder)
        for key, value in itertools.islice(items.items(), _MAX_SEARCHED):
            if id(value) == address:
                places.append((holder, key))
                found[:] = [value]
            elif _is_holder(value):
                yield "item", "", value

    list(itertools.islice(walk([node], follow), _MAX_SEARCHED + 1))
    return places, found


def _is_holder(value: Any) -> bool:
    if type(value) is dict:
        return len(value) <= _MAX_SEARCHED
    has_attributes = hasattr(value, "__dict__") or hasattr(type(value), "__slots__")
    return has_attributes and not isinstance(value, (*DEFINITIONS, Tracked, Enum))
