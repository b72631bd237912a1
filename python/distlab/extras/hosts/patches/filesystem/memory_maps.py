"""Wraps the creation of ``mmap.mmap`` objects and their ``flush``, which becomes a sync."""

from __future__ import annotations

import mmap
from functools import wraps
from typing import Any
from weakref import WeakKeyDictionary

from ...files.file_handles import Inode, inode_of, stat_or_none
from ...interpreter import WINDOWS
from ...scheduler.current import outside_hosts, running
from ..tools.builtin_classes import set_class_attribute

__all__ = ["install"]

_PARAMETERS = ("fileno", "length", *(("tagname",) if WINDOWS else ("flags", "prot")), "access", "offset")

_files: WeakKeyDictionary[mmap.mmap, tuple[Inode, int]] = WeakKeyDictionary()
"""The file and the offset of each mapping that writes to a host's disk."""


def install() -> None:
    """Install the patch."""
    real_flush, state = mmap.mmap.flush, running  # local references outlive the module's globals at exit

    def initialize(self: mmap.mmap, /, *arguments: Any, **options: Any) -> None:
        if (incarnation := state.incarnation) is None or incarnation.ended or not arguments + tuple(options):
            return
        given = dict(zip(_PARAMETERS, arguments, strict=False)) | options
        status, disk = stat_or_none(given.get("fileno", -1)), incarnation.host.disk
        if WINDOWS:
            disk.handles.add_mapping(given.get("fileno", -1), self)
        if status is not None:
            disk.outside.pop(inode_of(status), None)  # the syncs of that mapping are not recorded
        if status is not None and inode_of(status) in disk.files and _writes_through(given):
            with outside_hosts():
                _files[self] = inode_of(status), given.get("offset", 0)
                disk.map(incarnation, inode_of(status))

    @wraps(real_flush)
    def flush(self: mmap.mmap, /, *arguments: Any, **options: Any) -> None:
        if (incarnation := state.incarnation) is None or self not in _files:
            real_flush(self, *arguments, **options)
            return
        if arguments or options or self.closed:
            real_flush(self, *arguments, **options)  # checks the arguments
        if not incarnation.ended and (WINDOWS or arguments[1:] != (0,)):  # only Windows takes 0 for the whole rest
            (inode, offset), (start, size, *_) = _files[self], (*arguments, 0, 0)
            end = start + size if size > 0 else len(self)
            incarnation.host.disk.sync(incarnation, inode, offset + start, offset + end)

    set_class_attribute(mmap.mmap, "__init__", initialize)
    set_class_attribute(mmap.mmap, "flush", flush)


def _writes_through(given: dict[str, Any]) -> bool:
    """Return whether a mapping with these arguments can change its file."""
    if (access := given.get("access", mmap.ACCESS_DEFAULT)) != mmap.ACCESS_DEFAULT:
        return bool(access == mmap.ACCESS_WRITE)
    if WINDOWS:
        return True
    return bool(given.get("flags", mmap.MAP_SHARED) & mmap.MAP_SHARED and given.get("prot", -1) & mmap.PROT_WRITE)
