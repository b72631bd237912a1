"""Broadcast: message counts, the gap between each level and the next, faults, mutants and model checking."""

import pickle
from functools import partial
from itertools import product

import pytest

import distlab as dl
from distlab.systems.broadcast import ORDERS, RELIABILITIES
from support.tiers import scaled


def send(group, node, message):
    group.broadcast(node, message)
    return group.run_for("1s")


@pytest.mark.parametrize("n", [1, 2, 4, 7])
@pytest.mark.parametrize("latency", ["1ms", ("1ms", "400ms")])
def test_message_counts_are_exact(n, latency):
    for reliability, factor in {"best-effort": 1, "reliable": n, "uniform": n, "byzantine": 2 * n + 1}.items():
        group = dl.Broadcast(n, reliability=reliability, order="causal", network=dl.Network(latency=latency))
        group.workload(rate=4, limit=10)
        assert sum(group.run().message_counts().values()) == 10 * factor * (n - 1), reliability
        assert group.check().ok


def test_gossip_reaches_the_share_of_an_epidemic():
    group = dl.Broadcast(100, reliability="gossip", fanout=2, seed=1)
    group.workload(limit=10)
    reached = sum(len(group.run().delivered(it)) for it in group.nodes)
    assert reached / 1000 == pytest.approx(0.797, abs=0.05)  # the root of s = 1 - exp(-2s)
    assert group.message_counts() == {"data": 2 * reached}
    assert group.check().ok and group.check()["validity"].ok is False


def sender_reaches_one_node(group):
    send(group.cut("n0", "n2").cut("n0", "n3"), "n0", "a").crash("n0")


def sender_reaches_no_node(group):
    send(group.isolate("n0"), "n0", "a").crash("n0")


def sender_equivocates(group):
    send(group.lie("n0", set={"payload": "b"}, peer="n1").partition(["n0", "n1"], ["n2", "n3"]), "n0", "a")
    group.heal().isolate("n1").run_for("1s")


def first_message_is_late(group):
    group.isolate("n0").broadcast("n0", "a")
    send(group.run_for("10ms").heal(), "n0", "b")


def answer_overtakes_question(group):
    group.isolate("n2").broadcast("n0", "a")
    send(group.run_for("10ms").heal(), "n1", "b")


def broadcasts_are_concurrent(group):
    group.broadcast("n0", "a"), group.broadcast("n1", "b")


@pytest.mark.parametrize(
    ("option", "weaker", "stronger", "scenario", "name", "blamed"),
    [
        ("reliability", "best-effort", "reliable", sender_reaches_one_node, "agreement", "a"),
        ("reliability", "reliable", "uniform", sender_reaches_no_node, "uniform_agreement", "a"),
        ("reliability", "uniform", "byzantine", sender_equivocates, "agreement", "a"),
        ("order", "none", "fifo", first_message_is_late, "fifo", "ab"),
        ("order", "fifo", "causal", answer_overtakes_question, "causal", "ab"),
        ("order", "causal", "total", broadcasts_are_concurrent, "total_order", "ab"),
    ],
)
def test_each_level_lacks_the_property_of_the_next(option, weaker, stronger, scenario, name, blamed):
    def report(level):
        scenario(group := dl.Broadcast(4, **{option: level}))
        return send(group.heal().run_for("2s"), "n3", "last").check()

    assert report(weaker)[name].messages == list(blamed)
    assert report(weaker).ok is (scenario is not sender_equivocates)
    assert report(stronger)[name].ok and report(stronger).ok


def test_bracha_loses_agreement_with_two_byzantine_nodes_of_four():
    group = dl.Broadcast(4, reliability="byzantine")
    for liar in ("n0", "n1"):
        group.lie(liar, set={"payload": "b"}, peer="n3")
    assert sorted(send(group, "n0", "a").check()["agreement"].messages) == ["a", "b"]


@pytest.mark.parametrize("options", [{"reliability": "uniform"}, {"order": "total"}])
def test_delivery_waits_for_a_majority(options):
    group = send(dl.Broadcast(4, **options).crash("n2").crash("n3"), "n0", "a")
    assert group.delivered("n0") == [] and group.check().violated == ["validity"]
    assert group.recover("n2").run_for("3s").delivered("n2") == ["a"]


def test_total_order_survives_its_leader():
    group = dl.Broadcast(3, order="total", seed=2, check_invariants=True)
    group.workload(rate=30, until="2s")
    group.at("1s").crash("leader")
    assert group.run_for("4s").check().ok and sum(map(group.up, group.nodes)) == 2


@pytest.mark.parametrize("order", ["fifo", "total"])
def test_any_value_is_a_message_and_may_be_repeated(order):
    values = ["a", "a", None, "n1", 1.5, (1, 2), {"k": [1, {2}]}, b"\0", 2**80]
    group = dl.Broadcast(3, order=order)
    ops = [group.broadcast("n0", it) for it in values]
    assert group.run_for("2s").delivered("n1") == values
    assert group.check().ok and {it.status for it in ops} == {"ok"}


def varied(reliability, order, seed):
    network = dl.Network(latency=("1ms", "20ms"), loss=seed % 2 * 0.05)
    options = {"network": network, "disk": dl.Disk(sync=seed % 3 * 0.002), "seed": seed}
    options |= {"fanout": 2} if reliability == "gossip" else {}
    return dl.Broadcast([4, 5, 3, 7, 2][seed % 5], reliability=reliability, order=order, **options)


@pytest.mark.parametrize(("reliability", "order"), list(product(RELIABILITIES, ORDERS)))
def test_every_combination_passes_a_swarm(reliability, order):
    found = dl.swarm(partial(varied, reliability, order), scaled(2, 100), until="2s", check=dl.check_broadcast)
    assert found.ok, found


def test_a_swarm_fails_on_a_bad_report():
    check = partial(dl.check_broadcast, require=["total_order"])
    assert not dl.swarm(partial(varied, "reliable", "none"), 1, until="2s", check=check).ok


def test_a_bad_report_keeps_its_seed_and_replay_in_a_pickle():
    report = send(dl.Broadcast(seed=5).isolate("n0"), "n0", "a").check()
    with pytest.raises(dl.InvariantViolation, match="has not delivered 'a'") as caught:
        pickle.loads(pickle.dumps(report)).raise_if_bad()
    exec(caught.value.replay, names := {})
    assert caught.value.seed == 5 and names["cluster"].check() == report


def test_the_scorecard_finds_every_mutant():
    assert dl.scorecard(dl.Broadcast).missed == []


@pytest.mark.parametrize(("options", "mutant"), [({}, "no_dedup"), ({"reliability": "uniform"}, "no_majority")])
def test_model_checking_with_crashes_separates_the_protocol_from_a_mutant(options, mutant):
    def explore(mutant):
        group = dl.Broadcast(2, order="causal", mutant=mutant, manual=True, **options)
        for node in scaled(["n0"], ["n0", "n1"]):
            group.broadcast(node, "a")
        return group.explore(faults=dl.Budget(crashes=1, timeouts=1))

    assert explore(None).ok and explore(mutant).ok is False


def test_a_crashed_peer_costs_a_bounded_rate_and_catches_up():
    group = dl.Broadcast(2, reliability="best-effort", order="fifo").crash("n1")
    group.workload(["n0"], limit=500)
    before = group.run_for("1s").metrics["sent"]
    assert group.run_for("1s").metrics["sent"] - before == 40
    assert len(group.recover("n1").run_for("500ms").delivered("n1")) == 500


def test_copies_continue_the_committed_run():
    group = varied("byzantine", "total", 1)
    group.workload(rate=20, until="1s")
    group.run_for("700ms")
    copies = [it.run_for("3s") for it in (dl.load(group.save()), group.fork(), group.again(), group)]
    assert {it.fingerprint for it in copies} == {0x4174A1DFBFF8F3EC} and all(it.check().ok for it in copies)


@pytest.mark.parametrize(
    "options",
    [
        {"nodes": 0},
        {"nodes": 301},
        {"reliability": "x"},
        {"order": "x"},
        {"fanout": 2},
        {"timeout": 0},
        {"mutant": "x"},
    ],
)
def test_bad_options_are_refused(options):
    with pytest.raises(dl.ParameterError, match=next(iter(options))):
        dl.Broadcast(**options)


def test_states_and_messages_print_their_payloads():
    group = dl.Broadcast(2, reliability="best-effort", order="causal", manual=True)
    group.broadcast("n0", "first"), group.broadcast("n0", "second")
    assert "n0 -> n1 data n0#2 'second', after n0#1>" in repr(group.messages)
    group.deliver(max(it["id"] for it in group.messages))
    assert repr(group.state("n1")) == "<n1: broadcast=[], delivered=[], held_back=['second'], unacknowledged=0>"
    assert group.state("n0")["broadcast"] == ["first", "second"] and "n1 -> n0 ack>" in repr(group.messages)
