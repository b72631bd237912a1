"""The sequence diagram shows its subject legibly, and counts everything else."""

import re
from contextlib import nullcontext
from dataclasses import dataclass
from typing import NamedTuple

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from distlab.plot.sequences._run import Run
from distlab.plot.sequences._sequence import scene_of
from distlab.widgets._encode import encode
from support.catalogue import IGNORE_WARNINGS, SYSTEMS, WITH_WORKLOAD, start
from support.legible import faults


def texts(source, **options):
    ax = dl.plot.sequence(source, **options)
    return [text.get_text().replace("\n", " ") for text in ax.texts]


def caption(found):
    return next(text for text in found if text.startswith("Time is in order"))


def elected(nodes=3, seed=1, **options):
    return dl.Raft(nodes, seed=seed, trace="full", **options).run_for("1s")


def test_an_election_and_a_write_read_as_in_the_paper():
    raft = elected()
    raft.crash(raft.leader).run_for("0.5s").client("ann").put("x", 1)
    found = texts(raft.run_for("0.5s"), window=("0.99s", "2s"), title="Failover")
    expected = ["Failover", "crashes", "election timeout", "candidate, term 2", "RequestVote(term 2)", "vote granted"]
    expected += ["leader, term 2", "write(x, 1)", "AppendEntries(x=1)", "ok, index 3", "commits 3", "1,000.0 ms"]
    assert [text for text in expected if text not in found] == []
    assert found.count("RequestVote(term 2)") == 1
    assert re.search(r"Not drawn: heartbeats \(\d+ messages\)", caption(found))


def test_follow_takes_the_batches_of_an_operation_and_no_others():
    raft = elected(max_inflight=1)
    clients = [raft.client(name) for name in ("ann", "bob", "cy")]
    for client in clients:
        raft.run_until(client.get("x"))
    first = clients[0].put("a", 1)
    raft.run_for("0.6ms")
    later = [clients[1].put("b", 2), clients[2].put("c", 3)]
    raft.run_for("1s")
    of_first, of_last = " ".join(texts(raft, follow=first)), " ".join(texts(raft, follow=later[1]))
    assert "a=1" in of_first and "b=2" not in of_first and "bob" not in of_first
    assert re.search(r"AppendEntries\([^)]*c=3", of_last) and "ann" not in of_last


class Stale(dl.Node):
    value = None

    def on_call(self, cx, op, call):
        if call[0] == "write":
            self.value = call[2]
            cx.send("b", ("copy", call[1], call[2]))
        cx.reply(op, self.value if call[0] == "read" else None)

    def on_message(self, cx, sender, msg):
        self.value = msg[2]


def stale_read():
    cluster = dl.Cluster.of({"a": Stale(), "b": Stale()}, seed=1, hardware="ideal", trace="full")
    cluster.call("a", ("write", "y", 7))
    cluster.run_for("1s").call("a", ("write", "x", 1))
    cluster.run_for("0.1ms").call("b", ("read", "x"))
    return cluster.run_for("1s")


def test_follow_takes_a_failed_verdict():
    cluster = stale_read()
    found = texts(cluster, follow=cluster.history.check("linearizable"))
    assert "read(x) → 7" in found and "write(y, 7) → ok" not in found


def test_a_heartbeat_that_deposes_a_leader_is_drawn():
    raft = elected()
    old = raft.leader
    raft.isolate(old).run_for("1s").heal().run_for("0.2s")
    found = texts(raft, window=("1.99s", "2.2s"))
    assert "all links work again" in found and "follower" in found
    assert any(text.startswith("heartbeat(") for text in found)


class Retrier(dl.Node):
    def on_call(self, cx, op, call):
        self.on_timer(cx, "retry")

    def on_timer(self, cx, timer):
        cx.send("b", ("help",))
        cx.arm("retry", "100ms")

    def on_message(self, cx, sender, msg):
        pass


def test_equal_episodes_are_folded():
    cluster = dl.Cluster.of({"a": Retrier(), "b": Retrier()}, seed=1, trace="full").crash("b")
    cluster.call("a", "go")
    found = texts(cluster.run_for("100.05s"))
    assert "\N{MULTIPLICATION SIGN} 1,000, every 100 ms" in found and found.count("help") == 2
    assert "no response by 100 s" in found


@dataclass
class Vote:
    term: int
    granted: bool


class Ask(NamedTuple):
    key: str


class Sender(dl.Node):
    def __init__(self, to="b", msg=None):
        self.to, self.msg = to, msg

    def on_start(self, cx):
        if self.msg is not None:
            cx.send(self.to, self.msg)

    def on_message(self, cx, sender, msg):
        pass


@pytest.mark.parametrize(
    ("msg", "label"),
    [
        (("put", "x", 1), "put(x, 1)"),
        ("ping", "ping"),
        (5, "5"),
        ({"key": "x", "at": 2}, "key=x, at=2"),
        ({"type": "vote", "term": 2}, "vote(term=2)"),
        (Vote(2, True), "Vote(term=2, granted=True)"),
        (Ask("x"), "Ask(key=x)"),
        (("log", [(1, "a"), (1, "b")], "t" * 500, 18_000_001, 5), "log([(1, a), (1, b)], 500 characters, +2 more)"),
        (("put", "$a$", "x\ny"), "put($a$, x\\ny)"),
    ],
)
def test_the_messages_of_users_need_no_table(msg, label):
    ax = dl.plot.sequence(dl.Cluster.of({"a": Sender(msg=msg), "b": Sender()}, trace="full").run())
    (text,) = [text for text in ax.texts if text.get_text().replace("\n", " ") == label]
    assert "$" not in label or not text.get_parse_math()
    assert faults(ax.figure) == []


def test_messages_to_oneself_duplicates_losses_and_pauses_are_drawn():
    nodes = {"a": Sender("a", "remind"), "b": Sender("c", "twice"), "c": Sender("a", "gone")}
    cluster = dl.Cluster.of(nodes, seed=1, trace="full", manual=True)
    pending = {event["label"]: event["id"] for event in cluster.pending()}
    cluster.drop(pending["gone"])
    cluster.duplicate(pending["twice"])
    cluster.pause("c").inject("b", "a", "injected")
    cluster.manual = False
    found = texts(cluster.at("1s").resume("c").run(until="2s"))
    expected = ["remind", "twice", "twice (duplicate)", "gone", "lost", "paused for 1 s", "injected"]
    assert [text for text in expected if text not in found] == []


@IGNORE_WARNINGS
@pytest.mark.parametrize("name", WITH_WORKLOAD)
def test_every_message_is_drawn_or_counted_and_in_order(name):
    cluster = SYSTEMS[name](seed=2, trace="full").run_for("1s")
    start(name, cluster, rate=500, limit=3)
    cluster.at("1.002s").pause(cluster.nodes[0]).at("1.02s").resume(cluster.nodes[0]).run(until="1.06s")
    scene = scene_of(Run(cluster), None, (1.0, 1.06), None, background=False)
    rows = [row for row in cluster.trace.rows() if row["kind"] in ("send", "duplicate") and row["time"] >= 1.0]
    folded = sum(
        (fold.count_ - 1) * (arrow.to != step.lane)
        for fold in scene.folds
        for step in scene.steps[scene.steps.index(fold.first) : scene.steps.index(fold.last) + 1]
        for arrow in step.sent
    )
    drawn = sum(arrow.to != arrow.source.lane and arrow.source.time >= 1e9 for arrow in scene.arrows)
    hidden = scene.left_out.total() - scene.left_out["sent earlier"]
    assert drawn + folded + hidden == len(rows)
    assert [step.time for step in scene.steps] == sorted(step.time for step in scene.steps)


@pytest.mark.thorough
def test_a_large_run_gets_its_first_part_and_advice():
    raft = elected(5)
    raft.workload(3, rate=500)
    ax = dl.plot.sequence(raft.run_for("10s"))
    assert "only the first part" in caption([text.get_text().replace("\n", " ") for text in ax.texts])
    assert not faults(ax.figure)


@pytest.mark.thorough
def test_many_nodes_are_left_out_and_counted():
    ax = dl.plot.sequence(elected(41))
    words = caption([text.get_text().replace("\n", " ") for text in ax.texts])
    assert "other nodes" in words and "nodes=" in words
    assert not faults(ax.figure)


@pytest.mark.parametrize("size", [(5, 3), (9, 9)])
def test_the_diagram_fits_into_given_axes(size):
    raft = elected(hardware="ideal")
    raft.workload(1, limit=3, reads=0.5)
    _, ax = plt.subplots(figsize=size)
    with pytest.warns(dl.AssumptionWarning, match="too small") if size == (5, 3) else nullcontext():
        assert dl.plot.sequence(raft.run_for("1s"), ax=ax) is ax
    assert not faults(ax.figure)


def test_nodes_sets_the_lifelines_and_their_order():
    ax = dl.plot.sequence(elected(), nodes=["n2", "n0"])
    names = sorted(
        (text.get_position()[0], text.get_text()) for text in ax.texts if re.fullmatch(r"n\d", text.get_text())
    )
    assert [name for _, name in names] == ["n2", "n0"]


def test_a_part_and_a_system_follow_a_request_through_its_tiers():
    site = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.Raft(3)}, seed=1, trace="full").run_for("1s")
    load = site.workload(1, limit=1, reads=0)
    site.run_for("1s")
    whole, store = texts(site, follow=load), texts(site["db"], follow=site["db"].history)
    assert {"web.lb0", "db.n0", "db.n1", "db.n2"} <= set(whole) and "web.lb0" not in store
    assert all(any(text.startswith("AppendEntries(k") for text in found) for found in (whole, store))


def test_without_a_full_trace_the_error_names_the_option():
    with pytest.raises(dl.ParameterError, match='trace="full"'):
        dl.plot.sequence(dl.Raft(3).run_for("1s"))


def test_a_trace_that_began_late_says_so():
    raft = dl.Raft(3, seed=1).run_for("1s").set_trace("full")
    raft.client("ann").put("x", 1)
    assert "lacks the earlier messages" in caption(texts(raft.run_for("1s")))


def test_an_empty_diagram_says_why():
    with pytest.warns(dl.VacuousWarning, match="No message matches window"):
        dl.plot.sequence(elected(), window=(5, 6))


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"nodes": ["n9"]}, "n0, n1, n2"),
        ({"nodes": []}, "at least one"),
        ({"follow": "x"}, "an operation"),
        ({"follow": []}, "at least one"),
        ({"follow": [7]}, "an operation"),
        ({"window": (2, 1)}, "from < until"),
        ({"title": 3}, "title"),
    ],
)
def test_bad_arguments_are_named(options, message):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=message):
        dl.plot.sequence(elected(), **options)


def test_operations_of_another_run_and_passed_verdicts_are_refused():
    raft, other = elected(), elected(seed=2).run_for("1ms")
    op = other.client("ann").put("x", 1)
    other.run_for("1s")
    raft.run_for("1s")
    with pytest.raises(dl.ParameterError, match="another run"):
        dl.plot.sequence(raft, follow=op)
    other.run_until(other.client("ann").get("x"))
    with pytest.raises(dl.ParameterError, match="no counterexample"):
        dl.plot.sequence(other, follow=other.history.check("linearizable"))


def test_a_backoff_is_not_drawn_as_a_period():
    rpc = dl.Rpc("arith", nodes=["ann"], seed=1, trace="full", retry=dl.Retry("100ms", factor=2))
    rpc.crash("server").client("ann").call("ArithService.Multiply", {"A": 7, "B": 8})
    assert any(text.endswith("200 ms to 3.2 s apart") for text in texts(rpc.run(until="7s")))


class Equivocator(Sender):
    def on_start(self, cx):
        for to, msg in zip("bc", self.msg, strict=True):
            cx.send(to, msg)


@pytest.mark.parametrize(
    "messages",
    [
        [("propose", 1, 1, 0, "attack"), ("propose", 1, 1, 0, "retreat")],
        [("data", bytes([0]) * 99), ("data", bytes([1]) * 99)],
        [("at", 0.1234567), ("at", 0.1234568)],
    ],
)
def test_unequal_messages_never_share_a_label(messages):
    nodes = {"a": Equivocator(msg=messages), "b": Sender(), "c": Sender()}
    found = texts(dl.Cluster.of(nodes, trace="full").run())
    assert len({text for text in found if text.startswith(messages[0][0])}) == 2


def test_another_operation_at_the_same_time_is_not_followed():
    raft = elected()
    fork = raft.fork()
    raft.client("ann").put("x", 1)
    other = fork.client("ann").get("y")
    for follow in (other, fork.run_for("1s").history):
        with pytest.raises(dl.ParameterError, match="another run"):
            dl.plot.sequence(raft.run_for("1s"), follow=follow)


def test_deliveries_in_one_step_are_in_order():
    group = dl.Broadcast(3, reliability="best-effort", order="causal", seed=1, trace="full")
    group.script_messages("n0", "n2", ["9ms"]).broadcast("n0", "question")
    group.run_for("3ms").broadcast("n1", "answer")
    assert "delivers question, then answer" in " ".join(texts(group.run_for("20ms"))).replace("\n", " ")


def test_traitors_and_lies_are_named():
    assert "traitor" in texts(dl.Generals(4, traitors=["g0"], seed=1, trace="full").run_for("1s"))
    assert "n0 begins to lie" in texts(elected().lie("n0", slight=True).run_for("0.1s"), window=(0.99, 1.1))


def test_a_round_that_explains_a_response_is_drawn_whole():
    raft = elected(5, read_mode="read_index")
    raft.run_until(raft.client("ann").put("x", 1))
    read = raft.run_for("110ms").client("ann").get("x")
    assert set(raft.nodes) <= set(texts(raft.run_for("20ms"), follow=read))


def test_a_chain_passes_on_the_acknowledgment_of_its_tail():
    chain = dl.Chain(3, network=dl.Network(latency="1ms"), trace="full")
    chain.client("ann").put("x", 1)
    chain.run_for("1.5ms").client("bob").put("x", 2)
    acks = [text for text in texts(chain.run_for("20ms")) if text.startswith("ack")]
    assert sorted(acks) == ["ack, #1"] * 2 + ["ack, #2"] * 2


@pytest.mark.parametrize("is_cleared", [True, False])
def test_faults_from_before_the_rows_are_shown(is_cleared):
    raft = dl.Raft(7, seed=1, trace="full", limits={"trace_rows": 10**6 if is_cleared else 200})
    raft.campaign("n0").run_for("100ms").isolate("n3").pause("n4").crash("n2").run_for("3s")
    if is_cleared:
        raft.set_trace("full", clear=True)
    raft.client("ann").put("x", 1)
    window = (raft.now, raft.run_for("10ms").now)
    found = texts(raft, window=window)
    assert "down" in found and "paused" in found and not any("is cut" in text for text in found)
    assert scene_of(Run(raft), None, window, None, background=False).cut_off == [["n3"]]
    lanes = {
        line.get_ydata()[0]: line.get_linestyle()
        for line in dl.plot.spacetime(raft, window).lines
        if line.get_zorder() == 1
    }
    assert 2 not in lanes and lanes[4] != "-" == lanes[0]


def test_an_operation_that_began_before_the_window_has_its_result():
    raft = elected()
    raft.run_until(op := raft.client("ann").put("x", 1))
    found = texts(raft, window=(op.completed - 0.002, op.completed))
    assert "write(x, 1)" in found and any(text.startswith("→ ok after") for text in found)


class Holder(dl.Node):
    role = "idle"

    def on_call(self, cx, op, call):
        self.op, self.role = op, "waiting"
        if call == "ask":
            cx.send("b", "may I?")
        else:
            cx.arm("enter", "1ms")

    def on_timer(self, cx, timer):
        self.role = "inside"

    def on_message(self, cx, sender, msg):
        cx.reply(self.op)
        if msg == "may I?":
            cx.send(sender, "yes")

    def status(self):
        return {"role": self.role}


def test_a_role_from_before_the_followed_operation_is_not_drawn_as_its_effect():
    cluster = dl.Cluster.of({"a": Holder(), "b": Holder()}, seed=1, trace="full")
    cluster.call("b", "hold")
    op = cluster.run_for("3ms").call("a", "ask")
    scene = scene_of(Run(cluster.run()), [op], None, None, background=False)
    assert not scene.lifelines["b"].role.text
    assert not any(step.role for step in scene.steps if step.lane == "b")


def test_the_interactive_diagram_has_the_outages_from_before_its_rows():
    trace = elected().crash("n2").run_for("1s").set_trace("full", clear=True).run_for("0.1s").trace
    assert encode(trace, dl.causality(trace), range(len(trace)))["spans"] == [(2, 0, -1, "down")]


def test_a_rejected_update_and_a_falsified_message_are_marked():
    pair = dl.PrimaryBackup(2, detector=dl.Timeout("100ms"), trace="full").pause("n0")
    pair.client("ann").put("x", 1)
    assert any("rejects a stale message" in text for text in texts(pair.at("300ms").resume("n0").run(until="320ms")))
    raft = elected()
    raft.lie(raft.leader, set={"term": 0}, kind="append_entries").client("ann").put("x", 1)
    assert any(text.startswith("falsifies a message") for text in texts(raft.run_for("5ms"), window=("1s", "1.005s")))


def test_a_backoff_comes_with_its_timeout():
    pool = dl.LoadBalancer(2, work="1ms", timeout="50ms", retry=dl.Retry("1ms", tries=2), trace="full").crash("s0")
    request = pool.request()
    assert {"timeout", "backoff"} <= {text.partition(",")[0] for text in texts(pool.run(until="200ms"), follow=request)}


def test_a_later_crash_does_not_share_the_row_of_an_arrival():
    chain = dl.Chain(3, network=dl.Network(latency="1ms"), trace="full")
    chain.client("ann").put("x", 1)
    assert {"1.0 ms", "1.5 ms"} <= set(texts(chain.at("1.5ms").crash("n1").run(until="40ms")))
