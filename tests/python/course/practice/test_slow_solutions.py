"""The answer and the typical mistakes of each exercise agree with a slow solution of its text."""

import pytest

import distlab as dl
from support.slow_solutions import SOLVERS
from support.tiers import scaled

#: The variants of the kinds that have several.
VARIANTS = {
    "consistency": {"linearizable", "sequential", "causal-memory"},
    "serializability": {"schedules", "order"},
    "quorum": {"votes", "availability"},
    "queue": {"M/M/1", "M/D/1"},
    "translation": {"one level", "several levels"},
    "replacement": {"FIFO", "LRU", "LFU", "CLOCK", "OPT"},
    "emat": {"time", "faults", "hit rate"},
}

#: These kinds get fewer seeds, since they discard many draws.
SLOW_TO_DRAW = {"vector": 8, "concurrent": 8, "raft-vote": 8, "consistency": 15}


def approx(value):
    return pytest.approx(value, rel=1e-8, abs=1e-9) if isinstance(value, float) else value


def assert_answer_agrees(problem, solved):
    assert problem.answer == approx(solved.answer)
    assert problem.check(solved.answer)


def assert_mistakes_agree(problem, solved):
    expected = {phrase: value for phrase, value in solved.mistakes.items() if value is not None}
    assert len(problem.mistakes) == len(expected)
    for phrase, value in expected.items():
        descriptions = [description for description in problem.mistakes if phrase in description]
        assert [problem.mistakes[description] for description in descriptions] == [approx(value)], phrase
        feedback = problem.check(value)
        assert not feedback and phrase in str(feedback)


@pytest.mark.parametrize("kind", dl.Exercise.kinds)
def test_answers_and_mistakes_follow_from_the_question(kind):
    reached = set()
    for seed in range(scaled(SLOW_TO_DRAW.get(kind, 25), 150)):
        problem = dl.exercise(kind, seed)
        try:
            solved = SOLVERS[kind](problem.question)
            assert_answer_agrees(problem, solved)
            assert_mistakes_agree(problem, solved)
        except Exception as error:
            error.add_note(f"dl.exercise({kind!r}, {seed}):\n{problem.question}")
            raise
        reached.add(solved.variant)
    assert reached == VARIANTS.get(kind, {""})
