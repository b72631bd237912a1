"""Passes the paths of embedded databases through ``locations.py``, since their C code opens the files itself."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from functools import wraps
from pathlib import Path
from types import ModuleType
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

from ...scheduler.current import refuse, running
from ...scheduler.incarnation import Incarnation
from ..tools.after_import import after_import
from ..tools.builtin_classes import set_class_attribute
from ..tools.redirect import redirect_attribute, redirect_builtin
from .locations import DROPPED, READ, REPLACE, WRITE, Use, locate

__all__ = ["install"]

_SQLITE_SUFFIXES, _DBM_SUFFIXES = ("-journal", "-wal", "-shm"), (".db", ".dir", ".pag")
_URI_POSITION = 6  # of the parameter `uri`, among those after the database
_UNKNOWN_FILE = "attached"  # stands for a path that is a parameter of its statement


def install() -> None:
    """Install the patch."""
    after_import("_sqlite3", _locate_connections)
    for name in ("_dbm", "_gdbm"):
        after_import(name, _locate_dbm_files)
    after_import("lmdb", _locate_lmdb)
    after_import("plyvel", _locate_leveldb)


def _locate_connections(sqlite: ModuleType) -> None:
    real, state = sqlite.Connection.__init__, running

    @wraps(real)
    def initialize(self: Any, /, database: Any, *arguments: Any, **options: Any) -> None:
        if (incarnation := state.incarnation) is not None:
            is_uri = arguments[_URI_POSITION] if len(arguments) > _URI_POSITION else options.get("uri")
            database = _sqlite_location(incarnation, os.fsdecode(database), bool(is_uri))
        real(self, database, *arguments, **options)
        if incarnation is not None:
            self.set_authorizer(authorize)

    def authorize(action: int, file: str | None, *_: object) -> int:
        """Refuse ``ATTACH`` and ``VACUUM INTO`` of a real file, since the path in a statement cannot be replaced."""
        if action == sqlite.SQLITE_ATTACH and (incarnation := state.incarnation) is not None:
            path = _UNKNOWN_FILE if file is None else file
            if _sqlite_location(incarnation, path, is_uri=True) != path:
                refuse("attaching a database in the real working directory", "Give the hosts files={}")
        return int(sqlite.SQLITE_OK)

    set_class_attribute(sqlite.Connection, "__init__", initialize)


def _sqlite_location(incarnation: Incarnation, database: str, is_uri: bool) -> str:
    path, query = database, ""
    if is_uri := is_uri and database.startswith("file:"):
        parts = urlsplit(database)
        path, query = re.sub(r"^/(?=\w:)", "", unquote(parts.path)), parts.query
    settings = parse_qs(query)
    if path in ("", ":memory:") or settings.get("mode") == ["memory"] or settings.get("vfs") == ["memdb"]:
        return database
    location = _location(incarnation, path, _SQLITE_SUFFIXES, READ if settings.get("mode") == ["ro"] else WRITE)
    if location is DROPPED:
        return ":memory:"
    if location is path:
        return database
    return f"{Path(location).as_uri()}?{query}" if is_uri else str(location)


def _locate_dbm_files(module: ModuleType) -> None:
    def open_database(incarnation: Incarnation, path: Any, flags: str = "r", /, *rest: Any) -> Any:
        location = _location(incarnation, os.fsdecode(path), _DBM_SUFFIXES, READ if flags.startswith("r") else WRITE)
        return real(os.devnull if location is DROPPED else location, flags, *rest)

    real = redirect_builtin(module.open, open_database)


def _locate_lmdb(lmdb: ModuleType) -> None:
    def open_environment(incarnation: Incarnation, path: Any, *arguments: Any, **options: Any) -> Any:
        location = _location(incarnation, os.fsdecode(path), ("-lock",), READ if options.get("readonly") else REPLACE)
        return real(os.devnull if location is DROPPED else location, *arguments, **options)

    real = redirect_attribute(lmdb, "open", open_environment)


def _locate_leveldb(plyvel: ModuleType) -> None:
    def initialize(incarnation: Incarnation, database: Any, name: Any, **options: Any) -> None:
        location = _location(incarnation, os.fsdecode(name), (), REPLACE)
        real(database, os.devnull if location is DROPPED else location, **options)

    real = redirect_attribute(plyvel.DB, "__init__", initialize)


def _location(incarnation: Incarnation, path: str, suffixes: Sequence[str], use: Use) -> Any:
    """Locate a database. The files beside it, whose names add a suffix, move to the disk with it."""
    location = locate(incarnation, path, use)
    if location is not path and location is not DROPPED:
        for suffix in suffixes:
            locate(incarnation, path + suffix, WRITE)
    return location
