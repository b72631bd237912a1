"""Runs that are drawn on one axes get a colour and a name each, and share their annotations and caveats."""

import copy
import inspect
import pickle
from collections import Counter
from dataclasses import replace
from functools import cache

import matplotlib.pyplot as plt
import numpy as np
import pytest
from matplotlib.colors import to_hex

import distlab as dl
from distlab.measure import run_caveats
from distlab.measure.caveats import Caveat
from distlab.plot.common._records import split_at
from distlab.plot.common._style import PALETTE
from support import legible

NAMES = ["first", "second", "third"]
COLOURS = [colour.lower() for colour in PALETTE[:3]]
SECONDS = (2, 3, 1.5)
"""The length of each run. The widest is neither the first nor the last."""


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


def disturbed(cluster, number, node, **options):
    """Return the load of a run with a fault that all have, and one of its own. The second has the highest rate."""
    load = cluster.workload(rate=(40, 150, 20)[number], **options)
    cluster.at(0.513).pause(node, duration=0.1).at(1 + number / 7).crash(node, duration=0.2).run(until=SECONDS[number])
    return load


@cache
def raft(number):
    return disturbed(dl.Raft(3, seed=number), number, "n1")


@cache
def pool(number):
    return disturbed(dl.LoadBalancer(3, seed=number, timeout="50ms"), number, "s0")._cluster


@cache
def site(number):
    parts = {"web": dl.LoadBalancer(2, work="1ms", cache=5, hit_work=0, backend="db"), "db": dl.LoadBalancer(3)}
    disturbed(system := dl.System(parts, seed=number), number, "web.s0")
    return system


@cache
def bank(number):
    return disturbed(dl.Bank(3, seed=number), number, "n1")._cluster


def window(number):
    size = 20_000 * (1, 3, 2)[number]
    return dl.Tcp([("connect",), ("send", size)], [("listen",), ("recv", size)], congestion="reno").run()


def speed(number):
    return dl.dsm.speed_up("sum", nodes=[1, (2, 4, 3)[number]], sizes={"count": 1_000, "thousand": "1s"})


def panel(source, **fixed):
    return lambda number, ax, **options: source(number).plot(ax, **fixed, **options)


def of(function, source, **fixed):
    return lambda number, ax, **options: function(source(number), ax, **fixed, **options)


LOOPS = {
    "latency_cdf": panel(lambda number: raft(number).latency),
    "latency_cdf, by kind": of(dl.plot.latency_cdf, raft, by="kind", scale="logit"),
    "latency_steps": of(dl.plot.latency_steps, raft),
    "latency_series": panel(raft),
    "latency_series, quantiles": panel(raft, draw="quantiles", bins=10),
    "latency_series, of a history": panel(lambda number: raft(number).history),
    "throughput": of(dl.plot.throughput, raft),
    "load_balancer": panel(pool),
    "load_balancer, outcomes": panel(pool, show="outcomes"),
    "node_load": of(dl.plot.node_load, pool, nodes=["s1"], quantity="queue_length"),
    **{
        f"system, {show}": panel(site, parts="web", show=show)
        for show in ("requests", "latency", "queue", "utilization", "servers", "hit_rate")
    },
    "bank": panel(bank),
    "capacity": panel(cache(lambda number: dl.LoadBalancer((2, 4, 1)[number], policy="round-robin").capacity())),
    "prediction": panel(lambda number: dl.queueing.mmc(50, "10ms", servers=(2, 4, 1)[number]), quantity="throughput"),
    "congestion_window": of(dl.plot.congestion_window, window),
    "speed_up": panel(cache(speed)),
    "staleness": panel(lambda number: dl.Quorum(3 + number, r=1, w=1).simulate(dl.Exponential("5ms"), trials=200)),
    "volume_throughput": panel(cache(lambda number: dl.chain_throughput(until=2 * SECONDS[number], every="1s"))),
    "clock_error": panel(lambda number: dl.clock_errors(dl.Berkeley(3, seed=number), 10 * SECONDS[number], every=1)),
}
"""For each plot whose curves can share axes, a function that draws the run with a given number."""

FILL_THEIR_AXES = {
    *("axes", "bars", "heatmap", "sweep", "fault_intervals", "role_changes", "timeline", "plan", "failure", "logs"),
    *("sequence", "spacetime", "cluster_ring", "segments", "call_stack", "suspicions", "chunk_layout", "job_tasks"),
    *("history_intervals", "verdict", "transaction_cycle", "ladder", "state_graph", "behavior", "timetable"),
    *("goroutines", "tasks", "interleaving", "transfers", "latency_breakdown", "job_rates", "truetime"),
}
COMPARE_IN_ONE_CALL = {"policies", "election_figure"}
SHOW_NO_RUN = {
    *("emat_breakdown", "emat_curve", "emat_surface", "miss_ratio_curves", "reference_pattern", "tlb_reach", "phi"),
    *("mmu_comparison", "page_walk", "memory_layout", "page_faults", "popularity", "exploration", "comparison"),
    *("dynamo_efficiency", "merkle_descent", "ring", "ring_change", "vnode_balance", "key_load", "key_movement"),
}

QUICK = ("latency_cdf", "latency_series", "throughput")
EVERY = [name if name in QUICK else pytest.param(name, marks=pytest.mark.thorough) for name in LOOPS]


def drawn(draw, *, labels=None, **figure):
    ax = plt.subplots(**figure)[1]
    for number in range(3):
        assert draw(number, ax, **({"label": labels[number]} if labels else {})) is ax
    return ax


def colour_of(artist):
    return to_hex(artist.get_color() if hasattr(artist, "get_color") else artist.get_edgecolor())


def entries(legend):
    return [(text.get_text(), colour_of(one)) for text, one in zip(legend.texts, legend.legend_handles, strict=True)]


def points(artist):
    return artist.get_xydata() if hasattr(artist, "get_xydata") else artist.get_path().vertices


def texts(ax, gid=None):
    return [" ".join(text.get_text().split()) for text in ax.texts if text.get_text() and gid in (None, text.get_gid())]


def test_every_plot_is_tried_or_has_a_reason_not_to_be():
    functions = {name for name in dl.plot.__all__ if inspect.isfunction(getattr(dl.plot, name))}
    assert functions - FILL_THEIR_AXES - COMPARE_IN_ONE_CALL - SHOW_NO_RUN <= LOOPS.keys()


@pytest.mark.parametrize("labels", [NAMES, None])
@pytest.mark.parametrize("name", EVERY)
def test_runs_in_a_loop_share_their_axes(name, labels):
    ax = drawn(LOOPS[name], labels=labels)
    assert not [fault for fault in legible.faults(ax.figure) if fault[0] == "overlap"]
    if labels:  # matplotlib places the user's own legend, and may put it on a text
        for legend in (ax.get_legend(), ax.legend()):
            found = entries(legend)
            for label, colour in zip(NAMES, COLOURS, strict=True):
                assert next(own for text, own in found if text.startswith(label)) == colour
    assert max(Counter(text for text in texts(ax) if text).values(), default=1) == 1
    assert len(texts(ax, "caption")) <= 1
    assert entries(ax.legend(NAMES)) == list(zip(NAMES, COLOURS, strict=True))
    curves = [one for one in (*ax.lines, *ax.patches) if one.get_label() != "_nolegend_" and colour_of(one) in COLOURS]
    for curve in curves[:3]:
        shown = points(curve)[np.isfinite(points(curve)).all(axis=1)]
        shown = shown[(shown[:, 1] > 0.01) & (shown[:, 1] < 0.99)] if ax.get_yscale() == "logit" else shown
        assert ax.bbox.padded(1).count_contains(ax.transData.transform(shown)) == len(shown) > 0


def test_a_loop_over_latencies_has_a_legend_of_its_labels():
    _, ax = plt.subplots()
    for nodes in 3, 5, 7:
        cluster = dl.Raft(nodes, seed=1, network=dl.Network(latency=("1ms", "10ms")))
        load = cluster.workload(rate=200, until="1s")
        cluster.run(until="2s")
        load.latency.plot(ax, label=f"{nodes} nodes")
    assert len({colour_of(line) for line in ax.lines if len(line.get_xdata()) > 20}) == 3
    assert ax.get_legend_handles_labels()[1] == ["3 nodes", "5 nodes", "7 nodes"]


@pytest.mark.parametrize("plot", [dl.plot.latency_cdf, dl.plot.latency_series, dl.plot.throughput])
def test_names_also_replace_the_keys_of_a_mapping(plot):
    ax = plot({f"run {number}": raft(number) for number in range(3)})
    assert entries(ax.legend(NAMES)) == list(zip(NAMES, COLOURS, strict=True))


def test_elections_in_a_loop_take_the_next_colour():
    ax = drawn(lambda number, ax: dl.plot.election_figure({str(number): [0.1, 0.2 + number]}, ax, seed=1))
    assert entries(ax.legend(NAMES)) == list(zip(NAMES, COLOURS, strict=True)) and len(texts(ax)) == 1


@pytest.mark.parametrize("labels", [NAMES, None])
def test_a_shared_fault_is_drawn_once_and_the_others_have_the_name_and_colour_of_their_run(labels):
    ax = drawn(LOOPS["throughput"], labels=labels)
    found = {text.get_text(): to_hex(text.get_color()) for text in ax.texts if "n1" in text.get_text()}
    names = labels or ["run 1", "run 2", "run 3"]
    assert found.pop("n1 paused") not in COLOURS
    assert list(found) == [f"{name}: n1 crashed" for name in names]
    assert len(set(found.values())) == 3 and found[f"{names[0]}: n1 crashed"] == COLOURS[0]


def test_a_shorter_run_does_not_end_like_an_outage():
    curve = drawn(LOOPS["throughput"]).patches[0]
    assert points(curve)[-1][1] == curve.get_data().values[-1] > 0


def test_a_fault_without_a_repair_is_shared_by_runs_of_different_lengths():
    _, ax = plt.subplots()
    for until in 2, 3:
        cluster = dl.Raft(3, seed=1)
        load = cluster.workload(rate=20)
        cluster.at(1).crash("n1").run(until=until)
        dl.plot.throughput(load, ax)
    assert [text for text in texts(ax) if "crashed" in text] == ["n1 crashed"]


@pytest.mark.parametrize(
    "name",
    [
        "throughput",
        *(pytest.param(name, marks=pytest.mark.thorough) for name in ("load_balancer, outcomes", "system, requests")),
    ],
)
def test_no_bin_spans_the_start_of_a_fault_and_a_rate_starts_at_zero(name):
    ax = LOOPS[name](0, None)
    assert {0.513, 1} <= set(ax.patches[0].get_data().edges) and ax.get_ylim()[0] == 0


@pytest.mark.parametrize("source", [lambda load: load, lambda load: load.history, lambda load: load.latency])
def test_the_bin_before_a_fault_has_none_of_its_latencies(source):
    cluster = dl.LoadBalancer(20, work="1ms")
    load = cluster.workload(rate=300, until=2)
    cluster.at(0.83).degrade_link(delay="50ms").run(until=3)
    ax = dl.plot.latency_series(source(load), draw="quantiles", bins=2)
    (median,) = (line for line in ax.lines if line.get_label() == "median")
    assert median.get_xdata() == pytest.approx([0.415, 1.415], abs=0.01)


def test_edges_give_way_to_faults_without_leaving_slivers():
    edges = np.arange(5.0)
    assert split_at(edges, [1.1, 2.9, 2.95, 0, 7]).tolist() == [0, 1.1, 2, 2.9, 2.95, 4]
    assert split_at(edges, [0.2, 2, 3.9]).tolist() == [0, 0.2, 1, 2, 3, 3.9, 4]


def test_a_prediction_of_throughput_starts_at_zero():
    assert dl.queueing.mm1([80, 81], "10ms").plot(quantity="throughput").get_ylim()[0] == 0


def test_runs_take_turns_with_the_users_lines_and_follow_the_users_cycle():
    _, ax = plt.subplots()
    ax.plot([0.001, 0.01], [0, 1])
    raft(0).latency.plot(ax, label="run")
    assert entries(ax.get_legend()) == [("run", COLOURS[1])] and colour_of(ax.plot([], [])[0]) == "#2ca02c"
    with plt.rc_context({"axes.prop_cycle": plt.cycler(color=["#aa0000", "#00aa00", "#0000aa"])}):
        ax = drawn(LOOPS["latency_cdf"])
        assert [colour for _, colour in entries(ax.get_legend())] == ["#aa0000", "#00aa00", "#0000aa"]
        assert colour_of(raft(0).latency.plot().lines[0]) == COLOURS[0]


def test_the_users_limits_lines_and_names_stay():
    ax = raft(0).latency.plot()
    ax.lines[0].set_label("mine")
    ax.set_xlim(0.002, 0.003)
    limit = ax.axvline(0.0025, label="limit")
    raft(1).latency.plot(ax)
    assert ax.get_xlim() == (0.002, 0.003) and limit in ax.lines
    assert {"mine", "limit", "run 2"} == {text for text, _ in entries(ax.get_legend())}


def test_cleared_axes_start_again_and_a_copy_continues():
    ax = dl.plot.throughput(raft(0), label="a")
    dl.plot.throughput(raft(1), copy.deepcopy(ax.figure).axes[0])
    twin = pickle.loads(pickle.dumps(ax.figure)).axes[0]
    assert [text for text, _ in entries(dl.plot.throughput(raft(1), twin, label="b").get_legend())] == ["a", "b"]
    ax.clear()
    assert entries(dl.plot.throughput(raft(1), ax).get_legend())[0] == ("succeeded", COLOURS[0])


def test_a_panel_does_not_cut_off_another_that_shares_its_axes():
    _, panels = plt.subplots(3, sharex=True, sharey=True)
    for number, ax in enumerate(panels):
        dl.plot.throughput(raft(number), ax)
    assert ax.get_xlim()[1] > 2.9 and ax.get_ylim()[1] > panels[1].patches[0].get_data().values.max()


def test_a_label_with_markup_stays_text():
    ax = drawn(LOOPS["latency_cdf"], labels=["3", "_a", r"$\bad{$"])
    assert [text for text, _ in entries(ax.get_legend())] == ["3", "_a", r"$\bad{$"]
    ax.figure.draw_without_rendering()


@pytest.mark.parametrize(
    "call",
    [
        lambda: raft(0).plot(label=["a"]),
        lambda: dl.plot.throughput({"a": raft(0)}, label="b"),
        lambda: site(0).plot(show=["latency", "queue"], label="a"),
    ],
)
def test_a_bad_label_is_named(call):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=r"^label"):
        call()


def test_a_label_turns_a_heat_map_into_curves_and_names_the_rows_of_a_timeline():
    ax = drawn(panel(pool, show="queue_length"), labels=NAMES)
    assert entries(ax.get_legend()) == list(zip(NAMES, COLOURS, strict=True))
    assert raft(0)._cluster.plot(label="a").get_ylabel() == dl.Dynamo().run(until=1).plot(label="a").get_ylabel() == "a"


# -- caveats ------------------------------------------------------------------------------------------


@cache
def outage(seed):
    cluster = dl.Raft(3, seed=seed)
    load = cluster.workload(rate=50, start=1, until=4)
    cluster.at(3).crash("n0", "n1").run(until=5)
    return load


@cache
def healthy():
    cluster = dl.Raft(3, seed=1)
    load = cluster.workload(rate=50, start=1, until=4)
    cluster.run(until=5)
    return load


@cache
def closed_loop(clients):
    cluster = dl.Dynamo(seed=1)
    load = cluster.workload(clients=clients, until=0.1)
    cluster.run(until=0.1)
    return load


def arrows(ax):
    return [to_hex(text.arrow_patch.get_edgecolor()) for text in ax.texts if text.get_gid() == "caveat arrow"]


@pytest.mark.parametrize("plot", [dl.plot.latency_cdf, dl.plot.latency_steps, dl.plot.latency_series])
def test_a_caveat_points_at_its_curve_and_has_the_sentence_of_the_summary(plot):
    ax = plot(healthy(), label="calm")
    assert not texts(ax, "caveat tag") and not texts(ax, "caveats")
    plot(outage(1), ax, label="down")
    (caveat,) = outage(1).caveats
    assert str(caveat) in repr(outage(1).summary())
    assert (texts(ax, "caveat tag"), texts(ax, "caveats")) == (["lower bound"], [f"[down] {caveat}"])
    assert arrows(ax) == [COLOURS[1]] and legible.faults(ax.figure) == []


def give_every_run(caveat, monkeypatch):
    monkeypatch.setattr(run_caveats, "_count_timeouts", lambda _: 1)
    monkeypatch.setattr(run_caveats, "_timeouts_without_fault", lambda *_: [caveat])


@pytest.mark.parametrize("source", [lambda load: load, lambda load: load.history, lambda load: load._cluster])
def test_a_caveat_shows_only_where_its_figure_is_plotted_and_once_for_all_runs(source, monkeypatch):
    assert not texts(dl.plot.throughput(source(outage(1))), "caveats")
    caveat, ax = Caveat("odd fault", ("throughput",), "it is rare"), plt.subplots()[1]
    give_every_run(caveat, monkeypatch)
    for clients in 4, 8:
        dl.plot.throughput(source(closed_loop(clients)), ax, label=str(clients))
    assert texts(ax, "caveats") == [f"[4, 8] {caveat}"]
    assert texts(ax, "caveat tag") == ["odd fault"]
    assert arrows(ax) == COLOURS[:2] and legible.faults(ax.figure) == []


def test_a_log_has_the_caveat_of_its_summary():
    columns = {"time": np.arange(100) / 10, "latency_s": np.arange(1, 101) / 10}  # an overload
    log = dl.RequestTrace.from_columns(columns)
    assert texts(dl.plot.latency_cdf(log), "caveats") == [str(log.summary().caveats[0])]


def test_a_caveat_of_any_kind_is_drawn(monkeypatch):
    caveat = Caveat("odd fault", ("latency", "throughput"), "it costs $5 or $6; do without")
    give_every_run(caveat, monkeypatch)
    for ax in (raft(0).plot(), raft(0).history.plot(), dl.plot.throughput(raft(0))):
        assert str(caveat) in texts(ax, "caveats")[0] and "odd fault" in texts(ax, "caveat tag")[0]


@pytest.mark.thorough
@pytest.mark.parametrize("figure", [{}, {"layout": "constrained"}, {"figsize": (3.3, 3), "layout": "constrained"}])
def test_many_runs_with_a_caveat_leave_a_legible_picture(figure):
    ax = plt.subplots(**figure)[1]
    for seed in range(6):
        outage(seed).latency.plot(ax, label=str(seed))
    assert texts(ax, "caveats") == [f"[0] {outage(0).caveats[0]} Likewise 1, 2, 3, 4, 5."] and len(arrows(ax)) == 6
    assert legible.faults(ax.figure) == []


@pytest.mark.thorough
@pytest.mark.parametrize("options", [{}, {"show": "latency"}])
def test_a_pool_and_a_system_draw_the_caveats_of_their_workloads(options):
    for cluster in (dl.LoadBalancer(1, seed=1), dl.System({"web": dl.LoadBalancer(1)}, seed=1)):
        load = cluster.workload(rate=170)
        figure = cluster.run(until=10).plot(**options).figure
        shown = " ".join(" ".join(text.get_text().split()) for text in legible.drawn_texts(figure))
        assert load.caveats and all(shown.count(str(caveat)) == 1 for caveat in load.caveats)
        assert any(texts(ax, "caveat tag") for ax in figure.axes)


def test_a_window_before_a_workload_has_none_of_its_caveats():
    system = dl.System({"web": dl.LoadBalancer(1)}, seed=1)
    system.workload(rate=20, until=2)
    system.workload(rate=300, start=3)
    system.run(until=6)
    assert texts(system.plot(show="latency"), "caveats") and not texts(
        system.plot(show="latency", window=(0, 2)), "caveats"
    )


@pytest.mark.thorough
def test_a_capacity_draws_its_caveats_but_not_its_other_notes():
    found = replace(dl.Chain(2).capacity(), notes=("No steady state: it drifts.", "Another note."))
    assert texts(found.plot(), "caveats") == [found.notes[0]]
