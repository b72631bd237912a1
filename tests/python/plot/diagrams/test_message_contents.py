"""Arrows of small space-time diagrams carry the contents of their messages, and kinds keep their colours."""

import itertools
import pickle
from dataclasses import dataclass
from typing import NamedTuple

import matplotlib.pyplot as plt
import numpy as np
import pytest

import distlab as dl
from distlab.plot.common._kind_colours import TOGETHER, colours_of
from distlab.plot.diagrams._contents import contents_of
from distlab.plot.diagrams._message_text import fields_of, in_full, wordings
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


def test_the_diagram_of_two_chosen_values_shows_both():
    synod = dl.Synod(acceptors=2, quorums=(1, 1), tries=1)
    synod.propose("p0", "tea"), synod.propose("p1", "coffee")
    violation = synod.explore(invariants=["OneValueChosen"], timing="synchronous").violation
    assert {"ballot=(1,p0)\nvalue=tea", "ballot=(1,p1)\nvalue=coffee"} <= set(words(violation.plot()))


@pytest.mark.parametrize("size", [(10, 5), pytest.param((4, 2.5), marks=pytest.mark.thorough)])
def test_labels_cover_neither_each_other_nor_a_lane_after_the_figure_is_resized(size):
    ax = dl.plot.spacetime(two_proposals())
    ax.figure.set_size_inches(size)
    ax.figure.draw_without_rendering()
    boxes = [it.get_window_extent() for it in labels(ax)]
    assert not any(a.overlaps(b) for a, b in itertools.combinations(boxes, 2))
    assert not any(it.containsy(ax.transData.transform((0, lane))[1]) for it in boxes for lane in range(5))
    assert len(boxes) == 16 if size == (10, 5) else f"{16 - len(boxes)} of 16 labels do not fit" in remarks(ax)


def test_a_late_window_of_a_trace_has_its_own_contents():
    synod = two_proposals()
    trace = synod.trace
    synod.run_for("1s").crash("a0")
    shown = " ".join(words(trace.plot(("5ms", "7ms"), labels=["promise"])))
    assert shown.count("ballot=(1,p1)\naccepted=((1,p0),tea)") == 3


def test_python_nodes_have_literal_labels_and_their_handlers_leave_no_mark(capfd):
    cluster = sending(("pay", "$x_$ \\"))
    before = list(RECEIVED), cluster.fingerprint
    capfd.readouterr()
    (label,) = labels(dl.plot.spacetime(cluster))
    assert (label.get_text(), label.get_parse_math()) == ("$x_$ \\", False)
    assert (RECEIVED, cluster.fingerprint) == before
    assert capfd.readouterr() == ("", "")


def test_a_run_that_does_not_repeat_has_the_contents_that_it_sent():
    assert words(dl.plot.spacetime(sending(None))) == [str(RECEIVED[-1][1])]


@pytest.mark.thorough
def test_manual_mode_forks_and_the_order_axis_have_contents():
    bank = dl.Bank(["p", "q"], every=0, trace="full", manual=True)
    bank.settle()
    copy = bank.fork()
    copy.transfer("p", "q", 37)
    copy.settle()
    assert words(dl.plot.spacetime(copy, axis="order")) == ["37"]


def contents(trace):
    return contents_of(trace, {row["id"]: row["label"] for row in trace._rows_of("send", "duplicate")})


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
    expected = {row["id"]: [("", str(amounts[row["node"]]))] for row in trace._rows_of("send", "duplicate")}
    assert contents(trace) == (expected, None) and len(expected) >= 24


def test_copies_of_a_cluster_or_a_trace_have_its_contents():
    synod = two_proposals()
    expected = contents(synod.trace)
    for trace in (synod.fork().trace, dl.load(synod.save()).trace, pickle.loads(pickle.dumps(synod.trace))):
        assert contents(trace) == expected and len(expected.fields) == 24


def test_a_diagram_says_which_contents_are_missing():
    large = sending(bytes(5 << 20))
    assert "no contents for 1 of 1 messages: too large" in remarks(dl.plot.spacetime(large))
    assert "too large" in dl.spacetime(large).payload["notice"]
    assert "not saved" in contents(dl.Trace(large.trace.columns, level="full")).problem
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
    fields, problem = contents(cluster.run_for("1s").trace)
    assert [int(content[0][1]) for content in fields.values()] == list(range(9, 40))
    assert problem == "no contents for 9 of 40 messages: only the latest are kept"


@dataclass(frozen=True)
class Vote:
    term: int
    granted: bool


class Pair(NamedTuple):
    left: int
    right: str


@pytest.mark.parametrize(
    ("payload", "kind", "expected"),
    [
        ("ping", "ping", ""),
        (("put", "x", {"a": 1}), "put", "x {a:1}"),
        ({"type": "put", "session": 3, "value": None}, "put", "session=3 value=None"),
        (Vote(2, True), "Vote", "term=2 granted=True"),
        (("pair", Pair(1, "a\nb")), "pair", "Pair(1,a\\nb)"),
        (("all", frozenset("fedcba")), "all", "{a,b,c,d,+2 more}"),
        (("blob", bytes(5_000)), "blob", "5,000 bytes"),
        ({"raft": {"request": {"command": {"apply": {"session": {"seq": 2}, "op": {"get": {"key": "k"}}}}}}}, "request", "get(k)"),
        ({"broadcast": {"data": {"after": [], "payload": {"session": True}}}}, "data", "payload={session:True}"),
    ],
)  # fmt: skip
def test_a_message_is_worded_without_its_kind(payload, kind, expected):
    assert in_full(fields_of(payload, kind)) == expected


def test_a_huge_message_has_a_small_label():
    for text in wordings(fields_of({f"field{it}": "x" * 10_000 for it in range(1_000)}, "dict")):
        assert len(text.splitlines()) <= 4
        assert max(map(len, text.splitlines())) <= 31


@pytest.mark.parametrize("kinds", [*TOGETHER, "mine yours theirs ours"], ids=lambda it: it[:24])
def test_a_kind_keeps_its_colour_whatever_else_is_in_the_plot(kinds):
    kinds = kinds.split()
    alone = {it: colours_of(np.array([it]))[it] for it in kinds}
    assert colours_of(np.array(kinds)) == alone
    assert len(set(alone.values())) == len(kinds)


def test_kinds_with_one_usual_colour_differ_where_they_meet():
    usual = {it: colours_of(np.array([it]))[it] for kinds in TOGETHER for it in kinds.split()}
    first, second, *_ = (it for it in usual if usual[it] == usual["prepare"])
    found = colours_of(np.array([first, second, second]))
    assert found[second] == usual[second] != found[first]


def test_a_degraded_link_is_named_in_a_diagram():
    synod = dl.Synod(trace="full").degrade_link(src="a1", delay="1ms").degrade_link(src="a2", delay="1ms")
    synod.propose("p0", "tea")
    synod.run_for("10ms")
    assert "a1 → all: delay" in remarks(dl.plot.spacetime(synod, contents=False))
    assert remarks(dl.plot.spacetime(synod.trace.columns, kinds=())) == "link quality changes"
