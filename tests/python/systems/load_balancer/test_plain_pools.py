"""The model of plain pools gives the latencies of the engine, to the nanosecond, and leaves all else to it."""

import dataclasses
import inspect
import random
import signal
import warnings

import numpy as np
import pytest

import distlab as dl
from distlab._core import run_plain_pool
from distlab.systems.load_balancer import _runs
from distlab.systems.load_balancer.comparison import POLICIES

WORKS = ["10ms", dl.Exponential("10ms"), dl.Uniform(0, "20ms"), dl.LogNormal("5ms", 1.2), dl.Empirical([0, 0.01, 0.02])]
LATENCIES = [0, "5ms", "10ms", "3s", dl.Uniform("0.5ms", "1.5ms"), dl.Exponential("4ms"), dl.Empirical([0, 0.005])]


def drawn(seed):
    """Return the options of a plain pool and of its workload. Constant times and fixed arrivals make many ties."""
    rng = random.Random(seed)
    names, policy = [f"s{index}" for index in range(rng.choice([1, 2, 3, 7, 20]))], rng.choice(POLICIES)
    options = {
        "servers": names,
        "policy": policy,
        "work": rng.choice([*WORKS, {name: rng.choice(WORKS) for name in names}]),
        "workers": rng.choice([1, 3, {name: rng.randint(1, 4) for name in names}]),
        "weights": rng.choice([None, None if policy == "queue" else [1, *rng.choices([0, 0.5, 3], k=len(names) - 1)]]),
        "discipline": rng.choice(["fifo", "lifo"]),
        "choices": rng.randint(1, len(names)) if policy == "two-choices" else None,
        "random_start": policy == "round-robin" and rng.random() < 0.5,
        "network": dl.Network(latency=rng.choice(LATENCIES)),
        "seed": seed,
    }
    workload = {
        "rate": len(names) * rng.choice([20, 50, 100, 200]),
        "limit": rng.choice([1, 50, 400]),
        "arrivals": rng.choice(["poisson", "fixed"]),
        "clients": rng.choice([1, 3]),
        "cost": rng.choice([None, *WORKS[:3]]),
    }
    return options, workload


def times_without_world(options, workload):
    with warnings.catch_warnings(action="ignore"):
        pool = dl.LoadBalancer(**options)
        pool.workload(**workload)
    return pool, run_plain_pool(pool._world, lambda: False)


@pytest.mark.parametrize("first", [0, pytest.param(100, marks=pytest.mark.thorough)])
def test_drawn_pools_have_the_times_of_the_engine(first):
    seeds, compared = range(first, first + (600 if first else 60)), 0
    for seed in seeds:
        pool, times = times_without_world(*drawn(seed))
        ops = pool.run()._world.outcomes()
        if times is None:  # only after an audit over a link with a random latency
            assert (ops["replied_ns"] - ops["called_ns"]).max() >= 1e9, seed
            continue
        compared += 1
        assert not ops["outcome"].any(), seed
        np.testing.assert_array_equal(times, [ops["called_ns"], ops["replied_ns"]], f"seed {seed}")
    assert compared > 0.8 * len(seeds)


PLAIN = {"servers", "nodes", "work", "workers", "weights", "choices"}
OTHERS = {
    "cores": {"cores": 1, "workers": 2},
    "discipline": {"discipline": "processor-sharing"},
    "capacity": {"capacity": 3},
    "crash_when_full": {"capacity": 3, "crash_when_full": "1s"},
    "policy": {"policy": lambda request, servers: servers[0]},
    "decay": {"policy": "peak-ewma", "decay": "1s"},
    "bound": {"policy": "hash", "bound": 1.5},
    "vnodes": {"policy": "hash", "vnodes": 3},
    "backlog": {"policy": "queue", "backlog": 2},
    "proxy": {"proxy": dl.HAProxy(retries=0)},
    "redispatch": {"redispatch": True},
    "balancers": {"balancers": 2},
    "report_every": {"policy": "two-choices", "report_every": "1s"},
    "timeout": {"timeout": "20ms"},
    "retry": {"retry": dl.Retry()},
    "fanout": {"fanout": 2},
    "cache": {"cache": 3, "hit_work": 0},
    "errors": {"errors": 0.1},
    "health_check": {"health_check": "1s"},
    "ejection": {"ejection": dl.OutlierEjection()},
    "breaker": {"breaker": dl.CircuitBreaker()},
    "slow_start": {"slow_start": "1s"},
    "codel": {"codel": True},
    "red": {"red": (1, 3)},
    "mutant": {"mutant": "extra_worker"},
    "loss": {"network": dl.Network(loss=0.1)},
    "bandwidth": {"network": dl.Network(bandwidth="1MB/s")},
    "fifo": {"network": dl.Network(fifo=True)},
}
NEEDING_OTHERS = {"placement", "hit_work", "backend", "ttl", "coalesce", "drop_expired", "cancel_hedges"}
NEEDING_OTHERS |= {"error_status", "listen_backlog"}


def test_every_option_of_a_pool_is_classified():
    options = inspect.signature(dl.LoadBalancer.__init__).parameters.keys() - {"self", "options", "random_start"}
    machine = {"hardware", "service", "disk", "network"}
    assert options <= {*PLAIN, *OTHERS, *NEEDING_OTHERS, *_runs.ENGINE_OPTIONS, *machine, "seed", "trace"}


@pytest.mark.parametrize("option", OTHERS)
def test_other_options_are_left_to_the_engine(option):
    assert times_without_world({"servers": 3, **OTHERS[option]}, {"rate": 100, "limit": 20})[1] is None


@pytest.mark.parametrize(
    ("options", "is_plain"),
    [
        ({}, True),
        ({"seeds": 2, "work": {"a": dl.Exponential("5ms"), "b": dl.Exponential("20ms")}, "servers": ["a", "b"]}, True),
        ({"network": dl.Network(latency="2ms"), "workers": 2, "keys": dl.Zipf(10), "seed": 4}, True),
        ({"service": "0.1ms", "work": dl.Exponential("10ms")}, False),
        ({"check_invariants": True}, False),
        ({"hardware": "ideal"}, True),
        ({"hardware": dl.Hardware(), "check_invariants": False}, True),
        ({"hardware": dl.Hardware(network=dl.Network(latency="2ms"))}, True),
        ({"hardware": dl.Hardware(service="0.1ms")}, False),
        ({"hardware": dl.Hardware(network=dl.Network(interface="1Mbps"))}, False),
        ({"hardware": "lan", "network": dl.Network(latency="2ms")}, False),
    ],
)
def test_a_comparison_has_the_figures_of_the_engine(monkeypatch, options, is_plain):
    def compare(run):
        monkeypatch.setattr(_runs, "run_plain_pool", run)
        found = dl.compare_policies(utilization=[0.7, 1.2], requests=300, **options)
        return dataclasses.asdict(dataclasses.replace(found, predictions={}))

    runs = []
    figures = compare(lambda *arguments: runs.append(run_plain_pool(*arguments)) or runs[-1])
    np.testing.assert_equal(figures, compare(lambda *_: None))
    assert (bool(runs) and None not in runs) is is_plain


def test_a_long_run_stops_for_ctrl_c_and_when_it_is_cancelled():
    pool = dl.LoadBalancer(3)
    pool.workload(rate=100, limit=10_000_000)
    assert run_plain_pool(pool._world, lambda: True) is None
    with pytest.raises(KeyboardInterrupt):
        run_plain_pool(pool._world, lambda: signal.raise_signal(signal.SIGINT))
