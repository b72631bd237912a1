"""Spanner: externally consistent transactions over replicated groups, using TrueTime (lecture notes, 2.13)."""

from .client import SpannerClient, SpannerRead, SpannerSteps, SpannerTransaction
from .cluster import HeldLock, InDoubt, KeyVersion, Spanner
from .rules import SafeTime, WoundWait, commit_stamp, misordered, outcome, safe_time, wound_wait

__all__ = [
    "HeldLock",
    "InDoubt",
    "KeyVersion",
    "SafeTime",
    "Spanner",
    "SpannerClient",
    "SpannerRead",
    "SpannerSteps",
    "SpannerTransaction",
    "WoundWait",
    "commit_stamp",
    "misordered",
    "outcome",
    "safe_time",
    "wound_wait",
]
