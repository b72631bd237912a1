"""Records the calls made on a cluster, so that the run can be repeated, or written as code that repeats it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import wraps
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Concatenate, NamedTuple, ParamSpec, Self, TypeVar, cast

from .. import units
from .._aliases import normalized
from ..errors import InvariantViolation, ParameterError, ParameterTypeError, UnknownNode
from . import watching
from .plan import Plan, brief, from_core
from .source import Source, refusal

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["Diary", "Journal", "journaled"]

MOST = 1_000
"""How many calls are kept: longer code would be of no use."""

BY_HAND = -1
"""Instead of a number of events: the cluster was in manual mode."""

_P = ParamSpec("_P")
_R = TypeVar("_R")
_C = TypeVar("_C", bound="Journal")


class Deed(NamedTuple):
    """A call made on a cluster.

    Attributes
    ----------
    now_ns : int
        The simulated time of the call, in nanoseconds.
    events : int or None
        How many events had happened, if other events of the same time were still to come; or :data:`BY_HAND`.
    name : str
        The method of the cluster; or, if ``again`` is given, the function of the package. Empty for a part of an
        earlier call that ``again`` of that call does not repeat.
    arguments, options
        The positional and keyword arguments.
    again : callable, optional
        Repeats the call without waiting for its result.
    ended_ns : int
        The simulated time at which the call returned, if it ran the cluster.
    inside : bool
        Whether planned code made the call while an earlier call was running.
    """

    now_ns: int
    events: int | None
    name: str
    arguments: tuple[Any, ...]
    options: Mapping[str, Any]
    again: Callable[[Any], object] | None = None
    ended_ns: int = 0
    inside: bool = False

    def do(self, cluster: Cluster) -> None:
        """Repeat the call on a cluster."""
        if self.again is not None:
            self.again(cluster)
        elif self.name == "manual":
            cluster.manual = self.arguments[0]
        elif self.name == "fork":
            cluster._world = cluster._world.fork(self.options["seed"])
            cluster._connect()
        else:
            options = {name: _in(cluster, it) for name, it in self.options.items()}
            getattr(cluster, self.name)(*(_in(cluster, it) for it in self.arguments), **options)

    @property
    def faults(self) -> Plan:
        """The faults that the call applied or planned."""
        if self.name == "strike":
            return Plan([(units.seconds(self.now_ns), from_core(self.arguments[0]))])
        return next((it for it in self.arguments if isinstance(it, Plan)), Plan())

    def code(self, source: Source) -> str:
        """Return Python code that repeats the call."""
        if self.name == "_plan_faults":
            return f"{self.faults.to_code()}.apply(cluster)"
        if self.name == "manual":
            return f"cluster.manual = {self.arguments[0]}"
        arguments = (brief(self.faults[0][1]),) if self.name == "strike" else self.arguments
        listed = source.arguments(arguments, self.options)
        if self.name == "fork":
            return f"cluster = cluster.fork({listed})"
        return f"cluster.{self.name}({listed})" if self.again is None else f"dl.{self.name}(cluster, {listed})"


def journaled(method: Callable[Concatenate[_C, _P], _R]) -> Callable[Concatenate[_C, _P], _R]:
    """Decorate a method of a cluster so that its calls are recorded, but not the calls that it makes itself."""

    @wraps(method)
    def calls(self: _C, /, *arguments: _P.args, **options: _P.kwargs) -> _R:
        if not isinstance(self, Journal):  # called on the class
            allowed = f"a cluster, as in cluster.{method.__name__}(...); dl.load(...) opens one that was saved"
            raise ParameterTypeError("self", self, allowed)
        if self._is_writing:
            return method(self, *arguments, **options)
        with self._written(method.__name__, arguments, options):
            return method(self, *arguments, **options)

    return calls


class Journal:
    """Records how a cluster was created, and the calls made on it."""

    _made: tuple[tuple[Any, ...], dict[str, Any]] | None = None  # None: it was read from a file
    _deeds: list[Deed]
    _left_out: int = 0
    _is_writing: bool = False
    _is_inside: bool = False  # whether it is planned code that writes, while something longer is under way
    _is_between: bool = False  # whether it may stand in the middle of an instant

    def __new__(cls, *arguments: Any, **options: Any) -> Self:
        self = super().__new__(cls)
        self._made, self._deeds = normalized(cls, arguments, options), []
        watching.made(self)
        return self

    @contextmanager
    def _written(
        self,
        name: str,
        arguments: tuple[Any, ...],
        options: Mapping[str, Any],
        again: Callable[[Any], object] | None = None,
    ) -> Iterator[None]:
        """Writes down something that is done, and not what that does in turn."""
        if self._is_writing:
            yield
            return
        world, count = cast("Cluster", self)._world, len(self._deeds)
        before = world.fingerprint, world.events, world.now, world.node_count
        if count < MOST:
            events = BY_HAND if world.manual else world.events if self._is_between else None
            self._deeds.append(Deed(world.now, events, name, arguments, options, again, 0, self._is_inside))
        else:
            self._left_out += 1
        self._is_writing = True
        try:
            yield
        except BaseException as error:
            after = world.fingerprint, world.events, world.now, world.node_count
            # In a call that runs the cluster, a handler may be the one whose argument was refused.
            is_refused = isinstance(error, (ParameterError, ParameterTypeError, UnknownNode))
            has_no_effect = after == before and not isinstance(error, InvariantViolation)
            if has_no_effect or (is_refused and world.events == before[1]):
                del self._deeds[count:]  # it was refused, or has come to nothing
            raise
        finally:
            self._is_writing = False
        if again is not None and count < MOST:
            self._deeds[count] = self._deeds[count]._replace(ended_ns=world.now)

    def _record(self, name: str, options: Mapping[str, Any]) -> None:
        """Record a call that has already been made."""
        with self._written(name, (), options):
            pass

    @contextmanager
    def _on_its_own(self) -> Iterator[None]:
        """Writes down what planned code does, whatever is under way."""
        before = self._is_writing, self._is_inside
        self._is_writing, self._is_inside = False, any(before)
        try:
            yield
        finally:
            self._is_writing, self._is_inside = before

    def _forget_others(self) -> None:
        """Goes on with a journal of its own, from a copy."""
        self._deeds, self._is_writing, self._is_inside = list(self._deeds), False, False

    def _diary(self) -> Diary:
        """What is known of the run so far, to be asked later."""
        cluster = cast("Cluster", self)
        last = next((it for it in reversed(self._deeds) if it.name and not it.inside), None)
        has_run = last is not None and last.again is not None and last.ended_ns in (0, cluster._world.now)
        is_there = cluster.manual or self._is_writing or self._is_inside or has_run
        run = (cluster.seed, cluster._world.now, is_there, type(cluster), vars(self).get("tolerance"))
        return Diary(*run, self._made, tuple(self._deeds), self._left_out)

    def _complained(self, invariant: str, detail: str) -> InvariantViolation:
        """What is raised where something does not hold that is asked of the whole run."""
        cluster, diary = cast("Cluster", self), self._diary()
        found = (invariant, detail, diary.seed, cluster._world.events, diary.time, None, cluster.trace)
        return InvariantViolation(*found, diary.replay, diary.plan)


class Diary(NamedTuple):
    """How a cluster was created, and the calls made on it up to a time."""

    seed: int
    now_ns: int
    is_there: bool  # whether what was done leads to that time by itself
    kind: type[Cluster]
    tolerance: Any  # if it is not that of its kind
    made: tuple[tuple[Any, ...], dict[str, Any]] | None
    deeds: tuple[Deed, ...]
    left_out: int
    history: str = ""  # code for the history that this belongs to; empty if a recorded call checks it by itself

    @property
    def time(self) -> float:
        """That time, in seconds."""
        return units.seconds(self.now_ns)

    @property
    def plan(self) -> Plan:
        """All faults that were applied or planned."""
        return Plan(fault for deed in self.deeds for fault in deed.faults)

    def code(self, source: Source | None = None) -> str:
        """Return Python code that creates the cluster again, as ``cluster``, and repeats the calls.

        The definitions that the code needs are added to ``source``.
        """
        source, lines, now = source or Source(), [], 0
        if self.made is None:
            source.require("cluster", "it was loaded from a file: cluster = dl.load(path)")
        else:
            lines.append(f"cluster = {source.code(self.kind)}({source.arguments(*self.made)})")
        if self.tolerance is not None:
            lines.append(f"cluster.tolerance = {source.code(self.tolerance)}")
        deeds = [it for it in self.deeds if it.name]
        for place, deed in enumerate(deeds):
            if deed.inside:
                continue
            if deed.events == BY_HAND:
                pass
            elif deed.events is not None:
                if deed.now_ns > now + 1:  # to just before, since what is asked after every event takes its time
                    lines.append(f"cluster.run(until={units.seconds(deed.now_ns - 1)!r})")
                there = f'cluster.now >= {units.seconds(deed.now_ns)!r} and cluster.metrics["events"] >= {deed.events}'
                lines.append(f"cluster.run_until(lambda: {there})")
            elif deed.now_ns > now:
                lines.append(f"cluster.run(until={units.seconds(deed.now_ns)!r})")
            now = max(deed.now_ns, deed.ended_ns)
            for inner in takewhile(lambda it: it.inside, deeds[place + 1 :]):
                lines.append(f"cluster.at({units.seconds(inner.now_ns)!r}).do(lambda cluster: {inner.code(source)})")
            lines.append(deed.code(source))
        if self.left_out:
            problem = f"only the first {MOST:,} calls on the cluster were recorded, and {self.left_out:,} are missing"
            lines.insert(0, refusal(problem))
        return "\n".join(lines)

    def again(self, events: int) -> Cluster:
        """Return a new cluster that has repeated the run up to ``events`` events; later calls are planned."""
        if self.made is None or self.left_out:
            raise ValueError("it was read from a file, or too much was done to it")
        arguments, options = self.made
        cluster = self.kind(*arguments, **options)
        if self.tolerance is not None:
            cluster.tolerance = self.tolerance

        def go_on(until_ns: int, most: int | None) -> None:
            """Runs up to a time, or a place within that instant, if so many events do not come first."""
            world = cluster._world

            def goes_on() -> bool:
                is_there = most is not None and world.now >= until_ns and world.events >= most
                return world.events < events and not is_there

            if goes_on():
                world.run_while(goes_on, until_ns)

        for deed in self.deeds:
            if deed.events != BY_HAND:
                go_on(deed.now_ns, deed.events)
            if cluster._world.events < events:
                deed.do(cluster)
            else:
                cluster._plan(max(deed.now_ns, cluster._world.now), deed.do)
        if not cluster.manual:
            go_on(self.now_ns, None)
        return cluster

    @property
    def replay(self) -> str:
        """Python code that repeats the run up to that time."""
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
            lines = [self.code(source), *([] if self.is_there else [f"cluster.run(until={self.time!r})"])]
            lines += [statement.format(*map(source.code, values))] if statement else []
        except RecursionError:
            return refusal("an argument contains itself, or is nested too deeply to be written as code") + "\n"
        return source.program(lines)


def _in(cluster: Cluster, argument: Any) -> Any:
    """An argument of a call that is repeated on another cluster: what belongs to the old one is found again there."""
    find = getattr(type(argument), "_in", None)
    return argument if find is None else find(argument, cluster)
