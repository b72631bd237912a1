"""Every result of a check is true exactly if it is a pass, and a result without a verdict blames no code."""

import pickle
import pkgutil
import re
import sys
from importlib import import_module

import pytest

import distlab as dl
from distlab.checkers.diagram import DiagramCut
from distlab.experiments.swarms.promises import Promise
from distlab.experiments.swarms.scorecard import Score
from distlab.extras.processes._commands.result import CommandRuns, SeedRun
from distlab.extras.processes.results import Results
from distlab.systems import generals

FAILURE, NO_VERDICT = (AssertionError, dl.ConsistencyViolation), (dl.NoVerdict, dl.BudgetExceeded)

NOT_RESULTS = {
    "LoadSummary": "its ok is a number of requests",
    "Tolerance": "its consistent is the name of a model",
}


def result_classes():
    """Return the classes without a private name that have the members of a result."""
    for module in pkgutil.walk_packages(dl.__path__, "distlab."):
        if not re.search(r"__main__|\.(handouts|patches|pytest)\b", module.name):  # those act when they are imported
            import_module(module.name)
    modules = [module for name, module in list(sys.modules.items()) if name.startswith("distlab.")]
    classes = {member for module in modules for member in vars(module).values() if isinstance(member, type)}
    return {
        cls
        for cls in classes
        if cls.__module__.startswith("distlab")
        and not cls.__name__.startswith("_")
        and {"ok", "raise_if_bad", "consistent"} & {*dir(cls), *getattr(cls, "__annotations__", ())}
    }


def history(text):
    return dl.History.parse(text, times="lockstep")


FRESH, STALE, UNREAD = history("A: W(x,1) R(x,1)"), history("A: W(x,1) R(x,0)"), history("A: W(x,1)")
DELIVERED, INVENTED = {"a": [("broadcast", 1), ("deliver", 1)]}, {"a": [("deliver", 1)]}
PRINTS, HANGS = "func main() { fmt.Println(1); fmt.Println(2) }", "func main() { select {} }"
EMPTY = "func main() {}"


class Count(dl.Spec):
    def __init__(self, most):
        self.most = most

    def init(self):
        return 0

    def actions(self, count):
        return [("up", count + 1)] if count < self.most else []


class Idle(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op)


def is_small(count):
    return count < 5


def explored(most, **options):
    return dl.explore(Count(most), always=is_small, **options)


def idle(seed=0):
    return dl.Cluster.of([Idle(), Idle()], seed=seed, network=dl.Network(fifo=True), trace="full")


def raft(seed):
    return dl.Raft(3, seed=seed)


def fails(cluster):
    return False


def merged(update, merge):
    return dl.check_merge(int, lambda state, node, rng: state + update, merge=merge, runs=2)


def bank(seed=1, **options):
    return dl.Bank(3, seed=seed, trace="full", **options).run_for("9ms")


def overtaken_snapshot():
    network = dl.Network(latency=dl.Uniform("0.1ms", "10ms"), fifo=False)
    snapshots = (bank(seed, network=network).snapshot(unsafe=True).wait() for seed in range(50))
    return next(snapshot for snapshot in snapshots if snapshot.problem)


def cut(cluster, counts):
    return dl.causality(cluster.trace).cut(counts)


def outcome_of_generals(count, traitors, *, ok):
    return next(outcome for outcome in dl.Generals(count, traitors=traitors).every_lie() if outcome.ok is ok)


def promised(*, holds, undecided=()):
    return dl.Promises([Promise("Raft", "crash", holds, "", None)], dict(undecided))


EXAMPLES = {
    dl.Verdict: {
        True: [FRESH.check],
        False: [STALE.check],
        None: [
            UNREAD.check,
            lambda: dl.check("A: W(x,1) | B: R(x,0)"),
            lambda: dl.check("A: W(x,1) | B: W(x,2) | C: R(x,1) R(x,2) R(x,1)", "causal"),
            lambda: history("A: W(x,1) | B: W(x,1) | C: W(x,2) | D: R(x,1) R(x,2)").check(states=1),
        ],
    },
    dl.Classification: {True: [FRESH.classify], False: [STALE.classify], None: [UNREAD.classify]},
    dl.BroadcastReport: {
        True: [lambda: dl.check_broadcast(DELIVERED)],
        False: [lambda: dl.check_broadcast(INVENTED)],
        None: [lambda: dl.check_broadcast({"a": []})],
    },
    dl.BroadcastVerdict: {
        True: [lambda: dl.check_broadcast(DELIVERED)["no_creation"]],
        False: [lambda: dl.check_broadcast(INVENTED)["no_creation"]],
        None: [lambda: dl.check_broadcast(DELIVERED)["total_order"]],
    },
    dl.MergeLaws: {
        True: [lambda: merged(1, max)],
        False: [lambda: merged(1, int.__add__)],
        None: [lambda: merged(0, max)],
    },
    dl.Cut: {
        True: [lambda: cut(bank(), {})],
        False: [lambda: cut(bank().run_for("1s"), {"n0": 0})],
        None: [lambda: cut(idle().run_for("1s"), {})],
    },
    DiagramCut: {
        True: [lambda: dl.causality("P: a; Q: b; a -> b").cut("a")],
        False: [lambda: dl.causality("P: a; Q: b; a -> b").cut("b")],
    },
    dl.Snapshot: {
        True: [lambda: bank().snapshot().wait()],
        False: [overtaken_snapshot],
        None: [lambda: bank().snapshot(), lambda: idle().run_for("1s").snapshot().wait()],
    },
    dl.Exploration: {
        True: [lambda: explored(3), lambda: dl.explore(Count(99), sometimes=is_small, max_states=9)],
        False: [lambda: explored(9), lambda: dl.explore(Count(3), sometimes={"large": lambda count: count > 5})],
        None: [lambda: explored(0), lambda: explored(4, max_states=2)],
    },
    dl.PropertyResult: {
        True: [lambda: explored(3).properties[0]],
        False: [lambda: explored(9).properties[0]],
        None: [lambda: explored(0).properties[0], lambda: explored(4, max_states=2).properties[0]],
    },
    dl.Goroutines: {
        True: [lambda: dl.Goroutines(PRINTS).run()],
        False: [lambda: dl.Goroutines(HANGS).run()],
        None: [lambda: dl.Goroutines(PRINTS)],
    },
    dl.concurrency.Interleavings: {
        True: [lambda: dl.Goroutines(PRINTS).explore()],
        False: [lambda: dl.Goroutines(HANGS).explore()],
        None: [lambda: dl.Goroutines(EMPTY).explore(), lambda: dl.Goroutines(PRINTS).explore(max_depth=1)],
    },
    dl.concurrency.Samples: {
        True: [lambda: dl.Goroutines(PRINTS).sample(3)],
        False: [lambda: dl.Goroutines(HANGS).sample(3)],
        None: [lambda: dl.Goroutines(PRINTS).sample(3, max_steps=1)],
    },
    generals.Verdict: {
        True: [lambda: outcome_of_generals(4, 1, ok=True)],
        False: [lambda: outcome_of_generals(3, 1, ok=False)],
        None: [lambda: outcome_of_generals(3, 2, ok=None)],
    },
    dl.Swarm: {
        True: [lambda: dl.swarm(raft, runs=2, until="1s", within=[])],
        False: [lambda: dl.swarm(raft, runs=1, until="1s", within=[], check=fails)],
        None: [lambda: dl.swarm(idle, runs=2, until="1s")],
    },
    dl.Promises: {
        True: [lambda: promised(holds=True)],
        False: [lambda: promised(holds=False)],
        None: [lambda: promised(holds=True, undecided={"Raft": "no request succeeded"})],
    },
    dl.Scorecard: {
        True: [lambda: dl.scorecard(dl.Raft, mutants=["vote_twice"], runs=20)],
        False: [lambda: dl.Scorecard("Raft", [Score("vote_twice", None, 1, None)])],
        None: [lambda: dl.scorecard(dl.Raft, mutants=[])],
    },
    Results: {
        True: [lambda: Results({"valid": True, "reason": "all hold"})],
        False: [lambda: Results({"valid": False, "reason": "a stale read"})],
        None: [lambda: Results({"valid": "unknown", "reason": "no read succeeded"})],
    },
    CommandRuns: {  # real commands need Linux, and have their own tests
        True: [lambda: CommandRuns(["true"], passed=1)],
        False: [lambda: CommandRuns(["false"], failures=[SeedRun(0, "failed", "exit status 1")])],
        None: [lambda: CommandRuns(["true"], passed=1, undecided=[SeedRun(1, "no tests")])],
    },
}

CASES = [
    pytest.param(cls, ok, make, id=f"{cls.__module__.rpartition('.')[2]}.{cls.__name__}-{ok}-{number}")
    for cls, by_outcome in EXAMPLES.items()
    for ok, makers in by_outcome.items()
    for number, make in enumerate(makers)
]


def test_every_kind_of_result_has_examples():
    assert {cls.__name__ for cls in result_classes() ^ EXAMPLES.keys()} == NOT_RESULTS.keys()
    assert all({True, False} <= by_outcome.keys() for by_outcome in EXAMPLES.values())


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(("cls", "ok", "make"), CASES)
def test_a_result_is_true_and_does_not_raise_exactly_if_it_is_a_pass(cls, ok, make):
    made = make()
    for result in made, pickle.loads(pickle.dumps(made)):
        assert type(result) is cls
        assert result.ok is ok
        assert bool(result) is (ok is True)
        if ok:
            assert result.raise_if_bad() is result
            continue
        with pytest.raises(NO_VERDICT if ok is None else FAILURE) as raised:
            result.raise_if_bad()
        assert isinstance(raised.value, FAILURE) is (ok is False)
        if ok is None and not isinstance(result, tuple | dl.Goroutines):  # these show only their state
            assert "no verdict" in repr(result).lower()
