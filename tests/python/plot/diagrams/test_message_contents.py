"""Arrows of small space-time diagrams carry the labels of their messages, and kinds keep their colours."""

import itertools
import pickle
from collections import Counter

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from distlab.plot.common._kind_colours import TOGETHER, colours_of
from distlab.plot.diagrams._contents import payloads_of
from support.greeters import greeters


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


def labels(ax):
    return [it for it in ax.texts if it.get_gid() == "content" and it.get_visible()]


def words(ax):
    return [it.get_text() for it in labels(ax)]


def remarks(ax):
    return " ".join(it.get_text() for it in ax.texts if it.get_gid() != "content")


def two_proposals(**options):
    synod = dl.Synod(network=dl.Network(latency="1ms"), trace="full", **options)
    synod.propose("p0", "tea")
    synod.run_for("5ms").propose("p1", "coffee")
    return synod.run_for("5ms")


RECEIVED, SERIAL = [], itertools.count()


class Sender(dl.Node):
    def __init__(self, message=None):
        self.message = message

    def on_start(self, cx):
        if cx.nodes[0] == cx.id:
            cx.send(cx.nodes[1], self.message or ("serial", next(SERIAL)))

    def on_message(self, cx, sender, msg):
        print("got", msg)
        RECEIVED.append(msg)


def sending(message):
    return dl.Cluster.of([Sender(message), Sender(message)], trace="full").run_for("1s")


def legend(ax):
    return [text.get_text() for text in ax.get_legend().get_texts()]


def one_write():
    raft = dl.Raft(3, seed=1, trace="full", network=dl.Network(latency="1ms")).run_for("1s")
    raft.run_until(raft.client("ann").put("x", 0))
    start = raft.now
    raft.run_until(raft.client("ann").put("x", 1))
    return raft, (start, raft.now)


def test_arrows_and_the_legend_have_the_words_of_the_system():
    raft, window = one_write()
    ax = dl.plot.spacetime(raft, window)
    assert {"put(x=1)", "AppendEntries(x=1)", "ok"} <= set(words(ax))
    assert {"AppendEntries", "request", "response", "operation starts"} <= set(legend(ax))
    assert len(set(legend(ax))) == len(legend(ax))
    assert words(dl.plot.spacetime(raft, window, labels=["append_entries"], kinds=())) == ["AppendEntries(x=1)"]


def test_notes_have_the_words_of_the_system():
    ax = dl.plot.spacetime(dl.Raft(3, seed=1, trace="full").run_for("0.4s"), contents=False)
    assert "leader, term 1" in [text.get_text() for text in ax.texts if text.get_visible()]


def test_a_trace_that_does_not_name_its_protocols_is_drawn_with_its_kinds():
    raft, window = one_write()
    trace = pickle.loads(pickle.dumps(raft.trace))
    assert "AppendEntries" in legend(trace.plot(window))
    del trace._timeline["protocols"]
    assert "append_entries" in legend(trace.plot(window))
    trace._timeline = None
    assert "append_entries" in legend(dl.spacetime(trace, window).plot())


def test_a_kind_differs_from_a_mark_of_the_same_name_in_the_legend():
    assert legend(dl.plot.spacetime(sending(("timer", 1)))) == ["timer message"]


def test_a_label_is_whole_or_only_its_name_or_counted():
    cluster = sending(("offer", "a" * 20, "b" * 10))
    ax, seen = dl.plot.spacetime(cluster), []
    ax.figure.set_layout_engine("none")
    for size in [(10, 3), (1.2, 3), (0.2, 3)]:
        ax.figure.set_size_inches(size)
        ax.figure.draw_without_rendering()
        seen.append((words(ax), "no room to label 1 arrow" in remarks(ax)))
    assert seen == [([f"offer\n{'a' * 20}, {'b' * 10}"], False), (["offer"], False), ([], True)]


def test_a_dense_diagram_points_to_the_sequence_diagram():
    raft, window = one_write()
    assert "messages are too many to label: see dl.plot.sequence" in remarks(dl.plot.spacetime(raft))
    assert "dl.plot.sequence" not in remarks(dl.plot.spacetime(raft, window))


@pytest.mark.thorough
def test_notes_and_faults_cover_no_other_text():
    raft = dl.Raft(5, seed=1)
    for index in range(12):
        raft.run_for("0.3s").isolate(raft.nodes[index % 5]).run_for("0.2s").heal()
    ax = dl.plot.spacetime(raft)
    ax.figure.set_size_inches(5, 3)
    ax.figure.draw_without_rendering()
    boxes = [text.get_window_extent() for text in ax.texts if text.get_visible() and text.get_text().strip()]
    assert len(boxes) > 10 and "no room to label" in remarks(ax)
    assert not any(a.padded(-0.5).overlaps(b) for a, b in itertools.combinations(boxes, 2))


def test_the_diagram_of_a_violation_has_labels():
    synod = dl.Synod(acceptors=2, quorums=(1, 1), tries=1)
    synod.propose("p0", "tea"), synod.propose("p1", "coffee")
    violation = synod.explore(invariants=["OneValueChosen"], timing="synchronous").violation
    assert len(words(violation.plot())) >= 4


@pytest.mark.parametrize("size", [(10, 5), pytest.param((4, 2.5), marks=pytest.mark.thorough)])
def test_labels_cover_neither_each_other_nor_a_lane_after_the_figure_is_resized(size):
    ax = dl.plot.spacetime(two_proposals())
    ax.figure.set_size_inches(size)
    ax.figure.draw_without_rendering()
    boxes = [it.get_window_extent() for it in labels(ax)]
    assert not any(a.overlaps(b) for a, b in itertools.combinations(boxes, 2))
    assert not any(it.containsy(ax.transData.transform((0, lane))[1]) for it in boxes for lane in range(5))
    assert len(boxes) == 16 if size == (10, 5) else "no room to label" in remarks(ax)


def test_a_late_window_of_a_trace_has_its_own_contents():
    raft, window = one_write()
    trace = raft.trace
    raft.run_for("1s").crash("n0")
    assert words(trace.plot(window, labels=["request"])) == ["put(x=1)"]


def test_python_nodes_have_literal_labels_and_their_handlers_leave_no_mark(capfd):
    cluster = sending(("pay", "$x_$ \\"))
    before = list(RECEIVED), cluster.fingerprint
    capfd.readouterr()
    (label,) = labels(dl.plot.spacetime(cluster))
    assert (label.get_text(), label.get_parse_math()) == ("pay($x_$ \\)", False)
    assert (RECEIVED, cluster.fingerprint) == before
    assert capfd.readouterr() == ("", "")


def test_a_run_that_does_not_repeat_has_the_contents_that_it_sent():
    assert words(dl.plot.spacetime(sending(None))) == [f"serial({RECEIVED[-1][1]})"]


@pytest.mark.thorough
def test_manual_mode_forks_and_the_order_axis_have_contents():
    bank = dl.Bank(["p", "q"], every=0, trace="full", manual=True)
    bank.settle()
    copy = bank.fork()
    copy.transfer("p", "q", 37)
    copy.settle()
    (label,) = words(dl.plot.spacetime(copy, axis="order"))
    assert "37" in label


def contents(trace):
    return payloads_of(trace, {row["id"]: row["node"] for row in trace._rows_of("send", "duplicate")})


@pytest.mark.parametrize(
    "network", [{"loss": 1.0}, {"duplicate": 1.0}, {"interface": "1MB/s", "duplicate": 0.5, "loss": 0.3}], ids=str
)
def test_dropped_and_duplicated_messages_have_contents(network):
    bank = dl.Bank(["p", "q", "cut", "mute"], every=0, trace="full", network=dl.Network(**network))
    bank.isolate("cut").omit("mute", send=1)
    amounts = {"p": 3, "cut": 5, "mute": 7}
    for sender in list(amounts) * 8:
        bank.transfer(sender, "q", amounts[sender])
    trace = bank.run_for("1s").trace
    expected = {row["id"]: {"bank": {"money": amounts[row["node"]]}} for row in trace._rows_of("send", "duplicate")}
    assert contents(trace) == (expected, None) and len(expected) >= 24


def test_copies_of_a_cluster_or_a_trace_have_its_contents():
    synod = two_proposals()
    expected = contents(synod.trace)
    for trace in (synod.fork().trace, dl.load(synod.save()).trace, pickle.loads(pickle.dumps(synod.trace))):
        assert contents(trace) == expected and len(expected[0]) == 24


def test_a_diagram_says_which_contents_are_missing():
    large = sending(bytes(5 << 20))
    assert "no contents for 1 of 1 messages: too large" in remarks(dl.plot.spacetime(large))
    assert "too large" in dl.spacetime(large).payload["notice"]
    assert "not saved" in contents(dl.Trace(large.trace.columns, level="full"))[1]
    assert contents(greeters(seed=1, trace="full").run_for("1s").trace) == ({}, None)


class Flooder(dl.Node):
    def on_call(self, cx, op, call):
        for number in range(40):
            cx.send("n1", ("blob", number, bytes(1 << 20)))

    def on_message(self, cx, sender, msg):
        pass


def test_the_oldest_contents_are_evicted():
    cluster = dl.Cluster.of([Flooder(), Flooder()], trace="full")
    cluster.call("n0", "go")
    payloads, problem = contents(cluster.run_for("1s").trace)
    assert [number for _, number, _ in payloads.values()] == list(range(9, 40))
    assert problem == "no contents for 9 of 40 messages: only the latest are kept"


@pytest.mark.parametrize("kinds", [*TOGETHER, "mine yours theirs ours"], ids=lambda it: it[:24])
def test_a_kind_keeps_its_colour_whatever_else_is_in_the_plot(kinds):
    kinds = kinds.split()
    alone = {it: colours_of(Counter([it]))[it] for it in kinds}
    assert colours_of(Counter(kinds)) == alone
    assert len(set(alone.values())) == len(kinds)


def test_kinds_with_one_usual_colour_differ_where_they_meet():
    usual = {it: colours_of(Counter([it]))[it] for kinds in TOGETHER for it in kinds.split()}
    first, second, *_ = (it for it in usual if usual[it] == usual["prepare"])
    found = colours_of(Counter([first, second, second]))
    assert found[second] == usual[second] != found[first]


def test_a_degraded_link_is_named_in_a_diagram():
    synod = dl.Synod(trace="full").degrade_link(src="a1", delay="1ms").degrade_link(src="a2", delay="1ms")
    synod.propose("p0", "tea")
    synod.run_for("10ms")
    assert "a1 → all: delay" in remarks(dl.plot.spacetime(synod, contents=False))
    assert remarks(dl.plot.spacetime(synod.trace.columns, kinds=())).strip() == "link quality changes"


def test_equal_messages_on_one_arrow_are_counted():
    rpc = dl.Rpc("counter", nodes=["ann"], latency="10ms", trace="full")
    for _ in range(2):
        rpc.client("ann").call("Counter.Add", 1)
    found = words(dl.plot.spacetime(rpc.run_for("30ms")))
    assert found == ["2 \N{MULTIPLICATION SIGN} Counter.Add(1)", "result 1\n+ result 2"]
