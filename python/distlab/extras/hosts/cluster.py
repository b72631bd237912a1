"""The class ``Hosts``: a cluster whose nodes run unchanged Python programs or commands."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import partial
from numbers import Integral
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn, Self, Unpack, cast

from ... import units
from ..._core import Kernel, World
from ..._support import _hash_seed
from ...cluster import Traits
from ...cluster.base import Checkpoint, Cluster
from ...cluster.faults.crash_points import CrashSearch
from ...cluster.faults.plan import Plan
from ...cluster.faults.variations import variation_names
from ...cluster.interface import COMMON_ROLES
from ...cluster.options import ClusterOptions, TraceLevel
from ...cluster.replay.journal import journaled
from ...cluster.run_view import RunDriver
from ...cluster.snapshot import SnapshotAlgorithm
from ...cluster.vocabulary import SOCKETS
from ...cluster.workload_options import Clients, WorkloadOptions, unused_value, workload_method, workload_of
from ...cluster.workloads.operation import Op
from ...cluster.workloads.workload import Load, Workload
from ...distributions import distribution
from ...errors import (
    ManualModeError,
    NotSimulated,
    ParameterError,
    ParameterTypeError,
    SerializationError,
    UnexplorableError,
    UnknownNode,
)
from ...units import Duration
from . import arguments as checks
from .command_differences import causes
from .commands.running import Command, Words, checked_command, is_command, type_line
from .differences import complete_trace, explain, explain_commands
from .files.initial_files import Files, checked_files
from .files.saved_disks import save_disk
from .host import Host, Site
from .launching import Job, describe
from .ownership import Owner
from .patches import install
from .patches.site import PatchedSite
from .python.command_line import CommandLine, parse_command_line
from .python.script_process import ScriptProcess, write_input
from .replaying import LoggedWorld, WorldLog, refuse_lies
from .scheduler.process import between_turns
from .scheduler.resolver import dotted
from .serving import split_request
from .stacks import stacks_text

if TYPE_CHECKING:
    from .swarms.harness import HostHarness

__all__ = ["Hosts"]

_METHODS = {"update": "write", "insert": "write"}
"""The client's method for each kind of operation of a workload, where the names differ."""


class Hosts(Cluster):
    """A cluster whose nodes run unchanged programs, with simulated sockets, threads, clocks and files.

    A program starts with each incarnation of its host, the first time in this constructor. An ``async def`` runs on the
    host's own event loop. A plain ``def`` runs in a thread, and may call ``asyncio.run``. If a program returns, the
    tasks, threads and servers that it started go on. If it raises an exception, its host crashes, and the call that ran
    the cluster raises that exception. So does an ``AssertionError`` in any of its threads, tasks and callbacks.
    The thread of a plain ``def`` ends when it returns, which stops libraries that watch that thread.

    A list of strings is a command in any language, such as ``["redis-server", "--port", "7000"]``. It runs as real
    processes in simulated time, which needs Linux on x86-64. It starts in the host's folder within 20 ms. If it exits
    with a status other than 0, its host crashes, and the call that ran the cluster raises :class:`LiveError`.

    Parameters
    ----------
    programs : mapping of str to callable, str, list of str or None
        The program of each host: a function without arguments, a Python command line, or None for no program. A command
        line such as ``"server.py 0 peers.txt"`` or ``"PORT=80 python -m shop < input.txt"`` runs as ``__main__`` in
        this interpreter, with its own copies of its project's modules, and with the host's disk as its working
        directory. The script is looked up in ``files``, and then in your working directory. So are the files that a
        command names, whose program may also be on the ``PATH``.
    files : path or mapping, optional
        The files with which each host's disk starts, also after ``wipe``: a folder to copy, or a mapping of relative
        paths to text, bytes or a ``pathlib.Path`` to copy. A value that is a mapping has further files for the host of
        that name. So does a path from :meth:`save_disk`. With this option, even ``{}``, functions also have the disk as
        their working directory. Without it they read yours, and what they change there is a copy on the disk.

        The key ``"."`` is the whole disk. A folder is copied without caches, ``.git`` and virtual environments, and a
        host starts with at most 10,000 files and 256 MB. Binaries and files that start with ``#!`` are executable.
    client : callable or list of str, optional
        Creates the object that serves requests, once for each incarnation of a host that gets one: see
        :meth:`workload`. A list is a command that runs on each such host, and exchanges JSON lines: see the guide
        "Clients for real servers".
    seed
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    volumes : sequence of path
        Folders with absolute paths, such as ``"/data"``, that are on each host's disk too. This implies ``files={}``.
        They apply to commands, Python code, ``sqlite3`` and ``dbm``, but not to other C extensions. A change of a file
        outside the disk raises :class:`NotSimulated`.
    file_system : {"linux", "posix"}
        The guarantees that a torn crash keeps: see the guide "Files and crashes". With ``"posix"``, a new file needs a
        sync of its directory, and changes of names are reordered. LMDB and LevelDB are not written for that.
    addresses : mapping of str to str, or str, optional
        The IPv4 addresses of some hosts. With one address, such as ``"localhost"``, all hosts share it and their ports,
        as the processes of one machine do. Latency and faults still apply between them.
        A packet goes to the host that last used its port, so a connection to a host without power times out.
    timeout : duration
        The time after which a request ends with an unknown outcome.
    private : sequence of str
        The packages that are imported anew for each incarnation, so that hosts do not share their globals.
    handler_time_limit : duration or None
        The real CPU time for which a host may run without waiting. Then, or when it has been blocked by something that
        is not simulated for four times as long, it is stopped with a :class:`LivelockError`. None sets no limit.
        A process of a command may use six times as much in a simulated second, or fails with a :class:`LiveError`.
        With the variation ``"thread_switches"``, which slows calls, threads get four times as much.
    variations : bool or sequence of str
        The behaviour of real machines that this cluster shows from the start, also in a plain run: True for all, or
        names as for :class:`Tolerance`. Swarms add their own, and shrinking removes only those.
    switch_in : sequence of str
        The installed packages in which the variation ``"thread_switches"`` preempts threads as in your own code. If
        one keeps a cache in a global, name it in ``private`` too, or its runs do not repeat.
    **options
        As for :class:`Cluster`.

    Examples
    --------
    >>> import asyncio
    >>> import distlab as dl
    >>> def greet(reader, writer):
    ...     writer.write(b"hello")
    ...     writer.close()
    >>> async def server():
    ...     await asyncio.start_server(greet, port=7)
    >>> async def greeting():
    ...     reader, writer = await asyncio.open_connection("server", 7)
    ...     text = await reader.read()
    ...     writer.close()
    ...     return text
    >>> with dl.Hosts({"server": server, "ann": None}, seed=1) as hosts:
    ...     hosts.execute("ann", greeting)
    b'hello'
    """

    _traits = Traits(
        adds_clients=True,
        everyday_names="call close up tolerance disk_full",
    )
    _forks_by_replay = True
    _has_files = True
    _has_long_faults = True

    def __init__(
        self,
        programs: Mapping[str, Callable[[], Any] | str | os.PathLike[str] | Words | None],
        *,
        files: Files | None = None,
        volumes: Sequence[str | os.PathLike[str]] = (),
        file_system: str = "linux",
        addresses: Mapping[str, str] | str | None = None,
        client: Callable[[], Any] | Words | None = None,
        timeout: Duration = "5s",
        private: Sequence[str] = (),
        handler_time_limit: Duration | None = "5s",
        variations: bool | Sequence[str] = False,
        switch_in: Sequence[str] = (),
        **options: Unpack[ClusterOptions],
    ) -> None:
        self._servers = checks.checked_names(programs)
        self._variations = variation_names(variations)
        with between_turns():
            self._folder, packages = os.getcwd(), checks.checked_packages(private)
            switched = checks.checked_packages(switch_in, "switch_in")
            disks = checked_files(files, volumes, programs, self._folder)
            parsed = {
                name: checks.checked_program(program, name, disks.get(name, disks[None]), self._folder)
                for name, program in programs.items()
            }
            served_by = checks.checked_client(client, disks[None], self._folder)
        ips = checks.checked_addresses(addresses, self._servers)
        limit = None if handler_time_limit is None else _seconds(handler_time_limit, "handler_time_limit")
        self._request_seconds = _seconds(timeout, "timeout")
        self._new_site = partial(PatchedSite, served_by, self._request_seconds, packages, limit, disks, ips)
        self._new_site = partial(self._new_site, units.choice(file_system, "file_system", ("linux", "posix")), switched)
        if (made := self._journal.made) is not None:  # the caller may change its mapping later
            given = {name: it for name, it in made[1].items() if name != "programs"}
            given |= {"variations": self._variations} if self._variations else {}
            given |= {"switch_in": switched} if switched else {}
            given |= {"client": list(client)} if isinstance(client, list) else {}
            copied = {name: list(value) if isinstance(value, list) else value for name, value in programs.items()}
            self._journal.made = (copied,), given | ({"private": packages} if packages else {})
        install()
        _hash_seed.record_use()
        try:
            super().__init__(parsed, **options)
        except BaseException:
            if hasattr(self, "_close"):
                self._close()
            raise

    def _is_client(self, name: str, state: Any) -> bool:
        return name not in self._servers

    def _present_clients(self) -> Sequence[str]:
        return [name for name in self._site.hosts if name not in self._servers]

    def _timeline(self) -> dict[str, Any]:
        return super()._timeline() | {"protocols": {"": SOCKETS}}

    def _new_world(self, settings: dict[str, Any]) -> World:
        world = LoggedWorld(settings, self._new_site)
        if self._variations:
            world.vary(dict.fromkeys(self._variations, 0))
        return self._own(world)

    def _own(self, world: LoggedWorld) -> World:
        """Make a simulator this cluster's, which then frees its hosts when it is closed or dropped."""
        self._logged, self._site = world, world.site
        self._close = Owner(world.site, world)
        return cast(World, world)

    # -- reading --------------------------------------------------------------------------------------

    @property
    def nodes(self) -> list[str]:
        """The names of the hosts, without those that workloads have added."""
        return list(self._servers)

    @property
    def errors(self) -> list[tuple[str, BaseException]]:
        """The exceptions that no code has handled, each with the name of its host.

        They come from callbacks, threads, tasks that were never awaited, and the client's methods.
        An ``AssertionError`` there ends the run instead.

        Examples
        --------
        >>> import asyncio
        >>> import distlab as dl
        >>> async def program():
        ...     asyncio.get_running_loop().call_later(1, divmod, 1, 0)
        >>> [(host, type(error).__name__) for host, error in dl.Hosts({"a": program}).run_for("2s").errors]
        [('a', 'ZeroDivisionError')]
        """
        return self._site.unhandled()

    def _unhandled_errors(self) -> list[tuple[str, BaseException]]:
        return self.errors

    def address(self, host: str) -> str:
        """Return the IPv4 address of a host. Programs may call this too.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Hosts({"a": None, "b": None}).address("b")
        '127.77.0.2'
        """
        return dotted(self._host(host).ip)

    def log(self, host: str, *, times: bool | None = None) -> str:
        """Return the standard output and error of all incarnations of a host, with their unhandled exceptions.

        A host keeps its last 100,000 lines. With ``times``, each starts with its simulated time in seconds. That is
        the default unless the host's program is a command, since servers print their own times.

        Lines are broken at 2,000 characters, or a million for commands. The output of C code is captured only in
        commands.

        Examples
        --------
        >>> import distlab as dl
        >>> hosts = dl.Hosts({"a": "greet.py Ann"}, files={"greet.py": "import sys; print('hello', sys.argv[1])"})
        >>> print(hosts.run_for("2s").crash("a").recover("a").log("a"))
        [0.000000] hello Ann
        [2.000000] hello Ann
        """
        found = self._host(host)
        has_times = not isinstance(found.program, Command) if times is None else units.flag(times, "times")
        return found.output.text(self._world.now, has_times)

    def stacks(self, host: str | None = None) -> str:
        """Return the stacks at which the threads and asyncio tasks of a host wait, or by default those of all hosts.

        Use it to find the cause of a hang. It also has the last three places at which a client's requests timed out.
        Equal stacks are shown once. Waits for locks come first, then timeouts, and idle code last. Each stack has your
        frames, and then those of the libraries that they called. A Python program that is down or closed shows its
        state at that time. A command has frames only if it is C, C++ or Rust with debug information.

        Examples
        --------
        >>> import threading
        >>> import distlab as dl
        >>> def program():
        ...     with (lock := threading.Lock()):
        ...         lock.acquire()
        >>> print(dl.Hosts({"a": program}).run_for("1s").stacks())  # doctest: +ELLIPSIS
        a: 1 thread (MainThread), since 0.0000 s:
          File "...", line 3, in program
            lock.acquire()
        """
        return stacks_text(self._site.hosts.values() if host is None else [self._host(host)])

    def save_disk(self, host: str, folder: str | os.PathLike[str]) -> Path:
        """Copy the files of a host into a folder, from which other hosts can start. Returns its path, for ``files``.

        Such a prepared disk has no limit of size, and keeps modes, empty folders, links and holes, but not times. It
        has the host's working directory and volumes as its programs see them now, so stop a server first. Each run
        copies the folder, which must not change meanwhile. Any folder with a file ``.distlab-disk`` counts as one.

        Parameters
        ----------
        host : str
            The host, which may be down.
        folder : path
            A new or empty folder, or a prepared disk to replace.

        Examples
        --------
        >>> import os, tempfile
        >>> import distlab as dl
        >>> with tempfile.TemporaryDirectory() as folder, dl.Hosts({"db": None}, files={}) as setup:
        ...     setup.execute("db", os.mkdir, "data")
        ...     disk = setup.save_disk("db", folder)
        ...     dl.Hosts({"db": None}, files={"db": disk}).execute("db", os.listdir)
        ['data']
        """
        disk, target = self._host(host).disk, units.path(folder, "folder")
        self._logged._prepare()  # a closed cluster has no files
        with between_turns():
            return save_disk(disk.path, target)

    def _host(self, name: str) -> Host:
        if not isinstance(name, str) or name not in self._site.hosts:
            raise UnknownNode(name, tuple(self._site.hosts))
        return self._site.hosts[name]

    def status(self, node: str) -> dict[str, Any]:
        """Return the result of the function that a host's program has set as ``dl.here().status``.

        It is empty without such a function. A host that is down has the role ``"down"`` if any host has had a role.
        """
        if self.up(node):
            return self._world.status(node)
        return {"role": "down"} if self._site.has_roles or self._reported_roles() else {}

    def node(self, name: str) -> NoReturn:
        """Raise a :class:`ParameterError`, because a host has no object. Use :meth:`status` or :meth:`execute`."""
        problem = f"host {self._known(name)!r} runs a program, and has no object: use status() or execute()"
        raise ParameterError("name", name, "a node written with dl.Node", problem)

    def _reported_roles(self) -> list[str]:
        roles = (self._world.status(it).get("role") for it in self._site.hosts)
        return [it for it in roles if isinstance(it, str)]

    @property
    def _roles(self) -> tuple[str, ...]:
        """The roles that a fault may name. A program may report its first role at any time, so the usual ones count."""
        return tuple(dict.fromkeys([*COMMON_ROLES, *self._reported_roles()]))

    # -- running code and requests --------------------------------------------------------------------

    def execute(
        self, host: str, function: Callable[..., Any] | str | Words, *arguments: Any, timeout: Duration = "60s"
    ) -> Any:
        """Run the cluster until a function has ended on a host, and return its result or raise its exception.

        The call is not part of the history. Forks and replays repeat it, with the same objects as arguments.

        Parameters
        ----------
        host : str
            The host on which to run the function. If it is paused, the function starts when it resumes.
        function : callable, str or list of str
            An ``async def``, which runs on the host's loop, or a plain function, which runs in a thread. On a host that
            runs nothing else, it may be a command line, whose result is a :class:`subprocess.CompletedProcess`.
            A list is a command with the same kind of result. It runs on any host, with an empty standard input.
        *arguments
            The arguments of the function.
        timeout : duration
            The simulated time after which to stop waiting. The function is not cancelled.

        Raises
        ------
        TimeoutError
            If the function has not ended in time, for example because its host has crashed.
        ParameterError
            If the host is down.

        Examples
        --------
        >>> import asyncio
        >>> import distlab as dl
        >>> async def echo(value):
        ...     await asyncio.sleep(0.1)
        ...     return value
        >>> hosts = dl.Hosts({"a": None})
        >>> hosts.execute("a", echo, "done"), hosts.now
        ('done', 0.1)
        """
        with units.called("host", "node"):
            is_up = self.up(host)
        program: Any = function
        if isinstance(function, str):
            program = self._checked_command_line(host, function, arguments)
        elif is_command(function):
            program, function = self._checked_command(host, function, arguments), list(program)
        else:
            checks.check_function(function, arguments, "function", "a function that takes the arguments")
        deadline_ns = self._world.now + units.positive(timeout, "timeout")
        if not is_up:
            raise ParameterError("host", host, "a host that is up")
        if self.manual:
            raise ManualModeError("execute runs the cluster, which is in manual mode: set manual = False first")

        def start(cluster: Hosts) -> Job:
            return cluster._logged.start_job(host, program, arguments)

        options = {} if timeout == "60s" else {"timeout": timeout}
        with self._journal.recording_run(self._world, "execute", (host, function, *arguments), options, start):
            job = start(self)
            try:
                self._run_with_callbacks(deadline_ns, partial(self._logged.run_job, job))
            finally:
                self._logged.leave_job(job)
            if job.unfinished:
                raise TimeoutError(f"{describe(program)} has not ended within {timeout}{self._obstacle(host, job)}")
            if job.error is not None:
                try:
                    raise job.error
                finally:
                    job.error = None  # the traceback refers to the job, and a cycle would keep the cluster alive
        return job.result

    def send_input(self, host: str, line: str) -> Self:
        """Type a line into the standard input of the command line or command that a host runs.

        Examples
        --------
        >>> import distlab as dl
        >>> hosts = dl.Hosts({"a": "python -c 'print(input().upper())'"})
        >>> print(hosts.run_for("1s").send_input("a", "put x 1").log("a"))
        [1.000000] PUT X 1
        """
        machine = self._host(host).machine
        if machine is not None and machine.program is not None and not machine.program.has_exited:
            self.execute(host, type_line, units.text(line, "line").removesuffix("\n"))
            return self
        processes = [incarnation.process for incarnation in self._host(host).incarnations[-1:]]
        if not any(isinstance(process, ScriptProcess) and not process.reads_file for process in processes):
            raise ParameterError("host", host, "a host that is running a command line without '<', or a command")
        self.execute(host, write_input, units.text(line, "line").removesuffix("\n"))
        return self

    def _checked_command(self, name: str, words: Any, arguments: tuple[Any, ...]) -> Command:
        """Validate a command for ``execute``, which may name the files that the host has now."""
        host = self._host(name)
        if arguments:
            raise ParameterError("arguments", arguments, "none, since a command contains its arguments")
        with between_turns():
            return checked_command(words, "function", host.disk.initial_files, self._folder, host.own_path)

    def _checked_command_line(self, name: str, text: str, arguments: tuple[Any, ...]) -> CommandLine:
        """Parse a command line for ``execute``. A host is one process, so it must be free."""
        host = self._host(name)
        with between_turns():
            command = parse_command_line(text, "function", host.disk.initial_files, self._folder)
        if arguments:
            raise ParameterError("arguments", arguments, "none, since a command line contains its arguments")
        latest = host.incarnations[-1:]
        if host.program is not None or any(it.client or isinstance(it.process, ScriptProcess) for it in latest):
            raise ParameterError("host", name, "a host without a program, a client or an unfinished command line")
        return command

    def _obstacle(self, host: str, job: Job) -> str:
        """Return the end of the message for a job that has timed out."""
        incarnations = self._site.hosts[host].incarnations
        if self.up(host) and self._world.is_paused(host):
            return f", because host {host!r} is paused"
        if job.incarnation is None or not self.up(host) or job.incarnation is not incarnations[-1]:
            return f", because host {host!r} has crashed"
        return f" on host {host!r}"

    def _give_up_ns(self) -> float:
        return round(self._request_seconds * units.SECOND)

    @workload_method(writes_text=True)
    def workload(self, clients: Clients = 1, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
        """Start a workload, whose requests call the methods of the ``client`` objects.

        The request ``("write", key, value)`` calls ``write(key, value)``: an ``async def`` on the host's loop, or a
        plain method in a thread. A return is ``"ok"``, and its value must be plain data. :class:`CallFailed` gives its
        ``status``. Other exceptions, and the end of the cluster's ``timeout``, are ``"info"``. Those exceptions are
        also in :attr:`errors`, unless they are an ``OSError``. A plain method is not cancelled at the timeout.

        Parameters
        ----------
        clients : int or list of str
            The number of client hosts, which are named ``c0, c1, ...``, or their names. Those that do not exist yet are
            added. In a closed loop, each has one request in flight.
        **options
            As for :class:`distlab.Workload`.

        Examples
        --------
        >>> import asyncio
        >>> import distlab as dl
        >>> class Client:
        ...     async def read(self, key):
        ...         await asyncio.sleep(0.1)
        >>> hosts = dl.Hosts({"store": None}, client=Client)
        >>> load = hosts.workload(clients=2, reads=1.0, limit=10)
        >>> hosts.run_for("1s").nodes, load.counts()
        (['store'], {'ok': 10, 'fail': 0, 'info': 0})
        """
        names = self._client_names(clients)
        workload = workload_of(self, names, options, first_value=unused_value(self._world.workload_columns()))
        self._check_requests(workload)
        if new := [it for it in names if it not in self._site.hosts]:
            self._join(dict.fromkeys(new))
        return self.load(workload)

    def _client_names(self, clients: Clients) -> list[str]:
        """Return the names of a workload's clients. Numbered names that belong to ``nodes`` are skipped."""
        clients = 1 if clients is None else clients
        if isinstance(clients, Integral):
            count, taken = units.count(clients, "clients", most=Kernel.MAX_HOSTS), set(self._servers)
            names = [it for it in units.names(count + len(taken), "clients", "c") if it not in taken][:count]
        else:
            names = units.names(clients, "clients")
        for name in names:
            checks.check_name(name, "clients")
        checks.check_distinct([*self._site.hosts, *names], "clients")
        checks.check_count(len(self._site.hosts.keys() | names), "clients")
        return names

    def _check_requests(self, workload: Workload) -> None:
        mix = workload._data(self._world.now)[0]["mix"]
        mix["write"] = mix.get("cas")  # a cas expects a value that was written
        checks.check_methods(self._site.client, (_METHODS.get(it, it) for it, share in mix.items() if share))

    @journaled
    def load(self, workload: Workload) -> Load:
        """Start a workload on hosts that exist. Returns the running workload."""
        self._check_requests(units.instance(workload, "workload", Workload))
        return super().load(workload)

    @journaled
    def call(self, node: str, call: Any) -> Op:
        """Send a request such as ``("write", key, value)`` to the client object of a host, and return the operation.

        Examples
        --------
        >>> import distlab as dl
        >>> class Client:
        ...     async def double(self, number):
        ...         return 2 * number
        >>> hosts = dl.Hosts({"a": None}, client=Client)
        >>> op = hosts.call("a", ("double", 21))
        >>> hosts.run_until(op), op.result
        (True, 42)
        """
        self._known(node)
        if (parts := split_request(call)) is None:
            raise ParameterTypeError("call", call, "a tuple of a method's name and its arguments: ('read', key)")
        checks.check_methods(self._site.client, parts[:1])
        return super().call(node, call)

    def _callable_nodes(self) -> list[str]:
        return [] if self._site.client is None else list(self._site.hosts)

    # -- repeating the run ----------------------------------------------------------------------------

    def fork(self, seed: int | None = None) -> Self:
        """Return a copy of the cluster, which continues exactly as the original does.

        Running programs cannot be copied, so the copy repeats the whole run. That takes as long as the run did, and
        repeats the programs' effects on shared objects and files.

        Raises
        ------
        NotSimulated
            If ``seed`` is given.
        ParameterError
            If the run does not repeat. The message names the first event that differs.
        """
        if seed is not None:
            raise NotSimulated("fork(seed=...)", advice="Create a new cluster with that seed")
        return self._repeated(self._logged.log(), self._logged)

    def again(self, *, trace: TraceLevel = "full") -> Self:
        """Repeat the run so far on a new cluster with another trace level, and return that cluster.

        The bytes that Python code sends are not compared, nor are TLS connections with it, since OpenSSL draws real
        keys. Other C extensions can make a server's responses differ, as pymongo's request ids do: run such a client as
        a command. :meth:`fork` and shrinking need only the same events, and not the same bytes and logs.

        Parameters
        ----------
        trace : {"full", "summary", "off"}
            The trace level of the repeated run.

        Raises
        ------
        ParameterError
            If the run does not repeat. The message names the first event that differs. Commands must also send the same
            bytes and print the same log, and the message names the first byte or line that differs, within the first
            32 MB of a host.
        """
        level = units.choice(trace, "trace", ("off", "summary", "full"))
        found = self._repeated(self._logged.log().at_trace_level(level), self._logged, is_exact=True)
        found._note_trace_level(level)
        return found

    def _note_trace_level(self, level: str) -> None:
        """Record that the trace has had this level from the start."""
        self._trace_lapses, self._trace_mark = {}, None
        if (made := self._journal.made) is not None:
            self._journal.made = made[0], {**made[1], "trace": level}

    @property
    def _harness(self) -> HostHarness:
        from .swarms.harness import HostHarness  # a run without faults does not wait for this import

        return HostHarness(self)

    def _searching(self, search: CrashSearch, plan: Plan) -> AbstractContextManager[None]:
        """Draw crash points during the block, and add them to the plan."""
        return self._logged.searching(search, plan)

    def _traced_repetition(self) -> tuple[RunDriver, Site, Callable[[Callable[[], None]], bool]] | None:
        """Return a new run, its site, and a function that repeats this run there under an observer.

        The caller closes the site. The result is None if this run was interrupted.
        """
        log = self._logged.log().at_trace_level("full")
        if any(entry.raised is not None and not issubclass(entry.raised, Exception) for entry in log.entries):
            return None
        logged, _ = log._replace(entries=()).replay()
        return RunDriver(cast(World, logged)), logged.site, partial(logged.repeat_observed, log.entries)

    def _repeated(self, log: WorldLog, original: LoggedWorld | None = None, *, is_exact: bool = False) -> Self:
        """Return a copy of this cluster whose simulator has repeated a log.

        Its events must be the same. With ``is_exact``, so must the bytes and logs of commands.
        """
        world, differs_at = log.replay()
        differs = differs_at is not None
        problem = explain_commands(original, world) if original is not None and (differs or is_exact) else None
        if differs or problem is not None:
            world.site.close()
            if problem is None:
                problem = explain(log, None if original is None else complete_trace(original, original.log()))
                problem += f". {causes(world.site)}" if world.site.machines() else ""
            raise ParameterError("cluster", self, "programs whose run depends only on the seed", problem)
        copy = self._copy()
        copy._use_world(copy._own(world))
        return copy

    def _copy(self) -> Self:
        copy = super()._copy()
        vars(copy).pop("_close", None)  # it would keep this cluster's hosts open
        return copy

    def _checkpoint(self) -> Checkpoint:
        return _LazyFork(self._copy(), self._logged.log())

    def _check_service(self, takes: Any, node: str | None, kind: str | None) -> None:
        if node is not None:
            self._known(node)
        self._planner().set_service({"node": None, "kind": kind, "takes": distribution(takes, "takes")})

    def _planner(self) -> World:
        """Return a simulator that never runs, with the present hosts and the clients of the fault model."""
        world = LoggedWorld({}, self._new_site)
        world.spawn(dict.fromkeys([*self._site.hosts, *self._link_ends()]))
        return cast(World, world)

    def _link_ends(self) -> list[str]:
        """Return the hosts and, if there is only one, its clients, since those are the only links that it has."""
        if len(self._servers) > 1:
            return self.nodes
        if (load := self.tolerance.load) is None:
            return list(self._site.hosts)
        clients, trace = load.get("clients"), load.get("trace")
        if clients is None and trace is not None:
            clients = list(trace._distinct("clients")) or None
        return list(dict.fromkeys([*self._site.hosts, *self._client_names(clients)]))

    @classmethod
    def _replay_remarks(cls) -> list[str]:
        return [_hash_seed.remark()]

    # -- refusals -------------------------------------------------------------------------------------

    def _check_faults(self, faults: Iterable[Any]) -> None:
        refuse_lies(faults)

    def snapshot(
        self, initiator: str | None = None, *, algorithm: SnapshotAlgorithm = "chandy_lamport", unsafe: bool = False
    ) -> NoReturn:
        """Raise :class:`NotSimulated`, because the state of a running program cannot be recorded."""
        raise NotSimulated("a snapshot of running programs", advice="Use fork(), which repeats the run")

    def save(self, path: str | os.PathLike[str] | None = None, *, return_bytes: bool = True) -> NoReturn:
        """Raise :class:`SerializationError`, because running programs are not data. The same holds for pickling."""
        problem = "running programs cannot be saved or pickled: keep the seed and the fault plan, which repeat the run"
        raise SerializationError("cluster", repr(self), "a cluster whose nodes are data", problem)

    @classmethod
    def load_from(cls, source: bytes | str | os.PathLike[str], nodes: Sequence[type] = ()) -> NoReturn:
        """Raise :class:`SerializationError`, because hosts are never saved."""
        problem = "running programs cannot be saved, so there are none to load: dl.load opens other clusters"
        raise SerializationError("source", source, "a saved cluster of another class", problem)

    def _require_explorable(self) -> NoReturn:
        raise UnexplorableError(
            "hosts cannot be model-checked, because the state of a running program cannot be copied or compared. "
            "Use dl.swarm, which tries many seeds and faults"
        )

    # -- closing --------------------------------------------------------------------------------------

    def close(self) -> None:
        """Free the threads, processes and files of all hosts, as leaving a ``with`` block or dropping the cluster does.

        The history, the trace, ``errors`` and :meth:`stacks` can still be read, but the cluster cannot run any further.
        """
        waits = [(host, host.waits()) for host in self._site.hosts.values()]  # a test's report follows its with block
        self._close()
        for host, final in waits:
            host.final_waits = final

    def _release(self) -> None:
        self._close()


def _seconds(duration: Duration, parameter: str) -> float:
    return units.seconds(units.positive(duration, parameter))


class _LazyFork:
    """A checkpoint that costs nothing until it is forked."""

    def __init__(self, shell: Hosts, log: WorldLog) -> None:
        self._shell, self._log = shell, log  # the shell has the cluster's attributes at that time

    def fork(self) -> Hosts:
        return self._shell._repeated(self._log)
