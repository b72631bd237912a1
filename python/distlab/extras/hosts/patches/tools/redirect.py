"""Redirects a function of the standard library to a simulated one while a host is running.

Programs bind functions early: ``from time import monotonic``, default arguments, class and instance attributes,
``functools.partial``. Replacing the module's attribute would miss those, so :func:`redirect_builtin` changes the
function object itself: it gives the object a subclass of its class, whose ``__call__`` selects the real or the
simulated function. The object keeps its C function and its ``__self__``, and with them its hash, name, repr and pickle.
The interpreter's specialized calls test for the exact class, so they do not bypass the subclass.

The selection has returned before the selected function starts. It therefore adds no frame to a traceback, and warnings
name the same line as before. The exception is Python 3.11 under a profiler, which needs a frame to see the call.
"""

from __future__ import annotations

import ctypes
import gc
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache, partial, wraps
from types import BuiltinFunctionType, MethodType, ModuleType
from typing import Any

from .....errors import NotSimulated
from ...scheduler.current import running
from .builtin_classes import set_class, set_class_attribute, subclass_of_final

__all__ = [
    "all_objects",
    "builtin_functions",
    "frozen_objects",
    "redirect_attribute",
    "redirect_builtin",
    "redirect_class_method",
    "switch",
    "undone_on_error",
]

_CALLED_DIRECTLY = 0x4 | 0x8 | 0x80  # METH_NOARGS, METH_O, METH_FASTCALL: Cython calls these without asking the class
_PROFILES_EXACT_CLASS = sys.version_info < (3, 12)  # profilers are not told of a built-in function with a subclass


class _MethodDef(ctypes.Structure):
    """CPython's ``PyMethodDef``."""

    _fields_ = (
        ("name", ctypes.c_void_p),
        ("function", ctypes.c_void_p),
        ("flags", ctypes.c_int),
        ("doc", ctypes.c_void_p),
    )


class _Builtin(ctypes.Structure):
    """The start of CPython's ``PyCFunctionObject``."""

    _fields_ = (
        ("header", ctypes.c_char * object.__basicsize__),
        ("definition", ctypes.c_void_p),
        ("owner", ctypes.c_void_p),
        ("module", ctypes.c_void_p),
    )


_new_builtin = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)(
    ("PyCFunction_NewEx", ctypes.pythonapi)
)
_keep_forever = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("Py_IncRef", ctypes.pythonapi))
_undo_log: list[Callable[[], object]] = []
_originals: dict[int, Callable[..., Any]] = {}  # by the id of the class of a redirected function


def redirect_attribute(
    owner: Any, name: str, simulated: Callable[..., Any], *, during_imports: bool = False
) -> Callable[..., Any]:
    """Replace a function or method in its module or class, and return the original.

    On a host, ``simulated`` is called with the incarnation, followed by the arguments of the call. ``during_imports``
    is as for :func:`redirect_builtin`.
    """
    real: Callable[..., Any] = getattr(owner, name)
    state = running  # a local reference outlives the module's globals when the interpreter exits

    @wraps(real)
    def redirected(*arguments: Any, **options: Any) -> Any:
        incarnation = (state.incarnation or state.importer) if during_imports else state.incarnation
        return real(*arguments, **options) if incarnation is None else simulated(incarnation, *arguments, **options)

    assign: Callable[..., None] = set_class_attribute if isinstance(owner, type) else setattr
    assign(owner, name, redirected)
    _undo_log.append(partial(assign, owner, name, real))
    return real


def redirect_builtin(
    function: Any,
    simulated: Callable[..., Any],
    *,
    during_imports: bool = False,
    check_outside: Callable[[], object] | None = None,
) -> Callable[..., Any]:
    """Change a built-in function in place, for every reference to it, and return a copy of the original.

    On a host, ``simulated`` is called with the incarnation, followed by the arguments of the call. If ``function`` is a
    mock or another tool's replacement, the built-in function that it has replaced is changed. With ``during_imports``,
    ``simulated`` is also called while a shared module is imported for a host. ``check_outside`` is called before each
    call outside of hosts, and may raise.
    """
    if not issubclass(type(function), BuiltinFunctionType):
        function = _find_replaced(function)
    previous, signature = type(function), function.__text_signature__
    real = _copy_builtin(function) if previous is BuiltinFunctionType else _callable(vars(previous)["__call__"].fget)
    original = _originals.get(id(previous), real)
    if check_outside is not None:
        original = _checked(original, check_outside)
    select = _builtin_selector(original, real, simulated, during_imports)
    redirected = _builtin_class(function, signature, select)
    _originals[id(redirected)] = original
    set_class(function, redirected)
    _undo_log.append(partial(set_class, function, previous))
    return real


def redirect_class_method(cls: type, name: str, simulated: Callable[..., Any]) -> None:
    """Redirect a class method of a built-in class, also for subclasses and where it is already bound.

    On a host, ``simulated`` is called with the incarnation and the class, followed by the arguments of the call.
    """
    descriptor, state, bind = vars(cls)[name], running, partial
    own = descriptor.__get__(None, cls)

    def select(method: Any) -> Any:
        incarnation = state.incarnation
        return (
            descriptor.__get__(None, method.__self__)
            if incarnation is None
            else bind(simulated, incarnation, method.__self__)
        )

    redirected = _builtin_class(own, own.__text_signature__, select)
    unbound, method_of = wraps(descriptor)(switch(descriptor, simulated)), MethodType

    class ClassMethod:
        def __get__(self, instance: object, owner: type | None = None) -> Any:
            return own if owner is cls else method_of(unbound, owner or type(instance))

    set_class(own, redirected)
    set_class_attribute(cls, name, ClassMethod())
    _undo_log.append(partial(set_class_attribute, cls, name, descriptor))
    for it in builtin_functions():
        if it.__name__ == name and it is not own and _fields(it).definition == _fields(own).definition:
            set_class(it, redirected)
            _undo_log.append(partial(set_class, it, BuiltinFunctionType))


def switch(real: Callable[..., Any], simulated: Callable[..., Any]) -> Callable[..., Any]:
    """Return a callable that is ``real``, but on a host calls ``simulated`` with the incarnation first.

    Unlike a function, it adds no frame to the stack, and does not become a method in a class.
    """
    return _callable(_selector(real, simulated))


@contextmanager
def undone_on_error() -> Iterator[None]:
    """Undo the redirections that the block has made, if it raises."""
    _undo_log.clear()
    try:
        yield
    except BaseException:
        while _undo_log:
            _undo_log.pop()()
        raise
    finally:
        _undo_log.clear()
        builtin_functions.cache_clear()


@cache
def builtin_functions() -> list[Any]:
    """Return all built-in functions and bound built-in methods in memory. Cached while one patch is installed."""
    return [it for it in all_objects() if issubclass(type(it), BuiltinFunctionType)]


def all_objects() -> list[Any]:
    """Return all objects that the collector tracks."""
    return gc.get_objects() + frozen_objects()


@cache
def frozen_objects() -> list[Any]:
    """Return the objects that ``gc.freeze()`` has hidden, by following references. Cached during an installation."""
    if not gc.get_freeze_count() or id(vars(sys)) in (seen := set(map(id, listed := gc.get_objects()))):
        return []
    found, frontier = [], [*listed, sys.modules]
    while frontier:
        # Early 3.12 lists freed objects among the referents of the module _asyncio, which corrupts its free list.
        skipped = sys.modules.get("_asyncio")
        referents = gc.get_referents(*[it for it in frontier if it is not skipped])
        reached = {id(it): it for it in filter(gc.is_tracked, referents)}
        frontier = [reached[it] for it in reached.keys() - seen]
        seen.update(reached)
        found += frontier
    return found


def _selector(real: Callable[..., Any], simulated: Callable[..., Any]) -> Callable[[object], Any]:
    state, bind = running, MethodType

    def select(_: object) -> Any:
        incarnation = state.incarnation
        return real if incarnation is None else bind(simulated, incarnation)

    return select


def _builtin_selector(
    original: Callable[..., Any], real: Callable[..., Any], simulated: Callable[..., Any], during_imports: bool
) -> Callable[[object], Any]:
    """Return a selector with which code outside of hosts skips the earlier redirections, which ``real`` includes."""
    state, bind, needs_frame, profiler = running, MethodType, _PROFILES_EXACT_CLASS, sys.getprofile
    profiled = _with_frame(original)

    def select(_: object) -> Any:
        incarnation = state.incarnation
        if incarnation is None:
            if (incarnation := state.importer) is None:
                return profiled if needs_frame and profiler() is not None else original
            if not during_imports:
                return real
        return bind(simulated, incarnation)

    return select


def _with_frame(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that calls ``function`` from Python code, where a profiler sees the call."""

    def call(*arguments: Any, **options: Any) -> Any:
        return function(*arguments, **options)

    call.__code__ = call.__code__.replace(co_name=getattr(function, "__name__", "call"))  # keeps the callers apart
    return call


def _checked(function: Callable[..., Any], check: Callable[[], object]) -> Callable[..., Any]:
    profiled, needs_frame, profiler = _with_frame(function), _PROFILES_EXACT_CLASS, sys.getprofile

    def select(_: object) -> Any:
        check()
        return profiled if needs_frame and profiler() is not None else function

    return _callable(select)


def _callable(select: Callable[[Any], Any]) -> Callable[..., Any]:
    switched: Callable[..., Any] = type("Switch", (), {"__call__": property(select)})()
    return switched


def _builtin_class(function: Any, signature: str | None, select: Callable[[Any], Any]) -> type:
    """Return a class for a built-in function, with which a call of it goes to the result of ``select(function)``."""
    members = {
        "__slots__": (),
        "__call__": property(select),
        "__class__": BuiltinFunctionType,
        "__doc__": vars(BuiltinFunctionType)["__doc__"],
        "__module__": function.__module__,
        "__text_signature__": signature,  # CPython would derive it from flags that are changed
        "__copy__": lambda self: self,
        "__deepcopy__": lambda self, _: self,
    }
    return subclass_of_final(BuiltinFunctionType, members)


def _fields(function: Any) -> _Builtin:
    return _Builtin.from_address(id(function))


def _copy_builtin(function: Any) -> Callable[..., Any]:
    """Return a copy of a built-in function. Both have one definition, so tools that patch that still take effect."""
    fields = _fields(function)
    if fields.owner != id(function.__self__):
        raise NotSimulated(f"redirecting {function!r} in this interpreter", advice="Use CPython")
    copy: Callable[..., Any] = _new_builtin(fields.definition, fields.owner, fields.module)
    definition = _MethodDef.from_buffer_copy(_MethodDef.from_address(fields.definition))
    if definition.flags & _CALLED_DIRECTLY:
        definition.flags &= ~_CALLED_DIRECTLY  # the objects have already chosen their calling convention
        _keep_forever(definition)
        fields.definition = _fields(copy).definition = ctypes.addressof(definition)
    return copy


def _find_replaced(replacement: object) -> Any:
    """Return the built-in function in whose place a module of the standard library now has ``replacement``.

    The tool that has replaced the function still refers to it, to restore it later, so the collector can find it.
    """
    places = {
        (home, name)
        for module_name, module in list(sys.modules.items())
        if module_name in sys.stdlib_module_names and type(module) is ModuleType
        for name, value in list(vars(module).items())
        if value is replacement
        for home in ((sys.modules["os"].name,) if module_name == "os" else (module_name, f"_{module_name}"))
    }
    for it in builtin_functions():
        owner = it.__self__
        home = owner.__name__ if type(owner) is ModuleType else type(owner).__module__
        if (home, it.__name__) in places:
            return it
    raise NotSimulated(f"{replacement!r} in place of a built-in function", advice="Undo the patch that replaced it")
