"""A large message of a live cluster arrives, or raises an error that names the limit."""

import pytest

import distlab as dl
from support.live_probes import result

pytestmark = pytest.mark.filterwarnings("ignore:free syncs:RuntimeWarning")

MB = 1_000_000
PATIENT = {"election_timeout": ("2s", "4s"), "heartbeat": "500ms", "timeout": "3s"}


class Relay(dl.Node):
    """Sends messages of the requested sizes, and records the sizes that it receives."""

    def on_start(self, cx):
        self.sizes = []

    def on_message(self, cx, sender, msg):
        self.sizes.append(len(msg))

    def on_call(self, cx, op, call):
        for size in call[2]:
            cx.send("b", "x" * size)
        cx.reply(op)

    def status(self):
        return {"sizes": self.sizes}


def relays():
    return dl.Cluster.of({"a": Relay(), "b": Relay()}).live()


@pytest.mark.slow
@pytest.mark.parametrize("sizes", [[66 * MB, 1], [40 * MB, 40 * MB, 1]])
def test_large_messages_and_those_behind_them_arrive(sizes):
    with relays() as cluster:
        cluster.call("a", ("send", None, sizes))
        assert cluster.run_until(lambda: cluster.run_for("0.1s").status("b")["sizes"] == sizes, timeout="5min")


@pytest.mark.slow
def test_a_large_request_and_its_response_arrive():
    with dl.Chain(1, timeout="5min").live() as chain:
        assert chain.run_until(lambda: chain.head, timeout="30s")
        result(chain, chain.client("ann").put("k", "x" * 70 * MB))
        assert len(result(chain, chain.client("ann").get("k"))) == 70 * MB


@pytest.mark.slow
def test_a_request_beyond_the_limit_raises_an_error_that_names_it():
    with dl.Raft(1).live() as raft, pytest.raises(dl.LiveError, match=r"limit.* 500 MB"):
        raft.client("ann").put("k", "x" * 501 * MB)


@pytest.mark.slow
def test_a_python_node_has_the_limit_that_it_has_in_a_simulation():
    with relays() as cluster:
        cluster.call("a", ("send", None, [70 * MB]))
        with pytest.raises(dl.SerializationError, match="64 MB"):
            cluster.run_for("5min")


@pytest.mark.slow
@pytest.mark.parametrize("system", [dl.Paxos, dl.Raft])
def test_a_follower_that_has_missed_more_than_the_backlog_catches_up(system):
    with system(3, **PATIENT).live() as cluster:
        assert cluster.crash("n2").run_until(cluster.has_leader, timeout="60s")
        for index in range(22):
            result(cluster, cluster.client("ann").put("k", f"{index:{3 * MB}}"))
        cluster.recover("n2")
        assert cluster.run_until(lambda: cluster.run_for("0.1s").status("n2")["applied"] >= 22, timeout="5min")


def test_paxos_catches_up_in_batches_of_bounded_size():
    paxos = dl.Paxos(3, seed=1).crash("n2")
    for index in range(6):
        result(paxos, paxos.client("ann").put("k", f"{index:{2 * MB}}"))
    paxos.recover("n2")
    applied = set()
    assert paxos.run_until(lambda: applied.add(paxos.status("n2")["applied"]) or 6 in applied, timeout="1s")
    assert applied == {0, 2, 4, 6}
