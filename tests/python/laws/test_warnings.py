"""Each warning is a plain one, with one reason and a kind, so that every filter works, also the filter "error"."""

import ast
import cProfile
import re
import sys
import warnings
from functools import cache
from importlib import import_module
from itertools import permutations
from pathlib import Path

import pytest

import distlab as dl
from distlab.errors import warn
from support.readers import ask, readers

PACKAGE = Path(dl.__file__).parent

FORWARDERS = {
    "errors/_warn.py",
    "experiments/sweeps/_checkpoint.py",
    "experiments/sweeps/_marks.py",
    "experiments/sweeps/sweep.py",
    "measure/capacity/result.py",
    "measure/caveats.py",
    "traffic/reading.py",
}
"""The files that pass on a kind in a variable."""

FORWARDED = {"mostly failures"}
"""The kinds that only such a variable has."""


def source_nodes():
    """Return the calls and subscripts of the package, each with its file."""
    sources = {path.relative_to(PACKAGE): path.read_text(encoding="utf-8") for path in PACKAGE.rglob("*.py")}
    trees = {
        file: ast.parse(text)
        for file, text in sources.items()
        if re.search(r"(warn|Notice|Caveat)\(|self.warnings", text)
    }
    nodes = ((file, node) for file, tree in trees.items() for node in ast.walk(tree))
    return [(file, node) for file, node in nodes if isinstance(node, ast.Call | ast.Subscript)]


def kind_argument(node):
    if isinstance(node, ast.Subscript):  # the readers of logs collect their texts by kind
        return node.slice if ast.unparse(node.value) == "self.warnings" else None
    position = {"warn": 1, "Notice": 1, "Caveat": 0}.get(getattr(node.func, "id", ""))
    return None if position is None else node.args[position]


@cache
def kinds():
    found = set(FORWARDED)
    for file, node in source_nodes():
        if isinstance(kind := kind_argument(node), ast.Constant):
            found.add(kind.value)
        elif isinstance(kind, ast.Name) and kind.id.isupper():
            found.add(getattr(import_module(".".join(("distlab", *file.with_suffix("").parts))), kind.id))
        elif kind is not None:
            assert file.as_posix() in FORWARDERS, f"{file}:{node.lineno} computes its kind"
    return found


def test_each_kind_is_a_few_plain_words():
    assert len(kinds()) > 40
    assert [kind for kind in kinds() if not re.fullmatch(r"[a-z]+([ -][a-z]+){1,3}", kind)] == []


def test_a_filter_for_one_kind_matches_no_other():
    assert [(one, other) for one, other in permutations(kinds(), 2) if other.startswith(one)] == []


def recorded(call, **ignored):
    with warnings.catch_warnings(record=True, action="always") as caught:
        if ignored:
            warnings.filterwarnings("ignore", **ignored)
        call()
    return caught


def kinds_of(caught):
    return [str(warning.message).partition(":")[0].lower() for warning in caught]


def two_reasons():
    return warn(dl.AssumptionWarning, "ambiguous time", "am or pm"), dl.Berkeley.average([0, 1, 60, 61], gamma=1)


def equal_groups():
    return dl.Berkeley.average([0, 60, 1200, 1260], gamma="2min")


def test_each_reason_has_its_own_warning_at_the_users_line():
    caught = recorded(two_reasons)
    assert kinds_of(caught) == ["ambiguous time", "equal groups"]
    line = two_reasons.__code__.co_firstlineno + 1
    assert {(warning.filename, warning.lineno) for warning in caught} == {(__file__, line)}


def test_filters_select_by_category_kind_module_and_line():
    line = two_reasons.__code__.co_firstlineno + 1
    assert kinds_of(recorded(two_reasons, message="equal groups")) == ["ambiguous time"]
    assert recorded(two_reasons, category=dl.AssumptionWarning) == []
    assert recorded(two_reasons, module=__name__, lineno=line) == []
    assert len(recorded(two_reasons, module=__name__, lineno=line + 1)) == 2
    assert len(recorded(two_reasons, module="distlab")) == 2


def test_a_warning_about_a_line_of_a_class_is_filtered_by_its_module():
    def create():
        class Shared(dl.Node):
            log = []  # noqa: RUF012

            def on_start(self, cx):
                self.log.append(cx.id)

        dl.Cluster.of([Shared()])

    assert kinds_of(recorded(create)) == ["shared attribute"]
    assert recorded(create, module=re.escape(__name__) + "$") == []


def overloaded():
    pool = dl.LoadBalancer(1, work="10ms", policy="random", discipline="lifo", seed=1)
    load = pool.workload(rate=170)
    pool.run_for("10s")
    return load


def test_a_filter_for_one_caveat_leaves_the_others():
    present = [caveat.kind for caveat in overloaded().caveats if caveat.affects("p99")]
    assert len(present) > 1
    for accepted in present:
        shown = kinds_of(recorded(lambda: overloaded().latency.p99, message=accepted))
        assert shown == [kind for kind in present if kind != accepted]


def test_an_error_names_the_other_reasons_which_come_only_once():
    load = overloaded()
    texts = [str(caveat) for caveat in load.caveats if caveat.affects("p99")]
    with pytest.raises(dl.AssumptionWarning) as raised:
        load.latency.p99  # noqa: B018
    assert str(raised.value) == texts[0]
    assert raised.value.__notes__ == [f"AssumptionWarning: {text}" for text in texts[1:]]


@pytest.mark.parametrize(
    "change",
    [
        lambda raft: raft.slow("n0", factor=10, duration="1s"),
        lambda raft: raft.at("1s").slow("n0", factor=10, duration="1s"),
        lambda raft: dl.Plan([(1.0, {"slow": {"node": "n0", "factor": 10.0, "extra": 0}})]).apply(raft),
    ],
)
def test_a_call_that_raises_its_warning_has_made_its_whole_change(change):
    warned, raised = (dl.Raft(3, seed=1, hardware="ideal") for _ in range(2))
    assert kinds_of(recorded(lambda: change(warned))) == ["idle fault"]
    with pytest.raises(dl.NoEffectWarning):
        change(raised)
    assert raised.run(until="3s").fingerprint == warned.run(until="3s").fingerprint
    assert raised.again().fingerprint == warned.fingerprint


class Averaging(dl.Node):
    rounds = 0

    def on_start(self, cx):
        cx.arm("round", "1s")

    def on_timer(self, cx, name):
        equal_groups()
        self.rounds += 1
        cx.arm("round", "1s")


def test_a_warning_in_a_handler_comes_once_and_stops_no_run():
    assert kinds_of(recorded(lambda: dl.Cluster.of([Averaging()]).run(until="3.5s"))) == ["equal groups"]
    cluster = dl.Cluster.of([Averaging()])
    with pytest.raises(dl.AssumptionWarning):
        cluster.run(until="3.5s")
    assert (cluster.now, cluster.node("n0").rounds) == (3.5, 3)
    with pytest.raises(dl.AssumptionWarning):
        cluster.step()
    assert cluster.node("n0").rounds == 4


def test_a_warning_comes_before_its_call_returns():
    counts = []
    with warnings.catch_warnings(record=True, action="always") as caught:
        dl.Cluster.of([Averaging()]).at("2s").do(lambda _: counts.append(len(caught))).run(until="3s")
    assert counts == [1]


def test_a_callback_with_a_filter_of_its_own_gets_its_error():
    def expects(_):
        with warnings.catch_warnings(action="error"), pytest.raises(dl.AssumptionWarning):
            equal_groups()

    dl.Raft(3).at("1s").do(expects).run(until="2s")


def test_a_failure_is_not_replaced_by_an_earlier_warning():
    with pytest.raises(ZeroDivisionError) as raised:
        dl.Cluster.of([Averaging()]).at("2s").do(lambda _: 1 / 0).run(until="3s")
    assert raised.value.__notes__[-1].startswith("AssumptionWarning: equal groups: ")


def test_a_warning_leaves_profilers_alone(monkeypatch):
    """A profiler in C, such as yappi, is invisible to ``sys.getprofile``, so any call of ``setprofile`` would end it."""
    replacements = []
    with cProfile.Profile() as profiler:
        monkeypatch.setattr(sys, "getprofile", lambda: None)
        monkeypatch.setattr(sys, "setprofile", replacements.append)
        assert kinds_of(recorded(two_reasons)) == ["ambiguous time", "equal groups"]
        overloaded()
    assert replacements == []
    assert overloaded.__code__ in {entry.code for entry in profiler.getstats()}


def test_only_the_users_own_reading_of_the_time_has_its_caveat():
    raft = dl.Raft(3, seed=1, trace="full")
    load = raft.workload(rate=20, until="1s")
    raft.at("2s").crash("n0", "n1", "n2").run(until="3s")
    assert not raft.run_until(raft.has_leader)
    found = {name: read for name, read in readers("Raft", raft).items() if not name.endswith(".now")}
    calls = [lambda: repr(raft), raft.plot, load.plot, *(lambda read=read: read(raft) for read in found.values())]
    assert [text for call in calls for text in ask(call).warnings if text.startswith("Deadline reached")] == []
    assert kinds_of(recorded(lambda: raft.now)) == ["deadline reached"]


class Serving(dl.Node):
    def on_call(self, cx, op, call):
        if op % 100 == 0:
            equal_groups()
        cx.reply(op, None)


def test_a_search_of_many_runs_gives_a_reason_once():
    assert kinds_of(recorded(dl.Cluster.of([Serving()], service="1ms").capacity)).count("equal groups") == 1
