"""A figure that would understate an outage says so, and that of a healthy run does not."""

import pytest

import distlab as dl


def dead_raft(**workload):
    raft = dl.Raft(3, seed=1)
    load = raft.workload(start="1s", until="5s", **workload)
    raft.at("2s").crash("n0", "n1").run(until="6s")
    return load


def test_a_long_deadline_warns_that_it_leaves_out_an_outage():
    load = dead_raft(rate=200)
    with pytest.warns(dl.AssumptionWarning, match=r"567 unanswered.*is 0\.259 if.*another 10 s"):
        assert load.within("10s") == 1
    assert load.within("1s") == load.summary().availability and load.within("10s", end="1.9s") == 1


def test_requests_in_flight_are_no_reason_to_warn():
    raft = dl.Raft(3, seed=1, network=dl.Network(latency=("10ms", "30ms")))
    load = raft.workload(rate=200, start="1s")
    raft.run(until="2s")
    assert load.within("1s") == 1 and load.latency.p99 < 0.2
    assert load.summary().availability == 1


def test_an_imported_history_warns_that_its_latency_leaves_out_an_outage():
    latency = dl.History.from_jsonl(dead_raft(rate=200).history.to_jsonl()).latency
    assert "567 unanswered and left out" in repr(latency)
    with pytest.warns(dl.AssumptionWarning, match="567 of 765 requests"):
        p99 = latency.p99
    assert latency.only("ok", "fail").p99 == p99


@pytest.mark.filterwarnings("ignore:No failover")
def test_a_quantile_that_overdue_requests_may_raise_is_a_lower_bound():
    store = dl.PrimaryBackup(2, detector=dl.PerfectDetector(), seed=1)
    load = store.workload(rate=200, until="5s")
    store.at("1s").pause("n0", duration="1s").at("4.5s").pause("n0", duration="2s").run(until="4.4s")
    assert ">=" not in repr(load.latency)
    store.run(until="5s")  # the second stall is still shorter than the first
    assert "p99 >= 9" in repr(load.latency) and ">= 9" in repr(load.summary())
    store.run(until="8s")
    assert load.latency.p99 > 1.9 and ">=" not in repr(load.latency)
