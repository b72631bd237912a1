"""Runs a Python function many times on any executor, in batches."""

from __future__ import annotations

import importlib
import os
import pickle
import queue
import sys
import time
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from functools import lru_cache
from importlib.machinery import PathFinder
from typing import Any, NamedTuple

import numpy as np

from .. import units
from ..cluster.pickling import Picklable
from ..errors import ParameterTypeError
from ._workers import WorkerDied, Workers

BATCH_SECONDS = 0.1
"""Target duration of a batch: long compared with sending it to a process, and short compared with the sweep."""

MAX_BATCH = 4_096


class Row(NamedTuple):
    """The result of one run, with the index of its grid point and its seed."""

    point: int
    seed: int
    result: Any
    error: str


def run_batch(
    experiment: Callable[..., Any] | bytes, points: dict[int, dict[str, Any]], runs: Sequence[tuple[int, int]]
) -> tuple[list[Row], float]:
    """Execute a batch, and return its rows and duration in seconds. An exception or ``sys.exit()`` is an error row."""
    call = _unpickled(experiment) if isinstance(experiment, bytes) else experiment
    began, rows = time.perf_counter(), []
    for point, seed in runs:
        try:
            rows.append(Row(point, seed, plain(call(**points[point], seed=seed)), ""))
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            rows.append(Row(point, seed, None, f"{type(error).__name__}: {error}"))
    return rows, time.perf_counter() - began


_unpickled = lru_cache(maxsize=4)(pickle.loads)


def plain(result: Any) -> Any:
    """Convert a result to a JSON-compatible value or dict of values."""
    if callable(getattr(result, "_asdict", None)):  # a named tuple
        result = result._asdict()
    if isinstance(result, Mapping):
        return {str(name): _cell(it) for name, it in result.items()}
    return _cell(result)


def _cell(value: Any) -> Any:
    return units.json_like(value.tolist() if isinstance(value, np.generic | np.ndarray) else value)


def rows_of(
    experiment: Callable[..., Any], points: Sequence[dict[str, Any]], runs: list[tuple[int, int]], executor: Any
) -> Iterator[Row]:
    """Yield the rows of all runs in the order of their completion."""
    if not runs:
        return
    if hasattr(executor, "get_executor"):  # a Dask client
        executor = executor.get_executor()
    if executor is not None and not callable(getattr(executor, "submit", None)):
        raise ParameterTypeError("executor", executor, "an executor with a submit() method, as in concurrent.futures")
    sent = None if isinstance(executor, ThreadPoolExecutor) else _pickled(experiment)
    if executor is None and sent is not None and Picklable.__module__.encode() in sent:
        sent = None  # use threads: it holds a cluster, whose node classes may exist only in this process
    own = None
    if executor is None:
        cores = min(os.cpu_count() or 1, len(runs))
        executor = own = ThreadPoolExecutor(cores) if sent is None else Workers(cores)
    try:
        yield from _run_batches(executor, experiment if sent is None else sent, points, runs)
    except BaseException:
        if own is not None:
            own.shutdown(wait=False, cancel_futures=True)
        raise
    if own is not None:
        own.shutdown()


def _run_batches(
    executor: Executor, sent: Any, points: Sequence[dict[str, Any]], runs: list[tuple[int, int]]
) -> Iterator[Row]:
    """Submit batches and yield their rows, keeping two batches per worker in flight and adapting their size."""
    ready: queue.SimpleQueue[Future[Any]] = queue.SimpleQueue()
    in_flight: dict[Future[Any], list[tuple[int, int]]] = {}
    workers, next_run, size = _workers(executor), 0, 1
    retries: deque[tuple[int, int]] = deque()  # runs of a batch whose worker died, to be retried one by one
    try:
        while next_run < len(runs) or retries or in_flight:
            while (next_run < len(runs) or retries) and len(in_flight) < 2 * workers:
                if retries:
                    batch = [retries.popleft()]
                else:
                    share = max(1, (len(runs) - next_run) // (2 * workers))
                    batch = runs[next_run : next_run + min(size, share)]
                    next_run += len(batch)
                future = executor.submit(run_batch, sent, {at: points[at] for at, _ in batch}, batch)
                in_flight[future] = batch
                future.add_done_callback(ready.put)
            future = _next(ready)
            batch = in_flight.pop(future)
            try:
                rows, seconds = future.result()
            except WorkerDied as error:
                if len(batch) > 1:
                    retries.extend(batch)
                else:
                    yield Row(*batch[0], None, f"{type(error).__name__}: {error}")
                continue
            fitting = int(len(rows) * BATCH_SECONDS / max(seconds, 1e-6))
            size = max(1, min(fitting, 4 * size, MAX_BATCH))
            yield from rows
    finally:
        for future in in_flight:
            future.cancel()


def _next(ready: queue.SimpleQueue[Future[Any]]) -> Future[Any]:
    """Wait for the next future, with short timeouts because on some systems Ctrl+C does not interrupt a long wait."""
    while True:
        try:
            return ready.get(timeout=0.5)
        except queue.Empty:
            continue


def _workers(executor: Any) -> int:
    """Return the number of workers of an executor, or an estimate."""
    known = getattr(executor, "_max_workers", None) or getattr(executor, "num_workers", None)  # mpi4py has num_workers
    if isinstance(known, int) and known > 0:
        return known
    client = getattr(executor, "_client", None)
    if client is not None and hasattr(client, "ncores"):
        return max(1, sum(client.ncores().values()))
    return 4 * (os.cpu_count() or 1)


def _pickled(experiment: Callable[..., Any]) -> bytes | None:
    """Pickle the experiment by reference if other processes can import it, else by value. None if neither works."""
    module = sys.modules.get(getattr(experiment, "__module__", None) or "")
    name = "__main__" if module is None else module.__name__
    is_importable = name != "__main__" and PathFinder.find_spec(name.partition(".")[0]) is not None
    try:
        cloudpickle: Any = importlib.import_module("cloudpickle")
    except ImportError:
        try:
            pickled = pickle.dumps(experiment)
        except Exception:
            return None
        return pickled if is_importable and b"__main__" not in pickled else None
    by_value = module if module is not None and not is_importable and name != "__main__" else None
    try:
        if by_value is not None:
            cloudpickle.register_pickle_by_value(by_value)
        return bytes(cloudpickle.dumps(experiment))
    except Exception:  # it holds an object that cannot leave this process
        return None
    finally:
        if by_value is not None:
            cloudpickle.unregister_pickle_by_value(by_value)
