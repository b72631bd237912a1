"""Every kind of failure has a short story that shows its cause."""

import pickle
import re
import subprocess
import sys
from collections import deque, namedtuple
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

import distlab as dl
from distlab.checkers.story import with_none
from distlab.cluster.faults.tolerance import CLOCKS
from distlab.experiments.stories.differences import differences
from support import story_systems as systems
from support.story_oracle import Oracle
from support.story_systems import EVERYTHING, behind_pool, maker

TICKETS = {"tickets": systems.Tickets, "a": systems.App, "b": systems.App}
OUTBOX = {"outbox": systems.Outbox, "worker": systems.Worker}
HAZARDS = pytest.mark.parametrize("hazards", [("crash",), ("crash", "lossy"), EVERYTHING], ids=len)


def told(make, **options):
    """Return the first failure after shrinking, and its story, which must be true and short."""
    failure = dl.swarm(make, 300, max_failures=1, **{"until": "2s"} | options).failures[0].shrink()
    story = failure.story()
    print(story)
    Oracle(failure).verify(story)
    assert failure.is_shrunk and len(story) + story.earlier <= 20
    return failure, story


@pytest.mark.thorough
@HAZARDS
@pytest.mark.parametrize("check", [systems.assert_unique, systems.is_unique])
def test_a_failed_check_is_told_by_the_crash_and_two_requests(check, hazards):
    make = maker(TICKETS, hazards)
    failure, story = told(make, check=check)
    kinds = [step.kind for step in story.steps]
    assert (kinds.count("request"), kinds.count("fault"), story.culprit) == (2, 1, len(story))
    assert "tickets crashes" in str(story) and len(failure.cluster().history) == 2
    assert not systems.is_unique(dl.endure(make(failure.seed), failure.plan, until="2s"))


@pytest.mark.thorough
def test_the_replay_repeats_the_shrunk_run_in_a_new_process():
    failure, _ = told(maker(TICKETS, ("crash", "lossy")), check=systems.is_unique)
    code = f"try:\n    exec({failure.replay!r})\nexcept AssertionError:\n    print(cluster.fingerprint)"
    output = subprocess.check_output([sys.executable, "-c", code], cwd=Path(systems.__file__).parents[1], text=True)
    assert output.strip() == str(failure.cluster().fingerprint) and "after_repair" in failure.replay


@pytest.mark.parametrize("is_check", [False, True])
def test_a_divergence_is_told_by_its_lost_message_and_a_lazy_replica_passes_the_plan(is_check):
    tolerance, options = ({}, {"check": systems.has_equal_totals}) if is_check else ({"alike": ("total",)}, {})
    failure, story = told(maker([systems.Counter] * 3, ("lossy",), **tolerance), strategies=["random"], **options)
    assert story.steps[0].kind == "request" and story.steps[0].lost_messages[0][1:] == ("('add', 0)", "lost")
    assert is_check or (len(failure.cluster().history) == 1 and "No message 'add' from" in story.ending[-1])
    lazy = dl.endure(maker([systems.Lazy] * 3, ("lossy",), **tolerance)(failure.seed), failure.plan)
    assert systems.has_equal_totals(lazy) and lazy.again().fingerprint == lazy.fingerprint


@pytest.mark.thorough
@HAZARDS
@pytest.mark.parametrize("broken", ["serves again", "comes to rest"])
def test_a_stuck_node_with_heartbeats_is_told_by_its_lost_timer(broken, hazards):
    tolerance = {} if broken == "serves again" else {"idle": ("busy",), "always_responds": False}
    failure, story = told(maker(OUTBOX, hazards, heals=3, **tolerance))
    assert failure.broken == broken and story.culprit is None
    lines = ["writes to disk: 1", "notes 'begun': 7", "loses its timer 'retry'", "'retry' of outbox does not fire"]
    for line in [*lines, "gets no response", "more like this"]:
        assert line in str(story) and line in story._repr_html_().replace("&#x27;", "'")
    assert pickle.loads(pickle.dumps(story)) == story


@pytest.mark.slow
def test_a_stuck_part_of_a_system_is_told_by_its_lost_timer():
    _, story = told(behind_pool(maker(OUTBOX, ("crash",))), within=["crash"])
    assert "'retry' of db.outbox does not fire" in str(story) and "The request " in str(story)


@pytest.mark.thorough
def test_a_race_within_the_load_after_the_repair_is_told_by_its_two_writes():
    load = {"rate": 30, "keys": 20, "reads": 0}
    _, story = told(maker([systems.Overwriter] * 2, ("delay",), load=load, alike=("total",)))
    first, second, *_ = (eval(step.content) for step in story.steps if step.kind == "request")
    assert first[1] == second[1]


def test_a_check_that_counts_successes_keeps_its_requests():
    def is_busy(cluster):
        return cluster.history.counts()["ok"] > 120

    make = maker(TICKETS, ("crash",))
    failure = dl.swarm(make, until="2s", check=is_busy, strategies=["random"], max_failures=1).failures[0]
    shrunk = failure.shrink()
    assert len(shrunk.cluster().history) == len(failure.cluster().history) and shrunk.plan


def test_a_timer_that_a_schedule_fires_shows_the_jump_of_its_clock():
    make = maker(
        [systems.Store] * 2, EVERYTHING, load={"rate": 20, "keys": 1, "clients": ["n0"]}, consistent="linearizable"
    )
    _, story = told(make, strategies=["untimed"], within=["delay", "lossy", *CLOCKS])
    assert [step.clock_jump for step in story.steps] == [0, 0.05, 0]
    assert "its clock has jumped ahead by 0.05 s" in str(story) and "clock +0.05 s" in story._repr_html_()


@pytest.mark.thorough
@pytest.mark.parametrize("is_joined", [False, True])
def test_a_second_reply_is_left_out_and_no_value_is_called_null(is_joined):
    make = maker([systems.Store], ("pause",), load={"rate": 20, "keys": 1}, consistent="linearizable")
    _, story = told(behind_pool(make) if is_joined else make)
    assert {step.replies for step in story.steps if step.kind == "timer"} == {()}
    assert "-> None" in story.title and "null" not in str(story) + story._repr_html_()


def test_null_stays_in_the_text_of_users():
    assert with_none('cas(/dev/null, [null, "a null b"]) -> null.') == 'cas(/dev/null, [None, "a null b"]) -> None.'


@pytest.mark.thorough
def test_a_message_that_waits_for_the_disk_belongs_to_the_step_that_sent_it():
    kinds, settings = {"primary": systems.Primary, "backup": systems.Backup}, {"disk": dl.Disk(sync="5ms")}
    _, story = told(maker(kinds, ("lossy",), settings, load={"rate": 100, "reads": 0}))
    first, second = (step for step in story.steps if step.kind == "message")
    assert story.culprit == second.number
    for step in first, second:
        assert step.content == f"('copy', {story.steps[step.sent_in - 1].changes[0][2]})"


def test_a_failure_without_a_message_is_titled_by_its_line():
    _, story = told(maker([systems.Terse], ("crash",)))
    assert re.match(r"AssertionError: raise AssertionError .*\(story_systems.py, line \d+\); in a handler", story.title)


def test_a_change_names_the_field_of_a_dataclass():
    _, story = told(maker([systems.Controller] * 3, ("crash",)))
    assert story.steps[-1].changes == (("config.epoch", "1", "0"),)


class Slotted:
    __slots__ = ("value",)

    def __init__(self, value):
        self.value = value


@pytest.mark.parametrize(
    "wrap",
    [
        lambda value: "x" * 99 + str(value) + "x" * 99,
        lambda value: b"x" * 99 + b"%d" % value + b"x" * 99,
        lambda value: (*range(20), value, *range(20)),
        lambda value: deque([*range(20), value]),
        lambda value: {*range(20), value},
        lambda value: {key: value * (key > 10) for key in range(30)},
        lambda value: np.array([0] * 900 + [value] + [0] * 900),
        lambda value: [Slotted(0), Slotted(value)],
        lambda value, kind=namedtuple("Row", "a b c"): kind("x" * 99, value, "x" * 99),  # noqa: B008
        lambda value: SimpleNamespace(a="x" * 99, b=[[[[[[[[[[[[[[value]]]]]]]]]]]]]], c="x" * 99),
    ],
)
def test_a_change_within_a_large_value_shows(wrap):
    changes = list(differences({"x": wrap(777)}, {"x": wrap(888)}))
    assert changes and all("777" in old and "888" in new and len(new) < 150 for _, old, new in changes)
    assert not list(differences({"x": wrap(777)}, {"x": wrap(777)}))


def test_every_copy_of_a_plan_has_its_times_after_the_repair(tmp_path):
    plan = dl.Plan([(1, "heal")], after_repair=("100ms", 2))
    copies = [dl.Plan(plan), plan[:], plan.copy(), plan.later(0), dl.Plan() + plan, eval(plan.to_code())]
    copies += [pickle.loads(pickle.dumps(plan)), dl.Plan.load(plan.save(tmp_path / "plan.json"))]
    assert all(copy == plan != dl.Plan(list(plan)) for copy in copies)
    cluster = dl.endure(maker(TICKETS, ())(0), plan)
    assert cluster.now == 3 and 1 < max(op.invoked for op in cluster.history) < 1.1


@pytest.mark.parametrize("times", [-1, "soon", (2, 1), (1, 2, 3), (), {}], ids=str)
def test_bad_times_after_the_repair_are_refused(times):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match="after_repair"):
        dl.Plan(after_repair=times)


@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos, dl.Pbft, dl.Chain, dl.Dynamo, dl.Tcp, dl.MapReduce])
def test_a_correct_system_needs_no_load_after_the_repair(system):
    cluster = system(seed=1)
    faults = [(0.5, {"isolate": {"node": cluster.nodes[-1]}}), (1, "heal")]
    dl.endure(cluster, dl.Plan(faults, after_repair=0))


def test_a_story_of_a_built_in_system_has_the_words_of_its_paper():
    few = {"few": lambda view: view.history.counts()["ok"] < 2}
    found = dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=1, until="1s", invariants=few)
    story = found.failures[0].story(300)
    inputs = {(step.label, step.content) for step in story.steps}
    assert {("election", "election"), ("request_vote", "RequestVote(term 1)")} <= inputs
    assert re.search(r"replies ok to write\(k\d+, \d+\)", str(story))
    assert not any("{" in content for _, content in inputs)
