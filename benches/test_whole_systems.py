"""Pools with timeouts, joined systems, swarms, and most systems under a fault. They also train the wheel's build."""

import pytest

import distlab as dl

REQUESTS = 100_000


def with_retries():
    return dl.LoadBalancer(10, policy="least-connections", timeout="100ms", retry=dl.Retry(), seed=1)


def three_tiers():
    web, app = (dl.LoadBalancer(4, work="1ms", workers=50, backend=backend) for backend in ("app", "db"))
    return dl.System({"web": web, "app": app, "db": dl.LoadBalancer(4, work="2ms")}, seed=1)


def cached_store():
    web = dl.LoadBalancer(4, work="1ms", workers=50, backend="cache")
    cache = dl.LoadBalancer(3, work="1ms", hit_work="0.1ms", workers=50, policy="hash", cache=300, backend="db")
    return dl.System({"web": web, "cache": cache, "db": dl.Raft(5)}, seed=1)


@pytest.mark.parametrize("make", [with_retries, three_tiers, cached_store])
def test_requests(benchmark, rate, make):
    def run():
        site = make()
        load = site.workload(rate=700, keys=dl.Zipf(2_000), limit=REQUESTS)
        site.run(until=REQUESTS / 600)
        return load.summary()

    assert benchmark.pedantic(run, rounds=3).availability > 0.99
    rate(REQUESTS)


@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos, dl.Dynamo, dl.Spanner, dl.TwoPhaseCommit, dl.LoadBalancer])
def test_swarm(benchmark, rate, system):
    assert benchmark.pedantic(dl.swarm, (lambda seed: system(seed=seed), 40), rounds=3).ok
    rate(40)


STORES = [dl.Raft, dl.Paxos, dl.Pbft, dl.Dynamo, dl.Spanner, dl.Chain, dl.PrimaryBackup, dl.ActiveReplication]
OTHERS = [dl.TwoPhaseCommit, dl.ThreePhaseCommit, dl.Transactions, dl.Crdt, dl.Rpc, dl.LoadBalancer]


@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")
@pytest.mark.parametrize("trace", ["summary", "full"])
@pytest.mark.parametrize("system", STORES + OTHERS)
def test_on_a_varying_network_with_a_pause(benchmark, rate, system, trace):
    def run():
        cluster = system(network=dl.Network(latency=dl.Exponential("1ms")), trace=trace, seed=1)
        load = cluster.workload(rate=50, until="300s")
        cluster.at("100s").pause(cluster.nodes[1], duration="2s").run(until="301s")
        return load.summary()

    summary = benchmark.pedantic(run, rounds=3)
    assert summary.ok > 5_000
    rate(summary.requests)


MACHINES = {
    "disks": ({"disk": dl.Disk(sync=dl.Exponential("1ms"))}, {"clients": 3, "think": "1ms"}),
    "processors": ({"service": dl.Exponential("0.1ms"), "check_invariants": True}, {"clients": 3, "think": "2ms"}),
    "losses": ({"network": dl.Network(latency=("1ms", "4ms"), loss=0.01, bandwidth="10MB/s")}, {"rate": 80}),
}


@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning", "ignore::distlab.NoEffectWarning")
@pytest.mark.parametrize("machine", MACHINES)
@pytest.mark.parametrize("system", [*STORES, *OTHERS, dl.Broadcast, dl.Bank])
def test_with_costs_of_machines(benchmark, rate, system, machine):
    options, arrivals = MACHINES[machine]
    if system is dl.LoadBalancer and "service" in options:  # a pool takes it only beside the work of a request
        options = options | {"work": dl.Exponential("1ms")}

    def run():
        cluster = system(seed=1, **options)
        load = cluster.workload(until="30s", **arrivals)
        cluster.at("20s").pause(cluster.nodes[-1], duration="3s").run(until="31s")
        return load.summary()

    summary = benchmark.pedantic(run, rounds=3)
    assert summary.ok > 500
    rate(summary.requests)


PROTECTIONS = {
    "none": {"policy": "random"},
    "backlog": {"policy": "two-choices", "backlog": 20, "health_check": "1s"},
    "breaker": {"policy": "queue", "breaker": dl.CircuitBreaker(), "drop_expired": True},
    "sharing": {"discipline": "processor-sharing"},
}


@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")
@pytest.mark.parametrize("protection", PROTECTIONS)
def test_overload(benchmark, rate, protection):
    def run():
        pool = dl.LoadBalancer(8, timeout="300ms", retry=dl.Retry(), seed=1, **PROTECTIONS[protection])
        load = pool.workload(rate={0: 500, "40s": 1_200, "70s": 500}, until="100s")
        pool.at("20s").crash("s0", duration="5s").run(until="101s")
        return load.summary()

    summary = benchmark.pedantic(run, rounds=3)
    assert 0.2 < summary.availability < 0.99
    rate(summary.requests)
