"""Checks that the functions of a deterministic job give the same result, in whatever order and process tasks run."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import chain, takewhile
from typing import Any, Self

from .._support._process import ProcessLock
from ..errors import ParameterError
from .functions import has_state
from .inputs import Split
from .keys import Pair, order
from .tasks import Mapped, Program, Reduced, map_task, reduce_task, unchanged
from .variables import Variable, shared_variables

__all__ = ["Checks"]

ALLOWED = "a function that gives the same for the same input, or deterministic=False"

MAX_REPEATED = 32
"""The maximum number of map tasks, and of reduce tasks, that are rerun if a job has changed shared variables."""

_active: list[Checks] = []
"""The jobs that are being executed, in any thread."""
_lock = ProcessLock()
"""Keeps other threads from starting a job while shared variables are reset."""


class Checks:
    """Checks one execution of a job for determinism. It is a context manager, inside which the job's tasks run."""

    def __init__(self, program: Program, splits: Sequence[Split]) -> None:
        self._program, self._splits = program, splits
        self._variables: list[Variable] = []

    def __enter__(self) -> Self:
        with _lock:
            self._variables = shared_variables(self._program.functions)
            _active.append(self)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        _active.remove(self)
        if isinstance(error, Exception) and (changed := [it for it in self._variables if it.has_changed()]):
            error.add_note(_explanation(changed))

    def run(self, mapped: Sequence[Mapped], reduced: Sequence[Reduced]) -> None:
        """Raise an error if the results cannot be reproduced."""
        with self._blaming_variables():
            self._check_partitions(mapped)
            self._repeat_smallest(mapped, reduced)
            with _lock:  # resetting the variables would disturb a job in another thread
                if _active == [self] and (changed := [it for it in self._variables if it.has_changed()]):
                    self._repeat_from_start(mapped, reduced, changed)

    @contextmanager
    def _blaming_variables(self) -> Iterator[None]:
        """If a check fails and the job has changed shared variables, reset them and name them in the error."""
        try:
            yield
        except Exception as error:
            changed = [it for it in self._variables if it.has_changed()] if _active == [self] else []
            if not changed:
                raise
            for it in changed:
                it.restore()  # otherwise the next job would start from the changed values, and might pass
            role, problem = "map", f"expected {ALLOWED}, got {error!r} the second time"
            if isinstance(error, ParameterError) and error.allowed == ALLOWED:
                role, problem = error.parameter, str(error.problem)
            problem += f". {_explanation(changed)}"
            raise ParameterError(role, getattr(self._program, role), ALLOWED, problem) from error

    def _map(self, task: int) -> Mapped:
        return map_task(self._program, self._splits[task])

    def _differs(self, role: str, where: str) -> ParameterError:
        problem = f"expected {ALLOWED}, got another result for {where} the second time"
        return ParameterError(role, getattr(self._program, role), ALLOWED, problem)

    def _check_partitions(self, mapped: Sequence[Mapped]) -> None:
        """Check that the user's partition function has sent each key to only one reduce task."""
        if not callable(self._program.partition):
            return
        known: dict[Any, int] = {}
        for task in mapped:
            for number, piece in enumerate(task.pieces):
                for key, _ in piece:
                    if (first := known.setdefault(key if type(key) is str else order(key), number)) != number:
                        problem = f"expected {ALLOWED}, got both {first} and {number} for the key {key!r}"
                        raise ParameterError("partition", self._program.partition, ALLOWED, problem)

    def _compare(self, task: int, first: Mapped, second: Mapped) -> None:
        """Raise an error if two executions of a map task have different output."""
        if repr(first.pieces) == repr(second.pieces):
            return
        pairs = [sorted(map(repr, chain.from_iterable(it.pieces))) for it in (first, second)]
        is_moved = pairs[0] == pairs[1] and _keys(first.pieces) != _keys(second.pieces)
        raise self._differs("partition" if is_moved else "map", self._splits[task].where)

    def _repeat_smallest(self, mapped: Sequence[Mapped], reduced: Sequence[Reduced]) -> None:
        """Rerun the smallest map and reduce tasks with output. A plain reduce function gets only the first key."""
        program = self._program
        if nonempty := [at for at, it in enumerate(mapped) if any(it.pieces)]:
            task = min(nonempty, key=lambda at: (self._splits[at].size, at))
            self._compare(task, mapped[task], self._map(task))
        filled = [at for at, it in enumerate(reduced) if it.pairs]
        if not filled or program.reduce is unchanged:
            return
        task = min(filled, key=lambda at: len(reduced[at].pairs))
        pieces, where = [it.pieces[task] for it in mapped if it.pieces[task]], f"partition {task}"
        if not has_state(program.reduce, "reduce"):
            first = min(order(it[0][0]) for it in pieces)
            pieces = [list(takewhile(lambda pair: order(pair[0]) == first, it)) for it in pieces]
            where = f"the first key of {where}"
        pairs = reduce_task(program, task, pieces).pairs
        if repr(pairs) != repr(reduced[task].pairs[: len(pairs)]):
            raise self._differs("reduce", where)

    def _repeat_from_start(self, mapped: Sequence[Mapped], reduced: Sequence[Reduced], changed: list[Variable]) -> None:
        """Rerun tasks with the variables as they were before the job, and then one with them as they are after it.

        If all results are the same, the changes were harmless, as those of a call counter are, and they are kept.
        """
        after = [it.now() for it in self._variables] + shared_variables(self._program.functions)
        try:
            for task in _sample(len(mapped)):
                _restore(changed)
                self._compare(task, mapped[task], self._map(task))
            for task in _sample(len(reduced)):
                _restore(changed)
                again = reduce_task(self._program, task, [it.pieces[task] for it in mapped])
                if repr(again.pairs) != repr(reduced[task].pairs):
                    raise self._differs("reduce", f"partition {task}")
            _restore(after)
            self._repeat_smallest(mapped, reduced)
        finally:
            _restore(after)


def _explanation(changed: Sequence[Variable]) -> str:
    names = ", ".join(dict.fromkeys(it.name for it in changed))
    return (
        f"The job changes variables that all its tasks share ({names}), unlike on a real cluster. To keep state in a "
        "task, use attributes of self and pass a class with a method map or reduce: each task gets a new instance"
    )


def _sample(tasks: int) -> range:
    """Return at most ``MAX_REPEATED`` evenly spaced task numbers, starting with the last."""
    return range(tasks - 1, -1, -max(1, math.ceil(tasks / MAX_REPEATED)))


def _restore(variables: Sequence[Variable]) -> None:
    for it in variables:
        it.restore()


def _keys(pieces: list[list[Pair]]) -> str:
    return repr([[key for key, _ in piece] for piece in pieces])
