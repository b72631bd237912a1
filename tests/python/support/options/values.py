"""Finds the options of a call in its signature, and values for them in its docstring, its defaults and two tables."""

import inspect
import re
from fnmatch import fnmatchcase
from functools import cache
from typing import Any, NamedTuple

import distlab as dl

NOT_TRIED = {
    "must not change a result": "progress executor threads check_invariants",
    "is where a picture or a file goes": "ax path",
    "has tests of its own, for every system": "mutant manual limits",
}
"""The options that no subject tries, by reason."""

BY_TYPE = {
    "bool": [True, False],
    "[dD]uration|Distribution": ["40ms", "2ms", "700ms"],
    "Size": ["64KiB", 64],
    "Bandwidth|float or str": ["20kB/s"],
    "int": [2, 7, 1],
    "float|array_like": [0.3, 1.5, 30.0],
}


class Option(NamedTuple):
    """A parameter with a default."""

    name: str
    kind: str  # the type, as the docstring and the annotation give it
    values: list  # values off the default
    has_words: bool  # whether the values are alternatives, each of which must act
    reference: dict[str, Any]  # the arguments that restore the default of a word or flag, whatever a scenario passes
    switches: list  # the values beside which the other options are tried


def parameters_of(function):
    """Return the parameters of a call that the law tries."""
    try:
        parameters = inspect.signature(function).parameters.values()
    except ValueError:  # enumerations have no signature
        return []
    left_out = " ".join(NOT_TRIED.values()).split()
    return [each for each in parameters if each.default is not each.empty and each.name not in left_out]


def options_of(label, function):
    """Return the options of a call. The level of the trace is left to the law that observers do not disturb."""
    doc = inspect.getdoc(function) or ""
    return [option(label, each, doc) for each in parameters_of(function) if "TraceLevel" not in str(each.annotation)]


def option(label, parameter, doc):
    name, default = parameter.name, parameter.default
    entry = re.search(rf"^(?:\w+, )*{name}(?:, \w+)* : (.*)", doc, re.M)
    kind = f"{entry[1] if entry else ''}; {parameter.annotation}"
    own = own_values(label.partition("(")[0], name)
    none = [None] if default is not None and re.search(r"(or|\|) None", kind) else []
    if not own and (listed := re.search(r'\{((?:None, )?".*?)\}|Literal\[(.*?)\]', kind)):
        own = Words(re.findall("[\"'](.*?)[\"']", listed[0]) + none)
    if isinstance(own, Words):
        words = [word for word in own if word != default]
        return Option(name, kind, words, default is not None, {name: default}, words)
    if isinstance(default, bool) and not own:
        return Option(name, kind, [not default], False, {name: default}, [not default])
    values = own or [*values_by_name().get(name, []), *derived(kind, default)]
    switches = none + ([0] if default and derived(kind, default) and name != "seed" else [])
    values = [value for value in values if repr(value) != repr(default)]
    return Option(name, kind, values, False, {}, values[:1] if name == "network" else switches)


def derived(kind, default):
    """Return values of a type, near the default if that is a number."""
    if type(default) in (int, float) and default and not re.search("[dD]uration|Distribution", kind):
        if isinstance(default, float):
            return [default / 2, default * 3, default / 50]
        return list(dict.fromkeys([default + 1 if default < 16 else default // 8, 2 * default, 2, 1]))
    for text in kind.split("; "):
        for pattern, values in BY_TYPE.items():
            if re.match(rf"(units\.)?({pattern})\b", text):
                return values
    return []


class Words(list):
    """The alternatives of an option whose docstring does not list them in braces."""


def never(*_):
    return False


@cache
def values_by_name():
    """Return the values that are tried for all options of a name, before the derived ones."""
    return {
        # systems
        "hardware": ["datacenter"],
        "network": [dl.Network("5ms", fifo=True)], "disk": [dl.Disk("3ms")], "service": ["300us"], "quorums": [(3, 4), (1, 3)],
        "detector": [dl.Timeout("70ms")], "learners": [["x"]], "compaction": [5], "quorum": [4], "clone_rate": ["1kB"],
        "racks": [2, {f"n{index}": f"r{index % 2}" for index in range(5)}, ["a", "a", "b"]], "record_limit": [4, 40],
        "initial": [{"k0": 3}], "retry": [dl.Retry("3ms")], "weights": [[1, 3, 1]], "backoff": [("20ms", "30ms")],
        "drift_ppm": [3e4], "zones": [2, [["n0"], ["n1", "n2"]]], "vnodes": [3], "election_backoff": [3],
        # workloads
        "mix": ["B"], "rate": [33, 0.5], "keys": [dl.Zipf(3), ["a"]], "trace": [[0.1, 0.2]], "value_size": [500],
        "start": [0.3], "until": [0.7],
        # faults and searches
        **{name: ["n1", "n0"] for name in ("peer", "src", "dst", "sender", "node", "server", "initiator")},
        **{name: [never] for name in ("always", "sometimes", "eventually", "check")},
        "within": [["crash"]], "beyond": [["wipe"]], "strategies": [["random"]], "memory": ["1kB"],
        "time_limit": ["1us"], "faults": [dl.Budget(crashes=1), [(0.1, 0.2, "x")]], "invariants": [[], {"no": never}],
        # hashing and memory
        "hash": ["md5", "sha1"], "policy": ["random", "fifo"], "policy_options": [{"tick": 5}],
        # pictures
        **{name: ["x"] for name in ("title", "label", "xlabel", "ylabel", "name")},
        "quantity": ["p50", "messages"], "unit": ["us", "ms"], "quantiles": [(0.7,)], "window": [(0, 0.002)],
        "intervals": [["1s", "3s"]], "statistic": ["p90"], "form": ["definition"],
        "nodes": [["n0", "n1"], ["a0", "p0"]],
    }  # fmt: skip


def own_values(label, name):
    """Return the values of an option that replace all others, from the first pattern of subjects that has some."""
    tables = values_of_runs() | values_of_results() | values_of_structures() | values_of_plots()
    return next((own[name] for pattern, own in tables.items() if name in own and fnmatchcase(label, pattern)), None)


@cache
def values_of_runs():
    return {
        "Chain": {"reads": ["any"]},
        "Cluster.explore": {
            "calls": [{"n0": [("read", "a")]}], "crashable": [["a0"]], "byzantine": [["a0"]],
            "partitionable": [["a0", "p0"]], "timing": Words(["synchronous"]), "messages": Words(["set", "fifo"]),
            "clock": Words(["frozen"]),
        },
        "Dsm": {
            "variables": [{"x": ("P", 0)}], "locks": [["a", "b"]], "collect_above": [1],
            "costs": [dl.dsm.TREADMARKS],
        },
        "Register.workload": {"servers": ["n0"]},
        "Dsm.workload": {"variables": [["k0"]]},
        "FaultVerbs.lie": {"set": [{"term": 9}], "kind": ["append_entries"], "function": [never]},
        "FaultVerbs.omit": {"kind": ["append_entries"]},
        "FaultVerbs.wander": {"step_ppm": [3e4], "most_ppm": [2e4]},
        "Hazard": {"role": ["leader"], "spare": [["n0"]]},
        "LoadBalancer": {
            "placement": [dl.hashing.Modulo], "backend": ["db"], "red": [(1, 4)], "ejection": [dl.OutlierEjection(1)],
            "breaker": [dl.CircuitBreaker(1)], "bound": [1.25], "codel": [True], "health_check": ["30ms"],
            "proxy": [dl.Nginx()], "error_status": [503], "listen_backlog": [1],
        },
        "HAProxy": {"balance": Words(["leastconn", "random", "uri"]), "retry_on": Words(["none", "500"])},
        "Nginx": {
            "random": Words([True, "two"]), "hash": Words(["$uri", "$uri consistent"]), "fail_timeout": [1],
            "proxy_next_upstream": Words(["off", "http_500"]),
        },
        "Network": {"places": [{"n0": "eu", "*": "us"}]},
        "Redispatch": {"on": ["refused", "error"]},
        "Retry": {"on": ["refused", "error"], "budget": [3]},
        "Rpc": {"costs": [{"stub": "1ms"}], "services": ["counter"]},
        "Spanner": {
            "placement": [{"": "g1"}], "home": ["z1"], "truetime": [{"gps": 1}], "client_zones": [{"*": "z2"}],
        },
        "Tcp": {
            "a": [[("connect",), ("close",)]], "b": [[("listen",), ("close",)]], "ssthresh": [2000], "isn": [(1, 2)],
            "receive_window": [2000], "max_rto": ["1s"], "srtt": ["2s"], "granularity": ["2s"],
        },
        "Tolerance": {
            "amid": [{"writing": dl.Amid("term")}], "serves_again": ["n0"], "spared_files": [["*.log"]],
            "hazards": [("pause",)], "alike": [("data",)], "idle": [("data",)], "consistent": ["linearizable"],
            "load": [{"rate": 9}], "requests": [[("read", "k")]], "serves_despite": [{"crash": 1}],
            "variations": Words([False, ["slow_syncs"], ["partial_writes"], ["short_writes"]]),
        },
        "Transactions": {"placement": [{"k0": "n1", "k1": "n1", "k2": "n1"}]},
        "compare_policies": {"policies": [["hash"]], "utilization": [[0.4]], "requests": [150]},
        "explore": {"hash_bits": [128]},
        "swarm": {"sometimes": [["never"]], "runs": [3]},
        "endure": {"plan": [dl.Plan()]},
        "Dynamo": {"grace": ["4h"], "racks": [dict(zip(["n0", "n1", "n2", "n3", "n4"], "aaabc", strict=True))]},
        **{name: {
            "timeout": ["300ms"], "heartbeat": ["3s"], "lease": ["4s"], "trash": ["1s"], "cache": ["1s"],
            "chunk_size": ["2KiB"], "block_size": [64], "clones": [1, 7],
        } for name in ("Gfs", "MapReduce")},
        "Budget": {"recoveries": [0]},
        "Cluster.nemesis": {"most_down": [0]},
        "Raft": {"catch_up_rounds": [0]},
        "Generals": {"traitors": [2]},
        "Rpc.workload": {"method": ["Counter.Get"]},
        **{f"{name}.workload": {"commands": [[("append", "/load", "x")]]} for name in ("Gfs", "MapReduce")},
        "*.workload": {"commands": [[("put", "a", 1)]]},
        "OutlierEjection": {"share": [1.0], "max_duration": ["100ms"]},
        **{
            name: {"offsets": [{node: "5ms"}], "drift_ppm": [{node: 90}]}
            for name, node in {"Ntp": "s1n0", "Cristian": "c0", "Berkeley": "m0", "TrueTime": "dc0.d0"}.items()
        },
    }  # fmt: skip


@cache
def values_of_results():
    return {
        "Berkeley.average": {"round_trips": [["1s"] * count for count in (2, 3, 4, 5)], "gamma": ["15min"]},
        "Dsm.array": {"dtype": ["int32"], "values": [[[1, 2]] * 3]},
        "Dynamo.join": {"rack": ["r1"]},
        "Gfs.damage": {"node": ["c0", "c1"]},
        "Goroutines": {"costs": [{"goroutine": "1us"}], "go_version": ["1.21"], "phase": [58]},
        "Goroutines.run": {"until": ["2ms"]},
        "History.from_*": {"nil": ["unknown"], "ignore": [["node"]], "encoding": ["hex"]},
        "Job": {
            "reduce": [lambda _, values: sum(values)], "combine": [lambda _, values: sum(values)],
            "partition": [lambda _: 0], "encoding": ["cp1251"], "reduces": [3],
        },
        "Job.modelled": {"delays": [["1s"]]},
        "LoadBalancer.request": {"key": ["z"]},
        "PoolSchedule.add_server": {"work": ["3ms"]},
        "Quorum": {"votes": [[2, 1, 1]]},
        "Quorum.fresh": {name: [dl.Exponential("1ms")] for name in ("write", "other", "local")},
        "Raft.*membership": {"node": ["a", "b"], "learners": [["a"]]},
        "Raft.read": {"key": ["k1"], "query": [("get", "k1")], "mode": ["local"]},
        "Raft.set_state": {"voted_for": ["n1"], "leader": ["n1"], "log": [[1]], "snapshot": [dl.LogSnapshot(1, 1)]},
        "RequestTrace": {"keys": [list("abab")], "kinds": [list("rwww")], "clients": [list("abab")], "costs": [[2] * 4]},
        "RequestTrace.from_columns": {name: ["other", "verb", "time"] for name in ("time", "key", "kind", "client", "cost")},
        "RequestTrace.own_work": {"cores": [1, 2], "workers": [1], "by": ["clients"]},
        "RequestTrace*": {
            "status": ["rc", None],
            "success": [503],
            "origin": ["first", -10], "rename": [{"get": "update"}], "backend": ["1ms"],
            "against": [dl.RequestTrace([0, 1], costs=[1, 2])],
        },
        "Schedule.service": {"kind": ["append_entries"]},
        "Spanner.safe_time": {"node": ["z0.0", "z1.0"]},
        "Sweep.summary": {"result": ["cost"], "against": [{"size": 1}]},
        "Synod.set_state": {"promised": [9], "accepted": [(1, "z")]},
        "Threads": {"arrival": [{"A": 1}], "after": [{"A": ["C"]}], "on": [{"A": 0, "B": 0}], "order": ["CBAA"]},
        "Trace.rows": {"kind": ["note"]},
        "chain_throughput": {
            "updates": [[1.0]], "losses": [[("9s", 1)]], "volumes": [20], "nodes": [6], "every": ["5s"],
            "copy": ["1h"],
        },
        "check": {"model": ["sequential"], "spec": ["counter"], "versions": [{"x": [1]}], "initial": [7]},
        "check_broadcast": {"require": [["validity"]], "faulty": [["n0"], ["a"], ["p"]]},
        "check_merge": {"merge": [lambda one, _: one], "key": [never], "runs": [2]},
        "classify": {"spec": ["counter"]},
        "compare_policies*": {"cost": ["1ms"], "priority": [2]},
        "contention": {"controls": [{"2pl": {"control": "2pl"}}], "skews": [[0.1]], "keys": [5]},
        "dsm.speed_up": {"nodes": [[1, 3]], "costs": [dl.dsm.Costs(message=0.009)], "sizes": [{"count": 64}]},
        "election_times": {"count": [3]},
        "Quorum.simulate": {"trials": [100], "local": [("1ms", "2ms")]},
        "unavailability_times": {"count": [2], "nodes": [7], "mtbf": ["9h"]},
        "raft.*": {"outgoing": [["x", "y"], [8, 9]]},
        "spanner.commit_stamp": {"prepared": [[9]]},
        "sweep": {"grid": [{"size": [3]}], "seeds": [2], "keep": ["rows.jsonl"]},
        "validate": {"timestamps": [{"T1": 3, "T2": 2, "T3": 1}], "servers": [{"a": ["x"], "b": ["y", "z"]}]},
    }  # fmt: skip


@cache
def values_of_structures():
    tlb, turns = dl.memory.Tlb(4), [0, 1] * 200
    sizes = {"page_bits": [10], "word_bits": [64], "address_bits": [30], "page_size": ["1KiB"]}
    return {
        "QuorumSystem": {"election": [5], "replication": [2], "weights": [{"n0": 3, "n1": 0}]},
        "hashing.AlphabeticalRanges": {"boundaries": [["key2", "key5"]], "sample": [["key1", "key3", "key6"]]},
        "hashing.HashRing": {"tokens": [{"a": [1], "b": [2**63]}], "nodes": [4]},
        "hashing.HashRing.assign": {"keys": ["5"], "size": [120], "add": ["D=20"], "remove": ["A"]},
        "hashing.Maglev": {"size": [101]},
        "hashing.Merkle*": {
            "pairs": [list("abcd"), {"a": 1}], "values": [[5] * 4], "splits": [["key2"]], "range": [(2**63, 2**63 - 1)],
            "ring": [dl.hashing.HashRing(2, hash="md5")],
        },
        "hashing.compare": {"schemes": [["modulo"]], "keys": [100]},
        "hashing.dynamo_figure": {"sizes": [[3000]], "strategies": [[3]]},
        "hashing.movement_plan": {"sizes": [[5]], "lost": ["n4"]},
        "memory.Geometry": sizes,
        "memory.Geometry.explain": {"physical_bits": [30]},
        "memory.emat": {"faults_per_access": [0.01], "faults_per_miss": [0.01]},
        "memory.paging.*": {"initial": [[1, 2]]},
        "memory.PageTable": sizes | {"entries": [{1: 2}]},
        "memory.Mmu": {"processes": [3], "walk_cache": [tlb], "swap": [dl.memory.Swap(write_back_time="1ms")]}
        | {"page_size": ["2MiB"], "S": ["1ms"], "transfer_rate": ["1GB/s"]},
        "memory.Nested": {"tlb": [dl.memory.Tlb(256)]},
        "memory.Tlb": {"sizes": [["2MiB"]]},
        "memory.Tlb.reach": {"page_size": ["2MiB"]},
        "memory.compare_geometries": {"address_bits": [40], "memory": ["64KiB"]},
        "memory.compare_tlbs": {"ways": [[1]]},
        "memory.exercises": {"kind": ["emat"]},
        "memory.*": {
            "geometry": [dl.memory.Geometry(levels=2, address_bits=32, page_bits=14)], "nested": ["x86-64"],
            "tlb": [tlb], "instruction": [tlb], "second": [dl.memory.Tlb(64)], "kinds": [[0, 1, 2, 1] * 100],
            "processes": [turns], "sizes": [[8] * 400], "policies": [["lru"]], "against": ["m"],
        },
    }  # fmt: skip


@cache
def values_of_plots():
    sweep = {"x": ["kind"], "y": ["cost"], "by": ["kind", "seed", "size"], "value": ["cost"]}
    return {
        "Sweep.plot": sweep,
        "plot.axes": {"size": [(2, 2)]},
        "plot.chunk_layout": {"paths": [[]]},
        "plot.cluster_ring": {"sent": [{0: 0}]},
        "plot.emat_curve": {"against": ["n"], "simulated": [dl.memory.Mmu().replay([0, 0])]},
        "plot.fault_intervals": {"until": [5]},
        "plot.emat_surface": {"levels": [3]},
        "plot.heatmap": {"formatter": ["<{}>".format]},
        "plot.history_intervals": {"points": [{0: 0.5}], "numbers": [{0: 7}], "stuck": [[0]], "names": [{0: "z"}]},
        "plot.job_rates": {"beside": [{"input": [(0, 1), (1, 2)]}]},
        "plot.load_balancer": {"show": ["utilization"]},
        "plot.merkle_descent": {"tree": [dl.hashing.MerkleTree({"a": 1}, leaves=8)]},
        "plot.mmu_comparison": {"value": ["walks"]},
        "plot.ring": {"before": [dl.hashing.HashRing(2, vnodes=2)]},
        "plot.ring_change": {"titles": [("x", "y")], "keys": [[1, 2]]},
        "plot.election_figure": {"published": [{"150-300": {0.5: 0.2}}]},
        "plot.sequence": {"follow": [[]]},
        "plot.role_changes": {"roles": [["leader"], ["candidate"]]},
        "plot.spacetime": {
            "chain": [True], "limit": [2],
            "labels": [["prepare"]], "notes": [["chosen"]], "kinds": [["call"]], "cut": [{"p0": 1}],
        },
        "plot.speed_up": {"published": [{2: 1.5}]},
        "plot.state_graph": {"limit": [1], "text": [lambda _: "x"], "colour": [lambda _: "red"]},
        "plot.sweep": sweep,
        "plot.truetime": {"node": ["dc0.gps1"]},
    }  # fmt: skip
