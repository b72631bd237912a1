"""Invariants of a cluster: those of built-in protocols, and predicates written in Python."""

from __future__ import annotations

import inspect
import reprlib
import weakref
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from types import FunctionType, MappingProxyType, MethodType
from typing import Any, Self, TypeAlias, cast

import numpy as np

from .. import units
from .._core import World
from ..checkers._trace_gaps import IN_INVARIANT
from ..errors import InvariantViolation, ParameterError, ParameterTypeError, warn
from ..errors.vacuous import QUIET
from .interface import ClusterInterface
from .nodes.inspection import attributes_of, has_status
from .nodes.remembering import Remembered, expanded, native_properties, takes_memory
from .nodes.state_view import StateView
from .replay.journal import journaled

__all__ = ["Invariants", "Monitored", "invariant", "selection"]

Predicate: TypeAlias = Callable[..., object]

Invariants: TypeAlias = bool | Iterable[str | Predicate] | Mapping[str, Predicate] | Predicate
"""Selects invariants: all or none, some by name, or further predicates."""

Selection: TypeAlias = bool | list[str | Predicate] | dict[str, Predicate]

_ALLOWED = "True, False, a list of names, or a mapping of names to predicates"

_MARK = "_is_distlab_invariant"

_SHORT = reprlib.Repr()
_SHORT.maxdict = _SHORT.maxlist = _SHORT.maxtuple = 8


def _like_staticmethod(decorator: Callable[..., object]) -> type[staticmethod[..., object]]:
    """Present a decorator to type checkers as ``staticmethod``. With any other, pyright takes ``view`` for ``self``."""
    return cast("type[staticmethod[..., object]]", decorator)


@_like_staticmethod
def invariant(predicate: Callable[..., object]) -> Callable[..., object]:
    """Declare an invariant in the class of a node. Swarms and model checking check it under its name.

    A plain run does so with ``check_invariants=True``, or after :meth:`Cluster.watch`.

    Parameters
    ----------
    predicate : callable
        A function without ``self`` that is given a :class:`View` of the whole cluster, and returns whether the
        invariant holds. It may also fail an ``assert``, whose message is then reported. It must not change the nodes.
        ``view.node(name)`` is None while that node is down. ``view.now`` is the true time in seconds, which model
        checking does not have. ``view.log(name)`` is the node's ``cx.log``, also while it is down.

        With a second parameter ``memory``, it gets a dict in which it can keep plain data from one step to the next,
        also across crashes. Forks, saved clusters and model checking carry that dict as state. Such an invariant is
        called after each step of a node, whose name is ``view.changed``, and its view has only ``nodes``, ``node``,
        ``up``, ``status``, ``log`` and ``now`` besides.

        A third parameter ``replies`` gets the operations that ``view.changed`` has completed in the step, each with
        ``request``, ``outcome`` and ``result``. A reply that waits for the disk is seen when it is sent, in one more
        call; one that a crash has lost is never seen.

    Notes
    -----
    If a crash undoes a handler's writes, the invariant is called with two copies of ``memory``, from before and after
    that handler. A run fails only when the invariant has failed with every copy. The memory also gets a second copy if
    a power loss undoes writes that waited for a slow or hung disk, unless an output has already revealed them, as with
    ``at_once=True``. The earlier copy is then from before the first lost write, so it also forgets what other nodes
    have done since.

    Examples
    --------
    >>> import distlab as dl
    >>> class Usurper(dl.Node):
    ...     leads = False
    ...     def on_call(self, cx, op, call):
    ...         self.leads = True
    ...     @dl.invariant
    ...     def one_leader(view):
    ...         return sum(view.node(name).leads for name in view.nodes if view.up(name)) <= 1
    >>> cluster = dl.Cluster.of([Usurper(), Usurper()], check_invariants=True)
    >>> cluster.invariants()
    ['one_leader']
    >>> cluster.explore(calls={"n0": ["lead"], "n1": ["lead"]}).violation.property
    'one_leader'
    """
    function = predicate.__func__ if isinstance(predicate, staticmethod) else predicate
    parameters = list(inspect.signature(function).parameters) if inspect.isfunction(function) else []
    count = function.__code__.co_argcount if takes_memory(function) else 1
    if len(parameters) != count or parameters[0] in ("self", "cls"):
        allowed = "a function of (view) or (view, memory), without self; a third parameter must be named replies"
        raise ParameterTypeError("predicate", predicate, allowed)
    setattr(function, _MARK, True)
    return staticmethod(function)


def selection(invariants: Invariants, parameter: str) -> Selection:
    """Validate the type of a selection of invariants, and return it in a form that can be used more than once."""
    if isinstance(invariants, bool | np.bool_):
        return bool(invariants)
    if isinstance(invariants, Mapping):
        for name, predicate in invariants.items():
            if not isinstance(name, str) or not callable(predicate):
                raise ParameterTypeError(f"{parameter}[{name!r}]", predicate, "a name, and a predicate of a view")
        return dict(invariants)
    if callable(invariants):
        return {_name_of(invariants): invariants}
    chosen = units.members(invariants, parameter, _ALLOWED)
    names = [_name_of(it) for it in chosen if callable(it)]
    if len(set(names)) < len(names):
        raise ParameterError(parameter, names, "predicates with distinct names, or a mapping of names to predicates")
    return dict(zip(names, chosen, strict=True)) if names and len(names) == len(chosen) else chosen  # only names select


def _name_of(predicate: Predicate) -> str:
    return str(getattr(predicate, "__name__", type(predicate).__name__))


def predicates_in(chosen: Selection) -> dict[str, Predicate]:
    """Return the predicates that a selection adds, by name."""
    if isinstance(chosen, list):
        return expanded({_name_of(it): it for it in chosen if callable(it)})
    return expanded(chosen) if isinstance(chosen, dict) else {}


class _ClassOrInstanceMethod(classmethod):  # type: ignore[type-arg]
    """A class method that receives the instance instead of the class if it is called on an instance."""

    def __get__(self, instance: Any, owner: type | None = None, /) -> Any:
        return MethodType(self.__func__, owner if instance is None else instance)


class Monitored(ClusterInterface):
    """Checks invariants after every step of a cluster."""

    _added: Mapping[str, Predicate] = MappingProxyType({})  # predicates that were passed as arguments, by name
    _stateless: Mapping[str, Predicate] = MappingProxyType({})  # the monitored predicates that have no memory
    _saved_memories: tuple[int, dict[str, bytes]] | None = None  # those in a loaded file, and its number of events
    _state_view: StateView | None = None
    _violated: tuple[Any, ...] | None = None  # arguments of the InvariantViolation that has stopped the cluster

    @journaled
    def watch(self, invariants: Invariants = True) -> Self:
        """Check invariants after every step from now on.

        Parameters
        ----------
        invariants : bool, list of str, mapping of str to callable, or callable
            All of :meth:`invariants` (True), none (False), or some by name. Predicates are added to the cluster's
            invariants under their names, and are checked along with all others, unless a list also has names:
            see :func:`distlab.invariant`.
        """
        chosen = self._named_invariants(invariants)
        self._native_properties(predicates_in(chosen))
        self._added = {**self._added, **predicates_in(chosen)}
        self._selected = chosen
        self._unsaved_invariants = tuple(name for name in self._unsaved_invariants if name not in self._added)
        built_in, own = self._split_invariants(chosen)
        properties = self._native_properties(own)
        events, memories = self._saved_memories or (None, {})
        if properties and events == self._world.events:  # after further steps, a saved memory would be out of date
            self._world.load_memories(properties, memories)
        self._is_watched = bool(built_in or own)
        self._check_each_step(own)
        with self._annotating_violations():
            self._world.watch(built_in, *([properties] if properties else []))
        return self

    @contextmanager
    def _unwatched(self) -> Iterator[None]:
        """Check no invariants during a block, and then the same ones with empty memories."""
        self._check_each_step({})
        self._world.watch(False)
        try:
            yield
        finally:
            self.watch(self._selected)

    def _native_properties(self, predicates: Mapping[str, Predicate]) -> list[dict[str, Any]]:
        properties = native_properties(predicates, self._world)
        if properties and (self._forks_by_replay or not self._world.python_nodes()):
            raise ParameterError("check_invariants", properties[0]["name"], "no memory: that needs nodes of dl.Node")
        return properties

    def _with_memories(self, predicates: Mapping[str, Predicate]) -> dict[str, Predicate]:
        """Prepare for model checking or its replay, which see each change of a log in its own step.

        Keeps the memories that these predicates and the watched ones read, and returns the predicates, expanded.
        """
        predicates = expanded(predicates)
        if self._native_properties(predicates):
            self._world.load_memories(self._native_properties({**self._monitored, **predicates}), {})
        self._world.compare_logs(each_step=True)
        return predicates

    def _violations(self) -> list[tuple[str, str, str]]:
        return self._world.violations()

    @_ClassOrInstanceMethod
    def invariants(self: Any) -> list[str]:
        """Return the names of the invariants of this system; for a cluster, also of those written in Python."""
        built_in = set(World.invariants(self._traits.protocol))
        if isinstance(self, type):
            return sorted(built_in)
        return sorted({*self._predicates(), *(() if self._is_all_python else built_in)})

    def _named_invariants(self, invariants: Invariants) -> Selection:
        chosen = selection(invariants, "check_invariants")
        if isinstance(chosen, list):
            known, added = self.invariants(), [*predicates_in(chosen)]
            if unknown := [it for it in chosen if not callable(it) and it not in known and it not in added]:
                some = f"some of {', '.join(known)}" if known else "predicates: these nodes declare no @dl.invariant"
                raise ParameterError("check_invariants", unknown, f"True, False, or {some}")
        return chosen

    def _predicates(self) -> dict[str, Predicate]:
        """Return all invariants written in Python: those declared by the classes of nodes, and those added."""
        found: dict[str, Predicate] = {}
        for kind in dict.fromkeys(map(type, self._world.python_nodes().values())):
            members = {name: member for base in kind.__mro__[-2::-1] for name, member in vars(base).items()}
            for name in sorted(members):
                member = members[name]
                while isinstance(member, staticmethod):
                    member = member.__func__
                is_invariant = hasattr(member if isinstance(member, FunctionType | type) else type(member), _MARK)
                if is_invariant and self._added.get(name, found.setdefault(name, member)) is not member:
                    is_added = getattr(self._added.get(name), "source", None) is member
                    found |= {} if is_added else {f"{kind.__name__}.{name}": member}  # another one has this name
                elif is_invariant and found[name] is not member:
                    found[f"{kind.__name__}.{name}"] = member
        return expanded(found) | dict(self._added)

    def _split_invariants(self, chosen: Selection) -> tuple[bool | list[str], dict[str, Predicate]]:
        """Return the built-in invariants of a selection, and its predicates."""
        if chosen is False:
            return False, {}
        known = self._predicates()
        if not isinstance(chosen, list):
            return True, known | predicates_in(chosen)
        names = [it for it in chosen if isinstance(it, str)]
        own = {name: known[name] for name in names if name in known}
        return [name for name in names if name not in own], own | predicates_in(chosen)

    def _check_each_step(self, predicates: Mapping[str, Predicate]) -> None:
        self._monitored, self._violated = predicates, None
        self._connect()

    def _use_world(self, world: World) -> None:
        self._world = world
        self._connect()

    def _observe_steps(self, observer: Callable[[], None] | None) -> None:
        self._swarm.after_step = observer
        self._connect()

    def _connect(self) -> None:
        """Have the world call ``_check_now`` after each step. A weak reference avoids a cycle."""
        self._state_view, cluster = None, weakref.ref(self)
        self._stateless = {name: it for name, it in self._monitored.items() if not isinstance(it, Remembered)}

        def check() -> None:
            if (alive := cluster()) is not None:
                alive._check_now()

        self._world.observe(check if self._monitored or self._swarm.after_step is not None else None)

    def _check_now(self) -> None:
        """Raise an :class:`InvariantViolation` if a watched predicate does not hold, or did not earlier."""
        world, view, stateless = self._world, self._state_view, self._stateless
        if (after_step := self._swarm.after_step) is not None:
            after_step()
        if self._violated is None and (stateless or world.violations()):
            if view is None or view._world is not world or len(view.nodes) != world.node_count:
                view = self._state_view = StateView(world)
            has_failed_natively = len(stateless) < len(self._monitored) and world.violations()
            token = QUIET.set(True)  # as in `with quietly()`, which takes as long as a small predicate
            in_invariant = IN_INVARIANT.set(True)
            try:
                for name, predicate in (self._monitored if has_failed_natively else stateless).items():
                    if (problem := self._problem(name, predicate, view)) is not None:
                        time = units.seconds(world.now)
                        self._violated = (name, problem, world.seed, world.events, time, world.last_node)
                        break
            finally:
                IN_INVARIANT.reset(in_invariant)
                QUIET.reset(token)
        if self._violated is not None:
            with self._annotating_violations():
                raise InvariantViolation(*self._violated)

    def _compare_logs(self) -> None:
        """Check the entries of long logs that the steps since their last full comparison have skipped."""
        if len(self._stateless) < len(self._monitored) and self._world.compare_logs():
            self._check_now()

    def _problem(self, name: str, predicate: Predicate, view: StateView) -> str | None:
        """Evaluate a predicate. Return a description of the violation, or None if it holds."""
        try:
            result = predicate(view)
        except AssertionError as error:
            return str(error).partition("\n")[0] or f"an assertion failed with {describe_states(self)}"
        except Exception as error:
            down = ", ".join(it for it in view.nodes if not view.up(it))
            hint = f"; view.node() is None for nodes that are down: {down}" if down else ""
            error.add_note(f"in the invariant {name!r}, at t = {units.seconds(self._world.now):.9g} s{hint}")
            raise
        if result is True:
            return None
        if result is None:
            return "it returned None: an invariant must return True when it holds"
        if isinstance(result, Iterator | list | tuple | str | Awaitable):  # truthy regardless of its contents
            raise ParameterTypeError(f"invariants[{name!r}]", result, "a result of True or False, such as all(...)")
        return None if result else f"it does not hold with {describe_states(self)}"

    def _watch_again(self, names: Iterable[str], memories: dict[str, bytes]) -> None:
        """Check the predicates that were watched when the cluster was saved. A file holds their names, not code."""
        known = self._predicates()
        watched = {name: known[name] for name in names if name in known}
        if properties := native_properties(watched, None):
            self._world.load_memories(properties, memories)
        self._check_each_step(watched)
        if missing := [name for name in names if name not in known]:
            self._saved_memories, self._unsaved_invariants = (self._world.events, memories), tuple(missing)
            text = f"the invariants {', '.join(missing)} are functions, which are not saved: pass them to watch() again"
            warn(RuntimeWarning, "unsaved invariants", text)


def describe_states(cluster: ClusterInterface) -> str:
    """Describe the first few nodes by their status, or by their attributes if they report none, and their logs."""
    world = cluster._world
    own = world.python_nodes()

    def state(name: str) -> str:
        if not world.is_up(name):
            return "down"
        is_plain = name in own and not has_status(world.object(name))
        return _SHORT.repr(attributes_of(world.object(name)) if is_plain else world.status(name))

    def with_log(name: str) -> str:
        log = world.node_log(name)
        return f"{state(name)} and {log!r}" if log else state(name)

    names = world.names[: -world.client_count or None]
    return ", ".join(f"{name} {with_log(name)}" for name in names[:7]) + (", ..." if len(names) > 7 else "")
