"""Adds a callback to the cyclic garbage collector, so that the finalizers that it calls have no effect on a run."""

from __future__ import annotations

import gc

from ..finalizers import finalizers


def install() -> None:
    """Install the patch."""
    gc.callbacks.append(finalizers.on_collection)
