"""A host across its restarts, and the state that the hosts of a cluster share."""

from __future__ import annotations

import itertools
import os
import random
from asyncio.events import _get_running_loop, _set_running_loop
from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from typing import Any

from ..._core import Addresses, Context, Kernel
from ...cluster.faults.crash_points import CRASH_DELAY_NS
from ...errors import ParameterTypeError, WarningScope
from .commands.machine import HostMachine
from .files.crash_points import CrashPoints
from .files.disk import Crash, HostDisk
from .files.initial_files import InitialFiles
from .launching import Program, has_assertion, start_program
from .scheduler.current import outside_hosts, running
from .scheduler.finalizers import finalizers
from .scheduler.incarnation import Incarnation
from .scheduler.output import Output
from .scheduler.process import between_turns
from .scheduler.silence import muted
from .scheduler.unwinding import release_locals, unwind
from .scheduler.variations import stop_watching
from .scheduler.waits import Wait, waits_of
from .serving import Server

__all__ = ["Host", "Site"]

EXIT_WINDOW_NS, RESTART_DELAY_NS = 10_000_000_000, 1_000_000_000
"""The time within which an exit counts as the reaction to an error of the disk, and that until the restart."""


class Site(WarningScope):
    """The hosts of one cluster and their settings. It does not refer to the cluster, so that one can be dropped."""

    def __init__(
        self,
        client: Any,
        timeout: float,
        private: tuple[str, ...],
        time_limit: float | None,
        files: Mapping[str | None, InitialFiles] | None = None,
        addresses: int | Sequence[tuple[int, int]] = (),
        file_system: str = "linux",
        switch_in: tuple[str, ...] = (),
    ) -> None:
        self.client, self.timeout, self.private = client, timeout, private
        self.time_limit = time_limit  # real seconds for one turn of a host
        self.files = files or {None: InitialFiles()}  # by host; under None for the other hosts
        self.file_system = file_system
        self.switch_in = switch_in
        self.unswitched_packages: set[str] = set()  # the installed ones that have run in one of several threads
        self.volumes = self.files[None].volumes
        self.addresses = Addresses.shared(addresses) if isinstance(addresses, int) else Addresses.chosen([*addresses])
        self.shares_address = isinstance(addresses, int)
        self.hosts: dict[str, Host] = {}
        self.crash_points = CrashPoints(self.hosts)
        self.errors: list[tuple[str, BaseException]] = []
        self.jobs: dict[int, Callable[[Incarnation], object]] = {}  # functions of execute that have not started yet
        self.job_numbers = itertools.count()
        self.descriptor_numbers = itertools.count()
        self.variations: dict[str, str] = {}  # the seed of each variation that has begun
        self.has_generator_hooks = False  # whether the present run has set them for all its turns
        self.has_roles = False  # whether the status of any host has had a role
        self.spare_random = random.Random(0)  # for status functions, whose calls must not affect the run
        self._promotions = finalizers.promotions
        self.may_have_garbage = False  # whether a program has run since the last full collection
        finalizers.open_sites.add(self)

    def add(self, name: str, program: Program | None) -> Host:
        """Create a host. Hosts must join the cluster in this order, which determines their addresses."""
        host = self.hosts[name] = Host(self, name, self.addresses.of(len(self.hosts)), program)
        return host

    def machines(self) -> dict[str, HostMachine]:
        """Return the machines of the hosts that have run a command."""
        return {name: host.machine for name, host in self.hosts.items() if host.machine is not None}

    def files_of(self, host: str) -> InitialFiles:
        """Return the files with which the disk of a host starts."""
        return self.files.get(host, self.files[None])

    def has_assertions(self) -> bool:
        """Return whether some program checks a property of its own."""
        return any(has_assertion(host.program, host.disk.initial_files) for host in self.hosts.values())

    def prepare_for_scripts(self) -> None:
        """Called before a script starts, so that a subclass can install the patches that only scripts need."""

    def unhandled(self) -> list[tuple[str, BaseException]]:
        """Return the reported exceptions, and then those of tasks that no code has asked for, with their hosts."""
        loops = [
            (host.name, it)
            for host in self.hosts.values()
            for incarnation in host.incarnations
            for it in incarnation.loops
        ]
        return self.errors + [(name, it) for name, loop in loops for it in loop.tasks.unretrieved()]

    def close(self, *, collects: bool = True) -> None:
        """End all incarnations, and free their tasks, threads and files. ``collects`` also frees their cycles."""
        with between_turns(restores=True), outside_hosts():
            self.errors, hosts = self.unhandled(), list(self.hosts.values())
            try:
                for host in hosts:
                    host.end_incarnation()
                    if host.machine is not None:
                        host.machine.close()
                    host.disk.cut_off()
                processes = [incarnation.process for host in hosts for incarnation in host.incarnations]
                directories = [process.working_directory for process in processes if process.working_directory.path]
                with muted():
                    for host in hosts:
                        while host.incarnations:
                            unwind(host.incarnations.pop())
                with finalizers.in_stand_in(), next(iter(directories), nullcontext()):
                    self.jobs.clear()
                    while processes:
                        processes.pop().release()
                    for _, error in self.errors:
                        release_locals(error)
                    if collects:
                        finalizers.collect_remains(self._promotions)
                finalizers.open_sites.discard(self)
            finally:
                for host in hosts:
                    host.disk.close()
                stop_watching(self)


class Host:
    """A node that runs a program. The native module calls :meth:`boot`, and then the methods of the incarnation."""

    runs_programs = True  # tells the native module that this is a host

    def __init__(self, site: Site, name: str, ip: int, program: Program | None) -> None:
        self.site, self.name, self.ip, self.program = site, name, ip, program
        self.addresses = site.addresses  # for the native module
        self.serial = Addresses.chosen([]).of(len(site.hosts)) & 0xFFFF  # differs also where hosts share an address
        self.disk = HostDisk(site.files_of(name), site.file_system)
        self.output = Output()
        self.machine: HostMachine | None = None
        self.incarnations: list[Incarnation] = []  # crashed ones are kept, so that none of their code runs
        self.final_waits: list[Wait] = []  # those at the time when the cluster was closed

    def boot(self, cx: Context, kernel: Kernel, number: int) -> Incarnation:
        """Start a new incarnation, whose first turn starts the program."""
        incarnation = Incarnation(self, cx, kernel, number)
        self.incarnations.append(incarnation)
        incarnation.variations.begin(incarnation, self.site.variations)
        if (program := self.program) is not None:
            incarnation.at(0, lambda: start_program(incarnation, program))
        return incarnation

    def ensure_machine(self) -> HostMachine:
        """Return the part of the host that runs commands, which is created on first use."""
        if self.machine is None:
            with outside_hosts():
                self.machine = HostMachine(self)
        return self.machine

    def own_path(self, path: str) -> str | None:
        """Return the real path for one that a command names, or None if the host cannot have written that file."""
        if self.machine is not None:
            return self.machine.mounts.own_path(path)
        name = self.disk.initial_files.name_of(path)
        return os.path.join(self.disk.path, name) if self.disk.exists and not name.startswith(("/", "../")) else None

    def crash(self, cx: Context, kind: str, torn: bool, corrupt: bool, reached_ns: int | None, time_ns: int) -> None:
        """End the running incarnation, which had reached the time ``reached_ns``, or None if the host was down.

        ``time_ns`` is the time of the cluster.
        """
        self.end_incarnation()
        if reached_ns is not None:
            if self.machine is None:
                self.output.undo_after(self.incarnations[-1].kernel.true_time(reached_ns))
            else:
                self.machine.crash(time_ns)
                self.output.undo_after(time_ns)
        crash = Crash(kind, torn, corrupt, reached_ns, time_ns)
        _, surviving = cx.disk or ("fsync", 0)
        with outside_hosts():
            if self.machine is not None and kind != "kill":
                self.machine.mounts.clear(disk=kind == "wipe")
            self.disk.crash(crash, surviving, partial(self._tearing_seed, cx, time_ns))
            if self.machine is not None and kind == "wipe":
                self.machine.native.forget_files()
                self.machine.mounts.open_to_other_users()

    def restarts_after_disk_error(self, incarnation: Incarnation) -> bool:
        """Restart a failed program if its disk has just failed, and return whether it has. Stopping is then correct."""
        error_ns, now_ns = self.disk.native.last_error(), incarnation.kernel.true_time(incarnation.now_ns)
        if error_ns is None or now_ns > error_ns + EXIT_WINDOW_NS or incarnation.ended:
            return False
        self.output.append(
            now_ns, "distlab: the program has failed after an error of its disk, and restarts in 1 s\n", 0
        )
        incarnation.emit(lambda _: incarnation.kernel.restart(RESTART_DELAY_NS))
        return True

    def _tearing_seed(self, cx: Context, time_ns: int) -> int:
        """Return the seed of a torn crash. A crash point has its own, so that it tears alike in a shrunk run."""
        for fields, stopped_ns, _ in self.site.crash_points.reached[-2:]:
            if (fields["node"], stopped_ns + CRASH_DELAY_NS) == (self.name, time_ns) and "seed" in fields:
                return int(fields["seed"])
        return cx.choose(2**32 - 1)

    def on_crash_point(self, time_ns: int, place: tuple[str, str, int]) -> tuple[int, int | None, bool, bool, bool]:
        """Return the times of the crash and the restart, and ``lose_unsynced``, ``torn`` and ``corrupt``."""
        fields, _, downtime_ns = self.site.crash_points.on_stop(self.name, time_ns, *place)
        kind = fields.get("lose_unsynced", True), fields.get("torn", False), fields.get("corrupt", False)
        return time_ns + CRASH_DELAY_NS, None if downtime_ns is None else time_ns + downtime_ns, *kind

    def end_incarnation(self) -> None:
        """Mark the latest incarnation as ended, without running any of its code."""
        if self.incarnations:
            self.incarnations[-1].ended = True

    def serve(self, incarnation: Incarnation, op: int, request: Any) -> None:
        """Start serving a request."""
        if incarnation.client is None:
            incarnation.client = Server(incarnation, self.site.client, self.site.timeout)
        incarnation.client.serve(op, request)

    def on_message(self, incarnation: Incarnation, message: Any) -> None:
        """Start the job that the message ``("execute", number)`` names, or pass on a sync or events of commands."""
        if message[0] == "synced":
            self.disk.on_synced()
        elif message[0] == "commands":
            self.ensure_machine().on_events(incarnation)
        elif (start := self.site.jobs.pop(message[1], None)) is not None:  # the message may have been duplicated
            start(incarnation)

    def report(self, error: BaseException) -> None:
        """Record an exception that no code of the program has handled."""
        self.site.errors.append((self.name, error))

    def waits(self) -> list[Wait]:
        """Return the blocked threads and tasks and the timed-out requests of the latest incarnation."""
        if not self.incarnations:
            return self.final_waits
        incarnation = self.incarnations[-1]
        timeouts = () if incarnation.client is None else incarnation.client.timeouts.values()
        return [*waits_of(incarnation), *timeouts, *(() if self.machine is None else self.machine.waits())]

    def status(self) -> dict[str, Any]:
        """Return the status that the program reports. Reading it does not affect the run."""
        if not self.incarnations or (incarnation := self.incarnations[-1]).status is None:
            return {}
        outer, outer_loop, readings = running.incarnation, _get_running_loop(), incarnation.readings
        generators = incarnation.random, incarnation.entropy
        try:
            incarnation.process.enter()
            running.incarnation, incarnation.readings = incarnation, -(2**62)
            incarnation.random = incarnation.entropy = self.site.spare_random
            _set_running_loop(incarnation.loop)
            status = incarnation.status()
        finally:
            incarnation.threading.give_back()
            running.incarnation, incarnation.readings = outer, readings
            incarnation.process.leave()
            incarnation.random, incarnation.entropy = generators
            _set_running_loop(outer_loop)
        if not isinstance(status, Mapping):
            raise ParameterTypeError(f"status() of host {self.name!r}", status, "a dict")
        self.site.has_roles |= "role" in status
        return dict(status)
