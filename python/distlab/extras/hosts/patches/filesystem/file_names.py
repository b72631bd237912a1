"""Wraps the functions of ``os`` that create, move and remove names, so that a crash can undo them in a host's folder.

An ended incarnation changes no host's folder. ``os.chdir`` changes the working directory of the incarnation alone.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

from ...files.disk import in_any_folder
from ...files.file_handles import inode_of, stat_or_none
from ...scheduler.current import outside_hosts
from ...scheduler.incarnation import Incarnation
from ..tools.redirect import redirect_builtin

if sys.platform == "darwin":
    import fcntl

__all__ = ["install", "resolve", "wrap"]


def install() -> None:
    """Install the patch."""
    for move in (os.rename, os.replace):
        wrap(move, partial(_change_name, 1, "dst", "dst_dir_fd", "rename"))
    for function in (os.remove, os.unlink, os.rmdir):
        wrap(function, partial(_change_name, 0, "path", "dir_fd", "remove"))
    redirect_builtin(os.chdir, _change_directory)
    if hasattr(os, "fchdir"):
        redirect_builtin(
            os.fchdir,
            lambda incarnation, fd: _change_directory(incarnation, fd if isinstance(fd, int) else fd.fileno()),
        )
    wrap(os.mkdir, partial(_change_name, 0, "path", "dir_fd", "mkdir"))
    wrap(os.link, partial(_change_name, 1, "dst", "dst_dir_fd", "link"))
    wrap(os.symlink, partial(_change_name, 1, "dst", "dir_fd", "create"))


def wrap(function: Any, wrapper: Callable[..., Any]) -> None:
    """On a host, call ``wrapper`` in place of a built-in, with the original, the incarnation and the arguments."""

    def call(incarnation: Incarnation, /, *arguments: Any, **options: Any) -> Any:
        if (switches := incarnation.variations.thread_switches) is not None:
            switches.at_lock_or_file()
        return wrapper(real, incarnation, *arguments, **options)

    real = redirect_builtin(function, call)


def resolve(path: Any, folder: Any = None, *, follow: bool = False) -> str:
    """Return a path without links, except for its last part unless ``follow`` is set. Returns "" if it is invalid.

    ``folder`` is the descriptor at which a relative path starts, or None for the working directory.
    """
    try:
        name = os.fsdecode(path)
        if folder is not None and not os.path.isabs(name):
            name = os.path.join(_path_of(folder), name)
        parent, last = os.path.split(name.rstrip(os.sep))
        if follow or last in ("", os.curdir, os.pardir):
            return _real_path(name)
        return os.path.join(_real_path(parent), last)
    except (OSError, TypeError, ValueError):
        return ""  # the real function reports the error


def _real_path(path: str) -> str:
    real = os.path.realpath(path)
    return re.sub(r"^\\\\\?\\(?=\w:)", "", real) if sys.platform == "win32" else real  # the prefix of long paths


def _path_of(descriptor: int) -> str:
    if sys.platform == "darwin":
        return os.fsdecode(fcntl.fcntl(descriptor, fcntl.F_GETPATH, bytes(1024)).rstrip(b"\0"))
    return os.readlink(f"/proc/self/fd/{descriptor}")


def _argument(arguments: tuple[Any, ...], options: dict[str, Any], position: int, name: str) -> Any:
    return arguments[position] if len(arguments) > position else options.get(name)


def _change_directory(incarnation: Incarnation, /, path: Any) -> None:
    if not incarnation.ended:
        incarnation.working_directory.change(path)


def _is_one_file(source: str, target: str) -> bool:
    moved, replaced = stat_or_none(source), stat_or_none(target)
    return moved is not None and replaced is not None and inode_of(moved) == inode_of(replaced)


def _change_name(
    position: int,
    name: str,
    folder_name: str,
    kind: str,
    real: Callable[..., None],
    incarnation: Incarnation,
    /,
    *arguments: Any,
    **options: Any,
) -> None:
    disk, call = incarnation.host.disk, partial(real, *arguments, **options)
    with outside_hosts():
        paths = [resolve(_argument(arguments, options, position, name), options.get(folder_name))]
        if kind in ("rename", "link"):
            paths.append(resolve(_argument(arguments, options, 0, "src"), options.get("src_dir_fd")))
        if incarnation.ended and any(map(in_any_folder, paths)):
            return
        if not (all(paths) and any(map(disk.contains, paths))) or (kind == "rename" and _is_one_file(*paths)):
            call()
            return
        disk.change_name(incarnation, kind, paths[0], paths[-1], call)
