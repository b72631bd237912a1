"""The event loop of live nodes, and the reports from which their owner builds the trace and the metrics."""

import os
import signal

import numpy as np
import pytest

import distlab as dl

pytestmark = [
    pytest.mark.filterwarnings("ignore:free syncs"),
]


def start(**options):
    class Relay(dl.Node):
        def __init__(self):
            self.seen = []

        def on_start(self, cx):
            while os.path.exists(cx.disk or ""):
                os.sched_yield()

        def on_call(self, cx, op, call):
            match call:
                case ("send", to, msg):
                    cx.send(to, msg)
                case ("write", value):
                    cx.write(value)
                case ("spin",):
                    cx.send(cx.id, "spin")
                    cx.arm("stop", "5ms")
            cx.reply(op, self.seen)

        def on_message(self, cx, sender, msg):
            if msg != "spin":
                self.seen.append(msg)
            elif "stop" not in self.seen:
                cx.send(cx.id, msg)

        def on_timer(self, cx, name):
            self.seen.append(name)

        def status(self):
            return {"seen": self.seen}

    return dl.Cluster.of({"a": Relay(), "b": Relay()}, **options).live()


def request(cluster, node, *call):
    op = cluster.call(node, call)
    assert cluster.run_until(op, timeout="30s")
    return op.result


def test_a_full_trace_is_causally_ordered_and_agrees_with_the_metrics():
    with dl.Raft(3, trace="full").live() as raft:
        client = raft.client("ann")
        for value in range(20):
            assert raft.run_until(client.put("x", value), timeout="30s")
        for node in raft.nodes:
            raft.pause(node)
    columns, metrics = raft.trace.columns, raft.metrics
    rows = {kind: np.flatnonzero(columns["kind"] == code) for code, kind in enumerate(columns["kinds"])}
    sends = {columns["id"][row]: row for row in rows["send"]}
    assert (np.diff(columns["time"]) >= 0).all()
    assert len(sends) == metrics["sent"] >= len(rows["deliver"]) > 80
    for row in rows["deliver"]:
        send = sends[columns["id"][row]]
        assert send < row
        assert (columns["node"][send], columns["label"][send]) == (columns["peer"][row], columns["label"][row])
    for kind in ("write", "sync", "timer"):
        assert len(rows[kind]) == metrics[f"{kind}s"] > 0


@pytest.mark.thorough
def test_a_cut_during_a_pause_applies_before_the_next_input():
    with start() as cluster:
        cluster.pause("b")
        request(cluster, "a", "send", "b", "dropped")
        cluster.cut("a", "b").resume("b")
        assert cluster.run_until(lambda: cluster.metrics["cut"] == 1, timeout="30s")
        assert request(cluster, "b", "read") == []


@pytest.mark.thorough
def test_messages_to_oneself_do_not_starve_timers():
    with start() as cluster:
        request(cluster, "a", "spin")
        assert cluster.run_until(lambda: cluster.status("a")["seen"] == ["stop"], timeout="30s")


@pytest.mark.slow
def test_others_serve_while_a_scheduled_recovery_is_unfinished(tmp_path):
    gate = tmp_path / "gate"
    gate.touch()
    with start() as cluster:
        request(cluster, "b", "write", str(gate))
        cluster.crash("b").at(cluster.now + 0.01).recover("b")
        assert cluster.run_until(lambda: cluster.up("b"), timeout="30s")
        waiting = cluster.call("b", ("read",))
        assert request(cluster, "a", "read") == []
        assert waiting.status == "pending"
        gate.unlink()
        assert cluster.run_until(waiting, timeout="30s")


@pytest.mark.slow
def test_a_silent_node_is_shown_as_it_last_was():
    with start() as cluster:
        request(cluster, "a", "send", "b", 1)
        assert cluster.run_until(lambda: cluster.status("b")["seen"] == [1], timeout="30s")
        pid = cluster.process("b")["pid"]
        os.kill(pid, signal.SIGSTOP)
        request(cluster, "a", "send", "b", 2)
        assert cluster.status("b")["seen"] == [1]
        os.kill(pid, signal.SIGCONT)
        assert cluster.run_until(lambda: cluster.status("b")["seen"] == [1, 2], timeout="30s")


@pytest.mark.slow
def test_faults_of_one_instant_are_executed_in_order():
    with start() as cluster:
        request(cluster, "b", "write", "kept")
        cluster.at(cluster.now + 0.05).crash("b").recover("b").crash("b").recover("b").pause("b")
        cluster.run_for("500ms")
        op = cluster.call("b", ("read",))
        assert not cluster.run_until(op, timeout="200ms")
        assert cluster.resume("b").run_until(op, timeout="30s")
        assert cluster.state("b")["disk"] == "kept"


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::distlab.NoEffectWarning")  # it crashes the leader as soon as there is one
def test_a_fault_aimed_at_the_leader_hits_it_and_its_disk_stays_readable():
    with dl.Raft(3).live() as raft:
        assert raft.run_until(raft.client("ann").put("x", "durable"), timeout="30s")
        assert raft.run_until(lambda: not all(map(raft.crash("leader").up, raft.nodes)), timeout="30s")
        (victim,) = (it for it in raft.nodes if not raft.up(it))
    assert "durable" in str(raft.state(victim))


@pytest.mark.slow
def test_a_probe_counts_a_slowdown_as_service_time():
    with start() as cluster:
        cpu_ns, inputs = cluster.slow("a", extra="10s")._live.probe(10**7)["cpu"]["a"]
    assert cpu_ns / inputs >= 10e9


@pytest.mark.slow
def test_messages_beyond_the_limit_for_a_paused_peer_are_counted_and_dropped():
    class Flood(dl.Node):
        def on_call(self, cx, op, call):
            for _ in range(70):
                cx.send("b", bytes(2**20))
            cx.reply(op)

    with dl.Cluster.of({"a": Flood(), "b": Flood()}).live() as cluster:
        request(cluster.pause("b"), "a", "flood")
        assert 6 <= cluster.metrics["lost"] == cluster.metrics["notes"]["overflow"] <= 9
