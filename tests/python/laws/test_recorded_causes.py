"""Every built-in system records the operations that its work serves. The texts of its messages are the oracle."""

import math
from collections import Counter
from functools import partial
from types import SimpleNamespace

import pytest

import distlab as dl
from distlab.measure.causes import legs_of
from distlab.plot.diagrams._contents import payloads_of
from distlab.plot.sequences._run import Run
from support import catalogue
from support.busy_runs import SYSTEMS, BusyRun, Caller, Queue, own
from support.catalogue import IGNORE_WARNINGS, cells
from support.causes import causes_of, owners_of, seconds_by_kind
from support.tiers import scaled

pytestmark = IGNORE_WARNINGS

WITH_REQUESTS = [name for name in SYSTEMS if name not in catalogue.WITHOUT_WORKLOAD]

SINGLE_CLUSTERS = [name for name in catalogue.WITH_WORKLOAD if name not in catalogue.JOINED]

MAINTENANCE = {
    "waits",
    "probe",
    "alive",
    "promise",
    "chosen",
    "state",
    "view_change",
    "new_view",
    "missed",
    "hand_off",
    "took",
}
"""The kinds of messages that may quote an operation without being a part of it."""


def wrong_messages(run):
    """Yield the kind, the recorded operations and those in the text of each message for which they differ."""
    causes, vocabulary = causes_of(run.cluster), Run(run.cluster).vocabulary
    sends = {id: row for id, row in run.sends.items() if row["kind"] == "send" and row["time"] >= run.begin}
    payloads = payloads_of(run.cluster.trace, {id: row["node"] for id, row in sends.items()})[0]
    for id, row in sends.items():
        recorded, written = owners_of(causes, id), run.owners[id]
        is_background = vocabulary.message(row["node"], row["label"], payloads.get(id)).background
        # Diagrams leave out the acknowledgements of reliable links, but these answer a message of an operation.
        is_known = written or (
            is_background and not (row["label"] == "ack" and recorded <= owners_of(causes, row["cause"]))
        )
        if is_known and recorded != written and row["label"] not in MAINTENANCE:
            yield row["label"], row["time"], recorded, written


@pytest.mark.parametrize(("name", "faults"), cells(WITH_REQUESTS, (0, 2, 4), every=7))
def test_the_messages_of_an_operation_are_those_that_carry_it_or_answer_them(name, faults):
    sums = Counter()
    for seed in range(1, scaled(2, 7)):
        run = BusyRun(name, seed, faults)
        assert not list(wrong_messages(run))[:5], f"BusyRun({name!r}, {seed}, {faults})"
        sums += seconds_by_kind(run.cluster)
    assert not sums["unattributed"], sums


@pytest.mark.parametrize(
    ("name", "storm"), cells(catalogue.WITH_WORKLOAD, ("calm", "faults", "random faults"), every=17)
)
def test_no_latency_is_unattributed(name, storm):
    options = {"trace": "full", "hardware": "datacenter"}
    if storm == "faults":
        cluster = catalogue.stormy(name, **options)
    else:
        lossy = (
            {"network": dl.Network(loss=0.02, duplicate=0.02)} if storm != "calm" and name != "MutualExclusion" else {}
        )
        cluster = catalogue.start(name, catalogue.SYSTEMS[name](seed=2, **options, **lossy))
    if storm == "random faults":
        links = ["partition"] * (len(cluster.nodes) > 1)
        cluster.nemesis(dl.Hazard("crash", every="0.7s", lasts="0.4s"), "pause", *links, until=catalogue.END)
    sums = seconds_by_kind(cluster.run(until=catalogue.STOP))
    assert cluster.metrics["replies"] and not sums["unattributed"], sums


def mean_path(causes, ops):
    sums = Counter()
    for op in ops:
        for leg in legs_of(causes, ("", op["id"]), op["called_ns"], op["replied_ns"]):
            sums[leg.lane, leg.kind] += (leg.end - leg.start) / 1e9 / len(ops)
    return sums


@pytest.mark.parametrize(("name", "fault"), cells(SINGLE_CLUSTERS, ("none", "pause", "crash"), every=7))
def test_a_breakdown_is_the_mean_of_the_paths_of_its_requests(name, fault):
    """It reads only the rows of those requests, which may begin within a queue, a batch or an outage."""
    cluster = catalogue.SYSTEMS[name](seed=3, trace="full", service="0.3ms").run_for("1s")
    load = catalogue.load_of(catalogue.start(name, cluster, rate=600, limit=250))
    if fault != "none":
        getattr(cluster.at("1.2s"), fault)(catalogue.servers(cluster)[-1], duration="40ms")
    causes = causes_of(cluster.run(until="6s"))
    for start in (1, 1.21, 1.25, 1.3):
        ops = [op for op in cluster._view.operations() if op["load"] == 0 and op["called_ns"] >= start * 1e9]
        ops = [op for op in ops if op["outcome"] != "fail"] or ops  # failures count only alone
        ranked = sorted((op for op in ops if op["replied_ns"]), key=lambda op: op["replied_ns"] - op["called_ns"])
        others = len(ranked) - math.ceil(len(ranked) / 100)
        groups = {"median": ranked[others // 2 : len(ranked) - others // 2], "tail": ranked[others:]}
        if len(ranked) < len(ops):  # those without a response would change the groups
            assert fault == "crash" and (start < 1.3 or name == "MutualExclusion")
            continue
        for group, times in load.summary(start=start).breakdown().items():
            found = {(node, kind): time for node, own in times.items() for kind, time in own.items()}
            assert found == pytest.approx(dict(mean_path(causes, groups[group]))), (start, group)
        own = Counter()
        for (_, kind), time in mean_path(causes, ranked[-1:]).items():
            own[kind] += time
        assert dl.Op(cluster, ranked[-1]["id"]).path().by_kind() == pytest.approx(dict(own))


def test_the_oracle_finds_work_that_a_node_resumes_in_silence(monkeypatch):
    class SilentQueue(Queue):
        def on_timer(self, cx, timer):
            super().on_timer(SimpleNamespace(send=cx.send, arm=cx.arm, serving=lambda *_, **__: None), timer)

    monkeypatch.setitem(SYSTEMS, "own queue", partial(own, Caller, SilentQueue))
    run = BusyRun("own queue", 1, 0)
    assert list(wrong_messages(run)) and seconds_by_kind(run.cluster)["unattributed"]
