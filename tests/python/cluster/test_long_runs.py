"""Long runs: calm stretches change nothing, packed histories lose nothing, and a window costs what it holds."""

import numpy as np
import pytest

import distlab as dl
from distlab.cluster.workloads.workload import Load
from distlab.systems.joined import records
from distlab.systems.load_balancer.measurements import Measured

BLOCK = 4096


def tiers(seed=1, **options):
    web = dl.LoadBalancer(3, work="1ms", workers=50, backend="db", timeout="200ms", retry=dl.Retry())
    return dl.System({"web": web, "db": dl.Raft(3)}, seed=seed, **options)


def pool(seed=1, **options):
    return dl.LoadBalancer(3, workers=4, timeout="1s", seed=seed, **options)


def faults(cluster):
    first, second = [node for node in cluster.nodes if node[-2] in "sn"][:2]
    cluster.at("0.5s").pause(first, duration="0.2s").at("1s").crash(second, duration="0.1s")
    cluster.at("1.5s").slow(first, factor=3, extra="1ms", duration="0.2s").at("2s").isolate(second, duration="0.2s")
    cluster.at("2.5s").omit(first, send=0.3, duration="0.2s").at("3s").skew(second, offset="50ms")


@pytest.mark.parametrize("make", [tiers, pool, lambda **options: dl.Raft(3, **options)])
@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning", "ignore::distlab.NoEffectWarning")
def test_calm_stretches_leave_the_same_world_as_single_steps(make):
    def run(advance):
        cluster = make(seed=3)
        cluster.workload(rate=150, until="3.5s")
        faults(cluster)
        advance(cluster)
        return cluster.run(until="4s").fingerprint, cluster.metrics, cluster.save()

    def in_slices(cluster):
        for _ in range(40):
            cluster.run_for("0.1s")

    def in_steps(cluster):  # a run of one event is never calm
        cluster._world.run_while(lambda: True, 4 * 10**9)

    assert run(in_slices) == run(in_steps)


@pytest.mark.parametrize(
    "options",
    [{}, {"hardware": "datacenter"}, {"service": dl.Exponential("50us")}, {"network": dl.Network(latency="100us")}],
    ids=["lan", "datacenter", "exponential", "ties"],
)
@pytest.mark.parametrize("system", [dl.Raft, dl.Dynamo])
def test_full_queues_do_not_depend_on_slices_saves_or_the_trace(system, options):
    def started(**more):
        cluster = system(3, seed=2, **options, **more).run(until="0.97s")
        cluster.workload(40, until="1.05s")
        cluster.at("1.02s").crash("n1", duration="5ms").at("1.03s").slow("n0", factor=2, duration="5ms")
        return cluster

    whole, stepped, saved = started().run(until="1.1s"), started(), started()
    stepped._world.run_while(lambda: True, 1_100_000_000)
    assert stepped.run(until="1.1s").save() == whole.save()
    for _ in range(10):
        saved = dl.load(saved.run_for("13ms").save())
    assert saved.fingerprint == whole.fingerprint == started(trace="full").run(until="1.1s").fingerprint


def test_the_fingerprint_covers_the_content_of_a_measured_message():
    class Sender(dl.Node):
        def __init__(self, text):
            self.text = text

        def on_start(self, cx):
            cx.send("n1", self.text)

        def on_message(self, cx, sender, msg): ...

    first, same, other = (dl.Cluster.of([Sender(text), Sender("")]).run().fingerprint for text in ("ab", "ab", "ac"))
    assert first == same != other


def rows(world, start=0):
    columns = world.history(start)
    return {name: list(columns[name]) for name in columns if name not in ("kind", "kinds", "nodes", "process")}


@pytest.fixture(scope="module")
def long_pool():
    """Return a pool whose blocks have lost requests, late responses, and more pending requests than are packed."""
    cluster = dl.LoadBalancer(4, work="0.1ms", network=dl.Network(latency="1ms"), seed=1)
    load = cluster.workload(rate=2_000, keys=50)
    cluster.at("1s").pause("s0", duration="9s").at("3s").omit("c0", send=0.5, duration="5ms")
    early = cluster.run(until="3.5s").fork()
    assert BLOCK < len(early.history) < 2 * BLOCK
    return cluster.run(until="14s"), load, early


def test_a_packed_history_has_what_was_recorded(long_pool):
    cluster, _, early = long_pool
    before, after = rows(early._world), rows(cluster._world)
    complete = [row for row, time in enumerate(before["replied_ns"]) if time >= 0]
    for name in before.keys() - {"called_index", "replied_index"}:
        assert [before[name][row] for row in complete] == [after[name][row] for row in complete], name
    pending = np.delete(after["replied_ns"][: len(before["key"])], complete)
    assert (pending > 10e9).sum() > 1_000 and 0 < (pending < 0).sum() < 20
    assert sorted(filter(None, after["called_event"] + after["replied_event"])) == list(
        range(1, cluster.metrics["calls"] + cluster.metrics["replies"] + 1)
    )


@pytest.mark.thorough
def test_a_loaded_long_run_goes_on_like_its_original(long_pool):
    original = long_pool[0].fork()
    loaded = dl.load(original.save())
    assert loaded.run_for("3s").fingerprint == original.run_for("3s").fingerprint
    assert rows(loaded._world) == rows(original._world)


@pytest.mark.thorough
def test_equal_responses_keep_their_own_ghost_state():
    store = dl.Dynamo(3, seed=1)
    store.workload(rate=5_000, keys=2, reads=0.99, limit=2 * BLOCK + 100)
    early = [store.run(until="1s")._world.op(number) for number in range(BLOCK)]
    assert [store.run(until="3s")._world.op(number) for number in range(BLOCK)] == early


@pytest.mark.parametrize("window", [(0, 1), (2.9e9, 3.1e9), (5e9, 5.5e9), (13e9, None), (20e9, None)])
@pytest.mark.parametrize("nodes", [None, [0], [5]])
def test_a_selection_has_the_operations_in_progress(long_pool, window, nodes):
    world, (start, end) = long_pool[0]._world, (time and int(time) for time in window)
    ops = world.outcomes()
    is_selected = (ops["called_ns"] < (end or np.inf)) & ((ops["replied_ns"] < 0) | (ops["replied_ns"] >= start))
    expected = np.flatnonzero(is_selected & (nodes is None or np.isin(ops["node"], nodes)))
    found = world.select_outcomes((start, end), nodes)
    np.testing.assert_equal(found, {name: column[expected] for name, column in ops.items()} | {"number": expected})


@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")
@pytest.mark.parametrize(
    "options", [{"rate": 200}, {"rate": 200, "limit": 500}, {"clients": 3}, {"clients": 3, "limit": 900}]
)
def test_the_figures_of_a_window_are_those_from_all_requests(monkeypatch, options):
    def figures():
        windows = [(start, end) for start in (0, 0.5, 1.2, 2.9, 4.5) for end in (start + 0.4, start + 2, None)]
        return [(repr(load.summary(*window)), str(load.within("50ms", *window))) for window in windows]

    raft = dl.Raft(3, seed=1)
    load = raft.workload(**options)
    raft.at("1s").crash("n0", "n1", duration="1s").run(until="4s")
    found = figures()
    monkeypatch.setattr(Load, "_outcomes_during", lambda self, *_, **__: self._own(self._cluster._world.outcomes()))
    assert found == figures()


def cached_site(cache, **options):
    web = dl.LoadBalancer(
        2, work="1ms", hit_work=0, workers=9, cache=cache, backend="db", timeout="40ms", retry=dl.Retry(tries=2)
    )
    return dl.System({"web": web, "db": dl.LoadBalancer(3, work=dl.Exponential("1ms"))}, seed=1, **options)


@pytest.mark.thorough
@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")
@pytest.mark.parametrize(
    ("cache", "options"), [(5, {"rate": 1_000}), (10**6, {"rate": 1_000, "limit": 39_500}), (5, {"clients": 8})]
)
def test_a_window_reads_no_more_of_a_longer_run(monkeypatch, cache, options):
    plt = pytest.importorskip("matplotlib.pyplot")
    site, sizes = cached_site(cache), []
    load = site.workload(keys=dl.Zipf(10**5), **options)
    site.at("17.2s").pause("db", duration="0.2s").run(until="39.9s")
    assert load.summary("39s").ok
    site.run(until="40s")

    def count(owner, name, size):
        read = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *a, **k: sizes.append(size(found := read(*a, **k))) or found)

    count(Measured, "_rows", len)
    count(type(site._world), "milestones", lambda numbers: len(numbers) // 4)
    for name in ("outcomes", "select_outcomes"):
        count(type(site._world), name, lambda columns: len(columns["load"]))
    for name in ("history", "origins", "load_columns"):
        monkeypatch.setattr(type(site._world), name, None)
    assert "waiting" in repr(load.summary("17s", "18s")) and load.summary("39s").ok
    assert load.within("20ms", "17s", "18s") < 1 and site["web"].hit_rate("17s", "18s") > 0
    plt.close(site.plot(window=("17s", "18s")).figure)
    plt.close(site.plot_request(window=("17s", "18s")).figure)
    assert 500 < max(sizes) < site._world.op_count() / 5


@pytest.mark.thorough
@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")
@pytest.mark.parametrize("service", [None, "0.1ms"])
def test_the_logs_of_a_window_give_the_figures_of_the_whole_logs(monkeypatch, service):
    def figures():
        for start in np.arange(0.5, 6, 0.45):
            times = records.PoolLogs(site["web"], (int(start * 1e9), int((start + 0.3) * 1e9))).retry_times()
            yield list(times[(start < times) & (times < start + 0.3)])

    site = cached_site(20, **({"service": service} if service else {}))
    site.workload(rate={0: 500, 2: 4_500, 2.3: 200}, keys=100)
    site.at(1).crash("db.s0", duration=0.1).at(5).pause("web.s1", duration=0.3).run(until=6)
    found = list(figures())
    monkeypatch.setattr(records.PoolLogs, "ops", records.ALWAYS)
    assert found == list(figures()) and any(found)


@pytest.mark.thorough
@pytest.mark.parametrize("cache", [150, 10**6])
def test_the_warm_up_of_a_cache_does_not_depend_on_earlier_summaries(cache):
    site = cached_site(cache)
    site.workload(rate=500, keys=dl.Zipf(2_000), reads=0.9)
    for _ in range(6):
        other = site.fork(seed=9).run_for("0.2s")
        for cluster in (other, site.run_for("0.5s")):
            assert cluster._warm_time() == dl.load(cluster.save())._warm_time()
    assert 1 < site._warm_time() <= 3


@pytest.mark.parametrize("system", [dl.Raft, dl.Spanner, dl.TwoPhaseCommit, pool])
def test_a_later_workload_starts_and_counts_without_reading_earlier_operations(monkeypatch, system):
    cluster, sizes = system(seed=1), []
    cluster.workload(limit=50)
    world = type(cluster.run_for(30)._world)
    read = world.outcomes
    monkeypatch.setattr(world, "outcomes", lambda *a, **k: sizes.append(len((found := read(*a, **k))["load"])) or found)
    load = cluster.workload(limit=5)
    cluster.run_for(10)
    assert sum(load.counts().values()) == max(sizes) == 5
    assert load.counts() == Load(cluster, 1).counts()
