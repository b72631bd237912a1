"""Without a fault, the clocks of live nodes agree with the order of requests and messages."""

import os
import signal
import time

import pytest

import distlab as dl
from support import mock_ssh
from support.live_probes import request, result
from support.tiers import slow

pytestmark = [pytest.mark.thorough, pytest.mark.filterwarnings("ignore:nondeterministic handler:RuntimeWarning")]


class Timekeeper(dl.Node):
    """Tells its time, and passes a list back and forth to which each node adds its time."""

    def on_start(self, cx):
        self.offset = cx.now - time.monotonic()

    def on_call(self, cx, op, call):
        if call[0] == "pass":
            cx.send(call[1], (op, [cx.now]))
        else:
            cx.reply(op, cx.now if call[0] == "now" else cx.now - time.monotonic() - self.offset)

    def on_message(self, cx, sender, msg):
        op, times = msg
        if len(times) < 200:
            cx.send(sender, (op, [*times, cx.now]))
        else:
            cx.reply(op, times)


def timekeepers():
    return dl.Cluster.of({"a": Timekeeper(), "b": Timekeeper()})


def start_late(cluster):
    """Restart ``a``, and let it read the message that starts it a second after that was sent."""
    b = cluster.process("b")["pid"]
    os.kill(b, signal.SIGSTOP)  # for 3 s, `a` waits for this peer
    cluster.crash("a").at(cluster.now + 0.1).recover("a")
    assert cluster.run_until(lambda: cluster.process("a")["address"], timeout="30s")
    a = cluster.run_for("1s").process("a")["pid"]
    os.kill(a, signal.SIGSTOP)
    cluster.run_for("3s")
    os.kill(b, signal.SIGCONT)
    os.kill(a, signal.SIGCONT)


@pytest.fixture(params=["local", slow("remote and late")])
def cluster(request, tmp_path):
    hosts = None if request.param == "local" else {"a": mock_ssh.host(tmp_path)}
    with timekeepers().live(hosts=hosts) as cluster:
        if hosts:
            start_late(cluster)
        yield cluster


def test_a_node_handles_a_request_between_its_invocation_and_its_completion(cluster):
    for node in "ab" * 100:
        now = result(cluster, op := cluster.call(node, ("now", None)))
        assert op.invoked <= now <= op.completed


def test_a_message_arrives_after_it_was_sent(cluster):
    # The request reaches the node that started on time, so only messages can advance the other clock.
    attempts = (cluster.call("b", ("pass", "a")) for _ in range(30))  # the nodes may still have to connect
    times = next(op.result for op in attempts if cluster.run_until(op, timeout="2s"))
    assert len(times) == 200
    assert times == sorted(set(times))


@pytest.mark.slow
def test_the_clock_of_a_local_node_does_not_jump_after_a_late_start():
    with timekeepers().live() as cluster:
        start_late(cluster)
        assert abs(request(cluster.run_for("1s"), "a", "jump")) < 0.5
