"""The labels of PBFT, the generals, detectors, RPC, TCP, pools and clocks, and of the messages of any node."""

import socket

import pytest

import distlab as dl
from distlab.cluster.vocabulary import MAELSTROM, Vocabulary
from distlab.plot.diagrams._contents import payloads_of

FULL = {"trace": "full", "network": dl.Network(latency="1ms", fifo=True), "seed": 1}


def vocabulary_of(cluster):
    return Vocabulary(cluster.trace._timeline["protocols"], cluster.trace.columns["names"])


def labels(cluster):
    """Return the distinct labels of the messages that are no background, in the order of sending."""
    rows, vocabulary = list(cluster.trace.rows("send")), vocabulary_of(cluster)
    payloads, _ = payloads_of(cluster.trace, {row["id"]: row["node"] for row in rows})
    found = [vocabulary.message(row["node"], row["label"], payloads.get(row["id"])) for row in rows]
    return [*dict.fromkeys(label.text for label in found if not label.background)]


def notes(cluster):
    vocabulary = vocabulary_of(cluster)
    return {vocabulary.note(row["node"], row["label"], row["id"]) for row in cluster.trace.rows("note")} - {""}


def test_pbft_has_the_phases_of_its_paper():
    pbft = dl.Pbft(4, **FULL)
    pbft.run_until(pbft.client("ann").put("x", 1))
    phases = ["pre-prepare(seq 1, x=1)", "prepare(view 0, seq 1)", "commit(view 0, seq 1)"]
    assert labels(pbft) == ["put(x=1)", *phases, "ok"]


def test_a_traitor_relays_another_order():
    generals = dl.Generals(4, order="attack", traitors=["g3"], lie="flip", **FULL).run()
    assert labels(generals) == ["attack", "relays attack", "relays retreat"]


def test_swim_names_the_member_that_it_probes_and_suspects():
    swim = dl.Swim(3, **FULL).crash("n2").run(until="2.5s")
    assert {"ping", "ack", "ping-req(n2)", "ping(for n0)", "ping(n2 suspect)"} <= set(labels(swim))
    assert notes(swim) == {"suspects n2"}


def test_a_note_names_a_node_of_its_own_part():
    vocabulary = Vocabulary({"a": "load_balancer", "b": "load_balancer"}, ["a.s0", "a.lb0", "b.s0", "b.lb0"])
    assert vocabulary.note("b.lb0", "server ejected", 0) == "b.s0 ejected"


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, ["Counter.Add(5)", "result 5"]),
        ({"codec": "compact"}, ["Counter.Add(15 bytes)", "result, 2 bytes"]),
        ({"transport": "tcp"}, ["SYN(seq 100)", "SYN-ACK, seq 100, ack 101", "Counter.Add(5)", "result 5"]),
    ],
)
def test_an_rpc_shows_its_method_and_result(options, expected):
    rpc = dl.Rpc("counter", nodes=["ann"], **options)
    rpc.run_until(rpc.client("ann").call("Counter.Add", 5))
    assert labels(rpc) == expected


def test_tcp_shows_sequence_numbers():
    tcp = dl.Tcp([("connect",), ("send", 67)], [("listen",), ("recv", 67)]).run()
    handshake = ["SYN(seq 100)", "SYN-ACK, seq 300, ack 101", "ACK, ack 301"]
    assert labels(tcp) == [*handshake, "data(seq 101, 67 bytes)", "ACK, ack 168"]


def test_berkeley_shows_the_sign_of_each_adjustment():
    berkeley = dl.Berkeley(2, offsets={"m0": "25ms", "m1": "-10ms"}, **FULL).run_for("1s")
    assert labels(berkeley) == ["time request", "time, 26.0 ms", "time, -9.0 ms", "adjust(-20 ms)", "adjust(+15 ms)"]


class Store(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, 7)


def test_a_pool_shows_the_request_that_it_passes_on():
    site = dl.System({"web": dl.LoadBalancer(1, backend="db"), "db": dl.Cluster.of({"n0": Store()})}, **FULL)
    site.workload(1, limit=1, reads=1, keys=1)
    assert labels(site.run_for("1s")) == ["read(k0)", "ok, value 7"]


class Reporter(dl.Node):
    def on_start(self, cx):
        cx.send("a", ("report", 3))

    def on_message(self, cx, src, msg):
        pass


@pytest.mark.parametrize(
    ("algorithm", "expected"),
    [
        ("chandy_lamport", {"marker"}),
        ("lai_yang", {"record your state"}),
        ("naive", {"record your state"}),
    ],
)
def test_the_messages_of_a_snapshot_differ_from_those_of_the_application(algorithm, expected):
    cluster = dl.Cluster.of({"a": Reporter(), "b": Reporter()}, **FULL)
    cluster.run_for("5ms").snapshot("a", algorithm=algorithm).wait()
    assert set(labels(cluster)) == {"report(3)", "recorded state", *expected}


def test_a_load_report_is_not_the_report_of_a_snapshot():
    pool = dl.LoadBalancer(1, policy="least-connections", report_every="1ms", **FULL).run_for("5ms")
    assert labels(pool) == []
    pool.snapshot("lb0").wait()
    assert labels(pool) == ["marker", "recorded state"]


@pytest.mark.thorough
def test_the_packets_of_hosts_have_the_names_of_tcp():
    def connect():
        with socket.socket() as client:
            client.connect_ex(("b", 80))

    assert labels(dl.Hosts({"a": connect, "b": lambda: None}, **FULL).run_for("1s")) == ["SYN", "RST"]


def test_the_type_of_a_maelstrom_message_tells_replies_and_refusals():
    found = [Vocabulary({"": MAELSTROM}).message("n1", kind, None) for kind in ("read", "read_ok", "error")]
    assert [(label.is_reply, label.is_refusal) for label in found] == [(None, False), (True, False), (True, True)]
