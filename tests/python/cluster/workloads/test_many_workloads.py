"""The figures of a workload cost no more for the other workloads of its cluster."""

import numpy as np
import pytest

import distlab as dl
from distlab._core import World


def with_workloads(cluster, count):
    loads = [cluster.workload(rate=50, start=1 + number / 100, limit=20) for number in range(count)]
    cluster.run(until="5s")
    return loads


def rows_read(monkeypatch, count):
    """Return the operations and the settings of workloads that all summaries and the caveats read."""
    loads, sizes = with_workloads(raft := dl.Raft(3, seed=1), count), []
    with monkeypatch.context() as patch:
        for name, size in (("outcomes", lambda found: len(found["load"])), ("workloads", len)):

            def counted(*arguments, read=getattr(World, name), size=size, **options):  # noqa: B008
                sizes.append(size(found := read(*arguments, **options)))
                return found

            patch.setattr(World, name, counted)
        assert [load.summary().requests for load in loads] == [20] * count
        assert isinstance(raft.caveats, list)
    return sum(sizes)


def test_summaries_and_caveats_read_rows_in_proportion_to_the_workloads(monkeypatch):
    assert 0 < rows_read(monkeypatch, 24) <= 4 * rows_read(monkeypatch, 6)


@pytest.mark.parametrize("count", [2, 8], ids=["scanned", "indexed"])
def test_the_outcomes_of_a_workload_are_its_rows_among_all(count):
    raft = dl.Raft(3, seed=1)
    for number in range(count):
        raft.workload(rate=50 + number)
    for until in ("1s", "2s"):
        whole = raft.run(until=until)._world.outcomes(10, end=70 * count)
        for number in range(count):
            own = raft._world.outcomes(10, end=70 * count, load=number)
            np.testing.assert_equal(own, {name: column[whole["load"] == number] for name, column in whole.items()})


def test_the_history_of_a_workload_converts_few_other_operations(monkeypatch):
    def counted(*arguments, read=World.history, **options):
        sizes.append(len((found := read(*arguments, **options))["kind"]))
        return found

    raft, sizes = dl.Raft(3, seed=1), []
    raft.workload(rate=1_000, keys=5, limit=2_000)
    load = raft.workload(rate=100, keys=5, start="1s", limit=30)
    whole = raft.run(until="3s")._world.history()
    monkeypatch.setattr(World, "history", counted)
    history = load.history
    assert list(history) == list(dl.History._of(whole, whole["load"] == load.number))
    assert "other workloads" in history._facts.unknown_start
    assert sizes == [30 + 2 * 5]


def test_each_part_numbers_its_own_workloads():
    system = dl.System({"a": dl.LoadBalancer(2), "b": dl.LoadBalancer(2)}, seed=1)
    loads = [system[part].workload(rate=10, limit=limit) for limit, part in enumerate("abbaba", 1)]
    system.run()
    assert [load.summary().ok for load in loads] == [1, 2, 3, 4, 5, 6]
