"""The warm-up of a workload is told from its steady state, and its latencies have confidence intervals."""

import math
import pickle
import warnings
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

import distlab as dl
from distlab.measure.steady_state import replication_interval, warm_up


def raft_load(start=0, **options):
    raft = dl.Raft(5, seed=1, **options)
    return raft, raft.workload(clients=4, rate=200, start=start, until="5s")


def pool_load(rate, **options):
    pool = dl.LoadBalancer(1, work=dl.Exponential("10ms"), network=dl.Network(latency=0), seed=3, **options)
    return pool, pool.workload(rate=rate, until="30s")


def cold_pool(size=100):
    pool = dl.LoadBalancer(1, work="5ms", hit_work="1ms", cache=size, network=dl.Network(latency=0), seed=1)
    return pool, pool.workload(rate=20, keys=50, until="30s")


def test_the_filling_of_a_cache_is_warm_up():
    pool, load = cold_pool()
    pool.run(until="31s")
    summary, latency = load.summary(), load.latency
    assert summary.p99 > 0.004 and summary.steady.mean == pytest.approx(0.001, rel=0.1)
    assert summary.steady.p99 == latency.steady.p99 == latency.only("ok").steady.p99
    assert repr(pool.history.latency) == repr(latency)
    assert len(latency.steady.steady) == summary.steady.requests > 300
    assert "warm-up" in repr(summary) and "steady<" in summary._repr_html_() and "steady from" in repr(latency)
    assert "steady" not in f"{summary.steady} {latency.steady} {list(summary)}"
    assert repr(pickle.loads(pickle.dumps((summary, latency)))) == repr((summary, latency))
    assert dl.Load(pickle.loads(pickle.dumps(pool)), 0).summary().steady == summary.steady


@pytest.mark.parametrize("trace", ["off", "summary"])
@pytest.mark.parametrize(("start", "crash"), [(0, 0.5), (0, 2), (1, 0.99), (1, 1), (1, 1.05)])
def test_a_fault_is_never_warm_up(start, crash, trace):
    raft, load = raft_load(start, trace=trace)
    raft.at(crash).crash("leader").run(until="6s")
    for source in (load, load.history, dl.Load(pickle.loads(pickle.dumps(raft)), 0)):
        steady = source.latency.steady
        assert steady.p99 > 0.05 and len(steady) >= load.summary(crash).requests


def test_a_burst_or_a_missing_server_is_no_warm_up():
    (bursty, burst), (grown, load) = pool_load({0: 300, "1s": 20}), pool_load(150)
    bursty.run(until="31s")
    grown.at("2s").add_server().add_server().add_server().run(until="31s")
    assert (len(burst.latency.steady), len(load.latency.steady)) == (len(burst), len(load))
    for pool in (bursty, grown, *pickle.loads(pickle.dumps((bursty, grown)))):
        assert len(pool.history.latency.steady) == len(pool.history)


@pytest.mark.filterwarnings("ignore:.*(overload|utilization)")
@pytest.mark.parametrize(("until", "options"), [(30, {}), (60, {}), (60, {"timeout": "1s"})])
def test_an_overloaded_run_has_no_steady_state(until, options):
    pool, load = pool_load(130, **options)
    pool.run(until=until)
    assert "No steady state" in repr(load.summary()) and "overloaded" in repr(load.latency)
    with pytest.warns(dl.VacuousWarning, match="no steady state, since .*overloaded"):
        assert np.isnan([load.summary().steady.p99, load.latency.steady.mean(), *load.latency.interval()]).all()


@pytest.mark.filterwarnings("ignore:No steady state")
def test_a_large_pool_whose_queues_still_fill_is_not_steady():
    pool = dl.LoadBalancer(100, policy="random", work=dl.Exponential("10ms"), network=dl.Network(latency=0), seed=0)
    load = pool.workload(rate=9_000, until="2s")
    pool.run(until="5s")
    assert load.latency.mean() < 0.08 and "too short" in repr(load.latency)  # theory gives 0.1


def test_a_steady_run_has_intervals_and_no_remark():
    pool, load = pool_load(50)
    pool.run(until="31s")
    assert "steady" not in f"{load.summary()} {load.latency}" and load.summary().steady == load.summary()
    for q, truth in ((None, 0.02), (0.5, 0.02 * math.log(2))):
        (low, high), narrow = load.latency.interval(q), load.latency.interval(q, confidence=0.5)
        assert truth / 2 < low < truth < high < 2 * truth and low < narrow[0] < narrow[1] < high
    with pytest.warns(dl.VacuousWarning, match="fewer than five samples are beyond q=0.999"):
        assert np.isnan(load.latency.interval(0.999)).all()


@pytest.mark.filterwarnings("ignore:Lower bound")
def test_an_outage_has_no_upper_bound():
    raft, load = raft_load("1s")
    raft.at("2s").crash("n0", "n1", "n2").run(until="5s")
    assert load.latency.interval()[1] == math.inf


@pytest.mark.parametrize("q", [None, 0.5])
def test_intervals_allow_for_correlation(q):
    runs = np.random.default_rng(1).normal(10, 1, (100, 100)).repeat(20, axis=1)
    assert sum(low < 10 < high for low, high in (dl.Latency(run).interval(q) for run in runs)) >= 90


@pytest.mark.parametrize(("name", "value"), [("q", 99), ("q", "p99"), ("confidence", 1), ("confidence", 0)])
def test_bad_arguments_of_an_interval_are_named(name, value):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=f"^{name}: "):
        dl.Latency(np.ones(50)).interval(**{name: value})


def test_a_warm_up_is_at_most_half_of_a_series():
    found = [warm_up([9] * cold + [1] * (1_000 - cold)) for cold in (0, 1, 303, 700)]
    assert found == [(0, True), (1, True), (303, True), (0, False)]


def test_a_drift_below_the_noise_is_warm_up():
    means = 1 - np.exp(-np.arange(50_000) / 2_000)
    assert 2_000 < warm_up(np.random.default_rng(1).exponential(means)).count < 15_000


def test_replications_use_students_t():
    assert replication_interval([-1, 1]) == pytest.approx((-12.706, 12.706), rel=1e-4)
    assert replication_interval([-3, 3] * 5, 0.99) == pytest.approx((-3.250, 3.250), rel=1e-4)


def test_the_history_of_a_loaded_cluster_has_the_same_steady_state():
    raft, load = raft_load()
    loaded = pickle.loads(pickle.dumps(raft.at("2s").crash("leader").run(until="6s")))
    assert len(loaded.history.latency.steady) == len(load.latency.steady) < len(load)


@pytest.mark.parametrize("burst", [0, 100])
def test_the_opening_burst_of_a_trace_is_no_warm_up_but_an_election_is(burst):
    raft = dl.Raft(3, seed=1, service="200us").run(until=1 if burst else 0)
    load = raft.workload(trace=np.sort([*np.linspace(0, 0.01, burst), *np.linspace(0, 5, 600)]))
    raft.run(until="7s")
    assert (len(load.latency.steady) == len(load)) == ("keeps it" in repr(load.summary())) == bool(burst)


def test_costly_requests_or_another_workload_are_no_warm_up():
    times, replaying = np.linspace(0, 10, 500), dl.LoadBalancer(1, seed=1)
    costly = replaying.workload(trace=dl.RequestTrace(times, costs=np.where(times < 1, 0.03, 0.01)))
    shared, load = pool_load(20)
    shared.workload(rate=300, limit=200)
    replaying.run(), shared.run()
    assert (len(costly.latency.steady), len(load.latency.steady)) == (len(costly), len(load))


@pytest.mark.parametrize("options", [{"rate": dl.Sine(200, 100, "1s")}, {"clients": 50, "think": "100ms"}], ids=str)
def test_an_election_is_warm_up_under_any_arrivals(options):
    raft = dl.Raft(5, seed=1)
    load = raft.workload(until="3s", **options)
    raft.run(until="4s")
    assert max(load.latency.steady.p99, load.latency.p99) < 0.05 < load.latency.values.max()


@pytest.mark.parametrize(("discipline", "fault"), [("lifo", 99), ("fifo", 26), ("fifo", 29.9)])
def test_neither_fast_responses_nor_a_late_fault_hide_an_overload(discipline, fault):
    pool, load = pool_load(140, discipline=discipline)
    pool.at(fault).slow("s0", factor=2).run(until=30)
    assert "overloaded" in repr(load.latency)


@pytest.mark.filterwarnings("ignore:.*the start differs")  # of a few runs
def test_the_interval_of_p99_allows_for_long_queues_that_the_run_missed():
    work, gaps = np.random.default_rng(2).exponential(1, (2, 60, 3_000))
    walk = np.cumsum(np.roll(work, 1, axis=1) - gaps / 0.9, axis=1)
    runs = walk - np.minimum.accumulate(walk, axis=1) + work  # M/M/1, by Lindley's recursion
    assert sum(low < 10 * math.log(100) < high for low, high in (dl.Latency(run).interval(0.99) for run in runs)) >= 51


@pytest.mark.parametrize("is_cold", [True, False])
def test_a_sweep_and_a_distribution_say_that_they_include_a_warm_up(is_cold):
    cluster, load = cold_pool() if is_cold else raft_load()
    cluster.run(until="31s" if is_cold else "3s")
    with ThreadPoolExecutor(1) as executor:
        found = dl.sweep(lambda nodes, seed: load.summary(), {"nodes": [5]}, executor=executor)
    plots = [found.plot(y="mean"), load.latency.plot(), dl.plot.latency_cdf(cluster), dl.plot.latency_steps(load)]
    texts = [repr(found), *(" ".join(text.get_text() for text in ax.texts) for ax in plots)]
    assert {"steady" in text for text in texts} == {is_cold} and plots[0].get_ylabel() == "mean (s)"


def test_replications_stay_within_their_bounds():
    assert replication_interval([0.2, 1.0], bounds=(0, 1)) == (0, 1)
    assert replication_interval([0.5, 0.501], bounds=(0, 1)) == replication_interval([0.5, 0.501])


def cached_site(size, keys, requests, reads=1, **options):
    cache = dl.LoadBalancer(1, work="1ms", hit_work="1ms", workers=50, cache=size, backend="db", **options)
    parts = {"web": dl.LoadBalancer(1, work=0, workers=50, backend="cache"), "cache": cache}
    parts |= {"db": dl.LoadBalancer(1, work=dl.Exponential("10ms"), workers=50), "other": dl.LoadBalancer(1)}
    site = dl.System(parts, network=dl.Network(latency=0), seed=1, trace="off")
    load = site["web"].workload(rate=200, reads=reads, keys=keys, limit=requests)
    site["other"].workload(rate=20, arrivals="fixed", limit=50)
    return site.run(), load


@pytest.mark.parametrize(
    ("size", "keys", "reads"), [(5_000, dl.Zipf(10_000, 0.99), 1), (50_000, 100_000, 1), (200, 500, 0.3)], ids=str
)
def test_a_cache_that_is_still_filling_is_not_steady(size, keys, reads):
    site, load = cached_site(size, keys, 800, reads)
    histories = [load.history, site["web"].history, site["db"].history, site.history]
    for latency in (load.latency, dl.Load(site, 0).latency, *(history.latency for history in histories)):
        assert not len(latency.steady) and "cache is still filling" in repr(latency)
    assert "cache is still filling" in repr(load.summary()) and not load.summary().steady.requests
    assert len(site["other"].history.latency.steady) == len(dl.Load(site, 1).latency.steady) == 50


@pytest.mark.parametrize(
    ("size", "keys", "options", "mean"),
    [(200, 400, {}, 0.006), (1_000, 50, {}, 0.001), (10_000, 400, {"ttl": "1s"}, 0.0077)],
    ids=["full", "all keys fit", "entries expire"],
)
def test_the_warm_up_ends_when_a_cache_stops_filling(size, keys, options, mean):
    _, load = cached_site(size, keys, 1_200, **options)
    low, high = load.latency.steady.interval()
    assert 600 < len(load.latency.steady) == load.summary().steady.requests < 1_100
    assert 0.7 * mean < low - 1e-9 < mean < high + 1e-9 < 1.3 * mean


def test_the_caches_of_a_pool_without_a_backend_fill_too():
    pool = dl.LoadBalancer(2, workers=20, cache=1_000, hit_work=0, seed=1)
    load = pool.workload(rate=200, keys=5_000, limit=500)
    assert "cache is still filling" in repr(pool.run().history.latency) and not len(load.latency.steady)
    found = dl.compare_policies(
        {"big": {"cache": 1_000}, "small": {"cache": 5}}, [0.2], hit_work=0, requests=1_500, keys=5_000
    )
    assert [found.is_steady[name].item() for name in ("big", "small")] == [False, True]


def test_a_drift_that_sinks_into_the_noise_is_not_steady():
    misses = np.random.default_rng(1).random((10, 6_000)) < np.arange(1, 6_001) ** -0.17
    assert sum(warm_up(1 + 10 * run).is_steady for run in misses) <= 2


def recorded(latency, status=0):
    columns = {"invoked": np.arange(len(latency)) / 100, "status": np.broadcast_to(status, len(latency))}
    return dl.Latency(latency, columns)._as_of(len(latency) / 100, ())


@pytest.mark.parametrize("election", [0, 30])
@pytest.mark.parametrize("outage", ["stall", "shedding", "none"])
def test_an_outage_after_a_healthy_start_is_no_warm_up(outage, election):
    latency, status = np.random.default_rng(1).uniform(0.009, 0.011, 3_000), np.zeros(3_000, int)
    latency[:election] = np.linspace(0.3, 0.1, election)
    if outage == "stall":
        latency[300:500] = np.linspace(2, 0.1, 200)
    elif outage == "shedding":
        latency[100:900], status[100:900] = 0.0001, 1
    assert len(recorded(latency, status).steady) == 3_000 - election


@pytest.mark.filterwarnings("ignore:Lower bound")
def test_a_stall_of_the_work_stays_in_the_summary():
    work = dl.Mixture((0.9995, "5ms"), (0.0005, "2s"))
    pool = dl.LoadBalancer(1, work=work, timeout="1s", network=dl.Network(latency=0), seed=15)
    load = pool.workload(rate=100, until="30s")
    pool.run()
    assert load.summary().steady.availability == load.summary().availability < 0.97
    with pytest.warns(dl.AssumptionWarning, match="a few very slow events"):
        load.latency.steady.interval()


def test_steady_warns_if_it_keeps_a_start_for_lack_of_fault_times():
    level = np.random.default_rng(1).exponential(0.01, 1_000)
    cold = level + (np.arange(1_000) < 100)
    for make in (
        dl.Latency,
        lambda values: recorded(values)._as_of(None),
        lambda values: dl.Latency(values).only("ok"),
    ):
        with pytest.warns(dl.AssumptionWarning, match="times of faults are unknown"):
            assert len(make(cold).steady) == 1_000
        assert len(make(level).steady) == 1_000 and "keeps it" in repr(make(cold))


def test_an_interval_says_that_it_includes_a_warm_up():
    pool, load = cold_pool()
    pool.run(until="31s")
    with pytest.warns(dl.AssumptionWarning, match=r"use \.steady"):
        load.latency.interval()


@pytest.mark.thorough
@pytest.mark.parametrize(("q", "truth"), [(None, 12.07), (0.99, 114)])
def test_intervals_widen_for_a_heavy_tail_and_are_seldom_flagged(q, truth):
    rng, right, flagged = np.random.default_rng(5), 0, 0
    for _ in range(100):
        work = rng.lognormal(-1.125, 1.5, 10_000)
        walk = np.cumsum(np.roll(work, 1) - rng.exponential(1 / 0.7, 10_000))
        with warnings.catch_warnings(record=True, action="always") as told:
            low, high = recorded(walk - np.minimum.accumulate(walk) + work).steady.interval(q)
        right, flagged = right + (bool(told) or 0 <= low < truth < high), flagged + bool(told)
    assert right >= 90 and flagged <= 25


def test_a_store_that_never_answers_is_not_called_overloaded():
    network = dl.Network(places={"n1": "us", "n2": "asia", "*": "eu"}, between="150ms")
    raft = dl.Raft(3, seed=1, network=network, election_timeout=("150ms", "300ms"), timeout=("100ms", "200ms"))
    load = raft.workload(rate=20, start="3s", until="8s")
    raft.run(until="12s")
    assert "no request was answered" in repr(load.latency) and "overloaded" not in repr(load.latency)
