"""Compares runs with queueing theory, with nginx, and with the published behaviour of metastable failures."""

import numpy as np
import pytest

import distlab as dl
from support.pools import finish, instant_pool
from support.tiers import slow

WORK = 0.01
FULL_SIZE, SMALL_SIZE = 400_000, 16_000

#: The options, the mean latency at utilization 0.8 in units of the mean work, and the tolerance of a small run. That is
#: three to four standard deviations of its mean, measured over seeds. A run of full size is within 4 %.
MEANS = {
    "M/M/1": ({"policy": "random"}, 5, 0.25),
    "Pollaczek-Khinchine": ({"policy": "random", "work": WORK}, 3, 0.15),
    "sharing, constant": ({"policy": "random", "discipline": "processor-sharing", "work": WORK}, 5, 0.2),
    "sharing, exponential": ({"policy": "random", "discipline": "processor-sharing"}, 5, 0.25),
    "sharing, bimodal": (
        {"policy": "random", "discipline": "processor-sharing", "work": dl.Mixture((0.9, "5ms"), (0.1, "55ms"))},
        5,
        0.25,
    ),
    "E10/M/1": ({"policy": "round-robin"}, 2.922, 0.1),
    "two choices": ({"policy": "two-choices"}, 2.08, 0.08),
    "supermarket": ({"policy": "two-choices", "servers": 100}, sum(0.8 ** (2**i - 2) for i in range(1, 9)), 0.12),
    "least connections": ({"policy": "least-connections"}, 1.35, 0.06),
    "Erlang C": ({"policy": "queue"}, 1.205, 0.06),
}


def mean_latency(requests, **options):
    """Return the mean latency at utilization 0.8, in units of the mean work."""
    pool = instant_pool(**options)
    load = finish(pool, rate=0.8 * len(pool.servers) / WORK, limit=requests)
    assert load.counts()["ok"] == requests and pool.offered_load() == pytest.approx(0.8)
    return load.columns["latency"].mean() / WORK


@pytest.mark.parametrize("size", [SMALL_SIZE, slow(FULL_SIZE)])
@pytest.mark.parametrize("case", MEANS)
def test_mean_latency_is_that_of_theory(case, size):
    options, expected, tolerance = MEANS[case]
    assert mean_latency(size, **options) == pytest.approx(expected, rel=0.04 if size == FULL_SIZE else tolerance)


@pytest.mark.parametrize(("size", "tolerance"), [(SMALL_SIZE, 0.2), slow(FULL_SIZE, 0.04)])
def test_stale_reports_make_least_connections_the_worst_policy(size, tolerance):
    least, two = (mean_latency(size, policy=it, report_every=20 * WORK) for it in ("least-connections", "two-choices"))
    assert (least, two) == pytest.approx((29, 5.6), rel=tolerance)


@pytest.mark.parametrize(("size", "tolerance"), [(SMALL_SIZE, 0.15), slow(FULL_SIZE, 0.04)])
def test_a_full_server_refuses_as_in_mm1k(size, tolerance):
    pool = instant_pool(policy="random", capacity=5)
    counts = finish(pool, rate=800, limit=size).counts()
    assert counts["fail"] / size == pytest.approx(0.0888, rel=tolerance)
    assert (sum(pool.refused().values()), sum(pool.served().values())) == (counts["fail"], counts["ok"])


def test_workers_without_a_queue_refuse_as_in_erlang_b():
    for pool in (instant_pool(1, workers=4, capacity=4), instant_pool(2, workers=2, policy="queue", backlog=0)):
        assert finish(pool, rate=300, limit=8_000).counts()["fail"] / 8_000 == pytest.approx(0.2061, rel=0.1)


def test_a_fanout_waits_for_the_slowest_server():
    """The mean of the maximum of five exponential times is the fifth harmonic number."""
    pool = instant_pool(fanout=5)
    load = finish(pool, limit=2_000)
    assert load.columns["latency"].mean() / WORK == pytest.approx(137 / 60, rel=0.05)
    assert all(len(set(it)) == 5 for it in pool.assigned().reshape(2_000, 5))


#: One period of the responses of nginx 1.31.1 with these weights of the servers a, b, c, ...
NGINX = {
    (5, 1, 1): "aabacaa",
    (1, 1, 1): "abc",
    (4, 2, 1): "abacaba",
    (1, 2, 3): "cbacbc",
    (2, 2, 1): "abcab",
    (3, 5): "bababbab",
    (1, 1, 5): "ccacbcc",
    (7, 3, 3, 1): "abcaadabcaabca",
    (10, 1, 4, 4, 2): "acdaeaacdabacadaeacda",
    (6, 4, 2): "abacbaabacba",
    (2, 3, 5, 7, 11, 13): "fedcfebfdeafcefdefbcfedfedfecfaedfbefcdef",
}


@pytest.mark.parametrize("factor", [1, 0.1, 10_000])
@pytest.mark.parametrize("weights", NGINX, ids=str)
def test_round_robin_has_the_order_of_nginx(weights, factor):
    names = list("abcdef"[: len(weights)])
    pool = instant_pool(names, weights={name: factor * it for name, it in zip(names, weights, strict=True)})
    finish(pool, rate=100, limit=2 * sum(weights))
    assert "".join(pool.assigned()) == 2 * NGINX[weights]


def answered_after_a_pause(tries=3, **options):
    """Return the fraction of the requests from 80 s to 100 s that succeed, after a pause from 20 s to 30 s."""
    pool = instant_pool(1, timeout="1s", retry=dl.Retry("1ms", factor=1, tries=tries), **options)
    load = pool.workload(rate=70, until="100s")
    pool.at("20s").pause("s0").at("30s").resume("s0").run(until="105s")
    assert load.within("4s", end="15s") == 1
    return load.within("4s", "80s", "100s")


def test_retries_keep_a_server_overloaded_after_its_pause():
    assert answered_after_a_pause() == 0


@pytest.mark.parametrize(
    "cure",
    [
        {"tries": 1},
        {"capacity": 50},
        {"discipline": "lifo"},
        slow({"drop_expired": "200ms"}),
        slow({"breaker": dl.CircuitBreaker()}),
    ],
    ids=str,
)
def test_a_cure_ends_the_metastable_failure(cure):
    assert answered_after_a_pause(**cure) > 0.98


@pytest.mark.parametrize(
    "options",
    [
        {"policy": "random"},
        {"policy": "least-connections", "workers": 2, "discipline": "lifo"},
        {"policy": "peak-ewma", "discipline": "processor-sharing"},
        {"policy": "queue"},
    ],
    ids=str,
)
def test_littles_law_holds_in_the_trace(options):
    """The time average of the requests in the servers, counted from messages, is throughput times time of stay."""
    pool = instant_pool(3, trace="full", **options)
    load = finish(pool, rate=250, limit=400)
    steps = {"forward": 1, "finished": -1}
    rows = [it for it in pool.trace.rows("send") if it["label"] in steps]
    times, held = np.array([it["time"] for it in rows]), np.cumsum([steps[it["label"]] for it in rows])
    mean_held = (held[:-1] * np.diff(times)).sum() / pool.now
    visits = pool.visits()
    assert held.max() > 2 and held[-1] == 0
    assert mean_held == pytest.approx(400 / pool.now * (visits["ended"] - visits["arrived"]).mean())
    if pool.policy == "queue":  # the rest of the latency is spent at the balancer
        assert mean_held == pytest.approx(sum(pool.utilization().values()))
    else:
        assert mean_held == pytest.approx(400 / pool.now * load.columns["latency"].mean())
