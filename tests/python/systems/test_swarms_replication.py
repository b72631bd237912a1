"""Randomized fault injection for the replicated stores, with options and environment drawn from the seed.

The draws cover sizes, modes, networks, disks and service times. Options that are documented as unsafe are left out,
because the runs would fail with them. The tests of each system cover them.
"""

import pytest

import distlab as dl
from support.drawn_options import Draw, survives

MACHINES = ("kv", "kv", "counter", "lock", "queue", "list")


def raft(seed):
    draw = Draw(seed)
    read_mode = draw.of("log", "read_index", "local", "lease", "follower", "session")
    lease_drift = draw.of(0.1, 0.3) if read_mode == "lease" else None
    sessions = draw.of(True, True, True, False)
    timeout, heartbeat = draw.of((("150ms", "300ms"), "50ms"), (("60ms", "200ms"), "10ms"), (("0.5s", "1s"), "0.1s"))
    limit = draw.of({"entries": 1}, {"entries": 5}, {"bytes": 200}, {"factor": 1.0}, {"every": "0.2s"})
    compaction = dl.Compaction(**limit, keep=draw.of(0, 0, 1, 10), chunk=draw.of(64, "32 KiB"))
    return dl.Raft(
        draw.of(1, 1, 2, 3, 3, 4, 5, 7),
        learners=draw.of((), (), ("l0",), ("l0", "l1")),
        election_timeout=timeout,
        heartbeat=heartbeat,
        noop=draw.of(True, True, False),
        machine=draw.of(*MACHINES),
        compaction=draw.of(None, compaction, compaction),
        max_entries=draw.of(1, 4, 256),
        max_inflight=draw.of(1, 4, 256),
        sessions=sessions,
        session_limit=draw.of(None, None, 2, 50) if sessions else None,
        read_mode=read_mode,
        retry=draw.of(("100ms", "200ms"), "30ms" if sessions else "0.2s", "0.5s"),  # see `sessions`
        prevote=draw.of(False, True),
        check_quorum=draw.of(False, True),
        leader_liveness=draw.of(False, True) or lease_drift is not None,
        lease_drift=lease_drift,
        seed=seed,
        **draw.environment(),
    )


def paxos(seed):
    draw = Draw(seed)
    nodes = draw.of(1, 2, 3, 3, 4, 5, 7)
    phase1 = draw.of(*range(1, nodes + 1))
    timeout, heartbeat = draw.of((("150ms", "300ms"), "50ms"), (("60ms", "200ms"), "10ms"), (("0.5s", "1s"), "0.1s"))
    return dl.Paxos(
        nodes,
        quorums=draw.of(None, (phase1, nodes + 1 - phase1)),
        election_timeout=timeout,
        heartbeat=heartbeat,
        machine=draw.of(*MACHINES),
        compaction=draw.of(None, 1, 5, 50),
        max_entries=draw.of(1, 4, 256),
        timeout=draw.of(("100ms", "200ms"), "30ms", "0.5s"),
        seed=seed,
        **draw.environment(),
    )


def dynamo(seed):
    draw = Draw(seed)
    nodes = draw.of(1, 2, 3, 3, 4, 5, 8)
    n = min(draw.of(1, 2, 3, 3, 5), nodes)
    r, w = draw.of(*range(1, n + 1)), draw.of(*range(1, n + 1))
    window, grace = draw.of(("3h", "10d"), ("3h", None), ("0.3s", "1s"))
    return dl.Dynamo(
        nodes,
        n=n,
        r=r,
        w=w,
        pr=draw.of(0, 0, 1, r),
        pw=draw.of(0, 0, 1, w),
        sloppy=draw.of(True, True, False),
        hints=draw.of("substitute", "next", "all", "coordinator", "off"),
        hint_window=window,
        grace=grace,
        hint_limit=draw.of(1_000_000, 1_000_000, 2, 0),
        hint_rate=draw.of(10_000, 20),
        repair=draw.of("after", "after", "before", "off"),
        anti_entropy=draw.of("60s", "0.5s", None),
        leaves=draw.of(1, 4, 64),
        gossip=draw.of("1s", "0.2s", None),
        timeout=draw.of("50ms", "20ms", "200ms"),
        probe=draw.of("1s", "0.1s", "5s", None if r == 1 else "1s"),  # without probes, no quorum may be left
        coordinator=draw.of("first", "fastest", "any", "member"),
        placement=draw.of("hashed", "even"),
        tokens=draw.of(None, 1, 4),
        partitions=draw.of("default", None, 1, 7),
        racks=draw.of(None, {f"n{i}": f"rack{i % 2}" for i in range(nodes)}),
        seed=seed,
        **draw.environment(),
    )


def _replicated(draw):
    """Draw the options that the three schemes with a configuration service share."""
    return {
        "nodes": draw.of(1, 2, 3, 3, 5),
        "machine": draw.of(*MACHINES),
        "retry": draw.of("100ms", "30ms", ("50ms", "400ms")),
        "cfg": draw.of(1, 1, 2, 3),
        **draw.environment(),
    }


def _detector(draw, authority):
    """Draw a detector. One that may suspect a live server is safe only if reads use a lease or a confirmation."""
    told = dl.Told(draw.of("1ms", "10ms", "200ms"))
    if authority == "trust":
        return told
    return draw.of(told, dl.Timeout("100ms"), dl.Timeout("0.5s", every="50ms"), dl.Phi(8, every="50ms"))


def primary_backup(seed):
    draw = Draw(seed)
    reads = draw.of("trust", "lease", "confirm")
    replicate, detector = draw.of("request", "state"), _detector(draw, reads)
    return dl.PrimaryBackup(reads=reads, replicate=replicate, detector=detector, seed=seed, **_replicated(draw))


def chain(seed):
    draw = Draw(seed)
    reads = draw.of("tail", "any"), draw.of("trust", "lease", "confirm")
    replicate, detector = draw.of("request", "state"), _detector(draw, reads[1])
    return dl.Chain(reads=reads, replicate=replicate, detector=detector, seed=seed, **_replicated(draw))


def active_replication(seed):
    draw = Draw(seed)
    return dl.ActiveReplication(detector=_detector(draw, None), seed=seed, **_replicated(draw))


@pytest.mark.parametrize("make", [raft, paxos, dynamo, primary_backup, chain, active_replication])
def test_a_store_survives_faults_under_any_options(make):
    survives(make, 20, until="3s")
