"""Model checking of clusters: converts the options for the native module, and replays steps."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from .. import units
from .._compat._aliases import renamed
from .._core import View
from ..errors import ParameterTypeError, PropertyViolation, StepImpossible
from ..errors.vacuous import quietly
from .counterexample import Counterexample
from .explorable import Explorable

__all__ = ["View", "replay", "setup"]

_DEFAULTS: dict[str, Any] = {
    "calls": None,
    "timing": "asynchronous",
    "messages": None,
    "partial_sends": None,
    "crashable": None,
    "byzantine": None,
    "partitionable": None,
    "eventual_repair": False,
    "history": False,
    "clock": "refused",
}

_CLOCKS = ("refused", "frozen")

_NEW_BY_OLD = {"liars": "byzantine", "mending": "eventual_repair"}
"""The old names of options, which the native module still uses."""


def setup(
    cluster: Explorable,
    budget: Any,
    invariants: bool | list[str],
    groups: Sequence[Sequence[str]] | None,
    given: Mapping[str, Any],
) -> dict[str, Any]:
    """Return the options of an exploration of a cluster as data for the native module."""
    if unknown := sorted(set(given) - set(_DEFAULTS) - set(_NEW_BY_OLD)):
        raise TypeError(f"explore() got unexpected keyword arguments {', '.join(unknown)}")
    options = {**_DEFAULTS, **renamed(given, _NEW_BY_OLD)}
    keyword = {new: old for old, new in _NEW_BY_OLD.items() if old in given}  # errors name the caller's keyword
    units.choice(options["timing"], "timing", ("asynchronous", "synchronous"))
    units.choice(options["clock"], "clock", _CLOCKS)
    if options["partial_sends"] is not None:
        options["partial_sends"] = units.flag(options["partial_sends"], "partial_sends")
    if options["messages"] is not None:
        units.choice(options["messages"], "messages", ("bag", "set", "fifo"))
    for name in ("crashable", "byzantine", "partitionable"):
        if options[name] is not None:
            options[name] = [cluster._known(it) for it in units.members(options[name], keyword.get(name, name), _NAMES)]
    byzantine, eventual_repair = options.pop("byzantine"), options.pop("eventual_repair")
    return {
        **options,
        "calls": list(_calls(cluster, options["calls"])),
        "history": units.flag(options["history"], "history"),
        "liars": byzantine,
        "mending": units.flag(eventual_repair, keyword.get("eventual_repair", "eventual_repair")),
        "faults": budget.to_data(),
        "invariants": invariants,
        "symmetric": [[cluster._known(it) for it in group] for group in groups or ()],
    }


_NAMES = "a list of names of nodes"


def _calls(cluster: Explorable, calls: Any) -> Iterable[tuple[str, list[Any]]]:
    if calls is None:
        return
    if not isinstance(calls, Mapping):
        raise ParameterTypeError("calls", calls, "a mapping of names of nodes to lists of calls")
    for node, requests in calls.items():
        if not isinstance(requests, list | tuple):
            raise ParameterTypeError(f"calls[{node!r}]", requests, "a list of calls")
        yield cluster._known(node), [cluster._request_data(node, call, f"calls[{node!r}]") for call in requests]


def replay(
    cluster: Explorable,
    steps: list[Any],
    calls: Any,
    strict: bool,
    invariants: bool | Iterable[str],
    always: Mapping[str, Callable[[Any], object]],
    clock: str = "refused",
) -> Any:
    """Return a fork of a cluster that has replayed these steps: see :meth:`Cluster.replay`."""
    units.choice(clock, "clock", _CLOCKS)
    if not isinstance(always, Mapping):
        raise ParameterTypeError("always", always, "a mapping of names to predicates of a cluster")
    for name, predicate in always.items():
        if not callable(predicate):
            raise ParameterTypeError(f"always[{name!r}]", predicate, "a predicate of a cluster")
    fork = cluster.fork()
    if invariants is not False:
        with units.called("invariants", "check_invariants"):
            fork.watch(invariants)
    always = fork._with_memories(always)
    fork.set_trace("full")  # a replay does so anyway, but the cluster must know which earlier rows it lacks
    fork._world.begin_replay(list(_calls(cluster, calls)))
    fork._mark_step(is_start=True)
    for index, step in enumerate(steps):
        with fork._annotating_violations():
            try:
                fork._world.replay(step, index, clock)
            except StepImpossible:
                if strict:
                    raise
                break
        if invariants is not False:
            fork._check_now()
        fork._mark_step()
        for name, predicate in always.items():
            if (detail := _violation(predicate, fork)) is not None:
                found = _counterexample(cluster, name, steps[: index + 1], detail=detail, calls=calls, clock=clock)
                found._keep_recording(fork)
                raise PropertyViolation(name, found)
    return fork


def _violation(predicate: Callable[[Any], object], cluster: Explorable) -> str | None:
    """Return None if a predicate holds, and otherwise the message of its failed assertion, which may be empty."""
    try:
        with quietly():
            return None if predicate(cluster) else ""
    except AssertionError as error:
        return str(error).partition("\n")[0]


def _counterexample(cluster: Explorable, name: str, steps: list[Any], **attributes: Any) -> Counterexample:
    kinds = [next(iter(it)) if isinstance(it, Mapping) else str(it) for it in steps]
    return Counterexample(cluster.fork(), name, "always", steps, kinds, [], replies=[], **attributes)
