"""The steady state of a closed loop obeys Little's law, and leaves out the first election even in a short run."""

import pickle

import pytest

import distlab as dl


def raft(seed=1, latency="25ms", **options):
    return dl.Raft(3, seed=seed, hardware="datacenter", network=dl.Network(latency=latency), **options)


@pytest.mark.parametrize("seed", [1, 2, 3])
@pytest.mark.parametrize(
    ("workload", "seconds", "think"),
    [({"until": 1.2}, 2, 0), ({}, 1.2, 0), ({"limit": 80}, 3, 0), ({"until": 2, "think": 0.05}, 3, 0.05)],
    ids=str,
)
def test_the_steady_throughput_is_the_clients_divided_by_their_cycle(seed, workload, seconds, think):
    cluster = raft(seed)
    load = cluster.workload(clients=8, reads=0, **workload)
    cluster.run(until=seconds)
    steady = load.summary().steady
    assert steady.throughput * (steady.mean + think) == pytest.approx(8, rel=0.03)
    assert pickle.loads(pickle.dumps(load.summary())).steady.throughput == steady.throughput


def test_the_slowest_last_request_does_not_lower_it():
    pool = dl.LoadBalancer(1, workers=64, work=dl.Exponential("100ms"), seed=1)
    load = pool.workload(clients=64, until=3)
    pool.run(until=5)
    assert load.summary().steady.throughput == pytest.approx(640, rel=0.05)
    assert load.throughput == pytest.approx(640, rel=0.05)


@pytest.mark.parametrize("seconds", [2, 5])
def test_it_does_not_exceed_the_capacity_of_a_queue(seconds):
    pool = dl.LoadBalancer(1, work="10ms")
    load = pool.workload(clients=20, until=2)
    pool.run(until=seconds)
    assert load.summary().steady.throughput == pytest.approx(100, rel=0.021)


@pytest.mark.parametrize("duration", [None, 2.5])
def test_an_outage_at_the_end_stays_in_it(duration):
    cluster = raft().run_for("1s")
    load = cluster.workload(clients=8, reads=0, until=5)
    cluster.at(3).crash(*cluster.nodes[:2], **({"duration": duration} if duration else {})).run(until=8)
    assert 30 < load.summary().steady.throughput < 42


def test_a_long_run_keeps_its_plain_count():
    cluster = raft().run_for("1s")
    summary = (cluster.workload(clients=8, reads=0, until=21), cluster.run(until=22))[0].summary()
    assert summary.steady.throughput == pytest.approx(summary.ok / 20, rel=0.01)


@pytest.mark.parametrize("is_down", [False, True])
def test_a_short_run_leaves_out_the_first_election_but_no_outage(is_down):
    cluster = raft(latency="40ms", timeout="1s")
    if is_down:
        cluster.crash("n0", "n1", duration="0.3s")
    load = cluster.workload(clients=8, reads=0, until="2s")
    cluster.run(until="3s")
    assert (max(load.latency.steady.values) > 1) == is_down
