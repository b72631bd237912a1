"""Tests that the clusters which earlier versions have saved behave like the same clusters built today."""

import distlab as dl
from support.paths import CASE_FILES


def loaded(name):
    return dl.load(CASE_FILES / "saves" / f"{name}.distlab")


def test_fault_workload_with_a_renamed_option_starts():
    dsm = loaded("dsm-0.8.0")
    assert (dsm.tolerance.load["clients"], dsm.tolerance.lasts) == (2, "0.1s")
    dl.endure(dsm, until="1s")
    assert len(dsm.history) > 0


def test_renamed_method_that_is_scheduled_in_a_part_is_called():
    assert loaded("system-0.8.0").run(until="3s").metrics["lost"] == 1
