"""The load of each node: its definition, hot spots, long runs, forks, saves and plots."""

import random
from collections import defaultdict

import matplotlib.pyplot as plt
import numpy as np
import pytest

import distlab as dl
from distlab.plot.diagrams._contents import payloads_of
from support.drawn_joins import small_parts
from support.greeters import greeters
from support.paths import ROOT
from support.tiers import scaled

CLASSES = [it for name in dl.__all__ if isinstance(it := getattr(dl, name), type) and issubclass(it, dl.Cluster)]
CLUSTERS = [dl.Cluster, dl.Hosts, *(it for it in CLASSES if it._protocol)]
NEEDS = {
    dl.LoadBalancer: {"work": dl.Exponential("10ms")},
    dl.System: {"parts": small_parts()},
    dl.Dsm: {"variables": {"x": ("P", 0)}, "protocol": "ivy"},
    dl.Tcp: {"a": [("connect",), ("send", 67), ("close",)], "b": [("listen",), ("recv", 67), ("close",)]},
}
WITHOUT_CLIENTS = {dl.Berkeley, dl.Cristian, dl.Generals, dl.Heartbeats, dl.Ntp, dl.Swim, dl.Tcp}

#: The kinds of messages that are requests of clients, for the systems that have any.
REQUESTS = {
    "Raft": {"request", "query", "session_query"},
    "Dynamo": {"ask", "pass"},
    "Gfs": {"lookup", "ask", "commit", "read"},
    "MapReduce": {"lookup", "ask", "commit", "read"},
    "Spanner": {"lock", "commit", "query", "ask"},
    "Transactions": {"access", "commit"},
    "Pbft": {"request", "read_only"},
    "Synod": {"prepare", "accept"},
    "Cluster": {"int"},
    **dict.fromkeys(["PrimaryBackup", "Chain", "ActiveReplication"], ("request", "query")),
    **dict.fromkeys(["TwoPhaseCommit", "ThreePhaseCommit"], ("start", "work")),
    **dict.fromkeys(["Rpc", "Ntp", "Paxos"], ("request",)),
    **dict.fromkeys(["Cristian", "TrueTime"], ("ask",)),
}
#: The calls that prepare the files of a workload, which take no service time.
SET_UP = {"allocate", "store", "set_up"}
#: The messages by which replicated servers are found unreachable, which bypass all queues.
OUT_OF_BAND = {"alive", "probe", "ping", "probed"}


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


class Client(dl.Node):
    def on_call(self, cx, op, call):
        cx.send("server", op)

    def on_message(self, cx, sender, msg):
        cx.reply(msg)


class Server(dl.Node):
    def on_message(self, cx, sender, msg):
        cx.send(sender, msg)


class Reporter(dl.Node):
    def on_call(self, cx, op, call):
        cx.report_queue(**call)


def started(system, **options):
    """Return a cluster of any class, with something to do."""
    if system is dl.Cluster:
        cluster = dl.Cluster({"server": Server(), "ann": Client(), "bob": Client()}, **options)
        cluster.workload(clients=["ann", "bob"], rate=200)
        return cluster
    cluster = (greeters if system is dl.Hosts else system)(**NEEDS.get(system, {}), **options)
    if system not in WITHOUT_CLIENTS:
        files = {"commands": [("create", "/f"), ("append", "/f", "x")]} if system is dl.MapReduce else {}
        cluster.workload(clients=2, rate=100, **files)
    return cluster


def batch_sizes(trace):
    """Return the number of entries of PBFT's messages that have several. Each after the first costs a tenth."""
    count = {
        "view_change": lambda fields: len(fields["change"]["prepared"]),
        "new_view": lambda fields: sum(len(change["prepared"]) for _, change, _ in fields["view"]["changes"]),
        "missed": lambda fields: len(fields["missed"]["committed"]),
    }
    batches = {row["id"]: row for row in trace.rows("deliver") if row["label"] in count}
    payloads, _ = payloads_of(trace, {id: row["peer"] for id, row in batches.items()})
    return {("deliver", id): count[row["label"]](payloads[id]["pbft"][row["label"]]) for id, row in batches.items()}


def from_trace(cluster, edges, service, request_kinds):
    """Compute the load from a full trace, by replaying each node's queue with its constant service time."""
    rows, end = defaultdict(list), round(cluster.now * 1e9)
    edges = np.round(edges * 1e9)
    for row in cluster.trace.rows():
        rows[row["node"]].append((round(row["time"] * 1e9), row["kind"], row["label"], row["id"]))
    entries = batch_sizes(cluster.trace) if isinstance(cluster, dl.Pbft) else {}
    found, bypassing = defaultdict(dict), OUT_OF_BAND if hasattr(cluster, "outages") else ()
    for node, events in rows.items():
        times, queued, busy, free, up = defaultdict(list), [], [], 0, False
        faults = [(time, kind) for time, kind, *_ in events if kind in ("pause", "resume", "crash")]
        for time, kind, label, id in events:
            times[kind].append(time)
            if kind in ("start", "crash"):
                up, free = kind == "start", time
            if kind not in ("deliver", "call") or not up or label in bypassing:
                continue
            begins = max(free, time)
            cost = service[node] + service[node] * max(entries.get((kind, id), 1) - 1, 0) // 10
            handled = free = begins + (0 if kind == "call" and label in SET_UP else cost)
            pauses = [it for t, it in faults if it != "crash" and t <= free]
            if pauses[-1:] == ["pause"]:
                handled = next((t for t, it in faults if it == "resume" and t > free), np.inf)
            crash = next((t for t, it in faults if it == "crash" and t >= time), np.inf)
            queued.append((time, min(handled, crash, end)))
            busy.append((begins, min(free, crash, end)))
            if handled < crash and handled <= end and (kind == "call" or label in request_kinds(node)):
                times["request"].append(handled)
        for quantity, kind in (("requests", "request"), ("received", "deliver"), ("sent", "send")):
            found[quantity][node] = np.histogram(times[kind], edges)[0]
        for quantity, spans in (("queue_length", queued), ("utilization", busy)):
            starts, ends = np.reshape(spans, (-1, 2, 1)).swapaxes(0, 1)
            overlaps = np.maximum(np.minimum(ends, edges[1:]) - np.maximum(starts, edges[:-1]), 0)
            found[quantity][node] = overlaps.sum(axis=0) / np.diff(edges)
    return found


def assert_matches_trace(cluster, service, **options):
    load = cluster.node_load(clients=True, **options)
    kinds = REQUESTS.get(type(cluster).__name__, set())
    expected = from_trace(cluster, load.edges, service, lambda node: () if node in ("ann", "bob") else kinds)
    for quantity, by_node in expected.items():
        wanted = [by_node[it] for it in load.nodes]
        np.testing.assert_allclose(load.matrix(quantity), wanted, atol=1e-9, err_msg=f"{quantity}, seed {cluster.seed}")
    return load


@pytest.mark.parametrize("seed", range(scaled(6, 120)))
def test_load_equals_a_replay_of_the_full_trace_under_faults(seed):
    draw = random.Random(seed)
    system = [dl.Raft, dl.Cluster, dl.Dynamo, dl.Chain, dl.Pbft, dl.Rpc][seed % 6]
    network = dl.Network(loss=0.03, duplicate=0.03, bandwidth=draw.choice([None, "1MB/s"]))
    nodes = ["server"] if system is dl.Rpc else started(system).nodes
    service = defaultdict(int, {it: draw.choice([0, 300_001, 2_000_003, 7_000_003]) for it in nodes})
    times = {"*": 0} | {it: f"{service[it]}ns" for it in nodes}
    single = {"max_entries": 1} if system is dl.Raft else {}  # a trace does not show the size of a batch
    cluster = started(system, seed=seed, trace="full", network=network, service=times, **single)
    for node in draw.sample(nodes, min(len(nodes), 2)):
        moments = [f"{it}ns" for it in sorted(draw.sample(range(200_000_000, 1_300_000_000), 4))]
        episodes = draw.sample([("crash", "recover"), ("pause", "resume")], 2)
        for moment, verb in zip(moments, [*episodes[0], *episodes[1]], strict=True):
            getattr(cluster.at(moment), verb)(node)
    cluster.run(until=draw.choice(["0.7s", "1s", "1.2345s"]))
    load = assert_matches_trace(cluster, service, every=draw.choice([None, "5ms", "35ms", "1h"]))
    assert load.busiest("requests") is not None


@pytest.mark.parametrize("system", CLUSTERS, ids=lambda it: it.__name__)
@pytest.mark.thorough
def test_every_cluster_has_its_load(system):
    cluster = started(system, seed=1, trace="full", service="10us").run(until="1.5s")
    if system is dl.LoadBalancer:  # its nodes report their own requests and queues, which no trace row shows
        load = cluster.node_load("500ms", clients=True)
        assert cluster.served().items() <= load.totals("requests").items()
    elif system is dl.System:
        load = cluster.node_load("500ms", clients=True)
        assert load.totals("requests")["web.s0"] == cluster["web"].served()["s0"]
    else:
        clients = ["c0", "c1"] if system is dl.Hosts else getattr(cluster, "clients", ())
        load = assert_matches_trace(cluster, defaultdict(lambda: 10_000, dict.fromkeys(clients, 0)), every="500ms")
    assert sum(load.totals("sent").values()) == cluster.metrics["sent"] > 0
    assert sum(load.totals("received").values()) == cluster.metrics["delivered"]
    assert cluster.node_load().nodes == cluster.nodes
    assert "utilization up to" in repr(load) and load.nodes[0] in load._repr_html_()
    assert dl.plot.node_load(cluster, quantity="messages").collections[0].get_array().max() > 0


def assert_stands_out(cluster, node, factor):
    """Assert that the first panel of the default plot names the node, and that its row is far darker than the others."""
    ax = cluster.node_load().plot()
    assert ax.get_title(loc="left").partition(": ")[2].startswith(f"{node} is busiest")
    labels = [it.get_text() for it in ax.get_yticklabels()]
    rows = dict(zip(labels, ax.collections[0].get_array().reshape(len(labels), -1).mean(axis=1), strict=True))
    assert rows.pop(node) > factor * max(rows.values())
    return ax


def test_a_hot_key_shows_in_dynamo():
    dynamo = dl.Dynamo(8, coordinator="first", seed=1)
    load = dynamo.workload(clients=4, rate=400, keys=dl.Hotspot(100, hot_fraction=0.01, hot_probability=0.6))
    dynamo.run(until="2s")
    keys = [it.key for it in load.history]
    assert_stands_out(dynamo, dynamo.preference_list(max(set(keys), key=keys.count))[0], 4)


def test_the_head_of_a_chain_shows():
    chain = dl.Chain(5, seed=1)
    chain.workload(clients=4, rate=400, reads=0.1)
    assert_stands_out(chain.run(until="2s"), chain.head, 4)


def test_the_leader_of_raft_shows_with_and_without_clients():
    raft = dl.Raft(5, seed=1).run(until="2s")
    assert_stands_out(raft, raft.leader, 3)
    raft.workload(clients=4, rate=400)
    assert_stands_out(raft.run(until="4s"), raft.leader, 20)


def test_one_busy_node_among_a_thousand_has_its_own_row():
    cluster = dl.Cluster.of([{"echo": {}}] * 1_000)
    for node in cluster.nodes[:700:7]:
        cluster.call(node, {"echo": {"ping": {"to": "n777", "count": 20}}})
    load = cluster.run(until="1s").node_load()
    assert load.resolution == 0.005  # at most 250 intervals
    ax = load.plot(quantity="messages")
    labels = [it.get_text() for it in ax.get_yticklabels()]
    assert (labels[0], labels[-1], len(labels)) == ("n777", "878 to 1,000", 18)
    assert load._repr_html_().count("<tr") == 21


def test_queue_length_and_utilization_are_those_of_an_m_m_1_queue():
    cluster = dl.Rpc("arith", seed=1, service={"server": dl.Exponential("1ms")})
    cluster.workload(clients=2, rate=600, until="40s")
    load = cluster.run(until="40s").node_load()
    assert load.totals("utilization")["server"] == pytest.approx(0.6, rel=0.03)
    assert load.totals("queue_length")["server"] == pytest.approx(0.6 / 0.4, rel=0.1)


@pytest.mark.parametrize(
    "options",
    [
        {"workers": 3, "capacity": 5},
        {"workers": 2, "discipline": "processor-sharing"},
        {"policy": "queue", "timeout": "200ms"},
        {"discipline": "lifo", "service": "100us"},
    ],
    ids=str,
)
def test_the_load_of_a_pool_agrees_with_its_own_statistics_under_faults(options):
    pool = dl.LoadBalancer(4, work=dl.Exponential("10ms"), seed=1, **options)
    pool.workload(rate=300)
    pool.at("0.5s").crash("s0").at("1s").recover("s0").at("1s").pause("s1").at("1.3s").resume("s1")
    load = pool.at("1s").slow("s2", factor=5).run(until="2.0005s").node_load(nodes=pool.servers)
    assert load.totals("requests") == pool.served()
    assert load.totals("utilization") == pytest.approx(pool.utilization(), abs=1e-9)


@pytest.mark.parametrize("policy", ["random", "queue"])
def test_the_queues_of_a_pool_satisfy_littles_law(policy):
    pool = dl.LoadBalancer(4, work=dl.Exponential("10ms"), policy=policy, network=dl.Network(latency=0), seed=1)
    requests = pool.workload(rate=350, until="2s")
    lengths = pool.run(until="5s").node_load().totals("queue_length")
    assert 5 * sum(lengths.values()) == pytest.approx(np.sum(requests.latency))
    assert (lengths["lb0"] > 0) == (policy == "queue")


def test_idle_balancers_do_not_make_an_even_pool_look_imbalanced():
    pool = dl.LoadBalancer(3, work="10ms", balancers=2)
    pool.workload(rate=100, limit=300)
    for quantity in ("requests", "utilization"):
        ax = pool.run().node_load().plot(quantity=quantity)
        plt.close(ax.figure)
        assert ax.get_title(loc="left") == f"{quantity}: no node is more than 5% above the mean"


@pytest.mark.parametrize(("factor", "colours"), [(1.01, 1), (2, 2)])
def test_a_bar_is_highlighted_only_if_the_title_names_a_busiest_node(factor, colours):
    pool = dl.LoadBalancer(3, work="10ms").slow("s1", factor=factor)
    pool.workload(rate=100, limit=300)
    ax = pool.run().node_load().plot(quantity="utilization")
    plt.close(ax.figure)
    assert ("s1 is busiest" in ax.get_title(loc="left")) == (colours == 2)
    assert len({it.get_facecolor() for it in ax.patches}) == colours


def test_bytes_are_counted_at_both_ends_or_said_to_be_unknown():
    cluster = started(dl.Raft, network=dl.Network(count_bytes=True, latency=0)).run(until="1s")
    load = cluster.node_load(clients=True)
    assert sum(load.totals("bytes_sent").values()) == sum(load.totals("bytes_received").values())
    assert sum(load.totals("bytes_sent").values()) == cluster.metrics["bytes"] > 0
    assert load.totals("bytes_sent")[cluster.leader] > load.totals("bytes_received")[cluster.leader]
    unknown = dl.Raft(3, hardware="ideal").run(until="1s").node_load()
    assert np.isnan(unknown.columns["bytes_sent"]).all()
    for ask in (unknown.totals, lambda it: unknown.plot(quantity=it)):
        with pytest.raises(dl.ParameterError, match="count_bytes=True"):
            ask("bytes_sent")
    assert not plt.get_fignums()


def test_a_missing_service_time_is_said():
    load = started(dl.Raft, hardware="ideal").run(until="1s").node_load()
    assert not load.has_service and not load.matrix("utilization").any() and not load.matrix("queue_length").any()
    assert "no service time" in repr(load) and "no service time" in load.notes[0]
    assert any("no service time" in it.get_text() for ax in load.plot().figure.axes for it in ax.texts)
    with pytest.warns(dl.VacuousWarning, match="no service time"):
        load.plot(quantity="utilization")


def test_a_cluster_that_has_not_run_says_so():
    load = dl.Raft(3).node_load()
    assert len(load) == 3 and load.busiest() is None and load.totals("utilization")["n0"] == 0
    with pytest.warns(dl.VacuousWarning, match="run the cluster"):
        load.plot()


def test_a_node_reports_its_own_queue_until_it_crashes():
    cluster = dl.Cluster.of({"a": Reporter()}, hardware="ideal")
    for report in ({"length": 6, "workers": 4}, {"length": 3, "busy": 1, "workers": 4}, {"length": 0}, {"length": 2}):
        cluster.call("a", report)
        cluster.run_for("1s")
    load = cluster.crash("a").run_for("1s").node_load("1s")
    assert load.matrix("queue_length").tolist() == [[6, 3, 0, 2, 0]]
    assert load.matrix("utilization").tolist() == [[1, 0.25, 0, 1, 0]]


@pytest.mark.parametrize(
    ("report", "error"),
    [
        ({"length": -1}, dl.ParameterError),
        ({"length": 1.5}, dl.ParameterTypeError),
        ({"length": 1, "workers": True}, dl.ParameterTypeError),
        ({"length": 3, "busy": 2}, dl.ParameterError),
    ],
)
def test_a_bad_report_is_refused(report, error):
    cluster = dl.Cluster.of({"a": Reporter()})
    cluster.call("a", report)
    with pytest.raises(error, match=list(report)[-1]):
        cluster.run()


def test_a_discarded_input_leaves_the_queue():
    cluster = dl.Cluster.of({"a": Server(), "b": Server()}, service="1s").inject("b", "a", 0).run(until="500ms")
    (queued,) = cluster._world.pending()
    cluster._world.discard(queued["id"])
    assert cluster.run(until="2s").node_load().totals("queue_length")["a"] == pytest.approx(0.25)


def test_a_long_run_keeps_its_totals_in_bounded_space():
    raft = dl.Raft(3, seed=1, trace="off").run(until="10s")
    early = raft.node_load("5s")
    load = raft.run(until="600s").node_load("5s")
    assert (early.resolution, load.resolution) == (0.01, 1.0)
    assert (load.matrix("messages")[:, :2] == early.matrix("messages")).all()
    assert sum(load.totals("sent").values()) == raft.metrics["sent"]
    size = len(raft.save())
    assert len(raft.run(until="1800s").save()) < 1.2 * size


def test_forks_and_saves_continue_the_record():
    def columns(cluster):
        return {name: list(it) for name, it in cluster.node_load().columns.items() if "bytes" not in name}

    raft = started(dl.Raft, seed=1, service="4ms").run(until="0.9s")
    before, copies = columns(raft), [raft.fork(), dl.load(raft.save())]
    raft.fork(seed=2).run(until="6s")
    assert columns(raft) == before
    unread = started(dl.Raft, seed=1, service="4ms", trace="off").run(until="2s")
    for it in (raft, *copies):
        assert (columns(it.run(until="2s")), it.fingerprint) == (columns(unread), unread.fingerprint)


def test_an_old_save_says_what_it_lacks():
    raft = dl.load(ROOT / "tests/released/3a7d38f/files/saves/raft.distlab")
    saved_at, sent = raft.now, raft.metrics["sent"]
    lack = f"the load before {saved_at:g} s was not recorded"
    assert lack in repr(raft.node_load())
    load = dl.load(raft.run_for("1s").save()).node_load(clients=True)
    assert load.edges[0] == saved_at and lack in load.notes[0]
    assert sum(load.totals("sent").values()) == raft.metrics["sent"] - sent > 0
    assert any(lack in it.get_text() for ax in load.plot().figure.axes for it in ax.texts)
    with pytest.raises(dl.ParameterError, match=lack):
        raft.node_load(start=0)


def test_a_window_and_a_choice_of_nodes_select_from_the_whole():
    raft = started(dl.Raft, seed=1, service="1ms").run(until="2s")
    whole, part = raft.node_load("250ms"), raft.node_load("250ms", nodes=["n2", "n0"], start="0.5s", until="1.5s")
    assert part.edges.tolist() == [0.5, 0.75, 1, 1.25, 1.5]
    for quantity in ("requests", "messages", "utilization"):
        assert (part.matrix(quantity) == whole.matrix(quantity)[[2, 0], 2:6]).all()


def test_load_converts_to_data_frames():
    pl, pd = pytest.importorskip("polars"), pytest.importorskip("pandas")
    load = started(dl.Raft, seed=1, hardware="ideal").run(until="1s").node_load()
    frame = pl.DataFrame(load)
    assert frame.columns == list(load.columns) and frame["bytes_sent"].null_count() == len(load)
    assert dict(frame.group_by("node").agg(pl.col("requests").sum()).rows()) == load.totals()
    assert pd.DataFrame(load.columns).groupby("node")["sent"].sum().to_dict() == load.totals("sent")


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"every": "7ms"}, "every.*a multiple of 0.005 s"),
        ({"every": 0}, "every"),
        ({"start": "2s"}, "start.*before now"),
        ({"start": "1ms"}, "start.*a multiple"),
        ({"until": "3s"}, "until.*to now, 2 s"),
        ({"start": "1s", "until": "1s"}, "until.*after the start"),
        ({"nodes": []}, "nodes.*at least one"),
        ({"nodes": ["n0", "n0"]}, "nodes.*none twice"),
        ({"quantity": "load"}, "quantity.*utilization"),
        ({"quantity": []}, "quantity.*at least one"),
    ],
)
def test_bad_options_are_refused(options, problem):
    with pytest.raises(dl.ParameterError, match=problem):
        dl.plot.node_load(dl.Raft(3).run(until="2s"), **options)


def test_the_plot_takes_axes_for_one_quantity():
    raft = started(dl.Raft).run(until="1s")
    ax = plt.subplots()[1]
    assert dl.plot.node_load(raft, ax) is ax
    with pytest.raises(dl.ParameterError, match="a single quantity"):
        dl.plot.node_load(raft, ax, quantity=["sent", "received"])
    with pytest.raises(dl.ParameterError, match="every.*cluster.node_load"):
        raft.node_load().plot(every="1s")
    with pytest.raises(dl.UnknownNode):
        raft.node_load(nodes=["n9"])
