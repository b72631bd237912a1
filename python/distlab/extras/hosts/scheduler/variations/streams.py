"""The variations ``split_streams`` and ``short_writes``, for TCP connections between hosts.

The number of random draws does not depend on the size of a message, since that of a TLS handshake differs from run to
run.
"""

from __future__ import annotations

import errno
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ..descriptors import socket_error
from .callers import is_atomic
from .delays import MILLISECOND, Choices, Delays

if TYPE_CHECKING:
    from ..incarnation import Incarnation

__all__ = ["ShortWrites", "SplitStreams", "Stream"]

SEGMENT = 1448
"""The payload of a TCP segment on Ethernet, in bytes. An empty send buffer takes one even if memory is short."""

ACKNOWLEDGED_NS = 40 * MILLISECOND
"""The time after which written bytes count as acknowledged without a response: Linux's delayed acknowledgement."""

EDGE = 8
"""Cuts are more likely within this many bytes of either end, where length prefixes and delimiters are."""


@dataclass(slots=True)
class Stream:
    """The state that variations add to one end of a connection."""

    incarnation: Incarnation
    handle: int
    arrived: int = 0  # the unread bytes that the program can see
    is_delayed: bool = False  # whether the kernel's further bytes are still on their way
    may_join: bool = True  # False after a delay, so that each one ends with progress
    unacknowledged: int = 0  # an estimate of the bytes in the send buffer
    written_ns: int = 0  # the time of the last write
    is_full: bool = False  # whether the send buffer takes nothing

    def end_delay(self) -> None:
        """Let further bytes arrive."""
        self.is_delayed = False
        self._notify()

    def drain(self) -> None:
        """Empty the send buffer."""
        self.is_full, self.unacknowledged = False, 0
        self._notify()

    def _notify(self) -> None:
        if (socket := self.incarnation.sockets.get(self.handle)) is not None:
            socket.notify()


class SplitStreams:
    """Delays the end of the bytes that a socket has received, or all of them, so that later ones join them."""

    def __init__(self, incarnation: Incarnation, delays: Delays, seed: str) -> None:
        self._delays, self._choices = delays, Choices(seed)
        self._probability = self._choices.one_of(0.1, 0.3, 0.6)
        self._longest_ns = self._choices.one_of(1, 4, 20) * MILLISECOND

    def admit(self, stream: Stream, count: int) -> None:
        """Decide how many of ``count`` new bytes arrive now."""
        choices, admitted = self._choices, count
        if choices.fraction() < self._probability:
            fraction, delay_ns = choices.fraction(), choices.delay_ns(self._longest_ns)
            edge, anywhere = 1 + int(fraction * min(count - 1, EDGE)), 1 + int(fraction * (count - 1))
            admitted = max(choices.one_of(0, edge, count - edge, anywhere, anywhere), 0 if stream.may_join else 1)
            if admitted < count:
                stream.is_delayed = True
                self._delays.after(delay_ns, stream.end_delay)
        stream.arrived += admitted
        stream.may_join = not stream.is_delayed


class ShortWrites:
    """Fills the send buffer for a moment. A non-blocking write is then short, and a blocking one waits."""

    def __init__(self, incarnation: Incarnation, delays: Delays, seed: str) -> None:
        self._incarnation, self._delays, self._choices = incarnation, delays, Choices(seed)
        self._probability = self._choices.one_of(0.1, 0.3, 0.6)

    def room(self, stream: Stream, size: int) -> int:
        """Return how many bytes of a write the send buffer takes. Raises ``BlockingIOError`` if it is full."""
        if stream.is_full and not is_atomic():
            raise socket_error(errno.EAGAIN)
        choices, now_ns = self._choices, self._incarnation.now_ns
        if now_ns > stream.written_ns + ACKNOWLEDGED_NS:
            stream.unacknowledged = 0
        if choices.fraction() < self._probability:
            fraction, delay_ns = choices.fraction(), choices.delay_ns(2 * MILLISECOND)
            if size > (least := max(SEGMENT - stream.unacknowledged, 1)):
                size, stream.is_full = least + int(fraction * (size - least)), True
                self._delays.after(delay_ns, stream.drain)
        stream.unacknowledged += size
        stream.written_ns = now_ns
        return size
