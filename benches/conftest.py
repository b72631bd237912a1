"""Fixtures that the benchmarks share."""

import pytest


@pytest.fixture
def rate(benchmark):
    """Return a function that records a rate: a count divided by the median time of a round."""

    def record(count, unit="per second"):
        if benchmark.stats is not None:  # None with --benchmark-disable
            benchmark.extra_info[unit] = round(count / benchmark.stats["median"])

    return record


@pytest.fixture
def measured(benchmark, rate):
    """Return a function that times ``run(setup())``, with a new setup for each round, and records the rate."""

    def measure(count, setup, run=lambda it: it.run()):
        benchmark.pedantic(run, setup=lambda: ((setup(),), {}), rounds=5)
        rate(count)

    return measure
