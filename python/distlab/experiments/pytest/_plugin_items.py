"""New pytest items for the runs of one test, so that no run sees the class instance, output or markers of another."""

from __future__ import annotations

import warnings
from contextlib import suppress
from typing import Any
from unittest import TestCase

import pytest

MAX_SPARES = 10_000
"""Maximum number of items that are kept for the next cases of a parametrized function."""


class Spares:
    """Creates items by collecting a test function again.

    pytest's public API can only collect all cases of a parametrized function at once. The items of the next cases are
    kept for their own runs, because collecting all cases for each run would take time quadratic in their number.
    """

    def __init__(self) -> None:
        self._function: tuple[object, str] | None = None
        self._items: dict[str, list[pytest.Function]] = {}

    def take(self, item: pytest.Function, runs: int) -> pytest.Function:
        """Return a new item for the same case of the same function."""
        parent: Any = item.parent
        if self._function != (parent, item.originalname):
            self._function, self._items = (parent, item.originalname), {}
        if not self._items.get(item.name):
            name = item.originalname
            found = item.ihook.pytest_pycollect_makeitem(collector=parent, name=name, obj=getattr(parent.obj, name))
            cases = found if isinstance(found, list) else [found]
            first = [it.name for it in cases].index(item.name)
            kept = cases[first : first + 1 + MAX_SPARES // runs]
            self._items = {it.name: [*self._items.get(it.name, ())[-runs:], it] for it in kept}
        return self._items[item.name].pop()


class Copies:
    """Creates copies of a collected item, with the markers and attributes that it had before its first run."""

    def __init__(self, item: pytest.Item, runs: int, spares: Spares) -> None:
        self._item, self._runs, self._spares = item, runs, spares
        self._attributes, self._keywords = dict(vars(item)), dict(item.keywords)
        self._markers, self._properties = list(item.own_markers), list(item.user_properties)
        self._can_copy = isinstance(item, pytest.Function)

    def new(self) -> pytest.Item:
        """Return a new item, or the collected one after a reset if pytest cannot create it again.

        That is the case for doctests, for items of other plugins, and for parameters from an exhausted iterator.
        """
        if self._can_copy:
            # Collection runs the hooks of other plugins, which have already issued their warnings once.
            with suppress(Exception, pytest.fail.Exception, pytest.skip.Exception), warnings.catch_warnings():
                warnings.simplefilter("ignore")
                if (copy := self._copy(self._item)) is not None:
                    return self._reset(copy)
            self._can_copy = False
        return self.collected()

    def collected(self) -> pytest.Item:
        """Return the collected item, without the state of its earlier runs."""
        instance = None if self._can_copy else getattr(self._item, "instance", None)
        if instance is not None and hasattr(instance, "__dict__"):
            with suppress(Exception):  # the constructor may need arguments
                instance.__dict__ = vars(type(instance)())
        return self._reset(self._item)

    def _reset(self, item: pytest.Item) -> pytest.Item:
        item.own_markers, item.user_properties = list(self._markers), list(self._properties)
        return item

    def _copy(self, item: Any) -> pytest.Function | None:
        copy: pytest.Function
        if item.cls is not None and issubclass(item.cls, TestCase):  # no hook collects the methods of unittest
            copy = type(item).from_parent(item.parent, name=item.name)
        else:
            copy = self._spares.take(item, self._runs)
        if hasattr(item, "callspec"):
            copy.callspec = item.callspec  # fixtures of a wider scope are cached by the identity of their parameter
        if type(copy) is not type(item) or copy.function is not item.function:
            return None
        copy.fixturenames, copy.stash = list(item.fixturenames), _Overlay(item.stash)
        copy.keywords.update(self._keywords)
        for name, value in self._attributes.items():
            vars(copy).setdefault(name, value)
        return copy


class _Overlay(pytest.Stash):
    """A stash that also shows the entries of another one, and never changes that one."""

    def __init__(self, base: pytest.Stash) -> None:
        super().__init__()
        self._base = base

    def __getitem__(self, key: pytest.StashKey[Any]) -> Any:
        return super().__getitem__(key) if super().__contains__(key) else self._base[key]

    def __contains__(self, key: pytest.StashKey[Any]) -> bool:
        return super().__contains__(key) or key in self._base

    def __delitem__(self, key: pytest.StashKey[Any]) -> None:
        if super().__contains__(key) or key not in self._base:
            super().__delitem__(key)
