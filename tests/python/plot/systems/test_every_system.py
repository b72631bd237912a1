"""The same calls work on every subclass of ``Cluster``, and on nodes written in Python.

Systems are discovered, so a new one is tested without a change here, provided that ``System(seed=1)`` creates it.
"""

import pickle
from functools import cache

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from distlab.plot.runs._run import DOWN, NO_ROLE, PAUSED, Run
from distlab.systems._discovery import import_all
from distlab.systems.joined.part import Part
from support.drawn_joins import small_system
from support.greeters import greeters
from support.jobs import with_job
from support.tiers import scaled


class Voter(dl.Node):
    """Changes its role on a timer, and responds to calls."""

    def on_start(self, cx):
        self.turn = 0
        cx.arm("turn", ("100ms", "400ms"))

    def on_timer(self, cx, name):
        self.turn += 1
        cx.arm("turn", ("100ms", "400ms"))
        cx.send(cx.nodes[0], "hello")

    def on_message(self, cx, sender, msg):
        pass

    def on_call(self, cx, op, call):
        cx.reply(op)

    def status(self):
        return {"role": ("idle", "voting")[self.turn % 2]}


def subclasses(base):
    children = [child for child in base.__subclasses__() if not issubclass(child, Part)]
    return [it for child in children for it in (child, *subclasses(child))]


import_all()
SYSTEMS = {it.__name__: it for it in subclasses(dl.Cluster) if it.__module__.startswith("distlab") and it._protocol}
SYSTEMS["Python nodes"] = lambda **options: dl.Cluster.of([Voter(), Voter(), Voter()], service="1ms", **options)
SYSTEMS["Hosts"] = greeters
SYSTEMS["System"] = small_system

ARGUMENTS = {"LoadBalancer": {"servers": 3, "work": "1ms"}}
"""The arguments without which a system cannot be created."""


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


def created(name, **options):
    return SYSTEMS[name](**{"seed": 1, **ARGUMENTS.get(name, {}), **options})


def with_requests(cluster, until):
    """Starts the workload of the system's fault model, if it has one."""
    if not cluster._protocol:
        cluster.workload(rate=20, until=until)
    elif cluster.tolerance.load is not None and type(cluster).workload is not dl.Cluster.workload:
        with_job(cluster).workload(**cluster.tolerance.load, until=until)
    return cluster


@cache
def faulty(name, **options):
    """Returns a cluster whose last node was down from 0.25 s to 0.5 s, and apart from the others from 0.75 s to 1 s."""
    cluster = with_requests(created(name, **options), until=0.2)
    *others, victim = cluster.nodes
    cluster.at(0.25).crash(victim).at(0.5).recover(victim).at(0.75).partition(others, [victim]).at(1.0).heal()
    return cluster.run(until=1.25)


def loaded(cluster):
    if isinstance(cluster, dl.Hosts):  # they cannot be saved
        return cluster.again(trace=cluster.trace.level)
    return dl.load(cluster.save(), nodes=[Voter])


def boxes(ax, label):
    """Returns the rectangles with this legend entry, as (node, start, end), one for each row that they cover."""
    names = {round(row): it.get_text() for row, it in zip(ax.get_yticks(), ax.get_yticklabels(), strict=True)}
    extents = [path.get_extents() for it in ax.collections if it.get_gid() == label for path in it.get_paths()]
    return {(name, it.x0, it.x1) for it in extents for row, name in names.items() if it.y0 < row < it.y1}


def has_content(ax):
    return bool(ax.lines or ax.collections or ax.patches or ax.images or ax.child_axes)


def test_every_public_system_is_discovered():
    public = {name for name in dl.__all__ if isinstance(it := getattr(dl, name), type) and issubclass(it, dl.Cluster)}
    public.remove("Processes")  # it cannot be forked, so its plots have tests of their own
    assert public - set(SYSTEMS) == {"Cluster", "AtomicCommit", "ClockCluster"}  # only base classes
    assert len(SYSTEMS) >= 25


def timeline(name):
    cluster = faulty(name)
    *others, victim = cluster.nodes
    ax = dl.plot.timeline(cluster)
    assert [it.get_text() for it in ax.get_yticklabels()] == cluster.nodes
    assert ax.get_xlim() == (0, 1.25)
    assert boxes(ax, "down") == {(victim, 0.25, 0.5)}
    sides = [boxes(ax, "side A"), boxes(ax, "side B")]
    assert sorted(sides, key=lambda it: (victim, 0.75, 1) in it) == [
        {(it, 0.75, 1) for it in others},
        {(victim, 0.75, 1)},
    ]


def copies(name):
    cluster = faulty(name)
    fork, opened, expected = cluster.fork(), loaded(cluster), Run.of(cluster.trace)
    assert type(fork) is type(opened) is type(cluster)
    for trace in (fork.trace, opened.trace, pickle.loads(pickle.dumps(cluster.trace))):
        assert Run.of(trace) == expected
    assert fork.run_for("100ms").fingerprint == opened.run_for("100ms").fingerprint
    assert Run.of(fork.trace) == Run.of(opened.trace)


def lists(name):
    cluster = faulty(name)
    faults = dl.plot.fault_intervals(cluster)
    assert faults == dl.plot.fault_intervals(cluster.trace)
    assert faults[-2:] == [(0.25, 0.5, f"{cluster.nodes[-1]} crashed"), (0.75, 1, "partition")]
    has_roles = any("role" in cluster.status(it) for it in cluster.nodes)
    assert bool(len(dl.plot.role_changes(cluster)["role"])) == has_roles


def plot(name):
    cluster = faulty(name)
    for source in (cluster, cluster.fork(), loaded(cluster)):
        ax = source.plot()
        assert has_content(ax)
        ax.figure.canvas.draw()
    assert boxes(dl.plot.timeline(cluster.trace), "down") == {(cluster.nodes[-1], 0.25, 0.5)}
    assert has_content(cluster.plot_ring())
    assert has_content(dl.plot.plan(cluster)) and has_content(dl.plot.plan(loaded(cluster)))


def spacetime(name):
    cluster = faulty(name, trace="full")
    for source in (cluster, cluster.trace):
        assert "crash" in [it.get_text() for it in dl.plot.spacetime(source).get_legend().get_texts()]


def operations(name):
    cluster = faulty(name)
    for draw in (dl.plot.latency_cdf, dl.plot.latency_series, dl.plot.throughput):
        if (cluster.history.columns["latency"] > 0).any():
            assert has_content(draw(cluster))
        elif not len(cluster.history):
            with pytest.warns(dl.VacuousWarning, match="request"):
                draw(cluster)


def views(name):
    cluster = faulty(name, trace="full")
    assert ("<svg" if name == "System" else "<table") in cluster._repr_html_()
    assert cluster.nodes[-1] in dl.spacetime(cluster).to_html()
    assert cluster.nodes[-1] in dl.player(created(name), until="50ms").to_html()


def nothing_to_draw(name):
    with pytest.warns(dl.VacuousWarning, match="has not run yet"):
        dl.plot.timeline(created(name))
    with pytest.warns(dl.VacuousWarning, match="trace is off"):
        dl.plot.timeline(created(name, trace="off").run_for("10ms"))
    with pytest.raises((dl.VacuousWarning, dl.ParameterError)):  # the tests turn warnings into errors
        created(name).plot()


SLOW = [pytest.param(it, marks=pytest.mark.slow) for it in (plot, spacetime, operations, views, nothing_to_draw)]


@pytest.mark.parametrize("name", SYSTEMS)
@pytest.mark.parametrize("call", [timeline, copies, lists, *SLOW])
def test_the_same_calls_work_on_every_system(call, name):
    call(name)


@pytest.mark.parametrize("name", SYSTEMS)
def test_the_timeline_has_the_role_that_each_node_reports(name):
    for seed in range(scaled(1, 5)):
        cluster = with_requests(created(name, seed=seed), until=scaled(0.2, 15))
        step = scaled(0.0301, 0.0501)
        cluster.nemesis("crash", "pause", "partition", until=scaled(2, 15))
        seen = []
        for _ in range(scaled(60, 400)):
            cluster.run_for(step)
            for node in cluster.nodes:
                role = cluster.status(node).get("role", NO_ROLE) if cluster.up(node) else DOWN
                role = PAUSED if role != DOWN and cluster._world.is_paused(node) else role
                seen.append((node, cluster.now, cluster._role_names.get(role, role)))
        spans = Run.of(cluster.trace).spans
        for node, time, role in seen:
            assert [it.state for it in spans[node] if it.start <= time < it.end] == [role], (seed, node, time)
