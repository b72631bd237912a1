"""Exam questions on single-decree Paxos, with given ballots and acceptor states, and their known answers."""

import copy
import itertools
import pickle
import random

import pytest

import distlab as dl
from support.tiers import scaled


def exam(acceptors=3, **options):
    return dl.Synod(acceptors, manual=True, check_invariants=True, **options)


def phase(synod, proposer, label, *acceptors):
    """Deliver a proposer's latest requests to some acceptors, and return the kinds of their responses."""
    for acceptor in acceptors:
        synod.deliver(max(it["id"] for it in synod.pending(src=proposer, dst=acceptor, label=label)))
    responses = [it["label"] for it in sorted(synod.pending(kind="message", dst=proposer), key=lambda it: it["src"])]
    synod.deliver(dst=proposer)
    return responses


@pytest.mark.parametrize(
    ("reached", "value"),
    [("a0 a1 a2", "y"), ("a0 a2 a3", "x"), ("a2 a3 a4", "z"), ("a4 a1 a0", "y")],
)
def test_a_proposer_adopts_the_highest_vote_of_its_quorum(reached, value):
    synod = exam(5).set_state("a0", accepted=(2, "x")).set_state("a1", accepted=(3, "y")).set_state("a2", promised=3)
    op = synod.propose("p0", "z", ballot=4)
    phase(synod, "p0", "prepare", *reached.split())
    assert (synod.state("p0")["ballot"], synod.state("p0")["value"]) == ((4, "p0"), value)
    phase(synod, "p0", "accept", *reached.split())
    assert op.result == synod.chosen == value


@pytest.mark.parametrize(
    ("accepted_by", "final"),
    [("a0 a1 a2", "X"), ("a2", "X"), ("a0", "Y")],
    ids=["already chosen", "not chosen but seen", "not seen"],
)
def test_the_three_cases_of_ousterhouts_lecture_with_ballots_3_1_and_4_5(accepted_by, final):
    synod = exam(5)
    synod.propose("p0", "X", ballot=3)
    phase(synod, "p0", "prepare", "a0", "a1", "a2")
    phase(synod, "p0", "accept", *accepted_by.split())
    synod.propose("p1", "Y", ballot=4)
    phase(synod, "p1", "prepare", "a2", "a3", "a4")
    phase(synod, "p1", "accept", "a2", "a3", "a4")
    assert (synod.chosen, synod.votes("a4")) == (final, [((4, "p1"), final)])


def test_only_an_acceptor_with_a_higher_promise_rejects():
    synod = exam(4).set_state("a0", promised=4).set_state("a1", promised=5).set_state("a2", promised=6)
    synod.set_state("a3", promised=(5, "p1")).propose("p0", "x", ballot=5)
    assert phase(synod, "p0", "prepare", *synod.acceptors) == ["promise", "promise", "reject", "reject"]
    assert [synod.promised(it) for it in synod.acceptors] == [(5, "p0"), (5, "p0"), (6, None), (5, "p1")]


def test_two_proposers_duel_with_the_given_ballots():
    synod = exam()
    first = synod.propose("p0", "x", ballot=10)
    phase(synod, "p0", "prepare", "a0", "a1")
    for ballot, (new, old) in zip((20, 30, 40), itertools.cycle([("p1", "p0"), ("p0", "p1")]), strict=False):
        last = synod.propose(new, f"v{ballot}", ballot=ballot)
        phase(synod, new, "prepare", "a0", "a1")
        assert phase(synod, old, "accept", "a0") == ["reject"] and synod.promised("a0") == (ballot, new)
    phase(synod, "p1", "accept", "a0", "a1")
    assert (synod.chosen, last.result, first.status) == ("v40", "v40", "pending")


@pytest.mark.parametrize(
    ("ballots", "chosen"), [((2, 2, None), "x"), ((2, 3, None), None), ((1, 2, 3), None), ((None, 7, 7), "x")]
)
def test_a_value_is_chosen_only_by_a_quorum_in_one_ballot(ballots, chosen):
    synod = exam()
    for acceptor, ballot in zip(synod.acceptors, ballots, strict=True):
        synod.set_state(acceptor, accepted=ballot and (ballot, "x"))
    assert synod.chosen == chosen


def test_the_invariants_see_votes_that_replace_others():
    synod = exam().set_state("a0", accepted=(1, "x")).set_state("a1", accepted=(2, "y"))
    synod.set_state("a0", accepted=(2, "y")).propose("p0", "z", ballot=3)
    assert synod.settle() and synod.chosen == "y"
    broken = exam(mutant="keep_own_value").set_state("a0", accepted=(1, "x")).set_state("a1", accepted=(2, "y"))
    broken.set_state("a0", accepted=(2, "y")).propose("p0", "z", ballot=3)
    with pytest.raises(dl.InvariantViolation, match="ProposalsKeepChosen"):
        broken.settle()


def test_no_proposer_reuses_a_ballot_of_a_given_vote():
    for seed in range(scaled(20, 500)):
        rng = random.Random(seed)
        synod = dl.Synod(seed=seed, network=dl.Network(loss=0.3))
        synod.set_state(rng.choice(synod.acceptors), accepted=(rng.choice([1, (1, "p0"), (1, "p1"), (2, "p0")]), "x"))
        ops = synod.propose("p0", "y"), synod.propose("p1", "z")
        assert synod.run().chosen and all(it.status == "ok" for it in ops), seed
        votes = {vote for it in synod.acceptors for vote in synod.votes(it)}
        assert len(votes) == len(dict(votes)), seed


def test_given_states_survive_saves_repetitions_and_restarts():
    synod = dl.Synod(seed=3).set_state("a0", promised=(6, "p1"), accepted=(4, ("x", 1)))
    synod.propose("p0", "y", ballot=5)
    synod.crash("a0").recover("a0").crash("a2").run_for("1ms")
    copies = [synod.fork(), dl.load(synod.save()), synod.again()]
    assert synod.run().chosen == ("x", 1)
    assert [it.run().fingerprint for it in copies] == [synod.fingerprint] * 3


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda it: it.set_state("p0", promised=1), "acceptor"),
        (lambda it: it.set_state("a0", promised=0), "promised: expected a ballot"),
        (lambda it: it.set_state("a0", promised=3.1), r"promised: .*\(3, 'p0'\)"),
        (lambda it: it.set_state("a0", promised=(1, "a1")), "name of a proposer"),
        (lambda it: it.set_state("a0", accepted="x"), r"a pair \(ballot, value\)"),
        (lambda it: it.set_state("a0", accepted=("x", 2)), "accepted: expected a ballot"),
        (lambda it: it.set_state("a0", accepted=(2, None)), "accepted=None"),
        (lambda it: it.set_state("a0", promised=1, accepted=(2, "x")), "at least 2"),
        (lambda it: it.set_state("a0", accepted=(2, "x")).set_state("a1", accepted=(2, "y")), "a0 has accepted"),
        (lambda it: it.crash("a0").set_state("a0", promised=1), "that is up"),
        (lambda it: it.propose("p0", "x", ballot=(1, "p1")), "a ballot of p0"),
        (lambda it: it.crash("p0").propose("p0", "x", ballot=1), "that is up"),
        (lambda it: (it.propose("p0", "x", ballot=3), it.propose("p0", "y", ballot=4)), "run the cluster first"),
        (lambda it: (it.propose("p0", "x", ballot=3), it.run().propose("p0", "y", ballot=3)), "a round above 3"),
        (lambda it: dl.Synod(["s1", "s2"], ["s1"]), "dl.Paxos"),
    ],
)
def test_impossible_questions_are_refused(call, message):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=message):
        call(dl.Synod())


def test_messages_and_states_print_in_the_terms_of_the_protocol():
    synod = exam(2).set_state("a0", accepted=(2, "x")).set_state("a1", promised=(9, "p1"))
    synod.propose("p0", "y", ballot=5)
    synod.deliver(label="prepare")
    assert "a0 -> p0 promise (5, p0), has accepted 'x' in 2>" in repr(synod.messages)
    assert "a1 -> p0 reject (5, p0), has promised (9, p1)>" in repr(synod.messages)
    assert repr(synod.state("p0")) == "<p0: role='preparing', ballot=(5, 'p0'), value='y', learned=None>"


def test_states_and_messages_are_still_the_simulators_data():
    synod = exam()
    before = synod.state("a0")
    synod.propose("p0", "x")
    assert synod.messages[0]["message"] == {"synod": {"prepare": {"ballot": {"round": 1, "proposer": "p0"}}}}
    assert pickle.loads(pickle.dumps(synod.messages)) == synod.messages and copy.deepcopy(before) == before
    synod.deliver(label="prepare")
    assert synod.edit("a0", **before).state("a0") == before and synod.promised("a0") is None


@pytest.mark.parametrize(("quorums", "is_broken"), [((2, 2), True), ((3, 2), False)])
def test_random_walks_find_unsafe_quorums_of_four_acceptors(quorums, is_broken):
    synod = dl.Synod(4, quorums=quorums, tries=1)
    synod.propose("p0", "tea"), synod.propose("p1", "coffee")
    found = synod.explore(invariants=["OneValueChosen"], strategy="walks", walks=scaled(100, 1_000))
    assert (found.violation is not None) == is_broken
