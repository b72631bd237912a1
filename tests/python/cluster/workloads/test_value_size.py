"""``workload(value_size=...)`` pads the written values, or is refused by name."""

import pytest

import distlab as dl


@pytest.mark.parametrize(
    ("system", "options"),
    [
        *((system, {}) for system in (dl.Raft, dl.Paxos, dl.Chain, dl.PrimaryBackup, dl.Pbft, dl.Dynamo)),
        (dl.Raft, {"machine": "queue"}),
        (dl.Raft, {"machine": "list"}),
    ],
)
def test_a_store_writes_unique_values_of_the_given_size(system, options):
    cluster = system(4, **options)
    load = cluster.workload(clients=2, keys=2, limit=30, value_size=40)
    history = cluster.run_for("5s").history
    written = [op.argument for op in history if op.argument is not None]
    assert (load.counts()["ok"], {len(value) for value in written}) == (30, {40})
    assert len(set(written)) == len(written)
    assert history.check("read-your-writes" if system is dl.Dynamo else "linearizable").ok


@pytest.mark.parametrize(
    ("make", "size"),
    [
        (dl.Bank, 40),
        (dl.Spanner, 40),
        (lambda: dl.Raft(machine="counter"), 40),
        (lambda: dl.Raft(machine="lock"), 40),
        (dl.Raft, 70_000),
    ],
)
def test_a_size_that_cannot_apply_is_refused_before_a_client_is_added(make, size):
    cluster = make()
    names = cluster._world.names
    with pytest.raises(dl.ParameterError, match="value_size"):
        cluster.workload(value_size=size)
    assert cluster._world.names == names
