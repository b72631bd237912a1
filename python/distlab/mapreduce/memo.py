"""Finds what was computed before, by what went in: functions with everything that they refer to, and data."""

from __future__ import annotations

import copyreg
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from sysconfig import get_paths
from threading import Lock
from types import CodeType, FunctionType, GetSetDescriptorType, MemberDescriptorType, MethodType, ModuleType
from typing import Any, TypeVar
from weakref import WeakValueDictionary

from .._core import encode
from .._usercode.digests import closure_of
from ..errors import SerializationError

__all__ = ["Drawer", "drawer", "forget", "recalled"]

MOST = 100
"""How many results are kept. The one that was not used for longest is forgotten first."""
STATES = 8
"""In how many states functions that change something themselves are known again."""
ELSEWHERE = frozenset(
    (
        *(
            "open",
            "read_text",
            "read_bytes",
            "read_csv",
            "load",
            "loadtxt",
            "fromfile",
            "listdir",
            "scandir",
            "iterdir",
        ),
        *("globals", "vars", "eval", "exec", "modules", "__import__", "import_module"),
        *("environ", "getenv", "input", "stdin", "urlopen", "connect", "check_output"),
    )
)
"""Functions that use one of these depend on what cannot be seen here, such as files."""
HEAP_TYPE = 1 << 9
"""The flag of classes that may change."""

T = TypeVar("T")
Stamps = dict[tuple[str, ...], Any]


class _Same:
    """Something that does not change: equal to itself only."""

    def __init__(self, it: Any) -> None:
        self.it = it

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Same) and other.it is self.it

    def __hash__(self) -> int:
        return id(self.it)


@dataclass
class _Known:
    settings: Any
    stamps: list[Stamps]  # before anything was computed, and after it
    result: Any


class Drawer:
    """Results of map tasks by the digest of their input, as long as somebody else has them, too.

    Attributes
    ----------
    results : mapping of bytes to object
        The results.
    is_checked : bool
        Whether the function was seen to give the same again.
    """

    def __init__(self) -> None:
        self.results: WeakValueDictionary[bytes, Any] = WeakValueDictionary()
        self.is_checked = False


_known: list[_Known] = []
_at_work = Lock()


def forget() -> None:
    """Forget what the functions of jobs have made of their input: the next job calls them again.

    That is for functions that depend on something that nobody can see, such as a file that a package reads for them.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.mapreduce.forget()
    """
    with _at_work:
        _known.clear()


def recalled(functions: Iterable[Any], settings: Any, compute: Callable[[], T]) -> T:
    """Return the result of an earlier call with the same functions and settings, or compute it.

    Functions are the same if their code is, and everything that they refer to: global and outer variables, attributes
    of classes and objects, defaults, other functions. What they change themselves, such as a counter of their calls,
    must be as it was before that call, or as that call has left it. If they refer to something that cannot be compared,
    such as an open file, or use what can read one, the result is computed each time.

    Examples
    --------
    >>> from distlab.mapreduce.memo import recalled
    >>> calls = []
    >>> def answer():
    ...     calls.append("called")
    ...     return 42
    >>> recalled([answer], None, answer), recalled([answer], None, answer), len(calls)
    (42, 42, 1)
    """
    functions = list(functions)
    before = _stamps(functions)
    if before is None:
        return compute()
    known = _find(settings, before)
    if known is None:
        known = _Known(settings, [before], compute())
        _keep(known, functions)
    result: T = known.result
    return result


@contextmanager
def drawer(functions: Iterable[Any], settings: Any) -> Iterator[Drawer]:
    """Give what was computed before with the same functions and settings: to look up, and to add to."""
    functions = list(functions)
    before = _stamps(functions)
    known = None if before is None else _find(settings, before)
    if known is None:
        known = _Known(settings, [] if before is None else [before], Drawer())
    yield known.result
    if before is not None:
        _keep(known, functions)


def _find(settings: Any, stamps: Stamps) -> _Known | None:
    """What is known of functions that are as they were. It is the last to be forgotten."""
    with _at_work:
        for place, known in reversed(list(enumerate(_known))):
            if known.settings == settings and stamps in known.stamps:
                _known.append(_known.pop(place))
                return known
    return None


def _keep(known: _Known, functions: list[Any]) -> None:
    """Keep what was computed, and how that has left the functions."""
    after = _stamps(functions)
    if after is None:
        return
    if after not in known.stamps:
        known.stamps.append(after)
        del known.stamps[1:-STATES]
    with _at_work:
        if not any(it is known for it in _known):
            _known.append(known)
            del _known[:-MOST]


def _stamps(functions: Iterable[Any]) -> Stamps | None:
    """What functions are, and everything that they refer to, by where that is; None if that cannot be told."""
    look = _Look()
    try:
        for place, function in enumerate(functions):
            look.at(function, (str(place),))
    except Exception:  # what users refer to may raise anything when it is copied
        return None
    return look.found


class _Look:
    """Looks at objects, and all that they refer to."""

    def __init__(self) -> None:
        self.found: Stamps = {}
        self._seen: dict[int, tuple[Any, tuple[str, ...]]] = {}  # with the object: so no other one gets its id

    def at(self, it: Any, where: tuple[str, ...], names: Iterable[str] = ()) -> None:
        """Look at an object; of a module, at what has one of some names."""
        if isinstance(it, FunctionType | type | ModuleType):
            if _is_installed(it):
                self.found[where] = _Same(it)
                return
        elif not isinstance(it, MethodType):
            try:
                self.found[where] = encode(it)
                return
            except (SerializationError, ValueError):
                pass
        if id(it) in self._seen:
            self.found[where] = self._seen[id(it)][1]
            return
        self._seen[id(it)] = (it, where)
        if isinstance(it, FunctionType):
            self._function(it, where)
        elif isinstance(it, ModuleType):
            self._all({name: vars(it)[name] for name in names if name in vars(it)}, where, names)
        elif isinstance(it, type):
            self._class(it, where)
        elif type(it) is dict:
            self._all({str(place): pair for place, pair in enumerate(it.items())}, where)
        elif type(it) in (list, tuple):
            self._all({str(place): inner for place, inner in enumerate(it)}, where)
        else:
            self._object(it, where)

    def _all(self, items: dict[str, Any], where: tuple[str, ...], names: Iterable[str] = ()) -> None:
        self.found[where] = len(items)
        for name, inner in items.items():
            self.at(inner, (*where, name), names)

    def _function(self, it: FunctionType, where: tuple[str, ...]) -> None:
        if not ELSEWHERE.isdisjoint(_names(it.__code__)):
            raise ValueError(f"{it.__qualname__} depends on something else")
        self.found[where] = it.__code__
        self.at((it.__defaults__, it.__kwdefaults__, vars(it)), (*where, "its own"))
        for name, inner in closure_of(it).items():
            self.at(inner, (*where, name), _names(it.__code__))
        for name in _names(it.__code__):
            if name in it.__globals__:
                self.at(it.__globals__[name], (*where, name), _names(it.__code__))
            elif (module := _imported(name, it)) is not None:
                self.at(module, (*where, name), _names(it.__code__))

    def _class(self, it: type, where: tuple[str, ...]) -> None:
        self.found[where] = _Same(it)
        for place, base in enumerate(it.__mro__[1:]):
            self.at(base, (*where, str(place)))
        for name, value in vars(it).items():
            inner = getattr(value, "__func__", value)
            if isinstance(inner, property):
                inner = (inner.fget, inner.fset)
            own = name.startswith(("__", "_abc_")) and not isinstance(inner, FunctionType)
            if not own and not isinstance(inner, GetSetDescriptorType | MemberDescriptorType):
                self.at(inner, (*where, name))

    def _object(self, it: Any, where: tuple[str, ...]) -> None:
        """Look at what a copy of it would be made of."""
        reduce = copyreg.dispatch_table.get(type(it))
        made = it.__reduce_ex__(4) if reduce is None else reduce(it)
        if isinstance(made, str) and hasattr(it, "__wrapped__"):  # a function that remembers its results
            self.found[where] = it.cache_info().currsize if hasattr(it, "cache_info") else None
            self.at(it.__wrapped__, (*where, "wrapped"))
        elif isinstance(made, str):  # the name of something that does not change
            self.found[where] = _Same(it)
        else:
            parts = [list(part) if isinstance(part, Iterator) else part for part in made]
            self._all({str(place): part for place, part in enumerate(parts)}, where)


@cache
def _names(code: CodeType) -> tuple[str, ...]:
    """The names that a function looks up, and those inside of it."""
    inner = (it for it in code.co_consts if isinstance(it, CodeType))
    return tuple(sorted(set(code.co_names).union(*map(_names, inner))))


def _imported(name: str, function: FunctionType) -> ModuleType | None:
    """The module that a function imports when it is called, if there is one of that name by now."""
    package = function.__globals__.get("__package__")
    return sys.modules.get(name) or sys.modules.get(f"{package}.{name}")


def _is_installed(it: Any) -> bool:
    """Whether something belongs to Python or to a package, and does not change."""
    if isinstance(it, type) and not it.__flags__ & HEAP_TYPE:
        return True
    names = [it.__name__ if isinstance(it, ModuleType) else it.__module__]
    if isinstance(it, FunctionType):  # one that wraps another has that one's name
        names.append(it.__globals__.get("__name__"))
    return all(isinstance(it, str) and it != "builtins" and _is_in_package(it.partition(".")[0]) for it in names)


@cache
def _is_in_package(name: str) -> bool:
    if name in sys.stdlib_module_names or name == __name__.partition(".")[0]:
        return True
    file = getattr(sys.modules.get(name), "__file__", None)
    paths = get_paths()
    return file is not None and any(Path(paths[it]) in Path(file).parents for it in ("purelib", "platlib"))
