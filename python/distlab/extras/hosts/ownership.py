"""Closes the hosts of a cluster when it is closed or dropped, or when the interpreter exits."""

from __future__ import annotations

import atexit
import sys
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any, cast

from ..._core import Context, Kernel
from ...errors import ClusterBusy
from .host import Site
from .scheduler.current import running
from .scheduler.finalizers import finalizers
from .scheduler.incarnation import Incarnation

__all__ = ["Owner"]

_open: dict[weakref.ref[Owner], None] = {}


class Owner:
    """Closes a site and its simulator when it is called or freed. Only the cluster refers to it.

    ``weakref.finalize`` would keep the site alive, and with it a cluster that one of its programs refers to.
    """

    def __init__(self, site: Site, world: Any) -> None:
        _prepare_process()
        self._site, self._world = site, world
        self._site_reference = weakref.ref(site)
        self._reference = weakref.ref(self, _on_unreachable)
        _open[self._reference] = None

    @property
    def alive(self) -> bool:
        """Whether the site is still open."""
        return self._world is not None

    def __call__(self) -> None:
        if self._world is not None:
            self._world.close()
            self._world = None
            _open.pop(self._reference, None)
            # If the collector has found the site too, it is about to finalize the remains itself.
            self._site.close(collects=self._site_reference() is not None)

    def __del__(self) -> None:
        if self.alive:  # a closed owner may outlive this module's globals when the interpreter exits
            with suppress(ClusterBusy):  # a daemon thread is still running the cluster at exit
                self()


@cache
def _prepare_process() -> None:
    finalizers.use_stand_ins(_new_stand_in)
    atexit.register(_close_all)


class _NoChoices:
    """Takes the place of the simulator's context."""

    def choose(self, _: int) -> int:
        return 0


def _new_stand_in() -> Incarnation:
    """Return an ended incarnation of a host that belongs to no cluster."""
    host = Site(None, 1.0, (), None).add("finalizer", None)
    host.disk.close()
    incarnation = Incarnation(host, cast(Context, _NoChoices()), Kernel.detached(), 1)
    incarnation.ended = True
    return incarnation


def _on_unreachable(reference: weakref.ref[Owner], is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
    """Prepare for the finalizers of a dropped cluster. The collector calls them later, in an unknown order."""
    if is_finalizing():  # this module's globals may have been cleared
        return
    _open.pop(reference, None)
    if running.collecting:
        finalizers.mute_this_collection()


def _close_all() -> None:
    """Close all clusters. Otherwise the exiting interpreter would run their ``finally`` blocks outside of hosts."""
    for reference in list(_open):
        if (owner := reference()) is not None:
            with suppress(ClusterBusy):
                owner()
