"""The built-in systems as real processes: failover off their defaults, their own methods, and their results."""

import os
import pickle
import signal

import pytest

import distlab as dl
from support.live_probes import result
from support.processes import is_running


def test_a_live_cluster_names_no_hardware_and_has_no_costs_to_remove():
    with dl.Raft(1).live() as raft:
        assert "hardware" not in repr(raft)
        dl.Plan(hardware="ideal").apply(raft)
        assert not raft._default_costs and not raft._had_costs


def test_raft_survives_the_loss_of_its_leader_and_then_of_all_processes():
    costs = {"network": dl.Network(latency="1h"), "disk": dl.Disk(sync="1h"), "service": "1h"}
    timing = {"election_timeout": ("150ms", "300ms"), "heartbeat": "50ms", "timeout": ("100ms", "200ms")}
    with dl.Raft(3, seed=1, **costs, **timing).live() as raft:
        assert isinstance(raft, dl.Raft)
        pids = {name: raft.process(name)["pid"] for name in raft.nodes}
        assert len({os.getpid(), *pids.values()}) == 4
        result(raft, raft.client("ann").put("kept", 1))
        load = raft.workload(clients=4, rate=50, keys=5)
        assert raft.run_until(raft.has_leader)
        first = raft.leader or "n0"
        assert not raft.crash(first).up(first)
        assert not is_running(pids[first])
        assert raft.run_until(lambda: raft.leader not in (None, first))
        assert raft.recover(first).process(first)["pid"] not in (None, pids[first])
        for name in raft.nodes:
            os.kill(raft.process(name)["pid"], signal.SIGKILL)
        assert raft.run_until(lambda: not any(map(raft.up, raft.nodes)))
        last = [raft.recover(name).process(name) for name in raft.nodes]
        assert result(raft, raft.client("ann").get("kept")) == 1
        assert raft.run_until(lambda: load.counts()["ok"] > 10)
    assert not any(is_running(it["pid"]) or it["folder"].parent.exists() for it in last)
    pickle.loads(pickle.dumps(raft.history)).check("linearizable").raise_if_bad()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "options", "victim"),
    [
        (dl.Raft, {"compaction": 5, "prevote": True, "session_limit": 9, "learners": ["l"]}, "leader"),
        (dl.Raft, {"nodes": ["a/b", "..", "ü"], "machine": "counter", "trace": "off"}, "leader"),
        (dl.Paxos, {"nodes": 3, "compaction": 5}, "leader"),
        (dl.Chain, {"reads": "any", "trace": "full"}, "head"),
        (dl.Chain, {"cfg": 3, "replicate": "state"}, "tail"),
        (dl.PrimaryBackup, {"reads": "confirm", "detector": dl.Timeout("500ms")}, "primary"),
        (dl.PrimaryBackup, {"nodes": 2, "machine": "list"}, "primary"),
        (dl.Pbft, {"checkpoint": 4, "read_only_optimization": True}, "primary"),
        (dl.Dynamo, {"nodes": 4, "timeout": "500ms", "anti_entropy": "200ms", "partitions": 8}, "n1"),
    ],
)
def test_a_system_serves_before_during_and_after_a_crash(system, options, victim):
    with system(**options).live() as cluster:
        load = cluster.workload(clients=3, rate=60)

        def serves():
            before = load.counts()["ok"]
            return cluster.run_until(lambda: load.counts()["ok"] >= before + 10)

        assert serves()
        assert cluster.run_until(lambda: not all(map(cluster.crash(victim).up, cluster.nodes)))
        (down,) = (it for it in cluster.nodes if not cluster.up(it))
        assert serves()
        cluster.recover(down)
        assert serves()
        if system is dl.Dynamo:
            assert cluster.run_until(lambda: cluster.lost() == [])
    if system is not dl.Dynamo:
        cluster.history.check("linearizable").raise_if_bad()


@pytest.mark.slow
@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos, dl.Chain, dl.PrimaryBackup, dl.Pbft, dl.Dynamo])
def test_results_can_be_read_while_running_and_after_closing(system):
    plt = pytest.importorskip("matplotlib.pyplot")
    with system(4, trace="full").live() as cluster:
        load = cluster.workload(clients=2, rate=100)
        assert cluster.run_until(lambda: load.counts()["ok"] > 10)
        cluster.crash("n3").run_for("200ms")
        for _ in range(2):
            for node in cluster.nodes:
                assert cluster.state(node)
                assert cluster.status(node)
                assert cluster.excerpt(node, {"disk": True})["disk"]
            assert sum(cluster.message_counts(all_kinds=True).values()) > 20
            assert {it["node"] for it in cluster.trace.rows("send")} >= set(cluster.nodes[:3])
            assert "live" in cluster._repr_html_()
            for drawn in (cluster.plot(), cluster.plot_ring(), cluster.node_load().plot(), load.plot()):
                assert drawn is not None
            plt.close("all")
            cluster.close()


@pytest.mark.slow
def test_raft_administration():
    original = dl.Raft(3, election_timeout=("1s", "2s"))
    with original.live() as raft:
        assert raft.client("ann").session().call(("put", "x", 1)).status == "ok"
        result(raft, raft.propose(raft.leader, ("put", "x", 2)))
        assert result(raft, raft.read(raft.leader, key="x")) == 2
        result(raft, raft.compact(raft.leader))
        result(raft, raft.add_server("new").change_membership(raft.nodes, auto_leave=False))
        result(raft, raft.leave_joint())
        assert "new" in raft.config()["voters"]
        raft.transfer("new")
        assert raft.run_until(lambda: raft.leader == "new")
        assert result(raft, raft.client("ann").get("x")) == 2
        assert raft.state("new")["machine"] == {"x": 2}
        assert "leader" in str(raft.timeline())
    assert original.nodes == ["n0", "n1", "n2"]


@pytest.mark.slow
def test_chain_administration():
    with dl.Chain(2).live() as chain:
        result(chain, chain.client("ann").put("x", 1))
        assert is_running(chain.process("cfg")["pid"])
        assert chain.join("new").run_until(lambda: chain.tail == "new")
        assert result(chain, chain.client("ann").execute_at("new", ("get", "x"))) == 1
        assert chain.run_until(lambda: chain.sent("n0") == [])
        result(chain.crash("n0"), chain.client("ann").put("x", 2))
        assert list(chain.outages()["node"]) == ["n0"]
        epoch = chain.config()["epoch"]
        assert chain.suspect("n1").run_until(lambda: chain.config()["epoch"] > epoch)


@pytest.mark.slow
def test_dynamo_administration():
    original = dl.Dynamo(4, gossip="50ms", timeout="1s", partitions=8)
    with original.live() as shop:
        owners = original.preference_list("x")
        assert shop.pause("n0").preference_list("x") == owners
        result(shop.resume("n0"), shop.client("ann").put("x", 1, w=3))
        assert {name for name, it in shop.versions("x").items() if it} == set(owners)
        assert shop.join("new").run_until(lambda: "new" in shop.view("n1")["members"])
        assert shop.leave("n0").run_until(lambda: "n0" not in shop.view("n1")["members"])
        result(shop, read := shop.client("bob").get("x"))
        assert (read.values, shop.lost(), shop.staleness()) == ([1], [], [])


@pytest.mark.slow
def test_the_disk_of_a_node_that_is_down_can_be_read():
    with dl.Dynamo(3, timeout="5s").live() as shop:
        result(shop, shop.client("ann").put("x", 1, w=3))
        shop.crash("n0").wipe("n1")
        assert [len(it) for it in shop.versions("x").values()] == [1, 0, 1]


@pytest.mark.slow
def test_the_state_after_closing_is_the_final_one():
    with dl.Dynamo(3, timeout="5s").live() as shop:
        result(shop, shop.client("ann").put("x", 1, w=3))
    assert shop.lost() == []
