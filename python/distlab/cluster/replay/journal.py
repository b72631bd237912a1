"""Records the calls made on a cluster, so that the run can be repeated, or written as code that repeats it."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import chdir, contextmanager
from dataclasses import dataclass, field, replace
from functools import wraps
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Concatenate, NamedTuple, ParamSpec, TypeVar, cast

from ... import units
from ...errors import InvariantViolation, ParameterError, ParameterTypeError, UnknownNode
from ...errors._warn import OneCall
from ...errors.vacuous import quietly
from ..faults.plan import Plan, brief, from_core
from .repeating import repetition
from .source import Source, refusal

if TYPE_CHECKING:
    from ..._core import World
    from ..base import Cluster
    from ..interface import ClusterInterface

__all__ = ["Journal", "RunRecord", "journaled"]

MAX_CALLS = 1_000
"""Maximum number of recorded calls. A longer replay would be too long to read."""

MANUAL = -1
"""Sentinel in ``RecordedCall.events`` for a call that was made in manual mode."""

AT_LAST_CALL = -1
"""Sentinel in ``RunRecord.now_ns`` for a record that ends before the other events of its last call's instant."""

_ATTRIBUTES = ("manual", "tolerance")
"""The recorded calls that are assignments."""

_SWITCH = "_use_ideal_hardware"
"""The recorded call by which a search removes the default costs. ``endure`` makes it by itself."""

_RECONFIGURATIONS = frozenset(
    {"add_server", "drain", "fail_fast", "flush_cache", "reshard", "set_weight", "_update_errors"}
    | {"change_membership", "join", "leave", "promote", "transfer_leadership"}
    | {"arm", "damage", "disarm", "drop", "edit", "service", "set_state", "suspect"}
)
"""The calls that disturb a running cluster as a fault does, so that their effect must not be taken for a warm-up."""

_P = ParamSpec("_P")
_R = TypeVar("_R")
_C = TypeVar("_C", bound="ClusterInterface")


class RecordedCall(NamedTuple):
    """A recorded call on a cluster.

    Attributes
    ----------
    now_ns : int
        The simulated time of the call, in nanoseconds.
    events : int or None
        The number of events so far, if more events of the same instant may have been pending; :data:`MANUAL` in manual
        mode; otherwise None.
    name : str
        The name of the cluster's method or, if ``again`` is given, of the top-level distlab function. Empty for a later
        step of such a function, which its own ``again`` does not repeat.
    arguments, options
        The positional and keyword arguments.
    again : callable, optional
        Repeats the call without waiting for its result.
    ended_ns : int
        The simulated time at which the call returned, if it ran the cluster.
    inside : bool
        Whether scheduled code made the call while an earlier call was running.
    events_before, events_after : int or None
        The number of events before the call, and when it returned. They tell whether the cluster ran between two calls
        of one instant.
    is_method : bool
        Whether ``name`` is a method of the cluster even though ``again`` is given.
    has_raised : bool
        Whether that method raised an exception.
    """

    now_ns: int
    events: int | None
    name: str
    arguments: tuple[Any, ...]
    options: Mapping[str, Any]
    again: Callable[[Any], object] | None = None
    ended_ns: int = 0
    inside: bool = False
    events_before: int | None = None
    events_after: int | None = None
    is_method: bool = False
    has_raised: bool = False
    part: str = ""  # the part of a system on which the call was made

    def do(self, cluster: Cluster) -> None:
        """Repeat the call on a cluster."""
        cluster = cast("Any", cluster)[self.part] if self.part else cluster
        if self.again is not None:
            self.again(cluster)
        elif self.name in _ATTRIBUTES:
            setattr(cluster, self.name, self.arguments[0])
        elif self.name == "fork":
            cluster._use_world(cluster._world.fork(self.options["seed"]))
        else:
            options = {name: _in(cluster, it) for name, it in self.options.items()}
            with quietly():  # the original call has issued its warnings
                getattr(cluster, self.name)(*(_in(cluster, it) for it in self.arguments), **options)

    @property
    def faults(self) -> Plan:
        """The faults that the call applied or scheduled."""
        if self.name == "apply_fault":
            return Plan([(units.seconds(self.now_ns), from_core(self.arguments[0]))])
        return next((it for it in self.arguments if isinstance(it, Plan)), Plan())

    def code(self, source: Source) -> str:
        """Return Python code that repeats the call."""
        if self.name == "_plan_faults":
            return f"{source.code(self.faults)}.apply(cluster)"
        if self.name == _SWITCH:
            return f"{source.code(Plan(hardware='ideal'))}.apply(cluster)"
        target = f"cluster[{self.part!r}]" if self.part else "cluster"
        if self.name in _ATTRIBUTES:
            return f"{target}.{self.name} = {source.code(self.arguments[0])}"
        arguments = (brief(self.faults[0][1]),) if self.name == "apply_fault" else self.arguments
        listed = source.arguments(arguments, self.options)
        if self.name == "fork":
            return f"cluster = cluster.fork({listed})"
        if self.again is not None and not self.is_method:
            return f"dl.{self.name}({target}, {listed})"
        call = f"{target}.{self.name}({listed})"
        return source.attempt(call) if self.has_raised else call


def journaled(method: Callable[Concatenate[_C, _P], _R]) -> Callable[Concatenate[_C, _P], _R]:
    """Decorate a method of a cluster so that its calls are recorded, but not the calls that it makes itself."""

    @wraps(method)
    def calls(self: _C, /, *arguments: _P.args, **options: _P.kwargs) -> _R:
        if not hasattr(self, "_journal"):  # called on the class
            allowed = f"a cluster, as in cluster.{method.__name__}(...); use dl.load(...) to open a saved cluster"
            raise ParameterTypeError("self", self, allowed)
        if self._journal.is_recording:
            return method(self, *arguments, **options)
        with OneCall(), self._written(method.__name__, arguments, options):
            return method(self, *arguments, **options)

    return calls


@dataclass
class Journal:
    """Records how a cluster was created, and the calls made on it. A system shares its journal with its parts."""

    made: tuple[tuple[Any, ...], dict[str, Any]] | None = None  # constructor arguments; None if loaded
    calls: list[RecordedCall] = field(default_factory=list)
    reconfigurations: list[tuple[int, str]] = field(default_factory=list)  # time in ns and part; the only saved field
    left_out: int = 0  # the number of calls beyond MAX_CALLS
    is_recording: bool = False
    is_inside: bool = False  # whether scheduled code is running inside another recorded call
    is_between: bool = False  # whether the run may have stopped between two events of one instant

    @contextmanager
    def recording(
        self,
        world: World,
        name: str,
        arguments: tuple[Any, ...],
        options: Mapping[str, Any],
        again: Callable[[Any], object] | None = None,
        part: str = "",
    ) -> Iterator[None]:
        """Record a call, and suppress the recording of the calls that it makes itself."""
        if self.is_recording:
            yield
            return
        count = len(self.calls)
        before = world.fingerprint, world.events, world.now, world.node_count
        if count < MAX_CALLS:
            events = MANUAL if world.manual else world.events if self.is_between else None
            call = RecordedCall(
                world.now, events, name, arguments, options, again, 0, self.is_inside, world.events, part=part
            )
            self.calls.append(call)
        else:
            self.left_out += 1
        self.is_recording = True
        try:
            yield
        except BaseException as error:
            after = world.fingerprint, world.events, world.now, world.node_count
            # If the call ran the cluster, a parameter error may come from a handler, so the call stays recorded.
            is_refused = isinstance(error, (ParameterError, ParameterTypeError, UnknownNode))
            has_no_effect = after == before and not isinstance(error, InvariantViolation)
            if has_no_effect or (is_refused and world.events == before[1]):
                del self.calls[count:]  # the call was rejected, or had no effect
            raise
        finally:
            self.is_recording = False
        # Calls at time 0 are part of the setup, except those that plan a fault.
        if name in _RECONFIGURATIONS and (before[2] or name == "arm"):
            self.reconfigurations.append((before[2], part))
        if count < MAX_CALLS:
            ended_ns = 0 if again is None else world.now
            call = self.calls[count]
            self.calls[count] = call._replace(ended_ns=ended_ns, events_after=world.events)

    @contextmanager
    def recording_run(
        self, world: World, name: str, arguments: tuple[Any, ...], options: Mapping[str, Any], start: Callable[..., Any]
    ) -> Iterator[None]:
        """Record a method that runs the cluster, and whose exceptions are results. ``start`` repeats its beginning."""
        index, is_nested = len(self.calls), self.is_recording
        try:
            with self.recording(world, name, arguments, options, start):
                if not is_nested and index < len(self.calls):
                    self.calls[index] = self.calls[index]._replace(is_method=True)
                yield
        except BaseException:
            if not is_nested and index < len(self.calls):
                call = self.calls[index]
                self.calls[index] = call._replace(ended_ns=world.now, events_after=world.events, has_raised=True)
            raise

    @contextmanager
    def recording_nested_calls(self) -> Iterator[None]:
        """Record the calls that scheduled code makes, even inside another recorded call."""
        before = self.is_recording, self.is_inside
        self.is_recording, self.is_inside = False, any(before)
        try:
            yield
        finally:
            self.is_recording, self.is_inside = before

    def copy(self) -> Journal:
        """Return the journal of a fork, on which no call is in progress."""
        calls, reconfigurations = list(self.calls), list(self.reconfigurations)
        return replace(self, calls=calls, reconfigurations=reconfigurations, is_recording=False, is_inside=False)

    def record(self, world: World, kind: type[Cluster], tolerance: Any, hardware: str | None) -> RunRecord:
        """Return the record of the run so far, for a cluster of this class with its own fault model or None."""
        last = next((it for it in reversed(self.calls) if it.name and not it.inside), None)
        has_run = last is not None and last.again is not None and last.ended_ns in (0, world.now)
        has_arrived = world.manual or self.is_recording or self.is_inside or has_run
        run = (world.seed, world.now, has_arrived, kind, tolerance)
        return RunRecord(*run, self.made, tuple(self.calls), self.left_out, hardware=hardware)


class RunRecord(NamedTuple):
    """A record of a run: how the cluster was created, and the calls made on it up to ``now_ns``."""

    seed: int
    now_ns: int
    has_arrived: bool  # whether repeating the calls already advances the cluster to now_ns
    kind: type[Cluster]
    tolerance: Any  # the instance's fault model, if it overrides that of its class
    made: tuple[tuple[Any, ...], dict[str, Any]] | None
    deeds: tuple[RecordedCall, ...]
    left_out: int
    history: str = ""  # code that returns the history being checked; empty if a recorded call checks it itself
    is_live: bool = False
    hardware: str | None = None  # the name of the hardware, if it has one and was the same in the whole run

    @property
    def time(self) -> float:
        """The end time of the record, in seconds."""
        return units.seconds(self.now_ns)

    @property
    def plan(self) -> Plan:
        """All faults that were applied or scheduled."""
        plans = [call.faults for call in self.deeds]
        schedule = next((plan._schedule for plan in plans if plan._schedule is not None), None)
        filled = [plan for plan in plans if plan]  # the entries of a single plan need no validation
        faults = filled[0] if len(filled) == 1 else (fault for plan in plans for fault in plan)
        variations = {name: seed for plan in reversed(plans) for name, seed in plan.variations.items()}
        after_repair = next((plan.after_repair for plan in plans if plan._sets_after_repair), None)
        return Plan(faults, variations=variations, after_repair=after_repair, hardware=self.hardware)._with(schedule)

    @property
    def is_complete(self) -> bool:
        """Whether it has every call since the cluster was created."""
        return self.made is not None and not self.left_out

    def creation(self, source: Source, call: str) -> str:
        """Return the statement that creates the cluster by a call. Hosts may need the folders of their project."""
        if self.made is None or not self.kind._forks_by_replay:
            return f"cluster = {call}"
        arguments, options = self.made
        programs = arguments[0].values() if arguments and isinstance(arguments[0], Mapping) else ()
        jobs = [call.arguments[1] for call in self.deeds if call.name == "execute"]
        has_scripts = any(isinstance(program, str | os.PathLike) for program in (*programs, *jobs))
        has_commands = any(isinstance(program, list | tuple) for program in (*programs, *jobs, options.get("client")))
        if has_scripts or options.get("private"):
            source.include_search_path()
        if has_scripts or has_commands or options.get("files"):
            return f"with {source.use(chdir)}({os.getcwd()!r}):\n    cluster = {call}"
        return f"cluster = {call}"

    def code(self, source: Source | None = None) -> str:
        """Return Python code that creates the cluster again, as ``cluster``, and repeats the calls.

        The definitions that the code needs are added to ``source``.
        """
        source, lines, now = source or Source(), self.kind._replay_remarks(), 0
        if self.made is None:
            source.require("cluster", "it was loaded from a file: cluster = dl.load(path)")
        else:
            lines.append(self.creation(source, f"{source.code(self.kind)}({source.arguments(*self.made)})"))
        if self.is_live:
            lines.append("cluster = cluster.live()  # the calls are the same, but a live run does not repeat exactly")
        if self.tolerance is not None:
            lines.append(f"cluster.tolerance = {source.code(self.tolerance)}")
        deeds, events = [it for it in self.deeds if it.name], None
        for index, call in enumerate(deeds):
            if call.inside or (call.name == _SWITCH and "endure" in (later.name for later in deeds[index + 1 :][:1])):
                continue
            if call.events == MANUAL:
                pass
            elif call.events is not None:
                if call.now_ns > now + 1:  # run to just before, because a per-event condition is slow
                    lines.append(f"cluster.run(until={units.seconds(call.now_ns - 1)!r})")
                reached = (
                    f'cluster.now >= {units.seconds(call.now_ns)!r} and cluster.metrics["events"] >= {call.events}'
                )
                lines.append(f"cluster.run_until(lambda: {reached})")
            elif call.now_ns > now or (events is not None and (call.events_before or 0) > events):
                lines.append(f"cluster.run(until={units.seconds(call.now_ns)!r})")
            now, events = max(call.now_ns, call.ended_ns), call.events_after
            for inner in takewhile(lambda it: it.inside, deeds[index + 1 :]):
                lines.append(f"cluster.at({units.seconds(inner.now_ns)!r}).do(lambda cluster: {inner.code(source)})")
            lines.append(call.code(source))
        if self.left_out:
            problem = (
                f"only the first {MAX_CALLS:,} calls on the cluster were recorded, and {self.left_out:,} are missing"
            )
            lines.insert(0, refusal(problem))
        return "\n".join(lines)

    def again(self, events: int, **changes: Any) -> Cluster:
        """Return a new cluster that has repeated the first ``events`` events of the run; later calls are scheduled.

        ``changes`` replace options of its constructor.
        """
        if self.made is None or self.left_out:
            raise ValueError(f"the cluster was loaded from a file, or more than {MAX_CALLS:,} calls were made on it")
        arguments, options = self.made
        with repetition(lambda: self.kind(*arguments, **options | changes), keep=True) as cluster:
            self._repeat_calls(cluster, events)
        return cluster

    def before(self, call: RecordedCall) -> Cluster:
        """Return a new cluster in the state in which one of the recorded calls found the original."""
        earlier = takewhile(lambda other: other is not call, self.deeds)
        deeds = (*earlier, call._replace(again=lambda _cluster: None))
        return self._replace(deeds=deeds, now_ns=AT_LAST_CALL).again(sys.maxsize)

    def _repeat_calls(self, cluster: Cluster, events: int) -> None:
        if self.tolerance is not None:
            cluster.tolerance = self.tolerance

        def advance(until_ns: int, max_events: int | None) -> None:
            """Run to ``until_ns``, or to event ``max_events`` of that instant, but not past ``events`` events."""
            world = cluster._world

            def should_continue() -> bool:
                has_arrived = max_events is not None and world.now >= until_ns and world.events >= max_events
                return world.events < events and not has_arrived

            if should_continue():
                world.run_while(should_continue, until_ns)

        for call in self.deeds:
            if call.events != MANUAL:
                advance(call.now_ns, call.events if call.events_before is None else call.events_before)
            if cluster._world.events < events:
                call.do(cluster)
            else:
                cluster._plan(max(call.now_ns, cluster._world.now), call.do)
        if not cluster.manual and self.now_ns != AT_LAST_CALL:
            advance(self.now_ns, None)

    @property
    def replay(self) -> str:
        """Python code that repeats the run up to the end of the record."""
        return self.replay_then("")

    def replay_of_check(self, model: str, options: Mapping[str, Any]) -> str:
        """Return code that repeats the run and the failed check of its history."""
        if not self.history:
            return self.replay
        arguments = ", ".join(["{}", *(f"{name}={{}}" for name in options)])
        return self.replay_then(f"{self.history}.check({arguments}).raise_if_bad()", model, *options.values())

    def replay_then(self, statement: str, *values: Any) -> str:
        """Return the code of :attr:`replay`, followed by a statement in which each ``{}`` is one of the values."""
        source = Source()
        try:
            lines = [self.code(source), *([] if self.has_arrived else [f"cluster.run(until={self.time!r})"])]
            lines += [statement.format(*map(source.code, values))] if statement else []
        except RecursionError:
            return refusal("an argument contains itself, or is nested too deeply to be written as code") + "\n"
        return source.program(lines)


def _in(cluster: Cluster, argument: Any) -> Any:
    """Translate an argument that refers to the original cluster into its counterpart in ``cluster``."""
    find = getattr(type(argument), "_in", None)
    return argument if find is None else find(argument, cluster)
