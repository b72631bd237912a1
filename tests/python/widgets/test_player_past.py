"""The player shows a run that has already happened, exactly as it happened."""

import itertools

import pytest

import distlab as dl
from support.drawn_joins import small_system
from support.greeters import greeters

SYSTEMS = {
    name: getattr(dl, name)
    for name in ("Raft", "Dynamo", "LoadBalancer", "Gfs", "Pbft", "TwoPhaseCommit", "Spanner", "Bank")
}
SYSTEMS |= {"system": small_system, "hosts": greeters}


def assert_same_run(cluster, **options):
    show = dl.player(cluster, **options)
    assert show.payload["branches"][0]["end"] == cluster.now
    assert show._branches[0].recording.cluster.fingerprint == cluster.fingerprint
    assert show.cluster(cluster.now).fingerprint == cluster.fingerprint
    return show


@pytest.mark.thorough
@pytest.mark.parametrize("name", SYSTEMS)
def test_each_kind_of_cluster_is_repeated_exactly_and_has_a_still_image(name):
    cluster = SYSTEMS[name](seed=3)
    if name != "hosts":
        cluster.workload(rate=30, until="0.5s")
    node = cluster.nodes[-1]
    cluster.at("0.4s").do(lambda running: running.recover(node))
    cluster.run(until="0.3s").crash(node).run(until="0.5s")
    assert not assert_same_run(cluster, start="0.3s").cluster("0.35s").up(node)
    assert assert_same_run(cluster, until="0.5s")._still()


def test_a_call_between_two_events_of_one_instant_keeps_its_place():
    synod = dl.Synod(network=dl.Network(latency="1ms"))
    synod.propose("p0", "tea")
    synod.propose("p1", "coffee")
    while synod.now == 0:
        synod.step()
    synod.crash("a1").run(until="10ms")
    assert_same_run(synod, start=0)
    assert_same_run(synod, start="1ms")


def test_a_new_seed_and_code_that_is_still_scheduled_are_kept():
    raft = dl.Raft(3, seed=1).run(until="0.1s").fork(seed=9).run(until="0.4s")
    raft.at("0.45s").do(lambda running: running.crash("n1"))
    assert not assert_same_run(raft, start=0).extend("0.1s").cluster("0.5s").up("n1")


def test_without_start_it_continues_from_now_and_says_so():
    raft = dl.Raft(3, seed=1).run(until="0.3s")
    payload = dl.player(raft, events=5).payload
    assert payload["branches"][0]["start"] == 0.3
    assert "start=0" in payload["hint"]
    assert not dl.player(raft, until="0.31s").payload["hint"]


@pytest.mark.parametrize("options", [{}, {"health_check": "100ms"}])
def test_without_start_a_pool_shows_its_past_unless_a_request_or_a_fault_is_left(options):
    def start(cluster, events=200):
        return dl.player(cluster, events=events).payload["branches"][0]["start"]

    pool = dl.LoadBalancer(2, work="2ms", timeout="50ms", seed=1, **options)
    pool.workload(rate=40, until="0.2s")
    assert start(pool.run(until="1s")) == 0
    for schedule in (pool.fork().at("1.2s").crash("s0"), pool.fork().at("1.2s").do(repr)):
        assert start(schedule.run(until="1s")) == 1
    pool.workload(rate=40, limit=1)
    assert start(pool) == start(pool, events=1) == 1


@pytest.mark.thorough
def test_a_longer_run_is_shown_whole_unless_events_limits_it():
    pool = dl.LoadBalancer(4, seed=1)
    pool.workload(rate=300)
    assert_same_run(pool.run(until="2.5s"), start=0)
    assert "recorded up to event 3,000" in repr(dl.player(pool, start=0, events=3_000))


def test_manual_calls_become_steps():
    raft = dl.Raft(3, manual=True)
    raft.campaign("n1").settle()
    show = dl.player(raft, start=0)
    assert (show.cluster(0).leader, show.cluster("cluster.settle()").leader) == (None, "n1")


def test_a_past_that_cannot_be_repeated_is_refused():
    delays = itertools.count(1)

    class Unsteady(dl.Node):
        def on_start(self, cx):
            cx.arm("tick", next(delays) / 100)

        def on_timer(self, cx, name):
            pass

    with pytest.raises(dl.ParameterError, match="different run"):
        dl.player(dl.Cluster.of([Unsteady()]).run(until=1), start=0)
    with pytest.raises(dl.ParameterError, match="loaded from a file"):
        dl.player(dl.load(dl.Raft(3).run(until=1).save()), start=0)
