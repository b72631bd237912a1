"""The state of a program that is a command line. It also has its own imports, loggers, warnings and input."""

from __future__ import annotations

import builtins
import io
import logging
import os
import sys
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, cast
from weakref import WeakValueDictionary

from ..files.disk import HostDisk
from ..scheduler.current import current_incarnation
from ..scheduler.output import STDERR, STDOUT, CapturedStream
from ..scheduler.process import Process
from .command_line import CommandLine
from .project_modules import ProjectModules

__all__ = ["ScriptProcess", "write_input"]

_IGNORED = (DeprecationWarning, PendingDeprecationWarning, ImportWarning, ResourceWarning)


class ScriptProcess(Process):
    """The state of a new interpreter. Create it outside of hosts, and while the caller's state is in place."""

    tick_ns = 250  # the precision of time.time(); programs divide by differences, and wait for `time() > deadline`

    def __init__(
        self,
        command: CommandLine,
        disk: HostDisk,
        modules: ProjectModules,
        keeps_output: bool,
        exit_at_once: Callable[[int], None],
    ) -> None:
        super().__init__(disk.path)
        self.keyboard, self.reads_file = _Keyboard(), command.stdin is not None
        self.stdout: list[str] = []
        self.stderr: list[str] = []
        self.exit_at_once = exit_at_once  # takes the place of os._exit
        self.loggers, self.default_timeout = {}, (None,)
        environ: Any = os.environ
        variables = {"PWD": disk.path, **command.environment}
        self.environment = environ._data | {environ.encodekey(k): environ.encodevalue(v) for k, v in variables.items()}
        self._own = (
            _as_text(CapturedStream(STDOUT, self.stdout if keeps_output else None)),
            _as_text(CapturedStream(STDERR, self.stderr if keeps_output else None)),
            [command.target if command.kind == "script" else command.kind, *command.arguments],
        )
        finders = {path: finder for path, finder in sys.path_importer_cache.items() if modules.is_shared_folder(path)}
        self._globals: list[list[Any]] = [  # a namespace, a name, and the value that is not in place
            [vars(sys), "path", list(modules.initial_path)],
            [vars(sys), "path_hooks", [modules.finder_for, *sys.path_hooks]],
            [vars(sys), "path_importer_cache", finders],
            [vars(sys), "stdin", _as_text(self.keyboard)],  # a buffer would hold a real lock while a thread waits
            [vars(sys), "excepthook", sys.__excepthook__],
            [vars(builtins), "input", _input],  # notebooks and pytest have their own versions of these
            [vars(builtins), "exit", sys.exit],
            [vars(builtins), "quit", sys.exit],
            [vars(warnings), "filters", [("ignore", None, category, None, 0) for category in _IGNORED]],
            [vars(warnings), "showwarning", _show_warning],
            [vars(logging), "_handlers", WeakValueDictionary()],  # logging.config closes all handlers in these
            [vars(logging), "_handlerList", []],
        ]
        self._swapped = 0  # the number of globals that are in place

    def enter(self) -> None:
        """Put this state in place of the caller's."""
        super().enter()
        self._swap_in()

    def leave(self) -> None:
        """Restore the caller's state."""
        try:
            self._swap_out()
        finally:
            super().leave()

    def _swap_in(self) -> None:
        for entry in self._globals:
            namespace, name, own = entry
            entry[2], namespace[name] = namespace.get(name, own), own
            self._swapped += 1

    def _swap_out(self) -> None:
        while self._swapped:
            self._swapped -= 1
            namespace, name, outer = entry = self._globals[self._swapped]
            entry[2], namespace[name] = namespace[name], outer

    @contextmanager
    def suspended(self) -> Iterator[None]:
        """Let a block find modules and issue warnings as the caller does."""
        was_in_place = self._swapped
        try:
            self._swap_out()
            with super().suspended():
                yield
        finally:
            if was_in_place:
                self._swap_in()

    def release(self) -> None:
        """Drop the references to objects of the program, whose incarnation has ended."""
        super().release()
        self.loggers, self._globals = {}, []


def _show_warning(message: Any, category: type[Warning], filename: str, line_number: int, *_: Any) -> None:
    sys.stderr.write(warnings.formatwarning(message, category, filename, line_number))


def _as_text(stream: Any) -> io.TextIOWrapper:
    return io.TextIOWrapper(stream, encoding="utf-8", errors="backslashreplace", write_through=True)


class _Keyboard(io.RawIOBase):
    """A standard input that never ends: a simulated pipe."""

    name = "<stdin>"
    _pipe: tuple[int, int] | None = None

    def pipe(self) -> tuple[int, int]:
        self._pipe = self._pipe or os.pipe()
        return self._pipe

    def readable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self.pipe()[0]

    def readinto(self, buffer: Any) -> int:
        data = os.read(self.fileno(), 1)  # as on a terminal, the next line stays in the pipe, where select sees it
        buffer[: len(data)] = data
        return len(data)


def write_input(line: str) -> None:
    """Write a line to the standard input of the running host's script."""
    keyboard, data = cast(ScriptProcess, current_incarnation().process).keyboard, f"{line}\n".encode(errors="replace")
    while data:
        data = data[os.write(keyboard.pipe()[1], data) :]


def _input(prompt: object = "", /) -> str:
    """Do what the built-in ``input`` does without a terminal."""
    if prompt != "":
        sys.stdout.write(str(prompt))
    if not (line := sys.stdin.readline()):
        raise EOFError("EOF when reading a line")
    return str(line.removesuffix("\n"))
