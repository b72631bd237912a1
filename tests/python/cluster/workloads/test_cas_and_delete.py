"""Tests of workloads whose mix has ``cas`` and ``delete``."""

import asyncio
from dataclasses import replace

import pytest

import distlab as dl

MIX = {"read": 3, "update": 1, "cas": 3, "delete": 1}
BUGS = ["cas always writes", "cas never writes", "cas is not atomic", "cas sees deleted values", "delete keeps the key"]


def client_of(bug):
    data, last = {}, {}

    class Client:
        async def read(self, key):
            return data.get(key)

        async def write(self, key, value):
            data[key] = last[key] = value

        async def cas(self, key, expected, value):
            before = data.get(key)
            await asyncio.sleep(0.01)
            found = {
                "cas always writes": expected,
                "cas is not atomic": before,
                "cas sees deleted values": last.get(key),
            }
            if expected is None or found.get(bug, data.get(key)) != expected:
                return False
            if bug != "cas never writes":
                await self.write(key, value)
            return True

        async def delete(self, key):
            if bug != "delete keeps the key":
                data.pop(key, None)

    return Client


class Store(dl.Node):
    def __init__(self, unsaved=None):
        self.unsaved = unsaved

    def on_start(self, cx):
        self.data = cx.disk or {}

    def on_call(self, cx, op, call):
        match call:
            case "read", key:
                return cx.reply(op, self.data.get(key))
            case "cas", key, expected, _ if self.data.get(key) != expected:
                return cx.reply(op, False)
        self.data[call[1]] = None if call[0] == "delete" else call[-1]
        if call[0] != self.unsaved:
            cx.write(self.data)
        return cx.reply(op, call[0] == "cas" or None)


def cas_successes(history):
    results = [op.result is True for op in history if op.kind == "cas"]
    return sum(results) / len(results)


@pytest.mark.parametrize("bug", [None, *BUGS])
def test_only_a_correct_store_on_hosts_is_linearizable(bug):
    with dl.Hosts({"store": None}, client=client_of(bug), seed=1) as hosts:
        hosts.workload(3, rate=100, keys=1, mix=MIX, limit=400)
        assert hosts.run_for("6s").history.check("linearizable").ok is (bug is None)


@pytest.mark.thorough
@pytest.mark.parametrize("bug", [None, "cas always writes", "delete keeps the key"])
def test_a_swarm_of_hosts_sends_them(bug):
    def make(seed):
        hosts = dl.Hosts({"store": None}, client=client_of(bug), seed=seed)
        load = {"clients": 2, "rate": 40, "keys": 1, "mix": MIX}
        hosts.tolerance = dl.Tolerance(hazards=("crash",), most_down=1, load=load, consistent="linearizable")
        return hosts

    assert {failure.broken for failure in dl.swarm(make, runs=3, until="2s").failures} == (
        {"linearizable"} if bug else set()
    )


@pytest.mark.thorough
@pytest.mark.parametrize("unsaved", [None, "cas", "delete"])
def test_a_swarm_finds_and_shrinks_the_operation_that_a_node_does_not_save(unsaved):
    def make(seed):
        cluster, load = dl.Cluster.of([Store(unsaved)], seed=seed), {"rate": 30, "keys": 1, "mix": MIX}
        cluster.tolerance = dl.Tolerance(hazards=("crash",), most_down=1, load=load, consistent="linearizable")
        return cluster

    failures = dl.swarm(make, runs=22, until="3s").failures
    assert bool(failures) is bool(unsaved)
    for failure in failures[:1]:
        assert unsaved in {op.kind for op in failure.shrink().cluster().history}


@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos, dl.Pbft, dl.Chain, dl.PrimaryBackup])
@pytest.mark.parametrize("mix", [MIX, {"cas": 1}])
def test_cas_often_succeeds_and_often_fails_under_contention(system, mix):
    store = system(4, seed=2)
    store.workload(4, keys=2, mix=mix, limit=400, value_size=6)
    assert store.run_for("10s").history.check("linearizable").ok
    assert {op.kind for op in store.history} == {"write", *mix} - {"update"}
    assert 0.25 < cas_successes(store.history) < 0.9


@pytest.mark.thorough
@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos, dl.Pbft, dl.Chain, dl.PrimaryBackup, dl.Dynamo, dl.Spanner])
def test_built_in_stores_pass_a_swarm(system):
    def make(seed):
        store, mix = system(seed=seed), MIX | ({"cas": 0} if system in (dl.Dynamo, dl.Spanner) else {})
        store.tolerance = replace(store.tolerance, load={"clients": 3, "rate": 40, "keys": 4, "mix": mix})
        return store

    assert not dl.swarm(make, runs=11, until="3s").failures


@pytest.mark.parametrize("system", [dl.Dynamo, dl.Spanner])
def test_a_store_without_cas_deletes(system):
    store = system(seed=1).run_for("2s")
    for kind in ("update", "delete", "read"):
        load = store.workload(1, keys=1, width=1, mix={kind: 1}, limit=1)
        store.run_for("1s")
        assert load.counts()["ok"] == 1
    assert dl.Op(store, store.metrics["calls"] - 1).result in ([], [["r", "k0", None]])
    with pytest.raises(dl.ParameterError, match=r"mix.*read and update.*cas"):
        store.workload(mix=MIX, width=1)


def test_a_saved_workload_continues_with_the_same_requests():
    raft = dl.Raft(3, seed=1)
    raft.workload(2, rate=200, keys=3, mix=MIX)
    loaded = dl.load(raft.run_for("1s").save())
    assert loaded.run_for("1s").fingerprint == raft.run_for("1s").fingerprint


def test_a_mix_that_cannot_be_served_is_refused():
    with pytest.raises(dl.ParameterError, match=r"width.*cas"):
        dl.Cluster.of([Store()]).workload(mix=MIX, width=2)
    with pytest.raises(dl.ParameterError, match=r"mix\['delete'\]"):
        dl.Raft(3).workload(mix={"read": 2, "delete": -1})
    with dl.Hosts({"store": None}, client=type("OnlyCas", (), {"cas": print})) as hosts:
        for kind, method in (("delete", "delete"), ("cas", "write")):
            with pytest.raises(dl.ParameterError, match=f"no method '{method}'"):
                hosts.workload(mix={kind: 1})
