"""Wraps the calls with which a program on Windows would write or hold a host's files unseen.

They are ``CopyFile2`` (behind ``shutil.copy2``), ``os.dup``, ``os.dup2`` and the connections of ``sqlite3``.
"""

from __future__ import annotations

import importlib
import os
import re
import shutil
from collections.abc import Callable
from functools import wraps
from types import ModuleType
from typing import Any
from urllib.parse import unquote, urlsplit

from ...files.file_handles import database_owners
from ...interpreter import WINDOWS
from ...scheduler.current import outside_hosts, running
from ...scheduler.incarnation import Incarnation
from ..tools.after_import import after_import
from ..tools.builtin_classes import set_class_attribute
from ..tools.redirect import redirect_builtin
from .file_names import resolve

__all__ = ["install"]

_COPY_SYMLINK = 0x800


def install() -> None:
    """Install the patch."""
    if not WINDOWS:
        return
    if copy := getattr(importlib.import_module("_winapi"), "CopyFile2", None):  # new in Python 3.12
        redirect_builtin(copy, _copy_file)
    for function in (os.dup, os.dup2):
        _record_duplicates(function)
    after_import("_sqlite3", _record_connections)


def _copy_file(_: Incarnation, source: str, target: str, flags: int, /) -> None:
    shutil.copyfile(source, target, follow_symlinks=not flags & _COPY_SYMLINK)
    shutil.copystat(source, target, follow_symlinks=not flags & _COPY_SYMLINK)


def _record_duplicates(function: Callable[..., int]) -> None:
    def duplicate(incarnation: Incarnation, /, fd: int, *arguments: Any, **options: Any) -> int:
        copy: int = real(fd, *arguments, **options)
        incarnation.host.disk.handles.add_duplicate(fd, copy)
        return copy

    real = redirect_builtin(function, duplicate)


def _record_connections(sqlite: ModuleType) -> None:
    real, state, owners = sqlite.Connection.__init__, running, database_owners

    @wraps(real)
    def initialize(self: Any, /, *arguments: Any, **options: Any) -> None:
        owners.pop(id(self), None)  # of a freed connection at the same address
        real(self, *arguments, **options)
        if (incarnation := state.incarnation) is None:
            return
        name = os.fsdecode(arguments[0] if arguments else options["database"])
        if name.startswith("file:"):
            name = re.sub(r"^/(?=\w:)", "", unquote(urlsplit(name).path))
        with outside_hosts():
            if os.path.isfile(name) and incarnation.host.disk.contains(resolve(name, follow=True)):
                incarnation.host.disk.handles.add_database(self)

    set_class_attribute(sqlite.Connection, "__init__", initialize)
