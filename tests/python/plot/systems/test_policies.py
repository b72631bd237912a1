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
