"""Finds the user's functions that have been redefined or replaced, as when a notebook's cell is run again."""

from __future__ import annotations

from itertools import islice
from types import FunctionType

from .modules import is_library
from .walker import walk

__all__ = ["Versions", "changed_since", "versions_of"]

Versions = frozenset[tuple[str, int]]
"""The name of each function, with a hash of its code that is valid only in this process."""

MAX_OBJECTS = 10_000
"""The number of objects after which a walk ends, since the code may refer to large data."""


def versions_of(*roots: object) -> Versions:
    """Return the versions of the user's functions that these objects refer to, directly or not."""
    values = (reached.value for reached in islice(walk(roots), MAX_OBJECTS))
    functions = (value for value in values if type(value) is FunctionType and not is_library(value))
    return frozenset((function.__qualname__, hash(function.__code__)) for function in functions)


def changed_since(earlier: Versions, now: Versions) -> list[str]:
    """Return the names of the functions that are new or differ, or else of those that are gone."""
    return sorted({name for name, _ in now - earlier or earlier - now})
