"""Maps the absolute paths in a cluster's ``volumes`` to the disk of the running host.

This slows down the functions of ``os`` that take paths, so it is installed only with the first volume.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from ..current import outside_hosts
from ..disk import is_within
from ..incarnation import Incarnation
from ..initial_files import VOLUMES
from .after_import import after_import
from .file_names import wrap

__all__ = ["map_volumes"]

_ONE_PATH = "access chdir chmod chown listdir lstat mkdir open readlink remove rmdir scandir stat statvfs truncate "
_ONE_PATH += "unlink utime getxattr listxattr setxattr"
_TWO_PATHS = "link rename replace symlink"
_KEYWORDS = ("path", "src", "dst", "database")


@cache
def map_volumes() -> None:
    """Install the patch, on top of the other patches of files."""
    for count, names in enumerate((_ONE_PATH, _TWO_PATHS), start=1):
        for name in filter(partial(hasattr, os), names.split()):
            wrap(getattr(os, name), partial(_call, count))
    after_import("_sqlite3", lambda module: wrap(module.connect, partial(_call, 1)))


def _call(count: int, real: Callable[..., Any], incarnation: Incarnation, /, *arguments: Any, **options: Any) -> Any:
    if incarnation.host.site.volumes:
        arguments = (*(_mapped(incarnation, path) for path in arguments[:count]), *arguments[count:])
        options |= {name: _mapped(incarnation, options[name]) for name in _KEYWORDS if name in options}
    return real(*arguments, **options)


def _mapped(incarnation: Incarnation, path: Any) -> Any:
    if not isinstance(path, str | bytes | os.PathLike) or not os.path.isabs(path):
        return path
    name, folder = os.path.normpath(os.fsdecode(path)), incarnation.host.disk.path
    if is_within(name, os.path.dirname(folder)):  # a volume may be the temporary folder, which holds the disk
        return path
    with outside_hosts():
        is_mapped = any(
            is_within(name, volume) or (is_within(volume, name) and not os.path.exists(name))
            for volume in incarnation.host.site.volumes
        )
    if not is_mapped:
        return path
    mapped = os.path.join(folder, VOLUMES + name)
    return os.fsencode(mapped) if isinstance(os.fspath(path), bytes) else mapped
