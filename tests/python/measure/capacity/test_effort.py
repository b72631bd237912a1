"""``capacity()`` spends its long measurements on loads that can give the result."""

import pytest

import distlab as dl
from distlab.measure.capacity.loads import ClosedLoop
from distlab.measure.capacity.search import FINE


@pytest.mark.thorough
def test_a_plateau_on_which_new_loads_serve_too_much_takes_one_long_measurement(monkeypatch):
    precisions, measure = [], ClosedLoop.measure

    def counted(loop, precision, *arguments):
        precisions.append(precision)
        return measure(loop, precision, *arguments)

    monkeypatch.setattr(ClosedLoop, "measure", counted)
    found = dl.Dynamo(16).capacity()
    assert precisions.count(FINE) == 1
    assert found.throughput == pytest.approx(43_200, rel=0.04)
    assert found.columns["throughput"].max() < 1.05 * found.throughput


@pytest.mark.parametrize(("rival", "is_cut_short"), [(500, False), (2_000, True)])
def test_a_measurement_ends_once_it_is_clearly_below_a_rival(rival, is_cut_short):
    cluster = dl.LoadBalancer(1, workers=1, work=dl.Exponential("1ms"))
    cluster.workload(clients=8)
    point = ClosedLoop(cluster._world, 8, 100).measure(FINE._replace(max_events=100_000), rival)
    assert point.throughput == pytest.approx(1_000, rel=0.1)
    assert (cluster._world.op_count() < 2 * FINE.min_requests) == is_cut_short
