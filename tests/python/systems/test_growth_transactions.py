"""Scaling tests for transactions, atomic commit and PBFT: the cost of an event must not grow with the system's size."""

import time

import pytest

import distlab as dl
from support.system import cpu_since
from support.tiers import slow


def growth(run, small, large):
    """Return the factor by which the CPU time per event grows from one size to the other, including construction."""

    def cost(size):
        began = time.process_time()
        cluster = run(size)
        return cpu_since(began) / cluster.metrics["events"]

    return cost(large) / min(cost(small) for _ in range(3))


def loaded(cluster, clients, operations, **options):
    load = cluster.workload(clients, limit=operations, **options)
    while len(load) < operations or load.counts()["info"]:
        assert cluster.run_for("50ms").now < 600
    return cluster


@pytest.mark.parametrize("deadlock", ["detect", "wound_wait", "wait_die"])
def test_long_queues_for_locks(deadlock):
    def run(clients):
        cluster = dl.Transactions(1, control="2pl", deadlock=deadlock, seed=1, check_invariants=True)
        return loaded(cluster, clients, clients, keys=2, reads=0)

    assert growth(run, 30, 300) < 10


def test_report_of_a_queue_has_one_edge_for_each_waiter():
    cluster = dl.Transactions(1, control="2pl", seed=1)
    cluster.workload(50, keys=1, width=1, reads=0, limit=50)
    cluster.run_until(lambda: cluster.status("n0")["waiting"] == 49)
    state, _ = cluster._world.state("n0")
    assert len(state["concurrency_control"]["server"]["reported"]["pairs"]) == 49


@pytest.mark.parametrize(
    ("system", "options"),
    [
        (dl.TwoPhaseCommit, {}),
        slow(dl.ThreePhaseCommit, {}),
        slow(dl.Spanner, {}),
        slow(dl.Transactions, {"control": "2pl", "deadlock": "wound_wait"}),
        slow(dl.Transactions, {"control": "timestamp"}),
    ],
)
def test_many_clients_that_rarely_conflict(system, options):
    def run(clients):
        return loaded(system(3, seed=1, check_invariants=True, **options), clients, 2 * clients, keys=50 * clients)

    assert growth(run, 100, 2_000) < 5


@pytest.mark.slow
def test_many_keys_of_pbft():
    def run(operations):
        return loaded(dl.Pbft(4, seed=1), 4, operations, keys=10 * operations, reads=0)

    assert growth(run, 500, 12_000) < 4


def test_pbft_copies_a_bounded_part_of_a_python_machine_for_each_request():
    copied = []

    class Table:
        def __init__(self):
            self.rows = {}

        def apply(self, command):
            self.rows[command] = 1

        def snapshot(self):
            return self.rows

        def restore(self, rows):
            copied.append(len(rows))
            self.rows = rows

    cluster = dl.Pbft(4, seed=1, machine=Table)
    load = cluster.workload(1, commands=list(range(2_000)), limit=2_000)
    cluster.run_for("1h")
    assert load.counts()["ok"] == 2_000
    assert 0 < sum(copied) / 4 / 2_000 < 20


def test_many_accounts():
    assert growth(lambda accounts: dl.Bank(accounts).run_for("5ms"), 100, 3_000) < 6


@pytest.mark.parametrize(
    ("system", "options", "invariant"),
    [
        (dl.TwoPhaseCommit, {"mutant": "unlock_early"}, "LocksHeld"),
        (dl.Transactions, {"mutant": "skip_upgrade", "control": "2pl"}, "PreparedLocked"),
    ],
)
def test_mutants_are_caught_among_many_clients(system, options, invariant):
    cluster = system(2, seed=1, check_invariants=True, **options)
    cluster.workload(200, keys=10_000, mix={"read_modify_write": 1.0})
    with pytest.raises(dl.InvariantViolation, match=invariant):
        cluster.run_for("1s")


def test_timestamp_order_stays_serializable_with_many_prepared_transactions():
    cluster = dl.Transactions(1, control="timestamp", seed=1, network=dl.Network(latency=("1ms", "20ms")))
    loaded(cluster, 200, 1_000, keys=500, mix={"read": 0.3, "read_modify_write": 0.7})
    assert cluster.aborts()["timestamp"] > 50
    assert cluster.history.check("strict-serializable").ok


@pytest.mark.slow
def test_many_timers_of_one_coordinator():
    def cost(clients):
        cluster = dl.TwoPhaseCommit(3, seed=1)
        cluster.workload(clients, keys=100_000, limit=2 * clients)
        began = time.process_time()
        cluster.run_for("1min")
        return cpu_since(began) / cluster.metrics["events"]

    assert cost(10_000) < 6 * min(cost(100) for _ in range(3))
