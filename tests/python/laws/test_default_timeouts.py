"""Timeouts that the user has not stated follow the network and the machine, and stated ones hold."""

import inspect

import pytest

import distlab as dl
from distlab.cluster.hardware import is_default, stretched
from support.catalogue import ALONE, IGNORE_WARNINGS, MASKING, SYSTEMS, WITH_WORKLOAD, cells, load_of, start

pytestmark = IGNORE_WARNINGS

SLOW = {
    "links": {"network": dl.Network(latency="40ms")},
    "regions": {"network": dl.Network(places=[0, 1, 2], between=[[0.15 * (a != b) for a in "abc"] for b in "abc"])},
    "tail": {"network": dl.Network(latency=dl.Pareto("10ms", 2.5))},
    "disk": {"disk": dl.Disk(sync="60ms")},
    "service": {"service": "15ms"},
}

SUSPICIONS = ("timeout", "gave up", "unreachable", "suspect", "another view")
"""Parts of the notes with which nodes give up on each other."""

SERVING = [name for name in SYSTEMS if name not in {*MASKING, "Tcp", "Bank"}]
"""All systems but those with stated timeouts, those of the RFCs, or none and a load of their own."""

TIMED = [name for name in ALONE if isinstance(ALONE[name], type) and name != "Tcp"]


def suspicions(cluster):
    return {note: count for note, count in cluster.metrics["notes"].items() if any(own in note for own in SUSPICIONS)}


def elections(cluster):
    return {note: count for note, count in cluster.metrics["notes"].items() if "candidate" in note or "leader" in note}


@pytest.mark.parametrize(
    ("name", "slow"),
    cells(SERVING, SLOW, every=7, always=[("Dynamo", "links")]),
)
def test_a_healthy_cluster_serves_every_request(name, slow):
    cluster = SYSTEMS[name](seed=1, **SLOW[slow]).run(until=20)
    at_first = elections(cluster)
    start(name, cluster, rate=0.5, until=60).run(until=120)
    if name in WITH_WORKLOAD:
        counts = load_of(cluster).counts()
        # Transactions that overlap may abort each other.
        aborted = counts["fail"] if name.endswith(("Commit", "Transactions")) else 0
        assert counts["ok"] + aborted == sum(counts.values()) and counts["ok"] > 2 * aborted
    # Phi assumes normal delays, so one of 2,400 heartbeats with a heavy tail exceeds its timeout in a fifth of the seeds.
    assert sum(suspicions(cluster).values()) <= ((name, slow) == ("Heartbeats", "tail"))
    assert elections(cluster) == at_first or name == "MapReduce"


def test_dynamo_serves_a_steady_load_over_slow_links():
    store = dl.Dynamo(seed=1, **SLOW["links"])
    load = store.workload(rate=50, until="8s")
    store.run(until="12s")
    assert load.counts()["ok"] == sum(load.counts().values()) > 0


def defaults_of(name):
    parameters = inspect.signature(ALONE[name]).parameters.values()
    return {own.name: stretched(own.default, 1) for own in parameters if is_default(own.default)}


def run_of(name, **options):
    return start(name, ALONE[name](**options), until=1).run(until=1.5).fingerprint


@pytest.mark.parametrize(("name", "hardware"), cells(TIMED, [None, "lan", "datacenter", "ideal"], every=4))
def test_named_hardware_has_the_shortest_defaults(name, hardware):
    assert run_of(name, hardware=hardware) == run_of(name, hardware=hardware, **defaults_of(name))


def test_a_stated_timeout_holds_even_if_it_equals_the_default():
    store = dl.Dynamo(timeout="50ms", **SLOW["links"])
    assert "unreachable" in suspicions(start("Dynamo", store).run(until=1))


@pytest.mark.parametrize("stated", [{"heartbeat": "2s"}, {"election_timeout": ("90ms", "200ms")}])
@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos])
def test_defaults_suit_the_stated_values(system, stated):
    cluster = system(3, seed=1, **SLOW["links"], **stated).run(until=20)
    at_first = elections(cluster)
    assert elections(cluster.run(until=40)) == at_first != {}


@pytest.mark.parametrize("scheme", [dl.PrimaryBackup, dl.Chain])
@pytest.mark.parametrize("detector", [None, dl.Timeout()])
@pytest.mark.parametrize("slow", ["links", "regions"])
def test_leases_and_detectors_follow_the_network(scheme, detector, slow):
    reads = "lease" if scheme is dl.PrimaryBackup else ("tail", "lease")
    cluster = scheme(reads=reads, detector=detector, **SLOW[slow])
    load = cluster.workload(rate=5, until=5)
    assert suspicions(cluster.run(until=10)) == {} and load.counts()["ok"] == sum(load.counts().values())


@pytest.mark.parametrize(
    "options",
    [{"network": dl.Network(places={"db.n0": "eu", "*": "us"}, between="150ms")}, {"service": {"db": "40ms"}}],
)
def test_a_part_follows_the_delays_that_its_system_states(options):
    system = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.Dynamo(3)}, **options)
    load = system.workload(rate=1, until=20)
    assert suspicions(system.run(until=30)) == {} and load.counts()["ok"] == sum(load.counts().values())


def test_the_timeout_of_gfs_allows_for_a_chunk_on_a_thin_link():
    client = dl.Gfs(chunk_size="1MB", network=dl.Network(bandwidth="100kB/s")).client("ann")
    gfs = client._cluster
    assert gfs.run_until(client.create("/file"))
    assert gfs.run_until(write := client.write("/file", 0, b"x" * 1_000_000)) and write.status == "ok"
    assert write.latency < 15
