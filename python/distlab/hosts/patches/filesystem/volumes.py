"""Maps the absolute paths in a cluster's ``volumes`` to the disk of the running host.

This slows down the functions of ``os`` that take paths, so it is installed only with the first volume.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from ...files.paths import as_seen_by, is_rooted, is_within, name_in_volumes
from ...interpreter import WINDOWS
from ...scheduler.current import outside_hosts
from ...scheduler.incarnation import Incarnation
from ..tools.after_import import after_import
from .file_names import wrap

__all__ = ["map_volumes"]

_ONE_PATH = "access chdir chmod chown listdir lstat mkdir open readlink remove rmdir scandir stat statvfs truncate "
_ONE_PATH += "unlink utime getxattr listxattr setxattr"
_TWO_PATHS = "link rename replace symlink"
_WINDOWS_QUERIES = "_path_exists _path_lexists _path_isdir _path_isfile _path_islink _path_isjunction _getdiskusage"
_KEYWORDS = ("path", "src", "dst", "database")


@cache
def map_volumes() -> None:
    """Install the patch, on top of the other patches of files."""
    for count, names in enumerate((_ONE_PATH, _TWO_PATHS), start=1):
        for name in filter(partial(hasattr, os), names.split()):
            wrap(getattr(os, name), partial(_call, count))
    after_import("_sqlite3", lambda module: wrap(module.connect, partial(_call, 1)))
    if WINDOWS:  # where os.path is not built on os.stat
        system = sys.modules[os.name]
        for name in filter(partial(hasattr, system), _WINDOWS_QUERIES.split()):
            wrap(getattr(system, name), partial(_call, 1))
        wrap(system._getfinalpathname, _final_path)


def _final_path(real: Callable[..., Any], incarnation: Incarnation, path: Any, /) -> Any:
    """Let ``os.path.realpath`` find a file in a volume, without showing the host's folder."""
    mapped = _mapped(incarnation, path) if incarnation.host.site.volumes else path
    final = real(mapped)
    return final if mapped is path else os.path.abspath(path)


def _call(count: int, real: Callable[..., Any], incarnation: Incarnation, /, *arguments: Any, **options: Any) -> Any:
    if incarnation.host.site.volumes:
        arguments = (*(_mapped(incarnation, path) for path in arguments[:count]), *arguments[count:])
        options |= {name: _mapped(incarnation, options[name]) for name in _KEYWORDS if name in options}
    return real(*arguments, **options)


def _mapped(incarnation: Incarnation, path: Any) -> Any:
    if not isinstance(path, str | bytes | os.PathLike) or not is_rooted(os.fsdecode(path)):
        return path
    name, folder = os.path.normpath(os.fsdecode(path)), incarnation.host.disk.path
    if is_within(name, os.path.dirname(folder)):  # a volume may be the temporary folder, which holds the disk
        return path
    with outside_hosts():
        for volume in incarnation.host.site.volumes:
            seen = as_seen_by(volume, name)
            if is_within(seen, volume) or (is_within(volume, seen) and not os.path.exists(name)):
                mapped = os.path.join(folder, name_in_volumes(seen))
                return os.fsencode(mapped) if isinstance(os.fspath(path), bytes) else mapped
    return path
