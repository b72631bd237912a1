"""Prepared disks: folders from which hosts start with an exact copy, such as a database after its setup."""

from __future__ import annotations

import errno
import os
import shutil
import stat
import sys
from collections.abc import Iterator
from dataclasses import dataclass

from ..clock import EPOCH_NS
from .paths import is_within

__all__ = ["MARKER", "PreparedDisk", "copy_exactly", "is_prepared"]

MARKER = ".distlab-disk"
"""The empty file that makes a folder a prepared disk. Hosts do not see it."""

_BLOCK = bytes(1 << 16)


@dataclass(frozen=True)
class PreparedDisk:
    """The path of a folder that is a prepared disk even without the marker."""

    path: str

    def __fspath__(self) -> str:
        return self.path


def is_prepared(given: object, folder: str) -> bool:
    """Return whether a value is the path of a prepared disk, which may be relative to ``folder``."""
    if not isinstance(given, os.PathLike):
        return False
    return isinstance(given, PreparedDisk) or os.path.isfile(os.path.join(folder, os.fsdecode(given), MARKER))


def copy_exactly(source: str, target: str) -> None:
    """Fill an empty folder with the contents of another, with modes, links, holes and, for root, owners."""
    first_names: dict[tuple[int, int], str] = {}
    created: list[tuple[str, os.stat_result]] = []
    folders = [(source, target)]
    for old_folder, new_folder in folders:
        for name in sorted(set(os.listdir(old_folder)) - {MARKER}):
            old, new = os.path.join(old_folder, name), os.path.join(new_folder, name)
            status = os.lstat(old)
            if stat.S_ISLNK(status.st_mode):
                link = os.readlink(old)
                is_inside = os.path.isabs(link) and is_within(os.path.realpath(link), source)
                os.symlink(os.path.relpath(os.path.realpath(link), old_folder) if is_inside else link, new)
                continue
            if stat.S_ISDIR(status.st_mode):
                os.mkdir(new)
                folders.append((old, new))
            elif sys.platform != "win32" and stat.S_ISFIFO(status.st_mode):
                os.mkfifo(new)
            elif not stat.S_ISREG(status.st_mode):  # a socket means nothing without its process
                continue
            elif status.st_nlink > 1 and (first := first_names.setdefault((status.st_dev, status.st_ino), new)) != new:
                os.link(first, new)
            else:
                _copy_file(old, new, status.st_size)
            created.append((new, status))
    for path, status in reversed(created):  # a folder may be read-only
        if sys.platform != "win32" and os.geteuid() == 0:
            os.chown(path, status.st_uid, status.st_gid)
        os.utime(path, ns=(EPOCH_NS, EPOCH_NS))
        os.chmod(path, stat.S_IMODE(status.st_mode))


def _copy_file(source: str, target: str, size: int) -> None:
    """Copy a file, with holes in place of blocks of zeros."""
    if size <= len(_BLOCK):
        shutil.copyfile(source, target)
        return
    with open(source, "rb", buffering=0) as old, open(target, "wb") as new:
        for offset in _blocks_with_data(old.fileno(), size):
            old.seek(offset)
            if (block := old.read(len(_BLOCK))) != _BLOCK:
                new.seek(offset)
                new.write(block)
        new.truncate(size)


def _blocks_with_data(descriptor: int, size: int) -> Iterator[int]:
    offset = 0
    while offset < size:
        try:
            offset = os.lseek(descriptor, offset, getattr(os, "SEEK_DATA", os.SEEK_SET))
        except OSError as error:  # any other error means that the file system does not report holes
            if error.errno == errno.ENXIO:
                return
        yield offset
        offset += len(_BLOCK)
