"""Walks users' objects: lists what a function, class, module or other object refers to, and all that it can reach.

:func:`references` defines what an object refers to, and :func:`walk` follows those references. Neither runs users'
code, such as a property, ``__getattr__`` or ``__iter__``. A caller that needs less leaves references out.

Digests need the content of an object, including its native state. They read it as pickle does (:func:`reduced`), which
may run users' code, and in a fixed order (:func:`unfold`). Both traversals end on cycles, and neither recurses.
"""

from __future__ import annotations

import copyreg
import gc
import sys
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cache, cached_property, partial, partialmethod
from itertools import chain, repeat
from types import (
    BuiltinMethodType,
    CellType,
    CodeType,
    FunctionType,
    GetSetDescriptorType,
    MappingProxyType,
    MemberDescriptorType,
    MethodType,
    MethodWrapperType,
    ModuleType,
    SimpleNamespace,
)
from typing import Any, Literal, NamedTuple

from .._core import saved_body
from .._keys import PickledByKey
from .modules import is_library

ATOMS = frozenset((type(None), bool, int, float, complex, str, bytes))
"""The types whose values are immutable and refer to nothing."""
CONTAINERS = (list, tuple, OrderedDict, dict, set, frozenset, deque)
DEFINITIONS = (FunctionType, type, ModuleType)
WRAPPERS = (MethodType, staticmethod, classmethod, property, cached_property, partial, partialmethod)
_TRANSPARENT = frozenset((*CONTAINERS, defaultdict, SimpleNamespace, MappingProxyType))

Via = Literal[
    "root",
    "global",  # a global that a function names, or a loaded module that it may import
    "closure",
    "default",  # a default argument
    "wrapped",  # the function of one of the WRAPPERS
    "argument",  # of a partial
    "self",  # the object of a bound method
    "key",
    "item",
    "attribute",  # in a __dict__ or in a slot
    "class",  # the class of an object, or a base of a class
    "native",  # held by native code, such as the list of an iterator
]
Reference = tuple[Via, str, Any]
"""The kind of a reference, its name (empty if it has none), and the object that it refers to."""


class Reached(NamedTuple):
    """An object that a walk has found, with the last reference on a shortest path to it."""

    via: Via
    name: str
    value: Any
    source: Reached | None = None  # the holder of the reference
    names: tuple[str, ...] | None = None  # for a module that a function refers to, the names in that function


def references(value: Any, names: Iterable[str] | None = None) -> Iterable[Reference]:
    """Return the direct references of an object. ``names`` selects among the attributes of a module."""
    kind = type(value)  # isinstance() would read __class__, which may be a property
    if kind is FunctionType:
        return _of_function(value)
    if issubclass(kind, ModuleType) and names is not None:
        members = attributes_of(value)
        return [("attribute", name, members[name]) for name in names if name in members]
    if issubclass(kind, DEFINITIONS):
        return _of_namespace(value)
    return _of_container(value) if kind in CONTAINERS else _of_object(value)


def in_user_code(reached: Reached) -> Iterable[Reference]:
    """Return the references of an object, except those into the internals of Python, distlab and installed packages.

    Their containers, wrappers and decorators still lead to the objects that they were given.
    """
    value, kind = reached.value, type(reached.value)
    found = references(value, reached.names)
    if kind in _TRANSPARENT or not is_library(value if issubclass(kind, DEFINITIONS) else kind):
        return found
    if issubclass(kind, type | ModuleType):
        return ()
    given = ("closure", "default", "wrapped", "argument", "self", "key", "item")
    return ((via, name, target) for via, name, target in found if via in given or name == "__wrapped__")


def walk(roots: Iterable[Any], follow: Callable[[Reached], Iterable[Reference]] = in_user_code) -> Iterator[Reached]:
    """Yield the roots and all that they reach through the references that ``follow`` returns, nearest first.

    Atoms are left out. Each object is yielded once, but a module once for each set of names that select from it.

    Examples
    --------
    >>> def check(cluster, report=[].append): ...
    >>> [(found.via, type(found.value).__name__) for found in walk([check])]
    [('root', 'function'), ('default', 'builtin_function_or_method'), ('self', 'list')]
    """
    seen: dict[object, Any] = {}  # holds each object, so that its id is not reused
    queue: deque[Reached] = deque()

    def add(found: Iterable[Reference], source: Reached | None) -> None:
        for via, name, value in found:
            if type(value) in ATOMS:
                continue
            names = None
            if source is not None and issubclass(type(value), ModuleType):
                names = names_in(source.value.__code__) if type(source.value) is FunctionType else source.names
            if (key := id(value) if names is None else (id(value), names)) not in seen:
                seen[key] = value
                queue.append(Reached(via, name, value, source, names))

    add(unnamed("root", roots), None)
    while queue:
        yield (reached := queue.popleft())
        add(follow(reached), reached)


def unnamed(via: Via, values: Iterable[Any]) -> Iterable[Reference]:
    """Return a reference without a name to each of the values."""
    return zip(repeat(via), repeat(""), values)


def _named(via: Via, values: dict[str, Any]) -> Iterable[Reference]:
    return zip(repeat(via), values, values.values())


def _of_function(function: FunctionType) -> Iterator[Reference]:
    yield from unnamed("default", function.__defaults__ or ())
    yield from _named("default", function.__kwdefaults__ or {})
    yield from _named("closure", closure_of(function))
    scope = function.__globals__
    for name in names_in(function.__code__):
        if name in scope:
            yield "global", name, scope[name]
        elif (module := sys.modules.get(name, sys.modules.get(f"{scope.get('__package__')}.{name}"))) is not None:
            yield "global", name, module
    yield from _named("attribute", vars(function))


def _of_namespace(owner: Any) -> Iterator[Reference]:
    """Yield the bases and members of a class or module, without the data and the descriptors that Python adds."""
    yield from unnamed("class", owner.__bases__ if issubclass(type(owner), type) else ())
    for name, member in attributes_of(owner).items():
        is_special = str(name).startswith("_abc_") or str(name)[:2] == str(name)[-2:] == "__"
        is_added = is_special and type(member) not in (FunctionType, *WRAPPERS)
        if not is_added and type(member) not in (GetSetDescriptorType, MemberDescriptorType):
            yield "attribute", name, member


def _of_container(container: Any) -> Iterable[Reference]:
    items = items_of(container)
    if issubclass(type(container), dict):
        return chain(unnamed("key", items[::2]), unnamed("item", items[1::2]))
    return unnamed("item", items)


def _of_object(value: Any) -> Iterator[Reference]:
    kind = type(value)
    yield from unnamed("wrapped", wrapped_by(value))
    if kind in (MethodType, BuiltinMethodType, MethodWrapperType):
        yield from unnamed("self", () if type(value.__self__) is ModuleType else [value.__self__])
        return
    if issubclass(kind, partial | partialmethod):
        yield from chain(unnamed("argument", value.args), _named("argument", value.keywords))
    elif kind in WRAPPERS:
        return
    attributes = attributes_of(value)
    yield from chain(_of_container(value), _named("attribute", attributes), unnamed("class", [kind]))
    if not issubclass(kind, WRAPPERS):
        listed = set(map(id, (kind, dict_of(value), *attributes.values(), *items_of(value))))
        yield from unnamed("native", (held for held in gc.get_referents(value) if id(held) not in listed))


def items_of(value: Any) -> list[Any]:
    """Return the items of a container, or none for another object. The keys and values of a dict alternate."""
    base: Any
    for base in CONTAINERS:
        if issubclass(type(value), base):
            return list(chain.from_iterable(base.items(value)) if issubclass(base, dict) else base.__iter__(value))
    return []


def dict_of(value: Any) -> Any:
    """Return the ``__dict__`` of an object, or None if it has none."""
    try:
        return object.__getattribute__(value, "__dict__")
    except Exception:  # a proxy may define it as a property
        return None


def slots_of(value: Any) -> list[str]:
    """Return the names of an object's slots, including those that are not yet assigned."""
    names = []
    for base in type(value).__mro__[:-1]:
        slots = base.__dict__.get("__slots__", ())
        for name in (slots,) if type(slots) is str else slots:
            if not name.startswith("__"):
                names.append(name)
            elif not name.endswith("__"):
                names.append(f"_{base.__name__.lstrip('_')}{name}")
    return names


def attributes_of(value: Any) -> dict[str, Any]:
    """Return the attributes of an object, in its ``__dict__`` and in its slots."""
    found = dict(dict_of(value) or ())
    for name in slots_of(value):
        with suppress(AttributeError):
            found[name] = object.__getattribute__(value, name)
    return found


def wrapped_by(value: Any) -> list[Any]:
    """Return the functions of one of the ``WRAPPERS``, or none for another object."""
    if not issubclass(type(value), WRAPPERS):
        return []
    if isinstance(value, property):
        return [value.fget, value.fset, value.fdel]
    return [value.__func__ if isinstance(value, MethodType | staticmethod | classmethod) else value.func]


def functions_of(owner: type) -> dict[str, FunctionType]:
    """Return the methods of a class that the user defined, without those inherited from distlab or builtins."""
    found: dict[str, Any] = {}
    for base in reversed(owner.__mro__):
        if base.__module__.partition(".")[0] not in ("builtins", "distlab", "typing", "abc"):
            found |= {name: it for name, it in vars(base).items() if isinstance(it, FunctionType)}
    return found


def cells_of(function: FunctionType) -> dict[str, CellType]:
    """Return the cells of a function's closure variables by name, in the order of its closure."""
    return dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))


def closure_of(function: FunctionType) -> dict[str, Any]:
    """Return the closure variables of a function by name, except those that are not yet assigned."""
    found = {}
    for name, cell in cells_of(function).items():
        with suppress(ValueError):
            found[name] = cell.cell_contents
    return found


def nested_code(code: CodeType) -> Iterator[CodeType]:
    """Yield a code object, and those of the functions, classes and comprehensions inside it at any depth."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from nested_code(constant)


@cache
def names_in(code: CodeType) -> tuple[str, ...]:
    """Return the global and attribute names that a function and its nested functions use."""
    return tuple(sorted({name for inner in nested_code(code) for name in inner.co_names}))


def reduced(value: Any, *, uses_copyreg: bool = True) -> str | list[Any]:
    """Return the name of a global, or the constructor, arguments, state, items and pairs that pickle would write."""
    reduce = copyreg.dispatch_table.get(type(value)) if uses_copyreg else None
    cls: Any = type(value)
    if reduce is None and cls.__reduce_ex__ is PickledByKey.__reduce_ex__:
        found: Any = object.__reduce_ex__(value, 4)  # with its class itself, as for any other object
    else:
        found = value.__reduce_ex__(4) if reduce is None else reduce(value)
    if isinstance(found, str):
        return found
    arguments = tuple(map(_without_header, found[1])) if any(map(_is_saved, found[1])) else found[1]
    return [found[0], arguments, *found[2:3], *(None if items is None else list(items) for items in found[3:5])]


def _is_saved(value: Any) -> bool:
    return type(value) is bytes and value.startswith(b"distlab save ")


def _without_header(value: Any) -> Any:
    """Return the body of saved bytes, whose header has the version of distlab. Return any other value as it is."""
    return saved_body(value.split(maxsplit=4)[3].decode(), value) if _is_saved(value) else value


def unfold(
    root: Any, parts_of: Callable[[Any], Sequence[Any]], *, repeats_shared: bool = False
) -> Iterator[tuple[Any, int, int | None]]:
    """Yield a value and its parts in preorder, each with its number of parts and a back reference.

    An object that occurs again has no parts, and refers back to its position among the objects other than atoms. With
    ``repeats_shared``, this applies only to an object inside itself, and the position is its depth.
    """
    seen: dict[int, tuple[int, Any]] = {}  # holds each object, so that its id is not reused
    path = [iter([root])]
    while path:
        for value in path[-1]:
            if type(value) in ATOMS:
                yield value, 0, None
            elif id(value) in seen:
                yield value, 0, seen[id(value)][0]
            else:
                seen[id(value)] = len(seen), value
                path.append(iter(parts := parts_of(value)))
                yield value, len(parts), None
                break
        else:
            path.pop()
            if repeats_shared and path:
                seen.popitem()
