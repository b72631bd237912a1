"""Redirects a function of the standard library to a simulated one while a host is running.

Programs bind built-in functions early: ``from time import monotonic``, default arguments, class and instance
attributes, ``functools.partial``. Replacing the module's attribute would miss those, so :func:`redirect_builtin`
changes the function object itself, through CPython's layout of ``PyCFunctionObject``.
"""

from __future__ import annotations

import ctypes
from collections.abc import Callable
from functools import wraps
from types import BuiltinFunctionType, ModuleType
from typing import Any

from ...errors import NotSimulated
from ..current import running

__all__ = ["redirect_attribute", "redirect_builtin"]

_VARARGS_AND_KEYWORDS = 0x1 | 0x2
_FIELDS = ctypes.c_void_p * 5  # m_ml, m_self, m_module, m_weakreflist, vectorcall


class _MethodDef(ctypes.Structure):
    _fields_ = (
        ("name", ctypes.c_void_p),
        ("function", ctypes.c_void_p),
        ("flags", ctypes.c_int),
        ("doc", ctypes.c_void_p),
    )


_copy_builtin = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)(
    ("PyCFunction_NewEx", ctypes.pythonapi)
)
_keep_forever = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("Py_IncRef", ctypes.pythonapi))


def redirect_attribute(owner: Any, name: str, simulated: Callable[..., Any]) -> Callable[..., Any]:
    """Replace a function or method written in Python, and return the original.

    On a host, ``simulated`` is called with the life, followed by the arguments of the call.
    """
    real = getattr(owner, name)
    setattr(owner, name, wraps(real)(_switch(real, simulated)))
    return real  # type: ignore[no-any-return]


def redirect_builtin(function: Any, simulated: Callable[..., Any]) -> Callable[..., Any]:
    """Change a built-in function in place, for every reference to it, and return a copy of the original.

    On a host, ``simulated`` is called with the life, followed by the arguments of the call. A function that another
    tool has already replaced with one in Python is an error.
    """
    fields = _FIELDS.from_address(id(function) + object.__basicsize__)
    if type(function) is not BuiltinFunctionType or fields[1] != id(function.__self__):
        raise NotSimulated(f"{function!r} in place of a built-in function", advice="Undo the patch that replaced it")
    definition, owner, module, weak_references, _ = fields
    real = _copy_builtin(definition, owner, module)
    # The function becomes PyObject_Call(target, args, kwargs). With a module as its target, its name, repr and
    # pickle stay as they are.
    target = type("Redirected", (ModuleType,), {"__call__": staticmethod(_switch(real, simulated))})("")
    if isinstance(function.__self__, ModuleType):
        vars(target).update(__name__=function.__self__.__name__)
    original, call = _MethodDef.from_address(definition), ctypes.cast(ctypes.pythonapi.PyObject_Call, ctypes.c_void_p)
    redirected = _MethodDef(original.name, call, _VARARGS_AND_KEYWORDS, original.doc)
    for kept in (function, target, redirected):
        _keep_forever(kept)
    fields[:] = ctypes.addressof(redirected), id(target), module, weak_references, None  # atomic under the GIL
    return real  # type: ignore[no-any-return]


def _switch(real: Callable[..., Any], simulated: Callable[..., Any]) -> Callable[..., Any]:
    state = running  # a local reference outlives the module's globals when the interpreter exits

    def switch(*arguments: Any, **options: Any) -> Any:
        life = state.life
        return real(*arguments, **options) if life is None else simulated(life, *arguments, **options)

    return switch
