"""Every reader gives the same answer on every copy of a run. If the copy's trace lacks rows, it may say so instead."""

import copy
import pickle
from functools import lru_cache, partial

import pytest

import distlab as dl
from support.catalogue import (
    ALONE,
    IGNORE_WARNINGS,
    STOP,
    SYSTEMS,
    WITH_WORKLOAD,
    cells,
    load_of,
    loaded,
    stormy,
)
from support.readers import OF_HISTORY, disagreements, drawn, read_all, readers
from support.tiers import slow

pytestmark = IGNORE_WARNINGS


def in_steps(cluster):
    for step in range(1, 11):
        cluster.run(until=STOP * step / 10)
    return cluster


def interrupted(cluster):
    level = cluster.trace.level
    return cluster.run(until=0.02).set_trace("off").run(until=2.2).set_trace(level).run(until=STOP)


# Each is a function of `new`, which creates the cluster before its run.
EXACT = {
    "fork and deepcopy": lambda new: copy.deepcopy(new().run(until=1.9).fork().run(until=STOP)),
    "pickle": lambda new: pickle.loads(pickle.dumps(new().run(until=STOP))),
    "load at 0": lambda new: loaded(new()).run(until=STOP),
    "load in a fault": lambda new: loaded(new().run(until=1.9)).run(until=STOP),
    "again": lambda new: (cluster := new().run(until=STOP)).again(trace=cluster.trace.level),
    "ten steps": lambda new: in_steps(new()),
    "full trace": lambda new: new(trace="full").run(until=STOP),
}
WITH_GAPS = {
    "trace off": lambda new: new(trace="off").run(until=STOP),
    "trace off, loaded": lambda new: loaded(new(trace="off").run(until=STOP)),
    "five rows": lambda new: new(limits={"trace_rows": 5}).run(until=STOP),
    "interrupted, loaded": lambda new: loaded(interrupted(new())),
}
COPIES = EXACT | WITH_GAPS

HISTORY_COPIES = {
    "select": lambda cluster: cluster.history.select(range(len(cluster.history))),
    "pickle": lambda cluster: pickle.loads(pickle.dumps(cluster.history)),
    "load.history": lambda cluster: load_of(cluster).history,
}


@lru_cache(maxsize=1)
def original(name):
    """Return the readers of a system, and their answers. The cases of one system are neighbours."""
    cluster = stormy(name).run(until=STOP)
    found = readers(name, cluster)
    return found, read_all(found, cluster)


def violations(name, how, *, baseline=original):
    found, expected = baseline(name)
    answers = read_all(found, COPIES[how](partial(stormy, name)))
    return disagreements(expected, answers, excuse="trace" if how in WITH_GAPS else None, least=0.6)


@pytest.mark.parametrize(
    ("name", "how"), cells(SYSTEMS, COPIES, every=11, always={(name, "interrupted, loaded") for name in ALONE})
)
def test_a_copy_of_a_cluster_gives_the_same_answers(name, how):
    assert violations(name, how) == []


@pytest.mark.parametrize(
    ("name", "how"),
    cells(WITH_WORKLOAD, HISTORY_COPIES, every=3, always={(name, "load.history") for name in ("Dsm", "web>Dsm")}),
)
def test_a_copy_of_a_history_gives_the_same_answers(name, how):
    cluster = stormy(name).run(until=2)  # in an outage, so that requests are unanswered
    if how == "load.history" and len(cluster.history) != len(load_of(cluster)):
        pytest.skip("the history does not have one operation for each request of the workload")
    expected, answers = read_all(OF_HISTORY, cluster.history), read_all(OF_HISTORY, HISTORY_COPIES[how](cluster))
    assert disagreements(expected, answers, least=0.4) == []


@pytest.mark.thorough
@pytest.mark.parametrize("name", [name if name in ("Raft", "web>Raft") else slow(name) for name in SYSTEMS])
def test_a_loaded_cluster_draws_the_same_plot(name):
    clusters = stormy(name).run(until=STOP), COPIES["load in a fault"](partial(stormy, name))
    assert disagreements(*(read_all({"plot": drawn}, cluster) for cluster in clusters), least=1) == []


def refuse_if_loaded(cluster):
    if cluster._journal.made is None:
        raise dl.ParameterError("trace", None, "a cluster that was not loaded")


@pytest.mark.parametrize(
    ("reader", "how"),
    [
        (lambda cluster: len(cluster.trace), "trace off"),
        (lambda cluster: len(cluster.trace), "five rows"),
        (lambda cluster: len(cluster.trace), "interrupted, loaded"),
        (lambda cluster: len(cluster._journal.calls), "load in a fault"),
        (refuse_if_loaded, "load at 0"),
    ],
)
def test_a_planted_reader_breaks_the_law(monkeypatch, reader, how):
    monkeypatch.setattr(dl.Heartbeats, "planted", reader, raising=False)
    (problem,) = violations("Heartbeats", how, baseline=original.__wrapped__)
    assert problem.startswith("cluster.planted()")
