"""The runs that a live cluster continues, when its folder is opened again."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

__all__ = ["EarlierRuns"]

VALUES_PER_RUN = 10_000_000_000
"""The gap between the values that the workloads of two runs write, which keeps written values unique."""


class EarlierRuns(NamedTuple):
    """The facts about a folder's earlier runs. Times are readings of the nodes' clocks, without skew."""

    runs: int
    clock_start_ns: int  # the time at which this run began
    is_complete: bool  # whether the history has all operations since the folder was created
    called_ns: Sequence[int]  # for each earlier operation
    replied_ns: Sequence[int]  # -1 without a response

    @property
    def value_offset(self) -> int:
        """The number to add to the values that workloads write."""
        return self.runs * VALUES_PER_RUN

    def dated(self, raw: Mapping[str, Any], start: int) -> Mapping[str, Any]:
        """Return a raw history from row ``start`` on with the true times of earlier operations, which the world lacks.

        Raw times cannot be negative, so they count from ``origin_ns`` before time 0.
        """
        if not self.called_ns:
            return raw
        columns: dict[str, Any] = {"origin_ns": self.clock_start_ns}
        for name, stored in (("called_ns", self.called_ns), ("replied_ns", self.replied_ns)):
            columns[name] = times = np.where(raw[name] >= 0, raw[name] + self.clock_start_ns, -1)
            earlier = np.array(stored[start:], dtype=np.int64)
            np.copyto(times[: len(earlier)], earlier, where=earlier >= 0)  # a node may still respond in this run
        return {**raw, **columns}
