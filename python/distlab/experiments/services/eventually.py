"""The predicates of ``eventually=``, each of which must hold at some moment after the last repair."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from ... import units
from ...cluster import Cluster
from ...cluster.faults.tolerance import require_one_argument
from ...cluster.invariants import describe_states
from ...cluster.nodes.state_view import StateView
from ...errors import ParameterError, ParameterTypeError
from ...errors.vacuous import quietly
from ...exploring.exploration import _claims
from .control import wait

__all__ = ["awaiting", "named_predicates"]

Predicates = Mapping[str, Callable[..., object]]


def named_predicates(eventually: Any) -> Predicates:
    """Validate the argument ``eventually``, and return its predicates by name."""
    given = list(eventually) if isinstance(eventually, Iterator) else eventually
    found = {name: predicate for name, _, predicate in _claims("eventually", "eventually", given)}
    if isinstance(given, list | tuple) and len(found) < len(given):
        raise ParameterError("eventually", given, "predicates with distinct names, or a mapping of names to predicates")
    for name, predicate in found.items():
        require_one_argument(predicate, f"eventually[{name!r}]", "a plain function of a view")
    return found


@contextmanager
def awaiting(cluster: Cluster, predicates: Predicates, criteria: Mapping[str, Any]) -> Iterator[Mapping[str, str]]:
    """Evaluate the predicates in each step after the repair. After the block, run on until all have held.

    The block gets a mapping whose keys are the predicates that have yet to hold.
    """
    view, earlier, pending = cluster._view, cluster._swarm.after_step, dict.fromkeys(predicates, "")

    def evaluate() -> None:
        present = view.present()
        for name in list(pending):
            if (problem := _problem(name, predicates[name], present)) is None:
                del pending[name]
            else:
                pending[name] = problem

    def after_step() -> None:
        if earlier is not None:
            earlier()
        if pending and view.now_ns > criteria["healed"] and all(map(view.is_up, view.names)):
            evaluate()

    cluster._observe_steps(after_step)
    try:
        yield pending
        if pending:
            wait(cluster, lambda: not pending, criteria["deadline"])
            evaluate()
    finally:
        cluster._observe_steps(earlier)
    for name, problem in pending.items():
        waited = f"it never held in the {units.seconds(view.now_ns - criteria['healed']):g} s after the last repair"
        raise cluster._violation(name, f"{waited}: {problem or 'the run ends with ' + describe_states(cluster)}")


def _problem(name: str, predicate: Callable[..., object], view: StateView) -> str | None:
    """Return None if a predicate holds, and otherwise the message of its failed assertion, if any."""
    try:
        with quietly():
            result = predicate(view)
    except AssertionError as error:
        return str(error).partition("\n")[0]
    except Exception as error:
        error.add_note(f"in eventually[{name!r}]")
        raise
    if isinstance(result, Iterator) or (isinstance(result, list | tuple) and any(item is False for item in result)):
        raise ParameterTypeError(f"eventually[{name!r}]", result, "a result of True or False, such as all(...)")
    return None if result else "it returned None" if result is None else ""
