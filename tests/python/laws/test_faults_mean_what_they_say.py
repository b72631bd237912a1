"""Every fault moves the figures of every system as an engineer expects, or the run says how it differs.

``cluster/faults/test_fault_effects.py`` asks only whether a fault changes a run at all.
"""

import re
import warnings
from functools import cache
from itertools import combinations
from typing import NamedTuple

import pytest

import distlab as dl
from distlab.cluster.faults import groups
from distlab.cluster.faults.injection import FaultVerbs
from distlab.systems.replication import cluster as replication
from support.catalogue import SYSTEMS, WITHOUT_WORKLOAD, cells, servers
from support.jobs import with_job

LOCAL = {"Bank", "Broadcast", "Crdt", "TrueTime"}
"""The systems whose nodes answer their callers without the network."""

FAILOVER = {
    **dict.fromkeys(("ActiveReplication", "Chain", "Dynamo", "Paxos", "Pbft", "PrimaryBackup", "Raft", "Synod"), 0),
    "Gfs": 70,
    "MapReduce": 70,
    "Spanner": 12,
}
"""The systems that survive the loss of their busiest node, and the seconds for which a lease may delay that."""

BREAKERS = {"queue>Chain": 5}
"""The seconds for which a circuit breaker stays open after a failover."""

COMMIT_WAIT = {"web>Spanner"}
"""The systems whose latency is mostly the commit wait, during which their replication runs."""

CLOCKS = {"Ntp", "Cristian", "Berkeley"}
ONSET = 2
NO_EFFECT = r"(\)|jump) has no effect"


def store_of(name):
    """Return the system whose nodes the faults hit."""
    return name.rpartition(">")[2].replace("nginx", "LoadBalancer")


def onset_of(name):
    return 0 if name in WITHOUT_WORKLOAD else ONSET


class Result(NamedTuple):
    """The figures of a run after the onset of its fault. Without a workload, they are those of its messages."""

    mean: float  # the latency; for a clock protocol, the largest difference between two clocks
    available: float
    in_the_end: float
    cluster: dl.Cluster
    messages: int = 0  # those that were delivered, if it has no workload
    said: str = ""  # its warnings and caveats


def figures_of_messages(name, cluster, until):
    """Run a cluster that has no clients. Its availability is the share of its messages that are handled."""
    before = cluster.metrics
    after = cluster.run(until=until).metrics
    sent, delivered = (after[counter] - before[counter] for counter in ("sent", "delivered"))
    is_running = not any(map(cluster._world.is_paused, cluster.nodes))
    share = is_running * delivered / sent if sent else 0.0
    clocks = [cluster.clock(node).hardware for node in cluster.nodes] if name in CLOCKS else [0]
    return Result(max(clocks) - min(clocks), share, share, cluster, delivered)


def run(name, fault, options, until, order):
    cluster = with_job(SYSTEMS[name](seed=1, **dict(options)))
    if name in WITHOUT_WORKLOAD:
        fault(cluster, cluster.nodes[0])
        return figures_of_messages(name, cluster, 200 if name in CLOCKS else 20)
    if order:
        cluster.run(until=ONSET)
    if order == "fault first":
        fault(cluster, busiest(name))
    load = cluster.workload(rate=5 if until > 20 or name == "Synod" else 20, until=until)  # more make proposers duel
    cluster.run(until=ONSET)
    if order != "fault first":
        fault(cluster, None if fault is nothing else busiest(name))
    cluster.run(until=until + 1)
    summary = load.summary(ONSET, until)
    return Result(summary.mean, load.within("500ms", ONSET, until), load.within("500ms", until - 2, until), cluster)


def nothing(cluster, node):
    pass


def measure(name, fault=nothing, *, until=6, order=None, **options):
    with warnings.catch_warnings(record=True, action="always") as caught:
        result = run(name, fault, options, until, order)
        said = [*(warning.message for warning in caught), *result.cluster.caveats]
    return result._replace(said=" ".join(map(str, said)))


healthy = cache(measure)


@cache
def busiest(name):
    cluster = healthy(name).cluster
    return cluster.node_load(nodes=servers(cluster), until=ONSET).busiest("requests")


def everywhere(verb, **options):
    return lambda cluster, node: [getattr(cluster, verb)(server, **options) for server in servers(cluster)]


def on_busiest(verb, **options):
    return lambda cluster, node: getattr(cluster, verb)(node, **options)


def partition_all(cluster, node):
    if len(cluster.nodes) > 1:
        cluster.partition(*([own] for own in cluster.nodes))


def cut_all(cluster, node):
    for link in combinations(cluster._fault_targets(), 2):
        cluster.cut(*link)


def cut_busiest(cluster, node):
    for other in set(cluster._fault_targets()) - {node}:
        cluster.cut(node, other)


def loss(cluster, node):
    cluster.degrade_link(loss=0.3)


def is_worse(found, usual):
    is_slower = found.mean > 1.2 * usual.mean + 0.0005
    return is_slower or not is_as_available(found, usual) or found.messages < 0.8 * usual.messages


def is_as_available(found, usual):
    return found.available > usual.available - 0.03


def differs(found, usual):
    return found.cluster.fingerprint != usual.cluster.fingerprint


def verdict(expected, found, usual, hint):
    """Return whether a run is as expected, or says why not. Any other caveat, such as a lower bound, does not count."""
    return bool(expected(found, usual) or (re.search(hint, found.said) and not re.search(hint, usual.said)))


def hurts(fault, *, spares=(), only=None, is_late=False, **options):
    """Expect a higher latency or a lower availability. A delay changes only the times of a run without clients."""

    def holds(name):
        is_spared = name in spares or (only is not None and name not in only)
        expected = is_as_available if is_spared else differs if is_late and name in WITHOUT_WORKLOAD else is_worse
        return verdict(expected, measure(name, fault, **options), healthy(name, **options), NO_EFFECT)

    return holds


def fails_over(fault, spares=()):
    def holds(name):
        if store_of(name) not in FAILOVER:
            return hurts(fault, spares=spares)(name)
        found = measure(name, fault, until=6 + FAILOVER[store_of(name)] + BREAKERS.get(name, 0))
        return found.in_the_end > 0.9

    return holds


def order_does_not_matter(name):
    late, usual = (measure(name, on_busiest("isolate"), order=order, until=10) for order in ("fault first", "load"))
    return abs(late.available - usual.available) < 0.1


def is_independent(kind):
    """Expect as many faults as each server would have on its own."""

    def holds(name):
        hazard, counts = dl.Hazard(kind, every=dl.Exponential("1s"), lasts="1s", scope="each"), []

        def nemesis(cluster, node):
            plan = cluster.nemesis(hazard, nodes=servers(cluster), until=cluster.now + 600)
            counts.append(len(plan.episodes) / len(servers(cluster)))

        measure(name, nemesis)
        return counts[0] > 270

    return holds


def ends_on_time(name):
    """Isolate two nodes, of which one is repaired earlier. The other must stay isolated."""

    def isolate(cluster, node):
        cluster.isolate(node, duration=1_000).isolate(servers(cluster)[-1], duration="1ms")

    cluster = measure(name, isolate).cluster
    return bool(cluster.cuts) or len(cluster._world.names) == 1


def frozen_timers_never_fire(name):
    def inject(cluster, node):
        loss(cluster, node)  # so that timeouts are due
        everywhere("freeze")(cluster.set_trace("full", clear=True), node)

    cluster = measure(name, inject).cluster
    timers = [
        row for row in cluster.trace.rows("timer") if row["node"] in servers(cluster) and row["time"] > onset_of(name)
    ]
    return all(row["label"] == "disk" for row in timers)  # a disk needs no clock to finish its work


def lying_disks_lose_data(name):
    def after_power_loss(fault):
        found = measure(name, fault)
        with warnings.catch_warnings(action="ignore"):
            return [found.cluster.crash(node)._world.state(node)[1] for node in servers(found.cluster)], found

    (disks, found), (honest, usual) = after_power_loss(everywhere("disk_lies")), after_power_loss(nothing)
    return is_as_available(found, usual) and verdict(lambda *_: disks != honest, found, usual, NO_EFFECT)


def lies_are_heard(name):
    if store_of(name) == "Pbft":  # it masks one Byzantine replica
        return measure(name, on_busiest("lie", slight=True)).in_the_end > 0.9
    if name == "Register":  # it sends only responses, which are never falsified
        return True
    usual = healthy(name)
    sent = usual.cluster.node_load(nodes=servers(usual.cluster), start=onset_of(name)).matrix("sent").sum()
    rate = min(30 / max(sent, 1), 1)  # a broadcast relays each false message as a new one, without end
    return not sent or differs(measure(name, everywhere("lie", slight=True, rate=rate)), usual)


def disk_errors_are_refused(name):
    with pytest.raises(dl.ParameterError, match=r"needs dl\.Hosts"):
        measure(name, everywhere("disk_error"))
    return True


EXPECTATIONS = {
    "crash all": hurts(everywhere("crash")),
    "wipe all": hurts(everywhere("wipe")),
    "pause all": hurts(everywhere("pause")),
    "isolate all": hurts(everywhere("isolate"), spares=LOCAL),
    "partition all": hurts(partition_all, spares={*LOCAL, "Register"}),
    "cut all": hurts(cut_all, spares=LOCAL),
    "degrade_link: loss": hurts(loss, spares=LOCAL),
    "degrade_link: delay": hurts(lambda cluster, node: cluster.degrade_link(delay="20ms"), spares=LOCAL, is_late=True),
    "corrupt": hurts(lambda cluster, node: cluster.corrupt(0.3), spares=LOCAL),
    "omit": hurts(everywhere("omit", send=0.3), spares=LOCAL),
    "lie": lies_are_heard,
    "slow: extra": hurts(everywhere("slow", extra="5ms"), is_late=True),
    # The one message of a register takes too small a part of its round trip.
    "slow: factor": hurts(
        everywhere("slow", factor=50), spares={"Register", "web>Register", *COMMIT_WAIT}, is_late=True
    ),
    "slow: factor, as advised": hurts(everywhere("slow", factor=30), is_late=True, service="0.2ms"),
    "disk_slow: extra": hurts(everywhere("disk_slow", extra="20ms"), is_late=True),
    "disk_slow: factor": hurts(everywhere("disk_slow", factor=10), spares=COMMIT_WAIT, is_late=True),
    "disk_slow: factor, as advised": hurts(everywhere("disk_slow", factor=30), is_late=True, disk=dl.Disk(sync="1ms")),
    "disk_full": hurts(everywhere("disk_full")),
    "disk_lies": lying_disks_lose_data,
    "disk_error": disk_errors_are_refused,
    "skew: offset": hurts(on_busiest("skew", offset="1s"), only={"Spanner", *CLOCKS}),
    "skew: drift": hurts(on_busiest("skew", drift_ppm=100_000), only={"Spanner", *CLOCKS}),
    "wander": hurts(on_busiest("wander", step_ppm=1_000, most_ppm=5_000), only=CLOCKS),
    "freeze": frozen_timers_never_fire,
    "crash the busiest": fails_over(on_busiest("crash")),
    "pause the busiest": fails_over(on_busiest("pause")),
    "isolate the busiest": fails_over(on_busiest("isolate"), spares=LOCAL),
    "cut the busiest off": fails_over(cut_busiest, spares=LOCAL),
    "isolate, then start the workload": order_does_not_matter,
    "isolate two for different times": ends_on_time,
    "crash independently": is_independent("crash"),
    "isolate independently": is_independent("isolate"),
}
"""For each fault, a function that tells whether a system meets the expectation. A name starts with the fault's verb."""


def heal_all(target, fault, /, **fields):
    """Take the place of ``FaultVerbs._do``, with a repair that ends every isolation."""
    return target.apply_fault(fault if fault == "heal" else {fault: fields})


PLANTED = [
    ("Chain", "pause the busiest", replication, "_heartbeat_ns", lambda *_: None),
    ("Raft", "crash independently", groups, "_stated_limits", lambda cluster: {tuple(cluster.nodes): 1}),
    ("Raft", "isolate two for different times", FaultVerbs, "_do", heal_all),
    ("Raft", "slow: extra", FaultVerbs, "slow", lambda *_, **__: None),
    ("Swim", "omit", FaultVerbs, "omit", lambda *_, **__: None),
    ("Ntp", "wander", FaultVerbs, "wander", lambda *_, **__: None),
    ("Raft", "freeze", FaultVerbs, "freeze", lambda *_, **__: None),
    ("Raft", "disk_lies", FaultVerbs, "disk_lies", lambda *_, **__: None),
    ("Raft", "lie", FaultVerbs, "lie", lambda *_, **__: None),
]


@pytest.mark.parametrize(("name", "fault"), cells(SYSTEMS, EXPECTATIONS, every=41))
def test_a_fault_does_what_is_expected_or_the_run_says_so(name, fault):
    assert EXPECTATIONS[fault](name)


@pytest.mark.parametrize(("name", "fault", "owner", "member", "mutant"), PLANTED, ids=[row[1] for row in PLANTED])
def test_a_silent_fault_is_noticed(monkeypatch, name, fault, owner, member, mutant):
    assert EXPECTATIONS[fault](name)
    monkeypatch.setattr(owner, member, mutant)
    assert not EXPECTATIONS[fault](name)


def test_every_fault_has_an_expectation():
    repairs = {"recover", "resume", "restore_link", "heal", "thaw", "apply_fault"}
    verbs = {name for name in vars(FaultVerbs) if not name.startswith("_")} - repairs
    assert verbs == {re.match(r"\w+", fault)[0] for fault in EXPECTATIONS}
