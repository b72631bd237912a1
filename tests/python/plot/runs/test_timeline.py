"""The timeline of a run shows the true sides of partitions, roles, and durations of faults."""

import enum
import itertools
import random

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from distlab.cluster.faults.injection import HAZARD_KINDS
from distlab.plot.runs._lanes import _role_colours
from distlab.plot.runs._run import Run
from support.paths import ROOT
from support.tiers import scaled


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


def echoes(count, **options):
    return dl.Cluster.of([{"echo": {}}] * count, **options)


def rows(ax):
    return [it.get_text() for it in ax.get_yticklabels()]


def legend(ax):
    return [it.get_text() for it in ax.get_legend().get_texts()]


def faults(cluster):
    return dl.plot.fault_intervals(cluster, cluster.now, detailed=True)


def states(source, node):
    return [(it.start, it.state) for it in Run.of(getattr(source, "trace", source)).spans[node]]


@pytest.mark.parametrize("system", [dl.Raft, dl.Dynamo, dl.TwoPhaseCommit, dl.Gfs, dl.Swim])
def test_a_node_that_crashed_has_a_row(system):
    cluster = system(seed=1)
    victim = cluster.nodes[1]
    ax = cluster.at("1s").crash(victim).at("2s").recover(victim).run(until="3s").plot()
    assert victim in rows(ax)
    assert "down" in legend(ax)


def random_link_fault(cluster, rng):
    names = rng.sample(cluster.nodes, rng.randint(2, len(cluster.nodes)))
    count, oneway = rng.randint(2, min(3, len(names))), rng.random() < 0.5
    rng.choice(
        [
            lambda: cluster.partition(*(names[at::count] for at in range(count))),
            lambda: cluster.partition(names[:1], names[1:]),
            lambda: cluster.cut(*names[:2], oneway=oneway),
            lambda: cluster.restore_link(*names[:2], oneway=oneway),
            lambda: cluster.isolate(names[0]),
            cluster.heal,
        ]
    )()


def test_sides_isolated_nodes_and_arrows_are_exactly_the_links_that_are_cut():
    for seed in range(scaled(60, 3_000)):
        rng = random.Random(seed)
        cluster, expected = echoes(rng.randint(2, 8)), []
        for _ in range(8):
            for _ in range(rng.randint(1, 2)):
                random_link_fault(cluster, rng)
            expected.append((cluster.now, {(a, b) for a, b in cluster.cuts if a != b}))
            cluster.run_for(1)
        splits = Run.of(cluster.trace).splits
        for time, cuts in expected:
            shown = set()
            for it in (it for it in splits if it.start <= time < it.end):
                shown |= {link for a, b in itertools.permutations(it.sides, 2) for link in itertools.product(a, b)}
                shown |= {link for link in itertools.permutations(cluster.nodes, 2) if set(link) & set(it.isolated)}
                shown |= {(a, b) for a, b, _ in it.cuts} | {(b, a) for a, b, oneway in it.cuts if not oneway}
            assert shown == cuts, (seed, time)


def test_overlapping_and_successive_partitions_have_their_own_sides():
    cluster = echoes(5)
    cluster.at(1).partition(["n0", "n1"], ["n2", "n3", "n4"]).at(2).partition(["n0", "n2"], ["n1", "n3", "n4"])
    cluster.at(3).heal().partition(["n4"], ["n1"]).at(4).heal().cut("n3", "n0", oneway=True).at(5).isolate("n2")
    assert faults(cluster.run(until=6)) == [
        (1, 2, "partition n0 n1 | n2 n3 n4"),
        (2, 3, "partition n0 | n1 | n2 | n3 n4"),
        (3, 4, "partition n1 | n4"),
        (4, 5, "cut n3 → n0"),
        (5, 6, "n2 isolated, cut n3 → n0"),
    ]
    ax = cluster.plot(window=(4, 5))
    assert legend(ax)[:1] == ["up"] and "side A" not in legend(ax)
    assert [(it.get_marker(), list(it.get_ydata())) for it in ax.lines] == [("^", [0])]


def test_every_fault_lasts_until_its_repair():
    cluster = echoes(3, service="1ms")
    cluster.at(1).slow("n0", factor=10).disk_full("n1").freeze("n2").at(2).slow("n0", factor=2).disk_full("n1", False)
    cluster.at(3).slow("n0").thaw("n2").degrade_link(loss=0.25).omit("n0", send=1).omit("n1", send=1).pause("n2")
    cluster.at(4).degrade_link().resume("n2").skew("n1", offset="-2s").degrade_link("n0", delay="1ms").wipe("n2")
    assert faults(cluster.run(until=5)) == [
        (1, 2, "n0 slow \N{MULTIPLICATION SIGN}10"),
        (1, 2, "n1 disk full"),
        (1, 3, "n2 clock frozen"),
        (2, 3, "n0 slow \N{MULTIPLICATION SIGN}2"),
        (3, 4, "25 % loss"),
        (3, 4, "n2 paused"),
        (3, 5, "n0, n1 drop messages"),
        (4, 4, "n1 clock -2 s"),
        (4, 4, "n2 wiped"),
        (4, 5, "n0 → all: delay"),
        (4, 5, "n2 crashed"),
    ]
    families = ["slow", "clock fault", "disk fault", "drops messages", "degraded links"]
    assert legend(cluster.plot()) == ["up", "paused", "down", *families]


@pytest.mark.filterwarnings("ignore::distlab.NoEffectWarning")  # only the drawing matters
def test_every_kind_of_random_fault_is_drawn():
    raft = dl.Raft(5, seed=1)
    raft.nemesis(*HAZARD_KINDS, until="4s")
    run = Run.of(raft.run(until="4.1s").trace)
    assert len({it.family for it in run.episodes}) == 6
    assert max(it.end for it in [*run.episodes, *run.splits]) <= 4
    assert "have no label" in raft.plot().texts[-1].get_text()


class Phase(enum.Enum):
    RESTING = 1
    WORKING = 2


class Ticker(dl.Node):
    works = False

    def on_start(self, cx):
        cx.arm("tick", "1s")

    def on_timer(self, cx, name):
        self.works = True


class ByStatus(Ticker):
    def status(self):
        return {"role": "working" if self.works else "resting"}


class ByAttribute(Ticker):
    def on_start(self, cx):
        super().on_start(cx)
        self.role = Phase.RESTING

    def on_timer(self, cx, name):
        self.role = Phase.WORKING


class ByPortrait(Ticker):
    def node_summary(self):
        return dl.NodeSummary(role="working" if self.works else "resting")


class ByNote(Ticker):
    roles = ("resting", "working")

    def on_start(self, cx):
        super().on_start(cx)
        cx.note("resting")

    def on_timer(self, cx, name):
        cx.note("working")


@pytest.mark.parametrize("node", [ByStatus, ByAttribute, ByPortrait, ByNote])
def test_python_nodes_show_their_own_roles(node):
    cluster = dl.Cluster.of([node(), node()]).at(2).crash("n0").at(3).recover("n0").run(until=5)
    expected = [(0, "resting"), (1, "working"), (2, "down"), (3, "resting"), (4, "working")]
    assert states(cluster, "n0") == states(dl.load(cluster.save(), nodes=[node]), "n0") == expected


class WithoutRole(Ticker):
    calls = 0

    def status(self):
        WithoutRole.calls += 1
        return {"works": self.works}


class BrokenStatus(Ticker):
    def status(self):
        return {"role": self.missing}


def test_recording_roles_neither_costs_nodes_without_one_nor_stops_a_run():
    cluster = dl.Cluster.of([WithoutRole(), BrokenStatus()])
    before = WithoutRole.calls
    assert states(cluster.run_for(2), "n1") == [(0, "up")]
    assert WithoutRole.calls == before


def test_messages_do_not_evict_faults():
    raft = dl.Raft(3, seed=1, trace="full", limits={"trace_rows": 100}).at(1).crash("n0").at(2).recover("n0").run(5)
    with pytest.warns(dl.AssumptionWarning, match="trace_rows"):
        assert raft.trace.rows("crash") == []
    assert faults(raft) == [(1, 2, "n0 crashed")]


def test_a_period_without_a_trace_is_marked_and_the_state_after_it_is_known():
    cluster = echoes(3).run_for(1).set_trace("off").crash("n0").partition(["n1"], ["n0", "n2"]).run_for(1)
    cluster.set_trace("summary").run_for(1)
    assert Run.of(cluster.trace).gaps == [(1, 2)]
    assert faults(cluster) == [(2, 3, "n0 crashed"), (2, 3, "partition n0 n2 | n1")]
    assert "not recorded" in legend(cluster.plot())
    cluster.set_trace("summary", clear=True).run_for(1)
    assert (Run.of(cluster.trace).gaps, states(cluster, "n0")) == ([(0, 3)], [(3, "down")])


def test_rows_alone_give_roles_and_downtime_as_in_files_of_earlier_versions():
    raft = (
        dl.Raft(3, seed=1).at(1).crash("leader").at(2).recover("leader").partition(["n0"], ["n1"]).at(3).heal().run(4)
    )
    assert [states(raft.trace.columns, it) for it in raft.nodes] == [states(raft, it) for it in raft.nodes]
    assert "partition (nodes not recorded)" in [it.get_text() for it in dl.plot.timeline(raft.trace.columns).texts]


def test_a_client_has_a_row_only_if_a_fault_hits_it():
    raft = dl.Raft(3, seed=1)
    raft.workload(clients=2, rate=5, until=1)
    assert rows(raft.run_for(1).plot()) == raft.nodes
    assert rows(dl.plot.timeline(raft.crash(raft.clients[1]).run_for(1).trace)) == [*raft.nodes, raft.clients[1]]


def test_with_200_nodes_no_names_overlap_and_faulty_nodes_are_named():
    cluster = echoes(200, service="1ms").at(1).crash("n17").slow("n133", factor=3).run(until=2)
    ax = cluster.partition(cluster.nodes[:70], cluster.nodes[70:]).run_for(1).plot()
    ax.figure.draw_without_rendering()
    extents = [it.get_window_extent() for it in ax.get_yticklabels()]
    assert not any(a.overlaps(b) for a, b in itertools.pairwise(extents))
    assert {"n17", "n133"} < set(rows(ax))
    assert ax.figure.get_figheight() <= 9
    assert rows(cluster.plot(nodes=["n133", "n2"])) == ["n133", "n2"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"window": ("5s", "6s")}, "begins before the end of the run, 2 s"),
        ({"window": (1, 1)}, "from < until"),
        ({"window": (0, 1, 2)}, "from < until"),
        ({"window": (0, 1), "until": 1}, "until: .* is not allowed"),
        ({"until": float("nan")}, "until"),
        ({"nodes": []}, "at least one node"),
        ({"nodes": "n0"}, "nodes"),
        ({"nodes": ["n9"]}, "n9"),
    ],
)
def test_bad_options_are_refused(options, message):
    with pytest.raises(dl.DistlabError, match=message):
        echoes(3).run_for(2).plot(**options)


@pytest.mark.slow
def test_a_file_of_an_earlier_version_has_a_timeline_that_continues():
    chain = dl.load(next((ROOT / "tests" / "released").glob("*/files/saves/chain.distlab")))
    saved_at = chain.now
    assert {"head", "tail", "down"} < set(legend(chain.plot()))
    assert (0.3, "down") in states(chain.crash("n1").run_for("100ms"), "n1")
    assert states(chain, "n1")[-1] == (saved_at, "down")


def test_a_short_time_without_a_role_leaves_the_colours_of_roles_unchanged():
    time = {"leader": 4.0, "follower": 8.0}
    colours = _role_colours(time | {"up": 0.1})
    assert colours.pop("up") not in colours.values()
    assert colours == _role_colours(time)
