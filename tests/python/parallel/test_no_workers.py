"""An executor that keeps tasks although it has no worker, as Dask does, causes a warning."""

import warnings
from concurrent.futures import Future
from types import SimpleNamespace

import pytest

import distlab as dl
from distlab._parallel import _batches


class Elastic:
    """Has no worker for some counts, and then one, which executes the tasks."""

    def __init__(self, empty_counts):
        self._client, self.empty_counts, self.tasks = SimpleNamespace(nthreads=self.nthreads), empty_counts, []

    def submit(self, function, task):
        self.tasks.append((future := Future(), function, task))
        return future

    def nthreads(self):
        self.empty_counts -= 1
        while self.empty_counts < 0 and self.tasks:
            future, function, task = self.tasks.pop()
            future.set_result(function(task))
        return {"worker": 1} if self.empty_counts < 0 else {}


@pytest.mark.parametrize(("empty_counts", "seconds", "expected"), [(5, 0.001, 1), (5, 1e6, 0), (0, 0.001, 0)])
def test_a_long_time_without_workers_causes_one_warning(monkeypatch, empty_counts, seconds, expected):
    monkeypatch.setattr(_batches, "POLL_SECONDS", 0.005)
    monkeypatch.setattr(_batches, "NO_WORKERS_SECONDS", seconds)
    with warnings.catch_warnings(record=True, action="always") as told:
        found = dl.sweep(dict, seeds=3, executor=Elastic(empty_counts))
    assert not found.errors and sum("no worker" in str(warning.message) for warning in told) == expected
