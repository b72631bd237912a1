"""Validates the grid of a sweep, and checks that the experiment takes its parameters."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from difflib import get_close_matches
from typing import Any

import numpy as np

from ..._support._room import collected
from ...errors import ParameterError, ParameterTypeError
from ...errors.guesses import reject_unknown

Experiment = Callable[..., Any]

OPTIONS = ("grid", "seeds", "executor", "keep", "progress")
"""The keywords of ``sweep`` that are no parameters of the experiment."""


def grid_of(
    experiment: Experiment, grid: Mapping[str, Iterable[Any]], keywords: Mapping[str, Any]
) -> dict[str, list[Any]]:
    """Return the values of each parameter: those of ``grid``, and then those that were given as keywords."""
    if "seed" in grid:
        raise ParameterError("grid", "seed", "parameters other than seed: pass seeds as seeds=")
    found = {name: _values(name, values, f"grid[{name!r}]") for name, values in grid.items()}
    named = _parameter_names(experiment)
    for name, values in keywords.items():
        if name in found:
            raise ParameterError(name, values, "its values either as a keyword or in grid, not in both")
        # A function with **options takes any name, even a misspelt option of the sweep.
        is_plausible = isinstance(values, Iterable) and not get_close_matches(name, OPTIONS, cutoff=0.8)
        if name not in named and (not is_plausible or _mismatch(experiment, {name: None}, is_partial=True)):
            reject_unknown("sweep", {name: values}, [*named, *OPTIONS], {})
        found[name] = _values(name, values, name)
    return found


def _values(name: Any, values: Any, parameter: str) -> list[Any]:
    if not isinstance(name, str) or isinstance(values, str) or not isinstance(values, Iterable):
        raise ParameterTypeError(parameter, values, "a list of values")
    if found := [value.item() if isinstance(value, np.generic) else value for value in collected(values, parameter)]:
        return found
    raise ParameterError(parameter, values, "at least one value")


def reject_collisions(experiment: Experiment, **options: Any) -> None:
    """Reject a list for an option of ``sweep`` that has the name of a parameter of the experiment."""
    for name, values in options.items():
        if isinstance(values, list | tuple | range | np.ndarray) and name in _parameter_names(experiment):
            problem = f"this is an option of sweep(). To vary the experiment's {name}, pass grid={{{name!r}: [...]}}"
            raise ParameterTypeError(name, values, "a value for the option of sweep()", problem)


def takes_seed(experiment: Experiment, point: Mapping[str, Any], seeds: list[int]) -> bool:
    """Return whether the experiment has a seed. A mismatch with the grid is one error here, and not one per run."""
    is_built_in = hasattr(experiment, "of_seeds")
    seed = {"seeds" if is_built_in else "seed": 0}
    has_seed = is_built_in or not _mismatch(experiment, seed, is_partial=True)
    problem = _mismatch(experiment, {**point, **(seed if has_seed else {})})
    if "seeds" not in point and ("'seeds'" in problem or (not has_seed and len(seeds) > 1)):
        reject_collisions(experiment, seeds=seeds)
    if problem:
        allowed = f"a callable that takes {', '.join([*point, 'seed'])} by name ({problem})"
        raise ParameterTypeError("experiment", experiment, allowed)
    if not has_seed and len(seeds) > 1:
        problem = (
            f"the experiment has no parameter seed, so its {len(seeds):,} runs at a point would be the same. "
            "Add one and pass it on, as in dl.Raft(3, seed=seed), or leave out seeds="
        )
        raise ParameterTypeError("seeds", seeds, "one seed", problem)
    return has_seed


def _parameter_names(experiment: Experiment) -> list[str]:
    """Return the names of the parameters that a grid can vary."""
    with suppress(ValueError, TypeError):  # a native function has no signature
        parameters = inspect.signature(getattr(experiment, "of_seeds", experiment)).parameters.values()
        named = [own.name for own in parameters if own.kind in (own.POSITIONAL_OR_KEYWORD, own.KEYWORD_ONLY)]
        return [name for name in named if name != ("seeds" if hasattr(experiment, "of_seeds") else "seed")]
    return []


def _mismatch(experiment: Experiment, options: Mapping[str, Any], *, is_partial: bool = False) -> str:
    """Return why the experiment cannot be called with these keywords; empty if it can, or if that is unknown."""
    function: Any = getattr(experiment, "of_seeds", experiment)
    try:
        signature = inspect.signature(function)
        (signature.bind_partial if is_partial else signature.bind)(**options)
    except ValueError:  # a native function without a signature
        return ""
    except TypeError as error:
        return str(error)
    return ""
