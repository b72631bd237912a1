"""No plot, diagram, repr, table or widget runs users' code, and recording for them runs none either."""

import asyncio
import os
import pickle

import matplotlib.pyplot as plt
import pytest

import distlab as dl

pytestmark = [pytest.mark.thorough, pytest.mark.filterwarnings("ignore::distlab.VacuousWarning")]

CALLS = []


@pytest.fixture(autouse=True)
def _without_child_processes(monkeypatch):
    monkeypatch.delattr(os, "fork", raising=False)  # a child would hide its calls
    CALLS.clear()
    yield
    plt.close("all")


class Pinger(dl.Node):
    def __init__(self):
        self.got = 0

    def on_call(self, cx, op, call):
        CALLS.append("on_call")
        cx.send("n1", ("ping", 41))
        cx.reply(op)

    def on_message(self, cx, sender, msg):
        CALLS.append("on_message")
        self.got += 1


class Shop(dl.Service):
    def pay(self, amount):
        CALLS.append("pay")


class Total:
    def __init__(self):
        self.total = 0

    def apply(self, command):
        CALLS.append("apply")
        self.total += 1
        return self.total

    def snapshot(self):
        CALLS.append("snapshot")
        return self.total

    def restore(self, state):
        CALLS.append("restore")
        self.total = state


def nodes(**options):
    cluster = dl.Cluster.of([Pinger(), Pinger()], **options)
    cluster.call("n0", "go")
    return cluster.run_for("1s")


def service(**options):
    rpc = dl.Rpc({"shop": Shop()}, ["ann"], semantics="at-most-once", **options)
    rpc.run_until(rpc.client("ann").call("Shop.pay", 5))
    return rpc


def machine(system):
    def run(**options):
        cluster = system(machine=Total, **options)
        cluster.run_until(cluster.client("ann").apply("add"))
        cluster.crash(cluster.nodes[-1]).run_for("0.3s").wipe(cluster.nodes[-1]).recover(cluster.nodes[-1])
        cluster.run_for("0.3s").run_until(cluster.client("ann").apply("add"))
        return cluster

    run.__name__ = f"machine of {system.__name__}"
    return run


def policy(**options):
    def first(*arguments):
        CALLS.append("policy")
        return "s0"

    pool = dl.LoadBalancer(2, policy=first, **options)
    pool.run_until(pool.request())
    return pool


def job(**options):
    def mapper(key, line):
        print("map")
        yield line, 1

    def reducer(key, values):
        print("reduce")
        yield key, sum(values)

    cluster = dl.MapReduce(3, **options).install({"/in": "a b"})
    cluster.run_until(cluster.submit(dl.Job(mapper, reducer), "/in", "/out"))
    return cluster


def writer(memory):
    CALLS.append("program")
    yield memory.write("x", 1)


def program(**options):
    dsm = dl.Dsm(2, variables={"x": ("P", 0)}, **options)
    dsm.run_until(dsm.start(writer))
    return dsm


def hosts(**options):
    async def main():
        CALLS.append("host")
        await asyncio.sleep(0.1)

    return dl.Hosts({"a": main}, **options).run_for("1s")


def callbacks(**options):
    bank = dl.Bank(2, every="0.2s", check_invariants={"seen": lambda _: not CALLS.append("invariant")}, **options)
    bank.at("0.1s").do(lambda _: CALLS.append("scheduled"))
    return bank.lie("n0", lambda *arguments: CALLS.append("lie")).run_for("1s")


RUNS = [nodes, service, *map(machine, (dl.Raft, dl.PrimaryBackup)), policy, job, program, hosts, callbacks]


def show(thing):
    repr(thing), str(thing)
    for method in ("_repr_html_", "plot"):
        getattr(thing, method, dict)()


LOOKS = {
    "cluster": show,
    "trace": lambda cluster: show(cluster.trace),
    "pickled trace": lambda cluster: dl.spacetime(pickle.loads(pickle.dumps(cluster.trace))),
    "history": lambda cluster: show(cluster.history),
    "load": lambda cluster: show(cluster.node_load()),
    "timeline": dl.plot.timeline,
    "ring": lambda cluster: cluster.plot_ring(),
    "widget": lambda cluster: dl.spacetime(cluster).to_html(),
    "summaries": lambda cluster: [repr(cluster.node_summary(node)) for node in cluster.nodes],
}


@pytest.mark.parametrize("run", RUNS)
def test_looking_runs_no_code_of_the_user(run, capsys):
    cluster = run(trace="full")
    assert capsys.readouterr().out or CALLS
    CALLS.clear()
    for name, look in LOOKS.items():
        look(cluster)
        assert (CALLS, capsys.readouterr().out) == ([], ""), name
    cluster._release()


@pytest.mark.parametrize("run", [nodes, service, policy, program, machine(dl.PrimaryBackup), machine(dl.Paxos)])
def test_recording_runs_no_code_of_the_user(run):
    fingerprint, expected = run(trace="off").fingerprint, list(CALLS)
    CALLS.clear()
    assert (run(trace="full").fingerprint, CALLS) == (fingerprint, expected)


def test_a_counterexample_is_drawn_without_its_handlers():
    cluster = dl.Cluster.of([Pinger(), Pinger()])
    cluster.call("n0", "go")
    found = cluster.explore(always={"silent": lambda view: view.node("n1").got == 0}).violation
    CALLS.clear()
    for copy in (found, pickle.loads(pickle.dumps(found))):
        show(copy)
        assert "ping(41)" in [text.get_text() for text in copy.plot().texts]
        assert "ping(41)" in [text.get_text() for text in dl.plot.sequence(copy).texts]
        assert "<img" in copy._repr_html_()
    found._recording = None  # as in a file of version 0.1.0
    assert "<img" not in found._repr_html_()
    assert not CALLS


def test_the_diagram_of_a_failure_runs_no_more_code_than_its_story():
    def make(seed):
        CALLS.append("make")
        cluster = dl.Cluster.of([Pinger(), Pinger()], seed=seed)
        cluster.at("10ms").do(lambda cluster: cluster.call("n0", "go"))
        return cluster

    def is_silent(cluster):
        CALLS.append("check")
        return cluster.node("n1").got == 0

    failure = dl.swarm(make, runs=1, until="0.1s", within=[], check=is_silent).failures[0].shrink()
    CALLS.clear()
    failure.story()
    expected = list(CALLS)
    CALLS.clear()
    assert "<img" in failure._repr_html_() and expected == CALLS
    CALLS.clear()
    assert "ping(41)" in [text.get_text() for text in dl.plot.sequence(failure).texts] and expected == CALLS


def test_a_failed_verdict_is_shown_without_its_state_machine():
    verdict = dl.History.from_ops([("ann", "command", None, "add", 7)]).check(spec=Total)
    assert verdict.ok is False and CALLS
    CALLS.clear()
    show(verdict)
    assert not CALLS
