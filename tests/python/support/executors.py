"""The executors, such as thread and process pools, on which parameter sweeps are tested."""

from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager

import pytest

import distlab as dl
from support import sweeps
from support.scripts import run_script


@contextmanager
def loky():
    executor = pytest.importorskip("loky").get_reusable_executor(max_workers=2)
    yield executor
    executor.shutdown()


@contextmanager
def dask():
    distributed = pytest.importorskip("distributed")
    options = {"host": "127.0.0.1", "dashboard_address": None, "n_workers": 2, "threads_per_worker": 1}
    with distributed.LocalCluster(**options) as cluster, distributed.Client(cluster) as client:
        yield client


@contextmanager
def dask_executor():
    with dask() as client:
        yield client.get_executor()


EXECUTORS = {
    "processes": lambda: ProcessPoolExecutor(2),
    "threads": lambda: ThreadPoolExecutor(2),
    "loky": loky,
    "dask": dask,
    "executor of dask": dask_executor,
}


def assert_same_rows(name):
    """Assert that a sweep on this executor gives the same results as direct calls."""
    grid = {"nodes": [3, 5]}
    expected = [sweeps.elected(nodes, seed) for nodes in grid["nodes"] for seed in range(20)]
    with EXECUTORS[name]() as executor:
        found = dl.sweep(sweeps.elected, grid, seeds=20, executor=executor)
    assert found["value"].tolist() == expected and not found.errors


POOLS = """
    import contextlib, dataclasses, enum, logging, multiprocessing, os, sys, time
    from concurrent.futures import ProcessPoolExecutor
    import distlab as dl

    default = contextlib.nullcontext

    def fork(**options):
        return ProcessPoolExecutor(2, multiprocessing.get_context("fork"), **options)

    def spawn(**options):
        return ProcessPoolExecutor(2, multiprocessing.get_context("spawn"), **options)

    def loky():
        import loky
        return loky.get_reusable_executor(2)

    def joblib():
        from joblib.externals import loky
        return loky.get_reusable_executor(2)

    def submitit_local(cluster="local"):
        import submitit
        return contextlib.nullcontext(submitit.AutoExecutor("logs", cluster=cluster))

    def submitit_debug():
        return submitit_local("debug")

    def ipyparallel(engines=2):
        import ipyparallel
        os.environ["IPYTHONDIR"] = os.path.abspath("ipython")
        local = {"controller_ip": "127.0.0.1", "controller_location": "127.0.0.1"}
        return ipyparallel.Cluster(n=engines, log_level=logging.CRITICAL, **local)

    @contextlib.contextmanager
    def dask(n_workers=1, threads_per_worker=2, **options):
        import dask.config, distributed
        dask.config.set({"distributed.scheduler.allowed-failures": 0})
        # Otherwise a worker is closed for good if it happens to be restarting 15 s after an earlier death.
        dask.config.set({"distributed.deploy.lost-worker-timeout": "1h"})
        options |= {"host": "127.0.0.1", "dashboard_address": None, "silence_logs": logging.CRITICAL}
        with distributed.LocalCluster(n_workers=n_workers, threads_per_worker=threads_per_worker, **options) as cluster:
            with distributed.Client(cluster) as client:
                yield client
"""
"""The start of a script. Each function returns a context manager that gives an executor."""


def run_on(pool, folder, script):
    """Run a script whose ``main`` takes an executor."""
    if pool not in ("default", "fork", "spawn"):
        pytest.importorskip("distributed" if pool == "dask" else pool.partition("_")[0])
    run_script(folder, POOLS, script, f"if __name__ == '__main__':\n    with {pool}() as pool:\n        main(pool)")
