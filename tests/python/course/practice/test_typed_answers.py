"""A check reads answers as people type them, accepts honest rounding, and names typical mistakes."""

import hashlib
import json
import pickle
import re
from fractions import Fraction
from random import Random

import numpy as np
import pytest

import distlab as dl
from support.paths import ROOT
from support.tiers import scaled

KINDS = dl.Exercise.kinds
ERRORS = dl.ParameterError, dl.ParameterTypeError

# kind, seed, right answers, wrong answers, unreadable answers
TYPED = [
    ("ntp", 39, [-212, "-212", " -212.0 MS.", "\u2212212 ms", "-0,212 s", "offset = -212,000 \u00b5s", "-424/2"],
     [212, -212.3, "-212 s", -210, 10**400], ["212 ms back", "-212%", "-212 ms, 60 ms", True, [-212], "nan"]),
    ("queue", 39, [1000 / 11, "90.9", "91 ms", "0.091 s", "90.90", Fraction(1000, 11), np.float32(1000 / 11), "~9.09e1"],
     [90, "90.5", "0.09 s", 91.1, "91.0", 0.0909, "inf"], ["90.9/s", "9\u00b9", "1/0"]),
    ("translation", 39, [0xE489D1, "0xE489D1", "e489d1", "E489D1h", "0xe4 89d1", "14,977,489", bin(0xE489D1)],
     [0xE489D0, "1.5e7"], ["e489g1"]),
    ("replacement", 39, [7, "7 page faults", "07", 7.0], [7.4, "30"], ["9 hits"]),
    ("lamport", 39, ["2 3 4 5", [2, 3, 4, 5], np.arange(2, 6), "i=5, f=2, g=3 and h=4", {"i": 5, "h": 4, "g": 3, "f": 2}],
     ["5 4 3 2", "i=2, h=3, g=4, f=5", "2 3 4", "2 3 4 5 6", "f=2, g=3"], ["-2 3 4 5", "2.3 4.5", {2, 3, 4, 5}, "f=2 f=3 h=4 i=5"]),
    ("vector", 39, ["<3,4,3>", "[3; 4; 3]", dl.clocks.Vector([3, 4, 3]), "P2: 4, P1: 3, P3: 3"], ["3 3 4", "343"], ["3 4 x"]),
    ("concurrent", 39, ["k, j and e", {"e", "j", "k"}, "ejk"], ["none", [], "e", "all"], ["e, j, z", "not a", "e-k"]),
    ("cuts", 39, ["C1, c5, C4", "1 4 5", [5, 4, 1]], ["C1", "\u2205"], ["C6", {"C1": True, "C4": False, "C5": True}]),
    ("raft-vote", 39, ["S2 S3 S4 S7", "S2 S3 S4 S5 S7"], ["S2 S3 S4"], ["S2-S4, S7"]),
    ("raft-log", 39, ["2, 2, 3", "3 deleted, 2 rejected, prevLogIndex 2"], ["3, 2, 2", "2"], ["two"]),
    ("two-phase-commit", 39, ["commit blocks wait ABORT commit", "CWWAC", "2: wait, 1. commit, 3) w, 4 - a, case 5 c"],
     ["CWWAA", "commit"], ["maybe"]),
    ("ring", 39, ["ADDDBA", "96 -> D, 80 -> A, 164 -> D, 191 -> D, 204 -> B, key 253 - A"], ["AAAACC"], ["CCAAAE"]),
    ("queue", 7102, ["35,714", "35,7"], ["35,814"], []),
    ("translation", 7102, ["111110000001", "1111 10000001"], ["111110000011"], []),
    ("serializability", 7101, ["T4 -> T3 -> T1 -> T2", "T4 < T3 < T1 < T2", "order: T4T3T1T2"], ["2 1 3 4"], ["T4 <- T3 <- T1 <- T2"]),
    ("concurrent", 7102, ["answer: a/b/c/f/g"], [], ["a..c,f,g", "a, ..., c, f, g"]),
    ("vector", 7103, ["g = (3, 4, 4)", "VC(g) = [3,4,4]", "Vector([3, 4, 4])"], [], ["P2 = 3, 4, 4"]),
    ("lamport", 39, ["L(g)=3, L(f)=2, L(h)=4, L(i)=5"], [], []),
    ("quorum", 7102, ["w=10, f=1", "1 failure, w=10"], ["f=10, w=1"], []),
    ("raft-log", 7102, ["4 rejections, prevLogIndex 4, 3 entries overwritten"], [], []),
    ("berkeley", 7102, ["4 min 30 s", "+0:04:30", "4:30", "\u03b8 = 270"], ["-4 min 30 s"], ["4:90"]),
    ("concurrent", 8811, ["b || f, b || g", "b: {f, g}", "f and g are concurrent with b"], [], ["before: f, g"]),
    ("cuts", 8811, ["C1, C4 and C5 are consistent"], [], ["inconsistent: C1, C4, C5", "no: C2, C3"]),
    ("cristian", 8811, ["add -37 ms", "adjustment: -37"], [], ["subtract: 37 ms", "x >= -37"]),
    ("quorum", 8812, ["18 votes, 1 failure"], [], ["w>18, f=1", "w<18, f>1"]),
    ("consistency", 8811, ["x=2 or x=4", "? = 2, 4"], [], ["x > 2", "x != 1"]),
]  # fmt: skip


@pytest.mark.parametrize(
    ("kind", "seed", "right", "wrong", "unreadable"), TYPED, ids=[f"{case[0]}-{case[1]}" for case in TYPED]
)
def test_answers_are_read_as_typed(kind, seed, right, wrong, unreadable):
    problem = dl.exercise(kind, seed)
    assert [typed for typed in right if not problem.check(typed)] == []
    assert [typed for typed in [*wrong, " ", None] if problem.check(typed)] == []
    for typed in [*unreadable, "1" * 1001]:
        with pytest.raises(ERRORS, match=r"^answer"):
            problem.check(typed)


def roundings(value):
    if not isinstance(value, float):
        return [value]
    return [value, round(value), *(f"{value:.{digits}g}" for digits in range(3, 7))]


@pytest.mark.parametrize("kind", KINDS)
def test_a_typical_mistake_is_named_and_refused_also_when_rounded(kind):
    for seed in range(scaled(4, 100)):
        problem = dl.exercise(kind, seed)
        assert problem.check(problem.answer) and problem.check(problem.solution.rpartition("Answer: ")[2])
        assert problem.mistakes
        for mistake, answer in problem.mistakes.items():
            assert problem.check(answer).mistake == mistake and mistake in str(problem.check(answer))
            assert not any(map(problem.check, roundings(answer)))
        if isinstance(problem.answer, float):
            assert all(problem.check(f"{problem.answer:.{digits}g}") for digits in range(3, 9))


def test_no_emat_without_the_lookup_is_accepted_and_units_are_read():
    times = rates = 0
    for seed in range(scaled(150, 1000)):
        released = dl.memory.exercise("emat", seed)
        if "target" in released.data:
            rates += 1
            assert released.check(f"{released.answer:.2%}") is True
            continue
        times += 1
        forgotten = released.answer - released.data["terms"]["t"]
        assert released.check(forgotten) is False
        assert released.check(round(forgotten)) is (round(forgotten) == float(f"{released.answer:.3g}"))
        assert released.check(f"{released.answer:g} ns") and released.check(f"{released.answer / 1000:.5g} us")
    assert times and rates


def test_three_digits_are_right_even_if_a_mistake_gives_them_too():
    for seed in range(scaled(70, 3000)):  # 2, 28 and 62 have such a mistake
        problem = dl.memory.exercise("emat", seed)
        rounded = f"{problem.answer:.3g}"
        assert problem.check(rounded) and problem.check(float(rounded)), seed
    problem = dl.memory.exercise("emat", 28)
    assert problem.check("1.74 us") and not problem.check("1740.00")


def test_a_coarse_rounding_is_asked_for_more_digits():
    assert "more digits" in dl.exercise("queue", 39).check("0.09 s").message


@pytest.mark.parametrize("kind", ["lamport", "vector", "raft-log", "two-phase-commit", "ring", "quorum:votes"])
def test_too_few_or_too_many_values_are_wrong_and_the_feedback_counts_them(kind):
    problem = dl.exercise(kind, 39)
    for values in (problem.answer[:-1], [*problem.answer, problem.answer[0]]):
        for typed in (values, ",".join(map(str, values))):
            feedback = problem.check(typed)
            assert not feedback and feedback.mistake is None
            assert re.fullmatch(
                rf"Wrong. Give {len(problem.answer)} .*; your answer has {len(values)}.", feedback.message
            )


@pytest.mark.parametrize("kind", ["queue", "emat", "quorum:availability"])
def test_a_named_mistake_gets_no_other_advice(kind):
    for seed in range(100):
        problem = dl.exercise(kind, seed)
        for mistake, answer in problem.mistakes.items():
            assert problem.check(answer).message.endswith(f"the result of {mistake}."), seed


def test_a_teachers_own_exercise_keeps_its_tolerance():
    own = dl.memory.Exercise("emat", "How long?", 140.0, "", 0)
    assert own.check(140.6) and own.check("0.14 us") and not own.check(141)


def test_a_released_problem_is_drawn_again_only_if_it_hides_a_mistake():
    assert dl.exercise("translation", 39).question == dl.memory.exercise("translation", 39).question
    released = dl.memory.exercise("emat", 28)  # without its lookup of 2 ns, 1742 looks rounded
    assert released.check(1742) and not released.check("1740.00")
    assert dl.exercise("emat", 28).question != released.question


@pytest.mark.parametrize("policy", [policy for policy in dl.memory.paging.POLICIES if policy != "random"])
def test_every_policy_has_problems_that_tell_it_from_another(policy):
    problem = dl.exercise("replacement", 1, policy=policy)
    assert problem.data["policy"] == policy and len({problem.answer, *problem.mistakes.values()}) == 4


def test_seeds_keep_their_problems():
    """A teacher's seeds.csv must check the same problems later, and in a browser."""
    problems = [dl.exercise(kind, seed) for kind in KINDS for seed in range(3)]
    assert (
        hashlib.sha256(json.dumps([problem.data for problem in problems]).encode()).hexdigest()[:12] == "cbd54eec4d9b"
    )


@pytest.mark.parametrize("kind", KINDS)
def test_a_problem_shows_no_solution_and_can_be_saved(kind):
    problem = dl.exercise(kind, 1)
    shown = f"{problem} {problem!r} {problem._repr_html_()}"
    assert problem.question in shown and problem.question.isascii() and problem.solution.isascii()
    assert [line for line in problem.solution.splitlines() if line in shown] == []
    copy, feedback = pickle.loads(pickle.dumps((problem, problem.check(problem.answer))))
    assert copy == problem and sum([feedback, copy.check(problem.answer), copy.check("")]) == 2
    assert str(feedback) == f"{feedback}" == "Right."


@pytest.mark.parametrize("kind", KINDS)
def test_any_text_gets_a_verdict_or_a_typed_error(kind):
    rng, problem, verdicts = Random(kind), dl.exercise(kind, 2), 0
    pieces = [*"0123456789 ,.-+/%=:()eaxhCS\0\u0663\u00b2\ud800", "ms", "0x", "none", "9" * 400, "e99", "." + "0" * 400]
    for _ in range(scaled(150, 5000)):
        typed = list(problem.solution.rpartition("Answer: ")[2])
        for _ in range(rng.randrange(1, 4)):
            at = rng.randrange(len(typed) + 1)
            typed[at : at + rng.randrange(3)] = [rng.choice(pieces)]
        try:
            verdicts += isinstance(problem.check("".join(typed)), dl.Feedback)
        except dl.ParameterError:
            pass
    assert verdicts


def test_the_practice_notebook_offers_every_kind():
    text = (ROOT / "notebooks" / "27_practice.ipynb").read_text(encoding="utf-8")
    assert set(re.findall(r'dl\.exercise\(\\"([\w-]+)', text)) == set(KINDS)
