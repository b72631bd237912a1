"""Makes calls on a user's executor, one task for each and without retries, as the map tasks of a job need."""

from __future__ import annotations

import pickle
import uuid
from collections.abc import Callable, Iterable
from concurrent.futures import Future, wait
from contextlib import suppress
from typing import Any, TypeVar

from .._core import __version__
from ..errors._warn import KeptWarnings, Notice, issue
from ._adapters import Engines, Jobs, lost, submitted
from ._batches import POLL_SECONDS
from ._executors import checked, other_version, worker_count

T = TypeVar("T")


class _Call:
    """A call as an executor gets it. Dask looks for task keys inside tuples, but not inside other objects."""

    def __init__(self, function: Callable[..., Any], arguments: tuple[Any, ...], executor: Any) -> None:
        self.function, self.arguments, self.version = function, arguments, __version__
        self.returns_errors = isinstance(executor, Engines | Jobs)  # they keep only the text of an exception
        self.token = uuid.uuid4().hex  # otherwise Dask answers a repeated call from its cache


def results_of(function: Callable[..., T], calls: Iterable[tuple[Any, ...]], executor: Any) -> list[T]:
    """Call a function with each tuple of arguments, and return the results in order, or raise the first exception."""
    executor = checked(executor)
    futures: list[Future[Any]] = []
    try:
        for arguments in calls:
            futures.append(submitted(executor, _execute, _Call(function, arguments, executor)))
        return [_result(future, executor) for future in futures]
    finally:
        for future in futures:
            future.cancel()


def _execute(call: _Call) -> tuple[Any, list[Notice]] | Exception | str:
    """Make a call in a worker, and return its result and warnings; or return the version, if that is another."""
    if call.version != __version__:
        return __version__
    try:
        with KeptWarnings() as kept:
            return call.function(*call.arguments), kept.notices
    except Exception as error:
        if call.returns_errors:
            with suppress(Exception):  # the executor reports an exception that cannot be sent
                pickle.loads(pickle.dumps(error))
                return error
        raise


def _result(future: Future[Any], executor: Any) -> Any:
    """Wait for a call, issue its warnings, and return its result."""
    while not (future.done() or wait([future], POLL_SECONDS).done):
        worker_count(executor)  # raises if the executor is lost
    if future.cancelled():
        raise lost("its tasks were cancelled")
    outcome = future.result()
    if isinstance(outcome, Exception):
        raise outcome
    if isinstance(outcome, str):
        raise other_version(outcome, executor)
    result, notices = outcome
    issue(*notices)
    return result
