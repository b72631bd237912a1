"""Values from a fixed set of words ignore case, and treat ``-``, ``_`` and a space alike. Users' names do not."""

import ast
import inspect
import re
import warnings
from functools import partial
from pathlib import Path

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from distlab import units
from distlab.cluster.faults.injection import NAMED_HAZARDS
from distlab.hashing._servers import HASHES
from distlab.memory._policies import POLICIES as PAGING_POLICIES
from distlab.memory.geometry import GEOMETRIES
from distlab.systems.load_balancer.settings import POLICIES
from support import catalogue, public_calls
from support.tiers import slow

PACKAGE = Path(dl.__file__).parent


def respelled(word):
    return word.swapcase().translate(str.maketrans("-_ ", "_ -"))


def documented(function):
    """Return the words that a docstring lists, by parameter."""
    lines = re.findall(r"^(\w+) : \{(.*?)\}", inspect.getdoc(function) or "", re.MULTILINE)
    return {name: re.findall(r'"([^"]*)"', words) for name, words in lines if '"' in words}


def observed(result):
    """Return comparable data for the result of a call, without wall times and addresses."""
    if isinstance(result, dl.Cluster):
        return result.fingerprint, result.save()
    if plt.get_fignums():
        plt.gcf().canvas.draw()
        return hash(bytes(plt.gcf().canvas.buffer_rgba()))
    if isinstance(result, dl.Exploration):
        return result.distinct, result.depth, result.ok
    return re.sub(r" at 0x\w+", "", repr(result))


def outcome(function, word):
    """Return whether a word is accepted, the result or the refusal, and the warnings."""
    plt.close("all")
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            return True, observed(function(word)), [str(it.message) for it in caught]
        except dl.DistlabError as error:  # some words need other options
            return False, str(error).partition(", got")[0], []


def assert_spellings_agree(function, words):
    expected = {word: outcome(function, word) for word in words}
    assert any(is_accepted for is_accepted, _, _ in expected.values()), expected
    for word in words:
        assert outcome(function, respelled(word)) == expected[word], word


def run(name, option, word):
    needed = {"protocol": "treadmarks"} if (name, option) == ("Dsm", "mutant") else {}
    cluster = catalogue.ALONE[name](**needed, **{option: word})
    return catalogue.start(name, cluster, until=0.6).run(0.8)


def options_of(name):
    kind = getattr(dl, name)
    found = documented(kind) | {"trace": ["off", "summary", "full"], "mutant": getattr(kind, "mutants", ())}
    return {option: words for option, words in found.items() if words}


OF_SYSTEMS = {
    f"{name}-{option}": (partial(run, name, option), words)
    for name in catalogue.ALONE
    if hasattr(dl, name)
    for option, words in options_of(name).items()
}


def call_with(call, option, word):
    """Make the call of a docstring's example, with another value of one option."""
    if str(call) in DIRECT_CALLS:
        return DIRECT_CALLS[str(call)](**{option: word})
    receiver, arguments, options = public_calls.example.__wrapped__(call) or (None, (), {})
    function = getattr(receiver, call.method) if call.method and receiver is not None else call.it
    if option in (positional := [it.name for it in call.parameters()][: len(arguments)]):
        arguments = [word if name == option else it for name, it in zip(positional, arguments, strict=True)]
    else:
        options = options | {option: word}
    return function(*arguments, **options)


def after(cluster, action):
    action(cluster.run(1))
    return cluster.run(2)


DIRECT_CALLS = {
    "Cluster": lambda **it: dl.Cluster({"n0": {"echo": {}}}, **it),
    "Cluster.replay": lambda **it: dl.Raft(3).replay([], **it),
    "DynamoClient.update": lambda **it: after(dl.Dynamo(), lambda db: db.client("c").update("x", **it)),
    "Raft.read": lambda **it: after(dl.Raft(3), lambda raft: raft.read(node="n0", key="x", **it)),
    "RequestTrace.own_work": lambda **it: dl.RequestTrace(
        [0, 1, 2], costs=[3, 3, 3], clients=["a", "a", "b"], keys=["x", "y", "z"]
    ).own_work(cores=1, **it),
    "Workload": lambda **it: dl.Workload(["c"], rate=1, **it),
    "explore": lambda **it: dl.explore(dl.specs.TwoPhase(2), threads=1, **it),
    "clocks.Lamport.receive": lambda **it: dl.clocks.Lamport(5).receive((3, 1), **it),
}
"""Calls to make in place of a docstring's example."""

LEFT_OUT = {
    *("Hosts", "Processes", "RequestTrace.read", "memory.MemoryTrace.save"),  # need programs or files
    *("NodeSummary", "StoryStep", "Swarm", "memory.Translation"),  # have fields of results, not options
    *("ClockCluster", "memory.Mmu.map"),  # have no example
    "Tcp.congestion_window-host",  # is the name of a node
}

OF_CALLS = {
    f"{call}-{option}": (partial(call_with, call, option), words)
    for call in public_calls.calls()
    for option, words in documented(call.it).items()
    if str(call) not in catalogue.ALONE and LEFT_OUT.isdisjoint({call.owner, str(call), f"{call}-{option}"})
    if option in [it.name for it in call.parameters()]
}


def with_workload(kind, option, word):
    cluster = kind()
    cluster.workload(rate=50, until=0.6, **{option: word})
    return cluster.run(0.8)


def with_faults(**options):
    raft = dl.Raft(3)
    dl.endure(raft, until=1, **options)
    return raft


OTHERS = {
    "pool policy": (partial(run, "LoadBalancer", "policy"), POLICIES),
    "chain reads": (lambda it: run("Chain", "reads", ("any", it)), ["trust", "lease", "confirm"]),
    "mix": (partial(with_workload, dl.Raft, "mix"), "ABCDF"),
    "mix of Spanner": (partial(with_workload, dl.Spanner, "mix"), ["bank", "A", "D"]),
    "mix of Transactions": (partial(with_workload, dl.Transactions, "mix"), ["bank", "A", "D"]),
    "weights": (lambda it: with_workload(dl.Raft, "mix", {it: 1}), ["write", "read_modify_write"]),
    "arrivals": (partial(with_workload, dl.Dynamo, "arrivals"), ["poisson", "fixed"]),
    "nemesis": (lambda it: list(dl.Raft(3).nemesis(it, until=5)), NAMED_HAZARDS),
    "tolerance": (lambda it: dl.Tolerance(hazards=[it]), ["all", *NAMED_HAZARDS]),
    "tolerance by node": (lambda it: dl.Tolerance(hazards={"n0": it}), ["all", *NAMED_HAZARDS]),
    "serves_despite": (lambda it: dl.Tolerance(serves_despite={it: 1}).serves_despite, NAMED_HAZARDS),
    "consistent": (lambda it: dl.Tolerance(consistent=it), ["linearizable", "read-your-writes"]),
    "within": (lambda it: with_faults(within=[it]), ["crash", "oneway_cut"]),
    "beyond": (lambda it: with_faults(beyond=[it]), ["crash"]),
    "model": (lambda it: dl.check("C: W(x,1) R(x,1)", it), ["linearizable", "read-your-writes"]),
    "spec": (lambda it: dl.check("C: W(x,1) R(x,1)", spec=it), ["kv", "cas-register"]),
    "hash": (lambda it: dl.hashing.HashRing(3, hash=it), HASHES),
    "paging policy": (lambda it: dl.memory.paging.simulate([1, 2, 3, 1, 4, 2], 2, it), PAGING_POLICIES),
    "job": (dl.Job, ["word_count", "inverted_index", "identity"]),
    "geometry": (dl.memory.Mmu, GEOMETRIES),
    "form": (lambda it: dl.memory.emat.explain(h=0.9, t=1, m=100, n=2, form=it), ["definition", "no_walk_on_fault"]),
    "pending": (lambda it: dl.Raft(3).run(1).pending(kind=it), ["timer", "message"]),
    "rows": (lambda it: dl.Raft(3).crash("n0").trace.rows(kind=it), ["crash", "send"]),
    "detector": (lambda it: dl.Phi(model=it), ["normal", "exponential"]),
}

CASES = OF_SYSTEMS | OTHERS | OF_CALLS


@pytest.mark.parametrize(
    "name", [name if name in OTHERS or name.startswith(("Raft-", "Rpc-", "Crdt-")) else slow(name) for name in CASES]
)
def test_each_word_of_an_option_means_the_same_in_another_spelling(name):
    assert_spellings_agree(*CASES[name])


def test_the_docstrings_yield_many_cases():
    assert sum(len(words) for _, words in OF_SYSTEMS.values()) > 300
    assert sum(len(words) for _, words in OF_CALLS.values()) > 100


def test_no_call_of_choice_discards_the_canonical_spelling():
    discarded = [
        f"{path.relative_to(PACKAGE)}:{node.lineno}"
        for path in PACKAGE.rglob("*.py")
        if re.search(r"(?m)^ *(\w+\.)?(choice|canonical)\(", source := path.read_text("utf-8"))
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)
        if ast.unparse(node.value.func).rpartition(".")[2] in ("choice", "canonical")
    ]
    assert not discarded


def test_an_exact_match_wins_and_an_ambiguous_or_joined_spelling_is_refused():
    words = ("a-b", "A_b")
    assert tuple(units.choice(word, "word", words) for word in words) == words
    for word in ("a b", "ab"):
        with pytest.raises(dl.ParameterError, match=f"got '{word}'"):
            units.choice(word, "word", words)


def test_the_names_of_hashes_are_those_of_the_native_module():
    with pytest.raises(dl.ParameterError) as refusal:
        dl.hashing.HashRing(3, hash="?")
    assert set(re.findall(r"[\w-]+", str(refusal.value))) - {"hash", "expected", "one", "of", "or", "got"} == {*HASHES}


@pytest.mark.parametrize(
    ("function", "name"),
    [
        (lambda it: dl.Raft(3).crash(it), "n0"),
        (lambda it: dl.Rpc(compute={it: "1ms"}), "ArithService.Multiply"),
        (lambda it: dl.Tcp(congestion="reno").run().congestion_window(it), "a"),
    ],
)
def test_names_stay_exact(function, name):
    function(name)
    with pytest.raises(dl.DistlabError):
        function(respelled(name))


@pytest.mark.parametrize("kind", [dl.Crdt, dl.Rpc])
def test_a_size_as_the_first_argument_is_pointed_to_nodes(kind):
    with pytest.raises(TypeError, match="is nodes=3"):
        kind(3)


def test_a_quorum_given_as_a_word_is_told_the_majority():
    with pytest.raises(TypeError, match="a majority of n=5 is r=3"):
        dl.Dynamo(5, n=5, r="QUORUM")
