"""The log of a host, and the standard output and error through which its programs write to it."""

from __future__ import annotations

import io
import os
import sys
import traceback
from collections import deque
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from .current import outside_hosts, running

if TYPE_CHECKING:
    from .incarnation import Incarnation

__all__ = ["CALLER", "LAST_LINES", "STDERR", "STDOUT", "CapturedStream", "EchoedStream", "Line", "Output"]

MAX_LINES, MAX_LINE_LENGTH = 100_000, 2_000
"""The number of last lines that a host keeps, and the length at which a line is broken."""

MAX_COMMAND_LINE_LENGTH = 1_000_000
"""The length at which a line of a command is broken. Servers print long lines of JSON."""

MAX_CHARACTERS = MAX_LINES * MAX_LINE_LENGTH
"""The total length of the lines that a host keeps."""

LAST_LINES = 10
"""The number of lines of output in the error for a program that has exited."""

CALLER: list[tuple[Any, ...] | None] = [None]
"""During a turn, a tuple that starts with the caller's standard output and error."""

_OWN_FILES = (os.path.dirname(os.path.dirname(__file__)) + os.sep, "<frozen runpy>", "<frozen importlib")


class Line(NamedTuple):
    """A line without its newline, and the cluster's time at which it began."""

    time_ns: int
    text: str


class _LineOfCommand(Line):
    __slots__ = ()


class Output:
    """The standard output and error of all incarnations of a host, and their unhandled exceptions."""

    def __init__(self) -> None:
        self.lines: deque[Line] = deque()  # without the output of commands that is not drained yet
        self.drain: Callable[[int], None] | None = None  # appends the output of commands up to a time
        self.writes = 0
        self._dropped = 0  # the number of lines that no longer fit
        self._is_open = False  # whether the last line has no newline yet
        self._job: int | None = None  # the command that wrote the last line
        self._characters = 0

    def write(self, incarnation: Incarnation, text: str) -> None:
        """Append text that a program writes now."""
        if incarnation.ended or incarnation.readings < 0 or not text:  # reading a status must not change the log
            return
        self.writes += 1
        now_ns = incarnation.kernel.true_time(incarnation.now_ns)
        if self.drain is not None:
            self.drain(now_ns)
        self.append(now_ns, text, None)

    def append(self, now_ns: int, text: str, job: int | None) -> None:
        """Append the text of a command with this number, or with None that of Python code."""
        if not text:
            return
        if job != self._job:
            self._job, self._is_open = job, False
        lines = self.lines
        kind, length = (Line, MAX_LINE_LENGTH) if job is None else (_LineOfCommand, MAX_COMMAND_LINE_LENGTH)
        for part in text.removesuffix("\n").split("\n"):
            time_ns, start = lines.pop() if self._is_open else (now_ns, "")
            self._characters += len(part)
            self._is_open, line = False, start + part
            for offset in range(0, len(line) or 1, length):
                lines.append(tuple.__new__(kind, (time_ns, line[offset : offset + length])))  # skips a call in Python
            while len(lines) > MAX_LINES or self._characters > MAX_CHARACTERS:
                self._characters -= len(lines.popleft().text)
                self._dropped += 1
        self._is_open = not text.endswith("\n")

    def write_exception(self, incarnation: Incarnation, error: BaseException) -> None:
        """Append a traceback, without the simulator's own frames."""
        with outside_hosts():
            summary = traceback.TracebackException.from_exception(error, lookup_lines=False)
            summary.stack[:] = [frame for frame in summary.stack if not frame.filename.startswith(_OWN_FILES)]
            text = "".join(summary.format())
        self._is_open &= self._job is not None  # the rest of a command's line may not be drained yet
        self.write(incarnation, text)

    def undo_after(self, time_ns: int) -> None:
        """Remove the lines that a crashed program wrote while its clock ran ahead of the time of the crash."""
        self._is_open = False
        while self.lines and self.lines[-1].time_ns > time_ns:
            self._characters -= len(self.lines.pop().text)

    def until(self, time_ns: int) -> list[Line]:
        """Return the lines up to a time that the cluster has reached."""
        if self.drain is not None:
            self.drain(time_ns)
        return [line for line in self.lines if line.time_ns <= time_ns]

    def of_commands(self, until_ns: int) -> list[Line]:
        """Return the lines that commands have written up to a time."""
        return [line for line in self.until(until_ns) if isinstance(line, _LineOfCommand)]

    def text(self, until_ns: int, times: bool) -> str:
        """Return the lines up to a time, with or without their times in seconds."""
        lines = self.until(until_ns)
        head = f"[{self._dropped:,} earlier lines were dropped]\n" if self._dropped else ""
        return head + "".join(f"[{time / 1e9:.6f}] {text}\n" if times else f"{text}\n" for time, text in lines)


class EchoedStream:
    """A stream of programs that are functions. It writes to the running host's log, and to the caller's stream."""

    def __init__(self, name: str) -> None:
        self._name = name

    def outer(self) -> Any:
        """Return the stream of the caller."""
        stream = getattr(sys, self._name) if (outer := CALLER[0]) is None else outer[self._name == "stderr"]
        return getattr(sys, f"__{self._name}__") if stream is self else stream

    def write(self, text: str) -> int:
        """Write text."""
        if not isinstance(text, str):
            raise TypeError(f"write() argument must be str, not {type(text).__name__}")
        if (incarnation := running.incarnation) is not None:
            if incarnation.ended and not running.collecting:
                return len(text)
            incarnation.host.output.write(incarnation, text)
        if (target := self.outer()) is not None:
            with outside_hosts():  # a notebook's stream uses real threads, locks and sockets
                target.write(text)
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        """Write several texts."""
        for line in lines:
            self.write(line)

    def flush(self) -> None:
        """Flush the caller's stream."""
        if (target := self.outer()) is not None:
            with outside_hosts():
                target.flush()

    def __getattr__(self, name: str) -> Any:
        return getattr(self.outer(), name)


STDOUT, STDERR = EchoedStream("stdout"), EchoedStream("stderr")


class CapturedStream(io.BufferedIOBase):
    """The binary stream of a script. A shared module may keep it, so it writes to the log of the running host."""

    def __init__(self, echoed: EchoedStream, copy: list[str] | None) -> None:
        self._echoed, self._copy = echoed, copy
        self.name = f"<{echoed._name}>"

    def writable(self) -> bool:
        """Return True."""
        return True

    def write(self, data: Any) -> int:
        """Write bytes."""
        data = memoryview(data).tobytes()
        text = data.decode(errors="replace").replace(os.linesep, "\n")
        if (incarnation := running.incarnation) is None:
            self._echoed.write(text)
        else:
            incarnation.host.output.write(incarnation, text)
            if self._copy is not None:
                self._copy.append(text)
        return len(data)

    def close(self) -> None:
        """Stay open, since programs wrap this stream again and drop the first wrapper."""
