"""Handles a policy's use of global random generators, closures and globals.

Each balancer copies the attributes, but nothing else. So the generators are seeded for each call, and other state
belongs to the first balancer that changes it: a fork or a second pool would go on where that one has stopped.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import cache
from typing import Any

from ..._parallel._reachable import Snapshot, global_generators_of, iterators_of
from ..._parallel._workers import Declined
from ..._usercode.seeding import seeded
from ...errors import ParameterError
from ._code import function_named

WATCHED_CALLS = frozenset(2**power for power in range(11))
"""The calls of a policy that are watched for changes. Each takes as long as tens of others."""


class Outside:
    """The use that a policy's function or class makes of the rest of the program."""

    def __init__(self, code: Any) -> None:
        self._generators = global_generators_of(code)
        self._calls = 0
        self._variable = next(iterators_of(code), "")  # one that the policy changes
        self._owner: weakref.ref[Any] | None = None

    def call(self, balancer: object, code: Any, seed: int, method: Callable[..., Any], *arguments: Any) -> Any:
        """Call a method of the policy ``code`` for a balancer."""
        self._calls += 1
        if self._variable:
            self._require_owner(balancer, code)
        is_watched = self._calls in WATCHED_CALLS and not self._variable
        if not (is_watched or self._generators):
            return method(*arguments)
        # With the seed of request.rng, both would give the same numbers.
        generators = seeded(f"global {seed}", with_numpy="numpy" in self._generators)
        with self._watched(balancer, code) if is_watched else nullcontext(), generators:
            return method(*arguments)

    def _require_owner(self, balancer: object, code: Any) -> None:
        self._owner = self._owner or weakref.ref(balancer)
        if self._owner() is not balancer:
            problem = (
                f"it keeps state in {self._variable}, which another balancer, pool or fork has used, so runs would not "
                "repeat. Keep that state in the attributes of an object with a method __call__(self, request, servers)"
            )
            raise ParameterError("policy", code, "a policy whose state is in its attributes", problem)

    @contextmanager
    def _watched(self, balancer: object, code: Any) -> Iterator[None]:
        snapshot = None
        with suppress(Declined):  # it refers to an object that cannot be inspected
            snapshot = Snapshot([code], trusts_libraries=True)
        yield
        with suppress(Declined):
            if snapshot is not None and (variable := snapshot.changed_state()):
                self._variable, self._owner = variable, weakref.ref(balancer)


@cache
def outside_of(name: str, number: int) -> Outside:
    """Return the one record of the function or class that balancers know by this name and number."""
    return Outside(function_named(name, number))
