"""A view converts only the part of a log, a state or a trace that it shows, and shows the same as if it read all."""

import copy
import warnings
from collections import Counter
from functools import partial

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from distlab._core import World
from distlab.cluster.nodes.portrait import LOG_TAIL
from distlab.cluster.observed import Observed
from distlab.plot.common._records import TextColumn
from distlab.widgets import _encode, _player
from support import pictures
from support.pictures import needs_node


@pytest.fixture(autouse=True)
def close_figures():
    yield
    plt.close("all")


@pytest.fixture
def summaries(monkeypatch):
    """Return a list that gets each summary that a view reads. Reading a whole one fails."""

    def shown_summary(*arguments):
        found.append(original(*arguments))
        return found[-1]

    found, original = [], Observed._shown_summary
    monkeypatch.setattr(Observed, "_shown_summary", shown_summary)
    return found


def joined():
    return dl.System({"web": dl.LoadBalancer(2, work="1ms", backend="db"), "db": dl.Raft(3)}, seed=1)


WITH_LOGS = {"raft": lambda: dl.Raft(3, seed=1), "paxos": lambda: dl.Paxos(3, seed=1), "joined": joined}


def loaded(name):
    cluster = WITH_LOGS[name]()
    cluster.workload(rate=500, reads=0, start="1s")
    return cluster.run(until="2.8s")


def entry_counts(summaries):
    return [len(summary.log.entries) for summary in summaries if summary.log]


@pytest.mark.parametrize("name", WITH_LOGS)
def test_a_player_reads_the_end_of_each_log_once_and_then_what_is_new(summaries, name):
    dl.player(loaded(name), events=200)
    counts = entry_counts(summaries)
    assert max(counts) == LOG_TAIL and len(counts) > 30
    assert sum(count > 40 for count in counts) == (6 if name == "joined" else 3)  # a system asks its part


@pytest.mark.parametrize("name", WITH_LOGS)
@pytest.mark.parametrize("plot", [dl.plot.cluster_ring, lambda cluster: dl.plot.logs(cluster, first=5, last=9)])
def test_a_plot_reads_no_whole_log(summaries, name, plot):
    plot(loaded(name))
    assert max(entry_counts(summaries)) == LOG_TAIL


@pytest.mark.parametrize("name", ["raft", "paxos"])
@pytest.mark.parametrize(("first", "last"), [(1, 9), (495, 505), (880, 2_000)])
def test_a_part_of_a_log_is_drawn_as_from_the_whole(name, first, last):
    cluster = loaded(name)
    whole = {node: cluster.node_summary(node).log for node in cluster.nodes}
    axes = [dl.plot.logs(source, first=first, last=last, words=True) for source in (cluster, whole)]
    part, expected = ([(text.get_position(), text.get_text()) for text in ax.texts] for ax in axes)
    assert part == expected and len(part) > 9


def test_a_view_shows_the_summary_of_a_subclass():
    class Crowned(dl.Raft):
        def node_summary(self, node):
            return dl.NodeSummary(badge="crown")

    assert "crown" in [text.get_text() for text in Crowned(3).plot_ring().texts]


def test_an_event_without_a_row_portrays_only_its_node(summaries):
    raft = dl.Raft(5, seed=1, hardware="datacenter")
    raft.workload(8, rate=2_000, start="1s")
    dl.player(raft.run(until="1.1s"), events=500)
    assert len(summaries) < 600


class Store(dl.Node):
    def on_start(self, cx):
        self.values = {}

    def on_call(self, cx, op, call):
        self.values[len(self.values)] = call
        cx.append(call)
        cx.reply(op)


def test_a_player_neither_copies_nor_formats_the_store_of_a_python_node(monkeypatch):
    cluster = dl.Cluster.of({"a": Store()})
    cluster.workload(["a"], rate=1_000)
    show, copied, deepcopy = dl.player(cluster.run(until="0.5s"), events=1), [], copy.deepcopy
    monkeypatch.setattr(copy, "deepcopy", lambda value, *rest: copied.append(value) or deepcopy(value, *rest))
    show.extend("50ms")
    assert not copied
    assert len(show._tables.states) > 30 and all(" items" in state for state in show._tables.states)
    assert cluster.node_summary("a").facts["values"] is not cluster.node("a").values


@pytest.mark.parametrize("kind", ["or-set", "g-set", "rga"])
def test_a_view_does_not_read_a_large_value_of_a_crdt(summaries, kind):
    crdt = dl.Crdt(kind, nodes=1)
    for count in 10, 1_100:
        for element in range(count):
            crdt.update("n0", *(("insert", 0, "a") if kind == "rga" else ("add", element)))
        crdt.run_for("10s").plot_ring()
    small, large = summaries
    assert small.facts["value"].startswith(("{0, 1", "'aaa"))
    assert large.facts == {"updates": crdt.status("n0")["updates"], "value": "too large to show"}


def traced():
    raft = dl.Raft(3, seed=1, trace="full", network=dl.Network(duplicate=0.05))
    raft.workload(4, rate=300)
    raft.at("0.5s").crash("n0", duration="1s").at("0.6s").pause("n1", duration="0.1s")
    return raft.run(until="2s")


def test_a_player_reads_only_the_end_of_a_long_trace(monkeypatch):
    def counted(*arguments, read=World.trace):
        sizes.append(len((found := read(*arguments))["kind"]))
        return found

    raft, sizes = dl.Raft(3, seed=1, trace="full"), []
    raft.workload(8, rate=2_000)
    rows = len(raft.run(until="5s").trace)
    monkeypatch.setattr(World, "trace", counted)
    dl.player(raft, events=10)
    assert 0 < sum(sizes) < rows / 3


def test_a_fork_without_its_trace_equals_one_that_has_cleared_it():
    raft = traced()
    rows = raft.trace.rows()
    quick, cleared = raft._fork_with_new_trace().run_for(0.1), raft.fork().set_trace("full", clear=True).run_for(0.1)
    assert quick.fingerprint == cleared.fingerprint and quick.trace.gap == cleared.trace.gap
    assert quick.trace.columns["id"].tolist() == cleared.trace.columns["id"].tolist() != []
    assert raft.trace.rows() == rows


def test_a_player_knows_the_send_time_of_an_old_message(monkeypatch):
    raft = dl.Raft(3, seed=1, trace="full").run(until="1s")
    follower = next(node for node in raft.nodes if node != raft.leader)
    raft.degrade_link(raft.leader, follower, delay="10s").run(until="3s")
    expected = _player._sent_ns(raft)
    monkeypatch.setattr(_player, "LONG_TRACE", 4)
    assert _player._sent_ns(raft) == expected and min(expected.values()) < 1.1e9


@pytest.mark.parametrize("view", [dl.plot.spacetime, dl.spacetime])
def test_a_window_decodes_few_rows(monkeypatch, view):
    def decode(column, rows):
        words = original(column, rows)
        decoded["rows"] += words.size
        return words

    raft, decoded, original = traced(), Counter(), TextColumn.__getitem__
    monkeypatch.setattr(TextColumn, "__getitem__", decode)
    monkeypatch.setattr(_encode, "MARGIN", 20)
    view(raft, window=(1.8, 1.81))
    assert 0 < decoded["rows"] < len(raft.trace) / 10


def test_a_plotted_window_converts_few_rows_of_a_cluster(monkeypatch):
    raft = traced()
    rows = len(raft.trace)
    monkeypatch.delattr(Observed, "trace")
    dl.plot.spacetime(raft, window=(1.8, 1.81))
    assert 0 < len(raft._trace_window(1.8, 1.81)[0]) < rows / 10


def pixels(source, **options):
    with warnings.catch_warnings(action="ignore"):  # an empty window has a notice too
        figure = dl.plot.spacetime(source, **options).figure
    figure.canvas.draw()
    return bytes(figure.canvas.buffer_rgba())


@pytest.mark.parametrize("make", [partial(dl.Raft, 3, seed=1), partial(dl.Dynamo, 3, seed=1), joined])
@pytest.mark.parametrize("window", [(0, 0.3), (1.05, 1.1), (1.39, 1.42), (1.7, 1.75), (1.99, 2.5), (9, 10)], ids=str)
def test_a_window_of_a_cluster_equals_that_of_its_whole_trace(make, window):
    cluster = make().set_trace("full")
    *_, slow, paused, crashed = cluster.nodes
    cluster.workload(2, rate=60)
    cluster.at(0.6).degrade_link(crashed, slow, delay="0.8s", duplicate=0.2, loss=0.2, duration=1)
    cluster.at(1).crash(crashed, duration=0.4).at(1.6).pause(paused, duration=0.3)
    cluster.run(until=2)
    assert pixels(cluster, window=window) == pixels(cluster.trace, window=window)


@needs_node
def test_the_loaded_rows_of_a_diagram_agree_with_the_whole(monkeypatch, tmp_path):
    script = """const d = await m.decode(v.payload), is = m.events(d);
    return { first: d.first_row, time: d.time, spans: d.spans, texts: [...d.contents], link: d.link,
      stamps: m.lamport(d).map((stamp, row) => stamp * is[row]) };"""
    raft = traced()
    monkeypatch.setattr(_encode, "MARGIN", 50)
    views = dl.spacetime(raft, window=(1.2, 1.22)), dl.spacetime(raft, window=(1.2, 1.22), details={})
    part, whole = (pictures.in_node(tmp_path, "spacetime.js", script, payload=view.payload) for view in views)
    first, count = part["first"], len(part["time"])
    assert first > 1_000 and count < 500 and len(whole["time"]) == len(raft.trace)
    assert all(part[name] == whole[name][first : first + count] for name in ("time", "stamps"))
    inside = [row for row, time in enumerate(part["time"]) if 1.2 <= time <= 1.22]
    assert inside and all(part["link"][row] == whole["link"][first + row] for row in inside)
    assert part["texts"] and all([first + row, text] in whole["texts"] for row, text in part["texts"])
    assert part["spans"] == [[0, 0, -1, "down"]]
    assert f"rows {first:,} to" in views[0].payload["notice"] and views[1].payload["notice"] is None
