"""``select``, ``poll`` and ``epoll`` for a host's descriptors. The classes of ``selectors`` are built on them."""

from __future__ import annotations

import errno
import math
import operator
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Self, cast

from ..interpreter import WINDOWS
from ..scheduler.current import running
from ..scheduler.descriptors import (
    ERROR,
    FIRST_DESCRIPTOR,
    HANG_UP,
    READ_EVENTS,
    READABLE,
    WRITABLE,
    OpenSocket,
    descriptor_of,
    find_socket,
    next_descriptor,
    os_error,
)
from ..scheduler.incarnation import Incarnation
from ..scheduler.threads import Waiters, wait_until, wake_all
from ..scheduler.winsock import WinsockKernel
from .transfers import is_dropped, require_alive

__all__ = ["ONE_SHOT", "Epoll", "Poll", "Poller", "select"]

_PRIORITY, _INVALID, _READ_NORMAL, _WRITE_NORMAL = 0x2, 0x20, 0x40, 0x100
ONE_SHOT, _EDGE_TRIGGERED = 1 << 30, 1 << 31
_DEFAULT_EVENTS = READABLE | _PRIORITY | WRITABLE


def select(
    incarnation: Incarnation, readers: Any, writers: Any, exceptional: Any, timeout: Any = None, /
) -> tuple[list[Any], ...]:
    """Wait until one of the descriptors is ready, as ``select.select`` does."""
    if timeout is not None and (timeout := _checked_timeout(timeout)) < 0:
        raise ValueError("timeout must be non-negative")
    require_alive(incarnation)
    groups = [
        [(it, find_socket(incarnation, descriptor_of(incarnation, it))) for it in files]
        for files in (readers, writers, exceptional)
    ]
    ready: list[list[Any]] = []

    def find_ready() -> bool:
        masks = READ_EVENTS, WRITABLE | ERROR, _PRIORITY
        ready[:] = [
            [it for it, target in group if _selected(target) & mask] for group, mask in zip(groups, masks, strict=True)
        ]
        return any(ready)

    _wait(incarnation, find_ready, [target.waiters for group in groups for _, target in group], timeout, "select")
    return tuple(ready)


def _selected(target: OpenSocket) -> int:
    """Return the events of a socket for ``select``."""
    if WINDOWS and cast(WinsockKernel, target.incarnation.kernel).has_failed_to_connect(target.handle):
        return _PRIORITY
    return target.readiness()


def _checked_timeout(timeout: Any) -> float:
    number = timeout if isinstance(timeout, float) else operator.index(timeout)
    if math.isnan(number):
        raise ValueError("Invalid value NaN (not a number)")
    if math.isinf(number):
        raise OverflowError("timeout is too large")
    return number


def _wait(
    incarnation: Incarnation, condition: Callable[[], bool], queues: list[Waiters], timeout: float | None, what: str
) -> None:
    """Wait for descriptors. The call counts as a reading of the clock, so that a loop that only polls takes time."""
    incarnation.read_clock()
    incarnation.wake_waiters()
    if (lag := incarnation.variations.loop_lag) is None or running.thread is None:
        wait_until(condition, queues, timeout, what)
        return
    began_ns = incarnation.now_ns
    wait_until(condition, queues, timeout, what)
    lag.before_iteration()
    # Other descriptors may be ready by now, or none if another thread has read them.
    wait_until(condition, queues, None if timeout is None else timeout - (incarnation.now_ns - began_ns) / 1e9, what)


@dataclass(slots=True)
class _Registration:
    target: OpenSocket | None  # None if the descriptor was not open
    events: int | None  # None after a one-shot registration has fired
    number: int


class Poller:
    """A set of registered descriptors. A wait tests only the descriptors that may be ready."""

    def __init__(self, incarnation: Incarnation) -> None:
        self._incarnation = incarnation
        self._registered: dict[int, _Registration] = {}
        self._maybe_ready: dict[int, None] = {}
        self._waiters: Waiters = {}

    def poll_soon(self, descriptor: int) -> None:
        """Test a descriptor in the current or next wait."""
        self._maybe_ready[descriptor] = None
        wake_all(self._waiters)

    def _set(self, descriptor: int, target: OpenSocket | None, events: int) -> None:
        previous = self._registered.get(descriptor)
        number = next(self._incarnation.serials) if previous is None else previous.number
        self._registered[descriptor] = _Registration(target, events, number)
        self.poll_soon(descriptor)

    def _remove(self, descriptor: int) -> None:
        if (target := self._registered.pop(descriptor).target) is not None:
            target.pollers.pop((self, descriptor), None)
        self._maybe_ready.pop(descriptor, None)

    def _events(self, descriptor: int) -> int:
        """Return the events of a descriptor that its registration asks for."""
        registration = self._registered[descriptor]
        if registration.target is None or descriptor not in self._incarnation.descriptors:
            return _INVALID
        registration.target.pollers[self, descriptor] = None
        events = registration.target.readiness()
        events |= (_READ_NORMAL if events & READABLE else 0) | (_WRITE_NORMAL if events & WRITABLE else 0)
        return 0 if registration.events is None else events & (registration.events | ERROR | HANG_UP)

    def _wait_for_events(self, timeout: float | None, what: str) -> list[tuple[int, int]]:
        require_alive(self._incarnation, f"a {what} object")
        ready: list[tuple[int, int]] = []

        def find_ready() -> bool:
            ready[:] = [(it, events) for it in list(self._maybe_ready) if (events := self._events(it))]
            self._maybe_ready = dict.fromkeys(it for it, _ in ready)
            return bool(ready)

        _wait(self._incarnation, find_ready, [self._waiters], timeout, what)
        return ready


class Poll(Poller):
    """The object that ``select.poll`` returns on a host."""

    def register(self, fd: Any, eventmask: int = _DEFAULT_EVENTS, /) -> None:
        """Add a descriptor, or change its events."""
        if operator.index(eventmask) < 0:
            raise ValueError("value must be positive")
        if eventmask > 0xFFFF:
            raise OverflowError("Python int too large for C unsigned short")
        if not is_dropped(self._incarnation, "a poll object"):
            descriptor = descriptor_of(self._incarnation, fd)
            is_closed = descriptor >= FIRST_DESCRIPTOR and descriptor not in self._incarnation.descriptors
            if is_closed and descriptor in self._registered:
                return
            self._set(descriptor, None if is_closed else find_socket(self._incarnation, descriptor), eventmask)

    def modify(self, fd: Any, eventmask: int, /) -> None:
        """Change the events of a registered descriptor."""
        if descriptor_of(self._incarnation, fd) not in self._registered:
            raise os_error(errno.ENOENT)
        self.register(fd, eventmask)

    def unregister(self, fd: Any, /) -> None:
        """Remove a descriptor."""
        if not is_dropped(self._incarnation, "a poll object"):
            self._remove(descriptor_of(self._incarnation, fd))

    def poll(self, timeout: float | None = None, /) -> list[tuple[int, int]]:
        """Wait up to ``timeout`` milliseconds, and return the ready descriptors with their events."""
        milliseconds = -1 if timeout is None else _checked_timeout(timeout)
        self._maybe_ready = dict.fromkeys(self._registered)
        try:
            ready = self._wait_for_events(None if milliseconds < 0 else math.ceil(milliseconds) / 1e3, "poll")
        finally:  # programs drop poll objects without closing them, so sockets must not keep them
            for descriptor, registration in self._registered.items():
                if registration.target is not None:
                    registration.target.pollers.pop((self, descriptor), None)
        return sorted(ready, key=lambda it: self._registered[it[0]].number)


class Epoll(Poller):
    """The object that ``select.epoll`` returns on a host."""

    def __init__(self, incarnation: Incarnation, sizehint: int = -1, flags: int = 0) -> None:
        if operator.index(sizehint) <= 0 and sizehint != -1:
            raise ValueError("negative sizehint")
        if operator.index(flags) not in (0, 0x80000):  # EPOLL_CLOEXEC
            raise OSError("invalid flags")
        require_alive(incarnation)
        super().__init__(incarnation)
        self._descriptor, self.closed = next_descriptor(incarnation), False

    def __enter__(self) -> Self:
        self._require_open()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Remove all descriptors, and make further calls fail."""
        if not self.closed and not is_dropped(self._incarnation, "an epoll object"):
            self.closed = True
            for descriptor in list(self._registered):
                self._remove(descriptor)

    def fileno(self) -> int:
        """Return a number for this object. It is not a descriptor that another poller accepts."""
        self._require_open()
        return self._descriptor

    def register(self, fd: Any, eventmask: int = _DEFAULT_EVENTS) -> None:
        """Add a descriptor."""
        if (found := self._find(fd, is_registered=False)) is not None:
            self._set(*found, operator.index(eventmask))

    def modify(self, fd: Any, eventmask: int) -> None:
        """Change the events of a registered descriptor."""
        if (found := self._find(fd, is_registered=True)) is not None:
            self._set(*found, operator.index(eventmask))

    def unregister(self, fd: Any) -> None:
        """Remove a descriptor."""
        if (found := self._find(fd, is_registered=True)) is not None:
            self._remove(found[0])

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        """Wait up to ``timeout`` seconds, and return the ready descriptors with their events."""
        self._require_open()
        seconds = -1 if timeout is None else _checked_timeout(timeout)
        if operator.index(maxevents) < 1 and maxevents != -1:
            raise ValueError(f"maxevents must be greater than 0, got {maxevents}")
        # The selectors round up to milliseconds too. Rounding to nanoseconds first avoids adding another one.
        ready = self._wait_for_events(None if seconds < 0 else math.ceil(round(seconds * 1e3, 6)) / 1e3, "epoll")
        del ready[1023 if maxevents == -1 else maxevents :]
        for descriptor, _ in ready:
            registration = self._registered[descriptor]
            events = registration.events or 0
            del self._maybe_ready[descriptor]
            if events & ONE_SHOT:
                registration.events = None
            elif not events & _EDGE_TRIGGERED:
                self._maybe_ready[descriptor] = None  # behind those that were not reported
        return ready

    def _events(self, descriptor: int) -> int:
        if (events := super()._events(descriptor)) == _INVALID:
            self._remove(descriptor)
        return events & ~_INVALID

    def _find(self, fd: Any, is_registered: bool) -> tuple[int, OpenSocket] | None:
        """Return a descriptor with its socket, or None if the call is dropped."""
        self._require_open()
        if is_dropped(self._incarnation, "an epoll object"):
            return None
        descriptor = descriptor_of(self._incarnation, fd)
        target = find_socket(self._incarnation, descriptor)
        if (descriptor in self._registered) != is_registered:
            raise os_error(errno.ENOENT if is_registered else errno.EEXIST)
        return descriptor, target

    def _require_open(self) -> None:
        if self.closed:
            raise ValueError("I/O operation on closed epoll object")
