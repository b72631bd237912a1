"""Model checking: explore all possible runs of clusters and specifications, and find counterexamples."""

from .clusters import View, replay, setup

__all__ = ["View", "replay", "setup"]
