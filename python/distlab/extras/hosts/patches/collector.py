"""Adds callbacks to the cyclic garbage collector, so that the finalizers that it calls have no effect on a run."""

from __future__ import annotations

import gc

from ..scheduler.finalizers import finalizers


def install() -> None:
    """Install the patch."""
    # Ctrl+C during a collection interrupts the first callback that follows it, so a second one repeats its work.
    gc.callbacks.extend([finalizers.on_collection, finalizers.after_collection])
