"""Queues of hundreds of requests keep their order and find cancelled requests, also after loading."""

import random

import pytest

import distlab as dl


@pytest.mark.parametrize("policy", ["round-robin", "queue"])
@pytest.mark.parametrize("discipline", ["fifo", "lifo"])
def test_a_long_queue_is_served_in_the_order_of_a_sorted_list(policy, discipline):
    priorities = random.Random(1).choices(range(-5, 5), k=300)
    pool = dl.LoadBalancer(1, work="1s", policy=policy, discipline=discipline, network=dl.Network(latency=0))
    for number, priority in enumerate(priorities):
        pool.request(priority=priority)
        pool.run_for("1ms")
        if number == 150:
            pool = dl.load(pool.save())
    arrivals = range(1, 300) if discipline == "fifo" else range(299, 0, -1)
    assert pool.run().visits()["request"].tolist() == [0, *sorted(arrivals, key=lambda number: -priorities[number])]


@pytest.mark.parametrize("discipline", ["fifo", "lifo", "processor-sharing"])
def test_every_try_in_the_long_queue_of_a_stalled_server_is_cancelled(discipline):
    options = {"retry": dl.Retry(hedge="1ms", tries=2), "timeout": "100s", "cancel_hedges": True}
    pool = dl.LoadBalancer(2, work={"s0": "5ms", "s1": "50s"}, discipline=discipline, check_invariants=True, **options)
    pool.workload(rate=1000, limit=500)
    assert pool.run_for("300ms").status("s1")["queue"] > 100
    for other in (dl.load(pool.save()), pool):
        assert (other.run_for("10s").cancelled()["s1"], other.status("s1")["queue"]) == (500, 0)
