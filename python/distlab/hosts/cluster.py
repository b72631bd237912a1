"""The class ``Hosts``: a cluster whose nodes run unchanged Python programs."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Self, Unpack

from .. import units
from ..cluster.base import Cluster
from ..cluster.journal import journaled
from ..cluster.options import ClusterOptions
from ..errors import ParameterError, ParameterTypeError
from ..units import Duration
from .host import Site
from .launching import launch
from .patches import install
from .resolver import dotted

__all__ = ["Hosts"]


class Hosts(Cluster):
    """A cluster whose nodes run unchanged Python programs, with simulated sockets, threads, clocks and files.

    Parameters
    ----------
    programs : mapping of str to callable or None
        The program of each host: a function without arguments that starts with each life, or None for no program.
    client : callable, optional
        Creates the object that serves requests, once for each life of a client host.
    timeout : duration
        The time after which a request ends with an unknown outcome.
    private : sequence of str
        The packages that are imported anew for each life, so that hosts do not share their globals.
    handler_time_limit : duration or None
        The real CPU time for which a host may run without waiting. Then, or when it has been blocked by something that
        is not simulated for four times as long, it is stopped with a :class:`LivelockError`. None sets no limit.
    **options
        As for :class:`Cluster`.
    """

    def __init__(
        self,
        programs: Mapping[str, Callable[[], Any] | None],
        *,
        client: Callable[[], Any] | None = None,
        timeout: Duration = "5s",
        private: Sequence[str] = (),
        handler_time_limit: Duration | None = "5s",
        **options: Unpack[ClusterOptions],
    ) -> None:
        if not isinstance(programs, Mapping) or not all(it is None or callable(it) for it in programs.values()):
            raise ParameterTypeError("programs", programs, "a mapping of names to functions or None")
        install()
        self._site = Site(client, units.seconds(units.positive(timeout, "timeout")), tuple(private))
        if handler_time_limit is not None:
            self._site.time_limit = units.seconds(units.positive(handler_time_limit, "handler_time_limit"))
        self._servers = list(programs)
        self._close = weakref.finalize(self, self._site.close)
        super().__init__({name: self._site.add(name, it) for name, it in programs.items()}, **options)

    @property
    def nodes(self) -> list[str]:
        """The names of the hosts, without those that workloads have added."""
        return list(self._servers)

    @property
    def errors(self) -> list[tuple[str, BaseException]]:
        """The exceptions of callbacks, threads and tasks that no code has handled, each with the name of its host."""
        loops = [(host.name, it) for host in self._site.hosts.values() for life in host.lives for it in life.loops]
        return self._site.errors + [(name, it) for name, loop in loops for it in loop.tasks.unretrieved()]

    def address(self, host: str) -> str:
        """Return the IPv4 address of a host. Programs may call this too."""
        return dotted(self._site.hosts[host if host in self._site.hosts else self._known(host)].ip)

    def execute(self, host: str, function: Callable[..., Any], *arguments: Any, timeout: Duration = "60s") -> Any:
        """Run the cluster until a function has ended on a host, and return its result or raise its exception."""
        if not self.up(host):
            raise ParameterError("host", host, "a host that is up")
        ended = self._start_job(host, function, arguments)
        if not self.run_until(lambda: bool(ended), timeout):
            raise TimeoutError(f"{function!r} has not ended on host {host!r} within {timeout}")
        result, error = ended[0]
        if error is not None:
            raise error
        return result

    @journaled
    def _start_job(self, host: str, function: Callable[..., Any], arguments: tuple[Any, ...]) -> list[Any]:
        """Start a function on a host. Returns a list that receives its result and its exception."""
        ended: list[Any] = []
        number = next(self._site.job_numbers)
        self._site.jobs[number] = lambda life: launch(
            life, function, arguments, lambda *outcome: life.emit(lambda _: ended.append(outcome))
        )
        self._world.post(host, host, ("execute", number))
        return ended

    def close(self) -> None:
        """Free the tasks, threads and files of all hosts. Dropping the cluster does the same."""
        self._close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
