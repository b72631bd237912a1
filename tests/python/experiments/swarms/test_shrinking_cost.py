"""Shrinking does no work for candidates that it discards."""

import pytest

import distlab as dl
from distlab.cluster.faults.event_schedule import EventSchedule


@pytest.mark.thorough
def test_only_the_result_is_written_as_code(monkeypatch):
    found = dl.swarm(lambda seed: dl.Raft(3, seed=seed, mutant="no_log_check"), runs=50, until="3s", max_failures=1)
    written, as_code = [], EventSchedule._as_code
    monkeypatch.setattr(EventSchedule, "_as_code", lambda self, *rest: written.append(self) or as_code(self, *rest))
    shrunk = found.failures[0].shrink()
    assert "dl.endure(" in shrunk.replay
    assert {schedule == shrunk.plan.schedule for schedule in written} == {True}


@pytest.mark.thorough
def test_a_check_without_a_reason_keeps_the_workload_of_its_run():
    def check(cluster):
        return len(cluster.history) > 1_000_000

    found = dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=10, check=check, strategies=["random"])
    assert found.failures[0].shrink().plan.schedule is None
