"""The plot of capacities explains its marks, and shows every curve whole."""

import math

import pytest

import distlab as dl
from distlab.measure.capacity.loads import Point
from support import legible

plt = pytest.importorskip("matplotlib.pyplot")


@pytest.fixture(autouse=True)
def close_figures():
    yield
    plt.close("all")


def result(throughput):
    points = [Point(2**step, throughput * min(2**step / 4, 1), mean=max(2**step, 4) / throughput) for step in range(6)]
    return dl.Capacity._of(points[2], points, (), seed=0, bound=12 / throughput)


def test_a_narrow_dark_figure_explains_its_rings_once():
    with plt.style.context("dark_background"):
        figure, ax = plt.subplots(figsize=(3.3, 2.4), layout="constrained")
        for throughput in (4_000, 120_000):
            result(throughput).plot(ax)
        assert sum("ring" in text.get_text() for text in ax.texts) == 1
        assert legible.faults(figure) == []


def test_the_bound_is_a_line_only_among_means():
    means, tails = result(4_000).plot(), result(4_000).plot(latency="p99")
    assert [text.xy[1] for text in means.texts if getattr(text, "arrow_patch", None)] == [0.003]
    assert not any(getattr(text, "arrow_patch", None) for text in tails.texts)
    assert any("mean up to 3 ms" in text.get_text().replace("\n", " ") for text in tails.texts)


def test_a_panel_does_not_cut_off_another_that_shares_its_axis():
    _, (top, bottom) = plt.subplots(2, sharex=True)
    result(9_000).plot(top)
    result(1_000).plot(bottom)
    assert top.get_xlim()[0] == 0 < 9_000 < top.get_xlim()[1]


def test_a_cluster_that_serves_nothing_has_no_negative_scale_and_hides_no_later_curve():
    ax = dl.Capacity._of(Point(1), [Point(1)], (), seed=0, bound=math.inf).plot()
    assert ax.get_xlim()[0] == 0 < ax.get_ylim()[0]
    result(1).plot(ax)
    assert 1 < ax.get_ylim()[0] < 4 < 32 < ax.get_ylim()[1]


def test_the_caption_allows_for_a_point_below_the_bound_that_noise_has_put_beyond_the_ring():
    found = dl.LoadBalancer(1, work=dl.Exponential("10ms"), seed=1).capacity()
    highest = found.columns["throughput"][found.columns["mean"] <= found.max_latency].max()
    assert found.throughput < highest < 1.04 * found.throughput
    assert any("within noise" in text.get_text().replace("\n", " ") for text in found.plot().texts)
