"""``own_work(cores=)`` recovers the work of requests that overlap, or says why the log does not determine it."""

import pickle

import numpy as np
import pytest

import distlab as dl
from support.contended_logs import INSTANT, POSTGRES_CPU_SECONDS, log_of, postgres_log, served
from support.tiers import scaled

pytestmark = pytest.mark.filterwarnings("ignore:uncertain work. the mean")


@pytest.mark.parametrize("seed", range(scaled(5, 200)))
def test_the_work_is_that_of_an_integration_in_small_steps(seed):
    rng = np.random.default_rng(seed)
    starts, costs, servers = np.sort(rng.integers(0, 150, 25)), rng.integers(0, 40, 25), rng.integers(0, 2, 25)
    cores, expected = int(rng.integers(1, 4)), np.zeros(25)
    for now in range(200):
        for server in (0, 1):
            running = [row for row in range(25) if servers[row] == server and 0 <= now - starts[row] < costs[row]]
            for row in running:
                expected[row] += min(1, cores / len(running))
    work = dl.RequestTrace(starts, keys=servers, costs=costs).own_work(cores=cores, by="keys")
    assert work.samples == pytest.approx(expected)


@pytest.mark.filterwarnings(scaled("error", "ignore") + ":the log does not fit")  # by chance, one log in 1,000
@pytest.mark.parametrize("seed", range(scaled(8, 200)))
def test_the_work_of_each_request_is_recovered_from_the_log_of_a_drawn_pool(seed):
    rng = np.random.default_rng([seed, 1])
    cores, servers = int(rng.choice([1, 2, 4])), int(rng.choice([1, 3]))
    workers, policy = cores + int(rng.choice([1, 3, 99])), str(rng.choice(["random", "round-robin"]))
    shapes = rng.exponential(1, 1000), rng.lognormal(0, 1.2, 1000), np.ones(1000), rng.choice([1, 1, 1, 9], 1000)
    work = shapes[seed % 4] / 100
    columns = served(rng.uniform(0.2, 0.6), servers, cores, work, seed, workers=workers, policy=policy)
    assert log_of(columns).own_work(cores=cores, workers=workers, by="clients").samples == pytest.approx(work, abs=1e-6)


@pytest.mark.parametrize("options", [{}, {"logged_at": "end"}, {"speed": 3}, {"heading": " execute "}])
def test_the_cpu_time_of_a_real_postgres_is_recovered(options):
    log, expected = postgres_log(**options), postgres_log(logged_at="end").own_work(cores=1).samples
    assert np.mean(log.own_work().samples) > 1.25 * POSTGRES_CPU_SECONDS
    assert np.mean(expected) == pytest.approx(POSTGRES_CPU_SECONDS, rel=0.05)
    for copy in (log, log.without("keys"), pickle.loads(pickle.dumps(log))):
        assert sorted(copy.own_work(cores=1).samples) == pytest.approx(sorted(expected), abs=1e-7)


def test_a_log_that_contradicts_the_arguments_warns():
    for columns, cores in ((served(0.4, servers=3), 1), (served(0.4, cores=4), 1), (served(0.5), 4)):
        with pytest.warns(dl.AssumptionWarning, match=f"does not fit cores={cores}"):
            log_of(columns).own_work(cores=cores)


def test_the_wait_in_a_proxy_uses_no_core():
    log = log_of({"time": [0, 0.001], "upstream_service_time_ms": [10, 10], "duration_ms": [10, 19]})
    assert log.own_work(cores=1).samples == (0.01, 0.01)


def test_failed_requests_share_the_cores_and_warn_if_that_matters():
    columns, rows = served(0.5), np.arange(2000)
    work = np.array(log_of(columns).own_work(cores=1).samples)
    few, many = (log_of(columns | {"status": np.where(rows % step, 200, 500)}) for step in (50, 3))
    assert few.own_work(cores=1).samples == pytest.approx(work[rows % 50 > 0])
    with pytest.warns(dl.AssumptionWarning, match="failed requests"):
        many.own_work(cores=1)


def test_a_cache_miss_uses_no_core_while_it_waits():
    parts = {
        "web": dl.LoadBalancer(1, work="10ms", workers=99, cores=1, backend="cache"),
        "cache": dl.LoadBalancer(1, work=0, hit_work=0, workers=99, cache=50, backend="db"),
        "db": dl.LoadBalancer(1, work="50ms", workers=99),
    }
    site = dl.System(parts, network=INSTANT, seed=1)
    site.workload(rate=50, keys=70, reads=1, limit=1500)
    times, keys, costs = zip(
        *((op.invoked, op.key, op.completed - op.invoked) for op in site.run().history), strict=True
    )
    with pytest.warns(dl.AssumptionWarning, match="cache misses"):
        work = dl.RequestTrace(times, keys, costs=costs).own_work(cores=1, cache=40)
    assert np.quantile(work.samples, [0.1, 0.5, 0.9]) == pytest.approx(0.01, rel=0.05)


@pytest.mark.parametrize("spread", [False, True])
def test_timestamps_must_be_finer_than_the_work(spread):
    columns = served(0.5)
    fine, coarse = (log_of(columns | {"time": columns["time"].round(digits)}, spread=spread) for digits in (3, 0))
    assert np.mean(fine.own_work(cores=1).samples) == pytest.approx(0.01, rel=0.01)
    with pytest.raises(dl.ParameterError, match="rounded to 1 s"):
        coarse.own_work(cores=1)


def test_bad_arguments_are_refused_by_name():
    log = dl.RequestTrace([0, 1], costs=[0.1, 0.1])
    bad = {"cores": [0, 1.5, True, "2", np.nan], "workers": [0], "by": ["clients", "host", 3], "backend": ["1ms", log]}
    cases = [(name, {"cores": 1, name: value}) for name, values in bad.items() for value in values]
    for name, options in (*cases, ("workers", {"workers": 2}), ("by", {"by": "keys"})):
        with pytest.raises((dl.ParameterError, dl.ParameterTypeError)) as raised:
            log.own_work(**options)
        assert raised.value.parameter == name
    for empty in (log.without("costs"), log_of({"time": [0], "duration_ms": [5], "status": [500]})):
        with pytest.raises(dl.ParameterError, match="a trace with"):
            empty.own_work(cores=1)
    assert log.own_work(cores=1, backend=0).samples == (0.1, 0.1)
    assert dl.RequestTrace([0], costs=[0]).own_work(cores=2**62, workers=2**62).samples == (0,)
