"""Identifies the points of a sweep's grid by their content, in the same way in every process."""

from __future__ import annotations

import dataclasses
import hashlib
import inspect
import json
import re
import sys
import threading
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from enum import Enum
from functools import cached_property
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

import numpy as np

from ... import units
from ..._compat._moved import ungrouped_module
from ..._compat._saved import Savable
from ..._usercode.digests import identity_of, name_of
from ..._usercode.modules import is_users
from ..._usercode.walker import ATOMS, closure_of, items_of, reduced, unfold, wrapped_by

_LOCKS = (type(threading.Lock()), type(threading.RLock()))


def keys_of(points: Sequence[Mapping[str, Any]]) -> list[str | None]:
    """Return a digest of each point, or None for one with a value whose content cannot be read, such as a generator.

    The digests are stored in files: if they change, finished runs are repeated.
    """
    code: dict[int, tuple[str, CodeType]] = {}
    values = {id(it): it for point in points for it in point.values()}
    known: dict[int, str] = {}
    for key, value in values.items():
        with suppress(Exception):  # a part of it cannot be pickled
            known[key] = _digest_of(value, code)
    found = [{name: known.get(id(it)) for name, it in point.items()} for point in points]
    return [None if None in it.values() else _digest([json.dumps(it, sort_keys=True).encode()]) for it in found]


def _digest(parts: Iterable[bytes]) -> str:
    return hashlib.sha256(b"".join(hashlib.sha256(it).digest() for it in parts)).hexdigest()[:24]


def _digest_of(root: Any, code: dict[int, tuple[str, CodeType]]) -> str:
    """Return the digest of a value. Unlike the identity of an experiment, it covers the attributes of classes.

    ``code`` caches the digests of code objects by their ids, because finding their source is slow.
    """
    result: list[str] = []
    path: list[tuple[type, int, list[str]]] = [(object, -1, result)]  # each open object's type, size and digested parts
    for value, size, depth in unfold(root, _parts, repeats_shared=True):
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
            path[-1][2].append(_digest([kind.__qualname__.encode(), text.encode()]))
    return result[0]


def _parts(value: Any) -> Sequence[Any]:
    """Return everything that distinguishes a value from others of its type."""
    if type(value) in (list, tuple, dict, bytearray, CodeType) or isinstance(value, set | frozenset):
        return items_of(value)
    if isinstance(value, ModuleType):
        return [ungrouped_module(value.__name__)]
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


# -- rows of older checkpoint files, which have no key ------------------------------------------------------


def text_key(point: Mapping[str, Any]) -> str:
    """Return the text by which earlier versions identified a point: JSON, with the repr of other values."""
    text = json.dumps(units.json_like(point), sort_keys=True)
    return re.sub(r"(?<=<class ')[\w.]+(?=\.\w+'>)", lambda module: str(ungrouped_module(module[0])), text)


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
