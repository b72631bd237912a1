"""Conversions between an incarnation's clock, in nanoseconds since its start, and the seconds that programs see."""

from __future__ import annotations

__all__ = ["BOOT_SECONDS", "EPOCH_NS", "NEVER", "after", "due_at", "monotonic_seconds"]

BOOT_SECONDS = 1000
"""The reading of ``time.monotonic`` at each start of a host."""

EPOCH_NS = 1_767_225_600 * 10**9
"""The Unix time of 2026-01-01 UTC, which a node's clock shows as 0."""

NEVER = 2**62
"""A time that no run reaches, about 146 years after a start."""


def monotonic_seconds(time_ns: int) -> float:
    """Return the reading of ``time.monotonic`` at a time."""
    return BOOT_SECONDS + time_ns / 1e9


def due_at(seconds: float) -> int:
    """Return the first time at which ``time.monotonic`` shows at least ``seconds``."""
    time_ns = after(0, seconds - BOOT_SECONDS)
    while time_ns < NEVER and BOOT_SECONDS + time_ns / 1e9 < seconds:
        time_ns += 1 + (time_ns >> 52)  # at least the precision of a float
    return time_ns


def after(time_ns: int, seconds: float) -> int:
    """Return the time that is ``seconds`` after ``time_ns``. Any positive duration takes at least a nanosecond."""
    if not seconds > 0:
        return time_ns
    return time_ns + (round(seconds * 1e9) or 1) if seconds < NEVER / 1e9 else NEVER
