"""Closed loops on each system's default machine, with the default trace. They are the main training of the wheel."""

import pytest

import distlab as dl

CLIENTS, REQUESTS = 32, 40_000

LOOPS = {
    "raft": (lambda: dl.Raft(5, seed=1), {}),
    "raft-writes": (lambda: dl.Raft(5, seed=1), {"reads": 0}),
    "paxos": (lambda: dl.Paxos(5, seed=1), {}),
    "chain": (lambda: dl.Chain(3, seed=1), {}),
    "primary-backup": (lambda: dl.PrimaryBackup(3, seed=1), {}),
    "dynamo": (lambda: dl.Dynamo(8, seed=1), {}),
    "dynamo-many-keys": (lambda: dl.Dynamo(8, seed=1), {"keys": 10_000}),
    "spanner": (lambda: dl.Spanner(2, seed=1), {"keys": 10_000}),
    "two-phase-commit": (lambda: dl.TwoPhaseCommit(seed=1), {"keys": 10_000}),
    "rpc": (lambda: dl.Rpc(seed=1), {}),
    "gfs": (lambda: dl.Gfs(seed=1), {}),
    "pool": (lambda: dl.LoadBalancer(10, policy="two-choices", seed=1), {}),
    "pool-with-costs": (lambda: dl.LoadBalancer(10, policy="two-choices", hardware="datacenter", seed=1), {}),
}


@pytest.mark.parametrize("name", LOOPS)
def test_requests(benchmark, rate, name):
    make, options = LOOPS[name]

    def setup():
        cluster = make().run_for("1s")
        return (cluster, cluster.workload(clients=CLIENTS, limit=REQUESTS, **options)), {}

    def serve(cluster, load):
        while cluster.metrics["replies"] < REQUESTS:
            cluster.run_for("1s")
        return load

    assert benchmark.pedantic(serve, setup=setup, rounds=5).counts()["ok"] > 0.9 * REQUESTS
    rate(REQUESTS)


@pytest.mark.parametrize("system", ["raft", "dynamo"])
def test_capacity(benchmark, system):
    """Dynamo's search ends at hundreds of clients, whose writes leave long lists of siblings."""
    cluster = dl.Raft(5, seed=1) if system == "raft" else dl.Dynamo(16, seed=1)
    assert benchmark.pedantic(cluster.capacity, rounds=3).throughput > 1_000
