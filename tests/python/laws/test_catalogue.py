"""The catalogue has every system, introspection finds their readers, and a comparison of answers can fail."""

import pytest

import distlab as dl
from support.catalogue import ALONE, IGNORE_WARNINGS, NOT_DATA, SYSTEMS, stormy
from support.readers import Answer, disagreements, members, read_all, readers

pytestmark = IGNORE_WARNINGS


def test_every_public_cluster_is_in_the_catalogue():
    public = {it for name in dl.__all__ if isinstance(it := getattr(dl, name), type) and issubclass(it, dl.Cluster)}
    covered = {base for make in SYSTEMS.values() for base in type(make()).__mro__}
    assert len(public) > 30
    assert public - covered == NOT_DATA, "add the system to tests/python/support/catalogue.py"


@pytest.mark.thorough
def test_no_reader_of_any_system_crashes_or_changes_the_run():
    for name in [*ALONE, "web>Raft"]:
        cluster = stormy(name).run(until=0.1)
        before = cluster.fingerprint, cluster.now, cluster.pending()
        answers = read_all(readers(name, cluster), cluster)
        assert disagreements(answers, answers, least=0.6) == [], name
        assert (cluster.fingerprint, cluster.now, cluster.pending()) == before, f"{name} has a verb that VERBS lacks"


def test_a_new_reader_is_found(monkeypatch):
    new = {"age": property(lambda it: 1), "terms": lambda it, most=3: 2, "votes": lambda it, node: node}
    for name, member in (new | {"vote": lambda it, term: 4}).items():
        monkeypatch.setattr(dl.Raft, name, member, raising=False)
    found = members("raft", lambda it: it, raft := dl.Raft(3))
    assert [found[f"raft.{key}"](raft) for key in ("age", "terms()", "votes(node)")] == [1, 2, "n2"]
    assert "raft.timeline()" in found and not {"raft.vote()", "raft.crash()", "raft.run()"} & set(found)


ONE, NO_TRACE = Answer("value", 1), Answer("refused", "the trace is off")


@pytest.mark.parametrize(
    ("answer", "excuse", "agrees"),
    [
        (ONE, None, True),
        (Answer("value", 2), "trace", False),
        (NO_TRACE, None, False),
        (NO_TRACE, "trace", True),
        (Answer("refused", "another reason"), "trace", False),
        (Answer("crash", "KeyError: trace"), "trace", False),
        (Answer("value", 1, frozenset({"the trace is off"})), None, False),
        (Answer("value", 2, frozenset({"the trace is off"})), "trace", True),
    ],
)
def test_only_the_named_excuse_lets_an_answer_differ(answer, excuse, agrees):
    assert (not disagreements({"a": ONE, "b": ONE}, {"a": ONE, "b": answer}, excuse=excuse, least=0.5)) == agrees


def test_refusals_alone_do_not_satisfy_a_law():
    assert disagreements({"a": ONE}, {"a": NO_TRACE}, excuse="trace", least=0) == ["only 0 of 1 readers were compared"]
