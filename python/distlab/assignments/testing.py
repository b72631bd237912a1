"""The tools that the tests of an assignment use: points, and checks whose failures can be replayed."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import pytest

from .. import units
from .._usercode.hidden_runs import current_log
from ..course.assignments.isolation import isolated
from ..errors import BudgetExceeded, NoVerdict, PropertyViolation

if TYPE_CHECKING:
    from ..cluster import Cluster
    from ..exploring.exploration import Exploration

__all__ = ["model_check", "points", "require"]

Test = Callable[..., None]


def points(value: int, *, runs: int = 1) -> Callable[[Test], Test]:
    """Decorate a test of an assignment. It then also fails if it is skipped, or if the nodes share state.

    Parameters
    ----------
    value : int
        The points for passing with every seed; a test without a verdict earns none. It must be a literal, because the
        grader reads it from the source.
    runs : int
        The number of seeds, which the test receives as ``dl_seed``.
    """
    units.count(value, "value")

    def decorate(test: Test) -> Test:
        @wraps(test)
        def guarded(*arguments: Any, **fixtures: Any) -> None:
            try:
                isolated(lambda: test(*arguments, **fixtures), Path(inspect.getfile(test)))
            except BudgetExceeded as error:  # the checker has given up, which shows no mistake
                raise NoVerdict(str(error)) from error
            except (pytest.skip.Exception, pytest.xfail.Exception) as error:  # the plugin tolerates skipped seeds
                if (log := current_log()) is not None and log.other_run is not None:
                    raise  # the seed has passed, and the plugin skips the rest of its repetition
                raise AssertionError(f"a solution must not skip a test: {error}") from error

        return cast(Test, pytest.mark.distlab(runs=runs)(guarded))

    return decorate


def require(cluster: Cluster, predicate: Callable[..., object], *arguments: Any) -> None:
    """Assert ``predicate(cluster, *arguments)``, so that the replay of a failure fails in the same way.

    Parameters
    ----------
    cluster : Cluster
        The cluster to check.
    predicate : callable
        A function that returns True if the property holds, and otherwise returns False or fails an assertion.
    *arguments
        Further arguments of the predicate, as plain data.
    """
    with _replayed_by(cluster, "assert {}(cluster" + ", {}" * len(arguments) + ")", predicate, *arguments):
        if not predicate(cluster, *arguments):
            raise AssertionError(f"{predicate.__name__} does not hold at {cluster._now:g} s")


def model_check(cluster: Cluster, **options: Any) -> Exploration:
    """Model-check a cluster, and fail with a counterexample. A search that ends at a limit without one passes.

    Parameters
    ----------
    cluster : Cluster
        The initial state.
    **options
        As for :meth:`Cluster.explore`. Give ``max_states`` or ``walks``, since a solution's states may be unbounded.
        Every property in ``sometimes`` must be seen within that limit.
    """
    with _replayed_by(cluster, "{}(cluster, **{})", model_check, options):
        found = cluster.explore(**options)
        if found.violation is not None:
            raise PropertyViolation(found.violation.property, found.violation)
        if reasons := found.reasons or ([found.vacuous] if found.vacuous else []):
            raise NoVerdict(*reasons)
        if unseen := [it.name for it in found.properties if it.claim == "sometimes" and it.outcome != "seen"]:
            raise AssertionError(f"the model checker found no state in which this holds: {', '.join(unseen)}")
    return found


@contextmanager
def _replayed_by(cluster: Cluster, statement: str, *values: Any) -> Iterator[None]:
    """Give an exception of the block the code that the plugin saves: the run so far, and then ``statement``."""
    record = cluster._run_record()
    try:
        yield
    except Exception as error:
        vars(error).update(seed=cluster.seed, replay=record.replay_then(statement, *values))
        raise
