"""Reproduces the figures of van Renesse and Schneider (2004) on many replication chains that share servers."""

import numpy as np
import pytest

import distlab as dl
from support.tiers import slow

DAY = 86_400

RING = {  # figure 7 (a), read off the paper: days until some volume is unavailable, by copies and servers
    1: {1: 1.12, 2: 0.42, 4: 0.26, 8: 0.136, 16: 0.063, 32: 0.035},
    2: {2: 3.4, 4: 1.8, 8: 1.08, 16: 0.53, 32: 0.27, 64: 0.17, 128: 0.099, 256: 0.062},
    3: {3: 26.7, 6: 15.8, 12: 12.1, 24: 6.5, 48: 2.93, 96: 1.40},
}


def days(servers, replicas, count=100, **options):
    """Return the mean days until unavailability. With ring placement, the number of volumes does not matter."""
    return dl.unavailability_times(servers, replicas, count, volumes=10 * servers, **options).mean() / DAY


@pytest.mark.parametrize(("replicas", "published"), [(1, RING[1]), (2, RING[2]), slow(3, RING[3])])
def test_figure_7_on_a_ring(replicas, published):
    """With an MTBF of 24 h and 4 h to copy a server, results are within a factor of 1.3 of the published ones."""
    for servers, expected in published.items():
        assert 1 / 1.3 < days(servers, replicas) / expected < 1.3, (servers, replicas)


@pytest.mark.thorough
def test_a_single_copy_is_gone_with_the_first_failure():
    """The mean is the MTBF divided by the number of servers, within 4 standard errors."""
    for servers in (1, 4, 32):
        times = dl.unavailability_times(servers, 1, 2_000) / DAY
        assert abs(times.mean() * servers - 1) < 4 / 2_000**0.5


@pytest.mark.slow
def test_parallel_recovery_makes_up_for_random_placement():
    """Figure 7 (b) and (c): random placement loses data sooner than a ring, unless recovery is parallel."""
    ring, slowly, all_at_once = (days(96, 3, 60, placement=it) for it in ("ring", "random_sequential", "random"))
    assert slowly < ring < all_at_once


def test_figure_5_every_server_adds_throughput_until_clients_wait_for_latency_alone():
    """Checks the requests per second and client, by number of servers and fraction of updates."""
    for share, work, latency in ((0.0, 5, 8), (0.25, 26.25, 29.75), (1.0, 90, 95)):  # in ms
        found = []
        for servers in (3, 10, 40, 150):
            run = dl.chain_throughput(servers, [share] * 20, until="100s", every="100s")
            found.append((run.queries + run.updates)[0] / 20)
            assert found[-1] < min(1_000 / latency, servers * 1_000 / work / 20) * 1.03
        assert found == sorted(found) and found[-1] > 0.9 * 1_000 / latency


@pytest.mark.slow
def test_figure_6_the_order_of_events_when_a_server_is_lost():
    """24 servers, 5,000 volumes with 3 replicas, ten readers and one writer; a server fails after 30 minutes."""
    run = dl.chain_throughput(losses=[("30min", 0)], every="10s")
    queries, updates = run.queries, run.updates
    unnoticed, copying, complete = queries[180], slice(182, 360), slice(480, None)
    assert unnoticed < 0.15 * queries[:180].mean() and updates[180] < 0.15 * updates[:180].mean()
    assert updates[copying].mean() > 1.01 * updates[:180].mean()  # some chains are shorter
    assert queries[copying].mean() < 0.995 * queries[:180].mean()  # the same load on fewer servers
    assert run.incomplete[:180].max() == 0 < run.incomplete[200] and run.incomplete[complete].max() == 0
    assert 0.98 < queries[complete].mean() / queries[:180].mean() < 0.998  # the load is uneven from now on


def test_a_server_of_150_gb_is_copied_in_6_hours_and_40_minutes():
    run = dl.chain_throughput(2, [0.0], replicas=2, losses=[(0, 0)], reboot="10min", latency="1min", until="7h")
    complete = run.time[np.flatnonzero(run.incomplete)[-1] + 1]
    assert complete - 600 == 6 * 3600 + 40 * 60 == 150e9 / 6.25e6


def test_the_same_seed_gives_the_same_numbers():
    assert dl.unavailability_times(8, 2, 5).tolist() == dl.unavailability_times(8, 2, 5).tolist()
    assert dl.unavailability_times(8, 2, 5).tolist() != dl.unavailability_times(8, 2, 5, seed=1).tolist()
    one, two = (dl.chain_throughput(until="1min", seed=it).queries.tolist() for it in (1, 2))
    assert one != two


def test_a_trial_is_given_up_at_the_deadline():
    assert np.isnan(dl.unavailability_times(5, 5, 3, deadline="1h")).all()


@pytest.mark.parametrize(
    ("call", "parameter"),
    [
        (lambda: dl.unavailability_times(0), "nodes"),
        (lambda: dl.unavailability_times(3, 4), "replicas"),
        (lambda: dl.unavailability_times(3, 0), "replicas"),
        (lambda: dl.unavailability_times(100_000), "nodes"),
        (lambda: dl.unavailability_times(count=0), "count"),
        (lambda: dl.unavailability_times(placement="near"), "placement"),
        (lambda: dl.unavailability_times(volumes=0), "volumes"),
        (lambda: dl.unavailability_times(mtbf=0), "mtbf"),
        (lambda: dl.unavailability_times(seed=-1), "seed"),
        (lambda: dl.chain_throughput(updates=[]), "updates"),
        (lambda: dl.chain_throughput(updates=[2.0]), "updates"),
        (lambda: dl.chain_throughput(updates=0.5), "updates"),
        (lambda: dl.chain_throughput(losses=[("1s", 24)]), "losses"),
        (lambda: dl.chain_throughput(losses=["1s"]), "losses"),
        (lambda: dl.chain_throughput(until="1s", every="2s"), "every"),
        (lambda: dl.chain_throughput(latency=0), "latency"),
        (lambda: dl.chain_throughput(timeout="soon"), "timeout"),
    ],
)
def test_invalid_arguments_are_rejected_by_name(call, parameter):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError)) as refused:
        call()
    assert refused.value.parameter == parameter
