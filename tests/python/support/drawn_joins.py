"""Correct joined systems, drawn at random."""

import random

import distlab as dl
from distlab.errors.vacuous import quietly
from support import drawn_systems

ANY_FAULT = dl.Raft.tolerance.hazards
MIXES = {"counter": ("count", "add"), "queue": ("enqueue", "dequeue"), "lock": ("acquire", "release")}
VARIABLES = {f"k{index}": (f"p{index // 2}", index % 2) for index in range(4)}


class Register(dl.Node):
    """A durable store on one node."""

    def on_call(self, cx, op, call):
        if call[0] == "write":
            cx.write({**(cx.disk or {}), call[1]: call[2]})
        cx.reply(op, (cx.disk or {}).get(call[1]) if call[0] == "read" else None)


class Proxy(dl.Node):
    """Passes each request on to a part."""

    def __init__(self, part):
        self.part = part

    def on_call(self, cx, op, call):
        cx.call(self.part, call, tag=op)

    def on_result(self, cx, tag, outcome, value):
        cx.reply(tag, value, outcome=outcome)


def small_system(**options):
    """Return a pool before Raft, for the tests that go through all systems."""
    return dl.System(small_parts(), **options)


def small_parts():
    return {"web": dl.LoadBalancer(2, work="1ms", workers=8, backend="db"), "db": dl.Raft(3)}


def of_nodes(nodes, mix=None, **promises):
    cluster = dl.Cluster.of(nodes)
    load = {"rate": 20, "keys": 3} if mix is None else {"rate": 8, "keys": 3, "mix": dict.fromkeys(mix, 1)}
    cluster.tolerance = dl.Tolerance(ANY_FAULT, most_down=len(nodes), load=load, **promises)
    return cluster


def read_first(request):
    yield [request.call("db0", ("read", "k0")), request.call("db0", ("read", "k1"))]
    yield request.sleep("1ms")
    return (yield request.call("db0"))


def pass_on(request):
    return (yield request.call("db0"))


STORES = {
    "Raft": lambda rng: dl.Raft(
        rng.choice([1, 3, 5]),
        read_mode=rng.choice(["log", "read_index", "follower", "session"]),
        disk=rng.choice([None, dl.Disk(sync="2ms")]),
    ),
    **{
        kind.__name__: lambda rng, kind=kind: kind()
        for kind in (
            *(dl.Paxos, dl.Pbft, dl.PrimaryBackup, dl.Chain, dl.ActiveReplication, dl.Dynamo, dl.Spanner),
            *(dl.Transactions, dl.TwoPhaseCommit, dl.ThreePhaseCommit),
        )
    },
    "Dsm": lambda rng: dl.Dsm(variables=VARIABLES, **rng.choice([{}, {"protocol": "ivy"}])),
    "Crdt": lambda rng: dl.Crdt(kind="lww-register"),
    "Register": lambda rng: of_nodes([Register()], consistent="linearizable"),
    "LoadBalancer": lambda rng: dl.LoadBalancer(2, timeout=rng.choice([None, "1s"])),
}

POOL_OPTIONS = [
    {"cache": 2},
    {"cache": 100, "ttl": "200ms", "coalesce": True},
    {"timeout": "300ms", "retry": dl.Retry("20ms", tries=3)},
    {"retry": dl.Retry("30ms", tries=2)},
    {"timeout": "500ms", "drop_expired": True},
    {"servers": 3, "fanout": 2, "policy": "random"},
    {"capacity": 10},
    {"errors": 0.05},
    {"balancers": 2},
    {"health_check": "300ms"},
    {"ejection": dl.OutlierEjection()},
    {"breaker": dl.CircuitBreaker(3, "500ms")},
    {"codel": True},
    {"discipline": "lifo"},
]


@quietly()  # some drawn options leave others without effect
def drawn_pool(rng, backend, *, may_fan_out):
    options = {
        "servers": rng.randint(1, 3),
        "work": rng.choice(["1ms", dl.Exponential("10ms")]),
        "workers": rng.choice([1, 4, 10]),
        "policy": rng.choice(["round-robin", "least-connections", "peak-ewma", "hash", "queue"]),
        "timeout": rng.choice([None, "2s"]),
    }
    for more in rng.sample(POOL_OPTIONS, rng.randint(0, 2)):
        try:
            dl.LoadBalancer(backend=backend, **options | more)
        except (dl.ParameterError, RuntimeWarning):  # the options exclude each other
            continue
        options |= more if may_fan_out or "fanout" not in more else {}
    return dl.LoadBalancer(backend=backend, **options)


def with_drawn_options(kind, seed):
    """Return a store as the campaign of single systems draws it, and its network."""
    store = drawn_systems.SYSTEMS[kind].make(seed)
    arguments, options = store._journal.made
    own = {name: value for name, value in options.items() if name not in ("seed", "network", "between", "trace")}
    return type(store)(*arguments, **own), options.get("network")


def drawn_system(seed):
    """Return up to three tiers before one or two stores. Consecutive seeds have different stores."""
    rng, kind = random.Random(seed), [*STORES][seed % len(STORES)]
    parts, network = {"db0": STORES[kind](rng)}, rng.choice([None, None, dl.Network(latency=("1ms", "10ms"))])
    backend, shape = "db0", rng.choice(["plain", "shards", "logic", "proxy", "apart"])
    if kind not in ("Dsm", "Register") and seed % 2:
        (parts["db0"], network), shape = with_drawn_options(kind, seed), "plain"
    if shape in ("shards", "apart"):
        parts["db1"] = rng.choice([*STORES.values()])(rng)
    logic, machine = read_first, None
    if kind in ("Raft", "Paxos", "Chain") and seed % 4 == 2:
        machine, logic = rng.choice([*MIXES][shape == "shards" :]), pass_on
        parts = {name: getattr(dl, kind)(machine=machine) for name in parts}
    if shape == "proxy":
        parts, backend = {"app": of_nodes([Proxy("db0"), Proxy("db0")], MIXES.get(machine)), **parts}, "app"
    backend = {"shards": ["db0", "db1"], "logic": logic}.get(shape, backend)
    # These stores abort at the first conflict, so the copies of a request keep aborting each other even without faults.
    may_fan_out = not any(isinstance(part, dl.TwoPhaseCommit | dl.ThreePhaseCommit) for part in parts.values())
    for tier in range(rng.choice([1, 1, 2, 3]) - (shape == "proxy")):
        pool = drawn_pool(rng, backend, may_fan_out=may_fan_out)
        parts, backend = {f"tier{tier}": pool, **parts}, f"tier{tier}"
    return dl.System(parts, seed=seed, network=network)
