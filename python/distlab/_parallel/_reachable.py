"""A snapshot of the objects that users' code can reach, which shows whether runs have changed any of them.

It errs on one side: code that may reach state that a snapshot cannot see, such as an open file, is declined.
"""

from __future__ import annotations

import dis
import io
import logging
import pickle
import random
import sys
import types
import weakref
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, lru_cache
from itertools import pairwise, zip_longest
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

import numpy as np

from .._usercode import walker
from .._usercode.modules import is_library, is_users
from .._usercode.walker import ATOMS, CONTAINERS, DEFINITIONS, WRAPPERS, Reached, Reference
from ._workers import Declined

TRUSTED = frozenset(
    "abc base64 binascii bisect blake2 builtins collections contextlib copy dataclasses datetime distlab enum "  # noqa: SIM905
    "fractions functools hashlib heapq hmac itertools json math numbers numpy operator pickle pprint random re reprlib "
    "statistics string struct textwrap types typing weakref zlib".split()
)
"""The packages that change only their arguments and the global random generators, or whose effects workers trap."""

UNTRUSTED_PARTS = ("distlab.extras", "distlab.plot", "distlab.widgets")
UNTRUSTED_BUILTINS = frozenset(("__import__", "breakpoint", "display", "eval", "exec", "globals", "input"))
UNTRUSTED_ATTRIBUTES = frozenset(("Hosts", "__globals__", "__subclasses__", "plot", "set_printoptions", "seterr"))

MAX_REFERENCES = 100_000
"""The size of a snapshot at which a comparison takes about as long as a batch of runs."""

_TOO_MUCH = "your code refers to too much data to watch for changes"

_MIN_TABLE = 16
"""The fewest items of a container that counts as a table."""

_BYTES_PER_REFERENCE = 10
"""The bytes of a packed table that count as one reference."""

_CACHE = type(cache(len))
_ABSENT: Reference = ("item", "", ...)

_TRANSPARENT = (
    *(*ATOMS, *CONTAINERS, *WRAPPERS, object, types.SimpleNamespace, types.MappingProxyType, types.BuiltinFunctionType),
    *(types.GenericAlias, types.UnionType, weakref.ref, _CACHE, defaultdict),
)
"""The native classes whose objects have no mutable state but their references."""

_LAZY_ANNOTATIONS = ("__annotate_func__", "__annotations_cache__")
"""The attributes in which Python 3.14 keeps the annotations of a class. They change when the class is inspected."""

_LAZY_IMPORT = getattr(types, "LazyImportType", None)

_IMMUTABLE_TYPE = 1 << 8
"""The type flag of Python's native classes (``Py_TPFLAGS_IMMUTABLETYPE``)."""


@contextmanager
def _declining_on_error() -> Iterator[None]:
    """Keep an unusual object, or one that another thread changes, from failing the experiment."""
    try:
        yield
    except Declined:
        raise
    except Exception as error:
        raise Declined(f"your objects cannot be inspected ({type(error).__name__})") from error


class Snapshot:
    """The state of all that some objects reach. Raises :class:`Declined` if a part of it cannot be observed.

    With ``trusts_libraries``, the state that libraries keep for themselves does not count. With ``packs_tables``, a
    table counts as one object, which is about 30 times as fast but serves only :meth:`require_unchanged`.
    """

    @_declining_on_error()
    def __init__(self, roots: Iterable[Any], *, trusts_libraries: bool = False, packs_tables: bool = False) -> None:
        self._states: list[tuple[Reached, list[Reference]]] = []
        self._generators, size = _global_generators(), 0
        self._tables: dict[int, list[Reference]] = {}  # the packed states, by the id of their table
        for reached in walker.walk(roots, lambda found: self._tables.get(id(found.value)) or _followed(found)):
            if not trusts_libraries:
                _require_trusted(reached)
            if packs_tables and (packed := _packed(reached.value)):
                self._tables[id(reached.value)] = packed
                size += len(packed[0][2]) // _BYTES_PER_REFERENCE
            self._states.append((reached, state := self._tables.get(id(reached.value)) or _state(reached)))
            if (size := size + len(state)) > MAX_REFERENCES:
                raise Declined(_TOO_MUCH)

    @_declining_on_error()
    def require_unchanged(self) -> None:
        """Raise :class:`Declined` if an object has changed since the snapshot was taken."""
        if _global_generators() != self._generators:
            raise Declined("your code uses a global random generator")
        for reached, state in self._states:
            present = _packed(reached.value) if id(reached.value) in self._tables else _state(reached)
            if difference := first_difference(state, present):
                raise Declined(f"your code changes {_name(reached, difference[1])}")

    @_declining_on_error()
    def outline(self) -> set[str]:
        """Return a description of the user's code and data that is equal in a process with a faithful copy of them."""

        def describe(value: Any) -> str:
            if type(value) is FunctionType:
                codes = walker.nested_code(value.__code__)
                return repr([(code.co_code, code.co_names, *map(describe, code.co_consts)) for code in codes])
            return repr(value) if type(value) in ATOMS or issubclass(type(value), type) else type(value).__name__

        found = set()
        for reached, state in self._states:
            if not (issubclass(type(reached.value), DEFINITIONS) and _library(reached.value)):
                parts = [f"{name}={describe(value)}" for _, name, value in state]
                found.add(repr(parts if isinstance(reached.value, list | tuple | dict) else sorted(parts)))
        return found


def first_difference(before: list[Reference], after: list[Reference]) -> Reference | None:
    """Return the first reference of an object that is not what it was."""
    for old, new in zip_longest(before, after, fillvalue=_ABSENT):
        is_equal = type(old[2]) is type(new[2]) in ATOMS and old[2] == new[2]
        if old[1] != new[1] or not (old[2] is new[2] or is_equal):
            return new
    return None


@_declining_on_error()
def require_unpatched() -> None:
    """Raise :class:`Declined` if a mock or the user's code has replaced a part of a package that is trusted."""
    is_own = cache(is_users)
    for name, module in list(sys.modules.items()):
        if name.partition(".")[0] not in TRUSTED or name.startswith("numpy.") or not _library(module):
            continue
        classes = [kind for kind in vars(module).values() if issubclass(type(kind), type) and kind.__module__ == name]
        for owner in (module, *classes):
            for attribute, member in list(vars(owner).items()):
                for inner in () if type(member) in ATOMS else walker.wrapped_by(member) or [member]:
                    if _is_patch(inner, is_own) and attribute != "_":
                        raise Declined(f"{owner.__name__}.{attribute} is patched")


def _is_patch(member: Any, is_own: Callable[[str], bool]) -> bool:
    if type(member) is FunctionType:  # generated methods, as of named tuples, belong to no module
        return "mock" in vars(member) or is_own(member.__globals__.get("__name__", ""))
    home = (member if issubclass(type(member), type) else type(member)).__module__
    return isinstance(home, str) and (home == "unittest.mock" or is_own(home))


def _global_generators() -> bytes:
    return pickle.dumps((random.getstate(), np.random.get_state()))  # noqa: NPY002


def _name(reached: Reached, member: str = "") -> str:
    """Return the name of the variable or attribute through which an object was reached, in quotes."""
    while not reached.name and reached.source is not None:
        reached = reached.source
    return ascii(member or reached.name or type(reached.value).__name__)


def _library(value: Any) -> str:
    """Return the module of a library that defines an object or its class, or "" if the user's code does."""
    if type(value) is types.BuiltinFunctionType:
        return value.__module__ or "builtins"
    if _is_numpy_function(value):
        return "numpy"
    owner = value if issubclass(type(value), DEFINITIONS) else type(value)
    if type(owner) is FunctionType:
        name = owner.__globals__.get("__name__", "")
    else:
        name = owner.__module__ if isinstance(owner, type) else owner.__name__
    module = sys.modules.get(name)
    if name in ("builtins", "types", "abc") and isinstance(owner, type) and not _is_native(owner):
        return name if hasattr(module, owner.__name__) else ""  # the modules of classes that are created dynamically
    return str(name) if module and not is_users(name) and (name == "builtins" or is_library(module)) else ""


def _is_native(kind: type) -> bool:
    return bool(kind.__flags__ & _IMMUTABLE_TYPE) or type(vars(kind).get("__new__")) is types.BuiltinFunctionType


def _is_trusted(module: str) -> bool:
    return module.partition(".")[0].lstrip("_") in TRUSTED and not module.startswith(UNTRUSTED_PARTS)


def _is_logger(value: Any) -> bool:
    return type(value) in (logging.Logger, logging.RootLogger)


def _require_trusted(reached: Reached) -> None:
    value, library = reached.value, _library(reached.value)
    if isinstance(value, np.random.BitGenerator):
        raise Declined(f"your runs share the random generator {_name(reached)}")
    if library and not _is_trusted(library) and not _is_logger(value):
        through = "" if reached.name == library else f" through {_name(reached)}"
        raise Declined(f"your code uses {library.lstrip('_')}{through}")
    if type(value) is FunctionType and not library:
        uses = _uses(value.__code__)
        names = (uses.variables & UNTRUSTED_BUILTINS) - value.__globals__.keys()
        names |= UNTRUSTED_ATTRIBUTES.intersection(walker.names_in(value.__code__)) | ({"__del__"} & {reached.name})
        names |= {name or "." for name in uses.imports if name not in sys.modules and not _is_trusted(name)}
        if names:
            raise Declined(f"your code uses {min(names)!a}")


class _Uses(NamedTuple):
    """The ways in which a function uses names."""

    variables: set[str]  # globals and built-ins
    imports: set[str]
    escaping: set[str]  # the names whose value is used for more than an access to one of its attributes


@lru_cache(maxsize=4096)
def _uses(code: CodeType) -> _Uses:
    uses = _Uses(set(), set(), set())
    for inner in walker.nested_code(code):
        for step, following in pairwise(step for step in dis.get_instructions(inner) if step.opname != "EXTENDED_ARG"):
            if not isinstance(name := step.argval, str) or name.startswith("@"):  # pytest adds those to assertions
                continue
            if step.opname.endswith(("_GLOBAL", "_NAME")):
                (uses.imports if step.opname == "IMPORT_NAME" else uses.variables).add(name)
            if not following.opname.endswith(("_ATTR", "_METHOD")) or following.argval == "__dict__":
                uses.escaping.add(name)
    return uses


def _references(reached: Reached) -> Iterable[Reference]:
    """Return the references that code can follow from an object. Workers trap all uses of a logger."""
    value, source = reached.value, reached.source
    if value is random or value is np.random or _is_numpy_function(value):  # every snapshot has the global generators
        return ()
    if type(value) is FunctionType:
        uses = _uses(value.__code__)
        named = () if _library(value) else uses.variables | uses.imports
        return [found for found in walker.references(value) if found[0] != "global" or found[1] in named]
    if issubclass(type(value), ModuleType):
        _resolve_lazy_imports(value, reached.names or ())
        is_named = source is not None and reached.via == "global"
        if _library(value) or (source and is_named and reached.name not in _uses(source.value.__code__).escaping):
            return walker.references(value, reached.names or ())
    if issubclass(type(value), type):
        return [found for found in walker.references(value) if found[1] not in _LAZY_ANNOTATIONS]
    if _is_logger(value):
        return [("attribute", "level", value.getEffectiveLevel()), ("attribute", "disabled", value.disabled)]
    return [("native", "", value())] if type(value) is weakref.ref else walker.references(value)


def _resolve_lazy_imports(module: ModuleType, names: Iterable[str]) -> None:
    """Replace the placeholders of Python 3.15's ``lazy import`` in a trusted module, since their state is hidden."""
    for name in names:
        if type(vars(module).get(name)) is _LAZY_IMPORT and _is_trusted(_library(module)):
            getattr(module, name)


def _followed(reached: Reached) -> Iterable[Reference]:
    value = reached.value
    if issubclass(type(value), type):
        return () if _library(value) else [*_references(reached), ("class", "", type(value))]
    return _references(reached)


def _is_numpy_function(value: Any) -> bool:
    """Return whether a value is one of numpy's own functions, which have several native classes."""
    kind = type(value).__name__
    if kind == "ufunc":
        return vars(np).get(value.__name__) is value
    return kind in ("_ArrayFunctionDispatcher", "cython_function_or_method") and value.__module__.startswith("numpy")


def _state(reached: Reached) -> list[Reference]:
    """Return the references of an object and, as a pickle, the state that native code keeps for it."""
    value, state = reached.value, list(_references(reached))
    if issubclass(type(value), DEFINITIONS) or _is_numpy_function(value):
        return state
    if next(filter(_is_native, type(value).__mro__)) in _TRANSPARENT:
        return state
    is_unobservable = isinstance(value, np.ndarray) and (value.base is not None or value.dtype.hasobject)
    if not is_unobservable and _library(value) not in ("", "itertools"):  # pickles of itertools are deprecated
        with suppress(Exception):
            return [*state, ("native", "", pickle.dumps(value))]
    raise Declined(f"your code may change {_name(reached)}")


def _packed(value: Any, *, is_limited: bool = True) -> list[Reference]:
    """Return the state of a table: a pickle of its data, and the other objects in it. It is empty for another value."""
    if type(value) not in (list, tuple, dict, defaultdict, set, frozenset) or len(value) < _MIN_TABLE:
        return []
    pickler = _TablePickler(file := _TableFile() if is_limited else io.BytesIO())
    try:
        pickler.dump((value.default_factory, dict(value)) if type(value) is defaultdict else value)
    except RecursionError:
        return []
    return [("native", "", file.getvalue()), *walker.unnamed("item", pickler.others.values())]


class _TableFile(io.BytesIO):
    """Declines a table as soon as its pickle is too long, so that the rest costs nothing."""

    def write(self, data: Any, /) -> int:
        if self.tell() > MAX_REFERENCES * _BYTES_PER_REFERENCE:
            raise Declined(_TOO_MUCH)
        return super().write(data)


class _TablePickler(pickle.Pickler):
    """Writes built-in containers and users' plain objects by content, and others by identity. Runs no users' code."""

    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file, pickle.HIGHEST_PROTOCOL)
        self.others: dict[int, Any] = {}
        self._is_plain: dict[int, bool] = {}  # by the id of a class

    def reducer_override(self, value: Any) -> Any:
        if value is tuple:  # the constructor of the results below
            return NotImplemented
        kind = type(value)
        if (is_plain := self._is_plain.get(id(kind))) is None:
            base = next(filter(_is_native, kind.__mro__))
            is_plain = self._is_plain[id(kind)] = base in (object, tuple) and not _library(value)
        other = kind if is_plain else value
        self.others[id(other)] = other
        items = tuple.__getitem__(value, slice(None)) if issubclass(kind, tuple) else ()
        content = (walker.attributes_of(value), items) if is_plain else None
        return tuple, ((id(other),),), content
