"""Every built-in system has words for all its messages, and they suit the data of real runs."""

import re
from contextlib import suppress
from dataclasses import replace

import pytest

import distlab as dl
from distlab.cluster.base import _classes
from distlab.cluster.vocabulary import SNAPSHOT_MESSAGES, Vocabulary
from distlab.cluster.words import NodeState
from distlab.plot.diagrams._contents import payloads_of
from distlab.systems._discovery import import_all
from support.drawn_systems import SYSTEMS
from support.tiers import scaled

import_all()
BUILT_IN = {
    system.__name__: system
    for protocol, system in _classes.items()
    if protocol and not system._is_joined and system.__module__.startswith("distlab.")
}

SAMPLE = scaled(40, 1_000)
"""The number of messages of each kind, of states and of operations that are labelled in a run."""

pytestmark = pytest.mark.filterwarnings("ignore")  # drawn options and faults may have no effect


def kinds_of(cluster):
    """Return the kinds of messages that the engine knows for a cluster, from the error for an unknown one."""
    with pytest.raises(dl.ParameterError, match="named as in traces") as raised:
        cluster.omit(cluster.nodes[0], kind="?")
    return set(re.search(r"traces \((.*)\)", str(raised.value))[1].split(", "))


def kinds_without_words(cluster, words):
    return kinds_of(cluster) - {key.rpartition(".")[2] for key in words.messages} - SNAPSHOT_MESSAGES.keys()


def sample(items):
    return items[:: len(items) // SAMPLE + 1]


def run_with_faults(name, seed):
    cluster = SYSTEMS[name].make(seed).set_trace("full")
    if name == "Generals":  # its only faults are its traitors
        return cluster.run()
    with suppress(dl.NoVerdict):  # only the run matters
        dl.endure(cluster, until=scaled("1s", SYSTEMS[name].until), invariants=False)
    return cluster


@pytest.mark.parametrize("name", sorted(BUILT_IN))
def test_every_kind_of_message_has_words(name):
    assert not kinds_without_words(SYSTEMS[name].make(0), BUILT_IN[name]._traits.words)


def test_a_kind_without_words_is_found():
    words = dl.Raft._traits.words
    fewer = {kind: message for kind, message in words.messages.items() if kind != "pre_vote"}
    assert kinds_without_words(dl.Raft(3), replace(words, messages=fewer)) == {"pre_vote"}


@pytest.mark.thorough
@pytest.mark.parametrize("name", sorted(BUILT_IN))
def test_the_words_suit_the_data_of_runs_with_faults(name):
    labelled = 0
    for seed in range(scaled(2, 12)):
        cluster = run_with_faults(name, seed)
        words, trace = cluster._traits.words, cluster.trace
        vocabulary = Vocabulary(trace._timeline["protocols"], trace.columns["names"])
        labelled += check_messages(cluster, vocabulary)
        for row in {row["label"]: row for kind in ("note", "remark") for row in trace.rows(kind)}.values():
            assert not set("{}") & set(vocabulary.note(row["node"], row["label"], row["id"]))
        for role in trace._timeline["roles"]:
            assert not set("{}") & set(vocabulary.role(cluster.nodes[0], role, 1))
        if words.state is not None:
            check_states(cluster, words)
        for number in sample(range(cluster._world.op_count(None))):
            request, result = vocabulary.operation(cluster._world.op(number))
            assert isinstance(request, str) and isinstance(result, str)
    assert labelled


def check_messages(cluster, vocabulary):
    """Label some messages of each kind, and return their number."""
    by_kind = {}
    for row in cluster.trace.rows("send"):
        by_kind.setdefault(row["label"], []).append(row)
    rows = [row for rows in by_kind.values() for row in sample(rows)]
    payloads, _ = payloads_of(cluster.trace, {row["id"]: row["node"] for row in rows})
    callers = {cluster._world.op(number)["node"] for number in range(cluster._world.op_count(None))}
    for row in rows:
        kind, payload = row["label"], payloads.get(row["id"])
        # Unlike the list of kinds, this finds a kind that has words only inside another embedded protocol.
        assert cluster._traits.words.label(kind, payload) is not None, (kind, payload)
        label = vocabulary.message(row["node"], kind, payload)
        is_request = not label.is_reply and (row["node"] in callers or kind in ("request", "forward"))
        assert label.name and len(label.fields) <= (3 if is_request else 2), label
        assert label.text.isprintable(), label
    return len(rows)


def check_states(cluster, words):
    """Label some states, each with the role that its node had at that time."""
    timeline, names = cluster.trace._timeline, cluster.trace.columns["names"]
    changes = zip(timeline["kind"], timeline["time_ns"], timeline["node"], timeline["role"], strict=True)
    roles = [(time, names[node], timeline["roles"][role]) for kind, time, node, role in changes if kind == 1]
    for time, node, _, integers, values in sample(cluster._world.past_states(0, cluster._world.now, 0, 10**9)):
        role = next((role for since, holder, role in reversed(roles) if holder == node and since <= time), "")
        assert isinstance(words.state(NodeState(node, role, integers, values)), str)
