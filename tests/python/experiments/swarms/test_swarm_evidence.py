"""A swarm, ``endure``, a scorecard or a test that has checked nothing is reported as vacuous."""

import itertools
import pickle
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

import distlab as dl
from distlab.cluster.faults.scenarios import Limit
from support.platforms import WINDOWS, needs_threads
from support.tiers import scaled

pytest_plugins = ["pytester"]


class Register(dl.Node):
    """A durable register on one node."""

    def on_call(self, cx, op, call):
        if call[0] == "write":
            cx.write(call[2])
        cx.reply(op, cx.disk if call[0] == "read" else None)


class Silent(dl.Node):
    def on_call(self, cx, op, call):
        pass


class Refuses(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, outcome="fail")


class Shrugs(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, outcome="info")


class Hangs(Register):
    def on_call(self, cx, op, call):
        if cx.now < 0.5:
            super().on_call(cx, op, call)


class Wedged(Register):
    """Stops responding after a restart."""

    def on_start(self, cx):
        self.restarted = cx.now > 0

    def on_call(self, cx, op, call):
        if not self.restarted:
            super().on_call(cx, op, call)


TOLERANCE = dl.Tolerance(hazards=("crash",), most_down=1, consistent="linearizable", heals="3s")
LOADS = {
    "open": {"rate": 50, "until": "2s"},
    "closed": {"think": "10ms", "until": "2s"},
    "endless": {"think": "10ms"},
    "over early": {"think": "1ms", "limit": 20},
}


def loaded(kind, load, seed):
    cluster = dl.Cluster.of([kind()], seed=seed)
    cluster.tolerance = replace(TOLERANCE, load={"rate": 50, "keys": 1} if load == "tolerance" else None)
    if load != "tolerance":
        cluster.load(dl.Workload(["n0"], keys=1, **LOADS[load]))
    return cluster


@pytest.mark.parametrize("load", [*LOADS, "tolerance"])
@pytest.mark.parametrize("kind", [Register, Silent, Refuses, Shrugs, Hangs, Wedged])
def test_a_node_must_serve_after_the_repair_under_every_kind_of_workload(kind, load):
    runs = scaled(1, 3)
    found = dl.swarm(lambda seed: loaded(kind, load, seed), runs=runs, until="2s")
    assert [it.broken for it in found.failures] == ([] if kind is Register else ["serves again"] * runs)
    assert found.vacuous is None


def test_one_hanging_node_among_others_is_noticed():
    cluster = dl.Cluster.of([Register(), Hangs()])
    cluster.tolerance = dl.Tolerance(hazards=("slow",))
    cluster.workload(think="10ms")
    with pytest.raises(dl.InvariantViolation, match="liveness after repair"):
        dl.endure(cluster, until="1s")
    assert cluster.history[-1].invoked > 1 and cluster.again().fingerprint == cluster.fingerprint


def test_probing_leaves_the_history_of_a_cluster_that_passes():
    assert len(dl.endure(loaded(Register, "over early", 1), until="2s").history) == 20


def test_a_node_may_refuse_requests_while_it_recovers():
    class Recovers(Register):
        def on_call(self, cx, op, call):
            return super().on_call(cx, op, call) if cx.now > 4.5 else cx.reply(op, outcome="fail")

    with pytest.raises(dl.NoVerdict, match="none of .* requests succeeded"):
        dl.endure(loaded(Recovers, "tolerance", 1), until="2s")


def test_an_endless_closed_loop_always_has_a_request_in_flight_and_passes():
    class Slow(dl.Node):
        def on_call(self, cx, op, call):
            cx.arm(op, "70ms")

        def on_timer(self, cx, op):
            cx.reply(op)

    cluster = dl.Cluster.of([Slow()])
    cluster.tolerance = dl.Tolerance(hazards=("crash",), most_down=1, heals="2s")
    load = cluster.workload()
    assert dl.endure(cluster, until="1s") and load.counts()["ok"] > 20


class WriteOnly(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, outcome="ok" if call[0] == "write" else "fail")


class Idle(dl.Node):
    leader = None

    def on_start(self, cx):
        pass


def make(kind, call=False, **tolerance):
    def make(seed):
        cluster = dl.Cluster.of([kind(), kind(), kind()], seed=seed)
        cluster.tolerance = dl.Tolerance(**tolerance)
        if call:
            cluster.call("n0", ("read", "x"))
        return cluster

    return make


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (make(Register), "no fault was injected.*no request was sent"),
        (make(Register, load={"rate": 50}), r"no fault was injected \(set cluster.tolerance"),
        (make(Register, hazards=("crash",), most_down=0, load={"rate": 50}), "no fault was injected.*most_down"),
        (make(Register, hazards=("crash",)), "no request was sent"),
        (make(Silent, call=True, hazards=("crash",), consistent="linearizable"), "requests succeeded"),
        (make(Idle, hazards=("crash",)), "no property was checked"),
        (make(Idle, hazards=("crash",), alike=("leader",)), "sent no message"),
        (make(WriteOnly, hazards=("crash",), consistent="linearizable", load={"rate": 50}), "kind 'read' succeeded"),
        (make(WriteOnly, hazards=("crash",), consistent="sequential", load={"rate": 50, "reads": 0}), "only writes"),
    ],
)
def test_runs_that_test_nothing_are_vacuous(make, reason):
    found = dl.swarm(make, runs=3, until="1s")
    with pytest.raises(dl.NoVerdict, match=reason):
        found.raise_if_bad()
    assert found.ok is None and not found
    assert found.vacuous in repr(found) and "no verdict" in found._repr_html_() and "0 failures" not in repr(found)
    with pytest.raises(dl.NoVerdict, match=reason):
        dl.endure(make(1), until="1s")


def test_runs_without_faults_may_be_asked_for():
    assert dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=2, until="1s", within=[]).evidence.faults == 0


@pytest.mark.thorough
def test_even_a_short_run_has_a_fault():
    found = dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=40, until="200ms", check=lambda _: False)
    assert all(it.plan or it.plan.schedule for it in found.failures) and len(found.failures) == 40


def test_a_checker_that_gives_up_is_neither_a_failure_nor_a_pass():
    def gives_up(cluster):
        verdict = cluster.history.check("linearizable")
        return replace(verdict, ok=None) if cluster.seed == 1 else verdict

    found = dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=3, until="1s", check=gives_up)
    assert (found.ok, found.failures, [it.seed for it in found.unknown]) == (None, [], [1])
    assert "1 unknown" in repr(found)
    with pytest.raises(dl.BudgetExceeded, match="seed 1"):
        found.raise_if_bad()


@pytest.mark.parametrize(
    ("tolerance", "words"),
    [
        ({"load": {"rat": 5}}, "rat"),
        ({"load": {"rate": -5}}, "rate"),
        ({"load": {"until": "1s"}}, "tolerance.load"),
        ({"hazards": "crash"}, "tolerance.hazards"),
        ({"hazards": ("crush",)}, "tolerance.hazards"),
        ({"alike": "value"}, "tolerance.alike"),
    ],
)
def test_an_invalid_setup_raises_instead_of_counting_as_a_failure(tolerance, words):
    with pytest.raises((dl.ParameterError, TypeError), match=words):
        dl.swarm(make(Register, **{"hazards": ("crash",), **tolerance}), runs=2, until="1s")


def test_a_scorecard_takes_python_nodes_and_does_not_credit_a_broken_original():
    def protocol(seed, mutant, correct=Register):
        return loaded({None: correct, "wedged": Wedged, "harmless": correct}[mutant], "tolerance", seed)

    card = dl.scorecard(protocol, mutants=["wedged", "harmless"], runs=3, until="1s")
    assert ([it.found for it in card.scores], card.vacuous) == (["serves again", None], None)
    with pytest.raises(dl.NoVerdict, match="fails without the mutant too"):
        dl.scorecard(protocol, mutants=["wedged"], runs=2, until="1s", correct=Silent).raise_if_bad()
    assert "no verdict: no mutant" in repr(dl.scorecard(dl.Raft, mutants=[]))
    with pytest.raises(dl.ParameterTypeError, match="mutants"):
        dl.scorecard(protocol)


def test_an_untested_fault_model_is_not_shown_as_holding():
    class Untested(dl.Raft):
        tolerance = dl.Tolerance()
        _traits = replace(dl.Raft._traits, breaking_point=Limit())

    found = dl.promises(Untested, runs=1, until="1s")
    with pytest.raises(dl.NoVerdict, match="Untested: no fault"):
        found.raise_if_bad()
    assert "no verdict" in repr(found) and "yes" not in repr(found)


@pytest.mark.thorough
def test_results_can_be_pickled_and_shrunk_afterwards():
    card = pickle.loads(pickle.dumps(dl.scorecard(dl.Raft, mutants=["minority_quorum"], until="3s")))
    assert card.missed == [] and card.scores[0].failure.shrink().broken == card.scores[0].found
    kept = pickle.loads(pickle.dumps(dl.promises(dl.MutualExclusion, runs=2)))
    assert kept.promises[0].failure.cluster().now > 0


def test_a_swarm_of_a_lambda_is_pickled_without_it():
    found = dl.swarm(lambda seed: loaded(Silent, "open", seed), runs=2, until="1s")
    again = pickle.loads(pickle.dumps(found))
    assert str(again.failures) == str(found.failures) and again.evidence == found.evidence
    with pytest.raises(dl.ParameterError, match="Failure.replay"):
        again.failures[0].shrink()
    with pytest.raises(dl.InvariantViolation, match="liveness after repair"):
        again.raise_if_bad()


INTERRUPTED = """
import distlab as dl
from distlab.cluster.faults.scenarios import Limit

def make(seed):
    if seed == 1:  # the first run, a simulated week long, has just been handed to its thread
        raise KeyboardInterrupt
    return dl.Raft(3, seed=seed)

found = dl.swarm(make, runs=4, until="168h", within=[])
assert (found.stopped, found.ok) == ("interrupted", None)
found.raise_if_bad()
"""


@pytest.mark.thorough
def test_ctrl_c_during_the_set_up_of_a_run_ends_the_swarm():
    ran = subprocess.run([sys.executable, "-c", INTERRUPTED], capture_output=True, timeout=60, check=False)
    assert ran.returncode == (0xC000013A if WINDOWS else -signal.SIGINT), ran.stderr  # as after Ctrl+C


@pytest.mark.parametrize(("checked", "ok"), [(range(3), True), ([1], True), ([], None)])
def test_a_vacuous_check_holds_unless_it_is_so_in_every_run(checked, ok):
    def check(cluster):
        return (cluster.history if cluster.seed in checked else cluster.history.select([])).check("linearizable")

    assert dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=3, until="1s", check=check).ok is ok


def test_a_check_without_a_verdict_is_no_failure():
    def check(cluster):
        raise dl.NoVerdict("too few requests")

    found = dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=2, until="1s", check=check)
    assert (found.ok, found.failures) == (None, [])
    with pytest.raises(dl.NoVerdict, match="seed 0, too few requests"):
        found.raise_if_bad()


def test_a_search_of_replicas_that_share_a_class_attribute_is_refused():
    class Shared(dl.Node):
        data = {}  # noqa: RUF012

        def on_call(self, cx, op, call):
            cx.reply(op, self.data.get(call[1]) if call[0] == "read" else self.data.update([call[1:]]))

    replicas = make(Shared, hazards=("crash",), load={"rate": 30})
    with pytest.warns(RuntimeWarning, match="shared attribute"):
        cluster = replicas(0)
    for search in (lambda: dl.swarm(replicas), lambda: dl.endure(cluster)):
        with pytest.raises(dl.ParameterError, match=r"Shared.on_call changes self.data.*global"):
            search()
    with pytest.raises(dl.NoVerdict, match="changes self.data"):
        dl.endure(cluster, [(1, {"crash": {"node": "n0"}})])


def test_a_loaded_cluster_has_no_verdict_until_it_watches_its_invariants_again():
    invariants = {"has_nodes": lambda view: bool(view.nodes)}
    saved = dl.Raft(3, check_invariants=invariants).save()
    with pytest.warns(RuntimeWarning, match="unsaved invariants"):
        first, second = dl.load(saved), dl.load(saved)
    with pytest.raises(dl.NoVerdict, match=r"has_nodes .*watch\(\)"):
        dl.endure(first, until="1s")
    dl.endure(second.watch(invariants), until="1s")


def voting_twice(seed):
    return dl.Raft(3, seed=seed, mutant="vote_twice")


def has_nodes(view):
    return bool(view.nodes)


def test_a_list_of_predicates_is_checked_along_with_all_invariants_unless_it_has_names():
    assert dl.swarm(voting_twice, 2, until="3s", invariants=[has_nodes]).failures[0].broken == "VoteOnce"
    alone = dl.swarm(voting_twice, 2, until="3s", invariants=[has_nodes, "has_nodes"])
    assert "VoteOnce" not in [failure.broken for failure in alone.failures]
    names = [
        [own.name for own in dl.explore(dl.Generals(), invariants=given).properties]
        for given in ([has_nodes], has_nodes)
    ]
    assert names[0] == names[1] and len(names[0]) > 1


@pytest.mark.parametrize("option", ["invariants", "eventually"])
def test_a_regression_test_without_the_property_of_its_plan_has_no_verdict(option, tmp_path):
    given = {option: {"impossible": lambda view: option == "invariants" and view.now < 0.5}}
    failure = dl.swarm(lambda seed: dl.Raft(3, seed=seed), 1, until="1s", **given).failures[0]
    for plan in failure.plan, dl.Plan.load(failure.shrink().plan.save(tmp_path / "plan.json")):
        with pytest.raises(dl.NoVerdict, match="for 'impossible'.*eventually="):
            dl.endure(dl.Raft(3, seed=0), plan)
    dl.endure(dl.Raft(3, seed=0), failure.plan, **{option: {"impossible": has_nodes}})


def test_a_check_may_not_read_a_partial_trace():
    def make(seed):
        return dl.Raft(3, seed=seed, trace="full", limits={"trace_rows": 50})

    with pytest.raises(dl.ParameterError, match="trace_rows"):
        dl.swarm(make, 1, until="1s", check=lambda raft: not dl.causality(raft.trace).events)


def test_one_node_with_hazards_of_links_is_not_told_to_raise_most_down():
    def make(seed):
        cluster = dl.Cluster.of([Register()], seed=seed)
        cluster.tolerance = dl.Tolerance(("lossy",), load={"rate": 30})
        return cluster

    assert "name a hazard that can strike" in dl.swarm(make, 2, until="1s").vacuous


@needs_threads
def test_a_lost_executor_keeps_the_failures_so_far():
    class Lost(ThreadPoolExecutor):
        tasks = itertools.count()

        def submit(self, *arguments, **options):
            if next(self.tasks) == 20:
                self.shutdown()
            return super().submit(*arguments, **options)

    found = dl.swarm(voting_twice, 10**5, until="3s", executor=Lost(1))
    assert found.ok is False and found.runs < 10**5


def is_false(cluster):
    return False


def test_the_replay_of_a_failed_check_reaches_it_although_the_run_has_no_verdict():
    failure = dl.swarm(make(Register, hazards=("crash",)), 1, until="1s", check=is_false).failures[0]
    with pytest.raises(AssertionError):
        exec(failure.replay, {"__name__": "replay"})
    with pytest.raises(dl.NoVerdict, match="no request"):
        exec(failure.replay.replace("assert is_false", "assert not is_false"), {"__name__": "replay"})


@pytest.mark.parametrize("result", [0, []])
def test_a_check_with_an_empty_result_is_refused(result):
    with pytest.raises(dl.ParameterTypeError, match="True, False or None"):
        dl.swarm(lambda seed: dl.Raft(3, seed=seed), 1, until="1s", check=lambda raft: result)
