"""A check without evidence is reported as vacuous, and an inconclusive check as unknown."""

import pickle

import pytest

import distlab as dl
from distlab.checkers.verdict import MODELS
from distlab.errors.vacuous import quietly


def vacuous(call, reason):
    """Return the result of a call, after asserting that it warns once at the caller's line and is marked vacuous."""
    with pytest.warns(dl.VacuousWarning, match=reason) as caught:
        result = call()
    assert [it.filename for it in caught] == [__file__]
    assert reason in result.vacuous and f"vacuous: {result.vacuous}" in repr(result) and "holds" not in repr(result)
    return result


def history(*statuses):
    kinds = [("write", "x", 1, None), ("read", "x", None, None)]
    return dl.History.from_ops([(f"c{i}", *kinds[i], it, i, i + 0.5) for i, it in enumerate(statuses)])


@pytest.mark.parametrize("model", MODELS)
@pytest.mark.parametrize(
    ("statuses", "reason"),
    [((), "history is empty"), (("fail", "info"), "no operation succeeded"), (("ok", "info"), "only writes")],
)
def test_a_history_without_evidence_is_vacuous_for_every_model(model, statuses, reason):
    assert vacuous(lambda: history(*statuses).check(model), reason).ok is True


def test_a_vacuous_verdict_does_not_look_like_a_pass():
    verdict = vacuous(history("fail").check, "no operation succeeded")
    assert "vacuous: no operation" in verdict._repr_html_() and "holds" not in verdict._repr_html_()
    assert "vacuous: no operation" in verdict.plot().get_title(loc="left")
    assert pickle.loads(pickle.dumps(verdict)).vacuous == verdict.vacuous
    verdicts = vacuous(history("fail").classify, "no operation succeeded")
    assert "holds" not in verdicts._repr_html_() and "vacuous" in verdicts.plot().get_title(loc="left")


@pytest.mark.parametrize("spec", [None, "siblings"])
def test_eventual_consistency_needs_a_read_after_the_last_write(spec):
    def checked(read_at):
        written, read = ([], [1]) if spec else (None, 1)
        ops = [("a", "write", "x", 1, written, "ok", 0, 5), ("b", "read", "x", None, read, "ok", read_at, 9)]
        return dl.History.from_ops(ops).check("eventual", spec)

    vacuous(lambda: checked(1), "after its last write")
    assert checked(6).vacuous is None


def test_a_checker_that_gives_up_says_unknown():
    ops = [(f"c{i}", "write", "x", i % 3, None, "ok", 0, 9) for i in range(9)]
    hard = dl.History.from_ops([*ops, *(("r", "read", "x", None, i % 3, "ok", 10 + i, 10.5 + i) for i in range(2))])
    verdict = hard.check(states=1)
    assert verdict.ok is None and verdict.vacuous is None
    for text in (repr(verdict), verdict._repr_html_(), verdict.plot().get_title(loc="left")):
        assert "linearizable unknown" in text
    assert "unknown linearizable" in repr(hard.classify(states=1))
    assert "unknown" in repr(dl.explore(dl.specs.TwoPhase(3), max_states=5))


def test_internal_callers_can_check_quietly():
    with quietly():
        assert history().check().vacuous
    vacuous(history().check, "empty")


class Silent(dl.Node):
    def on_call(self, cx, op, call):
        pass


class Register(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, None)


class Refuses(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, None, outcome="fail")


READ = {"calls": {"n0": [("read", "x")]}}
LINEARIZABLE = {"history": True, "always": {"linearizable": lambda view: view.history.check().ok}}


@pytest.mark.parametrize(
    ("node", "options", "reason"),
    [
        (Silent, LINEARIZABLE, "only one state"),
        (Silent, LINEARIZABLE | READ, "no call is ever answered"),
        (Silent, LINEARIZABLE | {"faults": dl.Budget(crashes=1, partitions=1)}, "no message, timer or call"),
        (Refuses, LINEARIZABLE | READ, "no call ever succeeds"),
        (Register, READ, "no property"),
    ],
)
def test_nodes_that_do_nothing_do_not_pass_an_exploration(node, options, reason):
    found = vacuous(lambda: dl.Cluster.of([node(), node()]).explore(**options), reason)
    assert found.ok is True and "holds" not in found._repr_html_()
    assert reason in found.plot().get_title(loc="left")


def test_predicates_see_empty_histories_without_a_warning():
    found = dl.Cluster.of([Register()]).explore(**READ, **LINEARIZABLE)
    assert found.ok and found.vacuous is None


class Count(dl.Spec):
    def __init__(self, most):
        self.most = most

    def init(self):
        return 0

    def actions(self, n):
        return [("up", n + 1)] if n < self.most else []


def test_a_specification_needs_states_and_properties():
    vacuous(lambda: dl.explore(Count(3)), "no property")
    vacuous(lambda: dl.explore(Count(0), always=lambda n: n < 9), "only one state")
    assert dl.explore(Count(3), always=lambda n: n < 9).vacuous is None
    assert dl.explore(Count(0), always=lambda n: n > 0).vacuous is None, "a violation is evidence"


def test_a_program_without_steps_is_vacuous():
    empty, prints = "func main() {}", "func main() { fmt.Println(1); fmt.Println(2) }"
    vacuous(lambda: dl.concurrency.must_not_hang(empty), "only step")
    vacuous(dl.Goroutines(empty).sample, "only step")
    vacuous(dl.Goroutines(prints).run().explore, "already ended")
    vacuous(lambda: dl.Goroutines(prints).sample(5, max_steps=1), "max_steps")
    with pytest.warns(dl.VacuousWarning, match="has not been run"):
        dl.Goroutines(prints).raise_if_bad()
    assert dl.Goroutines(prints).run().raise_if_bad().vacuous is None
    assert dl.concurrency.must_not_hang(prints).vacuous is None
    assert dl.Goroutines("func main() { select {} }").explore().vacuous is None


def test_cuts_and_snapshots_need_messages():
    cluster = dl.Cluster.of([Silent(), Silent()], network=dl.Network(fifo=True), trace="full").run_for("1s")
    assert vacuous(lambda: dl.causality(cluster.trace).cut({}), "no delivered message").consistent
    snapshot = cluster.snapshot().wait()
    assert "vacuous: no message" in repr(snapshot)
    with pytest.warns(dl.VacuousWarning, match="no message"):
        assert snapshot.consistent
    assert dl.Bank(3, seed=1).run_for("50ms").snapshot().wait().vacuous is None
