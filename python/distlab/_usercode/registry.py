"""Finds users' functions and classes by name without keeping them alive, since they may refer to their clusters."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from .._support._process import ProcessLock

__all__ = ["Registry", "keeping_nothing", "numbered"]

_is_keeping = ContextVar("is_keeping", default=True)
_lock = ProcessLock()


class Registry:
    """Code by name. A cluster keeps the code that it runs alive, and calls `keep` when it is saved."""

    def __init__(self) -> None:
        self._references: dict[str, list[Callable[[], Any]]] = {}  # oldest first
        self._kept: dict[str, Any] = {}
        self._counts: dict[str, int] = {}  # the numbers given out for each name
        self._numbers: dict[tuple[str, int], int] = {}  # by name and address
        self._swept_size = 0

    def get(self, name: str) -> Any:
        """Return the code that was last added under a name and still exists, or None."""
        for reference in reversed(self._references.get(name, ())):
            if (code := reference()) is not None:
                return code
        return None

    def known(self) -> dict[str, Any]:
        """Return all code by name."""
        return {name: code for name in list(self._references) if (code := self.get(name)) is not None}

    def add(self, name: str, code: Any) -> None:
        """Register code. If the name is kept, the code is kept in place of the earlier one."""
        with _lock:
            self._add(name, code)
        if name in self._kept:
            self._kept[name] = code

    def add_numbered(self, name: str, code: Any) -> int:
        """Register code under a `numbered` name that no other code has ever had, and return its number."""
        with _lock:
            number = self._numbers.get((name, id(code)))
            if number is None or self.get(numbered(name, number)) is not code:
                number = self._counts.get(name, 0)
                self._add(numbered(name, number), code)
                self._counts[name], self._numbers[name, id(code)] = number + 1, number
            return number

    def keep(self, name: str) -> None:
        """Keep the code of a name alive, because this process may load a saved cluster that needs it."""
        if _is_keeping.get() and (code := self.get(name)) is not None:
            self._kept[name] = code

    def _add(self, name: str, code: Any) -> None:
        if len(self._references) > 2 * self._swept_size:
            self._references = {key: self._references[key] for key in self.known()}
            self._numbers = {key: n for key, n in self._numbers.items() if numbered(key[0], n) in self._references}
            self._swept_size = len(self._references)
        others = [other for other in self._references.get(name, ()) if other() is not None and other() is not code]
        try:
            self._references[name] = [*others, weakref.ref(code)]
        except TypeError:  # it supports no weak references
            self._references[name] = [lambda: code]


def numbered(name: str, number: int) -> str:
    """Return the name of the code that has ``number`` earlier namesakes."""
    return f"{name}#{number + 1}" if number else name


@contextmanager
def keeping_nothing() -> Iterator[None]:
    """Inside the block, clusters are saved only for a checksum, so their code need not be kept."""
    token = _is_keeping.set(False)
    try:
        yield
    finally:
        _is_keeping.reset(token)
