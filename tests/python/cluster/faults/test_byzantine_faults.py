"""Byzantine faults, injected from Python."""

import numpy as np
import pytest

import distlab as dl


class Voter(dl.Node):
    def __init__(self):
        self.heard = []

    def on_call(self, cx, op, call):
        for to in cx.nodes:
            if to != cx.id:
                cx.send(to, call)
        cx.reply(op)

    def on_message(self, cx, sender, msg):
        self.heard.append((sender, msg))


def heard(lie, says):
    cluster = dl.Cluster.of([Voter(), Voter(), Voter()], seed=3)
    lie(cluster)
    for it in says:
        cluster.call("n0", it)
        cluster.run_for("1s")
    return [cluster.node(name).heard for name in ("n1", "n2")]


def test_messages_of_python_nodes_can_be_altered():
    vote = {"vote": False, "terms": [1, 2]}
    one, other = heard(lambda it: it.lie("n0", set={"vote": True, "terms.1": 9}, peer="n1"), [vote])
    assert (one, other) == ([("n0", {"vote": True, "terms": [1, 9]})], [("n0", vote)])
    one, other = heard(lambda it: it.lie("n0", sender="n2"), ["hello"])
    assert (one, other) == ([("n2", "hello")], [("n0", "hello")])
    one, _ = heard(lambda it: it.lie("n0", replay=True), [1, 2])
    assert one == [("n0", 1), ("n0", 1)]
    one, _ = heard(lambda it: it.lie("n0", slight=True, rate=0.9), [(True, 5)] * 30)
    assert {msg for _, msg in one} == {(True, 5), (False, 5), (True, 4), (True, 6)}


def test_a_field_can_be_set_to_any_value():
    whole = {"pair": (1, 2), "data": b"abc", "names": {"a"}}
    lies = {"pair": (3, 4), "data": b"xyz", "names": {"b"}, "term": np.int64(7)}
    one, _ = heard(lambda it: it.lie("n0", set=lies), [whole])
    assert one == [("n0", {"pair": (3, 4), "data": b"xyz", "names": {"b"}})]
    one, _ = heard(lambda it: it.lie("n0", set={"pair": (3, 4), "data": np.True_}), [{"keep": whole}])
    assert one == [("n0", {"keep": whole | {"pair": (3, 4), "data": True}})]
    gfs = dl.Gfs(3, seed=1).run_for("1s")
    ann = gfs.client("ann")
    for step in (lambda: ann.create("/f"), lambda: ann.write("/f", 0, b"true")):
        step()
        gfs.run_for("1s")
    for server in gfs.chunkservers:
        gfs.lie(server, set={"content": dl.Content(b"lie!")})
    read = ann.read("/f", 0, 4)
    gfs.run_for("1s")
    assert read.result == b"lie!"


def test_a_function_can_replace_any_message():
    def equivocate(to, message):
        return {"vote": to}

    def in_place(to, message):
        message["vote"] = to

    for function in (equivocate, in_place):
        one, other = heard(lambda it, lie=function: it.lie("n0", lie), [{"vote": 0}])
        assert (one, other) == ([("n0", {"vote": "n1"})], [("n0", {"vote": "n2"})])
    with pytest.raises(ZeroDivisionError):
        heard(lambda it: it.lie("n0", lambda to, message: 1 / 0), [1])


def two_leaders(seed, *, lies):
    """Return whether two partitioned servers both win the third server's vote in the same term."""
    raft = dl.Raft(3, seed=seed, election_timeout=("150ms", "155ms"), check_invariants=["ElectionSafety"])
    raft.cut("n0", "n1").cut("n1", "n0")
    if lies:
        raft.lie("n2", lambda to, message: grant(message), kind="request_vote_reply")
    try:
        raft.run(until="2s")
    except dl.InvariantViolation:
        return True
    return False


def test_a_raft_server_that_votes_twice_violates_election_safety():
    assert not any(two_leaders(seed, lies=False) for seed in range(20))
    assert sum(two_leaders(seed, lies=True) for seed in range(20)) > 10


def test_functions_that_lie_cannot_be_saved():
    raft = dl.Raft(3, seed=4)
    raft.lie("n2", lambda to, message: grant(message), kind="request_vote_reply")
    fork = raft.fork()
    with pytest.raises(dl.ParameterError, match="function"):
        fork.save()
    fork.at("100s").lie("n2")
    assert fork.lie("n2", kind="request_vote_reply").run_for("1s").metrics["lied"] == 0


def grant(message):
    message["raft"]["request_vote_reply"]["vote_granted"] = True


def test_planned_lies_are_data():
    raft = dl.Raft(3, seed=4)
    raft.at("1s").lie("n0", set={"term": 0}).at("2s").lie("n0")
    again = dl.load(raft.save())
    assert again.run(until="4s").fingerprint == raft.run(until="4s").fingerprint
    assert raft.metrics["lied"] > 0


@pytest.mark.parametrize(
    ("lie", "problem"),
    [
        ({"set": {"votes": True}}, "set.votes"),
        ({"set": {"vote_granted": "yes"}}, "set.vote_granted"),
        ({"set": ["vote_granted"]}, "set"),
        ({"set": {"term": 1}, "slight": True}, "slight"),
        ({"slight": True, "rate": 2}, "rate"),
        ({"function": 3}, "function"),
    ],
)
def test_impossible_lies_are_refused_by_name(lie, problem):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=problem):
        dl.Raft(3).lie("n0", **lie)
    with pytest.raises(dl.UnknownNode):
        dl.Raft(3).lie("n0", sender="n9")


@pytest.mark.slow
def test_an_exploration_tries_every_slight_lie():
    raft = dl.Raft(3, seed=1)
    options = {"invariants": ["ElectionSafety"]}
    honest = raft.explore(faults=dl.Budget(timeouts=2), **options)
    liar = raft.explore(faults=dl.Budget(timeouts=2, lies=1), byzantine=["n2"], **options)
    assert (honest.ok, honest.complete, liar.ok) == (True, True, False)
    assert [step for step in liar.violation.actions if "lie" in step]
    assert "n2 lies to" in str(liar.violation)
    with pytest.raises(dl.InvariantViolation):
        raft.replay(liar.violation.actions, invariants=["ElectionSafety"])


def test_model_checking_alters_messages_of_python_nodes():
    cluster = dl.Cluster.of([Voter(), Voter()])
    found = cluster.explore(
        calls={"n0": [True]},
        faults=dl.Budget(lies=1),
        sometimes={"a lie": lambda view: view.node("n1").heard == [("n0", False)]},
    )
    assert found.ok and found.complete


class Counter(Voter):
    """Broadcasts the number of calls that it has received."""

    def __init__(self):
        super().__init__()
        self.count = 0

    def on_call(self, cx, op, call):
        self.count += 1
        for to in cx.nodes:
            if to != cx.id:
                cx.send(to, self.count)
        cx.reply(op)


def observed_by_others(first, then):
    cluster = dl.Cluster.of([Counter(), Counter(), Counter()], seed=3, network=dl.Network(latency="1ms"))
    begun = cluster.run_for("1ms").state("n0")
    for fail in (first, then):
        fail(cluster, begun)
        cluster.call("n0", "count")
        cluster.run_for("1s")
    return cluster.fingerprint_of(["n1", "n2"])


def test_a_rolled_back_node_looks_like_one_that_replays_messages():
    def honest(cluster, begun):
        pass

    def forgets(cluster, begun):
        cluster.edit("n0", **begun)

    def replays(cluster, begun):
        cluster.lie("n0", replay=True)

    assert observed_by_others(honest, forgets) == observed_by_others(replays, honest)
    assert observed_by_others(honest, forgets) != observed_by_others(honest, honest)


@pytest.mark.parametrize(
    "make",
    [
        lambda seed: dl.Heartbeats(4, detector=dl.PerfectDetector("10ms"), seed=seed),
        lambda seed: dl.Heartbeats(4, detector=dl.Timeout("3s"), seed=seed),
        lambda seed: dl.Heartbeats(4, detector=dl.Phi(8), seed=seed),
        lambda seed: dl.Swim(5, seed=seed),
    ],
)
def test_all_nodes_eventually_suspect_every_crash(make):
    for seed in range(50):
        beats = make(seed).at(5 + seed / 10).crash("n1").run(until="60s")
        quality = beats.quality()
        assert quality.missed == 0 and quality.detection > 0
