"""The differences between executors: their number of workers, their set-up, and what a dead worker does to them."""

from __future__ import annotations

from collections.abc import Callable
from concurrent import futures  # loads multiprocessing only when its process pool is first named
from concurrent.futures import BrokenExecutor, Executor, Future
from functools import partial
from typing import Any

from .._core import __version__
from .._support._process import cores
from ..errors import ParameterError, ParameterTypeError
from ._adapters import Engines, Jobs, is_instance, lost
from ._workers import WorkerDied


def checked(executor: Any) -> Any:
    """Validate the argument ``executor``. Return the object to which tasks are submitted, or None for the default."""
    if isinstance(executor, type):
        raise ParameterTypeError("executor", executor, f"an instance, such as {executor.__name__}(), and not a class")
    if hasattr(executor, "get_executor"):  # a Dask client
        return executor.get_executor()
    if is_instance(executor, "concurrent.futures.interpreter", "InterpreterPoolExecutor"):
        problem = "an InterpreterPoolExecutor cannot import numpy: use a ProcessPoolExecutor"
        raise ParameterError("executor", executor, "an executor with threads or processes", problem)
    if is_instance(executor, "submitit", "Executor"):
        return Jobs(executor)
    if is_instance(executor, "ipyparallel", "Client"):
        return Engines(executor.load_balanced_view())
    if is_instance(executor, "ipyparallel.client.view", "ViewExecutor"):
        return Engines(executor.view)
    if is_instance(executor, "ipyparallel.client.view", "View"):
        return Engines(executor)
    if executor is not None and not callable(getattr(executor, "submit", None)):
        allowed = "an executor with a submit() method, as in concurrent.futures, or a client of Dask or ipyparallel"
        raise ParameterTypeError("executor", executor, allowed)
    return executor


def other_version(version: str, executor: Any, fix: str = "install the same version everywhere") -> ParameterError:
    """Return the error that refuses a worker with another version of distlab."""
    problem = (
        f"a worker has distlab {version}, and this process {__version__}. A seed may give another run there: {fix}"
    )
    return ParameterError("executor", executor, "workers with this version of distlab", problem)


def is_elastic(executor: Any) -> bool:
    """Return whether workers may join and leave, as on a Dask cluster."""
    return hasattr(getattr(executor, "_client", None), "nthreads")


def worker_count(executor: Any) -> int:
    """Return the current number of workers of an executor, or an estimate. Only a cluster can have none."""
    if isinstance(executor, Engines):
        return executor.count()
    if is_elastic(executor):
        from asyncio import CancelledError  # Dask has imported it. It is no `Exception`.

        try:
            return int(sum(executor._client.nthreads().values()))
        except (Exception, CancelledError) as error:
            raise lost("its scheduler does not respond") from error
    known = getattr(executor, "_max_workers", None) or getattr(executor, "num_workers", None)  # mpi4py has num_workers
    return known if isinstance(known, int) and known > 0 else 4 * cores()


def is_prepared(executor: Any) -> bool:
    """Return whether an initializer has run in each worker's own copy of the main script."""
    if isinstance(executor, futures.ProcessPoolExecutor):
        return getattr(executor, "_initializer", None) is not None
    options = getattr(executor, "_options", None)  # mpi4py
    return isinstance(options, dict) and options.get("initializer") is not None


def is_death(error: BaseException | None) -> bool:
    """Return whether the exception of a task says that a worker died, in the words of Dask and ipyparallel too."""
    name = getattr(error, "ename", type(error).__name__)  # ipyparallel wraps all exceptions in one class
    return isinstance(error, WorkerDied | BrokenExecutor) or name in ("KilledWorker", "EngineError")


def is_broken(executor: Any) -> bool:
    """Return whether a process pool of the standard library has lost a worker."""
    return isinstance(executor, futures.ProcessPoolExecutor) and bool(getattr(executor, "_broken", False))


def replacement(broken: Any) -> SeparatePools | None:
    """Return an executor with the settings of a broken process pool, or None if they are not known."""
    # joblib has its own copy of loky.
    loky = next((kind for kind in type(broken).__mro__ if kind.__module__.endswith("loky.process_executor")), None)
    make: Callable[..., Executor]
    if isinstance(broken, futures.ProcessPoolExecutor):
        tasks = getattr(broken, "_max_tasks_per_child", None)
        context = getattr(broken, "_mp_context", None)
        make = partial(futures.ProcessPoolExecutor, mp_context=context, max_tasks_per_child=tasks)
    elif loky is not None:
        make = partial(loky, context=broken._context, env=broken._env)
    else:
        return None
    set_up = {"initializer": getattr(broken, "_initializer", None), "initargs": getattr(broken, "_initargs", ())}
    return SeparatePools(partial(make, 1, **set_up), worker_count(broken))


class SeparatePools(Executor):
    """An executor with a pool of one process for each running task, so that a dead worker affects no other task.

    It has no queue: the caller submits no more tasks at a time than there are workers.
    """

    def __init__(self, make: Callable[[], Executor], count: int) -> None:
        self._max_workers = count
        self._make = make
        self._pools: dict[Executor, Future[Any]] = {}  # each with its latest task

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Start a function call in an idle pool, or in a new one."""
        for pool in [pool for pool, latest in self._pools.items() if latest.done()]:
            try:
                self._pools[pool] = pool.submit(fn, *args, **kwargs)
            except BrokenExecutor:
                del self._pools[pool]
                pool.shutdown()
            else:
                return self._pools[pool]
        pool = self._make()
        self._pools[pool] = pool.submit(fn, *args, **kwargs)
        return self._pools[pool]

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stop the workers, after their current tasks if ``wait`` is true and immediately otherwise."""
        for pool in self._pools:
            for process in [] if wait else list((getattr(pool, "_processes", None) or {}).values()):
                process.terminate()
            pool.shutdown()
