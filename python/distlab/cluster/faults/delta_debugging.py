"""Delta debugging: removes parts of a list as long as a test still fails (Zeller and Hildebrandt 2002)."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

__all__ = ["minimize"]

_Item = TypeVar("_Item")

MAX_FOR_RUNS = 60
"""The greatest length of a list from which every short run of items is removed, at every position."""


def minimize(items: list[_Item], still_fails: Callable[[list[_Item]], list[_Item] | None]) -> list[_Item]:
    """Return a failing part of ``items`` from which no single item can be removed.

    ``still_fails`` returns None if the test passes. Otherwise it returns the items that had an effect, possibly all.
    """
    while True:
        count, size = len(items), max(len(items) // 2, 1)
        while size > 0:
            items = _without_runs(items, size, 1 if len(items) <= MAX_FOR_RUNS else max(size // 2, 1), still_fails)
            size = size - 1 if size <= 6 and len(items) <= MAX_FOR_RUNS else min(size // 2, len(items) // 2)
        items = _without_runs(items, 1, 1, still_fails) if len(items) == 1 else items
        if len(items) == count:
            return items


def _without_runs(
    items: list[_Item], size: int, stride: int, still_fails: Callable[[list[_Item]], list[_Item] | None]
) -> list[_Item]:
    """Try to remove ``size`` consecutive items, at every ``stride``-th position."""
    start = 0
    while start < len(items):
        fewer = still_fails(items[:start] + items[start + size :])
        if fewer is not None and len(fewer) < len(items):
            items = fewer
        else:
            start += stride
    return items
