"""Each kind of caveat is told once, only of the figures that it affects, and its advice removes it."""

import pickle
import warnings
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

import distlab as dl
from distlab._compat.migrations import upgrade


def kinds(source):
    return [caveat.kind for caveat in source.caveats]


def ran(cluster, seconds, **workload):
    load = cluster.workload(until=seconds, **workload)
    cluster.run(until=seconds)
    return load


def dead_raft():
    raft = dl.Raft(3, seed=1)
    load = raft.workload(rate=50, start="1s", until="4s")
    return raft.at("3.8s").crash("n0", "n1").run(until="5s"), load


def test_a_cluster_warns_once_at_the_users_line_and_only_of_an_affected_figure():
    raft, load = dead_raft()
    assert load.latency.p50 < 0.01 and load.throughput > 20 and load.latency.only("ok").p99 < 0.01
    (caveat,) = raft.caveats
    assert str(caveat) in repr(load.summary())
    with pytest.warns(dl.AssumptionWarning) as caught:
        assert load.latency.p99 == load.summary().p99 == raft.history.latency.p99 > load.latency.mean()
    assert [(str(warning.message), warning.filename) for warning in caught] == [(str(caveat), __file__)]


def test_a_fork_and_a_pickle_warn_again_and_a_filter_selects_a_kind():
    raft, load = dead_raft()
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "lower bound")
        p99 = load.latency.p99
    for copy in raft.fork().history.latency, *pickle.loads(pickle.dumps([load.latency, load.summary()])):
        with pytest.warns(dl.AssumptionWarning, match="Lower bound"):
            assert copy.p99 == p99


def test_a_system_and_its_parts_warn_once():
    site = dl.System({"db": dl.Raft(3)})
    site["db"].crash("n0", "n1").run_until(site["db"].has_leader)
    with pytest.warns(dl.AssumptionWarning) as caught:
        assert site["db"].now == site["db"].now == site.now == 60
    assert len(caught) == 1


def test_the_history_of_many_workloads_has_their_caveats_and_reads_the_run_once(monkeypatch):
    store, calls = dl.Dynamo(3, seed=1, network=dl.Network(latency="30ms"), timeout="50ms"), []
    for _ in range(20):
        store.workload(start="1s", until="3s", think="20ms")
    store.run(until="4s")
    outcomes = type(store._world).outcomes
    monkeypatch.setattr(type(store._world), "outcomes", lambda *a, **k: calls.append(1) or outcomes(*a, **k))
    assert "short timeout" in kinds(store.history.latency) and 0 < len(calls) < 5


@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos])
def test_only_a_stated_client_timeout_lies_below_the_latency(system):
    def run(latency, **options):
        cluster = system(3, seed=1, network=dl.Network(latency=latency), election_timeout=("2s", "4s"), **options)
        return ran(cluster, 16, rate=20, start=6, reads=0)

    assert run("100ms", timeout=("100ms", "200ms")).latency.mean() > 0.45
    assert run("100ms").latency.mean() == pytest.approx(0.4, rel=0.02) and kinds(run("30ms")) == []


def test_the_hit_rate_of_a_cache_that_is_still_filling_warns():
    def hit_rate(cache, **options):
        pool = dl.LoadBalancer(1, work="1ms", hit_work=0, cache=cache)
        ran(pool, 5, rate=500, keys=dl.Zipf(1_000), **options)
        return pool.hit_rate()

    with pytest.warns(dl.AssumptionWarning, match="No steady state.*hit rate.*warm=True"):
        assert hit_rate(1_000) < 0.9
    assert hit_rate(1_000, warm=True) == 1 and 0.1 < hit_rate(20) < 0.5


def test_a_named_distribution_counts_its_failures():
    load = ran(dl.LoadBalancer(1, work="1ms", errors=0.25, seed=1), 1, rate=100)
    texts = load.latency.plot(label="flaky").figure.findobj(lambda artist: hasattr(artist, "get_text"))
    assert any(f"without {load.counts()['fail']} failed" in text.get_text() for text in texts)


def test_a_summary_names_its_entries():
    with pytest.raises(KeyError, match=r"p95: a summary has requests, .*p99; load.latency.quantile"):
        dead_raft()[1].summary()["p95"]


def test_a_window_has_only_its_own_caveats():
    _, load = dead_raft()
    assert kinds(load.summary(end="2.9s")) == [] and "lower bound" in kinds(load.summary("3s"))


@pytest.mark.parametrize("system", [dl.Dynamo, dl.MutualExclusion])
def test_the_throughput_of_a_closed_loop_has_no_caveat(system):
    load = ran(system(4), 0.3)
    assert kinds(load) == [] and load.throughput > 100


@pytest.mark.parametrize("is_joined", [False, True])
def test_a_single_client_is_no_bottleneck(is_joined):
    store = dl.Dynamo(32, service="1ms")
    load = ran(dl.System({"db": store}) if is_joined else store, 1, clients=1, rate=600, keys=10_000)
    assert kinds(load) == [] and load.throughput > 540


def test_a_busy_server_has_no_steady_state():
    load = ran(dl.Raft(5, service="1ms"), 2, clients=4, start=1, rate=300, reads=0)
    assert kinds(load) == ["lower bound", "no steady state"]


def test_timeouts_that_are_most_of_the_responses_are_a_lower_bound():
    load = ran(dl.LoadBalancer(1, work="1s", workers=100, timeout="10ms"), 2, rate=20)
    with pytest.warns(dl.AssumptionWarning, match="Lower bound: 29 of 29 requests were lost or timed out"):
        assert np.median(load.latency) == pytest.approx(0.01)


def test_a_crash_is_not_called_an_overload():
    def run(**options):
        pool = dl.LoadBalancer(5, policy="round-robin", seed=1, **options)
        load = pool.workload(rate=50, until="10s")
        pool.at("5s").crash("s1").run(until="400s")
        return load

    text = repr(run().latency)
    assert "overload" not in text and "is down" in text and "a timeout" in text
    assert "no steady state" not in kinds(run(timeout="100ms"))


@pytest.mark.parametrize("is_joined", [False, True])
def test_the_time_at_which_run_until_gave_up_is_a_lower_bound(is_joined):
    cluster = dl.System({"db": dl.Raft(3)}) if is_joined else dl.Raft(3)
    raft = cluster["db"] if is_joined else cluster
    assert not raft.crash("n0", "n1").run_until(raft.has_leader)
    assert kinds(cluster) == ["deadline reached"] and repr(cluster) and len(raft.history) == 0
    with pytest.warns(dl.AssumptionWarning, match=r"run_until\(\) gave up at 60 s"):
        assert cluster.now == 60
    assert raft.recover("n0").run_until(raft.has_leader) and kinds(cluster) == []


def test_a_timeout_that_the_program_chose_is_listed_and_marks_a_sweep_but_does_not_warn():
    def seconds(down, seed):
        raft = dl.Raft(3, seed=seed).crash(*["n0", "n1"][:down])
        has_leader = raft.run_until(raft.has_leader, timeout="5s")
        assert kinds(raft) == ([] if has_leader else ["deadline reached"])
        return raft.now

    assert seconds(2, 1) == 5
    with ThreadPoolExecutor(1) as executor:
        table = str(dl.sweep(seconds, {"down": [1, 2]}, executor=executor).summary())
    assert ">= 5 deadline reached" in " ".join(table.split())


def test_the_flags_of_a_released_summary_become_caveats():
    entries = dict(dict.items(dead_raft()[1].summary()))
    flags = {"_lower_bounds": ("p99",), "_hidden_outage": 3.0, "_late_end": 9.0, "_mean_of_successes": 0.1}
    parts = {"": entries, "_steady_remark": "No steady state: overloaded.", **flags}
    summary = dl.LoadSummary._made_of(upgrade("LoadSummary", "0.7.0", parts))
    assert kinds(summary) == ["lower bound", "no steady state"]
    assert repr(summary).count(">=") == 1 and repr(pickle.loads(pickle.dumps(summary))) == repr(summary)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_short_closed_loop_has_a_steady_state(seed):
    dynamo = dl.Dynamo(5, r=1, seed=seed, hardware="datacenter")
    load = dynamo.workload(clients=64, reads=1, until=0.2)
    dynamo.run(until=0.3)
    steady = load.summary().steady
    assert not load.caveats and steady.mean * steady.throughput == pytest.approx(64, rel=0.1)  # Little's law


def test_a_closed_loop_that_keeps_getting_slower_has_none():
    class Ageing(dl.Node):
        def on_call(self, cx, op, *request):
            cx.arm(("done", op), 0.001 * (1 + cx.now))

        def on_timer(self, cx, timer):
            cx.reply(timer[1], None)

    assert "no steady state" in kinds(ran(dl.Cluster.of([Ageing()]), 2))


def test_a_detection_time_that_leaves_out_observers_says_so():
    swim = dl.Swim(16, seed=1).at("5s").crash("n3").run(until="13s")
    with pytest.warns(dl.AssumptionWarning, match="Missed crashes: the detection time leaves out 7 cases"):
        early = swim.quality().detection
    assert swim.run(until="40s").quality().detection > 1.05 * early


def test_the_time_of_a_modelled_job_follows_its_size():
    def seconds(size):
        cluster = dl.MapReduce(3, seed=1)
        job = cluster.submit(dl.Job.modelled(6, 2, size))
        assert cluster.run_until(job) and kinds(cluster) == []
        return job.latency

    assert seconds("256MiB") > 1.5 * seconds("1MiB")


def test_a_longer_timeout_is_advised_only_if_events_are_left():
    gossip, raft = dl.Broadcast(5, reliability="gossip", seed=1), dl.Raft(3)
    gossip.broadcast("n0", "x")
    for cluster, advice in (gossip, "no event is left"), (raft, "a longer timeout="):
        assert not cluster.run_until(lambda: False, timeout="5s") and advice in cluster.caveats[0].text


def test_requests_that_a_crash_has_lost_are_not_blamed_on_a_timeout():
    pool = dl.LoadBalancer(3, work="1ms", seed=1)
    pool.at("1s").crash("s0", duration="4s")
    (caveat,) = ran(pool, 10, rate=100).summary().caveats
    assert "were lost" in caveat.text and "wait longer" not in caveat.text


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("fault", ["crash", "pause"])
def test_a_group_without_a_majority_is_not_called_overloaded(fault, seed):
    spanner = dl.Spanner(seed=seed)
    load = spanner.workload(until="10s", rate=100)
    getattr(spanner.at("5s"), fault)("z0.0", "z0.1", "z1.0").run(until="12s")
    assert "overload" not in str(load.summary()) and "end the fault" in str(load.summary())


@pytest.mark.parametrize("factor", [5, 50])
def test_a_server_that_a_fault_has_slowed_is_called_overloaded(factor):
    pool = dl.LoadBalancer(3, work="10ms", seed=1)
    pool.at("5s").slow("s0", factor=factor)
    assert "lower the load" in str(ran(pool, 20, rate=200).summary())


@pytest.mark.parametrize("discipline", ["fifo", "processor-sharing"])
def test_a_rise_of_the_load_is_not_called_an_outage(discipline):
    pool = dl.LoadBalancer(1, work=dl.Exponential("10ms"), discipline=discipline, seed=1)
    assert "lower the load" in str(ran(pool, 10, rate={0: 50, 5: 300}).summary())


def test_a_chain_that_gets_a_server_back_is_not_called_overloaded():
    chain = dl.Chain(3, seed=2)
    load = chain.workload(rate=200, until="10s")
    chain.at("3s").pause(chain.nodes[0], duration="2s").run(until="10s")
    assert "overload" not in str(load.summary())
