"""The time to read paths and breakdowns from a full trace, after small and large runs.

``times the run`` compares each with the simulation that it explains.
"""

import time
from functools import partial

import pytest

import distlab as dl

pytestmark = pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")

OPTIONS = {"seed": 3, "hardware": "datacenter", "trace": "full"}

SIZES = [1_000, 50_000]


class Batcher(dl.Node):
    def on_start(self, cx):
        self.batch = []

    def on_call(self, cx, op, call):
        self.batch.append(op)
        if len(self.batch) == 1:
            cx.arm("flush", "1s")

    def on_timer(self, cx, timer):
        cx.serving(self.batch, "batch")
        cx.write(len(self.batch))
        while self.batch:
            cx.reply(self.batch.pop())


def failover(requests):
    raft = dl.Raft(5, **OPTIONS)
    load = raft.workload(64, start="1s", limit=requests)
    return raft.at("1.05s").crash("leader", duration="0.5s").run(until="20s"), load


def outage(requests):
    raft = dl.Raft(3, **OPTIONS)
    load = raft.workload(rate=requests / 8, start="1s", limit=requests)
    return raft.at("1.3s").crash("n0", "n1", duration="7s").run(until="12s"), load


def batch(requests):
    log = dl.Cluster.of([Batcher()], **OPTIONS)
    load = log.workload(rate=2 * requests, arrivals="fixed", limit=requests)
    return log.run(), load


def tiers(requests):
    site = dl.System({"web": dl.LoadBalancer(4, work="1ms", workers=16, backend="db"), "db": dl.Raft(3)}, **OPTIONS)
    load = site.workload(32, start="1s", limit=requests)
    return site.run(until="20s"), load


@pytest.fixture
def against_run(benchmark):
    """Return a function that simulates ``run()``, and times ``read`` with the cluster and its workload."""

    def measure(run, read):
        began = time.perf_counter()
        cluster, load = run()
        seconds = time.perf_counter() - began
        result = benchmark.pedantic(read, (cluster, load), rounds=5, warmup_rounds=1)
        if benchmark.stats is not None:  # None with --benchmark-disable
            benchmark.extra_info["times the run"] = round(benchmark.stats["median"] / seconds, 3)
        return result

    return measure


@pytest.mark.parametrize("requests", SIZES)
@pytest.mark.parametrize("run", [failover, outage, batch, tiers])
def test_breakdown(against_run, run, requests):
    times = against_run(partial(run, requests), lambda _, load: load.summary(start=0).breakdown(inside=True))
    assert all(times.values())


@pytest.mark.parametrize("requests", SIZES)
@pytest.mark.parametrize("run", [failover, outage, batch, tiers])
def test_path_of_a_slow_request(against_run, run, requests):
    assert against_run(partial(run, requests), lambda _, load: load.path(0.99)).parts


@pytest.mark.parametrize("requests", SIZES)
def test_paths_of_the_last_hundred_requests(against_run, requests):
    def read(cluster, _):
        return [dl.Op(cluster, number).path() for number in range(requests - 100, requests)]

    assert all(path.parts for path in against_run(partial(failover, requests), read))
