"""The earlier contents of a host's file to which a crash may take it back.

The real file always has the latest contents. An undo log holds the size of each earlier version, and the pages that
were overwritten since. Appending therefore copies nothing.
"""

from __future__ import annotations

import random
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import BinaryIO

__all__ = ["HEAD_BYTES", "PAST", "FileVersions"]

PAGE_BYTES = 4096

HEAD_BYTES = 100
"""Length of the start of a file by which writes of C code are noticed. Databases keep their header there."""

PAST = -1
"""A time before the start of the current incarnation."""


@dataclass(slots=True)
class _Version:
    time_ns: int
    sync: int  # the number of the sync that makes this version durable, or 0
    size: int
    pages: dict[int, bytes] = field(default_factory=dict)  # what changed before the next version began, by offset
    was_cut: bool = False  # whether the file was shortened before the next version began


class FileVersions:
    """The undo log of a file that Python has opened for writing. Its first version is durable.

    Parameters
    ----------
    path : str
        The last known name of the file.
    size : int
        Its size, all of which is durable.
    """

    def __init__(self, path: str, size: int) -> None:
        self.path: str | None = path  # None if the file has no name any more
        self.head = b""  # the start of the file after the last change by Python
        self.is_mapped = False  # whether it can change through memory, unseen
        self.last_change = 0  # orders the files of a disk by their latest change
        self._versions = deque([_Version(PAST, 0, size)])
        self._syncing: deque[_Version] = deque()

    def begin_change(self, time_ns: int, size: int) -> None:
        """Start a version before a change at a time that the simulator has not reached, so a crash can undo it."""
        if self._versions[-1].time_ns != time_ns:
            self._versions.append(_Version(time_ns, 0, size))

    def save(self, start: int, end: int | None, read: Callable[[int, int], bytes]) -> None:
        """Save the bytes that are about to be overwritten, or all from ``start`` on. ``read`` takes offset and size."""
        version = self._versions[-1]
        end = version.size if end is None else min(end, version.size)
        if start >= end:
            return
        missing = [it for it in range(start - start % PAGE_BYTES, end, PAGE_BYTES) if it not in version.pages]
        if missing:
            first = missing[0]
            data = read(first, min(missing[-1] + PAGE_BYTES, version.size) - first)
            version.pages.update((it, data[it - first : it - first + PAGE_BYTES]) for it in missing)

    def mark_cut(self) -> None:
        """Record that the file is being shortened, so its end is no longer something that was appended."""
        self._versions[-1].was_cut = True

    def add_sync(self, number: int, time_ns: int, size: int, joins_after: int | None) -> None:
        """Start the version that a sync makes durable.

        Earlier syncs of this instant with a number above ``joins_after`` become durable together with this one, so
        their versions are not kept.
        """
        last = self._versions[-1]
        if joins_after is not None and last.sync > joins_after and last.time_ns == time_ns:
            self._versions.pop()
            self._syncing.pop()
            earlier = self._versions[-1]
            earlier.was_cut |= last.was_cut
            for offset, page in last.pages.items():
                if offset < earlier.size:
                    earlier.pages.setdefault(offset, page[: earlier.size - offset])
        self._versions.append(_Version(time_ns, number, size))
        self._syncing.append(self._versions[-1])

    def forget_before(self, durable: int) -> None:
        """Forget the versions that the syncs up to the number ``durable`` have replaced."""
        while self._syncing and self._syncing[0].sync <= durable:
            version = self._syncing.popleft()
            version.sync = 0
            while self._versions[0] is not version:
                self._versions.popleft()

    def undo_after(self, reached_ns: int, file: BinaryIO) -> None:
        """Undo the changes and syncs after a time. The remaining versions then belong to a past incarnation."""
        versions = self._versions
        while len(versions) > 1 and versions[-1].time_ns > reached_ns:
            _restore(versions.pop(), file)
        for version in versions:
            version.time_ns = PAST
        self._syncing = deque(it for it in versions if it.sync)

    def lose_unsynced(self, file: BinaryIO, tearing: random.Random | None) -> None:
        """Take the file back to its durable version. With ``tearing``, a start of what was appended stays."""
        size, appended = self._versions[0].size, b""
        if tearing is not None and not any(it.was_cut for it in self._versions):
            length = max(file.seek(0, 2) - size, 0)
            file.seek(size)
            appended = file.read(tearing.randint(0, length))
        for version in reversed(self._versions):
            _restore(version, file)
        file.seek(size)
        file.write(appended)
        self.reset(size + len(appended))

    def reset(self, size: int) -> None:
        """Make the current contents the durable ones."""
        self._versions, self._syncing = deque([_Version(PAST, 0, size)]), deque()


def _restore(version: _Version, file: BinaryIO) -> None:
    """Take a file from the next version back to this one."""
    file.truncate(version.size)
    for offset, page in version.pages.items():
        file.seek(offset)
        file.write(page)
