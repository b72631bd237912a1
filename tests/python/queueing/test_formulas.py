"""The queueing formulas agree with textbook values, exact fractions, Markov chains and simple simulations."""

import math
import pickle
import random
from fractions import Fraction

import matplotlib.pyplot as plt
import numpy as np
import pytest

import distlab as dl
from distlab.distributions import moments
from support.tiers import slow

q = dl.queueing


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


@pytest.mark.parametrize(
    ("found", "latency"),
    [
        (q.mm1(0.8, 1), 5),
        (q.mg1(0.8, 1), 3),
        (q.mg1(0.8, 1, "lifo"), 3),
        (q.mg1(0.8, dl.Exponential(1)), 5),
        (q.mg1(0.8, (0, 2)), 11 / 3),
        (q.mg1(0.8, dl.Pareto(0.5, 2), "processor-sharing"), 5),
        (q.round_robin(8, 1, 10), 2.922),
        (q.round_robin(0.8, 1, 1), 5),
        (q.mmc(8, 1, 10), 1.205),
        (q.supermarket(80, 1, servers=100), 1.947),
        # Mitzenmacher 2001, table 1
        (q.supermarket(0.99, 1), 5.432),
        (q.supermarket(0.9, 1, choices=3), 2.028),
        (q.supermarket(0.9, 1, choices=1), 10),
    ],
    ids=lambda it: getattr(it, "model", it),
)
def test_known_mean_latencies(found, latency):
    assert found.latency == pytest.approx(latency, abs=1e-3)
    assert found.in_system == pytest.approx(found.rate * found.latency)
    assert found.in_system - found.in_queue == pytest.approx(found.rate * found.work)


def test_known_blocking_probabilities():
    assert q.mm1k(0.8, 1, 5).refused == pytest.approx(0.0888, abs=1e-4)
    assert q.mm1k(1, 1, 9).refused == pytest.approx(0.1)
    # The loads at which the Erlang B table gives 1 %.
    assert q.erlang_b([4.461, 84.06, 971.2], [10, 100, 1000]) == pytest.approx(0.01, rel=2e-3)


@pytest.mark.parametrize(("load", "servers"), [(1, 1), (2, 3), (30, 20), (170, 200), (4_900, 5_000), (1, 100)])
def test_erlang_formulas_equal_exact_fractions(load, servers):
    term = total = math.factorial(servers)  # load^n / n!, times servers!
    for n in range(1, servers + 1):
        term = term * load // n
        total += term
    assert q.erlang_b(load, servers) == pytest.approx(float(Fraction(term, total)), rel=1e-9, abs=0)
    queued = Fraction(term * servers, servers - load) if load < servers else None
    waits = 1 if queued is None else float(queued / (total - term + queued))
    assert q.erlang_c(load, servers) == pytest.approx(waits, rel=1e-9, abs=0)


def test_a_million_servers_reach_the_halfin_whitt_limit():
    # With one standard deviation of spare servers, the limit is 1 / (1 + Phi(1) / phi(1)).
    assert q.erlang_c(999_000, 1_000_000) == pytest.approx(0.2234, abs=5e-4)
    # Round robin over many servers is D/M/1, whose root solves s = exp(-(1 - s) / utilization).
    waits = q.round_robin(800_000, 1, 1_000_000).wait_probability
    assert waits == pytest.approx(math.exp(-(1 - waits) / 0.8), rel=1e-5) and waits < 0.7


@pytest.mark.parametrize("seed", range(10))
def test_bounded_queues_equal_the_solution_of_their_markov_chain(seed):
    rng = random.Random(seed)
    servers, work = rng.randint(1, 6), rng.uniform(0.1, 2)
    capacity, rate = servers + rng.randint(0, 8), rng.uniform(0.1, 2) * servers / work
    n = np.arange(capacity + 1)
    rates = np.diag(np.full(capacity, rate), 1) + np.diag(np.minimum(n[1:], servers) / work, -1)
    balance = np.vstack([(rates - np.diag(rates.sum(1))).T[:-1], np.ones(capacity + 1)])
    p = np.linalg.solve(balance, n == capacity)
    found = q.mmck(rate, work, servers, capacity)
    expected = p[-1], p @ n, p @ np.maximum(n - servers, 0), rate * (1 - p[-1]), p[servers:-1].sum() / (1 - p[-1])
    assert (found.refused, found.in_system, found.in_queue, found.throughput, found.wait_probability) == pytest.approx(
        expected, rel=1e-6
    )


def simulated(rate, servers, pick, capacity=math.inf, count=60_000):
    """Return the latencies at FIFO servers with exponential work of mean 1; nan for refused requests."""
    rng, now, latencies = random.Random(1), 0.0, []
    departures = [[0.0] for _ in range(servers)]

    def length(server):
        return next(i for i, time in enumerate(reversed(departures[server])) if time <= now)

    for number in range(count):
        now += rng.expovariate(rate)
        server = pick(number, rng, length, departures)
        if length(server) >= capacity:
            latencies.append(math.nan)
        else:
            departures[server].append(max(now, departures[server][-1]) + rng.expovariate(1))
            latencies.append(departures[server][-1] - now)
    return np.array(latencies)


@pytest.mark.parametrize(
    ("found", "pick", "capacity"),
    [
        (q.mm1k(1.5, 1, 4), lambda *_: 0, 4),
        (q.mmc(2, 1, 3), lambda n, rng, length, ends: min(range(3), key=lambda it: ends[it][-1]), math.inf),
        slow(q.mmc(2, 1, 4), lambda n, rng, length, ends: min(range(4), key=lambda it: ends[it][-1]), math.inf),
        (q.round_robin(2, 1, 4), lambda n, *_: n % 4, math.inf),
        slow(
            q.supermarket(60, 1, servers=100), lambda n, rng, length, _: min(rng.sample(range(100), 2), key=length), 99
        ),
    ],
    ids=lambda it: getattr(it, "model", ""),
)
def test_distributions_of_latency_match_a_simulation(found, pick, capacity):
    latencies = simulated(found.rate, found.servers, pick, capacity)
    assert np.nanmean(latencies) == pytest.approx(found.latency, rel=0.04)
    assert np.nanquantile(latencies, [0.5, 0.95]) == pytest.approx(found.quantile([0.5, 0.95]), rel=0.05)
    assert np.mean(latencies <= 2) == pytest.approx(found.within(2), abs=0.015)


def test_quantiles_of_mm1_are_exponential():
    shares = np.array([0, 1e-6, 0.5, 0.999999])
    assert q.mm1(80, "10ms").quantile(shares) == pytest.approx(-0.05 * np.log1p(-shares))
    assert q.mm1(80, "10ms").quantile(1) == math.inf


@pytest.mark.parametrize(
    ("work", "draw"),
    [
        (dl.Normal(1, 2), lambda rng, n: (x := rng.normal(1, 2, n))[x >= 0]),
        (dl.Normal(1, 0), lambda rng, n: np.ones(n)),
        (dl.LogNormal(2, 0.5), lambda rng, n: rng.lognormal(math.log(2), 0.5, n)),
        (dl.Pareto(2, 6), lambda rng, n: 2 * (1 + rng.pareto(6, n))),
        (dl.Weibull(2, 1.5), lambda rng, n: 2 * rng.weibull(1.5, n)),
        (dl.Empirical([1, 2, 6]), lambda rng, n: rng.choice([1, 2, 6], n)),
        (dl.Shifted(1, dl.Exponential(2)), lambda rng, n: 1 + rng.exponential(2, n)),
        (
            dl.Mixture((3, 1), (1, (2, 4)), (0, dl.Pareto(1, 1))),
            lambda rng, n: np.where(rng.random(n) < 0.75, 1, rng.uniform(2, 4, n)),
        ),
    ],
    ids=lambda it: type(it).__name__,
)
def test_moments_match_samples(work, draw):
    samples = draw(np.random.default_rng(1), 200_000)
    assert moments(work, "work") == pytest.approx((samples.mean(), np.square(samples).mean()), rel=0.015)


@pytest.mark.parametrize("rate", [10, 15])
def test_overload_gives_infinite_latency_and_says_so(rate):
    for found in (
        q.mmc(rate, "1s", 10),
        q.mg1(rate, "100ms"),
        q.round_robin(rate, 1, 10),
        q.supermarket(rate, 1, servers=10),
    ):
        assert (found.stable, found.latency, found.in_system, found.throughput) == (False, math.inf, math.inf, 10)
        assert (found.quantile(0.5), found.within("1h")) == (math.inf, 0)
        assert "overloaded" in repr(found)


def test_extreme_loads_keep_their_precision():
    for found in (q.mmc(0, 2, 3), q.mg1(0, 2), q.mm1k(0, 2, 3), q.round_robin(0, 2, 3), q.supermarket(0, 2)):
        assert (found.latency, found.in_system, found.refused) == (2, 0, 0)
    assert q.mg1(0, dl.Pareto(1, 2)).latency == 2
    assert q.round_robin(1 - 1e-9, 1, 1).latency == pytest.approx(1e9, rel=1e-4)
    full = q.mm1k(1e18, 1, 10_000)
    assert (full.latency, full.throughput) == pytest.approx((10_000, 1))


def test_arrays_are_broadcast_and_units_are_read():
    found = q.mmc([["60/min"], [2.5]], np.timedelta64(1, "s"), range(2, 5))
    assert found.latency.tolist() == [[q.mmc(rate, 1, n).latency for n in (2, 3, 4)] for rate in (1, 2.5)]
    assert found.quantile([0.5, 0.9])[1, 0, 2] == q.mmc(1, 1, 4).quantile(0.9)
    assert repr(found) == "<Prediction M/M/c: 6 cases, utilization 0.25 to 1.25, 1 overloaded>"
    assert pickle.loads(pickle.dumps(found)) == found
    assert type(q.mm1(np.float32(0.5), 1).latency) is type(q.erlang_b(np.int64(1), np.int64(1))) is float


@pytest.mark.parametrize(
    ("call", "parameter"),
    [
        (lambda: q.mm1(-1, 1), "rate"),
        (lambda: q.mm1([1, math.nan], 1), "rate"),
        (lambda: q.mm1([], 1), "rate"),
        (lambda: q.mm1(True, 1), "rate"),
        (lambda: q.mm1(range(10**15), 1), "rate"),
        (lambda: q.mm1(1, 0), "work"),
        (lambda: q.mm1(1, dl.Constant(1)), "work"),
        (lambda: q.mg1(1, dl.Pareto(1, 1)), "work"),
        (lambda: q.mg1(1, dl.LogNormal(1, 1e200)), "work"),
        (lambda: q.mg1(1, 1, "random"), "discipline"),
        (lambda: q.mmc(1, 1, 2.5), "servers"),
        (lambda: q.mmc(1, 1, 10**9), "servers"),
        (lambda: q.mmc([1, 2], 1, [1, 2, 3]), "rate and servers"),
        (lambda: q.mmck(1, 1, 3, 2), "capacity"),
        (lambda: q.supermarket(1, 1, choices=0), "choices"),
        (lambda: q.erlang_b(-1, 1), "load"),
        (lambda: q.mm1(0.5, 1).quantile(99), "q"),
        (lambda: q.mg1(0.5, 1).quantile(0.5), "model"),
        (lambda: q.mm1(0.5, 1).plot(quantity="speed"), "quantity"),
    ],
)
def test_bad_input_is_refused_by_name(call, parameter):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError)) as caught:
        call()
    assert caught.value.parameter == parameter


def test_a_single_prediction_is_a_point_on_its_curve():
    curve, point = q.mm1(80, "10ms").plot().lines
    assert curve.get_ydata() == pytest.approx(0.01 / (1 - curve.get_xdata()))
    assert point.get_xydata()[0] == pytest.approx((0.8, 0.05))


def test_an_array_is_drawn_against_the_argument_that_varies():
    ax = q.mmc(8, 1, [12, 8, 10]).plot(quantity="wait_probability")
    curve, overloaded = ax.lines
    assert ax.get_xlabel() == "servers"
    assert curve.get_ydata() == pytest.approx(q.erlang_c(8, [8, 10, 12]))
    assert overloaded.get_xdata().tolist() == [8]


@pytest.mark.parametrize("found", [q.mg1(0.5, dl.Pareto(0.5, 2)), q.mm1([2, 3], 1)], ids=["variance", "overload"])
def test_a_plot_of_infinite_latencies_says_so(found):
    ax = found.plot()
    assert "infinite" in " ".join(it.get_text() for it in [*ax.texts, *ax.get_legend().get_texts()])
