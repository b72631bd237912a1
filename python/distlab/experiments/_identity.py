"""What tells one experiment from another: its code, and the values that it holds."""

from __future__ import annotations

import hashlib
import inspect
from collections.abc import Callable, Iterator
from contextlib import suppress
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from .._moved import stored_module
from .._saved import Savable
from .._shared_lists import functions_of
from .._sorted_sets import SortedFrozenSet

PLAIN = (type(None), bool, int, float, complex, str)


def name_of(experiment: Callable[..., Any]) -> str:
    """Return where an experiment is defined; of an object, its class."""
    qualified = getattr(experiment, "__qualname__", type(experiment).__qualname__)
    return f"{stored_module(str(getattr(experiment, '__module__', '')))}.{qualified}"


def text_of(experiment: Callable[..., Any]) -> str:
    """Return a digest of the source text alone, by which earlier files knew an experiment."""
    try:
        text = inspect.getsource(experiment)
    except (OSError, TypeError):
        code = getattr(experiment, "__code__", None)
        text = repr((code.co_code, code.co_names)) if code is not None else ""
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def identity_of(experiment: Callable[..., Any]) -> str:
    """Return a digest of the code and of all values that it holds: arguments, attributes, variables around it.

    It is the same in every process. What cannot be pickled, such as a lock, counts by its type. What the code finds in
    its module does not count: much of that changes without a meaning, such as the time at which a script began.
    """
    digest, seen, todo = hashlib.sha256(), dict[int, tuple[int, Any]](), list[Any]([experiment])
    while todo:
        value, parts = todo.pop(), list[Any]()
        if isinstance(value, bytes):
            fact = value
        elif type(value) in PLAIN:
            fact = repr(value).encode()
        elif id(value) in seen:
            fact = b"again %d" % seen[id(value)][0]
        else:
            seen[id(value)] = len(seen), value  # held, so that nothing else gets its id
            fact, parts = type(value).__qualname__.encode(), _parts(value)
        digest.update(b"%d %d " % (len(fact), len(parts)) + fact)
        todo += reversed(parts)
    return digest.hexdigest()[:16]


def _parts(value: Any) -> list[Any]:
    """What a value is made of, in an order that is the same in every process."""
    if isinstance(value, ModuleType):
        return [value.__name__]
    if isinstance(value, type) or (isinstance(value, FunctionType) and str(value.__module__).startswith("distlab.")):
        return [stored_module(str(value.__module__)), value.__qualname__]
    if isinstance(value, FunctionType):
        return [value.__code__, value.__defaults__, value.__kwdefaults__, *_around(value)]
    if isinstance(value, CodeType):
        return _code(value)
    if isinstance(value, MethodType):
        owner = value.__self__ if isinstance(value.__self__, type) else type(value.__self__)
        return [value.__func__, value.__self__, *functions_of(owner).values()]
    if type(value) in (list, tuple):
        return list(value)
    if type(value) is dict:
        by_name = sorted(value.items(), key=lambda it: it[0] if isinstance(it[0], str) else "")
        return [part for item in by_name for part in item]
    if isinstance(value, set | frozenset):
        return sorted(value, key=lambda it: repr(SortedFrozenSet(it) if isinstance(it, frozenset) else it))
    if isinstance(value, Savable):
        return [value._parts()]
    return _pickled_parts(value)


def _pickled_parts(value: Any) -> list[Any]:
    """What pickle would write of any other object; if it can be called, its methods too."""
    if hasattr(value, "__wrapped__"):  # such as a function with a cache, which does not count
        return [value.__wrapped__]
    methods = functions_of(type(value)).values() if callable(value) else ()
    try:
        found = value.__reduce_ex__(4)
    except Exception:
        return [*methods]
    if isinstance(found, str):
        return [found, *methods]
    return [*found[1:3], *(list(it) for it in found[3:5] if it is not None), *methods]


def _around(function: FunctionType) -> Iterator[Any]:
    """The variables of the functions around one that it uses."""
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # not set yet
            yield cell.cell_contents


def _code(code: CodeType) -> list[Any]:
    """Its text; of a lambda what it compiles to, since its lines hold more than itself, such as the seeds."""
    if code.co_name != "<lambda>":
        with suppress(OSError, TypeError):
            return [inspect.getsource(code)]
    return [code.co_code, code.co_names, code.co_consts]
