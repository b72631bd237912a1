"""Handles a policy's use of global random generators, closures and globals.

Each balancer copies the attributes, but nothing else. So the generators are seeded for each call, and other state
belongs to the first pool that changes it: a fork or a second pool would go on where that one has stopped. Only changes
that outlast a call such as ``run`` can reach another pool, so the variables are compared at its beginning and its end.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from ..._parallel._variables import Variables, global_generators_of, iterators_of
from ..._usercode.current_run import Run, current_run
from ..._usercode.seeding import seeded
from ...errors import ParameterError
from ._code import function_named


class Outside:
    """The use that a policy's function or class makes of the rest of the program."""

    def __init__(self, code: Any) -> None:
        self._generators = global_generators_of(code)
        self._iterator = next(iterators_of(code), "")
        self._owner: weakref.ref[Any] | None = None  # the pool that has changed a variable
        self._original: Variables | None = None  # as they were before that

    def call(self, balancer: object, code: Any, seed: int, method: Callable[..., Any], *arguments: Any) -> Any:
        """Call a method of the policy ``code`` for a balancer."""
        if (run := current_run()) is None:
            with Run(balancer):
                return self.call(balancer, code, seed, method, *arguments)
        if self not in run.at_end:
            self._begin(run, code)
        if not self._generators:
            return method(*arguments)
        # With the seed of request.rng, both would give the same numbers.
        with seeded(f"global {seed}", with_numpy="numpy" in self._generators):
            return method(*arguments)

    def _begin(self, run: Run, code: Any) -> None:
        if self._iterator:
            self._claim(run.cluster, code, self._iterator)
        elif self._original is not None and not self._is_owner(run.cluster):
            if variable := self._original.changed():
                raise _shared_state(code, variable)
            self._owner = self._original = None  # the user has reset them
        is_known = self._is_owner(run.cluster)
        run.at_end[self] = (lambda: None) if is_known else partial(self._end, run.cluster, code, Variables(code))

    def _end(self, pool: object, code: Any, before: Variables) -> None:
        if variable := before.changed():
            self._claim(pool, code, variable)
            self._original = before

    def _is_owner(self, pool: object) -> bool:
        return self._owner is not None and self._owner() is pool

    def _claim(self, pool: object, code: Any, variable: str) -> None:
        self._owner = self._owner or weakref.ref(pool)
        if not self._is_owner(pool):
            raise _shared_state(code, variable)


def _shared_state(code: Any, variable: str) -> ParameterError:
    problem = (
        f"it keeps state in {variable}, which another pool or fork has changed, so runs would not repeat. "
        "Keep that state in the attributes of an object with a method __call__(self, request, servers)"
    )
    return ParameterError("policy", code, "a policy whose state is in its attributes", problem)


@cache
def outside_of(name: str, number: int) -> Outside:
    """Return the one record of the function or class that balancers know by this name and number."""
    return Outside(function_named(name, number))
