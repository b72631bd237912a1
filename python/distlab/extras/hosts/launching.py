"""Starts functions on a host: its program, and the jobs of ``execute``."""

from __future__ import annotations

import contextvars
import dis
import inspect
import linecache
from collections.abc import Awaitable, Callable
from itertools import islice
from types import FunctionType
from typing import TYPE_CHECKING, Any

from ..._usercode.modules import is_library
from ..._usercode.tracebacks import add_node_note
from ..._usercode.walker import nested_code, walk
from ...errors import HandlerError
from .commands.running import Command, execute_command, start_command
from .files.initial_files import InitialFiles
from .python.command_line import CommandLine
from .python.scripts import Script
from .scheduler.current import Killed
from .scheduler.output import LAST_LINES
from .scheduler.threads import HostThread
from .scheduler.waits import Worker

if TYPE_CHECKING:
    from .scheduler.incarnation import Incarnation

__all__ = ["Done", "Job", "Program", "describe", "has_assertion", "launch", "start_program"]

MAX_OBJECTS = 10_000
"""The number of objects that a program refers to, among which an assertion is looked for."""

Program = Callable[..., Any] | CommandLine | Command

Done = Callable[[Any, BaseException | None], object]
"""Receives a function's result and None, or None and its exception."""


def launch(
    incarnation: Incarnation, function: Callable[..., Any], arguments: tuple[Any, ...], done: Done
) -> list[Worker]:
    """Start an ``async def`` on the host's loop, or a plain function in a thread. An awaitable result is awaited.

    The function has its own copy of the incarnation's context variables. Returns a list whose last item is
    the thread or task that runs it.
    """
    workers: list[Worker] = []

    async def on_loop(start: Callable[[], Awaitable[Any]]) -> None:
        try:
            result = await start()
        except (Killed, GeneratorExit, KeyboardInterrupt):
            raise
        except BaseException as error:
            done(None, error)
        else:
            done(result, None)

    def in_thread() -> None:
        try:
            result = function(*arguments)
        except Killed:
            raise
        except BaseException as error:
            done(None, error)
        else:
            if inspect.isawaitable(result):
                inherited = contextvars.copy_context()
                workers.append(incarnation.loop.create_task(on_loop(lambda: result), context=inherited))
            else:
                done(result, None)

    context = incarnation.context.copy()
    if inspect.iscoroutinefunction(function):
        workers.append(incarnation.loop.create_task(on_loop(lambda: function(*arguments)), context=context))
    else:
        workers.append(HostThread(incarnation, lambda: context.run(in_thread)))
    return workers


def start_program(incarnation: Incarnation, program: Program) -> None:
    """Start a host's program. If it raises an exception, so does the call that runs the cluster."""

    def done(result: Any, error: BaseException | None) -> None:
        if inspect.isgenerator(result) or inspect.isasyncgen(result):
            error = HandlerError(f"the program {describe(program)} returned a generator, which would never run")
        elif isinstance(error, SystemExit):
            exited, error = error, HandlerError(f"the program {describe(program)} exited with status {error.code!r}")
            error.__cause__ = exited
            if not exited.code:
                return
            log = incarnation.host.output.until(incarnation.kernel.true_time(incarnation.now_ns))
            if lines := [f"  {line.text}" for line in log[-LAST_LINES:]]:
                add_node_note(error, incarnation.host.name, "\n".join(["its last output:", *lines]))
        elif error is not None:
            incarnation.host.output.write_exception(incarnation, error)
        if error is not None and (
            isinstance(error, AssertionError) or not incarnation.host.restarts_after_disk_error(incarnation)
        ):
            incarnation.fail(error)

    if isinstance(program, CommandLine):
        Script(incarnation, program, done, is_job=False)
    elif isinstance(program, Command):
        start_command(incarnation, program)
    else:
        launch(incarnation, program, (), done)


class Job:
    """A call of ``execute``.

    Attributes
    ----------
    unfinished : list
        Not empty until the function has ended. The simulator tests it after every event, without running Python code.
    is_awaited : bool
        Whether ``execute`` is still waiting for the outcome.
    incarnation : Incarnation or None
        The incarnation in which the function was started.
    """

    def __init__(self, number: int, function: Program, arguments: tuple[Any, ...]) -> None:
        self.number, self._function, self._arguments = number, function, arguments
        self.unfinished, self.is_awaited = [None], True
        self.incarnation: Incarnation | None = None
        self.result: Any = None
        self.error: BaseException | None = None

    def start(self, incarnation: Incarnation) -> None:
        """Start the function. It ends for the caller when the simulator has reached the time of its end."""

        def end(result: Any, error: BaseException | None) -> None:
            if self.is_awaited:
                self.result, self.error = result, error
                self.unfinished.clear()
            elif error is not None:
                incarnation.report(error)

        def done(result: Any, error: BaseException | None) -> None:
            incarnation.emit(lambda _: end(result, error))

        self.incarnation = incarnation
        if isinstance(self._function, CommandLine):
            Script(incarnation, self._function, done, is_job=True)
        elif isinstance(self._function, Command):
            execute_command(incarnation, self._function, done)
        else:
            launch(incarnation, self._function, self._arguments, done)


def has_assertion(program: Program | None, files: InitialFiles) -> bool:
    """Return whether a script, the words of a command, or the user's functions that a program names have an assert."""
    if isinstance(program, Command):
        return "assert" in " ".join(program.resolved)
    if isinstance(program, CommandLine):
        own = files.contents.get(files.name_of(program.target)) or b""
        return b"assert" in own or "assert" in "".join(linecache.getlines(program.target) or program.target)
    values = (reached.value for reached in islice(walk([program]), MAX_OBJECTS))
    functions = (value for value in values if type(value) is FunctionType and not is_library(value))
    codes = (code for function in functions for code in nested_code(function.__code__))
    # pytest rewrites an assert to a raise, and Python 3.14 has no instruction of its own for it.
    return any(
        step.opname == "LOAD_ASSERTION_ERROR" or "AssertionError" in step.argrepr
        for code in codes
        for step in dis.get_instructions(code)
    )


def describe(function: Any) -> str:
    """Return the name of a function, for a message."""
    return str(getattr(function, "__qualname__", None) or repr(function))
