"""Exceptions for specifications and model checking."""

from __future__ import annotations

from typing import Any

from .base import DistlabError, _portable, _short

__all__ = ["PropertyViolation", "SpecError", "StepImpossible", "UnexplorableError"]


class SpecError(DistlabError, TypeError):
    """A specification written in Python breaks the rules of :class:`distlab.Spec`.

    Attributes
    ----------
    spec : str
        The name of the class of the specification.
    problem : str
        A description of the problem.
    state : object
        The state in which the problem was found; None if it does not depend on one.
    action : object
        The name of the action that caused it; None if no action did.
    """

    __module__ = "distlab"

    def __init__(self, spec: str, problem: str = "", state: Any = None, action: Any = None) -> None:
        super().__init__(spec, problem, state, action)
        self.spec = spec
        self.problem = problem
        self.state = state
        self.action = action

    def __str__(self) -> str:
        at = "" if self.state is None else f" (at the state {_short.repr(self.state)})"
        return f"{self.spec}: {self.problem}{at}"

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.spec, self.problem, _portable(self.state), _portable(self.action))


class UnexplorableError(DistlabError, ValueError):
    """A system cannot be model-checked, because part of it has too many outcomes or depends on a clock.

    Attributes
    ----------
    detail : str
        The cause, its location, and a suggested remedy.
    """

    __module__ = "distlab"

    def __init__(self, detail: str) -> None:
        super().__init__(detail)
        self.detail = detail


class StepImpossible(DistlabError, ValueError):
    """A step cannot happen at this point of a replay.

    Attributes
    ----------
    index : int
        The number of the step, from 0.
    step : object
        The step.
    possible : list
        The steps that are possible instead; empty if they are not known.
    why : str
        Why the step is not possible; empty if that is not known.
    """

    __module__ = "distlab"

    def __init__(self, index: int, step: Any = None, possible: Any = (), why: str = "") -> None:
        super().__init__(index, step, possible, why)
        self.index = index
        self.step = step
        self.possible = list(possible)
        self.why = why

    def __str__(self) -> str:
        could = ", ".join(_short.repr(it) for it in self.possible[:12]) + (", ..." if len(self.possible) > 12 else "")
        why = self.why or f"possible: {could or 'nothing'}"
        return f"step {self.index}, {_short.repr(self.step)}, is not possible: {why}"

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.index, _portable(self.step), _portable(self.possible), self.why)


class PropertyViolation(DistlabError, AssertionError):
    """A property does not hold.

    Attributes
    ----------
    property : str
        The name of the property.
    counterexample : Counterexample or None
        The steps that lead to the violation; None for a ``sometimes`` property that holds in no state.
    """

    __module__ = "distlab"

    def __init__(self, name: str, counterexample: Any = None) -> None:
        super().__init__(name, counterexample)
        self.property = name
        self.counterexample = counterexample

    def __str__(self) -> str:
        if self.counterexample is None:
            return f"{self.property}: the property holds in no state"
        return str(self.counterexample)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.property, _portable(self.counterexample))
