"""The old and the new names of detectors, SWIM, PBFT and MapReduce mean the same."""

import pytest

import distlab as dl


def test_perfect_detector_is_told():
    assert dl.PerfectDetector("5ms") == dl.Told("5ms")


def test_phi_accepts_both_names_of_its_minimum_deviation():
    new, old = dl.Phi(8, min_deviation="20ms"), dl.Phi(8, least="20ms")
    assert new == old != dl.Phi(8)
    assert (old.min_deviation, new.least) == ("20ms", "20ms")
    assert "min_deviation='20ms'" in repr(old)


@pytest.mark.parametrize(
    ("system", "old", "new", "value"),
    [(dl.Swim, "patience", "max_health_multiplier", 2), (dl.Pbft, "two_faced", "equivocate", ["n1"])],
)
def test_both_names_of_an_option_configure_the_same_nodes(system, old, new, value):
    def state(**options):
        return dl.Cluster.state(system(4, **options), "n0")

    assert state(**{old: value}) == state(**{new: value}) != state()


def test_quality_has_both_names_of_its_measures():
    quality = dl.Heartbeats(3).at("10s").pause("n1").at("15s").resume("n1").run(until="30s").quality()
    assert quality.accuracy == quality.right < 1
    assert quality.mistake_duration == quality.mistaken > 0


def test_forget_is_clear_cache():
    assert dl.mapreduce.forget is dl.mapreduce.clear_cache
