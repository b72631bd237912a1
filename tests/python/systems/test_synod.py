"""Single-decree Paxos: known answers, the classic cases, model checking, swarms and mutants."""

import itertools
import random

import pytest

import distlab as dl
from support.tiers import scaled


def competing(acceptors=3, **options):
    synod = dl.Synod(acceptors, **options)
    return synod, synod.propose("p0", "tea"), synod.propose("p1", "coffee")


def round_trip(synod, proposer, label, *acceptors):
    assert synod.deliver(src=proposer, label=label, dst=acceptors) == len(acceptors)
    synod.deliver(dst=proposer)


@pytest.mark.parametrize("n", [1, 3, 4, 7])
def test_an_undisturbed_proposal_takes_four_delays_and_4n_messages(n):
    synod = dl.Synod(n, network=dl.Network(latency="3ms"))
    op = synod.propose("p1", {"drink": 0.5})
    assert synod.run().message_counts() == dict.fromkeys(["prepare", "promise", "accept", "accepted"], n)
    assert (op.latency, op.result, synod.chosen) == (0.012, {"drink": 0.5}, {"drink": 0.5})


@pytest.mark.parametrize(
    ("accepted_by", "chosen_before", "chosen"),
    [(["a0", "a1"], "tea", "tea"), (["a1"], None, "tea"), (["a0"], None, "coffee")],
    ids=["finds a chosen value", "adopts an accepted value", "finds none"],
)
def test_the_three_classic_cases(accepted_by, chosen_before, chosen):
    synod, one, two = competing(manual=True, check_invariants=True)
    round_trip(synod, "p0", "prepare", "a0", "a1")
    synod.deliver(src="p0", label="accept", dst=accepted_by)
    assert (synod.chosen, one.status) == (chosen_before, "pending")
    round_trip(synod, "p1", "prepare", "a1", "a2")
    synod.deliver(src="p0", label="accept", dst="a2")
    assert [it["label"] for it in synod.pending(src="a2")] == ["reject"]
    round_trip(synod, "p1", "accept", "a1", "a2")
    assert two.result == synod.chosen == chosen


def test_a_value_stays_chosen_when_later_votes_replace_part_of_its_quorum():
    synod, _, _ = competing(manual=True)
    round_trip(synod, "p0", "prepare", "a0", "a1")
    round_trip(synod, "p0", "accept", "a0", "a1")
    round_trip(synod, "p1", "prepare", "a1", "a2")
    round_trip(synod, "p1", "accept", "a1")
    assert synod.votes("a1") == [((1, "p0"), "tea"), ((1, "p1"), "tea")]
    assert synod.crash("a0").crash("a1").chosen == "tea"


@pytest.mark.parametrize(("q1", "q2"), list(itertools.product([1, 2], repeat=2)))
def test_quorums_are_safe_exactly_if_they_intersect(q1, q2):
    n = 2
    found = competing(n, quorums=(q1, q2), tries=1)[0].explore(invariants=["OneValueChosen"], timing="synchronous")
    assert found.ok == (q1 + q2 > n)
    assert found.complete or not found.ok


@pytest.mark.parametrize("mutant", [None, "forget_promise"])
def test_model_checking_with_a_restart(mutant):
    found = competing(1, tries=1, mutant=mutant)[0].explore(faults=dl.Budget(crashes=1))
    assert found.ok == (mutant is None)


def test_proposers_duel_without_backoff_and_decide_with_it():
    def after_a_second(**options):
        synod = dl.Synod(network=dl.Network(latency="1ms"), **options)
        synod.degrade_link(src="a1", delay="1ms").degrade_link(src="a2", delay="1ms").propose("p0", "tea")
        synod.run_for("2.5ms").propose("p1", "coffee")
        return synod.run_for("1s").chosen

    assert after_a_second(backoff=None) is None
    assert after_a_second() == "coffee"


def test_the_model_checker_shows_the_duel_as_a_cycle():
    violation = dl.explore(dl.Synod(5, backoff=None).duel()).violation
    assert {"p0: accept -> reject", "p1: accept -> reject"} <= set(violation.actions)


def test_a_proposal_without_a_quorum_gives_up_after_its_tries():
    synod = dl.Synod(tries=3, backoff=None, timeout="10ms").crash("a0").crash("a1")
    op = synod.propose("p0", 1)
    assert synod.run_until(op) and (op.status, op.latency, synod.promised("a2")) == ("info", 0.07, (3, "p0"))


def drawn(seed):
    rng = random.Random(seed)
    n = rng.randint(1, 5)
    q1 = rng.randint(1, n)
    # On this network the first decision takes long enough for faults to hit it.
    network = dl.Network(latency=("1ms", "200ms"), loss=0.02, duplicate=0.1)
    return dl.Synod(
        n,
        rng.randint(2, 3),
        quorums=(q1, n + 1 - q1),
        seed=seed,
        network=network,
        disk=dl.Disk(sync="30ms"),
        timeout="300ms",
        backoff=("50ms", "300ms"),
    )


def all_results_are_the_chosen_value(synod):
    assert {op.result for op in synod.history if op.status == "ok"} <= {synod.chosen}


def test_a_swarm_with_drawn_options_passes():
    found = dl.swarm(drawn, runs=scaled(20, 1000), until="4s", check=all_results_are_the_chosen_value)
    assert found.ok and not found.vacuous, found


def test_the_scorecard_finds_every_mutant_and_uses_every_invariant():
    card = dl.scorecard(dl.Synod, runs=1, until="1s")
    assert not card.missed
    assert {it.found for it in card.scores} == set(dl.Synod.invariants())


def test_a_saved_run_continues_with_the_committed_fingerprint():
    synod = drawn(3)
    synod.workload(limit=10)
    loaded = dl.load(synod.run_for("500ms").save())
    assert loaded.run().fingerprint == synod.run().fingerprint == 12007321300186286175
    assert loaded.chosen == synod.chosen is not None


@pytest.mark.parametrize(
    ("parameter", "call"),
    [
        ("quorums", lambda: dl.Synod(quorums=(2, 4))),
        ("quorums", lambda: dl.Synod(quorums=(2,))),
        ("proposers", lambda: dl.Synod(["x"], ["x"])),
        ("acceptors", lambda: dl.Synod(10**9)),
        ("tries", lambda: dl.Synod(tries=0)),
        ("proposer", lambda: dl.Synod().propose("a0", 1)),
        ("value", lambda: dl.Synod().propose("p0", None)),
        ("acceptor", lambda: dl.Synod().votes("p0")),
    ],
)
def test_bad_arguments_are_named(parameter, call):
    with pytest.raises(dl.ParameterError) as error:
        call()
    assert error.value.parameter == parameter
