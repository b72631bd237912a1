"""The paths that the commands of a host have to themselves, and the real folders behind them."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Mapping
from pathlib import PurePath

from ..files.disk import HostDisk, empty_folder
from ..files.paths import VOLUMES, is_within
from .system_files import REPLACED_FOLDERS, fixed_files

__all__ = ["HOME", "Mounts"]

HOME = "/host"
"""The path at which commands see their host's folder, whose real path differs in each run."""

_ON_DISK, _IN_MEMORY = ("/tmp", "/var/tmp"), ("/dev/shm", "/run", "/var/run")


class Mounts:
    """The table of a host's paths. Its methods must be called outside of hosts."""

    def __init__(self, disk: HostDisk) -> None:
        self._folder, self._files = disk.path, disk.initial_files
        self._system = os.path.join(disk.root, "system")
        self.table = {path: self._system + path for path in (*_ON_DISK, *_IN_MEMORY, *REPLACED_FOLDERS)}
        self.table |= {HOME: disk.path, "/proc/self/net": self.table["/proc/net"]}
        points = {_mount_point(volume) for volume in self._files.volumes}
        self._volumes = {point for point in points if not any(is_within(point, other) for other in points - {point})}
        self.table |= {volume: os.path.join(disk.path, VOLUMES + volume) for volume in self._volumes}
        for path in _ON_DISK:
            disk.native.add_folder(self._system + path, f"{path}/")
        for path in (*REPLACED_FOLDERS, *_ON_DISK, "/dev/shm", "/run"):
            self._make_folder(path)
        os.symlink("../run", self._system + "/var/run")
        self.write(fixed_files())
        self.keep_visible([disk.root])  # programs find real paths in /proc/self/maps
        self.clear(disk=True)
        self.open_to_other_users()
        if os.geteuid() == 0:
            disk.admit_other_users()

    def write(self, files: Mapping[str, str]) -> None:
        """Show texts as read-only files."""
        for path, text in files.items():
            real = self._system + path
            if os.path.dirname(path) not in REPLACED_FOLDERS:
                self.table[path] = real
            self._make_folder(os.path.dirname(path))
            if os.path.lexists(real):
                os.unlink(real)
            with open(real, "wb") as file:
                file.write(f"{text}\n".encode())
            os.chmod(real, 0o444)

    def keep_visible(self, paths: Iterable[str]) -> None:
        """Show the entries of the real temporary folders that contain these paths."""
        for entry in filter(None, map(_temporary_entry, paths)):
            if os.path.exists(entry) and entry not in self._volumes:
                self.table[entry] = entry

    def own_path(self, path: str) -> str | None:
        """Return the real path for that of a command, or None if it does not belong to the host."""
        path = os.path.normpath(os.path.join(HOME, path))
        point = max((point for point in self.table if is_within(path, point)), key=len, default=None)
        return None if point is None or self.table[point] == point else self.table[point] + path[len(point) :]

    def clear(self, *, disk: bool) -> None:
        """Empty the folders in memory. With ``disk``, also the temporary ones on the disk."""
        for path in ("/dev/shm", "/run", *(_ON_DISK if disk else ())):
            empty_folder(self._system + path)
            os.chmod(self._system + path, 0o1777)

    def open_to_other_users(self) -> None:
        """Let a command write the initial files after it has dropped root's privileges, as PostgreSQL requires."""
        if os.geteuid() == 0:
            for name in (os.curdir, *self._files.contents):
                if os.path.exists(path := os.path.join(self._folder, name)) and not os.path.islink(path):
                    os.chmod(path, 0o777 if os.stat(path).st_mode & stat.S_IXUSR else 0o666)

    def _make_folder(self, path: str) -> None:
        if not os.path.isdir(real := self._system + path):
            if path != os.sep:
                self._make_folder(os.path.dirname(path))
            os.mkdir(real)
            os.chmod(real, 0o755)  # whatever the caller's umask is


def _temporary_entry(path: str) -> str | None:
    """Return the entry of a temporary folder that is a path or contains it, if there is one."""
    for folder in (*_ON_DISK, *_IN_MEMORY):
        if path.startswith(folder + os.sep):
            return os.path.join(folder, path[len(folder) + 1 :].partition(os.sep)[0])
    return None


def _mount_point(volume: str) -> str:
    """Return a volume, or its first parent that does not exist, which a command would otherwise really create."""
    return next((str(parent) for parent in reversed(PurePath(volume).parents) if not os.path.exists(parent)), volume)
