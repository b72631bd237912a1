"""The part of a host that runs commands: it starts them, and delivers the events of the native tracer.

Output stays in the native module until the log is read, which may happen at any time and must not change the run. So
:meth:`HostMachine.drain` only writes to the log, and queues all other effects for the host's next turn.
"""

from __future__ import annotations

import itertools
import os
import re
from collections import deque
from typing import TYPE_CHECKING

from .... import _core
from ...._usercode.tracebacks import clipped
from ....errors import LiveError, NotSimulated
from ....errors._warn import Notice
from ..clock import EPOCH_NS, NEVER
from ..files.disk import refusal_of_change
from ..scheduler.current import outside_hosts
from ..scheduler.output import LAST_LINES
from ..scheduler.resolver import dotted
from ..scheduler.variations.kernel import plain_kernel
from ..scheduler.waits import Wait
from .advice import loopback_warning, with_advice
from .mounts import Mounts
from .system_files import host_table, identity_files

if TYPE_CHECKING:
    from ..host import Host
    from ..scheduler.incarnation import Incarnation
    from .running import RunningCommand

__all__ = ["HostMachine"]

CPU_FACTOR = 6
"""A process may use this many times ``handler_time_limit`` in a simulated second. A JVM needs that much to start."""


class HostMachine:
    """The commands of a host across its restarts. It is created with the first one, outside of hosts."""

    def __init__(self, host: Host) -> None:
        self._host, disk, limit = host, host.disk, host.site.time_limit
        self.mounts = Mounts(disk)
        limit_ns = NEVER if limit is None else min(round(limit * CPU_FACTOR * 1e9), NEVER)
        self.native = _core.Machine(host.name, host.ip, disk.root, disk.native, EPOCH_NS, limit_ns)
        host.output.drain = self.drain
        self.program: RunningCommand | None = None  # that of the running incarnation
        self.uncontrolled: dict[str, None] = {}  # the actions of all incarnations that may not repeat
        self._unsimulated: dict[str, None] = {}  # the failed calls of the running incarnation
        self._jobs: dict[int, RunningCommand] = {}  # also those that have exited, whose children may still print
        self._job_numbers = itertools.count(1)
        self._pending: deque[tuple[int, int, str, bytes]] = deque()  # drained events that need a turn
        self.list_hosts()

    def list_hosts(self) -> None:
        """Write ``/etc/hosts``. The host itself comes first, since others may share its address."""
        hosts = dict.fromkeys([self._host, *self._host.site.hosts.values()])
        self.mounts.write({"/etc/hosts": host_table((host.name, dotted(host.ip)) for host in hosts)})

    def spawn(self, incarnation: Incarnation, job: RunningCommand) -> int:
        """Start a command after this turn, and return its number."""
        number, seed, command = next(self._job_numbers), incarnation.entropy.getrandbits(64), job.command
        with outside_hosts():
            if not self._jobs:
                self.mounts.write(identity_files(self._host.name, seed))
            self.mounts.keep_visible(command.real_paths)
        self.native.set_mounts(sorted(self.mounts.table.items()))
        self._jobs[number] = job
        kernel, folder = plain_kernel(incarnation), self._host.disk.path
        self.native.spawn(kernel, number, [*command.resolved], folder, [*command.environment], seed, job.is_interactive)
        return number

    def drain(self, until_ns: int) -> None:
        """Move the output up to a time of the cluster to the log."""
        output = self._host.output
        for event in self.native.take_events(until_ns):
            time_ns, number, kind, data = event
            if kind == "stderr" or (kind == "stdout" and not self._jobs[number].is_interactive):
                output.append(time_ns, self._jobs[number].decode(kind, data), number)
                continue
            text = "" if kind == "stdout" else data.decode(errors="replace")
            if kind == "uncontrolled":
                self.uncontrolled[text] = None
            elif kind in ("refusal", "absence"):
                text = with_advice(text)
                self._unsimulated[text] = None
            else:
                self._pending.append(event)
            if kind == "refusal":
                self._notify(time_ns, f"a command {text}", list(self._jobs.values()))
            elif kind == "not started":
                self._notify(time_ns, f"the command could not be started: {text}", [self._jobs[number]])
            elif kind == "exit":
                output.append(time_ns, self._jobs[number].end_output(), number)

    def _notify(self, time_ns: int, text: str, jobs: list[RunningCommand]) -> None:
        self._host.output.append(time_ns, line := f"distlab: {text}\n", 0)
        for job in jobs:
            job.capture("stderr", line)

    def on_events(self, incarnation: Incarnation) -> None:
        """Handle the events that are due, in a turn of the host."""
        self.drain(now_ns := incarnation.kernel.true_time(incarnation.now_ns))
        while self._pending and self._pending[0][0] <= now_ns:
            _, number, kind, data = self._pending.popleft()
            if kind == "failure":
                incarnation.fail(self._tracer_failure(data.decode(errors="replace")))
            elif kind == "real file":
                incarnation.fail(self._refusal_of_change(data.decode(errors="replace")))
            elif kind == "loopback":
                self._warn_of_addresses(incarnation, data.decode(errors="replace"))
            else:
                self._jobs[number].on_event(kind, data)

    def _tracer_failure(self, text: str) -> LiveError:
        advice = ". If it only needs longer, pass a larger handler_time_limit to Hosts" if "CPU" in text else ""
        return self.error(f"a command on host {self._host.name!r} {text}{advice}")

    def _warn_of_addresses(self, incarnation: Incarnation, line: str) -> None:
        site = self._host.site
        addresses = {name: dotted(host.ip) for name, host in site.hosts.items()}
        if message := loopback_warning(line, self._host.name, addresses):
            incarnation.warn_user(Notice(RuntimeWarning, "loopback address", message))

    def _refusal_of_change(self, path: str) -> NotSimulated:
        what, advice = refusal_of_change(path)
        arguments = [pair for job in self._jobs.values() for pair in job.command.resolved_arguments()]
        with outside_hosts():
            words = [word for word, resolved in arguments if os.path.realpath(resolved) == path]
        if words:
            advice = (
                f"The argument {words[0]!r} names that file, since it exists relative to your working directory. "
                "Move it away, or give each host a copy with files= of dl.Hosts"
            )
        return NotSimulated(what, self._host.name, advice)

    def error(self, summary: str) -> LiveError:
        """Return an error with the calls that were not simulated, and the end of the log."""
        lines = [summary, *(f"Before that, a command {text}" for text in self._unsimulated)]
        if last := list(self._host.output.lines)[-LAST_LINES:]:
            lines += ["The end of its log:", *(f"  {clipped(line.text)}" for line in last)]
        return LiveError("\n".join(lines))

    def waits(self) -> list[Wait]:
        """Return the threads of all commands. Their reasons lack addresses and deadlines, so that they can be equal."""
        waits = []
        for name, activity, lock_function, addresses in self.native.threads():
            reason = f"waits in {lock_function}" if lock_function else re.sub(r" \(futex .*| until .*", "", activity)
            waits.append(Wait("command thread", name, (), reason=reason, addresses=tuple(addresses)))
        return waits

    def crash(self, time_ns: int) -> None:
        """Kill all processes, and drop the events that they produced ahead of the time of the crash."""
        self.native.stop()
        self.drain(time_ns)
        self.native.take_events(NEVER)
        self.program, self._jobs, self._unsimulated = None, {}, {}
        self._pending.clear()

    def close(self) -> None:
        """Kill all processes, and release their files. The output can still be drained."""
        self.native.stop()
        self.native.forget_files()
        for job in self._jobs.values():
            job.release()
