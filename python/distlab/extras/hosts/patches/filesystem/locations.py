"""Decides where a path of a host leads, so that a host changes only its own files.

A path in a volume leads to the disk. So does one in the caller's working directory, once the host changes it. Any other
path is real, and can only be read.
"""

from __future__ import annotations

import os
import stat
import sys
import tempfile
from typing import Any, NamedTuple

from ...files.disk import HostDisk, refusal_of_change
from ...files.file_handles import stat_or_none
from ...files.paths import as_seen_by, is_rooted, is_within, name_in_volumes
from ...scheduler.current import outside_hosts, refuse, running
from ...scheduler.incarnation import Incarnation
from .file_names import resolve

__all__ = [
    "CHANGE",
    "CREATE",
    "DROPPED",
    "READ",
    "READ_LINK",
    "REMOVE",
    "REPLACE",
    "WRITE",
    "Use",
    "in_volume",
    "locate",
]


class Use(NamedTuple):
    """The effect of a call on one of its paths."""

    follows_link: bool
    changes_existing: bool = False
    creates: bool = False


READ, READ_LINK = Use(follows_link=True), Use(follows_link=False)
CHANGE, REMOVE = Use(follows_link=True, changes_existing=True), Use(follows_link=False, changes_existing=True)
WRITE, REPLACE = CHANGE._replace(creates=True), REMOVE._replace(creates=True)
CREATE = Use(follows_link=False, creates=True)

DROPPED = object()
"""The location of a real file that an ended incarnation would change. The call must have no effect."""

_MAX_LINKS = 40  # as on Linux
_STREAMS = (os.devnull, "/dev/stdout", "/dev/stderr")  # the last two can lead to a regular file


def locate(incarnation: Incarnation, path: Any, use: Use, folder: Any = None) -> Any:
    """Return what to pass in place of a path or a descriptor, or ``DROPPED``. A change of a real file is refused.

    ``folder`` is the descriptor at which a relative path starts, or None for the working directory.
    """
    disk, only_reads = incarnation.host.disk, not (use.changes_existing or use.creates)
    copy, is_path = disk.working_copy, isinstance(path, str | bytes | os.PathLike)
    path = in_volume(incarnation, path)
    if only_reads and not (is_path and copy.names):
        return path
    with outside_hosts():
        name = resolve(os.curdir, path) if isinstance(path, int) else resolve(path, folder)
        if is_path and use.follows_link:
            path, name = _follow_links(disk, path, name)
        if has_moved := is_path and copy.has(name):
            path = _like(path, copy.path_on(disk, name))
            name = resolve(path, follow=use.follows_link)  # a parent may be a link that leads out of the disk
        if only_reads or not name or _may_change(disk, name) or not _has_effect(use, name):
            return path
        if is_path and use == WRITE and os.fsdecode(path) in _STREAMS:
            return path
        if incarnation.ended:
            return path if _is_temporary_garbage(name) else DROPPED
        if is_path and not has_moved and copy.covers(name):
            copy.add(disk, name, incarnation.now_ns)
            return _like(path, copy.path_on(disk, name))
    return refuse(*refusal_of_change(name))


def in_volume(incarnation: Incarnation, path: Any) -> Any:
    """Return the place on the disk for a path in a volume, and any other value as it is."""
    volumes = incarnation.host.site.volumes
    if not volumes or not isinstance(path, str | bytes | os.PathLike) or not is_rooted(os.fsdecode(path)):
        return path
    name, disk = os.path.normpath(os.fsdecode(path)), incarnation.host.disk
    if is_within(name, disk.root):  # a volume may be the temporary folder, which holds the disk
        return path
    with outside_hosts():
        for volume in volumes:
            seen = as_seen_by(volume, name)
            if is_within(seen, volume) or (is_within(volume, seen) and not os.path.exists(name)):
                return _like(path, os.path.join(disk.path, name_in_volumes(seen)))
    return path


def _follow_links(disk: HostDisk, path: Any, name: str) -> tuple[Any, str]:
    """Return a path to pass on, and the resolved one, after the links at its end. Some may have moved to the disk."""
    for _ in range(_MAX_LINKS):
        link = disk.working_copy.path_on(disk, name) if (has_moved := disk.working_copy.has(name)) else name
        if not os.path.islink(link):
            break
        name = resolve(os.path.join(os.path.dirname(name), os.readlink(link)))
        path = _like(path, name) if has_moved else path
    return path, name


def _like(given: Any, path: str) -> str | bytes:
    return os.fsencode(path) if isinstance(os.fspath(given), bytes) else path


def _may_change(disk: HostDisk, name: str) -> bool:
    """Return whether a resolved path belongs to the host, to the kernel, or to Python's cache of compiled modules."""
    folders = ["/proc", sys.pycache_prefix, disk.root if disk.exists else None]
    return "__pycache__" in name.split(os.sep) or any(is_within(name, folder) for folder in folders if folder)


def _has_effect(use: Use, name: str) -> bool:
    """Return False for a call that fails anyway, as in ``makedirs(exist_ok=True)``, or that writes to a device."""
    if (status := stat_or_none(name)) is None:
        return use.creates and os.path.isdir(os.path.dirname(name))
    return stat.S_ISREG(status.st_mode) if use == WRITE else use.changes_existing


def _is_temporary_garbage(name: str) -> bool:
    """Return whether the collector, which may interrupt a host, is removing one of the caller's temporary files."""
    is_temporary = running.collecting and is_within(name, os.path.realpath(tempfile.gettempdir()))
    return is_temporary and not is_within(name, os.getcwd())
