"""TLS on a simulated socket. OpenSSL works on memory buffers, and this module moves their bytes."""

from __future__ import annotations

import errno
import ssl
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ..clock import after
from ..scheduler.descriptors import READ_EVENTS, WRITE_EVENTS, socket_error
from .sockets import SimulatedSocket
from .transfers import MAX_WRITE, Call, byte_view, is_dropped

__all__ = ["TlsConnection"]

_HEADER_BYTES = 5  # of a TLS record; the last two are the length of its body


class _Operation:
    """One call of a TLS socket. The socket's timeout limits all of its waits together."""

    def __init__(self, sock: SimulatedSocket, name: str) -> None:
        self.target, self._name = sock._live_target(), name
        self._end_ns = after(self.target.incarnation.now_ns, sock.timeout) if sock.timeout else None

    def repeat(self, events: int, attempt: Callable[[], Any]) -> Any:
        """Return the result of ``attempt`` once it does not block, or raise the error that ``ssl`` would."""
        seconds = None if self._end_ns is None else max(self._end_ns - self.target.incarnation.now_ns, 1) / 1e9
        try:
            return Call(self.target, events, seconds).repeat(f"a TLS {self._name}", attempt)
        except BlockingIOError:
            if events == READ_EVENTS:
                raise ssl.SSLWantReadError(ssl.SSL_ERROR_WANT_READ, "The operation did not complete (read)") from None
            raise ssl.SSLWantWriteError(ssl.SSL_ERROR_WANT_WRITE, "The operation did not complete (write)") from None
        except TimeoutError as error:
            if error.errno is not None:  # TCP has given up
                raise
            raise TimeoutError(f"The {self._name} operation timed out") from None


class TlsConnection:
    """Takes the place of the C object behind an ``ssl.SSLSocket``, which would use the descriptor itself."""

    def __init__(self, context: Any, sock: SimulatedSocket, *arguments: Any, **options: Any) -> None:
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._openssl = context._wrap_bio(self._incoming, self._outgoing, *arguments, **options)
        self._reference = weakref.ref(sock)  # a cycle would keep a dropped socket open
        self._header = b""  # the part of the next record's header that has arrived
        self._body_bytes = 0  # the number of bytes that the current record still lacks
        self._unsent = bytearray()  # encrypted, but not yet taken by the socket
        self._sending = threading.Lock()  # a reader sends too, and threads may switch inside the system call
        self._retry_bytes = 0  # the size of a write that is encrypted but incomplete, which the caller must repeat

    def __getattr__(self, name: str) -> Any:
        return getattr(self._openssl, name)

    def __setattr__(self, name: str, value: Any) -> None:
        if name.startswith("_"):
            super().__setattr__(name, value)
        else:
            setattr(self._openssl, name, value)

    def do_handshake(self) -> None:
        """Perform the handshake."""
        operation = _Operation(self._socket(), "handshake")
        self._complete(operation, self._openssl.do_handshake)
        with suppress(ConnectionError):  # as in OpenSSL, a client may leave before it gets its session tickets
            self._flush(operation)

    def read(self, *arguments: Any) -> Any:
        """Return decrypted bytes, or store them in a buffer and return their number."""
        operation = _Operation(self._socket(), "read")
        result = self._complete(operation, self._openssl.read, *arguments)
        with suppress(OSError):
            self._send(operation)
        return result

    def write(self, data: Any) -> int:
        """Encrypt and send all of ``data``, and return its size."""
        sock, size = self._socket(), len(byte_view(data))
        if is_dropped(sock._open_socket.incarnation):
            return SimulatedSocket.send(sock, bytes(size))  # sends nothing, and ends a loop of writes
        if size < self._retry_bytes:
            raise ssl.SSLError(ssl.SSL_ERROR_SSL, "[SSL: BAD_LENGTH] bad length")
        operation = _Operation(sock, "write")
        written: int = self._retry_bytes or self._complete(operation, self._openssl.write, data)
        self._retry_bytes = 0
        try:
            self._flush(operation)
        except (ssl.SSLWantWriteError, TimeoutError):
            self._retry_bytes = written
            raise
        return written

    def shutdown(self) -> SimulatedSocket:
        """Exchange ``close_notify`` alerts, and return the socket."""
        operation = _Operation(self._socket(), "read")
        self._complete(operation, self._openssl.shutdown)
        self._flush(operation)
        return self._socket()

    def _socket(self) -> SimulatedSocket:
        if (sock := self._reference()) is None:
            raise socket_error(errno.EBADF)
        return sock

    def _complete(self, operation: _Operation, step: Callable[..., Any], *arguments: Any) -> Any:
        """Call a function of OpenSSL until it has all the input that it needs."""
        while True:
            try:
                return step(*arguments)
            except ssl.SSLWantReadError:
                pass
            except ssl.SSLError:
                with suppress(OSError):
                    self._send(operation)  # the alert that tells the peer why
                raise
            # A read does not wait for an incomplete write, because the peer may be writing too.
            if self._outgoing.pending or step != self._openssl.read:
                self._flush(operation)
            operation.repeat(READ_EVENTS, lambda: self._receive(operation))

    def _flush(self, operation: _Operation) -> None:
        if self._unsent or self._outgoing.pending:
            operation.repeat(WRITE_EVENTS, lambda: self._send(operation))

    def _send(self, operation: _Operation) -> None:
        """Send all encrypted bytes, or raise ``BlockingIOError`` after those that fit."""
        self._unsent += self._outgoing.read()
        while self._unsent:
            with self._sending:
                del self._unsent[: operation.target.send(bytes(self._unsent[:MAX_WRITE]), None)]

    def _receive(self, operation: _Operation) -> None:
        """Pass bytes to OpenSSL. Later records stay in the socket, where ``select`` sees them."""
        data = operation.target.receive(self._body_bytes or _HEADER_BYTES - len(self._header), False)[0]
        if not data:
            self._incoming.write_eof()
            return
        self._incoming.write(data)
        if self._body_bytes:
            self._body_bytes -= len(data)
            return
        self._header += data
        if len(self._header) == _HEADER_BYTES:
            self._header, self._body_bytes = b"", int.from_bytes(self._header[-2:])
