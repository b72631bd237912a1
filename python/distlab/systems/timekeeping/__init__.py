"""The accuracy of clocks: drifting clocks, samples of a cluster's clocks, and tests of clock synchronization."""

from .accuracy import (
    ClockErrors,
    ClockOffset,
    ClockReading,
    DriftingClock,
    clock_errors,
    clock_offset,
    delta_synchronized,
    resync_period,
)
from .cluster import ClockCluster

__all__ = [
    "ClockCluster",
    "ClockErrors",
    "ClockOffset",
    "ClockReading",
    "DriftingClock",
    "clock_errors",
    "clock_offset",
    "delta_synchronized",
    "resync_period",
]
