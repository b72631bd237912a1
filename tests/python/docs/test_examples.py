"""An example may omit the result of a call that is made for its effect, and no other output."""

import matplotlib.pyplot as plt  # noqa: F401  (pytester would forget it after the run)

from support.inner_pytest import runner
from support.paths import ROOT

pytest_plugins = ["pytester"]

START = """
>>> import distlab as dl
>>> raft = dl.Raft(3, seed=1)
"""

ACCEPTED = {
    "cluster": '>>> raft.crash("n0")',
    "schedule": '>>> raft.at("1s").crash("n0")',
    "plan": '>>> raft.nemesis("crash", until="1s")',
    "plan_in_the_making": '>>> dl.Plan().at("1s").crash("n0")',
    "operation": '>>> raft.client("ann").put("x", 1)',
    "workload": ">>> raft.workload(limit=1)",
    "axes": '>>> raft.run_for("1ms").plot()',
    "condition_met": ">>> raft.run_until(raft.has_leader)",
    "condition_shown": ">>> raft.run_until(raft.has_leader)\nTrue",
    "cluster_shown": '>>> raft.crash("n0")\n<Raft...>',
    "two_lines": '>>> raft.crash(\n...     "n0")',
    "shown_in_a_block": ">>> if raft:\n...     raft.run_until(raft.has_leader)\nTrue",
    "loop": '>>> for node in ("n0", "n1"):\n...     raft.crash(node)\n...     print(node)\nn0\nn1',
}

REJECTED = {
    "condition_not_met": '>>> raft.run_until(lambda: False, timeout="1ms")',
    "other_true": '>>> raft.run_for("1s").has_leader()',
    "number": ">>> len(raft.nodes)",
    "verdict": '>>> dl.History.parse("a: W(x,1) R(x,1)").check("linearizable")',
    "no_call": ">>> raft",
    "tuple": '>>> raft.crash("n0"), raft.now',
    "wrong_output": '>>> raft.crash("n0")\n<Paxos...>',
    "wrong_condition": ">>> raft.run_until(raft.has_leader)\nFalse",
    "printed": '>>> print(raft.crash("n0"))',
    "value_in_loop": '>>> for node in ("n0", "n1"):\n...     raft.crash(node).now',
    "exception": '>>> raft.crash("n9")',
}


def test_only_the_result_of_a_call_for_its_effect_may_be_omitted(pytester, monkeypatch):
    pytester.makeconftest((ROOT / "conftest.py").read_text(encoding="utf-8"))
    pytester.makefile(".md", **{name: START + text for name, text in (ACCEPTED | REJECTED).items()})
    run = runner(pytester, monkeypatch)
    passed, _, failed = run("--doctest-glob=*.md", "-o", "doctest_optionflags=ELLIPSIS").reprec.listoutcomes()
    assert {it.nodeid.partition(".")[0] for it in passed} == set(ACCEPTED)
    assert {it.nodeid.partition(".")[0] for it in failed} == set(REJECTED)
    assert [it.nodeid for it in failed if "UNEXPECTED EXCEPTION" in it.longreprtext] == ["exception.md::exception.md"]
