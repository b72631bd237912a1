"""Runs a command line as ``__main__`` on a host, from the start of its process to the exit."""

from __future__ import annotations

import builtins
import io
import os
import runpy
import sys
from collections.abc import Callable
from subprocess import CompletedProcess
from types import ModuleType
from typing import TYPE_CHECKING, Any

from ..interpreter import WINDOWS
from ..scheduler.current import Killed, outside_hosts, running
from ..scheduler.process import between_turns
from ..scheduler.threads import HostThread, wait_until
from .command_line import CommandLine
from .project_modules import ProjectLoader, ProjectModules
from .script_process import ScriptProcess

if TYPE_CHECKING:
    from ..launching import Done
    from ..scheduler.incarnation import Incarnation

__all__ = ["Script"]


class Script:
    """One run of a command line. Until it exits, its process state is that of the whole incarnation."""

    def __init__(self, incarnation: Incarnation, command: CommandLine, done: Done, *, is_job: bool) -> None:
        """Start the program. ``done`` gets its exception, which unless it is a job includes a failing exit."""
        self._incarnation, self._command, self._is_job = incarnation, command, is_job
        self._outer = incarnation.process, incarnation.modules
        self._outer_descriptors = set(incarnation.descriptors)
        host = incarnation.host
        self._first_handle = host.disk.handles.next_serial()

        def create() -> None:
            host.site.prepare_for_scripts()
            incarnation.modules = modules = ProjectModules(host.site.private, command, host.disk)
            incarnation.process = self._process = ScriptProcess(command, host.disk, modules, is_job, self._exit_at_once)

        self._replace_process(create)
        self._done, self._main = done, HostThread(incarnation, self._run)

    def _replace_process(self, replace: Callable[[], None]) -> None:
        with outside_hosts(), between_turns():
            self._incarnation.process.leave()
            replace()
            self._incarnation.process.enter()

    def _run(self) -> None:
        status = 0
        try:
            self._run_main()
        except Killed:
            raise
        except SystemExit as error:
            status = error.code if isinstance(error.code, int) else int(error.code is not None)
            if not isinstance(error.code, int | None):
                print(error.code, file=sys.stderr)
        except BaseException as error:
            if isinstance(error, FileNotFoundError):
                error.add_note("A host's disk starts with the files= and volumes= of dl.Hosts.")
            if isinstance(error, ConnectionRefusedError) and not self._incarnation.host.site.shares_address:
                error.add_note('Each host has its own localhost, unless dl.Hosts has addresses="localhost".')
            self._exit(1, error)
            return
        if self._is_job or not status:
            self._join_threads()
        self._exit(status)

    def _run_main(self) -> None:
        command, disk = self._command, self._incarnation.host.disk
        main: Any = ModuleType("__main__")
        main.__builtins__, self._incarnation.modules.loaded["__main__"] = builtins, main
        if command.stdin is not None:
            with open(command.stdin, "rb") as file:
                sys.stdin = io.TextIOWrapper(io.BytesIO(file.read()), encoding="utf-8")
        if command.kind == "-m":
            runpy._run_module_as_main(command.target)  # type: ignore[attr-defined]
        elif command.kind == "-c":
            exec(compile(command.target, "<string>", "exec", dont_inherit=True), vars(main))
        else:
            main.__file__ = os.path.abspath(command.target)
            main.__loader__ = ProjectLoader("__main__", main.__file__, disk)
            exec(main.__loader__.get_code("__main__"), vars(main))

    def _other_threads(self) -> list[HostThread]:
        own = (thread for thread in self._incarnation.threads if thread.main is self._main)
        return [thread for thread in own if thread is not running.thread]

    def _join_threads(self) -> None:
        """Wait for the threads that are no daemons, as the interpreter does before it exits."""
        while threads := [it for it in self._other_threads() if it.public is not None and not it.public.daemon]:
            for thread in threads:
                _shut_down_executor(thread.public)
            wait_until(lambda: threads[0].finished, [threads[0].joiners], None, "joining a thread")

    def _exit(self, status: int, error: BaseException | None = None) -> None:
        """Stop the other threads, close the sockets, and report the outcome."""
        if (incarnation := self._incarnation).ended:
            return
        for thread in self._other_threads():
            thread.freeze()
        for descriptor, socket in list(incarnation.descriptors.items()):
            if descriptor not in self._outer_descriptors and socket.handle in incarnation.sockets:
                socket.close(descriptor)
        if WINDOWS:  # the next script could not replace or delete the files that this one has left open
            with outside_hosts():
                incarnation.host.disk.handles.cut_off(self._first_handle)
        self._outer[0].remains.append((incarnation.process, incarnation.modules))  # no finalizer runs after an exit

        def restore() -> None:
            incarnation.process, incarnation.modules = self._outer
            if incarnation.working_directory.path is None:  # the stopped threads must not unwind in the caller's
                incarnation.working_directory.path = incarnation.host.disk.path

        incarnation.at(incarnation.now_ns, lambda: self._replace_process(restore))
        if error is None and status and not self._is_job:
            error = SystemExit(status)
        stdout, stderr = "".join(self._process.stdout), "".join(self._process.stderr)
        self._done(CompletedProcess(self._command.text, status, stdout, stderr), error)

    def _exit_at_once(self, status: int) -> None:
        self._exit(status)
        wait_until(bool, [], None, "os._exit")


def _shut_down_executor(thread: Any) -> None:
    """Let the idle workers of a ``ThreadPoolExecutor`` end, if a thread is one of them."""
    is_worker = getattr(getattr(thread, "_target", None), "__module__", None) == "concurrent.futures.thread"
    if is_worker and (executor := thread._args[0]()) is not None:
        executor.shutdown(wait=False)
