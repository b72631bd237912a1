"""Each line of a story agrees with the trace, and a falsified line does not."""

import re
from dataclasses import replace

import pytest

import distlab as dl
from distlab.experiments.swarms.strategies import STRATEGIES
from support.story_oracle import Oracle
from support.story_systems import EVERYTHING, Stamper, behind_pool, maker
from support.tiers import scaled

MACHINES = {
    "plain": {},
    "slow disk": {"disk": dl.Disk(sync="15ms")},
    "no fsync": {"disk": dl.Disk(sync="15ms", fsync=False)},
}


def stampers(settings):
    return maker([Stamper] * 3, EVERYTHING, settings, load={"rate": 15, "reads": 1})


SYSTEMS = {
    "stampers": stampers,
    "joined": lambda settings: behind_pool(stampers(settings)),
    "raft": lambda settings: lambda seed: dl.Raft(3, seed=seed, **settings),
    "two-phase commit": lambda settings: lambda seed: dl.TwoPhaseCommit(2, seed=seed, **settings),
}


def failures(make, strategy, runs):
    """Return runs that fail at their end, without the load after the repair. Without fsync, some really lose data."""
    found = dl.swarm(make, runs, until="0.7s", strategies=[strategy], check=lambda _: False, invariants=False).failures
    assert len(found) == runs
    return [shortened(failure) if failure.detail == "the check returned False" else failure for failure in found]


def shortened(failure):
    shorter = replace(failure, plan=dl.Plan(failure.plan, after_repair=0))
    return replace(shorter, time=shorter.cluster().now)


def verify(oracle, story):
    """Check a story against the trace. That has no origin of what waited in a node, so check those by their stamps."""
    oracle.verify(story)
    stamps = {step.number: new for step in story.steps for name, _, new in step.changes if name == "stamp"}
    for step in story.steps:
        if step.label == "hop":
            assert step.sent_in == next((number for number in stamps if stamps[number] in step.content), None), step
        for text in (*step.replies, *(content for _, content, _ in step.lost_messages)):
            assert step.number not in stamps or set(re.findall("'<.*>'", text)) <= {stamps[step.number]}, step


@pytest.mark.thorough
@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("machine", MACHINES)
@pytest.mark.parametrize(
    "system", ["stampers", "joined", *(pytest.param(name, marks=pytest.mark.slow) for name in list(SYSTEMS)[2:])]
)
def test_each_line_of_a_story_is_true(system, machine, strategy):
    for failure in failures(SYSTEMS[system](MACHINES[machine]), strategy, scaled(1, 4)):
        oracle = Oracle(failure)
        for max_steps in 2, 300:
            verify(oracle, failure.story(max_steps))


@pytest.fixture(scope="module")
def true_stories():
    return [
        (Oracle(failure), failure.story(300)) for failure in failures(stampers(MACHINES["slow disk"]), "untimed", 4)
    ]


FALSIFICATIONS = {
    "time": lambda time: time + 1e-6,
    "node": lambda node: "n1" if node == "n0" else "n0",
    "sender": lambda node: "n1" if node == "n0" else "n0",
    "content": lambda _: "('hop', 9)",
    "sent_in": lambda number: number - 1 or None,
    "changes": lambda changes: tuple((name, new, old) for name, old, new in changes),
    "replies": lambda replies: (replies[0].replace("ok", "fail"),),
    "clock_jump": lambda seconds: 2 * seconds,
    "writes": lambda writes: ((writes[0][0], "0"),),
    "notes": lambda notes: notes[1:],
    "lost_messages": lambda lost: ((*lost[0][:2], "corrupt"),),
    "lost_timers": lambda timers: (*timers, "'other'"),
}


@pytest.mark.parametrize("field", FALSIFICATIONS)
def test_a_falsified_step_is_noticed(true_stories, field):
    places = [(oracle, story, step) for oracle, story in true_stories for step in story.steps if getattr(step, field)]
    oracle, story, step = places[len(places) // 2]
    false = replace(step, **{field: FALSIFICATIONS[field](getattr(step, field))})
    verify(oracle, story)
    with pytest.raises(AssertionError):
        verify(oracle, replace(story, steps=tuple(false if other is step else other for other in story.steps)))


@pytest.mark.parametrize(
    ("field", "line"),
    [
        ("time", "The check fails at 9.0000 s."),
        ("replies", "The request {0.content} of step {0.number} gets no response."),
        ("clock_jump", "The timer {0.content} of {0.node} does not fire after step 1."),
        ("sent_in", "No message 'hop' from {0.sender} reaches {0.node} after step 1."),
    ],
)
def test_a_false_ending_is_noticed(true_stories, field, line):
    places = ((oracle, story, step) for oracle, story in true_stories for step in story.steps)
    oracle, story, step = next(
        place for place in places if getattr(place[2], field) and place[2].sender != place[2].node
    )
    with pytest.raises(AssertionError):
        oracle.verify(replace(story, ending=(line.format(step),)))
