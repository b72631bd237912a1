"""Counterexamples as text, and as generated tests that fail in the same way in a new process."""

import json
import pickle
import subprocess
import sys

import pytest

import distlab as dl


class Relay(dl.Node):
    def __init__(self):
        self.decided = None

    def on_call(self, cx, op, call):
        cx.send("b", ("set", 0, "x", ((0, ""), None)))
        cx.reply(op, ("sent", "1"))

    def on_message(self, cx, sender, msg):
        self.decided = msg[2]


def explored(predicate, **options):
    cluster = dl.Cluster.of({"a": Relay(), "b": Relay()})
    return cluster.explore(calls={"a": [("go", "1")]}, always={"undecided": predicate}, **options)


def test_data_is_printed_as_python_with_the_replies_and_the_final_state(tmp_path):
    found = explored(lambda view: view.state("b")["decided"] is None).violation
    assert str(found).splitlines() == [
        "undecided fails after 2 steps",
        " 1  a receives the request ('go', '1')",
        "    a replies ('sent', '1') to ('go', '1')",
        " 2  b receives ('set', 0, 'x', ((0, ''), None)) from a",
        "final state:",
        "    a: decided=None",
        "    b: decided='x'",
    ]
    assert "replies" in found._repr_html_() and "decided=" in found._repr_html_()
    for again in (pickle.loads(pickle.dumps(found)), dl.Counterexample.load(found.save(tmp_path / "found"))):
        assert str(again) == str(found)


def test_the_state_of_a_view_keeps_its_keys_and_explains_missing_ones():
    assert explored(lambda view: view.state("a") == {"state": {"decided": None}, "disk": view.state("a")["disk"]}).ok
    with pytest.raises(KeyError, match="'decidde': node 'a' has 'state', 'disk', 'decided'"):
        explored(lambda view: view.state("a")["decidde"])
    with pytest.raises(KeyError, match="node 'a' is down"):
        explored(lambda view: not view.state("a")["decided"], faults=dl.Budget(crashes=1))


SCRIPT = """
import json, pickle, threading
from collections import defaultdict
from dataclasses import dataclass
from functools import partial
import distlab as dl

@dataclass(frozen=True)
class Ask:
    value: int

@dataclass(frozen=True)
class Config:
    peer: str

class Relay(dl.Node):
    step = 0
    def __init__(self, config):
        self.config, self.total = config, 0
    def on_call(self, cx, op, call):
        cx.send(self.config.peer, call)
        cx.reply(op, "sent")
    def on_message(self, cx, sender, msg):
        self.total += self.step
Relay.step = 1

class Walk(dl.Spec):
    def __init__(self, most):
        self.most, self.steps = most + 1, defaultdict(int, {0: 1})
    def init(self):
        return [0, 10]
    def actions(self, n):
        yield "step", n + self.steps.copy()[n]
        yield "step", min(n + 2, self.most)

class Grows(dl.Spec):
    def __init__(self, most):
        self.most = most - 1
    def init(self):
        return 0
    def actions(self, n):
        yield "step", min(n + 1, self.most)

class Callable:
    def __call__(self, view):
        return not view.messages

def below(limit, view):
    return view.node("b").total < limit

def cluster(down=False, **claims):
    made = dl.Cluster.of({"a": Relay(Config("b")), "b": Relay(Config("a"))})
    return (made.crash("a").crash("b") if down else made).explore(calls={"a": [Ask(1)]}, **claims).violation

class Tally:
    def apply(self, command):
        return 1

raft = dl.Raft(2, seed=1, machine=Tally).run_for("1s")
lock = threading.Lock()
FAILS = {
    "node": cluster(always=lambda view: not view.node("b").total),
    "attribute": cluster(always=lambda view: not view.state("b")["total"]),
    "messages": cluster(always=lambda view: not view.messages),
    "ops": cluster(always=lambda view: all(it["reply"] is None for it in view.ops)),
    "partition": cluster(always=lambda view: view.partition is None, faults=dl.Budget(partitions=1)),
    "first_state": cluster(always=lambda view: False),
    "one_line": cluster(always={"fine": lambda view: True, "bad": lambda view: not view.node("b").total}),
    "default": cluster(always={f"p{n}": lambda view, n=n: view.node("b").total < n for n in (1, 5)}),
    "partial": cluster(always={"low": partial(below, 1)}),
    "down": cluster(True, always=lambda view: not view.up("a")),
    "deadlock": cluster(deadlock=True),
    "eventually": cluster(eventually=lambda view: view.node("b").total, faults=dl.Budget(drops=1)),
    "walks": cluster(always=lambda view: not view.messages, strategy="walks", walks=3),
    "machine": raft.explore(depth=3, always=lambda view: not view.messages).violation,
    "same_names": dl.explore(Walk(20), always=lambda n: n != 12).violation,
    "constructor": dl.explore(Grows(4), always=lambda n: n < 3).violation,
}
REFUSES = {
    "Callable": cluster(always={"quiet": Callable()}),
    "in lock": cluster(always=lambda view: lock and not view.messages),
    "source code": cluster(always=eval("lambda view: not view.messages")),
    "predicate": pickle.loads(pickle.dumps(FAILS["node"])),
}
print(json.dumps([{name: (it.property, it.to_pytest("test")) for name, it in of.items()} for of in (FAILS, REFUSES)]))
"""

RUNNER = """
import json, sys, types
found = {}
for number, (name, code) in enumerate(json.load(sys.stdin).items()):
    module = sys.modules[f"pasted{number}"] = types.ModuleType(f"pasted{number}")
    try:
        exec(code, vars(module))
        module.test()
        found[name] = "passed"
    except Exception as error:
        found[name] = f"{isinstance(error, AssertionError)} {type(error).__name__} {error}"
print(json.dumps(found))
"""


@pytest.mark.thorough
def test_a_generated_test_fails_in_the_same_way_or_names_what_is_missing(tmp_path):
    def run(*arguments, given=""):
        ran = subprocess.run([sys.executable, *arguments], input=given, capture_output=True, text=True, check=False)
        assert ran.returncode == 0, ran.stderr
        return json.loads(ran.stdout)

    (tmp_path / "script.py").write_text(SCRIPT)
    fails, refuses = run(tmp_path / "script.py")
    results = run("-c", RUNNER, given=json.dumps({name: code for name, (_, code) in (fails | refuses).items()}))
    for name, (claim, code) in fails.items():
        assert results[name].startswith("True ") and claim in results[name], f"{name}: {results[name]}\n{code}"
    for missing in refuses:
        assert results[missing].startswith("False NotImplementedError") and missing in results[missing]
