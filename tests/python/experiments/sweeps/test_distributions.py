"""Quantiles and CDFs over the runs of a sweep, and the results that give it their figures."""

import math
import random
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

import distlab as dl
from distlab.measure.steady_state import order_interval


def swept(experiment, **options):
    with ThreadPoolExecutor(1) as executor:
        return dl.sweep(experiment, executor=executor, **options)


def waiting(scale, seed):
    return random.Random(seed).expovariate(1 / scale)


@pytest.fixture(scope="module")
def found():
    return swept(waiting, scale=[1, 3], seeds=1_000)


def test_a_quantile_is_that_of_the_runs_and_its_interval_has_the_formula(found):
    table = found.summary(statistic="p90", against=1, target=4)
    assert table["p90"] == pytest.approx(np.quantile(found["value"].reshape(2, -1), 0.9, axis=1))
    assert (table["low"] < np.log(10) * np.array([1, 3])).all()
    assert (table["high"] > np.log(10) * np.array([1, 3])).all()
    assert table["comparison"].tolist() == ["baseline", "higher"]
    assert table["difference_low"][1] < 2 * np.log(10) < table["difference_high"][1]
    assert table["target"].tolist() == ["below", "above"]
    assert "p90 of value" in str(table)


def test_the_interval_of_a_median_is_that_of_the_textbook():
    assert order_interval(np.arange(1, 101), 0.5) == (40, 61)  # Conover, Practical Nonparametric Statistics
    assert order_interval(np.arange(1, 6), 0.5) == (-math.inf, math.inf)


@pytest.mark.parametrize("q", [0.1, 0.5, 0.99])
def test_the_interval_covers_its_quantile(q):
    samples = np.random.default_rng(1).random((400, 500))
    assert 0.93 < np.mean([low <= q <= high for low, high in (order_interval(row, q) for row in samples)]) < 0.995


def test_a_quantile_at_the_edge_of_the_runs_has_no_upper_end(found):
    table = found.summary(statistic="p99.9", target=100)
    assert np.isinf(table["high"]).all()
    assert table["target"].tolist() == ["unclear", "unclear"]
    assert "at least" in str(table)


def test_a_quantile_beyond_the_runs_is_refused(found):
    with pytest.raises(dl.ParameterError, match="seeds=10000 or more"):
        found.summary(statistic="p99.99")


@pytest.mark.parametrize("statistic", ["p999", "p100", "p0", "max", "", 0.99])
def test_other_statistics_are_refused(found, statistic):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match="such as 'p99.9'"):
        found.summary(statistic=statistic)


def test_a_curve_shows_a_quantile(found):
    ax = found.plot(statistic="median")
    assert ax.lines[0].get_ydata() == pytest.approx(found.summary(statistic="median")["median"])
    assert ax.get_ylabel() == "median of value"


def test_a_cdf_has_the_share_of_the_runs_up_to_each_value(found):
    ax = found.plot(kind="cdf")
    assert [line.get_label() for line in ax.lines] == ["scale 1", "scale 3"]
    for line, values in zip(ax.lines, found["value"].reshape(2, -1), strict=True):
        across, up = line.get_data()
        assert up[1:] == pytest.approx((values <= across[1:, None]).mean(axis=1))


def test_a_cdf_ends_below_one_if_runs_have_no_value():
    found = swept(lambda seed: seed if seed % 4 else math.nan, seeds=40)
    (line,) = found.plot(kind="cdf").lines
    assert (line.get_ydata()[-1], line.get_label()) == (0.75, "10 of 40 runs with no value")
    assert np.isnan(found.summary(statistic="median")["median"]).all()


@pytest.mark.parametrize("options", [{"x": "scale"}, {"y": "scale"}, {"statistic": "p90"}, {"cmap": "gray"}], ids=str)
def test_a_cdf_refuses_the_options_of_other_plots(found, options):
    with pytest.raises(dl.ParameterError, match=next(iter(options))):
        found.plot(kind="cdf", **options)


def test_a_replay_and_a_simulation_of_paging_give_their_figures():
    pages = [1, 2, 3, 4, 1, 2, 5, 1, 2, 3, 4, 5]  # Belady's anomaly
    paging = swept(lambda frames: dl.memory.paging.simulate(pages, frames, "fifo"), frames=[3, 4])
    assert paging.summary()["mean"].tolist() == paging["faults"].tolist() == [9, 10]

    def replay(frames):
        return dl.memory.Mmu(frames=frames, policy="fifo").replay([page << 12 for page in pages])

    replays = swept(replay, frames=[3, 4])
    assert replays["page_faults"].tolist() == [9, 10]
    assert replays["emat_ns"].tolist() == [replay(3).emat_ns, replay(4).emat_ns]
    assert replays.plot().get_ylabel() == "emat (ns)"


def test_a_run_that_has_given_up_does_not_count_as_finished():
    def election(seed):
        raft = dl.Raft(3, seed=seed).crash(*["n0", "n1"] if seed < 3 else ["n0"])
        raft.run_until(raft.has_leader, timeout="2s")
        return raft.now

    (line,) = swept(election, seeds=10).plot(kind="cdf").lines
    assert (line.get_ydata()[-1], line.get_label()) == (0.7, "3 of 10 runs with only a bound")
    assert line.get_xdata()[-1] < 2


def test_a_mapping_has_a_short_label_with_the_entries_that_differ():
    ranked = {f"n{rank}": (0.1 * rank, 0.2 * rank) for rank in range(1, 6)}

    def labels(*timeouts):
        found = swept(lambda timeout, seed: seed, timeout=timeouts, seeds=2)
        return [line.get_label() for line in found.plot(kind="cdf").lines]

    assert labels(ranked, ranked | {"n4": 1}) == ["timeout n4: 0.4-0.8", "timeout n4: 1"]
    assert labels((1, 2), ranked) == ["timeout 1-2", "timeout n1: 0.1-0.2, n2: 0.2-0.4, \N{HORIZONTAL ELLIPSIS}"]
