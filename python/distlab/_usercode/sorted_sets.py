"""Sets that iterate in the same order in every process.

A plain set of strings has a different order in each process, because string hashes are randomized. The sets that nodes,
state machines and specifications store or send are therefore converted to these classes. They behave like other sets,
but iterate in ascending order (strings, bytes and integers) or in the order of their encodings.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, ItemsView, Iterable, Iterator, KeysView
from copy import deepcopy
from typing import TYPE_CHECKING, Any

from .._core import in_order
from .._keys import PickledByKey
from ..errors import SerializationError, warn

__all__ = ["SortedFrozenSet", "SortedSet", "sorted_elements"]

_NATURAL: tuple[set[type], ...] = ({str}, {int}, {bytes}, set())


def sorted_elements(elements: Iterable[Any]) -> list[Any]:
    """Return the elements of a set in an order that depends only on their values."""
    items = list(elements)
    kinds = set(map(type, items))
    if kinds in _NATURAL:
        return sorted(items)
    if frozenset in kinds:
        items = [SortedFrozenSet(it) if type(it) is frozenset else it for it in items]
    try:
        return in_order(items)
    except SerializationError:
        return _by_own_ordering(items)


def _by_own_ordering(items: list[Any]) -> list[Any]:
    """Sort objects that cannot be encoded by their own ordering. Warn and keep their order if they have none."""
    try:
        return sorted(items)
    except TypeError:
        kinds = " and ".join(sorted({type(it).__qualname__ for it in items}))
        warn(
            RuntimeWarning,
            "set order",
            f"a set of {kinds} objects is iterated over in the order of their addresses or hashes, which differs "
            "between processes, and so may the run: keep them in a list or a dict, or make them frozen dataclasses",
        )
        return items


class _Sorted(PickledByKey):
    """The methods that both classes share. The order is computed on demand, and cached until the set changes."""

    __slots__ = ()

    if TYPE_CHECKING:

        def __init__(self, elements: Iterable[Any] = ()) -> None: ...
        def __iter__(self) -> Iterator[Any]: ...

    def copy(self) -> Any:
        return type(self)(self)

    __copy__ = copy

    def __deepcopy__(self, memo: dict[int, Any]) -> Any:
        base: Any = frozenset if isinstance(self, frozenset) else set
        return type(self)(deepcopy(list(base.__iter__(self)), memo))

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (list(self),)


class SortedSet(_Sorted, set[Any]):
    """A set that iterates in a fixed order."""

    __slots__ = ("_order",)
    _order: deque[Any] | None

    def __init__(self, elements: Iterable[Any] = ()) -> None:
        set.__init__(self, elements)
        self._order = None

    def __iter__(self) -> Iterator[Any]:
        if self._order is None:
            self._order = deque(sorted_elements(set.__iter__(self)))
        return iter(self._order)

    def _changed(self) -> None:
        # Clearing the deque makes running iterators raise an error, as they do when a set changes.
        if self._order is not None:
            self._order.clear()
            self._order = None

    def add(self, element: Any) -> None:
        if element not in self:
            set.add(self, element)
            self._changed()

    def discard(self, element: Any) -> None:
        if element in self:
            set.discard(self, element)
            self._changed()

    def remove(self, element: Any) -> None:
        set.remove(self, element)
        self._changed()

    def pop(self) -> Any:
        """Remove and return the first element."""
        if not self:
            raise KeyError("pop from an empty set")
        iter(self)
        assert self._order is not None
        element = self._order.popleft()
        set.discard(self, element)
        return element

    def __repr__(self) -> str:
        return f"{{{', '.join(map(repr, self))}}}" if self else "set()"


class SortedFrozenSet(_Sorted, frozenset[Any]):
    """A frozenset that iterates in a fixed order."""

    __slots__ = ("_order",)
    _order: tuple[Any, ...]

    def __iter__(self) -> Iterator[Any]:
        try:
            return iter(self._order)
        except AttributeError:
            self._order = tuple(sorted_elements(frozenset.__iter__(self)))
            return iter(self._order)

    def __repr__(self) -> str:
        return f"frozenset({{{', '.join(map(repr, self))}}})" if self else "frozenset()"


def _sorted_operator(of: type, name: str) -> Callable[..., Any]:
    """Wrap the binary operator ``name`` of the type ``of`` so that it returns a sorted set."""
    plain = getattr(of, name)

    def operation(self: Any, other: Any) -> Any:
        result = plain(self, other)
        if result is NotImplemented:
            # Otherwise the reflected operator of a dict view would return a plain set.
            return operation(self, set(other)) if isinstance(other, KeysView | ItemsView) else result
        return type(self)(result)

    operation.__name__ = name
    return operation


def _sorted_method(of: type, name: str) -> Callable[..., Any]:
    """Wrap the variadic method ``name`` of the type ``of`` so that it returns a sorted set."""
    plain = getattr(of, name)

    def method(self: Any, *others: Any) -> Any:
        return type(self)(plain(self, *others))

    method.__name__ = name
    return method


def _mutating_method(name: str) -> Callable[..., Any]:
    """Wrap the mutating method ``name`` of ``set`` so that it invalidates the cached order."""
    plain = getattr(set, name)

    def operation(self: SortedSet, *others: Any) -> Any:
        try:
            return plain(self, *others)
        finally:
            self._changed()

    operation.__name__ = name
    return operation


for _name in ("or", "and", "sub", "xor"):
    for _dunder in (f"__{_name}__", f"__r{_name}__"):
        setattr(SortedSet, _dunder, _sorted_operator(set, _dunder))
        setattr(SortedFrozenSet, _dunder, _sorted_operator(frozenset, _dunder))
    setattr(SortedSet, f"__i{_name}__", _mutating_method(f"__i{_name}__"))
for _name in ("union", "intersection", "difference", "symmetric_difference"):
    setattr(SortedSet, _name, _sorted_method(set, _name))
    setattr(SortedFrozenSet, _name, _sorted_method(frozenset, _name))
for _name in ("clear", "update", "difference_update", "intersection_update", "symmetric_difference_update"):
    setattr(SortedSet, _name, _mutating_method(_name))
