"""``capacity()`` obeys the utilization law: the capacity is one over the largest demand of a request on a resource.

Each scenario draws a cluster, and derives the demands from the messages of the system's paper. None reads a counter.
"""

import random
from collections import Counter
from typing import NamedTuple

import pytest

import distlab as dl
from support.tiers import scaled, slow

TOLERANCE = 0.05
NONE_BUSY = "no machine is busy"
HEARTBEAT = 0.05
HEADER = 30
"""The approximate bytes of a message besides its value."""


class Law(NamedTuple):
    cluster: dl.Cluster
    workload: dict
    bounds: dict  # the requests per second that each resource allows

    @property
    def capacity(self):
        return min(self.bounds.values())


class Draw(random.Random):
    """The random choices of a scenario, with the time that each server takes for a message."""

    def __init__(self, seed):
        super().__init__(seed)
        self.service, self.factors = self.uniform(20e-6, 100e-6), {}

    def options(self, **changes):
        figures = {"service": self.service, "sync": self.uniform(100e-6, 600e-6)} | changes
        return {"hardware": dl.Hardware.named("datacenter", **figures), "seed": self.randrange(2**32)}

    def slow_down(self, cluster, node):
        self.factors[node] = self.uniform(1.5, 3)
        cluster.slow(node, factor=self.factors[node])

    def fault(self, cluster, *, slows, crashes):
        """Slow one of some nodes, crash one of others, or do nothing. Return the number of crashes."""
        kind = self.choice(["none", "slow", "crash"])
        if kind == "slow":
            self.slow_down(cluster, self.choice(slows))
        elif kind == "crash":
            cluster.crash(self.choice(crashes)).run_for("2s")
        return int(kind == "crash")

    def processors(self, messages, periodic=0):
        """Return the bounds of nodes that receive these messages per request, and ``periodic`` more per second."""
        return {
            f"{node}'s processor": (1 / (self.service * self.factors.get(node, 1)) - periodic) / count
            for node, count in messages.items()
            if count
        }


def servers(cluster):
    return [node for node in cluster.nodes if node.startswith("n") and cluster.up(node)]


# Processors.


def consensus(draw, system, **options):
    """The leader receives the request, and a response of each follower. Followers also respond to heartbeats."""
    cluster = system(draw.randint(3, 7), heartbeat=HEARTBEAT, **options, **draw.options()).run_for("2s")
    draw.fault(cluster, slows=[cluster.leader], crashes=[cluster.leader, "n0"])
    followers = len(servers(cluster)) - 1
    bounds = draw.processors({cluster.leader: 1 + followers}, followers / HEARTBEAT)
    return Law(cluster, {"reads": draw.random()}, bounds)


def raft(draw):
    return consensus(draw, dl.Raft, read_mode="log")


def paxos(draw):
    return consensus(draw, dl.Paxos)


def raft_with_batches(draw):
    """A full window makes each AppendEntries carry ``max_entries``, which then share its response."""
    nodes, entries = draw.randint(3, 5), draw.randint(2, 4)
    cluster = dl.Raft(nodes, max_inflight=64, max_entries=entries, **draw.options()).run_for("2s")
    bounds = draw.processors({cluster.leader: 1 + (nodes - 1) / entries}, (nodes - 1) / HEARTBEAT)
    # The bound admits the queue that fills the window, and all batches.
    return Law(cluster, {"reads": 0, "max_latency": "1s"}, bounds)


def pbft(draw):
    """A replica receives the request or the pre-prepare, the prepares of backups, and all commits and checkpoints."""
    # After a timeout, a view change would replace a slow primary.
    cluster = dl.Pbft(draw.randint(4, 7), checkpoint=64, timeout="60s", **draw.options())
    draw.fault(cluster, slows=["n0"], crashes=cluster.nodes[1:])
    primary, *backups = servers(cluster)
    messages = 1 + len(backups) * (2 + 1 / 64)
    bounds = draw.processors({primary: messages} | dict.fromkeys(backups, messages - 1))
    return Law(cluster, {"reads": draw.random()}, bounds)


def replicas(draw, system, **options):
    """Return a cluster in the fail-stop model of the papers, in which no read needs confirming, and its servers."""
    cluster = system(draw.randint(3, 6), detector=dl.PerfectDetector(), **options, **draw.options())
    draw.fault(cluster, slows=servers(cluster), crashes=servers(cluster))
    return cluster, cluster.config()["serving"]


def primary_backup(draw):
    """The primary receives each request. Each backup receives a write, and acknowledges it."""
    (cluster, (primary, *backups)), writes = replicas(draw, dl.PrimaryBackup), draw.random()
    messages = {primary: 1 + writes * len(backups)} | dict.fromkeys(backups, writes)
    return Law(cluster, {"reads": 1 - writes}, draw.processors(messages))


def chain(draw):
    """The tail receives each request. The others receive a write on its way down, and its acknowledgement."""
    (cluster, (*others, tail)), writes = replicas(draw, dl.Chain), draw.random()
    return Law(cluster, {"reads": 1 - writes}, draw.processors({tail: 1} | dict.fromkeys(others, 2 * writes)))


def craq(draw):
    """All servers share the reads. With so many keys, hardly any read finds a dirty one."""
    (cluster, (*others, tail)), writes = replicas(draw, dl.Chain, reads="any"), draw.choice([0, draw.random()])
    reads = (1 - writes) / (len(others) + 1)
    messages = {tail: reads + writes} | dict.fromkeys(others, reads + 2 * writes)
    return Law(cluster, {"reads": 1 - writes, "keys": 100_000}, draw.processors(messages))


def active_replication(draw):
    """Each server receives the request, and all but the sequencer also its place in the order."""
    cluster, (sequencer, *others) = replicas(draw, dl.ActiveReplication)
    return Law(cluster, {"reads": draw.random()}, draw.processors({sequencer: 1} | dict.fromkeys(others, 2)))


def dynamo(draw):
    """The coordinator of a key receives the request and a response of each other owner, which receives one message."""
    owners, keys, messages = draw.randint(2, 3), 2_000, Counter()
    quorum = draw.randint(2, owners)
    # After a timeout, requests would avoid the busiest node, and so change the demands.
    options = {"timeout": "10s", "anti_entropy": None} | draw.options()
    cluster = dl.Dynamo(draw.randint(3, 8), n=owners, r=quorum, w=quorum, **options)
    if draw.random() < 0.3:
        draw.slow_down(cluster, draw.choice(cluster.nodes))
    for key in range(keys):
        coordinator, *others = cluster.preference_list(f"k{key}")
        messages.update({coordinator: owners / keys} | dict.fromkeys(others, 1 / keys))
    return Law(cluster, {"reads": draw.random(), "keys": keys}, draw.processors(messages))


def gfs_appends(draw):
    """The primary receives the data, the request to write it, and a response of each secondary (figure 2)."""
    copies = draw.randint(2, 5)
    cluster = dl.Gfs(6, replicas=copies, **draw.options()).install({"/log": b""})
    cluster.run_until(cluster.client("ann").append("/log", b"first"))
    bounds = draw.processors({cluster.chunks("/log")[0].primary: 2 + (copies - 1)})
    return Law(cluster, {"commands": [("append", "/log", "record")]}, bounds)


def spanner(draw):
    """The leader of a key's group receives the commit, and a response of each other replica."""
    copies, groups = draw.choice([3, 5]), draw.randint(1, 3)
    cluster = dl.Spanner(groups, replicas=copies, epsilon="0.5ms", **draw.options()).run_for("2s")
    leaders = [cluster.leader(group) for group in cluster.groups]
    # Saturating several equal leaders takes so many clients that their periodic retransmissions matter.
    if groups > 1:
        draw.slow_down(cluster, leaders[0])
    bounds = draw.processors(dict.fromkeys(leaders, copies / groups), (copies - 1) / HEARTBEAT)
    return Law(cluster, {"reads": 0, "width": 1, "keys": 100_000}, bounds)


def commitment(draw, system, rounds, **options):
    """The coordinator receives the request, and a response of each participant in each round."""
    cluster, width = system(draw.randint(4, 6), **options, **draw.options()), draw.randint(2, 4)
    return Law(cluster, {"width": width, "keys": 100_000}, draw.processors({"tc": 1 + rounds * width}))


def two_phase_commit(draw):
    acks = draw.choice([False, True])
    return commitment(draw, dl.TwoPhaseCommit, 1 + acks, acks=acks)


def three_phase_commit(draw):
    return commitment(draw, dl.ThreePhaseCommit, 2)


def broadcast(draw):
    """The origin receives the call. Each node relays the message to all others, whose links acknowledge it."""
    nodes = draw.randint(3, 5)
    cluster = dl.Broadcast(nodes, reliability="uniform", **draw.options())
    return Law(cluster, {}, draw.processors(dict.fromkeys(cluster.nodes, 1 / nodes + 2 * (nodes - 1))))


def crdt(draw):
    """One replica receives the call, and each other one the operation, if it is an update. Rounds are rare."""
    nodes, writes = draw.randint(2, 5), draw.random()
    cluster = dl.Crdt("g-counter", nodes=nodes, ship="operations", sync_interval="10s", **draw.options())
    messages = dict.fromkeys(cluster.nodes, (1 + writes * (nodes - 1)) / nodes)
    return Law(cluster, {"reads": 1 - writes}, draw.processors(messages))


class Front(dl.Node):
    def on_call(self, cx, op, call):
        cx.send("back", op)

    def on_message(self, cx, sender, op):
        cx.reply(op)


class Back(dl.Node):
    def on_message(self, cx, sender, op):
        cx.send(sender, op)


def python_nodes(draw):
    """The service times are random here, and only their mean matters."""
    cluster = dl.Cluster.of({"front": Front(), "back": Back()}, **draw.options(service=dl.Exponential(draw.service)))
    draw.slow_down(cluster, "back")
    return Law(cluster, {}, draw.processors({"front": 2, "back": 1}))


# Workers.


def pool(draw):
    """Round robin gives each server the same share, even a slow one. Least connections keeps all of them busy."""
    count, workers, work = draw.randint(2, 6), draw.randint(1, 4), draw.uniform(0.01, 0.05)
    policy, times = draw.choice(["round-robin", "least-connections"]), draw.choice([work, dl.Exponential(work)])
    cluster = dl.LoadBalancer(count, workers=workers, work=times, policy=policy, **draw.options())
    if draw.random() < 0.5:
        draw.slow_down(cluster, "s0")
    rates = {f"s{index}'s workers": workers / work / draw.factors.get(f"s{index}", 1) for index in range(count)}
    bounds = {name: count * rate if policy == "round-robin" else sum(rates.values()) for name, rate in rates.items()}
    return Law(cluster, {}, bounds)


def joined(draw):
    """The balancer receives each request and its response, and the primary behind the pool each write's messages."""
    nodes, writes = draw.randint(2, 6), draw.random()
    web = dl.LoadBalancer(4, work="100us", workers=draw.choice([32, 1_000]), backend="db")
    cluster = dl.System({"web": web, "db": dl.PrimaryBackup(nodes)}, **draw.options())
    return Law(cluster, {"reads": 1 - writes}, draw.processors({"web.lb0": 2, "db.n0": 1 + writes * (nodes - 1)}))


# Networks and disks.


def interface_of_a_leader(draw):
    """The leader sends each value to each follower."""
    nodes, size, speed = draw.randint(3, 5), draw.randint(4_000, 8_000), draw.uniform(5e6, 10e6)
    system = draw.choice([dl.Raft, dl.Paxos, dl.PrimaryBackup])
    cluster = system(nodes, **draw.options(interface=speed)).run_for("2s")
    leader = "n0" if system is dl.PrimaryBackup else cluster.leader
    bounds = {f"{leader}'s outgoing network interface": speed / ((nodes - 1) * (size + HEADER))}
    return Law(cluster, {"reads": 0, "value_size": size}, bounds)


def links_of_a_chain(draw):
    """Each value passes each link of the chain once."""
    nodes, size, speed = draw.randint(2, 5), draw.randint(4_000, 8_000), draw.uniform(5e6, 10e6)
    links = [f"the link from n{index} to n{index + 1}" for index in range(nodes - 1)]
    cluster = dl.Chain(nodes, **draw.options(bandwidth=speed))
    return Law(cluster, {"reads": 0, "value_size": size}, dict.fromkeys(links, speed / (size + HEADER)))


def gfs_reads(draw):
    """The bytes pass through the disk and the interface of the one chunkserver that has them."""
    size, disk, interface = 65_536 * draw.randint(2, 8), draw.uniform(50e6, 200e6), draw.uniform(50e6, 200e6)
    paths, bounds = [f"/f{number}" for number in range(draw.randint(1, 9))], {}
    cluster = dl.Gfs(draw.randint(2, 4), replicas=1, **draw.options(speed=disk, interface=interface))
    cluster.install(dict.fromkeys(paths, dl.Generated(size)))
    for node, files in Counter(cluster.chunks(path)[0].replicas[0] for path in paths).items():
        if (factor := draw.choice([1, 1, 2])) > 1:
            cluster.disk_slow(node, factor=factor)
        bounds[f"{node}'s disk"] = disk / factor / (size * files / len(paths))
        bounds[f"{node}'s outgoing network interface"] = interface / (size * files / len(paths))
    return Law(cluster, {"commands": [("read", path, 0, size) for path in paths]}, bounds)


# Locks, timers and windows.


def one_lock(draw):
    """Each write holds the lock of the one key for a round trip to a distant replica."""
    delay = draw.uniform(0.001, 0.003)
    cluster = dl.Spanner(1, epsilon="0.5ms", **draw.options(latency=delay, sync=0))
    return Law(cluster, {"reads": 0, "width": 1, "keys": 1}, {NONE_BUSY: 1 / (2 * (delay + draw.service))})


class Ticker(dl.Node):
    def __init__(self, period):
        self.period, self.waiting = period, []

    def on_start(self, cx):
        cx.arm("tick", self.period)

    def on_call(self, cx, op, call):
        self.waiting.append(op)

    def on_timer(self, cx, name):
        if self.waiting:
            cx.reply(self.waiting.pop(0))
        self.on_start(cx)


def rate_limiter(draw):
    """A node responds to one request at each tick of a timer."""
    period = draw.uniform(0.001, 0.1)
    return Law(dl.Cluster.of([Ticker(period)], **draw.options()), {}, {NONE_BUSY: 1 / period})


def stop_and_wait(draw):
    """One AppendEntries is in flight to a distant follower, and carries ``max_entries``."""
    draw.service /= 10  # so that the response hardly waits behind requests
    delay, entries = draw.uniform(0.002, 0.005), draw.randint(1, 4)
    cluster = dl.Raft(3, max_inflight=1, max_entries=entries, **draw.options(latency=delay, sync=0))
    return Law(cluster, {"reads": 0}, {NONE_BUSY: entries / (2 * (delay + draw.service))})


SCENARIOS = [
    *(raft, paxos, raft_with_batches, pbft, primary_backup, chain, craq, active_replication, dynamo, gfs_appends),
    *(spanner, two_phase_commit, three_phase_commit, broadcast, crdt, python_nodes, pool, joined),
    *(interface_of_a_leader, links_of_a_chain, gfs_reads, one_lock, rate_limiter, stop_and_wait),
]
DEFAULT_TIER = {paxos, raft_with_batches, chain, gfs_reads, joined, python_nodes, rate_limiter}


def check(law):
    found = law.cluster.capacity(**law.workload)
    assert found.throughput == pytest.approx(law.capacity, rel=TOLERANCE), found
    assert law.bounds.get(found.bottleneck) == pytest.approx(law.capacity, rel=TOLERANCE), found
    return found


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(scaled(1, 2)))
@pytest.mark.parametrize("scenario", [case if case in DEFAULT_TIER else slow(case) for case in SCENARIOS])
def test_the_largest_demand_gives_the_capacity_and_the_bottleneck(scenario, seed):
    check(scenario(Draw(f"{scenario.__name__} {seed}")))


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "expected"), [(5, 4_000), (3, 6_667)])
def test_raft_in_a_datacenter_has_the_capacity_of_its_leader(nodes, expected):
    found = dl.Raft(nodes, hardware="datacenter").capacity(reads=0)
    assert found.throughput == pytest.approx(expected, rel=0.01)


@pytest.mark.thorough
def test_no_load_exceeds_the_law_while_clients_gather_at_a_slow_server():
    law = pool(Draw("pool 1"))
    assert check(law).columns["throughput"].max() < (1 + TOLERANCE) * law.capacity


@pytest.mark.slow
def test_the_interval_covers_the_law_if_the_bottleneck_is_not_quite_saturated():
    law = raft(Draw("raft 204"))
    found = check(law)
    assert found.utilization[found.bottleneck] < 0.995 and found.interval[0] < law.capacity < found.interval[1]


@pytest.mark.slow
def test_a_peak_between_two_doublings_is_found():
    assert 256 < check(raft_with_batches(Draw("raft_with_batches 903"))).clients < 512


def test_workers_that_finish_in_waves_do_not_exceed_their_limit():
    found = dl.LoadBalancer(8, workers=100, work="10ms", seed=1).capacity()
    assert 76_000 < found.throughput <= 80_000
    assert found.interval[1] <= 80_000
    assert not found.caveats
