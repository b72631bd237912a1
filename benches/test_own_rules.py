"""Time of users' rules beside the built-in ones, and of the other options for research, at two scales.

The work at scale 10 is ten times that at scale 1, so the rates should be about equal. ``test_engine.py`` times
``cx.append``.
"""

import zlib
from collections import OrderedDict

import matplotlib.pyplot as plt
import numpy as np
import pytest

import distlab as dl
from distlab import hashing, memory
from distlab.memory import paging

pytestmark = [
    pytest.mark.parametrize("scale", [1, 10]),
    pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning"),  # some runs are overloaded on purpose
]


# -- replacement policies -----------------------------------------------------------------------------


class Lru:
    def __init__(self):
        self.order = OrderedDict()

    def loaded(self, page):
        self.order[page] = None

    def used(self, page):
        self.order.move_to_end(page)

    def victim(self, frames):
        return self.order.popitem(last=False)[0]


class Oldest:
    """FIFO without state, which reads the frames."""

    def victim(self, frames):
        return next(iter(frames))


REPLAYS = {
    "simulate": lambda pages, frames, policy: paging.simulate(pages, frames, policy),
    "compare": lambda pages, frames, policy: paging.compare(pages, [frames // 2, frames], [policy]),
    "MMU": lambda pages, frames, policy: memory.Mmu(frames=frames, policy=policy).replay(pages << np.uint64(12)),
    "TLB": lambda pages, frames, policy: memory.Mmu(tlb=memory.Tlb(frames, policy=policy)).replay(
        pages << np.uint64(12)
    ),
}


@pytest.mark.parametrize("policy", ["lru", Lru, "fifo", Oldest])
@pytest.mark.parametrize("replay", REPLAYS)
def test_replacement(measured, replay, policy, scale):
    """The frames grow with the references."""
    pages = memory.generators.zipf(20_000 * scale, pages=7_000 * scale, seed=5)
    measured(len(pages), lambda: pages, lambda pages: REPLAYS[replay](pages, 300 * scale, policy))


# -- placements ---------------------------------------------------------------------------------------


class ByChecksum(hashing.Placement):
    def __init__(self, nodes):
        self.nodes = list(nodes)

    def lookup(self, key):
        return self.nodes[zlib.crc32(str(key).encode()) % len(self.nodes)]


class Draining(hashing.HashRing):
    def lookup(self, key):
        return next(node for node in self.preference_list(key, 2) if node != "s0")


def servers(count):
    return [f"s{number}" for number in range(count)]


def placed_pool(placement, names, requests):
    pool = dl.LoadBalancer(len(names), policy="hash", placement=placement(names), work="0.1ms", trace="off")
    pool.workload(rate=3_000, keys=requests, limit=requests)
    return pool.run()


PLACINGS = {
    "load": lambda placement, names, keys: placement(names).load(range(keys)),
    "moved": lambda placement, names, keys: placement(names).moved(placement(names[:-1]), range(keys)),
    "compare": lambda placement, names, keys: hashing.compare(len(names), keys, [placement]),
    "pool": placed_pool,
}


@pytest.mark.parametrize("placement", [hashing.HashRing, ByChecksum, Draining])
@pytest.mark.parametrize("use", PLACINGS)
def test_placement(measured, use, placement, scale):
    """The servers grow with the keys."""
    keys = 1_500 * scale
    measured(keys, lambda: servers(30 * scale), lambda names: PLACINGS[use](placement, names, keys))


# -- balancing ----------------------------------------------------------------------------------------


class Fastest:
    """Remembers each server's latest latency."""

    def __init__(self):
        self.latencies = {}

    def __call__(self, request, servers):
        return min(servers, key=lambda name: self.latencies.get(name, 0))

    def on_response(self, response):
        self.latencies[response.server] = response.latency


class Paced:
    """Passes half of the offered rate, so that the backlog grows with the run."""

    def __init__(self):
        self.free_at = 0.0

    def __call__(self, request, servers):
        if request.time < self.free_at:
            return request.wait(self.free_at - request.time)
        self.free_at = request.time + 0.001
        return next(iter(servers))


BALANCING = {
    "two choices": {"policy": "two-choices"},
    "feedback": {"policy": Fastest(), "choices": 2},
    "waits": {"policy": Paced(), "choices": 2},
    "fixed hedges": {"retry": dl.Retry(hedge="3ms")},
    "hedges at p95": {"retry": dl.Retry(hedge="p95")},
    "tied requests": {"retry": dl.Retry(hedge="1ms"), "cancel_hedges": "start"},
}


@pytest.mark.parametrize("name", BALANCING)
def test_balancing(measured, name, scale):
    """The servers grow with the requests."""

    def setup():
        pool = dl.LoadBalancer(20 * scale, work=dl.Exponential("1ms"), trace="off", seed=5, **BALANCING[name])
        pool.workload(rate=2_000, limit=1_500 * scale)
        return pool

    measured(1_500 * scale, setup)


# -- clients of users' nodes --------------------------------------------------------------------------


class Echo(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op)


@pytest.mark.parametrize("through", ["direct calls", "clients"])
@pytest.mark.parametrize("grows", ["requests", "clients", "servers"])
def test_clients(measured, grows, through, scale):
    def run(cluster):
        clients = 50 * scale if grows == "clients" else 50
        cluster.workload(clients if through == "clients" else cluster.nodes, rate=5_000, limit=2_000 * scale)
        cluster.run()

    count = 30 * scale if grows == "servers" else 3
    measured(2_000 * scale, lambda: dl.Cluster.of([Echo()] * count, trace="off", seed=5), run)


# -- consensus ----------------------------------------------------------------------------------------

CONSENSUS = {
    "majority": {},
    "sizes": {"quorums": (6, 2)},
    "weights": {"quorums": {"n0": 3, "n1": 2}},
    "sets": {"quorums": dl.QuorumSystem([{"n0", "n1"}, {"n0", "n2"}], [{"n0"}, {"n1", "n2"}])},
    "timeouts by server": {"election_timeout": {"n0": "100ms", "*": ("300ms", "600ms")}, "election_backoff": 2},
    "leader waits for disk": {"leader_waits_for_disk": True},
}


@pytest.mark.parametrize("name", CONSENSUS)
@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos])
def test_consensus(measured, system, name, scale):
    def setup():
        cluster = system(7, trace="off", seed=5, **CONSENSUS[name]).run_for("2s")
        cluster.workload(rate=1_000, limit=700 * scale)
        return cluster

    measured(700 * scale, setup, lambda cluster: cluster.run_for(0.7 * scale))


@pytest.mark.parametrize("moves", [False, True], ids=["stays", "moves"])
def test_resharding(measured, moves, scale):
    """Write keys, and write them again while half of them move to a new group."""
    keys = 1_000 * scale

    def setup():
        web = dl.LoadBalancer(2, work="0.1ms", workers=50, backend=["g0"])
        site = dl.System({"web": web, "g0": dl.Raft(3), "g1": dl.Raft(3)}, trace="off", seed=5)
        site.workload(rate=1_000, start="1s", keys=keys, reads=0, limit=2 * keys)
        if moves:
            site["web"].at(1 + scale).reshard(["g0", "g1"])
        return site

    measured(2 * keys, setup, lambda site: site.run(until=2 + 2 * scale))


# -- statistics ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("what", ["all", "client", "kind"])
def test_latencies_by(measured, what, scale):
    """The clients grow with the requests."""
    chain = dl.Chain(3, trace="off", seed=5)
    load = chain.workload(30 * scale, rate=2_000, limit=6_000 * scale)
    chain.run(until=3 * scale + 1)

    def read(load):
        return [latency.mean() for latency in ([load.latency] if what == "all" else load.by(what).values())]

    measured(len(load), lambda: load, read)


def drawn(size, seed):
    return size + zlib.crc32(str(seed).encode()) / 2**32


SWEEP_READERS = {
    "mean": lambda found: str(found.summary()),
    "p99": lambda found: str(found.summary(statistic="p99")),
    "cdf": lambda found: plt.close(found.plot(kind="cdf").figure),
}


@pytest.mark.parametrize("reader", SWEEP_READERS)
def test_sweep_statistics(measured, reader, scale):
    found = dl.sweep(drawn, {"size": [1, 2, 3]}, 1_000 * scale)
    measured(3_000 * scale, lambda: found, SWEEP_READERS[reader])
