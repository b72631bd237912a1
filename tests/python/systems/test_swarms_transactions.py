"""Swarm tests of the transactional systems: fault injection with options that are drawn from the seed."""

import pytest

import distlab as dl
from support.drawn_options import Draw, survives


def transactions(seed):
    draw = Draw(seed)
    retry = draw.of(("50ms", "100ms"), "20ms", "300ms", None)
    return dl.Transactions(
        draw.of(1, 2, 3, 5),
        control=draw.of("occ", "timestamp", "2pl", "2pl", "2pl", "none"),
        policy=draw.of("validator", "all", "minimum"),
        batch=draw.of(0, 0, "2ms", "30ms"),
        deadlock=draw.of("detect", "wound_wait", "wait_die", "timeout"),
        victim=draw.of("youngest", "fewest_locks"),
        lock_timeout=draw.of(("50ms", "100ms"), "200ms", ("100ms", "1s")),
        placement=draw.of(None, {"k0": "n0", "k1": "n0"}),
        attempts=draw.of(1, 3, None),
        backoff=draw.of(("1ms", "10ms"), "5ms", ("0ms", "100ms")),
        retry=retry,
        seed=seed,
        **draw.environment(loss=retry is not None),
    )


def two_phase_commit(seed):
    draw = Draw(seed)
    retry = draw.of("500ms", "20ms", None)
    return dl.TwoPhaseCommit(
        draw.of(1, 2, 3, 6),
        presumed_abort=draw.of(False, True),
        acks=draw.of(False, True),
        cooperative=draw.of(False, True),
        vote_timeout=draw.of("100ms", "60ms", ("50ms", "500ms")),
        prepare_timeout=draw.of("200ms", "60ms", "1s"),
        decision_timeout=draw.of("100ms", "10ms", ("5ms", "500ms")),
        ack_timeout=draw.of("100ms", "10ms"),
        retry=retry,
        no_probability=draw.of(0, 0, 0.2),
        seed=seed,
        **draw.environment(loss=retry is not None),
    )


def three_phase_commit(seed):
    """Draw a cluster without the unsafe `abort_on_missing_ack`, and with the bounded latency that 3PC assumes."""
    draw = Draw(seed)
    return dl.ThreePhaseCommit(
        draw.of(1, 2, 3, 6),
        acks=draw.of(False, True),
        retry=draw.of("500ms", "20ms", None),
        no_probability=draw.of(0, 0, 0.2),
        seed=seed,
        **draw.environment(loss=False, latency=draw.of("1ms", ("0.5ms", "1.5ms"), ("0.1ms", "20ms"))),
    )


def spanner(seed):
    draw = Draw(seed)
    clocks = draw.of(
        {}, {"epsilon": "0.1ms"}, {"epsilon": "30ms", "skewed": "all"}, {"skewed": "none"}, {"truetime": {}}
    )
    groups = draw.of(1, 2, 3)
    return dl.Spanner(
        groups,
        replicas=draw.of(1, 2, 3, 3, 5),
        zones=draw.of(None, None, 1, 2, 3),
        home=draw.of(None, "z0"),
        placement=draw.of(None, {"": "g0", "k2": f"g{groups - 1}"}),
        lease=draw.of("10s", "1s", "300ms"),
        heartbeat=draw.of(None, "100ms"),
        keep=draw.of("1h", "2s"),
        promise=draw.of("8s", "200ms", None),
        attempts=draw.of(None, None, 1, 3),
        seed=seed,
        **clocks,
        **draw.environment(),
    )


@pytest.mark.parametrize(
    ("make", "runs"), [(transactions, 20), (two_phase_commit, 30), (three_phase_commit, 30), (spanner, 15)]
)
def test_system_survives_with_drawn_options(make, runs):
    survives(make, runs, until="2s")


@pytest.mark.parametrize(
    "options", [{"control": "2pl", "deadlock": "timeout"}, {"control": "occ", "policy": "all", "batch": "30ms"}]
)
def test_backlog_drains_where_a_conflict_may_abort_all_transactions(options):
    cluster = dl.Transactions(2, attempts=None, seed=1, **options)
    dl.endure(cluster, [(0, {"crash": {"node": "n0"}})], until="5s")
    assert {it.status for it in cluster.run_for("2min").history} == {"ok"}


def test_retransmissions_of_a_backlog_do_not_saturate_a_server():
    cluster = dl.Transactions(1, control="2pl", deadlock="wound_wait", retry="20ms", service="100us", seed=1)
    dl.endure(cluster, [(0, {"pause": {"node": "n0"}})], until="4s")
    assert cluster.now < 30


@pytest.mark.parametrize("system", [dl.Transactions, dl.TwoPhaseCommit, dl.ThreePhaseCommit])
def test_without_retries_no_fault_that_loses_a_message_is_tolerated(system):
    assert not {"crash", "lossy", "partition"} & {*system(retry=None).tolerance.hazards}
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
