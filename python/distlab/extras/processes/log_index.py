"""Records when the logs of nodes grow. Nodes write to them directly, so their lines have no timestamps."""

from __future__ import annotations

import os
import weakref
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path


class LogIndex:
    """The sizes of log files over time, from which the bytes that were written during an interval follow.

    Parameters
    ----------
    paths : mapping of str to Path
        The log file of each node.
    is_exact : bool
        Whether there is a sample at every instant at which a node runs. Otherwise new bytes may be from any time since
        the previous sample.
    """

    def __init__(self, paths: Mapping[str, Path], *, is_exact: bool) -> None:
        self._is_exact = is_exact
        self.paths = dict(paths)
        self.sampled_ns = -1
        # For each growth of a log: its earliest and its latest possible time, and the new size in bytes.
        self._growths = {node: (array("q", [-1]), array("q", [-1]), array("q", [0])) for node in paths}
        self._files = []  # they stay open, since a seek is much faster than a stat and is needed at every instant
        for node, path in paths.items():
            with suppress(OSError):  # a node may remove its own log
                descriptor = os.open(path, os.O_RDONLY)
                weakref.finalize(self, os.close, descriptor)
                self._files.append((descriptor, self._growths[node]))

    def sample(self, now_ns: int) -> None:
        """Record the size of each log that has grown since the previous call."""
        for descriptor, (before, after, sizes) in self._files:
            if (size := os.lseek(descriptor, 0, os.SEEK_END)) > sizes[-1]:
                before.append(now_ns if self._is_exact else self.sampled_ns)
                after.append(now_ns)
                sizes.append(size)
        self.sampled_ns = now_ns

    def add(self, node: str, time_ns: int, size: int) -> None:
        """Record the size of a log at a known time, in place of samples."""
        for column, value in zip(self._growths[node], (time_ns, time_ns, size), strict=True):
            column.append(value)

    def written(self, node: str, start_ns: int, end_ns: int) -> range:
        """Return the offsets of the bytes that a node may have written from ``start_ns`` to ``end_ns``, inclusive."""
        before, after, sizes = self._growths[node]
        return range(sizes[bisect_left(after, max(start_ns, 0)) - 1], sizes[bisect_right(before, end_ns) - 1])
