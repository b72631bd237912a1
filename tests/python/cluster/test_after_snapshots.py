"""A completed snapshot changes nothing after it: sizes, kinds and lies reach the application's messages."""

import pytest

import distlab as dl

STILL = dl.Network(latency="1ms", bandwidth="100Mbit/s", fifo=True)  # draws no random number that markers could shift

BEFORE = pytest.mark.parametrize(
    ("algorithms", "restarts"),
    [(["lai_yang"], False), (["lai_yang"] * 3, False), (["chandy_lamport"], True), (["naive", "lai_yang"], True)],
    ids=["lai_yang", "three", "restart", "mixed"],
)


def prepared(cluster, algorithms, restarts):
    """Take the snapshots between 1 s and 2 s. A restart makes a node tag its messages, whatever the algorithm."""
    cluster.run(until="1s")
    for algorithm in algorithms:
        cluster.snapshot(algorithm=algorithm).wait()
    cluster.run(until="2s")
    if restarts:
        cluster.crash(*cluster.nodes).recover(*cluster.nodes)
    return cluster


@BEFORE
def test_messages_keep_their_declared_sizes(algorithms, restarts):
    def read_seconds(algorithms):
        gfs = dl.Gfs(nodes=3, seed=1, network=STILL).install({"/in": dl.Generated(16 * 2**20)})
        client = gfs.client("web")
        began = prepared(gfs, algorithms, restarts).run(until="30s").now
        gfs.run_until(client.read("/in", 0, 16 * 2**20))
        return gfs.now - began

    assert read_seconds(algorithms) == read_seconds([]) > 1.3


@BEFORE
def test_later_clients_cause_no_extra_message_or_byte(algorithms, restarts):
    def traffic(algorithms):
        pool = prepared(dl.LoadBalancer(2, network=STILL, seed=1), algorithms, restarts)
        pool.workload(rate=100, arrivals="fixed", until="5s")
        pool.run(until="3.005s")
        if algorithms:  # the clients, which were no part of the earlier snapshots, take part in this one
            assert pool.snapshot(algorithm="lai_yang").wait().consistent
        before = pool.run(until="4s").metrics
        after = pool.run(until="6s").metrics
        return before["kinds"].get("late", 0) < 10, after["sent"] - before["sent"], after["bytes"] - before["bytes"]

    assert traffic(algorithms) == traffic([])


def with_term_99(_to, message):
    for fields in message["raft"].values():
        fields["term"] = 99


@BEFORE
@pytest.mark.parametrize("lie", [{"set": {"term": 99}}, {"function": with_term_99}], ids=["set", "function"])
def test_lies_change_built_in_messages(algorithms, restarts, lie):
    raft = prepared(dl.Raft(3, seed=1, network=STILL), algorithms, restarts).run(until="3s")
    follower = next(node for node in raft.nodes if node != raft.leader)
    raft.lie(follower, kind="append_entries_reply", **lie).run_for("1s")
    assert raft.status(follower)["term"] >= 99


class Teller(dl.Node):
    def on_start(self, cx):
        self.heard = []

    def on_call(self, cx, op, call):
        cx.send("b", {"number": 5})
        cx.reply(op, None)

    def on_message(self, cx, sender, msg):
        self.heard.append(msg["number"])


@BEFORE
@pytest.mark.parametrize(("lie", "heard"), [({"set": {"number": 9}}, {9}), ({"slight": True}, {4, 6})])
def test_lies_change_the_messages_of_python_nodes_and_never_a_tag(algorithms, restarts, lie, heard):
    cluster = prepared(dl.Cluster.of({"a": Teller(), "b": Teller()}, network=STILL), algorithms, restarts)
    cluster.lie("a", **lie)
    for _ in range(30):
        cluster.call("a", "tell")
    assert set(cluster.run_for("1s").node("b").heard) == heard
