"""The executors, such as thread and process pools, on which parameter sweeps are tested."""

from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager

import pytest

import distlab as dl
from support import sweeps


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
