"""A reader of the trace refuses or warns if rows that it needs are missing, and is silent otherwise."""

import ast
import pickle
from pathlib import Path

import pytest

import distlab as dl
from distlab.checkers._trace_gaps import SUMMARY_KINDS
from support.catalogue import IGNORE_WARNINGS, SYSTEMS, loaded, stormy
from support.readers import ask

FEW = {"trace_rows": 5}


def whole(name, level):
    return stormy(name, trace=level).run(until=2.5)


def off_for_a_while(name, level):
    return stormy(name, trace=level).run(until=0.02).set_trace("off").run(until=2).set_trace(level).run(until=2.5)


def raised(name, level):
    return stormy(name, trace="summary" if level == "full" else "off").run(until=1).set_trace(level).run(until=2.5)


GAPS = {
    "off": (lambda name, level: stormy(name, trace="off").run(until=2.5), "is 'off'"),
    "too low": (
        lambda name, level: whole(name, "summary" if level == "full" else "off"),
        "Create the cluster with trace=",
    ),
    "dropped": (lambda name, level: stormy(name, trace=level, limits=FEW).run(until=2.5), "trace_rows"),
    "interrupted": (off_for_a_while, "was 'off' for some time up to 2 s"),
    "raised": (raised, "for some time up to 1 s"),
    "raised and loaded": (lambda name, level: loaded(raised(name, level)), "for some time up to 1 s"),
    "raised and forked": (lambda name, level: raised(name, level).fork(), "for some time up to 1 s"),
}
LEVEL = {"off", "too low"}

# The system, the level that the reader needs, the reader, and the gaps that it refuses.
READERS = {
    "timeline": ("Raft", "summary", lambda it: it.timeline(), set()),
    "timeline of a part": ("web>Paxos", "summary", lambda it: it["db"].timeline(), set()),
    "entries": ("MutualExclusion", "summary", lambda it: it.entries(), LEVEL),
    "doubts": ("TwoPhaseCommit", "summary", lambda it: it.in_doubt_intervals(), LEVEL),
    "outages": ("Chain", "summary", lambda it: it.outages(), {*LEVEL, "dropped"}),
    "segments": ("Tcp", "full", lambda it: it.segments, {*LEVEL, "dropped"}),
    "stale reads": ("Gfs", "summary", lambda it: it.stale_reads(), set(GAPS)),
    "notes": ("Raft", "summary", lambda it: it.trace.rows("note"), set()),
    "sends": ("Swim", "full", lambda it: it.trace.rows("send"), set()),
    "sends of a pickle": ("Swim", "full", lambda it: pickle.loads(pickle.dumps(it.trace)).rows("send"), set()),
    "iteration": ("Raft", "summary", lambda it: list(it.trace), set()),
    "arrow": ("Raft", "summary", lambda it: bool(it.trace.__arrow_c_stream__()), set()),
    "jsonl": ("Raft", "summary", lambda it: it.trace.to_jsonl(), set()),
    "shiviz": ("Swim", "full", lambda it: it.trace.to_shiviz(), set()),
    "perfetto": ("Swim", "full", lambda it: it.trace.to_perfetto(), set()),
    "causality": ("Swim", "full", lambda it: dl.causality(it.trace), {*GAPS} - {"dropped"}),
    "Causality": ("Swim", "full", lambda it: dl.Causality(it.trace), {*GAPS} - {"dropped"}),
}


@IGNORE_WARNINGS
@pytest.mark.parametrize("gap", GAPS)
@pytest.mark.parametrize("reader", READERS)
def test_a_reader_says_once_which_rows_are_missing(reader, gap):
    (name, level, read, refused), (make, text) = READERS[reader], GAPS[gap]
    answer = ask(read, make(name, level))
    assert answer.kind == ("refused" if gap in refused else "value"), answer.value
    (message,) = [answer.value] if gap in refused else answer.warnings
    assert text in message


WITHOUT_GAPS = {
    "whole": whole,
    "set to the same level": lambda name, level: stormy(name, trace=level).run(until=1).set_trace(level).run(until=2.5),
    "off for no event": lambda name, level: whole(name, level).set_trace("off").set_trace(level),
    "repeated": lambda name, level: raised(name, level).again(trace=level),
    "cleared": lambda name, level: raised(name, level).set_trace(level, clear=True).run(until=3),
    "cleared and loaded": lambda name, level: loaded(raised(name, level).set_trace(level, clear=True)).run(until=3),
}


@IGNORE_WARNINGS
@pytest.mark.parametrize("how", WITHOUT_GAPS)
@pytest.mark.parametrize("reader", [reader for reader in READERS if reader != "stale reads"])
def test_a_reader_is_silent_if_no_row_is_missing_or_the_user_has_cleared_them(reader, how):
    name, level, read, _ = READERS[reader]
    answer = ask(read, WITHOUT_GAPS[how](name, level))
    assert (answer.kind, answer.warnings) == ("value", set())


def test_the_summary_kinds_are_those_that_a_summary_records():
    raft = dl.Raft(3, seed=1).at(0.5).crash("n0").at(0.6).pause("n1", duration=0.1).at(0.7).isolate("n2").run(until=1)
    assert {row["kind"] for row in raft.trace} == set(SUMMARY_KINDS)


def test_a_lower_level_matters_only_to_the_rows_that_it_leaves_out():
    raft = dl.Raft(3, seed=1).set_trace("full").run_for(1).set_trace("summary")
    sends = raft.trace.rows("send")
    assert len(sends) == raft.metrics["sent"] and raft.trace.gap is None
    raft.run_for(1).set_trace("full")
    assert raft.timeline()["role"].tolist() == raft.again().timeline()["role"].tolist()
    assert "Some messages were not recorded" in raft.trace.gap
    assert "Some messages were not recorded" in dl.spacetime(raft).payload["notice"]


def test_the_label_of_a_message_needs_a_full_trace():
    trace = dl.Raft(3, seed=1).run_for(1).trace
    assert trace.rows(label="leader") and not trace.rows(label="unknown")
    with pytest.warns(dl.AssumptionWarning, match='trace="full"') as caught:
        assert trace.rows(label="append_entries") == []
    assert caught[0].filename == __file__


def test_set_trace_on_a_part_is_known_to_the_system_and_its_other_parts():
    system = SYSTEMS["web>Raft"](seed=1)
    system["web"].set_trace("off").run_for(1)
    system["web"].set_trace("summary")
    for read in (system["db"].timeline, loaded(system)["db"].timeline, system.trace.rows):
        with pytest.warns(dl.AssumptionWarning, match="was 'off'"):
            read()


@IGNORE_WARNINGS
@pytest.mark.parametrize("name", ["Rpc", "TwoPhaseCommit"])
def test_message_counts_are_whole_after_the_level_is_raised(name):
    assert raised(name, "full").message_counts() == whole(name, "full").message_counts()


def test_the_stack_of_a_call_needs_only_the_rows_from_its_invocation_on():
    rpc = dl.Rpc("counter", nodes=["ann"], latency="10ms", trace="summary")
    early = rpc.client("ann").call("Counter.Add", 1)
    late = rpc.run_for(1).set_trace("full").client("ann").call("Counter.Add", 1)
    assert rpc.run_for(1) and late.stack
    with pytest.warns(dl.AssumptionWarning, match="layers may be incomplete"):
        assert early.stack


def test_the_quality_of_a_detector_needs_the_crashes_that_were_cleared():
    beats = dl.Heartbeats(3, seed=1).run_for(5)
    assert repr(beats.fork().set_trace("summary", clear=True).quality()) == repr(beats.quality())
    beats.crash("n0").set_trace("summary", clear=True).set_trace("summary", clear=True).run_for(20)
    with pytest.warns(dl.AssumptionWarning, match="clear=True"):
        beats.quality()


class Flooder(dl.Node):
    def on_call(self, cx, op, message):
        cx.note(f"broadcast {message}")
        for node in "ab":
            cx.send(node, message)

    def on_message(self, cx, sender, message):
        cx.note(f"deliver {message}")


def test_a_broadcast_is_not_judged_by_half_of_its_notes():
    cluster = dl.Cluster.of({name: Flooder() for name in "ab"})
    cluster.call("a", "first")
    cluster.run_until(lambda: cluster.metrics["sent"])
    with pytest.raises(dl.ParameterError, match="was 'off'"):
        dl.check_broadcast(cluster.fork().set_trace("off").run_for(1).set_trace("summary"))
    with pytest.raises(dl.ParameterError, match="clear=True"):
        dl.check_broadcast(cluster.fork().set_trace("summary", clear=True).run_for(1))
    cluster.run_for(1).set_trace("summary", clear=True).call("a", "second")
    assert dl.check_broadcast(cluster.run_for(1)).ok


def test_a_byzantine_node_of_a_loaded_run_is_not_taken_for_a_correct_one():
    def run(trace):
        cluster = dl.Broadcast(4, reliability="byzantine", seed=1, trace=trace).lie("n0", slight=True)
        cluster.workload(rate=50, until=0.5)
        return loaded(cluster.run(until=2))

    assert run("summary").check().ok and run("off").check(byzantine=["n0"]).ok
    with pytest.raises(dl.ParameterError, match="byzantine="):
        run("off").check()


def test_a_swarm_is_refused_if_its_check_reads_a_partial_trace():
    def check(raft):
        assert "candidate" not in raft.timeline()["role"][:1]

    with pytest.raises(dl.ParameterError, match='trace="summary"'):
        dl.swarm(lambda seed: dl.Raft(3, seed=seed, trace="off"), runs=5, until=1, check=check)


@IGNORE_WARNINGS
def test_a_cut_of_a_trace_without_its_oldest_rows_has_no_verdict():
    cut = dl.causality(GAPS["dropped"][0]("Swim", "full").trace).cut({})
    assert cut.ok is None and "trace_rows" in repr(cut)


def test_an_invariant_may_not_read_a_partial_trace():
    whole_raft = dl.Raft(3, seed=1)
    whole_raft.watch({"few leaders": lambda view: len(whole_raft.trace.rows("note", "leader")) < 9}).run_for(0.3)
    raft = dl.Raft(3, seed=1, trace="off")
    with pytest.raises(dl.ParameterError, match="is 'off'"):
        raft.watch({"no leader": lambda view: not raft.trace.rows("note", "leader")}).run_for(0.3)


def failure(**options):
    found = dl.swarm(lambda seed: dl.Raft(3, seed=seed, mutant="vote_twice", **options), until=1, max_failures=1)
    return found.failures[0]


@pytest.mark.parametrize("name", ["Heartbeats", "web>Chain"])
def test_the_cluster_of_a_failure_has_its_trace_from_the_start(name):
    def never(cluster):
        raise AssertionError

    found = dl.swarm(lambda seed: SYSTEMS[name](seed=seed), until=0.5, check=never, max_failures=1)
    cluster = found.failures[0].cluster(trace="full")
    assert cluster.trace.rows("start")[0]["time"] == 0 and len(cluster.trace.rows("send")) == cluster.metrics["sent"]
    assert SYSTEMS[name]().trace.level == "summary"


def test_the_replay_of_a_counterexample_knows_which_earlier_rows_it_lacks():
    def replayed(raft):
        always = {"all are up": lambda view: all(map(view.up, view.nodes))}
        return raft.run_for(1).explore(3, faults=dl.Budget(crashes=1), always=always).violation.replay()

    assert replayed(dl.Raft(3, seed=1, trace="full")).trace.rows("send")
    with pytest.warns(dl.AssumptionWarning, match="was 'summary' for some time up to 1 s"):
        replayed(dl.Raft(3, seed=1)).trace.rows("send")


def test_a_story_says_that_rows_were_dropped():
    assert "trace_rows" in str(failure(limits=FEW).story())
    assert "trace_rows" not in str(failure().story())


def test_views_that_run_a_cluster_say_that_rows_were_dropped():
    with pytest.warns(dl.AssumptionWarning, match="trace_rows"):
        dl.player(dl.Raft(3, seed=1, limits={"trace_rows": 2}), until=0.5)
    with pytest.warns(dl.AssumptionWarning, match="trace_rows"):
        dl.widgets.watched(dl.Raft(3, seed=1, trace="full", limits=FEW), 0.5)


# -- no other way to the trace --------------------------------------------------------------------------------

PACKAGE = Path(dl.__file__).parent

DIRECT_READERS = {
    "cluster/observed.py": "the mechanism",
    "cluster/interface.py": "the mechanism",
    "_compat/migrations/clusters.py": "adds the starts that it finds to those of the timeline",
    "systems/joined/world.py": "selects the rows of a part for the mechanism",
    "cluster/base.py": "attaches the trace to a violation, and counts the rows of each step of a replay",
    "errors/runs.py": "a violation holds a trace",
    "checkers/causality.py": "holds the trace that it has checked",
    "widgets/_spacetime.py": "the view shows Trace.gap and Trace.dropped",
    "cluster/snapshot.py": "refuses unless it finds the row of each node",
    "cluster/faults/fault_effects.py": "looks for a reason to warn, and is documented to need the trace",
    "widgets/_excerpt.py": "holds rows that the player has recorded, and checks for dropped ones",
    "widgets/_stills/scene.py": "reads that excerpt, and says so in the caption",
    "exploring/counterexample.py": "keeps the rows of a replay, and checks them when it draws",
    "extras/hosts/differences.py": "compares two traces only if both are complete",
    "cluster/run_view.py": "serves the player and stories, which record a run themselves and check for dropped rows",
    "measure/run_caveats.py": "looks for a reason to warn",
    "cli/demo.py": "passes the trace of its own run to plots",
    "course/assignments/handouts/": "programs of users, which have the public methods of Trace",
    "plot/": "a plot writes Trace._lacks on its axes",
}
"""The files and folders that use an attribute ``trace`` of a cluster or a world, each with its reason."""

REQUEST_TRACES = {"workload", "demands", "instance"}
"""The names of objects whose ``trace`` is a ``RequestTrace``. In the class ``Workload``, so is ``self.trace``."""


def direct_reads(source):
    """Return the lines that use an attribute ``trace``, other than that of a workload or of numpy."""
    tree = ast.parse(source)
    classes = [node for node in tree.body if isinstance(node, ast.ClassDef) and node.name == "Workload"]
    of_workload, lines = {node for each in classes for node in ast.walk(each)}, []
    for node in set(ast.walk(tree)) - of_workload:
        match node:
            case ast.Attribute(ast.Name(name) | ast.Call(ast.Attribute(attr=name)), "trace") if name in {
                *REQUEST_TRACES,
                "np",
            }:
                pass
            case ast.Attribute(attr="trace") | ast.Call(ast.Name("getattr"), [_, ast.Constant("trace"), *_]):
                lines.append(node.lineno)
    return lines


@pytest.mark.thorough
def test_every_module_reads_the_trace_through_recorded():
    sources = {path.relative_to(PACKAGE).as_posix(): path.read_text(encoding="utf-8") for path in PACKAGE.rglob("*.py")}
    found = {name: lines for name, text in sources.items() if "trace" in text and (lines := direct_reads(text))}
    others = {name: lines for name, lines in found.items() if not name.startswith(tuple(DIRECT_READERS))}
    assert others == {}, "call cluster._recorded(what, level), which reports the rows that are missing"
    assert [it for it in DIRECT_READERS if not any(name.startswith(it) for name in found)] == []


@pytest.mark.parametrize(
    "code", ["self.trace.columns", "cluster._world.trace()", "x = pool.trace", 'getattr(it, "trace")']
)
def test_a_direct_read_is_found(code):
    assert direct_reads(f"workload.trace\nself._recorded('x')\n{code}") == [3]
