"""Keeps the finalizers that the cyclic collector calls from affecting a run, or the world outside.

The collector runs at any time, and finds the garbage of any host. If it interrupts a host, a stand-in incarnation that
has already ended takes the host's place meanwhile. Finalizers then read its clock, draw its random numbers and open its
dead sockets. The stand-in also serves the collections that free the remains of a closed cluster, which are muted.

A collection outside of hosts may also find the garbage of an open cluster, which cannot be told from other garbage. Its
finalizers may use the sockets that they have, but may not reach a new address (:meth:`Finalizers.check_address`).
"""

from __future__ import annotations

import gc
import weakref
from asyncio.events import _get_running_loop, _set_running_loop
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from ....errors import NotSimulated
from .current import running
from .silence import mute, muted, unmute

if TYPE_CHECKING:
    from ..host import Site
    from .incarnation import Incarnation

__all__ = ["Finalizers", "finalizers"]

_OLDEST = 2  # the generation of a full collection

_YOUNG = 1 if gc.get_threshold()[2] else 0
"""The oldest generation that is cheap to collect. The incremental collector has no middle generation."""


class Finalizers:
    """The state of the current collection. A process runs only one at a time."""

    def __init__(self) -> None:
        self.promotions = 0  # the number of collections that have moved objects to the oldest generation
        self.open_sites: weakref.WeakSet[Site] = weakref.WeakSet()
        self._new_stand_in: Callable[[], Incarnation] | None = None
        self._stand_in: Incarnation | None = None
        self._outer: tuple[Incarnation | None] | None = None  # the interrupted one, while the stand-in has its place
        self._outer_loop: tuple[Any] | None = None  # the interrupted loop, while the collection is muted
        self._remains: int | None = None  # the generation whose next collection frees the remains of a cluster
        self._running = running  # outlives the module's globals when the interpreter exits

    def use_stand_ins(self, new_stand_in: Callable[[], Incarnation]) -> None:
        """Set the function that creates an incarnation that has ended."""
        self._new_stand_in, self._stand_in = new_stand_in, new_stand_in()

    def on_collection(self, phase: str, details: dict[str, int]) -> None:
        """Handle the start or the end of a collection."""
        state = self._running
        if phase == "start":
            state.collecting = True
            self.promotions += details["generation"] >= _YOUNG
            if self._remains is not None and details["generation"] >= self._remains:
                self._remains = None
                self.mute_this_collection()
            elif state.incarnation is not None:
                self._replace_incarnation()
        else:
            self.after_collection(phase, details)

    def after_collection(self, phase: str, details: dict[str, int]) -> None:
        """Handle the end of a collection. Calling it again does nothing."""
        state = self._running
        if phase == "start" or not state.collecting:
            return
        if self._outer_loop is not None:
            _set_running_loop(self._outer_loop[0])
            unmute()
        if self._outer is not None:
            state.incarnation = self._outer[0]
        if details["generation"] == _OLDEST and state.incarnation is None:
            for site in list(self.open_sites):
                site.may_have_garbage = False
        state.collecting, self._outer, self._outer_loop = False, None, None

    def check_address(self, call: str) -> None:
        """Refuse a call outside of hosts that reaches a real address, if a host's finalizer may be making it."""
        if self._running.collecting and any(it.may_have_garbage for it in list(self.open_sites)):
            advice = "The garbage collector may be freeing an object of a host. Close the object, or the cluster, first"
            raise NotSimulated(f"{call} in a finalizer", advice=advice)

    def _replace_incarnation(self) -> Incarnation | None:
        if self._outer is None and self._stand_in is not None:
            self._outer, self._running.incarnation = (self._running.incarnation,), None
            used = self._stand_in
            if self._new_stand_in is not None and (used.threads or used.sockets or used.loops[1:]):
                self._stand_in = self._new_stand_in()
            self._running.incarnation = self._stand_in
        return self._stand_in

    def mute_this_collection(self) -> None:
        """Treat the garbage of the collection that is running as the remains of a cluster."""
        if self._outer_loop is None and (incarnation := self._replace_incarnation()) is not None:
            self._outer_loop = (_get_running_loop(),)
            _set_running_loop(incarnation.loop)  # without one, code that retries after any error would never wait
            mute()

    @contextmanager
    def in_stand_in(self) -> Iterator[None]:
        """Run a block that frees the objects of hosts as the stand-in, and muted."""
        incarnation, loop = self._running.incarnation, _get_running_loop()
        try:
            self._running.incarnation = stand_in = self._stand_in
            _set_running_loop(None if stand_in is None else stand_in.loop)
            with muted():
                yield
        finally:
            self._running.incarnation = incarnation
            _set_running_loop(loop)

    def collect_remains(self, promotions: int) -> None:
        """Free the remains of a cluster that was created when :attr:`promotions` had that value.

        If a collection is already running, the next one that can find them is muted.
        """
        generation = _YOUNG if promotions == self.promotions and not self._running.collecting else _OLDEST
        self._remains = generation = max(generation, self._remains or 0)
        gc.collect(generation)


finalizers = Finalizers()
