"""Identifies the points of a sweep's grid by their content, in the same way in every process."""

from __future__ import annotations

import copyreg
import dataclasses
import hashlib
import inspect
import json
import threading
from collections.abc import Iterable, Mapping, Sequence
from enum import Enum
from functools import cached_property
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

import numpy as np

from ... import units
from ..._moved import stored_module
from ..._saved import Savable
from ..._usercode.digests import identity_of, name_of
from ..._usercode.modules import is_users
from ..._usercode.walker import closure_of

_SCALARS = (type(None), bool, float, complex, str)

_LOCKS = (type(threading.Lock()), type(threading.RLock()))


def keys_of(points: Sequence[Mapping[str, Any]]) -> list[str | None]:
    """Return a digest of each point, or None for one with a value whose content cannot be read, such as a generator.

    The digests are stored in files: if they change, finished runs are repeated.
    """
    digests = _Digests()
    values = {id(it): it for point in points for it in point.values()}
    known = {key: digests.of_value(it) for key, it in values.items()}
    found = [{name: known[id(it)] for name, it in point.items()} for point in points]
    return [None if None in it.values() else _digest([json.dumps(it, sort_keys=True).encode()]) for it in found]


def _digest(parts: Iterable[bytes]) -> str:
    return hashlib.sha256(b"".join(hashlib.sha256(it).digest() for it in parts)).hexdigest()[:24]


class _Digests:
    """Computes digests of values. Unlike the identity of an experiment, they cover the attributes of classes."""

    def __init__(self) -> None:
        self._path: dict[int, int] = {}  # the depth of each object that is being visited, by its id
        self._code: dict[int, tuple[str, CodeType]] = {}  # finding the source of code is slow

    def of_value(self, value: Any) -> str | None:
        """Return the digest of a value, or None if a part of it cannot be pickled."""
        self._path.clear()
        try:
            return self._of(value)
        except Exception:
            return None

    def _of(self, value: Any) -> str:
        kind = type(value)
        if kind in _SCALARS or kind is int:
            return hex(value) if kind is int else ascii(value)
        if kind in (bytes, bytearray):
            return kind.__name__ + _digest([value])
        if kind is CodeType:
            if id(value) not in self._code:
                self._code[id(value)] = identity_of(value), value
            return self._code[id(value)][0]
        if id(value) in self._path:
            return f"cycle {self._path[id(value)]}"
        self._path[id(value)] = len(self._path)
        if isinstance(value, set | frozenset):
            parts = sorted(map(self._of, value))
        else:
            parts = list(map(self._of, _parts(value)))
        del self._path[id(value)]
        return _digest([kind.__qualname__.encode(), "\n".join(parts).encode()])


def _parts(value: Any) -> Sequence[Any]:
    """Return everything that distinguishes a value from others of its type."""
    if type(value) in (list, tuple):
        return list(value)
    if type(value) is dict:
        return [part for item in value.items() for part in item]
    if isinstance(value, ModuleType):
        return [value.__name__]
    if isinstance(value, type):
        return [name_of(value), *value.__bases__, _attributes(value)] if _is_written(value) else [name_of(value)]
    if isinstance(value, FunctionType):
        if not _is_written(value) and not hasattr(value, "__wrapped__"):
            return [name_of(value)]
        return [name_of(value), value.__code__, value.__defaults__, value.__kwdefaults__, closure_of(value)]
    if isinstance(value, MethodType):
        return [value.__func__, value.__self__]
    if isinstance(value, Enum):
        return [type(value), value.name, value.value]
    if type(value) is np.ndarray or isinstance(value, np.generic):
        return [str(value.dtype), value.shape, value.tolist() if value.dtype.hasobject else value.tobytes()]
    if isinstance(value, Savable):
        return [type(value), value._parts()]
    return _object_parts(value)


def _object_parts(value: Any) -> Sequence[Any]:
    if isinstance(value, _LOCKS) or inspect.ismemberdescriptor(value) or inspect.isgetsetdescriptor(value):
        return []
    if isinstance(value, staticmethod | classmethod):
        return [value.__func__]
    if isinstance(value, property):
        return [value.fget, value.fset]
    if isinstance(value, cached_property):
        return [value.func]
    reduce = copyreg.dispatch_table.get(type(value))
    found: Any = value.__reduce_ex__(4) if reduce is None else reduce(value)
    if isinstance(found, str):  # a global, such as a built-in function or one in functools.cache
        return [name_of(value), found, getattr(value, "__wrapped__", None)]
    return [type(value), *found[:3], *(None if it is None else list(it) for it in found[3:5])]


def _is_written(code: type | FunctionType) -> bool:
    """Return whether a class or function is user code or generated, so that its name alone does not identify it."""
    module = stored_module(str(code.__module__))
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


# -- rows of older checkpoint files, which have no key ------------------------------------------------------


def text_key(point: Mapping[str, Any]) -> str:
    """Return the text by which earlier versions identified a point: JSON, with the repr of other values."""
    return json.dumps(units.json_like(point), sort_keys=True)


def is_told_by_text(value: Any) -> bool:
    """Return whether the repr of a value shows all of it, so that no other value is likely to have the same one."""
    if value is None or isinstance(value, bool | int | float | str | bytes | Enum):
        return True
    if isinstance(value, type):
        return "<locals>" not in value.__qualname__
    if isinstance(value, Mapping):
        return all(map(is_told_by_text, [*value.keys(), *value.values()]))
    if isinstance(value, list | tuple | set | frozenset):
        return all(map(is_told_by_text, value))
    text = repr(value)
    if text.startswith("<") or "..." in text:
        return False
    if dataclasses.is_dataclass(value):
        state = [(getattr(value, it.name), it.repr) for it in dataclasses.fields(value)]
        if isinstance(value, Savable):  # its repr leaves out defaults, and writes numbers with their units
            return all(is_shown and is_told_by_text(it) for it, is_shown in state)
        parts = [it for it, _ in state]
    else:
        parts = list(getattr(value, "__dict__", {}).values())
    return all(is_told_by_text(it) and (repr(it) in text or str(it) in text) for it in parts)
