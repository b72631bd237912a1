"""Swarm tests of the transactional systems: fault injection with options that are drawn from the seed."""

import pytest

import distlab as dl
from support.drawn_options import survives
from support.drawn_systems import spanner, three_phase_commit, transactions, two_phase_commit


@pytest.mark.parametrize(
    ("make", "runs"), [(transactions, 20), (two_phase_commit, 30), (three_phase_commit, 30), (spanner, 15)]
)
def test_system_survives_with_drawn_options(make, runs):
    survives(make, runs, until="2s")


@pytest.mark.parametrize(
    "options", [{"control": "2pl", "deadlock": "timeout"}, {"control": "occ", "policy": "all", "batch": "30ms"}]
)
def test_backlog_drains_where_a_conflict_may_abort_all_transactions(options):
    cluster = dl.Transactions(2, tries=None, seed=1, **options)
    dl.endure(cluster, [(0, {"crash": {"node": "n0"}})], until="5s")
    assert {it.status for it in cluster.run_for("2min").history} == {"ok"}


def test_retransmissions_of_a_backlog_do_not_saturate_a_server():
    cluster = dl.Transactions(1, control="2pl", deadlock="wound_wait", timeout="20ms", service="100us", seed=1)
    dl.endure(cluster, [(0, {"pause": {"node": "n0"}})], until="4s")
    assert cluster.now < 30


@pytest.mark.parametrize("system", [dl.Transactions, dl.TwoPhaseCommit, dl.ThreePhaseCommit])
def test_without_retries_no_fault_that_loses_a_message_is_tolerated(system):
    assert not {"crash", "lossy", "partition"} & {*system(timeout=None).tolerance.hazards}
    assert "crash" in system().tolerance.hazards


@pytest.mark.parametrize("system", [dl.TwoPhaseCommit, dl.ThreePhaseCommit])
def test_endure_has_work_for_a_single_participant(system):
    assert any(it.status == "ok" for it in dl.endure(system(1), until="1s").history)


@pytest.mark.parametrize("seed", [1, 2])
def test_restarted_leader_resumes_once_its_clock_is_synchronized(seed):
    cluster = dl.Spanner(
        2, replicas=1, zones=2, truetime={"poll": "2s"}, lease="300ms", seed=seed, check_invariants=True
    )
    load = cluster.workload(4, keys=3, reads=0.2, until="6s")
    server = cluster.run_for("1s").leader("g0")
    masters = [f"{zone}.{it}" for zone in cluster.zones for it in ("gps0", "gps1", "atomic0")]
    cluster.crash(server)
    for master in masters:
        cluster.cut(server, master)
    cluster.recover(server).run_for("1.5s").heal().run_for("20s")
    assert load.counts()["info"] == 0
    assert cluster.history.check("strict-serializable").ok
