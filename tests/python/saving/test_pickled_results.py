"""Results can be pickled, also those that refer to their cluster."""

import copy
import inspect
import pickle
import re
import subprocess
import sys

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from distlab.memory.recorder import _RecordedArray
from support import public_calls

NOT_RESULTS = (dl.memory.Mmu, dl.memory.PageTable, dl.memory.Recorder, _RecordedArray, dl.Hosts, dl.Processes)
"""Classes that cannot be pickled, and raise an error that says so."""

CLASSES = [
    call
    for call in public_calls.calls()
    if not call.method and inspect.isclass(call.it) and call.module != "widgets" and public_calls.examples(call.it)
]


def is_ours(value):
    return type(value).__module__.split(".")[0] == "distlab" and not inspect.ismodule(value)


def shown(value):
    return re.sub(r"0x\w+", "", repr(value))


@pytest.mark.thorough
def test_the_objects_of_all_documented_examples_can_be_pickled(monkeypatch):
    """Pickles one object of each class that the documented examples create, including their public attributes."""
    seen = set()
    for call in CLASSES:
        names = public_calls.run(public_calls.examples(call.it))
        module = type(sys)("examples")
        vars(module).update(names)
        monkeypatch.setitem(sys.modules, "examples", module)
        waiting = list(names.values())
        for value in waiting:
            if not is_ours(value) or type(value) in seen or isinstance(value, NOT_RESULTS):
                continue
            if isinstance(getattr(value, "_cluster", None), NOT_RESULTS):  # it would be pickled with its cluster
                continue
            seen.add(type(value))
            try:
                again = pickle.loads(pickle.dumps(value))
            except pickle.PicklingError as error:
                assert "<lambda>" in str(error), call  # noqa: PT017 - of the example, which pickle cannot name
                continue
            assert shown(again) == shown(value), call
            waiting += [getattr(value, it) for it in ("history", "trace", "latency") if hasattr(value, it)]
        plt.close("all")
    assert {dl.Load, dl.Op, dl.Raft, dl.Latency, dl.History, dl.Trace, dl.Sweep} <= seen


def test_a_workload_and_its_operations_share_one_unpickled_cluster():
    raft = dl.Raft(3, seed=1)
    load, op = raft.workload(2, rate=50, until="1s"), raft.client("ann").put("x", 1)
    raft.note = "mine"
    again, loaded, pending = pickle.loads(pickle.dumps((raft, load, op)))
    assert (again.note, pending.status) == ("mine", "pending")
    assert again.run_until(pending)
    assert again.run(until="2s").fingerprint == raft.run(until="2s").fingerprint
    assert (loaded.counts(), repr(loaded.latency), repr(pending)) == (load.counts(), repr(load.latency), repr(op))
    assert copy.deepcopy(load).counts() == load.counts()


def test_the_causal_order_of_a_trace_round_trips():
    order = dl.causality(dl.Raft(3, seed=1, trace="full").run_for("0.4s").trace)
    rows = order.send[order.send >= 0]
    again = pickle.loads(pickle.dumps(order))
    assert again.happens_before(rows[0], rows).tolist() == order.happens_before(rows[0], rows).tolist()


def test_an_unpickled_snapshot_restores_the_same_cluster():
    snapshot = dl.Raft(3, seed=1, network=dl.Network(fifo=True)).run_for("0.4s").snapshot().wait()
    again = pickle.loads(pickle.dumps(snapshot))
    assert again.restore().run_for("1s").fingerprint == snapshot.restore().run_for("1s").fingerprint


def test_an_operation_of_a_local_node_class_round_trips():
    class Echo(dl.Node):
        def on_call(self, cx, op, call):
            cx.reply(op, call)

    cluster = dl.Cluster.of([Echo()])
    op = cluster.call("n0", 7)
    cluster.run_until(op)
    assert pickle.loads(pickle.dumps(op)).result == 7


def test_planned_code_is_refused_with_a_reason():
    with pytest.raises(dl.ParameterError, match="scheduled Python code"):
        pickle.dumps(dl.Raft(3).at("1s").do(print))


MODULE = """
import distlab as dl

class Echo(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, call)

def words(name, text):
    yield from ((it, 1) for it in text.split())

def total(word, counts):
    yield word, sum(counts)
"""


@pytest.mark.thorough
def test_own_classes_and_functions_are_found_in_another_process(tmp_path, monkeypatch):
    (tmp_path / "pickled_nodes.py").write_text(MODULE)
    monkeypatch.syspath_prepend(tmp_path)
    import pickled_nodes as own

    cluster = dl.Cluster.of([own.Echo()])
    machines = dl.MapReduce(nodes=3, seed=1).install({"/a": "x y x"})
    job = machines.submit(dl.Job(own.words, own.total), "/a", "/counts")
    code = """
import pickle, sys
cluster, op, machines, job = pickle.load(sys.stdin.buffer)
assert cluster.run_until(op) and op.result == 7
assert machines.run_until(job) and job.status == "ok", job
"""
    sent = pickle.dumps((cluster, cluster.call("n0", 7), machines, job))
    subprocess.run([sys.executable, "-c", code], input=sent, cwd=tmp_path, check=True)


def test_an_experiment_that_holds_a_cluster_still_runs_in_this_process():
    base, seeds = dl.Raft(3).run_for("0.3s"), []
    dl.sweep(lambda seed: seeds.append(seed) or base.fork(seed).now, seeds=2)
    assert sorted(seeds) == [0, 1]
