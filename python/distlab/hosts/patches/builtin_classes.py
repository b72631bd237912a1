"""Replaces methods of classes that are written in C, which Python code cannot normally change."""

from __future__ import annotations

import ctypes
from typing import Any

__all__ = ["set_class_attribute"]

_IMMUTABLE = 1 << 8  # Py_TPFLAGS_IMMUTABLETYPE
_FLAGS_OFFSET = object.__basicsize__ + 19 * ctypes.sizeof(ctypes.c_void_p)  # of tp_flags in PyTypeObject


def set_class_attribute(cls: type, name: str, value: Any) -> None:
    """Set an attribute of a built-in class. Its slots and subclasses are updated as for a class written in Python."""
    flags = ctypes.c_ulong.from_address(id(cls) + _FLAGS_OFFSET)
    if flags.value != cls.__flags__:
        raise RuntimeError("hosts need CPython's layout of type objects")
    immutable = flags.value & _IMMUTABLE
    flags.value &= ~_IMMUTABLE
    try:
        setattr(cls, name, value)
    finally:
        flags.value |= immutable
