"""Randomized fault injection for failure detectors and clock synchronization, with options drawn from the seed."""

import pytest

import distlab as dl
from support.drawn_options import survives
from support.drawn_systems import berkeley, cristian, heartbeats, ntp, swim, truetime


@pytest.mark.parametrize("make", [swim, heartbeats, ntp, cristian, berkeley, truetime])
def test_a_system_survives_faults_under_any_options(make):
    survives(make, 25)


@pytest.mark.parametrize(
    "make",
    [
        lambda network: dl.Swim(20, helpers=0, network=network),
        lambda network: dl.Heartbeats(30, detector=dl.Timeout("1.5s", heartbeat="1s"), network=network),
    ],
    ids=["Swim", "Heartbeats"],
)
def test_suspicions_need_not_end_if_the_network_keeps_causing_them(make):
    assert "suspected" in make(dl.Network(loss=0.0001)).tolerance.idle
    dl.endure(make(dl.Network(loss=0.05)), until="3s")


@pytest.mark.parametrize("system", [dl.Swim, dl.Heartbeats])
def test_long_periods_get_time_to_recover(system):
    cluster = system(3, heartbeat="1000s")
    dl.endure(cluster, dl.Plan([(1, {"isolate": {"node": "n0"}}), (5_001, "heal")]))
    assert cluster.now > 5_001 + 301
