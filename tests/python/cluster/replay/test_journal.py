"""The replay code that a cluster records reproduces its run exactly."""

import random

import pytest

import distlab as dl
from support.tiers import scaled


class Pong(dl.Node):
    def on_message(self, cx, sender, msg):
        if msg < 50:
            cx.send(sender, msg + 1)


def random_call(raft, rng):
    """Make a random call on a cluster."""
    node, other = rng.sample(raft.nodes, 2)
    client = raft.client(rng.choice(["alice", "bob"]))
    now = raft.now
    deeds = [
        lambda: raft.run_for(rng.choice(["3ms", 0.1, "0.7s"])),
        lambda: raft.run_until(raft.has_leader, "1s"),
        lambda: raft.run_until(client.put("x", rng.randrange(99)), "300ms"),
        lambda: [raft.step() for _ in range(rng.randrange(9))],
        lambda: client.get("x"),
        lambda: raft.crash(raft.leader or node, torn=rng.random() < 0.5),
        lambda: raft.at(now + 0.2).recover(node).at(now + 0.3).cut(node, other, oneway=True),
        lambda: raft.at(now + 0.1).crash("leader").at(now + 0.4).recover("leader"),
        lambda: raft.at(now + 0.1).do(lambda it: it.pause(it.leader or node)),
        lambda: raft.recover(node).resume(node),
        lambda: raft.partition([node], [other]) if rng.random() < 0.5 else raft.heal(),
        lambda: raft.degrade_link(loss=0.2, delay=dl.Exponential("5ms")),
        lambda: raft.skew(node, drift_ppm=500.5, offset="-1ms"),
        lambda: raft.nemesis("crash", "lossy", until=now + 1.0),
        lambda: raft.workload(clients=1, rate=50, keys=dl.Zipf(9), until=now + 0.5),
        lambda: raft.inject(node, other, {"raft": {"time_out_now": {"term": 1}}}),
        lambda: dl.endure(raft, [(now + 0.5, {"pause": {"node": node}})], until=now + 1.0),
    ]
    return rng.choice(deeds)


@pytest.mark.parametrize("seed", range(scaled(15, 40)))
@pytest.mark.filterwarnings("ignore::distlab.NoEffectWarning")  # the calls are random
def test_the_replay_is_the_same_run(seed):
    rng = random.Random(seed)
    network = dl.Network(latency=rng.choice(["1ms", ("0.5ms", "2ms")]))
    raft = dl.Raft(["a", "b", "c"], seed=seed, network=network, trace="off")
    for _ in range(12):
        try:
            random_call(raft, rng)()
        except (dl.ParameterError, dl.InvariantViolation):
            pass
    raft.run_for("100ms")
    again = {}
    exec(raft._run_record().replay, again)
    assert again["cluster"].fingerprint == raft.fingerprint, raft._run_record().replay


@pytest.mark.parametrize("facade", [dl.TwoPhaseCommit, dl.ThreePhaseCommit, dl.Transactions, dl.Spanner])
def test_transactions_and_their_clients_are_in_the_replay(facade):
    bank = facade(2, seed=1)
    ops = [("put", "x", 1)]
    bank.client("alice").transaction({"db0": ops} if hasattr(bank, "participants") else ops)
    bank.run_for("1s").workload(clients=2, limit=5)
    bank.run_for("1s")
    assert bank.again().fingerprint == bank.fingerprint


@pytest.mark.parametrize("between", [lambda it: it, lambda it: it.run_for(0)], ids=["at once", "with a run between"])
def test_calls_of_one_instant_are_repeated_in_their_order_with_its_events(between):
    rpc = dl.Rpc("counter").run_for("1s")
    rpc.client("ann").call("Counter.Add", 1)
    between(rpc).client("bob").call("Counter.Add", 2)
    assert rpc.run_for("1s").again().fingerprint == rpc.fingerprint
    replayed = {}
    exec(rpc._run_record().replay, replayed)
    assert replayed["cluster"].fingerprint == rpc.fingerprint


def test_clients_that_call_are_in_the_replay():
    rpc = dl.Rpc("counter")
    rpc.client("alice").call("Counter.Add", 1)
    assert rpc.run_for("1s").again().fingerprint == rpc.fingerprint


def test_the_code_that_a_violation_prints_has_the_clients():
    bank = dl.TwoPhaseCommit(2, seed=1, mutant="unlock_early", check_invariants=True)
    bank.client("alice").transaction({"db0": [("put", "x", 1)], "db1": [("put", "x", 1)]})
    with pytest.raises(dl.InvariantViolation, match="LocksHeld") as first:
        bank.run_for("3s")
    with pytest.raises(dl.InvariantViolation, match="LocksHeld"):
        exec(str(first.value).partition("replay:\n")[2], {})


def test_manual_steps_are_recorded():
    raft = dl.Raft(3, manual=True, noop=False)
    raft.set_state("n1", term=3, log=[1, 2])
    raft.campaign("n1").deliver(dst="n0")
    raft.drop(dst="n2")
    raft.deliver(dst="n1")
    raft.propose("n1", ("put", "x", 1))
    raft.settle()
    raft.manual = False
    raft.run_for("1s")
    again = {}
    exec(raft._run_record().replay, again)
    assert again["cluster"].fingerprint == raft.fingerprint


def test_rejected_calls_are_not_replayed():
    raft = dl.Raft(3, seed=1)
    for wrong in (
        lambda: raft.crash("x"),
        lambda: raft.at("1s").slow("n0", factor=-1),
        lambda: raft.apply_fault("crush"),
    ):
        with pytest.raises((dl.ParameterError, dl.UnknownNode)):
            wrong()
    assert raft._run_record().deeds == ()


def test_replay_names_python_nodes_and_forks_have_separate_journals():
    cluster = dl.Cluster.of({"a": Pong(), "b": Pong()}, seed=4).inject("a", "b", 0)
    fork = cluster.fork().crash("a")
    assert "Pong()" in cluster._run_record().code() and "strike" not in cluster._run_record().code()
    assert "cluster.apply_fault({'crash': {'node': 'a'" in fork._run_record().code()
    again = {"Pong": Pong}
    exec(fork.run_for("1s")._run_record().replay, again)
    assert again["cluster"].fingerprint == fork.fingerprint


def test_a_long_replay_is_not_printed():
    raft = dl.Raft(3, seed=1, mutant="minority_quorum", check_invariants=True)
    client = raft.client("alice")
    with pytest.raises(dl.InvariantViolation) as caught:
        for i in range(2_000):
            client.put("x", i)
            raft.isolate(raft.leader).run_for("1s") if raft.leader else raft.run_for("1ms")
    assert "lines of code" in str(caught.value) and "import distlab" in caught.value.replay


def test_violations_carry_seed_plan_and_replay():
    with pytest.raises(dl.InvariantViolation) as caught:
        dl.endure(dl.Raft(5, seed=1, mutant="minority_quorum"), [(1, {"isolate": {"node": "leader"}})])
    error = caught.value
    assert (error.seed, error.plan) == (1, [(1.0, {"isolate": {"node": "leader"}})]) and error.time > 1
    with pytest.raises(dl.InvariantViolation) as again:
        exec(error.replay)
    assert str(again.value) == str(error)
