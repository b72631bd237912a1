"""Weighted votes, and the availability of quorums."""

import dataclasses
import itertools
import math
import pickle
import random

import pytest

import distlab as dl
from support.tiers import scaled
from support.typed_text import assert_refused_at_marks, fuzz

FORMS = ("A=2, B=1, C=1", "<2, 1, 1>", "A 2\nB 1\nC 1", "Server 1 has 2 votes, S\u2082: 1 vote and C (1).")


def test_every_form_gives_the_blocking_probabilities_of_gifford():
    for votes in (*FORMS, [2, 1, 1], {"A": 2, "B": 1, "C": 1}):
        quorum = dl.Quorum(votes=votes, r=2, w=3)
        assert {pickle.loads(pickle.dumps(quorum)), dataclasses.replace(quorum)} == {quorum}
        found = quorum.availability(0.99)
        assert (f"{1 - found.read:.1e}", f"{1 - found.write:.1e}") == ("2.0e-04", "1.0e-02")
        assert "read: available 0.999801, blocked 0.000199" in str(found)


def test_quorums_and_availability_agree_with_all_subsets():
    for seed in range(scaled(10, 500)):
        rng = random.Random(seed)
        votes = {name: rng.randrange(4) for name in "ABCD"} | {"E": 1}
        up = {name: rng.random() for name in reversed(votes)}
        quorum = dl.Quorum(votes=votes, r=1, w=rng.randint(1, sum(votes.values())))
        groups = [set(group) for size in range(6) for group in itertools.combinations(votes, size)]
        enough = [group for group in groups if sum(map(votes.get, group)) >= quorum.w]
        assert list(map(set, quorum.write_quorums)) == [a for a in enough if not any(b < a for b in enough)], seed
        total = sum(math.prod(up[name] if name in group else 1 - up[name] for name in up) for group in enough)
        assert quorum.availability(up).write == pytest.approx(total), seed
        tolerated = 4 - max(len(group) for group in groups if group not in enough)
        assert str(quorum).splitlines()[-1].split()[2] == str(tolerated), seed


def test_weights_count_for_overlap_and_are_refused_for_staleness():
    quorum = dl.Quorum(votes=[2, 1, 1], r=2, w=2)
    assert not quorum.strict and quorum._repr_html_().count("fails") == 2
    for call in (quorum.fresh, quorum.monotonic, lambda: quorum.simulate("1ms"), lambda: dl.Quorum(5, votes=[1, 1])):
        with pytest.raises(dl.ParameterError, match="votes"):
            call()


def test_unreadable_votes_are_refused_with_their_position():
    def read(text):
        return dl.Quorum(votes=text, r=1, w=1)

    assert_refused_at_marks(read, "@", "A=@1.5", "A=1, @A=2", "2, @-1", "A=1, B@", "A=2, r=1, @w=2", "@0, 0")
    fuzz(read, *FORMS)


def test_many_equal_quorums_are_described_instead_of_listed():
    assert "any 7 of the 12 replicas" in dl.Quorum(12, r=7, w=6).explain()


def test_the_steps_name_the_smallest_quorums_that_overlap():
    votes, sizes = [3, 2, 1], range(1, 7)
    for r, w in itertools.product(sizes, sizes):
        read = min(size for size in sizes if dl.Quorum(votes=votes, r=size, w=w).strict)
        write = min(size for size in sizes if dl.Quorum(votes=votes, r=r, w=size).strict)
        steps = dl.Quorum(votes=votes, r=r, w=w).explain()
        assert f"w = {w} needs r >= {read}; r = {r} needs w >= {write}" in steps and "needs w >= 4)" in steps
