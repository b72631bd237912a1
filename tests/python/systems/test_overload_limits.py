"""The overloads that the manual describes for Raft and PBFT occur, and its remedies work."""

import distlab as dl


def pending_after_an_outage(**options):
    raft = dl.Raft(3, seed=2, service="0.5ms", max_inflight=1, **options)
    load = raft.workload(3, rate=40, until="4s")
    raft.crash("n0").crash("n1").at("3s").recover("n0").recover("n1").run(until="15s")
    return load.counts()["info"]


def test_a_longer_retry_or_larger_batches_prevent_a_retry_storm_in_raft():
    assert pending_after_an_outage(timeout="30ms", max_entries=1) > 100
    assert pending_after_an_outage(timeout="0.5s", max_entries=1) == 0
    assert pending_after_an_outage(timeout="30ms", max_entries=256) == 0


def completed_in_a_minute(**options):
    pbft = dl.Pbft(5, seed=1, equivocate=True, network=dl.Network(loss=0.05), **options)
    load = pbft.workload(3, rate=20, limit=100)
    pbft.run(until="60s")
    return load.counts()["ok"]


def test_rarer_checkpoints_or_a_shorter_timeout_keep_pbft_fast_on_a_lossy_network():
    assert completed_in_a_minute(checkpoint=1, timeout="2s") < 60
    assert completed_in_a_minute(checkpoint=20, timeout="2s") == 100
    assert completed_in_a_minute(checkpoint=1, timeout="100ms") == 100
