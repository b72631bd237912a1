"""The operations on a host's files that only Windows needs.

Windows can neither replace nor delete a file that is open or mapped, and its locks also stop readers. A crash must
therefore take their files away from the objects of the crashed incarnation, which stay alive.
"""

from __future__ import annotations

import ctypes
import gc
import importlib
import mmap
import os
import sys
from collections.abc import Container
from contextlib import closing, suppress
from ctypes import c_int, c_int64, c_size_t, c_ssize_t, c_uint32, c_void_p
from functools import cache
from typing import Any

from ..interpreter import WINDOWS

__all__ = ["close_databases", "detach_mapping", "is_text_mode", "keep_write_time", "read_unlocked", "unlock"]

_msvcrt: Any = importlib.import_module("msvcrt") if WINDOWS else None

_INVALID_HANDLE, _PAGE_READWRITE, _FILE_MAP_WRITE = -1, 4, 2
_SIGNATURES: dict[str, tuple[Any, ...]] = {  # the result, then the parameters
    "CloseHandle": (c_int, c_ssize_t),
    "CreateFileMappingW": (c_ssize_t, c_ssize_t, c_void_p, c_uint32, c_uint32, c_uint32, c_void_p),
    "MapViewOfFileEx": (c_void_p, c_ssize_t, c_uint32, c_uint32, c_uint32, c_size_t, c_void_p),
    "SetFileTime": (c_int, c_ssize_t, c_void_p, c_void_p, c_void_p),
    "UnmapViewOfFile": (c_int, c_void_p),
}


class _Mapping(ctypes.Structure):
    """The start of CPython's ``mmap_object``."""

    _fields_ = (
        ("header", ctypes.c_char * object.__basicsize__),
        ("address", c_void_p),
        ("size", c_ssize_t),
        ("position", c_ssize_t),
        ("offset", c_int64),
        ("exports", c_ssize_t),
        ("section", c_ssize_t),
        ("file", c_ssize_t),
    )


@cache
def _kernel32() -> ctypes.PyDLL:
    library = ctypes.PyDLL("kernel32")  # keeps the GIL, and has its own signatures
    for name, (result, *parameters) in _SIGNATURES.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, parameters
    return library


def keep_write_time(descriptor: int) -> None:
    """Stop writes through a descriptor from setting the real time, which NTFS may do as late as when it is closed."""
    _kernel32().SetFileTime(_msvcrt.get_osfhandle(descriptor), None, None, ctypes.byref(c_int64(-1)))


def read_unlocked(path: str, start: int, end: int) -> bytes:
    """Read from a file through a mapping, to which locks do not apply. The native module calls this too."""
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as memory:
        return memory[start:end]


def is_text_mode(descriptor: int) -> bool:
    """Return whether a descriptor writes two bytes for a newline."""
    binary = getattr(os, "O_BINARY", 0)
    _msvcrt.setmode(descriptor, mode := _msvcrt.setmode(descriptor, binary))
    return bool(mode != binary)


def unlock(descriptor: int, offset: int, size: int) -> None:
    """Release a lock of ``msvcrt.locking``, if it is still held."""
    position = os.lseek(descriptor, 0, os.SEEK_CUR)
    os.lseek(descriptor, offset, os.SEEK_SET)
    with suppress(PermissionError):
        _msvcrt.locking(descriptor, _msvcrt.LK_UNLCK, size)
    os.lseek(descriptor, position, os.SEEK_SET)


def detach_mapping(memory: mmap.mmap) -> None:
    """Replace the mapping of a file by anonymous memory with the same address and contents.

    Closing it is not possible while it has a ``memoryview``, and would leave a numpy array with a dangling pointer.
    """
    fields, system = _Mapping.from_address(id(memory)), _kernel32()
    if not fields.address:  # it is closed
        return
    if (fields.size, fields.position) != (mmap.mmap.__len__(memory), mmap.mmap.tell(memory)):
        raise RuntimeError("hosts need CPython's layout of mmap objects")
    section = system.CreateFileMappingW(_INVALID_HANDLE, None, _PAGE_READWRITE, *divmod(fields.size, 2**32), None)
    if not section or not (copy := system.MapViewOfFileEx(section, _FILE_MAP_WRITE, 0, 0, 0, None)):
        raise MemoryError(f"cannot copy a mapped file of {fields.size:,} bytes")
    ctypes.memmove(copy, fields.address, fields.size)
    system.UnmapViewOfFile(fields.address)
    if system.MapViewOfFileEx(section, _FILE_MAP_WRITE, 0, 0, 0, fields.address):
        system.UnmapViewOfFile(copy)
    else:  # another thread has just taken the address
        fields.address = copy
    for handle in {fields.section, fields.file} - {_INVALID_HANDLE}:
        system.CloseHandle(handle)
    fields.section, fields.file = section, _INVALID_HANDLE


def close_databases(ids: Container[int]) -> None:
    """Close the connections of ``sqlite3`` with these ids, which allow no weak references.

    ``close`` works only in the thread that has opened one, but ``__init__`` releases the old database in any thread.
    """
    sqlite = sys.modules["_sqlite3"]
    connections = [found for found in gc.get_objects() if id(found) in ids and sqlite.Connection in type(found).__mro__]
    for connection in connections:
        users = gc.get_referrers(connection)  # their statements would keep the file open
        # The error means that a thread waits in a callback of a query, and holds the database's mutex.
        with suppress(sqlite.ProgrammingError), closing(sqlite.Connection(":memory:")) as spare:
            for cursor in (user for user in users if issubclass(type(user), sqlite.Cursor)):
                sqlite.Cursor.__init__(cursor, spare)
            sqlite.Connection.__init__(connection, ":memory:", check_same_thread=False)
            for blob in (user for user in users if type(user) is sqlite.Blob):
                blob.close()
            sqlite.Connection.close(connection)
