"""Scenarios for the calls whose docstring's example is missing, slow, or too simple to bring out their options."""

import inspect
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import cache, partial
from operator import attrgetter

import numpy as np

import distlab as dl
from distlab import hashing, memory
from support.options.verdicts import Subject
from support.public_calls import Call, example

UNPAIRED = ("unavailability_times",)
"""The calls whose pairs take too long, besides all plots."""

SMALLER = {
    "Quorum.simulate": {"trials": 200},
    "check_merge": {"runs": 3},
}
"""The arguments that replace those of an example, to make it cheap."""


def on(make, method, /, *arguments, **usual):
    """Return a scenario that calls a method of a new object. A cluster then runs for another second."""

    def scenario(**options):
        receiver = make()
        result = getattr(receiver, method)(*arguments, **usual | options)
        return [result, receiver.run_for(1)] if isinstance(receiver, dl.Cluster) else result

    return scenario


def given(function, make, /, *arguments, **usual):
    """Return a scenario that passes a new object to a function."""
    return lambda **options: function(make(), *arguments, **usual | options)


def passed(kind, scenario, name, /, *arguments, **usual):
    """Return a scenario that makes a setting, and passes it to another scenario as the option ``name``."""
    return lambda **options: scenario(**{name: kind(*arguments, **usual | options)})


def busy(kind, /, **options):
    cluster = kind(3, seed=1, **options)
    cluster.workload(rate=30, clients=2, until=1.5)
    return cluster.run(until=0.5)


def requested(**options):
    pool = dl.LoadBalancer(2, seed=1)
    pool.workload(**{"rate": 100, "until": 1} | options)
    return pool.run(until=1)


@cache
def finished():
    return busy(dl.Raft, trace="full").crash("n0", duration=0.2).run(until=1)


def load():
    return dl.Load(finished(), 0)


@cache
def ballot():
    synod = dl.Synod(2, 1, trace="full", seed=1)
    synod.propose("p0", 1)
    return synod.run(until=0.5)


def of_clusters():
    raft, pool = partial(busy, dl.Raft), partial(busy, dl.LoadBalancer)
    return {
        "Cluster.fork": [lambda **options: raft().fork(**options).run_for(1)],
        "FaultVerbs.restore_link": [on(lambda: raft().isolate("n0", "n1", "n2"), "restore_link", "n0", "n1")],
        "Schedule.service": [on(raft, "service", "3ms")],
        "Membership.enter_joint": [lambda **options: repr(dl.Membership(["a"]).enter_joint({"b": "voter"}, **options))],
        "Raft.read": [on(raft, "read", "n0")],
        "MutualExclusion.enter": [on(partial(busy, dl.MutualExclusion), "enter", "n0")],
        "PoolSchedule.add_server": [on(pool, "add_server")],
        "PoolSchedule.fail_fast": [on(pool, "fail_fast", "s0")],
        "AtomicCommit.blocking_windows": [partial(dl.TwoPhaseCommit.blocking_windows, ["1s"])],
        "Rpc.run": [lambda **options: dl.Rpc(seed=1).run(**options)],
        "Tcp.run": [lambda **options: dl.Tcp(seed=1).run(**options)],
        "Load.summary": [on(load, "summary")],
        "Load.within": [on(load, "within", "50ms")],
        "Trace.rows": [on(lambda: ballot().trace, "rows")],
        "Phi.phi": [on(partial(dl.Phi, heartbeat="1s"), "phi", "1.2s")],
        "Phi.timeout": [on(partial(dl.Phi, heartbeat="1s"), "timeout")],
        **{name: [passed(getattr(dl, name), requested, "keys", 20)] for name in ("Zipf", "Hotspot", "Latest")},
        **{name: [passed(getattr(dl, name), requested, "rate", {0: 50, 0.2: 200})] for name in ("Curve", "Steps")},
        "Ramp": [passed(dl.Ramp, requested, "rate", 50, 200, 0.5)],
    }


def experiment(seed, size=1, kind="a"):
    return {"time": size + seed / 10 + len(kind), "cost": size * seed}


def swept(**options):
    with ThreadPoolExecutor(1) as executor:
        usual = {"grid": {"size": [1, 2], "kind": ["a", "bb"]}, "seeds": 3, "progress": False}
        return dl.sweep(experiment, executor=executor, **usual | options)


def of_experiments():
    chains = {"nodes": 5, "volumes": 10, "until": "20s", "every": "2s", "losses": [("3s", 0)], "updates": [0.0, 0.5]}
    return {
        "sweep": [swept],
        "Sweep.summary": [lambda **options: str(swept().summary(**{"result": "time"} | options))],
        "chain_throughput": [partial(dl.chain_throughput, **chains, detect="1s", reboot="5s", copy="4s")],
        "compare_policies": [partial(dl.compare_policies, requests=200, utilization=[0.7], policies=["random"])],
        "contention": [partial(dl.contention, controls={"occ": {}}, skews=[0.9], duration="150ms", clients=3, keys=20)],
        "election_times": [partial(dl.election_times, count=5, deadline="3s")],
        "unavailability_times": [partial(dl.unavailability_times, nodes=6, count=3, deadline="30d", copy="20h")],
        "Quorum.fresh": [on(partial(dl.Quorum, 3, r=1, w=1), "fresh")],
    }


def validated(**options):
    found = dl.validate({"T1": "Rx0 Ry0 Wz1", "T2": "Rz0 Wx1", "T3": "Rz0 Wy1"}, **options)
    return [found, found.servers]


def of_checkers():
    histories = [lambda: finished().history, lambda: example(Call("", "check"))[1][0]]
    log = {"time": [1, 1, 2, 4], "other": [2, 3, 5, 9], "verb": ["get", "put", "get", "get"], "rc": [200, 503] * 2}
    overlapping = dl.RequestTrace(range(60), keys=["k"] * 60, clients=list("ab" * 30), costs=[1.5, 1.6] * 30)
    return {
        "check": [given(dl.check, make) for make in histories],
        "validate": [validated],
        "History.parse": [partial(dl.History.parse, "P1: W(x,1) R(x,1)\nP2:          R(x,1)")],
        "check_broadcast": [
            lambda **options: repr(dl.check_broadcast(busy(dl.Broadcast).isolate("n0").run(until=2), **options))
        ],
        "RequestTrace": [
            partial(dl.RequestTrace, log["time"], **more) for more in ({}, {"kinds": log["verb"], "costs": [1] * 4})
        ],
        "RequestTrace.from_columns": [
            partial(dl.RequestTrace.from_columns, log, **more)
            for more in ({}, {"kind": "verb", "cost": "other", "cost_unit": "1ms", "status": "rc"})
        ]
        + [lambda **options: dl.RequestTrace.from_columns({"time": ["1,250", "2,500"]}, **{"decimal": "."} | options)],
        "RequestTrace.own_work": [partial(overlapping.own_work, **more) for more in ({}, {"cores": 1})],
        "clocks.Lamport.receive": [lambda **options: dl.clocks.Lamport().receive(dl.clocks.Lamport(5), **options)],
        "spanner.commit_stamp": [partial(dl.spanner.commit_stamp, (0, 1))],
    }


def words(_, line):
    for position, word in enumerate(line.split()):
        yield word, -position


def submitted(job):
    cluster = dl.MapReduce(3, seed=1, chunk_size="1KiB", disk_speed="1MB/s", slow_disks=1, slow_speed="200B/s")
    operation = cluster.install({"/in": "to be or not to bé\n" * 80}).submit(job, "/in", "/out")
    return [cluster.run(until=40), operation.output]


def failed_attempts(**options):
    """Return the number of calls of a map function that always fails."""
    calls = []

    def fail(*record):
        calls.append(record)
        raise ValueError("a bad record")

    with suppress(ValueError, dl.DistlabError), ThreadPoolExecutor(1) as executor:
        dl.Job(fail, **options).local({"a": "one", "b": "two"}, executor=executor)
    return len(calls)


RACY = """
func main() {
    var wg sync.WaitGroup
    total := 0
    for i := 0; i < 6; i++ {
        wg.Add(1)
        go func() { lab.Work(time.Millisecond); runtime.Gosched(); total += i; fmt.Println(total, i); wg.Done() }()
    }
    wg.Wait()
}"""


def of_programs():
    tasks = {"A": [("cpu", 1), ("cpu", 1)], "B": [("cpu", 2), ("io", 1)], "C": [("cpu", 3)]}

    def goroutines(**options):
        return dl.Goroutines(RACY, **options).run()

    return {
        "Job": [passed(dl.Job, submitted, "job", words, reduces=2), failed_attempts],
        "Threads": [partial(dl.Threads, tasks, cores=cores) for cores in (1, 2)],
        "Goroutines": [goroutines, partial(goroutines, processors=3, cores=2)],
        "Goroutines.run": [on(partial(dl.Goroutines, RACY), "run")],
        "Goroutines.fork": [lambda **options: dl.Goroutines(RACY, processors=3).fork(**options).run()],
    }


KEYS = [f"key{index}" for index in range(200)]


def owners(placement):
    lists = placement.preference_lists(KEYS, 2) if type(placement) is hashing.HashRing else None
    lists = placement.preference_list("a") if type(placement) is hashing.EqualPartitions else lists
    return [list(getattr(placement, "place_many", placement.lookup_many)(KEYS)), lists]


def placed(kind, /, **options):
    return owners(kind(**({} if "tokens" in options else {"nodes": ["a", "b", "c"]}) | options))


def ring(count=5):
    return hashing.HashRing([f"n{index}" for index in range(count)], vnodes=3, racks=list("aabbc")[:count])


def compared(**options):
    """Return the columns of a comparison of placements, without the measured times."""
    columns = hashing.compare(**{"nodes": 3, "keys": 200} | options).columns()
    return {name: column for name, column in columns.items() if "lookup" not in name}


def of_hashing():
    kinds = "HashRing BoundedLoadRing EqualPartitions Jump Maglev Modulo MultiProbe Rendezvous RandomTable "
    kinds += "HashRing.libketama HashRing.uhashring AlphabeticalRanges"
    partitions = partial(hashing.EqualPartitions, 4)
    return {
        **{f"hashing.{name}": [partial(placed, attrgetter(name)(hashing))] for name in kinds.split()},
        "hashing.HashRing.ketama": [partial(placed, hashing.HashRing.ketama, weighted=flag) for flag in (False, True)],
        "hashing.HashRing.of_layout": [lambda **options: owners(hashing.HashRing.of_layout("ABCB", **options))],
        "hashing.HashRing.ranges": [on(ring, "ranges")],
        "hashing.HashRing.load": [on(ring, "load", KEYS)],
        "hashing.HashRing.preference_list": [on(ring, "preference_list", key, 3) for key in KEYS[:5]],
        "hashing.HashRing.preference_lists": [on(ring, "preference_lists", KEYS, 3)],
        "hashing.EqualPartitions.load": [on(partitions, "load", KEYS)],
        "hashing.EqualPartitions.preference_list": [on(partitions, "preference_list", "a")],
        "hashing.MerkleTree": [partial(hashing.MerkleTree, pairs=KEYS[:4], values=[1, 2, 3, 4], leaves=4)],
        "hashing.movement_plan": [lambda **options: hashing.movement_plan(ring(), ring(3), **{"copies": 3} | options)],
        "hashing.compare": [compared],
        "hashing.sample_keys": [partial(hashing.sample_keys, n=20)],
    }


def pages():
    return np.random.default_rng(1).zipf(1.3, 400) % 90


def addresses():
    return pages() * 4096


def replayed(**options):
    mmu = memory.Mmu(**options)
    processes = np.arange(400) // 50 % options.get("processes", 1)
    return mmu.replay(addresses(), kinds=np.arange(400) % 3, processes=processes, on_fault="count")


def allocated(**options):
    """Return a memory after an allocation for which each strategy takes another hole."""
    space = memory.ContiguousMemory(100, **options)
    for owner, size in zip("abcdef", [15, 5, 10, 5, 40, 5], strict=True):
        space.allocate(owner, size)
    for owner in "ace":
        space.free(owner)
    return space.allocate("g", 9)


def of_memory():
    def full(**options):
        tlb = memory.TlbHierarchy(memory.Tlb(4), second=memory.Tlb(16))
        return replayed(**{"frames": 20, "processes": 2, "tlb": tlb, "S": dl.Exponential("1ms")} | options)

    jobs = dict.fromkeys(range(2), np.repeat(np.tile(addresses(), 4), 3))
    times = {"h": 0.9, "t": 1, "m": 100, "n": 4}
    page_table = partial(memory.PageTable, levels=2, word_bits=32, page_bits=12)
    return {
        "memory.Mmu": [replayed, full, partial(replayed, page_size="2MiB", demand="disk")],
        "memory.Mmu.replay": [lambda **options: memory.Mmu(processes=2).replay(addresses(), **options)],
        "memory.Mmu.schedule": [lambda **options: memory.Mmu(processes=2, frames=5).schedule(jobs, **options)],
        "memory.Tlb": [passed(memory.Tlb, replayed, "tlb", 8)],
        "memory.Tlb.reach": [on(partial(memory.Tlb, 8), "reach")],
        "memory.TlbHierarchy": [lambda **options: full(tlb=memory.TlbHierarchy(memory.Tlb(32), **options))],
        "memory.Swap": [passed(memory.Swap, full, "swap")],
        "memory.Nested": [passed(memory.Nested, replayed, "nested")],
        "memory.ContiguousMemory": [allocated],
        "memory.Geometry": [partial(memory.Geometry, levels=2, word_bits=32, page_bits=12)],
        "memory.PageTable": [page_table, lambda **options: page_table(**options).explain("111")],
        "memory.MemoryTrace.from_arrays": [given(memory.MemoryTrace.from_arrays, addresses, sizes=[16] * 400)],
        "memory.compare_geometries": [given(memory.compare_geometries, addresses, [4], [12])],
        "memory.compare_tlbs": [given(memory.compare_tlbs, addresses, [8], kinds=[0, 2] * 200)],
        "memory.emat": [lambda **options: float(memory.emat(**times | options))],
    }


def of_plots():
    data = {"latency_cdf": load, "latency_series": load, "throughput": load, "node_load": finished}
    data |= {
        "latency_steps": load,
        "spacetime": ballot,
        "sequence": ballot,
        "ring": ring,
        "fault_intervals": lambda: finished().fork().pause("n1").slow("n2", extra="1ms").run_for(1).trace,
    }
    data |= {
        "clock_error": lambda: dl.clock_errors(dl.Cristian(2, seed=1, offsets={"c0": "5ms"}), "100s", "10s"),
        "key_load": lambda: ring().load(KEYS),
        "policies": cache(partial(dl.compare_policies, ["random"], requests=100)),
        "election_figure": lambda: {"150-300": dl.election_times(count=5)},
        "state_graph": lambda: dl.explore(dl.specs.Pings(1, 1), graph=True).graph,
    }
    return {f"plot.{name}": [given(getattr(dl.plot, name), make)] for name, make in data.items()} | {
        "plot.sweep": [given(dl.plot.sweep, swept, x="size", y=y) for y in ("time", "kind")],
        "Sweep.plot": [on(swept, "plot", x="size", y=y) for y in ("time", "kind")],
        "plot.ring_change": [lambda **options: dl.plot.ring_change(ring(), ring(3), **options)],
        "Trace.plot": [on(lambda: ballot().trace, "plot")],
        "Phi.plot": [on(partial(dl.Phi, heartbeat="1s"), "plot")],
    }


def scenarios():
    """Return the scenarios of public calls by label."""
    areas = of_clusters, of_experiments, of_checkers, of_programs, of_hashing, of_memory, of_plots
    return {label: own for area in areas for label, own in area().items()}


def subjects():
    """Yield the labels and subjects of calls with fixed arguments, and of modules that ``public_calls`` leaves out."""
    # An option passes if it acts in any scenario, so these try some without the arguments that enable them.
    for label, scenario, only in [
        ("memory.Mmu(plain)", replayed, ["t2", "swap"]),
        ("RequestTrace(plain)", partial(dl.RequestTrace, [1, 2]), ["rename"]),
        ("plot.sweep(lines)", given(dl.plot.sweep, swept, x="size", y="time"), ["value"]),
        ("plot.sweep(heatmap)", given(dl.plot.sweep, swept, x="size", y="kind"), ["by"]),
        ("plot.latency_series(points)", given(dl.plot.latency_series, load, draw="points"), ["bins"]),
    ]:
        yield label, Subject(attrgetter(label.partition("(")[0])(dl), [scenario], has_pairs=False, only=only)
    for module in memory.paging, memory.generators:
        for name in module.__all__:
            if inspect.isfunction(function := getattr(module, name)):
                yield (
                    f"{module.__name__.removeprefix('distlab.')}.{name}",
                    Subject(function, [partial(sized, function)]),
                )


def sized(function, /, **options):
    """Call a function whose required arguments are references and counts."""
    known = {"refs": pages(), "count": 200, "pages": 50}
    required = [each.name for each in inspect.signature(function).parameters.values() if each.default is each.empty]
    return function(**{name: known.get(name, 5) for name in required}, **options)
