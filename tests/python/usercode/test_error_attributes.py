"""Decisions about an error rest on its attributes, and not on its wording."""

import asyncio
import pickle

import pytest

import distlab as dl
from distlab._usercode.watchdog import Stop, explained, was_stopped


def test_only_the_watchdog_reports_a_stopped_handler():
    stopped = explained(Stop(), dl.Node(), "on_start")
    assert was_stopped(pickle.loads(pickle.dumps(stopped)))
    assert not was_stopped(dl.LivelockError(stopped.node, stopped.event, stopped.detail, 3))


def test_a_programs_own_note_does_not_change_the_host_that_is_blamed():
    note = "in a handler of node 'a', at the latest"

    async def idle():
        pass

    async def failing():
        await asyncio.sleep(0.1)
        error = ValueError("lost")
        error.add_note(note)
        raise error

    found = dl.swarm(lambda seed: dl.Hosts({"a": idle, "b": failing}, seed=seed), runs=1)
    assert found.failures[0].detail == f"lost; {note}; on host 'b'"


@pytest.mark.parametrize("timer", [3, "election", {"election": None}, {}])
def test_data_of_no_protocol_is_refused_with_the_form_of_the_clusters_own(timer):
    with pytest.raises(dl.DistlabError, match="timer: expected a dict of the form {'raft': ...}"):
        dl.Raft(3).fire("n0", timer)


def test_an_unknown_variant_inside_a_protocol_lists_the_known_ones():
    with pytest.raises(dl.ParameterError, match="'election'"):
        dl.Raft(3).fire("n0", {"raft": "unknown"})


def test_shrinking_keeps_two_assertions_without_messages_apart():
    def check(cluster):
        if len(cluster._run_record().plan):
            raise AssertionError
        raise AssertionError

    failure = dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=1, check=check, strategies=["random"]).failures[0]
    assert len(failure.shrink(faults_only=True).plan) > 0
