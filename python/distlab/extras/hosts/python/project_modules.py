"""Finds and loads the modules of a script's project, of which each incarnation has its own copies.

The project consists of the folders that the command line or the program itself puts on ``sys.path``.
"""

from __future__ import annotations

import ast
import linecache
import os
import sys
import zlib
from collections.abc import Iterable
from functools import lru_cache, partial
from importlib import machinery
from importlib.machinery import FileFinder, FrozenImporter, PathFinder, SourceFileLoader
from types import CodeType
from typing import Any

from ..files.disk import HostDisk
from ..scheduler.current import outside_hosts
from ..scheduler.modules import PrivateModules
from .busy_waits import instrument
from .command_line import CommandLine

__all__ = ["ProjectLoader", "ProjectModules"]

_LAUNCHERS = frozenset({"distlab", "django", "fastapi", "flask", "aiohttp", "hypercorn", "quart", "uvicorn"})
"""Packages that ``-m`` runs to start other code. They stay shared, like the extensions that import them."""


class ProjectModules(PrivateModules):
    """The private modules of a script: ``__main__``, its project, the package of ``-m``, and those of ``private``."""

    def __init__(self, packages: Iterable[str], command: CommandLine, disk: HostDisk) -> None:
        module = command.target if command.kind == "-m" else command.entry_module
        run = {module.partition(".")[0]} if module else set()
        if run & (dask := {"dask", "distributed"}):  # each keeps references to the other
            run = dask
        super().__init__({*packages, "__main__", *(run - _LAUNCHERS - sys.stdlib_module_names)})
        own = [os.path.normpath(os.path.join(disk.path, folder)) for folder in command.folders]
        outer = [os.path.abspath(folder) for folder in sys.path if isinstance(folder, str)]
        self.initial_path = list(dict.fromkeys(own + outer))
        self._disk = disk
        self._shared = {folder for folder in outer if folder not in own or folder.endswith("-packages")}
        self._path: list[str] = []  # the value of sys.path for which the decisions below hold
        self._is_private: dict[str, bool] = {}

    def __contains__(self, name: object) -> bool:
        if not isinstance(name, str):
            return False
        if (package := name.partition(".")[0]) in self.packages or package in self.loaded:
            return True
        if self._path != sys.path:
            self._path, self._is_private = list(sys.path), {}
        if package not in self._is_private:
            with outside_hosts():
                self._is_private[package] = self._is_in_project(package)
        return self._is_private[package]

    def is_shared_folder(self, folder: str) -> bool:
        """Return whether an entry of ``sys.path`` comes from the caller."""
        return folder in self._shared

    def _is_in_project(self, package: str) -> bool:
        if package == "distlab" or package in sys.builtin_module_names or FrozenImporter.find_spec(package):
            return False
        own = [folder for folder in self._path if not self.is_shared_folder(folder)]
        if (spec := PathFinder.find_spec(package, own)) is None:
            return False
        first = PathFinder.find_spec(package, self._path)
        return first is not None and first.origin == spec.origin

    def finder_for(self, folder: str) -> FileFinder:
        """Return the finder for a folder of modules. This is an entry of ``sys.path_hooks``."""
        if not os.path.isdir(folder) or self.is_shared_folder(folder) or "-packages" in folder:
            raise ImportError("not a folder of the project")
        source: Any = partial(ProjectLoader, disk=self._disk)
        native = machinery.ExtensionFileLoader, machinery.EXTENSION_SUFFIXES
        return FileFinder(folder, native, (source, machinery.SOURCE_SUFFIXES))


class ProjectLoader(SourceFileLoader):
    """Loads source without files of bytecode. Tracebacks and coverage name the original of a copy on the disk."""

    def __init__(self, name: str, path: str, disk: HostDisk) -> None:
        super().__init__(name, path)
        self._disk = disk

    def get_code(self, fullname: str | None) -> CodeType:
        """Return the compiled module."""
        with outside_hosts():
            files, path = self._disk.initial_files, os.path.abspath(self.path)
            # On Windows, no relative path leads to another drive.
            name = files.name_of(os.path.relpath(path, self._disk.path)) if self._disk.contains(path) else path
            source = self.get_data(self.path)
            origin = self.path
            if files.contents.get(name) == source:
                origin = files.origins.get(name) or _register(name, source)
            # coverage.py takes `__file__` as the path of a file, unless it has first seen that file's code without it.
            exec(compile("pass", origin, "exec"), {})
            return _compiled(source, origin)


def _register(name: str, source: bytes) -> str:
    """Return a path for source that was given as text, under which tracebacks find it after the disk is gone."""
    path = f"<files {zlib.crc32(source):08x}>/{name}"
    linecache.cache[path] = len(source), None, [line.decode(errors="replace") for line in source.splitlines(True)], path
    return path


@lru_cache(maxsize=2_000)
def _compiled(source: bytes, path: str) -> CodeType:
    return compile(instrument(ast.parse(source, path)), path, "exec", dont_inherit=True)
