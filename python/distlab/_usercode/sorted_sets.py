"""Sets that iterate in the same order in every process.

A plain set of text has a different order in each process, because the hashes of text differ. So sets that nodes, state
machines and specifications keep, send and store are converted to these. They behave like other sets, but iterate in
ascending order (text and integers) or in the order of their encoding (everything else).
"""

from __future__ import annotations

import warnings
from collections import deque
from collections.abc import Callable, Collection, ItemsView, Iterable, Iterator, KeysView
from copy import deepcopy
from typing import TYPE_CHECKING, Any

from .._core import in_order
from ..errors import SerializationError

__all__ = ["SortedFrozenSet", "SortedSet", "sorted_elements"]

_NATURAL: tuple[set[type], ...] = ({str}, {int}, {bytes}, set())


def sorted_elements(elements: Collection[Any]) -> list[Any]:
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
        return _as_they_say(items)


def _as_they_say(items: list[Any]) -> list[Any]:
    """Objects that are no data: in the order that they have, if they have one."""
    try:
        return sorted(items)
    except TypeError:
        kinds = " and ".join(sorted({type(it).__qualname__ for it in items}))
        warnings.warn(
            f"a set of {kinds} objects is iterated over in the order of their addresses or hashes, which differs "
            "between processes, and so may the run: keep them in a list or a dict, or make them frozen dataclasses",
            RuntimeWarning,
            stacklevel=4,
        )
        return items


class _Sorted:
    """What both kinds share. The order is worked out when somebody asks for it, and kept until the set changes."""

    __slots__ = ()

    if TYPE_CHECKING:

        def __init__(self, elements: Iterable[Any] = ()) -> None: ...
        def __iter__(self) -> Iterator[Any]: ...

    def copy(self) -> Any:
        return type(self)(self)

    __copy__ = copy

    def __deepcopy__(self, memo: dict[int, Any]) -> Any:
        elements = _Bare(self, frozenset if isinstance(self, frozenset) else set)
        return type(self)(deepcopy(list(elements), memo))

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
            self._order = deque(sorted_elements(_Bare(self, set)))
        return iter(self._order)

    def _changed(self) -> None:
        # A deque that is emptied stops whoever goes through it with an error, as a set does.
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
            self._order = tuple(sorted_elements(_Bare(self, frozenset)))
            return iter(self._order)

    def __repr__(self) -> str:
        return f"frozenset({{{', '.join(map(repr, self))}}})" if self else "frozenset()"


class _Bare:
    """The elements of a set as the builtin type gives them."""

    __slots__ = ("kind", "of")

    def __init__(self, of: Any, kind: type) -> None:
        self.of, self.kind = of, kind

    def __iter__(self) -> Iterator[Any]:
        return self.kind.__iter__(self.of)  # type: ignore[attr-defined, no-any-return]

    def __len__(self) -> int:
        return len(self.of)

    def __contains__(self, element: object) -> bool:
        return element in self.of


def _making(of: type, name: str) -> Callable[..., Any]:
    """An operator that gives a new set, as one that gives a new sorted one."""
    plain = getattr(of, name)

    def operation(self: Any, other: Any) -> Any:
        made = plain(self, other)
        if made is NotImplemented:
            # Views of dicts would answer next, with a plain set.
            return operation(self, set(other)) if isinstance(other, KeysView | ItemsView) else made
        return type(self)(made)

    operation.__name__ = name
    return operation


def _combining(of: type, name: str) -> Callable[..., Any]:
    """The same of a method, which takes any number of others."""
    plain = getattr(of, name)

    def method(self: Any, *others: Any) -> Any:
        return type(self)(plain(self, *others))

    method.__name__ = name
    return method


def _changing(name: str) -> Callable[..., Any]:
    """An operation that changes the set."""
    plain = getattr(set, name)

    def operation(self: SortedSet, *others: Any) -> Any:
        try:
            return plain(self, *others)
        finally:
            self._changed()

    operation.__name__ = name
    return operation


for _name in ("or", "and", "sub", "xor"):
    for _whole in (f"__{_name}__", f"__r{_name}__"):
        setattr(SortedSet, _whole, _making(set, _whole))
        setattr(SortedFrozenSet, _whole, _making(frozenset, _whole))
    setattr(SortedSet, f"__i{_name}__", _changing(f"__i{_name}__"))
for _name in ("union", "intersection", "difference", "symmetric_difference"):
    setattr(SortedSet, _name, _combining(set, _name))
    setattr(SortedFrozenSet, _name, _combining(frozenset, _name))
for _name in ("clear", "update", "difference_update", "intersection_update", "symmetric_difference_update"):
    setattr(SortedSet, _name, _changing(_name))
