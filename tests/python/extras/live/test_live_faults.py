"""Each fault of a live cluster, observed by nodes written in Python."""

import pytest

import distlab as dl
from support.live_probes import probes, request, result


@pytest.fixture(scope="module")
def shared():
    with probes().live() as cluster:
        yield cluster


@pytest.fixture
def cluster():
    with probes().live() as cluster:
        yield cluster


def received_until(cluster, message, node="b"):
    """Wait until a node has received a message, and return all that it has received."""
    assert cluster.run_until(lambda: message in cluster.node(node).received, timeout="30s")
    return request(cluster, node, "received")


@pytest.mark.thorough
def test_messages_wait_for_the_disk_and_a_crash_loses_unsynced_writes(cluster):
    first = {"set": frozenset({1, 2}), "pair": (b"\x00", 1.5)}
    assert request(cluster, "a", "write", "b", first) == (first, 1)
    op = cluster.disk_slow("a", extra="1h").call("a", ("write", "b", 2))
    assert ("durable", 2) not in received_until(cluster, ("early", 2))
    assert op.status == "pending"
    cluster.crash("a").disk_slow("a").recover("a")
    assert request(cluster, "a", "read") == (first, 1)
    assert op.status != "ok"
    assert ("durable", 2) not in request(cluster, "b", "received")
    assert request(cluster.wipe("a").recover("a"), "a", "read") == (None, 1)


LOSSES = {
    "cut": (lambda it: it.cut("b", "a"), lambda it: it.restore_link("a", "b")),
    "oneway": (lambda it: it.cut("a", "b", oneway=True), lambda it: it.restore_link("a", "b", oneway=True)),
    "partition": (lambda it: it.partition(["a"], ["b"]), lambda it: it.heal()),
    "isolate": (lambda it: it.isolate("b"), lambda it: it.heal()),
    "loss": (lambda it: it.degrade_link("a", "b", loss=1), lambda it: it.degrade_link("a", "b")),
}


@pytest.mark.parametrize("name", LOSSES)
def test_a_broken_link_drops_messages_and_does_not_keep_them(shared, name):
    inject, repair = LOSSES[name]
    request(inject(shared), "a", "send", "b", (name, "during"))
    if name in ("oneway", "loss"):
        request(shared, "b", "send", "a", name)
        received_until(shared, name, "a")
    request(repair(shared), "a", "send", "b", (name, "after"))
    assert (name, "during") not in received_until(shared, (name, "after"))


def test_weather_duplicates_and_delays(shared):
    request(shared.degrade_link(duplicate=1), "a", "send", "b", "twice")
    began = shared.degrade_link(delay="100ms").now
    request(shared, "a", "send", "b", "late")
    assert received_until(shared, "late").count("twice") == 2
    assert shared.degrade_link().now >= began + 0.1


def test_a_paused_node_keeps_its_requests_and_shows_its_last_state(shared):
    calls = shared.node("a").calls
    op = shared.pause("a").call("a", ("read", None, None))
    assert not shared.run_until(op, timeout="50ms")
    assert shared.up("a")
    assert shared.node("a").calls == calls
    assert result(shared.resume("a"), op)[1] == calls + 1


@pytest.mark.thorough
def test_disk_work_completes(shared):
    assert request(shared, "a", "work", None, 1000) == "fired"


@pytest.mark.slow
@pytest.mark.parametrize("verb", ["slow", "disk_slow"])
def test_delays_and_clock_offsets_outlast_a_crash(cluster, verb):
    getattr(cluster, verb)("a", extra="200ms").skew("a", offset="1h")
    for _ in range(2):
        result(cluster, op := cluster.call("a", ("write", "b", 1)))
        assert op.latency >= 0.2
        assert request(cluster, "b", "now") < 3600 < request(cluster, "a", "now") < 7200
        cluster.crash("a").recover("a")


@pytest.mark.slow
def test_without_fsync_a_reply_does_not_wait_for_the_disk():
    with probes(disk=dl.Disk(fsync=False)).live() as cluster:
        request(cluster.disk_slow("a", extra="1h"), "a", "write", "b", 1)
        assert request(cluster.crash("a").recover("a"), "a", "read") == (None, 1)


@pytest.mark.slow
def test_a_watcher_is_told_of_a_crash_but_not_of_a_cut(cluster):
    request(cluster, "b", "watch", "a")
    assert request(cluster.cut("a", "b").run_for("200ms").heal(), "b", "received") == []
    assert received_until(cluster.crash("a", lose_unsynced=False), ("down", "a")) == [("down", "a")]


@pytest.mark.slow
def test_each_node_and_incarnation_draws_other_numbers(cluster):
    drawn = [request(cluster, it, "choose") for it in "ab"]
    drawn.append(request(cluster.crash("a").recover("a"), "a", "choose"))
    assert len(set(map(tuple, drawn))) == 3


@pytest.mark.thorough
def test_faults_and_code_of_the_original_are_carried_over():
    original, seen = dl.Raft(3), []
    original.client("ann")
    original.cut("n0", "n1").crash("n1").at("20ms").crash("n2").do(seen.append)
    fingerprint = original.fingerprint
    with original.live() as raft:
        assert (raft.clients, raft.cuts) == (["ann"], original.cuts)
        assert seen == []
        raft.run_for("30ms")
        assert [raft.process(it)["pid"] is None for it in raft.nodes] == [False, True, True]
        assert seen == [raft]
    assert (original.now, original.fingerprint, original.up("n2")) == (0, fingerprint, True)


@pytest.mark.slow
def test_a_nemesis_injects_every_supported_hazard():
    kinds = ["crash", "process_crash", "pause", "slow", "isolate", "partition", "cut", "oneway_cut", "lossy"]
    kinds += ["duplicates", "clock_jump", "ring", "bridge"]
    with dl.Raft(5, seed=2).live() as raft:
        raft.workload(clients=3, rate=50, until=raft.now + 3)
        raft.nemesis(*(dl.Hazard(it, every=("0.3s", "2s"), lasts="0.1s") for it in kinds), until=raft.now + 3)
        result(raft.run_for("3s"), raft.client("ann").put("x", 1))
    assert len(list(raft.trace.rows("fault"))) >= 2 * len(kinds)
    raft.history.check("linearizable").raise_if_bad()
