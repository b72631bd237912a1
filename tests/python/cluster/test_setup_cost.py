"""Adding a client or scheduling a change does not copy the cluster.

Also tests that the growth benchmark flags only unexpected growth."""

import runpy

import pytest

import distlab as dl
from support.paths import ROOT


class Counting:
    """A proxy for a world that counts the calls whose cost grows with the number of nodes."""

    def __init__(self, world):
        self.world, self.copies = world, 0

    def __getattr__(self, name):
        self.copies += name in ("names", "fork")
        return getattr(self.world, name)


def counted(cluster):
    cluster._world = Counting(cluster._world)
    return cluster


SYSTEMS = [
    dl.Raft,
    dl.Paxos,
    dl.Dynamo,
    dl.Chain,
    dl.Pbft,
    dl.Gfs,
    dl.Spanner,
    dl.Transactions,
    dl.TwoPhaseCommit,
    dl.Rpc,
]


@pytest.mark.parametrize("system", SYSTEMS)
def test_naming_a_client_does_not_list_all_nodes(system):
    cluster = counted(system("counter") if system is dl.Rpc else system())
    for name in "ann", "bob", "ann":
        cluster.client(name)
    assert cluster._world.copies == 0
    assert cluster.clients[-2:] == ["ann", "bob"]
    for server in {*cluster.nodes} - {*cluster.clients}:
        with pytest.raises(dl.ParameterError, match="server"):
            cluster.client(server)


def test_planning_forks_only_for_a_new_kind():
    raft = counted(dl.Raft(3))
    for time in range(1, 10):
        raft.at(time).script_messages("n0", "n1", ["lost"]).service("1ms").service("2ms", "n0", "append_entries")
    assert raft._world.copies == 1


@pytest.mark.parametrize(
    ("verb", "arguments"),
    [
        ("script_messages", ("n0", "n0", ["lost"])),
        ("script_messages", ("n0", "n9", ["lost"])),
        ("script_messages", ("n0", "n1", ["gone"])),
        ("service", ("soon",)),
        ("service", ("1ms", "n9")),
        ("service", ("1ms", "n9", "append_entries")),
        ("service", ("1ms", "n0", "apend_entries")),
        ("service", ("1ms", ["n0"], ["append_entries"])),
    ],
)
def test_a_planned_call_is_refused_like_an_immediate_one(verb, arguments):
    raft = dl.Raft(3)
    later = raft.at("1s").service("1ms", kind="append_entries")
    with pytest.raises(dl.DistlabError) as immediate:
        getattr(raft, verb)(*arguments)
    with pytest.raises(type(immediate.value)) as planned:
        getattr(later, verb)(*arguments)
    assert str(planned.value) == str(immediate.value)


def test_the_benchmark_flags_only_unexpected_growth(monkeypatch):
    bench = runpy.run_path(str(ROOT / "benches" / "growth.py"))
    compare, dynamo = bench["compare"], bench["SYSTEMS"]["Dynamo"]
    monkeypatch.setitem(compare.__globals__, "measure", lambda _, size, *rest: bench["Cost"](size.clients, 1, 1))
    row, flagged = compare(dynamo, "contention", False, 1, 1)
    assert "expected: a read costs the siblings" in row and not flagged
    row, flagged = compare(dynamo, "clients", False, 1, 1)
    assert row.endswith("GROWS") and flagged
