"""Large replicated stores, failure detectors and clock systems: constant cost per event, and size limits."""

import time

import pytest

import distlab as dl
from support.system import cpu_since


def loaded(cluster, clients, operations, **options):
    load = cluster.workload(clients, limit=operations, **options)
    while len(load) < operations:
        cluster.run_for(max(0.01, cluster.now / 4))
    return cluster


def without_a_sixth(cluster):
    for node in cluster.nodes[::6]:
        cluster.crash(node)
    return cluster


def commits(rate):
    clocks = dl.TrueTime(check_invariants=True).run_for("29s")
    clocks.workload(rate=rate, limit=5_000)
    return clocks.run_for(5_000 / rate)


RUNS = {
    "Dynamo, nodes": lambda k: loaded(dl.Dynamo(20 * k, check_invariants=True), 4, 1_500),
    "Dynamo, forwarding": lambda k: loaded(without_a_sixth(dl.Dynamo(20 * k, coordinator="member")), 4, 1_500),
    "Dynamo, writes in flight": lambda k: loaded(dl.Dynamo(3), 2, 1_000 * k, rate=5_000, keys=1, reads=0),
    "Chain, clients": lambda k: loaded(dl.Chain(3, check_invariants=True), 500 * k, 600 * k),
    "PrimaryBackup, nodes": lambda k: loaded(dl.PrimaryBackup(5 * k, check_invariants=True), 4, 3_000 // k),
    "Swim, nodes": lambda k: dl.Swim(20 * k, check_invariants=True).run_for(1_000 // k),
    "TrueTime, commits in flight": lambda k: commits(5_000 * k),
}


def cost_per_event(run, size):
    began = time.process_time()
    events = run(size).metrics["events"]
    return cpu_since(began) / events


@pytest.mark.slow
@pytest.mark.parametrize("name", RUNS)
def test_ten_times_the_size_costs_about_the_same_for_each_event(name):
    small = sorted(cost_per_event(RUNS[name], 1) for _ in range(3))[1]
    assert any(cost_per_event(RUNS[name], 10) < 4 * small for _ in range(3))


@pytest.mark.parametrize(
    ("parameter", "make"),
    [
        ("nodes", lambda: dl.Dynamo(10**6)),
        ("tokens", lambda: dl.Dynamo(1_000, tokens=2**14)),
        ("partitions", lambda: dl.Dynamo(1_000, n=1_000, partitions=None)),
        ("leaves", lambda: dl.Dynamo(3, leaves=2**16)),
        ("leaves", lambda: dl.Dynamo(3, leaves=2**16, anti_entropy=None).compare("n0", "n1")),
        ("clients", lambda: dl.Dynamo(3).workload(10**6)),
        ("clients", lambda: dl.Raft(3_000).workload(10**5)),
        ("nodes", lambda: dl.PrimaryBackup(10**4)),
        ("nodes", lambda: dl.Chain([f"s{it}" for it in range(10**4)])),
        ("cfg", lambda: dl.ActiveReplication(3, cfg=10**12)),
        ("nodes", lambda: dl.Swim(10**5)),
        ("confirmations", lambda: dl.Swim(5, confirmations=10**12)),
        ("nodes", lambda: dl.Heartbeats(10**4)),
        ("nodes", lambda: dl.Ntp((1, 10**12))),
        ("nodes", lambda: dl.Ntp((10**4, 10**4))),
        ("nodes", lambda: dl.Cristian(10**6)),
        ("nodes", lambda: dl.Berkeley(10**6)),
        ("nodes", lambda: dl.TrueTime(10**12)),
        ("gps", lambda: dl.TrueTime(gps=50_000, atomic=10_000)),
        ("datacenters", lambda: dl.TrueTime(datacenters=10**4)),
    ],
)
def test_a_size_that_would_exhaust_memory_is_refused(parameter, make):
    with pytest.raises(dl.ParameterError, match=f"^{parameter}"):
        make()
