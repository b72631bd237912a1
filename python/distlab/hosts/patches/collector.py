"""Adds a callback to the cyclic garbage collector, so that the finalizers that it calls have no effect on a run."""

from __future__ import annotations

import atexit
from typing import cast

from ..._core import Context, Kernel
from ..finalizers import finalizers
from ..host import Site
from ..life import Life
from ..ownership import close_all


class _NoChoices:
    """Takes the place of the simulator's context."""

    def choose(self, _: int) -> int:
        return 0


def install() -> None:
    """Install the patch."""
    host = Site(None, 1.0, (), None).add("finalizer", None)
    host.disk.close()

    def new_stand_in() -> Life:
        life = Life(host, cast(Context, _NoChoices()), Kernel.detached(), 1)
        life.ended = True
        return life

    finalizers.install(new_stand_in)
    atexit.register(close_all)
