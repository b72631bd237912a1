"""Reproduces the published leader election times of Raft."""

import numpy as np
import pytest

import distlab as dl

# Figure 16 of the extended Raft paper. Each row has the election timeout in ms, the published time without a leader in
# ms at several percentiles, and the factor by which our result may differ. The paper gives no latency distribution;
# ours has two parameters, fitted to these thirteen values.
FIGURE_16 = [
    ((150, 300), {10: 125, 50: 171, 90: 244}, 1.10),
    ((100, 200), {50: 120, 90: 166}, 1.10),
    ((50, 100), {50: 66.7, 90: 95.7}, 1.10),
    ((12, 24), {50: 30.1, 90: 53}, 1.10),
    ((150, 155), {50: 287, 90: 609}, 1.30),
    ((150, 151), {50: 1199, 90: 3131}, 1.50),
]


@pytest.mark.parametrize(("timeout", "published", "factor"), FIGURE_16, ids=lambda it: str(it))
def test_time_without_a_leader_is_as_published(timeout, published, factor):
    low, high = timeout
    times = 1e3 * dl.election_times((low / 1e3, high / 1e3))
    for percent, theirs in published.items():
        ours = float(np.quantile(times, percent / 100))
        assert theirs / factor < ours < theirs * factor, f"p{percent}: {ours:.1f} ms, published {theirs} ms"


def test_elections_are_slow_without_randomized_timeouts():
    """Row 150-150 of the upper figure: the fastest of 1,000 trials took 9.9 s, and half took over 41 s."""
    alike = {"latency": "1ms", "sync": "3ms", "deadline": "9.9s"}
    assert np.isnan(dl.election_times(("150ms", "150ms"), 100, **alike)).all()
    assert not np.isnan(dl.election_times(("150ms", "300ms"), 100, **alike)).any()


def test_a_trial_depends_on_its_seed_only():
    few, many = (dl.election_times(count=count, seed=0) for count in (5, 10))
    assert few.tolist() == many[:5].tolist()
    assert few.tolist() != dl.election_times(count=5, seed=1).tolist()
