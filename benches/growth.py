"""Check that cost grows with the work: run every system at a size, and at ten times that size.

    python benches/growth.py                            # everything
    python benches/growth.py Raft Pbft -d keys clients  # some systems and dimensions

Each row gives the CPU time per event at both sizes, construction included, and by what factor the time per event and
the time per message have grown. A factor near 1 is linear growth; near 10, quadratic. The exit status is 1 if a row is
flagged. Growth that is inherent in a protocol is shown as expected, with its reason, and is not flagged.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from types import SimpleNamespace
from typing import Any, NamedTuple

import distlab as dl
from distlab.experiments.swarms.promises import every_system

FACTOR = 10
"""The large size, as a multiple of the small one."""

FLAG_FACTOR = 3.0
"""Growth of the time per event or per message from which a row is flagged. Cache misses alone can reach 2."""

FAULT_EVERY = 0.5
"""Simulated seconds from one fault to the next."""

STALL_TIMEOUT = 3_600.0
"""Simulated seconds after which a workload counts as stalled."""


@dataclass(frozen=True)
class Size:
    """The size of one run. With ``faults``, the run lasts as long as these take, whatever ``operations`` says."""

    operations: int = 2_000
    keys: int = 100
    clients: int = 4
    nodes: int = 4
    faults: int = 0


DIMENSIONS: Mapping[str, tuple[tuple[str, ...], Size]] = {
    "operations": (("operations",), Size(operations=1_000)),
    "keys": (("keys", "operations"), Size(keys=1_000, operations=2_000)),
    "clients": (("clients", "keys", "operations"), Size(clients=200, keys=10_000, operations=600)),
    "contention": (("clients", "operations"), Size(clients=30, keys=2, operations=90)),
    "nodes": (("nodes",), Size(nodes=5, operations=200)),
    "faults": (("faults",), Size(faults=20)),
}
"""For each dimension, the fields of `Size` that grow, and the small size. Contention is many clients on two keys.

Operations grow with keys and clients, so that all of these are used. Keys grow with clients, so that
conflicts stay rare.
"""

Run = Callable[[Size, dict[str, Any]], dl.Cluster]
"""A function that creates a cluster of a given size with the given options, runs it, and returns it."""


@dataclass(frozen=True)
class Entry:
    """The function that runs a system, its dimensions, and the fields of the small sizes that differ from `DIMENSIONS`.

    ``expected`` gives the reason for each dimension in which the cost of an event must grow.
    """

    run: Run
    dimensions: tuple[str, ...] = tuple(DIMENSIONS)
    sizes: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    expected: Mapping[str, str] = field(default_factory=dict)


# -- running a system ---------------------------------------------------------------------------------


def under_faults(cluster: dl.Cluster, size: Size) -> dl.Cluster:
    """Inject ``size.faults`` crashes, or pauses if the system does not tolerate crashes."""
    kind = "crash" if "crash" in cluster.tolerance.hazards else "pause"
    end = cluster.now + FAULT_EVERY * size.faults
    cluster.nemesis(dl.Hazard(kind, every=FAULT_EVERY, lasts=FAULT_EVERY / 5), until=end, most_down=1)
    return cluster.run(until=end)


def loaded(cluster: Any, size: Size, *args: Any, **options: Any) -> dl.Cluster:
    """Run a closed loop until all operations are invoked, or an open loop under faults."""
    if size.faults:
        cluster.workload(*args, rate=100, **options)
        return under_faults(cluster, size)
    load = cluster.workload(*args, limit=size.operations, **options)
    while len(load) < size.operations:
        if cluster.now > STALL_TIMEOUT:
            raise RuntimeError(f"stalled after {len(load)} of {size.operations} operations")
        cluster.run_for(max(0.01, cluster.now / 4))
    return cluster.run_for(cluster.now / 4)


def timed(cluster: dl.Cluster, size: Size, period: float) -> dl.Cluster:
    """Run a system without clients: an operation is one period of its timers, in seconds."""
    return under_faults(cluster, size) if size.faults else cluster.run_for(size.operations * period)


def store(system: Callable[..., dl.Cluster], **fixed: Any) -> Run:
    """Return the run function of a system whose clients read and write keys."""
    return lambda size, options: loaded(system(size.nodes, **fixed, **options), size, size.clients, keys=size.keys)


def periodic(system: Callable[..., dl.Cluster], period: float, **fixed: Any) -> Run:
    """Return the run function of a system that is driven by timers."""
    return lambda size, options: timed(system(size.nodes, **fixed, **options), size, period)


def dsm(size: Size, options: dict[str, Any]) -> dl.Cluster:
    """Read and write variables, eight to a page."""
    variables = {f"x{it}": (f"P{it // 8}", it % 8) for it in range(size.keys)}
    return loaded(dl.Dsm(size.nodes, variables=variables, protocol="ivy", **options), size)


def gfs(size: Size, options: dict[str, Any]) -> dl.Cluster:
    """Append to files and read them; a key is a file."""
    paths = [f"/f{it}" for it in range(min(size.keys, size.operations // 2))]
    commands = [it for path in paths for it in (("append", path, "record"), ("read", path, 0, 6))]
    cluster = dl.Gfs(size.nodes, **options).install(dict.fromkeys(paths, b"record"))
    return loaded(cluster, size, size.clients, commands=commands)


def hosts(size: Size, options: dict[str, Any]) -> dl.Cluster:
    """Send each request to the next of some echo servers, on a new connection."""
    names = [f"n{it}" for it in range(size.nodes)]
    servers = itertools.cycle(names)

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            writer.write(await reader.readline())

    async def request(key: str, value: object = None) -> None:
        reader, writer = await asyncio.open_connection(next(servers), 7)
        with closing(writer):
            writer.write(f"{key}\n".encode())
            await reader.readline()

    programs = dict.fromkeys(names, lambda: asyncio.start_server(echo, "0.0.0.0", 7, backlog=4096))
    cluster = dl.Hosts(programs, client=lambda: SimpleNamespace(read=request, write=request), **options)
    cluster.tolerance = dl.Tolerance(("crash",))
    return loaded(cluster, size, size.clients)


def map_reduce(size: Size, options: dict[str, Any]) -> dl.Cluster:
    """Run one job without data; an operation is a map task."""
    cluster = dl.MapReduce(size.nodes, checkpoint="5s", **options)
    job = cluster.submit(dl.Job.modelled(5 * size.faults or size.operations, 4, "1MiB"))
    under_faults(cluster, size) if size.faults else cluster.run_until(job, STALL_TIMEOUT)
    return cluster


def ntp(size: Size, options: dict[str, Any]) -> dl.Cluster:
    """Synchronize clients with two servers."""
    return timed(dl.Ntp((1, 2, size.nodes), poll="1s", burst="1s", **options), size, 1.0)


def rpc(size: Size, options: dict[str, Any]) -> dl.Cluster:
    """Add to a counter."""
    return loaded(dl.Rpc("counter", size.clients, **options), size, "Counter.Add", 1)


def tcp(size: Size, options: dict[str, Any]) -> dl.Cluster:
    """Send requests and responses in turn; an operation is one of each."""
    count = 5 * size.faults or size.operations
    a = [("connect",), *[("send", 100), ("recv", 100)] * count, ("close",)]
    b = [("listen",), *[("recv", 100), ("send", 100)] * count, ("eof",), ("close",)]
    cluster = dl.Tcp(a, b, **options)
    return under_faults(cluster, size) if size.faults else cluster.run()


class Replica(dl.Node):
    """Appends an entry each millisecond and does nothing else, so that the checker's cost dominates."""

    def __init__(self, has_mutable_entries: bool) -> None:
        self.has_mutable_entries = has_mutable_entries
        self.log: list[Any] = []
        self.accepted: dict[int, Any] = {}
        self.chosen: dict[int, int] = {}

    def on_start(self, cx: dl.Context) -> None:
        """Start the timer."""
        self.role = "leader" if cx.id == "n0" else "follower"
        cx.arm("append", "1ms")

    def on_timer(self, cx: dl.Context, timer: Any) -> None:
        """Append, accept and choose the next entry."""
        slot = len(self.log)
        self.log.append({"term": 1, "command": slot} if self.has_mutable_entries else (1, slot))
        self.accepted[slot], self.chosen[slot] = [1, slot] if self.has_mutable_entries else (1, slot), slot
        cx.arm("append", "1ms")

    def status(self) -> dict[str, Any]:
        """Report the state for both checkers."""
        return {**vars(self), "term": 1, "voted_for": "n0", "commit_index": len(self.log)}


def checked(safety: Any, *, has_mutable_entries: bool = False) -> Entry:
    """Return the entry of a checker of consensus; an operation is an entry in each of three nodes."""

    def run(size: Size, options: dict[str, Any]) -> dl.Cluster:
        options = {**options, "check_invariants": options["check_invariants"] and safety}
        return dl.Cluster.of([Replica(has_mutable_entries)] * 3, **options).run_for(size.operations / 1_000)

    return Entry(run, ("operations",))


def overloaded(priorities: int = 1, **fixed: Any) -> Entry:
    """Return the entry of a pool that gets ten times the requests that it can serve, so that most are its backlog."""

    def run(size: Size, options: dict[str, Any]) -> dl.Cluster:
        pool = dl.LoadBalancer(2, work=dl.Exponential("1ms"), **fixed, **options)
        for priority in range(priorities):
            pool.workload(rate=20_000 / priorities, limit=size.operations // priorities, priority=priority or None)
        return pool.run()

    return Entry(run, ("operations",), {"operations": {"operations": 10_000}})


def late_clients(size: Size, options: dict[str, Any]) -> dl.Cluster:
    """Start clients of a pool that has a long history."""
    pool = loaded(dl.LoadBalancer(size.nodes, work="1ms", **options), size, 4)
    pool.workload(size.clients, limit=size.clients)
    return pool.run()


HEDGED = {"retry": dl.Retry(hedge="5ms", tries=2), "timeout": "1000s", "cancel_hedges": True}
TIMERS = ("operations", "nodes", "faults")
LOAD = ("clients", "contention")
MANY_NODES = {"nodes": {"nodes": 30, "operations": 20}}

SYSTEMS: Mapping[str, Entry] = {
    "ActiveReplication": Entry(store(dl.ActiveReplication)),
    "Bank": Entry(periodic(dl.Bank, 0.01, every="10ms"), TIMERS, {"nodes": {"nodes": 100, "operations": 20}}),
    "Berkeley": Entry(periodic(dl.Berkeley, 2.0, poll="2s"), TIMERS, MANY_NODES),
    "Broadcast": Entry(
        lambda size, options: loaded(dl.Broadcast(size.nodes, order="causal", **options), size),
        TIMERS,
        {"nodes": {"nodes": 4, "operations": 40}},
    ),
    "Chain": Entry(store(dl.Chain)),
    "Crdt": Entry(lambda size, options: loaded(dl.Crdt(nodes=size.nodes, **options), size), TIMERS),
    "Cristian": Entry(periodic(dl.Cristian, 1.0, poll="1s"), TIMERS, MANY_NODES),
    "Dsm": Entry(dsm, ("operations", "keys", "nodes", "faults")),
    "Dynamo": Entry(
        store(dl.Dynamo),
        sizes={"nodes": {"nodes": 50, "operations": 2_000}},
        expected={"contention": "a read costs the siblings times the clients of its key"},
    ),
    "Generals": Entry(lambda size, options: dl.Generals(size.nodes, **options).run(), ("nodes",), MANY_NODES),
    "Gfs": Entry(gfs, sizes={"keys": {"keys": 200, "operations": 400}, "nodes": {"nodes": 30}}),
    "Heartbeats": Entry(
        periodic(dl.Heartbeats, 0.1, heartbeat="100ms"), TIMERS, {"nodes": {"nodes": 10, "operations": 20}}
    ),
    "Hosts": Entry(
        hosts,
        ("operations", "clients", "nodes", "faults"),
        {"operations": {"operations": 300}, "clients": {"clients": 50, "operations": 200}, "faults": {"faults": 10}},
    ),
    "LoadBalancer": Entry(
        store(dl.LoadBalancer, policy="two-choices", cache=100, hit_work=0),
        sizes={"nodes": {"nodes": 100, "operations": 2_000}},
    ),
    "LoadBalancer:backlog": overloaded(),
    "LoadBalancer:late": Entry(late_clients, ("clients",), {"clients": {"clients": 300, "operations": 10_000}}),
    "LoadBalancer:priority": overloaded(3),
    "LoadBalancer:queue": overloaded(3, policy="queue"),
    "LoadBalancer:lifo": overloaded(3, discipline="lifo"),
    "LoadBalancer:hedges": overloaded(**HEDGED),
    "LoadBalancer:sharing": overloaded(discipline="processor-sharing", **HEDGED),
    "MapReduce": Entry(map_reduce, TIMERS, {"operations": {"operations": 200}, "nodes": {"nodes": 20}}),
    "MutualExclusion": Entry(lambda size, options: loaded(dl.MutualExclusion(size.nodes, **options), size), TIMERS),
    "Ntp": Entry(ntp, TIMERS, MANY_NODES),
    "Paxos": Entry(store(dl.Paxos)),
    "PaxosSafety": checked(dl.PaxosSafety()),
    "PaxosSafety:mutable": checked(dl.PaxosSafety(), has_mutable_entries=True),
    "Pbft": Entry(store(dl.Pbft), sizes={"nodes": {"nodes": 4, "operations": 40}}),
    "PrimaryBackup": Entry(store(dl.PrimaryBackup)),
    "Raft": Entry(store(dl.Raft)),
    "RaftSafety": checked(dl.RaftSafety()),
    "RaftSafety:mutable": checked(dl.RaftSafety(), has_mutable_entries=True),
    "Rpc": Entry(rpc, ("operations", "clients", "faults")),
    "Spanner": Entry(
        store(dl.Spanner),
        sizes={"operations": {"operations": 400}},
        expected={"faults": "a restart applies the whole log, which is never compacted"},
    ),
    "Swim": Entry(periodic(dl.Swim, 1.0), TIMERS, MANY_NODES),
    "Synod": Entry(lambda size, options: loaded(dl.Synod(size.nodes, size.nodes, **options), size), TIMERS),
    "Tcp": Entry(tcp, ("operations", "faults")),
    "ThreePhaseCommit": Entry(store(dl.ThreePhaseCommit)),
    "Transactions": Entry(store(dl.Transactions)),
    "Transactions:2pl": Entry(store(dl.Transactions, control="2pl")),
    "Transactions:timestamp": Entry(store(dl.Transactions, control="timestamp"), LOAD),
    "Transactions:wound": Entry(store(dl.Transactions, control="2pl", deadlock="wound_wait"), LOAD),
    "TrueTime": Entry(lambda size, options: loaded(dl.TrueTime(size.nodes, **options).run_for("2s"), size), TIMERS),
    "TwoPhaseCommit": Entry(store(dl.TwoPhaseCommit)),
}
"""The entries, by class name. A suffix after a colon names a variant with other options."""


# -- measuring ----------------------------------------------------------------------------------------


class Cost(NamedTuple):
    """The CPU time of a run in seconds, and its numbers of events and messages."""

    seconds: float
    events: int
    messages: int


@contextmanager
def cpu_limit(seconds: float) -> Iterator[None]:
    """Raise `TimeoutError` in the block when it has used this much CPU time."""
    end = time.process_time() + seconds

    def check(*_: object) -> None:
        if time.process_time() > end:
            raise TimeoutError(f"a run takes more than {seconds:g} s")

    # A timer of CPU time would reduce the resolution of `process_time` to a scheduler tick.
    signal.signal(signal.SIGALRM, check)
    signal.setitimer(signal.ITIMER_REAL, 0.5, 0.5)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def measure(run: Run, size: Size, invariants: bool, repeats: int, limit: float) -> Cost:
    """Return the median cost of equal runs. Runs are not repeated once they have taken a second together."""
    times: list[float] = []
    while len(times) < repeats and sum(times) < 1:
        with cpu_limit(limit):
            began = time.process_time()
            cluster = run(size, {"seed": 1, "check_invariants": invariants})
            times.append(time.process_time() - began)
        metrics = cluster.metrics
        del cluster  # the next run is not charged for freeing it
    return Cost(statistics.median(times), max(metrics["events"], 1), max(metrics["sent"], 1))


def compare(entry: Entry, dimension: str, invariants: bool, repeats: int, limit: float) -> tuple[str, bool]:
    """Measure both sizes. Return the figures as text, and whether they are flagged."""
    grows, size = DIMENSIONS[dimension]
    size = replace(size, **entry.sizes.get(dimension, {}))
    larger = replace(size, **{it: FACTOR * getattr(size, it) for it in grows})
    count = getattr(size, grows[0])
    sizes = f"{count:>6} {FACTOR * count:>6}"
    try:
        small = measure(entry.run, size, invariants, repeats, limit)
        large = measure(entry.run, larger, invariants, repeats, limit)
    except (TimeoutError, RuntimeError, dl.DistlabError) as error:
        return f"{sizes}  FAILED: {str(error).splitlines()[0]}", True
    before, after = (1e6 * it.seconds / it.events for it in (small, large))
    per_message = (large.seconds / large.messages) / (small.seconds / small.messages)
    sends_messages = 10 * large.messages >= large.events  # the operations of TrueTime send no messages
    has_grown = after / before >= FLAG_FACTOR or (sends_messages and per_message >= FLAG_FACTOR)
    figures = f"{sizes} {before:>9.2f} {after:>9.2f} {after / before:>9.1f} {per_message:>11.1f}"
    if has_grown and dimension in entry.expected:
        return f"{figures}  expected: {entry.expected[dimension]}", False
    return figures + ("  GROWS" if has_grown else ""), has_grown


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("systems", nargs="*", metavar="SYSTEM", help="names of systems; all by default")
    parser.add_argument("-d", "--dimensions", nargs="+", choices=list(DIMENSIONS), default=list(DIMENSIONS))
    parser.add_argument("-i", "--invariants", nargs="+", choices=["off", "on"], default=["off", "on"])
    parser.add_argument("-r", "--repeats", type=int, default=3, help="runs of which the median is taken (3)")
    parser.add_argument("-l", "--limit", type=float, default=10, help="CPU seconds after which a run is stopped (10)")
    given = parser.parse_args()
    if unknown := [it for it in given.systems if it not in SYSTEMS]:
        parser.error(f"unknown system {unknown[0]!r}: choose from {', '.join(SYSTEMS)}")
    if given.repeats < 1 or not given.limit > 0:
        parser.error("--repeats and --limit must be above 0")
    return given


def main() -> int:
    """Print a row for each system, dimension and setting of invariants. Return the exit status."""
    given = arguments()
    if missing := [it.__name__ for it in every_system() if it.__name__ not in SYSTEMS]:
        sys.exit(f"no entry in SYSTEMS for {', '.join(missing)}")
    print(f"{'':<44} {'size':>13} {'us per event':>19} {'growth of the time':>21}")
    print(f"{'system':<22} {'dimension':<10} invariants  small  large     small     large per event per message")
    flagged = 0
    for name, entry in SYSTEMS.items():
        if given.systems and not {name, name.partition(":")[0]} & {*given.systems}:
            continue
        for dimension in (it for it in entry.dimensions if it in given.dimensions):
            for invariants in given.invariants:
                figures, flag = compare(entry, dimension, invariants == "on", given.repeats, given.limit)
                print(f"{name:<22} {dimension:<10} {invariants:<10} {figures}", flush=True)
                flagged += flag
    print(f"{flagged} flagged")
    return 1 if flagged else 0


if __name__ == "__main__":
    sys.exit(main())
