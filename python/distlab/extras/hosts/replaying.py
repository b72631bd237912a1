"""The simulator of a cluster of hosts, with a log of all calls that have changed it.

A running program cannot be copied, so a fork is a new simulator that repeats those calls. They are logged here, below
the cluster's own journal, because only these calls determine a run exactly: single steps, runs that ended at a
condition or with an exception, and the repairs of a fault run.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from copy import deepcopy
from functools import partial
from itertools import repeat
from typing import Any, NamedTuple

from ..._core import FaultRun, World
from ...cluster.faults.crash_points import CrashSearch, is_crash_point
from ...cluster.faults.plan import Plan, from_core
from ...errors import ClusterHalted, NotSimulated
from .clock import NEVER
from .host import Site
from .launching import Job
from .scheduler.generator_hooks import with_generator_hooks

__all__ = ["Entry", "LoggedWorld", "Position", "WorldLog", "refuse_lies"]

CHANGES = frozenset(
    {
        *("begin_schedule", "set_free", "use_tcp"),
        *("add_load", "call", "clear_trace", "complete_write", "deliver", "discard", "duplicate", "restate_timeline"),
        *("run_events", "run_op", "script_fates", "set_service", "set_trace", "settle", "start_nodes", "step", "watch"),
    }
)
"""The methods of ``World`` that are logged as they are. The class below has the others that change it."""

REFUSED = {
    "add_lie": ("lie, a Byzantine fault,", "Write a program that sends the false messages"),
    "begin_snapshot": ("a snapshot of running programs", "Use fork(), which repeats the run"),
    "edit": ("editing the state of a running program", "Use execute() to run code on the host"),
    "inject": ("injecting a message", "Hosts receive only packets: use execute() to send one"),
    "post": ("posting a message", "Hosts receive only packets: use execute() to send one"),
    "fire": ("firing a timer of a host", "Run the cluster, or use deliver() with the id of the pending timer"),
    "arm": ("setting a timer of a host", "Use execute() to run code on the host"),
    "disarm": ("cancelling a timer of a host", "Use freeze() or pause() to stop the host's timers"),
    "begin_replay": ("replaying a counterexample", "Hosts cannot be model-checked"),
}
"""The methods of ``World`` that make no sense for hosts, each with the thing that is refused and an advice."""

_RUNS = ("endure", "run_events", "run_job", "run_op", "run_until", "steps")
_TRACING = ("clear_trace", "restate_timeline", "set_trace")


class Position(NamedTuple):
    """A point in a run."""

    now_ns: int
    events: int
    fingerprint: int


class Entry(NamedTuple):
    """A call that has changed the simulator, the position after it, and the type of its exception if it raised one."""

    name: str
    arguments: tuple[Any, ...]
    end: Position
    raised: type[BaseException] | None


class _Arrived(Exception):
    """Stops a repeated call at the position at which the original call raised an exception."""


class WorldLog(NamedTuple):
    """Everything that is needed to repeat a run."""

    settings: Mapping[str, Any]
    new_site: Callable[[], Site]
    entries: tuple[Entry, ...]

    def at_trace_level(self, level: str) -> WorldLog:
        """Return the log of the same run with one trace level from start to end."""
        entries = tuple(it for it in self.entries if it.name not in _TRACING)
        return WorldLog({**self.settings, "trace": level}, self.new_site, entries)

    def replay(self) -> tuple[LoggedWorld, int | None]:
        """Repeat the run. Also returns the index of the first entry that ended elsewhere, after which it stops."""
        world = LoggedWorld(self.settings, self.new_site)
        try:
            return world, next((index for index, it in enumerate(self.entries) if not world.repeat(it)), None)
        except BaseException:
            world.site.close()
            raise


class LoggedWorld:
    """A proxy for a ``World`` whose nodes are hosts. It logs every change, and refuses those that hosts cannot take."""

    def __init__(self, settings: Mapping[str, Any], new_site: Callable[[], Site]) -> None:
        self._settings, self._new_site = settings, new_site
        self._world = World(settings)
        self.site = new_site()
        self._is_closed = self._is_observed = False
        self._entries: list[Entry] = []
        self._steps = 0  # the number of steps of run_while that are not logged yet
        self._steps_deadline_ns: int | None = None
        self._fault_runs: list[FaultRun] = []
        self._jobs: dict[int, Job] = {}  # the jobs that a call of execute is waiting for

    def __getattr__(self, name: str) -> Any:
        if name in CHANGES:
            return lambda *arguments: self._change(name, *_copied(arguments))
        if name in REFUSED:
            return partial(_refuse, name)
        return getattr(self._world, name)

    @property
    def now(self) -> int:
        return self._world.now

    @property
    def position(self) -> Position:
        """The present point in the run."""
        return Position(self._world.now, self._world.events, self._world.fingerprint)

    def observe(self, observer: Callable[[], Any] | None) -> None:
        """Set or remove the function that is called after every event."""
        self._world.observe(observer)
        self._is_observed = observer is not None

    def close(self) -> None:
        """Refuse all further changes."""
        with suppress(ClusterHalted):
            self._prepare()
        self._world.close()
        self._is_closed = True

    # -- the log --------------------------------------------------------------------------------------

    def log(self) -> WorldLog:
        """Return the log of the run so far."""
        self._log_steps()
        _ = self.position  # raises ClusterBusy in a program, whose event is not in the log yet
        return WorldLog(self._settings, self._new_site, tuple(self._entries))

    def repeat(self, entry: Entry) -> bool:
        """Repeat a call of another run. Returns whether it ended at the same position."""
        if entry.raised is None:
            with suppress(Exception):  # the position then differs
                self._apply(entry.name, entry.arguments)
        elif entry.name not in _RUNS or self.position != entry.end:
            self._repeat_interrupted(entry, entry.raised)
        self._entries.append(entry)
        return self.position == entry.end

    def repeat_observed(self, entries: Iterable[Entry], observer: Callable[[], None]) -> bool:
        """Repeat calls, with an observer of each call and event. Returns whether all ended at the same positions."""

        def observe() -> None:
            observer()
            if entry.raised is not None and self.position == entry.end:
                raise _Arrived

        self.observe(observe)
        try:
            for entry in entries:
                has_effect = entry.raised is None or self.position != entry.end
                if has_effect and not self.repeat(entry._replace(raised=None)):
                    return False
                observer()
            return True
        finally:
            self.observe(None)

    def _repeat_interrupted(self, entry: Entry, raised: type[BaseException]) -> None:
        """Repeat a call that raised. A program raises again, but Ctrl+C or an invariant in Python does not."""

        def stop_at_the_end() -> None:
            if self.position == entry.end:
                raise _Arrived

        self._world.observe(stop_at_the_end)
        try:
            with suppress(Exception, _Arrived if issubclass(raised, KeyboardInterrupt) else raised):
                self._apply(entry.name, entry.arguments)
        finally:
            self._world.observe(None)

    def _change(self, name: str, *arguments: Any, unlogged: tuple[Any, ...] = ()) -> Any:
        """Make a call, and log it. The ``unlogged`` arguments follow the others, and do not affect the run."""
        self._prepare()
        raised = None
        try:
            return self._apply(name, arguments + unlogged)
        except BaseException as error:
            raised = type(error)
            raise
        finally:
            self._append(name, arguments, raised)

    def _prepare(self) -> None:
        """Check that the simulator may be changed now, and bring the log up to date."""
        if self._is_closed:
            raise ClusterHalted("the cluster was closed. fork() repeats its run, and gives a cluster that can go on")
        _ = self._world.node_count  # raises ClusterBusy if a program calls its own cluster
        self._log_steps()

    def _apply(self, name: str, arguments: tuple[Any, ...]) -> Any:
        own = getattr(LoggedWorld, f"_do_{name}", None)
        return getattr(self._world, name)(*arguments) if own is None else own(self, *arguments)

    def _append(self, name: str, arguments: tuple[Any, ...], raised: type[BaseException] | None) -> None:
        with suppress(ClusterHalted):  # an internal error is on its way to the caller
            self._entries.append(Entry(name, arguments, self.position, raised))

    def _log_steps(self, raised: type[BaseException] | None = None) -> None:
        if self._steps:
            self._append("steps", (self._steps, self._steps_deadline_ns), raised)
            self._steps = 0

    # -- running --------------------------------------------------------------------------------------

    def run_until(self, time_ns: int | None, progress: Callable[[int, int], Any] | None = None) -> Any:
        return self._change("run_until", time_ns, unlogged=(progress,))

    def run_while(self, goes_on: Callable[[], Any], deadline_ns: int | None = None) -> bool:
        """Run while a condition holds, and log the number of steps. The condition may itself change the simulator."""
        is_stepping = False

        def count_step() -> None:
            self._steps, self._steps_deadline_ns = self._steps + is_stepping, deadline_ns

        def counting() -> bool:
            nonlocal is_stepping
            count_step()
            is_stepping = False
            is_stepping = bool(goes_on())
            return is_stepping

        self._prepare()
        try:
            return self._world.run_while(counting, deadline_ns)
        except BaseException as error:
            count_step()
            self._log_steps(type(error))
            raise
        finally:
            self._log_steps()

    def _do_run_until(self, time_ns: int | None, progress: Callable[[int, int], Any] | None = None) -> Any:
        return self._run_quickly(self._world.run_until, time_ns, progress)

    def _run_quickly(self, run: Callable[..., Any], *arguments: Any) -> Any:
        """Make a run, and set the generator hooks once for all its turns unless an observer could notice that."""
        if self._is_observed:
            return run(*arguments)
        try:
            self.site.has_generator_hooks = True
            return with_generator_hooks(run, *arguments)
        finally:
            self.site.has_generator_hooks = False

    def _do_steps(self, count: int, deadline_ns: int | None) -> None:
        self._world.run_while(partial(next, repeat(True, count), False), deadline_ns)

    @property
    def manual(self) -> bool:
        return self._world.manual

    @manual.setter
    def manual(self, value: bool) -> None:
        self._change("set_manual", value)

    def _do_set_manual(self, value: bool) -> None:
        self._world.manual = value

    # -- hosts and jobs -------------------------------------------------------------------------------

    def spawn(self, programs: Mapping[str, Callable[[], Any] | None]) -> None:
        """Add hosts with these programs."""
        self._change("spawn", dict(programs))

    def _do_spawn(self, programs: Mapping[str, Callable[[], Any] | None]) -> None:
        try:
            self._world.spawn({name: self.site.add(name, it) for name, it in programs.items()})
        finally:
            for name in self.site.hosts.keys() - self._world.names:  # a name was rejected
                del self.site.hosts[name]
            for machine in self.site.machines().values():
                machine.list_hosts()

    def start_job(self, host: str, function: Callable[..., Any], arguments: tuple[Any, ...]) -> Job:
        """Start a function on a host, with the next event."""
        job: Job = self._change("start_job", host, function, arguments)
        return job

    def _do_start_job(self, host: str, function: Callable[..., Any], arguments: tuple[Any, ...]) -> Job:
        job = Job(next(self.site.job_numbers), function, arguments)
        self._jobs[job.number], self.site.jobs[job.number] = job, job.start
        self._world.post(host, host, ("execute", job.number))  # a message to itself bypasses the network and its faults
        return job

    def run_job(self, job: Job, deadline_ns: int) -> bool:
        """Run until a job has ended, but not beyond a time. Returns whether it has ended."""
        return bool(self._change("run_job", job.number, deadline_ns))

    def _do_run_job(self, number: int, deadline_ns: int) -> bool:
        return bool(self._run_quickly(self._world.run_until_empty, self._jobs[number].unfinished, deadline_ns))

    def leave_job(self, job: Job) -> None:
        """Stop waiting for a job. If it goes on and raises an exception, that is an unhandled error."""
        with suppress(ClusterHalted):
            self._change("leave_job", job.number)

    def _do_leave_job(self, number: int) -> None:
        self._jobs.pop(number).is_awaited = False

    # -- faults ---------------------------------------------------------------------------------------

    def vary(self, variations: Mapping[str, int]) -> None:
        """Begin variations, each with its seed, on all present and future incarnations."""
        self._change("vary", dict(variations))

    def _do_vary(self, variations: Mapping[str, int]) -> None:
        for name, seed in variations.items():
            self.site.variations.setdefault(name, f"{self._world.seed} {seed}")
        for host in self.site.hosts.values():
            for incarnation in host.incarnations[-1:]:
                incarnation.variations.begin(incarnation, self.site.variations)

    def apply(self, fault: Any) -> None:
        refuse_lies([fault])
        self._change("apply", *_copied([fault]))

    def schedule(self, time_ns: int, fault: Any) -> Any:
        refuse_lies([fault])
        return self._change("schedule", time_ns, *_copied([fault]))

    def schedule_all(self, plan: Sequence[tuple[int, Any]]) -> None:
        refuse_lies(fault for _, fault in plan)
        self._change("schedule_all", *_copied([plan]))

    def _do_schedule_all(self, plan: Sequence[tuple[int, Any]]) -> None:
        with self._without_crash_points(plan, NEVER) as others:
            self._world.schedule_all(others)

    @contextmanager
    def _without_crash_points(self, plan: Sequence[tuple[int, Any]], until_ns: int) -> Iterator[Any]:
        """Yield the entries of a plan that the simulator schedules. If it accepts them, wait for the others."""
        if not any(is_crash_point(from_core(fault)) for _, fault in plan):
            yield plan
            return
        others, points = self.site.crash_points.split(plan)
        yield others
        self.site.crash_points.follow(points, others, until_ns)

    @contextmanager
    def searching(self, search: CrashSearch, plan: Plan) -> Iterator[None]:
        """Draw crash points between the faults of a scheduled plan, and add them to it when the block ends."""
        earlier = len(self.site.crash_points.reached) + len(self.site.crash_points.waiting)
        self._change("search", search, plan.copy())
        try:
            yield
        finally:
            plan._add(self.site.crash_points.entries(earlier))

    def _do_search(self, search: CrashSearch, plan: Plan) -> None:
        self.site.crash_points.search(search, plan, self._world.seed, self._world.now)

    def begin_fault_run(self, plan: Sequence[tuple[int, Any]], terms: Mapping[str, Any]) -> FaultRun:
        refuse_lies(fault for _, fault in plan)
        self._change("begin_fault_run", *_copied([plan, terms]))
        return self._fault_runs[-1]

    def _do_begin_fault_run(self, plan: Sequence[tuple[int, Any]], terms: Mapping[str, Any]) -> None:
        with self._without_crash_points(plan, terms["healed"]) as others:
            self._fault_runs.append(self._world.begin_fault_run(others, terms))

    def endure(self, run: FaultRun, until_ns: int | None = None) -> None:
        self._change("endure", self._fault_runs.index(run), until_ns)

    def _do_endure(self, index: int, until_ns: int | None) -> None:
        self._world.endure(self._fault_runs[index], until_ns)


def refuse_lies(faults: Iterable[Any]) -> None:
    """Raise :class:`NotSimulated` if one of the faults, which are data, is a Byzantine fault."""
    for fault in faults:
        if isinstance(fault, Mapping) and isinstance(aimed := fault.get("whoever"), Mapping):
            refuse_lies([aimed.get("fault")])
        elif isinstance(fault, Mapping) and "lie" in fault:
            _refuse("add_lie")


def _refuse(method: str, *_: object) -> None:
    what, advice = REFUSED[method]
    raise NotSimulated(what, advice=advice)


def _copied(arguments: Sequence[Any]) -> Sequence[Any]:
    """Return copies of arguments that are data, which the caller may change later."""
    if all(it is None or isinstance(it, int | str) for it in arguments):
        return arguments
    try:
        return deepcopy(arguments)
    except Exception:  # it is not data, and the simulator will say so
        return arguments
