"""The stream transport of a host's loops: asyncio's own, with direct calls of the kernel for the common cases.

This skips four calls and the socket's checks for each message, about 6 % of the time of a round trip.
"""

from __future__ import annotations

from asyncio import BufferedProtocol, selector_events
from typing import Any

from .current import running

__all__ = ["SocketTransport"]

_Base: Any = vars(selector_events)["_SelectorSocketTransport"]


class SocketTransport(_Base):  # type: ignore[misc]
    """A transport on a plain simulated socket."""

    def __init__(self, loop: Any, sock: Any, *arguments: Any) -> None:
        self._incarnation, self._handle = loop.incarnation, sock._open_socket.handle
        super().__init__(loop, sock, *arguments)

    def set_protocol(self, protocol: Any) -> None:
        self._has_buffered_protocol = isinstance(protocol, BufferedProtocol)
        super().set_protocol(protocol)

    def _read_ready(self) -> None:
        if self._has_buffered_protocol or self._conn_lost or self._closing or self._incarnation.ended:
            super()._read_ready()
            return
        try:
            data = self._incarnation.kernel.receive(self._handle, self.max_size)
        except BlockingIOError:
            return
        except OSError as error:
            self._fatal_error(error, "Fatal read error on socket transport")
            return
        if not data:
            self._read_ready__on_eof()
            return
        try:
            self._protocol.data_received(data)
        except (SystemExit, KeyboardInterrupt):
            raise
        except BaseException as error:
            self._fatal_error(error, "Fatal error: protocol.data_received() call failed.")

    def write(self, data: Any) -> None:
        incarnation = self._incarnation
        is_special = self._buffer or self._conn_lost or self._eof or self._empty_waiter is not None or incarnation.ended
        if (
            type(data) is bytes
            and data
            and not is_special
            and running.incarnation is incarnation
            and not running.collecting
        ):
            try:
                sent = self._incarnation.kernel.send(self._handle, data)
            except BlockingIOError:
                sent = 0
            except OSError as error:
                self._fatal_error(error, "Fatal write error on socket transport")
                return
            if sent == len(data):
                return
            data = memoryview(data)[sent:]
        super().write(data)
