"""The replay of a failure fails in the same way in a new process, or raises an error that names what is missing."""

import doctest
import re
import subprocess
import sys
import threading

import pytest

import distlab as dl
from support.paths import ROOT
from support.tiers import slow

pytest_plugins = ["pytester"]

NODES = """
import collections, dataclasses, datetime, enum, random
import numpy as np
import distlab as dl

class Bug(enum.Enum):
    NONE = 0
    DROPS = 1

@dataclasses.dataclass
class Config:
    bug: Bug
    peers: frozenset = frozenset({"a"})

class Helper:
    def __init__(self, config):
        self.drops = config.bug is Bug.DROPS

class Register(dl.Node):
    def __init__(self, variant="correct"):
        self.variant, self.value = variant, None

    def drops(self):
        return self.variant == "drops writes"

    def on_call(self, cx, op, call):
        if call[0] == "write" and self.variant == "raises":
            cx.arm("t", "never")
        if call[0] == "write" and not self.drops():
            self.value = call[2]
        cx.reply(op, self.value if call[0] == "read" else None)

class Configured(Register):
    def __init__(self, config):
        super().__init__()
        self.helper, self.seen = Helper(config), collections.defaultdict(list)
        self.dice, self.weights, self.pause = random.Random(1), np.arange(3), datetime.timedelta(seconds=1)

    def drops(self):
        return self.helper.drops

def changed_later():
    node = Register()
    node.variant, node.value = "drops writes", (1, 2)
    return node

def build(node, seed):
    cluster = dl.Cluster.of({"a": node}, seed=seed)
    cluster.tolerance = dl.Tolerance(hazards=("slow",), consistent="linearizable", load={"keys": 1, "rate": 30})
    node.variant = "correct"  # the cluster has a copy
    return cluster

LIMIT = 10**9

class Modes(enum.Flag):
    A, B = 1, 2

@dataclasses.dataclass(slots=True)
class Slotted:
    modes: Modes
    variant: str = ""

    def on_call(self, cx, op, call):
        cx.reply(op, None if self.modes == Modes.A | Modes.B else 1 / 0)

class Patched(Register):
    lossy = False

    def drops(self):
        return self.lossy and LIMIT < 5 and self.agrees()

    def agrees(self):
        return False

def local_class(how):
    class Local(Register):
        mode = how

        def drops(self):
            return self.mode == "drops"
    return Local()

def at_most(count):
    return lambda cluster: len(cluster.history) <= count

def reads_nothing(cluster):
    cluster.run_until(read := cluster.call("a", ("read", "k0")))
    assert read.result is None, f"read {read.result} as operation {read.number}"

def stale(cluster):
    dl.History.parse("C1: W(x,1)@[0,1] | C2: R(x,0)@[2,3]").check("linearizable").raise_if_bad()
"""

SWARMS = """
import sys
Patched.lossy, Patched.agrees, sys.modules[Patched.__module__].LIMIT = True, lambda self: True, 1
SWARMS = {
    "slots and flags": (lambda seed: build(Slotted(Modes.A | Modes.B), seed), {}),
    "patched": (lambda seed: build(Patched(), seed), {}),
    "local class": (lambda seed: build(local_class("drops"), seed), {}),
    "argument": (lambda seed: build(Register("drops writes"), seed), {}),
    "nested objects": (lambda seed: build(Configured(Config(Bug.DROPS)), seed), {}),
    "changed attributes": (lambda seed: build(changed_later(), seed), {}),
    "exception in a handler": (lambda seed: build(Register("raises"), seed), {}),
    "lambda": (lambda seed: dl.Raft(3, seed=seed), {"check": lambda cluster: cluster.leader is None}),
    "closure": (lambda seed: build(Register(), seed), {"check": at_most(3)}),
    "check that calls": (lambda seed: build(Register(), seed), {"check": reads_nothing}),
    "check that raises": (lambda seed: build(Register(), seed), {"check": stale}),
    "invariant": (lambda seed: build(Register(), seed), {"invariants": {"small": lambda v: v.node("a").value != 9}}),
    "fork": (lambda seed: build(Register("drops writes"), 0).run_for("0.1s").fork(seed=seed + 5), {}),
}
import json, traceback
found = {}
for name, (make, options) in SWARMS.items():
    swarm = dl.swarm(make, runs=1, until="1s", **options)
    try:
        swarm.raise_if_bad()
    except Exception as error:
        found[name] = swarm.failures[0].shrink().replay, type(error).__name__, str(error).split("\\n")[0]
print(json.dumps(found))
"""

REPLAY = """
import json, sys
for name, (code, kind, message) in json.load(sys.stdin).items():
    try:
        exec(code, {"__name__": "__main__"})
    except Exception as error:
        same = type(error).__name__ == kind and str(error).split("\\n")[0] in (message, "")
        assert same, f"{name}: {error!r} instead of {kind}: {message}\\n{code}"
        print(name)
    else:
        raise AssertionError(f"{name}: the replay passes\\n{code}")
"""


def python(*arguments, cwd, given=None):
    ran = subprocess.run(
        [sys.executable, *arguments], cwd=cwd, input=given, capture_output=True, text=True, check=False
    )
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


@pytest.mark.thorough
@pytest.mark.parametrize("defined_in", [slow("script"), "module"])
def test_every_replay_fails_in_the_same_way_in_a_new_process(tmp_path, defined_in):
    (tmp_path / "project").mkdir()
    (tmp_path / "project" / "nodes.py").write_text(NODES)
    (tmp_path / "project" / "run.py").write_text((NODES if defined_in == "script" else "from nodes import *") + SWARMS)
    found = python("run.py", cwd=tmp_path / "project")
    assert "Register(variant='drops writes')" in found
    assert len(python("-c", REPLAY, cwd=tmp_path, given=found).splitlines()) == 13


def failing(node):
    cluster = dl.Cluster.of([node])
    cluster.tolerance = dl.Tolerance(hazards=("slow",), load={"rate": 20}, heals="1s")
    return cluster


def test_a_class_without_source_code_must_be_defined_first():
    scope = {"__name__": "typed_in", "dl": dl}
    exec("class Typed(dl.Node):\n    def on_call(self, cx, op, call): pass", scope)
    code = dl.swarm(lambda _: failing(scope["Typed"]()), runs=1, until="1s").failures[0].replay
    with pytest.raises(RuntimeError, match="incomplete: define Typed first"):
        exec(code, {})
    with pytest.raises(dl.InvariantViolation, match="liveness after repair"):
        exec(code, scope)


def test_a_value_that_cannot_be_written_as_code_is_named():
    lock = threading.Lock()
    found = dl.swarm(lambda seed: dl.Raft(1, seed=seed), runs=1, until="1s", check=lambda _: lock.locked())
    with pytest.raises(RuntimeError, match="incomplete: it needs an object of the class lock, in lock"):
        exec(found.failures[0].replay, {})


def test_a_loaded_cluster_must_be_loaded_first():
    saved = dl.Raft(3, seed=1).run_for("0.5s").save()
    code = dl.swarm(lambda _: dl.load(saved), runs=1, until="1s", check=lambda _: False).failures[0].replay
    with pytest.raises(RuntimeError, match="define cluster first"):
        exec(code, {})
    with pytest.raises(AssertionError):
        exec(code, {"cluster": dl.load(saved)})


def test_a_replay_of_too_many_calls_does_not_run():
    raft = dl.Raft(1)
    for _ in range(1_001):
        raft.heal()
    with pytest.raises(RuntimeError, match="only the first 1,000 calls"):
        exec(raft._run_record().replay, {})


class Forgets(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op)


def test_a_failed_consistency_check_is_part_of_its_replay():
    cluster = dl.Cluster.of([Forgets()])
    cluster.workload(keys=1, think="1ms", limit=5, reads=1)
    load = cluster.workload(keys=1, think="1ms", limit=20)
    cluster.run()
    for history in (cluster.history, load.history):
        with pytest.raises(dl.ConsistencyViolation) as first:
            history.check("sequential").raise_if_bad()
        with pytest.raises(dl.ConsistencyViolation) as again:
            exec(first.value.replay, {})
        assert (again.value.verdict.model, again.value.verdict.reason) == ("sequential", first.value.verdict.reason)


def test_a_failure_that_does_not_repeat_is_still_raised():
    results = iter([False, *[True] * 1_000])
    found = dl.swarm(lambda seed: dl.Raft(1, seed=seed), runs=1, until="1s", check=lambda _: next(results))
    with pytest.raises(dl.InvariantViolation) as caught:
        found.raise_if_bad()
    assert "not deterministic" in caught.value.__notes__[0]


@pytest.mark.slow
def test_the_guide_ends_with_a_shrunk_failure_in_pytest_and_a_replay_that_fails(pytester):
    guide = (ROOT / "docs" / "guide" / "testing-your-protocol.md").read_text(encoding="utf-8")
    sources = [it.source for it in doctest.DocTestParser().get_examples(guide)]
    pytester.makepyfile(
        register="".join(it for it in sources if it.startswith(("import", "class Register", "def make"))),
        test_register=re.search(r"```python\n(import distlab.*?)```", guide, re.DOTALL)[1],
    )
    result = pytester.runpytest_subprocess("-p", "no:xdist", "--dl-artifacts=kept")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["not linearizable*", "*data: {*} -> {}", "reproduce: pytest*"])
    (folder,) = (pytester.path / "kept").iterdir()
    assert len(dl.Plan.load(folder / "plan.json").episodes) <= 3
    assert "ConsistencyViolation: not linearizable" in str(pytester.runpython(folder / "replay.py").stderr)


@pytest.mark.thorough
def test_the_replay_of_a_failed_assertion_says_that_it_lacks_the_assertion(pytester):
    pytester.makepyfile("import distlab as dl\ndef test_it(dl_seed):\n    assert dl.Raft(3).run_for('1s').now == 2")
    pytester.runpytest("-p", "no:xdist", "--dl-artifacts=kept").assert_outcomes(failed=1)
    (folder,) = (pytester.path / "kept").iterdir()
    with pytest.raises(RuntimeError, match="not the code of the test that raised AssertionError; reproduce: pytest"):
        exec((folder / "replay.py").read_text(), {})
