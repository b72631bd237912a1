"""Passes the paths of ``os``, ``shutil.rmtree`` and ``tempfile`` through ``locations.py``, on top of other patches."""

from __future__ import annotations

import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from operator import index
from typing import Any, NamedTuple, Self

from ...files.paths import is_within
from ...interpreter import WINDOWS
from ...scheduler.current import outside_hosts
from ...scheduler.incarnation import Incarnation
from ..tools.python_functions import redirect_function
from ..tools.redirect import redirect_attribute, redirect_builtin
from .file_names import resolve
from .locations import CHANGE, CREATE, DROPPED, READ, READ_LINK, REMOVE, REPLACE, WRITE, Use, in_volume, locate

__all__ = ["install"]


class _Path(NamedTuple):
    """A parameter that takes a path."""

    use: Use | None  # None for the contents of a new link
    keyword: str = "path"
    folder_keyword: str = "dir_fd"


_PATHS = {
    "access chdir getxattr listxattr stat statvfs": [_Path(READ)],
    "lstat readlink": [_Path(READ_LINK)],
    "chflags chmod chown removexattr setxattr truncate utime": [_Path(CHANGE)],
    "fchmod fchown": [_Path(CHANGE, "fd")],
    "lchflags lchmod lchown remove rmdir unlink": [_Path(REMOVE)],
    "mkdir mkfifo mknod": [_Path(CREATE)],
    "rename replace": [_Path(REMOVE, "src", "src_dir_fd"), _Path(REPLACE, "dst", "dst_dir_fd")],
    "link": [_Path(CHANGE, "src", "src_dir_fd"), _Path(CREATE, "dst", "dst_dir_fd")],  # both names lead to one file
    "symlink": [_Path(None, "src"), _Path(CREATE, "dst")],
}
"""The first parameters of the functions of ``os``, whose names are separated by spaces."""

_WINDOWS_QUERIES = "_path_exists _path_lexists _path_isdir _path_isfile _path_islink _path_isjunction _getdiskusage"


def install() -> None:
    """Install the patch."""
    wrappers: dict[str, Callable[..., Any]] = {"open": _open, "listdir": _list_names, "scandir": _list_entries}
    wrappers |= {name: partial(_call, paths) for names, paths in _PATHS.items() for name in names.split()}
    for name in filter(partial(hasattr, os), wrappers):
        _wrap(redirect_builtin, getattr(os, name), wrappers[name])
    if WINDOWS:  # where os.path is not built on os.stat
        system = sys.modules[os.name]
        for name in filter(partial(hasattr, system), _WINDOWS_QUERIES.split()):
            _wrap(redirect_builtin, getattr(system, name), partial(_call, [_Path(READ)]))
        _wrap(redirect_builtin, system._getfinalpathname, _final_path)
    # It compares the identities of folders, which must not move to the disk meanwhile.
    _wrap(redirect_function, shutil.rmtree, partial(_call, [_Path(REMOVE)]))
    _wrap(partial(redirect_attribute, tempfile), "_gettempdir", _temporary_folder)


def _wrap(redirect: Callable[..., Any], function: Any, wrapper: Callable[..., Any]) -> None:
    def call(*arguments: Any, **options: Any) -> Any:
        return wrapper(real, *arguments, **options)

    real: Callable[..., Any] = redirect(function, call)


def _call(
    paths: Sequence[_Path], real: Callable[..., Any], incarnation: Incarnation, /, *given: Any, **options: Any
) -> Any:
    arguments, moved = list(given), {}
    for position, (use, keyword, folder_keyword) in enumerate(paths):
        values: Any = arguments if position < len(arguments) else options
        key = position if values is arguments else keyword
        if values is options and keyword not in options:
            break  # the real function reports the error
        if use is None:
            values[key] = in_volume(incarnation, values[key])
            continue
        use = use if options.get("follow_symlinks", True) else use._replace(follows_link=False)
        if (location := locate(incarnation, values[key], use, options.get(folder_keyword))) is DROPPED:
            return None
        if location is not values[key]:
            moved[location], values[key] = os.fspath(values[key]), location
    try:
        return real(*arguments, **options)
    except OSError as error:
        for attribute in ("filename", "filename2"):  # the path of the disk differs in each run
            if (name := getattr(error, attribute)) is not None and name in moved:
                setattr(error, attribute, moved[name])
        raise


def _open(
    real: Callable[..., int], incarnation: Incarnation, /, path: Any, flags: int, *rest: Any, **options: Any
) -> int:
    if index(flags) & os.O_CREAT and flags & os.O_EXCL:
        use = CREATE
    else:
        use = WRITE if flags & (os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC) else READ
    descriptor: int | None = _call([_Path(use)], real, incarnation, path, flags, *rest, **options)
    return real(os.devnull, os.O_RDWR) if descriptor is None else descriptor


def _final_path(real: Callable[..., Any], incarnation: Incarnation, path: Any, /) -> Any:
    """Let ``os.path.realpath`` find a file on the disk, without showing the host's folder."""
    location = locate(incarnation, path, READ)
    final = real(location)
    return final if location is path else os.path.abspath(path)


def _temporary_folder(real: Callable[[], Any], incarnation: Incarnation) -> Any:
    """Return a folder of the host's own, unless the real one is a volume."""
    with outside_hosts():
        shared = real()
        if incarnation.ended or any(is_within(os.fsdecode(shared), volume) for volume in incarnation.host.site.volumes):
            return shared
        os.makedirs(folder := os.path.join(incarnation.host.disk.root, "tmp"), exist_ok=True)
        return folder


# -- listing a folder -------------------------------------------------------------------------------------


def _list_names(real: Callable[..., Any], incarnation: Incarnation, /, path: Any = None) -> Any:
    entries = _entries_on_disk(incarnation, path)
    return real(path) if entries is None else [entry.name for entry in entries]


def _list_entries(real: Callable[..., Any], incarnation: Incarnation, /, path: Any = None) -> Any:
    entries = _entries_on_disk(incarnation, path)
    return real(path) if entries is None else _Scan(entries)


def _entries_on_disk(incarnation: Incarnation, path: Any) -> list[_Entry] | None:
    """Return the entries of a folder that is on the disk in whole or in part, and None for any other."""
    disk, path = incarnation.host.disk, os.curdir if path is None else path
    if isinstance(path, int):
        return None
    location, copy = locate(incarnation, path, READ), disk.working_copy
    with outside_hosts():
        if location is not path:
            return [_Entry(entry, path) for entry in os.scandir(location)]
        if not copy.names or not copy.has_below(name := resolve(path, follow=True)):
            return None
        real = [entry for entry in os.scandir(name) if not copy.has(entry.path)]
        moved = [entry for entry in os.scandir(copy.path_on(disk, name)) if copy.has(os.path.join(name, entry.name))]
        return [_Entry(entry, path) for entry in real + moved]


class _Entry:
    """An ``os.DirEntry`` whose path starts with the folder as the program has named it."""

    def __init__(self, entry: os.DirEntry[Any], folder: Any) -> None:
        self._entry = entry
        self.name: Any = (os.fsencode if isinstance(os.fspath(folder), bytes) else os.fsdecode)(entry.name)
        self.path: Any = os.path.join(folder, self.name)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._entry, name)

    def __fspath__(self) -> Any:
        return self.path


class _Scan(Iterator[_Entry]):
    """The result of ``os.scandir`` for entries that have been read already."""

    def __init__(self, entries: list[_Entry]) -> None:
        self._entries = iter(entries)

    def __next__(self) -> _Entry:
        return next(self._entries)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        self._entries = iter([])
