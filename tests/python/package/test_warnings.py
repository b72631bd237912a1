"""There is one way to warn, and options declare their rules."""

import ast
import inspect
import re
import warnings
from pathlib import Path

import numpy as np
import pytest

import distlab as dl
from distlab._support._rules import Rules, needs, not_with, refused
from distlab.errors import warn
from distlab.errors.vacuous import quietly
from distlab.measure.caveats import collected
from support.paths import ROOT


def issued(call):
    with warnings.catch_warnings(record=True, action="always") as caught:
        call()
    return caught


def test_one_call_gives_a_warning_for_each_reason_at_the_callers_line():
    def create():
        dl.Transactions(deadlock="wait-die", backoff="1s", disk=dl.Disk(speed="1MB/s"))

    caught, line = issued(create), create.__code__.co_firstlineno + 1
    assert {(own.category, own.filename, own.lineno) for own in caught} == {(dl.NoEffectWarning, __file__, line)}
    subjects = [str(warning.message).partition("=")[0] for warning in caught]
    assert subjects == ["idle disk: Disk(speed", "idle option: deadlock", "idle option: backoff"]


def test_a_callback_gets_its_own_warning_at_once():
    inner, raft = [], dl.Raft(3, hardware="ideal")
    raft.at(0.1).do(lambda cluster: inner.extend(issued(lambda: cluster.slow("n0", factor=3))))
    assert issued(lambda: raft.run(until=0.2)) == []
    assert [warning.category for warning in inner] == [dl.NoEffectWarning]


def test_a_scope_has_each_subject_once_and_copies_of_a_cluster_inherit_it():
    def count(scope, subject="a"):
        return len(issued(lambda: warn(dl.AssumptionWarning, "a kind", "text", once=(scope, subject))))

    class Parent: ...

    class Child(Parent): ...

    raft = dl.Raft(3)
    earlier = raft.fork()
    with quietly():
        assert count(raft) == 0
    assert [count(raft), count(raft), count(raft, "b")] == [1, 0, 1]
    assert [count(raft.fork()), count(dl.load(raft.save())), count(earlier)] == [0, 0, 1]
    assert [count(Parent), count(Parent), count(Child)] == [1, 0, 1]


def test_only_one_module_issues_warnings_and_the_manual_lists_its_categories():
    package, direct, categories = Path(dl.__file__).parent, set(), set()
    for path in package.rglob("*.py"):
        if "warn(" in (text := path.read_text(encoding="utf-8")) or "warn_explicit(" in text:
            for call in (node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Call)):
                if getattr(call.func, "attr", "") in ("warn", "warn_explicit"):
                    direct.add(path.relative_to(package).as_posix())
                elif getattr(call.func, "id", "") == "warn":
                    categories.add(ast.unparse(call.args[0]))
    assert direct == {"errors/_warn.py", "extras/hosts/patches/dates.py"}  # the second imitates the standard library
    manual = (ROOT / "docs/guide/simulator.md").read_text(encoding="utf-8")
    assert set(re.findall(r"^\| `(?:dl\.)?(\S+Warning)`", manual, re.M)) == categories - {"category"}


@Rules(steep=needs(drink=("green_tea", "tea")), ice=refused(not_with("hot")))
def order(drink="water", steep="3s", ice=False, hot=False):
    """Order a drink.

    Parameters
    ----------
    steep : duration
        The time.
    ice, hot : bool
        The temperature.
    """
    return drink


def test_one_declaration_gives_the_message_and_the_docstring():
    (warning,) = issued(lambda: order("milk", "1s"))
    assert str(warning.message) == 'idle option: steep= has no effect without drink="green_tea" or drink="tea"'
    assert 'The time.\n    ``steep`` has no effect without ``drink="green_tea"`` or ``drink="tea"``.\n' in order.__doc__
    with pytest.raises(dl.ParameterError, match="ice: .* is not allowed with hot="):
        order(ice=True, hot=True)
    assert order.__doc__.endswith("The temperature.\n    ``ice`` is not allowed with ``hot=``.")


def test_other_spellings_of_a_default_or_a_word_give_no_warning():
    assert order("Green Tea", steep="1s") == "Green Tea"
    assert [order(steep=time) for time in ("3s", "3000ms", 3.0)] == ["water"] * 3
    assert order(ice=np.False_, hot=True) == "water"
    assert len(issued(lambda: order(np.arange(3), np.arange(3)))) == 1


def test_a_rule_for_an_option_that_does_not_exist_is_an_error():
    with pytest.raises(AssertionError, match="sugar"):
        Rules(sugar=needs("drink"))(order)


def explored(**options):
    return dl.Synod(2, 1, tries=1).explore(calls={"p0": [("propose", "a")]}, timing="synchronous", **options)


def emat(**terms):
    return dl.memory.emat(h=0.9, t=1, m=100, n=4, **terms)


IDLE = [
    (explored, dl.explore, {"walks": 3}, {"strategy": "walks", "max_depth": 20}),
    (dl.Transactions, dl.Transactions, {"deadlock": "wait-die"}, {"control": "2PL"}),
    (dl.Transactions, dl.Transactions, {"lock_timeout": "1s"}, {"control": "2pl", "deadlock": "timeout"}),
    (dl.Transactions, dl.Transactions, {"policy": "all"}, {"batch": "1ms"}),
    (dl.Transactions, dl.Transactions, {"backoff": "1s"}, {"tries": None}),
    (dl.TwoPhaseCommit, dl.TwoPhaseCommit, {"ack_timeout": "1s"}, {"acks": True}),
    (emat, dl.memory.emat, {"p": 0.999}, {"S": 1e6}),
    (emat, dl.memory.emat, {"S": 1e6}, {"faults_per_miss": 1e-3}),
]


@pytest.mark.parametrize(("call", "documented", "option", "needed"), IDLE, ids=[min(case[2]) for case in IDLE])
def test_an_option_warns_until_it_has_what_its_docstring_names(call, documented, option, needed):
    (warning,) = issued(lambda: call(**option))
    name, condition = str(warning.message).removeprefix("idle option: ").partition(". ")[0].split("= has no effect ")
    assert {name} == option.keys()
    assert condition in " ".join(inspect.getdoc(documented).replace("`", "").split())
    assert issued(lambda: call(**option, **needed)) == []


def test_a_verdict_names_the_faults_that_were_tried():
    assert repr(explored()).endswith("; complete, with no faults injected>")
    found = explored(faults=dl.Budget(crashes=1, recoveries=0, drops=None), crashable=["a0"])
    assert found.faults == "up to 1 crash of a0 and any number of drops, recoveries limited to 0"
    assert explored(faults=dl.Budget(crashes=1), crashable=[]).faults == "no faults injected"
    assert dl.Generals(3, signed=True).explore().faults == "1 traitor, and no faults injected"
    assert explored(faults=dl.Budget(partitions=1, duplicates=2)).faults == "up to 2 duplicates and up to 1 partition"


def test_a_doubt_of_a_figure_is_a_caveat_that_a_sweep_can_collect():
    pool = dl.LoadBalancer(2, work=lambda held: 0.01 * held)
    pool.workload(rate=10)
    replay = dl.memory.Mmu(frames=4096).replay(np.arange(2000) << 12)
    with collected() as readings:
        values = [pool.offered_load(), replay.steady_emat_ns]
    assert [reading.value for reading in readings] == values
    assert [caveat.kind for reading in readings for caveat in reading.caveats] == ["growing work", "no steady state"]


def test_the_options_of_faults_need_no_budget_so_that_a_loop_can_begin_with_none():
    options = {"crashable": ["a0"], "partial_sends": True, "byzantine": ["a0"], "partitionable": ["a0", "p0"]}
    assert issued(lambda: explored(faults=dl.Budget(crashes=0, recoveries=1), **options)) == []
    down = dl.Synod(2, 1, tries=1).crash("a0")
    found = down.explore(calls={"p0": [("propose", "a")]}, timing="synchronous", faults=dl.Budget(recoveries=1))
    assert any(kind.startswith("recover") for kind in found.coverage)
