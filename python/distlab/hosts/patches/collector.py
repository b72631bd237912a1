"""Adds a callback to the cyclic garbage collector, which marks the time in which it runs finalizers."""

from __future__ import annotations

import gc

from ..current import running


def install() -> None:
    """Install the patch."""
    state = running

    def mark(phase: str, _: object) -> None:
        state.collecting = phase == "start"

    gc.callbacks.append(mark)
