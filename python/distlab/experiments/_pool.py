"""Runs of a Python function on any executor, many of them in one go."""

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
"""How long a batch of runs should take: long beside its way to another process, short beside the whole."""

MOST_IN_A_BATCH = 4_096


class Row(NamedTuple):
    """A run: at which point of the grid, with which seed, and what came out."""

    point: int
    seed: int
    result: Any
    error: str


def run_batch(
    experiment: Callable[..., Any] | bytes, points: dict[int, dict[str, Any]], runs: Sequence[tuple[int, int]]
) -> tuple[list[Row], float]:
    """Runs some, wherever this is; an exception is a row, and so is ``sys.exit()``. Also how many seconds they took."""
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
    """What came out, as it can be sent and written down: a value, or a dict of values."""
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
    """The rows of all runs, as they are done."""
    if not runs:
        return
    if hasattr(executor, "get_executor"):  # a client of dask
        executor = executor.get_executor()
    if executor is not None and not callable(getattr(executor, "submit", None)):
        raise ParameterTypeError("executor", executor, "an executor: something with submit(), as of concurrent.futures")
    sent = None if isinstance(executor, ThreadPoolExecutor) else _sent(experiment)
    if executor is None and sent is not None and Picklable.__module__.encode() in sent:
        sent = None  # it holds a cluster, whose nodes may have classes that only this process knows
    own = None
    if executor is None:
        cores = min(os.cpu_count() or 1, len(runs))
        executor = own = ThreadPoolExecutor(cores) if sent is None else Workers(cores)
    try:
        yield from _through(executor, experiment if sent is None else sent, points, runs)
    except BaseException:
        if own is not None:
            own.shutdown(wait=False, cancel_futures=True)
        raise
    if own is not None:
        own.shutdown()


def _through(
    executor: Executor, sent: Any, points: Sequence[dict[str, Any]], runs: list[tuple[int, int]]
) -> Iterator[Row]:
    """Hands out batches, so many at a time that nobody waits, each as long as fits."""
    ready: queue.SimpleQueue[Future[Any]] = queue.SimpleQueue()
    under_way: dict[Future[Any], list[tuple[int, int]]] = {}
    workers, next_run, size = _workers(executor), 0, 1
    alone: deque[tuple[int, int]] = deque()  # of a batch that ended its process
    try:
        while next_run < len(runs) or alone or under_way:
            while (next_run < len(runs) or alone) and len(under_way) < 2 * workers:
                if alone:
                    batch = [alone.popleft()]
                else:
                    share = max(1, (len(runs) - next_run) // (2 * workers))
                    batch = runs[next_run : next_run + min(size, share)]
                    next_run += len(batch)
                future = executor.submit(run_batch, sent, {at: points[at] for at, _ in batch}, batch)
                under_way[future] = batch
                future.add_done_callback(ready.put)
            future = _next(ready)
            batch = under_way.pop(future)
            try:
                rows, seconds = future.result()
            except WorkerDied as error:
                if len(batch) > 1:
                    alone.extend(batch)
                else:
                    yield Row(*batch[0], None, f"{type(error).__name__}: {error}")
                continue
            fitting = int(len(rows) * BATCH_SECONDS / max(seconds, 1e-6))
            size = max(1, min(fitting, 4 * size, MOST_IN_A_BATCH))
            yield from rows
    finally:
        for future in under_way:
            future.cancel()


def _next(ready: queue.SimpleQueue[Future[Any]]) -> Future[Any]:
    """Waits in short turns: on some systems Ctrl-C does not end a long one."""
    while True:
        try:
            return ready.get(timeout=0.5)
        except queue.Empty:
            continue


def _workers(executor: Any) -> int:
    """How many batches run at a time, as far as it can be known."""
    known = getattr(executor, "_max_workers", None) or getattr(executor, "num_workers", None)  # the latter of mpi4py
    if isinstance(known, int) and known > 0:
        return known
    client = getattr(executor, "_client", None)
    if client is not None and hasattr(client, "ncores"):
        return max(1, sum(client.ncores().values()))
    return 4 * (os.cpu_count() or 1)


def _sent(experiment: Callable[..., Any]) -> bytes | None:
    """The experiment for other processes: by its name if they can import it, else by value; None: neither works."""
    module = sys.modules.get(getattr(experiment, "__module__", None) or "")
    name = "__main__" if module is None else module.__name__
    has_a_name = name != "__main__" and PathFinder.find_spec(name.partition(".")[0]) is not None
    try:
        cloudpickle: Any = importlib.import_module("cloudpickle")
    except ImportError:
        try:
            pickled = pickle.dumps(experiment)
        except Exception:
            return None
        return pickled if has_a_name and b"__main__" not in pickled else None
    by_value = module if module is not None and not has_a_name and name != "__main__" else None
    try:
        if by_value is not None:
            cloudpickle.register_pickle_by_value(by_value)
        return bytes(cloudpickle.dumps(experiment))
    except Exception:  # it holds something that belongs to this process
        return None
    finally:
        if by_value is not None:
            cloudpickle.unregister_pickle_by_value(by_value)
