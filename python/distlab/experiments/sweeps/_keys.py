"""Identifies the points of a sweep's grid by their content, in the same way in every process."""

from __future__ import annotations

import hashlib
import inspect
import json
import sys
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from enum import Enum
from functools import cached_property
from operator import attrgetter
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

import numpy as np

from ..._compat._saved import Savable
from ..._keys import module_key, referred
from ..._usercode.digests import identity_of, name_of
from ..._usercode.modules import is_users
from ..._usercode.walker import ATOMS, closure_of, items_of, reduced, unfold, wrapped_by

_LOCKS = (type(threading.Lock()), type(threading.RLock()))


def parts_of_value(value: Any) -> Sequence[Any]:
    """Return everything that distinguishes a value from others of its type."""
    if type(value) in (list, tuple, dict, bytearray, CodeType) or isinstance(value, set | frozenset):
        return items_of(value)
    if isinstance(value, ModuleType):
        return [module_key(value.__name__)]
    if isinstance(value, type):
        return [name_of(value), *value.__bases__, _attributes(value)] if _is_written(value) else [name_of(value)]
    if isinstance(value, FunctionType):
        is_ours = referred(value) is not value  # its decorators may change with any version
        is_named = is_ours or not (_is_written(value) or hasattr(value, "__wrapped__"))
        return [name_of(value)] if is_named else parts_of_function(value)
    if isinstance(value, MethodType):
        return [value.__func__, value.__self__]
    if isinstance(value, Enum):
        return [type(value), value.name, value.value]
    if type(value) is np.ndarray or isinstance(value, np.generic):
        return [str(value.dtype), value.shape, value.tolist() if value.dtype.hasobject else value.tobytes()]
    if isinstance(value, Savable):
        return [type(value), value._parts()]
    return _object_parts(value)


def parts_of_function(function: FunctionType) -> Sequence[Any]:
    """Return the name, the code and the captured values of a function."""
    return [name_of(function), function.__code__, function.__defaults__, function.__kwdefaults__, closure_of(function)]


def keys_of(
    points: Sequence[Mapping[str, Any]],
    parts_of: Callable[[Any], Sequence[Any]] = parts_of_value,
    name_of_type: Callable[[type], str] = attrgetter("__qualname__"),
) -> list[str | None]:
    """Return a digest of each point, or None for one with a value whose content cannot be read, such as a generator.

    The digests are stored in files: if they change without a migration, finished runs are repeated.
    """
    code: dict[int, tuple[str, CodeType]] = {}
    values = {id(it): it for point in points for it in point.values()}
    known: dict[int, str] = {}
    for key, value in values.items():
        with suppress(Exception):  # a part of it cannot be pickled
            known[key] = _digest_of(value, code, parts_of, name_of_type)
    found = [{name: known.get(id(it)) for name, it in point.items()} for point in points]
    return [None if None in it.values() else _digest([json.dumps(it, sort_keys=True).encode()]) for it in found]


def _digest(parts: Iterable[bytes]) -> str:
    return hashlib.sha256(b"".join(hashlib.sha256(it).digest() for it in parts)).hexdigest()[:24]


def _digest_of(
    root: Any,
    code: dict[int, tuple[str, CodeType]],
    parts_of: Callable[[Any], Sequence[Any]],
    name_of_type: Callable[[type], str],
) -> str:
    """Return the digest of a value. Unlike the identity of an experiment, it covers the attributes of classes.

    ``code`` caches the digests of code objects by their ids, because finding their source is slow.
    """
    result: list[str] = []
    path: list[tuple[type, int, list[str]]] = [(object, -1, result)]  # each open object's type, size and digested parts
    for value, size, depth in unfold(root, parts_of, repeats_shared=True):
        kind, siblings = type(value), path[-1][2]
        if kind in (bytes, bytearray):
            siblings.append(kind.__name__ + _digest([value]))
        elif kind in ATOMS:
            siblings.append(hex(value) if kind is int else ascii(value))
        elif kind is CodeType:
            if id(value) not in code:
                code[id(value)] = identity_of(value), value
            siblings.append(code[id(value)][0])
        elif depth is not None:
            siblings.append(f"cycle {depth}")
        elif len(path) > sys.getrecursionlimit():  # the paths through a large graph are too many to list
            raise RecursionError
        else:
            path.append((kind, size, []))
        while len(path[-1][2]) == path[-1][1]:
            kind, _, parts = path.pop()
            text = "\n".join(sorted(parts) if issubclass(kind, set | frozenset) else parts)
            path[-1][2].append(_digest([name_of_type(kind).encode(), text.encode()]))
    return result[0]


def _object_parts(value: Any) -> Sequence[Any]:
    if isinstance(value, _LOCKS) or inspect.ismemberdescriptor(value) or inspect.isgetsetdescriptor(value):
        return []
    if isinstance(value, staticmethod | classmethod | property | cached_property):
        return wrapped_by(value)[:2]  # the stored digests leave out a property's deleter
    found = reduced(value)
    if isinstance(found, str):  # a global, such as a built-in function or one in functools.cache
        return [name_of(value), found, getattr(value, "__wrapped__", None)]
    return [type(value), *found]


def _is_written(code: type | FunctionType) -> bool:
    """Return whether a class or function is user code or generated, so that its name alone does not identify it."""
    module = str(code.__module__)
    if isinstance(code, type):  # make_dataclass() and exec() give a class the module "types" or "builtins"
        is_named = getattr(inspect.getmodule(code), code.__qualname__.partition(".")[0], None) is not None
        return is_users(module) or not is_named
    return is_users(module) or "<" in code.__qualname__ or inspect.getmodule(code) is None


def _attributes(kind: type) -> dict[str, Any]:
    """Return the methods and constants of a class, without the entries that Python adds, some of them on first use."""
    found = {}
    for name, it in vars(kind).items():
        is_special = (name.startswith("_") and name.endswith("_")) or name == "_abc_impl"
        is_method = isinstance(it, FunctionType) and it.__code__.co_qualname.endswith(f".{name}")
        is_generated = not is_method or "__create_fn__" in it.__code__.co_qualname
        is_member = isinstance(it, kind) and isinstance(it, Enum)  # a new member does not change the others
        if not (is_special and is_generated) and not is_member:
            found[name] = it
    return found
