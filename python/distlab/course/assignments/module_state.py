"""Records all mutable state that is reachable from some modules, and finds the part that has changed since."""

from __future__ import annotations

import builtins
import gc
import io
import itertools
import os
import random
import sys
from array import array
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from enum import Enum
from functools import _lru_cache_wrapper, partial
from mmap import mmap
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType, SimpleNamespace
from typing import Any

import numpy as np

from ..._usercode.walker import ATOMS, Reached, Reference, cells_of, references, walk

_ATOMS = (*ATOMS, range, CodeType)
_CODE = (ModuleType, type, FunctionType, BuiltinFunctionType)
_OPAQUE = {"_abc", "_pytest", "dataclasses", "distlab", "logging", "pathlib", "re", "typing"}
"""Packages whose objects change their internal caches in ordinary use."""

Parts = Mapping[Any, object]


class ModuleState:
    """A shallow copy of each object that the given modules can reach: globals, classes, closures, defaults and so on.

    In other modules and their classes, only the public attributes are compared, and not their contents.
    """

    def __init__(self) -> None:
        self._own: set[str] = set()
        self._copies: dict[int, tuple[Reached, Callable[[], Parts], Parts]] = {}  # by the id of the object

    def add(self, modules: Mapping[str, ModuleType]) -> None:
        """Record the present state of these modules."""
        self._own |= modules.keys()
        list(walk([SimpleNamespace(**{**modules, "builtins": builtins, "os.environ": os.environ})], self._copy))

    def _copy(self, reached: Reached) -> Iterable[Reference]:
        """Record the parts of an object, unless an earlier call has. Return those whose contents are compared too."""
        value = reached.value
        if type(value) in _ATOMS or id(value) in self._copies:
            return ()
        is_foreign = self._is_foreign(value)
        read = partial(_public_data if is_foreign else _reader(value), value)
        parts = read()
        self._copies[id(value)] = reached, read, parts
        return () if is_foreign else [("item", key if type(key) is str else "", part) for key, part in parts.items()]

    def changed(self) -> str | None:
        """Return the name of a variable that has changed, or None."""
        for reached, read, before in self._copies.values():
            now = read()
            for key, value in now.items():
                if key not in before or (value is not before[key] and not _is_equal_atom(value, before[key])):
                    return _path(reached, key)
            if len(now) != len(before):
                return _path(reached)
        return None

    def _is_foreign(self, value: object) -> bool:
        if isinstance(value, ModuleType):
            return value.__name__ not in self._own
        return isinstance(value, type | FunctionType) and value.__module__ not in self._own


def _path(reached: Reached, key: object = None) -> str:
    """Return the dotted name of an object, or of its part ``key``."""
    names = [key]
    while reached.source is not None:
        names.append(reached.name)
        reached = reached.source
    return ".".join(name for name in reversed(names) if name and isinstance(name, str))


def _is_equal_atom(one: object, other: object) -> bool:
    return type(one) is type(other) and isinstance(one, _ATOMS) and one == other


def _reader(value: object) -> Callable[[Any], Parts]:
    """Return the function that lists the direct parts of a value."""
    if type(value).__module__.partition(".")[0] in _OPAQUE and not isinstance(value, type):
        return lambda _: {}
    return next((read for kinds, read in _READERS if isinstance(value, kinds)), _object_parts)


def _public_data(owner: object) -> Parts:
    """Return attributes other than code, which lazy imports add."""
    private = "__" if isinstance(owner, type) else "_"
    return {name: it for name, it in vars(owner).items() if not isinstance(it, _CODE) and not name.startswith(private)}


def _namespace(owner: object) -> Parts:
    """Return the parts of a class or module, without the caches of enums, such as ``_value2member_map_``."""
    parts = _object_parts(owner).items()
    return {key: part for key, part in parts if callable(part) or not str(key)[:1] == str(key)[-1:] == "_"}


def _function_parts(function: FunctionType) -> Parts:
    if function.__globals__.get("__name__") == "functools":  # singledispatch caches its choices
        return dict(enumerate(getattr(function, "registry", {}).values()))
    cells = cells_of(function)
    return {"__defaults__": function.__defaults__, "__kwdefaults__": function.__kwdefaults__, **cells, **vars(function)}


def _object_parts(value: object) -> Parts:
    """Return the attributes of an object by name, and all else that it refers to by position."""
    found = enumerate(references(value))
    return {name if via == "attribute" else position: part for position, (via, name, part) in found}


def _cache_parts(cached: Any) -> Parts:
    """Return a memoized function and its mutable results. Caching an immutable result shares nothing."""
    held = [it for it in gc.get_referents(cached) if it is not vars(cached)]
    table = max((at for at, it in enumerate(held) if type(it) is dict), default=None)
    results = [] if table is None else [*held.pop(table).values(), *held]
    return dict(enumerate([cached.__wrapped__, *(it for it in results if _is_mutable(it))]))


def _is_mutable(value: object) -> bool:
    hashed: object = type(value).__hash__
    return hashed is None or (hashed is object.__hash__ and hasattr(value, "__dict__") and not callable(value))


def _file_parts(file: io.IOBase) -> Parts:
    if file not in (sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__):
        with suppress(OSError, ValueError):  # it is closed, or has no position
            return {0: file.tell(), 1: os.fstat(file.fileno()).st_size}
    return {}


_READERS: list[tuple[Any, Callable[[Any], Parts]]] = [
    (ModuleType | type | Enum, _namespace),
    (FunctionType, _function_parts),
    (_lru_cache_wrapper, _cache_parts),
    (bytearray | array | memoryview | mmap, lambda it: {0: bytes(it)}),
    (np.ndarray, lambda it: {0: it.tobytes()}),
    (itertools.count, lambda it: {0: repr(it)}),
    (type(iter(range(0))), lambda it: {0: it.__length_hint__()}),
    (random.SystemRandom, lambda _: {}),
    (random.Random, lambda it: {0: hash(it.getstate())}),
    (io.StringIO | io.BytesIO, lambda it: {0: it.getvalue()}),
    (io.IOBase, _file_parts),
]
