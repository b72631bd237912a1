"""Inspects the stack, to decide whether a thread may be preempted where it is.

A thread must not stop while it holds a lock of C code, since the next thread would block the process. And a run must
not depend on code that runs only in some repetitions of it, such as finalizers and code that fills a cache.
"""

from __future__ import annotations

import os
import sys
from functools import cache
from io import RawIOBase
from itertools import islice
from pathlib import Path
from types import CodeType, FrameType
from typing import Any

from ....._usercode.modules import is_installed
from ..current import callers, outside_hosts, running

__all__ = ["calling_frame", "is_atomic", "is_atomic_function", "is_users_code", "package_of", "packages", "users_files"]

MAX_CACHED = 20_000
"""Number of functions whose kind is cached. Each incarnation has new ones in its private modules."""

_ATOMIC_NAMES = frozenset({"__del__", "__hash__", "__eq__", "weakref_cb", "readinto", "_find_spec"})
"""Finalizers, the methods that hash tables call, and functions that run under the lock of a buffer or of imports."""

_WRAPPERS = frozenset(
    {
        *("threading", "queue", "concurrent.futures._base", "concurrent.futures.thread", "contextlib"),
        *("os", "pathlib", "pathlib._local", "pathlib._abc", "shutil"),
        "distlab.extras.hosts.python.locks",
    }
)
"""The modules whose calls of locks and files count as those of their callers."""

_CACHE = type(cache(len))
_PATCHES = "distlab.extras.hosts.patches."
_OWN_FOLDER = f"{Path(__file__).parents[4]}{os.sep}"
_atomic_codes: dict[int, tuple[bool, CodeType]] = {}  # by the id of the code, which the entry keeps alive

users_files: dict[str, bool] = {}
"""Whether each source file seen so far is the user's own."""

packages: dict[str, str] = {}
"""The installed package of each other source file seen so far, or "" for distlab and the standard library."""


def is_users_code(frame: FrameType) -> bool:
    """Return whether a frame runs neither distlab, nor the standard library, nor an installed package."""
    file = frame.f_code.co_filename
    if (known := users_files.get(file)) is not None:
        return known
    module = str(frame.f_globals.get("__name__"))
    if file.startswith("<"):  # frozen or generated code, which belongs to the module of its globals
        if file.startswith("<frozen ") or module.startswith(("namedtuple_", "distlab.")):
            return False
        if not isinstance(home := frame.f_globals.get("__file__"), str):
            return True
        file = home
    if file not in users_files:
        with outside_hosts():
            users_files[file] = not file.startswith(_OWN_FOLDER) and not is_installed(file)
    return users_files[file]


def package_of(frame: FrameType) -> str:
    """Return the installed package whose code a frame runs, or "" if there is none. It must not be the user's code."""
    file = frame.f_code.co_filename
    if file.startswith("<") and not file.startswith("<frozen "):  # generated code of any module
        return ""
    if file not in packages:
        name = str(frame.f_globals.get("__package__") or frame.f_globals.get("__name__")).partition(".")[0]
        is_own = file.startswith(("<", _OWN_FOLDER)) or name in sys.stdlib_module_names
        packages[file] = "" if is_own else name
    return packages[file]


def is_atomic_function(frame: FrameType) -> bool:
    """Return whether the function of a frame must run without a switch."""
    code = frame.f_code
    name = code.co_name
    if name in _ATOMIC_NAMES or code.co_qualname == "finalize.__call__":
        return True
    owner: Any = frame.f_globals.get(code.co_qualname.partition(".")[0])
    if issubclass(type(owner), type):
        return type(vars(owner).get(name)) is _CACHE or (name == "write" and RawIOBase in owner.__mro__)
    return type(owner) is _CACHE and code.co_qualname == name


def is_atomic() -> bool:
    """Return whether the caller was reached from a function that must run without a switch."""
    if running.thread is None:
        return any(map(is_atomic_function, callers()))
    if len(_atomic_codes) > MAX_CACHED:
        _atomic_codes.clear()
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:  # this loop calls no Python function, since each such call is traced
        code = frame.f_code
        if (known := _atomic_codes.get(id(code))) is None:
            known = _atomic_codes[id(code)] = is_atomic_function(frame), code
        if known[0]:
            return True
        frame = frame.f_back
    return False


def calling_frame(depth: int) -> FrameType | None:
    """Return the frame that uses a lock or file, or None if distlab or the standard library does so for itself.

    The search skips ``depth`` frames, of which the caller's is the first.
    """
    for frame in islice(callers(), 1 + depth, None):
        module = str(frame.f_globals.get("__name__"))
        if is_users_code(frame):
            return frame
        # A buffered file holds its lock while it calls these methods of the raw file.
        is_patch = module.startswith(_PATCHES) and frame.f_code.co_name not in ("write", "truncate")
        if module not in _WRAPPERS and not is_patch:
            package = module.partition(".")[0]
            return None if package == "distlab" or package in sys.stdlib_module_names else frame
    return None
