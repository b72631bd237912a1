"""The files of the caller's working directory that a host has changed, which are copies on its disk."""

from __future__ import annotations

import os
import shutil
from pathlib import PurePath
from typing import TYPE_CHECKING

from ..clock import NEVER
from .paths import is_within

if TYPE_CHECKING:
    from .disk import HostDisk

__all__ = ["WorkingCopy"]


class WorkingCopy:
    """A copy-on-write view of a real folder. Paths are resolved, and methods are called outside of hosts.

    From its first change on, a name and all below it are looked up on the disk alone. So a removal needs no record of
    its own, and a crash undoes it as for any file.
    """

    def __init__(self, folder: str | None) -> None:
        self.folder = folder  # None if the programs start on the disk
        self.names: set[PurePath] = set()  # the real paths that have moved to the disk

    def covers(self, name: str) -> bool:
        """Return whether a path is below the folder."""
        return self.folder is not None and is_within(os.path.dirname(name), self.folder)

    def has(self, name: str) -> bool:
        """Return whether a path has moved to the disk."""
        return bool(self.names) and not self.names.isdisjoint((path := PurePath(name), *path.parents))

    def has_below(self, name: str) -> bool:
        """Return whether something below a path has moved to the disk, where that folder then exists too."""
        return any(PurePath(name) in moved.parents for moved in self.names) and is_within(name, str(self.folder))

    def path_on(self, disk: HostDisk, name: str) -> str:
        """Return the place on the disk for the folder, or for a path below it."""
        return os.path.normpath(os.path.join(disk.path, os.path.relpath(name, self.folder)))

    def add(self, disk: HostDisk, name: str, now_ns: int) -> None:
        """Move a path to the disk. What the real one has is copied, and is durable, as the files of ``files=`` are."""
        os.makedirs(os.path.dirname(self.path_on(disk, name)), exist_ok=True)
        self._copy(disk, name, now_ns)
        self.names.add(PurePath(name))

    def _copy(self, disk: HostDisk, name: str, now_ns: int) -> None:
        if PurePath(name) in self.names:
            return
        target, is_link = self.path_on(disk, name), os.path.islink(name)
        if os.path.isdir(name) and not is_link:
            os.makedirs(target, exist_ok=True)
            for entry in sorted(os.listdir(name)):
                self._copy(disk, os.path.join(name, entry), now_ns)
        elif (is_link or os.path.isfile(name)) and not os.path.lexists(target):
            shutil.copy2(name, target, follow_symlinks=False)
            disk.native.adopt(now_ns, target, NEVER)
