"""The subjects whose options act on a simulated run: systems, workloads, settings, faults and searches."""

import inspect
from functools import partial
from operator import attrgetter

import distlab as dl
from support.catalogue import ALONE, WITHOUT_WORKLOAD, pool
from support.options.outcomes import effects
from support.options.verdicts import Subject

CONDITIONS = ("light", "crash", "loss", "overload", "isolate", "pause")

PACE = {"Swim": 30, "Heartbeats": 10, "Gfs": 20, "MapReduce": 6, "Tcp": 3}
PACE |= dict.fromkeys(["Ntp", "Cristian", "Berkeley", "TrueTime"], 60)
"""The factor of all times in the scenarios of a system with slow timers."""

USUAL = {
    "LoadBalancer": {"servers": 3, "work": dl.Exponential("10ms"), "workers": 1},
    "Dsm": {"protocol": "treadmarks", "locks": ["L"]},
    "Swim": {"nodes": 6},
    "MapReduce": {"nodes": 4, "chunk_size": "1KiB"},
    "Ntp": {"offsets": {"s1n0": "20ms", "s1n1": "-0.3s"}},
    "Cristian": {"offsets": {"c0": "20ms", "c1": "-0.3s"}},
    "Berkeley": {"offsets": {"m0": "20ms", "m1": "-0.3s"}},
}
"""The arguments that give more options a chance to act than those of the catalogue."""


def built(name, options):
    """Return a system of the catalogue. Any of its arguments there can be replaced by a keyword."""
    make = ALONE[name]
    if isinstance(make, partial):
        make = partial(make.func, **inspect.signature(make.func).bind(*make.args, **make.keywords).arguments)
    return make(**{"seed": 1} | USUAL.get(name, {}) | options)


def run(name, condition, options, work=None, prepare=None):
    """Run a system under one of the conditions. ``work`` has options of its workload."""
    pace, is_busy, work = PACE.get(name, 1), condition == "overload", work or {}
    cluster = built(name, ({"service": "1ms"} if is_busy else {}) | options)
    if name == "MapReduce":
        cluster.install({"/in": "to be or not " * 250}).submit(dl.Job("word_count", reduces=5), "/in", "/out")
    if name not in WITHOUT_WORKLOAD:
        load = {"rate": 600, "until": 0.25} if is_busy else {"rate": 40 / pace, "until": 2 * pace}
        load |= {"keys": 3} if condition != "light" and name in ("Transactions", "Dynamo", "Spanner") else {}
        cluster.workload(**({} if "trace" in work else load) | ({"locked": True} if name == "Dsm" else {}) | work)
    if condition == "loss":
        cluster.degrade_link(loss=0.25, duration=2 * pace)
    cluster.run(until=0 if name == "Generals" else 0.5 * pace)
    if condition in ("crash", "pause", "isolate"):
        first = (name in ("Raft", "Paxos") and cluster.leader) or ("tc" if "tc" in cluster.nodes else cluster.nodes[0])
        getattr(cluster, condition)(first, duration=0.6 * pace)
        getattr(cluster.at(1.4 * pace), condition)(cluster.nodes[:2][-1], duration=0.2 * pace)
    if prepare:
        prepare(cluster)
    return cluster.run(until=(1.5 if is_busy else 3) * pace)


def under(conditions, scenario, *arguments, **usual):
    return [partial(scenario, condition, *arguments, **usual) for condition in conditions]


def with_options(condition, name, /, **options):
    cluster = run(name, condition, options)
    if name == "Berkeley":  # its messages do not tell how far a clock has slewed
        return [cluster, [cluster.clock(node).error for node in cluster.nodes]]
    return [cluster, cluster.check()] if name == "Broadcast" else cluster


def with_workload(condition, name, /, **options):
    return run(name, condition, {}, options)


def with_setting(condition, name, option, kind, usual, /, **options):
    return run(name, condition, usual | {option: kind(**options)})


def with_fault(condition, verb, arguments, /, **options):
    """Return the effects of a fault of Raft's leader, which a later restart of all nodes brings out."""

    def strike(raft):
        getattr(raft, verb)(*(raft.leader if each == "leader" else each for each in arguments), **options)
        raft.at(1.2).recover(*raft.nodes) if verb == "crash" else raft.at(1.2).crash(*raft.nodes, duration=0.1)

    return effects(run("Raft", condition, {"service": "200us", "disk": dl.Disk("4ms")}, {"rate": 300}, strike))


def with_nemesis(hazard="crash", **options):
    raft = dl.Raft(5, seed=1)
    raft.nemesis(hazard, until=20, **options)
    return effects(raft.run(until=20))


def with_parts(condition, /, **options):
    system = dl.System({"web": pool(backend="db", timeout="30ms"), "db": condition()}, **{"seed": 1} | options)
    system.workload(rate=200, keys=5, until=0.5)
    return system.run(until=1)


def with_new_server(name, /, **options):
    def grow(cluster):
        cluster.add_server("new")
        if name == "Raft" and cluster.leader:
            cluster.change_membership(cluster.nodes)

    return run(name, "light", options, prepare=grow)


def with_lost_chunks(name, /, **options):
    """Return a file system that has lost a server for good, has read a damaged file, and has deleted another."""
    cluster = built(name, {"nodes": 5, "chunk_size": "1KiB"} | options)
    cluster.install({"/kept": b"x" * 9000, "/deleted": b"y"}).run(until=3).damage("/kept", 900)
    client = cluster.crash(cluster.nodes[-1]).client("ann")
    client.delete("/deleted")
    for _ in range(6):
        client.read("/kept", 0, 10)
    return cluster.run(until=70)


def with_program(**options):
    dsm = dl.Dsm(**{"nodes": 3, "seed": 1} | options)
    dsm.run_until(dsm.start("jacobi", rows=12, columns=12, rounds=3))
    return dsm


SPECIAL = {
    "Dsm": [with_program],
    "Transactions": [lambda **options: run("Transactions", "overload", options, {"mix": "bank", "keys": 5})],
    **{name: [partial(with_lost_chunks, name)] for name in ("Gfs", "MapReduce")},
    "Raft": [partial(with_new_server, "Raft")],
    "LoadBalancer": [
        partial(with_new_server, "LoadBalancer"),
        partial(with_options, "light", "LoadBalancer", errors=0.4, seed=2),
    ],
    "Generals": [partial(with_options, "light", "Generals", seed=seed, traitors=2) for seed in (2, 3)],
}
"""Further scenarios of some systems."""

VARIANTS = [
    ("Transactions", {"control": "2pl", "tries": 3}, "deadlock victim lock_timeout backoff"),
    ("Transactions", {"batch": "20ms"}, "policy control"),
    *((name, {"shadows": 1}, "lookups") for name in ("Gfs", "MapReduce")),
    ("Dynamo", {"anti_entropy": "300ms"}, "leaves"),
    ("Tcp", {"congestion": "reno", "srtt": "1s"}, "ssthresh rttvar window"),
    ("LoadBalancer", {"policy": "hash", "cache": 5, "hit_work": 0}, "bound vnodes placement hit_work weights"),
    (
        "LoadBalancer",
        {"proxy": dl.HAProxy(retry_on="conn-failure 500", timeout_connect="20ms"), "errors": 0.2},
        "error_status listen_backlog",
    ),
]
"""Arguments of a system, and the options that they enable."""

PAIRED_WORKLOADS = ("Raft", "LoadBalancer", "Dsm", "Broadcast", "Transactions")


def systems():
    for name in ALONE:
        kind = getattr(dl, name, None)
        conditions = CONDITIONS[:3] if name in ("Gfs", "MapReduce") else CONDITIONS  # their runs take longest
        scenarios = under(conditions, with_options, name) + SPECIAL.get(name, [])
        yield name, Subject(kind or dl.Cluster.of, scenarios, has_pairs=name != "MapReduce")
        if name not in WITHOUT_WORKLOAD:
            scenarios = under(["light", "overload"], with_workload, name)
            yield (
                f"{name}.workload",
                Subject((kind or dl.Cluster).workload, scenarios, has_pairs=name in PAIRED_WORKLOADS),
            )
    for name, usual, enabled in VARIANTS:
        scenarios = [partial(each, **usual) for each in under(CONDITIONS, with_options, name) + SPECIAL.get(name, [])]
        yield f"{name}({next(iter(usual))})", Subject(getattr(dl, name), scenarios, only=enabled.split())
    yield "System", Subject(dl.System, under([dl.Raft, partial(dl.LoadBalancer, 1, drop_expired=True)], with_parts))


def settings():
    locking = partial(with_setting, "light", "Dsm", "costs", dl.dsm.Costs, {})
    yield "dsm.Costs", Subject(dl.dsm.Costs, [lambda **options: with_program(costs=dl.dsm.Costs(**options)), locking])
    failing = {"timeout": "60ms", "capacity": 9, "errors": 0.3}
    for label, name, option, usual in [
        ("Network", "Raft", "network", {}),
        ("Disk", "Raft", "disk", {}),
        ("Hardware", "Raft", "hardware", {}),
        ("Compaction", "Raft", "compaction", {}),
        ("QuorumSystem", "Raft", "quorums", {}),
        ("Timeout", "PrimaryBackup", "detector", {}),
        ("Phi", "PrimaryBackup", "detector", {}),
        ("PerfectDetector", "PrimaryBackup", "detector", {}),
        ("Retry(Rpc)", "Rpc", "retry", {}),
        ("Retry", "LoadBalancer", "retry", failing),
        ("Backlog", "LoadBalancer", "backlog", {}),
        ("HealthCheck", "LoadBalancer", "health_check", failing),
        ("Redispatch", "LoadBalancer", "redispatch", failing),
        ("OutlierEjection", "LoadBalancer", "ejection", failing),
        ("CircuitBreaker", "LoadBalancer", "breaker", failing),
        ("HAProxy", "LoadBalancer", "proxy", failing),
        ("Nginx", "LoadBalancer", "proxy", failing),
    ]:
        kind = attrgetter(label.partition("(")[0])(dl)
        scenarios = under(CONDITIONS, with_setting, name, option, kind, usual, **EAGER.get(label, {}))
        yield label, Subject(kind, scenarios + [with_counted_bytes] * (label == "Network"))


def with_counted_bytes(**options):
    return with_setting("light", "Raft", "network", dl.Network, {"hardware": "ideal"}, **options).metrics["bytes"]


EAGER = {
    "Compaction": {"entries": 10},
    "QuorumSystem": {"election": 4},
    "Phi": {"heartbeat": "20ms", "min_deviation": "1ms"},
    "Redispatch": {"on": ["refused", "error"]},
    "HealthCheck": {"every": "50ms"},
    "HAProxy": {"check": True, "inter": "50ms", "timeout_connect": "30ms"},
    "Nginx": {"proxy_connect_timeout": "20ms", "proxy_read_timeout": "30ms"},
    "OutlierEjection": {"failures": 2, "duration": "100ms"},
}
"""The arguments with which a setting acts within a short run."""


def faults():
    arguments = {"cut": ["leader", "n1"], "partition": [["n0", "n1"], ["n2", "n3", "n4"]]}
    arguments |= {"degrade_link": [], "corrupt": [0.2]}
    usual = {
        **{verb: {} for verb in ("crash", "wipe", "pause", "isolate", "freeze", "disk_full", "disk_lies", *arguments)},
        **{verb: {"factor": 3} for verb in ("slow", "disk_slow")},
        "omit": {"send": 0.2},
        "lie": {"replay": True},
        "skew": {"drift_ppm": 1e5},
        "degrade_link": {"loss": 0.1},
        "wander": {"step_ppm": 2e4, "most_ppm": 1e5, "every": "50ms"},
    }
    for verb, options in usual.items():
        scenarios = under(["light", "overload"], with_fault, verb, arguments.get(verb, ["leader"]), **options)
        yield f"FaultVerbs.{verb}", Subject(getattr(dl.Cluster, verb), scenarios)
    yield "Cluster.nemesis", Subject(dl.Cluster.nemesis, [with_nemesis])
    yield (
        "Hazard",
        Subject(
            dl.Hazard,
            [lambda **options: with_nemesis(dl.Hazard("crash", **options), zones=[["n0", "n1"], ["n2"], ["n3", "n4"]])],
        ),
    )


class Store(dl.Node):
    """A store whose two writes must be atomic, and whose replicas never agree."""

    def on_start(self, cx):
        self.data = cx.disk or {}
        assert "torn" not in self.data

    def on_call(self, cx, op, call):
        if call[0] == "write":
            cx.write(self.data | {"torn": True})
            self.data[str(call[1])] = call[2]
            cx.write(self.data)
        cx.reply(op, self.data.get(str(call[1])) if call[0] == "read" else None)


class Writer(dl.Node):
    def on_call(self, cx, op, call):
        cx.write([call])
        cx.write([call, call])
        cx.reply(op)


def stores(seed=1):
    return dl.Cluster.of([Store(), Store(), Store()], seed=seed)


def tolerant(make, options, seed=1):
    cluster = make(seed=seed)
    cluster.tolerance = dl.Tolerance(**{"hazards": ("crash",), "load": {"rate": 40, "keys": 3}} | options)
    return cluster


def swarmed(make, /, **options):
    runs = []
    found = dl.swarm(make, **{"runs": 5, "until": 1, "check": lambda run: runs.append(run.fingerprint)} | options)
    return [
        found.ok,
        found.runs,
        sorted(runs),
        sorted(found.coverage.items()),
        [each.broken for each in found.failures],
    ]


def with_tolerance(make, /, **options):
    return swarmed(partial(tolerant, make, options))


def endured(make, /, **options):
    cluster = make(seed=1)
    try:
        dl.endure(cluster, **{"until": 1} | options)
    except dl.InvariantViolation as violation:
        return str(violation)
    return cluster


def explored(make, /, **options):
    system = make()
    found = system.explore(**options) if isinstance(system, dl.Cluster) else dl.explore(system, **options)
    sizes = [found.generated, found.level_distinct, found.collision, len(found.violations)]
    return [sizes, found.stopped, found.properties, found.graph is None]


def cluster_explore(
    depth: int | None = None, calls=None, messages=None, crashable=None, byzantine=None, partitionable=None,
    partial_sends=False, eventual_repair=False, history=False, timing="asynchronous", clock="refused",
    lose_unsynced=True,
):  # fmt: skip
    """Stand in for ``Cluster.explore``, whose signature hides these options in ``**options``."""


def searches():
    def raft(seed, **options):
        return dl.Raft(3, seed=seed, **options)

    buggy = partial(raft, read_mode="local", unsafe_skip_sync=True, disk=dl.Disk("20ms"))
    makers = [raft, buggy, partial(tolerant, stores, {})]
    yield "swarm", Subject(dl.swarm, under(makers, swarmed))
    yield "endure", Subject(dl.endure, under(makers, endured))
    yield "Tolerance", Subject(dl.Tolerance, under([stores, raft], with_tolerance), has_pairs=False)
    small = {"max_states": 200, "threads": 1}
    synod = partial(explored, partial(dl.Synod, 2, 1, tries=1), calls={"p0": [("propose", "a")]}, **small)
    store = partial(explored, stores, calls={"n0": [("write", "a", 1)], "n1": [("read", "a")]}, **small)
    specs = under([partial(dl.specs.TwoPhase, 3), partial(dl.specs.Peterson, flaw="ignores_turn")], explored, **small)
    yield "explore", Subject(dl.explore, [synod, store, *specs])
    faulty = partial(synod, faults=dl.Budget(crashes=1, partitions=1, lies=1))
    writer = partial(explored, lambda: dl.Cluster.of([Writer()]), calls={"n0": [1]}, faults=dl.Budget(crashes=1))
    yield "Cluster.explore", Subject(cluster_explore, [faulty, writer, synod, store])
    yield "Budget", Subject(dl.Budget, [lambda **options: synod(faults=dl.Budget(**{"crashes": 1} | options))])
    for name in dl.specs.__all__:
        kind = getattr(dl.specs, name)
        yield f"specs.{name}", Subject(kind, [partial(with_spec, kind)], has_pairs=False)


def with_spec(kind, /, **options):
    return explored(partial(kind, **options), max_states=3000, threads=1)


def subjects():
    """Return these subjects by label."""
    return dict([*systems(), *settings(), *faults(), *searches()])
