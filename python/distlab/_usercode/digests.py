"""Names and digests that identify a user's function across processes, for use in files.

Two formats are stored. A change to either needs a migration, or existing files no longer match their functions:

- :func:`identity_of` is used in the file of a sweep. It covers the code and all captured values, because a sweep must
  not mix the rows of two experiments.
- :func:`saved_name` is used in a saved cluster. It only distinguishes functions of the same name, such as lambdas.

Both are computed from source code, so they are the same on every Python version. Bytecode differs between versions, and
is used only for a function without source code.
"""

from __future__ import annotations

import hashlib
import inspect
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from operator import attrgetter
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any
from zlib import crc32

from .._compat._saved import Savable
from .._core import encode
from .._keys import module_key
from ..errors import SerializationError
from .registry import keeping_nothing
from .sorted_sets import SortedFrozenSet
from .syntax import syntax_of
from .walker import ATOMS, closure_of, functions_of, reduced, slots_of, unfold

FROM_SOURCE = "#source-"
"""Precedes the checksum in a saved name if that checksum is the same on every Python."""


def name_of(function: Any, separator: str = ".") -> str:
    """Return the module and qualified name of a function or, for a callable object, of its class."""
    name = getattr(function, "__qualname__", type(function).__qualname__)
    return f"{module_key(str(getattr(function, '__module__', '')), name)}{separator}{name}"


# -- saved clusters -----------------------------------------------------------------------------------------


def saved_name(function: Any) -> str:
    """Return the name of a function in a saved cluster, with a checksum of its syntax tree and captured data."""
    if isinstance(function, partial):
        return f"{saved_name(function.func)} of {_checksum(_encoded((function.args, function.keywords)))}"
    name = name_of(function, ":")
    code = getattr(function, "__code__", None)
    owner = getattr(function, "__self__", function if code is None else None)  # a method's object, or a callable
    state = sorted((at, _described(it)) for at, it in _attributes(owner).items())
    if not isinstance(code, CodeType):
        return f"{name}{FROM_SOURCE}{_checksum(state)}" if state else name
    if (syntax := syntax_of(code)) is None:
        return bytecode_name(function)
    captured = [it for _, it in sorted(closure_of(function).items())]
    held = _described((function.__defaults__, function.__kwdefaults__, captured))
    return f"{name}{FROM_SOURCE}{_checksum((syntax, held, state))}"


def _attributes(owner: Any) -> dict[str, Any]:
    """Return an object's attributes and slots, without the special ones, which differ between Pythons."""
    if isinstance(owner, ModuleType):  # a built-in function's owner is its module, which varies by process
        return {}
    found = {**{name: getattr(owner, name, None) for name in slots_of(owner)}, **getattr(owner, "__dict__", {})}
    return {name: it for name, it in found.items() if not name.startswith("__")}


def _described(value: Any) -> Any:
    """Return the encoding of a value or, for one of the user's functions, its name and syntax tree."""
    if isinstance(value, list | tuple):
        return [_described(it) for it in value]
    if isinstance(value, FunctionType) and not _is_standard(value):
        return value.__qualname__, syntax_of(value.__code__)
    return _encoded(value)


def _is_standard(function: FunctionType) -> bool:
    """Return True for a function of the standard library, whose code differs between Pythons."""
    return str(function.__globals__.get("__name__")).partition(".")[0] in sys.stdlib_module_names


def bytecode_name(function: Any) -> str:
    """Return the name of a function with a checksum of its bytecode and captured data, which needs no source."""
    if isinstance(function, partial):
        return f"{bytecode_name(function.func)} of {_checksum(_encoded((function.args, function.keywords)))}"
    name = name_of(function, ":")
    code = getattr(function, "__code__", None)
    owner = getattr(function, "__self__", function if code is None else None)  # a method's object, or a callable
    members = getattr(owner, "__dict__", {}).items()
    state = sorted((at, _encoded(module_key(it) if at == "__module__" and it else it)) for at, it in members)
    if code is None:
        return f"{name}#{_checksum(state)}" if state else name
    held = (function.__defaults__, function.__kwdefaults__, list(map(closure_of(function).get, code.co_freevars)))
    return f"{name}#{_checksum((_bytecode(code), *map(_encoded, held), *state))}"


def _checksum(parts: Any) -> str:
    return f"{crc32(repr(parts).encode()):x}"


def _bytecode(code: CodeType) -> Any:
    """Return the instructions, names and constants of code in a form that is the same in every process."""
    constants = [_bytecode(it) if isinstance(it, CodeType) else _encoded(it) for it in code.co_consts]
    return code.co_code, code.co_names, constants


def _encoded(value: Any) -> Any:
    """Return the encoding of a value, or its qualified name if it cannot be encoded."""
    if isinstance(value, list | tuple):
        return [_encoded(it) for it in value]
    try:
        return encode(value)
    except (SerializationError, ValueError):
        return getattr(value, "__qualname__", type(value).__qualname__)


# -- sweeps -------------------------------------------------------------------------------------------------


def identity_of(experiment: Callable[..., Any]) -> str:
    """Return a digest of an experiment's code and captured values: bound arguments, attributes and closure variables.

    The digest is the same on every Python. A value that cannot be pickled, such as a lock, contributes only its type.
    Module globals are ignored, because many of them change without affecting the result, such as a start time.
    """
    return digest_of(experiment, portable_parts)


def digest_of(
    experiment: Callable[..., Any],
    parts_of: Callable[[Any], Sequence[Any]],
    name_of_type: Callable[[type], str] = attrgetter("__qualname__"),
) -> str:
    """Return a digest of an experiment, given how to take a value apart."""

    def parts(whole: Any) -> list[Any]:  # a subclass of bytes counts as plain bytes
        return [bytes.__bytes__(part) if isinstance(part, bytes) else part for part in parts_of(whole)]

    digest = hashlib.sha256()
    for value, size, earlier in unfold(experiment, parts):
        if type(value) in ATOMS:
            fact = value if type(value) is bytes else repr(value).encode()
        else:
            fact = name_of_type(type(value)).encode() if earlier is None else b"again %d" % earlier
        digest.update(b"%d %d " % (len(fact), size) + fact)
    return digest.hexdigest()[:16]


def portable_parts(value: Any) -> list[Any]:
    """Like :func:`all_parts`, but without the components that differ between Python versions."""
    if isinstance(value, CodeType) and value.co_name == "<lambda>" and (syntax := syntax_of(value)) is not None:
        return [syntax]
    if isinstance(value, FunctionType) and _is_standard(value):  # it may wrap a function of the user
        return [module_key(str(value.__module__)), value.__qualname__, getattr(value, "__wrapped__", None)]
    if not callable(value) or isinstance(value, FunctionType | type):
        return all_parts(value)
    owner = value.__self__ if isinstance(value, MethodType) else value
    generated = _generated_methods(owner if isinstance(owner, type) else type(owner))
    return [it for it in all_parts(value) if not any(it is method for method in generated)]


def _generated_methods(kind: type) -> list[FunctionType]:
    """Return the special methods that Python has added to a class, such as the ``__init__`` of a dataclass."""
    special = (it for name, it in functions_of(kind).items() if name.startswith("__") and name != "__call__")
    makers = ("__annotate__", "__create_fn__")
    return [it for it in special if _is_standard(it) or any(name in it.__code__.co_qualname for name in makers)]


def all_parts(value: Any) -> list[Any]:
    """Return the components of a value to hash recursively, in an order that is the same in every process."""
    if isinstance(value, ModuleType):
        return [module_key(value.__name__)]
    if isinstance(value, type) or (isinstance(value, FunctionType) and str(value.__module__).startswith("distlab.")):
        return [module_key(str(value.__module__), value.__qualname__), value.__qualname__]
    if isinstance(value, FunctionType):
        return [value.__code__, value.__defaults__, value.__kwdefaults__, *closure_of(value).values()]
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
    """Return the parts of an object that pickle would write, and its methods if it is callable."""
    if hasattr(value, "__wrapped__"):  # a wrapper such as functools.cache, whose own state is ignored
        return [value.__wrapped__]
    methods = functions_of(type(value)).values() if callable(value) else ()
    try:
        with keeping_nothing():
            found = reduced(value, uses_copyreg=False)
    except Exception:
        return [*methods]
    if isinstance(found, str):
        return [found, *methods]
    return [*found[1:3], *(items for items in found[3:] if items is not None), *methods]


def _code(code: CodeType) -> list[Any]:
    """Return the source text of code. For a lambda, return the bytecode, because its lines contain other code too."""
    if code.co_name != "<lambda>":
        with suppress(OSError, TypeError):
            return [inspect.getsource(code)]
    return [code.co_code, code.co_names, code.co_consts]
