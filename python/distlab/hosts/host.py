"""A host across its restarts, and the state that the hosts of a cluster share."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from typing import Any

from .._core import Context, Kernel
from .current import running
from .disk import HostDisk
from .launching import launch, serve
from .life import Life
from .unwinding import unwind

__all__ = ["Host", "Site"]


class Site:
    """The hosts of one cluster and their settings. It does not refer to the cluster, so that one can be dropped."""

    def __init__(self, client: Any, timeout: float, private: tuple[str, ...]) -> None:
        self.client, self.timeout, self.private = client, timeout, private
        self.time_limit: float | None = None  # real seconds for one turn of a host
        self.hosts: dict[str, Host] = {}
        self.errors: list[tuple[str, BaseException]] = []
        self.jobs: dict[int, Callable[[Life], object]] = {}  # functions of execute that have not started yet
        self.job_numbers = itertools.count()

    def add(self, name: str, program: Callable[[], Any] | None) -> Host:
        """Create a host. Hosts must join the cluster in this order, which determines their addresses."""
        host = self.hosts[name] = Host(self, name, Kernel.address_of(len(self.hosts)), program)
        return host

    def close(self) -> None:
        """End all lives, and free their tasks, threads and files."""
        for host in self.hosts.values():
            while host.lives:
                unwind(host.lives.pop())
            host.disk.close()


class Host:
    """A node that runs a program. The native module calls :meth:`boot`, and then the methods of the life."""

    runs_programs = True  # tells the native module that this is a host

    def __init__(self, site: Site, name: str, ip: int, program: Callable[[], Any] | None) -> None:
        self.site, self.name, self.ip, self.program = site, name, ip, program
        self.disk = HostDisk()
        self.lives: list[Life] = []  # crashed ones are kept, so that none of their code runs

    def boot(self, cx: Context, kernel: Kernel, number: int) -> Life:
        """Start a new life, whose first turn starts the program."""
        if self.lives:
            self.lives[-1].ended = True
        life = Life(self, cx, kernel, number)
        self.lives.append(life)

        def done(_: Any, error: BaseException | None) -> None:
            if isinstance(error, SystemExit):
                error = RuntimeError(f"the program exited with status {error.code!r}") if error.code else None
            if error is not None:
                life.fail(error)

        if (program := self.program) is not None:
            life.at(0, lambda: launch(life, program, (), done))
        return life

    def crash(self, cx: Context, kind: str, torn: bool, corrupt: bool, reached_ns: int | None) -> None:
        """End the running life, which had reached the time ``reached_ns``, or None if the host was down."""
        if self.lives:
            self.lives[-1].ended = True

    def serve(self, life: Life, op: int, request: Any) -> None:
        """Start serving a request."""
        serve(life, op, request)

    def on_message(self, life: Life, message: Any) -> None:
        """Start the job that the message ``("execute", number)`` names."""
        self.site.jobs.pop(message[1])(life)

    def report(self, error: BaseException) -> None:
        """Record an exception that no code of the program has handled."""
        self.site.errors.append((self.name, error))

    def status(self) -> dict[str, Any]:
        """Return the status that the program reports. Reading it does not affect the run."""
        if not self.lives or (life := self.lives[-1]).status is None:
            return {}
        outer, readings = running.life, life.readings
        try:
            running.life, life.readings = life, -(2**62)
            return dict(life.status())
        finally:
            running.life, life.readings = outer, readings
