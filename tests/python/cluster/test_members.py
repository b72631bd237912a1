"""The objects that a cluster holds: each fork has its own, and saves keep their keys."""

import distlab as dl
from distlab.cluster.running import opened

KEYS = {
    *("_asked_before", "_disk_options", "_fault_kinds", "_loaded", "_node_regions", "_reconfigurations"),
    *("_role_times", "_served_nodes", "_trace_lapses", "_trace_mark", "_warned"),
}
"""The keys that version 0.5.0 saves for every cluster."""


def site():
    return dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.Raft(3)})


def test_a_fork_shares_no_member_with_its_original():
    system = site()
    fork = system.fork()
    for ours, theirs in (system, fork), (system["db"], fork["db"]):
        for name in ("_effects", "_journal", "_regions", "_swarm"):
            assert getattr(ours, name) is not getattr(theirs, name)
    fork.run_for("10ms")["web"].drain("s0")
    assert (len(fork._journal.calls), len(fork._journal.reconfigurations)) == (1, 1)
    assert (system._journal.calls, system._journal.reconfigurations) == ([], [])


def test_the_fields_of_members_are_saved_under_their_released_keys():
    network = dl.Network(places={"n0": "eu", "*": "us"}, between="5ms")
    raft = dl.Raft(3, network=network).run_for("1ms").service("1ms")
    _, notes = opened(raft.save(), ())
    assert notes.keys() >= KEYS
    assert notes["_node_regions"] == {"n0": 0, "n1": 1, "n2": 1, "*": 1}
    loaded = dl.load(raft.save())
    assert loaded._regions.node_regions == notes["_node_regions"]
    assert loaded._journal.reconfigurations == notes["_reconfigurations"] == [(1_000_000, "")]


def test_loading_the_parts_keeps_the_reconfigurations_of_their_system():
    system = site().run_for("10ms")
    system["web"].drain("s0")
    assert dl.load(system.save())["db"]._journal.reconfigurations == [(10_000_000, "web")]
