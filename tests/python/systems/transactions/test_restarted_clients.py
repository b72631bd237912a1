"""A restarted client reuses its sessions, while the coordinator may still be deciding their earlier transactions."""

import pytest

import distlab as dl


@pytest.mark.parametrize("control", ["timestamp", "2pl"])
def test_a_late_decision_for_the_earlier_life_does_not_commit_a_transaction_twice(control):
    network, placement = dl.Network(latency="1ms"), {"old": "n1", "new": "n0"}
    store = dl.Transactions(2, control=control, placement=placement, network=network, timeout="50ms", trace="full")
    ann = store.client("ann")
    store.run_for("1s").cut("tc", "n1")
    ann.put(old=1)
    store.run_for("10ms").crash("ann").recover("ann").run_for("10ms").cut("tc", "ann", oneway=True)
    op = ann.put(new=2)
    store.run_for("10ms").restore_link("tc", "n1").run_for("200ms").heal().run_for("5s")
    prepares = [row for row in store.trace.rows("send") if (row["label"], row["peer"]) == ("prepare", "n0")]
    assert op.status == "ok" and len(prepares) == 1


def test_a_transaction_from_before_the_restart_leaves_its_validation_batch():
    store = dl.Transactions(2, control="occ", batch="200ms", check_invariants=True)
    ann = store.client("ann")
    store.run_for("1s")
    ann.put(old=1)
    store.run_for("20ms").crash("ann").recover("ann").run_for("5ms")
    assert store.run_until(ann.put(new=2))
    read = store.run_for("1s").client("bob").get("old", "new")
    assert store.run_until(read) and read.result == [None, 2]
