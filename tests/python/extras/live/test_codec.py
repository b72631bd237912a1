"""Every protocol behaves the same after serialization, and replaying its logged writes gives an equal disk."""

from dataclasses import dataclass

import pytest

import distlab as dl
from distlab import _core
from support.drawn_joins import small_parts
from support.jobs import with_job
from support.tiers import scaled

CLUSTERS = [it for name in dl.__all__ if isinstance(it := getattr(dl, name), type) and issubclass(it, dl.Cluster)]
SYSTEMS = [it for it in CLUSTERS if it._protocol]
SCENARIOS = [(system, name) for system in SYSTEMS for name in system._traits.mutant_scenarios if name in system.mutants]
NEEDS = {dl.Dsm: {"variables": {"x": ("P", 0)}, "protocol": "ivy"}, dl.System: {"parts": small_parts()}}


def audit(cluster, seconds):
    """Check the cluster's next steps, and return the largest size in bytes of each kind of value."""
    sizes, end = {}, round((cluster.now + seconds) * 1e9)
    for at in sorted({at for at, *_ in cluster._scheduled if at < end}):  # the audit runs no scheduled Python code
        sizes |= _core.audit_codec(cluster._world, at)
        cluster.run(until=f"{at}ns")
    sizes |= _core.audit_codec(cluster._world, end)
    assert {"message", "state", "disk"} <= {category for category, _ in sizes}
    return sizes


def busy(cluster, **options):
    """Add a workload, if the system takes one."""
    if type(cluster).workload is not dl.Cluster.workload:
        with_job(cluster).workload(clients=2, rate=30, until="3s", **options)
    return cluster


@pytest.mark.parametrize("system", SYSTEMS, ids=lambda it: it.__name__)
def test_every_system_survives_serialization_through_a_restart(system):
    for seed in range(scaled(1, 5)):
        cluster = busy(system(seed=seed, **NEEDS.get(system, {})))
        node = cluster.nodes[seed % len(cluster.nodes)]
        cluster.at("0.5s").crash(node)
        cluster.at("1s").recover(node)
        audit(cluster, scaled(1.5, 4))


@pytest.mark.slow
@pytest.mark.parametrize(("system", "name"), SCENARIOS, ids=lambda it: getattr(it, "__name__", it))
def test_the_rare_paths_of_mutant_scenarios_survive_serialization(system, name):
    scenario = system._traits.mutant_scenarios[name]
    cluster = system(**scenario.options)
    scenario.prepare(cluster)
    has_own_requests = scenario.begin and (cluster._scheduled or cluster.pending())
    audit(cluster if has_own_requests else busy(cluster), 3)


@pytest.mark.parametrize(
    ("protocol", "call"),
    [("echo", {"ping": {"to": "n1", "count": 1}}), ("carrier", {"push": {"content": b"data", "along": ["n1"]}})],
)
def test_protocols_without_a_class_survive_serialization(protocol, call):
    cluster = dl.Cluster.of([{protocol: {}}, {protocol: {}}])
    cluster.call("n0", {protocol: call})
    assert ("reply", "") in audit(cluster, 1)


def test_the_systems_are_discovered():
    assert {dl.Raft, dl.Paxos, dl.Chain, dl.PrimaryBackup, dl.Dynamo, dl.Pbft} <= set(SYSTEMS)


@pytest.mark.parametrize("versions", ["dotted", "vector"])
def test_a_write_in_place_is_logged(versions):
    store = dl.Dynamo(3, versions=versions)
    client = store.client("ann")
    store.run_until(client.put("k", 1))
    store.run_for("10ms")
    client.put("k", 2)
    assert ("write", "change") in audit(store, 0.1)


def test_a_replicated_configuration_service_logs_the_writes_of_its_raft():
    assert ("write", "splice") in audit(busy(dl.Chain(cfg=3)), 1)


class Total:
    def __init__(self):
        self.total = 0

    def apply(self, command):
        self.total += command
        return self.total


@pytest.mark.parametrize(
    ("system", "options", "write"),
    [
        (dl.Raft, {"compaction": 2}, "snapshot"),
        (dl.Paxos, {"compaction": 2}, "snapshot"),
        (dl.Pbft, {"checkpoint": 2}, "stable"),
        (dl.Chain, {}, "log"),
    ],
)
def test_a_python_state_machine_is_part_of_logged_snapshots(system, options, write):
    cluster = system(machine=Total, **options).run(until="1s")
    cluster.wipe("n1")
    cluster.at("1.2s").recover("n1")
    client = cluster.client("ann")
    for number in range(8):
        client.apply(number)
    assert ("write", write) in audit(cluster, 1)


def test_the_messages_of_the_snapshot_recorder_are_serialized():
    bank = dl.Bank(network=dl.Network(fifo=True)).run(until="5ms")
    bank.snapshot()
    assert ("message", "marker") in audit(bank, 0.02)


@dataclass(frozen=True)
class Put:
    value: object


class Mirror(dl.Node):
    def on_call(self, cx, op, call):
        cx.send("n1", Put(call))
        cx.reply(op, call)

    def on_message(self, cx, sender, msg):
        cx.write(msg.value)


def mirrors(node):
    cluster = dl.Cluster.of([node, node])
    cluster.call("n0", {"a": (1.5, b"x", {2, 3}, 2**70)})
    return cluster


def test_python_nodes_survive_serialization():
    assert {"call", "reply", "write"} <= {category for category, _ in audit(mirrors(Mirror()), 1)}


def test_state_that_cannot_be_encoded_is_an_error():
    class Holder(Mirror):
        def on_start(self, cx):
            self.callback = lambda: None

    with pytest.raises((AssertionError, dl.SerializationError), match="callback"):
        audit(mirrors(Holder()), 1)


def test_the_audit_finds_behavior_that_depends_on_state_outside_the_node():
    outside = []

    class Leaky(Mirror):
        def on_message(self, cx, sender, msg):
            outside.append(msg)
            cx.write(len(outside))

    with pytest.raises(AssertionError, match="at n1: the decoded node behaves differently"):
        audit(mirrors(Leaky()), 1)
