"""Finds the attributes of a service that its methods may assign.

The result decides which methods wait for each other, so it must be the same in every version of Python and in every
process. It therefore rests on two facts that the source text fixes: the names that a function mentions, and those of
them that it assigns as attributes. It never depends on the order or the shape of instructions. The facts are read from
code objects, because a class that was pickled, or typed at a prompt, has no source text.
"""

from __future__ import annotations

import dis
import inspect
import os
import sys
from collections.abc import Iterable
from dataclasses import is_dataclass
from functools import partial
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any
from weakref import WeakKeyDictionary

from ..._usercode.walker import WRAPPERS, Reached, Reference, references, unnamed, walk

__all__ = ["assigned_attributes"]

_DYNAMIC = frozenset(
    ("setattr", "delattr", "vars", "__dict__", "__setattr__", "__delattr__", "__getattribute__", "exec", "eval")
)
"""The names with which code can assign an attribute whose name it computes."""

_NOT_METHODS = ("__init__", "__annotate__", "__annotate_func__")
"""The functions of a service's class that no call executes. Python 3.14 generates the last two from annotations."""

_LIBRARY_FOLDERS = ("<frozen ", *(f"{it}{os.sep}" for it in (Path(inspect.__file__).parent, Path(__file__).parents[2])))
"""The prefixes of the file names of Python's own modules and of distlab's."""


_assigned: WeakKeyDictionary[type, frozenset[str] | None] = WeakKeyDictionary()


def assigned_attributes(service: type) -> frozenset[str] | None:
    """Return the names of the attributes that a service's methods may assign or delete, or None if any may be.

    This includes assignments in the functions that the methods refer to, directly or through others. Libraries are
    assumed to assign none: their code differs between versions.
    """
    if service not in _assigned:
        _assigned[service] = _find_assigned(service)
    return _assigned[service]


def _find_assigned(service: type) -> frozenset[str] | None:
    members = [it for base in service.__mro__ for it in vars(base).items()]
    packages = {base.__module__.partition(".")[0] for base in service.__mro__} - {"distlab", *sys.stdlib_module_names}
    if any(isinstance(it, property) for _, it in members):
        return None
    methods = _functions([it for name, it in members if name not in _NOT_METHODS], frozenset())
    functions = [reached.value for reached in walk(methods, partial(_callees, packages))]
    names = [_names(function.__code__) for function in functions if not _is_library(function, packages)]
    if any(mentioned & _DYNAMIC for mentioned, _ in names):
        return None
    return frozenset(name for _, assigned in names for name in assigned)


def _names(code: CodeType) -> tuple[frozenset[str], frozenset[str]]:
    """Return the globals and attributes that code mentions, and the attributes that it assigns or deletes.

    Nested functions count, whether or not Python inlines them. ``co_names`` would include some unreachable code.
    """
    mentioned, assigned, todo = set(), set(), [code]
    while todo:
        for it in dis.get_instructions(todo.pop()):
            if isinstance(it.argval, CodeType):
                todo.append(it.argval)
            elif it.opcode in dis.hasname:
                mentioned.add(it.argval)
            if it.opname in ("STORE_ATTR", "DELETE_ATTR"):
                assigned.add(it.argval)
    return frozenset(mentioned), frozenset(assigned)


def _is_library(function: FunctionType, packages: set[str]) -> bool:
    """Return whether a function belongs to Python or to an installed package that is not one of ``packages``."""
    if str(function.__globals__.get("__name__")).partition(".")[0] in packages:
        return False
    file = function.__code__.co_filename
    return file.startswith(_LIBRARY_FOLDERS) or "site-packages" in file or "dist-packages" in file


def _callees(packages: set[str], caller: Reached) -> Iterable[Reference]:
    """Return the functions that a function may call. One of a library calls only those that it was given."""
    names = frozenset[str]() if _is_library(caller.value, packages) else _names(caller.value.__code__)[0]
    used = [
        target
        for via, name, target in references(caller.value)
        if via in ("default", "closure") or (via == "global" and name in names and name in caller.value.__globals__)
    ]
    return unnamed("item", _functions(used, names))


def _functions(values: Iterable[Any], names: frozenset[str]) -> list[FunctionType]:
    """Return the functions among some values, and those inside them for code that mentions only these ``names``."""
    found = walk(values, lambda reached: unnamed("item", _parts(reached.value, names)))
    return [reached.value for reached in found if type(reached.value) is FunctionType]


def _parts(value: Any, names: frozenset[str]) -> Iterable[Any]:
    """Return the parts of a value that a function can call if it mentions only these ``names``."""
    if isinstance(value, (FunctionType, *WRAPPERS)):
        return [target for via, _, target in references(value) if via in ("wrapped", "argument")]
    if isinstance(value, dict | list | tuple | set | frozenset):
        return [target for via, _, target in references(value) if via == "item" and callable(target)]
    if isinstance(value, ModuleType):
        is_standard = value.__name__.partition(".")[0] in sys.stdlib_module_names
        return [] if is_standard else [target for _, _, target in references(value, names)]
    if type(value).__module__ == "builtins" and not isinstance(value, type) and not hasattr(value, "__dict__"):
        return []
    implicit = ["__call__", "__enter__", "__exit__", "__wrapped__"]
    if isinstance(value, type):
        implicit.append("__post_init__" if is_dataclass(value) else "__init__")  # not the code that Python generates
    return [inspect.getattr_static(value, name, None) for name in (*names, *implicit)]
