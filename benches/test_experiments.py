"""Overhead of sweeps, and the time to shrink a fault plan.

All times are CPU time, including that of worker processes.
"""

import os

import pytest

import distlab as dl

RUNS = 20_000


def cpu_seconds():
    """Return the CPU time of this process and of its terminated children."""
    return sum(os.times()[:4])


pytestmark = pytest.mark.benchmark(timer=cpu_seconds)


def nothing(x, seed):
    return x + seed


def test_sweep_of_a_function_that_does_nothing(benchmark):
    """Measure the overhead of the process pool: its start and its cost per run."""
    benchmark.extra_info["runs"] = RUNS
    benchmark.pedantic(dl.sweep, (nothing, {"x": [1, 2]}, RUNS // 2), rounds=5)


@pytest.mark.parametrize("how", ["alone", "sweep"])
def test_built_in_experiment(benchmark, how):
    """Run the same elections directly, and as the rows of a sweep."""
    benchmark.extra_info["runs"] = RUNS
    if how == "alone":
        benchmark.pedantic(dl.election_times, kwargs={"count": RUNS}, rounds=5)
    else:
        benchmark.pedantic(dl.sweep, (dl.election_times, {"nodes": [5]}, RUNS), rounds=5)


def test_shrink_a_plan_of_many_faults(benchmark):
    """Shrink a failing plan of at least 60 faults for a five-node Raft mutant."""
    found = dl.swarm(lambda seed: dl.Raft(5, seed=seed, trace="off", mutant="no_log_check"), runs=20)
    failure = next(it for it in found.failures if len(it.plan.episodes) >= 60)
    benchmark.extra_info["faults"] = len(failure.plan.episodes)
    benchmark.pedantic(failure.shrink, rounds=5)
