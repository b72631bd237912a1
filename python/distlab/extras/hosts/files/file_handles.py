"""The real descriptors that a host has opened in its folder, and its file locks. A crash cuts them off."""

from __future__ import annotations

import itertools
import os
import stat
import sys
import weakref
from collections import deque
from contextlib import suppress
from functools import partial
from io import FileIO
from mmap import mmap
from typing import Any, NamedTuple

from .windows_files import close_databases, detach_mapping, unlock

if sys.platform != "win32":
    import fcntl

__all__ = ["FileHandles", "Inode", "database_owners", "inode_of", "revoked", "stat_or_none"]

MAX_RESERVED = 16
"""Number of descriptors of a host's crashed incarnations that stay open on the null device. Older ones are closed."""

Inode = tuple[int, int]
"""The device and the number of an inode."""

revoked: set[int] = set()
"""The descriptors that were closed for an ended incarnation. It must not touch their numbers, which may be reused."""

database_owners: dict[int, tuple[FileHandles, int]] = {}
"""On Windows, the owner and the serial number of each connection of ``sqlite3`` to a host's file, by its id."""


def inode_of(status: os.stat_result) -> Inode:
    """Return the identity of a file."""
    return status.st_dev, status.st_ino


def stat_or_none(file: int | str) -> os.stat_result | None:
    """Return the status of a descriptor, or of a path without following a link. Returns None if there is none."""
    try:
        if isinstance(file, int):
            return os.fstat(file)
        status = os.lstat(file)
        if sys.platform == "win32" and not status.st_ino and stat.S_ISREG(status.st_mode):
            # After a sharing violation, Python reads the folder's entry, which lacks the identity.
            with suppress(OSError), FileIO(file) as opened:
                return os.fstat(opened.fileno())
        return status
    except (OSError, OverflowError, ValueError):
        return None


class _Handle(NamedTuple):
    descriptor: int
    inode: Inode
    serial: int
    owner: weakref.ref[FileIO] | None = None  # the object that closes the descriptor

    def is_open(self) -> bool:
        """Return whether the descriptor is still the one that was recorded. C code closes descriptors unseen."""
        if self.owner is not None and ((file := self.owner()) is None or file.closed):
            return False
        return (status := stat_or_none(self.descriptor)) is not None and inode_of(status) == self.inode


class FileHandles:
    """The open descriptors of a host.

    A crash points them at the null device, which releases their locks and swallows the buffers of their file objects.
    They are not closed at once, because shared modules may still use them, as a logger does with its handlers.
    """

    def __init__(self) -> None:
        self._open: dict[int, _Handle] = {}
        self._locked: dict[int, _Handle] = {}  # also outside of the folder
        self._locked_ranges: dict[int, set[tuple[int, int]]] = {}  # offsets and sizes, on Windows
        self._mappings: weakref.WeakKeyDictionary[mmap, int] = weakref.WeakKeyDictionary()  # on Windows
        self._reserved: deque[_Handle] = deque()
        self.next_serial = itertools.count().__next__  # orders all that is recorded

    def add(self, descriptor: int, inode: Inode) -> None:
        """Record a new descriptor."""
        self._open[descriptor] = _Handle(descriptor, inode, self.next_serial())

    def add_duplicate(self, descriptor: int, duplicate: int) -> None:
        """Record the duplicate of a descriptor, if that one is recorded."""
        if (handle := self._open.get(descriptor)) is not None and duplicate != descriptor:
            self.add(duplicate, handle.inode)

    def add_mapping(self, descriptor: int, memory: mmap) -> None:
        """Record the mapping of a descriptor on Windows, if that one is recorded."""
        if (handle := self._open.get(descriptor)) is not None and handle.is_open():
            self._mappings[memory] = self.next_serial()

    def add_database(self, connection: object) -> None:
        """Record a connection of ``sqlite3`` on Windows."""
        database_owners[id(connection)] = self, self.next_serial()

    def set_owner(self, file: FileIO) -> None:
        """Record that a file object closes its descriptor."""
        if (handle := self._open.get(file.fileno())) is not None:
            self._open[handle.descriptor] = handle._replace(owner=weakref.ref(file))

    def add_lock(self, descriptor: int, *ranges: tuple[int, int]) -> None:
        """Record that a descriptor was locked: by ``flock``, or on Windows for an offset and a size."""
        self._locked[descriptor] = _Handle(descriptor, inode_of(os.fstat(descriptor)), self.next_serial())
        self._locked_ranges.setdefault(descriptor, set()).update(ranges)

    def discard(self, descriptor: int) -> None:
        """Forget a descriptor that is being closed."""
        self._open.pop(descriptor, None)
        self._locked.pop(descriptor, None)
        if any(it.descriptor == descriptor for it in self._reserved):
            self._reserved = deque(it for it in self._reserved if it.descriptor != descriptor)

    def release_locks(self) -> None:
        """Release the locks, as the end of a process does."""
        while self._locked:
            descriptor, handle = self._locked.popitem()
            if not handle.is_open():
                continue
            if sys.platform != "win32":
                fcntl.flock(descriptor, fcntl.LOCK_UN)
            for offset, size in self._locked_ranges.pop(descriptor):
                unlock(descriptor, offset, size)

    def cut_off(self, since: int = 0) -> None:
        """Point the open descriptors at the null device, and detach the rest. ``since`` is the first serial number."""
        for memory in [memory for memory, serial in self._mappings.items() if serial >= since]:
            del self._mappings[memory]
            detach_mapping(memory)
        if ids := {key for key, (owner, serial) in database_owners.copy().items() if owner is self and serial >= since}:
            for key in ids:
                database_owners.pop(key, None)
            close_databases(ids)
        handles = [handle for handle in self._open.values() if handle.serial >= since and handle.is_open()]
        self._open = {descriptor: handle for descriptor, handle in self._open.items() if handle.serial < since}
        if not handles:
            return
        with FileIO(os.devnull, "r+") as null:
            inode = inode_of(os.fstat(null.fileno()))
            for handle in handles:
                os.dup2(null.fileno(), handle.descriptor, inheritable=False)
        while len(self._reserved) > MAX_RESERVED:
            _close(self._reserved.popleft())
        self._reserved.extend(it._replace(inode=inode) for it in handles)

    def close(self) -> None:
        """Close the descriptors that were cut off, except those that a file object will close."""
        while self._reserved:
            if (handle := self._reserved.pop()).owner is None:
                _close(handle)
            elif (file := handle.owner()) is not None and not file.closed:
                # Something outside holds the object. It stays usable, but does not warn that it was never closed.
                vars(file).update(_dealloc_warn=lambda _: None, close=partial(_close_quietly, file))


def _close_quietly(file: Any) -> None:
    file._finalizing = False
    FileIO.close(file)


def _close(handle: _Handle) -> None:
    if handle.is_open():
        revoked.add(handle.descriptor)
        with suppress(OSError):
            if handle.owner is None:
                os.close(handle.descriptor)
            elif (file := handle.owner()) is not None:
                FileIO.close(file)  # not a subclass's method, which is the host's code
