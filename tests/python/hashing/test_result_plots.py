"""The plots of load, movement and transfers show the keys and times of their results, for every placement."""

from itertools import pairwise

import matplotlib as mpl
import numpy as np
import pytest

mpl.use("Agg")

import matplotlib.pyplot as plt

import distlab as dl
from distlab import hashing

KEYS = [f"key{it}" for it in range(300)]

PLACEMENTS = [
    it
    for name in hashing.__all__
    if isinstance(it := getattr(hashing, name), type) and hashing.Placement in it.__mro__[1:]
]


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


def heights(ax):
    return {bars.get_label(): np.array([it.get_height() for it in bars]) for bars in ax.containers}


def names(axis):
    return [it.get_text() for it in axis.get_ticklabels()]


def test_the_load_of_a_ring_can_be_plotted():
    assert hashing.HashRing(10, vnodes=8).load(range(10_000)).plot().has_data()


@pytest.mark.parametrize("scheme", PLACEMENTS, ids=lambda it: it.__name__)
def test_every_placement_plots_its_load_and_movement(scheme):
    before, after = scheme(["a", "b", "c"]), scheme(["a", "b", "c", "d"])
    old, new = ([[it.lookup(key) for key in KEYS].count(node) for node in "abcd"] for it in (before, after))
    assert heights(after.load(KEYS).plot())["keys"].tolist() == new
    ax = before.moved(after, KEYS).plot()
    bars = heights(ax)
    assert names(ax.xaxis) == list("abcd")
    assert (bars["stayed"] + bars["moved in"]).tolist() == new
    assert (bars["stayed"] - bars["moved out"]).tolist() == old


def test_sorting_keeps_each_server_with_its_keys_and_fair_share():
    load = hashing.Rendezvous({"a": 1, "b": 6, "c": 3}).load(KEYS)
    ax = load.plot(sort=True)
    assert names(ax.xaxis) == ["b", "c", "a"]
    assert heights(ax)["keys"].tolist() == [load[it] for it in "bca"]
    assert ax.patches[-1].get_data().values.tolist() == [180, 90, 30]


def test_a_thousand_servers_are_all_drawn_and_their_labels_do_not_overlap():
    load = hashing.Jump(1000).load(range(5000))
    ax = load.plot()
    assert [top for _, (_, top) in ax.collections[0].get_segments()] == load.counts.tolist()
    ax.figure.draw_without_rendering()
    boxes = [it.get_window_extent() for it in ax.get_xticklabels()]
    assert len(boxes) > 10
    assert not any(a.overlaps(b) for a, b in pairwise(boxes))


def test_long_names_stay_distinct():
    ax = hashing.Jump([f"cache-eu-west-1-{it}.example.org" for it in range(3)]).load(KEYS).plot()
    assert len(set(names(ax.xaxis))) == 3


def test_the_heat_map_has_the_keys_of_each_pair():
    moved = hashing.Modulo(3).moved(hashing.Modulo(2), KEYS)
    ax = moved.plot(pairs=True)
    cells = np.ma.ndenumerate(ax.images[0].get_array())
    assert {(names(ax.yaxis)[i], names(ax.xaxis)[j]): it for (i, j), it in cells} == moved.by_pair()


def test_each_transfer_is_in_the_row_of_its_sender_and_of_its_receiver():
    plan = hashing.movement_plan(hashing.HashRing(3, vnodes=4), hashing.HashRing(4, vnodes=4), bytes="1GB")
    for drawn, servers in zip(plan.plot().collections, (plan.source, plan.target), strict=True):
        corners = [path.vertices[:2].tolist() for path in drawn.get_paths()]
        assert corners == [[[a, row], [b, row]] for a, b, row in zip(plan.start, plan.stop, servers, strict=True)]


def test_a_change_that_moves_no_key_says_so():
    ring = hashing.HashRing(3)
    assert [it.get_text() for it in ring.moved(ring, KEYS).plot().texts] == ["None of the 300 keys moved."]


@pytest.mark.parametrize(
    "draw",
    [
        lambda ring: ring.load([]).plot(),
        lambda ring: ring.moved(ring, []).plot(),
        lambda ring: ring.moved(ring, []).plot(pairs=True),
        lambda ring: hashing.movement_plan(ring, ring, bytes="1GB").plot(),
    ],
)
def test_an_empty_plot_warns(draw):
    with pytest.warns(dl.VacuousWarning):
        draw(hashing.HashRing(3))
