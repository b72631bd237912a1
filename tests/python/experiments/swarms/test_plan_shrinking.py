"""Every plan that shrinking tries stays within the fault model of the original plan."""

import random

import pytest

import distlab as dl
from distlab.cluster.faults.injection import HAZARD_KINDS
from distlab.cluster.faults.plan import brief
from support.tiers import scaled


def candidates(plan, seed):
    """Return all plans that shrinking tries, for a predicate that needs some of the faults and is otherwise random."""
    rng, tried = random.Random(seed), []
    needed = min(len(plan.episodes), rng.randrange(1, 5))

    def fails(it):
        tried.append(it)
        return it == plan or (len(it.episodes) >= needed and rng.random() < 0.7)

    tried.append(plan.shrink(fails, weaken=True))
    return tried


def peaks(plan):
    """Return the maximum numbers of nodes that are down at once, and that are Byzantine at once."""
    crashed, paused, byzantine, peak = set(), set(), set(), (0, 0)
    for _, fault in plan:
        ((kind, fields),) = ({fault: {}} if isinstance(fault, str) else fault).items()
        node = fields.get("node")
        if kind in ("crash", "wipe", "resume"):
            paused.discard(node)
        if kind in ("crash", "wipe", "pause"):
            (paused if kind == "pause" else crashed).add(node)
        if kind == "recover":
            crashed.discard(node)
        if kind == "lie":
            (byzantine.discard if fields["how"] == "truth" else byzantine.add)(node)
        peak = max(peak[0], len(crashed | paused)), max(peak[1], len(byzantine))
    return peak


def kinds(plan):
    """Return the kinds of faults, with the variants of crashes kept apart."""
    found = set()
    for _, fault in plan:
        ((kind, fields),) = ({fault: {}} if isinstance(fault, str) else brief(fault)).items()
        found.add((kind, *sorted(fields.keys() - {"node"})) if kind == "crash" else (kind,))
    return found


@pytest.mark.parametrize("seed", range(scaled(10, 40)))
@pytest.mark.filterwarnings("ignore::distlab.NoEffectWarning")  # the plan is never run
def test_no_candidate_exceeds_a_random_plan(seed):
    rng = random.Random(seed)
    names = [rng.choice(["crash", "torn_crash", "wipe", "pause", "lie"]), *rng.sample(sorted(HAZARD_KINDS), 2)]
    hazards = [dl.Hazard(it, every=("50ms", "400ms"), lasts=("10ms", "300ms")) for it in names]
    plan = dl.Raft(5, seed=seed).nemesis(*hazards, start="1.05s", until="3s", most_down=rng.choice([1, 2]))
    down, byzantine = peaks(plan)
    for tried in candidates(plan, seed):
        assert peaks(tried)[0] <= down and peaks(tried)[1] <= byzantine
        assert kinds(tried) <= kinds(plan)
        assert all(plan[0][0] <= begin <= end <= plan[-1][0] for begin, end, _ in tried.episodes)


def test_a_partition_does_not_become_a_partial_one():
    plan = dl.Raft(5, seed=1).nemesis("partition", until="5s")
    least = plan.shrink(len, weaken=True)
    assert len(least) == 2 and least.nodes == plan.nodes


def test_a_wipe_becomes_a_crash_only_if_the_plan_has_one():
    wipe = dl.Plan().at(1).wipe("a").at(2).recover("a").plan
    crash = dl.Plan().at(3).crash("b").at(4).recover("b").plan
    for plan, kind in ((wipe, "wipe"), (wipe + crash, "crash")):
        assert kind in plan.shrink(lambda it: "a" in it.nodes, weaken=True)[0][1]


@pytest.mark.parametrize(
    "write",
    [
        lambda it: it.at(1).crash("a").at(2).wipe("a").at(3).recover("a"),
        lambda it: it.at(1).slow("a", factor=2).at(2).slow("a", factor=9).at(3).slow("a"),
        lambda it: it.at(1).lie("a", slight=True, rate=0.5).at(3).lie("a"),
        lambda it: it.at(1).lie("a", sender="b").at(3).lie("a"),
        lambda it: it.at(1).wander("a", most_ppm=9).at(3).wander("a", step_ppm=0),
        lambda it: it.at(1).cut("a", "b", oneway=True).at(3).restore_link("b", "a"),
    ],
)
def test_faults_written_by_hand_keep_their_repairs(write):
    plan = write(dl.Plan()).plan
    assert {end for _, end, _ in plan.episodes} == {3.0}
    for seed in range(5):
        assert all(end <= 3 for tried in candidates(plan, seed) for _, end, _ in tried.episodes)


def test_a_weakened_byzantine_fault_of_a_role_keeps_a_repair_that_matches():
    plan = dl.Raft(5, seed=1).nemesis(dl.Hazard("lie", role="leader"), until="5s")
    (_, fault), (_, repair) = plan.shrink(len, weaken=True)
    assert fault["lie"]["rate"] == repair["lie"]["rate"] < 0.3


def test_entries_that_were_appended_out_of_order_are_shrunk_by_their_times():
    plan = dl.Plan([(2, {"recover": {"node": "a"}}), (3, {"pause": {"node": "b"}})])
    plan.append((1.0, {"crash": {"node": "a"}}))
    assert plan.shrink(lambda it: plan[-1] in it) == [plan[-1], plan[0]]


class Remembers(dl.Node):
    def on_start(self, cx):
        self.started = cx.now


@pytest.mark.thorough
def test_a_shrunk_failure_of_a_swarm_keeps_most_down():
    def make(seed):
        cluster = dl.Cluster.of([Remembers(), Remembers(), Remembers()], seed=seed)
        cluster.tolerance = dl.Tolerance(hazards=("crash",), most_down=1)
        return cluster

    def few_late_restarts(cluster):
        return sum(cluster.node(name).started > 0.5 for name in cluster.nodes) < 2

    found = dl.swarm(make, runs=100, until="1s", check=few_late_restarts)
    assert len(found.failures) > 5
    assert {peaks(it.shrink().plan)[0] for it in found.failures[: scaled(6, None)]} == {1}
