"""Runs a Python process under a keeper (``_keeper.py``), so that neither it nor its descendants outlive the grader."""

from __future__ import annotations

import os
import select
import socket
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import CancelledError
from contextlib import suppress
from pathlib import Path
from threading import Event

_KEEPER = Path(__file__).resolve().parents[2] / "_support" / "_keeper.py"
_POLL_SECONDS, _GRACE_SECONDS = 0.1, 1.0


class KeptProcess:
    """A process whose output is read by lines. Its standard error goes to ``log``, and ``cancel`` ends any wait."""

    def __init__(
        self, arguments: Sequence[str], folder: Path, log: Path, environment: Mapping[str, str], cancel: Event
    ) -> None:
        self._channel, other = socket.socketpair()
        with other:
            command = [sys.executable, "-I", "-S", str(_KEEPER), str(os.getpid())]
            self._keeper = subprocess.Popen(command, stdin=other.fileno(), stdout=other.fileno(), env=environment)
        self._cancel, self._reports, self._output = cancel, b"", b""
        self.fatal_signal: int | None = None  # the signal that has killed the process
        words = " ".join(os.fsencode(it).hex() for it in (str(folder), str(log), sys.executable, *arguments))
        self._channel.sendall(f"start relay {words}\n".encode())

    def read_line(self, seconds: float) -> bytes:
        """Return the next line. Raise ``TimeoutError`` after ``seconds``, and ``EOFError`` if the process has ended."""
        deadline = time.monotonic() + seconds
        while b"\n" not in self._output:
            match self._next_report(deadline):
                case ["output", data]:
                    self._output += bytes.fromhex(data)
                case ["exited", status]:
                    raise EOFError(f"the process exited with status {status}")
                case ["killed", number]:
                    self.fatal_signal = int(number)
                    raise EOFError(f"the process was killed by signal {number}")
                case ["failed", text]:
                    raise OSError(f"cannot start Python: {bytes.fromhex(text).decode()}")
        line, _, self._output = self._output.partition(b"\n")
        return line

    def terminate(self) -> None:
        """Send SIGTERM, and wait briefly for the process to end."""
        with suppress(OSError, EOFError):
            self._channel.sendall(b"signal SIGTERM\n")
            self.read_line(_GRACE_SECONDS)

    def close(self) -> None:
        """Kill the process and its descendants, and wait until they have ended."""
        self._channel.close()
        self._keeper.wait()

    def _next_report(self, deadline: float) -> list[str]:
        while b"\n" not in self._reports:
            if self._cancel.is_set():
                raise CancelledError
            if time.monotonic() > deadline:
                raise TimeoutError
            if select.select([self._channel], [], [], _POLL_SECONDS)[0]:
                if not (data := self._channel.recv(1 << 16)):
                    raise EOFError("the process was killed")
                self._reports += data
        report, _, self._reports = self._reports.partition(b"\n")
        return report.decode().split(" ")
