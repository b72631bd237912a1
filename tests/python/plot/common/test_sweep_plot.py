"""The intervals, units and categories in the plot of a sweep."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import distlab as dl


def swept(grid, name="value", scale=1.0):
    with ThreadPoolExecutor(1) as executor:
        return dl.sweep(lambda seed, **_: {name: scale * (seed + 1)}, grid, seeds=5, executor=executor)


@pytest.mark.parametrize(("values", "line"), [(["log", "lease"], "None"), ([True, False], "None"), ([1, 0], "-")])
def test_only_numbers_are_joined_and_in_their_order(values, line):
    (drawn,) = swept({"x": values}).plot().lines
    assert (drawn.get_linestyle(), drawn.get_xdata().tolist()) == (line, [0, 1])


@pytest.mark.parametrize("others", [[1], [1, 2, 3]])
def test_an_interval_counts_each_seed_once(others):
    ax = swept({"x": [1, 2], "other": others}).plot("x")
    (bars,) = (marks for marks in ax.collections if marks.get_gid() == "intervals")
    assert bars.get_segments()[0][:, 1] == pytest.approx([3 - 1.963, 3 + 1.963], abs=0.02)


@pytest.mark.parametrize(
    ("name", "scale", "unit", "label"),
    [
        ("p99", 0.01, None, "p99 (s), unit assumed"),
        ("p99", 10, None, "p99"),
        ("p99", 0.01, "ms", "p99 (ms)"),
        ("p99", 0.01, "", "p99"),
        ("p99_ms", 0.01, None, "p99 (ms)"),
        ("writes_per_s", 1, None, "writes_per_s"),
        ("latency_ratio", 0.01, None, "latency_ratio"),
    ],
)
def test_a_result_has_its_unit(name, scale, unit, label):
    assert swept({"x": [1]}, name, scale).plot(unit=unit).get_ylabel() == label


def test_a_built_in_experiment_knows_its_unit():
    assert dl.sweep(dl.election_times, {"nodes": [3]}, seeds=3).plot().get_ylabel() == "value (s)"


def test_the_caption_names_the_parameters_that_are_averaged_over():
    def caption(ax):
        return " ".join(text.get_text() for text in ax.texts)

    found = swept({"x": [1, 2], "nodes": [3, 5], "fixed": [1]})
    assert "averages over 2 values of nodes; by='nodes' separates them" in caption(found.plot("x"))
    assert "averages" not in caption(found.plot("x", by="nodes")) + caption(found.plot("x", "nodes"))
    assert "averages over 3 values of z" in caption(swept({"x": [1, 2], "y": [1, 2], "z": [1, 2, 3]}).plot("x", "y"))
