"""The plot of policies that are compared on a trace."""

import numpy as np
import pytest
from matplotlib.figure import Figure

import distlab as dl


@pytest.mark.parametrize(("requests", "p99_bins", "other_bins"), [(900, 3, 3), (6_000, 10, 20), (18_000, 12, 60)])
def test_p99_has_wider_bins_than_the_mean_and_the_rate(requests, p99_bins, other_bins):
    found = dl.compare_policies(["random"], trace=dl.RequestTrace(np.arange(requests) / 100), servers=4)
    for quantity, bins in [("p99", p99_bins), ("mean", other_bins)]:
        ax = dl.plot.policies(found, Figure().add_subplot(), quantity=quantity)
        assert len(ax.lines[0].get_xdata()) == bins
        assert len(ax.patches[0].get_data().values) == other_bins


@pytest.mark.parametrize("start", [0, 3_600])
def test_the_bins_of_a_trace_begin_at_its_first_request(start):
    found = dl.compare_policies(["random"], trace=dl.RequestTrace(start + np.arange(901) / 100), servers=4)
    ax = found.plot(Figure().add_subplot())
    assert ax.lines[0].get_xdata() == pytest.approx(start + np.array([1.5, 4.5, 7.5]))
    assert "peak 100 / s over 3 s" in ax.patches[0].get_label()


@pytest.mark.parametrize(
    "load", [{"trace": np.arange(50.0)}, {"utilization": [0.1], "requests": 50}], ids=["trace", "load"]
)
def test_a_point_without_successes_is_marked_above_the_axes_in_the_colour_of_its_policy(load):
    found = dl.compare_policies({"a": {"errors": 1.0}, "b": {"errors": 1.0}, "c": {}}, servers=2, **load)
    ax = found.plot(Figure().add_subplot())
    colours = {line.get_label().split()[0]: line.get_color() for line in ax.lines}
    first, second = (line for line in ax.lines if line.get_gid() == "all failed")
    assert [first.get_color(), second.get_color()] == [colours["a"], colours["b"]]
    assert 1 < first.get_ydata()[0] < second.get_ydata()[0]


@pytest.mark.parametrize(
    ("found", "label"),
    [
        (dl.queueing.mm1k([50, 100], "10ms", 4), "M/M/1/4, up to 20 % refused"),
        (dl.queueing.mm1k(100, "10ms", 4), "M/M/1/4: 25 ms at 1, 20 % refused"),
        (dl.queueing.mm1([50, 80], "10ms"), "M/M/1"),
    ],
)
def test_the_latency_of_a_formula_names_the_refusals_that_it_leaves_out(found, label):
    assert found.plot(Figure().add_subplot()).lines[0].get_label() == label


def test_the_ticks_of_a_narrow_latency_axis_have_exact_labels():
    ax = dl.queueing.mm1([10, 11, 12], "10ms").plot(Figure().add_subplot())
    labels = [float(it.get_text().removesuffix(" ms")) for it in ax.get_yticklabels()]
    assert labels == pytest.approx(1e3 * ax.get_yticks())
