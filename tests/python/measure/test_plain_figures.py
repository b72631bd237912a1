"""The plain latency, availability and throughput of runs with known answers."""

import pickle
from collections import Counter

import numpy as np
import pytest

import distlab as dl

INSTANT = dl.Network(latency=0)
LOOPS = [{"rate": 100}, {"clients": 4, "think": "20ms"}]


def ran(cluster, seconds, **workload):
    load = cluster.workload(**{"until": seconds, **workload})
    cluster.run(until=seconds + 1)
    return load


class Echo(dl.Node):
    def on_call(self, cx, op, *request):
        cx.reply(op, None)


# -- latency ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("rate", "seconds"), [(200, 1), (200, 5), (3_000, 1)])
def test_the_first_election_is_in_no_statistic_but_in_the_counts_and_the_values(rate, seconds):
    raft = dl.Raft(3, seed=1)
    load = ran(raft, seconds, rate=rate, clients=4)
    latency, summary = load.latency, load.summary()
    copies = pickle.loads(pickle.dumps([latency, load.history.latency, dl.Load(raft, 0).latency]))
    others = [*copies, latency.only("ok"), raft.history.latency, raft.history.select(range(len(load))).latency]
    found = [summary.p99, np.percentile(latency, 99), *(other.p99 for other in others)]
    assert found == pytest.approx([latency.p99] * len(found))
    assert latency.max() < 0.02 < 0.15 < latency.values.max()
    assert summary.requests == summary.ok == len(latency) and summary.availability == 1
    assert "of the start-up" in repr(summary) and "of the start-up" in repr(latency)
    assert "of the start-up" in latency.plot().get_legend().get_texts()[0].get_text()
    assert dl.plot.latency_series(load, draw="quantiles").dataLim.y1 > 0.15


@pytest.mark.parametrize("crash", [0, 2])
def test_an_election_after_a_fault_counts(crash):
    raft = dl.Raft(3, seed=1)
    raft.at(crash).crash("leader" if crash else "n0")
    load = ran(raft, 5, rate=200)
    assert load.latency.p99 > 0.1 and ("start-up" in repr(load.summary())) == bool(crash)


@pytest.mark.filterwarnings("ignore:No steady state")
def test_a_burst_at_a_running_store_and_a_slow_first_request_of_a_pool_are_no_start_up():
    raft = dl.Raft(3, seed=1).run_for("1s")
    raft.run_until(raft.client("c0").put("x", 1))
    burst = ran(raft, 4, trace=[0] * 50 + [1, 2])
    pool = dl.LoadBalancer(2, policy="least-connections", network=INSTANT)
    costly = ran(pool, 2, trace=dl.RequestTrace([0, 0.1, 0.2, 0.3], costs=[1, 0.01, 0.01, 0.01]))
    for latency in burst.latency, costly.latency, pool.history.latency:
        assert latency.mean() == pytest.approx(latency.values.mean())
    assert costly.summary().mean == pytest.approx(1.03 / 4)


def test_the_path_and_the_breakdown_have_the_requests_of_the_statistics():
    load = ran(dl.Raft(3, seed=1, trace="full"), 1, rate=100)
    tail = sum(sum(times.values()) for times in load.summary().breakdown()["tail"].values())
    assert load.path(1).latency == pytest.approx(load.latency.max()) == tail


def test_the_mean_of_a_bounded_queue_is_that_of_the_admitted_requests():
    pool = dl.LoadBalancer(1, work=dl.Exponential("10ms"), capacity=5, network=INSTANT, seed=1)
    load = ran(pool, 60, rate=150)
    states = 1.5 ** np.arange(5)  # M/M/1/5: an admitted request finds n others with a probability like 1.5 ** n
    summary = load.summary()
    assert (
        summary.mean == load.latency.mean() == pytest.approx(0.01 * np.average(range(1, 6), weights=states), rel=0.04)
    )
    assert f"leaves out {summary.failed:,} failed requests" in repr(summary) and not summary.caveats
    assert load.latency.only("fail").max() == 0


def test_timeouts_are_lower_bounds_of_only_the_statistics_that_they_cut():
    load = ran(dl.LoadBalancer(1, workers=100, timeout="30ms", network=INSTANT, seed=1), 20, rate=200)
    assert load.latency.p50 == pytest.approx(0.01 * np.log(2), rel=0.1)
    with pytest.warns(dl.AssumptionWarning, match="Lower bound.*timed out"):
        assert load.latency.p99 == pytest.approx(0.03)
    assert ">= 30 ms" in repr(load.summary()) and load.latency.only("ok").p99 < 0.029


@pytest.mark.filterwarnings("ignore:Lower bound")
def test_a_comparison_of_policies_counts_timeouts_as_a_workload_does():
    options = {"timeout": "30ms", "workers": 100, "network": INSTANT}
    trace = dl.RequestTrace(np.arange(100) / 10, costs=[0.01, 0.02, 0.01, 0.05] * 25)
    summary = ran(dl.LoadBalancer(1, **options), 11, trace=trace).summary()
    found = dl.compare_policies(["random"], trace=trace, servers=1, **options)
    assert [found.mean["random"], found.p99["random"]] == pytest.approx([summary.mean, 0.03]) == [0.0175, summary.p99]
    assert "lower bounds" in repr(found)
    assert dl.compare_policies(["random"], [0.1], requests=5_000, **options).p99["random"] == pytest.approx(0.03)


def test_a_short_window_has_the_kinds_of_its_own_requests():
    load = ran(dl.Spanner(seed=1), 4, rate=100)
    only_reads = [op.argument[0][0] == "r" for op in load.history if 2 <= op.invoked < 2.3]
    assert load.summary(2, 2.3).by_kind()["read-only txn"].requests == sum(only_reads)


def test_a_run_of_only_failures_has_no_latency():
    load = ran(dl.LoadBalancer(1, errors=1.0), 1, rate=20)
    assert np.isnan(load.summary().p50) and load.summary().availability == 0 < load.latency.only("fail").p50
    with pytest.warns(dl.VacuousWarning, match="have failed"):
        load.latency.plot()


@pytest.mark.parametrize("system", [dl.Spanner, dl.Chain, dl.Transactions])
def test_the_median_does_not_depend_on_the_seed(system):
    medians = [ran(system(seed=seed), 3, rate=100, start=1).latency.p50 for seed in range(6)]
    assert max(medians) < 1.25 * min(medians)


@pytest.mark.parametrize(("options", "share"), [({}, 0.25), ({"reads": 0.9}, 0.9), ({"reads": 0}, 0)])
def test_the_default_commands_of_gfs_have_the_share_of_reads(options, share):
    assert np.mean(ran(dl.Gfs(seed=1), 3, rate=100, limit=160, **options).columns["kind"] == "read") == share
    with pytest.raises(dl.ParameterError, match="commands= has the operations"):
        dl.Gfs().workload(commands=[("list", "/")], reads=0.5)


@pytest.mark.parametrize(("system", "kinds"), [(dl.Chain, ["write", "read"]), (dl.Spanner, ["txn", "read-only txn"])])
def test_a_summary_has_a_row_for_each_kind_as_it_was_then(system, kinds):
    cluster = system(seed=1)
    load = cluster.workload(rate=100, start=1)
    cluster.run(until=3)
    summary, text = load.summary(), repr(load.summary())
    cluster.run(until=4)
    writes, reads = summary.by_kind().values()
    assert list(summary.by_kind()) == kinds and all(f"\n{kind} " in text for kind in kinds)
    assert writes.requests + reads.requests == summary.requests and writes.p50 > reads.p50
    assert repr(summary) == repr(pickle.loads(pickle.dumps(summary))) == text


# -- availability -----------------------------------------------------------------------------------------


@pytest.mark.parametrize("loop", LOOPS, ids=str)
def test_an_outage_of_half_the_run_halves_the_availability(loop):
    raft = dl.Raft(3, seed=1)
    raft.at("6s").crash("n0", "n1", duration="10s")
    load = ran(raft, 21, start=1, **loop)
    assert load.summary().availability == load.within("1s") == pytest.approx(0.5, abs=0.06)
    assert "deadline of 1 s" in repr(load.summary()) and load.summary(deadline="20s").availability == 1
    assert (load.summary("2s", "5s").availability, load.summary("8s", "12s").availability) == (1, 0)


@pytest.mark.parametrize("loop", LOOPS, ids=str)
def test_the_deadline_is_the_time_after_which_a_client_gives_up(loop):
    pool = dl.LoadBalancer(1, work="1ms", timeout="200ms")
    pool.at("3s").crash("s0")
    summary = ran(pool, 4, **loop).summary()
    assert summary.deadline == 0.2 and summary.availability == pytest.approx(0.75, abs=0.05)


def test_a_closed_loop_counts_the_time_in_which_its_own_node_is_down():
    cluster = dl.Cluster.of([Echo()])
    cluster.at(2.01).crash("n0", duration=5)
    assert ran(cluster, 10, clients=["n0"], think="50ms").summary().availability == pytest.approx(0.5, abs=0.02)


def test_a_success_of_the_last_retry_is_in_time():
    pool = dl.LoadBalancer(1, work="1ms", timeout="1s", retry=dl.Retry("100ms", tries=3)).crash("s0", duration="2s")
    summary = ran(pool, 4, limit=1).summary()
    assert summary.deadline == pytest.approx(3.2) and summary.availability == 1 and summary.p50 > 2


@pytest.mark.parametrize(("nodes", "timeout"), [(3, "50ms"), (6, "10ms"), (4, "2s")])
def test_the_deadline_of_dynamo_is_the_longest_time_in_which_a_client_tries_all_nodes(nodes, timeout):
    store = dl.Dynamo(nodes, timeout=timeout, seed=1)
    load = store.crash(*store.nodes).workload(clients=200, limit=200)
    store.run(until=60)
    assert load.counts()["ok"] == 0 and 0.8 < load.latency.values.max() / load.summary().deadline <= 1


SLOW = {
    "pool": lambda: dl.LoadBalancer(1, work="2s", workers=100),
    "costs": lambda: dl.LoadBalancer(1, workers=100),
    "system": lambda: dl.System(
        {"web": dl.LoadBalancer(1, workers=100, backend="db"), "db": dl.LoadBalancer(1, work="2s", workers=100)}
    ),
    "network": lambda: dl.Raft(3, network=dl.Network(latency="400ms")),
    "methods": lambda: dl.Rpc(compute="1.5s"),
    "sections": lambda: dl.MutualExclusion(3, hold="1s"),
}


@pytest.mark.parametrize("name", SLOW)
def test_a_healthy_system_with_slow_work_is_always_available(name):
    cluster = SLOW[name]()
    options = {"costs": {"rate": 5, "cost": "2s"}, "sections": {}, "methods": {}}.get(name, {"rate": 5})
    load = cluster.workload(**options)
    cluster.run(until=30)
    summary = load.summary()
    assert summary.availability == 1 and summary.unanswered and load.latency.only("ok").p50 > 1
    assert dl.Load(dl.load(cluster.save()), 0).summary().deadline == summary.deadline > 2


def test_the_deadline_ignores_the_measured_latency():
    summary = ran(dl.LoadBalancer(1, work="10ms", network=INSTANT), 10, rate=200, arrivals="fixed").summary()
    assert summary.deadline == 1 and summary.availability == pytest.approx(0.1, abs=0.01)


def test_a_log_and_its_model_have_one_deadline():
    log = dl.RequestTrace.from_columns({"time": range(10), "latency_ms": [1_500] * 10})
    load = ran(dl.LoadBalancer(2, work="1.5s"), 12, rate=1, arrivals="fixed", limit=10)
    table = log.summary(against=load)
    row = list(table["figure"]).index("availability")
    assert log.summary().availability == 0 and table["log"][row] == table["model"][row] == 1
    assert log.summary(against=load, deadline="1s")["model"][row] == 0
    with pytest.raises(dl.ParameterError, match="deadline.*other summary, 20 s"):
        log.summary(against=load.summary(), deadline="1s")


# -- throughput -------------------------------------------------------------------------------------------


@pytest.mark.parametrize("has_timeouts", [True, False])
def test_a_crash_at_the_last_moment_leaves_the_throughput(has_timeouts):
    cluster = dl.LoadBalancer(1, work="1ms", timeout="5s") if has_timeouts else dl.Raft(3, seed=1)
    load = cluster.workload(rate=100, arrivals="fixed", until=5)
    cluster.at(4.97).crash(*(["s0"] if has_timeouts else ["n0", "n1"]), duration=4).run(until=20)
    assert not load.summary().unanswered and load.throughput == pytest.approx(100, rel=0.01)


def test_the_throughput_of_a_short_closed_loop_is_that_of_a_long_one():
    short, long = (ran(dl.Raft(3, seed=1), seconds, clients=2) for seconds in (0.8, 4))
    assert short.throughput == pytest.approx(long.throughput, rel=0.03)


# -- values -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("system", [dl.Raft, dl.Dynamo])
def test_two_workloads_write_different_values(system):
    cluster = system(3, seed=1)
    cluster.workload(["ann"], rate=50, keys=1, reads=0, until="2s")
    cluster = dl.load(cluster.run(until="1s").save())
    ran(cluster, 2, clients=["bob"], rate=50, keys=1, reads=0)
    assert set(Counter(repr(op.argument) for op in cluster.history).values()) == {1}
