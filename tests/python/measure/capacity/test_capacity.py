"""``capacity()`` as a call: what it leaves alone, what it refuses, and what its result says."""

import math
import pickle
from concurrent.futures import ThreadPoolExecutor

import pytest

import distlab as dl

ONE_MS = dl.Hardware(service="1ms")


class Echo(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op)


def echoes(count=2, node=Echo, **options):
    return dl.Cluster.of([node() for _ in range(count)], **{"hardware": ONE_MS} | options)


def test_it_changes_nothing_and_ignores_an_earlier_overload():
    def overloaded():
        raft = dl.Raft(3, hardware="datacenter", check_invariants=True)
        raft.workload(clients=4, rate=10_000, start="0.5s")
        return raft.run(until="0.6s")

    measured, untouched = overloaded(), overloaded()
    found = measured.capacity(reads=0)
    assert found.throughput == pytest.approx(6_667, rel=0.02) and found.bottleneck == f"{measured.leader}'s processor"
    assert measured.save() == untouched.save() and measured._run_record().replay == untouched._run_record().replay
    assert measured.run_for("10ms").fingerprint == untouched.run_for("10ms").fingerprint


def test_the_result_has_the_latency_at_each_load_and_survives_copies():
    direct = {"clients": ["n0", "n1"]}  # without the network's random delays
    found = echoes().capacity(**direct)
    assert float(found) == pytest.approx(2_000) and found.interval == pytest.approx((1_990, 2_010))
    assert found.columns["mean"] == pytest.approx(found.columns["clients"] / 2_000)  # Little's law
    assert found.max_latency == 0.03 and "within a mean latency of 30 ms, in a closed loop of" in repr(found)
    assert found.utilization == pytest.approx({"n0's processor": 1, "n1's processor": 1})
    assert str(found).splitlines()[-1].split() == ["128", "2,000", "64", "64", "64", "100%"]
    assert found == pickle.loads(pickle.dumps(found)) == dl.load(echoes().save(), [Echo]).capacity(**direct)


def test_present_faults_stay_and_nothing_that_is_scheduled_happens():
    assert echoes(3).crash("n0").slow("n1", factor=2).capacity().throughput == pytest.approx(1_500, rel=0.01)
    assert echoes(3).capacity(clients=["n2"]).bottleneck == "n2's processor"
    assert echoes().crash("n0", duration="5ms").capacity().throughput == pytest.approx(1_000, rel=0.01)
    cluster = echoes()
    cluster.at("1ms").do(lambda _: pytest.fail("scheduled code has run"))
    assert cluster.capacity().throughput == pytest.approx(2_000, rel=0.01)


@pytest.mark.parametrize("bound_ms", [15, 25, 35])
def test_the_capacity_is_the_highest_throughput_of_mean_value_analysis_within_the_bound(bound_ms):
    # N clients of M equal exponential servers get N / (N + M - 1) of their rate, and wait (N + M - 1) / M works.
    pool = dl.LoadBalancer(
        40, work=dl.Exponential("10ms"), policy="random", network=dl.Network(latency=0), hardware="ideal"
    )
    found = pool.capacity(max_latency=f"{bound_ms}ms")
    clients = 40 * bound_ms / 10 - 39
    assert found.throughput == pytest.approx(4_000 * clients / (clients + 39), rel=0.06)
    assert found.columns["mean"][found.columns["clients"] == found.clients] <= found.max_latency == bound_ms / 1000
    assert found.bottleneck == "the bound on the latency" and "Beyond the bound, it serves" in repr(found)


def test_a_bound_that_even_one_client_exceeds_gives_zero():
    found = echoes().capacity(max_latency="0.5ms")
    assert found.throughput == 0 and "0 requests/s within a mean latency of 500 us. Beyond the bound" in repr(found)
    with pytest.raises(dl.ParameterError, match="max_latency"):
        echoes().capacity(max_latency=0)


@pytest.mark.thorough
def test_a_looser_bound_admits_the_batches_of_a_long_queue():
    plateau, batched = (dl.Raft(3, seed=1).capacity(reads=0, max_latency=bound) for bound in (None, "90ms"))
    assert plateau.throughput == pytest.approx(6_667, rel=0.01) and batched.throughput > 12_000


@pytest.mark.slow
def test_a_hot_key_lowers_the_capacity_of_shards_with_any_seed():
    def capacity(exponent, seed):
        groups = {f"g{number}": dl.Raft(3, hardware="datacenter") for number in range(4)}
        web = dl.LoadBalancer(2, work=0, workers=2_000, backend=list(groups))
        site = dl.System({"web": web, **groups}, seed=seed).run_for("1s")
        return site.capacity(reads=0, keys=dl.Zipf(10_000, exponent)).throughput

    hot = [capacity(1.2, seed) for seed in (1, 2, 3)]
    assert hot == pytest.approx([6_650 / 0.46] * 3, rel=0.04)  # the busiest group gets 46 % of the requests
    assert capacity(0.99, 1) > 1.1 * max(hot)


@pytest.mark.thorough
def test_replicas_for_which_no_request_waits_do_not_loosen_the_bound():
    raft = dl.Raft(5, seed=1).run_for("1s")
    follower = next(node for node in raft.nodes if node != raft.leader)
    assert raft.slow(follower, factor=40).capacity(reads=0).max_latency < 1.5 * dl.Raft(5).capacity(reads=0).max_latency


@pytest.mark.thorough
def test_a_node_that_has_just_come_back_hardly_changes_the_capacity():
    store = dl.Dynamo(4, hardware="datacenter", seed=1).run_for("1s")
    store.workload(rate=2_500, keys=10_000, until="9s")
    store.crash("n1", duration="8s").run_for("8.01s")
    assert store.capacity(keys=10_000).throughput == pytest.approx(14_400, rel=0.05)


@pytest.mark.parametrize("has_pending_call", [False, True])
def test_a_client_that_backs_off_for_ever_does_not_use_up_the_time(has_pending_call):
    rpc = dl.Rpc("counter", hardware="datacenter").crash("server")
    if has_pending_call:
        rpc.workload("Counter.Add", 1)
        rpc.run_for("1s")
    with pytest.warns(dl.AssumptionWarning, match="do not succeed"):
        assert rpc.capacity("Counter.Add", 1).throughput == 0


def test_a_cluster_that_serves_nothing_has_the_capacity_zero():
    with pytest.warns(dl.AssumptionWarning, match="do not succeed"):
        assert dl.Raft(3, hardware="datacenter").crash("n0", "n1").capacity().throughput == 0


@pytest.mark.thorough
def test_a_throughput_that_still_grows_is_a_lower_bound():
    with pytest.warns(dl.AssumptionWarning, match="Lower bound"):
        found = echoes(1, hardware=dl.Hardware(service="1us")).capacity(think="1s")
    assert found.interval[1] == math.inf and ">= 32," in repr(found)


def test_the_mean_latency_includes_the_clients_that_starve():
    class Stack(dl.Node):
        def on_start(self, cx):
            self.waiting = []
            cx.arm("serve", "10ms")

        def on_call(self, cx, op, call):
            self.waiting.append(op)

        def on_timer(self, cx, timer):
            if self.waiting:
                cx.reply(self.waiting.pop())
            cx.arm("serve", "10ms")

    found = echoes(1, Stack).capacity()
    assert found.columns["mean"] == pytest.approx(found.columns["clients"] / 100, rel=0.05)
    assert "From 2 clients on, some starve" in repr(found)


@pytest.mark.thorough
def test_caches_that_fill_are_not_taken_for_growth():
    found = dl.LoadBalancer(4, cache=5_000, hit_work=0, policy="hash", hardware="datacenter").capacity(keys=10_000)
    assert found.throughput == pytest.approx(10_000, rel=0.02) and found.bottleneck == "lb0's processor"


def test_a_part_is_measured_without_the_parts_before_it():
    web = dl.LoadBalancer(2, work="2ms", backend="db")
    site = dl.System({"web": web, "db": dl.Cluster.of([Echo()])}, hardware="datacenter")
    assert "workers" in site.capacity().bottleneck
    assert site["db"].capacity().throughput == pytest.approx(20_000, rel=0.01)
    assert site.now == 0 and not site.metrics["calls"]


@pytest.mark.parametrize("make", [dl.Raft, dl.Dynamo, dl.Bank, echoes])
def test_a_cluster_without_costs_is_refused_with_the_advice(make):
    with pytest.raises(dl.ParameterError, match='hardware="lan"'):
        make(hardware="ideal").capacity()


def test_options_that_choose_the_load_are_refused():
    for cluster in dl.Raft(hardware=ONE_MS), echoes():
        for name, value in {"rate": 5, "until": 1, "limit": 9, "clients": 2, "reads": 2}.items():
            with pytest.raises(dl.ParameterError, match=name):
                cluster.capacity(**{name: value})
        with pytest.raises(dl.ParameterError, match="by name"):
            cluster.capacity(64)


def test_a_sweep_gets_the_throughput_and_the_bottleneck():
    with ThreadPoolExecutor(1) as executor:
        swept = dl.sweep(lambda n, seed: echoes(n, seed=seed).capacity(), {"n": [1, 3]}, seeds=1, executor=executor)
    assert list(swept.columns["throughput"]) == pytest.approx([1_000, 3_000], rel=0.01)
    assert swept.columns["bottleneck"][0] == "n0's processor" and "Also saturated" in swept.columns["notes"][1]


def test_several_results_share_their_axes():
    plt = pytest.importorskip("matplotlib.pyplot")
    ax = echoes(1).capacity().plot(label="one")
    assert echoes(2).capacity().plot(ax, label="two") is ax
    assert [text.get_text()[:3] for text in ax.get_legend().get_texts()] == ["one", "two"]
    assert len({handle.get_color() for handle in ax.legend(["a", "b"]).legend_handles}) == 2
    assert ax.get_xlim()[0] == 0 < 2_000 < ax.get_xlim()[1]
    plt.close(ax.figure)


@pytest.mark.thorough
def test_the_first_timeout_of_a_new_client_is_no_part_of_a_load():
    found = dl.Raft(5, seed=1, hardware="datacenter").run(until="1s").crash("n4").capacity(reads=0, max_latency="30ms")
    row = found.columns["clients"].tolist().index(128)
    assert "starve" not in repr(found) and found.columns["p99"][row] == pytest.approx(128 / 5_000, rel=0.1)


def test_the_load_stops_growing_once_most_requests_are_refused():
    found = dl.LoadBalancer(1, workers=4, capacity=4, work="10ms").capacity()
    assert found.throughput == pytest.approx(400, rel=0.15) and max(found.columns["clients"]) < 256


@pytest.mark.parametrize(("workers", "cores", "limit"), [(1, 1, "workers"), (2, 2, "workers"), (200, 2, "cores")])
def test_workers_that_wait_for_a_backend_are_told_from_cores(workers, cores, limit):
    web = dl.LoadBalancer(1, work="5ms", workers=workers, cores=cores, backend="db")
    found = dl.System({"web": web, "db": dl.LoadBalancer(1, work="5ms", workers=100)}, seed=1).capacity()
    assert found.bottleneck == f"web.s0's {limit}" and found.utilization[found.bottleneck] > 0.95
    assert limit == "workers" or found.throughput == pytest.approx(400, rel=0.02)


@pytest.mark.thorough
def test_a_sweep_says_at_which_points_the_capacity_rests_on_batching():
    def measure(service):
        return dl.Raft(3, seed=0, hardware="ideal", service=service).capacity(reads=0, max_latency="2s")

    swept = dl.sweep(measure, service=[0.0005, 0.001], executor=ThreadPoolExecutor(1))
    assert ["Requests share its work" in notes for notes in swept["notes"]] == [True, False]
    assert "1 of 2 runs: the throughput rests on batching" in str(swept.summary("throughput"))


@pytest.mark.thorough
def test_heartbeats_are_not_taken_for_batching():
    slow = dl.Raft(3, seed=1, hardware=ONE_MS, network=dl.Network(latency="15ms", fifo=True))
    found = slow.capacity(reads=0)
    assert found.bottleneck.endswith("processor") and not any("share its work" in note for note in found.notes)


@pytest.mark.parametrize("policy", ["round-robin", "random"])
@pytest.mark.parametrize("down", [["s0"], ["s0", "s1"]], ids=len)
def test_a_pool_in_which_every_client_ends_up_at_a_dead_server_is_refused_until_it_has_a_timeout(policy, down):
    def capacity(**options):
        return dl.LoadBalancer(3, work="10ms", policy=policy, seed=1, **options).crash(*down).capacity()

    with pytest.raises(dl.ParameterError, match='timeout="1s"'):
        capacity()
    assert capacity(timeout="1s").throughput == pytest.approx(100 * (3 - len(down)), rel=0.05)


@pytest.mark.parametrize("options", [{"policy": "least-connections"}, {"health_check": "1s"}], ids=str)
def test_dead_servers_that_hold_only_the_first_clients_leave_the_capacity_of_the_others(options):
    pool = dl.LoadBalancer(4, work="10ms", seed=1, **options).crash("s0", "s1", "s2")
    assert pool.capacity().throughput == pytest.approx(100, rel=0.05)


def test_reads_that_succeed_only_until_a_lease_ends_are_no_capacity():
    raft = dl.Raft(3, read_mode="lease", leader_liveness=True, lease_drift=0.01, seed=1).run_for("1s")
    raft.crash(*(node for node in raft.nodes if node != raft.leader))
    with pytest.warns(dl.AssumptionWarning, match="do not succeed"):
        assert raft.capacity(reads=0.5).throughput == 0
