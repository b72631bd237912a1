"""Changes classes that are written in C, and the classes of their instances, which Python code normally cannot."""

from __future__ import annotations

import ctypes
import gc
from typing import Any

__all__ = ["set_class", "set_class_attribute", "subclass_of_final"]

_PER_INTERPRETER = 1 << 1  # _Py_TPFLAGS_STATIC_BUILTIN: the interpreter holds the class's dict
_IMMUTABLE = 1 << 8  # Py_TPFLAGS_IMMUTABLETYPE
_SUBCLASSABLE = 1 << 10  # Py_TPFLAGS_BASETYPE
_CLASS_OFFSET = object.__basicsize__ - ctypes.sizeof(ctypes.c_void_p)  # of ob_type in PyObject
_FLAGS_OFFSET = object.__basicsize__ + 19 * ctypes.sizeof(ctypes.c_void_p)  # of tp_flags in PyTypeObject

_add_reference = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("Py_IncRef", ctypes.pythonapi))
_mark_modified = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("PyType_Modified", ctypes.pythonapi))


class _EqualToBase(type):
    """Makes a class equal to its base, for tables that are keyed by exact class, such as those of PyYAML and dill."""

    def __eq__(cls, other: object) -> bool:
        return other is cls.__base__ or (isinstance(other, _EqualToBase) and other.__base__ is cls.__base__)

    def __hash__(cls) -> int:
        return hash(cls.__base__)


def set_class_attribute(cls: type, name: str, value: Any) -> None:
    """Set an attribute of a built-in class. Its slots and subclasses are updated as for a class written in Python."""
    if cls.__flags__ & _PER_INTERPRETER:  # setattr would write to a dict that is never read; these get no new slots
        gc.get_referents(vars(cls))[0][name] = value
        _mark_modified(cls)
        return
    flags = _flags_of(cls)
    immutable = flags.value & _IMMUTABLE
    flags.value &= ~_IMMUTABLE
    try:
        setattr(cls, name, value)
    finally:
        flags.value |= immutable


def subclass_of_final(cls: type, members: dict[str, Any]) -> type:
    """Return a subclass of a built-in class that may not allow subclasses. It has the same name, and is equal."""
    flags = _flags_of(cls)
    added = _SUBCLASSABLE & ~flags.value
    flags.value |= added
    try:
        return _EqualToBase(cls.__name__, (cls,), members)
    finally:
        flags.value &= ~added


def set_class(instance: object, cls: type) -> None:
    """Change the class of an instance of a built-in class. Both classes must have the same layout.

    The instance is never freed afterwards, because CPython would reuse its memory together with the new class.
    """
    _add_reference(instance)
    _add_reference(cls)
    ctypes.c_void_p.from_address(id(instance) + _CLASS_OFFSET).value = id(cls)


def _flags_of(cls: type) -> ctypes.c_ulong:
    flags = ctypes.c_ulong.from_address(id(cls) + _FLAGS_OFFSET)
    if flags.value != cls.__flags__:
        raise RuntimeError("hosts need CPython's layout of type objects")
    return flags
