"""The results of ``Processes`` and of ``run_command`` are true exactly if they pass."""

import json
import pickle
import sys

import pytest

import distlab as dl
from distlab.extras.processes._commands.result import CommandRuns, SeedRun
from distlab.extras.processes.results import Results
from support.processes import needs_virtual_clock

OUTCOMES = [
    (True, Results({"valid": True, "reason": "why"})),
    (False, Results({"valid": False, "reason": "why"})),
    (None, Results({"valid": "unknown", "reason": "why"})),
    (True, CommandRuns([], passed=2)),
    (False, CommandRuns([], failures=[SeedRun(0, "failed", "why")], undecided=[SeedRun(1, "no tests")])),
    (None, CommandRuns([], passed=1, undecided=[SeedRun(1, "no tests", "why")])),
    (None, CommandRuns([], passed=1, stopped="interrupted")),
]


def test_only_a_pass_is_true_and_raises_nothing():
    for ok, result in OUTCOMES:
        for copy in (result, pickle.loads(pickle.dumps(result))):
            assert copy.ok is ok and bool(copy) is (ok is True)
        if ok:
            assert result.raise_if_bad() is result
        else:
            with pytest.raises(dl.NoVerdict if ok is None else AssertionError):
                result.raise_if_bad()


def test_unknown_is_a_text_that_is_false():
    fields = {"valid": "unknown", "reason": "why", "workload": {"valid": "unknown"}}
    results = Results(fields)
    assert not results["valid"] and not results["workload"]["valid"]
    assert results == fields == json.loads(json.dumps(dict(results), indent=2))


LEADER_ONLY = """
import json, sys
elements = []
for message in map(json.loads, sys.stdin):
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] != "init" and message["dest"] != "n0":
        body.update(type="error", code=11)
    elif request["type"] == "add":
        elements.append(request["element"])
    elif request["type"] == "read":
        body["value"] = elements
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"""


@needs_virtual_clock
@pytest.mark.parametrize(("allow_idle_nodes", "ok"), [(False, None), (True, True)])
def test_a_node_that_never_serves_leaves_no_verdict_unless_that_is_allowed(allow_idle_nodes, ok):
    with dl.Processes([sys.executable, "-c", LEADER_ONLY], nodes=2, clock="virtual") as cluster:
        cluster.workload("g-set", rate=20, time_limit="2s", allow_idle_nodes=allow_idle_nodes)
        results = cluster.results()
    assert (results.ok, results["warnings"], "--allow-idle-nodes" in results["reason"]) == (ok, [], not ok)
