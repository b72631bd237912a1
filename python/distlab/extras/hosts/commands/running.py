"""Runs a command on a host: as its program, as a job of ``execute``, or in a dialogue with Python."""

from __future__ import annotations

import signal
from collections.abc import Callable
from contextlib import suppress
from encodings.utf_8 import IncrementalDecoder
from subprocess import CompletedProcess
from typing import TYPE_CHECKING

from ....errors import LiveError
from ..scheduler.current import current_incarnation
from .command_lookup import Command, Words, checked_command, is_command

if TYPE_CHECKING:
    from ..launching import Done
    from ..scheduler.incarnation import Incarnation

__all__ = [
    "Command",
    "RunningCommand",
    "Words",
    "checked_command",
    "execute_command",
    "is_command",
    "start_command",
    "type_line",
]

MAX_START_DELAY_NS = 20_000_000
"""Servers seed their timeouts from the clock, so those that started at the same instant would keep splitting votes."""

_NOT_STARTED = 127  # the status, as in a shell
_STREAMS = ("stdout", "stderr")


class RunningCommand:
    """One run of a command. It is created and controlled in turns of its host, where its callbacks run too.

    Parameters
    ----------
    incarnation : Incarnation
        The incarnation with which all its processes end.
    command : Command
        The program and its arguments.
    on_exit : callable
        Receives the status of the first process, or the negative number of the signal that killed it.
    on_stdout : callable, optional
        Receives the standard output, which then does not go to the host's log.
    delay_ns : int
        The time until it starts.
    """

    def __init__(
        self,
        incarnation: Incarnation,
        command: Command,
        on_exit: Callable[[int], object],
        on_stdout: Callable[[bytes], object] | None = None,
        delay_ns: int = 0,
    ) -> None:
        self.command, self.is_interactive = command, on_stdout is not None
        self.captured: dict[str, list[str]] | None = None  # if set, it gets the text of each stream until the exit
        self._on_exit: Callable[[int], object] | None = on_exit
        self._on_stdout = on_stdout
        self._host_name, self._machine = incarnation.host.name, incarnation.host.ensure_machine()
        self._decoders = {stream: IncrementalDecoder("replace") for stream in _STREAMS}
        self._number: int | None = None
        self._early: list[Callable[[int], object]] = []  # the calls before the start
        if delay_ns:
            incarnation.at(incarnation.now_ns + delay_ns, lambda: self._start(incarnation))
        else:
            self._start(incarnation)

    @property
    def has_exited(self) -> bool:
        """Whether the first process has ended."""
        return self._on_exit is None

    def write(self, data: bytes | None) -> None:
        """Append to the standard input, or end it with None."""
        self._once_started(lambda number: self._machine.native.write_input(number, data))

    def kill(self) -> None:
        """Kill the command's process group."""
        self._once_started(self._machine.native.kill)

    def failure(self, status: int) -> LiveError:
        """Return the error for an exit, with the end of the host's log."""
        ending = f"exited with status {status}" if status >= 0 else f"was killed by signal {-status}"
        with suppress(ValueError):
            ending += f" ({signal.Signals(-status).name})"
        return self._machine.error(f"the command {self.command!r} on host {self._host_name!r} {ending}")

    def _start(self, incarnation: Incarnation) -> None:
        self._number = self._machine.spawn(incarnation, self)
        while self._early:
            self._early.pop(0)(self._number)

    def _once_started(self, call: Callable[[int], object]) -> None:
        if self._number is None:
            self._early.append(call)
        else:
            call(self._number)

    # -- inputs from the machine ----------------------------------------------------------------------

    def decode(self, stream: str, data: bytes, *, final: bool = False) -> str:
        """Capture and return the text of output, whose last character may be incomplete."""
        self.capture(stream, text := self._decoders[stream].decode(data, final))
        return text

    def capture(self, stream: str, text: str) -> None:
        """Keep text for the result of ``execute``."""
        if self.captured is not None:
            self.captured[stream].append(text)

    def end_output(self) -> str:
        """Stop capturing, and return the text for incomplete characters."""
        rest = "".join(self.decode(stream, b"", final=True) for stream in _STREAMS)
        self.captured = None
        return rest

    def on_event(self, kind: str, data: bytes) -> None:
        """Pass on standard output, an exit, or a failed start."""
        if kind == "stdout":
            if self._on_stdout is not None:
                self._on_stdout(data)
        elif (on_exit := self._on_exit) is not None:
            self._on_exit = None
            on_exit(int(data) if kind == "exit" else _NOT_STARTED)

    def release(self) -> None:
        """Drop the callbacks, which refer to the incarnation."""
        self._on_exit = self._on_stdout = None


def start_command(incarnation: Incarnation, command: Command) -> None:
    """Start a host's program. If it fails, the call that runs the cluster raises an error."""

    def on_exit(status: int) -> None:
        if status and not incarnation.host.restarts_after_disk_error(incarnation):
            incarnation.fail(program.failure(status))

    delay_ns = incarnation.entropy.randrange(1, MAX_START_DELAY_NS)
    program = incarnation.host.ensure_machine().program = RunningCommand(incarnation, command, on_exit, None, delay_ns)


def execute_command(incarnation: Incarnation, command: Command, done: Done) -> None:
    """Start a command with an empty input. ``done`` gets its ``CompletedProcess``."""
    captured: dict[str, list[str]] = {stream: [] for stream in _STREAMS}

    def on_exit(status: int) -> None:
        done(CompletedProcess([*command.words], status, *("".join(captured[stream]) for stream in _STREAMS)), None)

    job = RunningCommand(incarnation, command, on_exit)
    job.captured = captured
    job.write(None)


async def type_line(line: str) -> None:
    """Append a line to the standard input of the running host's program."""
    if (program := current_incarnation().host.ensure_machine().program) is not None:
        program.write(f"{line}\n".encode(errors="replace"))
